//! The administrator: it creates the topics, and then changes configurations and re-creates a topic under load.

use std::collections::BTreeMap;

use controller::{CreatePartitions, CreateTopic, Reassignment};
use model::{BrokerId, CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE, TopicPartition, is_internal};
use storage::JournalKey;

use super::super::clients::GroupKind;
use super::{Asker, Change, Event, Flight, Question, Setup, World};
use crate::records::{DATA, FLEETING};

const PARTITIONS: i32 = 2;

impl World {
    /// The topics that stay, with their partitions.
    fn first_topics(&self) -> BTreeMap<&'static str, i32> {
        let states = (self.crowd.kind == GroupKind::Share).then_some(SHARE_GROUP_STATE);
        let internal = [CONSUMER_OFFSETS, TRANSACTION_STATE].into_iter().chain(states);
        let others = [(DATA, PARTITIONS), (self.crowd.topic, PARTITIONS)];
        internal.map(|name| (name, 1)).chain(others).collect()
    }

    /// The topics are made, once there are brokers for them; later the minimum is changed.
    pub(super) fn administer(&mut self) {
        let nodes = self.hosts.values().filter_map(|host| host.node.as_ref());
        let mut active = nodes.filter(|node| node.quorum.is_active());
        let Some(active) = active.next().map(|node| node.id) else {
            return self.post(100, Event::Administer);
        };
        let change = match self.rests && self.has_topic {
            true => self
                .lost_when_empty()
                .map(Change::ElectUncleanly)
                .or_else(|| self.resume_uploads()),
            false => Some(self.draw_change()),
        };
        let Some(change) = change else {
            return self.post(1_000, Event::Administer);
        };
        self.tell(|| format!("an administrator wants {change:?}"));
        let question = Question::Administer(change);
        self.ask(Asker::Administrator, active, Flight::Client, question);
    }

    /// A partition that was made while one broker alone counted as serving, whose disk was gone by then. No controller can
    /// know that nothing is lost with it: an administrator has to say so.
    fn lost_when_empty(&self) -> Option<TopicPartition> {
        self.metadata.topics.partitions().find_map(|(topic, index, it)| {
            let key = JournalKey {
                topic_id: topic.id,
                topic_partition: TopicPartition::new(topic.name.clone(), index),
            };
            let is_gone = |id: &BrokerId| self.node(*id).is_some_and(|node| node.logs.has_lost_dir(it));
            let heirs = [&it.isr[..], &it.eligible_leader_replicas, &it.last_known_elr].concat();
            let is_lost = it.leader.is_none() && !heirs.is_empty() && heirs.iter().all(is_gone);
            (is_lost && self.witness.count(&key) == 0).then_some(key.topic_partition)
        })
    }

    /// A broker that was down while tiering was disabled and enabled again takes its deleted segments for lost ones. The
    /// administrator does what its error says. In any other seed, that error keeps the cluster from settling.
    fn resume_uploads(&mut self) -> Option<Change> {
        let mut nodes = self.hosts.values().filter_map(|host| host.node.as_ref());
        let (tp, holder) = nodes.find_map(|node| node.wanted_leader())?;
        self.metadata.tier(&tp.topic).filter(|tier| tier.generation > 1)?;
        let partition = self.metadata.topics.by_name(&tp.topic)?.partition(tp.partition)?;
        let mut replicas = (!partition.is_moving()).then(|| partition.replicas.clone())?;
        if replicas.first() == Some(&holder) {
            return Some(Change::ElectPreferred(tp.clone()));
        }
        replicas.sort_by_key(|id| *id != holder);
        self.operator.places.remove(&(tp.topic.clone(), tp.partition));
        Some(Change::Reassign(Reassignment {
            topic: tp.topic.clone(),
            partition: tp.partition,
            replicas: Some(replicas),
        }))
    }

    fn draw_change(&mut self) -> Change {
        let replicas = self.options.nodes.min(3);
        let (setup, tiered) = (self.config.setup, self.config.tiered);
        // Disabling deletes records, which a compacted topic must keep.
        let toggles = tiered.is_some_and(|it| it.toggles) && !self.config.compacted.contains(&DATA);
        let create = |name: &str, num_partitions| {
            let mut configs = match setup {
                Setup::PageCache if name == DATA => vec![("durability".into(), Some("pagecache".into()))],
                Setup::Unclean if [DATA, FLEETING].contains(&name) => {
                    vec![("unclean.leader.election.enable".into(), Some("true".into()))]
                }
                _ => Vec::new(),
            };
            if tiered.is_some() && !is_internal(name) {
                configs.push(("remote.storage.enable".into(), Some("true".into())));
            }
            CreateTopic {
                name: name.into(),
                num_partitions,
                replication_factor: i16::try_from(replicas).unwrap_or(1),
                configs,
                ..CreateTopic::default()
            }
        };
        match self.random.below(5) {
            _ if !self.has_topic => {
                let topics = self.first_topics().into_iter();
                Change::CreateTopics(
                    topics
                        .map(|(name, partitions)| create(name, partitions))
                        .collect(),
                )
            }
            0 if !setup.needs_two() => {
                Change::Minimum(1 + self.random.below(replicas.unsigned_abs().into()) as usize)
            }
            0 if setup == Setup::PageCache => {
                let value = if self.random.one_in(2) {
                    "fsync"
                } else {
                    "pagecache"
                };
                Change::Durability(DATA, value)
            }
            1 => Change::DeleteTopic(FLEETING),
            2 if self.random.one_in(3) => Change::CreatePartitions(CreatePartitions {
                name: FLEETING.into(),
                count: 2,
                assignments: None,
            }),
            2 => Change::DeleteTopic(FLEETING),
            3 if toggles => Change::ToggleTiering(DATA),
            _ => Change::CreateTopics(vec![create(FLEETING, 1)]),
        }
    }
}
