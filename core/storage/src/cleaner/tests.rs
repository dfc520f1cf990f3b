//! What goes in, and what is left of it (rules 113 to 121).

mod growth;

use std::collections::BTreeMap;
use std::path::Path;

use model::{LeaderEpoch, ProducerEpoch, ProducerId};
use wire::records::{
    BatchBuilder, Codec, Compression, ControlRecordType, DecompressionLimit, EndTransactionMarker, Producer,
    batches,
};

use super::*;
use crate::log::tests::support::{NOW, create, files, reopen, sync, try_reopen};
use crate::log::{CleanupPolicy, FirstBatch, Log, LogConfig, Origin, Shutdown};
use disk::{Disk, SimDisk, SimFaults};

const EPOCH: LeaderEpoch = LeaderEpoch(3);
const DAY: i64 = 86_400_000;
const LIMITS: CleanerLimits = CleanerLimits {
    map_bytes: 1 << 20,
    load_factor: 0.9,
    read_bytes: 0,
};

/// `a=1` is a record, `b=` a tombstone, and `=1` has no key.
type Records = &'static [&'static str];

fn config() -> LogConfig {
    LogConfig {
        index_interval_bytes: 100,
        segment_index_bytes: 4096,
        retention_ms: None,
        cleanup: CleanupPolicy {
            delete: false,
            compact: true,
        },
        min_cleanable_dirty_ratio: 0.0,
        ..LogConfig::default()
    }
}

/// A log that is appended to, and cleaned now and then.
struct Topic {
    disk: SimDisk,
    log: Log,
    now_ms: i64,
    cleaned_upto: Option<Offset>,
}

impl Topic {
    fn new() -> Topic {
        Topic::with(config())
    }

    fn with(config: LogConfig) -> Topic {
        Topic::on(SimDisk::new(1), config)
    }

    fn on(disk: SimDisk, config: LogConfig) -> Topic {
        Topic {
            log: create(&disk, config),
            disk,
            now_ms: NOW,
            cleaned_upto: None,
        }
    }

    fn append(&mut self, batch: &Bytes, origin: Origin) -> &mut Topic {
        self.log
            .append_as_leader(batch, origin, EPOCH, self.now_ms)
            .unwrap();
        self
    }

    fn build(&self, mut builder: BatchBuilder, records: Records) -> Bytes {
        for record in records {
            let (key, value) = record.split_once('=').unwrap();
            let part = |text: &'static str| Some(text.as_bytes()).filter(|text| !text.is_empty());
            builder.append(self.now_ms, part(key), part(value), &[]).unwrap();
        }
        builder.build().unwrap()
    }

    /// Appends a batch, whatever clients may.
    fn add(&mut self, records: Records) -> &mut Topic {
        let batch = self.build(BatchBuilder::new(), records);
        self.append(&batch, Origin::Coordinator)
    }

    fn add_of(&mut self, producer: (i64, i32), is_transactional: bool, records: Records) -> &mut Topic {
        let mut builder = BatchBuilder::new().with_producer(Producer {
            id: ProducerId(producer.0),
            epoch: ProducerEpoch(0),
            base_sequence: producer.1,
        });
        if is_transactional {
            builder = builder.transactional();
        }
        let batch = self.build(builder, records);
        self.append(&batch, Origin::Client)
    }

    fn end(&mut self, producer: i64, kind: ControlRecordType) -> &mut Topic {
        let marker = EndTransactionMarker {
            kind,
            coordinator_epoch: 0,
        };
        let builder =
            BatchBuilder::end_transaction(marker, ProducerId(producer), ProducerEpoch(0), self.now_ms);
        self.append(&builder.unwrap().build().unwrap(), Origin::Coordinator)
    }

    /// Begins another segment.
    fn roll(&mut self) -> &mut Topic {
        self.log.roll_to(self.log.log_end_offset(), self.now_ms).unwrap();
        self
    }

    fn look(&self) -> (LogToClean, Dirt) {
        let stable = self.log.last_stable_offset(self.log.log_end_offset());
        let log = self.log.to_clean(stable).unwrap();
        let dirt = log.look(self.cleaned_upto, self.now_ms).unwrap();
        (log, dirt)
    }

    fn begin(&mut self, limits: CleanerLimits) -> Cleaning {
        sync(&mut self.log);
        let (log, dirt) = self.look();
        Cleaning::begin(log, dirt, limits, [1, 2], self.now_ms).unwrap()
    }

    fn run(&mut self, mut cleaning: Cleaning) -> Result<Cleaned, CleanError> {
        loop {
            match cleaning.step() {
                Ok(CleanProgress::Moved(_)) => {}
                Ok(CleanProgress::Exchanged) => self.log.take_cleaned(),
                Ok(CleanProgress::Done(cleaned)) => {
                    self.cleaned_upto = Some(cleaned.upto);
                    return Ok(cleaned);
                }
                Err(error) => {
                    cleaning.give_up().unwrap();
                    return Err(error);
                }
            }
        }
    }

    fn clean(&mut self) -> &mut Topic {
        let cleaning = self.begin(LIMITS);
        self.run(cleaning).unwrap();
        self
    }

    /// What is in the log: `FIRST..LAST` and the records of each batch, with what is special about it.
    fn content(&self) -> Vec<String> {
        batches_of(&self.log).iter().map(told).collect()
    }

    /// What readers of committed records take for the state of each key.
    fn state(&self) -> BTreeMap<Bytes, (i64, Option<Bytes>)> {
        let aborted = self
            .log
            .aborted_transactions(Offset(0), self.log.log_end_offset())
            .unwrap();
        let mut state = BTreeMap::new();
        for batch in batches_of(&self.log) {
            let header = batch.header();
            let is_aborted = aborted.iter().any(|it| {
                let range = it.first_offset..it.last_offset;
                it.producer_id == header.producer_id && range.contains(&header.base_offset)
            });
            if header.attributes.is_control() || is_aborted {
                continue;
            }
            for record in batch
                .records(DecompressionLimit::default())
                .unwrap()
                .map(Result::unwrap)
            {
                state.extend(record.key.map(|key| (key, (record.offset.0, record.value))));
            }
        }
        state
    }

    fn segments(&self) -> Vec<i64> {
        let names = files(&self.disk);
        names
            .iter()
            .filter_map(|name| name.strip_suffix(".log")?.parse().ok())
            .collect()
    }

    /// Whether each entry of the offset indexes points to the batch that it names, but for the segment that is appended to.
    fn has_sound_indexes(&self) -> bool {
        let segments = self.segments();
        let is_sound = |base: &i64| {
            let read = |kind| self.disk.read(&path(&format!("{base:020}.{kind}"))).unwrap();
            let mut position = 0;
            let places: BTreeMap<u64, i64> = wire::records::entries(&read("log").into())
                .map(|entry| {
                    let entry = entry.unwrap();
                    position += entry.bytes().len() as u64;
                    (position - entry.bytes().len() as u64, entry.last_offset().0)
                })
                .collect();
            read("index").chunks(8).all(|entry| {
                let (offset, position) = entry.split_at(4);
                let number = |bytes: &[u8]| u32::from_be_bytes(bytes.try_into().unwrap());
                places.get(&number(position).into()) == Some(&(base + i64::from(number(offset))))
            })
        };
        segments.iter().take(segments.len() - 1).all(is_sound)
    }

    /// Loses the process, and what it knew of producers with it.
    fn recover(&mut self) -> &mut Topic {
        for name in files(&self.disk).iter().filter(|name| name.ends_with("snapshot")) {
            self.disk.remove_file(&path(name)).unwrap();
        }
        self.disk.restart();
        let plain = LogConfig {
            cleanup: CleanupPolicy {
                delete: true,
                compact: false,
            },
            ..config()
        };
        let (log, report) = reopen(&self.disk, plain, Shutdown::Unclean, 0);
        assert_eq!((report.truncated_bytes, report.first_fault), (0, None));
        self.log = log;
        self.log.set_config(Arc::new(config()));
        self
    }
}

fn path(name: &str) -> std::path::PathBuf {
    Path::new("/data/t-0").join(name)
}

fn batches_of(log: &Log) -> Vec<wire::records::Batch> {
    let mut next = log.log_start_offset();
    let mut found = Vec::new();
    while next < log.log_end_offset() {
        let read = log.read(next, 1 << 20, log.log_end_offset(), FirstBatch::Whole);
        let bytes = read.unwrap().records.to_bytes().unwrap();
        assert!(!bytes.is_empty(), "nothing from {next} on");
        for batch in batches(&bytes).map(Result::unwrap) {
            batch.verify_crc().unwrap();
            next = batch.header().next_offset();
            found.push(batch);
        }
    }
    found
}

fn told(batch: &wire::records::Batch) -> String {
    let header = batch.header();
    let mut told = format!("{}..{}", header.base_offset, header.last_offset());
    let text = |bytes: Option<Bytes>| String::from_utf8(bytes.unwrap_or_default().to_vec()).unwrap();
    if header.attributes.is_control() {
        told += " marker";
    } else {
        for record in batch.records(DecompressionLimit::default()).unwrap() {
            let record = record.unwrap();
            told += &format!(" {}:{}={}", record.offset, text(record.key), text(record.value));
        }
    }
    if header.record_count == 0 {
        told += " empty";
    }
    if let Some(horizon) = header.delete_horizon_ms() {
        told += &format!(" until {}", horizon - NOW);
    }
    told
}

#[test]
fn rules_114_and_115_the_newest_record_of_each_key_stays_where_it_was() {
    let mut topic = Topic::new();
    topic
        .add(&["a=1", "b=1", "c=1"])
        .add(&["a=2", "=x"])
        .roll()
        .add(&["b=2"])
        .add(&["d=1"])
        .roll()
        .add(&["c=2"]);
    topic.clean();
    // The newest `c` is in the segment that is appended to, which no cleaning looks at.
    let left = [
        "0..2 2:c=1",
        "3..4 3:a=2",
        "5..5 5:b=2",
        "6..6 6:d=1",
        "7..7 7:c=2",
    ];
    assert_eq!(topic.content(), left);
    assert_eq!(topic.segments(), [0, 7], "what is left of two segments is in one");
    topic.roll().clean();
    let left = ["3..4 3:a=2", "5..5 5:b=2", "6..6 6:d=1", "7..7 7:c=2"];
    assert_eq!(topic.content(), left);
    assert_eq!(
        topic.recover().content(),
        left,
        "whatever the policy of the topic is by now"
    );
}

#[test]
fn rule_113_nothing_that_is_not_decided_is_touched() {
    let mut topic = Topic::new();
    topic.add(&["a=1"]).roll().add(&["a=2"]).roll();
    topic.add_of((7, 0), true, &["a=3"]).roll().add(&["a=4"]).roll();
    assert_eq!(
        topic.look().1.upto,
        Offset(2),
        "from there on a transaction is open"
    );
    topic.clean();
    assert_eq!(topic.content(), ["1..1 1:a=2", "2..2 2:a=3", "3..3 3:a=4"]);
    topic.end(7, ControlRecordType::Commit).roll();
    assert_eq!(topic.look().1.upto, Offset(5));
}

#[test]
fn rule_113_what_the_segments_may_lack_is_synced_before() {
    let mut topic = Topic::new();
    topic.add(&["a=1"]).roll().add(&["a=2"]).roll();
    let (log, dirt) = topic.look();
    assert!(log.needs_sync(&dirt));
    assert!(Cleaning::begin(log, dirt, LIMITS, [1, 2], NOW).is_none());
}

#[test]
fn a_log_is_cleaned_when_enough_of_it_is_new_or_some_of_it_has_waited_long() {
    let mut topic = Topic::with(LogConfig {
        min_cleanable_dirty_ratio: 0.5,
        min_compaction_lag_ms: 1000,
        max_compaction_lag_ms: DAY,
        ..config()
    });
    let is_worth = |topic: &Topic| {
        let (log, dirt) = topic.look();
        log.is_worth_cleaning(&dirt)
    };
    topic
        .add(&["a=1"])
        .add(&["a=2"])
        .add(&["b=1"])
        .add(&["c=1"])
        .roll();
    assert!(!is_worth(&topic), "it may have to stay a little");
    topic.now_ms += 1001;
    assert!(is_worth(&topic));
    topic.clean();
    topic.add(&["b=2"]).roll();
    topic.now_ms += 1001;
    let dirt = topic.look().1;
    assert_eq!((dirt.first_offset, dirt.upto), (Offset(4), Offset(5)));
    assert!((0.2..0.3).contains(&dirt.ratio), "{dirt:?}");
    assert!(!is_worth(&topic));
    topic.now_ms += DAY;
    assert!(is_worth(&topic), "it has waited for too long");
    topic.clean();
    assert!(!is_worth(&topic), "nothing is new");
    assert_eq!(topic.look().1.bytes, 0);
}

#[test]
fn a_checkpoint_outside_of_the_log_says_nothing_of_it() {
    let mut topic = Topic::new();
    topic.add(&["a=1"]).add(&["a=2"]).roll();
    topic.cleaned_upto = Some(Offset(99));
    assert_eq!(topic.look().1.first_offset, Offset(0));
    topic.log.set_log_start_offset(Offset(1));
    topic.cleaned_upto = Some(Offset(0));
    assert_eq!(topic.look().1.first_offset, Offset(1));
}

#[test]
fn rule_116_a_tombstone_stays_for_its_time_once_what_it_deletes_is_gone() {
    let mut topic = Topic::new();
    topic.add(&["a=1", "b=1"]).add(&["a=", "c=1"]).roll().clean();
    let tombstone = format!("2..3 2:a= 3:c=1 until {DAY}");
    let noted = ["0..1 1:b=1", &tombstone];
    assert_eq!(topic.content(), noted);
    topic.now_ms += DAY - 1;
    topic.add(&["x=1"]).roll().clean();
    assert_eq!(topic.content()[..2], noted);
    topic.now_ms += 1;
    topic.add(&["x=2"]).roll().clean();
    assert_eq!(
        topic.content(),
        ["0..1 1:b=1", &format!("2..3 3:c=1 until {DAY}"), "5..5 5:x=2"]
    );
}

#[test]
fn rules_117_and_119_aborted_records_go_at_once_and_their_marker_when_nobody_can_miss_it() {
    let mut topic = Topic::new();
    topic.add(&["a=1"]).add_of((7, 0), true, &["a=2"]);
    topic.end(7, ControlRecordType::Abort).roll();
    // The producer goes on, or its last batch would stay.
    topic.add_of((7, 1), false, &["z=1"]).roll().clean();
    assert_eq!(topic.content(), ["0..0 0:a=1", "2..2 marker", "3..3 3:z=1"]);
    let aborted = |topic: &Topic| {
        let found = topic.log.aborted_transactions(Offset(0), Offset(99)).unwrap();
        found
            .iter()
            .map(|it| (it.first_offset.0, it.last_offset.0))
            .collect::<Vec<_>>()
    };
    assert_eq!(aborted(&topic), [(1, 2)]);
    topic.add(&["x=1"]).roll().clean();
    assert_eq!(topic.content()[1], format!("2..2 marker until {DAY}"));
    assert!(aborted(&topic).is_empty(), "there is nothing to be left out");
    topic.now_ms += DAY;
    topic.add(&["x=2"]).roll().clean();
    assert_eq!(topic.content(), ["0..0 0:a=1", "3..3 3:z=1", "5..5 5:x=2"]);
}

#[test]
fn rule_117_the_marker_of_a_commit_stays_as_long_as_anything_of_its_transaction() {
    let mut topic = Topic::new();
    topic.add_of((7, 0), true, &["a=1", "b=1"]);
    topic.end(7, ControlRecordType::Commit).roll();
    topic.add_of((7, 2), false, &["a=2"]).roll();
    for _ in 0..3 {
        topic.now_ms += 2 * DAY;
        topic.add(&["x=1"]).roll().clean();
        assert_eq!(topic.content()[..2], ["0..1 1:b=1", "2..2 marker"]);
    }
    topic.add(&["b=2"]).roll().clean();
    topic.add(&["x=1"]).roll().clean();
    topic.now_ms += DAY;
    topic.add(&["x=1"]).roll().clean();
    assert_eq!(topic.content()[0], "3..3 3:a=2");
}

#[test]
fn rule_118_what_a_producer_did_last_is_known_though_its_records_are_superseded() {
    let mut topic = Topic::new();
    topic.add_of((7, 0), false, &["a=1"]);
    topic.add_of((7, 1), false, &["a=2", "b=1"]);
    topic.add(&["a=3", "b=2"]).roll().clean();
    assert_eq!(topic.content(), ["1..2 empty", "3..4 3:a=3 4:b=2"]);
    topic.recover();
    assert_eq!(topic.log.active_producers()[0].last_sequence, 2);
    topic.add_of((7, 3), false, &["a=4"]);
}

// Found by the simulator: after a power failure the producer got OUT_OF_ORDER_SEQUENCE_NUMBER for its next batch.
#[test]
fn rule_118_a_producers_last_committed_batch_stays_while_its_later_ones_can_be_lost() {
    // With six, the log remembers no committed batch.
    for uncommitted in [1, 6] {
        let mut topic = Topic::new();
        topic
            .add_of((7, 0), false, &["a=1"])
            .add_of((7, 1), false, &["a=2"]);
        topic.add(&["a=3"]).roll();
        for sequence in 2..2 + uncommitted {
            topic.add_of((7, sequence), false, &["b=1"]);
        }
        sync(&mut topic.log);
        let log = topic.log.to_clean(Offset(3)).unwrap();
        let dirt = log.look(None, NOW).unwrap();
        topic
            .run(Cleaning::begin(log, dirt, LIMITS, [1, 2], NOW).unwrap())
            .unwrap();
        assert_eq!(topic.content()[..2], ["1..1 empty", "2..2 2:a=3"]);
        assert_eq!(
            topic.roll().clean().content()[0],
            "2..2 2:a=3",
            "they are committed now"
        );
    }
}

#[test]
fn rule_118_a_log_ends_where_it_did_though_its_last_records_are_superseded() {
    let mut topic = Topic::new();
    topic
        .add(&["a=1"])
        .roll()
        .add(&["=x"])
        .add(&["=y"])
        .roll()
        .clean();
    assert_eq!(topic.content(), ["0..0 0:a=1", "2..2 empty"]);
    assert_eq!(topic.recover().log.log_end_offset(), Offset(3));
    // Nobody needs it any more once something follows.
    topic.add(&["b=1"]).roll().clean();
    assert_eq!(topic.content(), ["0..0 0:a=1", "3..3 3:b=1"]);
}

#[test]
fn what_does_not_fit_into_memory_is_compacted_the_next_time() {
    let mut topic = Topic::new();
    topic
        .add(&["a=1", "b=1", "c=1", "d=1"])
        .add(&["a=2", "b=2", "c=2", "d=2"])
        .roll();
    let small = CleanerLimits {
        map_bytes: 24 * 3,
        load_factor: 0.9,
        ..LIMITS
    };
    let mut reached = Vec::new();
    for _ in 0..5 {
        let cleaning = topic.begin(small);
        reached.push(topic.run(cleaning).unwrap().upto.0);
    }
    assert_eq!(reached, [2, 4, 6, 8, 8]);
    assert_eq!(topic.content(), ["4..7 4:a=2 5:b=2 6:c=2 7:d=2"]);
}

#[test]
fn a_batch_keeps_its_codec_and_its_bytes_where_nothing_is_left_out() {
    const BATCHES: [Records; 3] = [&["a=1", "b=1"], &["c=1", "d=1"], &["a=2"]];
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let mut topic = Topic::new();
        for records in BATCHES {
            let builder = BatchBuilder::new().with_compression(Compression::of(codec));
            let batch = topic.build(builder, records);
            topic.append(&batch, Origin::Client);
        }
        let before = batches_of(&topic.log);
        topic.roll().clean();
        assert_eq!(topic.content(), ["0..1 1:b=1", "2..3 2:c=1 3:d=1", "4..4 4:a=2"]);
        let after = batches_of(&topic.log);
        assert_eq!(after[0].header().attributes.codec(), Ok(codec));
        assert_eq!(after[1].bytes(), before[1].bytes());
    }
}

#[test]
fn a_log_in_which_nothing_is_superseded_stays_as_it_is() {
    let mut topic = Topic::new();
    topic.add(&["a=1", "b=1"]).roll();
    let cleaning = topic.begin(LIMITS);
    let syncs = topic.disk.sync_count();
    let cleaned = topic.run(cleaning).unwrap();
    assert_eq!(cleaned.upto, Offset(2));
    assert_eq!(cleaned.bytes_before, cleaned.bytes_after);
    assert!(topic.disk.sync_count() - syncs <= 1, "no segment took its place");
    assert!(files(&topic.disk).iter().all(|name| !name.ends_with("cleaned")));
}

#[test]
fn who_reads_a_segment_goes_on_with_it_when_another_has_its_place() {
    let mut topic = Topic::new();
    for _ in 0..40 {
        topic.add(&["a=1", "b=1"]);
    }
    topic.roll().add(&["b=2"]).roll();
    let before = topic.log.reader();
    topic.clean();
    assert_eq!(topic.content(), ["78..79 78:a=1", "80..80 80:b=2"]);
    for offset in [0, 1, 40, 79, 80] {
        let read = before
            .read(Offset(offset), 1, Offset(81), FirstBatch::Whole)
            .unwrap();
        let bytes = read.records.to_bytes().unwrap();
        let batch = batches(&bytes).next().unwrap().unwrap();
        assert_eq!(batch.header().base_offset.0, offset / 2 * 2);
    }
    assert_eq!(
        before.offset_by_timestamp(NOW).unwrap().unwrap().offset,
        Offset(0)
    );
}

#[test]
fn rule_121_damage_is_told_and_stays_where_it_is() {
    let mut topic = Topic::new();
    topic.add(&["a=1"]).add(&["a=2"]).roll().add(&["b=1"]).roll();
    sync(&mut topic.log);
    let name = "00000000000000000000.log";
    topic.disk.flip_bit(&path(name), 65, 2).unwrap();
    let before = topic.disk.read(&path(name)).unwrap();
    let cleaning = topic.begin(LIMITS);
    let error = topic.run(cleaning).unwrap_err();
    assert!(
        error
            .to_string()
            .starts_with("the log is corrupt in segment 0 at byte 0"),
        "{error}"
    );
    assert_eq!(topic.disk.read(&path(name)).unwrap(), before);
    assert_eq!(topic.segments(), [0, 2, 3]);
    assert!(files(&topic.disk).iter().all(|name| !name.ends_with("cleaned")));
}

fn restart_after(topic: &mut Topic, change: &dyn Fn(&SimDisk)) {
    let (other, end) = (create(&SimDisk::new(2), config()), topic.log.log_end_offset());
    std::mem::replace(&mut topic.log, other).close().unwrap();
    change(&topic.disk);
    topic.log = reopen(&topic.disk, config(), Shutdown::Clean, end.0).0;
}

#[test]
fn rule_121_aborted_records_that_their_index_has_lost_supersede_nothing() {
    let mut topic = Topic::new();
    // Of an empty transaction no index knows.
    topic.add(&["a=1"]).end(8, ControlRecordType::Abort).roll();
    topic.add_of((7, 0), true, &["a=2"]);
    topic.end(7, ControlRecordType::Abort).roll();
    sync(&mut topic.log);
    let index = path("00000000000000000002.txnindex");
    restart_after(&mut topic, &|disk| disk.remove_file(&index).unwrap());
    let cleaning = topic.begin(LIMITS);
    let told = topic.run(cleaning).unwrap_err().to_string();
    assert!(
        told.ends_with("offset 3 is missing from 00000000000000000002.txnindex"),
        "{told}"
    );
    assert_eq!(topic.content()[0], "0..0 0:a=1");
    // The way out that the operator is told.
    restart_after(&mut topic, &|disk| drop(disk.write(&index, b"x").unwrap()));
    assert_eq!(topic.clean().content()[0], "0..0 0:a=1");
}

#[test]
fn rule_121_aborted_records_supersede_nothing_though_their_marker_lies_beyond_what_is_compacted() {
    // Either the marker's segment is too young, or memory holds one key and no more.
    for (lag_ms, map_bytes) in [(DAY, LIMITS.map_bytes), (0, 0)] {
        let mut topic = Topic::new();
        topic
            .add(&["a=1"])
            .add_of((7, 0), true, &["a=2"])
            .add(&["b=1"])
            .roll();
        topic.now_ms += 2 * DAY;
        topic.add(&["c=1"]).roll().end(7, ControlRecordType::Abort).roll();
        sync(&mut topic.log);
        let index = path("00000000000000000004.txnindex");
        restart_after(&mut topic, &|disk| disk.remove_file(&index).unwrap());
        sync(&mut topic.log);
        let (mut log, _) = topic.look();
        Arc::make_mut(&mut log.config).min_compaction_lag_ms = lag_ms;
        let dirt = log.look(None, topic.now_ms).unwrap();
        let limits = CleanerLimits { map_bytes, ..LIMITS };
        let cleaning = Cleaning::begin(log, dirt, limits, [1, 2], topic.now_ms).unwrap();
        let told = topic.run(cleaning).unwrap_err().to_string();
        assert!(
            told.ends_with("offset 4 is missing from 00000000000000000004.txnindex"),
            "{told}"
        );
        assert_eq!(topic.content()[0], "0..0 0:a=1");
    }
}

#[test]
fn whoever_changes_the_segments_otherwise_ends_a_cleaning() {
    let changes: [fn(&mut Topic); 3] = [
        |topic| topic.log.truncate_to(Offset(5), NOW).unwrap(),
        |topic| {
            topic.log.set_log_start_offset(Offset(4));
            assert!(topic.log.delete_old_segments(NOW, Offset(6)).unwrap() > 0);
        },
        |topic| {
            let other = create(&SimDisk::new(2), config());
            std::mem::replace(&mut topic.log, other).close().unwrap();
        },
    ];
    for change in changes {
        for steps in 0..16 {
            let mut topic = Topic::new();
            topic
                .add(&["a=1", "b=1"])
                .roll()
                .add(&["a=2"])
                .add(&["c=1"])
                .roll();
            topic.add(&["b=2"]).add(&["d=1"]);
            let mut cleaning = topic.begin(LIMITS);
            for _ in 0..steps {
                if cleaning.step().unwrap() == CleanProgress::Exchanged {
                    break;
                }
            }
            change(&mut topic);
            assert!(matches!(cleaning.step(), Err(CleanError::Overtaken)), "{steps}");
            cleaning.give_up().unwrap();
            topic.disk.restart();
            let (log, report) = reopen(&topic.disk, config(), Shutdown::Unclean, 0);
            assert_eq!(report.first_fault, None, "{steps}");
            assert!(log.log_end_offset() >= Offset(5));
        }
    }
}

#[test]
fn want_of_room_or_of_descriptors_costs_nothing_but_time() {
    for seed in 0..200 {
        let mut topic = Topic::new();
        topic
            .add(&["a=1", "b=1"])
            .roll()
            .add(&["a=2"])
            .add(&["c=1"])
            .roll();
        let mut cleaning = topic.begin(LIMITS);
        let capacity = if seed % 2 == 0 {
            topic.disk.used() + 100
        } else {
            u64::MAX
        };
        topic.disk.set_faults(SimFaults {
            open_errors: 100_000,
            capacity,
            ..SimFaults::default()
        });
        // So that each run meets others.
        for _ in 0..seed {
            let _ = topic.disk.open(&path("none"));
        }
        loop {
            match cleaning.step() {
                Ok(CleanProgress::Moved(_)) => {}
                Ok(CleanProgress::Exchanged) => topic.log.take_cleaned(),
                Ok(CleanProgress::Done(_)) => break,
                Err(_) if cleaning.is_exchanging() => {}
                Err(_) => break,
            }
        }
        let _ = cleaning.give_up();
        topic.disk.set_faults(SimFaults::default());
        let content = topic.content();
        let whole = ["0..1 0:a=1 1:b=1", "2..2 2:a=2", "3..3 3:c=1"];
        assert!(
            content == whole || content == ["0..1 1:b=1", "2..2 2:a=2", "3..3 3:c=1"],
            "{content:?}"
        );
        topic.clean();
        assert_eq!(topic.content(), ["0..1 1:b=1", "2..2 2:a=2", "3..3 3:c=1"]);
        assert_eq!(topic.recover().content().len(), 3);
    }
}

/// Cuts the power at each step of a cleaning of what `fill` appends: the state of each key has to stay.
fn cut_power_everywhere(seeds: u64, config: impl Fn() -> LogConfig, fill: impl Fn(&mut Topic)) {
    for seed in 0..seeds {
        let is_everywhere_cut = (0..).any(|calls| {
            let mut topic = Topic::on(SimDisk::new(seed), config());
            fill(&mut topic);
            let mut cleaning = topic.begin(LIMITS);
            let (state, end) = (topic.state(), topic.log.log_end_offset());
            topic.disk.cut_power_after(calls);
            let is_done = loop {
                match cleaning.step() {
                    Ok(CleanProgress::Moved(_)) => {}
                    Ok(CleanProgress::Exchanged) => topic.log.take_cleaned(),
                    Ok(CleanProgress::Done(_)) => break true,
                    Err(_) => break false,
                }
            };
            topic.disk.crash();
            let recovery_point = if seed % 2 == 0 { 0 } else { end.0 };
            if seed % 3 == 0 {
                // It goes once more while the log is opened.
                topic.disk.cut_power_after(calls % 10);
                let _ = try_reopen(&topic.disk, config(), Shutdown::Unclean, recovery_point);
                topic.disk.crash();
            }
            let (log, report) = reopen(&topic.disk, config(), Shutdown::Unclean, recovery_point);
            assert_eq!(
                (report.truncated_bytes, report.first_fault),
                (0, None),
                "{seed} {calls}"
            );
            topic.log = log;
            assert!(topic.has_sound_indexes(), "{seed} {calls}");
            let is_left_over = |name: &String| name.ends_with("swap") || name.ends_with("cleaned");
            assert!(!files(&topic.disk).iter().any(is_left_over), "{seed} {calls}");
            assert_eq!(
                (topic.state(), topic.log.log_end_offset()),
                (state.clone(), end),
                "{seed} {calls}"
            );
            assert_eq!(topic.clean().state(), state, "{seed} {calls}");
            is_done
        });
        assert!(is_everywhere_cut);
    }
}

#[test]
fn rule_120_wherever_the_power_goes_the_state_of_each_key_is_the_same() {
    let small = || LogConfig {
        segment_bytes: 500,
        ..config()
    };
    cut_power_everywhere(6, small, |topic| {
        topic.add(&["a=1", "b=1"]).add_of((7, 0), true, &["a=9"]);
        topic.end(7, ControlRecordType::Abort).roll();
        topic.add(&["a=2"]).add(&["c=1"]).roll();
        topic
            .add(&["b=2", "=x"])
            .add(&["c="])
            .add_of((7, 1), false, &["e=1"]);
        topic.roll().add(&["d=1"]);
    });
}

#[test]
fn snapshots_of_producers_between_segments_that_are_one_by_now_go() {
    let mut topic = Topic::new();
    for sequence in 0..5 {
        topic.add_of((7, sequence), false, &["a=1"]).roll();
    }
    let snapshots = |topic: &Topic| {
        let names = files(&topic.disk);
        names.iter().filter(|name| name.ends_with("snapshot")).count()
    };
    topic.clean();
    assert_eq!(snapshots(&topic), 5);
    topic.add(&["x=1"]).roll().clean();
    assert_eq!(snapshots(&topic), 2);
}

#[test]
fn a_message_of_an_old_format_goes_like_any_other() {
    let disk = SimDisk::new(1);
    let message = |offset: i64, key: &[u8], value: &[u8]| {
        let mut body = vec![1u8, 0];
        body.extend_from_slice(&(NOW + offset).to_be_bytes());
        for part in [key, value] {
            body.extend_from_slice(&(part.len() as i32).to_be_bytes());
            body.extend_from_slice(part);
        }
        let mut crc = flate2::Crc::new();
        crc.update(&body);
        let whole = [&crc.sum().to_be_bytes()[..], &body].concat();
        [
            &offset.to_be_bytes()[..],
            &(whole.len() as i32).to_be_bytes(),
            &whole,
        ]
        .concat()
    };
    disk.create_dir_all(Path::new("/data/t-0")).unwrap();
    let old = [
        message(0, b"a", b"1"),
        message(1, b"b", b"1"),
        message(2, b"a", b"2"),
    ]
    .concat();
    disk.write(&path("00000000000000000000.log"), &old).unwrap();
    let (log, _) = reopen(&disk, config(), Shutdown::Unclean, 0);
    let mut topic = Topic {
        log,
        disk,
        now_ms: NOW,
        cleaned_upto: None,
    };
    topic.roll().add(&["b=2"]).roll().clean();
    let left = topic.disk.read(&path("00000000000000000000.log")).unwrap();
    assert_eq!(left[..old.len() / 3], old[2 * old.len() / 3..]);
    let entries = wire::records::entries(&left.into());
    let offsets: Vec<i64> = entries.map(|entry| entry.unwrap().last_offset().0).collect();
    assert_eq!(offsets, [2, 3]);
}

#[test]
fn the_active_segment_stays_where_records_were_deleted_up_to_inside_of_it() {
    let mut topic = Topic::new();
    topic
        .add(&["a=1"])
        .roll()
        .add(&["a=2"])
        .add(&["a=3"])
        .add(&["a=4"]);
    topic.log.set_log_start_offset(Offset(2));
    let active = path("00000000000000000001.log");
    let before = topic.disk.read(&active).unwrap();
    topic.clean();
    assert_eq!(topic.disk.read(&active).unwrap(), before);
}

#[test]
fn a_cleaning_lets_go_of_what_it_has_replaced_before_it_writes_more() {
    let mut topic = Topic::with(LogConfig {
        segment_bytes: 200,
        ..config()
    });
    for _ in 0..4 {
        topic.add(&["a=1"]).add(&["a=2"]).roll();
    }
    let mut cleaning = topic.begin(LIMITS);
    let old: Vec<_> = cleaning.log.segments().iter().map(Arc::downgrade).collect();
    for replaced in 0..4 {
        while cleaning.step().unwrap() != CleanProgress::Exchanged {}
        topic.log.take_cleaned();
        assert!(old[..replaced].iter().all(|it| it.upgrade().is_none()));
    }
    topic.run(cleaning).unwrap();
    assert_eq!(topic.state()[&b"a"[..]].0, 7);
}

#[test]
fn rule_121_what_the_disk_does_not_deliver_is_damage_of_its_segment() {
    let mut topic = Topic::new();
    topic.add(&["a=1"]).add(&["a=2"]).roll();
    let mut cleaning = topic.begin(LIMITS);
    cleaning.step().unwrap();
    topic.disk.set_faults(SimFaults {
        read_errors: 1_000_000,
        ..SimFaults::default()
    });
    let error = (0..10).find_map(|_| cleaning.step().err()).unwrap();
    assert!(error.to_string().starts_with("cannot read segment 0"), "{error}");
}
