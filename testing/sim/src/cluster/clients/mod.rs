//! The clients of coordinators: producers with transactions, and the members of a group. Each has one question under way at
//! a time, and writes what it is told into the ledger.

mod classic;
mod ledger;
mod member;
mod sharer;
mod transactor;

use std::collections::BTreeSet;

use coordinator::TopicShape;
use model::{LeaderEpoch, TopicPartition, Uuid};
use storage::{JournalKey, Random};

pub(super) use self::ledger::{Committer, Ledger};
pub(super) use self::member::Member;
pub(super) use self::transactor::Transactor;
use super::messages::{Answer, Question};
use super::witness::Witness;
use crate::violation::Violation;
use planted::{Plant, Planted};

/// The group of all members.
pub(super) const GROUP: &str = "group";
/// For how long a member may be silent.
pub(super) const SESSION_MS: i32 = 1_500;
/// Between its heartbeats.
pub(super) const BEAT_MS: i32 = 400;
/// The topic whose partitions are dealt out and have offsets. Only coordinators know it: nobody reads its records.
pub(super) const INPUT: (&str, TopicShape) = ("input", imagined(1));
/// Where a streams application keeps its state, likewise.
pub(super) const CHANGELOG: (&str, TopicShape) = ("changelog", imagined(2));

const fn imagined(id: u8) -> TopicShape {
    TopicShape {
        id: Uuid([id; 16]),
        partitions: 4,
    }
}

/// What the members of a seed speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GroupKind {
    Classic,
    /// KIP-848.
    Consumer,
    /// Each member one of those two: the group changes its protocol while it runs.
    Mixed,
    /// KIP-932.
    Share,
    /// KIP-1071.
    Streams,
}

impl GroupKind {
    /// A planted fault that can show with one kind only is looked for there.
    pub(super) fn draw(planted: Planted, random: &mut Random) -> GroupKind {
        match (planted, random.below(5)) {
            (Some(Plant::AssignBeforeRevoked), 0 | 1) => GroupKind::Streams,
            (Some(Plant::AssignBeforeRevoked), _) => GroupKind::Consumer,
            (Some(Plant::AcknowledgeBeforeDurable), _) | (_, 0) => GroupKind::Share,
            (_, 1) => GroupKind::Classic,
            (_, 2) => GroupKind::Consumer,
            (_, 3) => GroupKind::Mixed,
            _ => GroupKind::Streams,
        }
    }
}

/// What a client has before it.
pub(super) struct Scene<'a> {
    pub(super) now_ms: i64,
    pub(super) random: &'a mut Random,
    /// Nothing fails any more: clients bring to an end what they have begun.
    pub(super) rests: bool,
    /// The partitions that transactions write to, and that a share group reads.
    pub(super) partitions: &'a [JournalKey],
    /// The epoch of the newest coordinator of groups, which no real client knows.
    pub(super) newest_coordinator: LeaderEpoch,
    pub(super) ledger: &'a mut Ledger,
    pub(super) witness: &'a Witness,
}

impl Scene<'_> {
    /// Less than so many milliseconds, drawn.
    fn within(&mut self, most_ms: u64) -> i64 {
        i64::try_from(self.random.below(most_ms)).unwrap_or(0)
    }

    /// Whether a client does something unusual now: once in so many times, until things rest.
    fn strays(&mut self, one_in: u64) -> bool {
        !self.rests && self.random.one_in(one_in)
    }
}

/// What a client does next.
pub(super) enum Move {
    /// It asks the leader of a partition.
    Ask(TopicPartition, Question),
    /// The same on a connection that breaks: it hears nothing, and the question arrives some time later.
    AskLate(TopicPartition, Question),
    /// Nothing, for so many milliseconds.
    Wait(i64),
    /// Nothing, ever again.
    End,
}

/// A client.
pub(super) trait Client {
    /// It is its turn.
    fn act(&mut self, scene: &mut Scene<'_>) -> Result<Move, Violation>;

    /// It is answered; `None` where it cannot tell whether it was heard. Yields the pause before its next turn.
    fn hear(&mut self, answer: Option<Answer>, scene: &mut Scene<'_>) -> Result<i64, Violation>;

    /// The partitions that its group has given it.
    fn partitions(&self) -> BTreeSet<i32> {
        BTreeSet::new()
    }

    /// What it still waits for.
    fn unrest(&self, now_ms: i64) -> Option<String>;
}
