//! One replica of a partition: its log, whether it leads or follows, how far its records are committed, and who waits for
//! that.

mod append;
mod compacted;
mod deletion;
mod fetch;
mod followers;
mod following;
mod in_sync;
mod invariants;
mod lag;
mod leading;
mod offsets;
mod tiered;
mod upkeep;
mod watermark;

use model::{BrokerId, LeaderEpoch, Offset, ProducerId};
use planted::Plant;
use storage::{Log, LogReader};

pub use append::{Accepted, Acks};
pub use deletion::Deleted;
pub use fetch::{Fetch, FetchPlan, Fetched, Isolation, Seen, Source};
pub use followers::{FollowerFetch, ReadReplica, ToldEnd};
pub use following::{FollowerPosition, Following, LeadersMarks};
pub use in_sync::{AskAgain, ProposalAnswer};
pub use invariants::Breach;
pub use lag::lag_look_interval_ms;
pub use leading::{InSyncProposal, Leadership, Member};
pub use offsets::{FoundOffset, OffsetPlan, OffsetQuery};
pub use tiered::{Bootstrap, TierLeader, TierLookup, TierMarks, TierRead};
pub use upkeep::CutLoss;

use super::error::LeaderRefusal;
use super::waits::{ProduceOutcome, ProduceWaits, Watches, Woken};
use compacted::FullSync;
use leading::{Leading, Recovery};
use watermark::AppendedBytes;

/// When a record counts as stored by a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// When it is on stable storage (rule 44).
    Fsync,
    /// When it is with the operating system, as Apache Kafka has it.
    PageCache,
}

#[derive(Debug)]
enum Role {
    /// Leads, and serves clients.
    Leader(Leading),
    /// Fetches from a leader, and may be read by consumers.
    Follower(Following),
    /// Nobody leads, or it is not known yet who does.
    Idle,
    /// Its disk has failed: serves nothing until the broker starts anew (rule 107).
    Offline,
}

/// A replica; `P` and `F` name a waiting produce and a watching fetch.
#[derive(Debug)]
pub struct Replica<P, F> {
    log: Log,
    role: Role,
    durability: Durability,
    /// The newest epoch that the log had when it was opened: another process wrote in it.
    found_epoch: Option<LeaderEpoch>,
    /// The newest partition epoch acted on (rule 41).
    partition_epoch: i32,
    breach: Option<Breach>,
    high_watermark: Offset,
    bytes: AppendedBytes,
    full_sync: Option<FullSync>,
    /// For a follower: whether its latest metadata allows a clean election of it.
    is_electable: bool,
    produces: ProduceWaits<P>,
    /// Who has deleted records here, and waits for the followers.
    deletions: ProduceWaits<P>,
    watches: Watches<F>,
}

impl<P, F: Clone> Replica<P, F> {
    /// A replica that neither leads nor follows yet. The watermark is the one written down last, moved into the log (rule
    /// 34).
    pub fn new(log: Log, durability: Durability, high_watermark: Offset) -> Replica<P, F> {
        let high_watermark = high_watermark
            .min(log.log_end_offset())
            .max(log.log_start_offset());
        Replica {
            role: Role::Idle,
            durability,
            found_epoch: log.latest_epoch(),
            partition_epoch: -1,
            breach: None,
            high_watermark,
            bytes: AppendedBytes::default(),
            full_sync: None,
            is_electable: true,
            produces: ProduceWaits::new(),
            deletions: ProduceWaits::new(),
            watches: Watches::new(),
            log,
        }
    }

    /// Leads from now on, or goes on leading with another in-sync set or minimum. A state older than one acted on before is
    /// ignored (rule 41).
    pub fn lead(&mut self, leadership: &Leadership, woken: &mut Vec<Woken<P, F>>) {
        let Some(is_newer) = self.takes_state(leadership.partition_epoch) else {
            return;
        };
        match &mut self.role {
            Role::Leader(leading) if leading.leader_epoch == leadership.leader_epoch => {
                if is_newer {
                    leading.begin_partition_epoch();
                }
                leading.update(leadership);
                self.recover();
            }
            _ => {
                self.break_waits(ProduceOutcome::NotLeader, woken);
                if let Some(found) = self.found_epoch.filter(|found| *found >= leadership.leader_epoch) {
                    let epoch = leadership.leader_epoch;
                    return self.breached(Breach::EpochAgain { epoch, found }, woken);
                }
                self.log.begin_epoch(leadership.leader_epoch);
                let start = match Plant::JoinBeforeEpoch.is_planted() {
                    true => self.log.log_start_offset(),
                    false => self.log.log_end_offset(),
                };
                self.role = Role::Leader(Leading::new(leadership, start));
                self.recover();
            }
        }
        self.advance(woken);
        self.release_deletions(woken);
    }

    /// Follows from now on. In another epoch its log is compared anew, be the leader the same (KAFKA-7164).
    pub fn follow(&mut self, following: Following, partition_epoch: i32, woken: &mut Vec<Woken<P, F>>) {
        self.follow_as(following, partition_epoch, true, woken);
    }

    /// `is_electable` is false for a replica that is neither in the ISR nor an eligible leader replica.
    pub(crate) fn follow_as(
        &mut self,
        following: Following,
        partition_epoch: i32,
        is_electable: bool,
        woken: &mut Vec<Woken<P, F>>,
    ) {
        if self.takes_state(partition_epoch).is_none() {
            return;
        }
        self.is_electable = is_electable;
        if self.following() != Some(following) {
            self.role = Role::Follower(following);
            self.break_waits(ProduceOutcome::NotLeader, woken);
        }
    }

    /// Neither leads nor follows: there is no leader. Everybody who waits is told.
    pub fn resign(&mut self, partition_epoch: i32, woken: &mut Vec<Woken<P, F>>) {
        if self.takes_state(partition_epoch).is_some() {
            self.role = Role::Idle;
            self.break_waits(ProduceOutcome::NotLeader, woken);
        }
    }

    /// Whether a state of the partition may be acted on, and then whether it is newer than the last.
    fn takes_state(&mut self, partition_epoch: i32) -> Option<bool> {
        if partition_epoch < self.partition_epoch || matches!(self.role, Role::Offline) {
            return None;
        }
        let is_newer = partition_epoch > self.partition_epoch;
        self.partition_epoch = partition_epoch;
        Some(is_newer)
    }

    /// The disk has failed: nothing is served any more (rule 107).
    pub fn go_offline(&mut self, woken: &mut Vec<Woken<P, F>>) {
        self.role = Role::Offline;
        self.log.set_offline();
        self.break_waits(ProduceOutcome::Offline, woken);
    }

    fn break_waits(&mut self, outcome: ProduceOutcome, woken: &mut Vec<Woken<P, F>>) {
        while let Some(token) = self.produces.pop().or_else(|| self.deletions.pop()) {
            woken.push(Woken::Produce { token, outcome });
        }
        self.watches.break_all(woken);
    }

    /// Leading at all, and in the epoch that the request names, if it names one (rule 61).
    fn leading(&self, asked: Option<LeaderEpoch>) -> Result<&Leading, LeaderRefusal> {
        let leading = match &self.role {
            Role::Leader(leading) => leading,
            Role::Idle | Role::Follower(_) => return Err(LeaderRefusal::NotLeader),
            Role::Offline => return Err(LeaderRefusal::Offline),
        };
        check_epoch(asked, leading.leader_epoch)?;
        match leading.recovery {
            _ if leading.awaits_manifest => Err(LeaderRefusal::Recovering),
            Recovery::ToSync => Err(LeaderRefusal::Recovering),
            Recovery::ToTell | Recovery::Reported | Recovery::Done => Ok(leading),
        }
    }

    fn as_leader(&self) -> Option<&Leading> {
        match &self.role {
            Role::Leader(leading) => Some(leading),
            _ => None,
        }
    }

    /// How far a reader may read (rule 66).
    fn readable(&self, isolation: Isolation) -> Offset {
        match isolation {
            Isolation::LogEnd => self.log.log_end_offset(),
            Isolation::ReadUncommitted => self.high_watermark,
            Isolation::ReadCommitted => self.last_stable_offset(),
        }
    }

    /// Whether it leads after an unclean election and answers nobody before its log is durable: others would compare
    /// themselves with what a power cut takes. To be synced at once, whatever the topic's durability.
    pub fn is_recovering(&self) -> bool {
        matches!(&self.role, Role::Leader(leading) if leading.recovery == Recovery::ToSync)
    }

    /// Whether this leader took over within a producer's last five batches, so that one in flight may have gone to another broker.
    pub fn has_inherited(&self, producer_id: ProducerId) -> bool {
        let Role::Leader(leading) = &self.role else {
            return false;
        };
        let oldest = self.log.oldest_producer_offset(producer_id);
        !leading.followers.is_empty() && oldest.is_some_and(|oldest| oldest < leading.epoch_start)
    }

    /// Whether the first batch of a producer that the log does not know may have gone to an earlier leader.
    pub fn may_lack_first_batch(&self, producer_id: ProducerId) -> bool {
        self.leading(None)
            .is_ok_and(|it| !it.followers.is_empty() && it.leader_epoch > LeaderEpoch(0))
            && !self.log.knows_sequence(producer_id)
    }

    /// The log, if this replica serves as the leader in that epoch. Until then, the log may still be replaced.
    pub fn served_log(&self, leader_epoch: LeaderEpoch) -> Option<LogReader> {
        self.leading(Some(leader_epoch)).ok().map(|_| self.log.reader())
    }

    /// Ends the wait for a durable log once there is one.
    fn recover(&mut self) {
        if let Role::Leader(leading) = &mut self.role
            && leading.recovery == Recovery::ToSync
            && !leading.awaits_manifest
            && self.log.synced_offset() >= leading.epoch_start
        {
            leading.recovery = Recovery::ToTell;
        }
    }

    /// Whether it leads.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// How many replicas are in sync by the metadata; 0 for who does not lead.
    pub fn in_sync_count(&self) -> usize {
        self.as_leader().map_or(0, |leading| leading.in_sync)
    }

    /// Whether its disk has failed.
    pub fn is_offline(&self) -> bool {
        matches!(self.role, Role::Offline)
    }

    /// The epoch it leads in.
    pub fn leader_epoch(&self) -> Option<LeaderEpoch> {
        self.as_leader().map(|leading| leading.leader_epoch)
    }

    /// Who leads, itself or another, and in which epoch.
    pub fn known_leader(&self) -> Option<(BrokerId, LeaderEpoch)> {
        match &self.role {
            Role::Leader(leading) => Some((leading.leader.id, leading.leader_epoch)),
            Role::Follower(following) => Some((following.leader, following.leader_epoch)),
            Role::Idle | Role::Offline => None,
        }
    }

    /// The offset below which records are committed.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The watermark as it may be written down: a follower out of sync knows of committed records before it has them
    /// durably, and after a power cut its log would seem to have lost them (rule 106).
    pub fn high_watermark_to_note(&self) -> Offset {
        self.log.before_cut(self.high_watermark.min(self.counted_end()))
    }

    /// The offset below which no transaction is open (rule 37).
    pub fn last_stable_offset(&self) -> Offset {
        self.log.last_stable_offset(self.high_watermark)
    }

    /// The log, to look at.
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// The log itself, to be closed or deleted; everybody who waits is told.
    pub fn into_log(mut self, woken: &mut Vec<Woken<P, F>>) -> Log {
        self.break_waits(ProduceOutcome::NotLeader, woken);
        self.log
    }

    /// How many produces and fetches wait here.
    pub fn waiting(&self) -> (usize, usize) {
        (self.produces.len(), self.watches.len())
    }
}

/// Rule 61.
fn check_epoch(asked: Option<LeaderEpoch>, current: LeaderEpoch) -> Result<(), LeaderRefusal> {
    match asked {
        Some(asked) if asked < current => Err(LeaderRefusal::Fenced { asked, current }),
        Some(asked) if asked > current => Err(LeaderRefusal::Unknown { asked, current }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
