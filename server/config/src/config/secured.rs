//! The `ssl.*` and `sasl.*` settings as texts, as one listener sees them. The files that they name are read elsewhere.

use std::fmt;

use model::config::{ConfigError, ConfigKey, broker_key};
use transport::{SettingError, keys};

use super::given::Properties;
use super::listeners::{Listener, ListenerUse, SecurityProtocol, invalid};
use super::node::NodeConfig;
use super::reader::Reader;
use super::references::References;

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
    pub handshake_rate_per_ip: u32,
    /// The settings of the node whose values no error may show.
    pub(super) references: References,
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
                    "it must not be set: custom Java classes are not supported, so its checks would not \
                     be enforced",
                );
            }
        }
        SecuredConfig {
            given,
            controller_protocol,
            handshake_rate_per_ip: reader.number("max.handshake.rate.per.ip"),
            references: References::default(),
        }
    }

    /// Notes what shows without a file being read.
    pub(super) fn check(&self, reader: &Reader<'_>, listeners: &[Listener], inter_broker: &str) {
        const PROTOCOL: &str = "security.inter.broker.protocol";
        check_controllers(reader, listeners);
        for listener in listeners {
            let name = &listener.endpoint.name;
            let has = |key| self.has(name, key);
            if listener.protocol.has_tls() && !has("ssl.keystore.location") && !has("ssl.keystore.key") {
                let expected = format!("listener {name} uses TLS and needs a private key and certificate");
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
                    "the inter-broker listener {name} uses {}",
                    listener.protocol.name()
                );
                reader.wrong(PROTOCOL, &wanted, expected);
            }
        }
    }

    /// What is given for that listener alone.
    pub fn own(&self, listener: &str, key: &str) -> Option<String> {
        self.given.get(&prefixed(listener, key)).cloned()
    }

    /// What is given for a listener, else for all. A listener's own store replaces the node's, under whichever key.
    pub fn of(&self, listener: &str, key: &str) -> Option<String> {
        let prefix = prefixed(listener, "");
        let is_replaced = self.given.iter().any(|(name, text)| {
            let own = name.strip_prefix(&prefix).filter(|_| !text.trim().is_empty());
            own.is_some_and(|own| keys::replaces(own, key))
        });
        let of_node = self.given.get(key).filter(|_| !is_replaced);
        self.own(listener, key).or_else(|| of_node.cloned())
    }

    /// Whether a key has a value for a listener.
    pub fn has(&self, listener: &str, key: &str) -> bool {
        self.of(listener, key).is_some_and(|text| !text.trim().is_empty())
    }

    pub(crate) fn has_truststore(&self, listener: &str) -> bool {
        self.has(listener, "ssl.truststore.location") || self.has(listener, "ssl.truststore.certificates")
    }

    /// The `ssl.client.auth` of a listener. KIP-684: what is set for all was never meant for those who log in by SASL.
    pub(crate) fn client_auth(&self, listener: &Listener) -> Option<String> {
        match listener.protocol.has_sasl() {
            true => self.own(&listener.endpoint.name, "ssl.client.auth"),
            false => self.of(&listener.endpoint.name, "ssl.client.auth"),
        }
    }

    /// A listener's mistake under the name that it was given by. Only the names of files are shown.
    pub(crate) fn mistake(&self, listener: &str, error: &SettingError) -> ConfigError {
        let key = match self.own(listener, &error.key) {
            Some(_) => prefixed(listener, &error.key),
            None => error.key.clone(),
        };
        match self.given.get(&key) {
            Some(path) if key.ends_with(".location") => {
                self.references.redact(invalid(&key, path, &error.problem))
            }
            Some(_) => invalid(&key, "***", &error.problem),
            None => invalid(&key, "", format!("{} (listener {listener})", error.problem)),
        }
    }
}

impl NodeConfig {
    /// The names of the listeners that ask clients for certificates.
    pub(super) fn verifying_clients(&self) -> impl Iterator<Item = &str> {
        let verifying = self.listeners.iter().filter(|listener| {
            let wanted = self.secured.client_auth(listener);
            listener.protocol.has_tls() && wanted.is_some_and(|it| !it.trim().eq_ignore_ascii_case("none"))
        });
        verifying.map(|listener| listener.endpoint.name.as_str())
    }

    /// The names of the listeners of other nodes that this node connects to with TLS.
    pub(super) fn reached_by_tls(&self) -> impl Iterator<Item = &str> {
        let brokers = self.listeners.iter().filter(|it| {
            self.roles.is_broker() && it.endpoint.name == self.inter_broker_listener && it.protocol.has_tls()
        });
        let controllers = self.controller_listeners.first();
        let controllers = controllers.filter(|_| self.secured.controller_protocol.has_tls());
        brokers
            .map(|it| &it.endpoint.name)
            .chain(controllers)
            .map(String::as_str)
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
                "the client listeners are secured, so the protocol of {name} must be set explicitly; \
                 {name}:PLAINTEXT leaves the cluster open to any client that can reach that port"
            );
            reader.wrong(MAP, &map, expected);
        }
    }
}

/// Only a name in small letters is ever looked for: another one must not pass for a setting that holds.
pub(super) fn is_looked_for(name: &str) -> bool {
    !name.contains(char::is_uppercase)
}

pub(super) fn prefixed(listener: &str, key: &str) -> String {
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
