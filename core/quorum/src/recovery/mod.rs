//! A quorum whose majority is lost begins anew, from the best copy of its log that is left (`docs/design/quorum.md`).
//!
//! Nothing here runs while a node does. [`LogCopy`] reads, [`Recovery::plan`] decides, and [`Recovery::write`] and [`join`]
//! put another folder in the place of the log, whole or not at all.

mod copy;
mod exchange;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use metadata::image::{FORMAT, Features, Format, RECOVERED};
use metadata::{ApplyError, Delta, Image, LogPosition, MetadataRecord};
use model::{BrokerId, LeaderEpoch, Offset, Uuid};
use storage::Disk;
use wire::internal::metadata_log::PartitionRecord;

use crate::error::LogError;
use crate::{Generation, Voter};

pub use copy::LogCopy;
pub use exchange::finish;
use exchange::{NewLog, exchange};

/// Epochs of the quorum, of leaders and of partitions go on so far behind the last ones that are known: the lost end of
/// the log has used fewer. There is room for two thousand recoveries.
pub const EPOCH_LEAP: i32 = 1_000_000;
/// The same for producer ids, and for the offsets of the log, which are the epochs of brokers.
pub const NUMBER_LEAP: i64 = 1_000_000_000;

/// Why there is no plan.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// The copy says nothing of a cluster.
    #[error("the metadata log of node {0} is empty; choose a node or --copy directory that has metadata")]
    Empty(BrokerId),
    /// A second recovery from the old log would be a second cluster.
    #[error(
        "this quorum was already recovered, and node {node} predates that recovery; join it with --join \
         {generation}"
    )]
    Superseded {
        /// Whose copy was to be used.
        node: BrokerId,
        /// The newest generation.
        generation: Box<Generation>,
    },
    /// An epoch is at the end of its range.
    #[error("the leader epochs of this cluster are exhausted")]
    UsedUp,
    /// The image cannot be made again of its own records.
    #[error("inconsistent metadata: {0}")]
    Apply(#[from] ApplyError),
}

/// What a recovery comes to, before anything is written.
#[derive(Clone, Debug)]
pub struct Recovery {
    /// Whose copy it goes on from.
    pub source: BrokerId,
    /// What it begins.
    pub generation: Generation,
    /// What the new log begins with.
    pub image: Image,
    /// Where the voters before listened, host and port: they are told when they come back.
    pub lost_voters: Vec<(String, u16)>,
    /// Topics that a copy further on has, and the source has not.
    pub lost_topics: BTreeSet<Arc<str>>,
    /// Partitions that none of the nodes that were looked at may lead.
    pub waiting: Vec<String>,
    /// Whether versions before this one are shut out by it.
    pub raises_format: bool,
}

/// The copy that has all which the others know to be committed: by the rule of an election.
pub fn best<'a>(copies: &[&'a LogCopy]) -> Option<&'a LogCopy> {
    copies.iter().copied().rev().max_by_key(|copy| copy.rank())
}

impl Recovery {
    /// Plans that `voter` alone goes on from `source`, which is one of `copies`. `id` is drawn anew each time.
    pub fn plan(
        copies: &[&LogCopy],
        source: &LogCopy,
        voter: Voter,
        id: Uuid,
    ) -> Result<Recovery, RecoveryError> {
        let own = source.marks.generation.as_ref();
        let marks = copies.iter().map(|copy| &copy.marks);
        let heard_of = marks.flat_map(|marks| marks.generation.iter().chain(&marks.superseded_by));
        let newest = heard_of.max_by_key(|generation| generation.number);
        if let Some(newest) = newest.filter(|newest| newest.supersedes(own)) {
            return Err(RecoveryError::Superseded {
                node: source.node,
                generation: Box::new(newest.clone()),
            });
        }
        if source.image.features.metadata_version().is_none() {
            return Err(RecoveryError::Empty(source.node));
        }
        let ahead = || copies.iter().filter(|copy| copy.rank() > source.rank());
        // Who led by a copy that is behind may have been replaced since.
        let is_newest = ahead().next().is_none();
        let whole = copies.iter().filter(|copy| is_newest && copy.is_stopped_in_order);
        let whole: Vec<i32> = whole.map(|copy| copy.node.0).collect();
        let mut image = begun_anew(&source.image, &whole)?;
        image.position = leap(copies, source)?;
        let others = ahead().flat_map(|copy| copy.image.topics.iter());
        let lost_topics = others.filter(|topic| image.topics.by_id(topic.id).is_none());
        Ok(Recovery {
            source: source.node,
            lost_topics: lost_topics.map(|topic| topic.name.clone()).collect(),
            waiting: waiting(&image, copies),
            lost_voters: lost_voters(copies, &voter),
            raises_format: !source.image.features.allows(Format::Generations),
            generation: Generation {
                number: own.map_or(1, |own| own.number.saturating_add(1)),
                id,
                from: source.end,
                voter,
            },
            image,
        })
    }

    /// Makes the metadata log of the voter, whose directory is locked. Yields where its old one is kept.
    pub fn write(&self, disk: &dyn Disk, log_dir: &Path, now_ms: i64) -> Result<Option<PathBuf>, LogError> {
        let log = NewLog {
            generation: &self.generation,
            image: &self.image,
            quorum: self.generation.voter.records().to_vec(),
            lost_voters: &self.lost_voters,
        };
        exchange(disk, log_dir, &log, now_ms)
    }
}

/// Gives another node an empty log of a generation, which it fills from the leader. Yields where its old one is kept.
///
/// The log names the first voter, so that the node does not go by `controller.quorum.voters`: with other empty ones it might be
/// a majority there. One that has the id of that voter is told of none, and needs `controller.quorum.bootstrap.servers`.
pub fn join(
    disk: &dyn Disk,
    log_dir: &Path,
    node: BrokerId,
    generation: &Generation,
    now_ms: i64,
) -> Result<Option<PathBuf>, LogError> {
    let log = NewLog {
        generation,
        image: &Image::default(),
        quorum: match generation.voter.id == node.0 {
            true => Vec::new(),
            false => generation.voter.records().to_vec(),
        },
        lost_voters: &[],
    };
    exchange(disk, log_dir, &log, now_ms)
}

/// Where the new log begins.
fn leap(copies: &[&LogCopy], source: &LogCopy) -> Result<LogPosition, RecoveryError> {
    let epoch = copies.iter().map(|copy| copy.epoch).max().unwrap_or_default();
    let end = copies
        .iter()
        .map(|copy| copy.end.offset)
        .max()
        .unwrap_or_default();
    Ok(LogPosition {
        offset: Offset(end.0.saturating_add(NUMBER_LEAP)),
        epoch: LeaderEpoch(leapt(epoch.0)?),
        timestamp_ms: source.image.position.timestamp_ms,
    })
}

fn leapt(epoch: i32) -> Result<i32, RecoveryError> {
    epoch.checked_add(EPOCH_LEAP).ok_or(RecoveryError::UsedUp)
}

/// The image as after a stop of all nodes at one moment, with nothing left to hand out that may have been handed out.
/// `whole` are the brokers that have all they ever wrote.
fn begun_anew(old: &Image, whole: &[i32]) -> Result<Image, RecoveryError> {
    let mut records = Vec::new();
    old.write(&mut |record| records.push(record));
    let level = old.features.level(FORMAT).max(Format::Generations.level());
    records.extend([Features::record(FORMAT, level), Features::record(RECOVERED, 1)]);
    let mut image = Image::default();
    for mut record in records {
        match &mut record {
            // Those that are left register again.
            MetadataRecord::RegisterController(_) => continue,
            MetadataRecord::RegisterBroker(broker) => broker.fenced = true,
            MetadataRecord::Partition(partition) => leave_leaderless(partition, old, whole)?,
            _ => {}
        }
        image.apply(&record, &mut Delta::default())?;
    }
    image.next_producer_id = old.next_producer_id.saturating_add(NUMBER_LEAP);
    Ok(image)
}

/// Those in sync may lead when they come back. Where the leader itself is whole, it alone may: it has all that was
/// acknowledged, and may have been granted a smaller in-sync set by a record that no copy has.
fn leave_leaderless(
    partition: &mut PartitionRecord,
    old: &Image,
    whole: &[i32],
) -> Result<(), RecoveryError> {
    partition.leader_epoch = leapt(partition.leader_epoch)?;
    partition.partition_epoch = leapt(partition.partition_epoch)?;
    let leader = std::mem::replace(&mut partition.leader, BrokerId::NONE.0);
    if leader < 0 {
        return Ok(());
    }
    if whole.contains(&leader) {
        partition.isr = vec![leader];
        partition.eligible_leader_replicas = None;
    }
    if old.features.elr_enabled() {
        let eligible = partition.eligible_leader_replicas.get_or_insert_default();
        eligible.append(&mut partition.isr);
        partition.last_known_elr = Some(vec![leader]);
    }
    Ok(())
}

fn waiting(image: &Image, copies: &[&LogCopy]) -> Vec<String> {
    let is_here = |id: &BrokerId| copies.iter().any(|copy| copy.node == *id);
    let waiting = image.topics.partitions().filter(|(_, _, partition)| {
        let mut may_lead = partition.isr.iter().chain(&partition.eligible_leader_replicas);
        !may_lead.any(is_here)
    });
    let named = waiting.map(|(topic, index, _)| format!("{}-{index}", topic.name));
    named.collect()
}

/// Also those that were lost before the last recovery: they may come back as well.
fn lost_voters(copies: &[&LogCopy], voter: &Voter) -> Vec<(String, u16)> {
    let voters = copies.iter().flat_map(|copy| &copy.voters);
    let others = voters.filter(|other| other.id != voter.id);
    let now = others.filter_map(|other| other.endpoints.first());
    let now = now.map(|at| (at.host.to_string(), at.port));
    let before = copies.iter().flat_map(|copy| copy.marks.lost_voters.clone());
    let all: BTreeSet<(String, u16)> = now.chain(before).collect();
    all.into_iter().collect()
}
