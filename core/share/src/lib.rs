//! What a share group has of a partition at its leader (KIP-932): which records are free, who holds which until when,
//! and which are done with. And the sessions in which members ask.
//!
//! Nothing is read or written here. Who hosts a [`SharePartition`] brings it the outlines of the log's batches, carries
//! its writes to the share coordinator, and tells it the time.

mod acknowledge;
mod acquire;
mod partition;
mod runs;
mod session;
mod stored;
#[cfg(test)]
mod tests;

pub use acknowledge::{AcknowledgeError, Acknowledgement, Verdict};
pub use acquire::{AcquireMode, Acquired, Ask, Content, OVERSHOOT_MAX, Outline};
pub use partition::{Cause, DeadLetter, Figures, Rules, SharePartition, WriteId};
pub use session::{Member, PARTITIONS_OF_ONE_MAX, PartitionId, SessionError, SessionLimits, Sessions, Step};
pub use stored::{StateBatch, StoredState, Write};
