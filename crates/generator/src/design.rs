//! Decisions from which the spec and the plan of a soak follow.

use crate::{
    Refusal, Setting, TestOptions, Workload, fault_choice,
    faults::{self, Cause, Faults, Omission},
    load_balancers::LoadBalancer,
    options::{self, OptionsExt},
    policies,
    ports::{self, NoPort},
    quota,
    release::Release,
    requests::Requests,
    selection::{self, Selection},
    timetable::Timetable,
    traffic::{NoLoad, Request, Traffic},
};
use soak_api::{
    advice,
    advice::{Advice, TestOption},
    findings::ExperimentKind,
    spec::{load::MAX_CONNECTION_RATE, monitor::MAX_USAGE_MONITORS},
    text,
};
use soak_plan::schedule::CronSchedule;

/// Default rate for each replica. In the default duration, a pod that keeps 1 KB of each request then has a leak.
const RATE_PER_REPLICA: u32 = 50;
/// The same for connections without requests. Real clients of databases and queues keep their connections.
const CONNECTIONS_PER_REPLICA: u32 = 5;
/// Default rate for the Service of another workload, which the test doesn't examine.
const INDIRECT_RATE: u32 = 10;
/// Factor by which the load of a long test falls.
const LOW_RATE_DIVISOR: u32 = 4;
/// Number of requests per second that one worker sends over connections that it keeps.
const RATE_PER_WORKER: u32 = 2_000;
/// Number of replicas beyond which the default rate doesn't grow.
const MAX_LOADED_REPLICAS: u64 = 4;
/// Number of replicas above which a `podUsage` monitor can't cover all pods during a restart.
const MAX_MEASURED_REPLICAS: u64 = 12;
/// The same for a `podLogs` monitor.
pub(crate) const MAX_LOGGED_REPLICAS: u64 = 30;
/// Maximum number of pods that get the faults of a cycle. The clients of many pods would add up in a shared database.
const MAX_TARGETS: u64 = 4;
/// Maximum length of the name of a workload in the names of the generated objects.
const MAX_NAME: usize = 40;

const HEADLESS: &str = "clients keep the old addresses of a headless Service";

pub(crate) struct Design<'a> {
    pub(crate) workload: &'a Workload,
    pub(crate) options: &'a TestOptions,
    pub(crate) setting: &'a Setting,
    /// Name of the run.
    pub(crate) name: String,
    pub(crate) rate: u32,
    /// Requests to the workload, or the reason why the soak has no load.
    pub(crate) traffic: Result<Traffic, NoLoad>,
    pub(crate) release: Option<Release>,
    pub(crate) selection: Selection,
    pub(crate) faults: Faults,
    pub(crate) times: Timetable,
}

impl<'a> Design<'a> {
    pub(crate) fn new(workload: &'a Workload, options: &'a TestOptions, setting: &'a Setting) -> Result<Self, Refusal> {
        options::check_options(options)?;
        if let Some(schedule) = &setting.schedule {
            CronSchedule::parse(schedule, None)
                .map_err(|error| Refusal::Impossible(format!("--schedule: {}", error.problem).into()))?;
        }
        if workload.replicas() == 0 {
            return Err(Refusal::Impossible(
                format!(
                    "{} {} has no pods; if a Rollout refers to it, test rollout/NAME; if Flagger manages it, follow the guide \"Gate a canary\" (docs/how-to/gate-a-canary.md); otherwise scale it up",
                    workload.kind, workload.name
                )
                .into(),
            ));
        }
        let name = short_name(&workload.name, None);
        let traffic = choose_traffic(workload, options, setting, &name)?;
        let loaded = u32::try_from(workload.replicas().min(MAX_LOADED_REPLICAS)).unwrap_or(1);
        let is_tcp = traffic.as_ref().is_ok_and(Traffic::is_tcp);
        let own_rate = loaded * if is_tcp { CONNECTIONS_PER_REPLICA } else { RATE_PER_REPLICA };
        let rate = options.rate.unwrap_or(if traffic.as_ref().is_ok_and(|it| it.is_indirect) {
            INDIRECT_RATE
        } else {
            own_rate
        });
        let release = options.new_image.as_ref().map(|image| Release::new(workload, image)).transpose();
        let release = release.map_err(|problem| Refusal::invalid(TestOption::NewImage, problem))?;
        let selection = Selection::new(&options.faults, release.is_some());
        let mut faults = fault_choice::choose(&selection, workload, traffic.as_ref(), options)?;
        if let Some(duration) = options.duration
            && traffic.is_err()
            && workload.script.is_none()
            && options.faults.is_empty()
        {
            fault_choice::fit_into_duration(&mut faults, duration);
        }
        let times = Timetable::new(options.duration, &faults, release.is_some()).map_err(|minimum| {
            let cause = if faults.repeated.is_empty() { "" } else { " for these faults" };
            Refusal::invalid(TestOption::Duration, format!("must be at least {minimum}{cause}"))
        })?;
        let design = Self { workload, options, setting, name, rate, traffic, release, selection, faults, times };
        if setting.author.has_test() {
            design.check_main_parts()?;
        }
        design.check_start()?;
        Ok(design)
    }

    /// Refuses a test that a policy keeps from sending its load or from injecting the network faults, or none of whose faults can run.
    fn check_main_parts(&self) -> Result<(), Refusal> {
        if let Some(Err(message)) = self.workload.admitted_worker.as_ref().filter(|_| self.has_load()) {
            return Err(Refusal::RuledOut {
                part: "the load",
                reason: format!("the cluster refuses its pod ({message})").into(),
                fix: advice![
                    "ask an administrator to admit that pod, or give it the labels that it lacks with ",
                    TestOption::WorkerLabel
                ],
                without: if self.workload.script.is_some() {
                    advice![TestOption::Rate.set(0), " instead of the script"]
                } else {
                    TestOption::Rate.set(0)
                },
            });
        }
        let omitted = &self.faults.omitted;
        if let Some(Omission { reason, fix, .. }) = omitted
            .iter()
            .find(|it| it.part == faults::NETWORK_FAULTS && it.cause == Cause::Denial && self.has_load())
            .cloned()
        {
            return Err(Refusal::RuledOut {
                part: faults::NETWORK_FAULTS,
                reason,
                fix,
                without: self.selection.without(selection::NETWORK).option(),
            });
        }
        let has_none = self.faults.in_order().is_empty() && self.faults.lifecycle.is_none();
        match omitted.first().filter(|_| has_none).cloned() {
            Some(Omission { reason, fix, .. }) => {
                Err(Refusal::invalid(TestOption::Faults, advice!["none of them can run, because ", reason, "; ", fix]))
            }
            None => Ok(()),
        }
    }

    fn check_start(&self) -> Result<(), Refusal> {
        policies::check_worker_labels(self.workload, self.options)?;
        if self.options.until.is_some() && self.writes().is_none() {
            let problem = advice!["requires a write that the test can read back, as with ", TestOption::Write];
            return Err(Refusal::invalid(TestOption::Until, problem));
        }
        self.check_dependency()?;
        if let Some(image) = self.unagreed_image()
            && (self.faults.replaces_pods() || self.faults.crash.is_some() || self.release.is_some())
        {
            let problem = format!(
                "new pods pull {image} again, so the test would deploy whatever that tag names now, for good; give the image a version or a digest, or agree with "
            );
            let mut others =
                self.selection.without(ExperimentKind::Restart.name()).without(ExperimentKind::Kill.name());
            if others.names(ExperimentKind::Crash) {
                others = others.without(ExperimentKind::Crash.name());
            }
            let alternative = if self.release.is_some() {
                Advice::default()
            } else {
                advice![", or keep the pods with ", others.option()]
            };
            return Err(Refusal::Impossible(advice![problem, TestOption::AllowMovingTags, alternative]));
        }
        let shortages = quota::find_shortages(self);
        if !shortages.is_empty() {
            return Err(Refusal::Impossible(
                format!("{}; raise the quota, or make room in it", shortages.join(", and ")).into(),
            ));
        }
        match self.left_out().into_iter().find(|it| it.cause == Cause::Denial && self.options.strict) {
            Some(Omission { part, reason, fix, .. }) => Err(Refusal::invalid(
                TestOption::Strict,
                advice![format!("the test can't include {part} (because "), reason, "); ", fix],
            )),
            None => Ok(()),
        }
    }

    fn check_dependency(&self) -> Result<(), Refusal> {
        let Some(dependency) = &self.workload.dependency else { return Ok(()) };
        let problem = if dependency.owner() == self.workload.owner() {
            "must name another workload than the one under test".into()
        } else if dependency.replicas() == 0 {
            format!("{} {} has no pods", dependency.kind, dependency.name).into()
        } else if dependency.replicas() > dependency.max_targets {
            format!(
                "the operator lets one fault affect only {} of its {} pods",
                dependency.max_targets,
                dependency.replicas()
            )
            .into()
        } else if let Some(image) = dependency.moving_image()
            && !self.options.allow_moving_tags
        {
            advice![
                format!("its new pods pull {image} again, which can be another version by now; agree with "),
                TestOption::AllowMovingTags
            ]
        } else if !self.has_load() && !self.inspects() {
            "neither a load nor an inspector could show a recovery".into()
        } else {
            return Ok(());
        };
        Err(Refusal::invalid(TestOption::ReplaceDependency, problem))
    }

    /// Returns whether the load goes to the Service of another workload.
    pub(crate) fn is_indirect(&self) -> bool {
        self.traffic.as_ref().is_ok_and(|traffic| traffic.is_indirect)
    }

    /// Returns whether the load has jobs that must finish.
    pub(crate) const fn has_jobs(&self) -> bool {
        self.options.until.is_some()
    }

    /// Returns whether no response comes from the pods themselves.
    pub(crate) fn is_queue_worker(&self) -> bool {
        !self.has_load() || self.is_indirect()
    }

    pub(crate) fn schedule(&self) -> Option<&str> {
        self.setting.schedule.as_deref()
    }

    pub(crate) const fn has_load(&self) -> bool {
        self.traffic.is_ok() || self.workload.script.is_some()
    }

    /// Returns the name of the ConfigMap with the script.
    pub(crate) fn script_name(&self) -> String {
        let existing = self.workload.script.as_ref().and_then(|script| script.config_map.clone());
        existing.unwrap_or_else(|| format!("soak-{}", self.name))
    }

    pub(crate) fn workers(&self) -> u32 {
        match &self.traffic {
            _ if self.workload.script.is_some() => 1,
            Ok(traffic) => self.rate.div_ceil(if traffic.is_tcp() { MAX_CONNECTION_RATE } else { RATE_PER_WORKER }),
            Err(_) => 0,
        }
    }

    /// Returns the most pods that get a fault of clients or of the network.
    pub(crate) fn max_targets(&self) -> u64 {
        self.workload.replicas().min(self.workload.max_targets).min(MAX_TARGETS)
    }

    /// Returns the number of pods that get the repeated faults of the network.
    pub(crate) fn network_targets(&self) -> u64 {
        self.max_targets().min(self.workload.replicas() - u64::from(self.faults.spares_pod))
    }

    /// Returns the rate to which the load of a long test falls in each rest. A script has its own rate.
    pub(crate) fn low_rate(&self) -> Option<u32> {
        let varies = self.times.is_long && self.traffic.is_ok() && self.workload.script.is_none();
        Some(self.rate.div_ceil(LOW_RATE_DIVISOR)).filter(|low| varies && *low < self.rate)
    }

    /// Returns whether the workload can get new pods.
    pub(crate) fn creates_pods(&self) -> bool {
        self.faults.replaces_pods() || self.repairs() || self.release.is_some()
    }

    /// Returns whether pods that don't recover from a fault are replaced.
    pub(crate) fn repairs(&self) -> bool {
        self.faults.can_break_requests() && self.unagreed_image().is_none()
    }

    /// Returns an image of which new pods could get another build, unless the user has agreed to that.
    fn unagreed_image(&self) -> Option<&str> {
        self.workload.moving_image().filter(|_| !self.options.allow_moving_tags)
    }

    pub(crate) const fn inspects(&self) -> bool {
        self.workload.inspection_obstacle.is_none()
    }

    /// Returns the requests if connections to their port can stay idle. The proxy of a mesh would stand between it and a load balancer.
    pub(crate) fn keep_alive_traffic(&self) -> Option<&Traffic> {
        let is_wanted = self.faults.lifecycle.is_some() && self.inspects() && self.workload.proxy.is_none();
        self.traffic
            .as_ref()
            .ok()
            .filter(|traffic| is_wanted && matches!(traffic.request, Request::Http { is_http2: false, .. }))
    }

    pub(crate) fn load_balancer(&self) -> Option<&LoadBalancer> {
        self.traffic.as_ref().ok()?.load_balancer.as_ref()
    }

    /// Returns the load balancer if it keeps idle connections to the pods.
    pub(crate) fn pooling_balancer(&self) -> Option<&LoadBalancer> {
        self.load_balancer().filter(|balancer| balancer.speaks_http)
    }

    /// Returns the parts that the verdict names as not tested.
    pub(crate) fn gaps(&self) -> Vec<Omission> {
        let mut parts = self.faults.omitted.clone();
        match &self.traffic {
            // What the user has excluded is no gap.
            Err(NoLoad::Unwanted) => parts.retain(|it| it.fix != faults::add_load()),
            Err(cause) if !self.has_load() => {
                parts.insert(0, Omission::new("the load", Cause::Workload, cause.describe(), faults::add_load()));
            }
            Ok(_) | Err(NoLoad::NoPort(_)) => {}
        }
        let mut add =
            |part: String, reason: Advice, fix: Advice| parts.push(Omission::new(part, Cause::Limit, reason, fix));
        if self.is_queue_worker() && !self.has_jobs() && !matches!(self.traffic, Err(NoLoad::Unwanted)) {
            let fix = advice![
                "if the pods take jobs from a queue, enqueue some through its API with ",
                TestOption::Via,
                ", ",
                TestOption::Write,
                " and ",
                TestOption::Until
            ];
            add("jobs".into(), "the test has none that must finish".into(), fix);
        }
        if let Ok(Traffic { neighbor: Some(pod), address, .. }) = &self.traffic {
            add(
                "whether the responses come from this workload".into(),
                format!("{address} also sends requests to pods such as {pod}").into(),
                "give the workload a separate Service".into(),
            );
        }
        if let Some(balancer) = self.load_balancer()
            && (self.faults.replaces_pods() || self.release.is_some())
        {
            add(
                format!("requests through {} while pods are replaced", balancer.title),
                "the load goes directly to the Service".into(),
                "if a load balancer of a cloud sends to the pods, let their preStop hook wait for 30 seconds or more, and give them a longer grace period".into(),
            );
        }
        if let (Some(_), Err(cause @ NoLoad::NoPort(_)), None) = (&self.release, &self.traffic, &self.workload.script) {
            add("the responses of the release".into(), cause.describe(), faults::add_load());
        }
        let forbidden = self.workload.routes.forbidden.join(",");
        if !forbidden.is_empty() && self.keep_alive_traffic().is_some() && self.pooling_balancer().is_none() {
            add(
                "the keep-alive timeout".into(),
                "the test may not see whether a load balancer leads to the service".into(),
                format!("ask an administrator to let the test list {forbidden}").into(),
            );
        }
        let (followed, all) = (self.followed_containers(), self.workload.other_containers());
        let (followed, unseen): (Vec<&str>, Vec<&str>) = all.iter().partition(|name| followed.contains(name));
        for (part, others) in [("leaks of sockets, files and threads", followed), ("leaks and logs", unseen)] {
            if let Some(main) = self.workload.container().filter(|_| !others.is_empty()) {
                let noun = if others.len() == 1 { "container" } else { "containers" };
                add(
                    format!("{part} of the {noun} {}", others.join(", ")),
                    format!("only {} is inspected in full", main.name).into(),
                    advice!["select that container with ", TestOption::Container],
                );
            }
        }
        if let Some(obstacle) = self.workload.inspection_obstacle.as_ref().filter(|_| !self.has_growth_check()) {
            parts.push(Omission::without_inspector("leaks", obstacle, self.workload));
        }
        parts
    }

    /// Returns all parts that are left out. A simpler leak check takes the place of the inspector, so the verdict doesn't name it.
    pub(crate) fn left_out(&self) -> Vec<Omission> {
        let obstacle = self.workload.inspection_obstacle.as_ref().filter(|_| self.has_growth_check());
        let detail =
            obstacle.map(|it| Omission::without_inspector("leaks of the heap, sockets and threads", it, self.workload));
        self.gaps().into_iter().chain(detail).collect()
    }

    /// Returns why even a flawless program loses requests while its pods are replaced.
    pub(crate) fn outage(&self) -> Option<&'static str> {
        match self.workload.replicas() {
            _ if !self.has_load() || !self.faults.replaces_pods() => None,
            1 => Some("there is only one pod"),
            _ => self.is_headless().then_some(HEADLESS),
        }
    }

    /// Returns the same for the rollouts of a release.
    pub(crate) fn rollout_outage(&self) -> Option<&'static str> {
        if !self.has_load() || self.release.is_none() {
            return None;
        }
        if self.workload.updates_with_outage() {
            Some("the update strategy leaves no ready pod")
        } else {
            self.is_headless().then_some(HEADLESS)
        }
    }

    /// Returns the requests if the load has writes that it reads back.
    pub(crate) fn writes(&self) -> Option<&Requests> {
        self.traffic.as_ref().ok()?.writes()
    }

    /// Returns whether the load checks what its responses contain.
    pub(crate) fn checks_responses(&self) -> bool {
        let requests =
            self.traffic.as_ref().ok().filter(|_| self.workload.script.is_none()).and_then(Traffic::http_requests);
        requests.is_some_and(|requests| requests.all.iter().any(|request| request.method.is_none()))
    }

    /// Returns whether responses can stay empty after a fault, or writes can be missing.
    pub(crate) fn can_miss_data(&self) -> bool {
        self.checks_responses() && !self.faults.network().is_empty() || self.writes().is_some()
    }

    pub(crate) fn is_headless(&self) -> bool {
        self.traffic.as_ref().is_ok_and(|traffic| traffic.is_headless)
    }

    pub(crate) fn has_growth_check(&self) -> bool {
        !self.inspects() && self.workload.can_read_usage && self.workload.replicas() <= MAX_MEASURED_REPLICAS
    }

    /// Returns the containers of the template, besides the main one, whose memory and log count.
    pub(crate) fn followed_containers(&self) -> Vec<&str> {
        let mut names = self.workload.other_containers();
        names.retain(|name| self.workload.has_in_template(name));
        names.truncate(MAX_USAGE_MONITORS - 1);
        // The logs of all pods share one limit.
        let room = (MAX_LOGGED_REPLICAS / self.workload.replicas()).saturating_sub(1);
        names.truncate(room.try_into().unwrap_or(0));
        names
    }

    pub(crate) fn has_log_monitor(&self) -> bool {
        self.workload.replicas() <= MAX_LOGGED_REPLICAS
    }
}

/// Returns the name of a workload for the names of other objects, with an end that makes it unique.
pub fn short_name(workload: &str, suffix: Option<&str>) -> String {
    let suffix = suffix.map_or_default(|suffix| format!("-{suffix}"));
    let name = text::head(workload, MAX_NAME - suffix.len()).replace('.', "-");
    format!("{}{suffix}", name.trim_end_matches('-'))
}

/// Returns the requests, or else why they are impossible. The outer error says that the options need a port that the workload lacks.
fn choose_traffic(
    workload: &Workload,
    options: &TestOptions,
    setting: &Setting,
    name: &str,
) -> Result<Result<Traffic, NoLoad>, Refusal> {
    let needs_choice = workload.script.is_none() && (setting.author.has_test() || options.new_image.is_some());
    Ok(match ports::choose(workload, options, options.has_paths(workload)) {
        Err(problem) if options.via.is_some() => return Err(Refusal::invalid(TestOption::Via, problem.describe())),
        Err(problem) if options.port.is_some() => return Err(Refusal::invalid(TestOption::Port, problem.describe())),
        _ if options.rate == Some(0) => Err(NoLoad::Unwanted),
        Err(problem) if !options.paths.is_empty() => {
            return Err(Refusal::invalid(TestOption::Path, problem.describe()));
        }
        Err(problem) if options.write.is_some() => {
            return Err(Refusal::invalid(TestOption::Write, problem.describe()));
        }
        Err(problem) if workload.description.is_some() => {
            return Err(Refusal::invalid(TestOption::Openapi, problem.describe()));
        }
        Err(NoPort::Ambiguous(ports)) if needs_choice => {
            let (reason, fix) = (
                "several ports can be for clients".into(),
                advice![format!("choose one of {ports} with "), TestOption::Port],
            );
            return Err(Refusal::RuledOut { part: "the load", reason, fix, without: TestOption::Rate.set(0) });
        }
        Err(problem) => Err(NoLoad::NoPort(problem)),
        Ok(port) => Ok(Traffic::new(workload, &port, options, name)?),
    })
}
