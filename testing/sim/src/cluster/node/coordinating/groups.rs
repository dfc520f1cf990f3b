//! Passes requests to the group coordinator, and its requests to the share coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::{
    Catalog, FetchOffsets, FetchedTopic, GroupConfig, GroupShard, Happening, Machine, Now, PartitionId,
    Setback, ShareKey, ShareStateError, StateRequest, Step, StreamsSettings, Timing, TopicShape,
};
use metadata::Image;
use model::{LeaderEpoch, SHARE_GROUP_STATE, Uuid};

use super::super::{Answer, Flight, Moment, Node, Order, Question, Ticket};
use super::{Chore, PAUSE_MS, Token, WRITE_TIMEOUT_MS};
use crate::cluster::clients::{BEAT_MS, CHANGELOG, INPUT, SESSION_MS};
use crate::cluster::messages::OfGroup;
use planted::Plant;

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
                (Token::Errand, coordinator::Answer::Errand(Ok(Some(errand)))) => {
                    let own = &mut self.coordinators;
                    let chore = Chore::new(&mut own.last_chore, errand.initialize.keys().copied().collect());
                    own.errand = Some((errand, chore, BTreeMap::new()));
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
                        shard.share_errand(now, group, Token::Errand)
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

    /// Has the state of share partitions begun, for as long as their group wants that, and then tells the group.
    pub(super) fn run_errand(&mut self, now_ms: i64) {
        let is_due = |(_, chore, _): &mut (_, Chore, _)| chore.due_ms().is_some_and(|due| due <= now_ms);
        let Some((errand, mut chore, setbacks)) = self.coordinators.errand.take_if(is_due) else {
            return;
        };
        let seat = &mut self.coordinators.groups;
        if !seat.serving().is_some_and(|(shard, _)| shard.awaits(&errand)) {
            return;
        }
        if chore.left.is_empty() {
            seat.decide(&mut self.logs, now_ms, |shard, now| {
                shard.share_errand_done(now, &errand, &setbacks, Token::Nobody)
            });
            return;
        }
        let left = errand
            .initialize
            .iter()
            .filter(|(id, _)| chore.left.contains(*id));
        for (&(topic, partition), &start_offset) in left {
            let Some((leader, _)) = self.leader_of(SHARE_GROUP_STATE, 0) else {
                chore.not_before_ms = now_ms + PAUSE_MS;
                continue;
            };
            let key = ShareKey {
                group: errand.group.clone(),
                topic,
                partition,
            };
            let request = StateRequest::Initialize {
                state_epoch: errand.state_epoch,
                start_offset,
            };
            let flight = Flight::Initialize(chore.number, (topic, partition));
            self.orders
                .push(Order::Ask(leader, flight, Question::State(key, request)));
            chore.asking += 1;
        }
        self.coordinators.errand = Some((errand, chore, setbacks));
    }

    /// The share coordinator has answered about a part of an errand.
    pub(in super::super) fn initialized(
        &mut self,
        number: u64,
        id: PartitionId,
        answer: Option<Answer>,
        now_ms: i64,
    ) {
        let errand = self.coordinators.errand.as_mut();
        let Some((_, chore, setbacks)) = errand.filter(|(_, chore, _)| chore.number == number) else {
            return;
        };
        let is_fenced = matches!(answer, Some(Answer::State(Err(ShareStateError::FencedState))));
        if is_fenced {
            setbacks.insert(id, Setback::Fenced);
        }
        let is_done = is_fenced || matches!(answer, Some(Answer::State(Ok(_))));
        chore.heard(is_done.then_some(&id), now_ms);
    }
}
