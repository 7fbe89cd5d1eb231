//! Worst period of a fixed length, from samples that arrive in the order of time. The state doesn't grow with the time.
//!
//! The samples of the latest window are kept in ten slices. Each full slice ends a window, so a window overlaps the next one by 90 %. Only
//! time with results counts towards the length of a window, so that no window is short because of a pause.
//!
//! This folder may use the rest of the crate.

#![expect(clippy::cast_precision_loss, reason = "times are far below 2^53")]

mod batch;

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use crate::load::TimeSpan;
pub use batch::Batch;

const SLICES: u64 = 10;
/// Time by which a slice or a window can be too short, because timers are not exact. It is in milliseconds.
const SLACK: u64 = 50;

/// Length of the windows, and how they are measured.
pub struct Rule<F> {
    pub milliseconds: u64,
    /// Number of samples below which a window is sparse.
    pub min_samples: u64,
    /// Returns the value of the samples of a number of seconds, if they have one.
    pub measure: F,
}

/// Window with its value.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Window {
    pub time: TimeSpan,
    pub value: f64,
    pub samples: u64,
}

/// First windows with the lowest and with the highest value.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Extremes {
    pub lowest: Window,
    pub highest: Window,
}

/// Results of all windows so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Found {
    /// Windows with enough samples.
    pub judged: Option<Extremes>,
    /// Windows with too few samples.
    pub sparse: Option<Extremes>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Slice {
    time: TimeSpan,
    /// Time that has results.
    milliseconds: u64,
    batch: Batch,
}

/// Samples of the latest window, and the extremes of all earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Windows {
    slices: Vec<Slice>,
    found: Found,
}

impl Windows {
    /// Adds the samples of a time, of which `milliseconds` are not covered by earlier samples, such as those of another worker.
    pub fn add(
        &mut self,
        time: TimeSpan,
        milliseconds: u64,
        batch: &Batch,
        rule: &Rule<impl Fn(&Batch, f64) -> Option<f64>>,
    ) {
        let is_new = milliseconds.saturating_mul(2) > time.last.abs_diff(time.first);
        let is_full = |slice: &Slice| is_new && slice.milliseconds.saturating_add(SLACK) >= rule.milliseconds / SLICES;
        if self.slices.last().is_none_or(is_full) {
            self.close_window(rule);
            self.slices.push(Slice { time, milliseconds: 0, batch: Batch::default() });
        }
        let middle = time.first.midpoint(time.last);
        let index = self.slices.iter().rposition(|slice| slice.time.first <= middle).unwrap_or(0);
        let slice = &mut self.slices[index];
        slice.time = slice.time.join(time);
        slice.milliseconds = slice.milliseconds.saturating_add(milliseconds);
        slice.batch.merge(batch);
    }

    /// Returns the results, including the window that ends with the latest sample.
    pub fn found(&self, rule: &Rule<impl Fn(&Batch, f64) -> Option<f64>>) -> Found {
        let mut ended = self.clone();
        ended.close_window(rule);
        ended.found
    }

    /// Makes the latencies [coarse](crate::load::Histogram::coarse).
    pub fn drop_details(&mut self) {
        self.slices.iter_mut().for_each(|slice| slice.batch.drop_details());
    }

    fn close_window(&mut self, rule: &Rule<impl Fn(&Batch, f64) -> Option<f64>>) {
        let length = |slices: &[Slice]| slices.iter().map(|slice| slice.milliseconds).fold(0, u64::saturating_add);
        let is_long_enough = |start: &usize| length(&self.slices[*start..]).saturating_add(SLACK) >= rule.milliseconds;
        let Some(start) = (0..self.slices.len()).rfind(is_long_enough) else { return };
        self.slices.drain(..start);
        let mut all = Batch::default();
        self.slices.iter().for_each(|slice| all.merge(&slice.batch));
        let value = (rule.measure)(&all, length(&self.slices) as f64 / 1e3).filter(|value| value.is_finite());
        let time = self.slices.iter().map(|slice| slice.time).reduce(TimeSpan::join);
        let Some((value, time)) = value.zip(time) else { return };
        let window = Window { time, value, samples: all.count() };
        let extremes = if window.samples < rule.min_samples { &mut self.found.sparse } else { &mut self.found.judged };
        let Extremes { lowest, highest } = extremes.get_or_insert(Extremes { lowest: window, highest: window });
        if value < lowest.value {
            *lowest = window;
        } else if value > highest.value {
            *highest = window;
        }
    }
}
