//! The messages of `DescribeProducers`, API key 61.

use wire_derive::{Fields, Message};

use crate::Str;

/// Asks to see the producers of partitions.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(api = DescribeProducers, versions = "0", flexible = "0+")]
pub struct DescribeProducersRequest {
    pub topics: Vec<TopicRequest>,
    /// Ours alone: asks where open transactions come from, and since when.
    #[wire(tag = 1000)]
    pub asks_for_origins: bool,
}

/// An element of [`DescribeProducersRequest::topics`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TopicRequest {
    pub name: Str,
    pub partition_indexes: Vec<i32>,
}

/// Answers [`DescribeProducersRequest`]: the producers.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0", flexible = "0+")]
pub struct DescribeProducersResponse {
    pub throttle_time_ms: i32,
    pub topics: Vec<TopicResponse>,
}

/// An element of [`DescribeProducersResponse::topics`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TopicResponse {
    pub name: Str,
    pub partitions: Vec<PartitionResponse>,
}

/// An element of [`TopicResponse::partitions`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct PartitionResponse {
    pub partition_index: i32,
    pub error_code: i16,
    pub error_message: Option<Str>,
    pub active_producers: Vec<ProducerState>,
}

/// An element of [`PartitionResponse::active_producers`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct ProducerState {
    pub producer_id: i64,
    pub producer_epoch: i32,
    #[wire(default = -1)]
    pub last_sequence: i32,
    #[wire(default = -1)]
    pub last_timestamp: i64,
    pub coordinator_epoch: i32,
    #[wire(default = -1)]
    pub current_txn_start_offset: i64,
    /// Ours alone: the address of the client that wrote the open transaction; empty where this broker has not seen it.
    #[wire(tag = 1000)]
    pub origin_host: Str,
    /// Ours alone: since when this broker knows the transaction to be open, by its own clock.
    #[wire(tag = 1001, default = -1)]
    pub open_since_ms: i64,
}
