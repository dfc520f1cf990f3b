//! Stream processing on Kafka topics.

#![expect(dead_code, reason = "until the threads that run tasks are there")]

mod dsl;
mod error;
mod processor;
mod record;
mod state;
mod task;
mod test_driver;
mod topology;
mod windows;

pub use client::{
    Bytes, Decode, Encode, Encoded, Json, RecordHeader, RecordHeaders, Resources, Serde, SerdeContext,
    SerdeError,
};
pub use dsl::{
    Branches, Cogrouped, GlobalTable, GroupedStream, GroupedTable, Materialized, Stream, StreamsBuilder,
    Table,
};
pub use error::{Result, StreamsError};
pub use processor::{Clock, Context, Processor, Punctuation, Schedule, Setup, from_fn};
pub use record::{Data, Origin, Record, Stamped, Storable};
pub use state::{BySession, ByWindow, SessionEntries, SessionStore, WindowEntries, WindowStore};
pub use state::{Entries, KeyValue, KeyValueStore, Order, StoreHandle, Stored, Touched};
pub use task::{Reaction, TaskId};
pub use test_driver::TestDriver;
pub use topology::{Node, Sink, Source, StoreId, Topic, Topology};
pub use windows::{
    EmitStrategy, JoinWindows, SessionWindow, SessionWindows, SlidingWindows, Suppressed, TimeWindow,
    TimeWindows, Window, WindowSize, Windowed, WindowedStream, Windows,
};
