//! Joins of two streams: each record is kept for a while, and meets those of its key on the other side that are near in time.

use std::sync::Arc;
use std::time::Duration;

use client::{Part, RecordHeaders};

use super::recent::{History, Partners};
use super::unmatched::{BySide, Side, Unmatched};
use super::{NULL_KEY, Untyped, suffixed};
use crate::dsl::{Materialized, NullKeys, Stream};
use crate::error::Result;
use crate::processor::{Context, Processor};
use crate::record::{Data, Record, Storable, decode};
use crate::state::{ByWindow, Segments, Shape, Unsent, millis};

/// The window of a stream-stream join: the maximum time difference between two records, in whole
/// milliseconds. Both bounds are inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct JoinWindows {
    before: i64,
    after: i64,
    grace: i64,
}

impl JoinWindows {
    /// Joins records that are at most `difference` apart, with no grace period.
    pub fn of(difference: Duration) -> JoinWindows {
        JoinWindows {
            before: millis(difference),
            after: millis(difference),
            grace: 0,
        }
    }

    /// Sets how much earlier the other stream's record may be than this stream's.
    pub fn before(self, before: Duration) -> JoinWindows {
        let before = millis(before);
        JoinWindows { before, ..self }
    }

    /// Sets how much later the other stream's record may be than this stream's.
    pub fn after(self, after: Duration) -> JoinWindows {
        let after = millis(after);
        JoinWindows { after, ..self }
    }

    /// Sets the grace period. A record up to `grace` behind stream time still finds all its matches; results
    /// for unmatched records are delayed by the same amount.
    pub fn with_grace(self, grace: Duration) -> JoinWindows {
        let grace = millis(grace);
        JoinWindows { grace, ..self }
    }

    /// How much earlier and how much later the partners of a side's record may be.
    fn around(&self, side: Side) -> (i64, i64) {
        match side {
            Side::Left => (self.before, self.after),
            Side::Right => (self.after, self.before),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Inner,
    Left,
    Outer,
}

impl Kind {
    /// Whether a side's records make a result without a partner.
    fn keeps(self, side: Side) -> bool {
        self == Kind::Outer || (self, side) == (Kind::Left, Side::Left)
    }

    /// What Java puts behind a join's name for the stores of the left side, the right side, and unmatched records.
    fn suffixes(self) -> (&'static str, &'static str, Option<&'static str>) {
        match self {
            Kind::Inner => ("-this-join-store", "-other-join-store", None),
            Kind::Left => (
                "-this-join-store",
                "-outer-other-join-store",
                Some("-left-shared-join-store"),
            ),
            Kind::Outer => (
                "-outer-this-join-store",
                "-outer-other-join-store",
                Some("-outer-shared-join-store"),
            ),
        }
    }
}

/// Yields nothing for what its kind of join has no result of.
type Joiner<L, R, O> = Arc<dyn Fn(Option<&L>, Option<&R>) -> Option<O> + Send + Sync>;

impl<K: Storable, V: Storable> Stream<K, V> {
    /// Windowed inner join: emits a result for each pair of records with equal keys within the join window,
    /// with the later of their timestamps. Records with a null key or value are dropped and counted. So is a
    /// record that is too old to be stored, although it still joins with the retained records.
    ///
    /// The streams must be co-partitioned. A stream whose keys have changed is repartitioned through
    /// `APPLICATION-NAME-left-repartition` or `-right-`. Records are retained for the window size plus the
    /// grace period, in the [`ByWindow`] stores `NAME-this-join-store` and `NAME-other-join-store`. Each task
    /// also caches up to 7 MiB or 131,072 of each stream's latest records; if a window holds more, every
    /// record causes a disk read.
    ///
    /// ```no_run
    /// use std::time::Duration;
    /// use gracchus_streams::{JoinWindows, StreamsBuilder};
    ///
    /// let builder = StreamsBuilder::new();
    /// let (orders, payments) = (builder.stream::<i64, String>("orders"), builder.stream::<i64, f64>("payments"));
    /// let within_an_hour = JoinWindows::of(Duration::from_secs(3600)).before(Duration::ZERO);
    /// orders
    ///     .join(&payments, "paid", within_an_hour, |order, amount| format!("{order}: {amount}"))
    ///     .to("paid-orders");
    /// ```
    pub fn join<V2: Storable, O: Data>(
        &self,
        other: &Stream<K, V2>,
        name: impl Into<Materialized>,
        windows: JoinWindows,
        join: impl Fn(&V, &V2) -> O + Send + Sync + 'static,
    ) -> Stream<K, O> {
        let joiner: Joiner<V, V2, O> = Arc::new(move |left, right| Some(join(left?, right?)));
        self.join_within(other, &name.into(), windows, Kind::Inner, joiner)
    }

    /// Windowed left join: like [`Stream::join`], but an unmatched record of this stream also produces a
    /// result, with its own timestamp. It is emitted when stream time passes the window end plus the grace
    /// period, or immediately if the key is null. Stream time advances only with records. The stores are
    /// `NAME-this-join-store`, `NAME-outer-other-join-store` and `NAME-left-shared-join-store`.
    pub fn left_join<V2: Storable, O: Data>(
        &self,
        other: &Stream<K, V2>,
        name: impl Into<Materialized>,
        windows: JoinWindows,
        join: impl Fn(&V, Option<&V2>) -> O + Send + Sync + 'static,
    ) -> Stream<K, O> {
        let joiner: Joiner<V, V2, O> = Arc::new(move |left, right| Some(join(left?, right)));
        self.join_within(other, &name.into(), windows, Kind::Left, joiner)
    }

    /// Windowed outer join: like [`Stream::left_join`], for the unmatched records of both streams. The stores
    /// are `NAME-outer-this-join-store`, `NAME-outer-other-join-store` and `NAME-outer-shared-join-store`.
    pub fn outer_join<V2: Storable, O: Data>(
        &self,
        other: &Stream<K, V2>,
        name: impl Into<Materialized>,
        windows: JoinWindows,
        join: impl Fn(Option<&V>, Option<&V2>) -> O + Send + Sync + 'static,
    ) -> Stream<K, O> {
        let joiner: Joiner<V, V2, O> = Arc::new(move |left, right| Some(join(left, right)));
        self.join_within(other, &name.into(), windows, Kind::Outer, joiner)
    }

    fn join_within<V2: Storable, O: Data>(
        &self,
        other: &Stream<K, V2>,
        store: &Materialized,
        windows: JoinWindows,
        kind: Kind,
        joiner: Joiner<V, V2, O>,
    ) -> Stream<K, O> {
        let builder = &self.builder;
        builder.expect_same(&other.builder);
        let null_keys = |side| {
            if kind.keeps(side) {
                NullKeys::Keep
            } else {
                NullKeys::Drop
            }
        };
        let by = if self.is_rekeyed {
            &other.partitioner
        } else {
            &self.partitioner
        }
        .as_ref();
        let left = self.partitioned_like(by, &format!("{}-left", store.name), null_keys(Side::Left));
        let right = other.partitioned_like(by, &format!("{}-right", store.name), null_keys(Side::Right));
        let parents = [
            builder.add_step("KSTREAM-JOINTHIS", &[left.node], |record, context| {
                context.forward(record.map_value(|_, value| Either::Left(value)))
            }),
            builder.add_step("KSTREAM-JOINOTHER", &[right.node], |record, context| {
                context.forward(record.map_value(|_, value| Either::Right(value)))
            }),
        ];
        let size = windows.before.saturating_add(windows.after);
        let segments = Segments::new(Shape::Duplicates, size.saturating_add(windows.grace)).inclusive();
        let (mut topology, (this, that, shared)) = (builder.topology(), kind.suffixes());
        topology.copartition(left.node, right.node);
        let this = suffixed(store, this).add_to(&mut topology, ByWindow::<K, V>::of(segments, size));
        let that = suffixed(store, that).add_to(&mut topology, ByWindow::<K, V2>::of(segments, size));
        let shared = shared.map(|it| suffixed(store, it).add_to(&mut topology, Untyped(Arc::new(BySide))));
        drop(topology);
        let mut stores = vec![this.id(), that.id()];
        stores.extend(shared.as_ref().map(|handle| handle.id()));
        // Few records are later than this, however long the grace.
        let span = size.saturating_add(windows.grace.min(size / 2 + 1_000));
        let waits = [windows.before, windows.after].map(|wait| wait.saturating_add(windows.grace));
        let node = builder.add_processor("KSTREAM-JOIN", &parents, &stores, move |setup| {
            let shared = shared.as_ref().map(|handle| setup.store(handle)).transpose()?;
            let sides = Sides {
                histories: [setup.store(&that)?.timed, setup.store(&this)?.timed]
                    .map(|it| History::new(it, span)),
                unmatched: shared.map(|store| Unmatched::new(store, waits)),
                partners: Partners::default(),
                time: None,
                windows,
                kind,
            };
            Ok(Joining(sides, joiner.clone()))
        });
        left.with_same_keys(node)
    }
}

#[derive(Clone)]
enum Either<L, R> {
    Left(L),
    Right(R),
}

/// What a task knows of both streams.
struct Sides {
    /// By side.
    histories: [History; 2],
    unmatched: Option<Unmatched>,
    partners: Partners,
    /// The newest timestamp that has come here; `None` before the first record since the start.
    time: Option<i64>,
    windows: JoinWindows,
    kind: Kind,
}

impl Sides {
    /// Moves the time on to a record's, and yields it.
    #[inline]
    fn advance(&mut self, timestamp: i64, resumed_at: i64) -> i64 {
        let [right, left] = &mut self.histories;
        let before = self
            .time
            .unwrap_or_else(|| right.resume(resumed_at).max(left.resume(resumed_at)));
        *self.time.insert(before.max(timestamp))
    }

    /// Keeps a record of a side, and forwards what it makes with its partners, or without.
    #[inline]
    fn meet<K: Storable, T: Storable, U: Storable, O: Data>(
        &mut self,
        (side, now): (Side, i64),
        (value, record): (T, Record<K, ()>),
        join: impl Fn(&T, Option<&U>) -> Option<O>,
        context: &mut Context<'_, K, O>,
    ) -> Result {
        let (own, time) = (&mut self.histories[side as usize], record.timestamp);
        if !own.timed.select_value(&value)? {
            context.drop_record("null value");
            return Ok(());
        }
        if !own.timed.select(&record.key)? {
            if !self.kind.keeps(side) {
                context.drop_record(NULL_KEY);
                return Ok(());
            }
            return forward(record, join(&value, None), context);
        }
        if !own.keep(time)? {
            context.drop_record("window expired");
        }
        let (other, (before, after)) = (
            &mut self.histories[side.other() as usize],
            self.windows.around(side),
        );
        // A format may give a key other bytes in another store.
        other.timed.select(&record.key)?;
        other.find(
            time.saturating_sub(before)..=time.saturating_add(after),
            &mut self.partners,
        )?;
        let partners = self.partners.iter();
        if let Some(unmatched) = &mut self.unmatched {
            if partners.len() == 0 && self.kind.keeps(side) {
                return match time < unmatched.open_from(side, now) {
                    true => forward(record, join(&value, None), context),
                    false => unmatched.add(side, time, &record.key, &value),
                };
            }
            for (time, _) in self.partners.iter() {
                unmatched.remove(side.other(), time, &record.key)?;
            }
        }
        for (mut record, (other_time, bytes)) in std::iter::repeat_n(record, partners.len()).zip(partners) {
            record.timestamp = time.max(other_time);
            let partner = other.timed.decode(Part::Value, bytes)?;
            forward(record, join(&value, Some(&partner)), context)?;
        }
        Ok(())
    }
}

#[inline]
fn forward<K: Data, O: Data>(
    record: Record<K, ()>,
    result: Option<O>,
    context: &mut Context<'_, K, O>,
) -> Result {
    result.map_or(Ok(()), |result| context.forward(record.with_value(result)))
}

struct Joining<L, R, O>(Sides, Joiner<L, R, O>);

impl<L: Storable, R: Storable, O: Data> Joining<L, R, O> {
    /// Forwards the records whose windows have closed without a partner. As in Java, they get the present one's headers.
    fn close<K: Storable>(
        &mut self,
        now: i64,
        headers: &RecordHeaders,
        context: &mut Context<'_, K, O>,
    ) -> Result {
        let Joining(sides, joiner) = self;
        let Some(unmatched) = sides.unmatched.as_mut().filter(|it| it.is_due(now)) else {
            return Ok(());
        };
        let store = unmatched.store.clone();
        let of_values = store.context(Part::Value);
        unmatched.close(now, &mut |side, timestamp, key, value| {
            let outcome = decode(&store.context(Part::Key), Some(key)).and_then(|key| {
                let result = match side {
                    Side::Left => joiner(Some(&decode(&of_values, Some(value))?), None),
                    Side::Right => joiner(None, Some(&decode(&of_values, Some(value))?)),
                };
                let record = Record {
                    key,
                    value: (),
                    timestamp,
                    headers: headers.clone(),
                };
                forward(record, result, context)
            });
            let unsent = || Unsent::new(store.topic(), key, Some(value));
            context.environment.excuse(outcome, unsent)
        })
    }
}

impl<K: Storable, L: Storable, R: Storable, O: Data> Processor<K, Either<L, R>> for Joining<L, R, O> {
    type Key = K;
    type Value = O;

    fn process(&mut self, record: Record<K, Either<L, R>>, context: &mut Context<'_, K, O>) -> Result {
        let now = self.0.advance(record.timestamp, context.environment.resumed_at);
        self.close(now, &record.headers, context)?;
        let Joining(sides, joiner) = self;
        match record.take_value() {
            (Either::Left(value), record) => {
                let join = |left: &L, right: Option<&R>| joiner(Some(left), right);
                sides.meet((Side::Left, now), (value, record), join, context)
            }
            (Either::Right(value), record) => {
                let join = |right: &R, left: Option<&L>| joiner(left, Some(right));
                sides.meet((Side::Right, now), (value, record), join, context)
            }
        }
    }
}
