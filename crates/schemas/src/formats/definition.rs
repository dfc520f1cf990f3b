//! A schema with all that it refers to, and its way to a registry and back.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use crate::error::RegistryError;
use crate::protocol::{Call, Reference, Registered, Schema, SchemaType, subject_path};

/// How long a chain of references may be, how many one schema may have in all, and their bytes.
const DEPTH_MAX: usize = 32;
const COUNT_MAX: usize = 500;
const BYTES_MAX: usize = 16 << 20;

/// The text of a schema and its references. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Definition {
    pub(crate) text: Arc<str>,
    pub(crate) imports: Arc<Vec<Import>>,
    /// Of text and imports.
    pub(crate) fingerprint: u128,
}

#[derive(Clone, Debug)]
pub(crate) struct Import {
    pub(crate) name: String,
    subject: String,
    pub(crate) definition: Definition,
}

pub(crate) fn fingerprint(of: impl Hash) -> u128 {
    let half = |salt: u8| {
        let mut hasher = DefaultHasher::new();
        (salt, &of).hash(&mut hasher);
        u128::from(hasher.finish())
    };
    (half(0) << 64) | half(1)
}

impl Definition {
    /// Creates a schema without references.
    pub fn new(text: impl Into<Arc<str>>) -> Definition {
        let text = text.into();
        Definition {
            fingerprint: fingerprint(&text),
            text,
            imports: Arc::default(),
        }
    }

    /// Adds a reference. `name` is how this schema refers to it (the full name of an Avro type, or the URL of
    /// a `$ref`), and `subject` is where it is registered. References are registered or looked up before this
    /// schema.
    #[must_use]
    pub fn with_reference(mut self, name: &str, subject: &str, definition: Definition) -> Definition {
        self.fingerprint = fingerprint((self.fingerprint, name, subject, definition.fingerprint));
        let import = Import {
            name: name.to_owned(),
            subject: subject.to_owned(),
            definition,
        };
        Arc::make_mut(&mut self.imports).push(import);
        self
    }

    /// Returns the schema text, without its references.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// All that it needs, each name once, and each after what that one needs.
    pub(crate) fn needs(&self) -> Vec<&Import> {
        fn gather<'a>(of: &'a Definition, all: &mut Vec<&'a Import>, seen: &mut Vec<&'a str>) {
            for import in of.imports.iter() {
                if !seen.contains(&import.name.as_str()) {
                    seen.push(&import.name);
                    gather(&import.definition, all, seen);
                    all.push(import);
                }
            }
        }
        let mut all = Vec::new();
        gather(self, &mut all, &mut Vec::new());
        all
    }
}

/// One walk over references, which meets each of them once.
pub(super) struct Walk<'a> {
    call: &'a Call<'a>,
    schema_type: SchemaType,
    versions: HashMap<(String, u128), i32>,
    fetched: HashMap<(String, i32), Definition>,
    count: usize,
    /// Of all that was resolved.
    pub(super) bytes: usize,
}

impl<'a> Walk<'a> {
    pub(super) fn new(call: &'a Call<'a>, schema_type: SchemaType) -> Walk<'a> {
        Walk {
            call,
            schema_type,
            versions: HashMap::new(),
            fetched: HashMap::new(),
            count: 0,
            bytes: 0,
        }
    }

    /// Gets a schema; one of Protobuf as its descriptor, since nothing here parses `.proto` files.
    pub(super) fn get<T: serde::de::DeserializeOwned>(
        &self,
        path: &str,
        query: &[&str],
    ) -> Result<T, RegistryError> {
        let format = (self.schema_type == SchemaType::Protobuf).then_some("format=serialized");
        let query: Vec<&str> = query.iter().copied().chain(format).collect();
        let mark = if query.is_empty() { "" } else { "?" };
        self.call
            .ask("GET", &format!("{path}{mark}{}", query.join("&")), None)
    }

    /// The schema as the registry takes it: its references have versions, for which they may have been registered.
    pub(super) fn publish(&mut self, definition: &Definition) -> Result<Schema, RegistryError> {
        let mut schema = Schema::new(self.schema_type, definition.text());
        for Import {
            name,
            subject,
            definition,
        } in definition.imports.iter()
        {
            let key = (subject.clone(), definition.fingerprint);
            let version = match self.versions.get(&key) {
                Some(version) => *version,
                None => {
                    let imported = self.publish(definition)?;
                    if self.call.config.auto_register_schemas {
                        self.call.register(subject, &imported)?;
                    }
                    self.call.lookup(subject, &imported)?.version
                }
            };
            self.versions.insert(key, version);
            schema.references.push(Reference {
                name: name.clone(),
                subject: subject.clone(),
                version,
            });
        }
        Ok(schema)
    }

    /// A registry's schema with all that it refers to.
    pub(super) fn resolve(&mut self, schema: Schema, depth: usize) -> Result<Definition, RegistryError> {
        if schema.schema_type != self.schema_type {
            return Err(RegistryError::Schema(format!(
                "the schema type is {:?}, expected {:?}",
                schema.schema_type, self.schema_type
            )));
        }
        let names = schema
            .references
            .iter()
            .map(|it| size_of::<Import>() + it.name.len() + it.subject.len());
        self.bytes += schema.text.len() + names.sum::<usize>();
        self.count += 1;
        if depth > DEPTH_MAX || self.count > COUNT_MAX || self.bytes > BYTES_MAX {
            return Err(RegistryError::Schema(format!(
                "schema references exceed the limits: depth {DEPTH_MAX}, {COUNT_MAX} schemas, 16 MiB"
            )));
        }
        let mut definition = Definition::new(schema.text);
        for Reference {
            name,
            subject,
            version,
        } in schema.references
        {
            let key = (subject.clone(), version);
            let imported = match self.fetched.get(&key) {
                Some(known) => known.clone(),
                None => {
                    // Records outlive the soft deletion of what their schema refers to.
                    let path = format!("{}/versions/{version}", subject_path(&subject));
                    let found: Registered = self.get(&path, &["deleted=true"])?;
                    self.resolve(found.schema, depth + 1)?
                }
            };
            self.fetched.insert(key, imported.clone());
            definition = definition.with_reference(&name, &subject, imported);
        }
        Ok(definition)
    }
}
