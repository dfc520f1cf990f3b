//! The node as its own controller.

use std::path::PathBuf;
use std::sync::Arc;

use ::controller::{
    BrokerHeartbeat, BrokerRegistration, BrokerWish, Context, CreatePartitions, CreateTopic, Decision,
    Entropy, KeptLogs, Mode, Settings, TopicReference, allocate_producer_ids, create_partitions,
    create_topics, delete_topics, heartbeat, register_broker,
};
use metadata::image::supported_features;
use model::{CONSUMER_OFFSETS, ProducerId, Uuid};
use quorum::raft::{self, Input, RaftConfig, VoterNode, VoterSet};
use quorum::{OpenMember, QuorumConfig, Voter};
use quorum_controller::{Happening, QuorumController, Turn, Upkeep};
use storage::{Disk, LastShutdown, Random};

use super::{DIRECTORY_ID, ID, Node, is_clean};
use crate::halt::{Halt, halt};
use crate::logs::DIR;

/// Partitions of `__consumer_offsets`.
const OFFSETS_PARTITIONS: i32 = 2;

/// Opens the metadata log and takes the lead. Alone, one tick does that, and it gets no other: no session ever ends.
pub(super) fn open_quorum(disk: &Arc<dyn Disk>, now_ms: i64) -> Result<QuorumController, Halt> {
    let voter = Voter {
        id: ID.0,
        directory_id: DIRECTORY_ID,
        endpoints: Vec::new(),
    };
    let opening = OpenMember {
        disk: disk.clone(),
        log_dir: PathBuf::from(DIR),
        configured: VoterSet(vec![VoterNode {
            key: voter.key(),
            node: raft::Node::from(&voter),
        }]),
        voter,
        bootstrap: Vec::new(),
        times: RaftConfig::default(),
        config: QuorumConfig {
            bytes_between_snapshots: 2_000,
            segment_bytes: 8_000,
            ..QuorumConfig::default()
        },
        random: Random::new(0),
    };
    let upkeep = Upkeep {
        session_timeout_ms: 9_000,
        balance_every_ms: None,
        unclean_every_ms: i64::MAX,
        tokens_every_ms: 3_600_000,
    };
    let mut quorum = QuorumController::new(opening.open(now_ms).map_err(halt)?, Settings::default(), upkeep);
    for happening in quorum.step(now_ms, Input::Tick).map_err(halt)? {
        // Such as that what a finished format wrote is gone.
        if let Happening::Warning(what) = happening {
            return Err(Halt(what));
        }
    }
    Ok(quorum)
}

impl Node {
    /// Registers this node, fenced, before it opens its partitions.
    pub(super) fn register(&mut self, last: LastShutdown, now_ms: i64) -> Result<(), Halt> {
        let before = self.quorum.image().cluster.broker(ID).map(|broker| broker.epoch);
        // Every topic here is durable: a crash costs nothing that counted.
        let kept = match is_clean(last, before) {
            true => KeptLogs::since(before),
            false => KeptLogs {
                kept_broker_epoch: before,
                ..KeptLogs::default()
            },
        };
        let mut incarnation_id = DIRECTORY_ID;
        let drawn = self.logs.entropy.fork().bits().to_be_bytes();
        incarnation_id
            .0
            .iter_mut()
            .zip(drawn)
            .for_each(|(to, from)| *to = from);
        let registration = BrokerRegistration {
            id: ID,
            incarnation_id,
            endpoints: Vec::new(),
            features: supported_features(),
            rack: None,
            log_dirs: vec![DIRECTORY_ID],
            kept,
            amends: None,
        };
        let (registered, _) = self.decide(
            |turn| {
                if let Some(before) = before {
                    turn.sessions.end(ID, before);
                }
                register_broker(&turn.context, turn.sessions, now_ms, &registration)
            },
            now_ms,
        )?;
        self.epoch = registered.map_err(halt)?;
        Ok(())
    }

    /// Leads what it can.
    pub(super) fn unfence(&mut self, now_ms: i64) -> Result<(), Halt> {
        self.wish(BrokerWish::Serve, now_ms)?;
        let all = metadata::Delta::of_whole(self.quorum.image());
        self.act_on(&all, now_ms)?;
        if self.quorum.image().topics.by_name(CONSUMER_OFFSETS).is_none() {
            self.create_topic(CONSUMER_OFFSETS, OFFSETS_PARTITIONS, now_ms)?;
        }
        Ok(())
    }

    pub(super) fn leave_cluster(&mut self, now_ms: i64) -> Result<(), Halt> {
        self.wish(BrokerWish::ShutDown, now_ms)?;
        self.wish(BrokerWish::ShutDownNow, now_ms)
    }

    fn wish(&mut self, wish: BrokerWish, now_ms: i64) -> Result<(), Halt> {
        let beat = BrokerHeartbeat {
            id: ID,
            epoch: self.epoch,
            applied: self.quorum.image().position.offset,
            wish,
            offline_log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        let (told, _) = self.decide(
            |turn| heartbeat(&turn.context, turn.sessions, now_ms, &beat),
            now_ms,
        )?;
        told.map(drop).map_err(halt)
    }

    /// Makes a topic; whether it was made.
    pub(crate) fn create_topic(
        &mut self,
        name: &str,
        partitions: i32,
        now_ms: i64,
    ) -> Result<Option<Uuid>, Halt> {
        let wanted = CreateTopic {
            name: name.into(),
            num_partitions: partitions,
            replication_factor: 1,
            ..CreateTopic::default()
        };
        let reply = self.decide_and_act(
            |context, entropy| create_topics(context, &[wanted], Mode::Commit, entropy),
            now_ms,
        )?;
        Ok(reply
            .into_iter()
            .find_map(|(_, result)| result.ok())
            .map(|created| created.id))
    }

    /// Gives a topic more partitions; whether it has them.
    pub(crate) fn add_partitions(&mut self, name: &str, count: i32, now_ms: i64) -> Result<bool, Halt> {
        let wanted = CreatePartitions {
            name: name.into(),
            count,
            assignments: None,
        };
        let reply = self.decide_and_act(
            |context, _| create_partitions(context, &[wanted], Mode::Commit),
            now_ms,
        )?;
        Ok(reply.iter().all(|(_, result)| result.is_ok()))
    }

    /// Deletes a topic; whether it was there.
    pub(crate) fn delete_topic(&mut self, name: &str, now_ms: i64) -> Result<bool, Halt> {
        let topic = TopicReference {
            name: Some(name.into()),
            id: Uuid::ZERO,
        };
        let reply = self.decide_and_act(|context, _| delete_topics(context, &[topic]), now_ms)?;
        Ok(reply.iter().all(|deleted| deleted.result.is_ok()))
    }

    /// The id of a topic, if it is there.
    pub(crate) fn topic_id(&self, name: &str) -> Option<Uuid> {
        self.quorum.image().topics.by_name(name).map(|topic| topic.id)
    }

    /// An id for a producer that has none.
    pub(crate) fn new_producer_id(&mut self, now_ms: i64) -> Result<ProducerId, Halt> {
        if self.producer_ids.is_empty() {
            let epoch = self.epoch;
            let block =
                self.decide_and_act(|context, _| allocate_producer_ids(context, ID, epoch), now_ms)?;
            let block = block.map_err(halt)?;
            self.producer_ids = block.first.0..block.first.0 + i64::from(block.count);
        }
        self.producer_ids
            .next()
            .map(ProducerId)
            .ok_or_else(|| halt("an empty block of producer ids"))
    }

    fn decide_and_act<R>(
        &mut self,
        decide: impl FnOnce(&Context<'_>, Entropy<'_>) -> Decision<R>,
        now_ms: i64,
    ) -> Result<R, Halt> {
        let mut random = self.logs.entropy.fork();
        let (reply, happenings) = self.decide(|turn| decide(&turn.context, &mut || random.bits()), now_ms)?;
        for happening in happenings {
            if let Happening::Committed(committed) = happening {
                self.act_on(&committed.delta, now_ms)?;
            }
        }
        Ok(reply)
    }

    /// Decides and commits; nobody is told before.
    fn decide<R>(
        &mut self,
        decide: impl FnOnce(Turn<'_>) -> Decision<R>,
        now_ms: i64,
    ) -> Result<(R, Vec<Happening>), Halt> {
        let decided = self
            .quorum
            .decide(now_ms, decide)
            .map_err(|refused| halt(refused.why))?;
        Ok((decided.reply, self.quorum.flush(now_ms).map_err(halt)?))
    }
}
