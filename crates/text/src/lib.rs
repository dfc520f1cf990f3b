//! The one reader of users' files. A file gives the same text with or without a byte order mark, in UTF-8 or UTF-16, and with any
//! line ends. Every read has a limit, which is checked before the memory is allocated. Nothing is replaced silently.

pub mod csv;
mod decoder;
mod error;
mod file;
mod lines;
pub mod providers;
pub mod regex;

pub use decoder::{Decoder, decode};
pub use error::{Error, FileError};
pub use file::{read, read_bytes, read_to_limit};
pub use lines::{LineEnds, Lines};
