//! Replicas that say where they lie (KIP-858). That a directory has failed is said by a heartbeat.

use std::collections::BTreeMap;

use metadata::MetadataRecord;
use metadata::image::{Broker, DIRECTORY_LOST, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, Partition, Topic};
use model::{BrokerEpoch, BrokerId, ErrorCode, Uuid};

use crate::brokers::BrokerError;
use crate::leadership::{Change, Presence};
use crate::{Context, Decision};

/// A replica and the directory of its broker that it lies in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlacedReplica {
    /// The directory.
    pub directory: Uuid,
    /// The topic.
    pub topic_id: Uuid,
    /// The partition.
    pub partition: i32,
    /// The recorded directory is the target of a move, and the broker has served the same log since it reported that.
    pub is_moved_log: bool,
}

/// Why the place of a replica is not noted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlacedReplicaError {
    /// There is no such topic.
    #[error("unknown topic id")]
    UnknownTopic,
    /// The topic has no such partition.
    #[error("unknown partition")]
    UnknownPartition,
    /// The broker is none of its replicas.
    #[error("the broker is not a replica of this partition")]
    NoReplica,
}

impl PlacedReplicaError {
    /// The code in a response.
    pub fn code(self) -> ErrorCode {
        match self {
            PlacedReplicaError::UnknownTopic => ErrorCode::UnknownTopicId,
            PlacedReplicaError::UnknownPartition => ErrorCode::UnknownTopicOrPartition,
            PlacedReplicaError::NoReplica => ErrorCode::NotLeaderOrFollower,
        }
    }
}

/// The outcome for each replica, in the order of the request.
pub type PlacedReplicasReply = Vec<Result<(), PlacedReplicaError>>;

/// Decides on what a broker says of where its replicas lie.
pub fn assign_replicas_to_dirs(
    context: &Context<'_>,
    id: BrokerId,
    epoch: BrokerEpoch,
    replicas: &[PlacedReplica],
) -> Decision<Result<PlacedReplicasReply, BrokerError>> {
    let broker = match context.registered(id, epoch) {
        Ok(broker) => broker,
        Err(error) => return Decision::refused(error),
    };
    // A replica that is named twice lies where it was named last.
    let mut places = BTreeMap::new();
    let reply = replicas
        .iter()
        .map(|replica| -> Result<(), PlacedReplicaError> {
            let topic = context.image.topics.by_id(replica.topic_id);
            let topic = topic.ok_or(PlacedReplicaError::UnknownTopic)?;
            let partition = topic.partition(replica.partition);
            let partition = partition.ok_or(PlacedReplicaError::UnknownPartition)?;
            if !partition.replicas.contains(&id) {
                return Err(PlacedReplicaError::NoReplica);
            }
            let place = (&**topic, replica.partition, &**partition);
            places.insert((replica.topic_id, replica.partition), (place, replica));
            Ok(())
        })
        .collect();
    let changes = places
        .into_values()
        .filter_map(|(partition, replica)| context.place(broker, partition, replica));
    Decision::granted(changes.collect(), reply)
}

impl Context<'_> {
    fn place(
        &self,
        broker: &Broker,
        (topic, index, partition): (&Topic, i32, &Partition),
        replica: &PlacedReplica,
    ) -> Option<MetadataRecord> {
        let directory = replica.directory;
        let before = partition.directory_of(broker.id)?;
        // A registration from before KIP-858 lists no directories, and none of them has failed.
        let is_online = directory != DIRECTORY_LOST
            && (broker.log_dirs.is_empty() || broker.log_dirs.contains(&directory));
        if is_online && !self.names_directories() {
            return None;
        }
        // A replica that is lost is made anew from a leader. Where no other could be that, its place stays known: it may work
        // again there.
        let takes_over =
            |other: &BrokerId| *other != broker.id && Presence::default().has(self, partition, *other);
        if directory == DIRECTORY_LOST && !partition.isr.iter().any(takes_over) {
            return None;
        }
        // A replica that leaves a failed directory was rebuilt and lacks what made it eligible, unless it never got there.
        let is_same_replica = before == directory
            || replica.is_moved_log
            || matches!(before, DIRECTORY_MIGRATING | DIRECTORY_UNASSIGNED)
            || broker.log_dirs.contains(&before);
        let mut change = Change::new(self, Presence::default(), (topic, index, partition));
        change.doubtful = (!is_same_replica).then_some(broker.id);
        let held = change.target.replicas.iter().zip(&mut change.target.directories);
        for (_, place) in held.filter(|(replica, _)| **replica == broker.id) {
            *place = directory;
        }
        if !is_online {
            change.target.isr.retain(|member| *member != broker.id);
        }
        change.decide().map(MetadataRecord::from)
    }
}
