//! The operators and functions of CEL, with the usual ones for strings. Each is paid for before it works.

use std::borrow::Cow;
use std::cmp::Ordering;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cel::common::ast::operators as op;
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;
use schemas::dynamic::json_weight;
use serde_json::{Number, Value};

use super::evaluation::{Budget, Failure, because};
use super::program::Program;
use crate::messages::record::weight;

pub(super) const NAMES: [&str; 33] = [
    "size",
    "contains",
    "startsWith",
    "endsWith",
    "matches",
    "lowerAscii",
    "upperAscii",
    "trim",
    "split",
    "indexOf",
    "substring",
    "replace",
    "string",
    "int",
    "uint",
    "double",
    "bool",
    "dyn",
    "type",
    "json",
    "fromBase64",
    "timestamp",
    "duration",
    "getFullYear",
    "getMonth",
    "getDate",
    "getDayOfMonth",
    "getDayOfWeek",
    "getDayOfYear",
    "getHours",
    "getMinutes",
    "getSeconds",
    "getMilliseconds",
];

type Made = Result<Value, Failure>;

/// The name of a value's type.
pub(super) fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null_type",
        Value::Bool(_) => "bool",
        Value::Number(number) if number.is_f64() => "double",
        Value::Number(_) => "int",
        Value::String(_) => "string",
        Value::Array(_) => "list",
        Value::Object(_) => "map",
    }
}

/// A value as the key of a map.
pub(super) fn name_of(value: &Value) -> Result<Cow<'_, str>, Failure> {
    match value {
        Value::String(text) => Ok(text.into()),
        Value::Bool(_) | Value::Number(_) => Ok(value.to_string().into()),
        other => because(format!("invalid map key type {}", kind(other))),
    }
}

fn unfit<T>(name: &str, values: &[&Value]) -> Result<T, Failure> {
    let kinds: Vec<&str> = values.iter().take(4).map(|it| kind(it)).collect();
    because(format!(
        "`{}` cannot be applied to {}",
        name.trim_matches(['_', '@']),
        kinds.join(" and ")
    ))
}

pub(super) fn add(left: Value, right: Value) -> Made {
    match (left, right) {
        (Value::String(left), Value::String(right)) => Ok((left + right.as_str()).into()),
        (Value::Array(mut left), Value::Array(right)) => {
            left.extend(right);
            Ok(left.into())
        }
        (Value::Number(left), Value::Number(right)) => reckon(op::ADD, &left, &right),
        (left, right) => unfit(op::ADD, &[&left, &right]),
    }
}

pub(super) fn call(program: &Program, name: &str, values: &[&Value], budget: &mut Budget) -> Made {
    match (name, values) {
        ("size", [Value::Array(items)]) => return Ok(items.len().into()),
        ("size", [Value::Object(fields)]) => return Ok(fields.len().into()),
        ("type", [value]) => return Ok(kind(value).into()),
        (op::IN, [key, Value::Object(fields)]) => {
            budget.pay(weight(key))?;
            return Ok(fields.contains_key(&*name_of(key)?).into());
        }
        _ => budget.pay(values.iter().map(|it| weight(it)).sum())?,
    }
    Ok(match (name, values) {
        (op::EQUALS, [left, right]) => are_equal(left, right).into(),
        (op::NOT_EQUALS, [left, right]) => (!are_equal(left, right)).into(),
        (op::LESS | op::LESS_EQUALS | op::GREATER | op::GREATER_EQUALS, [left, right]) => {
            match (order(left, right), name) {
                (Some(order), op::LESS) => order.is_lt().into(),
                (Some(order), op::LESS_EQUALS) => order.is_le().into(),
                (Some(order), op::GREATER) => order.is_gt().into(),
                (Some(order), _) => order.is_ge().into(),
                (None, _) => return unfit(name, values),
            }
        }
        (op::IN, [item, Value::Array(items)]) | ("contains", [Value::Array(items), item]) => {
            items.iter().any(|it| are_equal(it, item)).into()
        }
        (op::NEGATE, [Value::Number(number)]) => reckon(op::SUBSTRACT, &0.into(), number)?,
        (
            op::SUBSTRACT | op::MULTIPLY | op::DIVIDE | op::MODULO,
            [Value::Number(left), Value::Number(right)],
        ) => reckon(name, left, right)?,
        ("matches", [Value::String(text), Value::String(pattern)]) => {
            let Some((regex, steps)) = program.patterns.get(pattern) else {
                return unfit(name, values);
            };
            budget.pay((text.len() + 1).saturating_mul(*steps))?;
            regex.is_match(text).into()
        }
        (_, [Value::Number(time), zone @ ..]) if name.starts_with("get") => {
            budget.pay(if zone.is_empty() { 0 } else { 20_000 })?;
            part_of_time(name, time, zone).map_or_else(|| unfit(name, values), |it| Ok(it.into()))?
        }
        ("string" | "int" | "uint" | "double" | "bool" | "dyn" | "timestamp" | "duration", [value]) => {
            budget.pay(weight(value) * 6)?;
            convert(name, value).map_or_else(
                || because(format!("cannot convert {} to {name}", kind(value))),
                Ok,
            )?
        }
        (_, [Value::String(text), rest @ ..]) => match of_text(name, text, rest, budget)? {
            Some(value) => value,
            None => return unfit(name, values),
        },
        _ => return unfit(name, values),
    })
}

fn of_text(name: &str, text: &str, rest: &[&Value], budget: &mut Budget) -> Result<Option<Value>, Failure> {
    let index = |value: &Value| value.as_u64().and_then(|it| usize::try_from(it).ok());
    let cut = |from: usize, to: usize| text.chars().take(to).skip(from).collect::<String>().into();
    Ok(match (name, rest) {
        ("size", []) => Some(text.chars().count().into()),
        ("contains", [Value::String(part)]) => Some(text.contains(part.as_str()).into()),
        ("startsWith", [Value::String(part)]) => Some(text.starts_with(part.as_str()).into()),
        ("endsWith", [Value::String(part)]) => Some(text.ends_with(part.as_str()).into()),
        ("lowerAscii", []) => Some(text.to_ascii_lowercase().into()),
        ("upperAscii", []) => Some(text.to_ascii_uppercase().into()),
        ("trim", []) => Some(text.trim().into()),
        ("indexOf", [Value::String(part)]) => {
            let before = text.split_once(part.as_str());
            Some(before.map_or((-1).into(), |(before, _)| before.chars().count().into()))
        }
        ("substring", [from]) => index(from).map(|from| cut(from, usize::MAX)),
        ("substring", [from, to]) => index(from).zip(index(to)).map(|(from, to)| cut(from, to)),
        ("split", [Value::String(by)]) => {
            budget.pay(text.matches(by.as_str()).count() * 48)?;
            Some(text.split(by.as_str()).collect())
        }
        ("replace", [Value::String(old), Value::String(new)]) => {
            budget.pay(text.matches(old.as_str()).count().saturating_mul(new.len() + 1))?;
            Some(text.replace(old.as_str(), new).into())
        }
        ("json", []) => {
            budget.pay((text.len() * 32).max(json_weight(text.as_bytes())))?;
            serde_json::from_str(text).ok()
        }
        ("fromBase64", []) => {
            let bytes = BASE64_STANDARD.decode(text).ok();
            bytes.and_then(|it| String::from_utf8(it).ok()).map(Value::from)
        }
        _ => None,
    })
}

fn convert(name: &str, value: &Value) -> Option<Value> {
    let whole = |it: i128| {
        Number::from_i128(it)
            .filter(|_| name == "int" || it >= 0)
            .map(Value::Number)
    };
    match (name, value) {
        ("dyn", _) | ("string", Value::String(_)) | ("bool", Value::Bool(_)) => Some(value.clone()),
        ("string", _) => Some(value.to_string().into()),
        ("int" | "uint", Value::String(text)) => whole(text.parse().ok()?),
        ("int" | "uint", Value::Number(it)) => whole(it.as_i128().or(it.as_f64().map(|it| it as i128))?),
        ("double", Value::String(text)) => Number::from_f64(text.parse().ok()?).map(Value::Number),
        ("double", Value::Number(it)) => it.as_f64().map(Value::from),
        ("bool", Value::String(text)) => text.parse::<bool>().ok().map(Value::from),
        ("timestamp", Value::String(text)) => {
            Some(text.parse::<jiff::Timestamp>().ok()?.as_millisecond().into())
        }
        ("timestamp", Value::Number(seconds)) => Some(seconds.as_i64()?.checked_mul(1000)?.into()),
        ("duration", Value::String(text)) => Some(
            i64::try_from(text.parse::<jiff::SignedDuration>().ok()?.as_millis())
                .ok()?
                .into(),
        ),
        _ => None,
    }
}

fn part_of_time(name: &str, time: &Number, zone: &[&Value]) -> Option<i64> {
    let zone = match zone {
        [] => TimeZone::UTC,
        [Value::String(name)] => TimeZone::get(name)
            .or_else(|_| DateTimeParser::new().parse_time_zone(name))
            .ok()?,
        _ => return None,
    };
    let time = jiff::Timestamp::from_millisecond(time.as_i64()?)
        .ok()?
        .to_zoned_datetime(zone);
    Some(match name {
        "getFullYear" => time.year().into(),
        "getMonth" => (time.month() - 1).into(),
        "getDate" => time.day().into(),
        "getDayOfMonth" => (time.day() - 1).into(),
        "getDayOfWeek" => time.weekday().to_sunday_zero_offset().into(),
        "getDayOfYear" => (time.day_of_year() - 1).into(),
        "getMilliseconds" => time.millisecond().into(),
        "getHours" => time.hour().into(),
        "getMinutes" => time.minute().into(),
        _ => time.second().into(),
    })
}

/// Whole numbers keep all their digits; JSON does not tell 2 from 2.0, so they mix with the others.
fn reckon(name: &str, left: &Number, right: &Number) -> Made {
    let result = if let (Some(left), Some(right)) = (left.as_i128(), right.as_i128()) {
        let result = match name {
            op::ADD => left.checked_add(right),
            op::SUBSTRACT => left.checked_sub(right),
            op::MULTIPLY => left.checked_mul(right),
            op::DIVIDE => left.checked_div(right),
            _ => left.checked_rem(right),
        };
        result.and_then(Number::from_i128)
    } else {
        left.as_f64().zip(right.as_f64()).and_then(|(left, right)| {
            Number::from_f64(match name {
                op::ADD => left + right,
                op::SUBSTRACT => left - right,
                op::MULTIPLY => left * right,
                op::DIVIDE => left / right,
                _ => left % right,
            })
        })
    };
    result.map_or_else(
        || because("numeric overflow or division by zero"),
        |it| Ok(it.into()),
    )
}

fn order(left: &Value, right: &Value) -> Option<Ordering> {
    match (left, right) {
        (Value::Number(left), Value::Number(right)) => match (left.as_i128(), right.as_i128()) {
            (Some(left), Some(right)) => Some(left.cmp(&right)),
            _ => left.as_f64()?.partial_cmp(&right.as_f64()?),
        },
        (Value::String(left), Value::String(right)) => Some(left.cmp(right)),
        (Value::Bool(left), Value::Bool(right)) => Some(left.cmp(right)),
        // Protobuf's JSON has its 64-bit numbers in quotes, and decoded timestamps are text.
        (Value::String(text), Value::Number(number)) if text.len() <= 40 => {
            let as_time = || {
                jiff::Timestamp::from_millisecond(number.as_i64()?)
                    .ok()
                    .and(convert("timestamp", left))
            };
            order(&text.parse().map(Value::Number).ok().or_else(as_time)?, right)
        }
        (Value::Number(_), Value::String(_)) => order(right, left).map(Ordering::reverse),
        _ => None,
    }
}

fn are_equal(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Array(left), Value::Array(right)) => {
            left.len() == right.len() && left.iter().zip(right).all(|(left, right)| are_equal(left, right))
        }
        (Value::Object(left), Value::Object(right)) => {
            let mut fields = left.iter();
            left.len() == right.len()
                && fields.all(|(name, it)| right.get(name).is_some_and(|other| are_equal(it, other)))
        }
        (Value::String(left), Value::String(right)) => left == right,
        (Value::Null, Value::Null) => true,
        _ => order(left, right) == Some(Ordering::Equal),
    }
}
