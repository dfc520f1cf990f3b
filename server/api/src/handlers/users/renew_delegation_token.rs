//! `RenewDelegationToken` (KIP-48): a token holds for longer, if its owner or one of its renewers says so.

use std::sync::Arc;

use controller::{ChangeToken, Context, Decision, TokenError, TokenLifetimes, renew_token};
use model::ErrorCode;
use wire::messages::renew_delegation_token::{
    RenewDelegationTokenRequest as Request, RenewDelegationTokenResponse as Response,
};

use super::tokens::{Changing, change};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct RenewDelegationToken;

impl Handler for RenewDelegationToken {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_broker_and_controller();
    // No rule has a say: the token names who may.
    const ACCESS: Access = Access::Open;

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        change::<Self>(node, context, request)
    }
}

impl Changing for RenewDelegationToken {
    fn asked(request: &Request) -> (&[u8], i64) {
        (&request.hmac[..], request.renew_period_ms)
    }

    fn decide(
        context: &Context<'_>,
        change: &ChangeToken,
        lifetimes: TokenLifetimes,
        now_ms: i64,
    ) -> Decision<Result<i64, TokenError>> {
        renew_token(context, change, lifetimes, now_ms)
    }

    fn response(error: ErrorCode, expiry_timestamp_ms: i64) -> Response {
        Response {
            error_code: error.code(),
            expiry_timestamp_ms,
            throttle_time_ms: 0,
        }
    }
}
