//! Files and values as users write them.

use std::fs;

use super::{
    start,
    validate::{Checked, validate},
};
use crate::input::manifest;

const RUN: &str = "apiVersion: soak.dev/v1alpha1\nkind: SoakRun\nmetadata:\n  name: shop\nspec:\n  serviceAccountName: soak\n  \
                   phases: [{name: p, steps: [{name: s, sleep: &nap {duration: 1s}}]}]\n  cycles: 10\n";

fn with_file<T>(content: &[u8], read: impl FnOnce(&std::path::Path) -> T) -> T {
    let path = std::env::temp_dir().join(format!("soak-input-{:016x}.yaml", fastrand::u64(..)));
    fs::write(&path, content).unwrap();
    let result = read(&path);
    fs::remove_file(path).unwrap();
    result
}

/// Returns the output of `validate` for a file.
fn check(content: impl AsRef<[u8]>) -> String {
    with_file(content.as_ref(), |path| match manifest::read(&[path.to_owned()]) {
        Ok(manifests) => validate(&manifests, false).iter().map(Checked::lines).collect(),
        Err(error) => error.to_string(),
    })
}

fn object(kind: &str, spec: &str) -> String {
    format!("apiVersion: soak.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: a}}\nspec: {{{spec}}}\n")
}

#[test]
fn merge_key_replaces_earlier_fields_as_in_kubectl() {
    let text = "a: &a {x: 1, z: 1}\nb: &b {x: 2, w: 2}\nmerged: {x: 3, <<: [*a, *b], z: 3}\n";
    assert_eq!(manifest::parse("a", text).unwrap()[0].value["merged"], serde_json::json!({"x": 1, "z": 3, "w": 2}));
}

#[test]
fn files_that_kubectl_accepts_are_valid() {
    let json = serde_json::to_string_pretty(&manifest::parse("a", RUN).unwrap()[0].value).unwrap();
    let utf16 = format!("\u{feff}{}", RUN.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect();
    let steps = (0..30).map(|it| format!("{{name: s{it}, sleep: *nap}}")).collect::<Vec<_>>().join(", ");
    let phases = (0..4).map(|it| format!("{{name: p{it}, steps: [{steps}]}}")).collect::<Vec<_>>().join(", ");
    let files: [(Vec<u8>, usize); 9] = [
        (utf16, 1),
        (format!("\u{feff}{RUN}---\n\u{feff}{RUN}").into(), 2),
        (format!("{json}\n{json}{json}\n").into(), 3),
        (RUN.replace("cycles: 10", "cycles: 1e+06").into(), 1),
        (RUN.replace("cycles: 10", "cycles: 10.0").into(), 1),
        (RUN.replace("}}]}]", &format!("}}}}]}}, {phases}]")).into(), 1),
        (RUN.replace("  name: shop\n", "  name: shop\n  annotations: {description: }\n").into(), 1),
        (format!("{RUN}  cooldown: 1.5h\n  criteria: {{minSuccessRate: 99.9%, confidence: 95 %}}\n").into(), 1),
        (format!("{RUN}  criteria: {{checks: [{{name: c, metric: cycle, statistic: Max, max: 1.5s}}]}}\n").into(), 1),
    ];
    for (content, objects) in files {
        let lines = check(content);
        assert!(lines.lines().count() == objects && lines.lines().all(|it| it.ends_with(": valid")), "{lines}");
    }
    assert!(check(format!("{json}\n{json}")).contains(&format!(":{}: SoakRun", json.lines().count() + 1)));
}

#[test]
fn refusals_name_field_and_cure() {
    let injection = |time: &str| {
        object(
            "FailureInjection",
            &format!("serviceAccountName: a, startAt: '{time}', target: {{name: a}}, podKill: {{}}"),
        )
    };
    let time = "spec.startAt: must be a time with its zone, such as 2027-01-31T22:00:00Z";
    let schedule = "schedule: 0 0 30 2 *, serviceAccountName: a, runTemplate: {spec: {serviceAccountName: a, templateRef: {name: a}}}";
    let slicer = "serviceAccountName: a, duration: 1s, toxiproxy: {url: 'http://a', proxies: [a], type: slicer, attributes: {delay: 1}}";
    let cases: [(Vec<u8>, &str); 15] = [
        ([RUN.as_bytes(), b"# gepr\xfcft\n"].concat(), ":9: the line is not valid UTF-8"),
        (format!("{RUN}  cooldown: '1s'# note\n").into(), ":9: "),
        (object("FailureInjection", slicer).into(), "average_size must be greater than size_variation"),
        (format!("{RUN}  cooldown: 30\n").into(), "spec.cooldown: 30 has no unit; write a duration such as 30s"),
        (
            format!("{RUN}  criteria: {{minSuccessRate: 0.95}}\n").into(),
            "minSuccessRate: must have the type string; write \"0.95\" in quotes",
        ),
        (
            format!("{RUN}  criteria: {{minSuccessRate: '95'}}\n").into(),
            "minSuccessRate: must be a percentage such as 95%",
        ),
        (format!("{RUN}  cycles: 3\n").into(), ":9: duplicate mapping key: cycles; remove one"),
        ([RUN.as_bytes(), b"  rerunToken: gr\xfcn\n"].concat(), ":9: the line is not valid UTF-8"),
        (RUN.replace("soak.dev", "soak.io").into(), "apiVersion: must be one of soak.dev/v1alpha1"),
        (
            RUN.replace("  name: shop\n", "  name: shop\n  labels: {team name: a}\n").into(),
            "metadata.labels: the key \"team name\" must",
        ),
        (injection("2027-01-31T22:00:00").into(), time),
        (injection("2027-01-31 22:00:00Z").into(), time),
        (object("SoakSchedule", schedule).into(), "spec.schedule: the schedule never matches a date"),
        (object("SoakTemplate", "runSpec: {cycles: '2'}").into(), "spec.runSpec.cycles: invalid type"),
        (
            object("SoakTemplate", "parameters: [{name: a, default: 10}], runSpec: {}").into(),
            "default: must have the type string; write \"10\"",
        ),
    ];
    for (content, expected) in cases {
        let lines = check(content);
        assert!(lines.contains(expected), "{expected}: {lines}");
    }
}

#[test]
fn exported_run_can_be_started() {
    let exported = RUN.replace("  name: shop\n", "  name: shop\n  resourceVersion: '123'\n  uid: a\n");
    let run = with_file(exported.as_bytes(), |path| start::from_file(path).unwrap());
    assert_eq!(run["metadata"], serde_json::json!({"name": "shop"}));
}
