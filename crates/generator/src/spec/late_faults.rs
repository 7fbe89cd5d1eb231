//! Phases with the faults that occur once, after the leaks and residues are decided: a replaced dependency, and crashes.

use serde_json::json;

use super::{
    Builder, escape, refer_to,
    steps::{self, IS_READY, phase},
};
use crate::experiments::Experiment;
use soak_api::{
    Duration, Phase, Step,
    findings::{Dependency, ExperimentKind},
    spec::{
        failureinjection::{Recovery, TargetOrder, TargetSelector},
        fault::{ConnectionFault, ProcessFault, Signal},
        step::InjectStep,
    },
    status::test_plan::PartKind,
};

/// Name of the step of the outage around a crash, and its duration. Most programs have started by its end.
const CUT: &str = "cut";
const CUT_TIME: Duration = Duration::from_secs(30);

impl Builder<'_> {
    /// Returns the phases. `when` is the condition for the last cycle.
    pub(super) fn late_faults(&mut self, when: Option<&String>) -> Vec<Phase> {
        let mut all = Vec::new();
        for fault in self.design.faults.late() {
            let name = fault.name();
            self.comment(&format!("phases/{name}/steps/{name}"), fault.description);
            let steps = if fault.kind == ExperimentKind::Crash {
                self.crashes(fault)
            } else {
                Vec::from_iter(self.replace_dependency(fault))
            };
            let phase = Phase { on_not_recovered: self.repair(), ..phase(name, when, steps) };
            all.push(self.part(PartKind::Experiment(fault.kind), phase));
        }
        all
    }

    fn replace_dependency(&self, fault: &Experiment) -> Option<Step> {
        let dependency = self.design.workload.dependency.as_ref()?;
        let target = TargetSelector {
            selector: Some(dependency.pods.selector.clone()),
            owner: Some(dependency.owner()),
            percent: Some(100),
            ..TargetSelector::default()
        };
        let recovery = Recovery {
            examine: Some(true),
            object_ref: Some(refer_to(dependency)),
            success_condition: Some(IS_READY.into()),
            ..self.recovery()
        };
        Some(steps::inject(fault.name(), json!({"target": target, "podKill": {}, "recovery": recovery})))
    }

    /// Returns the crash under load, and that during an outage. They get different pods, because the kubelet delays a second restart.
    fn crashes(&mut self, fault: &Experiment) -> Vec<Step> {
        let one_pod = |order| TargetSelector { count: Some(1), order: Some(order), ..self.pods() };
        let crash = |name, order| {
            let process = ProcessFault {
                container: self.design.workload.container().map(|it| escape(&it.name)),
                signal: Signal::Kill,
            };
            steps::inject(name, json!({"target": one_pod(order), "process": process, "recovery": self.recovery()}))
        };
        let alone = crash(fault.name(), TargetOrder::Newest);
        let Some(scout) = self.design.faults.scout() else { return vec![alone] };

        let outputs = format!("steps.{}.outputs", scout.name());
        let network = self.one_dependency(ConnectionFault::Reset, &outputs, 1);
        let template = json!({"target": one_pod(TargetOrder::Oldest), "network": network, "duration": CUT_TIME});
        let ready_condition = Some("object.?status.?phase.orValue('') == 'Injected'".into());
        let mut cut = Step { background: true, ready_condition, ..steps::inject(CUT, template) };
        cut.body.when = Some(format!(
            "steps.{}.state == 'Succeeded' && has({outputs}.{})",
            fault.name(),
            Dependency::port_output(1)
        ));
        let mut again = crash("crash-in-outage", TargetOrder::Oldest);
        again.body.when = Some(format!("has(steps.{CUT}.outputs.{})", InjectStep::INJECTED_AT));
        self.comment(
            &format!("phases/{}/steps/{CUT}", fault.name()),
            "Cuts one pod off from its busiest dependency, so that its container starts without it.",
        );
        vec![alone, cut, again]
    }
}
