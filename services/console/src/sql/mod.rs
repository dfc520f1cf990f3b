//! SQL over topics. The engine is a program of its own, `gracchus-sql`, which knows no broker: this starts it, and feeds it
//! records that were read, decoded and masked in the name of who asks (`docs/design/services.md`).
//!
//! [`Query`] needs no HTTP.

mod engine;
mod http;
mod pipe;
mod query;
mod tables;

pub use self::engine::Engine;
pub use self::http::router;
pub use self::query::{Event, Limits, Progress, Query, Row};
