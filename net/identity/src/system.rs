//! What is asked of the machine: time, entropy, files and connections, each within a bound.

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use ring::rand::{SecureRandom, SystemRandom};

/// The most that a file or a third party's answer may have.
pub(crate) const BYTES_MAX: usize = 1 << 20;

pub(crate) fn now_micros() -> i64 {
    let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    i64::try_from(since.as_micros()).unwrap_or(i64::MAX)
}

pub(crate) fn now_ms() -> i64 {
    now_micros() / 1000
}

pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new()
        .fill(&mut bytes)
        .expect("the system has entropy");
    bytes
}

/// The error names the file, and nothing that is in it.
pub(crate) fn read_file(path: &Path) -> Result<Vec<u8>, String> {
    text::read_bytes(regular(path)?, BYTES_MAX).map_err(|error| error.to_string())
}

/// The same for a text file.
pub(crate) fn read_text(path: &Path) -> Result<String, String> {
    text::read(regular(path)?, BYTES_MAX).map_err(|error| error.to_string())
}

/// Opening a pipe would wait for ever.
fn regular(path: &Path) -> Result<&Path, String> {
    match path.metadata() {
        Ok(found) if !found.is_file() => Err(format!("cannot read {}: not a regular file", path.display())),
        _ => Ok(path),
    }
}

/// A connection with one deadline for all that is said on it: a peer that drips bytes gains nothing.
pub(crate) struct Call {
    stream: TcpStream,
    deadline: Instant,
}

impl Call {
    pub(crate) fn open(address: &str, to_connect: Duration, to_talk: Duration) -> io::Result<Call> {
        let mut last = io::Error::other("the host name resolves to no address");
        for address in address.to_socket_addrs()?.take(4) {
            match TcpStream::connect_timeout(&address, to_connect) {
                Ok(stream) => {
                    stream.set_nodelay(true)?;
                    return Ok(Call {
                        stream,
                        deadline: Instant::now() + to_talk,
                    });
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    fn left(&self) -> io::Result<Option<Duration>> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            Err(io::ErrorKind::TimedOut.into())
        } else {
            Ok(Some(left))
        }
    }
}

/// A socket says of its time-out that it would block.
fn timed_out(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::WouldBlock {
        io::ErrorKind::TimedOut.into()
    } else {
        error
    }
}

impl Read for Call {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.set_read_timeout(self.left()?)?;
        self.stream.read(buffer).map_err(timed_out)
    }
}

impl Write for Call {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.set_write_timeout(self.left()?)?;
        self.stream.write(bytes).map_err(timed_out)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
