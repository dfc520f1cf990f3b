//! This node as its ensemble of ZooKeeper sees it (`docs/design/quorum.md`), and the format that such a node does by itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use controller::fence_expired_brokers;
use metadata::Image;
use metadata_zookeeper::{EnsembleError, Host, Settings};
use model::BrokerId;
use quorum::raft::{Input, LogPoint, Request, Response};
use storage::Disk;
use tokio::sync::oneshot;

use super::host::Controller;
use crate::config::NodeConfig;
use crate::dispatch::now_ms;
use crate::format::{FormatError, FormatOptions, IfFormatted, InitialControllers, format, new_id};
use crate::halt::Halt;
use crate::metadata::MetadataCache;
use crate::storage_dirs::is_formatted;

/// See the module.
pub(super) struct Coordinated {
    controller: Controller,
    metadata: Arc<MetadataCache>,
    halt: Arc<Halt>,
}

impl Coordinated {
    pub(super) fn boxed(
        controller: &Controller,
        metadata: &Arc<MetadataCache>,
        halt: &Arc<Halt>,
    ) -> Box<dyn Host> {
        Box::new(Coordinated {
            controller: controller.clone(),
            metadata: metadata.clone(),
            halt: halt.clone(),
        })
    }
}

impl Host for Coordinated {
    fn tell(&self, input: Input) {
        self.controller.tell(input);
    }

    fn ask(&self, request: Request) -> oneshot::Receiver<Response> {
        self.controller.asked(request)
    }

    fn latest_snapshot(&self) -> oneshot::Receiver<Option<LogPoint>> {
        self.controller.look(|node| node.member().latest_snapshot())
    }

    fn is_followed(&self) -> oneshot::Receiver<bool> {
        self.controller.look(|node| node.raft().is_followed())
    }

    fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    fn present(&self, brokers: BTreeSet<BrokerId>) {
        drop(self.controller.ask_for_node(move |context, sessions, now_ms| {
            sessions.admit_only(brokers);
            let decision = fence_expired_brokers(context, sessions, now_ms);
            for BrokerId(broker) in &decision.reply {
                tracing::warn!(
                    event = "broker_session_expired",
                    broker,
                    "fencing broker {broker}: its ZooKeeper session ended, or it stopped sending heartbeats"
                );
            }
            decision
        }));
    }

    fn halt(&self, why: String) {
        self.halt.call(why);
    }
}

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
pub(crate) fn format_if_new(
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
