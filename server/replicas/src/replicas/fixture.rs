//! Replicas on a folder of their own, with metadata made up as the test needs it: no socket, no controller.

#![expect(
    clippy::unwrap_used,
    clippy::new_without_default,
    reason = "only tests use this module"
)]

use std::sync::Arc;

use broker_config::NodeConfig;
use broker_config::storage_dirs::OpenedDir;
use broker_runtime::clock::now_ms;
use broker_runtime::descriptors::Descriptors;
use broker_runtime::halt::Halt;
use bytes::Bytes;
use metadata::{Delta, Image, MetadataRecord};
use model::{BrokerEpoch, BrokerId, Uuid};
use replication::{Accepted, Acks, AppendRefused};
use storage::{Disk, LogDir, Origin, RealDisk};
use tempfile::TempDir;
use wire::internal::metadata_log::{
    ConfigRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord, RemoveTopicRecord,
    TopicRecord,
};
use wire::records::BatchBuilder;

use super::{AskController, HostedPartition, OpenReplicas, Replicas, ReplicasError};

const NODE: BrokerId = BrokerId(1);

pub struct Fixture {
    pub dir: TempDir,
    disk: Arc<dyn Disk>,
    pub config: Arc<NodeConfig>,
    pub halt: Arc<Halt>,
    pub image: Image,
    replicas: Option<Arc<Replicas>>,
    topics: u8,
    /// The files that the next start may open.
    pub(crate) descriptors: Descriptors,
    /// The directory that new partitions are assigned to.
    pub assigned: Uuid,
    broker_epoch: i64,
    ask_controller: AskController,
}

impl Fixture {
    /// One log directory and the defaults.
    pub fn new() -> Fixture {
        Fixture::with(&[])
    }

    /// One log directory and `more` in `server.properties`.
    pub fn with(more: &[(&str, &str)]) -> Fixture {
        Fixture::on(Arc::new(RealDisk), more)
    }

    /// The same on another disk.
    pub fn on(disk: Arc<dyn Disk>, more: &[(&str, &str)]) -> Fixture {
        Fixture::of_cluster(disk, more, Arc::new(|_, answered| answered(None)))
    }

    /// A node among others, whose controller is the test.
    pub fn of_cluster(disk: Arc<dyn Disk>, more: &[(&str, &str)], ask_controller: AskController) -> Fixture {
        let dir = tempfile::tempdir().unwrap();
        let settings = testkit::settings_in(&dir.path().join("data"), more);
        let config = NodeConfig::from_properties(settings).unwrap();
        let mut fixture = Fixture {
            dir,
            disk,
            config: Arc::new(config),
            halt: Arc::default(),
            image: Image::default(),
            replicas: None,
            topics: 0,
            descriptors: Descriptors::of_process(),
            assigned: Uuid([1; 16]),
            broker_epoch: 0,
            ask_controller,
        };
        fixture.open().unwrap();
        fixture
    }

    /// Opens what is on the disk, with a new registration: what this node led it leads in a new epoch.
    pub fn open(&mut self) -> Result<(), ReplicasError> {
        self.register();
        let dirs = self.config.log_dirs.iter().zip(1u8..).map(|(path, number)| {
            let log_dir = LogDir::open(self.disk.clone(), path).unwrap();
            let last_shutdown = log_dir.take_last_shutdown().unwrap();
            OpenedDir {
                log_dir: Arc::new(log_dir),
                directory_id: Uuid([number; 16]),
                last_shutdown,
                lives: Default::default(),
            }
        });
        let open = OpenReplicas {
            opening: Arc::default(),
            config: self.config.clone(),
            halt: self.halt.clone(),
            dirs: dirs.collect(),
            image: Arc::new(self.image.clone()),
            descriptors: self.descriptors,
            ask_controller: self.ask_controller.clone(),
            metrics: Arc::default(),
        };
        let replicas = Replicas::open(open)?;
        replicas.set_broker_epoch(BrokerEpoch(self.broker_epoch));
        replicas.become_as(&self.image);
        self.replicas = Some(replicas);
        Ok(())
    }

    fn register(&mut self) {
        self.broker_epoch += 1;
        let registration = RegisterBrokerRecord {
            broker_id: self.config.node_id.0,
            broker_epoch: self.broker_epoch,
            ..RegisterBrokerRecord::default()
        };
        let led = self.image.topics.partitions();
        let led = led.filter(|(_, _, partition)| partition.leader == Some(NODE));
        let led = led.map(|(topic, partition_id, _)| {
            MetadataRecord::PartitionChange(PartitionChangeRecord {
                partition_id,
                topic_id: topic.id,
                leader: NODE.0,
                ..PartitionChangeRecord::default()
            })
        });
        let mut records = vec![MetadataRecord::RegisterBroker(registration)];
        records.extend(led);
        for record in records {
            self.image.apply(&record, &mut Delta::default()).unwrap();
        }
    }

    pub fn replicas(&self) -> &Arc<Replicas> {
        self.replicas.as_ref().unwrap()
    }

    /// Stops in order.
    pub fn close(&mut self) {
        if let Some(replicas) = self.replicas.take() {
            replicas.begin_stop();
            replicas.close(BrokerEpoch(7));
        }
    }

    /// Ends as a killed process does: nothing is closed, what was written is there.
    pub fn kill(&mut self) {
        if let Some(replicas) = self.replicas.take() {
            replicas.abandon();
        }
    }

    /// Writes metadata records and has the replicas act on them. Yields what changed.
    pub fn apply(&mut self, records: impl IntoIterator<Item = MetadataRecord>) -> Delta {
        let mut delta = Delta::default();
        for record in records {
            self.image.apply(&record, &mut delta).unwrap();
        }
        if let Some(replicas) = &self.replicas {
            replicas.apply(&self.image, &delta);
        }
        delta
    }

    /// A topic with that many partitions, which this node leads.
    pub fn topic(&mut self, name: &str, partitions: i32, settings: &[(&str, &str)]) -> Uuid {
        self.topics += 1;
        let topic_id = Uuid([self.topics; 16]);
        let mut records = vec![MetadataRecord::Topic(TopicRecord {
            name: name.into(),
            topic_id,
        })];
        for (setting, value) in settings {
            records.push(MetadataRecord::Config(ConfigRecord {
                resource_type: 2,
                resource_name: name.into(),
                name: (*setting).into(),
                value: Some((*value).into()),
            }));
        }
        records.extend((0..partitions).map(|partition_id| {
            MetadataRecord::Partition(PartitionRecord {
                partition_id,
                topic_id,
                replicas: vec![NODE.0],
                isr: vec![NODE.0],
                leader: NODE.0,
                leader_epoch: 0,
                partition_epoch: 0,
                directories: vec![self.assigned],
                ..PartitionRecord::default()
            })
        }));
        self.apply(records);
        topic_id
    }

    /// Has the replicas try again what they could not do, as the loader does now and then.
    pub fn try_again(&self) {
        let mut delta = Delta::default();
        for (id, partition) in self.replicas().unhosted() {
            let topic = self.image.topics.by_id(id).unwrap();
            delta.partition_changed(id, &topic.name, partition);
        }
        self.replicas().apply(&self.image, &delta);
    }

    /// What a look for room finds once a disk that was full has some.
    pub fn look_for_room(&self, topic: &str) {
        self.replicas()
            .partition(topic, 0)
            .unwrap()
            .dir()
            .used(usize::MAX);
    }

    /// The same as [`Fixture::set`] for a broker that has opened its logs and acts on nothing yet.
    pub fn set_while_starting(&mut self, topic: &str, setting: &str, value: &str) {
        let replicas = self.replicas.take();
        self.set(topic, setting, value);
        self.replicas = replicas;
        self.replicas().become_as(&self.image);
    }

    pub fn set(&mut self, topic: &str, setting: &str, value: &str) {
        self.apply([MetadataRecord::Config(ConfigRecord {
            resource_type: 2,
            resource_name: topic.into(),
            name: setting.into(),
            value: Some(value.into()),
        })]);
    }

    pub fn delete_topic(&mut self, topic_id: Uuid) {
        self.apply([MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id })]);
    }

    /// Another leader for a partition, or none.
    pub fn lead(&mut self, topic_id: Uuid, partition_id: i32, leader: i32) {
        self.apply([MetadataRecord::PartitionChange(PartitionChangeRecord {
            partition_id,
            topic_id,
            leader,
            ..PartitionChangeRecord::default()
        })]);
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        self.kill();
    }
}

pub fn batch(value: &[u8]) -> Bytes {
    let mut builder = BatchBuilder::new();
    builder.append(now_ms(), None, Some(value), &[]).unwrap();
    builder.build().unwrap()
}

/// Appends one record and waits until it is committed.
pub fn commit(partition: &Arc<HostedPartition>, value: &[u8]) -> Accepted {
    let (sender, receiver) = std::sync::mpsc::channel();
    let on_commit = move |outcome| sender.send(outcome).unwrap();
    let accepted = partition
        .append_internal(&batch(value), Origin::Client, now_ms(), on_commit)
        .unwrap();
    let outcome = receiver.recv_timeout(std::time::Duration::from_secs(30)).unwrap();
    assert_eq!(outcome, replication::ProduceOutcome::Replicated);
    accepted
}

pub fn append(partition: &Arc<HostedPartition>, acks: Acks) -> Result<Accepted, AppendRefused> {
    append_value(partition, acks, b"x")
}

/// Has the directory of a partition find that it is full.
pub fn run_out_of_room(partition: &HostedPartition) {
    let full = std::io::Error::from(std::io::ErrorKind::StorageFull);
    partition.dir().write_failed(partition.topic_partition(), &full);
}

pub(super) fn append_value(
    partition: &Arc<HostedPartition>,
    acks: Acks,
    value: &[u8],
) -> Result<Accepted, AppendRefused> {
    partition.append(&batch(value), Origin::Client, acks, now_ms(), || {
        panic!("nothing waits here")
    })
}
