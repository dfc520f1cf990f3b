//! When the members of a group whose coordinator assigns are out, by the steady clock.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::config::GroupConfig;
use crate::event::Cause;
use crate::time::Now;

/// All members are looked at in a tick: those whose time ends within this go together.
pub(crate) const TICK_MS: i32 = 100;

/// About what the tombstones of members that go together may take: half of the smallest segment.
const PORTION_BYTES: usize = 512 << 10;

/// When a member is out.
#[derive(Debug, Default)]
struct Deadlines {
    /// Unless it is heard of.
    session: i64,
    /// Unless it has done what it was told: given something up, or in the classic protocol joined or synced.
    duty: Option<i64>,
}

/// The deadlines of a group.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    members: BTreeMap<Arc<str>, Deadlines>,
    /// When the group must be looked at, at the latest.
    pub(crate) wake: Option<i64>,
}

impl Watch {
    pub(crate) fn wake_by(&mut self, at: i64) {
        self.wake = Some(self.wake.map_or(at, |wake| wake.min(at)));
    }

    /// A member was heard of, and may be silent until then.
    pub(crate) fn expect(&mut self, id: &Arc<str>, until: i64) {
        self.members.entry(id.clone()).or_default().session = until;
        self.wake_by(until);
    }

    /// A member has until then to do what it is told, unless it was told before.
    pub(crate) fn oblige(&mut self, id: &str, until: i64) {
        if let Some(deadlines) = self.members.get_mut(id) {
            let at = *deadlines.duty.get_or_insert(until);
            self.wake_by(at);
        }
    }

    pub(crate) fn discharge(&mut self, id: &str) {
        if let Some(deadlines) = self.members.get_mut(id) {
            deadlines.duty = None;
        }
    }

    pub(crate) fn forget(&mut self, id: &str) {
        self.members.remove(id);
    }

    /// Who was silent gets no more time because the group was rebuilt.
    pub(crate) fn succeed(&mut self, failed: &Watch) {
        for (id, deadlines) in &mut self.members {
            deadlines.session = failed.members.get(id).map_or(deadlines.session, |it| it.session);
        }
    }

    /// Those whose time is up, as many as one batch can tell of. Sets when to look again: at once where more are due.
    pub(crate) fn expire(&mut self, now: Now) -> Vec<(Arc<str>, Cause)> {
        let first = |it: &Deadlines| it.duty.map_or(it.session, |duty| duty.min(it.session));
        let is_due = |_: &Arc<str>, it: &mut Deadlines| first(it) <= now.steady_ms;
        let (mut expired, mut bytes) = (Vec::new(), 0);
        for (id, deadlines) in self.members.extract_if(.., is_due) {
            // Three tombstones, each with the ids of group and member.
            bytes += 3 * (GroupConfig::MAX_GROUP_ID_BYTES + id.len());
            let cause = match deadlines.session <= now.steady_ms {
                true => Cause::SessionTimeout,
                false => Cause::RebalanceTimeout,
            };
            expired.push((id, cause));
            if bytes >= PORTION_BYTES {
                break;
            }
        }
        let next = self.members.values().map(first).min();
        self.wake = next.map(|at| match at <= now.steady_ms {
            true => now.steady_ms,
            false => at.max(now.after(TICK_MS)),
        });
        expired
    }
}
