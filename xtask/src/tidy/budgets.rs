//! How much code the house has, room by room: lines of Rust without comments, blank lines and tests.
//!
//! Printed and never judged: a limit was an edit in every commit that grew a room, and stopped none.

use super::source::Source;

/// What counts together, and the paths it has.
const ROOMS: &[(&str, &[&str])] = &[
    ("wire", &["core/wire/", "core/wire-derive/"]),
    ("storage", &["core/disk/", "core/storage/"]),
    ("replication", &["core/replication/"]),
    (
        "metadata",
        &["core/metadata/", "core/controller/", "core/quorum/"],
    ),
    ("coordinator", &["core/coordinator/", "core/share/"]),
    ("balancer", &["core/balancer/"]),
    ("broker", &["server/", "crates/broker/", "net/transport/"]),
    ("identity", &["net/identity/"]),
    (
        "client",
        &[
            "crates/client/",
            "crates/schemas/",
            "crates/test-cluster/",
            "crates/python/",
        ],
    ),
    ("streams", &["crates/streams/"]),
    ("tools", &["tools/", "crates/cli/", "crates/views/"]),
    (
        "http",
        &[
            "services/web/",
            "services/registry/",
            "services/rest/",
            "services/console/",
            "sql/",
        ],
    ),
    ("proof", &["testing/", "xtask/"]),
    ("bench", &["bench/"]),
    ("the whole house", &[""]),
];

/// The lines of each room, in words.
pub(super) fn usage(sources: &[Source]) -> String {
    let rows = ROOMS
        .iter()
        .map(|(name, paths)| format!("{name} {}", lines_under(sources, paths)));
    format!("lines of code: {}", rows.collect::<Vec<_>>().join(", "))
}

fn lines_under(sources: &[Source], paths: &[&str]) -> usize {
    sources
        .iter()
        .filter(|source| paths.iter().any(|path| source.path.starts_with(path)))
        .map(Source::code_lines)
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_room_counts_its_folders_only() {
        let sources = [
            Source::new("core/storage/src/lib.rs", "use a;\n".repeat(3)),
            Source::new("core/storage/src/tests.rs", "use a;\n".repeat(90)),
            Source::new("core/wire/src/lib.rs", "use a;\n".repeat(5)),
        ];
        let usage = usage(&sources);
        assert!(usage.contains("wire 5, storage 3, replication 0"), "{usage}");
        assert!(usage.ends_with("the whole house 8"), "{usage}");
    }
}
