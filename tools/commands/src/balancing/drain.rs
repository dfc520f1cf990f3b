//! `gracchus broker drain`: it ends when the broker is empty, or with the reason for each replica that cannot leave.

use std::time::{Duration, Instant};

use anyhow::bail;
use balancer::{Aim, Blocked, Bounds, forecast, plan};
use clap::Args;
use client::{Client, Drain};
use gracchus_terminal::exit::LEFT_TO_SEE_TO;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output::{self, Format};
use gracchus_terminal::signals::until_signal;
use serde_json::json;

use super::look::{Look, is_copied};
use super::watch::{Left, Watch};
use super::{blocked_json, blocked_lines, print_plan};
use crate::connect::ClusterArgs;
use crate::moves::throttles;

/// After so many looks in a row at which nothing could move, waiting is left to the cluster.
const STUCK_LOOKS: usize = 5;
/// How often the brokers are asked for their throttles.
const HINTS_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub struct DrainArgs {
    /// Broker id; the broker may be offline
    id: i32,
    /// Show each step and any blocked replicas without changing anything
    #[arg(long, group = "instead")]
    plan: bool,
    /// Cancel the drain and its running reassignments; completed ones are not reverted
    #[arg(long, group = "instead")]
    cancel: bool,
    /// Return as soon as the request is accepted
    #[arg(long, group = "instead")]
    no_wait: bool,
    /// Whether the caller goes on to stop the broker and remove it, so that nobody is told to.
    #[arg(skip)]
    pub(crate) is_part_of_removal: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(super) async fn run(args: DrainArgs) -> anyhow::Result<()> {
    let (client, format, id) = (args.cluster.connect.client().await?, args.cluster.output, args.id);
    let mut look = Look::at(&client).await?;
    let is_registered = look.broker(id).is_some();
    // What one that was unregistered has left behind is moved without being asked for, unless the balancer is stopped.
    if !is_registered && (args.cancel || look.held_by(id).next().is_none()) {
        bail!("broker {id} does not exist; see `gracchus broker list`");
    }
    if args.cancel {
        client.drain_broker(id, Drain::End).await?;
        let sentence = format!(
            "drain of broker {id} cancelled; run `gracchus cluster balance` to assign it replicas again"
        );
        return output::done(format, &sentence, &json!({ "broker": id, "draining": false }));
    }
    take_as_drained(&mut look, id);
    if args.plan {
        let mut plan = forecast(&look.facts, &look.settings, Aim::Drain);
        // A drain waits for none of that.
        plan.wait = None;
        return print_plan(format, &plan, &look.balancer());
    }
    if is_registered {
        client.drain_broker(id, Drain::Begin).await?;
    }
    let goes_on = format!(
        "the drain of broker {id} continues in the cluster; follow it with `gracchus broker drain {id}`, or \
         add --cancel to cancel it"
    );
    if args.no_wait {
        return output::done(format, &goes_on, &json!({ "broker": id, "draining": true }));
    }
    let at_the_end = match args.is_part_of_removal {
        true => format!("broker {id} is empty"),
        false => format!("broker {id} is empty; stop it, then run `gracchus broker remove {id}`"),
    };
    until_signal(follow(&client, format, id, &look, &at_the_end), &goes_on).await
}

fn take_as_drained(look: &mut Look, id: i32) {
    for broker in &mut look.facts.brokers {
        broker.is_draining |= broker.id.0 == id;
    }
}

fn left(look: &Look, id: i32) -> Left {
    Left {
        steps: look.held_by(id).count(),
        bytes: look.left_of(look.held_by(id)),
    }
}

async fn follow(
    client: &Client,
    format: Format,
    id: i32,
    before: &Look,
    at_the_end: &str,
) -> anyhow::Result<()> {
    let at_first = left(before, id);
    let mut watch = Watch::new(format, &format!("draining broker {id}"), "replicas", at_first);
    let (mut was_heard, mut stuck) = (false, 0);
    let (mut hints, mut hints_due) = (Vec::new(), Instant::now());
    loop {
        let mut look = watch.look(client).await?;
        let left = left(&look, id);
        if left.steps == 0 {
            drop(watch);
            return output::done(
                format,
                at_the_end,
                &json!({ "broker": id, "replicas": 0, "blocked": [] }),
            );
        }
        let is_drained = look.broker(id).is_none_or(|broker| broker.is_draining);
        if was_heard && !is_drained {
            bail!(
                "the drain of broker {id} was cancelled; replicas remaining: {}",
                left.steps
            );
        }
        was_heard |= is_drained;
        take_as_drained(&mut look, id);
        let mut blocked = plan(&look.facts, &look.settings, Aim::Drain, Bounds::NONE).blocked;
        blocked.retain(|it| it.broker.0 == id);
        let is_stuck = blocked.len() == left.steps && !look.held_by(id).any(is_copied);
        stuck = if is_stuck { stuck + 1 } else { 0 };
        if stuck == STUCK_LOOKS {
            drop(watch);
            return give_up(format, id, &blocked);
        }
        if Instant::now() >= hints_due {
            hints = throttle_hints(client, &look).await;
            hints_due = Instant::now() + HINTS_INTERVAL;
        }
        // What ends the watch is said at its end.
        let obstacles = match is_stuck {
            true => Vec::new(),
            false => [blocked_lines(&blocked), hints.clone()].concat(),
        };
        watch.show(&look, left, obstacles);
    }
}

async fn throttle_hints(client: &Client, look: &Look) -> Vec<String> {
    let responding: Vec<i32> = look.told.keys().copied().collect();
    throttles::hints(client, &responding, &views::moves::BETWEEN_BROKERS, "the drain").await
}

fn give_up(format: Format, id: i32, blocked: &[Blocked]) -> anyhow::Result<()> {
    let mut lines = blocked_lines(blocked);
    lines.push(format!(
        "replicas remaining on broker {id}: {}; they will be reassigned as soon as possible, or cancel with \
         `gracchus broker drain {id} --cancel`",
        blocked.len()
    ));
    let json = json!({ "broker": id, "replicas": blocked.len(), "blocked": blocked_json(blocked) });
    output::done(format, &lines.join("\n"), &json)?;
    Err(Exit(LEFT_TO_SEE_TO).into())
}
