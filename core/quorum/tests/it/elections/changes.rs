//! The same quorums while their voters change: from those of the configuration to those of the log, more, fewer, and one
//! with a new disk.

use metadata::batch::ControlRecord;
use quorum::{Applicant, Change, Unchanged};

use super::*;

impl World {
    /// So many voters of the configuration, which names no directories, and controllers beside them.
    fn changing(seed: u64, voters: i32, observers: i32) -> World {
        let mut world = World::new(seed, voters, observers);
        world.changes = true;
        for id in 1..=voters + observers {
            world.end(id);
            world.start(id);
        }
        world
    }

    fn key(&self, id: i32) -> ReplicaKey {
        self.hosts[&id].voter.key()
    }

    fn add(&self, id: i32) -> Change {
        Change::Add(self.hosts[&id].voter.clone().into())
    }

    fn ask(&mut self, id: i32, change: &Change) -> Result<Offset, Unchanged> {
        let now_ms = self.now_ms;
        match self.host(id).member.as_mut() {
            Some(member) if !member.is_held_up() => member.change_voters(change, now_ms).unwrap(),
            _ => Err(Unchanged::NotLeader),
        }
    }

    /// Has the leader do it, and lets it be committed.
    fn change(&mut self, change: &Change) -> Result<(), Unchanged> {
        let (leader, _) = self.leader().expect("somebody leads");
        self.ask(leader, change)?;
        self.run(2_000);
        Ok(())
    }

    /// A node asks its leader for what it wants for itself. A change counts as refused until the log shows it.
    pub(super) fn petition(&mut self, id: i32) {
        let now_ms = self.now_ms;
        let host = self.host(id);
        let Some(petition) = (host.member.as_ref()).and_then(|member| host.seat.due(member, now_ms)) else {
            return;
        };
        let leader = petition.leader.id.0;
        let is_done = !self.cut.contains(&(id, leader)) && self.ask(leader, &petition.change).is_ok();
        match is_done && matches!(petition.change, Change::Update(_)) {
            true => self.host(id).seat.granted(&petition, now_ms),
            false => self.host(id).seat.refused(now_ms),
        }
    }

    /// Everybody is asked, also who only believes that it leads; and often the leader falls right then.
    fn change_somehow(&mut self) {
        let count = u64::try_from(self.hosts.len()).unwrap();
        let id = 1 + i32::try_from(self.random.below(count)).unwrap();
        let changes = [Change::Upgrade, self.add(id), Change::Remove(self.key(id))];
        for asked in self.hosts.keys().copied().collect::<Vec<_>>() {
            let end = self.hosts[&asked].member.as_ref().map(Member::next_offset);
            if !(changes.iter()).any(|change| self.ask(asked, change).is_ok_and(|at| Some(at) > end)) {
                continue;
            }
            match self.random.below(6) {
                0 => self.isolate(asked),
                1 => {
                    self.sync(asked);
                    self.end(asked);
                }
                _ => {}
            }
        }
    }

    fn replace_disk(&mut self, id: i32, joining: Joining) {
        self.end(id);
        let disk = SimDisk::new(self.random.bits());
        make_log_dir(&disk).unwrap();
        let host = self.host(id);
        host.voter.directory_id.0[0] += 100;
        (host.disk, host.joining) = (disk, joining);
        self.start(id);
    }

    fn voters_at(&self, id: i32) -> Vec<ReplicaKey> {
        let member = self.hosts[&id].member.as_ref().unwrap();
        member
            .raft()
            .voters()
            .latest()
            .0
            .iter()
            .map(|it| it.key)
            .collect()
    }

    /// All know the same voters, and each committed change was of one voter at most. Yields how many there were.
    fn check_voters(&self) -> usize {
        for id in self.hosts.keys() {
            assert_eq!(self.voters_at(*id), self.voters_at(1), "node {id}");
        }
        let mut sets: Vec<BTreeSet<(i32, Uuid)>> = Vec::new();
        for (_, contents) in self.committed.values() {
            if let Contents::Control(records) = contents
                && let Some(ControlRecord::Voters(record)) = records.last()
            {
                let voters = record.voters.iter();
                sets.push(voters.map(|it| (it.voter_id, it.voter_directory_id)).collect());
            }
        }
        for pair in sets.windows(2) {
            assert!(pair[0].symmetric_difference(&pair[1]).count() <= 1, "{pair:?}");
        }
        sets.len()
    }

    fn suffer(&mut self, rounds: usize, also: fn(&mut World)) {
        for _ in 0..rounds {
            let pause = 1 + self.random.below(700);
            self.run(i64::try_from(pause).unwrap());
            self.disturb();
            also(self);
        }
        self.come_to_rest();
    }
}

#[test]
fn voters_come_and_go_and_commit_one_history_whatever_fails() {
    let (mut changes, mut restored) = (0, 0);
    for seed in 0..16 {
        println!("seed {seed}");
        let first = 1 + i32::try_from(seed % 3).unwrap();
        let mut world = World::changing(seed, first, 4 - first);
        world.run(5_000);
        world.open_errors = if seed % 2 == 0 { 0 } else { 200_000 };
        world.suffer(70, World::change_somehow);
        changes += world.check_voters();

        world.change(&Change::Upgrade).unwrap();
        for id in 1..=4 {
            let added = world.change(&world.add(id));
            assert!(
                matches!(added, Ok(()) | Err(Unchanged::Duplicate(_))),
                "{added:?}"
            );
        }
        let lost = 1 + i32::try_from(seed % 4).unwrap();
        world.replace_disk(lost, Joining::ByItself);
        world.suffer(20, |_| {});
        world.check_voters();
        assert_eq!(world.voters_at(1), [1, 2, 3, 4].map(|id| world.key(id)));
        restored += world.restored;
    }
    assert!(
        changes > 30 && restored > 0,
        "{changes} changes, {restored} snapshots"
    );
}

/// Voters that the log keeps, and one controller beside them.
fn kept(voters: i32) -> (World, i32) {
    let mut world = World::changing(3, voters, 1);
    world.run(6_000);
    assert_eq!(world.change(&world.add(voters + 1)), Err(Unchanged::Configured));
    world.change(&Change::Upgrade).unwrap();
    let (leader, _) = world.leader().unwrap();
    (world, leader)
}

#[test]
fn what_would_endanger_the_quorum_is_refused_with_its_reason() {
    let (mut world, _) = kept(1);
    let (one, two) = (world.key(1), world.key(2));
    assert_eq!(world.change(&Change::Remove(one)), Err(Unchanged::Last(one.id)));
    assert_eq!(world.change(&Change::Remove(two)), Err(Unchanged::NotFound(two)));
    assert_eq!(world.change(&world.add(1)), Err(Unchanged::Duplicate(one)));
    assert_eq!(world.ask(2, &world.add(2)), Err(Unchanged::NotLeader));
    let old = Applicant {
        voter: voter(2),
        kraft_versions: 0..=0,
    };
    assert_eq!(world.change(&Change::Add(old)), Err(Unchanged::TooOld(two.id)));
    world.end(2);
    world.propose(1);
    world.run(3_000);
    assert_eq!(world.change(&world.add(2)), Err(Unchanged::Unheard(two)));
    // It asks, and hears no answer.
    world.cut.insert((1, 2));
    world.start(2);
    world.run(100);
    let behind = world.change(&world.add(2));
    assert!(matches!(behind, Err(Unchanged::Behind { .. })), "{behind:?}");
    world.come_to_rest();
    world.ask(1, &world.add(2)).unwrap();
    assert_eq!(world.ask(1, &Change::Remove(two)), Err(Unchanged::Busy));
    world.run(1_000);
    world.end(2);
    world.run(2_200);
    assert_eq!(
        world.ask(1, &Change::Remove(one)),
        Err(Unchanged::NoMajority(two.id))
    );
}

#[test]
fn the_voters_of_the_configuration_go_into_the_log_only_when_all_have_told_of_their_disks() {
    let mut world = World::changing(3, 3, 0);
    world.end(3);
    world.run(8_000);
    assert_eq!(
        world.change(&Change::Upgrade),
        Err(Unchanged::Untold(BrokerId(3)))
    );
    world.come_to_rest();
    world.change(&Change::Upgrade).unwrap();
    assert_eq!(world.voters_at(3), [1, 2, 3].map(|id| world.key(id)));
}

#[test]
fn a_leader_that_removes_itself_commits_that_hands_over_and_stays_out() {
    let (mut world, leader) = kept(3);
    world.host(leader).seat = Seat::new(Joining::ByItself);
    world.run(1_000);
    let at = world.ask(leader, &Change::Remove(world.key(leader))).unwrap();
    world.run(500);
    assert!(world.hosts[&leader].heard >= at);
    let next = world.leader().expect("it has named its successor");
    assert_ne!(next.0, leader);
    world.isolate(leader);
    world.run(10_000);
    world.come_to_rest();
    assert_eq!(world.leader(), Some(next));
    assert!(!world.voters_at(leader).contains(&world.key(leader)));
}

#[test]
fn a_leader_that_alone_knows_of_its_removal_is_elected_to_finish_it() {
    let (mut world, leader) = kept(2);
    world.isolate(leader);
    world.ask(leader, &Change::Remove(world.key(leader))).unwrap();
    world.sync(leader);
    world.end(leader);
    world.come_to_rest();
    assert_eq!(world.voters_at(leader), [world.key(3 - leader)]);
}

#[test]
fn a_change_that_was_not_committed_goes_with_its_record() {
    let (mut world, leader) = kept(3);
    world.isolate(leader);
    world.ask(leader, &world.add(4)).unwrap();
    world.run(8_000);
    assert_eq!(world.voters_at(leader).len(), 4);
    world.come_to_rest();
    assert_eq!(world.voters_at(leader).len(), 3);
}

#[test]
fn a_controller_with_a_new_disk_has_not_the_vote_of_the_old_one() {
    let (mut world, leader) = kept(3);
    let lost = 1 + leader % 3;
    world.replace_disk(lost, Joining::WhenAdded);
    world.run(3_000);
    world.end(leader);
    let elected = world.leaders.len();
    world.run(15_000);
    assert_eq!(world.leaders.len(), elected, "one voter of three is left");
    let epoch = world.hosts[&lost].member.as_ref().unwrap().raft().epoch();
    assert_eq!(Some(&epoch), world.leaders.keys().next_back(), "nobody stood");
    world.come_to_rest();
}

#[test]
fn an_observer_that_starts_finds_voters_that_its_configuration_does_not_name() {
    let mut world = World::changing(3, 1, 2);
    world.run(2_000);
    for change in [Change::Upgrade, world.add(2), Change::Remove(world.key(1))] {
        world.change(&change).unwrap();
    }
    world.end(1);
    world.end(3);
    world.changes = false;
    world.start(3);
    world.propose(2);
    world.run(3_000);
    assert_eq!(world.hosts[&3].heard, world.hosts[&2].heard);
}
