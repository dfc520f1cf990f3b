//! `SaslAuthenticate`: carries a message of a login's mechanism, and its answer or why it is refused (KIP-152).
//!
//! - v1 (KIP-368): the last answer says how long the session lasts.
//! - Where no login is under way it is ILLEGAL_SASL_STATE, and the connection stays as it is.

use std::sync::Arc;

use model::ErrorCode;
use wire::messages::sasl_authenticate::{
    SaslAuthenticateRequest as Request, SaslAuthenticateResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::Refusal;

/// The handler.
pub struct SaslAuthenticate;

impl Handler for SaslAuthenticate {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Open;

    fn handle(_: &Arc<Node>, _: &RequestContext, _: Request) -> Reply<Response> {
        let why = "SaslAuthenticate request received after successful authentication";
        Reply::refused(Refusal::fixed(ErrorCode::IllegalSaslState, why))
    }
}
