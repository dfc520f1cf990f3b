//! Files and patterns as users write them.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod files;
mod patterns;
