//! The one table of the APIs this broker serves. Each line is the whole registration of an API; its facts stand in the
//! file of its handler. What has no line is not served, and not advertised.

pub mod acls;
pub mod cluster;
pub mod configs;
pub mod data;
mod deciding;
pub mod groups;
pub mod quorum;
mod refusal;
pub mod sasl;
pub mod share;
pub mod telemetry;
pub mod topics;
pub mod transactions;
pub mod users;

use std::collections::BTreeSet;

use crate::dispatch::{Api, api};
pub(crate) use broker_cluster::refusal::Refusal;
pub(crate) use refusal::Refusable;

/// Apache Kafka's words for a refusal, where an answer has some.
const TOPIC_REFUSED: &str = "Topic authorization failed.";
const GROUP_REFUSED: &str = "Group authorization failed.";

/// Every API, by ascending key.
pub static APIS: &[Api] = &[
    api::<data::produce::Produce>(),                                      // 0
    api::<data::fetch::Fetch>(),                                          // 1
    api::<quorum::fetch::FetchMetadata>(),                                // 1
    api::<data::list_offsets::ListOffsets>(),                             // 2
    api::<topics::metadata::Metadata>(),                                  // 3
    api::<groups::offset_commit::OffsetCommit>(),                         // 8
    api::<groups::offset_fetch::OffsetFetch>(),                           // 9
    api::<groups::find_coordinator::FindCoordinator>(),                   // 10
    api::<groups::join_group::JoinGroup>(),                               // 11
    api::<groups::heartbeat::Heartbeat>(),                                // 12
    api::<groups::leave_group::LeaveGroup>(),                             // 13
    api::<groups::sync_group::SyncGroup>(),                               // 14
    api::<groups::describe_groups::DescribeGroups>(),                     // 15
    api::<groups::list_groups::ListGroups>(),                             // 16
    api::<sasl::sasl_handshake::SaslHandshake>(),                         // 17
    api::<cluster::api_versions::ApiVersions>(),                          // 18
    api::<topics::create_topics::CreateTopics>(),                         // 19
    api::<topics::delete_topics::DeleteTopics>(),                         // 20
    api::<data::delete_records::DeleteRecords>(),                         // 21
    api::<transactions::init_producer_id::InitProducerId>(),              // 22
    api::<data::offset_for_leader_epoch::OffsetForLeaderEpoch>(),         // 23
    api::<transactions::add_partitions_to_txn::AddPartitionsToTxn>(),     // 24
    api::<transactions::add_offsets_to_txn::AddOffsetsToTxn>(),           // 25
    api::<transactions::end_txn::EndTxn>(),                               // 26
    api::<transactions::write_txn_markers::WriteTxnMarkers>(),            // 27
    api::<transactions::txn_offset_commit::TxnOffsetCommit>(),            // 28
    api::<acls::describe_acls::DescribeAcls>(),                           // 29
    api::<acls::create_acls::CreateAcls>(),                               // 30
    api::<acls::delete_acls::DeleteAcls>(),                               // 31
    api::<configs::describe_configs::DescribeConfigs>(),                  // 32
    api::<configs::alter_configs::AlterConfigs>(),                        // 33
    api::<topics::alter_replica_log_dirs::AlterReplicaLogDirs>(),         // 34
    api::<topics::describe_log_dirs::DescribeLogDirs>(),                  // 35
    api::<sasl::sasl_authenticate::SaslAuthenticate>(),                   // 36
    api::<topics::create_partitions::CreatePartitions>(),                 // 37
    api::<users::create_delegation_token::CreateDelegationToken>(),       // 38
    api::<users::renew_delegation_token::RenewDelegationToken>(),         // 39
    api::<users::expire_delegation_token::ExpireDelegationToken>(),       // 40
    api::<users::describe_delegation_token::DescribeDelegationToken>(),   // 41
    api::<groups::delete_groups::DeleteGroups>(),                         // 42
    api::<cluster::elect_leaders::ElectLeaders>(),                        // 43
    api::<configs::incremental_alter_configs::IncrementalAlterConfigs>(), // 44
    api::<cluster::alter_partition_reassignments::AlterPartitionReassignments>(), // 45
    api::<cluster::list_partition_reassignments::ListPartitionReassignments>(), // 46
    api::<groups::offset_delete::OffsetDelete>(),                         // 47
    api::<configs::describe_client_quotas::DescribeClientQuotas>(),       // 48
    api::<configs::alter_client_quotas::AlterClientQuotas>(),             // 49
    api::<users::describe_user_scram_credentials::DescribeUserScramCredentials>(), // 50
    api::<users::alter_user_scram_credentials::AlterUserScramCredentials>(), // 51
    api::<quorum::vote::Vote>(),                                          // 52
    api::<quorum::begin_quorum_epoch::BeginQuorumEpoch>(),                // 53
    api::<quorum::end_quorum_epoch::EndQuorumEpoch>(),                    // 54
    api::<quorum::describe_quorum::DescribeQuorum>(),                     // 55
    api::<cluster::alter_partition::AlterPartition>(),                    // 56
    api::<cluster::update_features::UpdateFeatures>(),                    // 57
    api::<quorum::envelope::Envelope>(),                                  // 58
    api::<quorum::fetch_snapshot::FetchSnapshot>(),                       // 59
    api::<cluster::describe_cluster::DescribeCluster>(),                  // 60
    api::<data::describe_producers::DescribeProducers>(),                 // 61
    api::<cluster::broker_registration::BrokerRegistration>(),            // 62
    api::<cluster::broker_heartbeat::BrokerHeartbeat>(),                  // 63
    api::<cluster::unregister_broker::UnregisterBroker>(),                // 64
    api::<transactions::describe_transactions::DescribeTransactions>(),   // 65
    api::<transactions::list_transactions::ListTransactions>(),           // 66
    api::<cluster::allocate_producer_ids::AllocateProducerIds>(),         // 67
    api::<groups::consumer_group_heartbeat::ConsumerGroupHeartbeat>(),    // 68
    api::<groups::consumer_group_describe::ConsumerGroupDescribe>(),      // 69
    api::<cluster::controller_registration::ControllerRegistration>(),    // 70
    api::<telemetry::get_telemetry_subscriptions::GetTelemetrySubscriptions>(), // 71
    api::<telemetry::push_telemetry::PushTelemetry>(),                    // 72
    api::<cluster::assign_replicas_to_dirs::AssignReplicasToDirs>(),      // 73
    api::<configs::list_config_resources::ListConfigResources>(),         // 74
    api::<topics::describe_topic_partitions::DescribeTopicPartitions>(),  // 75
    api::<share::share_group_heartbeat::ShareGroupHeartbeat>(),           // 76
    api::<share::share_group_describe::ShareGroupDescribe>(),             // 77
    api::<data::share_fetch::ShareFetch>(),                               // 78
    api::<data::share_acknowledge::ShareAcknowledge>(),                   // 79
    api::<quorum::add_raft_voter::AddRaftVoter>(),                        // 80
    api::<quorum::remove_raft_voter::RemoveRaftVoter>(),                  // 81
    api::<quorum::update_raft_voter::UpdateRaftVoter>(),                  // 82
    api::<share::initialize_share_group_state::InitializeShareGroupState>(), // 83
    api::<share::read_share_group_state::ReadShareGroupState>(),          // 84
    api::<share::write_share_group_state::WriteShareGroupState>(),        // 85
    api::<share::delete_share_group_state::DeleteShareGroupState>(),      // 86
    api::<share::read_share_group_state_summary::ReadShareGroupStateSummary>(), // 87
    api::<groups::streams_group_heartbeat::StreamsGroupHeartbeat>(),      // 88
    api::<groups::streams_group_describe::StreamsGroupDescribe>(),        // 89
    api::<share::describe_share_group_offsets::DescribeShareGroupOffsets>(), // 90
    api::<share::alter_share_group_offsets::AlterShareGroupOffsets>(),    // 91
    api::<share::delete_share_group_offsets::DeleteShareGroupOffsets>(),  // 92
    api::<groups::streams_group_topology_description_update::StreamsGroupTopologyDescriptionUpdate>(), // 93
    api::<cluster::unregister_controller::UnregisterController>(),        // 94
];

/// The members of `all`, each once, in their order.
fn distinct<'a, T: Ord + 'a>(all: impl Iterator<Item = &'a T>) -> impl Iterator<Item = &'a T> {
    let mut seen = BTreeSet::new();
    all.filter(move |one| seen.insert(*one))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dispatch::Place;

    #[test]
    fn what_waits_for_minutes_does_not_wait_for_a_client_that_has_left() {
        let parking = APIS.iter().filter(|api| api.spec.parks);
        let names: Vec<&str> = parking.map(|api| api.spec.key.name()).collect();
        assert_eq!(
            names,
            ["Fetch", "JoinGroup", "SyncGroup", "DeleteRecords", "ShareFetch"]
        );
    }

    // A wrong place changes no answer: it holds up everybody else on the network thread.
    #[test]
    fn what_takes_long_or_writes_keeps_no_network_thread_from_its_connections() {
        let at = |place: Place| -> Vec<&str> {
            let placed = APIS.iter().filter(|api| api.spec.place == place);
            placed.map(|api| api.spec.key.name()).collect()
        };
        // They look at everything there is, compile patterns, or ask the disk.
        let long = [
            "DescribeGroups",
            "ListGroups",
            "DeleteRecords",
            "DescribeAcls",
            "DescribeConfigs",
            "AlterConfigs",
            "AlterReplicaLogDirs",
            "DescribeLogDirs",
            "DescribeDelegationToken",
            "DeleteGroups",
            "IncrementalAlterConfigs",
            "DescribeClientQuotas",
            "DescribeUserScramCredentials",
            "DescribeProducers",
            "DescribeTransactions",
            "ListTransactions",
            "ConsumerGroupHeartbeat",
            "ConsumerGroupDescribe",
            "GetTelemetrySubscriptions",
            "PushTelemetry",
            "ListConfigResources",
            "ShareGroupHeartbeat",
            "ShareGroupDescribe",
            "InitializeShareGroupState",
            "ReadShareGroupState",
            "DeleteShareGroupState",
            "ReadShareGroupStateSummary",
            "StreamsGroupHeartbeat",
            "StreamsGroupDescribe",
            "StreamsGroupTopologyDescriptionUpdate",
        ];
        assert_eq!(at(Place::RequestHandler), long);
        // They append to a log.
        let writing = [
            "Produce",
            "OffsetCommit",
            "JoinGroup",
            "LeaveGroup",
            "SyncGroup",
            "InitProducerId",
            "AddPartitionsToTxn",
            "AddOffsetsToTxn",
            "EndTxn",
            "WriteTxnMarkers",
            "TxnOffsetCommit",
            "OffsetDelete",
            "WriteShareGroupState",
        ];
        assert_eq!(at(Place::InlineWhileFast), writing);
    }
}
