//! What seeds have done, and which of the interesting states they have reached.

use std::fmt;

macro_rules! moments {
    ($(#[$doc:meta] $variant:ident,)*) => {
        /// An interesting state. Each is counted, and a seed may aim its faults at one.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Moment {
            $(#[$doc] $variant,)*
        }

        const MOMENTS: &[Moment] = &[$(Moment::$variant,)*];
    };
}

moments! {
    /// A broker has begun to act on the metadata.
    Joined,
    /// It has become the leader of a partition.
    Led,
    /// A follower has truncated records.
    Truncated,
    /// A follower has emptied its log.
    LogRestarted,
    /// It has done so because compaction may have removed deletions that it lacked.
    CompactedPast,
    /// A fetch was abandoned for a partition that it lacked.
    FetchAbandoned,
    /// A leader truncated records that were in a response in flight.
    ResponseTruncated,
    /// A leader has sent AlterPartition.
    Proposed,
    /// The controller has accepted it.
    Altered,
    /// The controller has refused it for an ineligible replica.
    ProposalRefused,
    /// A request has arrived after its sender gave up.
    LateRequest,
    /// A produce request was acknowledged after waiting for the high watermark.
    Acknowledged,
    /// A new producer's batch was refused because an earlier one had been.
    BatchHeldBack,
    /// A coordinator has become active.
    Coordinates,
    /// A transaction's outcome or a share acknowledgement is decided.
    Decided,
    /// A marker request was cancelled for a new leader.
    MarkerRerouted,
    /// A group has a new assignment.
    Rebalanced,
    /// A broker has deleted a replica that was reassigned.
    Reassigned,
    /// A topic was created under the name of a deleted one.
    TopicRecreated,
    /// A log was compacted.
    Compacted,
    /// A sync or truncation had to wait for a journal checkpoint.
    JournalFull,
    /// A broker has asked to be fenced because its disk hangs.
    Withdrew,
    /// A controller has fenced a broker without waiting for its session.
    FencedAsDead,
    /// A broker has stopped without the controller's approval.
    ShutdownTimedOut,
    /// A failed log directory is online again.
    Returned,
    /// A broker has amended its registration with replicas that lost records.
    Doubted,
    /// A replica of a lost directory is rebuilt.
    Rebuilt,
    /// A replica has moved between log directories.
    DirChanged,
    /// A starting broker has found an interrupted move.
    MoveInterrupted,
    /// A change of the voters was appended.
    VotersChanged,
    /// A manifest has a new segment.
    Uploaded,
    /// A consumer was served from the bucket.
    RemoteRead,
    /// Retention has raised the start of a manifest.
    RemoteTrimmed,
    /// Remote segments were compacted.
    RemoteCompacted,
    /// A leader has deleted objects that no manifest names.
    OrphansSwept,
    /// A replica has emptied its log, and continues behind remote records.
    ResumedFromTier,
    /// An uncleanly elected leader has done so.
    ManifestAdopted,
    /// A deposed leader has found a later one's manifest.
    WriterFenced,
    /// A swap was applied although its sender got an error.
    SwapResponseLost,
    /// An outage of the bucket has begun.
    BucketDown,
}

/// How often each interesting state was reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Coverage([usize; MOMENTS.len()]);

impl Default for Coverage {
    fn default() -> Coverage {
        Coverage([0; MOMENTS.len()])
    }
}

impl Coverage {
    pub(crate) fn note(&mut self, moment: Moment) {
        if let Some(count) = self.0.get_mut(moment as usize) {
            *count += 1;
        }
    }

    pub(crate) fn count(&self, moment: Moment) -> usize {
        self.0.get(moment as usize).copied().unwrap_or(0)
    }

    /// The names of the states that were never reached.
    pub fn unreached(&self) -> Vec<String> {
        let unreached = MOMENTS.iter().filter(|moment| self.count(**moment) == 0);
        unreached.map(|moment| format!("{moment:?}")).collect()
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = MOMENTS
            .iter()
            .zip(self.0)
            .map(|(moment, count)| format!("{moment:?} {count}"));
        f.write_str(&counts.collect::<Vec<_>>().join(", "))
    }
}

/// What a seed did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// A hash of everything that happened.
    pub trace: u64,
    /// Acknowledged records.
    pub acknowledged: usize,
    /// Partitions with a committed offset.
    pub committed: usize,
    /// Power failures, including those that follow a disk error.
    pub power_cuts: u32,
    /// Killed processes.
    pub kills: u32,
    /// Clean shutdowns.
    pub stops: u32,
    /// Leader elections of partitions.
    pub elections: usize,
    /// Truncations.
    pub cuts: u32,
    /// Committed transactions.
    pub commits: usize,
    /// Transactions that were aborted after they had written.
    pub aborts: usize,
    /// Group rebalances.
    pub rebalances: usize,
    /// Records that a share group has acknowledged.
    pub shared: usize,
    /// Completed reassignments.
    pub moves: usize,
    /// Failed log directories that the same process brought online again.
    pub returns: usize,
    /// Log or metadata disks that were replaced by empty ones.
    pub new_disks: usize,
    /// Voters that were added or removed.
    pub voter_changes: usize,
    /// The interesting states.
    pub coverage: Coverage,
}

impl Report {
    /// Adds what another seed did.
    pub fn add(&mut self, other: &Report) {
        self.acknowledged += other.acknowledged;
        self.committed += other.committed;
        self.power_cuts += other.power_cuts;
        self.kills += other.kills;
        self.stops += other.stops;
        self.elections += other.elections;
        self.cuts += other.cuts;
        self.commits += other.commits;
        self.aborts += other.aborts;
        self.rebalances += other.rebalances;
        self.shared += other.shared;
        self.moves += other.moves;
        self.returns += other.returns;
        self.new_disks += other.new_disks;
        self.voter_changes += other.voter_changes;
        for (sum, count) in self.coverage.0.iter_mut().zip(other.coverage.0) {
            *sum += count;
        }
    }
}
