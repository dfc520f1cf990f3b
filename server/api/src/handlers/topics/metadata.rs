//! `Metadata`: the brokers, and where the partitions of topics are.
//!
//! - v0: an empty list means all topics; v1: null does, and an empty list means none. Brokers have racks, topics say
//!   whether they are internal. v4: the client may forbid that topics are made. v5: offline replicas. v7: leader epochs.
//!   v8 (KIP-430): what the client may do. v10 (KIP-516): topic ids; v12: topics can be asked for by id.
//! - A topic that does not exist is made where broker and client allow it (`auto.create.topics.enable`). Kafka answers
//!   that such a topic is unknown, and expects the question again; here the answer waits until the topic is led, so that
//!   the first produce succeeds (cases 10, 11).
//! - What the client may not describe is left out of all topics, and refused where it is named, whether it exists or not. A
//!   topic is made only for who may make it, and in its name.
//! - Each topic is answered once however often it is asked for, and with an error once the answer is as large as one may
//!   be (bad input 39).

use std::sync::Arc;

use ::metadata::Image;
use ::metadata::image::{Broker, Partition, Topic};
use broker_cluster::{auto_create, may_be_asked_for};
use model::acl::{Operation, Resource, ResourceType};
use model::{BrokerId, ErrorCode, Uuid, is_internal, validate_topic_name};
use wire::Str;
use wire::messages::metadata::{
    MetadataRequest as Request, MetadataRequestTopic, MetadataResponse as Response, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic,
};

use super::View;
use crate::dispatch::{
    Access, AnswerBudget, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights,
};
use crate::handlers::distinct;

/// The most partitions that are told of on a network thread: about a millisecond.
const INLINE_PARTITIONS_MAX: usize = 2_000;

/// What the lists of brokers of one partition take, about.
const PARTITION_LISTS: usize = 48;

/// librdkafka 2.12 drops a partition's new leader if the same response omits the old one from the brokers, and asks again only a
/// second later. So its clients see a failed broker for longer than that interval.
const FAILED_BROKER_LISTED_MS: i64 = 1_500;

/// The handler.
pub struct Metadata;

impl Handler for Metadata {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::Topic),
        (Operation::Create, ResourceType::Topic),
        (Operation::Create, ResourceType::Cluster),
        (Operation::Describe, ResourceType::Cluster),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let question = Question {
            version: context.api_version,
            listener: context.listener().name.clone(),
            cluster_id: node.cluster_id.clone(),
            rights: node.rights(context),
            auto_create: node.config.topics.auto_create,
            still_listed: match context.connection.software.get() {
                Some(it) if it.name.contains("rdkafka") || it.name.starts_with("confluent-kafka") => {
                    node.metadata.failed_within(FAILED_BROKER_LISTED_MS)
                }
                _ => Vec::new(),
            },
            request,
        };
        let image = node.metadata.image();
        let missing = question.to_make(&image);
        if missing.is_empty() {
            return question.reply(image);
        }
        let (node, context) = (node.clone(), context.clone());
        let answer = async move {
            // Whether the topics were made shows in the image.
            auto_create(&node.cluster, Some(&context), &missing).await;
            question.reply(node.metadata.image())
        };
        Reply::of_future(answer, Keeps::Request)
    }
}

/// A request and what its answer depends on beside the image.
struct Question {
    version: i16,
    listener: String,
    cluster_id: Arc<str>,
    rights: Rights,
    /// `auto.create.topics.enable`.
    auto_create: bool,
    /// Fenced brokers that this client is told of all the same.
    still_listed: Vec<BrokerId>,
    request: Request,
}

impl Question {
    /// The topics that are asked for one by one; `None` for all.
    fn topics(&self) -> Option<&[MetadataRequestTopic]> {
        let topics = self.request.topics.as_deref()?;
        (self.version > 0 || !topics.is_empty()).then_some(topics)
    }

    /// Whether topics are to be made that do not exist.
    fn makes_topics(&self) -> bool {
        // Before version 4 the client cannot say.
        self.auto_create && (self.version < 4 || self.request.allow_auto_topic_creation)
    }

    /// The topics that do not exist and may be made.
    fn to_make(&self, image: &Image) -> Vec<Arc<str>> {
        if !self.makes_topics() || self.is_wrong() {
            return Vec::new();
        }
        let topics = self.topics().unwrap_or_default().iter();
        let names = topics
            .filter(|topic| topic.topic_id.is_zero())
            .filter_map(|topic| topic.name.as_ref());
        distinct(names)
            .filter(|name| may_be_asked_for(name) && image.topics.by_name(name).is_none())
            .filter(|name| {
                // A refusal is audited once, when it is answered.
                let could = |resource: Resource<'_>| self.rights.could(Operation::Create, resource);
                self.rights.sees_topic(name) && (could(Resource::CLUSTER) || could(Resource::topic(name)))
            })
            .map(|name| Arc::from(&**name))
            .collect()
    }

    /// Versions 10 and 11 have topic ids in answers only.
    fn is_wrong(&self) -> bool {
        let by_id = |topic: &MetadataRequestTopic| topic.name.is_none() || !topic.topic_id.is_zero();
        self.version < 12 && self.topics().is_some_and(|topics| topics.iter().any(by_id))
    }

    /// The answer, made where it holds up nobody.
    fn reply(self, image: Arc<Image>) -> Reply<Response> {
        if self.is_large(&image) {
            Reply::blocking(move || self.answer(&image))
        } else {
            Reply::Now(self.answer(&image))
        }
    }

    fn is_large(&self, image: &Image) -> bool {
        let mut left = INLINE_PARTITIONS_MAX;
        let mut is_beyond = |topic: &Topic| {
            let partitions = topic.partition_count().max(1);
            left = left.saturating_sub(partitions);
            left == 0
        };
        match self.topics() {
            None => image.topics.iter().any(|topic| is_beyond(topic)),
            Some(topics) => topics
                .iter()
                .filter_map(|topic| lookup(image, topic.topic_id, topic.name.as_ref()))
                .any(is_beyond),
        }
    }

    fn answer(&self, image: &Image) -> Response {
        if let Some(topics) = self.topics()
            && self.is_wrong()
        {
            return Response {
                topics: topics.iter().map(refused).collect(),
                ..Response::default()
            };
        }
        let mut budget = AnswerBudget::default();
        let view = View {
            image,
            listener: &self.listener,
        };
        let mut brokers = describe_brokers(&view);
        // Controllers do not serve clients (KIP-590): any broker passes on what is the controller's.
        let controller_id = brokers.first().map_or(-1, |broker| broker.node_id);
        let is_unlisted = |id: &&BrokerId| brokers.iter().all(|it| it.node_id != id.0);
        let failed = self
            .still_listed
            .iter()
            .filter(is_unlisted)
            .filter_map(|id| image.cluster.broker(*id));
        let failed: Vec<_> = failed
            .filter_map(|broker| describe_broker(&view, broker))
            .collect();
        brokers.extend(failed);
        let topics = match self.topics() {
            None => image
                .topics
                .iter()
                .filter(|topic| self.rights.sees_topic(&topic.name))
                .map(|topic| self.describe(&view, topic, &mut budget))
                .collect(),
            Some(topics) => {
                let keys: Vec<(Uuid, Option<&Str>)> = topics
                    .iter()
                    .map(|topic| (topic.topic_id, topic.name.as_ref()))
                    .collect();
                distinct(keys.iter())
                    .map(|(id, name)| self.find(&view, *id, *name, &mut budget))
                    .collect()
            }
        };
        Response {
            throttle_time_ms: 0,
            brokers,
            cluster_id: Some(self.cluster_id.as_ref().into()),
            controller_id,
            topics,
            cluster_authorized_operations: self.cluster_operations(),
            error_code: 0,
        }
    }

    fn find(
        &self,
        view: &View<'_>,
        id: Uuid,
        name: Option<&Str>,
        budget: &mut AnswerBudget,
    ) -> MetadataResponseTopic {
        let (found, by_name) = (lookup(view.image, id, name), name.filter(|_| id.is_zero()));
        // Neither the id of a name is told, nor the name of an id.
        let forbidden = || MetadataResponseTopic {
            error_code: ErrorCode::TopicAuthorizationFailed.code(),
            name: by_name.cloned(),
            topic_id: id,
            ..MetadataResponseTopic::default()
        };
        let meant = found.map(|topic| &*topic.name).or(by_name.map(|name| &**name));
        if meant.is_some_and(|name| self.rights.on_topic(Operation::Describe, name).is_err()) {
            return forbidden();
        }
        if let Some(topic) = found {
            return self.describe(view, topic, budget);
        }
        match by_name {
            Some(name) if self.makes_topics() && !self.rights.may_create_topic(name) => {
                MetadataResponseTopic {
                    is_internal: is_internal(name),
                    ..forbidden()
                }
            }
            _ => self.unknown(view.image, id, name),
        }
    }

    fn unknown(&self, image: &Image, id: Uuid, name: Option<&Str>) -> MetadataResponseTopic {
        let collides = |name: &str| {
            let other = image.topics.colliding_with(name);
            other.is_some_and(|other| self.rights.sees_topic(other))
        };
        let (error, name) = match name {
            _ if !id.is_zero() => (ErrorCode::UnknownTopicId, None),
            None => (ErrorCode::InvalidRequest, None),
            Some(name) if validate_topic_name(name).is_err() || collides(name) => {
                (ErrorCode::InvalidTopicException, Some(name.clone()))
            }
            Some(name) => (ErrorCode::UnknownTopicOrPartition, Some(name.clone())),
        };
        let operations = name.as_ref().map(|name| self.topic_operations(name));
        MetadataResponseTopic {
            error_code: error.code(),
            is_internal: name.as_deref().is_some_and(is_internal),
            topic_authorized_operations: operations.unwrap_or(i32::MIN),
            // Only versions that can ask by id have a null name.
            name: if self.version >= 12 {
                name
            } else {
                Some(name.unwrap_or_default())
            },
            topic_id: id,
            ..MetadataResponseTopic::default()
        }
    }

    fn describe(&self, view: &View<'_>, topic: &Topic, budget: &mut AnswerBudget) -> MetadataResponseTopic {
        let room = budget.check();
        let shown = if room.is_ok() { usize::MAX } else { 0 };
        let partitions: Vec<MetadataResponsePartition> = topic
            .partitions
            .iter()
            .take(shown)
            .map(|(index, partition)| self.partition(view, *index, partition))
            .collect();
        // Beside it the three lists of brokers.
        budget.take(&partitions, PARTITION_LISTS);
        MetadataResponseTopic {
            error_code: room.map_or_else(|full| full.code().code(), |()| 0),
            name: Some(topic.name.as_ref().into()),
            topic_id: topic.id,
            is_internal: is_internal(&topic.name),
            partitions,
            topic_authorized_operations: self.topic_operations(&topic.name),
        }
    }

    /// What the client may do with a topic, where it asks.
    fn topic_operations(&self, name: &str) -> i32 {
        match self.request.include_topic_authorized_operations {
            true => self.rights.operations(Resource::topic(name)),
            false => i32::MIN,
        }
    }

    /// The same of the cluster: nothing, for who may not describe it.
    fn cluster_operations(&self) -> i32 {
        if !self.request.include_cluster_authorized_operations {
            return i32::MIN;
        }
        let allowed = self.rights.on_cluster(Operation::Describe);
        allowed.map_or(0, |()| self.rights.operations(Resource::CLUSTER))
    }

    fn partition(&self, view: &View<'_>, index: i32, partition: &Partition) -> MetadataResponsePartition {
        let without_listener = if self.version >= 6 {
            ErrorCode::ListenerNotFound
        } else {
            ErrorCode::LeaderNotAvailable
        };
        let (leader, mut error) = view.leader(partition, without_listener);
        // Version 0 has no word for replicas that are offline: it leaves them out, and says that some are missing.
        let shown = |brokers: &[BrokerId]| -> Vec<i32> {
            let online = |id: &BrokerId| self.version > 0 || view.broker(*id).is_some();
            brokers.iter().copied().filter(online).map(|id| id.0).collect()
        };
        let (replica_nodes, isr_nodes) = (shown(&partition.replicas), shown(&partition.isr));
        let complete =
            replica_nodes.len() == partition.replicas.len() && isr_nodes.len() == partition.isr.len();
        if error.is_none() && !complete {
            error = ErrorCode::ReplicaNotAvailable;
        }
        MetadataResponsePartition {
            error_code: error.code(),
            partition_index: index,
            leader_id: leader.0,
            leader_epoch: partition.leader_epoch.0,
            replica_nodes,
            isr_nodes,
            offline_replicas: view.offline_replicas(partition),
        }
    }
}

fn lookup<'i>(image: &'i Image, id: Uuid, name: Option<&Str>) -> Option<&'i Topic> {
    match name {
        _ if !id.is_zero() => image.topics.by_id(id).map(|topic| &**topic),
        Some(name) => image.topics.by_name(name).map(|topic| &**topic),
        None => None,
    }
}

/// Those that serve. While none does, all that are registered: librdkafka forgets the brokers that an answer leaves out, and
/// after one without any it may never ask again.
fn describe_brokers(view: &View<'_>) -> Vec<MetadataResponseBroker> {
    let all = || view.image.cluster.brokers();
    let none_serves = all().all(|broker| view.broker(broker.id).is_none());
    let told = all().filter(|broker| none_serves || !broker.fenced);
    told.filter_map(|broker| describe_broker(view, broker)).collect()
}

fn describe_broker(view: &View<'_>, broker: &Broker) -> Option<MetadataResponseBroker> {
    let endpoint = broker.endpoint(view.listener)?;
    Some(MetadataResponseBroker {
        node_id: broker.id.0,
        host: endpoint.host.as_ref().into(),
        port: endpoint.port.into(),
        rack: broker.rack.as_deref().map(Into::into),
    })
}

fn refused(topic: &MetadataRequestTopic) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: ErrorCode::InvalidRequest.code(),
        name: Some(topic.name.clone().unwrap_or_default()),
        topic_id: topic.topic_id,
        ..MetadataResponseTopic::default()
    }
}

#[cfg(test)]
mod tests {
    use ::metadata::{Delta, MetadataRecord};
    use wire::internal::metadata_log::{BrokerEndpoint, PartitionRecord, RegisterBrokerRecord, TopicRecord};

    use super::*;

    #[test]
    fn what_is_much_is_told_by_a_request_handler_and_the_rest_at_once() {
        let (mut image, mut delta) = (Image::default(), Delta::default());
        for (name, partitions) in [("small", 3), ("large", 3_000)] {
            let topic_id = Uuid([name.as_bytes()[0]; 16]);
            let topic = TopicRecord {
                name: name.into(),
                topic_id,
            };
            let partition = |partition_id| {
                MetadataRecord::Partition(PartitionRecord {
                    partition_id,
                    topic_id,
                    replicas: vec![1],
                    isr: vec![1],
                    directories: vec![Uuid([9; 16])],
                    ..PartitionRecord::default()
                })
            };
            let records = std::iter::once(MetadataRecord::Topic(topic)).chain((0..partitions).map(partition));
            for record in records {
                image.apply(&record, &mut delta).unwrap();
            }
        }
        let image = Arc::new(image);
        let reply = |names: Option<&[&str]>| {
            let topic = |name: &&str| MetadataRequestTopic {
                name: Some((*name).into()),
                ..MetadataRequestTopic::default()
            };
            let request = Request {
                topics: names.map(|names| names.iter().map(topic).collect()),
                ..Request::default()
            };
            let question = Question {
                version: 12,
                listener: "PLAINTEXT".to_owned(),
                cluster_id: "cluster".into(),
                rights: Rights::all(),
                auto_create: false,
                still_listed: Vec::new(),
                request,
            };
            question.reply(image.clone())
        };
        assert!(matches!(reply(Some(&["small", "unknown"])), Reply::Now(_)));
        assert!(matches!(reply(Some(&["small", "large"])), Reply::Blocking(_)));
        assert!(matches!(reply(None), Reply::Blocking(_)));
    }

    fn registration(broker_id: i32, fenced: bool) -> MetadataRecord {
        MetadataRecord::RegisterBroker(RegisterBrokerRecord {
            broker_id,
            fenced,
            end_points: vec![BrokerEndpoint {
                name: "L".into(),
                ..BrokerEndpoint::default()
            }],
            ..RegisterBrokerRecord::default()
        })
    }

    #[test]
    fn a_broker_that_has_just_failed_is_listed_last_and_never_as_the_controller() {
        let mut image = Image::default();
        for (broker_id, fenced) in [(1, true), (2, true), (3, false)] {
            image
                .apply(&registration(broker_id, fenced), &mut Delta::default())
                .unwrap();
        }
        let question = Question {
            version: 12,
            listener: "L".to_owned(),
            cluster_id: "cluster".into(),
            rights: Rights::all(),
            auto_create: false,
            still_listed: vec![BrokerId(1), BrokerId(3)],
            request: Request::default(),
        };
        let Reply::Now(response) = question.reply(Arc::new(image)) else {
            panic!("a cluster without topics is described inline");
        };
        let listed = Vec::from_iter(response.brokers.iter().map(|broker| broker.node_id));
        assert_eq!((listed, response.controller_id), (vec![3, 1], 3));
    }

    #[test]
    fn clients_are_never_told_that_there_is_no_broker() {
        let mut image = Image::default();
        let told = [(1, true), (2, true), (3, false)].map(|(broker_id, fenced)| {
            image
                .apply(&registration(broker_id, fenced), &mut Delta::default())
                .unwrap();
            let told = describe_brokers(&View {
                image: &image,
                listener: "L",
            });
            Vec::from_iter(told.iter().map(|broker| broker.node_id))
        });
        assert_eq!(told, [vec![1], vec![1, 2], vec![3]]);
    }
}
