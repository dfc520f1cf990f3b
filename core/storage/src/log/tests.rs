//! The log as a whole, on a simulated disk.

mod ages;
mod aside;
mod clock;
mod cutting;
mod damage;
mod deferred;
mod headers;
mod journaled;
mod mirrored;
mod moving;
mod old_formats;
mod preallocation;
mod ranges;
mod recovery;
mod resuming;
pub(crate) mod support;
mod tickets;
