//! What of an answer matters to access. It reads any API's answer by the names of its fields.
//!
//! An error that neither refuses nor says that something is missing is left out, but for UNKNOWN_SERVER_ERROR: many
//! cases are made to fail behind the check, so that they change nothing.

use std::collections::BTreeSet;

use wire::Value;

use super::users::OPERATIONS;

const REFUSALS: [(i64, &str); 7] = [
    (29, "TOPIC"),
    (30, "GROUP"),
    (31, "CLUSTER"),
    (53, "TRANSACTIONAL_ID"),
    (63, "TOKEN_OWNER"),
    (64, "TOKEN_REQUEST"),
    (65, "TOKEN"),
];
const ABSENCES: [(i64, &str); 7] = [
    (3, "no-topic"),
    (55, "not-attempted"),
    (62, "no-token"),
    (69, "no-group"),
    (91, "no-resource"),
    (100, "no-topic-id"),
    (105, "no-transactional-id"),
];

/// What an answer may give away: its name in an outcome, and its bytes.
pub(super) type Secret = (String, Vec<u8>);

pub(super) fn of(request: &Value, answer: &Value, secrets: &[Secret]) -> String {
    let mut refusals = Vec::new();
    let mut rest = BTreeSet::new();
    for (name, depth, value) in fields(answer) {
        match value {
            Value::Int(29) if name == "topic_config_error_code" => rest.extend(["hides(configs)".to_owned()]),
            Value::Int(-1) if name.ends_with("error_code") => refusals.push("failed".to_owned()),
            Value::Int(code) if name.ends_with("error_code") => {
                let word = |words: [(i64, &'static str); 7]| words.into_iter().find(|it| it.0 == *code);
                refusals.extend(word(REFUSALS).map(|(_, word)| format!("{word}@{depth}")));
                rest.extend(word(ABSENCES).map(|(_, word)| word.to_owned()));
            }
            Value::Int(bits) if name.ends_with("authorized_operations") && *bits >= 0 => {
                let operations = OPERATIONS.split(' ').zip(2..);
                let set = operations.filter(|(_, code)| bits >> code & 1 == 1);
                let names: Vec<_> = set.map(|(name, _)| name).collect();
                rest.insert(format!("may({})", names.join(",")));
            }
            Value::Struct(_) if name == "configs" => rest.extend(["shows(configs)".to_owned()]),
            // A streams group says in words alone that its topics may not be made.
            Value::String(text) if name == "status_detail" && text.contains("Unauthorized") => {
                refusals.push("STATUS".to_owned());
            }
            _ => {}
        }
    }
    let shown = (secrets.iter()).filter(|(_, bytes)| holds(answer, bytes) && !holds(request, bytes));
    rest.extend(shown.map(|(name, _)| format!("shows({name})")));
    if refusals.is_empty() {
        refusals.push("passed".to_owned());
    }
    refusals.sort();
    refusals.dedup_by(|one, other| one == other && one == "failed");
    refusals.extend(rest);
    refusals.join(" ")
}

/// Whether these bytes stand anywhere in a message, be it in the words of an error.
pub(super) fn holds(message: &Value, secret: &[u8]) -> bool {
    fields(message).into_iter().any(|(_, _, value)| {
        let bytes: &[u8] = match value {
            Value::String(text) => text.as_ref(),
            Value::Bytes(bytes) => bytes,
            Value::Uuid(id) => &id.0,
            _ => &[],
        };
        bytes.windows(secret.len()).any(|window| window == secret)
    })
}

/// Every field with its name and the number of structs around it, the message aside; an array as its elements.
pub(super) fn fields(message: &Value) -> Vec<(&'static str, usize, &Value)> {
    let mut found = Vec::new();
    let mut open = vec![("", 0, message)];
    while let Some((name, depth, value)) = open.pop() {
        match value {
            Value::Array(elements) => open.extend(elements.iter().map(|element| (name, depth, element))),
            Value::Struct(members) => {
                found.push((name, depth, value));
                let depth = depth + usize::from(!name.is_empty());
                open.extend(members.iter().map(|member| (member.name, depth, &member.value)));
            }
            _ => found.push((name, depth, value)),
        }
    }
    found
}

/// The values of all fields of a name.
pub(super) fn named<'a>(message: &'a Value, name: &str) -> Vec<&'a Value> {
    let fields = fields(message).into_iter();
    fields
        .filter(|field| field.0 == name)
        .map(|field| field.2)
        .collect()
}
