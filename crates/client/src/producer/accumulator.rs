//! Records on their way: gathered to batches, one queue per partition, in order.
//!
//! With idempotence each batch has a sequence number from the moment it is first sent. When batches fail, nothing of
//! their partition is sent until all answers are in; then they go again, in order, under the same numbers. A batch that
//! the broker refused leaves its numbers to those behind it; one of which nobody knows whether it arrived ends the
//! numbering, and the partition goes on under a new producer id: but for the batches behind it that may have arrived too,
//! which only their old numbers keep from being written twice. In a [`transaction`] either makes the whole fail.
//!
//! Time is an argument, nothing here does I/O.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use model::TopicPartition;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use wire::records::{Attributes, Codec, Compression};

use super::batch::{Batch, Identity, Sequence};
use super::encoder::Format;
use super::metrics::ProducerMetrics;
use super::record::RecordView;
use super::sent::{Sent, Stored};
use super::topics::Topics;
use crate::config::{ClientConfig, ProducerConfig};
use crate::error::ClientError;
use crate::metadata::Metadata;

mod transaction;

pub(crate) use transaction::{Phase, Protocol, Standing, Transaction};

/// What became of a batch that was sent.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// It is in the log.
    Delivered {
        base_offset: Option<i64>,
        append_time: Option<i64>,
    },
    /// It may succeed later; the broker may have it or not.
    Retry(ClientError),
    /// The broker does not have it, and takes it only in smaller pieces.
    Split(ClientError),
    /// The broker does not have it, because it lost track of this producer: again, under a new id.
    Renew(ClientError),
    /// The broker does not have it and will not take it.
    Refused(ClientError),
    /// It will not be tried again, and nobody knows whether the broker has it.
    Lost(ClientError),
}

/// The batches of one partition.
#[derive(Debug)]
struct Queue {
    partition: TopicPartition,
    /// To send, in order.
    waiting: VecDeque<Batch>,
    /// Sent and not answered, by [`Batch::order`].
    in_flight: BTreeSet<(u64, usize)>,
    /// The broker that has those.
    sent_to: i32,
    /// Failed, to be sent again once nothing is in flight.
    failed: Vec<Batch>,
    identity: Option<Identity>,
    next_sequence: u64,
    /// Numbers to use again, from this one on, because their batch was refused.
    rewind_to: Option<u64>,
    /// The numbering is broken: go on under another identity.
    is_lost: bool,
    /// Whether a batch under this producer id was delivered. Until then a broker takes any number for the first, and a
    /// second batch could overtake one that is refused.
    is_known: bool,
    /// Whether the coordinator was told that the transaction writes here.
    is_added: bool,
    written_up_to: Option<i64>,
}

impl Queue {
    /// Once all answers are in: what failed comes first again, numbered as the failures demand.
    fn settle(&mut self) {
        if !self.in_flight.is_empty() {
            return;
        }
        self.failed.sort_by_key(Batch::order);
        for batch in self.failed.drain(..).rev() {
            self.waiting.push_front(batch);
        }
        let (rewind_to, waiting) = (self.rewind_to.take(), self.waiting.iter());
        let keeping = if std::mem::take(&mut self.is_lost) {
            (self.identity, self.is_known, self.next_sequence) = (None, false, 0);
            // Behind one that the broker lacks it has none.
            waiting.take_while(|it| it.is_in_doubt).count()
        } else if let Some(first) = rewind_to {
            self.next_sequence = first;
            let is_before = |it: &&Batch| it.sequence.is_some_and(|sequence| sequence.first < first);
            waiting.take_while(is_before).count()
        } else {
            return;
        };
        for batch in self.waiting.iter_mut().skip(keeping) {
            (batch.sequence, batch.is_in_doubt) = (None, false);
        }
    }

    /// When the first batch may be sent; `None` when there is none, or answers must come in first.
    fn ready_at(&self, linger: Duration, batch_size: usize, is_flushing: bool) -> Option<Instant> {
        let is_settled = self.failed.is_empty() && self.rewind_to.is_none() && !self.is_lost;
        let first = self.waiting.front().filter(|_| is_settled)?;
        let is_full = first.is_full || first.bytes() >= batch_size || self.waiting.len() > 1;
        if first.tries > 0 || is_full || is_flushing {
            return Some(first.not_before);
        }
        Some(first.not_before.max(first.created + linger))
    }

    fn take_first(&mut self, identity: Option<Identity>) -> Option<Batch> {
        let mut batch = self.waiting.pop_front()?;
        if let Some(identity) = identity
            && batch.sequence.is_none()
        {
            batch.sequence = Some(Sequence {
                identity,
                first: self.next_sequence,
            });
            self.next_sequence += batch.len() as u64;
        }
        batch.tries += 1;
        self.in_flight.insert(batch.order());
        Some(batch)
    }

    /// The first of the batches that have no outcome yet.
    fn earliest(&self) -> Option<(u64, usize)> {
        let unsent = self.failed.iter().chain(self.waiting.front()).map(Batch::order);
        unsent.chain(self.in_flight.first().copied()).min()
    }

    /// Whether a batch before this one is still under way: then the broker was right to refuse this one's number.
    fn has_earlier(&self, batch: &Batch) -> bool {
        let mut failed = self.failed.iter().map(Batch::order);
        self.is_lost
            || self.rewind_to.is_some()
            || failed.any(|order| order < batch.order())
            || self.in_flight.first().is_some_and(|first| *first < batch.order())
    }
}

/// Batches to send, by the broker that leads their partitions, and what else is to be done.
#[derive(Debug, Default)]
pub(crate) struct Ready {
    pub(crate) requests: BTreeMap<i32, Vec<(TopicPartition, Batch)>>,
    /// Partitions whose leader is not known, and since when a record waits there.
    pub(crate) leaderless: Vec<(TopicPartition, Instant)>,
    /// A producer id is needed before anything more can be sent.
    pub(crate) needs_identity: bool,
    /// When to look again if nothing else happens.
    pub(crate) wake_at: Option<Instant>,
}

/// A batch with its outcome, of which those who sent its records are yet to be told.
#[derive(Debug)]
pub(super) struct Finished {
    place: usize,
    pub(super) batch: Batch,
    pub(super) answer: Result<Stored, ClientError>,
}

/// A record that has its place in a batch.
pub(super) struct Taken {
    pub(super) sent: Sent,
    /// Whether the sender has more to do by it than it knows.
    pub(super) is_news: bool,
}

/// All records on their way.
#[derive(Debug)]
pub(crate) struct Accumulator {
    linger: Duration,
    batch_size: usize,
    delivery_timeout: Duration,
    retries: u32,
    max_request_size: usize,
    is_idempotent: bool,
    pub(super) format: Arc<Format>,
    topics: Topics,
    queues: Vec<Queue>,
    index: HashMap<TopicPartition, usize>,
    /// The queue that comes first next time, so that all get their turn.
    turn: usize,
    /// For partitions that have none yet.
    identity: Option<Identity>,
    next_batch: u64,
    /// Parts of each batch not yet done.
    incomplete: BTreeMap<u64, usize>,
    finished: Vec<Finished>,
    /// Why the first record failed since somebody last asked.
    pub(super) first_failure: Option<ClientError>,
    /// There with a transactional id.
    pub(super) transaction: Option<Transaction>,
    pub(crate) metrics: ProducerMetrics,
}

impl Accumulator {
    pub(crate) fn new(config: &ProducerConfig, client: &ClientConfig) -> Accumulator {
        let mut compression = Compression::of(config.compression);
        match config.compression {
            Codec::Gzip if config.gzip_level >= 0 => compression.level = config.gzip_level.clamp(1, 9),
            Codec::Zstd => compression.level = config.zstd_level.clamp(-(1 << 17), 22),
            _ => {}
        }
        let attributes = match config.transactional_id {
            Some(_) => Attributes::default().transactional(),
            None => Attributes::default(),
        };
        Accumulator {
            linger: config.linger,
            batch_size: config.batch_size,
            delivery_timeout: config.delivery_timeout,
            retries: config.retries,
            max_request_size: config.max_request_size,
            is_idempotent: config.enable_idempotence,
            format: Format::new(compression, attributes, config.batch_size),
            topics: Topics::new(config, client),
            queues: Vec::new(),
            index: HashMap::new(),
            turn: 0,
            identity: None,
            next_batch: 0,
            incomplete: BTreeMap::new(),
            finished: Vec::new(),
            first_failure: None,
            transaction: config.transactional_id.as_ref().map(|_| Transaction::default()),
            metrics: ProducerMetrics::default(),
        }
    }

    /// Takes a record where that needs nothing but a batch that is open: no metadata, no clock, no memory.
    #[inline]
    pub(super) fn append_at_once(
        &mut self,
        record: &RecordView<'_>,
        size: usize,
    ) -> Result<Option<Taken>, ClientError> {
        if let Some(transaction) = &self.transaction {
            transaction.require(&[Phase::Open])?;
        }
        match self.topics.known_place(record, size) {
            Some(place) => self.append(place, record, size),
            None => Ok(None),
        }
    }

    /// The queue of the partition a record goes to, by the latest metadata; `None` while nothing is known of its topic.
    /// Fails where that has no such partition.
    pub(crate) fn route(
        &mut self,
        record: &RecordView<'_>,
        size: usize,
        metadata: &Arc<Metadata>,
    ) -> Result<Option<usize>, ClientError> {
        let Some(topic) = self.topics.find(record.topic, metadata) else {
            return Ok(None);
        };
        let partition = topic.choose(record, size, |place| self.queues[place].waiting.len())?;
        if let Some(place) = topic.place(partition) {
            return Ok(Some(place));
        }
        let partition = TopicPartition::new(topic.name().clone(), partition);
        let place = self.place(&partition);
        self.topics.set_place(&partition, place);
        Ok(Some(place))
    }

    /// Whether the caller is to ask anew for the topic of the record that [`Accumulator::route`] was last asked for.
    pub(crate) fn take_topic_if_due(&mut self, now: Instant, max_age: Duration) -> bool {
        self.topics.take_if_due(now, max_age)
    }

    /// Takes a record into the last batch of a queue, where it has room.
    #[inline]
    pub(super) fn append(
        &mut self,
        place: usize,
        record: &RecordView<'_>,
        size: usize,
    ) -> Result<Option<Taken>, ClientError> {
        let waiting = &mut self.queues[place].waiting;
        let is_first = waiting.len() == 1;
        let Some(batch) = waiting.back_mut() else {
            return Ok(None);
        };
        if !batch.has_room(size, self.batch_size) {
            batch.is_full = true;
            return Ok(None);
        }
        let sent = batch.append(record, size)?;
        let is_news = is_first && batch.bytes() >= self.batch_size;
        Ok(Some(Taken { sent, is_news }))
    }

    /// Takes a record into a new batch.
    pub(super) fn append_to_new(
        &mut self,
        place: usize,
        record: &RecordView<'_>,
        size: usize,
        memory: OwnedSemaphorePermit,
        now: Instant,
    ) -> Result<Sent, ClientError> {
        let partition = &self.queues[place].partition;
        let mut batch = Batch::open(self.next_batch, partition, &self.format, size, now);
        let sent = batch.append(record, size)?;
        batch.hold(memory);
        self.queues[place].waiting.push_back(batch);
        self.reserve();
        Ok(sent)
    }

    /// The id of something that a flush waits for.
    fn reserve(&mut self) -> u64 {
        self.incomplete.insert(self.next_batch, 1);
        self.next_batch += 1;
        self.next_batch - 1
    }

    fn place(&mut self, partition: &TopicPartition) -> usize {
        if let Some(place) = self.index.get(partition) {
            return *place;
        }
        let place = self.queues.len();
        self.queues.push(Queue {
            partition: partition.clone(),
            waiting: VecDeque::new(),
            in_flight: BTreeSet::new(),
            sent_to: -1,
            failed: Vec::new(),
            identity: None,
            next_sequence: 0,
            rewind_to: None,
            is_lost: false,
            is_known: false,
            is_added: false,
            written_up_to: None,
        });
        self.index.insert(partition.clone(), place);
        place
    }

    /// Takes what can be sent now: per partition one batch, per broker one request within its size, to brokers with
    /// `room` for one more.
    pub(crate) fn take_ready(
        &mut self,
        now: Instant,
        is_flushing: bool,
        leader: impl Fn(&TopicPartition) -> Option<i32>,
        room: impl Fn(i32) -> bool,
    ) -> Ready {
        let mut ready = Ready::default();
        let mut sizes: BTreeMap<i32, usize> = BTreeMap::new();
        let count = self.queues.len();
        let needs_adding = self
            .transaction
            .as_ref()
            .is_some_and(|it| it.protocol() == Protocol::V1);
        self.turn = (self.turn + 1) % count.max(1);
        for step in 0..count {
            let queue = &mut self.queues[(self.turn + step) % count];
            let Some(at) = queue.ready_at(self.linger, self.batch_size, is_flushing) else {
                continue;
            };
            if at > now {
                ready.wake_at = Some(ready.wake_at.map_or(at, |earlier| earlier.min(at)));
                continue;
            }
            let Some(leader) = leader(&queue.partition) else {
                let since = queue.waiting.front().map_or(now, Batch::created);
                ready.leaderless.push((queue.partition.clone(), since));
                continue;
            };
            // A broker knows a repetition only among the last five batches: none may overtake one whose fate is open.
            let must_wait = queue.sent_to != leader || (self.is_idempotent && !queue.is_known);
            if (must_wait && !queue.in_flight.is_empty()) || (needs_adding && !queue.is_added) {
                continue;
            }
            let bytes = queue.waiting.front().map_or(0, Batch::bytes);
            let taken = sizes.entry(leader).or_default();
            if !room(leader) || (*taken > 0 && *taken + bytes > self.max_request_size) {
                continue;
            }
            if self.is_idempotent && queue.identity.is_none() {
                queue.identity = self.identity;
                if queue.identity.is_none() {
                    ready.needs_identity = true;
                    continue;
                }
            }
            if let Some(batch) = queue.take_first(queue.identity) {
                queue.sent_to = leader;
                *taken += bytes;
                let request = ready.requests.entry(leader).or_default();
                request.push((queue.partition.clone(), batch));
            }
        }
        if let Some(transaction) = &mut self.transaction {
            transaction.is_started |= !ready.requests.is_empty();
        }
        ready
    }

    /// Sets the identity that partitions without one get.
    pub(crate) fn set_identity(&mut self, identity: Identity) {
        self.identity = Some(identity);
    }

    /// Takes the outcome of a batch that was sent. `retry_at` is the present for one that does not go again.
    pub(crate) fn complete(
        &mut self,
        partition: &TopicPartition,
        mut batch: Batch,
        outcome: Outcome,
        retry_at: Instant,
    ) {
        let place = self.place(partition);
        self.queues[place].in_flight.remove(&batch.order());
        batch.is_in_doubt = match outcome {
            Outcome::Retry(_) => true,
            Outcome::Renew(_) => false,
            // These speak of the last try alone.
            _ => batch.is_in_doubt,
        };
        let outcome = match outcome {
            Outcome::Retry(error) | Outcome::Renew(error)
                if retry_at >= batch.created + self.delivery_timeout || batch.tries > self.retries =>
            {
                Outcome::Lost(error)
            }
            outcome => outcome,
        };
        match outcome {
            Outcome::Delivered {
                base_offset,
                append_time,
            } => {
                let at = retry_at;
                self.deliver(
                    place,
                    batch,
                    Stored {
                        base_offset,
                        append_time,
                        at,
                    },
                );
            }
            Outcome::Retry(_) => self.try_again(place, batch, retry_at),
            Outcome::Renew(_) if self.queues[place].has_earlier(&batch) => {
                self.try_again(place, batch, retry_at)
            }
            Outcome::Renew(error) if self.transaction.is_some() => {
                self.lose(place);
                self.finish(place, batch, &error);
            }
            Outcome::Renew(_) => {
                self.lose(place);
                self.try_again(place, batch, retry_at);
            }
            Outcome::Split(error) if batch.len() > 1 => match batch.split(&self.format) {
                Ok((first, second)) => {
                    *self.incomplete.entry(first.id).or_default() += 1;
                    self.metrics.batches_split += 1;
                    self.try_again(place, first, retry_at);
                    self.try_again(place, second, retry_at);
                }
                Err(batch) => self.refuse(place, *batch, &error),
            },
            Outcome::Lost(error) => {
                self.lose(place);
                self.finish(place, batch, &error);
            }
            Outcome::Split(error) | Outcome::Refused(error) => self.refuse(place, batch, &error),
        }
        self.queues[place].settle();
    }

    fn deliver(&mut self, place: usize, batch: Batch, stored: Stored) {
        let queue = &mut self.queues[place];
        let end = stored
            .base_offset
            .map(|base| base.saturating_add(batch.len() as i64));
        queue.written_up_to = end.or(queue.written_up_to);
        queue.is_known |= batch.sequence.map(|it| it.identity) == queue.identity;
        self.done(batch.id);
        self.metrics.delivered(&batch);
        let answer = Ok(stored);
        self.finished.push(Finished { place, batch, answer });
    }

    /// Takes the batches whose senders can be told, in order: those of whose partition no earlier batch is under way.
    pub(super) fn take_finished(&mut self, into: &mut Vec<Finished>) {
        let queues = &self.queues;
        let is_due = |it: &mut Finished| {
            queues[it.place]
                .earliest()
                .is_none_or(|first| first > it.batch.order())
        };
        into.extend(self.finished.extract_if(.., is_due));
        into.sort_unstable_by_key(|it| it.batch.order());
    }

    /// The offset behind the last record that was delivered to a partition.
    pub(super) fn written_up_to(&self, partition: &TopicPartition) -> Option<i64> {
        self.queues[*self.index.get(partition)?].written_up_to
    }

    /// Fails a batch that the broker did not take. Its numbers go to those behind it, unless it may have it from an
    /// earlier try: it would confirm the next batch as a repetition, and not write it.
    fn refuse(&mut self, place: usize, batch: Batch, error: &ClientError) {
        if batch.is_in_doubt {
            self.lose(place);
        } else if let Some(sequence) = batch.sequence {
            let queue = &mut self.queues[place];
            let earliest = queue
                .rewind_to
                .map_or(sequence.first, |first| first.min(sequence.first));
            queue.rewind_to = Some(earliest);
        }
        self.finish(place, batch, error);
    }

    fn try_again(&mut self, place: usize, mut batch: Batch, not_before: Instant) {
        self.metrics.records_retried += batch.len() as u64;
        batch.not_before = not_before;
        self.queues[place].failed.push(batch);
    }

    /// The partition needs another identity, and so does the next one.
    fn lose(&mut self, place: usize) {
        let queue = &mut self.queues[place];
        queue.is_lost = true;
        if self.identity == queue.identity {
            self.identity = None;
        }
    }

    fn finish(&mut self, place: usize, batch: Batch, error: &ClientError) {
        let error = match &mut self.transaction {
            // An abort is no failure, and leaves the numbering whole as long as it takes only what was never sent.
            Some(transaction) if transaction.phase == Phase::Aborting && error.code().is_none() => {
                transaction.needs_epoch |= batch.tries > 0;
                error.clone()
            }
            Some(transaction) => transaction.fail(error),
            None => error.clone(),
        };
        self.first_failure.get_or_insert_with(|| error.clone());
        self.done(batch.id);
        self.metrics.records_failed += batch.len() as u64;
        let answer = Err(error);
        self.finished.push(Finished { place, batch, answer });
    }

    fn done(&mut self, id: u64) {
        if let Some(parts) = self.incomplete.get_mut(&id) {
            *parts -= 1;
            if *parts == 0 {
                self.incomplete.remove(&id);
            }
        }
    }

    /// Fails batches that have waited too long to be sent; says when the next would have.
    pub(crate) fn expire(&mut self, now: Instant) -> Option<Instant> {
        let mut next = None;
        for place in 0..self.queues.len() {
            while let Some(batch) = self.queues[place].waiting.front() {
                let deadline = batch.created + self.delivery_timeout;
                if deadline > now {
                    next = Some(next.map_or(deadline, |earlier: Instant| earlier.min(deadline)));
                    break;
                }
                self.expire_first(place);
            }
        }
        next
    }

    fn expire_first(&mut self, place: usize) {
        let queue = &mut self.queues[place];
        let Some(batch) = queue.waiting.pop_front() else {
            return;
        };
        if batch.sequence.is_some() {
            // It was sent before, and may have arrived.
            self.lose(place);
            self.queues[place].settle();
        }
        let error = ClientError::TimedOut {
            what: format!("delivering to {}", self.queues[place].partition).into(),
            after: self.delivery_timeout,
        };
        self.finish(place, batch, &error);
    }

    /// Fails everything that is not in flight.
    pub(crate) fn fail_waiting(&mut self, error: &ClientError) {
        for place in 0..self.queues.len() {
            while let Some(batch) = self.queues[place].waiting.pop_front() {
                self.finish(place, batch, error);
            }
        }
    }

    /// The id the next batch will get: all batches before it are complete once [`Accumulator::oldest`] is not below.
    pub(crate) fn next_batch(&self) -> u64 {
        self.next_batch
    }

    /// The oldest batch not complete; the next one's id when all are.
    pub(crate) fn oldest(&self) -> u64 {
        self.incomplete.keys().next().copied().unwrap_or(self.next_batch)
    }
}

#[cfg(test)]
mod tests;
