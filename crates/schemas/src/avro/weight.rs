//! What a schema would take once `apache_avro` has parsed it, found out before. That copies a type for each one around it,
//! a namespace for each name in it, and fills in a default with the defaults of its fields, and of theirs.

use std::collections::HashMap;

use serde_json::Value;

use crate::formats::Definition;

const BYTES_MAX: usize = 256 << 20;
const NODE_BYTES: usize = 100;

#[derive(Default)]
struct Scale {
    bytes: usize,
    /// By the last part of a type's name: the most that an object in a default of that type may be filled in to.
    filled: HashMap<String, usize>,
}

pub(super) fn check(definition: &Definition) -> Result<(), String> {
    let mut scale = Scale::default();
    let imports = definition
        .needs()
        .into_iter()
        .map(|import| import.definition.text());
    for text in imports.chain([definition.text()]) {
        // What is no JSON is left to the parser's own words.
        scale.weigh(&serde_json::from_str(text).unwrap_or_default(), 1, 0);
    }
    if scale.bytes > BYTES_MAX {
        return Err("names, nested types and defaults exceed the limit of 256 MiB".to_owned());
    }
    Ok(())
}

fn last_part(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

/// The bytes of a default, if each object in it grows by `filled`.
fn unfolded(default: &Value, filled: usize) -> usize {
    let add = |sum: usize, part| sum.saturating_add(unfolded(part, filled));
    match default {
        Value::Array(items) => items.iter().fold(NODE_BYTES, add),
        Value::Object(members) => members.values().fold(filled.saturating_add(NODE_BYTES), add),
        other => NODE_BYTES + other.as_str().map_or(0, str::len),
    }
}

impl Scale {
    /// Gives the most that an object in a default of this type may be filled in to.
    fn weigh(&mut self, part: &Value, mut copies: usize, mut namespace: usize) -> usize {
        let text = part.as_str().unwrap_or_default();
        self.bytes = self
            .bytes
            .saturating_add(copies.saturating_mul(NODE_BYTES + namespace + text.len()));
        let name = part["name"].as_str().unwrap_or_default();
        let fields = part["fields"].as_array();
        let own = part["namespace"]
            .as_str()
            .map_or(0, str::len)
            .max(name.len() - last_part(name).len());
        namespace = namespace.max(own);
        copies += usize::from(fields.is_some());
        let mut most = self.filled.get(last_part(text)).copied().unwrap_or(0);
        let members = part
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(key, _)| *key != "fields" || fields.is_none());
        for (key, member) in members {
            self.bytes = self.bytes.saturating_add(copies * key.len());
            let filled = self.weigh(member, copies, namespace);
            if matches!(key.as_str(), "type" | "items" | "values") {
                most = most.max(filled);
            }
        }
        for branch in part.as_array().into_iter().flatten() {
            most = most.max(self.weigh(branch, copies, namespace));
        }
        let mut defaults = 0_usize;
        for field in fields.into_iter().flatten() {
            let filled = self.weigh(field, copies, namespace);
            defaults = defaults.saturating_add(
                field
                    .get("default")
                    .map_or(0, |default| unfolded(default, filled)),
            );
            most = most.max(filled).max(defaults);
        }
        self.bytes = self.bytes.saturating_add(defaults);
        if fields.is_some() {
            let known = self.filled.entry(last_part(name).to_owned()).or_default();
            *known = most.max(*known);
        }
        most
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_schema_that_would_inflate_is_refused() {
        let is_light = |schema: Value| check(&Definition::new(schema.to_string())).is_ok();
        let doubling = |levels: usize| {
            (0..levels).fold(
                json!({"type": "record", "name": "R0", "fields": []}),
                |inner, level| {
                    let fields = json!([{"name": "a", "type": inner, "default": {}},
                    {"name": "b", "type": format!("R{level}"), "default": {}}]);
                    json!({"type": "record", "name": format!("R{}", level + 1), "fields": fields})
                },
            )
        };
        assert!(is_light(doubling(8)) && !is_light(doubling(30)));
        let fields = vec![json!({"name": "f", "type": "R"}); 5000];
        let wide = |namespace: usize| json!({"type": "record", "name": "R", "namespace": "n".repeat(namespace), "fields": fields});
        assert!(is_light(wide(100)) && !is_light(wide(100_000)));
    }
}
