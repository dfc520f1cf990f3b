//! The names of a node's `ssl.*` and `sasl.*` settings: which of them it would ignore, and which replace each other.

use std::collections::BTreeMap;

use model::config::{ConfigError, Update, broker_key, broker_keys};
use security::jaas;
use transport::keys;

use super::given::Properties;
use super::listeners::{Listener, invalid};
use super::node::NodeConfig;
use super::reader::Reader;
use super::review::nearest_key;
use super::secured::prefixed;

const OF_LISTENER: &str = "listener.name.";

/// The listener in a name, if there is one, and the rest. Only `listeners` can tell where a name with dots ends.
fn split<'a>(name: &'a str, listeners: &[Listener]) -> (Option<&'a str>, &'a str) {
    let Some(rest) = name.strip_prefix(OF_LISTENER) else {
        return (None, name);
    };
    let own = listeners
        .iter()
        .map(|it| it.endpoint.name.as_str())
        .find(|listener| name.starts_with(&prefixed(listener, "")));
    let parts = own.and_then(|it| Some((rest.get(..it.len())?, rest.get(it.len() + 1..)?)));
    parts
        .or_else(|| rest.split_once('.'))
        .map_or((None, name), |(listener, key)| (Some(listener), key))
}

/// The same for a security setting, without the name of a mechanism; `None` for any other setting.
fn security_key<'a>(name: &'a str, listeners: &[Listener]) -> Option<(Option<&'a str>, &'a str)> {
    let (listener, key) = split(name, listeners);
    let key = match key.split_once('.').filter(|_| listener.is_some()) {
        Some((mechanism, key)) if jaas::module_of(&mechanism.to_uppercase()).is_some() => key,
        _ => key,
    };
    let is_security = family(listener, key).is_some() || key == "connections.max.reauth.ms";
    is_security.then_some((listener, key))
}

/// `ssl.` or `sasl.`, if the key is meant as one of those: also in capitals or with underscores, or with the family left out
/// after a listener of the same name, as in `listener.name.ssl.client.auth`.
fn family(listener: Option<&str>, key: &str) -> Option<&'static str> {
    let key = key.to_lowercase().replace('_', ".");
    ["sasl.", "ssl."].into_iter().find(|family| {
        let is_left_out = || broker_key(&key).is_none() && broker_key(&format!("{family}{key}")).is_some();
        key.starts_with(family)
            || listener.is_some() && (key.contains(&format!(".{family}")) || is_left_out())
    })
}

/// Why a security setting is refused for its name. Harmless keys of clients, such as `sasl.mechanism`, are not.
pub(super) fn unread(name: &str, listeners: &[Listener]) -> Option<String> {
    let (listener, key) = security_key(name, listeners)?;
    if broker_key(key).is_some() {
        let has_capitals = listener.is_some_and(|it| it != it.to_lowercase());
        return has_capitals.then(|| "the listener name in a key prefix must be lower case".to_owned());
    }
    if keys::is_store(key) {
        let text = "librdkafka's keystore and truststore keys are not supported on a node; use ssl.keystore.* \
             and ssl.truststore.*";
        return Some(text.to_owned());
    }
    (!keys::is_known(key)).then(|| match nearest_key(key, broker_keys().map(|it| it.name)) {
        Some(nearest) => format!("unknown security configuration key; did you mean {nearest}?"),
        None => "unknown security configuration key; correct its name or remove it".to_owned(),
    })
}

/// Refuses the [`unread`] settings of TLS where the node uses TLS, and those of SASL where it uses SASL.
pub(super) fn refuse_unread(reader: &Reader<'_>, config: &NodeConfig) {
    let own = config.listeners.iter().map(|it| it.protocol);
    let protocols: Vec<_> = own.chain([config.secured.controller_protocol]).collect();
    for (name, text) in reader.properties {
        let Some(why) = unread(name, &config.listeners).filter(|_| !text.trim().is_empty()) else {
            continue;
        };
        let (listener, key) = split(name, &config.listeners);
        let is_used = match family(listener, key) == Some("sasl.") {
            true => protocols.iter().any(|it| it.has_sasl()),
            false => protocols.iter().any(|it| it.has_tls()),
        };
        if is_used {
            reader.wrong(name, "***", why);
        }
    }
}

/// Checks that a node would act on a dynamic setting, if it is one of security.
pub fn check_dynamic_key(name: &str, listeners: &[Listener]) -> Result<(), ConfigError> {
    let is_static = |key| broker_key(key).is_some_and(|it| it.is_honoured() && it.update == Update::ReadOnly);
    let why = match security_key(name, listeners) {
        // Without the prefix the controller refuses it, in Kafka's words.
        Some((Some(_), key)) if is_static(key) => Some(
            "it cannot be changed dynamically; set it in the configuration file and restart the node"
                .to_owned(),
        ),
        _ => unread(name, listeners),
    };
    why.map_or(Ok(()), |why| Err(invalid(name, "***", why)))
}

/// The listener that a security setting is for, in capitals, if the node knows none of that name.
pub(super) fn absent_listener(name: &str, config: &NodeConfig) -> Option<String> {
    let listener = security_key(name, &config.listeners)?.0?.to_uppercase();
    // Brokers and controllers often share their settings, and then the map has the listeners of both.
    let map = config.properties.get("listener.security.protocol.map");
    let mapped = map
        .into_iter()
        .flat_map(|map| map.split(','))
        .filter_map(|it| it.split(':').next());
    let bound = config.listeners.iter().map(|it| it.endpoint.name.as_str());
    let mut known = bound
        .chain(config.controller_listeners.iter().map(String::as_str))
        .chain(mapped);
    (!known.any(|it| it.trim().eq_ignore_ascii_case(&listener))).then_some(listener)
}

/// Whether `name`, from a more specific source, makes `other` void: both set the same thing, for the same listener.
pub fn replaces(name: &str, other: &str) -> bool {
    let ((listener, key), (other_listener, other_key)) = (split(name, &[]), split(other, &[]));
    listener == other_listener && keys::replaces(key, other_key)
}

/// Removes from the settings of a less specific source what a setting [`replaces`].
pub(super) fn remove_replaced<V>(settings: &mut BTreeMap<String, V>, name: &str, value: &str) {
    if !value.trim().is_empty() && (name.contains("ssl.") || name.contains("sasl.")) {
        settings.retain(|other, _| !replaces(name, other));
    }
}

/// Whether a dynamic setting names a store file beside a dynamic inline store. Earlier releases accepted that and used the
/// inline one. Refusing both at a start would fall back to the stores of the node's file, which may trust a retired CA.
pub(super) fn is_shadowed(dynamic: &Properties, name: &str) -> bool {
    let is_inline =
        |other: &str| other.ends_with("ssl.truststore.certificates") || other.ends_with("ssl.keystore.key");
    let mut others = dynamic.iter().filter(|(_, text)| !text.trim().is_empty());
    name.ends_with("store.location") && others.any(|(other, _)| is_inline(other) && replaces(other, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_security_key_is_not_taken_for_an_unsupported_one() {
        for name in [
            "listener.name.ssl.client.auth",
            "listener.name.ssl.crl.location",
            "listener.name.SSL.ssl.crl.location",
            "listener.name.sasl.enabled.mechanisms",
            "SSL.crl.location",
            "ssl_crl_location",
        ] {
            assert!(unread(name, &[]).is_some(), "{name}");
        }
        for name in [
            "listener.name.ssl.ssl.client.auth",
            "listener.name.sasl_ssl.plain.sasl.jaas.config",
            "listener.name.ssl.max.connections",
        ] {
            assert_eq!(unread(name, &[]), None, "{name}");
        }
    }

    #[test]
    fn of_two_dynamic_trust_stores_of_an_earlier_release_the_inline_one_stays_in_use() {
        let own = |key: &str| format!("listener.name.plaintext.ssl.truststore.{key}");
        let node = NodeConfig::from_properties(testkit::settings(&[])).unwrap();
        let dynamic = Properties::from([
            (own("location"), "old.pem".into()),
            (own("certificates"), "new".into()),
        ]);
        let secured = node.with_running(&dynamic).unwrap().secured;
        let stores =
            ["location", "certificates"].map(|key| secured.of("PLAINTEXT", &format!("ssl.truststore.{key}")));
        assert_eq!(stores, [None, Some("new".to_owned())]);
    }
}
