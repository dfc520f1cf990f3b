//! Who works on the cluster while it serves and fails: moves partitions, sees to disks, and changes the voters. Each kind of
//! work goes on at its own pace, and stays within what the cluster promises to outlive.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use controller::Reassignment;
use metadata::Image;
use model::{BrokerId, Uuid};
use quorum::Joining;
use quorum::raft::ReplicaKey;
use storage::{SimDisk, SimFaults};

use super::super::node::{Node, voter};
use super::super::setup::{Setup, one_of};
use super::{Answer, Asker, Change, End, Event, Flight, Question, World};
use crate::records::FLEETING;
use crate::violation::{Violation, must};

/// A kind of work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Work {
    Moves,
    Elections,
    Flapping(BrokerId),
    Disks,
    DirMoves,
    Voters,
}

/// What the operator remembers.
#[derive(Default)]
pub(super) struct Operator {
    /// The move that was asked for last.
    last_move: Option<Reassignment>,
    /// Where partitions are to lie, of those whose last move is known to have begun.
    pub(super) places: BTreeMap<(Arc<str>, i32), Vec<BrokerId>>,
    /// The nodes that are not to vote.
    observers: BTreeSet<BrokerId>,
}

impl World {
    /// The works of this seed begin.
    pub(super) fn begin_works(&mut self, after_ms: i64) {
        let works = self.config.works;
        let all = [
            works.moves.then_some(Work::Moves),
            works.elections.then_some(Work::Elections),
            self.any_node().filter(|_| works.flapping).map(Work::Flapping),
            works.disks.then_some(Work::Disks),
            works.dir_moves.then_some(Work::DirMoves),
            works.voters.map(|_| Work::Voters),
        ];
        for work in all.into_iter().flatten() {
            self.post(after_ms, Event::Operate(work));
        }
    }

    /// The next step of a work. At rest nothing new begins, but the voters become what they were to be.
    pub(super) fn operate(&mut self, work: Work) -> Result<(), Violation> {
        if self.rests && work != Work::Voters {
            return Ok(());
        }
        let most_ms = match work {
            Work::Elections => 200,
            Work::Moves => one_of(&mut self.random, [50, 300, 1_200]),
            Work::Disks | Work::Flapping(_) => 3_000,
            Work::DirMoves | Work::Voters => 500,
        };
        let pause_ms = 1 + self.within(most_ms);
        self.post(pause_ms, Event::Operate(work));
        let waits = self.asked.values().any(|it| it.asker == Asker::Operator(work));
        match work {
            Work::Disks => return self.fail_disk(),
            Work::Flapping(id) => {
                let stall_ms = self.within(pause_ms.unsigned_abs());
                return self.with_running(id, |node, now_ms| node.withdraw(stall_ms, now_ms));
            }
            Work::DirMoves => {
                return self
                    .any_node()
                    .map_or(Ok(()), |id| self.with_running(id, Node::move_replica));
            }
            _ if waits => {}
            Work::Moves => self.move_partition(),
            Work::Elections => self.rotate_replicas(),
            Work::Voters => self.change_voters(),
        }
        Ok(())
    }

    /// Asks the node that has begun to decide last: an earlier one might find nothing to do where it no longer knows.
    fn ask_controller(&mut self, work: Work, question: Question) {
        if let Some(controller) = self.witness.newest_controller() {
            self.ask(Asker::Operator(work), controller, Flight::Client, question);
        }
    }

    fn any_of<T>(&mut self, mut all: Vec<T>) -> Option<T> {
        let at = usize::try_from(self.random.below(all.len() as u64)).unwrap_or(0);
        (at < all.len()).then(|| all.swap_remove(at))
    }

    /// Mostly the same partition as before: it has fewer replicas than there are brokers by then, or is still moving.
    fn move_partition(&mut self) {
        let all = self.metadata.topics.partitions();
        let all = all.map(|(topic, index, _)| (topic.name.clone(), index)).collect();
        let last = self.operator.last_move.take().filter(|_| !self.random.one_in(4));
        let Some((topic, index)) = last
            .map(|it| (it.topic, it.partition))
            .or_else(|| self.any_of(all))
        else {
            return;
        };
        let known = self.metadata.topics.by_name(&topic);
        let Some(partition) = known.and_then(|it| it.partition(index)).cloned() else {
            return;
        };
        // A cancelled move may leave the records with one replica, whatever the minimum is.
        let needs_two = self.config.setup.needs_two();
        let cancels = partition.is_moving() && !needs_two && self.random.one_in(3);
        let mut brokers = self.ids();
        if self.random.one_in(3) {
            brokers.retain(|id| Some(*id) != partition.leader);
        }
        let mut replicas = Vec::new();
        for _ in 0..one_of(&mut self.random, [1 + u8::from(needs_two), 2, 4]) {
            replicas.extend(self.any_of(brokers.clone()));
            brokers.retain(|id| !replicas.contains(id));
        }
        self.operator.places.remove(&(topic.clone(), index));
        let wanted = Reassignment {
            topic,
            partition: index,
            replicas: (!cancels).then_some(replicas),
        };
        self.operator.last_move = Some(wanted.clone());
        self.ask_controller(Work::Moves, Question::Administer(Change::Reassign(wanted)));
    }

    /// Prefers another leader for a partition.
    fn rotate_replicas(&mut self) {
        let all = self.metadata.topics.partitions();
        let all = all.map(|(topic, partition, state)| {
            let mut replicas = state.replicas.clone();
            replicas.rotate_left(1);
            Reassignment {
                topic: topic.name.clone(),
                partition,
                replicas: Some(replicas),
            }
        });
        if let Some(wanted) = self.any_of(all.collect()) {
            self.ask_controller(Work::Elections, Question::Administer(Change::Reassign(wanted)));
        }
    }

    /// The controller has answered, or has not.
    pub(super) fn operated(&mut self, work: Work, answer: Option<&Answer>) {
        if let (Work::Moves, Some(Answer::Administered(true))) = (work, answer)
            && let Some(moved) = self.operator.last_move.clone()
            && let Some(replicas) = moved.replicas.filter(|_| &*moved.topic != FLEETING)
        {
            self.operator
                .places
                .insert((moved.topic, moved.partition), replicas);
        }
    }

    /// At rest partitions lie where they were to, and nowhere else.
    pub(super) fn check_places(&self) -> Result<(), Violation> {
        for ((topic, index), wanted) in &self.operator.places {
            let partition = self
                .metadata
                .topics
                .by_name(topic)
                .and_then(|it| it.partition(*index));
            must!(
                partition.is_some_and(|it| it.replicas == *wanted),
                "{topic}-{index} was moved to {wanted:?}, and is {partition:?}"
            );
        }
        for node in self.ids().into_iter().filter_map(|id| self.node(id)) {
            let left = node.logs.left_over();
            must!(
                matches!(left, Ok(None)),
                "node {} has kept a folder: {left:?}",
                node.id
            );
        }
        Ok(())
    }

    /// One of the two log disks of a node fails, and its process goes on. Some time later it is back, or an empty one is.
    fn fail_disk(&mut self) -> Result<(), Violation> {
        let id = self.any_node();
        let Some(id) = id.filter(|id| self.node(*id).is_some_and(Node::serves)) else {
            return Ok(());
        };
        let is_lost = self.config.setup == Setup::NewDisks && !self.random.one_in(4) && self.can_spare(id);
        self.tell(|| format!("the disk of node {id} fails, for good: {is_lost}"));
        let Some(host) = self.hosts.get_mut(&id) else {
            return Ok(());
        };
        // After a failed sync a page may be in the cache and nowhere else.
        let (keeps_cache, slot) = (
            host.faults.is_none() && self.random.one_in(3),
            usize::from(self.random.one_in(2)),
        );
        let Some(disk) = host.disks.get_mut(slot) else {
            return Ok(());
        };
        disk.set_faults(SimFaults::default());
        match keeps_cache {
            true => disk.restart(),
            false => disk.crash(),
        }
        if is_lost {
            *disk = SimDisk::new(self.random.bits());
            self.report.new_disks += 1;
        }
        let (life, most_ms) = (host.life, one_of(&mut self.random, [100, 1_000, 3_000]));
        let (after_ms, rebuild_delay_ms) = (self.within(most_ms), is_lost.then_some(300));
        self.post(after_ms, Event::Mount(id, life, slot));
        self.with_node(id, life, |node, now_ms| {
            node.fail_dir(slot, rebuild_delay_ms, now_ms)
        })
    }

    pub(super) fn mount(&mut self, id: BrokerId, life: u64, slot: usize) {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.life == life) else {
            return;
        };
        if let Some((node, disk)) = host.node.as_mut().zip(host.disks.get(slot)) {
            node.logs.mount(slot, disk.clone());
        }
    }

    /// Who is to vote, with the disks that they have now.
    fn wanted_voters(&self) -> BTreeSet<ReplicaKey> {
        let keys = self.hosts.values().map(|host| host.key);
        keys.filter(|key| !self.operator.observers.contains(&key.id))
            .collect()
    }

    /// Why the quorum is not known everywhere to be what was asked for.
    pub(super) fn unrest_of_voters(&self) -> Option<String> {
        self.config.works.voters?;
        let wanted = self.wanted_voters();
        self.hosts.iter().find_map(|(id, host)| {
            let known = host.node.as_ref().map(Node::voters);
            let agrees = known
                .as_ref()
                .is_some_and(|sets| sets.iter().all(|it| *it == wanted));
            (!agrees).then(|| format!("{wanted:?} are to vote, and to node {id} it is {known:?}"))
        })
    }

    /// Asks for all that is missing at once: the leader has to take one change after the other.
    fn change_voters(&mut self) {
        if !self.rests && *self.witness.voters() == self.wanted_voters() {
            self.want_other_voters();
        }
        let (voters, wanted) = (self.witness.voters(), self.wanted_voters());
        let is_former = |key: &&ReplicaKey| self.hosts.get(&key.id).is_some_and(|host| host.key != **key);
        let joins = self.config.works.voters.map(|it| it.joining) == Some(Joining::ByItself);
        let changes: Vec<quorum::Change> = match voters.iter().find(is_former) {
            Some(key) if key.directory_id == Uuid::ZERO => vec![quorum::Change::Upgrade],
            // Without a vote of the lost disk, the removal of another voter might never be committed.
            Some(_) if joins => Vec::new(),
            Some(key) => vec![quorum::Change::Remove(*key)],
            None => {
                let added = wanted.difference(voters);
                let added = added.map(|key| quorum::Change::Add(voter(*key).into()));
                let removed = voters.difference(&wanted).copied().map(quorum::Change::Remove);
                added.chain(removed).collect()
            }
        };
        for change in changes {
            self.ask_controller(Work::Voters, Question::Voters(change));
        }
    }

    /// A voter loses its disk; or one or two nodes are to vote that did not, or the other way round, the leader above all.
    fn want_other_voters(&mut self) {
        let ids = self.ids();
        // The others have to be a majority, by whatever any log says.
        let can_spare = self.witness.voters().len() > 2 && self.unrest_of_voters().is_none();
        for _ in 0..self.random.between(1, 2) {
            let leader = self.witness.newest_controller().filter(|_| self.random.one_in(3));
            let Some(id) = leader.or_else(|| self.any_of(ids.clone())) else {
                return;
            };
            let is_unchanged = *self.witness.voters() == self.wanted_voters();
            if self.operator.observers.remove(&id) {
                continue;
            }
            if can_spare && is_unchanged && self.random.one_in(3) {
                return self.harm(id, End::NewMetadataDisk);
            }
            if self.operator.observers.len() + 1 < ids.len() {
                self.operator.observers.insert(id);
            }
        }
    }
}

/// How many partitions have come to lie elsewhere between two images. A move that was cancelled does not count.
pub(super) fn moved(before: &Image, after: &Image) -> usize {
    let all = after.topics.partitions();
    let moved = all.filter(|(topic, index, now)| {
        let was = before.topics.by_id(topic.id).and_then(|it| it.partition(*index));
        was.is_some_and(|was| match was.is_moving() {
            _ if now.is_moving() => false,
            true => was.target_replicas().eq(now.replicas.iter().copied()),
            false => was.replicas.len() != now.replicas.len(),
        })
    });
    moved.count()
}
