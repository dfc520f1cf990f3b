//! Moving a group to other offsets: which partitions, to where, within what there is.

use std::collections::BTreeMap;

use client::{Client, ClientError, CommittedOffset, FoundOffset, OffsetSpec};
use model::TopicPartition;

use super::share::{self, Keeping};
use super::streams;
use crate::asking::{about, refusal};
use crate::{OffsetMove, partitions};

/// Where to move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    Earliest,
    Latest,
    /// Where the group is; where it has no offset, to the end.
    Current,
    Offset(i64),
    /// So many records on, or back.
    Shift(i64),
    /// To the first record of at least this time, in milliseconds since 1970.
    Time(i64),
    /// Each partition to its own offset.
    Each(BTreeMap<TopicPartition, i64>),
}

/// What is to be set, and what was adjusted on the way.
#[derive(Debug, Default)]
pub struct Plan {
    pub offsets: BTreeMap<TopicPartition, i64>,
    /// Where the group is.
    pub before: BTreeMap<TopicPartition, i64>,
    /// The end of each partition.
    pub ends: BTreeMap<TopicPartition, i64>,
    pub notes: Vec<String>,
    /// Whether an offset outside of its partition was asked for.
    pub is_adjusted: bool,
    /// Why this time can hardly be meant: it lies before or behind all records.
    pub doubt: Option<String>,
}

/// What a reset of a group would do: in the partitions that are named, or in all that it reads.
pub async fn of_group(
    client: &Client,
    group: &str,
    keeping: Keeping,
    named: Vec<TopicPartition>,
    target: &Target,
) -> Result<Plan, ClientError> {
    let (known, committed) = keeping.offsets(client, group).await?;
    let streams = streams::find(client, group).await?;
    let partitions = match &streams {
        _ if !named.is_empty() => named,
        Some(streams) if !streams.subtopologies.is_empty() => streams::sources(client, streams).await?,
        _ => {
            let others = partitions::others(client, &known).await?;
            known.into_iter().chain(others).collect()
        }
    };
    if partitions.is_empty() {
        return Err(refusal(format!(
            "group {group} has no committed offsets; specify the topics with --topic"
        )));
    }
    let mut plan = plan(client, &partitions, &committed, target).await?;
    if let Some(streams) = &streams {
        plan.notes.extend(streams::notes_on_moving(streams, &partitions));
    }
    if keeping == Keeping::Shared {
        share::note_repeats(client, group, &mut plan).await?;
    }
    Ok(plan)
}

impl Plan {
    /// Each partition before and after.
    pub fn moves(&self) -> Vec<OffsetMove> {
        let view = |(partition, offset): (&TopicPartition, &i64)| {
            let (before, end) = (self.before.get(partition).copied(), self.ends.get(partition));
            OffsetMove {
                topic: partition.topic.to_string(),
                partition: partition.partition,
                before,
                offset: *offset,
                lag_before: end.zip(before).map(|(end, before)| end.saturating_sub(before)),
                lag: end.map(|end| end - offset),
            }
        };
        self.offsets.iter().map(view).collect()
    }
}

/// The offset each partition would be moved to, never outside of what the partition has.
pub async fn plan(
    client: &Client,
    partitions: &[TopicPartition],
    committed: &BTreeMap<TopicPartition, CommittedOffset>,
    target: &Target,
) -> Result<Plan, ClientError> {
    let earliest = find(client, partitions, OffsetSpec::Earliest).await?;
    let latest = find(client, partitions, OffsetSpec::Latest).await?;
    let by_time = match target {
        Target::Time(time) => look_up(client, partitions, OffsetSpec::Timestamp(*time)).await?,
        _ => BTreeMap::new(),
    };
    let mut plan = Plan::default();
    if let Target::Time(time) = target {
        let with_records = earliest
            .iter()
            .filter(|(partition, first)| latest.get(partition) > Some(first));
        let found = with_records.filter_map(|(partition, first)| Some((*first, *by_time.get(partition)?)));
        plan.doubt = doubt(*time, &Vec::from_iter(found));
    }
    for partition in partitions {
        let first = earliest.get(partition).copied().unwrap_or(0);
        let end = latest.get(partition).copied().unwrap_or(first);
        let current = committed.get(partition).map(|committed| committed.offset);
        let wanted = match target {
            Target::Earliest => first,
            Target::Latest => end,
            Target::Current => current.unwrap_or(end),
            Target::Offset(offset) => *offset,
            Target::Shift(by) => {
                let Some(current) = current else {
                    plan.notes
                        .push(format!("{partition} has no committed offset to shift"));
                    continue;
                };
                current.saturating_add(*by)
            }
            Target::Time(_) => by_time
                .get(partition)
                .and_then(|found| found.offset)
                .unwrap_or(end),
            Target::Each(offsets) => offsets.get(partition).copied().unwrap_or(end),
        };
        let adjustment = adjustment(partition, wanted, first, end);
        // Where there are no records, every offset means the same.
        plan.is_adjusted |= adjustment.is_some() && first < end;
        plan.notes.extend(adjustment);
        plan.offsets
            .insert(partition.clone(), wanted.clamp(first, end.max(first)));
    }
    plan.before = committed
        .iter()
        .map(|(it, committed)| (it.clone(), committed.offset))
        .collect();
    plan.ends = latest;
    Ok(plan)
}

fn adjustment(partition: &TopicPartition, wanted: i64, first: i64, end: i64) -> Option<String> {
    let (than, bound) = if wanted > end {
        ("higher than latest", end)
    } else if wanted < first {
        ("lower than earliest", first)
    } else {
        return None;
    };
    Some(format!(
        "New offset ({wanted}) is {than} offset for topic partition {partition}. Value will be set to {bound}"
    ))
}

/// Why a time can hardly be meant, from the first offset of each partition and the one found for the time.
fn doubt(time: i64, found: &[(i64, FoundOffset)]) -> Option<String> {
    let is_before =
        |(first, found): &(i64, FoundOffset)| found.offset == Some(*first) && found.timestamp > time;
    let what = if found.is_empty() {
        return None;
    } else if found.iter().all(|(_, found)| found.offset.is_none()) {
        "the timestamp is after the last record, so the group would skip all records"
    } else if found.iter().all(is_before) {
        "the timestamp is before the first record, so the group would consume all records again"
    } else {
        return None;
    };
    Some(what.to_owned())
}

async fn find(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
    let found = look_up(client, partitions, spec).await?.into_iter();
    Ok(found
        .filter_map(|(partition, found)| Some((partition, found.offset?)))
        .collect())
}

async fn look_up(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> Result<BTreeMap<TopicPartition, FoundOffset>, ClientError> {
    let found = partitions::offsets(client, partitions, spec).await?;
    let mut offsets = BTreeMap::new();
    for (partition, outcome) in found {
        let found = outcome.map_err(|error| about(&partition, error))?;
        offsets.insert(partition, found);
    }
    Ok(offsets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_outside_of_all_records_is_doubted() {
        let found = |offset, timestamp| FoundOffset {
            offset,
            timestamp,
            leader_epoch: -1,
        };
        let doubt = |found: &[(i64, FoundOffset)]| doubt(1000, found);
        assert_eq!(doubt(&[]), None);
        assert_eq!(doubt(&[(0, found(Some(0), 1000))]), None);
        assert_eq!(
            doubt(&[(0, found(Some(0), 1001)), (0, found(Some(3), 1001))]),
            None
        );
        assert!(
            doubt(&[(0, found(Some(0), 1001)), (5, found(Some(5), 2000))])
                .unwrap()
                .contains("again")
        );
        assert_eq!(doubt(&[(0, found(None, -1)), (0, found(Some(3), 1001))]), None);
        assert!(doubt(&[(0, found(None, -1))]).unwrap().contains("skip all"));
    }

    #[test]
    fn an_offset_outside_of_the_partition_is_noted() {
        let partition = TopicPartition::new("t", 0);
        assert_eq!(adjustment(&partition, 5, 0, 9), None);
        assert!(adjustment(&partition, 10, 0, 9).unwrap().ends_with("set to 9"));
        assert!(
            adjustment(&partition, -1, 2, 9)
                .unwrap()
                .contains("lower than earliest")
        );
    }
}
