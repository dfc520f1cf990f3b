//! Resetting a connection from another thread than the one that serves it.

use rustix::net::{Shutdown, connect_unspec, shutdown};
use tokio::net::tcp::OwnedWriteHalf;

/// Resets a [`FramedConnection`](crate::FramedConnection). It shares that connection's descriptor, which stays open until
/// both are dropped.
#[derive(Debug)]
pub struct ResetHandle(Option<OwnedWriteHalf>);

impl ResetHandle {
    pub(crate) fn new(socket: OwnedWriteHalf) -> ResetHandle {
        ResetHandle(Some(socket))
    }

    /// Disconnects the peer now. The connection fails when it next uses the socket.
    pub fn reset(self) {
        // Linux discards unsent bytes and sends a reset. Other systems can only end the stream.
        if let Some(socket) = &self.0
            && connect_unspec(socket.as_ref()).is_err()
        {
            let _ = shutdown(socket.as_ref(), Shutdown::Both);
        }
    }
}

impl Drop for ResetHandle {
    fn drop(&mut self) {
        // Dropping the half would shut down the connection's writes.
        if let Some(socket) = self.0.take() {
            socket.forget();
        }
    }
}
