//! Checks on the keywords of a new schema that have no bearing on compatibility. Java's serializers cannot load a schema
//! that fails them.

use text::regex::{Alphabet, Dialect, translate};

use super::places::Draft;
use crate::formats::document::{Json, Order, shortened};

/// Patterns beyond this total are accepted unchecked: Unicode classes are slow to expand.
pub(super) const PATTERN_BYTES_MAX: usize = 32 << 10;

/// Marks of the errors with which the translator rejects patterns that Java may accept.
const UNTRANSLATED: [&str; 7] = [
    "the limit of",
    "unknown character class",
    r"`\u`",
    r"`\x`",
    r"`\G`",
    r"`\N`",
    r"`\X`",
];

pub(super) fn check_annotations(schema: &Json, draft: Draft) -> Result<(), String> {
    let (id, flags): (_, &[&str]) = match draft {
        Draft::Four => ("id", &[]),
        Draft::Seven => ("$id", &["readOnly", "writeOnly"]),
        Draft::Modern => ("$id", &["readOnly", "writeOnly", "deprecated"]),
    };
    for keyword in [id, "title", "description", "format"] {
        if !matches!(schema.get(keyword), None | Some(Json::Text(_))) {
            return Err(format!("{keyword:?} must be a string"));
        }
    }
    for keyword in flags {
        if !matches!(schema.get(keyword), None | Some(Json::Bool(_))) {
            return Err(format!("{keyword:?} must be true or false"));
        }
    }
    Ok(())
}

/// Keywords that are written as in another draft than the one that `document` names.
pub(super) fn check_draft(schema: &Json, draft: Draft, document: &Json) -> Result<(), String> {
    for keyword in ["exclusiveMinimum", "exclusiveMaximum"] {
        if draft == Draft::Four && !matches!(schema.get(keyword), None | Some(Json::Bool(_))) {
            return Err(format!("{keyword:?} must be true or false in draft 4"));
        }
    }
    let url = || document.get("$schema").and_then(Json::text).unwrap_or_default();
    if matches!(schema.get("items"), Some(Json::List(_)))
        && url()
            .strip_suffix('#')
            .unwrap_or(url())
            .ends_with("/draft/2020-12/schema")
    {
        return Err(
            "\"items\" must be a schema in draft 2020-12; use \"prefixItems\" for a tuple".to_owned(),
        );
    }
    Ok(())
}

pub(super) fn check_patterns(schema: &Json, bytes_left: &mut usize) -> Result<(), String> {
    let properties = schema
        .get("patternProperties")
        .map(|it| it.members(Order::Written));
    let names = properties.into_iter().flatten().map(|(name, _)| name);
    for pattern in names.chain(schema.get("pattern").and_then(Json::text)) {
        let Some(left) = bytes_left.checked_sub(pattern.len()) else {
            continue;
        };
        *bytes_left = left;
        if let Err(cause) = translate(pattern, Dialect::Java, Alphabet::Ascii).map_err(|it| it.to_string())
            && !UNTRANSLATED.iter().any(|mark| cause.contains(mark))
        {
            return Err(format!(
                "invalid regular expression {:?}: {cause}",
                shortened(pattern)
            ));
        }
    }
    Ok(())
}
