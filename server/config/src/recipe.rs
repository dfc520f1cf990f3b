//! How the directories of a new node are formatted: the one command that fits its configuration. It formats nothing.

use std::path::Path;

use crate::config::NodeConfig;

/// What the format of a node has to be told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recipe {
    /// It is the only controller, and no voters are named.
    Standalone,
    /// It is the only voter that is named.
    OnlyVoter,
    /// It is one of several nodes, and is told who votes or does not vote.
    OneOfSeveral,
    /// It is one of several controllers of a quorum that keeps its voters itself.
    InitialController,
    /// It is a controller that asks a running quorum for a vote.
    Joining,
    /// ZooKeeper tells it its cluster.
    ByItself,
}

impl Recipe {
    /// That of a configuration.
    pub fn of(config: &NodeConfig) -> Recipe {
        match (config.quorum.voters.len(), config.quorum.bootstrap_servers.len()) {
            _ if config.quorum.zookeeper.is_some() => Recipe::ByItself,
            _ if !config.roles.is_controller() => Recipe::OneOfSeveral,
            (0, 1..) if config.quorum.auto_join => Recipe::Joining,
            (0, 0 | 1) => Recipe::Standalone,
            (0, _) => Recipe::InitialController,
            (1, _) => Recipe::OnlyVoter,
            _ => Recipe::OneOfSeveral,
        }
    }

    /// The command for the node of a file, and what has to be known of it.
    pub fn words(self, file: &Path) -> String {
        const NEW: &str = "--cluster-id \"$(gracchus storage random-uuid)\"";
        const SAME: &str = "with the same id on every node; generate it once per cluster with `gracchus storage \
             random-uuid`";
        let command = |flags: &str| format!("`gracchus storage format {flags} --config {}`", file.display());
        match self {
            Recipe::Standalone => command(&format!("--standalone {NEW}")),
            Recipe::OnlyVoter => command(NEW),
            Recipe::ByItself => format!(
                "`gracchus server {}`, which gets the cluster id from ZooKeeper",
                file.display()
            ),
            Recipe::OneOfSeveral => format!("{} {SAME}", command("--cluster-id ID")),
            Recipe::Joining => format!(
                "{} with the id of the cluster to join; for the first controller of a new cluster, use \
                 --standalone instead",
                command("--cluster-id ID --no-initial-controllers")
            ),
            Recipe::InitialController => format!(
                "{} {SAME}; use the same list on every initial controller, and --no-initial-controllers \
                 on a controller that joins later",
                command("--cluster-id ID --initial-controllers NODE@HOST:PORT:DIRECTORY_ID,..")
            ),
        }
    }
}
