//! The changes to a file that Confluent's registry refuses, under its names for them. Fields are known by their numbers,
//! messages by their names without the package; what happens to enums and services does not matter.

use std::collections::{HashMap, HashSet};

use prost_reflect::{
    Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax,
};

const FAULTS_MAX: usize = 100;
/// Imported messages of one name may be held against each other in many pairs.
const STEPS_MAX: usize = 2_000_000;

/// Confluent's name, and what it means.
type Fault = (&'static str, &'static str);

const PACKAGE: Fault = (
    "PACKAGE_CHANGED",
    "The reader and the writer have different packages",
);
const MESSAGE_REMOVED: Fault = ("MESSAGE_REMOVED", "The reader is missing the writer's message");
const KIND: Fault = (
    "FIELD_KIND_CHANGED",
    "The reader and the writer have different field kinds (scalar, map or message)",
);
const SCALAR_KIND: Fault = (
    "FIELD_SCALAR_KIND_CHANGED",
    "The reader and the writer have different scalar encodings",
);
const NAMED_TYPE: Fault = (
    "FIELD_NAMED_TYPE_CHANGED",
    "The reader and the writer have different message types for the field",
);
const LABEL: Fault = (
    "FIELD_NUMERIC_LABEL_CHANGED",
    "The reader and the writer have different labels for the numeric field",
);
const REQUIRED_ADDED: Fault = (
    "REQUIRED_FIELD_ADDED",
    "The writer is missing the reader's required field",
);
const REQUIRED_REMOVED: Fault = (
    "REQUIRED_FIELD_REMOVED",
    "The reader is missing the writer's required field",
);
const MEMBER_REMOVED: Fault = (
    "ONEOF_FIELD_REMOVED",
    "The reader is missing a field of the writer's oneof",
);
const SEVERAL_MOVED: Fault = (
    "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
    "The writer has several fields outside of the reader's oneof",
);
const MOVED_TO_EXISTING: Fault = (
    "FIELD_MOVED_TO_EXISTING_ONEOF",
    "The writer can set several fields that the reader has in the oneof",
);
const TOO_LARGE: Fault = ("TOO_COMPLEX", "The schemas are too large to compare");

struct Pair {
    writer: MessageDescriptor,
    reader: MessageDescriptor,
    /// The path of the field by which an imported message was reached.
    origin: Option<String>,
}

#[derive(Default)]
struct Comparison {
    open: Vec<Pair>,
    seen: HashSet<(String, String)>,
    /// Of the pair in hand.
    origin: Option<String>,
    faults: Vec<String>,
}

pub(super) fn differences(writer: &FileDescriptor, reader: &FileDescriptor) -> Vec<String> {
    let mut comparison = Comparison::default();
    if writer.package_name() != reader.package_name() {
        comparison.report(PACKAGE, "#/");
    }
    comparison.messages(writer.messages().collect(), reader.messages().collect());
    let mut steps = 0;
    // The files' own messages come first, so that what is wrong with one is not also laid to the fields of its type.
    let mut imported = Vec::new();
    while let Some(pair) = comparison.open.pop().or_else(|| imported.pop()) {
        let Pair {
            writer,
            reader,
            origin,
        } = pair;
        if !comparison
            .seen
            .insert((writer.full_name().to_owned(), reader.full_name().to_owned()))
        {
            continue;
        }
        steps += writer.fields().len()
            + reader.fields().len()
            + writer.child_messages().len()
            + reader.child_messages().len();
        if steps > STEPS_MAX {
            comparison.report(TOO_LARGE, "#/");
            break;
        }
        comparison.origin = origin;
        let before = comparison.open.len();
        comparison.message(&writer, &reader);
        imported.extend(comparison.open.extract_if(before.., |pair| pair.origin.is_some()));
    }
    comparison.faults
}

fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

fn path_of(message: &MessageDescriptor) -> String {
    format!("#/{}", local_name(message).replace('.', "/"))
}

/// The oneof that stands behind proto3's `optional` is none.
fn oneof_of(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field
        .containing_oneof()
        .filter(|_| !field.field_descriptor_proto().proto3_optional())
}

/// The label that is written before a field, if any is.
fn label_of(field: &FieldDescriptor) -> Option<Cardinality> {
    let is_bare = field.cardinality() == Cardinality::Optional
        && !field.field_descriptor_proto().proto3_optional()
        && (field.parent_file().syntax() == Syntax::Proto3 || field.containing_oneof().is_some());
    (!is_bare).then(|| field.cardinality())
}

/// One of the scalars that read each other's bytes stands for all of them.
fn encoding(kind: Kind) -> Kind {
    match kind {
        Kind::Int32 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => Kind::Int64,
        Kind::Sint32 => Kind::Sint64,
        Kind::Sfixed32 => Kind::Fixed32,
        Kind::Sfixed64 => Kind::Fixed64,
        Kind::String => Kind::Bytes,
        other => other,
    }
}

impl Comparison {
    fn report(&mut self, fault: Fault, path: &str) {
        let origin = self.origin.take();
        for ((name, meaning), path) in [(fault, path)]
            .into_iter()
            .chain(origin.as_deref().map(|origin| (NAMED_TYPE, origin)))
        {
            if self.faults.len() < FAULTS_MAX {
                self.faults.push(format!(
                    "{{errorType:\"{name}\", description:\"{meaning} at path '{path}'\"}}"
                ));
            }
        }
    }

    fn messages(&mut self, written: Vec<MessageDescriptor>, read: Vec<MessageDescriptor>) {
        let read: HashMap<&str, &MessageDescriptor> =
            read.iter().map(|message| (message.name(), message)).collect();
        for writer in written
            .into_iter()
            .rev()
            .filter(|message| !message.is_map_entry())
        {
            match read.get(writer.name()) {
                Some(reader) => self.open.push(Pair {
                    writer,
                    reader: (*reader).clone(),
                    origin: self.origin.clone(),
                }),
                None => self.report(MESSAGE_REMOVED, &path_of(&writer)),
            }
        }
    }

    fn message(&mut self, writer: &MessageDescriptor, reader: &MessageDescriptor) {
        let path = path_of(writer);
        let path_to = |field: &FieldDescriptor| match oneof_of(field) {
            Some(oneof) => format!("{path}/{}/{}", oneof.name(), field.number()),
            None => format!("{path}/{}", field.number()),
        };
        let mut kept = HashSet::new();
        for oneof in reader.oneofs() {
            // Fields that the writer could set together must not come to exclude each other.
            let known: Vec<_> = oneof
                .fields()
                .filter_map(|field| writer.get_field(field.number()))
                .collect();
            let free = known.iter().filter(|field| oneof_of(field).is_none()).count();
            let bound: HashSet<String> = known
                .iter()
                .filter_map(oneof_of)
                .map(|it| it.name().to_owned())
                .collect();
            if free + bound.len() > 1 {
                self.report(
                    if free > 1 {
                        SEVERAL_MOVED
                    } else {
                        MOVED_TO_EXISTING
                    },
                    &format!("{path}/{}", oneof.name()),
                );
            }
            kept.insert(oneof.name().to_owned());
        }
        // A oneof may go, but only with its name and all its fields.
        let surviving = writer
            .fields()
            .filter(|field| reader.get_field(field.number()).is_some());
        kept.extend(surviving.filter_map(|field| Some(oneof_of(&field)?.name().to_owned())));
        for written in writer.fields() {
            match reader.get_field(written.number()) {
                Some(read) => self.field(&written, &read, &path_to(&read)),
                None if written.is_required() => self.report(REQUIRED_REMOVED, &path_to(&written)),
                None if oneof_of(&written).is_some_and(|oneof| kept.contains(oneof.name())) => {
                    self.report(MEMBER_REMOVED, &path_to(&written));
                }
                None => {}
            }
        }
        for read in reader
            .fields()
            .filter(|read| read.is_required() && writer.get_field(read.number()).is_none())
        {
            self.report(REQUIRED_ADDED, &path_to(&read));
        }
        self.messages(
            writer.child_messages().collect(),
            reader.child_messages().collect(),
        );
    }

    fn field(&mut self, written: &FieldDescriptor, read: &FieldDescriptor, path: &str) {
        match (written.kind(), read.kind()) {
            (Kind::Message(writer), Kind::Message(reader)) if written.is_map() && read.is_map() => {
                for part in [
                    MessageDescriptor::map_entry_key_field,
                    MessageDescriptor::map_entry_value_field,
                ] {
                    self.field(&part(&writer), &part(&reader), path);
                }
            }
            _ if written.is_map() != read.is_map() => self.report(KIND, path),
            (Kind::Message(writer), Kind::Message(reader)) if local_name(&writer) != local_name(&reader) => {
                self.report(NAMED_TYPE, path)
            }
            (Kind::Message(writer), Kind::Message(reader)) => {
                let origin = self.origin.clone().or_else(|| Some(path.to_owned()));
                self.open.push(Pair {
                    writer,
                    reader,
                    origin,
                });
            }
            (Kind::Message(_), _) | (_, Kind::Message(_)) => self.report(KIND, path),
            (writer, reader) if encoding(writer.clone()) != encoding(reader.clone()) => {
                self.report(SCALAR_KIND, path)
            }
            (Kind::String | Kind::Bytes, _) => {}
            _ if label_of(written)
                .zip(label_of(read))
                .is_some_and(|(one, other)| one != other) =>
            {
                self.report(LABEL, path)
            }
            _ => {}
        }
    }
}
