//! The messages of `ListTransactions`, API key 66.

use wire_derive::{Fields, Message};

use crate::Str;

/// Asks to know the transactions a broker coordinates.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(api = ListTransactions, versions = "0-2", flexible = "0+")]
pub struct ListTransactionsRequest {
    pub state_filters: Vec<Str>,
    pub producer_id_filters: Vec<i64>,
    #[wire(versions = "1+", default = -1)]
    pub duration_filter: i64,
    #[wire(versions = "2+")]
    pub transactional_id_pattern: Option<Str>,
    /// Ours alone: asks which partitions of `__transaction_state` the answer speaks for.
    #[wire(tag = 1000)]
    pub asks_for_searched: bool,
}

/// Answers [`ListTransactionsRequest`]: the transactions.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0-2", flexible = "0+")]
pub struct ListTransactionsResponse {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    pub unknown_state_filters: Vec<Str>,
    pub transaction_states: Vec<TransactionState>,
    /// Ours alone: the partitions of `__transaction_state` that have no other such transactions.
    #[wire(tag = 1000)]
    pub searched: Vec<SearchedPartition>,
}

/// An element of [`ListTransactionsResponse::searched`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct SearchedPartition {
    pub partition_index: i32,
    pub leader_epoch: i32,
}

/// An element of [`ListTransactionsResponse::transaction_states`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TransactionState {
    pub transactional_id: Str,
    pub producer_id: i64,
    pub transaction_state: Str,
}
