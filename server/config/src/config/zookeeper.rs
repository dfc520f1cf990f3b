//! A node that ZooKeeper coordinates. A file of Apache Kafka's time with ZooKeeper names neither roles nor a listener for
//! controllers: such a node is broker and controller, and listens as one on a free port.

use std::time::Duration;

use metadata_zookeeper::Settings;
use security::jaas::Entry;

use super::given::Properties;
use super::listeners::{Listeners, SecurityProtocol, Texts, host_and_port};
use super::reader::Reader;

pub(super) const CONNECT: &str = "zookeeper.connect";
const JAAS: &str = "zookeeper.sasl.jaas.config";
const SET_ACL: &str = "zookeeper.set.acl";
const TLS: &str = "zookeeper.ssl.client.enable";
const CONTROLLER_LISTENERS: &str = "controller.listener.names";
/// The listener for controllers where none is named.
pub(super) const CONTROLLER: &str = "CONTROLLER";

pub(super) fn is_set(properties: &Properties, key: &str) -> bool {
    properties.get(key).is_some_and(|text| !text.trim().is_empty())
}

/// Whether ZooKeeper coordinates the node. A file of a cluster that has left it for a quorum may still name it.
pub(super) fn coordinates(properties: &Properties) -> bool {
    let quorum = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];
    is_set(properties, CONNECT) && !quorum.iter().any(|key| is_set(properties, key))
}

fn implies_listener(properties: &Properties) -> bool {
    coordinates(properties) && !is_set(properties, CONTROLLER_LISTENERS)
}

/// How the ensemble is reached, where there is one.
pub(super) fn read(reader: &Reader<'_>) -> Option<Settings> {
    let connect = reader.text(CONNECT).filter(|_| coordinates(reader.properties))?;
    let (servers, path) = connect.split_at(connect.find('/').unwrap_or(connect.len()));
    let with_port = |server: &str| match host_and_port(server) {
        Some(_) => server.to_owned(),
        None => format!("{server}:2181"),
    };
    let servers: Vec<String> = servers.split(',').map(str::trim).map(with_port).collect();
    let is_server = |server: &String| host_and_port(server).is_some_and(|(host, _)| !host.is_empty());
    let path = path.trim_end_matches('/');
    let is_name = |name: &str| !matches!(name, "" | "." | "..") && !name.chars().any(char::is_control);
    if !servers.iter().all(is_server) || !path.split('/').skip(1).all(is_name) {
        let expected = "it must be a comma-separated list of host:port with an optional chroot path at \
             the end, such as zk1:2181,zk2:2181/events";
        reader.wrong(CONNECT, &connect, expected);
    }
    if reader.flag(TLS) {
        let expected = "TLS to ZooKeeper is not supported; remove this key and point zookeeper.connect \
             at a local TLS tunnel";
        reader.wrong(TLS, "true", expected);
    }
    let login = login(reader);
    if reader.flag(SET_ACL) && login.is_none() {
        reader.wrong(
            SET_ACL,
            "true",
            format!("ZooKeeper ACLs require credentials; set {JAAS}"),
        );
    }
    let session_timeout = Duration::from_millis(reader.number("zookeeper.session.timeout.ms"));
    let connection_timeout = reader.integer("zookeeper.connection.timeout.ms");
    Some(Settings {
        connect: servers.join(",") + path,
        session_timeout,
        connection_timeout: connection_timeout
            .map_or(session_timeout, |ms| Duration::from_millis(ms.unsigned_abs())),
        login,
        sets_acls: reader.flag(SET_ACL),
    })
}

/// From the key, or as Apache Kafka has it: from the section `Client` of the file of JAAS.
fn login(reader: &Reader<'_>) -> Option<(String, String)> {
    let entry = match reader.properties.get(JAAS).filter(|text| !text.trim().is_empty()) {
        Some(text) => Entry::parse(text).ok(),
        None => {
            let file = transport::jaas_file().map_err(|error| reader.wrong(JAAS, "", error.to_string()));
            Some(file.ok()?.section("Client")?.first()?.clone())
        }
    };
    let option = |name| Some(entry.as_ref()?.option(name)?.to_owned());
    let login = option("username").zip(option("password"));
    if login.is_none() {
        let expected = "this key, or the Client section of the JAAS file, must be one entry with a \
             username and a password; only DIGEST-MD5 is supported for ZooKeeper";
        reader.wrong(JAAS, "", expected);
    }
    login
}

/// Adds the listener for controllers that nobody has named: on the host of the one by which brokers reach each other.
pub(super) fn add_listener(reader: &Reader<'_>, texts: &mut Texts) {
    let host_of = |all: &[String], name: &str| {
        let mut named = all.iter().filter_map(|text| text.split_once("://"));
        let (_, address) = named.find(|(other, _)| other.eq_ignore_ascii_case(name))?;
        Some(address.rsplit_once(':')?.0.to_owned())
    };
    let is_there = host_of(&texts.listeners, CONTROLLER).is_some();
    if !implies_listener(reader.properties) || !texts.roles.is_controller() || is_there {
        return;
    }
    let between = match texts.listeners.as_slice() {
        [only] => only.split("://").next().map(str::to_owned),
        _ => reader.text("inter.broker.listener.name"),
    };
    let between = between.or_else(|| reader.text("security.inter.broker.protocol"));
    for all in [Some(&mut texts.listeners), texts.advertised.as_mut()]
        .into_iter()
        .flatten()
    {
        let host = between.as_ref().and_then(|name| host_of(all, name));
        all.push(format!("{CONTROLLER}://{}:0", host.unwrap_or_default()));
    }
}

/// Where brokers prove to each other who they are, no listener is opened unasked on which anybody is a controller.
pub(super) fn check_listener(reader: &Reader<'_>, listeners: &Listeners, between_brokers: &str) {
    let mut bound = listeners.bound.iter();
    let is_secured =
        bound.any(|it| it.endpoint.name == between_brokers && it.protocol != SecurityProtocol::Plaintext);
    let is_open = listeners.controller_protocol == SecurityProtocol::Plaintext;
    if implies_listener(reader.properties) && is_secured && is_open {
        let expected = "the inter-broker listener is secured, so a secured controller listener is \
             required: set this key to CONTROLLER, add CONTROLLER://:9093 to `listeners`, and set its \
             protocol in listener.security.protocol.map";
        reader.missing(CONTROLLER_LISTENERS, expected);
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{ListenerUse, NodeConfig, Roles};

    fn node(more: &[(&str, &str)]) -> Result<NodeConfig, String> {
        let least = [("broker.id", "4"), ("zookeeper.connect", "a, b:2182/x/y/")];
        let all = least
            .iter()
            .chain(more)
            .map(|(key, text)| (key.to_string(), text.to_string()));
        NodeConfig::from_properties(all.collect()).map_err(|mistakes| mistakes.to_string())
    }

    #[test]
    fn a_file_without_roles_is_broker_and_controller_on_the_host_that_brokers_use() {
        let config = node(&[
            ("listeners", "OUT://0.0.0.0:9092,IN://10.0.0.4:9094"),
            ("advertised.listeners", "OUT://public:9092,IN://private:9094"),
            ("listener.security.protocol.map", "OUT:PLAINTEXT,IN:PLAINTEXT"),
            ("inter.broker.listener.name", "IN"),
        ])
        .unwrap();
        assert_eq!(config.roles, Roles::Both);
        let bound = config
            .listeners
            .iter()
            .find(|it| it.used_by == ListenerUse::Controller);
        assert_eq!(bound.unwrap().endpoint.to_string(), "CONTROLLER://10.0.0.4:0");
        assert_eq!(config.advertised_controllers[0].host, "private");
        assert_eq!(config.quorum.zookeeper.unwrap().connect, "a:2181,b:2182/x/y");
    }

    #[test]
    fn nothing_is_less_secure_than_the_file_asks_for() {
        for (setting, words) in [
            (
                ("listeners", "SASL_PLAINTEXT://:9092"),
                "controller listener is required",
            ),
            (
                ("zookeeper.ssl.client.enable", "true"),
                "TLS to ZooKeeper is not supported",
            ),
            (("zookeeper.set.acl", "true"), "ACLs require credentials"),
            (
                ("zookeeper.sasl.jaas.config", "a.Krb5LoginModule required;"),
                "DIGEST-MD5",
            ),
            (("zookeeper.connect", "a:2181/x,b:2181//x"), "chroot path"),
        ] {
            let said = node(&[setting]).unwrap_err();
            assert!(said.contains(words), "{said}");
        }
    }

    #[test]
    fn a_quorum_that_is_named_comes_first() {
        let quorum = [
            ("process.roles", "broker"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "1@a:9093"),
        ];
        assert!(node(&quorum).unwrap().quorum.zookeeper.is_none());
    }
}
