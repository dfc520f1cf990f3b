//! The format and limits of a producer's input, shared by the line reader and the CSV reader.

use std::fmt;

use clap::ValueEnum;

/// A line number, from 1, and the line without its terminator.
pub type Numbered = anyhow::Result<(u64, Vec<u8>)>;

pub(crate) type NumberedLines<'a> = Box<dyn Iterator<Item = Numbered> + 'a>;

/// Where a record is in the input.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Place {
    Line(u64),
    /// The elements of an array may share a line.
    Element {
        number: u64,
        line: u64,
    },
}

impl Place {
    /// What `--skip-lines` and `--resume` count.
    pub(crate) fn number(self) -> u64 {
        match self {
            Place::Line(number) | Place::Element { number, .. } => number,
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::Line(line) => write!(f, "line {line}"),
            Place::Element { number, line } => write!(f, "element {number} on line {line}"),
        }
    }
}

/// The text of one record.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) place: Place,
    pub(crate) bytes: Vec<u8>,
}

pub(crate) type Items<'a, T> = Box<dyn Iterator<Item = anyhow::Result<T>> + 'a>;

/// What a line of the input is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Input {
    /// A value, or a key and a value with --key-separator
    #[default]
    Text,
    /// A record as printed by `gracchus consume -o json`, with key, headers, timestamp and partition
    Json,
    /// An element of a JSON array, as the value
    JsonArray,
    /// A CSV row, after a header row; the value is a JSON object with a string for each column
    Csv,
    /// Like text, but without decoding or warnings: only LF and CRLF end a line, and every line is a record
    Raw,
}

/// How `gracchus produce` reads its input.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) input: Input,
    pub(crate) max_request_size: usize,
    pub(crate) key_separator: Option<String>,
    pub(crate) csv_separator: Option<u8>,
    pub(crate) null: Option<String>,
    pub(crate) has_csv_name: bool,
    pub(crate) is_terminal: bool,
}

/// The line length limit. A line may exceed its record, since a JSON escape takes up to six bytes per byte.
pub(crate) fn line_bytes_max(max_request_size: usize) -> usize {
    max_request_size.max(1 << 20).saturating_mul(8)
}

/// Adds `max.request.size` to a line length error.
pub(crate) fn explained(error: text::Error, max_request_size: usize) -> anyhow::Error {
    match error {
        text::Error::LineTooLong { .. } => {
            anyhow::anyhow!("{error}; a record must fit in max.request.size ({max_request_size} bytes)")
        }
        error => error.into(),
    }
}
