//! `gracchus consume --share`: read records as a member of a share group, and acknowledge each once it is written.

use std::pin::pin;
use std::time::Duration;

use client::{Acknowledge, AcknowledgementMode, Client, ShareConsumer, ShareConsumerConfig, ShareRecord};
use tokio::time::{Instant, timeout};

use crate::commands::consume::{Ended, LAST_WRITE, Limits, POLL, Tally, print};
use crate::signals::{GRACE, StopSignals};

/// What to read, and what becomes of it.
pub(crate) struct Sharing<'a> {
    pub(crate) config: ShareConsumerConfig,
    pub(crate) topics: &'a [String],
    pub(crate) verdict: Acknowledge,
}

/// Reads and writes records until a limit or a signal, and leaves the group. Records that were fetched and not written
/// go back to it. `write` says whether a record counts.
pub(crate) async fn read(
    client: Client,
    mut sharing: Sharing<'_>,
    limits: &Limits,
    write: impl FnMut(&ShareRecord, &mut Vec<u8>) -> bool,
) -> anyhow::Result<Tally> {
    sharing.config.acknowledgement_mode = AcknowledgementMode::Explicit;
    let mut consumer = ShareConsumer::new(client, sharing.config)?;
    consumer.subscribe(sharing.topics);
    let mut records = 0;
    let ended = read_to_limit(&mut consumer, limits, sharing.verdict, &mut records, write).await;
    let is_stopped = matches!(ended, Ok(Ended::Stopped(_)));
    let closed = timeout(if is_stopped { GRACE } else { Duration::MAX }, consumer.close()).await;
    let ended = ended?;
    match closed {
        Ok(closed) => closed?,
        Err(_) if records == 0 => {}
        Err(_) => {
            anyhow::bail!("the last records could not be acknowledged in time: the group gets them again")
        }
    }
    Ok(Tally { records, ended })
}

async fn read_to_limit(
    consumer: &mut ShareConsumer,
    limits: &Limits,
    verdict: Acknowledge,
    count: &mut u64,
    mut write: impl FnMut(&ShareRecord, &mut Vec<u8>) -> bool,
) -> anyhow::Result<Ended> {
    let (mut stop, mut last) = (StopSignals::listen()?, Instant::now());
    let is_done = |count: u64| limits.max.is_some_and(|max| count >= max);
    while !is_done(*count) {
        let patience = limits
            .idle
            .map_or(POLL, |idle| idle.saturating_sub(last.elapsed()).min(POLL));
        let records = tokio::select! {
            records = consumer.poll(patience) => records?,
            code = stop.stopped() => return Ok(Ended::Stopped(code)),
        };
        if records.is_empty() {
            if limits.idle.is_some_and(|idle| last.elapsed() >= idle) {
                return Ok(Ended::Idle);
            }
            continue;
        }
        let (mut out, mut taken, mut written) = (Vec::new(), 0, 0);
        while let Some(record) = records.get(taken).filter(|_| !is_done(*count + written)) {
            taken += 1;
            written += u64::from(write(record, &mut out));
        }
        let (mut printing, mut stopped) = (pin!(print(out)), None);
        tokio::select! {
            printed = &mut printing => drop(printed?),
            code = stop.stopped() => {
                stopped = Some(Ended::Stopped(code));
                // The reader may have them already: they go back only if nobody takes them.
                match timeout(LAST_WRITE, printing).await {
                    Ok(printed) => drop(printed?),
                    Err(_) => return Ok(Ended::Stopped(code)),
                }
            }
        }
        *count += written;
        for record in records.iter().take(taken) {
            consumer.acknowledge(record, verdict)?;
        }
        if let Some(stopped) = stopped {
            return Ok(stopped);
        }
        last = Instant::now();
    }
    Ok(Ended::Done)
}
