//! A member's heartbeats, in a task beside its polls: they keep it in the group, and bring the partitions it may read.
//! Nothing has to be given up in order, since no partition is one member's alone.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::Duration;

use model::{ErrorCode, Uuid};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};
use wire::messages::share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};

use super::{Key, Reader};
use crate::backoff::Backoff;
use crate::client::WhenMissing;
use crate::error::{BrokerError, ClientError};
use crate::patience::Patience;

/// A new member's partitions are ready a moment after its first heartbeat: so often it asks again after [`EAGER_PAUSE`],
/// and not after the whole interval.
const EAGER_BEATS: u32 = 20;
const EAGER_PAUSE: Duration = Duration::from_millis(200);
/// The epochs of a member that joins, and of one that leaves.
const JOINS: i32 = 0;
const LEAVES: i32 = -1;

/// Partitions with the names of their topics.
pub(super) type Partitions = BTreeMap<Key, Arc<str>>;

/// A member's partitions by their leaders, or why the group takes it no more.
type Assignment = Result<BTreeMap<i32, Partitions>, ClientError>;

/// An id that no other member has.
pub(super) fn new_member_id() -> String {
    let half = |which: u8| u128::from(RandomState::new().hash_one(which));
    Uuid((half(0) << 64 | half(1)).to_be_bytes()).to_string()
}

/// The consumer's side of the task.
#[derive(Debug)]
pub(super) struct Membership {
    topics: watch::Sender<Option<Vec<String>>>,
    assignment: watch::Receiver<Assignment>,
    leaders_are_stale: Arc<Notify>,
    task: JoinHandle<()>,
}

impl Membership {
    pub(super) fn start(reader: Arc<Reader>) -> Membership {
        let (topics, subscribed) = watch::channel(None);
        let (assigned, assignment) = watch::channel(Ok(BTreeMap::new()));
        let leaders_are_stale = Arc::<Notify>::default();
        let member = Member {
            reader,
            subscribed,
            assigned,
            leaders_are_stale: leaders_are_stale.clone(),
            epoch: JOINS,
            told: None,
            partitions: Vec::new(),
            eager_beats: 0,
        };
        Membership {
            topics,
            assignment,
            leaders_are_stale,
            task: tokio::spawn(member.run()),
        }
    }

    pub(super) fn subscribe(&self, topics: Vec<String>) {
        self.topics.send_replace(Some(topics));
    }

    pub(super) fn assignment(&mut self) -> Assignment {
        if self.topics.borrow().is_none() {
            return Err(ClientError::refused(
                "there is nothing to poll; subscribe to a topic first",
            ));
        }
        self.assignment.borrow_and_update().clone()
    }

    /// Ready when the assignment is another than was seen last.
    pub(super) async fn changed(&mut self) {
        if self.assignment.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Some leader was not where the metadata has it.
    pub(super) fn look_again(&self) {
        self.leaders_are_stale.notify_one();
    }

    /// Tried once: the group finds out by itself, only later.
    pub(super) async fn leave(&self, reader: &Reader) {
        self.task.abort();
        let is_member = self.topics.borrow().is_some() && self.assignment.borrow().is_ok();
        if is_member && let Err(error) = heartbeat(reader, LEAVES, None).await {
            tracing::debug!(%error, "the group was not told that this member leaves");
        }
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The task's side.
struct Member {
    reader: Arc<Reader>,
    subscribed: watch::Receiver<Option<Vec<String>>>,
    assigned: watch::Sender<Assignment>,
    leaders_are_stale: Arc<Notify>,
    epoch: i32,
    /// The topics that the coordinator knows it to want.
    told: Option<Vec<String>>,
    partitions: Vec<Key>,
    eager_beats: u32,
}

impl Member {
    async fn run(mut self) {
        if self.subscribed.changed().await.is_err() {
            return;
        }
        let config = self.reader.client.config().clone();
        let what = format!("being a member of share group `{}`", self.reader.group);
        let (mut backoff, mut patience) = (Backoff::new(&config), Patience::new(what.clone()));
        loop {
            let topics = self.subscribed.borrow_and_update().clone().unwrap_or_default();
            match patience.watch(self.beat(&topics)).await {
                Ok(pause) => {
                    patience.succeeded();
                    self.rest(&topics, Instant::now() + pause).await;
                    (backoff, patience) = (Backoff::new(&config), Patience::new(what.clone()));
                }
                Err(error) if self.gets_over(&error) => {
                    patience.failed(&error);
                    sleep(backoff.pause()).await;
                }
                Err(error) => return drop(self.assigned.send_replace(Err(error))),
            }
        }
    }

    /// Yields the pause before the next one.
    async fn beat(&mut self, topics: &[String]) -> Result<Duration, ClientError> {
        // Who names its topics is told its partitions, also where an answer with them was lost.
        let is_news = self.told.take().is_none_or(|told| told != topics);
        if is_news {
            self.eager_beats = EAGER_BEATS;
            self.look_up(topics).await;
        }
        let answer = heartbeat(&self.reader, self.epoch, is_news.then_some(topics)).await?;
        (self.epoch, self.told) = (answer.member_epoch, Some(topics.to_vec()));
        if let Some(assignment) = answer.assignment {
            let topics = assignment.topic_partitions.iter();
            let keys = topics.flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)));
            self.partitions = keys.collect();
        }
        let interval = Duration::from_millis(answer.heartbeat_interval_ms.unsigned_abs().into());
        self.eager_beats = self.eager_beats.saturating_sub(1);
        Ok(match self.partitions.is_empty() && self.eager_beats > 0 {
            true => interval.min(EAGER_PAUSE),
            false => interval,
        })
    }

    /// Keeps the leaders of its partitions up to date, until the next heartbeat is due.
    async fn rest(&mut self, topics: &[String], until: Instant) {
        let pause = self.reader.client.config().retry_backoff;
        loop {
            let is_whole = self.publish();
            tokio::select! {
                biased;
                () = sleep_until(until) => return,
                Ok(()) = self.subscribed.changed() => return,
                () = self.leaders_are_stale.notified() => {}
                () = sleep(pause), if !is_whole => {}
            }
            self.look_up(topics).await;
        }
    }

    async fn look_up(&self, topics: &[String]) {
        let missing = match self.reader.config.allow_auto_create_topics {
            true => WhenMissing::Create,
            false => WhenMissing::Fail,
        };
        if let Err(error) = self.reader.client.refresh_topics(topics, missing).await {
            tracing::debug!(%error, "the leaders of partitions are not known");
        }
    }

    /// Tells the consumer of the partitions whose leaders are known. Whether these are all.
    fn publish(&self) -> bool {
        let metadata = self.reader.client.metadata();
        let topics: BTreeMap<Uuid, _> = metadata.topics().map(|topic| (topic.id, topic)).collect();
        let (mut by_leader, mut is_whole) = (BTreeMap::<i32, Partitions>::new(), true);
        for key in &self.partitions {
            let led = topics
                .get(&key.0)
                .and_then(|topic| Some((topic.partition(key.1)?.leader?, &topic.name)));
            match led {
                Some((leader, name)) => drop(by_leader.entry(leader).or_default().insert(*key, name.clone())),
                None => is_whole = false,
            }
        }
        drop(self.assigned.send_replace(Ok(by_leader)));
        is_whole
    }

    /// Whether another heartbeat may go well. A member that the group has dropped joins again.
    fn gets_over(&mut self, error: &ClientError) -> bool {
        let is_dropped = matches!(
            error.code(),
            Some(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch | ErrorCode::GroupIdNotFound)
        );
        if is_dropped && self.epoch != JOINS {
            self.epoch = JOINS;
            self.partitions.clear();
            self.publish();
            return true;
        }
        error.is_retriable()
    }
}

async fn heartbeat(
    reader: &Reader,
    member_epoch: i32,
    topics: Option<&[String]>,
) -> Result<ShareGroupHeartbeatResponse, ClientError> {
    let request = ShareGroupHeartbeatRequest {
        group_id: reader.group.as_str().into(),
        member_id: reader.member_id.as_str().into(),
        member_epoch,
        rack_id: None,
        subscribed_topic_names: topics.map(|topics| topics.iter().map(|name| name.as_str().into()).collect()),
    };
    let check = |answer: &ShareGroupHeartbeatResponse| {
        BrokerError::check(answer.error_code, answer.error_message.as_deref())
            .map_err(|error| ClientError::broker(format!("share group `{}`", reader.group), error))
    };
    reader
        .client
        .call_coordinator(&reader.group, &request, check)
        .await
}
