//! The keys of a subscription to client metrics (KIP-714).

use super::row::*;
use super::value::invalid;
use super::{ConfigError, Value};

resource_keys! {
    ClientMetrics;
    "interval.ms" Int "300000", between(100, 3_600_000), ALONE,
        "The interval at which matching clients push metrics. If several subscriptions match a client, the shortest interval applies.";
    "match" List "", ANY, ALONE,
        "The clients that the subscription applies to, as a list of NAME=REGEX. Every pattern must match the whole value. Valid names: client_instance_id, client_id, client_software_name, client_software_version, client_source_address, client_source_port. An empty list matches every client.";
    "metrics" List "", ANY, ALONE,
        "The name prefixes of the metrics that clients push: `*` for all, empty for none. The metrics are forwarded to otlp.metrics.endpoint.";
}

/// What a client is chosen by, each as `NAME=PATTERN`.
const SELECTORS: [&str; 6] = [
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// Why a subscription cannot have a setting. Apache Kafka has two codes for it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientMetricsError {
    /// The request is wrong: there is no such setting, or the interval is out of range.
    #[error("{0}")]
    Request(String),
    /// A value is none of its key.
    #[error("{}", .0.told())]
    Value(#[from] ConfigError),
}

/// Every key of a subscription, by name.
pub fn client_metrics_keys() -> &'static [ConfigKey] {
    KEYS
}

/// The key of that name.
pub fn client_metrics_key(name: &str) -> Option<&'static ConfigKey> {
    KEYS.iter().find(|key| key.name == name)
}

/// Checks the settings somebody wants to give a subscription.
///
/// # Errors
/// A setting that is unknown, or else the first by name that is wrong.
pub fn validate_client_metrics<'a>(
    settings: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Result<(), ClientMetricsError> {
    // Which of several faults is told decides the error code: this is Apache Kafka's order.
    let mut settings: Vec<_> = settings.into_iter().collect();
    settings.sort_by_key(|(name, _)| client_metrics_key(name).map(|key| key.name));
    for (name, text) in settings {
        let key = client_metrics_key(name).ok_or_else(|| {
            ClientMetricsError::Request(format!("Unknown client metrics configuration: {name}"))
        })?;
        match key.parse(text) {
            Ok(Value::List(items)) if name == "match" => {
                if let Some(wrong) = items.iter().find(|item| !is_selector(item)) {
                    let expected = format!(
                        "each entry must be NAME=PATTERN, where NAME is one of {}",
                        SELECTORS.join(", ")
                    );
                    return Err(invalid(name, wrong, &expected).into());
                }
            }
            Ok(_) => {}
            Err(error) if text.trim().parse::<i32>().is_ok() => {
                return Err(ClientMetricsError::Request(error.told()));
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn is_selector(item: &str) -> bool {
    item.split_once('=')
        .is_some_and(|(name, pattern)| SELECTORS.contains(&name.trim()) && !pattern.trim().is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscription_is_checked_with_two_kinds_of_errors() {
        let check = |name, text| validate_client_metrics([(name, text)]);
        for (name, text) in [
            ("interval.ms", "100"),
            ("metrics", "*"),
            ("match", ""),
            ("match", "client_id=a.*, client_source_port=9"),
        ] {
            assert_eq!(check(name, text), Ok(()), "{name}={text}");
        }
        for (name, text) in [("interval.ms", "99"), ("no.such", "1")] {
            assert!(
                matches!(check(name, text), Err(ClientMetricsError::Request(_))),
                "{name}={text}"
            );
        }
        for (name, text) in [("interval.ms", "x"), ("match", "other=a"), ("match", "client_id")] {
            assert!(
                matches!(check(name, text), Err(ClientMetricsError::Value(_))),
                "{name}={text}"
            );
        }
    }

    #[test]
    fn a_wrong_request_is_told_before_a_wrong_selector() {
        for other in [("no.such", "1"), ("interval.ms", "99")] {
            let told = validate_client_metrics([("match", "client_id"), other]);
            assert!(matches!(told, Err(ClientMetricsError::Request(_))), "{other:?}");
        }
    }
}
