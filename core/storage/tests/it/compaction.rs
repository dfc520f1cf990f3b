//! Random records, transactions, cleanings and crashes against a list of what was written: whatever happens, a log has the newest
//! record of each key, and nothing that was never written or was aborted.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use ::model::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicPartition, Uuid};
use proptest::prelude::*;
use storage::{
    CleanProgress, CleanerLimits, Cleaning, CleanupPolicy, FirstBatch, Journal, JournalContent, JournalKey,
    Log, LogCheckpoint, LogConfig, Origin, Replayed, Shutdown, SimDisk, SimFaults, Takes,
};
use wire::records::{
    BatchBuilder, Codec, Compression, ControlRecordType, DecompressionLimit, EndTransactionMarker, Producer,
    batches,
};

use crate::log::support::place;

const EPOCH: LeaderEpoch = LeaderEpoch(1);
const TOPIC_ID: Uuid = Uuid([1; 16]);
const DIR: &str = "/data";
const START_MS: i64 = 1_700_000_000_000;
const RETENTION_MS: i64 = 100;
const KEYS: u8 = 6;

#[derive(Clone, Debug)]
enum Op {
    /// A batch of a producer, or of none: keys, of which some have no value.
    Append(u8, Vec<u8>),
    /// Opens a transaction, or ends it: commit or abort.
    Transaction(u8, bool),
    Sync,
    Journal,
    /// So many steps of a cleaning, which begins where none is under way.
    Clean(u8),
    /// Many steps.
    CleanAll,
    LetTimePass,
    Crash,
    Kill,
    Restart,
    /// Calls fail from now on, or no more.
    Faults(bool),
}

fn op() -> impl Strategy<Value = Op> {
    let keys = prop::collection::vec(0..2 * KEYS + 1, 1..5);
    prop_oneof![
        12 => (0u8..4, keys).prop_map(|(producer, keys)| Op::Append(producer, keys)),
        4 => (1u8..4, any::<bool>()).prop_map(|(producer, commit)| Op::Transaction(producer, commit)),
        2 => Just(Op::Sync),
        2 => Just(Op::Journal),
        6 => (1u8..12).prop_map(Op::Clean),
        3 => Just(Op::CleanAll),
        1 => Just(Op::LetTimePass),
        2 => Just(Op::Crash),
        1 => Just(Op::Kill),
        1 => Just(Op::Restart),
        1 => any::<bool>().prop_map(Op::Faults),
    ]
}

/// What was written at an offset.
#[derive(Clone, Debug, PartialEq)]
struct Written {
    key: Option<u8>,
    value: Option<String>,
    producer: u8,
    /// The transaction, by its number.
    transaction: Option<usize>,
    /// The markers of transactions are no records.
    is_marker: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Outcome {
    Open,
    Committed,
    Aborted,
}

struct World {
    disk: SimDisk,
    log: Option<Log>,
    journal: Option<Journal>,
    cleaning: Option<Cleaning>,
    /// By offset.
    written: Vec<Written>,
    /// By number, with the offset of its marker.
    transactions: Vec<(Outcome, usize)>,
    /// The next sequence number of each producer, and its open transaction.
    producers: BTreeMap<u8, (i32, Option<usize>)>,
    durable: usize,
    recovery_point: Offset,
    cleaned_upto: Option<Offset>,
    /// No cleaning has looked at anything from there on.
    seen_upto: Offset,
    /// When a cleaning first saw a tombstone, and when the last one began.
    first_seen: BTreeMap<usize, i64>,
    last_begin_ms: i64,
    now_ms: i64,
    faulty: bool,
    map_bytes: usize,
    codec: Codec,
}

fn config(compact: bool) -> Arc<LogConfig> {
    Arc::new(LogConfig {
        segment_bytes: 700,
        segment_index_bytes: 240,
        index_interval_bytes: 120,
        retention_ms: None,
        cleanup: CleanupPolicy {
            delete: false,
            compact,
        },
        delete_retention_ms: RETENTION_MS,
        min_cleanable_dirty_ratio: 0.0,
        ..LogConfig::default()
    })
}

fn key() -> JournalKey {
    JournalKey {
        topic_id: TOPIC_ID,
        topic_partition: TopicPartition::new("t", 0),
    }
}

impl World {
    fn new(seed: u64, map_bytes: usize, codec: Codec) -> World {
        let disk = SimDisk::new(seed);
        let mut log = Log::create(place(&disk), TOPIC_ID, config(true), START_MS).unwrap();
        log.begin_epoch(EPOCH);
        World {
            log: Some(log),
            disk,
            journal: None,
            cleaning: None,
            written: Vec::new(),
            transactions: Vec::new(),
            producers: BTreeMap::new(),
            durable: 0,
            recovery_point: Offset::ZERO,
            cleaned_upto: None,
            seen_upto: Offset::ZERO,
            first_seen: BTreeMap::new(),
            last_begin_ms: 0,
            now_ms: START_MS,
            faulty: false,
            map_bytes,
            codec,
        }
    }

    fn log(&mut self) -> &mut Log {
        self.log.as_mut().unwrap()
    }

    fn append(&mut self, producer: u8, keys: &[u8]) {
        let (sequence, transaction) = self.producers.get(&producer).copied().unwrap_or_default();
        let mut builder = BatchBuilder::new().with_compression(Compression::of(self.codec));
        if producer > 0 {
            builder = builder.with_producer(Producer {
                id: ProducerId(producer.into()),
                epoch: ProducerEpoch(0),
                base_sequence: sequence,
            });
        }
        if transaction.is_some() {
            builder = builder.transactional();
        }
        let mut records = Vec::new();
        for (index, key) in keys.iter().enumerate() {
            let key_of = (*key < 2 * KEYS).then_some(key % KEYS);
            let value = (*key < KEYS || key_of.is_none())
                .then(|| format!("{} {}", self.written.len() + index, "x".repeat((*key * 7).into())));
            let bytes = key_of.map(|key| [key]);
            builder
                .append(
                    self.now_ms,
                    bytes.as_ref().map(|key| &key[..]),
                    value.as_ref().map(|value| value.as_bytes()),
                    &[],
                )
                .unwrap();
            records.push(Written {
                key: key_of,
                value,
                producer,
                transaction,
                is_marker: false,
            });
        }
        // Records without a key are from before the topic was compacted.
        let origin = if records.iter().all(|record| record.key.is_some()) {
            Origin::Client
        } else {
            Origin::Coordinator
        };
        if self.write(builder, origin) {
            self.written.extend(records);
            let next = sequence + keys.len() as i32;
            self.producers.insert(producer, (next, transaction));
        }
    }

    /// Whether it was written.
    fn write(&mut self, builder: BatchBuilder, origin: Origin) -> bool {
        let (batch, now_ms) = (builder.build().unwrap(), self.now_ms);
        let appended = self.log().append_as_leader(&batch, origin, EPOCH, now_ms);
        match appended {
            Ok(appended) => {
                assert_eq!(appended.first_offset.0 as usize, self.written.len());
                true
            }
            Err(error) => {
                assert!(self.faulty, "{error}");
                false
            }
        }
    }

    fn transaction(&mut self, producer: u8, commit: bool) {
        let (sequence, open) = self.producers.get(&producer).copied().unwrap_or_default();
        let Some(number) = open else {
            self.transactions.push((Outcome::Open, 0));
            let number = self.transactions.len() - 1;
            self.producers.insert(producer, (sequence, Some(number)));
            return self.append(producer, &[producer]);
        };
        let (kind, outcome) = match commit {
            true => (ControlRecordType::Commit, Outcome::Committed),
            false => (ControlRecordType::Abort, Outcome::Aborted),
        };
        let marker = EndTransactionMarker {
            kind,
            coordinator_epoch: 0,
        };
        let id = ProducerId(producer.into());
        let builder = BatchBuilder::end_transaction(marker, id, ProducerEpoch(0), self.now_ms).unwrap();
        if self.write(builder, Origin::Coordinator) {
            self.transactions[number] = (outcome, self.written.len());
            self.written.push(Written {
                key: None,
                value: None,
                producer,
                transaction: None,
                is_marker: true,
            });
            self.producers.insert(producer, (sequence, None));
        }
    }

    fn sync(&mut self) -> io::Result<()> {
        if self.log().is_offline() {
            return Err(io::Error::other("offline"));
        }
        if let Some(unsynced) = self.log().dirty() {
            unsynced.sync()?;
            self.log().mark_synced(&unsynced);
        }
        self.durable = self.written.len();
        self.recovery_point = self.log().flushed_offset();
        Ok(())
    }

    fn sync_by_journal(&mut self) -> io::Result<()> {
        if self.log().is_offline() {
            return Err(io::Error::other("offline"));
        }
        if self.journal.is_none() {
            self.journal = Some(Journal::create(&self.disk, Path::new(DIR), 1 << 16, 1 << 40)?);
        }
        let Some(unsynced) = self.log().dirty() else {
            return Ok(());
        };
        let round = unsynced.tail().map(|tail| [(key(), tail.clone())]);
        let journal = self.journal.as_mut().unwrap();
        match round {
            Some(round) if journal.takes(&round) == Takes::Now => {
                journal.write(&round)?;
                self.log().mark_journaled(&round[0].1);
                self.durable = self.written.len();
                Ok(())
            }
            _ => {
                self.sync()?;
                self.journal.as_mut().unwrap().checkpointed();
                Ok(())
            }
        }
    }

    fn begin_cleaning(&mut self) -> io::Result<()> {
        self.sync()?;
        let (upto, now_ms, map_bytes) = (self.cleaned_upto, self.now_ms, self.map_bytes);
        let log = self.log();
        let stable = log.last_stable_offset(log.log_end_offset());
        let Some(to_clean) = log.to_clean(stable) else {
            return Ok(());
        };
        let dirt = to_clean.look(upto, now_ms).map_err(io::Error::other)?;
        assert!(dirt.upto <= stable);
        if !to_clean.is_worth_cleaning(&dirt) {
            return Ok(());
        }
        let limits = CleanerLimits {
            map_bytes,
            load_factor: 0.9,
            read_bytes: 0,
        };
        self.cleaning = Cleaning::begin(to_clean, dirt, limits, [3, 4], now_ms);
        assert!(self.cleaning.is_some() || self.faulty);
        self.seen_upto = self.seen_upto.max(dirt.upto);
        self.last_begin_ms = now_ms;
        for offset in 0..dirt.upto.0 as usize {
            self.first_seen.entry(offset).or_insert(now_ms);
        }
        Ok(())
    }

    fn clean(&mut self, steps: usize) -> io::Result<()> {
        if self.cleaning.is_none() {
            self.begin_cleaning()?;
        }
        for _ in 0..steps {
            let Some(cleaning) = &mut self.cleaning else { break };
            match cleaning.step() {
                Ok(CleanProgress::Moved(_)) => {}
                Ok(CleanProgress::Exchanged) => {
                    self.log().take_cleaned();
                    self.check();
                }
                Ok(CleanProgress::Done(cleaned)) => {
                    self.cleaning = None;
                    self.cleaned_upto = Some(cleaned.upto);
                    self.check_cleaned(cleaned.upto);
                }
                Err(error) => {
                    assert!(self.faulty, "{error}");
                    return Err(io::Error::other(error));
                }
            }
        }
        Ok(())
    }

    /// A failure of the disk puts the directory out of use until the next start.
    fn or_crash(&mut self, done: io::Result<()>) {
        if done.is_err() {
            assert!(self.faulty, "{done:?}");
            self.restart_after(SimDisk::crash);
        }
    }

    fn restart_after(&mut self, end: fn(&SimDisk)) {
        self.cleaning = None;
        end(&self.disk);
        self.log = None;
        self.journal = None;
        self.heal();
        self.open(Shutdown::Unclean);
    }

    fn heal(&mut self) {
        self.faulty = false;
        self.disk.set_faults(SimFaults::default());
    }

    /// A clean end, and a start after it.
    fn restart(&mut self) {
        self.cleaning = None;
        if self.log.take().unwrap().close().is_err() {
            assert!(self.faulty);
            return self.restart_after(SimDisk::crash);
        }
        self.heal();
        self.journal = None;
        Journal::remove(&self.disk, Path::new(DIR)).unwrap();
        self.disk.restart();
        self.durable = self.written.len();
        self.recovery_point = Offset(self.durable as i64);
        self.open(Shutdown::Clean);
    }

    /// Whatever the policy is when it is opened: what compaction has left is whole.
    fn open(&mut self, shutdown: Shutdown) {
        let checkpoint = LogCheckpoint {
            recovery_point: self.recovery_point,
            log_start_offset: Offset::ZERO,
            compacted_upto: Offset::ZERO,
            shutdown,
        };
        let content = JournalContent::read(&self.disk, Path::new(DIR)).unwrap();
        assert_eq!(content.damage(), [""; 0]);
        let rows = content.rows(&key());
        let opened = Log::open_replaying(place(&self.disk), checkpoint, config(false), &rows, self.now_ms);
        let (mut log, report) = opened.unwrap();
        assert_eq!((&report.journal_fault, &report.missing), (&None, &Vec::new()));
        if let Some(unsynced) = log.dirty() {
            unsynced.sync().unwrap();
            log.mark_synced(&unsynced);
        }
        content
            .finish(&self.disk, Path::new(DIR), &Default::default(), Replayed::Whole)
            .unwrap();
        let end = log.log_end_offset().0 as usize;
        assert!(end >= self.durable, "{end} is below {}: {report:?}", self.durable);
        log.begin_epoch(EPOCH);
        log.set_config(config(true));
        self.log = Some(log);
        self.forget_from(end);
        self.durable = end;
        self.recovery_point = self.log().flushed_offset();
        self.check();
    }

    /// What was not durable is gone, and what followed from it.
    fn forget_from(&mut self, end: usize) {
        self.written.truncate(end);
        for transaction in &mut self.transactions {
            if transaction.1 >= end {
                *transaction = (Outcome::Open, 0);
            }
        }
        let ids: Vec<u8> = self.producers.keys().copied().collect();
        for id in ids {
            let mine = || self.written.iter().filter(|it| it.producer == id);
            let next = mine().filter(|it| !it.is_marker).count() as i32;
            let last = mine().next_back().and_then(|it| it.transaction);
            self.producers.insert(id, (next, last));
        }
    }

    fn is_committed(&self, written: &Written) -> bool {
        let outcome = written.transaction.map(|number| self.transactions[number].0);
        !written.is_marker && outcome != Some(Outcome::Aborted)
    }

    /// Offset and content of all that readers are to see.
    fn visible(&mut self) -> BTreeMap<usize, (Option<u8>, Option<String>)> {
        let log = self.log();
        let end = log.log_end_offset();
        let aborted = log.aborted_transactions(Offset::ZERO, end).unwrap();
        let (mut found, mut next) = (BTreeMap::new(), Offset::ZERO);
        while next < end {
            let read = log.read(next, 300, end, FirstBatch::Whole).unwrap();
            let before = next;
            for batch in batches(&read.records.to_bytes().unwrap()).map_while(Result::ok) {
                batch.verify_crc().unwrap();
                let header = batch.header();
                assert!(header.base_offset >= next);
                next = header.next_offset();
                let is_aborted = header.attributes.is_transactional()
                    && aborted.iter().any(|entry| {
                        let range = entry.first_offset..entry.last_offset;
                        entry.producer_id == header.producer_id && range.contains(&header.base_offset)
                    });
                if is_aborted || header.attributes.is_control() {
                    continue;
                }
                for record in batch.records(DecompressionLimit::default()).unwrap() {
                    let record = record.unwrap();
                    let value = record
                        .value
                        .map(|value| String::from_utf8(value.to_vec()).unwrap());
                    let key = record.key.map(|key| key[0]);
                    found.insert(record.offset.0 as usize, (key, value));
                }
            }
            assert!(next > before, "nothing at {next}");
        }
        found
    }

    /// The newest committed record of each key below an offset.
    fn newest(&self, upto: usize) -> BTreeMap<u8, usize> {
        let records = self.written.iter().enumerate().take(upto);
        let committed = records.filter(|(_, written)| self.is_committed(written));
        committed
            .filter_map(|(offset, written)| Some((written.key?, offset)))
            .collect()
    }

    fn check(&mut self) {
        if self.faulty {
            return;
        }
        let visible = self.visible();
        assert_eq!(self.log().log_end_offset().0 as usize, self.written.len());
        for (offset, (key, value)) in &visible {
            let written = &self.written[*offset];
            assert_eq!((&written.key, &written.value), (key, value), "{offset}");
            assert!(self.is_committed(written), "{offset} was aborted");
        }
        for offset in self.newest(self.written.len()).into_values() {
            let since = self.first_seen.get(&offset);
            let is_over = since.is_some_and(|since| self.last_begin_ms >= since + RETENTION_MS);
            let may_go = self.written[offset].value.is_none() && is_over;
            assert!(visible.contains_key(&offset) || may_go, "{offset} is missing");
        }
        for offset in self.seen_upto.0 as usize..self.written.len() {
            let is_there = visible.contains_key(&offset);
            assert_eq!(is_there, self.is_committed(&self.written[offset]), "{offset}");
        }
        let known: Vec<(i64, i32)> = self
            .producers
            .iter()
            .map(|(id, it)| (i64::from(*id), it.0 - 1))
            .collect();
        let known: Vec<_> = known
            .into_iter()
            .filter(|(id, last)| *id > 0 && *last >= 0)
            .collect();
        let active = self.log().active_producers();
        // One of whom only a marker is left has no sequence.
        let active: Vec<_> = active
            .iter()
            .filter(|it| it.last_sequence >= 0)
            .map(|it| (it.producer_id.0, it.last_sequence))
            .collect();
        assert_eq!(active, known);
    }

    /// Nothing that is superseded below is left.
    fn check_cleaned(&mut self, upto: Offset) {
        self.check();
        if self.faulty {
            return;
        }
        let upto = upto.0 as usize;
        let newest = self.newest(upto);
        for (offset, (key, _)) in self.visible().range(..upto) {
            let key = key.expect("records without a key go");
            assert_eq!(newest.get(&key), Some(offset));
        }
    }

    fn step(&mut self, op: &Op) {
        self.now_ms += 1;
        match op {
            Op::Append(producer, keys) => self.append(*producer, keys),
            Op::Transaction(producer, commit) => self.transaction(*producer, *commit),
            Op::Sync => {
                let done = self.sync();
                self.or_crash(done);
            }
            Op::Journal => {
                let done = self.sync_by_journal();
                self.or_crash(done);
            }
            Op::Clean(steps) => {
                let done = self.clean((*steps).into());
                self.or_crash(done);
            }
            Op::CleanAll => {
                let done = self.clean(usize::MAX);
                self.or_crash(done);
            }
            Op::LetTimePass => self.now_ms += RETENTION_MS,
            Op::Crash => self.restart_after(SimDisk::crash),
            Op::Kill => self.restart_after(SimDisk::restart),
            Op::Restart => self.restart(),
            Op::Faults(on) => {
                self.faulty |= on;
                self.disk.set_faults(SimFaults {
                    write_errors: if *on { 60_000 } else { 0 },
                    sync_errors: if *on { 60_000 } else { 0 },
                    open_errors: if *on { 30_000 } else { 0 },
                    ..SimFaults::default()
                });
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { max_shrink_iters: 20_000, ..ProptestConfig::with_cases(400) })]

    #[test]
    fn compaction_leaves_the_newest_record_of_each_key_wherever_the_power_goes(
        seed: u64,
        map_bytes in prop_oneof![Just(0usize), Just(24 * 4), Just(1 << 16)],
        codec in prop_oneof![Just(Codec::None), Just(Codec::Lz4)],
        ops in prop::collection::vec(op(), 1..90),
    ) {
        let mut world = World::new(seed, map_bytes, codec);
        for op in &ops {
            world.step(op);
        }
        world.restart_after(SimDisk::crash);
        world.clean(usize::MAX).unwrap();
    }
}
