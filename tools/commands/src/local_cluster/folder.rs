//! The directory of a local cluster: `node-ID` for each node, with its `server.properties`, data and log. Edited configurations
//! and formatted directories are never overwritten.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use broker::config::{Changes, Given, NodeConfig, WebConfig, read_file, rewrite};
use broker::format::{FormatOptions, IfFormatted, InitialControllers, format, new_id, secure};
use gracchus_terminal::failure::Usage;
use model::property_line;
use storage::{Disk, RealDisk};

use super::node::Node;
use super::secured::{self, Security};
use crate::clock::now_ms;
use crate::node_config::{described, identity};

const HOST: &str = "localhost";

/// The offset from a broker's port to its controller's.
const CONTROLLERS_ABOVE: u16 = 100;
/// The offsets to the ports of the console, the schema registry and the REST proxy.
const CONSOLES_ABOVE: u16 = 200;
/// The offset to the inter-broker listener, which only a secured cluster has.
const INTER_BROKER_ABOVE: u16 = 300;

/// With more nodes, broker and controller ports would overlap.
pub(crate) const NODES_MAX: u16 = 99;

pub(crate) const DISKS_MAX: u16 = 16;

const NODE: &str = "node-";
/// Marks the directory of a removed node, whose id is not reused.
const REMOVED: &str = "removed-";

/// The initial voters, kept until all nodes are formatted, since each needs the same list.
const FIRST_VOTERS: &str = "first-voters";

const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";
const AUTO_JOIN: &str = "controller.quorum.auto.join.enable";

/// The nodes in a cluster directory, sorted by id; empty if there is no cluster.
pub(crate) fn nodes(folder: &Path) -> anyhow::Result<Vec<Node>> {
    let mut nodes = Vec::new();
    let entries = match std::fs::read_dir(folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(nodes),
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", folder.display())),
    };
    // Logs and process lookups use absolute paths.
    let folder = folder.canonicalize()?;
    for entry in entries {
        let name = entry?.file_name();
        let id = name
            .to_str()
            .and_then(|name| name.strip_prefix(NODE)?.parse().ok());
        if let Some(id) = id {
            nodes.push(Node::new(id, folder.join(&name)));
        }
    }
    nodes.retain(|node| node.properties().exists());
    nodes.sort_by_key(|node| node.id);
    Ok(nodes)
}

/// The nodes with the given ids, or all if `ids` is empty.
pub(crate) fn chosen(folder: &Path, ids: &[i32]) -> anyhow::Result<Vec<Node>> {
    let mut nodes = nodes(folder)?;
    if nodes.is_empty() {
        let text = format!(
            "no cluster in {}; create one with `gracchus cluster up`, or specify another directory with -d",
            folder.display()
        );
        return Err(Usage(text).into());
    }
    let known: Vec<_> = nodes.iter().map(|node| node.id.to_string()).collect();
    if let Some(id) = ids.iter().find(|id| nodes.iter().all(|node| node.id != **id)) {
        let text = format!("node {id} does not exist (node ids: {})", known.join(", "));
        return Err(Usage(text).into());
    }
    nodes.retain(|node| ids.is_empty() || ids.contains(&node.id));
    Ok(nodes)
}

/// The offset from a broker's port to the node's highest.
fn highest_offset(security: Security) -> u16 {
    match security {
        Security::Plaintext => CONSOLES_ABOVE,
        Security::Secured => INTER_BROKER_ABOVE,
    }
}

/// The listeners of the broker at `port`. Formatting gives those of a secured cluster their protocols.
fn broker_listeners(port: u16, security: Security) -> String {
    match security {
        Security::Plaintext => format!("PLAINTEXT://{HOST}:{port}"),
        Security::Secured => format!(
            "CLIENTS://{HOST}:{port},BROKERS://{HOST}:{}",
            port + INTER_BROKER_ABOVE
        ),
    }
}

/// Checks that a new cluster's ports are free, before its configuration fixes them.
pub(crate) fn check_ports(count: u16, port: u16, security: Security) -> anyhow::Result<()> {
    let offsets = [0, CONTROLLERS_ABOVE, CONSOLES_ABOVE, highest_offset(security)];
    let steps = (0..count).flat_map(|step| offsets.map(|offset| step + offset));
    for port in steps.filter_map(|step| port.checked_add(step)) {
        let bound = std::net::TcpListener::bind((HOST, port));
        if bound.is_err_and(|error| error.kind() == std::io::ErrorKind::AddrInUse) {
            anyhow::bail!(
                "port {port} is in use; stop the process that uses it, or choose other ports with `cluster \
                 up --port`"
            );
        }
    }
    Ok(())
}

/// Writes the configurations of `count` nodes, with broker ports from `port` and `disks` log directories each.
pub(crate) fn make(
    folder: &Path,
    count: u16,
    port: u16,
    disks: u16,
    security: Security,
) -> anyhow::Result<Vec<Node>> {
    let last = u32::from(port) + u32::from(highest_offset(security)) + u32::from(count);
    if port == 0 || last > u32::from(u16::MAX) {
        let text = format!(
            "invalid --port {port}: the cluster needs the ports {port} to {last}; choose another port"
        );
        return Err(Usage(text).into());
    }
    std::fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
    let folder = folder.canonicalize()?;
    if folder.to_string_lossy().contains(',') {
        let text = format!(
            "invalid directory {}: a path in log.dirs cannot contain a comma",
            folder.display()
        );
        return Err(Usage(text).into());
    }
    security.record(&folder)?;
    for id in 1..=count {
        let node = Node::new(id.into(), folder.join(format!("{NODE}{id}")));
        std::fs::create_dir_all(&node.dir)?;
        let settings = settings(&node, count, port, disks, security);
        std::fs::write(node.properties(), settings)
            .with_context(|| format!("cannot write {}", node.properties().display()))?;
    }
    nodes(&folder)
}

/// The `server.properties` of one node, with replication factors that fit the node count.
fn settings(node: &Node, count: u16, port: u16, disks: u16, security: Security) -> String {
    let broker = |id: u16| port + id - 1;
    let controller = |id: u16| broker(id) + CONTROLLERS_ABOVE;
    let id = u16::try_from(node.id).unwrap_or(1);
    let voters: Vec<_> = (1..=count)
        .map(|id| format!("{HOST}:{}", controller(id)))
        .collect();
    let copies = count.min(3).to_string();
    let minimum = if count > 2 { "2" } else { "1" };
    let mut text = "# Generated by `gracchus cluster up`, which never overwrites this file.\n".to_owned();
    for (key, value) in [
        ("process.roles", "broker,controller"),
        ("node.id", &node.id.to_string()),
        (
            "listeners",
            &format!(
                "{},CONTROLLER://{HOST}:{}",
                broker_listeners(broker(id), security),
                controller(id)
            ),
        ),
        ("controller.listener.names", "CONTROLLER"),
        (BOOTSTRAP_SERVERS, &voters.join(",")),
        // A node whose data was deleted rejoins the quorum automatically.
        (AUTO_JOIN, "true"),
        ("log.dirs", &log_dirs(node, disks.into())),
        ("default.replication.factor", &copies),
        ("min.insync.replicas", minimum),
        ("offsets.topic.replication.factor", &copies),
        ("transaction.state.log.replication.factor", &copies),
        ("transaction.state.log.min.isr", minimum),
        ("share.coordinator.state.topic.replication.factor", &copies),
        ("share.coordinator.state.topic.min.isr", minimum),
        ("group.initial.rebalance.delay.ms", "0"),
    ] {
        let _ = write!(text, "{}", property_line(key, value));
    }
    if security == Security::Secured {
        text += "inter.broker.listener.name=BROKERS\n\
                 listener.security.protocol.map=CLIENTS:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT\n";
    }
    for key in WebConfig::KEYS {
        let _ = write!(text, "{}", property_line(key, &console_of(broker(id))));
    }
    text
}

fn console_of(broker: u16) -> String {
    format!("http://{HOST}:{}", broker + CONSOLES_ABOVE)
}

/// `data`, `data-2` and so on; the first has the metadata.
fn log_dirs(node: &Node, count: usize) -> String {
    let names = (1..=count).map(|number| match number {
        1 => "data".to_owned(),
        _ => format!("data-{number}"),
    });
    let dirs: Vec<String> = names
        .map(|name| node.dir.join(name).display().to_string())
        .collect();
    dirs.join(",")
}

/// A node that is to be added.
#[derive(Debug)]
pub(crate) struct Newcomer {
    /// The highest node id that the cluster knows.
    pub(crate) above: i32,
    pub(crate) is_voter: bool,
    pub(crate) disks: Option<u16>,
}

/// Writes the configuration of a new node, based on the first node's, including its edits.
pub(crate) fn add(
    folder: &Path,
    nodes: &[Node],
    configs: &[NodeConfig],
    newcomer: &Newcomer,
) -> anyhow::Result<Node> {
    let (first, model) = nodes.first().zip(configs.first()).context("no cluster found")?;
    let folder = folder.canonicalize()?;
    let last = nodes.iter().map(|node| node.id).fold(newcomer.above, i32::max);
    let mut ids = last.saturating_add(1)..=i32::from(NODES_MAX);
    let id = ids.find(|id| !folder.join(format!("{REMOVED}{id}")).exists());
    let id = id.with_context(|| format!("a local cluster is limited to node ids up to {NODES_MAX}"))?;
    let own = model.advertised.first().map_or(0, |told| i32::from(told.port));
    let security = Security::of(&folder);
    let highest = u16::try_from(own + id - first.id + i32::from(highest_offset(security)));
    let port = highest.context("no ports available above the cluster's ports")? - highest_offset(security);
    let controller = port + CONTROLLERS_ABOVE;
    check_ports(1, port, security)?;
    let node = Node::new(id, folder.join(format!("{NODE}{id}")));
    let (mut roles, mut listeners) = ("broker".to_owned(), broker_listeners(port, security));
    if newcomer.is_voter {
        roles += ",controller";
        listeners += &format!(",CONTROLLER://{HOST}:{controller}");
    }
    let voters = configs.iter().filter_map(|it| it.advertised_controllers.first());
    let voters: Vec<String> = voters.map(|it| format!("{}:{}", it.host, it.port)).collect();
    let disks = newcomer.disks.map_or(model.log_dirs.len(), usize::from);
    let changes = [
        ("process.roles", Some(roles)),
        ("node.id", Some(id.to_string())),
        ("listeners", Some(listeners)),
        ("log.dirs", Some(log_dirs(&node, disks))),
        (
            BOOTSTRAP_SERVERS,
            model.quorum.voters.is_empty().then(|| voters.join(",")),
        ),
        (AUTO_JOIN, newcomer.is_voter.then(|| "true".to_owned())),
        // The first node's values do not apply.
        ("advertised.listeners", None),
        ("metadata.log.dir", None),
        ("cordoned.log.dirs", None),
        ("http.listener", None),
        ("audit.log.file", None),
    ];
    let consoles = model.web.served().map(|(key, _)| (key, Some(console_of(port))));
    let changes = changes.into_iter().chain(consoles);
    let changes: Changes = changes.map(|(key, value)| (key.to_owned(), value)).collect();
    let settings = rewrite(&read_file(&first.properties())?, &changes, "gracchus cluster add");
    // The file makes the node part of the cluster, so it is written atomically.
    std::fs::create_dir_all(&node.dir)?;
    RealDisk.replace(&node.properties(), &settings)?;
    Ok(node)
}

/// Removes a node from the cluster directory, and returns the new location of its files.
pub(crate) fn put_aside(node: &Node) -> anyhow::Result<PathBuf> {
    let aside = node.dir.with_file_name(format!("{REMOVED}{}", node.id));
    std::fs::rename(&node.dir, &aside).with_context(|| format!("cannot rename {}", node.dir.display()))?;
    Ok(aside)
}

/// Reads a node's configuration. Environment variables are ignored, because they would apply to every node.
pub(crate) fn config(node: &Node) -> anyhow::Result<NodeConfig> {
    Ok(described(&Given::in_file(&node.properties())?)?)
}

/// Reads the configuration of each node.
pub(crate) fn configs(nodes: &[Node]) -> anyhow::Result<Vec<NodeConfig>> {
    nodes.iter().map(config).collect()
}

/// Formats the unformatted nodes, with the cluster id of the formatted ones.
pub(crate) fn format_new(folder: &Path) -> anyhow::Result<()> {
    let nodes = nodes(folder)?;
    let configs = configs(&nodes)?;
    let known = configs
        .iter()
        .flat_map(|config| &config.log_dirs)
        .find_map(|dir| identity(dir));
    let noted = folder.join(FIRST_VOTERS);
    if known.is_none() && configs.iter().all(|config| config.quorum.voters.is_empty()) {
        std::fs::write(&noted, first_voters(&configs)?)?;
        std::fs::File::open(&noted)?.sync_all()?;
    }
    let first_voters = std::fs::read_to_string(&noted).ok();
    let is_secured = Security::of(folder) == Security::Secured;
    let needs_securing = is_secured && (known.is_none() || first_voters.is_some());
    let cluster_id = match known {
        Some(known) => known.cluster_id,
        // The secrets have the id.
        None if is_secured => String::new(),
        None => new_id()?.to_string(),
    };
    let options = FormatOptions {
        if_formatted: IfFormatted::Skip,
        initial_controllers: first_voters
            .clone()
            .map_or(InitialControllers::None, InitialControllers::Given),
        ..FormatOptions::standalone(cluster_id)
    };
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    for (node, config) in nodes.iter().zip(&configs) {
        if needs_securing {
            let (given, securing) = (Given::in_file(&node.properties())?, secured::securing(folder)?);
            let secured = secure(&disk, &given, config, options.clone(), &securing).context(
                "cannot format the secured cluster; to start over, specify a new directory with -d",
            )?;
            crate::secure::finish(&disk, &node.properties(), &secured)?;
            continue;
        }
        if is_secured {
            secured::create_log_dirs(config)?;
        }
        format(&disk, config, &options, now_ms())?;
    }
    // From now on, an empty disk must not be formatted as an initial voter.
    if first_voters.is_some() {
        std::fs::remove_file(&noted)?;
        std::fs::File::open(folder)?.sync_all()?;
    }
    Ok(())
}

/// The controllers, each with a new id for its directory, as `--initial-controllers` takes them.
fn first_voters(configs: &[NodeConfig]) -> anyhow::Result<String> {
    let mut voters = Vec::new();
    for config in configs {
        if let Some(own) = config.advertised_controllers.first() {
            voters.push(format!(
                "{}@{}:{}:{}",
                config.node_id,
                own.host,
                own.port,
                new_id()?
            ));
        }
    }
    Ok(voters.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_is_made_once_and_each_node_knows_the_others() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path().join("cluster");
        assert!(nodes(&folder).unwrap().is_empty());
        assert!(
            chosen(&folder, &[])
                .unwrap_err()
                .to_string()
                .contains("cluster up")
        );
        let made = make(&folder, 3, 9092, 2, Security::Plaintext).unwrap();
        let configs: Vec<_> = made.iter().map(|node| config(node).unwrap()).collect();
        for (config, port) in configs.iter().zip(9092..) {
            assert_eq!(config.advertised[0].port, port);
            assert_eq!(config.quorum.bootstrap_servers.len(), 3);
            assert_eq!(config.log_dirs.len(), 2);
            assert_eq!(config.groups.offsets_topic_replication_factor, 3);
            let own = config.advertised_controllers[0].port;
            assert!(config.quorum.bootstrap_servers.iter().any(|it| it.port == own));
        }
        format_new(&folder).unwrap();
        let meta = |node: &Node| identity(&node.dir.join("data")).unwrap();
        let id = |node: &Node| meta(node).cluster_id;
        let disk = meta(&made[1]).directory_id;
        let ids: Vec<_> = made.iter().map(id).collect();
        assert!(ids[0] == ids[1] && ids[1] == ids[2], "{ids:?}");
        // A node with a new disk joins the others again.
        std::fs::remove_dir_all(made[1].dir.join("data")).unwrap();
        format_new(&folder).unwrap();
        assert_eq!(id(&made[1]), ids[0]);
        assert_ne!(
            meta(&made[1]).directory_id,
            disk,
            "and not as the voter that it was"
        );
        assert_eq!(chosen(&folder, &[2]).unwrap().len(), 1);
        assert!(
            chosen(&folder, &[4])
                .unwrap_err()
                .to_string()
                .contains("node ids: 1, 2, 3")
        );
    }

    #[test]
    fn a_cluster_without_room_for_its_ports_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        for port in [0, 65_500] {
            let error = make(folder.path(), 3, port, 1, Security::Plaintext)
                .unwrap_err()
                .to_string();
            assert!(error.contains("choose another"), "{error}");
        }
        assert!(nodes(folder.path()).unwrap().is_empty());
    }
}
