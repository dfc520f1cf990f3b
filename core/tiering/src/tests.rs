//! A leader and its task on a simulated disk and a bucket in memory.

mod backups;
mod clock;
mod damage;
mod gaps;
mod tombstones;
mod traps;
mod truncation;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use metadata::image::Tier;
use model::{BrokerId, LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicPartition, Uuid};
use replication::{
    Acks, CutRefused, Durability, Fetch, FetchRefused, Fetched, Isolation, Leadership, OffsetQuery,
    OffsetsRefused, Replica, Source, TierRead,
};
use storage::{
    FirstBatch, Log, LogConfig, LogDir, LogPlace, Origin, RemoteState, SimDisk, SimFaults, TierConfig,
};
use wire::records::{
    BatchBuilder, ControlRecordType, DecompressionLimit, EndTransactionMarker, Producer, batches,
};

use super::*;

const NOW: i64 = 1_700_000_000_000;
const DELETE_DELAY_MS: i64 = 60_000;

/// What the bucket does with the requests whose description contains a text.
#[derive(Clone, Copy, PartialEq)]
enum Fault {
    Fails,
    /// Only deletions and listings fail.
    FailsCleanup,
    LosesResponse,
    IgnoresConditions,
    RefusesConditions,
    RepeatsSwaps,
}

#[derive(Default)]
struct Flaky {
    objects: MemoryBucket,
    fault: Mutex<Option<(&'static str, Fault)>>,
    requests: Mutex<Vec<String>>,
}

impl Flaky {
    fn set(&self, fault: Option<(&'static str, Fault)>) {
        *self.fault.lock().unwrap() = fault;
    }

    fn count(&self, text: &str) -> usize {
        self.requests
            .lock()
            .unwrap()
            .iter()
            .filter(|it| it.contains(text))
            .count()
    }

    fn pieces(&self) -> Vec<String> {
        let keys = self.objects.keys().into_iter();
        keys.filter(|key| {
            key.rsplit_once('.')
                .is_some_and(|(_, end)| end.parse::<u32>().is_ok())
        })
        .collect()
    }

    fn manifest(&self) -> Manifest {
        ready(load_manifest(&self.objects, &dir(1), None))
            .unwrap()
            .unwrap()
            .0
    }

    fn edit(&self, key: &str, edit: impl FnOnce(&mut Vec<u8>)) {
        let objects: &dyn Bucket = &self.objects;
        let mut bytes = ready(objects.get(key)).unwrap().unwrap().0.to_vec();
        edit(&mut bytes);
        ready(objects.put(key, bytes.into())).unwrap();
    }
}

impl Bucket for Flaky {
    fn call(&self, request: Request) -> Pending<'_> {
        let described = request.describe();
        self.requests.lock().unwrap().push(described.clone());
        let fault = self
            .fault
            .lock()
            .unwrap()
            .filter(|(text, _)| described.contains(text));
        let failed = |failure| Err(BucketError::new(failure, &described, "injected"));
        Box::pin(std::future::ready(
            match (fault.map(|(_, fault)| fault), request) {
                (Some(Fault::Fails), _)
                | (Some(Fault::FailsCleanup), Request::Delete(..) | Request::ListObjects(..)) => {
                    failed(Failure::Unavailable)
                }
                (Some(Fault::LosesResponse), request @ (Request::Put(..) | Request::Swap(..))) => {
                    self.objects.apply(&request).and(failed(Failure::Unavailable))
                }
                (Some(Fault::IgnoresConditions), Request::Swap(key, body, _)) => {
                    self.objects.apply(&Request::Put(key, body))
                }
                (Some(Fault::RefusesConditions), Request::Swap(.., Some(_))) => failed(Failure::Conflict),
                (Some(Fault::RepeatsSwaps), request @ Request::Swap(..)) => {
                    self.objects.apply(&request).and(self.objects.apply(&request))
                }
                (_, request) => self.objects.apply(&request),
            },
        ))
    }
}

fn tier(generation: i64) -> Tier {
    Tier {
        location: format!("orders.{generation}").into(),
        generation,
        term: 0,
        is_read_replica: false,
    }
}

fn dir(generation: i64) -> PartitionDir {
    PartitionDir::new(&tier(generation).location, 0)
}

/// Two batches fill a segment, and nothing that is uploaded stays local.
fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 160,
        retention_ms: None,
        file_delete_delay_ms: DELETE_DELAY_MS,
        min_cleanable_dirty_ratio: 0.0,
        tier: Some(TierConfig {
            local_retention_bytes: Some(0),
            upload_interval_ms: i64::MAX,
            ..TierConfig::default()
        }),
        ..LogConfig::default()
    }
}

fn untiered(config: LogConfig) -> LogConfig {
    LogConfig { tier: None, ..config }
}

const LIMITS: Limits = Limits {
    block_bytes: 1,
    piece_bytes: 100,
    page_segments: 2,
    interval_ms: 30_000,
    sweep_interval_ms: 86_400_000,
    cleaner: storage::CleanerLimits {
        map_bytes: 1 << 16,
        load_factor: 0.9,
        read_bytes: 0,
    },
};

struct Leader {
    disk: SimDisk,
    replica: Replica<(), ()>,
    task: Task,
    cache: Cache<u32>,
    now_ms: i64,
}

impl Leader {
    /// In epoch 0, with so many records.
    fn new(config: LogConfig, records: usize) -> Leader {
        let disk = SimDisk::new(1);
        let place = LogPlace {
            disk: Arc::new(disk.clone()),
            dir: PathBuf::from("/data/orders-0"),
            topic_partition: TopicPartition::new("orders", 0),
        };
        let log = Log::create(place, Uuid([7; 16]), Arc::new(config), NOW).unwrap();
        let mut leader = Leader {
            disk,
            replica: Replica::new(log, Durability::PageCache, Offset::ZERO),
            task: Task::new(tier(1), 0, LeaderEpoch(0), LIMITS, 0),
            cache: Cache::new(1 << 20),
            now_ms: NOW,
        };
        leader.elect(0, |_| {});
        leader.add(records);
        leader
    }

    fn read_replica() -> Leader {
        let read_only = config().tier.map(|it| TierConfig {
            mode: storage::TierMode::ReadReplica,
            ..it
        });
        let mut replica = Leader::new(
            LogConfig {
                tier: read_only,
                ..config()
            },
            0,
        );
        replica.task = Task::new(
            Tier {
                is_read_replica: true,
                ..tier(1)
            },
            0,
            LeaderEpoch(0),
            LIMITS,
            9,
        );
        replica
    }

    fn elect(&mut self, epoch: i32, edit: impl FnOnce(&mut Leadership)) {
        let mut leadership = Leadership::alone(BrokerId(1), LeaderEpoch(epoch), epoch);
        edit(&mut leadership);
        self.replica.lead(&leadership, &mut Vec::new());
        let generation = self.replica.log().config().tier.map_or(1, |it| it.generation);
        self.task = Task::new(
            tier(generation),
            0,
            LeaderEpoch(epoch),
            LIMITS,
            epoch.unsigned_abs().into(),
        );
    }

    fn elect_uncleanly(&mut self, epoch: i32) {
        self.elect(epoch, |it| (it.is_recovering, it.awaits_manifest) = (true, true));
    }

    fn append(&mut self, mut builder: BatchBuilder, key: &str, value: Option<&str>) {
        // The timestamp tells the offset.
        let timestamp = NOW + self.replica.log().log_end_offset().0;
        builder
            .append(timestamp, Some(key.as_bytes()), value.map(str::as_bytes), &[])
            .unwrap();
        self.replica
            .append(
                &builder.build().unwrap(),
                Origin::Client,
                Acks::All,
                self.now_ms,
                &mut Vec::new(),
            )
            .unwrap();
    }

    fn add(&mut self, records: usize) {
        (0..records).for_each(|_| self.append(BatchBuilder::new(), "k", Some("v")));
    }

    fn begin_transaction(&mut self, id: i64) {
        let producer = Producer {
            id: ProducerId(id),
            epoch: ProducerEpoch(0),
            base_sequence: 0,
        };
        self.append(
            BatchBuilder::new().with_producer(producer).transactional(),
            "t",
            Some("v"),
        );
    }

    fn end_transaction(&mut self, id: i64, kind: ControlRecordType) {
        let marker = EndTransactionMarker {
            kind,
            coordinator_epoch: 0,
        };
        let batch = BatchBuilder::end_transaction(marker, ProducerId(id), ProducerEpoch(0), NOW)
            .unwrap()
            .build()
            .unwrap();
        self.replica
            .append(&batch, Origin::Coordinator, Acks::All, NOW, &mut Vec::new())
            .unwrap();
    }

    fn sync(&mut self) {
        if let Some(unsynced) = self.replica.log().dirty() {
            unsynced.sync().unwrap();
            self.replica.synced(&unsynced, &mut Vec::new());
        }
    }

    /// Deletes records as before tiering was enabled.
    fn delete_untiered(&mut self, below: i64) {
        self.replica.set_log_config(Arc::new(untiered(config())));
        self.sync();
        self.replica
            .delete_records(Some(Offset(below)), &mut Vec::new())
            .unwrap();
        self.replica.set_log_config(Arc::new(config()));
    }

    /// Runs these steps, whichever the task would choose.
    fn run(&mut self, bucket: &Flaky, steps: impl IntoIterator<Item = Step>) {
        self.sync();
        for step in steps {
            let leader = self.replica.tier_leader(self.now_ms).unwrap();
            ready(self.task.run(step, bucket, &leader, self.now_ms)).unwrap();
        }
    }

    /// Runs the next step, if there is one.
    fn step(&mut self, bucket: &Flaky) -> Option<Result<Done, TierError>> {
        self.sync();
        let leader = self
            .task
            .observe(&mut self.replica, self.now_ms, &mut Vec::new())?;
        let Some(step) = self.task.next_step(&leader, self.now_ms) else {
            self.task.rest();
            return None;
        };
        let result = ready(self.task.run(step, bucket, &leader, self.now_ms));
        if let Ok(Done::Restart(state)) = &result {
            let resumed = self.resume_under(SimFaults::default(), state);
            assert!(
                matches!(resumed, Ok(()) | Err(CutRefused::Overtaken)),
                "{resumed:?}"
            );
        }
        Some(result)
    }

    /// Replaces the log, on a disk that has these faults once the truncation begins.
    fn resume_under(&mut self, faults: SimFaults, state: &RemoteState) -> Result<(), CutRefused> {
        let log_dir = LogDir::open(Arc::new(self.disk.clone()), Path::new("/data")).unwrap();
        let announced = self.replica.announce_restart(state.offset)?;
        let ticket = log_dir.begin_cut(None, || Ok(announced)).unwrap().unwrap();
        self.disk.set_faults(faults);
        let resumed = self
            .replica
            .resume_at(ticket, state, self.now_ms, &mut Vec::new());
        self.disk.set_faults(SimFaults::default());
        resumed
    }

    /// Lets ten seconds pass, runs steps until the task waits, and applies local retention. Returns the last error.
    fn work(&mut self, bucket: &Flaky) -> Option<TierError> {
        self.now_ms += 10_000;
        let error = std::iter::from_fn(|| self.step(bucket))
            .filter_map(Result::err)
            .last();
        self.replica
            .delete_old_segments(self.now_ms, &mut Vec::new())
            .unwrap();
        error
    }

    /// Works for longer than any backoff and the deletion delay.
    fn settle(&mut self, bucket: &Flaky) {
        for _ in 0..12 {
            assert_eq!(self.work(bucket), None);
        }
    }

    /// The log start offset and the local one.
    fn starts(&self) -> (i64, i64) {
        (
            self.replica.log().earliest_offset().0,
            self.replica.log().log_start_offset().0,
        )
    }

    fn plan(&self, offset: i64, max_bytes: usize) -> Result<Fetched, FetchRefused> {
        self.replica.fetch(&Fetch {
            offset: Offset(offset),
            max_bytes,
            first_batch: FirstBatch::Whole,
            isolation: Isolation::ReadCommitted,
            source: Source::Leader,
            current_leader_epoch: None,
            last_fetched_epoch: None,
        })
    }

    fn remote_read(&self, offset: i64, max_bytes: usize) -> TierRead {
        match self.plan(offset, max_bytes) {
            Err(FetchRefused::InTier(read)) => *read,
            other => panic!("{other:?}"),
        }
    }

    fn look(&mut self, read: &TierRead, waiter: u32) -> Lookup {
        self.cache
            .read(self.task.view().unwrap(), read, waiter, self.now_ms)
    }

    /// Runs the queued loads that have room, and returns who is woken.
    fn load(&mut self, bucket: &Flaky) -> Vec<u32> {
        let mut woken = Vec::new();
        while let Some(load) = self.cache.next_load(self.now_ms) {
            woken.extend(self.cache.finish(ready(load.run(bucket)), self.now_ms));
        }
        woken
    }

    fn fetch(&mut self, bucket: &Flaky, offset: i64) -> Result<Fetched, TierError> {
        let Err(FetchRefused::InTier(read)) = self.plan(offset, 1 << 20) else {
            return Ok(self.plan(offset, 1 << 20).unwrap());
        };
        for _ in 0..20 {
            match self.look(&read, 0) {
                Lookup::Found(records) if records == RemoteRecords::default() => drop(self.load(bucket)),
                Lookup::Found(records) => return Ok(records.into_fetched(&read)),
                Lookup::Local => return self.fetch(bucket, read.local_start.0),
                Lookup::Failed(error) => return Err(error),
                Lookup::OutOfRange => panic!("offset {offset} is out of range"),
            }
            self.now_ms += 1_000;
        }
        panic!("offset {offset} is never loaded");
    }

    /// The offsets of all records, including markers.
    fn consume(&mut self, bucket: &Flaky) -> Vec<i64> {
        let (mut next, mut all) = (self.starts().0, Vec::new());
        while next < self.replica.log().log_end_offset().0 {
            let bytes: Bytes = self.fetch(bucket, next).unwrap().records.to_bytes().unwrap();
            assert!(!bytes.is_empty(), "nothing at offset {next}");
            for batch in batches(&bytes).map(Result::unwrap) {
                all.extend(
                    batch
                        .records(DecompressionLimit::default())
                        .unwrap()
                        .map(|it| it.unwrap().offset.0),
                );
                next = batch.header().next_offset().0;
            }
        }
        all
    }

    fn find(&self, bucket: &Flaky, query: OffsetQuery) -> Result<i64, TierError> {
        match self.replica.find_offset(query, Isolation::ReadUncommitted, None) {
            Err(OffsetsRefused::InTier(lookup)) => {
                Ok(ready(find_offset(bucket, self.task.view().unwrap(), &lookup))?
                    .unwrap()
                    .offset
                    .0)
            }
            found => Ok(found.unwrap().offset.0),
        }
    }
}

fn offsets(range: std::ops::Range<i64>) -> Vec<i64> {
    range.collect()
}

#[test]
fn records_are_read_from_pieces_and_pages_by_a_later_leader() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 30));
    leader.settle(&bucket);
    assert!(bucket.objects.keys().iter().any(|key| key.ends_with(".page")));
    leader.elect(1, |_| {});
    leader.settle(&bucket);
    assert_eq!(
        (leader.starts(), leader.consume(&bucket)),
        ((0, 30), offsets(0..30))
    );
    let queries = [
        OffsetQuery::Earliest,
        OffsetQuery::EarliestLocal,
        OffsetQuery::LatestTiered,
        OffsetQuery::EarliestPendingUpload,
        OffsetQuery::MaxTimestamp,
    ];
    assert_eq!(
        queries.map(|query| leader.find(&bucket, query).unwrap()),
        [0, 30, 29, 30, 29]
    );
}

#[test]
fn an_upload_whose_swap_failed_is_not_uploaded_again() {
    for fault in [Fault::Fails, Fault::LosesResponse] {
        let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 0));
        leader.work(&bucket);
        leader.add(3);
        bucket.set(Some(("PUT topics/orders.1/0/manifest", fault)));
        assert!(leader.work(&bucket).is_some());
        bucket.set(None);
        leader.settle(&bucket);
        assert_eq!(leader.consume(&bucket), offsets(0..3));
        assert_eq!(
            bucket.count("PUT topics/orders.1/0/00000000000000000000"),
            2,
            "its two pieces"
        );
    }
}

#[test]
fn stores_that_ignore_or_refuse_conditions_are_refused() {
    let check = |fault: Option<Fault>| {
        let bucket = Flaky::default();
        bucket.set(fault.map(|it| ("", it)));
        let result = check::Check::ALL
            .iter()
            .try_for_each(|it| ready(it.run(&bucket, 1)));
        assert_eq!(bucket.objects.keys(), [""; 0]);
        result.err().map(|it| it.to_string()).unwrap_or_default()
    };
    assert_eq!(check(None), "");
    assert!(check(Some(Fault::IgnoresConditions)).contains("ignores conditional writes"));
    assert!(check(Some(Fault::RefusesConditions)).contains("refuses a conditional write"));
}

#[test]
fn a_conflict_that_lasts_is_reported() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 3));
    bucket.set(Some(("", Fault::RefusesConditions)));
    leader.work(&bucket);
    assert!(leader.task.error().is_some() && leader.task.lasting_error().is_none());
    (0..8).for_each(|_| drop(leader.work(&bucket)));
    assert!(leader.task.lasting_error().is_some());
}

fn compacted() -> LogConfig {
    LogConfig {
        cleanup: storage::CleanupPolicy {
            delete: false,
            compact: true,
        },
        delete_retention_ms: 1,
        ..config()
    }
}

#[test]
fn a_tombstone_stays_remote_while_the_value_is_still_local() {
    let keeping = |local_retention_bytes| LogConfig {
        tier: config().tier.map(|it| TierConfig {
            local_retention_bytes,
            ..it
        }),
        ..compacted()
    };
    let (bucket, mut leader) = (Flaky::default(), Leader::new(keeping(None), 1));
    leader.append(BatchBuilder::new(), "k", None);
    for key in ["a", "b", "c", "d", "e", "f"] {
        leader.append(BatchBuilder::new(), key, Some("v"));
        leader.settle(&bucket);
    }
    let segments = bucket.manifest().segments().to_vec();
    let (first, _) = ready(read_segment(&bucket, &dir(1), &segments[0])).unwrap();
    assert_eq!(
        batches(&first)
            .map(|it| it.unwrap().header().record_count)
            .sum::<i32>(),
        2
    );
    leader.replica.set_log_config(Arc::new(keeping(Some(0))));
    for key in ["g", "h"] {
        leader.settle(&bucket);
        leader.append(BatchBuilder::new(), key, Some("v"));
    }
    leader.settle(&bucket);
    assert_eq!(leader.consume(&bucket), offsets(2..10));
}

#[test]
fn with_copying_disabled_total_retention_frees_the_disk_during_an_outage() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 9));
    bucket.set(Some(("", Fault::Fails)));
    let tier = config().tier.map(|it| TierConfig {
        mode: storage::TierMode::CopyDisabled,
        ..it
    });
    leader.replica.set_log_config(Arc::new(LogConfig {
        tier,
        retention_bytes: Some(1),
        ..config()
    }));
    leader.work(&bucket);
    assert_eq!(leader.starts(), (0, 8));
    bucket.set(None);
    leader.settle(&bucket);
    assert_eq!(leader.starts(), (8, 8));
}

#[test]
fn a_load_larger_than_the_cache_does_not_block_it() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 8));
    leader.settle(&bucket);
    leader.cache = Cache::new(60);
    assert_eq!(leader.consume(&bucket), offsets(0..8));
}

#[test]
fn a_read_replica_follows_the_uploads_and_writes_nothing() {
    let (bucket, mut owner) = (Flaky::default(), Leader::new(config(), 4));
    let mut replica = Leader::read_replica();
    for end in [4, 8] {
        owner.settle(&bucket);
        let writes = bucket.count("PUT") + bucket.count("DELETE");
        replica.settle(&bucket);
        assert_eq!(replica.consume(&bucket), offsets(0..end));
        assert_eq!(bucket.count("PUT") + bucket.count("DELETE"), writes);
        owner.add(4);
    }
}
