//! What must hold of partitions after every decision, whoever took it: looked at in tests, in simulations and by a running
//! controller before it writes.

use std::sync::Arc;

use metadata::image::{Image, LeaderRecovery, Partition, Topic};
use metadata::{ApplyError, Delta, MetadataRecord};
use model::BrokerId;

use crate::Context;
use crate::min_insync_replicas::MIN_INSYNC_REPLICAS;

/// What a decision would break.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BrokenInvariant {
    /// The records contradict the image.
    #[error(transparent)]
    Apply(#[from] ApplyError),
    /// A partition would be in a state that loses records.
    #[error("partition {partition} of {topic}: {what}; it would become {after:?}")]
    Partition {
        /// The topic.
        topic: Arc<str>,
        /// The partition.
        partition: i32,
        /// What is wrong.
        what: &'static str,
        /// The state.
        after: Box<Partition>,
    },
}

impl Context<'_> {
    /// Checks the partitions that the records of one decision touch: the leader is in sync; those in sync and those
    /// eligible are different replicas of the partition, each named once; replicas are eligible only while too few are in
    /// sync for a write to count; a new leader comes from one of the two sets, or is marked as one that recovers. Epochs
    /// rise, the leader's too when a replica is removed.
    pub fn check_records(&self, records: &[MetadataRecord]) -> Result<(), BrokenInvariant> {
        let touches = |record: &MetadataRecord| match record {
            MetadataRecord::Config(setting) => &*setting.name == MIN_INSYNC_REPLICAS,
            MetadataRecord::Partition(_)
            | MetadataRecord::PartitionChange(_)
            | MetadataRecord::ClearElr(_) => true,
            _ => false,
        };
        if !records.iter().any(touches) {
            return Ok(());
        }
        let (mut image, mut delta) = (self.image.clone(), Delta::default());
        let is_transaction = |record: &&MetadataRecord| {
            matches!(
                record,
                MetadataRecord::BeginTransaction(_) | MetadataRecord::EndTransaction(_)
            )
        };
        for record in records.iter().filter(|record| !is_transaction(record)) {
            image.apply(record, &mut delta)?;
        }
        // Another minimum concerns partitions that no record names.
        if records
            .iter()
            .any(|record| touches(record) && matches!(record, MetadataRecord::Config(_)))
        {
            let mut all = image.topics.partitions();
            return all.try_for_each(|(topic, index, after)| {
                self.check_partition(&image, (&**topic, index, &**after))
            });
        }
        for (id, change) in &delta.topics {
            let topic = image.topics.by_id(*id);
            let changed = topic.iter().flat_map(move |topic| {
                let partitions = change.partitions.iter();
                partitions.filter_map(move |index| Some((&***topic, *index, &**topic.partition(*index)?)))
            });
            for partition in changed {
                self.check_partition(&image, partition)?;
            }
        }
        Ok(())
    }

    fn check_partition(
        &self,
        image: &Image,
        (topic, index, after): (&Topic, i32, &Partition),
    ) -> Result<(), BrokenInvariant> {
        let before = self
            .image
            .topics
            .by_id(topic.id)
            .and_then(|topic| topic.partition(index));
        let minimum = Context { image, ..*self }.min_insync_replicas(&topic.name, after);
        let broken = wrong_by_itself(after, minimum).or_else(|| wrong_since(before?, after));
        broken.map_or(Ok(()), |what| {
            Err(BrokenInvariant::Partition {
                topic: topic.name.clone(),
                partition: index,
                what,
                after: Box::new(after.clone()),
            })
        })
    }
}

fn wrong_by_itself(partition: &Partition, minimum: usize) -> Option<&'static str> {
    let (isr, eligible) = (&partition.isr, &partition.eligible_leader_replicas);
    let is_set_of_replicas = |set: &[BrokerId]| {
        let distinct: std::collections::BTreeSet<_> = set.iter().collect();
        distinct.len() == set.len() && set.iter().all(|member| partition.replicas.contains(member))
    };
    if partition.leader.is_some_and(|leader| !isr.contains(&leader)) {
        Some("the leader is not in the ISR")
    } else if !is_set_of_replicas(isr) || !is_set_of_replicas(eligible) {
        Some("the ISR and ELR must contain only distinct replicas")
    } else if !is_set_of_replicas(&partition.adding_replicas)
        || !is_set_of_replicas(&partition.removing_replicas)
    {
        Some("adding and removing replicas must be distinct replicas")
    } else if isr.iter().any(|member| eligible.contains(member)) {
        Some("a replica is in both the ISR and the ELR")
    } else if !eligible.is_empty() && !isr.is_empty() && isr.len() >= minimum {
        Some("the ELR is not empty although the ISR satisfies min.insync.replicas")
    } else if partition.leader_recovery == LeaderRecovery::Recovering && isr.len() > 1 {
        Some("a recovering leader is not the only ISR member")
    } else {
        None
    }
}

fn wrong_since(before: &Partition, after: &Partition) -> Option<&'static str> {
    if before == after {
        return None;
    }
    // The proposal that ends a move may bring into the in-sync set who leads in place of the one that has made it.
    let hands_over = !after.is_moving()
        && before
            .removing_replicas
            .iter()
            .any(|it| Some(*it) == before.leader);
    let could_lead = |leader: &BrokerId| {
        hands_over || before.isr.contains(leader) || before.eligible_leader_replicas.contains(leader)
    };
    let is_removed = |broker: &BrokerId| !after.replicas.contains(broker);
    let is_new = after.leader.is_some() && after.leader != before.leader;
    if after.partition_epoch <= before.partition_epoch || after.leader_epoch < before.leader_epoch {
        Some("the epochs do not increase")
    } else if is_new && after.leader_epoch == before.leader_epoch {
        Some("the leader changed without a new leader epoch")
    } else if after.leader_epoch == before.leader_epoch && before.replicas.iter().any(is_removed) {
        Some("a replica was removed without a new leader epoch")
    } else if is_new
        && after.leader_recovery == LeaderRecovery::Recovered
        && !after.leader.as_ref().is_some_and(could_lead)
    {
        Some("the new leader was in neither the ISR nor the ELR, and is not marked as recovering")
    } else {
        None
    }
}
