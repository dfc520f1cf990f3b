//! A segment file whose appends may wait in memory, and then bypass the page cache (`docs/design/storage.md`). Kafka has no
//! counterpart.
//!
//! Deferred bytes are lost with the process, so they count as no safer than unsynced ones. Through this handle they are part of
//! the file: reads see them, and every sync, truncation or other write first writes them out, in order.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};

use wire::FileSource;

use super::revocable::Access;
use super::write_buffers::{Lease, Share, WriteBuffers};
use super::{DiskFile, Shortage, UNCACHED_ALIGNMENT as PAGE, write_directly};
use crate::locks::locked;

/// Less than this goes through the page cache, from which one sync writes many files at once.
const DIRECT_MIN: usize = 32 << 10;
/// A smaller first append suggests a slow partition.
const BUSY_APPEND: usize = 8 << 10;

/// See the module.
#[derive(Debug)]
pub(super) struct DeferringFile {
    file: Arc<dyn DiskFile>,
    buffers: Arc<WriteBuffers>,
    access: Arc<Access>,
    me: Weak<DeferringFile>,
    /// The end of the file. Never held while the disk is waited for.
    deferred: Mutex<Deferred>,
    /// Whether `deferred` has any chunk. Changed under its lock.
    has_deferred: AtomicBool,
    /// Held while chunks are written.
    writing: Mutex<()>,
    is_listed: AtomicBool,
}

#[derive(Debug, Default)]
struct Deferred {
    /// They take no more bytes. Each stays here until it is written.
    closed: VecDeque<Arc<Chunk>>,
    filling: Option<Chunk>,
}

/// Consecutive bytes of the file. Each has the same place in a page of memory as in a page of the file.
#[derive(Debug)]
struct Chunk {
    memory: Lease,
    /// The position of the first byte.
    start: u64,
}

/// How much of what is deferred is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    FullChunks,
    All,
}

fn place_in_page(position: u64) -> usize {
    usize::try_from(position % PAGE as u64).unwrap_or(0)
}

impl Chunk {
    fn new(mut memory: Lease, start: u64) -> Chunk {
        memory.bytes.resize(place_in_page(start), 0);
        Chunk { memory, start }
    }

    fn bytes(&self) -> &[u8] {
        self.memory
            .bytes
            .get(place_in_page(self.start)..)
            .unwrap_or_default()
    }

    fn end(&self) -> u64 {
        self.start + self.bytes().len() as u64
    }

    fn room(&self) -> usize {
        self.memory.bytes.capacity() - self.memory.bytes.len()
    }

    /// Its bytes before the first page boundary, its whole pages, and the rest.
    fn parts(&self) -> [&[u8]; 3] {
        let bytes = self.bytes();
        let (head, rest) = bytes.split_at(bytes.len().min((PAGE - place_in_page(self.start)) % PAGE));
        let (pages, tail) = rest.split_at(rest.len() - rest.len() % PAGE);
        [head, pages, tail]
    }
}

impl Deferred {
    fn chunks(&self) -> impl DoubleEndedIterator<Item = &Chunk> {
        self.closed.iter().map(|chunk| &**chunk).chain(&self.filling)
    }

    fn range(&self) -> Option<Range<u64>> {
        Some(self.chunks().next()?.start..self.chunks().next_back()?.end())
    }

    /// Copies the deferred part of a range of the file to its place in `buffer`.
    fn copy_to(&self, buffer: &mut [u8], position: u64) {
        let index = |distance: u64| usize::try_from(distance).unwrap_or(usize::MAX);
        for chunk in self
            .chunks()
            .skip(self.closed.partition_point(|it| it.end() <= position))
        {
            let from = chunk.bytes().get(index(position.saturating_sub(chunk.start))..);
            let Some((from, to)) = from.zip(buffer.get_mut(index(chunk.start.saturating_sub(position))..))
            else {
                return;
            };
            let length = from.len().min(to.len());
            to.split_at_mut(length).0.copy_from_slice(from.split_at(length).0);
        }
    }
}

impl DeferringFile {
    pub(super) fn new(
        file: Arc<dyn DiskFile>,
        buffers: Arc<WriteBuffers>,
        access: Arc<Access>,
    ) -> Arc<DeferringFile> {
        Arc::new_cyclic(|me| DeferringFile {
            file,
            buffers,
            access,
            me: me.clone(),
            deferred: Mutex::default(),
            has_deferred: AtomicBool::new(false),
            writing: Mutex::default(),
            is_listed: AtomicBool::new(false),
        })
    }

    /// The pool has forgotten this file.
    pub(super) fn unlist(&self) {
        self.is_listed.store(false, Ordering::SeqCst);
    }

    /// Has the pool's writer see this file.
    pub(super) fn list(&self) {
        if !self.is_listed.load(Ordering::SeqCst) && !self.is_listed.swap(true, Ordering::SeqCst) {
            self.buffers.list(self.me.clone());
        }
    }

    /// Takes an append into memory, whole or not at all.
    fn defer(&self, slices: &[IoSlice<'_>], position: u64) -> bool {
        let length: usize = slices.iter().map(|slice| slice.len()).sum();
        let mut deferred = locked(&self.deferred);
        let range = deferred.range();
        if range.as_ref().is_some_and(|range| range.end != position) {
            return false;
        }
        let needed = match &deferred.filling {
            Some(chunk) => length.saturating_sub(chunk.room()),
            None => place_in_page(position) + length,
        };
        let share = match range {
            Some(_) => Share::All,
            None if length < BUSY_APPEND => Share::Half,
            None => Share::ThreeQuarters,
        };
        let leases = if needed == 0 {
            Some(Vec::new())
        } else {
            self.buffers.lease(needed, share)
        };
        let Some(mut leases) = leases else {
            return false;
        };
        let mut position = position;
        for mut bytes in slices.iter().map(|slice| &**slice) {
            while !bytes.is_empty() {
                let chunk = deferred
                    .filling
                    .take()
                    .or_else(|| Some(Chunk::new(leases.pop()?, position)));
                let mut chunk = chunk.expect("chunks were leased for all bytes");
                let (taken, rest) = bytes.split_at(bytes.len().min(chunk.room()));
                chunk.memory.bytes.extend_from_slice(taken);
                (bytes, position) = (rest, chunk.end());
                if chunk.room() == 0 {
                    deferred.closed.push_back(Arc::new(chunk));
                    self.buffers.note_filled();
                } else {
                    deferred.filling = Some(chunk);
                }
            }
        }
        self.has_deferred
            .store(deferred.range().is_some(), Ordering::Release);
        true
    }

    /// Writes deferred chunks to the file. After an error they stay deferred.
    pub(super) fn write_out(&self, extent: Extent) -> io::Result<()> {
        let lacks_space = |error: &io::Error| Shortage::behind(error) == Some(Shortage::Space);
        match self.try_write_out(extent) {
            Err(error) if lacks_space(&error) => {
                // Taken first: the next reserve has a deadline of its own.
                let wait = self.buffers.space_wait();
                let is_first = self.buffers.release_reserve();
                while let Err(error) = self.try_write_out(Extent::All) {
                    if !(lacks_space(&error) && wait.as_ref().is_some_and(|wait| wait.pause())) {
                        return Err(error);
                    }
                }
                // The other files need the freed space before new appends take it.
                if is_first {
                    self.buffers.write_all()
                } else {
                    Ok(())
                }
            }
            written => written,
        }
    }

    fn try_write_out(&self, extent: Extent) -> io::Result<()> {
        if !self.has_deferred.load(Ordering::Acquire) {
            return Ok(());
        }
        let _writing = locked(&self.writing);
        let chunks: Vec<Arc<Chunk>> = {
            let mut deferred = locked(&self.deferred);
            let last = deferred.filling.take_if(|_| extent == Extent::All);
            deferred.closed.extend(last.map(Arc::new));
            deferred.closed.iter().cloned().collect()
        };
        // A directory that has failed may be in use again, with other records at these positions.
        self.access.call(|| self.write_chunks(&chunks))?;
        let mut deferred = locked(&self.deferred);
        deferred.closed.drain(..chunks.len());
        self.has_deferred
            .store(deferred.range().is_some(), Ordering::Release);
        Ok(())
    }

    /// Whole pages are written directly and partial ones through the page cache, so the file is never longer than its content.
    /// Where the system's pages are larger than 4 KiB, one may be written both ways; Linux then writes it back and drops it first.
    fn write_chunks(&self, chunks: &[Arc<Chunk>]) -> io::Result<()> {
        let parts = chunks
            .iter()
            .flat_map(|chunk| chunk.parts())
            .filter(|part| !part.is_empty());
        let parts: Vec<IoSlice<'_>> = parts.map(IoSlice::new).collect();
        let is_whole = |part: &IoSlice<'_>| part.len() >= PAGE;
        let (mut position, mut direct) = (chunks.first().map_or(0, |chunk| chunk.start), None);
        for run in parts.chunk_by(|one, next| is_whole(one) == is_whole(next)) {
            let length: usize = run.iter().map(|part| part.len()).sum();
            if length >= DIRECT_MIN && run.iter().all(is_whole) {
                let direct = direct.get_or_insert_with(|| self.file.direct());
                write_directly(&*self.file, direct.as_deref(), run, position)?;
            } else {
                self.file.write_all_at(run, position)?;
            }
            position += length as u64;
        }
        Ok(())
    }

    /// Fills `buffer` from memory as far as it is deferred. Returns the range that was deferred.
    fn read_deferred(&self, buffer: &mut [u8], position: u64) -> Option<Range<u64>> {
        if !self.has_deferred.load(Ordering::Acquire) {
            return None;
        }
        let deferred = locked(&self.deferred);
        deferred.copy_to(buffer, position);
        deferred.range()
    }
}

impl FileSource for DeferringFile {
    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.file.descriptor()
    }

    fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        let Some(deferred) = self.read_deferred(buffer, position) else {
            return self.file.read_exact_at(buffer, position);
        };
        if position.saturating_add(buffer.len() as u64) > deferred.end {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match usize::try_from(deferred.start.saturating_sub(position)).unwrap_or(usize::MAX) {
            0 => Ok(()),
            written => self
                .file
                .read_exact_at(buffer.split_at_mut(written.min(buffer.len())).0, position),
        }
    }
}

impl DiskFile for DeferringFile {
    fn write_all_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        self.write_deferred()?;
        self.file.write_all_at(slices, position)
    }

    fn append_deferred(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        if !self.defer(slices, position) {
            return self.write_all_at(slices, position);
        }
        self.list();
        Ok(())
    }

    fn write_deferred(&self) -> io::Result<()> {
        self.write_out(Extent::All)
    }

    fn is_deferred_below(&self, end: u64) -> bool {
        self.has_deferred.load(Ordering::Acquire)
            && locked(&self.deferred).range().is_some_and(|it| it.start < end)
    }

    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let Some(deferred) = self.read_deferred(buffer, position) else {
            return self.file.read_at(buffer, position);
        };
        let upto = |end: u64| {
            usize::try_from(end.saturating_sub(position)).map_or(buffer.len(), |it| it.min(buffer.len()))
        };
        let (written, length) = (upto(deferred.start), upto(deferred.end));
        if written > 0 {
            self.file
                .read_exact_at(buffer.split_at_mut(written).0, position)?;
        }
        Ok(length)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.write_deferred()?;
        self.file.set_len(length)
    }

    fn reserve(&self, length: u64) -> io::Result<()> {
        self.file.reserve(length)
    }

    fn len(&self) -> io::Result<u64> {
        let deferred = locked(&self.deferred).range();
        deferred.map_or_else(|| self.file.len(), |range| Ok(range.end))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.write_deferred()?;
        self.file.sync_data()
    }

    fn write_back(&self, range: Range<u64>) -> io::Result<()> {
        // What is deferred is written when its chunk is full, or by the sync.
        self.file.write_back(range)
    }

    fn reload(&self, position: u64) -> io::Result<()> {
        self.write_deferred()?;
        self.file.reload(position)
    }

    fn as_source(self: Arc<Self>) -> Arc<dyn FileSource> {
        self
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::{Disk, Random, RealDisk, SimDisk, SimFaults, SpaceWait};
    use super::*;

    fn open(
        disk: &dyn Disk,
        path: &Path,
        chunks: usize,
        chunk_bytes: usize,
    ) -> (Arc<DeferringFile>, Arc<WriteBuffers>) {
        let buffers = Arc::<WriteBuffers>::default();
        buffers.set_limit(chunks, chunk_bytes);
        (
            DeferringFile::new(
                disk.open_or_create(path).unwrap(),
                buffers.clone(),
                Arc::default(),
            ),
            buffers,
        )
    }

    fn below(random: &mut Random, end: usize) -> usize {
        usize::try_from(random.below(end as u64)).unwrap()
    }

    #[test]
    fn the_handle_has_every_byte_and_the_file_a_prefix_of_them() {
        let dir = tempfile::tempdir().unwrap();
        for (seed, chunk_bytes) in (0..12).zip([4096, 16 << 10, 64 << 10].into_iter().cycle()) {
            let (path, mut random) = (dir.path().join(seed.to_string()), Random::new(seed));
            let (file, buffers) = open(&RealDisk, &path, 8, chunk_bytes);
            let (mut expected, mut lagged) = (Vec::new(), false);
            for _ in 0..150 {
                let most = [10, 5_000, 3 * chunk_bytes][below(&mut random, 3)];
                let first = random.bits().to_le_bytes();
                let bytes: Vec<u8> = first.into_iter().cycle().take(below(&mut random, most)).collect();
                let (one, two) = bytes.split_at(bytes.len() / 3);
                let (slices, end) = ([IoSlice::new(one), IoSlice::new(two)], expected.len() as u64);
                match random.below(12) {
                    0 => buffers.write_all().unwrap(),
                    1 | 2 => buffers.write_full().unwrap(),
                    3 => {
                        expected.truncate(below(&mut random, expected.len() + 1));
                        file.set_len(expected.len() as u64).unwrap();
                    }
                    4 => file
                        .write_all_at(&slices, end)
                        .map(|()| expected.extend(&bytes))
                        .unwrap(),
                    _ => file
                        .append_deferred(&slices, end)
                        .map(|()| expected.extend(&bytes))
                        .unwrap(),
                }
                let from = below(&mut random, expected.len() + 1);
                let mut read = vec![0; below(&mut random, expected.len() - from + 1)];
                file.read_exact_at(&mut read, from as u64).unwrap();
                assert!(expected[from..].starts_with(&read), "seed {seed}");
                let mut rest = vec![0; expected.len() - from + 9];
                assert!(file.read_exact_at(&mut rest, from as u64).is_err());
                assert_eq!(
                    file.read_at(&mut rest, from as u64).unwrap(),
                    expected.len() - from
                );
                let stored = std::fs::read(&path).unwrap();
                assert!(
                    expected.starts_with(&stored) && rest.starts_with(&expected[from..]),
                    "seed {seed}"
                );
                assert!(!file.is_deferred_below(stored.len() as u64));
                assert_eq!(
                    file.is_deferred_below(expected.len() as u64),
                    stored.len() < expected.len()
                );
                assert_eq!(file.len().unwrap(), expected.len() as u64);
                lagged |= stored.len() < expected.len();
            }
            file.sync_data().unwrap();
            assert!(lagged && std::fs::read(&path).unwrap() == expected, "seed {seed}");
        }
    }

    #[test]
    fn appends_go_on_while_another_thread_writes_them_out() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let (file, buffers) = open(&RealDisk, &path, 32, 64 << 10);
        let expected: Vec<u8> = (0..8_000_000_u32).map(|index| (index % 251) as u8).collect();
        std::thread::scope(|scope| {
            let appender = scope.spawn(|| {
                for (index, bytes) in expected.chunks(10_000).enumerate() {
                    let mut read = vec![0; bytes.len()];
                    file.append_deferred(&[IoSlice::new(bytes)], index as u64 * 10_000)
                        .unwrap();
                    file.read_exact_at(&mut read, index as u64 * 10_000).unwrap();
                    assert_eq!(read, bytes);
                }
            });
            while !appender.is_finished() {
                buffers.write_full().and_then(|()| buffers.write_all()).unwrap();
            }
        });
        buffers.write_all().unwrap();
        assert!(std::fs::read(&path).unwrap() == expected);
    }

    #[test]
    fn more_busy_files_than_chunks_do_not_force_the_deferring_ones_to_write() {
        let disk = SimDisk::new(1);
        let (first, buffers) = open(&disk, Path::new("/first"), 8, 16 << 10);
        let append = |file: &DeferringFile, at| file.append_deferred(&[IoSlice::new(&[7; 10_000])], at);
        append(&first, 0).unwrap();
        let others = (0..20).map(|number| disk.open_or_create(Path::new(&format!("/{number}"))).unwrap());
        let others: Vec<_> = others
            .map(|file| DeferringFile::new(file, buffers.clone(), Arc::default()))
            .collect();
        others.iter().for_each(|file| append(file, 0).unwrap());
        append(&first, 10_000).unwrap();
        assert_eq!(disk.len(Path::new("/first")).unwrap(), 0);
        assert_eq!(disk.len(Path::new("/19")).unwrap(), 10_000);
    }

    /// `/log` with 10,000 deferred bytes.
    fn deferred_on_a_failing_disk() -> (SimDisk, Arc<DeferringFile>, Arc<WriteBuffers>) {
        let disk = SimDisk::new(1);
        let (file, buffers) = open(&disk, Path::new("/log"), 8, 4096);
        file.append_deferred(&[IoSlice::new(&[7; 10_000])], 0).unwrap();
        disk.set_faults(SimFaults {
            write_errors: 1_000_000,
            ..SimFaults::default()
        });
        (disk, file, buffers)
    }

    #[test]
    fn bytes_that_could_not_be_written_stay_deferred_and_fail_the_sync() {
        let (disk, file, _buffers) = deferred_on_a_failing_disk();
        assert!(file.sync_data().is_err());
        disk.set_faults(SimFaults::default());
        file.write_deferred().unwrap();
        assert_eq!(disk.read(Path::new("/log")).unwrap(), [7; 10_000]);
    }

    #[test]
    fn a_file_that_could_not_be_written_is_written_the_next_time() {
        let (disk, _file, buffers) = deferred_on_a_failing_disk();
        assert!(buffers.write_all().is_err());
        disk.set_faults(SimFaults::default());
        buffers.write_all().unwrap();
        assert_eq!(disk.len(Path::new("/log")).unwrap(), 10_000);
    }

    /// Disk space that a simulated disk gets back when this is dropped.
    #[derive(Debug)]
    struct Reserved(SimDisk);

    impl Drop for Reserved {
        fn drop(&mut self) {
            self.0.set_faults(SimFaults::default());
        }
    }

    #[test]
    fn deferred_bytes_get_the_reserved_space_of_a_disk_that_has_filled_up() {
        let disk = SimDisk::new(1);
        disk.create_dir_all(Path::new("/data")).unwrap();
        let (one, buffers) = open(&disk, Path::new("/data/one"), 16, 4096);
        let other = disk.open_or_create(Path::new("/data/other")).unwrap();
        let other = DeferringFile::new(other, buffers.clone(), Arc::default());
        buffers.hold_reserve(Reserved(disk.clone()));
        let append = |file: &DeferringFile, at| file.append_deferred(&[IoSlice::new(&[7; 10_000])], at);
        append(&one, 0).and(append(&other, 0)).unwrap();
        disk.set_faults(SimFaults {
            capacity: disk.used(),
            ..SimFaults::default()
        });
        one.sync_data().unwrap();
        assert_eq!(disk.len(Path::new("/data/other")).unwrap(), 10_000);
        append(&one, 10_000).unwrap();
        assert_eq!(disk.len(Path::new("/data/one")).unwrap(), 20_000);
    }

    /// Frees the disk during the last of so many pauses.
    #[derive(Debug)]
    struct FreedAfter(SimDisk, Mutex<u32>);

    impl SpaceWait for FreedAfter {
        fn pause(&self) -> bool {
            let mut left = locked(&self.1);
            if *left == 1 {
                self.0.set_faults(SimFaults::default());
            }
            left.checked_sub(1).map(|fewer| *left = fewer).is_some()
        }
    }

    #[test]
    fn deferred_bytes_wait_for_space_when_another_process_has_taken_the_reserve() {
        let disk = SimDisk::new(1);
        let (file, buffers) = open(&disk, Path::new("/log"), 16, 4096);
        buffers.hold_reserve(());
        file.append_deferred(&[IoSlice::new(&[7; 10_000])], 0).unwrap();
        disk.set_faults(SimFaults {
            capacity: disk.used(),
            ..SimFaults::default()
        });
        buffers.set_space_wait(FreedAfter(disk.clone(), Mutex::new(0)));
        assert!(file.sync_data().is_err(), "the wait has timed out");
        buffers.set_space_wait(FreedAfter(disk.clone(), Mutex::new(3)));
        file.sync_data().unwrap();
        assert_eq!(disk.read(Path::new("/log")).unwrap(), [7; 10_000]);
    }
}
