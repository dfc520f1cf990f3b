//! `DescribeDelegationToken` (KIP-48, KIP-373): tokens with what proves them, for who has a part in them or may see them.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::image::DelegationToken;
use model::ErrorCode;
use model::acl::{Operation, Resource, ResourceType};
use security::Secret;
use security::credential::token_hmac;
use wire::messages::describe_delegation_token::{
    DescribeDelegationTokenRequest as Request, DescribeDelegationTokenResponse as Response,
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};

use super::tokens::{check_proof, secret_key, split};
use crate::dispatch::{
    Access, AnswerBudget, AnswerFull, ApiSpec, Handler, Node, Place, Reply, RequestContext,
};

/// What the id and the HMAC of a token take.
const TEXT: usize = 100;

/// The handler.
pub struct DescribeDelegationToken;

impl Handler for DescribeDelegationToken {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::DelegationToken),
        (Operation::DescribeTokens, ResourceType::User),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        match tokens(node, context, &request) {
            Ok(tokens) => Reply::Now(Response {
                tokens,
                ..Response::default()
            }),
            Err(error) => Reply::refused(error),
        }
    }
}

fn tokens(
    node: &Node,
    context: &RequestContext,
    request: &Request,
) -> Result<Vec<DescribedDelegationToken>, ErrorCode> {
    check_proof(context)?;
    let key = secret_key(node)?;
    let named: Option<BTreeSet<String>> = request.owners.as_ref().map(|owners| {
        let owners = owners.iter();
        owners
            .map(|it| format!("{}:{}", it.principal_type, it.principal_name))
            .collect()
    });
    let rights = node.rights(context);
    let is_shown = |id: &str, token: &DelegationToken| {
        let is_named = |named: &BTreeSet<String>| token.principals().any(|it| named.contains(it));
        named.as_ref().is_none_or(is_named)
            && (token.principals().any(|it| it == context.principal())
                || rights.could(
                    Operation::Describe,
                    Resource::new(ResourceType::DelegationToken, id),
                )
                || rights.could(
                    Operation::DescribeTokens,
                    Resource::new(ResourceType::User, &token.owner),
                ))
    };
    let image = node.metadata.image();
    let (mut budget, mut tokens) = (AnswerBudget::default(), Vec::new());
    for (id, token) in image.delegation_tokens.iter() {
        if is_shown(id, token) {
            budget.check().map_err(AnswerFull::code)?;
            let one = described(key, id, token);
            let names: usize = token.principals().map(str::len).sum();
            budget.take(std::slice::from_ref(&one), TEXT + names);
            budget.take(&one.renewers, 0);
            tokens.push(one);
        }
    }
    Ok(tokens)
}

fn described(key: &Secret, id: &str, token: &DelegationToken) -> DescribedDelegationToken {
    let (principal_type, principal_name) = split(&token.owner);
    let (token_requester_principal_type, token_requester_principal_name) = split(&token.requester);
    let renewers = token.renewers.iter().map(|renewer| {
        let (principal_type, principal_name) = split(renewer);
        DescribedDelegationTokenRenewer {
            principal_type,
            principal_name,
        }
    });
    DescribedDelegationToken {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        issue_timestamp: token.issue_timestamp_ms,
        expiry_timestamp: token.expiration_timestamp_ms,
        max_timestamp: token.max_timestamp_ms,
        token_id: id.into(),
        hmac: token_hmac(key, id).into(),
        renewers: renewers.collect(),
    }
}
