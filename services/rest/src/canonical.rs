//! One byte form for each JSON string, because partitioning and compaction compare keys as bytes.
//!
//! It is the form that Confluent's proxy stores (Jackson's), so a key keeps its partition across a migration.

use std::fmt::Write as _;
use std::str::Chars;

/// The characters that have an escape of one letter, with that letter.
const SHORT: [(char, char); 7] = [
    ('"', '"'),
    ('\\', '\\'),
    ('\u{8}', 'b'),
    ('\t', 't'),
    ('\n', 'n'),
    ('\u{c}', 'f'),
    ('\r', 'r'),
];

/// Valid JSON without white space, and with its strings in that form. Numbers and the order of fields are kept.
pub(crate) fn canonical(json: &str) -> String {
    let (mut out, mut rest, mut is_quoted) = (String::with_capacity(json.len()), json.chars(), false);
    while let Some(next) = rest.next() {
        is_quoted ^= next == '"';
        match next {
            '\\' => push_unit(&mut out, unescape(&mut rest).unwrap_or_default()),
            '\u{10000}'.. => {
                for unit in next.encode_utf16(&mut [0; 2]) {
                    push_unit(&mut out, (*unit).into());
                }
            }
            _ if !is_quoted && next.is_ascii_whitespace() => {}
            _ => out.push(next),
        }
    }
    out
}

/// The UTF-16 code unit of the escape after a backslash.
fn unescape(rest: &mut Chars<'_>) -> Option<u32> {
    match rest.next()? {
        'u' => rest
            .take(4)
            .try_fold(0, |unit, digit| Some(unit * 16 + digit.to_digit(16)?)),
        letter => Some(
            SHORT
                .iter()
                .find(|it| it.1 == letter)
                .map_or(letter, |it| it.0)
                .into(),
        ),
    }
}

fn push_unit(out: &mut String, unit: u32) {
    match (
        SHORT.iter().find(|it| u32::from(it.0) == unit),
        char::from_u32(unit),
    ) {
        (Some((_, letter)), _) => out.extend(['\\', *letter]),
        (None, Some(plain @ ' '..)) => out.push(plain),
        // Control characters and surrogates.
        (None, _) => {
            let _ = write!(out, "\\u{unit:04X}");
        }
    }
}
