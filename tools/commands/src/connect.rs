//! The flags with which a command reaches a cluster.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use client::{Client, ClientConfig, SettingTarget, apply_settings};
use gracchus_terminal::failure;
use gracchus_terminal::output::Format;

use super::client_keys;
use crate::local_cluster::servers_here;

/// How long a tool tries to connect.
pub const PATIENCE: Duration = Duration::from_secs(3);

/// How a tool reaches a cluster.
#[derive(Clone, Debug, Args)]
pub struct Connect {
    /// Bootstrap brokers, as comma-separated host:port [default: localhost:9092, plus the other brokers of a
    /// running ./gracchus-cluster that uses this address]
    #[arg(short, long, value_name = "SERVERS", env = "GRACCHUS_BOOTSTRAP_SERVER")]
    pub bootstrap_server: Option<String>,
    /// Kafka client properties file with connection properties: security.protocol, ssl.*, sasl.*,
    /// bootstrap.servers
    #[arg(long, value_name = "FILE", env = "GRACCHUS_COMMAND_CONFIG")]
    pub command_config: Option<PathBuf>,
    /// Kafka client property; repeatable
    #[arg(short = 'X', long = "command-property", alias = "setting", value_name = "KEY=VALUE",
          value_parser = key_value)]
    pub(crate) settings: Vec<(String, String)>,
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

    pub(crate) fn in_file(&self) -> anyhow::Result<Vec<(String, String)>> {
        let Some(file) = &self.command_config else {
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
        if self.bootstrap_server.is_some() || names_none {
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
        for key in unknown {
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

/// Splits `key=value`.
pub fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE".to_owned()),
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
                settings: Vec::new(),
            };
            connect.servers(|| Some(here.to_owned()))
        };
        assert_eq!(servers(None), here);
        assert_eq!(servers(Some(DEFAULT_SERVER)), DEFAULT_SERVER);
    }
}
