//! Follows the number of files in `/tmp`, in the working directory and in the volumes of the type `emptyDir`.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant, SystemTime},
};

use super::{
    super::{packets::Packets, processor_time, protocol::LifecycleTask},
    Results,
    directories::{Tree, typical_bytes},
};
use crate::ephemeral::target::Process;
use soak_api::{checkpoint::Track, findings::Files};

/// Shortest time between two counts, and the factor by which that time exceeds the CPU time of the last one.
const INTERVAL: Duration = Duration::from_secs(4);
const REST_FACTOR: u32 = 100;
const MAX_PLACES: usize = 8;
/// Share of its usual packets below which a pod has almost no traffic.
const QUIET: f64 = 0.1;
/// Number of new files from which their size is read.
const MIN_GAIN: f64 = 100.0;

/// Directory with the course of all files below it.
struct Place {
    tree: Tree,
    track: Track,
    files: Files,
    /// Whether it has become too large to count. Its course until then remains.
    is_full: bool,
}

/// Counts until the inspector ends.
pub(super) fn watch(process: &Process, task: &LifecycleTask, results: &Results) {
    let root = process.path("root");
    let name = |path: &Path| Path::new("/").join(path.strip_prefix(&root).unwrap_or(path)).display().to_string();
    let mut places = find_places(process, task);
    for place in &mut places {
        let mut count = place.tree.count();
        if let Some(crowded) = count.crowded.take() {
            results.update(|it| it.crowded_directory = Some(name(&crowded)));
            place.is_full = place.tree.count().crowded.is_some();
        }
    }
    let (started, started_at, first_packets) = (Instant::now(), SystemTime::now(), Packets::read());
    let (mut counted, mut packets) = (Duration::ZERO, first_packets);
    loop {
        let (before, elapsed, new_packets) = (processor_time(), started.elapsed(), Packets::read());
        let seconds = elapsed.saturating_sub(counted).as_secs_f64();
        let usual = new_packets.since(first_packets).with_work() * seconds / elapsed.as_secs_f64();
        let is_quiet = new_packets.since(packets).with_work() < QUIET * usual;
        (counted, packets) = (elapsed, new_packets);
        for place in places.iter_mut().filter(|place| !place.is_full) {
            let count = place.tree.count();
            place.is_full = count.crowded.is_some();
            if !place.is_full {
                place.add(elapsed, count.entries, is_quiet.then_some(seconds));
            }
        }
        if let Some(place) = places.iter_mut().max_by(|one, other| one.gain().total_cmp(&other.gain())) {
            if !place.is_full
                && place.gain() >= MIN_GAIN
                && let Some(directory) = place.tree.fullest()
            {
                place.files.directory = name(directory);
                place.files.bytes_per_file = typical_bytes(directory, started_at);
            }
            results.update(|it| it.files = Some(place.files.clone()));
        }
        thread::sleep(INTERVAL.max(REST_FACTOR * processor_time().saturating_sub(before)));
    }
}

impl Place {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "counts are at most 100,000")]
    fn add(&mut self, elapsed: Duration, count: u32, quiet_seconds: Option<f64>) {
        if let Some(seconds) = quiet_seconds {
            self.files.quiet_seconds += seconds.round();
            self.files.quiet_change =
                self.files.quiet_change.saturating_add((f64::from(count) - self.track.last) as i32);
        }
        self.track.record(elapsed.as_millis().try_into().unwrap_or(i64::MAX), count.into());
        self.files.lowest_counts = self.track.series.buckets().iter().map(|bucket| bucket.min as u32).collect();
        (self.files.seconds, self.files.count) = (elapsed.as_secs_f64().round(), count);
    }

    fn gain(&self) -> f64 {
        self.track.last - self.track.first
    }
}

fn find_places(process: &Process, task: &LifecycleTask) -> Vec<Place> {
    let inside = |path: &Path| process.path("root").join(path.strip_prefix("/").unwrap_or(path));
    let mountinfo = process.read("mountinfo").unwrap_or_default();
    let mounts: Vec<&Path> = mountinfo.lines().filter_map(|line| line.split(' ').nth(4)).map(Path::new).collect();
    let mut roots: Vec<(PathBuf, Option<f64>)> =
        task.volumes.iter().map(|(path, limit)| (path.into(), *limit)).collect();
    roots.truncate(MAX_PLACES - 2);
    for path in [PathBuf::from("/tmp")].into_iter().chain(fs::read_link(process.path("cwd"))) {
        // Other volumes are for files that stay, and can be on a slow network.
        let is_on_volume = mounts.iter().any(|mount| *mount != Path::new("/") && path.starts_with(mount));
        if !is_on_volume && roots.iter().all(|(known, _)| *known != path) {
            roots.push((path, task.storage_limit));
        }
    }
    let borders = mounts.iter().copied().chain(roots.iter().map(|(path, _)| path.as_path()));
    let skipped: BTreeSet<PathBuf> = borders.map(inside).collect();
    let new = |(path, limit): &(PathBuf, Option<f64>)| Place {
        tree: Tree::new(inside(path), skipped.clone()),
        track: Track::new(INTERVAL.as_secs() * 1_000),
        files: Files { directory: path.display().to_string(), limit: *limit, ..Files::default() },
        is_full: false,
    };
    roots.iter().map(new).collect()
}
