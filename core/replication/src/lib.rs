//! One replica of a partition, between its log and those who wait: watermark, reads and their limits, look-ups of
//! offsets, waiting lists, fetch sessions.
//!
//! The same code runs in the broker and in the simulator: no thread, no clock, no callback. A method that lets someone
//! go on returns that as a [`Woken`]; the caller acts on it after it has let go of its lock (rule 60).

mod by_image;
mod deadlines;
mod doubts;
mod error;
mod fetcher;
mod inbox;
mod replica;
mod session;
mod throttle;
mod waits;

pub use by_image::RoleByImage;
pub use deadlines::{DeadlineKey, Deadlines};
pub use doubts::is_counted_on;
pub use error::{
    AppendRefused, CutRefused, DeletionRefused, FetchRefused, FollowRefused, LeaderRefusal, OffsetsRefused,
};
pub use fetcher::{FetchRound, Fetcher};
pub use inbox::FetchInbox;
pub use replica::{
    Accepted, Acks, AskAgain, Bootstrap, Breach, CutLoss, Deleted, Durability, Fetch, FetchPlan, Fetched,
    FollowerFetch, FollowerPosition, Following, FoundOffset, InSyncProposal, Isolation, LeadersMarks,
    Leadership, Member, OffsetPlan, OffsetQuery, ProposalAnswer, ReadReplica, Replica, Seen, Source,
    TierLeader, TierLookup, TierMarks, TierRead, ToldEnd, lag_look_interval_ms,
};
pub use session::{
    CacheLimits, Newcomer, Opened, PartitionFetch, PartitionOutcome, Session, SessionCache, SessionError,
    SessionRequest, SlotId, TopicNaming,
};
pub use throttle::{Allowance, Throttle, ThrottleFigures, ThrottleLimits, Throttled};
pub use waits::{Notice, ProduceOutcome, WatchId, Woken};
