//! Benchmarks, instruction counts and scale tests. Each module is a subcommand of `conformance`.
//!
//! It must not link any Gracchus code.

pub mod bench;
pub mod counts;
pub mod crowds;
pub mod growth;
pub mod tiered;
