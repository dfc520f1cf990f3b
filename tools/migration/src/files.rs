//! Which nodes a move still lacks, and their settings, derived from those of the nodes that they replace. Writes nothing.

use std::collections::BTreeSet;
use std::net::IpAddr;

use client::VoterEndpoint;
use model::config::named_broker_key;
use model::property_line;

use super::state::{Kind, Node, Settings, State, Way};

pub(super) const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";
pub(super) const VOTERS: &str = "controller.quorum.voters";
pub(super) const AUTO_JOIN: &str = "controller.quorum.auto.join.enable";

/// What holds for one node, or for a while, and not for the one that replaces it.
const NOT_TAKEN_OVER: [&str; 8] = [
    "broker.id",
    VOTERS,
    AUTO_JOIN,
    "cordoned.log.dirs",
    "broker.drain.enable",
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
];

/// The nodes that are left, and have nobody yet to take their place: neither their twin, nor another new node with the
/// same roles and rack that is nobody's twin.
pub(super) fn unreplaced<'a>(state: &'a State, way: &Way) -> Vec<&'a Node> {
    let is_there = |node: &&Node| node.is_up() && state.following(node.id).is_some();
    let new: Vec<&Node> = state.of_kind(way.to).filter(is_there).collect();
    let mut spare = new.clone();
    spare.retain(|node| !state.is(way.twin(node.id), way.to.other()));
    let class = |node: &'a Node| (node.broker.is_some(), node.controller.is_some(), node.rack());
    let mut unreplaced = Vec::new();
    for old in state.of_kind(way.to.other()) {
        let is_gone = !old.is_running && !state.is_needed(old.id);
        if is_gone || new.iter().any(|node| node.id == way.twin(old.id)) {
            continue;
        }
        match spare.iter().position(|node| class(node) == class(old)) {
            Some(at) => drop(spare.remove(at)),
            None => unreplaced.push(old),
        }
    }
    unreplaced
}

/// The listeners under a key.
pub(super) fn endpoints(node: &Node, key: &str) -> Vec<VoterEndpoint> {
    let mut items = node.list(key);
    if items.is_empty() && key == "listeners" {
        items.push("PLAINTEXT://:9092");
    }
    items.iter().filter_map(|it| it.parse().ok()).collect()
}

fn is_any(host: &str) -> bool {
    ["", "0.0.0.0", "::"].contains(&host)
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// What only the operator can know of the node that replaces one.
pub(super) fn to_look_at(old: &Node, settings: &Settings, way: &Way) -> Option<String> {
    let Some(host) = way.hosts.get(&old.id) else {
        let dirs = settings.get("log.dirs")?.as_ref()?;
        return Some(format!("check that log.dirs={dirs} is on the intended disks"));
    };
    let advertised = endpoints(old, "advertised.listeners")
        .into_iter()
        .map(|it| it.host);
    let names: BTreeSet<String> = advertised.filter(|it| !is_any(it) && !is_loopback(it)).collect();
    (names.len() > 1).then(|| {
        let names = gracchus_terminal::output::joined(names, " and ");
        format!("correct advertised.listeners, where {host} replaced both {names}")
    })
}

/// Where a broker that is a controller too is reached as such, by its settings.
pub(super) fn own_controller(node: &Node) -> Option<String> {
    let name = node.list("controller.listener.names").first()?.to_uppercase();
    let all = [
        endpoints(node, "advertised.listeners"),
        endpoints(node, "listeners"),
    ]
    .concat();
    let mut own = all.into_iter().find(|it| it.listener == name)?;
    if is_any(&own.host) {
        own.host.clone_from(&node.broker.as_ref()?.host);
    }
    node.has_role("controller").then(|| own.to_string())
}

/// The same listener of the node that replaces `old`: on its own machine, or on another port of the same one.
fn moved(mut endpoint: VoterEndpoint, old: i32, way: &Way) -> VoterEndpoint {
    match (way.hosts.get(&old), way.to) {
        (Some(_), _) if is_any(&endpoint.host) => {}
        // It may be open to anybody because nobody else reaches it.
        (Some(host), _) if is_loopback(&endpoint.host) && !is_loopback(host) => {}
        (Some(host), _) => endpoint.host.clone_from(host),
        (None, Kind::Gracchus) => endpoint.port = endpoint.port.saturating_add(way.port_offset),
        (None, Kind::Kafka) => endpoint.port = endpoint.port.saturating_sub(way.port_offset),
    }
    endpoint
}

/// Where the controllers listen that there are, and those that are to come.
pub(super) fn controllers(state: &State, way: &Way) -> String {
    let running = state
        .nodes
        .values()
        .filter(|node| node.is_running || state.votes(node.id));
    let mut all: BTreeSet<String> = running
        .filter_map(Node::controller_address)
        .map(str::to_owned)
        .collect();
    for old in unreplaced(state, way) {
        let endpoint = old.controller.as_deref().and_then(|it| it.parse().ok());
        let new = endpoint.map(|it| moved(it, old.id, way).to_string());
        all.extend(new.and_then(|it| Some(it.split_once("://")?.1.to_owned())));
    }
    gracchus_terminal::output::joined(all, ",")
}

/// The settings of the node that replaces one.
pub(super) fn derived(old: &Node, state: &State, way: &Way) -> Settings {
    let mut settings = old.file.clone();
    settings.extend(old.set.clone());
    // What nobody knows belongs to a plug-in, and its value is not told.
    settings.retain(|key, _| named_broker_key(key).is_some() && !NOT_TAKEN_OVER.contains(&key.as_str()));
    let id = way.twin(old.id);
    let mut set = |key: &str, value: String| settings.insert(key.to_owned(), Some(value));
    set("node.id", id.to_string());
    set(BOOTSTRAP_SERVERS, controllers(state, way));
    for key in ["listeners", "advertised.listeners"] {
        let all = endpoints(old, key).into_iter().map(|it| moved(it, old.id, way));
        if all.len() > 0 {
            set(key, gracchus_terminal::output::joined(all, ","));
        }
    }
    let is_beside = !way.hosts.contains_key(&old.id);
    let suffix = format!("-{}", old.id);
    let dir = |dir: &str| match dir.trim_end_matches('/') {
        dir if is_beside => format!("{}-{id}", dir.strip_suffix(&suffix).unwrap_or(dir)),
        dir => dir.to_owned(),
    };
    let mut dirs = old.list("log.dirs");
    if dirs.is_empty() {
        dirs.push(old.setting("log.dir").unwrap_or("/tmp/kafka-logs"));
    }
    set(
        "log.dirs",
        gracchus_terminal::output::joined(dirs.into_iter().map(dir), ","),
    );
    if let Some(own) = old.setting("metadata.log.dir") {
        set("metadata.log.dir", dir(own));
    }
    settings.remove("log.dir");
    settings
}

/// The keys whose values a node does not tell.
pub(super) fn secrets(settings: &Settings) -> Vec<&str> {
    let hidden = settings.iter().filter(|(_, value)| value.is_none());
    hidden.map(|(key, _)| key.as_str()).collect()
}

/// Settings as a file.
pub(super) fn text(old: i32, settings: &Settings) -> String {
    let mut text = format!(
        "# Generated by `gracchus move` from the configuration of node {old}, which this node \
             replaces.\n"
    );
    for (key, value) in settings {
        text.extend(value.as_deref().map(|value| property_line(key, value)));
    }
    let secrets = secrets(settings);
    if !secrets.is_empty() {
        text += &format!("\n# Secrets cannot be read from a node. Copy them from the file of node {old}:\n");
    }
    text.extend(secrets.iter().map(|key| format!("#{}", property_line(key, ""))));
    text
}
