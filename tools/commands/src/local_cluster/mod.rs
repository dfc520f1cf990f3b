//! The files and processes of the cluster that `gracchus cluster up` runs on this machine.

pub(crate) mod folder;
pub(crate) mod node;
pub(crate) mod secured;

use broker::config::{Endpoint, NodeConfig};

/// The default directory of a local cluster.
pub(crate) const FOLDER: &str = "./gracchus-cluster";

/// The bootstrap servers of the cluster in the current directory, if it is running.
pub(crate) fn servers_here() -> Option<String> {
    let nodes = folder::nodes(std::path::Path::new(FOLDER)).ok()?;
    nodes.iter().find_map(node::Node::running)?;
    let configs = folder::configs(&nodes).ok()?;
    let servers: Vec<String> = configs.iter().filter_map(server).collect();
    Some(servers.join(",")).filter(|servers| !servers.is_empty())
}

/// A broker's advertised address.
pub(crate) fn server(config: &NodeConfig) -> Option<String> {
    let Endpoint { host, port, .. } = config.advertised.first()?;
    Some(match host.contains(':') {
        true => format!("[{host}]:{port}"),
        false => format!("{host}:{port}"),
    })
}
