//! Adds up the samples of a CPU profile by function.

use std::collections::BTreeMap;

use soak_pprof::Frame;

use super::file_name;
use soak_api::checkpoint::{CpuProfile, FunctionTime};

/// Sampled seconds by line.
type Lines = BTreeMap<u32, f64>;

/// Samples by function, file, and whether the function belongs to the runtime.
#[derive(Default)]
pub(super) struct Functions(BTreeMap<(String, String, bool), Lines>);

impl Functions {
    pub(super) fn add(&mut self, frame: &Frame<'_>, is_generic: bool, seconds: f64) {
        let key = (frame.function.to_string(), file_name(&frame.file).to_owned(), is_generic);
        *self.0.entry(key).or_default().entry(frame.line).or_default() += seconds;
    }

    pub(super) fn into_profile(self) -> CpuProfile {
        let sum = |((function, file, is_generic), lines): ((String, String, bool), Lines)| {
            let busiest = lines.iter().max_by(|one, other| one.1.total_cmp(other.1));
            FunctionTime {
                function,
                file,
                line: busiest.map_or(0, |it| *it.0),
                seconds: lines.values().sum(),
                is_generic,
            }
        };
        let functions: Vec<FunctionTime> = self.0.into_iter().map(sum).collect();
        let mut profile = CpuProfile { seconds: functions.iter().map(|it| it.seconds).sum(), functions };
        profile.keep_largest();
        profile
    }
}
