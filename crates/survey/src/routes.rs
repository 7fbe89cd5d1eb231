//! Reads the Ingresses and the routes of a namespace. Most clusters lack some of these kinds.

use k8s_openapi::api::networking::v1::Ingress;
use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject, GroupVersionKind, ListParams},
};

use crate::{list_all, unless_transient};
use soak_generator::{Route, Routes};
use soak_net::cluster::error::{ApiFailure, Class};

const CUSTOM_KINDS: [(&str, &str); 2] = [("gateway.networking.k8s.io", "HTTPRoute"), ("route.openshift.io", "Route")];

pub(crate) async fn read(client: &Client, namespace: &str) -> Result<Routes, ApiFailure> {
    let mut routes = Routes::default();
    let ingresses = list_all::<Ingress>(&Api::namespaced(client.clone(), namespace), ListParams::default()).await;
    if is_forbidden(&ingresses) {
        routes.forbidden.push("ingresses.networking.k8s.io".into());
    }
    routes.found.extend(ingresses.or_else(unless_transient)?.into_iter().map(Route::from));
    for (group, kind) in CUSTOM_KINDS {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, "v1", kind));
        let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), namespace, &resource);
        let objects = list_all(&api, ListParams::default()).await;
        // The API server also forbids kinds that don't exist.
        if is_forbidden(&objects) && exists(client, &resource).await? {
            routes.forbidden.push(format!("{}.{group}", resource.plural));
        }
        routes.found.extend(objects.or_else(unless_transient)?.iter().map(|object| Route::new(kind, object)));
    }
    Ok(routes)
}

fn is_forbidden<T>(result: &Result<T, ApiFailure>) -> bool {
    result.as_ref().is_err_and(|failure| failure.class == Class::Forbidden)
}

async fn exists(client: &Client, resource: &ApiResource) -> Result<bool, ApiFailure> {
    let list = client.list_api_group_resources(&resource.api_version).await.map_err(ApiFailure::from);
    let served = list.map(|list| list.resources).or_else(unless_transient)?;
    Ok(served.iter().any(|it| it.name == resource.plural))
}

#[cfg(test)]
mod tests {
    use http::{Request, Response};
    use kube::client::Body;
    use serde_json::json;

    use super::*;

    /// Responds like a cluster with the Gateway API to an account that may only list Ingresses.
    async fn respond(request: Request<Body>) -> Result<Response<Body>, http::Error> {
        let failure = |code: u16, reason, message| {
            (code, json!({"status": "Failure", "code": code, "reason": reason, "message": message}))
        };
        let (code, body) = match request.uri().path() {
            "/apis/networking.k8s.io/v1/namespaces/shop/ingresses" => {
                (200, json!({"metadata": {}, "items": [{"metadata": {"name": "web"}}]}))
            }
            "/apis/gateway.networking.k8s.io/v1" => (200, json!({"resources": [{"name": "httproutes"}]})),
            "/apis/route.openshift.io/v1" => {
                failure(404, "NotFound", "the server could not find the requested resource")
            }
            _ => failure(403, "Forbidden", r#"routes is forbidden: User "test" cannot list resource "routes""#),
        };
        Response::builder().status(code).body(body.to_string().into_bytes().into())
    }

    #[tokio::test]
    async fn forbidden_kind_is_named_only_if_cluster_has_it() {
        let routes = read(&Client::new(tower::service_fn(respond), "shop"), "shop").await.unwrap();
        assert_eq!(routes.found.len(), 1);
        assert_eq!(routes.forbidden, ["httproutes.gateway.networking.k8s.io"]);
    }
}
