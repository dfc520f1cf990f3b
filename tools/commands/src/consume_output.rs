//! The limits, totals and printing that `gracchus consume` uses for both consumer and share groups.

use std::collections::BTreeMap;
use std::io;
use std::io::Write as _;
use std::time::Duration;

use gracchus_terminal::signals::StopSignals;
use model::TopicPartition;
use tokio::time::Instant;

/// The maximum poll timeout, so that time limits are noticed.
const POLL: Duration = Duration::from_millis(500);
/// How long a write may continue after a signal.
const LAST_WRITE: Duration = Duration::from_millis(500);

/// When to stop reading.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    /// After this many records.
    pub max: Option<u64>,
    /// After this long without a record.
    pub idle: Option<Duration>,
    /// When every partition has reached these offsets.
    pub ends: Option<BTreeMap<TopicPartition, i64>>,
}

impl Limits {
    pub(crate) fn is_reached(&self, records: u64) -> bool {
        self.max.is_some_and(|max| records >= max)
    }

    /// The timeout of the next poll, if the last records arrived at `last`.
    pub(crate) fn patience(&self, last: Instant) -> Duration {
        let left = self.idle.map(|idle| idle.saturating_sub(last.elapsed()));
        left.unwrap_or(POLL).min(POLL)
    }

    pub(crate) fn is_idle(&self, last: Instant) -> bool {
        self.idle.is_some_and(|idle| last.elapsed() >= idle)
    }
}

/// Why reading ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The record limit or the end offsets were reached.
    Done,
    /// The idle timeout expired.
    Idle,
    /// A signal arrived; holds its exit code.
    Stopped(u8),
}

/// The result of reading.
#[derive(Debug)]
pub struct Tally {
    /// The number of records printed.
    pub records: u64,
    pub ended: Ended,
}

/// The result of printing, with any signal that arrived meanwhile.
pub(crate) enum Printed {
    Whole(Option<Ended>),
    /// The write did not complete in time after a signal.
    Untaken(Ended),
}

/// Drains the buffer to stdout on another thread, so that a slow reader such as `less` blocks neither heartbeats nor signals.
pub(crate) async fn print(out: &mut Vec<u8>, stop: &mut StopSignals) -> anyhow::Result<Printed> {
    let mut text = std::mem::take(out);
    let mut printing = tokio::task::spawn_blocking(move || {
        let mut stdout = io::stdout().lock();
        stdout.write_all(&text)?;
        stdout.flush()?;
        text.clear();
        io::Result::Ok(text)
    });
    let (emptied, stopped) = tokio::select! {
        emptied = &mut printing => (emptied, None),
        // The reader may already have the data, so it counts as unwritten only after a timeout.
        code = stop.stopped() => match tokio::time::timeout(LAST_WRITE, printing).await {
            Ok(emptied) => (emptied, Some(Ended::Stopped(code))),
            Err(_) => return Ok(Printed::Untaken(Ended::Stopped(code))),
        }
    };
    *out = emptied??;
    Ok(Printed::Whole(stopped))
}
