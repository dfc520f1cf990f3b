//! The acceptors of a reactor: one for each listener that the node is to have at the time.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;

use broker_config::secured::Secured;
use broker_config::{Listener, ListenerUse, NodeConfig};
use broker_runtime::log_limit::LogLimit;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::acceptor::{Acceptor, Socket};
use super::limits::{ConnectionLimits, ListenerLimits};
use super::processors::Processors;
use super::server::tcp_options;

/// See the module.
pub(super) struct Acceptors {
    used_by: ListenerUse,
    limits: Arc<ConnectionLimits>,
    shared: Arc<Processors>,
    secured: Arc<Secured>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Those that were closed stay until their threads have ended.
    started: Vec<Started>,
    is_closed: bool,
}

struct Started {
    listener: Listener,
    limits: Arc<ListenerLimits>,
    own: Arc<Processors>,
    /// Dropped to close the listener.
    open: Option<oneshot::Sender<()>>,
    thread: JoinHandle<()>,
}

impl Started {
    fn has_ended(&self) -> bool {
        self.thread.is_finished() && self.own.have_ended()
    }
}

impl Acceptors {
    pub(super) fn new(
        used_by: ListenerUse,
        limits: Arc<ConnectionLimits>,
        shared: Arc<Processors>,
        secured: Arc<Secured>,
    ) -> Acceptors {
        Acceptors {
            used_by,
            limits,
            shared,
            secured,
            state: Mutex::default(),
        }
    }

    /// Opens and closes listeners, and has each go by its own settings. `socket` yields the socket of a new one.
    pub(super) fn become_as(
        &self,
        now: &NodeConfig,
        mut socket: impl FnMut(&Listener) -> Socket,
    ) -> io::Result<()> {
        let mut state = self.state.lock();
        if state.is_closed {
            return Ok(());
        }
        state.started.retain(|started| !started.has_ended());
        for started in &mut state.started {
            if !now.listeners.contains(&started.listener) && started.open.take().is_some() {
                tracing::info!("listener {} stopped", started.listener.endpoint);
            }
        }
        for listener in now.listeners.iter().filter(|it| it.used_by == self.used_by) {
            match state
                .started
                .iter()
                .find(|it| it.open.is_some() && it.listener == *listener)
            {
                Some(started) => {
                    started.limits.reconfigure(now, listener);
                    started.own.resize(now.own_network_threads(listener))?;
                }
                None => state.started.push(self.start(now, listener, socket(listener))?),
            }
        }
        Ok(())
    }

    fn start(&self, now: &NodeConfig, listener: &Listener, socket: Socket) -> io::Result<Started> {
        let limits = Arc::new(ListenerLimits::new(self.limits.clone(), now, listener));
        let own = self.shared.others(now.own_network_threads(listener))?;
        let acceptor = Acceptor {
            listener: listener.clone(),
            options: tcp_options(&now.network),
            limits: limits.clone(),
            own: own.clone(),
            shared: self.shared.clone(),
            refusals: LogLimit::default(),
            secured: self.secured.clone(),
            handshake_rate_per_ip: now.secured.handshake_rate_per_ip,
        };
        let (open, closed) = oneshot::channel();
        Ok(Started {
            listener: listener.clone(),
            limits,
            own,
            open: Some(open),
            thread: acceptor.start(socket, closed)?,
        })
    }

    /// Closes all listeners, for good.
    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        state.started.iter_mut().for_each(|started| started.open = None);
    }

    /// Whether all have ended, and the processors that are theirs alone.
    pub(super) fn have_ended(&self) -> bool {
        self.state.lock().started.iter().all(Started::has_ended)
    }

    /// Waits for that.
    pub(super) fn join(&self) {
        let all = std::mem::take(&mut self.state.lock().started);
        for started in all {
            let _ = started.thread.join();
            started.own.join();
        }
    }
}
