//! The image that requests are answered from.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use broker_runtime::clock::steady_ms;
use metadata::{Delta, Image};
use model::{BrokerId, Offset};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::change_log::timeline::{Event, Timeline};

/// The published image: everything in it is committed, and this node has acted on it.
#[derive(Debug)]
pub struct MetadataCache {
    image: ArcSwap<Image>,
    /// The position of the image, for who waits for a later one.
    reached: watch::Sender<Offset>,
    /// Whether anybody has a quota: asked for each request.
    has_quotas: AtomicBool,
    is_loaded: AtomicBool,
    topics_changed: AtomicI64,
    acls_changed: AtomicI64,
    /// Until when this broker assumes that it is unfenced, by the steady clock.
    session_end_ms: AtomicI64,
    /// When each broker was last fenced without a controlled shutdown, by the steady clock.
    failed_ms: Mutex<BTreeMap<BrokerId, i64>>,
    /// The images with changes of partitions that are committed, and that this node has not acted on yet.
    pub(super) changes_ahead: AtomicUsize,
    pub(super) timeline: Mutex<Timeline>,
}

impl MetadataCache {
    /// Begins with an image.
    pub fn new(image: Arc<Image>) -> MetadataCache {
        MetadataCache {
            reached: watch::Sender::new(image.position.offset),
            has_quotas: AtomicBool::new(!image.quotas.is_empty()),
            is_loaded: AtomicBool::new(false),
            topics_changed: AtomicI64::new(image.position.offset.0),
            acls_changed: AtomicI64::new(image.position.offset.0),
            session_end_ms: AtomicI64::new(i64::MAX),
            failed_ms: Mutex::default(),
            changes_ahead: AtomicUsize::new(0),
            timeline: Mutex::default(),
            image: ArcSwap::new(image),
        }
    }

    /// The image of this moment. A request takes it once, so that its answer does not contradict itself.
    pub fn image(&self) -> Arc<Image> {
        self.image.load_full()
    }

    /// The latest events since this node started, the oldest first.
    pub fn events(&self) -> Vec<Event> {
        self.timeline.lock().events()
    }

    /// Whether anybody has a quota.
    pub fn has_quotas(&self) -> bool {
        self.has_quotas.load(Ordering::Relaxed)
    }

    /// Whether the image has had everything that was committed, once since the start. Before, it may lack any ACL.
    pub fn is_loaded(&self) -> bool {
        self.is_loaded.load(Ordering::Acquire)
    }

    /// From now on it has.
    pub fn note_loaded(&self) {
        self.is_loaded.store(true, Ordering::Release);
    }

    /// The position of the last image in which a topic came, went or grew.
    pub fn topics_changed(&self) -> Offset {
        Offset(self.topics_changed.load(Ordering::Acquire))
    }

    /// The position of the last image in which a rule of access came or went.
    pub fn acls_changed(&self) -> Offset {
        Offset(self.acls_changed.load(Ordering::Acquire))
    }

    /// A heartbeat was taken.
    pub fn session_lasts(&self, until_ms: i64) {
        self.session_end_ms.store(until_ms, Ordering::Relaxed);
    }

    /// Whether others may have taken over what the image says that this broker leads.
    pub fn may_be_deposed(&self, steady_ms: i64) -> bool {
        steady_ms >= self.session_end_ms.load(Ordering::Relaxed) && self.image().cluster.brokers().count() > 1
    }

    /// Whether partitions have changed in a way that this node has yet to act on, so that others may lead them by now.
    pub fn is_overtaken(&self) -> bool {
        self.changes_ahead.load(Ordering::Relaxed) > 0 && self.image().cluster.brokers().count() > 1
    }

    /// The brokers that were fenced without a controlled shutdown within so many milliseconds.
    pub fn failed_within(&self, period_ms: i64) -> Vec<BrokerId> {
        let mut failed = self.failed_ms.lock();
        failed.retain(|_, at_ms| steady_ms() - *at_ms <= period_ms);
        failed.keys().copied().collect()
    }

    /// Waits until an image is published for which something holds, and yields it.
    pub async fn wait_for(&self, mut holds: impl FnMut(&Image) -> bool) -> Arc<Image> {
        let mut reached = self.reached.subscribe();
        loop {
            let image = self.image();
            if holds(&image) {
                return image;
            }
            // The sender is this cache's.
            let _ = reached.changed().await;
        }
    }

    /// Waits until this node has acted on everything before an offset.
    pub async fn has_all_before(&self, end: Offset) -> Arc<Image> {
        let has_all = |image: &Image| image.position.offset.0.saturating_add(1) >= end.0;
        self.wait_for(has_all).await
    }

    pub(super) fn publish(&self, image: Arc<Image>, delta: &Delta) {
        let offset = image.position.offset;
        self.has_quotas.store(!image.quotas.is_empty(), Ordering::Relaxed);
        let before = self.image();
        for broker in image
            .cluster
            .brokers()
            .filter(|it| it.fenced && before.cluster.is_active(it.id))
        {
            self.failed_ms.lock().insert(broker.id, steady_ms());
        }
        self.image.store(image.clone());
        let size = |image: &Image, id| image.topics.by_id(id).map(|topic| topic.partition_count());
        if delta
            .topics
            .keys()
            .any(|id| size(&before, *id) != size(&image, *id))
        {
            self.topics_changed.store(offset.0, Ordering::Release);
        }
        if !delta.acls.is_empty() {
            self.acls_changed.store(offset.0, Ordering::Release);
        }
        self.reached.send_replace(offset);
    }
}
