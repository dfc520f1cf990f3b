//! The plan of a move and where it stands, for people and for programs.

use gracchus_terminal::bar::size;
use gracchus_terminal::output;
use model::counted;
use serde_json::{Value, json};

use super::checks::{Finding, named};
use super::placing::{self, Goal};
use super::state::{Kind, Node, State, Step, Way};
use super::{files, seats};

/// What a step has still to do; `None` when it is done.
pub(super) fn left(step: Step, state: &State, way: &Way) -> Option<String> {
    let due = |goal| {
        let due = state
            .partitions
            .values()
            .filter(|it| placing::is_due(it, state, way, goal));
        Some(due.count())
            .filter(|count| *count > 0)
            .map(|it| counted(it, "partition"))
    };
    let listed = |ids: Vec<String>| (!ids.is_empty()).then(|| named(ids));
    match step {
        Step::Check | Step::All => None,
        Step::Nodes => {
            let old = files::unreplaced(state, way).into_iter();
            let pairs = old.map(|it| format!("{} (replaces {})", way.twin(it.id), it.id));
            Some(format!("add nodes {}", listed(pairs.collect())?))
        }
        Step::Trial => Some(format!("reassign one replica each of {}", due(Goal::One)?)),
        Step::Replicas => {
            let old = state.of_kind(way.to.other()).map(|node| node.disks.bytes);
            Some(format!(
                "reassign {}, {} in total",
                due(Goal::All)?,
                size(old.fold(0, u64::saturating_add))
            ))
        }
        Step::Voters => {
            let old = listed(seats::old_voters(state, way).iter().map(i32::to_string).collect());
            let coming = seats::next(state, way).map(|_| "add the new controllers".to_owned());
            old.map(|old| format!("replace the old voters (ids {old})"))
                .or(coming)
        }
        Step::Retire => {
            // A controller that is gone cannot be unregistered before 4.4, and is in nobody's way.
            let old = state
                .retiring(way)
                .into_iter()
                .filter(|it| it.is_running || it.broker.is_some());
            let ids = listed(old.map(|node| node.id.to_string()).collect())?;
            Some(format!("stop and unregister the old nodes (ids {ids})"))
        }
    }
}

fn node_json(node: &Node, state: &State) -> Value {
    let roles = [
        ("broker", node.broker.is_some()),
        ("voter", state.votes(node.id)),
        ("controller", node.controller.is_some() && !state.votes(node.id)),
    ];
    let address = node.broker.as_ref().map(|it| it.address());
    json!({
        "node": node.id,
        "runs": node.kind.map(|kind| kind.to_string()),
        "roles": roles.iter().filter(|(_, has)| *has).map(|(role, _)| role).collect::<Vec<_>>(),
        "rack": node.rack(),
        "address": address.as_deref().or(node.controller_address()),
        "state": if node.is_up() { "up" } else { "down" },
        "replicas": state.replicas_on(node.id),
    })
}

/// The findings that are an operator's to see to, rather than an earlier step's.
fn told(findings: &[Finding], next: Option<Step>) -> impl Iterator<Item = &Finding> {
    let is_near = move |it: &Finding| !it.may_pass || it.stops.iter().any(|step| Some(*step) <= next);
    findings
        .iter()
        .filter(move |it| it.stops.is_empty() || it.stops.contains(&Step::Check) || is_near(it))
}

pub(super) fn report(state: &State, way: &Way, findings: &[Finding]) -> (String, Value) {
    let nodes: Vec<Value> = state.nodes.values().map(|node| node_json(node, state)).collect();
    let stopping = findings
        .iter()
        .filter(|it| it.stops.contains(&Step::Check))
        .count();
    let lefts = Step::EACH.map(|step| match step {
        Step::Check => (
            step,
            (stopping > 0).then(|| format!("resolve {}", counted(stopping, "blocker"))),
        ),
        _ => (step, left(step, state, way)),
    });
    let next = lefts
        .iter()
        .find(|(_, left)| left.is_some())
        .map(|(step, _)| *step);
    let steps = lefts.iter().map(|(step, left)| {
        let stands = match (step, left) {
            (_, Some(_)) => "to do",
            (Step::Trial, None) if state.partitions.values().all(|it| it.replicas.len() < 2) => "not needed",
            (_, None) => "done",
        };
        json!({ "step": step.to_string(), "state": stands, "left": left })
    });
    let steps: Vec<Value> = steps.collect();
    let (notes, obstacles): (Vec<&Finding>, Vec<&Finding>) =
        told(findings, next).partition(|it| it.stops.is_empty());
    let mut page = format!(
        "cluster {}, migrating to {}\n\n",
        output::harmless(&state.cluster_id),
        way.to
    );
    page += &output::table_of(
        &["node", "runs", "roles", "rack", "address", "state", "replicas"],
        &nodes,
    );
    page += &format!(
        "\n{}\n",
        output::table_of(&["step", "state", "left as remaining"], &steps)
    );
    for (word, all) in [("blocker", &obstacles), ("note", &notes)] {
        page.extend(
            all.iter()
                .map(|it| format!("{word}: {}\n", output::harmless(&it.text))),
        );
    }
    let servers = state.bootstrap_servers(way);
    page += &match (next, way.to) {
        (Some(step), _) => format!("next: {} --step {step}\n", way.command()),
        (None, Kind::Kafka) => {
            format!("all nodes run Apache Kafka; configure clients with bootstrap.servers={servers}\n")
        }
        (None, Kind::Gracchus) => format!(
            "all nodes run Gracchus; configure clients with bootstrap.servers={servers}\n`gracchus move \
             to-kafka` can roll back until you run `gracchus upgrade finalize`\n"
        ),
    };
    let texts = |all: &[&Finding]| all.iter().map(|it| it.text.clone()).collect::<Vec<_>>();
    let json = json!({
        "cluster_id": state.cluster_id,
        "to": way.to.to_string(),
        "nodes": nodes,
        "steps": steps,
        "obstacles": texts(&obstacles),
        "notes": texts(&notes),
        "next": next.map(|step| step.to_string()),
        "bootstrap_servers": servers,
    });
    (page, json)
}
