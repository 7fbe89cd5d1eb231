//! Attacks on the identity of the operator, and of users of the kubectl plugin.

use std::{
    env,
    process::Command,
    sync::{Arc, Mutex},
};

use http::{Request, Response};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Client, ResourceExt, client::Body};
use serde_json::json;
use tower::BoxError;

use crate::{
    addresses::Trap,
    support::{Namespace, Operator},
};
use soak_api::{ObjectStore, records::RunRef};
use soak_net::cluster::{
    Cluster, OnWatchFailure, Wake,
    client::{Account, ImpersonatingClients},
    kinds::{KindCache, group_version_kind},
};
use soak_store::{ImmutableConfigMap, StoreSettings};

/// The variable that contains the spec of the object store for [`use_store_with_identity`].
const SPEC: &str = "SOAK_TEST_STORE";

/// Connects to an object store that a tenant describes, with the cloud identity of this process. The tests below start it with one.
#[tokio::test]
#[ignore = "other tests start it in a process with a cloud identity"]
async fn use_store_with_identity() {
    let Ok(spec) = env::var(SPEC) else { return };
    let spec: ObjectStore = serde_json::from_str(&spec).unwrap();
    // The plugin allows the URL of the run, the operator allows URLs of the administrator.
    let settings = StoreSettings { allowed_urls: vec![spec.url.clone()], ..StoreSettings::default() };
    if let Ok(store) = soak_store::connect(&spec, None, &settings) {
        let run = RunRef { name: "r".into(), namespace: "n".into(), uid: "u".into(), attempt: 1 };
        let _ = store.check_access(&run).await;
    }
}

#[test]
fn cloud_identity_is_not_sent_to_server_of_tenant() {
    let trap = Trap::start();
    let (address, token) = (trap.address, env::current_exe().unwrap());
    for (attack, spec) in [
        ("region", json!({"url": "s3://soak", "region": format!("x@{address}/")})),
        ("S3 endpoint", json!({"url": "s3://soak", "endpoint": format!("https://{address}")})),
        ("Azure endpoint", json!({"url": "az://soak/results", "endpoint": format!("https://{address}")})),
        ("Azure account", json!({"url": format!("az://{address}\\/results")})),
    ] {
        let child = Command::new(env::current_exe().unwrap())
            .args(["identity::use_store_with_identity", "--exact", "--ignored"])
            .env(SPEC, spec.to_string())
            // The content of the file does not matter: a connection is enough to fail the test.
            .env("AWS_WEB_IDENTITY_TOKEN_FILE", &token)
            .env("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/soak")
            .env("AZURE_STORAGE_TOKEN", "token")
            .output()
            .unwrap();
        assert!(child.status.success(), "{}", String::from_utf8_lossy(&child.stdout));
        assert_eq!(trap.connections(), 0, "{attack}: the identity was sent to the tenant's server");
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_api_version_is_rejected_and_kinds_are_requested_as_tenant() {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let recorded = requests.clone();
    let respond = move |request: Request<Body>| {
        let user = request.headers().get("impersonate-user").map(|user| user.to_str().unwrap().to_owned());
        recorded.lock().unwrap().push((request.uri().to_string(), user));
        let kind = json!({"name": "pods", "singularName": "pod", "namespaced": true, "kind": "Pod", "verbs": ["get"]});
        let list = json!({"kind": "APIResourceList", "groupVersion": "v1", "resources": [kind]});
        async move { Ok::<_, BoxError>(Response::new(Body::from(list.to_string().into_bytes()))) }
    };
    let tenants = ImpersonatingClients::new(Client::new(tower::service_fn(respond), "default"));
    let client = tenants.client(&Account { namespace: "team".into(), name: "soak".into() }).unwrap();
    let kinds = KindCache::default();
    for api_version in [
        "v1%2Fconfigmaps",
        "v1?watch=true",
        "v1#",
        "..",
        "../api/v1",
        "apps%2F..%2F..%2Fapi/v1",
        "apps/v1/deployments",
        "apps/v1%2Fnamespaces%2Fother%2Fdeployments",
        "a b/v1",
    ] {
        let response = kinds.get(&client, &group_version_kind(api_version, "Pod")).await;
        assert!(response.is_err(), "{api_version}");
        assert!(requests.lock().unwrap().is_empty(), "{api_version}: {requests:?}");
    }
    kinds.get(&client, &group_version_kind("v1", "Pod")).await.unwrap();
    let user = Some("system:serviceaccount:team:soak".to_owned());
    assert_eq!(*requests.lock().unwrap(), [("/api/v1".to_owned(), user)]);
}

#[tokio::test]
async fn name_of_namespace_does_not_select_other_object() {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let recorded = requests.clone();
    let respond = move |request: Request<Body>| {
        recorded.lock().unwrap().push(request.uri().path().to_owned());
        async { Err::<Response<Body>, BoxError>("no connection".into()) }
    };
    let client = Client::new(tower::service_fn(respond), "default");
    let (wake, failed): (Wake, OnWatchFailure) = (Arc::new(|_| {}), Arc::new(|_, _| {}));
    let cluster = Cluster::new_remote((&client, "remote", &Arc::default()), "n", &wake, &failed);
    for name in ["victim%2fconfigmaps%2fdatabase", "victim/configmaps/database", "?watch=true", "..", "team"] {
        let _ = cluster.find_namespace(name).await;
    }
    assert_eq!(*requests.lock().unwrap(), ["/api/v1/namespaces/team"]);
}

/// The rules of the CRD apply to runs. A template can contain any text, and so can the ConfigMap of a resolved spec.
#[tokio::test]
async fn template_does_not_bypass_rules_for_runs() {
    let namespace = Namespace::create("hostile-template").await;
    let trap = Trap::start();
    let store = json!({"url": "az://soak/results", "endpoint": format!("https://{}", trap.address)});
    let spec = json!({
        "cycles": 1, "results": {"objectStore": store},
        "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}],
    });
    namespace
        .apply(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakTemplate", "metadata": {"name": "evil"}, "spec": {"runSpec": spec},
        }))
        .await;
    let harmless = json!({"cycles": 1, "phases": spec["phases"]});
    namespace
        .apply(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakTemplate", "metadata": {"name": "good"}, "spec": {"runSpec": harmless},
        }))
        .await;
    let run = json!({
        "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "template"},
        "spec": {"serviceAccountName": "soak", "templateRef": {"name": "evil"}},
    });
    namespace.apply(run.clone()).await;
    let mut forged = run;
    forged["metadata"]["name"] = json!("forged");
    forged["spec"]["templateRef"]["name"] = json!("good");
    let forged: soak_api::SoakRun = serde_json::from_value(namespace.apply(forged).await).unwrap();
    let run_ref =
        RunRef { name: "forged".into(), namespace: namespace.name.clone(), uid: forged.uid().unwrap(), attempt: 1 };
    let mut spec = spec;
    spec["serviceAccountName"] = json!("admin");
    let (spec_map, text) = (ImmutableConfigMap::resolved_spec(&run_ref), spec.to_string());
    let map: ConfigMap = spec_map.manifest(text.clone(), soak_api::records::digest(&text));
    spec_map.create(namespace.client.clone(), &map).await.unwrap();
    let _operator = Operator::start_with(&namespace, &["--results-allowed-urls=az://soak"]);
    for (name, problem) in [("template", "the resolved spec is invalid"), ("forged", "does not match the template")] {
        let status = serde_json::to_string(&namespace.wait_until_finished(name).await.status).unwrap();
        assert!(status.contains(problem), "{name}: {status}");
    }
    assert_eq!(trap.connections(), 0, "the operator's identity was sent to the tenant's server");
    namespace.delete().await;
}
