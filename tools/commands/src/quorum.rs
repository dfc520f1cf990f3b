//! `gracchus quorum`: the controllers, who leads them, and how far each is.

mod voters;

use clap::Subcommand;
use gracchus_terminal::output;
use serde_json::json;
use views::{Quorum, QuorumReplica};

use crate::clock::now_ms;
use crate::connect::ClusterArgs;
pub use voters::let_change;

#[derive(Debug, Subcommand)]
pub enum QuorumCommand {
    /// Show the quorum leader and the metadata log lag of each controller and broker
    Describe(ClusterArgs),
    /// Add a controller as a voter once it has caught up
    Add(voters::AddArgs),
    /// Remove a controller from the voters
    Remove(voters::RemoveArgs),
    /// Recover from the permanent loss of a majority of controllers, using the directories of stopped nodes
    ///
    /// Shows what each metadata log contains and what would be lost; a dry run without --execute. See
    /// docs/operations/lost-majority.md for the procedure.
    Recover(super::recover::RecoverArgs),
}

pub async fn run(command: QuorumCommand) -> anyhow::Result<()> {
    match command {
        QuorumCommand::Describe(args) => describe(args).await,
        QuorumCommand::Add(args) => voters::add(args).await,
        QuorumCommand::Remove(args) => voters::remove(args).await,
        QuorumCommand::Recover(args) => super::recover::run(&args),
    }
}

async fn describe(cluster: ClusterArgs) -> anyhow::Result<()> {
    let client = cluster.connect.client().await?;
    let quorum = views::cluster::quorum(&client.describe_quorum().await?);
    output::either(cluster.output, &page(&quorum, now_ms()), &json!(quorum))
}

fn page(quorum: &Quorum, now_ms: i64) -> String {
    let row = |replica: &QuorumReplica| {
        let ago = |at: i64| format!("{} ms ago", (now_ms - at).max(0));
        vec![
            replica.node.to_string(),
            replica.role.clone(),
            replica.log_end_offset.to_string(),
            replica.lag.to_string(),
            output::dash(replica.last_caught_up_ms.map(ago)),
            output::or_dash(replica.endpoints.join(" ")),
        ]
    };
    let rows = quorum.replicas.iter().map(row).collect();
    let table = output::table(
        &["NODE", "ROLE", "END OFFSET", "LAG", "CAUGHT UP", "ADDRESS"],
        rows,
    );
    format!(
        "leader {}, epoch {}, high watermark {}\n{table}",
        quorum.leader, quorum.leader_epoch, quorum.high_watermark
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_is_shown_with_the_lag_of_each() {
        let replica = |id, log_end_offset| client::QuorumReplica {
            id,
            directory_id: model::Uuid::default(),
            log_end_offset,
            last_fetch_ms: None,
            last_caught_up_ms: (id != 4).then_some(900),
            endpoints: vec![format!("CONTROLLER://h:{id}")],
        };
        let quorum = views::cluster::quorum(&client::QuorumDescription {
            leader: 2,
            leader_epoch: 7,
            high_watermark: 10,
            voters: vec![replica(1, 9), replica(2, 10)],
            observers: vec![replica(4, 3)],
        });
        let expected = "\
leader 2, epoch 7, high watermark 10
NODE   ROLE       END OFFSET   LAG   CAUGHT UP    ADDRESS
1      voter      9            1     100 ms ago   CONTROLLER://h:1
2      leader     10           0     100 ms ago   CONTROLLER://h:2
4      observer   3            7     -            CONTROLLER://h:4
";
        assert_eq!(page(&quorum, 1000), expected);
        assert_eq!(json!(quorum)["replicas"][2]["lag"], 7);
    }
}
