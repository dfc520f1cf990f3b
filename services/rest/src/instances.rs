//! Consumers that live between requests.
//!
//! A consumer commits its positions by itself, in a poll and when it leaves. So no record may lie behind a position
//! unless a caller has had it: what was polled and not handed over is held, and put back before the consumer does anything.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use client::{Consumer, ConsumerEvent, ConsumerRecord};
use parking_lot::Mutex;
use tokio::sync::{OwnedMutexGuard, oneshot};
use tokio::time::{Instant, sleep_until};
use web::Permit;

use crate::failure::{Failure, INSTANCE_EXISTS, NO_INSTANCE};
use crate::format::Format;

/// Held records are put back after this time, so that the consumer polls, and hears its group.
const HELD_MAX: Duration = Duration::from_secs(3);
/// How long a caller who names no timeout waits for a new member's partitions.
const FORMING_WAIT: Duration = Duration::from_secs(15);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name {
    pub(crate) user: String,
    pub(crate) group: String,
    pub(crate) instance: String,
}

/// What an instance was told to read.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Interest {
    Nothing,
    Assigned,
    Topics(Vec<String>),
    Pattern,
}

pub(crate) struct Instance {
    consumer: Consumer,
    pub(crate) format: Format,
    pub(crate) interest: Interest,
    /// How long a fetch waits that names no timeout.
    patience: Duration,
    /// It has subscribed, and not fetched since.
    pub(crate) is_forming: bool,
    held: VecDeque<ConsumerRecord>,
    polled: Instant,
    used: Instant,
    /// None once it is closed.
    permit: Option<Permit>,
}

impl Instance {
    pub(crate) fn new(consumer: Consumer, format: Format, patience: Duration, permit: Permit) -> Instance {
        Instance {
            consumer,
            format,
            interest: Interest::Nothing,
            patience,
            is_forming: false,
            held: VecDeque::new(),
            polled: Instant::now(),
            used: Instant::now(),
            permit: Some(permit),
        }
    }

    /// The consumer, with its positions behind what callers have had.
    pub(crate) fn consumer(&mut self) -> &mut Consumer {
        let held = self.held.drain(..).rev();
        let firsts: BTreeMap<_, _> = held.map(|it| (it.partition, it.offset)).collect();
        for (partition, offset) in firsts {
            // It is assigned: that changes only through what this returns.
            let _ = self.consumer.rewind(&partition, offset, -1);
        }
        &mut self.consumer
    }

    /// The next records, which stay the next until they are [handed over](Instance::hand_over).
    pub(crate) async fn peek(
        &mut self,
        timeout: Option<Duration>,
    ) -> Result<&VecDeque<ConsumerRecord>, Failure> {
        if self.polled.elapsed() > HELD_MAX {
            self.consumer();
        }
        let forming = if self.is_forming {
            FORMING_WAIT
        } else {
            Duration::ZERO
        };
        let mut deadline = Instant::now() + timeout.unwrap_or(self.patience + forming);
        while self.held.is_empty() {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.consumer.next_event(left).await? {
                ConsumerEvent::Records(records) => {
                    (self.held, self.polled) = (records.into(), Instant::now());
                    if self.polled >= deadline {
                        break;
                    }
                }
                ConsumerEvent::Assigned(_) if timeout.is_none() && self.is_forming => {
                    deadline = deadline.min(Instant::now() + self.patience + HELD_MAX);
                }
                _ => {}
            }
        }
        self.is_forming = false;
        Ok(&self.held)
    }

    pub(crate) fn hand_over(&mut self, count: usize) {
        self.held.drain(..count.min(self.held.len()));
    }

    async fn close(&mut self) {
        self.permit = None;
        if let Err(error) = self.consumer().unsubscribe().await {
            tracing::debug!(%error, "REST consumer closed without its final commit");
        }
    }
}

/// An instance for one request; the others wait.
pub(crate) struct Turn(pub(crate) OwnedMutexGuard<Instance>);

impl Drop for Turn {
    fn drop(&mut self) {
        self.0.used = Instant::now();
    }
}

type Shared = Arc<tokio::sync::Mutex<Instance>>;
/// With each instance, what ends the wait for its expiry when it is dropped.
type Table = Mutex<BTreeMap<Name, (Shared, oneshot::Sender<()>)>>;

#[derive(Default)]
pub(crate) struct Instances(Arc<Table>);

impl Instances {
    pub(crate) fn add(&self, name: Name, instance: Instance, idle: Duration) -> Result<(), Failure> {
        let mut table = self.0.lock();
        if table.contains_key(&name) {
            let message =
                "a consumer instance with this name already exists in the group; use it or delete it";
            return Err(Failure::new(INSTANCE_EXISTS, message));
        }
        let (shared, (keep, gone)) = (Arc::new(tokio::sync::Mutex::new(instance)), oneshot::channel());
        table.insert(name.clone(), (shared.clone(), keep));
        tokio::spawn(expire(Arc::downgrade(&self.0), name, shared, gone, idle));
        Ok(())
    }

    pub(crate) async fn turn(&self, name: &Name) -> Result<Turn, Failure> {
        let message =
            "consumer instance not found; create it (instances expire after 5 minutes without a request)";
        let missing = || Failure::new(NO_INSTANCE, message);
        let shared = self.0.lock().get(name).map(|(it, _)| it.clone());
        let instance = shared.ok_or_else(missing)?.lock_owned().await;
        if instance.permit.is_none() {
            Err(missing())
        } else {
            Ok(Turn(instance))
        }
    }

    /// Commits where the instance does so by itself, and leaves the group; also when the caller does not wait for it.
    pub(crate) async fn delete(&self, name: Name) -> Result<(), Failure> {
        let (mut turn, table) = (self.turn(&name).await?, self.0.clone());
        let _ = tokio::spawn(async move {
            turn.0.close().await;
            table.lock().remove(&name);
        })
        .await;
        Ok(())
    }
}

async fn expire(table: Weak<Table>, name: Name, shared: Shared, gone: oneshot::Receiver<()>, idle: Duration) {
    let unused = async {
        loop {
            let instance = shared.lock().await;
            let end = instance.used + idle;
            if end <= Instant::now() {
                return instance;
            }
            drop(instance);
            sleep_until(end).await;
        }
    };
    let mut instance = tokio::select! {
        instance = unused => instance,
        _ = gone => return,
    };
    if instance.permit.is_some() {
        instance.close().await;
        if let Some(table) = table.upgrade() {
            table.lock().remove(&name);
        }
    }
}
