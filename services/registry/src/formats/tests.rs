//! What the tests of the languages share, and what holds for all of them.

use schemas::SchemaType::{self, Avro, Json};
use schemas::dynamic::Resolved;

use super::Parsed;

/// A schema in which `'` stands for `"`.
pub(super) fn resolved(schema_type: SchemaType, text: &str, imports: &[(&str, &str)]) -> Resolved {
    let imports = imports
        .iter()
        .map(|(name, text)| ((*name).to_owned(), text.replace('\'', "\"")))
        .collect();
    Resolved {
        schema_type,
        text: text.replace('\'', "\""),
        imports,
    }
}

pub(super) fn parsed(schema_type: SchemaType, text: &str) -> Parsed {
    Parsed::new(&resolved(schema_type, text, &[])).unwrap_or_else(|why| panic!("{text}: {why}"))
}

/// Each line is `text => a part of its error`.
pub(super) fn assert_refused(schema_type: SchemaType, table: &str) {
    for (text, part) in table.trim().lines().map(|line| line.split_once(" => ").unwrap()) {
        let why = Parsed::new(&resolved(schema_type, text, &[]))
            .err()
            .unwrap_or_default();
        assert!(why.contains(part), "{text}: {why:?}");
    }
}

/// Each line is `reader <- writer => ok`, or the kind of a fault and its path after the arrow.
pub(super) fn assert_verdicts(schema_type: SchemaType, table: &str) {
    for (pair, verdict) in table.trim().lines().map(|line| line.split_once(" => ").unwrap()) {
        let (reader, writer) = pair.split_once(" <- ").unwrap();
        let faults = parsed(schema_type, reader).cannot_read(&parsed(schema_type, writer));
        let is_right = verdict.split_once(' ').map_or(faults.is_empty(), |(kind, path)| {
            let is_of_kind = |fault: &str| fault.split(['\'', '"']).nth(1) == Some(kind);
            faults
                .iter()
                .any(|fault| is_of_kind(fault) && fault.contains(&format!("path '{path}'")))
        });
        assert!(is_right, "{pair}: {faults:?}, not {verdict}");
    }
}

/// Runs a test with a quarter of the stack that `web::aside` gives.
pub(super) fn with_stack(test: fn()) {
    std::thread::Builder::new()
        .stack_size(4 << 20)
        .spawn(test)
        .unwrap()
        .join()
        .unwrap();
}

#[test]
fn what_is_no_json_is_refused_with_its_place() {
    for language in [Avro, Json] {
        assert_refused(
            language,
            "{'type':'string'} x => the end of the text at line 1, column 19
            {'type':'string',} => a string
            {'type' 'string'} => `:`
            ['int' 'long'] => `,` or `]`
            {'a':01} => a value
            {'a':1e999} => a value
            {'a':-} => a value
            {'a':é} => a value
            {'a':'\\x'} => a string
            /* => a value",
        );
    }
}

#[test]
fn depth_and_size_are_bounded() {
    with_stack(|| {
        let many = format!("[{}0]", "0,".repeat(500_000));
        for text in [
            "[".repeat(100_000),
            "{'not':".repeat(100_000),
            many,
            " ".repeat(9 << 20),
        ] {
            let why = Parsed::new(&resolved(Json, &text, &[])).err().unwrap();
            assert!(why.contains("the limit of"), "{why}");
        }
    });
}

#[test]
fn no_language_reads_another() {
    let text = "{'type':'string'}";
    assert_eq!(parsed(Avro, text).cannot_read(&parsed(Json, text)).len(), 1);
}
