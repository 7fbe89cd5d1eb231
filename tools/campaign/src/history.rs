//! History of a session: requests of the operator, and versions of objects.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::names;

/// Request of an operator.
#[derive(Clone, Debug)]
pub struct Request {
    /// Milliseconds since the start of the session.
    pub at: u128,
    /// Number of the operator, and how often it was started, such as `0.1`.
    pub process: String,
    /// HTTP method.
    pub method: String,
    /// Path without the query.
    pub path: String,
    /// Query of the URL.
    pub query: String,
    /// Impersonated user. Unset if the operator acts as itself.
    pub user: Option<String>,
    /// JSON body of a write.
    pub body: Value,
    /// Name of the write (see [`names::write_key`]). Unset for requests that change nothing.
    pub key: Option<String>,
    /// Fault that the proxy injected.
    pub fault: Option<String>,
    /// Status code from the API server, or 0 without a response.
    pub code: u16,
    /// Object in the API server's response to a write.
    pub response: Value,
    /// Status code that the operator received, or 0 if the proxy closed the connection.
    pub received_code: u16,
}

impl Request {
    /// Returns whether the request changed an object.
    pub fn is_committed(&self) -> bool {
        self.key.is_some() && (200..300).contains(&self.code)
    }

    /// Returns whether the request writes the status of a run.
    pub fn is_status(&self) -> bool {
        self.path.contains("/soakruns/") && self.path.ends_with("/status") && self.method != "GET"
    }

    /// Returns whether the request writes the status of an injection.
    pub fn is_injection_status(&self) -> bool {
        self.path.contains("/failureinjections/") && self.path.ends_with("/status") && self.method != "GET"
    }

    fn to_json(&self) -> Value {
        json!({
            "at": self.at, "process": self.process, "method": self.method, "path": self.path, "query": self.query,
            "user": self.user, "key": self.key, "fault": self.fault, "serverCode": self.code, "receivedCode": self.received_code,
            "version": names::version(&self.response), "body": self.body,
        })
    }
}

/// Version of an object.
#[derive(Clone, Debug)]
pub struct Version {
    /// Milliseconds since the start of the session.
    pub at: u128,
    /// Plural name of the resource, such as `soakruns` or `pods`.
    pub resource: &'static str,
    /// Whether the object was deleted with this version.
    pub deleted: bool,
    pub object: Value,
}

impl Version {
    /// Returns the revision in etcd, which increases over all objects.
    pub fn revision(&self) -> u64 {
        names::version(&self.object)
    }

    pub fn uid(&self) -> &str {
        names::text(&self.object["metadata"]["uid"])
    }

    pub fn name(&self) -> &str {
        names::text(&self.object["metadata"]["name"])
    }
}

/// Requests and versions of one session.
#[derive(Default)]
pub struct History {
    /// Requests in the order in which they finished.
    pub requests: Vec<Request>,
    /// Versions in the order in which the watches reported them.
    pub versions: Vec<Version>,
    /// Whether versions can be missing, because a watch was interrupted.
    pub gaps: bool,
    /// Start of the session. Unset in tests of the checker.
    pub started_at: Option<DateTime<Utc>>,
    /// Start and end of each time in which no operator could work or revert faults.
    pub outages: Vec<(u128, u128)>,
}

/// Records the history of a session.
pub struct Recorder {
    started_at: Instant,
    history: Mutex<History>,
    /// Newest version of each object, by its UID. A session reads them many times per second, and copies would slow down the proxies.
    newest: Mutex<BTreeMap<String, Arc<Version>>>,
}

impl Default for Recorder {
    fn default() -> Self {
        let history = History { started_at: Some(Utc::now()), ..History::default() };
        Self { started_at: Instant::now(), history: Mutex::new(history), newest: Mutex::default() }
    }
}

impl Recorder {
    /// Milliseconds since the start of the session.
    pub fn now(&self) -> u128 {
        self.started_at.elapsed().as_millis()
    }

    /// Records a request.
    pub fn request(&self, request: Request) {
        self.history.lock().requests.push(request);
    }

    /// Records a version of an object.
    pub fn version(&self, version: Version) {
        self.history.lock().versions.push(version.clone());
        let mut newest = self.newest.lock();
        if newest.get(version.uid()).is_none_or(|known| known.revision() <= version.revision()) {
            newest.insert(version.uid().to_owned(), Arc::new(version));
        }
    }

    /// Returns the newest version of each object of a resource.
    pub fn newest(&self, resource: &str) -> Vec<Arc<Version>> {
        self.newest.lock().values().filter(|version| version.resource == resource).cloned().collect()
    }

    /// Records that versions can be missing.
    pub fn gap(&self) {
        self.history.lock().gaps = true;
    }

    /// Records a time in which no operator can work normally.
    pub fn outage(&self, from: u128, to: u128) {
        self.history.lock().outages.push((from, to));
    }

    /// Calls a function with the history so far.
    pub fn with<T>(&self, read: impl FnOnce(&History) -> T) -> T {
        read(&self.history.lock())
    }
}

impl History {
    /// Returns the history as JSON lines for debugging.
    pub fn dump(&self) -> String {
        let requests = self.requests.iter().map(|request| (request.at, request.to_json()));
        let versions = self.versions.iter().map(|version| {
            let line =
                json!({"at": version.at, "resource": version.resource, "deleted": version.deleted, "object": version.object});
            (version.at, line)
        });
        let mut lines: Vec<(u128, Value)> = requests.chain(versions).collect();
        lines.sort_by_key(|(at, _)| *at);
        lines.into_iter().fold(String::new(), |text, (_, line)| text + &line.to_string() + "\n")
    }

    /// Returns the versions of each run, in order.
    pub fn runs(&self) -> Vec<Vec<&Version>> {
        self.objects("soakruns")
    }

    /// Returns the versions of each object of a resource, in order.
    pub fn objects(&self, resource: &str) -> Vec<Vec<&Version>> {
        let mut objects: Vec<Vec<&Version>> = Vec::new();
        let mut indexes: BTreeMap<&str, usize> = BTreeMap::new();
        for version in self.versions.iter().filter(|version| version.resource == resource) {
            let index = *indexes.entry(version.uid()).or_insert(objects.len());
            match objects.get_mut(index) {
                Some(object) => object.push(version),
                None => objects.push(vec![version]),
            }
        }
        for object in &mut objects {
            object.sort_by_key(|version| version.revision());
        }
        objects
    }

    /// Returns the first version of each object of a resource.
    pub fn first_versions<'a>(&'a self, resource: &'a str) -> impl Iterator<Item = &'a Version> {
        let mut seen = std::collections::BTreeSet::new();
        self.versions
            .iter()
            .filter(move |version| version.resource == resource)
            .filter(move |version| seen.insert(version.uid().to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_version_has_highest_revision_of_its_object() {
        let recorder = Recorder::default();
        for (resource, uid, revision) in [("pods", "a", 5), ("pods", "a", 3), ("pods", "b", 4), ("nodes", "c", 6)] {
            let object = json!({"metadata": {"uid": uid, "resourceVersion": revision.to_string()}});
            recorder.version(Version { at: 0, resource, deleted: false, object });
        }
        let revisions: Vec<u64> = recorder.newest("pods").iter().map(|version| version.revision()).collect();
        assert_eq!(revisions, [5, 4]);
    }
}
