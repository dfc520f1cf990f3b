//! A disk that is slow for one process: a control group of the block layer, version 1.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

/// Where the groups are.
pub(crate) const GROUPS: &str = "/sys/fs/cgroup/blkio";

/// A limit that holds until it is dropped. The group stays until its network is swept.
pub(crate) struct Throttle {
    rules: PathBuf,
    device: String,
}

impl Throttle {
    /// Lets a process write so many times a second to the device of a file system.
    pub(crate) fn set(group: &str, pid: u32, mount_point: &Path, writes: u32) -> Result<Throttle> {
        let group = Path::new(GROUPS).join(group);
        if !group.exists() {
            fs::create_dir(&group)
                .with_context(|| format!("no control group in {GROUPS}: say --slow-disks 0"))?;
        }
        let device = mount_point.metadata()?.dev();
        let throttle = Throttle {
            rules: group.join("blkio.throttle.write_iops_device"),
            device: format!("{}:{}", rustix::fs::major(device), rustix::fs::minor(device)),
        };
        fs::write(group.join("cgroup.procs"), pid.to_string())?;
        throttle.allow(writes)?;
        Ok(throttle)
    }

    fn allow(&self, writes: u32) -> std::io::Result<()> {
        fs::write(&self.rules, format!("{} {writes}", self.device))
    }
}

impl Drop for Throttle {
    fn drop(&mut self) {
        // None is no limit. One that stayed would show as a copy that does not come into sync.
        let _ = self.allow(0);
    }
}
