//! Types and services from files of descriptors, found by their own names.
//!
//! The names and imports of files are not reliable. Node.js sends one file for each package, with its own well-known types and without
//! imports. Go can register a file under another name than its importers use. So the catalog splits the files into their definitions,
//! and links only those that a call needs.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use prost_reflect::{
    DescriptorError, DescriptorPool,
    prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto, ServiceDescriptorProto},
};

use super::repair;

/// Definitions of all files so far. Of two definitions with one name, the first one counts.
#[derive(Default)]
pub(super) struct Catalog {
    /// Services by their full names.
    pub services: BTreeMap<String, ServiceDescriptorProto>,
    /// Top-level definitions by their full names.
    definitions: BTreeMap<String, Definition>,
    /// Name of the definition that contains each message and enum.
    owners: BTreeMap<String, String>,
    files: BTreeSet<String>,
    imports: BTreeSet<String>,
}

/// Top-level message, enum or extension.
struct Definition {
    /// File with nothing but this definition, and with its name.
    file: FileDescriptorProto,
    /// Name of the file that it comes from.
    source: String,
    /// Messages that it extends.
    extended: Vec<Reference>,
}

/// Name of a type as a descriptor writes it.
#[derive(Clone)]
pub(super) struct Reference {
    /// Full name of the place from which a relative name is searched.
    pub scope: String,
    pub name: String,
}

/// Type that a reference means.
struct Resolved {
    full_name: String,
    /// File in the pool that defines it.
    file: String,
    is_well_known: bool,
}

/// Reason why types can't be used.
pub(super) enum LinkError {
    Missing { name: String },
    Editions { file: String },
    Invalid(DescriptorError),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Extensions {
    Keep,
    Omit,
}

impl Catalog {
    pub fn add(&mut self, file: FileDescriptorProto) {
        self.files.insert(file.name().into());
        let (package, source) = (file.package().to_owned(), file.name().to_owned());
        let well_known = DescriptorPool::global();
        self.imports.extend(file.dependency.into_iter().filter(|name| well_known.get_file_by_name(name).is_none()));
        for service in file.service {
            self.services.entry(join(&package, service.name())).or_insert(service);
        }
        let alone = |name: &str, needs_proto2: bool| FileDescriptorProto {
            name: Some(join(&package, name)),
            package: file.package.clone(),
            syntax: file.syntax.clone().filter(|it| !(it.is_empty() || needs_proto2 && it == "proto3")),
            ..FileDescriptorProto::default()
        };
        for mut message in file.message_type {
            repair::message(&mut message);
            let file = alone(message.name(), repair::needs_proto2(&message));
            self.define(FileDescriptorProto { message_type: vec![message], ..file }, &source);
        }
        for mut enumeration in file.enum_type {
            repair::enumeration(&mut enumeration);
            let file = alone(enumeration.name(), repair::lacks_zero(&enumeration));
            self.define(FileDescriptorProto { enum_type: vec![enumeration], ..file }, &source);
        }
        for mut extension in file.extension {
            repair::field(&mut extension);
            let file = alone(extension.name(), false);
            self.define(FileDescriptorProto { extension: vec![extension], ..file }, &source);
        }
    }

    fn define(&mut self, mut file: FileDescriptorProto, source: &str) {
        let name = file.name().to_owned();
        if self.definitions.contains_key(&name) {
            return;
        }
        let mut types: Vec<String> = file.enum_type.iter().map(|it| join(file.package(), it.name())).collect();
        let extended_by = |scope: &str, extensions: &[FieldDescriptorProto]| -> Vec<Reference> {
            extensions.iter().map(|it| Reference { scope: scope.into(), name: it.extendee().into() }).collect()
        };
        let mut extended = extended_by(file.package(), &file.extension);
        let package = file.package().to_owned();
        visit_messages(&package, &mut file.message_type, &mut |full_name, message| {
            types.push(full_name.into());
            types.extend(message.enum_type.iter().map(|it| join(full_name, it.name())));
            extended.extend(extended_by(full_name, &message.extension));
        });
        self.owners.extend(types.into_iter().map(|it| (it, name.clone())));
        self.definitions.insert(name, Definition { file, source: source.into(), extended });
    }

    /// Returns the imports that were not added.
    pub fn missing_files(&self) -> impl Iterator<Item = &String> {
        self.imports.difference(&self.files)
    }

    /// Returns the full name of a type.
    pub fn full_name(&self, reference: &Reference) -> Result<String, LinkError> {
        Ok(self.resolve(&reference.scope, &reference.name)?.full_name)
    }

    /// Returns a pool with some types, all that they use, and the well-known types.
    pub fn link(&self, types: &[Reference]) -> Result<DescriptorPool, LinkError> {
        let mut roots = Vec::new();
        for reference in types {
            let resolved = self.resolve(&reference.scope, &reference.name)?;
            if !resolved.is_well_known {
                roots.push(resolved.file);
            }
        }
        let pool = self.build(roots.clone(), Extensions::Omit)?;
        let is_used = |it: &Reference| {
            let resolved = self.resolve(&it.scope, &it.name);
            resolved.is_ok_and(|it| !it.is_well_known && pool.get_message_by_name(&it.full_name).is_some())
        };
        let extending = self.definitions.iter().filter(|(_, definition)| definition.extended.iter().any(is_used));
        let extending: Vec<String> = extending.map(|(name, _)| name.clone()).collect();
        if extending.is_empty() {
            return Ok(pool);
        }
        // Most calls work without extensions, so one that can't be linked must not prevent them.
        Ok(self.build([roots, extending].concat(), Extensions::Keep).unwrap_or(pool))
    }

    fn build(&self, mut wanted: Vec<String>, extensions: Extensions) -> Result<DescriptorPool, LinkError> {
        let mut files = BTreeMap::new();
        while let Some(name) = wanted.pop() {
            // The pool already has the files of the well-known types.
            let Some(definition) = self.definitions.get(&name) else { continue };
            if files.contains_key(&name) {
                continue;
            }
            let file = self.link_definition(definition, extensions)?;
            wanted.extend(file.dependency.iter().cloned());
            files.insert(name, file);
        }
        let mut pool = DescriptorPool::global();
        pool.add_file_descriptor_protos(files.into_values()).map_err(LinkError::Invalid)?;
        Ok(pool)
    }

    /// Returns the file of a definition, with full names for all types and with their files as imports.
    fn link_definition(
        &self,
        definition: &Definition,
        extensions: Extensions,
    ) -> Result<FileDescriptorProto, LinkError> {
        let mut file = definition.file.clone();
        if file.syntax() == "editions" {
            return Err(LinkError::Editions { file: definition.source.clone() });
        }
        let (mut imports, mut error) = (BTreeSet::new(), None);
        let mut link_fields = |scope: &str, fields: &mut [FieldDescriptorProto]| {
            let names = fields.iter_mut().flat_map(|field| [&mut field.type_name, &mut field.extendee]);
            for name in names.flatten().filter(|name| !name.is_empty()) {
                match self.resolve(scope, name) {
                    Ok(resolved) => {
                        *name = format!(".{}", resolved.full_name);
                        imports.insert(resolved.file);
                    }
                    Err(missing) => error = Some(missing),
                }
            }
        };
        let package = file.package().to_owned();
        link_fields(&package, &mut file.extension);
        visit_messages(&package, &mut file.message_type, &mut |full_name, message| {
            if extensions == Extensions::Omit {
                message.extension.clear();
            }
            link_fields(full_name, &mut message.field);
            link_fields(full_name, &mut message.extension);
        });
        imports.remove(file.name());
        file.dependency = imports.into_iter().collect();
        error.map_or(Ok(file), Err)
    }

    /// Finds a type. A name without a leading dot is searched from the innermost scope outward.
    fn resolve(&self, mut scope: &str, name: &str) -> Result<Resolved, LinkError> {
        if name.starts_with('.') {
            scope = "";
        }
        let name = name.trim_start_matches('.');
        let well_known = DescriptorPool::global();
        loop {
            let full_name = join(scope, name);
            // Only the library's own well-known types are sure to fit their special forms in JSON.
            let file = well_known.get_message_by_name(&full_name).map(|it| it.parent_file());
            if let Some(file) = file.or_else(|| well_known.get_enum_by_name(&full_name).map(|it| it.parent_file())) {
                return Ok(Resolved { full_name, file: file.name().into(), is_well_known: true });
            }
            if let Some(owner) = self.owners.get(&full_name) {
                return Ok(Resolved { full_name, file: owner.clone(), is_well_known: false });
            }
            if scope.is_empty() {
                return Err(LinkError::Missing { name: name.into() });
            }
            scope = scope.rsplit_once('.').map_or("", |(outer, _)| outer);
        }
    }
}

impl fmt::Display for LinkError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing { name } => write!(formatter, "the type {name} is missing"),
            Self::Editions { file } => write!(formatter, "{file} uses Protobuf editions, which are not supported"),
            Self::Invalid(error) => error.fmt(formatter),
        }
    }
}

fn join(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.into() } else { format!("{scope}.{name}") }
}

/// Passes each message and each nested one to `visit`, with its full name.
fn visit_messages(scope: &str, messages: &mut [DescriptorProto], visit: &mut impl FnMut(&str, &mut DescriptorProto)) {
    for message in messages {
        let full_name = join(scope, message.name());
        visit(&full_name, message);
        visit_messages(&full_name, &mut message.nested_type, visit);
    }
}
