//! Faults that are planted, one at a time: what the simulation is worth is which of them it finds.
//!
//! Each is a rule left out. A number such as M7 names the rule in the model of replication, a KIP the change of Apache
//! Kafka that brought it; `campaigns/sim.tsv` has how soon each is found.

/// Faults that a simulation must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plant {
    /// Records are acknowledged without a sync.
    NoSync,
    /// Recovery takes a batch for sound without its checksum.
    NoChecksums,
    /// The journal is written over before the segments have what it held.
    ReuseEarly,
    /// Of each producer four batches are remembered instead of five.
    WindowOfFour,
    /// Replicas count for what is in their page caches (M1).
    CountTheCache,
    /// A leader counts what a follower has without comparing the logs (M2).
    CountUncompared,
    /// A follower joins the in-sync set by the end of its log, durable or not (M3).
    JoinByLogEnd,
    /// A follower joins at the watermark, though the leader's epoch began later (M4).
    JoinBeforeEpoch,
    /// Nobody looks which process of a follower told what (M5, KIP-903).
    IgnoreBrokerEpochs,
    /// The recovery point passes records whose epochs are in no file yet (M6).
    EpochsLate,
    /// A cut leaves the file of the epochs as it was (M7).
    KeepEpochs,
    /// Records are committed with fewer replicas in sync than there must be (M8).
    CommitAlone,
    /// While a larger in-sync set is proposed, the watermark goes by the smaller one (M9, KIP-497).
    ForgetProposals,
    /// After a start the log counts as durable, though only the page cache may have it (M10).
    BelieveTheCache,
    /// After a start a broker acts on what the metadata said before it registered (M11).
    ActOnOldMetadata,
    /// A node of Apache Kafka is believed to have after a power cut what it had before (M12).
    TrustKafka,
    /// A leader of Apache Kafka's is asked for what follows the end of the log, durable or not (M13).
    AskFromLogEnd,
    /// Whether records were kept is told by what the topic is set to now (M14).
    BelieveTheSetting,
    /// A new disk in the place of an old one is taken for that (M15).
    TrustNewDisks,
    /// A lower `min.insync.replicas` leaves those eligible who were so under the higher one (M16).
    KeepEligible,
    /// A new follower cuts its log at its watermark (M17, KIP-101).
    CutAtWatermark,
    /// A process notes which life it is only when it is registered: ended in between, it seems to have kept nothing.
    NoteLate,
    /// What was cut stays in the journal (M18).
    KeepInJournal,
    /// A leader hears followers of other epochs (M19, KIP-320).
    IgnoreLeaderEpochs,
    /// Who was elected uncleanly answers before its log is durable (M20).
    ServeUnrecovered,
    /// A follower is compared with its leader by one epoch only, and not again after it was cut (KIP-279).
    CompareOnce,
    /// Consumers read a follower's log to its end (KIP-392).
    ServeToLogEnd,
    /// After an unclean end a broker stays eligible though its page cache was all that had some records (KIP-966).
    ElectAfterCrash,
    /// Records of the first protocol of transactions are appended without asking their coordinator (KIP-890).
    NoVerification,
    /// With the second protocol the end of a transaction begins no new epoch (KIP-890).
    NoEpochBump,
    /// A partition goes to its next member before the last one has given it up (KIP-848).
    AssignBeforeRevoked,
    /// Acknowledgements of a share group are answered before its coordinator has them (KIP-932).
    AcknowledgeBeforeDurable,
    /// Coordinators answer when their records are appended, not when they are committed.
    AnswerBeforeCommit,
    /// A client takes an error that may come after the append for "not written" (KAFKA-13574).
    ErrorMeansUnwritten,
    /// A move ends before the replicas that it adds are in sync (KIP-455).
    CompleteEarly,
    /// A replica that a move takes away stays eligible.
    RemovedStaysEligible,
    /// A broker keeps a replica that has moved away.
    KeepRemoved,
    /// An empty disk that a running broker gets is taken for the one that has failed, and its replicas stay eligible (M15).
    ReplacedStaysEligible,
    /// The voters are changed while their last change is not committed (KIP-853).
    TwoChangesAtOnce,
}

/// Where a fault can show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// With a node alone.
    Node,
    /// In a cluster.
    Cluster,
}

impl Plant {
    /// All of them, as they are named on the command line.
    pub const ALL: &[(&str, Plant)] = &[
        ("no-sync", Plant::NoSync),
        ("reuse-early", Plant::ReuseEarly),
        ("no-checksums", Plant::NoChecksums),
        ("window-of-four", Plant::WindowOfFour),
        ("count-the-cache", Plant::CountTheCache),
        ("count-uncompared", Plant::CountUncompared),
        ("join-by-log-end", Plant::JoinByLogEnd),
        ("join-before-epoch", Plant::JoinBeforeEpoch),
        ("ignore-broker-epochs", Plant::IgnoreBrokerEpochs),
        ("epochs-late", Plant::EpochsLate),
        ("keep-epochs", Plant::KeepEpochs),
        ("commit-alone", Plant::CommitAlone),
        ("forget-proposals", Plant::ForgetProposals),
        ("believe-the-cache", Plant::BelieveTheCache),
        ("act-on-old-metadata", Plant::ActOnOldMetadata),
        ("trust-kafka", Plant::TrustKafka),
        ("ask-from-log-end", Plant::AskFromLogEnd),
        ("believe-the-setting", Plant::BelieveTheSetting),
        ("trust-new-disks", Plant::TrustNewDisks),
        ("keep-eligible", Plant::KeepEligible),
        ("cut-at-watermark", Plant::CutAtWatermark),
        ("note-late", Plant::NoteLate),
        ("keep-in-journal", Plant::KeepInJournal),
        ("ignore-leader-epochs", Plant::IgnoreLeaderEpochs),
        ("serve-unrecovered", Plant::ServeUnrecovered),
        ("compare-once", Plant::CompareOnce),
        ("serve-to-log-end", Plant::ServeToLogEnd),
        ("elect-after-crash", Plant::ElectAfterCrash),
        ("no-verification", Plant::NoVerification),
        ("no-epoch-bump", Plant::NoEpochBump),
        ("assign-before-revoked", Plant::AssignBeforeRevoked),
        ("acknowledge-before-durable", Plant::AcknowledgeBeforeDurable),
        ("answer-before-commit", Plant::AnswerBeforeCommit),
        ("error-means-unwritten", Plant::ErrorMeansUnwritten),
        ("complete-early", Plant::CompleteEarly),
        ("removed-stays-eligible", Plant::RemovedStaysEligible),
        ("keep-removed", Plant::KeepRemoved),
        ("replaced-stays-eligible", Plant::ReplacedStaysEligible),
        ("two-changes-at-once", Plant::TwoChangesAtOnce),
    ];

    /// Where it can show.
    pub fn place(self) -> Place {
        match self {
            Plant::NoSync | Plant::NoChecksums | Plant::ReuseEarly | Plant::WindowOfFour => Place::Node,
            _ => Place::Cluster,
        }
    }
}

/// The fault that is planted, if one is.
pub type Planted = Option<Plant>;
