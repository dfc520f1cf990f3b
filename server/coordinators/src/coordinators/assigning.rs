//! The thread `group-assignor`: it assigns the groups for which that takes too long to hold their shard.
//!
//! Matching patterns may take minutes, so it goes in turns. Every group that is due gets one at once, which is enough for nearly
//! all; the others take further turns in between, and hold up only each other.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use coordinator::Planning;
use tokio::sync::mpsc::UnboundedReceiver;

use super::groups::Groups;

/// For how long the patterns of one group are matched before another has its turn.
const TURN: Duration = Duration::from_millis(20);
/// So many groups keep what they have matched between their turns; each may hold half of what a group may.
const BEGUN_MAX: usize = 4;

/// Groups for which one turn was not enough.
#[derive(Default)]
struct Slow {
    begun: VecDeque<(Arc<str>, Planning)>,
    /// These begin anew with each turn, until one is enough or one of those is done.
    waiting: VecDeque<Arc<str>>,
}

impl Groups {
    /// Runs until the node stops.
    pub(super) async fn plan_all(&self, mut due: UnboundedReceiver<Arc<str>>) {
        let mut slow = Slow::default();
        loop {
            let has_work = !slow.begun.is_empty() || !slow.waiting.is_empty();
            let group = tokio::select! {
                biased;
                () = self.stopped.notified() => return,
                Some(group) = due.recv() => Some(group),
                () = tokio::task::yield_now(), if has_work => None,
            };
            for group in group.into_iter().chain(slow.waiting.pop_front()) {
                self.begin_plan(group, &mut slow);
            }
            if let Some((group, planning)) = slow.begun.pop_front() {
                self.take_turn(group, planning, &mut slow);
            }
        }
    }

    fn begin_plan(&self, group: Arc<str>, slow: &mut Slow) {
        if let Ok(Some(planning)) = self.look(&group, |shard, _| shard.streams_planning(&group)) {
            let plan = planning.run();
            // A shard that has moved is planned for where it is now.
            let _ = self.decide(&group, |shard, now| shard.streams_planned(now, plan));
        }
        if let Ok(Some(planning)) = self.look(&group, |shard, _| shard.planning(&group)) {
            self.take_turn(group, planning, slow);
        }
    }

    fn take_turn(&self, group: Arc<str>, mut planning: Planning, slow: &mut Slow) {
        let began = Instant::now();
        while planning.match_some() {
            if began.elapsed() >= TURN {
                return match slow.begun.len() < BEGUN_MAX {
                    true => slow.begun.push_back((group, planning)),
                    false => slow.waiting.push_back(group),
                };
            }
        }
        let plan = planning.run();
        let _ = self.decide(&group, |shard, now| shard.planned(now, plan));
    }
}
