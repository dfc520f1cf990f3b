//! Three replicas of one partition on simulated disks, and what passes between them; no threads, no sockets. What the
//! controller decides is said by the test.

use model::BrokerEpoch;
use storage::SimFaults;

use super::*;

/// A broker with its replica. Its id is its place on the stage.
pub(super) struct Node {
    pub(super) disk: SimDisk,
    pub(super) replica: TestReplica,
    pub(super) broker_epoch: i64,
}

pub(super) struct Stage {
    pub(super) nodes: Vec<Node>,
    pub(super) woken: Wakes,
    /// `min.insync.replicas`.
    pub(super) least: usize,
    /// The time at which followers append.
    pub(super) now_ms: i64,
    /// How long the next fetch response is in the network.
    pub(super) next_delay_ms: i64,
}

/// What a follower heard.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Heard {
    Records(usize),
    Cut(i64),
    Refused(ErrorCode),
}

impl Stage {
    pub(super) fn new() -> Stage {
        Stage::with(Durability::Fsync)
    }

    pub(super) fn with(durability: Durability) -> Stage {
        Stage::configured(durability, &LogConfig::default())
    }

    pub(super) fn configured(durability: Durability, config: &LogConfig) -> Stage {
        let node = |broker_epoch| {
            let disk = SimDisk::new(1);
            let replica = Replica::new(new_log(&disk, config.clone()), durability, Offset::ZERO);
            Node {
                disk,
                replica,
                broker_epoch,
            }
        };
        Stage {
            nodes: [100, 101, 102].map(node).into(),
            woken: Vec::new(),
            least: 2,
            now_ms: NOW,
            next_delay_ms: 0,
        }
    }

    pub(super) fn state(
        &self,
        leader: usize,
        epoch: i32,
        partition_epoch: i32,
        in_sync: &[usize],
    ) -> Leadership {
        let member = |id: usize| Member {
            id: broker(id),
            broker_epoch: Some(BrokerEpoch(self.nodes[id].broker_epoch)),
            in_sync: in_sync.contains(&id),
            is_active: true,
        };
        Leadership {
            leader: broker(leader),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch,
            members: (0..3).map(member).collect(),
            min_in_sync: self.least,
            is_recovering: false,
            awaits_manifest: false,
        }
    }

    /// All three learn who leads; epoch and partition epoch are one number.
    pub(super) fn elect(&mut self, leader: usize, epoch: i32, in_sync: &[usize]) {
        for id in 0..3 {
            self.learn(id, leader, epoch, in_sync);
        }
    }

    pub(super) fn learn(&mut self, id: usize, leader: usize, epoch: i32, in_sync: &[usize]) {
        let state = self.state(leader, epoch, epoch, in_sync);
        let replica = &mut self.nodes[id].replica;
        if id == leader {
            return replica.lead(&state, &mut self.woken);
        }
        let following = Following {
            leader: broker(leader),
            leader_epoch: LeaderEpoch(epoch),
        };
        match in_sync.contains(&id) {
            true => replica.follow(following, epoch, &mut self.woken),
            false => replica.follow_as(following, epoch, false, &mut self.woken),
        }
    }

    pub(super) fn append(&mut self, leader: usize) -> Result<Accepted, AppendRefused> {
        let sent = batch(BatchBuilder::new(), &[NOW]);
        let replica = &mut self.nodes[leader].replica;
        replica.append(&sent, Origin::Client, Acks::All, NOW, &mut self.woken)
    }

    pub(super) fn sync(&mut self, id: usize) {
        let replica = &mut self.nodes[id].replica;
        if let Some(unsynced) = replica.log().dirty() {
            unsynced.sync().unwrap();
            replica.synced(&unsynced, &mut self.woken);
        }
    }

    /// What a follower would ask now: from the end of its log, or only telling how much is durable.
    pub(super) fn question(&self, follower: usize, silent: bool) -> FollowerFetch {
        let position = self.nodes[follower].replica.follower_position().unwrap();
        let (offset, last, end) = match silent {
            true => (
                position.counted_end,
                position.last_counted_epoch,
                ToldEnd::Durable,
            ),
            false => (
                position.log_end_offset,
                position.last_epoch,
                ToldEnd::Log(Some(position.counted_end)),
            ),
        };
        FollowerFetch {
            bootstrap: crate::Bootstrap::LocalStart,
            follower: broker(follower),
            broker_epoch: Some(BrokerEpoch(self.nodes[follower].broker_epoch)),
            end,
            log_start_offset: position.log_start_offset,
            fetch: Fetch {
                current_leader_epoch: Some(position.following.leader_epoch),
                last_fetched_epoch: last,
                max_bytes: if silent { 0 } else { 1 << 20 },
                first_batch: if silent {
                    FirstBatch::Limited
                } else {
                    FirstBatch::Whole
                },
                ..fetch(offset.0, LogEnd)
            },
        }
    }

    pub(super) fn ask(&mut self, leader: usize, question: &FollowerFetch) -> Result<Fetched, FetchRefused> {
        let plan = self.nodes[leader]
            .replica
            .plan_follower_fetch(question, &mut self.woken);
        plan?.read()
    }

    /// A whole round: asks, and does what the answer says.
    pub(super) fn fetch(&mut self, follower: usize) -> Heard {
        self.fetch_at_most(follower, 1 << 20)
    }

    fn fetch_at_most(&mut self, follower: usize, max_bytes: usize) -> Heard {
        let mut question = self.question(follower, false);
        question.fetch.max_bytes = max_bytes;
        let following = self.nodes[follower].replica.following().unwrap();
        let leader = usize::try_from(following.leader.0).unwrap();
        let fetched = match self.ask(leader, &question) {
            Ok(fetched) => fetched,
            Err(refused) => return Heard::Refused(refused.code()),
        };
        if let Some(diverging) = fetched.diverging {
            let offset = self.nodes[follower].replica.diverges_at(diverging);
            self.cut(follower, offset);
            return Heard::Cut(offset.0);
        }
        let age_ms = std::mem::take(&mut self.next_delay_ms);
        self.now_ms += age_ms;
        let marks = LeadersMarks {
            age_ms,
            tier: fetched.seen.tier,
            high_watermark: fetched.seen.high_watermark,
            log_start_offset: fetched.seen.log_start_offset,
        };
        let records = fetched.records.to_bytes().unwrap();
        let asked = (following, question.fetch.offset);
        let replica = &mut self.nodes[follower].replica;
        match replica.append_fetched(asked, &records, marks, self.now_ms, &mut self.woken) {
            Err(FollowRefused::EmptyEpoch { .. }) => {
                self.cut(follower, question.fetch.offset);
                Heard::Cut(question.fetch.offset.0)
            }
            Err(FollowRefused::CompactedPast(start) | FollowRefused::Uncompared(start)) => {
                self.restart_at(follower, start);
                Heard::Cut(start.0)
            }
            Err(FollowRefused::Overtaken) => Heard::Cut(self.end(follower)),
            appended => {
                appended.unwrap();
                Heard::Records(spans(&fetched).len())
            }
        }
    }

    /// One round that brings a single batch.
    pub(super) fn fetch_one(&mut self, follower: usize) -> Heard {
        self.fetch_at_most(follower, 1)
    }

    /// Tells the leader of a finished sync.
    pub(super) fn report(&mut self, follower: usize) {
        let question = self.question(follower, true);
        let following = self.nodes[follower].replica.following().unwrap();
        let leader = usize::try_from(following.leader.0).unwrap();
        assert!(self.ask(leader, &question).unwrap().records.is_empty());
    }

    /// Fetches, syncs and tells until there is nothing more to get.
    pub(super) fn catch_up(&mut self, follower: usize) {
        while self.fetch(follower) != Heard::Records(0) {}
        self.sync(follower);
        self.report(follower);
    }

    pub(super) fn cut(&mut self, id: usize, offset: Offset) -> Option<CutLoss> {
        let Node { disk, replica, .. } = &mut self.nodes[id];
        let dir = storage::LogDir::open(Arc::new(disk.clone()), std::path::Path::new("/data")).unwrap();
        let announced = replica.announce_cut(offset).unwrap();
        let ticket = dir.begin_cut(None, || Ok(announced)).unwrap().unwrap();
        replica.truncate(ticket, NOW, &mut self.woken).unwrap()
    }

    fn restart_at(&mut self, id: usize, offset: Offset) {
        self.restart_under(SimFaults::default(), id, offset).unwrap();
    }

    /// A full truncation that runs out of file descriptors, which are available again afterwards.
    pub(super) fn fail_to_restart_at(&mut self, id: usize, offset: Offset) {
        let faults = SimFaults {
            open_errors: 1_000_000,
            ..SimFaults::default()
        };
        self.restart_under(faults, id, offset).unwrap_err();
        assert!(!self.nodes[id].replica.log().is_offline());
    }

    fn restart_under(&mut self, faults: SimFaults, id: usize, offset: Offset) -> Result<(), CutRefused> {
        let Node { disk, replica, .. } = &mut self.nodes[id];
        let dir = storage::LogDir::open(Arc::new(disk.clone()), std::path::Path::new("/data")).unwrap();
        let announced = replica.announce_restart(offset).unwrap();
        let ticket = dir.begin_cut(None, || Ok(announced)).unwrap().unwrap();
        disk.set_faults(faults);
        let restarted = replica.restart_at(ticket, offset, NOW, &mut self.woken);
        disk.set_faults(SimFaults::default());
        restarted
    }

    pub(super) fn watermark(&self, id: usize) -> i64 {
        self.nodes[id].replica.high_watermark().0
    }

    pub(super) fn end(&self, id: usize) -> i64 {
        self.nodes[id].replica.log().log_end_offset().0
    }

    /// What the leader proposes now, by the ids of the members.
    pub(super) fn proposes(&mut self, leader: usize) -> Option<Vec<i32>> {
        let proposal = self.nodes[leader].replica.propose_in_sync()?;
        Some(proposal.in_sync.iter().map(|(id, _)| id.0).collect())
    }
}

pub(super) fn broker(id: usize) -> BrokerId {
    BrokerId(i32::try_from(id).unwrap())
}
