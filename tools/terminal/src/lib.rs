//! What every program of the `gracchus` binary shares: output, progress bars, exit codes, signals and logging.

pub mod bar;
pub mod exit;
pub mod failure;
pub mod log_fields;
pub mod log_json;
pub mod log_levels;
pub mod log_line;
pub(crate) mod log_targets;
pub mod output;
pub mod runtime;
pub mod signals;
pub mod times;
