//! The journal of the first release. Its entries are today's, but its two files have other names and no marks: entries
//! start at byte 0, and a blank first page means that a file holds nothing.

use std::io;
use std::path::Path;

use super::{File, JournalContent, Replayed, aside, in_file};
use crate::journal::entry::{self, FIXED};
use crate::shutdown::{LIVES, Shutdown};
use disk::Disk;

const NAMES: [&str; 2] = ["gracchus-journal-0", "gracchus-journal-1"];

impl JournalContent {
    /// Adds what the first release left in its journal after an unclean shutdown.
    ///
    /// The files are ignored once another broker has run on the directory: a log may have been truncated since, and
    /// they would not say so.
    pub fn read_legacy(&mut self, disk: &dyn Disk, dir: &Path, shutdown: Shutdown) -> io::Result<()> {
        if shutdown == Shutdown::Clean || disk.exists(&dir.join(LIVES))? {
            return Ok(());
        }
        let mut files = Vec::new();
        for name in NAMES {
            if let Some(mut file) = File::open(disk, dir, name)? {
                let mut start = [0; FIXED];
                file.reader.file.read_at(&mut start, 0).map_err(in_file(name))?;
                (file.reader.position, file.reader.expected) = (0, entry::claimed_sequence(&start));
                files.push(file);
            }
        }
        files.sort_by_key(|file| file.reader.expected);
        let (known_damage, mut next) = (self.damage.len(), None);
        for mut file in files {
            self.is_present = true;
            self.legacy.push(file.name);
            let Some(first) = file.reader.expected else {
                if !file.is_blank().map_err(in_file(file.name))? {
                    self.damage.push(format!("{} has a corrupt header", file.name));
                }
                continue;
            };
            if let Some(missing) = next.and_then(|next| first.checked_sub(next)).filter(|it| *it > 0) {
                self.damage
                    .push(format!("{missing} entries are missing before {}", file.name));
            }
            self.take(file.entries()?);
            self.damage.extend(file.damage());
            next = file.reader.expected;
        }
        self.is_in_part |= self.damage.len() > known_damage;
        Ok(())
    }

    /// Removes those files or sets them aside, the older one first: the newer one may void its entries.
    pub(super) fn finish_legacy(&self, disk: &dyn Disk, dir: &Path, replayed: Replayed) -> io::Result<()> {
        for name in &self.legacy {
            match replayed {
                Replayed::Whole => disk.remove_file(&dir.join(name))?,
                Replayed::InPart => disk.rename(&dir.join(name), &aside(disk, dir, name)?)?,
            }
            disk.sync_dir(dir)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use model::{Offset, TopicPartition, Uuid};

    use super::*;
    use crate::journal::{InRound, JournalKey, JournalKind, PAGE};
    use disk::SimDisk;
    use disk::create_dir_durably;

    fn dir() -> &'static Path {
        Path::new("/data")
    }

    fn key() -> JournalKey {
        JournalKey {
            topic_id: Uuid([7; 16]),
            topic_partition: TopicPartition::new("t", 0),
        }
    }

    /// A page for each round; a round has one entry whose base offset is its number, and `None` is a blank page.
    fn disk_with(files: [&[Option<u8>]; 2]) -> SimDisk {
        let disk = SimDisk::new(1);
        create_dir_durably(&disk, dir()).unwrap();
        for (name, rounds) in NAMES.iter().zip(files) {
            let mut content = Vec::new();
            for round in rounds {
                let start = content.len();
                if let Some(number) = *round {
                    let (sequence, base) = ((number.into(), InRound::First), Offset(number.into()));
                    entry::begin(&mut content, sequence, JournalKind::Batches, &key(), base);
                    content.push(number);
                    entry::finish(&mut content, start);
                }
                content.resize(start + PAGE as usize, 0);
            }
            disk.replace(&dir().join(name), &content).unwrap();
        }
        disk
    }

    fn read(disk: &SimDisk, shutdown: Shutdown) -> (JournalContent, Vec<i64>) {
        let mut content = JournalContent::read(disk, dir()).unwrap();
        content.read_legacy(disk, dir(), shutdown).unwrap();
        let rounds = content
            .rows(&key())
            .batches()
            .map(|row| row.unwrap().0.0)
            .collect();
        (content, rounds)
    }

    #[test]
    fn both_legacy_files_are_replayed_in_order_and_then_removed() {
        // Round 1 is left from the file's previous use.
        let disk = disk_with([&[Some(6), Some(1)], &[Some(4), Some(5)]]);
        let (content, rounds) = read(&disk, Shutdown::Unclean);
        assert_eq!((rounds, content.is_in_part()), (vec![4, 5, 6], false));
        content
            .finish(&disk, dir(), &BTreeSet::new(), Replayed::Whole)
            .unwrap();
        assert!(disk.list(dir()).unwrap().is_empty());
    }

    #[test]
    fn a_legacy_file_with_a_blank_first_page_holds_nothing() {
        let (content, rounds) = read(&disk_with([&[None, Some(1)], &[Some(4)]]), Shutdown::Unclean);
        assert_eq!((rounds, content.is_in_part()), (vec![4], false));
    }

    #[test]
    fn a_gap_in_or_between_legacy_files_is_damage() {
        for disk in [
            disk_with([&[Some(4), None, Some(6)], &[None]]),
            disk_with([&[Some(4)], &[Some(6)]]),
        ] {
            let (content, rounds) = read(&disk, Shutdown::Unclean);
            assert_eq!((rounds, content.is_in_part()), (vec![4, 6], true));
        }
    }

    #[test]
    fn legacy_files_are_ignored_once_another_broker_has_run() {
        let disk = disk_with([&[Some(4)], &[None]]);
        assert!(read(&disk, Shutdown::Clean).0.is_empty());
        disk.replace(&dir().join(LIVES), b"5\n").unwrap();
        assert!(read(&disk, Shutdown::Unclean).0.is_empty());
    }
}
