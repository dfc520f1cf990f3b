//! Fetches ahead: one request at a time to each broker. While the records of one answer are given out, the next is on its
//! way; a partition with two answers waiting is not asked for. [`requests`] asks, [`answers`] takes in.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use model::TopicPartition;
use tokio::sync::mpsc;
use tokio::time::Instant;

mod answers;
mod requests;

use super::fetched::Fetched;
use super::gathering::Gathering;
use super::metrics::{ConsumerMetrics, Instruments};
use super::positions::Positions;
use super::record::ConsumerRecord;
use super::session::FetchSession;
use crate::client::{Client, WhenMissing};
use crate::config::ConsumerConfig;
use crate::error::ClientError;
use crate::patience::FailingPartition;
use answers::Answer;
use requests::Connections;

/// For so long after a poll, single records are given out without a look at the group and the brokers.
const UNDISTURBED: Duration = Duration::from_millis(1);

/// What the tasks of this fetcher bring back.
enum Incoming {
    Fetched(Answer),
    /// Metadata was asked for anew; topics of which it was not to be had, and a login that was refused.
    Refreshed(Vec<Arc<str>>, Option<ClientError>),
}

#[derive(Debug, Default)]
struct Node {
    session: FetchSession,
    is_busy: bool,
}

#[derive(Debug)]
pub(crate) struct Fetcher {
    client: Client,
    config: ConsumerConfig,
    connections: Arc<Connections>,
    nodes: HashMap<i32, Node>,
    buffered: VecDeque<Fetched>,
    outbox: mpsc::Sender<Incoming>,
    inbox: mpsc::Receiver<Incoming>,
    /// Topics whose leaders seem to have moved, and when to ask about them next.
    stale: BTreeSet<Arc<str>>,
    refreshed: Option<Instant>,
    is_refreshing: bool,
    /// The last look at the partitions left one out for a pause after a failure.
    is_backing_off: bool,
    /// Until when [`Fetcher::next_at_hand`] gives out records.
    undisturbed_until: Option<Instant>,
    failing: FailingPartition,
    instruments: Instruments,
    pub(crate) metrics: ConsumerMetrics,
}

impl Fetcher {
    pub(crate) fn new(client: Client, config: ConsumerConfig) -> Fetcher {
        let (outbox, inbox) = mpsc::channel(64);
        Fetcher {
            connections: Arc::new(Connections::new(client.clone())),
            instruments: Instruments::new(&client.config().client_id),
            client,
            config,
            nodes: HashMap::new(),
            buffered: VecDeque::new(),
            outbox,
            inbox,
            stale: BTreeSet::new(),
            refreshed: None,
            is_refreshing: false,
            is_backing_off: false,
            undisturbed_until: None,
            failing: FailingPartition::default(),
            metrics: ConsumerMetrics::default(),
        }
    }

    /// Waits for an answer and takes it in.
    pub(crate) async fn receive(&mut self, positions: &mut Positions) -> Result<(), ClientError> {
        // This holds a sender itself, so the channel does not end.
        match self.inbox.recv().await {
            Some(incoming) => self.take_in(incoming, positions),
            None => Ok(()),
        }
    }

    /// Takes in the answers that are there.
    pub(crate) fn receive_ready(&mut self, positions: &mut Positions) -> Result<(), ClientError> {
        while let Ok(incoming) = self.inbox.try_recv() {
            self.take_in(incoming, positions)?;
        }
        Ok(())
    }

    fn take_in(&mut self, incoming: Incoming, positions: &mut Positions) -> Result<(), ClientError> {
        match incoming {
            Incoming::Fetched(answer) => self.take(answer, positions),
            Incoming::Refreshed(failed, refusal) => {
                self.is_refreshing = false;
                self.stale.extend(failed);
                refusal.map_or(Ok(()), Err)
            }
        }
    }

    /// A partition cannot be read for now: its leader may have moved.
    pub(crate) fn unreadable(&mut self, partition: &TopicPartition, error: &ClientError) {
        self.failing
            .failed("fetching from", partition, Instant::now(), error);
        self.stale.insert(partition.topic.clone());
    }

    /// Looks for the leaders of topics that seem to have moved, no more often than the backoff allows.
    fn refresh_stale(&mut self) {
        let pause = self.client.config().retry_backoff;
        if self.stale.is_empty()
            || self.is_refreshing
            || self.refreshed.is_some_and(|at| at.elapsed() < pause)
        {
            return;
        }
        self.refreshed = Some(Instant::now());
        self.is_refreshing = true;
        let topics: Vec<Arc<str>> = std::mem::take(&mut self.stale).into_iter().collect();
        let (client, outbox) = (self.client.clone(), self.outbox.clone());
        tokio::spawn(async move {
            let (failed, refusal) = match client.look_for_leaders(&topics, WhenMissing::Fail).await {
                Ok(()) => (Vec::new(), None),
                Err(error @ ClientError::Authentication { .. }) => (topics, Some(error)),
                Err(error) => {
                    tracing::debug!(%error, "refreshing metadata");
                    (topics, None)
                }
            };
            let _ = outbox.send(Incoming::Refreshed(failed, refusal)).await;
        });
    }

    /// Whether something is to be tried again after a pause although no answer is awaited.
    pub(crate) fn has_to_retry(&self) -> bool {
        !self.stale.is_empty() || self.is_backing_off
    }

    /// A poll begins, and may be dropped half way through a rebalance: no record is given out before one has come through.
    pub(crate) fn disturb(&mut self) {
        self.undisturbed_until = None;
    }

    /// The next record, where a poll has just seen to everything else. Errors are left for the next poll.
    pub(crate) fn next_at_hand(&mut self, positions: &mut Positions) -> Option<ConsumerRecord> {
        self.undisturbed_until.filter(|until| Instant::now() < *until)?;
        let mut record = None;
        let _ = self.give_out(&mut record, positions);
        record
    }

    /// Gives out as much as is wanted, and moves the positions behind it. True when something was in the buffer that was
    /// given out or passed over, such as the marker of a transaction.
    pub(crate) fn drain(
        &mut self,
        gathering: &mut impl Gathering,
        positions: &mut Positions,
    ) -> Result<bool, ClientError> {
        self.undisturbed_until = Some(Instant::now() + UNDISTURBED);
        let before = self.metrics.records;
        match self.give_out(gathering, positions) {
            // What came before the damage is given out first.
            Err(_) if self.metrics.records > before => Ok(true),
            Err((partition, error)) => {
                positions.start_over(&partition);
                Err(error)
            }
            Ok(has_moved) => Ok(has_moved),
        }
    }

    fn give_out(
        &mut self,
        gathering: &mut impl Gathering,
        positions: &mut Positions,
    ) -> Result<bool, (TopicPartition, ClientError)> {
        let (mut next, mut has_moved) = (0, false);
        while !gathering.is_full()
            && let Some(fetched) = self.buffered.get_mut(next)
        {
            let Some(position) = positions.current(&fetched.partition, fetched.serial) else {
                self.buffered.remove(next);
                continue;
            };
            if position.is_paused {
                next += 1;
                continue;
            }
            let (offset, count) = (fetched.next_offset(), gathering.count());
            let read = gathering.gather(fetched);
            self.metrics.records += (gathering.count() - count) as u64;
            if fetched.next_offset() != offset {
                position.advance(fetched.next_offset(), fetched.leader_epoch());
                has_moved = true;
            }
            if read.map_err(|error| (fetched.partition.clone(), error))? {
                position.ahead.answers = position.ahead.answers.saturating_sub(1);
                self.buffered.remove(next);
                // There is room for another answer.
                self.undisturbed_until = None;
            }
        }
        Ok(has_moved)
    }
}

impl Drop for Fetcher {
    fn drop(&mut self) {
        self.instruments.report(&self.metrics, &Positions::default());
    }
}
