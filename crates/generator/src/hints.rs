//! Sentences that tell the user what a generated soak does, what it leaves out, and how to start it.

use crate::{
    Design, container,
    design::MAX_LOGGED_REPLICAS,
    experiments, fault_choice,
    openapi::Exclusion,
    options::OptionsExt,
    release::Release,
    slips::give_values,
    spec::outages::{IDLE_OUTAGE_SECONDS, MAX_OUTAGE_SECONDS},
    timetable::{LONG_OUTAGE_SECONDS, Outages, Timetable},
    traffic::{NoLoad, Request, Traffic},
    weaknesses, writes,
    yaml::on_one_line,
};
use soak_api::{
    Duration, advice,
    advice::{Advice, TestOption},
    gitops::Tool,
    records::digest,
    spec::test::{TestOptions, WorkloadKind, WorkloadRef},
    status::test_plan::{LeftOut, LongerTest, PartKind, PlannedPart, TestPlan},
    text,
};
use soak_findings::words;

/// Maximum number of the notes of a plan, and the maximum length of each of its strings.
const MAX_NOTES: usize = 16;
const MAX_TEXT: usize = 400;
/// Maximum length of a request in a plan.
const MAX_REQUEST: usize = 120;
/// Maximum number of operations that a hint names for one reason. The manifest lists all.
const MAX_NAMED: usize = 3;

/// Returns the lines that a user reads before agreeing to a test.
pub fn describe_plan(plan: &TestPlan) -> Vec<String> {
    let WorkloadRef { kind, name, .. } = &plan.workload_ref;
    let minutes = plan.duration.map_or(0, |duration| duration.as_std().as_secs().div_ceil(60));
    let pods = words::counted(plan.replicas.unwrap_or(0).into(), "pod");
    let [container, image] = [&plan.container, &plan.image].map(|it| it.as_deref().unwrap_or_default());
    let mut lines = plan.notes.clone();
    lines.extend(
        plan.left_out.iter().map(|it| format!("The test leaves out {}. To include it, {}.", it.describe(), it.fix)),
    );
    lines.push(format!(
        "For about {minutes} minutes, this tests {kind} {name} ({pods}, container {container}, {image}). It:"
    ));
    if let Some((rate, address)) = plan.rate.zip(plan.address.as_ref()) {
        let start = format!("  - sends {rate} requests per second to {address}:");
        match &plan.requests[..] {
            [only] => lines.push(format!("{start} {only}")),
            all => lines.extend([start].into_iter().chain(all.iter().map(|request| format!("      {request}")))),
        }
    }
    lines.extend(plan.actions.iter().map(|action| format!("  - {action}")));
    if !plan.timeline.is_empty() {
        lines.push("Its timeline:".into());
        lines.extend(plan.timeline.iter().map(|line| format!("  {line}")));
    }
    lines.iter().map(|line| on_one_line(line)).collect()
}

/// Facts to which a user agrees. They have no sentence, so that new words keep a consent valid.
#[derive(serde::Serialize)]
struct Consent<'a> {
    address: Option<&'a str>,
    requests: &'a [String],
    rate: u32,
    container: Option<&'a str>,
    parts: Vec<PartKind>,
    targets: u64,
    killed_pods: u64,
    outages: [u64; 2],
    /// Whether the test creates a Service, inspects the pods, may send signals, keeps connections idle, and replaces broken pods.
    changes: [bool; 5],
    #[serde(skip_serializing_if = "Option::is_none")]
    replaced_dependency: Option<String>,
    /// Idle time and number of restarts of a long test.
    #[serde(skip_serializing_if = "Option::is_none")]
    long: Option<[u64; 2]>,
}

impl Design<'_> {
    fn word(&self, advice: &Advice) -> String {
        advice.word(self.setting.author)
    }

    fn digest(&self, plan: &TestPlan, requests: &[String]) -> String {
        let consent = Consent {
            address: plan.address.as_deref(),
            requests,
            rate: self.rate,
            container: plan.container.as_deref(),
            // Reading the responses does nothing to the workload.
            parts: plan.parts.iter().map(|part| part.kind).filter(|kind| *kind != PartKind::Responses).collect(),
            targets: if self.faults.repeated.is_empty() { 0 } else { self.max_targets() },
            killed_pods: self.faults.kill.map_or(0, |_| self.workload.killed_pods()),
            outages: [self.times.outages.count, self.times.outages.seconds],
            changes: [
                self.has_own_service(),
                self.inspects(),
                !self.options.no_signals,
                self.keeps_connections_idle(),
                self.repairs(),
            ],
            replaced_dependency: self.options.replace_dependency.as_ref().map(ToString::to_string),
            long: self.times.is_long.then_some([self.times.idle_seconds, self.times.restarts]),
        };
        digest(&serde_json::json!(consent).to_string())
    }

    fn has_own_service(&self) -> bool {
        self.traffic.as_ref().is_ok_and(|traffic| traffic.own_service.is_some())
    }

    fn keeps_connections_idle(&self) -> bool {
        self.keep_alive_traffic().is_some() && self.pooling_balancer().is_some()
    }

    /// Returns whether the load only sends the request of a probe.
    fn has_default_path(&self) -> bool {
        let is_http = self.traffic.as_ref().is_ok_and(|traffic| matches!(traffic.request, Request::Http { .. }));
        is_http && self.workload.script.is_none() && !self.options.has_paths(self.workload)
    }

    fn notes(&self) -> Vec<String> {
        [self.describe(), self.describe_omissions(), self.describe_release(), self.describe_faults()].concat()
    }

    pub(crate) fn plan(&self, parts: Vec<PlannedPart>) -> TestPlan {
        let workload = self.workload;
        let cut = |text: &String| text::cut(text, MAX_TEXT);
        let traffic = self.traffic.as_ref().ok();
        let requests = traffic.filter(|_| workload.script.is_none()).map_or_default(Traffic::titles);
        let suspects = parts.iter().map(|part| (part.kind.name().to_owned(), weaknesses::suspects(self, part.kind)));
        let mut plan = TestPlan {
            workload_ref: WorkloadRef::new(workload.kind, &workload.name),
            replicas: workload.replicas().try_into().ok(),
            container: workload.container().map(|container| cut(&container.name)),
            image: workload.container().and_then(|container| container.image.as_ref().map(cut)),
            address: traffic.map(|traffic| traffic.usual_address.clone()),
            requests: requests.iter().map(|request| text::cut(request, MAX_REQUEST)).collect(),
            rate: (!requests.is_empty()).then_some(self.rate),
            faults: self.faults.in_order().iter().map(|fault| fault.name().into()).collect(),
            duration: Some(Duration::from_secs(self.times.total_seconds)),
            timeline: self.timeline(),
            rounds: self.times.cycles.try_into().ok(),
            longer: self.longer_test(),
            actions: self.actions(),
            notes: self.notes().iter().take(MAX_NOTES).map(cut).collect(),
            outage_time: self.faults.outage.map(|_| Duration::from_secs(self.times.outages.total_seconds())),
            suspects: suspects.filter(|(_, all)| !all.is_empty()).collect(),
            parts: parts.into_iter().map(|part| self.complete_part(part)).collect(),
            has_default_path: self.has_default_path(),
            // A drain leaves the pods of a DaemonSet alone.
            blocked_drain: workload.eviction_obstacle().filter(|_| workload.kind != WorkloadKind::DaemonSet),
            left_out: self
                .left_out()
                .iter()
                .map(|it| it.word(self.setting.author))
                .map(|it| LeftOut { part: cut(&it.part), reason: cut(&it.reason), ..it })
                .collect(),
            settings: crate::settings::describe(workload, self.options),
            load_balancer: self.load_balancer().map(|balancer| balancer.title.clone()),
            has_proxy: workload.has_proxy(),
            required_label: None,
            digest: None,
            command: None,
            base_command: None,
        };
        let writes = self.writes().into_iter().flat_map(|requests| &requests.writes).map(|write| write.title.clone());
        plan.digest = Some(self.digest(&plan, &requests.into_iter().chain(writes).collect::<Vec<_>>()));
        plan
    }

    /// Returns the next usual duration that finds much slower leaks.
    #[expect(clippy::cast_precision_loss, reason = "times are far below 2^53")]
    fn longer_test(&self) -> Option<LongerTest> {
        let seconds =
            [1, 8, 72].map(|hours| hours * 3_600).into_iter().find(|it| *it >= 4 * self.times.total_seconds)?;
        let duration = Duration::from_secs(seconds);
        let options = TestOptions { duration: Some(duration), ..self.options.clone() };
        let faults = fault_choice::choose(&self.selection, self.workload, self.traffic.as_ref(), &options).ok()?;
        let longer = Timetable::new(Some(duration), &faults, self.release.is_some()).ok()?;
        let factor = longer.unbroken_seconds as f64 / self.times.unbroken_seconds as f64;
        Some(LongerTest { duration, factor: factor.floor() })
    }

    /// Says what the soak sends, and what it leaves out.
    fn describe(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(match (&self.workload.script, &self.traffic) {
            (Some(script), traffic) => {
                let files: Vec<&str> = script.files.keys().map(String::as_str).collect();
                let target = traffic.as_ref().map_or("its own URLs", |traffic| &traffic.base_url);
                Some(format!("The script gets {target}, and these files of its directory: {}.", files.join(", ")))
            }
            // The plan of a test has the requests.
            (None, Ok(traffic)) => traffic.is_tcp().then(|| {
                self.word(&advice![
                    format!("The load only connects to {}. If that port speaks HTTP, use ", traffic.address),
                    TestOption::Path,
                    "; otherwise, add send and expect to the load."
                ])
            }),
            (None, Err(cause @ NoLoad::Unwanted)) => {
                Some(self.word(&advice!["The test sends no load and tests no work, because ", cause.describe(), "."]))
            }
            // It is among the parts that are left out.
            (None, Err(NoLoad::NoPort(_))) => None,
        });
        if self.options.write.is_some() && self.writes().is_none() && self.has_load() {
            lines.push(self.word(&advice![
                "Warning: the test can neither check nor delete these writes. For that, put {token} into ",
                TestOption::Body,
                "."
            ]));
        }
        if self.has_default_path() {
            lines.push(self.word(&advice![
                "That path tests little of the application. Name the requests of your users with ",
                TestOption::Path,
                " or ",
                TestOption::Openapi,
                "."
            ]));
        }
        let requests = self.traffic.as_ref().ok().and_then(Traffic::http_requests);
        for name in requests.into_iter().flat_map(|requests| &requests.unfilled) {
            lines.push(self.word(&advice![
                format!("Warning: the load sends {{{name}}} with its braces. Give it values, as with "),
                give_values(name),
                "."
            ]));
        }
        lines.extend(
            self.outage()
                .or_else(|| self.rollout_outage())
                .map(|cause| format!("Requests may fail while pods are replaced, because {cause}.")),
        );
        if self.workload.inspection_obstacle.is_none() && container::is_jvm_without_tmp(self.workload) {
            let warning = "Warning: the heap of a JVM can't be measured with a read-only /tmp, so the run would be inconclusive. Mount an emptyDir at /tmp, or add ";
            lines.push(self.word(&advice![warning, TestOption::Ignore.list(&["heap"]), "."]));
        }
        if !self.has_log_monitor() {
            lines.push(format!("The test searches no logs, because it can follow at most {MAX_LOGGED_REPLICAS} pods."));
        }
        lines
    }

    fn describe_release(&self) -> Vec<String> {
        let Some(release @ Release { old_image, image, .. }) = &self.release else { return Vec::new() };
        let minutes = self.times.total_seconds.div_ceil(60);
        let mut lines = vec![
            format!(
                "The test measures {old_image}, then {image}, and then the old image again. It takes about {minutes} minutes."
            ),
            "Caution: the rollback restores the image, but no data that the new one has migrated.".into(),
            match release.gitops {
                Some(Tool { name, feature }) => {
                    format!("Warning: {name} manages the workload. Suspend its {feature}, or the run is inconclusive.")
                }
                None => "Pause GitOps that would undo the rollout.".into(),
            },
        ];
        let kinds = [("init container", &release.init_containers), ("container", &release.containers)];
        let all: Vec<String> =
            kinds.iter().flat_map(|(kind, names)| names.iter().map(move |name| format!("{kind} {name}"))).collect();
        if all.len() > 1 {
            lines.push(format!(
                "These have the old image, so they all get the new one, and their migrations really run: {}.",
                all.join(", ")
            ));
        }
        if self.schedule().is_some() {
            lines.push(format!(
                "Warning: each run of the schedule tests this one release. When the workload no longer has {old_image}, the runs end without a verdict."
            ));
        }
        lines
    }

    /// Returns a sentence for each reason why operations of the description are left out.
    fn describe_omissions(&self) -> Vec<String> {
        let describe = |(Exclusion { reason, .. }, operations): (&Exclusion, &Vec<String>)| {
            let named = operations[..operations.len().min(MAX_NAMED)].join(", ");
            let others = operations.len().saturating_sub(MAX_NAMED);
            let others = if others == 0 { String::new() } else { format!(" and {others} more") };
            format!("The load leaves out {named}{others}, because {}.", self.word(reason))
        };
        self.traffic.iter().flat_map(|traffic| &traffic.omissions).map(describe).collect()
    }

    /// Returns the operations that these sentences only count.
    pub(crate) fn list_omissions(&self) -> Vec<String> {
        let omissions = self.traffic.iter().flat_map(|traffic| &traffic.omissions);
        let long = omissions.filter(|(_, operations)| operations.len() > MAX_NAMED);
        let list = |(Exclusion { reason, .. }, operations): (&Exclusion, &Vec<String>)| {
            let items: Vec<String> = operations.iter().map(|operation| format!("  {operation}")).collect();
            [vec![format!("The load leaves these out, because {reason}:")], items].concat()
        };
        long.flat_map(list).collect()
    }

    fn describe_faults(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.options.faults.is_empty() && self.release.is_some() && self.has_load() {
            lines.push(self.word(&advice![
                "To also test aborted requests and outages of what the pods call, add ",
                TestOption::Faults.list(&["all"]),
                "."
            ]));
        }

        if !self.faults.clients().is_empty() {
            lines.push(
                "Caution: the clients that misbehave also cause work in the databases that the pods share with others."
                    .into(),
            );
        }
        for image in self.workload.pulled_images().into_iter().filter(|_| self.creates_pods()) {
            lines.push(format!(
                "Warning: new pods pull {image} again. If that tag has moved, the first restart deploys what it names now, and the run ends without a verdict."
            ));
        }
        lines
    }

    fn describe_repeated_faults(&self) -> Vec<String> {
        let (clients, network) = (self.faults.clients(), self.faults.network());
        let groups = if self.network_targets() == self.max_targets() {
            vec![([clients, network].concat(), self.max_targets())]
        } else {
            vec![(clients, self.max_targets()), (network, self.network_targets())]
        };
        let describe = |(faults, pods): (Vec<_>, u64)| {
            let noun = if faults.len() == 1 { "fault" } else { "faults" };
            format!("injects the {noun} {} into {}", experiments::names(&faults), words::counted(pods, "pod"))
        };
        let mut all: Vec<String> = groups.into_iter().filter(|(faults, _)| !faults.is_empty()).map(describe).collect();
        if let Some(network) = all.last_mut().filter(|_| self.network_targets() < self.max_targets()) {
            network.push_str(", and into the oldest if only it calls a dependency");
        }
        all.extend(self.faults.late_stall.map(|stall| describe((vec![stall], self.max_targets()))));
        all
    }

    /// Says all that a test does to the workload, besides its requests.
    fn actions(&self) -> Vec<String> {
        let Self { workload, faults, .. } = self;
        let mut actions = Vec::new();
        if workload.script.is_some() {
            actions.push("runs your script".to_owned());
        }
        actions.extend(
            self.writes().into_iter().flat_map(|requests| writes::describe(requests, self.times.total_seconds)),
        );
        if self.has_own_service() {
            actions.push("creates a Service for that time, which selects only these pods".into());
        }
        if self.inspects() {
            actions.push(match container::name_signaled_runtime(workload) {
                _ if self.options.no_signals => "inspects the pods, without signals".into(),
                Some(runtime) => format!("inspects the pods, with a signal to {runtime}"),
                None => "inspects the pods".into(),
            });
        }
        if self.keeps_connections_idle() {
            actions.push("leaves two connections to each pod idle for a minute".into());
        }
        actions.extend(self.describe_repeated_faults());
        if faults.outage.is_some() {
            let Outages { count, seconds } = self.times.outages;
            let time = if self.times.is_long {
                format!("up to {} minutes", LONG_OUTAGE_SECONDS / 60)
            } else {
                format!(
                    "{seconds} s, {IDLE_OUTAGE_SECONDS} s if it is idle, and up to {MAX_OUTAGE_SECONDS} s while the memory grows"
                )
            };
            actions.push(format!("cuts the pods off from each of up to {count} dependencies alone, for {time}"));
            actions.push("lets each of them hang alone if the requests do without it".into());
        }
        if faults.idle.is_some() {
            let minutes = self.times.idle_seconds / 60;
            actions
                .push(format!("pauses the load for {minutes} minutes, and lets the idle connections of the pods die"));
        }
        if let Some(dependency) = &workload.dependency {
            let pods = words::counted(dependency.replicas(), "pod");
            actions.push(format!(
                "deletes the {pods} of {} {}, with all data that no volume keeps",
                dependency.kind, dependency.name
            ));
        }
        if faults.crash.is_some() {
            let again = if faults.scout().is_some() { ", and another one during an outage" } else { "" };
            actions.push(format!("kills the container of a pod{again}"));
        }
        if self.repairs() {
            actions.push("replaces pods that don't recover from a fault, one at a time".into());
        }
        if self.release.is_some() {
            actions.push("replaces all pods three times".into());
        }
        if faults.restart.is_some() {
            let pools = if faults.refill().is_some() { ", right after another burst" } else { "" };
            let times = if self.times.restarts > 1 { format!(" {} times", self.times.restarts) } else { String::new() };
            actions.push(format!("restarts all pods{times}{pools}"));
        }
        if faults.kill.is_some() {
            actions.push(match workload.killed_pods() {
                1 => "deletes 1 pod".into(),
                pods => format!("deletes up to {pods} pods at once, if their disruption budget allows it then"),
            });
        }
        actions
    }

    pub(crate) fn commands(&self) -> Vec<String> {
        let (name, namespace) = (&self.name, &self.workload.namespace);
        let command = if self.schedule().is_some() { "trigger" } else { "wait" };
        vec![
            "This manifest is for Git and for your own changes. To only get a verdict, use kubectl soak test.".into(),
            "To start it, save it as soak.yaml, and then:".into(),
            format!(
                "  kubectl label namespace {namespace} soak.dev/injection=allowed --overwrite   # allows faults in this namespace"
            ),
            "  kubectl apply -f soak.yaml".into(),
            format!("  kubectl soak {command} {name} -n {namespace} --report report"),
        ]
    }
}
