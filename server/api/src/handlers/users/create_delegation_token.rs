//! `CreateDelegationToken` (KIP-48): a token for who asks, or for another user (KIP-373).

use std::sync::Arc;

use controller::{CreateToken, TokenError, create_token};
use model::ErrorCode;
use model::acl::{Operation, Resource, ResourceType};
use security::credential::token_hmac;
use wire::messages::create_delegation_token::{
    CreateDelegationTokenRequest as Request, CreateDelegationTokenResponse as Response,
};

use super::decided;
use super::tokens::{NO_TIME, USER, check_proof, is_for_another, pass_on, secret_key, split};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext, now_ms};

/// The handler.
pub struct CreateDelegationToken;

impl Handler for CreateDelegationToken {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_broker_and_controller();
    const ACCESS: Access = Access::Each(&[(Operation::CreateTokens, ResourceType::User)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let about = about(context, &request);
        let owner = format!("{}:{}", about.principal_type, about.principal_name);
        if let Err(error) = check(node, context, &request, &about.principal_type, &owner) {
            return Reply::Now(Response {
                issue_timestamp_ms: NO_TIME,
                expiry_timestamp_ms: NO_TIME,
                max_timestamp_ms: NO_TIME,
                ..refused(about, error)
            });
        }
        if is_for_another(node, context) {
            return pass_on::<Self>(node, context, request, move |error| refused(about, error));
        }
        let key = match secret_key(node) {
            Ok(key) => key.clone(),
            Err(error) => return Reply::Now(refused(about, error)),
        };
        let renewers = request.renewers.iter();
        let wanted = CreateToken {
            owner: owner.into(),
            requester: context.connection.principal.clone(),
            renewers: renewers
                .map(|it| Arc::from(format!("{USER}:{}", it.principal_name)))
                .collect(),
            max_lifetime_ms: request.max_lifetime_ms,
        };
        let (lifetimes, rights) = (node.config.tokens.lifetimes, node.rights(context));
        decided(
            node,
            move |context, entropy| create_token(context, wanted, lifetimes, now_ms(), entropy),
            move |made| {
                if let Ok((id, token)) = made {
                    rights.did_as_anybody(format_args!("created delegation token {id} for {}", token.owner));
                }
            },
            move |reply| match reply.and_then(|made| made.map_err(TokenError::code)) {
                Ok((id, token)) => Response {
                    issue_timestamp_ms: token.issue_timestamp_ms,
                    expiry_timestamp_ms: token.expiration_timestamp_ms,
                    max_timestamp_ms: token.max_timestamp_ms,
                    hmac: token_hmac(&key, &id).into(),
                    token_id: id.into(),
                    ..about
                },
                Err(error) => refused(about, error),
            },
        )
    }
}

/// What every answer says: whose the token is to be, and who asked.
fn about(context: &RequestContext, request: &Request) -> Response {
    let requester = split(context.principal());
    let (principal_type, principal_name) = match &request.owner_principal_name {
        Some(name) if !name.is_empty() => (
            request.owner_principal_type.clone().unwrap_or_default(),
            name.clone(),
        ),
        _ => requester.clone(),
    };
    Response {
        principal_type,
        principal_name,
        token_requester_principal_type: requester.0,
        token_requester_principal_name: requester.1,
        ..Response::default()
    }
}

fn refused(about: Response, error: ErrorCode) -> Response {
    Response {
        error_code: error.code(),
        ..about
    }
}

fn check(
    node: &Node,
    context: &RequestContext,
    request: &Request,
    owner_kind: &str,
    owner: &str,
) -> Result<(), ErrorCode> {
    check_proof(context)?;
    let resource = Resource::new(ResourceType::User, owner);
    if owner != context.principal() && !node.rights(context).may(Operation::CreateTokens, resource) {
        return Err(ErrorCode::DelegationTokenAuthorizationFailed);
    }
    // Who logs in with a token is the user of its owner's name: another kind would lead around the rules on that user.
    if owner_kind != USER
        || request
            .renewers
            .iter()
            .any(|renewer| &*renewer.principal_type != USER)
    {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    Ok(())
}
