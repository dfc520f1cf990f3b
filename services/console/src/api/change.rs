//! A change as a request has it. A misspelt field must not be skipped: without `partitions`, a whole topic is emptied.

use axum::http::StatusCode;
use model::quantity::{Unit, config_value};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use views::{Basis, Change};
use web::Refusal;

/// The `change` of a plan: beside its own fields it has the `basis` of that plan.
#[derive(Deserialize, Serialize)]
pub(super) struct PlannedChange {
    #[serde(flatten)]
    pub(super) change: Change,
    /// Without it the change is applied whatever the present values are.
    pub(super) basis: Option<Basis>,
}

impl PlannedChange {
    /// Serde cannot deny unknown fields beside `flatten` or in a unit variant, so what was understood is compared with
    /// what was sent.
    pub(super) fn parse(json: &str) -> Result<PlannedChange, Refusal> {
        let mut sent: Value = web::json::parse("the change", json)?;
        let converted = convert_units(&mut sent)
            .map_err(Refusal::bad_request)?
            .then(|| sent.to_string());
        let change: PlannedChange = web::json::parse("the change", converted.as_deref().unwrap_or(json))?;
        match misread("", &sent, &json!(change)) {
            Some(reason) => Err(Refusal::new(
                StatusCode::UNPROCESSABLE_ENTITY,
                format!("cannot parse the change: {reason}"),
            )),
            None => Ok(change),
        }
    }
}

/// Configuration values, quotas and a throttle may be text with a unit, as on the command line. Returns whether any was.
fn convert_units(change: &mut Value) -> Result<bool, String> {
    let mut is_converted = false;
    for (field, content) in change.as_object_mut().into_iter().flatten() {
        let entries = match (&**field, content) {
            ("settings" | "values", Value::Object(entries)) => Vec::from_iter(entries),
            ("throttle", value) => vec![(field, value)],
            _ => continue,
        };
        for (key, value) in entries {
            let exact = match (&**field, value.as_str()) {
                ("settings", Some(text)) => config_value(key, text).map(Value::from),
                (_, Some(text)) if key == "throttle" || Unit::of_key(key).is_some() => {
                    Unit::Bytes.parse(text).map(Value::from)
                }
                _ => continue,
            };
            let exact = exact.map_err(|error| format!("invalid value for {key:.200}: {error}"))?;
            is_converted |= exact != *value;
            *value = exact;
        }
    }
    Ok(is_converted)
}

fn misread(path: &str, sent: &Value, understood: &Value) -> Option<String> {
    let name = path.trim_start_matches('.');
    match (sent, understood) {
        (Value::Null, _) => None,
        (_, Value::Null) => Some(format!("unknown field `{name:.200}`")),
        (Value::Array(_), Value::Object(_)) => Some(format!("`{name}` is an array, expected an object")),
        (Value::Array(items), _) => {
            let mut items = items.iter().enumerate();
            items.find_map(|(index, item)| misread(&format!("{path}[{index}]"), item, &understood[index]))
        }
        (Value::Object(fields), _) => fields
            .iter()
            .find_map(|(key, field)| misread(&format!("{path}.{key}"), field, &understood[key])),
        _ => None,
    }
}
