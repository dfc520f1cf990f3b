//! Finds where each of some concatenated JSON objects ends, looking at each byte once. It does not check them.

use client::Bytes;

use crate::call::JSON_BYTES_MAX;
use crate::failure::{BAD_REQUEST, Failure, TOO_LARGE};
use crate::format::Quoting;

#[derive(Default)]
pub(super) struct Splitter {
    /// What has come, and is not looked at yet.
    pub(super) unread: Bytes,
    begun: Vec<u8>,
    depth: usize,
    quoting: Quoting,
}

impl Splitter {
    /// The next object, or `None` when all that has come is used up.
    pub(super) fn next(&mut self) -> Result<Option<Vec<u8>>, Failure> {
        let unread = std::mem::take(&mut self.unread);
        for (at, &byte) in unread.iter().enumerate() {
            match byte {
                _ if self.depth == 0 && byte.is_ascii_whitespace() => continue,
                _ if self.depth == 0 && byte != b'{' => {
                    return Err(Failure::new(
                        BAD_REQUEST,
                        format!(
                            "found `{}` outside a record; send a sequence of JSON objects",
                            byte.escape_ascii()
                        ),
                    ));
                }
                _ if self.begun.len() >= JSON_BYTES_MAX => {
                    return Err(Failure::new(
                        TOO_LARGE,
                        "a record exceeds the limit of 8 MiB of JSON",
                    ));
                }
                _ if self.quoting.is_inside(byte) => {}
                b'{' => self.depth += 1,
                b'}' => self.depth -= 1,
                _ => {}
            }
            self.begun.push(byte);
            if self.depth == 0 {
                self.unread = unread.slice(at + 1..);
                return Ok(Some(std::mem::take(&mut self.begun)));
            }
        }
        Ok(None)
    }

    pub(super) fn is_within_object(&self) -> bool {
        self.depth > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_found_wherever_the_chunks_end() {
        let objects = [r#"{"a":"}\"{\\","b":[{}]}"#, "{}", "{ }"];
        let text = format!(" {}{}\r\n{}\n", objects[0], objects[1], objects[2]);
        for size in 1..text.len() {
            let (mut splitter, mut found) = (Splitter::default(), Vec::new());
            for chunk in text.as_bytes().chunks(size) {
                splitter.unread = Bytes::copy_from_slice(chunk);
                found.extend(std::iter::from_fn(|| splitter.next().unwrap()));
            }
            assert_eq!(found, objects.map(str::as_bytes));
            assert!(!splitter.is_within_object());
        }
    }
}
