//! Processes of the target container, from `/proc`.

use std::{fmt, fs, io, path::PathBuf, str::FromStr, thread, time::Duration};

use rustix::{
    process::{Gid, Pid, Signal, Uid, getegid, geteuid, kill_process},
    thread::{set_thread_res_gid, set_thread_res_uid},
    time::{ClockId, clock_gettime},
};

use crate::{ExitStatus, node::process_scope::strip_runtime};

/// Length of the unit of times in `/proc`, which is the same on all supported architectures.
const TICK_MILLISECONDS: u64 = 10;

/// IDs of a user and a group. The kernel shows the details of a process only to the same ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct User {
    pub uid: u32,
    pub gid: u32,
}

impl User {
    fn current() -> Self {
        Self { uid: geteuid().as_raw(), gid: getegid().as_raw() }
    }

    /// Calls `work` as this user if the capabilities allow it, as they do in a container whose server drops its privileges.
    pub(super) fn run<T: Send>(self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        if self == Self::current() {
            return work();
        }
        let (uid, gid) = (Uid::from_raw(self.uid), Gid::from_raw(self.gid));
        let switched = || {
            // Without the capabilities, `work` reports what it can't read.
            _ = set_thread_res_gid(gid, gid, gid).and_then(|()| set_thread_res_uid(uid, uid, uid));
            work()
        };
        thread::scope(|scope| {
            thread::Builder::new()
                .spawn_scoped(scope, switched)?
                .join()
                .unwrap_or_else(|_| Err(io::Error::other("a thread panicked")))
        })
    }
}

impl fmt::Display for User {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.uid, self.gid)
    }
}

impl FromStr for User {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (uid, gid) = text.split_once(':').unwrap_or((text, ""));
        Ok(Self { uid: uid.parse()?, gid: gid.parse()? })
    }
}

/// State of a process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Process {
    pub(super) pid: u32,
    pub(super) name: String,
    pub(super) user: User,
    pub(super) is_zombie: bool,
    pub(super) threads: u32,
    /// Anonymous memory, including swapped pages.
    pub(super) memory_bytes: u64,
    /// Bit mask of the signals that have a handler.
    handled_signals: u64,
}

impl Process {
    fn parse(pid: u32, status: &str) -> Option<Self> {
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(":\t"));
        let word = |name: &str, index: usize| field(name)?.split_whitespace().nth(index);
        let kilobytes = |name: &str| word(name, 0).and_then(|it| it.parse::<u64>().ok()).unwrap_or(0);
        Some(Self {
            pid,
            name: field("Name")?.to_owned(),
            user: User { uid: word("Uid", 1)?.parse().ok()?, gid: word("Gid", 1)?.parse().ok()? },
            is_zombie: word("State", 0)? == "Z",
            threads: word("Threads", 0)?.parse().ok()?,
            memory_bytes: (kilobytes("RssAnon") + kilobytes("VmSwap")) << 10,
            handled_signals: u64::from_str_radix(word("SigCgt", 0)?, 16).ok()?,
        })
    }

    /// Returns the path of a file in the directory of the process.
    pub(super) fn path(&self, file: &str) -> PathBuf {
        format!("/proc/{}/{file}", self.pid).into()
    }

    /// Returns a file in the directory of the process.
    pub(super) fn read(&self, file: &str) -> io::Result<String> {
        self.user.run(|| fs::read(self.path(file))).map(soak_api::limits::text)
    }

    /// Returns a soft limit, such as `Max open files`, or `None` if it is unlimited.
    pub(super) fn limit(&self, name: &str) -> Option<f64> {
        self.read("limits")
            .ok()?
            .lines()
            .find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
    }

    /// Returns the time since the process has started.
    pub(super) fn age(&self) -> Option<Duration> {
        let status = soak_api::limits::text(fs::read(self.path("stat")).ok()?);
        // The name can have spaces. The start is the twentieth field after it.
        let ticks: u64 = status.rsplit_once(')')?.1.split_whitespace().nth(19)?.parse().ok()?;
        // Sandboxes and lxcfs give a container its own `/proc/uptime`, but not its own clock.
        let since_boot = Duration::try_from(clock_gettime(ClockId::Boottime)).ok()?;
        since_boot.checked_sub(Duration::from_millis(ticks.checked_mul(TICK_MILLISECONDS)?))
    }

    /// Returns the CPU time of the process, and of its children that have ended.
    pub(super) fn cpu_time(&self) -> Option<Duration> {
        let status = soak_api::limits::text(fs::read(self.path("stat")).ok()?);
        let times = status.rsplit_once(')')?.1.split_whitespace().skip(11).take(4);
        let ticks = times.map(|ticks| ticks.parse::<u64>().ok()).sum::<Option<u64>>()?;
        Some(Duration::from_millis(ticks.checked_mul(TICK_MILLISECONDS)?))
    }

    /// Returns whether the process has a handler for a signal.
    pub(super) const fn handles(&self, signal: Signal) -> bool {
        self.handled_signals >> (signal.as_raw() - 1) & 1 == 1
    }

    /// Sends a signal, unless the process has no handler for it. Such a signal would end the process.
    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        if !self.handles(signal) {
            return Err(io::Error::other(format!("{} doesn't handle the signal {}", self.name, signal.as_raw())));
        }
        let pid = self.pid.try_into().ok().and_then(Pid::from_raw).ok_or(io::ErrorKind::InvalidInput)?;
        self.user.run(|| Ok(kill_process(pid, signal)?))
    }
}

fn all_pids() -> impl Iterator<Item = u32> {
    fs::read_dir("/proc").into_iter().flatten().filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
}

/// Returns the processes of a container, oldest first. Other containers can share its namespace.
pub(super) fn processes(container: &str) -> Vec<Process> {
    let read = |pid: u32, file: &str| fs::read(format!("/proc/{pid}/{file}")).ok().map(soak_api::limits::text);
    let parse = |pid| {
        let process = Process::parse(pid, &read(pid, "status")?)?;
        // With cgroup v1, a zombie has left its cgroup, but its parent hasn't.
        let member =
            if process.is_zombie { crate::node::process_scope::parent_process("/proc".as_ref(), pid)? } else { pid };
        read(member, "cgroup")?.contains(strip_runtime(container)).then_some(process)
    };
    let mut all: Vec<Process> = all_pids().filter_map(parse).collect();
    all.sort_by_key(|process| process.pid);
    all
}

/// Returns the first process of a container, or the exit status of a program that can't see it.
pub(super) fn first_process(container: &str) -> Result<Process, ExitStatus> {
    let first = processes(container).into_iter().next();
    first.ok_or_else(|| {
        super::exit(ExitStatus::TargetMissing, "the container runtime shows no process of the target container")
    })
}

/// Returns the first process of a container, or the exit status of a program that can't work on it.
pub(super) fn attach(container: &str) -> Result<Process, ExitStatus> {
    let first = first_process(container)?;
    let own = User::current();
    if own == first.user || own.uid == 0 && first.user.uid != 0 {
        return Ok(first);
    }
    Err(super::exit(ExitStatus::OtherUser, &first.user.to_string()))
}

#[cfg(test)]
pub(super) fn own_process() -> Process {
    Process::parse(std::process::id(), &fs::read_to_string("/proc/self/status").expect("Linux")).expect("a status")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signal_without_handler_is_not_sent() {
        let mut child = std::process::Command::new("sleep").arg("60").spawn().unwrap();
        let process =
            Process::parse(child.id(), &fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap()).unwrap();
        assert_eq!((process.user, process.threads), (User::current(), 1));
        assert!(process.age().is_some(), "the clock of the start differs");
        assert!(process.signal(Signal::USR1).unwrap_err().to_string().contains("doesn't handle"));
        child.kill().unwrap();
        assert_eq!(std::os::unix::process::ExitStatusExt::signal(&child.wait().unwrap()), Some(9));
    }
}
