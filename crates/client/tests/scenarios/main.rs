//! The scenarios of librdkafka's and franz-go's tests, played by this client on real brokers.
//!
//! They run on three brokers in this process, or on the cluster at `SCENARIOS_BOOTSTRAP`, which needs the settings of
//! `server.properties` here; `SCENARIOS_SCALE` multiplies the records of the long ones. `cargo xtask scenarios` kills
//! brokers meanwhile, so a scenario asserts what the client promises even then, and repeats no call that has failed.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod administering;
mod chains;
mod consuming;
mod groups;
mod producing;
mod sharing;
mod stage;
mod transactions;
