//! Which broker is asked for what: the leader, the one that a former leader named (KIP-951), or a replica nearby (KIP-392).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use model::{TopicPartition, Uuid};
use tokio::time::Instant;
use wire::Str;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic, ForgottenTopic};

use super::answers::{Answer, Asked};
use super::{Fetcher, Incoming};
use crate::client::{Client, Use};
use crate::config::ConsumerConfig;
use crate::consumer::positions::{Place, Position, Positions};
use crate::consumer::session::{SessionRequest, Wanted};
use crate::error::{ClientError, without_leader};
use crate::metadata::Metadata;

/// Answers of one partition that wait to be given out, at most.
const AHEAD: usize = 2;
/// The first version that names topics by nothing but their ids.
const NAMED_BY_ID_FROM: i16 = 13;
/// From so many bytes on, the caller is busy with an answer for longer than sending a request takes.
const LARGE: usize = 32 << 10;

/// The connections of one consumer, closed when it and its requests are gone. A broker answers in order: on a shared one,
/// a consumer that waits for records would hold up all others of its client.
#[derive(Debug)]
pub(super) struct Connections {
    client: Client,
    usage: Use,
}

impl Connections {
    pub(super) fn new(client: Client) -> Connections {
        static CONSUMERS: AtomicU64 = AtomicU64::new(0);
        let usage = Use::FetchesOf(CONSUMERS.fetch_add(1, Ordering::Relaxed));
        Connections { client, usage }
    }
}

impl Drop for Connections {
    fn drop(&mut self) {
        self.client.forget_connections(self.usage);
    }
}

/// What a look at all partitions found.
#[derive(Default)]
struct Plan<'a> {
    /// What could be asked for, and of which broker.
    wanted: Vec<(i32, &'a TopicPartition, Asked)>,
    /// Brokers of partitions that have no room yet. A request without those would wait at the broker for the others,
    /// which may be idle, while those run dry.
    held_back: BTreeSet<i32>,
    /// A partition is left out that will soon be wanted: requests must not wait long at their brokers.
    is_incomplete: bool,
    /// Partitions of topics that were deleted and made again.
    made_anew: Vec<TopicPartition>,
}

impl Fetcher {
    /// Asks every broker that is not busy for what is wanted of it. Waits for nothing. True when a request should leave
    /// before the caller gets to work: a task that was just spawned runs only when the one that spawned it yields.
    pub(crate) fn send_fetches(&mut self, positions: &mut Positions) -> bool {
        self.buffered
            .retain(|fetched| positions.current(&fetched.partition, fetched.serial).is_some());
        let plan = self.plan(positions);
        let mut by_broker: BTreeMap<i32, BTreeMap<TopicPartition, Asked>> = BTreeMap::new();
        for (broker, partition, asked) in plan.wanted {
            if !plan.held_back.contains(&broker) {
                by_broker
                    .entry(broker)
                    .or_default()
                    .insert(partition.clone(), asked);
            }
        }
        let mut wait = self.config.fetch_max_wait;
        if plan.is_incomplete {
            wait = wait.min(self.client.config().retry_backoff);
        }
        for partition in plan.made_anew {
            // Before the first fetch it may be the metadata that was stale: the group's offset is looked up again.
            let mut place = Place::Committed;
            if positions
                .get(&partition)
                .is_some_and(|it| !it.route.topic_id.is_zero())
            {
                tracing::warn!(%partition, "topic was deleted and re-created; applying auto.offset.reset");
                place = Place::End(self.config.auto_offset_reset);
            }
            positions.move_to(&partition, place);
            positions.change(&partition, |it| it.end = None);
        }
        self.refresh_stale();
        let is_sending = !by_broker.is_empty();
        for (broker, asked) in by_broker {
            self.send_fetch(broker, asked, wait, positions);
        }
        is_sending && self.buffered.iter().map(|fetched| fetched.size).sum::<usize>() >= LARGE
    }

    fn plan<'a>(&mut self, positions: &'a Positions) -> Plan<'a> {
        let (metadata, now) = (self.client.metadata(), Instant::now());
        let mut plan = Plan::default();
        self.is_backing_off = false;
        for (partition, position) in positions.iter().filter(|(_, it)| !it.ahead.is_asked) {
            if position.is_paused {
                plan.is_incomplete |= position.ahead.answers > 0;
                continue;
            }
            let is_backing_off = position.route.not_before.is_some_and(|at| now < at);
            self.is_backing_off |= is_backing_off;
            let Some(next) = position.next_fetch().filter(|_| !is_backing_off) else {
                plan.is_incomplete = true;
                continue;
            };
            let Some((broker, asked)) = source(&metadata, partition, position, next, now) else {
                plan.is_incomplete = true;
                self.unreadable(partition, &without_leader());
                continue;
            };
            let ids = [position.route.known_topic_id(), asked.wanted.topic_id];
            if ids[0] != ids[1] && !ids.iter().any(|id| id.is_zero()) {
                plan.made_anew.push(partition.clone());
                plan.is_incomplete = true;
            } else if position.ahead.answers >= AHEAD {
                plan.held_back.insert(broker);
            } else if !self.nodes.get(&broker).is_some_and(|node| node.is_busy) {
                plan.wanted.push((broker, partition, asked));
            }
        }
        plan
    }

    fn send_fetch(
        &mut self,
        broker: i32,
        asked: BTreeMap<TopicPartition, Asked>,
        wait: Duration,
        positions: &mut Positions,
    ) {
        let node = self.nodes.entry(broker).or_default();
        node.is_busy = true;
        for (partition, it) in &asked {
            positions.change(partition, |position| {
                position.ahead.is_asked = true;
                // A deposed leader may never return an error, so the search for its successor does not wait for one.
                let route = &mut position.route;
                route.stale_since = it
                    .is_leader_stale
                    .then(|| route.stale_since.unwrap_or_else(Instant::now));
                if route.doubts_leader() {
                    self.stale.insert(partition.topic.clone());
                }
                // It was assigned anew between two requests: only a new session tells its end again.
                if position.end.is_none() && node.session.knows(partition) {
                    node.session.failed();
                }
            });
        }
        let named_by_id = asked.values().all(|it| !it.wanted.topic_id.is_zero());
        let wants = asked.iter().map(|(partition, it)| (partition.clone(), it.wanted));
        let rack = self.client.config().client_rack.as_deref();
        let request = FetchRequest {
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            rack_id: rack.unwrap_or_default().into(),
            ..fetch_request(&self.config, node.session.request(wants.collect()))
        };
        let (connections, outbox) = (self.connections.clone(), self.outbox.clone());
        let timeout = self.client.config().request_timeout + wait;
        tokio::spawn(async move {
            let began = Instant::now();
            let response = fetch(&connections, broker, &request, named_by_id, timeout).await;
            let answer = Answer {
                broker,
                asked,
                took: began.elapsed(),
                response,
            };
            let _ = outbox.send(Incoming::Fetched(answer)).await;
        });
    }
}

/// The broker to ask for a partition, and what to tell it; `None` while no leader is known.
fn source(
    metadata: &Metadata,
    partition: &TopicPartition,
    position: &Position,
    (offset, last_epoch): (i64, i32),
    now: Instant,
) -> Option<(i32, Asked)> {
    let topic = metadata.topic(&partition.topic)?;
    let known = topic.partition(partition.partition)?;
    let (leader, leader_epoch) = match position.route.hint {
        Some((leader, epoch)) if epoch > known.leader_epoch => (leader, epoch),
        _ => (known.leader?, known.leader_epoch),
    };
    let nearby = position.route.nearby;
    let broker = nearby
        .filter(|(_, until)| now < *until)
        .map_or(leader, |(id, _)| id);
    let wanted = Wanted {
        topic_id: topic.id,
        offset,
        leader_epoch,
        // A leader that has not heard of that epoch would call a good offset out of range.
        last_epoch: if last_epoch <= leader_epoch {
            last_epoch
        } else {
            -1
        },
    };
    let asked = Asked {
        wanted,
        serial: position.serial,
        is_of_leader: broker == leader,
        is_leader_stale: (0..last_epoch).contains(&leader_epoch),
    };
    Some((broker, asked))
}

async fn fetch(
    connections: &Connections,
    broker: i32,
    request: &FetchRequest,
    named_by_id: bool,
    timeout: Duration,
) -> Result<FetchResponse, ClientError> {
    let connection = connections.client.to_broker(broker, connections.usage).await?;
    let mut version = connection.version::<FetchRequest>()?;
    if !named_by_id {
        version = version.min(NAMED_BY_ID_FROM - 1);
    }
    let response = connection.call_at(request, version, timeout).await?;
    connection.throttle(response.throttle_time_ms);
    Ok(response)
}

fn fetch_request(config: &ConsumerConfig, session: SessionRequest) -> FetchRequest {
    let mut topics: BTreeMap<(Arc<str>, Uuid), Vec<FetchPartition>> = BTreeMap::new();
    for (partition, wanted) in session.fetch {
        let entry = FetchPartition {
            partition: partition.partition,
            current_leader_epoch: wanted.leader_epoch,
            fetch_offset: wanted.offset,
            last_fetched_epoch: wanted.last_epoch,
            partition_max_bytes: config.max_partition_fetch_bytes,
            ..FetchPartition::default()
        };
        topics
            .entry((partition.topic, wanted.topic_id))
            .or_default()
            .push(entry);
    }
    let mut forgotten: BTreeMap<(Arc<str>, Uuid), Vec<i32>> = BTreeMap::new();
    for (partition, topic_id) in session.forget {
        let indexes = forgotten.entry((partition.topic, topic_id)).or_default();
        indexes.push(partition.partition);
    }
    FetchRequest {
        min_bytes: config.fetch_min_bytes,
        max_bytes: config.fetch_max_bytes,
        isolation_level: config.isolation_level.code(),
        session_id: session.id,
        session_epoch: session.epoch,
        topics: topics
            .into_iter()
            .map(|((name, topic_id), partitions)| FetchTopic {
                topic_id,
                topic: Str::from(&*name),
                partitions,
            })
            .collect(),
        forgotten_topics_data: forgotten
            .into_iter()
            .map(|((name, topic_id), partitions)| ForgottenTopic {
                topic_id,
                topic: Str::from(&*name),
                partitions,
            })
            .collect(),
        ..FetchRequest::default()
    }
}
