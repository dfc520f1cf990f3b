//! What scripts have in common: which servers they ask, and how they say what went wrong.

use broker::config::Given;
use clap::Args;
use client::{Client, ClientConfig, ClientError, SettingTarget, apply_settings};
use gracchus_commands::client_keys;
use gracchus_terminal::failure::{Exit, Usage};
use gracchus_terminal::runtime::with_runtime;

use super::java;
use super::options::Parsed;

/// The brokers or controllers to connect to.
#[derive(Debug, Args)]
pub(super) struct Servers {
    /// Bootstrap brokers, as a comma-separated list of host:port
    #[arg(short = 'b', long, global = true, conflicts_with = "bootstrap_controller")]
    bootstrap_server: Option<String>,
    /// Bootstrap controllers to use instead, as a comma-separated list of host:port
    #[arg(short = 'C', long, global = true)]
    bootstrap_controller: Option<String>,
    /// Client configuration file
    #[arg(short = 'c', long, visible_alias = "config", global = true)]
    command_config: Option<std::path::PathBuf>,
}

impl Servers {
    pub(super) fn asks_controllers(&self) -> bool {
        self.bootstrap_controller.is_some()
    }

    pub(super) fn command_config(&self) -> Option<&std::path::Path> {
        self.command_config.as_deref()
    }

    fn client(&self) -> anyhow::Result<Client> {
        let given = self.command_config.as_deref().map(Given::in_file).transpose()?;
        let settings = client_keys::resolved(&given.unwrap_or_default())?;
        let (brokers, controllers) = (&self.bootstrap_server, &self.bootstrap_controller);
        if brokers.is_none() && controllers.is_none() {
            let text = "one of the arguments --bootstrap-server --bootstrap-controller is required";
            return Err(Usage(text.to_owned()).into());
        }
        client_of(&settings, brokers.as_deref(), controllers.as_deref())
    }
}

/// Hands each setting to the first of the targets that knows it.
pub(super) fn apply(
    targets: &mut [&mut dyn SettingTarget],
    settings: &[(String, String)],
) -> anyhow::Result<()> {
    let pairs = settings.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    client_keys::check(&apply_settings(targets, pairs)?);
    Ok(())
}

/// What settings make of a client of some name, and of its producer or consumer.
pub(super) fn configured<T: SettingTarget>(
    client_id: &str,
    mut own: T,
    settings: &[(String, String)],
) -> anyhow::Result<(ClientConfig, T)> {
    let mut client = ClientConfig {
        client_id: client_id.to_owned(),
        ..ClientConfig::default()
    };
    apply(&mut [&mut own, &mut client], settings)?;
    Ok((client, own))
}

/// Servers that a flag names come before those of the settings.
fn client_of(
    settings: &[(String, String)],
    brokers: Option<&str>,
    controllers: Option<&str>,
) -> anyhow::Result<Client> {
    let mut config = ClientConfig::default();
    apply(&mut [&mut config], settings)?;
    if let Some(controllers) = controllers {
        config.bootstrap_servers.clear();
        config.set("bootstrap.controllers", controllers)?;
    }
    if let Some(brokers) = brokers {
        config.set("bootstrap.servers", brokers)?;
    }
    Ok(Client::new(config)?)
}

/// The client that the flags describe, of brokers that the caller has found among them.
pub(super) fn connect_to(parsed: &Parsed, brokers: Option<&str>) -> anyhow::Result<Client> {
    let settings = parsed.settings(&["admin.config", "command-config"], &[])?;
    client_of(&settings, brokers, parsed.get("bootstrap-controller"))
}

/// Asks the cluster that `--bootstrap-server` or `--bootstrap-controller` names.
pub(super) fn ask<T>(
    parsed: &Parsed,
    work: impl AsyncFnOnce(&Client) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    with_runtime(async {
        let client = connect_to(parsed, parsed.get("bootstrap-server"))?;
        work(&client).await
    })
}

/// Asks a cluster. What it refuses is said as Java says it, with exit code 1.
pub(super) fn run(
    servers: &Servers,
    work: impl AsyncFnOnce(&Client) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let client = servers.client()?;
    let outcome = with_runtime(work(&client));
    outcome.map_err(|error| match error.downcast_ref::<ClientError>() {
        Some(refusal) => {
            eprintln!("{}", java::exception_of(refusal));
            Exit(1).into()
        }
        None => error,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controllers_that_a_flag_names_are_asked_whatever_brokers_a_file_has() {
        let settings = [("bootstrap.servers".to_owned(), "broker:1".to_owned())];
        let client = client_of(&settings, None, Some("controller:2")).unwrap();
        assert!(client.config().bootstrap_servers.is_empty());
        assert_eq!(client.config().bootstrap_controllers, ["controller:2"]);
    }
}
