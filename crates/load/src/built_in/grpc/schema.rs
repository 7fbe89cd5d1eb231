//! Types of the request and the response of one method. They grow by the types that appear in fields of the type `Any`.

use std::{cell::RefCell, collections::BTreeSet, fs, path::Path};

use prost::Message;
use prost_reflect::{
    DescriptorPool, MessageDescriptor,
    prost_types::{FileDescriptorSet, MethodDescriptorProto},
};
use tokio::sync::Mutex;

use super::{
    HEALTH_SERVICE,
    catalog::{Catalog, LinkError, Reference},
    invalid,
    reflection::{self, Reflection},
};
use crate::{built_in::exchange::Client, recorder::Failure};
use soak_load_config::GrpcRequest;

/// Maximum number of types in fields of the type `Any` that are looked up for one method.
const MAX_PACKED_TYPES: usize = 256;

/// Types of one method.
pub(super) struct Schema {
    types: RefCell<Types>,
    /// Concurrent calls meet a new type together, and only one of them should ask for it.
    lookup: Mutex<Lookup>,
}

struct Types {
    input: MessageDescriptor,
    output: MessageDescriptor,
}

/// State for finding more types.
struct Lookup {
    source: Source,
    catalog: Catalog,
    /// Types in the pool, starting with the input and the output.
    linked: Vec<Reference>,
    /// Types that were looked up, also those that the source lacks.
    searched: BTreeSet<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    DescriptorSet,
    Reflection,
}

impl Schema {
    /// Reads the types of a method from a descriptor set, or else from the server.
    pub async fn read(client: &Client, request: &GrpcRequest, descriptor_set: Option<&Path>) -> Result<Self, Failure> {
        let mut reflection = Reflection::new(client, &request.head);
        let mut catalog = Catalog::default();
        let mut source = Source::DescriptorSet;
        // Newer servers have more methods in this service than the built-in descriptors.
        if request.service == HEALTH_SERVICE && matches!(request.method.as_str(), "Check" | "Watch") {
            add_set(&mut catalog, tonic_health::pb::FILE_DESCRIPTOR_SET)?;
        } else if let Some(file) = descriptor_set {
            let bytes =
                fs::read(file).map_err(|_| invalid("descriptorSetFrom: the object or its key doesn't exist"))?;
            add_set(&mut catalog, &bytes)?;
        } else {
            source = Source::Reflection;
            reflection.fetch(&request.service, &mut catalog).await?;
            if !catalog.services.contains_key(&request.service) {
                let service = &request.service;
                return Err(invalid(format!(
                    "method: the server doesn't know the service {service}; check its package"
                )));
            }
        }
        let linked = find_method(&catalog, request).map_err(invalid)?;
        let mut lookup = Lookup { source, catalog, linked, searched: BTreeSet::new() };
        let types = lookup.link(&mut reflection, None).await?.map_err(|error| match (&error, source) {
            // The usual fix is not enough, because a descriptor set of the same files also has editions.
            (LinkError::Editions { .. }, _) => invalid(format!(
                "method: {error}; set grpc.descriptorSetFrom to the same messages in proto2 or proto3, or use k6"
            )),
            (_, Source::Reflection) => reflection::unusable(error),
            (_, Source::DescriptorSet) => unusable_set(error),
        })?;
        Ok(Self { types: RefCell::new(types), lookup: Mutex::new(lookup) })
    }

    pub fn input(&self) -> MessageDescriptor {
        self.types.borrow().input.clone()
    }

    pub fn output(&self) -> MessageDescriptor {
        self.types.borrow().output.clone()
    }

    /// Adds the types with some full names, as far as the source has them. Returns whether any of them can now be used.
    pub async fn learn(
        &self,
        client: &Client,
        request: &GrpcRequest,
        names: &BTreeSet<String>,
    ) -> Result<bool, Failure> {
        let mut lookup = self.lookup.lock().await;
        let mut reflection = Reflection::new(client, &request.head);
        for name in names {
            if lookup.searched.contains(name) || lookup.searched.len() == MAX_PACKED_TYPES {
                continue;
            }
            let reference = Reference { scope: String::new(), name: name.clone() };
            if let Ok(types) = lookup.link(&mut reflection, Some(&reference)).await? {
                self.types.replace(types);
                lookup.linked.push(reference);
            }
            lookup.searched.insert(name.clone());
        }
        let output = self.output();
        Ok(names.iter().any(|name| output.parent_pool().get_message_by_name(name).is_some()))
    }
}

impl Lookup {
    /// Links the known types and one more, and asks for those that are missing. The outer error is one of the server, and can pass.
    async fn link(
        &mut self,
        reflection: &mut Reflection<'_>,
        more: Option<&Reference>,
    ) -> Result<Result<Types, LinkError>, Failure> {
        let wanted: Vec<Reference> = self.linked.iter().chain(more).cloned().collect();
        let mut asked = BTreeSet::new();
        loop {
            match self.catalog.link(&wanted) {
                Ok(pool) => return Ok(self.find_types(&pool)),
                Err(LinkError::Missing { name }) if self.source == Source::Reflection && !asked.contains(&name) => {
                    reflection.fetch(&name, &mut self.catalog).await?;
                    asked.insert(name);
                }
                Err(error) => return Ok(Err(error)),
            }
        }
    }

    fn find_types(&self, pool: &DescriptorPool) -> Result<Types, LinkError> {
        let find = |reference| {
            let name = self.catalog.full_name(reference)?;
            pool.get_message_by_name(&name).ok_or(LinkError::Missing { name })
        };
        Ok(Types { input: find(&self.linked[0])?, output: find(&self.linked[1])? })
    }
}

fn add_set(catalog: &mut Catalog, bytes: &[u8]) -> Result<(), Failure> {
    for file in FileDescriptorSet::decode(bytes).map_err(unusable_set)?.file {
        catalog.add(file);
    }
    Ok(())
}

fn unusable_set(error: impl std::fmt::Display) -> Failure {
    invalid(format!("descriptorSetFrom: must be from protoc --include_imports --descriptor_set_out: {error}"))
}

/// Returns the input and the output of the method of a request.
fn find_method(catalog: &Catalog, request: &GrpcRequest) -> Result<Vec<Reference>, String> {
    let missing = |name: &str, known: Vec<&str>| format!("method: found no {name} (available: {})", known.join(", "));
    let Some(service) = catalog.services.get(&request.service) else {
        return Err(missing(&request.service, catalog.services.keys().map(String::as_str).collect()));
    };
    let Some(method) = service.method.iter().find(|method| method.name() == request.method) else {
        return Err(missing(&request.method, service.method.iter().map(MethodDescriptorProto::name).collect()));
    };
    if method.client_streaming() || method.server_streaming() {
        return Err(format!("method: must be unary, but {} has a stream; use k6", request.method));
    }
    let reference = |name: &str| Reference { scope: request.service.clone(), name: name.into() };
    Ok(vec![reference(method.input_type()), reference(method.output_type())])
}
