//! The commands, one file each. What a command does stands here once, for `gracchus` and for the scripts' names alike.

pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod consume;
pub(crate) mod consume_shared;
pub(crate) mod dev;
pub(crate) mod group;
pub(crate) mod log;
pub(crate) mod partition;
pub(crate) mod partitions;
pub(crate) mod perf;
pub(crate) mod produce;
pub(crate) mod progress;
pub(crate) mod quorum;
pub(crate) mod record_filter;
pub(crate) mod record_format;
pub(crate) mod record_input;
pub(crate) mod records;
pub(crate) mod reset;
mod seed;
pub(crate) mod server;
pub(crate) mod settings;
pub(crate) mod share_group;
pub(crate) mod storage;
pub(crate) mod streams_group;
pub(crate) mod top;
pub(crate) mod topic;
pub(crate) mod transaction;
