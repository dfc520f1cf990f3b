//! Delegation tokens (KIP-48, KIP-373): made, renewed, ended, and removed when their time is over.
//!
//! Tokens are named by their ids here. What proves one is derived from its id and a key that no decision sees.

use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::DelegationToken;
use model::ErrorCode;
use wire::internal::metadata_log::RemoveDelegationTokenRecord;

use crate::alter_configs::{ENTRY_BYTES, HELD_BYTES_MAX};
use crate::{Context, Decision, Entropy, random_uuid};

/// The level of `metadata.version` from which on the log has tokens.
const TOKENS_NEED: i16 = 14;
/// What one token may take.
const TOKEN_BYTES_MAX: usize = 32 << 10;
/// What a principal takes beside its name.
const PRINCIPAL_BYTES: usize = 32;
/// What the tokens that one principal asked for may take: whoever has logged in may ask, and must leave room for others.
const REQUESTER_BYTES_MAX: usize = HELD_BYTES_MAX / 8;
/// So many tokens are removed by one decision, at most.
const REMOVED_MAX: usize = 1_000;

/// How long tokens hold, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TokenLifetimes {
    /// `delegation.token.max.lifetime.ms`: however often it is renewed.
    pub max_ms: i64,
    /// `delegation.token.expiry.time.ms`: unless it is renewed.
    pub renewal_ms: i64,
}

/// A token that somebody wants.
#[derive(Clone, Debug)]
pub struct CreateToken {
    /// Who acts with it.
    pub owner: Arc<str>,
    /// Who asks.
    pub requester: Arc<str>,
    /// Who may renew and end it, beside its owner.
    pub renewers: Vec<Arc<str>>,
    /// For how long it can be renewed; as long as may be unless positive.
    pub max_lifetime_ms: i64,
}

/// Another end that somebody wants for a token.
#[derive(Clone, Debug)]
pub struct ChangeToken {
    /// The token; `None` where what was shown proves none.
    pub id: Option<Arc<str>>,
    /// Who asks.
    pub principal: Arc<str>,
    /// From now.
    pub period_ms: i64,
}

/// Why a token is not made or changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The cluster is too old.
    #[error("the current metadata.version does not support delegation tokens")]
    Unsupported,
    /// There is no such token.
    #[error("delegation token not found")]
    NotFound,
    /// Its time is over.
    #[error("the token has expired")]
    Expired,
    /// Who asks is neither its owner nor a renewer.
    #[error("the principal is not the token's owner or a renewer")]
    Foreign,
    /// Too many renewers, or too long names.
    #[error("a token and its principals must not exceed {TOKEN_BYTES_MAX} bytes")]
    Large,
    /// More than the cluster keeps, of all or of one who asks.
    #[error("delegation tokens reached their total size limit; expire some")]
    Full,
}

impl TokenError {
    /// The code in a response.
    pub fn code(self) -> ErrorCode {
        match self {
            TokenError::Unsupported => ErrorCode::UnsupportedVersion,
            TokenError::NotFound => ErrorCode::DelegationTokenNotFound,
            TokenError::Expired => ErrorCode::DelegationTokenExpired,
            TokenError::Foreign => ErrorCode::DelegationTokenOwnerMismatch,
            TokenError::Large => ErrorCode::InvalidRequest,
            TokenError::Full => ErrorCode::PolicyViolation,
        }
    }
}

/// Makes a token; the reply is its id, and it.
pub fn create_token(
    context: &Context<'_>,
    wanted: CreateToken,
    lifetimes: TokenLifetimes,
    now_ms: i64,
    entropy: Entropy<'_>,
) -> Decision<Result<(String, DelegationToken), TokenError>> {
    let max_timestamp_ms = now_ms.saturating_add(at_most(wanted.max_lifetime_ms, lifetimes.max_ms));
    let token = DelegationToken {
        owner: wanted.owner,
        requester: wanted.requester,
        renewers: wanted.renewers,
        issue_timestamp_ms: now_ms,
        max_timestamp_ms,
        expiration_timestamp_ms: now_ms.saturating_add(lifetimes.renewal_ms).min(max_timestamp_ms),
    };
    let checked = check_version(context).and_then(|()| check_room(context, &token));
    decided(checked.map(|()| {
        let id = random_uuid(entropy).to_string();
        (token.record(&id), (id, token))
    }))
}

/// Lets a token hold for a period from now on, as far as it may; the reply is its new end.
pub fn renew_token(
    context: &Context<'_>,
    change: &ChangeToken,
    lifetimes: TokenLifetimes,
    now_ms: i64,
) -> Decision<Result<i64, TokenError>> {
    decided(find(context, change).and_then(|(id, token)| {
        let period_ms = at_most(change.period_ms, lifetimes.renewal_ms);
        let renewed = ending_after(id, token, now_ms, period_ms)?;
        check_principal(token, change).map(|()| renewed)
    }))
}

/// Lets a token end after a period, or at once if that is negative; the reply is its new end.
pub fn expire_token(
    context: &Context<'_>,
    change: &ChangeToken,
    now_ms: i64,
) -> Decision<Result<i64, TokenError>> {
    decided(find(context, change).and_then(|(id, token)| {
        check_principal(token, change)?;
        match change.period_ms {
            ..0 => Ok((removal(id), now_ms)),
            period_ms => ending_after(id, token, now_ms, period_ms),
        }
    }))
}

/// Removes tokens whose time is over; the reply is whether there may be more of them.
pub fn remove_expired_tokens(context: &Context<'_>, now_ms: i64) -> Decision<bool> {
    let tokens = context.image.delegation_tokens.iter();
    let expired = tokens.filter(|(_, token)| token.has_expired(now_ms));
    let records: Vec<_> = expired.take(REMOVED_MAX).map(|(id, _)| removal(id)).collect();
    Decision {
        reply: records.len() == REMOVED_MAX,
        records,
    }
}

fn decided<R>(result: Result<(MetadataRecord, R), TokenError>) -> Decision<Result<R, TokenError>> {
    match result {
        Ok((record, reply)) => Decision::granted(vec![record], reply),
        Err(error) => Decision::refused(error),
    }
}

/// Who names no positive time wants the longest.
fn at_most(wanted_ms: i64, longest_ms: i64) -> i64 {
    if wanted_ms > 0 {
        wanted_ms.min(longest_ms)
    } else {
        longest_ms
    }
}

fn check_version(context: &Context<'_>) -> Result<(), TokenError> {
    match context.image.features.metadata_version() {
        Some(TOKENS_NEED..) => Ok(()),
        _ => Err(TokenError::Unsupported),
    }
}

/// Tokens that have expired count until they are removed: they take their memory until then.
fn check_room(context: &Context<'_>, token: &DelegationToken) -> Result<(), TokenError> {
    let weight = |token: &DelegationToken| {
        let principals = token.principals().map(|name| PRINCIPAL_BYTES + name.len());
        ENTRY_BYTES + principals.sum::<usize>()
    };
    let (mut of_all, mut of_requester) = (weight(token), weight(token));
    if of_all > TOKEN_BYTES_MAX {
        return Err(TokenError::Large);
    }
    for (_, other) in context.image.delegation_tokens.iter() {
        of_all += weight(other);
        if other.requester == token.requester {
            of_requester += weight(other);
        }
    }
    if of_all > HELD_BYTES_MAX || of_requester > REQUESTER_BYTES_MAX {
        return Err(TokenError::Full);
    }
    Ok(())
}

fn find<'a>(
    context: &Context<'a>,
    change: &'a ChangeToken,
) -> Result<(&'a str, &'a DelegationToken), TokenError> {
    check_version(context)?;
    let id = change.id.as_deref().ok_or(TokenError::NotFound)?;
    let token = context.image.delegation_tokens.get(id);
    Ok((id, token.ok_or(TokenError::NotFound)?))
}

/// Who asked for somebody else's token may see it, but has no say in its life.
fn check_principal(token: &DelegationToken, change: &ChangeToken) -> Result<(), TokenError> {
    let may = token.owner == change.principal || token.renewers.contains(&change.principal);
    if may { Ok(()) } else { Err(TokenError::Foreign) }
}

fn ending_after(
    id: &str,
    token: &DelegationToken,
    now_ms: i64,
    period_ms: i64,
) -> Result<(MetadataRecord, i64), TokenError> {
    if token.has_expired(now_ms) {
        return Err(TokenError::Expired);
    }
    let expiration_timestamp_ms = now_ms.saturating_add(period_ms).min(token.max_timestamp_ms);
    let changed = DelegationToken {
        expiration_timestamp_ms,
        ..token.clone()
    };
    Ok((changed.record(id), expiration_timestamp_ms))
}

fn removal(id: &str) -> MetadataRecord {
    RemoveDelegationTokenRecord { token_id: id.into() }.into()
}
