//! A ready soak for a workload: load, faults, a leak check and log patterns.
//!
//! Only [`Workload`] and the source of a description use the cluster. This folder may use the quoting of roles.

mod container;
mod credentials;
mod dependencies;
mod faults;
mod hints;
mod inspection;
mod neighbors;
mod openapi;
mod options;
mod ports;
mod quota;
mod release;
mod render;
mod requests;
mod script;
#[cfg(test)]
mod tests;
mod timetable;
mod traffic;
mod weaknesses;
mod workload;

use crate::{error::CliError, report::ReportError};
use faults::{Faults, Selection};
use ports::NoPort;
use release::Release;
use script::Script;
use soak_api::{
    spec::{criteria::MAX_ACCEPTED_CHANGES, load::MAX_CONNECTION_RATE},
    text,
};
use soak_plan::schedule::CronSchedule;
use timetable::Timetable;
use traffic::Traffic;

pub use options::{Shape, Test};
pub use workload::{Workload, WorkloadRef};

/// Default rate for each replica. In the default duration, a pod that keeps 1 KB of each request then has a leak.
const RATE_PER_REPLICA: u32 = 50;
/// The same for connections without requests. Real clients of databases and queues keep their connections.
const CONNECTIONS_PER_REPLICA: u32 = 5;
/// Number of requests per second that one worker sends over connections that it keeps.
const RATE_PER_WORKER: u32 = 2_000;
/// Number of replicas beyond which the default rate doesn't grow.
const MAX_LOADED_REPLICAS: u64 = 4;
/// Number of replicas above which a `podUsage` monitor can't cover all pods during a restart.
const MAX_MEASURED_REPLICAS: u64 = 12;
/// The same for a `podLogs` monitor.
const MAX_LOGGED_REPLICAS: u64 = 30;
/// Maximum length of the name of a workload in the names of the generated objects.
const MAX_NAME: usize = 40;
/// Maximum number and length of the exceptions of a monitor.
const MAX_IGNORED: usize = 16;
const MAX_IGNORED_BYTES: usize = 160;

const HEADLESS: &str = "clients keep the old addresses of a headless Service";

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
    release: Option<Release>,
    faults: Faults,
    times: Timetable,
}

impl Soak {
    pub fn new(workload: &Workload, shape: &Shape) -> Result<Self, CliError> {
        let design = Design::new(workload, shape).map_err(CliError::InvalidWorkload)?;
        let shortages = quota::find_shortages(&design);
        if shape.test.is_some() && !shortages.is_empty() {
            let problem = format!("{}; raise the quota, or make room in it", shortages.join(", and "));
            return Err(CliError::InvalidWorkload(problem));
        }
        let parts = [
            shortages.iter().map(|shortage| format!("Warning: {shortage}.")).collect(),
            weaknesses::find(&design),
            design.describe(),
            design.describe_omissions(),
            design.describe_release(),
            design.describe_faults(),
            if shape.test.is_some() { design.describe_test() } else { design.commands() },
        ];
        let hints: Vec<String> = parts.iter().flatten().map(|hint| on_one_line(hint)).collect();
        let title = format!("Soak of {} {} in namespace {}.", workload.kind, workload.name, workload.namespace);
        let comment = |line: &String| format!("# {}\n", on_one_line(line));
        let header = [&title].into_iter().chain(&hints).map(comment).collect();
        let footer: String = design.list_omissions().iter().map(comment).collect();
        let manifest = render::files(&design)? + &render::manifest(&design).map_err(ReportError::from)? + &footer;
        Ok(Self { header, manifest, hints })
    }
}

/// Returns a text without the characters that would end a comment of YAML, or that it doesn't allow.
fn on_one_line(text: &str) -> String {
    text::printable(text).replace(['\n', '\u{2028}', '\u{2029}', '\u{feff}', '\u{fffe}', '\u{ffff}'], " ")
}

impl<'a> Design<'a> {
    fn new(workload: &'a Workload, shape: &'a Shape) -> Result<Self, String> {
        if let Some(Err(error)) = shape.schedule.as_deref().map(|schedule| CronSchedule::parse(schedule, None)) {
            return Err(format!("--schedule: {}", error.problem));
        }
        if workload.replicas() == 0 {
            return Err(format!(
                "{} {} has no pods; if Argo Rollouts or Flagger manages it, follow the guide \"Gate a canary\" (docs/how-to/gate-a-canary.md), and otherwise scale it up",
                workload.kind, workload.name
            ));
        }
        let suffix = shape.test.as_ref().map(|test| format!("-{}", test.suffix)).unwrap_or_default();
        let name = text::head(&workload.name, MAX_NAME - suffix.len()).replace('.', "-");
        let name = format!("{}{suffix}", name.trim_end_matches('-'));
        let traffic = match ports::choose(workload, shape) {
            Err(problem) if shape.port.is_some() => return Err(format!("--port: {problem}")),
            Err(problem) if !shape.path.is_empty() => return Err(format!("--path: {problem}")),
            Err(problem) if shape.openapi.is_some() => return Err(format!("--openapi: {problem}")),
            _ if shape.rate == Some(0) => Err("--rate is 0".into()),
            Err(problem @ NoPort::Ambiguous(_)) if shape.new_image.is_some() && !shape.has_script() => {
                return Err(format!("--new-image: {problem}, or test the release without a load with --rate 0"));
            }
            Err(problem) => Err(problem.to_string()),
            Ok(port) => Ok(Traffic::new(workload, &port, shape, &name)?),
        };
        let loaded = u32::try_from(workload.replicas().min(MAX_LOADED_REPLICAS)).unwrap_or(1);
        let is_tcp = traffic.as_ref().is_ok_and(Traffic::is_tcp);
        let rate = shape.rate.unwrap_or(loaded * if is_tcp { CONNECTIONS_PER_REPLICA } else { RATE_PER_REPLICA });
        for (option, values) in [("--ignore", &shape.ignore), ("--ignore-log", &shape.ignore_log)] {
            if values.len() > MAX_IGNORED || values.iter().any(|value| value.len() > MAX_IGNORED_BYTES) {
                return Err(format!(
                    "{option}: must be given at most {MAX_IGNORED} times, with at most {MAX_IGNORED_BYTES} bytes"
                ));
            }
        }
        if shape.accept.len() > MAX_ACCEPTED_CHANGES {
            return Err(format!("--accept: must be given at most {MAX_ACCEPTED_CHANGES} times"));
        }
        let release = shape.new_image.as_ref().map(|image| Release::new(workload, image, &shape.accept)).transpose();
        let (script, release) = (shape.read_script()?, release.map_err(|problem| format!("--new-image: {problem}"))?);
        let selection = match &shape.faults {
            Some(selection) => selection.clone(),
            // A release replaces the pods anyway.
            None if release.is_some() => Selection::NONE,
            None if shape.is_short() => Selection::all(),
            None => Selection::default(),
        };
        let faults = Faults::new(&selection, workload, traffic.as_ref().map_err(String::as_str), script.is_some());
        let times = Timetable::new(shape, &faults).map_err(|minimum| {
            let cause = if faults.repeated.is_empty() { "" } else { " for these faults" };
            format!("--duration: must be at least {minimum}{cause}")
        })?;
        Ok(Self { workload, shape, name, rate, traffic, script, release, faults, times })
    }

    const fn has_load(&self) -> bool {
        self.traffic.is_ok() || self.script.is_some()
    }

    fn workers(&self) -> u32 {
        match &self.traffic {
            _ if self.script.is_some() => 1,
            Ok(traffic) => self.rate.div_ceil(if traffic.is_tcp() { MAX_CONNECTION_RATE } else { RATE_PER_WORKER }),
            Err(_) => 0,
        }
    }

    /// Returns the parts of the workload that the soak doesn't test, each with the reason. They follow "doesn't test".
    fn untested_parts(&self) -> Vec<String> {
        let mut parts = Vec::new();
        if let Ok(Traffic { neighbor: Some(pod), address, .. }) = &self.traffic {
            parts.push(format!(
                "whether the responses come from this workload (because {address} also sends requests to pods such as {pod})"
            ));
        }
        if let (Some(_), Err(cause), None) = (&self.release, &self.traffic, &self.script) {
            parts.push(format!("the responses of the release (because {cause})"));
        }
        let others = self.workload.other_containers();
        if let Some(main) = self.workload.container().filter(|_| !others.is_empty()) {
            let noun = if others.len() == 1 { "container" } else { "containers" };
            parts.push(format!(
                "leaks and logs of the {noun} {} (because only {} is inspected; --container selects another)",
                others.join(", "),
                main.name
            ));
        }
        parts
    }

    /// Returns why even a flawless program loses requests while its pods are replaced.
    fn outage(&self) -> Option<&'static str> {
        match self.workload.replicas() {
            _ if !self.has_load() || !self.faults.replaces_pods() => None,
            1 => Some("there is only one pod"),
            _ => self.is_headless().then_some(HEADLESS),
        }
    }

    /// Returns the same for the rollouts of a release.
    fn rollout_outage(&self) -> Option<&'static str> {
        if !self.has_load() || self.release.is_none() {
            return None;
        }
        if self.workload.updates_with_outage() {
            Some("the update strategy leaves no ready pod")
        } else {
            self.is_headless().then_some(HEADLESS)
        }
    }

    fn is_headless(&self) -> bool {
        self.traffic.as_ref().is_ok_and(|traffic| traffic.is_headless)
    }

    fn has_growth_check(&self) -> bool {
        self.workload.inspection_obstacle.is_some() && self.workload.replicas() <= MAX_MEASURED_REPLICAS
    }

    fn has_log_monitor(&self) -> bool {
        self.workload.replicas() <= MAX_LOGGED_REPLICAS
    }
}
