//! What Confluent's registry loses of a schema. These forms are searched for, so that clients find what it has stored, and
//! are never stored here.

use std::sync::LazyLock;

use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use regex::{Captures, Regex};
use schemas::dynamic::proto_tokens;

use super::print::{self, Spelling};
use super::{normal, options};

/// The standard options that it does not copy from a descriptor.
const DROPPED: [&str; 6] = [
    "deprecated_legacy_json_field_conflicts",
    "lazy",
    "message_set_wire_format",
    "php_generic_services",
    "unverified_lazy",
    "weak",
];

/// Of a descriptor it keeps no custom options but its own, and it prints a group as a message.
pub(super) fn of_descriptor(file: &FileDescriptorProto) -> Result<String, String> {
    let mut file = options::rewritten(file, |mut all, _| {
        all.retain(|it| match it.name[0].is_extension {
            true => it.head().starts_with("confluent."),
            false => !DROPPED.contains(&it.head()),
        });
        all
    })?;
    let mut open: Vec<_> = file.message_type.iter_mut().collect();
    while let Some(message) = open.pop() {
        let groups = message.field.iter_mut().filter(|it| it.r#type() == Type::Group);
        groups.for_each(|it| it.set_type(Type::Message));
        open.extend(&mut message.nested_type);
    }
    Ok(of_text(&print::file(&file, Spelling::Written)?))
}

/// Of a text it drops weak imports. It reads an escaped byte as a Latin-1 character, and `\u` as `u`.
pub(super) fn of_text(text: &str) -> String {
    static MISREAD: LazyLock<Regex> = LazyLock::new(|| {
        let pattern =
            r#"\\([23][0-7]{2})|\\[xX]([89a-fA-F][[:xdigit:]])|\\([uU])|(\\\\)|\bimport\s+weak\s*["'][^;]*;"#;
        Regex::new(pattern).expect("the pattern is valid")
    });
    let misread = MISREAD.replace_all(text, |found: &Captures<'_>| {
        let byte = |group, radix| u8::from_str_radix(found.get(group)?.as_str(), radix).ok();
        match byte(1, 8).or(byte(2, 16)) {
            Some(byte) => char::from(byte).to_string(),
            None => found
                .get(3)
                .or(found.get(4))
                .map_or("", |it| it.as_str())
                .to_owned(),
        }
    });
    misread.into_owned()
}

/// Its normal form rounds numbers to three decimals.
pub(super) fn rounded(normal_text: &str) -> Result<String, String> {
    let tokens = proto_tokens(normal_text)?
        .into_iter()
        .map(|token| match normal::fraction(token) {
            // It reads a number as a `float` if that has the same digits.
            Some(number) if (number as f32).to_string() == token => format!("{:.3} ", number as f32),
            Some(number) => format!("{number:.3} "),
            None => format!("{token} "),
        });
    Ok(tokens.collect())
}
