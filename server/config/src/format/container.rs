//! How a node that starts from the environment is formatted. Nothing here writes to its directories.

use std::net::{ToSocketAddrs as _, UdpSocket};

use security::Secret;

use super::{FirstStartError, FormatError, FormatOptions, IfFormatted, InitialControllers, new_id, scram};
use crate::config::{Address, Given, NodeConfig};

/// That of the apache/kafka image: nodes without `CLUSTER_ID` must still agree.
const DEFAULT_CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";

impl Given {
    /// The format that the variables ask for; `None` if they forbid one. A node on ZooKeeper asks it for the cluster id.
    pub fn format_options(&self, config: &NodeConfig) -> Result<Option<FormatOptions>, FirstStartError> {
        if self.container.skips_format {
            return Ok(None);
        }
        Ok(Some(FormatOptions {
            if_formatted: IfFormatted::Skip,
            initial_controllers: self.initial_controllers(config),
            scram: self.scram_credentials()?,
            ..FormatOptions::standalone(self.first_cluster_id(config)?)
        }))
    }

    /// The SCRAM users of the variables, as `--add-scram` takes them.
    pub fn scram_credentials(&self) -> Result<Vec<Secret>, FormatError> {
        let users = self.container.scram_users.iter();
        users
            .map(|(mechanism, name, password)| scram::salted_argument(*mechanism, name, password))
            .collect()
    }

    fn first_cluster_id(&self, config: &NodeConfig) -> Result<String, FirstStartError> {
        let Some(ensemble) = &config.quorum.zookeeper else {
            return Ok(self.cluster_id().unwrap_or(DEFAULT_CLUSTER_ID).to_owned());
        };
        let random = new_id().map_err(FormatError::from)?.to_string();
        Ok(metadata_zookeeper::cluster_id(
            ensemble,
            self.cluster_id().unwrap_or(&random),
        )?)
    }

    /// Only a controller that names no other founds a quorum: two that did would be two clusters with one id.
    fn initial_controllers(&self, config: &NodeConfig) -> InitialControllers {
        let quorum = &config.quorum;
        match (
            &self.container.initial_controllers,
            quorum.bootstrap_servers.as_slice(),
        ) {
            _ if quorum.zookeeper.is_some() || !quorum.voters.is_empty() || !config.roles.is_controller() => {
                InitialControllers::Configured
            }
            (Some(list), _) => InitialControllers::Given(list.clone()),
            (None, []) => InitialControllers::Standalone,
            (None, [only]) if is_own_controller(config, only) => InitialControllers::Standalone,
            (None, _) => InitialControllers::None,
        }
    }
}

fn is_own_controller(config: &NodeConfig, address: &Address) -> bool {
    let resolve = |host: &str| Vec::from_iter((host, 0).to_socket_addrs().into_iter().flatten());
    let named = resolve(&address.host);
    let endpoints = config.listeners.iter().map(|it| &it.endpoint);
    let mut own =
        endpoints.filter(|it| it.port == address.port && config.controller_listeners.contains(&it.name));
    own.any(|endpoint| match endpoint.takes_every_address() {
        // Only an address of this machine can be bound.
        true => {
            !named.is_empty()
                && named
                    .iter()
                    .all(|it| it.ip().is_loopback() || UdpSocket::bind(it).is_ok())
        }
        false => resolve(&endpoint.host).iter().any(|it| named.contains(it)),
    })
}
