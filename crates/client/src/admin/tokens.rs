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

/// What proves a token; in Base64 it is its password. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct TokenHmac(pub Bytes);

impl fmt::Debug for TokenHmac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// A token. Principals are written `User:name`, and times count milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelegationToken {
    /// The name to log in with.
    pub id: String,
    /// The proof.
    pub hmac: TokenHmac,
    /// Whose rights it has.
    pub owner: String,
    /// Who asked for it.
    pub requester: String,
    /// Who may renew it beside those two.
    pub renewers: Vec<String>,
    /// When it was made.
    pub issued_ms: i64,
    /// When it ends unless it is renewed.
    pub expires_ms: i64,
    /// When it ends at the latest.
    pub max_ms: i64,
}

/// A token that is asked for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewToken {
    /// Its owner, where that is not who asks.
    pub owner: Option<String>,
    /// Who else may renew it.
    pub renewers: Vec<String>,
    /// How long it may live, where that is less than the cluster allows.
    pub max_lifetime_ms: Option<i64>,
}

/// A period that is left to the cluster.
const NOT_SAID: i64 = -1;

impl Client {
    /// Has a token made.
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
        self.administer("creating a token", &request, |made| {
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

    /// Has a token last for a period from now, or for the cluster's; yields when it ends.
    pub async fn renew_token(&self, hmac: &TokenHmac, period_ms: Option<i64>) -> Result<i64, ClientError> {
        let request = RenewDelegationTokenRequest {
            hmac: hmac.0.clone(),
            renew_period_ms: period_ms.unwrap_or(NOT_SAID),
        };
        self.administer("renewing a token", &request, |response| {
            BrokerError::check(response.error_code, None).map(|()| response.expiry_timestamp_ms)
        })
        .await
    }

    /// Has a token end after a period from now, or at once; yields when it ends.
    pub async fn expire_token(&self, hmac: &TokenHmac, period_ms: Option<i64>) -> Result<i64, ClientError> {
        let request = ExpireDelegationTokenRequest {
            hmac: hmac.0.clone(),
            expiry_time_period_ms: period_ms.unwrap_or(NOT_SAID),
        };
        self.administer("ending a token", &request, |response| {
            BrokerError::check(response.error_code, None).map(|()| response.expiry_timestamp_ms)
        })
        .await
    }

    /// The tokens that this client may see, by id: of these owners, or of any where none is named.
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
        self.administer("describing tokens", &request, |response| {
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
            "`{principal}` is no principal; expected a type and a name, as in User:{principal}"
        ))),
    }
}

fn joined(kind: &str, name: &str) -> String {
    format!("{kind}:{name}")
}
