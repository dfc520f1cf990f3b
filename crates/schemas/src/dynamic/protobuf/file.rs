//! A Protobuf file from its text or its descriptor, linked with what it imports.

use std::collections::{BTreeSet, HashSet};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_PAD_INDIFFERENT;
use prost::Message;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto, MessageOptions};
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor, ReflectMessage};

use super::lenient::excuse;
use super::linker::Linker;
use super::tokens::screened;
use super::{names, wire};
use crate::dynamic::{Budget, Resolved};
use crate::protobuf::forget_json_names;

/// A valid Protobuf file.
#[derive(Debug)]
pub struct ProtoFile {
    /// The file as written. When parsed from text, options are uninterpreted, and `map<..>` entry types
    /// follow the other nested messages, matching the message indexes of Java's serializers. A list option
    /// has the aggregate value `= [..]`.
    pub written: FileDescriptorProto,
    /// The file with its types resolved, keeping only the options that affect the wire format.
    pub linked: FileDescriptor,
    /// The descriptor, if it came as one.
    bytes: Option<Vec<u8>>,
    /// The files whose types it uses without importing them.
    implied_imports: BTreeSet<String>,
    /// About the memory of what is linked.
    pub(in crate::dynamic) weight: usize,
}

impl ProtoFile {
    /// Parses `.proto` text or a base64 descriptor, with the imports that it needs.
    pub fn new(resolved: &Resolved) -> Result<ProtoFile, String> {
        ProtoFile::read(resolved, |_| {})
    }

    /// Like [`ProtoFile::new`], but lenient, for a file that is already registered: other registries accept
    /// some files that compilers reject.
    pub fn stored(resolved: &Resolved) -> Result<ProtoFile, String> {
        ProtoFile::read(resolved, excuse)
    }

    fn read(resolved: &Resolved, prepare: fn(&mut FileDescriptorProto)) -> Result<ProtoFile, String> {
        resolved.check_size()?;
        let mut linker = Linker::new(&resolved.imports);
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
            implied_imports: linker.implied_imports,
            weight: Budget::MOST - linker.budget.0 + resolved.texts().map(String::len).sum::<usize>(),
        })
    }

    /// Returns the file as written, with fully qualified type names.
    pub fn qualified(&self) -> FileDescriptorProto {
        let mut file = self.written.clone();
        names::resolve_file(&mut file, self.linked.file_descriptor_proto());
        file
    }

    /// Like [`ProtoFile::qualified`], with missing imports removed and implied ones added, so that a Protobuf
    /// runtime can load it.
    pub fn loadable(&self) -> FileDescriptorProto {
        let mut file = self.qualified();
        let public: HashSet<_> = file.public_dependency.drain(..).collect();
        let weak: HashSet<_> = file.weak_dependency.drain(..).collect();
        let imports = (0..).zip(std::mem::take(&mut file.dependency));
        let found = imports.filter(|(_, path)| self.linked.parent_pool().get_file_by_name(path).is_some());
        for (index, (written, path)) in (0..).zip(found) {
            file.public_dependency
                .extend(public.contains(&written).then_some(index));
            file.weak_dependency
                .extend(weak.contains(&written).then_some(index));
            file.dependency.push(path);
        }
        file.dependency.extend(self.implied_imports.iter().cloned());
        file
    }

    /// Returns the descriptor message type that includes the custom options declared by this file and its
    /// imports.
    pub fn descriptor_type(&self) -> MessageDescriptor {
        let file = self
            .linked
            .parent_pool()
            .get_file_by_name("google/protobuf/descriptor.proto");
        let own = file.and_then(|file| file.messages().find(|it| it.name() == "FileDescriptorProto"));
        own.unwrap_or_else(|| FileDescriptorProto::default().descriptor())
    }

    /// Returns the original descriptor, if the file was given as one, with custom options and without derived
    /// JSON names.
    pub fn descriptor(&self) -> Result<Option<DynamicMessage>, String> {
        let Some(bytes) = &self.bytes else {
            return Ok(None);
        };
        let mut whole = super::read(self.descriptor_type(), bytes, &mut Budget(Budget::MOST), 0)?;
        forget_json_names(&mut whole);
        if self.written.syntax.is_none() {
            whole.clear_field_by_name("syntax");
        }
        Ok(Some(whole))
    }
}

pub(super) fn parse(name: &str, text: &str) -> Result<(FileDescriptorProto, Option<Vec<u8>>), String> {
    if let Some(bytes) = STANDARD_PAD_INDIFFERENT
        .decode(text.trim_start_matches('\u{feff}').trim())
        .ok()
        .filter(|bytes| !bytes.is_empty())
    {
        let neither = |error| format!("the schema is neither `.proto` text nor a descriptor: {error}");
        let of = FileDescriptorProto::default().descriptor();
        wire::weigh(&of, &bytes, &mut Budget(Budget::MOST), 0).map_err(neither)?;
        let mut file = FileDescriptorProto::decode(&bytes[..]).map_err(|error| neither(error.to_string()))?;
        file.source_code_info = None;
        // The linker panics on any other syntax. Confluent's registry, too, keeps an edition as proto2 with its features.
        match file.syntax() {
            "proto2" | "proto3" => {}
            "" | "editions" => file.syntax = None,
            other => {
                return Err(format!(
                    "unknown syntax `{other:.40}`; expected proto2, proto3 or editions"
                ));
            }
        }
        return Ok((file, Some(bytes)));
    }
    let text = screened(text)?;
    if text.trim_start().starts_with("edition") {
        return Err(
            "a file with an edition is accepted only as a descriptor in base64, not as text".to_owned(),
        );
    }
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
