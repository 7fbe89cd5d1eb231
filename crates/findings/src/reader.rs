//! Ways to allow a finding, in the terms of its reader, who has the options of a command, the fields of `spec.test`, or a whole spec.

use soak_api::{
    advice,
    advice::{Advice, Author, TestOption},
    findings::{ExperimentKind, Fault},
    status::test_plan::{PartKind, TestPlan},
};

/// Way to allow a finding.
#[derive(Clone, Debug)]
pub(crate) enum Allow {
    Fault(Fault),
    SlowRecovery(Fault),
    /// Growth of a resource or at a site with this name.
    Growth(String),
    /// Result of a rule with this ID.
    Id(String),
    Spin,
    Line {
        monitor: String,
    },
    /// A share of failed requests, from 0 to 1.
    Failures {
        check: String,
        share: f64,
    },
    Latency {
        check: String,
        seconds: f64,
    },
    Operation,
    /// More CPU or memory than the old version. The check of a test has the name of the resource.
    Usage {
        check: String,
    },
    Baseline {
        check: String,
    },
    Check {
        check: String,
    },
    Alert {
        monitor: String,
        alert: String,
    },
    Step {
        phase: String,
        step: String,
    },
}

impl Allow {
    /// Returns the words for the author of a run with a plan, or `None` if they have no way to allow it.
    pub(crate) fn word(&self, plan: Option<&TestPlan>) -> Option<String> {
        match plan {
            Some(own) => Some(self.for_test(own)?.word(TestPlan::author(plan))),
            None => Some(self.for_run()),
        }
    }

    fn for_test(&self, plan: &TestPlan) -> Option<Advice> {
        Some(match self {
            Self::Fault(fault) => leave_out(plan, fault)?,
            Self::SlowRecovery(fault) => {
                Advice::join([TestOption::RecoveryTimeout.set("5m")].into_iter().chain(leave_out(plan, fault)), ", or ")
            }
            Self::Growth(name) | Self::Id(name) => TestOption::Ignore.list(&[name]),
            Self::Spin => TestOption::Ignore.list(&["cpu"]),
            Self::Line { .. } => TestOption::IgnoreLog.list(&["PATTERN"]),
            Self::Failures { share, .. } => {
                TestOption::MaxFailureRate.set(format!("{}%", round_up(100.0 * share).min(99.0)))
            }
            Self::Latency { seconds, .. } if *seconds < 1.0 => {
                TestOption::MaxLatency.set(format!("{}ms", round_up(1e3 * seconds).ceil()))
            }
            Self::Latency { seconds, .. } => TestOption::MaxLatency.set(format!("{}s", round_up(*seconds))),
            Self::Operation => TestOption::Accept.list(&["OPERATION"]),
            Self::Usage { check } => TestOption::Accept.list(&[check]),
            Self::Baseline { .. } => "remove spec.criteria.baseline".into(),
            Self::Check { .. } | Self::Alert { .. } | Self::Step { .. } => return None,
        })
    }

    fn for_run(&self) -> String {
        match self {
            Self::Fault(fault) => format!("remove the step {}", fault.path()),
            Self::SlowRecovery(fault) => format!("raise recovery.timeout of the step {}", fault.path()),
            Self::Growth(resource) => format!("add {resource} to podLeaks.ignore"),
            Self::Id(id) => format!("add {id} to criteria.ignore"),
            Self::Spin => "remove the step that pauses the loads".into(),
            Self::Line { monitor } => format!("add a pattern to podLogs.ignore of the monitor {monitor}"),
            Self::Operation => "name the operation in criteria.release.accept".into(),
            Self::Failures { check, .. }
            | Self::Latency { check, .. }
            | Self::Usage { check }
            | Self::Baseline { check }
            | Self::Check { check } => {
                format!("raise the threshold of the check {check}")
            }
            Self::Alert { monitor, alert } => format!("give the alert {monitor}/{alert} the policy Record"),
            Self::Step { phase, step } => format!("set continueOnFailure on the step {phase}/{step}"),
        }
    }
}

fn leave_out(plan: &TestPlan, fault: &Fault) -> Option<Advice> {
    let kind = plan.part_of_step(&fault.phase, &fault.step);
    let kind = if kind == PartKind::SecondBurst { PartKind::Experiment(ExperimentKind::Burst) } else { kind };
    let others = &plan.part(kind)?.without;
    (!others.is_empty()).then(|| TestOption::Faults.list(others))
}

/// Returns the way in which an author keeps the inspector from sending signals.
pub fn without_signals(author: Author) -> Advice {
    match author {
        Author::Run => advice!["podLeaks.forceCollections: false"],
        Author::Command => TestOption::NoSignals.into(),
        Author::Manifest => TestOption::NoSignals.set(true),
    }
}

/// Returns the next larger number with one significant digit.
fn round_up(value: f64) -> f64 {
    let unit = 10_f64.powf(value.max(1e-4).log10().floor());
    (((value / unit).floor() + 1.0) * unit * 1e4).round() / 1e4
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_api::status::test_plan::PlannedPart;

    fn all_ways() -> Vec<Allow> {
        let (fault, check) = (Fault { phase: "faults".into(), step: "a".into(), ..Fault::default() }, String::new);
        vec![
            Allow::Fault(fault.clone()),
            Allow::SlowRecovery(fault),
            Allow::Growth("heap".into()),
            Allow::Spin,
            Allow::Line { monitor: "logs".into() },
            Allow::Failures { check: check(), share: 0.0013 },
            Allow::Latency { check: check(), seconds: 0.73 },
            Allow::Latency { check: check(), seconds: 10.0 },
            Allow::Operation,
            Allow::Baseline { check: check() },
            Allow::Check { check: check() },
        ]
    }

    #[test]
    fn each_way_to_allow_is_one_that_its_reader_has() {
        let stall = PlannedPart::new(PartKind::Experiment(ExperimentKind::Stall), vec!["faults/a".into()]);
        let manifest =
            TestPlan { parts: vec![PlannedPart { without: vec!["kill".into()], ..stall }], ..TestPlan::default() };
        let command = TestPlan { command: Some("kubectl soak test".into()), ..manifest.clone() };
        let describe = |plan: Option<&TestPlan>| all_ways().iter().filter_map(|it| it.word(plan)).collect::<Vec<_>>();
        let options = describe(Some(&command));
        assert_eq!(options[..2], ["--faults kill", "--recovery-timeout 5m, or --faults kill"]);
        assert_eq!(options[5..8], ["--max-failure-rate 0.2%", "--max-latency 800ms", "--max-latency 20s"]);
        let fields = describe(Some(&manifest));
        assert!(fields.iter().all(|it| it.contains("spec.") && !it.contains("--")), "{fields:?}");
        assert_eq!(fields[2], "spec.test.ignore: [heap]");
        let of_run = describe(None);
        assert!(of_run.len() == all_ways().len() && of_run.iter().all(|it| !it.contains("--")), "{of_run:?}");
    }
}
