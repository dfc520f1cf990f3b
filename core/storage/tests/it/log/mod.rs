//! Appends and reads on a simulated disk, through the public API.

mod append;
mod compressed;
mod producers;
mod reading;
#[path = "../../../src/log/tests/support.rs"]
pub(crate) mod support;
