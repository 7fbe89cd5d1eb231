//! Checks the requests of the built-in generator.

use super::{super::references::check_unique, at, first_problem};
use crate::PlanError;
use soak_analysis::{
    load::cause,
    writes::{ID, TOKEN},
};
use soak_api::{
    Duration,
    spec::{
        connection::{Problem, RequestHeader, ValueSource},
        load::{
            BuiltIn, Encoding, GrpcLoad, HttpLoad, LoadAuth, LoadSpec, OAuth2, TcpLoad, Variable, WriteRequest, Writes,
        },
    },
};

const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];
pub(super) const ONE_SOURCE: &str = "exactly one of secretKeyRef and configMapKeyRef is required";
const URL: &str = "must start with http:// or https://";

/// Checks the field of the generator, which is at `path`.
pub(super) fn check(spec: &LoadSpec, path: &str) -> Result<(), PlanError> {
    spec.built_in().iter().try_for_each(|common| check_common(common, path))?;
    spec.http.iter().try_for_each(|http| check_http(http, path))?;
    spec.grpc.iter().try_for_each(|grpc| check_grpc(grpc, path))?;
    spec.tcp.iter().try_for_each(|tcp| check_tcp(tcp).map_err(at(path)))
}

fn check_common(common: &BuiltIn<'_>, path: &str) -> Result<(), PlanError> {
    let BuiltIn { requests, headers, auth, tls, variables, timeout, max_in_flight, connection_lifetime } = common;
    first_problem([
        (requests.is_empty(), "requests", "at least one request is required"),
        (timeout.is_some_and(Duration::is_zero), "timeout", "must be longer than 0s"),
        (connection_lifetime.is_some_and(Duration::is_zero), "connectionLifetime", "must be longer than 0s"),
        (max_in_flight.is_some_and(|max| !(1..=100_000).contains(&max)), "maxInFlight", "must be from 1 to 100,000"),
    ])
    .map_err(at(path))?;
    check_headers(headers, path)?;
    auth.iter().try_for_each(|auth| check_auth(auth).map_err(at(&format!("{path}.auth"))))?;
    tls.iter().try_for_each(|tls| tls.check().map_err(at(&format!("{path}.tls"))))?;
    check_unique(&format!("{path}.requests"), requests.iter().map(|request| request.name))?;
    for (index, request) in requests.iter().enumerate() {
        let is_name = |name: &str| name.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-');
        first_problem([
            (
                !is_name(request.name) || !(1..=40).contains(&request.name.len()),
                "name",
                "must have 1 to 40 lowercase letters, digits and hyphens",
            ),
            (request.weight == Some(0), "weight", "must be at least 1"),
        ])
        .map_err(at(&format!("{path}.requests[{index}]")))?;
    }
    check_unique(&format!("{path}.variables"), variables.iter().map(|variable| variable.name.as_str()))?;
    let mut variables = variables.iter().enumerate();
    variables.try_for_each(|(index, it)| check_variable(it).map_err(at(&format!("{path}.variables[{index}]"))))
}

fn check_variable(Variable { name: _, counter, random, values, uuid }: &Variable) -> Result<(), Problem> {
    let kinds = [counter.is_some(), random.is_some(), !values.is_empty(), *uuid];
    first_problem([
        (!is_one(kinds), "values", "exactly one of counter, random, values and uuid is required"),
        (random.as_ref().is_some_and(|range| range.min > range.max), "random.min", "must not be larger than max"),
    ])
}

/// Returns whether exactly one of several fields is set.
pub(super) fn is_one<const N: usize>(fields: [bool; N]) -> bool {
    fields.into_iter().filter(|is_set| *is_set).count() == 1
}

pub(super) fn is_invalid(source: Option<&ValueSource>) -> bool {
    source.is_some_and(|source| !source.is_valid())
}

fn check_auth(LoadAuth { bearer_token, basic, oauth2 }: &LoadAuth) -> Result<(), Problem> {
    let kinds = [bearer_token.is_some(), basic.is_some(), oauth2.is_some()];
    first_problem([
        (!is_one(kinds), "bearerToken", "exactly one of bearerToken, basic and oauth2 is required"),
        (is_invalid(bearer_token.as_ref()), "bearerToken", ONE_SOURCE),
    ])?;
    let Some(OAuth2 { token_url, client_id, client_id_from, client_secret_from, .. }) = oauth2 else { return Ok(()) };
    first_problem([
        (!has_scheme(token_url), "oauth2.tokenUrl", URL),
        (
            client_id.is_some() == client_id_from.is_some(),
            "oauth2.clientId",
            "exactly one of clientId and clientIdFrom is required",
        ),
        (is_invalid(client_id_from.as_ref()), "oauth2.clientIdFrom", ONE_SOURCE),
        (!client_secret_from.is_valid(), "oauth2.clientSecretFrom", ONE_SOURCE),
    ])
}

fn has_scheme(url: &str) -> bool {
    ["http://", "https://", "${"].iter().any(|start| url.starts_with(start))
}

fn check_headers(headers: &[RequestHeader], path: &str) -> Result<(), PlanError> {
    headers.iter().enumerate().try_for_each(|(index, it)| it.check().map_err(at(&format!("{path}.headers[{index}]"))))
}

fn check_writes(Writes { requests, per_minute, limit: _ }: &Writes, path: &str) -> Result<(), PlanError> {
    first_problem([
        (!(1..=Writes::MAX_REQUESTS).contains(&requests.len()), "requests", "must have 1 to 8 requests"),
        (
            per_minute.is_some_and(|it| !(1..=Writes::MAX_PER_MINUTE).contains(&it)),
            "perMinute",
            "must be from 1 to 600",
        ),
    ])
    .map_err(at(path))?;
    let is_path = |text: &str| text.starts_with('/') && !text.contains(char::is_whitespace);
    requests.iter().enumerate().try_for_each(|(index, WriteRequest { url, body, read_path, list_path, until, .. })| {
        first_problem([
            (!has_scheme(url), "url", URL),
            (until.as_ref().is_some_and(|text| text.trim().is_empty()), "until", "must not be blank"),
            (
                !body.contains(TOKEN) && until.is_none(),
                "body",
                "must contain {token}, which stands for the unique string of each write",
            ),
            (
                !is_path(read_path) || !read_path.contains(ID),
                "readPath",
                "must be a path with {id}, such as /items/{id}",
            ),
            (!list_path.as_deref().is_none_or(is_path), "listPath", "must be a path, such as /items"),
        ])
        .map_err(at(&format!("{path}.requests[{index}]")))
    })
}

fn check_http(http: &HttpLoad, path: &str) -> Result<(), PlanError> {
    first_problem([(http.requests.is_empty(), "requests", "at least one request is required")]).map_err(at(path))?;
    http.writes.iter().try_for_each(|writes| check_writes(writes, &format!("{path}.writes")))?;
    http.requests.iter().enumerate().try_for_each(|(index, request)| {
        let path = format!("{path}.requests[{index}]");
        first_problem([
            (!has_scheme(&request.url), "url", URL),
            (
                request.method.as_deref().is_some_and(|it| !METHODS.contains(&it)),
                "method",
                "must be GET, HEAD, POST, PUT, PATCH, DELETE or OPTIONS",
            ),
        ])
        .map_err(at(&path))?;
        check_headers(&request.headers, &path)
    })
}

fn check_address(address: &str) -> Result<(), Problem> {
    let is_valid = address.rsplit_once(':').is_some_and(|(host, port)| {
        !host.is_empty() && !host.contains(['/', ' ', '@']) && port.parse::<u16>().is_ok_and(|port| port > 0)
    });
    first_problem([(!is_valid && !address.contains("${"), "address", "must be HOST:PORT without a scheme")])
}

fn check_grpc(grpc: &GrpcLoad, path: &str) -> Result<(), PlanError> {
    check_address(&grpc.address).map_err(at(path))?;
    first_problem([(is_invalid(grpc.descriptor_set_from.as_ref()), "descriptorSetFrom", ONE_SOURCE)])
        .map_err(at(path))?;
    let has_unknown = |names: &[String]| names.iter().any(|name| cause::find_grpc_code(name).is_none());
    grpc.requests.iter().position(|request| has_unknown(&request.expected_status)).map_or(Ok(()), |index| {
        let problem = "must have names of gRPC codes, such as OK and NotFound";
        Err(PlanError::new(format!("{path}.requests[{index}].expectedStatus"), problem))
    })
}

fn check_tcp(tcp: &TcpLoad) -> Result<(), Problem> {
    check_address(&tcp.address)?;
    let has_variables = tcp.encoding == Some(Encoding::Hex) && !tcp.variables.is_empty();
    first_problem([(has_variables, "variables", "must not be set with the encoding Hex")])
}
