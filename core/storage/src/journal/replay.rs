//! Reading what a journal holds: for a recovery, and for tools.

mod legacy;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use model::Offset;

use super::entry::{self, FIXED, InRound, JournalHead, JournalKey, JournalKind};
use super::mark::{Mark, NOTE, Noted};
use super::{Journal, NAMES, PAGE, pages, witness};
use disk::{Disk, DiskFile, is_no_file};

/// Entries whose partition could not be opened when the journal was replayed.
const KEPT: &str = "gracchus-journal-kept";

/// What is behind the name of a file that was set aside because it is damaged.
const DAMAGED: &str = ".damaged";

/// Whether a name is that of a file of a journal, set aside or not.
pub fn is_journal(name: &str) -> bool {
    let Some(aside) = name.strip_suffix(DAMAGED) else {
        return is_in_use(name);
    };
    is_in_use(aside) || aside.rsplit_once('.').is_some_and(|(name, _)| is_in_use(name))
}

/// Where a damaged file is set aside, beside those that were before.
pub(crate) fn aside(disk: &dyn Disk, dir: &Path, name: &str) -> io::Result<PathBuf> {
    let mut path = dir.join(format!("{name}{DAMAGED}"));
    let mut number = 2;
    while disk.exists(&path)? {
        path = dir.join(format!("{name}.{number}{DAMAGED}"));
        number += 1;
    }
    Ok(path)
}

fn is_in_use(name: &str) -> bool {
    NAMES.contains(&name) || name == NOTE || name == KEPT
}

/// Whether a directory has files of a journal that the next start reads.
pub fn has_journal(disk: &dyn Disk, dir: &Path) -> io::Result<bool> {
    Ok(disk.list(dir)?.iter().any(|entry| is_in_use(&entry.name)))
}

/// An entry, as it lies in a file of the journal.
#[derive(Clone, Debug)]
pub struct JournalEntry {
    /// The place of its first byte.
    pub position: u64,
    /// What it says, and of whom.
    pub head: JournalHead,
    /// The batches.
    pub batches: Bytes,
}

/// Steps over the entries of one file. What is not sound, or does not follow, ends it: the last round may have been cut.
/// But a later round behind it tells of damage, since a round is written when the one before is durable: that is noted,
/// and the later rounds are read.
pub struct JournalReader {
    file: Arc<dyn DiskFile>,
    /// What the file says of itself.
    mark: Option<Mark>,
    /// Whether it holds what was kept for later: written in one piece, without rounds.
    is_kept: bool,
    position: u64,
    end: u64,
    expected: Option<u64>,
    damage: Option<u64>,
}

impl JournalReader {
    /// Opens a file of a journal, which goes by its name.
    pub fn open(disk: &dyn Disk, path: &Path) -> io::Result<JournalReader> {
        let file = disk.open_read(path)?;
        let name = path.file_name().unwrap_or_default().as_encoded_bytes();
        let is_kept = name.starts_with(KEPT.as_bytes());
        let mark = Mark::read(&*file)?;
        Ok(JournalReader {
            end: file.len()?,
            file,
            position: if is_kept { 0 } else { PAGE },
            expected: if is_kept {
                Some(0)
            } else {
                mark.map(|mark| mark.first)
            },
            mark,
            is_kept,
            damage: None,
        })
    }

    /// Where the first entry is missing that must have been there, by those behind it; known at the end.
    pub fn damage(&self) -> Option<u64> {
        self.damage
    }

    fn entry_at(&self, position: u64) -> io::Result<Option<JournalEntry>> {
        let left = self.end.saturating_sub(position);
        if left < FIXED as u64 {
            return Ok(None);
        }
        let mut start = [0; 8];
        self.file.read_exact_at(&mut start, position)?;
        let Some(size) = entry::size_of(&start).filter(|size| *size as u64 <= left) else {
            return Ok(None);
        };
        let mut bytes = vec![0; size];
        self.file.read_exact_at(&mut bytes, position)?;
        let Some((head, batches)) = entry::parse(&bytes) else {
            return Ok(None);
        };
        Ok(Some(JournalEntry {
            position,
            head,
            batches: Bytes::from(bytes).slice(batches..),
        }))
    }

    /// The entry at a place, if it is the next one.
    fn next_at(&self, position: u64) -> io::Result<Option<JournalEntry>> {
        let found = self.entry_at(position)?;
        Ok(found.filter(|entry| {
            self.expected
                .is_none_or(|expected| expected == entry.head.sequence)
        }))
    }

    /// The first entry of a round at a page, if its number is later than expected by at most what a file can hold.
    fn later_round_at(&self, page: u64) -> io::Result<Option<JournalEntry>> {
        if let Some(expected) = self.expected {
            // Not read whole for nothing: what a client wrote may look like the start of many an entry.
            let missing_max = self.end / FIXED as u64;
            let mut start = [0; FIXED];
            let length = FIXED.min(usize::try_from(self.end - page).unwrap_or(FIXED));
            let start = start.get_mut(..length).unwrap_or_default();
            self.file.read_exact_at(start, page)?;
            let missing = entry::claimed_sequence(start).and_then(|found| found.checked_sub(expected));
            if !missing.is_some_and(|missing| (1..=missing_max).contains(&missing)) {
                return Ok(None);
            }
        }
        let found = self.entry_at(page)?;
        Ok(found.filter(|entry| entry.head.in_round == InRound::First))
    }

    /// Where nothing follows: a later round, should there be one. One that leaves no room for the missing entries is
    /// misplaced, and only proves the damage.
    fn behind_damage(&mut self) -> io::Result<Option<JournalEntry>> {
        let mut page = pages(self.position);
        while page < self.end {
            if let Some(entry) = self.later_round_at(page)? {
                self.damage.get_or_insert(self.position);
                let room = (page - self.position) / FIXED as u64;
                if self
                    .expected
                    .is_none_or(|it| entry.head.sequence <= it.saturating_add(room))
                {
                    return Ok(Some(entry));
                }
            }
            page += PAGE;
        }
        Ok(None)
    }

    fn next_entry(&mut self) -> io::Result<Option<JournalEntry>> {
        let mut found = self.next_at(self.position)?;
        if found.is_none() && !self.is_kept {
            // The next round begins at the next page.
            let round = self.next_at(pages(self.position))?;
            found = round.filter(|entry| entry.head.in_round == InRound::First);
        }
        if found.is_none() && !self.is_kept {
            found = self.behind_damage()?;
        }
        if found.is_none() && self.is_kept && self.position < self.end {
            // Written in one piece, and never in part.
            self.damage = Some(self.position);
        }
        if let Some(entry) = &found {
            let size = entry::entry_size(&entry.head.key, entry.batches.len() as u64);
            self.position = entry.position + size;
            self.expected = entry.head.sequence.checked_add(1);
        }
        Ok(found)
    }
}

impl Iterator for JournalReader {
    type Item = io::Result<JournalEntry>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_entry().transpose()
    }
}

/// What a journal holds of one partition, oldest first.
#[derive(Clone, Debug, Default)]
pub struct JournalRows(Vec<Row>);

#[derive(Clone, Debug)]
struct Row {
    base_offset: Offset,
    file: Arc<dyn DiskFile>,
    range: Range<u64>,
}

impl JournalRows {
    /// Where the log ended before the first batches.
    pub(crate) fn first_base(&self) -> Option<Offset> {
        self.0.first().map(|row| row.base_offset)
    }

    /// The batches of each entry, with where the log ended before them.
    pub(crate) fn batches(&self) -> impl Iterator<Item = io::Result<(Offset, Bytes)>> {
        self.0.iter().map(|row| {
            let length = usize::try_from(row.range.end - row.range.start).map_err(io::Error::other)?;
            let mut bytes = vec![0; length];
            row.file.read_exact_at(&mut bytes, row.range.start)?;
            Ok((row.base_offset, Bytes::from(bytes)))
        })
    }
}

/// One of the files.
struct File {
    name: &'static str,
    reader: JournalReader,
}

impl File {
    /// `None` where there is none, or something that is no file.
    fn open(disk: &dyn Disk, dir: &Path, name: &'static str) -> io::Result<Option<File>> {
        match JournalReader::open(disk, &dir.join(name)) {
            Ok(reader) => Ok(Some(File { name, reader })),
            Err(error) if error.kind() == io::ErrorKind::NotFound || is_no_file(&error) => Ok(None),
            Err(error) => Err(in_file(name)(error)),
        }
    }

    /// What is wrong with it as a whole.
    fn fault(&self, newest: &Mark) -> Option<String> {
        let length = self.reader.end;
        Some(match self.reader.mark {
            _ if length != newest.bytes => {
                format!("has {length} bytes, expected {}", newest.bytes)
            }
            None => "has a corrupt header".to_owned(),
            Some(mark) if mark.journal != newest.journal => "belongs to another journal".to_owned(),
            Some(mark) if mark.turn.saturating_add(1) < newest.turn => {
                "is an outdated version of the file".to_owned()
            }
            Some(_) => return None,
        })
    }

    /// All entries that are there.
    fn entries(&mut self) -> io::Result<Vec<(JournalHead, Row)>> {
        let mut entries = Vec::new();
        while let Some(entry) = self.reader.next_entry().map_err(in_file(self.name))? {
            let end = self.reader.position;
            let row = Row {
                base_offset: entry.head.base_offset,
                file: Arc::clone(&self.reader.file),
                range: end - entry.batches.len() as u64..end,
            };
            entries.push((entry.head, row));
        }
        Ok(entries)
    }

    /// What was found to be missing in its middle.
    fn damage(&self) -> Option<String> {
        let position = self.reader.damage?;
        Some(format!("{} is corrupt at byte {position}", self.name))
    }

    /// As much of a page as the file has.
    fn page(&self, number: u64) -> io::Result<Vec<u8>> {
        let position = (number * PAGE).min(self.reader.end);
        let mut page = vec![0; PAGE.min(self.reader.end - position) as usize];
        self.reader.file.read_exact_at(&mut page, position)?;
        Ok(page)
    }

    /// Whether nothing was ever written to it.
    fn is_blank(&self) -> io::Result<bool> {
        Ok(self.page(0)?.iter().all(|byte| *byte == 0))
    }

    /// Whether its creation never finished: it is blank, or has a part of a mark and no entry.
    fn is_unfinished(&self) -> io::Result<bool> {
        let has_no_entry = self.page(1)?.iter().all(|byte| *byte == 0);
        Ok(self.is_blank()? || has_no_entry && Mark::is_partly_written(&self.page(0)?))
    }
}

/// Says which of the files an error is about.
fn in_file(name: &'static str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{name}: {error}"))
}

/// The file of the turn before the newest one, and that of the newest, as far as they are there. What is wrong goes to
/// `damage`.
fn in_turns(
    files: [Option<File>; 2],
    newest: &Mark,
    damage: &mut Vec<String>,
) -> io::Result<[Option<File>; 2]> {
    let [mut before, mut last] = [None, None];
    let mut doubtful = Vec::new();
    for (name, file) in NAMES.iter().zip(files) {
        let Some(file) = file else {
            damage.push(format!("{name} is missing"));
            continue;
        };
        if let Some(fault) = file.fault(newest) {
            damage.push(format!("{name} {fault}"));
            doubtful.push(file);
            continue;
        }
        let is_newest = file.reader.mark.is_some_and(|mark| mark.turn == newest.turn);
        let place = if is_newest { &mut last } else { &mut before };
        match place {
            None => *place = Some(file),
            Some(File { name: other, .. }) => damage.push(format!("{name} is a duplicate of {other}")),
        }
    }
    for file in doubtful {
        // Its first entry tells, or the place that is left: what does not belong there has no number that fits.
        let first = file.reader.entry_at(PAGE).map_err(in_file(file.name))?;
        let is_newest = first.is_some_and(|entry| entry.head.sequence == newest.first);
        let place = match is_newest && last.is_none() || before.is_some() {
            true => &mut last,
            false => &mut before,
        };
        place.get_or_insert(file);
    }
    Ok([before, last])
}

/// What an unclean end left in the journal of a directory.
#[derive(Debug, Default)]
pub struct JournalContent {
    rows: BTreeMap<JournalKey, JournalRows>,
    /// Whether there are files to be removed.
    is_present: bool,
    is_deleted: bool,
    /// Whether what was kept at an earlier start is damaged.
    is_kept_damaged: bool,
    /// Names of its files that something else has: a folder, a pipe.
    no_files: Vec<&'static str>,
    /// The files of the first release's journal that were read, the older one first.
    legacy: Vec<&'static str>,
    damage: Vec<String>,
    /// Whether entries may be missing by that.
    is_in_part: bool,
}

/// What becomes of the files of a journal that was replayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replayed {
    /// The segments have everything: they go.
    Whole,
    /// Something could not be replayed: they are kept under other names, for somebody to look at.
    InPart,
}

impl JournalContent {
    /// Reads it: what could not be replayed at an earlier start, and both files in the order of their entries. Batches
    /// stay on the disk.
    pub fn read(disk: &dyn Disk, dir: &Path) -> io::Result<JournalContent> {
        let mut content = JournalContent::default();
        for name in [KEPT, NOTE, NAMES[0], NAMES[1]] {
            if disk
                .open_read(&dir.join(name))
                .is_err_and(|error| is_no_file(&error))
            {
                content.damage.push(format!("{name} is not a regular file"));
                content.no_files.push(name);
                content.is_in_part |= name == KEPT;
            }
        }
        if let Some(mut kept) = File::open(disk, dir, KEPT)? {
            let entries = kept.entries()?;
            content.is_kept_damaged = kept.reader.damage.is_some();
            content.damage.extend(kept.damage());
            content.is_in_part |= content.is_kept_damaged;
            content.take(entries);
        }
        let noted = Noted::read(disk, dir).map_err(in_file(NOTE))?;
        let files = [File::open(disk, dir, NAMES[0])?, File::open(disk, dir, NAMES[1])?];
        content.is_present = !matches!(noted, Noted::Nothing | Noted::Missing)
            || files.iter().any(Option::is_some)
            || !content.no_files.is_empty()
            || disk.exists(&dir.join(KEPT))?;
        content.is_deleted =
            noted == Noted::Missing && files.iter().all(Option::is_none) && !content.is_kept_damaged;
        if noted == Noted::Closed {
            return Ok(content);
        }
        let own = match noted {
            Noted::Mark(mark) => Some(mark),
            _ => None,
        };
        let marks = files.iter().flatten().filter_map(|file| file.reader.mark);
        let marks = marks.filter(|mark| own.is_none_or(|own| own.journal == mark.journal));
        match marks.chain(own).max_by_key(|mark| mark.turn) {
            Some(newest) => content.read_turns(files, noted, newest)?,
            None => content.tell_of_unmarked(&files, noted)?,
        }
        Ok(content)
    }

    /// Reads what the two files hold of the newest turn and the one before it.
    fn read_turns(&mut self, files: [Option<File>; 2], noted: Noted, newest: Mark) -> io::Result<()> {
        let mut damage = Vec::new();
        match noted {
            Noted::Nothing | Noted::Missing => damage.push(format!("{NOTE} is missing")),
            Noted::Unreadable => damage.push(format!("{NOTE} is corrupt")),
            _ => {}
        }
        // Without the small file, a file that has lost its mark may have had a later turn.
        let is_unmarked = |file: &Option<File>| file.as_ref().is_none_or(|it| it.fault(&newest).is_some());
        let mut is_in_part = !matches!(noted, Noted::Mark(_)) && files.iter().any(is_unmarked);
        let [before, last] = in_turns(files, &newest, &mut damage)?;
        let (mut entries, mut was_written) = (Vec::new(), false);
        is_in_part |= last.is_none() || before.is_none() && newest.before < newest.first;
        if let Some(mut file) = before {
            file.reader.expected = Some(newest.before);
            entries = file.entries()?;
            was_written = !entries.is_empty() || file.reader.damage.is_some();
            // A failed write leaves at most one round of the newest turn's numbers. A second one proves that the first was durable.
            let is_later_round =
                |head: &JournalHead| head.in_round == InRound::First && head.sequence > newest.first;
            if entries.iter().any(|(head, _)| is_later_round(head)) {
                damage.push(format!(
                    "{} has entries that are newer than its header",
                    file.name
                ));
                is_in_part = true;
            }
            entries.retain(|(head, _)| head.sequence < newest.first);
            let next = entries
                .last()
                .map_or(newest.before, |(head, _)| head.sequence + 1);
            damage.extend(file.damage());
            is_in_part |= file.reader.damage.is_some() || next < newest.first;
            if next < newest.first {
                let missing = newest.first - next;
                damage.push(format!("{} is missing its last {missing} entries", file.name));
            }
        }
        if let Some(mut file) = last {
            file.reader.expected = Some(newest.first);
            let found = file.entries()?;
            damage.extend(file.damage());
            // Where only its start is damaged, the first entry is there.
            let is_cut = file.reader.end < newest.bytes || found.is_empty();
            is_in_part |= file.reader.damage.is_some() || is_cut && file.fault(&newest).is_some();
            was_written |= !found.is_empty() || file.reader.damage.is_some();
            entries.extend(found);
        }
        // A crash while the journal was made leaves some of the files, and nothing in them.
        if noted != Noted::Nothing || newest.turn > 1 || was_written {
            self.is_in_part |= is_in_part;
            self.damage.extend(damage);
        }
        self.take(entries);
        Ok(())
    }

    /// Nothing says what the files have to hold.
    fn tell_of_unmarked(&mut self, files: &[Option<File>; 2], noted: Noted) -> io::Result<()> {
        match noted {
            Noted::Missing => self.damage.push(format!("{NOTE} is missing")),
            Noted::Unreadable => self.damage.push(format!("{NOTE} is corrupt")),
            _ => {}
        }
        for (name, file) in NAMES.iter().zip(files) {
            match file {
                Some(file) if noted != Noted::Nothing || !file.is_unfinished().map_err(in_file(name))? => {
                    self.damage.push(format!("{name} has a corrupt header"));
                }
                None if noted == Noted::Missing => self.damage.push(format!("{name} is missing")),
                _ => {}
            }
        }
        self.is_in_part |= !self.damage.is_empty();
        Ok(())
    }

    fn take(&mut self, entries: Vec<(JournalHead, Row)>) {
        for (head, row) in entries {
            match head.kind {
                JournalKind::Void => {
                    self.rows.remove(&head.key);
                }
                JournalKind::Batches => self.rows.entry(head.key).or_default().0.push(row),
            }
        }
    }

    /// What is damaged of it, a line each.
    pub fn damage(&self) -> &[String] {
        &self.damage
    }

    /// Whether damage may have cost entries: of which partitions is not known.
    pub fn is_in_part(&self) -> bool {
        self.is_in_part
    }

    /// Whether there are files that the end of the start removes, or sets aside.
    pub fn is_present(&self) -> bool {
        self.is_present
    }

    /// Whether there was a journal, and nothing of it is left to set aside.
    pub fn is_deleted(&self) -> bool {
        self.is_deleted
    }

    /// Whether nothing is to be replayed.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Whose batches it holds.
    pub fn keys(&self) -> impl Iterator<Item = &JournalKey> {
        self.rows.keys()
    }

    /// What it holds of a partition.
    pub fn rows(&self, key: &JournalKey) -> JournalRows {
        self.rows.get(key).cloned().unwrap_or_default()
    }

    /// Removes the journal, or sets it aside: all that was replayed is durable in the segments. What belongs to `kept`,
    /// partitions that could not be opened, is there at the next start.
    pub fn finish(
        self,
        disk: &dyn Disk,
        dir: &Path,
        kept: &BTreeSet<JournalKey>,
        replayed: Replayed,
    ) -> io::Result<()> {
        // A start that had no room for them left one.
        disk.remove_file_if_there(&dir.join(format!("{KEPT}.tmp")))?;
        disk.remove_file_if_there(&dir.join(format!("{NOTE}.tmp")))?;
        for name in &self.no_files {
            disk.rename(&dir.join(name), &aside(disk, dir, name)?)?;
            disk.sync_dir(dir)?;
        }
        if !self.is_present {
            return witness::remove(disk, dir);
        }
        let mut content = Vec::new();
        let mut sequence = 0;
        for (key, rows) in self.rows.iter().filter(|(key, _)| kept.contains(key)) {
            for row in rows.batches() {
                let (base_offset, batches) = row?;
                let start = content.len();
                let number = (sequence, InRound::Later);
                entry::begin(&mut content, number, JournalKind::Batches, key, base_offset);
                content.extend_from_slice(&batches);
                entry::finish(&mut content, start);
                sequence += 1;
            }
        }
        let path = dir.join(KEPT);
        if self.is_kept_damaged {
            disk.replace(&aside(disk, dir, KEPT)?, &disk.read(&path)?)?;
        }
        if !content.is_empty() {
            disk.replace(&path, &content)?;
        } else if disk.exists(&path)? {
            disk.remove_file(&path)?;
            disk.sync_dir(dir)?;
        }
        self.finish_legacy(disk, dir, replayed)?;
        if replayed == Replayed::InPart {
            witness::remove(disk, dir)?;
            // The small file last: as long as it is there, so must be the others.
            for name in [NAMES[0], NAMES[1], NOTE] {
                if disk.exists(&dir.join(name))? {
                    disk.rename(&dir.join(name), &aside(disk, dir, name)?)?;
                    disk.sync_dir(dir)?;
                }
            }
        }
        Journal::remove(disk, dir)
    }
}
