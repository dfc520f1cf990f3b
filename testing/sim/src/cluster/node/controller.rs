//! Drives [`QuorumController`], and passes it the requests that the active controller decides.

use std::path::PathBuf;
use std::sync::Arc;

use ::controller::{
    AlterConfigs, Amendment, ConfigChange, ConfigOperation, Context, Decision, ElectionType, Mode, Settings,
    TopicError, TopicReference, allocate_producer_ids, alter_configs, alter_partition,
    assign_replicas_to_dirs, create_partitions, create_topics, delete_topics, elect_leaders, heartbeat,
    register_broker,
};
use metadata::image::ConfigKind;
use model::{BrokerEpoch, BrokerId, Offset, Uuid};
use planted::Plant;
use quorum::raft::{Input, RaftConfig};
use quorum::{OpenMember, QuorumConfig};
use quorum_controller::{Happening, QuorumController, Refused, Turn, Undecided, Upkeep};
use storage::{Disk, Random};
use wire::internal::metadata_log::ConfigRecord;

use super::super::messages::Change;
use super::logs::DIR;
use super::reassigning::{plant_in_records, reassign};
use super::voting::voter;
use super::{Alarm, Answer, Flight, Node, Order, Pause, Question, Start, Ticket};
use crate::report::Moment;
use crate::violation::{Halt, halt};

/// `broker.session.timeout.ms`.
pub(super) const SESSION_MS: i64 = 2_000;

/// An answer that waits for its offset to be committed.
pub(super) struct Held {
    at: Offset,
    ticket: Ticket,
    answer: Answer,
}

/// Opens the metadata log.
pub(super) fn open(
    disk: &Arc<dyn Disk>,
    start: &mut Start<'_>,
    now_ms: i64,
) -> Result<QuorumController, Halt> {
    let opened = OpenMember {
        disk: disk.clone(),
        log_dir: PathBuf::from(DIR),
        voter: voter(start.key),
        configured: start.configured(),
        bootstrap: start.bootstrap(),
        times: RaftConfig {
            election_timeout_ms: 500,
            fetch_timeout_ms: 1_000,
            request_timeout_ms: 1_000,
            retry_backoff_ms: 100,
            ..RaftConfig::default()
        },
        config: QuorumConfig {
            bytes_between_snapshots: 3_000,
            segment_bytes: 2_000,
            retention_bytes: Some(4_000),
            ..QuorumConfig::default()
        },
        random: start.entropy.fork(),
    }
    .open(now_ms)
    .map_err(halt)?;
    if let Some(warning) = opened.warnings.first() {
        return Err(Halt(format!(
            "a metadata log that nothing happened to: {warning}"
        )));
    }
    let settings = Settings {
        min_insync_replicas: start.config.min_insync_replicas,
        ..Settings::default()
    };
    let upkeep = Upkeep {
        session_timeout_ms: SESSION_MS,
        balance_every_ms: Some(start.config.balance_every_ms),
        unclean_every_ms: i64::MAX,
        tokens_every_ms: i64::MAX,
    };
    Ok(QuorumController::new(opened, settings, upkeep))
}

impl Node {
    pub(super) fn step(&mut self, input: Input, now_ms: i64) -> Result<(), Halt> {
        let happened = self.quorum.step(now_ms, input).map_err(halt)?;
        self.take_happenings(happened)
    }

    /// A broker's heartbeat connection has closed, and its listener refuses connections.
    pub(crate) fn broker_died(&mut self, id: BrokerId, epoch: BrokerEpoch, now_ms: i64) -> Result<(), Halt> {
        let happened = self.quorum.broker_died(now_ms, id, epoch).map_err(halt)?;
        self.take_happenings(happened)?;
        self.settle(now_ms)
    }

    fn take_happenings(&mut self, happened: Vec<Happening>) -> Result<(), Halt> {
        self.has_stepped = true;
        for happening in happened {
            match happening {
                Happening::Send(flight, to, request) => {
                    let (flight, question) = (Flight::Quorum(flight), Question::Quorum(request));
                    self.orders.push(Order::Ask(to.id, flight, question));
                }
                Happening::Reply(ticket, response) => self.answer(ticket.0, Answer::Quorum(response)),
                Happening::Committed(committed) => {
                    if self.to_load.is_empty() {
                        self.orders.push(Order::Wake(Alarm::Load, Pause::Loader));
                    }
                    self.to_load.push_back(committed);
                }
                Happening::Begun(epoch) => self.orders.push(Order::Leads(epoch)),
                Happening::Resigned => {
                    for held in std::mem::take(&mut self.held) {
                        self.answer(held.ticket, Answer::NotController);
                    }
                }
                // Whether they do lack some is for the witness to say.
                Happening::Unclean(_) | Happening::Expired(_) => {}
                Happening::Died(_) => self.orders.push(Order::Happened(Moment::FencedAsDead)),
                Happening::LeaderDied(_) => {}
                Happening::Warning(what) => return Err(Halt(what)),
            }
        }
        let end = self.quorum.committed_end();
        while let Some(held) = self.held.pop_front_if(|held| held.at <= end) {
            self.answer(held.ticket, held.answer);
        }
        Ok(())
    }

    /// Decides, if this node does. The answer waits until what it tells of is committed.
    pub(super) fn decide(&mut self, ticket: Ticket, question: Question, now_ms: i64) -> Result<(), Halt> {
        let (mut random, id, epoch) = (self.logs.entropy.fork(), self.id, self.epoch);
        let decided = self.quorum.decide(now_ms, |turn| {
            let Turn {
                context,
                sessions,
                now_ms,
            } = turn;
            let mut decision = match question {
                Question::Register(asked) => answer_with(
                    register_broker(&context, sessions, now_ms, &asked),
                    Answer::Registered,
                ),
                Question::Beat(asked) => {
                    answer_with(heartbeat(&context, sessions, now_ms, &asked), Answer::Beat)
                }
                Question::Alter { id, epoch, proposals } => {
                    answer_with(alter_partition(&context, id, epoch, &proposals), Answer::Altered)
                }
                Question::Place { id, epoch, replicas } => {
                    answer_with(assign_replicas_to_dirs(&context, id, epoch, &replicas), |_| {
                        Answer::Placed
                    })
                }
                Question::AllocateProducerIds => {
                    let block = allocate_producer_ids(&context, id, epoch.unwrap_or(BrokerEpoch(-1)));
                    answer_with(block, |block| {
                        block.map_or(Answer::NotController, |it| Answer::ProducerId(it.first))
                    })
                }
                Question::Administer(change) => administer(&context, change, &mut random),
                _ => Decision::without_records(Answer::NotController),
            };
            plant_in_records(&context, &mut decision.records);
            decision
        });
        match decided {
            Ok(decided) => self.hold(decided.at, ticket, decided.reply),
            Err(Refused {
                why: Undecided::NotActive,
                ..
            }) => self.answer(ticket, Answer::NotController),
            Err(refused) => return Err(halt(refused.why)),
        }
        self.flush(now_ms)
    }

    /// Has an answer wait until everything before an offset is committed.
    pub(super) fn hold(&mut self, at: Offset, ticket: Ticket, answer: Answer) {
        self.held.push_back(Held { at, ticket, answer });
    }

    /// Makes durable what was decided.
    pub(super) fn flush(&mut self, now_ms: i64) -> Result<(), Halt> {
        let happened = self.quorum.flush(now_ms).map_err(halt)?;
        self.take_happenings(happened)
    }
}

fn elect(context: &Context<'_>, kind: ElectionType, tp: model::TopicPartition) -> Decision<Answer> {
    let elected = elect_leaders(context, kind, Some(&[(tp.topic, tp.partition)]));
    answer_with(elected, |_| Answer::Administered(false))
}

fn administer(context: &Context<'_>, change: Change, random: &mut Random) -> Decision<Answer> {
    match change {
        Change::CreateTopics(wanted) => {
            let made = create_topics(context, &wanted, Mode::Commit, &mut || random.bits());
            answer_with(made, |reply| {
                let is_there =
                    |made: &Result<_, TopicError>| matches!(made, Ok(_) | Err(TopicError::Exists(_)));
                Answer::Administered(reply.iter().all(|(_, made)| is_there(made)))
            })
        }
        Change::DeleteTopic(name) => {
            let topic = TopicReference {
                name: Some(name.into()),
                id: Uuid::ZERO,
            };
            answer_with(delete_topics(context, &[topic]), |_| Answer::Administered(true))
        }
        Change::Minimum(minimum) => set_minimum(context, minimum),
        Change::Durability(topic, value) => set_durability(topic, value),
        Change::ToggleTiering(topic) => toggle_tiering(context, topic),
        Change::Reassign(wanted) => reassign(context, wanted),
        Change::ElectUncleanly(tp) => elect(context, ElectionType::Unclean, tp),
        Change::ElectPreferred(tp) => elect(context, ElectionType::Preferred, tp),
        Change::CreatePartitions(wanted) => {
            answer_with(create_partitions(context, &[wanted], Mode::Commit), |_| {
                Answer::Administered(true)
            })
        }
    }
}

fn answer_with<R>(decision: Decision<R>, answer: impl FnOnce(R) -> Answer) -> Decision<Answer> {
    Decision {
        records: decision.records,
        reply: answer(decision.reply),
    }
}

fn toggle_tiering(context: &Context<'_>, topic: &str) -> Decision<Answer> {
    let enable = context.image.tier(topic).is_none();
    let set = |(name, value): (&str, bool)| Amendment {
        name: name.into(),
        operation: ConfigOperation::Set,
        value: Some(value.to_string().into()),
    };
    let settings = [
        ("remote.storage.enable", enable),
        ("remote.log.delete.on.disable", true),
    ];
    let change = AlterConfigs {
        kind: ConfigKind::TOPIC,
        name: topic.into(),
        change: ConfigChange::Amend(settings.map(set).into()),
    };
    answer_with(alter_configs(context, &[change], Mode::Commit), |_| {
        Answer::Administered(true)
    })
}

fn set_durability(topic: &str, value: &str) -> Decision<Answer> {
    let setting = ConfigRecord {
        resource_type: ConfigKind::TOPIC.0,
        resource_name: topic.into(),
        name: "durability".into(),
        value: Some(value.into()),
    };
    Decision {
        records: vec![setting.into()],
        reply: Answer::Administered(true),
    }
}

/// Another `min.insync.replicas` for all topics, with what it takes along.
fn set_minimum(context: &Context<'_>, minimum: usize) -> Decision<Answer> {
    let setting = ConfigRecord {
        resource_type: ConfigKind::BROKER.0,
        resource_name: wire::Str::new(),
        name: "min.insync.replicas".into(),
        value: Some(minimum.to_string().into()),
    };
    let follows = match Plant::KeepEligible.is_planted() {
        true => Ok(Vec::new()),
        false => context.follow_min_insync_replicas(std::slice::from_ref(&setting)),
    };
    match follows {
        Ok(follows) => Decision {
            records: [vec![setting.into()], follows].concat(),
            reply: Answer::Administered(true),
        },
        Err(_) => Decision::without_records(Answer::Administered(false)),
    }
}
