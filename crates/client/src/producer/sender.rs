//! The producer's background task: takes full batches from the accumulator, sends them to the leaders of their
//! partitions, and brings back what became of them.
//!
//! Each broker has a lane of its own, so that a broker that does not answer holds up nobody else; within a lane requests
//! leave in order.

use std::collections::{BTreeSet, HashMap};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use model::{ErrorCode, ProducerEpoch, ProducerId, TopicPartition};
use tokio::sync::mpsc;
use tokio::time::Instant;
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::produce::{LeaderIdAndEpoch, ProduceRequest};

use super::Shared;
use super::accumulator::{Finished, Outcome, Protocol, Ready};
use super::batch::Identity;
use super::coordinator::pause_for_markers;
use super::metrics::Hooks;
use super::request::{Answered, Prepared, outcomes, prepare};
use crate::backoff::Backoff;
use crate::client::{Client, Use, WhenMissing};
use crate::config::{Acks, ProducerConfig};
use crate::error::{BrokerError, ClientError, without_leader};
use crate::metadata::Metadata;
use crate::patience::{FailingPartition, Patience};

/// How long the sender sleeps when there is nothing to wait for.
const IDLE: Duration = Duration::from_secs(60);

/// What the sender's helpers bring back.
enum Event {
    /// The outcomes of one request.
    Done {
        leader: i32,
        took: Duration,
        results: Vec<Answered>,
    },
    /// A producer id, or why there is none.
    Identity(Result<Identity, ClientError>),
    /// Metadata was asked for anew.
    Refreshed,
}

pub(crate) struct Sender {
    client: Client,
    config: ProducerConfig,
    shared: Arc<Shared>,
    lanes: HashMap<i32, Lane>,
    events: mpsc::Sender<Event>,
    inbox: mpsc::Receiver<Event>,
    is_identifying: bool,
    is_refreshing: bool,
    /// Topics whose leaders seem to have moved.
    stale: BTreeSet<Arc<str>>,
    failing: FailingPartition,
    hints: Hints,
    hooks: Hooks,
    /// Empty between rounds; kept for its room.
    finished: Vec<Finished>,
}

/// The leaders that brokers named in their refusals, until the metadata has caught up.
#[derive(Default)]
struct Hints(HashMap<TopicPartition, LeaderIdAndEpoch>);

impl Hints {
    /// The leader of a partition and its epoch, by the later of hint and metadata.
    fn leader(&self, partition: &TopicPartition, metadata: &Metadata) -> Option<(Option<i32>, i32)> {
        let known = metadata.topic(&partition.topic)?.partition(partition.partition)?;
        Some(match self.0.get(partition) {
            Some(hint) if hint.leader_epoch > known.leader_epoch => (Some(hint.leader_id), hint.leader_epoch),
            _ => (known.leader, known.leader_epoch),
        })
    }

    /// Takes what a refusal by the broker `refuser` says; whether there is another broker to go to at once.
    fn follow(
        &mut self,
        partition: &TopicPartition,
        hint: Option<&LeaderIdAndEpoch>,
        refuser: i32,
        metadata: &Metadata,
    ) -> bool {
        if let (Some(hint), Some((leader, epoch))) = (hint, self.leader(partition, metadata))
            && hint.leader_id != refuser
            && (hint.leader_epoch > epoch || (hint.leader_epoch == epoch && leader == Some(hint.leader_id)))
        {
            self.0.insert(partition.clone(), hint.clone());
            return true;
        }
        self.0.remove(partition);
        false
    }
}

struct Lane {
    requests: mpsc::Sender<Prepared>,
    in_flight: usize,
}

impl Sender {
    pub(crate) fn new(client: Client, config: ProducerConfig, shared: Arc<Shared>) -> Sender {
        let (events, inbox) = mpsc::channel(64);
        Sender {
            hooks: Hooks::new(&client.config().client_id),
            hints: Hints::default(),
            finished: Vec::new(),
            client,
            config,
            shared,
            lanes: HashMap::new(),
            events,
            inbox,
            is_identifying: false,
            is_refreshing: false,
            stale: BTreeSet::new(),
            failing: FailingPartition::default(),
        }
    }

    /// Works until the producer is gone and what was in flight then is answered.
    pub(crate) async fn run(mut self) {
        let mut alarm = pin!(tokio::time::sleep(IDLE));
        let mut is_idle = false;
        loop {
            let wake_at = self.send_ready();
            if self.tell_finished() && self.shared.is_abandoned() {
                return;
            }
            let now = Instant::now();
            if wake_at.is_some_and(|at| at <= now) {
                tokio::task::coop::consume_budget().await;
            } else {
                // An alarm that comes too early costs one round; setting it anew each round would cost more.
                let at = wake_at.unwrap_or(now + IDLE);
                if at < alarm.deadline() || alarm.deadline() <= now {
                    alarm.as_mut().reset(at);
                }
                tokio::select! {
                    biased;
                    Some(event) = self.inbox.recv() => self.take(event),
                    () = self.shared.wake.notified() => is_idle = false,
                    () = &mut alarm => if wake_at.is_none() && std::mem::replace(&mut is_idle, true) {
                        self.shared.accumulator.lock().format.shrink();
                    },
                }
            }
            while let Ok(event) = self.inbox.try_recv() {
                self.take(event);
            }
        }
    }

    /// Answers the records that have an outcome, with no lock held, and then who flushes; whether none is left.
    fn tell_finished(&mut self) -> bool {
        let mut accumulator = self.shared.accumulator.lock();
        accumulator.take_finished(&mut self.finished);
        let (oldest, next) = (accumulator.oldest(), accumulator.next_batch());
        drop(accumulator);
        for finished in self.finished.drain(..) {
            self.hooks.finished(&finished);
            finished.batch.answer(finished.answer);
        }
        self.shared.publish_progress(oldest);
        oldest == next
    }

    /// Sends what is due; returns when to look again at the latest.
    fn send_ready(&mut self) -> Option<Instant> {
        let now = Instant::now();
        let is_flushing = self.shared.flushing.load(Ordering::Acquire) > 0;
        let metadata = self.client.metadata();
        let mut accumulator = self.shared.accumulator.lock();
        if self.shared.is_abandoned() {
            accumulator.fail_waiting(&ClientError::Closed);
        }
        let expiry = accumulator.expire(now);
        accumulator.fail_doomed();
        // While the first batch lingers.
        let must_add = accumulator.begin_adding();
        let has_room = |lane: &Lane| lane.in_flight < self.config.max_in_flight;
        let mut ready = accumulator.take_ready(
            now,
            is_flushing,
            |partition| self.hints.leader(partition, &metadata)?.0,
            |leader| self.lanes.get(&leader).is_none_or(has_room),
        );
        let protocol = accumulator
            .transaction
            .as_ref()
            .and_then(|it| Some(it.standing?.protocol));
        drop(accumulator);
        if must_add {
            tokio::spawn(add_partitions(self.shared.clone()));
        }
        if ready.needs_identity {
            self.identify();
        }
        for (partition, since) in std::mem::take(&mut ready.leaderless) {
            self.failing
                .failed("producing to", &partition, since, &without_leader());
            self.stale.insert(partition.topic);
        }
        self.refresh();
        // A round takes one batch of each partition: where it took any, more may be ready.
        let again = (!ready.requests.is_empty()).then_some(now);
        let wake_at = [again, ready.wake_at, expiry].into_iter().flatten().min();
        self.dispatch(ready, &metadata, protocol);
        wake_at
    }

    fn dispatch(&mut self, ready: Ready, metadata: &Metadata, protocol: Option<Protocol>) {
        for (leader, batches) in ready.requests {
            let timeout_ms = self.client.timeout_ms();
            let (prepared, unsendable) = prepare(batches, &self.config, timeout_ms, metadata, protocol);
            if !unsendable.is_empty() {
                let mut accumulator = self.shared.accumulator.lock();
                for (partition, batch, error) in unsendable {
                    accumulator.complete(&partition, batch, Outcome::Refused(error), Instant::now());
                }
            }
            if prepared.batches.is_empty() {
                continue;
            }
            let lane = self.lanes.entry(leader).or_insert_with(|| {
                let (requests, waiting) = mpsc::channel(self.config.max_in_flight.max(1));
                let lane = run_lane(leader, self.client.clone(), waiting, self.events.clone());
                tokio::spawn(lane);
                Lane {
                    requests,
                    in_flight: 0,
                }
            });
            lane.in_flight += 1;
            // The lane takes as many as may be in flight, and lives as long as its sender.
            let _ = lane.requests.try_send(prepared);
        }
    }

    fn take(&mut self, event: Event) {
        match event {
            Event::Done {
                leader,
                took,
                results,
            } => {
                if let Some(lane) = self.lanes.get_mut(&leader) {
                    lane.in_flight = lane.in_flight.saturating_sub(1);
                }
                self.complete(leader, took, results);
            }
            Event::Identity(Ok(identity)) => {
                self.is_identifying = false;
                self.shared.accumulator.lock().set_identity(identity);
            }
            // It is asked for again while batches wait: each has its own time.
            Event::Identity(Err(error)) if error.is_retriable() => self.is_identifying = false,
            Event::Identity(Err(error)) => {
                self.is_identifying = false;
                self.shared.accumulator.lock().fail_waiting(&error);
            }
            Event::Refreshed => self.is_refreshing = false,
        }
    }

    fn complete(&mut self, leader: i32, took: Duration, results: Vec<Answered>) {
        let now = Instant::now();
        self.hooks.requested(took);
        let pauses: Vec<Duration> = results.iter().map(|it| self.pause_after(leader, it)).collect();
        let mut accumulator = self.shared.accumulator.lock();
        accumulator.metrics.requested(took);
        for (it, pause) in results.into_iter().zip(pauses) {
            accumulator.complete(&it.partition, it.batch, it.outcome, now + pause);
        }
    }

    /// Learns from what became of a batch; how long it waits if it goes again.
    fn pause_after(&mut self, leader: i32, answered: &Answered) -> Duration {
        let Answered { partition, batch, .. } = answered;
        let error = match &answered.outcome {
            Outcome::Retry(error) | Outcome::Renew(error) => error,
            Outcome::Delivered { .. } => {
                self.failing.succeeded(partition);
                return Duration::ZERO;
            }
            _ => {
                self.failing.given_up(partition);
                return Duration::ZERO;
            }
        };
        self.failing
            .failed("producing to", partition, batch.created(), error);
        self.hooks.retried.increment(batch.len() as u64);
        tracing::debug!(%partition, %error, records = batch.len(), "retrying produce");
        // The second is what those get that were sent behind one that was refused.
        if let Some(ErrorCode::ConcurrentTransactions | ErrorCode::OutOfOrderSequenceNumber) = error.code() {
            return pause_for_markers(batch.tries());
        }
        self.stale.insert(partition.topic.clone());
        if self.hints.follow(
            partition,
            answered.hint.as_ref(),
            leader,
            &self.client.current_metadata(),
        ) {
            return Duration::ZERO;
        }
        let mut backoff = Backoff::new(self.client.config());
        (0..batch.tries().min(32)).fold(Duration::ZERO, |_, _| backoff.pause())
    }

    /// Asks for a producer id, unless that is under way.
    fn identify(&mut self) {
        if std::mem::replace(&mut self.is_identifying, true) {
            return;
        }
        let (client, events) = (self.client.clone(), self.events.clone());
        tokio::spawn(async move {
            let identity = init_producer_id(&client).await;
            let _ = events.send(Event::Identity(identity)).await;
        });
    }

    /// Looks for the leaders of topics that seem to have moved, unless that is under way.
    fn refresh(&mut self) {
        if self.stale.is_empty() || std::mem::replace(&mut self.is_refreshing, true) {
            return;
        }
        let topics = std::mem::take(&mut self.stale);
        let (client, events) = (self.client.clone(), self.events.clone());
        tokio::spawn(async move {
            let names = Vec::from_iter(topics);
            if let Err(error) = client.look_for_leaders(&names, WhenMissing::Create).await {
                tracing::debug!(%error, "refreshing metadata");
            }
            tokio::time::sleep(client.config().retry_backoff).await;
            let _ = events.send(Event::Refreshed).await;
        });
    }
}

/// Tells the coordinator of the partitions whose records wait for that, for as long as any do.
async fn add_partitions(shared: Arc<Shared>) {
    if let Some(coordinator) = &shared.coordinator {
        let outcome = coordinator
            .add_partitions(|| shared.accumulator.lock().unadded())
            .await;
        shared.accumulator.lock().added(outcome);
        shared.wake.notify_one();
    }
}

async fn init_producer_id(client: &Client) -> Result<Identity, ClientError> {
    const WHAT: &str = "initializing the producer id";
    let request = InitProducerIdRequest {
        transactional_id: None,
        transaction_timeout_ms: i32::MAX,
        ..InitProducerIdRequest::default()
    };
    client
        .retry(WHAT, || async {
            let connection = client.to_any().await?;
            let response = connection.call(&request, client.config().request_timeout).await?;
            match BrokerError::from_code(response.error_code, None) {
                // Brokers name the cluster, whose IdempotentWrite would do too.
                Some(error) if error.is_denial() => Err(ClientError::broker(WHAT, error.needing_any_topic())),
                Some(error) => Err(ClientError::broker(WHAT, error)),
                None => Ok(Identity {
                    id: ProducerId(response.producer_id),
                    epoch: ProducerEpoch(response.producer_epoch),
                }),
            }
        })
        .await
}

/// Sends the requests for one broker in order, and waits for their answers beside that.
async fn run_lane(
    leader: i32,
    client: Client,
    mut requests: mpsc::Receiver<Prepared>,
    events: mpsc::Sender<Event>,
) {
    // It holds no more than the sender has in flight.
    let (started, mut awaited) = mpsc::unbounded_channel();
    let sending = async move {
        while let Some(prepared) = requests.recv().await {
            let began = Instant::now();
            let answer = start(leader, &client, &prepared).await;
            let _ = started.send((prepared, began, answer));
        }
    };
    let receiving = async move {
        while let Some((prepared, began, answer)) = awaited.recv().await {
            let mut patience = Patience::since("producing records", began);
            let answer = match answer {
                Ok(answer) => patience.watch(answer).await,
                Err(error) => Err(error),
            };
            let results = match answer {
                Ok(Some(response)) => {
                    patience.succeeded();
                    outcomes(prepared, response)
                }
                Ok(None) => all(prepared, || Outcome::Delivered {
                    base_offset: None,
                    append_time: None,
                }),
                Err(error) => all(prepared, || failed(error.clone())),
            };
            let took = began.elapsed();
            let _ = events
                .send(Event::Done {
                    leader,
                    took,
                    results,
                })
                .await;
        }
    };
    tokio::join!(sending, receiving);
}

type Response = wire::messages::produce::ProduceResponse;

/// Hands a request to the connection; the future is its answer, `None` where none comes.
async fn start(
    leader: i32,
    client: &Client,
    prepared: &Prepared,
) -> Result<impl Future<Output = Result<Option<Response>, ClientError>> + Send + use<>, ClientError> {
    let connection = client.to_broker(leader, Use::Calls).await?;
    let version = connection.version::<ProduceRequest>()?.min(prepared.version_max);
    let timeout = client.config().request_timeout;
    let is_answered = prepared.request.acks != Acks::None.code();
    let answer = if is_answered {
        Some(connection.start(&prepared.request, version, timeout).await?)
    } else {
        connection.cast(&prepared.request, version).await?;
        None
    };
    Ok(async move {
        match answer {
            Some(answer) => {
                let response = answer.await?;
                connection.throttle(response.throttle_time_ms);
                Ok(Some(response))
            }
            None => Ok(None),
        }
    })
}

fn all(prepared: Prepared, outcome: impl Fn() -> Outcome) -> Vec<Answered> {
    let batches = prepared.batches.into_iter();
    batches
        .map(|(partition, batch)| Answered {
            partition,
            batch,
            outcome: outcome(),
            hint: None,
        })
        .collect()
}

/// What a failed request means for its batches: what was never sent is refused, of the rest nobody knows.
fn failed(error: ClientError) -> Outcome {
    match error {
        ClientError::UnsupportedApi { .. } | ClientError::Unencodable { .. } => Outcome::Refused(error),
        _ if error.is_retriable() => Outcome::Retry(error),
        _ => Outcome::Lost(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::producer::topics::tests::three_racks;

    #[test]
    fn a_hint_is_followed_at_once_unless_it_is_older_than_what_is_known() {
        let (metadata, partition) = (three_racks(), TopicPartition::new("t", 0));
        let mut hints = Hints::default();
        let mut refused = |by, leader_id, leader_epoch| {
            let hint = LeaderIdAndEpoch {
                leader_id,
                leader_epoch,
            };
            let is_at_once = hints.follow(&partition, Some(&hint), by, &metadata);
            (
                is_at_once,
                hints.leader(&partition, &metadata).unwrap().0.unwrap(),
            )
        };
        assert_eq!(refused(0, 1, 6), (true, 1));
        assert_eq!(refused(0, 1, 6), (true, 1), "the next batch that was in flight");
        assert_eq!(
            refused(1, 0, 5),
            (false, 0),
            "the new leader does not know it yet"
        );
        assert_eq!(refused(0, 2, 5), (false, 0), "one epoch has one leader");
    }
}
