//! Which voter comes or goes next. Asks nobody.
//!
//! One comes before one goes, and the leader goes last: there is one election. But a node of Apache Kafka that does not vote
//! finds a new leader only by asking the controllers in its own file. Where those are all old ones, the leader goes last but
//! one: the old voter that is left learns who leads, and tells the others.

use super::files::{BOOTSTRAP_SERVERS, VOTERS};
use super::state::{Kind, Node, State, Way};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Add(i32),
    Remove(i32),
}

/// The nodes of Apache Kafka that are left, and whose files name none of the new controllers.
pub(super) fn unguided(state: &State, way: &Way) -> Vec<i32> {
    let new: Vec<&str> = state
        .of_kind(way.to)
        .filter_map(Node::controller_address)
        .collect();
    let names_one = |node: &Node| {
        let mut named = node.list(BOOTSTRAP_SERVERS);
        if named.is_empty() {
            named = node.list(VOTERS);
        }
        named
            .iter()
            .any(|it| new.contains(&it.rsplit('@').next().unwrap_or(it)))
    };
    let old = state.of_kind(Kind::Kafka).filter(|_| way.to == Kind::Gracchus);
    old.filter(|node| node.is_running && !names_one(node))
        .map(|node| node.id)
        .collect()
}

/// The controllers of a kind that run.
pub(super) fn controllers(state: &State, kind: Kind) -> impl Iterator<Item = i32> {
    let running = state
        .of_kind(kind)
        .filter(|it| it.is_running && it.controller.is_some());
    running.map(|node| node.id)
}

/// The voters that are to go.
pub(super) fn old_voters(state: &State, way: &Way) -> Vec<i32> {
    let voters = state.quorum.voters.iter().map(|voter| voter.id);
    voters.filter(|id| !state.is(*id, way.to)).collect()
}

/// `None` when all is done.
pub(super) fn next(state: &State, way: &Way) -> Option<Change> {
    let (old, leader) = (old_voters(state, way), state.quorum.leader);
    let coming: Vec<i32> = controllers(state, way.to)
        .filter(|id| !state.votes(*id))
        .collect();
    let needs_guide = !unguided(state, way).is_empty();
    let kept_to_the_end = if needs_guide { 2 } else { 1 };
    if let Some(first) = coming.first()
        && old.len() <= coming.len().max(kept_to_the_end)
    {
        return Some(Change::Add(*first));
    }
    // Those that do not run go first: the others are the majority.
    let is_heard = |id: i32| state.following(id).is_some();
    let first = *old.iter().min_by_key(|id| (is_heard(**id), **id == leader))?;
    if needs_guide && old.contains(&leader) && is_heard(first) {
        let mut spare = controllers(state, way.to.other()).filter(|id| !state.votes(*id) && is_heard(*id));
        match (old.len(), spare.next()) {
            (2, _) => return Some(Change::Remove(leader)),
            // The one that was to tell the others has won the election itself.
            (1, Some(guide)) => return Some(Change::Add(guide)),
            _ => {}
        }
    }
    Some(Change::Remove(first))
}
