//! Protocol Buffers. A descriptor is printed first, so that it is the same schema as the text which Java's serializer makes
//! of it; all else starts from text.

mod compatibility;
mod lookup;
mod lossy;
mod normal;
mod options;
mod print;
#[cfg(test)]
mod tests;
mod values;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::Message;
use prost_reflect::DynamicMessage;
use prost_reflect::prost_types::FileDescriptorProto;
use schemas::dynamic::{ProtoFile, Resolved};

use super::Scrutiny;
use options::Unknown;
use print::Spelling;

/// A valid schema.
pub(super) struct Schema {
    file: ProtoFile,
    /// With the canonical text.
    resolved: Resolved,
    source: Source,
}

/// What a schema came as.
enum Source {
    Text(String),
    /// With its options spelled out.
    Descriptor(Box<FileDescriptorProto>),
}

impl Schema {
    pub(super) fn new(resolved: &Resolved, scrutiny: Scrutiny) -> Result<Self, String> {
        let read = match scrutiny {
            Scrutiny::New => ProtoFile::new,
            Scrutiny::Stored => ProtoFile::stored,
        };
        let mut file = read(resolved)?;
        let source = match file.descriptor()? {
            Some(descriptor) => Source::Descriptor(Box::new(options::spelled(descriptor)?)),
            None => Source::Text(resolved.text.clone()),
        };
        if let Source::Descriptor(descriptor) = &source {
            let text = print::file(descriptor, Spelling::Written)?;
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
            source,
        })
    }

    /// Another text with the same references.
    fn with_text(&self, text: String) -> Result<Self, String> {
        Self::new(
            &Resolved {
                text,
                ..self.resolved.clone()
            },
            Scrutiny::Stored,
        )
    }

    pub(super) fn canonical(&self) -> String {
        self.resolved.text.clone()
    }

    /// The canonical text where the normal one could not be read again: full names can make it too long.
    pub(super) fn normalized(&self) -> String {
        match self.normal_text() {
            Ok(text) if self.with_text(text.clone()).is_ok() => text,
            _ => self.canonical(),
        }
    }

    fn normal_text(&self) -> Result<String, String> {
        let pool = self.file.linked.parent_pool();
        let file = options::rewritten(&self.file.qualified(), |all, scope| {
            normal::settings(all, pool, scope)
        })?;
        print::file(&file, Spelling::Normal)
    }

    pub(super) fn formatted(&self, format: &str) -> String {
        match format
            .eq_ignore_ascii_case("serialized")
            .then(|| self.descriptor(&self.file.loadable(), Unknown::Dropped))
        {
            Some(Ok(descriptor)) => STANDARD.encode(descriptor.encode_to_vec()),
            _ => self.canonical(),
        }
    }

    pub(super) fn cannot_read(&self, writer: &Self) -> Vec<String> {
        compatibility::differences(&writer.file.linked, &self.file.linked)
    }

    /// As a compiler would give it: with its options interpreted.
    fn descriptor(&self, file: &FileDescriptorProto, unknown: Unknown) -> Result<DynamicMessage, String> {
        let whole = DynamicMessage::decode(self.file.descriptor_type(), &file.encode_to_vec()[..]);
        let mut whole = whole.map_err(|error| error.to_string())?;
        options::interpret(&mut whole, file.package(), unknown);
        Ok(whole)
    }
}
