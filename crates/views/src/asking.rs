//! What all views share: patience, refusals, and parts that may be left out.

use std::time::Duration;

use client::{BrokerError, ClientError};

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
    let late = || ClientError::TimedOut {
        what: "request to the cluster".into(),
        after: PART,
    };
    tokio::time::timeout(PART, asking)
        .await
        .unwrap_or_else(|_| Err(late()))
}

/// A part of a page, or a note of why it is not there.
pub(crate) fn kept<T>(left_out: &mut Vec<LeftOut>, part: &str, found: Result<T, ClientError>) -> Option<T> {
    let note = |error: ClientError| {
        left_out.push(LeftOut {
            part: part.to_owned(),
            reason: error.to_string(),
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
