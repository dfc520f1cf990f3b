//! The producer: records go in, are gathered to batches, and each one's delivery can be waited for.
//!
//! [`Producer::send`] waits only for memory and for a topic's metadata. A task ([`sender`]) does the rest; what waits and
//! what failed is in the [`accumulator`].

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use model::TopicPartition;
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, timeout};
use wire::records::{HeaderRef, RecordHeader};

mod accumulator;
mod batch;
mod coordinator;
mod encoder;
mod metrics;
mod partitioner;
mod record;
mod request;
mod sender;
mod sent;
mod topics;
mod transactions;

pub use self::metrics::ProducerMetrics;
pub use partitioner::{Partitioner, murmur2, partition_for_key};
pub use record::{Delivery, ProducerRecord, RecordView};
pub use sent::Sent;

use crate::backoff::{Backoff, NEW_PARTITION_WAIT};
use crate::client::{Client, WhenMissing};
use crate::config::{Acks, ProducerConfig};
use crate::error::ClientError;
use accumulator::Accumulator;
use coordinator::Coordinator;
use sender::Sender;

/// The most requests in flight that a broker's memory of sequence numbers covers.
const IDEMPOTENT_IN_FLIGHT_MAX: usize = 5;

/// A client that produces records. All methods for sending take `&self`, so tasks can share it in an `Arc`.
#[derive(Debug)]
pub struct Producer {
    client: Client,
    config: ProducerConfig,
    shared: Arc<Shared>,
    partitioner: Option<Box<dyn Partitioner>>,
}

/// What the producer and its task share.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) accumulator: Mutex<Accumulator>,
    memory: Arc<Semaphore>,
    /// The sender shall look for work.
    pub(crate) wake: Notify,
    /// How many wait until everything is sent, or until there is memory.
    pub(crate) flushing: AtomicUsize,
    /// The oldest batch that is not complete.
    progress: watch::Sender<u64>,
    is_abandoned: AtomicBool,
    /// There with a transactional id.
    coordinator: Option<Coordinator>,
}

impl Shared {
    fn publish_progress(&self, oldest: u64) {
        self.progress
            .send_if_modified(|known| std::mem::replace(known, oldest) != oldest);
    }

    pub(crate) fn is_abandoned(&self) -> bool {
        self.is_abandoned.load(Ordering::Acquire)
    }
}

/// What a record needs before it can have its place.
enum Lacking {
    Topic,
    /// What is known of the topic is old, and will do if nothing newer is to be had.
    News,
    /// With the refusal, for when it does not turn up.
    Partition(ClientError),
    Memory,
}

/// What a record has got while it waited.
#[derive(Default)]
struct Obtained {
    memory: Option<OwnedSemaphorePermit>,
    has_asked: bool,
}

impl Producer {
    /// Creates a producer. Must be called inside a tokio runtime. Idempotence requires `acks=all`, and is
    /// disabled with any other value, as in Java.
    pub fn new(client: Client, mut config: ProducerConfig) -> Producer {
        config.enable_idempotence &= config.acks == Acks::All;
        config.max_in_flight = config.max_in_flight.max(1);
        if config.enable_idempotence {
            config.max_in_flight = config.max_in_flight.min(IDEMPOTENT_IN_FLIGHT_MAX);
        }
        config.batch_size = config.batch_size.min(config.buffer_memory);
        let coordinator = |id| Coordinator::new(client.clone(), id, config.transaction_timeout);
        let shared = Arc::new(Shared {
            coordinator: config.transactional_id.clone().map(coordinator),
            accumulator: Mutex::new(Accumulator::new(&config, client.config())),
            memory: Arc::new(Semaphore::new(config.buffer_memory.min(Semaphore::MAX_PERMITS))),
            wake: Notify::new(),
            flushing: AtomicUsize::new(0),
            progress: watch::Sender::new(0),
            is_abandoned: AtomicBool::new(false),
        });
        let sender = Sender::new(client.clone(), config.clone(), shared.clone());
        tokio::spawn(sender.run());
        Producer {
            client,
            config,
            shared,
            partitioner: None,
        }
    }

    /// Sets a custom partitioner for records that specify no partition.
    #[must_use]
    pub fn with_partitioner(mut self, partitioner: impl Partitioner) -> Producer {
        self.partitioner = Some(Box::new(partitioner));
        self
    }

    /// Appends a record to a batch, and returns a [`Sent`] that completes when the record is delivered.
    /// Records for one partition are delivered in call order.
    ///
    /// If this future is dropped before it completes, the record is not sent. Dropping the [`Sent`] does not
    /// cancel delivery. If the record specifies an unknown partition, the producer refreshes its metadata,
    /// and fails after three seconds.
    pub async fn send(&self, record: ProducerRecord) -> Result<Sent, ClientError> {
        let headers: Vec<HeaderRef<'_>> = record.headers.iter().map(RecordHeader::borrowed).collect();
        let view = RecordView {
            topic: &record.topic,
            partition: record.partition,
            timestamp: record.timestamp,
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: &headers,
        };
        self.send_view(&view).await
    }

    /// Like [`Producer::send`], for a borrowed record. Allocates only batches.
    pub async fn send_view(&self, record: &RecordView<'_>) -> Result<Sent, ClientError> {
        let size = record.size();
        let limit = self.config.max_request_size.min(self.config.buffer_memory);
        if size > limit {
            return Err(ClientError::RecordTooLarge { bytes: size, limit });
        }
        // Who sends without end must let the sender have its turn on the same thread.
        tokio::task::coop::consume_budget().await;
        let mut record = *record;
        if let (Some(partitioner), None) = (&self.partitioner, record.partition) {
            let known = self.client.current_metadata().topic(record.topic).cloned();
            let topic = match known {
                Some(topic) => topic,
                None => {
                    let topic = self.client.topic(record.topic, WhenMissing::Create);
                    Box::pin(self.within_max_block(record.topic, topic)).await?
                }
            };
            record.partition = partitioner.partition(&record, &topic);
        }
        match self.place(&record, size, &mut Obtained::default())? {
            Ok(sent) => Ok(sent),
            // Boxed, so that the future of every record does not carry the room for it.
            Err(lacking) => {
                let placed = self.place_when_possible(&record, size, lacking);
                Box::pin(self.within_max_block(record.topic, placed)).await
            }
        }
    }

    async fn within_max_block<T>(
        &self,
        topic: &str,
        step: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        timeout(self.config.max_block, step).await.unwrap_or_else(|_| {
            Err(ClientError::TimedOut {
                what: format!("waiting for metadata or buffer memory for topic `{topic}`").into(),
                after: self.config.max_block,
            })
        })
    }

    /// Puts a record into a batch, or says what is lacking for that.
    fn place(
        &self,
        record: &RecordView<'_>,
        size: usize,
        obtained: &mut Obtained,
    ) -> Result<Result<Sent, Lacking>, ClientError> {
        let mut accumulator = self.shared.accumulator.lock();
        let (placed, is_news) = match accumulator.append_at_once(record, size)? {
            Some(taken) => (Ok(Ok(taken.sent)), taken.is_news),
            // A batch is full or begins.
            None => (self.place_anew(&mut accumulator, record, size, obtained), true),
        };
        drop(accumulator);
        if is_news {
            self.shared.wake.notify_one();
        }
        placed
    }

    /// What is done once for each batch.
    #[cold]
    fn place_anew(
        &self,
        accumulator: &mut Accumulator,
        record: &RecordView<'_>,
        size: usize,
        obtained: &mut Obtained,
    ) -> Result<Result<Sent, Lacking>, ClientError> {
        let place = match accumulator.route(record, size, &self.client.current_metadata()) {
            Ok(Some(place)) => place,
            Ok(None) => return Ok(Err(Lacking::Topic)),
            Err(refusal) if record.partition >= Some(0) => return Ok(Err(Lacking::Partition(refusal))),
            Err(refusal) => return Err(refusal),
        };
        if let Some(taken) = accumulator.append(place, record, size)? {
            return Ok(Ok(taken.sent));
        }
        let now = Instant::now();
        let max_age = self.client.config().metadata_max_age;
        if !obtained.has_asked && accumulator.take_topic_if_due(now, max_age) {
            return Ok(Err(Lacking::News));
        }
        let memory = &mut obtained.memory;
        if memory.is_none() {
            let batch = self.batch_memory(size)?;
            *memory = self.shared.memory.clone().try_acquire_many_owned(batch).ok();
        }
        let Some(memory) = memory.take() else {
            return Ok(Err(Lacking::Memory));
        };
        accumulator
            .append_to_new(place, record, size, memory, now)
            .map(Ok)
    }

    async fn place_when_possible(
        &self,
        record: &RecordView<'_>,
        size: usize,
        mut lacking: Lacking,
    ) -> Result<Sent, ClientError> {
        let mut obtained = Obtained::default();
        let mut search: Option<(Backoff, Instant)> = None;
        loop {
            obtained.has_asked |= !matches!(lacking, Lacking::Memory);
            match lacking {
                Lacking::News => self.ask_briefly(record.topic).await,
                Lacking::Topic => {
                    self.client.topic(record.topic, WhenMissing::Create).await?;
                }
                Lacking::Partition(refusal) => {
                    if let Some((backoff, deadline)) = &mut search
                        && !backoff.wait(*deadline).await
                    {
                        return Err(refusal);
                    }
                    let names = [record.topic];
                    let look = || self.client.refresh_topics(&names, WhenMissing::Fail);
                    self.client.retry("refreshing partition metadata", look).await?;
                    let deadline = Instant::now() + NEW_PARTITION_WAIT;
                    search.get_or_insert_with(|| (Backoff::new(self.client.config()), deadline));
                }
                Lacking::Memory => {
                    // What lingers must leave for this one to get in.
                    let _hurry = Hurry::start(&self.shared);
                    let batch = self.batch_memory(size)?;
                    let acquired = self.shared.memory.clone().acquire_many_owned(batch).await;
                    obtained.memory = Some(acquired.map_err(|_| ClientError::Closed)?);
                }
            }
            match self.place(record, size, &mut obtained)? {
                Ok(sent) => return Ok(sent),
                Err(still) => lacking = still,
            }
        }
    }

    /// Asks for a topic anew. A cluster that is away does not keep records out of the buffer.
    async fn ask_briefly(&self, topic: &str) {
        let (client, names) = (self.client.clone(), [topic.to_owned()]);
        let asking = tokio::spawn(async move {
            let look = || client.refresh_topics(&names, WhenMissing::Create);
            client.retry("fetching metadata", look).await
        });
        let patience = self.client.config().retry_backoff_max;
        let _ = timeout(patience.min(self.config.max_block / 2), asking).await;
    }

    /// The memory of a batch that begins with a record of `size` bytes.
    fn batch_memory(&self, size: usize) -> Result<u32, ClientError> {
        let bytes = self.config.batch_size.max(size);
        u32::try_from(bytes).map_err(|_| ClientError::RecordTooLarge {
            bytes,
            limit: u32::MAX as usize,
        })
    }

    /// What formats are given, and how long they may wait.
    pub(crate) fn for_formats(&self) -> (&crate::Resources, Duration) {
        (self.client.resources(), self.config.max_block)
    }

    /// Returns the producer's cumulative statistics.
    pub fn metrics(&self) -> ProducerMetrics {
        let total = self.config.buffer_memory;
        ProducerMetrics {
            buffer_total_bytes: total as u64,
            buffer_available_bytes: self.shared.memory.available_permits().min(total) as u64,
            ..self.shared.accumulator.lock().metrics.clone()
        }
    }

    /// Waits until every record sent so far is delivered or has failed. If the future is dropped, delivery
    /// continues.
    pub async fn flush(&self) {
        let mark = self.shared.accumulator.lock().next_batch();
        if *self.shared.progress.borrow() >= mark {
            return;
        }
        let _hurry = Hurry::start(&self.shared);
        let mut progress = self.shared.progress.subscribe();
        // The sender lives as long as the producer, so this does not fail.
        let _ = progress.wait_for(|oldest| *oldest >= mark).await;
    }

    /// Like [`Producer::flush`], but returns the error of the first record that failed since this method last
    /// returned. Use it if you do not await each record. Failures in an aborted transaction are discarded
    /// with it.
    pub async fn try_flush(&self) -> Result<(), ClientError> {
        self.flush().await;
        self.shared
            .accumulator
            .lock()
            .first_failure
            .take()
            .map_or(Ok(()), Err)
    }

    /// Returns the offset after the last record that this producer delivered to a partition, whatever the
    /// outcome of its transaction; `None` before the first delivery, and with `acks=0`. Ignores records whose
    /// [`Delivery`] has no offset.
    pub fn written_up_to(&self, partition: &TopicPartition) -> Option<i64> {
        self.shared.accumulator.lock().written_up_to(partition)
    }

    /// Delivers all buffered records, then closes the producer. If the future is dropped, unsent records
    /// fail. An open transaction stays open until it times out or the next producer with the same id aborts
    /// it.
    pub async fn close(self) {
        self.flush().await;
    }
}

impl Drop for Producer {
    /// Fails all unsent records. Call [`Producer::close`] to deliver them first.
    fn drop(&mut self) {
        self.shared.is_abandoned.store(true, Ordering::Release);
        self.shared.wake.notify_one();
    }
}

/// While there is one, no batch lingers.
struct Hurry<'a>(&'a Shared);

impl Hurry<'_> {
    fn start(shared: &Shared) -> Hurry<'_> {
        shared.flushing.fetch_add(1, Ordering::AcqRel);
        shared.wake.notify_one();
        Hurry(shared)
    }
}

impl Drop for Hurry<'_> {
    fn drop(&mut self) {
        self.0.flushing.fetch_sub(1, Ordering::AcqRel);
    }
}

fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    (since.as_secs() as i64).saturating_mul(1000) + i64::from(since.subsec_millis())
}
