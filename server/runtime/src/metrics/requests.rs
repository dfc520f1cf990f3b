//! How many requests of each API were answered, and how long that took.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use wire::api::ApiKey;

use super::Metrics;
use super::page::Page;

/// Times are counted by their power of two, in microseconds: up to 36 minutes.
const BUCKETS: usize = 32;
/// Keys are small and dense.
const KEYS: usize = 96;

/// Times of the requests of one API.
#[derive(Debug, Default)]
pub struct Times {
    buckets: [AtomicU64; BUCKETS],
    total_us: AtomicU64,
}

/// The same at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimesThen([u64; BUCKETS]);

/// Every API's.
#[derive(Debug)]
pub struct Requests {
    by_key: Box<[Times]>,
}

impl Default for Requests {
    fn default() -> Requests {
        Requests {
            by_key: (0..KEYS).map(|_| Times::default()).collect(),
        }
    }
}

impl Requests {
    /// A request was answered after so long.
    pub fn answered(&self, api: ApiKey, took: Duration) {
        let us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let bucket = usize::try_from(u64::BITS - us.leading_zeros()).unwrap_or(0);
        if let Some(times) = self.of(api) {
            if let Some(bucket) = times.buckets.get(bucket.min(BUCKETS - 1)) {
                bucket.fetch_add(1, Ordering::Relaxed);
            }
            times.total_us.fetch_add(us, Ordering::Relaxed);
        }
    }

    pub fn of(&self, api: ApiKey) -> Option<&Times> {
        self.by_key.get(usize::from(api.key().cast_unsigned()))
    }
}

impl Times {
    pub fn now(&self) -> TimesThen {
        TimesThen(
            self.buckets
                .each_ref()
                .map(|bucket| bucket.load(Ordering::Relaxed)),
        )
    }
}

impl TimesThen {
    pub fn count(&self) -> u64 {
        self.0.iter().sum()
    }

    /// What came since an earlier moment.
    pub fn since(&self, earlier: &TimesThen) -> TimesThen {
        let mut since = self.clone();
        for (now, then) in since.0.iter_mut().zip(&earlier.0) {
            *now = now.saturating_sub(*then);
        }
        since
    }

    /// The time that this share of them was done in, in milliseconds: reckoned evenly within a power of two.
    pub fn quantile_ms(&self, share: f64) -> Option<f64> {
        let count = self.count();
        if count == 0 {
            return None;
        }
        let mut wanted = share * count as f64;
        for (bucket, within) in (0i32..).zip(&self.0) {
            let within = *within as f64;
            if within >= wanted && within > 0.0 {
                let (from, to) = match bucket {
                    0 => (0.0, 1.0),
                    bucket => (2f64.powi(bucket - 1), 2f64.powi(bucket)),
                };
                return Some((from + (to - from) * wanted / within) / 1000.0);
            }
            wanted -= within;
        }
        None
    }
}

/// The times of produces as somebody saw them last.
#[derive(Debug, Default)]
pub struct ProduceTimes(TimesThen);

impl ProduceTimes {
    /// The time that 99 in 100 of the produces since the last call were done in; `None` where there were none.
    pub fn take_p99_us(&mut self, metrics: &Metrics) -> Option<u64> {
        let now = metrics.requests.of(ApiKey::Produce)?.now();
        let lately = now.since(&self.0);
        self.0 = now;
        lately.quantile_ms(0.99).map(|ms| (ms * 1000.0) as u64)
    }
}

pub fn write(page: &mut Page, metrics: &Metrics) {
    let answered = || {
        ApiKey::ALL.iter().filter_map(|api| {
            let times = metrics.requests.of(*api)?;
            let count = times.now().count();
            (count > 0).then_some((api.name(), count, times.total_us.load(Ordering::Relaxed)))
        })
    };
    let mut counts = page.counters(
        "kafka_network_requestmetrics_requests_total",
        "Completed requests.",
    );
    for (api, count, _) in answered() {
        counts.add(&[("request", api)], count);
    }
    let mut times = page.counters(
        "kafka_network_requestmetrics_totaltimems_total",
        "Cumulative time from receiving a request to its response, in milliseconds.",
    );
    for (api, _, total_us) in answered() {
        times.add(&[("request", api)], total_us as f64 / 1000.0);
    }
    page.counter(
        "gracchus_requests_with_trailing_bytes_total",
        "Requests with trailing bytes after the body. The extra bytes are ignored.",
        &metrics.trailing_bytes,
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_told_to_within_a_power_of_two() {
        let requests = Requests::default();
        for ms in 1..=100 {
            requests.answered(ApiKey::Produce, Duration::from_millis(ms));
        }
        requests.answered(ApiKey::Fetch, Duration::ZERO);
        requests.answered(ApiKey::Fetch, Duration::MAX);
        let produced = requests.of(ApiKey::Produce).unwrap().now();
        assert_eq!(produced.count(), 100);
        let median = produced.quantile_ms(0.5).unwrap();
        assert!((33.0..66.0).contains(&median), "{median}");
        assert!(produced.quantile_ms(0.99).unwrap() > 65.0);
        let since = produced.since(&produced);
        assert_eq!((since.count(), since.quantile_ms(0.5)), (0, None));
        assert_eq!(requests.of(ApiKey::Fetch).unwrap().now().count(), 2);
    }
}
