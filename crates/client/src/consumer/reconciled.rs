//! A consumer in a group of KIP-848: the broker says what it is to have, by the ids of topics, and gives a partition to
//! the next member when this one no longer names it among its own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{TopicPartition, Uuid};
use wire::Str;
use wire::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};

use super::commits::{Identity, Renewal};
use super::group::{GroupEvent, Partitions, Subscription, when_missing};
use crate::client::Client;
use crate::config::ConsumerConfig;
use crate::error::ClientError;
use crate::group_offsets::GroupMetadata;
use crate::member::heartbeats::{self, Handed, Head, JOINS, PostOf, Protocol};
use crate::member::link::{Link, Told, Wish};
use crate::member::milliseconds;

/// Partitions as the coordinator names them.
type Keys = BTreeSet<(Uuid, i32)>;

fn keys(partitions: &Partitions) -> Keys {
    partitions
        .iter()
        .map(|(partition, id)| (*id, partition.partition))
        .collect()
}

#[derive(Clone, Debug, Default)]
struct Report {
    wanted: Arc<Subscription>,
    owned: Arc<Keys>,
    /// The serial number of the last assignment that the consumer took.
    taken: u64,
}

impl Wish for Report {
    fn forget(&mut self) {
        self.owned = Arc::default();
    }
}

#[derive(Debug)]
pub(super) struct Reconciled(Link<Report, (u64, Partitions)>);

impl Reconciled {
    pub(super) fn start(client: &Client, config: &ConsumerConfig, wanted: Subscription) -> Reconciled {
        let group = config.group_id.as_deref().unwrap_or_default();
        let who = GroupMetadata {
            member_id: heartbeats::new_member_id(),
            ..GroupMetadata::outsider(group, config.group_instance_id.clone())
        };
        let protocol = Heartbeats {
            client: client.clone(),
            config: config.clone(),
            sent: None,
            told: None,
            has_had_regex: false,
            looked_for: Arc::default(),
            target: None,
            names: BTreeMap::new(),
            handed: Handed::default(),
        };
        let report = Report {
            wanted: Arc::new(wanted),
            ..Report::default()
        };
        Reconciled(heartbeats::start(
            client.clone(),
            who,
            config.max_poll_interval,
            protocol,
            report,
        ))
    }

    pub(super) fn subscribe(&self, wanted: Subscription) {
        self.0.wish(|report| report.wanted = Arc::new(wanted));
    }

    pub(super) fn owns(&self, held: &Partitions) {
        self.0.wish(|report| report.owned = Arc::new(keys(held)));
    }

    pub(super) fn try_next(&mut self) -> Option<GroupEvent> {
        let told = self.0.try_next()?;
        Some(self.read(told))
    }

    pub(super) async fn next(&mut self) -> GroupEvent {
        let told = self.0.next().await;
        self.read(told)
    }

    fn read(&self, told: Told<(u64, Partitions)>) -> GroupEvent {
        match told {
            Told::Event((serial, partitions)) => {
                self.0.wish(|report| report.taken = serial);
                GroupEvent::Assigned(partitions)
            }
            Told::Lost => GroupEvent::Lost,
            Told::Failed(error) => GroupEvent::Failed(error),
        }
    }

    pub(super) fn identity(&self) -> Identity {
        Identity::of(self.0.standing(), Renewal::Epoch)
    }

    pub(super) async fn leave(self) {
        self.0.leave().await;
    }
}

struct Heartbeats {
    client: Client,
    config: ConsumerConfig,
    /// What the last heartbeat has said: before its answer, and after.
    sent: Option<(Arc<Subscription>, Keys)>,
    told: Option<(Arc<Subscription>, Keys)>,
    /// Then "none" has to be said, which version 0 cannot.
    has_had_regex: bool,
    /// The subscription whose topics were asked for, and so made.
    looked_for: Arc<Subscription>,
    /// What it is to have, until the consumer was told all of that.
    target: Option<Keys>,
    /// Of the topics that it has: one that was deleted keeps its name until the broker takes it away.
    names: BTreeMap<Uuid, Arc<str>>,
    handed: Handed<Keys>,
}

impl Heartbeats {
    fn owned(&mut self, report: &Report) -> Keys {
        let handed = self.handed.since(report.taken).flatten();
        handed.chain(report.owned.iter()).copied().collect()
    }

    /// Tells the consumer of the part of the target whose names are known, so that a topic which is not holds up no other.
    fn hand_over(&mut self, post: &PostOf<Self>) {
        let Some(target) = &self.target else {
            return;
        };
        let ids: BTreeSet<Uuid> = target.iter().map(|(id, _)| *id).collect();
        self.names.retain(|id, _| ids.contains(id));
        let metadata = self.client.metadata();
        let known = metadata.topics().filter(|topic| ids.contains(&topic.id));
        self.names
            .extend(known.map(|topic| (topic.id, topic.name.clone())));
        let named =
            |(id, index): &(Uuid, i32)| Some((TopicPartition::new(self.names.get(id)?.clone(), *index), *id));
        let partitions: Partitions = target.iter().filter_map(named).collect();
        let (keys, is_whole) = (keys(&partitions), self.names.len() == ids.len());
        if self.handed.newest() != Some(&keys) {
            post.tell((self.handed.push(keys), partitions));
        }
        if is_whole {
            self.target = None;
        }
    }
}

impl Protocol for Heartbeats {
    type Request = ConsumerGroupHeartbeatRequest;
    type Wish = Report;
    type Event = (u64, Partitions);
    const KIND: &'static str = "consumer";
    const REMEDY: &'static str = "KIP-848 requires Apache Kafka 4.0 or later; set group.protocol=classic";

    fn request(&mut self, who: &GroupMetadata, report: &Report) -> ConsumerGroupHeartbeatRequest {
        let mut request = ConsumerGroupHeartbeatRequest {
            group_id: who.group_id.as_str().into(),
            member_id: who.member_id.as_str().into(),
            member_epoch: who.generation,
            instance_id: who.group_instance_id.as_deref().map(Str::from),
            ..ConsumerGroupHeartbeatRequest::default()
        };
        let owned = match who.generation {
            ..JOINS => return request,
            JOINS => Keys::new(),
            _ => self.owned(report),
        };
        let (told, wanted) = (self.told.take(), &report.wanted);
        // Who says all is told all, also where an answer with its partitions was lost.
        if told.is_none() {
            request.rebalance_timeout_ms = milliseconds(self.config.max_poll_interval);
            request.rack_id = self.client.config().client_rack.as_deref().map(Str::from);
            request.server_assignor = self.config.group_remote_assignor.as_deref().map(Str::from);
        }
        if told.as_ref().is_none_or(|(told, _)| told != wanted) {
            self.has_had_regex |= !wanted.regex.is_empty();
            request.subscribed_topic_names = Some(wanted.topics.iter().map(|it| Str::from(&**it)).collect());
            request.subscribed_topic_regex = self.has_had_regex.then(|| wanted.regex.as_str().into());
        }
        if told.is_none_or(|(_, told)| told != owned) {
            let mut topics: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
            for (id, index) in &owned {
                topics.entry(*id).or_default().push(*index);
            }
            let topic = |(topic_id, partitions)| TopicPartitions { topic_id, partitions };
            request.topic_partitions = Some(topics.into_iter().map(topic).collect());
        }
        self.sent = Some((wanted.clone(), owned));
        request
    }

    fn fit(request: &mut ConsumerGroupHeartbeatRequest, version: i16) -> Result<(), ClientError> {
        if version == 0 && request.subscribed_topic_regex.is_some() {
            return Err(ClientError::refused(
                "the broker does not support regular expression subscriptions; use subscribe_pattern",
            ));
        }
        Ok(())
    }

    fn head(answer: &ConsumerGroupHeartbeatResponse) -> Head<'_> {
        Head {
            code: answer.error_code,
            message: answer.error_message.as_ref(),
            epoch: answer.member_epoch,
            interval_ms: answer.heartbeat_interval_ms,
        }
    }

    fn take(&mut self, answer: ConsumerGroupHeartbeatResponse, _: &GroupMetadata, post: &PostOf<Self>) {
        self.told = self.sent.take();
        if let Some(assignment) = answer.assignment {
            let topics = assignment.topic_partitions.iter();
            let keys = topics.flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)));
            self.target = Some(keys.collect());
            self.hand_over(post);
        }
    }

    async fn look_up(&mut self, report: &Report, post: &PostOf<Self>) -> bool {
        let wanted = &report.wanted;
        if self.target.is_none() && self.looked_for == *wanted {
            return true;
        }
        let looked = match wanted.regex.is_empty() {
            true => {
                self.client
                    .refresh_topics(&wanted.topics, when_missing(&self.config))
                    .await
            }
            false => self.client.refresh_all().await.map(drop),
        };
        match looked {
            Ok(()) => self.looked_for = wanted.clone(),
            Err(error) => tracing::debug!(%error, "cannot resolve the ids of assigned topics to names"),
        }
        self.hand_over(post);
        self.target.is_none() && self.looked_for == *wanted
    }

    fn is_news(&mut self, report: &Report) -> bool {
        let now = (report.wanted.clone(), self.owned(report));
        self.told.as_ref() != Some(&now)
    }

    fn has_nothing(&self) -> bool {
        self.handed.newest().is_none_or(Keys::is_empty)
    }

    fn forget(&mut self) {
        (self.told, self.target) = (None, None);
        self.handed.clear();
    }
}
