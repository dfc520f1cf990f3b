//! A calendar clock for each node, which jumps when it is told to: libfaketime. The machine's own stays as it is.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use super::cluster::NODES;

/// What the library makes for each process, by its id. One that is killed leaves it behind, and the next with that id
/// would stumble over it.
const SHARED: [&str; 2] = ["/dev/shm/faketime_shm_", "/dev/shm/sem.faketime_sem_"];

/// The files that say by how much each clock is wrong.
pub(crate) struct Clocks {
    library: PathBuf,
    home: PathBuf,
}

impl Clocks {
    /// Clocks that are right.
    pub(crate) fn create(home: &Path) -> Result<Clocks> {
        let debian = format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH);
        let places = [&*debian, "/usr/lib64", "/usr/lib"]
            .map(|lib| Path::new(lib).join("faketime/libfaketimeMT.so.1"));
        let library = places.into_iter().find(|path| path.exists());
        let clocks = Clocks {
            library: library.context("no libfaketime: install it, or say --skewed-clocks 0")?,
            home: home.to_owned(),
        };
        clocks.set_right()?;
        Ok(clocks)
    }

    fn file(&self, number: usize) -> PathBuf {
        self.home.join(format!("clock-{}", number + 1))
    }

    /// What a command line begins with to go by the clock of a node.
    pub(crate) fn words(&self, number: usize) -> Vec<OsString> {
        let [memory, semaphore] = SHARED;
        let script = format!("echo $$ >> \"$0\"; rm -f {memory}$$ {semaphore}$$; exec env \"$@\"");
        vec![
            "sh".into(),
            "-c".into(),
            script.into(),
            self.home.join("clock-pids").into(),
            format!("LD_PRELOAD={}", self.library.display()).into(),
            format!("FAKETIME_TIMESTAMP_FILE={}", self.file(number).display()).into(),
            "FAKETIME_CACHE_DURATION=1".into(),
            "FAKETIME_DONT_FAKE_MONOTONIC=1".into(),
        ]
    }

    /// Within two seconds the clock of a node is ahead by so much.
    pub(crate) fn skew(&self, number: usize, seconds: i64) -> Result<()> {
        let whole = self.home.join("clock");
        fs::write(&whole, format!("{seconds:+}\n"))?;
        Ok(fs::rename(whole, self.file(number))?)
    }

    pub(crate) fn set_right(&self) -> Result<()> {
        (0..NODES).try_for_each(|number| self.skew(number, 0))
    }
}

impl Drop for Clocks {
    fn drop(&mut self) {
        let pids = fs::read_to_string(self.home.join("clock-pids")).unwrap_or_default();
        for pid in pids.lines() {
            for name in SHARED {
                // A process that ended in order has removed it.
                let _ = fs::remove_file(format!("{name}{pid}"));
            }
        }
    }
}
