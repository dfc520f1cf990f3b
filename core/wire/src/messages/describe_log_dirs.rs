//! The messages of `DescribeLogDirs`, API key 35.

use wire_derive::{Fields, Message};

use crate::Str;

/// Asks to see a broker's log directories and what lies in them.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(api = DescribeLogDirs, versions = "1-5", flexible = "2+")]
pub struct DescribeLogDirsRequest {
    #[wire(default = Some(Vec::new()))]
    pub topics: Option<Vec<DescribableLogDirTopic>>,
    /// Ours alone: asks for the three fields of ours in the answer, and for no directories.
    #[wire(versions = "2+", tag = 1000)]
    pub asks_for_balancing: bool,
}

/// An element of [`DescribeLogDirsRequest::topics`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DescribableLogDirTopic {
    pub topic: Str,
    pub partitions: Vec<i32>,
}

/// Answers [`DescribeLogDirsRequest`]: the directories.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "1-5", flexible = "2+")]
pub struct DescribeLogDirsResponse {
    pub throttle_time_ms: i32,
    #[wire(versions = "3+")]
    pub error_code: i16,
    pub results: Vec<DescribeLogDirsResult>,
    /// Ours alone: what a sync has lately taken in the slowest directory.
    #[wire(versions = "2+", tag = 1000, default = -1)]
    pub sync_time_us: i64,
    /// Ours alone: the brokers that are drained. One that is down cannot be asked for its settings.
    #[wire(versions = "2+", tag = 1001)]
    pub draining_brokers: Vec<i32>,
    /// Ours alone: what the balancer does, in words; empty where another broker balances.
    #[wire(versions = "2+", tag = 1002)]
    pub balancer_state: Str,
    /// Gracchus only: the first errors of the broker's tiered storage.
    #[wire(versions = "2+", tag = 1003)]
    pub remote_errors: Vec<Str>,
    /// Gracchus only: what keeps the broker from serving although its directories are online.
    #[wire(versions = "2+", tag = 1004)]
    pub local_errors: Vec<Str>,
}

/// An element of [`DescribeLogDirsResponse::results`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DescribeLogDirsResult {
    pub error_code: i16,
    pub log_dir: Str,
    pub topics: Vec<DescribeLogDirsTopic>,
    #[wire(versions = "4+", default = -1)]
    pub total_bytes: i64,
    #[wire(versions = "4+", default = -1)]
    pub usable_bytes: i64,
    #[wire(versions = "5+")]
    pub is_cordoned: bool,
    /// Ours alone: why the directory is out of use, and what is being done.
    #[wire(versions = "2+", tag = 1000)]
    pub trouble: Str,
}

/// An element of [`DescribeLogDirsResult::topics`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DescribeLogDirsTopic {
    pub name: Str,
    pub partitions: Vec<DescribeLogDirsPartition>,
}

/// An element of [`DescribeLogDirsTopic::partitions`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct DescribeLogDirsPartition {
    pub partition_index: i32,
    pub partition_size: i64,
    pub offset_lag: i64,
    pub is_future_key: bool,
    /// Gracchus only, from the leader of a tiered partition: the size in the bucket.
    #[wire(versions = "2+", tag = 1000, default = -1)]
    pub remote_size: i64,
    /// Gracchus only: the size of the sealed segments that wait to be uploaded.
    #[wire(versions = "2+", tag = 1001, default = -1)]
    pub upload_lag_bytes: i64,
}
