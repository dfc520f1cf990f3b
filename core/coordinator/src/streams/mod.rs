//! A streams group (KIP-1071): the threads of a Kafka Streams application. They bring a topology instead of subscriptions, and
//! are assigned tasks instead of partitions; the broker makes the topics that the application needs for itself.
//!
//! It lives as a consumer group does: all in the log but for its deadlines, deciding on what was decided last (ADR 0043). What
//! it has of its own stands in ADR 0046.

mod assignor;
mod description;
mod facts;
mod heartbeat;
mod index;
mod layout;
mod plan;
mod progress;
mod reconcile;
pub(crate) mod record;
mod reply;
mod status;
mod topology;
mod view;

use std::sync::Arc;

use model::SharedMap;

pub use description::DescribeTopology;
pub(crate) use facts::Facts;
pub use facts::{
    Endpoint, HeldTasks, Role, StreamsEpoch, StreamsFact, TaskId, Tasks, Worker, Workload, by_subtopology,
};
pub use heartbeat::StreamsHeartbeat;
pub use layout::Layout;
pub use plan::{StreamsPlan, StreamsPlanning};
pub use progress::{Progress, TaskOffsets};
pub use reply::{Endpoints, StreamsMembership};
pub use status::Status;
pub use topology::{Copartitioned, InternalTopic, InvalidTopology, Pairs, Subtopology, Topology};
pub use view::{DescribedStreamsGroup, DescribedWorker};

use crate::catalog::Timing;
use crate::config::GroupConfig;
use crate::consumer::TargetEpoch;
use crate::error::GroupError;
use crate::record::Record;
use crate::shard::{Context, Happening};
use crate::time::Now;
use crate::watch::Watch;

/// After a member has gone or a write has failed, the group is looked at so soon.
const SOON_MS: i32 = 1_000;

/// What holds for a streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsSettings {
    /// Its times.
    pub timing: Timing,
    /// How long a group that was empty waits for more members.
    pub initial_delay_ms: i32,
    /// How often members are to say how far their tasks are.
    pub task_offset_interval_ms: i32,
    /// Copies of each task with state.
    pub standbys: usize,
    /// How many tasks are warmed up at a time; with none they move cold.
    pub warmups: usize,
    /// How many records a member may lack of a task that it takes over.
    pub acceptable_lag: i64,
    /// The keys of tags that members should have.
    pub rack_tags: Vec<Arc<str>>,
}

impl Default for StreamsSettings {
    fn default() -> StreamsSettings {
        StreamsSettings {
            timing: Timing::default(),
            initial_delay_ms: 3_000,
            task_offset_interval_ms: 60_000,
            standbys: 0,
            warmups: 2,
            acceptable_lag: 10_000,
            rack_tags: Vec::new(),
        }
    }
}

impl StreamsSettings {
    /// Those whose change calls for another assignment, as the log names them.
    fn of_assigning(&self) -> Pairs {
        let mut pairs = vec![("num.standby.replicas".into(), self.standbys.to_string().into())];
        if !self.rack_tags.is_empty() {
            pairs.push((
                "rack.aware.assignment.tags".into(),
                self.rack_tags.join(",").into(),
            ));
        }
        pairs
    }
}

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct StreamsGroup {
    pub(crate) id: Arc<str>,
    facts: Facts,
    index: index::Index,
    pub(crate) watch: Watch,
    schedule: plan::Schedule,
    layout: Arc<Layout>,
    /// The catalog's version that the layout is of.
    laid_out_at: Option<i64>,
    progress: SharedMap<Arc<str>, Progress>,
    progress_bytes: usize,
    read: progress::Read,
    description: description::Description,
    /// Who asked for the application to end. All are told until none of them runs.
    shutdown: Option<Arc<str>>,
    /// What the decision at hand has recorded.
    unwritten: Vec<Record>,
}

impl StreamsGroup {
    /// A group that the log does not have yet.
    pub(crate) fn found(id: Arc<str>) -> StreamsGroup {
        StreamsGroup {
            id,
            ..StreamsGroup::default()
        }
    }

    /// A group as its records have it. Everybody's time starts now.
    pub(crate) fn restore(id: Arc<str>, facts: &Facts, now: Now, config: &GroupConfig) -> StreamsGroup {
        let silent_until = now.after(config.catalog.streams(&id).timing.session_timeout_ms);
        let mut group = StreamsGroup::found(id);
        group.facts = facts.clone();
        // Also where the member's own record was lost to damage: the rest goes when its session ends.
        let holders = facts.workloads.iter().map(|(id, _)| id);
        let nameless = holders.filter(|id| !facts.members.contains_key(*id));
        for id in facts.members.iter().map(|(id, _)| id).chain(nameless) {
            group.index.count(facts, id, 1);
            group.watch.expect(id, silent_until);
            if !facts.workload(id).revoking.is_empty() {
                group.oblige(id, now);
            }
        }
        group.schedule.assigned_at = now.steady_ms;
        group.layout(config);
        group
    }

    /// The same in place of one whose write failed: what only that one knew holds on.
    pub(crate) fn succeed(&mut self, failed: StreamsGroup, now: Now) {
        self.watch.succeed(&failed.watch);
        self.schedule.not_before = Some((now.after(SOON_MS), "a write that failed"));
        self.watch.wake_by(now.after(SOON_MS));
        self.shutdown = failed.shutdown.filter(|_| self.members() > 0);
        (self.progress, self.read) = (failed.progress, failed.read);
        let members = &self.facts.members;
        self.progress.retain(|id, _| members.contains_key(id));
        self.progress_bytes = self.progress.iter().map(|(_, it)| it.bytes()).sum();
    }

    /// Changes the group, and has that written.
    fn record(&mut self, fact: StreamsFact) {
        let member = match &fact {
            StreamsFact::Member(id, _) | StreamsFact::Workload(id, _) => Some(id),
            _ => None,
        };
        if let Some(id) = member {
            self.index.count(&self.facts, id, -1);
        }
        self.facts.apply(fact.clone());
        if let Some(id) = member {
            self.index.count(&self.facts, id, 1);
        }
        let group = Arc::clone(&self.id);
        self.unwritten.push(Record::Streams { group, fact });
    }

    /// What was recorded since this was last asked for.
    pub(crate) fn take_records(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.unwritten)
    }

    /// The records that remove the group.
    pub(crate) fn tombstones(&self) -> Vec<Record> {
        let record = |fact| Record::Streams {
            group: Arc::clone(&self.id),
            fact,
        };
        self.facts.tombstones().into_iter().map(record).collect()
    }

    pub(crate) fn members(&self) -> usize {
        self.facts.members.len()
    }

    /// What the members say and are assigned, in bytes.
    pub(crate) fn held_bytes(&self) -> usize {
        self.facts.bytes + self.progress_bytes + self.description.bytes()
    }

    /// What it may still take.
    fn free_bytes<T>(&self, context: &Context<'_, T>) -> usize {
        let free = context.config.max_group_bytes.saturating_sub(self.held_bytes());
        free.min(context.free_bytes)
    }

    /// The topology over the topics as they are now.
    fn layout(&mut self, config: &GroupConfig) -> Arc<Layout> {
        // First, so that what changes from here on leads to another layout.
        let version = Some(config.catalog.version());
        if let Some(topology) = &self.facts.topology
            && self.laid_out_at != version
        {
            self.layout = Arc::new(Layout::of(topology, &*config.catalog));
            self.laid_out_at = version;
        }
        self.layout.clone()
    }

    /// What the group's epoch should stand for.
    fn present(&mut self, config: &GroupConfig, settings: &StreamsSettings) -> StreamsEpoch {
        let layout = self.layout(config);
        let ready = self
            .facts
            .topology
            .as_ref()
            .filter(|_| layout.hindrance.is_none());
        StreamsEpoch {
            epoch: self.facts.group_epoch(),
            topics_hash: layout.topics_hash,
            ready_topology: ready.map_or(-1, |it| it.epoch),
            settings: settings.of_assigning(),
            described: self.facts.epoch.as_ref().map_or((-1, -1), |it| it.described),
        }
    }

    /// Another assignment is called for.
    fn raise_epoch(&mut self, present: StreamsEpoch) {
        let epoch = present.epoch.saturating_add(1);
        self.record(StreamsFact::Epoch(Some(Arc::new(StreamsEpoch {
            epoch,
            ..present
        }))));
    }

    /// Who a request claims to be from, checked.
    fn identify(&self, member: &str, instance: Option<&str>) -> Result<(), GroupError> {
        if let Some(instance) = instance {
            let present = self.index.instances.get(instance);
            if **present.ok_or(GroupError::UnknownMember)? != *member {
                return Err(GroupError::FencedInstance);
            }
        }
        let is_known = self.facts.members.contains_key(member);
        is_known.then_some(()).ok_or(GroupError::UnknownMember)
    }

    /// The member that has a `group.instance.id` now, or else this one.
    fn place_of(&self, member: &Arc<str>, instance: Option<&str>) -> Arc<str> {
        let former = instance.and_then(|instance| self.index.instances.get(instance));
        former.unwrap_or(member).clone()
    }

    /// Removes the records of a member, in the order that Apache Kafka's loader insists on.
    fn erase(&mut self, id: &Arc<str>) {
        self.record(StreamsFact::Workload(id.clone(), None));
        self.record(StreamsFact::Target(id.clone(), None));
        self.record(StreamsFact::Member(id.clone(), None));
        self.watch.forget(id);
        self.forget_progress(id);
    }

    /// Members were erased: what they had is for the others.
    fn go_on_without<T>(&mut self, context: &mut Context<'_, T>) {
        let present = self.present(context.config, &context.config.catalog.streams(&self.id));
        self.raise_epoch(present);
        self.end_shutdown();
        if self.members() > 0 {
            return self.watch.wake_by(context.now.after(SOON_MS));
        }
        let (epoch, timestamp_ms) = (self.facts.group_epoch(), 0);
        self.record(StreamsFact::TargetEpoch(Some(TargetEpoch {
            epoch,
            timestamp_ms,
        })));
        (self.shutdown, self.read) = Default::default();
        context.tell(&self.id, epoch, Happening::Empty);
    }

    /// A member has its rebalance time-out to give tasks up, counted from when it was told first.
    fn oblige(&mut self, id: &str, now: Now) {
        if let Some(member) = self.facts.members.get(id) {
            self.watch.oblige(id, now.after(member.rebalance_timeout_ms));
        }
    }

    /// Does what is due, and sets when to look again.
    pub(crate) fn tick<T>(&mut self, context: &mut Context<'_, T>) {
        let expired = self.watch.expire(context.now);
        if expired.is_empty() {
            let settings = context.config.catalog.streams(&self.id);
            return self.plan(context, &settings);
        }
        for id in expired {
            self.erase(&id);
            context.tell(&self.id, self.facts.group_epoch(), Happening::Expired(id));
        }
        self.go_on_without(context);
    }
}
