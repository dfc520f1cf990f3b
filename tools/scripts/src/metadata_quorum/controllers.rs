//! `add-controller` and `remove-controller` of `kafka-metadata-quorum`: their flags and their sentences.

use std::path::Path;

use broker::config::Given;
use clap::Args;
use client::VoterEndpoint;
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output;
use model::{ErrorCode, Uuid};
use storage::MetaProperties;

use crate::admin::{self, Servers};
use crate::java;

const IS_IT_VALID: &str = "Is this a valid controller configuration file?";

#[derive(Debug, Args)]
pub(super) struct AddController {
    /// Print the change without applying it
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
pub(super) struct RemoveController {
    /// The id of the controller to remove
    #[arg(short = 'i', long, allow_negative_numbers = true)]
    controller_id: i32,
    /// The directory id of the controller to remove
    #[arg(short = 'd', long, allow_hyphen_values = true)]
    controller_directory_id: String,
    /// Also unregister the controller once it is removed
    #[arg(long)]
    unregister: bool,
    /// Print the change without applying it
    #[arg(long)]
    dry_run: bool,
}

/// The controller is the one whose configuration `--command-config` names.
pub(super) fn add(servers: &Servers, flags: &AddController) -> anyhow::Result<()> {
    let Some(file) = servers.command_config() else {
        let text = "You must supply the configuration file of the controller you are adding when using add-controller.";
        return Err(Usage(text.to_owned()).into());
    };
    let given = Given::in_file(file)?;
    let (id, directory_id, endpoints) = (id(&given)?, directory_id(&given)?, endpoints(&given)?);
    admin::run(servers, async |client| {
        if !flags.dry_run {
            client.add_raft_voter(id, directory_id, &endpoints).await?;
        }
        let did = if flags.dry_run {
            "DRY RUN of adding"
        } else {
            "Added"
        };
        let listed: Vec<String> = endpoints.iter().map(VoterEndpoint::to_string).collect();
        output::line(&format!(
            "{did} controller {id} with directory id {directory_id} and endpoints: {}",
            listed.join(", ")
        ))
    })
}

fn id(given: &Given) -> Result<i32, Usage> {
    let wrong = |what: &str| Usage(format!("{what} in configuration file. {IS_IT_VALID}"));
    let id = given.get("node.id").and_then(|id| id.trim().parse::<i32>().ok());
    let id = id.ok_or_else(|| wrong("node.id not found"))?;
    if id < 0 {
        return Err(wrong("node.id was negative"));
    }
    match given
        .get("process.roles")
        .is_some_and(|roles| roles.contains("controller"))
    {
        true => Ok(id),
        false => Err(wrong("process.roles did not contain 'controller'")),
    }
}

fn directory_id(given: &Given) -> Result<Uuid, Usage> {
    let first = || given.get("log.dirs")?.split(',').next();
    let Some(folder) = given.get("metadata.log.dir").or_else(first).map(str::trim) else {
        return Err(Usage(format!(
            "Neither metadata.log.dir nor log.dirs were found. {IS_IT_VALID}"
        )));
    };
    let content = std::fs::read(Path::new(folder).join("meta.properties")).ok();
    let read = content.and_then(|content| MetaProperties::parse(&content).ok());
    let read = read.ok_or_else(|| Usage(format!("Unable to read meta.properties from {folder}")))?;
    read.directory_id
        .ok_or_else(|| Usage(format!("No directory id found in {folder}")))
}

/// Those of `controller.listener.names`: as they are advertised, else as they are bound.
fn endpoints(given: &Given) -> Result<Vec<VoterEndpoint>, Usage> {
    let Some(names) = given.get("controller.listener.names") else {
        return Err(Usage(format!(
            "controller.listener.names was not found. {IS_IT_VALID}"
        )));
    };
    let lists = ["advertised.listeners", "listeners"]
        .into_iter()
        .filter_map(|key| given.get(key));
    let all: Vec<VoterEndpoint> = (lists.flat_map(|list| list.split(',')))
        .filter_map(|text| text.parse().ok())
        .collect();
    let named = |name: &str| -> Result<VoterEndpoint, Usage> {
        let name = name.trim().to_uppercase();
        let found = all.iter().find(|endpoint| endpoint.listener == name).cloned();
        let missing = || {
            Usage(format!(
                "Cannot find information about controller listener name: {name}"
            ))
        };
        let mut endpoint = found.ok_or_else(missing)?;
        if endpoint.host.is_empty() {
            "localhost".clone_into(&mut endpoint.host);
        }
        Ok(endpoint)
    };
    names.split(',').map(named).collect()
}

pub(super) fn remove(servers: &Servers, flags: &RemoveController) -> anyhow::Result<()> {
    let (id, text) = (flags.controller_id, &flags.controller_directory_id);
    if id < 0 {
        return Err(Usage(format!("Invalid negative --controller-id: {id}")).into());
    }
    let Ok(directory_id) = text.parse::<Uuid>() else {
        return Err(Usage(format!(
            "Failed to parse --controller-directory-id: {text} is not a UUID"
        ))
        .into());
    };
    let (removed, unregistered) = match flags.dry_run {
        true => ("DRY RUN of removing", "DRY RUN of unregistering"),
        false => ("Removed", "Unregistered"),
    };
    let failed = |what: &str, error: &client::ClientError| {
        anyhow::anyhow!(
            "Failed to {what} {id}: {}. To unregister the controller from the cluster, run `kafka-cluster.sh \
             unregister-controller --id {id}`.",
            java::exception_of(error)
        )
    };
    admin::run(servers, async |client| {
        if !flags.dry_run
            && let Err(error) = client.remove_raft_voter(id, directory_id).await
        {
            let is_no_voter = matches!(
                error.code(),
                Some(ErrorCode::VoterNotFound | ErrorCode::UnsupportedVersion)
            );
            return Err(match flags.unregister && is_no_voter {
                true => failed("remove KRaft voter", &error),
                false => error.into(),
            });
        }
        output::line(&format!(
            "{removed} KRaft controller {id} with directory id {directory_id}"
        ))?;
        if !flags.unregister {
            return Ok(());
        }
        if !flags.dry_run {
            let done = client.unregister_controller(id).await;
            done.map_err(|error| failed("unregister controller", &error))?;
        }
        output::line(&format!("{unregistered} KRaft controller {id}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_controller_is_added_with_the_addresses_that_it_advertises_else_with_those_it_binds() {
        let mut given = Given::default();
        given.add_overrides(
            [
                ("node.id", "4"),
                ("process.roles", "broker"),
                ("controller.listener.names", "one,TWO"),
                ("listeners", "PLAINTEXT://:1,ONE://:2,TWO://:3"),
                ("advertised.listeners", "ONE://[::1]:7"),
            ]
            .map(|(key, value)| (key.to_owned(), value.to_owned())),
        );
        let found: Vec<String> = endpoints(&given)
            .unwrap()
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(found, ["ONE://[::1]:7", "TWO://localhost:3"]);
        assert!(
            id(&given)
                .unwrap_err()
                .0
                .starts_with("process.roles did not contain")
        );
        assert!(
            directory_id(&given)
                .unwrap_err()
                .0
                .starts_with("Neither metadata.log.dir")
        );
    }
}
