//! Topics by their ids, which a topic that is made again under the same name does not share.

use std::collections::BTreeMap;

use model::{ErrorCode, Uuid};
use wire::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use super::{TopicDescription, checked};
use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// The result for each topic in a call, by topic id.
pub type OutcomesById<T> = BTreeMap<Uuid, Result<T, BrokerError>>;

/// The first version of Metadata that brokers take ids in.
const METADATA_BY_ID_FROM: i16 = 12;

impl Client {
    /// Deletes topics by id.
    pub async fn delete_topics_by_id(&self, ids: &[Uuid]) -> Result<OutcomesById<()>, ClientError> {
        let topics = ids.iter().map(|id| DeleteTopicState {
            name: None,
            topic_id: *id,
        });
        let request = DeleteTopicsRequest {
            topics: topics.collect(),
            topic_names: Vec::new(),
            timeout_ms: self.timeout_ms(),
        };
        self.administer("deleting topics", &request, |response| {
            let mut outcomes = unknown(ids);
            for topic in response.responses {
                match BrokerError::check(topic.error_code, topic.error_message.as_deref()) {
                    Err(error) if error.code == ErrorCode::NotController => return Err(error),
                    outcome => outcomes.insert(topic.topic_id, outcome),
                };
            }
            Ok(outcomes)
        })
        .await
    }

    /// Like [`Client::describe_topics`], by topic id. With brokers older than Kafka 3.1, lists all topics to
    /// resolve the names.
    pub async fn describe_topics_by_id(
        &self,
        ids: &[Uuid],
        page: i32,
    ) -> Result<OutcomesById<TopicDescription>, ClientError> {
        let names = self.retry("describing topics", || self.names_of(ids)).await?;
        let known: Vec<String> = names.values().flatten().cloned().collect();
        let mut described = BTreeMap::new();
        // To name no topic is to ask for all.
        if !known.is_empty() {
            described.extend(self.describe_topics(&known, page).await?);
        }
        let outcomes = names.into_iter().map(|(id, name)| {
            let outcome = name.and_then(|name| match described.remove(&name) {
                Some(Ok(topic)) if topic.id == id => Ok(topic),
                Some(Err(error)) => Err(error),
                _ => Err(ErrorCode::UnknownTopicId.into()),
            });
            (id, outcome)
        });
        Ok(outcomes.collect())
    }

    async fn names_of(&self, ids: &[Uuid]) -> Result<OutcomesById<String>, ClientError> {
        let connection = self.to_any().await?;
        let topics = ids
            .iter()
            .filter(|id| !id.is_zero())
            .map(|id| MetadataRequestTopic {
                topic_id: *id,
                name: None,
            });
        let takes_ids = connection.version::<MetadataRequest>()? >= METADATA_BY_ID_FROM;
        let request = MetadataRequest {
            topics: takes_ids.then(|| topics.collect()),
            allow_auto_topic_creation: false,
            ..MetadataRequest::default()
        };
        let response = connection.call(&request, self.config().request_timeout).await?;
        checked("describing topics", response.error_code)?;
        let mut names = unknown(ids);
        for topic in response.topics {
            if let Some(outcome) = names.get_mut(&topic.topic_id) {
                *outcome = BrokerError::check(topic.error_code, None)
                    .map(|()| topic.name.unwrap_or_default().to_string());
            }
        }
        Ok(names)
    }
}

fn unknown<T>(ids: &[Uuid]) -> OutcomesById<T> {
    ids.iter()
        .map(|id| (*id, Err(ErrorCode::UnknownTopicId.into())))
        .collect()
}
