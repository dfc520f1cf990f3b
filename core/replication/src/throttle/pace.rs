//! The rate of what reassignments add: it rises by a quarter while producers notice nothing, and halves when they do.
//!
//! What they notice is measured against the latency that they had without a move. The rate never falls below what the
//! partitions grow by, and some more: every move ends, unless the maximum forbids it.

use super::ThrottleLimits;

/// Where nothing was added for so long, what producers saw meanwhile is what they see without a move.
pub(super) const PAUSE_MS: i64 = 2_000;
/// Where no produce was answered for so long there are no producers. For less they may just be waiting, because of the move.
const IDLE_MS: i64 = 1_000;
/// Less than this nobody notices, whatever share of the latency it is.
const UNNOTICED_US: u64 = 500;

/// Bytes since the last look.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lately {
    /// What added replicas have copied.
    pub(super) copied: u64,
    /// What their partitions have grown by.
    pub(super) grown: u64,
}

/// See the module. Rates are in bytes a second.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// As far as producers go.
    wanted: u64,
    /// The latency without a move, once it is known.
    quiet_us: Option<u64>,
    /// What the partitions grow by, smoothed.
    inflow: u64,
    /// Since when no produce was answered.
    idle_ms: i64,
}

impl Pace {
    pub(super) fn rate(&self, limits: &ThrottleLimits) -> u64 {
        self.wanted.max(self.least(limits)).min(limits.added_max)
    }

    pub(super) fn is_outrun(&self, limits: &ThrottleLimits) -> bool {
        self.inflow >= limits.added_max
    }

    /// The inflow is an estimate: half of it is added to be sure.
    fn least(&self, limits: &ThrottleLimits) -> u64 {
        let inflow = self.inflow.saturating_add(self.inflow / 2);
        limits.added_min.saturating_add(inflow)
    }

    pub(super) fn adapt(
        &mut self,
        elapsed_ms: i64,
        latency_us: Option<u64>,
        lately: Lately,
        limits: &ThrottleLimits,
    ) {
        self.idle_ms = latency_us.map_or(self.idle_ms.saturating_add(elapsed_ms), |_| 0);
        if elapsed_ms >= PAUSE_MS {
            self.quiet_us = latency_us.or(self.quiet_us);
            self.wanted = latency_us.map_or(u64::MAX, |_| 0);
            self.inflow = 0;
            return;
        }
        let per_second = |bytes: u64| bytes.saturating_mul(1_000) / elapsed_ms.unsigned_abs().max(1);
        let (rate, used) = (self.rate(limits), per_second(lately.copied));
        let is_least = self.wanted <= self.least(limits);
        self.inflow = blend(self.inflow, per_second(lately.grown));
        let Some(latency_us) = latency_us else {
            if self.idle_ms >= IDLE_MS {
                self.wanted = u64::MAX;
            }
            return;
        };
        let Some(quiet_us) = self.quiet_us else {
            // The first producers have come during the move: it steps back, to learn what they see without it.
            self.quiet_us = is_least.then_some(latency_us);
            self.wanted = 0;
            return;
        };
        let bearable_us = quiet_us.saturating_add((quiet_us / 2).max(UNNOTICED_US));
        self.wanted = match latency_us > bearable_us {
            true => rate.min(used) / 2,
            // A rate that is not used says nothing about what producers would bear.
            false => rate.saturating_add(rate / 4).min(used.saturating_mul(2)),
        };
        if is_least {
            // As near to no move as it gets. The load may be another one than it was before.
            self.quiet_us = Some(blend(quiet_us, latency_us));
        }
    }
}

/// Goes an eighth of the way to what was seen.
fn blend(known: u64, seen: u64) -> u64 {
    (known - known / 8).saturating_add(seen / 8)
}
