//! The keys of a group.

use std::collections::BTreeMap;

use super::row::*;
use super::value::invalid;
use super::{ConfigError, Value};

resource_keys! {
    Group;
    "consumer.assignment.interval.ms" Int "1000", at_least(0), same("group.consumer.assignment.interval.ms"),
        "The minimum time between two assignments of a consumer group. Membership changes within the interval are combined into one assignment.";
    "consumer.heartbeat.interval.ms" Int "5000", at_least(1), same("group.consumer.heartbeat.interval.ms"),
        "The heartbeat interval for members of a consumer group. Members that are waiting for partitions get a shorter interval.";
    "consumer.session.timeout.ms" Int "45000", at_least(1), same("group.consumer.session.timeout.ms"),
        "The time without a heartbeat after which a member is removed from a consumer group.";
    "errors.deadletterqueue.copy.record.enable" Boolean "false", ANY, ALONE,
        "Whether dead-letter records include the key and value of the original record in addition to its location.";
    "errors.deadletterqueue.topic.name" String "", ANY, ALONE,
        "The dead-letter topic for records that a share group rejects or that reach the delivery count limit.";
    "share.assignment.interval.ms" Int "1000", at_least(0), same("group.share.assignment.interval.ms"),
        "The minimum time between two assignments of a share group. Membership changes within the interval are combined into one assignment.";
    "share.auto.offset.reset" String "latest", OFFSET_RESET, ALONE,
        "The initial offset of a share group in a partition that it has not consumed yet: `latest`, `earliest` or `by_duration:PnDTnHnMnS`.";
    "share.delivery.count.limit" Int "5", at_least(2), same("group.share.delivery.count.limit"),
        "The maximum number of delivery attempts for a record in a share group before it is archived.";
    "share.heartbeat.interval.ms" Int "5000", at_least(1), same("group.share.heartbeat.interval.ms"),
        "The heartbeat interval for members of a share group. Members that are waiting for partitions get a shorter interval.";
    "share.isolation.level" String "read_uncommitted", ONE_OF(&["read_committed", "read_uncommitted"]), ALONE,
        "The isolation level of a share group. With `read_committed`, records of open or aborted transactions are not delivered.";
    "share.partition.max.record.locks" Int "2000", at_least(100), same("group.share.partition.max.record.locks"),
        "The maximum number of in-flight records per share partition.";
    "share.record.lock.duration.ms" Int "30000", at_least(1_000), same("group.share.record.lock.duration.ms"),
        "The duration of a share group member's acquisition lock on a record. After it expires, the record can be delivered to another member.";
    "share.renew.acknowledge.enable" Boolean "true", ANY, ALONE,
        "Whether members of a share group may renew their acquisition locks.";
    "share.session.timeout.ms" Int "45000", at_least(1), same("group.share.session.timeout.ms"),
        "The time without a heartbeat after which a member is removed from a share group.";
    "streams.acceptable.recovery.lag" Long "10000", at_least(0), same("group.streams.acceptable.recovery.lag"),
        "The maximum lag, in records, at which a member's copy of a task's state counts as caught up. With a larger lag, the task is warmed up before it moves to that member.";
    "streams.assignment.interval.ms" Int "1000", at_least(0), same("group.streams.assignment.interval.ms"),
        "The minimum time between two assignments of a streams group. Membership changes within the interval are combined into one assignment.";
    "streams.assignor.name" String "sticky", ANY, same("group.streams.assignors"),
        "The task assignor of a streams group. Only `sticky` is supported.";
    "streams.heartbeat.interval.ms" Int "5000", at_least(1), same("group.streams.heartbeat.interval.ms"),
        "The heartbeat interval for members of a streams group. Members that are waiting for tasks get a shorter interval.";
    "streams.initial.rebalance.delay.ms" Int "3000", at_least(0), same("group.streams.initial.rebalance.delay.ms"),
        "The time that an empty streams group waits for more members to join before its first assignment.";
    "streams.num.standby.replicas" Int "0", at_least(0), same("group.streams.num.standby.replicas"),
        "The number of standby replicas of each stateful task in a streams group, each in a different process.";
    "streams.num.warmup.replicas" Int "2", at_least(0), same("group.streams.num.warmup.replicas"),
        "The maximum number of warm-up tasks in a streams group at a time. With 0, tasks move without warm-up, as in Apache Kafka 4.4.0.";
    "streams.rack.aware.assignment.tags" List "", ANY, same("group.streams.rack.aware.assignment.tags"),
        "The `client.tag` keys expected from members of a streams group. A member that lacks one is notified. As in Apache Kafka 4.4.0, the assignor does not use the tags.";
    "streams.session.timeout.ms" Int "45000", at_least(1), same("group.streams.session.timeout.ms"),
        "The time without a heartbeat after which a member is removed from a streams group.";
    "streams.task.offset.interval.ms" Int "60000", at_least(1), same("group.streams.task.offset.interval.ms"),
        "The interval at which members of a streams group report the changelog offsets of their tasks.";
}

/// Keys that DescribeConfigs shows only of a group that has them.
pub const HIDDEN_GROUP_KEYS: [&str; 3] = [
    "streams.acceptable.recovery.lag",
    "streams.num.warmup.replicas",
    "streams.task.offset.interval.ms",
];

/// Every key of a group, by name.
pub fn group_keys() -> &'static [ConfigKey] {
    KEYS
}

/// The key of that name.
pub fn group_key(name: &str) -> Option<&'static ConfigKey> {
    KEYS.iter().find(|key| key.name == name)
}

/// Checks the settings somebody wants to give a group, all that it has together. `limit` says what holds for a broker's key,
/// as text: brokers set the bounds within which a group may choose.
///
/// # Errors
/// The first setting that is unknown, wrong by itself, out of bounds, or contradicts another.
pub fn validate_group_configs<'a>(
    settings: impl IntoIterator<Item = (&'a str, &'a str)>,
    limit: &dyn Fn(&str) -> Option<String>,
) -> Result<(), ConfigError> {
    let mut times = BTreeMap::new();
    for (name, text) in settings {
        let key = group_key(name).ok_or_else(|| ConfigError::Unknown {
            what: "group",
            name: name.to_owned(),
        })?;
        let value = key.parse(text)?;
        let refused = |expected: String| invalid(name, text, &expected);
        match value {
            Value::Integer(number) => {
                if let Some(range) = violated_range(number, bounds(name, limit)) {
                    return Err(refused(format!("{name} must be {range}")));
                }
                times.insert(name, number);
            }
            Value::Text(text) if name == "streams.assignor.name" => {
                let known = limit("group.streams.assignors").unwrap_or_default();
                if !known.split(',').any(|known| known.trim() == text) {
                    // Apache Kafka's tests know the first words.
                    let why = format!("'{text}' is not a registered task assignor; supported: {known}");
                    return Err(refused(why));
                }
            }
            _ if name == "streams.rack.aware.assignment.tags"
                && text.contains(',')
                && text.split(',').any(|tag| tag.trim().is_empty()) =>
            {
                return Err(refused("tags must not be empty".to_owned()));
            }
            Value::Text(text) if name == "errors.deadletterqueue.topic.name" && text.starts_with("__") => {
                return Err(refused("it must not be an internal topic".to_owned()));
            }
            _ => {}
        }
    }
    check_heartbeats(&times, limit)
}

/// The range that a number lies outside of, worded as Apache Kafka's tools print it.
fn violated_range(number: i64, bounds: (Option<i64>, Option<i64>)) -> Option<String> {
    match bounds {
        (Some(min), Some(max)) if !(min..=max).contains(&number) => {
            Some(format!("in the range {min} to {max} inclusive."))
        }
        (Some(min), None) if number < min => Some(format!("greater than or equal to {min}")),
        (None, Some(max)) if number > max => Some(format!("less than or equal to {max}")),
        _ => None,
    }
}

/// The value that applies in place of a stored one that lies outside the brokers' bounds, which may have narrowed since it was
/// set (KIP-1240). `None` where the stored value applies.
pub fn capped_group_config(name: &str, text: &str, limit: &dyn Fn(&str) -> Option<String>) -> Option<i64> {
    let number: i64 = text.trim().parse().ok()?;
    let (least, most) = bounds(name, limit);
    let capped = number
        .max(least.unwrap_or(i64::MIN))
        .min(most.unwrap_or(i64::MAX));
    (capped != number).then_some(capped)
}

/// What brokers let groups choose for a number, by their keys of like names.
fn bounds(name: &str, limit: &dyn Fn(&str) -> Option<String>) -> (Option<i64>, Option<i64>) {
    let Some((protocol, rest)) = name.split_once('.') else {
        return (None, None);
    };
    let rest = rest.strip_prefix("num.").unwrap_or(rest);
    let bound = |end: &str| {
        limit(&format!("group.{protocol}.{end}.{rest}"))?
            .trim()
            .parse()
            .ok()
    };
    (bound("min"), bound("max"))
}

/// A session must outlast the heartbeat interval. The brokers' value stands in for the one that a group does not set.
fn check_heartbeats(
    times: &BTreeMap<&str, i64>,
    limit: &dyn Fn(&str) -> Option<String>,
) -> Result<(), ConfigError> {
    let effective = |name: &str| {
        let default = || limit(&format!("group.{name}"))?.trim().parse().ok();
        times.get(name).copied().or_else(default)
    };
    for protocol in ["consumer", "share", "streams"] {
        let (interval, timeout) = (
            format!("{protocol}.heartbeat.interval.ms"),
            format!("{protocol}.session.timeout.ms"),
        );
        if (times.contains_key(&*interval) || times.contains_key(&*timeout))
            && let (Some(interval_ms), Some(timeout_ms)) = (effective(&interval), effective(&timeout))
            && interval_ms >= timeout_ms
        {
            let expected =
                format!("{timeout} must be greater than {interval} ({timeout_ms} <= {interval_ms})");
            return Err(invalid(&timeout, &timeout_ms.to_string(), &expected));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::broker_key;

    fn check(settings: &[(&str, &str)]) -> String {
        let limit = |name: &str| broker_key(name)?.default.map(str::to_owned);
        let checked = validate_group_configs(settings.iter().copied(), &limit);
        checked.map_or_else(|error| error.told(), |()| "taken".to_owned())
    }

    #[test]
    fn a_group_chooses_within_what_brokers_allow() {
        let taken = "taken";
        let between = |key: &str, least: i64, most: i64| {
            format!("{key} must be in the range {least} to {most} inclusive.")
        };
        for (key, value, expected) in [
            ("consumer.session.timeout.ms", "50000", None),
            ("consumer.session.timeout.ms", "44999", Some((45_000, 60_000))),
            ("consumer.assignment.interval.ms", "99999", Some((0, 15_000))),
            ("share.partition.max.record.locks", "5000", Some((100, 4_000))),
            ("share.delivery.count.limit", "11", Some((2, 10))),
            ("share.record.lock.duration.ms", "1000", Some((15_000, 60_000))),
            ("streams.heartbeat.interval.ms", "20000", Some((5_000, 15_000))),
            ("streams.initial.rebalance.delay.ms", "99999", None),
            ("streams.num.standby.replicas", "2", None),
        ] {
            let expected =
                expected.map_or_else(|| taken.to_owned(), |(least, most)| between(key, least, most));
            assert_eq!(check(&[(key, value)]), expected);
        }
        assert!(check(&[("streams.num.standby.replicas", "3")]).ends_with("less than or equal to 2"));
        assert!(
            check(&[("streams.task.offset.interval.ms", "1")]).ends_with("greater than or equal to 15000")
        );
    }

    #[test]
    fn what_a_group_cannot_have_is_named() {
        for (key, value, words) in [
            ("no.such", "1", "Unknown group config name: no.such"),
            ("streams.assignor.name", "other", "supported: sticky"),
            (
                "streams.rack.aware.assignment.tags",
                "a,,b",
                "tags must not be empty",
            ),
            ("errors.deadletterqueue.topic.name", "__x", "internal topic"),
            ("share.auto.offset.reset", "never", "latest, earliest"),
            ("consumer.session.timeout.ms", "x", "an integer"),
        ] {
            assert!(
                check(&[(key, value)]).contains(words),
                "{key}: {}",
                check(&[(key, value)])
            );
        }
    }

    #[test]
    fn a_session_outlasts_the_heartbeat_interval_whether_the_group_or_the_brokers_set_them() {
        let limit = |name: &str| match name {
            "group.share.heartbeat.interval.ms" => Some("5".to_owned()),
            "group.share.session.timeout.ms" => Some("9".to_owned()),
            _ => None,
        };
        let (interval, timeout) = ("share.heartbeat.interval.ms", "share.session.timeout.ms");
        for settings in [
            &[(interval, "9")][..],
            &[(timeout, "5")],
            &[(interval, "7"), (timeout, "7")],
        ] {
            let error = validate_group_configs(settings.iter().copied(), &limit).unwrap_err();
            let expected = format!("{timeout} must be greater than {interval}");
            assert!(error.told().starts_with(&expected), "{error}");
        }
        assert_eq!(
            validate_group_configs([(interval, "9"), (timeout, "10")], &limit),
            Ok(())
        );
    }
}
