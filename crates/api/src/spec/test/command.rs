//! Call of `kubectl soak test` for a `spec.test`.

use super::{NamedValue, TestOptions, TestSpec};
use crate::{spec::connection::KeyRef, text::quote_for_shell};

impl TestSpec {
    /// Returns the command without the options that select the parts and their time. `file` is the local path of the script or the
    /// OpenAPI spec, if it is known.
    pub fn command(&self, namespace: &str, file: Option<&str>) -> String {
        let mut words = vec![format!("kubectl soak test {} -n {namespace}", self.workload_ref)];
        let openapi =
            self.openapi.as_ref().and_then(|it| it.path.as_ref().or(Some(&it.config_map_key_ref.as_ref()?.key)));
        let [k6, locust] = [&self.k6, &self.locust].map(|script| script.as_ref().map(|it| &it.config_map_key_ref.key));
        for (option, source) in [("openapi", openapi), ("k6", k6), ("locust", locust)] {
            words.extend(source.map(|name| format!("--{option} {}", quote_for_shell(file.unwrap_or(name)))));
        }
        words.extend(self.options.arguments());
        words.join(" ")
    }
}

impl TestOptions {
    fn arguments(&self) -> Vec<String> {
        fn strings(values: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
            values.into_iter().map(|value| value.to_string()).collect()
        }
        // The pattern has all fields, so that a new option doesn't compile until it is handled here.
        let Self {
            duration: _,
            faults: _,
            replace_dependency: _,
            fail_fast: _,
            strict: _,
            oauth2: _,
            new_image,
            accept,
            container,
            rate,
            via,
            port,
            paths,
            expected_status,
            write,
            body,
            until,
            methods,
            include,
            exclude,
            base_path,
            parameters,
            token_from,
            headers_from,
            image,
            max_failure_rate,
            max_latency,
            recovery_timeout,
            no_signals,
            ignore,
            ignore_log,
            worker_labels,
            allow_moving_tags,
            fail_on_warnings,
        } = self;
        let pair = |NamedValue { name, value }: &NamedValue| format!("{name}={value}");
        let key = |KeyRef { name, key }: &KeyRef| format!("{name}/{key}");
        let with_values = [
            ("new-image", strings(new_image)),
            ("accept", strings(accept)),
            ("container", strings(container)),
            ("rate", strings(rate)),
            ("via", strings(via)),
            ("port", strings(port)),
            ("path", strings(paths)),
            ("expect-status", strings(expected_status)),
            ("write", strings(write)),
            ("body", strings(body)),
            ("until", strings(until)),
            ("methods", strings(methods)),
            ("include", strings(include)),
            ("exclude", strings(exclude)),
            ("base-path", strings(base_path)),
            ("parameter", strings(parameters.iter().map(pair))),
            ("token-from", strings(token_from.iter().map(key))),
            ("header-from", strings(headers_from.iter().map(|it| format!("{}={}", it.name, key(&it.secret_key_ref))))),
            ("image", strings(image)),
            ("max-failure-rate", strings(max_failure_rate)),
            ("max-latency", strings(max_latency)),
            ("recovery-timeout", strings(recovery_timeout)),
            ("ignore", strings(ignore)),
            ("ignore-log", strings(ignore_log)),
            ("worker-label", strings(worker_labels.iter().map(pair))),
        ];
        let mut words = Vec::new();
        for (option, values) in with_values {
            for value in values {
                // Such a value would be read as another option.
                let separator = if value.starts_with('-') { '=' } else { ' ' };
                words.push(format!("--{option}{separator}{}", quote_for_shell(&value)));
            }
        }
        let flags = [
            ("no-signals", no_signals),
            ("allow-moving-tags", allow_moving_tags),
            ("fail-on-warnings", fail_on_warnings),
        ];
        words.extend(flags.into_iter().filter(|(_, is_set)| **is_set).map(|(option, _)| format!("--{option}")));
        words
    }
}
