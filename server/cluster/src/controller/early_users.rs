//! The SCRAM users that a node knows before it has heard what is committed.

use std::sync::Arc;

use metadata::image::ScramCredentials;
use metadata::{Delta, Image, LogPosition, MetadataRecord};
use quorum::{Bootstrap, OpenedMember};

/// The users of a node that has not heard yet what is committed. Controllers that log in to each other by SCRAM need them
/// to elect who could say so.
#[derive(Clone, Debug)]
pub struct EarlyUsers {
    scram: Arc<ScramCredentials>,
    /// The end of the log that they are from.
    until: LogPosition,
}

impl EarlyUsers {
    /// Those of the whole log on this node's disk; those that the format left, where the log has not begun.
    pub(crate) fn of(opened: &OpenedMember) -> EarlyUsers {
        let mut image = opened.logged.clone();
        // What is wrong with the format's records is told by the controller that is to begin with them.
        if image.features.metadata_version().is_none()
            && let Ok(Bootstrap::Records(records)) = opened.member.bootstrap()
        {
            let is_user = |record: &&MetadataRecord| matches!(record, MetadataRecord::UserScramCredential(_));
            for record in records.iter().filter(is_user) {
                // A credential contradicts nothing.
                let _ = image.apply(record, &mut Delta::default());
            }
        }
        EarlyUsers {
            scram: image.scram,
            until: image.position,
        }
    }

    /// These until an image has got as far, or has gone another way; then its own.
    pub fn or_of<'a>(&'a self, image: &'a Image) -> &'a ScramCredentials {
        let is_behind = image.position.offset < self.until.offset && image.position.epoch <= self.until.epoch;
        match is_behind || image.features.metadata_version().is_none() {
            true => &self.scram,
            false => &image.scram,
        }
    }
}
