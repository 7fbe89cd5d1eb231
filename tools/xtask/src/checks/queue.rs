//! Runs programs of tests side by side, the longest first. The test harness can only start its tests in the order of their names.

use std::{
    collections::VecDeque,
    path::PathBuf,
    process::{Command, Stdio},
    sync::Mutex,
    thread,
    time::Instant,
};

use anyhow::{Context, Result, bail};
use serde::Deserialize;

use crate::{checks::summary::describe_panics, workspace};

/// Compiled program of tests.
#[derive(Clone)]
pub(super) struct Program {
    pub(super) name: String,
    path: PathBuf,
    /// Directory of its package.
    directory: PathBuf,
}

/// Call of a program.
pub(super) struct Job {
    pub(super) title: String,
    pub(super) program: Program,
    pub(super) arguments: Vec<String>,
    /// Whether it measures the CPU or latencies, which others of its kind would disturb.
    pub(super) measures: bool,
}

/// Numbers of jobs that can run at the same time.
#[derive(Clone, Copy)]
pub(super) struct Slots {
    pub(super) all: usize,
    /// Those of them that can take a job that measures.
    pub(super) measuring: usize,
}

/// Builds the programs that arguments of `cargo test` select.
pub(super) fn build(selection: &[&str]) -> Result<Vec<Program>> {
    #[derive(Deserialize)]
    struct Artifact {
        executable: PathBuf,
        manifest_path: PathBuf,
        target: Target,
        profile: Profile,
    }
    #[derive(Deserialize)]
    struct Target {
        name: String,
    }
    #[derive(Deserialize)]
    struct Profile {
        test: bool,
    }
    let arguments =
        [&["test", "--workspace", "--no-run", "--quiet", "--message-format=json-render-diagnostics"], selection];
    let output = workspace::command("cargo", &arguments.concat(), &[]).stderr(Stdio::inherit()).output()?;
    if !output.status.success() {
        bail!("failed to build the tests");
    }
    let messages = String::from_utf8(output.stdout)?;
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    let program = |it: Artifact| Program {
        name: it.target.name,
        path: it.executable,
        directory: it.manifest_path.with_file_name(""),
    };
    Ok(artifacts.filter(|it| it.profile.test).map(program).collect())
}

impl Program {
    /// Returns the names of the tests that arguments select, with the ignored ones.
    pub(super) fn list(&self, arguments: &[&str]) -> Result<Vec<String>> {
        let output = Command::new(&self.path).args(["--list", "--format=terse"]).args(arguments).output()?;
        let names = String::from_utf8(output.stdout)?;
        Ok(names.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }
}

/// Runs the jobs in their order. Prints a line for each, and the output of those that fail.
pub(super) fn run(jobs: Vec<Job>, slots: Slots, environment: &[(&str, String)]) -> Result<()> {
    let (waiting, failures) = (Mutex::new(VecDeque::from(jobs)), Mutex::new(Vec::new()));
    let take = |can_measure: bool| {
        let mut waiting = waiting.lock().ok()?;
        let first_measuring = waiting.iter().position(|job| can_measure && job.measures);
        let next = first_measuring.or_else(|| waiting.iter().position(|job| !job.measures))?;
        waiting.remove(next)
    };
    thread::scope(|scope| {
        for slot in 0..slots.all {
            let (take, failures) = (&take, &failures);
            scope.spawn(move || {
                while let Some(job) = take(slot < slots.measuring) {
                    if let Err(error) = execute(&job, environment) {
                        failures.lock().expect("no thread panics").push(format!("{error:#}"));
                    }
                }
            });
        }
    });
    let failures = failures.into_inner()?;
    if failures.is_empty() { Ok(()) } else { bail!("{}", failures.join("\n")) }
}

fn execute(Job { title, program, arguments, .. }: &Job, environment: &[(&str, String)]) -> Result<()> {
    let start = Instant::now();
    let mut command = Command::new(&program.path);
    command.args(arguments).current_dir(&program.directory).envs(environment.iter().cloned()).stdin(Stdio::null());
    let output = command.output().with_context(|| format!("failed to start {title}"))?;
    let seconds = start.elapsed().as_secs();
    if output.status.success() {
        eprintln!("test {title} ... ok after {seconds} s");
        return Ok(());
    }
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    eprintln!("test {title} ... FAILED after {seconds} s\n{text}");
    bail!("{title} failed\n{}", describe_panics(&text.lines().map(str::to_owned).collect::<Vec<_>>()))
}
