//! Java's properties files, as `java.util.Properties` reads and writes them: Latin-1, a setting a line, backslashes.
//!
//! Lines are counted, so that what is wrong with a setting can be told where it stands.

use std::fmt::Write as _;
use std::ops::Range;

/// A setting of a properties file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Property {
    /// Its name.
    pub key: String,
    /// Its value, spaces at its end included.
    pub value: String,
    /// The number of its line, from 1.
    pub line: usize,
    /// Its bytes in the file: a line with its end, or several where lines end with a backslash.
    pub bytes: Range<usize>,
}

/// Why a text is no properties file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PropertiesError {
    /// `\u` without a character's number.
    #[error("line {0}: \\u must be followed by four hexadecimal digits; write a literal backslash as \\\\")]
    Escape(usize),
    /// An encoding of two bytes a character, which Windows calls Unicode.
    #[error("the file is encoded as UTF-16; save it as UTF-8")]
    Utf16,
}

/// The settings of a file, in its order; a key that stands there twice is there twice.
///
/// # Errors
/// When it cannot be read. Java takes nearly everything.
pub fn parse_properties(content: &[u8]) -> Result<Vec<Property>, PropertiesError> {
    if content.starts_with(b"\xff\xfe") || content.starts_with(b"\xfe\xff") {
        return Err(PropertiesError::Utf16);
    }
    properties_of_bytes(content).collect()
}

/// The same one at a time, so that a reader can stop at a limit.
pub fn properties_of_bytes(content: &[u8]) -> impl Iterator<Item = Result<Property, PropertiesError>> {
    properties(content, |line| line.iter().copied().map(char::from).collect())
}

/// The settings of a text that is decoded already.
pub fn properties_of_text(text: &str) -> impl Iterator<Item = Result<Property, PropertiesError>> {
    properties(text.as_bytes(), |line| String::from_utf8_lossy(line).into_owned())
}

fn properties(
    content: &[u8],
    decode: fn(&[u8]) -> String,
) -> impl Iterator<Item = Result<Property, PropertiesError>> {
    let mut lines = natural_lines(content).zip(1..);
    std::iter::from_fn(move || {
        let ((mut piece, mut bytes), line) =
            lines.find(|((text, _), _)| !matches!(text, [] | [b'#' | b'!', ..]))?;
        let mut whole = decode(piece);
        while ends_open(piece) {
            whole.pop();
            let Some(((next, next_bytes), _)) = lines.next() else {
                break;
            };
            whole.push_str(&decode(next));
            (piece, bytes.end) = (next, next_bytes.end);
        }
        let (key, value) = split(&whole);
        Some(unescape(key, line).and_then(|key| {
            Ok(Property {
                key,
                value: unescape(value, line)?,
                line,
                bytes,
            })
        }))
    })
}

/// A setting as a line of a file, its end included.
pub fn property_line(key: &str, value: &str) -> String {
    let mut line = String::new();
    // A space, an equals sign or a colon would end a key, and a line that starts as a comment is none; of a value only the
    // spaces before it are lost.
    escape_to(&mut line, key, key.len());
    line.push('=');
    escape_to(
        &mut line,
        value,
        value.len() - value.trim_start_matches(' ').len(),
    );
    line.push('\n');
    line
}

/// Writes a text so that it reads back; up to the byte `ends` what separates and what begins a comment is escaped too.
fn escape_to(line: &mut String, text: &str, ends: usize) {
    for (at, c) in text.char_indices() {
        match c {
            ' ' | '=' | ':' | '#' | '!' if at < ends => {
                line.push('\\');
                line.push(c);
            }
            '\t' => line.push_str("\\t"),
            '\n' => line.push_str("\\n"),
            '\r' => line.push_str("\\r"),
            '\u{c}' => line.push_str("\\f"),
            '\\' => line.push_str("\\\\"),
            ' '..='~' => line.push(c),
            _ => {
                for unit in c.encode_utf16(&mut [0; 2]) {
                    let _ = write!(line, "\\u{unit:04X}");
                }
            }
        }
    }
}

fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\u{c}')
}

/// The lines, without their indentation and ends, and the bytes of each with its end: `\n`, `\r` or both.
fn natural_lines(content: &[u8]) -> impl Iterator<Item = (&[u8], Range<usize>)> {
    let mut start = 0;
    std::iter::from_fn(move || {
        let rest = content.get(start..).filter(|rest| !rest.is_empty())?;
        let is_end = |byte: &u8| matches!(byte, b'\n' | b'\r');
        let length = rest.iter().position(is_end).unwrap_or(rest.len());
        let (line, end) = rest.split_at(length);
        let end = if end.starts_with(b"\r\n") {
            2
        } else {
            end.len().min(1)
        };
        let bytes = start..start + length + end;
        start = bytes.end;
        // A byte order mark would be part of the key. Concatenated files have one in the middle.
        let line = line.strip_prefix(b"\xef\xbb\xbf").unwrap_or(line);
        Some((line.trim_ascii_start(), bytes))
    })
}

/// Whether a line goes on in the next one: it ends with a backslash that none before it escapes.
fn ends_open(line: &[u8]) -> bool {
    let backslashes = line.iter().rev().take_while(|byte| **byte == b'\\').count();
    backslashes % 2 == 1
}

/// Key and value, still escaped: between them `=`, `:` or nothing but spaces.
fn split(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let end = line.find(|c: char| {
        let ends = !is_escaped && (is_blank(c) || matches!(c, '=' | ':'));
        is_escaped = c == '\\' && !is_escaped;
        ends
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(is_blank);
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (key, value.trim_start_matches(is_blank))
}

fn unescape(text: &str, line: usize) -> Result<String, PropertiesError> {
    if !text.contains('\\') {
        return Ok(text.to_owned());
    }
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        let c = match (c, chars.as_str()) {
            ('\\', rest) => match chars.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\u{c}',
                Some('u') => {
                    let digits = rest.get(1..5).filter(|digits| !digits.starts_with('+'));
                    let unit = digits.and_then(|digits| u16::from_str_radix(digits, 16).ok());
                    units.push(unit.ok_or(PropertiesError::Escape(line))?);
                    chars.nth(3);
                    continue;
                }
                Some(other) => other,
                None => break,
            },
            _ => c,
        };
        units.extend(c.encode_utf16(&mut [0; 2]).iter());
    }
    Ok(String::from_utf16_lossy(&units))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(text: &[u8]) -> Vec<(String, String)> {
        let properties = parse_properties(text).unwrap();
        properties
            .into_iter()
            .map(|property| (property.key, property.value))
            .collect()
    }

    #[test]
    fn settings_are_read_as_java_reads_them() {
        let cases: [(&[u8], (&str, &str)); 14] = [
            (b"a=b", ("a", "b")),
            (b"  a : b ", ("a", "b ")),
            (b"a b c", ("a", "b c")),
            (b"a\t=\x0c=b", ("a", "=b")),
            (b"a", ("a", "")),
            (b"=b", ("", "b")),
            (b"a\\=\\ b=c", ("a= b", "c")),
            (b"a=b,\\\n   c\\\r\n\t,d", ("a", "b,c,d")),
            (b"a=b\\\n#c", ("a", "b#c")),
            (b"a=b\\\\\n", ("a", "b\\")),
            (b"a=b\\", ("a", "b")),
            (b"a=\\u0063\\t\\q", ("a", "c\tq")),
            (b"a=\\ud83d\\ude00", ("a", "\u{1f600}")),
            (b"\xef\xbb\xbfa=caf\xe9", ("a", "caf\u{e9}")),
        ];
        for (text, (key, value)) in cases {
            assert_eq!(pairs(text), [(key.to_owned(), value.to_owned())], "{text:?}");
        }
    }

    #[test]
    fn comments_and_empty_lines_are_nothing_whatever_they_say() {
        assert_eq!(pairs(b""), []);
        assert_eq!(pairs(b"\n\r\r\n  # C:\\users\\\n ! x=y\n\t\n").len(), 0);
    }

    #[test]
    fn lines_are_counted_whatever_ends_them() {
        let text = b"# one\r\na=1\r\rb=\\\n2\nc=3";
        let properties = parse_properties(text).unwrap();
        let places: Vec<_> = properties
            .iter()
            .map(|property| (property.line, &text[property.bytes.clone()]))
            .collect();
        let expected: [(usize, &[u8]); 3] = [(2, b"a=1\r"), (4, b"b=\\\n2\n"), (6, b"c=3")];
        assert_eq!(places, expected);
    }

    #[test]
    fn what_is_no_properties_file_is_told() {
        for text in ["a=1\nb=\\u12", "a=1\nb=\\uwxyz", "a=1\nb=\\u+123"] {
            assert_eq!(parse_properties(text.as_bytes()), Err(PropertiesError::Escape(2)));
        }
        assert_eq!(parse_properties(b"\xff\xfea\0"), Err(PropertiesError::Utf16));
    }

    #[test]
    fn what_is_written_reads_back() {
        for text in [
            "a",
            "",
            "  a b ",
            "a=b:c #d\\!",
            "gr\u{f6}\u{df}er \u{1f600}\t\r\n\u{c}",
            "\\u0041",
        ] {
            let key = format!("k{text}");
            let line = property_line(&key, text);
            assert!(line.is_ascii() && line.lines().count() == 1, "{line:?}");
            assert_eq!(pairs(line.as_bytes()), [(key, text.to_owned())], "{line:?}");
        }
    }
}
