//! Which replicas and leaderships are to move, and why (`docs/design/operations.md`).
//!
//! [`plan()`] takes what is known of a cluster and yields the next steps. It remembers nothing: whoever carries them out asks
//! again, and may be replaced at any moment. The broker acts on it; the command line shows it.

mod disks;
mod drain;
mod facts;
mod leaders;
mod loads;
mod plan;
mod replicas;
mod settings;
mod slow;
mod step;
mod tolerance;

pub use facts::{Broker, Dir, Facts, Pace, Partition, Room};
pub use plan::{Aim, Bounds, Plan, forecast, plan};
pub use settings::Settings;
pub use slow::{DiskWatch, Verdict};
pub use step::{Action, Blocked, Obstacle, Purpose, Step, Wait};
pub use tolerance::unevenness;
