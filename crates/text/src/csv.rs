//! CSV as spreadsheets save it, a row at a time. What a header is, and how many columns a row needs, is up to the caller.

use std::io::Read;

use csv_core::{ReadFieldResult, Reader, ReaderBuilder};

use crate::decoder::utf8;
use crate::{Decoder, Error, LineEnds, Lines};

/// The width of a sheet in Excel.
pub const COLUMNS_MAX: usize = 16_384;

/// In a tie the later wins: text has commas more often than semicolons or tabs.
const SEPARATORS: [u8; 4] = *b"|,;\t";

/// A row that has at least one field that is not blank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The line on which it starts, from 1.
    pub line: usize,
    /// Unquoted and not trimmed. A line break in a field is `\n`.
    pub fields: Vec<String>,
}

/// The rows of a stream in any encoding that [`Decoder`] reads. The separator is the one that Excel's line `sep=;` names, or else
/// the most frequent of comma, semicolon, tab and `|` in the first line. Stop at the first error.
#[derive(Debug)]
pub struct Rows<R> {
    lines: Lines<Decoder<R>>,
    bytes_max: usize,
    parser: Option<Reader>,
}

impl<R: Read> Rows<R> {
    /// Rows of up to `bytes_max` bytes each.
    pub fn new(source: R, bytes_max: usize) -> Rows<R> {
        let lines = Lines::new(Decoder::of_text(source), LineEnds::Any, bytes_max);
        Rows {
            lines,
            bytes_max,
            parser: None,
        }
    }

    /// Uses this separator instead of detecting one.
    pub fn with_separator(self, separator: u8) -> Rows<R> {
        Rows {
            parser: Some(parser(separator)),
            ..self
        }
    }

    fn next_row(&mut self) -> Result<Option<Row>, Error> {
        while let Some(text) = self.lines.next().transpose()? {
            match text[..] {
                [b's', b'e', b'p', b'=', separator] if self.lines.number() == 1 => {
                    self.parser.get_or_insert_with(|| parser(separator));
                }
                _ if text.trim_ascii().is_empty() => {}
                _ => {
                    let row = self.parse_row(text)?;
                    if row.fields.iter().any(|field| !field.trim().is_empty()) {
                        return Ok(Some(row));
                    }
                }
            }
        }
        Ok(None)
    }

    /// The row that starts with the line `text`.
    fn parse_row(&mut self, mut text: Vec<u8>) -> Result<Row, Error> {
        let (line, bytes_max) = (self.lines.number(), self.bytes_max);
        let parser = self.parser.get_or_insert_with(|| parser(detect_separator(&text)));
        let (mut fields, mut field, mut row_bytes) = (Vec::new(), Vec::new(), 0);
        let (mut output, mut raw) = ([0; 1024], Vec::new());
        while row_bytes + text.len() <= bytes_max {
            text.push(b'\n');
            row_bytes += text.len();
            let mut input = &text[..];
            while !input.is_empty() {
                let (result, read, written) = parser.read_field(input, &mut output);
                raw.extend_from_slice(&input[..read]);
                input = &input[read..];
                field.extend_from_slice(&output[..written]);
                let ReadFieldResult::Field { record_end } = result else {
                    continue;
                };
                if fields.len() == COLUMNS_MAX {
                    return Err(Error::TooManyColumns { line });
                }
                if has_stray_quote(&raw) {
                    return Err(Error::StrayQuote { line });
                }
                raw.clear();
                fields.push(utf8(&field, line)?.to_owned());
                field.clear();
                if record_end {
                    return Ok(Row { line, fields });
                }
            }
            text = self.lines.next().ok_or(Error::UnclosedQuote { line })??;
        }
        Err(Error::LineTooLong { line, bytes_max })
    }
}

impl<R: Read> Iterator for Rows<R> {
    type Item = Result<Row, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_row().transpose()
    }
}

/// Whether text follows the closing quote of a field, which comes with its terminator. The parser would drop that quote.
fn has_stray_quote(raw: &[u8]) -> bool {
    let [field @ .., _] = raw else { return false };
    let mut outside_quotes = field.trim_ascii_end().split(|byte| *byte == b'"').step_by(2);
    field.starts_with(b"\"") && outside_quotes.any(|part| !part.is_empty())
}

fn parser(separator: u8) -> Reader {
    ReaderBuilder::new().delimiter(separator).build()
}

fn detect_separator(line: &[u8]) -> u8 {
    let unquoted = || line.split(|byte| *byte == b'"').step_by(2).flatten();
    let count = |separator: &u8| unquoted().filter(|byte| *byte == separator).count();
    SEPARATORS
        .into_iter()
        .max_by_key(count)
        .filter(|it| count(it) > 0)
        .unwrap_or(b',')
}

/// A row with commas and without its line end, which [`Rows`] reads back.
pub fn line<S: AsRef<str>>(fields: impl IntoIterator<Item = S>) -> String {
    let is_special = |byte: u8| SEPARATORS.contains(&byte) || b"\"\r\n".contains(&byte);
    let quoted = |field: S| match field.as_ref() {
        field if field.bytes().any(is_special) => format!("\"{}\"", field.replace('"', "\"\"")),
        field => field.to_owned(),
    };
    fields.into_iter().map(quoted).collect::<Vec<_>>().join(",")
}

/// Puts an apostrophe before what a spreadsheet would run as a formula.
/// One that divides at semicolons or tabs begins a cell there, and at the end of a line,
/// whatever the quotes say.
pub fn without_formulas(text: &str) -> String {
    const DIVIDERS: [char; 4] = [';', '\t', '\r', '\n'];
    let pieces = text.split_inclusive(DIVIDERS).flat_map(|piece| {
        let cell = piece.trim_start_matches([' ', '"']).trim_end_matches(DIVIDERS);
        let is_formula = cell.starts_with(['=', '+', '-', '@']) && cell.parse::<f64>().is_err();
        [if is_formula { "'" } else { "" }, piece]
    });
    pieces.collect()
}
