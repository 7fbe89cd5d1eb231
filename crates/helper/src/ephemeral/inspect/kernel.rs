//! Resources that the kernel counts for any program.

#![expect(clippy::cast_precision_loss, reason = "counts and sizes are far below 2^53")]

use std::{fs, io};

use super::{
    Trackers,
    descriptors::{self, Descriptors},
    sockets,
    tracker::Snapshot,
};
use crate::ephemeral::target::Process;
use soak_api::{checkpoint::Quantity, text};

/// Maximum number of threads of a process whose names are read. They stand for all others.
const MAX_THREADS: usize = 256;

/// Adds a sample of each quantity. With `ignore`, also finds the sites and the limits, which takes longer.
pub(super) fn measure(trackers: &mut Trackers, millis: i64, processes: &[Process], ignore: Option<&[String]>) {
    let living = || processes.iter().filter(|process| !process.is_zombie);
    let mut open = Descriptors::default();
    let mut counted = Some(0);
    for process in living() {
        if let Err(error) = open.add(process)
            && error.kind() == io::ErrorKind::PermissionDenied
            // A process that has just exited is inaccessible too.
            && process.path("exe").read_link().is_err_and(|it| it.kind() != io::ErrorKind::NotFound)
        {
            let count = descriptors::count(process);
            let message = format!(
                "the kernel hides the descriptors of {} (user {}), which has more capabilities or has changed its user",
                process.name, process.user
            );
            trackers.set_gap(Quantity::Sockets, &message, true);
            trackers.set_gap(Quantity::Descriptors, &message, count.is_ok());
            counted = counted.zip(count.ok()).map(|(all, count)| all + count);
        }
    }
    let hidden = counted.map(|count| count as f64);
    let memory = anonymous_memory(processes);
    let Some(ignore) = ignore else {
        let totals = [
            (Quantity::Memory, Some(memory)),
            (Quantity::Threads, Some(living().map(|it| f64::from(it.threads)).sum())),
            (Quantity::Processes, Some(processes.len() as f64)),
            (Quantity::Descriptors, hidden.map(|hidden| hidden + open.count())),
            (Quantity::Sockets, Some(open.socket_count()).filter(|_| counted == Some(0))),
        ];
        for (quantity, total) in totals.into_iter().filter_map(|(quantity, total)| Some((quantity, total?))) {
            trackers.get(quantity).add_total(millis, total);
        }
        return;
    };
    let [mut by_process, mut threads, mut names, mut files, mut peers] = std::array::from_fn(|_| Snapshot::new(ignore));
    let share = memory / living().map(|it| it.memory_bytes as f64).sum::<f64>().max(1.0);
    for process in processes {
        let name = without_numbers(&process.name);
        names.add(&if process.is_zombie { format!("{name} (zombie)") } else { name.clone() }, false, 1.0);
        if !process.is_zombie {
            by_process.add(&process.name, false, share * process.memory_bytes as f64);
            add_threads(&mut threads, process);
        }
    }
    open.add_sockets(&mut peers);
    open.add_files(&mut files, &peers);
    files.add("hidden descriptors", true, hidden.unwrap_or(0.0));
    let snapshots = [
        (Quantity::Memory, Some(by_process)),
        (Quantity::Threads, Some(threads)),
        (Quantity::Processes, Some(names)),
        (Quantity::Descriptors, hidden.map(|_| files)),
        (Quantity::Sockets, Some(peers).filter(|_| counted == Some(0))),
    ];
    for (quantity, snapshot) in snapshots.into_iter().filter_map(|(quantity, snapshot)| Some((quantity, snapshot?))) {
        trackers.get(quantity).add_snapshot(millis, snapshot);
    }
    set_limits(trackers, processes);
}

/// Returns the anonymous memory. Forked processes share pages, which only their cgroup counts once.
fn anonymous_memory(processes: &[Process]) -> f64 {
    let sum = processes.iter().map(|process| process.memory_bytes as f64).sum();
    let counted = |(file, field): (&str, &str)| {
        let statistics = read_cgroup(processes.first().filter(|_| processes.len() > 1)?, file)?;
        statistics.lines().find_map(|line| line.strip_prefix(field)?.parse::<f64>().ok())
    };
    [("memory.stat", "anon "), ("memory/memory.stat", "total_rss ")]
        .into_iter()
        .find_map(counted)
        .map_or(sum, |it| it.min(sum))
}

fn read_cgroup(process: &Process, file: &str) -> Option<String> {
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
    if name.contains(['-', ' ', '_', '#']) { text::pattern(name) } else { name.to_owned() }
}

fn set_limits(trackers: &mut Trackers, processes: &[Process]) {
    let living = || processes.iter().filter(|process| !process.is_zombie);
    let lowest = |limits: &[Option<f64>]| limits.iter().flatten().copied().reduce(f64::min);
    // The limit applies to each process, so the others add to it.
    let counts: Vec<_> = living().map(|it| (descriptors::count(it).unwrap_or(0), it)).collect();
    let all: usize = counts.iter().map(|(count, _)| count).sum();
    let fullest = counts.into_iter().max_by_key(|(count, _)| *count);
    let files = fullest.and_then(|(count, process)| Some(process.limit("Max open files")? + (all - count) as f64));
    trackers.get(Quantity::Descriptors).limit = files;
    let sockets = trackers.get(Quantity::Sockets);
    // The clients of a server need no local ports.
    let ports = sockets::local_ports().filter(|ports| sockets.latest <= Some(1.05 * ports));
    sockets.limit = lowest(&[files, ports]);
    let Some(largest) = living().max_by_key(|process| process.threads) else { return };
    let of_cgroup = ["pids.max", "pids/pids.max"].map(|file| read_cgroup(largest, file)?.trim().parse().ok());
    let tasks = lowest(&[largest.limit("Max processes"), of_cgroup[0], of_cgroup[1]]);
    (trackers.get(Quantity::Threads).limit, trackers.get(Quantity::Processes).limit) = (tasks, tasks);
}
