//! The cases of records, topics and transactions. No producer has the id 999,999.

use super::case::Case;
use super::scene::{batch, transactional_batch};

pub(super) static CASES: &[Case] = cases! { s;
    produce::ProduceRequest, [12], "", "t-here t-absent", "Write:Topic" => {acks: 1, timeout_ms: 10_000,
        topic_data: [{name: (s.topic()), topic_id: (id s.topic_id()), partition_data: [{records: (batch())}]}]};
    produce::ProduceRequest, [], "beside another", "t-here", "Write:Topic" => {acks: 1, timeout_ms: 10_000, topic_data: [
        {topic_id: (id s.topic_id()), partition_data: [{records: (batch())}]},
        {topic_id: (id s.id_of("other-topic")), partition_data: [{records: (batch())}]}]};
    produce::ProduceRequest, [], "without acks", "t-here", "Write:Topic" => {acks: 0, timeout_ms: 10_000,
        topic_data: [{topic_id: (id s.topic_id()), partition_data: [{records: (batch())}]}]};
    produce::ProduceRequest, [11], "in a transaction", "x-here x-absent", "Write:Topic Write:TransactionalId" => {
        transactional_id: (s.transaction()), acks: (-1), timeout_ms: 10_000, topic_data: [
            {name: (s.topic()), topic_id: (id s.topic_id()), partition_data: [{records: (transactional_batch())}]}]};
    produce::ProduceRequest, [], "in a transaction without its id", "t-here", "Write:Topic" => {
        acks: (-1), timeout_ms: 10_000,
        topic_data: [{topic_id: (id s.topic_id()), partition_data: [{records: (transactional_batch())}]}]};

    fetch::FetchRequest, [12], "", "t-here t-absent", "Read:Topic ClusterAction:Cluster" => {topics: [
        {topic: (s.topic()), topic_id: (id s.topic_id()), partitions: [{partition_max_bytes: 1000}]}]} Clients;
    fetch::FetchRequest, [], "beside another", "t-empty", "Read:Topic" => {topics: [
        {topic_id: (id s.topic_id()), partitions: [{partition_max_bytes: 1000}]},
        {topic_id: (id s.id_of("other-topic")), partitions: [{partition_max_bytes: 1000}]}]} Clients;
    fetch::FetchRequest, [12], "as a replica", "t-here t-absent", "Read:Topic ClusterAction:Cluster" => {
        replica_id: 99, replica_state: {replica_id: 99}, topics: [
            {topic: (s.topic()), topic_id: (id s.topic_id()), partitions: [{partition_max_bytes: 1000}]}]} Brokers;
    fetch::FetchRequest, [], "as a replica", "t-here", "ClusterAction:Cluster" => {replica_state: {replica_id: 99},
        topics: [{topic_id: (id s.topic_id()), partitions: [{partition_max_bytes: 1000}]}]} Clients;
    list_offsets::ListOffsetsRequest, [], "", "t-here t-absent", "Describe:Topic" => {replica_id: (-1),
        topics: [{name: (s.topic()), partitions: [{timestamp: (-1)}]}]};
    list_offsets::ListOffsetsRequest, [], "as a replica", "t-here", "Describe:Topic ClusterAction:Cluster" => {
        replica_id: 99, topics: [{name: (s.topic()), partitions: [{timestamp: (-1)}]}]};
    offset_for_leader_epoch::OffsetForLeaderEpochRequest, [], "", "t-here t-absent",
        "Describe:Topic ClusterAction:Cluster" => {topics: [{topic: (s.topic()), partitions: [{leader_epoch: 0}]}]};
    delete_records::DeleteRecordsRequest, [], "", "t-here t-absent", "Delete:Topic" => {timeout_ms: 10_000,
        topics: [{name: (s.topic()), partitions: [{offset: 0}]}]};
    describe_producers::DescribeProducersRequest, [], "", "t-here t-absent", "Read:Topic" => {
        topics: [{name: (s.topic()), partition_indexes: [0]}]};

    metadata::MetadataRequest, [9], "", "t-here t-absent", "Describe:Topic" => {topics: [{name: (s.topic())}],
        allow_auto_topic_creation: false, include_topic_authorized_operations: true};
    metadata::MetadataRequest, [], "by id", "t-here t-absent", "Describe:Topic" => {
        topics: [{name: null, topic_id: (id s.topic_id())}], allow_auto_topic_creation: false};
    metadata::MetadataRequest, [], "of all", "", "Describe:Topic" => {topics: null, allow_auto_topic_creation: false};
    metadata::MetadataRequest, [10], "of the cluster", "", "Describe:Cluster Create:Cluster" => {topics: [],
        include_cluster_authorized_operations: true};
    metadata::MetadataRequest, [], "creating", "t-unused", "Describe:Topic Create:Topic Create:Cluster" => {
        topics: [{name: (s.topic())}], allow_auto_topic_creation: true};
    describe_topic_partitions::DescribeTopicPartitionsRequest, [], "", "t-here t-absent", "Describe:Topic" => {
        topics: [{name: (s.topic())}]};
    describe_topic_partitions::DescribeTopicPartitionsRequest, [], "of all", "", "Describe:Topic" => {topics: []};
    create_topics::CreateTopicsRequest, [], "", "t-here t-absent",
        "Create:Topic Create:Cluster DescribeConfigs:Topic" => {validate_only: true,
        topics: [{name: (s.topic()), num_partitions: 1, replication_factor: 1}]};
    create_partitions::CreatePartitionsRequest, [], "", "t-here t-absent", "Alter:Topic" => {validate_only: true,
        timeout_ms: 10_000, topics: [{name: (s.topic()), count: 2, assignments: null}]};
    delete_topics::DeleteTopicsRequest, [], "", "t-doomed t-absent", "Delete:Topic Describe:Topic Delete:Cluster" => {
        timeout_ms: 10_000, topics: [{name: (s.topic())}]} Clients;
    delete_topics::DeleteTopicsRequest, [], "by id", "t-doomed t-absent",
        "Delete:Topic Describe:Topic Delete:Cluster" => {
        timeout_ms: 10_000, topics: [{topic_id: (id s.topic_id())}]} Clients;
    delete_topics::DeleteTopicsRequest, [5], "", "t-absent", "Delete:Topic Describe:Topic Delete:Cluster" => {
        timeout_ms: 10_000, topics: [{name: (s.topic())}], topic_names: [(s.topic())]} Controller;
    alter_replica_log_dirs::AlterReplicaLogDirsRequest, [], "", "", "Alter:Cluster" => {
        dirs: [{path: "/no/such/dir", topics: [{name: "other-topic", partitions: [0]}]}]};
    describe_log_dirs::DescribeLogDirsRequest, [2], "", "", "Describe:Cluster" => {topics: null};

    init_producer_id::InitProducerIdRequest, [], "", "x-unused", "Write:TransactionalId IdempotentWrite:Cluster" => {
        transactional_id: (s.transaction()), transaction_timeout_ms: 60_000};
    init_producer_id::InitProducerIdRequest, [], "idempotent", "", "IdempotentWrite:Cluster Write:Topic" => {
        transactional_id: null};
    add_partitions_to_txn::AddPartitionsToTxnRequest, [3], "", "t-here t-absent x-absent",
        "Write:TransactionalId Write:Topic ClusterAction:Cluster" => {
        transactions: [{transactional_id: (s.transaction()), producer_id: 999_999,
            topics: [{name: (s.topic()), partitions: [0]}]}],
        v3_and_below_transactional_id: (s.transaction()), v3_and_below_producer_id: 999_999,
        v3_and_below_topics: [{name: (s.topic()), partitions: [0]}]};
    add_partitions_to_txn::AddPartitionsToTxnRequest, [3], "beside another", "t-here", "" => {
        transactions: [{transactional_id: (s.transaction()), producer_id: 999_999,
            topics: [{name: (s.topic()), partitions: [0]}, {name: "other-topic", partitions: [0]}]}],
        v3_and_below_transactional_id: (s.transaction()), v3_and_below_producer_id: 999_999,
        v3_and_below_topics: [{name: (s.topic()), partitions: [0]}, {name: "other-topic", partitions: [0]}]};
    add_offsets_to_txn::AddOffsetsToTxnRequest, [], "", "x-here x-absent,g-absent",
        "Write:TransactionalId Read:Group" => {
        transactional_id: (s.transaction()), producer_id: 999_999, group_id: (s.group())};
    txn_offset_commit::TxnOffsetCommitRequest, [5], "", "t-here t-absent",
        "Write:TransactionalId Read:Group Read:Topic" => {
        transactional_id: (s.transaction()), producer_id: 999_999, group_id: (s.group()),
        topics: [{name: (s.topic()), topic_id: (id s.topic_id()), partitions: [{committed_offset: 0}]}]};
    end_txn::EndTxnRequest, [], "", "x-here x-absent", "Write:TransactionalId" => {
        transactional_id: (s.transaction()), producer_id: 999_999};
    write_txn_markers::WriteTxnMarkersRequest, [], "", "t-here t-absent", "ClusterAction:Cluster Alter:Cluster" => {
        markers: [{producer_id: 999_998, topics: [{name: (s.topic()), partition_indexes: [0]}]}]};
    describe_transactions::DescribeTransactionsRequest, [], "", "x-here x-absent",
        "Describe:TransactionalId Describe:Topic" => {transactional_ids: [(s.transaction())]};
    list_transactions::ListTransactionsRequest, [], "", "", "Describe:TransactionalId Describe:Cluster" => {
        state_filters: []};
};
