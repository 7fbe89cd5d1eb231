//! Checks that an operator works before the CRD of a new kind is installed, and serves that kind afterwards.

use kube::Api;
use serde_json::json;

use super::control_plane::ControlPlane;
use crate::support::{install_crds, phase, wait_for};
use soak_api::{SoakSearch, checkpoint::RunPhase};
use soak_fixtures::release::Release;

#[tokio::test]
async fn rare_operator_without_crd_of_searches_serves_runs() {
    let release = &Release::all()[0];
    let cluster = ControlPlane::start(release, &release.objects()[..1]).await;
    cluster.kubectl(&["delete", "customresourcedefinition", "soaksearches.soak.dev"]);
    let _operator = cluster.start_operator_after_upgrade("127.0.0.1:0");
    let namespace = &cluster.namespace;
    namespace.create_account("sleeper", json!([])).await;
    let phases = json!([{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1ms"}}]}]);
    namespace.create_run("nap", json!({"serviceAccountName": "sleeper", "phases": phases})).await;
    assert_eq!(phase(&namespace.wait_until_finished("nap").await), RunPhase::Succeeded);

    install_crds(&namespace.client).await;
    let spec =
        json!({"serviceAccountName": "sleeper", "minimalFaults": {}, "runTemplate": {"spec": {}}, "abort": true});
    let search = SoakSearch::new("late", serde_json::from_value(spec).unwrap());
    let searches = Api::<SoakSearch>::namespaced(namespace.client.clone(), &namespace.name);
    searches.create(&kube::api::PostParams::default(), &search).await.unwrap();
    wait_for("the end of the search", || async { searches.get("late").await.ok()?.status?.finished_at }).await;
}
