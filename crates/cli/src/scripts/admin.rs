//! What the scripts with subcommands have in common: which servers they ask, and how they say what went wrong.

use clap::Args;
use client::{Client, ClientConfig, ClientError, apply_settings};

use super::java;
use crate::args::with_runtime;
use crate::failure::{Exit, Usage};

/// Brokers or controllers to ask.
#[derive(Debug, Args)]
pub(super) struct Servers {
    /// Brokers to ask first, as host:port, separated by commas
    #[arg(short = 'b', long, global = true, conflicts_with = "bootstrap_controller")]
    bootstrap_server: Option<String>,
    /// Controllers to ask instead, as host:port, separated by commas
    #[arg(short = 'C', long, global = true)]
    bootstrap_controller: Option<String>,
    /// A file with settings of the client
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
        let mut config = ClientConfig::default();
        if let Some(file) = &self.command_config {
            let given = broker::config::Given::in_file(file)?;
            let pairs = given.properties().into_iter().collect::<Vec<_>>();
            let pairs = pairs.iter().map(|(key, value)| (key.as_str(), value.as_str()));
            apply_settings(&mut [&mut config], pairs)?;
        }
        match (&self.bootstrap_server, &self.bootstrap_controller) {
            (Some(servers), _) => config.set("bootstrap.servers", servers)?,
            (None, Some(controllers)) => config.set("bootstrap.controllers", controllers)?,
            (None, None) => {
                let text = "one of the arguments --bootstrap-server --bootstrap-controller is required";
                return Err(Usage(text.to_owned()).into());
            }
        }
        Ok(Client::new(config)?)
    }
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
