//! StreamsGroupHeartbeat: who gets in, as whom and with which topology, and who is fenced. Whatever refuses does so before
//! anything is recorded.

use std::sync::Arc;

use super::StreamsGroup;
use super::facts::topology_bytes;
use super::progress::TaskOffsets;
use crate::catalog::StreamsSettings;
use crate::config::GroupConfig;
use crate::consumer::ConsumerHeartbeat;
use crate::error::GroupError;
use crate::membership::StreamsMembership;
use crate::record::{Endpoint, Role, StreamsFact, TaskId, Tasks, Worker, Workload};
use crate::step::Context;
use crate::topology::{Pairs, Topology};

const JOINS: i32 = ConsumerHeartbeat::JOINS;
const PAUSES: i32 = ConsumerHeartbeat::PAUSES;

/// A member joins, is alive, or leaves. What is `None` is as it was.
#[derive(Clone, Debug, Default)]
pub struct StreamsHeartbeat {
    /// The group.
    pub group: Arc<str>,
    /// The id that the member has chosen.
    pub member: Arc<str>,
    /// The member's epoch, or one of the constants of [`ConsumerHeartbeat`].
    pub epoch: i32,
    /// Its `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// Its `client.rack`.
    pub rack: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address.
    pub client_host: Arc<str>,
    /// How long it may take to give tasks up.
    pub rebalance_timeout_ms: Option<i32>,
    /// From one that joins; it has passed [`Topology::check`].
    pub topology: Option<Arc<Topology>>,
    /// From one that joins.
    pub process: Option<Arc<str>>,
    /// Its `application.server`. One that joins without has none.
    pub endpoint: Option<Endpoint>,
    /// Its `client.tag.*`.
    pub tags: Option<Pairs>,
    /// The tasks it runs.
    pub owned: Option<Tasks>,
    /// How far it is in them.
    pub offsets: Option<Arc<TaskOffsets>>,
    /// How far it could be.
    pub end_offsets: Option<Arc<TaskOffsets>>,
    /// Of the endpoints it knows.
    pub endpoints_epoch: i32,
    /// Whether all members are to end.
    pub shuts_down: bool,
}

impl StreamsHeartbeat {
    fn update(&self, before: Worker) -> Worker {
        let joins = self.epoch == JOINS;
        Worker {
            instance: self.instance.clone().or(before.instance),
            rack: self.rack.clone().or(before.rack),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: self.rebalance_timeout_ms.unwrap_or(before.rebalance_timeout_ms),
            topology_epoch: self
                .topology
                .as_ref()
                .map_or(before.topology_epoch, |it| it.epoch),
            // Tasks that run cannot change their process.
            process: self.process.clone().filter(|_| joins).unwrap_or(before.process),
            endpoint: self.endpoint.clone().or(before.endpoint.filter(|_| !joins)),
            tags: self.tags.clone().unwrap_or(before.tags),
        }
    }
}

impl StreamsGroup {
    pub(crate) fn heartbeat<T>(
        &mut self,
        context: &mut Context<'_, T>,
        request: &StreamsHeartbeat,
    ) -> Result<StreamsMembership, GroupError> {
        let id = &request.member;
        let former = match request.epoch {
            ..JOINS => return self.leave(context, request),
            JOINS => self.judge_join(request)?,
            _ => self.judge_member(context.config, request).map(|()| id.clone())?,
        };
        let said = self.facts.members.get(&former).cloned();
        let member = request.update(said.as_deref().cloned().unwrap_or_default());
        let settings = context.config.catalog.streams(&self.id);
        let reassigns = said.as_ref().is_none_or(|it| {
            (it.topology_epoch, &it.process, &it.rack, &it.tags)
                != (member.topology_epoch, &member.process, &member.rack, &member.tags)
        });
        if former != *id || said.as_deref() != Some(&member) {
            self.judge_room(context, request, said.as_deref(), &member)?;
            self.open(context, request, &settings);
            self.seat(request, &former, member);
        }
        self.watch
            .expect(id, context.now.after(settings.timing.session_timeout_ms));
        self.note_progress(
            context,
            id,
            (request.offsets.as_ref(), request.end_offsets.as_ref()),
        );
        self.note_shutdown(request);
        let present = self.present(context.config, &settings);
        let takes_over = !self.is_assigning() && self.takes_over(id, context.now, &settings);
        if reassigns || takes_over || self.facts.epoch.as_deref() != Some(&present) {
            self.raise_epoch(present);
        }
        self.plan(context, &settings);
        let before = self.facts.holding(id);
        self.reconcile(context, id, request.epoch, request.owned.as_ref());
        Ok(self.reply(context, request, &before, &settings))
    }

    /// Whose place a member takes: that of the last one with its `group.instance.id`, or its own.
    fn judge_join(&self, request: &StreamsHeartbeat) -> Result<Arc<str>, GroupError> {
        let former = self.place_of(&request.member, request.instance.as_deref());
        if former != request.member {
            if self.facts.holding(&former).epoch != PAUSES {
                return Err(GroupError::UnreleasedInstance);
            }
            if self.facts.members.contains_key(&request.member) {
                return Err(GroupError::FencedInstance);
            }
        }
        match (&self.facts.own.topology, &request.topology) {
            (_, None) => Err(GroupError::OtherTopology),
            (Some(ours), Some(theirs)) if theirs.epoch >= ours.epoch && theirs != ours => {
                Err(GroupError::OtherTopology)
            }
            _ => Ok(former),
        }
    }

    fn judge_member(&mut self, config: &GroupConfig, request: &StreamsHeartbeat) -> Result<(), GroupError> {
        self.identify(&request.member, request.instance.as_deref())?;
        let held = self.facts.holding(&request.member);
        let is_its_own = |(task, role): (&TaskId, &Role)| match role {
            Role::Active => held.active_since(task).is_some(),
            Role::Standby | Role::Warmup => held.has(task),
        };
        let missed_an_answer = request.epoch == held.previous_epoch
            && request.epoch < held.epoch
            && request
                .owned
                .as_ref()
                .is_some_and(|owned| owned.iter().all(is_its_own));
        if request.epoch > held.epoch {
            return Err(GroupError::EpochAhead(request.epoch, held.epoch));
        }
        if request.epoch != held.epoch && !missed_an_answer {
            return Err(GroupError::FencedMemberEpoch);
        }
        // A topic that was made anew may have fewer partitions than the member was given tasks of.
        let layout = self.layout(config);
        let mut strange = request
            .owned
            .iter()
            .flat_map(Tasks::keys)
            .filter(|task| !held.has(task));
        let exists = |(id, partition): &TaskId| {
            layout
                .tasks
                .get(id)
                .is_some_and(|count| (0..*count).contains(partition))
        };
        if layout.hindrance.is_none() && !strange.all(exists) {
            return Err(GroupError::UnknownTask);
        }
        Ok(())
    }

    /// Who asks for no more than it has is let in also when the group or the node holds all it may.
    fn judge_room<T>(
        &self,
        context: &Context<'_, T>,
        request: &StreamsHeartbeat,
        before: Option<&Worker>,
        member: &Worker,
    ) -> Result<(), GroupError> {
        let free = self.free_bytes(context);
        let is_crowded =
            before.is_none() && (free == 0 || self.members() >= context.config.max_streams_members);
        let brought = request
            .topology
            .as_deref()
            .filter(|_| self.facts.own.topology.is_none());
        let bytes = request.member.len() + member.bytes();
        let growth = bytes.saturating_sub(before.map_or(0, |it| request.member.len() + it.bytes()));
        if is_crowded
            || bytes > GroupConfig::MAX_MEMBER_BYTES
            || growth + brought.map_or(0, topology_bytes) > free
        {
            return Err(GroupError::GroupFull);
        }
        Ok(())
    }

    /// The first member brings the topology, and after one that finds the group empty others are waited for.
    fn open<T>(&mut self, context: &Context<'_, T>, request: &StreamsHeartbeat, settings: &StreamsSettings) {
        if self.facts.own.topology.is_none() && request.topology.is_some() {
            self.record(StreamsFact::Own(request.topology.clone()));
        }
        if self.members() == 0 {
            let at = context.now.after(settings.initial_delay_ms);
            self.schedule.not_before = Some((at, "the configured initial rebalance delay"));
        }
    }

    /// A member is in, as it says, in the place of `former`: which is itself, unless a static member is back under a new id.
    fn seat(&mut self, request: &StreamsHeartbeat, former: &Arc<str>, member: Worker) {
        let (id, process) = (&request.member, member.process.clone());
        let has_moved = self
            .facts
            .members
            .get(former)
            .is_some_and(|it| it.process != process);
        let member = StreamsFact::Member(id.clone(), Some(Arc::new(member)));
        if former == id && !has_moved {
            return self.record(member);
        }
        let (target, held) = (self.facts.target(former), self.facts.holding(former));
        self.erase(former);
        self.record(member);
        self.record(StreamsFact::Target(id.clone(), Some(target)));
        // It may be back in another process, where another thread has some of its tasks by now.
        let mut held = at_rest(&held, JOINS);
        held.assigned
            .retain(|task, _| self.own.index.in_process(task, &process) == 0);
        self.set_holding(id, held);
    }

    fn note_shutdown(&mut self, request: &StreamsHeartbeat) {
        if request.shuts_down {
            self.own.shutdown.get_or_insert_with(|| request.member.clone());
        }
    }

    /// An application is down when none of its members runs. Static ones are still in the group then, and may start again.
    pub(super) fn end_shutdown(&mut self) {
        let workloads = &self.facts.holdings;
        self.own
            .shutdown
            .take_if(|_| workloads.iter().all(|(_, it)| it.epoch == PAUSES));
    }

    fn leave<T>(
        &mut self,
        context: &mut Context<'_, T>,
        request: &StreamsHeartbeat,
    ) -> Result<StreamsMembership, GroupError> {
        let id = &request.member;
        self.identify(id, request.instance.as_deref())?;
        self.note_shutdown(request);
        if request.epoch == PAUSES && request.instance.is_some() {
            let held = at_rest(&self.facts.holding(id), PAUSES);
            self.set_holding(id, held);
            self.watch.discharge(id);
            self.end_shutdown();
        } else {
            self.erase(id);
            self.go_on_without(context);
        }
        Ok(StreamsMembership {
            epoch: request.epoch,
            ..StreamsMembership::default()
        })
    }
}

/// The tasks of a static member between two of its lives. Nobody runs them, so none is being given up.
fn at_rest(held: &Workload, epoch: i32) -> Workload {
    Workload {
        epoch,
        assigned: held
            .tasks()
            .map(|(task, role)| (task.clone(), (*role, 0)))
            .collect(),
        ..Workload::default()
    }
}
