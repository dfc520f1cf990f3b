//! The broker over real sockets, in this process.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod access_table;
mod acls;
mod bad_input;
mod cluster;
mod compaction;
mod configs;
mod consumer_groups;
mod copies;
mod data;
mod deposed;
mod disks;
mod forwarding;
mod groups;
mod kafka_files;
mod listeners;
mod log_dir_moves;
mod metadata_fetch;
mod mirror_maker;
mod moves;
mod otlp;
mod quotas;
mod raft_metrics;
mod reactor;
mod readiness;
mod rights;
mod sasl;
mod scrubbing;
mod share_fetch;
mod share_state;
mod start;
mod streams_groups;
mod support;
mod telemetry;
mod tls;
mod tokens;
mod topics;
mod transactions;
mod users;
mod voters;
mod zookeeper;
