//! Ctrl-C and SIGTERM, for tools that go on until they are told to stop. The first has the tool end in order, with
//! [`GRACE`] for what a broker has still to answer; the second ends it at once.

use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use crate::exit;
use crate::failure::Exit;

/// How long a tool that was told to stop waits for answers.
pub const GRACE: Duration = Duration::from_secs(2);

/// Listens for both from now on.
#[derive(Clone, Debug)]
pub struct StopSignals {
    first: watch::Receiver<Option<u8>>,
}

impl StopSignals {
    pub fn listen() -> anyhow::Result<StopSignals> {
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        let (told, first) = watch::channel(None);
        tokio::spawn(pass_on(interrupt, terminate, told));
        Ok(StopSignals { first })
    }

    /// Waits for the first; the exit code of a process that it would have ended.
    pub async fn stopped(&mut self) -> u8 {
        match self.first.wait_for(Option::is_some).await.map(|code| *code) {
            Ok(Some(code)) => code,
            // Nobody listens any more: none will come.
            _ => std::future::pending().await,
        }
    }
}

/// Watches what a cluster does until the first of them, which ends no more than the watching; `goes_on` says so.
pub async fn until_signal<T>(
    watching: impl Future<Output = anyhow::Result<T>>,
    goes_on: &str,
) -> anyhow::Result<T> {
    let mut signals = StopSignals::listen()?;
    let code = tokio::select! {
        outcome = watching => return outcome,
        code = signals.stopped() => code,
    };
    eprintln!("{goes_on}");
    Err(Exit(code).into())
}

async fn pass_on(mut interrupt: Signal, mut terminate: Signal, told: watch::Sender<Option<u8>>) {
    loop {
        let code = tokio::select! {
            _ = interrupt.recv() => exit::INTERRUPTED,
            _ = terminate.recv() => exit::TERMINATED,
        };
        if told.send_replace(Some(code)).is_some() {
            std::process::exit(i32::from(code));
        }
    }
}
