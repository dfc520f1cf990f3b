//! The sticky assignor: members get as many tasks as each other, give or take one, and within that keep what they have. No
//! process gets a task twice.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::record::{Role, TaskId, Tasks};

/// A member, as far as assigning goes.
#[derive(Debug)]
pub(super) struct Candidate<'a> {
    pub(super) process: &'a str,
    /// Its last target.
    pub(super) before: Arc<Tasks>,
    /// How far it is in the tasks of which it has state.
    pub(super) offsets: Option<&'a BTreeMap<TaskId, i64>>,
}

/// A task, and who has it. Members are known by their places.
#[derive(Debug, Default)]
pub(super) struct Placement {
    pub(super) is_stateful: bool,
    pub(super) active: Option<usize>,
    pub(super) standbys: Vec<usize>,
    pub(super) warmup: Option<usize>,
    /// Who would like it, the best claim first.
    claims: Vec<(Claim, usize)>,
}

/// Why a task is better off with one member than with another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    /// It is on its way there.
    Warmup,
    Active,
    Standby,
    /// What it has left on disk; the further the better.
    State(std::cmp::Reverse<i64>),
}

/// So many tasks for each member, and one more for some.
#[derive(Debug)]
struct Quota {
    each: usize,
    spare: usize,
}

/// How much members and processes have.
#[derive(Debug)]
struct Loads {
    quota: Quota,
    /// A member's process, and its number of tasks.
    members: Vec<(usize, usize)>,
    /// A process's number of tasks, and its members by theirs.
    processes: Vec<(usize, BTreeSet<(usize, usize)>)>,
    /// Processes by the tasks that each of their members has on average.
    queue: BTreeSet<(usize, usize)>,
}

impl Loads {
    fn new(candidates: &[Candidate<'_>]) -> Loads {
        let mut places = BTreeMap::new();
        let (mut members, mut processes) = (Vec::new(), Vec::new());
        for (member, candidate) in candidates.iter().enumerate() {
            let process = *places.entry(candidate.process).or_insert_with(|| {
                processes.push((0, BTreeSet::new()));
                processes.len() - 1
            });
            processes[process].1.insert((0, member));
            members.push((process, 0));
        }
        Loads {
            quota: Quota { each: 0, spare: 0 },
            members,
            processes,
            queue: BTreeSet::new(),
        }
    }

    /// Makes room for so many tasks in all.
    fn share_out(&mut self, tasks: usize) {
        let each = tasks / self.members.len();
        let above = self.members.iter().filter(|(_, load)| *load > each).count();
        let spare = (tasks % self.members.len()).saturating_sub(above);
        self.quota = Quota { each, spare };
        self.queue = (0..self.processes.len()).map(|it| self.rank(it)).collect();
    }

    fn rank(&self, process: usize) -> (usize, usize) {
        let (load, members) = &self.processes[process];
        (load.saturating_mul(1 << 16) / members.len(), process)
    }

    fn has_room(&self, member: usize) -> bool {
        self.members[member].1 < self.quota.each + usize::from(self.quota.spare > 0)
    }

    fn give(&mut self, member: usize) -> usize {
        let (process, load) = self.members[member];
        if load == self.quota.each {
            self.quota.spare = self.quota.spare.saturating_sub(1);
        }
        self.queue.remove(&self.rank(process));
        self.members[member].1 += 1;
        let (sum, members) = &mut self.processes[process];
        *sum += 1;
        members.remove(&(load, member));
        members.insert((load + 1, member));
        self.queue.insert(self.rank(process));
        member
    }

    fn idlest_of(&self, process: usize) -> Option<usize> {
        self.processes[process].1.first().map(|(_, member)| *member)
    }

    /// The member with the least to do in the process with the least to do that still has room.
    fn idlest_with_room(&mut self) -> Option<usize> {
        loop {
            let member = self.idlest_of(self.queue.first()?.1)?;
            if self.has_room(member) {
                return Some(member);
            }
            self.queue.pop_first();
        }
    }

    fn lacks(&self, process: usize, task: &Placement) -> bool {
        let mut holders = task.active.iter().chain(&task.standbys);
        holders.all(|member| self.members[*member].0 != process)
    }
}

impl Placement {
    pub(super) fn stateful(is_stateful: bool) -> Placement {
        Placement {
            is_stateful,
            ..Placement::default()
        }
    }
}

/// Places every task, and up to so many standbys of each that has state.
pub(super) fn assign(tasks: &mut BTreeMap<TaskId, Placement>, candidates: &[Candidate<'_>], standbys: usize) {
    if candidates.is_empty() {
        return;
    }
    gather_claims(tasks, candidates);
    let mut loads = Loads::new(candidates);
    // Partition by partition, so that who has too much keeps some of each subtopology.
    let mut tasks: Vec<(&TaskId, &mut Placement)> = tasks.iter_mut().collect();
    tasks.sort_by_key(|((_, partition), _)| *partition);
    loads.share_out(tasks.len());
    for best in [
        Claim::Warmup,
        Claim::Active,
        Claim::State(std::cmp::Reverse(i64::MIN)),
    ] {
        for (_, task) in tasks.iter_mut().filter(|(_, task)| task.active.is_none()) {
            let mut claims = task.claims.iter().take_while(|(claim, _)| *claim <= best);
            let found = claims.find(|(_, member)| loads.has_room(*member));
            task.active = found.map(|(_, member)| loads.give(*member));
        }
    }
    // Subtopology by subtopology, so that each is spread over the processes.
    tasks.sort_by_key(|(id, _)| *id);
    for (_, task) in tasks.iter_mut().filter(|(_, task)| task.active.is_none()) {
        task.active = loads.idlest_with_room().map(|member| loads.give(member));
    }
    let (actives, standbys) = (tasks.len(), standbys.min(loads.processes.len() - 1));
    tasks.retain(|(_, task)| task.is_stateful);
    loads.share_out(actives + tasks.len() * standbys);
    for (_, task) in &mut tasks {
        keep_standbys(task, &mut loads, standbys);
    }
    for (_, task) in &mut tasks {
        add_standbys(task, &mut loads, standbys);
    }
}

fn gather_claims(tasks: &mut BTreeMap<TaskId, Placement>, candidates: &[Candidate<'_>]) {
    for (member, candidate) in candidates.iter().enumerate() {
        let had = candidate.before.iter().map(|(id, role)| match role {
            Role::Warmup => (id, Claim::Warmup),
            Role::Active => (id, Claim::Active),
            Role::Standby => (id, Claim::Standby),
        });
        let on_disk = candidate
            .offsets
            .into_iter()
            .flatten()
            .filter(|(_, offset)| **offset > 0);
        for (id, claim) in
            had.chain(on_disk.map(|(id, offset)| (id, Claim::State(std::cmp::Reverse(*offset)))))
        {
            if let Some(task) = tasks.get_mut(id) {
                task.claims.push((claim, member));
            }
        }
    }
    tasks.values_mut().for_each(|task| task.claims.sort());
}

fn keep_standbys(task: &mut Placement, loads: &mut Loads, standbys: usize) {
    for (_, member) in std::mem::take(&mut task.claims) {
        if task.standbys.len() < standbys
            && loads.has_room(member)
            && loads.lacks(loads.members[member].0, task)
        {
            task.standbys.push(loads.give(member));
        }
    }
}

/// A copy counts for more than balance: it goes to a process that lacks the task, whether that has room or not.
fn add_standbys(task: &mut Placement, loads: &mut Loads, standbys: usize) {
    for _ in task.standbys.len()..standbys {
        let process = loads
            .queue
            .iter()
            .find(|(_, process)| loads.lacks(*process, task));
        let member = process.and_then(|(_, process)| loads.idlest_of(*process));
        task.standbys.extend(member.map(|member| loads.give(member)));
    }
}

/// What each of so many members is to have.
pub(super) fn targets(tasks: BTreeMap<TaskId, Placement>, members: usize) -> Vec<Tasks> {
    let mut targets = vec![Tasks::new(); members];
    for (id, task) in tasks {
        let standbys = task.standbys.into_iter().map(|member| (member, Role::Standby));
        let holders = standbys
            .chain(task.active.map(|member| (member, Role::Active)))
            .chain(task.warmup.map(|member| (member, Role::Warmup)));
        for (member, role) in holders {
            targets[member].insert(id.clone(), role);
        }
    }
    targets
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn run(processes: &[String], before: &[Tasks], count: i32, standbys: usize) -> Vec<Tasks> {
        let candidates = processes.iter().enumerate().map(|(place, process)| Candidate {
            process,
            before: Arc::new(before.get(place).cloned().unwrap_or_default()),
            offsets: None,
        });
        let task = |it: i32| {
            (
                (Arc::from((it % 2).to_string()), it / 2),
                Placement::stateful(it % 2 == 1),
            )
        };
        let mut tasks = (0..count).map(task).collect();
        assign(&mut tasks, &candidates.collect::<Vec<_>>(), standbys);
        targets(tasks, processes.len())
    }

    fn active(tasks: &Tasks) -> BTreeSet<&TaskId> {
        let active = tasks.iter().filter(|(_, role)| **role == Role::Active);
        active.map(|(id, _)| id).collect()
    }

    proptest! {
        #[test]
        fn tasks_are_shared_evenly_and_no_process_has_one_twice(
            processes in prop::collection::vec("[a-d]", 2..9), count in 0..40, standbys in 0..3_usize,
        ) {
            let before = run(&processes[..processes.len() - 1], &[], count, standbys);
            let after = run(&processes, &before, count, standbys);
            let sizes: Vec<usize> = after.iter().map(|it| active(it).len()).collect();
            prop_assert!(sizes.iter().max().unwrap() - sizes.iter().min().unwrap() <= 1);
            prop_assert_eq!(after.iter().flat_map(active).collect::<BTreeSet<_>>().len(), count as usize);
            let copies = standbys.min(BTreeSet::from_iter(&processes).len() - 1);
            let placed = processes.iter().zip(&after).flat_map(|(process, it)| it.keys().map(move |id| (process, id)));
            prop_assert_eq!(placed.collect::<BTreeSet<_>>().len(), count as usize + count as usize / 2 * copies);
            // Only the newcomer gets active tasks that it did not have.
            for (before, after) in before.iter().zip(&after) {
                prop_assert!(active(after).is_subset(&active(before)));
            }
        }
    }

    #[test]
    fn the_tasks_of_a_member_that_is_gone_go_to_their_standbys() {
        let processes = ["a", "b", "c", "d"].map(String::from);
        let of = |role, partition| ((Arc::from("1"), partition), role);
        let before = [
            Tasks::new(),
            Tasks::new(),
            [of(Role::Standby, 1)].into(),
            [of(Role::Standby, 0)].into(),
        ];
        let after = run(&processes, &before, 4, 0);
        assert_eq!(
            after[2..],
            [[of(Role::Active, 1)].into(), [of(Role::Active, 0)].into()]
        );
    }
}
