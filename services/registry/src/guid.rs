//! The name of a schema that is the same in every registry: MD5 of its content, as Confluent's takes it.
//!
//! Records carry it in headers, so it has to be that one. Nothing relies on it to tell two schemas apart.

use serde_json::Value;

use crate::record::Content;

const RULE_PARTS: [&str; 11] = [
    "name",
    "doc",
    "kind",
    "mode",
    "type",
    "tags",
    "params",
    "expr",
    "onSuccess",
    "onFailure",
    "disabled",
];

pub(crate) fn of(content: &Content) -> u128 {
    let mut bytes = content.schema.as_bytes().to_vec();
    for reference in &content.references {
        bytes.extend(reference.name.bytes().chain(reference.subject.bytes()));
        bytes.extend(reference.version.to_be_bytes());
    }
    if let Some(metadata) = &content.metadata {
        bytes.push(1);
        for part in ["tags", "properties", "sensitive"] {
            append(&metadata[part], &mut bytes);
        }
    }
    if let Some(rule_set) = &content.rule_set {
        bytes.push(1);
        let lists = ["migrationRules", "domainRules", "encodingRules"].into_iter();
        for rule in lists.filter_map(|list| rule_set[list].as_array()).flatten() {
            for part in RULE_PARTS {
                append(&rule[part], &mut bytes);
            }
        }
        append(&rule_set["enableAt"], &mut bytes);
    }
    md5(bytes)
}

fn append(value: &Value, bytes: &mut Vec<u8>) {
    match value {
        Value::String(text) => bytes.extend(text.bytes()),
        Value::Bool(true) => bytes.push(1),
        Value::Array(items) => items.iter().for_each(|item| append(item, bytes)),
        Value::Object(fields) => fields.iter().for_each(|(name, field)| {
            bytes.extend(name.bytes());
            append(field, bytes);
        }),
        _ => {}
    }
}

pub(crate) fn to_text(guid: u128) -> String {
    let hex = format!("{guid:032x}");
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

pub(crate) fn from_text(text: &str) -> Option<u128> {
    u128::from_str_radix(&text.replace('-', ""), 16).ok()
}

fn md5(bytes: Vec<u8>) -> u128 {
    u128::from_be_bytes(md5::compute(bytes).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digests_are_those_of_the_rfc() {
        assert_eq!(to_text(md5(Vec::new())), "d41d8cd9-8f00-b204-e980-0998ecf8427e");
        let digits = b"1234567890".repeat(8);
        assert_eq!(
            Some(md5(digits)),
            from_text("57edf4a2-2be3-c955-ac49-da2e2107b67a")
        );
    }
}
