//! The consumer as a member of a group: subscribing, taking partitions over and giving them up, committing.
//!
//! Each step of a rebalance is noted as done in the moment it is, so that a poll may be dropped between any two.

use std::sync::Arc;

use model::TopicPartition;
use regex::Regex;
use tokio::time::Instant;

use super::assignor::{Assignor, Assignors, PartitionAssignor};
use super::commits::{Commits, Identity};
use super::group::{GroupEvent, Membership, Partitions, Subscription};
use super::pattern::TopicPattern;
use super::positions::Positions;
use super::{Consumer, ConsumerRecord, Interest, PendingCommit};
use crate::aside::Aside;
use crate::client::Client;
use crate::config::{ConsumerConfig, GroupProtocol};
use crate::error::ClientError;
use crate::group_offsets::{CommittedOffset, GroupMetadata, Offsets, TopicIds};
use crate::metadata::Metadata;
use crate::patience::Patience;

/// An event from [`Consumer::next_event`]. Partition lists are never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerEvent {
    /// Records, as [`Consumer::poll`] returns them; empty if the timeout expired.
    Records(Vec<ConsumerRecord>),
    /// These partitions will be revoked at the next call. The consumer owns them until then: finish
    /// processing their records, and commit.
    Revoking(Vec<TopicPartition>),
    /// These partitions were assigned, and nothing has been fetched from them yet. Seek or pause now if
    /// needed.
    Assigned(Vec<TopicPartition>),
    /// These partitions were lost without revocation, and other members may already own them. It is too late
    /// to commit.
    Lost(Vec<TopicPartition>),
}

/// All that a consumer has to do with its group.
#[derive(Debug)]
pub(super) struct Group {
    assignors: Assignors,
    /// From the first poll after subscribing.
    membership: Option<Membership>,
    /// The end of the last membership, which the next one waits for.
    leaving: Aside<()>,
    commits: Commits,
    share: Share,
    /// The look for topics that match a pattern.
    all_topics: Aside<Arc<Metadata>>,
    /// Since when it has no partitions of its group.
    idle_since: Instant,
}

/// Where one membership stands.
#[derive(Debug, Default)]
struct Share {
    held: Partitions,
    /// What the group wants it to have, and whether that has yet to be compared with what it has.
    target: Partitions,
    is_unreconciled: bool,
    /// What the application was told that it has to give up.
    revoking: Vec<TopicPartition>,
    /// What it has yet to be told that it has lost.
    lost: Vec<TopicPartition>,
    /// The last commit before partitions go.
    parting: Option<PendingCommit>,
    /// It has to join the group, again or for the first time.
    has_to_join: bool,
    /// It has once joined again over topics that it had not subscribed to.
    has_rejected: bool,
    /// When the rebalance began that is under way.
    began: Option<Instant>,
    /// It is a member, and has nothing to read.
    without_partitions: Option<Patience>,
    /// Why the group takes this consumer no more: every later poll says so again.
    failure: Option<ClientError>,
}

impl Group {
    pub(super) fn new(client: &Client, config: &ConsumerConfig) -> Result<Group, ClientError> {
        if config.group_remote_assignor.is_some() && config.group_protocol == GroupProtocol::Classic {
            return Err(ClientError::refused(
                "group.remote.assignor requires group.protocol=consumer; for a classic group, set \
                 partition.assignment.strategy",
            ));
        }
        let named = config.assignors.iter().map(|name| match Assignor::by_name(name) {
            Some(assignor) => Ok(Arc::new(assignor) as Arc<dyn PartitionAssignor>),
            None => Err(ClientError::refused(format!(
                "unknown assignor `{name}`: expected range, roundrobin, sticky or cooperative-sticky"
            ))),
        });
        Ok(Group {
            assignors: named.collect::<Result<_, _>>()?,
            membership: None,
            leaving: Aside::default(),
            commits: Commits::new(client.clone()),
            share: Share::default(),
            all_topics: Aside::default(),
            idle_since: Instant::now(),
        })
    }

    /// When this one has ended, all have.
    pub(super) fn last_commit(&self) -> PendingCommit {
        self.commits.last()
    }

    /// Waits for word from the group, which is for [`Consumer::note`].
    pub(super) async fn next(&mut self) -> GroupEvent {
        match &mut self.membership {
            Some(membership) => membership.next().await,
            None => std::future::pending().await,
        }
    }
}

impl Interest {
    pub(super) fn is_subscription(&self) -> bool {
        !matches!(self, Interest::Nothing | Interest::Assigned)
    }

    fn covers(&self, topic: &Arc<str>) -> bool {
        match self {
            Interest::Topics(topics) => topics.contains(topic),
            Interest::Pattern { pattern, .. } => pattern.is_match(topic),
            Interest::Regex(_) | Interest::Nothing | Interest::Assigned => true,
        }
    }

    fn subscription(&self) -> Subscription {
        let (topics, regex) = match self {
            Interest::Topics(topics) | Interest::Pattern { matching: topics, .. } => {
                (topics.clone(), String::new())
            }
            Interest::Regex(regex) => (Vec::new(), regex.clone()),
            Interest::Nothing | Interest::Assigned => (Vec::new(), String::new()),
        };
        Subscription { topics, regex }
    }
}

impl Consumer {
    /// Subscribes to topics as a member of the consumer group, replacing the previous subscription or
    /// assignment. The next poll joins the group. Fails without `group.id`.
    pub fn subscribe(&mut self, topics: &[String]) -> Result<(), ClientError> {
        self.take_interest(Interest::Topics(
            topics.iter().map(|topic| Arc::from(topic.as_str())).collect(),
        ))
    }

    /// Subscribes to all non-internal topics whose entire name matches `pattern`. The consumer lists all
    /// topics every `metadata.max.age.ms` to discover new ones. The next poll joins the group.
    pub fn subscribe_pattern(&mut self, pattern: &str) -> Result<(), ClientError> {
        let pattern = Regex::new(&format!("^(?:{pattern})$")).map_err(|error| {
            ClientError::refused(format!("invalid regular expression `{pattern}`: {error}"))
        })?;
        self.subscribe_matching(TopicPattern::Rust(pattern))
    }

    /// Like [`Consumer::subscribe_pattern`], with the syntax of `java.util.regex`, which supports
    /// look-around.
    pub fn subscribe_java_pattern(&mut self, pattern: &str) -> Result<(), ClientError> {
        let pattern = text::regex::java(pattern).map_err(|error| {
            ClientError::refused(format!("invalid regular expression `{pattern}`: {error}"))
        })?;
        self.subscribe_matching(TopicPattern::Java(pattern))
    }

    fn subscribe_matching(&mut self, pattern: TopicPattern) -> Result<(), ClientError> {
        self.take_interest(Interest::Pattern {
            pattern,
            matching: Vec::new(),
            looked: None,
        })
    }

    /// Like [`Consumer::subscribe_pattern`], but the broker evaluates the expression, in RE2/J syntax, and so
    /// discovers new topics sooner. Requires `group.protocol=consumer`. Later polls report an invalid
    /// expression.
    pub fn subscribe_regex(&mut self, regex: &str) -> Result<(), ClientError> {
        if self.is_classic() || regex.is_empty() {
            return Err(ClientError::refused(
                "subscribe_regex requires group.protocol=consumer and a non-empty expression; use \
                 subscribe_pattern",
            ));
        }
        self.take_interest(Interest::Regex(regex.to_owned()))
    }

    fn take_interest(&mut self, interest: Interest) -> Result<(), ClientError> {
        if self.config.group_id.is_none() {
            return Err(ClientError::refused(
                "subscribing requires a consumer group; set group.id",
            ));
        }
        if !self.interest.is_subscription() {
            self.positions.assign(&[]);
            self.group.idle_since = Instant::now();
        }
        let share = &mut self.group.share;
        let is_same = matches!((&self.interest, &interest), (Interest::Topics(old), Interest::Topics(new)) if old == new);
        if !is_same {
            share.has_to_join = true;
            share.is_unreconciled |= !share.target.is_empty();
        }
        self.interest = interest;
        Ok(())
    }

    /// Sets custom assignors for a classic group, in order of preference, overriding
    /// `partition.assignment.strategy`. Fails after subscribing, or with `group.protocol=consumer`.
    pub fn set_assignors(&mut self, assignors: Vec<Arc<dyn PartitionAssignor>>) -> Result<(), ClientError> {
        if self.interest.is_subscription() || !self.is_classic() || assignors.is_empty() {
            return Err(ClientError::refused(
                "set_assignors requires group.protocol=classic and at least one assignor, and must be \
                 called before subscribing",
            ));
        }
        self.group.assignors = assignors.into();
        Ok(())
    }

    /// Commits if automatic commits are enabled, releases all partitions without an event, and leaves the
    /// group. Returns the commit's error, if any. If the future is dropped, all of this continues in the
    /// background.
    pub async fn unsubscribe(&mut self) -> Result<(), ClientError> {
        let parting = self.withdraw();
        self.finish_leaving().await;
        // Whoever began it has its outcome, or did not want it.
        let _ = self.group.commits.last().await;
        match parting {
            Some(commit) => commit.await,
            None => Ok(()),
        }
    }

    /// Closes the consumer: calls [`Consumer::unsubscribe`] and waits for pending commits.
    pub async fn close(mut self) -> Result<(), ClientError> {
        self.unsubscribe().await
    }

    /// Makes the next poll rejoin a classic group, for example after an assignor's user data has changed. The
    /// group rebalances if this member is the leader or its subscription data has changed. Has no effect with
    /// `group.protocol=consumer`.
    pub fn enforce_rebalance(&mut self) {
        self.group.share.has_to_join |= self.is_classic() && self.interest.is_subscription();
    }

    /// Returns the group metadata that a producer needs to commit offsets in a transaction; `None` without
    /// `group.id`.
    pub fn group_metadata(&self) -> Option<GroupMetadata> {
        self.identity().map(|identity| identity.group)
    }

    /// Commits the positions of all assigned partitions, and waits for the result. If the future is dropped,
    /// the commit continues.
    pub async fn commit(&mut self) -> Result<(), ClientError> {
        self.commit_in_background()?.await
    }

    /// Commits the given offsets, each the offset of the next record to consume. If the future is dropped,
    /// the commit continues.
    pub async fn commit_offsets(&mut self, offsets: &Offsets) -> Result<(), ClientError> {
        self.commit_offsets_in_background(offsets.clone())?.await
    }

    /// Starts committing the positions of all assigned partitions. Commits are sent in order, and queued
    /// commits are merged into one request with one result. No partition is revoked until they complete.
    /// Fails without `group.id`.
    pub fn commit_in_background(&mut self) -> Result<PendingCommit, ClientError> {
        self.commit_offsets_in_background(offsets_of(&self.positions))
    }

    /// Like [`Consumer::commit_in_background`], with the given offsets.
    pub fn commit_offsets_in_background(&mut self, offsets: Offsets) -> Result<PendingCommit, ClientError> {
        let ids = self.topic_ids(&offsets);
        self.commit_offsets_with_ids(offsets, ids)
    }

    /// Like [`Consumer::commit_offsets_in_background`], for offsets whose [topic ids](Consumer::topic_ids) the
    /// caller has kept.
    pub fn commit_offsets_with_ids(
        &mut self,
        offsets: Offsets,
        ids: TopicIds,
    ) -> Result<PendingCommit, ClientError> {
        let identity = self.identity().ok_or_else(without_group)?;
        Ok(self.group.commits.begin(identity, offsets, ids))
    }

    /// Returns the ids of the topics that this consumer read these offsets from. Its own commits use them,
    /// and fail with `UNKNOWN_TOPIC_ID` for a topic that has since been re-created. For a transaction, pass
    /// them to [`Producer::send_offsets_with_ids`](crate::Producer::send_offsets_with_ids).
    pub fn topic_ids(&self, offsets: &Offsets) -> TopicIds {
        let ids = offsets.iter().map(|(partition, committed)| {
            let id = self
                .positions
                .get(partition)
                .map(|it| it.topic_id_of(committed.offset));
            (partition.clone(), id.unwrap_or_default())
        });
        ids.collect()
    }

    /// Returns the group's committed offsets for the given partitions, assigned or not. Waits for this
    /// consumer's pending commits and for open transactions. Omits partitions without a committed offset.
    pub async fn committed(&self, partitions: &[TopicPartition]) -> Result<Offsets, ClientError> {
        let identity = self.identity().ok_or_else(without_group)?;
        let _ = self.group.commits.last().await;
        identity.fetch(&self.client, partitions).await
    }

    pub(super) fn identity(&self) -> Option<Identity> {
        match &self.group.membership {
            Some(membership) => Some(membership.identity()),
            None => self.config.group_id.as_deref().map(Identity::outsider),
        }
    }

    fn is_classic(&self) -> bool {
        self.config.group_protocol == GroupProtocol::Classic
    }

    /// Whether it gives up all that it has before it joins.
    fn is_eager(&self) -> bool {
        self.is_classic() && !self.group.assignors.iter().all(|it| it.is_cooperative())
    }

    /// Commits in the background when it is time to.
    pub(super) fn commit_by_the_way(&mut self) {
        if self.config.enable_auto_commit
            && self.config.group_id.is_some()
            && self.group.commits.is_due(self.config.auto_commit_interval)
        {
            self.commit_by_itself();
        }
    }

    fn commit_by_itself(&mut self) -> Option<PendingCommit> {
        self.config
            .enable_auto_commit
            .then(|| self.commit_in_background().ok())?
    }

    /// Before partitions go to another member, it must know how far this one came.
    async fn commit_before_giving_up(&mut self) {
        if self.group.share.parting.is_none() {
            self.group.share.parting = self.commit_by_itself();
        }
        // A failure is in the log, and means that the next owner reads some records again.
        let _ = self.group.commits.last().await;
        self.group.share.parting = None;
    }

    /// Lets go of everything at once, and leaves in a task once all commits have ended. Yields the last automatic one.
    pub(super) fn withdraw(&mut self) -> Option<PendingCommit> {
        let parting = self.commit_by_itself();
        self.interest = Interest::Nothing;
        self.positions.assign(&[]);
        self.group.share = Share::default();
        if let Some(membership) = self.group.membership.take() {
            self.count_partitions("kafka_consumer_partitions_revoked_total", 0);
            let commits = self.group.commits.last();
            self.group.leaving.begin(async move {
                let _ = commits.await;
                membership.leave().await;
                Ok(())
            });
        }
        parting
    }

    async fn finish_leaving(&mut self) {
        if !self.group.leaving.is_idle() {
            // It fails only with its runtime.
            let _ = self.group.leaving.finished().await;
        }
    }

    /// Notes what the group says; [`Consumer::follow_group`] does it.
    pub(super) fn note(&mut self, event: GroupEvent) {
        let share = &mut self.group.share;
        share.began.get_or_insert_with(Instant::now);
        match event {
            GroupEvent::RebalanceNeeded => share.has_to_join = true,
            GroupEvent::Assigned(target) => (share.target, share.is_unreconciled) = (target, true),
            GroupEvent::Lost => {
                self.lose_all();
                self.group.share.has_to_join = true;
            }
            GroupEvent::Failed(error) => {
                share.failure = Some(error);
                self.lose_all();
            }
        }
    }

    fn lose_all(&mut self) {
        let share = &mut self.group.share;
        let lost = std::mem::take(&mut share.held);
        let count = lost.len();
        share.lost.extend(lost.into_keys());
        (share.target, share.is_unreconciled) = (Partitions::new(), false);
        (share.revoking, share.parting) = (Vec::new(), None);
        self.hold();
        self.count_partitions("kafka_consumer_partitions_lost_total", count);
    }

    /// Does what the group asks for, and looks for new topics, as far as the next thing that the application is to hear.
    pub(super) async fn follow_group(&mut self) -> Result<Option<ConsumerEvent>, ClientError> {
        if !self.interest.is_subscription() {
            return Ok(None);
        }
        while let Some(event) = self.group.membership.as_mut().and_then(Membership::try_next) {
            self.note(event);
        }
        let share = &mut self.group.share;
        if !share.lost.is_empty() {
            return Ok(Some(ConsumerEvent::Lost(std::mem::take(&mut share.lost))));
        }
        if let Some(failure) = &share.failure {
            return Err(failure.clone());
        }
        if let Some(patience) = &mut share.without_partitions {
            patience.failed(&ClientError::refused(
                "all partitions are assigned to other members, or the subscribed topics do not exist",
            ));
        }
        if !share.revoking.is_empty() {
            self.commit_before_giving_up().await;
            self.give_up();
        }
        if let Some(event) = self.reconcile() {
            return Ok(Some(event));
        }
        let is_known = self.match_topics().await?;
        let is_joining = self.group.membership.as_ref().is_some_and(Membership::is_joining);
        // One join at a time: the next one says what the last one has brought.
        if !self.group.share.has_to_join || is_joining || !is_known {
            // Records may follow, which such a commit has not.
            self.group.share.parting = None;
            return Ok(None);
        }
        Ok(self.join().await)
    }

    async fn join(&mut self) -> Option<ConsumerEvent> {
        self.group.share.began.get_or_insert_with(Instant::now);
        if self.is_eager() {
            let share = &mut self.group.share;
            share.target.clear();
            if !share.held.is_empty() {
                share.revoking = share.held.keys().cloned().collect();
                return Some(ConsumerEvent::Revoking(share.revoking.clone()));
            }
        } else if self.is_classic() && !self.group.share.held.is_empty() {
            // It may be lost on the way, and commits are refused for a part of it.
            self.commit_before_giving_up().await;
        }
        self.finish_leaving().await;
        let (group, wanted) = (&mut self.group, self.interest.subscription());
        match &mut group.membership {
            Some(membership) => membership.join(wanted, &group.share.held),
            none => {
                *none = Some(Membership::start(
                    &self.client,
                    &self.config,
                    &group.assignors,
                    wanted,
                ))
            }
        }
        group.share.has_to_join = false;
        None
    }

    fn give_up(&mut self) {
        let revoked = std::mem::take(&mut self.group.share.revoking);
        for partition in &revoked {
            self.group.share.held.remove(partition);
        }
        self.hold();
        self.count_partitions("kafka_consumer_partitions_revoked_total", revoked.len());
        // In a classic group it goes to its new owner in the next round.
        self.group.share.has_to_join |= self.is_classic();
    }

    /// One step towards the target: first what has to go, then what comes.
    fn reconcile(&mut self) -> Option<ConsumerEvent> {
        if !self.group.share.is_unreconciled {
            return None;
        }
        let is_classic = self.is_classic();
        let share = &mut self.group.share;
        let mut wanted = share.target.clone();
        wanted.retain(|partition, _| self.interest.covers(&partition.topic));
        if is_classic {
            // A static member may get the assignment of its earlier subscription (KAFKA-12759). Only once, since a
            // custom assignor may give it such topics every time.
            if wanted.len() < share.target.len() && !share.has_rejected {
                (share.has_to_join, share.has_rejected) = (true, true);
            }
            // What a join does not name as its own may go to anybody.
            share.target.clone_from(&wanted);
        }
        let gone = share
            .held
            .iter()
            .filter(|(partition, id)| wanted.get(partition) != Some(id));
        share.revoking = gone.map(|(partition, _)| partition.clone()).collect();
        if !share.revoking.is_empty() {
            return Some(ConsumerEvent::Revoking(share.revoking.clone()));
        }
        let come: Vec<TopicPartition> = wanted
            .keys()
            .filter(|it| !share.held.contains_key(it))
            .cloned()
            .collect();
        if share.held.is_empty() && !come.is_empty() {
            self.fetcher.metrics.joined(self.group.idle_since.elapsed());
        }
        match share.without_partitions.take() {
            Some(patience) if !wanted.is_empty() => patience.succeeded(),
            None if wanted.is_empty() => {
                let group = self.config.group_id.as_deref().unwrap_or_default();
                share.without_partitions =
                    Some(Patience::new(format!("partition assignment in group `{group}`")));
            }
            still => share.without_partitions = still,
        }
        (share.held, share.is_unreconciled) = (wanted, false);
        if let Some(began) = share.began.take() {
            let labels = [("client_id", self.client.config().client_id.clone())];
            metrics::counter!("kafka_consumer_rebalance_total", &labels).increment(1);
            metrics::histogram!("kafka_consumer_rebalance_latency_seconds", &labels).record(began.elapsed());
        }
        self.hold();
        self.count_partitions("kafka_consumer_partitions_assigned_total", come.len());
        (!come.is_empty()).then_some(ConsumerEvent::Assigned(come))
    }

    /// Reads what it holds and nothing else, and tells the group so.
    fn hold(&mut self) {
        let group = &mut self.group;
        let held = &group.share.held;
        if held.is_empty() && !self.positions.is_empty() {
            group.idle_since = Instant::now();
        }
        self.positions.assign(&held.keys().cloned().collect::<Vec<_>>());
        if let Some(membership) = &group.membership {
            membership.owns(held);
        }
    }

    fn count_partitions(&self, counter: &'static str, count: usize) {
        let labels = [("client_id", self.client.config().client_id.clone())];
        metrics::counter!(counter, &labels).increment(count as u64);
        metrics::gauge!("kafka_consumer_assigned_partitions", &labels)
            .set(self.group.share.held.len() as f64);
    }

    /// With a pattern: joins again when other topics match it than before. False until it knows any. Records do not wait
    /// for the later looks.
    async fn match_topics(&mut self) -> Result<bool, ClientError> {
        let Interest::Pattern {
            pattern,
            matching,
            looked,
        } = &mut self.interest
        else {
            return Ok(true);
        };
        if looked.is_some_and(|at| at.elapsed() < self.client.config().metadata_max_age) {
            return Ok(true);
        }
        let all_topics = &mut self.group.all_topics;
        if all_topics.is_idle() {
            let client = self.client.clone();
            all_topics.begin(async move { client.refresh_all().await });
        }
        if looked.is_some() && all_topics.is_running() {
            return Ok(true);
        }
        let metadata = match all_topics.finished().await {
            Err(error) if error.is_retriable() => {
                tracing::debug!(%error, "cannot list topics for the subscription pattern; retrying");
                return Ok(looked.is_some());
            }
            found => found?,
        };
        *looked = Some(Instant::now());
        let now: Vec<Arc<str>> = metadata
            .topics()
            .filter(|topic| !topic.is_internal && pattern.is_match(&topic.name))
            .map(|topic| topic.name.clone())
            .collect();
        self.group.share.has_to_join |= now != *matching;
        *matching = now;
        Ok(true)
    }
}

fn without_group() -> ClientError {
    ClientError::refused("committed offsets require a consumer group; set group.id")
}

/// What is to be committed: the next offset of every partition read so far.
fn offsets_of(positions: &Positions) -> Offsets {
    let committed = |(partition, offset, leader_epoch): (&TopicPartition, i64, i32)| {
        let committed = CommittedOffset {
            offset,
            leader_epoch,
            metadata: String::new(),
        };
        (partition.clone(), committed)
    };
    positions.known().map(committed).collect()
}
