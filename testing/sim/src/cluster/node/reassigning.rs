//! Reassignments at the controller, and the bugs that are planted in its records.

use ::controller::{Context, Decision, Reassignment, ReplicationFactorChange, alter_reassignments};
use metadata::MetadataRecord;
use metadata::image::Partition;
use planted::Plant;

use super::Answer;

/// Begins a move, replaces one, or cancels it.
pub(super) fn reassign(context: &Context<'_>, wanted: Reassignment) -> Decision<Answer> {
    let decided = alter_reassignments(context, &[wanted], ReplicationFactorChange::Allowed);
    Decision {
        reply: Answer::Administered(decided.reply.iter().all(Result::is_ok)),
        records: decided.records,
    }
}

/// Has the partitions that some records change become what a controller with a planted fault makes of them.
pub(super) fn plant_in_records(context: &Context<'_>, records: &mut [MetadataRecord]) {
    let spoil = match () {
        () if Plant::CompleteEarly.is_planted() => complete_early,
        () if Plant::RemovedStaysEligible.is_planted() => keep_eligible,
        _ => return,
    };
    for record in records {
        let MetadataRecord::PartitionChange(change) = &*record else {
            continue;
        };
        let (topic_id, index) = (change.topic_id, change.partition_id);
        let was = context.image.topics.by_id(topic_id);
        let Some(was) = was.and_then(|topic| topic.partition(index)) else {
            continue;
        };
        if let Some(spoiled) = was.changed_by(change).ok().and_then(|now| spoil(was, now)) {
            *record = spoiled.to_record(topic_id, index).into();
        }
    }
}

/// What is added counts as in sync, and the move is over. The leader stays, or the controller's own check would notice.
fn complete_early(_: &Partition, mut now: Partition) -> Option<Partition> {
    let stays = now
        .leader
        .filter(|leader| !now.removing_replicas.contains(leader));
    stays.filter(|_| !now.adding_replicas.is_empty())?;
    now.remove_replicas(&now.removing_replicas.clone());
    let mut added = std::mem::take(&mut now.adding_replicas);
    added.retain(|broker| !now.isr.contains(broker));
    now.isr.extend(added);
    now.eligible_leader_replicas.clear();
    now.leader_epoch.0 += 1;
    Some(now)
}

/// Who was eligible, and is no replica any more, stays so.
fn keep_eligible(was: &Partition, mut now: Partition) -> Option<Partition> {
    let mut eligible = was.eligible_leader_replicas.iter();
    let removed = eligible.find(|broker| !now.replicas.contains(broker))?;
    now.eligible_leader_replicas.push(*removed);
    Some(now)
}
