//! Protocol Buffers. A schema is a file; after its id, indexes say which of its messages is meant. Files go to the
//! registry and come from it as descriptors in base64.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::{Decode, Encode, Encoded, SerdeContext, SerdeError};
use parking_lot::RwLock;
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{
    DescriptorPool, DynamicMessage, FileDescriptor, MessageDescriptor, ReflectMessage, Value,
};

use crate::formats::{Bounded, Definition, Parsed, read_header, read_long, write_header, write_long};
use crate::protocol::SchemaType;

/// Files that every registry has, and that are no references.
const BUILT_IN: [&str; 3] = ["google/protobuf/", "google/type/", "confluent/"];
/// How many descriptors of messages are remembered with what is sent for them.
const DESCRIPTORS_MAX: usize = 1000;
const NESTING_MAX: i64 = 100;

/// A key or a value in Protobuf, with the id of its file and the place of its message before it.
///
/// `T` is a message of prost's that knows its descriptor, as `prost-reflect-build` makes them. The files that its file
/// imports are registered as references, each under its path. A record of another top-level message, by the last part of
/// its name, is refused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Protobuf<T>(pub T);

/// Any Protobuf key or value, for programs that learn schemas as they run. Reading needs a registry that gives descriptors
/// (`format=serialized`). Imports of `google/type` and `confluent` are taken from [`DescriptorPool::global`], to which the
/// application has to add them.
#[derive(Clone, Debug, PartialEq)]
pub struct DynamicProtobuf(pub DynamicMessage);

/// A registry's file, or why there is no descriptor of it: typed messages are read without.
struct File(Result<FileDescriptor, String>);

impl Parsed for File {
    const TYPE: SchemaType = SchemaType::Protobuf;

    fn parse(definition: Definition) -> Result<File, String> {
        let mut pool = DescriptorPool::new();
        let imported = definition.needs().into_iter().try_for_each(|import| {
            add_file(&mut pool, Some(&import.name), import.definition.text()).map(drop)
        });
        Ok(File(
            imported.and_then(|()| add_file(&mut pool, None, definition.text())),
        ))
    }
}

impl File {
    fn descriptor(&self) -> Result<&FileDescriptor, SerdeError> {
        let lacking = |error| SerdeError::Invalid(format!("there is no descriptor of its schema: {error}"));
        self.0.as_ref().map_err(lacking)
    }

    fn message_at(&self, mut indexes: &[u8]) -> Result<MessageDescriptor, SerdeError> {
        let lacking = || SerdeError::invalid("it names a message that its schema does not have");
        let count = read_long(&mut indexes)?;
        let mut next = || usize::try_from(read_long(&mut indexes)?).map_err(|_| lacking());
        let first = if count == 0 { 0 } else { next()? };
        let mut message = self.descriptor()?.messages().nth(first).ok_or_else(lacking)?;
        for _ in 1..count {
            let child = message.child_messages().nth(next()?);
            message = child.ok_or_else(lacking)?;
        }
        Ok(message)
    }
}

fn add_file(pool: &mut DescriptorPool, name: Option<&str>, text: &str) -> Result<FileDescriptor, String> {
    let as_text = |_| "the registry gives `.proto` text; read it as `Protobuf` of a type".to_owned();
    let mut bytes = STANDARD.decode(text.trim()).map_err(as_text)?;
    let file = FileDescriptorProto::decode(&bytes[..]).map_err(|error| error.to_string())?;
    // A registry keeps no names of files: an import has the name of its reference.
    let own = file
        .name
        .as_deref()
        .filter(|own| pool.get_file_by_name(own).is_none());
    let name = name.or(own).unwrap_or("schema of the record");
    // The last occurrence of a field counts. Encoding `file` anew would lose its custom options.
    prost::encoding::string::encode(1, &name.to_owned(), &mut bytes);
    for import in file.dependency.iter().filter(|import| is_built_in(import)) {
        if let Some(built_in) = DescriptorPool::global().get_file_by_name(import) {
            copy_file(pool, &built_in)?;
        }
    }
    if pool.get_file_by_name(name).is_none() {
        pool.decode_file_descriptor_proto(&bytes[..])
            .map_err(|error| error.to_string())?;
    }
    pool.get_file_by_name(name)
        .ok_or_else(|| format!("`{name}` is missing"))
}

pub(crate) fn copy_file(pool: &mut DescriptorPool, file: &FileDescriptor) -> Result<(), String> {
    if pool.get_file_by_name(file.name()).is_some() {
        return Ok(());
    }
    file.dependencies()
        .try_for_each(|import| copy_file(pool, &import))?;
    pool.decode_file_descriptor_proto(&file.encode_to_vec()[..])
        .map_err(|error| error.to_string())
}

fn is_built_in(path: &str) -> bool {
    BUILT_IN.iter().any(|folder| path.starts_with(folder))
}

/// What is sent for a message.
struct Own {
    /// Held, so that its address is not given to another.
    descriptor: MessageDescriptor,
    definition: Definition,
    indexes: Vec<u8>,
}

fn own(descriptor: MessageDescriptor) -> Result<Arc<Own>, SerdeError> {
    static ALL: LazyLock<RwLock<Bounded<usize, Arc<Own>>>> = LazyLock::new(RwLock::default);
    let address = std::ptr::from_ref(descriptor.descriptor_proto()).addr();
    if let Some(known) = ALL.read().get(&address) {
        return Ok(known.clone());
    }
    let definition = define(&descriptor.parent_file(), &mut HashMap::new())?;
    let own = Arc::new(Own {
        indexes: indexes_of(&descriptor),
        descriptor,
        definition,
    });
    ALL.write().insert(address, own.clone(), DESCRIPTORS_MAX);
    Ok(own)
}

fn define(file: &FileDescriptor, known: &mut HashMap<String, Definition>) -> Result<Definition, SerdeError> {
    if let Some(known) = known.get(file.name()) {
        return Ok(known.clone());
    }
    let of_files = FileDescriptorProto::default().descriptor();
    let mut plain =
        DynamicMessage::decode(of_files, &file.encode_to_vec()[..]).map_err(SerdeError::invalid)?;
    plain.clear_field_by_name("source_code_info");
    forget_json_names(&mut plain);
    let mut definition = Definition::new(STANDARD.encode(plain.encode_to_vec()));
    for import in file.dependencies().filter(|import| !is_built_in(import.name())) {
        definition = definition.with_reference(import.name(), import.name(), define(&import, known)?);
    }
    known.insert(file.name().to_owned(), definition.clone());
    Ok(definition)
}

/// Takes out the names for JSON that the compiler derived. The descriptors of Java and Python have none, and a registry
/// would take the same file with them for another.
pub(crate) fn forget_json_names(part: &mut DynamicMessage) {
    let text = |field| Some(part.get_field_by_name(field)?.as_str()?.to_owned());
    if let (Some(name), Some(json_name)) = (text("name"), text("json_name")) {
        let mut words = name.split('_');
        let mut derived = words.next().unwrap_or_default().to_owned();
        for mut letters in words.map(str::chars) {
            derived.extend(letters.next().map(|first| first.to_ascii_uppercase()));
            derived.extend(letters);
        }
        if derived == json_name {
            part.clear_field_by_name("json_name");
        }
    }
    for list in ["message_type", "nested_type", "field", "extension"] {
        let parts = part.get_field_by_name_mut(list).and_then(Value::as_list_mut);
        parts
            .into_iter()
            .flatten()
            .filter_map(Value::as_message_mut)
            .for_each(forget_json_names);
    }
}

/// Their number, then the place of each enclosing message and of this one. The first of a file is a single zero.
pub(crate) fn indexes_of(message: &MessageDescriptor) -> Vec<u8> {
    // The path has the number of a field before each index.
    let indexes: Vec<i32> = message.path().iter().skip(1).step_by(2).copied().collect();
    if indexes == [0] {
        return vec![0];
    }
    let mut bytes = Vec::new();
    write_long(indexes.len() as i64, &mut bytes);
    for index in indexes {
        write_long(index.into(), &mut bytes);
    }
    bytes
}

/// The indexes, and the message after them.
fn split_indexes(payload: &[u8]) -> Result<(&[u8], &[u8]), SerdeError> {
    let mut rest = payload;
    let count @ 0..=NESTING_MAX = read_long(&mut rest)? else {
        return Err(SerdeError::invalid(
            "it does not say which message of its schema it is",
        ));
    };
    for _ in 0..count {
        read_long(&mut rest)?;
    }
    Ok(payload.split_at(payload.len() - rest.len()))
}

fn write(
    message: &impl ReflectMessage,
    context: &SerdeContext<'_>,
    out: &mut Vec<u8>,
) -> Result<Encoded, SerdeError> {
    let own = own(message.descriptor())?;
    let name = own.descriptor.full_name();
    match write_header::<File>(context, &own.definition, Some(name), out)? {
        None => out.extend_from_slice(&own.indexes),
        Some(latest) => {
            let there = latest.descriptor()?;
            let found = there
                .parent_pool()
                .get_message_by_name(name)
                .filter(|it| it.parent_file() == *there);
            let lacking = || SerdeError::Invalid(format!("the latest schema of its subject has no `{name}`"));
            out.extend(indexes_of(&found.ok_or_else(lacking)?));
        }
    }
    message.encode(out).map_err(SerdeError::invalid)?;
    Ok(Encoded::Present)
}

impl<T: ReflectMessage> Encode for Protobuf<T> {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        write(&self.0, context, out)
    }
}

impl<T: ReflectMessage + Default> Decode for Protobuf<T> {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Protobuf<T>, SerdeError> {
        let (file, payload) = read_header::<File>(context, bytes)?;
        let (indexes, payload) = split_indexes(payload)?;
        let mut message = T::default();
        // Writers differ in whether the entries of maps count among nested messages, so those are not judged.
        if file.0.is_ok() && matches!(indexes, [0] | [2, ..]) {
            let (written, wanted) = (file.message_at(indexes)?, message.descriptor());
            if written.name() != wanted.name() {
                let (written, wanted) = (written.full_name(), wanted.full_name());
                return Err(SerdeError::Invalid(format!(
                    "it is a `{written}`, and not a `{wanted}`"
                )));
            }
        }
        message.merge(payload).map_err(SerdeError::invalid)?;
        Ok(Protobuf(message))
    }
}

impl Encode for DynamicProtobuf {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        write(&self.0, context, out)
    }
}

impl Decode for DynamicProtobuf {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<DynamicProtobuf, SerdeError> {
        let (file, payload) = read_header::<File>(context, bytes)?;
        let (indexes, payload) = split_indexes(payload)?;
        let read = DynamicMessage::decode(file.message_at(indexes)?, payload);
        read.map(DynamicProtobuf).map_err(SerdeError::invalid)
    }
}
