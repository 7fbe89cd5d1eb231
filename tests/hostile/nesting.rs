//! Input with as many levels as each parser accepts, and with more. A stack overflow would end the whole process, also after each restart.
//!
//! A test has a quarter of the stack that the threads of the operator have.

use serde_json::{Value, json};

use soak_api::SoakRunSpec;
use soak_expr::{Condition, Scope, render_json};
use soak_generator::openapi::{Document, Limits};
use soak_net::{cluster::kubeconfig, networks::Networks};
use soak_plan::Plan;

/// Returns documents with this number of levels, in each style of YAML. The last two are also JSON.
fn nested(levels: usize) -> [String; 4] {
    let block: String = (1..=levels).flat_map(|level| ["\n".into(), " ".repeat(level), "a:".into()]).collect();
    let enclose = |open: &str, close: &str| format!("{}1{}", open.repeat(levels), close.repeat(levels));
    [block + " 1", enclose("{a: ", "}"), enclose("{\"a\": ", "}"), enclose("[", "]")]
}

/// Parses ever deeper documents, and returns the most levels that the parser accepts in all styles.
fn deepest(is_accepted: impl Fn(&str) -> bool) -> usize {
    let accepts = |levels: &usize| nested(*levels).map(|text| is_accepted(&text)) == [true; 4];
    (1..=140).chain([1_000]).filter(accepts).max().unwrap_or_default()
}

#[test]
fn openapi_spec_is_read_up_to_its_limit() {
    let parse = |text: &str| Document::parse(format!("openapi: 3.0.3\nx: {text}").as_bytes(), Limits::OPERATOR).is_ok();
    assert_eq!(deepest(parse), 98);
}

#[tokio::test]
async fn kubeconfig_without_cluster_is_refused_at_each_depth() {
    let networks = Networks::new(Vec::new(), Vec::new());
    for text in (1..=140).flat_map(nested) {
        let config = format!("extensions:\n- name: a\n  extension: {}", text.replace('\n', "\n  "));
        assert!(kubeconfig::read(config.as_bytes(), &networks).await.is_err());
    }
}

#[test]
fn manifest_of_step_is_planned_and_rendered_up_to_its_limit() {
    for levels in 1..=127 {
        let value: Value = serde_json::from_str(&nested(levels)[2]).unwrap();
        assert_eq!(render_json(&value, &Scope::new()).is_ok(), levels <= soak_expr::MAX_VALUE_DEPTH, "{levels}");
        let manifest = json!({"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}, "x": value});
        let phases = json!([{"name": "p", "steps": [{"name": "s", "apply": {"manifest": manifest}}]}]);
        let spec: SoakRunSpec =
            serde_json::from_value(json!({"serviceAccountName": "soak", "cycles": 1, "phases": phases})).unwrap();
        assert_eq!(Plan::parse(&spec).is_ok(), levels + 2 <= soak_expr::MAX_VALUE_DEPTH, "{levels}");
    }
}

#[test]
fn expression_is_evaluated_up_to_its_limit() {
    let scope = Scope::new().with("x", json!(1));
    for (open, close) in [("(", ")"), ("[", "][0]"), ("{'a': ", "}.a"), ("int(", ")"), ("(x == 1 ? ", " : 0)")] {
        let holds = |levels: &usize| {
            let source = format!("{}x{} == 1", open.repeat(*levels), close.repeat(*levels));
            Condition::parse(&source, &scope.variable_names()).is_ok_and(|it| it.evaluate(&scope).is_ok())
        };
        let most = (1..=40).filter(holds).max().unwrap();
        assert!((12..=soak_expr::MAX_DEPTH).contains(&most), "{open}: {most}");
    }
}

/// The main thread has 1 MiB on Windows.
#[test]
fn plugin_reads_files_of_each_depth_with_small_stack() {
    let file = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("nested.yaml");
    for text in [30, 55, 63, 64, 100, 127, 1_000].into_iter().flat_map(nested) {
        std::fs::write(&file, format!("apiVersion: soak.dev/v1alpha1\nkind: SoakRun\nspec: {text}")).unwrap();
        let mut command = std::process::Command::new("sh");
        command.args(["-c", "ulimit -s 1024 && exec \"$0\" validate \"$1\""]).arg(crate::support::plugin_path());
        assert_eq!(command.arg(&file).output().unwrap().status.code(), Some(1), "{text}");
    }
}
