//! How fast replicas that are not in sync are copied, into a broker or out of it (`docs/design/replication.md`).
//!
//! Two throttles stand side by side: the rate that an operator has set for the replicas that a topic lists (KIP-73), and for
//! what a reassignment adds a rate that follows the latency of producers. Neither ever concerns a replica in sync.

mod pace;

use metadata::Image;
use metadata::image::{Partition, Topic};
use model::BrokerId;

use pace::{Lately, Pace};

/// How often the latency of producers is looked at.
const LOOK_MS: i64 = 250;
/// A portion is what the rate allows in this part of a second: no more lies before a producer's records at a disk.
const PORTIONS_PER_SECOND: u64 = 50;
/// Smaller portions are not worth a request.
const PORTION_MIN: u64 = 64 << 10;
/// What was not used of a rate that is set is kept for so long: a follower that got nothing asks again in half of that.
const SET_SAVED_MS: i64 = 1_000;
/// The same for the rate that adapts, whose purpose is that nothing comes in bursts.
const PACED_SAVED_MS: i64 = 100;

/// Which throttles hold for a replica; by default none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Throttled {
    /// A reassignment adds it.
    pub is_added: bool,
    /// Its topic lists it.
    pub is_listed: bool,
}

impl Throttled {
    /// What holds at the leader for one of its followers.
    pub fn at_leader(image: &Image, partition: (&Topic, i32, &Partition), follower: BrokerId) -> Throttled {
        let leader = partition.2.leader.unwrap_or(BrokerId::NONE);
        let listing = ("leader.replication.throttled.replicas", leader);
        Throttled::of(image, partition, follower, listing)
    }

    /// What holds at a follower.
    pub fn at_follower(image: &Image, partition: (&Topic, i32, &Partition), follower: BrokerId) -> Throttled {
        let listing = ("follower.replication.throttled.replicas", follower);
        Throttled::of(image, partition, follower, listing)
    }

    fn of(
        image: &Image,
        (topic, index, partition): (&Topic, i32, &Partition),
        follower: BrokerId,
        (key, listed): (&str, BrokerId),
    ) -> Throttled {
        if partition.isr.contains(&follower) {
            return Throttled::default();
        }
        let list = image.configs.topic(&topic.name).get(key);
        Throttled {
            is_added: partition.adding_replicas.contains(&follower),
            is_listed: list.is_some_and(|list| lists(list, index, listed)),
        }
    }

    /// Whether any does.
    pub fn is_any(self) -> bool {
        self.is_added || self.is_listed
    }
}

/// Whether `partition:broker,..` or `*` names a replica.
fn lists(list: &str, index: i32, broker: BrokerId) -> bool {
    let is_it = |(partition, id): (&str, &str)| partition.parse() == Ok(index) && id.parse() == Ok(broker.0);
    let mut items = list.split(',').map(str::trim);
    items.any(|item| item == "*" || item.split_once(':').is_some_and(is_it))
}

/// What is configured, in bytes a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleLimits {
    /// For the replicas that are listed.
    pub listed: u64,
    /// What those that are added gain on their leaders at least.
    pub added_min: u64,
    /// What they get at most.
    pub added_max: u64,
    /// The longest pause after a batch that was larger than the rate.
    pub window_ms: i64,
}

/// What may be copied now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Allowance {
    /// Whatever is asked for.
    Unlimited,
    /// So many bytes, or one batch that is larger.
    Bytes(u64),
    /// Nothing, for about so many milliseconds.
    Wait(i64),
}

/// What a throttle tells of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleFigures {
    /// What added replicas may copy in a second; `None` while there are none, or nothing holds them back.
    pub rate: Option<u64>,
    /// Whether their partitions are written faster than the maximum lets them be copied.
    pub is_outrun: bool,
    /// All that was copied under it.
    pub copied_bytes: u64,
}

/// Bytes that may be taken, or are owed. Whoever finds no debt takes, so that a batch of any size passes some time.
#[derive(Debug, Default)]
struct Bucket {
    /// In thousandths of a byte: a slow rate would gain nothing in a millisecond.
    balance: i128,
    at_ms: Option<i64>,
}

impl Bucket {
    fn allowance(&mut self, now_ms: i64, rate: u64, (saved_ms, window_ms): (i64, i64)) -> Allowance {
        let since_ms = now_ms.saturating_sub(self.at_ms.replace(now_ms).unwrap_or(now_ms));
        if rate >= i64::MAX.unsigned_abs() {
            self.balance = 0;
            return Allowance::Unlimited;
        }
        let per_ms = i128::from(rate.max(1));
        let owed = self.balance.max(-per_ms * i128::from(window_ms));
        self.balance = (owed + per_ms * i128::from(since_ms.max(0))).min(per_ms * i128::from(saved_ms));
        if self.balance < 0 {
            return Allowance::Wait(i64::try_from(-self.balance / per_ms).map_or(i64::MAX, |ms| ms.max(1)));
        }
        Allowance::Bytes((rate / PORTIONS_PER_SECOND).max(PORTION_MIN).min(rate).max(1))
    }

    fn take(&mut self, bytes: u64) {
        self.balance = self.balance.saturating_sub(i128::from(bytes) * 1_000);
    }
}

/// The throttles of one broker in one direction.
#[derive(Debug)]
pub struct Throttle {
    limits: ThrottleLimits,
    listed: Bucket,
    added: Bucket,
    pace: Pace,
    /// When the pace was set last, and what was copied and written since.
    looked_ms: Option<i64>,
    lately: Lately,
    copied_bytes: u64,
}

impl Throttle {
    /// Nothing was copied yet.
    pub fn new(limits: ThrottleLimits) -> Throttle {
        Throttle {
            limits,
            listed: Bucket::default(),
            added: Bucket::default(),
            pace: Pace::default(),
            looked_ms: None,
            lately: Lately::default(),
            copied_bytes: 0,
        }
    }

    /// Goes by other limits from now on.
    pub fn set_limits(&mut self, limits: ThrottleLimits) {
        self.limits = limits;
    }

    /// What a replica may copy now, by the steady clock. `latency_us` says how long produces have taken since it was asked
    /// last, if there were any; it is asked a few times a second, and only while something is added.
    pub fn allowance(
        &mut self,
        now_ms: i64,
        replica: Throttled,
        latency_us: impl FnOnce() -> Option<u64>,
    ) -> Allowance {
        let ThrottleLimits {
            listed, window_ms, ..
        } = self.limits;
        let mut both = [Allowance::Unlimited; 2];
        let [by_list, by_pace] = &mut both;
        if replica.is_listed {
            *by_list = self.listed.allowance(now_ms, listed, (SET_SAVED_MS, window_ms));
        }
        if replica.is_added {
            self.look(now_ms, latency_us);
            let rate = self.pace.rate(&self.limits);
            *by_pace = self.added.allowance(now_ms, rate, (PACED_SAVED_MS, window_ms));
        }
        match both {
            [Allowance::Wait(one), Allowance::Wait(other)] => Allowance::Wait(one.max(other)),
            [Allowance::Bytes(one), Allowance::Bytes(other)] => Allowance::Bytes(one.min(other)),
            [wait @ Allowance::Wait(_), _] | [_, wait @ Allowance::Wait(_)] => wait,
            [Allowance::Unlimited, one] | [one, Allowance::Unlimited] => one,
        }
    }

    fn look(&mut self, now_ms: i64, latency_us: impl FnOnce() -> Option<u64>) {
        let elapsed_ms = self
            .looked_ms
            .map_or(i64::MAX, |then| now_ms.saturating_sub(then));
        if elapsed_ms >= LOOK_MS {
            self.looked_ms = Some(now_ms);
            let lately = std::mem::take(&mut self.lately);
            self.pace.adapt(elapsed_ms, latency_us(), lately, &self.limits);
        }
    }

    /// A replica has copied so many bytes, and its partition has grown by `grown` since it did last.
    pub fn copied(&mut self, replica: Throttled, bytes: u64, grown: u64) {
        self.copied_bytes = self.copied_bytes.saturating_add(bytes);
        if replica.is_listed {
            self.listed.take(bytes);
        }
        if replica.is_added {
            self.added.take(bytes);
            self.lately.copied = self.lately.copied.saturating_add(bytes);
            self.lately.grown = self.lately.grown.saturating_add(grown);
        }
    }

    /// How things are.
    pub fn figures(&self, now_ms: i64) -> ThrottleFigures {
        let is_at_work = (self.looked_ms).is_some_and(|then| now_ms.saturating_sub(then) < pace::PAUSE_MS);
        let rate = self.pace.rate(&self.limits);
        ThrottleFigures {
            rate: (is_at_work && rate < i64::MAX.unsigned_abs()).then_some(rate),
            is_outrun: is_at_work && self.pace.is_outrun(&self.limits),
            copied_bytes: self.copied_bytes,
        }
    }
}

#[cfg(test)]
mod tests;
