//! Setup, the order of all phases, and the phases that replace pods.

use serde_json::json;

use super::{
    Builder, LOAD, escape,
    steps::{self, IS_READY, calm_phase, phase, sleep},
};
use crate::{Design, WorkloadKind, experiments::Experiment, neighbors::OwnService};
use soak_api::{
    Duration, Phase, Step,
    findings::ExperimentKind,
    names::label::RESTARTED_BY,
    spec::{
        failureinjection::{Recovery, TargetSelector},
        phase::Output,
        step::WaitStep,
    },
    status::test_plan::PartKind,
};

/// Time after which a Service sends requests to a ready pod, and after which the clients of a headless one do, in seconds.
pub(super) const ENDPOINT_SECONDS: u64 = 5;
pub(super) const HEADLESS_SECONDS: u64 = 40;
/// Time in which the load shows what replaced pods have caused, in seconds.
const SETTLE_SECONDS: u64 = 10;
/// Time in which a missing write can still appear at the end, in seconds.
const LATE_WRITE_SECONDS: u64 = 60;
/// Time in which evictions must replace all pods.
const EVICTION_TIME: Duration = Duration::from_secs(900);

impl Builder<'_> {
    pub(super) fn setup(&mut self) -> Vec<Step> {
        let design = self.design;
        let mut all = Vec::new();
        if let Some(release) = design.release.as_ref().filter(|_| design.schedule().is_some()) {
            all.extend(self.require_old_image(release));
        }
        if let Some(service) = design.traffic.as_ref().ok().and_then(|traffic| traffic.own_service.as_ref()) {
            self.comment(
                "setup/service",
                "The usual Service would send the load to other pods too, or to only some of these.",
            );
            all.extend([create_service(service), sleep("service-routes", ENDPOINT_SECONDS)]);
        }
        let failure_condition = design.release.as_ref().map(|release| {
            let (name, image) = (&release.container, &release.image);
            format!("object.spec.template.spec.containers.exists(c, c.name == '{name}' && c.image == '{image}')")
        });
        let ready = WaitStep { failure_condition, ..steps::until(self.workload_ref(), IS_READY) };
        all.push(steps::wait("ready", ready, Some(Duration::from_secs(300))));
        self.add_steps(PartKind::Start, "setup", &all);
        all
    }

    pub(super) fn phases(&mut self) -> Vec<Phase> {
        let Design { release, faults, times, .. } = self.design;
        // Only the rounds repeat.
        let in_cycle = |number: u64| (times.cycles > 1).then(|| format!("cycle.number == {number}"));
        let (first, last) = (in_cycle(1), in_cycle(times.cycles));
        let (first, last) = (first.as_ref(), last.as_ref());
        let mut all = if let Some(release) = release {
            self.roll_out(release, first)
        } else {
            self.comment("phases/serve", "Leaves the pods alone, so that a leak can grow.");
            vec![self.part(PartKind::Steady, calm_phase("serve", first, times.serve_seconds))]
        };
        if !faults.repeated.is_empty() {
            all.extend(self.fault_phases(last));
        }
        all.extend(self.late_faults(last));
        all.extend(self.fill_pools(last));
        if faults.can_break_requests() {
            all.push(self.reconnect(last));
        }
        self.add_part(PartKind::Between);
        all.extend(self.replace_pods(last));
        if faults.lifecycle.is_some() && self.design.inspects() {
            self.add_part(PartKind::Experiment(ExperimentKind::Lifecycle));
        }
        if let Some(release) = release {
            all.extend(self.roll_back(release, last));
            self.add_part(PartKind::Comparison);
        }
        if self.design.writes().is_some() {
            self.comment("phases/late-writes", "A write is only lost if it is still missing after a minute.");
            let wait = steps::sleep_while("late-writes", LATE_WRITE_SECONDS, &format!("loads.{LOAD}.missesData"));
            all.push(phase("late-writes", last, vec![wait]));
            self.add_part(PartKind::Writes);
        }
        if self.design.checks_responses() {
            self.add_part(PartKind::Responses);
        }
        self.add_part(PartKind::Leaks);
        all
    }

    /// Returns a selector for all pods of the workload.
    pub(super) fn pods(&self) -> TargetSelector {
        let workload = self.design.workload;
        TargetSelector {
            selector: Some(workload.pods.selector.clone()),
            owner: Some(workload.owner()),
            ..TargetSelector::default()
        }
    }

    /// Returns the phases with the restart and the killed pods.
    fn replace_pods(&mut self, when: Option<&String>) -> Vec<Phase> {
        let (faults, outage) = (&self.design.faults, self.design.outage());
        let seconds = if self.design.is_headless() { HEADLESS_SECONDS } else { SETTLE_SECONDS };
        let restart = |experiment: &Experiment| {
            let suffixes =
                (1..=self.design.times.restarts).map(|it| if it == 1 { String::new() } else { format!("-{it}") });
            suffixes.flat_map(|suffix| self.restart(experiment.name(), &suffix, seconds)).collect::<Vec<Step>>()
        };
        let restart = faults.restart.map(|it| (it, restart(it)));
        let kill = faults.kill.map(|it| (it, vec![self.kill(it.name()), sleep("settle", seconds)]));
        let mut all = Vec::new();
        for (experiment, steps) in restart.into_iter().chain(kill) {
            let name = experiment.name();
            self.comment(&format!("phases/{name}/steps/{name}"), experiment.description);
            if let Some(cause) = outage {
                self.comment(&format!("phases/{name}"), format!("Requests fail in this phase, because {cause}."));
            }
            all.push(self.part(PartKind::Experiment(experiment.kind), phase(name, when, steps)));
        }
        if let Some(last) = faults.kill.or(faults.restart).filter(|_| outage.is_some()) {
            self.comment("phases/recovered", "The new pods must respond again.");
            all.push(self.part(PartKind::Experiment(last.kind), calm_phase("recovered", when, SETTLE_SECONDS)));
        }
        all
    }

    /// Returns the steps of a rollout, whose names end with `suffix`. If a tool removes its annotation, the old pods stay, so a test then
    /// evicts them. The old pods get `stop_seconds` to stop.
    fn restart(&self, name: &str, suffix: &str, stop_seconds: u64) -> Vec<Step> {
        let [name, restarted, evict, stop, now] =
            [name, "restarted", "evict", "old-pods-stop", "now"].map(|name| format!("{name}{suffix}"));
        let mut wait = steps::wait(&restarted, steps::until(self.workload_ref(), IS_READY), None);
        let stop = sleep(&stop, stop_seconds);
        if self.design.workload.kind == WorkloadKind::Rollout {
            return vec![sleep(&now, 1), steps::restart_rollout(&name, self.workload_ref(), &now), wait, stop];
        }
        let start = steps::restart(&name, self.workload_ref(), &format!("${{cycle.number}}{suffix}"));
        if !self.design.setting.author.has_test() {
            return vec![start, wait, stop];
        }
        let annotations = "object.spec.template.metadata.?annotations.orValue({})";
        let value = format!("'{RESTARTED_BY}' in {annotations} && {annotations}['{RESTARTED_BY}'].startsWith(run.uid)");
        wait.body.outputs.push(Output { name: "stayed".into(), value });
        let target = TargetSelector { percent: Some(100), ..self.pods() };
        let recovery = Recovery { timeout: Some(EVICTION_TIME), ..self.until_ready() };
        let mut evict =
            steps::inject(&evict, json!({"target": target, "podKill": {"oneByOne": true}, "recovery": recovery}));
        evict.body.when = Some(format!("steps['{name}'].state == 'Succeeded' && !steps['{restarted}'].outputs.stayed"));
        vec![start, wait, evict, stop]
    }

    fn until_ready(&self) -> Recovery {
        Recovery {
            object_ref: Some(self.workload_ref()),
            success_condition: Some(IS_READY.into()),
            ..Recovery::default()
        }
    }

    fn kill(&self, name: &str) -> Step {
        let count = self.design.workload.killed_pods();
        let target = TargetSelector { count: count.try_into().ok(), ..self.pods() };
        let recovery = self.until_ready();
        let kill = soak_api::spec::fault::PodKillFault { within_budget: count > 1, ..Default::default() };
        steps::inject(name, json!({"target": target, "podKill": kill, "recovery": recovery}))
    }
}

fn create_service(service: &OwnService) -> Step {
    let port = k8s_openapi::api::core::v1::ServicePort {
        port: service.port,
        target_port: Some(k8s_openapi::apimachinery::pkg::util::intstr::IntOrString::Int(service.target_port)),
        name: service.port_name.as_deref().map(escape),
        app_protocol: service.app_protocol.as_deref().map(escape),
        ..Default::default()
    };
    let spec = json!({"selector": service.selector, "ports": [port]});
    let manifest = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": service.name}, "spec": spec});
    steps::create("service", manifest, "object != null", None)
}
