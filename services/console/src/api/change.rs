//! A change as a request has it. A misspelt field must not be skipped: without `partitions`, a whole topic is emptied.

use axum::http::StatusCode;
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
        let change: PlannedChange = web::json::parse("the change", json)?;
        match misread("", &web::json::parse("the change", json)?, &json!(change)) {
            Some(reason) => Err(Refusal::new(
                StatusCode::UNPROCESSABLE_ENTITY,
                format!("cannot parse the change: {reason}"),
            )),
            None => Ok(change),
        }
    }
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
