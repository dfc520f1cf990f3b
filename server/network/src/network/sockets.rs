//! The sockets of all processors, so that an acceptor can reset them when the broker withdraws.
//!
//! A processor cannot be relied on for that: it appends inline, so the hung disk may be blocking it.

use std::collections::BTreeMap;
use std::io;
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use transport::{FramedConnection, ResetHandle};

pub(super) struct Sockets {
    /// Whether the broker has withdrawn; `None` for the controller's listeners, which keep serving.
    withdrawn: Option<watch::Receiver<bool>>,
    by_connection: Mutex<BTreeMap<u64, Entry>>,
}

enum Entry {
    /// No processor has opened it yet.
    Queued(TcpStream),
    Open(ResetHandle),
}

impl Entry {
    fn reset(self) {
        match self {
            Entry::Queued(socket) => {
                let _ = rustix::net::sockopt::set_socket_linger(&socket, Some(Duration::ZERO));
            }
            Entry::Open(handle) => handle.reset(),
        }
    }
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

    /// The withdrawals from now on.
    pub(super) fn withdrawals(&self) -> Withdrawals {
        let mut withdrawn = self.withdrawn.clone();
        withdrawn.iter_mut().for_each(watch::Receiver::mark_unchanged);
        Withdrawals(withdrawn)
    }

    /// Keeps the socket of a new connection. A withdrawn broker resets it instead, like one that is down.
    pub(super) fn register(self: &Arc<Sockets>, connection: u64, socket: TcpStream) -> Option<Registered> {
        let entry = Entry::Queued(socket);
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

    /// Never returns. The broker's metadata may be frozen with its disk; disconnected clients ask another broker.
    pub(super) async fn reset_at_withdrawals(&self) {
        let mut withdrawals = self.withdrawals();
        loop {
            withdrawals.next().await;
            let all = std::mem::take(&mut *self.by_connection.lock());
            all.into_values().for_each(Entry::reset);
        }
    }
}

pub(super) struct Withdrawals(Option<watch::Receiver<bool>>);

impl Withdrawals {
    /// Returns when the broker withdraws, which may be never.
    pub(super) async fn next(&mut self) {
        while let Some(withdrawn) = &mut self.0
            && withdrawn.changed().await.is_ok()
        {
            if *withdrawn.borrow_and_update() {
                return;
            }
        }
        std::future::pending().await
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
        let Some(Entry::Queued(socket)) = by_connection.remove(&self.connection) else {
            return Ok(None);
        };
        let socket = tokio::net::TcpStream::from_std(socket)?;
        let (framed, handle) = FramedConnection::with_reset_handle(socket, frame_max);
        by_connection.insert(self.connection, Entry::Open(handle));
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
