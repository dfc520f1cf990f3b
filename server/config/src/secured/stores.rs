//! From settings and files to what a listener shakes hands with, and to what this node shows to others. It may wait for a disk.

use broker_runtime::clock::now_ms;
use model::config::{ConfigError, broker_key};
use transport::tls::{Acceptor, Certificate};
use transport::{Security, SettingError};

use super::principal::Rules;
use crate::config::{Listener, NodeConfig, SecurityProtocol};

pub(super) const BETWEEN_BROKERS: &str = "sasl.mechanism.inter.broker.protocol";
const DAY_SECONDS: i64 = 24 * 3600;
/// So long before its end a certificate is warned of, or for the last fifth of a shorter life.
const WARNED_SECONDS: i64 = 30 * DAY_SECONDS;

/// TLS of one listener.
#[derive(Debug)]
pub struct ListenerTls {
    pub acceptor: Acceptor,
    pub rules: Rules,
}

impl ListenerTls {
    pub(super) fn read(config: &NodeConfig, listener: &Listener) -> Result<ListenerTls, Vec<ConfigError>> {
        const RULES: &str = "ssl.principal.mapping.rules";
        let (secured, name) = (&config.secured, &listener.endpoint.name);
        let acceptor = Acceptor::read(&|key| match key {
            "ssl.client.auth" => secured.client_auth(listener),
            // Not librdkafka's names, which are no keys of a node.
            _ => broker_key(key).and_then(|_| secured.of(name, key)),
        });
        let rules =
            Rules::parse(secured.of(name, RULES).as_deref().unwrap_or("DEFAULT")).map_err(|problem| {
                SettingError {
                    key: RULES.to_owned(),
                    problem,
                }
            });
        match (acceptor, rules) {
            (Ok(acceptor), Ok(rules)) => Ok(ListenerTls { acceptor, rules }),
            (acceptor, rules) => {
                let all = acceptor.err().into_iter().flatten().chain(rules.err());
                Err(all.map(|error| secured.mistake(name, &error)).collect())
            }
        }
    }

    /// Whether it may take the place of another while clients and nodes rely on that one's names.
    pub(super) fn may_follow(&self, before: &ListenerTls, config: &NodeConfig) -> Result<(), String> {
        let (new, old) = (self.acceptor.certificate(), before.acceptor.certificate());
        let is_allowed = |key: &str| {
            config
                .secured
                .given
                .get(key)
                .is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
        };
        if !new.subject.eq_ignore_ascii_case(&old.subject) && !is_allowed("ssl.allow.dn.changes") {
            return Err(format!(
                "the new certificate's subject is {}, but the previous one was {}; set \
                 ssl.allow.dn.changes=true or restart the node",
                new.subject, old.subject
            ));
        }
        match old
            .other_names
            .iter()
            .find(|name| !new.other_names.contains(name))
        {
            Some(lost) if !is_allowed("ssl.allow.san.changes") => Err(format!(
                "the new certificate lacks the subject alternative name {lost:?}; set \
                 ssl.allow.san.changes=true or restart the node"
            )),
            _ => Ok(()),
        }
    }

    /// A sentence, if its certificate is not valid or soon will not be.
    pub(super) fn doubt(&self, listener: &str) -> Option<String> {
        let state = validity(self.acceptor.certificate(), now_ms() / 1000)?;
        Some(format!(
            "the certificate of listener {listener} {state}; replace its keystore (no restart needed)"
        ))
    }
}

fn validity(certificate: &Certificate, now: i64) -> Option<String> {
    let (left, life) = (
        certificate.not_after - now,
        certificate.not_after - certificate.not_before,
    );
    match left {
        ..0 => Some("has expired".to_owned()),
        _ if now < certificate.not_before => Some("is not valid yet".to_owned()),
        _ if left < WARNED_SECONDS.min(life / 5) => Some(format!("expires in {} hours", left / 3600)),
        _ => None,
    }
}

/// What connections to other brokers are secured with.
pub(super) fn to_brokers(config: &NodeConfig) -> Result<Security, ConfigError> {
    let name = &config.inter_broker_listener;
    let listener = config.listeners.iter().find(|it| it.endpoint.name == *name);
    let protocol = listener
        .filter(|_| config.roles.is_broker())
        .map(|it| it.protocol);
    to_listener(config, name, protocol.unwrap_or_default(), BETWEEN_BROKERS)
}

/// What connections to controllers are secured with.
pub(super) fn to_controllers(config: &NodeConfig) -> Result<Security, ConfigError> {
    let name = config.controller_listeners.first().map_or("", String::as_str);
    to_listener(
        config,
        name,
        config.secured.controller_protocol,
        "sasl.mechanism.controller.protocol",
    )
}

pub(super) fn mechanism_of(config: &NodeConfig, listener: &str, key: &str) -> String {
    let given = config.secured.of(listener, key);
    given.map_or_else(|| "GSSAPI".to_owned(), |it| it.trim().to_owned())
}

/// A setting of this node as a client of another one's listener.
pub(super) fn own_setting(config: &NodeConfig, name: &str, mechanism: &str, key: &str) -> Option<String> {
    let secured = &config.secured;
    match key {
        "sasl.mechanism" => Some(mechanism.to_owned()),
        "sasl.jaas.config" => {
            let entry = config.sasl.own_entry(&secured.given, name, mechanism);
            entry.map(|entry| entry.expose().to_owned())
        }
        _ => {
            broker_key(key)?;
            let of_mechanism = format!("{}.{key}", mechanism.to_lowercase());
            secured.own(name, &of_mechanism).or_else(|| secured.of(name, key))
        }
    }
}

fn to_listener(
    config: &NodeConfig,
    name: &str,
    protocol: SecurityProtocol,
    mechanism_key: &str,
) -> Result<Security, ConfigError> {
    let secured = &config.secured;
    let mechanism = mechanism_of(config, name, mechanism_key);
    let read = Security::read(protocol, &|key| own_setting(config, name, &mechanism, key));
    read.map_err(|mut error| {
        if error.key.starts_with("sasl.") {
            error.problem +=
                &format!("; nodes authenticate to each other with {mechanism} ({mechanism_key})");
        }
        secured.mistake(name, &error)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_warned_of_towards_the_end_of_its_life() {
        let told = |days: i64, today: i64| {
            let mut certificate = Certificate::default();
            certificate.not_after = days * DAY_SECONDS;
            validity(&certificate, today * DAY_SECONDS).unwrap_or_default()
        };
        assert_eq!(
            [told(365, 300), told(365, 364), told(365, 366)],
            ["", "expires in 24 hours", "has expired"]
        );
        assert_eq!(
            [told(10, 1), told(10, 9), told(10, -1)],
            ["", "expires in 24 hours", "is not valid yet"]
        );
    }
}
