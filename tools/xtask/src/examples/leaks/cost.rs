//! Memory and processor time of the inspectors on this machine.

use std::{collections::BTreeMap, fs, path::Path, time::Instant};

/// Clock ticks of the kernel per second.
const TICKS: f64 = 100.0;

/// Highest figures of any inspector.
#[derive(Default)]
pub(super) struct Cost {
    /// Anonymous memory. The pages of the program are cached files, which all inspectors of a node share.
    pub(super) megabytes: f64,
    /// First and latest processor time of each inspector, in seconds.
    times: BTreeMap<String, [(Instant, f64); 2]>,
}

impl Cost {
    /// Measures the inspectors that run now.
    pub(super) fn sample(&mut self) {
        for directory in fs::read_dir("/proc").into_iter().flatten().flatten() {
            if let Some((kilobytes, seconds)) = read(&directory.path()) {
                self.megabytes = self.megabytes.max(kilobytes / 1_024.0);
                let now = (Instant::now(), seconds);
                self.times.entry(directory.file_name().to_string_lossy().into()).or_insert([now; 2])[1] = now;
            }
        }
    }

    /// Returns the mean shares of a core in percent, in ascending order.
    pub(super) fn percents(&self) -> Vec<f64> {
        let long = self.times.values().filter(|[first, last]| (last.0 - first.0).as_secs() >= 60);
        let mut all: Vec<f64> =
            long.map(|[first, last]| 100.0 * (last.1 - first.1) / (last.0 - first.0).as_secs_f64()).collect();
        all.sort_by(f64::total_cmp);
        all
    }
}

fn read(process: &Path) -> Option<(f64, f64)> {
    let read = |file: &str| fs::read_to_string(process.join(file)).ok();
    read("cmdline").filter(|command| command.starts_with("/soak-operator\0inspect\0"))?;
    let kilobytes = read("status")?
        .lines()
        .find_map(|line| line.strip_prefix("RssAnon:")?.split_whitespace().next()?.parse().ok())?;
    let ticks: f64 = read("stat")?
        .rsplit_once(')')?
        .1
        .split_whitespace()
        .skip(11)
        .take(2)
        .filter_map(|it| it.parse::<f64>().ok())
        .sum();
    Some((kilobytes, ticks / TICKS))
}
