//! `ExpireDelegationToken` (KIP-48): a token ends after a period, or at once, if its owner or one of its renewers says so.

use std::sync::Arc;

use controller::{ChangeToken, Context, Decision, TokenError, TokenLifetimes, expire_token};
use model::ErrorCode;
use wire::messages::expire_delegation_token::{
    ExpireDelegationTokenRequest as Request, ExpireDelegationTokenResponse as Response,
};

use super::tokens::{Changing, change};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct ExpireDelegationToken;

impl Handler for ExpireDelegationToken {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_broker_and_controller();
    // No rule has a say: the token names who may.
    const ACCESS: Access = Access::Open;

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        change::<Self>(node, context, request)
    }
}

impl Changing for ExpireDelegationToken {
    fn asked(request: &Request) -> (&[u8], i64) {
        (&request.hmac[..], request.expiry_time_period_ms)
    }

    fn decide(
        context: &Context<'_>,
        change: &ChangeToken,
        _: TokenLifetimes,
        now_ms: i64,
    ) -> Decision<Result<i64, TokenError>> {
        expire_token(context, change, now_ms)
    }

    fn response(error: ErrorCode, expiry_timestamp_ms: i64) -> Response {
        Response {
            error_code: error.code(),
            expiry_timestamp_ms,
            throttle_time_ms: 0,
        }
    }
}
