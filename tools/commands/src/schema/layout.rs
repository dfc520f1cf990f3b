//! Schemas as text for people: indented, and compared line by line.

use std::time::{Duration, Instant};

use schemas::{Schema, SchemaType};
use similar::algorithms::{Capture, Compact, Replace, myers};
use similar::udiff::UnifiedHunkHeader;
use similar::{DiffableStr, group_diff_ops};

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
    unified_diff(&old.tokenize_lines(), &new.tokenize_lines())
}

/// `similar::TextDiff` does this too, but adds half a megabyte of other algorithms to the binary.
fn unified_diff(old: &[&str], new: &[&str]) -> String {
    const CONTEXT_LINES: usize = 3;
    let deadline = Instant::now() + Duration::from_secs(2);
    let mut hook = Compact::new(Replace::new(Capture::new()), old, new);
    let Ok(()) = myers::diff_deadline(&mut hook, old, 0..old.len(), new, 0..new.len(), Some(deadline));
    let mut text = String::new();
    for hunk in group_diff_ops(hook.into_inner().into_inner().into_ops(), CONTEXT_LINES) {
        text += &format!("{}\n", UnifiedHunkHeader::new(&hunk));
        for change in hunk.iter().flat_map(|op| op.iter_changes(old, new)) {
            text += &format!("{}{}", change.tag(), change.value());
        }
    }
    text
}

/// Comments in a schema must not steer the terminal.
pub(super) fn printable(text: &str) -> String {
    text.replace(|it: char| it.is_control() && !"\n\t".contains(it), "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_diff_is_that_of_the_library() {
        let base: String = (0..30).map(|n| format!("line {n}\n")).collect();
        let texts = [
            String::new(),
            base.replace("line 0\n", ""),
            base.replace("line 2", "changed"),
            base.replace("line 9\n", "line 9\r\nadded\rtoo\n"),
            format!("{base}last\n"),
            base,
        ];
        for old in &texts {
            for new in &texts {
                let expected = similar::TextDiff::from_lines(old, new).unified_diff().to_string();
                assert_eq!(
                    unified_diff(&old.tokenize_lines(), &new.tokenize_lines()),
                    expected
                );
            }
        }
    }
}
