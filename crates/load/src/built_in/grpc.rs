//! Unary calls of gRPC. They use the connections of HTTP/2, so they reach all pods and are sent again by the same rules.

use std::{fs, path::PathBuf};

use http::StatusCode;
use http_body_util::{BodyExt, Full};
use hyper::body::Bytes;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, MethodDescriptor};
use tokio::sync::OnceCell;
use tonic::{Code, Status};
use tonic_health::pb::{FILE_DESCRIPTOR_SET, HealthCheckResponse, health_check_response::ServingStatus};

use super::{
    connection::failure_from,
    exchange::{Client, Success},
    http::unexpected_status,
    reflection,
};
use crate::recorder::Failure;
use soak_analysis::load::cause;
use soak_load_config::{GrpcRequest, Protocol};

const HEALTH_SERVICE: &str = "grpc.health.v1.Health";
/// Length of the flag and the length before each message.
const PREFIX_BYTES: usize = 5;
/// Maximum size of a response that is decoded. Most clients have the same limit.
const MAX_MESSAGE_BYTES: usize = 4 << 20;

/// Call that can be sent.
pub(super) struct Call {
    pub request: GrpcRequest,
    descriptor_set: Option<PathBuf>,
    description: OnceCell<Description>,
}

/// Method with its request, unless that has variables.
pub(super) struct Description {
    method: MethodDescriptor,
    constant: Option<Bytes>,
}

/// End of a call.
pub(super) struct Reply {
    pub status: Status,
    /// Start of the body.
    data: Vec<u8>,
}

impl Call {
    pub fn new(request: GrpcRequest, protocol: &Protocol) -> Self {
        let descriptor_set =
            if let Protocol::Grpc { descriptor_set } = protocol { descriptor_set.clone() } else { None };
        Self { request, descriptor_set, description: OnceCell::new() }
    }

    /// Returns the description of the method. After a failure, the next call tries again.
    pub async fn describe(&self, client: &Client) -> Result<&Description, Failure> {
        let describe = || async {
            let method = self.find_method(&self.read_descriptors(client).await?).map_err(invalid)?;
            let constant =
                self.request.body.is_constant().then(|| encode(&method, &self.request.body.render(0, 0, false)));
            Ok(Description { constant: constant.transpose()?, method })
        };
        self.description.get_or_try_init(describe).await
    }

    async fn read_descriptors(&self, client: &Client) -> Result<DescriptorPool, Failure> {
        let bytes = match &self.descriptor_set {
            _ if self.request.service == HEALTH_SERVICE => FILE_DESCRIPTOR_SET.to_vec(),
            Some(file) => {
                fs::read(file).map_err(|_| invalid("descriptorSetFrom: the object or its key doesn't exist"))?
            }
            None => return Box::pin(reflection::describe(client, &self.request.head, &self.request.service)).await,
        };
        // This pool has the well-known types.
        let mut pool = DescriptorPool::global();
        pool.decode_file_descriptor_set(bytes.as_slice()).map_err(|error| {
            invalid(format!("descriptorSetFrom: must be from protoc --include_imports --descriptor_set_out: {error}"))
        })?;
        Ok(pool)
    }

    fn find_method(&self, pool: &DescriptorPool) -> Result<MethodDescriptor, String> {
        let missing =
            |name: &str, known: Vec<String>| format!("method: found no {name} (available: {})", known.join(", "));
        let service = pool.get_service_by_name(&self.request.service);
        let service = service
            .ok_or_else(|| missing(&self.request.service, pool.services().map(|it| it.full_name().into()).collect()))?;
        let method = service.methods().find(|method| method.name() == self.request.method);
        let method = method
            .ok_or_else(|| missing(&self.request.method, service.methods().map(|it| it.name().into()).collect()))?;
        if method.is_client_streaming() || method.is_server_streaming() {
            return Err(format!("method: must be unary, but {} has a stream; use k6", self.request.method));
        }
        Ok(method)
    }

    /// Sends the call with a number. `seed` determines its random values.
    pub async fn send(&self, client: &Client, number: u64, seed: u64) -> Result<Success, Failure> {
        let Description { method, constant } = self.describe(client).await?;
        let body =
            constant.clone().map_or_else(|| encode(method, &self.request.body.render(number, seed, false)), Ok)?;
        let reply = exchange(client, || self.request.head.build(number, seed, body.clone())).await?;
        match reply.status.code() {
            code if !self.request.expected_status.contains(&(code as u16)) => {
                if code == Code::Unauthenticated {
                    client.report_rejection();
                }
                Err(failure(&reply.status))
            }
            Code::Ok => self.judge(method, &reply).map_err(|it| Failure::new(cause::UNEXPECTED_RESPONSE, it)),
            _ => Ok(Success::Expected),
        }
    }

    /// Judges a response with the status `OK`.
    fn judge(&self, method: &MethodDescriptor, reply: &Reply) -> Result<Success, String> {
        if reply.data.len() < PREFIX_BYTES {
            return Err("the response has no message".into());
        }
        let malformed = |error| format!("the response is malformed: {error}");
        if self.request.service == HEALTH_SERVICE && self.request.method == "Check" {
            let status = HealthCheckResponse::decode(reply.message()?).map_err(malformed)?.status();
            if status != ServingStatus::Serving {
                return Err(format!("the health of the server is {}", status.as_str_name()));
            }
        }
        if let Some(text) = &self.request.body_contains {
            let message = DynamicMessage::decode(method.output(), reply.message()?).map_err(malformed)?;
            let json =
                serde_json::to_vec(&message).map_err(|error| format!("the response has no JSON form: {error}"))?;
            text.find(&json).ok_or("the response lacks the string in bodyContains")?;
        }
        Ok(Success::Expected)
    }
}

impl Reply {
    /// Returns the first message.
    pub fn message(&self) -> Result<&[u8], String> {
        let message = || {
            let ([0, length @ ..], rest) = self.data.split_first_chunk::<PREFIX_BYTES>()? else { return None };
            rest.get(..usize::try_from(u32::from_be_bytes(*length)).ok()?)
        };
        message().ok_or_else(|| "the response must be a whole message of at most 4 MiB without compression".into())
    }
}

/// Returns the failure of a call that the spec makes impossible.
pub(super) fn invalid(problem: impl Into<String>) -> Failure {
    Failure::new(cause::OTHER, problem)
}

/// Returns the failure for an unexpected status.
pub(super) fn failure(status: &Status) -> Failure {
    let cause = cause::grpc(status.code() as u16);
    let message = format!("unexpected status {}: {}", cause::describe(&cause), status.message());
    Failure::new(cause, message.trim_end_matches([':', ' ']))
}

fn encode(method: &MethodDescriptor, json: &str) -> Result<Bytes, Failure> {
    let message = DynamicMessage::deserialize(method.input(), &mut serde_json::Deserializer::from_str(json));
    let message =
        message.map_err(|error| invalid(format!("body: must be a {}: {error}", method.input().full_name())))?;
    Ok(frame(&message))
}

/// Returns the body with one message.
pub(super) fn frame(message: &impl Message) -> Bytes {
    let length = u32::try_from(message.encoded_len()).unwrap_or(u32::MAX).to_be_bytes();
    [&[0], &length[..], &message.encode_to_vec()].concat().into()
}

/// Sends a request, and reads its response to the end.
pub(super) async fn exchange(
    client: &Client,
    build: impl Fn() -> http::Request<Full<Bytes>>,
) -> Result<Reply, Failure> {
    let (_lease, response) = client.send(build).await?;
    let ((head, mut body), mut data) = (response.into_parts(), Vec::new());
    // A response without a message has its status in the headers.
    let mut trailers = head.headers;
    while let Some(frame) = body.frame().await.transpose().map_err(|error| failure_from(&error))? {
        match frame.into_data() {
            Ok(part) if data.len() < PREFIX_BYTES + MAX_MESSAGE_BYTES => data.extend_from_slice(&part),
            Ok(_) => {}
            Err(frame) => trailers.extend(frame.into_trailers().unwrap_or_default()),
        }
    }
    // Tonic panics if the details are not base64.
    trailers.remove("grpc-status-details-bin");
    match Status::from_header_map(&trailers) {
        Some(status) => Ok(Reply { status, data }),
        None if head.status == StatusCode::OK => {
            Err(Failure::new(cause::UNEXPECTED_RESPONSE, "the response has no status of gRPC"))
        }
        None => Err(unexpected_status(head.status)),
    }
}
