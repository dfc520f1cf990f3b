//! What the system knows of this process.

use std::fs;

use super::page::{Kind, Page};

pub fn write(page: &mut Page) {
    if let Some(us) = cpu_us() {
        page.one(
            "process_cpu_seconds_total",
            Kind::Counter,
            "Total CPU time of all threads, in seconds.",
            us as f64 / 1e6,
        );
    }
    if let Some(bytes) = resident_bytes() {
        page.gauge(
            "process_resident_memory_bytes",
            "Resident memory in bytes.",
            bytes,
        );
    }
    if let Ok(open) = platform::current().open_descriptors() {
        page.gauge("process_open_fds", "Open file descriptors.", open);
    }
    if let Some(most) = rustix::process::getrlimit(rustix::process::Resource::Nofile).current {
        page.gauge("process_max_fds", "The limit on open file descriptors.", most);
    }
    let io = fs::read_to_string("/proc/self/io").unwrap_or_default();
    for (name, what, help) in [
        (
            "kafka_server_kafkaserver_linux_disk_read_bytes",
            "\nread_bytes:",
            "Bytes read from disk.",
        ),
        (
            "kafka_server_kafkaserver_linux_disk_write_bytes",
            "\nwrite_bytes:",
            "Bytes written to disk.",
        ),
    ] {
        if let Some(bytes) = number_after(&io, what) {
            page.one(name, Kind::Counter, help, bytes);
        }
    }
}

/// The CPU time of all threads, in microseconds.
pub fn cpu_us() -> Option<u64> {
    let spent = cpu_ticks(&fs::read_to_string("/proc/self/stat").ok()?)?;
    Some(spent.saturating_mul(1_000_000) / platform::clock_ticks_per_second())
}

pub fn resident_bytes() -> Option<u64> {
    Some(number_after(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS:")? * 1024)
}

/// The CPU time of the threads of this process whose names begin so, in microseconds.
pub(crate) fn cpu_us_of_threads(name: &str) -> u64 {
    let ticks = platform::clock_ticks_per_second();
    let Ok(threads) = fs::read_dir("/proc/self/task") else {
        return 0;
    };
    let stats = threads.filter_map(|thread| fs::read_to_string(thread.ok()?.path().join("stat")).ok());
    let of_name = stats.filter(|stat| {
        let called = stat.split_once('(').map(|(_, rest)| rest);
        called.is_some_and(|called| called.starts_with(name))
    });
    let spent: u64 = of_name.filter_map(|stat| cpu_ticks(&stat)).sum();
    spent.saturating_mul(1_000_000) / ticks
}

/// User and system time. The name stands in brackets and may hold anything, so the fields are counted from behind it.
fn cpu_ticks(stat: &str) -> Option<u64> {
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_whitespace().skip(11);
    let (user, system) = (fields.next()?, fields.next()?);
    Some(user.parse::<u64>().ok()? + system.parse::<u64>().ok()?)
}

fn number_after(text: &str, name: &str) -> Option<u64> {
    let (_, rest) = text.split_once(name)?;
    rest.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_times_of_a_process_are_found_whatever_it_is_called() {
        let stat = "12 (a) b (c) S 1 2 3 4 5 6 7 8 9 10 70 30 0 0";
        assert_eq!(cpu_ticks(stat), Some(100));
        assert_eq!(cpu_ticks("12 (a) S 1"), None);
        assert_eq!(number_after("VmRSS:\t  12 kB\n", "VmRSS:"), Some(12));
    }
}
