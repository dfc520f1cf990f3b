//! What `storage format --secure` changes in a node's settings: clients log in by SCRAM over TLS, nodes know each other by
//! their certificate, and nobody else may do anything before a rule allows it.

use std::path::Path;

use model::config::named_broker_key;
use security::SecurityProtocol;

use super::FormatError;
use super::secrets::{AUTHORITY_FILE, LOGIN_MODULE, MECHANISM, NODE_FILE, NODE_NAME};
use super::secure::ADMIN;
use crate::config::{Changes, Endpoint, Given, ListenerUse, NodeConfig, Origin};

/// The listener that a broker gets for the other brokers, where it has one for all.
const BROKERS: &str = "BROKERS";
/// So far above that of its clients: beyond those of a few more nodes on the same machine, and of their controllers.
const BROKERS_ABOVE: u16 = 200;

/// What has to be said otherwise; nothing where it was secured before.
pub(super) fn changes(given: &Given, config: &NodeConfig, folder: &Path) -> Result<Changes, FormatError> {
    let mut changes = of_listeners(given, config)?;
    let file = |name: &str| folder.join(name).display().to_string();
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    for (key, value) in [
        ("ssl.keystore.type", "PEM".to_owned()),
        ("ssl.keystore.location", file(NODE_FILE)),
        ("ssl.truststore.type", "PEM".to_owned()),
        ("ssl.truststore.location", file(AUTHORITY_FILE)),
        ("authorizer.class.name", authorizer.to_owned()),
        ("allow.everyone.if.no.acl.found", "false".to_owned()),
        ("super.users", super_users(given)),
    ] {
        changes.insert(key.to_owned(), Some(value));
    }
    let is_as_wanted = |key: &str, value: &Option<String>| given.get(key) == value.as_deref();
    let mut own = given
        .properties()
        .into_keys()
        .filter(|key| is_of_tls_or_sasl(key));
    if let Some(key) = own.find(|key| !changes.get(key).is_some_and(|value| is_as_wanted(key, value))) {
        return Err(FormatError::Option(format!(
            "{key} is set, but --secure generates the whole TLS and SASL configuration; remove those \
             keys, or keep them and format with --add-scram instead"
        )));
    }
    changes.retain(|key, value| !is_as_wanted(key, value));
    for key in changes.keys() {
        if let Some(origin @ (Origin::Variable(_) | Origin::Flag(_))) = given.origin(key) {
            let text = format!(
                "{origin} would override the {key} that --secure writes; move it into the \
                     configuration file"
            );
            return Err(FormatError::Option(text));
        }
    }
    Ok(changes)
}

fn is_of_tls_or_sasl(name: &str) -> bool {
    named_broker_key(name).is_some_and(|key| key.name.starts_with("ssl.") || key.name.starts_with("sasl."))
}

/// Those that were there, the administrator, and the nodes.
fn super_users(given: &Given) -> String {
    let named = given
        .get("super.users")
        .unwrap_or_default()
        .split(';')
        .map(str::trim);
    let mut users: Vec<String> = named.filter(|user| !user.is_empty()).map(str::to_owned).collect();
    for user in [format!("User:{ADMIN}"), format!("User:CN={NODE_NAME}")] {
        if !users.contains(&user) {
            users.push(user);
        }
    }
    users.join(";")
}

/// A listener's name as it was, as it will be, and how it is secured then.
struct Named {
    before: String,
    name: String,
    protocol: SecurityProtocol,
}

impl Named {
    fn of_nodes(name: &str) -> Named {
        Named {
            before: name.to_owned(),
            name: name.to_owned(),
            protocol: SecurityProtocol::Ssl,
        }
    }

    /// One that is called after its protocol is called after the new one.
    fn of_broker(before: &str, protocol: SecurityProtocol) -> Named {
        let name = SecurityProtocol::from_name(before).map_or(before, |_| protocol.name());
        Named {
            before: before.to_owned(),
            name: name.to_owned(),
            protocol,
        }
    }

    /// Its own settings: those it had, under its new name, and who may come in.
    fn set_own(&self, given: &Given, changes: &mut Changes) {
        let prefix = |name: &str| format!("listener.name.{}.", name.to_lowercase());
        let (before, own) = (prefix(&self.before), prefix(&self.name));
        for (key, value) in given.properties() {
            if let Some(rest) = key.strip_prefix(&before).filter(|_| before != own) {
                changes.insert(format!("{own}{rest}"), Some(value));
                changes.insert(key, None);
            }
        }
        let mut set = |key: &str, value: &str| changes.insert(format!("{own}{key}"), Some(value.to_owned()));
        if self.protocol.has_sasl() {
            let login = format!("{}.sasl.jaas.config", MECHANISM.name().to_lowercase());
            set("sasl.enabled.mechanisms", MECHANISM.name());
            set(&login, &format!("{LOGIN_MODULE} required;"));
        } else {
            set("ssl.client.auth", "required");
        }
    }
}

fn of_listeners(given: &Given, config: &NodeConfig) -> Result<Changes, FormatError> {
    let has_own = config.advertised.len() > 1;
    let mut all: Vec<Named> = config
        .controller_listeners
        .iter()
        .map(|name| Named::of_nodes(name))
        .collect();
    for listener in config
        .listeners
        .iter()
        .filter(|it| it.used_by == ListenerUse::Broker)
    {
        let name = &listener.endpoint.name;
        all.push(match has_own && *name == config.inter_broker_listener {
            true => Named::of_broker(name, SecurityProtocol::Ssl),
            false => Named::of_broker(name, SecurityProtocol::SaslSsl),
        });
    }
    let bound: Vec<String> = config
        .listeners
        .iter()
        .map(|it| it.endpoint.to_string())
        .collect();
    let mut listeners = renamed(&bound.join(","), &all);
    let mut advertised = given.get("advertised.listeners").map(|text| renamed(text, &all));
    let mut between_brokers = new_name(&config.inter_broker_listener, &all);
    if let [told] = config.advertised.as_slice() {
        let added = for_brokers(config, &told.name)?;
        listeners.push(added.to_string());
        if let Some(advertised) = advertised.as_mut().filter(|advertised| !advertised.is_empty()) {
            let host = told.host.clone();
            advertised.push(Endpoint { host, ..added }.to_string());
        }
        all.push(Named::of_nodes(BROKERS));
        BROKERS.clone_into(&mut between_brokers);
    }
    let protocols: Vec<String> = all
        .iter()
        .map(|it| format!("{}:{}", it.name, it.protocol.name()))
        .collect();
    let changes = [
        ("listeners", Some(listeners.join(","))),
        ("advertised.listeners", advertised.map(|items| items.join(","))),
        ("listener.security.protocol.map", Some(protocols.join(","))),
        (
            "inter.broker.listener.name",
            config.roles.is_broker().then_some(between_brokers),
        ),
        ("security.inter.broker.protocol", None),
    ];
    let mut changes = Changes::from(changes.map(|(key, value)| (key.to_owned(), value)));
    for named in &all {
        named.set_own(given, &mut changes);
    }
    Ok(changes)
}

fn new_name(before: &str, all: &[Named]) -> String {
    let named = all.iter().find(|named| named.before.eq_ignore_ascii_case(before));
    named.map_or(before, |named| named.name.as_str()).to_owned()
}

/// The items of a list of listeners, under their new names.
fn renamed(list: &str, all: &[Named]) -> Vec<String> {
    let items = list.split(',').filter_map(|item| item.trim().split_once("://"));
    items
        .map(|(name, address)| format!("{}://{address}", new_name(name, all)))
        .collect()
}

/// A listener for the other brokers, on the address of that of clients.
fn for_brokers(config: &NodeConfig, of_clients: &str) -> Result<Endpoint, FormatError> {
    let bound = || config.listeners.iter().map(|listener| &listener.endpoint);
    let beside = |clients: &Endpoint| {
        let port = match clients.port {
            0 => 0,
            port => (port.checked_add(BROKERS_ABOVE)?..=u16::MAX)
                .find(|port| bound().all(|it| it.port != *port))?,
        };
        Some(Endpoint {
            name: BROKERS.to_owned(),
            host: clients.host.clone(),
            port,
        })
    };
    let added = bound().find(|it| it.name == of_clients).and_then(beside);
    added
        .filter(|_| bound().all(|it| it.name != BROKERS))
        .ok_or_else(|| {
            FormatError::Option(format!(
                "cannot add the inter-broker listener {BROKERS}; advertise a listener in addition to \
             {of_clients}, and set inter.broker.listener.name to it"
            ))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secured(more: &[(&str, &str)]) -> Result<Changes, String> {
        let mut given = Given::default();
        for (key, value) in testkit::settings(more) {
            given.set(&key, value, Origin::File("file".into(), 1));
        }
        let config = NodeConfig::from_properties(given.properties()).unwrap();
        changes(&given, &config, Path::new("/secrets")).map_err(|error| error.to_string())
    }

    #[track_caller]
    fn assert_says(changes: &Changes, expected: &[(&str, Option<&str>)]) {
        for (key, value) in expected {
            assert_eq!(changes[*key].as_deref(), *value, "{key}");
        }
    }

    #[test]
    fn a_broker_with_one_listener_gets_another_and_keeps_what_was_said_of_the_first() {
        let changes = secured(&[
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9292"),
            ("advertised.listeners", "plaintext://a.example:19092"),
            ("listener.name.plaintext.max.connections", "7"),
            ("super.users", "User:root"),
        ]);
        let changes = changes.unwrap();
        assert_says(
            &changes,
            &[
                (
                    "listeners",
                    Some("SASL_SSL://:9092,CONTROLLER://:9292,BROKERS://:9293"),
                ),
                (
                    "advertised.listeners",
                    Some("SASL_SSL://a.example:19092,BROKERS://a.example:9293"),
                ),
                (
                    "listener.security.protocol.map",
                    Some("CONTROLLER:SSL,SASL_SSL:SASL_SSL,BROKERS:SSL"),
                ),
                ("inter.broker.listener.name", Some("BROKERS")),
                ("listener.name.plaintext.max.connections", None),
                ("listener.name.sasl_ssl.max.connections", Some("7")),
                ("listener.name.brokers.ssl.client.auth", Some("required")),
                ("listener.name.controller.ssl.client.auth", Some("required")),
            ],
        );
        let users = changes["super.users"].as_deref().unwrap();
        assert!(users.starts_with("User:root;User:admin;User:CN="), "{users}");
    }

    #[test]
    fn a_listener_that_brokers_have_to_themselves_asks_for_their_certificate() {
        let changes = secured(&[
            ("listeners", "OUT://a:1,IN://a:2,CONTROLLER://a:3"),
            ("listener.security.protocol.map", "OUT:PLAINTEXT,IN:PLAINTEXT"),
            ("inter.broker.listener.name", "IN"),
        ]);
        let changes = changes.unwrap();
        let map = (
            "listener.security.protocol.map",
            Some("CONTROLLER:SSL,OUT:SASL_SSL,IN:SSL"),
        );
        assert_says(
            &changes,
            &[map, ("listener.name.in.ssl.client.auth", Some("required"))],
        );
        assert!(!changes.contains_key("listeners"));
    }

    #[test]
    fn settings_of_tls_that_somebody_made_are_not_written_over() {
        let told = secured(&[("ssl.keystore.password", "hunter2")]).unwrap_err();
        assert!(
            told.starts_with("ssl.keystore.password is set") && !told.contains("hunter2"),
            "{told}"
        );
    }
}
