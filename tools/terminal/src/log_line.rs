//! The log for people: one line an event, whatever a message holds. Names come from clients, who must not write lines of
//! their own.

use std::io::{self, Write};

/// Begins a colour. The formatter leaves it in no message.
const ESCAPE: u8 = 0x1b;

/// Takes a whole event with each write, and spells out the control characters before its end.
pub struct OneLine<W>(pub W);

impl<W: Write> Write for OneLine<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let mut line = Vec::with_capacity(event.len());
        for &byte in event.strip_suffix(b"\n").unwrap_or(event) {
            if byte.is_ascii_control() && byte != ESCAPE {
                line.extend(byte.escape_ascii());
            } else {
                line.push(byte);
            }
        }
        line.push(b'\n');
        self.0.write_all(&line)?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
