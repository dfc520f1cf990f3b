//! The system calls that only Linux has, each with a portable fallback for macOS. Kafka leaves this to the JVM.
//!
//! Durability needs nothing here: on macOS, `File::sync_data` and `File::sync_all` use `F_FULLFSYNC`.

#[cfg(target_os = "linux")]
mod linux;
mod service_manager;
#[cfg(test)]
mod tests;

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::ops::Range;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rustix::net::{SendAncillaryBuffer, SendFlags};
use rustix::process::Pid;

pub use service_manager::notify_ready;

/// Whether `flock` and POSIX record locks ignore each other. On macOS they conflict, even within a process.
pub const HAS_SEPARATE_RECORD_LOCKS: bool = cfg!(target_os = "linux");

/// Whether `SO_REUSEADDR` lets a listener bind the address of a socket that does not listen.
pub const CAN_BIND_OVER_IDLE_SOCKET: bool = cfg!(target_os = "linux");

/// What the portable [`Platform::send_file`] copies at a time.
const COPY_BYTES: usize = 64 * 1024;

/// The platform of this process. On Linux, `GRACCHUS_PORTABLE=1` chooses the portable one, so that it can be tested.
#[inline]
pub fn current() -> &'static dyn Platform {
    #[cfg(target_os = "linux")]
    if !*linux::IS_DISABLED {
        return &linux::Linux;
    }
    &Portable
}

/// Whether the caller has more to send at once, which may then share a packet with these bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Follows {
    /// It has.
    More,
    /// It has not.
    Nothing,
}

/// The default methods are the portable ones.
pub trait Platform: Sync {
    /// Whether [`Platform::sync_file_system`] makes everything beside this file durable, or else fails.
    fn can_sync_file_system(&self, _file: &File) -> bool {
        false
    }

    /// `syncfs`.
    fn sync_file_system(&self, _file: &File) -> io::Result<()> {
        unsupported()
    }

    /// Opens a file again, for direct I/O.
    fn open_direct(&self, _file: &File) -> io::Result<File> {
        unsupported()
    }

    /// Makes reads bypass the page cache where possible. `page` is aligned memory for a trial read.
    fn bypass_cache(&self, _file: &File, _page: &mut [u8]) -> io::Result<()> {
        Ok(())
    }

    /// Allocates disk space for a file to grow to `length`, without changing its size.
    fn preallocate(&self, _file: BorrowedFd<'_>, _length: u64) -> io::Result<()> {
        unsupported()
    }

    /// Holds disk space in `directory` until the descriptor is closed.
    fn allocate_unnamed(&self, _directory: &Path, _bytes: u64) -> io::Result<OwnedFd> {
        unsupported()
    }

    /// Writes a range to the device and waits, without making it durable. Doing nothing loses no error.
    fn write_back(&self, _file: BorrowedFd<'_>, _range: Range<u64>) -> io::Result<()> {
        Ok(())
    }

    /// Drops a file's clean pages from `position` on.
    fn evict(&self, _file: BorrowedFd<'_>, _position: u64) -> io::Result<()> {
        Ok(())
    }

    /// Reads from the page cache, and fails with `WouldBlock` instead of waiting for the disk.
    fn read_cached(&self, _file: BorrowedFd<'_>, _buffer: &mut [u8], _position: u64) -> io::Result<usize> {
        unsupported()
    }

    /// Starts to read this range into the page cache, and turns off the kernel's own read-ahead.
    fn read_ahead(&self, _file: BorrowedFd<'_>, _position: u64, _length: u64) {}

    /// Asks for huge pages behind this memory, which consists of whole ones.
    fn use_huge_pages(&self, _memory: &mut [MaybeUninit<u8>]) {}

    /// Chooses TCP's congestion control, where there is a choice.
    fn set_congestion_control(&self, _socket: BorrowedFd<'_>, _algorithm: &str) -> io::Result<()> {
        Ok(())
    }

    /// Writes to a socket. On macOS the socket itself suppresses `SIGPIPE`.
    fn send(&self, socket: BorrowedFd<'_>, slices: &[IoSlice<'_>], _follows: Follows) -> io::Result<usize> {
        send_with(socket, slices, SendFlags::empty())
    }

    /// Sends at most `count` bytes of a file, and returns how many; 0 at the end of the file.
    fn send_file(
        &self,
        socket: BorrowedFd<'_>,
        file: BorrowedFd<'_>,
        position: u64,
        count: usize,
    ) -> io::Result<usize> {
        let mut buffer = vec![0; count.min(COPY_BYTES)];
        let read = rustix::io::pread(file, &mut buffer[..], position)?;
        buffer.truncate(read);
        self.send(socket, &[IoSlice::new(&buffer)], Follows::Nothing)
    }

    /// A descriptor that becomes readable after the time given to [`Platform::set_timer`].
    fn timer(&self) -> io::Result<OwnedFd> {
        unsupported()
    }

    /// Starts a [`Platform::timer`] again.
    fn set_timer(&self, _timer: BorrowedFd<'_>, _wait: Duration) -> io::Result<()> {
        unsupported()
    }

    /// How many descriptors this process has open.
    fn open_descriptors(&self) -> io::Result<usize> {
        Ok(std::fs::read_dir("/dev/fd")?.count())
    }

    /// Whether a process runs with this argument.
    fn has_argument(&self, process: Pid, argument: &OsStr) -> bool {
        let line = process_status(process, "args=") + " ";
        line.contains(&format!(" {} ", argument.display()))
    }

    /// Whether a process may still hold its ports and locks.
    fn holds_resources(&self, process: Pid) -> bool {
        let state = process_status(process, "stat=");
        !state.is_empty() && !state.starts_with('Z')
    }
}

struct Portable;

impl Platform for Portable {}

/// The machine's memory in bytes.
pub fn memory_bytes() -> Option<usize> {
    Some(sysconf(libc::_SC_PHYS_PAGES)?.saturating_mul(sysconf(libc::_SC_PAGESIZE)?))
}

/// The unit of the CPU times in `/proc`.
pub fn clock_ticks_per_second() -> u64 {
    sysconf(libc::_SC_CLK_TCK).map_or(100, |ticks| ticks.max(1) as u64)
}

/// Used instead of `rustix::param`, which reads the kernel's auxiliary vector and crashes under Valgrind.
#[expect(unsafe_code, reason = "rustix has no `sysconf`")]
fn sysconf(name: libc::c_int) -> Option<usize> {
    // SAFETY: it takes no pointer.
    usize::try_from(unsafe { libc::sysconf(name) }).ok()
}

fn unsupported<T>() -> io::Result<T> {
    Err(io::ErrorKind::Unsupported.into())
}

fn send_with(socket: BorrowedFd<'_>, slices: &[IoSlice<'_>], flags: SendFlags) -> io::Result<usize> {
    let mut control = SendAncillaryBuffer::default();
    Ok(rustix::net::sendmsg(socket, slices, &mut control, flags)?)
}

/// One column of `ps`; empty if there is no such process.
fn process_status(process: Pid, column: &str) -> String {
    let id = process.as_raw_nonzero().to_string();
    let ps = Command::new("/bin/ps")
        .args(["-ww", "-o", column, "-p", &id])
        .output();
    ps.map_or_else(
        |_| String::new(),
        |it| String::from_utf8_lossy(&it.stdout).trim().to_owned(),
    )
}
