//! Whether a reader's schema resolves all data of a writer's, by Avro's specification.
//!
//! The kinds of faults and their paths are those of Java's `SchemaCompatibility`.

use std::collections::{HashMap, HashSet};

use super::{Field, Naming, Schema, Shape, Type};
use crate::formats::document::shortened;
use crate::formats::walk::Step::{self, Index, Name};
use crate::formats::walk::Walk;

pub(super) fn faults(reader: &Schema, writer: &Schema) -> Vec<String> {
    let mut comparison = Comparison {
        reader: &reader.types,
        writer: &writer.types,
        walk: Walk::default(),
    };
    comparison.pair(reader.root, writer.root, &[]);
    comparison.walk.finish()
}

#[derive(Clone, Copy)]
enum Fault {
    Type,
    Name,
    Size,
    Symbols,
    Branch,
    Default,
    Aliases,
}

impl Fault {
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Type => (
                "TYPE_MISMATCH",
                "the writer's type cannot be read as the reader's type",
            ),
            Self::Name => (
                "NAME_MISMATCH",
                "the reader's name does not match the writer's and has no alias for it",
            ),
            Self::Size => ("FIXED_SIZE_MISMATCH", "the reader and the writer differ in size"),
            Self::Symbols => (
                "MISSING_ENUM_SYMBOLS",
                "the reader is missing enum symbols of the writer and has no default",
            ),
            Self::Branch => (
                "MISSING_UNION_BRANCH",
                "no branch of the reader can read a type of the writer",
            ),
            Self::Default => (
                "READER_FIELD_MISSING_DEFAULT_VALUE",
                "a reader field is missing from the writer and has no default",
            ),
            Self::Aliases => (
                "NAME_MISMATCH",
                "a reader field matches several writer fields by name or alias",
            ),
        }
    }
}

struct Comparison<'a> {
    reader: &'a [Type],
    writer: &'a [Type],
    walk: Walk<'a>,
}

impl<'a> Comparison<'a> {
    fn fault(&mut self, fault: Fault, steps: &[Step<'_>], detail: &str) {
        let (kind, why) = fault.words();
        self.walk.fault(steps, &|path| {
            let detail = shortened(detail);
            format!("{{errorType:'{kind}', description:'at path '{path}' {why}', additionalInfo:'{detail}'}}")
        });
    }

    fn pair(&mut self, reader: usize, writer: usize, steps: &[Step<'a>]) {
        if let Some(visit) = self.walk.enter((reader, writer), steps) {
            self.types(reader, writer);
            self.walk.leave(visit);
        }
    }

    fn types(&mut self, reader: usize, writer: usize) {
        let (reads, writes) = (&self.reader[reader], &self.writer[writer]);
        if !self.walk.affords(weight(reads) + weight(writes)) {
            return;
        }
        if let (Some(ours), Some(theirs)) = (&reads.naming, &writes.naming)
            && reads.shape.word() == writes.shape.word()
            && !answers_to(ours, theirs)
        {
            self.fault(
                Fault::Name,
                &[Name("name")],
                &format!("expected: {}", theirs.name.0),
            );
        }
        match (&reads.shape, &writes.shape) {
            (Shape::Union(ours), Shape::Union(theirs)) => {
                for (index, branch) in theirs.iter().enumerate() {
                    self.branch(ours, *branch, &[Index(index)]);
                }
            }
            (Shape::Union(ours), _) => self.branch(ours, writer, &[]),
            (_, Shape::Union(theirs)) => theirs.iter().for_each(|branch| self.pair(reader, *branch, &[])),
            (Shape::Array(ours), Shape::Array(theirs)) => self.pair(*ours, *theirs, &[Name("items")]),
            (Shape::Map(ours), Shape::Map(theirs)) => self.pair(*ours, *theirs, &[Name("values")]),
            (Shape::Fixed(ours), Shape::Fixed(theirs)) if ours != theirs => {
                self.fault(
                    Fault::Size,
                    &[Name("size")],
                    &format!("expected: {theirs}, found: {ours}"),
                );
            }
            (
                Shape::Enum {
                    symbols: ours,
                    default,
                },
                Shape::Enum { symbols: theirs, .. },
            ) => {
                let ours: HashSet<_> = ours.iter().collect();
                let mut missing: Vec<_> = theirs
                    .iter()
                    .filter(|s| !ours.contains(s))
                    .map(String::as_str)
                    .collect();
                if !missing.is_empty() && !default.as_ref().is_some_and(|default| ours.contains(default)) {
                    missing.sort_unstable();
                    self.fault(
                        Fault::Symbols,
                        &[Name("symbols")],
                        &format!("[{}]", missing.join(", ")),
                    );
                }
            }
            (Shape::Record { fields: ours, .. }, Shape::Record { fields: theirs, .. }) => {
                self.fields(ours, theirs)
            }
            (ours, theirs) if is_promoted(theirs.word(), ours.word()) => {}
            (ours, theirs) => {
                let (ours, theirs) = (ours.word().to_uppercase(), theirs.word().to_uppercase());
                self.fault(
                    Fault::Type,
                    &[],
                    &format!("reader type: {ours} not compatible with writer type: {theirs}"),
                );
            }
        }
    }

    /// One of the reader's branches has to read a type of the writer that is no union.
    fn branch(&mut self, ours: &[usize], writer: usize, steps: &[Step<'_>]) {
        let writes = &self.writer[writer];
        for branch in ours {
            let naming = self.reader[*branch].naming.as_deref();
            if !self.walk.affords(naming.map_or(1, weight_of_names)) {
                return;
            }
            // In a union of a thousand events, all but one are ruled out by their names.
            if naming
                .zip(writes.naming.as_deref())
                .is_some_and(|(ours, theirs)| !answers_to(ours, theirs))
            {
                continue;
            }
            let trial = self.walk.begin_trial();
            self.pair(*branch, writer, &[]);
            if self.walk.end_trial(trial) {
                return;
            }
        }
        let word = writes.shape.word().to_uppercase();
        self.fault(
            Fault::Branch,
            steps,
            &format!("reader union lacking writer type: {word}"),
        );
    }

    fn fields(&mut self, ours: &[Field], theirs: &[Field]) {
        let written: HashMap<_, _> = theirs.iter().map(|field| (&field.name, field.of)).collect();
        for (index, field) in ours.iter().enumerate() {
            let names = field
                .aliases
                .iter()
                .filter(|alias| **alias != field.name)
                .chain([&field.name]);
            let mut found = names.filter_map(|name| written.get(name));
            let steps = [Name("fields"), Index(index), Name("type")];
            match (found.next(), found.next()) {
                (Some(of), None) => self.pair(field.of, *of, &steps),
                (Some(_), Some(_)) => self.fault(Fault::Aliases, &steps[..2], &field.name),
                (None, _) if field.default.is_none() => self.fault(Fault::Default, &steps[..2], &field.name),
                (None, _) => {}
            }
        }
    }
}

/// Namespaces do not count, but for aliases.
fn answers_to(reader: &Naming, writer: &Naming) -> bool {
    let simple = reader.name.simple();
    let is_namesake = writer
        .name
        .0
        .strip_suffix(simple)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    is_namesake || reader.aliases.contains(&writer.name)
}

fn is_promoted(from: &str, to: &str) -> bool {
    from == to
        || matches!(
            (from, to),
            ("int", "long" | "float" | "double")
                | ("long", "float" | "double")
                | ("float", "double")
                | ("string", "bytes")
                | ("bytes", "string")
        )
}

fn weight_of_names(naming: &Naming) -> usize {
    1 + naming.name.0.len() / 32 + naming.aliases.len()
}

/// The work of looking at a type, without the types in it.
fn weight(of: &Type) -> usize {
    let of_text = |text: &String| 4 + text.len() / 16;
    let of_parts: usize = match &of.shape {
        Shape::Enum { symbols, default } => symbols.iter().chain(default).map(of_text).sum(),
        Shape::Record { fields, .. } => fields
            .iter()
            .flat_map(|field| field.aliases.iter().chain([&field.name]))
            .map(of_text)
            .sum(),
        Shape::Union(branches) => branches.len(),
        _ => 0,
    };
    of_parts + of.naming.as_deref().map_or(0, weight_of_names)
}
