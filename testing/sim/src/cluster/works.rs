//! What is done to the cluster of a seed while it serves: partitions move, disks are taken out and put back, voters change.

use quorum::Joining;
use storage::Random;

use super::setup::Setup;
use crate::report::Moment;
use planted::{Plant, Planted};

/// See the module. Each kind is drawn by itself, so they meet in some seeds, and many have none.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Works {
    /// Partitions are reassigned.
    pub(crate) moves: bool,
    /// Log directories fail, and come back while their processes run.
    pub(crate) disks: bool,
    /// Replicas move between the log directories of their brokers.
    pub(crate) dir_moves: bool,
    /// Preferred leaders change, so that running leaders are deposed.
    pub(crate) elections: bool,
    /// One broker asks to be fenced again and again, as for a disk that stalls, while it goes on fetching.
    pub(crate) flapping: bool,
    /// Voters come and go.
    pub(crate) voters: Option<Voting>,
}

/// How a quorum is set up whose voters change.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Voting {
    /// It begins with the voters of the configuration: `kraft.version` has to be raised first.
    pub(crate) is_configured: bool,
    /// `controller.quorum.auto.join.enable`.
    pub(crate) joining: Joining,
}

impl Works {
    /// Some planted bugs are looked for with the works that they need.
    pub(super) fn draw(nodes: i32, setup: Setup, planted: Planted, random: &mut Random) -> Works {
        let voting = Voting {
            is_configured: random.one_in(3),
            joining: match random.one_in(3) {
                true => Joining::ByItself,
                false => Joining::WhenAdded,
            },
        };
        let (moves, disks, voters) = match planted {
            _ if nodes < 3 => (false, false, false),
            Some(Plant::CompleteEarly | Plant::RemovedStaysEligible | Plant::KeepRemoved) => {
                (true, false, false)
            }
            // Of two replicas, one that fails is always eligible.
            Some(Plant::ReplacedStaysEligible) => (true, true, false),
            Some(Plant::TwoChangesAtOnce) => (false, false, true),
            _ => {
                let disks = match setup {
                    Setup::NewDisks => !random.one_in(4),
                    Setup::Usual => random.one_in(3),
                    Setup::Delays | Setup::WithKafka | Setup::PageCache | Setup::Unclean => false,
                };
                (random.one_in(3), disks, random.one_in(4))
            }
        };
        Works {
            moves,
            disks,
            dir_moves: random.one_in(if disks { 2 } else { 6 }),
            elections: nodes > 1 && !moves && random.one_in(if setup == Setup::Delays { 2 } else { 5 }),
            flapping: nodes > 1 && random.one_in(if setup == Setup::Delays { 2 } else { 20 }),
            voters: voters.then_some(voting),
        }
    }

    /// A moment of one of them to lie in wait for, in half of the seeds.
    pub(super) fn moment(self, random: &mut Random) -> Option<Moment> {
        let moments = [
            self.moves.then_some(Moment::Reassigned),
            self.dir_moves.then_some(Moment::DirChanged),
            self.disks.then_some(Moment::Returned),
            self.voters.map(|_| Moment::VotersChanged),
        ];
        moments.into_iter().flatten().find(|_| random.one_in(2))
    }
}
