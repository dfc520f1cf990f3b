//! What is kept, in the shapes of the answers.

use serde_json::{Value, json};

use crate::guid;
use crate::record::Version;
use crate::state::{Entry, State};

/// A version, with all that newer clients know; see [`for_old_clients`].
pub(crate) fn version(entry: &Entry) -> Value {
    let mut shown = by_id(entry);
    shown["id"] = json!(entry.id);
    shown
}

/// A schema that was requested by its id, with the version in which it was found.
pub(crate) fn by_id(entry: &Entry) -> Value {
    let mut shown = schema(entry);
    shown["version"] = json!(entry.version);
    shown["subject"] = json!(entry.subject);
    shown["ts"] = json!(entry.timestamp);
    shown["deleted"] = json!(entry.deleted);
    shown
}

pub(crate) fn registered(stored: &Version) -> Value {
    let mut shown = json!(stored.content);
    shown["id"] = json!(stored.id);
    shown["version"] = json!(stored.version);
    shown["guid"] = json!(guid::to_text(guid::of(&stored.content)));
    shown["schemaType"] = json!(stored.content.schema_type);
    shown
}

/// A schema without the subject that it was found under, which may be unseen.
pub(crate) fn schema(entry: &Entry) -> Value {
    let mut shown = json!(entry.content);
    shown["guid"] = json!(guid::to_text(entry.guid));
    shown["schemaType"] = json!(entry.content.schema_type);
    shown
}

/// Takes away what came with version 8 of the protocol: some older clients fail on a field that they do not know.
pub(crate) fn for_old_clients(shown: &mut Value) {
    match shown {
        Value::Array(all) => all.iter_mut().for_each(for_old_clients),
        Value::Object(fields) if fields.contains_key("schema") => {
            let has_id = fields.contains_key("id");
            let is_registration = has_id && !fields.contains_key("subject");
            let is_bare =
                is_registration && !fields.contains_key("metadata") && !fields.contains_key("ruleSet");
            fields.retain(|name, it| match &**name {
                "guid" | "ts" | "deleted" => false,
                "subject" | "version" if !has_id => false,
                "schemaType" if it == "AVRO" => false,
                name => name == "id" || !is_bare,
            });
        }
        _ => {}
    }
}

/// The settings of a scope itself, and the level that holds for it.
pub(crate) fn own_config(state: &State, scope: &str) -> Value {
    let mut config = state.configs.get(scope).cloned().unwrap_or_default();
    config.extend(state.config(scope).remove_entry("compatibilityLevel"));
    Value::Object(config)
}
