//! Transactions and producers.

use super::super::row::*;

broker_keys! {
    "add.partitions.to.txn.retry.backoff.max.ms" Int "100", at_least(0), ReadOnly,
        "How long a partition that joins a transaction waits for the step before, such as the markers of the last transaction, until its producer is told CONCURRENT_TRANSACTIONS.";
    "add.partitions.to.txn.retry.backoff.ms" Int "20", at_least(1), ReadOnly,
        "The pause before a coordinator is asked again that has not let such a partition wait, as those of Apache Kafka do not.";
    "producer.id.expiration.ms" Int "86400000", at_least(1), ClusterWide,
        "How long a partition remembers an idempotent producer that is silent.";
    "transaction.abort.timed.out.transaction.cleanup.interval.ms" Int "10000", at_least(1), ReadOnly,
        "How often transactions past their time-out are looked for, and aborted; and those that hang in a partition.";
    "transaction.max.timeout.ms" Int "900000", at_least(1), ReadOnly,
        "The longest `transaction.timeout.ms` that a producer may choose.";
    "transaction.partition.verification.enable" Boolean "true", ANY, ClusterWide,
        "Whether the coordinator is asked before the first records of a transaction are written to a partition: without, late ones of a transaction that has ended can stop readers for good.";
    "transaction.remove.expired.transaction.cleanup.interval.ms" Int "3600000", at_least(1), ReadOnly, LATER;
    "transaction.state.log.load.buffer.size" Int "5242880", at_least(1), ReadOnly, LATER;
    "transaction.state.log.min.isr" Int "2", at_least(1), ReadOnly,
        "`min.insync.replicas` of `__transaction_state`, when that is made.";
    "transaction.state.log.num.partitions" Int "50", at_least(1), ReadOnly,
        "Partitions of `__transaction_state`, when that is made.";
    "transaction.state.log.replication.factor" Short "3", at_least(1), ReadOnly,
        "Copies of `__transaction_state`, when that is made; transactions wait until there are so many brokers.";
    "transaction.state.log.segment.bytes" Int "104857600", at_least(1), ReadOnly,
        "Segments of `__transaction_state`, when that is made.";
    "transaction.two.phase.commit.enable" Boolean "false", ANY, ReadOnly, LATER;
    "transactional.id.expiration.ms" Int "604800000", at_least(1), ReadOnly,
        "How long a transactional id is remembered that nobody uses.";
}
