//! Records in ConfigMaps.

use std::{collections::BTreeMap, fmt};

use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use sha2::{Digest, Sha256};

use super::immutable::ImmutableConfigMap;
use soak_api::{
    checkpoint::SectionKind,
    names::label,
    records::{CycleRecord, RecordText, RunRef, SummaryRecord},
};

/// Key of the record in the data of the ConfigMap.
pub const RECORD_KEY: &str = "record.json";

/// Maximum length of the part of the name that comes from the run.
const MAX_NAME_PREFIX: usize = 63;

/// Part of a run attempt that a record describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecordPart {
    Setup,
    /// Cycle with this number.
    Cycle(u32),
    Cleanup,
    /// Whole run attempt.
    Summary,
}

impl RecordPart {
    /// Returns the value of the label [`RECORD`](label::RECORD).
    pub const fn label(self) -> &'static str {
        match self {
            Self::Setup => "setup",
            Self::Cycle(_) => "cycle",
            Self::Cleanup => "cleanup",
            Self::Summary => "summary",
        }
    }

    /// Reads the part from the labels of a ConfigMap.
    pub(super) fn from_labels(labels: &BTreeMap<String, String>) -> Option<Self> {
        match labels.get(label::RECORD)?.as_str() {
            "setup" => Some(Self::Setup),
            "cleanup" => Some(Self::Cleanup),
            "summary" => Some(Self::Summary),
            "cycle" => labels.get(label::CYCLE)?.parse().ok().map(Self::Cycle),
            _ => None,
        }
    }
}

impl From<(SectionKind, u32)> for RecordPart {
    fn from((section, cycle): (SectionKind, u32)) -> Self {
        match section {
            SectionKind::Setup => Self::Setup,
            SectionKind::Cycle => Self::Cycle(cycle),
            SectionKind::Cleanup => Self::Cleanup,
        }
    }
}

impl fmt::Display for RecordPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cycle(number) => write!(f, "c{number:06}"),
            other => f.write_str(other.label()),
        }
    }
}

/// Returns the name of a ConfigMap that belongs to a run attempt, such as `switchover-3f2a1b9c-a1-c000012`.
///
/// The name depends only on the run, the attempt and the part, so that a repeated write finds the existing ConfigMap. It is a valid DNS
/// subdomain.
pub fn record_name(run: &RunRef, part: impl fmt::Display) -> String {
    let readable: String = run.name.chars().take(MAX_NAME_PREFIX).collect();
    let hash = Sha256::digest(run.uid.as_bytes());
    let hash = u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]);
    format!("{}-{hash:08x}-a{}-{part}", readable.trim_end_matches(['-', '.']), run.attempt)
}

/// Record that can be stored in a ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigMapRecord {
    pub(super) run: RunRef,
    pub(super) part: RecordPart,
    pub(super) outcome: &'static str,
    pub(super) text: RecordText,
}

impl From<&CycleRecord> for ConfigMapRecord {
    fn from(record: &CycleRecord) -> Self {
        Self {
            run: record.run.clone(),
            part: (record.section, record.cycle).into(),
            outcome: record.outcome.as_str(),
            text: record.into(),
        }
    }
}

impl From<&SummaryRecord> for ConfigMapRecord {
    fn from(record: &SummaryRecord) -> Self {
        Self {
            run: record.run.clone(),
            part: RecordPart::Summary,
            outcome: record.verdict.phase.as_str(),
            text: record.into(),
        }
    }
}

impl ConfigMapRecord {
    /// Returns the name of the ConfigMap.
    pub fn name(&self) -> String {
        record_name(&self.run, self.part)
    }

    /// Returns the JSON of the record with its digest.
    pub const fn text(&self) -> &RecordText {
        &self.text
    }

    pub(super) fn config_map(&self) -> ImmutableConfigMap<'_> {
        let cycle = match self.part {
            RecordPart::Cycle(number) => Some(number),
            RecordPart::Setup | RecordPart::Cleanup | RecordPart::Summary => None,
        };
        ImmutableConfigMap {
            run: &self.run,
            name: self.name(),
            part: self.part.label(),
            cycle,
            key: RECORD_KEY,
            description: "the record",
        }
    }

    /// Returns the manifest of the ConfigMap, see [`ImmutableConfigMap::manifest`].
    pub fn manifest(&self) -> ConfigMap {
        let mut map = self.config_map().manifest(self.text.text().to_owned(), self.text.digest().to_owned());
        map.labels_mut().insert(label::OUTCOME.to_owned(), self.outcome.to_owned());
        map
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_api::records::samples::{record, run, summary};

    #[test]
    fn names_are_readable_unique_and_valid() {
        assert_eq!(record_name(&run(), RecordPart::Cycle(12)), "switchover-2c6127f4-a1-c000012");
        let long = RunRef { name: format!("{}.{}", "a".repeat(62), "b".repeat(190)), ..run() };
        let names: Vec<String> = [
            (run(), RecordPart::Setup),
            (run(), RecordPart::Cycle(1)),
            (run(), RecordPart::Cycle(1_000_000)),
            (run(), RecordPart::Cleanup),
            (run(), RecordPart::Summary),
            (RunRef { attempt: 2, ..run() }, RecordPart::Summary),
            (RunRef { uid: "other".into(), ..run() }, RecordPart::Summary),
            (long, RecordPart::Summary),
        ]
        .iter()
        .map(|(run, part)| record_name(run, *part))
        .collect();
        for (index, name) in names.iter().enumerate() {
            assert!(!names[..index].contains(name), "{name} twice");
            assert!(name.len() <= 100 && !name.contains(".-"), "{name}");
        }
    }

    #[test]
    fn labels_identify_record() {
        let map = ConfigMapRecord::from(&record()).manifest();
        let labels = map.metadata.labels.unwrap();
        assert_eq!(labels[label::RUN], "switchover");
        assert_eq!(labels[label::OUTCOME], "Failed");
        assert_eq!(RecordPart::from_labels(&labels), Some(RecordPart::Cycle(12)));
        let owner = &map.metadata.owner_references.unwrap()[0];
        assert_eq!((owner.uid.as_str(), owner.block_owner_deletion), (run().uid.as_str(), None));
        assert_eq!(map.immutable, Some(true));

        let mut summary = summary();
        summary.run.name = "x".repeat(64);
        let map = ConfigMapRecord::from(&summary).manifest();
        let labels = map.metadata.labels.unwrap();
        assert!(!labels.contains_key(label::RUN), "the name is too long for a label");
        assert_eq!(RecordPart::from_labels(&labels), Some(RecordPart::Summary));
    }
}
