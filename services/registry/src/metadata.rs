//! The `metadata` and the `ruleSet` of a schema. They are kept for clients, and no rule is run here.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::{Value, json};

use crate::fault::Fault;
use crate::record::{Config, Content};

/// The property that has the number of the version, where a client asks for that.
const OWN_VERSION: &str = "confluent:version";
const BYTES_MAX: usize = 64 << 10;

#[derive(Deserialize)]
struct Metadata {
    tags: Option<BTreeMap<String, BTreeSet<String>>>,
    properties: Option<BTreeMap<String, Value>>,
    sensitive: Option<BTreeSet<String>>,
}

/// Metadata as it is stored, so that the same is equal.
pub(crate) fn tidy_metadata(given: &Value) -> Result<Value, Fault> {
    let wrong = || {
        Fault::invalid_schema(
            "metadata must consist of `tags`, `properties` and `sensitive`, and not exceed 64 KiB",
        )
    };
    let mut metadata = Metadata::deserialize(given).map_err(|_| wrong())?;
    for property in metadata.properties.iter_mut().flat_map(BTreeMap::values_mut) {
        if !property.is_string() {
            *property = property.to_string().into();
        }
    }
    let mut tidy =
        json!({"tags": metadata.tags, "properties": metadata.properties, "sensitive": metadata.sensitive});
    drop_empty(&mut tidy);
    bounded(tidy).ok_or_else(wrong)
}

/// The same for rules.
pub(crate) fn tidy_rule_set(given: &Value) -> Result<Value, Fault> {
    let wrong = || {
        Fault::new(
            42210,
            "a rule set must consist of lists of uniquely named rules, and not exceed 64 KiB",
        )
    };
    let mut tidy = Value::Object(given.as_object().ok_or_else(wrong)?.clone());
    drop_empty(&mut tidy);
    for list in ["migrationRules", "domainRules", "encodingRules"] {
        let Some(rules) = tidy.get_mut(list) else { continue };
        let mut names = BTreeSet::new();
        for rule in rules.as_array_mut().ok_or_else(wrong)? {
            if !names.insert(rule["name"].as_str().ok_or_else(wrong)?.to_owned()) {
                return Err(wrong());
            }
            drop_empty(rule);
            rule["disabled"] = (rule["disabled"] == true).into();
            if let Some(Value::Array(tags)) = rule.get_mut("tags") {
                tags.sort_by_cached_key(Value::to_string);
            }
        }
    }
    bounded(tidy).ok_or_else(wrong)
}

fn bounded(value: Value) -> Option<Value> {
    (value.to_string().len() <= BYTES_MAX).then_some(value)
}

fn drop_empty(object: &mut Value) {
    if let Value::Object(fields) = object {
        fields.retain(|_, it| ![json!(null), json!(""), json!([]), json!({})].contains(it));
    }
}

/// Gives a schema what it takes from the version before it and from the settings.
pub(crate) fn inherit(content: &mut Content, previous: Option<&Content>, config: &Config) {
    let layered = |own: Option<Value>, kind: &str| {
        let setting = |name: &str| config.get(&format!("{name}{kind}")).cloned();
        [setting("default"), own, setting("override")]
            .into_iter()
            .flatten()
            .reduce(merged)
    };
    let metadata = content.metadata.take().or_else(|| previous?.metadata.clone());
    let rule_set = content.rule_set.take().or_else(|| previous?.rule_set.clone());
    content.metadata = layered(metadata, "Metadata").map(|it| tidy_metadata(&it).unwrap_or(it));
    content.rule_set = layered(rule_set, "RuleSet");
}

/// Of two properties, tags or rules of one name, that of `over` counts.
fn merged(under: Value, over: Value) -> Value {
    let (Value::Object(mut all), Value::Object(over)) = (under, over) else {
        return json!({});
    };
    for (name, part) in over {
        match (all.entry(name).or_insert(Value::Null), part) {
            (Value::Object(fields), Value::Object(more)) => fields.extend(more),
            (Value::Array(items), Value::Array(more)) => {
                let name = |it: &Value| it.get("name").unwrap_or(it).to_string();
                let names: BTreeSet<_> = more.iter().map(name).collect();
                items.retain(|it| !names.contains(&name(it)));
                items.extend(more);
            }
            (place, part) => *place = part,
        }
    }
    Value::Object(all)
}

pub(crate) fn property<'a>(content: &'a Content, name: &str) -> Option<&'a str> {
    content.metadata.as_ref()?["properties"][name].as_str()
}

pub(crate) fn names_its_version(content: &Content) -> bool {
    property(content, OWN_VERSION).is_some()
}

pub(crate) fn name_version(content: &mut Content, version: i32) {
    let named = json!({"properties": {OWN_VERSION: version.to_string()}});
    content.metadata = Some(merged(content.metadata.take().unwrap_or(json!({})), named));
}

/// Whether a stored schema has the metadata and the rules that are asked for. Its version counts if one is named.
pub(crate) fn matches(wanted: &Content, stored: &Content) -> bool {
    let names_one = property(wanted, OWN_VERSION).is_some_and(|it| it != "0" && it != "-1");
    let plain = |content: &Content| {
        let mut metadata = content.metadata.clone().unwrap_or(json!({}));
        if !names_one && let Some(Value::Object(properties)) = metadata.get_mut("properties") {
            properties.remove(OWN_VERSION);
        }
        let rule_set = content.rule_set.clone().unwrap_or(json!({}));
        drop_empty(&mut metadata);
        (metadata, tidy_rule_set(&rule_set).unwrap_or(rule_set))
    };
    plain(wanted) == plain(stored)
}
