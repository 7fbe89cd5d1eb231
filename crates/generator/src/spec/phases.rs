//! Setup, the order of all phases, and the phases that replace pods.

use serde_json::json;

use super::{
    Builder, escape,
    steps::{self, IS_READY, calm_phase, phase, sleep},
};
use crate::{Design, neighbors::OwnService};
use soak_api::{
    Duration, Phase, Step,
    spec::{
        failureinjection::{Recovery, TargetSelector},
        step::WaitStep,
    },
};

/// Time after which a Service sends requests to a ready pod, and after which the clients of a headless one do, in seconds.
pub(super) const ENDPOINT_SECONDS: u64 = 5;
pub(super) const HEADLESS_SECONDS: u64 = 40;
/// Time in which the load shows what replaced pods have caused, in seconds.
const SETTLE_SECONDS: u64 = 10;
/// Name of the phase in which an outage is expected.
pub(super) const REPLACE: &str = "replace";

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
                "The usual Service also sends requests to other pods, whose responses would hide a change.",
            );
            all.extend([create_service(service), sleep("service-routes", ENDPOINT_SECONDS)]);
        }
        let failure_condition = design.release.as_ref().map(|release| {
            let (name, image) = (&release.container, &release.image);
            format!("object.spec.template.spec.containers.exists(c, c.name == '{name}' && c.image == '{image}')")
        });
        let ready = WaitStep { failure_condition, ..steps::until(self.workload_ref(), IS_READY) };
        all.push(steps::wait("ready", ready, Some(Duration::from_secs(300))));
        all
    }

    pub(super) fn phases(&mut self) -> Vec<Phase> {
        let Design { release, faults, times, .. } = self.design;
        // Only the faults repeat, so a soak without them has one cycle.
        let in_cycle = |number: u64| (!faults.repeated.is_empty()).then(|| format!("cycle.number == {number}"));
        let (first, last) = (in_cycle(1), in_cycle(times.cycles));
        let (first, last) = (first.as_ref(), last.as_ref());
        let mut all = if let Some(release) = release {
            self.roll_out(release, first)
        } else {
            self.comment("phases/serve", "Leaves the pods alone, so that a leak can grow.");
            vec![calm_phase("serve", first, times.serve_seconds)]
        };
        if !faults.repeated.is_empty() {
            all.extend(self.fault_phases(first, last));
        }
        all.extend(self.replace_pods(last));
        if let Some(release) = release {
            all.extend(self.roll_back(release, last));
        }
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
        let settle = || sleep("settle", if self.design.is_headless() { HEADLESS_SECONDS } else { SETTLE_SECONDS });
        let restart = faults.restart.map(|fault| {
            vec![
                steps::restart(fault.name, self.workload_ref(), "${cycle.number}"),
                steps::wait("restarted", steps::until(self.workload_ref(), IS_READY), None),
                sleep("old-pods-stop", SETTLE_SECONDS),
            ]
        });
        let kill = faults.kill.map(|fault| self.kill(fault.name));
        let all = if outage.is_some() {
            let steps = restart.into_iter().flatten().chain(kill).chain([settle()]).collect();
            vec![phase(REPLACE, when, steps), calm_phase("recovered", when, SETTLE_SECONDS)]
        } else {
            let kill = kill.map(|kill| phase("kill", when, vec![kill, settle()]));
            restart.map(|steps| phase("restart", when, steps)).into_iter().chain(kill).collect()
        };
        for fault in faults.restart.into_iter().chain(faults.kill) {
            let phase = if outage.is_some() { REPLACE } else { fault.name };
            self.comment(&format!("phases/{phase}/steps/{}", fault.name), fault.description);
        }
        if let Some(cause) = outage {
            self.comment("phases/replace", format!("Requests fail in this phase, because {cause}."));
            self.comment("phases/recovered", "The new pods must respond again.");
        }
        all
    }

    fn kill(&self, name: &str) -> Step {
        let count = self.design.workload.killed_pods();
        let target = TargetSelector { count: count.try_into().ok(), ..self.pods() };
        let recovery = Recovery {
            object_ref: Some(self.workload_ref()),
            success_condition: Some(IS_READY.into()),
            ..Recovery::default()
        };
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
