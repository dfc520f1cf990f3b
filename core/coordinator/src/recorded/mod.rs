//! What consumer, share and streams groups have in common: the coordinator assigns, and they are all in the log but for their
//! deadlines.
//!
//! Such a group decides on what was decided last, committed or not: [`RecordedGroup::record`] is the only way to change it. The
//! shard holds answers back until they are committed, and rebuilds the group when the log refuses a write
//! (`docs/design/coordinators.md`).

mod facts;
mod members;
mod subscriptions;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

pub(crate) use facts::{FactOf, Facts, put};
pub(crate) use members::judge_instance;
pub(crate) use subscriptions::by_readers;

use crate::event::{Cause, Happening};
use crate::group_type::GroupType;
use crate::record::{ClassicOffer, Fact, Holding, MemberState, Record, TargetEpoch};
use crate::step::Context;
use crate::tally::Tally;
use crate::time::Now;
use crate::watch::Watch;

/// What facts are made of.
pub(crate) trait Value: Clone + Debug + Default + PartialEq + 'static {}

impl<V: Clone + Debug + Default + PartialEq + 'static> Value for V {}

/// What a member of any kind has said of itself.
pub(crate) trait Member: Value {
    /// Its `group.instance.id`.
    fn instance(&self) -> Option<&Arc<str>>;
    /// Its `client.id` and its address.
    fn client(&self) -> (&Arc<str>, &Arc<str>);
    /// How long it may take to do what it is told.
    fn rebalance_timeout_ms(&self) -> i32;
    /// Set where it speaks the classic protocol.
    fn classic(&self) -> Option<&ClassicOffer> {
        None
    }
}

/// A kind of group. As a value, the sum of the facts that only it has.
pub(crate) trait Kind: Value {
    /// The group's epoch, and what that stands for.
    type Epoch: Value;
    type Member: Member;
    /// What a member shall have.
    type Target: Value;
    /// What it has.
    type Held: Value;
    /// A fact that only this kind has.
    type Own: Clone;
    /// What a group remembers of its plans.
    type Schedule: Debug + Default + 'static;
    /// What else it has beside its facts.
    type State: Debug + Default + 'static;

    const TYPE: GroupType;

    fn record(group: Arc<str>, fact: FactOf<Self>) -> Record;

    fn number(epoch: &Self::Epoch) -> i32;

    /// Adds a fact to the sum.
    fn apply(facts: &mut Facts<Self>, fact: FactOf<Self>);

    /// The same in a group that serves, with what follows from it.
    fn change(group: &mut RecordedGroup<Self>, fact: FactOf<Self>);

    /// What removes the facts that only this kind has.
    fn tombstones(&self) -> Vec<Self::Own>;

    /// The name of the state of a group with members, where that does not follow from how far they are.
    fn own_state(_facts: &Facts<Self>) -> Option<&'static str> {
        None
    }

    /// What members have a group hold beside its facts.
    fn own_bytes(_own: &Self::State) -> usize {
        0
    }
}

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct RecordedGroup<K: Kind> {
    pub(crate) id: Arc<str>,
    pub(crate) facts: Facts<K>,
    pub(crate) watch: Watch,
    pub(crate) schedule: K::Schedule,
    pub(crate) own: K::State,
    /// `group.instance.id` to member id.
    instances: BTreeMap<Arc<str>, Arc<str>>,
    /// Epochs of members that are stable.
    settled: Tally<i32>,
    /// What the decision at hand has recorded.
    pub(crate) unwritten: Vec<Record>,
    /// The first change of members since [`RecordedGroup::report_rebalance`].
    cause: Option<Cause>,
    /// The group epoch at that call.
    reported_epoch: i32,
}

impl<K: Kind> RecordedGroup<K> {
    /// A group that the log does not have yet.
    pub(crate) fn found(id: Arc<str>) -> Self {
        RecordedGroup {
            id,
            ..Self::default()
        }
    }

    /// A group as its records have it, but for what its kind adds. Everybody's time starts now.
    pub(crate) fn of_facts(id: Arc<str>, facts: &Facts<K>, now: Now, session_timeout_ms: i32) -> Self {
        let mut group = Self::found(id);
        group.facts = facts.clone();
        group.reported_epoch = facts.group_epoch();
        for (id, member) in facts.members.iter() {
            group
                .instances
                .extend(member.instance().map(|it| (it.clone(), id.clone())));
            group.expect_within(id, now, session_timeout_ms);
        }
        for (id, holding) in facts.holdings.iter() {
            group.count_settled(holding, 1);
            // Also where the member's own record was lost to damage: the rest goes when its session ends.
            group.expect_within(id, now, session_timeout_ms);
            if holding.revoking != <K::Held as Default>::default() {
                group.oblige(id, now);
            }
        }
        group
    }

    /// Changes the group, and has that written.
    pub(crate) fn record(&mut self, fact: FactOf<K>) {
        match &fact {
            Fact::Member(id, member) => {
                if self.cause.is_none() {
                    self.cause = Some(self.cause_of(id, member.as_deref()));
                }
                if let Some(instance) = self.facts.members.get(id).and_then(|it| it.instance()) {
                    self.instances.remove(instance);
                }
                if let Some(instance) = member.as_ref().and_then(|it| it.instance()) {
                    self.instances.insert(instance.clone(), id.clone());
                }
            }
            Fact::Holding(id, holding) => {
                if let Some(before) = self.facts.holdings.get(id).cloned() {
                    self.count_settled(&before, -1);
                }
                if let Some(holding) = holding {
                    self.count_settled(holding, 1);
                }
            }
            _ => {}
        }
        K::change(self, fact.clone());
        self.unwritten.push(K::record(self.id.clone(), fact));
    }

    fn cause_of(&self, id: &Arc<str>, member: Option<&K::Member>) -> Cause {
        match member.map(Member::client) {
            None => Cause::Left(id.clone()),
            Some(_) if self.facts.members.contains_key(id) => Cause::Updated(id.clone()),
            Some((client_id, client_host)) => Cause::Joined {
                member: id.clone(),
                client_id: client_id.clone(),
                client_host: client_host.clone(),
            },
        }
    }

    /// Reports a rebalance if the group epoch has risen since the last call.
    pub(crate) fn report_rebalance<T>(&mut self, context: &mut Context<'_, T>) {
        let (epoch, cause) = (self.facts.group_epoch(), self.cause.take());
        if std::mem::replace(&mut self.reported_epoch, epoch) < epoch && self.members() > 0 {
            let cause = cause.unwrap_or(Cause::MetadataChanged);
            context.tell_why(&self.id, epoch, Happening::Rebalances, cause);
        }
    }

    /// Reports that the last member is gone, and why.
    pub(crate) fn report_empty<T>(&self, context: &mut Context<'_, T>) {
        let epoch = self.facts.group_epoch();
        match self.cause.clone() {
            Some(cause) => context.tell_why(&self.id, epoch, Happening::Empty, cause),
            None => context.tell(&self.id, epoch, Happening::Empty),
        }
    }

    fn count_settled(&mut self, holding: &Holding<K::Held>, change: isize) {
        if holding.state == MemberState::Stable {
            self.settled.add(&holding.epoch, change);
        }
    }

    /// The records that remove the group.
    pub(crate) fn tombstones(&self) -> Vec<Record> {
        let facts = self.facts.tombstones().into_iter();
        facts.map(|fact| K::record(self.id.clone(), fact)).collect()
    }

    pub(crate) fn members(&self) -> usize {
        self.facts.members.len()
    }

    /// What the members say and are assigned, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.facts.bytes + K::own_bytes(&self.own)
    }

    /// What it may still take.
    pub(crate) fn free_bytes<T>(&self, context: &Context<'_, T>) -> usize {
        let free = context.config.max_group_bytes.saturating_sub(self.bytes());
        free.min(context.free_bytes)
    }

    pub(crate) fn is_assigning(&self) -> bool {
        self.facts.group_epoch() > self.facts.assignment_epoch()
    }

    /// Whether everybody has the target of the group's epoch.
    pub(crate) fn is_stable(&self) -> bool {
        self.state() == "Stable"
    }

    /// The state's name, as Kafka spells it.
    pub(crate) fn state(&self) -> &'static str {
        match (self.members(), K::own_state(&self.facts)) {
            (0, _) => "Empty",
            (_, Some(state)) => state,
            _ if self.is_assigning() => "Assigning",
            (all, _) if self.settled.of(&self.facts.assignment_epoch()) == all => "Stable",
            _ => "Reconciling",
        }
    }

    /// Records targets, one for each member that the group had when it was as `of`. Some may have gone since, or be back under
    /// another id.
    pub(crate) fn set_targets<T>(
        &mut self,
        context: &mut Context<'_, T>,
        of: &Facts<K>,
        targets: Vec<K::Target>,
        epoch: i32,
    ) {
        for ((id, member), target) in of.members.iter().zip(targets) {
            let id = self.place_of(id, member.instance().map(|it| &**it));
            let is_known = self.facts.targets.get(&id).is_some_and(|it| **it == target);
            if !is_known && self.facts.members.contains_key(&id) {
                self.record(Fact::Target(id, Some(Arc::new(target))));
            }
        }
        self.set_target_epoch(epoch, context.now.wall_ms);
        self.report_rebalance(context);
        context.tell(&self.id, epoch, Happening::Assigned(of.members.len()));
    }

    pub(crate) fn set_target_epoch(&mut self, epoch: i32, timestamp_ms: i64) {
        self.record(Fact::TargetEpoch(Some(TargetEpoch { epoch, timestamp_ms })));
    }
}
