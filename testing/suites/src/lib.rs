//! Third-party test suites, and comparisons and mixed clusters with Apache Kafka. Each module is a subcommand of `conformance`.
//!
//! It must not link any Gracchus code.

pub mod clients;
pub mod dashboard;
pub mod differ;
pub mod files;
pub mod import;
pub mod interop;
pub mod mixed;
pub mod moving;
pub mod security;
