use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::{
    FailureInjectionSpec, FailureInjectionStatus, Reason, SoakRunSpec,
    records::CycleRecord,
    spec::selector,
    status::injection::{EntryState, RevertAction},
};

fn upgraded(kind: &str, mut spec: Value) -> Value {
    assert!(!upgrade_spec(kind, &mut spec).is_empty(), "no warning for {spec}");
    let mut again = spec.clone();
    upgrade_spec(kind, &mut again);
    assert_eq!(again, spec);
    spec
}

/// Returns the target of an `inject` step.
fn target_in_template(selector: &str) -> Value {
    let spec = json!({"setup": [{"inject": {"template": {"target": {"labelSelector": selector}}}}]});
    upgraded("SoakRun", spec)["setup"][0]["inject"]["template"]["target"].take()
}

#[test]
fn selector_selects_same_objects() {
    for (old, expected) in [
        ("app=web", "app=web"),
        (" app == web , tier!=canary", "app=web,tier notin (canary)"),
        ("app in (a, b),zone notin (c),ready,!broken", "app in (a,b),zone notin (c),ready,!broken"),
        ("app=a,app=b", "app=a,app in (b)"),
        ("app=", "app="),
        ("", ""),
    ] {
        let spec = json!({"serviceAccountName": "s", "target": {"labelSelector": old}});
        let spec: FailureInjectionSpec = serde_json::from_value(spec).unwrap();
        let found = selector::parse(&spec.target.unwrap().selector.unwrap()).unwrap().to_string();
        let terms = |text: &str| text.split(',').map(str::to_owned).collect::<std::collections::BTreeSet<_>>();
        assert_eq!(terms(&found), terms(expected), "{old}");
    }
}

#[test]
fn invalid_selector_never_selects_everything() {
    for old in ["app within (a)", "app in (a", "${params.selector}", ","] {
        let spec = upgraded("FailureInjection", json!({"target": {"labelSelector": old}}));
        assert!(spec["target"]["selector"]["matchExpressions"][0].is_object(), "{old}: {spec}");
    }
}

#[test]
fn selector_in_template_keeps_its_expressions() {
    let labels = json!({"app": "${params.app}", "shard": "${string(cycle.number == 1 ? 0 : max([1, 2]))}"});
    let target = target_in_template("app=${params.app},shard=${cycle.number == 1 ? 0 : max([1, 2])}");
    assert_eq!(target, json!({"selector": {"matchLabels": labels}}));
    let target = target_in_template("${params.selector}");
    assert_eq!(target, json!({"labelSelector": "${params.selector}"}));
    let spec = json!({"target": target});
    assert_eq!(crate::spec::fields::check_injection(&spec, "template"), Ok(()));
}

#[test]
fn old_field_applies_unless_user_has_set_new_one() {
    let network = |fields: Value| upgraded("FailureInjection", json!({"network": fields}))["network"].take();
    // The API server has added the default of `mode`.
    assert_eq!(network(json!({"means": "NetworkPolicy", "mode": "Node"})), json!({"mode": "NetworkPolicy"}));
    assert_eq!(network(json!({"means": "Node", "mode": "NetworkPolicy"})), json!({"mode": "NetworkPolicy"}));
}

#[test]
fn change_of_either_token_starts_attempt() {
    let token = |spec: Value| upgraded("SoakRun", spec)["rerunToken"].to_string();
    let tokens = [
        token(json!({"rerun": "a"})),
        token(json!({"rerun": "a", "rerunToken": "1"})),
        token(json!({"rerun": "b", "rerunToken": "1"})),
    ];
    assert_eq!(tokens, [r#""a""#, r#""a/1""#, r#""b/1""#]);
}

#[test]
fn stored_defaults_do_not_replace_fields_of_template() {
    let results = json!({"store": "ConfigMap", "retention": {"failed": 50, "passed": 50, "succeeded": 50}});
    let spec = json!({
        "templateRef": {"name": "t"}, "criteria": {}, "failurePolicy": {"maxFailures": 1}, "results": results,
        "suspendedTime": "Counted",
    });
    assert_eq!(upgraded("SoakRun", spec), json!({"templateRef": {"name": "t"}, "failurePolicy": {"maxFailures": 1}}));
}

#[test]
fn faults_keep_their_values() {
    let old = json!({"seed": "17", "oneOf": [
        {"process": {"signal": "Kill"}},
        {"stress": {"memoryMegabytes": 64, "diskMegabytes": 1}},
        {"toxiproxy": {"direction": "ToServer", "stream": "Downstream"}},
        {"node": {"pods": "app=web"}},
    ]});
    let new = json!({"seed": 17, "alternatives": [
        {"process": {"signal": "SIGKILL"}},
        {"stress": {"memory": "64M", "ephemeralStorage": "1M"}},
        {"toxiproxy": {"stream": "Upstream"}},
        {"node": {"podSelector": {"matchLabels": {"app": "web"}}}},
    ]});
    assert_eq!(upgraded("FailureInjection", old), new);
}

#[test]
fn expressions_get_new_names_and_nothing_else_changes() {
    for (old, new) in [
        ("run.passed > 1 && object.run.passed", "run.succeeded > 1 && object.run.passed"),
        (
            "targets.a.reachable && size(targets) > object.?targets",
            "clusters.a.reachable && size(clusters) > object.?targets",
        ),
        (
            "phases['a-b'].millis < phases.c[\"millis\"]",
            "phases['a-b'].durationMilliseconds < phases.c[\"durationMilliseconds\"]",
        ),
        ("response.?millis == response.json.millis", "response.?durationMilliseconds == response.json.millis"),
        ("'run.passed' != run.passed // run.passed", "'run.passed' != run.succeeded // run.passed"),
        (
            "failure.reason in ['Lost', 'Timeout', 'NameTaken']",
            "failure.reason in ['AttemptLost', 'Timeout', 'AlreadyExists']",
        ),
        (
            "steps.`a-b`.reason != 'Lost' && object.phase == 'Lost'",
            "steps.`a-b`.reason != 'AttemptLost' && object.phase == 'Lost'",
        ),
    ] {
        let spec = upgraded(
            "SoakRun",
            json!({"setup": [{"wait": {"until": old}, "pod": {"args": [format!("é $${{{old}\n}} ${{{old}\n}}")]}}]}),
        );
        assert_eq!(spec["setup"][0]["wait"]["successCondition"], new);
        assert_eq!(spec["setup"][0]["pod"]["args"][0], format!("é $${{{old}\n}} ${{{new}\n}}"));
    }
}

#[test]
fn todays_spec_is_unchanged() {
    let spec = json!({
        "roles": {"rotate": "east"}, "templateRef": {"name": "t"}, "criteria": {},
        "loads": [{"k6": {"script": "`${targets[0]}`"}}],
        "setup": [
            {"wait": {"successCondition": "object.items.all(targets, targets.ready)"}},
            {"apply": {"manifest": {"target": "a", "until": "run.passed", "data": "${targets}"}}},
            {"inject": {"template": {"seed": "${cycle.number}", "target": {"name": "a"}}}},
        ],
    });
    let mut read = spec.clone();
    assert_eq!(upgrade_spec("SoakRun", &mut read), []);
    assert_eq!(read, spec);
}

#[test]
fn warning_has_path_as_written() {
    let mut spec = json!({"run": {"phases": [{"steps": [{"jobTemplate": {"target": "a"}}]}]}});
    let warnings: Vec<String> = upgrade_spec("SoakTemplate", &mut spec).iter().map(ToString::to_string).collect();
    assert_eq!(warnings[0], "spec.run.phases[0].steps[0].jobTemplate.target: `target` was renamed; use `cluster`");
}

#[test]
fn error_names_its_field() {
    let error = parse::<SoakRunSpec>(json!({"serviceAccountName": "s", "targets": [{"name": 1}]})).unwrap_err();
    assert_eq!(error.path().to_string(), "clusters[0].name");
}

#[test]
fn journal_of_helper_is_read() {
    let undo = json!({"type": "Helper", "pod": {}, "node": "n", "containerId": "c", "arguments": [], "atOnce": true});
    let status = json!({"reason": "NoTarget", "journal": [{"target": {}, "undo": undo, "state": "NeverBegan"}]});
    let status: FailureInjectionStatus = serde_json::from_value(status).unwrap();
    assert_eq!((&status.reason, status.journal[0].state), (&Reason::NoMatchingTarget, EntryState::NotInjected));
    assert!(matches!(&status.journal[0].revert, RevertAction::Helper(task) if task.one_shot));
}

#[test]
fn artifacts_of_record_are_read() {
    let mut record = json!(crate::records::samples::record());
    record["phases"][0]["steps"][0]["artifacts"] = json!({
        "folder": "a", "count": 0, "bytes": 0, "files": [], "leftOut": [{"path": "b", "why": "large"}], "moreLeftOut": 2, "lost": "c",
    });
    let record: CycleRecord = serde_json::from_value(record).unwrap();
    let found = record.phases[0].steps[0].artifacts.as_ref().unwrap();
    assert_eq!((&*found.directory, &*found.skipped_files[0].reason), ("a", "large"));
    assert_eq!((found.more_skipped_files, found.problem.as_deref()), (2, Some("c")));
}

#[test]
fn each_old_reason_becomes_known_one() {
    let is_known = |name: &str| !matches!(Reason::from(name), Reason::Other(_));
    for (old, new) in table::REASONS {
        assert!(!is_known(old) && is_known(new), "{old} {new}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_text_is_translated_without_panic(
        text in r#"(\$\{|\}|\[|\]|\(|\)|['"`\\.,?!= é$r]|//|in|run|passed|phases|millis|targets|failure|reason|Lost){0,24}"#
    ) {
        let template = json!({"target": {"labelSelector": text}});
        let mut spec = json!({"setup": [{"wait": {"until": text}, "inject": {"template": template}}]});
        upgrade_spec("SoakRun", &mut spec);
        prop_assert!(spec["setup"][0]["wait"]["successCondition"].is_string());
    }
}
