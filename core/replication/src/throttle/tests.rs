//! Moves by a clock of the tests' own.

use super::*;

const MB: u64 = 1_000_000;
const NO_LIMIT: u64 = i64::MAX.unsigned_abs();
const ADDED: Throttled = Throttled {
    is_added: true,
    is_listed: false,
};
const LISTED: Throttled = Throttled {
    is_added: false,
    is_listed: true,
};
const BOTH: Throttled = Throttled {
    is_added: true,
    is_listed: true,
};

fn limits(listed: u64, added_max: u64) -> ThrottleLimits {
    ThrottleLimits {
        listed,
        added_min: MB,
        added_max,
        window_ms: 11_000,
    }
}

/// A replica that copies what it may, up to a thousand megabytes a second.
struct Move {
    throttle: Throttle,
    replica: Throttled,
    now_ms: i64,
    batch: u64,
    inflow: u64,
    /// Bytes and milliseconds since producers were looked at.
    lately: (u64, u64),
}

impl Move {
    fn new(replica: Throttled, limits: ThrottleLimits) -> Move {
        Move {
            throttle: Throttle::new(limits),
            replica,
            now_ms: 0,
            batch: 1,
            inflow: 0,
            lately: (0, 1),
        }
    }

    /// Bytes a second over some seconds, where producers see a latency that depends on those.
    fn run(&mut self, seconds: u64, latency_us: impl Fn(u64) -> Option<u64>) -> u64 {
        let mut all = 0;
        for _ in 0..seconds * 1_000 {
            let seen = || {
                let (bytes, ms) = std::mem::take(&mut self.lately);
                latency_us(bytes * 1_000 / ms)
            };
            let bytes = match self.throttle.allowance(self.now_ms, self.replica, seen) {
                Allowance::Unlimited => MB,
                Allowance::Bytes(bytes) => bytes.min(MB).max(self.batch),
                Allowance::Wait(_) => 0,
            };
            self.throttle.copied(self.replica, bytes, self.inflow / 1_000);
            self.lately = (self.lately.0 + bytes, self.lately.1 + 1);
            self.now_ms += 1;
            all += bytes;
        }
        all / seconds
    }
}

/// Five milliseconds, and one more for each ten megabytes a second.
fn strained(rate: u64) -> Option<u64> {
    Some(5_000 + rate / 10_000)
}

#[test]
fn a_list_names_replicas_one_by_one_or_all() {
    assert!(lists("0:1, 2:3", 2, BrokerId(3)) && lists(" * ", 7, BrokerId(7)));
    assert!(!lists("0:1,2:3", 2, BrokerId(1)) && !lists("", 0, BrokerId(0)));
}

#[test]
fn a_rate_that_is_set_holds_for_what_is_listed_and_for_nothing_else() {
    for replica in [LISTED, BOTH] {
        let rate = Move::new(replica, limits(300_000, NO_LIMIT)).run(20, |_| None);
        assert!((295_000..305_000).contains(&rate), "{rate}");
    }
    assert_eq!(Move::new(ADDED, limits(1, NO_LIMIT)).run(1, |_| None), 1_000 * MB);
    assert_eq!(
        Move::new(LISTED, limits(NO_LIMIT, 1)).run(1, strained),
        1_000 * MB
    );
}

#[test]
fn a_batch_larger_than_the_rate_passes_once_a_window_and_a_higher_rate_holds_at_once() {
    let mut slow = Move::new(LISTED, limits(1, NO_LIMIT));
    slow.batch = 30_000;
    assert_eq!(slow.run(30, |_| None), 3 * 30_000 / 30);
    slow.throttle.set_limits(limits(MB, NO_LIMIT));
    assert!(slow.run(1, |_| None) >= MB);
}

#[test]
fn a_move_takes_what_producers_do_not_notice_and_all_once_they_are_gone() {
    let mut unnoticed = Move::new(ADDED, limits(NO_LIMIT, 200 * MB));
    unnoticed.run(10, |_| Some(5_000));
    assert!((195 * MB..205 * MB).contains(&unnoticed.run(5, |_| Some(5_000))));

    let mut noticed = Move::new(ADDED, limits(NO_LIMIT, NO_LIMIT));
    noticed.run(10, strained);
    let rate = noticed.run(60, strained);
    assert!((12 * MB..30 * MB).contains(&rate), "{rate}");
    assert!(noticed.run(1, |_| None) < 300 * MB, "they may only be waiting");
    assert_eq!(noticed.run(1, |_| None), 1_000 * MB);
    noticed.run(3, strained);
    assert!(noticed.run(5, strained) < 30 * MB, "they are back");
}

#[test]
fn a_move_learns_what_is_quiet_where_producers_come_later_or_are_slower_anyway() {
    let mut late = Move::new(ADDED, limits(NO_LIMIT, NO_LIMIT));
    late.run(1, |_| None);
    late.run(10, strained);
    let rate = late.run(10, strained);
    assert!((12 * MB..35 * MB).contains(&rate), "{rate}");
    late.run(20, |_| Some(50_000));
    assert!(late.run(5, |_| Some(50_000)) > 100 * MB);
}

#[test]
fn a_move_outruns_its_partitions_or_says_that_the_maximum_forbids_it() {
    for (most, is_outrun) in [(NO_LIMIT, false), (40 * MB, true)] {
        let mut busy = Move::new(ADDED, limits(NO_LIMIT, most));
        busy.inflow = 50 * MB;
        busy.run(10, strained);
        assert_eq!(busy.run(10, strained) < busy.inflow, is_outrun);
        assert_eq!(busy.throttle.figures(busy.now_ms).is_outrun, is_outrun);
        let later = busy.throttle.figures(busy.now_ms + 60_000);
        assert_eq!((later.rate, later.is_outrun), (None, false));
    }
}
