//! Converts the spec of a load to the configuration of its workers. Secret values become files, which the kubelet writes.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use serde_json::{Value, json};

use crate::steps::pod::manifest::FILES_PATH;
use soak_analysis::{load::cause, writes::TOKEN};
use soak_api::spec::{
    connection::{self, RequestHeader, ValueSource},
    load::{self, Encoding, GrpcLoad, HttpLoad, LoadAuth, LoadSpec, TcpLoad},
};
use soak_load_config::{
    Auth, BuiltIn, DEFAULT_CONNECTION_LIFETIME, Generator, K6, Locust, OAuth2, Protocol, Request, Script, Text, Tls,
    Variable, Write, Writes,
};
use soak_plan::run::LoadPlan;

/// Directory of the volume with the worker's program, in the image of a script.
pub(super) const PROGRAM_DIRECTORY: &str = "/soak/bin";
/// Directory of the ConfigMap or Secret with a script.
pub(super) const SCRIPT_DIRECTORY: &str = "/soak/script";
/// Directory of the keys of Secrets and ConfigMaps that the built-in generator reads.
pub(super) const VALUES_DIRECTORY: &str = "/soak/values";
const DEFAULT_MAX_IN_FLIGHT: u32 = 1_000;

/// Environment variables and files that a configuration refers to.
#[derive(Default)]
pub(super) struct Inputs {
    pub env: Vec<Value>,
    pub files: BTreeMap<String, String>,
    /// Keys in [`VALUES_DIRECTORY`]. The name of each file is its index.
    pub sources: Vec<ValueSource>,
}

impl Inputs {
    /// Returns the generator of a load whose expressions are evaluated. An error starts with the path of the invalid field.
    pub fn generator(&mut self, plan: &LoadPlan, spec: &LoadSpec) -> Result<Generator, String> {
        Ok(match (spec.built_in(), &spec.k6, &spec.locust) {
            (Some(common), ..) => Generator::BuiltIn(Box::new(self.built_in(
                plan.request_timeout().unwrap_or_default().as_std(),
                spec,
                &common,
            )?)),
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
            _ => return Err("http: exactly one of http, grpc, tcp, k6 and locust is required".into()),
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

    pub fn built_in(
        &mut self,
        timeout: Duration,
        spec: &LoadSpec,
        common: &load::BuiltIn<'_>,
    ) -> Result<BuiltIn, String> {
        let (protocol, requests) = match (&spec.http, &spec.grpc, &spec.tcp) {
            (Some(http), ..) => self.http(http),
            (_, Some(grpc), _) => self.grpc(grpc),
            (.., Some(tcp)) => convert_tcp(tcp),
            _ => (Protocol::Http1, Vec::new()),
        };
        let variables = common.variables.iter().map(|it| (it.name.clone(), variable(it))).collect();
        for (index, request) in requests.iter().enumerate() {
            soak_load_config::check_request(request, &variables, &protocol)
                .map_err(|problem| format!("{}.requests[{index}].{problem}", spec.generator()))?;
        }
        let writes = spec.http.as_ref().and_then(|http| self.writes(http));
        for (index, write) in writes.iter().flat_map(|writes| &writes.requests).enumerate() {
            soak_load_config::check_request(&write.request, &BTreeMap::new(), &protocol)
                .map_err(|problem| format!("http.writes.requests[{index}].{problem}"))?;
        }
        Ok(BuiltIn {
            writes,
            rate: spec.rate.unwrap_or(0),
            stages: spec.stages.iter().map(|stage| (stage.rate, stage.duration.as_std())).collect(),
            requests,
            variables,
            auth: common.auth.and_then(|auth| self.auth(auth)),
            tls: common.tls.map(|tls| self.tls(tls)),
            protocol,
            mounted: (0..self.sources.len()).map(value_file).collect(),
            timeout,
            max_in_flight: common.max_in_flight.unwrap_or(DEFAULT_MAX_IN_FLIGHT),
            connection_lifetime: common
                .connection_lifetime
                .map_or(DEFAULT_CONNECTION_LIFETIME, soak_api::Duration::as_std),
            learning_time: spec.checks_responses().then_some(BuiltIn::LEARNING_TIME),
        })
    }

    fn http(&mut self, http: &HttpLoad) -> (Protocol, Vec<Request>) {
        let requests = http.requests.iter().cloned().map(|request| Request {
            name: request.name,
            weight: request.weight.unwrap_or(1),
            method: request.method.unwrap_or_else(|| "GET".into()),
            url: request.url,
            headers: self.headers(http.headers.iter().chain(&request.headers)),
            body: request.body.unwrap_or_default(),
            expected_status: request.expected_status,
            allows_client_errors: request.allow_client_errors,
            body_contains: request.body_contains,
        });
        let is_http2 = http.protocol == Some(load::Protocol::Http2);
        (if is_http2 { Protocol::Http2 } else { Protocol::Http1 }, requests.collect())
    }

    fn writes(&mut self, http: &HttpLoad) -> Option<Writes> {
        let load::Writes { requests, per_minute, limit } = http.writes.clone()?;
        let convert = |load::WriteRequest { name, url, body, read_path, list_path, until, delete }| {
            let method = if url.contains(TOKEN) { "PUT" } else { "POST" }.into();
            let request =
                Request { name, method, url, headers: self.headers(http.headers.iter()), body, ..Request::default() };
            Write { request, read_path, list_path, until, deletes: delete.unwrap_or(true) }
        };
        Some(Writes {
            requests: requests.into_iter().map(convert).collect(),
            interval: Duration::from_mins(1) / per_minute.unwrap_or(load::Writes::DEFAULT_PER_MINUTE).max(1),
            limit: limit.unwrap_or(load::Writes::DEFAULT_LIMIT),
            audit_age: Writes::AUDIT_AGE,
        })
    }

    fn grpc(&mut self, grpc: &GrpcLoad) -> (Protocol, Vec<Request>) {
        let descriptor_set = grpc.descriptor_set_from.as_ref().map(|source| value_file(self.mount(source)));
        let requests = grpc.requests.iter().cloned().map(|request| Request {
            name: request.name,
            weight: request.weight.unwrap_or(1),
            method: request.method,
            url: grpc.address.clone(),
            headers: self.headers(grpc.headers.iter()),
            body: request.body.unwrap_or_default(),
            expected_status: request.expected_status.iter().filter_map(|name| cause::find_grpc_code(name)).collect(),
            allows_client_errors: false,
            body_contains: request.body_contains,
        });
        (Protocol::Grpc { descriptor_set }, requests.collect())
    }

    fn headers<'a>(&mut self, headers: impl Iterator<Item = &'a RequestHeader>) -> Vec<(String, Text)> {
        headers
            .filter_map(|it| Some((it.name.clone(), self.text(it.value.as_ref(), it.value_from.as_ref())?)))
            .collect()
    }

    fn auth(&mut self, LoadAuth { bearer_token, basic, oauth2 }: &LoadAuth) -> Option<Auth> {
        Some(match (bearer_token, basic, oauth2) {
            (Some(token), ..) => Auth::Bearer(self.read(token)),
            (_, Some(secret), _) => Auth::Basic(self.read(&secret.key("username")), self.read(&secret.key("password"))),
            (.., Some(login)) => Auth::OAuth2(Box::new(OAuth2 {
                token_url: login.token_url.clone(),
                client_id: self.text(login.client_id.as_ref(), login.client_id_from.as_ref())?,
                client_secret: self.read(&login.client_secret_from),
                scopes: login.scopes.clone(),
                audience: login.audience.clone(),
            })),
            _ => return None,
        })
    }

    fn tls(&mut self, tls: &connection::Tls) -> Tls {
        let client = tls.client_certificate.as_ref();
        Tls {
            authorities: self.text(tls.ca_bundle.as_ref(), tls.ca_bundle_from.as_ref()),
            client: client.map(|it| (self.read(&it.key("tls.crt")), self.read(&it.key("tls.key")))),
            server_name: tls.server_name.clone(),
            skips_verification: tls.insecure_skip_verify,
        }
    }

    fn text(&mut self, value: Option<&String>, source: Option<&ValueSource>) -> Option<Text> {
        value.cloned().map(Text::Value).or_else(|| source.map(|source| self.read(source)))
    }

    /// Returns the string of a source. It is also a variable, so that the status of the pod names a missing key.
    fn read(&mut self, source: &ValueSource) -> Text {
        let index = self.mount(source);
        let variable = format!("SOAK_VALUE_{index}");
        if self.env.iter().all(|known| known["name"] != variable) {
            self.env.push(json!({"name": variable, "valueFrom": source}));
        }
        Text::Mounted { variable, file: value_file(index) }
    }

    /// Returns the index of a source.
    fn mount(&mut self, source: &ValueSource) -> usize {
        self.sources.iter().position(|known| known == source).unwrap_or_else(|| {
            self.sources.push(source.clone());
            self.sources.len() - 1
        })
    }
}

fn value_file(index: usize) -> PathBuf {
    format!("{VALUES_DIRECTORY}/{index}").into()
}

fn convert_tcp(tcp: &TcpLoad) -> (Protocol, Vec<Request>) {
    let requests = tcp.requests.iter().cloned().map(|request| Request {
        name: request.name,
        weight: request.weight.unwrap_or(1),
        url: tcp.address.clone(),
        body: request.send.unwrap_or_default(),
        body_contains: request.expect,
        ..Request::default()
    });
    (Protocol::Tcp { is_hex: tcp.encoding == Some(Encoding::Hex) }, requests.collect())
}

fn variable(variable: &load::Variable) -> Variable {
    match variable {
        load::Variable { counter: Some(start), .. } => Variable::Counter(*start),
        load::Variable { random: Some(range), .. } => Variable::Random(range.min, range.max),
        load::Variable { uuid: true, .. } => Variable::Uuid,
        load::Variable { values, .. } => Variable::Values(values.clone()),
    }
}
