//! The container of the application among those of a pod, which also has proxies, exporters and other helpers.

use k8s_openapi::api::core::v1::Container;

use crate::{
    Refusal, TestOptions, Workload,
    ports::{self, is_monitoring, words},
};
use soak_api::advice::TestOption;

/// Words in the names of containers that only support another one.
const HELPERS: [&str; 9] =
    ["configreloader", "fluentbit", "logger", "logs", "reload", "reloader", "sc", "sidecar", "watcher"];
/// Words in the names and images of containers that work next to a web server, but get no requests from it.
const BYSTANDERS: [&str; 14] = [
    "agent",
    "backup",
    "certbot",
    "collector",
    "cron",
    "filebeat",
    "fluent",
    "fluentd",
    "git",
    "memcached",
    "promtail",
    "redis",
    "sync",
    "vector",
];
/// Words in the names, images and commands of servers that run an application behind a web server.
const APPLICATION_SERVERS: [&str; 10] =
    ["daphne", "fpm", "gunicorn", "passenger", "php", "puma", "tomcat", "unicorn", "uvicorn", "uwsgi"];
/// Words in the names of containers that forward the requests of clients to the application.
const PROXIES: [&str; 8] = ["caddy", "envoy", "gateway", "haproxy", "nginx", "proxy", "traefik", "varnish"];
/// Names of the images of web servers.
const WEB_SERVERS: [&str; 7] = ["caddy", "envoy", "haproxy", "httpd", "nginx", "nginx-unprivileged", "openresty"];

/// Words that show a runtime.
const JVM: [&str; 10] = ["java", "jdk", "jre", "jvm", "jar", "openjdk", "temurin", "corretto", "tomcat", "spring"];
const NODE: [&str; 5] = ["node", "nodejs", "npm", "yarn", "pnpm"];
/// Programs besides shells that only start another one.
const LAUNCHERS: [&str; 5] = ["tini", "dumb-init", "env", "entrypoint", "launcher"];

/// Returns the name of the container that the options select, if they do.
pub(crate) fn select(workload: &Workload, options: &TestOptions) -> Result<Option<String>, Refusal> {
    let all = workload.containers();
    if let Some(name) = &options.container {
        if all.iter().any(|container| container.name == *name) {
            return Ok(Some(name.clone()));
        }
        let names: Vec<&str> = all.iter().map(|container| container.name.as_str()).collect();
        return Err(Refusal::invalid(TestOption::Container, format!("must be one of {}", names.join(", "))));
    }
    let Some(image) = &options.new_image else { return Ok(None) };
    // A release can also come from another registry.
    let comparisons: [fn(&str) -> &str; 2] =
        [repository, |image| repository(image).rsplit('/').next().unwrap_or_default()];
    let found = comparisons.into_iter().find_map(|part| {
        find_main(workload, all.iter().filter(|it| it.image.as_deref().map(part) == Some(part(image))))
    });
    Ok(found.map(|container| container.name.clone()))
}

/// Returns the reference of an image without its tag and its digest.
pub(crate) fn repository(image: &str) -> &str {
    let name = image.split('@').next().unwrap_or_default();
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(repository, _)| repository)
}

/// Returns the container of the application: the default one of kubectl, or the one that serves the clients of a Service, or the one with
/// the name of the application. If a proxy serves the clients, it is the container behind that proxy.
pub(crate) fn find_main<'a>(
    workload: &Workload,
    candidates: impl Iterator<Item = &'a Container> + Clone,
) -> Option<&'a Container> {
    let metadata = workload.pods.template.metadata.as_ref();
    let annotation = |key| metadata?.annotations.as_ref()?.get(key);
    let label = |key| metadata?.labels.as_ref()?.get(key);
    let default = annotation("kubectl.kubernetes.io/default-container");
    if let Some(container) = candidates.clone().find(|container| Some(&container.name) == default) {
        return Some(container);
    }
    let names = [Some(&workload.name), label("app.kubernetes.io/name"), label("app")];
    let name_rank = |container: &Container| names.iter().position(|name| *name == Some(&container.name));
    let is_helper = |container: &Container| name_rank(container).is_none() && is_helper(workload, container);
    let is_proxy = |container: &Container| {
        name_rank(container).is_none() && has_word(workload, container, &PROXIES)
            || WEB_SERVERS.contains(&image_name(container))
    };
    let front = candidates.clone().min_by_key(|container| {
        let serves = ports::serves_clients(workload, container);
        (is_helper(container), !serves || is_proxy(container), name_rank(container).unwrap_or(names.len()), !serves)
    })?;
    if !is_proxy(front) {
        return Some(front);
    }
    // A workload with the name of its proxy is that proxy, unless it also has a server for applications.
    let can_be_behind = |container: &&Container| {
        let is_bystander = [container.name.as_str(), image_name(container)]
            .into_iter()
            .flat_map(words)
            .any(|it| BYSTANDERS.contains(&&*it));
        let is_other = name_rank(front).is_none() && !is_bystander && !is_proxy(container);
        container.name != front.name
            && !is_helper(container)
            && (is_application_server(container) && !is_bystander || is_other)
    };
    let behind = candidates
        .filter(can_be_behind)
        .min_by_key(|it| (!is_application_server(it), it.ports.iter().all(Vec::is_empty)));
    behind.or(Some(front))
}

/// Returns the last part of the repository of a container's image.
fn image_name(container: &Container) -> &str {
    repository(container.image.as_deref().unwrap_or_default()).rsplit('/').next().unwrap_or_default()
}

fn is_application_server(container: &Container) -> bool {
    let command = container.command.iter().chain(&container.args).flatten();
    let ports = container.ports.iter().flatten().filter_map(|port| port.name.as_ref());
    let mut all =
        [&container.name].into_iter().chain(&container.image).chain(command).chain(ports).flat_map(|it| words(it));
    all.any(|word| APPLICATION_SERVERS.contains(&&*word))
}

pub(crate) fn is_helper(workload: &Workload, container: &Container) -> bool {
    is_monitoring(workload, &container.name) || has_word(workload, container, &HELPERS)
}

/// Returns whether the name of a container has a word that the name of its workload doesn't have.
fn has_word(workload: &Workload, container: &Container, known: &[&str]) -> bool {
    words(&container.name).any(|word| known.contains(&&*word) && words(&workload.name).all(|own| own != word))
}

/// Returns whether the main container looks like a JVM, and can't write to `/tmp`, where a JVM opens its socket.
pub(crate) fn is_jvm_without_tmp(workload: &Workload) -> bool {
    let Some(container) = workload.container() else { return false };
    let is_read_only = container.security_context.as_ref().and_then(|it| it.read_only_root_filesystem) == Some(true);
    let mut mounts = container.volume_mounts.iter().flatten();
    let has_tmp = mounts.any(|it| it.mount_path.trim_end_matches('/') == "/tmp" && it.read_only != Some(true));
    is_read_only && !has_tmp && mentions(container, &JVM)
}

/// Returns the runtime of the main container that an inspector can send a signal. Without a command, the image can start any runtime.
pub(crate) fn name_signaled_runtime(workload: &Workload) -> Option<&'static str> {
    let container = workload.container()?;
    if mentions(container, &JVM) {
        return Some("the JVM");
    }
    if mentions(container, &NODE) {
        return Some("Node.js");
    }
    let program = container.command.iter().flatten().next().and_then(|path| path.rsplit('/').next());
    program
        .is_none_or(|name| name.ends_with("sh") || LAUNCHERS.contains(&name))
        .then_some("a JVM or Node.js, if they run one")
}

/// Returns whether the command, the image or the name of a variable of a container has one of some words.
fn mentions(container: &Container, known: &[&str]) -> bool {
    let command = container.command.iter().chain(&container.args).flatten();
    let strings = command.chain(&container.image).chain(container.env.iter().flatten().map(|variable| &variable.name));
    let mut words = strings.flat_map(|text| text.split(|it: char| !it.is_ascii_alphabetic()));
    words.any(|word| known.contains(&&*word.to_lowercase()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::tests::{generate, serving, typed};

    /// Returns a workload whose Service has ports, and whose containers have a name, a repository and a port.
    fn with_containers(ports: &Value, containers: &[(&str, &str, Option<u16>)]) -> Workload {
        let container = |(name, image, port): &(&str, &str, Option<u16>)| {
            let ports: Vec<Value> = port.iter().map(|port| json!({"containerPort": port})).collect();
            json!({"name": name, "image": format!("{image}:1"), "ports": ports})
        };
        let mut workload = serving(ports);
        workload.pods.template.spec =
            typed(json!({"containers": containers.iter().map(container).collect::<Vec<_>>()}));
        workload
    }

    fn url(workload: &Workload, options: &TestOptions) -> Value {
        generate(workload, options).0["spec"]["loads"][0]["http"]["requests"][0]["url"].clone()
    }

    #[test]
    fn main_container_serves_clients_unless_it_is_proxy_or_helper() {
        let ports = json!([{"name": "http", "port": 80, "targetPort": 9_090}]);
        for (containers, expected) in [
            (&[("sync", "sync", None), ("server", "a", Some(9_090))][..], "server"),
            (&[("config-reload", "reloader", None), ("server", "a", None)], "server"),
            (&[("nginx", "nginx", Some(9_090)), ("shop", "php", Some(9_000))], "shop"),
            (&[("nginx", "nginx", Some(9_090)), ("php", "storefront", Some(9_000))], "php"),
            (&[("web", "library/nginx", Some(9_090)), ("cache", "redis", Some(6_379)), ("api", "api", None)], "api"),
            (&[("shop", "nginx", Some(9_090)), ("other", "other", None), ("backend", "uwsgi", None)], "backend"),
            (&[("shop", "nginx", Some(9_090)), ("other", "other", None)], "shop"),
            (&[("nginx", "nginx", Some(9_090)), ("content", "git-sync", None)], "nginx"),
            (&[("cron", "cron", None), ("nginx", "nginx", Some(9_090))], "nginx"),
        ] {
            let workload = with_containers(&ports, containers);
            assert_eq!(workload.container().unwrap().name, expected);
            assert_eq!(url(&workload, &TestOptions::default()), "http://shop:80/", "{expected}");
        }
    }

    #[test]
    fn plain_name_in_service_outweighs_that_in_container() {
        let mut workload = serving(&json!([{"name": "http", "port": 9_091}]));
        let ports = json!([{"name": "metrics", "containerPort": 9_091}]);
        workload.pods.template.spec = typed(json!({"containers": [{"name": "main", "ports": ports}]}));
        assert_eq!(url(&workload, &TestOptions::default()), "http://shop:9091/");
    }

    #[test]
    fn options_select_container() {
        let containers = [("server", "registry:5000/a", Some(9_090)), ("sync", "team/sync", None)];
        let workload = with_containers(&json!([{"port": 80, "targetPort": 9_090}]), &containers);
        let release =
            |image: &str| select(&workload, &TestOptions { new_image: Some(image.into()), ..TestOptions::default() });
        assert_eq!(release("team/sync:2"), Ok(Some("sync".into())));
        assert_eq!(release("mirror.example/sync@sha256:1"), Ok(Some("sync".into())));
        assert_eq!(release("registry:5000/a"), Ok(Some("server".into())));
        assert_eq!(release("other:2"), Ok(None));
        let named =
            |name: &str| select(&workload, &TestOptions { container: Some(name.into()), ..TestOptions::default() });
        assert_eq!(named("sync"), Ok(Some("sync".into())));
        assert_eq!(named("web"), Err(Refusal::invalid(TestOption::Container, "must be one of server, sync")));
    }

    #[test]
    fn port_of_probes_gets_no_path_of_user_unless_it_is_named() {
        for second in [
            json!({"name": "http-internal", "port": 9_000}),
            json!({"name": "actuator", "port": 9_000}),
            json!({"port": 9_000}),
        ] {
            let mut workload = serving(&json!([{"name": "http", "port": 80}, second]));
            let probe = json!({"httpGet": {"path": "/ready", "port": 9_000}});
            workload.pods.template.spec = typed(json!({"containers": [{"name": "main", "readinessProbe": probe}]}));
            let with_path = TestOptions { paths: vec!["/items".into()], ..TestOptions::default() };
            assert_eq!(url(&workload, &with_path), "http://shop:80/items", "{second}");
            assert_eq!(
                url(&workload, &TestOptions { port: Some("9000".into()), ..with_path }),
                "http://shop:9000/items"
            );
            assert!(generate(&workload, &TestOptions::default()).1.contains("tests little"));
        }
    }
}
