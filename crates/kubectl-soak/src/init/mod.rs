//! A ready soak for a workload: load, rolling restarts, killed pods, a leak check and log patterns.
//!
//! Only [`Workload::read`] uses the cluster. This folder may use the quoting of roles.

#[cfg(test)]
mod tests;
mod traffic;
mod weaknesses;
mod workload;

use minijinja::{Environment, context, syntax::SyntaxConfig};
use serde_json::{Value, json};

use crate::{access::scalar, error::CliError, report::ReportError};
use soak_api::{Duration, format, spec::load::MAX_RATE};
use soak_plan::{permissions::referenced_secrets, schedule::CronSchedule};
use traffic::Traffic;
pub use workload::{Workload, WorkloadRef};

/// Shortest duration in which the leak check gets enough samples.
const MIN_DURATION: Duration = Duration::from_secs(120);
/// Estimated duration of the restart and the killed pod in each cycle, in seconds.
const DISRUPTION_SECONDS: u64 = 30;
/// Highest rate at which each request opens a connection. A closed connection blocks its port for a minute.
const MAX_CONNECTION_RATE: u32 = 200;
/// Number of replicas above which the monitors of usage and logs can't cover all pods during a restart.
const MAX_REPLICAS: (u64, u64) = (12, 30);
/// Number of requests per second that one worker sends.
const RATE_PER_WORKER: u32 = 2_000;
/// Maximum length of the name of a workload in the names of the generated objects.
const MAX_NAME: usize = 40;
const MEBIBYTE: f64 = 1_048_576.0;

/// Options that adapt the soak.
#[derive(Clone, Debug, clap::Args)]
pub struct Shape {
    /// Duration of the run, at least 2m. A longer run finds slower leaks.
    #[arg(long, default_value = "5m")]
    pub duration: Duration,
    /// Cron schedule in UTC, such as "0 2 * * *". With it, the soak is a `SoakSchedule`.
    #[arg(long, value_name = "CRON")]
    pub schedule: Option<String>,
    /// Number of requests per second. With 0, the soak sends no load.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(..=i64::from(MAX_RATE)))]
    pub rate: u32,
}

/// Generated soak, without its roles.
pub struct Soak {
    /// Comment with the weaknesses and the next commands.
    pub header: String,
    /// YAML of the run or the schedule.
    pub manifest: String,
    /// The same information as in the header, for a user who redirects the manifests to a file.
    pub hints: Vec<String>,
}

impl Soak {
    pub fn new(workload: &Workload, shape: &Shape) -> Result<Self, CliError> {
        check(workload, shape).map_err(CliError::InvalidWorkload)?;
        let name = soak_api::text::head(&workload.name, MAX_NAME).replace('.', "-").trim_end_matches('-').to_owned();
        let traffic = if shape.rate == 0 { Err("--rate is 0".to_owned()) } else { Traffic::find(workload) };
        let mut hints: Vec<String> =
            weaknesses::find(workload, traffic.is_ok()).iter().map(|it| format!("Weakness: {it}")).collect();
        hints.extend(traffic.as_ref().err().map(|cause| format!("The soak sends no load, because {cause}.")));
        if workload.replicas() > MAX_REPLICAS.0 {
            hints.push(format!(
                "The soak has no leak check, because a check covers at most {} replicas.",
                MAX_REPLICAS.0
            ));
        }
        if workload.replicas() > MAX_REPLICAS.1 {
            hints.push(format!(
                "The soak searches no logs, because a monitor covers at most {} replicas.",
                MAX_REPLICAS.1
            ));
        }
        hints.extend(commands(workload, &name, shape));
        let title = format!("Soak of {} {} in namespace {}.", workload.kind, workload.name, workload.namespace);
        let header =
            [&title].into_iter().chain(&hints).map(|line| ["# ", &line.replace('\n', " "), "\n"].concat()).collect();
        let manifest = render(workload, &name, shape, traffic.ok().as_ref()).map_err(ReportError::from)?;
        Ok(Self { header, manifest, hints })
    }
}

fn check(workload: &Workload, shape: &Shape) -> Result<(), String> {
    if shape.duration < MIN_DURATION {
        return Err(format!("--duration: must be at least {MIN_DURATION}"));
    }
    if let Some(Err(error)) = shape.schedule.as_deref().map(|schedule| CronSchedule::parse(schedule, None)) {
        return Err(format!("--schedule: {}", error.problem));
    }
    if workload.replicas() == 0 {
        return Err(format!("{} {} has no pods; scale it up first", workload.kind, workload.name));
    }
    Ok(())
}

fn commands(workload: &Workload, name: &str, shape: &Shape) -> Vec<String> {
    let namespace = &workload.namespace;
    let label = format!(
        "  kubectl label namespace {namespace} soak.dev/injection=allowed --overwrite   # allows faults in this namespace"
    );
    let command = if shape.schedule.is_some() { "trigger" } else { "wait" };
    let mut lines = vec![
        "The soak restarts the workload and deletes its pods. To start it, save it as soak.yaml, and then:".to_owned(),
    ];
    lines.push(label);
    lines.push("  kubectl apply -f soak.yaml".into());
    lines.push(format!("  kubectl soak {command} {name} -n {namespace} --report report"));
    lines
}

fn render(
    workload: &Workload,
    name: &str,
    shape: &Shape,
    traffic: Option<&Traffic>,
) -> Result<String, minijinja::Error> {
    let seconds = shape.duration.as_std().as_secs();
    // Each cycle replaces all pods, and only a long life shows a leak.
    let cycles = match seconds {
        ..240 => 1,
        240..1_800 => 2,
        _ => 6,
    };
    let serve = Duration::from_secs(seconds / cycles - DISRUPTION_SECONDS);
    // A pod may grow by a twentieth of its limit in each life. Less is often a warm-up.
    let growth = workload.memory_limit().map_or(8.0 * MEBIBYTE, |limit| (limit / 20.0).max(4.0 * MEBIBYTE));
    let per_hour = (growth / serve.as_std().as_secs_f64() * 3_600.0 / MEBIBYTE).ceil();
    let mut environment = Environment::new();
    environment
        .set_syntax(SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).keep_trailing_newline(true).build()?);
    environment.add_filter("text", |text: &str| scalar(&text.replace("${", "$${")));
    environment.add_template("run", include_str!("run.yaml.j2"))?;
    environment.add_template("soak", include_str!("soak.yaml.j2"))?;
    let values = context! {
        name,
        cycles,
        namespace => &workload.namespace,
        schedule => shape.schedule.clone(),
        duration => shape.duration.to_string(),
        rate => shape.rate,
        connection_lifetime => if shape.rate <= MAX_CONNECTION_RATE { "1ms" } else { "1s" },
        workers => shape.rate.div_ceil(RATE_PER_WORKER),
        traffic => minijinja::Value::from(minijinja::value::Serde(traffic)),
        object => format!("{{apiVersion: apps/v1, kind: {}, name: {}}}", workload.kind, scalar(&workload.name)),
        selector => flow(&json!(workload.pods.selector)),
        container => workload.container().map(|it| it.name.as_str()),
        secrets => referenced_secrets(&json!(workload.pod())).into_iter().take(32).collect::<Vec<_>>(),
        restarts => workload.can_restart(),
        killed => workload.killed_pods(),
        serve => serve.to_string(),
        interval => Duration::from_secs((serve.as_std().as_secs() / 24).clamp(5, 60)).to_string(),
        has_leak_check => workload.replicas() <= MAX_REPLICAS.0,
        has_log_monitor => workload.replicas() <= MAX_REPLICAS.1,
        growth => format::bytes(growth),
        per_hour => format!("{per_hour}Mi"),
    };
    let run = environment.get_template("run")?.render(&values)?;
    environment.get_template("soak")?.render(context! { run => run.trim_end(), ..values })
}

/// Returns a selector as YAML on one line.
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
