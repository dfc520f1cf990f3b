//! `gracchus cluster balance` and `gracchus broker`. The cluster does the work; these ask for it, watch, and explain what
//! they see by the planner that the cluster uses.

pub(crate) mod balance;
pub mod brokers;
mod drain;
mod look;
mod watch;

use std::collections::BTreeMap;

use balancer::{Blocked, Plan, Step};
use gracchus_terminal::bar::size;
use gracchus_terminal::output::{self, Format};
use serde_json::{Value, json};

/// Partitions that are named in one line for people; JSON has them all.
const NAMED: usize = 20;

/// The first of some names, and how many more there are.
fn named(names: &[String]) -> String {
    output::some_of(names, names.len(), NAMED)
}

/// One line for each reason, with the partitions that have it.
fn blocked_lines(blocked: &[Blocked]) -> Vec<String> {
    let mut by_reason = BTreeMap::<_, Vec<String>>::new();
    for it in blocked {
        let names = by_reason.entry((it.broker, it.obstacle.to_string())).or_default();
        names.push(it.partition.to_string());
    }
    let lines = by_reason.iter();
    lines
        .map(|((broker, why), names)| format!("blocked on broker {broker}: {}: {why}", named(names)))
        .collect()
}

fn blocked_json(blocked: &[Blocked]) -> Value {
    let each = |it: &Blocked| json!({ "partition": it.partition.to_string(), "broker": it.broker.0, "reason": it.obstacle.to_string() });
    Value::Array(blocked.iter().map(each).collect())
}

/// Prints all steps of a forecast, what is blocked, and a last line about the balancer.
fn print_plan(format: Format, plan: &Plan, balancer: &str) -> anyhow::Result<()> {
    let bytes = plan
        .steps
        .iter()
        .fold(0, |sum: u64, step| sum.saturating_add(step.bytes));
    let waits = plan.wait.as_ref().map(ToString::to_string);
    if format == Format::Json {
        let each = |step: &Step| {
            let (partition, action) = (step.partition.to_string(), step.action.to_string());
            json!({ "partition": partition, "step": action, "bytes": step.bytes, "reason": step.reason })
        };
        let steps: Vec<Value> = plan.steps.iter().map(each).collect();
        let blocked = blocked_json(&plan.blocked);
        let all = json!({ "steps": steps, "bytes": bytes, "blocked": blocked, "waits": waits, "balancer": balancer });
        return output::line(&all.to_string());
    }
    let row = |step: &Step| {
        vec![
            step.partition.to_string(),
            step.action.to_string(),
            size(step.bytes),
            step.reason.clone(),
        ]
    };
    if !plan.steps.is_empty() {
        let rows = plan.steps.iter().map(row).collect();
        output::text(&output::table(&["PARTITION", "STEP", "SIZE", "REASON"], rows))?;
    }
    let mut lines = vec![format!(
        "steps: {}; data to move: {}",
        plan.steps.len(),
        size(bytes)
    )];
    lines.extend(blocked_lines(&plan.blocked));
    lines.extend(waits.map(|why| format!("balancing is on hold: {why}")));
    lines.push(below_steps(balancer, plan.steps.len()));
    lines
        .iter()
        .try_for_each(|line| output::line(&output::harmless(line)))
}

/// What the balancer says is of its last round, and of what it does unasked: it must not deny the steps above it.
fn below_steps(balancer: &str, steps: usize) -> String {
    match balancer.strip_suffix("has nothing to do") {
        Some(who) if steps > 0 => format!("{who}is idle; this is a dry run, omit --plan to start"),
        _ => balancer.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_with_steps_does_not_end_with_nothing_to_do() {
        let (idle, stopped) = ("the balancer has nothing to do", "the balancer is stopped");
        assert!(below_steps(idle, 2).starts_with("the balancer is idle; this is a dry run"));
        assert_eq!(below_steps(idle, 0), idle);
        assert_eq!(below_steps(stopped, 2), stopped);
    }
}
