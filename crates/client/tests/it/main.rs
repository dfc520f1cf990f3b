//! The client against a broker made of a socket and a map, which fails on demand.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod administering;
mod administering_many;
mod connections;
mod consuming;
mod dropping;
mod fake_broker;
mod fetching;
mod field;
mod groups;
mod producing;
mod redirected;
mod released;
mod sharing;
mod stale;
mod transacting;
mod typed;
