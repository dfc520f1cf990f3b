//! Stream processing on Kafka topics.
//!
#![doc = include_str!("../README.md")]

mod assignment;
mod config;
mod dsl;
mod error;
mod processor;
mod record;
mod runtime;
mod state;
mod task;
mod test_driver;
mod topology;
mod windows;

pub use client::{
    Bytes, Decode, Encode, Encoded, Json, RecordHeader, RecordHeaders, Resources, Serde, SerdeContext,
    SerdeError,
};
pub use config::{Guarantee, Rebalancing, StreamsConfig};
pub use dsl::{
    Branches, Cogrouped, GlobalTable, GroupedStream, GroupedTable, Materialized, Stream, StreamsBuilder,
    Table,
};
pub use error::{Result, StreamsError};
pub use processor::{Clock, Context, Processor, Punctuation, Schedule, Setup, from_fn};
pub use record::{Data, Origin, Record, Stamped, Storable};
pub use runtime::{KeyLocation, Role, Scope, State, Streams};
pub use state::{BySession, ByWindow, SessionEntries, SessionStore, WindowEntries, WindowStore};
pub use state::{Entries, KeyValue, KeyValueStore, Order, StoreHandle, Stored, Touched};
pub use task::{Reaction, TaskId};
pub use test_driver::TestDriver;
pub use topology::{Node, Sink, Source, StoreId, Topic, Topology};
pub use windows::{
    EmitStrategy, JoinWindows, SessionWindow, SessionWindows, SlidingWindows, Suppressed, TimeWindow,
    TimeWindows, Window, WindowSize, Windowed, WindowedStream, Windows,
};
