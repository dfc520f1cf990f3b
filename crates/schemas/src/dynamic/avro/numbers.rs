//! Carries numbers with more digits than an `f64` has through the JSON parser, so that a decimal is never rounded.

use serde_json::Value;

const EXACT_DIGITS: usize = 15;

/// Wraps each such number of valid JSON in an object for [`digits`]. `None` if there is none.
pub(in crate::dynamic) fn wrapped(json: &str) -> Option<String> {
    let (mut out, mut copied, mut bytes) = (String::new(), 0, json.bytes().enumerate().peekable());
    while let Some((start, byte)) = bytes.next() {
        if byte == b'"' {
            while let Some((_, b'\\')) = bytes.find(|(_, it)| b"\"\\".contains(it)) {
                bytes.next();
            }
        } else if byte == b'-' || byte.is_ascii_digit() {
            let rest =
                std::iter::from_fn(|| bytes.next_if(|(_, it)| it.is_ascii_digit() || b".eE+-".contains(it)));
            let number = json.get(start..=start + rest.count())?;
            if number.len() > EXACT_DIGITS && number.parse::<i64>().is_err() {
                out.extend([json.get(copied..start)?, r#"{"\u0000number":""#, number, "\"}"]);
                copied = start + number.len();
            }
        }
    }
    json.get(copied..).filter(|_| copied > 0).map(|rest| out + rest)
}

pub(super) fn digits(value: &Value) -> Option<&str> {
    value
        .as_object()
        .filter(|it| it.len() == 1)?
        .get("\0number")?
        .as_str()
}
