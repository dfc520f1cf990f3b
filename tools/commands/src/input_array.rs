//! `gracchus produce -i json-array`: the elements of a JSON array, one at a time, without the white space between their tokens.

use std::io::{BufReader, Bytes, Read};

use anyhow::{anyhow, bail, ensure};
use serde::de::IgnoredAny;
use text::Decoder;

use crate::files::json_error;
use crate::input_source::{Entry, Place, line_bytes_max};
use crate::json_path::Strings;

pub(crate) struct Elements<R> {
    bytes: Bytes<BufReader<Decoder<R>>>,
    max_request_size: usize,
    line: u64,
    previous: u8,
    count: u64,
    /// Whether the last element was followed by a comma.
    is_open: bool,
}

impl<R: Read> Elements<R> {
    pub(crate) fn new(input: R, max_request_size: usize) -> Elements<R> {
        Elements {
            bytes: BufReader::new(Decoder::of_text(input)).bytes(),
            max_request_size,
            line: 1,
            previous: 0,
            count: 0,
            is_open: false,
        }
    }

    /// The next byte, with every line end as one LF.
    fn byte(&mut self) -> anyhow::Result<Option<u8>> {
        let Some(byte) = self.bytes.next().transpose()? else {
            return Ok(None);
        };
        match (std::mem::replace(&mut self.previous, byte), byte) {
            (b'\r', b'\n') => self.byte(),
            (_, b'\r' | b'\n') => {
                self.line += 1;
                Ok(Some(b'\n'))
            }
            _ => Ok(Some(byte)),
        }
    }

    fn token_start(&mut self) -> anyhow::Result<Option<u8>> {
        loop {
            match self.byte()? {
                Some(byte) if byte.is_ascii_whitespace() => {}
                other => return Ok(other),
            }
        }
    }

    /// Several arrays may follow each other, as from concatenated files.
    fn element(&mut self) -> anyhow::Result<Option<Entry>> {
        let mut first = self.token_start()?;
        while !self.is_open {
            let Some(bracket) = first else { return Ok(None) };
            ensure!(
                bracket == b'[',
                "line {}: expected `[` or the end of the input; for one value per line, omit -i",
                self.line
            );
            first = self.token_start()?;
            self.is_open = first != Some(b']');
            if !self.is_open {
                first = self.token_start()?;
            }
        }
        self.count += 1;
        let place = Place::Element {
            number: self.count,
            line: self.line,
        };
        let (line, mut bytes) = (self.line, self.text(first, place)?);
        ensure!(
            str::from_utf8(&bytes).is_ok(),
            "{place} is not valid UTF-8; save the file as UTF-8"
        );
        ensure!(
            !bytes.is_empty(),
            "line {line}: expected a value; JSON allows no trailing comma"
        );
        serde_json::from_slice::<IgnoredAny>(&bytes).map_err(|error| {
            let cause = json_error(&bytes, &error).replace(
                &format!(" at line {} column {}", error.line(), error.column()),
                "",
            );
            anyhow!(
                "line {}: invalid JSON: {cause}",
                line + error.line().saturating_sub(1) as u64
            )
        })?;
        let mut strings = Strings::default();
        bytes.retain(|byte| strings.contain(*byte) || !byte.is_ascii_whitespace());
        Ok(Some(Entry { place, bytes }))
    }

    /// Everything up to the comma or bracket that ends an element.
    fn text(&mut self, mut next: Option<u8>, place: Place) -> anyhow::Result<Vec<u8>> {
        let (mut text, mut strings, mut depth) = (Vec::new(), Strings::default(), 0_usize);
        let (limit, size) = (line_bytes_max(self.max_request_size), self.max_request_size);
        while let Some(byte) = next {
            match byte {
                _ if strings.contain(byte) => {
                    ensure!(byte != b'\n', "line {}: a string is not closed", self.line - 1)
                }
                b',' | b']' if depth == 0 => {
                    self.is_open = byte == b',';
                    return Ok(text);
                }
                b'[' | b'{' => depth += 1,
                b']' | b'}' => depth = depth.saturating_sub(1),
                _ => {}
            }
            text.push(byte);
            ensure!(
                text.len() <= limit,
                "{place} exceeds the limit of {limit} bytes; a record must fit in max.request.size ({size} bytes)"
            );
            next = self.byte()?;
        }
        bail!("{place}: the input ends before the closing bracket")
    }
}

impl<R: Read> Iterator for Elements<R> {
    type Item = anyhow::Result<Entry>;

    fn next(&mut self) -> Option<Self::Item> {
        self.element().transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> anyhow::Result<Vec<String>> {
        Elements::new(json.as_bytes(), 0)
            .map(|it| Ok(String::from_utf8(it?.bytes)?))
            .collect()
    }

    #[test]
    fn elements_keep_their_digits_order_and_strings() {
        let elements =
            read("\u{feff}[\r\n {\"b\": 19.90, \"a\": [\"], \\\"\"]},\r\n 7 ] [] [null]\n").unwrap();
        assert_eq!(elements, [r#"{"b":19.90,"a":["], \""]}"#, "7", "null"]);
    }

    #[test]
    fn a_mistake_is_named_with_its_line() {
        for (json, words) in [
            ("[1,\r\n{\r\n\"a\" 1}]", "line 3: invalid JSON"),
            ("[1 2]", "line 1: invalid JSON"),
            ("[1,\n]", "line 2: expected a value"),
            ("[1,\n2", "element 2 on line 2: the input ends"),
            ("[\"a\n]", "line 1: a string is not closed"),
            ("[1]\nx", "line 2: expected `[`"),
        ] {
            let error = read(json).unwrap_err().to_string();
            assert!(error.starts_with(words), "{json}: {error}");
        }
    }

    #[test]
    fn an_endless_element_is_refused() {
        let error = Elements::new(std::io::repeat(b'['), 0)
            .next()
            .unwrap()
            .unwrap_err();
        assert!(error.to_string().contains("exceeds the limit"), "{error}");
    }
}
