//! Sets of characters, and how they are written so that no flag of an engine changes their meaning.

use std::fmt::Write as _;
use std::sync::LazyLock;

use regex_syntax::hir::{Class, ClassUnicodeRange, HirKind};

pub(super) use regex_syntax::hir::ClassUnicode as Set;

use super::Alphabet;

pub(super) fn range(low: char, high: char) -> Set {
    Set::new([ClassUnicodeRange::new(low, high)])
}

pub(super) fn of_chars(chars: &str) -> Set {
    Set::new(chars.chars().map(|it| ClassUnicodeRange::new(it, it)))
}

pub(super) fn negated(mut set: Set) -> Set {
    set.negate();
    set
}

/// A class in Rust's syntax.
pub(super) fn parse(class: &str) -> Option<Set> {
    match regex_syntax::parse(class).ok()?.into_kind() {
        HirKind::Class(Class::Unicode(set)) => Some(set),
        HirKind::Literal(only) => str::from_utf8(&only.0).ok().map(of_chars),
        _ => None,
    }
}

fn ascii() -> Set {
    range('\0', '\x7f')
}

pub(super) fn fold_ascii(set: Set) -> Set {
    fold_within(set, &ascii())
}

pub(super) fn fold_unicode(set: Set) -> Set {
    // Folding visits each character, so the million without case are left out.
    static CASED: LazyLock<Set> = LazyLock::new(|| parse(r"\p{Cased}").expect("the feature `unicode` is on"));
    fold_within(set, &CASED)
}

fn fold_within(mut set: Set, within: &Set) -> Set {
    let mut folded = set.clone();
    folded.intersect(within);
    folded.case_fold_simple();
    folded.intersect(within);
    set.union(&folded);
    set
}

pub(super) fn write(output: &mut String, mut set: Set, alphabet: Alphabet) {
    if alphabet == Alphabet::Ascii {
        set.intersect(&ascii());
    }
    match set.ranges() {
        [] => *output += r"[^\s\S]",
        [only] if only.start() == only.end() => write_char(output, only.start()),
        _ if set.is_ascii() => write_ranges(output, "[", &set, "]"),
        _ => match negated(set.clone()) {
            rest if rest.ranges().is_empty() => *output += "(?s:.)",
            rest if rest.is_ascii() => write_ranges(output, "[^", &rest, "]"),
            _ => write_ranges(output, "(?u:[", &set, "])"),
        },
    }
}

fn write_ranges(output: &mut String, open: &str, set: &Set, close: &str) {
    *output += open;
    for range in set.ranges() {
        write_char(output, range.start());
        if range.end() != range.start() {
            output.push('-');
            write_char(output, range.end());
        }
    }
    *output += close;
}

fn write_char(output: &mut String, character: char) {
    if character.is_ascii() && !character.is_ascii_alphanumeric() {
        let _ = write!(output, r"\x{:02X}", u32::from(character));
    } else {
        output.push(character);
    }
}
