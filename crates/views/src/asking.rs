//! What all views share: patience, refusals, and parts that may be left out.

use std::time::Duration;

use client::{BrokerError, Client, ClientError};
use model::acl::Operation;

use crate::LeftOut;

/// For how long a side note is waited for.
pub(crate) const MOMENT: Duration = Duration::from_secs(3);

/// For how long a part of a page is.
const PART: Duration = Duration::from_secs(10);

/// A refusal of our own.
pub(crate) fn refusal(text: impl Into<String>) -> ClientError {
    ClientError::Refused(text.into().into())
}

/// A broker's refusal of something.
pub(crate) fn about(what: impl ToString, error: BrokerError) -> ClientError {
    let what = what.to_string().into();
    ClientError::Broker { what, error }
}

/// A part of a page, unless it takes too long.
pub(crate) async fn in_time<T>(
    asking: impl Future<Output = Result<T, ClientError>>,
) -> Result<T, ClientError> {
    within(PART, asking).await
}

pub(crate) async fn within<T>(
    after: Duration,
    asking: impl Future<Output = Result<T, ClientError>>,
) -> Result<T, ClientError> {
    let late = || ClientError::TimedOut {
        what: "request to the cluster".into(),
        after,
    };
    tokio::time::timeout(after, asking)
        .await
        .unwrap_or_else(|_| Err(late()))
}

/// Whether the principal lacks an ACL.
pub fn is_denial(error: &ClientError) -> bool {
    matches!(error, ClientError::Broker { error, .. } if error.is_denial())
}

/// Whether the principal may describe the cluster. Asking is not audited, as a denied request would be at every refresh.
pub(crate) async fn may_describe(client: &Client) -> Result<bool, ClientError> {
    Ok(client.cluster_operations().await?.contains(&Operation::Describe))
}

/// Notes parts that need Describe on the cluster.
pub(crate) fn denied(parts: &[&str]) -> Vec<LeftOut> {
    let note = |part: &&str| LeftOut {
        part: (*part).to_owned(),
        reason: "not authorized: needs Describe on the cluster".to_owned(),
        denied: true,
    };
    parts.iter().map(note).collect()
}

/// A part of a page, or a note of why it is not there.
pub(crate) fn kept<T>(left_out: &mut Vec<LeftOut>, part: &str, found: Result<T, ClientError>) -> Option<T> {
    let note = |error: ClientError| {
        left_out.push(LeftOut {
            part: part.to_owned(),
            reason: error.to_string(),
            denied: is_denial(&error),
        })
    };
    found.map_err(note).ok()
}

/// Numbers separated by commas.
pub fn ids(ids: &[i32]) -> String {
    texts(ids).join(",")
}

/// Each thing as text.
pub(crate) fn texts<T: ToString>(things: &[T]) -> Vec<String> {
    things.iter().map(T::to_string).collect()
}
