//! The `ssl.*` and `sasl.*` settings as texts, as one listener sees them. The files that they name are read elsewhere.

use std::fmt;

use model::config::{ConfigError, ConfigKey, broker_key};
use transport::SettingError;

use super::given::Properties;
use super::listeners::{Listener, ListenerUse, SecurityProtocol, invalid};
use super::reader::Reader;

const ENGINE: &str = "ssl.engine.factory.class";
const JAVAS_OWN_ENGINE: &str = "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory";

/// How listeners, and the connections to other nodes, are secured.
#[derive(Clone, PartialEq, Eq)]
pub struct SecuredConfig {
    /// What is given of those keys, for the node and for its listeners.
    pub(crate) given: Properties,
    /// The protocol of the first of `controller.listener.names`.
    pub(crate) controller_protocol: SecurityProtocol,
    /// Handshakes that one address may begin a second, on each listener.
    pub(crate) handshake_rate_per_ip: u32,
}

/// The key in `listener.name.NAME.ssl.*`, if it has an effect.
pub(crate) fn tls_setting(name: &str) -> Option<&'static ConfigKey> {
    let (_, key) = name.strip_prefix("listener.name.")?.split_once('.')?;
    broker_key(key).filter(|key| key.name.starts_with("ssl.") && key.is_honoured() && is_looked_for(name))
}

impl SecuredConfig {
    pub(super) fn read(reader: &Reader<'_>, controller_protocol: SecurityProtocol) -> SecuredConfig {
        let mut given = reader.properties.clone();
        given.retain(|name, _| name.contains("ssl.") || name.contains("sasl."));
        for (name, text) in &given {
            if let Some(Err(mistake)) = tls_setting(name).map(|key| key.parse(text)) {
                reader.mistakes.add(mistake);
            }
            if name.ends_with(ENGINE) && !matches!(text.trim(), "" | JAVAS_OWN_ENGINE) {
                reader.wrong(
                    name,
                    text,
                    "it must not be set: no Java class is loaded, so none of its checks would be made",
                );
            }
        }
        SecuredConfig {
            given,
            controller_protocol,
            handshake_rate_per_ip: reader.number("max.handshake.rate.per.ip"),
        }
    }

    /// Notes what shows without a file being read.
    pub(super) fn check(&self, reader: &Reader<'_>, listeners: &[Listener], inter_broker: &str) {
        const PROTOCOL: &str = "security.inter.broker.protocol";
        check_controllers(reader, listeners);
        for listener in listeners {
            let name = &listener.endpoint.name;
            let has = |key| self.of(name, key).is_some_and(|text| !text.trim().is_empty());
            if listener.protocol.has_tls() && !has("ssl.keystore.location") && !has("ssl.keystore.key") {
                let expected =
                    format!("the listener {name} speaks TLS, and needs a key with its certificate");
                reader.mistakes.add(ConfigError::Missing {
                    key: "ssl.keystore.location",
                    expected,
                });
            }
            // Who asks for a secure protocol must not get another one without a word.
            if let Some(wanted) = reader.text(PROTOCOL).filter(|wanted| wanted != "PLAINTEXT")
                && name == inter_broker
                && wanted != listener.protocol.name()
            {
                let expected = format!(
                    "brokers reach each other by {name}, which is {}",
                    listener.protocol.name()
                );
                reader.wrong(PROTOCOL, &wanted, expected);
            }
        }
    }

    /// What is given for that listener alone.
    pub(crate) fn own(&self, listener: &str, key: &str) -> Option<String> {
        self.given.get(&prefixed(listener, key)).cloned()
    }

    /// What is given for a listener, else for all.
    pub(crate) fn of(&self, listener: &str, key: &str) -> Option<String> {
        self.own(listener, key).or_else(|| self.given.get(key).cloned())
    }

    /// A listener's mistake under the name that it was given by. Only the names of files are shown.
    pub(crate) fn mistake(&self, listener: &str, error: &SettingError) -> ConfigError {
        let key = match self.own(listener, &error.key) {
            Some(_) => prefixed(listener, &error.key),
            None => error.key.clone(),
        };
        match self.given.get(&key) {
            Some(path) if key.ends_with(".location") => invalid(&key, path, &error.problem),
            Some(_) => invalid(&key, "***", &error.problem),
            None => invalid(&key, "", format!("{} (listener {listener})", error.problem)),
        }
    }
}

/// A controller's listener that the map leaves out is plain. On a node that is closed otherwise it would be a way round
/// every login, so there it has to be asked for.
fn check_controllers(reader: &Reader<'_>, listeners: &[Listener]) {
    const MAP: &str = "listener.security.protocol.map";
    let of = |used_by: ListenerUse| listeners.iter().filter(move |it| it.used_by == used_by);
    let is_plain = |listener: &Listener| listener.protocol == SecurityProtocol::Plaintext;
    if of(ListenerUse::Broker).next().is_none() || of(ListenerUse::Broker).any(is_plain) {
        return;
    }
    let map = reader.text(MAP).unwrap_or_default();
    for listener in of(ListenerUse::Controller) {
        let name = &listener.endpoint.name;
        let mut items = map.split(',').filter_map(|item| item.split_once(':'));
        if !items.any(|(named, _)| named.trim().to_uppercase() == *name) {
            let expected = format!(
                "the listeners for clients are secured, so it must say which protocol {name} is; {name}:PLAINTEXT \
                 leaves the cluster open to whoever reaches that port"
            );
            reader.wrong(MAP, &map, expected);
        }
    }
}

/// Only a name in small letters is ever looked for: another one must not pass for a setting that holds.
pub(super) fn is_looked_for(name: &str) -> bool {
    !name.contains(char::is_uppercase)
}

fn prefixed(listener: &str, key: &str) -> String {
    format!("listener.name.{}.{key}", listener.to_lowercase())
}

impl fmt::Debug for SecuredConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecuredConfig")
            .field("given", &self.given.keys())
            .field("controller_protocol", &self.controller_protocol)
            .field("handshake_rate_per_ip", &self.handshake_rate_per_ip)
            .finish()
    }
}
