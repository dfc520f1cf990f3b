//! The processors of a reactor: as many as are wanted at the time, and what is needed to start another one.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::connection::Accepted;
use super::processor::{self, Parts, Phase, ProcessorHandle, hand_over};
use super::sockets::Sockets;

/// See the module.
pub(super) struct Processors {
    parts: Parts,
    phase: watch::Receiver<Phase>,
    /// Those that take connections.
    serving: ArcSwap<Vec<ProcessorHandle>>,
    threads: Mutex<Threads>,
}

#[derive(Default)]
struct Threads {
    /// Those that were started, some of which may have ended.
    started: Vec<JoinHandle<()>>,
    next_number: usize,
}

impl Processors {
    pub(super) fn start(
        parts: Parts,
        phase: watch::Receiver<Phase>,
        count: usize,
    ) -> io::Result<Arc<Processors>> {
        let processors = Processors {
            parts,
            phase,
            serving: ArcSwap::default(),
            threads: Mutex::default(),
        };
        processors.resize(count)?;
        Ok(Arc::new(processors))
    }

    /// Has so many from now on. Those that are too many answer what was started, and close their connections.
    pub(super) fn resize(&self, count: usize) -> io::Result<()> {
        let mut threads = self.threads.lock();
        threads.started.retain(|thread| !thread.is_finished());
        let mut serving = Vec::clone(&self.serving.load());
        // The last sender to one that is left out goes with the old list: that tells it.
        serving.truncate(count);
        while serving.len() < count {
            match processor::start(threads.next_number, self.parts.clone(), self.phase.clone()) {
                Ok((handle, thread)) => {
                    serving.push(handle);
                    threads.started.push(thread);
                    threads.next_number += 1;
                }
                Err(error) => {
                    self.serving.store(Arc::new(serving));
                    return Err(error);
                }
            }
        }
        self.serving.store(Arc::new(serving));
        Ok(())
    }

    /// Further ones of the same reactor, for one listener.
    pub(super) fn others(&self, count: usize) -> io::Result<Arc<Processors>> {
        Processors::start(self.parts.clone(), self.phase.clone(), count)
    }

    /// Gives a connection to one of them, or where there is none to one of `shared`.
    pub(super) async fn take(&self, accepted: Accepted, shared: &Processors) {
        let own = Some(self.serving.load_full()).filter(|own| !own.is_empty());
        let processors = own.unwrap_or_else(|| shared.serving.load_full());
        if let Some(accepted) = accepted.register(self.sockets()) {
            // All processors may be blocked, and the clients behind this one have to be rejected too.
            let handover = hand_over(&processors, accepted);
            self.sockets().unless_withdrawn(handover).await;
        }
    }

    pub(super) fn sockets(&self) -> &Arc<Sockets> {
        &self.parts.sockets
    }

    pub(super) fn have_ended(&self) -> bool {
        self.threads.lock().started.iter().all(JoinHandle::is_finished)
    }

    /// Waits for all of them.
    pub(super) fn join(&self) {
        let threads = std::mem::take(&mut self.threads.lock().started);
        for thread in threads {
            let _ = thread.join();
        }
    }
}
