//! How long the state of a share partition rejects requests that are older than it.

use std::collections::BTreeMap;

use super::ShareKey;
use super::rules::Kept;
use crate::time::Now;

/// No request is in flight for longer. One that seems late after this comes from a group whose log was truncated or
/// re-created, and must not be rejected forever.
const FENCE_MS: i32 = 600_000;

fn is_recent(kept: &Kept, now: Now) -> bool {
    now.wall_ms.saturating_sub(kept.sum.created_ms) < FENCE_MS.into()
}

/// A fence expires by the wall clock, which survives a failover. These steady deadlines end it if that clock is set back.
#[derive(Debug, Default)]
pub(super) struct Fences(BTreeMap<ShareKey, Fence>);

#[derive(Clone, Copy, Debug)]
struct Fence {
    created_ms: i64,
    deadline: i64,
}

impl Fences {
    /// Whether the state still rejects older requests.
    pub(super) fn holds(&self, now: Now, key: &ShareKey, kept: &Kept) -> bool {
        is_recent(kept, now) && self.deadline(key, kept).is_none_or(|it| now.steady_ms < it)
    }

    /// Starts a deadline for each new fence, and forgets those that have expired by the wall clock.
    pub(super) fn observe<'a>(&mut self, now: Now, known: impl Iterator<Item = (&'a ShareKey, &'a Kept)>) {
        let fences = known.filter(|(_, kept)| is_recent(kept, now)).map(|(key, kept)| {
            let fence = Fence {
                created_ms: kept.sum.created_ms,
                deadline: self.deadline(key, kept).unwrap_or(now.after(FENCE_MS)),
            };
            (key.clone(), fence)
        });
        self.0 = fences.collect();
    }

    fn deadline(&self, key: &ShareKey, kept: &Kept) -> Option<i64> {
        let fence = self.0.get(key)?;
        (fence.created_ms == kept.sum.created_ms).then_some(fence.deadline)
    }
}
