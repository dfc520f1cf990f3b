//! The sockets of all processors, so that a [`Disconnector`] can reset them when the broker withdraws.
//!
//! A processor cannot be relied on for that: it appends inline, so the hung disk may be blocking it.

use std::collections::BTreeMap;
use std::io;
use std::net::TcpStream;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Builder;
use tokio::sync::{oneshot, watch};
use tokio::task::AbortHandle;
use transport::{FramedConnection, ResetHandle};

pub(super) struct Sockets {
    /// Whether the broker has withdrawn; `None` for the controller's listeners, which keep serving.
    withdrawn: Option<watch::Receiver<bool>>,
    by_connection: Mutex<BTreeMap<u64, Entry>>,
}

struct Entry {
    socket: Socket,
    /// A task that waits for a response would not notice the reset of its socket.
    task: Option<AbortHandle>,
}

enum Socket {
    /// No processor has opened it yet.
    Queued(TcpStream),
    Open(ResetHandle),
}

impl Entry {
    fn reset(self) {
        match self.socket {
            Socket::Queued(socket) => reject(socket),
            Socket::Open(handle) => handle.reset(),
        }
        self.task.iter().for_each(AbortHandle::abort);
    }
}

/// Closes a socket with a reset, like a broker that is down.
pub(super) fn reject(socket: impl AsFd) {
    let _ = rustix::net::sockopt::set_socket_linger(socket, Some(Duration::ZERO));
}

impl Sockets {
    pub(super) fn new(withdrawn: Option<watch::Receiver<bool>>) -> Arc<Sockets> {
        Arc::new(Sockets {
            withdrawn,
            by_connection: Mutex::default(),
        })
    }

    pub(super) fn is_withdrawn(&self) -> bool {
        self.withdrawn.as_ref().is_some_and(|it| *it.borrow())
    }

    /// Runs `work`, but drops it if the broker withdraws or has withdrawn.
    pub(super) async fn unless_withdrawn(&self, work: impl Future<Output = ()>) {
        let Some(mut withdrawn) = self.withdrawn.clone() else {
            return work.await;
        };
        tokio::select! {
            biased;
            () = work => {}
            // `wait_for` returns a read guard, which must be gone when `work` drops a `Registered`.
            true = async { withdrawn.wait_for(|it| *it).await.is_ok() } => {}
        }
    }

    /// Keeps the socket of a new connection. A withdrawn broker rejects it instead.
    pub(super) fn register(self: &Arc<Sockets>, connection: u64, socket: TcpStream) -> Option<Registered> {
        let entry = Entry {
            socket: Socket::Queued(socket),
            task: None,
        };
        // Checked under the lock, so that `reset_at_withdrawals` misses no socket.
        let mut by_connection = self.by_connection.lock();
        if self.is_withdrawn() {
            entry.reset();
            return None;
        }
        by_connection.insert(connection, entry);
        Some(Registered {
            sockets: self.clone(),
            connection,
        })
    }

    /// Has a reset of the connection abort its task.
    pub(super) fn set_task(&self, connection: u64, task: AbortHandle) {
        if let Some(entry) = self.by_connection.lock().get_mut(&connection) {
            entry.task = Some(task);
        }
    }

    fn reset_all(&self) {
        let all = std::mem::take(&mut *self.by_connection.lock());
        all.into_values().for_each(Entry::reset);
    }

    /// The broker's metadata may be frozen with its disk; disconnected clients ask another broker.
    async fn reset_at_withdrawals(&self, mut withdrawn: watch::Receiver<bool>) {
        while withdrawn.changed().await.is_ok() {
            if self.is_withdrawn() {
                self.reset_all();
            }
        }
    }
}

/// The thread that resets the sockets. It outlives the listeners, because a disk can hang during a shutdown too.
pub(super) struct Disconnector {
    /// Dropped to stop the thread.
    running: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Disconnector {
    /// `None` for the controller's listeners.
    pub(super) fn start(sockets: Arc<Sockets>) -> io::Result<Option<Disconnector>> {
        let Some(withdrawn) = sockets.withdrawn.clone() else {
            return Ok(None);
        };
        let (running, stopped) = oneshot::channel();
        let work = async move {
            tokio::select! {
                _ = stopped => {}
                () = sockets.reset_at_withdrawals(withdrawn) => {}
            }
        };
        let runtime = Builder::new_current_thread().build()?;
        let thread = std::thread::Builder::new().name("disconnector".to_owned());
        let thread = thread.spawn(move || runtime.block_on(work))?;
        Ok(Some(Disconnector {
            running: Some(running),
            thread: Some(thread),
        }))
    }
}

impl Drop for Disconnector {
    fn drop(&mut self) {
        self.running = None;
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// A socket in [`Sockets`], which is removed when this is dropped.
pub(super) struct Registered {
    sockets: Arc<Sockets>,
    connection: u64,
}

impl Registered {
    /// Moves the socket to the calling processor's runtime. `None` if it was reset while queued.
    pub(super) fn open(&self, frame_max: usize) -> io::Result<Option<FramedConnection>> {
        let mut by_connection = self.sockets.by_connection.lock();
        let Some(Entry {
            socket: Socket::Queued(socket),
            task,
        }) = by_connection.remove(&self.connection)
        else {
            return Ok(None);
        };
        let socket = tokio::net::TcpStream::from_std(socket)?;
        let (framed, handle) = FramedConnection::with_reset_handle(socket, frame_max);
        let socket = Socket::Open(handle);
        by_connection.insert(self.connection, Entry { socket, task });
        Ok(Some(framed))
    }
}

impl Drop for Registered {
    fn drop(&mut self) {
        let entry = self.sockets.by_connection.lock().remove(&self.connection);
        if let Some(entry) = entry.filter(|_| self.sockets.is_withdrawn()) {
            entry.reset();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Ends the withdrawal from another thread when dropped, and waits for that.
    struct Recovers(watch::Sender<bool>);

    impl Drop for Recovers {
        fn drop(&mut self) {
            let withdrawn = self.0.clone();
            let watchdog = std::thread::spawn(move || withdrawn.send_replace(false));
            testkit::wait_until(|| watchdog.is_finished());
        }
    }

    #[tokio::test]
    async fn the_disk_can_recover_while_cancelled_work_is_dropped() {
        let (sender, withdrawn) = watch::channel(true);
        let sockets = Sockets::new(Some(withdrawn));
        let work = async {
            let _recovers = Recovers(sender);
            std::future::pending().await
        };
        sockets.unless_withdrawn(work).await;
        assert!(!sockets.is_withdrawn());
    }
}
