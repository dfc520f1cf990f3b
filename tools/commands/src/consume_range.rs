//! The offsets at which `gracchus consume` starts and ends.

use std::collections::BTreeMap;

use client::{Client, Consumer, IsolationLevel, OffsetReset, OffsetSpec};
use gracchus_terminal::times::{self, Moment};
use model::TopicPartition;
use views::partitions::{offset, offsets};

/// Where to begin in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Begin {
    End(OffsetReset),
    Offset(i64),
    /// The last so many records.
    Last(i64),
    /// The first record of at least this time.
    Time(Moment),
}

impl Begin {
    pub(crate) fn parse(text: &str) -> Result<Begin, String> {
        let wrong = || {
            format!(
                "invalid start position `{text}`; expected earliest, latest, an offset, -N, or a time: {}",
                times::EXPECTED
            )
        };
        match (text, text.strip_prefix('-').unwrap_or(text).parse::<i64>()) {
            ("earliest" | "beginning", _) => Ok(Begin::End(OffsetReset::Earliest)),
            ("latest" | "end", _) => Ok(Begin::End(OffsetReset::Latest)),
            (_, Ok(count)) if text.starts_with('-') && count >= 0 => Ok(Begin::Last(count)),
            (_, Ok(offset)) if offset >= 0 => Ok(Begin::Offset(offset)),
            _ => {
                let time = Moment::parse(text.strip_prefix('@').unwrap_or(text));
                time.map(Begin::Time).ok_or_else(wrong)
            }
        }
    }

    pub(crate) async fn seek(
        self,
        client: &Client,
        consumer: &mut Consumer,
        partitions: &[TopicPartition],
    ) -> anyhow::Result<()> {
        let from: BTreeMap<TopicPartition, i64> = match self {
            Begin::End(end) => {
                for partition in partitions {
                    consumer.seek_to(partition, end)?;
                }
                return Ok(());
            }
            Begin::Offset(offset) => {
                let first = consumer.beginning_offsets(partitions).await?;
                // An offset in an open transaction exists, whether or not it may be read yet.
                let end = ends(client, partitions, OffsetSpec::Latest).await?;
                within(offset, &first, &end)?
            }
            Begin::Last(count) => {
                let first = consumer.beginning_offsets(partitions).await?;
                let end = consumer.end_offsets(partitions).await?;
                let from = |(partition, end): (TopicPartition, i64)| {
                    let first = first.get(&partition).copied().unwrap_or(0);
                    (partition, end.saturating_sub(count).max(first))
                };
                end.into_iter().map(from).collect()
            }
            Begin::Time(time) => {
                eprintln!("starting at {}", time.shown());
                for partition in partitions {
                    consumer.seek_to_time(partition, time.0)?;
                }
                return Ok(());
            }
        };
        for (partition, offset) in &from {
            consumer.seek(partition, *offset)?;
        }
        Ok(())
    }
}

/// Takes out the partitions that nobody leads, as long as there are others; each with the reason.
pub(crate) async fn leave_out_offline(
    client: &Client,
    partitions: &mut Vec<TopicPartition>,
) -> anyhow::Result<Vec<String>> {
    let mut found = offsets(client, partitions, OffsetSpec::Latest).await?;
    if found.values().all(Result::is_err) {
        return Ok(Vec::new());
    }
    let mut offline = Vec::new();
    partitions.retain(|partition| match found.remove(partition) {
        Some(Err(error)) => {
            eprintln!("note: skipping {partition}: {error}");
            offline.push(format!("{partition}: {error}"));
            false
        }
        _ => true,
    });
    Ok(offline)
}

/// The same offset in each partition, or what is nearest to it; an error where no partition has come so far.
fn within(
    wanted: i64,
    first: &BTreeMap<TopicPartition, i64>,
    end: &BTreeMap<TopicPartition, i64>,
) -> anyhow::Result<BTreeMap<TopicPartition, i64>> {
    let mut from = BTreeMap::new();
    let mut notes = Vec::new();
    let held = |partition: &TopicPartition, first: i64, end: i64| match end - first {
        ..=0 => format!("{partition} has no records"),
        _ => format!("{partition} has offsets {first} to {}", end - 1),
    };
    for (partition, end) in end {
        let first = first.get(partition).copied().unwrap_or(0);
        let nearest = wanted.clamp(first, first.max(*end));
        if nearest != wanted {
            notes.push(held(partition, first, *end));
        }
        from.insert(partition.clone(), nearest);
    }
    if end.values().all(|end| wanted > *end) {
        let hint = times::hint_for_offset(wanted)
            .map(|hint| format!("; {hint}"))
            .unwrap_or_default();
        anyhow::bail!("offset {wanted} is out of range: {}{hint}", notes.join(", "));
    }
    for note in notes {
        eprintln!("note: {note}; starting at the nearest offset");
    }
    Ok(from)
}

/// An offset of each partition; where there is none at or after a time, the end.
pub(crate) async fn ends(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> anyhow::Result<BTreeMap<TopicPartition, i64>> {
    let found = offsets(client, partitions, spec).await?;
    let latest = offsets(client, partitions, OffsetSpec::Latest).await?;
    let mut ends = BTreeMap::new();
    for (partition, outcome) in found {
        let end = outcome?.offset.or(offset(&latest, &partition));
        ends.insert(partition, end.unwrap_or(0));
    }
    Ok(ends)
}

/// Moves ends back to the last stable offsets, which readers of what is committed do not pass; yields those it has moved.
pub(crate) async fn keep_stable(
    client: &Client,
    ends: &mut BTreeMap<TopicPartition, i64>,
) -> anyhow::Result<Vec<(TopicPartition, i64)>> {
    let wanted = ends
        .keys()
        .map(|partition| (partition.clone(), OffsetSpec::Latest));
    let wanted = wanted.collect();
    let mut moved = Vec::new();
    for (partition, found) in client
        .list_offsets(&wanted, IsolationLevel::ReadCommitted)
        .await?
    {
        if let (Some(stable), Some(end)) = (found?.offset, ends.get_mut(&partition))
            && stable < *end
        {
            *end = stable;
            moved.push((partition, stable));
        }
    }
    Ok(moved)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_to_begin_are_told_apart() {
        assert_eq!(Begin::parse("earliest"), Ok(Begin::End(OffsetReset::Earliest)));
        assert_eq!(Begin::parse("17"), Ok(Begin::Offset(17)));
        assert_eq!(Begin::parse("-5"), Ok(Begin::Last(5)));
        for time in ["@1700000000000", "@1700000000"] {
            assert_eq!(Begin::parse(time), Ok(Begin::Time(Moment(1_700_000_000_000))));
        }
        for time in ["-15m", "14:30", "2026-12-17"] {
            assert!(matches!(Begin::parse(time), Ok(Begin::Time(_))), "{time}");
        }
        for bad in ["", "soon", "@soon", "-x", "--5", "1.5"] {
            assert!(
                Begin::parse(bad).unwrap_err().contains("invalid start position"),
                "{bad}"
            );
        }
    }

    #[test]
    fn an_offset_that_no_partition_has_reached_is_refused() {
        let of = |offsets: [i64; 2]| -> BTreeMap<TopicPartition, i64> {
            let partitions = (0..).map(|partition| TopicPartition::new("t", partition));
            partitions.zip(offsets).collect()
        };
        let (first, end) = (of([0, 8]), of([5, 20]));
        assert_eq!(within(3, &first, &end).unwrap(), of([3, 8]));
        assert_eq!(within(9, &first, &end).unwrap(), of([5, 9]));
        assert_eq!(within(20, &first, &end).unwrap(), of([5, 20]));
        let error = within(21, &first, &end).unwrap_err().to_string();
        assert_eq!(
            error,
            "offset 21 is out of range: t-0 has offsets 0 to 4, t-1 has offsets 8 to 19"
        );
    }
}
