//! What the log says of connections that ended for a reason of their own making.

use std::sync::atomic::{AtomicBool, Ordering};

use broker_runtime::log_limit::LogLimit;
use transport::{ConnectionError, ForeignProtocol};

use super::connection::End;
use crate::request::{CloseReason, ConnectionInfo};

/// One limit for each kind of line, over all connections.
#[derive(Debug, Default)]
pub(super) struct EndLog {
    http: LogLimit,
    tls: LogLimit,
    requests: LogLimit,
    late: LogLimit,
    is_stopping: AtomicBool,
}

impl EndLog {
    /// The node stops, and drops requests itself.
    pub(super) fn expect_ends(&self) {
        self.is_stopping.store(true, Ordering::Release);
    }

    /// Logs the end of a connection, where it tells the operator something.
    pub(super) fn ended(&self, info: &ConnectionInfo, end: &End) {
        let (peer, listener) = (info.peer, &info.listener.name);
        let Some(limit) = self.limit(end) else {
            tracing::debug!(%peer, %listener, "connection ended: {end}");
            return;
        };
        if let Some(left_out) = limit.permit() {
            tracing::warn!(%peer, %listener, left_out, "connection closed: {end}");
        }
    }

    /// The limit of the warning about an end; `None` where it is worth none.
    fn limit(&self, end: &End) -> Option<&LogLimit> {
        Some(match end {
            _ if self.is_stopping.load(Ordering::Acquire) => return None,
            End::Network(ConnectionError::Frame(error)) => match error.looks_like() {
                Some(ForeignProtocol::Http) => &self.http,
                Some(ForeignProtocol::Tls) => &self.tls,
                None => &self.requests,
            },
            // The login has said why.
            End::Request(CloseReason::RefusedLogin) => return None,
            End::Request(_) => &self.requests,
            End::NotReading | End::NoMemory => &self.late,
            End::Network(_) | End::NoRequest | End::Idle | End::Stopping => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_that_a_stopping_node_abandons_is_worth_no_warning() {
        let (log, end) = (EndLog::default(), End::Request(CloseReason::Abandoned));
        assert!(log.limit(&end).is_some());
        log.expect_ends();
        assert!(log.limit(&end).is_none());
    }
}
