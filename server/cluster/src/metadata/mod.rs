//! What this node knows of the cluster: the image of the metadata log, handed to whoever asks, who acts on it, and how this
//! node presents itself. Kafka: `MetadataLoader` and `KRaftMetadataCache`.

mod cache;
mod change_log;
mod commit;
mod loader;
pub mod registration;

pub use cache::MetadataCache;
pub use change_log::timeline::{Event, EventKind};
pub(crate) use commit::Answer;
pub use commit::ControllerError;
#[cfg(test)]
pub(crate) use loader::Listener;
pub use loader::{Listeners, Loader};
