//! The bucket of a seed, and a process's connection to it. `world/bucket.rs` delays, fails and applies the requests.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use tiering::{Bucket, BucketError, Failure, MemoryBucket, Pending, Request, Response};

/// Numbers the requests of one process.
pub(crate) type Call = u64;
pub(crate) type CallResult = Result<Response, BucketError>;

/// The objects. As a [`Bucket`] it responds at once, which is how consumers read.
#[derive(Debug, Default)]
pub(crate) struct Store {
    pub(crate) objects: MemoryBucket,
    is_down: AtomicBool,
}

impl Store {
    pub(crate) fn is_down(&self) -> bool {
        self.is_down.load(Ordering::Relaxed)
    }

    pub(crate) fn set_down(&self, is_down: bool) {
        self.is_down.store(is_down, Ordering::Relaxed);
    }
}

pub(crate) fn failure(failure: Failure, request: &Request) -> CallResult {
    Err(BucketError::new(failure, &request.describe(), "injected"))
}

impl Bucket for Store {
    fn call(&self, request: Request) -> Pending<'_> {
        Box::pin(std::future::ready(match self.is_down() {
            true => failure(Failure::Unavailable, &request),
            false => self.objects.apply(&request),
        }))
    }
}

/// A [`Bucket`] whose requests are events.
#[derive(Debug, Default)]
pub(crate) struct Link(Mutex<Calls>);

#[derive(Debug, Default)]
struct Calls {
    count: Call,
    unsent: Vec<(Call, Request)>,
    results: BTreeMap<Call, CallResult>,
}

impl Link {
    fn lock(&self) -> MutexGuard<'_, Calls> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn take_unsent(&self) -> Vec<(Call, Request)> {
        std::mem::take(&mut self.lock().unsent)
    }

    /// The future of the call is ready when it is polled next.
    pub(crate) fn complete(&self, call: Call, result: CallResult) {
        self.lock().results.insert(call, result);
    }
}

impl Bucket for Link {
    fn call(&self, request: Request) -> Pending<'_> {
        let mut calls = self.lock();
        calls.count += 1;
        let call = calls.count;
        calls.unsent.push((call, request));
        Box::pin(std::future::poll_fn(move |_| {
            self.lock()
                .results
                .remove(&call)
                .map_or(Poll::Pending, Poll::Ready)
        }))
    }
}
