//! Regular expressions that clients bring: bounded in their text and in their memory.

use regex::bytes::{Regex, RegexBuilder};

/// The text of one pattern.
const PATTERN_BYTES_MAX: usize = 64 << 10;
/// Its memory once compiled: a state for each of some 8,000 letters, as when a client joins hundreds of names.
const COMPILED_BYTES_MAX: usize = 256 << 10;

/// Matches whole names, as Apache Kafka does; `None` for what is no pattern, or too large. Classes are those of ASCII, as in Java:
/// those of Unicode take their memory before any limit is looked at.
pub(crate) fn whole(pattern: &str) -> Option<Regex> {
    let compile = |text: &str| {
        RegexBuilder::new(text)
            .unicode(false)
            .size_limit(COMPILED_BYTES_MAX)
            .build()
            .ok()
    };
    let pattern = &*unquoted(pattern);
    // By itself first: `a)(b` would be valid within the brackets.
    Some(pattern)
        .filter(|text| text.len() <= PATTERN_BYTES_MAX && !asks_for_unicode(text))
        .and_then(compile)?;
    compile(&format!("^(?:{pattern})$"))
}

/// Spells out what stands between `\Q` and `\E`, as Java's `Pattern.quote` writes it.
fn unquoted(mut rest: &str) -> String {
    let mut plain = String::new();
    while let Some((before, after)) = rest.split_once('\\') {
        plain += before;
        let escaped;
        if let Some(quoted) = after.strip_prefix('Q') {
            (escaped, rest) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            plain += &regex::escape(escaped);
        } else {
            (escaped, rest) = after.split_at(after.ceil_char_boundary(1));
            plain.extend(["\\", escaped]);
        }
    }
    plain + rest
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
    fn a_pattern_matches_whole_names_and_one_that_takes_much_is_none() {
        let pattern = whole(r"a|\w-.*").unwrap();
        assert!(pattern.is_match(b"a") && pattern.is_match("b-ü".as_bytes()) && !pattern.is_match(b"ab"));
        let quoted = whole(r"\Qa.b\E.\\Q").unwrap();
        assert!(quoted.is_match(br"a.bc\Q") && !quoted.is_match(br"a-bc\Q"));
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
