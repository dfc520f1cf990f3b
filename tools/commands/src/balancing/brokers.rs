//! `gracchus broker`: what each broker carries, emptying one, and having the cluster forget it.

use std::collections::BTreeSet;

use anyhow::bail;
use balancer::{Broker, Pace, Room};
use clap::{Args, Subcommand};
use client::Drain;
use gracchus_terminal::bar::size;
use gracchus_terminal::output::{self, dash};
use serde_json::{Value, json};

use super::drain::{self, DrainArgs};
use super::look::Look;
use super::named;
use crate::connect::ClusterArgs;

#[derive(Debug, Subcommand)]
pub enum BrokerCommand {
    /// List brokers with their replicas, leaders and disk usage, and the balancer's state
    List(ClusterArgs),
    /// Reassign all replicas away from a broker, even if it is offline
    ///
    /// The drain runs in the cluster and continues after Ctrl-C. Exits with 0 when the broker is empty, or
    /// with 3 when the remaining replicas cannot be reassigned; each partition is then listed with the
    /// reason.
    Drain(DrainArgs),
    /// Unregister a broker that hosts no replicas
    Remove(RemoveArgs),
}

#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// Broker id
    id: i32,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(command: BrokerCommand) -> anyhow::Result<()> {
    match command {
        BrokerCommand::List(args) => list(args).await,
        BrokerCommand::Drain(args) => drain::run(args).await,
        BrokerCommand::Remove(args) => remove(args).await,
    }
}

/// The three states in the table, as in `cluster info`.
const SHOWN: [&str; 3] = ["active", "fenced", "unreachable"];
/// The same in JSON, where programs compare them.
const IN_JSON: [&str; 3] = ["up", "down", "silent"];

fn state(broker: &Broker, replicas: usize, [active, fenced, unreachable]: [&str; 3]) -> String {
    let words = [
        (broker.is_up, active),
        (!broker.is_up, fenced),
        (broker.is_up && broker.dirs.is_empty(), unreachable),
        (broker.is_draining && replicas > 0, "draining"),
        (broker.is_draining && replicas == 0, "drained"),
        (broker.pace == Pace::Slow, "slow"),
        (
            !broker.dirs.is_empty() && !broker.dirs.iter().any(|dir| dir.is_open),
            "cordoned",
        ),
    ];
    let words = words.iter().filter(|(is_so, _)| *is_so).map(|(_, word)| *word);
    words.collect::<Vec<_>>().join(",")
}

/// DescribeLogDirs names no file system: directories that tell the same size and the same free bytes are taken to share one.
fn free_bytes(rooms: impl IntoIterator<Item = Room>) -> Option<u64> {
    let distinct: BTreeSet<_> = rooms.into_iter().map(|room| (room.total, room.free)).collect();
    distinct
        .into_iter()
        .map(|(_, free)| free)
        .reduce(u64::saturating_add)
}

async fn list(args: ClusterArgs) -> anyhow::Result<()> {
    let look = Look::at(&args.connect.client().await?).await.inspect_err(|error| {
if views::is_denial(error) {
eprintln!("note: this needs Describe on the cluster; `gracchus cluster info` lists the brokers without it");
}
})?;
    let sizes = look.facts.sizes();
    let (mut rows, mut all) = (Vec::new(), Vec::<Value>::new());
    for (node, broker) in look.nodes.iter().zip(&look.facts.brokers) {
        let (id, address) = (broker.id.0, format!("{}:{}", node.broker.host, node.broker.port));
        let replicas = look.held_by(id).count();
        let leaders = look.held_by(id).filter(|it| it.leader == Some(broker.id)).count();
        let bytes = look.held_by(id).filter_map(|it| sizes.get(&it.name).copied());
        let bytes = bytes.fold(0, u64::saturating_add);
        let free = free_bytes(broker.dirs.iter().filter_map(|dir| dir.room));
        let sync_us = look.told.get(&id).and_then(|said| said.sync_time_us);
        let [state, shown] = [IN_JSON, SHOWN].map(|names| state(broker, replicas, names));
        all.push(json!({
            "id": id, "address": address, "rack": node.broker.rack, "state": state, "replicas": replicas,
            "leaders": leaders, "bytes": bytes, "free_bytes": free, "sync_us": sync_us,
        }));
        rows.push(vec![
            id.to_string(),
            address,
            dash(node.broker.rack.as_ref()),
            shown,
            replicas.to_string(),
            leaders.to_string(),
            size(bytes),
            dash(free.map(size)),
            dash(sync_us.map(|us| format!("{}.{} ms", us / 1000, us % 1000 / 100))),
        ]);
    }
    let columns = [
        "ID", "ADDRESS", "RACK", "STATE", "REPLICAS", "LEADERS", "SIZE", "FREE", "FSYNC",
    ];
    let balancer = look.balancer();
    let page = output::table(&columns, rows) + &output::harmless(&balancer) + "\n";
    output::either(
        args.output,
        &page,
        &json!({ "brokers": all, "balancer": balancer }),
    )
}

async fn remove(args: RemoveArgs) -> anyhow::Result<()> {
    let (client, id) = (args.cluster.connect.client().await?, args.id);
    let look = Look::at(&client).await?;
    let held: Vec<String> = look.held_by(id).map(|it| it.name.to_string()).collect();
    if !held.is_empty() {
        bail!(
            "broker {id} still hosts replicas of {}; reassign them with `gracchus broker drain {id}`",
            named(&held)
        );
    }
    let Some(broker) = look.broker(id) else {
        bail!("broker {id} does not exist; see `gracchus broker list`");
    };
    // Only a registered broker's settings can be changed, and the next with this id is not to be drained.
    if broker.is_draining {
        client.drain_broker(id, Drain::End).await?;
    }
    client.unregister_broker(id).await?;
    let sentence = match broker.is_up {
        true => format!(
            "broker {id} removed; it is still running and will register again if restarted: shut it down \
             permanently"
        ),
        false => format!("broker {id} removed"),
    };
    output::done(args.cluster.output, &sentence, &json!({ "removed": id }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_free_on_one_file_system_counts_once() {
        let room = |total, free| Room { total, free };
        assert_eq!(free_bytes([room(100, 40), room(100, 7), room(100, 40)]), Some(47));
        assert_eq!(free_bytes([]), None);
    }
}
