//! Controls Chromium with its debugging protocol.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

/// Script that returns the times of the load event and the first paint. It waits for up to two seconds.
const TIMES: &str = "new Promise(resolve => {
const paint = () => performance.getEntriesByName('first-contentful-paint')[0]?.startTime
        ?? performance.getEntriesByName('first-paint')[0]?.startTime;
    const check = attempts => {
        const loaded = performance.getEntriesByType('navigation')[0].loadEventEnd;
        if (loaded > 0 && (paint() !== undefined || attempts > 40)) resolve([loaded, paint() ?? loaded]);
        else setTimeout(check, 50, attempts + 1);
    };
    check(0);
})";

/// Measurements of a page.
#[derive(Debug)]
pub struct PageMeasurements {
    /// Time from the start of the navigation to the end of the load event.
    pub loaded: Duration,
    /// Time from the start of the navigation to the first paint. Equal to `loaded` for empty pages.
    pub painted: Duration,
    /// Messages in the console of the page.
    pub console_messages: Vec<String>,
}

/// Chromium process. Dropping it closes the browser.
pub struct Browser {
    child: Child,
    profile: PathBuf,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    calls: u64,
    events: Vec<Value>,
}

impl Browser {
    /// Starts Chromium without a window and without network access.
    pub fn start(program: &Path, profile: &Path) -> Result<Self> {
        let _ = fs::remove_dir_all(profile);
        // Chromium expects the pipes as file descriptors 3 and 4.
        let mut child = Command::new("sh")
            .args(["-c", r#"exec "$0" "$@" 3<&0 4>&1"#])
            .arg(program)
            .args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run"])
            .args(["--host-resolver-rules=MAP * ~NOTFOUND", "--remote-debugging-pipe"])
            .arg(format!("--user-data-dir={}", profile.display()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .context("failed to start Chromium")?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (input, output) = pipes.context("Chromium has no pipes")?;
        Ok(Self {
            child,
            profile: profile.to_owned(),
            input,
            output: BufReader::new(output),
            calls: 0,
            events: Vec::new(),
        })
    }

    /// Opens a page in a new tab, measures it, and closes the tab.
    pub fn open(&mut self, page: &Path) -> Result<PageMeasurements> {
        let target = self.call(None, "Target.createTarget", &json!({"url": "about:blank"}))?["targetId"].clone();
        let attached = self.call(None, "Target.attachToTarget", &json!({"targetId": target, "flatten": true}))?;
        let session = attached["sessionId"].as_str().context("the tab has no session")?.to_owned();
        for domain in ["Page.enable", "Runtime.enable", "Log.enable"] {
            self.call(Some(&session), domain, &json!({}))?;
        }
        self.events.clear();
        let url = format!("file://{}", page.display());
        let response = self.call(Some(&session), "Page.navigate", &json!({"url": url}))?;
        if let Some(problem) = response["errorText"].as_str() {
            bail!("{problem}");
        }
        while !self.events.iter().any(|event| event["method"] == "Page.loadEventFired") {
            let event = self.receive()?;
            self.events.push(event);
        }
        let parameters = json!({"expression": TIMES, "awaitPromise": true, "returnByValue": true});
        let times = self.call(Some(&session), "Runtime.evaluate", &parameters)?["result"]["value"].clone();
        let duration = |index: usize| {
            let value = times[index].as_f64().with_context(|| format!("the page returned invalid times: {times}"))?;
            Ok::<_, anyhow::Error>(Duration::from_secs_f64(value / 1_000.0))
        };
        let (loaded, painted) = (duration(0)?, duration(1)?);
        self.call(None, "Target.closeTarget", &json!({"targetId": target}))?;
        let methods = ["Log.entryAdded", "Runtime.consoleAPICalled", "Runtime.exceptionThrown"];
        let console_messages = self.events.iter().filter(|event| methods.iter().any(|name| event["method"] == *name));
        Ok(PageMeasurements {
            loaded,
            painted,
            console_messages: console_messages.map(|event| event["params"].to_string()).collect(),
        })
    }

    fn call(&mut self, session: Option<&str>, method: &str, params: &Value) -> Result<Value> {
        self.calls += 1;
        let mut message = json!({"id": self.calls, "method": method, "params": params});
        if let Some(session) = session {
            message["sessionId"] = json!(session);
        }
        self.input.write_all(format!("{message}\0").as_bytes())?;
        self.input.flush()?;
        loop {
            let mut response = self.receive()?;
            if response["id"] != self.calls {
                self.events.push(response);
            } else if let Some(error) = response.get("error") {
                bail!("{method}: {error}");
            } else {
                return Ok(response["result"].take());
            }
        }
    }

    fn receive(&mut self) -> Result<Value> {
        let mut message = Vec::new();
        self.output.read_until(0, &mut message)?;
        if message.pop().is_none() {
            bail!("Chromium has exited");
        }
        Ok(serde_json::from_slice(&message)?)
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // After a kill, helper processes of Chromium would continue to run.
        if self.call(None, "Browser.close", &json!({})).is_err() {
            let _ = self.child.kill();
        }
        let _ = self.child.wait();
        let _ = fs::remove_dir_all(&self.profile);
    }
}
