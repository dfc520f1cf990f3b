//! What the start of a producer's input says about the whole: text or binary, and whether lines are the wrong unit.

use std::io::{self, Read};

use serde::de::IgnoredAny;
use text::Decoder;
use text::csv::Rows;

const SAMPLE_BYTES: usize = 64 << 10;

/// The start of an input, and whether that is all. It does not wait for more once it has a line.
pub(super) fn read(input: &mut impl Read) -> io::Result<(Vec<u8>, bool)> {
    let (mut start, mut chunk) = (Vec::new(), vec![0; SAMPLE_BYTES]);
    while start.len() < SAMPLE_BYTES && !start.contains(&b'\n') {
        match input.read(&mut chunk) {
            Ok(0) => return Ok((start, true)),
            Ok(length) => start.extend_from_slice(&chunk[..length]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok((start, false))
}

/// The decoded sample; `None` for binary data, even if it starts like a byte order mark.
pub(super) fn as_text(start: &[u8]) -> Option<String> {
    let mut decoded = Vec::new();
    // After its first line, or when it is full, a sample may end inside a character.
    let is_whole = Decoder::of_text(start).read_to_end(&mut decoded).is_ok();
    let may_be_cut = decoded.contains(&b'\n') || (start.len() >= SAMPLE_BYTES && !decoded.is_empty());
    let text = match str::from_utf8(&decoded) {
        Ok(text) if is_whole || may_be_cut => text,
        Err(error) if may_be_cut && error.error_len().is_none() => {
            str::from_utf8(&decoded[..error.valid_up_to()]).ok()?
        }
        _ => return None,
    };
    // Almost any bytes are valid UTF-16, so that takes more evidence.
    let is_plausible = match start {
        [0xef, 0xbb, 0xbf, ..] => return Some(text.to_owned()),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] if text.contains(['\n', '\r']) => return Some(text.to_owned()),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => text.contains(|it: char| it.is_ascii()),
        _ => !start.contains(&0) || text.contains(['\n', '\r']),
    };
    let has_controls = text.contains(|it: char| it.is_ascii_control() && !"\t\n\r\x1b".contains(it));
    (is_plausible && !has_controls).then(|| text.to_owned())
}

/// The opening bracket of a JSON value that continues after its first line.
pub(super) fn multiline_json(sample: &str) -> Option<u8> {
    let sample = sample.trim_start();
    let bracket = sample.bytes().next().filter(|it| b"[{".contains(it))?;
    let error = |json: &str| {
        serde_json::Deserializer::from_str(json)
            .into_iter::<IgnoredAny>()
            .next()?
            .err()
    };
    let (first_line, _) = sample.split_once(['\n', '\r'])?;
    (error(first_line)?.is_eof() && error(sample).is_none_or(|it| it.is_eof())).then_some(bracket)
}

/// Whether a row of names is followed by rows of as many fields, not all of which are names.
pub(super) fn is_csv(sample: &str) -> bool {
    let rows = Rows::new(sample.as_bytes(), SAMPLE_BYTES).map_while(Result::ok);
    let rows: Vec<_> = rows.take(5).map(|row| row.fields).collect();
    let is_name = |field: &String| {
        field.starts_with(char::is_alphabetic)
            && field
                .chars()
                .all(|it| it.is_alphanumeric() || " _-.()".contains(it))
    };
    let [header, data @ ..] = &rows[..] else {
        return false;
    };
    header.len() > 1
        && header.iter().all(is_name)
        && data.iter().all(|row| row.len() == header.len())
        && !data.iter().flatten().all(is_name)
}
