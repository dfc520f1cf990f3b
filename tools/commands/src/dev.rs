//! `gracchus dev`: a broker on this machine, in one step.
//!
//! Whatever is combined (flags, overrides, variables, a folder of an earlier start) works, or is refused before anything
//! is written.

use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use broker::config::{Given, NodeConfig, Origin, SecurityProtocol};
use broker::format::{FormatOptions, IfFormatted, InitialControllers, format, new_id};
use broker::{BindError, Broker};
use clap::Args;
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::joined;
use storage::{Disk, RealDisk};

use super::seed::{Existing, Seed};
use super::server::{ended, log_to_stdout};
use super::web::{Beside, Ports};
pub use crate::clock::now_ms;
use crate::node_config::{COPIES, described, identity, log_what_does_nothing, variables};
use crate::units;

const HOST: &str = "localhost";
const PORT: u16 = 9092;
const FOLDER: &str = "./gracchus-data";

const VOTERS: &str = "controller.quorum.voters";

/// What `dev` decides, whatever a container's variables say of a cluster: it is one node, and its own controller.
const DECIDED: [&str; 4] = [
    "process.roles",
    VOTERS,
    "controller.quorum.bootstrap.servers",
    "zookeeper.connect",
];

/// What a format that was cut short leaves, or `rm -r DIR/*`: a directory with nothing else counts as empty.
const LEFT_BY_FORMAT: [&str; 5] = [
    ".lock",
    storage::JOURNAL_WITNESS,
    "bootstrap.checkpoint",
    "__cluster_metadata-0",
    "lost+found",
];

#[derive(Clone, Debug, Args)]
pub struct DevArgs {
    /// Port to listen on; 0 picks a free port [default: 9092]
    #[arg(short, long)]
    port: Option<u16>,
    /// Address to listen on; use 0.0.0.0 for all interfaces, as in a container [default: localhost]
    #[arg(long)]
    host: Option<String>,
    /// Data directory; created and formatted if it is missing or empty [default: ./gracchus-data]
    #[arg(short, long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Use a temporary data directory that is deleted on exit
    #[arg(long, conflicts_with = "data_dir")]
    ephemeral: bool,
    /// Create missing topics and produce their records from a JSON Lines file. A line is either a topic,
    /// `{"topic": "orders", "partitions": 3, "configs": {}}`, or a record as printed by `gracchus consume -o
    /// json`. Seeding completes before the `serving` line is printed
    #[arg(long, value_name = "FILE")]
    seed: Option<PathBuf>,
    /// Port of the console, schema registry and REST proxy; loopback only unless web.insecure is set; 0 picks
    /// a free port [default: 8080, or a free port]
    #[arg(long, value_name = "PORT")]
    console_port: Option<u16>,
    /// Disable the console, schema registry and REST proxy
    #[arg(long, conflicts_with = "console_port")]
    no_console: bool,
    /// Serve /metrics and the health probes on this port of --host
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    metrics_port: Option<u16>,
    /// Enable tiered storage with a local directory as the bucket; a topic uses it with
    /// remote.storage.enable=true [default: .bucket in the data directory]
    #[arg(long, value_name = "DIR", num_args = 0..=1)]
    tiered_storage: Option<Option<PathBuf>>,
    /// Override a Kafka configuration key of the node; repeatable
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = units::config)]
    overrides: Vec<(String, String)>,
}

pub fn run(args: &DevArgs) -> anyhow::Result<()> {
    log_to_stdout("warn");
    let seed = args.seed.as_deref().map(Seed::read).transpose()?;
    if !args.ephemeral {
        return serve(args, seed);
    }
    if args.overrides("log.dirs") || args.overrides("log.dir") {
        let text = "--ephemeral cannot be used with --override log.dirs";
        return Err(Usage(text.to_owned()).into());
    }
    let folder = tempfile::Builder::new()
        .prefix("gracchus-")
        .tempdir()
        .context("cannot create a temporary data directory")?;
    let args = DevArgs {
        data_dir: Some(folder.path().join("data")),
        ..args.clone()
    };
    serve(&args, seed)
}

fn serve(args: &DevArgs, seed: Option<Seed>) -> anyhow::Result<()> {
    let (config, given) = args.node(variables())?;
    if let Err(error) = broker::check_listeners(&config) {
        return match args.overrides("listeners")
            || args.metrics_port.is_some()
            || matches!(given.origin("listeners"), Some(Origin::Variable(_)))
        {
            true => Err(error.into()),
            false => Err(args.cannot_serve(error)),
        };
    }
    let ports = args.ports(&config)?;
    let is_new = format_if_empty(&config, &given)?;
    let mut failure = None;
    ended(broker::serve_and(config.clone(), async |broker| {
        let greeting = args.greeting(&config, broker, &ports, is_new);
        let greet = async {
            let mut sown = String::new();
            if let (Some(seed), Some(server)) = (seed, args.server(&config, broker)) {
                let existing = if is_new { Existing::Refuse } else { Existing::Keep };
                sown = seed.sow(&server, existing).await.context("--seed")?;
            }
            // Who started this may have closed its output: the broker serves all the same.
            let _ = io::stdout().write_all((greeting + &sown).as_bytes());
            anyhow::Ok(())
        };
        // Together: a seed's topic may want its schemas checked.
        failure = match Beside::start(ports, broker.inside()) {
            Ok(beside) => tokio::select! {
                Err(error) = greet => Some(error),
                flow = beside.run() => return flow,
            },
            Err(error) => Some(error),
        };
        ControlFlow::Break(())
    }))?;
    failure.map_or(Ok(()), Err)
}

impl DevArgs {
    fn overrides(&self, key: &str) -> bool {
        self.overrides.iter().any(|(name, _)| name == key)
    }

    /// The node that the flags and the variables describe, and the data that is there already.
    fn node(
        &self,
        variables: impl IntoIterator<Item = (String, String)>,
    ) -> anyhow::Result<(NodeConfig, Given)> {
        let mut given = self.given(variables)?;
        log_what_does_nothing(&given.review());
        let mut node_id = described(&given)?.node_id;
        let folder = given
            .get("metadata.log.dir")
            .or(given.get("log.dirs"))
            .unwrap_or(FOLDER);
        let own = identity(Path::new(folder.split(',').next().unwrap_or(folder).trim()));
        // A quorum of one is chosen at the format; for a folder of a quorum that the configuration names it is named.
        given.remove(VOTERS);
        if let Some(own) = own {
            if let Some(id) = given.cluster_id().filter(|id| *id != own.cluster_id) {
                tracing::warn!(
                    "ignoring cluster id {id} from the environment: the data directory belongs to cluster {}",
                    own.cluster_id
                );
            }
            // A folder of another node, such as one that Apache Kafka left, is served as that node.
            if given.origin("node.id") == Some(&Origin::Chosen) {
                node_id = own.node_id;
                given.set("node.id", node_id.to_string(), Origin::Chosen);
            }
            given.set(VOTERS, format!("{node_id}@localhost:0"), Origin::Chosen);
        }
        Ok((given.review().config?, given))
    }

    /// The settings of a node for one machine, with the least between a client and its first record.
    fn given(&self, variables: impl IntoIterator<Item = (String, String)>) -> Result<Given, Usage> {
        let mut given = Given::default();
        given.add_container_variables(variables);
        if let Some(file) = given.mounted_file() {
            return Err(Usage(format!(
                "`gracchus dev` would ignore the mounted {}; run `gracchus server`",
                file.display()
            )));
        }
        if let Some(port) = self.metrics_port {
            given.set(
                "http.listener",
                format!("{}:{port}", self.bracketed_host()),
                Origin::Flag("--metrics-port"),
            );
        }
        DECIDED.iter().for_each(|key| given.remove(key));
        let roles = self.overrides.iter().rfind(|(key, _)| key == "process.roles");
        if let Some((_, role @ ("broker" | "controller"))) = roles.map(|(key, role)| (key, role.trim())) {
            return Err(Usage(format!(
                "--override: process.roles={role} is not supported: `gracchus dev` runs a combined broker \
                 and controller; use `gracchus cluster up` for multiple nodes"
            )));
        }
        self.choose_folder(&mut given)?;
        self.choose_listeners(&mut given)?;
        self.choose_bucket(&mut given)?;
        // The older name would lose against what was chosen.
        given.add_overrides(self.overrides.iter().map(|(key, value)| match key.as_str() {
            "log.dir" => ("log.dirs".to_owned(), value.clone()),
            _ => (key.clone(), value.clone()),
        }));
        for key in COPIES {
            if let Some(copies) = given
                .get(key)
                .filter(|copies| copies.parse::<i64>().is_ok_and(|n| n > 1))
            {
                tracing::warn!("using 1 instead of {key}={copies}: `gracchus dev` runs a single node");
            }
            if given.get(key).is_none_or(|copies| copies.parse::<i64>().is_ok()) {
                given.set(key, "1", Origin::Chosen);
            }
        }
        let chosen = [
            ("process.roles", "broker,controller"),
            ("controller.listener.names", "CONTROLLER"),
            ("group.initial.rebalance.delay.ms", "0"),
        ];
        for (key, value) in chosen {
            if given.get(key).is_none() {
                given.set(key, value, Origin::Chosen);
            }
        }
        if given.get("node.id").or(given.get("broker.id")).is_none() {
            given.set("node.id", "1", Origin::Chosen);
        }
        add_controller(&mut given);
        add_advertised(&mut given);
        given.apply_container_security();
        Ok(given)
    }

    fn choose_folder(&self, given: &mut Given) -> Result<(), Usage> {
        let is_overridden = self.overrides("log.dirs") || self.overrides("log.dir");
        match &self.data_dir {
            Some(_) if is_overridden => {
                let text = "--data-dir cannot be used with --override log.dirs";
                Err(Usage(text.to_owned()))
            }
            Some(folder) if folder.to_string_lossy().contains(',') => Err(Usage(format!(
                "invalid --data-dir {}: a path in log.dirs cannot contain a comma",
                folder.display()
            ))),
            Some(folder) => {
                let folder = folder.display().to_string();
                if let Some(origin) = given
                    .origin("log.dirs")
                    .filter(|_| given.get("log.dirs") != Some(&folder))
                {
                    tracing::warn!("ignoring {origin}: --data-dir sets the data directory to {folder}");
                }
                given.set("log.dirs", folder, Origin::Flag("--data-dir"));
                Ok(())
            }
            None => {
                if given.get("log.dirs").or(given.get("log.dir")).is_none() {
                    given.set("log.dirs", FOLDER, Origin::Chosen);
                }
                Ok(())
            }
        }
    }

    /// A data directory that has its own bucket keeps it without the flag.
    fn choose_bucket(&self, given: &mut Given) -> Result<(), Usage> {
        const URL: &str = "remote.log.storage.url";
        let overridden = self
            .overrides
            .iter()
            .rfind(|(key, _)| key == "log.dirs" || key == "log.dir");
        let dirs = overridden
            .map(|(_, dirs)| dirs.as_str())
            .or(given.get("log.dirs"))
            .unwrap_or(FOLDER);
        let own = Path::new(dirs.split(',').next().unwrap_or(dirs).trim()).join(".bucket");
        let dir = match &self.tiered_storage {
            Some(Some(dir)) => dir,
            Some(None) => &own,
            None if own.is_dir() && given.get(URL).is_none() => &own,
            None => return Ok(()),
        };
        let dir = std::path::absolute(dir).map_err(|error| Usage(format!("--tiered-storage: {error}")))?;
        let origin = Origin::Flag("--tiered-storage");
        given.set(URL, format!("file://{}", dir.display()), origin.clone());
        given.set("remote.log.storage.system.enable", "true", origin);
        // So that a trial shows local retention within seconds.
        for key in ["log.retention.check.interval.ms", "log.initial.task.delay.ms"] {
            if given.get(key).is_none() {
                given.set(key, "1000", Origin::Chosen);
            }
        }
        Ok(())
    }

    fn choose_listeners(&self, given: &mut Given) -> Result<(), Usage> {
        let flag = match (&self.host, self.port) {
            (Some(_), _) => Some("--host"),
            (None, Some(_)) => Some("--port"),
            (None, None) => None,
        };
        if let Some(flag) = flag.filter(|_| self.overrides("listeners")) {
            let text = format!("{flag} cannot be used with --override listeners");
            return Err(Usage(text));
        }
        if let (Some(flag), Some(name), Some(origin)) =
            (flag, secured_listener(given), given.origin("listeners"))
        {
            return Err(Usage(format!(
                "{flag} would replace the secured listener {name} from {origin} with an unauthenticated \
                 one; omit --host and --port, or unset the variable"
            )));
        }
        if flag.is_some() || given.get("listeners").is_none() {
            let (host, port) = (self.bracketed_host(), self.port.unwrap_or(PORT));
            // One PLAINTEXT listener keeps its port, whichever port of the host is mapped to it.
            let needs_more =
                |all: &String| all.contains(',') || !all.to_uppercase().starts_with("PLAINTEXT://");
            let derived = given.advertised_listeners_on(&host).filter(needs_more);
            let derived = derived.filter(|_| self.port.is_none() && given.get("listeners").is_none());
            let listener = derived.unwrap_or_else(|| format!("PLAINTEXT://{host}:{port}"));
            given.set("listeners", listener, flag.map_or(Origin::Chosen, Origin::Flag));
        }
        Ok(())
    }

    /// The ports that the settings name, and one for the services that have none.
    fn ports(&self, config: &NodeConfig) -> anyhow::Result<Ports> {
        if self.no_console {
            return Ok(Ports::default());
        }
        let mut ports = Ports::of(&config.web)?;
        match config.web_callers() {
            Ok(_) => {}
            Err(why) if self.console_port.is_some() => {
                return Err(Usage(format!("--console-port: {why}")).into());
            }
            Err(why) => {
                tracing::warn!("console disabled: {why}");
                return Ok(ports);
            }
        }
        // Wherever clients are served: in a container its variables say so, and no flag.
        let served = config.web_callers().ok().filter(|_| config.web.is_insecure);
        let host = served.map_or(HOST, |listener| &listener.endpoint.host);
        let host = if host.is_empty() { "0.0.0.0" } else { host }.to_owned();
        let is_taken = DevArgs::needs_console_port(config);
        if is_taken && self.console_port.is_none() {
            tracing::warn!(
                "the node listens on port {}, so the console uses a free port instead; see --console-port \
                 and --metrics-port",
                super::web::PORT
            );
        }
        let takes_any = self.port == Some(0) || is_taken;
        let port = self.console_port.or(takes_any.then_some(0));
        let address = web::Address {
            has_tls: false,
            host,
            port: 0,
        };
        ports
            .add_others(address, port, &config.web.masks)
            .context("--console-port")?;
        Ok(ports)
    }

    /// Whether the node itself is to listen where the console usually does. It binds later, and would find that taken.
    fn needs_console_port(config: &NodeConfig) -> bool {
        let probes = config
            .properties
            .get("http.listener")
            .and_then(|it| it.rsplit(':').next()?.trim().parse().ok());
        let mut ports = config.listeners.iter().map(|it| it.endpoint.port).chain(probes);
        ports.any(|port| port == super::web::PORT)
    }

    fn host(&self) -> &str {
        self.host.as_deref().unwrap_or(HOST)
    }

    fn bracketed_host(&self) -> String {
        match self.host() {
            host if host.contains(':') && !host.starts_with('[') => format!("[{host}]"),
            host => host.to_owned(),
        }
    }

    /// Why `--host` and `--port` cannot be served, in their terms.
    fn cannot_serve(&self, error: BindError) -> anyhow::Error {
        let (host, port) = (self.host(), self.port.unwrap_or(PORT));
        match error {
            BindError::InUse { holder, .. } => anyhow::anyhow!(
                "port {port} on {host} is in use by {holder}; stop it, or choose another port with --port \
                 (0 picks a free port)"
            ),
            BindError::Resolve { error, .. } => {
                anyhow::anyhow!("cannot resolve {host} ({error}); specify a local address with --host")
            }
            BindError::Forbidden { .. } => {
                anyhow::anyhow!(
                    "port {port} requires root, like all ports below 1024; choose another port with --port"
                )
            }
            BindError::Other { error, .. } => {
                anyhow::anyhow!(
                    "cannot listen on {host}:{port} ({error}); choose another address with --host and --port"
                )
            }
        }
    }

    /// The address that clients are told.
    fn address(config: &NodeConfig, broker: &Broker) -> Option<SocketAddr> {
        let is_told = |name: &str| config.advertised.iter().any(|told| told.name == name);
        let bound = broker.listeners().iter().find(|bound| is_told(&bound.name));
        bound.map(|bound| bound.address)
    }

    /// The same as one gives it to a tool on this machine.
    fn server(&self, config: &NodeConfig, broker: &Broker) -> Option<String> {
        let address = DevArgs::address(config, broker)?;
        let port = address.port();
        Some(match self.overrides("listeners") || self.host().contains(':') {
            _ if address.ip().is_unspecified() => format!("{HOST}:{port}"),
            true => address.to_string(),
            false => format!("{}:{port}", self.host()),
        })
    }

    fn greeting(&self, config: &NodeConfig, broker: &Broker, ports: &Ports, is_new: bool) -> String {
        let name = std::env::args().next().unwrap_or_else(|| "gracchus".to_owned());
        let server = self.server(config, broker).unwrap_or_default();
        let mut elsewhere = String::new();
        if let Some(address) = DevArgs::address(config, broker) {
            let port = address.port();
            let is_told_here = config.advertised.iter().all(|told| told.host == HOST);
            let is_known = |host: &str| host == self.host() || host == address.ip().to_string();
            if !is_told_here && config.advertised.iter().any(|told| !is_known(&told.host)) {
                elsewhere = format!("; advertised listeners: {}", joined(&config.advertised, ", "));
            }
            if address.ip().is_unspecified() && is_told_here {
                elsewhere = format!(
                    "; clients on other machines need --override advertised.listeners=PLAINTEXT://NAME:{port}"
                );
            }
        }
        let dirs = joined(config.log_dirs.iter().map(|dir| dir.display()), ", ");
        let metrics = config
            .properties
            .get("http.listener")
            .filter(|_| self.metrics_port.is_some());
        let metrics = metrics.map(|address| format!("metrics at http://{address}/metrics"));
        let web: String = ports
            .lines()
            .into_iter()
            .chain(metrics)
            .map(|line| line + "\n")
            .collect();
        let did = if is_new { "created and formatted" } else { "opened" };
        let flag = match server == format!("{HOST}:{PORT}") {
            true => String::new(),
            false => format!(" -b {server}"),
        };
        format!(
            "{did} {dirs}\nserving {server}{elsewhere}; Ctrl-C stops\n{web}\ntry in another terminal:\n  \
             {name} topic create orders --partitions 3{flag}\n  echo hello | {name} produce orders{flag}\n  \
             {name} consume orders --from-beginning{flag}\n"
        )
    }
}

/// A listener for clients that is secured in a way in which one called `PLAINTEXT` would not be.
fn secured_listener(given: &Given) -> Option<String> {
    let items = |key: &str| given.get(key).unwrap_or_default().split(',').map(str::trim);
    let protocol = |name: &str| {
        let mut map = items("listener.security.protocol.map").filter_map(|item| item.split_once(':'));
        let mapped = map.find(|(listener, _)| listener.trim().eq_ignore_ascii_case(name));
        SecurityProtocol::from_name(&mapped.map_or(name, |(_, it)| it.trim()).to_uppercase())
    };
    let is_of_clients =
        |name: &&str| !items("controller.listener.names").any(|it| it.eq_ignore_ascii_case(name));
    let names = items("listeners").filter_map(|item| Some(item.split_once("://")?.0));
    let mut secured = names
        .filter(is_of_clients)
        .filter(|name| protocol(name).is_some_and(|it| it != SecurityProtocol::Plaintext));
    let has_own_settings = |name: &str| {
        let prefix = format!("listener.name.{}.", name.to_lowercase());
        !name.eq_ignore_ascii_case("PLAINTEXT")
            && given.properties().keys().any(|key| key.starts_with(&prefix))
    };
    secured
        .find(|name| protocol(name) != protocol("PLAINTEXT") || has_own_settings(name))
        .map(str::to_owned)
}

/// Tells clients a name for listeners that take every address: one by which they find a broker on their own machine, also
/// out of the container that it runs in.
fn add_advertised(given: &mut Given) {
    let (None, Some(listeners), Some(origin)) = (
        given.get("advertised.listeners"),
        given.get("listeners"),
        given.origin("listeners"),
    ) else {
        return;
    };
    let reachable = |listener: &str| {
        let found = listener.trim().split_once("://").and_then(|(name, address)| {
            let (host, port) = address.rsplit_once(':')?;
            let is_every = matches!(host, "" | "0.0.0.0" | "[::]");
            is_every.then(|| format!("{name}://{HOST}:{port}"))
        });
        found.unwrap_or_else(|| listener.to_owned())
    };
    let told: Vec<_> = listeners.split(',').map(reachable).collect();
    let (told, origin) = (told.join(","), origin.clone());
    given.set("advertised.listeners", told, origin);
}

/// Gives the controller a listener of its own, which nobody else needs to find, where the listeners have none.
fn add_controller(given: &mut Given) {
    let (Some(listeners), Some(name), Some(origin)) = (
        given.get("listeners"),
        given.get("controller.listener.names"),
        given.origin("listeners"),
    ) else {
        return;
    };
    let has_name = |listener: &str| {
        let own = listener.trim().split("://").next();
        own.is_some_and(|own| own.eq_ignore_ascii_case(name))
    };
    if !listeners.split(',').any(has_name) {
        let (both, origin) = (format!("{listeners},{name}://localhost:0"), origin.clone());
        given.set("listeners", both, origin);
    }
}

/// Formats the folders that are not formatted yet; whether the node is new. What belongs to somebody else is left alone.
fn format_if_empty(config: &NodeConfig, given: &Given) -> anyhow::Result<bool> {
    let is_formatted = |folder: &&PathBuf| folder.join("meta.properties").exists();
    let mut folders: Vec<&PathBuf> = config.log_dirs.iter().collect();
    if !folders.contains(&&config.metadata_log_dir) {
        folders.push(&config.metadata_log_dir);
    }
    let (formatted, new): (Vec<_>, Vec<_>) = folders.into_iter().partition(is_formatted);
    let metadata_dir = config.metadata_log_dir.display();
    if let Some(other) = formatted
        .first()
        .filter(|_| new.contains(&&config.metadata_log_dir))
    {
        anyhow::bail!(
            "{} belongs to an existing node, but the metadata log directory {metadata_dir} is empty; list \
             the directories of one node with the metadata log directory first, or choose an empty \
             directory with --data-dir",
            other.display()
        );
    }
    new.iter().try_for_each(|folder| check_empty(folder))?;
    if new.is_empty() {
        return Ok(false);
    }
    let cluster_id = match identity(&config.metadata_log_dir) {
        Some(own) => own.cluster_id,
        None => given.cluster_id().map_or(new_id()?.to_string(), str::to_owned),
    };
    let options = FormatOptions {
        if_formatted: IfFormatted::Skip,
        // A folder that joins others: its node has its quorum already.
        initial_controllers: match formatted.is_empty() {
            true => InitialControllers::Standalone,
            false => InitialControllers::Configured,
        },
        scram: given.scram_credentials()?,
        ..FormatOptions::standalone(cluster_id)
    };
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    format(&disk, config, &options, now_ms())?;
    Ok(formatted.is_empty())
}

fn check_empty(folder: &Path) -> anyhow::Result<()> {
    let shown = folder.display();
    let held = match std::fs::read_dir(folder) {
        Ok(held) => held,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => anyhow::bail!("cannot use {shown}: {error}; choose another directory with --data-dir"),
    };
    for entry in held {
        let name = entry
            .with_context(|| format!("cannot read directory {shown}"))?
            .file_name();
        if !LEFT_BY_FORMAT.iter().any(|left| name == *left) {
            anyhow::bail!(
                "{shown} is not empty and is not a log directory (no meta.properties); choose another \
                 directory with --data-dir"
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: DevArgs,
    }

    fn node(line: &[&str], variables: &[(&str, &str)]) -> Result<NodeConfig, String> {
        let args = Line::parse_from([&["dev"], line].concat()).args;
        let owned = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        let node = args.node(variables.iter().map(owned));
        node.map(|(config, _)| config).map_err(|error| error.to_string())
    }

    fn format_if_empty(config: &NodeConfig) -> anyhow::Result<bool> {
        super::format_if_empty(config, &Given::default())
    }

    /// What is bound, and what clients are told.
    fn addresses(line: &[&str], variables: &[(&str, &str)]) -> (String, String) {
        let node = node(line, variables).unwrap();
        let bound: Vec<_> = node.listeners.iter().map(|it| it.endpoint.to_string()).collect();
        let advertised: Vec<_> = node.advertised.iter().map(ToString::to_string).collect();
        (bound.join(","), advertised.join(","))
    }

    #[test]
    fn the_console_leaves_its_usual_port_to_the_node() {
        for (line, yields) in [
            (&["--override", "http.listener=:8080"][..], true),
            (&["--port", "8080"], true),
            (&["--override", "http.listener=localhost:18080"], false),
        ] {
            assert_eq!(
                DevArgs::needs_console_port(&node(line, &[]).unwrap()),
                yields,
                "{line:?}"
            );
        }
    }

    #[test]
    fn an_empty_folder_is_formatted_and_a_formatted_one_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        let data_dir = folder.path().join("data");
        let config = node(&["--data-dir", data_dir.to_str().unwrap()], &[]).unwrap();
        assert!(format_if_empty(&config).unwrap());
        let meta = std::fs::read_to_string(data_dir.join("meta.properties")).unwrap();
        assert!(meta.contains("node.id=1"), "{meta}");
        assert!(!format_if_empty(&config).unwrap());
        // A format that was cut short is done again.
        std::fs::remove_file(data_dir.join("meta.properties")).unwrap();
        assert!(format_if_empty(&config).unwrap());
        // What belongs to somebody else is left alone.
        std::fs::rename(data_dir.join("meta.properties"), data_dir.join("notes.txt")).unwrap();
        let refused = format_if_empty(&config).unwrap_err().to_string();
        assert!(refused.contains("--data-dir"), "{refused}");
        assert!(!data_dir.join("meta.properties").exists());
    }

    #[test]
    fn every_address_is_served_and_one_told_that_clients_reach() {
        let told = |host: &str| addresses(&["--host", host, "-p", "7"], &[]);
        let expected = |bound: &str, told: &str| {
            let controller = "CONTROLLER://localhost:0";
            (
                format!("PLAINTEXT://{bound}:7,{controller}"),
                format!("PLAINTEXT://{told}:7"),
            )
        };
        assert_eq!(told("0.0.0.0"), expected("0.0.0.0", "localhost"));
        assert_eq!(told("::"), expected("[::]", "localhost"));
        assert_eq!(told(""), expected("", "localhost"));
        assert_eq!(told("::1"), expected("[::1]", "[::1]"));
        assert_eq!(told("127.0.0.1"), expected("127.0.0.1", "127.0.0.1"));
    }

    #[test]
    fn the_variables_of_a_container_of_a_cluster_make_one_node() {
        let variables = [
            ("KAFKA_NODE_ID", "2"),
            ("KAFKA_PROCESS_ROLES", "broker"),
            ("KAFKA_LISTENERS", "PLAINTEXT://0.0.0.0:7"),
            ("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://kafka:7"),
            ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@a:1,2@b:1,3@c:1"),
            ("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "3"),
            ("KAFKA_DEFAULT_REPLICATION_FACTOR", "3"),
            ("KAFKA_MIN_INSYNC_REPLICAS", "2"),
            ("KAFKA_LOG_DIRS", "/a,/b"),
        ];
        let one = node(&[], &variables).unwrap();
        assert_eq!(one.node_id.0, 2);
        assert_eq!(one.log_dirs, [PathBuf::from("/a"), PathBuf::from("/b")]);
        let copies = (
            one.groups.offsets_topic_replication_factor,
            one.topics.default_replication_factor,
        );
        assert_eq!(copies, (1, 1));
        assert_eq!(one.properties["min.insync.replicas"], "1");
        let (bound, told) = addresses(&[], &variables);
        assert_eq!(bound, "PLAINTEXT://0.0.0.0:7,CONTROLLER://localhost:0");
        assert_eq!(told, "PLAINTEXT://kafka:7");
        // Flags come before variables.
        let flags = node(&["-d", "c", "-p", "8"], &variables).unwrap();
        assert_eq!(
            (flags.log_dirs[0].to_str(), flags.listeners[0].endpoint.port),
            (Some("c"), 8)
        );
    }

    #[test]
    fn what_cannot_be_combined_is_refused_with_what_to_do() {
        let refused = [
            (
                &["-d", "x", "--override", "log.dirs=y"][..],
                "cannot be used with --override",
            ),
            (
                &["-d", "x", "--override", "log.dir=y"],
                "cannot be used with --override",
            ),
            (
                &["-p", "1", "--override", "listeners=PLAINTEXT://:2"],
                "cannot be used with --override",
            ),
            (
                &["--host", "h", "--override", "listeners=PLAINTEXT://:2"],
                "cannot be used with --override",
            ),
            (&["-d", "a,b"], "comma"),
            (&["--host", "a b"], "--host: listeners"),
            (
                &["--override", "num.io.threads=many"],
                "--override: num.io.threads",
            ),
            (
                &["--override", "process.roles=broker"],
                "--override: process.roles",
            ),
        ];
        for (line, words) in refused {
            let error = node(line, &[]).unwrap_err();
            assert!(error.contains(words), "{line:?}: {error}");
        }
        let variable = node(&[], &[("KAFKA_NUM_IO_THREADS", "many")]).unwrap_err();
        assert!(
            variable.starts_with("KAFKA_NUM_IO_THREADS: num.io.threads=\"many\""),
            "{variable}"
        );
    }

    #[test]
    fn a_folder_is_served_as_the_node_that_it_belongs_to() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).display().to_string();
        let data_dir = path("data");
        let first = node(&["-d", &data_dir, "--override", "node.id=5"], &[]).unwrap();
        assert!(format_if_empty(&first).unwrap());
        assert_eq!(node(&["-d", &data_dir], &[]).unwrap().node_id.0, 5);
        // A further folder joins the node; one in front of its metadata does not.
        let dirs = |first: &str, second: &str| {
            let dirs = format!("log.dirs={first},{second}");
            node(&["--override", &dirs], &[]).unwrap()
        };
        assert!(!format_if_empty(&dirs(&data_dir, &path("more"))).unwrap());
        let (more, data) = (identity(Path::new(&path("more"))), identity(Path::new(&data_dir)));
        assert_eq!(more.unwrap().cluster_id, data.unwrap().cluster_id);
        let refused = format_if_empty(&dirs(&path("other"), &data_dir)).unwrap_err();
        assert!(
            refused.to_string().contains("metadata log directory first"),
            "{refused}"
        );
        assert!(!Path::new(&path("other")).exists());
    }
}
