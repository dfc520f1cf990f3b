//! `gracchus consume --share`: read records as a member of a share group, and acknowledge each once it is written.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Acknowledge, AcknowledgementMode, Client, ShareConsumer, ShareConsumerConfig, ShareRecord};
use gracchus_terminal::signals::{GRACE, StopSignals};
use model::TopicPartition;
use tokio::time::{Instant, timeout};

use crate::consume_output::{Ended, Limits, Printed, Tally, print};

/// What to read, and what becomes of it.
pub struct Sharing<'a> {
    pub config: ShareConsumerConfig,
    pub topics: &'a [String],
    pub verdict: Acknowledge,
    pub repeats: Repeats,
}

/// What becomes of a record that this member was given before.
#[derive(Debug)]
pub enum Repeats {
    /// It is written again.
    Written,
    /// It ends the reading: each round takes one of the deliveries that a record has. With the highest offset that was
    /// written of each partition.
    End(BTreeMap<TopicPartition, i64>),
}

impl Repeats {
    /// Whether a record is to be written; then it is noted.
    fn admit(&mut self, it: &ShareRecord) -> bool {
        let Repeats::End(written) = self else {
            return true;
        };
        let highest = written.entry(it.record.partition.clone()).or_insert(-1);
        let comes_again = it.delivery_count > 1 && it.record.offset <= *highest;
        *highest = it.record.offset.max(*highest);
        !comes_again
    }
}

/// Reads and writes records until a limit or a signal, and leaves the group. Records that were fetched and not written
/// go back to it: only what was written gets the verdict.
pub async fn read(
    client: Client,
    mut sharing: Sharing<'_>,
    limits: &Limits,
    write: impl AsyncFnMut(&ShareRecord, &mut Vec<u8>),
) -> anyhow::Result<Tally> {
    sharing.config.acknowledgement_mode = AcknowledgementMode::Explicit;
    let mut consumer = ShareConsumer::new(client, sharing.config)?;
    consumer.subscribe(sharing.topics);
    let mut records = 0;
    let (verdict, repeats) = (sharing.verdict, sharing.repeats);
    let ended = read_to_limit(&mut consumer, limits, verdict, repeats, &mut records, write).await;
    let is_stopped = matches!(ended, Ok(Ended::Stopped(_)));
    let closed = timeout(if is_stopped { GRACE } else { Duration::MAX }, consumer.close()).await;
    let ended = ended?;
    match closed {
        Ok(closed) => closed?,
        Err(_) if records == 0 => {}
        Err(_) => {
            anyhow::bail!("timed out acknowledging the last records; they will be redelivered")
        }
    }
    Ok(Tally { records, ended })
}

async fn read_to_limit(
    consumer: &mut ShareConsumer,
    limits: &Limits,
    verdict: Acknowledge,
    mut repeats: Repeats,
    count: &mut u64,
    mut write: impl AsyncFnMut(&ShareRecord, &mut Vec<u8>),
) -> anyhow::Result<Ended> {
    let (mut stop, mut last) = (StopSignals::listen()?, Instant::now());
    while !limits.is_reached(*count) {
        let records = tokio::select! {
            records = consumer.poll(limits.patience(last)) => records?,
            code = stop.stopped() => return Ok(Ended::Stopped(code)),
        };
        if records.is_empty() {
            if limits.is_idle(last) {
                return Ok(Ended::Idle);
            }
            continue;
        }
        let (mut out, mut written, mut has_repeat) = (Vec::new(), Vec::new(), false);
        for record in &records {
            if limits.is_reached(*count + written.len() as u64) {
                break;
            }
            if repeats.admit(record) {
                // Decoding may wait for a registry.
                tokio::select! {
                    biased;
                    () = write(record, &mut out) => {}
                    code = stop.stopped() => return Ok(Ended::Stopped(code)),
                }
                written.push(record);
            } else {
                has_repeat = true;
            }
        }
        let stopped = match print(&mut out, &mut stop).await? {
            Printed::Whole(stopped) => stopped,
            Printed::Untaken(stopped) => return Ok(stopped),
        };
        *count += written.len() as u64;
        for record in written {
            consumer.acknowledge(record, verdict)?;
        }
        if let Some(stopped) = stopped {
            return Ok(stopped);
        }
        if has_repeat {
            eprintln!(
                "note: stopped at the first redelivery of a released record; both deliveries count toward \
                 the group's share.delivery.count.limit"
            );
            break;
        }
        last = Instant::now();
    }
    Ok(Ended::Done)
}
