//! The one description of what the tools print as JSON and the console's API answers. Data alone: nothing here asks a cluster.
//!
//! Times are milliseconds since 1970. `console/src/api/views.ts` is generated from these types.

mod access;
mod change;
mod cluster;
mod groups;
mod operations;
mod topics;
#[cfg(test)]
mod typescript;

pub use access::*;
pub use change::*;
pub use cluster::*;
pub use groups::*;
pub use operations::*;
pub use topics::*;
