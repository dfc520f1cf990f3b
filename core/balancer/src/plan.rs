//! What comes first. Moves that cannot end are taken back, drained brokers emptied, slow ones relieved. Only then, and only
//! in a cluster that is well, come racks, replicas and bytes; when no replica moves any more, leaders and directories.

use crate::facts::{Facts, Pace, Partition};
use crate::loads::Loads;
use crate::settings::Settings;
use crate::step::{Blocked, Purpose, Step, Wait};

/// So many plans are made for a forecast at most. Each moves one replica of every partition that needs it.
const ROUNDS_MAX: usize = 64;

/// How much is wanted; each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aim {
    /// Brokers that are drained become empty. The balancer is stopped otherwise.
    Drain,
    /// Slow brokers give their leaderships away, and get them back.
    Upkeep,
    /// The cluster becomes even.
    Evenness,
}

/// How much may be under way at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Replicas that are copied, those included that the balancer is copying already.
    pub moves: usize,
    /// Leaders that change.
    pub leaders: usize,
}

impl Bounds {
    /// All that can be done at once.
    pub const NONE: Bounds = Bounds {
        moves: usize::MAX,
        leaders: usize::MAX,
    };
}

/// What to do next.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The steps. Of [`plan`]: one for a partition at most, to be begun in any order.
    pub steps: Vec<Step>,
    /// All replicas that have to leave their broker and cannot.
    pub blocked: Vec<Blocked>,
    /// Why the cluster cannot be evened out now, whether that is the aim or not.
    pub wait: Option<Wait>,
}

/// The next steps.
pub fn plan(facts: &Facts, settings: &Settings, aim: Aim, bounds: Bounds) -> Plan {
    let mut loads = Loads::of(facts, settings);
    let mut plan = Plan {
        wait: wait(facts),
        ..Plan::default()
    };
    let own = || {
        facts
            .partitions
            .iter()
            .filter(|it| it.is_moving() && it.moved_for.is_some())
    };
    let free = bounds.moves.saturating_sub(own().count());
    loads.withdraw(aim, &mut plan);
    let to_drain = loads.drain(free, &mut plan);
    if aim == Aim::Drain {
        return plan;
    }
    let (mut moves, mut leaders) = (Vec::new(), Vec::new());
    loads.relieve(bounds.leaders, &mut leaders);
    let drains = to_drain > 0 || own().any(|it| it.moved_for == Some(Purpose::Drain));
    let evens = aim == Aim::Evenness && plan.wait.is_none() && !drains;
    if evens {
        loads.spread_over_racks(free, &mut moves);
        loads.even_replicas(free, &mut moves);
    }
    // Leaderships and bytes travel with replicas: what is evened out before those rest would be so twice.
    if evens && moves.is_empty() && own().next().is_none() {
        loads.even_leaders(Aim::Evenness, bounds.leaders, &mut leaders);
        if leaders.is_empty() {
            loads.elect_preferred(bounds.leaders, &mut leaders);
        }
        let dirs = facts.brokers.iter().flat_map(|broker| broker.dirs.iter());
        let shifting = dirs.map(|dir| dir.arriving.len()).sum();
        loads.even_disks(free.saturating_sub(shifting), &mut moves);
    } else if facts.brokers.iter().any(|broker| broker.pace == Pace::Recovered) {
        loads.even_leaders(Aim::Upkeep, bounds.leaders, &mut leaders);
    }
    plan.steps.extend(leaders.into_iter().chain(moves));
    plan
}

/// All steps from here to the aim, in their order, if running moves end and nothing else changes; and what is blocked or
/// waited for after them.
pub fn forecast(facts: &Facts, settings: &Settings, aim: Aim) -> Plan {
    let mut facts = facts.clone();
    facts.finish_moves();
    let mut whole = Plan::default();
    for _ in 0..ROUNDS_MAX {
        let Plan { steps, blocked, wait } = plan(&facts, settings, aim, Bounds::NONE);
        (whole.blocked, whole.wait) = (blocked, wait);
        if steps.is_empty() {
            break;
        }
        facts.apply(&steps);
        whole.steps.extend(steps);
    }
    whole
}

fn wait(facts: &Facts) -> Option<Wait> {
    let staying = || facts.brokers.iter().filter(|broker| !broker.is_draining);
    let such = |is_so: fn(&Partition) -> bool| {
        let mut all = facts.partitions.iter().filter(|partition| is_so(partition));
        let first = all.next()?;
        Some((1 + all.count(), first.name.clone()))
    };
    if let Some(broker) = staying().find(|broker| !broker.is_up) {
        return Some(Wait::Down(broker.id));
    }
    if let Some(broker) = staying().find(|broker| broker.dirs.is_empty()) {
        return Some(Wait::Silent(broker.id));
    }
    if let Some((count, first)) = such(Partition::is_under_replicated) {
        return Some(Wait::UnderReplicated(count, first));
    }
    let (count, first) = such(|partition| partition.is_moving() && partition.moved_for.is_none())?;
    Some(Wait::Reassignments(count, first))
}
