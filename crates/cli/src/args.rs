//! The command line of `gracchus`: the subcommands and what they have in common.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::{CommandFactory as _, Parser, Subcommand};
use gracchus_commands::balancing::brokers;
use gracchus_commands::{
    acl, cluster, config, consume, dev, group, import, log, mirror, partition, perf, produce, profile,
    quorum, quota, records, schema, server, sql, storage, token, top, topic, transaction, upgrade, user, web,
};
use gracchus_terminal::runtime::with_runtime;
use gracchus_terminal::{exit, failure};

use crate::{habits, reference};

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
    /// Find what is wrong or risky in a cluster, and say what to do
    Doctor(gracchus_doctor::DoctorArgs),
    /// Make topics, configurations, ACLs, users, quotas and schemas match YAML files
    Apply(gracchus_apply::ApplyArgs),
    /// Print a cluster's resources as YAML for `gracchus apply`
    Export(gracchus_apply::ExportArgs),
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
    Move(gracchus_migration::MoveCommand),
    /// Create, list, describe, alter, delete and restore topics
    #[command(subcommand)]
    Topic(topic::TopicCommand),
    /// Check the object store for tiered storage, and list its topics
    #[command(subcommand)]
    Bucket(gracchus_commands::bucket::BucketCommand),
    /// Reassign partitions, verify replicas and elect leaders
    #[command(subcommand)]
    Partition(partition::PartitionCommand),
    /// Produce records, one per input line
    Produce(produce::ProduceArgs),
    /// Consume records
    Consume(consume::ConsumeArgs),
    /// List, show, register, compare and check schemas
    #[command(subcommand)]
    Schema(schema::SchemaCommand),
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
    /// Save the connection to a cluster under a name
    #[command(subcommand)]
    Profile(profile::ProfileCommand),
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

/// Runs `gracchus` with these arguments.
pub(crate) fn run(arguments: &[String]) -> ExitCode {
    let cli = match Cli::try_parse_from(habits::as_positional(arguments)) {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version go to the standard output, mistakes to the error output.
            let _ = error.print();
            if let Some(tip) = habits::tip(&error) {
                eprintln!("{tip}");
            }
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
        Command::Doctor(args) => with_runtime(gracchus_doctor::run(args)),
        Command::Apply(args) => with_runtime(gracchus_apply::apply(args)),
        Command::Export(args) => with_runtime(gracchus_apply::export(args)),
        Command::Broker(command) => with_runtime(brokers::run(command)),
        Command::Quorum(command) => with_runtime(quorum::run(command)),
        Command::Upgrade(command) => with_runtime(upgrade::run(command)),
        Command::Move(command) => with_runtime(gracchus_migration::run(command)),
        Command::Bucket(command) => with_runtime(gracchus_commands::bucket::run(command)),
        Command::Topic(command) => with_runtime(topic::run(command)),
        Command::Partition(command) => with_runtime(partition::run(command)),
        Command::Records(command) => with_runtime(records::run(command)),
        Command::Mirror(command) => with_runtime(mirror::run(command)),
        Command::Produce(args) => with_runtime(produce::run(args)),
        Command::Consume(args) => with_runtime(consume::run(args)),
        Command::Schema(command) => with_runtime(schema::run(command)),
        Command::Profile(command) => profile::run(command),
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
            gracchus_terminal::output::text(&String::from_utf8_lossy(&text))
        }
        Command::Man { folder } => {
            let written = clap_mangen::generate_to(Cli::command(), &folder);
            written.with_context(|| folder.display().to_string())
        }
        Command::Reference { page } => {
            gracchus_terminal::output::text(&reference::text(page, Cli::command()))
        }
    };
    failure::exit_code(outcome)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::command().debug_assert();
    }
}
