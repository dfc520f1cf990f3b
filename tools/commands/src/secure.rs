//! `gracchus storage format --secure`: changes the node's file, formats, and says what comes next. What is made and changed
//! is the broker's to say.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use broker::config::{NodeConfig, read_file, rewrite};
use broker::format::{ADMIN, FormatOptions, Formatted, Secured, Securing, format, secure};
use gracchus_terminal::output;
use storage::Disk;

use crate::clock::now_ms;
use crate::node_config::{given, not_formatted};
use crate::replace_file::replace;

/// What the flags come to. The folder is named by its whole path: a node may be started anywhere.
pub(super) fn securing(file: &Path, folder: Option<PathBuf>, hosts: Vec<String>) -> anyhow::Result<Securing> {
    let folder = folder.unwrap_or_else(|| file.with_file_name("secrets"));
    let whole = std::path::absolute(&folder).with_context(|| format!("--secrets {}", folder.display()))?;
    Ok(Securing { folder: whole, hosts })
}

pub(super) fn run(
    disk: &Arc<dyn Disk>,
    file: &Path,
    config: &NodeConfig,
    options: FormatOptions,
    securing: &Securing,
) -> anyhow::Result<()> {
    let secured = apply(disk, file, config, options, securing)?;
    output::text(&report(file, &securing.folder, &secured))
}

pub(super) fn apply(
    disk: &Arc<dyn Disk>,
    file: &Path,
    config: &NodeConfig,
    options: FormatOptions,
    securing: &Securing,
) -> anyhow::Result<Secured> {
    let secured = secure(disk, &given(file, &[])?, config, options, securing).map_err(not_formatted)?;
    output::line(&finish(disk, file, &secured)?.to_string())?;
    Ok(secured)
}

/// Changes the file before it formats, so that no formatted node can start without security.
pub(crate) fn finish(disk: &Arc<dyn Disk>, file: &Path, secured: &Secured) -> anyhow::Result<Formatted> {
    if !secured.changes.is_empty() {
        let content = rewrite(
            &read_file(file)?,
            &secured.changes,
            "gracchus storage format --secure",
        );
        replace(file, &content).with_context(|| format!("cannot write {}", file.display()))?;
    }
    format(disk, &secured.config, &secured.options, now_ms()).map_err(not_formatted)
}

fn report(file: &Path, folder: &Path, secured: &Secured) -> String {
    let (file, folder, admin) = (file.display(), folder.display(), secured.admin_file.display());
    let config = &secured.config;
    let listeners = output::joined(config.listeners.iter().map(|it| &it.endpoint), ", ");
    let (hosts, id) = (secured.hosts.join(", "), &secured.options.cluster_id);
    let mut report =
        format!("Secured {file}, with listeners {listeners}; replaced lines are kept as comments.\n");
    report += &match &secured.password {
        Some(password) => format!(
            "Created {folder} with the secrets of cluster {id} and a certificate for {hosts}.\nFor each \
             additional node, copy that directory next to its configuration file and format it with \
             --secure.\n\nPassword of the super user {ADMIN} (not shown again; stored in {admin}):\n  {}\n",
            password.expose()
        ),
        None => format!(
            "Using the secrets of cluster {id} from {folder}; the password of {ADMIN} is the one generated \
             with them.\n"
        ),
    };
    report += &format!("\nnext:\n  gracchus server {file}\n");
    if let Some(told) = config
        .advertised
        .iter()
        .find(|told| told.name != config.inter_broker_listener)
    {
        let told = told.to_string();
        let server = told.split_once("://").map_or("", |(_, server)| server);
        report += &format!("  gracchus topic create orders -b {server} --command-config {admin}\n");
    }
    report
}
