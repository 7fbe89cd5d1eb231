//! CPU time of the target. It comes from its processes, because a privileged container sees the cgroup of the whole node.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

use std::{collections::BTreeMap, fs, path::PathBuf, time::Instant};

use chrono::Utc;

use super::{
    kernel::{MAX_THREADS, read_cgroup},
    packets::Packets,
};
use crate::ephemeral::target::Process;
use soak_api::checkpoint::CpuSample;

/// Shortest measured time of a sample, in seconds. The kernel reports hundredths.
const MIN_SECONDS: f64 = 0.5;
/// Unit of the times in `/proc/stat`.
const TICKS_PER_SECOND: f64 = 100.0;

/// Counters at one time. They rise, except that those of a process end with it.
struct Counters {
    at: Instant,
    used: f64,
    throttled: f64,
    packets: Packets,
    node: Option<NodeTime>,
    /// Seconds for which each thread has waited.
    waited: BTreeMap<PathBuf, f64>,
}

impl Counters {
    fn read(processes: &[Process]) -> Self {
        let threads = processes.iter().flat_map(|process| fs::read_dir(process.path("task")).into_iter().flatten());
        let files = threads.flatten().take(MAX_THREADS).map(|thread| thread.path().join("schedstat"));
        let waited = files.filter_map(|file| {
            let nanoseconds: u64 = fs::read_to_string(&file).ok()?.split(' ').nth(1)?.parse().ok()?;
            Some((file, nanoseconds as f64 / 1e9))
        });
        Self {
            at: Instant::now(),
            used: processes.iter().filter_map(Process::cpu_time).map(|time| time.as_secs_f64()).sum(),
            throttled: processes.first().and_then(throttled_seconds).unwrap_or(0.0),
            packets: Packets::read(),
            node: fs::read_to_string("/proc/stat").ok().as_deref().and_then(NodeTime::parse),
            waited: waited.collect(),
        }
    }
}

/// Seconds of all processors of the node.
#[derive(Clone, Copy)]
struct NodeTime {
    used: f64,
    idle: f64,
}

impl NodeTime {
    /// Parses `/proc/stat`. Time that the hypervisor has given to other machines counts as used.
    fn parse(stat: &str) -> Option<Self> {
        let fields = stat.lines().next()?.strip_prefix("cpu ")?.split_whitespace();
        let ticks: Vec<f64> = fields.map(|field| field.parse().ok()).collect::<Option<_>>()?;
        let [user, nice, system, idle, io_wait, interrupts, soft_interrupts, stolen, ..] = ticks[..] else {
            return None;
        };
        let busy = user + nice + system + interrupts + soft_interrupts + stolen;
        Some(Self { used: busy / TICKS_PER_SECOND, idle: (idle + io_wait) / TICKS_PER_SECOND })
    }
}

fn throttled_seconds(process: &Process) -> Option<f64> {
    let read = |(file, field, per_second): (&str, &str, f64)| {
        let count =
            read_cgroup(process, file)?.lines().find_map(|line| line.strip_prefix(field)?.parse::<f64>().ok())?;
        Some(count / per_second)
    };
    [("cpu.stat", "throttled_usec ", 1e6), ("cpu/cpu.stat", "throttled_time ", 1e9)].into_iter().find_map(read)
}

/// Sum of the CPU time since the last sample.
#[derive(Default)]
pub(super) struct Meter {
    last: Option<Counters>,
    sum: CpuSample,
}

impl Meter {
    /// Adds the time since the last call.
    pub(super) fn add_elapsed(&mut self, processes: &[Process]) {
        let now = Counters::read(processes);
        if let Some(last) = &self.last {
            let waited = now.waited.iter().filter_map(|(thread, seconds)| Some(seconds - last.waited.get(thread)?));
            self.sum.seconds += (now.at - last.at).as_secs_f64();
            self.sum.used += (now.used - last.used).max(0.0);
            self.sum.waited += waited.sum::<f64>().max(0.0);
            self.sum.throttled += (now.throttled - last.throttled).max(0.0);
            if let Some((now, last)) = now.node.zip(last.node) {
                self.sum.node_used += (now.used - last.used).max(0.0);
                self.sum.node_idle += (now.idle - last.idle).max(0.0);
            }
            let packets = now.packets.since(last.packets);
            self.sum.packets += packets.with_work();
            self.sum.failed_connects += packets.failed_connects;
        } else {
            self.sum.from = Utc::now().timestamp_millis();
        }
        self.last = Some(now);
    }

    /// Leaves out the time since the last call, in which the program has worked for the inspector.
    pub(super) fn skip_elapsed(&mut self, processes: &[Process]) {
        self.last = Some(Counters::read(processes));
    }

    /// Returns the sum if it covers enough time, and starts the next one.
    pub(super) fn take(&mut self) -> Option<CpuSample> {
        if self.sum.seconds < MIN_SECONDS {
            return None;
        }
        let until = Utc::now().timestamp_millis();
        let sum = std::mem::replace(&mut self.sum, CpuSample { from: until, ..CpuSample::default() });
        Some(CpuSample { until, ..sum })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_is_counted_unless_it_is_skipped() {
        let processes = [crate::ephemeral::target::own_process()];
        let work = || {
            let start = processes[0].cpu_time().unwrap();
            while processes[0].cpu_time().unwrap() < start + std::time::Duration::from_millis(30) {}
        };
        let mut meter = Meter::default();
        meter.add_elapsed(&processes);
        work();
        meter.skip_elapsed(&processes);
        assert!(meter.sum.used <= 0.0);
        work();
        meter.add_elapsed(&processes);
        assert!(meter.sum.used >= 0.025, "{:?}", meter.sum);
    }
}
