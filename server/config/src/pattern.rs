//! Regular expressions that clients bring: bounded in their text, in their memory, and in what a letter of a name costs.

use regex::bytes::{Regex, RegexBuilder};
use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Hir, HirKind};
use text::regex::{Alphabet, Dialect, translate};

/// What one pattern may take.
pub struct Limits {
    pub text_bytes: usize,
    /// Its memory once compiled: 32 bytes a letter, about.
    pub compiled_bytes: usize,
    /// See `width`.
    pub width: usize,
}

/// Enough for a client that joins hundreds of names.
pub const OF_NAMES: Limits = Limits {
    text_bytes: 64 << 10,
    compiled_bytes: 256 << 10,
    width: 512,
};

/// A pattern of RE2/J for whole topic names, or why it is refused.
pub fn of_topics(pattern: &str) -> Result<Regex, String> {
    compile(pattern, Dialect::Re2, Alphabet::Ascii, &OF_NAMES).map(|(pattern, _)| pattern)
}

/// The same for ids, which may be any text.
pub fn of_ids(pattern: &str) -> Result<Regex, String> {
    compile(pattern, Dialect::Re2, Alphabet::Bytes, &OF_NAMES).map(|(pattern, _)| pattern)
}

/// A pattern that matches whole names in linear time, and its width.
pub fn compile(
    pattern: &str,
    dialect: Dialect,
    alphabet: Alphabet,
    limits: &Limits,
) -> Result<(Regex, usize), String> {
    if pattern.len() > limits.text_bytes {
        return Err(format!("longer than the limit of {} bytes", limits.text_bytes));
    }
    let pattern = translate(pattern, dialect, alphabet).map_err(|error| error.to_string())?;
    let parsed = ParserBuilder::new()
        .unicode(false)
        .utf8(false)
        .build()
        .parse(&pattern);
    let parsed = parsed.map_err(|error| match error {
        regex_syntax::Error::Parse(error) => error.kind().to_string(),
        _ => "unsupported syntax".to_owned(),
    })?;
    let width = width(&parsed, false);
    if width > limits.width {
        return Err(format!(
            "too complex: one character can match at {width} positions, and the limit is {}",
            limits.width
        ));
    }
    let compiled = RegexBuilder::new(&format!("^(?:{pattern})$"))
        .unicode(false)
        .size_limit(limits.compiled_bytes)
        .build()
        .map_err(|_| {
            format!(
                "larger than the limit of {} bytes once compiled",
                limits.compiled_bytes
            )
        })?;
    Ok((compiled, width))
}

/// How many places of a pattern each letter of a name may be tried at. A place behind parts of a fixed length is tried once
/// a name, and does not count; one that `floats` is behind something like `.*`, and may be reached with any letter.
fn width(part: &Hir, floats: bool) -> usize {
    // Both lengths are unknown where a branch can never match.
    let varies = |part: &Hir| {
        let lengths = part.properties();
        lengths.maximum_len().is_none() || lengths.minimum_len() != lengths.maximum_len()
    };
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

#[cfg(test)]
mod tests {
    use super::*;

    fn whole(pattern: &str) -> Option<Regex> {
        of_ids(pattern).ok()
    }

    /// The results are those of Apache Kafka 4.4.0.
    #[test]
    fn a_subscription_gets_the_topics_that_kafka_assigns() {
        let topics = ["t", "t-1", "t-2", "t-abc", "t.eu.x", "t_x"];
        let cases: [(&[&str], Option<&str>); 11] = [
            (&["^t"], Some("t")),
            (
                &[
                    r"t\-1",
                    "(?<n>t)-1",
                    "(?P<n>t)-1",
                    "t-{1}1",
                    "t-{x}|t-1",
                    r"\At-1\z",
                    "t-1|",
                    r"t\/?-1",
                    "t[--.]1",
                    "t-${env}|t-1",
                ],
                Some("t-1"),
            ),
            (
                &["(?i)t-ABC", r"t-\pL+", r"t-\p{Ll}+", r"t-\p{L}+", r"t-\p{Latin}+"],
                Some("t-abc"),
            ),
            (&[r"\Qt.eu\E.*"], Some("t.eu.x")),
            (&[r"t\_x", "t[_[]x"], Some("t_x")),
            (&[r"t[\w-.]+", r"t[\w.-]+"], Some("t-1 t-2 t-abc t.eu.x t_x")),
            (&["t[-_][[:alnum:]]+"], Some("t-1 t-2 t-abc t_x")),
            (&[r"t-[\p{L}\p{N}]+"], Some("t-1 t-2 t-abc")),
            (&[r"t-\PL"], Some("t-1 t-2")),
            (&[r"t-\d{,2}", "t-[a-z&&[^x]]+", "t-{{env}}"], Some("")),
            (&[r"t-\p{Alpha}+", "t(?!-1).*", "*t", r"t-1\Z"], None),
        ];
        let matching = |pattern: Regex| {
            let found = topics
                .into_iter()
                .filter(|topic| pattern.is_match(topic.as_bytes()));
            found.collect::<Vec<_>>().join(" ")
        };
        for (patterns, expected) in cases {
            for pattern in patterns {
                assert_eq!(
                    of_topics(pattern).ok().map(matching).as_deref(),
                    expected,
                    "{pattern}"
                );
            }
        }
    }

    #[test]
    fn unicode_classes_match_ids_and_cost_nothing_for_topics() {
        let letters = of_ids(r"\pL+-[äö]é?").unwrap();
        assert!(letters.is_match("Größe-ä".as_bytes()) && !letters.is_match("€-ä".as_bytes()));
        assert!(of_topics(r"\pL{1,249}").is_ok());
        assert!(of_ids(r"\pL{1,249}").unwrap_err().contains("the limit"));
    }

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
            "[ab]*a[ab]{30}(?:[ab]?){1000}[c-z]1",
            "[ab]*a[ab]{1000}c",
            r"(?:.*|[^\s\S])a[ab]{1000}",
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
