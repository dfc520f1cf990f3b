//! A bucket in memory, for tests and the simulator. It passes the same contract test as the real stores.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;

use crate::bucket::{Bucket, BucketError, Failure, Pending, Request, Response, Version};

/// Objects with the number of the write that made them.
type Objects = BTreeMap<String, (Bytes, u64)>;

/// See the module.
#[derive(Debug, Default)]
pub struct MemoryBucket {
    state: Mutex<(Objects, u64)>,
}

fn version(number: u64) -> Version {
    Version {
        tag: Some(number.to_string()),
        id: None,
    }
}

impl MemoryBucket {
    fn lock(&self) -> MutexGuard<'_, (Objects, u64)> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The keys of all objects.
    pub fn keys(&self) -> Vec<String> {
        self.lock().0.keys().cloned().collect()
    }

    /// Applies a request at once.
    pub fn apply(&self, request: &Request) -> Result<Response, BucketError> {
        let failed = |failure, cause| Err(BucketError::new(failure, &request.describe(), cause));
        let (objects, writes) = &mut *self.lock();
        let within = |dir: &str| {
            let prefix = format!("{dir}/");
            let keys = objects.range(prefix.clone()..).map(|(key, _)| key.clone());
            keys.map_while(move |key| Some(key.strip_prefix(&prefix)?.to_owned()))
                .collect::<Vec<_>>()
        };
        match request {
            Request::Swap(key, _, expected) if objects.get(key).map(|it| version(it.1)) != *expected => {
                failed(Failure::Conflict, "precondition failed")
            }
            Request::Put(key, body) | Request::Swap(key, body, _) => {
                *writes += 1;
                objects.insert(key.clone(), (body.clone(), *writes));
                Ok(Response::Written(version(*writes)))
            }
            Request::Get(key, range) => {
                let Some((body, number)) = objects.get(key) else {
                    return failed(Failure::NotFound, "no such object");
                };
                match range.clone().unwrap_or(0..body.len() as u64) {
                    range if range.end > body.len() as u64 => {
                        failed(Failure::WrongSize, "the object is truncated")
                    }
                    range => Ok(Response::Object(
                        body.slice(range.start as usize..range.end as usize),
                        version(*number),
                    )),
                }
            }
            Request::ListObjects(dir) => Ok(Response::Names(
                within(dir).into_iter().filter(|it| !it.contains('/')).collect(),
            )),
            Request::ListDirs(dir) => {
                let dirs: BTreeSet<String> = within(dir)
                    .iter()
                    .filter_map(|it| Some(it.split_once('/')?.0.to_owned()))
                    .collect();
                Ok(Response::Names(dirs.into_iter().collect()))
            }
            Request::Delete(keys) => {
                keys.iter().for_each(|key| drop(objects.remove(key)));
                Ok(Response::Deleted)
            }
        }
    }
}

impl Bucket for MemoryBucket {
    fn call(&self, request: Request) -> Pending<'_> {
        Box::pin(std::future::ready(self.apply(&request)))
    }
}

/// The result of a future that waits for nothing but a [`MemoryBucket`].
///
/// # Panics
/// If it waits.
pub fn ready<T>(future: impl Future<Output = T>) -> T {
    match std::pin::pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => panic!("a bucket in memory responds at once"),
    }
}
