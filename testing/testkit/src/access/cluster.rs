//! The cases of settings, users and the cluster itself. What only nodes send comes from node 99 or from another cluster,
//! and so changes nothing.

use super::case::Case;
use super::scene::NO_ID;

const TOPIC: i64 = 2;
const BROKER: i64 = 4;
const LOGGER: i64 = 8;
const METRICS: i64 = 16;
const GROUP: i64 = 32;
const LOG: &str = "__cluster_metadata";
const DAY_MS: i64 = 86_400_000;
/// `User:admin`, as a broker names the sender of what it forwards.
const FORWARDED_FOR: &[u8] = b"\0\0\x05User\x06admin\0\0";

pub(super) static CASES: &[Case] = cases! { s;
    describe_configs::DescribeConfigsRequest, [], "", "t-here t-absent", "DescribeConfigs:Topic" => {
        resources: [{resource_type: TOPIC, resource_name: (s.topic()), configuration_keys: null}]};
    describe_configs::DescribeConfigsRequest, [], "", "g-here g-absent", "DescribeConfigs:Group" => {
        resources: [{resource_type: GROUP, resource_name: (s.group()), configuration_keys: null}]};
    describe_configs::DescribeConfigsRequest, [], "of a broker", "", "DescribeConfigs:Cluster" => {
        resources: [{resource_type: BROKER, resource_name: "1", configuration_keys: ["node.id"]}]};
    describe_configs::DescribeConfigsRequest, [], "of loggers and metrics", "", "DescribeConfigs:Cluster" => {resources: [
        {resource_type: LOGGER, resource_name: "1", configuration_keys: ["none"]},
        {resource_type: METRICS, resource_name: "metrics", configuration_keys: ["none"]}]};
    alter_configs::AlterConfigsRequest, [], "", "t-here t-absent", "AlterConfigs:Topic" => {validate_only: true,
        resources: [{resource_type: TOPIC, resource_name: (s.topic()), configs: [{name: "retention.ms", value: "9"}]}]};
    alter_configs::AlterConfigsRequest, [], "", "g-here", "AlterConfigs:Group" => {validate_only: true,
        resources: [{resource_type: GROUP, resource_name: (s.group())}]};
    alter_configs::AlterConfigsRequest, [], "of a broker and metrics", "", "AlterConfigs:Cluster" => {validate_only: true,
        resources: [{resource_type: BROKER, resource_name: "1"}, {resource_type: METRICS, resource_name: "metrics"}]};
    incremental_alter_configs::IncrementalAlterConfigsRequest, [], "", "t-here t-absent", "AlterConfigs:Topic" => {
        validate_only: true,
        resources: [{resource_type: TOPIC, resource_name: (s.topic()), configs: [{name: "retention.ms", value: "9"}]}]};
    incremental_alter_configs::IncrementalAlterConfigsRequest, [], "", "g-here", "AlterConfigs:Group" => {
        validate_only: true, resources: [{resource_type: GROUP, resource_name: (s.group())}]};
    incremental_alter_configs::IncrementalAlterConfigsRequest, [], "of a broker and metrics", "",
        "AlterConfigs:Cluster" => {validate_only: true,
        resources: [{resource_type: BROKER, resource_name: "1"}, {resource_type: METRICS, resource_name: "metrics"}]};
    incremental_alter_configs::IncrementalAlterConfigsRequest, [], "of loggers", "",
        "AlterConfigs:Cluster ClusterAction:Cluster" => {validate_only: true,
        resources: [{resource_type: LOGGER, resource_name: "1"}]};
    list_config_resources::ListConfigResourcesRequest, [0], "", "", "DescribeConfigs:Cluster" => {
        resource_types: [TOPIC]};
    describe_client_quotas::DescribeClientQuotasRequest, [], "", "", "DescribeConfigs:Cluster" => {components: []};
    alter_client_quotas::AlterClientQuotasRequest, [], "", "", "AlterConfigs:Cluster" => {validate_only: true, entries: [
        {entity: [{entity_type: "user", entity_name: "nobody"}], ops: [{key: "producer_byte_rate", value: 1e6}]}]};

    describe_acls::DescribeAclsRequest, [], "", "", "Describe:Cluster" => {resource_type_filter: 1,
        resource_name_filter: null, pattern_type_filter: 1, principal_filter: "User:other-user", host_filter: null,
        operation: 1, permission_type: 1};
    create_acls::CreateAclsRequest, [], "", "", "Alter:Cluster" => {creations: [{resource_type: TOPIC,
        resource_name: "nothing", principal: "User:nobody", host: "*", operation: 3, permission_type: 3}]};
    delete_acls::DeleteAclsRequest, [], "", "", "Alter:Cluster" => {filters: [{resource_type_filter: 1,
        resource_name_filter: null, pattern_type_filter: 1, principal_filter: "User:nobody", host_filter: null,
        operation: 1, permission_type: 1}]};
    // Null says the same, but Apache Kafka 4.4.0 fails while it refuses that, and never answers.
    describe_user_scram_credentials::DescribeUserScramCredentialsRequest, [], "of all", "", "Describe:Cluster" => {
        users: []};
    describe_user_scram_credentials::DescribeUserScramCredentialsRequest, [], "of nobody", "", "Describe:Cluster" => {
        users: [{name: "nobody"}]};
    alter_user_scram_credentials::AlterUserScramCredentialsRequest, [], "", "", "Alter:Cluster" => {
        deletions: [{name: "nobody", mechanism: 1}]};
    create_delegation_token::CreateDelegationTokenRequest, [2], "for oneself", "", "" => {
        owner_principal_type: null, owner_principal_name: null, max_lifetime_ms: (-1)};
    create_delegation_token::CreateDelegationTokenRequest, [], "for another", "", "CreateTokens:User" => {
        owner_principal_type: "User", owner_principal_name: "u-second", max_lifetime_ms: (-1)};
    describe_delegation_token::DescribeDelegationTokenRequest, [], "", "",
        "Describe:DelegationToken DescribeTokens:User" => {owners: null};
    renew_delegation_token::RenewDelegationTokenRequest, [], "", "", "" => {hmac: (&s.hmac[..]), renew_period_ms: DAY_MS};
    renew_delegation_token::RenewDelegationTokenRequest, [], "of none", "", "" => {hmac: (&NO_ID[..])};
    expire_delegation_token::ExpireDelegationTokenRequest, [], "", "", "" => {
        hmac: (&s.hmac[..]), expiry_time_period_ms: DAY_MS};
    expire_delegation_token::ExpireDelegationTokenRequest, [], "of none", "", "" => {hmac: (&NO_ID[..])};

    api_versions::ApiVersionsRequest, [], "", "", "" => {client_software_name: "test", client_software_version: "1"};
    sasl_handshake::SaslHandshakeRequest, [], "", "", "" => {mechanism: "PLAIN"};
    sasl_authenticate::SaslAuthenticateRequest, [], "", "", "" => {auth_bytes: (&NO_ID[..])};
    get_telemetry_subscriptions::GetTelemetrySubscriptionsRequest, [], "", "", "" => {client_instance_id: (id [0; 16])};
    push_telemetry::PushTelemetryRequest, [], "", "", "" => {client_instance_id: (id NO_ID)};
    describe_cluster::DescribeClusterRequest, [], "", "", "Describe:Cluster Alter:Cluster" => {
        include_cluster_authorized_operations: true} Clients;
    describe_cluster::DescribeClusterRequest, [], "", "", "Describe:Cluster Alter:Cluster" => {
        include_cluster_authorized_operations: true, endpoint_type: 2} Controller;
    describe_quorum::DescribeQuorumRequest, [], "", "", "Describe:Cluster" => {
        topics: [{topic_name: LOG, partitions: [{partition_index: 0}]}]};
    elect_leaders::ElectLeadersRequest, [0], "", "t-here t-absent", "Alter:Cluster" => {
        topic_partitions: [{topic: (s.topic()), partitions: [0]}]};
    alter_partition_reassignments::AlterPartitionReassignmentsRequest, [], "", "t-here t-absent", "Alter:Cluster" => {
        topics: [{name: (s.topic()), partitions: [{partition_index: 0, replicas: null}]}]};
    list_partition_reassignments::ListPartitionReassignmentsRequest, [], "", "", "Describe:Cluster" => {topics: null};
    update_features::UpdateFeaturesRequest, [1], "", "", "Alter:Cluster" => {validate_only: true,
        feature_updates: [{feature: "group.version", max_version_level: 1}]};
    unregister_broker::UnregisterBrokerRequest, [], "", "", "Alter:Cluster" => {broker_id: 99};
    unregister_controller::UnregisterControllerRequest, [], "", "", "Alter:Cluster" => {controller_id: 98};
    add_raft_voter::AddRaftVoterRequest, [], "", "", "Alter:Cluster" => {cluster_id: "another", voter_id: 99};
    remove_raft_voter::RemoveRaftVoterRequest, [], "", "", "Alter:Cluster" => {cluster_id: "another", voter_id: 99};
    update_raft_voter::UpdateRaftVoterRequest, [], "", "", "ClusterAction:Cluster" => {
        cluster_id: "another", voter_id: 99};

    fetch::FetchRequest, [], "", "", "ClusterAction:Cluster" => {cluster_id: "another", replica_state: {replica_id: 99},
        topics: [{topic_id: (id 1_u128.to_be_bytes()), partitions: [{partition: 0}]}]} Controller;
    fetch_snapshot::FetchSnapshotRequest, [], "", "", "ClusterAction:Cluster" => {cluster_id: "another", replica_id: 99,
        topics: [{name: LOG, partitions: [{partition: 0}]}]};
    vote::VoteRequest, [], "", "", "ClusterAction:Cluster" => {cluster_id: "another",
        topics: [{topic_name: LOG, partitions: [{replica_id: 99}]}]};
    begin_quorum_epoch::BeginQuorumEpochRequest, [], "", "", "ClusterAction:Cluster" => {cluster_id: "another",
        topics: [{topic_name: LOG, partitions: [{leader_id: 99}]}]};
    end_quorum_epoch::EndQuorumEpochRequest, [], "", "", "ClusterAction:Cluster" => {cluster_id: "another",
        topics: [{topic_name: LOG, partitions: [{leader_id: 99}]}]};
    envelope::EnvelopeRequest, [], "", "", "ClusterAction:Cluster" => {request_data: (&forwarded()[4..]),
        request_principal: FORWARDED_FOR, client_host_address: (&[127, 0, 0, 1][..])};
    alter_partition::AlterPartitionRequest, [], "", "", "ClusterAction:Cluster" => {broker_id: 99};
    allocate_producer_ids::AllocateProducerIdsRequest, [], "", "", "ClusterAction:Cluster" => {broker_id: 99};
    assign_replicas_to_dirs::AssignReplicasToDirsRequest, [], "", "", "ClusterAction:Cluster" => {broker_id: 99};
    broker_heartbeat::BrokerHeartbeatRequest, [], "", "", "ClusterAction:Cluster" => {broker_id: 99};
    broker_registration::BrokerRegistrationRequest, [], "", "", "ClusterAction:Cluster" => {
        broker_id: 99, cluster_id: "another"};
    // It names no cluster, and may be taken: so it comes last.
    controller_registration::ControllerRegistrationRequest, [], "", "", "ClusterAction:Cluster" => {
        controller_id: 99, incarnation_id: (id NO_ID),
        listeners: [{name: "CONTROLLER", host: "127.0.0.1", port: 1}]};
};

fn forwarded() -> Vec<u8> {
    ask!(unregister_broker::UnregisterBrokerRequest, 0, {broker_id: 99}).frame
}
