//! Which broker is asked for records under `share.acquire.mode=record_limit`. Only one is asked at a time: each would
//! acquire up to the limit, and a record that is released unseen has used up one of its deliveries (KAFKA-19767).

use std::time::Duration;

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Rotation {
    /// The broker that was asked last.
    last: Option<i32>,
    is_fetching: bool,
    /// Consecutive fetches that returned no records.
    empty_fetches: usize,
}

impl Rotation {
    /// The next of `brokers`, which ascend, and how long its fetch may wait; `None` while a fetch is in flight. Only the last
    /// fetch of a round waits, so that idle brokers do not delay the records of another.
    pub(super) fn next(&self, brokers: &[i32], max_wait: Duration) -> Option<(i32, Duration)> {
        // A broker that has lost its partitions may be dead, and is not waited for.
        if self.is_fetching && self.last.is_some_and(|last| brokers.contains(&last)) {
            return None;
        }
        let later = brokers.iter().find(|broker| Some(**broker) > self.last);
        let broker = *later.or(brokers.first())?;
        let ends_round = (self.empty_fetches + 1).is_multiple_of(brokers.len());
        Some((broker, if ends_round { max_wait } else { Duration::ZERO }))
    }

    pub(super) fn fetch_sent(&mut self, broker: i32) {
        (self.last, self.is_fetching) = (Some(broker), true);
    }

    /// A request to a broker has ended, with so many records.
    pub(super) fn request_ended(&mut self, broker: i32, records: usize) {
        if self.is_fetching && self.last == Some(broker) {
            self.is_fetching = false;
            self.empty_fetches = if records == 0 { self.empty_fetches + 1 } else { 0 };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_broker_is_not_waited_for_once_others_lead_its_partitions() {
        let mut rotation = Rotation::default();
        rotation.fetch_sent(1);
        assert_eq!(rotation.next(&[1, 2], Duration::ZERO), None);
        assert_eq!(rotation.next(&[2], Duration::ZERO), Some((2, Duration::ZERO)));
    }

    #[test]
    fn brokers_take_turns_and_a_fetch_waits_only_after_the_others_had_no_records() {
        let (mut rotation, wait) = (Rotation::default(), Duration::from_millis(500));
        let mut fetch = |records| {
            let (broker, max_wait) = rotation.next(&[1, 2, 3], wait).unwrap();
            rotation.fetch_sent(broker);
            rotation.request_ended(broker + 1, 0);
            assert_eq!(rotation.next(&[1, 2, 3], wait), None);
            rotation.request_ended(broker, records);
            (broker, max_wait == wait)
        };
        let fetches = [5, 0, 0, 0, 0].map(&mut fetch);
        assert_eq!(
            fetches,
            [(1, false), (2, false), (3, false), (1, true), (2, false)]
        );
    }
}
