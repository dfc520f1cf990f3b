//! Segments that take the place of others, as compaction writes them: on the disk first, wherever a crash falls (rule 120).
//!
//! Their files end in `.cleaned` until all of them are whole and durable. Renamed to `.swap`, durably, they count: from then on
//! a start completes what is left to do, and before that it removes them. What they replace goes before any of them has its
//! own name, and each batch of changes to names is durable before the next: a file system may keep any of them and lose the
//! others. The `.log` files get their names before the indexes, so that one that is there under its own name while its log
//! still ends in `.swap` can only be an old one.

use std::cmp::Reverse;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::Offset;

use super::files::{CLEANED, FileKind, SWAP, SegmentFiles, parse_name};
use super::scan::{Scanner, Step};
use crate::error::ReadError;
use disk::Disk;

/// An exchange of segments that is decided and not done. What lacks something on the way can be gone on with.
#[derive(Debug)]
pub(crate) struct Swap {
    disk: Arc<dyn Disk>,
    dir: Arc<Path>,
    /// Files of what is replaced.
    old: Vec<PathBuf>,
    /// Files that have yet to get their names.
    logs: Vec<SegmentFiles>,
    indexes: Vec<(SegmentFiles, FileKind)>,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    RemovingOld,
    NamingLogs,
    NamingIndexes,
    Done,
}

impl Swap {
    /// Decides that segments whose files end in `.cleaned`, and are durable, take the place of others. `Err` leaves those
    /// in place: what was begun is undone by [`remove_unfinished`], or by a start.
    pub(crate) fn decide(
        (disk, dir): (&Arc<dyn Disk>, &Arc<Path>),
        new: &[(SegmentFiles, FileKind)],
        old: &[SegmentFiles],
    ) -> io::Result<Swap> {
        // Their names, or a crash could keep the new ones of some and none of the others.
        disk.sync_dir(dir)?;
        // The logs last: without them the others say nothing.
        let (mut logs, indexes): (Vec<_>, Vec<_>) =
            new.iter().cloned().partition(|(_, kind)| *kind == FileKind::Log);
        logs.sort_by_key(|(files, _)| Reverse(files.base_offset));
        for (index, (files, kind)) in indexes.iter().chain(&logs).enumerate() {
            // The first part decides for all: a start keeps the parts below the lowest one that still ends in `.cleaned`.
            if logs.len() > 1 && index == new.len() - 1 {
                disk.sync_dir(dir)?;
            }
            disk.rename(
                &files.ending_in(CLEANED).path(*kind),
                &files.ending_in(SWAP).path(*kind),
            )?;
        }
        disk.sync_dir(dir)?;
        Ok(Swap {
            disk: Arc::clone(disk),
            dir: Arc::clone(dir),
            old: old.iter().flat_map(SegmentFiles::own).collect(),
            logs: logs.into_iter().rev().map(|(files, _)| files).collect(),
            indexes,
            stage: Stage::RemovingOld,
        })
    }

    /// What a crash has interrupted, by the names in a folder; `None` when nothing.
    pub(crate) fn interrupted(
        disk: &Arc<dyn Disk>,
        dir: &Arc<Path>,
        names: &[String],
    ) -> Result<Option<Swap>, ReadError> {
        let swapped = names
            .iter()
            .filter_map(|name| parse_name(name.strip_suffix(SWAP)?));
        let (mut replaced, mut logs, mut indexes) = (Vec::new(), Vec::new(), Vec::new());
        let mut damaged = None;
        for (base_offset, kind) in swapped {
            let files = SegmentFiles::new(dir, base_offset);
            if kind == FileKind::Log {
                let (end, damage) = end_of(&**disk, &files)?;
                damaged = damaged.or(damage);
                replaced.push(base_offset..end);
                logs.push(files);
            } else {
                indexes.push((files, kind));
            }
        }
        if logs.is_empty() && indexes.is_empty() {
            return Ok(None);
        }
        // The first of what they replace goes last. Without that, it is a damaged segment like any other.
        let first = replaced
            .iter()
            .map(|range| (range.start, FileKind::Log))
            .min_by_key(|it| it.0);
        if let Some(damage) = damaged.filter(|_| names.iter().any(|name| parse_name(name) == first)) {
            return Err(damage);
        }
        let is_old = |name: &&String| {
            parse_name(name).is_some_and(|(base_offset, kind)| {
                let is_replaced = replaced.iter().any(|range| range.contains(&base_offset));
                kind != FileKind::Snapshot && is_replaced
            })
        };
        Ok(Some(Swap {
            disk: Arc::clone(disk),
            dir: Arc::clone(dir),
            old: names.iter().filter(is_old).map(|name| dir.join(name)).collect(),
            logs,
            indexes,
            stage: Stage::RemovingOld,
        }))
    }

    /// Does what is left to do.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        while self.stage != Stage::Done {
            let next = match self.stage {
                Stage::RemovingOld => {
                    while let Some(path) = self.old.last() {
                        self.disk.remove_file_if_there(path)?;
                        self.old.pop();
                    }
                    Stage::NamingLogs
                }
                Stage::NamingLogs => {
                    while let Some(files) = self.logs.last() {
                        self.name(files, FileKind::Log)?;
                        self.logs.pop();
                    }
                    Stage::NamingIndexes
                }
                Stage::NamingIndexes | Stage::Done => {
                    while let Some((files, kind)) = self.indexes.last() {
                        self.name(files, *kind)?;
                        self.indexes.pop();
                    }
                    Stage::Done
                }
            };
            self.disk.sync_dir(&self.dir)?;
            self.stage = next;
        }
        Ok(())
    }

    fn name(&self, files: &SegmentFiles, kind: FileKind) -> io::Result<()> {
        self.disk
            .rename(&files.ending_in(SWAP).path(kind), &files.path(kind))
    }
}

/// The offset behind the last batch of a segment that waits for its name; behind its base where it has none. With it the
/// damage, where that is not the end of its file.
fn end_of(disk: &dyn Disk, files: &SegmentFiles) -> io::Result<(Offset, Option<ReadError>)> {
    let file = disk.open_read(&files.ending_in(SWAP).log())?;
    let mut scanner = Scanner::new(&*file, 0, file.len()?);
    let mut end = Offset(files.base_offset.0.saturating_add(1));
    loop {
        match scanner.step()? {
            Step::Entry(entry) => end = entry.next_offset(),
            Step::End => return Ok((end, None)),
            Step::Broken(error) => {
                let damage = ReadError::BrokenSwap {
                    segment: files.base_offset,
                    position: scanner.position(),
                    error,
                };
                return Ok((end, Some(damage)));
            }
        }
    }
}

/// Removes what was written and not decided on. What was on its way to count goes first, durably: without the rest it would
/// look decided.
pub(crate) fn remove_unfinished(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    undecide(disk, dir)?;
    let names = disk.list(dir)?;
    for ending in [SWAP, CLEANED] {
        let mut unfinished = names
            .iter()
            .filter(|entry| entry.name.ends_with(ending))
            .peekable();
        if unfinished.peek().is_none() {
            continue;
        }
        unfinished.try_for_each(|entry| disk.remove_file_if_there(&dir.join(&entry.name)))?;
        disk.sync_dir(dir)?;
    }
    Ok(())
}

/// Renames the first of several swapped logs back, so that a crash during their removal leaves none that looks decided.
fn undecide(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let names = disk.list(dir)?;
    let swapped = names
        .iter()
        .filter_map(|it| parse_name(it.name.strip_suffix(SWAP)?));
    let logs = swapped.filter(|(_, kind)| *kind == FileKind::Log);
    let mut bases: Vec<Offset> = logs.map(|(base_offset, _)| base_offset).collect();
    bases.sort();
    if let [first, _, ..] = bases[..] {
        let files = SegmentFiles::new(&Arc::from(dir), first);
        disk.rename(&files.ending_in(SWAP).log(), &files.ending_in(CLEANED).log())?;
        disk.sync_dir(dir)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use disk::SimDisk;

    #[test]
    fn a_part_of_an_abandoned_swap_never_looks_decided() {
        let dir = Path::new("/log");
        let part = |base, ending| {
            SegmentFiles::new(&Arc::from(dir), Offset(base))
                .ending_in(ending)
                .log()
        };
        for (seed, calls) in (0..20).flat_map(|seed| (0..10).map(move |calls| (seed, calls))) {
            let disk = SimDisk::new(seed);
            disk.create_dir_all(dir).unwrap();
            disk.sync_dir(Path::new("/")).unwrap();
            for base in [0, 122] {
                disk.open_or_create(&part(base, SWAP)).unwrap();
            }
            disk.sync_dir(dir).unwrap();

            disk.cut_power_after(calls);
            let _ = remove_unfinished(&disk, dir);
            disk.crash();

            let names = disk.list(dir).unwrap();
            let has = |path: PathBuf| names.iter().any(|it| dir.join(&it.name) == path);
            let is_whole_or_gone = has(part(0, SWAP)) == has(part(122, SWAP));
            assert!(
                is_whole_or_gone || has(part(0, CLEANED)),
                "seed {seed}, {calls} calls"
            );
        }
    }
}
