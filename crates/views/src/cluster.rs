//! The cluster as a whole: its brokers, controllers and disks.

use std::collections::BTreeMap;

use client::{Client, ClientError, ClusterDescription, LogDirDescription, Metadata, QuorumDescription};
use model::Uuid;

use crate::asking::{MOMENT, denied, in_time, kept, may_describe, within};
use crate::incidents::incidents;
use crate::moves::{self, BETWEEN_BROKERS, BETWEEN_DIRS, Disks};
use crate::topics::is_system;
use crate::{Broker, Cluster, ClusterPage, Health, LogDir, Overview, Quorum, QuorumReplica, access};

/// The brokers, and what each leads.
pub async fn brokers(client: &Client) -> Result<Cluster, ClientError> {
    let described = client.describe_cluster().await?;
    let metadata = client.refresh_all().await?;
    view(client, &described, &metadata).await
}

async fn view(
    client: &Client,
    described: &ClusterDescription,
    metadata: &Metadata,
) -> Result<Cluster, ClientError> {
    let features = client.describe_features(None).await?.finalized;
    let (leads, copies) = shares(metadata);
    let brokers = described.nodes.iter().map(|node| Broker {
        id: node.broker.id,
        address: node.broker.address(),
        rack: node.broker.rack.clone(),
        fenced: node.is_fenced,
        leads: leads.get(&node.broker.id).copied().unwrap_or(0),
        copies: copies.get(&node.broker.id).copied().unwrap_or(0),
    });
    Ok(Cluster {
        cluster: described.id.clone(),
        features,
        brokers: brokers.collect(),
    })
}

/// How many partitions each broker leads, and how many it should have a copy of.
fn shares(metadata: &Metadata) -> (BTreeMap<i32, usize>, BTreeMap<i32, usize>) {
    let (mut leads, mut copies) = (BTreeMap::new(), BTreeMap::new());
    for partition in metadata.topics().flat_map(|topic| &topic.partitions) {
        if let Some(leader) = partition.leader {
            *leads.entry(leader).or_default() += 1;
        }
        for replica in &partition.replicas {
            *copies.entry(*replica).or_default() += 1;
        }
    }
    (leads, copies)
}

/// The first page.
pub async fn overview(client: &Client) -> Result<Overview, ClientError> {
    let described = client.describe_cluster().await?;
    let metadata = client.refresh_all().await?;
    let (cluster, health, groups, operations) = tokio::join!(
        view(client, &described, &metadata),
        in_time(Health::by(client, &described, &metadata)),
        // It waits for every broker, and must not delay the news that one does not respond.
        within(MOMENT, client.list_groups(&[], &[])),
        in_time(client.cluster_operations()),
    );
    let mut left_out = Vec::new();
    Ok(Overview {
        cluster: cluster?,
        topics: metadata.topics().filter(|topic| !is_system(&topic.name)).count(),
        incidents: health
            .as_ref()
            .map(|it| incidents(it, metadata.topics().map(|it| &**it)))
            .unwrap_or_default(),
        groups: kept(&mut left_out, "groups", groups).map(|groups| groups.len()),
        health: kept(&mut left_out, "health", health),
        operations: operations.ok().map(|all| access::words(&all)),
        left_out,
    })
}

/// The nodes, their disks, and what moves between them.
pub async fn page(client: &Client) -> Result<ClusterPage, ClientError> {
    let cluster = brokers(client).await?;
    if !may_describe(client).await? {
        return Ok(ClusterPage {
            cluster,
            left_out: denied(&["quorum", "log_dirs", "moves", "throttles"]),
            ..ClusterPage::default()
        });
    }
    let ids: Vec<i32> = cluster
        .brokers
        .iter()
        .filter(|it| !it.fenced)
        .map(|it| it.id)
        .collect();
    let (serving, keys) = (
        ids.iter().copied().collect(),
        [&BETWEEN_BROKERS[..], &BETWEEN_DIRS].concat(),
    );
    let (described, disks, reassignments, throttles) = tokio::join!(
        within(MOMENT, client.describe_quorum()),
        in_time(Disks::of(client, &serving, None)),
        within(MOMENT, client.list_partition_reassignments(None)),
        moves::throttles(client, &ids, &keys),
    );
    let mut page = ClusterPage {
        cluster,
        ..ClusterPage::default()
    };
    page.quorum = kept(&mut page.left_out, "quorum", described).map(|it| quorum(&it));
    let disks = kept(&mut page.left_out, "log_dirs", disks).unwrap_or_default();
    for (broker, dirs) in &disks.0 {
        page.log_dirs.extend(dirs.iter().map(|dir| log_dir(*broker, dir)));
    }
    let seen = in_time(async { moves::seen(client, reassignments?, &serving, &disks).await }).await;
    page.moves = moves::views(&kept(&mut page.left_out, "moves", seen).unwrap_or_default());
    for found in throttles {
        page.throttles
            .extend(kept(&mut page.left_out, "throttles", found).unwrap_or_default());
    }
    page.left_out.dedup_by(|one, other| one.part == other.part);
    Ok(page)
}

pub(crate) fn log_dir(broker: i32, dir: &LogDirDescription) -> LogDir {
    LogDir {
        broker,
        path: dir.path.clone(),
        trouble: dir.error.as_ref().map(ToString::to_string),
        cordoned: dir.is_cordoned,
        partitions: dir.replicas.len(),
        bytes: dir.replicas.iter().map(|it| it.bytes).sum(),
        total_bytes: dir.total_bytes,
        usable_bytes: dir.usable_bytes,
    }
}

/// All that have the metadata log, voters first, each with what it does.
pub fn quorum(quorum: &QuorumDescription) -> Quorum {
    let voters = quorum
        .voters
        .iter()
        .map(|it| (if it.id == quorum.leader { "leader" } else { "voter" }, it));
    let all = voters.chain(quorum.observers.iter().map(|it| ("observer", it)));
    let replicas = all.map(|(role, it)| QuorumReplica {
        node: it.id,
        directory: (it.directory_id != Uuid::default()).then(|| it.directory_id.to_string()),
        role: role.to_owned(),
        log_end_offset: it.log_end_offset,
        lag: quorum.lag_of(it),
        last_fetch_ms: it.last_fetch_ms,
        last_caught_up_ms: it.last_caught_up_ms,
        endpoints: it.endpoints.clone(),
    });
    Quorum {
        leader: quorum.leader,
        leader_epoch: quorum.leader_epoch,
        high_watermark: quorum.high_watermark,
        replicas: replicas.collect(),
    }
}
