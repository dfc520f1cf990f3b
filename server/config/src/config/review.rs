//! What settings come to: a node or everything that is wrong, and what of them does nothing.

use model::config::{broker_key, broker_keys, listener_setting, named_broker_key};

use super::cluster::SessionsConfig;
use super::given::{Given, Origin, Properties, SETTINGS_MAX};
use super::listeners::invalid;
use super::node::NodeConfig;
use super::reader::ConfigErrors;
use super::references::References;
use super::sasl::sasl_setting;
use super::secured::tls_setting;
use super::security_keys::absent_listener;
use super::zookeeper;

/// What settings come to.
#[derive(Debug)]
pub struct Review {
    /// The node, or every mistake.
    pub config: Result<NodeConfig, ConfigErrors>,
    /// What nobody knows, and is ignored.
    pub unknown: Vec<UnknownKey>,
    /// What Apache Kafka knows and nothing acts on in this version.
    pub idle: Vec<String>,
    /// What a node that is alone cannot hold: copies for others.
    pub lonely: Vec<Lonely>,
    /// What holds, and will hardly do what was meant: a sentence each.
    pub doubtful: Vec<String>,
}

/// So long a name without a dot is no slip for a key, but may be a line of a private key in PEM.
const PIECE_LETTERS_MIN: usize = 24;

/// Each suggestion takes a comparison with every known key.
const HINTS_MAX: usize = 100;

/// A key nobody knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownKey {
    /// The key as given.
    pub name: String,
    /// Where it was given.
    pub origin: Option<Origin>,
    /// What may have been meant, or what took its place.
    pub hint: Option<String>,
}

impl std::fmt::Display for UnknownKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Some(origin) = &self.origin {
            write!(f, "{origin}: ")?;
        }
        if self.name.len() >= PIECE_LETTERS_MIN && !self.name.contains('.') {
            return f.write_str(
                "this line is ignored and may be part of a secret; is the previous line missing a \
                 trailing \\?",
            );
        }
        write!(f, "unknown key {} is ignored", self.name)?;
        match &self.hint {
            Some(hint) => write!(f, "; {hint}"),
            None => Ok(()),
        }
    }
}

/// A number of copies that one node cannot hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lonely {
    /// The key.
    pub name: &'static str,
    /// What holds.
    pub copies: i64,
    /// What does not work by that.
    effect: &'static str,
}

impl std::fmt::Display for Lonely {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Lonely { name, copies, effect } = self;
        write!(
            f,
            "{name} is {copies}, but the cluster has only one node: {effect}; set {name}=1"
        )
    }
}

/// Keys that ask for copies on other nodes, and what does not work without them.
const COPIES: [(&str, &str); 3] = [
    (
        "offsets.topic.replication.factor",
        "consumer groups are unavailable until more brokers join, unless __consumer_offsets already exists",
    ),
    (
        "default.replication.factor",
        "topics cannot be created without an explicit replication factor",
    ),
    (
        "min.insync.replicas",
        "writes with acks=all are acknowledged with a single replica",
    ),
];

impl Given {
    /// What these settings come to.
    pub fn review(&self) -> Review {
        let properties = self.properties();
        if properties.len() > SETTINGS_MAX {
            let mistake = invalid(
                "settings",
                &properties.len().to_string(),
                format!("the limit is {SETTINGS_MAX}"),
            );
            return Review {
                config: Err(ConfigErrors::of(vec![mistake])),
                unknown: Vec::new(),
                idle: Vec::new(),
                lonely: Vec::new(),
                doubtful: Vec::new(),
            };
        }
        let config = self.node_with(properties.clone());
        let mut warnings = [self.container.warnings.clone(), self.syntax_warnings()].concat();
        if let Ok(node) = &config {
            warnings.extend(doubtful(node).into_iter().chain(self.security_warnings(node)));
        }
        let is_refused = |name: &str| {
            let mistakes = config.as_ref().err();
            let variable = self.origin(name).map(ToString::to_string);
            let mut keys = mistakes
                .into_iter()
                .flat_map(ConfigErrors::iter)
                .filter_map(|it| it.key());
            keys.any(|key| key == name || Some(key) == variable.as_deref())
        };
        let names = || properties.keys().map(String::as_str);
        Review {
            unknown: names()
                .filter(|name| broker_key(name).is_none() && !has_free_name(name) && !is_refused(name))
                .enumerate()
                .map(|(index, name)| UnknownKey {
                    name: name.to_owned(),
                    origin: self.origin(name).cloned(),
                    hint: (index < HINTS_MAX).then(|| hint(name)).flatten(),
                })
                .collect(),
            idle: names()
                .filter(|name| is_idle(name) && !is_refused(name))
                .filter(|name| self.origin(name) != Some(&Origin::Chosen))
                .map(str::to_owned)
                .collect(),
            lonely: self.lonely(),
            doubtful: warnings,
            config,
        }
    }

    /// The node that `properties` describe, if it may start in this environment.
    pub(super) fn node_with(&self, properties: Properties) -> Result<NodeConfig, ConfigErrors> {
        let config = NodeConfig::from_properties(properties);
        let mut mistakes = self.environment.mistakes(config.as_ref().ok());
        mistakes.extend(self.container.errors.iter().cloned());
        if mistakes.is_empty() {
            return config;
        }
        mistakes.extend(config.err().iter().flat_map(ConfigErrors::iter).cloned());
        Err(ConfigErrors::of(mistakes))
    }

    /// The node for a tool that only works on its directories, if nothing is wrong but credentials: the JAAS file and the
    /// variables that hold them may be known to the service alone. It must not be started.
    pub fn node_for_storage(&self) -> Option<NodeConfig> {
        let is_credential = |name: &str| {
            let is_secret = named_broker_key(name).is_some_and(|key| key.is_sensitive());
            is_secret && (self.non_empty(name).is_none() || self.references.has(name))
                || name == "zookeeper.set.acl"
        };
        let (config, mistakes) = NodeConfig::with_mistakes(self.properties());
        let others = mistakes.filter_map(|it| (!it.key().is_some_and(is_credential)).then_some(it));
        others
            .or(config)
            .ok()
            .filter(|config| self.environment.mistakes(Some(config)).is_empty())
    }

    fn lonely(&self) -> Vec<Lonely> {
        let mut properties = self.properties();
        References::resolve(&mut properties);
        if !is_alone(&properties) {
            return Vec::new();
        }
        let copies = COPIES.iter().filter_map(|(name, effect)| {
            let key = broker_key(name)?;
            let text = properties.get(*name).map(String::as_str).or(key.default)?;
            let copies = text.trim().parse().ok().filter(|copies| *copies > 1)?;
            Some(Lonely { name, copies, effect })
        });
        copies.collect()
    }
}

impl NodeConfig {
    /// Whether it names no other node.
    pub(crate) fn is_alone(&self) -> bool {
        is_alone(&self.properties)
    }
}

/// Whether the node is broker and controller, and names no other; said of configurations with mistakes too. Others may
/// still join it.
fn is_alone(properties: &Properties) -> bool {
    let items = |key: &str| {
        let text = properties.get(key).map(String::as_str).unwrap_or_default();
        text.split(',').filter(|item| !item.trim().is_empty()).count()
    };
    !zookeeper::coordinates(properties)
        && items("process.roles") != 1
        && items("controller.quorum.voters") <= 1
        && items("controller.quorum.bootstrap.servers") <= 1
}

fn doubtful(node: &NodeConfig) -> Vec<String> {
    let SessionsConfig {
        heartbeat_interval_ms: interval,
        session_timeout_ms: timeout,
        ..
    } = node.sessions;
    let mut doubtful = Vec::new();
    if node.sessions.is_tight() {
        doubtful.push(format!(
            "broker.heartbeat.interval.ms is {interval}, more than half of \
             broker.session.timeout.ms={timeout}: a single missed heartbeat fences the broker"
        ));
    }
    if node.quorum.zookeeper.is_none() && zookeeper::is_set(&node.properties, zookeeper::CONNECT) {
        doubtful.push("zookeeper.connect is ignored because a controller quorum is configured".to_owned());
    }
    // ZooKeeper does not say how many brokers there will be.
    const REPLICAS: &str = "offsets.topic.replication.factor";
    if node.quorum.zookeeper.is_some() && !node.properties.contains_key(REPLICAS) {
        doubtful.push(format!(
            "{REPLICAS} defaults to 3: consumer groups are unavailable until 3 brokers \
             are running; set it to 1 for a single broker"
        ));
    }
    for name in node.properties.keys() {
        if let Some(listener) = absent_listener(name, node) {
            doubtful.push(format!(
                "{name} has no effect: listener {listener} does not exist"
            ));
        }
    }
    doubtful
}

fn is_idle(name: &str) -> bool {
    broker_key(name).or_else(|| tls_setting(name)).map_or_else(
        || {
            has_free_name(name)
                && !text::providers::is_declaration(name)
                && listener_setting(name).is_none()
                && sasl_setting(name).is_none()
        },
        |key| !key.is_honoured(),
    )
}

/// Settings of one listener and of plug-ins have names of their own.
fn has_free_name(name: &str) -> bool {
    [
        "listener.name.",
        "rsm.config.",
        "rlmm.config.",
        "config.providers.",
    ]
    .iter()
    .any(|prefix| name.starts_with(prefix))
}

/// Keys of earlier releases of Apache Kafka, by how they begin, and what became of them.
const RETIRED: [(&str, &str); 13] = [
    (
        "zookeeper.",
        "see docs/operations/zookeeper.md for the supported keys",
    ),
    ("control.plane.listener.name", "see controller.listener.names"),
    ("advertised.host.name", "use advertised.listeners instead"),
    ("advertised.port", "use advertised.listeners instead"),
    ("host.name", "use `listeners` instead"),
    ("port", "use `listeners` instead"),
    (
        "inter.broker.protocol.version",
        "it was replaced by the cluster's metadata.version",
    ),
    (
        "log.message.format.version",
        "only one record format is supported",
    ),
    (
        "log.message.timestamp.difference.max.ms",
        "see log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms",
    ),
    ("broker.id.generation.enable", "node.id must be set"),
    ("reserved.broker.max.id", "node.id must be set"),
    ("delegation.token.master.key", "see delegation.token.secret.key"),
    (
        "password.encoder.",
        "it applied only to passwords stored in ZooKeeper",
    ),
];

/// What became of a key that Apache Kafka had once.
pub(super) fn retired(name: &str) -> Option<&'static str> {
    let is_meant = |old: &str| name == old || old.ends_with('.') && name.starts_with(old);
    let found = RETIRED.iter().find(|(old, _)| is_meant(old));
    found
        .filter(|_| broker_key(name).is_none())
        .map(|(_, became)| *became)
}

fn hint(name: &str) -> Option<String> {
    if let Some(became) = retired(name) {
        return Some(became.to_owned());
    }
    if !name.is_ascii() {
        return Some("it contains a non-ASCII character, such as a no-break space".to_owned());
    }
    nearest_key(name, broker_keys().map(|key| key.name)).map(|nearest| format!("did you mean {nearest}?"))
}

/// How alike two names must be (0 to 1) for one to be a suggestion for the other.
const ALIKE: f64 = 0.8;

/// The one of some keys that a name is most likely a slip for.
pub fn nearest_key<'a>(name: &str, keys: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // The comparison is quadratic, and names of very different lengths cannot be alike.
    keys.filter(|key| key.len().abs_diff(name.len()) * 4 <= key.len())
        .map(|key| (strsim::normalized_damerau_levenshtein(name, key), key))
        .filter(|(alike, _)| *alike >= ALIKE)
        .max_by(|(a, _), (b, _)| a.total_cmp(b))
        .map(|(_, nearest)| nearest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn review(pairs: &[(&str, &str)]) -> Review {
        let mut given = Given::default();
        given.add_overrides(
            pairs
                .iter()
                .map(|(key, value)| ((*key).to_owned(), (*value).to_owned())),
        );
        given.review()
    }

    #[test]
    fn a_line_of_a_private_key_that_became_a_key_is_not_shown() {
        let told = review(&[("MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg", "")]).unknown[0].to_string();
        assert!(
            told.starts_with("--override: ") && !told.contains("MIGH"),
            "{told}"
        );
    }

    #[test]
    fn an_unknown_key_is_told_with_what_may_have_been_meant() {
        let review = review(&[
            ("log.dirss", "/data"),
            ("num.partitions", "1"),
            ("entirely.other", "1"),
            ("listener.name.x.anything", "1"),
            ("zookeeper.max.in.flight.requests", "10"),
            ("port", "9092"),
        ]);
        let told: Vec<_> = review.unknown.iter().map(ToString::to_string).collect();
        assert_eq!(
            told,
            [
                "--override: unknown key entirely.other is ignored",
                "--override: unknown key log.dirss is ignored; did you mean log.dirs?",
                "--override: unknown key port is ignored; use `listeners` instead",
                "--override: unknown key zookeeper.max.in.flight.requests is ignored; see docs/operations/zookeeper.md for the supported keys",
            ]
        );
    }

    #[test]
    fn a_key_is_called_idle_or_refused_and_never_both() {
        let review = review(&[
            ("log.dirs", "/data"),
            ("transaction.state.log.load.buffer.size", "1"),
            ("compression.lz4.level", "17"),
            ("listener.name.x.ssl.key", "1"),
            ("authorizer.class.name", "org.example.Strict"),
            ("ssl.client.auth", "perhaps"),
            ("entirely.other", "1"),
        ]);
        assert_eq!(
            review.idle,
            [
                "compression.lz4.level",
                "listener.name.x.ssl.key",
                "transaction.state.log.load.buffer.size"
            ]
        );
        let refused = review.config.unwrap_err();
        for key in ["authorizer.class.name", "ssl.client.auth", "process.roles"] {
            assert!(refused.iter().any(|mistake| mistake.key() == Some(key)), "{key}");
        }
    }

    #[test]
    fn a_setting_for_a_listener_in_capitals_is_told_to_do_nothing() {
        let names = [
            "listener.name.SSL.ssl.client.auth",
            "listener.name.x.PLAIN.connections.max.reauth.ms",
        ];
        assert_eq!(review(&[(names[0], "required"), (names[1], "1")]).idle, names);
    }

    #[test]
    fn a_node_that_is_closed_to_clients_has_no_open_controller_unless_it_asks_for_one() {
        const MAP: &str = "listener.security.protocol.map";
        let read = |map: &str| {
            NodeConfig::from_properties(testkit::settings(&[
                ("listeners", "USERS://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
                ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
                (MAP, map),
            ]))
        };
        let refused = read("USERS:SASL_PLAINTEXT").unwrap_err();
        assert!(refused.iter().any(|mistake| mistake.key() == Some(MAP)));
        assert!(read("USERS:SASL_PLAINTEXT, controller:PLAINTEXT").is_ok());
        assert!(read("USERS:PLAINTEXT").is_ok());
    }

    #[test]
    fn copies_that_one_node_cannot_hold_are_told_with_what_they_prevent() {
        let names = |pairs: &[(&str, &str)]| -> Vec<_> {
            review(pairs).lonely.iter().map(|lonely| lonely.name).collect()
        };
        // The default is three.
        assert_eq!(names(&[]), ["offsets.topic.replication.factor"]);
        let one = ("offsets.topic.replication.factor", "1");
        assert_eq!(names(&[one]), [""; 0]);
        assert_eq!(
            names(&[
                one,
                ("default.replication.factor", "3"),
                ("min.insync.replicas", "2")
            ]),
            ["default.replication.factor", "min.insync.replicas"]
        );
    }

    #[test]
    fn a_node_that_names_others_has_room_for_copies() {
        let lonely = |voters: &str| {
            let mut given = Given::default();
            given.add_overrides(testkit::settings(&[("controller.quorum.voters", voters)]));
            given.review().lonely.len()
        };
        assert_eq!((lonely("1@a:1"), lonely("1@a:1,2@b:1,3@c:1")), (1, 0));
    }

    #[test]
    fn a_session_as_short_as_a_heartbeat_is_doubted_and_not_refused() {
        let mut given = Given::default();
        given.add_overrides(testkit::settings(&[("broker.session.timeout.ms", "3999")]));
        let review = given.review();
        assert!(review.config.is_ok());
        assert!(review.doubtful[0].contains("more than half of broker.session.timeout.ms=3999"));
        given.add_overrides([("broker.session.timeout.ms".to_owned(), "4000".to_owned())]);
        assert!(given.review().doubtful.is_empty());
    }
}
