//! The built binary, as a person and as a script call it, with a broker of its own.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod access;
mod advice;
mod all_or_nothing;
mod balancing;
mod book;
mod cluster;
mod descriptors;
mod direct_io;
mod environment;
mod exit_codes;
mod failover;
mod filters;
mod full_disk;
mod gracchus;
mod growing;
mod guards;
mod incidents;
mod manuals;
mod memory;
mod mounts;
mod perf;
mod plans;
mod produce_input;
mod records;
mod released;
mod restarts;
mod saved_files;
mod script_input;
mod scripts;
mod secure;
mod security_settings;
mod server_properties;
mod settings;
mod share_groups;
mod sharing;
mod start;
mod streams_groups;
mod transactions;
mod voters;
mod waiting;
mod walk;
mod web;
mod web_proxies;
mod web_sign_in;
