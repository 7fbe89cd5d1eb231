//! Unary calls of gRPC. They use the connections of HTTP/2, so they reach all pods and are sent again by the same rules.
//!
//! A call converts JSON with its [`schema`], and sends it through [`wire`]. The schema comes from a [`catalog`], which [`reflection`] or a
//! descriptor set fills.

mod any;
mod catalog;
mod reflection;
mod repair;
mod schema;
mod wire;

use std::{collections::BTreeSet, path::PathBuf};

use hyper::body::Bytes;
use memchr::memmem::Finder;
use prost::Message;
use prost_reflect::{DynamicMessage, SerializeOptions};
use tokio::sync::OnceCell;
use tonic::Code;
use tonic_health::pb::{HealthCheckResponse, health_check_response::ServingStatus};

use super::{
    exchange::{Client, Success},
    observer::Observer,
};
use crate::recorder::Failure;
use schema::Schema;
use soak_analysis::load::cause;
use soak_load_config::{GrpcRequest, Protocol};
use wire::Reply;

const HEALTH_SERVICE: &str = "grpc.health.v1.Health";
const NOT_FOUND: &str = "the response lacks the string in bodyContains";

/// Call that can be sent.
pub(super) struct Call {
    pub request: GrpcRequest,
    descriptor_set: Option<PathBuf>,
    description: OnceCell<Box<Description>>,
}

/// Types of a method with its request, unless that has variables.
pub(super) struct Description {
    schema: Schema,
    constant: Option<Bytes>,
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
            let schema = Schema::read(client, &self.request, self.descriptor_set.as_deref()).await?;
            let mut constant = None;
            if self.request.body.is_constant() {
                constant = Some(self.encode(client, &schema, &self.request.body.render(0, 0, false)).await?);
            }
            Ok(Box::new(Description { schema, constant }))
        };
        // The box keeps the future of each call small.
        self.description.get_or_try_init(|| Box::pin(describe())).await.map(Box::as_ref)
    }

    /// Returns the message of the call with a number. `seed` determines its random values.
    pub async fn body(&self, client: &Client, number: u64, seed: u64) -> Result<Bytes, Failure> {
        match self.describe(client).await? {
            Description { constant: Some(body), .. } => Ok(body.clone()),
            Description { schema, .. } => {
                self.encode(client, schema, &self.request.body.render(number, seed, false)).await
            }
        }
    }

    /// Sends that call.
    pub async fn send(
        &self,
        client: &Client,
        number: u64,
        seed: u64,
        observer: Option<&Observer>,
    ) -> Result<Success, Failure> {
        let Description { schema, .. } = self.describe(client).await?;
        let body = self.body(client, number, seed).await?;
        let reply = wire::exchange(client, || self.request.head.build(number, seed, body.clone())).await?;
        if !self.request.expected_status.contains(&(reply.status.code() as u16)) {
            return Err(wire::report_status(client, &reply.status));
        }
        if reply.status.code() == Code::Ok {
            self.judge(client, schema, &reply).await?;
        }
        if let Some(observer) = observer {
            observer.count(&cause::grpc(reply.status.code() as u16));
        }
        Ok(Success::Expected)
    }

    async fn encode(&self, client: &Client, schema: &Schema, json: &str) -> Result<Bytes, Failure> {
        let parse = || DynamicMessage::deserialize(schema.input(), &mut serde_json::Deserializer::from_str(json));
        let mut message = parse();
        if message.is_err() {
            let mut names = BTreeSet::new();
            any::collect_named_types(&serde_json::from_str(json).unwrap_or_default(), &mut names);
            if Box::pin(schema.learn(client, &self.request, &names)).await? {
                message = parse();
            }
        }
        match message {
            Ok(message) => Ok(wire::frame(&message)),
            Err(error) => Err(invalid(format!("body: must be a {}: {error}", schema.input().full_name()))),
        }
    }

    /// Judges a response with the status `OK`.
    async fn judge(&self, client: &Client, schema: &Schema, reply: &Reply) -> Result<(), Failure> {
        reply.check_framing().map_err(unexpected)?;
        if self.request.service == HEALTH_SERVICE && self.request.method == "Check" {
            let message = reply.message().map_err(unexpected)?;
            let status = HealthCheckResponse::decode(&*message).map_err(malformed)?.status();
            if status != ServingStatus::Serving {
                return Err(unexpected(format!("the health of the server is {}", status.as_str_name())));
            }
        }
        match &self.request.body_contains {
            Some(text) => self.search(client, schema, &reply.message().map_err(unexpected)?, text).await,
            None => Ok(()),
        }
    }

    /// Fails unless the JSON of a response contains a string.
    async fn search(&self, client: &Client, schema: &Schema, bytes: &[u8], text: &Finder<'_>) -> Result<(), Failure> {
        // A new type can contain more unknown ones.
        loop {
            let mut message = DynamicMessage::decode(schema.output(), bytes).map_err(malformed)?;
            let unknown = any::hide_unknown(&mut message).map_err(malformed)?;
            if json_contains(&message, text)? {
                return Ok(());
            }
            let Some(name) = unknown.first() else {
                return Err(unexpected(format!(
                    "{NOT_FOUND}; its JSON has no spaces and no default values, \
                    and names all fields in lowerCamelCase or all as in the .proto file"
                )));
            };
            if !Box::pin(schema.learn(client, &self.request, &unknown)).await? {
                return Err(unexpected(format!(
                    "{NOT_FOUND}, and has an Any of the unknown type {name}; add the type to grpc.descriptorSetFrom"
                )));
            }
        }
    }
}

/// Returns whether the JSON of a message contains a string, with either spelling of the fields.
fn json_contains(message: &DynamicMessage, text: &Finder<'_>) -> Result<bool, Failure> {
    for options in [SerializeOptions::new(), SerializeOptions::new().use_proto_field_name(true)] {
        let mut json = Vec::new();
        let result = message.serialize_with_options(&mut serde_json::Serializer::new(&mut json), &options);
        result.map_err(|error| unexpected(format!("the response has no JSON form: {error}")))?;
        if text.find(&json).is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the failure of a call that the spec makes impossible.
fn invalid(problem: impl Into<String>) -> Failure {
    Failure::new(cause::OTHER, problem)
}

fn unexpected(problem: String) -> Failure {
    Failure::new(cause::UNEXPECTED_RESPONSE, problem)
}

fn malformed(error: impl std::fmt::Display) -> Failure {
    unexpected(format!("the response is malformed: {error}"))
}
