//! Claims of active injections. No two injections can change the same field at the same time (S8).

use std::collections::BTreeSet;

use super::TargetPlan;
use soak_api::{
    FailureInjection,
    checkpoint::is_same_cluster,
    records::digest,
    status::injection::{JournalEntry, ObjectRef, RevertAction, ToxicRef},
};

/// Maximum memory of the claims of an injection after [`ActiveInjection::shorten`], in bytes.
const MAX_SHORT_CLAIMS: usize = 16 << 10;

/// Field that an active injection claims.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Claim {
    /// UID of the object, or the address of a target without a UID.
    pub object: String,
    /// JSON pointer to the field. The claim includes everything below it. Empty for the whole object.
    pub field: String,
}

impl Claim {
    /// Returns whether the claim has a field in common with one of the others, which are pairs of an object and a field.
    fn overlaps(&self, others: &BTreeSet<(&str, &str)>) -> bool {
        let (object, field, prefix) = (self.object.as_str(), self.field.as_str(), format!("{}/", self.field));
        let mut outer = field.match_indices('/').map(|(end, _)| &field[..end]).chain([field]);
        let next = others.range((object, prefix.as_str())..).next();
        outer.any(|outer| others.contains(&(object, outer)))
            || next.is_some_and(|(other, inner)| *other == object && inner.starts_with(&prefix))
    }
}

/// Returns the claims of a journal. A fault that only deletes an object claims nothing, because it ends immediately.
pub fn claims(journal: &[JournalEntry]) -> Vec<Claim> {
    let active = journal.iter().filter(|entry| !entry.state.is_final());
    active
        .flat_map(|JournalEntry { target, revert, .. }| {
            let on_target = |field: &str| Claim { object: target.uid.clone(), field: field.to_owned() };
            match revert {
                // Network policies add up, so two faults on the same pod would cancel each other.
                RevertAction::Created(created) if created.object.kind == "NetworkPolicy" && !target.uid.is_empty() => {
                    vec![on_target("/networkPolicy")]
                }
                RevertAction::Nothing | RevertAction::Created(_) => Vec::new(),
                RevertAction::Fields { fields, .. } => {
                    let paths = fields.iter().map(|field| field.path.as_str());
                    // These fields can keep a workload from rolling back the template of another fault.
                    let stops_rollout =
                        paths.clone().any(|it| it == "/spec/paused" || it.starts_with("/spec/updateStrategy"));
                    paths.chain(stops_rollout.then_some("/spec/template")).map(on_target).collect()
                }
                RevertAction::Restore { .. } => vec![on_target("")],
                RevertAction::Helper(task) if task.changes_network() => {
                    vec![on_target(&network_field(&task.arguments))]
                }
                RevertAction::Network(task) => vec![on_target(&network_field(&task.arguments))],
                RevertAction::Helper(task) => {
                    let name = task.arguments.first().map_or("", String::as_str);
                    vec![on_target(&format!("/helper/{name}"))]
                }
                RevertAction::Fill(task) => vec![on_target(&format!("/volumes/{}", task.volume))],
                RevertAction::Toxic(ToxicRef { url, proxy, toxic }) => {
                    let field = match toxic {
                        None => "/enabled".to_owned(),
                        Some(toxic) => format!(
                            "/toxics/{}/{}",
                            toxic["stream"].as_str().unwrap_or_default(),
                            toxic["type"].as_str().unwrap_or_default()
                        ),
                    };
                    vec![Claim { object: format!("{} {proxy}", url.trim_end_matches('/')), field }]
                }
            }
        })
        .collect()
}

/// Returns the field of a network fault. Each one has its own rules, so only equal faults conflict.
fn network_field(arguments: &[String]) -> String {
    let digest = digest(&arguments.join(" "));
    format!("/network/{}", &digest[digest.len() - 8..])
}

/// Active injection with its claims.
#[derive(Clone, Debug)]
pub struct ActiveInjection {
    pub namespace: String,
    pub name: String,
    pub claims: Vec<Claim>,
}

impl ActiveInjection {
    /// Returns a description of the injection for users of `namespace`. It contains the name only if the injection is
    /// in the same namespace.
    pub fn describe_for(&self, namespace: &str) -> String {
        if self.namespace == namespace { format!("injection {}", self.name) } else { "another injection".to_owned() }
    }

    /// Returns the claims of an injection, or `None` if it isn't active.
    pub fn from_injection(injection: &FailureInjection) -> Option<Self> {
        let status = injection.status.as_ref().filter(|status| status.phase.is_active())?;
        Some(Self { claims: claims(&status.journal), ..Self::without_claims(injection) })
    }

    /// Replaces the claims with claims on whole objects if they take much memory. Each search for targets copies the claims.
    #[must_use]
    pub fn shorten(mut self) -> Self {
        let bytes = |claim: &Claim| size_of::<Claim>() + claim.object.len() + claim.field.len();
        if self.claims.iter().map(bytes).sum::<usize>() > MAX_SHORT_CLAIMS {
            let objects: BTreeSet<&String> = self.claims.iter().map(|claim| &claim.object).collect();
            self.claims = objects.into_iter().map(|it| Claim { object: it.clone(), field: String::new() }).collect();
        }
        self
    }

    fn without_claims(injection: &FailureInjection) -> Self {
        let metadata = &injection.metadata;
        let text = |field: &Option<String>| field.clone().unwrap_or_default();
        Self { namespace: text(&metadata.namespace), name: text(&metadata.name), claims: Vec::new() }
    }
}

/// Returns a description of another injection whose fault has affected a target of `injection` since the fault of `injection` was
/// reverted. Both faults then determine when the system is healthy again.
pub fn find_overlap<'a>(
    injection: &FailureInjection,
    others: impl IntoIterator<Item = &'a FailureInjection>,
) -> Option<String> {
    let status = injection.status.as_ref()?;
    let reverted_at = status.reverted_at?;
    // A deleted target is replaced by another one with the same name.
    let without_uid = |entry: &JournalEntry| ObjectRef { uid: String::new(), ..entry.target.clone() };
    let targets: Vec<ObjectRef> = status.journal.iter().map(without_uid).collect();
    let overlaps = |other: &&FailureInjection| {
        let Some(other_status) = other.status.as_ref().filter(|_| other.metadata.uid != injection.metadata.uid) else {
            return false;
        };
        is_same_cluster(&other_status.cluster, &status.cluster)
            && other_status.journal.iter().any(|entry| {
                let has_affected = entry.injected_at.is_some() && entry.reverted_at.is_none_or(|at| at > reverted_at);
                has_affected && targets.contains(&without_uid(entry))
            })
    };
    let other = others.into_iter().find(overlaps)?;
    let namespace = injection.metadata.namespace.as_deref().unwrap_or_default();
    Some(ActiveInjection::without_claims(other).describe_for(namespace))
}

/// Returns a message for users of `namespace` if an injection claims one of the wanted fields.
pub fn find_conflict<'a>(
    wanted: &[Claim],
    injections: impl IntoIterator<Item = &'a ActiveInjection>,
    namespace: &str,
) -> Option<String> {
    // Tenants can create thousands of claims on each side.
    let wanted = wanted.iter().map(|claim| (claim.object.as_str(), claim.field.as_str())).collect();
    injections.into_iter().find_map(|injection| {
        let claim = injection.claims.iter().find(|claim| claim.overlaps(&wanted))?;
        let part = if claim.field.is_empty() { "the whole object" } else { &claim.field };
        Some(format!("{} already affects {part}", injection.describe_for(namespace)))
    })
}

/// Returns a message for users of `namespace` if a missing target was deleted by an injection that will create it again.
pub fn find_restoring_injection<'a>(
    target: &TargetPlan,
    cluster: &str,
    injections: impl IntoIterator<Item = &'a FailureInjection>,
    namespace: &str,
) -> Option<String> {
    let target_namespace = target.namespace.as_deref().unwrap_or(namespace);
    let is_target = |entry: &JournalEntry| {
        let ObjectRef { api_version, kind, namespace, name, uid: _ } = &entry.target;
        matches!(entry.revert, RevertAction::Restore { .. })
            && !entry.state.is_final()
            && (api_version, kind) == (&target.api_version, &target.kind)
            && (namespace.is_empty() || namespace == target_namespace)
            && target.name.as_ref().is_none_or(|wanted| wanted == name)
    };
    let restores = |injection: &&FailureInjection| {
        let status = injection.status.as_ref().filter(|status| status.phase.is_active());
        status.is_some_and(|status| is_same_cluster(&status.cluster, cluster) && status.journal.iter().any(is_target))
    };
    let injection = injections.into_iter().find(restores)?;
    let injection = ActiveInjection::without_claims(injection).describe_for(namespace);
    Some(format!("{injection} has deleted a target and will create it again"))
}

/// Returns the owner of a deleted object if one of the `entries` will restore it. Until then, the garbage collector would delete the
/// object again.
pub fn find_deleted_owner<'a>(entry: &JournalEntry, entries: &[&'a JournalEntry]) -> Option<&'a JournalEntry> {
    const MAX_DEPTH: usize = 8;
    let find_owner = |entry: &JournalEntry| {
        let RevertAction::Restore { manifest } = &entry.revert else { return None };
        let owners = manifest["metadata"]["ownerReferences"].as_array()?;
        entries.iter().copied().find(|it| {
            matches!(it.revert, RevertAction::Restore { .. })
                && !it.state.is_final()
                && owners.iter().take(MAX_DEPTH).any(|owner| owner["uid"] == it.target.uid)
        })
    };
    // Objects that own each other must not wait forever.
    let is_circular = std::iter::successors(find_owner(entry), |owner| find_owner(owner)).nth(MAX_DEPTH).is_some();
    find_owner(entry).filter(|_| !is_circular)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{super::InjectionPlan, *};
    use soak_api::status::injection::{FaultObject, HelperTask};

    #[test]
    fn only_equal_network_faults_conflict() {
        let claim = |peer: &str| {
            let arguments = vec!["shape".into(), format!("--peer={peer}"), "--delay-ms=300".into()];
            let revert = RevertAction::Helper(HelperTask { arguments, ..HelperTask::default() });
            claims(&[JournalEntry { revert, ..JournalEntry::default() }])
        };
        let active = [ActiveInjection { namespace: "n".into(), name: "i".into(), claims: claim("10.0.0.1") }];
        assert!(find_conflict(&claim("10.0.0.2"), &active, "n").is_none());
        assert!(find_conflict(&claim("10.0.0.1"), &active, "n").is_some());
    }

    #[test]
    fn many_claims_are_shortened_to_whole_object() {
        let claim = |field: String| Claim { object: "uid".into(), field };
        let shorten = |count: usize| {
            let claims = (0..count).map(|number| claim(format!("/data/{number}"))).collect();
            ActiveInjection { namespace: "n".into(), name: "i".into(), claims }.shorten().claims
        };
        assert_eq!(shorten(1), [claim("/data/0".into())]);
        assert_eq!(shorten(500), [claim(String::new())]);
    }

    #[test]
    fn faults_overlap_if_second_affects_same_target_during_recovery() {
        let injection = |name: &str, target: &str, injected: Option<u32>, reverted: Option<u32>| -> FailureInjection {
            let at = |minute: Option<u32>| minute.map(|minute| format!("2026-12-21T02:{minute:02}:00Z"));
            let (injected, reverted) = (at(injected), at(reverted));
            let target = json!({"kind": "Pod", "name": target, "uid": name});
            let entry = json!({"target": target, "revert": {"type": "Nothing"}, "injectedAt": injected, "revertedAt": reverted});
            serde_json::from_value(json!({
                "apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection",
                "metadata": {"name": name, "namespace": "team-a", "uid": name},
                "spec": {"serviceAccountName": "soak"},
                "status": {"journal": [entry], "revertedAt": reverted},
            }))
            .unwrap()
        };
        let first = injection("first", "db-0", Some(1), Some(10));
        for (target, injected, reverted, expected, why) in [
            ("db-0", Some(11), None, true, "during the recovery"),
            ("db-0", Some(11), Some(12), true, "during the recovery, and has ended"),
            ("db-0", Some(2), Some(9), false, "before the recovery"),
            ("db-0", None, None, false, "not injected yet"),
            ("db-1", Some(11), None, false, "another target"),
        ] {
            let second = injection("second", target, injected, reverted);
            let expected = expected.then(|| "injection second".to_owned());
            assert_eq!(find_overlap(&first, [&first, &second]), expected, "{why}");
        }
    }

    #[test]
    fn network_policies_conflict_if_they_select_same_pod() {
        let entry = |kind: &str, pod: &str| JournalEntry {
            target: ObjectRef { uid: pod.into(), ..ObjectRef::default() },
            revert: RevertAction::Created(FaultObject {
                object: ObjectRef { kind: kind.into(), ..ObjectRef::default() },
                ..FaultObject::default()
            }),
            ..JournalEntry::default()
        };
        let held = [ActiveInjection {
            namespace: "n".into(),
            name: "first".into(),
            claims: claims(&[entry("NetworkPolicy", "a")]),
        }];
        for (kind, pod, conflicts) in [("NetworkPolicy", "a", true), ("NetworkPolicy", "b", false), ("Pod", "a", false)]
        {
            assert_eq!(find_conflict(&claims(&[entry(kind, pod)]), &held, "n").is_some(), conflicts, "{kind} {pod}");
        }
    }

    #[test]
    fn conflict_names_part_that_other_injection_affects() {
        let claim = |field: &str| vec![Claim { object: "u".into(), field: field.into() }];
        for (held, wanted, part) in [("/data/y", "", "/data/y"), ("", "/data/y", "the whole object")] {
            let held = [ActiveInjection { namespace: "n".into(), name: "first".into(), claims: claim(held) }];
            let expected = format!("injection first already affects {part}");
            assert_eq!(find_conflict(&claim(wanted), &held, "n"), Some(expected));
        }
    }

    #[test]
    fn deleted_target_is_expected_until_other_injection_restores_it() {
        let plan = |target: Value| {
            let spec = json!({"serviceAccountName": "soak", "target": target, "delete": {}});
            InjectionPlan::parse(&serde_json::from_value(spec).unwrap(), "").unwrap().target.unwrap()
        };
        let injection = |phase: &str| -> FailureInjection {
            let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": "n", "name": "two", "uid": "u"});
            serde_json::from_value(json!({
                "apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection",
                "metadata": {"name": "first", "namespace": "n", "uid": "i"}, "spec": {"serviceAccountName": "soak"},
                "status": {"phase": phase, "journal": [{"target": target, "revert": {"type": "Restore", "manifest": {}}}]},
            }))
            .unwrap()
        };
        let named = |name: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "name": name});
        for (target, phase, expected) in [
            (named("two"), "Injected", true),
            (named("two"), "Recovered", false),
            (named("three"), "Injected", false),
            (
                json!({"apiVersion": "v1", "kind": "ConfigMap", "selector": {"matchLabels": {"a": "b"}}}),
                "Injected",
                true,
            ),
            (json!({"apiVersion": "v1", "kind": "Service", "name": "two"}), "Injected", false),
        ] {
            let found = find_restoring_injection(&plan(target.clone()), "", [&injection(phase)], "n");
            assert_eq!(found.is_some(), expected, "{target} {phase}: {found:?}");
        }
    }

    #[test]
    fn claims_overlap_on_common_field_of_same_object() {
        let claim = |subject: &str, part: &str| Claim { object: subject.into(), field: part.into() };
        for (a, b, meet, why) in [
            (claim("u", "/spec/replicas"), claim("u", "/spec/replicas"), true, "same field"),
            (claim("u", "/spec"), claim("u", "/spec/replicas"), true, "field below another one"),
            (claim("u", ""), claim("u", "/spec/replicas"), true, "whole object"),
            (claim("u", "/spec/replica"), claim("u", "/spec/replicas"), false, "fields with the same prefix"),
            (claim("u", "/spec/paused"), claim("u", "/spec/replicas"), false, "different fields"),
            (claim("u", "/spec"), claim("v", "/spec"), false, "different objects"),
        ] {
            let overlaps = |a: &Claim, b: &Claim| a.overlaps(&[(&*b.object, &*b.field)].into());
            assert_eq!((overlaps(&a, &b), overlaps(&b, &a)), (meet, meet), "{why}");
        }
    }

    #[test]
    fn deleted_object_waits_for_its_owner() {
        let entry = |uid: &str, owner: &str| JournalEntry {
            target: ObjectRef { uid: uid.into(), ..ObjectRef::default() },
            revert: RevertAction::Restore {
                manifest: serde_json::json!({"metadata": {"ownerReferences": [{"uid": owner}]}}),
            },
            ..JournalEntry::default()
        };
        let (child, parent, circular) = (entry("child", "parent"), entry("parent", "other"), entry("parent", "child"));
        assert_eq!(find_deleted_owner(&child, &[&child, &parent]), Some(&parent));
        assert_eq!(find_deleted_owner(&parent, &[&child, &parent]), None);
        assert_eq!(find_deleted_owner(&child, &[&child, &circular]), None);
    }

    #[test]
    fn pause_conflicts_with_patch_of_template() {
        let patch = |path: &str| {
            let revert = serde_json::from_value(json!({"type": "Fields", "fields": [{"path": path, "after": 1}]}));
            claims(&[JournalEntry { revert: revert.unwrap(), ..JournalEntry::default() }])
        };
        let active = ActiveInjection { namespace: "n".into(), name: "i".into(), claims: patch("/spec/template/spec") };
        assert!(find_conflict(&patch("/spec/paused"), [&active], "n").is_some());
        assert!(find_conflict(&patch("/spec/replicas"), [&active], "n").is_none());
    }
}
