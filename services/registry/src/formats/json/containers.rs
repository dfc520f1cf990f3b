//! Objects and arrays, whose content models are open, closed or partially open.
//!
//! A writer with an open model may have written anything under a name that it does not declare, so
//! a reader cannot give that name a type; a reader with a closed model must know all of the writer's.

use regex::bytes::{Regex, RegexBuilder};

use super::compare::Comparison;
use super::{Array, Kind, Node, Object, Rest, followed};
use crate::formats::walk::Step::{self, Index, Name};

const MAX_PATTERN: usize = 4096;
const MAX_COMPILED: usize = 64 << 10;
const WORK_OF_COMPILING: usize = 50_000;
const WORK_OF_MATCHING_A_BYTE: usize = 100;

impl<'a> Comparison<'a> {
    pub(super) fn objects(&mut self, ours: &'a Object, theirs: &'a Object) {
        for name in ours.required.difference(&theirs.required) {
            // As with Confluent, only a name that is declared counts.
            let declared = ours
                .properties
                .get(name)
                .filter(|_| theirs.properties.contains_key(name));
            if declared.is_some_and(|property| !has_default(self.reader, *property)) {
                let why = "the reader requires a property that is optional in the writer and has no default";
                self.fault("REQUIRED_ATTRIBUTE_ADDED", &[Name("required"), Name(name)], why);
            }
        }
        for (name, written) in &theirs.properties {
            let steps = [Name("properties"), Name(name)];
            match ours.properties.get(name) {
                Some(read) => self.pair(*read, *written, &steps),
                None => {
                    let rest = self.rest_for(ours, name);
                    self.removed("PROPERTY", rest, *written, &steps);
                }
            }
        }
        for (name, read) in ours
            .properties
            .iter()
            .filter(|(name, _)| !theirs.properties.contains_key(*name))
        {
            self.property_added(name, *read, ours.required.contains(name), theirs);
        }
        self.dependencies(ours, theirs);
        self.rests(
            ("additionalProperties", "ADDITIONAL_PROPERTIES"),
            ours.additional,
            theirs.additional,
        );
        self.rests(
            ("unevaluatedProperties", "UNEVALUATED_PROPERTIES"),
            ours.unevaluated,
            theirs.unevaluated,
        );
        self.limits(&ours.limits, &theirs.limits);
    }

    fn property_added(&mut self, name: &'a str, read: usize, is_required: bool, theirs: &'a Object) {
        let steps = [Name("properties"), Name(name)];
        let rest = self.rest_for(theirs, name);
        let is_open = rest == Rest::Open;
        let kind = match (is_required, has_default(self.reader, read)) {
            (false, _) => "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
            (true, true) => "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
            (true, false) => "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
        };
        self.added(("PROPERTY", kind), read, rest, &steps);
        let was_required = theirs.required.contains(name);
        if !is_open && is_required && !was_required && !has_default(self.reader, read) {
            let why = "the reader requires a property that is missing from the writer and has no default";
            self.fault("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", &steps, why);
        }
    }

    /// The reader declares a property or an item for which the writer has only its `rest`.
    fn added(&mut self, (what, if_open): (&str, &str), read: usize, rest: Rest, steps: &[Step<'a>]) {
        match rest {
            Rest::Open if !matches!(self.reader[followed(self.reader, read)].kind, Kind::Anything) => {
                let why = "the reader has a type where the writer's open content model allows anything";
                self.fault(if_open, steps, why);
            }
            Rest::Only(written) if !self.fits(read, written) => {
                self.pair(read, written, steps);
                let kind = format!("{what}_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL");
                self.fault(
                    &kind,
                    steps,
                    "the reader does not accept everything that the writer allows there",
                );
            }
            _ => {}
        }
    }

    /// The writer declares a property or an item for which the reader has only its `rest`.
    fn removed(&mut self, what: &str, rest: Rest, written: usize, steps: &[Step<'a>]) {
        match rest {
            Rest::Closed if !matches!(self.writer[followed(self.writer, written)].kind, Kind::Nothing) => {
                let kind = format!("{what}_REMOVED_FROM_CLOSED_CONTENT_MODEL");
                self.fault(
                    &kind,
                    steps,
                    "the writer has a property or item that the reader's closed content model forbids",
                );
            }
            Rest::Only(read) if !self.fits(read, written) => {
                self.pair(read, written, steps);
                let kind = format!("{what}_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL");
                self.fault(
                    &kind,
                    steps,
                    "the writer has a property or item that the reader does not allow there",
                );
            }
            _ => {}
        }
    }

    /// What an object allows under a name that it does not declare.
    fn rest_for(&mut self, object: &'a Object, name: &str) -> Rest {
        for (pattern, schema) in &object.patterns {
            let compiling = if self.patterns.contains_key(pattern.as_str()) {
                0
            } else {
                WORK_OF_COMPILING
            };
            if !self
                .walk
                .affords(compiling + pattern.len() + (name.len() + 1) * WORK_OF_MATCHING_A_BYTE)
            {
                break;
            }
            let compiled = self.patterns.entry(pattern).or_insert_with(|| compiled(pattern));
            match compiled
                .as_ref()
                .map(|compiled| compiled.is_match(name.as_bytes()))
            {
                Some(true) => return Rest::Only(*schema),
                Some(false) => {}
                None => {
                    let why = "a pattern with lookaround or backreferences, or a very large one, cannot be \
                         evaluated";
                    self.fault(
                        "PATTERN_UNSUPPORTED",
                        &[Name("patternProperties"), Name(pattern)],
                        why,
                    );
                }
            }
        }
        match or_else(object.additional, object.unevaluated) {
            // Confluent takes patterns for the whole list of what else there may be.
            Rest::Open if !object.patterns.is_empty() => Rest::Closed,
            rest => rest,
        }
    }

    fn rests(&mut self, (keyword, what): (&'static str, &str), ours: Rest, theirs: Rest) {
        let change = match (ours, theirs) {
            (Rest::Open, _) | (_, Rest::Closed) => return,
            (Rest::Only(ours), Rest::Only(theirs)) => return self.pair(ours, theirs, &[Name(keyword)]),
            (Rest::Only(ours), _)
                if matches!(self.reader[followed(self.reader, ours)].kind, Kind::Anything) =>
            {
                return;
            }
            (Rest::Only(_), Rest::Open) => "NARROWED",
            (Rest::Closed, _) => "REMOVED",
        };
        self.fault(
            &format!("{what}_{change}"),
            &[Name(keyword)],
            "the reader allows less than the writer",
        );
    }

    fn dependencies(&mut self, ours: &'a Object, theirs: &'a Object) {
        let why = "the reader has a dependency that the writer does not";
        for (name, needed) in &ours.dependent_names {
            let kind = match theirs.dependent_names.get(name) {
                None => "DEPENDENCY_ARRAY_ADDED",
                Some(given) if given.is_superset(needed) => continue,
                Some(given) if given.is_subset(needed) => "DEPENDENCY_ARRAY_EXTENDED",
                Some(_) => "DEPENDENCY_ARRAY_CHANGED",
            };
            self.fault(kind, &[Name("dependencies"), Name(name)], why);
        }
        for (name, read) in &ours.dependent_schemas {
            let steps = [Name("dependencies"), Name(name)];
            match theirs.dependent_schemas.get(name) {
                Some(written) => self.pair(*read, *written, &steps),
                None => self.fault("DEPENDENCY_SCHEMA_ADDED", &steps, why),
            }
        }
    }

    pub(super) fn arrays(&mut self, ours: &Array, theirs: &Array) {
        match (ours.items, theirs.items) {
            (Some(read), Some(written)) => self.pair(read, written, &[Name("items")]),
            (Some(_), None) => {
                self.fault(
                    "SCHEMA_ADDED",
                    &[Name("items")],
                    "the reader has a schema for all items, but the writer does not",
                );
            }
            (None, _) => {}
        }
        let (our_rest, their_rest) = (
            or_else(ours.additional, ours.unevaluated),
            or_else(theirs.additional, theirs.unevaluated),
        );
        for index in 0..ours.tuple.len().max(theirs.tuple.len()) {
            let steps = [Name("items"), Index(index)];
            match (ours.tuple.get(index), theirs.tuple.get(index)) {
                (Some(read), Some(written)) => self.pair(*read, *written, &steps),
                (Some(read), None) => self.added(
                    ("ITEM", "ITEM_ADDED_TO_OPEN_CONTENT_MODEL"),
                    *read,
                    their_rest,
                    &steps,
                ),
                (None, Some(written)) => self.removed("ITEM", our_rest, *written, &steps),
                (None, None) => {}
            }
        }
        self.rests(
            ("additionalItems", "ADDITIONAL_ITEMS"),
            ours.additional,
            theirs.additional,
        );
        self.rests(
            ("unevaluatedItems", "UNEVALUATED_ITEMS"),
            ours.unevaluated,
            theirs.unevaluated,
        );
        self.limits(&ours.limits, &theirs.limits);
        if ours.is_unique && !theirs.is_unique {
            self.fault(
                "UNIQUE_ITEMS_ADDED",
                &[Name("uniqueItems")],
                "the writer may repeat an item",
            );
        }
    }
}

fn or_else(additional: Rest, unevaluated: Rest) -> Rest {
    if additional == Rest::Open {
        unevaluated
    } else {
        additional
    }
}

fn has_default(nodes: &[Node], place: usize) -> bool {
    nodes[place].has_default || nodes[followed(nodes, place)].has_default
}

/// `\w` and `\d` are ASCII, as in ECMAScript, unless the pattern needs Unicode.
fn compiled(pattern: &str) -> Option<Regex> {
    if pattern.len() > MAX_PATTERN {
        return None;
    }
    let mut builder = RegexBuilder::new(pattern);
    builder.size_limit(MAX_COMPILED).dfa_size_limit(MAX_COMPILED);
    builder
        .unicode(false)
        .build()
        .or_else(|_| builder.unicode(true).build())
        .ok()
}
