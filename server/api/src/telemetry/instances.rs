//! When each client last asked and pushed: a few numbers each, of a bounded number of clients.
//!
//! Forgetting a client harms nobody. Its subscription follows from the metadata, so its next push is simply taken.

use std::collections::{BTreeMap, BTreeSet};

use model::Uuid;
use wire::records::Codec;

use super::subscriptions::Subscription;
use super::{Push, TelemetryError};

/// As many as Apache Kafka remembers.
const INSTANCES_MAX: usize = 16_384;
/// A client is forgotten after so many intervals of silence, and not before this time.
const SILENT_INTERVALS: i64 = 3;
const SILENT_MIN_MS: i64 = 60_000;

#[derive(Debug, Default)]
pub(super) struct Instances {
    by_id: BTreeMap<Uuid, Instance>,
    by_expiry: BTreeSet<(i64, Uuid)>,
}

#[derive(Debug, Default)]
pub(super) struct Instance {
    subscription_id: i32,
    interval_ms: i64,
    expires_ms: i64,
    /// Where it last asked. One that has connected anew begins by asking.
    connection: u64,
    may_ask_ms: i64,
    may_push_ms: i64,
    has_terminated: bool,
}

impl Instances {
    /// The client that speaks now. It begins afresh where its subscription has changed.
    pub(super) fn heard(&mut self, id: Uuid, subscription: &Subscription, now_ms: i64) -> &mut Instance {
        let known = self.by_id.remove(&id);
        if let Some(known) = &known {
            self.by_expiry.remove(&(known.expires_ms, id));
        }
        self.forget(now_ms, INSTANCES_MAX - 1);
        let known =
            known.filter(|known| known.subscription_id == subscription.id && now_ms < known.expires_ms);
        let interval_ms = i64::from(subscription.interval_ms);
        let expires_ms = now_ms + SILENT_MIN_MS.max(interval_ms * SILENT_INTERVALS);
        self.by_expiry.insert((expires_ms, id));
        self.by_id.entry(id).or_insert(Instance {
            subscription_id: subscription.id,
            interval_ms,
            expires_ms,
            ..known.unwrap_or_default()
        })
    }

    pub(super) fn count(&mut self, now_ms: i64) -> usize {
        self.forget(now_ms, INSTANCES_MAX);
        self.by_id.len()
    }

    fn forget(&mut self, now_ms: i64, keep: usize) {
        while let Some(&(expires_ms, id)) = self.by_expiry.first()
            && (expires_ms <= now_ms || self.by_id.len() > keep)
        {
            self.by_expiry.pop_first();
            self.by_id.remove(&id);
        }
    }
}

impl Instance {
    pub(super) fn asks(&mut self, connection: u64, now_ms: i64) -> Result<(), TelemetryError> {
        if now_ms < self.may_ask_ms && connection == self.connection {
            return Err(TelemetryError::TooEarly);
        }
        self.connection = connection;
        self.may_ask_ms = now_ms + self.interval_ms;
        // Clients spread their first push over time, so it may come at once.
        self.may_push_ms = now_ms;
        Ok(())
    }

    /// The codec of a push that may be looked at.
    pub(super) fn pushes(&mut self, push: &Push, now_ms: i64) -> Result<Codec, TelemetryError> {
        if self.has_terminated {
            return Err(TelemetryError::Terminated);
        }
        self.has_terminated = push.is_last;
        if now_ms < self.may_push_ms && !push.is_last {
            return Err(TelemetryError::TooEarly);
        }
        self.may_push_ms = now_ms + self.interval_ms;
        let codec = match push.subscription_id == self.subscription_id {
            true => Codec::from_id(push.codec).map_err(|_| TelemetryError::UnknownCodec),
            false => Err(TelemetryError::UnknownSubscription),
        };
        // Either error tells a client to ask again at once.
        self.may_ask_ms = if codec.is_ok() { self.may_push_ms } else { now_ms };
        codec
    }
}

#[cfg(test)]
mod tests {
    use super::TelemetryError::{Terminated, TooEarly};
    use super::*;

    const EACH_SECOND: Subscription = Subscription {
        id: 7,
        interval_ms: 1_000,
        metrics: Vec::new(),
    };

    #[test]
    fn a_client_comes_once_an_interval_and_once_more_at_its_end() {
        let push = |is_last| Push {
            subscription_id: 7,
            is_last,
            codec: 0,
            metrics: bytes::Bytes::new(),
        };
        let mut instances = Instances::default();
        let client = instances.heard(Uuid([9; 16]), &EACH_SECOND, 0);
        assert_eq!(client.asks(1, 0), Ok(()));
        assert_eq!(client.asks(1, 400), Err(TooEarly));
        assert_eq!(client.pushes(&push(false), 500), Ok(Codec::None));
        assert_eq!(client.pushes(&push(false), 1_499), Err(TooEarly));
        assert_eq!(client.asks(1, 1_499), Err(TooEarly));
        assert_eq!(client.pushes(&push(false), 1_500), Ok(Codec::None));
        assert_eq!(client.pushes(&push(true), 1_501), Ok(Codec::None));
        assert_eq!(client.pushes(&push(false), 9_000), Err(Terminated));
        assert_eq!(client.pushes(&push(true), 9_000), Err(Terminated));
    }

    #[test]
    fn row_41_made_up_instances_take_bounded_memory_and_not_for_long() {
        let mut instances = Instances::default();
        for number in 0..40_000_u32 {
            let id = Uuid(u128::from(number / 2).to_be_bytes());
            instances.heard(id, &EACH_SECOND, number.into());
        }
        assert_eq!(
            (instances.by_id.len(), instances.by_expiry.len()),
            (INSTANCES_MAX, INSTANCES_MAX)
        );
        assert_eq!(instances.count(40_000 + SILENT_MIN_MS), 0);
    }
}
