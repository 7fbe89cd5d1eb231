//! Uses CPU and memory within the limits of a container. A child of the helper joins the cgroups of the container for that.

use std::{
    fs::{self, File},
    io::{self, Write},
    os::{fd::AsFd, unix::process::ExitStatusExt},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use chrono::{DateTime, Utc};
use clap::Args;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::node::{
    background::Background,
    oom_kills::OomKills,
    process_scope::{parent_process, process_state},
    signals::has_ended,
};
use soak_api::status::injection::FaultFigures;

/// Controllers of cgroup v1 that the stressor joins.
const CONTROLLERS: [&str; 3] = ["cpu", "cpuacct", "memory"];
/// Interval of checks whether the target has ended. The container runtime can't remove its cgroup while the stressor is in it.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Time after which a stressor that the kernel has killed starts again.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// Time that a stressor has to exit before it is killed.
const EXIT_TIME: Duration = Duration::from_millis(500);
/// Option of the stressor that makes it live only as long as the helper.
const SUPERVISED: &str = "--supervised";

/// Arguments of the action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Args)]
pub struct Pressure {
    /// Number of threads that use CPU.
    #[arg(long, default_value_t = 0)]
    pub cpu_workers: u32,
    /// Memory to use, in bytes.
    #[arg(long, default_value_t = 0)]
    pub memory_bytes: u64,
}

/// First process of a container, and the directories of its cgroups.
struct Container {
    proc: PathBuf,
    pid: u32,
    cgroups: Vec<PathBuf>,
}

/// Returns whether a process is a stressor, which belongs to the cgroup of its target.
pub(crate) fn is_stressor(proc: &Path, pid: u32) -> bool {
    let command = fs::read(proc.join(pid.to_string()).join("cmdline")).unwrap_or_default();
    command.split(|byte| *byte == 0).skip(1).take(2).eq([b"stress", SUPERVISED.as_bytes()])
}

impl Pressure {
    /// Starts the fault in the container of a process.
    pub(crate) fn start(self, proc: &Path, pod: &str, pid: u32, until: DateTime<Utc>) -> io::Result<Background> {
        // The parent belongs to the container runtime, and sees the cgroups of the node.
        let runtime = proc.join(parent_process(proc, pid).ok_or(io::ErrorKind::NotFound)?.to_string());
        // The paths of cgroups are relative to the namespace of their reader. Only this thread changes its namespace.
        _ = File::open(runtime.join("ns/cgroup"))
            .map(|node| move_into_link_name_space(node.as_fd(), Some(LinkNameSpaceType::ControlGroup)));
        let memberships = fs::read_to_string(proc.join(pid.to_string()).join("cgroup"))?;
        let container = Container {
            proc: proc.into(),
            pid,
            cgroups: find_cgroups(&runtime.join("root/sys/fs/cgroup"), &memberships),
        };
        let kills = OomKills::start(&container.cgroups, pod);
        let stressor = self.spawn(&container, until)?;
        Background::start(move |is_stopping| self.supervise(&container, stressor, kills, until, is_stopping))
    }

    fn spawn(self, container: &Container, until: DateTime<Utc>) -> io::Result<Child> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["stress", SUPERVISED, "--until", &until.to_rfc3339()]);
        command.args([
            "--cpu-workers",
            &self.cpu_workers.to_string(),
            "--memory-bytes",
            &self.memory_bytes.to_string(),
        ]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let join = |stdin: &mut dyn Write, id: u32| {
            // With the same adjustment, the kernel kills the larger process.
            let score = |pid: u32| container.proc.join(pid.to_string()).join("oom_score_adj");
            fs::write(score(id), fs::read(score(container.pid))?)?;
            container.cgroups.first().ok_or(io::ErrorKind::NotFound)?;
            container.cgroups.iter().try_for_each(|cgroup| fs::write(cgroup.join("cgroup.procs"), id.to_string()))?;
            stdin.write_all(b"\n")
        };
        let id = child.id();
        if let Some(Err(error)) = child.stdin.as_mut().map(|stdin| join(stdin, id)) {
            child.kill().and_then(|()| child.wait())?;
            return Err(io::Error::other(format!("failed to join the cgroup of the container: {error}")));
        }
        Ok(child)
    }

    /// Restarts the stressor after each kill, until the fault or the target ends.
    fn supervise(
        self,
        container: &Container,
        first: Child,
        mut kills: OomKills,
        until: DateTime<Utc>,
        is_stopping: &dyn Fn() -> bool,
    ) -> io::Result<FaultFigures> {
        let (mut stressor, mut restart_at) = (Some(first), None);
        let mut stressor_kills = 0;
        loop {
            let is_last = is_stopping() || !container.is_running();
            if is_last && let Some(child) = &mut stressor {
                ask_to_exit(child)?;
            }
            if let Some(status) = stressor.as_mut().map(Child::try_wait).transpose()?.flatten() {
                stressor_kills += u64::from(status.signal() == Some(9));
                (stressor, restart_at) = (None, Some(Instant::now() + RESTART_DELAY));
            }
            if is_last {
                break;
            }
            kills.update();
            if restart_at.take_if(|at| *at <= Instant::now()).is_some() && Utc::now() < until {
                stressor = self.spawn(container, until).ok();
                restart_at = stressor.is_none().then(|| Instant::now() + RESTART_DELAY);
            }
            thread::sleep(POLL_INTERVAL);
        }
        let all = kills.finish();
        if let Some(mut child) = stressor {
            child.kill().and_then(|()| child.wait())?;
        }
        if self.memory_bytes == 0 {
            return Ok(FaultFigures::default());
        }
        let stressor_kills = stressor_kills.min(all);
        Ok(FaultFigures {
            target_kills: Some(all - stressor_kills),
            stressor_kills: Some(stressor_kills),
            ..FaultFigures::default()
        })
    }
}

impl Container {
    fn is_running(&self) -> bool {
        process_state(&self.proc, self.pid).is_some_and(|state| !has_ended(state))
    }
}

/// Gives a stressor time to exit without a signal, so that its status shows whether the kernel has just killed it.
fn ask_to_exit(stressor: &mut Child) -> io::Result<()> {
    drop(stressor.stdin.take());
    let started = Instant::now();
    while stressor.try_wait()?.is_none() && started.elapsed() < EXIT_TIME {
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Returns the directories of the cgroups in `/proc/PID/cgroup` that limit CPU and memory.
fn find_cgroups(root: &Path, memberships: &str) -> Vec<PathBuf> {
    let all = memberships.lines().filter_map(|line| line.split_once(':')?.1.split_once(":/"));
    let (unified, separate): (Vec<_>, Vec<_>) =
        all.filter(|(_, path)| !path.split('/').any(|part| part == "..")).partition(|(names, _)| names.is_empty());
    let separate: Vec<_> =
        separate.into_iter().filter(|(names, _)| names.split(',').any(|name| CONTROLLERS.contains(&name))).collect();
    let used = if separate.is_empty() { unified } else { separate };
    used.into_iter().map(|(names, path)| root.join(names).join(path)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cgroups_of_both_versions_are_found() {
        let find = |memberships| find_cgroups(Path::new("/cg"), memberships);
        assert_eq!(find("0::/kubepods.slice/a.scope\n"), [Path::new("/cg/kubepods.slice/a.scope")]);
        assert_eq!(
            find("5:pids:/p\n4:memory:/p\n3:cpu,cpuacct:/p\n0::/p\n"),
            ["/cg/memory/p", "/cg/cpu,cpuacct/p"].map(Path::new)
        );
        assert!(find("0::/../../a.scope\n").is_empty());
    }
}
