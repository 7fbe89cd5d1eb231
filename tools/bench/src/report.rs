//! Benchmark `report`: time that a browser needs to open a report.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result};

use crate::{
    browser::Browser,
    records::run_with_events,
    results::{Results, number, percentile, rounded},
};
use kubectl_soak::report;

/// Number of cycles in both runs.
const SMALL: u64 = 10;
const LARGE: u64 = 10_000;
/// Number of measurements of each page.
const TIMES: usize = 7;
/// Additional duration of the phase `switch` compared with the baseline, in seconds.
const DELAY: f64 = 2.0;

/// Runs the benchmark. Both runs have failures, injections, alerts, monitors, 50 metrics and a baseline of the same length. Each
/// measurement uses a new tab with an empty cache. The reports remain in `directory`.
pub fn measure(chromium: &Path, directory: &Path) -> Result<Results> {
    let mut results = Results::new("report");
    let small_page = write_report(directory, SMALL)?;
    let large_page = write_report(directory, LARGE)?;
    let empty_page = directory.join("empty.html");
    fs::write(&empty_page, "<!doctype html><title>empty</title>")?;
    let pages = [&empty_page, &small_page, &large_page];
    let mut browser = Browser::start(chromium, &directory.join("profile"))?;
    let (mut opened, mut painted, mut console_messages) = ([const { Vec::new() }; 3], [const { Vec::new() }; 3], 0);
    // The first page takes longer, because the browser is still starting.
    browser.open(&empty_page)?;
    for _ in 0..TIMES {
        for (index, page) in pages.iter().enumerate() {
            let measured = browser.open(page).with_context(|| page.display().to_string())?;
            opened[index].push(measured.loaded);
            painted[index].push(measured.painted);
            console_messages += measured.console_messages.len();
            measured.console_messages.iter().for_each(|it| eprintln!("  {}: {it}", page.display()));
        }
    }
    drop(browser);
    let median = |times: &mut Vec<Duration>| percentile(times, 0.5).as_secs_f64() * 1_000.0;
    let [empty, small, large] = opened.each_mut().map(median);
    let [_, small_painted, large_painted] = painted.each_mut().map(median);
    results.at_most("openMillis", large, 2_000.0);
    results.at_most("paintMillis", large_painted, 2_000.0);
    results.record("openMillisOf10", rounded(small));
    results.record("paintMillisOf10", rounded(small_painted));
    results.record("openMillisOfEmpty", rounded(empty));
    results.record("overEmpty", rounded(large / empty.max(0.001)));
    results.at_most("megabytes", number(fs::metadata(&large_page)?.len()) / 1e6, 5.0);
    results.record("megabytesOf10", rounded(number(fs::metadata(&small_page)?.len()) / 1e6));
    results.at_most("consoleErrors", number(console_messages), 0.0);
    results.record("cycles", LARGE);
    Ok(results)
}

/// Writes the report of a run, and returns the path of its page.
fn write_report(directory: &Path, cycles: u64) -> Result<PathBuf> {
    let (run, baseline) = (run_with_events(cycles, 1, DELAY), run_with_events(cycles, 2, 0.0));
    let directory = directory.join(cycles.to_string());
    fs::create_dir_all(&directory).with_context(|| directory.display().to_string())?;
    for (name, text) in report::render_files(&report::create_report(&run, Some(&baseline)), &run, Some(&baseline))? {
        fs::write(directory.join(name), text)?;
    }
    eprintln!("  {}", directory.join("report.html").display());
    Ok(fs::canonicalize(directory.join("report.html"))?)
}
