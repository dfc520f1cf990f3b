//! Who is in a group. The counts that joins are judged by (who supports what, who waits, how many bytes) are kept here,
//! so that a join costs no walk over all members.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::error::GroupError;
use crate::record::Protocol;
use crate::recorded::judge_instance;
use crate::request::JoinedMember;
use crate::step::Offer;
use crate::tally::Tally;

/// A member. What the log does not keep (deadlines, parked answers, the protocols that were not chosen) starts anew
/// when the group is loaded.
#[derive(Debug)]
pub(crate) struct Member<T> {
    /// Its `group.instance.id`: set for a static member.
    pub(crate) instance: Option<Arc<str>>,
    /// Changed by [`Roster::renew`] alone, which counts it.
    pub(crate) offer: Offer,
    pub(crate) assignment: Bytes,
    /// When the member counts as gone, by the steady clock; `None` while it need not be heard of.
    pub(crate) deadline: Option<i64>,
    /// Whether it has not heard back since it joined: it cannot send heartbeats yet, so its join times out instead.
    pub(crate) newcomer: bool,
    /// Its parked SyncGroup.
    pub(crate) syncing: Option<T>,
    /// Its parked JoinGroup.
    joining: Option<T>,
}

impl<T> Member<T> {
    pub(crate) fn new(instance: Option<Arc<str>>, offer: Offer) -> Member<T> {
        Member {
            instance,
            offer,
            assignment: Bytes::new(),
            deadline: None,
            newcomer: false,
            syncing: None,
            joining: None,
        }
    }

    /// Whether its JoinGroup is parked.
    pub(crate) fn is_joining(&self) -> bool {
        self.joining.is_some()
    }

    /// Whether silence is no fault of its own: its request is parked here.
    pub(crate) fn is_excused(&self) -> bool {
        !self.newcomer && (self.joining.is_some() || self.syncing.is_some())
    }

    /// The bytes it holds, but for its assignment.
    pub(crate) fn held_bytes(&self) -> usize {
        held_bytes(
            &self.offer.protocols,
            &self.offer.client_id,
            self.instance.as_deref(),
        )
    }

    /// What it said for a protocol; empty for one it does not offer.
    pub(crate) fn metadata(&self, protocol: &str) -> Bytes {
        let mut offered = self.offer.protocols.iter();
        let found = offered.find(|it| &*it.name == protocol);
        found.map(|it| it.metadata.clone()).unwrap_or_default()
    }
}

/// The members of a group.
#[derive(Debug)]
pub(crate) struct Roster<T> {
    members: BTreeMap<Arc<str>, Member<T>>,
    /// `group.instance.id` to member id.
    instances: BTreeMap<Arc<str>, Arc<str>>,
    /// Protocol to the number of members that offer it.
    supported: Tally<Arc<str>>,
    held_bytes: usize,
    overhead_bytes: usize,
    joining: usize,
}

/// The bytes that a member holds in memory, but for its assignment and what every member takes.
pub(crate) fn held_bytes(protocols: &[Protocol], client_id: &str, instance: Option<&str>) -> usize {
    let names = client_id.len().saturating_add(instance.map_or(0, str::len));
    protocols.iter().fold(names, |sum, protocol| {
        sum.saturating_add(protocol.name.len())
            .saturating_add(protocol.metadata.len())
    })
}

/// About what a member takes beside that: its id, and the places that it and its protocols have in maps.
pub(crate) fn overhead_bytes(id: &str, protocols: &[Protocol]) -> usize {
    512 + id.len() + 128 * protocols.len()
}

impl<T> Roster<T> {
    pub(crate) fn new() -> Roster<T> {
        Roster {
            members: BTreeMap::new(),
            instances: BTreeMap::new(),
            supported: Tally::default(),
            held_bytes: 0,
            overhead_bytes: 0,
            joining: 0,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.members.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(crate) fn contains(&self, member: &str) -> bool {
        self.members.contains_key(member)
    }

    pub(crate) fn get(&self, member: &str) -> Option<&Member<T>> {
        self.members.get(member)
    }

    pub(crate) fn get_mut(&mut self, member: &str) -> Option<&mut Member<T>> {
        self.members.get_mut(member)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Member<T>)> {
        self.members.iter()
    }

    /// The ids of those members of whom something is true.
    pub(crate) fn ids(&self, mut which: impl FnMut(&Member<T>) -> bool) -> Vec<Arc<str>> {
        let chosen = self.members.iter().filter(|(_, member)| which(member));
        chosen.map(|(id, _)| Arc::clone(id)).collect()
    }

    /// How many JoinGroups are parked.
    pub(crate) fn joining(&self) -> usize {
        self.joining
    }

    /// The bytes all members hold, but for their assignments.
    pub(crate) fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// What they take beside that.
    pub(crate) fn overhead_bytes(&self) -> usize {
        self.overhead_bytes
    }

    /// The member that goes by a `group.instance.id`.
    pub(crate) fn by_instance(&self, instance: &str) -> Option<&Arc<str>> {
        self.instances.get(instance)
    }

    /// Whether every member offers one of these. True of an empty group.
    pub(crate) fn all_offer_one_of(&self, protocols: &[Protocol]) -> bool {
        protocols.iter().any(|it| self.all_offer(it))
    }

    /// Who a request claims to be from, checked.
    pub(crate) fn identify(&self, member: &str, instance: Option<&str>) -> Result<(), GroupError> {
        judge_instance(&self.instances, member, instance)?;
        self.contains(member)
            .then_some(())
            .ok_or(GroupError::UnknownMember)
    }

    pub(crate) fn insert(&mut self, id: Arc<str>, member: Member<T>) {
        self.remove(&id);
        if let Some(instance) = &member.instance {
            self.instances.insert(Arc::clone(instance), Arc::clone(&id));
        }
        self.count(&id, &member, 1);
        self.joining += usize::from(member.is_joining());
        self.members.insert(id, member);
    }

    /// Takes a member out, with what of it is parked.
    pub(crate) fn remove(&mut self, id: &str) -> Option<RemovedMember<T>> {
        let mut member = self.members.remove(id)?;
        if let Some(instance) = &member.instance {
            self.instances.remove(instance);
        }
        self.count(id, &member, -1);
        let joining = member.joining.take();
        self.joining -= usize::from(joining.is_some());
        Some(RemovedMember {
            joining,
            syncing: member.syncing.take(),
            member,
        })
    }

    /// A member offers something else from now on.
    pub(crate) fn renew(&mut self, id: &str, offer: Offer) {
        let Some(mut member) = self.members.remove(id) else {
            return;
        };
        self.count(id, &member, -1);
        member.offer = offer;
        self.count(id, &member, 1);
        self.members.insert(Arc::from(id), member);
    }

    /// Parks a JoinGroup. The one that was parked before comes back.
    pub(crate) fn park_join(&mut self, id: &str, token: T) -> Option<T> {
        let member = self.members.get_mut(id)?;
        let before = member.joining.replace(token);
        self.joining += usize::from(before.is_none());
        before
    }

    /// Takes the parked JoinGroup of a member.
    pub(crate) fn take_join(&mut self, id: &str) -> Option<T> {
        let token = self.members.get_mut(id)?.joining.take();
        self.joining -= usize::from(token.is_some());
        token
    }

    /// What the leader is told of everybody.
    pub(crate) fn joined_members(&self, protocol: &str) -> Vec<JoinedMember> {
        self.members
            .iter()
            .map(|(id, member)| JoinedMember {
                member: Arc::clone(id),
                instance: member.instance.clone(),
                metadata: member.metadata(protocol),
            })
            .collect()
    }

    /// The longest rebalance time-out of any member.
    pub(crate) fn rebalance_timeout_ms(&self) -> i32 {
        self.members
            .values()
            .map(|member| member.offer.rebalance_timeout_ms)
            .max()
            .unwrap_or(0)
            .max(0)
    }

    /// The protocol most members like best, of those that all members offer. A tie goes to the name that sorts first.
    pub(crate) fn elect_protocol(&self) -> Option<Arc<str>> {
        let mut votes: BTreeMap<&Arc<str>, usize> = BTreeMap::new();
        for member in self.members.values() {
            if let Some(favourite) = member.offer.protocols.iter().find(|it| self.all_offer(it)) {
                *votes.entry(&favourite.name).or_default() += 1;
            }
        }
        let best = votes.into_iter().rev().max_by_key(|(_, count)| *count);
        best.map(|(name, _)| Arc::clone(name))
    }

    fn all_offer(&self, protocol: &Protocol) -> bool {
        self.supported.of(&protocol.name) == self.members.len()
    }

    /// Counts a member in or out.
    fn count(&mut self, id: &str, member: &Member<T>, change: isize) {
        for protocol in &member.offer.protocols {
            self.supported.add(&protocol.name, change);
        }
        self.held_bytes = self
            .held_bytes
            .saturating_add_signed(change * member.held_bytes().cast_signed());
        let overhead = overhead_bytes(id, &member.offer.protocols).cast_signed();
        self.overhead_bytes = self.overhead_bytes.saturating_add_signed(change * overhead);
    }
}

/// A member that was taken out, and its parked requests, which must be answered.
#[must_use = "parked requests of a removed member must be answered"]
pub(crate) struct RemovedMember<T> {
    pub(crate) member: Member<T>,
    pub(crate) joining: Option<T>,
    pub(crate) syncing: Option<T>,
}
