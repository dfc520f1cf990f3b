//! Tries each broker's advertised listener from this machine. A client can bootstrap and still fail on all of them.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Client, ClientError, ClusterDescription, ClusterNode};
use futures_util::future::join_all;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(5);

/// What is wrong, by broker id. Fenced brokers are not tried.
pub(crate) async fn unreachable(client: &Client, cluster: &ClusterDescription) -> BTreeMap<i32, String> {
    let online = || cluster.nodes.iter().filter(|it| !it.is_fenced);
    let check = async |node: &ClusterNode| {
        let (id, address) = (node.broker.id, node.broker.address());
        let twin = online().find(|it| it.broker.id != id && it.broker.address() == address);
        let cause = match timeout(TIMEOUT, cluster_at(client, node)).await {
            Err(_) => format!("no response within {} s", TIMEOUT.as_secs()),
            Ok(Err(
                ClientError::Disconnected { reason, .. } | ClientError::Authentication { reason, .. },
            )) => reason.to_string(),
            Ok(Err(error)) => error.to_string(),
            Ok(Ok(other)) if other != cluster.id => format!("that is a broker of another cluster, {other}"),
            Ok(Ok(_)) => format!("broker {} advertises the same address", twin?.broker.id),
        };
        Some((id, format!("broker {id} advertises {address}: {cause}")))
    };
    join_all(online().map(check))
        .await
        .into_iter()
        .flatten()
        .collect()
}

async fn cluster_at(client: &Client, node: &ClusterNode) -> Result<String, ClientError> {
    let mut config = client.config().clone();
    config.bootstrap_servers = vec![node.broker.address()];
    let direct = Client::new(config)?;
    // Unlike the next call, this one does not retry.
    direct.api_versions(&node.broker).await?;
    Ok(direct.describe_cluster().await?.id)
}
