//! The tables of `kafka-streams-groups --describe`.

use client::{Client, ClientError, OffsetSpec, StreamsGroupDescription, StreamsTasks};
use gracchus_terminal::output::{dash, joined};
use views::groups::partition_states;
use views::partitions;

use crate::columns::{Align, Table};
use crate::options::Parsed;

pub(super) fn state(streams: &StreamsGroupDescription, parsed: &Parsed) -> String {
    let (group, is_verbose) = (&streams.group, parsed.has("verbose"));
    let coordinator = format!("{} ({})", group.coordinator.address(), group.coordinator.id);
    let (epoch, assigned) = group.epochs.unzip();
    Table::of([group])
        .at_least("GROUP", 15, |it| &it.id)
        .at_least("COORDINATOR (ID)", 25, |_| &coordinator)
        .at_least("ASSIGNOR", 15, |it| &it.assignor)
        .at_least("STATE", 25, |it| &it.state)
        .at_least("GROUP-EPOCH", 15, |_| dash(epoch))
        .only_if(is_verbose)
        .at_least("TARGET-ASSIGNMENT-EPOCH", 25, |_| dash(assigned))
        .only_if(is_verbose)
        .fixed("#MEMBERS", 0, |it| it.members.len())
        .text(Align::Ragged)
}

pub(super) fn members(streams: &StreamsGroupDescription, parsed: &Parsed) -> String {
    let (group, is_verbose) = (&streams.group, parsed.has("verbose"));
    let assigned = group.epochs.map(|(_, target)| target);
    Table::of(group.members.iter().zip(&streams.members))
        .at_least("GROUP", 15, |_| &group.id)
        .at_least("TARGET-ASSIGNMENT-EPOCH", 25, |_| dash(assigned))
        .only_if(is_verbose)
        .at_least("TOPOLOGY-EPOCH", 14, |_| streams.topology_epoch)
        .only_if(is_verbose)
        .at_least("MEMBER", 15, |(it, _)| &it.id)
        .at_least("MEMBER-PROTOCOL", 15, |_| "streams")
        .only_if(is_verbose)
        .at_least("MEMBER-EPOCH", 15, |(it, _)| dash(it.assignment.epoch))
        .only_if(is_verbose)
        .at_least("PROCESS", 15, |(_, it)| &it.process)
        .at_least("CLIENT-ID", 15, |(it, _)| &it.client_id)
        .fixed("ASSIGNMENTS", 0, |(_, it)| {
            let target = is_verbose.then(|| tasks("TARGET-", &it.target));
            tasks("", &it.tasks) + &target.unwrap_or_default()
        })
        .text(Align::Ragged)
}

/// `ACTIVE: 0:[0,1]; 1:[0]; STANDBY: 1:[1]; `
fn tasks(prefix: &str, tasks: &StreamsTasks) -> String {
    let mut text = String::new();
    for (role, ids) in [
        ("ACTIVE", &tasks.active),
        ("STANDBY", &tasks.standby),
        ("WARMUP", &tasks.warmup),
    ] {
        if !ids.is_empty() {
            text += &format!("{prefix}{role}: ");
        }
        for (id, partitions) in ids {
            text += &format!("{id}:[{}]; ", joined(partitions, ","));
        }
    }
    text
}

/// Of the partitions that active tasks read. Where nothing is committed, all that is there is still to be read.
pub(super) async fn offsets(
    client: &Client,
    streams: &StreamsGroupDescription,
    parsed: &Parsed,
) -> Result<String, ClientError> {
    let mut states = partition_states(client, &streams.group).await?;
    states.retain(|state| state.member.is_some());
    let read: Vec<_> = states.iter().map(|state| state.partition.clone()).collect();
    let starts = partitions::offsets(client, &read, OffsetSpec::Earliest).await?;
    for state in &mut states {
        state.start = partitions::offset(&starts, &state.partition);
    }
    let is_verbose = parsed.has("verbose");
    Ok(Table::of(&states)
        .at_least("GROUP", 15, |_| &streams.group.id)
        .at_least("TOPIC", 15, |it| &it.partition.topic)
        .at_least("PARTITION", 10, |it| it.partition.partition)
        .at_least("CURRENT-OFFSET", 15, |it| dash(it.offset()))
        .only_if(is_verbose)
        .at_least("LEADER-EPOCH", 15, |it| dash(it.leader_epoch()))
        .only_if(is_verbose)
        .at_least("LOG-END-OFFSET", 15, |it| dash(it.end))
        .only_if(is_verbose)
        .fixed("OFFSET-LAG", 0, |it| dash(it.lag()))
        .text(Align::Ragged))
}
