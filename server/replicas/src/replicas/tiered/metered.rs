//! Counts the requests to the bucket by topic, and applies the quotas of KIP-956.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tiering::{Bucket, Failure, Pending, Request, Response};
use tokio::time::Instant;

use crate::replicas::partition::HostedPartition;

/// The requests of one topic. Each array has the requests, the errors and the bytes.
#[derive(Clone, Copy, Debug, Default)]
pub struct RemoteTraffic {
    /// Writes.
    pub copies: [u64; 3],
    /// Reads and listings.
    pub fetches: [u64; 3],
    /// Deletions.
    pub deletes: [u64; 3],
}

/// A rate, and the time until which it is used up.
struct Quota {
    bytes_per_second: u64,
    free_at: Instant,
    throttled: Duration,
}

impl Quota {
    fn unlimited() -> Mutex<Quota> {
        Mutex::new(Quota {
            bytes_per_second: u64::MAX,
            free_at: Instant::now(),
            throttled: Duration::ZERO,
        })
    }

    fn set_rate(&mut self, bytes_per_second: u64) {
        if std::mem::replace(&mut self.bytes_per_second, bytes_per_second) != bytes_per_second {
            self.free_at = Instant::now();
        }
    }

    /// Waits for its turn. The wait is cut into parts, so that a raised quota applies to it.
    async fn take(quota: &Mutex<Quota>, bytes: u64) {
        loop {
            let wait = {
                let (mut quota, now) = (quota.lock(), Instant::now());
                let wait = quota
                    .free_at
                    .saturating_duration_since(now)
                    .min(Duration::from_secs(1));
                if wait.is_zero() {
                    let cost = Duration::from_secs_f64(bytes as f64 / quota.bytes_per_second.max(1) as f64);
                    return quota.free_at = now + cost;
                }
                quota.throttled += wait;
                wait
            };
            tokio::time::sleep(wait).await;
        }
    }
}

pub(super) struct Metered {
    inner: Arc<dyn Bucket>,
    copy: Mutex<Quota>,
    fetch: Mutex<Quota>,
    /// By location.
    traffic: Mutex<BTreeMap<String, RemoteTraffic>>,
}

impl Metered {
    pub(super) fn new(inner: Arc<dyn Bucket>) -> Metered {
        Metered {
            inner,
            copy: Quota::unlimited(),
            fetch: Quota::unlimited(),
            traffic: Mutex::default(),
        }
    }

    pub(super) fn set_quotas(&self, copy: u64, fetch: u64) {
        self.copy.lock().set_rate(copy);
        self.fetch.lock().set_rate(fetch);
    }

    /// Waits until a consumer's load is within the fetch quota. No other read counts.
    pub(super) async fn admit_fetch(&self, bytes: usize) {
        Quota::take(&self.fetch, bytes as u64).await;
    }

    /// How long uploads and downloads have waited for their quotas.
    pub(super) fn throttled(&self) -> [Duration; 2] {
        [&self.copy, &self.fetch].map(|quota| quota.lock().throttled)
    }

    pub(super) fn traffic(&self, location: &str) -> RemoteTraffic {
        self.traffic.lock().get(location).copied().unwrap_or_default()
    }

    /// Forgets the topics of which no partition is here.
    pub(super) fn retain(&self, partitions: &[Arc<HostedPartition>]) {
        let of_topics = partitions.chunk_by(|a, b| a.topic_id() == b.topic_id());
        let locations: BTreeSet<Arc<str>> = of_topics
            .filter_map(|it| Some(it.first()?.config().tier.as_ref()?.location.clone()))
            .collect();
        self.traffic
            .lock()
            .retain(|location, _| locations.contains(location.as_str()));
    }
}

impl Bucket for Metered {
    fn call(&self, request: Request) -> Pending<'_> {
        type Counters = fn(&mut RemoteTraffic) -> &mut [u64; 3];
        let (key, bytes, counters): (_, _, Counters) = match &request {
            Request::Put(key, body) | Request::Swap(key, body, _) => {
                (Some(key), body.len() as u64, |it| &mut it.copies)
            }
            Request::Get(key, _) | Request::ListObjects(key) | Request::ListDirs(key) => {
                (Some(key), 0, |it| &mut it.fetches)
            }
            Request::Delete(keys) => (keys.first(), 0, |it| &mut it.deletes),
        };
        // The manifest is not throttled: elections and DeleteRecords wait for it.
        let quota = matches!(request, Request::Put(..)).then_some(&self.copy);
        let location = key
            .and_then(|key| key.split('/').nth(1))
            .unwrap_or_default()
            .to_owned();
        let may_be_absent = matches!(request, Request::Get(_, None));
        Box::pin(async move {
            if let Some(quota) = quota {
                Quota::take(quota, bytes).await;
            }
            let result = self.inner.call(request).await;
            let mut traffic = self.traffic.lock();
            let [requests, errors, moved] = counters(traffic.entry(location).or_default());
            *requests += 1;
            match &result {
                Ok(Response::Object(body, _)) => *moved += body.len() as u64,
                Ok(_) => *moved += bytes,
                Err(error) => *errors += u64::from(!(may_be_absent && error.failure == Failure::NotFound)),
            }
            result
        })
    }
}
