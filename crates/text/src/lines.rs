//! The lines of a stream as bytes, each up to a limit. Decoding is the job of [`crate::Decoder`].

use std::io::{BufRead, Chain, Cursor, ErrorKind, Read as _};

use crate::Error;

/// What ends a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineEnds {
    /// LF, CRLF or CR, as in Java's `readLine`.
    Any,
    /// LF or CRLF. Any other CR is data.
    Lf,
    /// `Lf` if there is an LF within the limit of the first line, else `Any`.
    Detect,
}

/// Lines without their ends. After an error there are no more.
#[derive(Debug)]
pub struct Lines<R> {
    /// What detection has read ahead, and the rest.
    source: Chain<Cursor<Vec<u8>>, R>,
    ends: LineEnds,
    bytes_max: usize,
    number: usize,
    after_cr: bool,
    is_finished: bool,
}

impl<R: BufRead> Lines<R> {
    /// Lines of up to `bytes_max` bytes each.
    pub fn new(source: R, ends: LineEnds, bytes_max: usize) -> Lines<R> {
        Lines {
            source: Cursor::new(Vec::new()).chain(source),
            ends,
            bytes_max,
            number: 0,
            after_cr: false,
            is_finished: false,
        }
    }

    /// The number of the line that was returned last, from 1.
    pub fn number(&self) -> usize {
        self.number
    }

    fn read_line(&mut self) -> Result<Option<Vec<u8>>, Error> {
        if self.ends == LineEnds::Detect {
            let (ahead, rest) = self.source.get_mut();
            rest.take(self.bytes_max.saturating_add(2) as u64)
                .read_until(b'\n', ahead.get_mut())?;
            self.ends = if ahead.get_ref().ends_with(b"\n") {
                LineEnds::Lf
            } else {
                LineEnds::Any
            };
        }
        let mut line = Vec::new();
        // One more for the CR of a CRLF.
        while line.len() <= self.bytes_max.saturating_add(1) {
            let buffer = match self.source.fill_buf() {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                result => result?,
            };
            if buffer.is_empty() {
                self.is_finished = true;
                break;
            }
            if std::mem::take(&mut self.after_cr) && buffer[0] == b'\n' {
                self.source.consume(1);
                continue;
            }
            let end = match self.ends {
                LineEnds::Lf => memchr::memchr(b'\n', buffer),
                LineEnds::Any | LineEnds::Detect => memchr::memchr2(b'\n', b'\r', buffer),
            };
            let length = end.unwrap_or(buffer.len());
            line.extend_from_slice(&buffer[..length]);
            self.after_cr = buffer.get(length) == Some(&b'\r');
            self.source.consume(length + usize::from(end.is_some()));
            if end.is_some() {
                line.pop_if(|last| *last == b'\r');
                break;
            }
        }
        if self.is_finished && line.is_empty() {
            return Ok(None);
        }
        self.number += 1;
        if line.len() > self.bytes_max {
            return Err(Error::LineTooLong {
                line: self.number,
                bytes_max: self.bytes_max,
            });
        }
        Ok(Some(line))
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = Result<Vec<u8>, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_finished {
            return None;
        }
        self.read_line()
            .inspect_err(|_| self.is_finished = true)
            .transpose()
    }
}
