//! Answers count as held memory until they are read: a small request may have a large one, and a peer need not read.

use axum::body::{Body, to_bytes};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use hyper::body::Body as _;

use crate::permit::Counted;
use crate::{Cluster, Permit, Refusal, User};

/// Who has changed something is told so, unless the answer is larger than any receipt.
const RECEIPT_MAX: u64 = 2 << 20;

struct Held {
    bytes: Bytes,
    _permit: Permit,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl User {
    /// The same bytes, which this user [holds](User::hold) until the last piece of them is dropped.
    ///
    /// # Errors
    /// As that.
    pub fn holding(&self, bytes: Bytes) -> Result<Bytes, Refusal> {
        let _permit = self.hold(bytes.len())?;
        Ok(Bytes::from_owner(Held { bytes, _permit }))
    }
}

/// The size up to which the answer to a request is sent whatever else is held. The console's pages are in the
/// binary, and its API counts its answers itself.
pub(crate) fn uncounted(request: &Parts) -> u64 {
    let path = request.uri.path();
    match request.method.is_safe() {
        _ if path.starts_with("/ui/") || path.starts_with("/api/") => u64::MAX,
        true => 64 << 10,
        false => RECEIPT_MAX,
    }
}

/// Counts an answer that is whole; streams count their pieces themselves.
pub(crate) async fn counted(
    response: Response,
    uncounted: u64,
    cluster: &Cluster,
    user: Option<&User>,
) -> Response {
    if response
        .body()
        .size_hint()
        .exact()
        .is_none_or(|size| size <= uncounted)
    {
        return response;
    }
    let (head, body) = response.into_parts();
    let Ok(bytes) = to_bytes(body, usize::MAX).await else {
        return Refusal::internal("incomplete response body").into_response();
    };
    let name = user.map_or("ANONYMOUS", User::name);
    match cluster.inner.permits.take(Counted::Held, name, bytes.len()) {
        Ok(_permit) => Response::from_parts(head, Body::from(Bytes::from_owner(Held { bytes, _permit }))),
        Err(refusal) => refusal.into_response(),
    }
}
