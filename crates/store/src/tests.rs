//! Tests of the ConfigMap store with a simulated API server, which can lose responses and change objects.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex},
};

use http::{Method, Request, Response};
use http_body_util::BodyExt;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Client, client::Body};
use serde_json::{Value, json};

use crate::{
    ConfigMapRecord, ConfigMapStore, RECORD_KEY, RecordPart, Stored, delete_by_uid, delete_records, read_records,
    record_name, store_record,
};
use soak_api::{
    names::label,
    records::samples::{record, run, summary},
};

/// Simulated result of a request.
#[derive(Clone, Copy)]
enum Behavior {
    Success,
    /// The server executes the request, but returns this error.
    ErrorAfterWrite(u16),
    /// The server returns this error and does not execute the request.
    Error(u16),
    /// The server neither executes the request nor responds.
    Timeout,
    /// A webhook changes the content.
    ChangedContent,
}

#[derive(Default)]
struct Server {
    maps: BTreeMap<String, Value>,
    behaviors: VecDeque<Behavior>,
    log: Vec<String>,
}

impl Server {
    /// Executes a request. Returns the status code and the body of the response.
    fn perform(&mut self, method: &Method, path: &str, body: &[u8], is_changed: bool) -> (u16, Value) {
        let name = path.rsplit('/').next().unwrap_or_default().to_owned();
        match *method {
            Method::POST => {
                let mut map: Value = serde_json::from_slice(body).unwrap();
                let name = map["metadata"]["name"].as_str().unwrap().to_owned();
                if self.maps.contains_key(&name) {
                    return (409, status(409, "AlreadyExists"));
                }
                if is_changed {
                    map["data"][RECORD_KEY] = "{}".into();
                }
                map["metadata"]["uid"] = format!("uid-of-{name}").into();
                self.maps.insert(name, map.clone());
                (201, map)
            }
            Method::DELETE => {
                let options: Value = serde_json::from_slice(body).unwrap();
                assert!(options["preconditions"]["uid"].is_string(), "a deletion requires the UID");
                if self.maps.get(&name).is_some_and(|map| map["metadata"]["uid"] != options["preconditions"]["uid"]) {
                    return (409, status(409, "Conflict"));
                }
                self.maps.remove(&name).map_or_else(|| (404, status(404, "NotFound")), |map| (200, map))
            }
            _ if name == "configmaps" => {
                let items: Vec<&Value> = self.maps.values().collect();
                (200, json!({"kind": "ConfigMapList", "apiVersion": "v1", "metadata": {}, "items": items}))
            }
            _ => self.maps.get(&name).map_or_else(|| (404, status(404, "NotFound")), |map| (200, map.clone())),
        }
    }
}

fn status(code: u16, reason: &str) -> Value {
    let message =
        if code == 403 { "User \"soak\" cannot create resource".into() } else { format!("the server says {code}") };
    json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "reason": reason, "message": message, "metadata": {}})
}

fn server(behaviors: &[Behavior]) -> (Client, Arc<Mutex<Server>>) {
    let server = Arc::new(Mutex::new(Server { behaviors: behaviors.iter().copied().collect(), ..Server::default() }));
    let shared = server.clone();
    let service = tower::service_fn(move |request: Request<Body>| {
        let shared = shared.clone();
        async move {
            let (parts, body) = request.into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            let (code, answer) = {
                let mut server = shared.lock().unwrap();
                server.log.push(parts.method.to_string());
                let behavior = server.behaviors.pop_front().unwrap_or(Behavior::Success);
                match behavior {
                    Behavior::Error(code) => (code, status(code, "")),
                    Behavior::Timeout => (0, Value::Null),
                    Behavior::Success | Behavior::ChangedContent | Behavior::ErrorAfterWrite(_) => {
                        let done = server.perform(
                            &parts.method,
                            parts.uri.path(),
                            &body,
                            matches!(behavior, Behavior::ChangedContent),
                        );
                        if let Behavior::ErrorAfterWrite(code) = behavior { (code, status(code, "")) } else { done }
                    }
                }
            };
            if code == 0 {
                std::future::pending::<()>().await;
            }
            let answer =
                Response::builder().status(code).body(Body::from(serde_json::to_vec(&answer).unwrap())).unwrap();
            Ok::<_, std::convert::Infallible>(answer)
        }
    });
    (Client::new(service, "soak"), server)
}

fn log(server: &Mutex<Server>) -> String {
    server.lock().unwrap().log.join(" ")
}

fn cycle() -> ConfigMapRecord {
    ConfigMapRecord::from(&record())
}

#[tokio::test]
async fn stored_record_is_adopted_after_crash() {
    let (client, server) = server(&[]);
    let digest = cycle().text().digest().to_owned();
    assert_eq!(
        store_record(client.clone(), &cycle()).await.unwrap(),
        Stored { digest: digest.clone(), uid: format!("uid-of-{}", cycle().name()), adopted: false }
    );

    // The log of a step can be missing after a crash. The stored record is decisive.
    let mut later = record();
    later.phases[0].steps[0].log = None;
    let later = ConfigMapRecord::from(&later);
    assert_ne!(later.text().digest(), digest);
    assert_eq!(
        store_record(client, &later).await.unwrap(),
        Stored { digest, uid: format!("uid-of-{}", cycle().name()), adopted: true }
    );
    assert_eq!(log(&server), "POST POST GET");
}

#[tokio::test(start_paused = true)]
async fn lost_response_is_resolved_by_reading() {
    for behavior in [Behavior::ErrorAfterWrite(500), Behavior::ErrorAfterWrite(503), Behavior::ErrorAfterWrite(504)] {
        let (client, server) = server(&[behavior]);
        assert!(store_record(client, &cycle()).await.unwrap().adopted);
        assert_eq!(log(&server), "POST GET", "no second POST");
    }
    for behavior in [Behavior::Error(500), Behavior::Timeout] {
        let (client, server) = server(&[behavior]);
        let error = store_record(client.clone(), &cycle()).await.unwrap_err();
        assert!(error.is_transient() && error.to_string().contains("does not exist"), "{error}");
        assert_eq!(log(&server), "POST GET", "no second POST");
        assert!(!store_record(client, &cycle()).await.unwrap().adopted, "the next attempt stores the record");
    }
    let (client, server) = server(&[Behavior::ErrorAfterWrite(504), Behavior::Timeout]);
    let error = store_record(client.clone(), &cycle()).await.unwrap_err();
    assert!(error.is_transient() && error.to_string().contains("no response within 30 s"), "{error}");
    assert!(store_record(client, &cycle()).await.unwrap().adopted);
    assert_eq!(log(&server), "POST GET POST GET");
}

#[tokio::test]
async fn rejected_write_names_next_step() {
    for (code, transient, step) in [
        (403, false, "grant this permission with a Role"),
        (404, false, "create it again or delete the run"),
        (422, false, "admission policies"),
        (429, true, "trying again"),
    ] {
        let (client, server) = server(&[Behavior::Error(code)]);
        let error = store_record(client, &cycle()).await.unwrap_err();
        assert_eq!(error.is_transient(), transient, "{code}");
        assert!(error.to_string().contains(step), "{error}");
        assert!(error.to_string().starts_with("failed to store the record soak/switchover-"), "{error}");
        assert_eq!(log(&server), "POST");
    }
}

#[tokio::test]
async fn foreign_or_modified_config_map_is_not_adopted() {
    let name = cycle().name();
    let with_field = |field: &str, value: Value| {
        let mut map = serde_json::to_value(cycle().manifest()).unwrap();
        *map.pointer_mut(field).unwrap() = value;
        map
    };
    for (map, problem) in [
        (with_field("/metadata/ownerReferences", json!([])), "was not created for this run"),
        (with_field("/metadata/labels/soak.dev~1run-uid", "another".into()), "was not created for this run"),
        (with_field("/metadata/labels/soak.dev~1run-attempt", "7".into()), "another record"),
        (with_field("/metadata/labels/soak.dev~1cycle", "13".into()), "another record"),
        (with_field("/data/record.json", "{}".into()), "was modified"),
        (with_field("/metadata/annotations", json!({})), "was modified"),
    ] {
        let (client, server) = server(&[]);
        server.lock().unwrap().maps.insert(name.clone(), map);
        let error = store_record(client, &cycle()).await.unwrap_err();
        assert!(!error.is_transient(), "{error}");
        assert!(error.to_string().contains(problem), "{error}");
        assert!(error.to_string().contains("delete it"), "{error}");
    }
}

#[tokio::test]
async fn content_changed_by_webhook_is_an_error() {
    let (client, _) = server(&[Behavior::ChangedContent]);
    let error = store_record(client.clone(), &cycle()).await.unwrap_err();
    assert!(!error.is_transient() && error.to_string().contains("webhook"), "{error}");
    assert!(store_record(client, &cycle()).await.is_err(), "the next attempt fails, too");
}

#[tokio::test]
async fn deletion_skips_foreign_and_missing_config_maps() {
    let (client, server) = server(&[]);
    store_record(client.clone(), &cycle()).await.unwrap();
    let foreign = record_name(&run(), RecordPart::Cycle(3));
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": foreign, "uid": "x", "labels": {label::RUN_UID: "another"}}});
    server.lock().unwrap().maps.insert(foreign.clone(), map);
    let names = [record_name(&run(), RecordPart::Cycle(1)), foreign.clone(), cycle().name()];
    let deleted = delete_records(client.clone(), "soak", &run().uid, &names).await.unwrap();
    assert_eq!((deleted.count, deleted.skipped), (1, vec![foreign.clone()]));
    assert_eq!(server.lock().unwrap().maps.keys().collect::<Vec<_>>(), [&foreign]);
    assert_eq!(delete_records(client, "soak", &run().uid, &names).await.unwrap().count, 0);
}

#[tokio::test]
async fn records_are_sorted_and_modified_record_is_detected() {
    let (client, server) = server(&[]);
    let mut second = record();
    second.cycle = 2;
    for record in [ConfigMapRecord::from(&summary()), cycle(), ConfigMapRecord::from(&second)] {
        store_record(client.clone(), &record).await.unwrap();
    }
    let mut foreign = serde_json::to_value(ConfigMap::default()).unwrap();
    foreign["metadata"]["name"] = "foreign".into();
    {
        let mut guard = server.lock().unwrap();
        guard.maps.insert("foreign".into(), foreign);
        guard.maps.get_mut(&cycle().name()).unwrap()["data"][RECORD_KEY] = "{}".into();
    }
    let records = read_records(client, "soak", &run().uid).await.unwrap();
    let parts: Vec<(RecordPart, bool)> = records.iter().map(|record| (record.part, record.is_intact)).collect();
    assert_eq!(parts, [(RecordPart::Cycle(2), true), (RecordPart::Cycle(12), false), (RecordPart::Summary, true)]);
    assert_eq!(records[0].cycle().unwrap(), second);
    assert_eq!(records[2].summary().unwrap().verdict, summary().verdict);
    assert_eq!((records[0].outcome.as_str(), records[0].attempt), ("Failed", 1));
}

#[tokio::test]
async fn parts_are_listed_without_content() {
    let respond = |request: Request<Body>| async move {
        assert!(request.headers()["accept"].to_str().unwrap().contains("as=PartialObjectMetadataList"));
        let item = json!({"metadata": cycle().manifest().metadata});
        let list = json!({"metadata": {}, "items": [item]});
        Ok::<_, std::convert::Infallible>(Response::new(Body::from(list.to_string().into_bytes())))
    };
    let store = ConfigMapStore::new(Client::new(tower::service_fn(respond), "soak"));
    assert_eq!(store.list(&run()).await.unwrap(), [cycle().part]);
}

#[tokio::test]
async fn deletion_by_uid_needs_one_request_and_skips_other_uid() {
    let (client, server) = server(&[]);
    let stored = store_record(client.clone(), &cycle()).await.unwrap();
    let other = delete_by_uid(client.clone(), "soak", &cycle().name(), "another").await.unwrap_err();
    assert!(other.is_transient(), "{other}");
    delete_by_uid(client.clone(), "soak", &cycle().name(), &stored.uid).await.unwrap();
    delete_by_uid(client, "soak", &cycle().name(), &stored.uid).await.unwrap();
    assert_eq!(log(&server), "POST DELETE DELETE DELETE");
    assert!(server.lock().unwrap().maps.is_empty());
}

/// A tenant can create the ConfigMap before the operator does, with correct labels and a correct digest.
#[tokio::test]
async fn forged_record_is_replaced_before_it_waits_for_object_store() {
    let (client, _server) = server(&[]);
    let mut forged = record();
    forged.seconds = Some(1.0);
    store_record(client.clone(), &ConfigMapRecord::from(&forged)).await.unwrap();
    let config_maps = ConfigMapStore::new(client);
    assert!(config_maps.replace(&cycle()).await.unwrap_err().is_transient());
    assert_eq!(config_maps.replace(&cycle()).await.unwrap().digest, cycle().text().digest());
}
