//! What the clients of coordinators have asked for and were told, and what must hold of that.
//!
//! - Nothing is read of a transaction that nobody has asked to commit; all or nothing of one that somebody has; all of one
//!   that was said to be committed. Its offset counts if, and only if, its records do.
//! - Nothing counts of a transaction that began when its id had been given a later epoch.
//! - A committed offset never goes back.
//! - No partition or task has two owners whose sessions last, by the word of a coordinator that was not overruled.
//! - A share group gets no record again whose acknowledgement was answered, and is done with none that nobody acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use coordinator::{CommitOffsets, FetchOffsets, OffsetToCommit, Stability, TopicToFetch};
use model::{LeaderEpoch, Offset, ProducerEpoch};

use super::{GROUP, INPUT};
use crate::records::RecordNumber;
use crate::violation::{Violation, must};

/// Who commits offsets. Each has a group of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Committer {
    Members,
    /// Each transactional id has one partition.
    Transactions,
}

impl Committer {
    fn group(self) -> &'static str {
        match self {
            Committer::Members => GROUP,
            Committer::Transactions => "copiers",
        }
    }

    /// Asks for all its offsets, of which no open transaction may replace any.
    pub(crate) fn fetch(self) -> FetchOffsets {
        let (topic, shape) = INPUT;
        FetchOffsets {
            group: self.group().into(),
            member: None,
            topics: Some(vec![TopicToFetch {
                topic: topic.into(),
                topic_id: shape.id,
                partitions: (0..shape.partitions).collect(),
            }]),
            stability: Stability::Required,
        }
    }

    /// Commits one, from outside the group.
    pub(super) fn commit(self, partition: i32, offset: i64) -> CommitOffsets {
        CommitOffsets {
            group: self.group().into(),
            generation: -1,
            member: "".into(),
            instance: None,
            knows_member_epochs: true,
            retention_ms: None,
            offsets: vec![OffsetToCommit {
                topic: INPUT.0.into(),
                topic_id: INPUT.1.id,
                partition,
                offset,
                leader_epoch: None,
                metadata: "".into(),
            }],
        }
    }
}

/// A transaction, as its producer knows it.
#[derive(Debug, Default)]
pub(super) struct Transaction {
    /// The number of its transactional id.
    pub(super) id: i32,
    pub(super) records: Vec<RecordNumber>,
    pub(super) offset: Option<i64>,
    /// Requests to commit it, but for those that are known to have had no effect.
    pub(super) commits: u32,
    /// One of them was answered with yes, or something of it was seen to count.
    pub(super) is_committed: bool,
    /// Another producer had been told a later epoch of the id before it began.
    pub(super) is_of_zombie: bool,
}

/// What a member was told last of its session.
#[derive(Clone, Copy, Debug)]
pub(super) struct Session {
    /// No coordinator gives up on it before this.
    pub(super) until_ms: i64,
    /// The epoch of the one that said so.
    pub(super) told_in: LeaderEpoch,
}

/// What a member believes to be its own.
#[derive(Debug)]
struct Claim {
    partitions: BTreeSet<i32>,
    session: Session,
}

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub(super) transactions: Vec<Transaction>,
    /// The newest producer of each transactional id.
    pub(super) producers: BTreeMap<i32, u64>,
    /// The latest epoch that each was given by InitProducerId.
    pub(super) epochs: BTreeMap<i32, ProducerEpoch>,
    last_number: u64,
    /// Each offset is committed once, and later ones are greater.
    last_offset: i64,
    /// What is known to be committed.
    offsets: BTreeMap<(Committer, i32), i64>,
    claims: BTreeMap<u64, Claim>,
    /// Where the log of each coordinator of groups ended when it began.
    coordinators: BTreeMap<LeaderEpoch, Offset>,
    /// Those of them that did not know of older records which count now.
    overruled: BTreeSet<LeaderEpoch>,
    /// The records, by partition and offset, that a member has said to be done with.
    given_up: BTreeSet<(i32, i64)>,
    /// Those for which that was answered: under which leader, and when.
    acknowledged: BTreeMap<(i32, i64), (LeaderEpoch, i64)>,
}

impl Ledger {
    /// The number of partitions with a committed offset.
    pub(crate) fn committed_partitions(&self) -> usize {
        self.offsets.len()
    }

    /// A number that no other client has, nor any of the producers without transactions.
    pub(super) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        100 + self.last_number
    }

    pub(super) fn next_offset(&mut self) -> i64 {
        self.last_offset += 1;
        self.last_offset
    }

    /// A client was told that an offset is committed.
    pub(super) fn committed(&mut self, committer: Committer, partition: i32, offset: i64) {
        let known = self.offsets.entry((committer, partition)).or_default();
        *known = offset.max(*known);
    }

    /// The newest coordinator says what is committed.
    pub(crate) fn fetched(
        &mut self,
        committer: Committer,
        partition: i32,
        offset: Option<i64>,
    ) -> Result<(), Violation> {
        let known = self.offsets.get(&(committer, partition)).copied();
        must!(
            offset >= known,
            "the offset of partition {partition} that {committer:?} commit went back from {known:?} to {offset:?}"
        );
        let Some(offset) = offset else { return Ok(()) };
        self.committed(committer, partition, offset);
        self.counts(|transaction| transaction.offset == Some(offset))
    }

    /// A reader of what is committed was given a record.
    pub(crate) fn read(&mut self, number: RecordNumber) -> Result<(), Violation> {
        self.counts(|transaction| transaction.records.contains(&number))
    }

    fn counts(&mut self, is_meant: impl Fn(&Transaction) -> bool) -> Result<(), Violation> {
        if let Some(transaction) = self.transactions.iter_mut().find(|it| is_meant(it)) {
            must!(
                transaction.commits > 0,
                "a read_committed consumer read {transaction:?}, which no producer committed"
            );
            transaction.is_committed = true;
        }
        Ok(())
    }

    /// Holds every transaction against the records of transactions in the logs, and whether each counts; at rest, when the
    /// offsets have been fetched. Yields how many are committed, and how many were aborted after they had written.
    pub(crate) fn check_transactions(
        &mut self,
        logged: &BTreeMap<RecordNumber, bool>,
    ) -> Result<(usize, usize), Violation> {
        for (number, _) in logged.iter().filter(|(_, counts)| **counts) {
            self.read(*number)?;
        }
        let (mut committed, mut aborted) = (0, 0);
        for transaction in &self.transactions {
            let mut records = transaction.records.iter().map(|number| logged.get(number));
            if !transaction.is_committed {
                aborted += usize::from(records.any(|logged| logged.is_some()));
                continue;
            }
            must!(
                !transaction.is_of_zombie,
                "a zombie has committed {transaction:?}"
            );
            let fetched = self.offsets.get(&(Committer::Transactions, transaction.id));
            must!(
                records.all(|counts| counts == Some(&true)) && fetched >= transaction.offset.as_ref(),
                "a torn transaction: not all of {transaction:?} counts"
            );
            committed += 1;
        }
        Ok((committed, aborted))
    }

    /// A coordinator of groups leads; `before` says where its log ends without the records of an epoch and of later ones.
    ///
    /// What a leader wrote and could not commit counts after all if it leads again, and nothing was committed in between. It
    /// may have ended a session that the coordinator in between, which only answered heartbeats, has said to last. That is so
    /// with Apache Kafka too; the member's next request is refused.
    pub(crate) fn coordinates(&mut self, epoch: LeaderEpoch, before: impl Fn(LeaderEpoch) -> Offset) {
        if !self.coordinators.contains_key(&epoch) {
            let knew_less = self.coordinators.iter().filter(|(it, end)| **end < before(**it));
            self.overruled.extend(knew_less.map(|(it, _)| *it));
            self.coordinators.insert(epoch, before(epoch));
        }
    }

    /// A member has these partitions from now on, and no others.
    pub(super) fn claim(
        &mut self,
        member: u64,
        partitions: BTreeSet<i32>,
        session: Session,
        now_ms: i64,
    ) -> Result<(), Violation> {
        let lasts = |it: Session| now_ms < it.until_ms && !self.overruled.contains(&it.told_in);
        self.claims
            .retain(|other, claim| *other != member && lasts(claim.session));
        if !lasts(session) {
            return Ok(());
        }
        for (other, claim) in &self.claims {
            must!(
                claim.partitions.is_disjoint(&partitions),
                "two owners: member {member} has {partitions:?} while member {other} has {:?}",
                claim.partitions
            );
        }
        self.claims.insert(member, Claim { partitions, session });
        Ok(())
    }

    /// A member is about to say that it is done with records.
    pub(super) fn give_up(&mut self, partition: i32, offsets: Range<i64>) {
        self.given_up.extend(offsets.map(|offset| (partition, offset)));
    }

    /// That was answered.
    pub(super) fn acknowledged(
        &mut self,
        partition: i32,
        offsets: Range<i64>,
        led_in: LeaderEpoch,
        now_ms: i64,
    ) {
        for offset in offsets {
            self.acknowledged
                .entry((partition, offset))
                .or_insert((led_in, now_ms));
        }
    }

    /// A member was given a record for which it had asked at some time. A leader that was replaced, and has not heard of it,
    /// knows no better; nothing that it gives out can be acknowledged.
    pub(super) fn delivered(
        &self,
        record: (i32, i64),
        led_in: LeaderEpoch,
        asked_ms: i64,
    ) -> Result<(), Violation> {
        let before = self.acknowledged.get(&record);
        must!(
            before.is_none_or(|(epoch, at_ms)| led_in < *epoch || asked_ms <= *at_ms),
            "the record {record:?} was acknowledged, {before:?}, and is delivered again in epoch {led_in}"
        );
        Ok(())
    }

    /// Whether a member has said that it is done with a record.
    pub(crate) fn is_given_up(&self, partition: i32, offset: i64) -> bool {
        self.given_up.contains(&(partition, offset))
    }

    /// How many records a share group has acknowledged.
    pub(crate) fn acknowledgements(&self) -> usize {
        self.acknowledged.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a member gets a partition in epoch 4 that another was promised in epoch 2, whose log had ten records.
    fn is_given_again(older_records: i64) -> bool {
        let mut ledger = Ledger::default();
        let session = |epoch| Session {
            until_ms: 1_000,
            told_in: LeaderEpoch(epoch),
        };
        ledger.coordinates(LeaderEpoch(2), |_| Offset(10));
        ledger.claim(1, [0].into(), session(2), 0).unwrap();
        ledger.coordinates(LeaderEpoch(4), |epoch| {
            Offset(if epoch.0 > 2 { 12 } else { older_records })
        });
        ledger.claim(2, [0].into(), session(4), 500).is_ok()
    }

    #[test]
    fn a_session_ends_early_only_by_older_records_that_its_coordinator_lacked() {
        assert!(!is_given_again(10));
        assert!(is_given_again(11));
    }
}
