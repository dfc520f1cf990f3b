//! Who sees everything, and what must hold whatever happens.
//!
//! - What was once below a watermark is the same below every watermark, and in the log of every later leader.
//! - Whoever may be elected has it too, and on stable storage where that is promised.
//! - A log knows the epoch of each of its offsets, compacted or not.
//! - Compaction keeps the last value of every key, and brings back none that was deleted.
//! - A partition has one leader in an epoch, the quorum too: one process, not one node.
//! - A watermark never goes back as long as its leader leads.
//!
//! Where a topic allows unclean elections, what the new leader lacks is given up, and with it what older leaders say. From the
//! moment it serves, the first holds again for what it has.

mod joins;
mod late_proposals;
mod remote;
mod stored;
mod voters;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::Image;
use metadata::image::{LeaderRecovery, Partition};
use model::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use node::PartitionKey;
use quorum::raft::ReplicaKey;
use storage::{JournalKey, Log};
use tiering::MemoryBucket;
use wire::records::ControlRecordType;

pub(super) use self::joins::JoinCheck;
pub(super) use self::stored::bytes_from;
use self::stored::{Content, Stored, records};
use super::node::{Hosted, Node};
use super::setup::Setup;
use crate::records::RecordNumber;
use crate::violation::{Violation, must};
use late_proposals::LateProposals;

/// One process of a node.
type Process = (BrokerId, u64);

/// A record that was committed, and the epoch of the leader who first said so.
#[derive(Clone, Copy, Debug)]
struct Committed {
    stored: Stored,
    said_in: LeaderEpoch,
    /// Where the log of that leader began then.
    log_start: usize,
    /// An unclean election has replaced it with a record that the new leader no longer has locally.
    is_replaced: bool,
}

/// What was seen of a replica last.
#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    /// The epoch it leads in.
    leads: Option<LeaderEpoch>,
    /// The epoch in which it led until this event, and may still have committed records.
    deposed: Option<LeaderEpoch>,
    high_watermark: Offset,
    /// It led, but served nobody yet.
    is_recovering: bool,
    /// Where it started for clients, and locally.
    log_starts: (Offset, Offset),
    generation: Option<i64>,
    /// So many committed records were compared with its log.
    compared: usize,
    /// It led, and had all that was committed after so many changes of that.
    had_all_after: Option<u64>,
}

/// What was agreed to be lost of a partition.
#[derive(Debug, Default)]
struct Consent {
    /// Since this epoch; `None` where nothing was.
    since: Option<LeaderEpoch>,
    /// How much it is says the log of the leader, once that serves.
    is_open: bool,
}

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Witness {
    committed: BTreeMap<JournalKey, Vec<Committed>>,
    /// The highest log start offset that any replica has had.
    log_starts: BTreeMap<PartitionKey, Offset>,
    /// The highest local one, by the generation of the replica's tier.
    local_starts: BTreeMap<(PartitionKey, Option<i64>), Offset>,
    remotes: remote::Remotes,
    /// How often `committed` has changed.
    changes: u64,
    /// What unclean elections have cost; `None` where there must be none.
    consents: Option<BTreeMap<JournalKey, Consent>>,
    /// The newest metadata that was seen, and what it says of partitions.
    learned: Offset,
    states: BTreeMap<JournalKey, Arc<Partition>>,
    leaders: BTreeMap<(JournalKey, LeaderEpoch), Process>,
    controllers: BTreeMap<LeaderEpoch, Process>,
    /// The epochs of committed records of the metadata log, where the voters change, and who votes by the last of them.
    positions: BTreeMap<Offset, LeaderEpoch>,
    voters: BTreeSet<ReplicaKey>,
    seen: BTreeMap<Process, Vec<(PartitionKey, Seen)>>,
    pub(super) late_proposals: LateProposals,
    /// Whether changes are told on standard error.
    is_told: bool,
    told: BTreeMap<(Process, PartitionKey), String>,
}

impl Witness {
    pub(super) fn new(setup: Setup, is_told: bool) -> Witness {
        Witness {
            consents: (setup == Setup::Unclean).then(BTreeMap::new),
            is_told,
            ..Witness::default()
        }
    }

    /// A node decides from now on.
    pub(super) fn decides(&mut self, process: Process, epoch: LeaderEpoch) -> Result<(), Violation> {
        let other = self.controllers.insert(epoch, process);
        must!(
            other.is_none_or(|other| other == process),
            "{other:?} and {process:?} both lead the quorum in epoch {epoch}"
        );
        Ok(())
    }

    /// Takes note of unclean elections.
    fn learn(&mut self, image: &Image) {
        let is_of_interest = self.is_told || self.consents.is_some();
        if !is_of_interest || image.position.offset <= self.learned {
            return;
        }
        self.learned = image.position.offset;
        for (topic, index, partition) in image.topics.partitions() {
            let key = JournalKey {
                topic_id: topic.id,
                topic_partition: TopicPartition::new(topic.name.clone(), index),
            };
            let before = self.states.insert(key.clone(), partition.clone());
            if self.is_told && before.as_ref() != Some(partition) {
                let (isr, eligible) = (&partition.isr, &partition.eligible_leader_replicas);
                let (leader, last) = (partition.leader, &partition.last_known_elr);
                eprintln!(
                    "        metadata up to {}: {}-{index} is led by {leader:?} in {}, {isr:?} in sync, {eligible:?} eligible, \
                     last known {last:?}",
                    image.position.offset, topic.name, partition.leader_epoch
                );
            }
            // Elected once more it has to have what it had. It may be gone again in the same image. But one image may also take
            // a replica out of the in-sync set of a partition that was well, and elect it.
            let could_lead = |leader: &BrokerId| {
                let recovering = before
                    .as_ref()
                    .filter(|it| it.leader_recovery == LeaderRecovery::Recovering);
                recovering.is_some_and(|before| {
                    before.isr.contains(leader) || before.eligible_leader_replicas.contains(leader)
                })
            };
            if let Some(consents) = &mut self.consents
                && partition.leader_recovery == LeaderRecovery::Recovering
                && !partition
                    .isr
                    .iter()
                    .chain(&partition.eligible_leader_replicas)
                    .all(could_lead)
            {
                let consent = consents.entry(key).or_default();
                consent.since = Some(partition.leader_epoch);
                consent.is_open = true;
            }
        }
    }

    /// Whether anything was given up of a partition.
    fn is_excused(&self, key: &JournalKey) -> bool {
        let consents = self.consents.as_ref();
        consents.is_some_and(|all| all.get(key).is_some_and(|consent| consent.since.is_some()))
    }

    /// Whether a replica is held to what was committed. The first leader that serves after an unclean election says what
    /// that is from now on.
    fn is_judged(&mut self, key: &JournalKey, hosted: &Hosted) -> bool {
        let consents = self.consents.as_mut();
        let Some(consent) = consents.and_then(|all| all.get_mut(key)) else {
            return true;
        };
        let Some(since) = consent.since else { return true };
        let replica = &hosted.replica;
        if replica.leader_epoch().is_none_or(|epoch| epoch < since) || replica.is_recovering() {
            return false;
        }
        if std::mem::take(&mut consent.is_open) {
            // A deposed leader may have committed and uploaded records before any was recorded here.
            let committed = self.committed.entry(key.clone()).or_default();
            let start = index(replica.log().log_start_offset());
            let there = records(replica.log(), offset(start), offset(committed.len()));
            let there = there.into_iter().flatten().map(|(_, stored)| stored);
            let known = committed.iter().skip(start).map(|it| it.stored);
            let kept = known.zip(there).take_while(|(known, there)| known == there);
            let forgotten = Committed {
                stored: Stored::FORGOTTEN,
                said_in: LeaderEpoch::NONE,
                log_start: start,
                is_replaced: false,
            };
            committed.resize(start + kept.count(), forgotten);
            let log = replica.log();
            for (at, it) in committed.iter_mut().enumerate().take(start) {
                it.is_replaced = match log.epoch_of(offset(at)) {
                    Some(epoch) => epoch != it.stored.epoch,
                    None => log
                        .epoch_of(offset(start))
                        .is_some_and(|later| later < it.stored.epoch),
                };
            }
            self.changes += 1;
        }
        true
    }

    /// Looks at what changed in the replicas of a node.
    pub(super) fn look(&mut self, process: Process, node: &Node) -> Result<(), Violation> {
        self.learn(&node.image);
        let mut seen = std::mem::take(self.seen.entry(process).or_default());
        for (place, (tp, hosted)) in node.logs.partitions.iter().enumerate() {
            // They are kept in the order of the node's, which seldom changes.
            let id = hosted.key;
            if seen.get(place).is_none_or(|(there, _)| *there != id) {
                let known = seen.iter().position(|(there, _)| *there == id);
                let entry = known.map_or((id, Seen::default()), |known| seen.remove(known));
                seen.insert(place, entry);
            }
            let Some((_, before)) = seen.get_mut(place) else {
                continue;
            };
            let log = hosted.replica.log();
            let starts = (log.earliest_offset(), log.log_start_offset());
            let generation = log.config().tier.map(|tier| tier.generation);
            if (before.log_starts, before.generation) != (starts, generation) {
                (before.log_starts, before.generation) = (starts, generation);
                self.note_start(id, starts, generation);
                self.check_local_start(process, hosted)?;
            }
            if self.is_told {
                self.tell(process, hosted);
            }
            // Its next leader would see no divergence before such a batch.
            let (follows, latest) = (hosted.replica.following(), hosted.replica.log().latest_epoch());
            must!(
                follows.is_none_or(|it| latest <= Some(it.leader_epoch)),
                "{process:?} has epoch {latest:?} in {tp}, and is {follows:?}"
            );
            let is_same = before.leads == hosted.replica.leader_epoch()
                && before.high_watermark == hosted.replica.high_watermark()
                && before.is_recovering == hosted.replica.is_recovering()
                && (before.leads.is_none() || before.had_all_after == Some(self.changes));
            if !is_same {
                *before = self.look_at(process, (tp, hosted), *before)?;
            }
        }
        // A replica that comes back is compared anew.
        seen.truncate(node.logs.partitions.len());
        self.seen.insert(process, seen);
        Ok(())
    }

    fn note_start(
        &mut self,
        key: PartitionKey,
        (earliest, local): (Offset, Offset),
        generation: Option<i64>,
    ) {
        let highest = self.log_starts.entry(key).or_default();
        *highest = earliest.max(*highest);
        let highest = self.local_starts.entry((key, generation)).or_default();
        *highest = local.max(*highest);
    }

    /// Prints the state of a replica if it has changed.
    fn tell(&mut self, process: Process, hosted: &Hosted) {
        let (replica, log) = (&hosted.replica, hosted.replica.log());
        let offsets = [
            log.earliest_offset(),
            log.log_start_offset(),
            replica.high_watermark(),
            log.synced_offset(),
            log.log_end_offset(),
        ];
        let line = format!(
            "{process:?} {}: leader {:?}; start, local start, high watermark, durable, end {:?}; epoch {:?}; {} bytes",
            log.topic_partition(),
            replica.known_leader().map(|(id, epoch)| (id.0, epoch.0)),
            offsets.map(|offset| offset.0),
            log.latest_epoch().map(|epoch| epoch.0),
            log.size()
        );
        if self.told.insert((process, hosted.key), line.clone()).as_ref() != Some(&line) {
            eprintln!("        {line}");
        }
    }

    fn look_at(
        &mut self,
        process: Process,
        (tp, hosted): (&TopicPartition, &Hosted),
        before: Seen,
    ) -> Result<Seen, Violation> {
        let key = &hosted.journal_key();
        let mut now = Seen {
            leads: hosted.replica.leader_epoch(),
            deposed: before.leads.filter(|_| !hosted.replica.is_leader()),
            high_watermark: hosted.replica.high_watermark(),
            is_recovering: hosted.replica.is_recovering(),
            ..before
        };
        if now.high_watermark < before.high_watermark {
            now.compared = now.compared.min(index(now.high_watermark));
        }
        let is_new_leader = now.leads != before.leads;
        if let Some(epoch) = now.leads.filter(|_| is_new_leader) {
            now.compared = 0;
            let other = self.leaders.insert((key.clone(), epoch), process);
            must!(
                other.is_none_or(|other| other == process),
                "{other:?} and {process:?} both lead {tp} in epoch {epoch}"
            );
        }
        must!(
            is_new_leader
                || before.is_recovering
                || now.leads.is_none()
                || now.high_watermark >= before.high_watermark,
            "the watermark of {tp} went back from {} to {} at {process:?}",
            before.high_watermark,
            now.high_watermark
        );
        // Its watermark may have moved while it was not judged.
        let known = self.count(key).max(index(now.high_watermark));
        let has_moved = now.high_watermark > before.high_watermark;
        let is_to_compare = has_moved || (now.leads.is_some() && now.compared < known);
        if is_to_compare && self.is_judged(key, hosted) {
            now.compared = self.compare(process, (key, hosted), now)?;
        }
        now.had_all_after = (now.compared >= known).then_some(self.changes);
        Ok(now)
    }

    /// Compares a log with what is committed, from where that was last done, and records what is newly committed. Returns how
    /// far it got.
    fn compare(
        &mut self,
        process: Process,
        (key, hosted): (&JournalKey, &Hosted),
        now: Seen,
    ) -> Result<usize, Violation> {
        let (tp, log) = (&key.topic_partition, hosted.replica.log());
        let committed = self.committed.entry(key.clone()).or_default();
        // A leader's last sync before it stops may commit records. They are first seen after its restart, without a role.
        let epoch = hosted.replica.known_leader().map(|(_, epoch)| epoch);
        let epoch = epoch.or(log.latest_epoch()).unwrap_or(LeaderEpoch::NONE);
        // A leader has everything that was committed before its epoch; others have what is below their own high watermark.
        let due = committed.iter().take_while(|it| it.said_in <= epoch).count();
        let upto = index(now.high_watermark).max(if now.leads.is_some() { due } else { 0 });
        let start = index(log.log_start_offset());
        let from = now.compared.max(start);
        let mut found = records(log, offset(from), offset(upto))?.into_iter().peekable();
        for at in from..upto {
            let stored = found
                .next_if(|(there, _)| *there == offset(at))
                .map(|(_, stored)| stored);
            let known = committed.get(at).map(|known| known.stored);
            let is_compacted = log.config().cleanup.compact && offset(at) < log.log_end_offset();
            let Some(record) = stored.or(known.filter(|_| is_compacted)) else {
                return Err(Violation(format!(
                    "{process:?} lacks offset {at} of {tp} in epoch {epoch}, where {upto} were committed"
                )));
            };
            must!(
                known.is_none_or(|known| known == record || known.content == Content::Forgotten),
                "{process:?} has {record:?} at offset {at} of {tp} in epoch {epoch}, where {known:?} was committed"
            );
            let noted = log.epoch_of(offset(at));
            must!(
                noted == Some(record.epoch),
                "{process:?} has epoch {noted:?} in its leader epoch cache for offset {at} of {tp}, which holds {record:?}"
            );
            if known.is_none() {
                must!(
                    at == committed.len(),
                    "{process:?} commits offset {at} of {tp}, but only {} records are known to be committed",
                    committed.len()
                );
                committed.push(Committed {
                    stored: record,
                    said_in: now.deposed.unwrap_or(epoch),
                    log_start: index(log.earliest_offset()),
                    is_replaced: false,
                });
                self.changes += 1;
            }
        }
        Ok(from.max(upto))
    }

    /// At rest: a replica has what is committed, and compaction has left it the state that all records would give.
    pub(super) fn check_replica(
        &mut self,
        process: Process,
        hosted: &Hosted,
        bucket: &MemoryBucket,
    ) -> Result<(), Violation> {
        let (key, log) = (&hosted.journal_key(), hosted.replica.log());
        let (tp, end, count) = (&key.topic_partition, log.log_end_offset(), self.count(key));
        must!(
            index(end) == count,
            "{tp} ends at {end} at {process:?}, where {count} records are committed"
        );
        self.compare(
            process,
            (key, hosted),
            Seen {
                high_watermark: end,
                ..Seen::default()
            },
        )?;
        if !log.config().cleanup.compact {
            return Ok(());
        }
        let state = |records: &mut dyn Iterator<Item = (Offset, Stored)>| {
            let counting = records.filter(|(at, _)| self.counts(key, *at) == Some(true));
            let last: BTreeMap<u64, (Offset, Stored)> = counting.map(|(at, it)| (it.key, (at, it))).collect();
            let values = last
                .into_values()
                .filter(|(_, it)| it.content != Content::Tombstone);
            values.map(|(at, _)| at.0).collect::<BTreeSet<i64>>()
        };
        let expected = state(&mut (0..).map(Offset).zip(self.of(key).iter().map(|it| it.stored)));
        let remote = self.remote_records(bucket, hosted)?;
        let found = state(
            &mut remote
                .into_iter()
                .chain(records(log, log.log_start_offset(), end)?),
        );
        must!(
            found == expected,
            "{tp} has its last values at {found:?} at {process:?}, instead of {expected:?}"
        );
        Ok(())
    }

    /// A number that changes with what is committed.
    pub(super) fn changes(&self) -> u64 {
        self.changes
    }

    /// Where the newest metadata lets a process be elected, it has all that was committed: a loss shows here when it becomes
    /// possible, not only in the rare seed that goes on to elect it.
    pub(super) fn check_candidate(&self, node: &Node, newest: &Image) -> Result<(), Violation> {
        if self.consents.is_some() || !node.is_registered_in(newest) {
            return Ok(());
        }
        for (key, committed) in &self.committed {
            let tp = &key.topic_partition;
            let state = newest
                .topics
                .by_id(key.topic_id)
                .and_then(|it| it.partition(tp.partition));
            let may_lead = state.is_some_and(|state| {
                state.isr.contains(&node.id)
                    || state.eligible_leader_replicas.contains(&node.id)
                    || self
                        .late_proposals
                        .may_add(node.id, (key.topic_id, tp.partition), state, newest)
            });
            let Some(last) = committed.last().filter(|_| may_lead) else {
                continue;
            };
            let hosted = node.logs.partitions.get(tp).filter(|it| it.key.0 == key.topic_id);
            // Without a log it leads nobody; it is judged when it has one again.
            if hosted.is_none()
                && state.is_some_and(|state| node.logs.lacks_dir((key.topic_id, tp.partition), state))
            {
                continue;
            }
            let log = hosted.map(|hosted| hosted.replica.log());
            let end = log.map_or(Offset::ZERO, |log| match node.promises_stable_storage() {
                true => log.synced_offset(),
                false => log.log_end_offset(),
            });
            // A leader of before may lack the record, and would have it cut.
            let follows = hosted.and_then(|hosted| hosted.replica.following());
            must!(
                follows.is_none_or(|it| it.leader_epoch >= last.said_in),
                "node {} was in the ISR of {tp} in leader epoch {}, but still follows {follows:?}",
                node.id,
                last.said_in
            );
            // One epoch has one leader: logs that agree in the epoch of a record agree up to there.
            let at = offset(committed.len() - 1);
            let agrees =
                |log: &Log| at < log.log_start_offset() || log.epoch_of(at) == Some(last.stored.epoch);
            must!(
                at < end && log.is_some_and(agrees),
                "node {} is electable for {tp} with a log that ends at {end}, but lacks committed offset {at}: {:?}",
                node.id,
                last.stored
            );
        }
        Ok(())
    }

    /// A client was told that its records are stored.
    pub(super) fn acknowledged(
        &self,
        key: &JournalKey,
        first: Offset,
        numbers: &[RecordNumber],
    ) -> Result<(), Violation> {
        if self.is_excused(key) {
            return Ok(());
        }
        let found = self.records(key).skip(index(first));
        must!(
            found.take(numbers.len()).eq(numbers.iter().copied().map(Some)),
            "{numbers:?} was acknowledged at offset {first} of {}, and is not committed there",
            key.topic_partition
        );
        Ok(())
    }

    /// A client read something.
    pub(super) fn read(&self, key: &JournalKey, records: &[(i64, RecordNumber)]) -> Result<(), Violation> {
        if self.is_excused(key) {
            return Ok(());
        }
        for (offset, number) in records {
            must!(
                self.records(key).nth(index(Offset(*offset))) == Some(Some(*number)),
                "{} shows {number:?} at offset {offset}, which is not committed",
                key.topic_partition
            );
        }
        Ok(())
    }

    /// Nothing is there twice, and each producer's records are in the order in which it sent them. Whose records have left
    /// the log already may be unknown to a replica that began behind them: as with Apache Kafka, a late retry is new there.
    pub(super) fn check_order(&self) -> Result<(), Violation> {
        let mut topics = BTreeMap::new();
        for (key, committed) in &self.committed {
            let mut last: BTreeMap<u64, (u64, usize)> = BTreeMap::new();
            for (at, it) in committed.iter().enumerate().filter(|(_, it)| !it.is_replaced) {
                let (Some(number), log_start) = (it.stored.number(), it.log_start) else {
                    continue;
                };
                let other = topics.insert(number, key).filter(|other| *other != key);
                must!(other.is_none(), "{number:?} is in {key:?}, and in {other:?}");
                let before = last.insert(number.producer, (number.index, at));
                must!(
                    before.is_none_or(|(before, at)| before < number.index || at < log_start),
                    "{} has {number:?} at offset {at}, after number {before:?} of the same producer",
                    key.topic_partition
                );
            }
        }
        Ok(())
    }

    fn of(&self, key: &JournalKey) -> &[Committed] {
        self.committed.get(key).map_or(&[][..], Vec::as_slice)
    }

    /// Everything committed of a partition, by offset.
    fn records(&self, key: &JournalKey) -> impl Iterator<Item = Option<RecordNumber>> {
        self.of(key).iter().map(|it| it.stored.number())
    }

    /// Whether these records are committed.
    pub(super) fn has(&self, key: &JournalKey, numbers: &[RecordNumber]) -> bool {
        numbers
            .iter()
            .all(|number| self.records(key).any(|it| it == Some(*number)))
    }

    /// Whether retention has deleted an offset on some replica. A power failure may have brought it back.
    pub(super) fn was_deleted(&self, key: &JournalKey, offset: Offset) -> bool {
        let start = self
            .log_starts
            .get(&(key.topic_id, key.topic_partition.partition));
        start.is_some_and(|start| offset < *start) || self.was_purged(key, offset)
    }

    /// The number of committed records.
    pub(super) fn count(&self, key: &JournalKey) -> usize {
        self.of(key).len()
    }

    /// The client's record at an offset, if one is committed there, and whether it counts: by the next marker of its
    /// transaction, so that nobody knows while that is open.
    pub(super) fn fate(&self, key: &JournalKey, at: Offset) -> Option<(RecordNumber, Option<bool>)> {
        Some((
            self.of(key).get(index(at))?.stored.number()?,
            self.counts(key, at),
        ))
    }

    fn counts(&self, key: &JournalKey, at: Offset) -> Option<bool> {
        let mut from_there = self.of(key).iter().skip(index(at)).map(|it| it.stored);
        let record = from_there
            .next()
            .filter(|it| !matches!(it.content, Content::Marker(_)))?;
        if record.transaction.is_none() {
            return Some(true);
        }
        from_there.find_map(|it| match it.content {
            Content::Marker(kind) if it.transaction == record.transaction => {
                Some(kind == Some(ControlRecordType::Commit))
            }
            _ => None,
        })
    }

    /// How many leaders there were, of all partitions.
    pub(super) fn elections(&self) -> usize {
        self.leaders.len()
    }
}

/// The place of an offset among the records.
fn index(offset: Offset) -> usize {
    usize::try_from(offset.0).unwrap_or(0)
}

fn offset(index: usize) -> Offset {
    Offset(i64::try_from(index).unwrap_or(i64::MAX))
}
