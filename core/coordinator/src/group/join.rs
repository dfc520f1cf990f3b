//! JoinGroup: who gets in, and as whom.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::roster::{Member, held_bytes, overhead_bytes};
use super::{Group, Phase};
use crate::error::GroupError;
use crate::event::{Cause, Happening};
use crate::record::subscribed_topics;
use crate::request::{JoinGroup, JoinRefused, Joined, Newcomers, Rejoins};
use crate::step::{Completion, Context, Offer, Replaced};
use crate::time::Now;

impl JoinGroup {
    fn offer(&self) -> Offer {
        Offer {
            protocols: self.protocols.clone(),
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            session_timeout_ms: self.session_timeout_ms,
            client_id: Arc::clone(&self.client_id),
            client_host: Arc::clone(&self.client_host),
        }
    }
}

impl<T> Group<T> {
    /// Decides on a JoinGroup. The answer comes now, or when the rebalance is over.
    pub(crate) fn join(&mut self, context: &mut Context<'_, T>, request: JoinGroup, token: T) {
        if !self.has_room_for(context, &request) {
            self.dismiss(context, &request.member);
            context.refuse_join(Some(token), GroupError::GroupFull, "");
            self.complete_join_if_all_joined(context);
        } else if let Err(error) = self.judge_offer(context, &request) {
            if let Some(what) = Happening::of_refusal(error, context.free_bytes, context.config) {
                context.tell(&self.id, self.generation, what);
            }
            context.refuse_join(Some(token), error, &request.member);
            // Who finds no room does not come back: the others need not wait for its id to lapse.
            if error == GroupError::GroupFull && self.pending.remove(&request.member) {
                self.complete_join_if_all_joined(context);
            }
        } else if request.member.is_empty() {
            self.join_newcomer(context, request, token);
        } else {
            self.join_known(context, request, token);
        }
    }

    /// A full group takes no new members. While it gathers, those who already wait are the group: whoever comes last
    /// finds no place, also if it was a member before.
    fn has_room_for(&self, context: &Context<'_, T>, request: &JoinGroup) -> bool {
        let limit = context.config.max_members;
        // A static member has no member id after a restart.
        let instance = request.instance.as_ref().filter(|_| request.member.is_empty());
        let former = instance.and_then(|instance| self.roster.by_instance(instance));
        let member = former.unwrap_or(&request.member);
        match &self.phase {
            Phase::Empty => true,
            Phase::PreparingRebalance(_) => {
                self.roster.get(member).is_some_and(Member::is_joining) || self.roster.joining() < limit
            }
            Phase::CompletingRebalance(_) | Phase::Stable(_) => {
                self.roster.contains(member) || self.roster.len() < limit
            }
        }
    }

    /// A member must offer something everybody offers, and not more than the group may hold in memory.
    fn judge_offer(&self, context: &Context<'_, T>, request: &JoinGroup) -> Result<(), GroupError> {
        let fits = if matches!(self.phase, Phase::Empty) {
            !request.protocol_type.is_empty() && !request.protocols.is_empty()
        } else {
            self.protocol_type.as_ref() == Some(&request.protocol_type)
                && self.roster.all_offer_one_of(&request.protocols)
        };
        if !fits {
            return Err(GroupError::InconsistentProtocol);
        }
        let asks_for_an_id = request.member.is_empty() && request.instance.is_none();
        let too_many = asks_for_an_id && self.pending.len() >= context.config.max_members;
        let offered = held_bytes(
            &request.protocols,
            &request.client_id,
            request.instance.as_deref(),
        );
        let (replaced, replaced_overhead) = self.replaced_bytes(request);
        // Members that took all would leave a group that can never be assigned.
        let most = context.config.max_group_bytes;
        let crowds_out = offered > replaced
            && (self.roster.held_bytes() - replaced).saturating_add(offered) > most - most / 16;
        let id = if request.member.is_empty() {
            &request.new_member
        } else {
            &request.member
        };
        // Also of who only asks for an id, which takes less: it could not come back.
        let takes = offered.saturating_add(overhead_bytes(id, &request.protocols));
        let fills_node = takes.saturating_sub(replaced + replaced_overhead) > context.free_bytes;
        if too_many || crowds_out || fills_node || !self.may_hold(context, offered, replaced) {
            Err(GroupError::GroupFull)
        } else {
            Ok(())
        }
    }

    /// Whether the group may hold something in place of something else. Who asks for no more than it has is let in also
    /// when the node holds all it may.
    pub(super) fn may_hold(&self, context: &Context<'_, T>, bytes: usize, replaced: usize) -> bool {
        let total = (self.held_bytes() - replaced).saturating_add(bytes);
        total <= context.config.max_group_bytes && bytes.saturating_sub(replaced) <= context.free_bytes
    }

    /// What the member holds already that the request is from, and its overhead.
    fn replaced_bytes(&self, request: &JoinGroup) -> (usize, usize) {
        let former = match &request.instance {
            Some(instance) => self.roster.by_instance(instance),
            None => Some(&request.member),
        };
        let replaced = former.and_then(|id| Some((id, self.roster.get(id)?)));
        replaced.map_or((0, 0), |(id, member)| {
            (member.held_bytes(), overhead_bytes(id, &member.offer.protocols))
        })
    }

    fn join_newcomer(&mut self, context: &mut Context<'_, T>, request: JoinGroup, token: T) {
        let id = Arc::clone(&request.new_member);
        let present = request
            .instance
            .as_ref()
            .and_then(|instance| self.roster.by_instance(instance));
        match (&request.instance, present.map(Arc::clone), request.newcomers) {
            (Some(_), Some(present), _) => self.replace_static(context, request, present, token),
            (None, _, Newcomers::MustComeBack) => {
                let lapses = context.now.after(request.session_timeout_ms);
                self.pending.insert(&id, lapses);
                self.wake_by(lapses);
                context.refuse_join(Some(token), GroupError::MemberIdRequired, &id);
            }
            _ => self.admit(context, request, id, token),
        }
    }

    fn join_known(&mut self, context: &mut Context<'_, T>, request: JoinGroup, token: T) {
        let id = Arc::clone(&request.member);
        if request.instance.is_none() && self.pending.contains(&id) {
            return self.admit(context, request, id, token);
        }
        if let Err(error) = self.roster.identify(&id, request.instance.as_deref()) {
            return context.refuse_join(Some(token), error, &id);
        }
        let unchanged = self
            .roster
            .get(&id)
            .is_some_and(|member| member.offer.protocols == request.protocols);
        let must_rebalance = match &self.phase {
            // The answer got lost, or the member is a follower that only missed it: the generation stands.
            Phase::CompletingRebalance(_) => !unchanged,
            // A leader that joins again wants to assign anew, because something else than members changed.
            Phase::Stable(_) => !unchanged || self.is_leader(&id),
            Phase::PreparingRebalance(_) | Phase::Empty => true,
        };
        if must_rebalance {
            self.rejoin(context, &id, request.offer(), token);
        } else {
            context.answer_join(Some(token), self.joined(&id));
        }
    }

    /// A member that was not in the group before.
    fn admit(&mut self, context: &mut Context<'_, T>, request: JoinGroup, id: Arc<str>, token: T) {
        if let Phase::PreparingRebalance(gathering) = &mut self.phase
            && let Some(initial) = &mut gathering.initial
        {
            initial.somebody_arrived = true;
        }
        self.pending.remove(&id);
        if self.roster.is_empty() {
            self.protocol_type = Some(Arc::clone(&request.protocol_type));
        }
        let mut member = Member::new(request.instance.clone(), request.offer());
        let deadline = context.now.after(context.config.new_member_join_timeout_ms);
        member.newcomer = true;
        member.deadline = Some(deadline);
        self.roster.insert(Arc::clone(&id), member);
        self.roster.park_join(&id, token);
        self.wake_by(deadline);
        self.leader.get_or_insert_with(|| Arc::clone(&id));
        let cause = Cause::Joined {
            member: id,
            client_id: request.client_id,
            client_host: request.client_host,
        };
        self.rebalance_or_complete(context, cause);
    }

    /// A member joins again, with what it has to say now.
    fn rejoin(&mut self, context: &mut Context<'_, T>, id: &Arc<str>, offer: Offer, token: T) {
        self.roster.renew(id, offer);
        let superseded = self.roster.park_join(id, token);
        context.refuse_join(superseded, GroupError::RebalanceInProgress, id);
        self.rebalance_or_complete(context, Cause::Rejoined(Arc::clone(id)));
    }

    /// A static member came back without its id: it takes the place, and the assignment, of its former self, whose
    /// parked requests are fenced (rule 143). A consumer with other topics needs a new assignment (KAFKA-12759).
    fn replace_static(&mut self, context: &mut Context<'_, T>, request: JoinGroup, old: Arc<str>, token: T) {
        let new = Arc::clone(&request.new_member);
        let old_topics = self.topics_of(&old);
        let Some(removed) = self.roster.remove(&old) else {
            return;
        };
        context.refuse_join(removed.joining, GroupError::FencedInstance, &old);
        context.answer_sync(removed.syncing, Err(GroupError::FencedInstance));
        let replaced = Replaced {
            generation: self.generation,
            old_member: Arc::clone(&old),
            new_member: Arc::clone(&new),
            old_offer: removed.member.offer.clone(),
            old_leader: self.leader.clone(),
            rejoins: request.rejoins,
        };
        self.rename(removed.member, &old, &new, context.now);
        self.roster.renew(&new, request.offer());
        self.expect(&new, context.now);
        self.roster.park_join(&new, token);
        let has_same_topics = self.topics_of(&new) == old_topics;
        match &self.phase {
            Phase::Stable(_) if has_same_topics && self.roster.elect_protocol() == self.protocol => {
                let record = self.record(|_, member| member.assignment.clone());
                context.write(&self.id, vec![record], Completion::Replaced(Box::new(replaced)));
            }
            // The leader may be assigning to the old id at this moment: everybody joins again.
            Phase::CompletingRebalance(_) | Phase::Stable(_) => {
                self.prepare_rebalance(context, Cause::Restarted(new))
            }
            Phase::PreparingRebalance(_) | Phase::Empty => self.complete_join_if_all_joined(context),
        }
    }

    /// The topics that a member subscribes to; `None` where it is no consumer, or its subscription cannot be decoded.
    fn topics_of(&self, id: &str) -> Option<BTreeSet<Arc<str>>> {
        let protocol = self.protocol.as_ref().filter(|_| self.is_of_consumers())?;
        subscribed_topics(std::iter::once(self.roster.get(id)?.metadata(protocol)))
    }

    fn rename(&mut self, mut member: Member<T>, old: &str, new: &Arc<str>, now: Now) {
        member.newcomer = false;
        self.roster.insert(Arc::clone(new), member);
        self.expect(new, now);
        if self.is_leader(old) {
            self.leader = Some(Arc::clone(new));
        }
        if let Some(unsynced) = self.unsynced_mut() {
            unsynced.members.remove(old);
        }
    }

    /// The new id of a static member is in the log.
    pub(crate) fn static_member_written(&mut self, context: &mut Context<'_, T>, replaced: &Replaced) {
        if !self.is_stable_at(replaced.generation) {
            return; // It is parked in the rebalance that began meanwhile, and answered by that.
        }
        let id = &replaced.new_member;
        let mut joined = self.joined(id);
        match replaced.rejoins {
            Rejoins::MaySkipAssignment => joined.skip_assignment = self.is_leader(id),
            Rejoins::MustNotLead => {
                joined.leader = replaced.old_leader.clone().unwrap_or_default();
                joined.members.clear();
            }
        }
        let token = self.roster.take_join(id);
        context.answer_join(token, joined);
    }

    /// The new id of a static member did not get into the log: its former self is back.
    pub(crate) fn static_member_not_written(
        &mut self,
        context: &mut Context<'_, T>,
        replaced: Replaced,
        error: GroupError,
    ) {
        if !self.is_stable_at(replaced.generation) {
            return;
        }
        let Some(removed) = self.roster.remove(&replaced.new_member) else {
            return;
        };
        context.refuse_join(removed.joining, error, "");
        self.rename(
            removed.member,
            &replaced.new_member,
            &replaced.old_member,
            context.now,
        );
        self.roster.renew(&replaced.old_member, replaced.old_offer);
    }

    fn is_stable_at(&self, generation: i32) -> bool {
        matches!(self.phase, Phase::Stable(_)) && self.generation == generation
    }

    /// What a member of the present generation is told.
    pub(super) fn joined(&self, id: &Arc<str>) -> Joined {
        let members = match &self.protocol {
            Some(protocol) if self.is_leader(id) => self.roster.joined_members(protocol),
            _ => Vec::new(),
        };
        Joined {
            member: Arc::clone(id),
            generation: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol: self.protocol.clone(),
            leader: self.leader.clone().unwrap_or_default(),
            skip_assignment: false,
            members,
        }
    }
}

impl<T> Context<'_, T> {
    pub(super) fn answer_join(&mut self, token: Option<T>, joined: Joined) {
        self.answer(token, crate::Answer::Join(Ok(joined)));
    }

    pub(super) fn refuse_join(&mut self, token: Option<T>, error: GroupError, member: &str) {
        let refused = JoinRefused {
            error,
            member: Arc::from(member),
        };
        self.answer(token, crate::Answer::Join(Err(refused)));
    }
}
