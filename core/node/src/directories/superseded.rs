//! Stale logs: the replica was created again in another directory while this one was offline. Kafka refuses to start with both.

use std::collections::BTreeSet;

use metadata::Image;
use metadata::image::DIRECTORY_LOST;
use model::{BrokerId, TopicPartition, Uuid};
use storage::{FolderKind, OpenError};

use super::assigned_dir;
use crate::PartitionKey;
use crate::kept::OpenedDir;

/// Adds to the partitions that are hosted `elsewhere` those of `opened` that the metadata assigns to another directory, if that
/// has a log too, or is offline while this one has been. A log that an operator has moved by hand is neither. `dirs` are the
/// online directories, and `is_one_away` says that `log.dirs` has others. A replica that the running broker has as `misplaced` in
/// this directory was last served here, whatever the metadata says.
///
/// The metadata also names a directory that has only a future log. So if that one may still return, and no other broker leads,
/// the log here may be the only one: this directory has to wait, with its journal, and that is the error.
pub fn superseded(
    opened: &OpenedDir,
    (dirs, is_one_away): (&[OpenedDir], bool),
    image: &Image,
    broker: BrokerId,
    mut elsewhere: BTreeSet<TopicPartition>,
    misplaced: &[(PartitionKey, Uuid)],
) -> Result<BTreeSet<TopicPartition>, OpenError> {
    let id = opened.directory_id;
    let registered = image.cluster.broker(broker).map(|broker| &broker.log_dirs);
    let was_away = opened.lives.broker_epoch.is_some()
        && registered.is_some_and(|dirs| !dirs.is_empty() && !dirs.contains(&id));
    // Opening the logs reports a directory that cannot be read.
    let folders = opened.log_dir.partition_folders().unwrap_or_default();
    for folder in folders.into_iter().filter(|it| it.kind == FolderKind::Live) {
        let name = folder.topic_partition;
        let topic = image.topics.by_name(&name.topic);
        let topic = topic.filter(|topic| !misplaced.contains(&((topic.id, name.partition), id)));
        let Some(known) = topic.and_then(|topic| topic.partition(name.partition)) else {
            continue;
        };
        let Some(other) = assigned_dir(known, broker).filter(|it| ![id, DIRECTORY_LOST].contains(it)) else {
            continue;
        };
        let there = dirs.iter().find(|dir| dir.directory_id == other);
        let is_there = there.and_then(|dir| {
            let path = dir.log_dir.partition_path(&name);
            dir.log_dir.disk().exists(&path).ok()
        });
        if !is_there.unwrap_or(was_away) || elsewhere.contains(&name) {
            continue;
        }
        if is_there.is_none() && is_one_away && known.leader.is_none_or(|leader| leader == broker) {
            return Err(OpenError::Content {
                path: folder.path.display().to_string(),
                what:
                    "cannot determine whether this is the partition's current log, because a newer one may \
                     be in an offline log directory; restore that directory, or remove it from log.dirs if \
                     it is permanently lost, and restart this broker"
                        .to_owned(),
            });
        }
        elsewhere.insert(name);
    }
    Ok(elsewhere)
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use metadata::Delta;
    use model::BrokerEpoch;
    use storage::{LogDir, SimDisk};
    use wire::internal::metadata_log::{PartitionRecord, RegisterBrokerRecord, TopicRecord};

    use super::*;

    // Found by the simulator: the log was set aside, its directory was then recorded, and the replica stayed offline.
    #[test]
    fn a_rebuilt_log_whose_directory_is_not_recorded_yet_survives_an_outage() {
        let [topic_id, lost, own, other] = [1, 2, 3, 4].map(|byte| Uuid([byte; 16]));
        let broker = RegisterBrokerRecord {
            broker_id: 1,
            log_dirs: vec![other],
            ..RegisterBrokerRecord::default()
        };
        let topic = TopicRecord {
            name: "t".into(),
            topic_id,
        };
        let partition = PartitionRecord {
            partition_id: 0,
            topic_id,
            replicas: vec![1, 2],
            directories: vec![lost, other],
            isr: vec![2],
            leader: 2,
            ..PartitionRecord::default()
        };
        let mut image = Image::default();
        for record in [broker.into(), topic.into(), partition.into()] {
            image.apply(&record, &mut Delta::default()).unwrap();
        }
        let log_dir = LogDir::open(Arc::new(SimDisk::new(0)), Path::new("/data")).unwrap();
        log_dir.disk().create_dir_all(Path::new("/data/t-0")).unwrap();
        log_dir.note_lives(Some(BrokerEpoch(0)), None).unwrap();
        let opened = OpenedDir {
            directory_id: own,
            last_shutdown: log_dir.take_last_shutdown().unwrap(),
            lives: log_dir.lives().unwrap(),
            log_dir: Arc::new(log_dir),
        };
        let count = |served_in| {
            let misplaced = [((topic_id, 0), served_in)];
            superseded(
                &opened,
                (&[], false),
                &image,
                BrokerId(1),
                BTreeSet::new(),
                &misplaced,
            )
            .unwrap()
            .len()
        };
        assert_eq!((count(own), count(other)), (0, 1));
    }
}
