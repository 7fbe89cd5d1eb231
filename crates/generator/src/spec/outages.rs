//! Phase in which each dependency fails alone. An earlier fault finds the dependencies, so its steps select them by their rank.

use serde_json::{Value, json};

use super::{
    Builder,
    steps::{self, phase, sleep},
};
use crate::{
    Design,
    timetable::{IDLE_OUTAGE_SECONDS, MAX_OUTAGE_SECONDS, RECONNECT_SECONDS},
};
use soak_api::{
    Duration, Phase, Reason, Step,
    findings::{Dependency, ExperimentKind},
    spec::{fault::ConnectionFault, step::InjectStep},
    status::test_plan::PartKind,
};

pub(super) const PHASE: &str = "outages";
/// Time for which an optional dependency hangs. Its second half lies beyond the timeout of the first requests.
const HANG_TIME: Duration = Duration::from_secs(20);

impl Builder<'_> {
    /// Returns the phase, if the soak has it. `first` is the condition for the first cycle.
    pub(super) fn outages(&mut self, first: Option<&String>) -> Option<Phase> {
        let Design { faults, times, .. } = self.design;
        let (fault, scout) = faults.outage.zip(faults.scout())?;
        let path = format!("phases/{PHASE}");
        self.comment(&path, fault.description);
        self.comment(&path, format!("The step {} has ranked them by their traffic.", scout.name()));
        let outputs = format!("steps.{}.outputs", scout.name());
        let exists = |rank| format!("has({outputs}.{})", Dependency::port_output(rank));
        let mut conditions = Vec::from_iter(first.cloned());
        conditions.push(exists(1));
        // An outage is a longer reset, so it would only repeat that finding.
        let reset = faults.repeated.iter().find(|it| it.kind == ExperimentKind::Reset);
        conditions.extend(reset.map(|reset| format!("steps.{}.reason != '{}'", reset.name(), Reason::NotRecovered)));
        let step = |rank| {
            let mut step = self.outage(&format!("{}-{rank}", fault.name()), &outputs, rank);
            step.body.when = (rank > 1).then(|| exists(rank));
            let hang = self.hang(&step.name, &outputs, rank);
            [step, hang]
        };
        let mut steps: Vec<Step> = (1..=times.outages.count).flat_map(step).collect();
        self.comment(&format!("{path}/steps/hang-1"), "If the requests do without that server, it also hangs alone.");
        self.add_steps(PartKind::Experiment(fault.kind), PHASE, &steps);
        steps.push(sleep("reconnect", RECONNECT_SECONDS));
        let on_not_recovered = self.repair();
        Some(Phase { on_not_recovered, ..phase(PHASE, Some(&conditions.join(" && ")), steps) })
    }

    fn outage(&self, name: &str, outputs: &str, rank: u64) -> Step {
        let [usual, long] = [self.design.times.outages.seconds, IDLE_OUTAGE_SECONDS].map(Duration::from_secs);
        let duration = format!("${{has({outputs}.{}) ? '{long}' : '{usual}'}}", Dependency::idle_output(rank));
        let mut template = self.fault_template();
        template["network"] = self.one_dependency(ConnectionFault::Reset, outputs, rank);
        template["recovery"]["examine"] = true.into();
        if self.design.inspects() {
            template["duration"] = json!(Duration::from_secs(MAX_OUTAGE_SECONDS));
            template["recovery"]["minDuration"] = duration.into();
        } else {
            template["duration"] = duration.into();
        }
        steps::inject(name, template)
    }

    /// Returns the step in which a dependency hangs, if the requests have succeeded during the step with its `outage`.
    fn hang(&self, outage: &str, outputs: &str, rank: u64) -> Step {
        let mut template = self.fault_template();
        (template["network"], template["duration"]) =
            (self.one_dependency(ConnectionFault::Stall, outputs, rank), json!(HANG_TIME));
        template["recovery"]["examine"] = true.into();
        let mut conditions = vec![format!("has(steps['{outage}'].outputs.{})", InjectStep::OPTIONAL)];
        let stall = self.design.faults.repeated.iter().find(|it| it.kind == ExperimentKind::Stall);
        conditions.extend(stall.map(|stall| format!("steps.{}.reason != '{}'", stall.name(), Reason::NotRecovered)));
        let mut step = steps::inject(&format!("{}-{rank}", ExperimentKind::Hang.name()), template);
        step.body.when = Some(conditions.join(" && "));
        step
    }

    /// Returns a `network` fault for all connections to a port, except those to the other dependencies. That includes new addresses.
    pub(super) fn one_dependency(&self, connections: ConnectionFault, outputs: &str, rank: u64) -> Value {
        let (port, own, all) =
            (Dependency::port_output(rank), Dependency::addresses_output(rank), Dependency::ALL_ADDRESSES);
        let mut network = self.network(connections);
        network["ports"] = json!([format!("${{int({outputs}.{port})}}")]);
        network["except"] =
            format!("${{{outputs}.{all}.split(',').filter(it, !(it in {outputs}.{own}.split(',')))}}").into();
        network
    }
}
