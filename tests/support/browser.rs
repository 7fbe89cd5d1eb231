//! Renders a page in a real browser.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// Maximum size in bytes that mail clients and artifact viewers handle well.
const MAX_PAGE: u64 = 5_000_000;

/// Opens a report in Chromium without network access, and returns the rendered document.
///
/// # Panics
///
/// Panics if the page is too large or the browser logs a message to its console.
pub fn document(page: &Path) -> String {
    let program = env::var_os("SOAK_TEST_CHROMIUM")
        .expect("SOAK_TEST_CHROMIUM is not set: run `cargo xtask test`, or set it to the path of Chromium");
    assert!(fs::metadata(page).unwrap().len() < MAX_PAGE, "{} is too large", page.display());
    let profile = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("chromium-{}", std::process::id()));
    let output = Command::new(program)
        .args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run"])
        .args(["--host-resolver-rules=MAP * ~NOTFOUND", "--enable-logging=stderr", "--log-level=0", "--dump-dom"])
        .arg(format!("--user-data-dir={}", profile.display()))
        .arg(format!("file://{}", page.display()))
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let _ = fs::remove_dir_all(profile);
    let log = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{log}");
    let messages: Vec<&str> = log.lines().filter(|line| line.contains("CONSOLE")).collect();
    assert!(messages.is_empty(), "{messages:#?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Opens a copy of a report, and returns the value of a JavaScript function that runs after the page has loaded.
pub fn evaluate(page: &Path, function: &str) -> serde_json::Value {
    // The policy of the page allows only its own script.
    let html = fs::read_to_string(page).unwrap().replacen("Content-Security-Policy", "x-disabled", 1);
    let script = format!("<script>onload = async () => document.title = JSON.stringify(await ({function})())</script>");
    let copy = page.with_file_name("evaluated.html");
    fs::write(&copy, html + &script).unwrap();
    let document = document(&copy);
    serde_json::from_str(document.split_once("<title>").unwrap().1.split_once("</title>").unwrap().0).unwrap()
}
