//! `preallocate`, on a real disk: only that has blocks.

use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;

use model::{Offset, TopicPartition, Uuid};

use super::support::{NOW, append, batch, small};
use crate::log::{Log, LogConfig, LogPlace};
use disk::{Disk as _, RealDisk};

const SEGMENT: u32 = 4 << 20;

#[test]
fn room_is_reserved_behind_the_end_of_the_active_segment_and_given_back() {
    let folder = tempfile::tempdir().unwrap();
    let has_room = |name: &str| folder.path().join(name).metadata().unwrap().blocks() * 512 >= SEGMENT.into();
    let probe = RealDisk.open_or_create(&folder.path().join("probe")).unwrap();
    // Not every file system does it.
    let can = probe.reserve(SEGMENT.into()).is_ok() && has_room("probe");
    let place = LogPlace {
        disk: Arc::new(RealDisk),
        dir: folder.path().join("t-0"),
        topic_partition: TopicPartition::new("t", 0),
    };
    let config = |preallocate| {
        Arc::new(LogConfig {
            preallocate,
            segment_bytes: SEGMENT,
            ..small()
        })
    };
    let [first, second] = [0, 2].map(|base| format!("t-0/{base:020}.log"));
    let mut log = Log::create(place, Uuid([7; 16]), config(false), NOW).unwrap();
    append(&mut log, &batch(&["one"]));
    assert!(!has_room(&first));
    log.set_config(config(true));
    append(&mut log, &batch(&["two"]));
    assert_eq!(has_room(&first), can);
    assert_eq!(RealDisk.len(&folder.path().join(&first)).unwrap(), log.size());
    log.roll_to(Offset(2), NOW).unwrap();
    append(&mut log, &batch(&["three"]));
    assert_eq!((has_room(&first), has_room(&second)), (false, can));
    log.set_config(config(false));
    log.close().unwrap();
    assert!(!has_room(&second));
}
