//! Reads the Ingresses and the routes of a namespace. Most clusters lack some of these kinds.

use k8s_openapi::api::networking::v1::Ingress;
use kube::{
    Api, Client,
    api::{GroupVersionKind, ListParams},
};

use crate::{list_all, unless_transient};
use soak_generator::{Route, Routes};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds,
};

const CUSTOM_KINDS: [(&str, &str); 2] = [("gateway.networking.k8s.io", "HTTPRoute"), ("route.openshift.io", "Route")];

pub(crate) async fn read(client: &Client, namespace: &str) -> Result<Routes, ApiFailure> {
    let mut routes = Routes::default();
    let ingresses = list_all::<Ingress>(&Api::namespaced(client.clone(), namespace), ListParams::default()).await;
    if is_forbidden(&ingresses) {
        routes.forbidden.push("ingresses.networking.k8s.io".into());
    }
    routes.found.extend(ingresses.or_else(unless_transient)?.into_iter().map(Route::from));
    for (group, kind) in CUSTOM_KINDS {
        // The API server also forbids kinds that don't exist.
        let served = kinds::discover_any_version(client, &GroupVersionKind::gvk(group, "v1", kind)).await;
        let Some(served) = served.or_else(unless_transient)? else { continue };
        let objects = list_all(&served.api(client.clone(), namespace), ListParams::default()).await;
        if is_forbidden(&objects) {
            routes.forbidden.push(served.plural_and_group());
        }
        routes.found.extend(objects.or_else(unless_transient)?.iter().map(|object| Route::new(kind, object)));
    }
    Ok(routes)
}

fn is_forbidden<T>(result: &Result<T, ApiFailure>) -> bool {
    result.as_ref().is_err_and(|failure| failure.class == Class::Forbidden)
}

#[cfg(test)]
mod tests {
    use http::{Request, Response};
    use kube::client::Body;
    use serde_json::json;

    use super::*;

    const GATEWAYS: &str = "/apis/gateway.networking.k8s.io";

    /// Reads a cluster that has one Ingress and one `HTTPRoute`, and serves the Gateway API only in `v1beta1`.
    async fn read_cluster(may_list_routes: bool) -> Routes {
        let respond = move |request: Request<Body>| async move {
            let list = json!({"metadata": {}, "items": [{"metadata": {"name": "web"}}]});
            let failure = |code: u16, reason, message| {
                (code, json!({"status": "Failure", "code": code, "reason": reason, "message": message}))
            };
            let (code, body) = match request.uri().path().trim_start_matches(GATEWAYS) {
                "/apis/networking.k8s.io/v1/namespaces/shop/ingresses" => (200, list),
                "" => (200, json!({"versions": [{"version": "v1beta1"}]})),
                "/v1beta1" => {
                    (200, json!({"resources": [{"name": "httproutes", "kind": "HTTPRoute", "namespaced": true}]}))
                }
                "/v1beta1/namespaces/shop/httproutes" if may_list_routes => (200, list),
                "/apis/route.openshift.io" => {
                    failure(404, "NotFound", "the server could not find the requested resource")
                }
                _ => failure(403, "Forbidden", r#"routes is forbidden: User "test" cannot list resource "routes""#),
            };
            Response::builder().status(code).body(Body::from(body.to_string().into_bytes()))
        };
        read(&Client::new(tower::service_fn(respond), "shop"), "shop").await.unwrap()
    }

    #[tokio::test]
    async fn forbidden_kind_is_named_only_if_cluster_has_it() {
        let routes = read_cluster(false).await;
        assert_eq!(routes.found.len(), 1);
        assert_eq!(routes.forbidden, ["httproutes.gateway.networking.k8s.io"]);
    }

    #[tokio::test]
    async fn route_is_read_in_version_that_cluster_serves() {
        let routes = read_cluster(true).await;
        assert_eq!(routes.found.len(), 2);
        assert!(routes.forbidden.is_empty(), "{:?}", routes.forbidden);
    }
}
