//! `gracchus._native`: what the Python package needs of the client, and the calls that are made for each record.
//!
//! The shapes of confluent-kafka are Python's matter, in `python/gracchus`. No thread that is started here ever runs
//! Python: answers wait until a thread of Python asks for them, so an interpreter may end at any moment.

mod admin;
mod cluster;
mod consumer;
mod deliveries;
mod failure;
mod message;
mod producer;
mod rights;

use pyo3::prelude::*;

#[pymodule]
#[pyo3(name = "_native")]
fn native(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_class::<cluster::Cluster>()?;
    module.add_class::<consumer::Consumer>()?;
    module.add_class::<message::Message>()?;
    module.add_class::<producer::Producer>()?;
    let codes = model::ErrorCode::ALL.iter();
    let names: Vec<_> = codes.map(|code| (code.code(), code.name())).collect();
    module.add("ERROR_NAMES", names)?;
    module.add("VERSION", env!("CARGO_PKG_VERSION"))
}
