//! `kafka-cluster`: its flags and its columns.

use clap::{Args, Parser, Subcommand};
use client::ClusterDescription;
use gracchus_terminal::output;

use super::admin::{self, Servers};
use super::columns::{Align, Table};

/// Show the cluster id and endpoints, or unregister a node.
#[derive(Debug, Parser)]
#[command(name = "kafka-cluster")]
pub(super) struct Cluster {
    #[command(flatten)]
    servers: Servers,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Get information about the ID of a cluster
    ClusterId,
    /// Unregister a broker
    Unregister(Unregister),
    /// Unregister a controller
    UnregisterController(Unregister),
    /// List endpoints
    ListEndpoints(ListEndpoints),
    /// Show the API versions that each node supports
    ApiVersions,
}

#[derive(Debug, Args)]
struct Unregister {
    /// The ID of the node to unregister
    #[arg(short, long)]
    id: i32,
}

#[derive(Debug, Args)]
struct ListEndpoints {
    /// Include fenced brokers
    #[arg(long)]
    include_fenced_brokers: bool,
}

pub(super) fn run(script: Cluster) -> anyhow::Result<()> {
    let asks_controllers = script.servers.asks_controllers();
    admin::run(&script.servers, async |client| match script.command {
        Command::ApiVersions => super::api_versions::print(client).await,
        Command::ClusterId => {
            let cluster = client.describe_cluster().await?;
            output::line(&format!("Cluster ID: {}", cluster.id))
        }
        Command::Unregister(Unregister { id }) => {
            client.unregister_broker(id).await?;
            output::line(&format!("Broker {id} is no longer registered."))
        }
        Command::UnregisterController(Unregister { id }) => {
            client.unregister_controller(id).await?;
            output::line(&format!("Controller {id} is no longer registered."))
        }
        Command::ListEndpoints(flags) => {
            let mut cluster = client.describe_cluster().await?;
            cluster
                .nodes
                .retain(|node| flags.include_fenced_brokers || !node.is_fenced);
            output::text(&endpoints(&cluster, asks_controllers))
        }
    })
}

/// The table of endpoints; controllers have no state.
fn endpoints(cluster: &ClusterDescription, are_controllers: bool) -> String {
    let kind = if are_controllers { "controller" } else { "broker" };
    let state = |is_fenced| if is_fenced { "fenced" } else { "unfenced" };
    Table::of(&cluster.nodes)
        .fixed("ID", 10, |it| it.broker.id)
        .at_least("HOST", 0, |it| &it.broker.host)
        .fixed("PORT", 10, |it| it.broker.port)
        .fixed("RACK", 10, |it| it.broker.rack.as_deref().unwrap_or("null"))
        .fixed("STATE", 10, |it| state(it.is_fenced))
        .only_if(!are_controllers)
        .fixed("ENDPOINT_TYPE", 15, |_| kind)
        .text(Align::Padded)
}

#[cfg(test)]
mod tests {
    use client::{Broker, ClusterNode};

    use super::*;

    #[test]
    fn endpoints_have_the_scripts_columns() {
        let node = |id, is_fenced| ClusterNode {
            broker: Broker {
                id,
                host: "127.0.0.1".to_owned(),
                port: 21091 + id,
                rack: None,
            },
            is_fenced,
        };
        let cluster = ClusterDescription {
            id: "c".to_owned(),
            controller: None,
            nodes: vec![node(1, false), node(3, true)],
        };
        let expected = [
            "ID         HOST      PORT       RACK       STATE      ENDPOINT_TYPE  \n",
            "1          127.0.0.1 21092      null       unfenced   broker         \n",
            "3          127.0.0.1 21094      null       fenced     broker         \n",
        ];
        assert_eq!(endpoints(&cluster, false), expected.concat());
        let of_controllers = endpoints(&cluster, true);
        assert!(of_controllers.starts_with("ID         HOST      PORT       RACK       ENDPOINT_TYPE  \n"));
        assert!(of_controllers.contains("null       controller     \n"));
    }
}
