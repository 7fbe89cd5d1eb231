//! CPU time of the worker's container. The run needs it to tell its own load on a node from that of other programs.

use std::{fs, time::Duration};

/// Returns the time since the start of the container, or `None` if its cgroup can't be read.
pub(crate) fn used() -> Option<Duration> {
    if let Ok(figures) = fs::read_to_string("/sys/fs/cgroup/cpu.stat") {
        let microseconds = figures.lines().find_map(|line| line.strip_prefix("usage_usec "))?;
        return microseconds.parse().ok().map(Duration::from_micros);
    }
    let nanoseconds = fs::read_to_string("/sys/fs/cgroup/cpuacct/cpuacct.usage").ok()?;
    nanoseconds.trim().parse().ok().map(Duration::from_nanos)
}
