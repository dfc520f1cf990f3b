//! Calls about one group or transactional id, for many of them: side by side, since each has a coordinator of its own.

use tokio::task::JoinSet;

use super::{FencingEpoch, GroupDescription, Outcomes, StreamsGroupDescription, TransactionDescription};
use crate::client::Client;
use crate::error::ClientError;

/// Calls under way at once, at most.
const AT_ONCE: usize = 32;

impl Client {
    /// Calls [`Client::describe_group`] for each group, and returns the results in the same order.
    pub async fn describe_groups(
        &self,
        groups: &[String],
    ) -> Result<Outcomes<GroupDescription>, ClientError> {
        self.for_each(groups, |client, group| async move {
            client.describe_group(&group).await
        })
        .await
    }

    /// Calls [`Client::describe_share_group`] for each group, and returns the results in the same order.
    pub async fn describe_share_groups(
        &self,
        groups: &[String],
    ) -> Result<Outcomes<GroupDescription>, ClientError> {
        self.for_each(groups, |client, group| async move {
            client.describe_share_group(&group).await
        })
        .await
    }

    /// Calls [`Client::describe_streams_group`] for each group, and returns the results in the same order.
    pub async fn describe_streams_groups(
        &self,
        groups: &[String],
    ) -> Result<Outcomes<StreamsGroupDescription>, ClientError> {
        self.for_each(groups, |client, group| async move {
            client.describe_streams_group(&group).await
        })
        .await
    }

    /// Calls [`Client::delete_group`] for each group, of any type, and returns the results in the same order.
    pub async fn delete_groups(&self, groups: &[String]) -> Result<Outcomes<()>, ClientError> {
        self.for_each(groups, |client, group| async move {
            client.delete_group(&group).await
        })
        .await
    }

    /// Calls [`Client::describe_transaction`] for each id, and returns the results in the same order.
    pub async fn describe_transactions(
        &self,
        ids: &[String],
    ) -> Result<Outcomes<TransactionDescription>, ClientError> {
        self.for_each(
            ids,
            |client, id| async move { client.describe_transaction(&id).await },
        )
        .await
    }

    /// Fences the producers of the given transactional ids and aborts their open transactions. Unlike
    /// [`Client::abort_transaction`], this creates a transactional id that does not exist.
    pub async fn fence_producers(&self, ids: &[String]) -> Result<Outcomes<FencingEpoch>, ClientError> {
        self.for_each(ids, |client, id| async move {
            let what = format!("fencing the producer of `{id}`");
            client.take_over_id(&what, &id, client.timeout_ms()).await
        })
        .await
    }

    /// A broker's refusal is the outcome for one name; any other error ends the whole call.
    async fn for_each<T, F>(
        &self,
        names: &[String],
        call: impl Fn(Client, String) -> F,
    ) -> Result<Outcomes<T>, ClientError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, ClientError>> + Send + 'static,
    {
        let (mut running, mut outcomes) = (JoinSet::new(), Vec::new());
        let mut waiting = names.iter().cloned().enumerate();
        loop {
            while running.len() < AT_ONCE
                && let Some((place, name)) = waiting.next()
            {
                let called = call(self.clone(), name.clone());
                running.spawn(async move { (place, name, called.await) });
            }
            let Some(ended) = running.join_next().await else {
                break;
            };
            let (place, name, outcome) = ended.map_err(|_| ClientError::Closed)?;
            let outcome = match outcome {
                Ok(done) => Ok(done),
                Err(ClientError::Broker { error, .. }) => Err(error),
                Err(error) => return Err(error),
            };
            outcomes.push((place, (name, outcome)));
        }
        outcomes.sort_by_key(|(place, _)| *place);
        Ok(outcomes.into_iter().map(|(_, outcome)| outcome).collect())
    }
}
