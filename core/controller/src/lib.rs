//! Decisions on the metadata of the cluster, one file each: from the image, the settings and a command to the records to
//! write and the reply to give once they are committed.
//!
//! A decision changes nothing: only [`metadata::Image::apply`] does, after the log took the records (rule 86). Chance is
//! an argument, so that a decision can be repeated.

mod acls;
mod alter_configs;
mod alter_partition;
mod amendment;
mod assignment;
mod bootstrap;
mod brokers;
mod client_quotas;
mod create_partitions;
mod create_topics;
mod delegation_tokens;
mod delete_topics;
mod elect_leaders;
mod error;
mod formats;
mod heartbeat;
mod invariants;
mod leadership;
mod log_dirs;
mod min_insync_replicas;
mod own_settings;
mod placement;
mod producer_ids;
mod reassignments;
mod registration;
mod restart;
mod scram_credentials;
mod sessions;
mod tiers;
mod unregister_controller;
mod update_features;

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::{ConfigKind, Image, Partition};
use model::config::broker_key;
use model::{Offset, Uuid, is_internal};

pub use acls::{ACLS_PER_REQUEST_MAX, AclError, create_acls, delete_acls};
pub use alter_configs::{
    AlterConfigs, AlterConfigsError, AlterConfigsReply, Amendment, ConfigChange, ConfigOperation,
    alter_configs,
};
pub use alter_partition::{AlterPartitionReply, ProposalError, ProposedPartition, alter_partition};
pub use bootstrap::{ChosenLevels, FeatureError, bootstrap_records, default_levels, format_records};
pub use brokers::{BrokerError, fence_dead_broker, fence_expired_brokers, unregister_broker};
pub use client_quotas::{CLIENT_ID, IP, QuotaAlteration, QuotaError, USER, alter_client_quotas};
pub use create_partitions::{CreatePartitions, CreatePartitionsReply, create_partitions};
pub use create_topics::{CreateTopic, CreateTopicsReply, CreatedTopic, create_topics};
pub use delegation_tokens::{
    ChangeToken, CreateToken, TokenError, TokenLifetimes, create_token, expire_token, remove_expired_tokens,
    renew_token,
};
pub use delete_topics::{DeletedTopic, TopicReference, delete_topics};
pub use elect_leaders::{
    ElectionError, ElectionResults, ElectionType, balance_leaders, elect_leaders, elect_unclean_leaders,
};
pub use error::TopicError;
pub use formats::features_of_node;
pub use heartbeat::{BrokerHeartbeat, BrokerWish, HeartbeatReply, heartbeat};
pub use invariants::BrokenInvariant;
pub use leadership::unclean_elections;
pub use log_dirs::{PlacedReplica, PlacedReplicaError, PlacedReplicasReply, assign_replicas_to_dirs};
pub use min_insync_replicas::MinInsyncError;
pub use own_settings::OWN_TOPIC_SETTINGS;
pub use producer_ids::{PRODUCER_ID_BLOCK, ProducerIdBlock, ProducerIdError, allocate_producer_ids};
pub use reassignments::{
    Reassignment, ReassignmentError, ReassignmentResults, ReplicationFactorChange, alter_reassignments,
};
pub use registration::{
    BrokerRegistration, CONTROLLER_REGISTRATION, ControllerRegistration, DIRECTORY_ASSIGNMENT, KeptLogs,
    register_broker, register_controller,
};
pub use restart::{Concerned, Fetcher, Reason, RestartAnswer, RestartQuestion, can_restart};
pub use scram_credentials::{
    SCRAM_NEEDS, ScramChange, ScramError, ScramResults, ScramWish, alter_scram_credentials,
};
pub use sessions::BrokerSessions;
pub use unregister_controller::{UnregisterControllerError, unregister_controller};
pub use update_features::{
    FeatureUpdate, UpdateFeaturesError, UpgradeType, check_voters_registered, update_features,
};

/// What the node's configuration says about decisions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// `num.partitions`: the partitions of a topic that does not say.
    pub num_partitions: i32,
    /// `default.replication.factor`: the replicas of a topic that does not say.
    pub default_replication_factor: i16,
    /// `min.insync.replicas`, where neither the topic nor the cluster says.
    pub min_insync_replicas: i32,
    /// `unclean.leader.election.enable`, where the topic does not say.
    pub unclean_leader_election: bool,
    /// The most partitions one request may make.
    pub partitions_per_request_max: usize,
    /// `max.partitions`: the most partitions the cluster may have.
    pub partitions_max: usize,
    /// The most partitions that the node can serve with the files it may have open; the log of each is one.
    pub partitions_served_max: usize,
    /// What the node was told, by the names of brokers' keys: what topics and groups go by where nobody says.
    pub given: Arc<BTreeMap<String, String>>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            num_partitions: 1,
            default_replication_factor: 1,
            min_insync_replicas: 1,
            unclean_leader_election: false,
            partitions_per_request_max: 10_000,
            partitions_max: 200_000,
            partitions_served_max: usize::MAX,
            given: Arc::default(),
        }
    }
}

/// What every decision may look at.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// Everything decided so far.
    pub image: &'a Image,
    /// What the configuration says.
    pub settings: &'a Settings,
    /// The offset that the first record of the decision will get.
    pub next_offset: Offset,
}

/// The partitions of the topics for offsets and transactions, when nothing else is configured.
const INTERNAL_PARTITIONS: usize = 100;

impl Context<'_> {
    /// Whether one request may make so many partitions.
    pub(crate) fn check_request_size(&self, partitions: usize) -> Result<(), TopicError> {
        let limit = self.settings.partitions_per_request_max;
        if partitions > limit {
            return Err(TopicError::Limit(format!(
                "Excessively large number of partitions per request: at most {limit} can be created at once."
            )));
        }
        Ok(())
    }

    /// Whether there may be `additional` partitions of a topic, beside `added` ones that this request makes already.
    /// Some of internal topics have a place among the files that are kept for the rest: without them there are no groups.
    pub(crate) fn check_room(&self, topic: &str, added: usize, additional: usize) -> Result<(), TopicError> {
        let present = self.image.topics.partition_count().saturating_add(added);
        let wanted = present.saturating_add(additional);
        // Brokers are taken to have the limit of open files that this node has, and partitions three copies.
        let brokers = self.image.cluster.brokers().count().max(3);
        let served = self.settings.partitions_served_max.saturating_mul(brokers) / 3;
        let limit = self.settings.partitions_max;
        let kept = if is_internal(topic) {
            INTERNAL_PARTITIONS
        } else {
            0
        };
        if wanted > limit {
            return Err(TopicError::Limit(format!(
                "The cluster has {present} partitions, {additional} more would exceed max.partitions={limit}."
            )));
        }
        if wanted > served.saturating_add(kept) {
            return Err(TopicError::Limit(format!(
                "There are {present} partitions, {additional} more would exceed the {served} that the open file limit \
                 allows; raise it (ulimit -n) and restart the node, or lower max.connections."
            )));
        }
        Ok(())
    }
}

/// Records to write, all or none, and what to answer once they are committed.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision<R> {
    /// The records.
    pub records: Vec<MetadataRecord>,
    /// The reply.
    pub reply: R,
}

impl<R> Decision<R> {
    /// Nothing to write.
    pub fn without_records(reply: R) -> Decision<R> {
        Decision {
            records: Vec::new(),
            reply,
        }
    }
}

impl<R, E> Decision<Result<R, E>> {
    /// What was asked for is done, by these records.
    fn granted(records: Vec<MetadataRecord>, reply: R) -> Decision<Result<R, E>> {
        let reply = Ok(reply);
        Decision { records, reply }
    }

    /// It is not, and nothing is written.
    fn refused(error: E) -> Decision<Result<R, E>> {
        Decision::without_records(Err(error))
    }
}

/// Where chance comes from: a seed in a simulation, the system in a node.
pub type Entropy<'a> = &'a mut dyn FnMut() -> u64;

/// Whether a command is to be carried out, or only checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Carried out.
    Commit,
    /// Checked, with the answer it would get.
    ValidateOnly,
}

/// A random id.
fn random_uuid(entropy: Entropy<'_>) -> Uuid {
    loop {
        let (high, low) = (entropy().to_be_bytes(), entropy().to_be_bytes());
        let mut bytes = [0; 16];
        bytes
            .iter_mut()
            .zip(high.into_iter().chain(low))
            .for_each(|(to, from)| *to = from);
        if let Some(id) = Uuid::from_random_bytes(bytes) {
            return id;
        }
    }
}

impl Context<'_> {
    /// A topic's setting: its own, else the cluster's, else none.
    fn topic_setting(&self, topic: &str, key: &str) -> Option<&str> {
        let configs = &self.image.configs;
        let own = configs.topic(topic).get(key);
        own.or_else(|| configs.of(ConfigKind::BROKER, "").get(key))
            .map(|value| value.trim())
    }

    /// What holds for a broker's key where no single broker says otherwise.
    fn of_all_brokers(&self, key: &str) -> Option<String> {
        let set = self.image.configs.of(ConfigKind::BROKER, "").get(key);
        let text = set.map(|value| &**value);
        text.or_else(|| self.settings.given.get(key).map(String::as_str))
            .or_else(|| broker_key(key)?.default)
            .map(str::to_owned)
    }

    /// How many replicas must be in sync for a write to count (rule 36); at most the replicas there are to be. A leader
    /// must reckon by the same image as the state of its partition: two opinions about it lose records.
    pub fn min_insync_replicas(&self, topic: &str, partition: &Partition) -> usize {
        let set = self
            .topic_setting(topic, min_insync_replicas::MIN_INSYNC_REPLICAS)
            .and_then(|text| text.parse().ok());
        usize::try_from(set.unwrap_or(self.settings.min_insync_replicas))
            .unwrap_or(1)
            .clamp(1, partition.replication_factor().max(1))
    }

    /// Apache Kafka's controller goes by what is set for its own node, too.
    fn unclean_leader_election(&self, topic: &str) -> bool {
        const KEY: &str = "unclean.leader.election.enable";
        let configs = &self.image.configs;
        let own = configs.topic(topic).get(KEY);
        let of_node = || {
            let id = self.settings.given.get("node.id")?;
            configs.of(ConfigKind::BROKER, id).get(KEY)
        };
        let set = own.or_else(of_node).map(|text| text.trim());
        let set = set.or_else(|| self.topic_setting(topic, KEY));
        set.map_or(self.settings.unclean_leader_election, |text| {
            text.eq_ignore_ascii_case("true")
        })
    }
}
