//! The cluster: its id and its brokers.

use transport::Versions;
use wire::messages::describe_cluster::DescribeClusterRequest;
use wire::messages::unregister_broker::UnregisterBrokerRequest;

use crate::client::{Client, Use};
use crate::error::{BrokerError, ClientError};
use crate::metadata::Broker;

/// What DescribeCluster is asked for.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

/// A description of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterDescription {
    /// The cluster id.
    pub id: String,
    /// The id of the broker that accepts admin requests.
    pub controller: Option<i32>,
    /// The brokers, sorted by id; the controllers if the client uses `bootstrap.controllers`.
    pub nodes: Vec<ClusterNode>,
}

/// A broker and its fencing state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterNode {
    /// The broker.
    pub broker: Broker,
    /// Whether the broker is fenced: registered, but not eligible to lead partitions.
    pub is_fenced: bool,
}

impl Client {
    /// Describes the cluster, fenced brokers included.
    pub async fn describe_cluster(&self) -> Result<ClusterDescription, ClientError> {
        let asks_controllers = self.asks_controllers();
        let request = DescribeClusterRequest {
            endpoint_type: if asks_controllers { CONTROLLERS } else { BROKERS },
            include_fenced_brokers: !asks_controllers,
            ..DescribeClusterRequest::default()
        };
        self.ask_any("describing the cluster", &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())?;
            let mut nodes: Vec<ClusterNode> = response
                .brokers
                .into_iter()
                .map(|broker| ClusterNode {
                    broker: Broker {
                        id: broker.broker_id,
                        host: broker.host.to_string(),
                        port: broker.port,
                        rack: broker.rack.map(|rack| rack.to_string()),
                    },
                    is_fenced: broker.is_fenced,
                })
                .collect();
            nodes.sort_by_key(|node| node.broker.id);
            Ok(ClusterDescription {
                id: response.cluster_id.to_string(),
                controller: (response.controller_id >= 0).then_some(response.controller_id),
                nodes,
            })
        })
        .await
    }

    /// Returns one of a broker's reports as JSON, or `None` if it has none of this name, as in Apache Kafka. Does not retry.
    #[doc(hidden)]
    pub async fn broker_report(&self, broker: i32, name: &str) -> Result<Option<bytes::Bytes>, ClientError> {
        let request = DescribeClusterRequest {
            report_name: name.into(),
            ..DescribeClusterRequest::default()
        };
        let connection = self.to_broker(broker, Use::Calls).await?;
        let response = connection.call(&request, self.config().request_timeout).await?;
        super::checked(&format!("describing broker {broker}"), response.error_code)?;
        Ok(Some(response.report_json).filter(|json| !json.is_empty()))
    }

    /// Returns the API versions that a node supports.
    pub async fn api_versions(&self, node: &Broker) -> Result<Versions, ClientError> {
        let connection = self.to_address(&node.address(), Use::Calls).await?;
        Ok(connection.versions().clone())
    }

    /// Where the active controller listens, for a client that was given controllers.
    pub(crate) async fn active_controller(&self) -> Result<String, ClientError> {
        let cluster = self.describe_cluster().await?;
        let active = cluster
            .nodes
            .iter()
            .find(|node| Some(node.broker.id) == cluster.controller);
        active
            .map(|node| node.broker.address())
            .ok_or_else(|| ClientError::Unreachable("the cluster has no active controller".into()))
    }

    /// Unregisters a broker that has been removed permanently.
    pub async fn unregister_broker(&self, id: i32) -> Result<(), ClientError> {
        let request = UnregisterBrokerRequest { broker_id: id };
        self.administer(&format!("unregistering broker {id}"), &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())
        })
        .await
    }
}
