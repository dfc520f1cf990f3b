//! Rules of access.

use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use model::acl::{Filter, Operation, PatternFilter, PatternType, Permission, ResourceType, Rule};
use serde::Deserialize;
use serde_json::{Value, json};

use super::At;
use crate::call::{Answer, Call, escaped, ok};
use crate::failure::{BAD_REQUEST, Failure};

#[derive(Deserialize)]
struct Creation {
    resource_type: String,
    resource_name: String,
    pattern_type: String,
    principal: String,
    host: String,
    operation: String,
    permission: String,
}

fn unknown(field: &str) -> Failure {
    let message = format!("`{field}` is missing or invalid; expected one of Kafka's ACL enum names");
    Failure::new(BAD_REQUEST, message)
}

impl Creation {
    fn rule(self) -> Result<Rule, Failure> {
        Ok(Rule {
            resource_type: ResourceType::from_name(&self.resource_type)
                .ok_or_else(|| unknown("resource_type"))?,
            resource_name: self.resource_name.into(),
            pattern_type: PatternType::from_name(&self.pattern_type)
                .ok_or_else(|| unknown("pattern_type"))?,
            principal: self.principal.into(),
            host: self.host.into(),
            operation: Operation::from_name(&self.operation).ok_or_else(|| unknown("operation"))?,
            permission: Permission::from_name(&self.permission).ok_or_else(|| unknown("permission"))?,
        })
    }
}

fn show(call: &Call, rule: &Rule) -> Value {
    let fields: [(&str, &str); 7] = [
        ("resource_type", rule.resource_type.name()),
        ("resource_name", &rule.resource_name),
        ("pattern_type", rule.pattern_type.name()),
        ("principal", &rule.principal),
        ("host", &rule.host),
        ("operation", rule.operation.name()),
        ("permission", rule.permission.name()),
    ];
    let query = fields.map(|(name, value)| format!("{name}={}", escaped(value)));
    let at = At::default().part(&format!("acls?{}", query.join("&")));
    let mut shown = call.resource("KafkaAcl", &at, fields.into_iter().collect(), &[]);
    shown["metadata"] = json!({"self": call.url_of(&at)});
    shown
}

fn text<'a>(call: &'a Call, name: &str) -> Option<&'a str> {
    call.query
        .get(name)
        .map(String::as_str)
        .filter(|it| !it.is_empty())
}

/// `None` for any.
fn word<T>(call: &Call, name: &str, parse: fn(&str) -> Option<T>) -> Result<Option<T>, Failure> {
    let text = text(call, name).filter(|it| !it.eq_ignore_ascii_case("any"));
    text.map(|it| parse(it).ok_or_else(|| unknown(name))).transpose()
}

fn filter(call: &Call) -> Result<Filter, Failure> {
    Ok(Filter {
        resource_type: word(call, "resource_type", ResourceType::from_name)?,
        resource_name: text(call, "resource_name").map(Into::into),
        pattern_type: word(call, "pattern_type", PatternFilter::from_name)?.unwrap_or(PatternFilter::Any),
        principal: text(call, "principal").map(Into::into),
        host: text(call, "host").map(Into::into),
        operation: word(call, "operation", Operation::from_name)?,
        permission: word(call, "permission", Permission::from_name)?,
    })
}

pub(super) async fn search(call: &Call) -> Answer {
    let rules = call.client().describe_acls(&filter(call)?).await?;
    call.list("KafkaAcl", &mut rules.iter().map(|it| show(call, it)))
}

pub(super) async fn create(call: &Call) -> Answer {
    let rule = call.json::<Creation>().await?.rule()?;
    let location = show(call, &rule)["metadata"]["self"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    call.client().create_acls(&[rule]).await?;
    Ok((StatusCode::CREATED, [(header::LOCATION, location)]).into_response())
}

pub(super) async fn create_many(call: &Call) -> Answer {
    #[derive(Deserialize)]
    struct Batch {
        data: Vec<Creation>,
    }
    let rules = call.json::<Batch>().await?.data.into_iter().map(Creation::rule);
    let rules: Vec<_> = rules.collect::<Result<_, _>>()?;
    call.client().create_acls(&rules).await?;
    Ok(StatusCode::CREATED.into_response())
}

pub(super) async fn delete(call: &Call) -> Answer {
    // Who means all rules has to say ANY four times.
    let needed = ["resource_type", "pattern_type", "operation", "permission"];
    if let Some(name) = needed.into_iter().find(|it| text(call, it).is_none()) {
        return Err(unknown(name));
    }
    // A misspelt filter would delete more than was meant.
    let known = [&needed[..], &["resource_name", "principal", "host"]].concat();
    if let Some(name) = call.query.keys().find(|it| !known.contains(&it.as_str())) {
        let message = format!("unknown parameter `{name}`, expected one of {}", known.join(", "));
        return Err(Failure::new(BAD_REQUEST, message));
    }
    let rules = call.client().delete_acls(&[filter(call)?]).await?;
    ok(json!({"data": rules.iter().map(|it| show(call, it)).collect::<Value>()}))
}
