//! Journal, segments and crashes between them.

use std::path::{Path, PathBuf};
use std::time::Instant;

use model::{Offset, Uuid};
use node::checkpoints::{Checkpoint, Checkpointed};
use replication::Acks;
use storage::{Disk, RealDisk, SimDisk, SimFaults};

use super::super::fixture::Fixture;
use super::super::syncer::sync_now;
use super::*;
use crate::replicas::fixture::append_value;

/// A node with a journal, and partitions none of which is synced unless a test asks for it.
struct Journaling {
    fixture: Fixture,
    topic_id: Uuid,
}

impl Journaling {
    fn new() -> Journaling {
        Journaling::on(Arc::new(RealDisk), &[])
    }

    /// On another disk, and with settings of the topic.
    fn on(disk: Arc<dyn Disk>, settings: &[(&str, &str)]) -> Journaling {
        let mut fixture = Fixture::on(disk, &[]);
        // Where the room is looked at, whatever the disk.
        std::fs::create_dir_all(fixture.dir.path().join("data")).unwrap();
        let topic_id = fixture.topic("orders", 6, settings);
        let journaling = Journaling { fixture, topic_id };
        let is_made = || {
            let partitions = journaling.partitions();
            let dir = partitions[0].dir();
            let _ = dir.sync_by_journal(&partitions).unwrap();
            dir.journal.state.lock().journal.is_some()
        };
        while !is_made() {
            std::thread::yield_now();
        }
        journaling.partitions().iter().for_each(|it| it.never_sync());
        journaling
    }

    fn partitions(&self) -> Vec<Arc<HostedPartition>> {
        let partition = |index| self.fixture.replicas().partition("orders", index).unwrap();
        (0..6).map(partition).collect()
    }

    /// A record in each partition, durable in the journal.
    fn append_to_all(&self) {
        assert!(self.append_value_to_all(b"x").is_empty());
    }

    /// The same; yields those that the journal did not take.
    fn append_value_to_all(&self, value: &[u8]) -> Vec<Arc<HostedPartition>> {
        self.append_each([value; 6])
    }

    fn append_each(&self, values: [&[u8]; 6]) -> Vec<Arc<HostedPartition>> {
        let partitions = self.partitions();
        for (partition, value) in partitions.iter().zip(values) {
            append_value(partition, Acks::Leader, value).unwrap();
        }
        match self.dir().sync_by_journal(&partitions).unwrap() {
            Some(others) => others,
            None => panic!("there is a journal, and room in it"),
        }
    }

    fn dir(&self) -> Arc<HostedDir> {
        self.partitions()[0].dir().clone()
    }

    fn flushed(&self) -> Vec<Offset> {
        let flushed = |it: &Arc<HostedPartition>| it.with(|replica, _| replica.log().flushed_offset());
        self.partitions().iter().map(|it| flushed(it).unwrap()).collect()
    }

    fn ends(&self) -> Vec<(Offset, Offset)> {
        let ends = |it: &Arc<HostedPartition>| (it.bounds().unwrap().1, it.high_watermark().unwrap());
        self.partitions().iter().map(ends).collect()
    }

    fn segment(&self, partition: i32) -> PathBuf {
        let folder = self.fixture.dir.path().join(format!("data/orders-{partition}"));
        folder.join("00000000000000000000.log")
    }

    fn has_journal(&self) -> bool {
        storage::has_journal(&storage::RealDisk, &self.fixture.dir.path().join("data")).unwrap()
    }
}

#[test]
fn what_only_the_journal_has_comes_back_and_the_journal_goes() {
    let mut node = Journaling::new();
    node.append_to_all();
    node.append_to_all();
    assert_eq!(node.ends(), [(Offset(2), Offset(2)); 6]);
    assert!(node.partitions()[0].with(|replica, _| replica.log().flushed_offset()) < Some(Offset(2)));
    node.fixture.kill();
    // A power cut that took all that no sync had brought to the segments.
    (0..6).for_each(|it| std::fs::write(node.segment(it), b"").unwrap());
    assert!(node.has_journal());
    node.fixture.open().unwrap();
    assert_eq!(node.ends(), [(Offset(2), Offset(2)); 6]);
    assert!(!node.has_journal());
}

#[test]
fn a_new_journal_is_synced_in_parts_unless_the_directory_is_closing() {
    let disk = SimDisk::new(1);
    let node = Journaling::on(Arc::new(disk.clone()), &[]);
    node.fixture.replicas().upkeep.stop.call();
    let dir = node.dir();
    let syncs_of_creation = || {
        dir.drop_journal();
        Journal::remove(&disk, dir.log_dir().path()).unwrap();
        let before = disk.sync_count();
        assert!(dir.make_journal().unwrap().is_some());
        disk.sync_count() - before
    };
    let paced = syncs_of_creation();
    dir.stop_journal();
    let unpaced = syncs_of_creation();
    assert!(paced >= unpaced + 2 * BYTES / (256 << 10), "{paced}, {unpaced}");
}

#[test]
fn a_clean_stop_leaves_no_journal() {
    let mut node = Journaling::new();
    node.append_to_all();
    node.fixture.close();
    assert!(!node.has_journal());
    node.fixture.open().unwrap();
    assert_eq!(node.ends(), [(Offset(1), Offset(1)); 6]);
}

#[test]
fn what_a_partition_had_that_cannot_be_opened_is_kept_until_it_can() {
    let mut node = Journaling::new();
    node.append_to_all();
    node.fixture.kill();
    (0..6).for_each(|it| std::fs::write(node.segment(it), b"").unwrap());
    let metadata = node.segment(3).with_file_name("partition.metadata");
    let sound = std::fs::read(&metadata).unwrap();
    std::fs::write(&metadata, "version: 7\n").unwrap();
    node.fixture.open().unwrap();
    assert!(node.fixture.replicas().partition("orders", 3).is_none());
    assert!(node.has_journal());
    // Also across a clean stop.
    node.fixture.close();
    std::fs::write(&metadata, sound).unwrap();
    node.fixture.open().unwrap();
    assert_eq!(node.ends(), [(Offset(1), Offset(1)); 6]);
    assert!(!node.has_journal());
}

#[test]
fn a_journal_with_damage_is_replayed_as_far_as_it_goes_and_kept() {
    let mut node = Journaling::new();
    for _ in 0..3 {
        node.append_to_all();
    }
    node.fixture.kill();
    (0..6).for_each(|it| std::fs::write(node.segment(it), b"").unwrap());
    let data = node.fixture.dir.path().join("data");
    let journal = data.join("gracchus-journal-a");
    let mut bytes = std::fs::read(&journal).unwrap();
    // The first entry of the second round.
    bytes[2 * 4096 + 60] ^= 1;
    std::fs::write(&journal, &bytes).unwrap();
    node.fixture.open().unwrap();
    let whole = node.ends().iter().filter(|(end, _)| *end == Offset(3)).count();
    assert_eq!(whole, 0, "the round behind the damage does not fit without it");
    assert_eq!(
        std::fs::read(data.join("gracchus-journal-a.damaged")).unwrap(),
        bytes
    );
    assert!(!node.has_journal());
}

/// Kills a node that has a record in each partition, takes from the segments what no sync had brought there, and starts
/// it once something has happened to the journal. Yields the ends, and what the start says.
fn after_damage(happen: impl Fn(&Path)) -> (Journaling, Vec<i64>, String) {
    let mut node = Journaling::new();
    node.append_to_all();
    node.fixture.kill();
    (0..6).for_each(|it| std::fs::write(node.segment(it), b"").unwrap());
    happen(&node.fixture.dir.path().join("data"));
    node.fixture.open().unwrap();
    let ends = node.ends().iter().map(|(end, _)| end.0).collect();
    let said = node.fixture.replicas().repairs()[0].left.join("\n");
    assert!(!node.has_journal());
    (node, ends, said)
}

#[test]
fn a_journal_that_is_gone_or_overwritten_is_told_with_the_partitions_that_may_lack_records() {
    const HALVES: [&str; 2] = ["gracchus-journal-a", "gracchus-journal-b"];
    let blank = |data: &Path| {
        for half in HALVES {
            let length = std::fs::metadata(data.join(half)).unwrap().len();
            std::fs::write(data.join(half), vec![0; length as usize]).unwrap();
        }
    };
    let gone = |data: &Path| std::fs::remove_file(data.join(HALVES[0])).unwrap();
    let happenings = [
        (blank as fn(&Path), "gracchus-journal-a has a corrupt header"),
        (gone, "gracchus-journal-a is missing"),
    ];
    for (happen, what) in happenings {
        let (node, ends, said) = after_damage(happen);
        assert_eq!(ends, [0; 6]);
        assert!(
            said.contains(&format!("{what}; acknowledged records may be lost")),
            "{said}"
        );
        assert!(
            (0..6).all(|it| said.contains(&format!("orders-{it}: log end offset is 0;"))),
            "{said}"
        );
        let kept = node.fixture.dir.path().join("data/gracchus-journal-b.damaged");
        assert!(said.contains(".damaged") && kept.exists());
    }
}

#[test]
fn replicas_whose_whole_journal_was_deleted_are_reported_and_may_not_lead() {
    let (node, ends, said) = after_damage(|data| {
        for name in ["gracchus-journal", "gracchus-journal-a", "gracchus-journal-b"] {
            std::fs::remove_file(data.join(name)).unwrap();
        }
    });
    assert_eq!(ends, [0; 6]);
    let missing = "gracchus-journal is missing; acknowledged records may be lost";
    assert!(said.contains(missing) && !said.contains(".damaged"), "{said}");
    assert_eq!(node.fixture.replicas().repairs()[0].lacking.len(), 6);
}

#[test]
fn a_journal_without_its_first_page_brings_everything_back_and_is_told() {
    let (_node, ends, said) = after_damage(|data| {
        let half = std::fs::OpenOptions::new()
            .write(true)
            .open(data.join("gracchus-journal-a"));
        std::os::unix::fs::FileExt::write_all_at(&half.unwrap(), &[0; 4096], 0).unwrap();
    });
    assert_eq!(ends, [1; 6]);
    assert!(
        said.contains("no records were lost") && !said.contains("log end offset"),
        "{said}"
    );
}

#[test]
fn what_was_committed_and_is_not_there_keeps_the_journal() {
    let mut node = Journaling::new();
    node.append_to_all();
    node.dir().checkpoint(Checkpoint::HighWatermarks).unwrap();
    node.fixture.kill();
    (0..6).for_each(|it| std::fs::write(node.segment(it), b"").unwrap());
    let data = node.fixture.dir.path().join("data");
    // The one round there is, as if it had been cut.
    let half = std::fs::OpenOptions::new()
        .write(true)
        .open(data.join("gracchus-journal-a"));
    std::os::unix::fs::FileExt::write_all_at(&half.unwrap(), &[0; 4096], 4096).unwrap();
    node.fixture.open().unwrap();
    let said = node.fixture.replicas().repairs()[0].left.join("\n");
    assert!(
        said.contains("orders-5: log end offset is 0, below the high watermark 1"),
        "{said}"
    );
    assert!(data.join("gracchus-journal-a.damaged").exists());
}

/// Has a pipe or a folder take the place of a file.
fn replace_by(path: &Path, kind: rustix::fs::FileType) {
    std::fs::remove_file(path).unwrap();
    match kind {
        rustix::fs::FileType::Directory => std::fs::create_dir(path).unwrap(),
        kind => rustix::fs::mknodat(rustix::fs::CWD, path, kind, 0o600.into(), 0).unwrap(),
    }
}

#[test]
fn what_is_no_file_in_the_place_of_one_keeps_neither_the_node_nor_other_partitions_from_being_served() {
    use rustix::fs::FileType::{Directory, Fifo};
    let names = [
        "partition.metadata",
        "00000000000000000000.log",
        "00000000000000000000.index",
    ];
    for name in names {
        for kind in [Fifo, Directory] {
            let mut node = Journaling::new();
            node.append_to_all();
            node.fixture.kill();
            replace_by(&node.segment(0).with_file_name(name), kind);
            node.fixture.open().unwrap();
            let replicas = node.fixture.replicas();
            assert!(replicas.partition("orders", 0).is_none(), "{name}");
            assert_eq!(
                replicas.partition("orders", 1).unwrap().bounds().unwrap().1,
                Offset(1)
            );
            let said = replicas.repairs()[0].left.join("\n");
            assert!(said.contains("orders-0 is offline"), "{name}: {said}");
            // A folder counts as no segment at all.
            if kind == Fifo || !name.ends_with("log") {
                assert!(
                    said.contains(&format!("{name} is not a regular file")),
                    "{name}: {said}"
                );
            }
            assert!(node.has_journal(), "what it has of the partition is kept");
        }
    }
}

#[test]
fn what_is_no_file_in_the_place_of_a_journal_is_told_and_set_aside() {
    use rustix::fs::FileType::{Directory, Fifo};
    for (name, ends) in [
        ("gracchus-journal", 1),
        ("gracchus-journal-a", 0),
        ("gracchus-journal-b", 1),
    ] {
        for kind in [Fifo, Directory] {
            let (node, found, said) = after_damage(|data| replace_by(&data.join(name), kind));
            assert_eq!(found, [ends; 6], "{name}");
            assert!(said.contains(&format!("{name} is not a regular file")), "{said}");
            let data = node.fixture.dir.path().join("data");
            assert!(data.join(format!("{name}.damaged")).exists());
        }
    }
}

#[test]
fn a_partition_that_lost_its_id_is_not_made_anew_while_a_journal_or_a_checkpoint_knows_of_its_records() {
    for is_in_journal in [true, false] {
        let mut node = Journaling::new();
        node.append_to_all();
        node.dir().checkpoint(Checkpoint::HighWatermarks).unwrap();
        node.fixture.kill();
        let data = node.fixture.dir.path().join("data");
        (0..6).for_each(|it| std::fs::write(node.segment(it), b"").unwrap());
        let other = match is_in_journal {
            true => "replication-offset-checkpoint",
            false => "gracchus-journal-a",
        };
        std::fs::remove_file(data.join(other)).unwrap();
        let metadata = node.segment(3).with_file_name("partition.metadata");
        let sound = std::fs::read(&metadata).unwrap();
        std::fs::remove_file(&metadata).unwrap();
        node.fixture.open().unwrap();
        assert!(node.fixture.replicas().partition("orders", 3).is_none());
        let said = node.fixture.replicas().repairs()[0].left.join("\n");
        assert!(said.contains("partition.metadata is missing"), "{said}");
        if is_in_journal {
            node.fixture.kill();
            std::fs::write(&metadata, sound).unwrap();
            node.fixture.open().unwrap();
            assert_eq!(node.ends()[3], (Offset(1), Offset(1)));
        }
    }
}

#[test]
fn a_topic_that_is_named_like_the_journal_is_served_beside_it() {
    let mut node = Journaling::new();
    node.fixture.topic("gracchus-journal", 2, &[]);
    let journals = |node: &Journaling| {
        let replicas = node.fixture.replicas();
        let partition = |index| replicas.partition("gracchus-journal", index);
        [0, 1].map(|index| partition(index).unwrap().bounds().unwrap())
    };
    assert_eq!(journals(&node), [(Offset(0), Offset(0)); 2]);
    node.append_to_all();
    node.fixture.kill();
    node.fixture.open().unwrap();
    assert_eq!(journals(&node), [(Offset(0), Offset(0)); 2]);
    assert_eq!(node.ends(), [(Offset(1), Offset(1)); 6]);
    assert!(!node.dir().is_failed());
}

#[test]
fn a_folder_of_another_topic_does_not_hide_that_the_journal_has_more() {
    let mut node = Journaling::new();
    node.append_to_all();
    node.fixture.kill();
    let metadata = node.segment(3).with_file_name("partition.metadata");
    let other = format!("version: 0\ntopic_id: {}\n", Uuid([99; 16]));
    std::fs::write(metadata, other).unwrap();
    node.fixture.open().unwrap();
    assert_eq!(node.ends()[3], (Offset(0), Offset(0)));
    let said = node.fixture.replicas().repairs()[0].left.join("\n");
    let lost = "orders-3: records are lost: the journal has records for it, but its directory is missing";
    assert!(said.contains(lost), "{said}");
    let data = node.fixture.dir.path().join("data");
    assert!(data.join("gracchus-journal-a.damaged").exists());
}

#[test]
fn a_partition_without_its_folder_is_made_anew_and_the_journal_kept() {
    let mut node = Journaling::new();
    node.append_to_all();
    node.fixture.kill();
    let folder = node.segment(3);
    std::fs::remove_dir_all(folder.parent().unwrap()).unwrap();
    node.fixture.open().unwrap();
    assert_eq!(node.ends()[3], (Offset(0), Offset(0)));
    assert_eq!(node.ends()[2], (Offset(1), Offset(1)));
    assert!(
        node.fixture
            .dir
            .path()
            .join("data/gracchus-journal-a.damaged")
            .exists()
    );
}

#[test]
fn a_journal_that_is_full_waits_for_the_segments_and_goes_on() {
    let node = Journaling::new();
    // A round takes a page of the two files of 1 MiB: they are filled three times.
    for _ in 0..1_600 {
        node.append_to_all();
    }
    assert_eq!(node.ends(), [(Offset(1_600), Offset(1_600)); 6]);
    let flushed = node.partitions()[0].with(|replica, _| replica.log().flushed_offset());
    assert!(flushed > Some(Offset(500)), "{flushed:?}");
}

#[test]
fn what_a_deleted_partition_had_counts_no_more() {
    let mut node = Journaling::new();
    node.append_to_all();
    node.fixture.delete_topic(node.topic_id);
    node.fixture.kill();
    let disk = storage::RealDisk;
    let data = node.fixture.dir.path().join("data");
    let journal = storage::JournalContent::read(&disk, &data).unwrap();
    assert!(journal.is_empty());
}

/// Waits for a thread of the node to have done something.
fn wait_until(is_done: impl Fn() -> bool) {
    let patience = Instant::now() + Duration::from_secs(20);
    while !is_done() && Instant::now() < patience {
        std::thread::sleep(Duration::from_millis(2));
    }
    assert!(is_done(), "it was not done in 20 seconds");
}

#[test]
fn a_journal_is_made_only_where_there_is_room_for_it() {
    let disk = SimDisk::new(1);
    let mut fixture = Fixture::on(Arc::new(disk.clone()), &[]);
    fixture.topic("orders", 6, &[]);
    let partition = |index| fixture.replicas().partition("orders", index).unwrap();
    let partitions: Vec<_> = (0..6).map(partition).collect();
    let dir = partitions[0].dir();
    let data = fixture.dir.path().join("data");
    let ask = || matches!(dir.sync_by_journal(&partitions), Ok(None));
    // There is no file system to have room.
    assert!(!data.exists() && ask());
    wait_until(|| dir.journal.state.lock().was_refused());
    assert!(!storage::has_journal(&disk, &data).unwrap());
    assert!(
        ask() && !dir.journal.state.lock().count_round_without(6, steady_ms()),
        "it is not tried at once"
    );
    std::fs::create_dir_all(&data).unwrap();
    assert!(dir.has_room_for(1) && !dir.has_room_for(u64::MAX));
    dir.journal
        .state
        .lock()
        .created(None, steady_ms() - node::sync::RETRY_MS - 1);
    assert!(ask());
    wait_until(|| dir.journal.state.lock().journal.is_some());
    assert!(storage::has_journal(&disk, &data).unwrap());
}

#[test]
fn few_partitions_have_a_journal_once_they_are_synced_often() {
    let mut fixture = Fixture::new();
    fixture.topic("orders", 1, &[]);
    let partitions = [fixture.replicas().partition("orders", 0).unwrap()];
    let dir = partitions[0].dir();
    for _ in 0..LIMITS.frequent_rounds {
        assert!(!dir.journal.state.lock().count_round_without(1, steady_ms()));
    }
    wait_until(|| {
        let _ = dir.sync_by_journal(&partitions).unwrap();
        dir.journal.state.lock().journal.is_some()
    });
    partitions[0].never_sync();
    append_value(&partitions[0], Acks::Leader, b"x").unwrap();
    dir.sync_all(&partitions);
    assert_eq!(partitions[0].high_watermark(), Some(Offset(1)));
    let flushed = partitions[0].with(|replica, _| replica.log().flushed_offset());
    assert_eq!(flushed, Some(Offset(0)), "the segment follows when it has to");
}

#[test]
fn recovery_points_go_on_while_the_journal_is_in_use() {
    let node = Journaling::new();
    node.append_to_all();
    assert_eq!(node.flushed(), [Offset(0); 6]);
    node.dir().checkpoint_recovery_points().unwrap();
    wait_until(|| node.flushed() == [Offset(1); 6]);
    node.dir().checkpoint_recovery_points().unwrap();
    let written = node.dir().log_dir().checkpoints().unwrap().recovery_points;
    assert_eq!(written.values().copied().collect::<Vec<_>>(), [Offset(1); 6]);
    assert!(
        !node.dir().journal.state.lock().is_checkpointing(),
        "the journal takes small pieces again"
    );
}

#[test]
fn retention_goes_on_while_the_journal_is_in_use() {
    let settings = [("retention.ms", "1"), ("file.delete.delay.ms", "0")];
    let node = Journaling::on(Arc::new(RealDisk), &settings);
    node.append_to_all();
    // All of it goes, for a new segment: the old files wait until that is durable by its own file.
    wait_until(|| {
        node.dir().delete_old_segments(now_ms()).unwrap();
        let start = |it: &Arc<HostedPartition>| it.bounds().unwrap().0;
        node.partitions().iter().all(|it| start(it) == Offset(1))
    });
    wait_until(|| (0..6).all(|it| !node.segment(it).exists()));
    assert_eq!(node.ends(), [(Offset(1), Offset(1)); 6]);
}

#[test]
fn while_files_are_synced_the_journal_takes_larger_pieces_and_they_are_as_durable() {
    let mut node = Journaling::new();
    let large = [7; 2 * LIMITS.large_bytes as usize];
    let others = node.append_value_to_all(&large);
    assert_eq!(others.len(), 6, "they are synced by themselves");
    node.dir().sync_files(&others);
    drop(others);
    node.dir().journal.state.lock().activity = Activity::SyncingFiles;
    assert_eq!(node.append_value_to_all(&large).len(), 0);
    assert_eq!(
        node.append_value_to_all(&[7; LIMITS.huge_bytes as usize]).len(),
        6
    );
    node.dir().journal.state.lock().activity = Activity::Idle;
    assert_eq!(node.ends(), [(Offset(3), Offset(2)); 6]);
    assert_eq!(node.flushed(), [Offset(1); 6]);
    let length = std::fs::metadata(node.segment(0)).unwrap().len() / 4;
    node.fixture.kill();
    for partition in 0..6 {
        let segment = std::fs::OpenOptions::new()
            .write(true)
            .open(node.segment(partition));
        // What was synced is the first of batches whose sizes are as 1, 1 and 8.
        segment.unwrap().set_len(length).unwrap();
    }
    node.fixture.open().unwrap();
    assert_eq!(node.ends(), [(Offset(2), Offset(2)); 6]);
}

#[test]
fn what_the_journal_has_begins_no_checkpoint() {
    let node = Journaling::new();
    node.append_to_all();
    // As after an append that asks for a sync while the round that has it is under way.
    node.dir().sync_all(&node.partitions());
    assert!(!node.dir().journal.state.lock().is_checkpointing());
    assert_eq!(node.flushed(), [Offset(0); 6]);
}

#[test]
fn who_begins_a_checkpoint_does_not_wait_for_it_and_little_never_waits_with_much() {
    let node = Journaling::new();
    let (dir, much) = (node.dir(), [7; LIMITS.huge_bytes as usize - 1024]);
    // The checkpoint will come soon after another.
    let mut state = dir.journal.state.lock();
    state.begin_checkpoint(Vec::new(), steady_ms() + 3_600_000);
    state.activity = Activity::Idle;
    drop(state);
    // No file is synced until this goes.
    let turn = dir.syncing.lock();
    (0..BYTES / 4096).for_each(|_| node.append_to_all());
    assert!(
        !dir.journal.state.lock().is_checkpointing(),
        "the file is just full"
    );
    assert_eq!(
        node.append_each([b"x", &much, &much, &much, &much, &much]).len(),
        0
    );
    assert!(dir.journal.state.lock().is_checkpointing());
    // Of the other file, 1 MiB, 636 KiB are taken.
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let left = node.append_each([b"x", b"x", &much, &much, &much, &much]).len();
        let (_, watermarks): (Vec<_>, Vec<_>) = node.ends().into_iter().unzip();
        sender.send((left, watermarks)).unwrap();
    });
    let (left, watermarks) = receiver.recv_timeout(Duration::from_secs(20)).unwrap();
    drop(turn);
    let [little, much] = [258, 257].map(Offset);
    assert_eq!(
        (left, watermarks),
        (4, vec![little, little, much, much, much, much])
    );
}

#[test]
fn what_is_much_goes_by_its_files_while_a_checkpoint_writes_back() {
    let node = Journaling::new();
    let (dir, much) = (node.dir(), [7; 2 * LIMITS.large_bytes as usize]);
    // Nothing is written back, nor synced, until this goes.
    let turn = dir.syncing.lock();
    (0..=BYTES / 4096).for_each(|_| node.append_to_all());
    wait_until(|| dir.journal.state.lock().activity == Activity::WritingBack);
    assert_eq!(node.append_value_to_all(&much).len(), 6, "they go by their files");
    drop(turn);
    wait_until(|| node.flushed()[0] >= Offset(256));
    wait_until(|| dir.journal.state.lock().activity == Activity::Idle);
    assert!(!dir.is_failed());
}

#[test]
fn what_cannot_be_written_back_counts_as_a_sync_that_failed() {
    let disk = SimDisk::new(1);
    let node = Journaling::on(Arc::new(disk.clone()), &[]);
    node.append_to_all();
    assert_eq!(node.partitions()[0].unflushed().len(), 1);
    node.dir().write_back(&node.partitions());
    assert!(!node.dir().is_failed());
    assert_eq!(node.flushed(), [Offset(0); 6], "it is not durable by that");
    disk.set_faults(SimFaults {
        sync_errors: 1_000_000,
        ..SimFaults::default()
    });
    node.dir().journal.hurry.store(true, Ordering::Relaxed);
    node.dir().write_back(&node.partitions());
    assert!(!node.dir().is_failed(), "nothing is written while somebody waits");
    node.dir().journal.hurry.store(false, Ordering::Relaxed);
    node.dir().write_back(&node.partitions());
    assert!(node.dir().is_failed());
}

#[test]
fn the_end_that_somebody_asks_for_goes_through_the_journal_too() {
    let node = Journaling::new();
    let dir = node.dir();
    let turn = dir.syncing.lock();
    let partitions = node.partitions();
    append_value(&partitions[0], Acks::Leader, b"x").unwrap();
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        sync_now(&partitions);
        sender.send(node.ends()[0]).unwrap();
    });
    // While files are synced: it has none to sync, and does not wait for that.
    let ends = receiver.recv_timeout(Duration::from_secs(20)).unwrap();
    drop(turn);
    assert_eq!(ends, (Offset(1), Offset(1)));
}

#[test]
fn the_names_of_deleted_partitions_become_durable_though_the_journal_cannot_be_written() {
    for seed in 0..4 {
        let disk = SimDisk::new(seed);
        let mut node = Journaling::on(Arc::new(disk.clone()), &[]);
        node.append_to_all();
        disk.set_faults(SimFaults {
            write_errors: 1_000_000,
            ..SimFaults::default()
        });
        let dir = node.dir();
        node.fixture.delete_topic(node.topic_id);
        assert!(dir.is_failed());
        node.fixture.kill();
        disk.crash();
        disk.set_faults(SimFaults::default());
        let names = disk.list(&node.fixture.dir.path().join("data")).unwrap();
        let folders = names.iter().filter(|entry| entry.name.starts_with("orders-"));
        assert!(
            folders.clone().all(|entry| entry.name.ends_with("-delete")),
            "{names:?}"
        );
    }
}
