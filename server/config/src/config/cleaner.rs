//! What compaction may take of a node.

use std::time::Duration;

use super::reader::Reader;

/// The least memory of a thread, as Apache Kafka has it.
const MAP_BYTES_MIN: usize = 1 << 20;

/// Compaction.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CleanerConfig {
    /// Threads that compact; none where it is switched off.
    pub threads: usize,
    /// How long they wait when there is nothing to do.
    pub backoff: Duration,
    /// The memory of each for the newest offsets of keys.
    pub map_bytes: usize,
    /// How full that may be, from 0 to 1.
    pub load_factor: f64,
    /// How much each reads at a time.
    pub read_bytes: usize,
    /// What all of them read and write in a second at most.
    pub bytes_per_second: f64,
}

impl CleanerConfig {
    pub(super) fn read(reader: &Reader<'_>) -> CleanerConfig {
        const MAP: &str = "log.cleaner.dedupe.buffer.size";
        let is_enabled = reader.flag("log.cleaner.enable");
        let threads = if is_enabled {
            reader.threads("log.cleaner.threads")
        } else {
            0
        };
        let (all, buffer): (usize, usize) = (reader.number(MAP), reader.number("log.cleaner.io.buffer.size"));
        let map_bytes = all / threads.max(1);
        if threads > 0 && map_bytes < MAP_BYTES_MIN {
            let least = MAP_BYTES_MIN.saturating_mul(threads);
            let what = format!("it must be at least {least} (1 MiB for each of log.cleaner.threads)");
            reader.wrong(MAP, &all.to_string(), what);
        }
        const RATE: &str = "log.cleaner.io.max.bytes.per.second";
        let bytes_per_second = reader.fraction(RATE);
        if threads > 0 && (bytes_per_second.is_nan() || bytes_per_second <= 0.0) {
            reader.wrong(RATE, &bytes_per_second.to_string(), "it must be greater than 0");
        }
        let backoff_ms = reader.integer("log.cleaner.backoff.ms").unwrap_or_default();
        CleanerConfig {
            threads,
            backoff: Duration::from_millis(backoff_ms.unsigned_abs()),
            map_bytes,
            load_factor: reader.fraction("log.cleaner.io.buffer.load.factor"),
            // Half of it is for what is written.
            read_bytes: buffer / threads.max(1) / 2,
            bytes_per_second,
        }
    }

    /// Apache Kafka refuses exactly the minimum. A dynamic change to it is refused here too, but a node that has it still starts.
    pub fn check_change(&self, before: &CleanerConfig) -> Result<(), String> {
        if self.threads > 0 && self.map_bytes == MAP_BYTES_MIN && self.map_bytes != before.map_bytes {
            return Err(
                "log.cleaner.dedupe.buffer.size must be more than 1 MiB per cleaner thread".to_owned(),
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::NodeConfig;
    use testkit::settings;

    #[test]
    fn threads_share_what_compaction_may_take() {
        let cleaner =
            |more: &[(&str, &str)]| NodeConfig::from_properties(settings(more)).map(|it| it.cleaner);
        let plain = cleaner(&[]).unwrap();
        assert_eq!(
            (plain.threads, plain.map_bytes, plain.read_bytes),
            (1, 128 << 20, 256 << 10)
        );
        let four = cleaner(&[
            ("log.cleaner.threads", "4"),
            ("log.cleaner.dedupe.buffer.size", "4194304"),
        ]);
        assert_eq!(four.unwrap().map_bytes, 1 << 20);
        assert_eq!(cleaner(&[("log.cleaner.enable", "false")]).unwrap().threads, 0);
        let little = cleaner(&[("log.cleaner.dedupe.buffer.size", "1000")]).unwrap_err();
        assert!(little.to_string().contains("at least 1048576"), "{little}");
    }
}
