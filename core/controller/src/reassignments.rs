//! Partitions move to other brokers, or get more or fewer replicas (KIP-455, KIP-860).
//!
//! A move begins with the old and the new replicas side by side, and notes which are added and which are to go. It ends in
//! whichever decision finds the added ones in sync: that is `leadership`'s.
//!
//! Where we differ from Apache Kafka: a move that replaces another goes out from the replicas that there were before both,
//! so that cancelling it leads back to those; a partition is named once in a request.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::{Partition, Topic};
use model::{BrokerId, ErrorCode};
use wire::internal::metadata_log::PartitionChangeRecord;

use crate::assignment::{Directories, check_manual, check_not_cordoned};
use crate::error::TopicError;
use crate::leadership::{Change, Presence};
use crate::{Context, Decision};

/// Where somebody wants a partition to lie.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// The topic.
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// Its brokers, the preferred leader first; `None` cancels the move that is under way.
    pub replicas: Option<Vec<BrokerId>>,
}

/// Whether a move may change how many replicas a partition has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicationFactorChange {
    /// It may.
    Allowed,
    /// One that would is refused.
    Refused,
}

/// Why a move is not begun, or not cancelled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReassignmentError {
    /// There is no such topic.
    #[error("Unable to find a topic named {0:.249}.")]
    UnknownTopic(Arc<str>),
    /// The topic has no such partition.
    #[error("Unable to find partition {0}:{1}.")]
    UnknownPartition(Arc<str>, i32),
    /// The request contradicts itself.
    #[error("The request names this partition more than once.")]
    Twice,
    /// These brokers cannot hold a partition.
    #[error(transparent)]
    Replicas(#[from] TopicError),
    /// The request forbids that.
    #[error("The replication factor is changed from {from} to {to}")]
    ReplicationFactor {
        /// How many replicas it has, or is on its way to.
        from: usize,
        /// How many are asked for.
        to: usize,
    },
    /// There is nothing to cancel.
    #[error("No partition reassignment is in progress.")]
    NotMoving,
    /// The replicas that would stay may lack what was acknowledged.
    #[error(
        "Unable to revert partition assignment for {0}:{1} because it would require an unclean leader election. Start \
         one of the original replicas and wait until it is in the ISR."
    )]
    Unclean(Arc<str>, i32),
}

impl ReassignmentError {
    /// The code in a response.
    pub fn code(&self) -> ErrorCode {
        match self {
            ReassignmentError::UnknownTopic(_) | ReassignmentError::UnknownPartition(..) => {
                ErrorCode::UnknownTopicOrPartition
            }
            ReassignmentError::Twice => ErrorCode::InvalidRequest,
            ReassignmentError::Replicas(error) => error.code(),
            ReassignmentError::ReplicationFactor { .. } => ErrorCode::InvalidReplicationFactor,
            ReassignmentError::NotMoving => ErrorCode::NoReassignmentInProgress,
            ReassignmentError::Unclean(..) => ErrorCode::InvalidReplicaAssignment,
        }
    }
}

/// The outcome for each partition, in the order of the request.
pub type ReassignmentResults = Vec<Result<(), ReassignmentError>>;

/// Decides on moves, each by itself: begins them, replaces those under way, or cancels. One that copies nothing, such as
/// another order of the same replicas, is over with its record.
pub fn alter_reassignments(
    context: &Context<'_>,
    wanted: &[Reassignment],
    factor: ReplicationFactorChange,
) -> Decision<ReassignmentResults> {
    let mut directories = Directories::new(context);
    let mut records = Vec::new();
    let mut seen = BTreeSet::new();
    let mut decide = |wanted: &Reassignment| {
        let (name, index) = (&wanted.topic, wanted.partition);
        let topic = context.image.topics.by_name(name);
        let topic = topic.ok_or_else(|| ReassignmentError::UnknownTopic(name.clone()))?;
        let partition = topic.partition(index);
        let partition = partition.ok_or_else(|| ReassignmentError::UnknownPartition(name.clone(), index))?;
        if !seen.insert((topic.id, index)) {
            return Err(ReassignmentError::Twice);
        }
        let place = (&**topic, index, &**partition);
        let record = match &wanted.replicas {
            Some(replicas) => {
                check_manual(&context.image.cluster, replicas, None)?;
                check_cordons(context, partition, replicas)?;
                check_factor(partition, replicas, factor)?;
                context.begin_move(place, replicas, &mut directories)
            }
            None => context.cancel_move(place)?,
        };
        records.extend(record.map(MetadataRecord::from));
        Ok(())
    };
    let reply = wanted.iter().map(&mut decide).collect();
    Decision { records, reply }
}

/// A broker whose directories are all cordoned gets no replica. It may keep one, but is not left with the only ones.
fn check_cordons(
    context: &Context<'_>,
    partition: &Partition,
    wanted: &[BrokerId],
) -> Result<(), TopicError> {
    let check = |brokers: &[BrokerId]| check_not_cordoned(&context.image.cluster, brokers);
    let mut judged = wanted.to_vec();
    if wanted.len() >= partition.replicas.len() || wanted.iter().any(|it| check(&[*it]).is_ok()) {
        judged.retain(|broker| !partition.replicas.contains(broker));
    }
    check(&judged)
}

fn check_factor(
    partition: &Partition,
    replicas: &[BrokerId],
    factor: ReplicationFactorChange,
) -> Result<(), ReassignmentError> {
    let (from, to) = (partition.target_replicas().count(), replicas.len());
    match factor {
        ReplicationFactorChange::Refused if from != to => {
            Err(ReassignmentError::ReplicationFactor { from, to })
        }
        _ => Ok(()),
    }
}

impl Context<'_> {
    fn begin_move(
        &self,
        (topic, index, was): (&Topic, i32, &Partition),
        wanted: &[BrokerId],
        directories: &mut Directories<'_>,
    ) -> Option<PartitionChangeRecord> {
        let mut change = Change::new(self, Presence::default(), (topic, index, was));
        let given_up = self.given_up(topic, was, wanted);
        let target = &mut change.target;
        target.remove_replicas(&given_up);
        let is_new =
            |broker: &BrokerId| was.adding_replicas.contains(broker) || !was.replicas.contains(broker);
        target.adding_replicas = sorted(wanted.iter().copied().filter(is_new));
        let held = target.replicas.iter().copied();
        target.removing_replicas = sorted(held.filter(|broker| !wanted.contains(broker)));
        target.replicas = [wanted, &target.removing_replicas].concat();
        let directory = |broker: &BrokerId| {
            was.directory_of(*broker)
                .unwrap_or_else(|| directories.choose(*broker))
        };
        target.directories = target.replicas.iter().map(directory).collect();
        change.decide()
    }

    /// What the move before has added, and this one does not want: it goes at once. Those that have the records stay until
    /// this one ends where too few others do.
    fn given_up(&self, topic: &Topic, partition: &Partition, wanted: &[BrokerId]) -> Vec<BrokerId> {
        let mut unwanted = partition.adding_replicas.clone();
        unwanted.retain(|broker| !wanted.contains(broker));
        let others = partition.isr.iter().filter(|member| !unwanted.contains(member));
        if others.count() < self.min_insync_replicas(&topic.name, partition) {
            unwanted.retain(|broker| {
                let sets = [
                    &partition.isr,
                    &partition.eligible_leader_replicas,
                    &partition.last_known_elr,
                ];
                !sets.iter().any(|set| set.contains(broker))
            });
        }
        unwanted
    }

    /// Takes back what a move has added. Where only that is known to have all records, the topic has to allow their loss,
    /// and somebody has to be there to lead.
    fn cancel_move(
        &self,
        (topic, index, was): (&Topic, i32, &Partition),
    ) -> Result<Option<PartitionChangeRecord>, ReassignmentError> {
        if !was.is_moving() {
            return Err(ReassignmentError::NotMoving);
        }
        let mut change = Change::new(self, Presence::default(), (topic, index, was));
        let target = &mut change.target;
        target.remove_replicas(&was.adding_replicas);
        target.removing_replicas.clear();
        let is_clean = was.adding_replicas.is_empty()
            || !target.isr.is_empty()
            || (was.isr.is_empty() && !target.eligible_leader_replicas.is_empty());
        let is_there = |broker: &BrokerId| Presence::default().has(self, was, *broker);
        let may_lose = || self.unclean_leader_election(&topic.name) && target.replicas.iter().any(is_there);
        if is_clean || may_lose() {
            Ok(change.decide())
        } else {
            Err(ReassignmentError::Unclean(topic.name.clone(), index))
        }
    }
}

fn sorted(brokers: impl Iterator<Item = BrokerId>) -> Vec<BrokerId> {
    brokers.collect::<BTreeSet<_>>().into_iter().collect()
}
