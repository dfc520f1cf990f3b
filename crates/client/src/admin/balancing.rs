//! Draining brokers, and what the balancer of a cluster does. Only Gracchus's brokers know of either.

use model::config::BROKER_DRAIN;
use wire::messages::describe_log_dirs::DescribeLogDirsRequest;

use crate::admin::{ConfigChange, ConfigResource, CreateMode, checked};
use crate::client::{Client, Use};
use crate::error::{BrokerError, ClientError};

/// What one broker knows of balancing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BalancingDescription {
    /// The brokers of the cluster that are drained.
    pub draining: Vec<i32>,
    /// What the balancer does, as the rest of a sentence that begins with it; `None` where another broker balances.
    pub state: Option<String>,
    /// What a sync has lately taken in this broker's slowest directory, in microseconds.
    pub sync_time_us: Option<u64>,
}

/// Whether a broker is to give away what it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drain {
    /// It is.
    Begin,
    /// Not any more.
    End,
}

impl Client {
    /// Asks one broker, once.
    pub async fn describe_balancing(&self, broker: i32) -> Result<BalancingDescription, ClientError> {
        let request = DescribeLogDirsRequest {
            topics: Some(Vec::new()),
            asks_for_balancing: true,
        };
        let connection = self.to_broker(broker, Use::Calls).await?;
        let response = connection.call(&request, self.config().request_timeout).await?;
        checked("asking for the balancer", response.error_code)?;
        Ok(BalancingDescription {
            state: Some(response.balancer_state.to_string()).filter(|state| !state.is_empty()),
            sync_time_us: u64::try_from(response.sync_time_us).ok(),
            draining: response.draining_brokers,
        })
    }

    /// Sets or removes `broker.drain.enable` by way of any broker: the one that is meant may be dead.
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
