//! Which streams groups have their internal topics made just now, and for which that has just failed. Every heartbeat of such
//! a group finds the topics missing; the controller is asked for one of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// An attempt whose end is not told, because its connection has gone, counts as under way for so long. None takes longer.
const UNDER_WAY_MS: i64 = 15_000;

/// How the making of a group's topics stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Attempt {
    UnderWay,
    Made,
    /// Why, as far as that is known.
    Failed(Arc<str>),
}

/// The last attempt of each group, and until when it stands for the next, by the steady clock.
#[derive(Debug, Default)]
pub struct Creations(Mutex<BTreeMap<Arc<str>, (Attempt, i64)>>);

impl Creations {
    /// The attempt that holds for a group; with `None` the caller is to make one.
    pub fn begin(&self, group: &str, now_ms: i64) -> Option<Attempt> {
        let mut all = self.0.lock();
        if let Some((attempt, _)) = all.get(group).filter(|(_, until_ms)| *until_ms > now_ms) {
            return Some(attempt.clone());
        }
        all.retain(|_, (_, until_ms)| *until_ms > now_ms);
        all.insert(group.into(), (Attempt::UnderWay, now_ms + UNDER_WAY_MS));
        None
    }

    /// Tells what came of it. A failure holds until then.
    pub fn end(&self, group: &str, attempt: &Attempt, until_ms: i64) {
        let mut all = self.0.lock();
        match attempt {
            Attempt::Made => all.remove(group),
            _ => all.insert(group.into(), (attempt.clone(), until_ms)),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_one_attempt_at_a_time_and_none_while_a_failure_holds() {
        let (all, failed) = (Creations::default(), Attempt::Failed("why".into()));
        assert_eq!((all.begin("g", 0), all.begin("h", 0)), (None, None));
        assert_eq!(all.begin("g", 1), Some(Attempt::UnderWay));
        all.end("g", &failed, 5_000);
        assert_eq!(
            (all.begin("g", 4_999), all.begin("g", 5_000)),
            (Some(failed), None)
        );
        all.end("g", &Attempt::Made, 10_000);
        assert_eq!(all.begin("g", 5_001), None);
        assert_eq!(all.begin("h", UNDER_WAY_MS), None, "its end was never told");
    }
}
