//! Completes the parts of a plan: how to test each one again, and how to test without it.

use crate::{
    Design,
    faults::Faults,
    selection::Selection,
    timetable::{DISRUPTION_SECONDS, Timetable},
};
use soak_api::{
    Duration,
    advice::{Advice, TestOption},
    findings::ExperimentKind,
    status::test_plan::{PartKind, PlannedPart},
};

impl Design<'_> {
    pub(crate) fn complete_part(&self, part: PlannedPart) -> PlannedPart {
        let without = if let PartKind::Experiment(kind) = part.kind { self.find_selection_without(kind) } else { None };
        PlannedPart {
            repeat: self.find_shortest_test(part.kind).to_string(),
            without: without.map_or_default(|selection| selection.items().to_vec()),
            ..part
        }
    }

    /// Returns the selection that lacks one experiment, unless that changes another one.
    fn find_selection_without(&self, kind: ExperimentKind) -> Option<Selection> {
        let (without, mut others) = (self.selection.without(kind.name()), self.selection.resolve().ok()?);
        let mut rest = without.resolve().ok()?;
        others.retain(|experiment| experiment.kind != kind);
        // The crash is left out wherever the kill is.
        if kind == ExperimentKind::Kill {
            others.retain(|experiment| experiment.kind != ExperimentKind::Crash);
            rest.retain(|experiment| experiment.kind != ExperimentKind::Crash);
        }
        (rest == others && kind != ExperimentKind::ReplaceDependency).then_some(without)
    }

    /// Returns the options of the shortest test that has a part.
    fn find_shortest_test(&self, part: PartKind) -> Advice {
        use ExperimentKind::{Burst, Lifecycle, Outage, Restart};
        match part {
            PartKind::Start => self.shortest(&Vec::from_iter(self.faults.lifecycle.map(|_| Lifecycle)), 0),
            PartKind::FreshPods | PartKind::Rollout | PartKind::Rollback => self.shortest(&[], 0),
            // A crash or a leak can need all of that time.
            PartKind::Steady | PartKind::Leaks if self.release.is_none() => {
                self.shortest(&[], self.times.unbroken_seconds + DISRUPTION_SECONDS)
            }
            PartKind::Experiment(Outage) if self.times.is_long => self.with_own_duration(&Selection::of(&[Outage])),
            PartKind::Experiment(Lifecycle) if self.faults.restart.is_some() => self.shortest(&[Restart, Lifecycle], 0),
            PartKind::Experiment(Lifecycle) => {
                self.shortest(&Vec::from_iter(self.faults.kill.map(|it| it.kind).into_iter().chain([Lifecycle])), 0)
            }
            PartKind::Experiment(ExperimentKind::ReplaceDependency) => {
                let option = self.options.replace_dependency.iter().map(|it| TestOption::ReplaceDependency.set(it));
                Advice::join([self.shortest(&[], 0)].into_iter().chain(option), " ")
            }
            PartKind::Experiment(kind) => self.shortest(&[kind], 0),
            PartKind::SecondBurst => self.shortest(&[Burst, Restart, Lifecycle], 0),
            PartKind::Steady
            | PartKind::Leaks
            | PartKind::OldVersion
            | PartKind::NewVersion
            | PartKind::OldAgain
            | PartKind::Comparison
            | PartKind::Responses
            | PartKind::Writes
            | PartKind::Between
            | PartKind::Idle => self.with_own_duration(&self.selection),
        }
    }

    /// Returns the options for some experiments in their shortest time, or in a longer one.
    fn shortest(&self, kinds: &[ExperimentKind], seconds: u64) -> Advice {
        let selection = Selection::of(kinds);
        let (experiments, is_release) = (selection.resolve().unwrap_or_default(), self.release.is_some());
        let faults = Faults::new(&experiments, self.workload, self.traffic.as_ref(), is_release);
        let seconds = Timetable::minimum(&faults, is_release).max(seconds).next_multiple_of(60);
        Advice::join([selection.option(), TestOption::Duration.set(Duration::from_secs(seconds))], " ")
    }

    fn with_own_duration(&self, selection: &Selection) -> Advice {
        Advice::join(
            [selection.option()].into_iter().chain(self.options.duration.map(|it| TestOption::Duration.set(it))),
            " ",
        )
    }
}
