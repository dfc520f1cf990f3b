//! Deliberate bugs that the simulator must find. Each omits one rule; a number such as M7 names the rule in
//! `models/replication`, and `campaigns/sim.tsv` records how many seeds it took to find.
//!
//! Shipped code asks [`Plant::is_planted`] at the place of the rule. Only the simulator enables the feature `switches`; in any
//! other build the answer is the constant `false`, and no configuration can change it.

macro_rules! plants {
    ($(#[$doc:meta] $variant:ident = $name:literal,)*) => {
        /// A bug that the simulator must find.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Plant {
            $(#[$doc] $variant,)*
        }

        impl Plant {
            /// Every bug, with its name on the command line.
            pub const ALL: &[(&str, Plant)] = &[$(($name, Plant::$variant),)*];
        }
    };
}

plants! {
    /// Segment files count as durable without a sync.
    NoSync = "no-sync",
    /// The journal is overwritten before the segments are durable.
    ReuseEarly = "reuse-early",
    /// Recovery does not verify checksums.
    NoChecksums = "no-checksums",
    /// A log remembers four batches per producer instead of five.
    WindowOfFour = "window-of-four",
    /// Replicas report records that are only in the page cache (M1).
    CountTheCache = "count-the-cache",
    /// A leader counts a follower's records without checking for divergence (M2).
    CountUncompared = "count-uncompared",
    /// A follower joins the ISR by its log end offset, durable or not (M3).
    JoinByLogEnd = "join-by-log-end",
    /// A follower joins the ISR at the high watermark, before the start of the leader's epoch (M4).
    JoinBeforeEpoch = "join-before-epoch",
    /// Fetches and ISR changes ignore broker epochs (M5, KIP-903).
    IgnoreBrokerEpochs = "ignore-broker-epochs",
    /// A sync does not write the leader epoch checkpoint (M6).
    EpochsLate = "epochs-late",
    /// A truncation does not rewrite the leader epoch checkpoint (M7).
    KeepEpochs = "keep-epochs",
    /// The high watermark advances below `min.insync.replicas` (M8).
    CommitAlone = "commit-alone",
    /// The high watermark does not wait for a follower whose addition to the ISR is pending (M9, KIP-497).
    ForgetProposals = "forget-proposals",
    /// After a restart, a log counts as durable without a sync (M10).
    BelieveTheCache = "believe-the-cache",
    /// A broker acts on metadata from before its own registration (M11).
    ActOnOldMetadata = "act-on-old-metadata",
    /// An Apache Kafka broker claims to have lost nothing in a power failure (M12).
    TrustKafka = "trust-kafka",
    /// A follower of an Apache Kafka leader fetches from its log end offset before that is durable (M13).
    AskFromLogEnd = "ask-from-log-end",
    /// After a crash, only the current `durability` decides which replicas may have lost records (M14).
    BelieveTheSetting = "believe-the-setting",
    /// An empty disk passes for the one that it replaced (M15).
    TrustNewDisks = "trust-new-disks",
    /// Lowering `min.insync.replicas` keeps the eligible leader replicas (M16).
    KeepEligible = "keep-eligible",
    /// A new follower truncates to its high watermark (M17, KIP-101).
    CutAtWatermark = "cut-at-watermark",
    /// A broker does not record its incarnation before it registers.
    NoteLate = "note-late",
    /// Truncated records stay in the journal (M18).
    KeepInJournal = "keep-in-journal",
    /// A leader accepts fetches of other leader epochs (M19, KIP-320).
    IgnoreLeaderEpochs = "ignore-leader-epochs",
    /// An uncleanly elected leader serves before its log is durable (M20).
    ServeUnrecovered = "serve-unrecovered",
    /// A follower checks for divergence only once (KIP-279).
    CompareOnce = "compare-once",
    /// Consumers read beyond the high watermark (KIP-392).
    ServeToLogEnd = "serve-to-log-end",
    /// A replica stays eligible after a crash, although it had acknowledged from the page cache (KIP-966).
    ElectAfterCrash = "elect-after-crash",
    /// Transactional records of the first protocol are appended without verification (KIP-890).
    NoVerification = "no-verification",
    /// Ending a transaction of the second protocol does not bump the producer epoch (KIP-890).
    NoEpochBump = "no-epoch-bump",
    /// A partition is assigned before its previous owner has revoked it (KIP-848).
    AssignBeforeRevoked = "assign-before-revoked",
    /// A share acknowledgement succeeds before the share coordinator has stored it (KIP-932).
    AcknowledgeBeforeDurable = "acknowledge-before-durable",
    /// A coordinator responds before its records are committed.
    AnswerBeforeCommit = "answer-before-commit",
    /// A client takes an error that can follow the append for "not written" (KAFKA-13574).
    ErrorMeansUnwritten = "error-means-unwritten",
    /// A reassignment completes before the added replicas are in the ISR (KIP-455).
    CompleteEarly = "complete-early",
    /// A replica that a reassignment removes stays eligible.
    RemovedStaysEligible = "removed-stays-eligible",
    /// A broker keeps a replica that was reassigned away.
    KeepRemoved = "keep-removed",
    /// The replicas of a disk that is replaced while its broker runs stay eligible (M15).
    ReplacedStaysEligible = "replaced-stays-eligible",
    /// The voters change while their last change is uncommitted (KIP-853).
    TwoChangesAtOnce = "two-changes-at-once",
    /// A deposed leader sends, and its follower accepts, batches that replaced truncated ones (KAFKA-18723).
    AcceptLaterEpoch = "accept-later-epoch",
    /// A refused AlterPartition counts as final, although an earlier attempt can still be accepted.
    RefusalIsFinal = "refusal-is-final",
    /// Compaction removes the first batch of a leader epoch.
    CompactEpochStart = "compact-epoch-start",
    /// A new producer's second batch is appended after its first one was refused (KAFKA-15591).
    SkipFirstBatch = "skip-first-batch",
    /// A follower keeps its log although compaction has removed markers and tombstones that it lacks.
    MissDeletions = "miss-deletions",
    /// Below `min.insync.replicas`, a follower joins the ISR at the high watermark (KAFKA-19996).
    JoinBelowMinimum = "join-below-minimum",
    /// A sync of the whole file system misses the appends that wait in memory.
    SyncMissesDeferred = "sync-misses-deferred",
    /// The leader uploads segments that are not committed (T1).
    TierUploadsUncommitted = "tier-uploads-uncommitted",
    /// Local retention deletes segments that the manifest does not cover (T2).
    TierDeletesEarly = "tier-deletes-early",
    /// The manifest is written without a condition (T3).
    TierOverwrites = "tier-overwrites",
    /// A leader takes the manifest back from a later one (T4).
    TierIgnoresWriter = "tier-ignores-writer",
    /// A swap without a response counts as not applied (T5).
    TierTrustsFailure = "tier-trusts-failure",
    /// An uncleanly elected leader serves without adopting the manifest (T6).
    TierServesUnfenced = "tier-serves-unfenced",
    /// The sweep deletes the unnamed objects of later leaders (T7).
    TierSweepsLaterWriters = "tier-sweeps-later-writers",
    /// A replica that starts from the bucket has no producer state.
    TierForgetsProducers = "tier-forgets-producers",
    /// After a restart, a tiered log starts at its first local segment (KAFKA-16146).
    TierStartsLocally = "tier-starts-locally",
}

/// The planted bug, if there is one.
pub type Planted = Option<Plant>;

/// The size of the cluster in which a bug is looked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// One node, where no replica hides a loss.
    Node,
    /// Several nodes.
    Cluster,
}

#[cfg(feature = "switches")]
thread_local! {
    static PLANTED: std::cell::Cell<Planted> = const { std::cell::Cell::new(None) };
}

/// Plants a bug in the calling thread, or removes it.
#[cfg(feature = "switches")]
pub fn plant(planted: Planted) {
    PLANTED.set(planted);
}

impl Plant {
    /// Whether this bug is planted in the calling thread.
    #[inline]
    pub fn is_planted(self) -> bool {
        #[cfg(feature = "switches")]
        return PLANTED.get() == Some(self);
        #[cfg(not(feature = "switches"))]
        false
    }

    /// Where it is looked for.
    pub fn place(self) -> Place {
        match self {
            Plant::NoSync | Plant::NoChecksums | Plant::ReuseEarly | Plant::WindowOfFour => Place::Node,
            _ => Place::Cluster,
        }
    }
}
