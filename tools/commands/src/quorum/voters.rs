//! `gracchus quorum add` and `remove`: a controller is named by its id alone, the rest is asked of the quorum. Both may be
//! ended at any point and run again.

use std::time::{Duration, Instant};

use clap::Args;
use client::{Client, ClientError, QuorumDescription, QuorumReplica, VoterEndpoint};
use gracchus_terminal::output;
use model::ErrorCode;
use serde_json::json;

use crate::connect::ClusterArgs;
use crate::units;

/// The pause between two looks at the quorum.
const LOOK_EVERY: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
pub struct AddArgs {
    /// The controller's node.id; it must be running or about to start
    node: i32,
    /// Replace the voter with the same id whose disk was lost
    #[arg(long)]
    replace: bool,
    /// How long to wait for the controller to start and catch up
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = units::amount::<u64>(units::Unit::Seconds, 0))]
    wait: u64,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// The controller's node.id; it can be the leader, or offline
    node: i32,
    /// Also unregister the controller, to remove it permanently
    #[arg(long)]
    unregister: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// What is next for a controller that is to vote.
#[derive(Debug, PartialEq, Eq)]
enum Next<'a> {
    Nothing,
    Wait(&'static str),
    RemoveFormer(&'a QuorumReplica),
    Add(&'a QuorumReplica),
}

fn next<'a>(quorum: &'a QuorumDescription, args: &AddArgs) -> Next<'a> {
    let voter = quorum.voters.iter().find(|voter| voter.id == args.node);
    let observer = quorum.observers.iter().find(|observer| observer.id == args.node);
    match (voter, observer) {
        (Some(former), Some(_)) => Next::RemoveFormer(former),
        (Some(_), None) => Next::Nothing,
        (None, None) => Next::Wait(
            "it is not fetching the metadata log; format it with this cluster's id and \
             --no-initial-controllers, list the controllers in its controller.quorum.bootstrap.servers, and \
             start it",
        ),
        (None, Some(observer)) if observer.endpoints.is_empty() => Next::Wait(
            "it has not registered as a controller; it is still starting, or its process.roles lacks \
             `controller`",
        ),
        (None, Some(observer)) => Next::Add(observer),
    }
}

pub(super) async fn add(args: AddArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let (id, began, mut said) = (args.node, Instant::now(), String::new());
    let (mut first, mut is_added) = (client.describe_quorum().await?, false);
    loop {
        let quorum = client.describe_quorum().await?;
        if quorum.leader != first.leader {
            first.clone_from(&quorum);
        }
        let reason = match next(&quorum, &args) {
            Next::Nothing if !args.replace || is_added || has_asked_since(&first, &quorum, id) => {
                return done(&args.cluster, &quorum, &format!("controller {id} is a voter"));
            }
            Next::Nothing => {
                "no fetch yet from either the existing voter or a node with a new disk".to_owned()
            }
            Next::Wait(reason) => reason.to_owned(),
            Next::RemoveFormer(former) => {
                anyhow::ensure!(
                    args.replace,
                    "node {id} is a voter with directory id {}, but now runs with a different one; if the \
                     old disk is lost, add --replace",
                    former.directory_id
                );
                match client.remove_raft_voter(id, former.directory_id).await {
                    Ok(()) => {
                        let disk = former.directory_id;
                        eprintln!("removed voter {id} with the old directory id {disk}");
                        continue;
                    }
                    // It may have seen to that by itself, or an answer was lost.
                    Err(error) if error.code() == Some(ErrorCode::VoterNotFound) => error.to_string(),
                    Err(error) if error.is_retriable() => error.to_string(),
                    Err(error) => return Err(error.into()),
                }
            }
            Next::Add(observer) => match admit(&client, observer).await {
                Ok(()) => {
                    is_added = true;
                    continue;
                }
                // It may have joined by itself, or an answer was lost.
                Err(error) if error.code() == Some(ErrorCode::DuplicateVoter) => continue,
                Err(error) if error.is_retriable() => error.to_string(),
                Err(error) => return Err(error.into()),
            },
        };
        let waited = began.elapsed().as_secs();
        anyhow::ensure!(
            waited < args.wait,
            "controller {id} is not a voter after {waited} s: {reason}"
        );
        if reason != said {
            eprintln!("waiting for controller {id}: {}", output::harmless(&reason));
            said = reason;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Whether a voter has given a sign of life between two descriptions by one leader. One whose disk was lost a moment ago
/// looks like any other in a single one.
fn has_asked_since(first: &QuorumDescription, now: &QuorumDescription, id: i32) -> bool {
    let asked = |quorum: &QuorumDescription| {
        let voter = quorum.voters.iter().find(|voter| voter.id == id);
        voter.and_then(|voter| voter.last_fetch_ms)
    };
    now.leader == id || asked(now) > asked(first)
}

async fn admit(client: &Client, observer: &QuorumReplica) -> Result<(), ClientError> {
    let_change(client).await?;
    let endpoints = observer.endpoints.iter();
    let endpoints: Vec<VoterEndpoint> = endpoints.filter_map(|text| text.parse().ok()).collect();
    client
        .add_raft_voter(observer.id, observer.directory_id, &endpoints)
        .await
}

/// Has the quorum keep its voters itself, and says so where that is news.
pub async fn let_change(client: &Client) -> Result<(), ClientError> {
    if client.let_voters_change().await? {
        eprintln!(
            "the quorum is now dynamic (kraft.version 1); replace controller.quorum.voters with \
             controller.quorum.bootstrap.servers in each node's configuration"
        );
    }
    Ok(())
}

pub(super) async fn remove(args: RemoveArgs) -> anyhow::Result<()> {
    let (id, client) = (args.node, args.cluster.connect.client().await?);
    let before = client.describe_quorum().await?;
    let votes = before.voters.iter().any(|voter| voter.id == id);
    if votes {
        anyhow::ensure!(
            before.voters.len() > 1,
            "cannot remove controller {id}: it is the last voter; add another first"
        );
        let_change(&client).await?;
        client.remove_voter(id).await?;
    }
    let mut what = match votes {
        true => format!("removed controller {id} from the voters"),
        false => format!("node {id} is not a voter"),
    };
    // Answered once somebody leads: the one that is removed may have.
    let quorum = client.describe_quorum().await?;
    if args.unregister {
        match client.unregister_controller(id).await {
            Err(error) if error.code() != Some(ErrorCode::ControllerIdNotRegistered) => {
                return Err(error.into());
            }
            _ => what += " and is unregistered",
        }
    }
    done(&args.cluster, &quorum, &what)
}

fn done(cluster: &ClusterArgs, quorum: &QuorumDescription, what: &str) -> anyhow::Result<()> {
    let ids: Vec<i32> = quorum.voters.iter().map(|voter| voter.id).collect();
    let listed = output::joined(&ids, ", ");
    let spare = ids.len().saturating_sub(1) / 2;
    let sentence = format!("{what}; voter ids: {listed}; failures tolerated: {spare}");
    output::done(
        cluster.output,
        &sentence,
        &json!({ "voters": ids, "may_fail": spare }),
    )
}

#[cfg(test)]
mod tests {
    use model::Uuid;

    use super::*;

    #[test]
    fn a_voter_counts_as_alive_only_if_it_has_asked_since_the_command_began() {
        let heard_at = |last_fetch_ms| QuorumDescription {
            leader: 1,
            leader_epoch: 1,
            high_watermark: 9,
            voters: vec![QuorumReplica {
                id: 3,
                directory_id: Uuid::ZERO,
                log_end_offset: 9,
                last_fetch_ms,
                last_caught_up_ms: None,
                endpoints: Vec::new(),
            }],
            observers: Vec::new(),
        };
        let first = heard_at(Some(1_000));
        assert!(!has_asked_since(&first, &first, 3));
        assert!(!has_asked_since(&first, &heard_at(None), 3));
        assert!(has_asked_since(&first, &heard_at(Some(1_500)), 3));
        assert!(has_asked_since(&first, &first, 1), "the leader has answered");
    }
}
