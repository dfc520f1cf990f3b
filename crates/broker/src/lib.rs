//! The node: listeners, dispatch, handlers, replicas, coordinators, controller.

mod after_recovery;
mod audit;
mod balancing;
pub mod bounds;
mod broker;
mod cluster;
pub mod config;
mod controller;
mod coordinators;
mod descriptors;
pub mod dispatch;
mod followers;
pub mod format;
mod halt;
pub mod handlers;
#[cfg(test)]
mod hanging_disk;
mod in_process;
mod inside;
mod log_levels;
mod logins;
pub mod lost_majority;
mod metadata;
pub mod metrics;
mod network;
mod pattern;
mod peers;
mod probes;
mod quotas;
mod replicas;
mod running;
mod secured;
mod serve;
mod share_partitions;
mod storage_dirs;
mod telemetry;

pub use broker::{Broker, StartError, check_listeners, check_logins, recover};
pub use cluster::CannotJoin;
pub use halt::Halt;
pub use in_process::{InProcess, Served};
pub use inside::{Disks, Inside};
pub use log_levels::{LogLevels, ROOT as ROOT_LOGGER, install_log_levels};
pub use network::{BindError, PortHolder};
pub use replicas::{AskRegistry, DirFacts, Repairs};
pub use serve::{Exit, serve, serve_and};
