//! Whether somebody keeps his pace.
//!
//! Of each that has a limit it is remembered how much he has used beyond his pace. Who is ahead by less than a window's worth
//! is within the average that Apache Kafka reckons over its samples. It is an amount, not a time: a limit that is raised holds
//! for what is owed too.

use std::collections::HashMap;
use std::hash::BuildHasher;

use parking_lot::Mutex;

use super::rules::Limit;

/// So many are remembered, and those beyond share one account: anybody can give himself many names.
const HOLDERS_MAX: usize = 100_000;
/// How often those are forgotten that owe nothing.
const SWEEP_EVERY_MS: i64 = 10_000;
/// Nobody waits longer for what was used before, beside what he uses now: each new connection is served once, whatever is owed.
const CARRIED_MAX_MS: i64 = 300_000;

#[derive(Debug, Default)]
pub(super) struct Paces {
    book: Mutex<Book>,
}

#[derive(Debug, Default)]
struct Book {
    /// By a hash of the holder that nobody outside can reckon: names may be long.
    accounts: HashMap<u64, Account>,
    swept_ms: i64,
}

#[derive(Debug, Default)]
struct Account {
    ahead: f64,
    at_ms: i64,
    a_second: f64,
}

impl Account {
    fn ahead_at(&self, now_ms: i64) -> f64 {
        let passed_ms = now_ms.saturating_sub(self.at_ms) as f64;
        (self.ahead - passed_ms * self.a_second / 1000.0).max(0.0)
    }
}

impl Paces {
    /// Takes note of what was used, or gives it back; for how many milliseconds nothing more may be.
    pub(super) fn pay(&self, limit: &Limit, window_ms: i64, amount: f64, now_ms: i64) -> i64 {
        let Book { accounts, swept_ms } = &mut *self.book.lock();
        if now_ms.saturating_sub(*swept_ms) >= SWEEP_EVERY_MS {
            accounts.retain(|_, account| account.ahead_at(now_ms) > 0.0);
            *swept_ms = now_ms;
        }
        let mut key = accounts.hasher().hash_one(&limit.holder);
        if accounts.len() >= HOLDERS_MAX && !accounts.contains_key(&key) {
            key = accounts.hasher().hash_one(limit.holder.resource);
        }
        let account = accounts.entry(key).or_default();
        let ahead = account.ahead_at(now_ms);
        let carried_max = window_ms.saturating_add(CARRIED_MAX_MS) as f64 * limit.a_second / 1000.0;
        *account = Account {
            ahead: (ahead + amount).min(ahead.max(carried_max + amount)),
            at_ms: now_ms,
            a_second: limit.a_second,
        };
        (account.ahead * 1000.0 / limit.a_second - window_ms as f64)
            .ceil()
            .max(0.0) as i64
    }
}

#[cfg(test)]
mod tests {
    use super::super::Resource;
    use super::super::rules::Holder;
    use super::*;

    fn limit(name: &str) -> Limit {
        Limit {
            holder: Holder {
                resource: Resource::Produced,
                names: [Some(name.into()), None],
            },
            a_second: 100.0,
        }
    }

    #[test]
    fn who_keeps_the_average_never_waits_and_who_does_not_waits_for_it() {
        let paces = Paces::default();
        let pay = |amount, now_ms| paces.pay(&limit("a"), 10_000, amount, now_ms);
        assert_eq!(pay(1_000.0, 0), 0, "a window's worth at once");
        assert_eq!(pay(100.0, 0), 1_000);
        assert_eq!(pay(0.0, 600), 400);
        assert_eq!(pay(0.0, 1_000), 0);
        for second in 2..20 {
            assert_eq!(pay(100.0, second * 1_000), 0);
        }
        assert_eq!(pay(50.0, 20_000), 0);
        assert_eq!(pay(1_050.0, 60_000), 500, "what was not used long ago is gone");
    }

    #[test]
    fn many_names_take_little_memory_and_not_for_long() {
        let paces = Paces::default();
        for number in 0..HOLDERS_MAX + 1_000 {
            paces.pay(&limit(&number.to_string()), 10_000, 1.0, 0);
        }
        assert_eq!(paces.book.lock().accounts.len(), HOLDERS_MAX + 1);
        paces.pay(&limit("a"), 10_000, 1.0, 60_000);
        assert_eq!(paces.book.lock().accounts.len(), 1);
    }

    #[test]
    fn a_limit_that_is_raised_holds_for_what_is_owed() {
        let paces = Paces::default();
        assert!(paces.pay(&limit("a"), 10_000, 1e6, 0) > 3_600_000);
        let raised = Limit {
            a_second: 1e6,
            ..limit("a")
        };
        assert_eq!(paces.pay(&raised, 10_000, 1.0, 1), 0);
    }

    #[test]
    fn debts_do_not_pile_up_and_a_single_one_is_paid_in_full() {
        let paces = Paces::default();
        let pay = |amount, now_ms| paces.pay(&limit("a"), 10_000, amount, now_ms);
        let longest = (0..1_000).map(|second| pay(10_000.0, second * 1_000)).max();
        assert_eq!(longest, Some(CARRIED_MAX_MS + 100_000));
        assert_eq!(pay(1e6, 2_000_000), 9_990_000);
        assert_eq!(pay(1.0, 2_000_000), 9_990_000);
    }
}
