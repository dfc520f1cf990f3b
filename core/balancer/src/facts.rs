//! What is known of a cluster: its metadata, and what brokers have told of their disks.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{BrokerId, TopicPartition};

use crate::step::{Action, Purpose, Step};

/// A cluster at one moment.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The brokers that are registered. One that only partitions name counts as down and draining.
    pub brokers: Vec<Broker>,
    /// All partitions.
    pub partitions: Vec<Partition>,
}

/// A registered broker.
#[derive(Clone, Debug, Default)]
pub struct Broker {
    /// Its id.
    pub id: BrokerId,
    /// Its rack. All that name none are in one.
    pub rack: Option<Arc<str>>,
    /// Whether it serves, and is not about to stop.
    pub is_up: bool,
    /// Whether it is to give away all it holds.
    pub is_draining: bool,
    /// How its disks compare with those of the others.
    pub pace: Pace,
    /// Its log directories; none where it has not told. They may be older than the partitions.
    pub dirs: Arc<Vec<Dir>>,
}

/// How the disks of a broker compare with those of the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Pace {
    /// Nothing is the matter.
    #[default]
    Usual,
    /// Much slower: it is to lead nothing.
    Slow,
    /// It was slow, and is to get leaderships back.
    Recovered,
}

/// A log directory.
#[derive(Clone, Debug, Default)]
pub struct Dir {
    /// Its path at its broker.
    pub path: Arc<str>,
    /// Its file system, where the broker tells of that.
    pub room: Option<Room>,
    /// Whether it takes replicas: it works, and is not cordoned.
    pub is_open: bool,
    /// What it holds, in bytes.
    pub replicas: BTreeMap<TopicPartition, u64>,
    /// What is being copied to it from another directory of its broker.
    pub arriving: Vec<TopicPartition>,
}

impl Dir {
    /// What may be put into it for the sake of evenness. Its logs can still grow by a third then: nobody may have asked for
    /// that move, and a small disk is not to be filled up to the share of a large one.
    pub(crate) fn ample(&self) -> Option<i128> {
        let room = self.room?;
        let held: i128 = self.replicas.values().map(|bytes| i128::from(*bytes)).sum();
        Some(room.spare().min((3 * i128::from(room.free) - held) / 4))
    }
}

/// The size of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Room {
    /// All its bytes.
    pub total: u64,
    /// Those that can still be written.
    pub free: u64,
}

impl Room {
    /// From the numbers of DescribeLogDirs, which are negative where they are not known.
    pub fn told(total: i64, free: i64) -> Option<Room> {
        Some(Room {
            total: u64::try_from(total).ok().filter(|total| *total > 0)?,
            free: u64::try_from(free).ok()?,
        })
    }

    /// What moves may fill: a twentieth, or 16 GiB of a large disk, is left to what clients write meanwhile.
    pub(crate) fn spare(self) -> i128 {
        i128::from(self.free) - i128::from((self.total / 20).min(16 << 30))
    }
}

/// A partition.
#[derive(Clone, Debug)]
pub struct Partition {
    /// Its name.
    pub name: TopicPartition,
    /// Who holds it, the preferred leader first; while it moves, the old brokers and the new ones.
    pub replicas: Vec<BrokerId>,
    /// Who is in sync.
    pub in_sync: Vec<BrokerId>,
    /// Who leads.
    pub leader: Option<BrokerId>,
    /// Those that a running move adds.
    pub adding: Vec<BrokerId>,
    /// Those that it removes.
    pub removing: Vec<BrokerId>,
    /// What the balancer has begun that move for; `None` where it is not known to be the balancer's.
    pub moved_for: Option<Purpose>,
}

impl Partition {
    /// Whether a reassignment runs.
    pub fn is_moving(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// Who holds it once its move has ended.
    pub(crate) fn target(&self) -> impl Iterator<Item = BrokerId> {
        let all = self.replicas.iter().copied();
        all.filter(|broker| !self.removing.contains(broker))
    }

    /// Whether a replica that no move has just added is out of sync.
    pub(crate) fn is_under_replicated(&self) -> bool {
        let lacks = |broker| !self.in_sync.contains(broker) && !self.adding.contains(broker);
        self.leader.is_none() || self.replicas.iter().any(lacks)
    }

    /// As the controller leaves it when these hold it, and what is new among them has caught up.
    fn settle(&mut self, replicas: Vec<BrokerId>) {
        let is_new = |broker| !self.replicas.contains(broker) || self.adding.contains(broker);
        let in_sync = replicas
            .iter()
            .filter(|it| self.in_sync.contains(it) || is_new(it));
        self.in_sync = in_sync.copied().collect();
        if self.leader.is_some_and(|leader| !replicas.contains(&leader)) {
            self.leader = self.in_sync.first().copied();
        }
        self.replicas = replicas;
        (self.adding, self.removing, self.moved_for) = (Vec::new(), Vec::new(), None);
    }
}

impl Facts {
    /// The bytes of each partition that some broker has told of: those of its largest replica.
    pub fn sizes(&self) -> BTreeMap<&TopicPartition, u64> {
        let mut sizes = BTreeMap::new();
        let dirs = self.brokers.iter().flat_map(|broker| broker.dirs.iter());
        for (name, bytes) in dirs.flat_map(|dir| &dir.replicas) {
            let largest = sizes.entry(name).or_insert(0);
            *largest = (*bytes).max(*largest);
        }
        sizes
    }

    /// The cluster as it will be when these steps have ended.
    pub fn apply(&mut self, steps: &[Step]) {
        let by_name: BTreeMap<_, _> = steps.iter().map(|step| (&step.partition, step)).collect();
        let mut partitions = std::mem::take(&mut self.partitions);
        for partition in &mut partitions {
            let Some(step) = by_name.get(&partition.name) else {
                continue;
            };
            match &step.action {
                Action::Move { from, to, replicas } => {
                    partition.settle(replicas.clone());
                    self.take(*from, &step.partition);
                    self.put(*to, None, &step.partition, step.bytes);
                }
                Action::Lead { to, replicas } => {
                    partition.settle(replicas.clone());
                    partition.leader = Some(*to);
                }
                Action::Shift { broker, to, .. } => {
                    self.take(*broker, &step.partition);
                    self.put(*broker, Some(to), &step.partition, step.bytes);
                }
                Action::Cancel => {
                    let old = partition
                        .replicas
                        .iter()
                        .filter(|it| !partition.adding.contains(it));
                    partition.settle(old.copied().collect());
                }
            }
        }
        self.partitions = partitions;
    }

    /// The cluster as it will be when the moves that can end have ended.
    pub fn finish_moves(&mut self) {
        let sizes = self.sizes();
        let sizes: Vec<u64> = (self.partitions.iter())
            .map(|partition| sizes.get(&partition.name).copied().unwrap_or(0))
            .collect();
        let mut partitions = std::mem::take(&mut self.partitions);
        for (partition, bytes) in partitions.iter_mut().zip(sizes) {
            let is_up = |id: &BrokerId| self.brokers.iter().any(|it| it.id == *id && it.is_up);
            if !partition.is_moving() || partition.leader.is_none() || !partition.adding.iter().all(is_up) {
                continue;
            }
            for broker in partition.removing.iter().chain(&partition.adding) {
                self.take(*broker, &partition.name);
            }
            for broker in &partition.adding {
                self.put(*broker, None, &partition.name, bytes);
            }
            partition.settle(partition.target().collect());
        }
        self.partitions = partitions;
    }

    fn dirs_of(&mut self, id: BrokerId) -> impl Iterator<Item = &mut Dir> {
        let broker = self.brokers.iter_mut().find(|broker| broker.id == id);
        broker
            .into_iter()
            .flat_map(|broker| Arc::make_mut(&mut broker.dirs))
    }

    fn take(&mut self, broker: BrokerId, name: &TopicPartition) {
        for dir in self.dirs_of(broker) {
            if let (Some(bytes), Some(room)) = (dir.replicas.remove(name), &mut dir.room) {
                room.free = room.free.saturating_add(bytes);
            }
        }
    }

    /// Where no path is named, into the directory that has the fewest replicas, as a broker does.
    fn put(&mut self, broker: BrokerId, path: Option<&str>, name: &TopicPartition, bytes: u64) {
        let open = self.dirs_of(broker).filter(|dir| dir.is_open);
        let named = open.filter(|dir| path.is_none_or(|path| *dir.path == *path));
        if let Some(dir) = named.min_by_key(|dir| dir.replicas.len()) {
            dir.replicas.insert(name.clone(), bytes);
            if let Some(room) = &mut dir.room {
                room.free = room.free.saturating_sub(bytes);
            }
        }
    }
}
