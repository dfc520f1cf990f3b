//! The built binary, as a person and as a script call it, with a broker of its own.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod cluster;
mod descriptors;
mod exit_codes;
mod full_disk;
mod gracchus;
mod memory;
mod perf;
mod records;
mod scripts;
mod settings;
mod share_groups;
mod sharing;
mod start;
mod waiting;
mod walk;
