//! The log as a whole, on a simulated disk.

mod ages;
mod append;
mod aside;
mod compressed;
mod cutting;
mod damage;
mod journaled;
mod mirrored;
mod moving;
mod old_formats;
mod preallocation;
mod producers;
mod ranges;
mod reading;
mod recovery;
mod resuming;
pub(crate) mod support;
mod tickets;
