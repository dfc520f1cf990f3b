//! What the disk under the brokers can do: the limit for any durable log on this machine.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::time::Instant;

use anyhow::{Context as _, Result};
use harness::node::fresh_dir;
use rustix::fs::{FallocateFlags, OFlags, fallocate};

use super::Bench;
use super::ledger::Figures;
use super::session::named;
use super::subject::Subject;

const PAGE: usize = 4096;
const LARGE: usize = 1 << 20;
const SMALL: usize = 16 << 10;
const ROUNDS: usize = 1024;

/// Writes one file twice: into allocated space, as a new segment is, and over written blocks, as the journal is.
pub(super) fn direct_writes(bench: &Bench, _: Subject) -> Result<Figures> {
    let dir = fresh_dir(&bench.home.join("disk"))?;
    let mut options = OpenOptions::new();
    options
        .write(true)
        .create_new(true)
        .custom_flags(OFlags::DIRECT.bits().cast_signed());
    let file = options
        .open(dir.join("file"))
        .context("the file system has no direct writes")?;
    fallocate(&file, FallocateFlags::empty(), 0, (ROUNDS * LARGE) as u64)?;
    let figures = named([
        ("1 MiB, new blocks, MB/s", rate(&file, LARGE)?),
        ("1 MiB, written blocks, MB/s", rate(&file, LARGE)?),
        ("16 KiB, written blocks, MB/s", rate(&file, SMALL)?),
    ]);
    fs::remove_dir_all(dir)?;
    Ok(figures)
}

/// MB/s of writes of one size, each synced before the next.
fn rate(file: &File, size: usize) -> Result<f64> {
    // Not zeros, which a virtual disk may skip.
    let buffer: Vec<u8> = (0..size + PAGE).map(|index| (index * 31 % 251) as u8).collect();
    let aligned = buffer.as_ptr().addr().wrapping_neg() % PAGE;
    let bytes = buffer
        .get(aligned..aligned + size)
        .context("the buffer has a spare page")?;
    let began = Instant::now();
    for round in 0..ROUNDS {
        file.write_all_at(bytes, (round * size) as u64)?;
        file.sync_data()?;
    }
    Ok((ROUNDS * size) as f64 / 1e6 / began.elapsed().as_secs_f64())
}
