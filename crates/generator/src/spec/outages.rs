//! Phase in which each dependency fails alone. An earlier fault finds the dependencies, so its steps select them by their rank.

use serde_json::json;

use super::{
    Builder,
    steps::{self, phase, sleep},
};
use crate::{
    Design,
    timetable::{IDLE_OUTAGE_SECONDS, RECONNECT_SECONDS},
};
use soak_api::{
    Duration, Phase, Reason, Step,
    findings::{Dependency, ExperimentKind},
    spec::fault::ConnectionFault,
    status::test_plan::PartKind,
};

pub(super) const PHASE: &str = "outages";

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
            step
        };
        let mut steps: Vec<Step> = (1..=times.outages.count).map(step).collect();
        self.add_steps(PartKind::Experiment(fault.kind), PHASE, &steps);
        steps.push(sleep("reconnect", RECONNECT_SECONDS));
        let on_not_recovered = self.repair();
        Some(Phase { on_not_recovered, ..phase(PHASE, Some(&conditions.join(" && ")), steps) })
    }

    /// Returns a step that refuses all connections to a port, except those to the other dependencies. That includes new addresses.
    fn outage(&self, name: &str, outputs: &str, rank: u64) -> Step {
        let (port, own) = (Dependency::port_output(rank), Dependency::addresses_output(rank));
        let all = Dependency::ALL_ADDRESSES;
        let mut template = self.fault_template();
        template["network"] = self.network(ConnectionFault::Reset);
        template["network"]["ports"] = json!([format!("${{int({outputs}.{port})}}")]);
        template["network"]["except"] =
            format!("${{{outputs}.{all}.split(',').filter(it, !(it in {outputs}.{own}.split(',')))}}").into();
        let [usual, long] = [self.design.times.outages.seconds, IDLE_OUTAGE_SECONDS].map(Duration::from_secs);
        template["duration"] =
            format!("${{has({outputs}.{}) ? '{long}' : '{usual}'}}", Dependency::idle_output(rank)).into();
        template["recovery"]["examine"] = true.into();
        steps::inject(name, template)
    }
}
