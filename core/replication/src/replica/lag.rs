//! Who is late: a follower lacks a record that has been in the leader's log for longer than `replica.lag.time.max.ms`.
//!
//! An append notes no time. While a follower lacks something the host looks now and then, and each look marks where the log
//! ended at that moment: who has not reached a mark of so long ago is late. An idle partition has no marks, so that the
//! first append after a long silence makes nobody late.

use std::collections::VecDeque;

use model::Offset;

use super::super::waits::Woken;
use super::leading::Leading;
use super::{Replica, Role};

/// So many looks in the time that a follower may be behind.
const LOOKS: i64 = 4;
/// A look that comes so much later than it was due means that the whole process stood still, the followers' words unread.
const PAUSE_MS: i64 = 2_000;

/// Where the log ended at the last looks, by the steady clock, oldest first.
#[derive(Debug, Default)]
pub(super) struct LagMarks {
    marks: VecDeque<(i64, Offset)>,
}

impl LagMarks {
    /// The end that every follower should have reached by now, once there is one.
    fn due(&self, now_ms: i64, lag_max_ms: i64) -> Option<Offset> {
        let old = |(at_ms, _): &&(i64, Offset)| now_ms.saturating_sub(*at_ms) >= lag_max_ms;
        self.marks.iter().take_while(old).last().map(|(_, end)| *end)
    }

    /// Notes the end of now; of the marks that are due only the newest is needed.
    fn mark(&mut self, now_ms: i64, end: Offset, lag_max_ms: i64) {
        let is_due = |mark: &(i64, Offset)| now_ms.saturating_sub(mark.0) >= lag_max_ms;
        while self.marks.get(1).is_some_and(is_due) {
            self.marks.pop_front();
        }
        self.marks.push_back((now_ms, end));
    }

    fn has_slept(&self, now_ms: i64, interval_ms: i64) -> bool {
        let expected = interval_ms
            .saturating_mul(2)
            .max(interval_ms.saturating_add(PAUSE_MS));
        let last = self.marks.back();
        last.is_some_and(|(at_ms, _)| now_ms.saturating_sub(*at_ms) > expected)
    }
}

/// How long after a look at the followers the next one comes.
pub fn lag_look_interval_ms(lag_max_ms: i64) -> i64 {
    (lag_max_ms.saturating_add(LOOKS - 1) / LOOKS).max(1)
}

impl Leading {
    /// Whether somebody who is waited for lacks something.
    pub(super) fn is_behind(&self, log_end_offset: Offset) -> bool {
        let lacks =
            |it: &super::leading::Follower| it.end() < log_end_offset && (it.is_needed() || it.is_joining);
        self.followers.iter().any(lacks)
    }
}

impl<P, F: Clone> Replica<P, F> {
    /// Whether the host has to look for late followers: there are some, and somebody lacks something.
    pub fn has_followers_behind(&self) -> bool {
        let leading = self.as_leader();
        leading.is_some_and(|it| it.is_behind(self.log.log_end_offset()))
    }

    /// Looks who is late, by the steady clock (rule 46). Called every [`lag_look_interval_ms`] as long as this yields `true`:
    /// somebody still lacks something. Whether the in-sync set should change, [`Replica::wants_in_sync_change`] says then.
    pub fn look_for_late_followers(
        &mut self,
        steady_ms: i64,
        lag_max_ms: i64,
        woken: &mut Vec<Woken<P, F>>,
    ) -> bool {
        let end = self.log.log_end_offset();
        let Role::Leader(leading) = &mut self.role else {
            return false;
        };
        if !leading.is_behind(end) {
            leading.lag = LagMarks::default();
            return false;
        }
        if leading.lag.has_slept(steady_ms, lag_look_interval_ms(lag_max_ms)) {
            // It was the leader that was away: a full lag has to pass before anybody is thrown out.
            leading.lag = LagMarks::default();
        }
        if let Some(due) = leading.lag.due(steady_ms, lag_max_ms) {
            for follower in leading
                .followers
                .iter_mut()
                .filter(|follower| follower.end() < due)
            {
                follower.late_below = Some(due);
                follower.is_joining = false;
                follower.caught_up_fetches = 0;
            }
        }
        leading.lag.mark(steady_ms, end, lag_max_ms);
        // Who was about to join, and is late, is waited for no longer.
        self.advance(woken);
        true
    }
}
