//! Metrics of a run attempt as JSON Lines, with one line per cycle. They can be plotted and compared without reading the records.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use futures::FutureExt;
use hyper::body::Bytes;
use serde::Serialize;

use super::{
    configmap::RecordPart,
    kube_error::StoreError,
    objects::{ObjectStoreClient, read_each},
};
use soak_api::{
    checkpoint::Outcome,
    limits,
    records::{CycleRecord, RunRef},
};

/// File name, relative to the directory of the run attempt.
const SERIES_FILE: &str = "series.jsonl";
/// Maximum total length of the names of a cycle's metrics, in bytes. The operator doesn't write records with longer names.
const MAX_NAMES_LENGTH: usize = 256 << 10;

/// Metrics of one cycle.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SeriesLine {
    cycle: u32,
    started_at: DateTime<Utc>,
    outcome: Outcome,
    /// Values by name: `cycle`, `phases.NAME` or `steps.NAME.outputs.OUTPUT`. For several values, this is their mean.
    metrics: BTreeMap<String, f64>,
    /// Values with their counts, for the metrics that have several values in the cycle.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    histograms: BTreeMap<String, Vec<(f64, u32)>>,
}

impl SeriesLine {
    fn from_record(record: &CycleRecord) -> Self {
        let (mut metrics, mut histograms, mut room) = (BTreeMap::new(), BTreeMap::new(), MAX_NAMES_LENGTH);
        for measurement in record.measurements() {
            let Some(mean) = measurement.mean() else { continue };
            room = room.saturating_sub(measurement.metric.len());
            if room == 0 {
                break;
            }
            metrics.insert(measurement.metric.clone(), mean);
            if !matches!(measurement.values[..], [(_, 1)]) {
                histograms.insert(measurement.metric, measurement.values);
            }
        }
        Self { cycle: record.cycle, started_at: record.started_at, outcome: record.outcome, metrics, histograms }
    }
}

impl ObjectStoreClient {
    /// Writes the metrics of a run attempt. All its cycles must have finished.
    pub async fn write_series(&self, run: &RunRef) -> Result<(), StoreError> {
        let mut cycles = self.list_records(run).await?;
        cycles.retain(|part| matches!(part, RecordPart::Cycle(_)));
        let lines = read_each(cycles, |cycle| {
            async move { Ok(format_line(self.record_bytes(run, cycle).await?).into_bytes()) }.boxed()
        });
        self.write_stream(run, SERIES_FILE, lines).await
    }
}

/// Returns the line of a stored record, or an empty string if the record is invalid.
fn format_line(record: Bytes) -> String {
    let parsed = limits::parse::<CycleRecord>(&record).ok();
    drop(record);
    let line = parsed.and_then(|record| serde_json::to_string(&SeriesLine::from_record(&record)).ok());
    line.map_or_default(|line| line + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_api::records::samples::record;

    #[test]
    fn line_has_metrics_of_ended_steps() {
        let line = serde_json::to_value(SeriesLine::from_record(&record())).unwrap();
        let names: Vec<&String> = line["metrics"].as_object().unwrap().keys().collect();
        assert_eq!(line["cycle"], 12);
        assert!(names.iter().any(|name| name.starts_with("steps.load.outputs.")), "{names:?}");
        assert!(!names.iter().any(|name| *name == "cycle"), "the cycle failed: {names:?}");
    }
}
