//! Avro schemas, understood as Avro's Java library understands them.
//!
//! `apache-avro` is not used: it accepts and prints other things than Java, and has no bounds.

mod compare;
mod defaults;
mod parse;
mod print;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use schemas::dynamic::Resolved;

use super::document::{self, Dialect, Json};
use super::{Normalize, Scrutiny};
use print::Form;

const PRIMITIVES: [&str; 8] = [
    "null", "boolean", "int", "long", "float", "double", "bytes", "string",
];

/// A valid schema. Types refer to each other by their place in `types`.
pub(super) struct Schema {
    types: Vec<Type>,
    /// The named types by their full names.
    names: HashMap<String, usize>,
    /// So many of `types` are those of references.
    imported: usize,
    root: usize,
    /// Whether a name is used before its definition, which printing then moves there.
    has_forward_names: bool,
}

/// Attributes that mean nothing to Avro itself, in their order.
type Properties = Vec<(String, Json)>;

struct Type {
    shape: Shape,
    naming: Option<Box<Naming>>,
    properties: Properties,
}

enum Shape {
    Primitive(&'static str),
    Array(usize),
    Map(usize),
    Union(Vec<usize>),
    Fixed(i32),
    Enum {
        symbols: Vec<String>,
        default: Option<String>,
    },
    Record {
        fields: Vec<Field>,
        is_error: bool,
    },
}

struct Naming {
    name: Name,
    doc: Option<String>,
    aliases: Vec<Name>,
}

/// A full name.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Name(String);

struct Field {
    name: String,
    of: usize,
    doc: Option<String>,
    default: Option<Json>,
    /// Unless it is ascending.
    order: Option<String>,
    aliases: Vec<String>,
    properties: Properties,
}

impl Name {
    /// What `name` means within the namespace `space`.
    fn new(name: &str, space: &str) -> Self {
        Self(match name.rsplit_once('.') {
            Some(("", simple)) => simple.to_owned(),
            None if !space.is_empty() => format!("{space}.{name}"),
            _ => name.to_owned(),
        })
    }

    fn space(&self) -> &str {
        self.0.rsplit_once('.').map_or("", |(space, _)| space)
    }

    fn simple(&self) -> &str {
        self.0.rsplit_once('.').map_or(&self.0, |(_, simple)| simple)
    }
}

impl Shape {
    fn word(&self) -> &'static str {
        match self {
            Self::Primitive(word) => word,
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Fixed(_) => "fixed",
            Self::Enum { .. } => "enum",
            Self::Record { .. } => "record",
        }
    }
}

impl Schema {
    pub(super) fn new(resolved: &Resolved, scrutiny: Scrutiny) -> Result<Self, String> {
        let (imports, own) = document::read(resolved, Dialect::Avro)?;
        let schema = parse::schema(&imports, &own, scrutiny)?;
        // Only with its references written out, or its definitions moved, can a schema be deeper than its text.
        if (schema.imported > 0 || schema.has_forward_names)
            && print::text(&schema, 0, Form::Written).is_none()
        {
            return Err("the types are nested too deeply once each is defined at its first use".to_owned());
        }
        if schema.has_forward_names {
            let stored = Resolved {
                text: schema.canonical(),
                ..Resolved::default()
            };
            document::read(&stored, Dialect::Avro)?;
        }
        Ok(schema)
    }

    pub(super) fn canonical(&self) -> String {
        print::text(self, self.imported, Form::Written).unwrap_or_default()
    }

    pub(super) fn normalized(&self) -> String {
        print::text(self, self.imported, Form::Normal).unwrap_or_default()
    }

    /// The text that needs no references.
    pub(super) fn resolved(&self) -> String {
        print::text(self, 0, Form::Written).unwrap_or_default()
    }

    pub(super) fn wanted_keys(&self, normalize: Normalize) -> Vec<String> {
        let forms = match normalize {
            Normalize::No => &[Form::Sorted][..],
            Normalize::Yes => &[Form::Normal, Form::FormerNormal, Form::Lossy],
        };
        forms
            .iter()
            .filter_map(|form| print::text(self, 0, *form))
            .collect()
    }

    pub(super) fn cannot_read(&self, writer: &Self) -> Vec<String> {
        compare::faults(self, writer)
    }
}
