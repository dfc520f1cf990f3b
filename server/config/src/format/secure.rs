//! `storage format --secure`: TLS, SCRAM, an authorizer and an administrator in one step (`docs/design/security.md`).
//!
//! The first controller of a cluster makes a folder of secrets; every other node is formatted with a copy of it. Nothing is
//! written before the format is known to be possible, and a format that was cut short can be repeated.

use std::collections::BTreeSet;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use security::Secret;
use storage::{Disk, MetaProperties};

use super::secrets::{self, NewSecrets, Shared, failed};
use super::{
    FormatError, FormatOptions, InitialControllers, Plan, Quorum, new_id, secure_settings, unformatted,
};
use crate::config::{Changes, Given, NodeConfig, Origin};

/// The user who may do everything.
pub const ADMIN: &str = "admin";

/// What `--secure` is told.
#[derive(Clone, Debug)]
pub struct Securing {
    /// Where the secrets of the cluster are, or are to be: a whole path.
    pub folder: PathBuf,
    /// What the certificate is to be for, beside the hosts that the configuration names.
    pub hosts: Vec<String>,
}

/// What is left to do once the secrets are there: to change the node's file, and to format.
#[derive(Debug)]
pub struct Secured {
    /// What the file has to say otherwise.
    pub changes: Changes,
    /// The node that it describes then.
    pub config: NodeConfig,
    /// What the format has to be told.
    pub options: FormatOptions,
    /// That of [`ADMIN`], where it was made just now.
    pub password: Option<Secret>,
    /// What the certificate is for.
    pub hosts: Vec<String>,
    /// The properties with which a client is [`ADMIN`].
    pub admin_file: PathBuf,
}

/// Makes the secrets of a cluster, or takes those that are there. `config` is what `given` comes to. Where `options` has no
/// cluster id, it is that of the secrets.
pub fn secure(
    disk: &Arc<dyn Disk>,
    given: &Given,
    config: &NodeConfig,
    mut options: FormatOptions,
    securing: &Securing,
) -> Result<Secured, FormatError> {
    let folder = securing.folder.as_path();
    let found = Shared::read(folder)?;
    check_new(&**disk, config, found.as_ref(), folder)?;
    let changes = secure_settings::changes(given, config, folder)?;
    options.cluster_id = cluster_id(&options, found.as_ref(), folder)?;
    // A node that names no other, and has no secrets of one, is alone.
    let names_none = config.quorum.voters.is_empty() && config.quorum.bootstrap_servers.is_empty();
    if names_none && found.is_none() && options.initial_controllers == InitialControllers::Configured {
        options.initial_controllers = InitialControllers::Standalone;
    }
    let quorum = Plan::of(config, &options)?.quorum;
    let to_format = unformatted(&**disk, config, &options)?;
    let mut hosts = named_hosts(config, &quorum);
    hosts.extend(securing.hosts.iter().map(|host| host.to_lowercase()));
    let (shared, new) = match found {
        Some(shared) => {
            check_hosts(&shared, &hosts, folder)?;
            (shared, None)
        }
        None => {
            check_first(config, &quorum, folder)?;
            let controllers = config.advertised_controllers.iter();
            hosts.extend(controllers.map(|endpoint| endpoint.host.to_lowercase()));
            hosts.extend(["localhost", "127.0.0.1"].map(String::from));
            let new = NewSecrets::make(&options.cluster_id, hosts.into_iter().collect())?;
            (new.shared.clone(), Some(new))
        }
    };
    // Each controller has it: whichever leads first begins the log with what its own format left.
    options.scram.push(shared.admin_credential);
    Plan::of(config, &options)?;
    if let Some(new) = &new {
        new.write(folder)?;
    }
    let config = changed(given, &changes)?;
    to_format.into_iter().try_for_each(make_private)?;
    Ok(Secured {
        changes,
        config,
        options,
        password: new.map(|new| new.password),
        hosts: shared.hosts,
        admin_file: folder.join(secrets::ADMIN_FILE),
    })
}

/// A node that is formatted must be of the cluster that the secrets were made for.
fn check_new(
    disk: &dyn Disk,
    config: &NodeConfig,
    found: Option<&Shared>,
    folder: &Path,
) -> Result<(), FormatError> {
    let dir = &config.metadata_log_dir;
    let content = disk.read(&dir.join("meta.properties")).ok();
    match content.and_then(|it| MetaProperties::parse(&it).ok()) {
        Some(own) if found.is_none_or(|it| it.cluster_id != own.cluster_id) => {
            Err(FormatError::Option(format!(
                "--secure is for new nodes: {} is already formatted, and {} has no secrets for its \
                 cluster; nothing was changed. See \
                 docs/operations/securing-an-existing-cluster.md, or specify the cluster's \
                 secrets with --secrets",
                dir.display(),
                folder.display()
            )))
        }
        _ => Ok(()),
    }
}

fn cluster_id(options: &FormatOptions, found: Option<&Shared>, folder: &Path) -> Result<String, FormatError> {
    match (options.cluster_id.as_str(), found) {
        ("", None) => Ok(new_id()?.to_string()),
        (given, None) => Ok(given.to_owned()),
        (given, Some(shared)) if given.is_empty() || given == shared.cluster_id => {
            Ok(shared.cluster_id.clone())
        }
        (given, Some(shared)) => Err(FormatError::Option(format!(
            "{} contains the secrets of cluster {}, not {given}; omit --cluster-id, or specify another \
             directory with --secrets",
            folder.display(),
            shared.cluster_id
        ))),
    }
}

/// The names by which this node is reached, and by which it reaches the controllers.
fn named_hosts(config: &NodeConfig, quorum: &Quorum) -> BTreeSet<String> {
    let mut hosts: Vec<&str> = config.advertised.iter().map(|told| told.host.as_str()).collect();
    hosts.extend(
        config
            .quorum
            .voters
            .iter()
            .map(|voter| voter.address.host.as_str()),
    );
    hosts.extend(
        config
            .quorum
            .bootstrap_servers
            .iter()
            .map(|server| server.host.as_str()),
    );
    if let Quorum::Voters(voters) = quorum {
        let endpoints = voters.iter().flat_map(|voter| &voter.endpoints);
        hosts.extend(endpoints.map(|endpoint| &*endpoint.host));
    }
    hosts.into_iter().map(str::to_lowercase).collect()
}

fn check_hosts(shared: &Shared, hosts: &BTreeSet<String>, folder: &Path) -> Result<(), FormatError> {
    let Some(host) = hosts.iter().find(|host| !shared.is_for(host)) else {
        return Ok(());
    };
    Err(FormatError::Option(format!(
        "the certificate in {} is valid for {}, not for {host}; use one of those hosts in \
         advertised.listeners or, if no node has started yet, remove the secrets and log directories and \
         format the first node with --host {host}",
        folder.display(),
        shared.hosts.join(", ")
    )))
}

/// One node makes the secrets: two that did would never trust each other.
fn check_first(config: &NodeConfig, quorum: &Quorum, folder: &Path) -> Result<(), FormatError> {
    let first = match quorum {
        Quorum::Configured => config.quorum.voters.iter().map(|voter| voter.id.0).min(),
        Quorum::Voters(voters) => voters.iter().map(|voter| voter.id).min(),
        Quorum::Others => None,
    };
    let folder = folder.display();
    if first != Some(config.node_id.0) {
        let maker = first.map_or_else(|| "the first controller".to_owned(), |id| format!("node {id}"));
        return Err(FormatError::Option(format!(
            "no secrets found in {folder}: they are created when {maker} is formatted with --secure; \
             copy its secrets directory to that path, or specify the copy with --secrets"
        )));
    }
    Ok(())
}

/// The node that the settings describe once they are changed.
fn changed(given: &Given, changes: &Changes) -> Result<NodeConfig, FormatError> {
    let mut given = given.clone();
    for (key, value) in changes {
        match value {
            Some(value) => given.set(key, value.as_str(), Origin::Flag("--secure")),
            None => given.remove(key),
        }
    }
    NodeConfig::from_properties(given.properties()).map_err(|mistakes| {
        FormatError::Option(format!(
            "--secure would produce an invalid configuration:\n{mistakes}"
        ))
    })
}

/// A directory that is made here is for its owner alone: it gets all records, and what is known of passwords. One that
/// waits empty is closed to all but its group; one that has other things may be other people's too.
fn make_private(path: &Path) -> Result<(), FormatError> {
    if let Ok(found) = path.metadata() {
        let is_empty = path
            .read_dir()
            .is_ok_and(|entries| entries.flatten().all(|entry| entry.file_name() == "lost+found"));
        if is_empty {
            // A volume may be somebody else's. Then the start names it as open.
            let _ =
                std::fs::set_permissions(path, Permissions::from_mode(found.permissions().mode() & 0o7770));
        }
        return Ok(());
    }
    let made = std::fs::create_dir_all(path)
        .and_then(|()| std::fs::set_permissions(path, Permissions::from_mode(0o700)));
    made.map_err(failed(path))
}
