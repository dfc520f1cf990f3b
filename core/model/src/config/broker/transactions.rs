//! Transactions and producers.

use super::super::row::*;

broker_keys! {
    "add.partitions.to.txn.retry.backoff.max.ms" Int "100", at_least(0), ReadOnly,
        "The maximum time that adding a partition to a transaction waits for a preceding operation, such as the markers of the previous transaction, before the producer receives CONCURRENT_TRANSACTIONS.";
    "add.partitions.to.txn.retry.backoff.ms" Int "20", at_least(1), ReadOnly,
        "The time to wait before retrying to add a partition to a transaction when the coordinator returns CONCURRENT_TRANSACTIONS without waiting, as Apache Kafka's coordinators do.";
    "producer.id.expiration.ms" Int "86400000", at_least(1), ClusterWide,
        "How long a partition retains the state of an inactive idempotent producer.";
    "transaction.abort.timed.out.transaction.cleanup.interval.ms" Int "10000", at_least(1), ReadOnly,
        "The interval at which timed-out transactions are aborted and partitions are checked for hanging transactions.";
    "transaction.max.timeout.ms" Int "900000", at_least(1), ReadOnly,
        "The maximum `transaction.timeout.ms` allowed for a producer.";
    "transaction.partition.verification.enable" Boolean "true", ANY, ClusterWide,
        "Whether the broker verifies with the transaction coordinator before it writes a transaction's first records to a partition. Without verification, late records of a completed transaction can cause a hanging transaction that blocks read_committed consumers indefinitely.";
    "transaction.remove.expired.transaction.cleanup.interval.ms" Int "3600000", at_least(1), ReadOnly, LATER;
    "transaction.state.log.load.buffer.size" Int "5242880", at_least(1), ReadOnly, LATER;
    "transaction.state.log.min.isr" Int "2", at_least(1), ReadOnly,
        "The `min.insync.replicas` with which `__transaction_state` is created.";
    "transaction.state.log.num.partitions" Int "50", at_least(1), ReadOnly,
        "The number of partitions with which `__transaction_state` is created.";
    "transaction.state.log.replication.factor" Short "3", at_least(1), ReadOnly,
        "The replication factor with which `__transaction_state` is created. Transactions are unavailable until the cluster has this many brokers.";
    "transaction.state.log.segment.bytes" Int "104857600", at_least(1), ReadOnly,
        "The `segment.bytes` with which `__transaction_state` is created.";
    "transaction.two.phase.commit.enable" Boolean "false", ANY, ReadOnly, LATER;
    "transactional.id.expiration.ms" Int "604800000", at_least(1), ReadOnly,
        "The time after which an unused transactional id expires.";
}
