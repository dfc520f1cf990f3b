//! Many durations, of which quantiles are wanted: counted in buckets of less than 1 % of their value, from 1 us up.

use std::time::Duration;

use hdrhistogram::Histogram;

/// Durations by count.
#[derive(Clone, Debug)]
pub struct Latencies {
    microseconds: Histogram<u64>,
    total: Duration,
    max: Duration,
}

impl Default for Latencies {
    fn default() -> Latencies {
        Latencies {
            microseconds: Histogram::new_with_max(u64::MAX, 2).expect("two significant digits are valid"),
            total: Duration::ZERO,
            max: Duration::ZERO,
        }
    }
}

impl Latencies {
    pub fn record(&mut self, latency: Duration) {
        let microseconds = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        self.microseconds.saturating_record(microseconds);
        self.total += latency;
        self.max = self.max.max(latency);
    }

    pub fn count(&self) -> u64 {
        self.microseconds.len()
    }

    pub fn max(&self) -> Duration {
        self.max
    }

    /// The average; zero of none.
    pub fn mean(&self) -> Duration {
        let count = self.count().max(1) as f64;
        self.total.div_f64(count)
    }

    /// What `part` of them do not exceed; zero of none.
    pub fn quantile(&self, part: f64) -> Duration {
        Duration::from_micros(self.microseconds.value_at_quantile(part)).min(self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_true_to_one_in_a_hundred() {
        let mut latencies = Latencies::default();
        for microseconds in 1..=100_000 {
            latencies.record(Duration::from_micros(microseconds));
        }
        for part in [0.001, 0.5, 0.9, 0.99, 0.999] {
            let found = latencies.quantile(part).as_secs_f64() * 1e6;
            let exact = part * 100_000.0;
            assert!((found - exact).abs() <= exact * 0.01 + 1.0, "{part}: {found}");
        }
        assert_eq!(latencies.quantile(1.0), Duration::from_millis(100));
        assert_eq!(latencies.max(), Duration::from_millis(100));
        assert_eq!(latencies.mean().as_micros(), 50_000);
    }

    #[test]
    fn the_extremes_have_a_bucket_and_none_is_no_quantile() {
        let mut latencies = Latencies::default();
        assert_eq!(latencies.quantile(0.5), Duration::ZERO);
        latencies.record(Duration::MAX / 2);
        latencies.record(Duration::ZERO);
        assert_eq!(latencies.quantile(0.0), Duration::ZERO);
        assert_eq!(latencies.quantile(1.0).as_secs(), u64::MAX / 1_000_000);
    }
}
