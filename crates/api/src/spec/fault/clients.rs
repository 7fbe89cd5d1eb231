//! `clients`: sends a dose of requests from clients that misbehave.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{FaultLifetime, FaultSpec};
use crate::{
    Duration,
    spec::{
        load::LoadSpec,
        step::{LoadStep, is_false, schema},
    },
};

/// Maximum number of requests of a burst, each of which has its own connection.
const MAX_BURST: u32 = 500;
/// Maximum time for which a dose is sent, in seconds.
const MAX_DOSE_SECONDS: u32 = 120;
/// Time that a worker can need in addition, to prepare its requests and to wait for the last ones, in seconds.
const EXTRA_SECONDS: u32 = 60;

/// Way in which clients misbehave.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ClientBehavior {
    /// Clients leave before their response is complete.
    #[default]
    Abort,
    /// Clients connect, and close without a byte.
    ConnectAndClose,
    /// Clients with open connections send their requests at the same moment.
    Burst,
    /// Each client requests another path that doesn't exist.
    UnknownPaths,
}

/// Fault that sends a number of clients from a worker pod to each target pod. It ends after the last one, so it needs no `duration`.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClientsFault {
    /// Behavior of the clients. `Abort`: half leave right after the request, and half after the first byte of the response.
    /// `ConnectAndClose`: they close without a byte. `Burst`: they send all requests at once. `UnknownPaths`: each one requests another
    /// path that doesn't exist.
    pub behavior: ClientBehavior,
    /// Number of clients for each pod, from 1 to 10,000, or to 500 for a burst. Defaults to 100 for `Burst`, to 500 for `UnknownPaths`, and
    /// otherwise to 300.
    #[schemars(range(min = 1, max = 10_000))]
    pub count: Option<u32>,
    /// Number of clients per second, from 1 to 500. Together, they can take at most 2m. Defaults to 60 for `Abort`, and otherwise to 100. A burst
    /// ignores it.
    #[schemars(range(min = 1, max = 500))]
    pub rate: Option<u32>,
    /// Port of the pod. Defaults to the only TCP port of its application, or to the one with the name `http` or the number in the URL.
    #[schemars(range(min = 1))]
    pub port: Option<u16>,
    /// Name of a built-in load of the run, whose requests, credentials and pod template the clients use. They send only the requests with
    /// `GET` or `HEAD`, unless `request` names another one.
    #[schemars(length(min = 1, max = 128))]
    pub load: Option<String>,
    /// Name of the only request of `load` that the clients send.
    #[schemars(length(min = 1, max = 256))]
    pub request: Option<String>,
    /// Path that the clients request with `GET`, such as `/items/1`, instead of the requests of a load.
    #[schemars(length(min = 1, max = 2048))]
    pub path: Option<String>,
    /// Whether the clients use HTTPS without verifying the certificate. Only without `load`, which has its own settings.
    #[serde(default, skip_serializing_if = "is_false")]
    pub https: bool,
    /// Fields of the load, as in `spec.loads` of a run, without `name`. An `inject` step sets them from `load`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub load_spec: Option<Value>,
}

impl ClientsFault {
    /// Returns the number of clients for each pod.
    pub fn dose(&self) -> u32 {
        self.count.unwrap_or(match self.behavior {
            ClientBehavior::Abort | ClientBehavior::ConnectAndClose => 300,
            ClientBehavior::Burst => 100,
            ClientBehavior::UnknownPaths => 500,
        })
    }

    /// Returns the number of clients per second.
    pub fn clients_per_second(&self) -> u32 {
        self.rate.unwrap_or(if self.behavior == ClientBehavior::Abort { 60 } else { 100 }).max(1)
    }

    fn dose_seconds(&self) -> u32 {
        if self.behavior == ClientBehavior::Burst { 0 } else { self.dose().div_ceil(self.clients_per_second()) }
    }

    /// Returns whether the clients send requests that the application handles.
    const fn needs_request(&self) -> bool {
        matches!(self.behavior, ClientBehavior::Abort | ClientBehavior::Burst)
    }

    /// Returns the load with only the requests that the clients may send, or `None` without a load.
    ///
    /// # Errors
    ///
    /// Returns the invalid field with its fix.
    pub fn selected_load(&self) -> Result<Option<LoadSpec>, (&'static str, String)> {
        let Some(fields) = &self.load_spec else { return Ok(None) };
        let step = LoadStep::from(fields.clone());
        let mut spec = step.fields("").map_err(|error| ("loadSpec", error.to_string()))?.spec.clone();
        let is_named = |name: &String| self.request.as_ref() == Some(name);
        // The other behaviors and `path` take only the server and the headers from a request.
        let takes_any = self.request.is_none() && (!self.needs_request() || self.path.is_some());
        let count = if let Some(http) = &mut spec.http {
            let is_safe =
                |method: Option<&str>| self.request.is_none() && matches!(method, None | Some("GET" | "HEAD"));
            http.writes = None;
            http.requests.retain(|it| takes_any || is_named(&it.name) || is_safe(it.method.as_deref()));
            http.requests.len()
        } else if self.path.is_some() {
            return Err(("path", "requires a built-in load with HTTP, or no load".into()));
        } else if let Some(grpc) = &mut spec.grpc {
            grpc.requests.retain(|it| takes_any || is_named(&it.name));
            grpc.requests.len()
        } else if let Some(tcp) = &spec.tcp {
            if self.behavior != ClientBehavior::ConnectAndClose {
                return Err(("behavior", "must be ConnectAndClose for a load with TCP".into()));
            }
            tcp.requests.len()
        } else {
            return Err(("load", "must be a built-in load; for a script, set path instead".into()));
        };
        match (count, &self.request) {
            (0, Some(name)) => Err(("request", format!("the load has no request {name}"))),
            (0, None) => Err((
                "request",
                "must name a request that is safe to repeat, because the load has none with GET or HEAD".into(),
            )),
            _ => Ok(Some(spec)),
        }
    }
}

impl FaultSpec for ClientsFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Pod"));

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilDone(Duration::from_secs(self.dose_seconds().saturating_add(EXTRA_SECONDS).into()))
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        let has_load = self.load_spec.is_some();
        let is_path = |path: &String| path.starts_with('/') && path.bytes().all(|it| it.is_ascii_graphic());
        let problems = [
            (
                self.behavior == ClientBehavior::Burst && self.dose() > MAX_BURST,
                "count",
                "must be at most 500 for a burst",
            ),
            (self.dose_seconds() > MAX_DOSE_SECONDS, "rate", "must be high enough to send all clients within 2m"),
            (self.load.is_some() && !has_load, "load", "requires an inject step of a run; set path instead"),
            (self.request.is_some() && !has_load, "request", "requires load"),
            (self.https && has_load, "https", "must not be set together with load, whose URLs have the scheme"),
            (!self.path.iter().all(is_path), "path", "must start with a slash and have no spaces, such as /items/1"),
            (self.needs_request() && !has_load && self.path.is_none(), "path", "is required without load"),
        ];
        let found =
            problems.into_iter().find_map(|(is_found, field, problem)| is_found.then_some((field, problem.into())));
        found.or_else(|| self.selected_load().err())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn fault(mut fields: Value, load: &Value) -> ClientsFault {
        fields["loadSpec"] = load.clone();
        serde_json::from_value(fields).unwrap()
    }

    fn shop() -> Value {
        let request = |name: &str, method: &str| json!({"name": name, "method": method, "url": "http://shop/"});
        json!({"rate": 1, "http": {"requests": [request("home", "GET"), request("buy", "POST"), request("peek", "HEAD")]}})
    }

    #[test]
    fn clients_send_only_safe_requests_unless_one_is_named() {
        let names = |fields| {
            let load = fault(fields, &shop()).selected_load().unwrap().unwrap();
            load.http.unwrap().requests.into_iter().map(|it| it.name).collect::<Vec<_>>()
        };
        assert_eq!(names(json!({"behavior": "Abort"})), ["home", "peek"]);
        assert_eq!(names(json!({"behavior": "Burst", "request": "buy"})), ["buy"]);
    }

    #[test]
    fn invalid_fault_names_its_field() {
        let grpc =
            json!({"rate": 1, "grpc": {"address": "shop:9000", "requests": [{"name": "get", "method": "a.B/Get"}]}});
        let tcp = json!({"rate": 1, "tcp": {"address": "shop:9000", "requests": [{"name": "ping", "send": "a"}]}});
        for (fields, load, expected) in [
            (json!({"behavior": "ConnectAndClose"}), Value::Null, None),
            (json!({"behavior": "Abort"}), Value::Null, Some("path")),
            (json!({"behavior": "Abort", "path": "items"}), Value::Null, Some("path")),
            (json!({"behavior": "Abort", "load": "shop"}), Value::Null, Some("load")),
            (json!({"behavior": "Abort", "request": "sell"}), shop(), Some("request")),
            (json!({"behavior": "Burst", "count": 501}), shop(), Some("count")),
            (json!({"behavior": "Abort", "count": 10_000}), shop(), Some("rate")),
            (json!({"behavior": "Abort"}), grpc.clone(), Some("request")),
            (json!({"behavior": "Abort", "request": "get"}), grpc, None),
            (json!({"behavior": "ConnectAndClose"}), tcp.clone(), None),
            (json!({"behavior": "Burst"}), tcp, Some("behavior")),
        ] {
            assert_eq!(fault(fields.clone(), &load).problem().map(|(field, _)| field), expected, "{fields}");
        }
    }
}
