//! Clusters to plan for.

use std::sync::Arc;

use balancer::{Aim, Bounds, Broker, Dir, Facts, Partition, Plan, Room, Settings, Step, forecast, plan};
use model::{BrokerId, TopicPartition};

pub(crate) const GIB: u64 = 1 << 30;

pub(crate) fn ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

pub(crate) fn dir(path: &str, total: u64) -> Dir {
    Dir {
        path: path.into(),
        room: Some(Room { total, free: total }),
        is_open: true,
        ..Dir::default()
    }
}

/// Brokers from 0 on, each in the rack of its letter, with one large disk.
pub(crate) fn cluster(racks: &str) -> Facts {
    let brokers = (0..).zip(racks.chars()).map(|(id, rack)| Broker {
        id: BrokerId(id),
        rack: Some(rack.to_string().into()),
        is_up: true,
        dirs: Arc::new(vec![dir("/a", 1 << 50)]),
        ..Broker::default()
    });
    Facts {
        brokers: brokers.collect(),
        partitions: Vec::new(),
    }
}

pub(crate) fn dirs(facts: &mut Facts, broker: usize) -> &mut Vec<Dir> {
    Arc::make_mut(&mut facts.brokers[broker].dirs)
}

/// Adds a partition, in the first directory of each of its brokers.
pub(crate) fn add(facts: &mut Facts, topic: &str, index: i32, replicas: &[i32], bytes: u64) {
    let name = TopicPartition::new(topic, index);
    for broker in replicas {
        let dir = &mut dirs(facts, usize::try_from(*broker).unwrap())[0];
        dir.replicas.insert(name.clone(), bytes);
        let room = dir.room.as_mut().unwrap();
        room.free = room.free.saturating_sub(bytes);
    }
    facts.partitions.push(Partition {
        name,
        replicas: ids(replicas),
        in_sync: ids(replicas),
        leader: Some(BrokerId(replicas[0])),
        adding: Vec::new(),
        removing: Vec::new(),
        moved_for: None,
    });
}

pub(crate) fn next(facts: &Facts, aim: Aim) -> Plan {
    plan(facts, &Settings::default(), aim, Bounds::NONE)
}

/// Applies plans until there is nothing to do; the steps, which are those of the forecast.
pub(crate) fn settle(facts: &mut Facts, aim: Aim) -> Vec<Step> {
    let foreseen = forecast(facts, &Settings::default(), aim).steps;
    let mut all = Vec::new();
    loop {
        let steps = next(facts, aim).steps;
        if steps.is_empty() {
            assert!(all == foreseen);
            return all;
        }
        facts.apply(&steps);
        all.extend(steps);
    }
}

/// For each broker, the partitions of which something holds.
pub(crate) fn count(facts: &Facts, holds: impl Fn(&Partition, BrokerId) -> bool) -> Vec<usize> {
    let of = |broker: &Broker| facts.partitions.iter().filter(|it| holds(it, broker.id)).count();
    facts.brokers.iter().map(of).collect()
}

pub(crate) fn replicas(facts: &Facts) -> Vec<usize> {
    count(facts, |partition, id| partition.replicas.contains(&id))
}

pub(crate) fn leaders(facts: &Facts) -> Vec<usize> {
    count(facts, |partition, id| partition.leader == Some(id))
}

pub(crate) fn bytes(dirs: &[Dir]) -> u64 {
    dirs.iter().flat_map(|dir| dir.replicas.values()).sum()
}

/// Numbers by seed.
pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        ((mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb) >> 33) as usize % end
    }
}
