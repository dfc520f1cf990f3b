//! How users prove who they are: their SCRAM credentials, and delegation tokens (`docs/design/security.md`).
//!
//! What has to be hashed is hashed here, off the network threads; the controller decides on what is ready made.

pub mod alter_user_scram_credentials;
pub mod create_delegation_token;
pub mod describe_delegation_token;
pub mod describe_user_scram_credentials;
pub mod expire_delegation_token;
pub mod renew_delegation_token;
mod tokens;

use broker_cluster::refusal::controller_code;
use controller::{Context, Decision, Entropy};
use model::ErrorCode;
use tokio::sync::oneshot;

use crate::dispatch::{Keeps, Node, Reply};

/// Has this node's controller decide, and answers with what came of it. `audit` is shown that also where the client does not
/// wait for its answer.
fn decided<D: Send + 'static, R: 'static>(
    node: &Node,
    decide: impl FnOnce(&Context<'_>, Entropy<'_>) -> Decision<D> + Send + 'static,
    audit: impl FnOnce(&D) + Send + 'static,
    answer: impl FnOnce(Result<D, ErrorCode>) -> R + Send + 'static,
) -> Reply<R> {
    let (sender, receiver) = oneshot::channel();
    let done = move |reply: Result<D, _>| drop(sender.send(reply.inspect(audit).map_err(controller_code)));
    node.controller.submit(None, decide, done);
    Reply::after(receiver, Keeps::Request, move |reply| Reply::Now(answer(reply)))
}
