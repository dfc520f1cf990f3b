//! What this client may do, as the cluster sees it (KIP-430).

use std::collections::BTreeMap;

use model::acl::Operation;
use wire::messages::describe_cluster::DescribeClusterRequest;
use wire::messages::describe_groups::DescribeGroupsRequest;
use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use super::Outcomes;
use crate::client::{Client, Use};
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

    /// Returns the operations that this client is authorized for on those groups whose coordinator reports them. Does not retry.
    pub async fn group_operations(
        &self,
        groups: &[String],
    ) -> Result<BTreeMap<String, Vec<Operation>>, ClientError> {
        // Later versions return an error for a group that is not classic.
        const ANY_TYPE: i16 = 5;
        let (mut requests, mut found) = (BTreeMap::<i32, DescribeGroupsRequest>::new(), BTreeMap::new());
        for group in groups {
            let coordinator = match self.coordinator(group).await {
                Err(ClientError::Broker { error, .. }) if error.is_denial() => {
                    found.insert(group.clone(), Vec::new());
                    continue;
                }
                outcome => outcome?,
            };
            let request = requests.entry(coordinator.id).or_default();
            request.groups.push(group.as_str().into());
            request.include_authorized_operations = true;
        }
        for (broker, request) in requests {
            let connection = self.to_broker(broker, Use::Groups).await?;
            let version = connection.version::<DescribeGroupsRequest>()?.min(ANY_TYPE);
            let response = connection
                .call_at(&request, version, self.config().request_timeout)
                .await?;
            let reported = response
                .groups
                .into_iter()
                .filter(|it| it.authorized_operations > 0);
            found.extend(reported.map(|it| (it.group_id.to_string(), operations(it.authorized_operations))));
        }
        Ok(found)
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
