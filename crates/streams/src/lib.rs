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
pub use error::{Origin, Result, StreamsError};
pub use processor::{Clock, Context, Processor, Punctuation, Reaction, Schedule, TaskId, from_fn};
pub use record::{Data, Record, Stamped, Storable};
pub use runtime::{KeyLocation, Role, Scope, State, Streams};
pub use state::{
    BySession, ByWindow, SessionEntries, SessionStore, SessionWindow, StoreId, TimeWindow, Window,
    WindowEntries, WindowSize, WindowStore, Windowed,
};
pub use state::{Entries, KeyValue, KeyValueStore, Order, StoreHandle, Stored, Touched};
pub use test_driver::TestDriver;
pub use topology::{Node, Setup, Sink, Source, Topic, Topology};
pub use windows::{
    EmitStrategy, JoinWindows, SessionWindows, SlidingWindows, Suppressed, TimeWindows, WindowedStream,
    Windows,
};
