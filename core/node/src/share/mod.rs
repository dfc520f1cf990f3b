//! A share partition at the leader of its log, and its requests to the share coordinator (`docs/design/share-groups.md`). Kafka:
//! `SharePartition` and `PersisterStateManager`.

mod leader;
mod persister;
mod stored;
mod trust;

use model::ErrorCode;

pub use leader::{Command, Context, Outcome, ShareLeader, Woken};
pub use persister::{StateRequests, failures};
pub use stored::epoch_starts;
pub use trust::SessionOrder;

/// An error as members and coordinators exchange it. The server's also has a message.
pub trait ApiError: Clone + From<ErrorCode> {
    /// Its code.
    fn code(&self) -> ErrorCode;
}

impl ApiError for ErrorCode {
    fn code(&self) -> ErrorCode {
        *self
    }
}
