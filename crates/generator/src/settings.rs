//! Settings whose changes can explain why a test has another result than the previous one.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ExecAction, HTTPGetAction, LifecycleHandler, Probe};
use serde_json::{Value, json};

use crate::{TestOptions, Workload};
use soak_api::{records::digest, text};

/// Maximum number of containers, and maximum length of a value in bytes.
const MAX_CONTAINERS: usize = 4;
const MAX_VALUE: usize = 100;
/// Default of Kubernetes for `terminationGracePeriodSeconds`.
const GRACE_SECONDS: i64 = 30;

/// Returns the probes, hooks and limits of a workload, and the options of its test, by their names.
pub(crate) fn describe(workload: &Workload, options: &TestOptions) -> BTreeMap<String, String> {
    let grace = workload.pod().and_then(|pod| pod.termination_grace_period_seconds).unwrap_or(GRACE_SECONDS);
    let mut all = BTreeMap::from([("grace period".to_owned(), format!("{grace}s"))]);
    for container in workload.containers().iter().take(MAX_CONTAINERS) {
        let hooks = container.lifecycle.clone().unwrap_or_default();
        let limit = |resource| Some(container.resources.as_ref()?.limits.as_ref()?.get(resource)?.0.clone());
        let settings = [
            ("liveness probe", container.liveness_probe.as_ref().map(describe_probe)),
            ("readiness probe", container.readiness_probe.as_ref().map(describe_probe)),
            ("startup probe", container.startup_probe.as_ref().map(describe_probe)),
            ("postStart hook", hooks.post_start.as_ref().map(describe_hook)),
            ("preStop hook", hooks.pre_stop.as_ref().map(describe_hook)),
            ("CPU limit", limit("cpu")),
            ("memory limit", limit("memory")),
        ];
        all.extend(
            settings.into_iter().filter_map(|(name, value)| Some((format!("{name} of {}", container.name), value?))),
        );
    }
    for (name, value) in json!(options).as_object().into_iter().flatten() {
        all.insert(format!("option {name}"), value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    }
    all.into_iter().map(|(name, value)| (name, shorten(value))).collect()
}

fn describe_probe(probe: &Probe) -> String {
    let other = if probe.grpc.is_some() { "gRPC" } else { "TCP" };
    let action = describe_action(probe.http_get.as_ref(), probe.exec.as_ref()).unwrap_or_else(|| other.into());
    // The defaults are those of Kubernetes, and the words those of `kubectl describe`.
    format!(
        "{action} delay={}s timeout={}s period={}s #failure={}",
        probe.initial_delay_seconds.unwrap_or(0),
        probe.timeout_seconds.unwrap_or(1),
        probe.period_seconds.unwrap_or(10),
        probe.failure_threshold.unwrap_or(3)
    )
}

fn describe_hook(hook: &LifecycleHandler) -> String {
    let sleep = hook.sleep.as_ref().map(|sleep| format!("sleep {}s", sleep.seconds));
    sleep.or_else(|| describe_action(hook.http_get.as_ref(), hook.exec.as_ref())).unwrap_or_default()
}

/// Leaves out headers, queries and arguments, which can have passwords.
fn describe_action(request: Option<&HTTPGetAction>, exec: Option<&ExecAction>) -> Option<String> {
    let path = request.map(|request| request.path.as_deref().and_then(|path| path.split('?').next()).unwrap_or("/"));
    path.map(|path| format!("GET {path}")).or_else(|| Some(format!("command #{}", fingerprint(&json!(exec?)))))
}

/// Keeps a change visible that is only at the end of a long value.
fn shorten(value: String) -> String {
    if value.len() <= MAX_VALUE {
        return value;
    }
    format!("{} #{}", text::cut(&value, MAX_VALUE), fingerprint(&value.into()))
}

fn fingerprint(value: &Value) -> String {
    text::tail(&digest(&value.to_string()), 4).to_owned()
}
