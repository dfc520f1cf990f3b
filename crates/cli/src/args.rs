//! The command line of `gracchus`: the subcommands and what they have in common.

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::pin::Pin;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, CommandFactory as _, Parser, Subcommand, ValueEnum};
use client::{Client, ClientConfig, SettingTarget, apply_settings};

use crate::commands::balancing::brokers;
use crate::commands::cluster::servers_here;
use crate::commands::{
    acl, client_keys, cluster, config, consume, dev, group, import, log, migration, mirror, partition, perf,
    produce, quorum, quota, records, server, sql, storage, token, top, topic, transaction, upgrade, user,
    web,
};
use crate::{exit, failure, reference};

/// An event-streaming platform that speaks the Apache Kafka protocol.
#[derive(Debug, Parser)]
#[command(name = "gracchus", version, max_term_width = 110, propagate_version = true, after_help = exit::TABLE)]
pub(crate) struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Start a single-node broker for development
    Dev(dev::DevArgs),
    /// Run a node from a server.properties file or a data directory, or join a cluster (--join)
    Server(server::ServerArgs),
    /// Run the console, schema registry and REST proxy against any cluster
    Console(web::alone::ConsoleArgs),
    /// Validate and fix a server.properties file; describe, change and explain a cluster's configuration
    #[command(subcommand)]
    Config(config::ConfigCommand),
    /// Format, inspect and recover log directories
    #[command(subcommand)]
    Storage(storage::StorageCommand),
    /// Check, inspect and balance a cluster, or run a local one
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    /// List, drain and remove brokers
    #[command(subcommand)]
    Broker(brokers::BrokerCommand),
    /// Describe the metadata quorum, and add or remove controllers
    #[command(subcommand)]
    Quorum(quorum::QuorumCommand),
    /// Show node versions and finalize an upgrade
    #[command(subcommand)]
    Upgrade(upgrade::UpgradeCommand),
    /// Migrate a running cluster from Apache Kafka to Gracchus, or back
    #[command(subcommand)]
    Move(migration::MoveCommand),
    /// Create, list, describe, alter and delete topics
    #[command(subcommand)]
    Topic(topic::TopicCommand),
    /// Reassign partitions, verify replicas and elect leaders
    #[command(subcommand)]
    Partition(partition::PartitionCommand),
    /// Produce records, one per input line
    Produce(produce::ProduceArgs),
    /// Consume records
    Consume(consume::ConsumeArgs),
    /// Query topics with SQL: `gracchus sql "select count(*) from orders"`
    Sql(sql::SqlArgs),
    /// Delete records before an offset
    #[command(subcommand)]
    Records(records::RecordsCommand),
    /// Mirror topics from another Kafka cluster, with their offsets, group offsets and ACLs
    #[command(subcommand)]
    Mirror(mirror::MirrorCommand),
    /// Measure producer throughput, consumer throughput and end-to-end latency
    #[command(subcommand)]
    Perf(perf::PerfCommand),
    /// List, describe, reset and delete consumer groups
    #[command(subcommand)]
    Group(group::GroupCommand),
    /// List, describe and abort transactions, and find hanging ones
    #[command(subcommand)]
    Txn(transaction::TransactionCommand),
    /// List, add and remove SCRAM users, and set their passwords
    #[command(subcommand)]
    User(user::UserCommand),
    /// List, add, remove and check ACLs
    #[command(subcommand)]
    Acl(acl::AclCommand),
    /// List, set and remove quotas for users, client ids and IP addresses
    #[command(subcommand)]
    Quota(quota::QuotaCommand),
    /// Create, renew, expire and list delegation tokens
    #[command(subcommand)]
    Token(token::TokenCommand),
    /// Import a ZooKeeper-based Apache Kafka cluster
    #[command(subcommand)]
    Import(import::ImportCommand),
    /// Watch topic throughput and consumer group lag
    Top(top::TopArgs),
    /// Inspect the files in a log directory
    #[command(subcommand)]
    Log(log::LogCommand),
    /// Print a shell completion script: `source <(gracchus completion bash)`
    Completion {
        /// Shell to generate the script for
        shell: clap_complete::Shell,
    },
    /// Write a man page for each command to a directory
    #[command(hide = true)]
    Man {
        /// Output directory, which must exist
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Print a reference page as Markdown
    #[command(hide = true)]
    Reference {
        /// The page to print
        page: reference::Page,
    },
}

/// How long a tool tries to connect.
pub(crate) const PATIENCE: Duration = Duration::from_secs(3);

/// How results are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Human-readable tables and text
    #[default]
    Table,
    /// JSON: one value, or one value per line for streaming output
    Json,
}

/// How a tool reaches a cluster.
#[derive(Clone, Debug, Args)]
pub(crate) struct Connect {
    /// Bootstrap brokers, as comma-separated host:port [default: localhost:9092, plus the other brokers of a
    /// running ./gracchus-cluster that uses this address]
    #[arg(short, long, value_name = "SERVERS", env = "GRACCHUS_BOOTSTRAP_SERVER")]
    pub(crate) bootstrap_server: Option<String>,
    /// Kafka client properties file with connection properties: security.protocol, ssl.*, sasl.*,
    /// bootstrap.servers
    #[arg(long, value_name = "FILE", env = "GRACCHUS_COMMAND_CONFIG")]
    pub(crate) command_config: Option<PathBuf>,
    /// Kafka client property; repeatable
    #[arg(short = 'X', long = "command-property", alias = "setting", value_name = "KEY=VALUE",
          value_parser = key_value)]
    pub(crate) settings: Vec<(String, String)>,
}

/// Where `gracchus dev` serves.
const DEFAULT_SERVER: &str = "localhost:9092";

impl Connect {
    /// The brokers that were named, and no others. Where none was: the usual address may be that of a node of the cluster
    /// that `cluster up` runs `here`, and killed to try it out.
    fn servers(&self, here: impl FnOnce() -> Option<String>) -> String {
        let has_default = |servers: &String| {
            servers
                .split(',')
                .any(|server| [DEFAULT_SERVER, "127.0.0.1:9092"].contains(&server))
        };
        let servers = self
            .bootstrap_server
            .clone()
            .or_else(|| here().filter(has_default));
        servers.unwrap_or_else(|| DEFAULT_SERVER.to_owned())
    }

    pub(crate) fn in_file(&self) -> anyhow::Result<Vec<(String, String)>> {
        let Some(file) = &self.command_config else {
            return Ok(Vec::new());
        };
        let mut given = broker::config::Given::in_file(file)?;
        for (key, value) in &self.settings {
            given.remove_replaced_by(key, value);
        }
        Ok(client_keys::resolved(&given)?)
    }

    /// The client, and `target`, with the settings that were given.
    pub(crate) async fn client_with<'a>(
        &self,
        target: Option<&'a mut (dyn SettingTarget + 'a)>,
    ) -> anyhow::Result<Client> {
        let mut config = ClientConfig {
            client_id: "gracchus-cli".to_owned(),
            ..ClientConfig::default()
        };
        let in_file = self.in_file()?;
        client_keys::check(in_file.iter().map(|(key, _)| key));
        for (key, value) in in_file {
            if config.knows(&key) {
                config.apply(&key, &value)?;
            } else if target.as_ref().is_some_and(|target| target.knows(&key)) {
                // One file serves all commands: its `group.id` must not make a look at a topic move a group.
                eprintln!("warning: ignoring `{key}` in --command-config; set it with -X");
            }
        }
        let names_none = config.bootstrap_servers.is_empty() && config.bootstrap_controllers.is_empty();
        if self.bootstrap_server.is_some() || names_none {
            config.set("bootstrap.servers", &self.servers(servers_here))?;
        }
        let settings = self
            .settings
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()));
        let unknown = match target {
            Some(target) => apply_settings(&mut [&mut config, target], settings)?,
            None => apply_settings(&mut [&mut config], settings)?,
        };
        for key in unknown {
            eprintln!("warning: unknown client property `{key}`");
        }
        let client = Client::new(config).map_err(|error| failure::Usage(error.to_string()))?;
        client.connect(PATIENCE).await?;
        Ok(client)
    }

    pub(crate) async fn client(&self) -> anyhow::Result<Client> {
        self.client_with(None).await
    }
}

/// Splits `key=value`.
pub(crate) fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE".to_owned()),
    }
}

/// Runs `gracchus` with these arguments.
pub(crate) fn run(arguments: &[String]) -> ExitCode {
    let cli = match Cli::try_parse_from(arguments) {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version go to the standard output, mistakes to the error output.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(2));
        }
    };
    let outcome = match cli.command {
        Command::Dev(args) => dev::run(&args),
        Command::Server(args) => server::run(&args),
        Command::Console(args) => with_runtime(web::alone::run(args)),
        Command::Config(command) => config::run(command),
        Command::Storage(command) => storage::run(command),
        Command::Cluster(command) => cluster::run(command),
        Command::Broker(command) => with_runtime(brokers::run(command)),
        Command::Quorum(command) => with_runtime(quorum::run(command)),
        Command::Upgrade(command) => with_runtime(upgrade::run(command)),
        Command::Move(command) => with_runtime(migration::run(command)),
        Command::Topic(command) => with_runtime(topic::run(command)),
        Command::Partition(command) => with_runtime(partition::run(command)),
        Command::Records(command) => with_runtime(records::run(command)),
        Command::Mirror(command) => with_runtime(mirror::run(command)),
        Command::Produce(args) => with_runtime(produce::run(args)),
        Command::Consume(args) => with_runtime(consume::run(args)),
        Command::Sql(args) => with_runtime(sql::run(args)),
        Command::Perf(command) => with_runtime(perf::run(command)),
        Command::Group(command) => with_runtime(group::run(command)),
        Command::Txn(command) => with_runtime(transaction::run(command)),
        Command::User(command) => with_runtime(user::run(command)),
        Command::Acl(command) => with_runtime(acl::run(command)),
        Command::Quota(command) => with_runtime(quota::run(command)),
        Command::Token(command) => with_runtime(token::run(command)),
        Command::Import(command) => with_runtime(import::run(command)),
        Command::Log(command) => log::run(&command),
        Command::Top(args) => with_runtime(top::run(args)),
        Command::Completion { shell } => {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "gracchus", &mut text);
            crate::output::text(&String::from_utf8_lossy(&text))
        }
        Command::Man { folder } => {
            let written = clap_mangen::generate_to(Cli::command(), &folder);
            written.with_context(|| folder.display().to_string())
        }
        Command::Reference { page } => crate::output::text(&reference::text(page, Cli::command())),
    };
    failure::exit_code(outcome)
}

/// Runs a tool to its end on one thread.
pub(crate) fn with_runtime<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    run_to_end(Box::pin(work))
}

/// The type of the work is erased: else the runtime's loop is compiled once for each tool.
fn run_to_end<T>(work: Pin<Box<dyn Future<Output = anyhow::Result<T>> + '_>>) -> anyhow::Result<T> {
    log_to_stderr();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let outcome = runtime.block_on(work);
    // A read of the terminal may be under way on a thread of its own; it must not hold up the end.
    runtime.shutdown_background();
    outcome
}

/// What the client has to say beside results goes to the error output: warnings, or what `GRACCHUS_LOG` chooses.
fn log_to_stderr() {
    let lines = tracing_subscriber::fmt()
        .with_env_filter(crate::log_levels::env_filter(&server::log_filter("warn")))
        .with_target(false);
    // A second runtime in one process finds it there.
    let _ = lines
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .without_time()
        .fmt_fields(crate::log_fields::TextFields)
        .try_init();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::command().debug_assert();
    }

    #[test]
    fn a_setting_needs_a_name() {
        assert_eq!(key_value("a=b=c"), Ok(("a".to_owned(), "b=c".to_owned())));
        assert!(key_value("=b").is_err());
        assert!(key_value("a").is_err());
    }

    #[test]
    fn a_cluster_in_this_folder_is_asked_only_where_no_server_is_named() {
        let here = "localhost:9092,localhost:9093";
        let servers = |named: Option<&str>| {
            let connect = Connect {
                bootstrap_server: named.map(str::to_owned),
                command_config: None,
                settings: Vec::new(),
            };
            connect.servers(|| Some(here.to_owned()))
        };
        assert_eq!(servers(None), here);
        assert_eq!(servers(Some(DEFAULT_SERVER)), DEFAULT_SERVER);
    }
}
