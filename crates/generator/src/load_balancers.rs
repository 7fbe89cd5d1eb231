//! Objects that put a load balancer in front of a port: Ingresses, routes, and Services of that type.

use k8s_openapi::{api::networking::v1::Ingress, apimachinery::pkg::util::intstr::IntOrString};
use kube::{ResourceExt, api::DynamicObject};
use serde::Deserialize;

use crate::{
    Workload,
    ports::{self, Port},
};
use soak_api::text;

/// Maximum length of the name of an object in a sentence.
const MAX_NAME: usize = 100;

/// Ingresses and routes of a namespace.
#[derive(Clone, Debug, Default)]
pub struct Routes {
    pub found: Vec<Route>,
    /// Resources of the cluster that the test may not list, such as `ingresses.networking.k8s.io`.
    pub forbidden: Vec<String>,
}

/// Ingress, `HTTPRoute`, or `Route` of `route.openshift.io`.
#[derive(Clone, Debug)]
pub struct Route {
    /// Kind and name.
    title: String,
    backends: Vec<Backend>,
}

/// Port of a Service. Without a port, it stands for all.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Backend {
    name: String,
    namespace: Option<String>,
    port: Option<IntOrString>,
}

/// Fields of both kinds of routes that name Services.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct RouteSpec {
    rules: Vec<RouteRule>,
    to: Option<Backend>,
    alternate_backends: Vec<Backend>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct RouteRule {
    backend_refs: Vec<Backend>,
}

impl Route {
    /// Reads an `HTTPRoute`, or a `Route`.
    pub fn new(kind: &str, object: &DynamicObject) -> Self {
        let RouteSpec { rules, to, alternate_backends } =
            RouteSpec::deserialize(&object.data["spec"]).unwrap_or_default();
        let backends = rules.into_iter().flat_map(|rule| rule.backend_refs).chain(to).chain(alternate_backends);
        Self { title: format!("{kind} {}", text::cut(&object.name_any(), MAX_NAME)), backends: backends.collect() }
    }
}

impl From<Ingress> for Route {
    fn from(ingress: Ingress) -> Self {
        let title = format!("Ingress {}", text::cut(&ingress.name_any(), MAX_NAME));
        let spec = ingress.spec.unwrap_or_default();
        let paths = spec.rules.into_iter().flatten().filter_map(|rule| rule.http).flat_map(|http| http.paths);
        let services = paths.map(|path| path.backend).chain(spec.default_backend).filter_map(|backend| backend.service);
        let backends = services.map(|service| Backend {
            name: service.name,
            namespace: None,
            port: service.port.and_then(|it| it.number.map(IntOrString::Int).or(it.name.map(IntOrString::String))),
        });
        Self { title, backends: backends.collect() }
    }
}

/// Object that puts a load balancer in front of a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LoadBalancer {
    /// Kind and name.
    pub(crate) title: String,
    /// Whether it has its own connections to the pods. Otherwise, it only forwards packets.
    pub(crate) speaks_http: bool,
}

/// Returns an object that leads to a port of the pods, through any of their Services. It prefers one that speaks HTTP.
pub(crate) fn find(workload: &Workload, pod_port: i32) -> Option<LoadBalancer> {
    let leads_to = |backend: &Backend, port: &Port<'_>| {
        let has_port = backend.port.as_ref().is_none_or(|wanted| match wanted {
            IntOrString::Int(number) => *number == port.spec.port,
            IntOrString::String(name) => port.spec.name.as_ref() == Some(name),
        });
        has_port
            && backend.name == port.service.name_any()
            && backend.namespace.as_ref().is_none_or(|it| *it == workload.namespace)
    };
    let of_port = |port: &Port<'_>| {
        let mut routes = workload.routes.found.iter();
        if let Some(route) = routes.find(|route| route.backends.iter().any(|backend| leads_to(backend, port))) {
            return Some(LoadBalancer { title: route.title.clone(), speaks_http: true });
        }
        let is_balanced = port.service.spec.as_ref().is_some_and(|spec| spec.type_.as_deref() == Some("LoadBalancer"));
        // The clouds have annotations such as aws-load-balancer-backend-protocol. That for a health check doesn't count.
        let speaks_http = port.service.annotations().iter().any(|(name, value)| {
            name.ends_with("protocol") && !name.contains("health") && value.to_ascii_lowercase().starts_with("http")
        });
        is_balanced.then(|| LoadBalancer { title: format!("Service {}", port.service.name_any()), speaks_http })
    };
    ports::find_all(workload)
        .iter()
        .filter(|port| port.target == pod_port)
        .filter_map(of_port)
        .min_by_key(|it| !it.speaks_http)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::tests::{serving, typed};

    #[test]
    fn only_route_to_port_of_pods_is_load_balancer() {
        let object = |spec: Value| json!({"metadata": {"name": "web"}, "spec": spec});
        let ingress = |name: &str, port: Value| {
            let path = json!({"pathType": "Prefix", "backend": {"service": {"name": name, "port": port}}});
            Route::from(typed::<Ingress>(object(json!({"rules": [{"http": {"paths": [path]}}]}))))
        };
        let gateway =
            |backend: Value| Route::new("HTTPRoute", &typed(object(json!({"rules": [{"backendRefs": [backend]}]}))));
        let mut workload =
            serving(&json!([{"name": "http", "port": 80, "targetPort": 8_080}, {"name": "admin", "port": 81}]));
        for (route, expected) in [
            (ingress("shop", json!({"name": "http"})), Some("Ingress web")),
            (ingress("shop", json!({"number": 81})), None),
            (ingress("other", json!({"number": 80})), None),
            (gateway(json!({"name": "shop", "port": 80})), Some("HTTPRoute web")),
            (gateway(json!({"name": "shop", "namespace": "elsewhere", "port": 80})), None),
            (
                Route::new("Route", &typed(object(json!({"to": {"name": "shop"}, "port": {"targetPort": 8_080}})))),
                Some("Route web"),
            ),
        ] {
            workload.routes.found = vec![route];
            assert_eq!(find(&workload, 8_080).map(|it| it.title).as_deref(), expected, "{:?}", workload.routes);
        }
        workload.routes.found.clear();
        workload.services[0].spec.as_mut().unwrap().type_ = Some("LoadBalancer".into());
        for (annotation, speaks_http) in [("backend-protocol", true), ("healthcheck-protocol", false), ("name", false)]
        {
            workload.services[0].metadata.annotations = Some([(annotation.into(), "HTTP".into())].into());
            assert_eq!(find(&workload, 8_080), Some(LoadBalancer { title: "Service shop".into(), speaks_http }));
        }
    }
}
