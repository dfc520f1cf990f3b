//! The cases of groups of every kind.

use super::case::{Ask, Case};
use super::scene::Scene;

pub(super) static CASES: &[Case] = cases! { s;
    find_coordinator::FindCoordinatorRequest, [3], "", "g-here g-absent", "Describe:Group" => {
        key_type: 0, key: (s.group()), coordinator_keys: [(s.group())]};
    find_coordinator::FindCoordinatorRequest, [3], "", "x-here x-absent", "Describe:TransactionalId" => {
        key_type: 1, key: (s.transaction()), coordinator_keys: [(s.transaction())]};
    find_coordinator::FindCoordinatorRequest, [], "of a share", "", "ClusterAction:Cluster Describe:Group" => {
        key_type: 2, coordinator_keys: ["g-share:BwcHBwcHBwcHBwcHBwcHBw:0"]};
    join_group::JoinGroupRequest, [], "", "g-here g-absent", "Read:Group" => {group_id: (s.group()),
        member_id: "nobody", session_timeout_ms: 30_000, rebalance_timeout_ms: 30_000, protocol_type: "consumer",
        protocols: [{name: "range"}]};
    sync_group::SyncGroupRequest, [], "", "g-here g-absent", "Read:Group" => {group_id: (s.group()),
        member_id: "nobody", protocol_type: "consumer", protocol_name: "range"};
    heartbeat::HeartbeatRequest, [], "", "g-here g-absent", "Read:Group" => {group_id: (s.group()), member_id: "nobody"};
    leave_group::LeaveGroupRequest, [2], "", "g-here g-absent", "Read:Group" => {group_id: (s.group()),
        member_id: "nobody", members: [{member_id: "nobody"}]};
    describe_groups::DescribeGroupsRequest, [5], "", "g-here g-absent", "Describe:Group" => {groups: [(s.group())],
        include_authorized_operations: true};
    list_groups::ListGroupsRequest, [], "", "", "Describe:Group Describe:Cluster" => {states_filter: []};
    delete_groups::DeleteGroupsRequest, [], "", "g-doomed g-absent", "Delete:Group" => {groups_names: [(s.group())]};

    offset_commit::OffsetCommitRequest, [9], "", "t-here t-absent g-unused", "Read:Group Read:Topic" => {
        group_id: (s.group()),
        topics: [{name: (s.topic()), topic_id: (id s.topic_id()), partitions: [{committed_metadata: "the-offset"}]}]};
    offset_commit::OffsetCommitRequest, [], "beside another", "g-unused", "" => {group_id: (s.group()), topics: [
        {topic_id: (id s.topic_id()), partitions: [{committed_offset: 0}]},
        {topic_id: (id s.id_of("other-topic")), partitions: [{committed_offset: 0}]}]};
    offset_fetch::OffsetFetchRequest, [9, 7, 1], "", "t-here t-absent g-absent", "Describe:Group Describe:Topic" => {
        group_id: (s.group()), topics: [{name: (s.topic()), partition_indexes: [0]}],
        groups: [{group_id: (s.group()),
            topics: [{name: (s.topic()), topic_id: (id s.topic_id()), partition_indexes: [0]}]}]};
    offset_fetch::OffsetFetchRequest, [9, 7], "of all", "g-here", "Describe:Group Describe:Topic" => {
        group_id: (s.group()), topics: null, groups: [{group_id: (s.group()), topics: null}]};
    offset_delete::OffsetDeleteRequest, [], "", "g-doomed t-absent g-absent", "Delete:Group Read:Topic" => {
        group_id: (s.group()), topics: [{name: (s.topic()), partitions: [{partition_index: 0}]}]};

    consumer_group_heartbeat::ConsumerGroupHeartbeatRequest, [], "", "g-unused,t-empty g-unused,t-absent",
        "Read:Group Describe:Topic" => {group_id: (s.group()), member_id: (s.member()), rebalance_timeout_ms: 3_600_000,
        subscribed_topic_names: [(s.topic())], topic_partitions: []};
    consumer_group_heartbeat::ConsumerGroupHeartbeatRequest, [], "of a stranger", "g-consumer g-absent",
        "Read:Group" => {group_id: (s.group()), member_id: (s.member()), member_epoch: 5};
    consumer_group_describe::ConsumerGroupDescribeRequest, [], "", "g-consumer g-absent",
        "Describe:Group Describe:Topic" => {group_ids: [(s.group())], include_authorized_operations: true};

    streams_group_heartbeat::StreamsGroupHeartbeatRequest, [], "", "g-unused g-unused,t-absent",
        "Read:Group Describe:Topic" => {group_id: (s.group()), member_id: (s.member()), rebalance_timeout_ms: 3_600_000,
        process_id: "process", active_tasks: [], standby_tasks: [], warmup_tasks: [],
        topology: (some {subtopologies: [{subtopology_id: "0", source_topics: [(s.topic())]}]})};
    streams_group_heartbeat::StreamsGroupHeartbeatRequest, [], "with a changelog", "g-unused,t-unused",
        "Read:Group Describe:Topic Create:Topic Create:Cluster" => {group_id: (s.group()), member_id: (s.member()),
        rebalance_timeout_ms: 3_600_000, process_id: "process", active_tasks: [], standby_tasks: [], warmup_tasks: [],
        topology: (some {subtopologies: [
            {subtopology_id: "0", source_topics: ["t-here"], state_changelog_topics: [{name: (s.topic())}]}]})};
    streams_group_describe::StreamsGroupDescribeRequest, [], "", "g-streams g-absent",
        "Describe:Group Describe:Topic" => {group_ids: [(s.group())], include_authorized_operations: true};
    streams_group_topology_description_update::StreamsGroupTopologyDescriptionUpdateRequest, [], "",
        "g-streams g-absent", "Read:Group" => {group_id: (s.group()), member_id: (s.member())};

    share_group_heartbeat::ShareGroupHeartbeatRequest, [], "", "g-unused,t-empty g-unused,t-absent",
        "Read:Group Describe:Topic" => {
        group_id: (s.group()), member_id: (s.member()), subscribed_topic_names: [(s.topic())]};
    share_group_describe::ShareGroupDescribeRequest, [], "", "g-share g-absent", "Describe:Group Describe:Topic" => {
        group_ids: [(s.group())], include_authorized_operations: true};
    share_fetch::ShareFetchRequest, [], "", "g-share g-share,t-absent", "Read:Group Read:Topic" => {
        group_id: (s.group()), member_id: (s.member()), max_records: 1, batch_size: 1,
        topics: [{topic_id: (id s.topic_id()), partitions: [{partition_index: 0}]}]};
    share_acknowledge::ShareAcknowledgeRequest, [], "", "g-share g-share,t-absent", "Read:Group Read:Topic" => {
        group_id: (s.group()), member_id: (s.member()), share_session_epoch: 1, topics: [{topic_id: (id s.topic_id()),
            partitions: [{acknowledgement_batches: [{first_offset: 9999, last_offset: 9999, acknowledge_types: [1]}]}]}]};
    describe_share_group_offsets::DescribeShareGroupOffsetsRequest, [], "",
        "g-share-idle g-share-idle,t-absent g-absent", "Describe:Group Describe:Topic" => {
        groups: [{group_id: (s.group()), topics: [{topic_name: (s.topic()), partitions: [0]}]}]};
    describe_share_group_offsets::DescribeShareGroupOffsetsRequest, [], "of all", "g-share-idle",
        "Describe:Group Describe:Topic" => {groups: [{group_id: (s.group()), topics: null}]};
    alter_share_group_offsets::AlterShareGroupOffsetsRequest, [], "", "g-share-idle g-share-idle,t-absent",
        "Read:Group Read:Topic" => {
        group_id: (s.group()), topics: [{topic_name: (s.topic()), partitions: [{start_offset: 0}]}]};
    delete_share_group_offsets::DeleteShareGroupOffsetsRequest, [], "", "g-share-doomed g-share-idle,t-absent g-absent",
        "Delete:Group Read:Topic" => {group_id: (s.group()), topics: [{topic_name: (s.topic())}]};

    initialize_share_group_state::InitializeShareGroupStateRequest, [], "", "g-state", "ClusterAction:Cluster" => {
        group_id: (s.group()), topics: [{topic_id: (id s.topic_id()), partitions: [{partition: 0}]}]};
    read_share_group_state::ReadShareGroupStateRequest, [], "", "g-state", "ClusterAction:Cluster" => {
        group_id: (s.group()), topics: [{topic_id: (id s.topic_id()), partitions: [{partition: 0}]}]};
    write_share_group_state::WriteShareGroupStateRequest, [], "", "g-state", "ClusterAction:Cluster" => {
        group_id: (s.group()), topics: [{topic_id: (id s.topic_id()), partitions: [{partition: 0}]}]};
    read_share_group_state_summary::ReadShareGroupStateSummaryRequest, [], "", "g-state", "ClusterAction:Cluster" => {
        group_id: (s.group()), topics: [{topic_id: (id s.topic_id()), partitions: [{partition: 0}]}]};
    delete_share_group_state::DeleteShareGroupStateRequest, [], "", "g-state", "ClusterAction:Cluster" => {
        group_id: (s.group()), topics: [{topic_id: (id s.topic_id()), partitions: [{partition: 0}]}]};
};

/// Opens the session that an acknowledgement needs. A share group starts at the end, so nothing is acquired.
pub(super) fn share_fetch(s: &Scene, version: i16) -> Ask {
    ask!(share_fetch::ShareFetchRequest, version, {
        group_id: (s.group()), member_id: (s.member()), max_records: 1, batch_size: 1,
        topics: [{topic_id: (id s.topic_id()), partitions: [{partition_index: 0}]}]
    })
}

/// Joins `g-streams`.
pub(super) fn streams_member() -> Ask {
    ask!(streams_group_heartbeat::StreamsGroupHeartbeatRequest, 0, {
        group_id: "g-streams", member_id: "the-member", rebalance_timeout_ms: 3_600_000, process_id: "process",
        active_tasks: [], standby_tasks: [], warmup_tasks: [],
        topology: (some {subtopologies: [{subtopology_id: "0", source_topics: ["t-here"]}]})
    })
}
