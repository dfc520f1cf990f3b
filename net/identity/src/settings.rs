//! Reading keys and the options of a JAAS entry.

use std::time::Duration;

pub(crate) use security::settings::{SettingError, Settings, text, wrong};

pub(crate) const JAAS: &str = "sasl.jaas.config";

pub(crate) fn is_true(settings: Settings<'_>, key: &str) -> bool {
    text(settings, key).is_some_and(|it| it.eq_ignore_ascii_case("true"))
}

pub(crate) fn list(settings: Settings<'_>, key: &str) -> Vec<String> {
    let all = text(settings, key).unwrap_or_default();
    all.split(',')
        .map(str::trim)
        .filter(|it| !it.is_empty())
        .map(str::to_owned)
        .collect()
}

/// At most `u32::MAX`, so that sums of times cannot overflow.
pub(crate) fn number(settings: Settings<'_>, key: &str, default: u32) -> Result<u32, SettingError> {
    let Some(value) = text(settings, key) else {
        return Ok(default);
    };
    let number: u64 = value
        .parse()
        .map_err(|_| wrong(key, format!("`{value}` is not a non-negative integer")))?;
    Ok(u32::try_from(number).unwrap_or(u32::MAX))
}

pub(crate) fn millis(settings: Settings<'_>, key: &str, default: u32) -> Result<Duration, SettingError> {
    number(settings, key, default).map(|it| Duration::from_millis(it.into()))
}

/// After which part of its life a token or a ticket is replaced.
pub(crate) fn window(settings: Settings<'_>, key: &str) -> Result<f64, SettingError> {
    let Some(value) = text(settings, key) else {
        return Ok(0.8);
    };
    let factor = value.parse().ok().filter(|it| (0.0..=1.0).contains(it));
    factor.ok_or_else(|| wrong(key, format!("`{value}` is not a number from 0 to 1")))
}

/// What Apache Kafka takes from a system property of Java: here a key of that name, or `-Dname=value` in `KAFKA_OPTS`.
pub(crate) fn property(settings: Settings<'_>, name: &str) -> Option<String> {
    text(settings, name).or_else(|| security::jvm::property(&|variable| std::env::var(variable).ok(), name))
}
