//! Byte order marks and UTF-16. A legacy code page is never guessed.

use std::borrow::Cow;
use std::io::{self, BufRead, Read};

use crate::Error;

const CHUNK_BYTES: usize = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Unchanged,
    Utf16Le,
    Utf16Be,
    Utf32,
}

const MARKS: [(&[u8], Encoding); 5] = [
    (b"\xef\xbb\xbf", Encoding::Unchanged),
    (b"\xff\xfe\0\0", Encoding::Utf32),
    (b"\0\0\xfe\xff", Encoding::Utf32),
    (b"\xff\xfe", Encoding::Utf16Le),
    (b"\xfe\xff", Encoding::Utf16Be),
];

/// Bytes that are known to be text: without a byte order mark, and with every line end as `\n`.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
    if !bytes.contains(&b'\r')
        && encoding_without_mark(bytes) == Encoding::Unchanged
        && let Ok(text) = str::from_utf8(bytes)
    {
        return Ok(text.trim_start_matches('\u{feff}').into());
    }
    let mut decoded = Vec::new();
    Decoder::of_text(bytes).read_to_end(&mut decoded)?;
    let mut previous = 0;
    decoded.retain_mut(|byte| {
        let ends_crlf = (std::mem::replace(&mut previous, *byte), *byte) == (b'\r', b'\n');
        if *byte == b'\r' {
            *byte = b'\n';
        }
        !ends_crlf
    });
    Ok(utf8(&decoded, 1)?
        .trim_start_matches('\u{feff}')
        .to_owned()
        .into())
}

/// Checks text that starts on `first_line`.
pub(crate) fn utf8(bytes: &[u8], first_line: usize) -> Result<&str, Error> {
    str::from_utf8(bytes).map_err(|error| Error::NotUtf8 {
        line: first_line + memchr::memchr_iter(b'\n', &bytes[..error.valid_up_to()]).count(),
        byte: bytes[error.valid_up_to()],
    })
}

/// Text has no NUL, so one in every other byte is UTF-16.
fn encoding_without_mark(start: &[u8]) -> Encoding {
    match start {
        [1..=255, 0, 1..=255, 0, ..] => Encoding::Utf16Le,
        [0, 1..=255, 0, 1..=255, ..] => Encoding::Utf16Be,
        _ => Encoding::Unchanged,
    }
}

/// Removes a byte order mark from a stream, and turns UTF-16 into UTF-8. Other bytes pass unchanged and unchecked. It never waits
/// for more input while it has a line to give, so it can read a terminal.
#[derive(Debug)]
pub struct Decoder<R> {
    source: R,
    is_text: bool,
    encoding: Option<Encoding>,
    /// The start of a byte order mark, or of a UTF-16 character.
    undecoded: Vec<u8>,
    decoded: Vec<u8>,
    consumed: usize,
    at_end: bool,
}

impl<R: Read> Decoder<R> {
    /// For input that may be binary: only a byte order mark makes it UTF-16.
    pub fn new(source: R) -> Decoder<R> {
        Decoder {
            source,
            is_text: false,
            encoding: None,
            undecoded: Vec::new(),
            decoded: Vec::new(),
            consumed: 0,
            at_end: false,
        }
    }

    /// For input that must be text: UTF-16 is recognised without a mark too.
    pub fn of_text(source: R) -> Decoder<R> {
        Decoder {
            is_text: true,
            ..Decoder::new(source)
        }
    }

    fn read_chunk(&mut self) -> io::Result<()> {
        let mut chunk = [0; CHUNK_BYTES];
        let length = loop {
            match self.source.read(&mut chunk) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                result => break result?,
            }
        };
        self.undecoded.extend_from_slice(&chunk[..length]);
        self.at_end = length == 0;
        Ok(())
    }

    /// `None` while the bytes so far leave it open.
    fn detect(&mut self) -> Option<Encoding> {
        let start = &self.undecoded;
        if start.len() < 4 && !start.contains(&b'\n') && !self.at_end {
            return None;
        }
        Some(match MARKS.iter().find(|(mark, _)| start.starts_with(mark)) {
            Some((mark, encoding)) => {
                self.undecoded.drain(..mark.len());
                *encoding
            }
            None if self.is_text => encoding_without_mark(start),
            None => Encoding::Unchanged,
        })
    }

    fn decode_utf16(&mut self, unit: fn([u8; 2]) -> u16) -> io::Result<()> {
        let mut pairs = self.undecoded.as_chunks::<2>().0;
        // A high surrogate waits for its other half.
        if let [before @ .., last] = pairs
            && (0xd800..0xdc00).contains(&unit(*last))
        {
            pairs = before;
        }
        let text: String = char::decode_utf16(pairs.iter().map(|pair| unit(*pair)))
            .collect::<Result<_, _>>()
            .map_err(|_| invalid("starts as UTF-16, but has an unpaired surrogate"))?;
        self.undecoded.drain(..pairs.len() * 2);
        if self.at_end && !self.undecoded.is_empty() {
            return Err(invalid("starts as UTF-16, but ends inside a character"));
        }
        self.decoded = text.into_bytes();
        Ok(())
    }
}

fn invalid(cause: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("the input {cause}; save it as UTF-8"),
    )
}

impl<R: Read> BufRead for Decoder<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.consumed == self.decoded.len() && !self.at_end {
            self.decoded.clear();
            self.consumed = 0;
            self.read_chunk()?;
            self.encoding = self.encoding.or_else(|| self.detect());
            match self.encoding {
                None => {}
                Some(Encoding::Unchanged) => std::mem::swap(&mut self.decoded, &mut self.undecoded),
                Some(Encoding::Utf16Le) => self.decode_utf16(u16::from_le_bytes)?,
                Some(Encoding::Utf16Be) => self.decode_utf16(u16::from_be_bytes)?,
                Some(Encoding::Utf32) => return Err(invalid("is UTF-32")),
            }
        }
        Ok(&self.decoded[self.consumed..])
    }

    fn consume(&mut self, amount: usize) {
        self.consumed = (self.consumed + amount).min(self.decoded.len());
    }
}

impl<R: Read> Read for Decoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}
