//! Draining brokers, and what the balancer of a cluster does. Only Gracchus's brokers know of either.

use model::config::BROKER_DRAIN;
use wire::messages::describe_log_dirs::DescribeLogDirsRequest;

use super::{ConfigChange, ConfigResource, CreateMode, checked};
use crate::client::{Client, Use};
use crate::error::{BrokerError, ClientError};

/// The state of partition balancing, as one broker reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BalancingDescription {
    /// The ids of the brokers that are marked for draining.
    pub draining: Vec<i32>,
    /// The balancer's status, as the rest of a sentence that starts with "the balancer"; `None` if the
    /// balancer runs on another broker.
    pub state: Option<String>,
    /// The recent fsync latency of this broker's slowest log directory, in microseconds.
    pub sync_time_us: Option<u64>,
}

/// Whether to start or stop draining a broker of its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drain {
    /// Start draining.
    Begin,
    /// Stop draining.
    End,
}

impl Client {
    /// Returns the balancing state that one broker reports. Does not retry.
    pub async fn describe_balancing(&self, broker: i32) -> Result<BalancingDescription, ClientError> {
        let request = DescribeLogDirsRequest {
            topics: Some(Vec::new()),
            asks_for_balancing: true,
        };
        let connection = self.to_broker(broker, Use::Calls).await?;
        let response = connection.call(&request, self.config().request_timeout).await?;
        checked("describing the balancer", response.error_code)?;
        Ok(BalancingDescription {
            state: Some(response.balancer_state.to_string()).filter(|state| !state.is_empty()),
            sync_time_us: u64::try_from(response.sync_time_us).ok(),
            draining: response.draining_brokers,
        })
    }

    /// Sets or deletes `broker.drain.enable` for a broker. The request goes to any broker, so the target may
    /// be offline.
    pub async fn drain_broker(&self, broker: i32, drain: Drain) -> Result<(), ClientError> {
        let change = match drain {
            Drain::Begin => ConfigChange::Set("true".to_owned()),
            Drain::End => ConfigChange::Delete,
        };
        let changes = [(BROKER_DRAIN.to_owned(), change)];
        let request = ConfigResource::Broker(broker).altering(&changes, CreateMode::Create);
        self.administer(&format!("draining broker {broker}"), &request, |response| {
            let mut results = response.responses.iter();
            results.try_for_each(|it| BrokerError::check(it.error_code, it.error_message.as_deref()))
        })
        .await
    }
}
