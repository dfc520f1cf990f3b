//! What of a broker's settings may change while it runs, and how far a change may reach (KIP-226).

use super::key::{ConfigKey, Update};
use super::value::ConfigError;
use super::{broker_key, broker_keys};

/// What the settings of one listener begin with; its name follows, and then the key.
const OF_LISTENER: &str = "listener.name.";

/// Settings that all brokers may share though they are of one listener.
const OF_ANY_BROKERS_LISTENER: [&str; 3] = [
    "max.connection.creation.rate",
    "max.connections",
    "num.network.threads",
];

/// How far a change of brokers' settings reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// One broker.
    One,
    /// All of them.
    All,
}

/// Why brokers do not take settings while they run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunningError {
    /// Only a restart changes these.
    #[error("Cannot update these configs dynamically: [{}]", .0.join(", "))]
    Fixed(Vec<String>),
    /// These belong to one listener.
    #[error(
        "These security configs can be dynamically updated only per-listener using the listener prefix: [{}]",
        .0.join(", ")
    )]
    OfListener(Vec<String>),
    /// These belong to one broker.
    #[error(
        "Cannot update these configs at default cluster level, broker id must be specified: [{}]",
        .0.join(", ")
    )]
    OfOneBroker(Vec<String>),
    /// A value that its key does not take.
    #[error("{}", .0.told())]
    Value(#[from] ConfigError),
}

/// The key behind a name: a broker's, or that of one of its listeners, where the name of a SASL mechanism may stand before
/// it. `None` for what nobody knows: brokers keep such settings, for plug-ins have names of their own.
pub fn named_broker_key(name: &str) -> Option<&'static ConfigKey> {
    broker_key(name).or_else(|| {
        let key = of_listener(name)?;
        broker_key(key).or_else(|| broker_key(key.split_once('.')?.1))
    })
}

/// Whether the value under a name must not be shown: a password, or what nobody knows.
pub fn is_secret(name: &str) -> bool {
    named_broker_key(name).is_none_or(ConfigKey::is_sensitive)
}

/// The listener and the key in a name, if it is one of the settings that a listener may have for itself.
pub fn listener_setting(name: &str) -> Option<(&str, &'static ConfigKey)> {
    let (listener, key) = name.strip_prefix(OF_LISTENER)?.split_once('.')?;
    let key = broker_key(key).filter(|key| OF_ANY_BROKERS_LISTENER.contains(&key.name))?;
    Some((listener, key))
}

fn of_listener(name: &str) -> Option<&str> {
    let (_, key) = name.strip_prefix(OF_LISTENER)?.split_once('.')?;
    Some(key)
}

/// The keys that a broker takes while it runs.
pub fn running_broker_keys() -> impl Iterator<Item = &'static ConfigKey> {
    broker_keys().filter(|key| key.update != Update::ReadOnly)
}

/// Checks settings that brokers are to have while they run, each by itself.
///
/// # Errors
/// The first rule that is broken, with all names that break it; else the first value that is wrong.
pub fn check_running_broker(settings: &[(&str, &str)], reach: Reach) -> Result<(), RunningError> {
    let names_where = |is_wrong: &dyn Fn(&str) -> bool| -> Option<Vec<String>> {
        let names = settings.iter().map(|(name, _)| *name);
        let wrong: Vec<String> = names.filter(|name| is_wrong(name)).map(str::to_owned).collect();
        (!wrong.is_empty()).then_some(wrong)
    };
    let changes = |name: &str| broker_key(name).map(|key| key.update);
    if let Some(fixed) = names_where(&|name| changes(name) == Some(Update::ReadOnly)) {
        return Err(RunningError::Fixed(fixed));
    }
    if let Some(names) = names_where(&|name| changes(name) == Some(Update::PerListener)) {
        return Err(RunningError::OfListener(names));
    }
    for (name, text) in settings {
        if let Some(key) = named_broker_key(name) {
            key.parse(text)?;
        }
    }
    let is_of_one = |name: &str| match of_listener(name) {
        Some(key) => !OF_ANY_BROKERS_LISTENER.contains(&key),
        None => changes(name) == Some(Update::PerBroker),
    };
    match names_where(&is_of_one).filter(|_| reach == Reach::All) {
        Some(names) => Err(RunningError::OfOneBroker(names)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(settings: &[(&str, &str)], reach: Reach) -> String {
        check_running_broker(settings, reach).map_or_else(|error| error.to_string(), |()| "taken".to_owned())
    }

    #[test]
    fn each_key_changes_as_far_as_kafka_lets_it() {
        let taken = "taken";
        let alone = "Cannot update these configs at default cluster level, broker id must be specified: ";
        for (name, text, one, all) in [
            ("log.retention.ms", "5", taken, taken),
            ("no.such.key", "x", taken, taken),
            ("listener.name.inside.max.connections", "5", taken, taken),
            ("cordoned.log.dirs", "*", taken, "[cordoned.log.dirs]"),
            (
                "listener.name.inside.ssl.key.password",
                "x",
                taken,
                "[listener.name.inside.ssl.key.password]",
            ),
        ] {
            assert_eq!(check(&[(name, text)], Reach::One), one, "{name}");
            let expected = match all.starts_with('[') {
                true => format!("{alone}{all}"),
                false => all.to_owned(),
            };
            assert_eq!(check(&[(name, text)], Reach::All), expected, "{name}");
        }
        for reach in [Reach::One, Reach::All] {
            assert_eq!(
                check(
                    &[("node.id", "7"), ("log.retention.ms", "x"), ("broker.rack", "r")],
                    reach
                ),
                "Cannot update these configs dynamically: [node.id, broker.rack]"
            );
            assert!(
                check(&[("ssl.keystore.password", "x")], reach).ends_with("prefix: [ssl.keystore.password]")
            );
            assert!(
                check(&[("log.retention.ms", "x")], reach)
                    .starts_with("Invalid value x for configuration log.retention.ms: ")
            );
            assert!(check(&[("listener.name.a.max.connections", "x")], reach).starts_with("Invalid value x"));
        }
    }

    #[test]
    fn what_nobody_knows_may_be_a_secret() {
        for secret in [
            "my.own.key",
            "ssl.key.password",
            "listener.name.a.ssl.key.password",
            "listener.name.a.plain.sasl.jaas.config",
        ] {
            assert!(is_secret(secret), "{secret}");
        }
        for open in ["log.retention.ms", "listener.name.a.max.connections"] {
            assert!(!is_secret(open), "{open}");
        }
    }
}
