//! Regular expressions that clients bring: bounded in their text, in their memory, and in what a letter of a name costs.

use regex::bytes::{Regex, RegexBuilder};
use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Hir, HirKind};

/// What one pattern may take.
pub(crate) struct Limits {
    pub(crate) text_bytes: usize,
    /// Its memory once compiled: 32 bytes a letter, about.
    pub(crate) compiled_bytes: usize,
    /// See [`width`].
    pub(crate) width: usize,
}

/// Enough for a client that joins hundreds of names.
pub(crate) const OF_NAMES: Limits = Limits {
    text_bytes: 64 << 10,
    compiled_bytes: 256 << 10,
    width: 512,
};

/// Matches whole names, as Apache Kafka does; `None` for what is no pattern, or too large.
pub(crate) fn whole(pattern: &str) -> Option<Regex> {
    whole_within(pattern, &OF_NAMES).map(|(pattern, _)| pattern)
}

/// The same within other limits, and its width. Classes are those of ASCII, as in Java: those of Unicode take their memory
/// before any limit is looked at.
pub(crate) fn whole_within(pattern: &str, limits: &Limits) -> Option<(Regex, usize)> {
    let pattern = &*security::mapping::pattern(pattern);
    if pattern.len() > limits.text_bytes || asks_for_unicode(pattern) {
        return None;
    }
    // By itself first: `a)(b` would be valid within the brackets.
    let parsed = ParserBuilder::new()
        .unicode(false)
        .utf8(false)
        .build()
        .parse(pattern);
    let width = Some(width(&parsed.ok()?, false)).filter(|width| *width <= limits.width)?;
    let compiled = RegexBuilder::new(&format!("^(?:{pattern})$"))
        .unicode(false)
        .size_limit(limits.compiled_bytes)
        .build();
    Some((compiled.ok()?, width))
}

/// How many places of a pattern each letter of a name may be tried at. A place behind parts of a fixed length is tried once
/// a name, and does not count; one that `floats` is behind something like `.*`, and may be reached with any letter.
fn width(part: &Hir, floats: bool) -> usize {
    let varies = |part: &Hir| part.properties().minimum_len() != part.properties().maximum_len();
    let own = usize::from(floats);
    match part.kind() {
        HirKind::Empty | HirKind::Look(_) | HirKind::Class(_) => own,
        // Attempts at a word overlap only where its beginning comes again.
        HirKind::Literal(word) => {
            let again = word.0.windows(2).skip(1).filter(|pair| word.0.starts_with(pair));
            own * (1 + again.count())
        }
        HirKind::Capture(group) => width(&group.sub, floats).saturating_add(own),
        HirKind::Repetition(repeated) => {
            let copies = repeated.max.unwrap_or(repeated.min).max(1) as usize;
            let floats = floats || repeated.max.is_none() || copies > 1 && varies(&repeated.sub);
            width(&repeated.sub, floats)
                .saturating_mul(copies)
                .saturating_add(own)
        }
        HirKind::Alternation(parts) => {
            let each = parts.iter().map(|part| width(part, floats));
            each.fold(0, usize::saturating_add)
        }
        HirKind::Concat(parts) => {
            let add = |(sum, floats): (usize, bool), part| {
                (sum.saturating_add(width(part, floats)), floats || varies(part))
            };
            parts.iter().fold((0, floats), add).0
        }
    }
}

/// Whether it has the flag `u`, or `x`, whose comments could hide that. Apache Kafka's RE2/J knows neither.
fn asks_for_unicode(pattern: &str) -> bool {
    let has_flag = |group: &str| {
        group
            .chars()
            .take_while(char::is_ascii_alphabetic)
            .any(|flag| matches!(flag, 'u' | 'x'))
    };
    pattern
        .split('?')
        .skip(1)
        .zip(pattern.split('?'))
        .any(|(group, before)| before.ends_with('(') && has_flag(group))
}

#[cfg(test)]
mod tests {
    use super::whole;

    #[test]
    fn a_pattern_that_tries_each_letter_at_many_places_is_none_and_hundreds_of_names_are_one() {
        let names: Vec<_> = (0..300).map(|number| format!("{number}-orders-eu")).collect();
        let any = names.join("|");
        for honest in [
            format!("({any})-v[0-9]+"),
            format!(".*[.](?:{any})"),
            names.join(".*|"),
            any,
        ] {
            assert!(whole(&honest).is_some(), "{honest:.20}");
        }
        assert!(whole("[a-z0-9._-]{1,249}").is_some());
        for costly in [
            "[ab]*a[ab]{30}(?:[ab]?){1500}[c-z]1",
            "[ab]*a[ab]{2000}c",
            &"[ab]?".repeat(1_500),
            &format!(".*{}", "a".repeat(2_000)),
        ] {
            assert!(whole(costly).is_none(), "{costly:.20}");
        }
    }

    #[test]
    fn a_pattern_matches_whole_names_and_one_that_takes_much_is_none() {
        let pattern = whole(r"a|\w-.*").unwrap();
        assert!(pattern.is_match(b"a") && pattern.is_match("b-ü".as_bytes()) && !pattern.is_match(b"ab"));
        let quoted = whole(r"\Qa.b\E.\\Q").unwrap();
        assert!(quoted.is_match(br"a.bc\Q") && !quoted.is_match(br"a-bc\Q"));
        let dashed = whole(r"[\w-.]+\>").unwrap();
        assert!(dashed.is_match(b"a-b.c>") && !dashed.is_match(b"a,b>"));
        let names: Vec<_> = (0..100).map(|number| format!("{number:-<30}.*")).collect();
        assert!(whole(&names.join("|")).is_some());
        for wrong in [
            "\\",
            "a)(b",
            "(?x)(#\n?u)a",
            "[ab]*a[ab]{90000}c",
            &r"\W".repeat(16_000),
            r"(?u)\s",
        ] {
            assert!(whole(wrong).is_none(), "{wrong:.20}");
        }
    }
}
