//! Whether a reader's JSON Schema accepts what a writer's does: scalars and combinations.
//!
//! The kinds of faults are Confluent's, which speak of a change from the writer to the reader.

use std::collections::{BTreeSet, HashMap, VecDeque};

use regex::bytes::Regex;

use super::{Combination, Kind, Limits, Node, Number, followed};
use crate::formats::document::Decimal;
use crate::formats::walk::Step::{self, Name};
use crate::formats::walk::Walk;

pub(super) fn faults(reader: &[Node], writer: &[Node]) -> Vec<String> {
    let mut comparison = Comparison {
        reader,
        writer,
        is_turned: false,
        patterns: HashMap::new(),
        walk: Walk::default(),
    };
    comparison.pair(0, 0, &[]);
    comparison.walk.finish()
}

pub(super) struct Comparison<'a> {
    pub(super) reader: &'a [Node],
    pub(super) writer: &'a [Node],
    /// Under a `not`, the two have changed places.
    is_turned: bool,
    pub(super) patterns: HashMap<&'a str, Option<Regex>>,
    pub(super) walk: Walk<'a>,
}

/// How schemas are combined, and which.
type Combined<'a> = (Combination, &'a [usize]);

impl<'a> Comparison<'a> {
    pub(super) fn fault(&mut self, kind: &str, steps: &[Step<'_>], why: &str) {
        self.walk.fault(steps, &|path| {
            format!("{{errorType:\"{kind}\", description:\"at path '#{path}' {why}\"}}")
        });
    }

    pub(super) fn pair(&mut self, reader: usize, writer: usize, steps: &[Step<'a>]) {
        let (reader, writer) = (followed(self.reader, reader), followed(self.writer, writer));
        if let Some(visit) = self
            .walk
            .enter((2 * reader + usize::from(self.is_turned), writer), steps)
        {
            if self
                .walk
                .affords(self.reader[reader].weight + self.writer[writer].weight)
            {
                self.nodes(reader, writer);
            }
            self.walk.leave(visit);
        }
    }

    /// Whether a pair fits. If it does not, that is no fault yet.
    pub(super) fn fits(&mut self, reader: usize, writer: usize) -> bool {
        let trial = self.walk.begin_trial();
        self.pair(reader, writer, &[]);
        self.walk.end_trial(trial)
    }

    fn nodes(&mut self, reader: usize, writer: usize) {
        let (reads, writes) = (&self.reader[reader], &self.writer[writer]);
        match (&reads.kind, &writes.kind) {
            (Kind::Anything, _)
            | (_, Kind::Nothing)
            | (Kind::Null, Kind::Null)
            | (Kind::Boolean, Kind::Boolean)
            | (Kind::Conditional, Kind::Conditional)
            | (Kind::Ref(_), Kind::Ref(_)) => {}
            (Kind::Elsewhere(ours), Kind::Elsewhere(theirs)) if ours == theirs => {}
            (Kind::Number(ours), Kind::Number(theirs)) => self.numbers(ours, theirs),
            (
                Kind::Text { limits, pattern },
                Kind::Text {
                    limits: their_limits,
                    pattern: theirs,
                },
            ) => {
                self.limits(limits, their_limits);
                if pattern.is_some() && pattern != theirs {
                    let kind = if theirs.is_some() {
                        "PATTERN_CHANGED"
                    } else {
                        "PATTERN_ADDED"
                    };
                    self.fault(
                        kind,
                        &[Name("pattern")],
                        "the reader has a pattern that the writer does not",
                    );
                }
            }
            (Kind::Values(keyword, ours), Kind::Values(_, theirs)) => self.values(keyword, ours, theirs),
            (Kind::Object(ours), Kind::Object(theirs)) => self.objects(ours, theirs),
            (Kind::Array(ours), Kind::Array(theirs)) => self.arrays(ours, theirs),
            (Kind::Not(ours), Kind::Not(theirs)) => {
                self.turn();
                let fits = self.fits(*theirs, *ours);
                self.turn();
                if !fits {
                    self.fault(
                        "NOT_TYPE_EXTENDED",
                        &[Name("not")],
                        "the reader excludes more than the writer",
                    );
                }
            }
            (Kind::Combined(ours, our_parts), Kind::Combined(theirs, their_parts)) => {
                // A typed `enum` is an `allOf` to us, and may become one branch among others.
                let is_a_branch = *ours != Combination::All
                    && *theirs == Combination::All
                    && our_parts.iter().any(|part| self.fits(*part, writer));
                if !is_a_branch {
                    self.combinations((*ours, our_parts), (*theirs, their_parts));
                }
            }
            (Kind::Combined(ours, parts), _)
                if (*ours != Combination::All || parts.len() == 1)
                    && parts.iter().any(|part| self.fits(*part, writer)) => {}
            (_, Kind::Combined(theirs, parts))
                if (*theirs == Combination::All || parts.len() == 1)
                    && parts.iter().any(|part| self.fits(reader, *part)) => {}
            _ if reads.is_connect_bytes && writes.is_connect_bytes => {}
            _ => self.fault(
                "TYPE_CHANGED",
                &[],
                "the reader's type does not accept the writer's type",
            ),
        }
    }

    fn turn(&mut self) {
        std::mem::swap(&mut self.reader, &mut self.writer);
        self.is_turned = !self.is_turned;
    }

    /// The reader may have no limit that the writer has not, nor a tighter one.
    pub(super) fn limits(&mut self, ours: &Limits, theirs: &Limits) {
        for (keyword, limit) in ours {
            let is_upper = keyword.starts_with("max") || keyword.ends_with("Maximum");
            let change = match theirs.iter().find(|(other, _)| other == keyword) {
                None => "_ADDED",
                Some((_, theirs)) if is_upper && limit < theirs => "_DECREASED",
                Some((_, theirs)) if !is_upper && limit > theirs => "_INCREASED",
                Some(_) => continue,
            };
            let (first, second) = keyword.split_at(keyword.find(char::is_uppercase).unwrap_or(keyword.len()));
            let kind = [first, if second.is_empty() { "" } else { "_" }, second, change]
                .concat()
                .to_uppercase();
            self.fault(
                &kind,
                &[Name(keyword)],
                "the reader has a tighter limit than the writer",
            );
        }
    }

    fn numbers(&mut self, ours: &Number, theirs: &Number) {
        self.limits(&ours.limits, &theirs.limits);
        let kind = match (&ours.multiple_of, &theirs.multiple_of) {
            (None, _) => None,
            (Some(_), None) => Some("MULTIPLE_OF_ADDED"),
            (Some(ours), Some(theirs)) if divides(ours, theirs) => None,
            (Some(ours), Some(theirs)) if divides(theirs, ours) => Some("MULTIPLE_OF_EXPANDED"),
            _ => Some("MULTIPLE_OF_CHANGED"),
        };
        if let Some(kind) = kind {
            self.fault(
                kind,
                &[Name("multipleOf")],
                "the writer allows numbers that the reader's multipleOf rejects",
            );
        }
        if ours.is_integer && !theirs.is_integer {
            self.fault(
                "TYPE_NARROWED",
                &[],
                "the reader accepts only integers, but the writer allows any number",
            );
        }
    }

    fn values(&mut self, keyword: &str, ours: &BTreeSet<String>, theirs: &BTreeSet<String>) {
        if !ours.is_superset(theirs) {
            let kind = if ours.is_subset(theirs) {
                "ENUM_ARRAY_NARROWED"
            } else {
                "ENUM_ARRAY_CHANGED"
            };
            self.fault(
                kind,
                &[Name(keyword)],
                "the reader is missing values that the writer allows",
            );
        }
    }

    fn combinations(&mut self, (ours, our_parts): Combined<'_>, (theirs, their_parts): Combined<'_>) {
        let is_extended = ours == Combination::Any
            || (their_parts.len() == 1 && (our_parts.len() == 1 || ours == Combination::One))
            || (our_parts.len() == 1 && theirs == Combination::All);
        if ours != theirs && !is_extended {
            let why = format!(
                "the reader has {} where the writer has {}",
                ours.keyword(),
                theirs.keyword()
            );
            return self.fault("COMBINED_TYPE_CHANGED", &[], &why);
        }
        if our_parts.len() > their_parts.len() && ours == Combination::All {
            self.fault(
                "PRODUCT_TYPE_EXTENDED",
                &[],
                "the reader has more conditions than the writer",
            );
        }
        if our_parts.len() < their_parts.len() && theirs != Combination::All {
            self.fault(
                "SUM_TYPE_NARROWED",
                &[],
                "the reader has fewer alternatives than the writer",
            );
        }
        if self.matched(our_parts, their_parts) < our_parts.len().min(their_parts.len()) {
            let why = "not every subschema of the writer has its own compatible subschema in the reader";
            self.fault("COMBINED_TYPE_SUBSCHEMAS_CHANGED", &[], why);
        }
    }

    /// How many of the writer's parts can each be given another of the reader's that fits it.
    fn matched(&mut self, ours: &[usize], theirs: &[usize]) -> usize {
        let mut holder: Vec<Option<usize>> = vec![None; ours.len()];
        let mut held: Vec<Option<usize>> = vec![None; theirs.len()];
        for start in 0..theirs.len() {
            // Breadth first to a free part of ours; those on the way each move on by one.
            let mut wanted_by = HashMap::new();
            let mut waiting = VecDeque::from([start]);
            let mut free = None;
            while let (Some(their), None) = (waiting.pop_front(), free) {
                // Parts mostly keep their order, so the one in the same place is tried first.
                for our in (their..their + ours.len()).map(|our| our % ours.len()) {
                    if !self.walk.affords(1) {
                        return 0;
                    }
                    if wanted_by.contains_key(&our) || !self.fits(ours[our], theirs[their]) {
                        continue;
                    }
                    wanted_by.insert(our, their);
                    let Some(other) = holder[our] else {
                        free = Some(our);
                        break;
                    };
                    waiting.push_back(other);
                }
            }
            while let Some((&our, &their)) = free.and_then(|our| wanted_by.get_key_value(&our)) {
                holder[our] = Some(their);
                free = held[their].replace(our);
            }
        }
        held.iter().flatten().count()
    }
}

/// Whether `number` is a multiple of `part`, exactly. Both are reduced.
fn divides(part: &Decimal, number: &Decimal) -> bool {
    let (Ok(divisor), Ok(digits)) = (part.digits.parse::<u64>(), number.digits.parse::<u128>()) else {
        return part == number;
    };
    let (divisor, tens) = (u128::from(divisor), number.exponent - part.exponent);
    // A divisor of 64 bits has no use for more than 64 twos or fives.
    tens >= 0 && (0..tens.min(64)).fold(digits % divisor, |rest, _| rest * 10 % divisor) == 0
}
