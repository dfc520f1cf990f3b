//! `gracchus cluster`: what a cluster is, whether it is well, and one on this machine to try things out with.

mod can_restart;
mod folder;
mod health;
mod info;
mod members;
mod node;
mod up;

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::args::with_runtime;
use crate::commands::balancing::balance;

/// Where a cluster on this machine lies unless said otherwise.
const FOLDER: &str = "./gracchus-cluster";

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show the brokers of a cluster
    Info(info::InfoArgs),
    /// Even out replicas, leaders and bytes over brokers, racks and disks now; show the plan, or stop the balancer
    ///
    /// The cluster does the work, and goes on after Ctrl-C. It also does so by itself, once it has been uneven for a while.
    Balance(balance::BalanceArgs),
    /// Say what is wrong with a cluster: brokers and copies that are missing
    ///
    /// Ends with 0 when all is well, with 3 when something is to be seen to.
    Health(health::HealthArgs),
    /// Say whether a node can be restarted now, or name what is in the way
    ///
    /// Ends with 0 for yes, with 3 for no, with 1 when the controller cannot be asked.
    CanRestart(can_restart::CanRestartArgs),
    /// Run a cluster of several nodes on this machine, until Ctrl-C
    ///
    /// The first call makes it, later ones go on with the same data. Another terminal can stop, kill and start its nodes.
    Up(up::UpArgs),
    /// Start nodes of a cluster on this machine that were stopped or killed
    Start(NodesArgs),
    /// Stop nodes in order: they hand over what they lead, and leave all they have on disk
    Stop(NodesArgs),
    /// Kill nodes, as a crash would end them
    Kill(KillArgs),
    /// Give the cluster on this machine one more node, and wait until it serves
    Add(members::AddArgs),
    /// Take a node out of the cluster on this machine: it is drained, leaves the quorum, stops, and is forgotten
    Remove(members::RemoveArgs),
}

#[derive(Debug, Args)]
pub(crate) struct NodesArgs {
    /// The nodes' ids [default: all]
    ids: Vec<i32>,
    #[command(flatten)]
    folder: FolderArg,
}

#[derive(Debug, Args)]
pub(crate) struct KillArgs {
    /// The nodes' ids
    #[arg(required = true)]
    ids: Vec<i32>,
    #[command(flatten)]
    folder: FolderArg,
}

#[derive(Debug, Args)]
struct FolderArg {
    /// The folder of the cluster
    #[arg(short, long, value_name = "FOLDER", default_value = FOLDER)]
    data_dir: PathBuf,
}

pub(crate) fn run(command: ClusterCommand) -> anyhow::Result<()> {
    match command {
        ClusterCommand::Info(args) => with_runtime(info::run(args)),
        ClusterCommand::Balance(args) => with_runtime(balance::run(args)),
        ClusterCommand::Health(args) => with_runtime(health::run(args)),
        ClusterCommand::CanRestart(args) => with_runtime(can_restart::run(args)),
        ClusterCommand::Up(args) => up::run(&args),
        ClusterCommand::Start(args) => {
            let chosen = folder::chosen(&args.folder.data_dir, &args.ids)?;
            let dir = &args.folder.data_dir;
            folder::format_new(dir, &folder::configs(&folder::nodes(dir)?)?)?;
            node::start(&chosen)
        }
        ClusterCommand::Stop(args) => node::stop(&folder::chosen(&args.folder.data_dir, &args.ids)?),
        ClusterCommand::Kill(args) => node::kill(&folder::chosen(&args.folder.data_dir, &args.ids)?),
        ClusterCommand::Add(args) => members::add(&args),
        ClusterCommand::Remove(args) => members::remove(&args),
    }
}

/// The addresses of the cluster in the current folder, while it runs.
pub(crate) fn servers_here() -> Option<String> {
    let nodes = folder::nodes(std::path::Path::new(FOLDER)).ok()?;
    nodes.iter().find_map(node::Node::running)?;
    let configs = folder::configs(&nodes).ok()?;
    let servers: Vec<String> = configs.iter().filter_map(up::server).collect();
    Some(servers.join(",")).filter(|servers| !servers.is_empty())
}
