//! What the cluster of a seed is like: what it risks beside crashes and a bad network, and how fast everything is.

use storage::Random;

use crate::plant::{Plant, Planted};

/// What a cluster risks, and with it what it promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Setup {
    /// Every topic is on stable storage: nothing is lost, whoever loses power, and how often.
    Usual,
    /// The same with one node that counts, and keeps, what one of Apache Kafka does: what its page cache has.
    WithKafka,
    /// One topic is acknowledged from the page cache. A process ends only where another is in sync.
    PageCache,
    /// Machines get new, empty disks for their records, where another is in sync.
    NewDisks,
    /// Who lacks records leads where nobody else is there.
    Unclean,
}

impl Setup {
    /// One of ten clusters is of each kind but the usual one. A planted fault that can show in one kind only is looked for there.
    pub(super) fn draw(nodes: i32, planted: Planted, random: &mut Random) -> Setup {
        let drawn = random.below(10);
        if let Some(setup) = planted.and_then(Setup::of_plant) {
            return setup;
        }
        match drawn {
            _ if nodes < 3 => Setup::Usual,
            0 => Setup::WithKafka,
            1 => Setup::PageCache,
            2 => Setup::NewDisks,
            3 => Setup::Unclean,
            _ => Setup::Usual,
        }
    }

    /// Where alone a fault can show.
    fn of_plant(plant: Plant) -> Option<Setup> {
        match plant {
            Plant::TrustKafka | Plant::AskFromLogEnd | Plant::NoteLate | Plant::IgnoreBrokerEpochs => {
                Some(Setup::WithKafka)
            }
            Plant::BelieveTheSetting | Plant::ElectAfterCrash => Some(Setup::PageCache),
            Plant::TrustNewDisks | Plant::ReplacedStaysEligible => Some(Setup::NewDisks),
            Plant::ServeUnrecovered => Some(Setup::Unclean),
            _ => None,
        }
    }

    /// Whether a record must always be on two replicas, and who has it stay eligible: otherwise one that is lost may have been
    /// the only one.
    pub(super) fn needs_two(self) -> bool {
        matches!(self, Setup::WithKafka | Setup::PageCache | Setup::NewDisks)
    }
}

/// How long things take in a seed when nothing is wrong, at most, and how much is done at a time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace {
    pub(super) network_ms: u64,
    pub(super) disk_ms: u64,
    pub(super) loader_ms: u64,
    /// Between two batches of a producer.
    pub(super) think_ms: u64,
    /// `replica.lag.time.max.ms`.
    pub(super) lag_max_ms: i64,
    /// How often leaderships go back to where they belong.
    pub(super) balance_every_ms: i64,
    /// What a follower takes at a time.
    pub(super) fetch_bytes: usize,
}

impl Pace {
    /// How long the disk and the loader of one node take: some are always slow.
    pub(super) fn of_node(self, random: &mut Random) -> (u64, u64) {
        let disk_ms = if random.one_in(6) { 2_000 } else { self.disk_ms };
        let loader_ms = if random.one_in(6) { 2_000 } else { self.loader_ms };
        (disk_ms, loader_ms)
    }

    pub(super) fn draw(random: &mut Random) -> Pace {
        Pace {
            network_ms: one_of(random, [4, 10, 60]),
            disk_ms: one_of(random, [8, 20, 100]),
            loader_ms: one_of(random, [4, 30, 300]),
            think_ms: one_of(random, [100, 600, 1_500]),
            lag_max_ms: one_of(random, [500, 2_000, 2_000]),
            balance_every_ms: one_of(random, [500, 1_500, 1_500]),
            fetch_bytes: one_of(random, [100, 3_000, 3_000]),
        }
    }
}

/// One of three, drawn.
pub(super) fn one_of<T: Copy>(random: &mut Random, all: [T; 3]) -> T {
    let [first, second, third] = all;
    match random.below(3) {
        0 => first,
        1 => second,
        _ => third,
    }
}
