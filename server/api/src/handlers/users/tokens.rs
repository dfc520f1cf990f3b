//! What the four APIs of delegation tokens share: who may ask at all, and the way to the controller.

use std::sync::Arc;

use broker_config::ListenerUse;
use controller::{ChangeToken, Context, Decision, TokenError, TokenLifetimes};
use model::ErrorCode;
use security::Secret;
use wire::{Request, Str};

use super::decided;
use crate::dispatch::{Handler, Keeps, Node, Proof, Reply, RequestContext, now_ms};

/// The one kind of principal that can log in.
pub(super) const USER: &str = "User";
/// The times in an answer to who may not ask.
pub(super) const NO_TIME: i64 = -1;

type ResponseOf<H> = <<H as Handler>::Request as Request>::Response;

/// Tokens are for who has proved to be somebody, and not by a token: that one could go on for ever.
pub(super) fn check_proof(context: &RequestContext) -> Result<(), ErrorCode> {
    match context.connection.proof {
        Proof::Own => Ok(()),
        Proof::None | Proof::Token | Proof::ThisNode => Err(ErrorCode::DelegationTokenRequestNotAllowed),
    }
}

/// What signs tokens, where there are any.
pub(super) fn secret_key(node: &Node) -> Result<&Secret, ErrorCode> {
    let key = node.config.tokens.secret_key.as_ref();
    key.ok_or(ErrorCode::DelegationTokenAuthDisabled)
}

/// Whether another node has to decide.
pub(super) fn is_for_another(node: &Node, context: &RequestContext) -> bool {
    context.listener().used_by == ListenerUse::Broker && !node.controller.is_active()
}

/// Has the active controller answer what this broker has checked: an Envelope does not say how its client was connected.
pub(super) fn pass_on<H: Handler>(
    node: &Arc<Node>,
    context: &RequestContext,
    request: H::Request,
    refused: impl FnOnce(ErrorCode) -> ResponseOf<H> + Send + 'static,
) -> Reply<ResponseOf<H>> {
    let (node, context) = (node.clone(), context.clone());
    let answer = async move {
        let answered = node.cluster.forward_rest(&context, request).await;
        Reply::Now(answered.unwrap_or_else(|_| refused(ErrorCode::RequestTimedOut)))
    };
    Reply::of_future(answer, Keeps::Request)
}

/// The kind and the name of a principal.
pub(super) fn split(principal: &str) -> (Str, Str) {
    let (kind, name) = principal.split_once(':').unwrap_or((USER, principal));
    (kind.into(), name.into())
}

/// What the two APIs that change the end of a token say of their messages.
pub(super) trait Changing: Handler {
    /// What proves the token, and the period that is wanted.
    fn asked(request: &Self::Request) -> (&[u8], i64);

    fn decide(
        context: &Context<'_>,
        change: &ChangeToken,
        lifetimes: TokenLifetimes,
        now_ms: i64,
    ) -> Decision<Result<i64, TokenError>>;

    fn response(error: ErrorCode, expiry_timestamp_ms: i64) -> ResponseOf<Self>;
}

/// Answers one of them.
pub(super) fn change<C: Changing>(
    node: &Arc<Node>,
    context: &RequestContext,
    request: C::Request,
) -> Reply<ResponseOf<C>>
where
    C::Request: Send,
{
    if let Err(error) = check_proof(context) {
        return Reply::Now(C::response(error, NO_TIME));
    }
    if is_for_another(node, context) {
        return pass_on::<C>(node, context, request, |error| C::response(error, 0));
    }
    let key = match secret_key(node) {
        Ok(key) => key.clone(),
        Err(error) => return Reply::Now(C::response(error, 0)),
    };
    let rights = node.rights(context);
    let (node, principal) = (node.clone(), context.connection.principal.clone());
    Reply::Blocking(Box::new(move || {
        let (hmac, period_ms) = C::asked(&request);
        let image = node.metadata.image();
        let change = ChangeToken {
            id: node.token_index.find(&key, &image.delegation_tokens, hmac),
            principal,
            period_ms,
        };
        let (lifetimes, id) = (node.config.tokens.lifetimes, change.id.clone());
        decided(
            &node,
            move |context, _| C::decide(context, &change, lifetimes, now_ms()),
            move |changed: &Result<i64, TokenError>| {
                if let (Ok(end_ms), Some(id)) = (changed, id) {
                    rights.did_as_anybody(format_args!(
                        "set the expiry timestamp of delegation token {id} to {end_ms}"
                    ));
                }
            },
            |reply| match reply.and_then(|changed| changed.map_err(TokenError::code)) {
                Ok(expiry_timestamp_ms) => C::response(ErrorCode::None, expiry_timestamp_ms),
                Err(error) => C::response(error, 0),
            },
        )
    }))
}
