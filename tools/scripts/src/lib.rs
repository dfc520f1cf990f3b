//! The names of Apache Kafka's scripts: each takes that script's flags and prints its lines, by way of the same commands.
//!
//! `kafka-topics`, with or without `.sh`, as the name this binary is called by, or as its first argument.

use std::process::ExitCode;

use clap::{Command, CommandFactory as _};

mod acls;
mod admin;
mod api_versions;
mod client_metrics;
mod cluster;
mod columns;
mod configs;
mod console_consumer;
mod console_producer;
mod console_share_consumer;
mod consumer_groups;
mod consumer_perf;
mod delegation_tokens;
mod delete_records;
mod dump_log;
mod e2e_latency;
mod features;
mod formatter;
mod get_offsets;
mod groups;
mod java;
mod leader_election;
mod log_dirs;
mod metadata_quorum;
mod node;
mod offset_file;
mod options;
mod perf_output;
mod producer_perf;
mod reassign_partitions;
mod replica_verification;
mod server_stop;
mod share_groups;
mod streams_groups;
mod topics;
mod transactions;

use gracchus_terminal::failure::exit_code_of_script;
pub use node::SERVER_START_SHELL_FLAGS;
use options::{Misuse, Script};

/// A script that was called, with its arguments.
#[derive(Debug, PartialEq, Eq)]
pub struct Invocation {
    name: &'static str,
    arguments: Vec<String>,
}

/// How a script reads its arguments.
enum Reading {
    /// By its list of flags.
    Flags(&'static Script),
    /// In its own way; the second function describes what it takes.
    Own(fn(&[String]) -> ExitCode, fn() -> Command),
}

use Reading::{Flags, Own};

const SERVED: [(&str, Reading); 30] = [
    ("kafka-topics", Flags(&topics::SCRIPT)),
    ("kafka-console-producer", Flags(&console_producer::SCRIPT)),
    ("kafka-console-consumer", Flags(&console_consumer::SCRIPT)),
    (
        "kafka-console-share-consumer",
        Flags(&console_share_consumer::SCRIPT),
    ),
    ("kafka-consumer-groups", Flags(&consumer_groups::SCRIPT)),
    ("kafka-share-groups", Flags(&share_groups::SCRIPT)),
    ("kafka-groups", Flags(&groups::SCRIPT)),
    ("kafka-delete-records", Flags(&delete_records::SCRIPT)),
    ("kafka-dump-log", Flags(&dump_log::SCRIPT)),
    ("kafka-producer-perf-test", Flags(&producer_perf::SCRIPT)),
    ("kafka-consumer-perf-test", Flags(&consumer_perf::SCRIPT)),
    (
        "kafka-e2e-latency",
        Own(e2e_latency::start, || e2e_latency::SCRIPT.syntax()),
    ),
    (
        "kafka-server-start",
        Own(node::server_start, node::ServerStart::command),
    ),
    (
        "kafka-server-stop",
        Own(
            |it| node::run(it, server_stop::run),
            server_stop::ServerStop::command,
        ),
    ),
    ("kafka-storage", Own(node::storage, node::Storage::command)),
    ("kafka-streams-groups", Flags(&streams_groups::SCRIPT)),
    (
        "kafka-cluster",
        Own(|it| node::run(it, cluster::run), cluster::Cluster::command),
    ),
    ("kafka-configs", Flags(&configs::SCRIPT)),
    (
        "kafka-features",
        Own(|it| node::run(it, features::run), features::Features::command),
    ),
    ("kafka-leader-election", Flags(&leader_election::SCRIPT)),
    (
        "kafka-metadata-quorum",
        Own(
            |it| node::run(it, metadata_quorum::run),
            metadata_quorum::MetadataQuorum::command,
        ),
    ),
    ("kafka-broker-api-versions", Flags(&api_versions::SCRIPT)),
    ("kafka-client-metrics", Flags(&client_metrics::SCRIPT)),
    ("kafka-get-offsets", Flags(&get_offsets::SCRIPT)),
    ("kafka-log-dirs", Flags(&log_dirs::SCRIPT)),
    (
        "kafka-transactions",
        Own(
            |it| node::run(it, transactions::run),
            transactions::Transactions::command,
        ),
    ),
    ("kafka-acls", Flags(&acls::SCRIPT)),
    ("kafka-delegation-tokens", Flags(&delegation_tokens::SCRIPT)),
    ("kafka-reassign-partitions", Flags(&reassign_partitions::SCRIPT)),
    ("kafka-replica-verification", Flags(&replica_verification::SCRIPT)),
];

/// The other scripts of Apache Kafka 4.4.0.
const NOT_SERVED: &str = "connect-distributed connect-internal-topics connect-mirror-maker connect-plugin-path \
    connect-standalone kafka-jmx kafka-metadata-shell kafka-run-class kafka-share-consumer-perf-test \
    kafka-streams-application-reset kafka-verifiable-consumer \
    kafka-verifiable-producer kafka-verifiable-share-consumer trogdor";

/// The subcommands and flags of each script that is served.
pub fn syntaxes() -> impl Iterator<Item = Command> {
    SERVED.into_iter().map(|(name, reading)| match reading {
        Flags(script) => script.syntax().name(name),
        Own(_, syntax) => syntax().name(name),
    })
}

/// The script of Kafka's that a word names.
fn name_in(text: &str) -> Option<&'static str> {
    let file = text.rsplit('/').next().unwrap_or(text);
    let bare = file.strip_suffix(".sh").unwrap_or(file);
    let served = SERVED.map(|(name, _)| name).into_iter();
    served
        .chain(NOT_SERVED.split_whitespace())
        .find(|name| *name == bare)
}

/// What is said under the name of a script that is not served.
fn not_served(script: &str) -> anyhow::Error {
    let served = SERVED.map(|(name, _)| name).join(", ");
    anyhow::anyhow!("{script} is not supported yet; this version supports these Kafka scripts: {served}")
}

impl Invocation {
    /// The script that the program's name, or its first argument, names.
    pub fn of(arguments: &[String]) -> Option<Invocation> {
        let found = |at: usize| {
            Some(Invocation {
                name: name_in(arguments.get(at)?)?,
                arguments: arguments.get(at + 1..)?.to_vec(),
            })
        };
        found(0).or_else(|| found(1))
    }

    /// Runs it.
    pub fn run(self) -> ExitCode {
        match SERVED.into_iter().find(|(name, _)| *name == self.name) {
            Some((_, Flags(script))) => run(script, &self.arguments),
            Some((_, Own(start, _))) => start(&self.arguments),
            None => exit_code_of_script(Err(not_served(self.name))),
        }
    }
}

/// What `--version` says: first the release whose script this is.
fn version() -> String {
    format!(
        "{} (gracchus {})",
        model::KAFKA_RELEASE,
        env!("CARGO_PKG_VERSION")
    )
}

/// Parses the flags and runs a script. Mistakes go to the error output, with the flags there are, and exit code 1.
fn run(script: &Script, arguments: &[String]) -> ExitCode {
    let parsed = match script.parse(arguments) {
        Ok(parsed) => parsed,
        Err(misuse) => return script.refuse(&misuse),
    };
    if parsed.has("help") {
        return script.refuse(&Misuse::with_usage(script.about));
    }
    if parsed.has("version") {
        println!("{}", version());
        return ExitCode::SUCCESS;
    }
    let outcome = (script.run)(&parsed);
    match outcome
        .as_ref()
        .err()
        .and_then(|error| error.downcast_ref::<Misuse>())
    {
        Some(misuse) => script.refuse(misuse),
        None => exit_code_of_script(outcome),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn invocation(line: &str) -> Option<(&'static str, usize)> {
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        Invocation::of(&arguments).map(|invocation| (invocation.name, invocation.arguments.len()))
    }

    #[test]
    fn a_script_is_known_by_its_name_in_every_form() {
        for line in [
            "kafka-topics --list",
            "/opt/kafka/bin/kafka-topics.sh --list",
            "gracchus kafka-topics --list",
            "./gracchus kafka-topics.sh --list",
        ] {
            assert_eq!(invocation(line), Some(("kafka-topics", 1)), "{line}");
        }
        assert_eq!(invocation("gracchus topic list"), None);
        assert_eq!(invocation("kafka-topics-old --list"), None);
    }
}
