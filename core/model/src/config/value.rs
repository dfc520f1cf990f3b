//! From a text to a typed value, and what is wrong with a text that cannot be one.

use std::collections::BTreeSet;
use std::fmt;

use super::key::{ConfigKey, Kind, Valid};
use crate::java_double;

/// A value of the type its key declares.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// Of a boolean.
    Boolean(bool),
    /// Of a short, an int or a long.
    Integer(i64),
    /// Of a double.
    Double(f64),
    /// Of a string, a class or a password.
    Text(String),
    /// Of a list.
    List(Vec<String>),
}

/// Why a configuration cannot be used: names the key, the value and what would be right.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The value is not one the key takes.
    #[error("{key}={value:?} is not allowed: {expected}")]
    Invalid {
        /// The key.
        key: String,
        /// The value as given; dots for a password.
        value: String,
        /// What would be allowed.
        expected: String,
    },
    /// A key that must be set is not.
    #[error("{key} is not set: {expected}")]
    Missing {
        /// The key.
        key: &'static str,
        /// What would be allowed.
        expected: String,
    },
    /// No such key.
    #[error("unknown {what} config name: {name}")]
    Unknown {
        /// `topic` or `group`.
        what: &'static str,
        /// The name as given.
        name: String,
    },
}

impl ConfigError {
    /// The same for who asked a broker: it begins as Apache Kafka's answers do, which people's scripts look for.
    pub fn told(&self) -> String {
        match self {
            // A reason that begins with its key is a sentence of its own.
            ConfigError::Invalid { key, expected, .. } if expected.starts_with(&format!("{key} must ")) => {
                expected.clone()
            }
            ConfigError::Invalid { key, value, expected } => {
                format!("Invalid value {value} for configuration {key}: {expected}")
            }
            ConfigError::Missing { key, expected } => {
                format!("Missing value for configuration {key}: {expected}")
            }
            ConfigError::Unknown { what, name } => format!("Unknown {what} config name: {name}"),
        }
    }

    /// The key it is about; `None` where there is no such key.
    pub fn key(&self) -> Option<&str> {
        match self {
            ConfigError::Invalid { key, .. } => Some(key),
            ConfigError::Missing { key, .. } => Some(key),
            ConfigError::Unknown { .. } => None,
        }
    }
}

/// A value that its key does not take.
pub(super) fn invalid(key: &str, value: &str, expected: &str) -> ConfigError {
    ConfigError::Invalid {
        key: key.to_owned(),
        value: value.to_owned(),
        expected: expected.to_owned(),
    }
}

/// Values are kept in memory by every node, and have to fit into a record of the metadata log.
const BYTES_MAX: usize = 1 << 20;

impl ConfigKey {
    /// The typed value of a text, spaces around it removed.
    ///
    /// # Errors
    /// When the text is not of the key's type, or not among what is valid for it.
    pub fn parse(&self, text: &str) -> Result<Value, ConfigError> {
        let text = text.trim();
        if text.len() > BYTES_MAX {
            return Err(self.invalid(&format!("of {} bytes", text.len())));
        }
        self.typed(text)
            .filter(|value| self.accepts(value))
            .ok_or_else(|| self.invalid(text))
    }

    /// A text as it is kept: written like the value that it stands for, so that whoever reads it later needs no rules.
    ///
    /// # Errors
    /// As [`ConfigKey::parse`].
    pub fn canonical(&self, text: &str) -> Result<String, ConfigError> {
        let value = self.parse(text)?;
        Ok(match self.kind {
            // Each of its characters counts.
            Kind::Password => text.to_owned(),
            _ => value.to_string(),
        })
    }

    fn typed(&self, text: &str) -> Option<Value> {
        Some(match self.kind {
            Kind::Boolean if text.eq_ignore_ascii_case("true") => Value::Boolean(true),
            Kind::Boolean if text.eq_ignore_ascii_case("false") => Value::Boolean(false),
            Kind::Boolean => return None,
            Kind::Short => Value::Integer(text.parse::<i16>().ok()?.into()),
            Kind::Int => Value::Integer(text.parse::<i32>().ok()?.into()),
            Kind::Long => Value::Integer(text.parse().ok()?),
            Kind::Double => Value::Double(text.parse().ok().filter(|number: &f64| !number.is_nan())?),
            Kind::String | Kind::Class | Kind::Password => Value::Text(text.to_owned()),
            Kind::List if text.is_empty() => Value::List(Vec::new()),
            Kind::List => {
                let mut items: Vec<String> = text.split(',').map(|item| item.trim().to_owned()).collect();
                if let Valid::ListOf(_) = self.valid {
                    // Who says it twice means it once.
                    let mut seen = BTreeSet::new();
                    items.retain(|item| seen.insert(item.clone()));
                }
                Value::List(items)
            }
        })
    }

    fn accepts(&self, value: &Value) -> bool {
        match (&self.valid, value) {
            (Valid::Between(least, most), Value::Integer(number)) => (least..=most).contains(&number),
            (Valid::BetweenOr { least, most, or }, Value::Integer(number)) => {
                (least..=most).contains(&number) || number == or
            }
            (Valid::Fraction(least, most), Value::Double(number)) => (least..=most).contains(&number),
            (Valid::OneOf(texts), Value::Text(text)) => texts.contains(&text.as_str()),
            (Valid::OneOfAnyCase(texts), Value::Text(text)) => {
                texts.iter().any(|allowed| allowed.eq_ignore_ascii_case(text))
            }
            (Valid::NotEmpty, Value::Text(text)) => !text.is_empty(),
            (Valid::ListOf(texts), Value::List(items)) => {
                items.iter().all(|item| texts.contains(&item.as_str()))
            }
            (Valid::ThrottledReplicas, Value::List(items)) => are_throttled_replicas(items),
            (Valid::OffsetReset, Value::Text(text)) => {
                let duration = text.strip_prefix("by_duration:").and_then(super::iso_duration_ms);
                matches!(text.as_str(), "latest" | "earliest") || duration.is_some()
            }
            (Valid::Any, _) => true,
            _ => false,
        }
    }

    fn invalid(&self, text: &str) -> ConfigError {
        let shown = if self.is_sensitive() { "***" } else { text };
        invalid(self.name, shown, &format!("it must be {}", self.expected()))
    }

    /// What the key takes, in words.
    pub fn expected(&self) -> String {
        match (self.kind, &self.valid) {
            (Kind::Boolean, _) => "true or false".to_owned(),
            (Kind::Short, valid) => whole_number(valid, i16::MIN.into(), i16::MAX.into()),
            (Kind::Int, valid) => whole_number(valid, i32::MIN.into(), i32::MAX.into()),
            (Kind::Long, valid) => whole_number(valid, i64::MIN, i64::MAX),
            (Kind::Double, Valid::Fraction(least, most)) => format!("a number from {least} to {most}"),
            (Kind::Double, _) => "a number".to_owned(),
            (_, Valid::OneOf(texts) | Valid::OneOfAnyCase(texts)) => format!("one of {}", texts.join(", ")),
            (_, Valid::ListOf(texts)) => format!("a list with items from: {}", texts.join(", ")),
            (_, Valid::ThrottledReplicas) => "* or a list of partition:broker".to_owned(),
            (_, Valid::OffsetReset) => {
                "latest, earliest, or by_duration: followed by an ISO 8601 duration".to_owned()
            }
            (_, Valid::NotEmpty) => "a non-empty string".to_owned(),
            (Kind::List, _) => "a comma-separated list".to_owned(),
            (Kind::Class, _) => "a class name".to_owned(),
            _ => "a string".to_owned(),
        }
    }
}

fn whole_number(valid: &Valid, least: i64, most: i64) -> String {
    match *valid {
        Valid::Between(low, i64::MAX) => format!("an integer from {low} to {most}"),
        Valid::Between(low, high) => format!("an integer from {low} to {high}"),
        Valid::BetweenOr {
            least,
            most: high,
            or,
        } => {
            format!("an integer from {least} to {}, or {or}", high.min(most))
        }
        _ => format!("an integer from {least} to {most}"),
    }
}

/// Items may be empty: tools join new ones to a list that was empty, with a comma.
fn are_throttled_replicas(items: &[String]) -> bool {
    let is_pair = |item: &String| {
        item.split_once(':').is_some_and(|(partition, broker)| {
            partition.parse::<u32>().is_ok() && broker.parse::<u32>().is_ok()
        })
    };
    matches!(items, [star] if star == "*") || items.iter().all(|item| item.is_empty() || is_pair(item))
}

/// As Kafka writes the value: what a description of the configuration shows.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Boolean(flag) => write!(f, "{flag}"),
            Value::Integer(number) => write!(f, "{number}"),
            Value::Double(number) => f.write_str(&java_double(*number)),
            Value::Text(text) => f.write_str(text),
            Value::List(items) => f.write_str(&items.join(",")),
        }
    }
}
