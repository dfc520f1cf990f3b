//! The thread of one fetcher: one task fetches, another tells the leader of finished syncs.
//!
//! Both run on this thread alone, so that what they share needs no lock. Appending goes to the page cache, as on the network
//! thread of a produce; a cut waits for the disk, and everything that is fetched here with it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_config::ReplicationConfig;
use broker_config::secured::Way;
use broker_runtime::clock::steady_ms;
use model::BrokerId;
use replication::{FetchRound, Fetcher};
use transport::{OpenOptions, RequestConnection, RequestError};
use wire::Request;
use wire::messages::fetch::{FetchRequest, FetchResponse};

use super::catching_up::CatchingUp;
use super::inbox::{Change, Inbox};
use super::leader::{Counts, Leader};
use super::request::{self, Follower};
use super::{PartitionKey, answer};
use crate::replicas::{HostedPartition, Replicas, sync_now};

/// For how long the answer to a round that lacks a partition is still waited for: a busy leader is about to give it.
const GRACE: Duration = Duration::from_millis(10);

/// See the module.
pub(super) struct FetcherThread {
    pub(super) replicas: Arc<Replicas>,
    node_id: BrokerId,
    way: Way,
    pub(super) inbox: Arc<Inbox>,
    pub(super) fetcher: RefCell<Fetcher<PartitionKey>>,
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
        FetcherThread {
            replicas,
            node_id,
            way,
            inbox,
            fetcher: RefCell::default(),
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

    pub(super) fn settings(&self) -> &ReplicationConfig {
        &self.replicas.config().replication
    }

    pub(super) fn follower(&self) -> Follower {
        Follower {
            id: self.node_id,
            epoch: self.replicas.broker_epoch(),
        }
    }

    async fn fetch_on(&self) {
        let (mut link, mut failures, mut was_answered) = (Link::default(), 0, false);
        loop {
            self.take_changes();
            if self.inbox.is_stopped() {
                return;
            }
            if self.idles().await {
                continue;
            }
            let leader = self.inbox.leader();
            let round = self.begin_round(&leader);
            let mut request = request::fetch(self.follower(), &round, leader.counts, self.settings());
            // After a round that was lost the next does not wait, and so is not given up: however often partitions come,
            // records do too.
            let longest_ms = if was_answered { self.longest_wait_ms() } else { 0 };
            request.max_wait_ms = request.max_wait_ms.min(longest_ms);
            let outdated = self.outdated(request.max_wait_ms);
            let answer = self
                .ask(&mut link, &leader, &request, &mut failures, outdated)
                .await;
            was_answered = answer.is_some();
            if let Some(response) = answer {
                let out_of_range = self.take_answer(response);
                self.come_all_into_range(out_of_range, &mut link, &leader).await;
            }
        }
    }

    /// How long a round may wait at the leader: what was put off is asked for when it is due.
    fn longest_wait_ms(&self) -> i32 {
        let due_ms = self.fetcher.borrow().next_due_ms().unwrap_or(i64::MAX);
        let left_ms = i32::try_from(due_ms.saturating_sub(steady_ms()).max(0)).unwrap_or(i32::MAX);
        left_ms.min(self.replicas.throttles().longest_wait_ms())
    }

    /// Ready when a round that may wait so long is to be given up: it lacks a partition, whose producers would wait with it.
    async fn outdated(&self, max_wait_ms: i32) {
        if max_wait_ms == 0 {
            return std::future::pending().await;
        }
        let is_lacking = |(key, partition): &(PartitionKey, Arc<HostedPartition>)| {
            let said = self.fetcher.borrow().said(key).map(|said| said.following);
            partition
                .follower_position()
                .is_some_and(|now| Some(now.following) != said)
        };
        let mut seen = 0;
        while !self.inbox.added(&mut seen).iter().any(is_lacking) {
            self.inbox.news().await;
        }
        tokio::time::sleep(GRACE).await;
    }

    /// Whether there is nothing to fetch; it has waited for something then.
    pub(super) async fn idles(&self) -> bool {
        if self.fetcher.borrow_mut().has_work(steady_ms()) {
            return false;
        }
        let due_ms = self.fetcher.borrow().next_due_ms();
        self.wait(due_ms.map(|due_ms| due_ms.saturating_sub(steady_ms())))
            .await;
        true
    }

    /// The answer to a round. Without one the session is lost; after a failure it has paused, the longer the more there were.
    /// Once it is `outdated` the round is given up, and its connection with it: nothing else ends a wait at any leader.
    pub(super) async fn ask(
        &self,
        link: &mut Link,
        leader: &Leader,
        request: &FetchRequest,
        failures: &mut u32,
        outdated: impl Future<Output = ()>,
    ) -> Option<FetchResponse> {
        let answer = tokio::select! {
            biased;
            answer = self.call(link, leader, request) => answer,
            () = outdated => None,
        };
        let failure = match answer {
            Some(Ok(response)) => {
                *failures = 0;
                return Some(response);
            }
            Some(Err(error)) => Some(error),
            None => None,
        };
        self.fetcher.borrow_mut().lost_session();
        if let Some(error) = failure {
            *link = Link::default();
            self.tell_of_failure(leader, &error, *failures);
            self.wait(Some(self.backoff_ms(*failures))).await;
            *failures = failures.saturating_add(1);
        }
        None
    }

    /// Tells the leader of finished syncs, one request at a time; what gathers meanwhile goes into the next. A leader that
    /// counts by the fetch offset is told nothing: it would not understand.
    async fn report_on(&self) {
        let mut link = Link::default();
        loop {
            self.inbox.durable().await;
            if self.inbox.is_stopped() {
                return;
            }
            let leader = self.inbox.leader();
            let durable = self.not_told(self.inbox.take_durable());
            if durable.is_empty() || leader.counts == Counts::FetchOffset {
                continue;
            }
            let request = request::report(self.follower(), &durable);
            let answer = self.call(&mut link, &leader, &request).await.and_then(Result::ok);
            if answer.is_none() {
                link = Link::default();
            }
            let counted = answer.map(|answer| answer::counted(&answer)).unwrap_or_default();
            let mut fetcher = self.fetcher.borrow_mut();
            for (key, position) in &durable {
                match counted.contains(key) {
                    true => fetcher.said_durable(key, position),
                    // The next fetch says it.
                    false => fetcher.changed(key),
                }
            }
        }
    }

    /// Those of which the leader does not know yet how much is durable.
    fn not_told(
        &self,
        keys: impl IntoIterator<Item = PartitionKey>,
    ) -> Vec<(PartitionKey, replication::FollowerPosition)> {
        let (fetcher, partitions) = (self.fetcher.borrow(), self.partitions.borrow());
        let news = keys.into_iter().filter_map(|key| {
            let position = partitions.get(&key)?.follower_position()?;
            let said = fetcher
                .said(&key)
                .filter(|said| said.following == position.following)?;
            (position.counted_end > said.counted_end).then_some((key, position))
        });
        news.collect()
    }

    fn take_changes(&self) {
        let (mut fetcher, mut partitions) = (self.fetcher.borrow_mut(), self.partitions.borrow_mut());
        for change in self.inbox.take_changes() {
            match change {
                Change::Add(key, partition) => {
                    fetcher.add(key);
                    partitions.insert(key, partition);
                }
                Change::Remove(key) => {
                    fetcher.remove(&key);
                    partitions.remove(&key);
                }
            }
        }
    }

    /// Where the logs stand that have changed.
    pub(super) fn begin_round(&self, leader: &Leader) -> FetchRound<PartitionKey> {
        let partitions = self.partitions.borrow();
        if leader.counts == Counts::FetchOffset {
            // It takes the offset asked from for what is kept here: one sync a round.
            let behind = partitions.values().filter(|partition| {
                let position = partition.follower_position();
                position.is_some_and(|position| position.counted_end < position.log_end_offset)
            });
            sync_now(&behind.cloned().collect::<Vec<_>>());
        }
        let mut fetcher = self.fetcher.borrow_mut();
        fetcher.begin_round(|key| partitions.get(key)?.follower_position())
    }

    /// Asks the leader; `None` where the answer has become of no use. A machine that is gone closes no connection, and may lead
    /// again long before a socket's time is up.
    pub(super) async fn call<R: Request>(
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
        let timeout = Duration::from_millis(u64::try_from(self.settings().socket_timeout_ms).unwrap_or(0));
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

    fn backoff_ms(&self, failures: u32) -> i64 {
        let wait_ms = 20i64.saturating_mul(1 << failures.min(30));
        wait_ms.min(self.settings().fetch_backoff_ms)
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
