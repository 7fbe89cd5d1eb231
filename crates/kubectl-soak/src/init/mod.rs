//! A ready soak for a workload: load, faults, a leak check and log patterns.
//!
//! Only [`Workload::read`] uses the cluster. This folder may use the quoting of roles.

mod dependencies;
mod faults;
mod inspection;
mod options;
mod ports;
mod render;
mod script;
#[cfg(test)]
mod tests;
mod timetable;
mod traffic;
mod weaknesses;
mod workload;

use crate::{error::CliError, report::ReportError};
use faults::Faults;
use script::Script;
use soak_plan::schedule::CronSchedule;
use timetable::Timetable;
use traffic::Traffic;

pub use options::Shape;
pub use workload::{Workload, WorkloadRef};

/// Default rate for each replica. In the default duration, a pod that keeps 1 KB of each request then has a leak.
const RATE_PER_REPLICA: u32 = 50;
/// The same for connections without requests. Real clients of databases and queues keep their connections.
const CONNECTIONS_PER_REPLICA: u32 = 5;
/// Number of replicas beyond which the default rate doesn't grow.
const MAX_LOADED_REPLICAS: u64 = 4;
/// Number of replicas above which a `podUsage` monitor can't cover all pods during a restart.
const MAX_MEASURED_REPLICAS: u64 = 12;
/// The same for a `podLogs` monitor.
const MAX_LOGGED_REPLICAS: u64 = 30;
/// Maximum length of the name of a workload in the names of the generated objects.
const MAX_NAME: usize = 40;

/// Generated soak, without its roles.
pub struct Soak {
    /// Comment with the weaknesses and the next commands.
    pub header: String,
    /// YAML of the run or the schedule, after the ConfigMap of its script.
    pub manifest: String,
    /// The same information as in the header, for a user who redirects the manifests to a file.
    pub hints: Vec<String>,
}

/// Decisions from which the manifest and the hints follow.
struct Design<'a> {
    workload: &'a Workload,
    shape: &'a Shape,
    /// Name of the run.
    name: String,
    rate: u32,
    /// Requests to the workload, or the reason why the soak has no load.
    traffic: Result<Traffic, String>,
    script: Option<Script>,
    faults: Faults,
    times: Timetable,
}

impl Soak {
    pub fn new(workload: &Workload, shape: &Shape) -> Result<Self, CliError> {
        let design = Design::new(workload, shape).map_err(CliError::InvalidWorkload)?;
        let hints =
            [weaknesses::find(&design), design.describe(), design.describe_faults(), design.commands()].concat();
        let title = format!("Soak of {} {} in namespace {}.", workload.kind, workload.name, workload.namespace);
        let header =
            [&title].into_iter().chain(&hints).map(|line| ["# ", &line.replace('\n', " "), "\n"].concat()).collect();
        let manifest = render::files(&design)? + &render::manifest(&design).map_err(ReportError::from)?;
        Ok(Self { header, manifest, hints })
    }
}

impl<'a> Design<'a> {
    fn new(workload: &'a Workload, shape: &'a Shape) -> Result<Self, String> {
        if let Some(Err(error)) = shape.schedule.as_deref().map(|schedule| CronSchedule::parse(schedule, None)) {
            return Err(format!("--schedule: {}", error.problem));
        }
        if workload.replicas() == 0 {
            return Err(format!("{} {} has no pods; scale it up first", workload.kind, workload.name));
        }
        let traffic = match ports::choose(workload, shape.port.as_deref()) {
            Err(problem) if shape.port.is_some() => return Err(format!("--port: {problem}")),
            Err(problem) if shape.path.is_some() => return Err(format!("--path: {problem}")),
            _ if shape.rate == Some(0) => Err("--rate is 0".into()),
            port => port.map(|port| Traffic::new(&port, shape.path.as_deref())),
        };
        let loaded = u32::try_from(workload.replicas().min(MAX_LOADED_REPLICAS)).unwrap_or(1);
        let is_tcp = traffic.as_ref().is_ok_and(Traffic::is_tcp);
        let rate = shape.rate.unwrap_or(loaded * if is_tcp { CONNECTIONS_PER_REPLICA } else { RATE_PER_REPLICA });
        let name = soak_api::text::head(&workload.name, MAX_NAME).replace('.', "-").trim_end_matches('-').to_owned();
        let (script, selection) = (shape.read_script()?, shape.faults.clone().unwrap_or_default());
        let faults = Faults::new(&selection, workload, traffic.as_ref().map_err(String::as_str), script.is_some());
        let times = Timetable::new(shape.duration, &faults).map_err(|minimum| {
            let cause = if faults.repeated.is_empty() { "" } else { " for three cycles of these faults" };
            format!("--duration: must be at least {minimum}{cause}")
        })?;
        Ok(Self { workload, shape, name, rate, traffic, script, faults, times })
    }

    const fn has_load(&self) -> bool {
        self.traffic.is_ok() || self.script.is_some()
    }

    /// Returns why even a flawless program loses requests while its pods are replaced.
    fn outage(&self) -> Option<&'static str> {
        let is_headless = self.traffic.as_ref().is_ok_and(|traffic| traffic.is_headless);
        match self.workload.replicas() {
            _ if !self.has_load() || !self.faults.replaces_pods() => None,
            1 => Some("there is only one pod"),
            _ => is_headless.then_some("clients keep the old addresses of a headless Service"),
        }
    }

    fn has_growth_check(&self) -> bool {
        self.workload.inspection_obstacle.is_some() && self.workload.replicas() <= MAX_MEASURED_REPLICAS
    }

    fn has_log_monitor(&self) -> bool {
        self.workload.replicas() <= MAX_LOGGED_REPLICAS
    }

    /// Says what the soak sends, and what it leaves out.
    fn describe(&self) -> Vec<String> {
        let mut lines = vec![match (&self.script, &self.traffic) {
            (Some(script), traffic) => {
                let files: Vec<&str> = script.files.keys().map(String::as_str).collect();
                let target = traffic.as_ref().map_or("its own URLs", |traffic| &traffic.base_url);
                format!("The script gets {target}, and these files of its directory: {}.", files.join(", "))
            }
            (None, Ok(traffic)) => traffic.describe(),
            (None, Err(cause)) => format!("The soak sends no load and tests no work, because {cause}."),
        }];
        lines.extend(self.outage().map(|cause| format!("Requests may fail while pods are replaced, because {cause}.")));
        if let Some(obstacle) = &self.workload.inspection_obstacle {
            lines.push(if self.has_growth_check() {
                format!("The leak check sees only the working set and names no function, because {obstacle}.")
            } else {
                format!("The soak has no leak check, because {obstacle}, and podUsage covers at most {MAX_MEASURED_REPLICAS} replicas.")
            });
        }
        if self.workload.inspection_obstacle.is_none() && inspection::is_jvm_without_tmp(self.workload) {
            lines.push("Warning: the heap of a JVM can't be measured with a read-only /tmp, so the run would be inconclusive. Mount an emptyDir at /tmp, or add heap to podLeaks.ignore.".into());
        }
        if !self.has_log_monitor() {
            lines.push(format!(
                "The soak searches no logs, because a monitor covers at most {MAX_LOGGED_REPLICAS} replicas."
            ));
        }
        lines
    }

    fn describe_faults(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.shape.faults.is_none() && self.has_load() {
            lines.push("To also test aborted requests and outages of what the pods call, add --faults all.".into());
        }
        if !self.faults.repeated.is_empty() {
            let Timetable { cycles, total_seconds, .. } = self.times;
            let minutes = total_seconds.div_ceil(60);
            lines.push(format!("The soak has {cycles} cycles of faults, and takes about {minutes} minutes."));
        }
        if self.faults.has_clients() {
            lines.push(
                "Caution: the clients that misbehave also cause work in the databases that the pods share with others."
                    .into(),
            );
        }
        lines.extend(self.faults.omitted.iter().map(|part| format!("The soak doesn't test {part}.")));
        lines
    }

    fn commands(&self) -> Vec<String> {
        let (name, namespace) = (&self.name, &self.workload.namespace);
        let command = if self.shape.schedule.is_some() { "trigger" } else { "wait" };
        let effect = if self.faults.replaces_pods() {
            "restarts the workload and deletes its pods"
        } else {
            "disturbs the pods"
        };
        vec![
            format!("The soak {effect}. To start it, save it as soak.yaml, and then:"),
            format!(
                "  kubectl label namespace {namespace} soak.dev/injection=allowed --overwrite   # allows faults in this namespace"
            ),
            "  kubectl apply -f soak.yaml".into(),
            format!("  kubectl soak {command} {name} -n {namespace} --report report"),
        ]
    }
}
