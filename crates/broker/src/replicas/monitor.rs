//! Starts the threads that watch the log directories of a running broker: scrubbers, the watchdog, and failure handlers.

use std::sync::Arc;

use storage::LogDir;
use tokio::sync::watch;

use super::Replicas;
use crate::config::NodeConfig;
use crate::halt::Halt;
use crate::metadata::{Loader, MetadataCache};
use crate::peers::Peers;
use crate::running::Running;

/// What those threads use.
pub(crate) struct DiskMonitor {
    /// The configuration at startup.
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) running: Arc<Running>,
    pub(crate) cluster_id: Arc<str>,
    pub(crate) metadata: Arc<MetadataCache>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) halt: Arc<Halt>,
    /// Set while a disk hangs that the broker cannot do without.
    pub(crate) withdrawn: watch::Sender<bool>,
    pub(crate) replicas: Arc<Replicas>,
}

impl DiskMonitor {
    /// Starts the threads. They end when the replicas stop.
    pub(crate) fn start(self, loader: &Loader, metadata_dir: &Arc<LogDir>) -> std::io::Result<()> {
        let monitor = Arc::new(self);
        monitor.replicas.start_scrubbing(&monitor)?;
        monitor.replicas.start_watchdog(&monitor, metadata_dir)?;
        monitor
            .replicas
            .start_keepers(&monitor, loader, metadata_dir.disk())
    }
}
