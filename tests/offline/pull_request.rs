//! Scripts of the workflow for pull requests, with stand-ins for `gh` and `kubectl`. The scripts need jq.

use std::{
    env, fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use serde_json::{Value, json};

const WORKFLOW: &str = include_str!("../../integrations/ci/pull-request.yaml");
const MARKER: &str = "<!-- soak shop/deployment/app -->";
const BOT: &str = "github-actions[bot]";
/// Serves the comments from a file, with one on each page. `gh api` is Bash with the script `api`.
const GH: &str = r#"
    set -eu
    edit() { jq --slurpfile new "$6" --arg url "$4" "$filter" comments.json >next.json && mv next.json comments.json; }
    case $* in
      */pulls/7) echo '{"head": {"sha": "4f2a"}}' ;;
      --paginate*/issues/7/comments*) jq '.[] | [.]' comments.json ;;
      *POST*/7/comments*) filter='. + [$new[0] + {id: length, user: {login: "github-actions[bot]"}}]' edit "$@" ;;
      *PATCH*/issues/comments/*) filter='.[$url | split("/")[-1] | tonumber] += $new[0]' edit "$@" ;;
      *) exit 1 ;;
    esac
"#;
/// Writes a report if the run has a phase. `kubectl soak` is Bash with the script `soak`.
const KUBECTL: &str = r#"
    echo "$*"
    if [[ -n $PHASE ]]; then
      mkdir soak-report
      echo "{\"verdict\": {\"phase\": \"$PHASE\"}}" >soak-report/summary.json
      seq --format 'finding %g' "$FINDINGS" >soak-report/report.md
    fi
    exit "$CODE"
"#;

/// Pull request whose comments are in a directory.
struct PullRequest(PathBuf);

impl PullRequest {
    fn new(name: &str, comments: &Value) -> Self {
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("pull-request-{name}"));
        let _ = fs::remove_dir_all(&directory);
        fs::create_dir_all(&directory).unwrap();
        // Linux can refuse to execute a file that one thread has written while another one starts a process.
        for (program, command, script) in [("gh", "api", GH), ("kubectl", "soak", KUBECTL)] {
            symlink("/bin/bash", directory.join(program)).unwrap();
            fs::write(directory.join(command), script).unwrap();
        }
        fs::write(directory.join("comments.json"), comments.to_string()).unwrap();
        Self(directory)
    }

    /// Runs the script of a step as GitHub does.
    fn step(&self, name: &str, variables: &[(&str, &str)]) -> Output {
        let workflow: Value = serde_yaml_ng::from_str(WORKFLOW).unwrap();
        let step = workflow["jobs"]["gate"]["steps"].as_array().unwrap().iter().find(|it| it["name"] == name).unwrap();
        let script = step["run"].as_str().unwrap();
        assert!(!script.contains("${{"), "{name} has an expression in its script");
        Command::new("bash")
            .args(["-eo", "pipefail", "-c", script])
            .current_dir(&self.0)
            .env("PATH", format!("{}:{}", self.0.display(), env::var("PATH").unwrap()))
            .env("RUNNER_TEMP", &self.0)
            .envs([("SOAK_NAMESPACE", "shop"), ("SOAK_WORKLOAD", "deployment/app"), ("SOAK_IMAGE", "shop:4f2a")])
            .envs([("SOAK_FAULTS", "all"), ("SOAK_OPTIONS", "--rate 5"), ("COMMIT", "4f2a"), ("PULL_REQUEST", "7")])
            .envs(variables.iter().copied())
            .output()
            .unwrap()
    }

    /// Runs a test that ends in a run phase, and checks its arguments and its exit code.
    fn test(&self, phase: &str, code: i32, findings: &str) {
        let output = self
            .step("Test the image", &[("PHASE", phase), ("CODE", code.to_string().as_str()), ("FINDINGS", findings)]);
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        let log = String::from_utf8(output.stdout).unwrap();
        assert!(log.starts_with("::stop-commands::") && log.ends_with(" --rate 5\n"), "{log}");
        assert!(log.contains("test deployment/app --namespace shop --new-image shop:4f2a --faults all --yes"), "{log}");
    }

    /// Runs a step that comments, and returns the bodies of all comments.
    fn comment(&self, name: &str, variables: &[(&str, &str)]) -> Vec<String> {
        let output = self.step(name, variables);
        assert!(output.status.success(), "{output:?}");
        let comments: Vec<Value> = serde_json::from_slice(&fs::read(self.0.join("comments.json")).unwrap()).unwrap();
        comments.iter().map(|it| it["body"].as_str().unwrap().to_owned()).collect()
    }

    fn publish(&self, outcome: &str) -> Vec<String> {
        self.comment("Publish the verdict", &[("OUTCOME", outcome)])
    }
}

#[test]
fn each_job_replaces_verdict_in_same_comment() {
    let pull_request = PullRequest::new("verdicts", &json!([]));
    let cases = [
        ("Succeeded", 0, "success", "Succeeded"),
        ("", 1, "failure", "No verdict"),
        ("Failed", 3, "failure", "Failed"),
        ("Inconclusive", 4, "failure", "Inconclusive"),
        ("Aborted", 4, "cancelled", "Canceled"),
    ];
    for (phase, code, outcome, verdict) in cases {
        let _ = fs::remove_dir_all(pull_request.0.join("soak-report"));
        let comments = pull_request.comment("Replace the previous verdict", &[("OUTCOME", "pending")]);
        assert!(comments.len() == 1 && comments[0].contains("Running"), "{comments:?}");
        pull_request.test(phase, code, "1");
        let [body] = <[String; 1]>::try_from(pull_request.publish(outcome)).unwrap();
        assert!([MARKER, verdict, "Commit: 4f2a", "`shop:4f2a`"].into_iter().all(|it| body.contains(it)), "{body}");
        assert_eq!(body.contains("finding 1"), !phase.is_empty(), "{body}");
    }
}

#[test]
fn comments_of_other_users_and_workloads_remain() {
    let other = "<!-- soak shop/deployment/app-2 -->";
    let comments = json!([
        {"id": 0, "user": {"login": "user"}, "body": MARKER},
        {"id": 1, "user": {"login": BOT}, "body": other},
    ]);
    let pull_request = PullRequest::new("others", &comments);
    for (outcome, verdict) in [("success", "Succeeded"), ("skipped", "No verdict")] {
        let [first, second, own] = <[String; 3]>::try_from(pull_request.publish(outcome)).unwrap();
        assert_eq!([first, second], [MARKER, other]);
        assert!(own.contains(verdict), "{own}");
    }
}

#[test]
fn job_of_earlier_commit_publishes_no_success() {
    let pull_request = PullRequest::new("outdated", &json!([]));
    pull_request.test("Succeeded", 0, "1");
    let body = pull_request.comment("Publish the verdict", &[("OUTCOME", "success"), ("COMMIT", "1b3c")]).remove(0);
    assert!(body.contains("Outdated") && !body.contains("Succeeded") && !body.contains("finding"), "{body}");
}

#[test]
fn long_report_is_cut_to_size_of_comment() {
    let pull_request = PullRequest::new("long", &json!([]));
    pull_request.test("Failed", 3, "20000");
    let body = pull_request.publish("failure").remove(0);
    assert!((60_000..=65_536).contains(&body.chars().count()) && body.contains("cut off"));
}
