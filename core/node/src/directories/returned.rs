//! The steps that take a returned log directory into use, once its logs are recovered. Kafka has no counterpart.

use std::io;

use metadata::Image;
use model::{BrokerEpoch, BrokerId, Uuid};
use storage::LogDir;

use super::Loss;
use crate::checkpoints::Checkpointed;
use crate::{PartitionKey, partition_in};

/// Records the losses for a restart, before the checkpoints that show them are overwritten.
pub fn note_losses(dir: &impl Checkpointed, losses: &[Loss]) -> io::Result<()> {
    if !losses.is_empty() {
        dir.dir()
            .note_lacking(&losses.iter().map(|loss| loss.key).collect::<Vec<_>>())?;
    }
    dir.checkpoint_recovered()
}

/// The controller knows of a directory's losses in this registration. Must succeed before a record in it is acknowledged.
pub fn begin_serving(dir: &LogDir, epoch: Option<BrokerEpoch>) -> io::Result<()> {
    dir.forget_lacking()?;
    dir.note_lives(epoch, None)
}

/// Whether a recovered log is served. If not, it is deleted: the metadata may have changed since it was opened.
pub fn is_adopted(
    image: &Image,
    broker: BrokerId,
    key: PartitionKey,
    is_served_elsewhere: impl FnOnce() -> bool,
) -> bool {
    partition_in(image, key).is_some_and(|it| it.replicas.contains(&broker)) && !is_served_elsewhere()
}

/// Whether an offline replica is created in the returned directory `id`, unless that has its log.
pub fn is_recreated(image: &Image, broker: BrokerId, key: PartitionKey, id: Uuid) -> bool {
    partition_in(image, key).and_then(|it| it.directory_of(broker)) == Some(id)
}
