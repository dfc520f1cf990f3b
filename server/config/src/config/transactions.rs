//! Transactions and their log.

use super::reader::Reader;

/// What transactions may do, and how their log is made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionsConfig {
    /// The longest time-out a producer may choose.
    pub max_timeout_ms: i32,
    /// How often transactions past their time-out are looked for.
    pub check_interval_ms: i32,
    /// How long an id is kept that nobody uses.
    pub id_expiration_ms: i64,
    /// Whether the coordinator is asked for the first records of a transaction.
    pub verification: bool,
    /// How long a partition that joins a transaction waits for the step before.
    pub add_patience_ms: i32,
    /// The pause before a coordinator is asked again that did not let it wait.
    pub add_pause_ms: i32,
    /// Partitions of `__transaction_state`.
    pub topic_num_partitions: i32,
    /// Replicas of `__transaction_state`.
    pub topic_replication_factor: i16,
    /// Segments of `__transaction_state`.
    pub topic_segment_bytes: i32,
    /// Replicas that have to be in sync for a decision.
    pub topic_min_isr: i32,
}

impl TransactionsConfig {
    pub(super) fn read(reader: &Reader<'_>) -> TransactionsConfig {
        TransactionsConfig {
            max_timeout_ms: reader.number("transaction.max.timeout.ms"),
            check_interval_ms: reader.number("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
            id_expiration_ms: reader.number("transactional.id.expiration.ms"),
            verification: reader.flag("transaction.partition.verification.enable"),
            add_patience_ms: reader.number("add.partitions.to.txn.retry.backoff.max.ms"),
            add_pause_ms: reader.number("add.partitions.to.txn.retry.backoff.ms"),
            topic_num_partitions: reader.number("transaction.state.log.num.partitions"),
            topic_replication_factor: reader.number("transaction.state.log.replication.factor"),
            topic_segment_bytes: reader.number("transaction.state.log.segment.bytes"),
            topic_min_isr: reader.number("transaction.state.log.min.isr"),
        }
    }
}
