//! Protocol Buffers. A descriptor is printed first, so that it is the same schema as the text which Java's serializer makes
//! of it; all else starts from text.

mod compatibility;
mod options;
mod print;
#[cfg(test)]
mod tests;
mod values;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::Message;
use prost_reflect::DynamicMessage;
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};
use schemas::dynamic::{ProtoFile, Resolved};

use super::Scrutiny;
use options::Unknown;
use print::Spelling;

/// A valid schema.
pub(super) struct Schema {
    file: ProtoFile,
    /// With the canonical text.
    resolved: Resolved,
}

impl Schema {
    pub(super) fn new(resolved: &Resolved, scrutiny: Scrutiny) -> Result<Self, String> {
        let read = match scrutiny {
            Scrutiny::New => ProtoFile::new,
            Scrutiny::Stored => ProtoFile::stored,
        };
        let mut file = read(resolved)?;
        if let Some(descriptor) = file.descriptor()? {
            let text = print::file(&options::spelled(descriptor)?, Spelling::Written)?;
            file = read(&Resolved {
                text,
                ..resolved.clone()
            })?;
        }
        let canonical = print::file(&file.written, Spelling::Written)?;
        if canonical.is_empty() {
            return Err("the schema is empty".to_owned());
        }
        // What is stored has to be read again, and printing adds signs and white space.
        let stored = Resolved {
            text: canonical,
            ..resolved.clone()
        };
        if stored.text != resolved.text {
            read(&stored)?;
        }
        Ok(Self {
            file,
            resolved: stored,
        })
    }

    pub(super) fn canonical(&self) -> String {
        self.resolved.text.clone()
    }

    /// The canonical text where the normal one could not be read again: full names can make it too long.
    pub(super) fn normalized(&self) -> String {
        let normal = || {
            let text = print::file(
                &options::spelled(self.descriptor(Unknown::Kept)?)?,
                Spelling::Normal,
            )?;
            let normal = Resolved {
                text,
                ..self.resolved.clone()
            };
            print::file(&ProtoFile::stored(&normal)?.written, Spelling::Written)
        };
        normal().unwrap_or_else(|_| self.canonical())
    }

    pub(super) fn formatted(&self, format: &str) -> String {
        match format
            .eq_ignore_ascii_case("serialized")
            .then(|| self.descriptor(Unknown::Dropped))
        {
            Some(Ok(descriptor)) => STANDARD.encode(descriptor.encode_to_vec()),
            _ => self.canonical(),
        }
    }

    pub(super) fn cannot_read(&self, writer: &Self) -> Vec<String> {
        compatibility::differences(&writer.file.linked, &self.file.linked)
    }

    /// As a compiler would give it: with full names of types, and options interpreted.
    fn descriptor(&self, unknown: Unknown) -> Result<DynamicMessage, String> {
        let (mut file, linked) = (
            self.file.written.clone(),
            self.file.linked.file_descriptor_proto(),
        );
        resolve_file(&mut file, linked);
        let whole = DynamicMessage::decode(self.file.descriptor_type(), &file.encode_to_vec()[..]);
        let mut whole = whole.map_err(|error| error.to_string())?;
        options::interpret(&mut whole, file.package(), unknown);
        Ok(whole)
    }
}

fn resolve_file(file: &mut FileDescriptorProto, linked: &FileDescriptorProto) {
    resolve_fields(&mut file.extension, &linked.extension);
    resolve_messages(&mut file.message_type, &linked.message_type);
    let methods = file.service.iter_mut().flat_map(|service| &mut service.method);
    for (method, linked) in methods.zip(linked.service.iter().flat_map(|service| &service.method)) {
        method.input_type.clone_from(&linked.input_type);
        method.output_type.clone_from(&linked.output_type);
    }
}

fn resolve_messages(messages: &mut [DescriptorProto], linked: &[DescriptorProto]) {
    for (message, linked) in messages.iter_mut().zip(linked) {
        resolve_fields(&mut message.field, &linked.field);
        resolve_fields(&mut message.extension, &linked.extension);
        resolve_messages(&mut message.nested_type, &linked.nested_type);
    }
}

fn resolve_fields(fields: &mut [FieldDescriptorProto], linked: &[FieldDescriptorProto]) {
    // A stored file may have fields that were not linked.
    let mut all = linked.iter().peekable();
    for field in fields {
        let Some(linked) = all.next_if(|it| it.name == field.name) else {
            continue;
        };
        field.r#type = linked.r#type;
        field.type_name.clone_from(&linked.type_name);
        field.extendee.clone_from(&linked.extendee);
    }
}
