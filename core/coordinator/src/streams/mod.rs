//! A streams group (KIP-1071): the threads of a Kafka Streams application. They bring a topology instead of subscriptions, and
//! are assigned tasks instead of partitions; the broker makes the topics that the application needs for itself.
//!
//! It lives as a consumer group does: all in the log but for its deadlines, deciding on what was decided last
//! (`docs/design/coordinators.md`, which also describes what is specific to it).

mod assignor;
mod description;
mod facts;
mod heartbeat;
mod index;
mod plan;
mod progress;
mod reconcile;
mod reply;
mod view;

use std::sync::Arc;

use model::SharedMap;

pub use description::DescribeTopology;
pub(crate) use facts::Streams;
use facts::topology_bytes;
pub use heartbeat::StreamsHeartbeat;
pub use plan::{StreamsPlan, StreamsPlanning};
pub use progress::{Progress, TaskOffsets};
pub use view::{DescribedStreamsGroup, DescribedWorker};

use crate::catalog::StreamsSettings;
use crate::config::GroupConfig;
use crate::group_type::GroupType;
use crate::record::{
    Fact, HeldTasks, Record, StreamsEpoch, StreamsFact, TASK_BYTES, Tasks, Worker, Workload,
};
use crate::recorded::{Facts, Kind, RecordedGroup, put};
use crate::step::Context;
use crate::time::Now;
use crate::topology::{Layout, Pairs, Topology};

/// After a member has gone or a write has failed, the group is looked at so soon.
const SOON_MS: i32 = 1_000;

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
pub(crate) type StreamsGroup = RecordedGroup<Streams>;

/// What a streams group has beside its facts.
#[derive(Debug, Default)]
pub(crate) struct State {
    index: index::Index,
    layout: Arc<Layout>,
    /// The catalog's version that the layout is of.
    laid_out_at: Option<i64>,
    progress: SharedMap<Arc<str>, Progress>,
    progress_bytes: usize,
    read: progress::Read,
    description: description::Description,
    /// Who asked for the application to end. All are told until none of them runs.
    shutdown: Option<Arc<str>>,
}

impl Kind for Streams {
    type Epoch = Arc<StreamsEpoch>;
    type Member = Worker;
    type Target = Tasks;
    type Held = HeldTasks;
    type Own = Option<Arc<Topology>>;
    type Schedule = plan::Schedule;
    type State = State;

    const TYPE: GroupType = GroupType::Streams;

    fn record(group: Arc<str>, fact: StreamsFact) -> Record {
        Record::Streams { group, fact }
    }

    fn number(epoch: &Arc<StreamsEpoch>) -> i32 {
        epoch.epoch
    }

    fn apply(facts: &mut Facts<Streams>, fact: StreamsFact) {
        let bytes = &mut facts.bytes;
        match fact {
            Fact::Epoch(epoch) => facts.epoch = epoch,
            Fact::TargetEpoch(epoch) => facts.target_epoch = epoch,
            Fact::Member(id, it) => put(&mut facts.members, bytes, id, it, Worker::bytes),
            Fact::Target(id, it) => put(&mut facts.targets, bytes, id, it, |it| it.len() * TASK_BYTES),
            Fact::Holding(id, it) => put(&mut facts.holdings, bytes, id, it, Workload::bytes),
            Fact::Own(topology) => {
                *bytes += topology.as_deref().map_or(0, topology_bytes);
                *bytes -= facts.own.topology.as_deref().map_or(0, topology_bytes);
                facts.own.topology = topology;
            }
        }
    }

    fn change(group: &mut StreamsGroup, fact: StreamsFact) {
        let (Fact::Member(id, _) | Fact::Holding(id, _)) = &fact else {
            return Streams::apply(&mut group.facts, fact);
        };
        let id = id.clone();
        if matches!(fact, Fact::Member(_, None)) {
            group.forget_progress(&id);
        }
        group.own.index.count(&group.facts, &id, -1);
        Streams::apply(&mut group.facts, fact);
        group.own.index.count(&group.facts, &id, 1);
    }

    fn tombstones(&self) -> Vec<Self::Own> {
        vec![None]
    }

    fn own_state(facts: &Facts<Streams>) -> Option<&'static str> {
        let is_ready = facts.epoch.as_ref().is_some_and(|it| it.ready_topology >= 0);
        (!is_ready).then_some("NotReady")
    }

    fn own_bytes(own: &State) -> usize {
        own.progress_bytes + own.description.bytes()
    }
}

impl StreamsGroup {
    /// A group as its records have it. Everybody's time starts now.
    pub(crate) fn restore(id: Arc<str>, facts: &Facts<Streams>, now: Now, config: &GroupConfig) -> Self {
        let session_timeout_ms = config.catalog.streams(&id).timing.session_timeout_ms;
        let mut group = StreamsGroup::of_facts(id, facts, now, session_timeout_ms);
        for (id, _) in facts.holdings.iter() {
            group.own.index.count(facts, id, 1);
        }
        group.schedule.assigned_at = now.steady_ms;
        group.layout(config);
        group
    }

    /// The same in place of one whose write failed: what only that one knew holds on.
    pub(crate) fn succeed(&mut self, failed: StreamsGroup, now: Now) {
        self.watch.succeed(&failed.watch);
        self.schedule.not_before = Some((now.after(SOON_MS), "a failed write"));
        self.watch.wake_by(now.after(SOON_MS));
        self.own.shutdown = failed.own.shutdown.filter(|_| self.members() > 0);
        (self.own.progress, self.own.read) = (failed.own.progress, failed.own.read);
        let members = &self.facts.members;
        self.own.progress.retain(|id, _| members.contains_key(id));
        self.own.progress_bytes = self.own.progress.iter().map(|(_, it)| it.bytes()).sum();
    }

    /// The topology over the topics as they are now.
    fn layout(&mut self, config: &GroupConfig) -> Arc<Layout> {
        // First, so that what changes from here on leads to another layout.
        let version = Some(config.catalog.version());
        if let Some(topology) = &self.facts.own.topology
            && self.own.laid_out_at != version
        {
            self.own.layout = Arc::new(Layout::of(topology, &*config.catalog));
            self.own.laid_out_at = version;
        }
        self.own.layout.clone()
    }

    /// What the group's epoch should stand for.
    fn present(&mut self, config: &GroupConfig, settings: &StreamsSettings) -> StreamsEpoch {
        let layout = self.layout(config);
        let topology = self.facts.own.topology.as_ref();
        let ready = topology.filter(|_| layout.hindrance.is_none());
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
        let next = Arc::new(StreamsEpoch { epoch, ..present });
        self.record(StreamsFact::Epoch(Some(next)));
    }

    /// Members were erased: what they had is for the others.
    fn go_on_without<T>(&mut self, context: &mut Context<'_, T>) {
        let present = self.present(context.config, &context.config.catalog.streams(&self.id));
        self.raise_epoch(present);
        self.end_shutdown();
        if self.members() > 0 {
            return self.watch.wake_by(context.now.after(SOON_MS));
        }
        let epoch = self.facts.group_epoch();
        self.set_target_epoch(epoch, 0);
        (self.own.shutdown, self.own.read) = Default::default();
        self.report_empty(context);
    }

    /// Does what is due, and sets when to look again.
    pub(crate) fn tick<T>(&mut self, context: &mut Context<'_, T>) {
        if self.expire(context) {
            return self.go_on_without(context);
        }
        let settings = context.config.catalog.streams(&self.id);
        self.plan(context, &settings);
    }
}
