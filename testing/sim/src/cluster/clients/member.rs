//! A member of the group, of any protocol. It takes its time to give partitions up, commits offsets for those it has, and
//! now and then leaves or falls silent: then another one takes its place.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use coordinator::{
    CommitOffsets, ConsumerHeartbeat, GroupError, Heartbeat, InternalTopic, Joined, LeaveGroup,
    LeavingMember, Role, ShareHeartbeat, StreamsHeartbeat, Subtopology, Topology,
};
use model::{CONSUMER_OFFSETS, TopicPartition};

use super::ledger::{Committer, Session};
use super::sharer::Sharer;
use super::{BEAT_MS, CHANGELOG, Client, GROUP, GroupKind, INPUT, Move, SESSION_MS, Scene, classic};
use crate::cluster::messages::{Answer, OfGroup, Question};
use crate::violation::Violation;

/// How long it may take to give partitions up: its session ends first.
const REBALANCE_MS: i32 = 300_000;
const JOINS: i32 = ConsumerHeartbeat::JOINS;

/// Partitions, or the tasks that read them.
type Held = BTreeMap<i32, Role>;

/// What its question is for.
#[derive(Clone, Copy, Debug)]
enum Doing {
    Beating,
    Leaving,
    Committing(i32, i64),
    Sharing,
}

/// See the module.
pub(crate) struct Member {
    of: GroupKind,
    /// Nobody is there between two lives.
    life: Option<Life>,
}

struct Life {
    /// Never [`GroupKind::Mixed`].
    speaks: GroupKind,
    number: u64,
    id: Arc<str>,
    /// Or its generation.
    epoch: i32,
    to_sync: Option<Joined>,
    held: Held,
    /// What it was told to have. It takes up at once, and gives up later.
    told: Held,
    doing: Doing,
    asked_ms: i64,
    next_beat_ms: i64,
    session: Session,
    sharer: Sharer,
}

impl Member {
    pub(crate) fn new(of: GroupKind) -> Member {
        Member { of, life: None }
    }
}

impl Client for Member {
    fn act(&mut self, scene: &mut Scene<'_>) -> Result<Move, Violation> {
        let life = self.life.get_or_insert_with(|| Life::new(self.of, scene));
        if scene.strays(40) {
            // It goes on believing in what it has.
            self.life = None;
            return Ok(Move::Wait(scene.within(1_500)));
        }
        let leaves = life.epoch != JOINS && scene.strays(25);
        if leaves {
            life.told.clear();
        }
        if life.held != life.told && (leaves || !scene.strays(2)) {
            life.held = life.told.clone();
            life.next_beat_ms = scene.now_ms;
            life.claim(scene)?;
        }
        life.asked_ms = scene.now_ms;
        if leaves || life.next_beat_ms <= scene.now_ms {
            life.doing = if leaves { Doing::Leaving } else { Doing::Beating };
            return Ok(ask(life.say(scene)));
        }
        let until_beat = life.next_beat_ms - scene.now_ms;
        Ok(life.work(scene).unwrap_or(Move::Wait(until_beat)))
    }

    fn hear(&mut self, answer: Option<Answer>, scene: &mut Scene<'_>) -> Result<i64, Violation> {
        let Some(life) = &mut self.life else { return Ok(0) };
        // A backlog of tiny remote segments takes one fetch each, so long pauses would use up the time to settle.
        let drains_backlog = scene.rests && life.sharer.is_busy();
        match (life.doing, answer) {
            (Doing::Leaving, _) => {
                self.life = None;
                return Ok(scene.within(1_000));
            }
            (Doing::Beating, answer) => return life.beaten(answer, scene),
            (Doing::Sharing, answer) => life.sharer.hear(answer, scene)?,
            (Doing::Committing(partition, offset), Some(Answer::Group(_, answer))) => {
                if matches!(*answer, coordinator::Answer::Commit(Ok(_))) {
                    scene.ledger.committed(Committer::Members, partition, offset);
                }
            }
            (Doing::Committing(..), _) => {}
        }
        Ok(match drains_backlog || life.sharer.is_busy() {
            true => scene.within(50),
            false => scene.within(BEAT_MS.unsigned_abs().into()),
        })
    }

    fn partitions(&self) -> BTreeSet<i32> {
        self.life.as_ref().map(Life::active).unwrap_or_default()
    }

    fn unrest(&self, now_ms: i64) -> Option<String> {
        let Some(life) = &self.life else {
            return Some("a member has not come yet".to_owned());
        };
        let is_settled =
            life.held == life.told && !life.active().is_empty() && now_ms < life.session.until_ms;
        (!is_settled).then(|| {
            format!(
                "member {} of a {:?} group has {:?}",
                life.number, self.of, life.held
            )
        })
    }
}

fn ask(question: OfGroup) -> Move {
    Move::Ask(
        TopicPartition::new(CONSUMER_OFFSETS, 0),
        Question::Group(Box::new(question)),
    )
}

impl Life {
    fn new(of: GroupKind, scene: &mut Scene<'_>) -> Life {
        let speaks = match of {
            GroupKind::Mixed if scene.random.one_in(3) => GroupKind::Consumer,
            GroupKind::Mixed => GroupKind::Classic,
            kind => kind,
        };
        let number = scene.ledger.next_number();
        Life {
            speaks,
            number,
            id: match speaks {
                GroupKind::Classic => "".into(),
                _ => number.to_string().into(),
            },
            epoch: JOINS,
            to_sync: None,
            held: Held::new(),
            told: Held::new(),
            doing: Doing::Beating,
            asked_ms: 0,
            next_beat_ms: 0,
            session: Session {
                until_ms: 0,
                told_in: scene.newest_coordinator,
            },
            sharer: Sharer::default(),
        }
    }

    fn active(&self) -> BTreeSet<i32> {
        let active = self.held.iter().filter(|(_, role)| **role == Role::Active);
        active.map(|(partition, _)| *partition).collect()
    }

    fn claim(&self, scene: &mut Scene<'_>) -> Result<(), Violation> {
        match self.speaks {
            // They own nothing.
            GroupKind::Share => Ok(()),
            _ => scene
                .ledger
                .claim(self.number, self.active(), self.session, scene.now_ms),
        }
    }

    /// Does something with one of its partitions, or nothing.
    fn work(&mut self, scene: &mut Scene<'_>) -> Option<Move> {
        let active = self.active();
        let turn = usize::try_from(scene.random.below(active.len() as u64)).ok()?;
        let partition = *active.iter().nth(turn)?;
        if self.speaks == GroupKind::Share {
            self.doing = Doing::Sharing;
            return self.sharer.act(self.id.clone(), partition, scene);
        }
        let offset = scene.strays(3).then(|| scene.ledger.next_offset())?;
        self.doing = Doing::Committing(partition, offset);
        Some(ask(OfGroup::Commit(CommitOffsets {
            generation: self.epoch,
            member: self.id.clone(),
            ..Committer::Members.commit(partition, offset)
        })))
    }

    /// Its heartbeat, or what stands for that; it says everything each time.
    fn say(&mut self, scene: &mut Scene<'_>) -> OfGroup {
        let (group, member) = (GROUP.into(), self.id.clone());
        let epoch = match self.doing {
            Doing::Leaving => ConsumerHeartbeat::LEAVES,
            _ => self.epoch,
        };
        let named = |topic: Arc<str>| Some(Arc::new([topic].into()));
        match self.speaks {
            GroupKind::Classic | GroupKind::Mixed => self.say_as_classic(scene),
            GroupKind::Consumer => OfGroup::Consumer(ConsumerHeartbeat {
                group,
                member,
                epoch,
                rebalance_timeout_ms: Some(REBALANCE_MS),
                topics: named(INPUT.0.into()),
                owned: Some(self.held.keys().map(|index| (INPUT.1.id, *index)).collect()),
                ..ConsumerHeartbeat::default()
            }),
            GroupKind::Share => OfGroup::Share(ShareHeartbeat {
                group,
                member,
                epoch,
                topics: scene
                    .partitions
                    .first()
                    .and_then(|key| named(key.topic_partition.topic.clone())),
                ..ShareHeartbeat::default()
            }),
            GroupKind::Streams => OfGroup::Streams(StreamsHeartbeat {
                group,
                member,
                epoch,
                rebalance_timeout_ms: Some(REBALANCE_MS),
                topology: (epoch == JOINS).then(topology),
                process: Some(self.id.clone()),
                owned: Some(
                    self.held
                        .iter()
                        .map(|(index, role)| (("0".into(), *index), *role))
                        .collect(),
                ),
                ..StreamsHeartbeat::default()
            }),
        }
    }

    fn say_as_classic(&mut self, scene: &mut Scene<'_>) -> OfGroup {
        let (group, member, instance) = (GROUP.into(), self.id.clone(), None);
        match (self.doing, &self.to_sync) {
            (Doing::Leaving, _) => OfGroup::Leave(LeaveGroup {
                group,
                members: vec![LeavingMember { member, instance }],
            }),
            (_, Some(joined)) => OfGroup::Sync(classic::sync(joined)),
            _ if self.epoch == JOINS => OfGroup::Join(classic::join(member, scene.ledger.next_number())),
            _ => OfGroup::Heartbeat(Heartbeat {
                group,
                generation: self.epoch,
                member,
                instance,
            }),
        }
    }

    /// Hears the answer to that; yields the pause before its next turn. A coordinator that was replaced goes on saying that
    /// all is well while its successor gives the partitions to others, with Apache Kafka too: what it says counts as lost.
    fn beaten(&mut self, answer: Option<Answer>, scene: &mut Scene<'_>) -> Result<i64, Violation> {
        let heard = match answer {
            Some(Answer::Group(epoch, answer)) if epoch >= scene.newest_coordinator => self.take(*answer),
            Some(Answer::Alive(epoch, alive)) if epoch >= scene.newest_coordinator => alive.map(|()| BEAT_MS),
            _ => Err(GroupError::NotCoordinator),
        };
        let pause_ms = match heard {
            Ok(interval_ms) => {
                self.session = Session {
                    until_ms: self.asked_ms + i64::from(SESSION_MS),
                    told_in: scene.newest_coordinator,
                };
                self.next_beat_ms = scene.now_ms + i64::from(interval_ms);
                scene.within(interval_ms.unsigned_abs().into())
            }
            Err(GroupError::NotCoordinator | GroupError::Write(_)) => 50 + scene.within(300),
            Err(error) => {
                if self.speaks == GroupKind::Classic && error == GroupError::UnknownMember {
                    self.id = "".into();
                }
                (self.epoch, self.to_sync) = (JOINS, None);
                (self.held, self.told) = (Held::new(), Held::new());
                10 + scene.within(50)
            }
        };
        for (partition, role) in &self.told {
            let held = self.held.entry(*partition).or_insert(*role);
            *held = (*role).min(*held);
        }
        self.claim(scene)?;
        Ok(pause_ms)
    }

    /// Takes in what the coordinator says; yields when to come again.
    fn take(&mut self, answer: coordinator::Answer) -> Result<i32, GroupError> {
        let active = |partition| (partition, Role::Active);
        match answer {
            coordinator::Answer::Membership(told) => {
                let told = told?;
                self.epoch = told.epoch;
                if let Some(partitions) = told.assignment {
                    self.told = partitions.into_iter().map(|(_, index)| active(index)).collect();
                }
                Ok(told.heartbeat_interval_ms)
            }
            coordinator::Answer::Tasks(told) => {
                let told = told?;
                self.epoch = told.epoch;
                if let Some(tasks) = told.tasks {
                    self.told = tasks
                        .into_iter()
                        .map(|((_, index), role)| (index, role))
                        .collect();
                }
                Ok(told.heartbeat_interval_ms)
            }
            coordinator::Answer::Join(Ok(joined)) => {
                (self.id, self.epoch) = (joined.member.clone(), joined.generation);
                self.to_sync = Some(joined);
                Ok(0)
            }
            coordinator::Answer::Join(Err(refused)) => {
                if refused.error == GroupError::MemberIdRequired {
                    self.id = refused.member;
                }
                Err(refused.error)
            }
            coordinator::Answer::Sync(synced) => {
                self.told = classic::assigned(synced?.assignment).map(active).collect();
                self.to_sync = None;
                Ok(BEAT_MS)
            }
            _ => Err(GroupError::NotCoordinator),
        }
    }
}

/// One task for each partition, with state.
fn topology() -> Arc<Topology> {
    let part = Subtopology {
        sources: vec![INPUT.0.into()],
        changelogs: vec![InternalTopic {
            name: CHANGELOG.0.into(),
            ..InternalTopic::default()
        }],
        ..Subtopology::default()
    };
    Arc::new(Topology {
        epoch: 0,
        subtopologies: [("0".into(), part)].into(),
    })
}
