//! Evidence from earlier in a section, and its combination with the pods at the end.

use std::collections::BTreeSet;

use super::{LINE_BYTES, LOG_BYTES, MAX_EVENTS, MAX_PODS, TERMINATING};
use soak_api::records::{EventRecord, PodRecord};

/// Pods and events of one selection.
#[derive(Clone, Debug, Default)]
pub struct Kept {
    /// Each pod at the first failure that it saw, oldest first.
    at_failure: Vec<PodRecord>,
    /// Each pod at its deletion, oldest first.
    deleted: Vec<PodRecord>,
    /// Events at the time of the failures.
    pub events: Vec<EventRecord>,
    /// Secrets that the pods use.
    pub secret_names: BTreeSet<String>,
}

impl Kept {
    pub(super) fn add_failure(&mut self, pods: Vec<PodRecord>, events: Vec<EventRecord>) {
        for pod in pods {
            add(&mut self.at_failure, pod);
        }
        for event in events {
            if self.events.len() < MAX_EVENTS && !self.events.contains(&event) {
                self.events.push(event);
            }
        }
    }

    pub(super) fn add_deleted(&mut self, pod: PodRecord) {
        add(&mut self.deleted, pod);
    }

    /// Returns the size of the logs and events in bytes.
    pub(super) fn bytes(&self) -> usize {
        let containers = self.at_failure.iter().chain(&self.deleted).flat_map(|pod| &pod.containers);
        let logs = containers.map(|it| it.log.len() + it.previous_log.len());
        logs.chain(self.events.iter().map(|event| event.message.len())).sum()
    }

    /// Returns the names of the pods.
    pub fn names(&self) -> BTreeSet<String> {
        self.at_failure.iter().chain(&self.deleted).map(|pod| pod.name.clone()).collect()
    }

    /// Returns each pod once. Unhealthy ones come first, then those that saw a failure, and then deleted ones.
    pub fn combine(&self, current: Vec<PodRecord>) -> Vec<PodRecord> {
        let mut pods = self.at_failure.clone();
        for later in self.deleted.iter().cloned().chain(current) {
            match pods.iter_mut().find(|pod| pod.uid == later.uid) {
                Some(earlier) => *earlier = merge(earlier, &later),
                None => pods.push(later),
            }
        }
        pods.sort_by_key(|pod| restarts(pod) == 0 && (pod.ready || pod.state.starts_with(TERMINATING)));
        pods
    }
}

fn add(pods: &mut Vec<PodRecord>, mut pod: PodRecord) {
    if pods.len() < MAX_PODS && pods.iter().all(|known| known.uid != pod.uid) {
        for container in &mut pod.containers {
            container.log = last_lines(container.log.lines(), LOG_BYTES);
            container.previous_log = last_lines(container.previous_log.lines(), LOG_BYTES);
        }
        pods.push(pod);
    }
}

fn restarts(pod: &PodRecord) -> u64 {
    pod.containers.iter().map(|container| container.restarts).sum()
}

/// Returns the earlier state of a pod unless it has restarted since, with the logs of both times.
fn merge(earlier: &PodRecord, later: &PodRecord) -> PodRecord {
    let mut merged = if restarts(later) > restarts(earlier) { later.clone() } else { earlier.clone() };
    for container in &mut merged.containers {
        let [first, last] = [earlier, later].map(|pod| pod.containers.iter().find(|it| it.name == container.name));
        if let Some((first, last)) = first.zip(last) {
            container.log = merge_logs(&first.log, &last.log);
            // The crash before the failure explains it. A later one can be the work of a fault.
            if !first.previous_log.is_empty() {
                container.previous_log.clone_from(&first.previous_log);
                container.last_state.clone_from(&first.last_state);
            }
        }
    }
    merged
}

/// Returns the ends of two logs. The earlier one can use half of the space.
fn merge_logs(earlier: &str, later: &str) -> String {
    // Each line starts with its time.
    let end = earlier.lines().next_back().unwrap_or_default();
    let known: BTreeSet<&str> = earlier.lines().collect();
    let new = later.lines().filter(|line| time(line) >= time(end) && !known.contains(line));
    let new = last_lines(new, LOG_BYTES - size(earlier.lines()).min(LOG_BYTES / 2));
    last_lines(earlier.lines(), LOG_BYTES - size(new.lines())) + &new
}

fn time(line: &str) -> &str {
    line.split(' ').next().unwrap_or_default()
}

/// Returns the size of lines in a record. They are cut only after their redaction.
fn size<'a>(lines: impl IntoIterator<Item = &'a str>) -> usize {
    lines.into_iter().map(|line| line.len().min(LINE_BYTES) + 1).sum()
}

fn last_lines<'a>(lines: impl DoubleEndedIterator<Item = &'a str>, bytes: usize) -> String {
    let mut used = 0;
    let fits = |line: &&str| {
        used += size([*line]);
        used <= bytes
    };
    let kept: Vec<&str> = lines.rev().take_while(fits).collect();
    kept.into_iter().rev().flat_map(|line| [line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use soak_api::records::PodContainerRecord;

    use super::*;

    fn pod(uid: &str, state: &str, seconds: std::ops::Range<u32>) -> PodRecord {
        let lines: Vec<String> = seconds.map(|second| format!("{second:04} {}\n", "x".repeat(200))).collect();
        let containers = vec![PodContainerRecord { log: lines.concat(), ..PodContainerRecord::default() }];
        PodRecord {
            uid: uid.into(),
            state: state.into(),
            ready: state == "Running",
            containers,
            ..PodRecord::default()
        }
    }

    #[test]
    fn pod_of_failure_comes_first_with_its_log_of_that_time() {
        let mut kept = Kept::default();
        kept.add_deleted(pod("replaced", TERMINATING, 0..3));
        kept.add_failure(vec![pod("failed", "Running", 0..50)], Vec::new());
        kept.add_failure(vec![pod("failed", "Running", 100..150)], Vec::new());
        kept.add_deleted(pod("failed", TERMINATING, 900..950));
        let pods = kept.combine(vec![pod("new", "Running", 950..952)]);
        assert_eq!(pods.iter().map(|pod| &*pod.uid).collect::<Vec<_>>(), ["failed", "replaced", "new"]);
        let log = &pods[0].containers[0].log;
        assert!(pods[0].state == "Running" && log.len() <= LOG_BYTES, "{pods:?}");
        assert!(log.contains("0049 ") && log.contains("0949 "), "{log}");
    }

    #[test]
    fn later_crash_keeps_log_of_crash_before_failure() {
        let crashed = |restarts: u64, end: &str| {
            let mut pod = pod("a", "Running", 0..1);
            let container = &mut pod.containers[0];
            (container.restarts, container.last_state, container.previous_log) =
                (restarts, end.into(), format!("{end}\n"));
            pod
        };
        let mut kept = Kept::default();
        kept.add_failure(vec![crashed(1, "exit code 1")], Vec::new());
        let container = &kept.combine(vec![crashed(2, "exit code 137")])[0].containers[0];
        assert_eq!(
            (container.restarts, &*container.last_state, &*container.previous_log),
            (2, "exit code 1", "exit code 1\n")
        );
    }

    #[test]
    fn line_of_both_times_appears_once() {
        let mut kept = Kept::default();
        kept.add_failure(vec![pod("a", "Running", 0..5)], Vec::new());
        assert_eq!(kept.combine(vec![pod("a", "Running", 0..8)]), [pod("a", "Running", 0..8)]);
    }
}
