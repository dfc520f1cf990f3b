//! What a start says of the log directories: a line each, and one for what is not served.

use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use model::counted;
use storage::Shutdown;

pub(super) use model::in_units;

use broker_config::storage_dirs::OpenedDir;

use super::Replicas;

/// So many partitions that are not served are named; there may be thousands.
const NAMED: usize = 5;

impl Replicas {
    /// Says what was opened, how it had been left, and how long that took.
    pub fn log_start(&self, opened: &[OpenedDir], took: Duration) {
        for (dir, opened) in self.dirs.iter().zip(opened).filter(|(dir, _)| !dir.is_failed()) {
            let path = dir.log_dir().path().display();
            let partitions = counted(dir.member_count(), "partition");
            let left = match opened.last_shutdown.shutdown {
                _ if dir.member_count() == 0 => "nothing to load",
                Shutdown::Clean => "opened after a clean shutdown",
                Shutdown::Unclean => "recovered after an unclean shutdown",
            };
            let room = dir
                .room()
                .ok()
                .map_or_else(String::new, |(_, free)| format!(", {} free", in_units(free)));
            tracing::info!("{path}: {partitions}, {left}{room}");
        }
        self.log_totals(opened, took.as_millis());
        self.log_offline();
    }

    fn log_totals(&self, opened: &[OpenedDir], took_ms: u128) {
        let (mut loaded, mut recovered) = (0, 0);
        for (dir, opened) in self.dirs.iter().zip(opened).filter(|(dir, _)| !dir.is_failed()) {
            loaded += dir.member_count();
            if opened.last_shutdown.shutdown == Shutdown::Unclean {
                recovered += dir.member_count();
            }
        }
        if recovered == 0 {
            tracing::info!("loaded {} in {took_ms} ms", counted(loaded, "partition"));
            return;
        }
        let truncated: u64 = self.repairs().iter().map(|it| it.cut_bytes).sum();
        let replayed: u64 = self.repairs().iter().map(|it| it.replayed_bytes).sum();
        tracing::info!(
            event = "logs_recovered",
            partitions = recovered,
            truncated_bytes = truncated,
            replayed_bytes = replayed,
            "unclean shutdown: recovered {} in {took_ms} ms, truncated {}, replayed {} from the journal",
            counted(recovered, "partition"),
            counted(truncated, "byte"),
            counted(replayed, "byte")
        );
    }

    fn log_offline(&self) {
        let topics = self.topics();
        let names = topics
            .offline()
            .map(|(topic, index)| format!("{}-{index}", topic.name));
        let mut offline: Vec<String> = names.collect();
        offline.sort_unstable();
        let more = match offline.len() {
            0 => return,
            count if count <= NAMED => String::new(),
            count => format!(" and {} more", count - NAMED),
        };
        offline.truncate(NAMED);
        let named = offline.join(", ");
        tracing::error!("offline replicas on this broker: {named}{more}; requests for them are rejected");
    }
}

/// How many of the logs that a start found are open.
#[derive(Debug, Default)]
pub struct Opening {
    pub found: AtomicUsize,
    pub opened: AtomicUsize,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_told_as_people_say_them() {
        let told = [0, 1023, 1536, u64::MAX].map(in_units);
        assert_eq!(told, ["0 bytes", "1023 bytes", "1.5 KiB", "16777215.9 TiB"]);
        assert_eq!(
            counted(1, "partition") + &counted(2, "partition"),
            "1 partition2 partitions"
        );
    }
}
