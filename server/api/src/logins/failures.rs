//! How many logins of one address may fail at one listener: so many a second, and those of a few seconds at once.
//!
//! Logins that succeed cost nothing, for thousands of clients may have one address. Addresses share a fixed number of
//! accounts, by a hash that nobody outside can reckon: strangers take no memory, however many addresses they have.

use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;

use parking_lot::Mutex;

const ACCOUNTS: usize = 4096;
/// So much may be owed, in microseconds, before an address is turned away.
const CREDIT_US: i64 = 4_000_000;
/// What fails beyond that, having begun before, keeps it out for no longer than this.
const DEBT_MAX_US: i64 = CREDIT_US + 10_000_000;

/// See the module.
pub(super) struct Failures {
    cost_us: i64,
    hasher: RandomState,
    /// When each account has paid for all its failures; empty before the first.
    paid_at_us: Mutex<Vec<i64>>,
}

impl Failures {
    pub(super) fn new(a_second: u32) -> Failures {
        Failures {
            cost_us: 1_000_000 / i64::from(a_second.max(1)),
            hasher: RandomState::new(),
            paid_at_us: Mutex::default(),
        }
    }

    /// Guesses at the clients' listener keep no node of the same address or network out of its own.
    fn account(&self, listener: &str, address: IpAddr) -> usize {
        let hash = match address {
            IpAddr::V4(address) => self.hasher.hash_one((listener, address)),
            // One host may have all addresses of its network.
            IpAddr::V6(address) => self.hasher.hash_one((listener, address.to_bits() >> 64)),
        };
        usize::try_from(hash % ACCOUNTS as u64).unwrap_or(0)
    }

    /// Whether an address may try.
    pub(super) fn admits(&self, listener: &str, address: IpAddr, now_ms: i64) -> bool {
        let paid_at_us = self
            .paid_at_us
            .lock()
            .get(self.account(listener, address))
            .copied();
        paid_at_us.is_none_or(|at| at - now_ms * 1000 < CREDIT_US)
    }

    /// A login of an address has failed, or was given up.
    pub(super) fn charge(&self, listener: &str, address: IpAddr, now_ms: i64) {
        let (mut accounts, now_us) = (self.paid_at_us.lock(), now_ms * 1000);
        accounts.resize(ACCOUNTS, 0);
        if let Some(paid_at_us) = accounts.get_mut(self.account(listener, address)) {
            *paid_at_us = ((*paid_at_us).max(now_us) + self.cost_us).min(now_us + DEBT_MAX_US);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_fails_at_its_rate_and_keeps_no_other_out() {
        let failures = Failures::new(10);
        let guessing: IpAddr = "2001:db8::1".parse().unwrap();
        let tries = |now_ms| {
            let admitted = (0..1_000).take_while(|_| failures.admits("OUT", guessing, now_ms));
            admitted
                .map(|_| failures.charge("OUT", guessing, now_ms))
                .collect::<Vec<()>>()
                .len()
        };
        assert_eq!([tries(0), tries(0), tries(1_000), tries(60_000)], [40, 0, 10, 40]);
        assert!(!failures.admits("OUT", "2001:db8::2".parse().unwrap(), 60_000));
        let mut others = (1..=8).map(|last: u8| IpAddr::from([10, 0, 0, last]));
        assert!(others.any(|other| failures.admits("OUT", other, 60_000)));
        assert!(
            ["A", "B", "C"]
                .iter()
                .any(|listener| failures.admits(listener, guessing, 60_000))
        );
    }
}
