//! What a cluster tells a node that is to join it, and why the two could not reach each other. Asking changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, ToSocketAddrs as _, UdpSocket};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use client::{Client, ClientError, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource};
use model::Uuid;

use super::SetupArgs;
use crate::connect::Connect;

/// For how long the cluster is waited for: it may have been started at the same moment.
const PATIENCE: Duration = Duration::from_secs(30);

const OPEN_UP: &str = "restart that node with `gracchus server --data-dir DIR --host NAME`, where DIR is \
     its data directory (including one from `gracchus dev`) and NAME is reachable from other machines, or \
     change its listeners and advertised.listeners";

/// A cluster that runs.
#[derive(Debug, Default)]
pub(super) struct Joined {
    pub(super) cluster_id: String,
    /// Of brokers and controllers, also of those that are away, and those that partitions still name.
    pub(super) known_ids: BTreeSet<i32>,
    /// Of the brokers that serve.
    pub(super) serving_ids: BTreeSet<i32>,
    /// Where the voters listen, as `host:port`.
    pub(super) controllers: Vec<String>,
    /// `controller.quorum.voters`, where that says who votes.
    pub(super) fixed_voters: Option<String>,
    /// How this machine is reached from there.
    pub(super) own_host: String,
    /// The settings of one of its brokers.
    pub(super) settings: BTreeMap<String, ConfigEntry>,
}

impl Joined {
    pub(super) async fn ask(server: &str, args: &SetupArgs) -> anyhow::Result<Joined> {
        let client = connect(server, args).await?;
        let is_far = !is_loopback(host_of(server)) || args.host.as_deref().is_some_and(|it| !is_loopback(it));
        let cluster = client.describe_cluster().await?;
        let serving: Vec<_> = cluster
            .nodes
            .iter()
            .filter(|it| !it.is_fenced)
            .map(|it| &it.broker)
            .collect();
        let peer = *serving.first().context("the cluster has no active broker")?;
        // Before anything else is asked: it would be asked of this machine.
        if let Some(near) = serving.iter().find(|it| is_far && is_loopback(&it.host)) {
            let (id, address) = (near.id, near.address());
            anyhow::bail!(
                "broker {id} advertises the loopback address {address}, which other machines cannot reach; \
                 {OPEN_UP}"
            );
        }
        let mut joined = Joined {
            cluster_id: cluster.id.clone(),
            known_ids: cluster.nodes.iter().map(|it| it.broker.id).collect(),
            serving_ids: serving.iter().map(|it| it.id).collect(),
            own_host: match &args.host {
                Some(host) => host.clone(),
                None => way_to(&peer.address()).context("specify this machine's address with --host")?,
            },
            ..Joined::default()
        };
        let resource = [ConfigResource::Broker(peer.id)];
        for (_, entries) in client.describe_configs(&resource, ConfigDetail::Values).await? {
            let entries = entries
                .with_context(|| format!("cannot describe the configuration of broker {}", peer.id))?;
            joined
                .settings
                .extend(entries.into_iter().map(|it| (it.name.clone(), it)));
        }
        joined.learn_nodes(&client).await?;
        anyhow::ensure!(
            !joined
                .listeners()
                .iter()
                .any(|(name, port)| *port == "0" && joined.is_of_controllers(name)),
            "the controller of node {} uses a random port at each start, as with `gracchus dev`; {OPEN_UP}",
            peer.id
        );
        if let Some(near) = joined
            .controllers
            .iter()
            .find(|it| is_far && is_loopback(host_of(it)))
        {
            anyhow::bail!(
                "a controller advertises the loopback address {near}, which other machines cannot reach; \
                 {OPEN_UP}"
            );
        }
        Ok(joined)
    }

    async fn learn_nodes(&mut self, client: &Client) -> Result<(), ClientError> {
        let quorum = client.describe_quorum().await?;
        self.known_ids
            .extend(quorum.voters.iter().chain(&quorum.observers).map(|it| it.id));
        let metadata = client.refresh_all().await?;
        for partition in metadata.topics().flat_map(|topic| &topic.partitions) {
            self.known_ids.extend(&partition.replicas);
        }
        let has_ids = quorum.voters.iter().any(|it| it.directory_id != Uuid::default());
        let fixed = self.setting("controller.quorum.voters").filter(|_| !has_ids);
        self.fixed_voters = fixed.map(str::to_owned);
        let addresses: Vec<(&str, &str)> = match &self.fixed_voters {
            Some(voters) => voters.split(',').filter_map(|it| it.split_once('@')).collect(),
            None => {
                let endpoints = quorum.voters.iter().filter_map(|it| it.endpoints.first());
                endpoints.filter_map(|it| it.split_once("://")).collect()
            }
        };
        self.controllers = addresses.iter().map(|(_, it)| it.trim().to_owned()).collect();
        Ok(())
    }

    /// What holds for one of its brokers; `None` for what is empty.
    pub(super) fn setting(&self, key: &str) -> Option<&str> {
        self.settings
            .get(key)?
            .value
            .as_deref()
            .filter(|it| !it.is_empty())
    }

    /// The same where its file says it.
    pub(super) fn in_file(&self, key: &str) -> Option<&str> {
        let is_in_file = self.settings.get(key)?.source == ConfigSource::File;
        self.setting(key).filter(|_| is_in_file)
    }

    /// The names and ports of that broker's listeners.
    pub(super) fn listeners(&self) -> Vec<(&str, &str)> {
        names_and_ports(self.setting("listeners").unwrap_or_default())
    }

    pub(super) fn is_of_controllers(&self, listener: &str) -> bool {
        let mut names = self
            .setting("controller.listener.names")
            .unwrap_or_default()
            .split(',');
        names.any(|name| name.trim().eq_ignore_ascii_case(listener))
    }
}

/// Makes room for a voter in a quorum that `controller.quorum.voters` names.
pub(super) async fn let_voters_change(server: &str, args: &SetupArgs) -> anyhow::Result<()> {
    let client = connect(server, args).await?;
    let changed = crate::quorum::let_change(&client).await;
    changed.context("--voter: cannot convert the static quorum (controller.quorum.voters) to a dynamic one")
}

async fn connect(server: &str, args: &SetupArgs) -> anyhow::Result<Client> {
    let connect = Connect {
        bootstrap_server: Some(server.to_owned()),
        command_config: args.command_config.clone(),
        ..Connect::default()
    };
    let began = Instant::now();
    loop {
        let error = match connect.client().await {
            Ok(client) => return Ok(client),
            Err(error) => error,
        };
        if !matches!(
            error.downcast_ref::<ClientError>(),
            Some(ClientError::Unreachable(_))
        ) {
            return Err(error);
        }
        anyhow::ensure!(
            began.elapsed() < PATIENCE,
            "{error}\n  if the node listens only on localhost, other machines cannot reach it: {OPEN_UP}"
        );
        tracing::warn!("{error}; retrying");
    }
}

/// Of a list of `NAME://host:port`.
pub(super) fn names_and_ports(listeners: &str) -> Vec<(&str, &str)> {
    let items = listeners
        .split(',')
        .filter_map(|item| item.trim().split_once("://"));
    items
        .filter_map(|(name, address)| Some((name, address.rsplit_once(':')?.1)))
        .collect()
}

fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

pub(super) fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|it| it.is_loopback())
}

/// The address of this machine from which another is reached. Nothing is sent.
fn way_to(address: &str) -> anyhow::Result<String> {
    let resolved = address.to_socket_addrs().ok().and_then(|mut all| all.next());
    let peer = resolved.with_context(|| format!("cannot resolve {address}"))?;
    if peer.ip().is_loopback() {
        return Ok("localhost".to_owned());
    }
    let socket = UdpSocket::bind(if peer.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" })?;
    socket.connect(peer)?;
    Ok(socket.local_addr()?.ip().to_string())
}
