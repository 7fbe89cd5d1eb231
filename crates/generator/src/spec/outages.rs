//! Phases in which each dependency fails alone, and in which idle connections die. An earlier fault finds the dependencies and ranks them.

use serde_json::{Value, json};

use super::{
    Builder,
    steps::{self, phase},
};
use crate::{
    Design,
    timetable::{LONG_OUTAGE_SECONDS, NAT_SECONDS},
};
use soak_api::{
    Duration, Phase, Reason, Step,
    findings::{Dependency, ExperimentKind},
    spec::{fault::ConnectionFault, step::InjectStep},
    status::test_plan::PartKind,
};

pub(super) const PHASE: &str = "outages";
/// Duration of the short outage of a dependency without recent traffic, in seconds. Many caches keep their entries for a minute.
pub(crate) const IDLE_OUTAGE_SECONDS: u64 = 70;
/// Duration up to which a short outage continues while the memory grows, in seconds.
pub(crate) const MAX_OUTAGE_SECONDS: u64 = 100;
/// Time in which a service must recover from a long outage. Common back-offs reach five minutes.
const LONG_RECOVERY: Duration = Duration::from_secs(360);
/// Time that the step of a long outage can need for its helpers, in seconds.
const HELPER_SECONDS: u64 = 900;
/// Time for which an optional dependency hangs. Its second half lies beyond the timeout of the first requests.
const HANG_TIME: Duration = Duration::from_secs(20);

impl Design<'_> {
    /// Returns the time in which the service must recover from a long outage.
    pub(crate) fn long_recovery(&self) -> Duration {
        self.options.recovery_timeout.map_or(LONG_RECOVERY, |own| own.max(LONG_RECOVERY))
    }
}

impl Builder<'_> {
    /// Returns the phase, if the soak has it. `last` is the condition for the last cycle.
    pub(super) fn outages(&mut self, last: Option<&String>) -> Option<Phase> {
        let Design { faults, times, .. } = self.design;
        let (fault, scout) = faults.outage.zip(faults.scout())?;
        let path = format!("phases/{PHASE}");
        self.comment(&path, fault.description);
        self.comment(&path, format!("The step {} has ranked them by their traffic.", scout.name()));
        let outputs = format!("steps.{}.outputs", scout.name());
        let exists = |rank| format!("has({outputs}.{})", Dependency::port_output(rank));
        let mut conditions = Vec::from_iter(last.cloned());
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
        let steps: Vec<Step> = (1..=times.outages.count).flat_map(step).collect();
        self.comment(&format!("{path}/steps/hang-1"), "If the requests do without that server, it also hangs alone.");
        self.add_steps(PartKind::Experiment(fault.kind), PHASE, &steps);
        let on_not_recovered = self.repair();
        Some(Phase { on_not_recovered, ..phase(PHASE, Some(&conditions.join(" && ")), steps) })
    }

    fn outage(&self, name: &str, outputs: &str, rank: u64) -> Step {
        let times = self.design.times;
        let mut template = self.fault_template();
        template["network"] = self.one_dependency(ConnectionFault::Reset, outputs, rank);
        template["recovery"]["examine"] = true.into();
        if times.is_long {
            let share = format!("{} / int({outputs}.{})", times.outages.seconds, Dependency::COUNT);
            let duration = Value::from(format!("${{math.least({LONG_OUTAGE_SECONDS}, {share})}}s"));
            let timeout = self.design.long_recovery();
            // With a minimum, the run can end an outage that endangers the node.
            (template["duration"], template["recovery"]["minDuration"]) = (duration.clone(), duration);
            template["recovery"]["timeout"] = json!(timeout);
            let mut step = steps::inject(name, template);
            let seconds = timeout.as_std().as_secs().saturating_add(LONG_OUTAGE_SECONDS + HELPER_SECONDS);
            step.body.timeout = Some(Duration::from_secs(seconds));
            return step;
        }
        let [usual, long] = [times.outages.seconds, IDLE_OUTAGE_SECONDS].map(Duration::from_secs);
        let duration = format!("${{has({outputs}.{}) ? '{long}' : '{usual}'}}", Dependency::idle_output(rank));
        if self.design.inspects() {
            template["duration"] = json!(Duration::from_secs(MAX_OUTAGE_SECONDS));
            template["recovery"]["minDuration"] = duration.into();
        } else {
            template["duration"] = duration.into();
        }
        steps::inject(name, template)
    }

    /// Returns the phase without requests, in which connections die. `last` is the condition for the last cycle.
    pub(super) fn idle_time(&mut self, last: Option<&String>) -> Option<Phase> {
        let Design { faults, times, .. } = self.design;
        let fault = faults.idle?;
        let name = fault.name();
        self.comment(&format!("phases/{name}"), fault.description);
        let mut template = self.fault_template();
        template["network"] = self.network(ConnectionFault::Dead);
        template["network"]["idleFor"] = json!(Duration::from_secs(NAT_SECONDS));
        template["recovery"]["examine"] = true.into();
        template["recovery"]["pause"] = json!(Duration::from_secs(times.idle_seconds));
        let steps = vec![steps::inject(name, template)];
        self.add_steps(PartKind::Experiment(fault.kind), name, &steps);
        Some(Phase { on_not_recovered: self.repair(), ..phase(name, last, steps) })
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
