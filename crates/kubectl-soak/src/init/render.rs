//! YAML of a generated soak.

use minijinja::{Environment, context, syntax::SyntaxConfig, value::Serde};
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    Design, dependencies,
    faults::{Fault, Faults},
    timetable::{PAUSE_SECONDS, RECONNECT_SECONDS, WARM_UP_SECONDS},
};
use crate::access::scalar;
use soak_api::{Duration, format, spec::load::MAX_CONNECTION_RATE, text};
use soak_plan::permissions::referenced_secrets;

/// Maximum number of pods that get the faults of a cycle. The doses of many pods would add up in a shared database.
pub(super) const MAX_TARGETS: u64 = 4;
/// Lowest rate at which a minute has enough requests for the 99th percentile.
const MIN_RATE_FOR_P99: u32 = 5;
/// Time for slow rollouts, after which the old image returns even if its run hangs.
const RELEASE_MARGIN_SECONDS: u64 = 7_200;
/// Time after which a Service sends requests to a ready pod, and after which the clients of a headless one do, in seconds.
const ENDPOINT_SECONDS: u64 = 5;
const HEADLESS_SECONDS: u64 = 40;
const MEBIBYTE: f64 = 1_048_576.0;

/// Returns the run or the schedule.
pub(super) fn manifest(design: &Design<'_>) -> Result<String, minijinja::Error> {
    let Design { workload, shape, name, rate, traffic, script, release, faults, times } = design;
    let serve = times.serve_seconds + times.rest_seconds;
    // Without an inspector, a pod may grow by a twentieth of its limit. Less is often a warm-up.
    let growth = workload.memory_limit().map_or(8.0 * MEBIBYTE, |limit| (limit / 20.0).max(4.0 * MEBIBYTE));
    let per_hour = (growth / Duration::from_secs(serve).as_std().as_secs_f64() * 3_600.0 / MEBIBYTE).ceil();
    let lifetime = serve + if release.is_some() { WARM_UP_SECONDS } else { 0 };
    let omitted: usize = traffic.iter().flat_map(|traffic| traffic.omissions.values()).map(Vec::len).sum();
    let operations = (omitted > 0).then(|| format!("{omitted} of the operations of the API (the manifest lists them)"));
    let settle = match design.rollout_outage() {
        None => 0,
        Some(_) if design.is_headless() => HEADLESS_SECONDS,
        Some(_) => ENDPOINT_SECONDS,
    };
    let owner = flow(&json!(workload.owner()));
    let environment = environment()?;
    let values = context! {
        name,
        namespace => &workload.namespace,
        schedule => shape.schedule.clone(),
        duration => Duration::from_secs(times.total_seconds).to_string(),
        cycles => times.cycles,
        faults => !faults.repeated.is_empty(),
        fault_phases => minijinja::Value::from(Serde(fault_phases(faults))),
        rest => (times.rest_seconds > 0).then(|| Duration::from_secs(times.rest_seconds).to_string()),
        reconnect => Duration::from_secs(RECONNECT_SECONDS).to_string(),
        not_tested => faults.omitted.iter().chain(&operations).chain(&design.untested_parts()).map(|part| text::cut(part, text::MESSAGE)).collect::<Vec<_>>(),
        network_mode => workload.network_mode.to_string(),
        targets => MAX_TARGETS,
        targets_all => workload.replicas() <= MAX_TARGETS,
        calm => Duration::from_secs(times.calm_end.seconds).to_string(),
        is_calm_optional => times.calm_end.is_optional,
        pause => Duration::from_secs(PAUSE_SECONDS).to_string(),
        release => minijinja::Value::from(Serde(release)),
        warm_up => Duration::from_secs(WARM_UP_SECONDS - settle).to_string(),
        release_limit => Duration::from_secs(2 * times.total_seconds + RELEASE_MARGIN_SECONDS).to_string(),
        token => minijinja::Value::from(Serde(&shape.token_from)),
        secret_headers => minijinja::Value::from(Serde(&shape.header_from)),
        ignore => shape.ignore.clone(),
        ignore_log => shape.ignore_log.clone(),
        stops_on_finding => shape.test.as_ref().is_some_and(|test| test.stops_on_finding),
        has_load => design.has_load(),
        rate => *rate,
        connection_lifetime => if *rate <= MAX_CONNECTION_RATE / 2 { "1ms" } else { "1s" },
        workers => design.workers(),
        percentile => if *rate >= MIN_RATE_FOR_P99 { "P99" } else { "P90" },
        traffic => minijinja::Value::from(Serde(traffic.as_ref().ok())),
        script => minijinja::Value::from(Serde(script)),
        dependencies => minijinja::Value::from(Serde(dependencies::find(workload))),
        outage => design.outage(),
        rollout_outage => design.rollout_outage(),
        settle => Duration::from_secs(settle).to_string(),
        object => format!("{{apiVersion: apps/v1, kind: {}, name: {}}}", workload.kind, scalar(&workload.name)),
        pods => format!("selector: {}, owner: {owner}", flow(&json!(workload.pods.selector))),
        selector => flow(&json!(workload.pods.selector)),
        owner,
        container => workload.container().map(|it| it.name.as_str()),
        secrets => referenced_secrets(&json!(workload.pod())).into_iter().take(32).collect::<Vec<_>>(),
        lacks_pods => workload.kind.lacks_pods(),
        creates_pods => faults.replaces_pods() || !faults.repeated.is_empty() || release.is_some(),
        restarts => faults.restarts,
        kills => faults.kills,
        killed => workload.killed_pods(),
        serve => Duration::from_secs(times.serve_seconds).to_string(),
        calm_time => Duration::from_secs(serve).to_string(),
        // Errors must occur in about one second of each minute, and in more than five seconds.
        error_percent => 500_u64.div_ceil(serve).max(2),
        inspects => workload.inspection_obstacle.is_none(),
        // A heap has a sample in every second interval. A short run needs twice as many as a decision does, because inspectors can start late.
        leak_interval => (lifetime < 250).then(|| Duration::from_secs((lifetime / 50).max(1)).to_string()),
        interval => Duration::from_secs((serve / 24).clamp(5, 60)).to_string(),
        has_growth_check => design.has_growth_check(),
        has_log_monitor => design.has_log_monitor(),
        growth => format::bytes(growth),
        per_hour => format!("{per_hour}Mi"),
    };
    let run = environment.get_template("run")?.render(&values)?;
    environment.get_template("soak")?.render(context! { run => run.trim_end(), ..values })
}

/// Phase with faults. Requests may fail in it.
#[derive(Serialize)]
struct FaultPhase {
    name: &'static str,
    is_network: bool,
    faults: Vec<Fault>,
}

fn fault_phases(faults: &Faults) -> Vec<FaultPhase> {
    let clients = FaultPhase { name: "client-faults", is_network: false, faults: faults.clients() };
    let network = FaultPhase { name: "network-faults", is_network: true, faults: faults.network() };
    [clients, network].into_iter().filter(|phase| !phase.faults.is_empty()).collect()
}

fn environment() -> Result<Environment<'static>, minijinja::Error> {
    let mut environment = Environment::new();
    environment
        .set_syntax(SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).keep_trailing_newline(true).build()?);
    environment.add_filter("text", |text: &str| scalar(&text.replace("${", "$${")));
    environment.add_filter("literal", |text: &str| scalar(text));
    environment.add_template("load", include_str!("load.yaml.j2"))?;
    environment.add_template("faults", include_str!("faults.yaml.j2"))?;
    environment.add_template("rollout", include_str!("rollout.yaml.j2"))?;
    environment.add_template("rollback", include_str!("rollback.yaml.j2"))?;
    environment.add_template("run", include_str!("run.yaml.j2"))?;
    environment.add_template("soak", include_str!("soak.yaml.j2"))?;
    Ok(environment)
}

/// Returns the ConfigMap with the files of the script as a YAML document, or nothing.
pub(super) fn files(
    Design { workload, name, script, .. }: &Design<'_>,
) -> Result<String, serde_saphyr::SerializeError> {
    let Some(script) = script else { return Ok(String::new()) };
    let metadata = json!({"name": format!("soak-{name}"), "namespace": workload.namespace});
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": script.files});
    Ok(serde_saphyr::to_string(&object)? + "---\n")
}

/// Returns a value as YAML on one line.
fn flow(value: &Value) -> String {
    let join = |parts: Vec<String>| parts.join(", ");
    match value {
        Value::Object(fields) => {
            format!("{{{}}}", join(fields.iter().map(|(key, it)| format!("{}: {}", scalar(key), flow(it))).collect()))
        }
        Value::Array(items) => format!("[{}]", join(items.iter().map(flow).collect())),
        Value::String(text) => scalar(text),
        other => other.to_string(),
    }
}
