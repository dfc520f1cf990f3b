//! Aggregations in windows, as the DSL has them.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use super::Windows;
use super::aggregate::{Aggregating, Fold, Merge};
use super::kinds::{Kind, Windowing};
use super::partitioner::partition_without_window;
use super::results::{Forward, Results};
use crate::dsl::{Found, GroupedStream, Materialized, Table, View};
use crate::error::Result;
use crate::record::Storable;
use crate::state::{
    BySession, ByWindow, Segments, SessionWindow, Shape, StoreId, TimeWindow, Timed, Window, Windowed, millis,
};
use crate::topology::{Setup, Topology};

/// When a windowed aggregation emits results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EmitStrategy {
    /// On every update; with caching, only a window's last update before each commit.
    #[default]
    OnWindowUpdate,
    /// Once, when stream time closes the window. The store keeps an extra time index, which is not written to
    /// the changelog.
    OnWindowClose,
}

/// A grouped, windowed stream, ready for aggregation: Java's `TimeWindowedKStream` and
/// `SessionWindowedKStream`.
///
/// A record is dropped and counted if its key is null, and once for each of its windows that has closed. The
/// store is a [`ByWindow`] or [`BySession`] of the key and the aggregate. A result has the largest timestamp
/// of its inputs.
///
/// ```no_run
/// use std::time::Duration;
/// use gracchus_streams::{EmitStrategy, StreamsBuilder, TimeWindows};
///
/// let minutes = TimeWindows::tumbling(Duration::from_secs(60)).with_grace(Duration::from_secs(5));
/// let builder = StreamsBuilder::new();
/// builder
///     .stream::<String, String>("clicks")
///     .group_by_key()
///     .windowed_by(minutes)
///     .emit(EmitStrategy::OnWindowClose)
///     .count("clicks-a-minute")
///     .to_stream()
///     .to("click-counts");
/// ```
#[derive(Clone)]
#[must_use = "a windowed stream does nothing until it is aggregated"]
pub struct WindowedStream<K, V, W = TimeWindow> {
    grouped: GroupedStream<K, V>,
    settings: Settings,
    window: PhantomData<W>,
}

#[derive(Clone, Copy)]
struct Settings {
    windowing: Windowing,
    retention: i64,
    strategy: EmitStrategy,
}

impl<K: Storable, V: Storable> GroupedStream<K, V> {
    /// Windows the stream, for aggregation by key and window.
    pub fn windowed_by<W: Windows>(&self, windows: W) -> WindowedStream<K, V, W::Window> {
        let windowing = windows.windowing();
        WindowedStream {
            grouped: self.clone(),
            settings: Settings {
                windowing,
                retention: windowing.least_retention(),
                strategy: EmitStrategy::default(),
            },
            window: PhantomData,
        }
    }
}

type Open = Arc<dyn Fn(&mut Setup<'_>) -> Result<Timed> + Send + Sync>;

impl Settings {
    fn segments(&self, store: &Materialized, topology: &mut Topology) -> Segments {
        let (name, least) = (&store.name, self.windowing.least_retention());
        if let Some(words) = self.windowing.mistake() {
            topology.refuse(format!("`{name}`: {words}"));
        } else if self.retention < least {
            topology.refuse(format!(
                "the retention of store `{name}` is {} ms, but its windows need at least {least} ms",
                self.retention
            ));
        }
        let mut segments = match self.windowing.kind {
            Kind::Hopping { .. } => Segments::new(Shape::Windows, self.retention),
            Kind::Sliding => Segments::new(Shape::Windows, self.retention).inclusive(),
            Kind::Session => Segments::new(Shape::Sessions, self.retention).inclusive(),
        };
        segments.is_indexed = self.strategy == EmitStrategy::OnWindowClose;
        segments
    }

    fn add_store<K: Storable, A: Storable>(
        &self,
        store: &Materialized,
        topology: &mut Topology,
    ) -> (StoreId, Open) {
        let segments = self.segments(store, topology);
        if self.windowing.kind == Kind::Session {
            let handle = store.add_to(topology, BySession::<K, A>::of(segments));
            return (
                handle.id(),
                Arc::new(move |setup| Ok(setup.store(&handle)?.timed)),
            );
        }
        let handle = store.add_to(topology, ByWindow::<K, A>::of(segments, self.windowing.size));
        (
            handle.id(),
            Arc::new(move |setup| Ok(setup.store(&handle)?.timed)),
        )
    }
}

impl<K: Storable, V: Storable, W: Window> WindowedStream<K, V, W> {
    /// Sets when results are emitted.
    pub fn emit(mut self, strategy: EmitStrategy) -> WindowedStream<K, V, W> {
        self.settings.strategy = strategy;
        self
    }

    /// Sets the store's retention, to keep closed windows available to queries. It is measured from the start
    /// of a time window or the end of a session. The minimum and default is the grace period plus the window
    /// size (time windows), twice the time difference (sliding windows) or the inactivity gap (sessions).
    pub fn with_retention(mut self, retention: Duration) -> WindowedStream<K, V, W> {
        self.settings.retention = millis(retention);
        self
    }

    /// Counts the records per key and window.
    pub fn count(&self, store: impl Into<Materialized>) -> Table<Windowed<K, W>, i64> {
        let fold = Arc::new(|_: &K, _: V, count: Option<i64>| count.unwrap_or(0) + 1);
        self.fold(
            &store.into(),
            fold,
            Arc::new(|_, so_far, count| so_far.unwrap_or(0) + count),
        )
    }

    /// Combines the values per key and window with `reduce(aggregate, value)`, starting from the first value.
    /// `reduce` also merges sessions.
    pub fn reduce(
        &self,
        store: impl Into<Materialized>,
        reduce: impl Fn(V, V) -> V + Send + Sync + 'static,
    ) -> Table<Windowed<K, W>, V> {
        let merge: Merge<K, V> = Arc::new(move |_, so_far, value| match so_far {
            Some(so_far) => reduce(so_far, value),
            None => value,
        });
        let add = merge.clone();
        self.fold(
            &store.into(),
            Arc::new(move |key, value, so_far| add(key, so_far, value)),
            merge,
        )
    }

    fn fold<A: Storable>(
        &self,
        store: &Materialized,
        fold: Fold<K, V, A>,
        merge: Merge<K, A>,
    ) -> Table<Windowed<K, W>, A> {
        let stream = self.grouped.partitioned(&store.name);
        let (
            builder,
            Settings {
                windowing, strategy, ..
            },
        ) = (&stream.builder, self.settings);
        let (id, open) = self.settings.add_store::<K, A>(store, &mut builder.topology());
        let (open_view, is_caching) = (open.clone(), store.is_caching);
        let node = builder.add_processor("KSTREAM-AGGREGATE", &[stream.node], &[id], move |setup| {
            let forward = match strategy {
                EmitStrategy::OnWindowClose => Forward::AtClose,
                EmitStrategy::OnWindowUpdate if is_caching && setup.is_caching() => Forward::AtCommit,
                EmitStrategy::OnWindowUpdate => Forward::Immediately,
            };
            Ok(Aggregating {
                results: Results::new(open(setup)?, windowing, forward),
                fold: fold.clone(),
                merge: merge.clone(),
                found: Vec::new(),
                window: PhantomData::<W>,
            })
        });
        builder.topology().note_closing(node, windowing.closing());
        let view = View::new(vec![id], move |setup| {
            let mut timed = open_view(setup)?;
            Ok(Box::new(move |key: &Windowed<K, W>| {
                match timed.select(&key.key)? {
                    true => timed.get(windowing.slot_of(key.window)).map(Found::from),
                    false => Ok(Found::NullKey),
                }
            }))
        });
        let partitioner = partition_without_window(W::BYTES, stream.partitioner.clone());
        Table::new(builder, node, view).partitioned_by(Some(partitioner))
    }
}

impl<K: Storable, V: Storable> WindowedStream<K, V, TimeWindow> {
    /// Aggregates the values per key and window with `add(key, value, aggregate)`, starting from `initial()`.
    pub fn aggregate<A: Storable>(
        &self,
        store: impl Into<Materialized>,
        initial: impl Fn() -> A + Send + Sync + 'static,
        add: impl Fn(&K, V, A) -> A + Send + Sync + 'static,
    ) -> Table<Windowed<K>, A> {
        let fold = move |key: &K, value, so_far: Option<A>| add(key, value, so_far.unwrap_or_else(&initial));
        self.fold(
            &store.into(),
            Arc::new(fold),
            Arc::new(|_, _, never_merged| never_merged),
        )
    }
}

impl<K: Storable, V: Storable> WindowedStream<K, V, SessionWindow> {
    /// Aggregates the values per key and session. For each record it starts from `initial()`, merges the
    /// sessions within the gap, earliest first, with `merge(key, aggregate, session)`, then calls
    /// `add(key, value, aggregate)`. Tombstones are emitted for the merged sessions.
    pub fn aggregate<A: Storable>(
        &self,
        store: impl Into<Materialized>,
        initial: impl Fn() -> A + Send + Sync + 'static,
        add: impl Fn(&K, V, A) -> A + Send + Sync + 'static,
        merge: impl Fn(&K, A, A) -> A + Send + Sync + 'static,
    ) -> Table<Windowed<K, SessionWindow>, A> {
        let initial = Arc::new(initial);
        let first = initial.clone();
        let fold = move |key: &K, value, so_far: Option<A>| add(key, value, so_far.unwrap_or_else(&*first));
        let merge =
            move |key: &K, so_far: Option<A>, next| merge(key, so_far.unwrap_or_else(&*initial), next);
        self.fold(&store.into(), Arc::new(fold), Arc::new(merge))
    }
}
