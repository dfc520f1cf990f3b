//! Which of its records a starting broker still has. The controller removes its other replicas from the ISR and from the eligible
//! leader replicas. Kafka: `CleanShutdownFileHandler` (KIP-966), which vouches only for a clean shutdown.

use std::io;
use std::sync::Arc;

use metadata::Image;
use metadata::image::{Broker, ConfigKind};
use model::{BrokerEpoch, BrokerId, Uuid};
use planted::Plant;
use replication::{Durability, is_counted_on};
use storage::{DirLives, LastShutdown, LogDir, Shutdown};

use crate::PartitionKey;
use crate::directories::{DirSlot, has_lost_dir};

/// A locked log directory, before its logs are opened.
#[derive(Clone, Debug)]
pub struct OpenedDir {
    /// The directory.
    pub log_dir: Arc<LogDir>,
    /// `directory.id` in its `meta.properties`.
    pub directory_id: Uuid,
    /// How it was last shut down.
    pub last_shutdown: LastShutdown,
    /// The last registrations of this broker during which it was online.
    pub lives: DirLives,
}

impl OpenedDir {
    fn is_clean(&self) -> bool {
        self.last_shutdown.shutdown == Shutdown::Clean
    }

    /// Whether it was online during a registration. Apache Kafka records that only at a clean shutdown.
    fn was_online_in(&self, registration: &Broker) -> bool {
        (self.is_clean() && self.last_shutdown.broker_epoch == Some(registration.epoch))
            || self.lives.know(registration.epoch, registration.incarnation_id)
            || Plant::TrustNewDisks.is_planted()
    }

    /// Durably records the process that is about to register. If it crashes before it can record its epoch, this directory may
    /// still have the only replica of some records.
    pub fn note_incarnation(&self, incarnation_id: Uuid, registered: Option<&Broker>) -> io::Result<()> {
        if Plant::NoteLate.is_planted() {
            return Ok(());
        }
        let known = registered.filter(|it| self.was_online_in(it));
        self.log_dir
            .note_lives(known.map(|it| it.epoch), Some(incarnation_id))
    }
}

/// What a registration says about the broker's previous process.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Kept {
    /// The registration since which all but the doubtful replicas have every record that they reported.
    pub since: Option<BrokerEpoch>,
    /// The replicas that may have lost records.
    pub doubtful: Vec<PartitionKey>,
}

impl Kept {
    /// Vouches for nothing unless every registered directory is present and was online during that registration. `marked` are
    /// the replicas with an [`EarlyMark`](crate::early_mark::EarlyMark); `durability` is the broker's own `log.durability`.
    pub fn of(
        dirs: &[OpenedDir],
        slots: &[impl DirSlot],
        image: &Image,
        id: BrokerId,
        durability: Durability,
        marked: Vec<PartitionKey>,
    ) -> Kept {
        let is_present = |id: &Uuid| dirs.iter().any(|dir| dir.directory_id == *id);
        let registered = image.cluster.broker(id).filter(|broker| {
            broker.log_dirs.iter().all(is_present) && dirs.iter().all(|dir| dir.was_online_in(broker))
        });
        let mut kept = Kept {
            since: registered.map(|broker| broker.epoch),
            doubtful: Vec::new(),
        };
        let has_crashed = registered.is_some() && !dirs.iter().all(OpenedDir::is_clean);
        if has_crashed && !Plant::ElectAfterCrash.is_planted() {
            kept.doubtful = acknowledged_from_page_cache(image, id, durability);
            if !Plant::BelieveTheSetting.is_planted() {
                kept.doubtful.extend(marked);
            }
        }
        let lost = image
            .topics
            .partitions()
            .filter(|(.., it)| is_counted_on(it, id, None) && has_lost_dir(slots, it, id));
        kept.doubtful
            .extend(lost.map(|(topic, index, _)| (topic.id, index)));
        for dir in dirs {
            match dir.log_dir.lacking() {
                Ok(lacking) => kept.doubtful.extend(lacking),
                Err(_) => kept.since = None,
            }
        }
        kept
    }

    /// Apache Kafka's field, for controllers that do not know the doubtful replicas.
    pub fn previous_broker_epoch(&self) -> Option<BrokerEpoch> {
        self.since.filter(|_| self.doubtful.is_empty())
    }
}

/// The broker's replicas of topics with `durability=pagecache`.
fn acknowledged_from_page_cache(image: &Image, id: BrokerId, own: Durability) -> Vec<PartitionKey> {
    let of_cluster = image.configs.of(ConfigKind::BROKER, "").get("log.durability");
    let is_durable = |topic: &str| {
        let set = image.configs.topic(topic).get("durability").or(of_cluster);
        set.map_or(own == Durability::Fsync, |value| &**value == "fsync")
    };
    let topics = image.topics.iter().filter(|topic| !is_durable(&topic.name));
    let replicas = topics.flat_map(|topic| {
        let held = topic
            .partitions
            .iter()
            .filter(|(_, it)| it.replicas.contains(&id));
        held.map(|(index, _)| (topic.id, *index))
    });
    replicas.collect()
}
