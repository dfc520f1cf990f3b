//! The flags with which a command reaches a cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use clap::Args;
use client::{Client, ClientConfig, SettingTarget, apply_settings};
use gracchus_terminal::failure;
use gracchus_terminal::output::Format;

use super::client_keys;
use crate::local_cluster::servers_here;
use crate::profile_store::Choice;
use crate::units;
pub use crate::units::key_value;

/// How long a tool tries to connect.
pub const PATIENCE: Duration = Duration::from_secs(3);

/// How a tool reaches a cluster.
#[derive(Clone, Debug, Default, Args)]
pub struct Connect {
    // First: it looks at the other flags, which their fields then take out of the matches.
    #[command(flatten)]
    pub(crate) profile: Choice,
    /// Bootstrap brokers, as comma-separated host:port [default: localhost:9092, plus the other brokers of a
    /// running ./gracchus-cluster that uses this address]
    #[arg(short, long, value_name = "SERVERS", env = "GRACCHUS_BOOTSTRAP_SERVER",
          aliases = ["bootstrap-servers", "broker-list"])]
    pub bootstrap_server: Option<String>,
    /// Kafka client properties file with connection properties: security.protocol, ssl.*, sasl.*,
    /// bootstrap.servers
    #[arg(long, value_name = "FILE", env = "GRACCHUS_COMMAND_CONFIG",
          aliases = ["consumer.config", "producer.config"])]
    pub command_config: Option<PathBuf>,
    /// Kafka client property; repeatable
    #[arg(short = 'X', long = "command-property", value_name = "KEY=VALUE", value_parser = units::config,
          aliases = ["setting", "consumer-property", "producer-property"])]
    pub(crate) settings: Vec<(String, String)>,
    #[arg(skip)]
    pub(crate) read: OnceLock<Vec<(String, String)>>,
}

/// Where `gracchus dev` serves.
const DEFAULT_SERVER: &str = "localhost:9092";

impl Connect {
    /// The brokers that were named, and no others. Where none was: the usual address may be that of a node of the cluster
    /// that `cluster up` runs `here`, and killed to try it out.
    fn servers(&self, here: impl FnOnce() -> Option<String>) -> String {
        let has_default = |servers: &String| {
            servers
                .split(',')
                .any(|server| [DEFAULT_SERVER, "127.0.0.1:9092"].contains(&server))
        };
        let servers = self
            .bootstrap_server
            .clone()
            .or_else(|| here().filter(has_default));
        servers.unwrap_or_else(|| DEFAULT_SERVER.to_owned())
    }

    /// The file with the client's properties.
    pub(crate) fn file(&self) -> anyhow::Result<Option<PathBuf>> {
        Ok(self.profile.file()?.or_else(|| self.command_config.clone()))
    }

    /// The properties of the file and of `-X`.
    pub fn properties(&self) -> anyhow::Result<BTreeMap<String, String>> {
        Ok(self.in_file()?.into_iter().chain(self.settings.clone()).collect())
    }

    pub(crate) fn in_file(&self) -> anyhow::Result<Vec<(String, String)>> {
        // A pipe, as in `--command-config <(...)`, can be read only once.
        if let Some(read) = self.read.get() {
            return Ok(read.clone());
        }
        let read = self.read_file()?;
        self.profile.announce();
        Ok(self.read.get_or_init(|| read).clone())
    }

    fn read_file(&self) -> anyhow::Result<Vec<(String, String)>> {
        let Some(file) = &self.file()? else {
            return Ok(Vec::new());
        };
        let mut given = broker::config::Given::in_file(file)?;
        for (key, value) in &self.settings {
            given.remove_replaced_by(key, value);
        }
        Ok(client_keys::resolved(&given)?)
    }

    /// The client, and `target`, with the settings that were given.
    pub(crate) async fn client_with<'a>(
        &self,
        target: Option<&'a mut (dyn SettingTarget + 'a)>,
    ) -> anyhow::Result<Client> {
        let mut config = ClientConfig {
            client_id: "gracchus-cli".to_owned(),
            ..ClientConfig::default()
        };
        let in_file = self.in_file()?;
        client_keys::check(in_file.iter().map(|(key, _)| key));
        for (key, value) in in_file {
            if config.knows(&key) {
                config.apply(&key, &value)?;
            } else if target.as_ref().is_some_and(|target| target.knows(&key)) {
                // One file serves all commands: its `group.id` must not make a look at a topic move a group.
                eprintln!("warning: ignoring `{key}` in --command-config; set it with -X");
            }
        }
        let names_none = config.bootstrap_servers.is_empty() && config.bootstrap_controllers.is_empty();
        if let Some(file) = self.profile.file()? {
            anyhow::ensure!(
                !names_none,
                failure::Usage(format!("{} has no bootstrap.servers", file.display()))
            );
        } else if self.bootstrap_server.is_some() || names_none {
            config.set("bootstrap.servers", &self.servers(servers_here))?;
        }
        let settings = self
            .settings
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()));
        let unknown = match target {
            Some(target) => apply_settings(&mut [&mut config, target], settings)?,
            None => apply_settings(&mut [&mut config], settings)?,
        };
        for key in unknown
            .iter()
            .filter(|key| !schemas::RegistryConfig::default().knows(key))
        {
            eprintln!("warning: unknown client property `{key}`");
        }
        let client = Client::new(config).map_err(|error| failure::Usage(error.to_string()))?;
        client.connect(PATIENCE).await?;
        Ok(client)
    }

    pub async fn client(&self) -> anyhow::Result<Client> {
        self.client_with(None).await
    }
}

/// The flags of every command that queries a cluster.
#[derive(Debug, Args)]
pub struct ClusterArgs {
    #[command(flatten)]
    pub connect: Connect,
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    pub output: Format,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_needs_a_name() {
        assert_eq!(key_value("a=b=c"), Ok(("a".to_owned(), "b=c".to_owned())));
        assert!(key_value("=b").is_err());
        assert!(key_value("a").is_err());
    }

    #[test]
    fn a_cluster_in_this_folder_is_asked_only_where_no_server_is_named() {
        let here = "localhost:9092,localhost:9093";
        let servers = |named: Option<&str>| {
            let connect = Connect {
                bootstrap_server: named.map(str::to_owned),
                command_config: None,
                ..Connect::default()
            };
            connect.servers(|| Some(here.to_owned()))
        };
        assert_eq!(servers(None), here);
        assert_eq!(servers(Some(DEFAULT_SERVER)), DEFAULT_SERVER);
    }
}
