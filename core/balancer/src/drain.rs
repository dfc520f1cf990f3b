//! Emptying brokers, with a reason for each replica that cannot leave; and moves that are taken back.

use std::cmp::Reverse;

use model::BrokerId;

use crate::facts::{Pace, Partition};
use crate::loads::Loads;
use crate::plan::{Aim, Plan};
use crate::step::{Action, Blocked, Obstacle, Purpose};

impl Loads<'_> {
    /// Takes back the moves that cannot end, or that nobody wants any more.
    pub(crate) fn withdraw(&self, aim: Aim, plan: &mut Plan) {
        for (at, part) in self.parts.iter().enumerate() {
            if part.facts.is_moving()
                && let Some((purpose, reason)) = self.why_withdrawn(part.facts, aim)
            {
                plan.steps.push(self.step(at, Action::Cancel, purpose, reason));
            }
        }
    }

    fn why_withdrawn(&self, partition: &Partition, aim: Aim) -> Option<(Purpose, String)> {
        // Once a new replica is all that is in sync, there is no way back that loses nothing.
        if partition.in_sync.iter().all(|id| partition.adding.contains(id)) {
            return None;
        }
        let drains = matches!(partition.removing[..], [from] if self.leaves(from));
        if let Some(to) = partition.adding.iter().find(|id| !self.is_up(**id)) {
            // Whoever began it: a drain waits for it, and its target is not expected back or was not asked for by name.
            let is_ours = partition.moved_for.is_some() || drains || self.leaves(*to);
            return is_ours.then(|| (Purpose::TargetDown, format!("target broker {to} is offline")));
        }
        if let Some(Obstacle::OutOfSync(lacking)) = self.hindrance(partition, None)
            && drains
            && partition.removing.iter().all(|id| self.is_up(*id))
            && self.leaves(lacking)
            && !self.is_up(lacking)
        {
            let reason = format!("the replica on offline broker {lacking} must be replaced first");
            return Some((Purpose::Unwanted, reason));
        }
        let reason = match partition.moved_for? {
            _ if partition.adding.iter().any(|id| self.leaves(*id)) => "the target broker is draining",
            Purpose::Drain if !drains => "the drain was cancelled",
            Purpose::Evenness if aim == Aim::Drain => "the balancer was stopped",
            _ => return None,
        };
        Some((Purpose::Unwanted, reason.to_owned()))
    }

    fn leaves(&self, id: BrokerId) -> bool {
        self.node(id).is_some_and(|at| self.nodes[at].leaves)
    }

    fn is_up(&self, id: BrokerId) -> bool {
        self.node(id).is_some_and(|at| self.nodes[at].is_up)
    }

    /// Finds a place for all that has to leave, the largest first, and makes steps of `most` of them. Yields how many
    /// replicas could leave.
    pub(crate) fn drain(&mut self, most: usize, plan: &mut Plan) -> usize {
        let staying = self.nodes_that(|node| !node.leaves);
        let racks = self.racks_of(staying.iter().copied());
        let has_to = |at: &usize| self.parts[*at].facts.replicas.iter().any(|id| self.leaves(*id));
        let mut parts: Vec<usize> = (0..self.parts.len()).filter(has_to).collect();
        // What has lost a replica is in more danger than the rest.
        parts.sort_by_key(|at| {
            let part = &self.parts[*at];
            (!part.facts.is_under_replicated(), Reverse(part.bytes))
        });
        let mut movable = 0;
        for part in parts {
            let facts = self.parts[part].facts;
            let obstacle = match self.way_out(part, &staying, racks) {
                Ok(None) => continue,
                Ok(Some((from, to))) => {
                    let is_narrower = self.spread_after(part, from, to) < self.spread(part);
                    let action = self.moved(part, from, to);
                    movable += 1;
                    if movable <= most {
                        let reason = self.why_drained(from, is_narrower);
                        plan.steps.push(self.step(part, action, Purpose::Drain, reason));
                    }
                    continue;
                }
                Err(obstacle) => obstacle,
            };
            let leaving = facts.replicas.iter().filter(|id| self.leaves(**id));
            // One that is on its way out is not kept by its own move.
            let held = leaving.filter(|id| obstacle != Obstacle::Reassigned || !facts.removing.contains(id));
            plan.blocked.extend(held.map(|broker| Blocked {
                partition: facts.name.clone(),
                broker: *broker,
                obstacle: obstacle.clone(),
            }));
        }
        movable
    }

    fn why_drained(&self, from: usize, is_narrower: bool) -> String {
        let racks = if is_narrower {
            ", and the remaining brokers span fewer racks than the partition does"
        } else {
            ""
        };
        format!("broker {} is draining{racks}", self.nodes[from].id)
    }

    /// From which node to which a replica goes; nothing where it is on its way.
    fn way_out(
        &self,
        at: usize,
        staying: &[usize],
        racks: usize,
    ) -> Result<Option<(usize, usize)>, Obstacle> {
        let part = &self.parts[at];
        if part.facts.leader.is_none() {
            return Err(Obstacle::Offline);
        }
        let leaving = part.holders.iter().copied().filter(|it| self.nodes[*it].leaves);
        // One that is down goes first: the other still counts.
        let from = leaving.min_by_key(|it| self.nodes[*it].is_up);
        if part.facts.is_moving() {
            return self.hindrance(part.facts, from).map_or(Ok(None), Err);
        }
        let Some(from) = from else { return Ok(None) };
        let others = || staying.iter().copied().filter(|it| !part.holders.contains(it));
        if others().next().is_none() {
            return Err(Obstacle::TooFewBrokers {
                replicas: part.holders.len(),
                brokers: staying.len(),
            });
        }
        let refusals = || {
            let nodes = others().map(|it| &self.nodes[it]);
            nodes
                .filter_map(|node| Some((node.id, node.refuses(part.bytes)?)))
                .collect()
        };
        let takers = others().filter(|it| self.nodes[*it].refuses(part.bytes).is_none());
        let best = takers.min_by_key(|to| {
            let is_slow = self.nodes[*to].pace == Pace::Slow;
            (
                Reverse(self.spread_after(at, from, *to)),
                is_slow,
                self.cost(at, *to),
            )
        });
        let to = best.ok_or_else(|| Obstacle::NoTaker(refusals()))?;
        // A rack that goes away as a whole cannot be kept.
        match self.spread_after(at, from, to) < self.spread(at).min(racks) {
            true => Err(Obstacle::Racks(refusals())),
            false => Ok(Some((from, to))),
        }
    }

    /// What keeps a running move from ending, or from doing all that a drain needs.
    fn hindrance(&self, partition: &Partition, stays_on: Option<usize>) -> Option<Obstacle> {
        if let Some(to) = partition.adding.iter().find(|id| !self.is_up(**id)) {
            return Some(Obstacle::TargetDown(*to));
        }
        let is_copied = partition.adding.iter().all(|id| partition.in_sync.contains(id));
        if let Some(lacking) = partition
            .target()
            .find(|id| is_copied && !partition.in_sync.contains(id))
        {
            return Some(Obstacle::OutOfSync(lacking));
        }
        let drains = partition.removing.iter().any(|id| self.leaves(*id));
        (stays_on.is_some() && partition.moved_for.is_none() && !drains).then_some(Obstacle::Reassigned)
    }
}
