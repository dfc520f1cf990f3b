//! The format that a new node of a cluster on ZooKeeper does by itself.

use std::sync::Arc;

use broker_runtime::clock::now_ms;
use metadata_zookeeper::{EnsembleError, Settings};
use storage::Disk;

use super::{FormatError, FormatOptions, IfFormatted, InitialControllers, format, new_id};
use crate::config::NodeConfig;
use crate::storage_dirs::is_formatted;

/// Why a new node of a cluster in ZooKeeper cannot make its directories.
#[derive(Debug, thiserror::Error)]
pub enum FirstStartError {
    /// It does not learn which cluster it belongs to.
    #[error(transparent)]
    Ensemble(#[from] EnsembleError),
    /// They cannot be formatted.
    #[error(transparent)]
    Format(#[from] FormatError),
}

/// Formats the directories of a node that has never started for the cluster in ZooKeeper, which it begins if there is none.
pub fn format_if_new(
    disk: &Arc<dyn Disk>,
    config: &NodeConfig,
    ensemble: &Settings,
) -> Result<(), FirstStartError> {
    // A format does that one last.
    if is_formatted(&**disk, &config.metadata_log_dir).map_err(FormatError::from)? {
        return Ok(());
    }
    let new = new_id().map_err(FormatError::from)?.to_string();
    let options = FormatOptions {
        if_formatted: IfFormatted::Skip,
        initial_controllers: InitialControllers::Configured,
        ..FormatOptions::standalone(metadata_zookeeper::cluster_id(ensemble, &new)?)
    };
    format(disk, config, &options, now_ms())?;
    tracing::info!("formatted with cluster id {} from ZooKeeper", options.cluster_id);
    Ok(())
}
