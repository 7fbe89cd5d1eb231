//! Counts the processes of a container that the kernel kills for lack of memory.
//!
//! systemd removes the cgroup of a container right after its last process. With cgroup v2, the counter of the pod includes that of the
//! container and outlasts it, so it has the kills since the last reading.

use std::{
    fs,
    path::{Path, PathBuf},
};

use super::process_scope::ProcessScope;

/// Files with the counter, for cgroup v2 and v1.
const FILES: [&str; 2] = ["memory.events", "memory.oom_control"];

/// Kills since the start of a fault.
pub(super) struct OomKills {
    container: Option<PathBuf>,
    pod: Option<PathBuf>,
    /// Counter of the container at the start.
    before: u64,
    last: Reading,
}

/// Counters at one time.
#[derive(Clone, Copy, Default)]
struct Reading {
    container: u64,
    pod: Option<u64>,
}

impl OomKills {
    /// Starts to count in the cgroups of a container.
    pub(super) fn start(cgroups: &[PathBuf], pod_uid: &str) -> Self {
        let is_pod = |cgroup: &&Path| {
            cgroup.file_name().is_some_and(|name| ProcessScope::Pod(pod_uid).matches_part(&name.to_string_lossy()))
        };
        let container = cgroups.iter().find(|cgroup| read_counter(cgroup).is_some());
        let pod = container.and_then(|cgroup| cgroup.ancestors().find(is_pod)).map(Path::to_owned);
        let mut kills = Self { container: container.cloned(), pod, before: 0, last: Reading::default() };
        kills.update();
        kills.before = kills.last.container;
        kills
    }

    /// Reads the counters, so that earlier kills in other containers of the pod never count.
    pub(super) fn update(&mut self) {
        self.last = self.read().unwrap_or(self.last);
    }

    /// Returns the number of kills.
    pub(super) fn finish(self) -> u64 {
        let counter = match (self.read(), self.read_pod().zip(self.last.pod)) {
            (Some(now), _) => now.container,
            (None, Some((now, last))) => self.last.container + now.saturating_sub(last),
            (None, None) => self.last.container,
        };
        counter.saturating_sub(self.before)
    }

    /// Returns `None` if the cgroup of the container no longer exists.
    fn read(&self) -> Option<Reading> {
        loop {
            let pod = self.read_pod();
            let container = read_counter(self.container.as_ref()?)?;
            // A kill between the two files would count twice.
            if self.read_pod() == pod {
                return Some(Reading { container, pod });
            }
        }
    }

    fn read_pod(&self) -> Option<u64> {
        read_counter(self.pod.as_ref()?)
    }
}

fn read_counter(cgroup: &Path) -> Option<u64> {
    let text = FILES.iter().find_map(|name| fs::read_to_string(cgroup.join(name)).ok())?;
    text.lines().find_map(|line| line.strip_prefix("oom_kill ")?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pod_has_last_kills_of_vanished_container_but_not_those_of_sidecar() {
        let root = std::env::temp_dir().join(format!("soak-oom-{}", std::process::id()));
        let pod = root.join("kubepods-poda_1.slice");
        let container = pod.join("crio-b.scope/container");
        let set = |cgroup: &Path, kills: u64| {
            fs::write(cgroup.join("memory.events"), format!("oom 9\noom_kill {kills}\noom_group_kill 9\n")).unwrap();
        };
        fs::create_dir_all(&container).unwrap();
        set(&container, 1);
        set(&pod, 4);
        let start = || OomKills::start(std::slice::from_ref(&container), "a-1");
        let (survivor, mut victim) = (start(), start());

        set(&pod, 5);
        victim.update();
        assert_eq!(survivor.finish(), 0, "the kernel has killed a sidecar");

        set(&pod, 7);
        fs::remove_dir_all(pod.join("crio-b.scope")).unwrap();
        assert_eq!(victim.finish(), 2);
        fs::remove_dir_all(root).unwrap();
    }
}
