//! `gracchus cluster`: what a cluster is, whether it is well, and one on this machine to try things out with.

mod can_restart;
mod health;
mod info;
mod members;
mod up;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use gracchus_terminal::runtime::with_runtime;

use crate::balancing::balance;
use crate::local_cluster::{FOLDER, folder, node};

#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Show a cluster's brokers
    Info(info::InfoArgs),
    /// Balance replicas, leaders and disk usage across brokers, racks and disks; show the plan, or stop the
    /// balancer
    ///
    /// The balancer runs in the cluster and continues after Ctrl-C. It also starts automatically when the
    /// cluster has been unbalanced for some time.
    Balance(balance::BalanceArgs),
    /// Report offline brokers and offline or under-replicated partitions
    ///
    /// Exits with 0 if the cluster is healthy and 3 if it needs attention.
    Health(health::HealthArgs),
    /// Check whether a node can be restarted safely, and list any obstacles
    ///
    /// Exits with 0 if it can, 3 if it cannot, and 1 if the controller cannot be queried.
    CanRestart(can_restart::CanRestartArgs),
    /// Restore a lost cluster into a new one from its tiered storage bucket
    ///
    /// Restores topics with their uploaded records, configurations, group offsets, schemas, SCRAM users, quotas and
    /// ACLs. Shows a plan first, and can be run again. Exits with 3 if the cluster refused some items.
    Restore(crate::bucket::RestoreClusterArgs),
    /// Run a local multi-node cluster until Ctrl-C
    ///
    /// The first run creates the cluster; later runs reuse its data. Stop, kill and start its nodes from
    /// another terminal.
    Up(up::UpArgs),
    /// Start stopped or killed nodes of the local cluster
    Start(NodesArgs),
    /// Stop nodes of the local cluster with a controlled shutdown, which moves leadership and flushes logs
    Stop(NodesArgs),
    /// Kill nodes of the local cluster to simulate a crash
    Kill(KillArgs),
    /// Add a node to the local cluster and wait until it is active
    Add(members::AddArgs),
    /// Remove a node from the local cluster: drain it, remove it from the quorum, stop it and unregister it
    Remove(members::RemoveArgs),
}

#[derive(Debug, Args)]
pub struct NodesArgs {
    /// Node ids [default: all]
    ids: Vec<i32>,
    #[command(flatten)]
    folder: FolderArg,
}

#[derive(Debug, Args)]
pub struct KillArgs {
    /// Node ids
    #[arg(required = true)]
    ids: Vec<i32>,
    #[command(flatten)]
    folder: FolderArg,
}

#[derive(Debug, Args)]
struct FolderArg {
    /// Cluster directory
    #[arg(short, long, value_name = "DIR", default_value = FOLDER)]
    data_dir: PathBuf,
}

pub fn run(command: ClusterCommand) -> anyhow::Result<()> {
    match command {
        ClusterCommand::Info(args) => with_runtime(info::run(args)),
        ClusterCommand::Balance(args) => with_runtime(balance::run(args)),
        ClusterCommand::Health(args) => with_runtime(health::run(args)),
        ClusterCommand::CanRestart(args) => with_runtime(can_restart::run(args)),
        ClusterCommand::Restore(args) => with_runtime(crate::bucket::restore_cluster(args)),
        ClusterCommand::Up(args) => up::run(&args),
        ClusterCommand::Start(args) => {
            let chosen = folder::chosen(&args.folder.data_dir, &args.ids)?;
            folder::format_new(&args.folder.data_dir)?;
            node::start(&chosen)
        }
        ClusterCommand::Stop(args) => node::stop(&folder::chosen(&args.folder.data_dir, &args.ids)?),
        ClusterCommand::Kill(args) => node::kill(&folder::chosen(&args.folder.data_dir, &args.ids)?),
        ClusterCommand::Add(args) => members::add(&args),
        ClusterCommand::Remove(args) => members::remove(&args),
    }
}
