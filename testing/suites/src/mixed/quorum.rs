//! The quorum of a cluster of both kinds, by `kafka-metadata-quorum`: who votes, who leads, and what the tool says of them.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::cluster::{Cluster, Kind, at_length};

const TOOL: &str = "kafka-metadata-quorum";

/// What `describe --status` says.
pub(super) struct Status {
    pub(super) leader: i32,
    /// With the ids of their directories.
    voters: BTreeMap<i32, String>,
}

fn parse(printed: &str) -> Result<Status> {
    let field = |name: &str| {
        let found = printed.lines().find_map(|line| line.strip_prefix(name));
        found
            .map(str::trim)
            .with_context(|| format!("no {name} in {printed}"))
    };
    let mut voters = BTreeMap::new();
    for voter in serde_json::from_str::<Vec<Value>>(field("CurrentVoters:")?)? {
        let known = voter["id"].as_i64().zip(voter["directoryId"].as_str());
        let (id, directory) = known.with_context(|| format!("a voter is {voter}"))?;
        ensure!(voter["endpoints"].is_array(), "a voter has no address: {voter}");
        voters.insert(i32::try_from(id)?, directory.to_owned());
    }
    Ok(Status {
        leader: field("LeaderId:")?.parse()?,
        voters,
    })
}

pub(super) fn status(cluster: &Cluster) -> Result<Status> {
    at_length(|| parse(&cluster.tool(TOOL, "describe --status")?))
}

/// Has a controller vote. It is refused until it has caught up, and while another change is under way.
pub(super) fn add(cluster: &mut Cluster, id: i32) -> Result<()> {
    let file = cluster.group_of(id).node(id)?.properties().display().to_string();
    at_length(|| {
        if !status(cluster)?.voters.contains_key(&id) {
            let printed = cluster.tool(TOOL, &format!("--command-config {file} add-controller"))?;
            ensure!(
                printed.contains(&format!("Added controller {id}")),
                "add-controller says {printed}"
            );
            ensure!(
                status(cluster)?.voters.contains_key(&id),
                "{id} was added, and does not vote"
            );
        }
        Ok(())
    })
}

/// Has a controller vote no more, nor lead.
pub(super) fn remove(cluster: &Cluster, id: i32) -> Result<()> {
    at_length(|| {
        if let Some(directory) = status(cluster)?.voters.get(&id) {
            let words =
                format!("remove-controller --controller-id {id} --controller-directory-id={directory}");
            let printed = cluster.tool(TOOL, &words)?;
            ensure!(
                printed.contains(&format!("Removed KRaft controller {id}")),
                "remove-controller says {printed}"
            );
        }
        let after = status(cluster)?;
        ensure!(
            after.leader != id && !after.voters.contains_key(&id),
            "{id} was removed, and votes"
        );
        Ok(())
    })
}

/// Has a node of this kind be the active controller: who leads is removed until one is, and then added again.
pub(super) fn hand_to(cluster: &mut Cluster, kind: Kind) -> Result<i32> {
    let mut removed = Vec::new();
    loop {
        let leader = status(cluster)?.leader;
        if Kind::of(leader) != kind {
            remove(cluster, leader)?;
            removed.push(leader);
        } else if let Some(id) = removed.pop() {
            add(cluster, id)?;
        } else {
            return Ok(leader);
        }
    }
}

/// Asked at any member, as a broker and as a controller, the tool says that the members vote and keep up.
pub(super) fn check(cluster: &Cluster) -> Result<()> {
    let doors = |id| {
        let controller = cluster.controller_flags(cluster.controller_of(id));
        [
            format!("--bootstrap-server {}", cluster.nodes.address(id)),
            controller,
        ]
    };
    for door in cluster.nodes.ids().into_iter().flat_map(doors) {
        at_length(|| {
            let status = parse(&cluster.tools.run(&format!("{TOOL} {door} describe --status"))?)?;
            ensure!(
                status
                    .voters
                    .keys()
                    .map(|id| cluster.broker_of(*id))
                    .eq(cluster.nodes.ids()),
                "the voters are {:?}",
                status.voters
            );
            let table = cluster
                .tools
                .run(&format!("{TOOL} {door} describe --replication"))?;
            for (id, directory) in &status.voters {
                let role = if *id == status.leader {
                    "Leader"
                } else {
                    "Follower"
                };
                let is_its_row = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
                    [node, of, _end, lag, _fetched, caught_up, is] => {
                        (node, of, is) == (&id.to_string(), directory, role)
                            && lag.parse().is_ok_and(|lag: u32| lag < 20)
                            && caught_up != "-1"
                    }
                    _ => false,
                };
                ensure!(
                    table.lines().any(is_its_row),
                    "{id} is no {role} that keeps up: {table}"
                );
            }
            Ok(())
        })?;
    }
    Ok(())
}
