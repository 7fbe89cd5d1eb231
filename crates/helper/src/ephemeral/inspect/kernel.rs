//! Resources that the kernel counts for any program.

#![expect(clippy::cast_precision_loss, reason = "counts and sizes are far below 2^53")]

use std::{fs, io};

use super::{
    Trackers,
    descriptors::{self, Descriptors},
    tracker::Snapshot,
};
use crate::ephemeral::target::Process;
use crate::sockets;
use soak_api::{
    checkpoint::{GapCause, Resource, Site},
    text,
};

/// Maximum number of threads of a process whose names are read. They stand for all others.
pub(super) const MAX_THREADS: usize = 256;

/// Descriptors of all processes.
struct Open {
    readable: Descriptors,
    /// Number of descriptors that the kernel hides. Unset if it hides their number too.
    hidden: Option<usize>,
}

impl Open {
    /// Reads the descriptors, and adds a gap for hidden ones.
    fn read(trackers: &mut Trackers, processes: &[Process]) -> Self {
        let mut open = Self { readable: Descriptors::default(), hidden: Some(0) };
        for process in living(processes) {
            if let Err(error) = open.readable.add(process)
                && error.kind() == io::ErrorKind::PermissionDenied
                // A process that has just exited is inaccessible too.
                && process.path("exe").read_link().is_err_and(|it| it.kind() != io::ErrorKind::NotFound)
            {
                let count = descriptors::count(process).ok();
                let message = format!(
                    "the kernel hides the descriptors of {} (user {}), which has more capabilities or has changed its user",
                    process.name, process.user
                );
                let cause = if count.is_some() { GapCause::OnlyCounted } else { GapCause::Impossible };
                trackers.set_gap(Resource::Sockets, cause, &message);
                trackers.set_gap(Resource::Descriptors, cause, &message);
                open.hidden = open.hidden.zip(count).map(|(all, count)| all + count);
            }
        }
        open
    }
}

fn living(processes: &[Process]) -> impl Iterator<Item = &Process> {
    processes.iter().filter(|process| !process.is_zombie)
}

/// Adds a sample of each resource.
pub(super) fn add_totals(trackers: &mut Trackers, millis: i64, processes: &[Process]) {
    let Open { readable, hidden } = Open::read(trackers, processes);
    let mut add = |resource, total| trackers.get(resource).add_total(millis, total);
    add(Resource::Memory, anonymous_memory(processes));
    add(Resource::Threads, living(processes).map(|it| f64::from(it.threads)).sum());
    add(Resource::Processes, processes.len() as f64);
    if let Some(hidden) = hidden {
        add(Resource::Descriptors, hidden as f64 + readable.count());
    }
    if hidden == Some(0) {
        add(Resource::Sockets, readable.socket_count());
    }
}

/// Adds a sample of each resource with its sites, and finds the limits. This takes longer than the totals.
pub(super) fn add_snapshots(trackers: &mut Trackers, millis: i64, processes: &[Process], ignore: &[String]) {
    let Open { readable, hidden } = Open::read(trackers, processes);
    let [mut memory, mut threads, mut names, mut files, mut peers] = std::array::from_fn(|_| Snapshot::new(ignore));
    let share = anonymous_memory(processes) / living(processes).map(|it| it.memory_bytes as f64).sum::<f64>().max(1.0);
    for process in processes {
        let name = without_numbers(&process.name);
        if process.is_zombie {
            names.add(&format!("{name}{}", Site::ZOMBIE), false, 1.0);
        } else {
            names.add(&name, false, 1.0);
            memory.add(&process.name, false, share * process.memory_bytes as f64);
            add_threads(&mut threads, process);
        }
    }
    readable.add_sockets(&mut peers);
    readable.add_files(&mut files, &peers);
    let mut add = |resource, snapshot| trackers.get(resource).add_snapshot(millis, snapshot);
    add(Resource::Memory, memory);
    add(Resource::Threads, threads);
    add(Resource::Processes, names);
    if let Some(hidden) = hidden {
        files.add("hidden descriptors", true, hidden as f64);
        add(Resource::Descriptors, files);
    }
    if hidden == Some(0) {
        add(Resource::Sockets, peers);
    }
    set_limits(trackers, processes);
}

/// Returns the anonymous memory. Forked processes share pages, which only their cgroup counts once.
fn anonymous_memory(processes: &[Process]) -> f64 {
    let sum = processes.iter().map(|process| process.memory_bytes as f64).sum();
    let [first, _, ..] = processes else { return sum };
    let counted = |(file, field): (&str, &str)| {
        read_cgroup(first, file)?.lines().find_map(|line| line.strip_prefix(field)?.parse::<f64>().ok())
    };
    [("memory.stat", "anon "), ("memory/memory.stat", "total_rss ")]
        .into_iter()
        .find_map(counted)
        .map_or(sum, |it| it.min(sum))
}

pub(super) fn read_cgroup(process: &Process, file: &str) -> Option<String> {
    process.read(&format!("root/sys/fs/cgroup/{file}")).ok()
}

fn add_threads(snapshot: &mut Snapshot<'_>, process: &Process) {
    let threads = fs::read_dir(process.path("task")).into_iter().flatten().flatten();
    let read = threads.step_by((process.threads as usize).div_ceil(MAX_THREADS).max(1));
    let names: Vec<String> =
        read.filter_map(|thread| fs::read(thread.path().join("comm")).ok()).map(soak_api::limits::text).collect();
    for name in names.iter().map(|name| name.trim_end()) {
        // A thread inherits the name of its process.
        snapshot.add(&without_numbers(name), name == process.name, f64::from(process.threads) / names.len() as f64);
    }
}

/// Replaces the counter at the end of a name, as in `worker-12`.
fn without_numbers(name: &str) -> String {
    if !name.contains(['-', ' ', '_', '#']) {
        return name.to_owned();
    }
    let pattern = text::pattern(name);
    if pattern.contains(char::is_alphabetic) {
        return pattern;
    }
    // Each word has a number, as in Jetty's `qtp1234-17`.
    name.chars().take_while(|letter| letter.is_alphabetic()).chain(pattern.chars()).collect()
}

fn set_limits(trackers: &mut Trackers, processes: &[Process]) {
    let lowest = |limits: &[Option<f64>]| limits.iter().flatten().copied().reduce(f64::min);
    // The limit applies to each process, so the others add to it.
    let counts: Vec<_> = living(processes).map(|it| (descriptors::count(it).unwrap_or(0), it)).collect();
    let all: usize = counts.iter().map(|(count, _)| count).sum();
    let fullest = counts.into_iter().max_by_key(|(count, _)| *count);
    let files = fullest.and_then(|(count, process)| Some(process.limit("Max open files")? + (all - count) as f64));
    trackers.get(Resource::Descriptors).limit = files;
    let sockets = trackers.get(Resource::Sockets);
    // The clients of a server need no local ports.
    let ports = sockets::local_ports().filter(|ports| sockets.latest <= Some(1.05 * ports));
    sockets.limit = lowest(&[files, ports]);
    let Some(largest) = living(processes).max_by_key(|process| process.threads) else { return };
    let of_cgroup = ["pids.max", "pids/pids.max"].map(|file| read_cgroup(largest, file)?.trim().parse().ok());
    let tasks = lowest(&[largest.limit("Max processes"), of_cgroup[0], of_cgroup[1]]);
    trackers.get(Resource::Threads).limit = tasks;
    trackers.get(Resource::Processes).limit = tasks;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_loses_its_counters_but_not_all_letters() {
        let names = ["worker-12", "qtp1234-17", "python3", "12-3"];
        assert_eq!(names.map(without_numbers), ["worker-#", "qtp#-#", "python3", "#-#"]);
    }
}
