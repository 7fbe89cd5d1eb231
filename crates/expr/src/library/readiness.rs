//! Readiness of Kubernetes objects, as `kubectl rollout status` and kstatus compute it.

use serde_json::Value;

/// Returns whether the cluster has brought an object into the state that its spec describes.
///
/// An object that is `null`, is being deleted, or has a spec that its controller hasn't observed yet is not ready.
pub(crate) fn is_ready(object: &Value) -> bool {
    let (metadata, spec, status) = (&object["metadata"], &object["spec"], &object["status"]);
    if object.is_null() || !metadata["deletionTimestamp"].is_null() {
        return false;
    }
    let group =
        object["apiVersion"].as_str().and_then(|version| version.split_once('/')).map_or("", |(group, _)| group);
    let generation = metadata["generation"].as_i64().unwrap_or(0);
    // The controllers of this group always report the observed generation. Others may not.
    let observed = status["observedGeneration"].as_i64().or((group == "apps").then_some(0));
    if observed.is_some_and(|observed| observed < generation) {
        return false;
    }
    let condition = |type_: &str| status["conditions"].as_array()?.iter().find(|condition| condition["type"] == type_);
    let holds = |type_: &str| condition(type_).is_some_and(|condition| condition["status"] == "True");
    let wanted = spec["replicas"].as_i64().unwrap_or(1);
    let count = |field: &str| status[field].as_i64().unwrap_or(0);
    let all = |fields: &[&str]| fields.iter().all(|field| count(field) == wanted);
    let on_delete = spec["updateStrategy"]["type"] == "OnDelete";
    match (group, object["kind"].as_str().unwrap_or_default()) {
        ("apps", "Deployment") => {
            all(&["replicas", "updatedReplicas", "availableReplicas"])
                && condition("Progressing").is_none_or(|it| it["reason"] != "ProgressDeadlineExceeded")
        }
        ("apps", "StatefulSet") => {
            let partition = spec["updateStrategy"]["rollingUpdate"]["partition"].as_i64().unwrap_or(0);
            // A rollback makes the revisions equal at once, while pods of the abandoned revision still run.
            let updated = if status["currentRevision"] == status["updateRevision"] {
                all(&["updatedReplicas"])
            } else {
                partition > 0 && count("updatedReplicas") >= wanted - partition
            };
            let ready = if spec["minReadySeconds"].as_i64() > Some(0) { "availableReplicas" } else { "readyReplicas" };
            // With `OnDelete`, users decide when each pod is updated.
            all(&["replicas", ready]) && (on_delete || updated)
        }
        ("apps", "DaemonSet") => {
            let desired = count("desiredNumberScheduled");
            count("numberAvailable") >= desired && (on_delete || count("updatedNumberScheduled") >= desired)
        }
        ("argoproj.io", "Rollout") => {
            // Its controller reports the generation as a string.
            status["observedGeneration"].as_str() == Some(&generation.to_string())
                && status["phase"] == "Healthy"
                && all(&["replicas", "updatedReplicas", "availableReplicas"])
        }
        ("apps", "ReplicaSet") | ("", "ReplicationController") => all(&["replicas", "availableReplicas"]),
        ("batch", "Job") => holds("Complete"),
        ("", "Pod") => status["phase"] == "Succeeded" || holds("Ready"),
        ("", "PersistentVolumeClaim") => status["phase"] == "Bound",
        ("apiextensions.k8s.io", "CustomResourceDefinition") => holds("Established"),
        ("apiregistration.k8s.io", "APIService") => holds("Available"),
        ("gateway.networking.k8s.io", "Gateway") => holds("Programmed"),
        ("snapshot.storage.k8s.io", "VolumeSnapshot") => status["readyToUse"] == true,
        _ => match condition("Ready") {
            Some(ready) => {
                let is_current = ready["observedGeneration"].as_i64().is_none_or(|observed| observed >= generation);
                is_current && holds("Ready") && !holds("Reconciling") && !holds("Stalled")
            }
            // A ConfigMap is ready once it exists. The controller of a custom resource may not have processed the object yet.
            None => !group.contains('.') || group.ends_with(".k8s.io"),
        },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// An object of generation 2.
    #[expect(clippy::needless_pass_by_value, reason = "the arguments are always literals")]
    fn object(api_version: &str, kind: &str, spec: Value, status: Value) -> Value {
        json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "x", "generation": 2}, "spec": spec, "status": status})
    }

    fn with(mut object: Value, path: &str, value: Value) -> Value {
        let (parent, field) = path.rsplit_once('/').unwrap();
        object.pointer_mut(parent).unwrap()[field] = value;
        object
    }

    fn check(ready: &Value, cases: &[(&str, Value, bool)]) {
        assert!(is_ready(ready), "{ready:#}");
        for (path, value, expected) in cases {
            assert_eq!(is_ready(&with(ready.clone(), path, value.clone())), *expected, "{path} = {value}");
        }
    }

    #[test]
    fn deployment_is_ready_after_rollout() {
        let status = json!({
            "observedGeneration": 2, "replicas": 3, "updatedReplicas": 3, "readyReplicas": 3, "availableReplicas": 3,
            "conditions": [{"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}],
        });
        let ready = object("apps/v1", "Deployment", json!({"replicas": 3}), status);
        check(
            &ready,
            &[
                ("/status/observedGeneration", json!(1), false),
                ("/status/observedGeneration", Value::Null, false),
                ("/status/updatedReplicas", json!(2), false),
                ("/status/availableReplicas", json!(2), false),
                ("/status/availableReplicas", Value::Null, false),
                ("/status/replicas", json!(4), false),
                ("/spec/replicas", json!(5), false),
                ("/status/conditions/0/reason", json!("ProgressDeadlineExceeded"), false),
                ("/status/conditions", Value::Null, true),
                ("/metadata/deletionTimestamp", json!("2026-11-26T01:00:00Z"), false),
            ],
        );
        let empty = object("apps/v1", "Deployment", json!({"replicas": 0}), json!({"observedGeneration": 2}));
        assert!(is_ready(&empty), "a Deployment that is scaled to zero has nothing to wait for");
    }

    #[test]
    fn kinds_without_ready_condition_need_their_own_status() {
        let condition = |type_: &str| json!({"conditions": [{"type": type_, "status": "True"}]});
        for (api_version, kind, status) in [
            ("v1", "ReplicationController", json!({"replicas": 1, "availableReplicas": 1})),
            ("apiregistration.k8s.io/v1", "APIService", condition("Available")),
            ("gateway.networking.k8s.io/v1", "Gateway", condition("Programmed")),
            ("snapshot.storage.k8s.io/v1", "VolumeSnapshot", json!({"readyToUse": true})),
        ] {
            check(&object(api_version, kind, json!({}), status), &[("/status", json!({}), false)]);
        }
    }

    #[test]
    fn stateful_set_is_ready_when_its_revisions_agree() {
        let status = json!({
            "observedGeneration": 2, "replicas": 3, "readyReplicas": 3, "updatedReplicas": 3,
            "currentRevision": "b", "updateRevision": "b",
        });
        let spec =
            json!({"replicas": 3, "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}});
        let ready = object("apps/v1", "StatefulSet", spec, status);
        check(
            &ready,
            &[
                ("/status/observedGeneration", json!(1), false),
                ("/status/readyReplicas", json!(2), false),
                ("/status/replicas", json!(4), false),
                ("/status/currentRevision", json!("a"), false),
                ("/status/updatedReplicas", json!(2), false),
                ("/spec/minReadySeconds", json!(10), false),
            ],
        );
        let partitioned = with(
            with(ready, "/spec/updateStrategy/rollingUpdate/partition", json!(2)),
            "/status/currentRevision",
            json!("a"),
        );
        check(
            &partitioned,
            &[("/status/updatedReplicas", json!(1), true), ("/status/updatedReplicas", json!(0), false)],
        );
        let rolled_back = with(partitioned.clone(), "/status/currentRevision", json!("b"));
        check(&rolled_back, &[("/status/updatedReplicas", json!(2), false)]);
        let manual = with(partitioned, "/spec/updateStrategy", json!({"type": "OnDelete"}));
        check(&manual, &[("/status/updatedReplicas", json!(0), true), ("/status/readyReplicas", json!(2), false)]);
    }

    #[test]
    fn daemon_set_is_ready_when_all_nodes_have_updated_pod() {
        let status = json!({
            "observedGeneration": 2, "desiredNumberScheduled": 3, "updatedNumberScheduled": 3, "numberAvailable": 3,
        });
        let ready = object("apps/v1", "DaemonSet", json!({}), status);
        check(
            &ready,
            &[
                ("/status/numberAvailable", json!(2), false),
                ("/status/updatedNumberScheduled", json!(2), false),
                ("/status", json!({}), false),
            ],
        );
        let manual = with(ready, "/spec/updateStrategy", json!({"type": "OnDelete"}));
        check(&manual, &[("/status/updatedNumberScheduled", json!(2), true)]);
    }

    #[test]
    fn other_kinds_are_ready_by_phase_or_condition() {
        let conditions = |type_: &str, status: &str| json!({"conditions": [{"type": type_, "status": status}]});
        for (api_version, kind, status, expected) in [
            ("apps/v1", "ReplicaSet", json!({"observedGeneration": 2, "replicas": 1, "availableReplicas": 1}), true),
            ("apps/v1", "ReplicaSet", json!({"observedGeneration": 2, "replicas": 1}), false),
            ("batch/v1", "Job", conditions("Complete", "True"), true),
            ("batch/v1", "Job", conditions("Failed", "True"), false),
            ("batch/v1", "Job", json!({"active": 1}), false),
            ("v1", "Pod", conditions("Ready", "True"), true),
            ("v1", "Pod", conditions("Ready", "False"), false),
            ("v1", "Pod", json!({"phase": "Pending"}), false),
            ("v1", "Pod", json!({"phase": "Succeeded"}), true),
            ("v1", "Pod", json!({"phase": "Failed"}), false),
            ("v1", "PersistentVolumeClaim", json!({"phase": "Bound"}), true),
            ("v1", "PersistentVolumeClaim", json!({"phase": "Pending"}), false),
            ("v1", "Node", conditions("Ready", "Unknown"), false),
            ("v1", "ConfigMap", Value::Null, true),
            ("networking.k8s.io/v1", "NetworkPolicy", Value::Null, true),
            ("apiextensions.k8s.io/v1", "CustomResourceDefinition", conditions("Established", "True"), true),
            ("apiextensions.k8s.io/v1", "CustomResourceDefinition", conditions("NamesAccepted", "True"), false),
            ("cert-manager.io/v1", "Certificate", conditions("Ready", "True"), true),
            ("cert-manager.io/v1", "Certificate", conditions("Ready", "False"), false),
            ("cert-manager.io/v1", "Certificate", conditions("Issuing", "True"), false),
            ("cert-manager.io/v1", "Certificate", Value::Null, false),
        ] {
            let object = object(api_version, kind, json!({}), status);
            assert_eq!(is_ready(&object), expected, "{object}");
        }
        assert!(!is_ready(&Value::Null), "a missing object is not ready");
    }

    #[test]
    fn outdated_or_contradicted_ready_condition_does_not_count() {
        let status = json!({"observedGeneration": 2, "conditions": [
            {"type": "Ready", "status": "True", "observedGeneration": 2}, {"type": "Reconciling", "status": "False"},
        ]});
        check(
            &object("example.com/v1", "Queue", json!({}), status),
            &[
                ("/status/observedGeneration", json!(1), false),
                ("/status/observedGeneration", Value::Null, true),
                ("/status/conditions/0/observedGeneration", json!(1), false),
                ("/status/conditions/1/status", json!("True"), false),
            ],
        );
    }
}
