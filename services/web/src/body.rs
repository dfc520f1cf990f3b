//! The bounds of what requests bring: each body's size and time, and the bytes of all bodies together.

use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::http::StatusCode;
use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use parking_lot::Mutex;
use tokio::time::{Instant, Sleep, sleep};

use crate::permit::Counted;
use crate::{Permit, Refusal, User};

/// The largest body of a request.
pub const BODY_MAX: usize = 16 << 20;
const ALL_MAX: usize = 4 * BODY_MAX;
/// Of each body, what is not counted: large ones do not keep out a sign-in. The bound of connections bounds the sum.
const FREE: usize = 64 << 10;
/// What a body may take in all, in pauses.
const PAUSES: u32 = 10;

/// One request's part of the bytes in flight, until it is answered and its body is dropped.
pub(crate) struct Share {
    all: Arc<AtomicUsize>,
    read: AtomicUsize,
    /// Where users are told apart: none of them gets all the room.
    pub(crate) sender: OnceLock<User>,
    permit: Mutex<Option<Permit>>,
    /// Why the body was cut off; a handler knows only that it was.
    pub(crate) refusal: OnceLock<Refusal>,
}

pub(crate) fn too_large() -> Refusal {
    let message = format!("the request body exceeds the limit of {} MiB", BODY_MAX >> 20);
    Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, message)
}

impl Share {
    pub(crate) fn of(all: Arc<AtomicUsize>) -> Arc<Share> {
        let (read, sender, permit, refusal) = Default::default();
        Arc::new(Share {
            all,
            read,
            sender,
            permit,
            refusal,
        })
    }

    fn add(&self, bytes: usize) -> Result<(), Refusal> {
        let before = self.read.fetch_add(bytes, Relaxed);
        let counted = (before + bytes).saturating_sub(FREE) - before.saturating_sub(FREE);
        let all = self.all.fetch_add(counted, Relaxed) + counted;
        if before + bytes > BODY_MAX {
            Err(too_large())
        } else if counted > 0 && all > ALL_MAX {
            Err(Refusal::unavailable(
                "too many large requests in progress; retry later",
            ))
        } else {
            self.charge(counted)
        }
    }

    fn charge(&self, bytes: usize) -> Result<(), Refusal> {
        match (self.sender.get().filter(|_| bytes > 0), &mut *self.permit.lock()) {
            (None, _) => {}
            (Some(_), Some(permit)) => permit.grow(bytes)?,
            (Some(sender), none) => *none = Some(sender.take(Counted::Sent, bytes)?),
        }
        Ok(())
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.all
            .fetch_sub(self.read.get_mut().saturating_sub(FREE), Relaxed);
    }
}

pub(crate) struct Bounded {
    body: Incoming,
    share: Arc<Share>,
    pause_max: Duration,
    ends: Instant,
    pause: Option<Pin<Box<Sleep>>>,
}

impl Bounded {
    pub(crate) fn new(body: Incoming, share: Arc<Share>, pause_max: Duration) -> Bounded {
        let ends = Instant::now() + pause_max * PAUSES;
        Bounded {
            body,
            share,
            pause_max,
            ends,
            pause: None,
        }
    }

    fn next(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Frame<Bytes>>, Refusal>> {
        let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) else {
            let left = self
                .ends
                .saturating_duration_since(Instant::now())
                .min(self.pause_max);
            ready!(
                self.pause
                    .get_or_insert_with(|| Box::pin(sleep(left)))
                    .as_mut()
                    .poll(context)
            );
            let message = "timed out reading the request body";
            return Poll::Ready(Err(Refusal::new(StatusCode::REQUEST_TIMEOUT, message)));
        };
        self.pause = None;
        let frame = frame.transpose();
        let frame = frame.map_err(|_| Refusal::bad_request("incomplete request body"))?;
        self.share
            .add(frame.as_ref().and_then(Frame::data_ref).map_or(0, Bytes::len))?;
        Poll::Ready(Ok(frame))
    }
}

impl Body for Bounded {
    type Data = Bytes;
    type Error = Refusal;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Refusal>>> {
        // Nothing follows the error, or a reader that skips errors would spin.
        if self.share.refusal.get().is_some() {
            return Poll::Ready(None);
        }
        let next = ready!(self.next(context));
        Poll::Ready(
            next.map_err(|why| self.share.refusal.get_or_init(|| why).clone())
                .transpose(),
        )
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_bodies_share_a_bound_that_small_ones_pass() {
        let all = Arc::<AtomicUsize>::default();
        let shares: Vec<_> = (0..6).map(|_| Share::of(all.clone())).collect();
        assert!(shares[..4].iter().all(|it| it.add(BODY_MAX).is_ok()));
        assert_eq!(shares[4].add(1 << 20).unwrap_err().status, 503);
        assert!(shares[5].add(1000).is_ok());
        assert_eq!(shares[0].add(1).unwrap_err().status, 413);
        drop(shares);
        assert_eq!(all.load(Relaxed), 0);
    }

    #[tokio::test]
    async fn one_user_leaves_room_for_the_bodies_of_others() {
        let cluster = crate::Cluster::open("127.0.0.1:1");
        let user = cluster.sign_in(crate::Credentials::None).await.unwrap();
        let all = Arc::<AtomicUsize>::default();
        let shares: Vec<_> = (0..4).map(|_| Share::of(all.clone())).collect();
        for share in &shares[..3] {
            share.sender.get_or_init(|| user.clone());
        }
        let sent = |share: &Share| (0..16).try_for_each(|_| share.add(1 << 20));
        assert!(sent(&shares[0]).is_ok() && sent(&shares[1]).is_ok());
        assert_eq!(sent(&shares[2]).unwrap_err().status, 429);
        assert!(sent(&shares[3]).is_ok());
    }
}
