//! The inspector and the faults of processes, compared with the counters of the cgroup.

use std::{fs, thread, time::Duration};

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;

use crate::{
    TIMEOUT,
    helper::Helper,
    pod::{Pod, TARGET},
    wait_until,
};
use soak_api::checkpoint::{CpuSample, Resource};
use soak_helper::{
    ExitStatus, PROGRAM,
    ephemeral::inspect::{Config, Line},
};

const SPIN: &str = "echo; while :; do :; done";
/// Limit of 0.3 cores.
const CPU_LIMIT: &str = "30000 100000";
const MEMORY_LIMIT: &str = "48M";
const TOO_MUCH_MEMORY: [&str; 2] = ["pressure", "--memory-bytes=200000000"];

struct Sample {
    memory: f64,
    cpu: CpuSample,
}

fn start_inspector(pod: &Pod) -> Result<Helper> {
    let config = Config {
        container: format!("containerd://{TARGET}"),
        interval: Duration::from_secs(3),
        lifetime: TIMEOUT,
        ..Config::default()
    };
    Helper::spawn(pod.command("inspector")?.args([PROGRAM, "inspect", "--key=test", &serde_json::to_string(&config)?]))
}

fn next_sample(inspector: &mut Helper) -> Result<Sample> {
    loop {
        if let Line::Sample { values, cpu: Some(cpu), .. } = serde_json::from_str(&inspector.next_line()?)? {
            return Ok(Sample { memory: *values.get(&Resource::Memory).context("the sample has no memory")?, cpu });
        }
    }
}

fn used_seconds(pod: &Pod) -> Result<f64> {
    Ok(pod.target.counter("cpu.stat", "usage_usec")? / 1e6)
}

/// Four processes share 8 MB, and the container also has a file of 30 MB.
pub fn inspector_counts_shared_pages_once(pod: &Pod) -> Result<String> {
    pod.start(
        "dd if=/dev/zero of=/tmp/file bs=1000000 count=30 2>/dev/null
         kept=$(printf %8000000s .)
         for _ in 1 2 3; do (sleep 600; :) & done
         echo; wait",
    )?;
    let reported = next_sample(&mut start_inspector(pod)?)?.memory / 1e6;
    let counted = pod.target.counter("memory.stat", "anon")? / 1e6;
    let measured = format!("{reported:.1} MB, and {counted:.1} MB in the cgroup");
    ensure!((8.0..30.0).contains(&reported) && (reported - counted).abs() < 1.0, measured);
    Ok(measured)
}

pub fn inspector_sees_throttling(pod: &Pod) -> Result<String> {
    pod.target.set("cpu.max", CPU_LIMIT)?;
    pod.start(SPIN)?;
    let mut inspector = start_inspector(pod)?;
    next_sample(&mut inspector)?;
    let before = used_seconds(pod)?;
    let CpuSample { seconds, used, throttled, .. } = next_sample(&mut inspector)?.cpu;
    let counted = used_seconds(pod)? - before;
    let measured =
        format!("of {seconds:.2} s, {used:.2} s used ({counted:.2} s in the cgroup) and {throttled:.2} s throttled");
    ensure!((used - counted).abs() < counted / 4.0 && (used..seconds).contains(&throttled), measured);
    Ok(measured)
}

pub fn stress_uses_up_cpu_limit(pod: &Pod) -> Result<String> {
    pod.start_idle()?;
    pod.target.set("cpu.max", CPU_LIMIT)?;
    let fault = Helper::on_node(pod, &["pressure", "--cpu-workers=2"])?;
    wait_until("the container is throttled", || Ok(pod.target.counter("cpu.stat", "nr_throttled")? >= 50.0))?;
    fault.revert()?;
    ensure!(pod.target.process_count()? == 1, "the target is not the only process after the revert");
    Ok(format!("the container has used {:.1} s", used_seconds(pod)?))
}

/// The kubelet has the option `singleProcessOOMKill`.
pub fn surviving_target_is_not_reported_as_killed(pod: &Pod) -> Result<String> {
    pod.target.set("memory.max", MEMORY_LIMIT)?;
    let mut target = pod.start_idle()?;
    let fault = Helper::on_node(pod, &TOO_MUCH_MEMORY)?;
    wait_until("the kernel has killed twice", || Ok(pod.target.counter("memory.events", "oom_kill")? >= 2.0))?;
    let figures = fault.revert()?;
    ensure!(target.try_wait()?.is_none(), "the target has exited");
    let measured = describe_kills(figures.target_kills, figures.stressor_kills);
    ensure!(figures.target_kills == Some(0) && figures.stressor_kills >= Some(2), measured);
    Ok(measured)
}

/// By default, the kernel kills all processes of a container, and systemd then removes its cgroup.
pub fn kill_counts_after_cgroup_has_vanished(pod: &Pod) -> Result<String> {
    pod.target.set("memory.oom.group", "1")?;
    let mut target = pod.start_idle()?;
    let fault = Helper::on_node(pod, &TOO_MUCH_MEMORY)?;
    // The helper must lose the race against systemd, so the limit applies only after it is frozen.
    fault.signal(Signal::STOP)?;
    pod.target.set("memory.max", MEMORY_LIMIT)?;
    wait_until("the kernel has killed the target", || Ok(target.try_wait()?.is_some()))?;
    wait_until("the cgroup is removed", || Ok(fs::remove_dir(pod.target.path()).is_ok()))?;
    fault.signal(Signal::CONT)?;
    let figures = fault.expect_exit(ExitStatus::TargetLost)?;
    let measured = describe_kills(figures.target_kills, figures.stressor_kills);
    ensure!(figures.target_kills >= Some(1) && figures.stressor_kills == Some(1), measured);
    Ok(measured)
}

fn describe_kills(target: Option<u64>, stressor: Option<u64>) -> String {
    format!("kills of the target: {}, of the stressor: {}", target.unwrap_or(0), stressor.unwrap_or(0))
}

pub fn paused_container_uses_no_cpu(pod: &Pod) -> Result<String> {
    pod.start(SPIN)?;
    let fault = Helper::on_node(pod, &["pause"])?;
    let before = used_seconds(pod)?;
    thread::sleep(Duration::from_secs(1));
    let used = used_seconds(pod)? - before;
    fault.revert()?;
    wait_until("the target runs again", || Ok(used_seconds(pod)? > before + used + 0.2))?;
    let measured = format!("{used:.3} s used in a second");
    ensure!(used < 0.02, measured);
    Ok(measured)
}
