//! Delegation tokens (KIP-48, KIP-373): passwords for a while, which stand for their owner.

use std::fmt;

use bytes::Bytes;
use wire::Str;
use wire::messages::create_delegation_token::{CreatableRenewers, CreateDelegationTokenRequest};
use wire::messages::describe_delegation_token::{
    DescribeDelegationTokenOwner, DescribeDelegationTokenRequest, DescribedDelegationToken,
};
use wire::messages::expire_delegation_token::ExpireDelegationTokenRequest;
use wire::messages::renew_delegation_token::RenewDelegationTokenRequest;

use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// The HMAC of a delegation token. Its Base64 form is the token's password. `Debug` redacts it.
#[derive(Clone, PartialEq, Eq)]
pub struct TokenHmac(pub Bytes);

impl fmt::Debug for TokenHmac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// A delegation token. Principals have the form `User:name`, and times are in milliseconds since the Unix
/// epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelegationToken {
    /// The token id, which is the user name for authentication.
    pub id: String,
    /// The token's HMAC.
    pub hmac: TokenHmac,
    /// The owner, whose permissions the token carries.
    pub owner: String,
    /// The principal that requested the token.
    pub requester: String,
    /// The principals that may renew the token, besides the owner and the requester.
    pub renewers: Vec<String>,
    /// The time when the token was issued.
    pub issued_ms: i64,
    /// The time when the token expires unless it is renewed.
    pub expires_ms: i64,
    /// The time beyond which the token cannot be renewed.
    pub max_ms: i64,
}

/// The options for a new delegation token.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewToken {
    /// The owner, if different from the requester.
    pub owner: Option<String>,
    /// Additional principals that may renew the token.
    pub renewers: Vec<String>,
    /// The maximum lifetime in milliseconds, if shorter than the cluster's limit.
    pub max_lifetime_ms: Option<i64>,
}

/// A period that is left to the cluster.
const NOT_SAID: i64 = -1;

impl Client {
    /// Creates a delegation token.
    pub async fn create_token(&self, token: &NewToken) -> Result<DelegationToken, ClientError> {
        let (owner_principal_type, owner_principal_name) =
            token.owner.as_deref().map(split).transpose()?.unzip();
        let mut renewers = Vec::new();
        for renewer in &token.renewers {
            let (principal_type, principal_name) = split(renewer)?;
            renewers.push(CreatableRenewers {
                principal_type,
                principal_name,
            });
        }
        let request = CreateDelegationTokenRequest {
            owner_principal_type,
            owner_principal_name,
            renewers,
            max_lifetime_ms: token.max_lifetime_ms.unwrap_or(NOT_SAID),
        };
        self.administer("creating a delegation token", &request, |made| {
            BrokerError::check(made.error_code, None)?;
            Ok(DelegationToken {
                id: made.token_id.to_string(),
                owner: joined(&made.principal_type, &made.principal_name),
                requester: joined(
                    &made.token_requester_principal_type,
                    &made.token_requester_principal_name,
                ),
                renewers: token.renewers.clone(),
                issued_ms: made.issue_timestamp_ms,
                expires_ms: made.expiry_timestamp_ms,
                max_ms: made.max_timestamp_ms,
                hmac: TokenHmac(made.hmac),
            })
        })
        .await
    }

    /// Renews a token for `period_ms` from now, or for the cluster's default period. Returns the new expiry
    /// time.
    pub async fn renew_token(&self, hmac: &TokenHmac, period_ms: Option<i64>) -> Result<i64, ClientError> {
        let request = RenewDelegationTokenRequest {
            hmac: hmac.0.clone(),
            renew_period_ms: period_ms.unwrap_or(NOT_SAID),
        };
        self.administer("renewing a delegation token", &request, |response| {
            BrokerError::check(response.error_code, None).map(|()| response.expiry_timestamp_ms)
        })
        .await
    }

    /// Expires a token after `period_ms`, or immediately if it is `None`. Returns the new expiry time.
    pub async fn expire_token(&self, hmac: &TokenHmac, period_ms: Option<i64>) -> Result<i64, ClientError> {
        let request = ExpireDelegationTokenRequest {
            hmac: hmac.0.clone(),
            expiry_time_period_ms: period_ms.unwrap_or(NOT_SAID),
        };
        self.administer("expiring a delegation token", &request, |response| {
            BrokerError::check(response.error_code, None).map(|()| response.expiry_timestamp_ms)
        })
        .await
    }

    /// Returns the tokens that this client is authorized to describe, sorted by id. `owners` filters the
    /// result unless it is empty.
    pub async fn describe_tokens(&self, owners: &[String]) -> Result<Vec<DelegationToken>, ClientError> {
        let mut named = Vec::new();
        for owner in owners {
            let (principal_type, principal_name) = split(owner)?;
            named.push(DescribeDelegationTokenOwner {
                principal_type,
                principal_name,
            });
        }
        let request = DescribeDelegationTokenRequest {
            owners: (!named.is_empty()).then_some(named),
        };
        self.administer("describing delegation tokens", &request, |response| {
            BrokerError::check(response.error_code, None)?;
            let mut tokens: Vec<DelegationToken> = response.tokens.into_iter().map(described).collect();
            tokens.sort_by(|one, other| one.id.cmp(&other.id));
            Ok(tokens)
        })
        .await
    }
}

fn described(token: DescribedDelegationToken) -> DelegationToken {
    let renewers = token.renewers.iter();
    DelegationToken {
        id: token.token_id.to_string(),
        owner: joined(&token.principal_type, &token.principal_name),
        requester: joined(
            &token.token_requester_principal_type,
            &token.token_requester_principal_name,
        ),
        renewers: renewers
            .map(|it| joined(&it.principal_type, &it.principal_name))
            .collect(),
        issued_ms: token.issue_timestamp,
        expires_ms: token.expiry_timestamp,
        max_ms: token.max_timestamp,
        hmac: TokenHmac(token.hmac),
    }
}

fn split(principal: &str) -> Result<(Str, Str), ClientError> {
    match principal.split_once(':') {
        Some((kind, name)) => Ok((kind.into(), name.into())),
        None => Err(ClientError::refused(format!(
            "invalid principal `{principal}`: expected TYPE:NAME, such as User:{principal}"
        ))),
    }
}

fn joined(kind: &str, name: &str) -> String {
    format!("{kind}:{name}")
}
