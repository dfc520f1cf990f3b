//! Changing who votes in the quorum of controllers (KIP-853), and forgetting controllers.
//!
//! What the leader only puts off (a controller that still catches up, another change that is under way) is asked again until
//! `default.api.timeout.ms` is over; the error is then the leader's last reason, and retriable.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use model::{ErrorCode, Uuid};
use wire::Request;
use wire::messages::add_raft_voter::{AddRaftVoterRequest, Listener};
use wire::messages::remove_raft_voter::RemoveRaftVoterRequest;
use wire::messages::unregister_controller::UnregisterControllerRequest;

use super::quorum::question;
use super::{CreateMode, FeatureChange};
use crate::client::Client;
use crate::error::{BrokerError, ClientError};

const KRAFT_VERSION: &str = "kraft.version";

/// A controller endpoint, written as `NAME://host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterEndpoint {
    /// The name of the listener.
    pub listener: String,
    /// The host name or IP address, without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl FromStr for VoterEndpoint {
    type Err = String;

    fn from_str(text: &str) -> Result<VoterEndpoint, String> {
        let read = || {
            let (listener, address) = text.trim().split_once("://")?;
            let (host, port) = address.rsplit_once(':')?;
            Some(VoterEndpoint {
                listener: listener.to_uppercase(),
                host: host.trim_matches(['[', ']']).to_owned(),
                port: port.parse().ok()?,
            })
        };
        read().ok_or_else(|| format!("expected NAME://host:port, found {text}"))
    }
}

impl fmt::Display for VoterEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let VoterEndpoint { listener, host, port } = self;
        match host.contains(':') {
            true => write!(f, "{listener}://[{host}]:{port}"),
            false => write!(f, "{listener}://{host}:{port}"),
        }
    }
}

impl Client {
    /// Adds a controller that already replicates the metadata log as a voter, and waits until the change is
    /// committed.
    pub async fn add_raft_voter(
        &self,
        id: i32,
        directory_id: Uuid,
        endpoints: &[VoterEndpoint],
    ) -> Result<(), ClientError> {
        let listener = |endpoint: &VoterEndpoint| Listener {
            name: endpoint.listener.as_str().into(),
            host: endpoint.host.as_str().into(),
            port: endpoint.port,
        };
        let request = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: self.timeout_ms(),
            voter_id: id,
            voter_directory_id: directory_id,
            listeners: endpoints.iter().map(listener).collect(),
            ack_when_committed: true,
        };
        self.change_voters(&format!("adding controller {id}"), &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())
        })
        .await
    }

    /// Removes a voter from the quorum, and waits until the change is committed.
    pub async fn remove_raft_voter(&self, id: i32, directory_id: Uuid) -> Result<(), ClientError> {
        let request = RemoveRaftVoterRequest {
            cluster_id: None,
            voter_id: id,
            voter_directory_id: directory_id,
        };
        self.change_voters(&format!("removing controller {id}"), &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())
        })
        .await
    }

    async fn change_voters<R: Request>(
        &self,
        what: &str,
        request: &R,
        read: impl Fn(R::Response) -> Result<(), BrokerError>,
    ) -> Result<(), ClientError> {
        self.retry(what, || async {
            let (connection, timeout) = (self.to_controller().await?, self.config().request_timeout);
            let result = read(connection.call(request, timeout).await?);
            if result
                .as_ref()
                .is_err_and(|it| it.code == ErrorCode::NotLeaderOrFollower)
            {
                // A Kafka broker keeps forwarding to a former leader that returns this error, unless it is for DescribeQuorum.
                let _ = connection.call(&question(), timeout).await;
            }
            result.map_err(|error| ClientError::broker(what, error))
        })
        .await
    }

    /// Unregisters a controller that has been removed permanently.
    pub async fn unregister_controller(&self, id: i32) -> Result<(), ClientError> {
        let request = UnregisterControllerRequest { controller_id: id };
        self.administer(&format!("unregistering controller {id}"), &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())
        })
        .await
    }

    /// Upgrades to a dynamic quorum (`kraft.version` 1), which cannot be undone. Returns whether the quorum
    /// was static before.
    pub async fn let_voters_change(&self) -> Result<bool, ClientError> {
        let features = self.describe_features(None).await?;
        if features
            .finalized
            .get(KRAFT_VERSION)
            .is_some_and(|level| *level > 0)
        {
            return Ok(false);
        }
        let levels = BTreeMap::from([(KRAFT_VERSION.to_owned(), 1)]);
        let updated = self.update_features(&levels, FeatureChange::Upgrade, CreateMode::Create);
        for (_, outcome) in updated.await? {
            outcome.map_err(|error| ClientError::broker("upgrading kraft.version", error))?;
        }
        Ok(true)
    }

    /// Removes the voter with this node id, whatever its directory id. Returns whether it was a voter. Safe
    /// to retry.
    pub async fn remove_voter(&self, id: i32) -> Result<bool, ClientError> {
        let quorum = self.describe_quorum().await?;
        let Some(voter) = quorum.voters.iter().find(|voter| voter.id == id) else {
            return Ok(false);
        };
        match self.remove_raft_voter(id, voter.directory_id).await {
            // An attempt whose answer was lost has done it; the last voter is refused with the same code.
            Err(error) if error.code() == Some(ErrorCode::VoterNotFound) && quorum.voters.len() > 1 => {
                let voters = self.describe_quorum().await?.voters;
                match voters.iter().any(|other| other.id == id) {
                    true => Err(error),
                    false => Ok(true),
                }
            }
            removed => removed.map(|()| true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_reads_back_with_or_without_the_brackets_of_ipv6() {
        for (text, shown) in [
            ("controller://h:1", "CONTROLLER://h:1"),
            ("C://::1:9093", "C://[::1]:9093"),
            ("C://[::1]:9093", "C://[::1]:9093"),
        ] {
            assert_eq!(text.parse::<VoterEndpoint>().unwrap().to_string(), shown);
        }
        assert!("h:1".parse::<VoterEndpoint>().is_err());
    }
}
