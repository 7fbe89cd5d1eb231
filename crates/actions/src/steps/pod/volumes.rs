//! Names the volumes for which a pod can wait. Only an event says which one is missing, and a run needs no permission for events.

use serde_json::Value;

use soak_expr::{Scope, render_text};

/// Kinds of objects that a volume can mount, each with the path of its name.
const SOURCES: [(&str, &str); 3] = [
    ("ConfigMap", "/configMap/name"),
    ("Secret", "/secret/secretName"),
    ("PersistentVolumeClaim", "/persistentVolumeClaim/claimName"),
];
/// Maximum number of objects in a message.
const MAX_NAMED: usize = 4;

/// Describes why a scheduled pod with this template can have no container yet.
pub(super) fn describe_wait(template: Option<&Value>, scope: &Scope) -> String {
    let volumes = template.and_then(|it| it.pointer("/spec/volumes")?.as_array()).into_iter().flatten();
    let sources = volumes.filter_map(|volume| {
        let (kind, name) = SOURCES.iter().find_map(|(kind, path)| Some((kind, volume.pointer(path)?.as_str()?)))?;
        Some(format!("{kind} {}", render_text(name, scope).ok()?))
    });
    match sources.take(MAX_NAMED).collect::<Vec<_>>().join(", ") {
        names if names.is_empty() => "the node still pulls the image or sets up the network of the pod".to_owned(),
        names => format!("the node has not created the container; check that its volumes exist: {names}"),
    }
}
