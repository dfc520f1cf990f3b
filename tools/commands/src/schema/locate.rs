//! Finds the schema registry of a cluster: the one that is configured, or else one that a broker serves.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::Args;
use client::{Broker, Client, SettingTarget as _};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use schemas::{Registry, RegistryConfig};
use views::{Services, reports};
use web::Address;

use crate::connect::Connect;

const TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const SASL_INHERIT: &str = "SASL_INHERIT";
/// What to do when there is no registry.
pub const NO_REGISTRY: &str = "no broker serves a schema registry to clients; set schema.registry.listener, or specify one with --registry URL";

#[derive(Clone, Debug, Args)]
pub struct RegistryArgs {
    /// Schema registry URL [default: schema.registry.url, else the one that the cluster serves]
    #[arg(long, value_name = "URL", aliases = ["schema-registry", "schema-registry-url"])]
    registry: Option<String>,
}

/// How to reach a registry. It sends nothing until one is needed.
pub struct Locator {
    config: RegistryConfig,
    /// Those of the Kafka client.
    properties: BTreeMap<String, String>,
}

impl RegistryArgs {
    pub fn locator(&self, connect: &Connect) -> anyhow::Result<Locator> {
        let properties = connect.properties()?;
        let mut config = RegistryConfig::default()
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(TIMEOUT);
        config.retries_wait = Duration::from_millis(200);
        for (key, value) in &properties {
            if config.knows(key) {
                config.set(key, value)?;
            }
        }
        config.url = self.registry.clone().unwrap_or(config.url);
        if config.basic_auth_credentials_source == SASL_INHERIT {
            config.basic_auth_credentials_source.clear();
            config.basic_auth_user_info = user_info(&properties);
        }
        Ok(Locator { config, properties })
    }

    /// The registry. The cluster is not contacted if there is a URL.
    pub(super) async fn open(&self, connect: &Connect) -> anyhow::Result<Registry> {
        let locator = self.locator(connect)?;
        match locator.is_configured() {
            true => Ok(Registry::new(locator.config)?),
            false => locator.require(&connect.client().await?).await,
        }
    }
}

/// The user and the password of SCRAM or PLAIN.
pub fn sasl_login(properties: &BTreeMap<String, String>) -> Option<(String, String)> {
    let jaas = properties
        .get("sasl.jaas.config")
        .and_then(|text| security::jaas::Entry::parse(text).ok());
    let option = |name: &str| {
        let own = properties.get(&format!("sasl.{name}")).map(|it| it.trim());
        jaas.as_ref()
            .and_then(|it| it.option(name))
            .or(own)
            .map(str::to_owned)
    };
    option("username").zip(option("password"))
}

fn user_info(properties: &BTreeMap<String, String>) -> String {
    sasl_login(properties)
        .map(|(user, password)| format!("{user}:{password}"))
        .unwrap_or_default()
}

impl Locator {
    fn is_configured(&self) -> bool {
        !self.config.url.is_empty()
    }

    pub async fn require(&self, client: &Client) -> anyhow::Result<Registry> {
        self.find(client).await?.context(NO_REGISTRY)
    }

    /// `None` if none is configured and no broker serves one.
    pub async fn find(&self, client: &Client) -> anyhow::Result<Option<Registry>> {
        if self.is_configured() {
            return Ok(Some(Registry::new(self.config.clone())?));
        }
        let cluster = client.describe_cluster().await?;
        let online = cluster.nodes.iter().filter(|node| !node.is_fenced);
        let mut addresses = FuturesUnordered::from_iter(online.map(|node| served_by(client, &node.broker)));
        let mut failure = None;
        while let Some(address) = addresses.next().await {
            let Some(address) = address.transpose() else {
                continue;
            };
            match async { self.connect(&address?, &cluster.id).await }.await {
                Ok(registry) => return Ok(Some(registry)),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(None), |error| {
            Err(error
                .context("cannot reach the cluster's schema registry (--registry specifies another URL)"))
        })
    }

    /// A node's registry accepts the cluster's credentials and has its certificate.
    async fn connect(&self, address: &Address, cluster_id: &str) -> anyhow::Result<Registry> {
        let mut config = self.config.clone().url(address.to_string());
        let has_credentials = !config.basic_auth_user_info.is_empty() || !config.bearer_auth_token.is_empty();
        if !has_credentials && (address.has_tls || address.is_loopback()) {
            config.basic_auth_user_info = user_info(&self.properties);
        }
        if config.ssl.is_empty() {
            config.ssl = self.properties.clone();
            config.ssl.retain(|key, _| key.starts_with("ssl."));
        }
        let registry = Registry::new(config)?;
        // Outside a container, the port may be another program's.
        ensure!(
            registry.cluster_id().await? == cluster_id,
            "{address} belongs to another cluster"
        );
        Ok(registry)
    }
}

async fn served_by(client: &Client, broker: &Broker) -> anyhow::Result<Option<Address>> {
    let services: Option<Services> = reports::of_broker(client, broker.id, reports::SERVICES).await?;
    let Some(bound) = services.and_then(|it| it.schema_registry) else {
        return Ok(None);
    };
    let bound: Address = bound.parse().map_err(anyhow::Error::msg)?;
    // Credentials go only to the broker's own host.
    let advertised = Address {
        host: broker.host.clone(),
        ..bound.clone()
    };
    ensure!(
        advertised.is_loopback() || !bound.is_loopback(),
        "broker {} serves it only on its loopback address, {bound}",
        broker.id
    );
    Ok(Some(if bound.is_loopback() { bound } else { advertised }))
}
