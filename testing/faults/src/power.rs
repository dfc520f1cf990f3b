//! Power cuts without a power switch: a file system in a file, told to stop.
//!
//! The shutdown call of ext4 and XFS (`FS_IOC_SHUTDOWN`, without flushing the journal) makes the file system forget
//! everything that was not synced, as a power cut does. It does not tear sectors; the simulated disk does that.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use anyhow::Result;
use clap::ValueEnum;
use harness::program::Printed as _;

/// The call, from Python's standard library: no crate offers it without `unsafe`. The script kills the processes itself,
/// just before. A broker that lived on would acknowledge a sync that the call overtook (1 of 100 such syncs succeeds), and
/// one that was stopped while Python starts would have time to finish its writes, and keep its clients waiting.
const SHUTDOWN: &str = "import fcntl,os,signal,struct,sys,time\n\
    disks = [os.open(path, os.O_RDONLY) for path in sys.argv[2:]]\n\
    print(time.time_ns() // 1000000)\n\
    for pid in sys.argv[1].split(): os.kill(int(pid), signal.SIGKILL)\n\
    for disk in disks: fcntl.ioctl(disk, 0x8004587d, struct.pack('I', 2))";

/// Ever smaller files, as many as there is room for, but for one that keeps the place of what is to be left.
const FILL: &str = "mkdir \"$0\" && cd \"$0\" || exit; [ $1 = 0 ] || fallocate -l $1M left || exit\n\
    i=0; size=1073741824; while [ $size -ge 4096 ]; do\n\
    fallocate -l $size $i || size=$((size / 4)); i=$((i + 1)); done; rm -f left";
const FILLER: &str = "filler";

static FILE_SYSTEM: OnceLock<FileSystem> = OnceLock::new();

/// The file system of the disks that a campaign creates.
#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(crate) enum FileSystem {
    #[default]
    Ext4,
    /// Needs xfsprogs.
    Xfs,
}

impl FileSystem {
    /// Chooses it for all images of this process. The first choice counts.
    pub(crate) fn choose(self) {
        FILE_SYSTEM.get_or_init(|| self);
    }

    /// The directory of a campaign's rounds, which are counted separately for each file system.
    pub(crate) fn home_of(self, campaign: &str) -> String {
        match self {
            FileSystem::Ext4 => campaign.to_owned(),
            FileSystem::Xfs => format!("{campaign}-xfs"),
        }
    }
}

/// A mounted file system in a file.
pub(crate) struct Image {
    file: PathBuf,
    mount_point: PathBuf,
}

impl Image {
    /// Makes and mounts an image of that many MiB under `dir`.
    pub(crate) fn create(dir: &Path, mebibytes: u32) -> Result<Image> {
        let image = Image {
            file: dir.join("disk.img"),
            mount_point: dir.join("mnt"),
        };
        std::fs::create_dir_all(&image.mount_point)?;
        let (mkfs, force, mebibytes) = match FILE_SYSTEM.get().copied().unwrap_or_default() {
            FileSystem::Ext4 => ("mkfs.ext4", "-F", mebibytes),
            // It refuses anything smaller.
            FileSystem::Xfs => ("mkfs.xfs", "-f", mebibytes.max(300)),
        };
        Command::new("truncate")
            .arg(format!("-s{mebibytes}M"))
            .arg(&image.file)
            .printed()?;
        Command::new(mkfs)
            .args(["-q", force])
            .arg(&image.file)
            .printed()?;
        image.mount()?;
        Ok(image)
    }

    /// Unmounts the image under `dir`, if there is one.
    pub(crate) fn release(dir: &Path) {
        drop(Image {
            file: dir.join("disk.img"),
            mount_point: dir.join("mnt"),
        });
    }

    /// Where the file system is.
    pub(crate) fn mount_point(&self) -> &Path {
        &self.mount_point
    }

    fn mount(&self) -> Result<()> {
        let mut mount = Command::new("mount");
        mount.args(["-o", "loop"]).args([&self.file, &self.mount_point]);
        mount.printed().map(drop)
    }

    /// The power goes: the process, if there is one, says no more, later writes fail, and nothing that was not synced
    /// will be there again.
    pub(crate) fn cut(&self, process: Option<u32>) -> Result<()> {
        Image::cut_all(&[self], process.as_slice()).map(drop)
    }

    /// The same for several machines at once. Returns when it happened, in milliseconds since the epoch.
    pub(crate) fn cut_all(images: &[&Image], processes: &[u32]) -> Result<u64> {
        let pids = Vec::from_iter(processes.iter().map(u32::to_string));
        let mut cut = Command::new("python3");
        cut.args(["-c", SHUTDOWN, &pids.join(" ")]);
        cut.args(images.iter().map(|it| &it.mount_point));
        Ok(cut.printed()?.trim().parse()?)
    }

    /// Leaves so many MiB of room.
    pub(crate) fn fill(&self, left: u32) -> Result<()> {
        let mut fill = Command::new("sh");
        fill.args(["-c", FILL]).arg(self.mount_point.join(FILLER));
        fill.arg(left.to_string()).printed().map(drop)
    }

    /// Undoes that, if it was done.
    pub(crate) fn make_room(&self) -> Result<()> {
        let filler = self.mount_point.join(FILLER);
        if filler.exists() {
            std::fs::remove_dir_all(filler)?;
        }
        Ok(())
    }

    /// The power comes back. Nobody may have files open there.
    pub(crate) fn remount(&self) -> Result<()> {
        Command::new("umount").arg(&self.mount_point).printed()?;
        self.mount()
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        // Lazily: a broker that could not be judged may still have files open.
        let _ = Command::new("umount").arg("-l").arg(&self.mount_point).printed();
    }
}
