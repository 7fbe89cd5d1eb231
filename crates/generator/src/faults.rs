//! The selected experiments that the workload and the cluster allow, and the parts that a soak leaves out.

use crate::{
    NetworkMode, Workload,
    experiments::{Experiment, Need, REPLACE_DEPENDENCY, names},
    traffic::{NoLoad, Request, Traffic},
};
use soak_api::{
    Duration, advice,
    advice::{Advice, Author, TestOption},
    findings::{ExperimentGroup, ExperimentKind},
    status::test_plan::LeftOut,
};

pub(crate) const NETWORK_FAULTS: &str = "the network faults";
pub(crate) const CRASH: &str = "the crash";
const OUTSIDE_OF_MESH: &str = "test a copy of the workload outside of the mesh";
const IDLE_TIME: &str = "the idle time";
const CLIENT_FAULTS: &str = "the faults of clients";
pub(crate) const ENABLE_HELPERS: &str = "ask an administrator to install the operator with the chart values nodeHelper.enabled and rbac.testAccounts, and to admit its privileged helpers";

/// Short stalls of a test with writes. A long one outlasts most retries, which then can't store a write twice.
const SHORT_STALLS: [Duration; 3] = [Duration::from_secs(3); 3];
/// Limits for the duration of the outage of one dependency in a short test, in seconds.
const MIN_OUTAGE_SECONDS: u64 = 30;
const MAX_OUTAGE_SECONDS: u64 = 60;

/// Part that a soak leaves out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Omission {
    pub(crate) part: String,
    pub(crate) cause: Cause,
    pub(crate) reason: Advice,
    pub(crate) fix: Advice,
}

/// Reason why a soak lacks a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The workload itself, so that the part doesn't apply.
    Workload,
    /// A permission or a policy.
    Denial,
    /// A limit of the soak.
    Limit,
}

impl Omission {
    pub(crate) fn new(
        part: impl Into<String>,
        cause: Cause,
        reason: impl Into<Advice>,
        fix: impl Into<Advice>,
    ) -> Self {
        Self { part: part.into(), cause, reason: reason.into(), fix: fix.into() }
    }

    /// Returns a part that needs the inspector.
    pub(crate) fn without_inspector(part: &str, obstacle: &str, workload: &Workload) -> Self {
        let fix = "ask an administrator to allow ephemeral containers, as the chart value rbac.testAccounts does";
        Self::denied(part, obstacle, fix, workload)
    }

    /// Returns a part that the cluster rules out. No administrator can change that for a sandbox.
    fn denied(part: &str, obstacle: &str, fix: &str, workload: &Workload) -> Self {
        if workload.is_sandboxed() {
            return Self::new(part, Cause::Limit, obstacle, "test a copy without runtimeClassName");
        }
        Self::new(part, Cause::Denial, obstacle, fix)
    }

    pub(crate) fn word(&self, author: Author) -> LeftOut {
        LeftOut {
            part: self.part.clone(),
            reason: self.reason.word(author),
            fix: self.fix.word(author),
            is_denied: self.cause == Cause::Denial,
            does_not_apply: self.cause == Cause::Workload,
        }
    }
}

pub(crate) fn add_load() -> Advice {
    advice!["give the test a load, with ", TestOption::Port, " and ", TestOption::Path, " or with a script"]
}

/// Returns why an experiment is impossible. The name of the part is empty if only that experiment is affected.
fn find_obstacle(experiment: &Experiment, workload: &Workload, traffic: Result<&Traffic, &NoLoad>) -> Option<Omission> {
    let limit = |reason: Advice, fix: Advice| Some(Omission::new("", Cause::Limit, reason, fix));
    let has_script = workload.script.is_some();
    match (experiment.needs, traffic) {
        (Need::Nothing, _) => (experiment.kind == ExperimentKind::Restart && !workload.can_restart()).then(|| {
            let reason = "a change of the template doesn't replace all pods";
            Omission::new("the restart", Cause::Workload, reason, "test a copy with a rolling update")
        }),
        (Need::Helper, _) if let Some(reason) = &workload.helper_obstacle => {
            Some(Omission::denied(CRASH, reason, ENABLE_HELPERS, workload))
        }
        (Need::Network | Need::Helper, Err(_)) if !has_script && workload.inspection_obstacle.is_some() => {
            let part = if experiment.needs == Need::Network { NETWORK_FAULTS } else { CRASH };
            Some(Omission::new(
                part,
                Cause::Denial,
                "neither a load nor an inspector could show a recovery",
                add_load(),
            ))
        }
        (Need::Helper, _) => None,
        (Need::Port | Need::Http | Need::SafeRequest, Err(_)) if !has_script => {
            Some(Omission::new(CLIENT_FAULTS, Cause::Workload, "the pods get no requests", add_load()))
        }
        (Need::Port | Need::Http | Need::SafeRequest, Ok(traffic)) if traffic.is_indirect => {
            let fix = advice!["test the pods without ", TestOption::Via];
            Some(Omission::new(CLIENT_FAULTS, Cause::Workload, "the load goes to another Service", fix))
        }
        (Need::Network, _) => match &workload.network_mode {
            NetworkMode::Impossible(reason) if workload.uses_host_network() => {
                Some(Omission::new(NETWORK_FAULTS, Cause::Workload, &**reason, "test a copy without hostNetwork"))
            }
            NetworkMode::Impossible(reason) => Some(Omission::denied(NETWORK_FAULTS, reason, ENABLE_HELPERS, workload)),
            NetworkMode::EphemeralContainer | NetworkMode::Node => None,
        },
        (_, Err(cause)) => {
            limit(cause.describe(), advice!["give the pods a Service, and choose its port with ", TestOption::Port])
        }
        (Need::SafeRequest, Ok(traffic)) if !traffic.has_safe_request() => {
            limit("the load has no request with GET or HEAD".into(), advice!["add one with ", TestOption::Path])
        }
        (Need::Port, _) | (_, Ok(Traffic { request: Request::Http { .. }, .. })) => None,
        (Need::SafeRequest, Ok(Traffic { request: Request::Grpc { .. }, .. })) if !has_script => None,
        (Need::SafeRequest | Need::Http, Ok(_)) => limit(
            "the port is not known to speak HTTP".into(),
            advice!["if it does, name a path with ", TestOption::Path],
        ),
    }
}

/// Experiments of a soak.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts about the workload")]
pub(crate) struct Faults {
    /// Those of each cycle. The others replace pods, so they come once, at the end.
    pub(crate) repeated: Vec<&'static Experiment>,
    /// Outage of each dependency, and its duration in a short test, in which the probes must be able to react.
    pub(crate) outage: Option<&'static Experiment>,
    pub(crate) outage_seconds: u64,
    pub(crate) idle: Option<&'static Experiment>,
    pub(crate) replace_dependency: Option<&'static Experiment>,
    pub(crate) crash: Option<&'static Experiment>,
    pub(crate) restart: Option<&'static Experiment>,
    pub(crate) kill: Option<&'static Experiment>,
    pub(crate) lifecycle: Option<&'static Experiment>,
    /// Stall that all pods get after the first half, if that has spared one. Only together do their retries overload a dependency.
    pub(crate) late_stall: Option<&'static Experiment>,
    /// Durations of the additional stalls of all pods in a test with writes.
    pub(crate) write_stalls: Vec<Duration>,
    /// Whether the pods themselves respond to a load.
    pub(crate) has_direct_load: bool,
    /// Whether the repeated faults of the network leave the oldest pod out.
    pub(crate) spares_pod: bool,
    /// Whether each fault of the network leaves a container in the spec of its pods.
    pub(crate) uses_containers: bool,
    /// Whether a service mesh hides which dependency a connection leads to.
    is_in_mesh: bool,
    /// Selected ones that the soak can't have, and what the others can't show.
    pub(crate) omitted: Vec<Omission>,
}

impl Faults {
    /// Keeps the selected experiments that are possible.
    pub(crate) fn new(
        selection: &[&'static Experiment],
        workload: &Workload,
        traffic: Result<&Traffic, &NoLoad>,
        is_release: bool,
    ) -> Self {
        let mut faults = Self {
            replace_dependency: workload.dependency.as_ref().map(|_| &REPLACE_DEPENDENCY),
            outage_seconds: workload.probe_seconds().clamp(MIN_OUTAGE_SECONDS, MAX_OUTAGE_SECONDS),
            has_direct_load: traffic.map_or(workload.script.is_some(), |traffic| !traffic.is_indirect),
            uses_containers: matches!(workload.network_mode, NetworkMode::EphemeralContainer),
            ..Self::default()
        };
        let mut obstacles: Vec<(Omission, Vec<&Experiment>)> = Vec::new();
        for &experiment in selection {
            let Some(obstacle) = find_obstacle(experiment, workload, traffic) else {
                faults.add(experiment);
                continue;
            };
            match obstacles.iter_mut().find(|(known, _)| *known == obstacle) {
                Some((_, group)) => group.push(experiment),
                None => obstacles.push((obstacle, vec![experiment])),
            }
        }
        // The connections of a script and the jobs of a queue would move to the healthy pod, and hide a broken one.
        let reaches_each_pod = faults.has_direct_load && workload.script.is_none();
        // Only an inspector shows whether the oldest pod calls a server that the others don't.
        let can_spare = reaches_each_pod && workload.replicas() > 1 && workload.inspection_obstacle.is_none();
        faults.spares_pod = can_spare && !is_release && !faults.network().is_empty();
        faults.is_in_mesh = workload.proxy.is_some();
        faults.check_idle_time();
        if let Some(proxy) = &workload.proxy
            && !faults.network().is_empty()
        {
            faults.outage = None;
            let reason = format!("the connections are those of the proxy {proxy}");
            faults.omitted.push(Omission::new(
                "each dependency alone, and the number of its connections",
                Cause::Limit,
                reason,
                OUTSIDE_OF_MESH,
            ));
        }
        let stall = faults.repeated.iter().copied().find(|it| it.kind == ExperimentKind::Stall);
        faults.late_stall = stall.filter(|_| faults.spares_pod);
        if stall.is_some() && traffic.is_ok_and(|traffic| traffic.writes().is_some()) {
            faults.write_stalls = SHORT_STALLS.into();
        }
        for (mut obstacle, group) in obstacles {
            if obstacle.part.is_empty() {
                obstacle.part = format!("the {} {}", if group.len() == 1 { "fault" } else { "faults" }, names(&group));
            }
            faults.omitted.push(obstacle);
        }
        if let Some(obstacle) = &workload.inspection_obstacle {
            let parts = [
                (!faults.repeated.is_empty()).then_some("what faults leave behind"),
                faults.lifecycle.map(|_| "how the pods start, stop and idle"),
            ];
            faults
                .omitted
                .extend(parts.into_iter().flatten().map(|part| Omission::without_inspector(part, obstacle, workload)));
        }
        // The other clients wait for a response, which shows whether they have passed the proxy.
        let is_silent = |it: &&Experiment| matches!(it.kind, ExperimentKind::Abort | ExperimentKind::ConnectAndClose);
        let silent: Vec<&Experiment> = faults.repeated.iter().copied().filter(is_silent).collect();
        if let Some(proxy) = workload.proxy.as_ref().filter(|_| !silent.is_empty()) {
            let part = format!("whether the clients of {} reach the application", names(&silent));
            let (reason, fix) = (format!("the proxy {proxy} accepts them"), OUTSIDE_OF_MESH);
            faults.omitted.push(Omission::new(part, Cause::Limit, reason, fix));
        }
        faults
    }

    /// Leaves out the idle time if no request would meet a dead connection of the application after it.
    fn check_idle_time(&mut self) {
        if self.has_direct_load && self.scout().is_some() || self.idle.take().is_none() {
            return;
        }
        if !self.has_direct_load {
            let fix = "test the service that takes the requests";
            self.omitted.push(Omission::new(IDLE_TIME, Cause::Workload, "the pods get no requests", fix));
        } else if self.is_in_mesh {
            let reason = "the connections are those of a proxy";
            self.omitted.push(Omission::new(IDLE_TIME, Cause::Limit, reason, OUTSIDE_OF_MESH));
        }
    }

    fn add(&mut self, experiment: &'static Experiment) {
        use ExperimentKind as Kind;
        match experiment.kind {
            Kind::Outage => self.outage = Some(experiment),
            Kind::IdleConnections => self.idle = Some(experiment),
            Kind::Crash => self.crash = Some(experiment),
            Kind::ReplaceDependency => self.replace_dependency = Some(experiment),
            Kind::Restart => self.restart = Some(experiment),
            Kind::Kill => self.kill = Some(experiment),
            Kind::Lifecycle => self.lifecycle = Some(experiment),
            Kind::Stall
            | Kind::Reset
            | Kind::DeadConnections
            | Kind::Hang
            | Kind::BadNetwork
            | Kind::Burst
            | Kind::Abort
            | Kind::ConnectAndClose
            | Kind::UnknownPaths => self.repeated.push(experiment),
        }
    }

    /// Returns the fault that finds the dependencies for the outages. Dead connections would miss those with short connections.
    pub(crate) fn scout(&self) -> Option<&'static Experiment> {
        self.network().into_iter().find(|fault| fault.kind != ExperimentKind::DeadConnections && !self.is_in_mesh)
    }

    /// Returns the burst, if it occurs once more before the restart. The faults of the network have emptied the pools by then.
    pub(crate) fn refill(&self) -> Option<&'static Experiment> {
        let burst = self.repeated.iter().copied().find(|it| it.kind == ExperimentKind::Burst);
        self.lifecycle.and(self.restart).and(burst)
    }

    /// Returns the faults that occur once, after the leaks and residues are decided.
    pub(crate) fn late(&self) -> impl Iterator<Item = &'static Experiment> + use<> {
        self.replace_dependency.into_iter().chain(self.crash)
    }

    /// Returns whether the test has a fault during which requests may fail.
    pub(crate) fn can_break_requests(&self) -> bool {
        !self.repeated.is_empty() || self.late().next().is_some()
    }

    pub(crate) const fn replaces_pods(&self) -> bool {
        self.restart.is_some() || self.kill.is_some()
    }

    pub(crate) fn clients(&self) -> Vec<&'static Experiment> {
        self.repeated.iter().copied().filter(|fault| fault.kind.group() == ExperimentGroup::Clients).collect()
    }

    pub(crate) fn network(&self) -> Vec<&'static Experiment> {
        self.repeated.iter().copied().filter(|fault| fault.kind.is_of_network()).collect()
    }

    /// Returns all faults in the order in which they first occur.
    pub(crate) fn in_order(&self) -> Vec<&'static Experiment> {
        self.clients()
            .into_iter()
            .chain(self.network())
            .chain(self.outage)
            .chain(self.idle)
            .chain(self.late())
            .chain(self.restart)
            .chain(self.kill)
            .collect()
    }
}
