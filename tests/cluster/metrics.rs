//! Health probes, metrics and logs of the operator.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    path::PathBuf,
    process::{Child, Command, Stdio},
    time::Duration,
};

use kube::api::DeleteParams;
use serde_json::{Value, json};

use crate::support::{Namespace, kubeconfig, script, wait_for};
use soak_api::checkpoint::RunPhase;

/// Operator with known ports.
struct MeasuredOperator {
    child: Child,
    metrics: SocketAddr,
    probes: SocketAddr,
    log: PathBuf,
}

impl MeasuredOperator {
    fn start(namespace: &Namespace) -> Self {
        // Dropping the listeners frees the ports, and the kernel doesn't assign them to other processes soon.
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [metrics, probes] = listeners.map(|listener| listener.local_addr().unwrap());
        let log = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("{}.log", namespace.name));
        let child = Command::new(env!("CARGO_BIN_EXE_soak-operator"))
            .args(["--metrics-bind-address", &metrics.to_string(), "--health-probe-bind-address", &probes.to_string()])
            .args(["--watch-namespace", &namespace.name])
            .env("KUBECONFIG", kubeconfig())
            .stdin(Stdio::null())
            .stderr(File::create(&log).unwrap())
            .spawn()
            .unwrap();
        Self { child, metrics, probes, log }
    }

    /// Sends a GET request. Returns the status code, the headers and the body, or `None` if the server is not reachable.
    fn get(&self, path: &str) -> Option<(u16, String, String)> {
        let address = if path == "/metrics" { self.metrics } else { self.probes };
        let mut stream = TcpStream::connect(address).ok()?;
        stream.set_read_timeout(Some(Duration::from_mins(1))).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).ok()?;
        let (head, body) = response.split_once("\r\n\r\n")?;
        Some((head.split(' ').nth(1)?.parse().ok()?, head.to_lowercase(), body.to_owned()))
    }

    /// Returns the value of each series, such as `soak_runs{phase="Failed"}`.
    fn samples(&self) -> BTreeMap<String, f64> {
        let (code, head, body) = self.get("/metrics").unwrap();
        assert_eq!(code, 200);
        assert!(head.contains("content-type: text/plain; version=0.0.4"), "{head}");
        let mut samples = BTreeMap::new();
        for line in body.lines().filter(|line| !line.starts_with("# HELP ") && !line.starts_with("# TYPE ")) {
            let (series, value) = line.rsplit_once(' ').unwrap_or_else(|| panic!("invalid sample: {line}"));
            let value: f64 = value.parse().unwrap_or_else(|_| panic!("invalid value: {line}"));
            assert!(samples.insert(series.to_owned(), value).is_none(), "duplicate series: {line}");
        }
        samples
    }

    fn log_lines(&self) -> Vec<Value> {
        let text = fs::read_to_string(&self.log).unwrap();
        // The last line can be incomplete.
        let complete = text.rfind('\n').map_or("", |end| &text[..end]);
        complete
            .lines()
            .map(|line| serde_json::from_str(line).unwrap_or_else(|_| panic!("invalid JSON: {line}")))
            .collect()
    }
}

impl Drop for MeasuredOperator {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns a run of three cycles. Each cycle outputs its number, and the second cycle fails.
fn spec() -> Value {
    let step = r#"echo "{\"answer\": $SOAK_CYCLE}" > /dev/termination-log; test $SOAK_CYCLE != 2"#;
    json!({"cycles": 3, "phases": [{"name": "work", "steps": [{"name": "one", "pod": script(step)}]}]})
}

#[tokio::test]
async fn probes_metrics_and_logs_describe_run() {
    let namespace = Namespace::create("metrics").await;
    let operator = MeasuredOperator::start(&namespace);
    wait_for("readiness", || async { (operator.get("/readyz")?.0 == 200).then_some(()) }).await;
    assert_eq!(operator.get("/healthz").unwrap().0, 200);
    assert_eq!(operator.get("/nothing").unwrap().0, 404);
    assert!(operator.samples().keys().any(|series| series.starts_with("soak_build_info{")));

    namespace.create_run("measured", spec()).await;
    let run = namespace.wait_until_finished("measured").await;
    assert_eq!(run.status.as_ref().unwrap().phase, RunPhase::Failed);

    let samples = operator.samples();
    let series_of_run = |name: &str, label: &str| {
        // The order of labels is not defined.
        let found = samples.iter().find(|(series, _)| {
            let labels = [format!("namespace=\"{}\"", namespace.name), "run=\"measured\"".into(), label.into()];
            series.starts_with(&format!("{name}{{")) && labels.iter().all(|label| series.contains(label))
        });
        *found.unwrap_or_else(|| panic!("no {name} {label} in {samples:#?}")).1
    };
    let check_value = |name: &str, label: &str, expected: f64| {
        let value = series_of_run(name, label);
        assert!((value - expected).abs() < 1e-9, "{name} {label}: {value}");
    };
    check_value("soak_cycles_total", "outcome=\"Succeeded\"", 2.0);
    check_value("soak_cycles_total", "outcome=\"Failed\"", 1.0);
    check_value("soak_run_current_cycle", "", 3.0);
    check_value("soak_phase_duration_seconds_count", "phase=\"work\"", 2.0);
    check_value("soak_step_output", "output=\"one.answer\"", 3.0);
    let last = &run.status.as_ref().unwrap().recent_cycles[2];
    #[expect(clippy::cast_precision_loss, reason = "an f64 represents these timestamps exactly")]
    let finished = (last.started_at.timestamp_millis() + last.duration_milliseconds) as f64 / 1e3;
    assert!((series_of_run("soak_run_last_success_timestamp_seconds", "") - finished).abs() < 0.01);
    let failures: Vec<_> = samples
        .iter()
        .filter(|(series, value)| series.starts_with("soak_step_failures_total{") && **value > 0.0)
        .collect();
    assert_eq!(failures.len(), 1, "{failures:?}");
    assert!(failures[0].0.contains("kind=\"pod\"") && (failures[0].1 - 1.0).abs() < 1e-9, "{failures:?}");
    assert!(samples["soak_status_writes_total{result=\"ok\"}"] > 5.0);
    assert!(samples["soak_reconcile_duration_seconds_count"] > 5.0);
    wait_for("an update of soak_runs", || async {
        (operator.samples().get("soak_runs{phase=\"Failed\"}") == Some(&1.0)).then_some(())
    })
    .await;

    let lines = operator.log_lines();
    for line in &lines {
        for key in ["timestamp", "level", "target", "message"] {
            assert!(line[key].is_string(), "{line}");
        }
    }
    let changes: Vec<&Value> = lines.iter().filter(|line| line["message"] == "phase changed").collect();
    assert!(changes.iter().any(|line| line["to"] == "Running") && changes.iter().any(|line| line["to"] == "Failed"));
    assert!(changes.iter().all(|line| line["namespace"] == namespace.name.as_str() && line["run"] == "measured"));
    let failed: Vec<&Value> = lines.iter().filter(|line| line["step"] == "one").collect();
    assert_eq!(failed.len(), 1, "{lines:#?}");
    let fields = ["namespace", "run", "cycle", "phase", "step", "attempt"].map(|key| failed[0][key].clone());
    assert_eq!(json!(fields), json!([namespace.name, "measured", 2, "work", "one", 1]));

    namespace.runs().delete("measured", &DeleteParams::background()).await.unwrap();
    wait_for("the removal of the run's series", || async {
        operator.samples().keys().all(|series| !series.contains("run=\"measured\"")).then_some(())
    })
    .await;
    namespace.delete().await;
}
