//! Where a topology reads, and where it writes.

use std::sync::Arc;

/// A topic that a source reads or a sink writes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// A user-managed topic with exactly this name.
    Named(String),
    /// An internal topic, from [`Topology::add_repartition_topic`](crate::Topology::add_repartition_topic).
    Repartition(String),
}

impl From<&str> for Topic {
    fn from(name: &str) -> Topic {
        Topic::Named(name.to_owned())
    }
}

impl From<String> for Topic {
    fn from(name: String) -> Topic {
        Topic::Named(name)
    }
}

pub(crate) type Timestamps<K, V> = Arc<dyn Fn(&K, &V, i64) -> i64 + Send + Sync>;
pub(crate) type Partitioner<K, V> = Arc<dyn Fn(&K, &V, Option<&[u8]>, i32) -> Option<i32> + Send + Sync>;
type Chooser<K, V> = Arc<dyn Fn(&K, &V) -> String + Send + Sync>;

/// The topics and timestamp extractor of a source node: Java's `Consumed`.
pub struct Source<K, V> {
    pub(crate) topics: Vec<Topic>,
    pub(crate) timestamps: Option<Timestamps<K, V>>,
}

impl<K, V> Source<K, V> {
    /// Reads one topic.
    pub fn topic(topic: impl Into<Topic>) -> Source<K, V> {
        Source::topics([topic])
    }

    /// Reads several topics. The available records are processed in timestamp order.
    pub fn topics(topics: impl IntoIterator<Item = impl Into<Topic>>) -> Source<K, V> {
        Source {
            topics: topics.into_iter().map(Into::into).collect(),
            timestamps: None,
        }
    }

    /// Sets the timestamp extractor, which computes the event time from the key, the value and the record
    /// timestamp, in milliseconds since the Unix epoch. Records with a negative event time are dropped.
    #[must_use]
    pub fn with_timestamps(
        mut self,
        of: impl Fn(&K, &V, i64) -> i64 + Send + Sync + 'static,
    ) -> Source<K, V> {
        self.timestamps = Some(Arc::new(of));
        self
    }
}

impl<K, V, T: Into<Topic>> From<T> for Source<K, V> {
    fn from(topic: T) -> Source<K, V> {
        Source::topic(topic)
    }
}

pub(crate) enum Destination<K, V> {
    Fixed(Topic),
    Chosen(Chooser<K, V>),
}

/// The topic and partitioner of a sink node: Java's `Produced`. By default the serialized key determines the
/// partition, as in Java.
pub struct Sink<K, V> {
    pub(crate) destination: Destination<K, V>,
    pub(crate) partitioner: Option<Partitioner<K, V>>,
    /// Whether a record whose key is null is left out, and counted.
    pub(crate) drops_null_keys: bool,
}

impl<K, V> Sink<K, V> {
    /// Writes to one topic.
    pub fn topic(topic: impl Into<Topic>) -> Sink<K, V> {
        Sink {
            destination: Destination::Fixed(topic.into()),
            partitioner: None,
            drops_null_keys: false,
        }
    }

    /// Chooses the topic for each record from its key and value.
    pub fn chosen_by(choose: impl Fn(&K, &V) -> String + Send + Sync + 'static) -> Sink<K, V> {
        Sink {
            destination: Destination::Chosen(Arc::new(choose)),
            partitioner: None,
            drops_null_keys: false,
        }
    }

    /// Sets a partitioner, which receives the key, the value, the serialized key and the partition count.
    /// `None` selects default partitioning. Requires a sink with one fixed topic.
    #[must_use]
    pub fn with_partitioner(
        mut self,
        choose: impl Fn(&K, &V, Option<&[u8]>, i32) -> Option<i32> + Send + Sync + 'static,
    ) -> Sink<K, V> {
        self.partitioner = Some(Arc::new(choose));
        self
    }
}

impl<K, V, T: Into<Topic>> From<T> for Sink<K, V> {
    fn from(topic: T) -> Sink<K, V> {
        Sink::topic(topic)
    }
}
