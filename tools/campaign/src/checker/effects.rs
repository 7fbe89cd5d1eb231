//! Checks the operators' changes of targets. Each change needs a stored journal (S5) and affects only the targets and fields in it (S7).
//! No fault is injected after its deadline (S9) or after the deletion of its injection (S10).

use std::collections::BTreeMap;

use serde_json::Value;

use crate::{
    history::{History, Request, Version},
    names::text,
};

use super::{
    Violation,
    journal::{Entry, Injection, entries, has_finalizer, is_deleting, phase, time},
    report,
};

/// Maximum time between a decision and its effect. Operators drop decisions after three seconds, and requests need some time.
const MAX_DECISION_AGE: u128 = 5_000;
/// Maximum time in milliseconds between the last check of the deadline and the effect.
const MAX_REQUEST_TIME: u128 = 1_000;

/// Kind of an effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum EffectKind {
    /// A field got the value of the fault. Has the UID of the object and the path of the field.
    Field(String, String),
    /// An object was deleted. Has its UID.
    Deleted(String),
    /// An object was created. Has its UID.
    Created(String),
    /// A toxic was created. Has the names of the proxy and the toxic. Without a toxic, the proxy was disabled.
    Toxic(String, String),
}

/// Effect of a fault.
pub(super) struct Effect<'a> {
    pub(super) request: &'a Request,
    pub(super) kind: EffectKind,
    /// Revision of the change. Unset for Toxiproxy, which does not use etcd.
    pub(super) revision: Option<u64>,
    /// Index of the injection, and of the entry in its journal.
    pub(super) owner: Option<(usize, usize)>,
}

/// Returns the executed writes of operators to targets.
fn writes(history: &History) -> impl Iterator<Item = &Request> {
    let is_target = |request: &&Request| {
        let has_target_name = request.path.split('/').any(|part| part.starts_with("t-"))
            || text(&request.body["metadata"]["name"]).starts_with("t-");
        has_target_name || request.path.ends_with("/networkpolicies") || request.path.contains("/networkpolicies/")
    };
    history.requests.iter().filter(|request| request.is_committed()).filter(is_target)
}

/// Returns the versions of all objects except runs and injections, by UID.
pub(super) fn objects(history: &History) -> BTreeMap<&str, Vec<&Version>> {
    let mut objects: BTreeMap<&str, Vec<&Version>> = BTreeMap::new();
    for version in history.versions.iter().filter(|it| !matches!(it.resource, "soakruns" | "failureinjections")) {
        objects.entry(version.uid()).or_default().push(version);
    }
    objects
}

/// Returns whether the object is deleted or being deleted.
pub(super) fn is_deleted(version: &Version) -> bool {
    version.deleted || version.object["metadata"]["deletionTimestamp"].is_string()
}

/// Returns all effects with their owners. Repeated deletions of the same object are one effect.
pub(super) fn all(history: &History) -> Vec<Effect<'_>> {
    let injections = Injection::all(history);
    let objects = objects(history);
    let mut effects = Vec::new();
    for request in writes(history) {
        let effect = |kind: EffectKind, revision| {
            let owner = owner(history, &injections, &kind, request);
            Effect { request, kind, revision, owner }
        };
        if request.path.starts_with("/proxies") {
            effects.extend(toxic(request).map(|kind| effect(kind, None)));
            continue;
        }
        let revision = Some(crate::names::version(&request.response));
        match request.method.as_str() {
            "PATCH" => {
                let uid = text(&request.response["metadata"]["uid"]);
                for (path, ..) in injections.iter().flat_map(|it| journaled_fields(it, uid)).collect::<Vec<_>>() {
                    let after = request.response.pointer(path);
                    let before = previous(&objects, uid, &request.response).and_then(|it| it.object.pointer(path));
                    let is_fault = injections.iter().any(|it| {
                        journaled_fields(it, uid).iter().any(|(other, _, fault)| *other == path && *fault == after)
                    });
                    let kind = EffectKind::Field(uid.to_owned(), path.to_owned());
                    if before != after
                        && is_fault
                        && effects.iter().all(|it: &Effect<'_>| it.revision != revision || it.kind != kind)
                    {
                        effects.push(effect(kind, revision));
                    }
                }
            }
            "POST" if request.path.ends_with("/eviction") => {
                let uid = text(&request.body["deleteOptions"]["preconditions"]["uid"]);
                effects.push(effect(EffectKind::Deleted(uid.to_owned()), deletion_revision(&objects, uid)));
            }
            "POST" if request.body["metadata"]["labels"]["soak.dev/injection-uid"].is_string() => {
                effects
                    .push(effect(EffectKind::Created(text(&request.response["metadata"]["uid"]).to_owned()), revision));
            }
            "DELETE" => {
                let uid = text(&request.body["preconditions"]["uid"]);
                let kind = EffectKind::Deleted(uid.to_owned());
                // Deleting an object of an injection reverts a fault. Other deletions are faults.
                let is_revert = objects
                    .get(uid)
                    .and_then(|it| it.first())
                    .is_some_and(|it| it.object["metadata"]["labels"]["soak.dev/injection-uid"].is_string());
                if !is_revert && effects.iter().all(|it: &Effect<'_>| it.kind != kind) {
                    effects.push(effect(kind, deletion_revision(&objects, uid)));
                }
            }
            _ => {}
        }
    }
    effects
}

fn toxic(request: &Request) -> Option<EffectKind> {
    let mut parts = request.path.split('/').skip(2);
    let proxy = parts.next()?.to_owned();
    if request.method != "POST" {
        return None;
    }
    match parts.next() {
        Some(_) => Some(EffectKind::Toxic(proxy, text(&request.body["name"]).to_owned())),
        None => (request.body["enabled"] == false).then(|| EffectKind::Toxic(proxy, String::new())),
    }
}

/// Returns the fields of an object in the journal of an injection, with their values before and after the fault.
fn journaled_fields<'a>(injection: &Injection<'a>, uid: &str) -> Vec<(&'a str, Option<&'a Value>, Option<&'a Value>)> {
    let entries = injection.journal().into_iter().filter(|entry| entry.uid() == uid);
    entries.flat_map(Entry::changes).collect()
}

/// Returns the version of an object before a write.
fn previous<'a>(objects: &BTreeMap<&str, Vec<&'a Version>>, uid: &str, response: &Value) -> Option<&'a Version> {
    let revision = crate::names::version(response);
    objects.get(uid)?.iter().rev().find(|version| version.revision() < revision).copied()
}

/// Returns the revision at which the deletion of an object started.
fn deletion_revision(objects: &BTreeMap<&str, Vec<&Version>>, uid: &str) -> Option<u64> {
    objects.get(uid)?.iter().find(|version| is_deleted(version)).map(|version| version.revision())
}

fn owner(
    history: &History,
    injections: &[Injection<'_>],
    kind: &EffectKind,
    request: &Request,
) -> Option<(usize, usize)> {
    let matches = |entry: &Entry<'_>, injection: &Injection<'_>| match kind {
        EffectKind::Field(uid, path) => {
            let value = request.response.pointer(path);
            entry.uid() == uid && entry.changes().any(|(field, _, after)| field == path && after == value)
        }
        EffectKind::Deleted(uid) => entry.uid() == uid && matches!(entry.revert_type(), "Nothing" | "Restore"),
        EffectKind::Created(_) => {
            let labels = &request.body["metadata"]["labels"];
            entry.revert_type() == "Created"
                && labels["soak.dev/injection-uid"] == injection.uid()
                && entry.0["revert"]["object"]["name"] == request.body["metadata"]["name"]
        }
        EffectKind::Toxic(proxy, toxic) => {
            let revert = &entry.0["revert"];
            revert["proxy"] == proxy.as_str() && text(&revert["toxic"]["name"]) == toxic
        }
    };
    let mut owners = injections.iter().enumerate().filter_map(|(index, injection)| {
        let entry_index = injection.journal().iter().position(|entry| matches(entry, injection))?;
        Some((index, entry_index))
    });
    // Several injections can inject the same fault, one after the other.
    let was_active = |(index, entry_index): &(usize, usize)| {
        let stored = stored_before(history, &injections[*index], request.at);
        stored.is_some_and(|version| entries(version).get(*entry_index).is_some_and(|entry| !entry.is_final()))
    };
    owners.clone().find(was_active).or_else(|| owners.next())
}

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    let injections = Injection::all(history);
    for effect in all(history) {
        let description = format!(
            "{} ({:?}) at {} ms",
            effect.request.key.as_deref().unwrap_or_default(),
            effect.kind,
            effect.request.at
        );
        match effect.owner.and_then(|(index, entry_index)| Some((injections.get(index)?, entry_index))) {
            None => report(violations, "S5", format!("{description} is not in a journal")),
            Some((injection, entry_index)) => {
                check_effect(history, injection, entry_index, &effect, &description, violations);
            }
        }
    }
    check_changed_fields(history, &injections, violations);
}

/// Compares an effect with the stored status of its injection.
fn check_effect(
    history: &History,
    injection: &Injection<'_>,
    entry_index: usize,
    effect: &Effect<'_>,
    description: &str,
    violations: &mut Vec<Violation>,
) {
    let name = injection.name();
    let stored = match effect.revision {
        Some(revision) => injection.before(revision),
        None => stored_before(history, injection, effect.request.at),
    };
    let entry = stored.and_then(|version| entries(version).get(entry_index).copied());
    let (Some(stored), Some(entry)) = (stored, entry) else {
        return report(
            violations,
            "S5",
            format!("{description} happened before the journal of injection {name} was stored"),
        );
    };
    if !has_finalizer(stored) {
        report(violations, "S5", format!("{description} happened without the finalizer of injection {name}"));
    }
    let deadline = &stored.object["status"]["deadline"];
    if !deadline.is_string() {
        report(violations, "S5", format!("{description} happened without a deadline of injection {name}"));
    }
    let at = effect.request.at;
    if entry.is_final() {
        report(
            violations,
            "S9",
            format!("{description} happened when its state in injection {name} was {}", entry.state()),
        );
    } else if time(history, deadline).is_some_and(|deadline| at > deadline + MAX_REQUEST_TIME) {
        report(violations, "S9", format!("{description} happened after the deadline of injection {name}"));
    }
    let is_late = |since: Option<&Version>| {
        since.is_some_and(|it| it.revision() <= stored.revision() && at > it.at + MAX_DECISION_AGE)
    };
    let injected = injection.first(|version| !matches!(phase(version), "Pending" | "Injecting"));
    // The operator repeats an effect only until all targets have the fault.
    if is_late(injected) {
        report(
            violations,
            "S9",
            format!("{description} happened long after injection {name} had injected its faults or given up"),
        );
    }
    if is_late(injection.first(is_deleting)) {
        report(violations, "S10", format!("{description} happened long after injection {name} was deleted"));
    }
}

/// Returns the version of an injection that was stored at a time. Uses the requests, because watches report versions later.
fn stored_before<'a>(history: &History, injection: &Injection<'a>, at: u128) -> Option<&'a Version> {
    let written = history.requests.iter().filter(|it| it.is_injection_status() && it.is_committed() && it.at < at);
    let revisions =
        written.map(|request| crate::names::version(&request.response)).collect::<std::collections::BTreeSet<_>>();
    injection.0.iter().rev().find(|version| revisions.contains(&version.revision()) || version.at < at).copied()
}

/// Checks S7: operators change only the targets and fields in journals.
fn check_changed_fields(history: &History, injections: &[Injection<'_>], violations: &mut Vec<Violation>) {
    let objects = objects(history);
    for request in writes(history).filter(|request| !request.path.starts_with("/proxies")) {
        let description = format!("{} at {} ms", request.key.as_deref().unwrap_or_default(), request.at);
        match request.method.as_str() {
            // A restored object has a new UID, and gets its field managers with a separate request.
            "PATCH" if request.body["metadata"]["managedFields"].is_array() => {}
            "PATCH" => {
                let uid = text(&request.response["metadata"]["uid"]);
                let Some(before) = previous(&objects, uid, &request.response) else { continue };
                let journaled: Vec<_> = injections.iter().flat_map(|it| journaled_fields(it, uid)).collect();
                if journaled.is_empty() {
                    report(violations, "S7", format!("{description}: no journal contains the object {uid}"));
                    continue;
                }
                for path in differences(&before.object, &request.response) {
                    let (old, new) = (before.object.pointer(&path), request.response.pointer(&path));
                    let is_allowed = journaled.iter().any(|(field, from, to)| {
                        let overlaps = path.starts_with(field) || field.starts_with(&path);
                        let is_expected = *field == path && (*to == new && *from == old || *to == old && *from == new);
                        overlaps && (is_expected || *field != path)
                    });
                    if !is_allowed {
                        report(
                            violations,
                            "S7",
                            format!("{description}: the change of {path} from {old:?} to {new:?} is not in a journal"),
                        );
                    }
                }
            }
            "DELETE" => {
                let uid = text(&request.body["preconditions"]["uid"]);
                let object = objects.get(uid).and_then(|it| it.first());
                let creator = object.map(|it| text(&it.object["metadata"]["labels"]["soak.dev/injection-uid"]));
                let is_known = injections.iter().any(|injection| {
                    creator == Some(injection.uid()) || injection.journal().iter().any(|entry| entry.uid() == uid)
                });
                if uid.is_empty() || !is_known {
                    report(violations, "S7", format!("{description}: no journal contains the object {uid:?}"));
                }
            }
            _ => {}
        }
    }
}

/// Returns the fields in which two versions of an object differ, except for fields that the server sets.
fn differences(before: &Value, after: &Value) -> Vec<String> {
    fn compare(before: &Value, after: &Value, path: &str, paths: &mut Vec<String>) {
        match (before, after) {
            (Value::Object(old), Value::Object(new)) => {
                let names: std::collections::BTreeSet<&String> = old.keys().chain(new.keys()).collect();
                for name in names {
                    let path = format!("{path}/{}", name.replace('~', "~0").replace('/', "~1"));
                    match (old.get(name), new.get(name)) {
                        (Some(old), Some(new)) => compare(old, new, &path, paths),
                        _ => paths.push(path),
                    }
                }
            }
            (old, new) if old != new => paths.push(path.to_owned()),
            _ => {}
        }
    }
    const SERVER_FIELDS: [&str; 5] =
        ["/metadata/managedFields", "/metadata/resourceVersion", "/metadata/generation", "/kind", "/apiVersion"];
    let mut paths = Vec::new();
    compare(before, after, "", &mut paths);
    paths.retain(|path| !SERVER_FIELDS.contains(&path.as_str()) && !path.starts_with("/status"));
    paths
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::sample, *};

    /// Returns a version of the target with this mode.
    fn object(revision: u64, mode: &str) -> Version {
        let object = json!({"metadata": {"name": "t-x", "uid": "t"}, "data": {"mode": mode}});
        sample::version("configmaps", revision, object)
    }

    fn patch(at: u128, result: &Version) -> Request {
        let request = sample::request("PATCH", "/api/v1/namespaces/n/configmaps/t-x", json!([]));
        Request { at, response: result.object.clone(), ..request }
    }

    fn violated_rules(versions: Vec<Version>, requests: Vec<Request>) -> Vec<&'static str> {
        let started_at = "2026-01-01T00:00:00Z".parse().ok();
        let mut violations = Vec::new();
        check(&History { requests, versions, started_at, ..History::default() }, &mut violations);
        violations.into_iter().map(|violation| violation.rule).collect()
    }

    fn journal(revision: u64) -> Version {
        sample::injection(revision, "i", "Injecting", "Planned")
    }

    #[test]
    fn effect_requires_journal_and_finalizer() {
        let (good, bad) = (object(1, "good"), object(5, "bad"));
        let history = |journal: Version| vec![good.clone(), journal, bad.clone()];
        assert!(violated_rules(history(journal(3)), vec![patch(5, &bad)]).is_empty());
        assert_eq!(violated_rules(history(journal(7)), vec![patch(5, &bad)]), ["S5"]);
        let mut without_finalizer = journal(3);
        without_finalizer.object["metadata"]["finalizers"] = json!([]);
        assert_eq!(violated_rules(history(without_finalizer), vec![patch(5, &bad)]), ["S5"]);
        assert_eq!(
            violated_rules(history(journal(3)), vec![patch(40_000, &bad)]),
            ["S9"],
            "the effect is after the deadline"
        );
        let finished = sample::injection(4, "i", "Recovered", "Reverted");
        assert_eq!(violated_rules([history(journal(3)), vec![finished]].concat(), vec![patch(5, &bad)]), ["S9"]);
    }

    #[test]
    fn effect_long_after_deletion_is_violation() {
        let (good, bad) = (object(1, "good"), object(9, "bad"));
        let mut deleted = journal(4);
        deleted.object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:01Z");
        let history = vec![good, journal(3), deleted, bad.clone()];
        assert!(violated_rules(history.clone(), vec![patch(1_000, &bad)]).is_empty());
        assert_eq!(violated_rules(history, vec![patch(8_000, &bad)]), ["S10"]);
    }

    #[test]
    fn change_outside_of_journal_is_violation() {
        let (foreign, reverted) = (object(5, "foreign"), object(6, "good"));
        let history = vec![object(1, "good"), journal(2), object(4, "bad"), foreign, reverted.clone()];
        assert_eq!(violated_rules(history, vec![patch(6, &reverted)]), ["S7"]);
        let (mut new, mut changed) = (object(5, "bad"), object(6, "good"));
        for version in [&mut new, &mut changed] {
            version.object["metadata"]["uid"] = json!("other");
        }
        assert_eq!(violated_rules(vec![journal(2), new, changed.clone()], vec![patch(6, &changed)]), ["S7"]);
        let reverted = object(6, "good");
        let history = vec![object(1, "good"), journal(2), object(4, "bad"), reverted.clone()];
        assert!(violated_rules(history, vec![patch(6, &reverted)]).is_empty());
    }
}
