//! Schemas as text for people: indented, and compared line by line.

use std::time::Duration;

use schemas::{Schema, SchemaType};
use similar::TextDiff;

use crate::json_path::Strings;

/// JSON is indented by its tokens, since parsing would reorder keys and round numbers.
pub fn indented(schema: &Schema) -> String {
    if schema.schema_type == SchemaType::Protobuf {
        return format!("{}\n", schema.text.trim_end());
    }
    let (mut text, mut strings, mut depth) = (Vec::new(), Strings::default(), 0_usize);
    let new_line =
        |text: &mut Vec<u8>, depth: usize| text.extend(format!("\n{}", "  ".repeat(depth.min(40))).bytes());
    for byte in schema.text.bytes() {
        match byte {
            _ if strings.contain(byte) => text.push(byte),
            b'{' | b'[' | b',' => {
                depth += usize::from(byte != b',');
                text.push(byte);
                new_line(&mut text, depth);
            }
            b'}' | b']' => {
                depth = depth.saturating_sub(1);
                text.truncate(text.trim_ascii_end().len());
                if !matches!(text.last(), Some(b'{' | b'[')) {
                    new_line(&mut text, depth);
                }
                text.push(byte);
            }
            b':' => text.extend(b": "),
            _ => text.extend(Some(byte).filter(|it| !it.is_ascii_whitespace())),
        }
    }
    format!("{}\n", String::from_utf8_lossy(&text))
}

/// A unified diff without a header; empty if the schemas and their references are the same.
pub fn diff(old: &Schema, new: &Schema) -> String {
    let [old, new] = [old, new].map(|schema| {
        let references = schema
            .references
            .iter()
            .map(|it| format!("reference {}={}:{}\n", it.name, it.subject, it.version));
        String::from_iter(references) + &indented(schema)
    });
    TextDiff::configure()
        .timeout(Duration::from_secs(2))
        .diff_lines(&old, &new)
        .unified_diff()
        .to_string()
}

/// Comments in a schema must not steer the terminal.
pub(super) fn printable(text: &str) -> String {
    text.replace(|it: char| it.is_control() && !"\n\t".contains(it), "\u{fffd}")
}
