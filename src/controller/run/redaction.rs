//! Removes the values of Secrets from statuses, events, records, logs and reports.
//!
//! Observations of steps and logs are redacted when the operator reads them. All other output is derived from them. The
//! operator knows only the values of Secrets that the service account of the run can read. If it can't read one, it withholds the logs.

mod encodings;

use std::{
    collections::HashMap,
    io::{self, Read, Write},
    sync::{Arc, Weak},
    time::Duration,
};

use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::Api;
use memchr::memmem;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::sleep;
use tracing::warn;

use crate::controller::run::context::{RunContext, run_identity};
use soak_actions::steps::RunIdentity;
use soak_api::{
    Reason, SoakRun,
    checkpoint::{Failure, OutputValue, PreviousAttempt},
    limits,
    records::digest,
    text,
};
use soak_limits::{LIMITS, memory::CacheMemory};
use soak_net::cluster::error::{ApiFailure, Class};
use soak_plan::{StepObservation, StepResult, permissions::secret_names, protocol::observations::MAX_OBSERVED_MESSAGE};

/// Replacement for a value.
const REDACTED: &str = "[redacted]";
/// Replacement for lines of a log.
pub const LOG_WITHHELD: &str = "the log is not shown, because the service account can't read a Secret to redact it";
/// Minimum length of a redacted value. Shorter values, such as `true` or a port, also occur in other text.
const MIN_LENGTH: usize = 6;
/// Maximum total length of these values, in bytes. The redactor stores each value in several encodings, and each of its
/// lines.
const MAX_BYTES: usize = 1 << 20;
/// Memory of an empty value, in bytes. It counts towards [`MAX_BYTES`].
const VALUE_BYTES: usize = 64;
/// Maximum number of strings that are searched for in each log. Half of them can be single lines of values.
const MAX_VALUES: usize = 8_192;
/// Number of bytes of a file that are redacted at the same time.
const CHUNK_SIZE: u64 = 1 << 20;
/// Time after which the Secrets are read again.
const SECRET_TTL: Duration = Duration::from_mins(1);
/// Number of further attempts to read a Secret, and the time before each.
const RETRIES: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Interval between two requests for memory.
const MEMORY_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Replaces the values of Secrets. Clones share the values.
#[derive(Clone, Default)]
pub struct Redactor(Arc<SecretValues>);

#[derive(Default)]
struct SecretValues {
    /// Values in descending order of length, so that a value is replaced before a shorter one that it contains.
    strings: Vec<String>,
    /// Secret that could not be read, so that logs can contain further values.
    unread: Option<Unread>,
    _memory: CacheMemory,
}

/// Reason why the values of a Secret are unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unread {
    #[error("the service account may not get Secret {0}")]
    Forbidden(String),
    #[error("the API server didn't return Secret {0}")]
    Unavailable(String),
    #[error("the Secrets are too many or too large")]
    TooLarge,
}

impl Unread {
    /// Returns the text that stands for a log.
    pub fn in_place_of_log(&self) -> String {
        format!("the log is withheld, because it can't be redacted: {self}")
    }
}

/// Redactors of all runs, by namespace and the digest of their Secrets. Runs with equal Secrets share one.
#[derive(Default)]
pub struct Redactors(Mutex<HashMap<(String, String), Weak<SecretValues>>>);

impl Redactors {
    /// Returns the redactor for the values that `read` returns. Waits until the namespace has memory for the redactor.
    async fn get<F>(&self, namespace: &str, read: impl Fn() -> F) -> Redactor
    where
        F: Future<Output = (Vec<ByteString>, Option<Unread>)>,
    {
        let mut memory = CacheMemory::for_namespace(namespace);
        loop {
            let (values, unread) = LIMITS.secret_readers.run(namespace, read()).await;
            let content = json!((&values, unread.as_ref().map(Unread::to_string)));
            let (key, bytes) = ((namespace.to_owned(), digest(&content.to_string())), estimate_memory(&values));
            drop(content);
            if let Some(known) = self.find(&key) {
                return known;
            }
            if memory.resize(bytes).is_ok() {
                return self.insert(key, Redactor::with_memory(values, unread, memory));
            }
            // The values don't count towards any limit, so the task reads them again when it has the memory.
            drop(values);
            let _ = memory.resize(0);
            while self.find(&key).is_none() && memory.resize(bytes).is_err() {
                sleep(MEMORY_POLL_INTERVAL).await;
            }
        }
    }

    fn find(&self, key: &(String, String)) -> Option<Redactor> {
        self.0.lock().get(key).and_then(Weak::upgrade).map(Redactor)
    }

    fn insert(&self, key: (String, String), redactor: Redactor) -> Redactor {
        let mut redactors = self.0.lock();
        redactors.retain(|_, known| known.strong_count() > 0);
        redactors.insert(key, Arc::downgrade(&redactor.0));
        redactor
    }
}

/// Returns an upper bound of the memory of a redactor: a value, its lines and its encodings.
fn estimate_memory(values: &[ByteString]) -> usize {
    let bytes: usize = values.iter().map(|value| 5 * value.0.len() + encodings::max_bytes(value.0.len())).sum();
    let lines = values.iter().map(|value| 12 + memchr::memchr_iter(b'\n', &value.0).count()).sum::<usize>();
    bytes + 64 * lines.min(MAX_VALUES)
}

impl Redactor {
    /// Creates a redactor for these values and their encodings.
    #[cfg(test)]
    pub(crate) fn new(values: impl IntoIterator<Item = ByteString>) -> Self {
        Self::with_memory(values, None, CacheMemory::default())
    }

    fn with_memory(values: impl IntoIterator<Item = ByteString>, unread: Option<Unread>, memory: CacheMemory) -> Self {
        let mut all: Vec<String> = Vec::new();
        for value in values {
            let encoded = json!(value).as_str().unwrap_or_default().to_owned();
            // In the encoding of a longer text that starts with the value, only the last characters differ.
            let stem = encoded.get(..value.0.len() / 3 * 4).unwrap_or_default().to_owned();
            let text = String::from_utf8(value.0).unwrap_or_default();
            let is_long = |text: &&str| text.len() >= MIN_LENGTH;
            // The value can have more than a hundred thousand lines. Then it is only redacted as a whole.
            let single = if all.len() + text.lines().count() < MAX_VALUES / 2 { text.as_str() } else { "" };
            let lines = || single.lines().map(str::trim).chain([text.trim(), &encoded, &stem]).filter(is_long);
            all.reserve_exact(lines().count());
            all.extend(lines().map(str::to_owned));
            if is_long(&single.trim()) {
                all.extend(encodings::of(single.trim()));
            }
        }
        // A long value can contain a shorter one.
        all.sort_unstable_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));
        all.dedup();
        all.truncate(MAX_VALUES);
        Self(Arc::new(SecretValues { strings: all, unread, _memory: memory }))
    }

    /// Returns whether there are no values to redact.
    pub fn is_empty(&self) -> bool {
        self.0.strings.is_empty()
    }

    /// Returns whether lines of logs may be stored or shown.
    pub fn can_publish_logs(&self) -> bool {
        self.0.unread.is_none()
    }

    /// Returns why they may not.
    pub fn unread(&self) -> Option<&Unread> {
        self.0.unread.as_ref()
    }

    /// Replaces the values in a log, or the whole log if some values are unknown.
    pub fn redact_log(&self, log: String) -> String {
        match self.unread() {
            Some(unread) if !log.is_empty() => unread.in_place_of_log(),
            _ => self.redact(log),
        }
    }

    /// Replaces the values in a string.
    pub fn redact(&self, text: String) -> String {
        if !self.0.strings.iter().any(|value| text.contains(value.as_str())) {
            return text;
        }
        // Values must not be searched in the replacements, because each replacement could then add further ones.
        let mut clean = Vec::new();
        match self.copy_redacted(text.as_bytes(), &mut clean) {
            Ok(_) => limits::text(clean),
            Err(_) => REDACTED.to_owned(),
        }
    }

    /// Replaces the values in a string that can have been cut at `limit` bytes, including a value that the cut has left incomplete.
    pub fn redact_cut(&self, mut text: String, limit: usize) -> String {
        let starts_value = |start: &usize| self.0.strings.iter().any(|value| value.starts_with(&text[*start..]));
        let is_cut = text.len() + char::MAX.len_utf8() > limit;
        let starts =
            (0..=text.len().saturating_sub(MIN_LENGTH)).filter(|start| is_cut && text.is_char_boundary(*start));
        match starts.into_iter().find(starts_value) {
            Some(start) => {
                text.truncate(start);
                self.redact(text) + REDACTED
            }
            None => self.redact(text),
        }
    }

    /// Shortens a message and replaces the values in it, including those that start before its new end. The rest is not searched, because
    /// that would take seconds for a long message and many values.
    fn redact_message(&self, message: String) -> String {
        if message.len() <= MAX_OBSERVED_MESSAGE {
            return text::cut(&self.redact(message), MAX_OBSERVED_MESSAGE);
        }
        let kept = text::head(&message, MAX_OBSERVED_MESSAGE);
        let mut is_secret = vec![false; kept.len()];
        for value in &self.0.strings {
            let searched = &message.as_bytes()[..message.len().min(kept.len() + value.len())];
            for start in memmem::find_iter(searched, value.as_bytes()) {
                is_secret[start..kept.len().min(start + value.len())].fill(true);
            }
        }
        let mut clean = String::new();
        for (at, character) in kept.char_indices() {
            if !is_secret[at] {
                clean.push(character);
            } else if at == 0 || !is_secret[at - 1] {
                clean.push_str(REDACTED);
            }
        }
        text::cut(&(clean + "…"), MAX_OBSERVED_MESSAGE)
    }

    /// Replaces the values in the name of a file.
    pub fn redact_file_name(&self, name: String) -> String {
        let clean = self.redact(name);
        // Object stores would escape the brackets in a path.
        if clean.contains(REDACTED) { clean.replace(REDACTED, REDACTED.trim_matches(['[', ']'])) } else { clean }
    }

    /// Copies a file without the values that it contains as plain text, in parts, so that a long file takes little memory. Returns the
    /// length of the copy, and whether the file contained a value.
    ///
    /// # Errors
    ///
    /// Returns the errors of `from` and `to`.
    pub fn copy_redacted(&self, mut from: impl Read, to: &mut dyn Write) -> io::Result<(u64, bool)> {
        let longest = self.0.strings.first().map_or(1, String::len);
        // Part of the file, and which of its bytes belong to a value.
        let (mut part, mut is_secret) = (Vec::new(), Vec::new());
        let (mut bytes, mut was_secret, mut has_secret) = (0, false, false);
        loop {
            let is_end = from.by_ref().take(CHUNK_SIZE).read_to_end(&mut part)? == 0;
            is_secret.resize(part.len(), false);
            for value in &self.0.strings {
                for start in memmem::find_iter(&part, value.as_bytes()) {
                    is_secret[start..start + value.len()].fill(true);
                    has_secret = true;
                }
            }
            // A value that starts after this position can continue in the next part.
            let end = if is_end { part.len() } else { (part.len() + 1).saturating_sub(longest) };
            let mut clean = Vec::with_capacity(end);
            for (byte, is_secret) in part.drain(..end).zip(is_secret.drain(..end)) {
                match (was_secret, is_secret) {
                    (_, false) => clean.push(byte),
                    (false, true) => clean.extend_from_slice(REDACTED.as_bytes()),
                    (true, true) => {}
                }
                was_secret = is_secret;
            }
            to.write_all(&clean)?;
            bytes += clean.len() as u64;
            if is_end {
                return Ok((bytes, has_secret));
            }
        }
    }

    /// Replaces the values in all strings of a JSON value.
    pub fn redact_json(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.redact(std::mem::take(text)),
            Value::Array(items) => items.iter_mut().for_each(|item| self.redact_json(item)),
            Value::Object(fields) => fields.values_mut().for_each(|field| self.redact_json(field)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// Fails a `list` step if a listed name contains the value of a Secret. Otherwise, `forEach` would use redacted names, which no object
    /// has.
    pub fn check_items(&self, observation: StepObservation) -> StepObservation {
        if let StepObservation::Finished(result) = &observation
            && let Some(OutputValue::Text(names)) = result.outputs.get("names")
            && let Some(name) = names.split(',').find(|name| self.redact((*name).to_owned()) != *name)
        {
            let problem = format!(
                "the name `{name}` contains the value of a Secret that the spec names, so forEach can't use it; change the name or the value"
            );
            return StepObservation::Finished(StepResult::failed(Reason::Invalid, problem));
        }
        observation
    }

    /// Replaces the values in an observation of a step, and shortens its message. A message can quote a megabyte from a server, and
    /// the observations of all steps are in memory together.
    pub fn redact_observation(&self, seen: StepObservation) -> StepObservation {
        let clean = |message| self.redact_message(message);
        match seen {
            StepObservation::Unknown
            | StepObservation::Searching
            | StepObservation::Absent
            | StepObservation::NotStarted
            | StepObservation::ResultUnknown => seen,
            StepObservation::RequestFailed { message } => StepObservation::RequestFailed { message: clean(message) },
            StepObservation::Rejected { reason, message } => {
                StepObservation::Rejected { reason, message: clean(message) }
            }
            StepObservation::Pending { reason, message } => {
                StepObservation::Pending { reason, message: clean(message) }
            }
            StepObservation::Running { since, message } => StepObservation::Running { since, message: clean(message) },
            StepObservation::NotReady { since, message } => {
                StepObservation::NotReady { since, message: clean(message) }
            }
            StepObservation::Finished(mut end) => {
                if !self.can_publish_logs() {
                    remove_log(&mut end);
                }
                if let Some(failure) = &mut end.failure {
                    failure.message = clean(std::mem::take(&mut failure.message));
                }
                if let Some(pods) = &mut end.failed_pods {
                    pods.log = clean(std::mem::take(&mut pods.log));
                    for failure in &mut pods.failures {
                        failure.message = clean(std::mem::take(&mut failure.message));
                    }
                }
                for value in end.outputs.values_mut() {
                    if let OutputValue::Text(text) = value {
                        *text = self.redact(std::mem::take(text));
                    }
                }
                StepObservation::Finished(end)
            }
        }
    }
}

/// Removes the end of a log from the result of a step. The messages about an exit code quote it, and outputs can be parsed from it.
fn remove_log(result: &mut StepResult) {
    let without_log = |code: i32| format!("exit code {code}; {LOG_WITHHELD}");
    let Some(pods) = &mut result.failed_pods else {
        let Some(Failure { reason, message, exit_code: Some(code), .. }) = &mut result.failure else { return };
        match reason {
            Reason::NonZeroExit => *message = without_log(*code),
            Reason::InitContainerFailed => *message = format!("an init container failed with {}", without_log(*code)),
            _ => {}
        }
        return result.outputs.retain(|_, output| !matches!(output, OutputValue::Text(_)));
    };
    pods.log.clear();
    for attempt in &mut pods.failures {
        if let Some(code) = attempt.exit_code {
            attempt.message = without_log(code);
        }
    }
    if let Some(failure) = &mut result.failure
        && let Some(PreviousAttempt { pod: Some(pod), message, exit_code: Some(_), .. }) = pods.failures.last()
    {
        failure.message = format!("pod {pod} of the Job: {message}");
    }
}

/// Returns the redactor of a run. Reads its Secrets if they were not read recently.
pub async fn load(ctx: &RunContext, run: &SoakRun) -> Redactor {
    load_for(ctx, &run_identity(run), || secret_names(&run.spec)).await
}

/// Returns the redactor of a run, see [`load`]. `secret_names` returns the names of its Secrets.
pub async fn load_for(
    ctx: &RunContext,
    identity: &RunIdentity,
    secret_names: impl FnOnce() -> Vec<String> + Send,
) -> Redactor {
    let cache = ctx.caches.get(&identity.uid);
    // Hundreds of steps can start at the same time, and each would keep a copy of the Secrets.
    let _reading = cache.reading_secrets.lock().await;
    if let Some(redactor) = cache.redactor(SECRET_TTL) {
        return redactor;
    }
    let names = secret_names();
    let client = || ctx.controller.clusters.operator_cluster().clients.client(&identity.account()).ok();
    let secrets = (!names.is_empty()).then(client).flatten().map(|client| Api::namespaced(client, &identity.namespace));
    let mut redactor = ctx.redactors.get(&identity.namespace, || read_values(secrets.as_ref(), &names)).await;
    let is_complete = redactor.can_publish_logs();
    // An outage of the API server must not cost the logs of its time.
    if matches!(redactor.unread(), Some(Unread::Unavailable(_)))
        && let Some(earlier) = cache.redactor(Duration::MAX).filter(Redactor::can_publish_logs)
    {
        redactor = earlier;
    }
    cache.set_redactor(redactor.clone(), is_complete);
    redactor
}

/// Returns a redactor for Secrets in any namespace or cluster, which is not cached. `namespace` is that of the run.
pub async fn load_other(ctx: &RunContext, namespace: &str, secrets: &Api<Secret>, names: &[String]) -> Redactor {
    ctx.redactors.get(namespace, || read_values(Some(secrets), names)).await
}

/// Returns the values of Secrets, and the first reason why some are missing.
async fn read_values(secrets: Option<&Api<Secret>>, names: &[String]) -> (Vec<ByteString>, Option<Unread>) {
    let (mut values, mut unread, mut bytes) = (Vec::new(), None, 0);
    let Some(secrets) = secrets else { return (values, unread) };
    for name in names {
        // After one failure, the logs are withheld anyway.
        let retries = if unread.is_none() { RETRIES } else { 0 };
        match read_secret(secrets, name, retries).await {
            Ok(found) => {
                bytes += found.iter().map(|value| VALUE_BYTES + value.0.len()).sum::<usize>();
                if bytes > MAX_BYTES {
                    warn!(secret = name, limit = MAX_BYTES, "the values of Secrets are too large to be redacted");
                    return (values, Some(Unread::TooLarge));
                }
                values.extend(found);
            }
            Err(reason) => unread = unread.or(Some(reason)),
        }
    }
    (values, unread)
}

async fn read_secret(secrets: &Api<Secret>, name: &str, mut retries: u32) -> Result<Vec<ByteString>, Unread> {
    loop {
        let failure = match secrets.get_opt(name).await {
            Ok(found) => return Ok(found.and_then(|secret| secret.data).unwrap_or_default().into_values().collect()),
            Err(error) => ApiFailure::from(error),
        };
        if failure.class == Class::Forbidden || retries == 0 {
            warn!(secret = name, %failure, "failed to read a Secret, so logs are withheld");
            let reason = if failure.class == Class::Forbidden { Unread::Forbidden } else { Unread::Unavailable };
            return Err(reason(name.to_owned()));
        }
        retries -= 1;
        sleep(RETRY_DELAY).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::{StreamExt, future::join_all, stream};

    use super::*;
    use crate::controller::test_operator::{self, MEMORY};
    use soak_limits::memory::BUDGET;

    #[test]
    fn values_are_redacted_in_each_encoding() {
        let values = [&b"canary"[..], b"canary-longer\n", b"no"].map(|value| ByteString(value.to_vec()));
        let redactor = Redactor::new(values);
        assert_eq!(redactor.redact("a canary-longer canary no".into()), "a [redacted] [redacted] no");
        assert_eq!(redactor.redact("x Y2FuYXJ5 y".into()), "x [redacted] y");
        assert_eq!(redactor.redact("Y2FuYXJ5LWxvbmdlciBhbmQgbW9yZQ==".into()), "[redacted]iBhbmQgbW9yZQ==");
        let mut binary = Vec::new();
        redactor.copy_redacted(&b"\xff\0canarycanary-longer\0Y2FuYXJ5canar"[..], &mut binary).unwrap();
        assert_eq!(binary, b"\xff\0[redacted]\0[redacted]canar");
        let mut end = StepResult::failed("Exit", "said canary");
        end.outputs.insert("token".into(), OutputValue::Text("canary".into()));
        let StepObservation::Finished(end) = redactor.redact_observation(StepObservation::Finished(end)) else {
            unreachable!("the step has finished")
        };
        assert!(!format!("{end:?}").contains("canary"), "{end:?}");
    }

    #[test]
    fn value_is_redacted_in_headers_urls_json_and_at_cut() {
        use base64::{Engine, engine::general_purpose::STANDARD};
        let redactor = Redactor::new([ByteString(br#"p@ss "word"/1"#.to_vec())]);
        for user in ["a", "ab", "abc"] {
            let clean = redactor.redact(STANDARD.encode(format!(r#"{user}:p@ss "word"/1"#)));
            assert!(clean.contains(REDACTED) && clean.len() <= REDACTED.len() + 10, "{clean}");
        }
        for text in ["p%40ss%20%22word%22%2F1", "p%40ss+%22word%22%2F1", "p@ss%20%22word%22/1", r#"p@ss \"word\"/1"#] {
            assert_eq!(redactor.redact(format!("/a/{text}")), "/a/[redacted]", "{text}");
        }
        assert_eq!(redactor.redact_cut("/a/p%40ss%20%2".into(), 14), "/a/[redacted]");
        assert_eq!(redactor.redact_cut("/a/p%40ss%20%2".into(), 100), "/a/p%40ss%20%2");
    }

    #[test]
    fn list_fails_if_name_would_be_redacted() {
        let redactor = Redactor::new([ByteString(b"postgres".to_vec())]);
        let failure = |names: &str| {
            let outputs = [("names".to_owned(), OutputValue::Text(names.into()))].into();
            let list = StepObservation::Finished(StepResult { outputs, ..StepResult::succeeded() });
            let StepObservation::Finished(result) = redactor.redact_observation(redactor.check_items(list)) else {
                unreachable!("the step has finished")
            };
            result.failure
        };
        assert_eq!(failure("db-0,db-1"), None);
        assert!(failure("db-0,postgres-0").unwrap().message.starts_with("the name `[redacted]-0` contains"));
    }

    #[test]
    fn value_at_end_of_shortened_message_is_redacted() {
        let redactor = Redactor::new([ByteString(b"canary-with-a-rather-long-value".to_vec())]);
        let start = "a".repeat(MAX_OBSERVED_MESSAGE - 20);
        let message = format!("{start}canary-with-a-rather-long-value{}", "b".repeat(1 << 20));
        assert_eq!(redactor.redact_message(message), format!("{start}[redacted]…"));
    }

    #[test]
    fn value_that_occurs_in_replacement_does_not_make_text_grow() {
        let lines = b"long-secret\n[redacted]\nredacted\n[redac\nredact\nedacte\ndacted\nacted]\n";
        let redactor = Redactor::new([ByteString(lines.to_vec())]);
        assert_eq!(redactor.redact("é long-secret, long-secret".into()), "é [redacted], [redacted]");
    }

    #[test]
    fn value_is_redacted_at_each_position_of_long_file() {
        let redactor = Redactor::new([ByteString(b"canary".to_vec())]);
        let part = usize::try_from(CHUNK_SIZE).unwrap();
        for start in part - 10..part + 5 {
            let (before, after) = (vec![b'a'; start], vec![b'b'; part]);
            let mut copy = Vec::new();
            let copied = redactor.copy_redacted(&[&before, &b"canary"[..], &after].concat()[..], &mut copy).unwrap();
            assert!(copy == [&before, REDACTED.as_bytes(), &after].concat(), "value at {start}");
            assert_eq!(copied, (copy.len() as u64, true));
        }
    }

    #[test]
    fn secrets_with_many_lines_take_little_time_and_hide_no_others() {
        let lines =
            |count: usize| (0..count).map(|line| format!("{line:06}")).collect::<Vec<_>>().join("\n").into_bytes();
        let values = [lines(MAX_BYTES / 7), b"password".to_vec(), lines(2)];
        let redactor = Redactor::new(values.map(ByteString));
        let count = redactor.0.strings.len();
        assert!(count < 20, "each log is searched for {count} strings");
        assert_eq!(redactor.redact("password 000001".into()), "[redacted] [redacted]");
    }

    #[test]
    fn short_lines_take_little_memory() {
        let value = ByteString(b"secret\n".repeat(MAX_BYTES / 7));
        let numbered =
            ByteString((0..MAX_BYTES / 7).map(|line| format!("{line:06}\n")).collect::<Vec<_>>().concat().into_bytes());
        for value in [value, numbered] {
            let peak = allocation_counter::measure(|| drop(Redactor::new([value])));
            assert!(peak.bytes_max < 16 << 20, "{peak:?}");
        }
    }

    /// Without a limit, a hundred runs with one Secret could use all memory of the operator.
    #[test]
    fn runs_share_redactor_of_equal_secrets_and_wait_for_memory() {
        let _lock = MEMORY.lock();
        let line = format!("{}\n", "x".repeat(255));
        let secret = |number: usize| vec![ByteString(format!("{number}\n{}", line.repeat(4_000)).into_bytes())];
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let (redactors, mut kept) = (Redactors::default(), Vec::new());
        let start =
            |namespace, number: usize| redactors.get(namespace, move || std::future::ready((secret(number), None)));
        let get = |namespace, number: usize| {
            let redactor = async move { start(namespace, number).await };
            runtime.block_on(async { tokio::time::timeout(MEMORY_POLL_INTERVAL * 4, redactor).await.ok() })
        };
        let equal = allocation_counter::measure(|| kept.extend((0..10).map(|_| get("redacting", 0).unwrap())));
        assert!(equal.bytes_current < 6 << 20, "{equal:?}");
        let different =
            allocation_counter::measure(|| kept.extend((0..100).map_while(|number| get("redacting", number))));
        assert!(usize::try_from(different.bytes_current).unwrap() < *BUDGET / 4, "{different:?}");
        assert!(kept.len() < 110, "runs wait for memory");
        let waiting = futures::future::join_all((200..250).map(|number| start("redacting", number)));
        let waiting = allocation_counter::measure(|| {
            assert!(runtime.block_on(async { tokio::time::timeout(MEMORY_POLL_INTERVAL, waiting).await }).is_err());
        });
        assert!(waiting.bytes_max < 16 << 20, "waiting tasks keep their values: {waiting:?}");
        assert!(get("victim", 0).is_some());
        drop(kept);
        assert!(get("redacting", 99).is_some_and(|redactor| redactor.redact(line.trim().into()) == REDACTED));
    }

    #[test]
    fn all_secret_references_are_found() {
        let spec: soak_api::SoakRunSpec = serde_json::from_value(json!({
            "serviceAccountName": "soak",
            "results": {"objectStore": {"url": "s3://b", "secretName": "store"}},
            "phases": [{"name": "p", "steps": [{"name": "s", "pod": {
                "image": "i", "env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "key", "key": "k"}}}],
                "template": {"spec": {
                    "volumes": [{"name": "v", "secret": {"secretName": "volume"}}],
                    "containers": [{"name": "main", "envFrom": [{"secretRef": {"name": "whole"}}, {"secretRef": {"name": "${params.x}"}}, {"secretRef": {"name": "s?watch=true"}}]}],
                }},
            }}]}],
        }))
        .unwrap();
        assert_eq!(secret_names(&spec), ["key", "store", "volume", "whole"]);
    }

    #[test]
    fn long_messages_of_observations_are_shortened() {
        let long = "a".repeat(1 << 20);
        let failed = StepObservation::Finished(soak_plan::StepResult::failed(long.as_str(), &long));
        for observation in [failed, StepObservation::Running { since: None, message: long }] {
            assert!(
                format!("{:?}", Redactor::default().redact_observation(observation)).len() < 2 * MAX_OBSERVED_MESSAGE
            );
        }
    }

    #[test]
    fn steps_read_secrets_once_and_empty_values_count_towards_limit() {
        static READS: AtomicUsize = AtomicUsize::new(0);
        let respond = |request: http::Request<_>| async move {
            if !request.uri().path().contains("/secrets/") {
                return stream::pending().boxed();
            }
            READS.fetch_add(1, Ordering::Relaxed);
            let data: Value = (0..10_000).map(|key| (key.to_string(), "")).collect();
            stream::iter([json!({"metadata": {}, "data": data}).to_string()]).boxed()
        };
        test_operator::run_with_all_memory(async {
            let ctx = test_operator::start(respond).await.ctx;
            let run = json!({"metadata": {"namespace": "n", "uid": "u"}, "spec": {"serviceAccountName": "soak"}});
            let identity = run_identity(&serde_json::from_value(run).unwrap());
            join_all((0..8).map(|_| load_for(&ctx, &identity, || vec!["s".into(); 10]))).await;
        });
        assert_eq!(READS.load(Ordering::Relaxed), 2);
    }

    #[test]
    fn failed_pods_of_successful_job_are_redacted() {
        let (at, text) = ("2026-01-01T00:00:00Z", "wrong password hunter22");
        let failure =
            json!({"attempt": 1, "reason": "NonZeroExit", "message": text, "startedAt": at, "finishedAt": at});
        let failed_pods = serde_json::from_value(json!({"failures": [failure], "log": text})).unwrap();
        let observation = StepObservation::Finished(StepResult { failed_pods, ..StepResult::succeeded() });
        let clean = format!("{:?}", Redactor::new([ByteString(b"hunter22".into())]).redact_observation(observation));
        assert_eq!(clean.matches("wrong password [redacted]").count(), 2, "{clean}");
    }

    #[test]
    fn logs_stay_out_of_results_if_secret_is_unreadable() {
        let mut result = StepResult::failed(Reason::NonZeroExit, "exit code 1: login with hunter22 refused");
        result.failure.as_mut().unwrap().exit_code = Some(1);
        result.outputs.insert("PASSWORD".into(), OutputValue::Text("hunter22".into()));
        let observation = StepObservation::Finished(result);
        let incomplete = Redactor::with_memory([], Some(Unread::Forbidden("db".into())), CacheMemory::default());
        let clean = format!("{:?}", incomplete.redact_observation(observation.clone()));
        assert!(!clean.contains("hunter22") && clean.contains("exit code 1; the log is not shown"), "{clean}");
        assert!(incomplete.redact_log("hunter22".into()).ends_with("the service account may not get Secret db"));
        assert_eq!(Redactor::default().redact_observation(observation.clone()), observation);
    }
}
