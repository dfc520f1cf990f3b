//! The clients of coordinators in a seed: when they come, how they find whom to ask, and who looks over their shoulders.
//!
//! Every seed has two transactional ids, one of each protocol, and a group of one kind.

use std::collections::{BTreeMap, BTreeSet};

use coordinator::TransactionVersion;
use model::{BrokerId, CONSUMER_OFFSETS, LeaderEpoch, Offset, TopicPartition};
use replication::Isolation;
use storage::{JournalKey, Random};
use wire::records::batches;

use super::super::clients::{Client, Committer, GroupKind, INPUT, Ledger, Member, Move, Scene, Transactor};
use super::super::network::Traffic;
use super::super::node::Node;
use super::super::setup::Setup;
use super::{Answer, Asker, CLIENTS, Event, Flight, Question, World};
use crate::records::{DATA, read_committed};
use crate::violation::{Violation, must};
use planted::Planted;

const MEMBERS: usize = 3;
/// How late a question is at most whose connection has broken.
const LATE_MS: u64 = 800;
/// Where transactions write while the records of the others may be given up.
const KEPT: &str = "kept";

/// See the module.
pub(super) struct Crowd {
    pub(super) kind: GroupKind,
    /// The topic that transactions write to, and that a share group reads.
    pub(super) topic: &'static str,
    /// Its partitions, once it is made.
    partitions: Vec<JournalKey>,
    clients: Vec<Box<dyn Client>>,
    ledger: Ledger,
    /// Records that a reader has taken for aborted before a marker said so.
    left_out: Vec<(JournalKey, Offset)>,
}

impl Crowd {
    pub(super) fn new(setup: Setup, planted: Planted, random: &mut Random) -> Crowd {
        Crowd {
            kind: GroupKind::draw(planted, random),
            topic: if setup == Setup::Unclean { KEPT } else { DATA },
            partitions: Vec::new(),
            clients: Vec::new(),
            ledger: Ledger::default(),
            left_out: Vec::new(),
        }
    }
}

impl World {
    /// Has the clients come, and later, for so long, producers that take over from them.
    pub(super) fn gather(&mut self, lasts_ms: i64) {
        for _ in 0..MEMBERS {
            let after_ms = self.within(400);
            self.admit(after_ms, Box::new(Member::new(self.crowd.kind)));
        }
        for (id, version) in (0..).zip([TransactionVersion::V1, TransactionVersion::V2]) {
            let mut after_ms = 0;
            while after_ms < lasts_ms {
                let producer = Transactor::new(id, version);
                self.admit(after_ms, Box::new(producer));
                after_ms += 500 + self.within(6_000);
            }
        }
        self.post(0, Event::Look);
    }

    fn admit(&mut self, after_ms: i64, client: Box<dyn Client>) {
        self.post(after_ms, Event::Act(self.crowd.clients.len()));
        self.crowd.clients.push(client);
    }

    pub(super) fn within(&mut self, most_ms: u64) -> i64 {
        i64::try_from(self.random.below(most_ms)).unwrap_or(0)
    }

    pub(super) fn node(&self, id: BrokerId) -> Option<&Node> {
        self.hosts.get(&id)?.node.as_ref()
    }

    /// Who coordinates groups, and in which epoch, by the newest metadata.
    fn newest_coordinator(&self) -> Option<(Option<BrokerId>, LeaderEpoch)> {
        let partition = self.metadata.topics.by_name(CONSUMER_OFFSETS)?.partition(0)?;
        Some((partition.leader, partition.leader_epoch))
    }

    /// Lets a client do something; `None` until the topics are there.
    fn with_client<R>(
        &mut self,
        index: usize,
        act: impl FnOnce(&mut dyn Client, &mut Scene<'_>) -> R,
    ) -> Option<R> {
        let (leader, newest_coordinator) = self.newest_coordinator()?;
        let crowd = &mut self.crowd;
        let node = leader.and_then(|id| self.hosts.get(&id)?.node.as_ref());
        let hosted = node.and_then(|it| it.logs.partitions.get(&TopicPartition::new(CONSUMER_OFFSETS, 0)));
        if let Some(hosted) = hosted.filter(|it| it.replica.leader_epoch() == Some(newest_coordinator)) {
            crowd.ledger.coordinates(newest_coordinator, |epoch| {
                let end = hosted
                    .replica
                    .log()
                    .end_offset_for_epoch(LeaderEpoch(epoch.0 - 1));
                end.map_or(Offset(0), |it| it.end_offset)
            });
        }
        if crowd.partitions.is_empty() {
            let topic = self.metadata.topics.by_name(crowd.topic)?;
            crowd
                .partitions
                .extend(topic.partitions.keys().map(|index| JournalKey {
                    topic_id: topic.id,
                    topic_partition: TopicPartition::new(topic.name.clone(), *index),
                }));
        }
        let mut scene = Scene {
            now_ms: self.now_ms,
            random: &mut self.random,
            rests: self.rests,
            partitions: &crowd.partitions,
            newest_coordinator,
            ledger: &mut crowd.ledger,
            witness: &self.witness,
        };
        Some(act(crowd.clients.get_mut(index)?.as_mut(), &mut scene))
    }

    /// A client's turn. It looks who leads, by whatever node it finds.
    pub(super) fn act(&mut self, index: usize) -> Result<(), Violation> {
        let next = self.with_client(index, |client, scene| client.act(scene));
        let (tp, question, is_late) = match next.transpose()?.unwrap_or(Move::Wait(200)) {
            Move::Ask(tp, question) => (tp, question, false),
            Move::AskLate(tp, question) => (tp, question, true),
            Move::Wait(pause_ms) => {
                self.post(pause_ms, Event::Act(index));
                return Ok(());
            }
            Move::End => return Ok(()),
        };
        let known = self.any_node().and_then(|id| self.node(id));
        let leader = known.and_then(|node| {
            node.image
                .topics
                .by_name(&tp.topic)?
                .partition(tp.partition)?
                .leader
        });
        match leader {
            None => self.hear(index, Some(Answer::Elsewhere)),
            Some(leader) if is_late => {
                self.ask_late(leader, question);
                self.hear(index, None)
            }
            Some(leader) => {
                self.ask(Asker::Client(index), leader, Flight::Client, question);
                Ok(())
            }
        }
    }

    fn ask_late(&mut self, to: BrokerId, question: Question) {
        let life = self.hosts.get(&to).map_or(0, |host| host.life);
        if let Some(delay_ms) = self.delay_ms((CLIENTS, to.0), Traffic::Other) {
            let delay_ms = delay_ms + self.within(LATE_MS);
            self.number += 1;
            self.tell(|| {
                format!(
                    "node {to} is asked in {delay_ms} ms, {}: {question:?}",
                    self.number
                )
            });
            self.late_until_ms = self.late_until_ms.max(self.now_ms + delay_ms);
            self.post(
                delay_ms,
                Event::Question(to, life, self.number, Box::new(question)),
            );
        }
    }

    pub(super) fn hear(&mut self, index: usize, answer: Option<Answer>) -> Result<(), Violation> {
        let pause_ms = self.with_client(index, |client, scene| client.hear(answer, scene));
        self.post(pause_ms.transpose()?.unwrap_or(0), Event::Act(index));
        Ok(())
    }

    /// A reader of what is committed reads a little, from any replica and from anywhere; and the offsets are looked at.
    pub(super) fn look(&mut self) -> Result<(), Violation> {
        let pause_ms = self.within(1_000);
        self.post(pause_ms, Event::Look);
        let index = usize::try_from(self.random.below(self.crowd.partitions.len() as u64)).unwrap_or(0);
        if let Some((id, key)) = self.any_node().zip(self.crowd.partitions.get(index).cloned()) {
            let from = self.within(self.witness.count(&key) as u64);
            self.read_committed(id, &key, Offset(from))?;
        }
        self.check_offsets().map(drop)
    }

    /// Yields where the reader would go on; `None` where it got nothing.
    fn read_committed(
        &mut self,
        id: BrokerId,
        key: &JournalKey,
        from: Offset,
    ) -> Result<Option<Offset>, Violation> {
        let tp = &key.topic_partition;
        let fetched = self
            .node(id)
            .and_then(|node| node.read(tp, from, Isolation::ReadCommitted));
        let (bytes, aborted) = fetched.unwrap_or_default();
        for (offset, given) in read_committed(&bytes, aborted) {
            let fate = self.witness.fate(key, offset);
            must!(
                match fate {
                    Some((number, Some(counts))) => given == counts.then_some(number),
                    // After a start a replica goes by markers that are not committed yet, as Apache Kafka's does. They say
                    // what a coordinator has decided for good, and the reader is held to that at rest.
                    Some((number, None)) => given.is_none_or(|given| given == number),
                    None => given.is_none(),
                },
                "node {id} gives a reader {given:?} at offset {offset} of {tp}, where the log has {fate:?}"
            );
            if let (Some((_, None)), None) = (fate, given) {
                self.crowd.left_out.push((key.clone(), offset));
            }
            given.map_or(Ok(()), |number| self.crowd.ledger.read(number))?;
        }
        Ok(batches(&bytes)
            .map_while(Result::ok)
            .last()
            .map(|batch| batch.header().next_offset()))
    }

    /// Fetches all offsets from the newest coordinator. Whether it told them all.
    pub(super) fn check_offsets(&mut self) -> Result<bool, Violation> {
        let Some((Some(id), epoch)) = self.newest_coordinator() else {
            return Ok(false);
        };
        let mut has_all = true;
        for committer in [Committer::Members, Committer::Transactions] {
            let node = self.hosts.get_mut(&id).and_then(|host| host.node.as_mut());
            let fetched = node.and_then(|node| node.offsets(epoch, committer.fetch(), self.now_ms));
            has_all &= fetched.is_some();
            for found in fetched.into_iter().flatten().flat_map(|topic| topic.partitions) {
                has_all &= found.result.is_ok();
                if let Ok(given) = found.result {
                    let offset = given.map(|given| given.offset);
                    self.crowd.ledger.fetched(committer, found.partition, offset)?;
                }
            }
        }
        Ok(has_all)
    }

    /// What clients and coordinators have not done with.
    pub(super) fn crowd_unrest(&self) -> Option<String> {
        let crowd = &self.crowd;
        let nodes = || self.hosts.values().filter_map(|host| host.node.as_ref());
        let waits = nodes().find_map(Node::unfinished);
        if let Some(why) = waits.or_else(|| crowd.clients.iter().find_map(|it| it.unrest(self.now_ms))) {
            return Some(why);
        }
        let dealt: BTreeSet<i32> = crowd.clients.iter().flat_map(|it| it.partitions()).collect();
        let shares = crowd.kind == GroupKind::Share;
        let all = match shares {
            true => crowd.partitions.len(),
            false => usize::try_from(INPUT.1.partitions).unwrap_or(0),
        };
        if dealt.len() < all {
            return Some(format!("members have the partitions {dealt:?} only"));
        }
        let is_left = |key: &&JournalKey| shares && !nodes().all(|node| node.has_shared_out(key));
        if let Some(key) = crowd.partitions.iter().find(is_left) {
            return Some(format!(
                "the share group is not done with {}",
                key.topic_partition
            ));
        }
        (self.now_ms <= self.late_until_ms).then(|| "a question is late".to_owned())
    }

    /// At rest: every replica gives readers what counts, and that is what the clients were told.
    pub(super) fn check_crowd(&mut self) -> Result<(), Violation> {
        must!(self.check_offsets()?, "at rest not all offsets are stable");
        for (key, offset) in &self.crowd.left_out {
            must!(
                matches!(self.witness.fate(key, *offset), Some((_, Some(false)))),
                "a reader has left out offset {offset} of {}, which counts",
                key.topic_partition
            );
        }
        let mut logged = BTreeMap::new();
        for key in self.crowd.partitions.clone() {
            let tp = &key.topic_partition;
            for id in self.ids() {
                let hosted = self.node(id).and_then(|node| node.logs.partitions.get(tp));
                let Some(replica) = hosted.map(|hosted| &hosted.replica) else {
                    continue;
                };
                // Only the leader reads the bucket.
                let (mut next, end) = match replica.is_leader() {
                    true => (replica.log().earliest_offset(), replica.log().log_end_offset()),
                    false => (replica.log().log_start_offset(), replica.log().log_end_offset()),
                };
                while let Some(further) = self.read_committed(id, &key, next)? {
                    next = further;
                }
                must!(
                    next == end,
                    "a reader gets to offset {next} of {tp} at node {id}, not to {end}"
                );
            }
            for offset in (0..).take(self.witness.count(&key)) {
                let Some((number, counts)) = self.witness.fate(&key, Offset(offset)) else {
                    continue;
                };
                let counts = counts == Some(true);
                *logged.entry(number).or_default() |= counts;
                let is_due = self.crowd.kind == GroupKind::Share
                    && counts
                    && !self.witness.was_deleted(&key, Offset(offset));
                must!(
                    !is_due || self.crowd.ledger.is_given_up(tp.partition, offset),
                    "the share group has passed over offset {offset} of {tp}"
                );
            }
        }
        (self.report.commits, self.report.aborts) = self.crowd.ledger.check_transactions(&logged)?;
        self.report.committed = self.crowd.ledger.committed_partitions();
        self.report.shared = self.crowd.ledger.acknowledgements();
        Ok(())
    }
}
