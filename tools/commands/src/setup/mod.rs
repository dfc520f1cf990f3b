//! `gracchus server --data-dir` and `--join`: a node that writes its own settings and formats itself, as the first of a
//! cluster or as one more of a cluster that runs.
//!
//! The file comes first, then the format, whose last step marks the node as made: what is cut short is done again by the
//! same command. A node that is made asks nobody, so that a whole cluster can start at one time.

mod container;
mod joined;
mod mounts;
mod settings;

use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use broker::config::{Changes, Given, NodeConfig, Origin, read_file, rewrite};
use broker::format::{FormatOptions, IfFormatted, InitialControllers, format, new_id};
use clap::{ArgGroup, Args};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::runtime::with_runtime;
use storage::{Disk, RealDisk};

use crate::clock::now_ms;
use crate::node_config::{described, identity, not_formatted, variables};
use crate::replace_file::replace;
use joined::{Joined, let_voters_change};
use mounts::Machine;

const FOLDER: &str = "./gracchus-node";

#[derive(Debug, Default, Args)]
#[command(group = ArgGroup::new("setup").multiple(true).args(["data_dir", "join"]))]
pub(crate) struct SetupArgs {
    /// Directory for the node's data and server.properties. An empty one is formatted, for a new cluster
    /// unless --join is set; one from `gracchus dev` is reused [default with --join: ./gracchus-node]
    #[arg(short, long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Format an empty directory even if its disk appears to be unmounted
    #[arg(long)]
    ignore_unmounted: bool,
    /// Join the cluster of the broker at this address; contacted only at the first start
    #[arg(long, value_name = "HOST:PORT")]
    join: Option<String>,
    /// Also join as a controller and voter; three voters tolerate one failure, five tolerate two.
    /// Irreversibly converts a static quorum (controller.quorum.voters) to a dynamic one
    #[arg(long, requires = "join")]
    voter: bool,
    /// Host name or address to advertise to clients and other nodes [default: localhost; with --join, the
    /// local address that routes to the cluster]
    #[arg(long, value_name = "NAME", requires = "setup")]
    host: Option<String>,
    /// Client port; the controller uses this port plus 100 [default: 9092]
    #[arg(short, long, requires = "setup", value_parser = clap::value_parser!(u16).range(1..=60_000))]
    port: Option<u16>,
    /// Node id; set it when several nodes join concurrently or to replace a node [default: the next id]
    #[arg(long, value_name = "ID", requires = "setup", value_parser = clap::value_parser!(i32).range(0..))]
    node_id: Option<i32>,
    /// With --join: client properties file with administrator credentials for the cluster
    #[arg(long, value_name = "FILE", env = "GRACCHUS_COMMAND_CONFIG")]
    command_config: Option<PathBuf>,
    /// Directory with a copy of the secrets of a cluster formatted with --secure [default: the directory of
    /// --command-config, if it contains them]
    #[arg(long, value_name = "DIR", requires = "join")]
    secrets: Option<PathBuf>,
}

impl SetupArgs {
    /// Makes the node if it was asked to and the node is not made yet; the file that describes it.
    pub(super) fn prepare(
        &self,
        file: Option<&Path>,
        overrides: &[(String, String)],
    ) -> anyhow::Result<PathBuf> {
        if let Some(file) = file.filter(|_| !self.writes_file()) {
            return Ok(file.to_owned());
        }
        let folder = std::path::absolute(self.data_dir.as_deref().unwrap_or(Path::new(FOLDER)))?;
        let given_file = file.map(Given::in_file).transpose()?;
        let file = file.map_or_else(|| folder.join("server.properties"), Path::to_owned);
        let mut given = match given_file {
            Some(given) => given,
            None if file.exists() => Given::in_file(&file)?,
            None => Given::default(),
        };
        given.add_variables(variables());
        given.add_overrides(overrides.iter().cloned());
        let named = ["metadata.log.dir", "log.dirs", "log.dir"]
            .into_iter()
            .find_map(|key| given.get(key));
        let first = named.and_then(|dirs| dirs.split(',').next());
        let metadata_dir = first.map_or_else(|| folder.clone(), |dir| PathBuf::from(dir.trim()));
        let (own, machine) = (identity(&metadata_dir), Machine::read());
        if own.is_some() {
            machine.remember(&metadata_dir);
        } else {
            check_not_redirected(&given, &folder)?;
            check_none_was_used(&given)?;
            if !self.ignore_unmounted {
                machine.check_mounted(&metadata_dir)?;
            }
        }
        let joined = match (&self.join, &own) {
            (Some(server), None) => Some(with_runtime(Joined::ask(server, self))?),
            _ => None,
        };
        let own_id = own.map(|own| own.node_id.0);
        let changes = settings::changes(self, &given, &folder, own_id, joined.as_ref())?;
        if own_id.is_some() && changes.is_empty() {
            return Ok(file);
        }
        let cluster_id = given.cluster_id().map(str::to_owned);
        let config = changed(given, &changes)?;
        broker::check_listeners(&config)?;
        // It cannot be undone, so it comes when nothing else speaks against this node.
        let is_fixed = joined.as_ref().is_some_and(|it| it.fixed_voters.is_some());
        if let Some(server) = self.join.as_deref().filter(|_| self.voter && is_fixed) {
            with_runtime(let_voters_change(server, self))?;
        }
        write(&file, &changes).with_context(|| format!("cannot write {}", file.display()))?;
        if own_id.is_none() {
            self.format(&file, &config, joined, cluster_id)?;
            machine.remember(&metadata_dir);
        }
        Ok(file)
    }

    fn format(
        &self,
        file: &Path,
        config: &NodeConfig,
        joined: Option<Joined>,
        cluster_id: Option<String>,
    ) -> anyhow::Result<()> {
        let (cluster_id, initial_controllers) = match joined {
            Some(joined) if config.quorum.voters.is_empty() => (joined.cluster_id, InitialControllers::None),
            Some(joined) => (joined.cluster_id, InitialControllers::Configured),
            None => (
                cluster_id.unwrap_or(new_id()?.to_string()),
                InitialControllers::Standalone,
            ),
        };
        let options = FormatOptions {
            if_formatted: IfFormatted::Skip,
            initial_controllers,
            ..FormatOptions::standalone(cluster_id.as_str())
        };
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        match self.secrets() {
            Some(folder) => {
                let securing = super::secure::securing(file, Some(folder), Vec::new())?;
                super::secure::apply(&disk, file, config, options, &securing)?;
            }
            None => {
                format(&disk, config, &options, now_ms()).map_err(not_formatted)?;
            }
        }
        tracing::info!(
            "formatted node {} for cluster {cluster_id}; its configuration is in {}",
            config.node_id,
            file.display()
        );
        if self.join.is_none() {
            tracing::warn!(
                "{} was empty: this is a NEW cluster without topics. If you expected existing data, stop \
                 this node, remove the files it created and mount the disk. `gracchus server {}` starts the \
                 node without ever formatting",
                config.metadata_log_dir.display(),
                file.display()
            );
        }
        Ok(())
    }

    /// The secrets that a joining node is secured with.
    fn secrets(&self) -> Option<PathBuf> {
        let beside = || {
            let file = std::path::absolute(self.command_config.as_ref()?).ok()?;
            let folder = file.parent()?;
            folder.join("node.pem").exists().then(|| folder.to_owned())
        };
        self.secrets
            .clone()
            .or_else(beside)
            .filter(|_| self.join.is_some())
    }
}

/// A node must not leave its data behind because a variable, perhaps one that earlier releases ignored, names other directories.
fn check_not_redirected(given: &Given, folder: &Path) -> Result<(), Usage> {
    let mut origins = ["metadata.log.dir", "log.dirs", "log.dir"]
        .into_iter()
        .filter_map(|key| given.origin(key));
    match origins.next() {
        Some(Origin::Variable(variable)) if identity(folder).is_some() => Err(Usage(format!(
            "{} contains a node's data, but {variable} points to an unformatted directory; unset the \
             variable, or choose another --data-dir",
            folder.display()
        ))),
        _ => Ok(()),
    }
}

/// Where the metadata directory is not formatted and another one has served, a disk is missing rather than the node new. A
/// format that was cut short has left nothing in the others but their marks.
fn check_none_was_used(given: &Given) -> Result<(), Usage> {
    const MARKS: [&str; 3] = ["meta.properties", ".lock", "lost+found"];
    let was_used = |dir: &&Path| {
        let mut entries = dir.read_dir().into_iter().flatten().flatten();
        dir.join("meta.properties").exists()
            && entries.any(|entry| !MARKS.iter().any(|mark| entry.file_name() == *mark))
    };
    let named = given.get("log.dirs").or(given.get("log.dir")).unwrap_or_default();
    let mut dirs = named
        .split(',')
        .filter(|dir| !dir.is_empty())
        .map(|dir| Path::new(dir.trim()));
    match dirs.find(was_used) {
        Some(dir) => Err(Usage(format!(
            "{} contains a node's data, but the metadata log directory is not formatted; mount that disk, \
             or format a new one with `gracchus storage format --ignore-formatted` (see \
             docs/operations/disks.md)",
            dir.display()
        ))),
        None => Ok(()),
    }
}

/// The node that the settings describe once they are changed.
fn changed(mut given: Given, changes: &Changes) -> Result<NodeConfig, Usage> {
    for (key, value) in changes {
        given.set(key, value.clone().unwrap_or_default(), Origin::Chosen);
    }
    described(&given)
}

/// Changes a file, or makes it; durably, for the format that follows is.
fn write(file: &Path, changes: &Changes) -> anyhow::Result<()> {
    let file = std::path::absolute(file)?;
    let folder = file.parent().unwrap_or(Path::new("/"));
    if !file.exists() {
        DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        File::create(&file)?;
    }
    if !changes.is_empty() {
        replace(&file, &rewrite(&read_file(&file)?, changes, "gracchus server"))?;
    }
    Ok(File::open(folder)?.sync_all()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metadata_directory_that_is_not_mounted_is_not_formatted_anew() {
        let folder = tempfile::tempdir().unwrap();
        let (bare, other) = (folder.path().join("bare"), folder.path().join("other"));
        std::fs::create_dir(&other).unwrap();
        std::fs::write(other.join("meta.properties"), "").unwrap();
        let file = folder.path().join("server.properties");
        std::fs::write(
            &file,
            format!("log.dirs={},{}\n", bare.display(), other.display()),
        )
        .unwrap();
        let given = Given::in_file(&file).unwrap();
        assert!(
            check_none_was_used(&given).is_ok(),
            "a format that was cut short goes on"
        );

        std::fs::create_dir(other.join("orders-0")).unwrap();
        let args = SetupArgs {
            join: Some("localhost:1".to_owned()),
            ..SetupArgs::default()
        };
        let refused = args.prepare(Some(&file), &[]).unwrap_err().to_string();
        assert!(refused.contains("mount that disk"), "{refused}");
        assert!(!bare.exists());
    }
}
