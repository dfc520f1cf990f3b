//! A node as a process: it runs until a signal, or an emergency, ends it.

use std::io;
use std::ops::ControlFlow;

use broker_config::NodeConfig;
use tokio::runtime::Builder;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

use crate::broker::Broker;
use crate::start_error::StartError;

/// How a node ended that had started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// In order: all is flushed and marked clean.
    Clean,
    /// At once, because a second signal asked for it. The next start recovers.
    AtOnce {
        /// Its number.
        signal: u8,
    },
}

/// Runs a node until SIGTERM or SIGINT, then stops it in order; a second signal ends the wait for that. The caller ends
/// the process: threads may still run unless the exit was clean.
pub fn serve(config: NodeConfig) -> Result<Exit, StartError> {
    serve_and(config, async |_| ControlFlow::Continue(()))
}

/// The same; `started` is called once the node serves, and may have it stopped. Signals are heard meanwhile.
pub fn serve_and(
    config: NodeConfig,
    started: impl AsyncFnOnce(&Broker) -> ControlFlow<()>,
) -> Result<Exit, StartError> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut signals = Signals::listen()?;
        let started_up = signals.or_signal(on_thread("start", || Broker::start(config)));
        let broker = started_up
            .await
            .map_err(|signal| StartError::Interrupted { signal })???;
        let halt = broker.halt();
        tokio::select! {
            ControlFlow::Break(()) = started(&broker) => {}
            _ = signals.next() => {}
            reason = halt.called() => return Err(StartError::Halted(reason.to_owned())),
        }
        tracing::info!("stopping; send a second signal to exit immediately");
        match signals.or_signal(on_thread("stop", || broker.stop())).await {
            Ok(stopped) => stopped.map(|()| Exit::Clean).map_err(StartError::from),
            Err(signal) => Ok(Exit::AtOnce { signal }),
        }
    })
}

struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn listen() -> io::Result<Signals> {
        Ok(Signals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// The number of the next one.
    async fn next(&mut self) -> u8 {
        tokio::select! {
            _ = self.terminate.recv() => 15,
            _ = self.interrupt.recv() => 2,
        }
    }

    /// What `work` comes to, or the signal that comes first.
    async fn or_signal<T>(&mut self, work: impl Future<Output = T>) -> Result<T, u8> {
        tokio::select! {
            result = work => Ok(result),
            signal = self.next() => Err(signal),
        }
    }
}

/// Runs what may block on a thread of its own, so that signals are heard meanwhile.
async fn on_thread<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let (done, result) = oneshot::channel();
    std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        // Nobody waits any more when a signal came first.
        let _ = done.send(work());
    })?;
    result
        .await
        .map_err(|_| io::Error::other(format!("thread `{name}` panicked")))
}
