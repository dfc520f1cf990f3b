//! Passes requests to the group coordinator, and its requests to the share coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::{
    Catalog, FetchOffsets, FetchedTopic, GroupConfig, GroupShard, Happening, Machine, Now, StateRequest,
    Step, StreamsSettings, Timing, TopicShape,
};
use metadata::Image;
use model::{LeaderEpoch, Uuid};
use planted::Plant;

use super::super::{Answer, Moment, Node, Order, Ticket};
use super::persister::Sender;
use super::{Token, WRITE_TIMEOUT_MS};
use crate::cluster::clients::{BEAT_MS, CHANGELOG, INPUT, SESSION_MS};
use crate::cluster::messages::OfGroup;

const TIMING: Timing = Timing {
    session_timeout_ms: SESSION_MS,
    heartbeat_interval_ms: BEAT_MS,
    assignment_interval_ms: 200,
};

/// The topics that there were when a shard was loaded: those that groups read neither come nor go.
#[derive(Debug)]
struct Topics(BTreeMap<Arc<str>, TopicShape>);

impl Catalog for Topics {
    fn version(&self) -> i64 {
        0
    }

    fn topic(&self, name: &str) -> Option<TopicShape> {
        self.0.get(name).copied()
    }

    fn name(&self, id: Uuid) -> Option<Arc<str>> {
        let found = self.0.iter().find(|(_, shape)| shape.id == id);
        found.map(|(name, _)| name.clone())
    }

    fn matching(&self, _: &str) -> Vec<Arc<str>> {
        Vec::new()
    }

    fn streams(&self, _: &str) -> StreamsSettings {
        StreamsSettings {
            timing: TIMING,
            initial_delay_ms: 100,
            standbys: 1,
            warmups: 0,
            ..StreamsSettings::default()
        }
    }

    fn timing(&self, _: &str) -> Timing {
        TIMING
    }

    fn share_timing(&self, _: &str) -> Timing {
        TIMING
    }
}

pub(super) fn catalog(image: &Image) -> Arc<dyn Catalog> {
    let real = image.topics.iter().map(|topic| {
        let partitions = i32::try_from(topic.partition_count()).unwrap_or(0);
        let id = topic.id;
        (topic.name.clone(), TopicShape { id, partitions })
    });
    let dealt = [INPUT, CHANGELOG].map(|(name, shape)| (name.into(), shape));
    Arc::new(Topics(real.chain(dealt).collect()))
}

pub(super) fn config(catalog: Arc<dyn Catalog>) -> GroupConfig {
    GroupConfig {
        min_session_timeout_ms: SESSION_MS,
        initial_rebalance_delay_ms: 100,
        commit_timeout_ms: WRITE_TIMEOUT_MS,
        catalog,
        ..GroupConfig::default()
    }
}

impl Node {
    /// A member asks the coordinator.
    pub(in super::super) fn asked_of_group(&mut self, ticket: Ticket, mut asked: OfGroup, now_ms: i64) {
        if Plant::AssignBeforeRevoked.is_planted() {
            match &mut asked {
                OfGroup::Consumer(request) => request.owned = Some(coordinator::Partitions::new()),
                OfGroup::Streams(request) => request.owned = Some(coordinator::Tasks::new()),
                _ => {}
            }
        }
        let (epoch, mut alive) = (self.coordinators.groups.serving().map(|(_, epoch)| epoch), None);
        self.decide_for_group(ticket, now_ms, |shard, now, token| match asked {
            OfGroup::Join(request) => shard.join(now, request, token),
            OfGroup::Sync(request) => shard.sync(now, request, token),
            OfGroup::Leave(request) => shard.leave(now, request, token),
            OfGroup::Consumer(request) => shard.consumer_heartbeat(now, &request, token),
            OfGroup::Share(request) => shard.share_heartbeat(now, &request, token),
            OfGroup::Streams(request) => shard.streams_heartbeat(now, &request, token),
            OfGroup::Commit(request) => shard.commit(now, request, token),
            OfGroup::Heartbeat(request) => {
                alive = Some(shard.heartbeat(now, &request));
                shard.tick(now)
            }
        });
        if let Some((epoch, alive)) = epoch.zip(alive) {
            self.answer(ticket, Answer::Alive(epoch, alive));
        }
    }

    pub(super) fn decide_for_group(
        &mut self,
        ticket: Ticket,
        now_ms: i64,
        act: impl FnOnce(&mut GroupShard<Token>, Now, Token) -> Step<Token>,
    ) {
        let act = |shard: &mut GroupShard<Token>, now| act(shard, now, Token::Ticket(ticket));
        if !self.coordinators.groups.decide(&mut self.logs, now_ms, act) {
            self.answer(ticket, Answer::Elsewhere);
        }
    }

    /// What a client would be told of offsets at once, if this node coordinates groups in an epoch.
    pub(crate) fn offsets(
        &mut self,
        epoch: LeaderEpoch,
        request: FetchOffsets,
        now_ms: i64,
    ) -> Option<Vec<FetchedTopic>> {
        let seat = &mut self.coordinators.groups;
        seat.serving().filter(|(_, serves_in)| *serves_in == epoch)?;
        seat.decide(&mut self.logs, now_ms, |shard, now| {
            shard.fetch(now, request, Token::Look)
        });
        match seat.answers.pop_if(|(token, ..)| matches!(token, Token::Look))? {
            (.., coordinator::Answer::Fetch(fetched)) => fetched.ok(),
            _ => None,
        }
    }

    pub(super) fn tell_of_groups(&mut self, now_ms: i64) {
        for (token, epoch, answer) in std::mem::take(&mut self.coordinators.groups.answers) {
            match (token, answer) {
                (Token::Ticket(ticket), answer) => {
                    self.answer(ticket, Answer::Group(epoch, Box::new(answer)))
                }
                (Token::Persister, coordinator::Answer::Errand(Ok(Some(request)))) => {
                    assert!(
                        request.delete.is_empty(),
                        "no simulated client deletes share state"
                    );
                    let (state_epoch, as_of) = (request.state_epoch, request.group_log_end);
                    let asked = request.initialize.iter().map(|(id, &start_offset)| {
                        let initialize = StateRequest::Initialize {
                            state_epoch,
                            start_offset,
                        };
                        (*id, StateRequest::AsOf(as_of, initialize.into()))
                    });
                    let asked = asked.collect();
                    self.persist(Sender::Group(request), asked, now_ms);
                }
                _ => {}
            }
        }
        let (seat, logs) = (&mut self.coordinators.groups, &mut self.logs);
        for event in std::mem::take(&mut seat.events) {
            let group = &event.group;
            match event.what {
                Happening::Gathered(_) | Happening::Assigned(_) => {
                    self.orders.push(Order::Happened(Moment::Rebalanced));
                }
                Happening::ErrandDue => {
                    seat.decide(logs, now_ms, |shard, now| {
                        shard.share_errand(now, group, Token::Persister)
                    });
                }
                Happening::PlanningDue => {
                    if let Some(planning) = seat.serving().and_then(|(shard, _)| shard.planning(group)) {
                        seat.decide(logs, now_ms, |shard, now| shard.planned(now, planning.run()));
                    }
                    if let Some(planning) = seat
                        .serving()
                        .and_then(|(shard, _)| shard.streams_planning(group))
                    {
                        seat.decide(logs, now_ms, |shard, now| {
                            shard.streams_planned(now, planning.run())
                        });
                    }
                }
                _ => {}
            }
        }
    }
}
