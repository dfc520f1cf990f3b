//! What this node knows of the cluster: the image of the metadata log, handed to whoever asks, who acts on it, and how this
//! node presents itself.

mod cache;
mod change_log;
mod commit;
mod loader;
pub(crate) mod registration;

pub(crate) use cache::MetadataCache;
pub(crate) use commit::{Answer, ControllerError};
#[cfg(test)]
pub(crate) use loader::Listener;
pub(crate) use loader::{Listeners, Loader};
