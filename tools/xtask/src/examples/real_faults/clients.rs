//! Measures with the clients of the databases and with iperf3, which run in the pod `client`.

use anyhow::{Context, Result};
use serde_json::Value;

use crate::kubectl::Kubectl;

/// Number of attempts of iperf3, whose first UDP packet isn't repeated if it is lost.
const ATTEMPTS: usize = 3;

pub(super) struct Clients<'a>(pub(super) &'a Kubectl);

impl Clients<'_> {
    fn run(&self, script: &str) -> Result<String> {
        self.0.run(&["exec", "client", "--", "sh", "-c", script])
    }

    /// Returns the median duration of a `PING` in milliseconds.
    pub(super) fn redis(&self, host: &str) -> Result<f64> {
        let table = self.run(&format!("redis-benchmark -h {host} -c 1 -n 25 -t ping_mbulk --csv"))?;
        let median = table.lines().last().and_then(|row| row.split(',').nth(4)?.trim_matches('"').parse().ok());
        median.with_context(|| format!("redis-benchmark printed no median: {table}"))
    }

    /// Returns the mean duration of a query in milliseconds.
    pub(super) fn postgres(&self, host: &str) -> Result<f64> {
        let text = self.run(&format!("echo 'select 1' | pgbench -h {host} -U postgres -n -t 25 -f -"))?;
        let mean =
            text.lines().find_map(|line| line.strip_prefix("latency average = ")?.strip_suffix(" ms")?.parse().ok());
        mean.with_context(|| format!("pgbench printed no latency: {text}"))
    }

    /// Creates tables of 15 MB, and returns the output.
    pub(super) fn write_tables(&self) -> Result<String> {
        self.run("pgbench -h db -U postgres -i -q 2>&1 || true")
    }

    /// Returns the share of 2,000 UDP packets that the server has not received.
    pub(super) fn loss(&self, host: &str) -> Result<f64> {
        Ok(self.iperf(host, "-u -l 200 -b 800k -k 2000", "/end/sum/lost_percent")? / 100.0)
    }

    /// Returns the rate at which the server receives a TCP stream, in Mbit/s.
    pub(super) fn megabits(&self, host: &str, options: &str) -> Result<f64> {
        Ok(self.iperf(host, &format!("-t 8 {options}"), "/end/sum_received/bits_per_second")? / 1e6)
    }

    fn iperf(&self, host: &str, options: &str, pointer: &str) -> Result<f64> {
        let attempt = |_| {
            let output = self.run(&format!("timeout 20 iperf3 -J -c {host} {options}")).ok()?;
            serde_json::from_str::<Value>(&output).ok()?.pointer(pointer)?.as_f64()
        };
        (0..ATTEMPTS).find_map(attempt).with_context(|| format!("iperf3 {options} failed"))
    }
}
