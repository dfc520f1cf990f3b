//! A disk that hangs without an error: its file system is frozen, so that every write to it blocks.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use harness::history::{Anomaly, Broken};
use harness::load::{Load, wait_for_writes};
use harness::program::Printed as _;
use harness::time::now_ms;

/// The promise of `docs/clients/guarantees.md`.
const RESUME_MAX_MS: u64 = 30_000;

/// A file system that is frozen until this is dropped. No process that writes to it can end before that, so after a
/// campaign that was killed, run `fsfreeze --unfreeze` on its mounts.
pub(super) struct Frozen(PathBuf);

impl Frozen {
    pub(super) fn freeze(mount_point: &Path) -> Result<Frozen> {
        // Any other directory would freeze the machine's own file system.
        let is_mounted = mount_point.metadata()?.dev() != mount_point.join("..").metadata()?.dev();
        ensure!(is_mounted, "{} is not mounted", mount_point.display());
        Command::new("fsfreeze")
            .arg("--freeze")
            .arg(mount_point)
            .printed()?;
        Ok(Frozen(mount_point.to_owned()))
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        if let Err(error) = Command::new("fsfreeze").arg("--unfreeze").arg(&self.0).printed() {
            println!("{} is still frozen: {error:#}", self.0.display());
        }
    }
}

/// Every partition has to take records again while the disk still hangs.
pub(super) fn wait_for_failover(load: &mut Load, hung_ms: u64) -> Result<Option<Broken>> {
    // Responses from before the hang must not count.
    std::thread::sleep(std::time::Duration::from_secs(1));
    let is_stuck = wait_for_writes(load)?.is_some();
    let waited_ms = now_ms() - hung_ms;
    Ok((is_stuck || waited_ms > RESUME_MAX_MS).then(|| Broken {
        anomaly: Anomaly::Stuck,
        what: format!("a hung disk held up writes for {waited_ms} ms"),
    }))
}
