//! Pod as the kubelet, systemd and containerd would create it: a network namespace, and a cgroup with one scope for each container.

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader},
    os::fd::AsFd,
    panic::resume_unwind,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
};

use anyhow::{Context, Result, ensure};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::peer;

pub const CGROUPS: &str = "/sys/fs/cgroup";
/// ID of the container that the faults affect.
pub const TARGET: &str = "9f2d1c0a5b6e";
const NETWORK: &str = "/run/netns/pod";
const ADDRESS: &str = "192.0.2.2";

pub struct Cgroup(PathBuf);

impl Cgroup {
    /// Returns a cgroup below the root, and creates it if it is missing.
    pub fn top(name: &str) -> Result<Self> {
        Self(CGROUPS.into()).child(name)
    }

    fn child(&self, name: &str) -> Result<Self> {
        self.set("cgroup.subtree_control", "+cpu +memory +pids")?;
        let path = self.0.join(name);
        fs::create_dir_all(&path)?;
        Ok(Self(path))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn set(&self, file: &str, value: &str) -> Result<()> {
        fs::write(self.0.join(file), value).with_context(|| format!("failed to write {file}"))
    }

    pub fn counter(&self, file: &str, name: &str) -> Result<f64> {
        let text = fs::read_to_string(self.0.join(file))?;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(value.with_context(|| format!("{file} lacks {name}"))?.parse()?)
    }

    pub fn process_count(&self) -> Result<usize> {
        Ok(fs::read_to_string(self.0.join("cgroup.procs"))?.lines().count())
    }

    /// Returns a command that runs its arguments in this cgroup. Like a container, the program sees it as the root of all cgroups.
    pub fn command(&self) -> Command {
        let mount = format!(r#"umount {CGROUPS} && mount -t cgroup2 cgroup2 {CGROUPS} && exec "$@""#);
        let mut command = Command::new("sh");
        command.args(["-c", r#"echo $$ >"$0/cgroup.procs" && exec "$@""#]).arg(&self.0);
        command.args(["/usr/bin/unshare", "--cgroup", "--mount", "sh", "-c", &mount, "sh"]);
        command
    }
}

pub struct Pod {
    pub uid: String,
    pub cgroup: Cgroup,
    /// Cgroup of the container [`TARGET`].
    pub target: Cgroup,
}

impl Pod {
    pub fn create(uid: &str) -> Result<Self> {
        let cgroup = Cgroup::top("kubepods.slice")?.child(&format!("kubepods-pod{}.slice", uid.replace('-', "_")))?;
        let pod = Self { uid: uid.into(), target: cgroup.child(&scope(TARGET))?, cgroup };
        for arguments in [
            "netns add pod",
            "link add node type veth peer name eth0 netns pod",
            &format!("address add {}/24 dev node", peer::ADDRESS),
            "link set node up",
            &format!("-netns pod address add {ADDRESS}/24 dev eth0"),
            "-netns pod link set eth0 up",
            "-netns pod link set lo up",
        ] {
            ip(arguments)?;
        }
        Ok(pod)
    }

    /// Returns a command that runs its arguments in a container of the pod.
    pub fn command(&self, container: &str) -> Result<Command> {
        let mut command = self.cgroup.child(&scope(container))?.command();
        command.args(["/usr/bin/nsenter", &format!("--net={NETWORK}")]);
        Ok(command)
    }

    /// Starts a shell script in the target, and waits for its first line.
    pub fn start(&self, script: &str) -> Result<Child> {
        let mut child = self.command(TARGET)?.args(["sh", "-c", script]).stdout(Stdio::piped()).spawn()?;
        let mut lines = BufReader::new(child.stdout.take().context("stdout is piped")?).lines();
        lines.next().context("the target has exited")??;
        Ok(child)
    }

    /// Starts a target with one process that does nothing.
    pub fn start_idle(&self) -> Result<Child> {
        self.start("echo; exec sleep 600")
    }
}

impl Drop for Pod {
    fn drop(&mut self) {
        _ = self.cgroup.set("cgroup.kill", "1");
        _ = ip("link delete node");
        _ = ip("netns delete pod");
    }
}

/// Opens a socket in the network of the current pod.
pub fn open_socket<T: Send>(open: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    let inside = || {
        move_into_link_name_space(File::open(NETWORK)?.as_fd(), Some(LinkNameSpaceType::Network))?;
        open()
    };
    thread::scope(|scope| scope.spawn(inside).join()).unwrap_or_else(|panic| resume_unwind(panic))
}

fn scope(container: &str) -> String {
    format!("cri-containerd-{container}.scope")
}

fn ip(arguments: &str) -> Result<()> {
    ensure!(Command::new("/usr/bin/ip").args(arguments.split(' ')).status()?.success(), "ip {arguments} failed");
    Ok(())
}
