//! Elections that somebody asks for (KIP-183, KIP-460), and those that bring leaderships back to where they belong.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::{Partition, Topic};
use model::ErrorCode;

use crate::leadership::{Change, Election, Presence};
use crate::{Context, Decision};

/// Which leader is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionType {
    /// The first replica.
    Preferred,
    /// Any, where nobody leads, though records may be lost by that.
    Unclean,
}

/// Why a partition gets no new leader.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ElectionError {
    /// There is no such partition.
    #[error("partition {topic:.249}-{partition} does not exist")]
    Unknown {
        /// The topic.
        topic: Arc<str>,
        /// The partition.
        partition: i32,
    },
    /// It has the leader that is asked for, or has one.
    #[error("leader election is not needed for the partition")]
    NotNeeded,
    /// The first replica is not in sync, or not there.
    #[error("the preferred leader is offline or not in the ISR")]
    PreferredNotAvailable,
    /// No replica is there.
    #[error("all replicas of the partition are offline")]
    NoneAvailable,
}

impl ElectionError {
    /// The code in a response.
    pub fn code(&self) -> ErrorCode {
        match self {
            ElectionError::Unknown { .. } => ErrorCode::UnknownTopicOrPartition,
            ElectionError::NotNeeded => ErrorCode::ElectionNotNeeded,
            ElectionError::PreferredNotAvailable => ErrorCode::PreferredLeaderNotAvailable,
            ElectionError::NoneAvailable => ErrorCode::EligibleLeadersNotAvailable,
        }
    }
}

/// What became of partitions, by topic.
pub type ElectionResults = BTreeMap<Arc<str>, Vec<(i32, Result<(), ElectionError>)>>;

/// Decides on elections: of some partitions; or of all, where those that need none are left out, though not their topics.
pub fn elect_leaders(
    context: &Context<'_>,
    election: ElectionType,
    partitions: Option<&[(Arc<str>, i32)]>,
) -> Decision<ElectionResults> {
    let topics = &context.image.topics;
    let mut records = Vec::new();
    let mut seen = BTreeSet::new();
    let mut elect = |name: &Arc<str>, index: i32| {
        let topic = topics.by_name(name);
        let Some(partition) = topic.and_then(|topic| Some((&**topic, index, &**topic.partition(index)?)))
        else {
            return Err(ElectionError::Unknown {
                topic: name.clone(),
                partition: index,
            });
        };
        if !seen.insert((name.clone(), index)) {
            return Err(ElectionError::NotNeeded);
        }
        records.push(context.elect(election, partition)?);
        Ok(())
    };
    let mut reply = ElectionResults::new();
    match partitions {
        Some(partitions) => {
            for (name, index) in partitions {
                let result = elect(name, *index);
                reply.entry(name.clone()).or_default().push((*index, result));
            }
        }
        None => {
            for (topic, index, _) in topics.partitions() {
                let of_topic = reply.entry(topic.name.clone()).or_default();
                let result = elect(&topic.name, index);
                if result != Err(ElectionError::NotNeeded) {
                    of_topic.push((index, result));
                }
            }
        }
    }
    Decision { records, reply }
}

fn has_preferred_leader(partition: &Partition) -> bool {
    partition.leader.is_some() && partition.leader == partition.replicas.first().copied()
}

impl Context<'_> {
    /// Leaders for partitions that have none and may have one uncleanly, by what their topics say.
    pub(crate) fn lead_uncleanly(&self) -> Vec<MetadataRecord> {
        let leaderless = self.image.topics.partitions().filter(|(topic, _, partition)| {
            partition.leader.is_none() && self.unclean_leader_election(&topic.name)
        });
        leaderless
            .filter_map(|(topic, index, partition)| {
                self.elect(ElectionType::Unclean, (&**topic, index, &**partition))
                    .ok()
            })
            .collect()
    }

    fn elect(
        &self,
        election: ElectionType,
        (topic, index, partition): (&Topic, i32, &Partition),
    ) -> Result<MetadataRecord, ElectionError> {
        let (is_fine, kind, unavailable) = match election {
            ElectionType::Preferred => (
                has_preferred_leader(partition),
                Election::Preferred,
                ElectionError::PreferredNotAvailable,
            ),
            ElectionType::Unclean => (
                partition.leader.is_some(),
                Election::Unclean,
                ElectionError::NoneAvailable,
            ),
        };
        if is_fine {
            return Err(ElectionError::NotNeeded);
        }
        let mut change = Change::new(self, Presence::default(), (topic, index, partition));
        change.election = kind;
        match change.decide() {
            Some(record) if record.leader >= 0 => Ok(record.into()),
            _ => Err(unavailable),
        }
    }
}

/// Decides on partitions that nobody leads, and whose topics allow an unclean election by now: the setting in a controller's
/// file changes without a record. At most `most` change; to be asked again while the reply, how many did, is that many.
pub fn elect_unclean_leaders(context: &Context<'_>, most: usize) -> Decision<usize> {
    let mut records = context.lead_uncleanly();
    records.truncate(most);
    let reply = records.len();
    Decision { records, reply }
}

/// Decides on leaderships that are not where they belong: those whose first replica could lead again go back to it, and
/// what nobody leads is led uncleanly where its topic allows that by now. At most `most` partitions change, so that
/// clients are not all sent elsewhere at once; to be asked again while the reply, how many did, is that many.
pub fn balance_leaders(context: &Context<'_>, most: usize) -> Decision<usize> {
    let partitions = context.image.topics.partitions();
    let records: Vec<MetadataRecord> = partitions
        .filter_map(|(topic, index, partition)| {
            let place = (&**topic, index, &**partition);
            if partition.leader.is_some() {
                return context.elect(ElectionType::Preferred, place).ok();
            }
            let allowed = context.unclean_leader_election(&topic.name);
            allowed
                .then(|| context.elect(ElectionType::Unclean, place).ok())
                .flatten()
        })
        .take(most)
        .collect();
    let count = records.len();
    Decision {
        records,
        reply: count,
    }
}
