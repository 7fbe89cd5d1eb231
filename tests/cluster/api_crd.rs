//! Validation of runs by a real API server: it accepts valid specs, and rejects invalid specs with a message that names the field.

use http::Request;
use kube::client::Body;
use serde_json::{Value, json};

use crate::support::{Namespace, client, install_crds, wait_for};
use soak_manifests::crds;

/// Returns two clusters and these roles.
fn hubs(roles: &Value) -> Value {
    json!({"clusters": [{"name": "hub-a"}, {"name": "hub-b", "kubeconfigSecretRef": {"name": "hub-b"}}], "roles": roles})
}

/// Returns the minimal spec with two clusters whose roles swap.
fn swapping(roles: &Value, policy: &str) -> Value {
    let mut spec = with(hubs(roles));
    spec["roleSwapPolicy"] = policy.into();
    spec
}

/// Returns the smallest valid spec.
fn minimal() -> Value {
    json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "p", "steps": [sleep("a")]}]})
}

fn sleep(name: &str) -> Value {
    json!({"name": name, "sleep": {"duration": "1s"}})
}

/// Returns the minimal spec after a JSON merge patch.
fn with(change: Value) -> Value {
    let mut spec = minimal();
    merge(&mut spec, change);
    spec
}

fn merge(target: &mut Value, change: Value) {
    match (target, change) {
        (Value::Object(target), Value::Object(change)) => {
            for (key, value) in change {
                if value.is_null() {
                    target.remove(&key);
                } else {
                    merge(target.entry(key).or_insert(Value::Null), value);
                }
            }
        }
        (target, change) => *target = change,
    }
}

/// Returns the minimal spec with these steps in its only phase.
fn steps(steps: Value) -> Value {
    let mut spec = minimal();
    spec["phases"][0]["steps"] = steps;
    spec
}

/// Returns the minimal spec with this step only.
fn step(mut body: Value) -> Value {
    body.as_object_mut().unwrap().entry("name").or_insert_with(|| "a".into());
    steps(json!([body]))
}

fn object() -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "x"})
}

fn run(spec: &Value) -> Value {
    json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "tried"}, "spec": spec})
}

/// Sends a request to the API server. Returns its response, or the message of its error.
async fn send(namespace: &Namespace, method: &str, path: &str, content: &str, body: &Value) -> Result<Value, String> {
    let uri = format!("/apis/soak.dev/v1alpha1/namespaces/{}/soakruns{path}", namespace.name);
    let request = Request::builder()
        .method(method)
        .uri(uri)
        .header("content-type", content)
        .body(serde_json::to_vec(body).unwrap())
        .unwrap();
    namespace.client.request(request).await.map_err(|error| match error {
        kube::Error::Api(status) => status.message,
        other => panic!("{other}"),
    })
}

/// Validates a spec with a dry run. Unknown fields are errors.
async fn validate(namespace: &Namespace, spec: &Value) -> Result<Value, String> {
    send(namespace, "POST", "?fieldValidation=Strict&dryRun=All", "application/json", &run(spec)).await
}

async fn check_accepted(specs: &[(&str, Value)]) {
    let namespace = Namespace::create("crd").await;
    for (description, spec) in specs {
        if let Err(message) = validate(&namespace, spec).await {
            panic!("{description} is rejected: {message}");
        }
    }
    namespace.delete().await;
}

/// Checks that the API server rejects each spec with a message that contains the field and the text.
async fn check_rejected(specs: &[(&str, Value, &str, &str)]) {
    let namespace = Namespace::create("crd").await;
    for (description, spec, field, text) in specs {
        match validate(&namespace, spec).await {
            Ok(_) => panic!("{description} is accepted"),
            Err(message) => assert!(message.contains(field) && message.contains(text), "{description}: {message}"),
        }
    }
    namespace.delete().await;
}

#[tokio::test]
async fn valid_specs_are_accepted() {
    let all_fields = json!({
        "timeout": "1m", "pendingTimeout": "30s", "retry": {"limit": 1, "backoff": "0s", "when": "failure.transient"},
        "outputs": [{"name": "x", "value": "1"}], "name": "a", "background": true,
        "pod": {
            "image": "i", "command": ["c"], "args": ["a"], "env": [{"name": "A", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
            "resources": {"limits": {"cpu": 1}}, "files": {"run.sh": "true"}, "outputsFile": "/r", "template": {"spec": {"anything": [1]}},
        },
    });
    check_accepted(&[
        ("the minimum", minimal()),
        ("a duration instead of cycles", with(json!({"cycles": null, "duration": "1h30m"}))),
        ("both", with(json!({"duration": "1d12h"}))),
        ("no failures", with(json!({"failurePolicy": {"maxFailures": 0, "maxConsecutiveFailures": 0}}))),
        ("no records", with(json!({"results": {"retention": {"failed": 0, "succeeded": 0}}}))),
        ("no pause", with(json!({"cooldown": "0s", "ttlAfterFinished": "0s"}))),
        ("empty sections", with(json!({"setup": [], "cleanup": [], "parameters": []}))),
        ("null for unset fields, as in rendered templates", step(json!({"pod": null, "timeout": null, "sleep": {"duration": "1s"}}))),
        ("a pod with every field", steps(json!([all_fields]))),
        ("a pod from a template", step(json!({"pod": {"template": {"spec": {"containers": [{"name": "c", "image": "i"}]}}}}))),
        ("a Job", step(json!({"job": {"spec": {"completions": 2}}}))),
        ("a wait", step(json!({"wait": {"objectRef": object(), "successCondition": "object == null", "failureCondition": "false"}}))),
        ("an apply", step(json!({"apply": {"manifest": {"a": {"b": null}}, "deleteAfter": "Cycle", "force": true}}))),
        ("a merge patch", step(json!({"patch": {"objectRef": object(), "patch": {"metadata": {"labels": {"a": null}}}}}))),
        ("a JSON patch", step(json!({"patch": {"objectRef": object(), "type": "JSON", "patch": [{"op": "remove", "path": "/a"}]}}))),
        ("a scale to a number", step(json!({"scale": {"objectRef": object(), "replicas": 0}}))),
        ("a scale to an expression", step(json!({"scale": {"objectRef": object(), "replicas": "${cycle.number % 3}", "wait": false}}))),
        ("a delete", step(json!({"delete": {"objectRef": object(), "wait": false, "ignoreNotFound": false}}))),
        ("a resource", step(json!({"resource": {"manifest": {}, "successCondition": "true"}}))),
        ("a request", step(json!({"http": {"url": "http://a", "method": "POST", "headers": [{"name": "a", "value": "b"}], "successCondition": "true"}}))),
        ("two clusters that swap roles", swapping(&json!({"primary": "hub-a", "secondary": "hub-b"}), "AfterSuccess")),
        ("roles that stay", with(hubs(&json!({"primary": "hub-a", "secondary": "hub-b", "witness": "hub-b"})))),
        ("a step on another cluster", step(json!({"wait": {"cluster": "primary", "objectRef": object(), "successCondition": "true"}}))),
        ("a mutex and failure rules", with(json!({"mutex": {"name": "hubs"}, "failureRules": [{"when": "failure.exitCode == 3", "class": "Transient"}]}))),
        ("a group", step(json!({"parallel": [sleep("b"), sleep("c")]}))),
        ("equal names in different phases", with(json!({"phases": [{"name": "p", "steps": [sleep("a")]}, {"name": "q", "steps": [sleep("a")]}]}))),
    ])
    .await;
}

#[tokio::test]
async fn run_requires_limit_phases_and_service_account() {
    check_rejected(&[
        ("neither cycles nor duration", with(json!({"cycles": null})), "spec", "cycles or duration is required"),
        ("no phases", with(json!({"phases": []})), "spec", "phases or templateRef is required"),
        ("a phase without steps", steps(json!([])), "spec.phases[0].steps", "at least 1 items"),
        ("no account", with(json!({"serviceAccountName": null})), "spec.serviceAccountName", "Required value"),
        ("an empty account", with(json!({"serviceAccountName": ""})), "spec.serviceAccountName", "at least 1 chars"),
    ])
    .await;
}

#[tokio::test]
async fn roles_refer_to_clusters_and_only_two_roles_swap() {
    let roles = |roles: Value| with(hubs(&roles));
    check_rejected(&[
        (
            "a role without a cluster",
            roles(json!({"primary": "hub-c"})),
            "spec",
            "each role must name one of spec.clusters",
        ),
        ("roles without clusters", with(json!({"roles": {"primary": "hub-a"}})), "spec", "each role must name one of"),
        (
            "a role with a cluster's name",
            roles(json!({"hub-a": "hub-b"})),
            "spec",
            "must not have the name of a cluster",
        ),
        ("an unknown swap policy", swapping(&json!({}), "Daily"), "spec.roleSwapPolicy", "Unsupported value"),
        (
            "three roles that swap",
            swapping(&json!({"a": "hub-a", "b": "hub-b", "c": "hub-b"}), "AfterSuccess"),
            "spec",
            "roleSwapPolicy requires exactly two roles",
        ),
        ("a mutex name with a slash", with(json!({"mutex": {"name": "a/b"}})), "spec.mutex.name", "should match"),
        (
            "an unknown class",
            with(json!({"failureRules": [{"when": "true", "class": "Bad"}]})),
            "spec.failureRules[0].class",
            "Unsupported value",
        ),
    ])
    .await;
}

#[tokio::test]
async fn step_has_exactly_one_action() {
    let one = "must have exactly one of pod, job, wait";
    let nested = json!({"name": "b", "parallel": [sleep("c")]});
    check_rejected(&[
        ("nothing", step(json!({})), "spec.phases[0].steps[0]", one),
        ("nothing but a null", step(json!({"pod": null})), "spec.phases[0].steps[0]", one),
        (
            "two",
            step(json!({"sleep": {"duration": "1s"}, "delete": {"objectRef": object()}})),
            "spec.phases[0].steps[0]",
            one,
        ),
        (
            "a step and a group",
            step(json!({"sleep": {"duration": "1s"}, "parallel": [sleep("b")]})),
            "spec.phases[0].steps[0]",
            one,
        ),
        (
            "two in a setup",
            with(json!({"setup": [{"name": "a", "sleep": {"duration": "1s"}, "pod": {"image": "i"}}]})),
            "spec.setup[0]",
            one,
        ),
        ("none in a cleanup", with(json!({"cleanup": [{"name": "a"}]})), "spec.cleanup[0]", one),
        (
            "an empty member",
            step(json!({"parallel": [sleep("b"), {"name": "c"}]})),
            "spec.phases[0].steps[0].parallel[1]",
            one,
        ),
        ("a group in a group", step(json!({"parallel": [nested]})), "parallel", "unknown field"),
        ("an empty group", step(json!({"parallel": []})), "spec.phases[0].steps[0].parallel", "at least 1 items"),
        (
            "a group in the background",
            step(json!({"background": true, "parallel": [sleep("b")]})),
            "spec.phases[0].steps[0]",
            "background must not be set",
        ),
        (
            "a pod without an image",
            step(json!({"pod": {"args": ["a"]}})),
            "spec.phases[0].steps[0].pod",
            "image or template is required",
        ),
    ])
    .await;
}

#[tokio::test]
async fn out_of_range_numbers_and_durations_are_rejected() {
    let retry = |limit: i64| step(json!({"sleep": {"duration": "1s"}, "retry": {"limit": limit}}));
    let step_time = |field: &str, time: &str| step(json!({"sleep": {"duration": "1s"}, field: time}));
    let mut cases = vec![
        ("no cycles", with(json!({"cycles": 0})), "spec.cycles", "greater than or equal to 1"),
        ("negative cycles", with(json!({"cycles": -1})), "spec.cycles", "greater than or equal to 1"),
        ("too many cycles", with(json!({"cycles": 1_000_001})), "spec.cycles", "less than or equal to 1000000"),
        ("half a cycle", with(json!({"cycles": 1.5})), "spec.cycles", "integer"),
        (
            "negative failures",
            with(json!({"failurePolicy": {"maxFailures": -1}})),
            "spec.failurePolicy.maxFailures",
            "greater than or equal to 0",
        ),
        (
            "negative failures in a row",
            with(json!({"failurePolicy": {"maxConsecutiveFailures": -1}})),
            "maxConsecutiveFailures",
            "greater than or equal to 0",
        ),
        (
            "more records than fit",
            with(json!({"results": {"retention": {"succeeded": 201}}})),
            "spec.results.retention.succeeded",
            "less than or equal to 200",
        ),
        ("no retry", retry(0), "retry.limit", "greater than or equal to 1"),
        ("endless retries", retry(101), "retry.limit", "less than or equal to 100"),
        (
            "negative replicas",
            step(json!({"scale": {"objectRef": object(), "replicas": -1}})),
            "scale.replicas",
            "greater than or equal to 0",
        ),
        (
            "a rate above 1",
            with(json!({"criteria": {"minSuccessRate": "1.1"}})),
            "spec.criteria.minSuccessRate",
            "should match",
        ),
        ("certainty", with(json!({"criteria": {"confidence": "1"}})), "spec.criteria.confidence", "should match"),
        ("no confidence", with(json!({"criteria": {"confidence": "0.0"}})), "spec.criteria.confidence", "should match"),
        ("a duration of 0s", with(json!({"duration": "0s"})), "spec.duration", "must be longer than 0s"),
        ("a duration of 0h0m", with(json!({"duration": "0h0m"})), "spec.duration", "must be longer than 0s"),
        ("a step's timeout of 0s", step_time("timeout", "0s"), "steps[0].timeout", "must be longer than 0s"),
        (
            "a pending timeout of 0ms",
            step_time("pendingTimeout", "0ms"),
            "steps[0].pendingTimeout",
            "must be longer than 0s",
        ),
        (
            "a phase's timeout of 0s",
            with(json!({"phases": [{"name": "p", "timeout": "0s", "steps": [sleep("a")]}]})),
            "spec.phases[0].timeout",
            "longer than 0s",
        ),
    ];
    for field in ["cycleTimeout", "setupTimeout", "cleanupTimeout"] {
        cases.push(("a timeout of 0s", with(json!({field: "0s"})), field, "must be longer than 0s"));
    }
    for malformed in ["", "5", "1w", "-1s", "1.5ms", "1h 2m", "100000s", "1h1h1h1h1h1h"] {
        cases.push(("a malformed cooldown", with(json!({"cooldown": malformed})), "spec.cooldown", "such as 1d12h"));
        cases.push((
            "a malformed sleep",
            step(json!({"sleep": {"duration": malformed}})),
            "sleep.duration",
            "such as 1d12h",
        ));
    }
    check_rejected(&cases).await;
}

#[tokio::test]
async fn invalid_and_duplicate_names_are_rejected() {
    let long = "a".repeat(41);
    let parameter = |name: &str| json!({"name": name, "value": ""});
    let phase = |name: &str| json!({"name": name, "steps": [sleep("a")]});
    check_rejected(&[
        (
            "a long step",
            step(json!({"name": long, "sleep": {"duration": "1s"}})),
            "steps[0].name",
            "may not be more than 40",
        ),
        ("a long phase", with(json!({"phases": [phase(&long)]})), "spec.phases[0].name", "may not be more than 40"),
        (
            "a step in capitals",
            step(json!({"name": "A", "sleep": {"duration": "1s"}})),
            "steps[0].name",
            "should match",
        ),
        (
            "a step with a dot",
            step(json!({"name": "a.b", "sleep": {"duration": "1s"}})),
            "steps[0].name",
            "should match",
        ),
        (
            "a parameter with a dash",
            with(json!({"parameters": [parameter("a-b")]})),
            "spec.parameters[0].name",
            "should match",
        ),
        ("two steps", steps(json!([sleep("a"), sleep("a")])), "steps[1]", "Duplicate value"),
        ("two phases", with(json!({"phases": [phase("p"), phase("p")]})), "spec.phases[1]", "Duplicate value"),
        ("two members", step(json!({"parallel": [sleep("b"), sleep("b")]})), "parallel[1]", "Duplicate value"),
        (
            "two parameters",
            with(json!({"parameters": [parameter("a"), parameter("a")]})),
            "spec.parameters[1]",
            "Duplicate value",
        ),
        (
            "a long expression",
            step(json!({"wait": {"objectRef": object(), "successCondition": "x".repeat(4_097)}})),
            "wait.successCondition",
            "may not be more than 4096",
        ),
        (
            "a long rerun token",
            with(json!({"rerunToken": "r".repeat(64)})),
            "spec.rerunToken",
            "may not be more than 63",
        ),
    ])
    .await;
}

#[tokio::test]
async fn unknown_fields_are_rejected() {
    check_rejected(&[
        ("in the spec", with(json!({"cycle": 3})), "spec.cycle", "unknown field"),
        (
            "in a step",
            step(json!({"timeOut": "1s", "sleep": {"duration": "1s"}})),
            "spec.phases[0].steps[0].timeOut",
            "unknown field",
        ),
        (
            "in a kind",
            step(json!({"sleep": {"duration": "1s", "for": "2s"}})),
            "spec.phases[0].steps[0].sleep.for",
            "unknown field",
        ),
        (
            "in a choice",
            step(json!({"apply": {"manifest": {}, "deleteAfter": "Now"}})),
            "apply.deleteAfter",
            "supported values: \"Phase\", \"Cycle\"",
        ),
    ])
    .await;
}

#[tokio::test]
async fn spec_changes_require_new_rerun_token() {
    let namespace = Namespace::create("crd").await;
    let two = || json!([sleep("a"), sleep("b")]);
    let reversed = || json!([sleep("b"), sleep("a")]);
    let phase = |name: &str, steps: Value| json!({"name": name, "steps": steps});
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "c"});
    // The schema does not cover the patch.
    let patch = |n: &str| json!({"name": "n", "patch": {"objectRef": config, "patch": {"data": {"n": n}}}});
    let spec = with(json!({
        "phases": [phase("p", two()), phase("q", two())], "setup": two(),
        "cleanup": [{"name": "g", "parallel": two()}, patch("1")],
        "parameters": [{"name": "x", "value": "1"}, {"name": "y", "value": "2"}],
    }));
    send(&namespace, "POST", "", "application/json", &run(&spec)).await.unwrap();
    let patched = async |change: Value| {
        send(
            &namespace,
            "PATCH",
            "/tried?dryRun=All&fieldValidation=Strict",
            "application/merge-patch+json",
            &json!({"spec": change}),
        )
        .await
    };
    // The API server enforces a new policy after a delay.
    wait_for("enforcement of the policy", || async { patched(json!({"cycles": 2})).await.err() }).await;
    for change in [
        json!({"suspend": true}),
        json!({"abort": true}),
        json!({"ttlAfterFinished": "1h"}),
        json!({"dryRun": false, "cooldown": null, "monitors": []}),
        json!({"rerunToken": "2"}),
    ] {
        patched(change.clone()).await.unwrap_or_else(|message| panic!("{change} is rejected:  {message}"));
    }
    for change in [
        json!({"serviceAccountName": "other"}),
        json!({"cycles": 2}),
        json!({"cycles": null, "duration": "1h"}),
        json!({"duration": "1h"}),
        json!({"cooldown": "1s"}),
        json!({"cycleTimeout": "1h"}),
        json!({"setupTimeout": "1h"}),
        json!({"cleanupTimeout": "1h"}),
        json!({"failurePolicy": {"stopOnFailure": true}}),
        json!({"criteria": {"minSuccessRate": "0.5"}}),
        json!({"results": {"retention": {"failed": 1}}}),
        json!({"suspendedTimePolicy": "Exclude"}),
        json!({"clusters": [{"name": "hub-a"}]}),
        json!({"mutex": {"name": "hubs"}}),
        json!({"failureRules": [{"when": "true", "class": "Timeout"}]}),
        json!({"dryRun": true}),
        json!({"parameters": [{"name": "x", "value": "1"}, {"name": "y", "value": "3"}]}),
        json!({"parameters": [{"name": "y", "value": "2"}, {"name": "x", "value": "1"}]}),
        json!({"setup": null}),
        json!({"setup": reversed()}),
        json!({"cleanup": [{"name": "g", "parallel": reversed()}, patch("1")]}),
        json!({"cleanup": [{"name": "g", "parallel": two()}, patch("2")]}),
        json!({"phases": [phase("p", two())]}),
        json!({"phases": [phase("q", two()), phase("p", two())]}),
        json!({"phases": [phase("p", two()), phase("q", reversed())]}),
    ] {
        let message = patched(change.clone()).await.expect_err(&format!("{change} is accepted"));
        let fields: Vec<String> = change.as_object().unwrap().keys().map(|field| format!("spec.{field}")).collect();
        assert!(message.contains(&format!("{}: ", fields.join(", "))), "{fields:?} in {message}");
        assert!(message.contains("only suspend, resumeToken, abort and ttlAfterFinished can be changed"), "{message}");
        let mut rerun = change;
        rerun["rerunToken"] = "2".into();
        patched(rerun.clone()).await.unwrap_or_else(|message| panic!("{rerun} is rejected:  {message}"));
    }
    namespace.delete().await;
}

#[tokio::test]
async fn largest_spec_can_be_suspended() {
    let namespace = Namespace::create("crd").await;
    let text = "x".repeat(3_000);
    let steps: Vec<Value> =
        (0..32).map(|step| json!({"name": format!("s{step}"), "pod": {"image": "i", "args": [text]}})).collect();
    let phases: Vec<Value> = (0..8).map(|phase| json!({"name": format!("p{phase}"), "steps": steps})).collect();
    send(&namespace, "POST", "", "application/json", &run(&with(json!({"phases": phases})))).await.unwrap();
    // The cost of the rule that compares all fields is limited.
    let suspend = json!({"spec": {"suspend": true}});
    send(&namespace, "PATCH", "/tried", "application/merge-patch+json", &suspend).await.unwrap();
    namespace.delete().await;
}

#[tokio::test]
async fn status_is_subresource() {
    let namespace = Namespace::create("crd").await;
    let mut object = run(&minimal());
    object["status"] = json!({"phase": "Succeeded"});
    let created = send(&namespace, "POST", "", "application/json", &object).await.unwrap();
    assert!(created.get("status").is_none(), "the status was created: {created}");
    let change = json!({"spec": {"suspend": true}, "status": {"phase": "Running"}});
    let changed = send(&namespace, "PATCH", "/tried/status", "application/merge-patch+json", &change).await.unwrap();
    assert_eq!((&changed["status"]["phase"], changed["spec"].get("suspend")), (&json!("Running"), None));
    assert_eq!(changed["metadata"]["generation"], 1, "a status update does not change the generation");
    namespace.delete().await;
}

#[tokio::test]
async fn kubectl_shows_printer_columns_and_short_name() {
    let namespace = Namespace::create("crd").await;
    send(&namespace, "POST", "", "application/json", &run(&minimal())).await.unwrap();
    let status = json!({"status": {
        "phase": "Running", "progress": "12/20", "currentStep": "13 activation/restore", "reason": "Running",
        "cycles": {"completed": 12, "succeeded": 11, "failed": 1, "inconclusive": 0, "consecutiveFailures": 0},
    }});
    send(&namespace, "PATCH", "/tried/status", "application/merge-patch+json", &status).await.unwrap();
    let request = Request::get(format!("/apis/soak.dev/v1alpha1/namespaces/{}/soakruns", namespace.name))
        .header("accept", "application/json;as=Table;v=v1;g=meta.k8s.io")
        .body(Vec::new())
        .unwrap();
    let table: Value = namespace.client.request(request).await.unwrap();
    let columns: Vec<(&str, i64)> = table["columnDefinitions"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| (it["name"].as_str().unwrap(), it["priority"].as_i64().unwrap()))
        .collect();
    let expected = [
        ("Name", 0),
        ("Phase", 0),
        ("Cycles", 0),
        ("Succeeded", 0),
        ("Failed", 0),
        ("Current Step", 0),
        ("Reason", 0),
        ("Success Rate", 1),
        ("Alerts", 1),
        ("Message", 1),
        ("Age", 0),
    ];
    assert_eq!(columns, expected);
    let cells = table["rows"][0]["cells"].as_array().unwrap();
    assert_eq!(
        cells[..7],
        [
            json!("tried"),
            json!("Running"),
            json!("12/20"),
            json!(11),
            json!(1),
            json!("13 activation/restore"),
            json!("Running")
        ]
    );

    let request = Request::get("/apis/soak.dev/v1alpha1").body(Vec::new()).unwrap();
    let resources: Value = namespace.client.request(request).await.unwrap();
    let resource =
        |name: &str| resources["resources"].as_array().unwrap().iter().find(|it| it["name"] == name).unwrap().clone();
    assert_eq!(
        (&resource("soakruns")["shortNames"], &resource("soakruns")["categories"]),
        (&json!(["sr"]), &json!(["soak"]))
    );
    assert_eq!(resource("soakruns/status")["kind"], "SoakRun");
    namespace.delete().await;
}

#[tokio::test]
async fn crds_fit_client_side_apply_and_cause_no_warnings() {
    let client = client().await;
    install_crds(&client).await;
    for mut crd in crds() {
        let text = crd.to_string();
        // Client-side apply copies the whole object into an annotation.
        let name = crd["metadata"]["name"].as_str().unwrap().to_owned();
        crd["metadata"]["annotations"] = json!({"kubectl.kubernetes.io/last-applied-configuration": text});
        let request = Request::patch(format!(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}?dryRun=All&fieldValidation=Strict"
        ))
        .header("content-type", "application/merge-patch+json")
        .body(Body::from(crd.to_string().into_bytes()))
        .unwrap();
        let response = client.send(request).await.unwrap();
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers().get("warning"), None, "installing the CRD causes a warning");
    }
}

/// Helm applies the policy again if kubectl has installed it.
#[tokio::test]
async fn rare_second_field_manager_applies_admission_policy_without_conflict() {
    let client = client().await;
    install_crds(&client).await;
    for (object, plural) in
        soak_manifests::admission().iter().zip(["validatingadmissionpolicies", "validatingadmissionpolicybindings"])
    {
        let name = object["metadata"]["name"].as_str().unwrap();
        let request = Request::patch(format!(
            "/apis/admissionregistration.k8s.io/v1/{plural}/{name}?dryRun=All&fieldManager=second"
        ))
        .header("content-type", "application/apply-patch+yaml")
        .body(object.to_string().into_bytes())
        .unwrap();
        client.request::<Value>(request).await.unwrap();
    }
}
