//! The way to partitions: those of this broker, and for the others who leads them and where (KIP-951). A client that is told
//! goes on at once; else it has to pause, and to ask for the metadata first.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_cluster::metadata::MetadataCache;
use broker_replicas::{Hosted, HostedPartition, Replicas, Topics};
use metadata::Image;
use metadata::image::Topic;
use model::acl::Operation;
use model::{BrokerId, ErrorCode, LeaderEpoch, Uuid};
use wire::messages::fetch::NodeEndpoint;

use crate::dispatch::{ConnectionInfo, Node, RequestContext, Rights};

/// What a request finds partitions by.
#[derive(Clone)]
pub(crate) struct Guide {
    pub(super) replicas: Arc<Replicas>,
    pub(super) metadata: Arc<MetadataCache>,
    pub(super) connection: Arc<ConnectionInfo>,
    pub(super) rights: Rights,
    /// The version of the request.
    pub(super) version: i16,
}

/// A topic as a request names it.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum Named<'a> {
    Name(&'a str),
    Id(Uuid),
}

impl Named<'_> {
    fn find<'i>(&self, image: &'i Image) -> Option<&'i Arc<Topic>> {
        match self {
            Named::Name(name) => image.topics.by_name(name),
            Named::Id(id) => image.topics.by_id(*id),
        }
    }
}

impl Guide {
    pub(super) fn of(node: &Node, context: &RequestContext) -> Guide {
        Guide {
            replicas: node.replicas().clone(),
            metadata: node.metadata.clone(),
            connection: context.connection.clone(),
            rights: node.rights(context),
            version: context.api_version,
        }
    }

    /// Whether who asks may do something to a topic. Rules go by names: with an id that has none here nothing may be done.
    pub(super) fn allows(&self, operation: Operation, topic: Named<'_>) -> Result<(), ErrorCode> {
        if self.rights.are_unbounded() {
            return Ok(());
        }
        match topic {
            Named::Name(name) => self.rights.on_topic(operation, name),
            Named::Id(id) => {
                // A replica is here before the metadata is shown to anybody.
                let hosted = self.replicas.topics().by_id(id).map(|topic| topic.name.clone());
                let name =
                    hosted.or_else(|| self.metadata.image().topics.by_id(id).map(|it| it.name.clone()));
                self.rights
                    .on_topic(operation, &name.ok_or(ErrorCode::UnknownTopicId)?)
            }
        }
    }

    /// What is wrong with a partition that this broker does not have: another one does, or nobody.
    pub(super) fn missing(&self, topic: Named<'_>, index: i32) -> ErrorCode {
        let image = self.metadata.image();
        match (topic.find(&image), topic) {
            (Some(topic), _) if topic.partition(index).is_some() => ErrorCode::NotLeaderOrFollower,
            (None, Named::Id(_)) => ErrorCode::UnknownTopicId,
            _ => ErrorCode::UnknownTopicOrPartition,
        }
    }

    /// A partition that is served here, or why it is not.
    pub(super) fn online<'t>(
        &self,
        topics: &'t Topics,
        name: &str,
        index: i32,
    ) -> Result<&'t Arc<HostedPartition>, ErrorCode> {
        match topics
            .by_name(name)
            .and_then(|topic| topic.partitions.get(&index))
        {
            Some(Hosted::Online(partition)) => Ok(partition),
            Some(Hosted::Offline) => Err(ErrorCode::KafkaStorageError),
            None => Err(self.missing(Named::Name(name), index)),
        }
    }

    /// Who leads a partition, and in which epoch. A replica here knows it before the metadata is shown to anybody.
    pub(super) fn leader(&self, topic: Named<'_>, index: i32) -> Option<(BrokerId, LeaderEpoch)> {
        let topics = self.replicas.topics();
        let hosted = match topic {
            Named::Name(name) => topics.by_name(name),
            Named::Id(id) => topics.by_id(id),
        };
        let replica = match hosted.and_then(|topic| topic.partitions.get(&index)) {
            Some(Hosted::Online(partition)) => partition.leader(),
            _ => None,
        };
        replica.or_else(|| {
            let image = self.metadata.image();
            let partition = topic.find(&image)?.partition(index)?;
            Some((partition.leader?, partition.leader_epoch))
        })
    }

    /// Where brokers are, for who came through this listener. Those that do not serve are left out.
    pub(super) fn places(&self, brokers: &BTreeSet<BrokerId>) -> Vec<NodeEndpoint> {
        // Nearly every answer names none, and need not look at the image.
        if brokers.is_empty() {
            return Vec::new();
        }
        let image = self.metadata.image();
        let place = |id: &BrokerId| {
            let broker = image.cluster.broker(*id).filter(|broker| !broker.fenced)?;
            let endpoint = broker.endpoint(&self.connection.listener.name)?;
            Some(NodeEndpoint {
                node_id: id.0,
                host: (&*endpoint.host).into(),
                port: endpoint.port.into(),
                rack: broker.rack.as_deref().map(Into::into),
            })
        };
        brokers.iter().filter_map(place).collect()
    }

    /// For tests: what these replicas are, in a cluster that looks like this.
    #[cfg(test)]
    pub(crate) fn for_test(replicas: &Arc<Replicas>, image: &Image, version: i16) -> Guide {
        Guide {
            replicas: replicas.clone(),
            metadata: Arc::new(MetadataCache::new(Arc::new(image.clone()))),
            connection: RequestContext::for_test(version).connection,
            rights: Rights::all(),
            version,
        }
    }
}
