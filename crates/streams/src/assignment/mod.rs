//! Who runs which task in a classic group. Pure: nothing here speaks to a broker.
//!
//! Each task is first put where it can run soonest: with its owner, or where most of its state is. Then tasks move from
//! the fullest members to the emptiest. A move that would begin with a long restoration is put off, and the new place
//! warms up meanwhile. A task that moves has no owner for one round, in which the old one commits and lets go.

pub(crate) mod partitions;
pub(crate) mod protocol;

use std::collections::{BTreeMap, BTreeSet};

use crate::processor::TaskId;

pub(crate) type Tasks = BTreeSet<TaskId>;

/// What a thread has, or is to have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Share {
    pub(crate) active: Tasks,
    pub(crate) standby: Tasks,
    /// Standbys that are to become active here.
    pub(crate) warmup: Tasks,
}

impl Share {
    pub(crate) fn follows(&self, task: &TaskId) -> bool {
        self.standby.contains(task) || self.warmup.contains(task)
    }
}

/// A thread.
#[derive(Clone, Debug, Default)]
pub(crate) struct Member {
    /// The place of its process in [`Problem::lags`].
    pub(crate) process: usize,
    pub(crate) has: Share,
}

/// All that an assignment is made from.
#[derive(Clone, Debug, Default)]
pub(crate) struct Problem {
    /// Each with the records in its changelogs; `None` where it has no changelog.
    pub(crate) tasks: BTreeMap<TaskId, Option<u64>>,
    pub(crate) members: Vec<Member>,
    /// By process, how many records it lacks of the tasks of which it has something.
    pub(crate) lags: Vec<BTreeMap<TaskId, u64>>,
    pub(crate) standbys: usize,
    pub(crate) warmups_max: usize,
    pub(crate) acceptable_lag: u64,
}

/// What each member is to have, in the order of the members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Solution {
    pub(crate) shares: Vec<Share>,
    /// No task is between two owners.
    pub(crate) is_complete: bool,
}

/// One task on its way to a member.
struct Placing {
    task: TaskId,
    is_stateful: bool,
    owners: Vec<usize>,
    /// By member.
    lags: Vec<u64>,
    /// Where it can run soonest.
    soonest: usize,
    /// Where it is in a balanced assignment.
    target: usize,
}

/// How many tasks each member has: in all, and of each subtopology.
struct Loads {
    all: Vec<usize>,
    alike: Vec<Vec<usize>>,
}

impl Loads {
    fn add(&mut self, task: TaskId, member: usize, count: isize) {
        for load in [&mut self.all[member], &mut self.alike[task.subtopology][member]] {
            *load = load.saturating_add_signed(count);
        }
    }
}

impl Problem {
    pub(crate) fn solve(&self) -> Solution {
        let mut solution = Solution {
            shares: vec![Share::default(); self.members.len()],
            is_complete: true,
        };
        if self.members.is_empty() {
            return solution;
        }
        let (mut placings, mut loads) = self.place();
        while let Some((place, to)) = self.best_move(&placings, &loads) {
            let placing = &mut placings[place];
            loads.add(placing.task, std::mem::replace(&mut placing.target, to), -1);
            loads.add(placing.task, to, 1);
        }
        // Warm-ups that are under way go on.
        placings.sort_by_key(|it| !self.members[it.target].has.warmup.contains(&it.task));
        let mut warmups = 0;
        let mut taken: Vec<Vec<usize>> = Vec::new();
        for placing in &placings {
            let Placing { task, target, .. } = *placing;
            let is_put_off = self.needs_warmup(placing, target);
            let runner = if is_put_off { placing.soonest } else { target };
            let mut processes = vec![self.members[runner].process];
            if placing.owners.iter().all(|owner| *owner == runner) {
                solution.shares[runner].active.insert(task);
            } else {
                solution.is_complete = false;
                if placing.is_stateful {
                    solution.shares[runner].standby.insert(task);
                }
            }
            if is_put_off && warmups < self.warmups_max {
                warmups += 1;
                solution.shares[target].warmup.insert(task);
                processes.push(self.members[target].process);
            }
            taken.push(processes);
        }
        self.add_standbys(&placings, taken, &mut solution.shares);
        solution
    }

    /// Puts every task where it can run soonest.
    fn place(&self) -> (Vec<Placing>, Loads) {
        let members = 0..self.members.len();
        let subtopologies = self.tasks.keys().last().map_or(0, |task| task.subtopology + 1);
        let mut loads = Loads {
            all: vec![0; members.len()],
            alike: vec![vec![0; members.len()]; subtopologies],
        };
        let placing = |(&task, &records): (&TaskId, &Option<u64>)| {
            let lag = |member: &Member| {
                let known = self.lags[member.process].get(&task);
                records.map_or(0, |all| known.map_or(all, |lag| all.min(*lag)))
            };
            let owns = |member: &usize| self.members[*member].has.active.contains(&task);
            Placing {
                task,
                is_stateful: records.is_some(),
                owners: members.clone().filter(owns).collect(),
                lags: self.members.iter().map(lag).collect(),
                soonest: 0,
                target: 0,
            }
        };
        let mut placings: Vec<Placing> = self.tasks.iter().map(placing).collect();
        placings.sort_by_key(|it| (it.owners.is_empty(), !it.is_stateful));
        for it in &mut placings {
            let cost = |&member: &usize| {
                let (all, alike) = (loads.all[member], loads.alike[it.task.subtopology][member]);
                (
                    it.lags[member],
                    all,
                    alike,
                    !self.members[member].has.follows(&it.task),
                )
            };
            let best = it.owners.first().copied();
            it.soonest = best.or_else(|| members.clone().min_by_key(cost)).unwrap_or(0);
            it.target = it.soonest;
            loads.add(it.task, it.target, 1);
        }
        (placings, loads)
    }

    /// The cheapest move from one of the fullest members to one of the emptiest, while they differ by two.
    fn best_move(&self, placings: &[Placing], loads: &Loads) -> Option<(usize, usize)> {
        let (least, most) = (*loads.all.iter().min()?, *loads.all.iter().max()?);
        if most - least < 2 {
            return None;
        }
        let emptiest: Vec<usize> = (0..loads.all.len())
            .filter(|it| loads.all[*it] == least)
            .collect();
        let movable = (0..placings.len()).filter(|place| loads.all[placings[*place].target] == most);
        let moves = movable.flat_map(|place| emptiest.iter().map(move |to| (place, *to)));
        moves.min_by_key(|&(place, to)| {
            let it = &placings[place];
            let alike = &loads.alike[it.task.subtopology];
            let spreads = alike[it.target] >= alike[to] + 2;
            let more_lag = it.lags[to].saturating_sub(it.lags[it.soonest]);
            let is_expected = self.members[to].has.follows(&it.task);
            (
                !it.owners.is_empty(),
                !spreads,
                self.needs_warmup(it, to),
                !is_expected,
                more_lag,
            )
        })
    }

    fn needs_warmup(&self, placing: &Placing, member: usize) -> bool {
        placing.lags[member] > self.acceptable_lag.max(placing.lags[placing.soonest])
    }

    /// `taken` are, for each task, the processes that have it already.
    fn add_standbys(&self, placings: &[Placing], mut taken: Vec<Vec<usize>>, shares: &mut [Share]) {
        let copies = self.standbys.min(self.lags.len() - 1);
        let stateful = placings.iter().filter(|it| it.is_stateful).count();
        let quota = (stateful * copies).div_ceil(self.members.len());
        let mut lacking = vec![copies; placings.len()];
        // Those that stay come first, so that no new one takes their room.
        for is_staying in [true, false] {
            for (place, it) in placings.iter().enumerate().filter(|(_, it)| it.is_stateful) {
                while lacking[place] > 0 {
                    let may = |&member: &usize| {
                        let Member { process, has } = &self.members[member];
                        let stays = has.follows(&it.task) && shares[member].standby.len() < quota;
                        !taken[place].contains(process) && (stays || !is_staying)
                    };
                    let cost = |&member: &usize| {
                        let Share { active, standby, .. } = &shares[member];
                        (
                            standby.len() >= quota,
                            it.lags[member],
                            standby.len(),
                            active.len(),
                        )
                    };
                    let Some(member) = (0..shares.len()).filter(may).min_by_key(cost) else {
                        break;
                    };
                    shares[member].standby.insert(it.task);
                    taken[place].push(self.members[member].process);
                    lacking[place] -= 1;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
