//! What is explored: who the replicas are, how much may happen, and which bug is planted.

/// What a replica's word is worth.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// One of our nodes: counts its durable end, where the topic is on stable storage.
    Durable,
    /// An Apache Kafka node: counts its log end, and has no more than its page cache had.
    PageCache,
}

/// How often something may happen in one run; what bounds the exploration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Budget {
    pub power_cuts: u8,
    pub kills: u8,
    /// A live broker whose heartbeats do not arrive.
    pub fences: u8,
    /// A leadership moved although the leader is well.
    pub moves: u8,
    pub new_disks: u8,
    pub unclean_elections: u8,
    /// `min.insync.replicas` lowered to 1.
    pub lower_minimum: u8,
    /// The topic goes from the page cache to stable storage, or back.
    pub change_durability: u8,
}

/// One rule left out or broken. `README.md` tells what each leads to, as M1, M2 and so on in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// The leader counts what a follower has, not what it has durable.
    CountsLogEnd,
    /// The durable end is believed before the follower's log was compared with the leader's.
    CountsBeforeComparing,
    /// A follower joins the in-sync set by its log end.
    JoinsByLogEnd,
    /// A follower joins at the watermark, though the leader's epoch began later.
    JoinsBelowEpochStart,
    /// Neither a fetch nor a change of the in-sync set says which process of the follower is meant (KIP-903).
    IgnoresBrokerEpoch,
    /// Records of an epoch are flushed and behind the recovery point while the epoch file does not know of it.
    EpochFileLate,
    /// The epoch file still has an epoch whose records were cut off, while older ones have taken their place.
    EpochCutLate,
    /// The watermark moves with fewer replicas in sync than `min.insync.replicas` (KIP-966).
    CommitsBelowMinimum,
    /// While a larger in-sync set is being decided, the watermark goes by the smaller one (KIP-497).
    CountsCommittedSetOnly,
    /// After a start the whole log counts as durable, though only the operating system may have it.
    BelievesLogAfterStart,
    /// After a start a broker acts on what the metadata said before it registered.
    ActsOnOldMetadata,
    /// An Apache Kafka node is believed to have after a power cut what it had before.
    ApacheCountsAsDurable,
    /// Our follower asks an Apache Kafka leader from its log end, which that leader counts.
    AsksApacheFromLogEnd,
    /// After a power cut the topic's setting says whether a replica kept its records, not the replica.
    SettingTellsWhatWasKept,
    /// A broker with a new disk stays eligible, for its old one was durable.
    NewDiskStaysEligible,
    /// `min.insync.replicas` falls, and the eligible replicas of before stay so.
    EligibleAtLowerMinimum,
    /// A new follower cuts its log at its watermark (KIP-101).
    CutsAtWatermark,
    /// What a truncation removed comes back behind newer records after a power cut.
    TruncationUndone,
    /// The leader takes fetches of followers in another epoch (KIP-320).
    IgnoresLeaderEpoch,
    /// Who was elected uncleanly answers followers before its log is durable.
    ServesBeforeRecovered,
    /// The leader takes a refusal as final although the partition epoch stays, and an earlier attempt can still be accepted.
    RefusalIsFinal,
}

#[derive(Clone, Copy, Debug)]
pub struct Config {
    /// In the order of [`Kind`], so that merging can swap neighbours.
    pub kinds: [Kind; 3],
    pub min_in_sync: u8,
    /// Whether the topic is on stable storage at the beginning.
    pub fsync: bool,
    pub max_log: u8,
    /// How many decisions a replica may be behind.
    pub max_lag: u8,
    pub budget: Budget,
    /// One fetch at a time may arrive late, when everything has changed.
    pub late_fetches: bool,
    /// A late fetch may arrive any number of times, and an AlterPartition may have an earlier attempt that arrives late.
    pub duplicates: bool,
    pub bug: Option<Bug>,
    /// Merge states that differ only in names of replicas and epochs. Off where a counterexample is to be read.
    pub merge: bool,
}

impl Config {
    pub fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }
}
