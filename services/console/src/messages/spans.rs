//! Ranges of offsets: found by offset or time, written as a cursor, and cut where so many offsets are older than the rest.
//!
//! All partitions of a topic have one order: by the largest timestamp up to a record, then by partition, then by offset.
//! That is the order in which brokers find offsets by time, so any place in it is found without reading a record.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, FoundOffset, IsolationLevel, OffsetSpec, TopicPartition, WhenMissing};
use web::Refusal;

use super::types::{Order, Span};

/// No offset is larger, so that those of all partitions add up without overflow.
const OFFSET_MOST: i64 = 1 << 53;

/// One end of a range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Bound {
    /// That of the partition.
    #[default]
    Open,
    /// An offset.
    Offset(i64),
    /// The first record of at least this time, in milliseconds.
    Time(i64),
}

/// What there is now of some partitions (of all, if none is named), from one bound up to but without the other.
pub async fn spans(
    client: &Client,
    topic: &str,
    partitions: &[i32],
    (from, to): (Bound, Bound),
    isolation: IsolationLevel,
) -> Result<Vec<Span>, Refusal> {
    let known = client.topic(topic, WhenMissing::Fail).await?;
    if let Some(stranger) = partitions.iter().find(|it| known.partition(**it).is_none()) {
        let message = format!(
            "partition {stranger} does not exist; the topic's partition count is {}",
            known.partitions.len()
        );
        return Err(Refusal::bad_request(message));
    }
    let chosen: BTreeSet<i32> = match partitions {
        [] => known.partitions.iter().map(|it| it.index).collect(),
        some => some.iter().copied().collect(),
    };
    let log = Log {
        client,
        topic,
        isolation,
    };
    let ask = |spec| log.offsets(chosen.iter().copied().collect(), spec);
    let (firsts, ends) = (ask(OffsetSpec::Earliest).await?, ask(OffsetSpec::Latest).await?);
    let mut spans: Vec<Span> = Vec::new();
    for (partition, (first, end)) in chosen.iter().zip(firsts.iter().zip(ends)) {
        let to = end.offset.unwrap_or(0).min(OFFSET_MOST);
        spans.push(Span {
            partition: *partition,
            from: first.offset.unwrap_or(0).min(to),
            to,
        });
    }
    for (bound, is_lower) in [(from, true), (to, false)] {
        let offsets = match bound {
            Bound::Open => continue,
            Bound::Offset(offset) => vec![Some(offset); spans.len()],
            Bound::Time(time) => ask(OffsetSpec::Timestamp(time.max(0)))
                .await?
                .iter()
                .map(|it| it.offset)
                .collect(),
        };
        for (span, offset) in spans.iter_mut().zip(offsets) {
            let offset = offset.unwrap_or(span.to).clamp(span.from, span.to);
            *(if is_lower { &mut span.from } else { &mut span.to }) = offset;
        }
    }
    Ok(spans)
}

impl Span {
    /// How many offsets it has; a record need not be at each.
    pub fn size(&self) -> i64 {
        self.to.saturating_sub(self.from).max(0)
    }
}

pub(super) fn total(spans: &[Span]) -> i64 {
    spans.iter().fold(0, |sum, it| sum.saturating_add(it.size()))
}

pub(super) fn to_cursor(spans: &[Span]) -> String {
    let spans = spans.iter().filter(|it| it.size() > 0);
    spans
        .map(|it| format!("{}:{}-{}", it.partition, it.from, it.to))
        .collect::<Vec<_>>()
        .join(",")
}

pub(super) fn from_cursor(cursor: &str) -> Option<Vec<Span>> {
    let spans = cursor.split_terminator(',').map(|text| {
        let (partition, offsets) = text.split_once(':')?;
        let (from, to) = offsets.split_once('-')?;
        Some(Span {
            partition: partition.parse().ok()?,
            from: from.parse().ok()?,
            to: to.parse().ok()?,
        })
    });
    spans.collect::<Option<Vec<_>>>().filter(|it| are_sound(it))
}

/// Whether spans from outside are in order, one a partition, and possible.
pub(super) fn are_sound(spans: &[Span]) -> bool {
    let is_possible =
        |it: &Span| it.partition >= 0 && 0 <= it.from && it.from <= it.to && it.to <= OFFSET_MOST;
    spans.iter().all(is_possible)
        && spans.is_sorted_by(|a, b| a.partition < b.partition)
        && total(spans) < i64::MAX
}

/// Whom to ask for offsets, and of what.
#[derive(Clone, Copy)]
pub(super) struct Log<'a> {
    pub(super) client: &'a Client,
    pub(super) topic: &'a str,
    pub(super) isolation: IsolationLevel,
}

impl Log<'_> {
    pub(super) async fn offsets(
        self,
        partitions: Vec<i32>,
        spec: OffsetSpec,
    ) -> Result<Vec<FoundOffset>, Refusal> {
        let topic = self.client.topic(self.topic, WhenMissing::Fail).await?;
        let key = |partition: &i32| TopicPartition::new(topic.name.clone(), *partition);
        if let Some(stranger) = partitions.iter().find(|it| topic.partition(**it).is_none()) {
            return Err(Refusal::not_found(format!("partition {stranger} does not exist")));
        }
        let wanted: BTreeMap<_, _> = partitions.iter().map(|it| (key(it), spec)).collect();
        let found = self.client.list_offsets(&wanted, self.isolation).await?;
        let offsets = partitions
            .iter()
            .map(|partition| match found.get(&key(partition)) {
                Some(Ok(offset)) => Ok(*offset),
                Some(Err(error)) if error.is_denial() => Err(Refusal::forbidden(error.to_string())),
                other => {
                    let why = other
                        .and_then(|it| it.as_ref().err())
                        .map(ToString::to_string)
                        .unwrap_or_default();
                    let message = format!("partition {partition} is unavailable; select the others. {why}");
                    Err(Refusal::unavailable(message))
                }
            });
        offsets.collect()
    }

    /// The first `count` offsets in an order, and the rest.
    pub(super) async fn split(
        self,
        spans: &[Span],
        order: Order,
        count: i64,
    ) -> Result<[Vec<Span>; 2], Refusal> {
        let count = count.clamp(0, total(spans));
        let older = if order == Order::Oldest {
            count
        } else {
            total(spans) - count
        };
        let cuts = self.cuts(spans, older).await?;
        let before = spans
            .iter()
            .zip(&cuts)
            .map(|(span, cut)| Span { to: *cut, ..*span })
            .collect();
        let behind = spans
            .iter()
            .zip(&cuts)
            .map(|(span, cut)| Span { from: *cut, ..*span })
            .collect();
        Ok(if order == Order::Oldest {
            [before, behind]
        } else {
            [behind, before]
        })
    }

    /// An offset in each span, with `older` offsets before them in all. Halves the time until it is known.
    async fn cuts(self, spans: &[Span], mut older: i64) -> Result<Vec<i64>, Refusal> {
        // The cuts lie within `open`, whose records are from `earliest` on and before `latest`.
        let (mut open, mut earliest, mut latest) = (spans.to_vec(), 0, i64::MAX);
        let mut guesses = [0, jiff::Timestamp::now().as_millisecond() + 1].into_iter();
        loop {
            let undecided: Vec<&mut Span> = open.iter_mut().filter(|it| it.size() > 0).collect();
            let all = undecided
                .iter()
                .fold(0i64, |sum, it| sum.saturating_add(it.size()));
            if older == 0 || older >= all || undecided.len() < 2 || latest - earliest < 2 {
                break;
            }
            let guess = guesses.next().filter(|it| (earliest..latest).contains(it));
            let time = guess.unwrap_or(earliest + (latest - earliest) / 2);
            let partitions = undecided.iter().map(|it| it.partition).collect();
            let found = self.offsets(partitions, OffsetSpec::Timestamp(time)).await?;
            let cut =
                |span: &Span, found: &FoundOffset| found.offset.unwrap_or(span.to).clamp(span.from, span.to);
            let before: i64 = undecided
                .iter()
                .zip(&found)
                .map(|(span, it)| cut(span, it) - span.from)
                .sum();
            if before <= older {
                older -= before;
                let next = found
                    .iter()
                    .filter(|it| it.offset.is_some())
                    .map(|it| it.timestamp)
                    .min();
                earliest = next.unwrap_or(time).clamp(time, latest);
                undecided
                    .into_iter()
                    .zip(&found)
                    .for_each(|(span, it)| span.from = cut(span, it));
            } else {
                latest = time;
                undecided
                    .into_iter()
                    .zip(&found)
                    .for_each(|(span, it)| span.to = cut(span, it));
            }
        }
        let cuts = open.iter().map(|span| {
            let taken = span.size().min(older);
            older -= taken;
            span.from + taken
        });
        Ok(cuts.collect())
    }
}
