//! CreatePartitions: more partitions for a topic, never fewer (KIP-195).

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::image::{Partition, Topic};
use model::BrokerId;

use crate::assignment::{Directories, automatic_partitions, manual_partition, partition_records};
use crate::error::TopicError;
use crate::{Context, Decision, Mode};

/// A topic that somebody wants to have more partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatePartitions {
    /// The topic's name.
    pub name: Arc<str>,
    /// How many partitions it shall have in all.
    pub count: i32,
    /// The brokers of each new partition, when they are not to be chosen here.
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// The answers to a CreatePartitions, one for each topic, in the order of the request.
pub type CreatePartitionsReply = Vec<(Arc<str>, Result<(), TopicError>)>;

/// Decides on more partitions.
pub fn create_partitions(
    context: &Context<'_>,
    topics: &[CreatePartitions],
    mode: Mode,
) -> Decision<CreatePartitionsReply> {
    let mut decision = Decision::without_records(CreatePartitionsReply::new());
    let mut added = 0;
    let mut directories = Directories::new(context);
    let (mut seen, mut twice) = (BTreeSet::new(), BTreeSet::new());
    for topic in topics {
        if !seen.insert(&topic.name) {
            twice.insert(&topic.name);
        }
    }
    for topic in topics.iter().filter(|topic| seen.remove(&topic.name)) {
        let result = if twice.contains(&topic.name) {
            Err(TopicError::Request("Duplicate topic name."))
        } else {
            new_partitions(context, topic, added, &mut directories)
        };
        let result = result.map(|(known, partitions)| {
            added += partitions.len();
            let first = i32::try_from(known.partition_count()).unwrap_or(i32::MAX);
            decision
                .records
                .extend(partition_records(known.id, first, &partitions));
        });
        decision.reply.push((topic.name.clone(), result));
    }
    if mode == Mode::ValidateOnly {
        decision.records.clear();
    }
    decision
}

fn new_partitions<'a>(
    context: &Context<'a>,
    topic: &CreatePartitions,
    added: usize,
    directories: &mut Directories<'_>,
) -> Result<(&'a Topic, Vec<Partition>), TopicError> {
    let known = context
        .image
        .topics
        .by_name(&topic.name)
        .ok_or(TopicError::UnknownName)?;
    let present = known.partition_count();
    let additional = additional(topic, present)?;
    context.check_request_size(added.saturating_add(additional))?;
    context.check_room(&topic.name, added, additional)?;
    let replication_factor = known
        .partitions
        .values()
        .next()
        .map_or(1, |partition| partition.target_replicas().count());
    let Some(assignments) = &topic.assignments else {
        return Ok((
            known,
            automatic_partitions(directories, added, additional, replication_factor)?,
        ));
    };
    if assignments.len() != additional {
        return Err(TopicError::Assignment(format!(
            "Attempted to add {additional} additional partition(s), but only {} assignment(s) were specified.",
            assignments.len()
        )));
    }
    let mut partitions = Vec::new();
    for (index, replicas) in (i32::try_from(present).unwrap_or(i32::MAX)..).zip(assignments) {
        partitions.push(manual_partition(
            directories,
            index,
            replicas,
            Some(replication_factor),
        )?);
    }
    Ok((known, partitions))
}

fn additional(topic: &CreatePartitions, present: usize) -> Result<usize, TopicError> {
    let wanted = usize::try_from(topic.count).unwrap_or(0);
    if wanted == present {
        return Err(TopicError::Partitions(format!(
            "Topic already has {present} partition(s)."
        )));
    }
    wanted.checked_sub(present).ok_or_else(|| {
        TopicError::Partitions(format!(
            "The topic {} currently has {present} partition(s); {} would not be an increase.",
            topic.name, topic.count
        ))
    })
}
