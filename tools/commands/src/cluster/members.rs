//! `gracchus cluster add` and `remove`: the cluster on this machine gets a node, or loses one, while it serves.
//!
//! Each step of a removal can be done again: one that was cut short goes on with the same command.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use broker::config::NodeConfig;
use clap::{Args, Parser};
use client::{Client, ClientError};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output;
use gracchus_terminal::runtime::with_runtime;
use model::ErrorCode;

use super::FolderArg;
use crate::balancing::brokers::{self, BrokerCommand};
use crate::connect::Connect;
use crate::local_cluster::folder::{self, DISKS_MAX, Newcomer};
use crate::local_cluster::node::{self, Node};
use crate::local_cluster::secured::admin_file;
use crate::local_cluster::server;

/// For how long a new node is waited for.
const PATIENCE: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
pub struct AddArgs {
    /// Also make the node a controller and voter; three voters tolerate one failure, five tolerate two
    #[arg(long)]
    voter: bool,
    /// Number of log directories [default: same as the first node]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=i64::from(DISKS_MAX)))]
    disks: Option<u16>,
    #[command(flatten)]
    folder: FolderArg,
}

#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// Node id
    id: i32,
    #[command(flatten)]
    folder: FolderArg,
}

pub(super) fn add(args: &AddArgs) -> anyhow::Result<()> {
    let dir = &args.folder.data_dir;
    let nodes = folder::chosen(dir, &[])?;
    let configs = folder::configs(&nodes)?;
    if args.voter && configs.iter().any(|config| !config.quorum.voters.is_empty()) {
        return Err(fixed_voters().into());
    }
    with_runtime(async {
        let client = connect(dir, &nodes, &configs).await?;
        let taken = client.describe_cluster().await?.nodes;
        let newcomer = Newcomer {
            above: taken.iter().map(|it| it.broker.id).max().unwrap_or(0),
            is_voter: args.voter,
            disks: args.disks,
        };
        let new = folder::add(dir, &nodes, &configs, &newcomer)?;
        let config = folder::config(&new)?;
        let address = server(&config).unwrap_or_default();
        folder::format_new(dir)?;
        new.spawn()?;
        let began = Instant::now();
        while !has_come(&client, new.id, args).await {
            anyhow::ensure!(
                new.running().is_some() && began.elapsed() < PATIENCE,
                "node {} was created but has not joined the cluster; see {}",
                new.id,
                new.log().display()
            );
            tokio::time::sleep(PAUSE).await;
        }
        let votes = if args.voter { " (voter)" } else { "" };
        output::line(&format!("node {} is listening on {address}{votes}", new.id))
    })
}

async fn has_come(client: &Client, id: i32, args: &AddArgs) -> bool {
    let cluster = client.describe_cluster().await;
    if !cluster.is_ok_and(|it| {
        it.nodes
            .iter()
            .any(|node| node.broker.id == id && !node.is_fenced)
    }) {
        return false;
    }
    !args.voter || votes(client, id).await.unwrap_or(false)
}

async fn votes(client: &Client, id: i32) -> Result<bool, ClientError> {
    Ok(client
        .describe_quorum()
        .await?
        .voters
        .iter()
        .any(|voter| voter.id == id))
}

pub(super) fn remove(args: &RemoveArgs) -> anyhow::Result<()> {
    let (dir, id) = (&args.folder.data_dir, args.id);
    let leaving = folder::chosen(dir, &[id])?;
    let mut others = folder::nodes(dir)?;
    others.retain(|node| node.id != id);
    let configs = folder::configs(&others)?;
    if !configs.iter().any(|config| config.roles.is_controller()) {
        let text = format!(
            "cannot remove node {id}: it is the last controller; add another with `gracchus cluster add \
                 --voter` first"
        );
        return Err(Usage(text).into());
    }
    if configs
        .iter()
        .flat_map(|it| &it.quorum.voters)
        .any(|voter| voter.id.0 == id)
    {
        return Err(fixed_voters().into());
    }
    with_runtime(async {
        let client = connect(dir, &others, &configs).await?;
        let servers = client.config().bootstrap_servers.join(",");
        let registered = client.describe_cluster().await?.nodes;
        let is_registered = registered.iter().any(|it| it.broker.id == id);
        if is_registered {
            broker("drain", id, dir, &servers).await?;
        }
        if client.remove_voter(id).await? {
            output::line(&format!("removed node {id} from the voters"))?;
        }
        node::stop(&leaving)?;
        if is_registered {
            broker("remove", id, dir, &servers).await?;
        }
        match client.unregister_controller(id).await {
            Err(error) if error.code() == Some(ErrorCode::ControllerIdNotRegistered) => {}
            outcome => outcome?,
        }
        let kept = folder::put_aside(leaving.first().context("node not found")?)?;
        output::line(&format!(
            "removed node {id}; {} can be deleted; bootstrap servers: {servers}",
            kept.display()
        ))
    })
}

/// Does what `gracchus broker WHAT ID` does.
async fn broker(what: &str, id: i32, dir: &Path, servers: &str) -> anyhow::Result<()> {
    #[derive(Parser)]
    struct Line {
        #[command(subcommand)]
        command: BrokerCommand,
    }
    let mut arguments =
        Vec::from(["broker", what, id.to_string().as_str(), "-b", servers].map(OsString::from));
    if let Some(file) = command_config(dir) {
        arguments.extend(["--command-config".into(), file.into()]);
    }
    let mut line = Line::try_parse_from(arguments)?;
    if let BrokerCommand::Drain(drain) = &mut line.command {
        drain.is_part_of_removal = true;
    }
    brokers::run(line.command).await
}

async fn connect(dir: &Path, nodes: &[Node], configs: &[NodeConfig]) -> anyhow::Result<Client> {
    anyhow::ensure!(
        nodes.iter().any(|node| node.running().is_some()),
        "the cluster is not running; start it with `gracchus cluster up`"
    );
    let servers: Vec<String> = configs.iter().filter_map(server).collect();
    let connect = Connect {
        bootstrap_server: Some(servers.join(",")),
        command_config: command_config(dir),
        ..Connect::default()
    };
    let client = connect.client().await;
    match &connect.command_config {
        Some(file) => {
            client.with_context(|| format!("cannot connect with the properties in {}", file.display()))
        }
        None => client,
    }
}

fn command_config(dir: &Path) -> Option<PathBuf> {
    let named = std::env::var_os("GRACCHUS_COMMAND_CONFIG").map(PathBuf::from);
    named.or_else(|| admin_file(dir))
}

fn fixed_voters() -> Usage {
    let text = "this cluster has a static quorum (controller.quorum.voters); see docs/operations/quorum.md \
         to change its voters";
    Usage(text.to_owned())
}
