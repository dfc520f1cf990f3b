//! Aggregations in windows, as the DSL has them.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use super::aggregate::{Aggregating, Fold, Merge};
use super::kinds::{Kind, Windowing};
use super::results::{Forward, Results};
use super::windowed::partition_without_window;
use super::{SessionWindow, TimeWindow, Window, Windowed, Windows, millis};
use crate::dsl::{Found, GroupedStream, Materialized, Table, View};
use crate::error::Result;
use crate::processor::Setup;
use crate::record::Storable;
use crate::state::{BySession, ByWindow, Segments, Shape, Timed};
use crate::topology::{StoreId, Topology};

/// When a windowed aggregation forwards results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EmitStrategy {
    /// Whenever a window changes; with caching, its last change before each commit.
    #[default]
    OnWindowUpdate,
    /// Once, when a record's timestamp closes the window. The store keeps an index by time for it, in no changelog.
    OnWindowClose,
}

/// A grouped stream in windows, to be aggregated: Java's `TimeWindowedKStream` and `SessionWindowedKStream`.
///
/// A record is left out and counted where its key is null, and for each of its windows that is closed. The store is a
/// [`ByWindow`] or a [`BySession`] of the key and the aggregate. A result has the newest timestamp of all that went into it.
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
#[must_use = "it is not aggregated"]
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
    /// The same records, to be aggregated by key and window.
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
                "`{name}` keeps its windows for {} ms, and they need {least}",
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
    /// Chooses when results are forwarded.
    pub fn emit(mut self, strategy: EmitStrategy) -> WindowedStream<K, V, W> {
        self.settings.strategy = strategy;
        self
    }

    /// Keeps windows for queries longer than they are open. It counts from the start of a time window and from the end of
    /// a session; the least, and the default, is the grace plus the size, twice the difference, or the gap.
    pub fn with_retention(mut self, retention: Duration) -> WindowedStream<K, V, W> {
        self.settings.retention = millis(retention);
        self
    }

    /// How many records each key has in each window.
    pub fn count(&self, store: impl Into<Materialized>) -> Table<Windowed<K, W>, i64> {
        let fold = Arc::new(|_: &K, _: V, count: Option<i64>| count.unwrap_or(0) + 1);
        self.fold(
            &store.into(),
            fold,
            Arc::new(|_, so_far, count| so_far.unwrap_or(0) + count),
        )
    }

    /// Each window's first value, combined with each that follows: `reduce(so_far, value)`. It merges sessions too.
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
    /// For each key and window what `initial` makes, with each value added to it: `add(key, value, so_far)`.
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
    /// For each record what `initial` makes, with the sessions that it reaches merged into it, the earliest first, as
    /// `merge(key, so_far, session)`, and then its value added, as `add(key, value, so_far)`. Those sessions get tombstones.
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
