//! Access to the network of a pod from its node.

use std::{
    fs::{self, File},
    io,
    os::{fd::AsFd, unix::fs::MetadataExt},
    path::Path,
    thread,
};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::process_scope::{ProcessScope, is_in_scope, list_processes};

/// Opens the network of a pod. Returns `None` if the pod has no process.
///
/// # Errors
///
/// Returns an error if all processes of the pod use the node's network, because a change would disconnect the node.
pub(super) fn open_pod_network(proc: &Path, pod: &str) -> io::Result<Option<File>> {
    let scope = ProcessScope::Pod(pod);
    let node_network = fs::metadata("/proc/self/ns/net")?;
    let mut result = Ok(None);
    for pid in list_processes(proc, scope)? {
        let network = File::open(proc.join(pid.to_string()).join("ns/net"));
        // The process may have exited, and its PID may belong to another process now.
        let Some(network) = network.ok().filter(|_| is_in_scope(proc, pid, scope)) else { continue };
        // Compares the opened file, because its path can lead to another network later.
        let opened = network.metadata()?;
        if (opened.dev(), opened.ino()) == (node_network.dev(), node_network.ino()) {
            // On OpenShift, the monitor of CRI-O is in the cgroup of the pod, but in the network of the node.
            result = Err(io::Error::new(io::ErrorKind::Unsupported, "the pod uses its node's network"));
            continue;
        }
        return Ok(Some(network));
    }
    result
}

/// Calls `work` in a network, in a separate thread because a thread can't return to its former network.
pub(super) fn run_in_network<T: Send + 'static>(
    network: File,
    work: impl AsyncFnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let thread = thread::Builder::new().name("network".into()).spawn(move || {
        move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))?;
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work())
    })?;
    thread.join().unwrap_or_else(|_| Err(io::Error::other("the thread in the pod's network panicked")))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    /// The text of the link differs from that of the node's network, as after a change between a check and the use of the path.
    #[test]
    fn network_of_node_is_skipped_and_never_opened() {
        let proc = std::env::temp_dir().join(format!("soak-network-{}", std::process::id()));
        let process = proc.join("7");
        fs::create_dir_all(process.join("ns")).unwrap();
        fs::write(process.join("cgroup"), "0::/kubepods/podvictim/main\n").unwrap();
        fs::write(process.join("ns/net"), "").unwrap();
        assert!(open_pod_network(&proc, "victim").unwrap().is_some());
        assert!(open_pod_network(&proc, "other").unwrap().is_none());
        fs::remove_file(process.join("ns/net")).unwrap();
        symlink("/proc/self/ns/net", process.join("ns/net")).unwrap();
        let error = open_pod_network(&proc, "victim").unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::Unsupported);

        // On OpenShift, the first process in the cgroup of a pod is the monitor of CRI-O.
        let application = proc.join("8");
        fs::create_dir_all(application.join("ns")).unwrap();
        fs::write(process.join("cgroup"), "0::/kubepods.slice/kubepods-podvictim.slice/crio-conmon-a.scope\n").unwrap();
        fs::write(application.join("cgroup"), "0::/kubepods.slice/kubepods-podvictim.slice/crio-a.scope\n").unwrap();
        fs::write(application.join("ns/net"), "network of the pod").unwrap();
        let network = open_pod_network(&proc, "victim").unwrap().unwrap();
        assert_eq!(io::read_to_string(network).unwrap(), "network of the pod");
        fs::remove_dir_all(&proc).unwrap();
    }
}
