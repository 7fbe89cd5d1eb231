//! Tests of validation errors and of the digest of a spec.

use super::{world::parse, *};

/// Returns a pod step with an image.
fn step(name: &str, image: &str) -> Value {
    json!({"name": name, "pod": {"image": image}})
}

#[test]
fn error_of_http_request_or_ready_condition_names_field() {
    for (spec, path, problem) in [
        (
            spec_with_steps(json!([{"name": "s", "http": {"url": "shop.shop.svc/healthz"}}])),
            "spec.phases[0].steps[0].http.url",
            "must start with http:// or https://",
        ),
        (
            spec_with_steps(
                json!([{"name": "s", "http": {"url": "http://shop", "service": {"name": "shop", "port": 80}}}]),
            ),
            "spec.phases[0].steps[0].http.url",
            "exactly one of url and service is required",
        ),
        (
            spec_with_steps(json!([{"name": "s", "http": {"service": {"name": "shop", "port": 80, "path": "/../x"}}}])),
            "spec.phases[0].steps[0].http.service.path",
            "must start with /",
        ),
        (
            spec_with_steps(json!([{"name": "s", "http": {"url": "http://shop", "cluster": "hub"}}])),
            "spec.phases[0].steps[0].http.cluster",
            "requires service",
        ),
        (
            json!({"monitors": [{"name": "m", "http": {"service": {"name": "shop", "port": 0}}}]}),
            "spec.monitors[0].http.service.port",
            "must be a number from 1 to 65535, or a port name",
        ),
        (
            spec_with_steps(json!([{"name": "s", "readyCondition": "true", "job": {"spec": {}}}])),
            "spec.phases[0].steps[0].readyCondition",
            "requires background: true",
        ),
        (
            spec_with_steps(
                json!([{"name": "s", "background": true, "readyCondition": "true", "pod": {"image": "x"}}]),
            ),
            "spec.phases[0].steps[0].readyCondition",
            "set the readinessProbe",
        ),
        (
            spec_with_steps(
                json!([{"name": "s", "background": true, "readyCondition": "objekt.a", "job": {"spec": {}}}]),
            ),
            "spec.phases[0].steps[0].readyCondition",
            "objekt",
        ),
    ] {
        let error = parse(spec).unwrap_err();
        assert_eq!(error.path, path, "{error}");
        assert!(error.problem.contains(problem), "{error}");
    }
}

#[test]
fn invalid_spec_error_names_field() {
    const CONDITION: &str = "spec.phases[0].steps[0].wait.successCondition";
    const IMAGE: &str = "spec.phases[0].steps[0].pod.image";
    let until = |text: &str| {
        let reference = json!({"apiVersion": "v1", "kind": "Pod", "name": "x"});
        spec_with_steps(json!([{"name": "w", "wait": {"objectRef": reference, "successCondition": text}}]))
    };
    let parameters = |a: &str, b: &str| json!({"parameters": [{"name": "a", "value": a}, {"name": "b", "value": b}]});
    let artifacts = json!({"name": "s", "pod": {"image": "x", "artifacts": {}}});
    let outputs = json!({"name": "s", "pod": {"image": "x"}, "outputs": [{"name": "o", "value": "1"}]});
    let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"});
    let args = json!({"name": "a", "pod": {"image": "x", "args": ["${steps.b.state}", "${steps.c.state}"]}});
    for (spec, path, problem) in [
        (until("object.status.phase =="), CONDITION, ""),
        (until("1 + 1"), CONDITION, "bool"),
        (until("objekt.status == 'x'"), CONDITION, "objekt"),
        (
            spec_with_steps(json!([step("s", "${params.nowhere}")])),
            IMAGE,
            "params.nowhere: no such parameter in spec.parameters (available: none)",
        ),
        (
            json!({"parameters": [{"name": "a", "value": "1"}], "setup": [step("s", "${params.b}")]}),
            "spec.setup[0].pod.image",
            "(available: a)",
        ),
        (
            spec_with_steps(json!([{"name": "s", "scale": {"objectRef": object, "replicas": "two"}}])),
            "spec.phases[0].steps[0].scale.replicas",
            "must be a whole number",
        ),
        (
            spec_with_steps(json!([{"name": "s", "timeout": "5s", "sleep": {"duration": "10s"}}])),
            "spec.phases[0].steps[0].timeout",
            "must not be shorter than the duration of the step, which is 10s",
        ),
        (
            json!({"notifications": {"secretName": "chat", "body": {"text": "${notification.txt}"}}}),
            "spec.notifications.body.text",
            "notification.txt: no such field",
        ),
        (
            json!({"notifications": {"secretName": "chat", "body": {"text": ["${steps.say.state}"]}}}),
            "spec.notifications.body.text[0]",
            "steps",
        ),
        (
            json!({"notifications": {"secretName": "alerts", "type": "Alertmanager", "body": {}}}),
            "spec.notifications.body",
            "must not be set for Alertmanager",
        ),
        (json!({"cycles": null}), "spec.cycles", "cycles or duration is required"),
        (json!({"phases": []}), "spec.phases", "at least one phase is required"),
        (spec_with_steps(json!([pod("s"), pod("s")])), "spec.phases[0].steps", "the name s must be unique"),
        (
            spec_with_steps(json!([step("a", "${steps.b.outputs.x}"), pod("b")])),
            IMAGE,
            "no such step runs before this one",
        ),
        (
            spec_with_steps(json!([outputs])),
            "spec.phases[0].steps[0].outputs[0].value",
            "pods write their outputs themselves",
        ),
        (
            spec_with_steps(json!([pod("b"), args])),
            "spec.phases[0].steps[1].pod.args[1]",
            "steps.c: no such step runs before this one (available: b)",
        ),
        (
            json!({"phases": [
                {"name": "one", "steps": [pod("s")]},
                {"name": "two", "steps": [step("s", "${phases.one.outcome}${phases.two.outcome}")]},
            ]}),
            "spec.phases[1].steps[0].pod.image",
            "phases.two: no such phase runs before this one (available: one)",
        ),
        (spec_with_steps(json!([{"name": "s"}])), "spec.phases[0].steps[0]", "exactly one of"),
        (
            spec_with_steps(json!([{"name": "g", "parallel": [artifacts]}])),
            "spec.phases[0].steps[0].parallel[0].pod.artifacts",
            "set spec.results.objectStore",
        ),
        (parameters("${params.b}", "${params.a}"), "spec.parameters[0].value", "a -> b -> a"),
        (parameters("${params.c}", ""), "spec.parameters", "does not exist"),
        (json!({"phases": phases(&[("setup", &["s"])])}), "spec.phases[0].name", "use another name"),
    ] {
        let error = parse(spec).unwrap_err();
        assert_eq!(error.path, path, "{error}");
        assert!(error.problem.contains(problem), "{error}");
    }
    let retry = json!({"limit": 1, "when": "failure"});
    parse(json!({"phases": [{"name": "p", "retry": retry, "steps": [pod("s")]}]})).unwrap();
}

#[test]
fn invalid_reference_is_found_before_run_starts() {
    for (over, path, problem) in [
        (
            json!({"cleanup": [{"name": "s", "pod": {"image": "${steps.say.state}"}}]}),
            "spec.cleanup[0].pod.image",
            "steps.say: no such step runs before this one (available: none)",
        ),
        (
            json!({
                "phases": [{"name": "p", "steps": [{"name": "a", "pod": {"image": "x"}}]}],
                "cleanup": [{"name": "s", "pod": {"image": "${steps.a.state}"}}],
            }),
            "spec.cleanup[0].pod.image",
            "steps.a: no such step runs before this one (available: none)",
        ),
        (
            spec_with_pod("s", json!({"retry": {"limit": 1, "when": "failure.reasn == 'a'"}})),
            "spec.phases[0].steps[0].retry.when",
            "failure.reasn: no such field (available: reason, ",
        ),
    ] {
        let error = parse(over).unwrap_err();
        assert_eq!(error.path, path, "{error}");
        assert!(error.problem.contains(problem), "{error}");
    }
}

#[test]
fn parameter_can_use_other_parameter() {
    let plan = parse(json!({"parameters": [
        {"name": "image", "value": "${params.registry}/soak:1"},
        {"name": "registry", "value": "localhost"},
    ]}))
    .unwrap();
    assert_eq!(plan.parameters["image"], "localhost/soak:1");
}

#[test]
fn digest_ignores_fields_that_can_change_during_attempt() {
    let digest = |spec: Value| parse(spec).unwrap().digest;
    let base = digest(json!({}));
    let free = json!({"suspend": true, "abort": true, "rerunToken": "2", "ttlAfterFinished": "1h"});
    assert_eq!(digest(free), base);
    for bound in [json!({"cycles": 2}), json!({"cooldown": "1s"}), spec_with_steps(json!([step("say", "y")]))] {
        assert_ne!(digest(bound), base);
    }
    let http = |headers: [&Value; 2]| json!([{"name": "h", "http": {"url": "http://x", "headers": headers}}]);
    let (one, two) = (json!({"name": "a", "value": "1"}), json!({"name": "b", "value": "2"}));
    let reordered = digest(spec_with_steps(http([&two, &one])));
    assert_eq!(digest(spec_with_steps(http([&one, &two]))), reordered, "the order of headers does not matter");
}

#[test]
fn spec_has_at_most_256_steps() {
    let phase = |index: usize, count: usize| {
        let steps: Vec<Value> =
            (0..count).map(|step| json!({"name": format!("s{step}"), "sleep": {"duration": "1s"}})).collect();
        json!({"name": format!("p{index}"), "steps": steps})
    };
    let injection = json!({"name": "fault", "phase": "p0", "template": {}});
    let pair = json!({"name": "pair", "parallel": [
        {"name": "a", "sleep": {"duration": "1s"}}, {"name": "b", "sleep": {"duration": "1s"}},
    ]});
    for (over, count) in [
        (json!({}), 255),
        (json!({"injections": [injection]}), 256),
        (json!({"cleanup": [pair]}), 257),
        (json!({"setup": [pair]}), 257),
        (json!({"setup": [pair], "injections": [injection]}), 258),
    ] {
        let mut spec = over;
        spec["phases"] = (0..8).map(|index| phase(index, if index == 7 { 31 } else { 32 })).collect();
        match parse(spec) {
            Ok(_) => assert!(count <= 256, "{count} steps were accepted"),
            Err(error) => {
                assert_eq!(error.path, "spec.phases");
                assert!(error.problem.ends_with(&format!("but has {count}")), "{error}");
            }
        }
    }
}

/// A template can have any number of parameters, and each one can repeat another one many times.
#[test]
fn number_and_total_length_of_parameters_are_limited() {
    let chain = |count: usize, value: &dyn Fn(usize) -> String| {
        let parameter = |index: usize| json!({"name": format!("p{index}"), "value": value(index)});
        parse(json!({"parameters": (0..count).map(parameter).collect::<Vec<_>>()})).map(|plan| plan.memory)
    };
    let reference = |index: usize| if index == 63 { "x".to_owned() } else { format!("${{params.p{}}}", index + 1) };
    assert!(chain(64, &reference).is_ok());
    let error = chain(7_000, &reference).unwrap_err();
    assert_eq!(error.to_string(), "spec.parameters: must have at most 64 items, but has 7000");
    let doubled = |index: usize| match index {
        0 => "x".repeat(16_384),
        _ => format!("${{params.p{0}}}${{params.p{0}}}", index - 1),
    };
    assert!(chain(4, &doubled).unwrap() > 1_900_000, "the parameters count towards the memory of the run");
    let error = chain(5, &doubled).unwrap_err();
    assert!(error.problem.contains("together must have at most 262144 bytes"), "{error}");
}

#[test]
fn unknown_field_in_template_of_injection_is_rejected() {
    let template = json!({"podKill": {"forced": true}});
    let phases = json!([{"name": "work", "steps": [step("s", "x")]}]);
    for (spec, path) in [
        (spec_with_steps(json!([{"name": "s", "inject": {"template": template}}])), "spec.phases[0].steps[0].inject"),
        (
            json!({"phases": phases, "injections": [{"name": "i", "phase": "work", "template": template}]}),
            "spec.injections[0]",
        ),
    ] {
        let error = parse(spec).map(drop).unwrap_err();
        assert_eq!(error.path, format!("{path}.template.podKill.forced"));
        assert!(error.problem.starts_with("unknown field"), "{error}");
    }
}
