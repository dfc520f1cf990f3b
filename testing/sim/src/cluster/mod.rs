//! Several nodes, each broker and controller, on simulated disks, a simulated network and one clock, by seed.
//!
//! First nodes are killed, lose power, stand still and are cut off while clients write; then nothing fails any more, and
//! everything has to come to rest: every replica in sync, every log the same, every record that was acknowledged in its
//! place. What must hold meanwhile is `witness`. Every seed has transactions and a group too, with their coordinators on
//! replicated partitions: what must hold of those is `clients/ledger.rs`. In some seeds partitions move, disks come and
//! go, and voters change meanwhile: `works.rs`. In some the topics are tiered: `witness/remote.rs`.

mod bucket;
mod clients;
mod messages;
mod network;
mod node;
mod producer;
mod setup;
mod witness;
mod works;
mod world;

use crate::report::Report;
use crate::violation::Violation;
use planted::Planted;
use world::World;

/// How a seed is run.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How many nodes.
    pub nodes: i32,
    /// For how long things fail, in seconds of the simulated clock.
    pub seconds: u32,
    /// A fault that has to be found.
    pub planted: Planted,
    /// Whether what happens is told on standard error: for one seed that found something.
    pub is_told: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            nodes: 3,
            seconds: 8,
            planted: None,
            is_told: false,
        }
    }
}

/// Runs a seed to its end.
///
/// # Errors
/// What went wrong, when something did.
pub fn run(seed: u64, options: Options) -> Result<Report, Violation> {
    planted::plant(options.planted);
    let result = World::new(seed, options).run();
    planted::plant(None);
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Moment;
    use planted::{Place, Plant};

    fn some_seeds(nodes: i32, seeds: std::ops::Range<u64>) -> Report {
        let options = Options {
            nodes,
            ..Options::default()
        };
        let mut sum = Report::default();
        for seed in seeds {
            match run(seed, options) {
                Ok(report) => {
                    assert!(
                        report.commits >= 2 && report.rebalances > 0,
                        "seed {seed}: {report:?}"
                    );
                    sum.add(&report);
                }
                Err(violation) => panic!("seed {seed} of {nodes} nodes: {violation}"),
            }
        }
        sum
    }

    #[test]
    fn three_nodes_lose_nothing_whatever_fails() {
        let sum = some_seeds(3, 0..40);
        let happened =
            sum.acknowledged > 1_000 && sum.power_cuts > 50 && sum.elections > 100 && sum.cuts > 10;
        let coordinated = sum.commits > 80 && sum.aborts > 20 && sum.rebalances > 80 && sum.shared > 100;
        let worked = sum.moves > 10 && sum.returns > 0 && sum.new_disks > 0 && sum.voter_changes > 5;
        assert!(happened && coordinated && worked, "{sum:?}");
    }

    #[test]
    fn neither_do_five_nor_one() {
        some_seeds(5, 0..10);
        some_seeds(1, 0..20);
    }

    #[test]
    fn a_share_group_drains_a_long_remote_backlog() {
        let sum = some_seeds(3, 41_480..41_481);
        let remote_reads = sum.coverage.count(Moment::RemoteRead);
        assert!(sum.shared > 1_000 && remote_reads > 400, "{sum:?}");
    }

    #[test]
    fn most_stale_elections_adopt_the_manifest() {
        let is_chosen = |seed: &u64| World::new(*seed, Options::default()).has_stale_election();
        let reports = (0..)
            .filter(is_chosen)
            .take(6)
            .map(|seed| some_seeds(3, seed..seed + 1));
        let adoptions = Vec::from_iter(reports.map(|it| it.coverage.count(Moment::ManifestAdopted)));
        assert!(
            adoptions.iter().filter(|count| **count > 0).count() > 3,
            "{adoptions:?}"
        );
    }

    #[test]
    fn seeds_that_failed_a_campaign_are_clean() {
        for seed in [
            39_843, 111_531, 117_283, 126_716, 147_422, 195_608, 208_473, 218_173, 219_580,
        ] {
            some_seeds(3, seed..seed + 1);
        }
    }

    #[test]
    fn one_seed_run_twice_gives_equal_traces() {
        for seed in [3, 14, 15] {
            assert_eq!(
                run(seed, Options::default()),
                run(seed, Options::default()),
                "seed {seed}"
            );
        }
    }

    /// These take few seeds. `--plants` looks for the others too.
    fn assert_found(plants: &[Plant]) {
        for plant in plants {
            let options = Options {
                nodes: if plant.place() == Place::Node { 1 } else { 3 },
                planted: Some(*plant),
                ..Options::default()
            };
            assert!((0..150).any(|seed| run(seed, options).is_err()), "{plant:?}");
        }
    }

    #[test]
    fn planted_storage_bugs_are_found() {
        assert_found(&[
            Plant::NoSync,
            Plant::ReuseEarly,
            Plant::NoChecksums,
            Plant::WindowOfFour,
        ]);
    }

    #[test]
    fn what_the_model_of_replication_found_is_found_when_planted() {
        assert_found(&[
            Plant::CountTheCache,
            Plant::CountUncompared,
            Plant::CommitAlone,
            Plant::ActOnOldMetadata,
            Plant::CutAtWatermark,
        ]);
    }

    #[test]
    fn reverted_replication_fixes_are_found() {
        assert_found(&[Plant::CompactEpochStart, Plant::JoinBelowMinimum]);
    }

    #[test]
    fn planted_tiering_bugs_are_found() {
        assert_found(&[
            Plant::TierUploadsUncommitted,
            Plant::TierDeletesEarly,
            Plant::TierOverwrites,
            Plant::TierForgetsProducers,
            Plant::TierStartsLocally,
        ]);
    }

    #[test]
    fn what_moves_disks_and_voters_must_not_do_is_found_when_planted() {
        assert_found(&[
            Plant::CompleteEarly,
            Plant::RemovedStaysEligible,
            Plant::KeepRemoved,
            Plant::ReplacedStaysEligible,
            Plant::TwoChangesAtOnce,
        ]);
    }

    #[test]
    fn what_coordinators_and_their_clients_must_not_do_is_found_when_planted() {
        assert_found(&[
            Plant::NoVerification,
            Plant::NoEpochBump,
            Plant::AssignBeforeRevoked,
            Plant::AcknowledgeBeforeDurable,
            Plant::AnswerBeforeCommit,
            Plant::ErrorMeansUnwritten,
        ]);
    }
}
