//! `cluster up --secure`: a local cluster whose nodes are formatted as by `storage format --secure`.

use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use broker::config::NodeConfig;
use broker::format::Securing;

/// Written before the nodes' files, so that an interrupted first run cannot continue without security.
const MARKER: &str = "secured-cluster";
const SECRETS: &str = "secrets";

/// Whether a local cluster has TLS, SCRAM and an authorizer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Security {
    Plaintext,
    Secured,
}

impl Security {
    pub(crate) fn of(folder: &Path) -> Security {
        match folder.join(MARKER).exists() {
            true => Security::Secured,
            false => Security::Plaintext,
        }
    }

    /// Records the choice for a new cluster.
    pub(super) fn record(self, folder: &Path) -> anyhow::Result<()> {
        let marker = folder.join(MARKER);
        let written = match self {
            _ if self == Security::of(folder) => Ok(()),
            Security::Secured => File::create(&marker).and_then(|_| File::open(folder)?.sync_all()),
            Security::Plaintext => std::fs::remove_file(&marker),
        };
        written.with_context(|| format!("cannot write {}", marker.display()))
    }
}

/// The super user's client properties, if the cluster is secured.
pub(crate) fn admin_file(folder: &Path) -> Option<PathBuf> {
    (Security::of(folder) == Security::Secured).then(|| folder.join(SECRETS).join("admin.properties"))
}

pub(super) fn securing(folder: &Path) -> anyhow::Result<Securing> {
    Ok(Securing {
        folder: folder.canonicalize()?.join(SECRETS),
        hosts: Vec::new(),
    })
}

/// Creates a node's missing log directories for their owner alone.
pub(super) fn create_log_dirs(config: &NodeConfig) -> anyhow::Result<()> {
    for dir in config
        .log_dirs
        .iter()
        .filter(|dir| dir.symlink_metadata().is_err())
    {
        let created = DirBuilder::new().recursive(true).mode(0o700).create(dir);
        created.with_context(|| format!("cannot create {}", dir.display()))?;
    }
    Ok(())
}
