//! The first start of `gracchus server` without a file: formats empty directories, and never others.

use std::sync::Arc;

use broker::config::{Given, NodeConfig};
use broker::format::{InitialControllers, format};
use gracchus_terminal::failure::Usage;
use storage::{Disk, RealDisk};

use super::mounts::Machine;
use super::{SetupArgs, check_none_was_used};
use crate::clock::now_ms;
use crate::node_config::{identity, not_formatted};

impl SetupArgs {
    /// Whether the node writes a file of its own.
    pub(crate) fn writes_file(&self) -> bool {
        self.data_dir.is_some() || self.join.is_some()
    }

    pub(crate) fn format_from_environment(&self, given: &Given, config: &NodeConfig) -> anyhow::Result<()> {
        let (dir, machine) = (&config.metadata_log_dir, Machine::read());
        if let Some(own) = identity(dir) {
            // ZooKeeper has the last word on the id of its cluster.
            if let Some(id) = given
                .cluster_id()
                .filter(|id| *id != own.cluster_id && config.quorum.zookeeper.is_none())
            {
                return Err(Usage(format!(
                    "{} belongs to cluster {}, but the environment specifies cluster {id}; correct \
                     CLUSTER_ID, or mount another volume",
                    dir.display(),
                    own.cluster_id
                ))
                .into());
            }
            if !given.scram_credentials()?.is_empty() {
                tracing::warn!(
                    "SCRAM users in the environment apply only at the first start; change them with \
                     `gracchus user`"
                );
            }
            return Ok(());
        }
        check_none_was_used(given)?;
        if !self.ignore_unmounted {
            machine.check_mounted(dir)?;
        }
        broker::check_listeners(config)?;
        let Some(options) = given.format_options(config).map_err(broker::StartError::from)? else {
            return Ok(());
        };
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        format(&disk, config, &options, now_ms()).map_err(not_formatted)?;
        machine.remember(dir);
        tracing::info!(
            "formatted {} for node {} of cluster {}",
            dir.display(),
            config.node_id,
            options.cluster_id
        );
        if options.initial_controllers == InitialControllers::None {
            tracing::warn!(
                "this controller will join an existing quorum; to create a new quorum, set \
                 KAFKA_CONTROLLER_QUORUM_VOTERS or KAFKA_INITIAL_CONTROLLERS and start with empty \
                 directories"
            );
        }
        Ok(())
    }
}
