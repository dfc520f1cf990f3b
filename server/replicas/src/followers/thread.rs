//! The thread of one fetcher: it sends the requests of [`FetchRounds`], which has the rules. Kafka: `ReplicaFetcherThread`.
//!
//! One task fetches, and another reports finished syncs. Both run on this thread, so they share state without a lock. An append
//! goes to the page cache; a truncation waits for the disk, and so do this fetcher's other partitions.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_config::secured::Way;
use broker_runtime::clock::steady_ms;
use model::{BrokerId, Offset};
use node::follower::{
    Applied, FetchRounds, FetchSettings, FollowedLogs, Follower, FollowerLog, OUTDATED_GRACE_MS,
};
use replication::FollowerPosition;
use transport::{OpenOptions, RequestConnection, RequestError};
use wire::Request;
use wire::messages::fetch::{FetchRequest, FetchResponse};
use wire::messages::list_offsets::ListOffsetsRequest;

use super::PartitionKey;
use super::catching_up::CatchingUp;
use super::inbox::{Change, Inbox};
use super::leader::Leader;
use crate::replicas::{FollowedPartition, HostedPartition, Replicas, Truncations, sync_now};

/// See the module.
pub(super) struct FetcherThread {
    pub(super) replicas: Arc<Replicas>,
    node_id: BrokerId,
    way: Way,
    pub(super) inbox: Arc<Inbox>,
    settings: FetchSettings,
    pub(super) rounds: RefCell<FetchRounds>,
    pub(super) partitions: RefCell<BTreeMap<PartitionKey, Arc<HostedPartition>>>,
}

/// A connection to the leader, opened when it is needed.
#[derive(Default)]
pub(super) struct Link {
    open: Option<(String, RequestConnection)>,
    /// See [`Inbox::breaks`]: how many there were when it was used last.
    breaks: u64,
}

impl FetcherThread {
    pub(super) fn new(
        replicas: Arc<Replicas>,
        node_id: BrokerId,
        way: Way,
        inbox: Arc<Inbox>,
    ) -> FetcherThread {
        let config = &replicas.config().replication;
        FetcherThread {
            settings: FetchSettings {
                max_wait_ms: config.fetch_wait_max_ms,
                min_bytes: config.fetch_min_bytes,
                partition_max_bytes: config.fetch_max_bytes,
                response_max_bytes: config.fetch_response_max_bytes,
                backoff_ms: config.fetch_backoff_ms,
            },
            replicas,
            node_id,
            way,
            inbox,
            rounds: RefCell::default(),
            partitions: RefCell::default(),
        }
    }

    /// Fetches until it is stopped: for replicas that catch up, or for those in sync.
    pub(super) fn run(self, catching_up: Option<CatchingUp>) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        match (runtime, catching_up) {
            (Ok(runtime), Some(lane)) => runtime.block_on(self.catch_up_on(lane)),
            (Ok(runtime), None) => {
                runtime.block_on(async { tokio::join!(self.fetch_on(), self.report_on()) });
            }
            (Err(error), _) => panic!("cannot create the I/O runtime of a replica fetcher: {error}"),
        }
    }

    fn follower(&self) -> Follower {
        Follower {
            id: self.node_id,
            epoch: self.replicas.broker_epoch(),
        }
    }

    fn logs(&self) -> Logs<'_> {
        Logs {
            thread: self,
            truncations: Truncations::default(),
        }
    }

    async fn fetch_on(&self) {
        let mut link = Link::default();
        loop {
            self.take_changes();
            if self.inbox.is_stopped() {
                return;
            }
            if self.idles().await {
                continue;
            }
            let leader = self.inbox.leader();
            let mut request = self.begin_round(&leader);
            let longest_ms = self.rounds.borrow().max_wait_ms(steady_ms());
            request.max_wait_ms =
                (request.max_wait_ms.min(longest_ms)).min(self.replicas.throttles().longest_wait_ms());
            let outdated = self.outdated(request.max_wait_ms);
            if let Some(response) = self.ask(&mut link, &leader, &request, outdated).await {
                let out_of_range = self.apply_response(&leader, response);
                self.resolve_out_of_range(out_of_range, &mut link, &leader).await;
            }
        }
    }

    pub(super) fn begin_round(&self, leader: &Leader) -> FetchRequest {
        let mut rounds = self.rounds.borrow_mut();
        rounds.begin(
            self.follower(),
            leader.counts,
            &self.settings,
            &mut self.logs(),
            steady_ms(),
        )
    }

    /// Completes when a fetch that may wait so long is to be abandoned.
    async fn outdated(&self, max_wait_ms: i32) {
        if max_wait_ms == 0 {
            return std::future::pending().await;
        }
        let outdates = |(key, partition): &(PartitionKey, Arc<HostedPartition>)| {
            self.rounds
                .borrow()
                .is_outdated_by(*key, partition.follower_position())
        };
        let mut seen = 0;
        while !self.inbox.added(&mut seen).iter().any(outdates) {
            self.inbox.news().await;
        }
        tokio::time::sleep(Duration::from_millis(OUTDATED_GRACE_MS.unsigned_abs())).await;
    }

    /// Sends a fetch, and backs off if it fails. An `outdated` one is abandoned with its connection: nothing else ends the wait
    /// at every kind of leader.
    pub(super) async fn ask(
        &self,
        link: &mut Link,
        leader: &Leader,
        request: &FetchRequest,
        outdated: impl Future<Output = ()>,
    ) -> Option<FetchResponse> {
        let response = tokio::select! {
            biased;
            response = self.call(link, leader, request) => response,
            () = outdated => None,
        };
        match response {
            Some(Ok(response)) => return Some(response),
            Some(Err(error)) => {
                *link = Link::default();
                let (failures, backoff_ms) = self.rounds.borrow_mut().failed(&self.settings);
                self.tell_of_failure(leader, &error, failures);
                self.wait(Some(backoff_ms)).await;
            }
            None => self.rounds.borrow_mut().abandoned(),
        }
        None
    }

    /// Returns the partitions that are out of range.
    pub(super) fn apply_response(&self, leader: &Leader, response: FetchResponse) -> Vec<PartitionKey> {
        let mut rounds = self.rounds.borrow_mut();
        let applied = rounds.apply_response(response, &self.settings, &mut self.logs(), steady_ms());
        applied.unwrap_or_else(|code| {
            tracing::debug!(
                "leader at {} rejected the fetch session: {}",
                leader.address,
                code.name()
            );
            Vec::new()
        })
    }

    pub(super) async fn resolve_out_of_range(
        &self,
        keys: Vec<PartitionKey>,
        link: &mut Link,
        leader: &Leader,
    ) {
        let mut logs = self.logs();
        for key in keys {
            let Some((partition, sent)) = self.asked(&key) else {
                continue;
            };
            let [start, end] = self
                .follower()
                .list_bounds(partition.topic_partition(), sent.following.leader_epoch);
            let bounds = match self.list_offset(link, leader, &start).await {
                Some(start) => Some(start).zip(self.list_offset(link, leader, &end).await),
                None => None,
            };
            let mut rounds = self.rounds.borrow_mut();
            rounds.resolve_out_of_range(key, bounds, &self.settings, &mut logs, steady_ms());
        }
    }

    async fn list_offset(
        &self,
        link: &mut Link,
        leader: &Leader,
        request: &ListOffsetsRequest,
    ) -> Option<Offset> {
        let response = self.call(link, leader, request).await?.ok()?;
        let found = response.topics.first()?.partitions.first()?;
        (found.error_code == 0 && found.offset >= 0).then_some(Offset(found.offset))
    }

    /// A partition, and the position of its last fetch.
    pub(super) fn asked(&self, key: &PartitionKey) -> Option<(Arc<HostedPartition>, FollowerPosition)> {
        let partition = self.partitions.borrow().get(key)?.clone();
        Some((partition, *self.rounds.borrow().session.said(key)?))
    }

    /// Reports finished syncs, one request at a time.
    async fn report_on(&self) {
        let mut link = Link::default();
        loop {
            self.inbox.durable().await;
            if self.inbox.is_stopped() {
                return;
            }
            let (leader, synced) = (self.inbox.leader(), self.inbox.take_durable());
            let begun =
                (self.rounds.borrow()).begin_report(self.follower(), leader.counts, synced, &self.logs());
            let Some((report, request)) = begun else { continue };
            let response = self.call(&mut link, &leader, &request).await.and_then(Result::ok);
            if response.is_none() {
                link = Link::default();
            }
            self.rounds.borrow_mut().end_report(&report, response.as_ref());
        }
    }

    /// Whether there is nothing to fetch; it has waited for something then.
    pub(super) async fn idles(&self) -> bool {
        if self.rounds.borrow_mut().session.has_work(steady_ms()) {
            return false;
        }
        let due_ms = self.rounds.borrow().session.next_due_ms();
        self.wait(due_ms.map(|due_ms| due_ms.saturating_sub(steady_ms())))
            .await;
        true
    }

    fn take_changes(&self) {
        let (mut rounds, mut partitions) = (self.rounds.borrow_mut(), self.partitions.borrow_mut());
        for change in self.inbox.take_changes() {
            match change {
                Change::Add(key, partition) => {
                    rounds.session.add(key);
                    partitions.insert(key, partition);
                }
                Change::Remove(key) => {
                    rounds.session.remove(&key);
                    partitions.remove(&key);
                }
            }
        }
    }

    /// Asks the leader; `None` where the answer has become of no use. A machine that is gone closes no connection, and may lead
    /// again long before a socket's time is up.
    async fn call<R: Request>(
        &self,
        link: &mut Link,
        leader: &Leader,
        request: &R,
    ) -> Option<Result<R::Response, RequestError>> {
        let mut breaks = self.inbox.breaks();
        let so_far = *breaks.borrow_and_update();
        if std::mem::replace(&mut link.breaks, so_far) != so_far {
            link.open = None;
        }
        if self.inbox.is_stopped() {
            return None;
        }
        tokio::select! {
            answer = self.exchange(link, leader, request) => Some(answer),
            _ = breaks.changed() => None,
        }
    }

    /// On a connection that is opened where there is none.
    async fn exchange<R: Request>(
        &self,
        link: &mut Link,
        leader: &Leader,
        request: &R,
    ) -> Result<R::Response, RequestError> {
        let timeout_ms = self.replicas.config().replication.socket_timeout_ms;
        let timeout = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0));
        let open = link
            .open
            .take()
            .filter(|(address, open)| *address == leader.address && open.is_open());
        let (address, connection) = match open {
            Some(open) => open,
            None => {
                let options = OpenOptions {
                    client_id: format!("broker-{}-fetcher", self.node_id),
                    ..OpenOptions::default()
                };
                let options = self.way.secure(&leader.address, options)?;
                let opened = RequestConnection::open(&leader.address, &options).await?;
                (leader.address.clone(), opened)
            }
        };
        let answer = connection.call(request, timeout).await;
        link.open = Some((address, connection));
        answer
    }

    /// Once, and again when it goes on: brokers that stop are no news.
    fn tell_of_failure(&self, leader: &Leader, error: &RequestError, failures: u32) {
        if failures.is_power_of_two() {
            tracing::warn!(
                "replica fetch from the leader at {} failed: {error}; retrying",
                leader.address
            );
        }
    }

    /// Waits for news, or until the time is up.
    pub(super) async fn wait(&self, wait_ms: Option<i64>) {
        match wait_ms {
            None => self.inbox.news().await,
            Some(wait_ms) => {
                let wait = Duration::from_millis(u64::try_from(wait_ms).unwrap_or(0));
                // Either way the loop looks at what there is.
                let _ = tokio::time::timeout(wait, self.inbox.news()).await;
            }
        }
    }
}

/// The partitions of a fetcher, and the truncations to log.
struct Logs<'a> {
    thread: &'a FetcherThread,
    truncations: Truncations,
}

impl FollowedLogs for Logs<'_> {
    fn position(&self, key: PartitionKey) -> Option<FollowerPosition> {
        self.thread.partitions.borrow().get(&key)?.follower_position()
    }

    fn with_log(
        &mut self,
        key: PartitionKey,
        act: impl FnOnce(&mut dyn FollowerLog) -> Applied,
    ) -> Option<Applied> {
        let partitions = self.thread.partitions.borrow();
        let (partition, truncations) = (partitions.get(&key)?, &mut self.truncations);
        Some(act(&mut FollowedPartition {
            partition,
            truncations,
        }))
    }

    fn sync_all(&mut self) {
        let partitions = self.thread.partitions.borrow();
        let behind = partitions.values().filter(|partition| {
            let position = partition.follower_position();
            position.is_some_and(|position| position.counted_end < position.log_end_offset)
        });
        sync_now(&behind.cloned().collect::<Vec<_>>());
    }

    fn checkpoint_log_starts(&mut self) {
        self.thread.replicas.note_log_starts();
    }
}
