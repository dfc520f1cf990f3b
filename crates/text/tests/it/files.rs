//! A file reads the same however it was saved, and however a pipe cuts it.

use std::io::{self, Read};

use text::csv::{self, Rows};
use text::{Decoder, LineEnds, Lines};

/// The text in each encoding, with each line end.
fn saved_forms(text: &str) -> Vec<Vec<u8>> {
    let mut forms = Vec::new();
    for end in ["\n", "\r\n", "\r"] {
        for mark in ["", "\u{feff}"] {
            let text = format!("{mark}{}", text.replace('\n', end));
            forms.push(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
            forms.push(text.encode_utf16().flat_map(u16::to_be_bytes).collect());
            forms.push(text.into_bytes());
        }
    }
    forms
}

struct ByteAtATime<'a>(&'a [u8]);

impl Read for ByteAtATime<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(&mut buffer[..1])
    }
}

fn lines(source: Decoder<impl Read>) -> Vec<Vec<u8>> {
    Lines::new(source, LineEnds::Detect, 100)
        .map(Result::unwrap)
        .collect()
}

fn rows(source: impl Read) -> Result<Vec<Vec<String>>, String> {
    Rows::new(source, 64 << 10)
        .map(|row| row.map(|it| it.fields).map_err(|it| it.to_string()))
        .collect()
}

#[test]
fn every_saved_form_gives_the_same_text_and_lines() {
    let clean = "Zoë 😀\n\nlast\n";
    let expected: Vec<_> = clean.lines().map(str::as_bytes).collect();
    for form in saved_forms(clean) {
        assert_eq!(text::decode(&form).unwrap(), clean, "{form:?}");
        assert_eq!(lines(Decoder::of_text(&form[..])), expected, "{form:?}");
        assert_eq!(lines(Decoder::of_text(ByteAtATime(&form))), expected, "{form:?}");
    }
}

#[test]
fn binary_lines_pass_unchanged() {
    assert_eq!(
        lines(Decoder::new(&b"a\0b\0\r\xff\nc"[..])),
        [&b"a\0b\0\r\xff"[..], b"c"]
    );
}

#[test]
fn a_cr_before_the_first_lf_is_data_however_the_input_arrives() {
    assert_eq!(
        lines(Decoder::new(ByteAtATime(b"MSH\rPID\nMSH\rPID\n"))),
        [b"MSH\rPID"; 2]
    );
}

#[test]
fn a_short_line_is_returned_without_waiting_for_more() {
    struct Blocks;
    impl Read for Blocks {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            panic!("a terminal would block here")
        }
    }
    let mut lines = Lines::new(Decoder::new(b"a\n".chain(Blocks)), LineEnds::Detect, 1);
    assert_eq!(lines.next().unwrap().unwrap(), b"a");
}

#[test]
fn what_cannot_be_decoded_is_named() {
    for (bytes, cause) in [
        (&b"a\r\nZo\xeb"[..], "line 2 is not valid UTF-8 (byte 0xEB)"),
        (b"\xff\xfea\0b", "ends inside a character"),
        (b"\xff\xfe\0\xdca\0", "unpaired surrogate"),
        (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
    ] {
        assert!(
            text::decode(bytes).unwrap_err().to_string().contains(cause),
            "{cause}"
        );
        assert!(rows(bytes).unwrap_err().contains(cause), "{cause}");
    }
}

#[test]
fn endless_input_is_refused_with_its_limit() {
    let error = text::read("/dev/zero", 1 << 20).unwrap_err();
    assert_eq!(
        error.to_string(),
        "cannot read /dev/zero: larger than the limit of 1 MiB"
    );
    let too_long = Err("line 2 is longer than the limit of 64 KiB".to_owned());
    assert_eq!(rows(b"a\n".chain(io::repeat(b'a'))), too_long);
    assert_eq!(rows(b"a\n\"".chain(io::repeat(b'\n'))), too_long);
    assert!(
        rows(io::repeat(b',').take(20_000))
            .unwrap_err()
            .contains("16384 columns")
    );
}

#[test]
fn input_at_its_limit_is_read() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "abc").unwrap();
    assert_eq!(text::read(&file, 3).unwrap(), "abc");
    assert!(text::read(&file, 2).is_err());
    let read: Vec<_> = Lines::new(&b"abc\r\nabcd\na"[..], LineEnds::Lf, 3)
        .map(|it| it.is_ok())
        .collect();
    assert_eq!(read, [true, false]);
}

#[test]
fn every_saved_form_of_a_sheet_gives_the_same_rows() {
    let expected = [["id", "a,b,c,d", ""], ["1", "say \"hi\"\n\nZoë", "x"]];
    for separator in [",", ";", "\t", "|"] {
        for first in ["", "sep=~\n", " \n~~\n"] {
            let sheet = format!("{first}id~\"a,b,c,d\"~\n\n1~\"say \"\"hi\"\"\n\nZoë\"~x\n~~\n\n");
            for form in saved_forms(&sheet.replace('~', separator)) {
                assert_eq!(rows(&form[..]).unwrap(), expected, "{form:?}");
            }
        }
    }
}

#[test]
fn an_open_quote_does_not_swallow_the_later_rows() {
    assert_eq!(
        rows(&b"a,b\n1,\"x\n2,y\n"[..]).unwrap_err(),
        "the row on line 2 has a quote that is never closed"
    );
}

#[test]
fn a_written_row_reads_back() {
    let fields = ["a;b;c;d;e;f", "", "\"x\",y", "two\nlines"];
    assert_eq!(rows(csv::line(fields).as_bytes()).unwrap(), [fields]);
}

#[test]
fn a_quote_is_never_dropped() {
    assert!(
        rows(&br#"a,"5" disk""#[..])
            .unwrap_err()
            .contains("after a closing quote")
    );
    assert_eq!(rows(&br#"a,5" disk,"""#[..]).unwrap(), [["a", "5\" disk", ""]]);
}
