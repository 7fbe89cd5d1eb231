//! Checks requests: preconditions of status writes (S3), impersonated users (S12), no repeated POST without a check of the result, and
//! pauses after failures (L5).

use std::collections::BTreeMap;

use crate::{
    history::{History, Request},
    names::text,
};

use super::{Violation, report};

/// Number of failures of a request within ten seconds that proves a missing backoff.
const MAX_FAILURES: usize = 12;
/// Limit for denied requests. A task repeats a denied request each second, because new permissions can take effect late. While a step
/// stops, two tasks read its object.
const MAX_DENIALS: usize = 30;
const WINDOW_MILLISECONDS: u128 = 10_000;
/// Number of conflicts with the same resource version that proves a missing read. A cache that is some seconds old causes fewer.
const MAX_CONFLICTS: usize = 10;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    for request in &history.requests {
        check_precondition(request, violations);
        check_user(request, violations);
    }
    check_repeated_posts(history, violations);
    check_backoff(history, violations);
    check_conflicts(history, violations);
}

fn check_precondition(request: &Request, violations: &mut Vec<Violation>) {
    let is_status = request.is_status() || request.is_injection_status();
    let is_finalizer = request.method == "PATCH"
        && (request.path.contains("/soakruns/") || !request.body["metadata"]["finalizers"].is_null());
    if !(is_status || is_finalizer) || !crate::names::is_write(&request.method, &request.path, &request.query) {
        return;
    }
    if text(&request.body["metadata"]["resourceVersion"]).is_empty() {
        let text = format!("{} {} at {} ms has no resourceVersion", request.method, request.path, request.at);
        report(violations, "S3", text);
    }
    if !is_status {
        return;
    }
    // The precondition was met, so the response has the observed generation. A killed server can send a response without a body.
    let observed = request.body["status"]["observedGeneration"].as_i64();
    let actual = request.response["metadata"]["generation"].as_i64();
    if request.is_committed() && !request.response.is_null() && observed != actual {
        report(
            violations,
            "S3",
            format!("{} at {} ms has observed generation {observed:?} instead of {actual:?}", request.path, request.at),
        );
    }
}

fn check_user(request: &Request, violations: &mut Vec<Violation>) {
    let Some(key) = &request.key else { return };
    if request.path.starts_with("/proxies") {
        // Toxiproxy has no users.
        return;
    }
    let is_own = request.is_status()
        || request.is_injection_status()
        || request.path.contains("/soakruns/")
        || is_bookkeeping(request)
        || ["/events", "/leases"].iter().any(|part| request.path.contains(part))
        || (request.path.contains("/configmaps") && is_record(request));
    match &request.user {
        None if !is_own => report(
            violations,
            "S12",
            format!("the operator did not impersonate a user for the write {key} ({})", request.path),
        ),
        Some(user)
            if !user.starts_with("system:serviceaccount:") || is_own && !request.path.contains("/configmaps") =>
        {
            report(violations, "S12", format!("the operator impersonated {user} for the write {key}"));
        }
        Some(user) => {
            let namespace = request.path.split("/namespaces/").nth(1).and_then(|rest| rest.split('/').next());
            // Nodes have no namespace.
            if namespace.is_some() && user.split(':').nth(2) != namespace {
                report(
                    violations,
                    "S12",
                    format!("the operator impersonated {user} for the write {key} in {namespace:?}"),
                );
            }
        }
        None => {}
    }
}

/// Returns whether the operator changes its finalizer on an injection, or deletes an expired injection.
fn is_bookkeeping(request: &Request) -> bool {
    let is_finalizer = request.method == "PATCH" && !request.body["metadata"]["finalizers"].is_null();
    request.path.contains("/failureinjections/")
        && (is_finalizer || request.method == "DELETE" && request.user.is_none())
}

fn is_record(request: &Request) -> bool {
    let name = request.path.rsplit('/').next().unwrap_or_default();
    let has_record_name = ["-setup", "-cleanup", "-summary"].iter().any(|end| name.ends_with(end))
        || name.rsplit('-').next().is_some_and(|end| end.len() == 7 && end.starts_with('c'));
    !request.body["metadata"]["labels"]["soak.dev/record"].is_null() || (request.method == "DELETE" && has_record_name)
}

/// Checks that the operator reads an object before it repeats a POST without a response.
fn check_repeated_posts(history: &History, violations: &mut Vec<Violation>) {
    let mut open: BTreeMap<(String, String), u128> = BTreeMap::new();
    let mut requests: Vec<&Request> = history.requests.iter().collect();
    requests.sort_by_key(|request| request.at);
    for request in requests {
        let name = text(&request.body["metadata"]["name"]);
        let target = if request.method == "POST" { format!("{}/{name}", request.path) } else { request.path.clone() };
        let key = (request.process.clone(), target);
        if request.method != "POST" {
            open.remove(&key);
        } else if !name.is_empty() && request.key.is_some() && !is_idempotent(request) {
            if let Some(before) = open.remove(&key) {
                let text = format!(
                    "POST {} at {before} ms had no clear response and was repeated at {} ms",
                    key.1, request.at
                );
                report(violations, "no blind POST", text);
            }
            if matches!(request.received_code, 0 | 500..=599) {
                open.insert(key, request.at);
            }
        }
    }
}

/// Returns whether a POST can be repeated safely. Evictions have the UID of the pod.
fn is_idempotent(request: &Request) -> bool {
    let is_eviction =
        request.path.ends_with("/eviction") && request.body["deleteOptions"]["preconditions"]["uid"].is_string();
    is_eviction || request.path.ends_with("/events")
}

fn check_backoff(history: &History, violations: &mut Vec<Violation>) {
    let mut failures: BTreeMap<_, Vec<u128>> = BTreeMap::new();
    for request in
        history.requests.iter().filter(|request| request.received_code >= 400 && request.received_code != 409)
    {
        // The path of a POST does not contain the name of the object.
        let name = text(&request.body["metadata"]["name"]);
        let limit = if request.received_code == 403 { MAX_DENIALS } else { MAX_FAILURES };
        failures.entry((&request.process, &request.method, &request.path, name, limit)).or_default().push(request.at);
    }
    for ((_, method, path, _, limit), mut times) in failures {
        times.sort_unstable();
        if let Some(window) = times.windows(limit).find(|it| it[it.len() - 1] - it[0] < WINDOW_MILLISECONDS)
            && let [first, ..] = window
        {
            report(
                violations,
                "L5",
                format!("{method} {path} failed {limit} times in the 10 s after {first} ms without backoff"),
            );
        }
    }
}

/// Checks that the operator reads an object after a conflict instead of repeating the write with the same resource version.
fn check_conflicts(history: &History, violations: &mut Vec<Violation>) {
    let mut conflicts: BTreeMap<(&str, &str, &str), usize> = BTreeMap::new();
    for request in history.requests.iter().filter(|request| request.received_code == 409) {
        let version = text(&request.body["metadata"]["resourceVersion"]);
        if version.is_empty() {
            continue;
        }
        let count = conflicts.entry((&request.process, &request.path, version)).or_default();
        *count += 1;
        if *count == MAX_CONFLICTS {
            let Request { method, path, at, .. } = request;
            let text = format!("{method} {path} had {count} conflicts with resource version {version} until {at} ms");
            report(violations, "L5", text);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::sample, *};

    fn violated_rules(requests: Vec<Request>) -> Vec<&'static str> {
        let mut violations = Vec::new();
        check(&History { requests, ..History::default() }, &mut violations);
        violations.into_iter().map(|violation| violation.rule).collect()
    }

    fn post(at: u128, received_code: u16) -> Request {
        let body = json!({"metadata": {"name": "p"}});
        Request {
            at,
            received_code,
            user: Some("system:serviceaccount:n:soak".into()),
            ..sample::request("POST", "/api/v1/namespaces/n/pods", body)
        }
    }

    #[test]
    fn status_write_requires_precondition_and_observed_generation() {
        let path = "/apis/soak.dev/v1alpha1/namespaces/n/soakruns/r/status";
        let valid = json!({"metadata": {"resourceVersion": "5"}, "status": {"observedGeneration": 1}});
        let mut write = sample::request("PUT", path, valid.clone());
        write.response = json!({"metadata": {"generation": 1}});
        assert!(violated_rules(vec![write.clone()]).is_empty());
        write.response = json!({"metadata": {"generation": 2}});
        assert_eq!(violated_rules(vec![write.clone()]), ["S3"]);
        write.response = json!({"metadata": {"generation": 1}});
        write.body["metadata"] = json!({});
        assert_eq!(violated_rules(vec![write]), ["S3"]);
    }

    #[test]
    fn writes_for_run_require_impersonation() {
        assert!(violated_rules(vec![post(1, 201)]).is_empty());
        assert_eq!(violated_rules(vec![Request { user: None, ..post(1, 201) }]), ["S12"]);
        assert_eq!(
            violated_rules(vec![Request { user: Some("system:serviceaccount:other:soak".into()), ..post(1, 201) }]),
            ["S12"]
        );
        let record = json!({"metadata": {"name": "r-summary", "labels": {"soak.dev/record": "summary"}}});
        assert!(violated_rules(vec![sample::request("POST", "/api/v1/namespaces/n/configmaps", record)]).is_empty());
    }

    #[test]
    fn repeated_post_without_read_is_violation() {
        let read = Request { key: None, ..sample::request("GET", "/api/v1/namespaces/n/pods/p", json!(null)) };
        assert_eq!(violated_rules(vec![post(1, 504), post(3, 201)]), ["no blind POST"]);
        assert!(violated_rules(vec![post(1, 504), Request { at: 2, ..read }, post(3, 201)]).is_empty());
        assert!(violated_rules(vec![post(1, 429), post(3, 201)]).is_empty(), "429 is a clear response");
    }

    #[test]
    fn repeated_conflicts_with_same_version_are_violation() {
        let path = "/apis/soak.dev/v1alpha1/namespaces/n/soakruns/r/status";
        let write = |at: u128, version: u128| {
            let body = json!({"metadata": {"resourceVersion": version.to_string()}, "status": {}});
            Request { at, received_code: 409, ..sample::request("PUT", path, body) }
        };
        assert_eq!(violated_rules((0..20).map(|at| write(at, 5)).collect()), ["L5"]);
        assert!(
            violated_rules((0..20).map(|at| write(at, at)).collect()).is_empty(),
            "another client changed the object each time"
        );
    }

    #[test]
    fn failures_without_backoff_are_violation() {
        for (received_code, interval, is_violation) in
            [(403, 100, true), (403, 500, false), (500, 500, true), (500, 2_000, false)]
        {
            let failure = |index: u128| Request {
                at: index * interval,
                received_code,
                key: None,
                ..sample::request("PUT", "/x", json!({}))
            };
            let rules = violated_rules((0..40).map(failure).collect());
            assert_eq!(rules.contains(&"L5"), is_violation, "{received_code} {interval}");
        }
    }
}
