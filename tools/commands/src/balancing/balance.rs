//! `gracchus cluster balance`: what the balancer would do, having it do that now, and stopping it.

use std::time::{Duration, Instant};

use balancer::{Aim, Plan, forecast};
use clap::Args;
use client::{Client, ConfigChange, ConfigResource, CreateMode};
use gracchus_terminal::exit::LEFT_TO_SEE_TO;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output::{self, Format};
use gracchus_terminal::signals::until_signal;
use model::config::{BALANCER_ENABLE, BALANCER_REQUESTED};
use serde_json::json;

use super::look::Look;
use super::watch::{Left, Watch};
use super::{blocked_lines, print_plan};
use crate::connect::ClusterArgs;

/// For how long the broker that is asked may not have heard of the request yet.
const HEARD_WITHIN: Duration = Duration::from_secs(15);

/// So many looks in a row have to find steps left before a balancer counts as stopped. One that is switched off takes the
/// request back when it is done, too, and the broker that is asked may not have heard of its last steps by then.
const UNEVEN_LOOKS: usize = 8;

const GOES_ON: &str = "balancing continues in the cluster; stop it with `gracchus cluster balance --stop`";

#[derive(Debug, Args)]
pub struct BalanceArgs {
    /// Show each step and its reason without changing anything
    #[arg(long, group = "instead")]
    plan: bool,
    /// Cancel the balancer's reassignments and pause it until --resume; drains continue
    #[arg(long, group = "instead")]
    stop: bool,
    /// Resume automatic balancing
    #[arg(long, group = "instead")]
    resume: bool,
    /// Return as soon as the request is accepted
    #[arg(long, group = "instead")]
    no_wait: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(args: BalanceArgs) -> anyhow::Result<()> {
    let (client, format) = (args.cluster.connect.client().await?, args.cluster.output);
    let set = |value: &str| ConfigChange::Set(value.to_owned());
    if args.stop {
        let changes = [
            (BALANCER_ENABLE, set("false")),
            (BALANCER_REQUESTED, ConfigChange::Delete),
        ];
        change(&client, &changes).await?;
        let sentence =
            "balancer stopped (drains continue); resume it with `gracchus cluster balance --resume`";
        return output::done(format, sentence, &json!({ "enabled": false }));
    }
    if args.resume {
        change(&client, &[(BALANCER_ENABLE, set("true"))]).await?;
        return output::done(format, "automatic balancing resumed", &json!({ "enabled": true }));
    }
    let look = Look::at(&client).await?;
    let (plan, left) = ahead(&look);
    if args.plan {
        return print_plan(format, &plan, &look.balancer());
    }
    change(&client, &[(BALANCER_REQUESTED, set("true"))]).await?;
    if args.no_wait {
        return output::done(format, GOES_ON, &json!({ "requested": true }));
    }
    until_signal(follow(&client, format, left), GOES_ON).await
}

async fn change(client: &Client, changes: &[(&str, ConfigChange)]) -> anyhow::Result<()> {
    let changes = changes
        .iter()
        .map(|(name, change)| ((*name).to_owned(), change.clone()));
    let changes: Vec<_> = changes.collect();
    client
        .alter_configs(&ConfigResource::AllBrokers, &changes, CreateMode::Create)
        .await?;
    Ok(())
}

/// What has not begun yet; and how much that is, together with what has.
fn ahead(look: &Look) -> (Plan, Left) {
    let plan = forecast(&look.facts, &look.settings, Aim::Evenness);
    let moving = || look.facts.partitions.iter().filter(|it| it.is_moving());
    let dirs = look.facts.brokers.iter().flat_map(|broker| broker.dirs.iter());
    let shifting: usize = dirs.map(|dir| dir.arriving.len()).sum();
    let bytes = plan.steps.iter().map(|step| step.bytes);
    let left = Left {
        steps: plan.steps.len() + moving().count() + shifting,
        bytes: bytes.fold(look.left_of(moving()), u64::saturating_add),
    };
    (plan, left)
}

/// Until the balancer has taken the request back, or somebody else has.
async fn follow(client: &Client, format: Format, left: Left) -> anyhow::Result<()> {
    let mut watch = Watch::new(format, "balancing", "steps", left);
    let (begun, mut was_heard, mut ending) = (Instant::now(), false, Ending::default());
    loop {
        let look = watch.look(client).await?;
        let (plan, left) = ahead(&look);
        let is_even = left.steps == 0 && plan.wait.is_none();
        was_heard |= look.is_requested || begun.elapsed() >= HEARD_WITHIN;
        let is_over = !look.is_requested && (was_heard || is_even);
        if is_over && (is_even || look.settings.is_enabled) {
            drop(watch);
            return output::done(format, "the cluster is balanced", &json!({ "even": true }));
        }
        if ending.is_stopped(is_over) {
            drop(watch);
            let sentence = format!("the balancer was stopped; steps remaining: {}", left.steps);
            output::done(format, &sentence, &json!({ "even": false, "steps": left.steps }))?;
            return Err(Exit(LEFT_TO_SEE_TO).into());
        }
        let mut in_the_way = blocked_lines(&plan.blocked);
        in_the_way.extend(plan.wait.map(|why| format!("the balancer is waiting: {why}")));
        watch.show(&look, left, in_the_way);
    }
}

/// The looks in a row at which the request was gone and steps were left.
#[derive(Default)]
struct Ending(usize);

impl Ending {
    /// Notes a look that found steps left.
    fn is_stopped(&mut self, is_over: bool) -> bool {
        self.0 = if is_over { self.0 + 1 } else { 0 };
        self.0 >= UNEVEN_LOOKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_that_one_look_finds_left_do_not_mean_that_the_balancer_was_stopped() {
        let mut ending = Ending::default();
        assert!(!ending.is_stopped(true));
        assert!(!ending.is_stopped(false));
        let looks = (1..100).find(|_| ending.is_stopped(true));
        assert_eq!(looks, Some(UNEVEN_LOOKS));
    }
}
