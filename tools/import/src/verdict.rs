//! What is taken over, and for all else why not. It is decided by this version's tables, without a target.

use std::net::IpAddr;

use client::QuotaEntity;
use model::config::{
    ConfigKey, Effect, Reach, check_running_broker, is_secret, named_broker_key, topic_key,
    validate_foreign_topic_configs,
};
use model::{is_internal, validate_topic_name};
use security::credential::{ITERATIONS_MAX, ITERATIONS_MIN};
use serde::Serialize;

use crate::report::Setting;

/// Whether something is taken over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// Whether it is.
    pub taken: bool,
    /// Why not; or what to know though it is.
    pub reason: Option<String>,
}

impl Verdict {
    pub(crate) const TAKEN: Verdict = Verdict {
        taken: true,
        reason: None,
    };

    pub(crate) fn left(reason: impl Into<String>) -> Verdict {
        Verdict {
            taken: false,
            reason: Some(reason.into()),
        }
    }
}

/// What topics had until Apache Kafka 4.0, and what there is to say of it. Brokers have the same behind `log.`.
const REMOVED: [(&str, &str); 3] = [
    (
        "message.format.version",
        "records are always written in the current format",
    ),
    (
        "message.downconversion.enable",
        "records are never down-converted for old clients",
    ),
    (
        "message.timestamp.difference.max.ms",
        "set message.timestamp.before.max.ms and message.timestamp.after.max.ms instead",
    ),
];
const OF_A_MOVE: &str = "reassignment throttle for the source brokers";

fn removed(name: &str) -> Option<Verdict> {
    let (_, instead) = REMOVED.iter().find(|(removed, _)| *removed == name)?;
    Some(Verdict::left(format!("removed in Apache Kafka 4.0: {instead}")))
}

fn of_key(key: &ConfigKey) -> Verdict {
    match key.effect() {
        Effect::NoSuchPart(why) => Verdict {
            taken: true,
            reason: Some(format!("no effect: {why}")),
        },
        Effect::NotServedYet(feature) => Verdict {
            taken: true,
            reason: Some(format!("no effect: not supported yet: {feature}")),
        },
        Effect::Honoured | Effect::Refused(_) => Verdict::TAKEN,
    }
}

pub(crate) fn of_topic(name: &str) -> Verdict {
    if is_internal(name) || name == "__remote_log_metadata" {
        return Verdict::left("internal topic; group offsets are copied separately");
    }
    validate_topic_name(name).map_or_else(|why| Verdict::left(why.to_string()), |()| Verdict::TAKEN)
}

pub(crate) fn of_topic_setting(name: &str, value: &str) -> Setting {
    let (key, removed) = (topic_key(name), removed(name));
    let is_shown = key.is_some() || removed.is_some();
    let verdict = match (key, validate_foreign_topic_configs([(name, Some(value))])) {
        (None, _) => removed.unwrap_or_else(|| Verdict::left("unknown topic configuration key")),
        _ if name.ends_with(".throttled.replicas") => Verdict::left(OF_A_MOVE),
        (_, Err(why)) => Verdict::left(why.to_string()),
        (Some(key), Ok(())) => of_key(key),
    };
    Setting {
        name: name.to_owned(),
        value: is_shown.then(|| value.to_owned()),
        verdict,
    }
}

pub(crate) fn of_broker_setting(broker: Option<i32>, name: &str, value: &str) -> Setting {
    let removed = name.strip_prefix("log.").and_then(removed);
    let is_shown = removed.is_some() || !is_secret(name);
    let verdict = match named_broker_key(name) {
        None => removed.unwrap_or_else(|| Verdict::left("unknown broker configuration key")),
        Some(key) if key.is_sensitive() => {
            Verdict::left("secret that only the source broker can decrypt: set it again")
        }
        _ if name.contains(".throttled.") => Verdict::left(OF_A_MOVE),
        _ if broker.is_some() => Verdict::left("per-broker override: set it on the new brokers that need it"),
        _ if name.starts_with("listener.name.") => {
            Verdict::left("specific to a listener of the source brokers")
        }
        Some(key) => match check_running_broker(&[(name, value)], Reach::All) {
            Err(why) => Verdict::left(why.to_string()),
            // What tunes or loads a part of Java's would only stand in the way.
            Ok(()) => Verdict {
                taken: key.is_honoured(),
                ..of_key(key)
            },
        },
    };
    Setting {
        name: name.to_owned(),
        value: is_shown.then(|| value.to_owned()),
        verdict,
    }
}

pub(crate) fn of_credential(iterations: u32) -> Verdict {
    match (ITERATIONS_MIN..=ITERATIONS_MAX).contains(&iterations) {
        true => Verdict::TAKEN,
        false => Verdict::left(format!(
            "iterations must be between {ITERATIONS_MIN} and {ITERATIONS_MAX}: set the password again"
        )),
    }
}

/// The value, if there is such a quota, and the verdict.
pub(crate) fn of_quota(entity: &QuotaEntity, name: &str, value: &str) -> (Option<f64>, Verdict) {
    let address = entity.get("ip");
    let is_known = match name {
        "connection_creation_rate" => address.is_some(),
        "producer_byte_rate" | "consumer_byte_rate" | "request_percentage" | "controller_mutation_rate" => {
            address.is_none()
        }
        _ => false,
    };
    let number = value
        .trim()
        .parse::<f64>()
        .ok()
        .filter(|it| is_known && it.is_finite());
    let verdict = match (number, address) {
        _ if !is_known => Verdict::left("unknown quota"),
        (None, _) => Verdict::left("the value is not a number"),
        (Some(..=0.0), _) => Verdict::left("a quota must be greater than 0"),
        (_, Some(Some(host))) if host.parse::<IpAddr>().is_err() => {
            Verdict::left("host names are not resolved: set the quota for the IP address")
        }
        _ => Verdict::TAKEN,
    };
    (number, verdict)
}
