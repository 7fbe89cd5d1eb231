//! Pods without privileges that run a program of the operator's image next to a target.

use serde_json::{Value, json};

/// Returns the manifest of a pod with one container that meets the Pod Security level `restricted`.
pub(super) fn manifest(node: &str, container: &str, image: &str, command: &[impl AsRef<str>]) -> Value {
    let command: Vec<&str> = command.iter().map(AsRef::as_ref).collect();
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "spec": {
            "nodeName": node,
            "restartPolicy": "Never",
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "terminationGracePeriodSeconds": 5,
            "tolerations": [{"operator": "Exists"}],
            // The image or the platform sets the user: OpenShift rejects a fixed one.
            "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{
                "name": container,
                "image": image,
                "command": command,
                "securityContext": {
                    "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]},
                },
            }],
        },
    })
}
