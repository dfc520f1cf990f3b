//! Reads a partition's batches from its leader by raw requests, without a client's filtering.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use crate::layout::{self, count, skip_tags};
use crate::raw::{Answer, Frame, Line};

/// What a batch's length does not count, and where a batch has its last offset delta.
const BEFORE_LENGTH: usize = 12;
const LAST_OFFSET_DELTA: usize = 23;

/// Whole batches, and the offset after them.
pub struct Fetched {
    pub batches: Vec<u8>,
    pub next_offset: i64,
    pub high_watermark: i64,
}

/// One Fetch 12 of up to 1 MiB.
pub fn fetch(line: &mut Line, (topic, partition): (&str, i32), offset: i64) -> Result<Fetched> {
    let mut request = Frame::new(1, 12);
    [-1, 500, 1, 1 << 20].into_iter().for_each(|it| request.i32(it));
    request.i8(0);
    [0, -1].into_iter().for_each(|it| request.i32(it));
    request.array(1);
    request.bytes(topic.as_bytes());
    request.array(1);
    [partition, -1].into_iter().for_each(|it| request.i32(it));
    request.i64(offset);
    request.i32(-1);
    request.i64(-1);
    request.i32(1 << 20);
    request.end();
    request.end();
    request.array(0);
    request.bytes(b"");
    request.end();
    let bytes = line.call(request)?;
    let mut answer = Answer::new(&bytes);
    let _throttle_error_session_topic = (answer.number::<10>()?, answer.length()?, answer.bytes()?);
    let _count_and_index = (answer.length()?, answer.i32()?);
    answer
        .no_error()
        .with_context(|| format!("{topic}-{partition} at offset {offset}"))?;
    let (high_watermark, _stable_and_start) = (i64::from_be_bytes(answer.number()?), answer.number::<16>()?);
    for _ in 0..count(&mut answer)? {
        answer.number::<16>()?;
        skip_tags(&mut answer)?;
    }
    let (_preferred_replica, records) = (answer.i32()?, answer.bytes()?);
    let (mut length, mut next_offset) = (0, offset);
    while let Some((size, next)) = records.get(length..).and_then(first_batch) {
        (length, next_offset) = (length + size, next);
    }
    let batches = records.get(..length).unwrap_or_default().to_vec();
    Ok(Fetched {
        batches,
        next_offset,
        high_watermark,
    })
}

/// The size of the first batch and the offset after it, if it is whole.
fn first_batch(bytes: &[u8]) -> Option<(usize, i64)> {
    let int = |at: usize| Some(i32::from_be_bytes(*bytes.get(at..)?.first_chunk()?));
    let size = BEFORE_LENGTH + usize::try_from(int(8)?).ok()?;
    let last = i64::from_be_bytes(*bytes.first_chunk()?) + i64::from(int(LAST_OFFSET_DELTA)?);
    (size <= bytes.len()).then_some((size, last + 1))
}

/// A connection to the leader of a partition, which `address` names.
pub fn to_leader(address: &str, (topic, index): (&str, i32)) -> Result<Line> {
    let metadata = layout::metadata(address, Some(topic))?;
    let partition = metadata.partitions.iter().find(|it| it.index == index);
    let leader = partition.and_then(|it| metadata.brokers.get(&it.leader));
    let leader = leader.with_context(|| format!("{topic}-{index} has no leader"))?;
    Line::to(leader, Instant::now() + Duration::from_secs(600))
}

/// Passes all batches from offset 0 to `each`, and returns the end offset.
pub fn read_all(address: &str, partition: (&str, i32), mut each: impl FnMut(&[u8])) -> Result<i64> {
    let (mut line, mut offset) = (to_leader(address, partition)?, 0);
    loop {
        let fetched = fetch(&mut line, partition, offset)?;
        each(&fetched.batches);
        offset = fetched.next_offset;
        if offset >= fetched.high_watermark {
            ensure!(
                offset == fetched.high_watermark,
                "{partition:?} has batches beyond its high watermark"
            );
            return Ok(offset);
        }
    }
}
