//! Brokers of one cluster in one process: each has its replicas on a folder of its own, and answers fetches on a socket. The
//! test is their controller.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Weak};
use std::time::Duration;

use broker_replicas::fixture::Fixture;
use broker_replicas::followers::Followers;
use broker_replicas::{AlterPartitionAnswered, HostedPartition, Replicas};
use bytes::Bytes;
use metadata::image::REPLICATION;
use metadata::{Image, MetadataRecord};
use model::{BrokerEpoch, ErrorCode, Uuid};
use storage::RealDisk;
use wire::api::ApiKey;
use wire::header::{RequestHeader, ResponseHeader};
use wire::internal::metadata_log::{
    BrokerEndpoint, BrokerFeature, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord,
};
use wire::messages::alter_partition::{
    AlterPartitionRequest, AlterPartitionResponse, AlterPartitionResponsePartitionData,
    AlterPartitionResponseTopicData,
};
use wire::messages::api_versions::{ApiVersion, ApiVersionsResponse};
use wire::messages::fetch::FetchRequest;
use wire::messages::list_offsets::ListOffsetsRequest;
use wire::{Message, Reader, Records, Writer};

use crate::dispatch::testing::answer;
use crate::handlers::data::fetch::fetch;
use crate::handlers::data::guide::Guide;
use crate::handlers::data::list_offsets::list_offsets;

pub(super) const TOPIC: Uuid = Uuid([9; 16]);
const TIMEOUT: Duration = Duration::from_secs(30);

/// Whose nodes the others take them for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Ours,
    ApacheKafkas,
}

pub(super) struct Node {
    pub(super) fixture: Fixture,
    pub(super) followers: Arc<Followers>,
    port: u16,
}

pub(super) struct Cluster {
    /// The ids begin at 1.
    pub(super) nodes: Vec<Node>,
    asked: Receiver<(AlterPartitionRequest, AlterPartitionAnswered)>,
}

impl Cluster {
    pub(super) fn new(count: i32, kind: Kind, more: &[(&str, &str)]) -> Cluster {
        let (asks, asked) = channel();
        let nodes = (1..=count).map(|id| {
            let (id, asks) = (id.to_string(), asks.clone());
            let settings: Vec<_> = [("node.id", &*id)].iter().chain(more).copied().collect();
            let ask = Arc::new(move |request, answered| drop(asks.send((request, answered))));
            Node::new(Fixture::of_cluster(Arc::new(RealDisk), &settings, ask))
        });
        let mut cluster = Cluster {
            nodes: nodes.collect(),
            asked,
        };
        let all: Vec<_> = cluster.nodes.iter().map(|node| node.registration(kind)).collect();
        for node in &mut cluster.nodes {
            node.apply(all.clone());
            let epoch = BrokerEpoch(10 + i64::from(node.fixture.config.node_id.0));
            node.fixture.replicas().set_broker_epoch(epoch);
            node.followers.follow_all(&node.fixture.image);
        }
        cluster
    }

    /// What makes a topic of one partition that all nodes have.
    pub(super) fn topic(&self, leader: i32, isr: &[i32]) -> Vec<MetadataRecord> {
        let replicas: Vec<i32> = (1..).take(self.nodes.len()).collect();
        let topic = TopicRecord {
            name: "orders".into(),
            topic_id: TOPIC,
        };
        let partition = PartitionRecord {
            partition_id: 0,
            topic_id: TOPIC,
            directories: vec![Uuid([1; 16]); replicas.len()],
            replicas,
            isr: isr.to_vec(),
            leader,
            leader_epoch: 0,
            partition_epoch: 0,
            ..PartitionRecord::default()
        };
        vec![MetadataRecord::Topic(topic), MetadataRecord::Partition(partition)]
    }

    /// All nodes hear of it.
    pub(super) fn apply(&mut self, records: &[MetadataRecord]) {
        self.nodes
            .iter_mut()
            .for_each(|node| node.apply(records.to_vec()));
    }

    pub(super) fn partition(&self, id: usize) -> Arc<HostedPartition> {
        self.nodes[id - 1]
            .fixture
            .replicas()
            .partition("orders", 0)
            .unwrap()
    }

    /// Waits for a node to ask for another in-sync set, and makes it. Only `hearing` hear of it.
    pub(super) fn decide(&mut self, hearing: &[usize]) -> Vec<i32> {
        let (request, answered) = self.asked.recv_timeout(TIMEOUT).unwrap();
        let asked = &request.topics[0].partitions[0];
        let change = change_isr(&asked.new_isr);
        for id in hearing {
            self.nodes[id - 1].apply(vec![change.clone()]);
        }
        let made = AlterPartitionResponsePartitionData {
            isr: asked.new_isr.clone(),
            partition_epoch: asked.partition_epoch + 1,
            ..AlterPartitionResponsePartitionData::default()
        };
        answered(Some(response_with(made)));
        asked.new_isr.clone()
    }

    /// Responds to the next proposal without raising the partition epoch, as Apache Kafka does. Returns the proposed ISR.
    pub(super) fn respond_unchanged(&self, error: ErrorCode) -> Vec<i32> {
        let (request, answered) = self.asked.recv_timeout(TIMEOUT).unwrap();
        let asked = &request.topics[0].partitions[0];
        answered(Some(response_with(AlterPartitionResponsePartitionData {
            error_code: error.code(),
            partition_epoch: asked.partition_epoch,
            ..AlterPartitionResponsePartitionData::default()
        })));
        asked.new_isr.clone()
    }
}

fn response_with(partition: AlterPartitionResponsePartitionData) -> AlterPartitionResponse {
    AlterPartitionResponse {
        topics: vec![AlterPartitionResponseTopicData {
            topic_id: TOPIC,
            partitions: vec![partition],
        }],
        ..AlterPartitionResponse::default()
    }
}

pub(super) fn change_isr(isr: &[i32]) -> MetadataRecord {
    MetadataRecord::PartitionChange(PartitionChangeRecord {
        partition_id: 0,
        topic_id: TOPIC,
        isr: Some(isr.to_vec()),
        leader: metadata::image::NO_LEADER_CHANGE,
        ..PartitionChangeRecord::default()
    })
}

pub(super) fn change_leader(leader: i32, isr: &[i32]) -> MetadataRecord {
    MetadataRecord::PartitionChange(PartitionChangeRecord {
        partition_id: 0,
        topic_id: TOPIC,
        isr: Some(isr.to_vec()),
        leader,
        ..PartitionChangeRecord::default()
    })
}

/// Waits until something holds.
pub(super) fn until(what: &str, holds: impl Fn() -> bool) {
    testkit::Poll::new(TIMEOUT.as_secs(), 5).until(what, holds);
}

impl Node {
    fn new(fixture: Fixture) -> Node {
        let replicas = fixture.replicas().clone();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let weak = Arc::downgrade(&replicas);
        std::thread::spawn(move || {
            for connection in listener.incoming() {
                let (connection, replicas) = (connection.unwrap(), weak.clone());
                std::thread::spawn(move || serve(connection, &replicas));
            }
        });
        let followers = Followers::new(
            replicas,
            fixture.config.node_id,
            broker_config::secured::Way::default(),
            fixture.halt.clone(),
        );
        Node {
            fixture,
            followers,
            port,
        }
    }

    pub(super) fn apply(&mut self, records: Vec<MetadataRecord>) {
        let delta = self.fixture.apply(records);
        self.followers.apply(&self.fixture.image, &delta);
    }

    pub(super) fn registration(&self, kind: Kind) -> MetadataRecord {
        let id = self.fixture.config.node_id.0;
        let feature = BrokerFeature {
            name: REPLICATION.into(),
            min_supported_version: 0,
            max_supported_version: 1,
        };
        MetadataRecord::RegisterBroker(RegisterBrokerRecord {
            broker_id: id,
            broker_epoch: 10 + i64::from(id),
            end_points: vec![BrokerEndpoint {
                name: "PLAINTEXT".into(),
                host: "127.0.0.1".into(),
                port: self.port,
                security_protocol: 0,
            }],
            features: match kind {
                Kind::Ours => vec![feature],
                Kind::ApacheKafkas => Vec::new(),
            },
            fenced: false,
            ..RegisterBrokerRecord::default()
        })
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.followers.stop();
    }
}

/// Answers one connection until it ends.
fn serve(mut connection: TcpStream, replicas: &Weak<Replicas>) {
    let mut length = [0; 4];
    while connection.read_exact(&mut length).is_ok() {
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        connection.read_exact(&mut frame).unwrap();
        let Some(replicas) = replicas.upgrade() else {
            return;
        };
        let mut reader = Reader::new(Bytes::from(frame));
        let (api, header) = RequestHeader::read_any(&mut reader).unwrap();
        let version = header.request_api_version;
        let guide = |version| Guide::for_test(&replicas, &Image::default(), version);
        let response = match api {
            ApiKey::ApiVersions => framed(api, &header, &versions()),
            ApiKey::Fetch => {
                let request = FetchRequest::decode(&mut reader, version).unwrap();
                framed(api, &header, &answer(fetch(guide(version), &request, None)))
            }
            ApiKey::ListOffsets => {
                let request = ListOffsetsRequest::decode(&mut reader, version).unwrap();
                framed(api, &header, &answer(list_offsets(guide(version), request)))
            }
            other => panic!("a follower does not ask {other:?}"),
        };
        drop(replicas);
        if connection.write_all(&response).is_err() {
            return;
        }
    }
}

fn versions() -> ApiVersionsResponse {
    let served = [ApiKey::Fetch, ApiKey::ListOffsets, ApiKey::ApiVersions];
    ApiVersionsResponse {
        api_keys: served
            .map(|api| ApiVersion {
                api_key: api.key(),
                min_version: api.versions().0,
                max_version: api.versions().1,
            })
            .into(),
        ..ApiVersionsResponse::default()
    }
}

fn framed<M: Message>(api: ApiKey, request: &RequestHeader, response: &M) -> Bytes {
    let mut writer = Writer::framed();
    let header = ResponseHeader {
        correlation_id: request.correlation_id,
    };
    let version = request.request_api_version;
    header
        .encode(&mut writer, ResponseHeader::version(api, version))
        .unwrap();
    response.encode(&mut writer, version).unwrap();
    Records::from_segments(writer.finish_frame().unwrap())
        .to_bytes()
        .unwrap()
}
