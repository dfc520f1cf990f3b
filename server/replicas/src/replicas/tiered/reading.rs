//! Fetches and lookups below the local log start offset. A fetch never waits here: it is woken when its block is loaded.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use broker_runtime::clock::steady_ms;
use broker_runtime::log_limit::LogLimit;
use model::{ErrorCode, LeaderEpoch};
use replication::{Fetch, FetchRefused, Fetched, FoundOffset, Notice, TierLookup, TierRead, Woken};
use tiering::{Load, Lookup, RemoteRecords, TierError, View};
use tokio::sync::oneshot;

use super::Tiered;
use crate::replicas::partition::HostedPartition;
use crate::replicas::waiting::{WatchToken, wake};

/// A failed read is reported for this long.
const READ_ERROR_MS: i64 = 60_000;
/// The pause before a lookup tries again.
const LOOKUP_BACKOFF: Duration = Duration::from_millis(100);

static FAILURES: LogLimit = LogLimit::new();

/// The last failed read of a partition.
pub(super) struct ReadFailure {
    pub(super) message: String,
    is_transient: bool,
    at_ms: i64,
}

impl Tiered {
    /// Gives as many queued loads to the readers as they run at a time. The others keep their place in the cache's queue.
    pub(super) fn start_loads(self: &Arc<Self>) {
        let (size, mut cache) = (self.readers.size(), self.cache.lock());
        while self.loads_running.load(Ordering::Relaxed) < size && cache.queued() > 0 {
            let Some(load) = cache.next_load(steady_ms()) else {
                return self.lacks_room.notify_one();
            };
            self.loads_running.fetch_add(1, Ordering::Relaxed);
            let own = self.clone();
            self.readers.submit(move || own.load(load));
        }
    }

    fn load(self: &Arc<Self>, load: Load) {
        let dir = load.dir().clone();
        let Some(loaded) = self.block_on(async {
            self.bucket.admit_fetch(load.bytes()).await;
            load.run(&self.bucket).await
        }) else {
            return;
        };
        self.note_read(dir.as_str(), loaded.error());
        let mut cache = self.cache.lock();
        let waiters = cache.finish(loaded, steady_ms());
        self.loads_running.fetch_sub(1, Ordering::Relaxed);
        drop(cache);
        let notice = Notice::Changed { bytes: u64::MAX };
        wake(
            waiters
                .into_iter()
                .map(|token| Woken::Fetch { token, notice })
                .collect(),
        );
        self.start_loads();
    }

    fn note_read(&self, dir: &str, error: Option<&TierError>) {
        let Some(error) = error else {
            // A corrupt object stays corrupt while others are read.
            let mut errors = self.read_errors.lock();
            if errors.get(dir).is_some_and(|it| it.is_transient) {
                errors.remove(dir);
            }
            return;
        };
        if let Some(left_out) = FAILURES.permit() {
            tracing::warn!(
                event = "remote_read_failed",
                left_out,
                "cannot read from remote storage: {error}"
            );
        }
        self.read_errors.lock().insert(
            dir.to_owned(),
            ReadFailure {
                message: error.to_string(),
                is_transient: error.is_transient(),
                at_ms: steady_ms(),
            },
        );
    }

    pub(super) fn forget_read_errors(&self) {
        self.read_errors
            .lock()
            .retain(|_, error| steady_ms() - error.at_ms < READ_ERROR_MS);
    }
}

impl HostedPartition {
    /// The manifest, if it is that of this leader epoch and of the current tier.
    fn view_in(&self, leader_epoch: LeaderEpoch) -> Option<(&Arc<Tiered>, Arc<View>)> {
        let (tier, wanted) = (self.tier.get()?, self.config().tier.as_ref()?.generation);
        let (generation, view) = tier.state.lock().view.clone()?;
        (generation == wanted && view.leader_epoch == leader_epoch).then_some((&tier.tiered, view))
    }

    /// What the cache has for a read; `None` if it continues in the local log.
    pub(in crate::replicas) fn read_tier(
        &self,
        read: &TierRead,
        waiter: WatchToken,
    ) -> Result<Option<RemoteRecords>, FetchRefused> {
        let Some((tiered, view)) = self.view_in(read.seen.leader_epoch) else {
            return Ok(Some(RemoteRecords::default()));
        };
        let found = tiered.cache.lock().read(&view, read, waiter, steady_ms());
        tiered.start_loads();
        match found {
            Lookup::Found(records) => Ok(Some(records)),
            Lookup::Local => Ok(None),
            Lookup::OutOfRange => Err(FetchRefused::OutOfRange(read.fetch.offset)),
            Lookup::Failed(error) => Err(FetchRefused::Remote(error.to_string().into())),
        }
    }

    /// Completes a fetch that [`FetchRefused::InTier`] has sent here.
    pub(in crate::replicas) fn fetch_from_tier(
        &self,
        read: &TierRead,
        waiter: WatchToken,
    ) -> Result<Fetched, FetchRefused> {
        let found = self
            .read_tier(read, waiter)
            .inspect_err(|_| self.traffic.fetched(None))?;
        let Some(records) = found else {
            return match self.fetch(&locally(read), None) {
                Err(FetchRefused::InTier(_)) => Ok(RemoteRecords::default().into_fetched(read)),
                fetched => fetched,
            };
        };
        let fetched = records.into_fetched(read);
        self.traffic.fetched(Some(fetched.records.len()));
        Ok(fetched)
    }

    /// Completes a lookup that [`replication::OffsetsRefused::InTier`] has sent here. The caller bounds the time.
    pub async fn find_in_tier(self: Arc<Self>, lookup: TierLookup) -> Result<FoundOffset, ErrorCode> {
        while self.led_in() == Some(lookup.leader_epoch) && self.config().tier.is_some() {
            if let Some((tiered, view)) = self.view_in(lookup.leader_epoch) {
                // Without queueing behind reads that wait for the bucket.
                if tiering::is_local(&view, &lookup) {
                    return lookup.local.ok_or(ErrorCode::OffsetNotAvailable);
                }
                let (own, lookup, (mut sender, receiver)) =
                    (tiered.clone(), lookup.clone(), oneshot::channel());
                tiered.readers.submit(move || {
                    let found = own.block_on(async {
                        tokio::select! {
                            biased;
                            () = sender.closed() => None,
                            found = tiering::find_offset(&own.bucket, &view, &lookup) => Some(found),
                        }
                    });
                    if let Some(found) = found.flatten() {
                        own.note_read(view.dir.as_str(), found.as_ref().err());
                        drop(sender.send(found));
                    }
                });
                match receiver.await {
                    Ok(Ok(found)) => return found.ok_or(ErrorCode::OffsetNotAvailable),
                    Ok(Err(error)) if error.is_transient() => {}
                    // Clients retry, and so plan again if retention has just deleted the object.
                    Ok(Err(_)) => return Err(ErrorCode::KafkaStorageError),
                    Err(_) => break,
                }
            }
            tokio::time::sleep(LOOKUP_BACKOFF).await;
        }
        Err(ErrorCode::NotLeaderOrFollower)
    }
}

/// A fetch behind a gap at the end of the remote records.
fn locally(read: &TierRead) -> Fetch {
    Fetch {
        offset: read.local_start,
        last_fetched_epoch: None,
        ..read.fetch
    }
}
