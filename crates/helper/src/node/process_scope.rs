//! Finds the processes of a container or a pod in `/proc/PID/cgroup`.

use std::{fs, path::Path, str::FromStr};

/// Part of a node's processes, identified by the name of a cgroup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProcessScope<'a> {
    /// UID of a pod and ID of its container. The ID alone is not enough, because a tenant may be able to write it into the pod's status.
    Container(&'a str, &'a str),
    /// UID of a pod. Includes all containers and the sandbox.
    Pod(&'a str),
}

impl ProcessScope<'_> {
    /// Returns whether a `/proc/PID/cgroup` file belongs to this scope. Supports cgroup v1 and v2, and the names that containerd, CRI-O and
    /// Docker use with and without systemd.
    pub(crate) fn contains(self, cgroup: &str) -> bool {
        let paths = cgroup.lines().filter_map(|line| line.splitn(3, ':').nth(2));
        let is_in_pod = match self {
            Self::Container(pod, _) => Self::Pod(pod).contains(cgroup),
            Self::Pod(_) => true,
        };
        is_in_pod && paths.flat_map(|path| path.split(['/', ':'])).any(|part| self.matches_part(part))
    }

    /// Returns whether this is the name of the cgroup of the scope.
    pub(crate) fn matches_part(self, part: &str) -> bool {
        match self {
            Self::Container(_, id) => {
                let part = part.strip_suffix(".scope").unwrap_or(part);
                // CRI-O's monitor process is not part of the container.
                let runtime = part.strip_suffix(id).filter(|_| !id.is_empty());
                runtime.is_some_and(|runtime| {
                    runtime.is_empty() || (runtime.ends_with('-') && !runtime.ends_with("conmon-"))
                })
            }
            Self::Pod(uid) => {
                let part = part.strip_suffix(".slice").unwrap_or(part);
                let uid_part = part.rsplit_once("pod").map_or("", |(_, uid_part)| uid_part);
                !uid.is_empty() && (uid_part == uid || uid_part.replace('_', "-") == uid)
            }
        }
    }
}

/// Returns a container ID without the prefix of its runtime.
pub(crate) fn strip_runtime(id: &str) -> &str {
    id.rsplit_once("://").map_or(id, |(_, id)| id)
}

/// Returns the processes in a scope, sorted by PID.
pub(crate) fn list_processes(proc: &Path, scope: ProcessScope<'_>) -> std::io::Result<Vec<u32>> {
    let mut pids = Vec::new();
    for entry in fs::read_dir(proc)? {
        let Some(pid) = entry?.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        if is_in_scope(proc, pid, scope) {
            pids.push(pid);
        }
    }
    pids.sort_unstable();
    Ok(pids)
}

pub(crate) fn is_in_scope(proc: &Path, pid: u32, scope: ProcessScope<'_>) -> bool {
    fs::read_to_string(proc.join(pid.to_string()).join("cgroup")).is_ok_and(|text| scope.contains(&text))
}

/// Returns the state of a process (`R`, `S`, `T`, …), or `None` if it has exited.
pub(crate) fn process_state(proc: &Path, pid: u32) -> Option<char> {
    stat_field(proc, pid, 0)
}

/// Returns the parent of a process, or `None` if the process has exited.
pub(crate) fn parent_process(proc: &Path, pid: u32) -> Option<u32> {
    stat_field(proc, pid, 1)
}

/// Returns the time at which a process has started, in ticks since the start of the node.
pub(crate) fn start_time(proc: &Path, pid: u32) -> Option<u64> {
    stat_field(proc, pid, 19)
}

/// Returns a field of `/proc/PID/stat`. The index 0 is the first field after the process name.
fn stat_field<T: FromStr>(proc: &Path, pid: u32, index: usize) -> Option<T> {
    let text = soak_api::limits::text(fs::read(proc.join(pid.to_string()).join("stat")).ok()?);
    // The process name is in parentheses and can contain any character.
    text.rsplit_once(')')?.1.split_whitespace().nth(index)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "9f2d1c0a5b6e7f8091a2b3c4d5e6f708192a3b4c5d6e7f8091a2b3c4d5e6f708";
    const UID: &str = "0a1b2c3d-1111-2222-3333-444455556666";

    #[test]
    fn cgroup_names_of_each_runtime_are_recognized() {
        let systemd = UID.replace('-', "_");
        for cgroup in [
            // cgroup v1 without systemd: one line per hierarchy.
            format!("12:pids:/kubepods/burstable/pod{UID}/{ID}\n1:name=systemd:/kubepods/burstable/pod{UID}/{ID}\n"),
            // cgroup v2 with systemd and containerd.
            format!("0::/kubepods.slice/kubepods-pod{systemd}.slice/cri-containerd-{ID}.scope\n"),
            // Seen from another cgroup namespace.
            format!("0::/../../kubepods-burstable-pod{systemd}.slice/cri-containerd-{ID}.scope\n"),
            // CRI-O with a child cgroup within the container.
            format!("0::/kubepods.slice/kubepods-besteffort-pod{systemd}.slice/crio-{ID}.scope/container\n"),
            // Docker.
            format!("0::/kubepods.slice/kubepods-pod{systemd}.slice/docker-{ID}.scope\n"),
            // containerd with systemd cgroup names, but a runtime without systemd.
            format!("11:cpu:/system.slice/containerd.service/kubepods-pod{systemd}.slice:cri-containerd:{ID}\n"),
        ] {
            assert!(ProcessScope::Container(UID, ID).contains(&cgroup), "{cgroup}");
            assert!(ProcessScope::Pod(UID).contains(&cgroup), "{cgroup}");
            assert!(!ProcessScope::Container(UID, &ID.replace('9', "8")).contains(&cgroup), "{cgroup}");
            for forged in [ID, "kubepods.slice"] {
                assert!(!ProcessScope::Container("other", forged).contains(&cgroup), "{cgroup}");
            }
            assert!(!ProcessScope::Pod(&UID.replace('0', "1")).contains(&cgroup), "{cgroup}");
        }
    }

    #[test]
    fn similar_cgroup_names_are_ignored() {
        for cgroup in [
            format!("0::/kubepods.slice/pod{UID}/crio-conmon-{ID}.scope\n"),
            format!("0::/kubepods/pod{UID}/{ID}0\n"),
            format!("0::/kubepods/pod{UID}/0{ID}\n"),
            "0::/\n".to_owned(),
            String::new(),
        ] {
            assert!(!ProcessScope::Container(UID, ID).contains(&cgroup), "{cgroup}");
        }
        assert!(!ProcessScope::Container(UID, "").contains("0::/\n"));
        assert!(!ProcessScope::Pod("").contains("0::/pod/x\n"));
    }

    #[test]
    fn runtime_is_stripped_from_container_id() {
        assert_eq!(strip_runtime(&format!("containerd://{ID}")), ID);
        assert_eq!(strip_runtime(ID), ID);
    }

    #[test]
    fn process_state_is_read_after_any_process_name() {
        let proc = std::env::temp_dir().join(format!("soak-places-{}", std::process::id()));
        for (pid, stat) in [("7", "7 (a) R (b) T 1 7"), ("8", "8 (sh) S 1 8")] {
            fs::create_dir_all(proc.join(pid)).unwrap();
            fs::write(proc.join(pid).join("stat"), stat).unwrap();
            fs::write(proc.join(pid).join("cgroup"), format!("0::/pod{UID}/{pid}{ID}\n")).unwrap();
        }
        fs::create_dir_all(proc.join("self")).unwrap();
        assert_eq!(
            (process_state(&proc, 7), process_state(&proc, 8), process_state(&proc, 9)),
            (Some('T'), Some('S'), None)
        );
        assert_eq!(list_processes(&proc, ProcessScope::Pod(UID)).unwrap(), [7, 8]);
        assert_eq!(list_processes(&proc, ProcessScope::Container(UID, &format!("8{ID}"))).unwrap(), [8]);
        fs::remove_dir_all(&proc).unwrap();
    }
}
