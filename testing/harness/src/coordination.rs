//! What holds the nodes of a cluster together: a quorum of their own or, with `--zookeeper`, a path in an ensemble.
//!
//! A campaign writes the files of a quorum, and has each node made ready here. So it is the same campaign either way.

use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::Result;

use crate::ensemble::{Ensemble, SERVERS};
use crate::node::Node;
use crate::relay::Relay;

/// The servers that all clusters of this process share.
static ADDRESSES: OnceLock<Vec<String>> = OnceLock::new();
static CLUSTERS: AtomicU32 = AtomicU32::new(0);
/// The default of broker.session.timeout.ms.
const SESSION_MS: &str = "9000";

/// Starts an ensemble; every cluster that is made from now on has a path in it.
pub fn switch_to_zookeeper(home: &Path) -> Result<Ensemble> {
    let ensemble = Ensemble::start(home)?;
    ADDRESSES.get_or_init(|| (0..SERVERS).map(|server| ensemble.address(server)).collect());
    Ok(ensemble)
}

/// Whether that was done.
pub fn is_zookeeper() -> bool {
    ADDRESSES.get().is_some()
}

/// That of one cluster.
pub struct Coordination {
    connect: Option<String>,
    _relay: Option<Relay>,
}

impl Coordination {
    /// For a new cluster on the loopback interface.
    pub fn on_loopback() -> Coordination {
        Coordination {
            connect: ADDRESSES.get().map(|addresses| with_path(&addresses.join(","))),
            _relay: None,
        }
    }

    /// For one whose nodes reach this machine at another address.
    pub fn by_way_of(host: &str) -> Result<Coordination> {
        let relay = ADDRESSES.get().map(|all| Relay::start(host, all)).transpose()?;
        Ok(Coordination {
            connect: relay.as_ref().map(|relay| with_path(&relay.addresses())),
            _relay: relay,
        })
    }

    /// The value of `zookeeper.connect`; none for a quorum.
    pub fn connect(&self) -> Option<&str> {
        self.connect.as_deref()
    }

    /// Makes a node with empty disks ready to start. That of a quorum is formatted, with these arguments; the other is told
    /// of ZooKeeper instead of voters, and is taken for dead there as soon as a broker would be.
    pub fn prepare(&self, node: &Node, arguments: &[&str]) -> Result<()> {
        let Some(connect) = &self.connect else {
            return node.format_with(arguments);
        };
        node.edit_properties(|file| on_zookeeper(file, connect))
    }
}

fn with_path(addresses: &str) -> String {
    format!("{addresses}/cluster-{}", CLUSTERS.fetch_add(1, Ordering::Relaxed))
}

fn on_zookeeper(file: &str, connect: &str) -> String {
    let session = |line| str::strip_prefix(line, "broker.session.timeout.ms=");
    let session = file.lines().rev().find_map(session).unwrap_or(SESSION_MS);
    let stays = |line: &&str| !line.starts_with("controller.quorum.") && !line.starts_with("zookeeper.");
    format!(
        "{}\nzookeeper.connect={connect}\nzookeeper.session.timeout.ms={session}\n\
         zookeeper.connection.timeout.ms=60000\n",
        file.lines().filter(stays).collect::<Vec<_>>().join("\n")
    )
}

#[cfg(test)]
mod tests {
    use super::on_zookeeper;

    #[test]
    fn a_file_loses_its_voters_and_keeps_its_session() {
        let file = "controller.quorum.voters=1@a:1\nbroker.session.timeout.ms=3000\n";
        let changed = on_zookeeper(file, "b:2/c");
        assert!(!changed.contains("quorum"), "{changed}");
        assert!(changed.contains("\nzookeeper.connect=b:2/c\nzookeeper.session.timeout.ms=3000\n"));
        assert_eq!(on_zookeeper(&changed, "b:2/c"), changed);
    }
}
