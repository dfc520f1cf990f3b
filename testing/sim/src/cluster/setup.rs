//! What the cluster of a seed is like: what it risks beside crashes and a bad network, and how fast everything is.

use std::sync::Arc;

use metadata::Image;
use model::{CONSUMER_OFFSETS, TRANSACTION_STATE, TopicPartition, is_internal};
use replication::Bootstrap;
use storage::{CleanerLimits, CleanupPolicy, LogConfig, Random, TierConfig};
use tiering::Limits;

use super::clients::GroupKind;
use super::works::Works;
use crate::records::DATA;
use planted::{Plant, Planted};

/// What a cluster risks, and with it what it promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Setup {
    /// Every topic is on stable storage: nothing is lost, whoever loses power, and how often.
    Usual,
    /// Nothing crashes, so the cluster stays busy, while connections stall, metadata lags and leaders change.
    Delays,
    /// Like the usual one, with one node that counts, and keeps, what one of Apache Kafka does: what its page cache has.
    WithKafka,
    /// One topic is acknowledged from the page cache. A process ends only where another is in sync.
    PageCache,
    /// Machines get new, empty disks for their records, where another is in sync.
    NewDisks,
    /// Who lacks records leads where nobody else is there.
    Unclean,
}

impl Setup {
    /// A planted bug that can show in only one kind of cluster is looked for there.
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
            4 | 5 => Setup::Delays,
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
            Plant::ServeUnrecovered | Plant::TierServesUnfenced => Some(Setup::Unclean),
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
    pub(super) fetch_bytes: i32,
}

impl Pace {
    /// How long the disk and the loader of one node take: some are always slow.
    pub(super) fn of_node(self, setup: Setup, random: &mut Random) -> (u64, u64) {
        let disk_ms = if random.one_in(6) { 2_000 } else { self.disk_ms };
        let lags = random.one_in(if setup == Setup::Delays { 3 } else { 6 });
        let loader_ms = if lags { 2_000 } else { self.loader_ms };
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

/// How the topics of a seed are tiered, and what its bucket is like.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tiered {
    /// Tiering is disabled and enabled again under load.
    pub(crate) toggles: bool,
    pub(crate) bootstrap: Bootstrap,
    pub(crate) limits: Limits,
    /// The usual time of a request, and of its response, at most.
    pub(crate) delay_ms: u64,
    pub(crate) fault_one_in: u64,
    pub(crate) has_outages: bool,
    /// The seed begins with the unclean election of a replica that is behind the bucket.
    pub(crate) has_stale_election: bool,
    local_segments: u64,
    upload_interval_ms: i64,
}

impl Tiered {
    /// A third of the seeds are tiered. With a planted bug it depends on that alone.
    pub(super) fn draw(setup: Setup, planted: Planted, random: &mut Random) -> Option<Tiered> {
        let is_planted_here = |plant| {
            Plant::ALL
                .iter()
                .any(|(name, it)| *it == plant && name.starts_with("tier-"))
        };
        let is_tiered = planted.map_or(random.one_in(3), is_planted_here);
        (is_tiered && setup != Setup::WithKafka).then(|| Tiered {
            toggles: random.one_in(4),
            bootstrap: one_of(random, [Bootstrap::LocalStart, Bootstrap::TieredEnd]),
            limits: Limits {
                block_bytes: one_of(random, [1, 400, 2_000]),
                piece_bytes: one_of(random, [900, 10_000]),
                page_segments: one_of(random, [1, 2, 100]),
                interval_ms: 30_000,
                sweep_interval_ms: one_of(random, [20_000, 120_000]),
                cleaner: CleanerLimits {
                    map_bytes: one_of(random, [200, 1 << 16, 1 << 16]),
                    ..Limits::default().cleaner
                },
            },
            delay_ms: one_of(random, [5, 20, 100]),
            fault_one_in: one_of(random, [6, 20, 200]),
            has_outages: random.one_in(2),
            local_segments: one_of(random, [0, 0, 2]),
            upload_interval_ms: one_of(random, [1, 120_000]),
            has_stale_election: setup == Setup::Unclean && random.one_in(2),
        })
    }
}

/// The configuration of a seed's nodes.
#[derive(Clone, Debug)]
pub(crate) struct Config {
    pub(crate) setup: Setup,
    pub(crate) works: Works,
    pub(crate) tiered: Option<Tiered>,
    pub(crate) min_insync_replicas: i32,
    /// The initial level of `eligible.leader.replicas.version`.
    pub(crate) elr_version: i16,
    /// See [`Pace`] for the next three.
    pub(crate) lag_max_ms: i64,
    pub(crate) balance_every_ms: i64,
    pub(crate) fetch_bytes: i32,
    /// The topics with `cleanup.policy=compact`.
    pub(crate) compacted: &'static [&'static str],
    segment_bytes: u32,
    has_retention: bool,
}

impl Config {
    pub(super) fn draw(
        nodes: i32,
        (setup, works, pace): (Setup, Works, Pace),
        (kind, tiered): (GroupKind, Option<Tiered>),
        random: &mut Random,
    ) -> Config {
        let needs_two = setup.needs_two();
        Config {
            setup,
            works,
            tiered,
            min_insync_replicas: if random.one_in(3) && !needs_two {
                1
            } else {
                nodes.min(2)
            },
            elr_version: if random.one_in(5) && !needs_two { 0 } else { 1 },
            lag_max_ms: pace.lag_max_ms,
            balance_every_ms: pace.balance_every_ms,
            fetch_bytes: pace.fetch_bytes,
            compacted: match kind {
                // The witness needs every record to judge an unclean election, and a share group has to deliver every record.
                _ if setup == Setup::Unclean || !random.one_in(4) => &[],
                GroupKind::Share => &[CONSUMER_OFFSETS, TRANSACTION_STATE],
                _ => &[CONSUMER_OFFSETS, TRANSACTION_STATE, DATA],
            },
            segment_bytes: u32::try_from(random.between(1_200, 6_000)).unwrap_or(u32::MAX),
            has_retention: random.one_in(3),
        }
    }

    /// Whether an unclean election may lose committed records.
    pub(crate) fn may_lose(&self) -> bool {
        self.setup == Setup::Unclean
    }

    /// Segments and indexes fill quickly. Times are by [`log_time`](crate::records::log_time).
    pub(crate) fn log_of(&self, image: &Image, tp: &TopicPartition) -> Arc<LogConfig> {
        let tier = self.tiered.and_then(|tiered| {
            Some(TierConfig {
                generation: image.tier(&tp.topic)?.generation,
                local_retention_bytes: Some(tiered.local_segments * u64::from(self.segment_bytes)),
                upload_interval_ms: tiered.upload_interval_ms,
                ..TierConfig::default()
            })
        });
        let (compact, is_internal) = (self.compacted.contains(&&*tp.topic), is_internal(&tp.topic));
        Arc::new(LogConfig {
            segment_bytes: self.segment_bytes * if is_internal { 4 } else { 1 },
            segment_ms: if compact { 30_000 } else { i64::MAX },
            segment_index_bytes: 240,
            index_interval_bytes: 300,
            resume_bytes: 100,
            cleanup: CleanupPolicy {
                delete: self.has_retention && !compact && !is_internal,
                compact,
            },
            retention_ms: None,
            retention_bytes: Some(u64::from(self.segment_bytes) * if tier.is_some() { 3 } else { 1 }),
            tier,
            file_delete_delay_ms: 18_000,
            min_cleanable_dirty_ratio: 0.0,
            delete_retention_ms: 60_000,
            timestamp_after_max_ms: i64::MAX,
            ..LogConfig::default()
        })
    }
}

/// Draws one of several values.
pub(super) fn one_of<T: Copy, const N: usize>(random: &mut Random, all: [T; N]) -> T {
    all[usize::try_from(random.below(N as u64)).unwrap_or(0)]
}
