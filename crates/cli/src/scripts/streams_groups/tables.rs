//! The tables of `kafka-streams-groups --describe`.

use client::{Client, ClientError, OffsetSpec, StreamsGroupDescription, StreamsTasks};

use crate::commands::group::partition_states;
use crate::commands::partitions;
use crate::scripts::columns::{Align, Column, table};
use crate::scripts::consumer_groups::dash;
use crate::scripts::options::Parsed;

/// A column, and whether it is shown always or only with `--verbose`.
enum Shown {
    Always(&'static str, usize),
    Verbose(&'static str, usize),
}

use Shown::{Always, Verbose};

fn shown<const N: usize>(columns: [Shown; N], rows: Vec<[String; N]>, parsed: &Parsed) -> String {
    let columns = columns.map(|column| match column {
        Always(name, width) => Some(Column::at_least(name, width)),
        Verbose(name, width) => parsed.has("verbose").then(|| Column::at_least(name, width)),
    });
    let cells = |row: [String; N]| {
        let cells = row.into_iter().zip(&columns);
        cells.filter_map(|(cell, column)| column.map(|_| cell)).collect()
    };
    let rows: Vec<Vec<String>> = rows.into_iter().map(cells).collect();
    table(
        &Vec::from_iter(columns.into_iter().flatten()),
        &rows,
        Align::Ragged,
    )
}

pub(super) fn state(streams: &StreamsGroupDescription, parsed: &Parsed) -> String {
    let group = &streams.group;
    let columns = [
        Always("GROUP", 15),
        Always("COORDINATOR (ID)", 25),
        Always("ASSIGNOR", 15),
        Always("STATE", 25),
        Verbose("GROUP-EPOCH", 15),
        Verbose("TARGET-ASSIGNMENT-EPOCH", 25),
        Always("#MEMBERS", 0),
    ];
    let row = [
        group.id.clone(),
        format!("{} ({})", group.coordinator.address(), group.coordinator.id),
        group.assignor.clone(),
        group.state.clone(),
        dash(group.epochs.map(|(group, _)| group)),
        dash(group.epochs.map(|(_, target)| target)),
        group.members.len().to_string(),
    ];
    shown(columns, vec![row], parsed)
}

pub(super) fn members(streams: &StreamsGroupDescription, parsed: &Parsed) -> String {
    let group = &streams.group;
    let columns = [
        Always("GROUP", 15),
        Verbose("TARGET-ASSIGNMENT-EPOCH", 25),
        Verbose("TOPOLOGY-EPOCH", 14),
        Always("MEMBER", 15),
        Verbose("MEMBER-PROTOCOL", 15),
        Verbose("MEMBER-EPOCH", 15),
        Always("PROCESS", 15),
        Always("CLIENT-ID", 15),
        Always("ASSIGNMENTS", 0),
    ];
    let rows = group.members.iter().zip(&streams.members).map(|(member, it)| {
        let target = parsed.has("verbose").then(|| tasks("TARGET-", &it.target));
        [
            group.id.clone(),
            dash(group.epochs.map(|(_, target)| target)),
            streams.topology_epoch.to_string(),
            member.id.clone(),
            "streams".to_owned(),
            dash(member.assignment.epoch),
            it.process.clone(),
            member.client_id.clone(),
            tasks("", &it.tasks) + &target.unwrap_or_default(),
        ]
    });
    shown(columns, rows.collect(), parsed)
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
            let partitions: Vec<String> = partitions.iter().map(i32::to_string).collect();
            text += &format!("{id}:[{}]; ", partitions.join(","));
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
    let columns = [
        Always("GROUP", 15),
        Always("TOPIC", 15),
        Always("PARTITION", 10),
        Verbose("CURRENT-OFFSET", 15),
        Verbose("LEADER-EPOCH", 15),
        Verbose("LOG-END-OFFSET", 15),
        Always("OFFSET-LAG", 0),
    ];
    let rows = states.iter().map(|state| {
        let committed = state.committed.as_ref();
        let all = || Some(state.end? - partitions::offset(&starts, &state.partition)?);
        [
            streams.group.id.clone(),
            state.partition.topic.to_string(),
            state.partition.partition.to_string(),
            dash(committed.map(|it| it.offset)),
            dash(committed.map(|it| it.leader_epoch).filter(|epoch| *epoch >= 0)),
            dash(state.end),
            dash(state.lag().or_else(all)),
        ]
    });
    Ok(shown(columns, rows.collect(), parsed))
}
