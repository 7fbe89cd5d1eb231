//! CPU profiles of phases, as files for `go tool pprof`.

use std::io;

use crate::report::records::RunRecords;
use soak_api::{
    checkpoint::{CpuProfile, PhaseCpu},
    spec::monitor::MAX_USAGE_MONITORS,
};
use soak_pprof::Frame;

/// Number of requests whose CPU time a file has, so that phases of any length can be compared.
const REQUESTS: f64 = 1_000.0;

/// Returns the name of each monitor that has profiles, with the phases of these.
pub(crate) fn profiled(run: &RunRecords) -> impl Iterator<Item = (&str, Vec<&PhaseCpu>)> {
    let monitors = run.summary.iter().flat_map(|summary| &summary.monitors).map(|monitor| {
        let phases = monitor.phases.iter().take(PhaseCpu::MAX_PHASES);
        let phases = phases.filter(|phase| phase.profile.seconds > 0.0 && phase.cost.per_request().is_some());
        (monitor.name.as_str(), phases.collect::<Vec<_>>())
    });
    monitors.filter(|(_, phases)| !phases.is_empty()).take(MAX_USAGE_MONITORS)
}

pub(crate) fn file_name(monitor: &str, phase: &PhaseCpu) -> String {
    let safe =
        |name: &str| name.chars().filter(|it| it.is_ascii_alphanumeric() || *it == '-').take(40).collect::<String>();
    format!("profile-{}-cpu-{}.pb.gz", safe(monitor), safe(&phase.phase))
}

/// Returns the names and contents of all profiles.
pub(super) fn files(run: &RunRecords) -> io::Result<Vec<(String, Vec<u8>)>> {
    let phases = profiled(run).flat_map(|(monitor, phases)| phases.into_iter().map(move |phase| (monitor, phase)));
    phases.map(|(monitor, phase)| Ok((file_name(monitor, phase), encode(phase)?))).collect()
}

#[expect(clippy::cast_possible_truncation, reason = "the conversion saturates")]
fn encode(phase: &PhaseCpu) -> io::Result<Vec<u8>> {
    let nanoseconds = |per_request: Option<f64>| (per_request.unwrap_or(0.0) * REQUESTS * 1e9) as i64;
    let mut others = nanoseconds(phase.cost.per_request());
    let mut stacks = Vec::new();
    for it in phase.profile.functions.iter().take(CpuProfile::MAX_FUNCTIONS) {
        let time = nanoseconds(phase.per_request(it));
        others = others.saturating_sub(time);
        stacks.push((vec![Frame { function: (&it.function).into(), file: (&it.file).into(), line: it.line }], time));
    }
    stacks.push((vec![Frame { function: "other functions".into(), file: "".into(), line: 0 }], others.max(0)));
    soak_pprof::write("cpu", "nanoseconds", &stacks)
}
