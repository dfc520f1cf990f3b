//! Moving a group to other offsets: which partitions, to where, within what there is.

use std::collections::BTreeMap;

use anyhow::Context as _;
use client::{Client, CommittedOffset, FoundOffset, OffsetSpec, WhenMissing};
use model::TopicPartition;

use crate::failure::Usage;
use crate::times::{self, Moment};

/// Where to move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Earliest,
    Latest,
    /// Where the group is; where it has no offset, to the end.
    Current,
    Offset(i64),
    /// So many records on, or back.
    Shift(i64),
    /// To the first record of at least this time.
    Time(Moment),
    /// Each partition to its own offset.
    Each(BTreeMap<TopicPartition, i64>),
}

impl Target {
    /// Reads `earliest`, `latest`, an offset, `+N`, `-N`, or a time; a number behind `@` is one.
    pub(crate) fn parse(text: &str) -> Result<Target, String> {
        let wrong = || {
            format!(
                "`{text}` is no place to move to; expected earliest, latest, an offset, +N, -N, or a time: {}",
                times::EXPECTED
            )
        };
        let offset = text.parse::<i64>().ok();
        match (text, text.split_at_checked(1), offset) {
            ("earliest", _, _) => Ok(Target::Earliest),
            ("latest", _, _) => Ok(Target::Latest),
            (_, Some(("+" | "-", _)), Some(by)) => Ok(Target::Shift(by)),
            (_, _, Some(offset)) => Ok(Target::Offset(offset)),
            _ => {
                let time = Moment::parse(text.strip_prefix('@').unwrap_or(text));
                time.map(Target::Time).ok_or_else(wrong)
            }
        }
    }
}

/// What is to be set, and what was adjusted on the way.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub(crate) offsets: BTreeMap<TopicPartition, i64>,
    /// The end of each partition.
    pub(crate) ends: BTreeMap<TopicPartition, i64>,
    pub(crate) notes: Vec<String>,
    /// Whether an offset outside of its partition was asked for.
    pub(crate) is_adjusted: bool,
    /// Why this time can hardly be meant: it lies before or behind all records.
    pub(crate) doubt: Option<String>,
}

/// The partitions that `TOPIC` or `TOPIC:0,1` name.
pub(crate) async fn scope(client: &Client, topics: &[String]) -> anyhow::Result<Vec<TopicPartition>> {
    let mut partitions = Vec::new();
    for text in topics {
        let (name, indexes) = match text.split_once(':') {
            Some((name, indexes)) => (name, Some(indexes)),
            None => (text.as_str(), None),
        };
        let topic = client.topic(name, WhenMissing::Fail).await?;
        let Some(indexes) = indexes else {
            let all = topic.partitions.iter();
            partitions.extend(all.map(|partition| TopicPartition::new(topic.name.clone(), partition.index)));
            continue;
        };
        for index in indexes.split(',') {
            let index: i32 = index
                .trim()
                .parse()
                .map_err(|_| Usage(format!("`{index}` is no partition")))?;
            partitions.push(TopicPartition::new(topic.name.clone(), index));
        }
    }
    Ok(partitions)
}

/// The offset each partition would be moved to, never outside of what the partition has.
pub(crate) async fn plan(
    client: &Client,
    partitions: &[TopicPartition],
    committed: &BTreeMap<TopicPartition, CommittedOffset>,
    target: &Target,
) -> anyhow::Result<Plan> {
    let earliest = find(client, partitions, OffsetSpec::Earliest).await?;
    let latest = find(client, partitions, OffsetSpec::Latest).await?;
    let by_time = match target {
        Target::Time(time) => look_up(client, partitions, OffsetSpec::Timestamp(time.0)).await?,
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
                    plan.notes.push(format!("{partition} has no offset to shift"));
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
    if let Target::Offset(offset) = target
        && latest.values().all(|end| offset > end)
    {
        plan.notes.extend(times::hint_for_offset(*offset));
    }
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
fn doubt(time: Moment, found: &[(i64, FoundOffset)]) -> Option<String> {
    let is_before =
        |(first, found): &(i64, FoundOffset)| found.offset == Some(*first) && found.timestamp > time.0;
    let what = if found.is_empty() {
        return None;
    } else if found.iter().all(|(_, found)| found.offset.is_none()) {
        "no record is that late, so that it would skip all there are"
    } else if found.iter().all(is_before) {
        "all records are later, so that it would read every one again"
    } else {
        return None;
    };
    Some(what.to_owned())
}

async fn find(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> anyhow::Result<BTreeMap<TopicPartition, i64>> {
    let found = look_up(client, partitions, spec).await?.into_iter();
    Ok(found
        .filter_map(|(partition, found)| Some((partition, found.offset?)))
        .collect())
}

async fn look_up(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> anyhow::Result<BTreeMap<TopicPartition, FoundOffset>> {
    let found = super::partitions::offsets(client, partitions, spec).await?;
    let mut offsets = BTreeMap::new();
    for (partition, outcome) in found {
        let found = outcome.with_context(|| partition.to_string())?;
        offsets.insert(partition, found);
    }
    Ok(offsets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_to_move_to_are_told_apart() {
        assert_eq!(Target::parse("earliest"), Ok(Target::Earliest));
        assert_eq!(Target::parse("7"), Ok(Target::Offset(7)));
        assert_eq!(Target::parse("+7"), Ok(Target::Shift(7)));
        assert_eq!(Target::parse("-7"), Ok(Target::Shift(-7)));
        assert_eq!(
            Target::parse("@1781788200"),
            Ok(Target::Time(Moment(1_781_788_200_000)))
        );
        assert_eq!(
            Target::parse("@1781788200123"),
            Ok(Target::Time(Moment(1_781_788_200_123)))
        );
        for time in ["-15m", "14:30", "2026-12-17T14:30Z"] {
            assert!(matches!(Target::parse(time), Ok(Target::Time(_))), "{time}");
        }
        assert!(Target::parse("start").unwrap_err().contains("expected earliest"));
    }

    #[test]
    fn a_time_outside_of_all_records_is_doubted() {
        let found = |offset, timestamp| FoundOffset {
            offset,
            timestamp,
            leader_epoch: -1,
        };
        let doubt = |found: &[(i64, FoundOffset)]| doubt(Moment(1000), found);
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
