//! Advice in the terms of its reader, who has the options of a command, the fields of `spec.test`, or a whole spec.

use crate::parts::{OUTAGE, name_of_step};
use soak_api::{findings::Fault, records::SummaryRecord, spec::test::name_fields, status::test_plan::TestPlan};

/// Number of the faults that `all` stands for, without the outage.
const OTHER_FAULTS: usize = 9;
/// Words that the engine and the inspector write for a run, and those that the user of a test knows.
const WORDS: [(&str, &str); 12] = [
    ("repeat the run", "repeat the test"),
    ("monitor ", "the watch of the "),
    ("could not be evaluated", "had no data"),
    ("set forceCollections: false", "use --no-signals"),
    ("podLeaks.forceCollections: false", "--no-signals"),
    ("forceCollections is false", "the test has --no-signals"),
    ("load users: ", ""),
    ("load users", "the load"),
    ("the phase", "the period"),
    ("other phases", "other periods"),
    ("that phase", "that period"),
    ("in a phase", "in a period"),
];

/// Author of a run.
#[derive(Clone, Copy)]
pub(crate) enum Reader<'a> {
    Run,
    Command(&'a TestPlan),
    Manifest(&'a TestPlan),
}

/// Way to allow a finding.
#[derive(Clone, Debug)]
pub(crate) enum Allow {
    Fault(Fault),
    SlowRecovery(Fault),
    /// Growth of a resource with this name.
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

impl<'a> Reader<'a> {
    pub(crate) fn of(summary: &'a SummaryRecord) -> Self {
        match summary.test.as_deref() {
            None => Self::Run,
            Some(plan) if plan.command.is_some() => Self::Command(plan),
            Some(plan) => Self::Manifest(plan),
        }
    }

    pub(crate) const fn test(self) -> Option<&'a TestPlan> {
        match self {
            Self::Run => None,
            Self::Command(plan) | Self::Manifest(plan) => Some(plan),
        }
    }

    /// Returns a fix or a gap in the words of the reader. Findings can quote a log, which must stay as it is.
    pub(crate) fn translate(self, text: &str) -> String {
        let for_test = || WORDS.iter().fold(text.to_owned(), |text, (of_run, of_test)| text.replace(of_run, of_test));
        match self {
            Self::Run => text.to_owned(),
            Self::Command(_) => for_test(),
            Self::Manifest(_) => name_fields(&for_test()),
        }
    }

    /// Returns `None` if the reader has no way to allow it.
    pub(crate) fn describe(self, allow: &Allow) -> Option<String> {
        let Some(plan) = self.test() else { return Some(describe_for_run(allow)) };
        Some(match allow {
            Allow::Fault(fault) => self.leave_out(plan, fault)?,
            Allow::SlowRecovery(fault) => {
                let without = self.leave_out(plan, fault).map_or_default(|option| format!(", or {option}"));
                self.set("--recovery-timeout", "5m") + &without
            }
            Allow::Growth(name) | Allow::Id(name) => self.list("--ignore", &[name]),
            Allow::Spin => self.list("--ignore", &["cpu"]),
            Allow::Line { .. } => self.list("--ignore-log", &["PATTERN"]),
            Allow::Failures { share, .. } => {
                self.set("--max-failure-rate", &format!("{}%", round_up(100.0 * share).min(99.0)))
            }
            Allow::Latency { seconds, .. } if *seconds < 1.0 => {
                self.set("--max-latency", &format!("{}ms", round_up(1e3 * seconds).ceil()))
            }
            Allow::Latency { seconds, .. } => self.set("--max-latency", &format!("{}s", round_up(*seconds))),
            Allow::Operation => self.list("--accept", &["OPERATION"]),
            Allow::Usage { check } => self.list("--accept", &[check]),
            Allow::Baseline { .. } => "remove spec.criteria.baseline".into(),
            Allow::Check { .. } | Allow::Alert { .. } | Allow::Step { .. } => return None,
        })
    }

    fn leave_out(self, plan: &TestPlan, fault: &Fault) -> Option<String> {
        let part = name_of_step(&fault.phase, &fault.step);
        let own = if plan.faults.iter().any(|name| name == part) { part } else { &fault.step };
        if plan.faults.iter().filter(|name| *name != OUTAGE).count() == OTHER_FAULTS {
            return Some(self.list("--faults", &["all", &format!("-{own}")]));
        }
        let others: Vec<&str> = plan.faults.iter().map(String::as_str).filter(|name| *name != own).collect();
        (!others.is_empty()).then(|| self.list("--faults", &others))
    }

    fn set(self, option: &str, value: &str) -> String {
        match self {
            Self::Manifest(_) => format!("{}: {value}", name_fields(option)),
            Self::Run | Self::Command(_) => format!("{option} {value}"),
        }
    }

    fn list(self, option: &str, items: &[&str]) -> String {
        match self {
            Self::Manifest(_) => self.set(option, &format!("[{}]", items.join(", "))),
            Self::Run | Self::Command(_) => self.set(option, &items.join(",")),
        }
    }
}

fn describe_for_run(allow: &Allow) -> String {
    match allow {
        Allow::Fault(fault) => format!("remove the step {}", fault.path()),
        Allow::SlowRecovery(fault) => format!("raise recovery.timeout of the step {}", fault.path()),
        Allow::Growth(resource) => format!("add {resource} to podLeaks.ignore"),
        Allow::Id(id) => format!("add {id} to criteria.ignore"),
        Allow::Spin => "remove the step that pauses the loads".into(),
        Allow::Line { monitor } => format!("add a pattern to podLogs.ignore of the monitor {monitor}"),
        Allow::Operation => "name the operation in criteria.release.accept".into(),
        Allow::Failures { check, .. }
        | Allow::Latency { check, .. }
        | Allow::Usage { check }
        | Allow::Baseline { check }
        | Allow::Check { check } => format!("raise the threshold of the check {check}"),
        Allow::Alert { monitor, alert } => format!("give the alert {monitor}/{alert} the policy Record"),
        Allow::Step { phase, step } => format!("set continueOnFailure on the step {phase}/{step}"),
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

    fn all_ways() -> Vec<Allow> {
        let (fault, name) = (crate::incidents::fault("faults", "stall"), || "cpu".to_owned());
        vec![
            Allow::Fault(fault.clone()),
            Allow::SlowRecovery(fault),
            Allow::Growth("heap".into()),
            Allow::Spin,
            Allow::Line { monitor: name() },
            Allow::Failures { check: name(), share: 0.001_8 },
            Allow::Latency { check: name(), seconds: 0.72 },
            Allow::Latency { check: name(), seconds: 10.0 },
            Allow::Operation,
            Allow::Usage { check: name() },
            Allow::Baseline { check: name() },
            Allow::Id("growing-queue/audit:80".into()),
            Allow::Check { check: name() },
            Allow::Alert { monitor: name(), alert: name() },
            Allow::Step { phase: name(), step: name() },
        ]
    }

    #[test]
    fn each_way_to_allow_is_one_that_its_reader_has() {
        let plan = TestPlan { faults: ["stall", "kill"].map(String::from).into(), ..TestPlan::default() };
        let describe = |reader: Reader<'_>| all_ways().iter().filter_map(|it| reader.describe(it)).collect::<Vec<_>>();
        let options = describe(Reader::Command(&plan));
        assert_eq!(options[..2], ["--faults kill", "--recovery-timeout 5m, or --faults kill"]);
        assert_eq!(options[5..8], ["--max-failure-rate 0.2%", "--max-latency 800ms", "--max-latency 20s"]);
        // Only the options that the command has are replaced with fields.
        let fields = describe(Reader::Manifest(&plan));
        assert!(fields.iter().all(|it| it.contains("spec.") && !it.contains("--")), "{fields:?}");
        assert_eq!(fields[2], "spec.test.ignore: [heap]");
        let of_run = describe(Reader::Run);
        assert!(of_run.len() == all_ways().len() && of_run.iter().all(|it| !it.contains("--")), "{of_run:?}");
    }

    #[test]
    fn each_option_in_fix_of_any_finding_or_gap_exists() {
        // All fixes are in these files.
        let sources = [include_str!("advice.rs"), include_str!("gaps.rs"), include_str!("parts/describe.rs")];
        let sources_and_words = sources.into_iter().chain(WORDS.map(|(_, of_test)| of_test));
        let mut count = 0;
        for word in sources_and_words
            .flat_map(|text| text.split([' ', '"', ',', ';', ')']))
            .filter(|word| word.starts_with("--"))
        {
            let is_of_other_program = ["--failed", "--max-old-space-size"].contains(&word);
            assert!(is_of_other_program || name_fields(word).starts_with("spec.test."), "{word}");
            count += 1;
        }
        assert!(count > 10, "{count}");
    }
}
