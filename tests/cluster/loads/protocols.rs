//! gRPC and TCP against real etcd, and credentials that expire.

use std::time::{Duration, SystemTime};

use prost_reflect::{DescriptorPool, DynamicMessage, prost::Message};
use serde_json::{Value, json};

use super::{Web, message};
use crate::support::{Namespace, wait_for};
use soak_api::{checkpoint::RunPhase, records::LoadRecord};

/// Starts a pod that listens on port 8080, and returns its address.
async fn serve(namespace: &Namespace, image: &str, command: Value) -> String {
    let container = json!({
        "name": "server", "image": image, "command": command, "resources": {"requests": {"cpu": "100m"}},
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
    });
    let spec = json!({"serviceAccountName": "soak", "terminationGracePeriodSeconds": 1, "containers": [container]});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "server"}, "spec": spec})).await;
    let address = wait_for("the server", || async {
        let status = namespace.pods().get("server").await.ok()?.status?;
        status.pod_ip.filter(|_| status.container_statuses.iter().flatten().any(|it| it.ready))
    });
    format!("{}:8080", address.await)
}

/// Describes as much of etcd's API as it takes to write a key and to read its version.
fn etcd_descriptors() -> k8s_openapi::ByteString {
    let field = |name: &str, number: u8, kind: &str| json!({"name": name, "number": number, "label": "LABEL_OPTIONAL", "type": kind});
    let pairs =
        json!({"name": "kvs", "number": 2, "label": "LABEL_REPEATED", "type": "TYPE_MESSAGE", "typeName": "Pair"});
    let messages = json!([
        {"name": "Key", "field": [field("key", 1, "TYPE_STRING")]},
        {"name": "Pair", "field": [field("version", 4, "TYPE_INT64")]},
        {"name": "Found", "field": [pairs]},
    ]);
    let methods = ["Put", "Range"].map(|name| json!({"name": name, "inputType": "Key", "outputType": "Found"}));
    let file = json!({
        "name": "kv.proto", "syntax": "proto3", "package": "etcdserverpb", "messageType": messages,
        "service": [{"name": "KV", "method": methods}],
    });
    let set = DescriptorPool::global().get_message_by_name("google.protobuf.FileDescriptorSet").unwrap();
    k8s_openapi::ByteString(DynamicMessage::deserialize(set, json!({"file": [file]})).unwrap().encode_to_vec())
}

async fn loads(namespace: &Namespace, run: &soak_api::SoakRun) -> Vec<LoadRecord> {
    serde_json::from_value(namespace.records(run, "summary").await.remove(0)["loads"].take()).unwrap()
}

#[tokio::test]
async fn etcd_has_each_write_of_grpc_and_answers_tcp() {
    let web = Web { namespace: Namespace::create("protocols").await };
    let (namespace, _operator) = (&web.namespace, web.operator());
    let urls = ["--listen-client-urls=http://0.0.0.0:8080", "--advertise-client-urls=http://etcd:8080"];
    let address = serve(namespace, "localhost/etcd:1", json!(["etcd", "--unsafe-no-fsync", urls[0], urls[1]])).await;
    let data = json!({"kv.pb": etcd_descriptors()});
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "etcd"}, "binaryData": data}))
        .await;
    let step = |name: &str, generator: &str, requests: Value| {
        let mut fields = json!({"address": address, "requests": requests, "timeout": "1m"});
        if generator == "grpc" {
            fields["descriptorSetFrom"] = json!({"configMapKeyRef": {"name": "etcd", "key": "kv.pb"}});
        }
        json!({"name": name, "load": {"rate": 20, "duration": "2s", generator: fields}})
    };
    let call = |name: &str, method: &str| json!({"name": name, "method": method, "body": r#"{"key": "a"}"#});
    let health = json!({"name": "health", "method": "grpc.health.v1.Health/Check"});
    let mut range = call("range", "etcdserverpb.KV/Range");
    range["bodyContains"] = r#""version":"20""#.into();
    let steps = [
        step("write", "grpc", json!([call("put", "etcdserverpb.KV/Put"), health])),
        step("read", "grpc", json!([range])),
        step(
            "plain",
            "tcp",
            json!([{"name": "version", "send": "GET /version HTTP/1.0\r\n\r\n", "expect": "etcdserver"}]),
        ),
    ];
    namespace.create_run("etcd", json!({"phases": [{"name": "load", "steps": steps}]})).await;
    let empty = step("empty", "grpc", json!([{"name": "put", "method": "etcdserverpb.KV/Put"}]));
    namespace.create_run("refused", json!({"phases": [{"name": "load", "steps": [empty]}]})).await;

    let (run, _) = web.finished("etcd", RunPhase::Succeeded).await;
    let successes = |load: &LoadRecord| load.total.figures.requests - load.total.figures.failures;
    assert_eq!(loads(namespace, &run).await.iter().map(successes).collect::<Vec<_>>(), [40; 3], "{}", message(&run));
    let (run, _) = web.finished("refused", RunPhase::Failed).await;
    assert!(message(&run).contains("GRPC3 InvalidArgument: etcdserver: key is not provided"), "{}", message(&run));
    web.namespace.delete().await;
}

#[tokio::test]
async fn rare_load_outlasts_tokens_that_live_30_seconds() {
    let web = Web { namespace: Namespace::create("tokens").await };
    let (namespace, _operator) = (&web.namespace, web.operator());
    namespace.allow("secrets", json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}])).await;
    let address = serve(namespace, "localhost/locust:1", json!(["python3", "-c", include_str!("tokens.py")])).await;
    let write = async |name: &str| {
        let token = (SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() + 30).to_string();
        let data = json!({"token": token, "client": "made-up-secret"});
        namespace
            .apply(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data}))
            .await;
    };
    let secret = |name: &str, key: &str| json!({"secretKeyRef": {"name": name, "key": key}});
    let load = |name: &str, auth: Value| {
        let requests = json!([{"name": "api", "url": format!("http://{address}/")}]);
        json!({"name": name, "rate": 2, "http": {"requests": requests, "auth": auth}})
    };
    let login = json!({"tokenUrl": format!("http://{address}/token"), "clientId": "soak", "clientSecretFrom": secret("fixed", "client")});
    let all = [
        load("oauth", json!({"oauth2": login})),
        load("rotated", json!({"bearerToken": secret("rotated", "token")})),
        load("stopped", json!({"bearerToken": secret("stopped", "token")})),
    ];
    let steps = json!([{"name": "wait", "sleep": {"duration": "45s"}}]);
    write("fixed").await;
    let rotate = async {
        loop {
            write("rotated").await;
            let run = namespace.runs().get_opt("tokens").await.unwrap();
            if !run.is_some_and(|run| crate::support::is_running(&run, "wait")) {
                write("stopped").await;
            }
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
    };
    let soak = async {
        namespace.create_run("tokens", json!({"loads": all, "phases": [{"name": "load", "steps": steps}]})).await;
        namespace.wait_until_finished("tokens").await
    };
    let run = tokio::select! { run = soak => run, () = rotate => unreachable!() };
    let loads = loads(namespace, &run).await;
    let causes: Vec<Vec<&str>> = loads.iter().map(|it| it.total.causes.keys().map(String::as_str).collect()).collect();
    assert_eq!(causes, [vec![], vec![], vec!["HTTP401"]], "{}", message(&run));
    assert!(loads.iter().all(|load| load.total.figures.requests >= 80), "{}", message(&run));
    web.namespace.delete().await;
}
