//! Client for the JSON gateway of etcd (`/v3/...`).

use std::{
    fmt, io,
    thread::sleep,
    time::{Duration, Instant},
};

use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use ureq::{Agent, Error, Timeout};

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Error of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestError {
    /// The request was not sent.
    NotSent(String),
    /// etcd may have executed the request.
    Unknown(String),
    /// etcd rejected the request. A retry gets the same response.
    Rejected(String),
}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotSent(message) | Self::Unknown(message) | Self::Rejected(message) => f.write_str(message),
        }
    }
}

/// Key and value in etcd.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyValue {
    /// Name.
    pub key: String,
    /// Value.
    pub value: String,
    /// Revision of the last change.
    pub mod_revision: i64,
}

/// Status of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// ID of the leader that the member follows, or 0 without a leader.
    pub leader: u64,
    /// Raft term.
    pub term: u64,
    /// ID of the member.
    pub member: u64,
    /// Index of the latest log entry that the member has applied.
    pub applied_index: u64,
}

impl Status {
    /// Returns whether the member considers itself the leader.
    pub fn is_leader(&self) -> bool {
        self.leader != 0 && self.leader == self.member
    }
}

/// Hash of a member's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hash {
    /// Value of the hash.
    pub hash: i64,
    /// Revision of the latest compaction. Hashes with different compaction revisions can't be compared.
    pub compact_revision: i64,
}

/// Page of a range.
#[derive(Debug)]
pub struct Page {
    /// Keys and values in the order of the keys.
    pub keys: Vec<KeyValue>,
    /// Revision of the data.
    pub revision: i64,
    /// Whether the range has more keys.
    pub has_more: bool,
}

/// Client for all members of a cluster. Clones share the connections.
#[derive(Clone, Debug)]
pub struct Etcd {
    /// Base addresses of the members.
    pub endpoints: Vec<String>,
    agent: Agent,
}

impl Etcd {
    /// Returns a client whose requests end within `timeout`.
    pub fn new(endpoints: &[String], timeout: Duration) -> Self {
        Self::with_idle_connections(endpoints, timeout, 64)
    }

    /// Returns a client that opens a new connection for each request.
    pub fn without_reuse(endpoints: &[String], timeout: Duration) -> Self {
        Self::with_idle_connections(endpoints, timeout, 0)
    }

    fn with_idle_connections(endpoints: &[String], timeout: Duration, idle: usize) -> Self {
        let config = Agent::config_builder()
            .timeout_global(Some(timeout))
            .max_idle_connections(idle)
            .max_idle_connections_per_host(idle)
            .http_status_as_error(false)
            // Ignore HTTP_PROXY, because the members are in the same cluster.
            .proxy(None)
            .max_redirects(0)
            .build();
        Self { endpoints: endpoints.iter().map(|endpoint| base_address(endpoint)).collect(), agent: config.into() }
    }

    /// Sends a request to one member.
    pub fn call(&self, endpoint: usize, path: &str, body: &Value) -> Result<Value, RequestError> {
        let url = format!("{}{path}", self.endpoints[endpoint % self.endpoints.len()]);
        let result = self.agent.post(&url).content_type("application/json").send(body.to_string());
        let mut response = result.map_err(|error| classify_error(&error))?;
        let status = response.status();
        let text = response.body_mut().read_to_string().map_err(|error| RequestError::Unknown(error.to_string()))?;
        let parsed: Result<Value, _> = serde_json::from_str(&text);
        match parsed {
            Ok(value) if status.is_success() => Ok(value),
            // 408, 429 and 499 do not mean that the request is invalid, so a retry can succeed.
            Ok(value) if status.is_client_error() && ![408, 429, 499].contains(&status.as_u16()) => {
                Err(RequestError::Rejected(error_message(&value, &text)))
            }
            Ok(value) => Err(RequestError::Unknown(error_message(&value, &text))),
            Err(error) => {
                Err(RequestError::Unknown(format!("HTTP status {status} with a body that is not valid JSON: {error}")))
            }
        }
    }

    /// Sends a request to one member after the other, until a member responds or rejects it, or the deadline has passed.
    pub fn call_any(&self, path: &str, body: &Value, deadline: Instant) -> Result<Value, RequestError> {
        for endpoint in 0.. {
            match self.call(endpoint, path, body) {
                Err(RequestError::Unknown(_) | RequestError::NotSent(_)) if Instant::now() < deadline => {}
                result => return result,
            }
            if (endpoint + 1) % self.endpoints.len() == 0 {
                sleep(RETRY_INTERVAL);
            }
        }
        Err(RequestError::NotSent("at least one endpoint is required".into()))
    }

    /// Writes a key and returns its revision.
    pub fn put(&self, endpoint: usize, key: &str, value: &str) -> Result<i64, RequestError> {
        let body = json!({"key": STANDARD.encode(key), "value": STANDARD.encode(value)});
        let response = self.call(endpoint, "/v3/kv/put", &body)?;
        parse_integer(&response["header"]["revision"])
            .ok_or_else(|| RequestError::Unknown(format!("the response has no revision: {response}")))
    }

    /// Returns a page of a range from a linearizable read. The revision 0 stands for the latest one.
    pub fn range(
        &self,
        begin: &str,
        end: &str,
        limit: usize,
        revision: i64,
        deadline: Instant,
    ) -> Result<Page, RequestError> {
        let body = json!({
            "key": STANDARD.encode(begin), "range_end": STANDARD.encode(end), "limit": limit.to_string(),
            "revision": revision.to_string(),
        });
        parse_page(&self.call_any("/v3/kv/range", &body, deadline)?)
    }

    /// Deletes a range.
    pub fn delete(&self, begin: &str, end: &str, deadline: Instant) -> Result<(), RequestError> {
        let body = json!({"key": STANDARD.encode(begin), "range_end": STANDARD.encode(end)});
        self.call_any("/v3/kv/deleterange", &body, deadline).map(drop)
    }

    /// Deletes the history before a revision.
    pub fn compact(&self, revision: i64, deadline: Instant) -> Result<(), RequestError> {
        match self.call_any("/v3/kv/compaction", &json!({"revision": revision.to_string()}), deadline) {
            // Another client has compacted the history, or an earlier request whose response was lost.
            Err(RequestError::Rejected(message)) if message.contains("compacted") => Ok(()),
            result => result.map(drop),
        }
    }

    /// Returns the status of a member.
    pub fn status(&self, endpoint: usize) -> Result<Status, RequestError> {
        let response = self.call(endpoint, "/v3/maintenance/status", &json!({}))?;
        let unsigned = |value: &Value| {
            let parsed = value.as_str().and_then(|text| text.parse().ok());
            parsed.unwrap_or_else(|| parse_integer(value).map_or(0, i64::cast_unsigned))
        };
        Ok(Status {
            leader: unsigned(&response["leader"]),
            term: unsigned(&response["raftTerm"]),
            member: unsigned(&response["header"]["member_id"]),
            applied_index: unsigned(&response["raftAppliedIndex"]),
        })
    }

    /// Returns the number of voting members from a linearizable read.
    pub fn voting_members(&self, endpoint: usize) -> Result<usize, RequestError> {
        let response = self.call(endpoint, "/v3/cluster/member/list", &json!({"linearizable": true}))?;
        let members = response["members"].as_array().map_or_default(Vec::as_slice);
        Ok(members.iter().filter(|member| member["isLearner"] != json!(true)).count())
    }

    /// Returns a member's hash of all keys and their history up to a revision.
    pub fn hash(&self, endpoint: usize, revision: i64) -> Result<Hash, RequestError> {
        let response = self.call(endpoint, "/v3/maintenance/hashkv", &json!({"revision": revision.to_string()}))?;
        let hash = parse_integer(&response["hash"])
            .ok_or_else(|| RequestError::Unknown(format!("the response has no hash: {response}")))?;
        Ok(Hash { hash, compact_revision: parse_integer(&response["compact_revision"]).unwrap_or(0) })
    }

    /// Reads a key through one member, which responds only if a majority confirms its leader. The key need not exist.
    pub fn linearizable_read(&self, endpoint: usize) -> Result<(), RequestError> {
        let body = json!({"key": STANDARD.encode("/health"), "keys_only": true});
        self.call(endpoint, "/v3/kv/range", &body).map(drop)
    }
}

/// Returns a base address with scheme and port for `host`, `host:port` or `http://host:port`.
pub fn base_address(endpoint: &str) -> String {
    let endpoint = endpoint.trim().trim_end_matches('/');
    let (scheme, host) = endpoint.split_once("://").unwrap_or(("http", endpoint));
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| !port.is_empty() && !port.ends_with(']'));
    let port = if has_port { "" } else { ":2379" };
    format!("{scheme}://{host}{port}")
}

fn classify_error(error: &Error) -> RequestError {
    let message = error.to_string();
    match error {
        Error::HostNotFound
        | Error::ConnectionFailed
        | Error::BadUri(_)
        | Error::Timeout(Timeout::Resolve | Timeout::Connect) => RequestError::NotSent(message),
        // Other errors of a connection can occur after etcd has received the request.
        Error::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused => RequestError::NotSent(message),
        // The standard library has no error kind for a failed DNS lookup.
        Error::Io(error) if error.to_string().starts_with("failed to lookup address") => RequestError::NotSent(message),
        _ => RequestError::Unknown(message),
    }
}

fn error_message(response: &Value, text: &str) -> String {
    response["message"].as_str().unwrap_or(text).to_owned()
}

/// Parses a 64-bit integer, which the gateway writes as a string. The gateway omits zeros.
fn parse_integer(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

fn parse_page(response: &Value) -> Result<Page, RequestError> {
    let invalid = |field: &str| RequestError::Unknown(format!("invalid {field} in the response to a range request"));
    let decode = |value: &Value, field: &str| {
        let bytes = STANDARD.decode(value.as_str().unwrap_or_default()).map_err(|_| invalid(field))?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    };
    let pairs = response["kvs"].as_array().map_or_default(Vec::as_slice);
    let keys = pairs.iter().map(|pair| {
        Ok(KeyValue {
            key: decode(&pair["key"], "key")?,
            value: decode(&pair["value"], "value")?,
            mod_revision: parse_integer(&pair["mod_revision"]).ok_or_else(|| invalid("mod_revision"))?,
        })
    });
    Ok(Page {
        keys: keys.collect::<Result<_, RequestError>>()?,
        revision: parse_integer(&response["header"]["revision"]).ok_or_else(|| invalid("revision"))?,
        has_more: response["more"] == json!(true),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_scheme_and_port_are_added_to_endpoint() {
        for (endpoint, expected) in [
            ("etcd-0.etcd", "http://etcd-0.etcd:2379"),
            ("etcd-0.etcd:12379", "http://etcd-0.etcd:12379"),
            ("http://10.0.0.1:2379/", "http://10.0.0.1:2379"),
            (" [::1]:2379", "http://[::1]:2379"),
            ("[::1]", "http://[::1]:2379"),
        ] {
            assert_eq!(base_address(endpoint), expected);
        }
    }

    #[test]
    fn page_of_gateway_is_parsed() {
        let response = json!({
            "header": {"revision": "9"}, "more": true, "count": "2",
            "kvs": [{"key": "L2E=", "value": "Yg==", "mod_revision": "7", "version": "1"}],
        });
        let page = parse_page(&response).expect("a page");
        assert_eq!(page.keys, [KeyValue { key: "/a".into(), value: "b".into(), mod_revision: 7 }]);
        assert_eq!((page.revision, page.has_more), (9, true));
        let empty = parse_page(&json!({"header": {"revision": "9"}})).expect("an empty page");
        assert!(empty.keys.is_empty() && !empty.has_more);
        assert!(parse_page(&json!({})).is_err(), "no header");
    }

    #[test]
    fn refused_connection_means_request_not_sent() {
        // No process listens on port 1.
        let etcd = Etcd::new(&["127.0.0.1:1".to_owned()], Duration::from_secs(1));
        assert!(matches!(etcd.put(0, "k", "v"), Err(RequestError::NotSent(_))));
    }

    #[test]
    fn unresolvable_host_means_request_not_sent() {
        let etcd = Etcd::new(&["no-such-host.invalid".to_owned()], Duration::from_secs(5));
        let error = etcd.put(0, "k", "v").expect_err("the host does not exist");
        assert!(matches!(error, RequestError::NotSent(_)), "{error:?}");
    }

    #[test]
    fn closed_connection_means_unknown_result() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("binds");
        let address = listener.local_addr().expect("address").to_string();
        let server = std::thread::spawn(move || drop(listener.accept()));
        let etcd = Etcd::new(&[address], Duration::from_secs(5));
        assert!(matches!(etcd.put(0, "k", "v"), Err(RequestError::Unknown(_))));
        server.join().expect("joins");
    }
}
