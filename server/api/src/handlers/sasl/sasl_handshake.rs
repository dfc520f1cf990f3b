//! `SaslHandshake`: chooses the mechanism of a login (KIP-43).
//!
//! - v0: the messages of the mechanism follow as frames without a header.
//! - v1 (KIP-152): they follow in `SaslAuthenticate`.
//! - Where no login is due it is ILLEGAL_SASL_STATE, and the connection stays as it is.

use std::sync::Arc;

use model::ErrorCode;
use wire::messages::sasl_handshake::{SaslHandshakeRequest as Request, SaslHandshakeResponse as Response};

use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct SaslHandshake;

impl Handler for SaslHandshake {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Open;

    fn handle(_: &Arc<Node>, _: &RequestContext, _: Request) -> Reply<Response> {
        Reply::refused(ErrorCode::IllegalSaslState)
    }
}
