//! What a cluster keeps in ZooKeeper, and what of it is taken over. Neither its JSON nor its `Debug` has a secret.

use client::QuotaEntity;
use model::acl::Rule;
use security::credential::{Credential, ScramMechanism};
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

use crate::verdict::Verdict;

/// All that was found, each kind by its names.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    /// The id of the cluster.
    pub cluster_id: Option<String>,
    /// The broker that controls it now.
    pub controller: Option<i32>,
    /// How many have done so.
    pub controller_epoch: Option<i32>,
    /// Whether controllers of KRaft have begun to take over: then ZooKeeper may be behind them.
    pub migrated_to_kraft: bool,
    /// The brokers that run.
    pub brokers: Vec<Broker>,
    /// The topics.
    pub topics: Vec<Topic>,
    /// What was set for brokers while they ran. Their files are not in ZooKeeper.
    pub broker_settings: Vec<BrokerSetting>,
    /// The rules of access.
    pub acls: Vec<Acl>,
    /// The credentials of SCRAM.
    pub users: Vec<User>,
    /// The quotas.
    pub quotas: Vec<Quota>,
    /// The delegation tokens.
    pub delegation_tokens: Vec<Token>,
    /// What consumers of before Apache Kafka 0.9 have committed.
    pub consumer_offsets: Vec<ConsumerOffset>,
    /// Znodes that are not Apache Kafka's, or are left over from a topic that is gone. What is below them is not named.
    pub unknown: Vec<String>,
    /// Znodes that could not be read or understood: the report lacks what they say.
    pub faults: Vec<Fault>,
}

/// A znode that could not be read or understood.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Fault {
    /// Below the chroot.
    pub path: String,
    /// What is wrong; never its data.
    pub why: String,
}

/// A broker that runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Broker {
    /// Its id.
    pub id: i32,
    /// Its rack.
    pub rack: Option<String>,
    /// What it advertises.
    pub listeners: Vec<Listener>,
}

/// Where a broker is reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Listener {
    /// Its name.
    pub name: String,
    /// Its security protocol.
    pub protocol: String,
    /// Host and port.
    pub address: String,
}

/// A topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// Its id, since Apache Kafka 2.8. A copy has another.
    pub id: Option<String>,
    /// Its partitions, by their indexes.
    pub partitions: Vec<Partition>,
    /// Whether somebody has asked to delete it.
    pub marked_for_deletion: bool,
    /// Whether a partition is on its way to other brokers.
    pub being_reassigned: bool,
    /// What it has set for itself.
    pub settings: Vec<Setting>,
    /// Whether it is taken over.
    #[serde(flatten)]
    pub verdict: Verdict,
}

impl Topic {
    /// How many copies a partition has at most, once no move is under way.
    pub fn replication_factor(&self) -> usize {
        let staying = |it: &Partition| it.replicas.len().saturating_sub(it.removing.len());
        self.partitions.iter().map(staying).max().unwrap_or(0)
    }
}

/// A partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Partition {
    /// Its index.
    pub index: i32,
    /// Its brokers; during a move both those that come and those that go.
    pub replicas: Vec<i32>,
    /// Those that come.
    pub adding: Vec<i32>,
    /// Those that go.
    pub removing: Vec<i32>,
    /// Who leads it.
    pub leader: Option<i32>,
    /// Who is in sync.
    pub isr: Vec<i32>,
}

/// A setting of a topic or of brokers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Setting {
    /// Its name.
    pub name: String,
    /// Its value; `None` for a password, and for what nobody here knows and so might be one.
    pub value: Option<String>,
    /// Whether it is taken over.
    #[serde(flatten)]
    pub verdict: Verdict,
}

impl Setting {
    /// Name and value, if it is taken over.
    pub(crate) fn taken(&self) -> Option<(String, String)> {
        let value = self.value.as_ref().filter(|_| self.verdict.taken)?;
        Some((self.name.clone(), value.clone()))
    }
}

/// A setting of brokers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BrokerSetting {
    /// Of which; `None` for all.
    pub broker: Option<i32>,
    /// The setting.
    #[serde(flatten)]
    pub setting: Setting,
}

/// A rule of access. All are taken over.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl(pub Rule);

impl Serialize for Acl {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (Acl(rule), mut map) = (self, serializer.serialize_map(None)?);
        for (name, value) in [
            ("resource_type", rule.resource_type.name()),
            ("pattern_type", rule.pattern_type.name()),
            ("resource_name", &rule.resource_name),
            ("principal", &rule.principal),
            ("host", &rule.host),
            ("operation", rule.operation.name()),
            ("permission", rule.permission.name()),
        ] {
            map.serialize_entry(name, value)?;
        }
        map.end()
    }
}

/// A user's credential for one mechanism.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct User {
    /// The user.
    pub name: String,
    /// The mechanism.
    #[serde(serialize_with = "by_name")]
    pub mechanism: ScramMechanism,
    /// How often the password was hashed.
    pub iterations: u32,
    #[serde(skip)]
    pub(crate) credential: Credential,
    /// Whether it is taken over.
    #[serde(flatten)]
    pub verdict: Verdict,
}

fn by_name<S: Serializer>(mechanism: &ScramMechanism, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(mechanism.name())
}

/// One limit of users, clients or addresses.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Quota {
    /// Whose.
    pub entity: QuotaEntity,
    /// Of what.
    pub name: String,
    /// How much; `None` for what is no quota.
    pub value: Option<f64>,
    /// Whether it is taken over.
    #[serde(flatten)]
    pub verdict: Verdict,
}

impl Quota {
    /// Whose it is, in words: `user alice, default client-id`.
    pub fn whose(&self) -> String {
        let parts = self.entity.iter().rev().map(|(kind, name)| match name {
            Some(name) => format!("{kind} {name}"),
            None => format!("default {kind}"),
        });
        parts.collect::<Vec<_>>().join(", ")
    }
}

/// A delegation token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Token {
    /// Its id.
    pub id: String,
    /// Whose it is.
    pub owner: String,
    /// When it ends unless it is renewed, in milliseconds since 1970.
    pub expires_ms: Option<i64>,
    /// That it is not taken over, and why.
    #[serde(flatten)]
    pub verdict: Verdict,
}

/// An offset under `/consumers`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConsumerOffset {
    /// The group.
    pub group: String,
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// Where the group goes on.
    pub offset: i64,
    /// Whether it is taken over.
    #[serde(flatten)]
    pub verdict: Verdict,
}

impl Report {
    /// The topics that are taken over, and that a mirror copies only where they are named.
    pub fn topics_to_name(&self) -> Vec<String> {
        let hidden = self
            .topics
            .iter()
            .filter(|it| it.verdict.taken && it.name.starts_with("__"));
        hidden.map(|it| it.name.clone()).collect()
    }

    /// The addresses of the brokers: of the listener with this name, or else of their first that speaks `protocol`.
    pub fn addresses(&self, listener: Option<&str>, protocol: &str) -> Vec<&str> {
        let fits = |it: &&Listener| match listener {
            Some(name) => it.name.eq_ignore_ascii_case(name),
            None => it.protocol.eq_ignore_ascii_case(protocol),
        };
        // One name for all: a client that is given two listeners gets to know two clusters.
        let all = || self.brokers.iter().flat_map(|broker| &broker.listeners);
        let name = all().find(fits).map(|it| &it.name);
        let named = all().filter(|it| Some(&it.name) == name);
        named.map(|it| it.address.as_str()).collect()
    }
}
