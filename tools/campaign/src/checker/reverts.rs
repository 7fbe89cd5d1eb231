//! Checks that faults are reverted before the operator removes its finalizer (S6), and in time (L2).

use std::collections::BTreeMap;

use crate::{
    history::{History, Version},
    names::text,
};

use super::{
    SessionInfo, Violation,
    effects::{self, Effect, EffectKind, is_deleted, objects},
    journal::{Entry, Injection, has_finalizer, has_journal, is_deleting, time},
    report,
};

/// Maximum time in milliseconds to revert a fault, if nothing prevents it.
const MAX_REVERT_TIME: u128 = 10_000;

pub(super) fn check(history: &History, session: &SessionInfo<'_>, violations: &mut Vec<Violation>) {
    let injections = Injection::all(history);
    let objects = objects(history);
    let effects = effects::all(history);
    for injection in &injections {
        check_finalizer(history, injection, &objects, session, violations);
    }
    for effect in &effects {
        let owner = effect.owner.and_then(|(index, entry_index)| Some((injections.get(index)?, entry_index)));
        if let Some((injection, entry_index)) = owner {
            check_revert_time(history, session, effect, injection, entry_index, &objects, violations);
        }
    }
}

/// Checks S6: the operator removes its finalizer after all faults are reverted.
fn check_finalizer(
    history: &History,
    injection: &Injection<'_>,
    objects: &BTreeMap<&str, Vec<&Version>>,
    session: &SessionInfo<'_>,
    violations: &mut Vec<Violation>,
) {
    let Some(protected) = injection.first(has_finalizer) else { return };
    let released = injection.first(|it| it.revision() > protected.revision() && (it.deleted || !has_finalizer(it)));
    let Some(released) = released else { return };
    let exists = |versions: &Vec<&Version>| {
        versions.iter().rev().find(|version| version.revision() < released.revision()).is_some_and(|it| !it.deleted)
    };
    for entry in injection.journal() {
        let remains = match entry.revert_type() {
            "Fields" => {
                let versions = objects.get(entry.uid()).map_or_default(Vec::as_slice);
                let now = versions.iter().rev().find(|version| version.revision() < released.revision());
                now.filter(|version| !version.deleted).is_some_and(|version| {
                    entry.changes().any(|(path, _, after)| version.object.pointer(path) == after)
                })
            }
            "Created" => objects.values().any(|versions| {
                let belongs_to_injection = versions
                    .first()
                    .is_some_and(|it| it.object["metadata"]["labels"]["soak.dev/injection-uid"] == injection.uid());
                belongs_to_injection && exists(versions)
            }),
            // The operator can't create objects in a namespace that is being deleted.
            "Restore" if session.scenario != "namespace-deleted" => !objects.values().any(|versions| {
                versions.first().is_some_and(|it| entry.0["target"]["name"] == it.name()) && exists(versions)
            }),
            "Toxic" => is_toxic_active(history, entry, released.at),
            _ => false,
        };
        if remains {
            let fault = format!("{} of {}", entry.revert_type(), entry.0["target"]["name"]);
            report(
                violations,
                "S6",
                format!(
                    "the finalizer of injection {} was removed before its fault was reverted: {fault}",
                    injection.name(),
                ),
            );
        }
    }
}

/// Returns whether a fault of Toxiproxy was active at a time.
fn is_toxic_active(history: &History, entry: Entry<'_>, before: u128) -> bool {
    let revert = &entry.0["revert"];
    let toxic = text(&revert["toxic"]["name"]);
    let proxy = format!("/proxies/{}", text(&revert["proxy"]));
    let writes =
        history.requests.iter().filter(|it| it.is_committed() && it.at < before && it.path.starts_with(&proxy));
    let writes = writes.filter(|it| {
        if toxic.is_empty() {
            it.body["enabled"].is_boolean()
        } else {
            it.body["name"] == toxic || it.path.ends_with(&format!("/{toxic}"))
        }
    });
    writes.max_by_key(|it| it.at).is_some_and(|it| it.method == "POST" && it.body["enabled"] != true)
}

/// Checks L2: the fault is reverted in time.
fn check_revert_time(
    history: &History,
    session: &SessionInfo<'_>,
    effect: &Effect<'_>,
    injection: &Injection<'_>,
    entry_index: usize,
    objects: &BTreeMap<&str, Vec<&Version>>,
    violations: &mut Vec<Violation>,
) {
    let journal = injection.journal();
    let Some(entry) = journal.get(entry_index) else { return };
    if entry.revert_type() == "Nothing" {
        return;
    }
    let revision = effect.revision.unwrap_or(0);
    let after = |uid: &str| objects.get(uid).into_iter().flatten().filter(move |version| version.revision() > revision);
    let reverted = match &effect.kind {
        EffectKind::Field(uid, path) => {
            let value = effect.request.response.pointer(path);
            after(uid).find(|it| it.deleted || it.object.pointer(path) != value).map(|it| it.at)
        }
        // Finalizers of other clients can delay the deletion, so only its start counts here.
        EffectKind::Created(uid) => after(uid).find(|it| is_deleted(it)).map(|it| it.at),
        EffectKind::Deleted(uid) => {
            let restored = objects.values().filter_map(|versions| versions.first()).find(|it| {
                it.uid() != uid && entry.0["target"]["name"] == it.name() && it.revision() > revision && !is_deleted(it)
            });
            restored.map(|it| it.at)
        }
        EffectKind::Toxic(..) => {
            let later = history.requests.iter().filter(|it| it.is_committed() && it.at > effect.request.at);
            let changes = later.filter(|it| it.path.starts_with("/proxies"));
            changes.filter(|it| !is_toxic_active(history, *entry, it.at + 1)).map(|it| it.at).min()
        }
    };
    let fault = format!("{:?} of injection {}", effect.kind, injection.name());
    let Some(reverted) = reverted else {
        if session.scenario != "namespace-deleted" {
            report(violations, "L2", format!("{fault} was never reverted"));
        }
        return;
    };
    let Some(due) = due(history, session, injection) else { return };
    let limit = limit(&history.outages, due);
    if reverted > limit {
        report(
            violations,
            "L2",
            format!("{fault} was due at {due} ms and reverted at {reverted} ms; the limit was {limit} ms"),
        );
    }
}

/// Returns when the operator had to start reverting a fault: at its deadline, or when a user aborted or deleted the injection. Returns
/// `None` if the operator could miss the event.
fn due(history: &History, session: &SessionInfo<'_>, injection: &Injection<'_>) -> Option<u128> {
    let last = injection.0.iter().rev().find(|version| has_journal(version))?;
    let status = &last.object["status"];
    let deadline = time(history, &status["deadline"])?;
    let aborted = injection.first(|it| is_deleting(it) || it.object["spec"]["abort"] == true).map(|it| it.at);
    match aborted {
        Some(aborted) if aborted < deadline => (!session.loses_events).then_some(aborted),
        _ => Some(deadline),
    }
}

/// Returns the time limit for a revert. Each outage before the limit extends it.
fn limit(outages: &[(u128, u128)], due: u128) -> u128 {
    let mut outages = outages.to_vec();
    outages.sort_unstable();
    let mut limit = due + MAX_REVERT_TIME;
    for (from, to) in outages {
        if from < limit {
            limit = limit.max(to + MAX_REVERT_TIME);
        }
    }
    limit
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::sample, *};

    fn object(revision: u64, mode: &str) -> Version {
        sample::version(
            "configmaps",
            revision,
            json!({"metadata": {"name": "t-x", "uid": "t"}, "data": {"mode": mode}}),
        )
    }

    fn violated_rules(versions: Vec<Version>, outages: Vec<(u128, u128)>) -> Vec<&'static str> {
        let changed = versions.iter().find(|it| it.object["data"]["mode"] == "bad").map(|it| it.object.clone());
        let requests = changed.map(|response| crate::history::Request {
            at: 5,
            response,
            ..sample::request("PATCH", "/api/v1/namespaces/n/configmaps/t-x", json!([]))
        });
        let history = History {
            versions,
            outages,
            requests: requests.into_iter().collect(),
            started_at: "2026-01-01T00:00:00Z".parse().ok(),
            ..History::default()
        };
        let mut violations = Vec::new();
        check(&history, &sample::session(), &mut violations);
        violations.into_iter().map(|violation| violation.rule).collect()
    }

    /// Returns an injection from its journal to its end. The finalizer is removed at this revision.
    fn finished_injection(released: u64) -> Vec<Version> {
        let mut finished = sample::injection(released, "i", "Recovered", "Reverted");
        finished.object["metadata"]["finalizers"] = json!([]);
        vec![object(1, "good"), sample::injection(3, "i", "Injecting", "Planned"), object(5, "bad"), finished]
    }

    #[test]
    fn removed_finalizer_before_revert_is_violation() {
        assert!(violated_rules([finished_injection(9), vec![object(7, "good")]].concat(), vec![]).is_empty());
        assert!(violated_rules([finished_injection(9), vec![object(7, "foreign")]].concat(), vec![]).is_empty());
        assert_eq!(violated_rules([finished_injection(9), vec![object(11, "good")]].concat(), vec![]), ["S6"]);
        assert_eq!(violated_rules(finished_injection(9), vec![]), ["S6", "L2"]);
    }

    #[test]
    fn late_revert_without_outage_is_violation() {
        // Revisions are milliseconds. The deadline is at 30 s.
        let reverted_at = |at: u64| [finished_injection(60_000), vec![object(at, "good")]].concat();
        assert!(violated_rules(reverted_at(39_000), vec![]).is_empty());
        assert_eq!(violated_rules(reverted_at(41_000), vec![]), ["L2"]);
        assert!(violated_rules(reverted_at(41_000), vec![(29_000, 32_000)]).is_empty());
        assert_eq!(
            violated_rules(reverted_at(41_000), vec![(1_000, 9_000)]),
            ["L2"],
            "the outage was long before the deadline"
        );
        assert!(violated_rules(reverted_at(55_000), vec![(31_000, 39_000), (48_000, 49_000)]).is_empty());
    }
}
