//! A Protobuf file from its text or its descriptor, linked with what it imports.
//!
//! The library that links trusts its input: it is given no cycle, no public import, no entry of a map that is none, and
//! no option that it would have to interpret.

use std::collections::{BTreeSet, HashMap};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_PAD_INDIFFERENT;
use prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumOptions, FieldDescriptorProto, FieldOptions,
    FileDescriptorProto, MessageOptions, UninterpretedOption,
};
use prost_reflect::{DescriptorPool, DynamicMessage, FileDescriptor, MessageDescriptor, ReflectMessage};

use super::tokens::{NESTING_MAX, screened};
use super::{built_in, wire};
use crate::dynamic::{Budget, NAME_BYTES_MAX, Resolved};
use crate::protobuf::{copy_file, forget_json_names};

use super::lenient::excuse;

/// How long a chain of imports may be.
const CHAIN_MAX: usize = 64;
/// Each field and each value of an enum is held against each range.
const RANGES_MAX: usize = 1000;
/// About what linking takes for each thing that has a name.
const DEFINITION_BYTES: usize = 1000;

/// A valid Protobuf file.
#[derive(Debug)]
pub struct ProtoFile {
    /// As it was written. Of a text, the options are uninterpreted, and the entries of `map<..>` come after the other nested
    /// messages, as Java's serializers count them. An option that is a list has the aggregate value `= [..]`.
    pub written: FileDescriptorProto,
    /// The same with its types resolved, and with no options but those that change the bytes of a message.
    pub linked: FileDescriptor,
    /// The descriptor, if it came as one.
    bytes: Option<Vec<u8>>,
    /// About the memory of what is linked.
    pub(in crate::dynamic) weight: usize,
}

impl ProtoFile {
    /// Parses a text or a descriptor in base64, and those of the imports that it needs.
    pub fn new(resolved: &Resolved) -> Result<ProtoFile, String> {
        ProtoFile::read(resolved, |_| {})
    }

    /// The same for a file that is registered already: other registries take some that no compiler would.
    pub fn stored(resolved: &Resolved) -> Result<ProtoFile, String> {
        ProtoFile::read(resolved, excuse)
    }

    fn read(resolved: &Resolved, prepare: fn(&mut FileDescriptorProto)) -> Result<ProtoFile, String> {
        resolved.check_size()?;
        let mut linker = Linker {
            texts: resolved
                .imports
                .iter()
                .map(|(name, text)| (name.as_str(), text.as_str()))
                .collect(),
            pool: DescriptorPool::new(),
            exported: HashMap::new(),
            budget: Budget(Budget::MOST),
        };
        // A registry keeps no names of files, and calls them all so.
        let mut name = "default".to_owned();
        while linker.texts.contains_key(name.as_str()) {
            name.push('_');
        }
        let (written, bytes) = parse(&name, &resolved.text)?;
        let mut file = written.clone();
        prepare(&mut file);
        linker.link(&name, file, 0)?;
        let linked = linker
            .pool
            .get_file_by_name(&name)
            .ok_or("the schema cannot be linked")?;
        Ok(ProtoFile {
            written,
            linked,
            bytes,
            weight: Budget::MOST - linker.budget.0 + resolved.texts().map(String::len).sum::<usize>(),
        })
    }

    /// The type of descriptors that knows the options which this file and its imports declare.
    pub fn descriptor_type(&self) -> MessageDescriptor {
        let file = self
            .linked
            .parent_pool()
            .get_file_by_name("google/protobuf/descriptor.proto");
        let own = file.and_then(|file| file.messages().find(|it| it.name() == "FileDescriptorProto"));
        own.unwrap_or_else(|| FileDescriptorProto::default().descriptor())
    }

    /// The descriptor that it came as, if so: with its custom options, and without the names for JSON that were derived.
    pub fn descriptor(&self) -> Result<Option<DynamicMessage>, String> {
        let Some(bytes) = &self.bytes else {
            return Ok(None);
        };
        let mut whole = super::read(self.descriptor_type(), bytes, &mut Budget(Budget::MOST), 0)?;
        forget_json_names(&mut whole);
        Ok(Some(whole))
    }
}

fn parse(name: &str, text: &str) -> Result<(FileDescriptorProto, Option<Vec<u8>>), String> {
    if let Some(bytes) = STANDARD_PAD_INDIFFERENT
        .decode(text.trim())
        .ok()
        .filter(|bytes| !bytes.is_empty())
    {
        let neither = |error| format!("the schema is neither `.proto` text nor a descriptor: {error}");
        let of = FileDescriptorProto::default().descriptor();
        wire::weigh(&of, &bytes, &mut Budget(Budget::MOST), 0).map_err(neither)?;
        let mut file = FileDescriptorProto::decode(&bytes[..]).map_err(|error| neither(error.to_string()))?;
        file.source_code_info = None;
        return Ok((file, Some(bytes)));
    }
    let text = screened(text)?;
    let mut file = protox_parse::parse(name, &text).map_err(|error| {
        let before = text.bytes().take(error.span().map_or(0, |span| span.start));
        format!(
            "line {}: {error}",
            before.filter(|byte| *byte == b'\n').count() + 1
        )
    })?;
    // The parser forgets a `syntax` that says what holds without it.
    let places = file.source_code_info.take().unwrap_or_default().location;
    if places.iter().any(|place| place.path == [12]) {
        file.syntax.get_or_insert_with(|| "proto2".to_owned());
    }
    file.message_type.iter_mut().for_each(put_entries_last);
    Ok((file, None))
}

fn put_entries_last(message: &mut DescriptorProto) {
    message
        .nested_type
        .sort_by_key(|nested| nested.options.as_ref().is_some_and(MessageOptions::map_entry));
    message.nested_type.iter_mut().for_each(put_entries_last);
}

struct Linker<'a> {
    texts: HashMap<&'a str, &'a str>,
    pool: DescriptorPool,
    /// What each file imports publicly, directly or not; nothing while it is being linked.
    exported: HashMap<String, Option<BTreeSet<String>>>,
    budget: Budget,
}

impl Linker<'_> {
    /// Gives the files that importing this one makes visible beside it.
    fn import(&mut self, name: &str, depth: usize) -> Result<BTreeSet<String>, String> {
        if let Some(known) = self.exported.get(name) {
            return known.clone().ok_or_else(|| format!("`{name}` imports itself"));
        }
        let known = name
            .starts_with("google/protobuf/")
            .then(|| DescriptorPool::global().get_file_by_name(name));
        if let Some(file) = known.flatten() {
            return copy_file(&mut self.pool, &file).map(|()| BTreeSet::new());
        }
        if depth > CHAIN_MAX {
            return Err(format!("the imports go deeper than {CHAIN_MAX}"));
        }
        let built_in = built_in::text(name);
        let text = self.texts.get(name).copied().or(built_in.as_deref());
        let text = text.ok_or_else(|| format!("the import `{name}` is not among the references"))?;
        let (mut file, _) = parse(name, text).map_err(|error| format!("`{name}`: {error}"))?;
        excuse(&mut file);
        self.link(name, file, depth)
    }

    fn link(
        &mut self,
        name: &str,
        mut file: FileDescriptorProto,
        depth: usize,
    ) -> Result<BTreeSet<String>, String> {
        self.exported.insert(name.to_owned(), None);
        self.strip_file(&mut file)?;
        let public: BTreeSet<i32> = std::mem::take(&mut file.public_dependency).into_iter().collect();
        let (mut visible, mut exported) = (BTreeSet::new(), BTreeSet::new());
        for (index, import) in (0..).zip(&file.dependency) {
            let mut brought = self.import(import, depth + 1)?;
            brought.insert(import.clone());
            self.budget
                .spend(brought.iter().map(|name| 100 + 2 * name.len()).sum())?;
            if public.contains(&index) {
                exported.extend(brought.iter().cloned());
            }
            visible.extend(brought);
        }
        file.dependency = visible.into_iter().collect();
        file.weak_dependency.clear();
        file.name = Some(name.to_owned());
        self.pool
            .add_file_descriptor_proto(file)
            .map_err(|error| error.to_string())?;
        self.exported.insert(name.to_owned(), Some(exported.clone()));
        Ok(exported)
    }

    /// Pays for a name, and gives its full length.
    fn define(&mut self, scope: usize, name: &str) -> Result<usize, String> {
        let length = scope + 1 + name.len();
        if length > NAME_BYTES_MAX {
            return Err(format!("a name is longer than {NAME_BYTES_MAX} bytes"));
        }
        self.budget.spend(DEFINITION_BYTES + 4 * length).map(|()| length)
    }

    fn strip_file(&mut self, file: &mut FileDescriptorProto) -> Result<(), String> {
        let scope = self.define(0, file.package())?;
        file.options = None;
        for service in &mut file.service {
            let scope = self.define(scope, service.name())?;
            service.options = None;
            for method in &mut service.method {
                self.define(scope, method.name())?;
                method.options = None;
            }
        }
        file.extension
            .iter_mut()
            .try_for_each(|field| self.strip_field(field, scope))?;
        file.enum_type
            .iter_mut()
            .try_for_each(|it| self.strip_enum(it, scope))?;
        file.message_type
            .iter_mut()
            .try_for_each(|it| self.strip_message(it, scope, 1))
    }

    fn strip_message(
        &mut self,
        message: &mut DescriptorProto,
        scope: usize,
        depth: usize,
    ) -> Result<(), String> {
        let scope = self.define(scope, message.name())?;
        if depth > NESTING_MAX + 1
            || message.reserved_range.len() + message.extension_range.len() > RANGES_MAX
        {
            return Err(format!(
                "a message nests deeper than {NESTING_MAX}, or has more than {RANGES_MAX} ranges"
            ));
        }
        message.options = message.options.take().map(|all| MessageOptions {
            map_entry: all.map_entry.or(flag(&all.uninterpreted_option, "map_entry")),
            ..MessageOptions::default()
        });
        if message.options.as_ref().is_some_and(MessageOptions::map_entry) && !is_entry(message) {
            return Err(format!(
                "`{}` is no entry of a map: that has a scalar key 1 and a value 2",
                message.name()
            ));
        }
        message
            .extension_range
            .iter_mut()
            .for_each(|range| range.options = None);
        for oneof in &mut message.oneof_decl {
            self.define(scope, oneof.name())?;
            oneof.options = None;
        }
        message
            .field
            .iter_mut()
            .chain(&mut message.extension)
            .try_for_each(|field| self.strip_field(field, scope))?;
        message
            .enum_type
            .iter_mut()
            .try_for_each(|it| self.strip_enum(it, scope))?;
        message
            .nested_type
            .iter_mut()
            .try_for_each(|it| self.strip_message(it, scope, depth + 1))
    }

    fn strip_field(&mut self, field: &mut FieldDescriptorProto, scope: usize) -> Result<(), String> {
        self.define(scope, field.name())?;
        if field
            .type_name()
            .len()
            .max(field.extendee().len())
            .max(field.json_name().len())
            > NAME_BYTES_MAX
        {
            return Err(format!("a name is longer than {NAME_BYTES_MAX} bytes"));
        }
        field.options = field.options.take().map(|all| FieldOptions {
            packed: all.packed.or(flag(&all.uninterpreted_option, "packed")),
            ..FieldOptions::default()
        });
        Ok(())
    }

    fn strip_enum(&mut self, of: &mut EnumDescriptorProto, scope: usize) -> Result<(), String> {
        self.define(scope, of.name())?;
        if of.value.is_empty() || of.reserved_range.len() > RANGES_MAX {
            return Err(format!(
                "the enum `{}` has no value, or more than {RANGES_MAX} ranges",
                of.name()
            ));
        }
        of.options = of.options.take().map(|all| EnumOptions {
            allow_alias: all.allow_alias.or(flag(&all.uninterpreted_option, "allow_alias")),
            ..EnumOptions::default()
        });
        for value in &mut of.value {
            self.define(scope, value.name())?;
            value.options = None;
        }
        Ok(())
    }
}

fn flag(options: &[UninterpretedOption], name: &str) -> Option<bool> {
    let is_meant = |option: &&UninterpretedOption| matches!(&option.name[..], [only] if !only.is_extension && only.name_part == name);
    options.iter().find(is_meant)?.identifier_value().parse().ok()
}

fn is_entry(message: &DescriptorProto) -> bool {
    let [key, value] = &message.field[..] else {
        return false;
    };
    let is_key = key.type_name.is_none()
        && !matches!(
            key.r#type(),
            Type::Double | Type::Float | Type::Bytes | Type::Message | Type::Group | Type::Enum
        );
    let is_single =
        |field: &FieldDescriptorProto| field.label() != Label::Repeated && field.default_value.is_none();
    is_key
        && (key.number(), value.number()) == (1, 2)
        && is_single(key)
        && is_single(value)
        && value.r#type() != Type::Group
}
