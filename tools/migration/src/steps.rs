//! The steps that add nodes, change voters and retire nodes. Each may be ended at any point, and run again.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use client::{ClientError, VoterEndpoint};
use gracchus_terminal::output;
use metadata::image::METADATA_VERSION;
use model::ErrorCode;

use super::checks::{OLDEST_RELEASE, named};
use super::files::{self, BOOTSTRAP_SERVERS};
use super::marks::CORDON;
use super::placing::{self, Goal};
use super::seats::{self, Change};
use super::state::{Kind, Node, State};
use super::{Run, replicas};

const PAUSE: Duration = Duration::from_millis(500);
/// For so long after an election the nodes that do not vote are given to find the leader.
const FINDING: Duration = Duration::from_secs(60);
/// A broker tells the controller of its cordons with a heartbeat, which usually comes every two seconds.
const HEARTBEATS: Duration = Duration::from_secs(4);

/// Writes the files of the nodes that are lacking, says how to start them, and waits for that.
pub(super) async fn add_nodes(run: &Run, mut state: State, folder: &Path) -> anyhow::Result<()> {
    let way = &run.way;
    for old in files::unreplaced(&state, way) {
        let id = way.twin(old.id);
        if !old.is_running {
            run.say(&format!(
                "cannot read the configuration of node {}: start node {id} configured like the other new \
                 nodes",
                old.id
            ));
            continue;
        }
        let settings = files::derived(old, &state, way);
        let file = folder.join(format!("{id}.properties"));
        let is_new = write_once(&file, &files::text(old.id, &settings));
        let is_new = is_new.with_context(|| format!("cannot write {}", file.display()))?;
        let host = way.hosts.get(&old.id).cloned();
        let host = host.unwrap_or(format!("the host of node {}", old.id));
        let kept = if is_new {
            ""
        } else {
            " (existing file, not overwritten)"
        };
        let mut text = format!(
            "node {id} replaces node {}. Copy {}{kept} to {host}",
            old.id,
            file.display()
        );
        let secrets = files::secrets(&settings);
        if !secrets.is_empty() {
            text += &format!(", fill in {}", secrets.join(", "));
        }
        text.extend(files::to_look_at(old, &settings, way).map(|it| format!(", {it}")));
        run.say(&format!("{text}, and run there:"));
        run.say(&format!(
            "  {}",
            start_command(run, &state, &format!("{id}.properties"))
        ));
    }
    if way.to == Kind::Kafka && !files::unreplaced(&state, way).is_empty() {
        let controllers = files::controllers(&state, way);
        run.say(&format!(
            "alternatively, restart a former node from its own file, with {BOOTSTRAP_SERVERS}={controllers} \
             in place of controller.quorum.voters"
        ));
    }
    let mut patience = run.patience();
    loop {
        let lacking: Vec<i32> = files::unreplaced(&state, way)
            .iter()
            .map(|it| way.twin(it.id))
            .collect();
        if lacking.is_empty() {
            return Ok(());
        }
        patience
            .wait_for_people(&format!("the new nodes to start (ids {})", named(lacking)))
            .await?;
        state = run.look().await?;
    }
}

/// Whether the file is new. One that is there may have been changed by hand, and have secrets.
fn write_once(file: &Path, text: &str) -> std::io::Result<bool> {
    if file.exists() {
        return Ok(false);
    }
    let folder = file.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder)?;
    let beside = file.with_extension("part");
    let mut options = std::fs::File::options();
    let mut part = options
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&beside)?;
    part.write_all(text.as_bytes())?;
    part.sync_all()?;
    std::fs::rename(beside, file).map(|()| true)
}

fn start_command(run: &Run, state: &State, file: &str) -> String {
    let format = format!(
        "format --cluster-id={} --no-initial-controllers --ignore-formatted --config {file}",
        output::harmless(&state.cluster_id)
    );
    match run.way.to {
        Kind::Gracchus => format!("gracchus storage {format} && gracchus server {file}"),
        Kind::Kafka => format!("kafka-storage.sh {format} && kafka-server-start.sh {file}"),
    }
}

/// Changes the voters one at a time, each time once all that run follow the leader.
pub(super) async fn move_voters(run: &Run, mut state: State) -> anyhow::Result<()> {
    let (client, way) = (&run.cluster.client, &run.way);
    let (mut patience, mut changed) = (run.patience(), Instant::now());
    while let Some(change) = seats::next(&state, way) {
        let is_awaited = |node: &&Node| {
            let matters = node.kind == Some(way.to) || changed.elapsed() < FINDING;
            matters && node.is_up() && state.following(node.id).is_none()
        };
        let astray: Vec<i32> = state
            .nodes
            .values()
            .filter(is_awaited)
            .map(|node| node.id)
            .collect();
        if astray.is_empty() {
            match change_voters(run, &state, change).await {
                Ok(()) => changed = Instant::now(),
                Err(error) if may_pass(&error) => patience.wait(&error.to_string()).await?,
                Err(error) => return Err(error.into()),
            }
            patience.check("the voter set keeps changing")?;
        } else {
            patience
                .wait(&format!(
                    "node {} is not fetching from the quorum leader",
                    named(astray)
                ))
                .await?;
        }
        tokio::time::sleep(PAUSE).await;
        state.quorum = client.describe_quorum().await?;
    }
    Ok(())
}

/// An answer may have been lost: the next look tells.
fn may_pass(error: &ClientError) -> bool {
    error.is_retriable()
        || matches!(
            error.code(),
            Some(ErrorCode::DuplicateVoter | ErrorCode::VoterNotFound)
        )
}

async fn change_voters(run: &Run, state: &State, change: Change) -> Result<(), ClientError> {
    let client = &run.cluster.client;
    match change {
        Change::Add(id) => {
            let endpoint = state
                .nodes
                .get(&id)
                .and_then(|node| node.controller.as_deref()?.parse().ok());
            let Some((heard, endpoint)): Option<(_, VoterEndpoint)> = state.following(id).zip(endpoint)
            else {
                let reason = format!("controller {id} is not fetching the metadata log");
                return Err(ClientError::Unreachable(reason.into()));
            };
            client.add_raft_voter(id, heard.directory_id, &[endpoint]).await?;
            run.say(&format!("added controller {id} as a voter"));
        }
        Change::Remove(id) => {
            client.remove_voter(id).await?;
            run.say(&format!("removed controller {id} from the voters"));
        }
    }
    Ok(())
}

/// Moves all replicas, keeps new topics from the old brokers, and moves those that were quicker.
pub(super) async fn empty_brokers(run: &Run, state: State) -> anyhow::Result<()> {
    replicas::go(run, state, Some(Goal::All)).await?;
    let (mut state, way) = (run.look().await?, &run.way);
    let serving = |kind| state.of_kind(kind).filter(|node| node.is_serving).count();
    // Cordons came with that level; and topics of three replicas have to fit on the brokers that stay open.
    let can_cordon =
        state.level(METADATA_VERSION) >= OLDEST_RELEASE && serving(way.to) >= serving(way.to.other()).min(3);
    let mut is_new = false;
    for node in state
        .nodes
        .values_mut()
        .filter(|node| can_cordon && node.is_serving)
    {
        if node.kind == Some(way.to.other()) && CORDON.is_wanted(node, "*") {
            CORDON.set(&run.cluster.client, node, "*").await?;
            is_new = true;
        }
    }
    if is_new {
        run.say("cordoned the old brokers: replicas of new topics will not be placed on them");
        tokio::time::sleep(HEARTBEATS).await;
    }
    replicas::go(run, run.look().await?, Some(Goal::All)).await
}

/// Says that the old nodes may be stopped, and unregisters them once they are.
pub(super) async fn retire(run: &Run) -> anyhow::Result<()> {
    let way = &run.way;
    let (mut patience, mut is_told, mut forgotten) = (run.patience(), false, BTreeSet::new());
    loop {
        let state = run.look().await?;
        if state
            .partitions
            .values()
            .any(|it| placing::is_due(it, &state, way, Goal::All))
        {
            run.say("reassigning topics created in the meantime; do not stop any node until this completes");
            replicas::go(run, state, Some(Goal::All)).await?;
            patience.check("new topics keep being created on the old brokers")?;
            is_told = false;
            continue;
        }
        let mut retiring = state.retiring(way);
        retiring.retain(|node| !forgotten.contains(&node.id));
        // A topic that this user may not see is in no plan, but on a disk.
        if let Some(node) = retiring.iter().find(|node| !node.disks.partitions.is_empty()) {
            let (id, held) = (node.id, named(&node.disks.partitions));
            let text =
                format!("node {id} still has {held} on disk; the migration needs Describe on all topics");
            patience.wait(&text).await?;
            continue;
        }
        let (running, stopped): (Vec<&Node>, Vec<&Node>) =
            retiring.iter().partition(|it| it.is_running || it.is_serving);
        for node in stopped {
            forget(run, node).await?;
            forgotten.insert(node.id);
        }
        if running.is_empty() {
            return Ok(());
        }
        let ids = output::joined(running.iter().map(|node| node.id), ", ");
        if !std::mem::replace(&mut is_told, true) {
            let servers = state.bootstrap_servers(way);
            run.say(&format!(
                "configure all clients with bootstrap.servers={servers}, or point their DNS names at these \
                 brokers"
            ));
            run.say(&format!("then stop the old nodes (ids {ids})"));
        }
        patience
            .wait_for_people(&format!("the old nodes to stop (ids {ids})"))
            .await?;
    }
}

async fn forget(run: &Run, node: &Node) -> Result<(), ClientError> {
    let (client, id) = (&run.cluster.client, node.id);
    // First, for only a broker's registration shows a later run that there is such a node. One that is stopped does not say
    // whether it was a controller too.
    let mut still = String::new();
    match client.unregister_controller(id).await {
        Err(error) if error.is_retriable() => return Err(error),
        Err(error)
            if node.controller.is_some() && error.code() != Some(ErrorCode::ControllerIdNotRegistered) =>
        {
            still = format!(", but remains registered as a controller ({error})");
        }
        _ => {}
    }
    if node.broker.is_some() {
        match client.unregister_broker(id).await {
            Err(error) if error.code() != Some(ErrorCode::BrokerIdNotRegistered) => return Err(error),
            _ => {}
        }
    }
    run.say(&format!("node {id} retired{still}"));
    Ok(())
}
