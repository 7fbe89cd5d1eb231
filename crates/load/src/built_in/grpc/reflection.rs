//! Asks a gRPC server for the files that describe a service or a type.

use std::collections::BTreeSet;

use http::{StatusCode, Uri, uri::PathAndQuery};
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use tonic::Code;
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, ServerReflectionResponse, server_reflection_request::MessageRequest,
    server_reflection_response::MessageResponse,
};

use super::{catalog::Catalog, invalid, wire};
use crate::{built_in::exchange::Client, recorder::Failure};
use soak_analysis::load::cause;
use soak_load_config::Head;

/// Methods of both versions of the protocol, which have the same messages.
const PATHS: [&str; 2] = [
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];
/// Maximum number of questions in one conversation.
const MAX_QUESTIONS: usize = 1024;
const FIX: &str = "set grpc.descriptorSetFrom";

/// Conversation with the reflection of a server.
pub(super) struct Reflection<'a> {
    client: &'a Client,
    /// Server and credentials.
    head: &'a Head,
    /// Version that has responded.
    path: Option<&'static str>,
    questions: usize,
    asked_files: BTreeSet<String>,
}

enum Response {
    /// Encoded files. The list is empty if the server has not found the name.
    Files(Vec<Vec<u8>>),
    /// The server lacks this version of the protocol.
    Unimplemented,
}

impl<'a> Reflection<'a> {
    pub const fn new(client: &'a Client, head: &'a Head) -> Self {
        Self { client, head, path: None, questions: 0, asked_files: BTreeSet::new() }
    }

    /// Adds the file with a symbol and its imports to a catalog, as far as the server has them.
    pub async fn fetch(&mut self, symbol: &str, catalog: &mut Catalog) -> Result<(), Failure> {
        let mut question = MessageRequest::FileContainingSymbol(symbol.into());
        loop {
            for bytes in self.ask(question).await? {
                catalog.add(FileDescriptorProto::decode(bytes.as_slice()).map_err(unusable)?);
            }
            // Some servers send imports only on request. Others lack the imports that only define options, which no call needs.
            let Some(file) = catalog.missing_files().find(|file| !self.asked_files.contains(*file)) else {
                return Ok(());
            };
            self.asked_files.insert(file.clone());
            question = MessageRequest::FileByFilename(file.clone());
        }
    }

    async fn ask(&mut self, question: MessageRequest) -> Result<Vec<Vec<u8>>, Failure> {
        self.questions += 1;
        if self.questions > MAX_QUESTIONS {
            return Err(unusable(format!("the method needs more than {MAX_QUESTIONS} files")));
        }
        let request = ServerReflectionRequest { host: String::new(), message_request: Some(question) };
        let mut first_failure = None;
        for path in PATHS {
            if self.path.is_some_and(|known| known != path) {
                continue;
            }
            match self.ask_version(path, &request).await {
                Ok(Response::Files(files)) => {
                    self.path = Some(path);
                    return Ok(files);
                }
                Ok(Response::Unimplemented) => {}
                // A proxy that only knows the other version can also deny or reset the request.
                Err(failure) => first_failure = first_failure.or(Some(failure)),
            }
        }
        Err(first_failure.unwrap_or_else(|| invalid(format!("the server has no reflection; {FIX}"))))
    }

    async fn ask_version(&self, path: &'static str, request: &ServerReflectionRequest) -> Result<Response, Failure> {
        let body = wire::frame(request);
        let build = || {
            let mut request = self.head.build(0, 0, body.clone());
            let mut parts = request.uri().clone().into_parts();
            parts.path_and_query = Some(PathAndQuery::from_static(path));
            *request.uri_mut() = Uri::from_parts(parts).unwrap_or_default();
            request
        };
        let reply = match wire::exchange(self.client, build).await {
            Err(failure) if failure.cause == cause::status(StatusCode::NOT_FOUND.as_u16()) => {
                return Ok(Response::Unimplemented);
            }
            result => result?,
        };
        match reply.status.code() {
            Code::Ok => {}
            Code::Unimplemented => return Ok(Response::Unimplemented),
            Code::NotFound => return Ok(Response::Files(Vec::new())),
            _ => return Err(wire::report_status(self.client, &reply.status)),
        }
        let response = ServerReflectionResponse::decode(&*reply.message().map_err(unusable)?).map_err(unusable)?;
        match response.message_response {
            Some(MessageResponse::FileDescriptorResponse(found)) => Ok(Response::Files(found.file_descriptor_proto)),
            _ => Ok(Response::Files(Vec::new())),
        }
    }
}

/// Returns the failure for a reflection that doesn't describe the call.
pub(super) fn unusable(error: impl std::fmt::Display) -> Failure {
    invalid(format!("failed to use the reflection of the server: {error}; {FIX}"))
}
