//! The end of `gracchus produce --transaction`: all that was written is committed, or none of it. Never says of a
//! transaction that it failed when nobody knows.

use client::{ClientError, Producer};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::signals::{GRACE, StopSignals};

/// What became of the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Committed,
    Aborted,
    /// Never to be committed, but its coordinator did not confirm the abort.
    Abandoned,
    /// The commit was asked for, and not confirmed.
    Unknown,
}

impl Fate {
    /// The word for programs.
    pub(super) fn name(self) -> &'static str {
        match self {
            Fate::Committed => "committed",
            Fate::Aborted => "aborted",
            Fate::Abandoned => "abandoned",
            Fate::Unknown => "unknown",
        }
    }

    /// The sentence for people; `records` is a number with its noun.
    pub(super) fn sentence(self, records: &str, topic: &str, id: &str) -> String {
        match self {
            Fate::Committed => format!("wrote {records} to {topic} in one transaction"),
            Fate::Aborted => format!("committed nothing to {topic}: the transaction was aborted"),
            Fate::Abandoned => format!(
                "committed nothing to {topic}; if the transaction is still open, it blocks read_committed \
                 consumers until it times out or is aborted with `gracchus txn abort {id}`"
            ),
            Fate::Unknown => format!(
                "the outcome of the transaction ({records} to {topic}) is unknown; check with `gracchus txn \
                 describe {id}`"
            ),
        }
    }
}

/// Commits when all was `written` and no signal has come, and aborts otherwise.
pub(super) async fn end(
    producer: &Producer,
    written: anyhow::Result<()>,
    stop: &mut StopSignals,
) -> (Fate, anyhow::Result<()>) {
    // Ctrl-C also ends whoever feeds a pipe: that end of the input is not the end of the data.
    let mut outcome = tokio::select! {
        biased;
        code = stop.stopped() => written.and(Err(Exit(code).into())),
        () = std::future::ready(()) => written,
    };
    if outcome.is_ok() {
        outcome = unless_stopped(producer.commit_transaction(), stop).await;
        match &outcome {
            Ok(()) => return (Fate::Committed, outcome),
            Err(error) if error.downcast_ref().is_some_and(ClientError::requires_abort) => {}
            Err(_) => return (Fate::Unknown, outcome.map_err(explained)),
        }
    }
    let fate = match unless_stopped(producer.abort_transaction(), stop).await {
        Ok(()) => Fate::Aborted,
        Err(_) => Fate::Abandoned,
    };
    (fate, outcome.map_err(explained))
}

/// Waits for a step, after a signal for [`GRACE`] at most.
async fn unless_stopped(
    step: impl Future<Output = Result<(), ClientError>>,
    stop: &mut StopSignals,
) -> anyhow::Result<()> {
    let overdue = async {
        let code = stop.stopped().await;
        tokio::time::sleep(GRACE).await;
        code
    };
    tokio::select! {
        outcome = step => Ok(outcome?),
        code = overdue => Err(Exit(code).into()),
    }
}

fn explained(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref().is_some_and(ClientError::is_fenced) {
        true => error.context(
            "the producer was fenced: the transaction exceeded -X transaction.timeout.ms, or another \
             producer uses the same transactional id",
        ),
        false => error,
    }
}
