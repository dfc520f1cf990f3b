//! The names of Apache Kafka's scripts: each takes that script's flags and prints its lines, by way of the same commands.
//!
//! `kafka-topics`, with or without `.sh`, as the name this binary is called by, or as its first argument.

use std::process::ExitCode;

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

use options::{Misuse, Parsed, Script};

/// A script that was called, with its arguments.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Invocation {
    name: Name,
    arguments: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Name {
    Topics,
    ConsoleProducer,
    ConsoleConsumer,
    ConsoleShareConsumer,
    ConsumerGroups,
    ShareGroups,
    Groups,
    DeleteRecords,
    DumpLog,
    ProducerPerf,
    ConsumerPerf,
    EndToEndLatency,
    ServerStart,
    ServerStop,
    Storage,
    StreamsGroups,
    Cluster,
    Configs,
    Features,
    LeaderElection,
    MetadataQuorum,
    ApiVersions,
    ClientMetrics,
    GetOffsets,
    LogDirs,
    Transactions,
    Acls,
    DelegationTokens,
    ReassignPartitions,
    ReplicaVerification,
    NotServed(&'static str),
}

const NAMES: [(&str, Name); 30] = [
    ("kafka-topics", Name::Topics),
    ("kafka-console-producer", Name::ConsoleProducer),
    ("kafka-console-consumer", Name::ConsoleConsumer),
    ("kafka-console-share-consumer", Name::ConsoleShareConsumer),
    ("kafka-consumer-groups", Name::ConsumerGroups),
    ("kafka-share-groups", Name::ShareGroups),
    ("kafka-groups", Name::Groups),
    ("kafka-delete-records", Name::DeleteRecords),
    ("kafka-dump-log", Name::DumpLog),
    ("kafka-producer-perf-test", Name::ProducerPerf),
    ("kafka-consumer-perf-test", Name::ConsumerPerf),
    ("kafka-e2e-latency", Name::EndToEndLatency),
    ("kafka-server-start", Name::ServerStart),
    ("kafka-server-stop", Name::ServerStop),
    ("kafka-storage", Name::Storage),
    ("kafka-streams-groups", Name::StreamsGroups),
    ("kafka-cluster", Name::Cluster),
    ("kafka-configs", Name::Configs),
    ("kafka-features", Name::Features),
    ("kafka-leader-election", Name::LeaderElection),
    ("kafka-metadata-quorum", Name::MetadataQuorum),
    ("kafka-broker-api-versions", Name::ApiVersions),
    ("kafka-client-metrics", Name::ClientMetrics),
    ("kafka-get-offsets", Name::GetOffsets),
    ("kafka-log-dirs", Name::LogDirs),
    ("kafka-transactions", Name::Transactions),
    ("kafka-acls", Name::Acls),
    ("kafka-delegation-tokens", Name::DelegationTokens),
    ("kafka-reassign-partitions", Name::ReassignPartitions),
    ("kafka-replica-verification", Name::ReplicaVerification),
];

/// The other scripts of Apache Kafka 4.4.0.
const NOT_SERVED: &str = "connect-distributed connect-mirror-maker connect-plugin-path connect-standalone kafka-jmx \
    kafka-metadata-shell kafka-run-class kafka-share-consumer-perf-test \
    kafka-streams-application-reset kafka-verifiable-consumer \
    kafka-verifiable-producer kafka-verifiable-share-consumer trogdor";

impl Name {
    fn of(text: &str) -> Option<Name> {
        let file = text.rsplit('/').next().unwrap_or(text);
        let bare = file.strip_suffix(".sh").unwrap_or(file);
        let served = NAMES.iter().find(|(name, _)| *name == bare);
        let not_served = || NOT_SERVED.split_whitespace().find(|name| *name == bare);
        served
            .map(|(_, name)| *name)
            .or_else(|| not_served().map(Name::NotServed))
    }
}

/// What is said under the name of a script that is not served.
fn not_served(script: &str) -> anyhow::Error {
    let served = NAMES.map(|(name, _)| name).join(", ");
    anyhow::anyhow!("{script} is not served yet; of Kafka's scripts this version serves {served}")
}

impl Invocation {
    /// The script that the program's name, or its first argument, names.
    pub(crate) fn of(arguments: &[String]) -> Option<Invocation> {
        let found = |at: usize| {
            Some(Invocation {
                name: Name::of(arguments.get(at)?)?,
                arguments: arguments.get(at + 1..)?.to_vec(),
            })
        };
        found(0).or_else(|| found(1))
    }

    /// Runs it.
    pub(crate) fn run(self) -> ExitCode {
        match self.name {
            Name::Topics => run(&topics::SCRIPT, &self.arguments, topics::run),
            Name::ConsoleProducer => run(&console_producer::SCRIPT, &self.arguments, console_producer::run),
            Name::ConsoleConsumer => run(&console_consumer::SCRIPT, &self.arguments, console_consumer::run),
            Name::ConsoleShareConsumer => run(
                &console_share_consumer::SCRIPT,
                &self.arguments,
                console_share_consumer::run,
            ),
            Name::ConsumerGroups => run(&consumer_groups::SCRIPT, &self.arguments, consumer_groups::run),
            Name::ShareGroups => run(&share_groups::SCRIPT, &self.arguments, share_groups::run),
            Name::Groups => run(&groups::SCRIPT, &self.arguments, groups::run),
            Name::DeleteRecords => run(&delete_records::SCRIPT, &self.arguments, delete_records::run),
            Name::DumpLog => run(&dump_log::SCRIPT, &self.arguments, dump_log::run),
            Name::ProducerPerf => run(&producer_perf::SCRIPT, &self.arguments, producer_perf::run),
            Name::ConsumerPerf => run(&consumer_perf::SCRIPT, &self.arguments, consumer_perf::run),
            Name::EndToEndLatency => match e2e_latency::named(&self.arguments) {
                Ok(arguments) => run(&e2e_latency::SCRIPT, &arguments, e2e_latency::run),
                Err(misuse) => e2e_latency::SCRIPT.refuse(&misuse),
            },
            Name::ServerStart => node::server_start(&self.arguments),
            Name::ServerStop => node::run("kafka-server-stop", &self.arguments, server_stop::run),
            Name::Storage => node::storage(&self.arguments),
            Name::StreamsGroups => run(&streams_groups::SCRIPT, &self.arguments, streams_groups::run),
            Name::Cluster => node::run("kafka-cluster", &self.arguments, cluster::run),
            Name::Configs => run(&configs::SCRIPT, &self.arguments, configs::run),
            Name::Features => node::run("kafka-features", &self.arguments, features::run),
            Name::LeaderElection => run(&leader_election::SCRIPT, &self.arguments, leader_election::run),
            Name::MetadataQuorum => node::run("kafka-metadata-quorum", &self.arguments, metadata_quorum::run),
            Name::ApiVersions => run(&api_versions::SCRIPT, &self.arguments, api_versions::run),
            Name::ClientMetrics => run(&client_metrics::SCRIPT, &self.arguments, client_metrics::run),
            Name::GetOffsets => run(&get_offsets::SCRIPT, &self.arguments, get_offsets::run),
            Name::LogDirs => run(&log_dirs::SCRIPT, &self.arguments, log_dirs::run),
            Name::Transactions => node::run("kafka-transactions", &self.arguments, transactions::run),
            Name::Acls => run(&acls::SCRIPT, &self.arguments, acls::run),
            Name::DelegationTokens => run(
                &delegation_tokens::SCRIPT,
                &self.arguments,
                delegation_tokens::run,
            ),
            Name::ReassignPartitions => run(
                &reassign_partitions::SCRIPT,
                &self.arguments,
                reassign_partitions::run,
            ),
            Name::ReplicaVerification => run(
                &replica_verification::SCRIPT,
                &self.arguments,
                replica_verification::run,
            ),
            Name::NotServed(script) => crate::failure::exit_code_of_script(Err(not_served(script))),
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
fn run(script: &Script, arguments: &[String], work: fn(&Parsed) -> anyhow::Result<()>) -> ExitCode {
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
    match work(&parsed) {
        Err(error) if error.is::<Misuse>() => match error.downcast::<Misuse>() {
            Ok(misuse) => script.refuse(&misuse),
            Err(error) => crate::failure::exit_code_of_script(Err(error)),
        },
        outcome => crate::failure::exit_code_of_script(outcome),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn invocation(line: &str) -> Option<(Name, usize)> {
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
            assert_eq!(invocation(line), Some((Name::Topics, 1)), "{line}");
        }
        assert_eq!(invocation("gracchus topic list"), None);
        assert_eq!(invocation("kafka-topics-old --list"), None);
    }
}
