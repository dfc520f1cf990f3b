//! `kafka-metadata-quorum`: its flags and its columns.

mod controllers;

use clap::{Args, Parser, Subcommand};
use client::{QuorumDescription, QuorumReplica};
use gracchus_commands::dev::now_ms;
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::{self, joined};
use model::Uuid;

use super::admin::{self, Servers};
use super::columns::{Align, Table};

/// Describe and change the controller quorum.
#[derive(Debug, Parser)]
#[command(name = "kafka-metadata-quorum")]
pub(super) struct MetadataQuorum {
    #[command(flatten)]
    servers: Servers,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Describe the metadata quorum info
    Describe(Describe),
    /// Add the controller whose configuration file is given with --command-config
    AddController(controllers::AddController),
    /// Remove a controller
    RemoveController(controllers::RemoveController),
}

#[derive(Debug, Args)]
struct Describe {
    /// A short summary of the quorum
    #[arg(long)]
    status: bool,
    /// Show the replication status of each node
    #[arg(long)]
    replication: bool,
    /// Show times relative to now
    #[arg(long)]
    human_readable: bool,
}

pub(super) fn run(script: MetadataQuorum) -> anyhow::Result<()> {
    let flags = match script.command {
        Command::Describe(flags) => flags,
        Command::AddController(flags) => return controllers::add(&script.servers, &flags),
        Command::RemoveController(flags) => return controllers::remove(&script.servers, &flags),
    };
    if flags.human_readable && !flags.replication {
        let text = "The option --human-readable is only supported along with --replication";
        return Err(Usage(text.to_owned()).into());
    }
    if flags.status == flags.replication {
        let text = match flags.status {
            true => "Only one of --status or --replication should be specified with describe sub-command",
            false => "One of --status or --replication must be specified with describe sub-command",
        };
        return Err(Usage(text.to_owned()).into());
    }
    admin::run(&script.servers, async |client| {
        let quorum = client.describe_quorum().await?;
        if flags.replication {
            return output::text(&replication(&quorum, flags.human_readable.then(now_ms)));
        }
        let cluster = client.describe_cluster().await?;
        output::text(&status(&cluster.id, &quorum))
    })
}

fn status(cluster_id: &str, quorum: &QuorumDescription) -> String {
    let lag = |voter| quorum.lag_of(voter);
    let most = quorum.voters.iter().map(lag).max().unwrap_or_default();
    let rows = [
        ("ClusterId:", cluster_id.to_owned()),
        ("LeaderId:", quorum.leader.to_string()),
        ("LeaderEpoch:", quorum.leader_epoch.to_string()),
        ("HighWatermark:", quorum.high_watermark.to_string()),
        ("MaxFollowerLag:", most.to_string()),
        ("MaxFollowerLagTimeMs:", lag_time_ms(quorum).to_string()),
        ("CurrentVoters:", nodes(&quorum.voters)),
        ("CurrentObservers:", nodes(&quorum.observers)),
    ];
    rows.map(|(name, value)| format!("{name:<24}{value}\n")).concat()
}

/// How long ago the last of the voters had all that the leader has; -1 where one never told.
fn lag_time_ms(quorum: &QuorumDescription) -> i64 {
    let leader = quorum
        .leader_replica()
        .and_then(|leader| leader.last_caught_up_ms);
    let followers = quorum.voters.iter().filter(|voter| voter.id != quorum.leader);
    let oldest = followers.map(|voter| voter.last_caught_up_ms).min();
    match (leader, oldest) {
        (_, None) => 0,
        // Nothing is lacking, whatever the clock says.
        _ if quorum.voters.iter().all(|voter| quorum.lag_of(voter) == 0) => 0,
        (Some(leader), Some(Some(oldest))) => leader - oldest,
        _ => -1,
    }
}

/// Nodes in JSON, in the order and with the blanks of the script.
fn nodes(replicas: &[QuorumReplica]) -> String {
    let node = |replica: &QuorumReplica| {
        let mut fields = vec![format!("\"id\": {}", replica.id)];
        if replica.directory_id != Uuid::default() {
            fields.push(format!("\"directoryId\": \"{}\"", replica.directory_id));
        }
        if !replica.endpoints.is_empty() {
            let quoted = replica.endpoints.iter().map(|endpoint| format!("\"{endpoint}\""));
            fields.push(format!("\"endpoints\": [{}]", joined(quoted, ", ")));
        }
        format!("{{{}}}", fields.join(", "))
    };
    format!("[{}]", joined(replicas.iter().map(node), ", "))
}

/// The table of `--replication`: each column as wide as its longest cell, a tab behind each. Times are distances from
/// `now_ms` where it is given.
fn replication(quorum: &QuorumDescription, now_ms: Option<i64>) -> String {
    let time = |time: Option<i64>| match (time, now_ms) {
        (Some(time), Some(now)) => format!("{} ms ago", now - time),
        (time, _) => time.unwrap_or(-1).to_string(),
    };
    let followers = quorum.voters.iter().filter(|voter| voter.id != quorum.leader);
    let mut nodes = Vec::from_iter(quorum.leader_replica().map(|it| ("Leader", it)));
    nodes.extend(followers.map(|it| ("Follower", it)));
    nodes.extend(quorum.observers.iter().map(|it| ("Observer", it)));
    Table::of(nodes)
        .fitted("NodeId", |(_, it)| it.id)
        .fitted("DirectoryId", |(_, it)| it.directory_id)
        .fitted("LogEndOffset", |(_, it)| it.log_end_offset)
        .fitted("Lag", |(_, it)| quorum.lag_of(it))
        .fitted("LastFetchTimestamp", |(_, it)| time(it.last_fetch_ms))
        .fitted("LastCaughtUpTimestamp", |(_, it)| time(it.last_caught_up_ms))
        .fitted("Status", |(status, _)| status)
        .text(Align::Tabbed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn quorum(ends: [i64; 3]) -> QuorumDescription {
        let replica = |(id, log_end_offset)| QuorumReplica {
            id,
            directory_id: Uuid::default(),
            log_end_offset,
            last_fetch_ms: Some(1_797_542_923_700 + i64::from(id)),
            last_caught_up_ms: Some(1_797_542_923_700 - i64::from(id)),
            endpoints: vec![format!("CONTROLLER://127.0.0.1:{}", 21192 + id)],
        };
        QuorumDescription {
            leader: 2,
            leader_epoch: 1,
            high_watermark: 54,
            voters: (1..).zip(ends).map(replica).collect(),
            observers: Vec::new(),
        }
    }

    #[test]
    fn the_status_has_the_scripts_lines() {
        let expected = "\
ClusterId:              wfh6mJRiTomXICqhAFpZ5g
LeaderId:               2
LeaderEpoch:            1
HighWatermark:          54
MaxFollowerLag:         14
MaxFollowerLagTimeMs:   1
CurrentVoters:          [{\"id\": 1, \"endpoints\": [\"CONTROLLER://127.0.0.1:21193\"]}, {\"id\": 2, \"endpoints\": \
[\"CONTROLLER://127.0.0.1:21194\"]}, {\"id\": 3, \"endpoints\": [\"CONTROLLER://127.0.0.1:21195\"]}]
CurrentObservers:       []
";
        assert_eq!(status("wfh6mJRiTomXICqhAFpZ5g", &quorum([54, 54, 40])), expected);
        assert!(status("c", &quorum([54; 3])).contains("MaxFollowerLagTimeMs:   0\n"));
    }

    #[test]
    fn the_leader_comes_first_in_the_scripts_table() {
        let expected = "\
NodeId\tDirectoryId           \tLogEndOffset\tLag\tLastFetchTimestamp\tLastCaughtUpTimestamp\tStatus  \t
2     \tAAAAAAAAAAAAAAAAAAAAAA\t57          \t0  \t1797542923702     \t1797542923698        \tLeader  \t
1     \tAAAAAAAAAAAAAAAAAAAAAA\t57          \t0  \t1797542923701     \t1797542923699        \tFollower\t
3     \tAAAAAAAAAAAAAAAAAAAAAA\t50          \t7  \t1797542923703     \t1797542923697        \tFollower\t
";
        assert_eq!(replication(&quorum([57, 57, 50]), None), expected);
        let human = replication(&quorum([57, 57, 50]), Some(1_797_542_923_750));
        assert!(
            human.contains("\t48 ms ago         \t52 ms ago            \tLeader  \t\n"),
            "{human}"
        );
    }
}
