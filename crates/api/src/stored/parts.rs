//! Parts of the tests of formats 6 and 7, whose plans don't list them. This is the only code that reads the names of their steps.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{
    findings::{ExperimentGroup, ExperimentKind},
    records::SummaryRecord,
    status::test_plan::{PartKind, PlannedPart, TestPlan},
};

/// Parts before the faults and after them, with their steps.
const FIRST: [(PartKind, &str); 6] = [
    (PartKind::Start, "setup/current setup/image-is-still-old setup/service setup/service-routes setup/ready"),
    (PartKind::Steady, "serve/serve"),
    (PartKind::FreshPods, "prepare/restart-old prepare/old-pods prepare/old-pods-serve"),
    (PartKind::OldVersion, "warm-up-old/warm-up-old old/old"),
    (PartKind::Rollout, "rollout/new-image rollout/new-pods rollout/new-pods-serve"),
    (PartKind::NewVersion, "warm-up-new/warm-up-new new/new"),
];
const LAST: [(PartKind, &str); 4] = [
    (PartKind::Rollback, "rollback/old-image rollback/rolled-back rollback/pods-serve-again"),
    (PartKind::OldAgain, "warm-up-again/warm-up-again after-rollback/after-rollback"),
    (PartKind::Comparison, ""),
    (PartKind::Leaks, ""),
];

/// Returns the parts that such a test can have with some faults. Those whose steps it lacks never get a row.
pub fn parts_of_names(faults: &[String]) -> Vec<PlannedPart> {
    let part =
        |(kind, steps): (PartKind, &str)| PlannedPart::new(kind, steps.split_whitespace().map(str::to_owned).collect());
    let of_fault = |kind: ExperimentKind| {
        let steps = match (kind, kind.group()) {
            (ExperimentKind::Outage, _) => {
                (1..=8).map(|rank| format!("outages/outage-{rank}")).collect::<Vec<_>>().join(" ")
            }
            (ExperimentKind::Restart, _) => {
                ["restart", "replace"].map(|it| format!("{it}/restart {it}/restarted {it}/old-pods-stop")).join(" ")
            }
            (_, ExperimentGroup::Pods) => "kill/kill kill/settle replace/kill replace/settle".into(),
            (_, ExperimentGroup::Network) => format!("network-faults/{}", kind.name()),
            (_, ExperimentGroup::Clients) => format!("client-faults/{}", kind.name()),
        };
        part((PartKind::Experiment(kind), &steps))
    };
    let kinds = faults.iter().filter_map(|name| name.parse::<ExperimentKind>().ok());
    let (of_pods, others): (Vec<_>, Vec<_>) = kinds.partition(|kind| kind.group() == ExperimentGroup::Pods);
    let mut all = Vec::from(FIRST.map(part));
    all.extend(others.into_iter().map(of_fault));
    all.extend(
        [
            (PartKind::Between, ""),
            (PartKind::Idle, "calm/no-requests"),
            (PartKind::SecondBurst, "fill-pools/fill-pools"),
        ]
        .map(part),
    );
    all.extend(of_pods.into_iter().map(of_fault));
    all.extend(LAST.map(part));
    all
}

impl Serialize for TestPlan {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for TestPlan {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut plan = Self::deserialize(deserializer)?;
        // A test that isn't planned yet has only its workload.
        if plan.parts.is_empty() && plan.duration.is_some() {
            plan.parts = parts_of_names(&plan.faults);
            for part in &mut plan.parts {
                if let PartKind::Experiment(kind) = part.kind {
                    part.without = plan.faults.iter().filter(|name| *name != kind.name()).cloned().collect();
                }
            }
        }
        Ok(plan)
    }
}

/// Gives the gaps of a test the words that its user has read. Those formats have stored them in the words for a run too.
pub(super) fn complete_summary(mut summary: SummaryRecord) -> SummaryRecord {
    let gaps = summary.incidents.iter_mut().filter(|_| summary.test.is_some()).flat_map(|it| &mut it.from_spec);
    for gap in gaps {
        if let Some(shown) = summary.findings.iter().find(|finding| finding.id == gap.id) {
            (gap.message, gap.fix) = (shown.message.clone(), shown.fix.clone());
        }
    }
    summary
}
