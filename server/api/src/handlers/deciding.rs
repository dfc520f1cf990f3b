//! The way of a request to the controller of this node, and of what it decides back to the client.

use broker_cluster::metadata::ControllerError;
use controller::{Context, Decision, Entropy, Mode};
use tokio::sync::oneshot;

use super::{Refusable, Refusal};
use crate::dispatch::{Keeps, Node, Reply, steady_ms};

/// Where it is told what was decided, or why nothing was.
pub(super) type Decided<D> = oneshot::Receiver<Result<D, ControllerError>>;

/// Has a decision taken and carried out, unless its deadline passes first.
pub(super) fn submit<D: Send + 'static>(
    node: &Node,
    deadline_ms: Option<i64>,
    decide: impl FnOnce(&Context<'_>, Entropy<'_>) -> Decision<D> + Send + 'static,
) -> Decided<D> {
    let (sender, receiver) = oneshot::channel();
    // A connection that is gone waits for nothing.
    node.controller
        .submit(deadline_ms, decide, move |reply| drop(sender.send(reply)));
    receiver
}

/// What came of a command, or why it was not carried out, by itself or by a decision.
pub(super) fn outcome<T>(
    reply: Result<Result<T, impl Into<Refusal>>, ControllerError>,
) -> Result<T, Refusal> {
    reply?.map_err(Into::into)
}

/// Answers with what was decided, or refuses the whole request.
pub(super) fn answer_with<T: Send + 'static, R: Refusable + 'static>(
    decided: Decided<Result<T, impl Into<Refusal> + Send + 'static>>,
    keeps: Keeps,
    respond: impl FnOnce(T) -> R + Send + 'static,
) -> Reply<R> {
    Reply::after(decided, keeps, move |reply| match outcome(reply) {
        Ok(done) => Reply::Now(respond(done)),
        Err(why) => Reply::refused(why),
    })
}

/// The moment, by the steady clock, until which a client waits; one that does not wait leaves the time to us.
pub(super) fn deadline_ms(timeout_ms: i32) -> Option<i64> {
    (timeout_ms > 0).then(|| steady_ms().saturating_add(timeout_ms.into()))
}

/// What the flag of a request means.
pub(super) fn mode(validate_only: bool) -> Mode {
    match validate_only {
        true => Mode::ValidateOnly,
        false => Mode::Commit,
    }
}
