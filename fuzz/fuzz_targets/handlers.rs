//! Whole handlers on a small node in memory, every served API at every version: none panics, and an answer is as large
//! as its request and what the node has give reason for. The campaign's limit of memory holds for what it takes to make.
//!
//! The first byte chooses the connection, and a frame as it is or a list that names few things many times.
//!
//! What has to wait is not waited for: it stays, as on a busy connection, and is looked at after each request that
//! follows, until there is an answer or too many stay. So requests meet that one alone would never meet: a produce the
//! fetch that is parked, a member the rebalance of others.

#![no_main]

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use broker::config::NodeConfig;
use broker::format::{FormatOptions, format};
use broker::{InProcess, Served};
use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use storage::{Disk, SimDisk};
use tokio::runtime::{Builder, Runtime};
use wire::api::ApiKey;
use wire::header::RequestHeader;
use wire::messages::create_partitions::CreatePartitionsRequest;
use wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use wire::messages::describe_groups::DescribeGroupsRequest;
use wire::messages::envelope::EnvelopeRequest;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use wire::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::records::{BatchBuilder, Codec, Compression};
use wire::{Message, Reader, Records, Request, Segment, Str, Writer};

/// An answer may have so many bytes for each of its request and of the node's data: the settings of a group with their
/// documentation, for a name of one letter.
const FACTOR: usize = 1_000;
/// What is shown though nobody gave it: APIs, settings, features.
const CONSTANT: usize = 256 * 1024;
/// Topics of more partitions are not made: that is slow, and the same.
const PARTITIONS_MAX: i32 = 8;
/// A node is made anew after so many requests, or once it has so much.
const REQUESTS_MAX: u32 = 2_000;
const DATA_MAX: u64 = 4 << 20;
/// So many may wait; of one more the first to come is given up, as by a client that closes its connection.
const WAITING_MAX: usize = 16;
/// How long the first request to a node is waited for: an artifact that is run by itself has its answer looked at.
const PATIENCE: Duration = Duration::from_millis(100);

/// So often stands one thing in a list that has it often. More would take longer and tell the same: an answer that grows
/// with each is past [`CONSTANT`] soon.
const OFTEN: usize = 64;

const NAMES: [&str; 8] = ["t", "u", "g", "h", "", "1", "__consumer_offsets", "unknown"];

struct World {
    node: InProcess,
    disk: SimDisk,
    requests: u32,
    /// With the length of each request.
    waiting: VecDeque<(usize, Served)>,
}

impl World {
    fn new() -> World {
        let given = [
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("controller.listener.names", "CONTROLLER"),
            ("listeners", "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093"),
            ("log.dirs", "/data"),
            ("offsets.topic.num.partitions", "2"),
            ("offsets.topic.replication.factor", "1"),
            ("transaction.state.log.num.partitions", "2"),
            ("share.coordinator.state.topic.replication.factor", "1"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("allow.everyone.if.no.acl.found", "true"),
            ("delegation.token.secret.key", "secret"),
            ("group.initial.rebalance.delay.ms", "0"),
        ];
        let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        let config = NodeConfig::from_properties(given.map(owned).into()).expect("a configuration");
        let disk = SimDisk::new(1);
        let shared: Arc<dyn Disk> = Arc::new(disk.clone());
        format(&shared, &config, &FormatOptions::standalone("fuzz"), 0).expect("an empty disk");
        let node = InProcess::start(shared, config).expect("a node");
        let world = World { node, disk, requests: 0, waiting: VecDeque::new() };
        let topic = |name: &str| CreatableTopic {
            name: name.into(),
            num_partitions: 3,
            replication_factor: 1,
            ..CreatableTopic::default()
        };
        let topics = vec![topic("t"), topic("u")];
        let created = world.fill(7, &CreateTopicsRequest { topics, ..CreateTopicsRequest::default() });
        assert!(created.topics.iter().all(|it| it.error_code == 0), "{created:?}");
        world.fill(3, &FindCoordinatorRequest { key: "g".into(), ..FindCoordinatorRequest::default() });
        let partition = |partition_index| OffsetCommitRequestPartition {
            partition_index,
            committed_offset: 5,
            // So much that a group which is answered as often as it is named is past `FACTOR`.
            committed_metadata: Some("m".repeat(4_000).into()),
            ..OffsetCommitRequestPartition::default()
        };
        for group_id in ["g", "h"] {
            let topics = vec![OffsetCommitRequestTopic {
                name: "t".into(),
                partitions: (0..3).map(partition).collect(),
                ..OffsetCommitRequestTopic::default()
            }];
            let committed = world.fill(
                8,
                &OffsetCommitRequest {
                    group_id: group_id.into(),
                    generation_id_or_member_epoch: -1,
                    topics,
                    ..OffsetCommitRequest::default()
                },
            );
            assert_eq!(committed.topics[0].partitions[0].error_code, 0);
        }
        world
    }

    fn fill<R: Request>(&self, version: i16, request: &R) -> R::Response {
        let frame = frame(version, request).expect("a request");
        let Served::Answer(response) = self.node.serve(frame).within(Duration::from_secs(4)) else {
            panic!("no response to {:?}", R::API_KEY)
        };
        let [Segment::Bytes(response)] = &response[..] else { panic!("a small response is one segment") };
        // Skips the length and a flexible header.
        R::Response::decode_all(response.slice(9..), version).expect("a response")
    }

    fn ask(&mut self, connection: u8, request: Bytes) {
        let patience = if self.requests == 0 { PATIENCE } else { Duration::ZERO };
        self.requests += 1;
        let serve = [InProcess::serve, InProcess::serve_user, InProcess::serve_controller][usize::from(connection % 3)];
        self.waiting.push_back((request.len(), serve(&self.node, request)));
        for _ in 0..self.waiting.len() {
            let Some((length, served)) = self.waiting.pop_front() else { break };
            match served.within(patience) {
                Served::Answer(answer) => self.judge(length, &answer),
                Served::Nothing => {}
                waiting @ Served::Waiting(_) => self.waiting.push_back((length, waiting)),
            }
        }
        if self.waiting.len() > WAITING_MAX {
            self.waiting.pop_front();
        }
    }

    /// An answer is no larger than `length` bytes of request and what the node has give reason for.
    fn judge(&self, length: usize, answer: &[Segment]) {
        let answered: usize = answer.iter().map(Segment::len).sum();
        if answered > CONSTANT + FACTOR * length.max(1) {
            let reason = length + usize::try_from(self.disk.used()).unwrap_or(usize::MAX);
            assert!(answered <= 4 * reason, "{length} bytes asked, {answered} answered");
        }
    }

    /// Whether it has served its time. What it has is counted from time to time: that looks at every file.
    fn is_old(&self) -> bool {
        self.requests >= REQUESTS_MAX || self.requests.is_multiple_of(64) && self.disk.used() > DATA_MAX
    }
}

thread_local! {
    static WORLD: RefCell<Option<World>> = const { RefCell::new(None) };
}

fn frame<R: Request>(version: i16, request: &R) -> Option<Bytes> {
    let header = RequestHeader {
        request_api_key: R::API_KEY.key(),
        request_api_version: version,
        ..RequestHeader::default()
    };
    let mut writer = Writer::new();
    header.encode(&mut writer, RequestHeader::version(R::API_KEY, version)).ok()?;
    request.encode(&mut writer, version).ok()?;
    writer.into_bytes().ok()
}

/// The same few things, again and again, as the bytes say.
struct Script<'a>(&'a [u8]);

impl Script<'_> {
    fn byte(&mut self) -> u8 {
        let Some((first, rest)) = self.0.split_first() else { return 0 };
        self.0 = rest;
        *first
    }

    fn name(&mut self) -> Str {
        NAMES[usize::from(self.byte()) % NAMES.len()].into()
    }

    /// Up to seven kinds of things, each as often as its byte says: one time in eight, often.
    fn list<T: Clone>(&mut self, mut one: impl FnMut(&mut Self) -> T) -> Vec<T> {
        let mut all = Vec::new();
        for _ in 0..self.byte() % 8 {
            let thing = one(self);
            let times = self.byte();
            let times = if times >= 224 { OFTEN } else { usize::from(times % 3) };
            all.resize(all.len() + times, thing);
        }
        all
    }

    /// Two things at most, for a list within a list: they multiply.
    fn few<T>(&mut self, mut one: impl FnMut(&mut Self) -> T) -> Vec<T> {
        (0..self.byte() % 3).map(|_| one(self)).collect()
    }

    fn request(&mut self) -> Option<Bytes> {
        let kind = self.byte();
        let version = |key: ApiKey, byte: u8| {
            let (min, max) = key.versions();
            min + i16::from(byte) % (max - min + 1)
        };
        let byte = self.byte();
        match kind % 8 {
            0 => {
                let topics = self.list(|script| MetadataRequestTopic {
                    name: Some(script.name()),
                    ..MetadataRequestTopic::default()
                });
                let topics = (byte & 128 == 0).then_some(topics);
                frame(
                    version(ApiKey::Metadata, byte),
                    &MetadataRequest { topics, ..MetadataRequest::default() },
                )
            }
            1 => {
                let resources = self.list(|script| DescribeConfigsResource {
                    resource_type: [2, 4, 8, 16, 32][usize::from(script.byte()) % 5],
                    resource_name: script.name(),
                    configuration_keys: None,
                });
                let (include_synonyms, include_documentation) = (byte & 64 > 0, byte & 128 > 0);
                let request = DescribeConfigsRequest { resources, include_synonyms, include_documentation };
                frame(version(ApiKey::DescribeConfigs, byte), &request)
            }
            2 => {
                let groups = self.list(|script| OffsetFetchRequestGroup {
                    group_id: script.name(),
                    topics: (script.byte() & 1 > 0).then(|| {
                        script.few(|script| OffsetFetchRequestTopics {
                            name: script.name(),
                            partition_indexes: script.few(|script| i32::from(script.byte() % 4)),
                            ..OffsetFetchRequestTopics::default()
                        })
                    }),
                    ..OffsetFetchRequestGroup::default()
                });
                let request = OffsetFetchRequest { groups, ..OffsetFetchRequest::default() };
                frame(8 + i16::from(byte) % 3, &request)
            }
            3 => {
                let groups = self.list(Script::name);
                let request = DescribeGroupsRequest { groups, ..DescribeGroupsRequest::default() };
                frame(version(ApiKey::DescribeGroups, byte), &request)
            }
            4 => {
                let coordinator_keys = self.list(Script::name);
                let request =
                    FindCoordinatorRequest { coordinator_keys, ..FindCoordinatorRequest::default() };
                frame(4 + i16::from(byte) % 3, &request)
            }
            5 => {
                let topics = self.list(|script| FetchTopic {
                    topic: script.name(),
                    partitions: vec![FetchPartition {
                        partition: i32::from(script.byte() % 4),
                        fetch_offset: i64::from(script.byte() % 16),
                        partition_max_bytes: 1 << 20,
                        ..FetchPartition::default()
                    }],
                    ..FetchTopic::default()
                });
                let session_epoch = if byte & 128 > 0 { 0 } else { -1 };
                let (min_bytes, max_wait_ms) = if byte & 64 > 0 { (1, 100) } else { (0, 0) };
                let request =
                    FetchRequest { topics, session_epoch, min_bytes, max_wait_ms, ..FetchRequest::default() };
                frame(7 + i16::from(byte) % 6, &request)
            }
            6 => self.produce(byte),
            _ => self.join(version(ApiKey::JoinGroup, byte)),
        }
    }

    /// Records whose checksum is right, which no change of bytes would come by.
    fn produce(&mut self, byte: u8) -> Option<Bytes> {
        let topic_data = self.few(|script| TopicProduceData {
            name: script.name(),
            partition_data: script.few(|script| PartitionProduceData {
                index: i32::from(script.byte() % 4),
                records: script.batch().map(Records::from), ..Default::default() }),
            ..TopicProduceData::default()
        });
        let acks = [-1, 1, 0][usize::from(byte / 16) % 3];
        let request = ProduceRequest { acks, timeout_ms: 1_000, topic_data, ..ProduceRequest::default() };
        frame(3 + i16::from(byte) % 10, &request)
    }

    fn batch(&mut self) -> Option<Bytes> {
        let codec =
            [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd][usize::from(self.byte()) % 5];
        let mut batch = BatchBuilder::new().with_compression(Compression { codec, level: 1 });
        for _ in 0..self.byte() % 8 {
            let key = [self.byte()];
            let value = [key[0]; 100];
            batch
                .append(i64::from(self.byte()) - 1, (key[0] & 1 > 0).then_some(&key), Some(&value), &[])
                .ok()?;
        }
        batch.build().ok()
    }

    /// A member that comes, and one time in two is known by a name of its own.
    fn join(&mut self, version: i16) -> Option<Bytes> {
        let protocol =
            JoinGroupRequestProtocol { name: "range".into(), metadata: Bytes::from_static(&[0; 8]) };
        let request = JoinGroupRequest {
            group_id: self.name(),
            session_timeout_ms: 6_000,
            rebalance_timeout_ms: i32::from(self.byte()),
            group_instance_id: (version >= 5 && self.byte() & 1 > 0).then(|| self.name()),
            protocol_type: "consumer".into(),
            protocols: vec![protocol],
            ..JoinGroupRequest::default()
        };
        frame(version, &request)
    }
}

/// Whether a request would make many partitions.
fn makes_many(frame: &Bytes) -> bool {
    let mut reader = Reader::new(frame.clone());
    let Ok((key, header)) = RequestHeader::read_any(&mut reader) else { return false };
    let version = header.request_api_version;
    match key {
        ApiKey::CreateTopics => CreateTopicsRequest::decode(&mut reader, version).is_ok_and(|request| {
            let mut topics = request.topics.iter();
            let is_large = |topic: &CreatableTopic| {
                topic.num_partitions > PARTITIONS_MAX || topic.assignments.len() > PARTITIONS_MAX as usize
            };
            request.topics.len() > 100 || topics.any(is_large)
        }),
        ApiKey::CreatePartitions => CreatePartitionsRequest::decode(&mut reader, version)
            .is_ok_and(|request| request.topics.iter().any(|topic| topic.count > PARTITIONS_MAX)),
        ApiKey::Envelope => {
            EnvelopeRequest::decode(&mut reader, version).is_ok_and(|request| makes_many(&request.request_data))
        }
        _ => false,
    }
}

/// Answers that wait are polled within a runtime, as on a connection. Nobody drives it: its timers never ring.
static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_current_thread().enable_time().build().unwrap());

fuzz_target!(|data: &[u8]| {
    let _within = RUNTIME.enter();
    let Some((&kind, rest)) = data.split_first() else { return };
    let request = if kind & 1 == 0 { Some(Bytes::copy_from_slice(rest)) } else { Script(rest).request() };
    let Some(request) = request.filter(|request| !makes_many(request)) else { return };
    WORLD.with_borrow_mut(|world| {
        if let Some(old) = world.take_if(|world| world.is_old()) {
            drop(old.waiting);
            old.node.stop();
        }
        world.get_or_insert_with(World::new).ask(kind / 2, request);
    });
});
