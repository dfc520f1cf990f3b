//! What the file of a node that makes itself has to say. What somebody has said already stays, but for the host.

use std::path::Path;

use broker::config::{Changes, Given};
use gracchus_terminal::failure::Usage;

use super::SetupArgs;
use super::joined::{Joined, is_loopback, names_and_ports};
use crate::node_config::COPIES;

const PORT: u16 = 9092;
/// Further listeners are so far apart: the controller's first, then those for brokers.
const APART: usize = 100;

const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";
const VOTERS: &str = "controller.quorum.voters";
const CONTROLLER_NAMES: &str = "controller.listener.names";
const PROTOCOLS: &str = "listener.security.protocol.map";

/// Beside the numbers of copies, what a client must find the same at every broker.
const SHARED: [&str; 7] = [
    "authorizer.class.name",
    "allow.everyone.if.no.acl.found",
    "super.users",
    "auto.create.topics.enable",
    "num.partitions",
    "group.initial.rebalance.delay.ms",
    "log.durability",
];

/// Changes to what is given.
struct Filling<'a> {
    args: &'a SetupArgs,
    given: &'a Given,
    changes: Changes,
}

/// `own_id` is that of a node that is formatted; `joined` is the cluster of one that is not, and joins.
pub(super) fn changes(
    args: &SetupArgs,
    given: &Given,
    folder: &Path,
    own_id: Option<i32>,
    joined: Option<&Joined>,
) -> Result<Changes, Usage> {
    let mut filling = Filling {
        args,
        given,
        changes: Changes::new(),
    };
    let knows_others = given.get(BOOTSTRAP_SERVERS).or(given.get(VOTERS)).is_some();
    match (own_id, &args.join, knows_others) {
        (Some(_), Some(_), false) => {
            let text = "this node already has its own cluster and cannot join another; specify an empty \
                 directory with --data-dir, or omit --join";
            return Err(Usage(text.to_owned()));
        }
        (None, None, true) => {
            let text = "this node is not formatted, but its configuration lists controllers; add --join \
                 with a broker of that cluster, or run `gracchus storage format`";
            return Err(Usage(text.to_owned()));
        }
        _ => {}
    }
    filling.id(own_id, joined)?;
    filling.folder(folder)?;
    match joined {
        Some(joined) => filling.beside(joined)?,
        None if given.get("process.roles").is_none() => filling.alone(),
        None => {}
    }
    filling.check_what_is_there()?;
    Ok(filling.changes)
}

impl Filling<'_> {
    fn fill(&mut self, key: &str, value: &str) {
        if self.given.get(key).is_none() {
            self.changes.insert(key.to_owned(), Some(value.to_owned()));
        }
    }

    fn id(&mut self, own_id: Option<i32>, joined: Option<&Joined>) -> Result<(), Usage> {
        let said = self.given.get("node.id").or(self.given.get("broker.id"));
        let had = said.and_then(|id| id.trim().parse::<i32>().ok()).or(own_id);
        if let Some((had, asked)) = had.zip(self.args.node_id).filter(|(had, asked)| had != asked) {
            return Err(Usage(format!(
                "--node-id {asked} does not match this node's id {had}"
            )));
        }
        let last = joined.and_then(|it| it.known_ids.last().copied());
        let id = had
            .or(self.args.node_id)
            .unwrap_or(last.unwrap_or(0).saturating_add(1));
        if joined.is_some_and(|it| it.serving_ids.contains(&id)) {
            return Err(Usage(format!(
                "broker {id} is already active in the cluster; stop it first to replace it, or choose \
                 another id"
            )));
        }
        if said.is_none() {
            self.fill("node.id", &id.to_string());
        }
        Ok(())
    }

    fn folder(&mut self, folder: &Path) -> Result<(), Usage> {
        let folder = folder.display().to_string();
        if self.given.get("log.dirs").or(self.given.get("log.dir")).is_some() {
            return Ok(());
        }
        if folder.contains(',') {
            return Err(Usage(format!(
                "invalid directory {folder}: a path in log.dirs cannot contain a comma; choose another with \
                 --data-dir"
            )));
        }
        self.fill("log.dirs", &folder);
        Ok(())
    }

    /// The first node of a cluster.
    fn alone(&mut self) {
        let args = self.args;
        self.fill("process.roles", "broker,controller");
        self.fill(CONTROLLER_NAMES, "CONTROLLER");
        if self.given.get("listeners").is_none() {
            self.listen(
                args.host.as_deref().unwrap_or("localhost"),
                &["PLAINTEXT"],
                Some("CONTROLLER"),
            );
        }
        for key in COPIES {
            self.fill(key, "1");
        }
    }

    /// One more node of a cluster.
    fn beside(&mut self, joined: &Joined) -> Result<(), Usage> {
        let votes = self.args.voter;
        // For one that is to vote they do not stay fixed.
        match joined.fixed_voters.as_ref().filter(|_| !votes) {
            Some(voters) => self.fill(VOTERS, voters),
            None => self.fill(BOOTSTRAP_SERVERS, &joined.controllers.join(",")),
        }
        self.fill(
            "process.roles",
            if votes { "broker,controller" } else { "broker" },
        );
        if votes {
            self.fill("controller.quorum.auto.join.enable", "true");
        }
        let names = joined.setting(CONTROLLER_NAMES).unwrap_or("CONTROLLER");
        let controller = names.split(',').next().unwrap_or(names).trim();
        self.fill(CONTROLLER_NAMES, controller);
        for key in COPIES.into_iter().chain(SHARED) {
            if let Some(value) = joined.in_file(key) {
                self.fill(key, value);
            }
        }
        match self.given.get("listeners") {
            Some(_) => Ok(()),
            None => self.listen_like(joined, controller),
        }
    }

    /// Nodes find each other by the names of their listeners.
    fn listen_like(&mut self, joined: &Joined, controller: &str) -> Result<(), Usage> {
        let names = joined.listeners().into_iter().map(|(name, _)| name);
        let names: Vec<&str> = names.filter(|name| !joined.is_of_controllers(name)).collect();
        let all = || names.iter().copied().chain([controller]);
        let protocols = joined.setting(PROTOCOLS).unwrap_or_default().split(',');
        let is_secured = protocols
            .filter_map(|item| item.split_once(':'))
            .any(|(name, protocol)| {
                all().any(|own| own.eq_ignore_ascii_case(name.trim()))
                    && !protocol.trim().eq_ignore_ascii_case("PLAINTEXT")
            });
        if is_secured && self.args.secrets().is_none() {
            let text = "the cluster is secured, so this node needs credentials; pass --secrets with a copy \
                 of the directory created by `storage format --secure`, or a configuration file with this \
                 node's listeners and ssl.* and sasl.* keys";
            return Err(Usage(text.to_owned()));
        }
        // Securing changes this before the format.
        let plain: Vec<String> = all().map(|name| format!("{name}:PLAINTEXT")).collect();
        self.fill(PROTOCOLS, &plain.join(","));
        let between_brokers = joined.setting("inter.broker.listener.name");
        if let Some(name) =
            between_brokers.filter(|_| self.given.get("security.inter.broker.protocol").is_none())
        {
            self.fill("inter.broker.listener.name", name);
        }
        self.listen(&joined.own_host, &names, self.args.voter.then_some(controller));
        Ok(())
    }

    fn listen(&mut self, host: &str, names: &[&str], controller: Option<&str>) {
        let first = usize::from(self.args.port.unwrap_or(PORT));
        let steps = [0].into_iter().chain(2..);
        let all = names
            .iter()
            .copied()
            .zip(steps)
            .chain(controller.map(|name| (name, 1)));
        let all: Vec<String> = all
            .map(|(name, step)| format!("{name}://:{}", first + step * APART))
            .collect();
        self.fill("listeners", &at(bound(host), &all.join(",")));
        self.fill("advertised.listeners", &at(host, &all.join(",")));
    }

    /// Flags beside settings that are there: the host changes them, others must agree with them.
    fn check_what_is_there(&mut self) -> Result<(), Usage> {
        let (args, given) = (self.args, self.given);
        if args.voter
            && given
                .get("process.roles")
                .is_some_and(|it| !it.contains("controller"))
        {
            let text = "--voter: this node's process.roles does not include controller; see \
                 docs/operations/quorum.md to make it a voter";
            return Err(Usage(text.to_owned()));
        }
        let Some(listeners) = given.get("listeners") else {
            return Ok(());
        };
        let has = |port: &u16| {
            names_and_ports(listeners)
                .iter()
                .any(|(_, it)| *it == port.to_string())
        };
        if let Some(port) = args.port.filter(|port| !has(port)) {
            return Err(Usage(format!(
                "--port {port} conflicts with listeners={listeners}; change listeners, or omit --port"
            )));
        }
        let told = given.get("advertised.listeners").unwrap_or(listeners);
        if let Some(host) = args
            .host
            .as_deref()
            .filter(|host| !told.contains(&format!("://{}:", bracketed(host))))
        {
            self.changes
                .insert("listeners".to_owned(), Some(at(bound(host), listeners)));
            self.changes
                .insert("advertised.listeners".to_owned(), Some(at(host, told)));
        }
        Ok(())
    }
}

/// What is bound for others to reach a host: every address, for a machine may know its own name as one of loopback.
fn bound(host: &str) -> &str {
    if is_loopback(host) { host } else { "" }
}

fn bracketed(host: &str) -> String {
    match host.contains(':') && !host.starts_with('[') {
        true => format!("[{host}]"),
        false => host.to_owned(),
    }
}

/// The same listeners at another host.
fn at(host: &str, listeners: &str) -> String {
    let (host, all) = (bracketed(host), names_and_ports(listeners));
    let all: Vec<String> = all
        .iter()
        .map(|(name, port)| format!("{name}://{host}:{port}"))
        .collect();
    all.join(",")
}

#[cfg(test)]
mod tests;
