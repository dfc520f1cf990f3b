//! What keeps one user from taking the memory of the node, or the time of the others.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use axum::body::{Body, Bytes, HttpBody as _, to_bytes};
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use parking_lot::Mutex;
use schemas::dynamic::json_weight;
use serde_json::Value;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use web::{Permit, Refusal, User};

/// The most memory that JSON from outside may take once it is parsed.
pub(crate) const JSON_WEIGHT: usize = 64 << 20;

/// Parses JSON from outside, or says why not.
pub(crate) fn parsed(json: &[u8]) -> Result<Value, String> {
    // What is short is light.
    if json.len() > JSON_WEIGHT / 1024 && json_weight(json) > JSON_WEIGHT {
        return Err("too many fields to parse".to_owned());
    }
    serde_json::from_slice(json).map_err(|error| format!("invalid JSON: {error}"))
}

struct Unread {
    bytes: Bytes,
    _permit: Permit,
}

impl AsRef<[u8]> for Unread {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// A layer: an answer counts among what its user holds until it is read, and is refused where there is no room. Not for
/// changes, of which the caller has to hear.
pub(crate) async fn count_answer(user: User, mut request: Request, next: Next) -> Result<Response, Refusal> {
    request.extensions_mut().insert(user.clone());
    let (parts, body) = next.run(request).await.into_parts();
    let Some(size) = body.size_hint().exact().and_then(|it| usize::try_from(it).ok()) else {
        return Ok(Response::from_parts(parts, body));
    };
    let _permit = user.hold(size)?;
    let bytes = to_bytes(body, size).await;
    let bytes = bytes.map_err(|_| Refusal::internal("incomplete response body"))?;
    let unread = Bytes::from_owner(Unread { bytes, _permit });
    Ok(Response::from_parts(parts, Body::from(unread)))
}

/// A queue for each user, before one that all share: who asks much waits behind their own requests.
pub(crate) struct Queues {
    each: usize,
    by_name: Mutex<BTreeMap<String, Weak<Semaphore>>>,
}

impl Queues {
    /// So many of one user go on at once.
    pub(crate) const fn of(each: usize) -> Queues {
        let by_name = Mutex::new(BTreeMap::new());
        Queues { each, by_name }
    }

    /// Waits for a turn, which lasts while the answer is kept.
    pub(crate) async fn turn(&self, name: &str) -> Option<OwnedSemaphorePermit> {
        let queue = {
            let mut by_name = self.by_name.lock();
            by_name.get(name).and_then(Weak::upgrade).unwrap_or_else(|| {
                let queue = Arc::new(Semaphore::new(self.each));
                by_name.retain(|_, it| it.strong_count() > 0);
                by_name.insert(name.to_owned(), Arc::downgrade(&queue));
                queue
            })
        };
        queue.acquire_owned().await.ok()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn who_has_all_their_turns_waits_and_others_do_not() {
        let queues = Queues::of(2);
        let turn = |name| queues.turn(name).now_or_never();
        let held = [turn("eve").unwrap(), turn("eve").unwrap()];
        assert!(turn("eve").is_none() && turn("ann").is_some());
        drop(held);
        assert!(turn("eve").is_some());
        assert_eq!(queues.by_name.lock().len(), 1);
    }

    #[test]
    fn json_is_weighed_by_its_fields_and_not_by_its_texts() {
        let objects = format!("[{}0]", r#"{"":0},"#.repeat(100_000));
        assert!(parsed(objects.as_bytes()).unwrap_err().contains("too many"));
        assert!(parsed(Value::from(objects).to_string().as_bytes()).is_ok());
    }
}
