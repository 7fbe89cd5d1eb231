//! Converts the spec of a load to the configuration of its workers. Secret values become environment variables, which the kubelet reads.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::steps::pod::manifest::FILES_PATH;
use soak_api::spec::{
    connection::{RequestHeader, ValueSource},
    load::{self, HttpLoad, LoadRequest, LoadSpec, Protocol},
};
use soak_load::config::{
    Auth, DEFAULT_CONNECTION_LIFETIME, Generator, Http, K6, Locust, Request, Script, Text, Tls, Variable,
};
use soak_plan::run::LoadPlan;

/// Directory of the volume with the worker's program, in the image of a script.
pub(super) const PROGRAM_DIRECTORY: &str = "/soak/bin";
/// Directory of the ConfigMap or Secret with a script.
pub(super) const SCRIPT_DIRECTORY: &str = "/soak/script";
const DEFAULT_MAX_IN_FLIGHT: u32 = 1_000;

/// Environment variables and files that a configuration refers to.
#[derive(Default)]
pub(super) struct Inputs {
    pub env: Vec<Value>,
    pub files: BTreeMap<String, String>,
}

impl Inputs {
    /// Returns the generator of a load whose expressions are evaluated. An error starts with the path of the invalid field.
    pub fn generator(&mut self, plan: &LoadPlan, spec: &LoadSpec) -> Result<Generator, String> {
        Ok(match (&spec.http, &spec.k6, &spec.locust) {
            (Some(http), ..) => Generator::Http(Box::new(self.http(plan, spec, http)?)),
            (_, Some(k6), _) => Generator::K6(K6 {
                script: self.script("k6", "script.js", &k6.script),
                ignored_thresholds: k6.ignored_thresholds.clone(),
            }),
            (.., Some(locust)) => Generator::Locust(Locust {
                script: self.script("locust", "locustfile.py", &locust.script),
                users: locust.users,
                spawn_rate: locust.spawn_rate.unwrap_or(locust.users),
                host: locust.host.clone(),
                shares_shape: locust.share_shape,
            }),
            _ => return Err("http: exactly one of http, k6 and locust is required".into()),
        })
    }

    fn script(&mut self, program: &str, file: &str, script: &load::Script) -> Script {
        let source =
            script.script_from.as_ref().and_then(|it| it.config_map_key_ref.as_ref().or(it.secret_key_ref.as_ref()));
        let path = match (&script.script, source) {
            (Some(text), _) => {
                self.files.insert(file.into(), text.clone());
                format!("{FILES_PATH}/{file}")
            }
            (_, Some(source)) => format!("{SCRIPT_DIRECTORY}/{}", source.key),
            _ => script.path.clone().unwrap_or_default(),
        };
        Script { program: program.into(), path, args: script.args.clone() }
    }

    fn http(&mut self, plan: &LoadPlan, spec: &LoadSpec, http: &HttpLoad) -> Result<Http, String> {
        let HttpLoad {
            requests,
            headers,
            auth,
            tls,
            variables,
            protocol,
            timeout: _,
            max_in_flight,
            connection_lifetime,
        } = http;
        let variables = variables.iter().map(|it| (it.name.clone(), variable(it))).collect();
        let requests: Vec<Request> = requests.iter().map(|request| self.request(request, headers)).collect();
        for (index, request) in requests.iter().enumerate() {
            soak_load::check_request(request, &variables)
                .map_err(|problem| format!("http.requests[{index}].{problem}"))?;
        }
        let auth = auth.as_ref().and_then(|auth| match (&auth.bearer_token, &auth.basic) {
            (Some(token), _) => Some(Auth::Bearer(self.read(token))),
            (_, basic) => {
                basic.as_ref().map(|it| Auth::Basic(self.read(&it.key("username")), self.read(&it.key("password"))))
            }
        });
        let tls = tls.as_ref().map(|tls| Tls {
            authorities: self.text(tls.ca_bundle.as_ref(), tls.ca_bundle_from.as_ref()),
            client: tls
                .client_certificate
                .as_ref()
                .map(|it| (self.read(&it.key("tls.crt")), self.read(&it.key("tls.key")))),
            server_name: tls.server_name.clone(),
            skips_verification: tls.insecure_skip_verify,
        });
        Ok(Http {
            rate: spec.rate.unwrap_or(0),
            stages: spec.stages.iter().map(|stage| (stage.rate, stage.duration.as_std())).collect(),
            requests,
            variables,
            auth,
            tls: tls.unwrap_or_default(),
            is_http2: *protocol == Some(Protocol::Http2),
            timeout: plan.request_timeout().unwrap_or_default().as_std(),
            max_in_flight: max_in_flight.unwrap_or(DEFAULT_MAX_IN_FLIGHT),
            connection_lifetime: connection_lifetime.map_or(DEFAULT_CONNECTION_LIFETIME, soak_api::Duration::as_std),
        })
    }

    fn request(&mut self, request: &LoadRequest, common: &[RequestHeader]) -> Request {
        let LoadRequest { name, url, weight, method, headers, body, expected_status, body_contains } = request.clone();
        let header =
            |it: &RequestHeader| Some((it.name.clone(), self.text(it.value.as_ref(), it.value_from.as_ref())?));
        Request {
            name,
            weight: weight.unwrap_or(1),
            method: method.unwrap_or_else(|| "GET".into()),
            url,
            headers: common.iter().chain(&headers).filter_map(header).collect(),
            body: body.unwrap_or_default(),
            expected_status,
            body_contains,
        }
    }

    fn text(&mut self, value: Option<&String>, source: Option<&ValueSource>) -> Option<Text> {
        value.cloned().map(Text::Value).or_else(|| source.map(|source| self.read(source)))
    }

    /// Returns the variable that has the value of a source.
    fn read(&mut self, source: &ValueSource) -> Text {
        let source = json!(source);
        let index = self.env.iter().position(|known| known["valueFrom"] == source).unwrap_or(self.env.len());
        let name = format!("SOAK_VALUE_{index}");
        if index == self.env.len() {
            self.env.push(json!({"name": name, "valueFrom": source}));
        }
        Text::Env(name)
    }
}

fn variable(variable: &load::Variable) -> Variable {
    match variable {
        load::Variable { counter: Some(start), .. } => Variable::Counter(*start),
        load::Variable { random: Some(range), .. } => Variable::Random(range.min, range.max),
        load::Variable { uuid: true, .. } => Variable::Uuid,
        load::Variable { values, .. } => Variable::Values(values.clone()),
    }
}
