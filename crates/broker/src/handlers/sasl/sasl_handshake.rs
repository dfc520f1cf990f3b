//! `SaslHandshake`: chooses the mechanism of a login (KIP-43).
//!
//! - v0: the messages of the mechanism follow as frames without a header.
//! - v1 (KIP-152): they follow in `SaslAuthenticate`.
//! - Where no login is due it is ILLEGAL_SASL_STATE, and the connection stays as it is.

use std::sync::Arc;

use model::ErrorCode;
use wire::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};

use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct SaslHandshake;

impl Handler for SaslHandshake {
    type Request = SaslHandshakeRequest;
    const SPEC: ApiSpec = ApiSpec::of::<SaslHandshakeRequest>(Place::Inline);
    const ACCESS: Access = Access::Open;

    fn handle(_: &Arc<Node>, _: &RequestContext, _: SaslHandshakeRequest) -> Reply<SaslHandshakeResponse> {
        Reply::Now(SaslHandshakeResponse {
            error_code: ErrorCode::IllegalSaslState.code(),
            mechanisms: Vec::new(),
        })
    }
}
