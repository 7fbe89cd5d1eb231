//! Asks a gRPC server to describe one of its services.

use std::collections::BTreeMap;

use http::{Uri, uri::PathAndQuery};
use prost::Message;
use prost_reflect::{DescriptorPool, prost_types::FileDescriptorProto};
use tonic::Code;
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, ServerReflectionResponse, server_reflection_request::MessageRequest,
    server_reflection_response::MessageResponse,
};

use super::{
    exchange::Client,
    grpc::{self, invalid},
};
use crate::recorder::Failure;
use soak_load_config::Head;

/// Methods of both versions of the protocol, which have the same messages.
const PATHS: [&str; 2] = [
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];
/// Maximum number of questions about one service.
const MAX_QUESTIONS: usize = 256;
const CURE: &str = "set grpc.descriptorSetFrom";

/// Returns the descriptors of a service. `head` has the server and the credentials.
pub(super) async fn describe(client: &Client, head: &Head, service: &str) -> Result<DescriptorPool, Failure> {
    let (mut pool, mut files) = (DescriptorPool::global(), BTreeMap::new());
    let mut missing = None::<String>;
    // Some servers send the imports of a file only on request.
    for _ in 0..MAX_QUESTIONS {
        let symbol = || MessageRequest::FileContainingSymbol(service.into());
        let question = missing.clone().map_or_else(symbol, MessageRequest::FileByFilename);
        let found = ask(client, head, question).await?.ok_or_else(|| match &missing {
            None => invalid(format!("method: the server doesn't know the service {service}; check its package")),
            Some(file) => invalid(format!("the reflection of the server lacks the file {file}; {CURE}")),
        })?;
        for bytes in found {
            let file = FileDescriptorProto::decode(bytes.as_slice()).map_err(unusable)?;
            files.insert(file.name().to_owned(), file);
        }
        let mut imports = files.values().flat_map(|file| &file.dependency);
        missing = imports.find(|name| !files.contains_key(*name) && pool.get_file_by_name(name).is_none()).cloned();
        if missing.is_none() {
            break;
        }
    }
    pool.add_file_descriptor_protos(files.into_values()).map_err(unusable)?;
    Ok(pool)
}

/// Returns the encoded files that answer a question, or `None` if the server has not found them.
async fn ask(client: &Client, head: &Head, question: MessageRequest) -> Result<Option<Vec<Vec<u8>>>, Failure> {
    let body = grpc::frame(&ServerReflectionRequest { host: String::new(), message_request: Some(question) });
    for path in PATHS {
        let build = || {
            let mut request = head.build(0, 0, body.clone());
            let mut parts = request.uri().clone().into_parts();
            parts.path_and_query = Some(PathAndQuery::from_static(path));
            *request.uri_mut() = Uri::from_parts(parts).unwrap_or_default();
            request
        };
        let reply = grpc::exchange(client, build).await?;
        match reply.status.code() {
            Code::Ok => {}
            Code::Unimplemented => continue,
            Code::NotFound => return Ok(None),
            _ => return Err(grpc::failure(&reply.status)),
        }
        let response = ServerReflectionResponse::decode(reply.message().map_err(unusable)?).map_err(unusable)?;
        let Some(MessageResponse::FileDescriptorResponse(found)) = response.message_response else { return Ok(None) };
        return Ok(Some(found.file_descriptor_proto));
    }
    Err(invalid(format!("the server has no reflection; {CURE}")))
}

fn unusable(error: impl std::fmt::Display) -> Failure {
    invalid(format!("failed to use the reflection of the server: {error}; {CURE}"))
}
