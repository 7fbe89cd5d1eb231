//! Runs the operator as a process on this machine, and measures its resources.

use std::{
    fs,
    net::{SocketAddr, TcpListener},
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Clock ticks per second.
const TICKS_PER_SECOND: f64 = 100.0;
/// Time between two requests for metrics while the operator is measured. It needs 15 ms to render the metrics of 1,000 runs.
pub const SCRAPE_INTERVAL: Duration = Duration::from_secs(5);

/// Running operator. Dropping it kills the process.
pub struct Operator {
    child: Child,
    metrics: SocketAddr,
    /// Start time of the process.
    pub started: Instant,
}

impl Operator {
    /// Starts an operator that watches one namespace, without waiting until it is ready.
    pub fn start(binary: &Path, kubeconfig: &Path, namespace: &str) -> Result<Self> {
        let metrics = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let log = std::env::temp_dir().join(format!("{namespace}-operator.log"));
        let log = fs::File::create(&log).with_context(|| format!("failed to create {}", log.display()))?;
        let started = Instant::now();
        let child = Command::new(binary)
            .args(["--metrics-bind-address", &metrics.to_string(), "--watch-namespace", namespace])
            .env("KUBECONFIG", kubeconfig)
            .env("RUST_LOG", "warn")
            // The chart sets the same value.
            .env("MALLOC_ARENA_MAX", "2")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .with_context(|| format!("failed to start {}", binary.display()))?;
        Ok(Self { child, metrics, started })
    }

    /// Returns the CPU time of the process.
    pub fn cpu(&self) -> Result<Duration> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.child.id()))?;
        // The program name in parentheses can contain spaces, so count fields after it. User and system time are fields 14 and 15.
        let (_, rest) = stat.rsplit_once(')').context("/proc/PID/stat has an unknown format")?;
        let ticks: f64 = rest.split_whitespace().skip(11).take(2).filter_map(|field| field.parse::<f64>().ok()).sum();
        Ok(Duration::from_secs_f64(ticks / TICKS_PER_SECOND))
    }

    /// Returns the resident memory in megabytes (10^6 bytes).
    pub fn resident_megabytes(&self) -> Result<f64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id()))?;
        let line =
            status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("/proc/PID/status has no VmRSS")?;
        let kibibytes: f64 = line.trim().trim_end_matches(" kB").parse()?;
        Ok(kibibytes * 1_024.0 / 1e6)
    }

    /// Returns the sum of all series with a prefix, or 0 while the operator does not respond.
    pub async fn metric(&self, prefix: &str) -> f64 {
        let Ok(text) = self.scrape().await else { return 0.0 };
        let lines = text.lines().filter(|line| line.starts_with(prefix));
        lines.filter_map(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok()).sum()
    }

    /// Waits until a metric has reached a value.
    pub async fn wait_for_metric(
        &mut self,
        prefix: &str,
        value: f64,
        interval: Duration,
        limit: Duration,
    ) -> Result<()> {
        let end = Instant::now() + limit;
        loop {
            let current = self.metric(prefix).await;
            if current >= value {
                return Ok(());
            }
            if let Some(status) = self.child.try_wait()? {
                bail!("the operator exited with {status}");
            }
            if Instant::now() > end {
                bail!("{prefix} is {current} instead of {value} after {} s", limit.as_secs());
            }
            tokio::time::sleep(interval).await;
        }
    }

    /// Kills the process, as in a crash.
    pub fn kill(mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    async fn scrape(&self) -> Result<String> {
        let mut connection = tokio::net::TcpStream::connect(self.metrics).await?;
        connection.write_all(b"GET /metrics HTTP/1.1\r\nHost: bench\r\nConnection: close\r\n\r\n").await?;
        let mut text = String::new();
        connection.read_to_string(&mut text).await?;
        Ok(text)
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
