//! Fills in the `default` of absent properties. Confluent's validator does so up to draft 7, and not for later drafts.

use std::collections::HashMap;
use std::error::Error;
use std::ptr;

use jsonschema::Draft;
use serde_json::{Map, Value};

use super::{BASE, Compiled, applied, json_weight};
use crate::dynamic::{Budget, MEMBER_BYTES};

/// The keywords through which defaults are looked for.
const FOLLOWED: [&str; 6] = [
    "properties",
    "additionalProperties",
    "items",
    "allOf",
    "anyOf",
    "oneOf",
];

/// The properties to add, by the address of their object: several subschemas may apply to one.
type Additions = HashMap<*const Value, Map<String, Value>>;

impl Compiled {
    /// `None` where there is nothing to fill in.
    pub(super) fn with_defaults(&self, value: &Value) -> Option<Value> {
        if !self.has_defaults || !matches!(self.draft, Draft::Draft4 | Draft::Draft6 | Draft::Draft7) {
            return None;
        }
        let mut additions = self.additions(value).ok()?;
        (!additions.is_empty()).then(|| extended(value, &mut additions))
    }

    fn additions(&self, value: &Value) -> Result<Additions, Box<dyn Error>> {
        // This bounds the walk below, which takes a subset of its steps.
        self.foresee(value)?;
        let root = self
            .registry
            .resolver(jsonschema::uri::from_str(BASE)?)
            .lookup("#")?;
        let (schema, resolver, _) = root.into_inner();
        let resolver = resolver.in_subresource(self.draft.create_resource_ref(schema))?;
        let mut open = vec![(schema, value, resolver)];
        let (mut additions, mut budget) = (Additions::new(), Budget(Budget::MOST));
        while let Some((schema, value, resolver)) = open.pop() {
            budget.spend(MEMBER_BYTES)?;
            let Some(keywords) = schema.as_object() else {
                continue;
            };
            if let Some(to) = schema["$ref"].as_str() {
                let (target, resolver, _) = resolver.lookup(to)?.into_inner();
                open.push((target, value, resolver));
                continue;
            }
            let properties = schema["properties"].as_object().filter(|_| value.is_object());
            for (name, property) in properties.into_iter().flatten() {
                let reference = property["$ref"].as_str();
                budget.spend(16 + name.len() + reference.map_or(0, |to| MEMBER_BYTES + to.len()))?;
                let referenced = || resolver.lookup(reference?).ok()?.into_inner().0.get("default");
                if value.get(name).is_none()
                    && let Some(default) = property.get("default").or_else(referenced)
                {
                    budget.spend(MEMBER_BYTES + json_weight(default.to_string().as_bytes()))?;
                    let added = additions.entry(ptr::from_ref(value)).or_default();
                    added.insert(name.clone(), default.clone());
                }
            }
            for (keyword, argument) in keywords.iter().filter(|(it, _)| FOLLOWED.contains(&it.as_str())) {
                for (schema, value) in applied(keyword, argument, keywords, value) {
                    open.push((
                        schema,
                        value,
                        resolver.in_subresource(self.draft.create_resource_ref(schema))?,
                    ));
                }
            }
        }
        Ok(additions)
    }
}

fn extended(value: &Value, additions: &mut Additions) -> Value {
    match value {
        Value::Array(items) => items.iter().map(|item| extended(item, additions)).collect(),
        Value::Object(members) => {
            let added = additions.remove(&ptr::from_ref(value)).unwrap_or_default();
            let given = members
                .iter()
                .map(|(name, member)| (name.clone(), extended(member, additions)));
            given.chain(added).collect()
        }
        scalar => scalar.clone(),
    }
}
