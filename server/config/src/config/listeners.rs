//! Listeners: what a node binds, and the addresses it tells clients.

use model::config::ConfigError;

use super::cluster::Roles;
use super::reader::Mistakes;
pub use security::SecurityProtocol;
use std::collections::BTreeMap;
use std::fmt;

/// An address under a listener's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The listener's name, in capitals.
    pub name: String,
    /// The host; empty for every interface.
    pub host: String,
    /// The port; 0 lets the system choose.
    pub port: u16,
}

/// Who connects to a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenerUse {
    /// Clients and brokers.
    Broker,
    /// Controllers, and brokers that speak to the controller.
    Controller,
}

/// A listener to bind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// Its name and where it binds.
    pub endpoint: Endpoint,
    /// How its connections are secured.
    pub protocol: SecurityProtocol,
    /// Who connects to it.
    pub used_by: ListenerUse,
}

impl Endpoint {
    /// Whether a listener there takes connections to any address of the machine.
    pub fn takes_every_address(&self) -> bool {
        let address = self.host.parse::<std::net::IpAddr>();
        self.host.is_empty() || address.is_ok_and(|address| address.is_unspecified())
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "{}://[{}]:{}", self.name, self.host, self.port)
        } else {
            write!(f, "{}://{}:{}", self.name, self.host, self.port)
        }
    }
}

/// What the keys about listeners say, as texts.
pub(super) struct Texts {
    pub(super) roles: Roles,
    pub(super) listeners: Vec<String>,
    pub(super) advertised: Option<Vec<String>>,
    pub(super) protocol_map: String,
    pub(super) controller_names: Vec<String>,
}

/// The listeners to bind and the endpoints to advertise.
pub(super) struct Listeners {
    pub(super) bound: Vec<Listener>,
    /// What clients are told.
    pub(super) advertised: Vec<Endpoint>,
    /// What other nodes are told of this controller, in the order of `controller.listener.names`.
    pub(super) controllers: Vec<Endpoint>,
    /// What controllers are spoken to in.
    pub(super) controller_protocol: SecurityProtocol,
}

pub(super) fn invalid(key: &str, value: &str, expected: impl Into<String>) -> ConfigError {
    let is_secret = model::config::named_broker_key(key).is_some_and(|key| key.is_sensitive());
    ConfigError::Invalid {
        key: key.to_owned(),
        value: if is_secret { "***" } else { value }.to_owned(),
        expected: expected.into(),
    }
}

impl Listeners {
    /// Reads them all, and notes all that is wrong with them.
    pub(super) fn read(texts: &Texts, mistakes: &Mistakes, host_name: impl Fn() -> String) -> Listeners {
        let protocols = protocol_map(texts, mistakes);
        let first = texts.controller_names.first();
        let controller_protocol = first
            .and_then(|name| protocols.get(name))
            .copied()
            .unwrap_or_default();
        let mut bound: Vec<Listener> = Vec::new();
        for text in &texts.listeners {
            match listener(text, texts, &bound, &protocols) {
                Ok(listener) => bound.push(listener),
                Err(mistake) => mistakes.add(mistake),
            }
        }
        // Whether one is lacking can be told when all are understood.
        if bound.len() < texts.listeners.len() || !fit_the_roles(texts, &bound, mistakes) {
            return Listeners {
                bound,
                advertised: Vec::new(),
                controllers: Vec::new(),
                controller_protocol,
            };
        }
        let given = texts
            .advertised
            .as_ref()
            .map(|_| read_advertised(texts, &bound, mistakes, &host_name));
        let for_clients = bound
            .iter()
            .filter(|listener| listener.used_by == ListenerUse::Broker)
            .map(|listener| &listener.endpoint);
        // Clients are told what was given and nothing else.
        let advertised: Vec<Endpoint> = match &given {
            Some(given) => given
                .iter()
                .filter(|given| for_clients.clone().any(|bound| bound.name == given.name))
                .cloned()
                .collect(),
            None => for_clients.map(|bound| reachable(bound, &host_name)).collect(),
        };
        if advertised.is_empty() && texts.roles.is_broker() {
            let all = texts.advertised.as_deref().unwrap_or_default().join(",");
            let expected = "at least one must be a client listener, such as PLAINTEXT://localhost:9092";
            mistakes.add(invalid(ADVERTISED, &all, expected));
        }
        // The quorum needs each controller's listener, given or not.
        let controller = |name: &String| {
            let given = given.iter().flatten().find(|given| given.name == *name);
            let bound = || bound.iter().find(|listener| listener.endpoint.name == *name);
            given
                .cloned()
                .or_else(|| Some(reachable(&bound()?.endpoint, &host_name)))
        };
        let controllers = texts.controller_names.iter().filter_map(controller).collect();
        Listeners {
            bound,
            advertised,
            controllers,
            controller_protocol,
        }
    }
}

/// Reads one of `listeners`, which must get along with those before it.
fn listener(
    text: &str,
    texts: &Texts,
    bound: &[Listener],
    protocols: &BTreeMap<String, SecurityProtocol>,
) -> Result<Listener, ConfigError> {
    const KEY: &str = "listeners";
    let endpoint = endpoint(KEY, text)?;
    if bound.iter().any(|other| other.endpoint.name == endpoint.name) {
        return Err(invalid(
            KEY,
            text,
            format!("listener name {} is used twice", endpoint.name),
        ));
    }
    if endpoint.port != 0 && bound.iter().any(|other| collide(&other.endpoint, &endpoint)) {
        return Err(invalid(
            KEY,
            text,
            format!("port {} is used twice", endpoint.port),
        ));
    }
    Ok(Listener {
        protocol: protocol_of(&endpoint, text, protocols)?,
        used_by: match texts.controller_names.contains(&endpoint.name) {
            true => ListenerUse::Controller,
            false => ListenerUse::Broker,
        },
        endpoint,
    })
}

/// Whether the listeners are those that the node's roles need, and no others.
fn fit_the_roles(texts: &Texts, bound: &[Listener], mistakes: &Mistakes) -> bool {
    let all = texts.listeners.join(",");
    let of = |used_by| {
        bound
            .iter()
            .filter(move |listener| listener.used_by == used_by)
            .map(|listener| listener.endpoint.name.as_str())
    };
    let mut fit = true;
    let mut wrong = |key: &str, value: &str, expected: String| {
        mistakes.add(invalid(key, value, expected));
        fit = false;
    };
    if texts.roles.is_controller() {
        let is_bound = |name: &&String| of(ListenerUse::Controller).any(|bound| bound == **name);
        if let Some(name) = texts.controller_names.iter().find(|name| !is_bound(name)) {
            let expected =
                format!("it must include the listener in controller.listener.names, such as {name}://:9093");
            wrong("listeners", &all, expected);
        }
    } else if let Some(name) = of(ListenerUse::Controller).next() {
        let expected = format!(
            "{name} is a controller listener (controller.listener.names), but this node is only a \
             broker; remove it from `listeners`"
        );
        wrong("listeners", &all, expected);
    }
    let for_clients = of(ListenerUse::Broker).next();
    match (texts.roles.is_broker(), for_clients) {
        (true, None) => {
            let expected = "a broker needs a client listener that is not in controller.listener.names, \
                 such as PLAINTEXT://:9092";
            wrong("listeners", &all, expected.to_owned());
        }
        (false, Some(name)) => {
            let expected = format!(
                "{name} is a client listener, but this node is only a controller; every listener must be \
                 in controller.listener.names"
            );
            wrong("listeners", &all, expected);
        }
        _ => {}
    }
    fit
}

/// Two listeners cannot share a port, unless one is bound to an address of IPv4 and the other to one of IPv6.
fn collide(a: &Endpoint, b: &Endpoint) -> bool {
    let is_ip = |endpoint: &Endpoint| endpoint.host.parse::<std::net::IpAddr>().ok();
    a.port == b.port
        && match (is_ip(a), is_ip(b)) {
            (Some(one), Some(other)) => one.is_ipv4() == other.is_ipv4(),
            _ => true,
        }
}

fn protocol_map(texts: &Texts, mistakes: &Mistakes) -> BTreeMap<String, SecurityProtocol> {
    const KEY: &str = "listener.security.protocol.map";
    let mut protocols = BTreeMap::new();
    let items = texts.protocol_map.split(',').map(str::trim);
    for item in items.filter(|item| !item.is_empty()) {
        let Some((name, protocol)) = item.split_once(':') else {
            mistakes.add(invalid(KEY, item, "each entry must be NAME:PROTOCOL"));
            continue;
        };
        match SecurityProtocol::from_name(protocol.trim()) {
            Some(protocol) => {
                protocols.insert(name.trim().to_uppercase(), protocol);
            }
            None => {
                let expected = "the protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL";
                mistakes.add(invalid(KEY, item, expected));
            }
        }
    }
    for name in &texts.controller_names {
        protocols
            .entry(name.clone())
            .or_insert(SecurityProtocol::Plaintext);
    }
    protocols
}

fn protocol_of(
    endpoint: &Endpoint,
    text: &str,
    protocols: &BTreeMap<String, SecurityProtocol>,
) -> Result<SecurityProtocol, ConfigError> {
    match protocols.get(&endpoint.name) {
        Some(protocol) => Ok(*protocol),
        None => Err(invalid(
            "listeners",
            text,
            format!(
                "listener {} has no security protocol in listener.security.protocol.map",
                endpoint.name
            ),
        )),
    }
}

const ADVERTISED: &str = "advertised.listeners";

/// Reads `advertised.listeners`; a host that is left out is this machine's name.
fn read_advertised(
    texts: &Texts,
    bound: &[Listener],
    mistakes: &Mistakes,
    host_name: &impl Fn() -> String,
) -> Vec<Endpoint> {
    let mut endpoints = Vec::new();
    for text in texts.advertised.iter().flatten() {
        let mut endpoint = match endpoint(ADVERTISED, text) {
            Ok(endpoint) => endpoint,
            Err(mistake) => {
                mistakes.add(mistake);
                continue;
            }
        };
        let is_bound = bound
            .iter()
            .any(|listener| listener.endpoint.name == endpoint.name);
        if !is_bound && texts.roles.is_broker() {
            let expected = "its name must match an entry in `listeners`";
            mistakes.add(invalid(ADVERTISED, text, expected));
        } else if endpoint.host.is_empty() {
            endpoint.host = host_name();
            endpoints.push(endpoint);
        } else if endpoint.takes_every_address() {
            let expected =
                "clients cannot connect to a wildcard address; use a routable host name or IP address";
            mistakes.add(invalid(ADVERTISED, text, expected));
        } else {
            endpoints.push(endpoint);
        }
    }
    endpoints
}

/// Where a listener is reached when nobody says it: every address is none that somebody could connect to.
fn reachable(bound: &Endpoint, host_name: &impl Fn() -> String) -> Endpoint {
    let host = match bound.takes_every_address() {
        true => host_name(),
        false => bound.host.clone(),
    };
    Endpoint {
        host,
        ..bound.clone()
    }
}

/// Reads `NAME://host:port`.
fn endpoint(key: &str, text: &str) -> Result<Endpoint, ConfigError> {
    let wrong = || {
        invalid(
            key,
            text,
            "it must be NAME://host:port with a port up to 65535, such as PLAINTEXT://localhost:9092",
        )
    };
    let (name, address) = text.split_once("://").ok_or_else(wrong)?;
    let (host, port) = host_and_port(address).ok_or_else(wrong)?;
    let is_word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.');
    if name.is_empty() || !name.chars().all(is_word) {
        return Err(wrong());
    }
    Ok(Endpoint {
        name: name.to_uppercase(),
        host,
        port,
    })
}

/// Reads `host:port`, an address of IPv6 in brackets; the host may be empty.
pub(super) fn host_and_port(text: &str) -> Option<(String, u16)> {
    let (host, port) = text.rsplit_once(':')?;
    let host = match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']')?,
        None if host.contains(':') => return None,
        None => host,
    };
    let is_one_word = !host.chars().any(char::is_whitespace);
    is_one_word.then_some(())?;
    Some((host.to_owned(), port.parse().ok()?))
}

/// Which versions a node serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Versions {
    /// Those that will not change.
    Stable,
    /// Also those that may: `unstable.api.versions.enable`.
    Unstable,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(listeners: &[&str], advertised: Option<&[&str]>) -> Texts {
        let owned = |items: &[&str]| items.iter().map(|item| (*item).to_owned()).collect::<Vec<_>>();
        Texts {
            roles: Roles::Both,
            listeners: owned(listeners),
            advertised: advertised.map(owned),
            protocol_map: "PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT,SAFE:SSL".to_owned(),
            controller_names: vec!["CONTROLLER".to_owned()],
        }
    }

    fn read(listeners: &[&str], advertised: Option<&[&str]>) -> Result<Listeners, String> {
        let mistakes = Mistakes::default();
        let read = Listeners::read(&texts(listeners, advertised), &mistakes, || {
            "this-host".to_owned()
        });
        mistakes.or(read).map_err(|errors| errors.to_string())
    }

    fn advertised_of(listeners: &[&str], advertised: Option<&[&str]>) -> Vec<String> {
        let listeners = read(listeners, advertised).unwrap();
        listeners.advertised.iter().map(ToString::to_string).collect()
    }

    const CONTROLLER: &str = "CONTROLLER://:9093";

    #[test]
    fn listeners_are_advertised_without_the_controllers() {
        assert_eq!(
            advertised_of(&["plaintext://:9092", "INSIDE://[::1]:9094", CONTROLLER], None),
            ["PLAINTEXT://this-host:9092", "INSIDE://[::1]:9094"]
        );
        assert_eq!(
            advertised_of(
                &["PLAINTEXT://0.0.0.0:9092", "INSIDE://[::]:9094", CONTROLLER],
                None
            ),
            ["PLAINTEXT://this-host:9092", "INSIDE://this-host:9094"]
        );
        assert_eq!(
            advertised_of(
                &["PLAINTEXT://0.0.0.0:9092", CONTROLLER],
                Some(&["PLAINTEXT://broker.example:19092"])
            ),
            ["PLAINTEXT://broker.example:19092"]
        );
    }

    #[test]
    fn wrong_listeners_are_refused_with_what_would_be_right() {
        type Case<'a> = (&'a [&'a str], Option<&'a [&'a str]>, &'a str);
        let cases: &[Case<'_>] = &[
            (&["PLAINTEXT:9092", CONTROLLER], None, "NAME://host:port"),
            (&["PLAINTEXT://:port", CONTROLLER], None, "NAME://host:port"),
            (&["PLAINTEXT://::1:9092", CONTROLLER], None, "NAME://host:port"),
            (&["PLAINTEXT://:99999", CONTROLLER], None, "NAME://host:port"),
            (
                &["PLAINTEXT://:1", "PLAINTEXT://:2", CONTROLLER],
                None,
                "used twice",
            ),
            (
                &["PLAINTEXT://:1", "INSIDE://:1", CONTROLLER],
                None,
                "port 1 is used twice",
            ),
            (
                &["OTHER://:1", CONTROLLER],
                None,
                "no security protocol in listener.security.protocol.map",
            ),
            (&[CONTROLLER], None, "a broker needs a client listener"),
            (&["PLAINTEXT://:1"], None, "such as CONTROLLER://:9093"),
            (
                &["PLAINTEXT://0.0.0.0:1", CONTROLLER],
                Some(&["PLAINTEXT://[::]:1"]),
                "clients cannot connect",
            ),
            (
                &["PLAINTEXT://:1", CONTROLLER],
                Some(&["CONTROLLER://h:1"]),
                "must be a client listener",
            ),
            (
                &["PLAINTEXT://:1", CONTROLLER],
                Some(&["INSIDE://h:1"]),
                "must match an entry in `listeners`",
            ),
        ];
        for (listeners, advertised, expected) in cases {
            let error = read(listeners, *advertised).map(|_| ()).unwrap_err();
            assert!(error.contains(expected), "{listeners:?}: {error}");
        }
    }

    /// What is wrong, or what clients and other nodes are told.
    fn told(roles: Roles, listeners: &[&str], advertised: Option<&[&str]>) -> Result<[String; 2], String> {
        let mistakes = Mistakes::default();
        let texts = Texts {
            roles,
            ..texts(listeners, advertised)
        };
        let read = Listeners::read(&texts, &mistakes, || "this-host".to_owned());
        let read = mistakes.or(read).map_err(|errors| errors.to_string())?;
        Ok([read.advertised, read.controllers].map(|endpoints| {
            let texts: Vec<_> = endpoints.iter().map(ToString::to_string).collect();
            texts.join(",")
        }))
    }

    #[test]
    fn each_role_has_its_listeners_and_no_others() {
        let client = "PLAINTEXT://:9092";
        let this = |text: &str| text.to_owned();
        let (broker, controller) = (
            this("PLAINTEXT://this-host:9092"),
            this("CONTROLLER://this-host:9093"),
        );
        assert_eq!(
            told(Roles::Broker, &[client], None),
            Ok([broker.clone(), this("")])
        );
        assert_eq!(
            told(Roles::Controller, &[CONTROLLER], None),
            Ok([this(""), controller.clone()])
        );
        assert_eq!(
            told(Roles::Both, &[client, CONTROLLER], None),
            Ok([broker, controller])
        );
        for (roles, listeners, words) in [
            (
                Roles::Broker,
                &[client, CONTROLLER][..],
                "this node is only a broker",
            ),
            (
                Roles::Controller,
                &[client, CONTROLLER],
                "this node is only a controller",
            ),
            (Roles::Controller, &[client], "such as CONTROLLER://:9093"),
            (Roles::Both, &[client], "such as CONTROLLER://:9093"),
        ] {
            let error = told(roles, listeners, None).unwrap_err();
            assert!(error.contains(words), "{roles:?} {listeners:?}: {error}");
        }
    }

    #[test]
    fn a_controller_is_told_where_it_is_advertised() {
        let told = told(
            Roles::Both,
            &["PLAINTEXT://:9092", CONTROLLER],
            Some(&["PLAINTEXT://a:1", "CONTROLLER://b:2"]),
        );
        assert_eq!(
            told,
            Ok(["PLAINTEXT://a:1".to_owned(), "CONTROLLER://b:2".to_owned()])
        );
    }

    #[test]
    fn one_port_serves_an_address_of_each_family() {
        assert!(read(&["PLAINTEXT://127.0.0.1:1", "INSIDE://[::1]:1", CONTROLLER], None).is_ok());
    }
}
