//! Protobuf's messages as the JSON of proto3, with the fields that have their default.

mod built_in;
mod file;
mod lenient;
mod linker;
mod names;
mod tokens;
mod wire;

use prost::Message;
use prost_reflect::prost_types::Any;
use prost_reflect::{
    Cardinality, DynamicMessage, FileDescriptor, Kind, MessageDescriptor, ReflectMessage, SerializeOptions,
    Value as Datum,
};
use serde_json::Value;

use super::row::{Cells, Column};
use super::{Budget, DEPTH_MAX, too_deep};
use crate::formats::read_long;
use crate::protobuf::indexes_of;
pub use file::ProtoFile;
pub use tokens::proto_tokens;
pub use wire::guess_protobuf;

/// Takes the indexes off a payload.
pub(super) fn message_at(file: &FileDescriptor, input: &mut &[u8]) -> Result<MessageDescriptor, String> {
    let mut next = || usize::try_from(read_long(input).ok()?).ok();
    let mut find = || {
        let count = next()?;
        let mut message = file.messages().nth(if count == 0 { 0 } else { next()? })?;
        for _ in 1..count {
            let index = next()?;
            // No record is the entry of a map. An index that lands on one was counted by a writer that leaves them out
            // where the schema has them, or the other way round.
            let own: Vec<_> = message
                .child_messages()
                .filter(|child| !child.is_map_entry())
                .collect();
            let counted = message.child_messages().nth(index)?;
            message = match (counted.is_map_entry(), &own[..]) {
                (false, _) => counted,
                (true, [only]) => only.clone(),
                (true, _) => own.get(index)?.clone(),
            };
        }
        Some(message)
    };
    find().ok_or_else(|| "the message index does not exist in the schema".to_owned())
}

pub(super) fn decode(
    file: &FileDescriptor,
    mut input: &[u8],
    style: super::Style,
) -> Result<Vec<u8>, String> {
    let mut budget = Budget::for_input(input.len());
    let message = read(message_at(file, &mut input)?, input, &mut budget, 0)?;
    let options = SerializeOptions::new()
        .skip_default_fields(false)
        .stringify_64_bit_integers(style != super::Style::Numbers);
    let mut json = Vec::new();

    let written = message.serialize_with_options(&mut serde_json::Serializer::new(&mut json), &options);
    written
        .map(|()| json)
        .map_err(|error| format!("cannot convert to JSON: {error}"))
}

/// A message that is known to stay in bounds with all that its `Any`s hold, which are unpacked anew when it is shown.
fn read(
    of: MessageDescriptor,
    bytes: &[u8],
    budget: &mut Budget,
    depth: usize,
) -> Result<DynamicMessage, String> {
    wire::weigh(&of, bytes, budget, depth)?;
    let message = DynamicMessage::decode(of, bytes).map_err(|error| error.to_string())?;
    visit(&message, depth, &mut |part, depth| {
        let of = part.descriptor();
        if of.full_name() != "google.protobuf.Any" {
            return Ok(());
        }
        let any: Any = part.transcode_to().map_err(|error| error.to_string())?;
        let name = any.type_url.rsplit('/').next().unwrap_or_default();
        let packed = of.parent_pool().get_message_by_name(name);
        let packed =
            packed.ok_or_else(|| format!("an Any field holds `{name}`, which the schema does not import"))?;
        read(packed, &any.value, budget, depth + 1).map(drop)
    })?;
    Ok(message)
}

type Visitor<'a> = dyn FnMut(&DynamicMessage, usize) -> Result<(), String> + 'a;

fn visit(message: &DynamicMessage, depth: usize, each: &mut Visitor<'_>) -> Result<(), String> {
    fn within(value: &Datum, depth: usize, each: &mut Visitor<'_>) -> Result<(), String> {
        match value {
            Datum::Message(message) => visit(message, depth, each),
            Datum::List(items) => items.iter().try_for_each(|item| within(item, depth, each)),
            Datum::Map(entries) => entries.values().try_for_each(|entry| within(entry, depth, each)),
            _ => Ok(()),
        }
    }
    if depth > DEPTH_MAX {
        return Err(too_deep());
    }
    each(message, depth)?;
    let fields = message.fields().map(|(_, value)| value);
    fields
        .chain(message.extensions().map(|(_, value)| value))
        .try_for_each(|value| within(value, depth + 1, each))
}

fn message_named(file: &FileDescriptor, name: Option<&str>) -> Result<MessageDescriptor, String> {
    let Some(name) = name
        .map(|name| name.trim_start_matches('.'))
        .filter(|name| !name.is_empty())
    else {
        return file
            .messages()
            .next()
            .ok_or_else(|| "the schema defines no message".to_owned());
    };
    let own = |name: &str| {
        file.parent_pool()
            .get_message_by_name(name)
            .filter(|it| it.parent_file() == *file)
    };
    let found = own(name).or_else(|| own(&format!("{}.{name}", file.package_name())));
    found.ok_or_else(|| format!("the schema has no message `{name}`"))
}

/// How a column fills the field of its name.
pub(super) fn column(file: &FileDescriptor, message: Option<&str>, name: &str) -> Option<Column> {
    let message = message_named(file, message).ok()?;
    let field = message
        .get_field_by_name(name)
        .or_else(|| message.get_field_by_json_name(name))?;
    let is_text = match field.kind() {
        Kind::String | Kind::Bytes => true,
        Kind::Message(of) => {
            ["google.protobuf.StringValue", "google.protobuf.BytesValue"].contains(&of.full_name())
        }
        _ => false,
    };
    Some(Column {
        cells: if is_text && !field.is_list() {
            Cells::Text
        } else {
            Cells::Json
        },
        is_nullable: field.supports_presence(),
    })
}

pub(super) fn encode(
    file: &FileDescriptor,
    value: &Value,
    name: Option<&str>,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let of = message_named(file, name)?;
    out.extend(indexes_of(&of));
    let message =
        DynamicMessage::deserialize(of, value).map_err(|error| format!("schema violation: {error}"))?;
    let mut budget = Budget(Budget::MOST);
    visit(&message, 0, &mut |part, _| {
        let of = part.descriptor();
        budget.spend(of.fields().len())?;
        let lacking = of
            .fields()
            .find(|field| field.cardinality() == Cardinality::Required && !part.has_field(field));
        lacking.map_or(Ok(()), |field| {
            Err(format!("schema violation: `{}` is required", field.full_name()))
        })
    })?;
    message.encode(out).map_err(|error| error.to_string())
}
