//! `gracchus quorum`: the controllers, who leads them, and how far each is.

mod voters;

use clap::Subcommand;
use client::{QuorumDescription, QuorumReplica};
use model::Uuid;
use serde_json::{Value, json};

use super::dev::now_ms;
use super::topic::ClusterArgs;
use crate::output;

pub(super) use voters::let_change;

#[derive(Debug, Subcommand)]
pub(crate) enum QuorumCommand {
    /// Show the leader, and how far each controller and broker is in the metadata log
    Describe(ClusterArgs),
    /// Have a controller vote, once it has caught up
    Add(voters::AddArgs),
    /// Have a controller vote no more
    Remove(voters::RemoveArgs),
    /// Go on without a majority of controllers that is lost for good; on the directories of stopped nodes
    ///
    /// Shows what each metadata log holds and what would be lost, and changes nothing without --execute. The steps are in
    /// docs/operations/lost-majority.md.
    Recover(super::recover::RecoverArgs),
}

pub(crate) async fn run(command: QuorumCommand) -> anyhow::Result<()> {
    match command {
        QuorumCommand::Describe(args) => describe(args).await,
        QuorumCommand::Add(args) => voters::add(args).await,
        QuorumCommand::Remove(args) => voters::remove(args).await,
        QuorumCommand::Recover(args) => super::recover::run(&args),
    }
}

async fn describe(cluster: ClusterArgs) -> anyhow::Result<()> {
    let client = cluster.connect.client().await?;
    let quorum = client.describe_quorum().await?;
    output::either(cluster.output, &page(&quorum, now_ms()), &value(&quorum))
}

fn page(quorum: &QuorumDescription, now_ms: i64) -> String {
    let row = |(role, replica): (&'static str, &QuorumReplica)| {
        let ago = |at: i64| format!("{} ms ago", (now_ms - at).max(0));
        vec![
            replica.id.to_string(),
            role.to_owned(),
            replica.log_end_offset.to_string(),
            quorum.lag_of(replica).to_string(),
            output::dash(replica.last_caught_up_ms.map(ago)),
            output::or_dash(replica.endpoints.join(" ")),
        ]
    };
    let rows = replicas(quorum).map(row).collect();
    let table = output::table(&["NODE", "ROLE", "END", "LAG", "CAUGHT UP", "ADDRESS"], rows);
    format!(
        "leader {}, epoch {}, committed up to offset {}\n{table}",
        quorum.leader, quorum.leader_epoch, quorum.high_watermark
    )
}

/// All that have the log, voters first, each with what it does.
fn replicas(quorum: &QuorumDescription) -> impl Iterator<Item = (&'static str, &QuorumReplica)> {
    let voters = quorum.voters.iter().map(|voter| match voter.id == quorum.leader {
        true => ("leader", voter),
        false => ("voter", voter),
    });
    voters.chain(quorum.observers.iter().map(|observer| ("observer", observer)))
}

fn value(quorum: &QuorumDescription) -> Value {
    let replica = |(role, replica): (&'static str, &QuorumReplica)| {
        json!({
            "node": replica.id,
            "directory": Some(replica.directory_id).filter(|id| *id != Uuid::default()).map(|id| id.to_string()),
            "role": role,
            "log_end_offset": replica.log_end_offset,
            "lag": quorum.lag_of(replica),
            "last_fetch_ms": replica.last_fetch_ms,
            "last_caught_up_ms": replica.last_caught_up_ms,
            "endpoints": replica.endpoints,
        })
    };
    json!({
        "leader": quorum.leader,
        "leader_epoch": quorum.leader_epoch,
        "high_watermark": quorum.high_watermark,
        "replicas": replicas(quorum).map(replica).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_is_shown_with_the_lag_of_each() {
        let replica = |id, log_end_offset| QuorumReplica {
            id,
            directory_id: Uuid::default(),
            log_end_offset,
            last_fetch_ms: None,
            last_caught_up_ms: (id != 4).then_some(900),
            endpoints: vec![format!("CONTROLLER://h:{id}")],
        };
        let quorum = QuorumDescription {
            leader: 2,
            leader_epoch: 7,
            high_watermark: 10,
            voters: vec![replica(1, 9), replica(2, 10)],
            observers: vec![replica(4, 3)],
        };
        let expected = "\
leader 2, epoch 7, committed up to offset 10
NODE   ROLE       END   LAG   CAUGHT UP    ADDRESS
1      voter      9     1     100 ms ago   CONTROLLER://h:1
2      leader     10    0     100 ms ago   CONTROLLER://h:2
4      observer   3     7     -            CONTROLLER://h:4
";
        assert_eq!(page(&quorum, 1000), expected);
        assert_eq!(value(&quorum)["replicas"][2]["lag"], 7);
    }
}
