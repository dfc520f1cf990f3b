//! Partitions windowed keys by the inner key, so that all windows of a key share a partition.

use std::sync::Arc;

use crate::dsl::KeyPartitioner;
use crate::state::{Window, Windowed};
use crate::topology::{Sink, Topic};

/// Strips the last `window_bytes` of a key, and partitions it with `inner` or else the producer's default partitioner.
pub(super) fn partition_without_window(window_bytes: usize, inner: Option<KeyPartitioner>) -> KeyPartitioner {
    Arc::new(move |bytes, partitions| {
        let key = &bytes[..bytes.len().saturating_sub(window_bytes)];
        match &inner {
            Some(choose) => choose(key, partitions),
            None => client::partition_for_key(key, partitions),
        }
    })
}

impl<K: 'static, W: Window, V: 'static> Sink<Windowed<K, W>, V> {
    /// Writes to one topic, partitioned by the inner key without its window.
    pub fn windowed(topic: impl Into<Topic>) -> Sink<Windowed<K, W>, V> {
        let choose = partition_without_window(W::BYTES, None);
        Sink::topic(topic).with_partitioner(move |_, _, key, partitions| Some(choose(key?, partitions)))
    }
}

#[cfg(test)]
mod tests {
    use crate::{SessionWindows, StreamsBuilder, TimeWindows};

    #[test]
    fn results_lie_in_the_partition_of_their_key_whatever_the_window() {
        let (builder, size) = (StreamsBuilder::new(), std::time::Duration::from_secs(1));
        let grouped = builder.stream::<String, String>("in").group_by_key();
        let of_times = grouped.windowed_by(TimeWindows::tumbling(size)).count("times");
        let of_sessions = grouped
            .windowed_by(SessionWindows::with_gap(size))
            .count("sessions");
        for (choose, bytes) in [
            (of_times.to_stream().partitioner, 8),
            (of_sessions.to_stream().partitioner, 16),
        ] {
            let key = [&b"key"[..], &vec![7; bytes]].concat();
            assert_eq!(
                choose.unwrap()(&key, 1000),
                client::partition_for_key(b"key", 1000)
            );
        }
    }
}
