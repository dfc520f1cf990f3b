//! `gracchus cluster can-restart`: whether a node may go now. The active controller judges.

use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use client::{Client, ClientError, RestartObstacle};
use gracchus_terminal::exit::LEFT_TO_SEE_TO;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use gracchus_terminal::times::period_ms;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::health::PAUSE;
use crate::connect::ClusterArgs;

/// Partitions that are named in one line for people; JSON has a thousand.
const NAMED: usize = 10;

#[derive(Debug, Args)]
pub struct CanRestartArgs {
    /// Node id
    #[arg(value_parser = clap::value_parser!(i32).range(0..))]
    node: i32,
    /// Retry until the node can be restarted, for at most this long, such as 90s or 30m
    #[arg(short, long, value_name = "PERIOD", value_parser = period_ms, num_args = 0..=1, default_missing_value = "1h")]
    wait: Option<i64>,
    /// Ignore obstacles that waiting cannot clear: partitions with one replica or no spare replica, and a
    /// quorum of one or two voters
    #[arg(long)]
    allow_unavoidable: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(args: CanRestartArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let obstacles = args.ask(&client).await?;
    let is_yes = obstacles.iter().all(|it| args.waives(it));
    let json = args.json(&obstacles, is_yes);
    output::either(args.cluster.output, &args.report(&obstacles), &json)?;
    anyhow::ensure!(is_yes, Exit(LEFT_TO_SEE_TO));
    Ok(())
}

impl CanRestartArgs {
    fn waives(&self, obstacle: &RestartObstacle) -> bool {
        self.allow_unavoidable && obstacle.is_unavoidable
    }

    /// The last answer: the first that waiting cannot make better, or the one at the end of the time.
    async fn ask(&self, client: &Client) -> anyhow::Result<Vec<RestartObstacle>> {
        let patience = Duration::from_millis(self.wait.unwrap_or(0).unsigned_abs());
        let (begun, mut told) = (Instant::now(), String::new());
        loop {
            let answer = client.restart_obstacles(self.node).await;
            let is_over = begun.elapsed() >= patience;
            let waits_for = match answer {
                // A controller may be elected meanwhile.
                Err(error) if !is_over && is_passing(&error) => format!("{error}\n"),
                answer => {
                    let obstacles = answer?.context(
                        "the active controller's version does not support this check; use `gracchus cluster \
                         health` to look for under-replicated partitions",
                    )?;
                    if is_over || obstacles.iter().all(|it| it.is_unavoidable) {
                        return Ok(obstacles);
                    }
                    self.report(&obstacles)
                }
            };
            if waits_for != told {
                eprint!("waiting; {waits_for}");
                told = waits_for;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn report(&self, obstacles: &[RestartObstacle]) -> String {
        let mut report = match obstacles.iter().all(|it| self.waives(it)) {
            true => format!("yes: node {} can be restarted\n", self.node),
            false => format!("no: node {} cannot be restarted now\n", self.node),
        };
        for obstacle in obstacles {
            let named = output::some_of(&obstacle.names, obstacle.count, NAMED);
            let note = match (obstacle.is_unavoidable, self.allow_unavoidable) {
                (true, true) => " (allowed)",
                (true, false) => " (waiting will not help; override with --allow-unavoidable)",
                (false, _) => "",
            };
            report += &format!("  {}: {named}{note}\n", obstacle.meaning);
        }
        report
    }

    fn json(&self, obstacles: &[RestartObstacle], is_yes: bool) -> Value {
        let obstacle = |it: &RestartObstacle| {
            json!({
                "reason": it.reason,
                "unavoidable": it.is_unavoidable,
                "count": it.count,
                "names": it.names,
            })
        };
        json!({
            "node": self.node,
            "can_restart": is_yes,
            "obstacles": obstacles.iter().map(obstacle).collect::<Vec<_>>(),
        })
    }
}

/// Whether asking again may help: it does not for who is kept out.
fn is_passing(error: &ClientError) -> bool {
    match error {
        ClientError::Authentication { .. } | ClientError::UnsupportedApi { .. } => false,
        ClientError::Broker { error, .. } => !error.is_denial(),
        _ => true,
    }
}
