//! Sending many records, and timing each one's delivery.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use client::{ClientError, Delivery, Producer, RecordView, Sent};

use super::pace::Pace;
use super::payload::Payload;

/// Deliveries are looked at after so many records, when sending leaves no time for it.
const LOOK_EVERY: u64 = 64;
/// How long a transaction lasts when nobody says, as in Kafka's tool.
pub const TRANSACTION_DURATION: Duration = Duration::from_secs(3);

/// What is to be sent.
#[derive(Debug)]
pub struct Load {
    pub topic: String,
    pub records: u64,
    pub payload: Payload,
    /// Records have one of so many keys.
    pub keys: Option<u64>,
    /// Records a second; as many as can be when absent.
    pub rate: Option<f64>,
    /// Whether a record's time begins when it was due, and not when it was sent.
    pub counts_from_due: bool,
    /// Records are sent in transactions that last so long, by a producer that is initialized for them.
    pub transaction_duration: Option<Duration>,
}

/// Told what became of records.
pub trait Observer {
    /// The record of this number comes next.
    fn sending(&mut self, _index: u64) {}

    /// The record of this number, of `bytes` bytes, is delivered.
    fn delivered(&mut self, index: u64, latency: Duration, bytes: usize);

    /// A record could not be delivered.
    fn failed(&mut self, error: &ClientError);

    /// A transaction is committed, which took so long with the delivery of its last records.
    fn committed(&mut self, _latency: Duration) {}
}

/// One transaction after the other; does nothing for a load without them.
struct Transactions<'a> {
    producer: &'a Producer,
    duration: Option<Duration>,
    /// When the open one began.
    opened: Option<Instant>,
}

impl Transactions<'_> {
    /// Whether the open one is too old for a record that is sent `then`.
    fn is_over(&self, then: Instant) -> bool {
        let open = self.opened.zip(self.duration);
        open.is_some_and(|(opened, duration)| then.saturating_duration_since(opened) >= duration)
    }

    fn begin(&mut self) -> Result<(), ClientError> {
        if self.duration.is_some() && self.opened.is_none() {
            self.producer.begin_transaction()?;
            self.opened = Some(Instant::now());
        }
        Ok(())
    }

    async fn commit(&mut self, observer: &mut impl Observer) -> anyhow::Result<()> {
        if self.opened.take().is_none() {
            return Ok(());
        }
        let began = Instant::now();
        if let Err(error) = self.producer.commit_transaction().await {
            if error.requires_abort() {
                // Left open it would hold readers up; the first failure is the one to tell.
                let _ = self.producer.abort_transaction().await;
            }
            return Err(anyhow::Error::from(error).context("a transaction failed"));
        }
        observer.committed(began.elapsed());
        Ok(())
    }
}

/// A record on its way.
#[derive(Debug)]
struct Flying {
    index: u64,
    began: Instant,
    bytes: usize,
    sent: Sent,
}

impl Flying {
    /// Yields whether it is worth going on.
    fn tell(&self, outcome: &Result<Delivery, ClientError>, observer: &mut impl Observer) -> bool {
        match outcome {
            Ok(delivery) => {
                let latency = delivery.acknowledged.saturating_duration_since(self.began);
                observer.delivered(self.index, latency, self.bytes);
            }
            Err(error) => observer.failed(error),
        }
        !is_hopeless(outcome)
    }
}

/// Whether what comes next would fail as well, and nothing is measured by that: something was waited for as long as anything
/// may be, or the transaction is lost.
fn is_hopeless<T>(outcome: &Result<T, ClientError>) -> bool {
    let is_last =
        |it: &ClientError| matches!(it, ClientError::TimedOut { .. }) || it.requires_abort() || it.is_fatal();
    outcome.as_ref().is_err_and(is_last)
}

/// Sends all records, or as many as it can until `stop` or until the cluster answers no more, and waits for them; the
/// number that was sent. A transaction that fails is an error.
pub async fn produce(
    producer: &Producer,
    load: &mut Load,
    stop: &AtomicBool,
    observer: &mut impl Observer,
) -> anyhow::Result<u64> {
    let pace = load.rate.map(Pace::start).transpose()?;
    let mut flying: VecDeque<Flying> = VecDeque::new();
    let mut transactions = Transactions {
        producer,
        duration: load.transaction_duration,
        opened: None,
    };
    let mut key = String::new();
    let mut index = 0;
    let mut goes_on = true;
    while goes_on && index < load.records && !stop.load(Ordering::Relaxed) {
        let mut began = Instant::now();
        // Before the pause, so that a slow pace keeps no transaction open.
        if transactions.is_over(pace.as_ref().map_or(began, |pace| pace.due(index).max(began))) {
            transactions.commit(observer).await?;
            began = Instant::now();
        }
        let is_late = match &pace {
            Some(pace) => {
                let due = pace.due(index);
                let is_late = due <= began;
                if !is_late {
                    pace.wait_until(due).await?;
                }
                began = if load.counts_from_due { due } else { Instant::now() };
                is_late
            }
            None => true,
        };
        if let Some(keys) = load.keys {
            key = format!("key-{}", index % keys.max(1));
        }
        transactions.begin()?;
        observer.sending(index);
        let value = load.payload.next(index);
        let bytes = value.len();
        let record = RecordView {
            topic: &load.topic,
            key: load.keys.map(|_| key.as_bytes()),
            value: Some(value),
            ..RecordView::default()
        };
        let taken = producer.send_view(&record).await;
        goes_on = !is_hopeless(&taken);
        match taken {
            Ok(sent) => flying.push_back(Flying {
                index,
                began,
                bytes,
                sent,
            }),
            Err(error) => observer.failed(&error),
        }
        index += 1;
        if !is_late || index % LOOK_EVERY == 0 {
            goes_on &= look(&mut flying, observer);
        }
    }
    transactions.commit(observer).await?;
    while let Some(mut record) = flying.pop_front() {
        let outcome = (&mut record.sent).await;
        record.tell(&outcome, observer);
    }
    Ok(index)
}

/// Tells of the records that have an answer, up to the first that has none; yields whether it is worth going on.
fn look(flying: &mut VecDeque<Flying>, observer: &mut impl Observer) -> bool {
    let mut goes_on = true;
    while let Some(outcome) = flying.front().and_then(|record| record.sent.answer()) {
        if let Some(record) = flying.pop_front() {
            goes_on &= record.tell(&outcome, observer);
        }
    }
    goes_on
}
