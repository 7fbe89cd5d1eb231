//! Daemons of a cluster. They continue after this program exits, which finds them again with a PID file.

use std::{
    fs::{self, File},
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};

use super::layout::{Layout, Mode, Node};

/// Daemon of a cluster.
pub struct Daemon {
    pub name: &'static str,
    /// Directory for the PID file and the log.
    directory: PathBuf,
    /// Network namespace, or `None` for that of the host.
    pub netns: Option<String>,
}

impl Daemon {
    /// Returns a daemon of the control plane without starting it.
    pub fn new(layout: &Layout, name: &'static str) -> Self {
        Self { name, directory: layout.directory.clone(), netns: (layout.mode == Mode::Node).then(|| layout.netns()) }
    }

    /// Returns a daemon of a node without starting it.
    pub fn on(node: Node<'_>, name: &'static str) -> Self {
        Self { name, directory: node.directory(), netns: Some(node.netns()) }
    }

    /// Starts the daemon if it does not run.
    pub fn start(&self, program: &std::path::Path, arguments: &[String], path: &str) -> Result<()> {
        if self.pid().is_some() {
            return Ok(());
        }
        fs::create_dir_all(self.directory.join("logs"))?;
        let log = File::create(self.log())?;
        let mut command = match &self.netns {
            // Use only a network namespace, because the kubelet, containerd and containers must share mounts.
            Some(netns) => {
                let mut command = Command::new("nsenter");
                command.arg(format!("--net=/run/netns/{netns}")).arg("--").arg(program);
                command
            }
            None => Command::new(program),
        };
        let child = command
            .args(arguments)
            .env("PATH", path)
            // Collect garbage less often. It takes a fifth of the API server's CPU time.
            .env("GOGC", "200")
            .env("GOMEMLIMIT", "8GiB")
            .current_dir(&self.directory)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0)
            .spawn()
            .with_context(|| format!("failed to start {}", self.name))?;
        let pid = child.id();
        let started = started_at(pid).context("the daemon exited immediately")?;
        fs::write(self.file(), format!("{pid} {started}\n"))?;
        Ok(())
    }

    /// Returns the PID if the daemon runs. Compares the start time, because another process can have the same PID later.
    pub fn pid(&self) -> Option<u32> {
        let text = fs::read_to_string(self.file()).ok()?;
        let (pid, started) = text.trim().split_once(' ')?;
        let pid: u32 = pid.parse().ok()?;
        (started_at(pid)? == started.parse::<u64>().ok()?).then_some(pid)
    }

    /// Returns an error with the end of the log if the daemon does not run.
    pub fn check(&self) -> Result<()> {
        if self.pid().is_some() {
            return Ok(());
        }
        let text = fs::read_to_string(self.log()).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        bail!(
            "{} has exited; end of {}:\n{}",
            self.name,
            self.log().display(),
            lines[lines.len().saturating_sub(15)..].join("\n")
        )
    }

    /// Stops the daemon. Kills it if it does not exit within the grace period.
    pub fn stop(&self, grace_period: Duration) {
        if let Some(pid) = self.pid() {
            signal(pid, "-TERM");
            let deadline = Instant::now() + grace_period;
            while self.pid().is_some() && Instant::now() < deadline {
                thread::sleep(Duration::from_millis(20));
            }
            if self.pid().is_some() {
                signal(pid, "-KILL");
            }
        }
        let _ = fs::remove_file(self.file());
    }

    /// Kills the daemon and starts it with the same command line.
    pub fn restart(&self) -> Result<()> {
        let pid = self.pid().with_context(|| format!("{} is not running", self.name))?;
        let read = |file: &str| -> Result<Vec<String>> {
            let text = fs::read_to_string(format!("/proc/{pid}/{file}"))?;
            Ok(text.split_terminator('\0').map(str::to_owned).collect())
        };
        let line = read("cmdline")?;
        let path = read("environ")?.iter().find_map(|it| it.strip_prefix("PATH=").map(str::to_owned));
        let (program, arguments) = line.split_first().context("the daemon has no command line")?;
        self.stop(Duration::ZERO);
        let end = Instant::now() + Duration::from_secs(5);
        while started_at(pid).is_some() && Instant::now() < end {
            thread::sleep(Duration::from_millis(10));
        }
        // The ports remain in use until all threads have exited.
        while self.pid().is_none() && Instant::now() < end {
            self.start(std::path::Path::new(program), arguments, path.as_deref().unwrap_or_default())?;
            thread::sleep(Duration::from_millis(500));
        }
        self.check()
    }

    fn log(&self) -> PathBuf {
        self.directory.join("logs").join(format!("{}.log", self.name))
    }

    /// Returns the path of the PID file, which exists from the start until [`stop`](Self::stop).
    pub fn file(&self) -> PathBuf {
        self.directory.join(format!("{}.pid", self.name))
    }
}

/// Sends a signal. Ignores processes that no longer exist.
pub fn signal(pid: u32, signal: &str) {
    let _ = Command::new("kill").args([signal, &pid.to_string()]).stderr(Stdio::null()).status();
}

/// Returns the start time of a running process in clock ticks since boot.
fn started_at(pid: u32) -> Option<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The name in parentheses can contain spaces, so count fields after it.
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    if fields.next()? == "Z" {
        return None;
    }
    fields.nth(18)?.parse().ok()
}

/// Waits until a condition is true. Returns an error early if a daemon exits.
pub fn wait(name: &str, limit: Duration, daemons: &[Daemon], mut is_ready: impl FnMut() -> bool) -> Result<()> {
    let end = Instant::now() + limit;
    while !is_ready() {
        for daemon in daemons {
            daemon.check()?;
        }
        if Instant::now() > end {
            bail!("{name} was not ready within {} s; see logs/ in the directory of the kubeconfig", limit.as_secs());
        }
        thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pid_of_another_process_is_ignored() {
        let directory = std::env::temp_dir().join(format!("soak-daemon-{}", std::process::id()));
        fs::create_dir_all(&directory).unwrap();
        let layout = Layout {
            name: "t".into(),
            index: 0,
            mode: Mode::ControlPlane,
            node_count: 1,
            directory: directory.clone(),
        };
        let daemon = Daemon::new(&layout, "sleeper");
        let pid = std::process::id();
        fs::write(directory.join("sleeper.pid"), format!("{pid} {}\n", started_at(pid).unwrap() + 1)).unwrap();
        assert_eq!(daemon.pid(), None);
        fs::write(directory.join("sleeper.pid"), format!("{pid} {}\n", started_at(pid).unwrap())).unwrap();
        assert_eq!(daemon.pid(), Some(pid));
        fs::remove_dir_all(directory).unwrap();
    }
}
