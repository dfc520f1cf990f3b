//! What this client may do, as the cluster sees it (KIP-430).

use model::acl::Operation;
use wire::messages::describe_cluster::DescribeClusterRequest;
use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use super::Outcomes;
use crate::client::Client;
use crate::error::{BrokerError, ClientError};

impl Client {
    /// Returns the operations that this client is authorized for on the cluster; empty without the Describe
    /// permission.
    pub async fn cluster_operations(&self) -> Result<Vec<Operation>, ClientError> {
        let request = DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            ..DescribeClusterRequest::default()
        };
        self.ask_any(
            "describing authorized operations on the cluster",
            &request,
            |response| {
                BrokerError::check(response.error_code, response.error_message.as_deref())?;
                Ok(operations(response.cluster_authorized_operations))
            },
        )
        .await
    }

    /// Returns the operations that this client is authorized for on each topic.
    pub async fn topic_operations(&self, names: &[String]) -> Result<Outcomes<Vec<Operation>>, ClientError> {
        let topics = names.iter().map(|name| MetadataRequestTopic {
            name: Some(name.as_str().into()),
            ..MetadataRequestTopic::default()
        });
        let request = MetadataRequest {
            topics: Some(topics.collect()),
            allow_auto_topic_creation: false,
            include_topic_authorized_operations: true,
            ..MetadataRequest::default()
        };
        self.ask_any(
            "describing authorized operations on topics",
            &request,
            |response| {
                let outcomes = response.topics.into_iter().map(|topic| {
                    let allowed = operations(topic.topic_authorized_operations);
                    let outcome = BrokerError::check(topic.error_code, None).map(|()| allowed);
                    (topic.name.unwrap_or_default().to_string(), outcome)
                });
                Ok(outcomes.collect())
            },
        )
        .await
    }
}

fn operations(bits: i32) -> Vec<Operation> {
    let all = Operation::ALL.iter().copied();
    all.filter(|operation| bits & operation.bit() != 0).collect()
}
