//! How many files the process may have open, and who gets how many of them (rule 111). A log has one open while it is
//! appended to, and each connection is one.

use rustix::process::{Resource, Rlimit};

/// macOS reports no hard limit, but is only sure to allow this many.
const MACOS_OPEN_MAX: u64 = 10_240;

/// Kept for what comes and goes, such as old segments that are read: so many, or a part of a small limit.
const RESERVED: usize = 256;
const RESERVED_PART: usize = 8;

/// The limit of open files, `ulimit -n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Descriptors {
    pub all: usize,
}

impl Descriptors {
    /// The limit of this process, after its soft one was raised to the hard one.
    pub fn of_process() -> Descriptors {
        let limit = rustix::process::getrlimit(Resource::Nofile);
        let raised = Rlimit {
            current: limit.maximum.or(limit.current.max(Some(MACOS_OPEN_MAX))),
            maximum: limit.maximum,
        };
        let current = match rustix::process::setrlimit(Resource::Nofile, raised) {
            Ok(()) => raised.current,
            Err(_) => limit.current,
        };
        Descriptors {
            all: current.map_or(usize::MAX, |all| usize::try_from(all).unwrap_or(usize::MAX)),
        }
    }

    fn reserved(self) -> usize {
        RESERVED.min(self.all / RESERVED_PART)
    }

    /// The most connections: half of all.
    pub fn for_connections(self) -> usize {
        (self.all / 2).max(1)
    }

    /// The most logs that keep their file open beside that many connections.
    pub fn for_open_logs(self, connections: usize) -> usize {
        let others = self.reserved() + connections.min(self.for_connections());
        self.all.saturating_sub(others).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_connections_and_the_rest_have_room_beside_each_other() {
        for all in [64, 1024, 4096, 1 << 20, usize::MAX] {
            let descriptors = Descriptors { all };
            let connections = descriptors.for_connections();
            let made = descriptors.for_open_logs(usize::MAX);
            assert!(made + connections + descriptors.reserved() <= all, "{all}");
            assert!(made >= all / 4, "{all}");
            assert!(descriptors.for_open_logs(10) > made, "{all}");
        }
    }

    #[test]
    fn the_process_may_open_as_many_files_as_the_system_lets_it() {
        let all = Descriptors::of_process().all;
        let limit = rustix::process::getrlimit(Resource::Nofile);
        assert_eq!(limit.current, limit.maximum);
        assert_eq!(limit.current.map_or(usize::MAX, |limit| limit as usize), all);
    }
}
