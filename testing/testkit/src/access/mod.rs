//! Every API, sent by users with and without the rights that it needs: one scenario, for Apache Kafka and for us.
//!
//! The cases say what is sent and which rights bear on it, never what comes back: that is recorded from Apache Kafka in
//! `crates/broker/tests/data/access.tsv`. To record anew, with a distribution's `bin` on the path and no data from before:
//!
//! ```text
//! cargo run -p gracchus-testkit --example access -- settings 19092 /tmp/access > access.properties
//! kafka-storage.sh format --standalone -t "$(kafka-storage.sh random-uuid)" -c access.properties
//! kafka-server-start.sh -daemon access.properties
//! cargo run -p gracchus-testkit --example access -- record 19092 > crates/broker/tests/data/access.tsv
//! ```

#[macro_use]
mod case;
mod cluster;
mod groups;
mod outcome;
mod scene;
mod topics;
mod users;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::SocketAddr;

use wire::{ApiKey, Value};

use crate::{Client, api_versions_request};
use case::{Ask, Case};
use scene::Scene;

/// Which listener a request goes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Listener {
    /// The broker's for clients: `CLIENTS`.
    Clients,
    /// The one that brokers call each other by: `BROKERS`.
    Brokers,
    /// The controller's: `CONTROLLER`.
    Controller,
}

/// Where a node listens, in the order of [`Listener`].
pub type Addresses = [SocketAddr; 3];

/// What one user got for one request.
#[derive(Clone, Debug)]
pub struct Row {
    /// The API.
    pub api: ApiKey,
    /// Where it was sent.
    pub listener: Listener,
    /// API, version, listener and what was asked about.
    pub request: String,
    /// The sender's rights: `nothing`, `Read:Topic+Read:Group`, `All`, or `All-Read:Topic` where that one is denied.
    pub user: String,
    /// What of the answer matters to access: `closed` or `silent`; or refusals with the depth they stand at (`passed` without any, `failed` for an error of the server),
    /// what is said not to exist, what is shown that the request did not name, and authorized operations.
    pub outcome: String,
    /// The whole answer, for whoever looks into a difference.
    pub answer: Value,
}

/// What a node of one has to be told beside its id, roles and folder, Apache Kafka or ours. A port may be 0.
pub fn settings([clients, brokers, controller]: [u16; 3]) -> Vec<(String, String)> {
    let listeners = format!(
        "CLIENTS://127.0.0.1:{clients},BROKERS://127.0.0.1:{brokers},CONTROLLER://127.0.0.1:{controller}"
    );
    let mut settings = vec![("listeners".to_owned(), listeners)];
    for listener in ["clients", "brokers", "controller"] {
        let key = format!("listener.name.{listener}.plain.sasl.jaas.config");
        settings.push((key, users::jaas()));
    }
    for kind in ["consumer", "share", "streams"] {
        // The members of the scene send no heartbeats.
        for key in ["session.timeout.ms", "max.session.timeout.ms"] {
            settings.push((format!("group.{kind}.{key}"), "3600000".to_owned()));
        }
    }
    let fixed = FIXED.lines().filter_map(|line| line.split_once('='));
    settings.extend(fixed.map(|(key, value)| (key.to_owned(), value.to_owned())));
    settings
}

const FIXED: &str = "\
listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,BROKERS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=BROKERS
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
delegation.token.secret.key=for-this-scenario-alone-and-long-enough
auto.create.topics.enable=true
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.num.partitions=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1";

fn cases() -> impl Iterator<Item = &'static Case> {
    [topics::CASES, groups::CASES, cluster::CASES]
        .into_iter()
        .flatten()
}

/// Plays the scenario against a node that has [`settings`] and no data yet.
pub fn play(addresses: Addresses) -> Vec<Row> {
    let mut player = Player {
        scene: Scene::set(addresses),
        addresses,
        logins: users::logins(),
        connections: BTreeMap::new(),
    };
    let mut rows = Vec::new();
    for case in cases() {
        for (listener, version, subject) in case.variants() {
            for user in users::of(case) {
                rows.push(player.row(case, (listener, version, subject), user));
            }
        }
    }
    rows
}

struct Player {
    scene: Scene,
    addresses: Addresses,
    logins: BTreeMap<String, String>,
    connections: BTreeMap<(Listener, String), Client>,
}

impl Player {
    fn row(&mut self, case: &Case, variant: (Listener, i16, &str), user: String) -> Row {
        let (listener, version, subject) = variant;
        let key = (listener, user.clone());
        let mut client = (self.connections.remove(&key))
            .unwrap_or_else(|| users::log_in(self.addresses[listener as usize], &self.logins[&user]));
        self.scene.turn_to(subject);
        if case.api == ApiKey::ShareAcknowledge {
            exchange(&mut client, &groups::share_fetch(&self.scene, version)).unwrap();
        }
        let ask = (case.ask)(&self.scene, version);
        let answer = exchange(&mut client, &ask);
        // A login that is begun anew leaves a connection good for nothing else.
        if answer.is_ok() && !matches!(case.api, ApiKey::SaslHandshake | ApiKey::SaslAuthenticate) {
            self.connections.insert(key, client);
        }
        let request = format!(
            "{} v{version} {listener:?} {} {subject}",
            case.api.name(),
            case.what
        );
        Row {
            api: case.api,
            listener,
            request: request.split_whitespace().collect::<Vec<_>>().join(" "),
            user,
            outcome: match &answer {
                Ok(answer) => outcome::of(&ask.request, answer, &self.scene.secrets),
                Err(instead) => (*instead).to_owned(),
            },
            answer: answer.unwrap_or(Value::Null),
        }
    }
}

/// The answer, or what happened instead.
fn exchange(client: &mut Client, ask: &Ask) -> Result<Value, &'static str> {
    // Such a request has no answer: the next one shows whether the connection lives.
    let has_no_answer = ask.request.get("acks") == Some(&Value::Int(0));
    let mut bytes = ask.frame.clone();
    if has_no_answer {
        bytes.extend(crate::frame(ApiKey::ApiVersions, 4, 1, &api_versions_request()));
    }
    client.send_bytes(&bytes);
    if (client.socket.peek(&mut [0])).is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
        return Err("silent");
    }
    let frame = client.read_frame().ok_or("closed")?;
    Ok(if has_no_answer {
        Value::Null
    } else {
        (ask.read)(frame, ask.version)
    })
}
