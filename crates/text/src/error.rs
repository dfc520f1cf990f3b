//! Why text cannot be read. No error quotes the text, which may be a secret.

use std::io;
use std::path::PathBuf;

/// Why text cannot be read. Lines count from 1.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The source failed, or its UTF-16 is malformed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The input as a whole is past its limit.
    #[error("larger than the limit of {}", size(*bytes_max))]
    TooLarge { bytes_max: usize },
    /// A line, or the CSV row that starts on it, is past its limit.
    #[error("line {line} is longer than the limit of {}", size(*bytes_max))]
    LineTooLong { line: usize, bytes_max: usize },
    /// The text is in a legacy encoding, or is no text.
    #[error("line {line} is not valid UTF-8 (byte 0x{byte:02X}); save the file as UTF-8")]
    NotUtf8 { line: usize, byte: u8 },
    /// A quoted CSV field runs to the end of the input.
    #[error("the row on line {line} has a quote that is never closed")]
    UnclosedQuote { line: usize },
    /// A quoted CSV field goes on after its closing quote.
    #[error("the row on line {line} has text after a closing quote; double a quote inside a field")]
    StrayQuote { line: usize },
    /// A CSV row is wider than any spreadsheet.
    #[error("line {line} has more than the limit of {} columns", crate::csv::COLUMNS_MAX)]
    TooManyColumns { line: usize },
}

/// An [`Error`] and the file that it is about.
#[derive(Debug, thiserror::Error)]
#[error("cannot read {}: {cause}", path.display())]
pub struct FileError {
    /// The file, as it was named.
    pub path: PathBuf,
    /// What is wrong with it.
    pub cause: Error,
}

fn size(bytes: usize) -> String {
    match bytes.trailing_zeros() {
        20.. if bytes > 0 => format!("{} MiB", bytes >> 20),
        10..20 => format!("{} KiB", bytes >> 10),
        _ => format!("{bytes} bytes"),
    }
}
