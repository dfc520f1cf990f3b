//! The platform on Linux.

use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::{AsFd as _, AsRawFd as _, BorrowedFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use rustix::fs::{Advice, FallocateFlags, Mode, OFlags};
use rustix::io::{Errno, ReadWriteFlags};
use rustix::net::SendFlags;
use rustix::process::Pid;
use rustix::time::{Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec};

use crate::{Follows, Platform, send_with, sysconf, unsupported};

/// The `statfs` types of ext4, XFS and tmpfs. Elsewhere `syncfs` may succeed without making data durable: FUSE does not pass
/// it to its daemon, and overlayfs does not report the write errors of the file system below it.
const SYNCFS_FILE_SYSTEMS: [i128; 3] = [0xEF53, 0x5846_5342, 0x0102_1994];

/// The Linux whose `syncfs` first reported all failures: those of data since 5.8, those of a journal only since this.
const SYNCFS_REPORTS_SINCE: (u32, u32) = (5, 17);

const WRITE_AND_WAIT: u32 =
    libc::SYNC_FILE_RANGE_WAIT_BEFORE | libc::SYNC_FILE_RANGE_WRITE | libc::SYNC_FILE_RANGE_WAIT_AFTER;

pub(crate) static IS_DISABLED: LazyLock<bool> =
    LazyLock::new(|| std::env::var_os("GRACCHUS_PORTABLE").is_some_and(|value| value == "1"));

pub(crate) struct Linux;

impl Platform for Linux {
    fn can_sync_file_system(&self, file: &File) -> bool {
        let system = rustix::system::uname();
        version(&system.release().to_string_lossy()) >= SYNCFS_REPORTS_SINCE
            && rustix::fs::fstatfs(file).is_ok_and(|it| SYNCFS_FILE_SYSTEMS.contains(&i128::from(it.f_type)))
    }

    fn sync_file_system(&self, file: &File) -> io::Result<()> {
        rustix::fs::syncfs(file)?;
        // ext4 before Linux 6.13 reports success once it has shut itself down, but refuses any write, even of nothing.
        rustix::io::pwrite(file, &[], 0)?;
        Ok(())
    }

    /// By way of `/proc`, because the file's name may be another file's by now.
    fn open_direct(&self, file: &File) -> io::Result<File> {
        OpenOptions::new()
            .read(true)
            .write(true)
            .custom_flags(OFlags::DIRECT.bits().cast_signed())
            .open(format!("/proc/self/fd/{}", file.as_raw_fd()))
    }

    fn bypass_cache(&self, file: &File, page: &mut [u8]) -> io::Result<()> {
        // Some file systems refuse the flag, others the first read.
        let direct =
            rustix::fs::fcntl_setfl(file, OFlags::DIRECT).and_then(|()| rustix::io::pread(file, page, 0));
        if direct == Err(Errno::INVAL) {
            rustix::fs::fcntl_setfl(file, OFlags::empty())?;
            // Only a hint.
            let _ = rustix::fs::fadvise(file, 0, None, Advice::NoReuse);
        }
        Ok(())
    }

    fn preallocate(&self, file: BorrowedFd<'_>, length: u64) -> io::Result<()> {
        Ok(rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, 0, length)?)
    }

    fn allocate_unnamed(&self, directory: &Path, bytes: u64) -> io::Result<OwnedFd> {
        let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
        let file = rustix::fs::open(directory, flags, Mode::WUSR)?;
        // A failed call keeps what it got, and XFS frees the blocks of a closed file only in the background.
        self.preallocate(file.as_fd(), bytes).inspect_err(|_| {
            let _ = rustix::fs::ftruncate(&file, 0);
        })?;
        // ZFS only checks that there is space.
        match rustix::fs::fstat(&file)?.st_blocks.unsigned_abs() * 512 >= bytes {
            true => Ok(file),
            false => unsupported(),
        }
    }

    fn write_back(&self, file: BorrowedFd<'_>, range: Range<u64>) -> io::Result<()> {
        let place = i64::try_from(range.start)
            .ok()
            .zip(range.end.checked_sub(range.start))
            .and_then(|(start, bytes)| Some((start, i64::try_from(bytes).ok()?)));
        // No bytes would stand for all up to the end.
        let Some((start, bytes @ 1..)) = place else {
            return Ok(());
        };
        sync_file_range(file, start, bytes, WRITE_AND_WAIT).or_else(|error| {
            // Any number can be a disk's answer. Asked to do nothing, only a system without the call fails.
            match sync_file_range(file, 0, 0, 0) {
                Ok(()) => Err(error),
                Err(_) => Ok(()),
            }
        })
    }

    fn evict(&self, file: BorrowedFd<'_>, position: u64) -> io::Result<()> {
        let page_size = sysconf(libc::_SC_PAGESIZE).map_or_else(unsupported, Ok)?;
        let from = eviction_start(position, page_size as u64);
        Ok(rustix::fs::fadvise(file, from, None, Advice::DontNeed)?)
    }

    fn read_cached(&self, file: BorrowedFd<'_>, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let mut buffers = [IoSliceMut::new(buffer)];
        Ok(rustix::io::preadv2(
            file,
            &mut buffers,
            position,
            ReadWriteFlags::NOWAIT,
        )?)
    }

    fn read_ahead(&self, file: BorrowedFd<'_>, position: u64, length: u64) {
        // Advice only: what is not read ahead is read when its turn comes.
        let _ = rustix::fs::fadvise(file, 0, None, Advice::Random);
        let _ = rustix::fs::fadvise(file, position, NonZeroU64::new(length), Advice::WillNeed);
    }

    #[expect(unsafe_code, reason = "no crate advises on heap memory safely")]
    fn use_huge_pages(&self, memory: &mut [MaybeUninit<u8>]) {
        // The kernel would round the length up, and discard what lies behind.
        if !sysconf(libc::_SC_PAGESIZE).is_some_and(|page| memory.len().is_multiple_of(page)) {
            return;
        }
        // The allocator may have touched this memory, and small pages that exist are not replaced.
        for advice in [libc::MADV_DONTNEED, libc::MADV_HUGEPAGE] {
            // SAFETY: these whole pages are exclusively borrowed, and their content is uninitialized. A failure changes nothing.
            unsafe { libc::madvise(memory.as_mut_ptr().cast(), memory.len(), advice) };
        }
    }

    fn set_congestion_control(&self, socket: BorrowedFd<'_>, algorithm: &str) -> io::Result<()> {
        Ok(rustix::net::sockopt::set_tcp_congestion(socket, algorithm)?)
    }

    fn send(&self, socket: BorrowedFd<'_>, slices: &[IoSlice<'_>], follows: Follows) -> io::Result<usize> {
        let flags = match follows {
            Follows::More => SendFlags::NOSIGNAL | SendFlags::MORE,
            Follows::Nothing => SendFlags::NOSIGNAL,
        };
        match slices {
            [bytes] => Ok(rustix::net::send(socket, bytes, flags)?),
            _ => send_with(socket, slices, flags),
        }
    }

    fn send_file(
        &self,
        socket: BorrowedFd<'_>,
        file: BorrowedFd<'_>,
        mut position: u64,
        count: usize,
    ) -> io::Result<usize> {
        Ok(rustix::fs::sendfile(socket, file, Some(&mut position), count)?)
    }

    fn timer(&self) -> io::Result<OwnedFd> {
        let flags = TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC;
        Ok(rustix::time::timerfd_create(TimerfdClockId::Monotonic, flags)?)
    }

    fn set_timer(&self, timer: BorrowedFd<'_>, wait: Duration) -> io::Result<()> {
        let once = Itimerspec {
            it_interval: Timespec::default(),
            it_value: Timespec::try_from(wait).map_err(io::Error::other)?,
        };
        rustix::time::timerfd_settime(timer, TimerfdTimerFlags::empty(), &once)?;
        Ok(())
    }

    fn open_descriptors(&self) -> io::Result<usize> {
        Ok(fs::read_dir("/proc/self/fd")?.count())
    }

    fn has_argument(&self, process: Pid, argument: &OsStr) -> bool {
        let line = fs::read(format!("/proc/{}/cmdline", process.as_raw_nonzero())).unwrap_or_default();
        line.split(|byte| *byte == 0)
            .any(|word| word == argument.as_encoded_bytes())
    }

    /// Only its last thread releases them, maybe after disk I/O.
    fn holds_resources(&self, process: Pid) -> bool {
        let status = fs::read_to_string(format!("/proc/{}/status", process.as_raw_nonzero()));
        status.is_ok_and(|status| !(status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n")))
    }
}

/// The first two numbers of a kernel's release, such as `6.1.0-18-amd64`; zeros for what has none.
fn version(release: &str) -> (u32, u32) {
    let mut numbers = release
        .split(|letter: char| !letter.is_ascii_digit())
        .map(|digits| digits.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

/// From where the page cache has to be dropped so that nothing at or after `position` stays in it. Linux keeps a folio that
/// is only partly covered, and a folio is at most as large as a huge page: 2 MiB with pages of 4 KiB.
fn eviction_start(position: u64, page_size: u64) -> u64 {
    let huge_page_size = page_size * (page_size / 8);
    position - position % huge_page_size
}

#[expect(unsafe_code, reason = "no crate offers `sync_file_range` safely")]
fn sync_file_range(file: BorrowedFd<'_>, start: i64, bytes: i64, flags: u32) -> io::Result<()> {
    // SAFETY: it is given no memory, and `file` is open as long as it is borrowed.
    match unsafe { libc::sync_file_range(file.as_raw_fd(), start, bytes, flags) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kernel_whose_syncfs_hides_failures_is_told_by_its_release() {
        for (release, reports) in [
            ("4.18.0-553.el8.x86_64", false),
            ("5.15.0-101-generic", false),
            ("5.17.0", true),
            ("6.1.0-18-amd64", true),
            ("10.0", true),
            ("unknown", false),
        ] {
            assert_eq!(version(release) >= SYNCFS_REPORTS_SINCE, reports, "{release}");
        }
    }

    #[test]
    fn syncfs_is_not_trusted_on_an_unknown_file_system() {
        assert!(!Linux.can_sync_file_system(&File::open("/proc/version").unwrap()));
    }

    #[test]
    fn recovery_drops_whole_pages_and_folios_of_any_size() {
        let position = (1 << 30) + (3 << 20) + 60 * 1024;
        assert_eq!(eviction_start(position, 4096), (1 << 30) + (2 << 20));
        assert_eq!(eviction_start(position, 16 * 1024), 1 << 30);
        assert_eq!(eviction_start(position, 64 * 1024), 1 << 30);
    }
}
