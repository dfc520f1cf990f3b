//! Cuts the input of a producer into numbered lines, in bounded memory. Binary input is never decoded.

use std::io::{self, BufReader, Cursor, Read};

use text::{Decoder, LineEnds, Lines};
use tokio::sync::mpsc;

use super::{input_csv, input_sample};
use crate::input_array::Elements;
pub use crate::input_source::Numbered;
use crate::input_source::{Entry, Input, Items, NumberedLines, Place, Source, explained, line_bytes_max};

/// How far the reading thread may be ahead of the producer.
const AHEAD_LINES_MAX: usize = 10_000;
const AHEAD_BYTES_MAX: usize = 16 << 20;

impl Source {
    /// The lines that are records. Blocks until the input begins. Stop at the first error.
    pub(super) fn entries<'a>(
        &self,
        input: impl Read + 'a,
        warn: fn(&str),
    ) -> anyhow::Result<Items<'a, Entry>> {
        let size = self.max_request_size;
        let lines = match self.input {
            Input::JsonArray => return Ok(Box::new(Elements::new(input, size))),
            Input::Text => self.text_lines(input, warn)?,
            Input::Raw => numbered(BufReader::new(input), LineEnds::Lf, size),
            Input::Json => {
                let lines = decoded(input, size);
                without(lines, |line| line.trim_ascii().is_empty())
            }
            Input::Csv => input_csv::objects(input, self, warn)?,
        };
        Ok(Box::new(lines.map(|line| {
            line.map(|(number, bytes)| Entry {
                place: Place::Line(number),
                bytes,
            })
        })))
    }

    fn text_lines<'a>(&self, mut input: impl Read + 'a, warn: fn(&str)) -> io::Result<NumberedLines<'a>> {
        let (start, is_at_end) = input_sample::read(&mut input)?;
        let sample = input_sample::as_text(&start);
        // A terminal reports its end only once.
        let input = Cursor::new(start).chain(input.take(if is_at_end { 0 } else { u64::MAX }));
        let lines = match &sample {
            Some(_) => warn_of_mixed_ends(decoded(input, self.max_request_size), warn),
            None => numbered(BufReader::new(input), LineEnds::Lf, self.max_request_size),
        };
        if let Some(warning) = self.warning(sample.as_deref()) {
            warn(&format!("{warning} (-i raw turns this warning off)"));
        }
        Ok(match self.key_separator.clone() {
            Some(separator) => without(lines, move |line| {
                line.trim_ascii().is_empty()
                    && super::record_input::find(line, separator.as_bytes()).is_none()
            }),
            None if sample.is_none() || self.is_terminal || self.null.as_deref() == Some("") => lines,
            None => without_empty_end(lines, warn),
        })
    }

    fn warning(&self, sample: Option<&str>) -> Option<&'static str> {
        let looks_like_csv = || self.key_separator.is_none() && sample.is_some_and(input_sample::is_csv);
        if self.has_csv_name || looks_like_csv() {
            return Some(
                "the input looks like CSV, but each line becomes a record, including the header; -i csv \
                 writes a JSON object for each row",
            );
        }
        match sample.map(input_sample::multiline_json) {
            None => {
                Some("the input is not UTF-8 text; its bytes are written unchanged, split at each line feed")
            }
            Some(Some(b'[')) => Some(
                "the input is one JSON array, but each line becomes a record; -i json-array writes each element",
            ),
            Some(Some(_)) => Some(
                "the input has JSON on several lines, but each line becomes a record; `jq -c .` prints one value per line",
            ),
            Some(None) => None,
        }
    }
}

/// Every line of an input.
pub fn numbered<'a>(
    input: impl io::BufRead + 'a,
    ends: LineEnds,
    max_request_size: usize,
) -> NumberedLines<'a> {
    let lines = Lines::new(input, ends, line_bytes_max(max_request_size));
    Box::new(
        (1..).zip(lines).map(move |(number, line)| {
            Ok((number, line.map_err(|error| explained(error, max_request_size))?))
        }),
    )
}

/// The lines of a text. Concatenated files have a byte order mark on a later line too.
fn decoded<'a>(input: impl Read + 'a, max_request_size: usize) -> NumberedLines<'a> {
    let lines = numbered(Decoder::of_text(input), LineEnds::Detect, max_request_size);
    Box::new(lines.map(|numbered| {
        let (number, line) = numbered?;
        Ok((
            number,
            line.strip_prefix("\u{feff}".as_bytes())
                .map(Vec::from)
                .unwrap_or(line),
        ))
    }))
}

/// A CR beside LF may be data, as in HL7, or the line end of a file to which an editor has added an LF.
fn warn_of_mixed_ends(lines: NumberedLines<'_>, warn: fn(&str)) -> NumberedLines<'_> {
    let mut has_warned = false;
    Box::new(lines.inspect(move |numbered| {
        if let Ok((number, line)) = numbered
            && !has_warned
            && line.contains(&b'\r')
        {
            has_warned = true;
            warn(&format!(
                "line {number} has a CR, which is kept in the record because the input also has LF line \
                 endings"
            ));
        }
    }))
}

fn without<'a>(lines: NumberedLines<'a>, is_skipped: impl Fn(&[u8]) -> bool + 'a) -> NumberedLines<'a> {
    Box::new(lines.filter(move |line| !line.as_ref().is_ok_and(|(_, line)| is_skipped(line))))
}

/// Holds empty lines back until another line follows. Those before any text pass, so `echo` alone writes an empty record.
fn without_empty_end(lines: NumberedLines<'_>, warn: fn(&str)) -> NumberedLines<'_> {
    let (mut lines, mut held, mut has_text) = (lines.peekable(), 0..0, false);
    let is_empty = |line: &Numbered| line.as_ref().is_ok_and(|(_, line)| line.is_empty());
    Box::new(std::iter::from_fn(move || {
        while has_text && let Some(Ok((number, _))) = lines.next_if(is_empty) {
            let first = if held.is_empty() { number } else { held.start };
            held = first..number + 1;
        }
        match held.next() {
            Some(number) if lines.peek().is_some() => Some(Ok((number, Vec::new()))),
            Some(_) => {
                warn("ignoring empty lines at the end of the input; -i raw writes them as records");
                None
            }
            None => lines.next().inspect(|line| has_text |= !is_empty(line)),
        }
    }))
}

/// Reads lines on a thread of their own: a terminal may take its time.
pub fn read_ahead(
    open: impl FnOnce() -> anyhow::Result<NumberedLines<'static>> + Send + 'static,
) -> mpsc::Receiver<Numbered> {
    read_ahead_by(open, |(_, line)| line.len())
}

pub(crate) fn read_ahead_by<T: Send + 'static>(
    open: impl FnOnce() -> anyhow::Result<Items<'static, T>> + Send + 'static,
    size: fn(&T) -> usize,
) -> mpsc::Receiver<anyhow::Result<T>> {
    let (sender, receiver) = mpsc::channel(AHEAD_LINES_MAX);
    let runtime = tokio::runtime::Handle::current();
    std::thread::spawn(move || {
        let mut bytes = 0;
        for line in open().unwrap_or_else(|error| Box::new(std::iter::once(Err(error)))) {
            bytes += line.as_ref().map_or(0, size);
            let is_last = line.is_err();
            if sender.blocking_send(line).is_err() || is_last {
                return;
            }
            if bytes >= AHEAD_BYTES_MAX {
                // Waits until the channel is empty.
                drop(runtime.block_on(sender.reserve_many(AHEAD_LINES_MAX)));
                bytes = 0;
            }
        }
    });
    receiver
}
