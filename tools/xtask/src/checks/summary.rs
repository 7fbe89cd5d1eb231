//! Outcomes and durations of the parts of a test run.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

/// Parts that have run, in their order.
#[derive(Default)]
pub struct Summary(Vec<Outcome>);

struct Outcome {
    name: String,
    duration: Duration,
    error: Option<anyhow::Error>,
}

impl Summary {
    /// Runs a part, and returns whether it has succeeded.
    pub fn run(&mut self, name: &str, work: impl FnOnce() -> Result<()>) -> bool {
        let started = Instant::now();
        let error = part(name, work).err();
        self.0.push_mut(Outcome { name: name.into(), duration: started.elapsed(), error }).error.is_none()
    }

    /// Prints a line for each part.
    ///
    /// # Errors
    ///
    /// Returns an error that names the failed parts.
    pub fn finish(self) -> Result<()> {
        eprintln!("== summary");
        for Outcome { name, duration, error } in &self.0 {
            let outcome = error.as_ref().map_or_else(|| "done".to_owned(), |error| format!("FAILED: {error:#}"));
            eprintln!("{name:<30} {:>5} s  {outcome}", duration.as_secs());
        }
        let failed: Vec<&str> = self.0.iter().filter(|it| it.error.is_some()).map(|it| it.name.as_str()).collect();
        if !failed.is_empty() {
            bail!("these parts failed: {}", failed.join(", "));
        }
        Ok(())
    }
}

/// Runs a part between a line with its name and one with its outcome.
pub fn part<T>(name: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
    eprintln!("== {name}");
    let started = Instant::now();
    let result = work();
    let outcome = if result.is_ok() { "done" } else { "FAILED" };
    eprintln!("== {name}: {outcome} after {:.0} s", started.elapsed().as_secs_f64());
    result
}

/// Returns the start of each panic in the output of tests, so that the end of a long log shows why they have failed.
pub fn describe_panics(output: &[String]) -> String {
    const LINES: usize = 5;
    const CHARACTERS: usize = 600;
    let mut text = String::new();
    for (index, _) in output.iter().enumerate().filter(|(_, line)| line.contains(" panicked at ")) {
        for line in output[index..].iter().take(LINES).take_while(|line| !line.starts_with("note: ")) {
            text.extend(line.chars().take(CHARACTERS).chain(['\n']));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_is_described_with_its_test_and_message() {
        let output = ["test a ... FAILED", "thread 'a' panicked at a.rs:1:", "too slow", "note: run with", "failures:"];
        assert_eq!(describe_panics(&output.map(String::from)), "thread 'a' panicked at a.rs:1:\ntoo slow\n");
    }

    #[test]
    fn failed_part_stops_nothing_and_fails_run() {
        let mut summary = Summary::default();
        assert!(!summary.run("first", || bail!("broken")));
        assert!(summary.run("second", || Ok(())));
        assert_eq!(summary.finish().unwrap_err().to_string(), "these parts failed: first");
    }
}
