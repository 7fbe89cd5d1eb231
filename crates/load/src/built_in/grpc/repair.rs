//! Turns the descriptors that servers send into ones that a strict library accepts, with the same bytes on the wire.
//!
//! Most repairs are for Node.js. It has no `protoc`, and derives descriptors from its own model of the types.

use std::collections::BTreeSet;

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumOptions, FieldDescriptorProto, FieldOptions, MessageOptions,
    OneofDescriptorProto, field_descriptor_proto::Label,
};

/// Repairs a message and the types in it.
pub(super) fn message(message: &mut DescriptorProto) {
    // Node.js lists an extension among the fields of the message that declares it, and of the one that it extends.
    message.field.retain(|field| !field.name().starts_with('.'));
    message.extension.extend(message.field.extract_if(.., |field| !field.extendee().is_empty()));
    rename_map_entries(message);
    restore_field_names(message);
    message.options = Some(MessageOptions { map_entry: Some(is_map_entry(message)), ..MessageOptions::default() });
    message.reserved_range.clear();
    message.oneof_decl.iter_mut().for_each(|oneof| oneof.options = None);
    message.field.iter_mut().chain(&mut message.extension).for_each(field);
    message.enum_type.iter_mut().for_each(enumeration);
    message.nested_type.iter_mut().for_each(self::message);
}

/// Removes the parts of a field that affect neither the bytes nor the JSON, because each of them can be invalid.
pub(super) fn field(field: &mut FieldDescriptorProto) {
    field.options = field.options.take().map(|it| FieldOptions { packed: it.packed, ..FieldOptions::default() });
    field.default_value = None;
}

/// Removes the parts of an enum that affect neither the bytes nor the JSON.
pub(super) fn enumeration(enumeration: &mut EnumDescriptorProto) {
    enumeration.options = Some(EnumOptions { allow_alias: Some(true), ..EnumOptions::default() });
    enumeration.reserved_range.clear();
    enumeration.value.iter_mut().for_each(|value| value.options = None);
}

/// Returns whether a message needs the rules of proto2. Node.js declares all files as proto3.
pub(super) fn needs_proto2(message: &DescriptorProto) -> bool {
    // Node.js marks all fields of proto2 as not packed, even those that aren't lists.
    let is_marked = |field: &FieldDescriptorProto| {
        field.label() != Label::Repeated && field.options.as_ref().is_some_and(|it| it.packed == Some(false))
    };
    // `protoc` allows `user_name` next to `username`, but the library only does so in proto2.
    let names: BTreeSet<_> = message.field.iter().map(|it| it.name().replace('_', "").to_lowercase()).collect();
    names.len() < message.field.len()
        || message.field.iter().any(is_marked)
        || message.enum_type.iter().any(lacks_zero)
        || message.nested_type.iter().any(needs_proto2)
}

/// Returns whether an enum starts with another number than 0, which only proto2 allows.
pub(super) fn lacks_zero(enumeration: &EnumDescriptorProto) -> bool {
    enumeration.value.first().is_some_and(|value| value.number() != 0)
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(MessageOptions::map_entry)
}

/// Renames the entries of maps from Node.js. It calls the entry of `map<string, Item> item` just `Item`, which hides the real type.
fn rename_map_entries(message: &mut DescriptorProto) {
    for entry in message.nested_type.iter_mut().filter(|nested| is_map_entry(nested)) {
        let is_map = |field: &&mut FieldDescriptorProto| {
            field.type_name() == entry.name() && field.name().eq_ignore_ascii_case(entry.name())
        };
        if let Some(field) = message.field.iter_mut().find(is_map) {
            entry.name = Some(format!("{}_Entry", entry.name()));
            field.type_name.clone_from(&entry.name);
        }
    }
}

/// Lets a field `orderId` also have the name `order_id`. Node.js converts the names of the `.proto` file by default.
fn restore_field_names(message: &mut DescriptorProto) {
    let fields = message.field.iter().map(FieldDescriptorProto::name);
    let taken: BTreeSet<String> =
        fields.chain(message.oneof_decl.iter().map(OneofDescriptorProto::name)).map(Into::into).collect();
    for field in &mut message.field {
        if field.json_name.is_some() || field.name().contains('_') || field.name().starts_with(char::is_uppercase) {
            continue;
        }
        let mut name = String::new();
        for letter in field.name().chars() {
            if letter.is_ascii_uppercase() {
                name.push('_');
            }
            name.push(letter.to_ascii_lowercase());
        }
        if !taken.contains(&name) {
            field.json_name = field.name.replace(name);
        }
    }
}
