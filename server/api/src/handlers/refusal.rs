//! Responses, and parts of responses, that report a [`Refusal`] the usual way: in `error_code` and `error_message`, with
//! every other field at its default.

use broker_cluster::refusal::Refusal;
use model::ErrorCode;

use crate::dispatch::{AnswerFull, Reply};

impl From<AnswerFull> for Refusal {
    fn from(why: AnswerFull) -> Refusal {
        Refusal::new(why.code(), why)
    }
}

/// An answer, or a part of one, that has a place for an error.
pub(crate) trait Refusable: Sized {
    /// One that says why not, and nothing else. Where it has no place for words they are left out.
    fn refused(why: impl Into<Refusal>) -> Self;

    /// One that says whether it was done, and nothing else.
    fn telling(outcome: Result<(), impl Into<Refusal>>) -> Self {
        match outcome {
            Ok(()) => Self::refused(ErrorCode::None),
            Err(why) => Self::refused(why),
        }
    }
}

impl<R> Reply<R> {
    /// Refuses the whole request.
    pub(crate) fn refused(why: impl Into<Refusal>) -> Reply<R>
    where
        R: Refusable,
    {
        Reply::Now(R::refused(why))
    }
}

macro_rules! refusable {
    ($($module:ident::$answer:ident $(with $words:ident)?,)*) => {$(
        impl Refusable for wire::messages::$module::$answer {
            fn refused(why: impl Into<Refusal>) -> Self {
                let why: Refusal = why.into();
                Self {
                    error_code: why.code.code(),
                    $($words: why.message,)?
                    ..Self::default()
                }
            }
        }
    )*};
}

refusable! {
    add_offsets_to_txn::AddOffsetsToTxnResponse,
    add_partitions_to_txn::AddPartitionsToTxnResponse,
    add_raft_voter::AddRaftVoterResponse with error_message,
    allocate_producer_ids::AllocateProducerIdsResponse,
    alter_client_quotas::AlterClientQuotasResponseEntryData with error_message,
    alter_partition::AlterPartitionResponse,
    alter_partition::AlterPartitionResponsePartitionData,
    alter_partition_reassignments::ReassignablePartitionResponse with error_message,
    alter_share_group_offsets::AlterShareGroupOffsetsResponse with error_message,
    alter_share_group_offsets::AlterShareGroupOffsetsResponsePartition with error_message,
    alter_user_scram_credentials::AlterUserScramCredentialsResult with error_message,
    api_versions::ApiVersionsResponse,
    assign_replicas_to_dirs::AssignReplicasToDirsResponse,
    broker_heartbeat::BrokerHeartbeatResponse,
    consumer_group_describe::DescribedGroup with error_message,
    consumer_group_heartbeat::ConsumerGroupHeartbeatResponse with error_message,
    controller_registration::ControllerRegistrationResponse with error_message,
    create_partitions::CreatePartitionsTopicResult with error_message,
    create_topics::CreatableTopicResult with error_message,
    delete_acls::DeleteAclsFilterResult with error_message,
    delete_share_group_offsets::DeleteShareGroupOffsetsResponse with error_message,
    delete_share_group_offsets::DeleteShareGroupOffsetsResponseTopic with error_message,
    delete_topics::DeletableTopicResult with error_message,
    describe_acls::DescribeAclsResponse with error_message,
    describe_client_quotas::DescribeClientQuotasResponse with error_message,
    describe_cluster::DescribeClusterResponse with error_message,
    describe_delegation_token::DescribeDelegationTokenResponse,
    describe_groups::DescribedGroup with error_message,
    describe_log_dirs::DescribeLogDirsResponse,
    describe_producers::PartitionResponse with error_message,
    describe_quorum::DescribeQuorumResponse with error_message,
    describe_quorum::DescribeQuorumResponsePartitionData with error_message,
    describe_share_group_offsets::DescribeShareGroupOffsetsResponsePartition with error_message,
    describe_transactions::TransactionState,
    describe_user_scram_credentials::DescribeUserScramCredentialsResponse with error_message,
    describe_user_scram_credentials::DescribeUserScramCredentialsResult with error_message,
    elect_leaders::ElectLeadersResponse,
    elect_leaders::PartitionResult with error_message,
    end_txn::EndTxnResponse,
    get_telemetry_subscriptions::GetTelemetrySubscriptionsResponse,
    heartbeat::HeartbeatResponse,
    leave_group::LeaveGroupResponse,
    list_config_resources::ListConfigResourcesResponse,
    list_groups::ListGroupsResponse,
    list_partition_reassignments::ListPartitionReassignmentsResponse with error_message,
    list_transactions::ListTransactionsResponse,
    offset_delete::OffsetDeleteResponse,
    push_telemetry::PushTelemetryResponse,
    remove_raft_voter::RemoveRaftVoterResponse with error_message,
    sasl_authenticate::SaslAuthenticateResponse with error_message,
    sasl_handshake::SaslHandshakeResponse,
    share_acknowledge::ShareAcknowledgeResponse with error_message,
    share_fetch::ShareFetchResponse with error_message,
    share_group_describe::DescribedGroup with error_message,
    share_group_heartbeat::ShareGroupHeartbeatResponse with error_message,
    streams_group_describe::DescribedGroup with error_message,
    streams_group_heartbeat::StreamsGroupHeartbeatResponse with error_message,
    streams_group_topology_description_update::StreamsGroupTopologyDescriptionUpdateResponse with error_message,
    sync_group::SyncGroupResponse,
    unregister_broker::UnregisterBrokerResponse with error_message,
    unregister_controller::UnregisterControllerResponse with error_message,
    update_features::UpdateFeaturesResponse with error_message,
    update_raft_voter::UpdateRaftVoterResponse,
}
