//! The load: requests that the operator's workers send, or a user's script.

use serde_json::json;

use super::{Builder, LOAD, escape};
use crate::{
    Design, Script, Tool, policies,
    requests::{Expectation, HttpRequest, Varying},
    traffic::{Request, Traffic},
    writes::{self, Deletion, Write},
};
use soak_api::{
    Duration,
    spec::{
        connection::{KeyRef, RequestHeader, Tls, ValueSource},
        load::{
            self, GrpcLoad, GrpcRequest, HttpLoad, K6Load, Load, LoadAuth, LoadRequest, LoadSpec, LocustLoad,
            MAX_CONNECTION_RATE, OAuth2, Protocol, RandomRange, Stage, TcpLoad, TcpRequest, Variable, WriteRequest,
            Writes, default_resources,
        },
    },
};

/// Name of the request of a gRPC load.
pub(super) const HEALTH_CHECK: &str = "health";
/// Statuses that only the application itself sends.
const ANY_STATUS: [u16; 13] = [200, 204, 301, 302, 303, 307, 308, 400, 401, 403, 404, 405, 426];
/// Statuses that are right in addition to those that the user expects.
const SUCCESS_STATUS: [u16; 6] = [200, 201, 202, 204, 206, 304];
const ANY_GRPC_STATUS: [&str; 5] = ["OK", "NotFound", "PermissionDenied", "Unimplemented", "Unauthenticated"];
const LOCUST_USERS: u32 = 10;
/// Time at the start of a round that covers its faults, in seconds.
const PEAK_SECONDS: u64 = 280;

impl Builder<'_> {
    pub(super) fn load(&mut self) -> Option<Load> {
        let Design { workload, options, traffic, .. } = self.design;
        let traffic = traffic.as_ref().ok();
        let spec = match &workload.script {
            Some(script) => self.run_script(script, traffic),
            None => self.send_requests(traffic?),
        };
        let is_script = workload.script.is_some();
        let spec = LoadSpec {
            resources: Some(policies::worker_resources(workload, is_script))
                .filter(|it| *it != default_resources(is_script)),
            template: policies::worker_template(workload, options),
            connection_hint: traffic
                .filter(|it| !it.is_indirect)
                .and_then(|traffic| policies::connection_hint(workload, options, traffic.pod_port)),
            ..spec
        };
        Some(Load { name: LOAD.into(), spec })
    }

    fn run_script(&mut self, own: &Script, traffic: Option<&Traffic>) -> LoadSpec {
        self.comment("loads", "Your script, from the ConfigMap above. It starts again whenever it ends.");
        let official = match own.tool {
            Tool::K6 => "grafana/k6:1.2.3",
            Tool::Locust => "locustio/locust:2.48.0",
        };
        let source = KeyRef { name: self.design.script_name(), key: escape(&own.main) };
        let script = load::Script {
            image: escape(self.design.options.image.as_deref().unwrap_or(official)),
            script_from: Some(ValueSource { config_map_key_ref: Some(source), secret_key_ref: None }),
            ..load::Script::default()
        };
        let url = traffic.map(|traffic| escape(&traffic.base_url));
        match own.tool {
            Tool::K6 => LoadSpec {
                k6: Some(K6Load { script, ..K6Load::default() }.into()),
                env: url.iter().map(|url| json!({"name": "BASE_URL", "value": url})).collect(),
                ..LoadSpec::default()
            },
            Tool::Locust => {
                let locust = LocustLoad { script, users: LOCUST_USERS, host: url, ..LocustLoad::default() };
                LoadSpec { locust: Some(locust.into()), ..LoadSpec::default() }
            }
        }
    }

    fn send_requests(&mut self, traffic: &Traffic) -> LoadSpec {
        let Design { options, rate, .. } = self.design;
        self.comment(
            "loads",
            format!("Requests to {} during the whole run. Add those that your users send.", traffic.address),
        );
        for protocol in ["http", "grpc"] {
            let path = format!("loads/{LOAD}/{protocol}");
            self.comment(
                &format!("{path}/connectionLifetime"),
                "Only new connections show whether the Service points to a stopped pod.",
            );
            self.comment(&format!("{path}/tls"), "The probes of the kubelet don't verify the certificate either.");
        }
        let lifetime = if *rate <= MAX_CONNECTION_RATE / 2 { 1 } else { 1_000 };
        let connection_lifetime = Some(Duration::from_millis(lifetime));
        let tls = traffic.has_tls.then(|| Tls { insecure_skip_verify: true, ..Tls::default() });
        let (bearer_token, oauth2) =
            (options.token_from.as_ref().map(from_secret), options.oauth2.as_ref().map(as_text));
        let auth = Some(LoadAuth { bearer_token, oauth2, basic: None }).filter(|auth| *auth != LoadAuth::default());
        let secret_headers = options.headers_from.iter().map(|it| RequestHeader {
            name: escape(&it.name),
            value: None,
            value_from: Some(from_secret(&it.secret_key_ref)),
        });
        let (headers, address): (Vec<RequestHeader>, _) = (secret_headers.collect(), escape(&traffic.address));
        let workers = Some(self.design.workers()).filter(|workers| *workers > 1);
        let mut spec = LoadSpec { rate: Some(*rate), stages: self.waves(), workers, ..LoadSpec::default() };
        match &traffic.request {
            Request::Http { requests, is_http2, headers: of_probe } => {
                let writes = self.writes(traffic);
                // A write has only the headers of all requests.
                let (of_all, of_probe) =
                    if writes.is_some() { (&of_probe[..], &[][..]) } else { (&[][..], &of_probe[..]) };
                let headers = [headers, of_all.iter().map(header).collect()].concat();
                let variables = requests.variables.iter().map(|(name, varying)| variable(name, varying)).collect();
                let requests = requests.all.iter().map(|it| self.http_request(it, traffic, of_probe)).collect();
                let protocol = is_http2.then_some(Protocol::Http2);
                let http = HttpLoad {
                    requests,
                    headers,
                    auth,
                    tls,
                    variables,
                    writes,
                    check_responses: self.design.checks_responses(),
                    protocol,
                    connection_lifetime,
                    ..HttpLoad::default()
                };
                spec.http = Some(http.into());
            }
            Request::Grpc { body, is_known } => {
                let requests = vec![self.health_check(body.as_deref(), *is_known)];
                spec.grpc = Some(
                    GrpcLoad { address, requests, headers, auth, tls, connection_lifetime, ..GrpcLoad::default() }
                        .into(),
                );
            }
            Request::Tcp => {
                self.comment(
                    "loads/users/tcp/requests",
                    r#"A server that hangs still accepts connections. To test a reply, add for example: send: "PING\r\n", expect: PONG"#,
                );
                let requests = vec![TcpRequest { name: "connect".into(), ..TcpRequest::default() }];
                spec.tcp = Some(TcpLoad { address, requests, tls, ..TcpLoad::default() }.into());
            }
        }
        spec
    }

    /// Returns the stages of a long test. The load has its full rate during the faults of each round, and falls in the rest.
    fn waves(&mut self) -> Vec<Stage> {
        let Design { times, rate, .. } = self.design;
        let Some(low) = self.design.low_rate() else { return Vec::new() };
        self.comment("loads/users/stages", "The load falls and rises again, so that pools shrink and grow.");
        let slope = (times.unbroken_seconds / times.waves() - PEAK_SECONDS) / 2;
        let stage = |(rate, seconds)| Stage { rate, duration: Duration::from_secs(seconds) };
        (0..times.waves()).flat_map(|_| [(*rate, PEAK_SECONDS), (low, slope), (*rate, slope)]).map(stage).collect()
    }

    fn writes(&mut self, traffic: &Traffic) -> Option<Writes> {
        self.comment(
            "loads/users/http/writes",
            "Each write has a unique string. The load reads it at once and after a minute, and then deletes it.",
        );
        let until = self.design.options.until.as_deref().map(escape);
        let convert = |write: &Write| WriteRequest {
            name: write.name.clone(),
            url: escape(&format!("{}{}", traffic.base_url, write.path)),
            body: escape(&write.body),
            read_path: escape(&write.read_path),
            list_path: if until.is_some() { None } else { write.list_path.as_deref().map(escape) },
            until: until.clone(),
            delete: (write.deletion == Deletion::Impossible).then_some(false),
        };
        let (per_minute, limit) = writes::pace(self.design.times.total_seconds);
        let per_minute = Some(per_minute).filter(|it| *it != Writes::DEFAULT_PER_MINUTE);
        Some(Writes {
            requests: traffic.writes()?.writes.iter().map(convert).collect(),
            per_minute,
            limit: Some(limit),
        })
    }

    fn http_request(&mut self, request: &HttpRequest, traffic: &Traffic, of_probe: &[(String, String)]) -> LoadRequest {
        let path = format!("loads/{LOAD}/http/requests/{}/expectedStatus", request.name);
        let (expected, is_test) = (&self.design.options.expected_status, self.design.setting.author.has_test());
        // A test must see which responses are only tolerated, because they prove nothing at its start.
        let (allow_client_errors, expected_status) = match request.expectation {
            expectation if !expected.is_empty() => {
                (expectation != Expectation::Success, [&SUCCESS_STATUS[..], expected].concat())
            }
            // The jobs show that the other Service works.
            Expectation::AnyAnswer if !is_test || traffic.is_indirect && self.design.has_jobs() => {
                self.comment(&path, "No probe names a path, so any response of the application counts.");
                (false, ANY_STATUS.into())
            }
            expectation => (expectation != Expectation::Success, Vec::new()),
        };
        LoadRequest {
            name: request.name.clone(),
            url: escape(&format!("{}{}", traffic.base_url, request.path)),
            method: request.method.clone(),
            headers: of_probe.iter().chain(&request.headers).map(header).collect(),
            body: request.body.as_deref().map(escape),
            allow_client_errors,
            expected_status,
            ..LoadRequest::default()
        }
    }

    fn health_check(&mut self, body: Option<&str>, is_known: bool) -> GrpcRequest {
        self.comment(
            "loads/users/grpc/requests/health/expectedStatus",
            "No probe shows that the server has this method, so any response of the application counts.",
        );
        GrpcRequest {
            name: HEALTH_CHECK.into(),
            method: "grpc.health.v1.Health/Check".into(),
            body: body.map(escape),
            expected_status: if is_known { Vec::new() } else { ANY_GRPC_STATUS.map(str::to_owned).into() },
            ..GrpcRequest::default()
        }
    }
}

fn header((name, value): &(String, String)) -> RequestHeader {
    RequestHeader { name: escape(name), value: Some(escape(value)), value_from: None }
}

fn from_secret(key: &KeyRef) -> ValueSource {
    ValueSource { secret_key_ref: Some(escape_key(key)), config_map_key_ref: None }
}

fn escape_key(KeyRef { name, key }: &KeyRef) -> KeyRef {
    KeyRef { name: escape(name), key: escape(key) }
}

/// Returns credentials in which no string is an expression.
fn as_text(OAuth2 { token_url, client_id, client_id_from, client_secret_from, scopes, audience }: &OAuth2) -> OAuth2 {
    let source = |source: &ValueSource| ValueSource {
        secret_key_ref: source.secret_key_ref.as_ref().map(escape_key),
        config_map_key_ref: source.config_map_key_ref.as_ref().map(escape_key),
    };
    OAuth2 {
        token_url: escape(token_url),
        client_id: client_id.as_deref().map(escape),
        client_id_from: client_id_from.as_ref().map(source),
        client_secret_from: source(client_secret_from),
        scopes: scopes.iter().map(|scope| escape(scope)).collect(),
        audience: audience.as_deref().map(escape),
    }
}

fn variable(name: &str, varying: &Varying) -> Variable {
    let named = Variable { name: name.into(), ..Variable::default() };
    match varying {
        Varying::Counter => Variable { counter: Some(1), ..named },
        Varying::Uuid => Variable { uuid: true, ..named },
        Varying::Range(min, max) => Variable { random: Some(RandomRange { min: *min, max: *max }), ..named },
        Varying::Choice(values) => Variable { values: values.iter().map(|value| escape(value)).collect(), ..named },
    }
}
