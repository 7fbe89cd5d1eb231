//! Findings about responses and writes, with the fixes that follow from their faults.

use serde_json::{Value, json};

use crate::{
    find, find_warnings,
    tests::{at, cycle, summary},
};
use soak_api::checkpoint::RunPhase;

/// Returns each entry for a load with some results as `ID: FIX`, and each warning with its level.
fn judge(mut load: Value) -> Vec<String> {
    let mut summary = summary(RunPhase::Succeeded, &cycle(&[], &[]), json!([]));
    load["name"] = "users".into();
    summary.loads = vec![serde_json::from_value(load).unwrap()];
    let warnings = find_warnings(&summary, &[]).into_iter().map(|it| format!("warning {}: {}", it.id, it.fix));
    find(&summary, &[]).into_iter().map(|it| format!("{}: {}", it.id, it.fix)).chain(warnings).collect()
}

fn assert_only(load: Value, start: &str) {
    let found = judge(load);
    assert!(matches!(&found[..], [only] if only.starts_with(start)), "{found:?}");
}

#[test]
fn fix_for_mix_up_follows_from_its_fault() {
    let with = |during: &str| json!({"content": {"compared": 9, "mixUps": {"count": 2}, "mixUpsDuring": during}});
    assert_only(with("faults/stall"), "wrong-response/foreign: close a connection");
    assert_only(with("faults/burst"), "wrong-response/foreign: keep the data of a request in local variables");
    assert_only(with("serve"), "wrong-response/foreign: keep the data of a request in local variables");
}

#[test]
fn empty_response_is_error_only_if_it_lasts_and_returns() {
    let with = |lasting: Value| json!({"content": {"compared": 9, "empty": {"list": {"faults": ["faults/reset"], "lasting": lasting}}}});
    assert_only(with(json!({"hasReturned": true})), "wrong-response/empty: don't turn an error");
    assert_only(with(json!({"hasReturned": false})), "warning empty-success: don't turn an error");
    assert_only(with(Value::Null), "warning empty-success: respond with status 503");
    assert_only(json!({"content": {"hasLearnedFault": true}}), "not-tested/responses: set warmUp");
}

#[test]
fn writes_have_one_finding_or_say_why_they_prove_nothing() {
    let (some, with) = (json!({"count": 5, "firstAt": at(9)}), |results: Value| json!({"writes": {"new": results}}));
    assert_only(with(json!({"kept": 9, "lost": some})), "lost-write: respond only after");
    assert_only(
        with(json!({"kept": 9, "alternating": some, "delayed": some})),
        "lost-write: keep the data in a database",
    );
    assert_only(with(json!({"kept": 9, "delayed": some})), "warning delayed-write: commit before");
    assert_only(with(json!({"kept": 9, "lost": some, "expired": 1})), "not-tested/expiring-writes");
    assert_only(with(json!({"untested": "Unreadable"})), "not-tested/writes");
    assert_eq!(judge(with(json!({"kept": 9}))), [""; 0]);
}
