//! Starts the threads that watch the log directories of a running broker: scrubbers, the watchdog, and failure handlers.
//! Kafka: `LogDirFailureChannel`.

use std::sync::Arc;

use broker_cluster::metadata::{Loader, MetadataCache};
use broker_config::NodeConfig;
use broker_config::running::Running;
use broker_network::peers::Peers;
use broker_runtime::halt::Halt;
use storage::LogDir;
use tokio::sync::watch;

use super::Replicas;

/// What those threads use.
pub struct DiskMonitor {
    /// The configuration at startup.
    pub config: Arc<NodeConfig>,
    pub running: Arc<Running>,
    pub cluster_id: Arc<str>,
    pub metadata: Arc<MetadataCache>,
    pub peers: Arc<Peers>,
    pub halt: Arc<Halt>,
    /// Set while a disk hangs that the broker cannot do without.
    pub withdrawn: watch::Sender<bool>,
    pub replicas: Arc<Replicas>,
}

impl DiskMonitor {
    /// Starts the threads. They end when the replicas stop.
    pub fn start(self, loader: &Loader, metadata_dir: &Arc<LogDir>) -> std::io::Result<()> {
        let monitor = Arc::new(self);
        monitor.replicas.start_scrubbing(&monitor)?;
        monitor.replicas.start_watchdog(&monitor, metadata_dir)?;
        monitor
            .replicas
            .start_keepers(&monitor, loader, metadata_dir.disk())
    }
}
