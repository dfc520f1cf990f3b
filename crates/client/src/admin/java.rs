//! Where who comes from Java's `Admin` finds each of its methods. Documentation alone.

use crate::client::Client;

/// # Administration
///
/// The operations of Java's `Admin`, as of Apache Kafka 4.4, are methods of the client:
///
/// | Java | Here |
/// |---|---|
/// | `createTopics` | [`Client::create_topics`] |
/// | `deleteTopics` | [`Client::delete_topics`], [`Client::delete_topics_by_id`] |
/// | `listTopics` | [`Client::list_topics`] |
/// | `describeTopics` | [`Client::describe_topics`], [`Client::describe_topics_by_id`] |
/// | `createPartitions` | [`Client::create_partitions`], [`Client::create_partitions_of`] |
/// | `deleteRecords` | [`Client::delete_records`] |
/// | `listOffsets` | [`Client::list_offsets`] |
/// | `electLeaders` | [`Client::elect_leaders`] |
/// | `alterPartitionReassignments` | [`Client::alter_partition_reassignments`] |
/// | `listPartitionReassignments` | [`Client::list_partition_reassignments`] |
/// | `describeCluster` | [`Client::describe_cluster`] |
/// | `unregisterBroker` | [`Client::unregister_broker`] |
/// | `unregisterController` | [`Client::unregister_controller`] |
/// | `describeFeatures` | [`Client::describe_features`] |
/// | `updateFeatures` | [`Client::update_features`] |
/// | `describeMetadataQuorum` | [`Client::describe_quorum`] |
/// | `addRaftVoter` | [`Client::add_raft_voter`] |
/// | `removeRaftVoter` | [`Client::remove_raft_voter`] |
/// | `describeLogDirs` | [`Client::describe_log_dirs`], [`Client::describe_all_log_dirs`] |
/// | `describeReplicaLogDirs` | [`Client::describe_replica_log_dirs`] |
/// | `alterReplicaLogDirs` | [`Client::alter_replica_log_dirs`] |
/// | `describeConfigs` | [`Client::describe_configs`] |
/// | `incrementalAlterConfigs` | [`Client::alter_configs`] |
/// | `listConfigResources`, `listClientMetricsResources` | [`Client::list_config_resources`] |
/// | `describeClientQuotas` | [`Client::describe_client_quotas`] |
/// | `alterClientQuotas` | [`Client::alter_client_quotas`] |
/// | `describeAcls` | [`Client::describe_acls`] |
/// | `createAcls` | [`Client::create_acls`] |
/// | `deleteAcls` | [`Client::delete_acls`] |
/// | `describeUserScramCredentials` | [`Client::describe_credentials`] |
/// | `alterUserScramCredentials` | [`Client::alter_credentials`] |
/// | `createDelegationToken` | [`Client::create_token`] |
/// | `renewDelegationToken` | [`Client::renew_token`] |
/// | `expireDelegationToken` | [`Client::expire_token`] |
/// | `describeDelegationToken` | [`Client::describe_tokens`] |
/// | `listGroups`, `listConsumerGroups` | [`Client::list_groups`] |
/// | `describeConsumerGroups`, `describeClassicGroups` | [`Client::describe_groups`] |
/// | `describeShareGroups` | [`Client::describe_share_groups`] |
/// | `describeStreamsGroups` | [`Client::describe_streams_groups`] |
/// | `deleteConsumerGroups`, `deleteShareGroups`, `deleteStreamsGroups` | [`Client::delete_groups`] |
/// | `removeMembersFromConsumerGroup` | [`Client::remove_members`] |
/// | `listConsumerGroupOffsets`, `listStreamsGroupOffsets` | [`Client::committed_offsets`], [`Client::committed_offsets_of`] |
/// | `alterConsumerGroupOffsets`, `alterStreamsGroupOffsets` | [`Client::alter_offsets`] |
/// | `deleteConsumerGroupOffsets`, `deleteStreamsGroupOffsets` | [`Client::delete_offsets`] |
/// | `listShareGroupOffsets` | [`Client::share_offsets`] |
/// | `alterShareGroupOffsets` | [`Client::alter_share_offsets`] |
/// | `deleteShareGroupOffsets` | [`Client::delete_share_offsets`] |
/// | `describeProducers` | [`Client::describe_producers`] |
/// | `listTransactions` | [`Client::transactions`], [`Client::transactions_of`] |
/// | `describeTransactions` | [`Client::describe_transactions`] |
/// | `abortTransaction` | [`Client::abort_in_partition`] |
/// | `forceTerminateTransaction` | [`Client::abort_transaction`] |
/// | `fenceProducers` | [`Client::fence_producers`] |
/// | `create` | [`Client::new`] |
/// | `close` | dropping the last clone |
/// | `clientInstanceId`, `metrics`, `registerMetricForSubscription`, `unregisterMetricFromSubscription` | none: no metrics are pushed to brokers (KIP-714) |
impl Client {}
