//! The deterministic simulator: a [`cluster`] of nodes with its clients, on simulated disks, network and clock, in one thread.
//!
//! The nodes run the state machines of `core/` that the server runs. A seed chooses everything else: what clients do, when syncs
//! end, and what fails. Two runs of a seed are equal, as [`Report::trace`] shows.

pub mod cluster;
mod records;
mod report;
mod violation;

pub use planted::{Place, Plant, Planted};
pub use report::{Coverage, Report};
pub use violation::Violation;

/// How a seed of one node is run.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How long faults go on, in steps of 25 ms.
    pub steps: u32,
    /// A bug that has to be found.
    pub planted: Planted,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            steps: 300,
            planted: None,
        }
    }
}

impl From<Options> for cluster::Options {
    fn from(options: Options) -> cluster::Options {
        cluster::Options {
            nodes: 1,
            seconds: options.steps.div_ceil(40),
            planted: options.planted,
            is_told: false,
        }
    }
}

/// Runs a seed on a cluster of one node.
///
/// # Errors
/// The first violation.
pub fn run(seed: u64, options: Options) -> Result<Report, Violation> {
    cluster::run(seed, options.into())
}
