//! The metadata of the cluster: the records of its log, the image they make, what changed between two images, and
//! snapshots.
//!
//! Nothing here decides: what may be written is the business of `controller`. Nothing here does I/O.

pub mod batch;
mod between;
mod delta;
pub mod image;
mod record;
mod replay;
pub mod snapshot;

pub use delta::{ConfigResource, Delta, TopicChange, TopicFate};
pub use image::{ApplyError, Image, LogPosition};
pub use record::{MetadataRecord, RecordError, RecordVersions};
pub use replay::Replay;
