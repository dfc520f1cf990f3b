//! The groups that this broker coordinates. Kafka: `GroupCoordinatorService`.

use std::sync::Arc;

use broker_config::NodeConfig;
use broker_replicas::Replicas;
use broker_runtime::halt::Halt;
use broker_runtime::log_limit::LogLimit;
use coordinator::{Catalog, GroupConfig, GroupError, GroupEvent, Happening};
use model::{CONSUMER_OFFSETS, ErrorCode};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::all::{Coordinators, FindLog};
use super::kind::OfGroups;
use super::state_log::{PartitionLog, StateLog};

/// Who finds no room asks again and again.
static REFUSALS: LogLimit = LogLimit::new();

/// All groups whose partitions this broker leads.
pub type Groups = Coordinators<OfGroups>;

impl Groups {
    /// The groups whose partitions lie on these replicas.
    pub fn of_replicas(
        config: &NodeConfig,
        replicas: Arc<Replicas>,
        catalog: Arc<dyn Catalog>,
        errands_due: UnboundedSender<Arc<str>>,
        halt: &Arc<Halt>,
    ) -> std::io::Result<Arc<Groups>> {
        Groups::on_logs(
            config,
            find_log(replicas, CONSUMER_OFFSETS),
            catalog,
            errands_due,
            halt,
        )
    }

    pub(super) fn on_logs(
        config: &NodeConfig,
        find_log: FindLog,
        catalog: Arc<dyn Catalog>,
        errands_due: UnboundedSender<Arc<str>>,
        halt: &Arc<Halt>,
    ) -> std::io::Result<Arc<Groups>> {
        // No longer than there are groups: each waits for one plan at a time.
        let (to_plan, due) = unbounded_channel();
        let act = move |event: GroupEvent| match event.what {
            Happening::PlanningDue => drop(to_plan.send(event.group)),
            Happening::ErrandDue => drop(errands_due.send(event.group)),
            Happening::NotAssigned | Happening::OffsetsFull => tracing::warn!("{event}"),
            Happening::NodeFull => {
                if let Some(left_out) = REFUSALS.permit() {
                    tracing::warn!(left_out, "{event}");
                }
            }
            _ => log_event(&event),
        };
        let runtime = tokio::runtime::Builder::new_current_thread().build()?;
        let groups = Groups::start(config.node_id, group_config(config, catalog), find_log, act, halt)?;
        let own = Arc::clone(&groups);
        groups.spawn("group-assignor", halt, move || {
            runtime.block_on(own.plan_all(due))
        })?;
        Ok(groups)
    }
}

/// Logs a step of a rebalance, with the fields that docs/operations/logs.md lists.
fn log_event(step: &GroupEvent) {
    let (group, generation) = (coordinator::abridged(&step.group), step.generation);
    let cause = step.cause.as_ref().map(tracing::field::display);
    let event = match &step.what {
        Happening::Expired(member) => {
            let (event, member) = ("member_expired", coordinator::abridged(member));
            return tracing::warn!(event, group, generation, member, cause, "{step}");
        }
        Happening::Rebalances => "rebalance_started",
        Happening::Stable => "group_stable",
        Happening::Empty => "group_empty",
        _ => "rebalance_progress",
    };
    tracing::info!(event, group, generation, cause, "{step}");
}

/// Looks for the partitions of a topic among these replicas.
pub(super) fn find_log(replicas: Arc<Replicas>, topic: &'static str) -> FindLog {
    Box::new(move |partition| {
        let log = replicas.partition(topic, partition)?;
        Some(Arc::new(PartitionLog(log)) as Arc<dyn StateLog>)
    })
}

/// The limits of groups as this node was told. An operator who sets `group.max.size` lifts our own cap.
fn group_config(config: &NodeConfig, catalog: Arc<dyn Catalog>) -> GroupConfig {
    let (groups, consumers) = (&config.groups, &config.consumer_groups);
    let unlimited = usize::try_from(i32::MAX).unwrap_or(usize::MAX);
    let defaults = GroupConfig::default();
    let segment_bytes = usize::try_from(groups.offsets_topic_segment_bytes).unwrap_or(usize::MAX);
    GroupConfig {
        min_session_timeout_ms: groups.min_session_timeout_ms,
        max_session_timeout_ms: groups.max_session_timeout_ms,
        initial_rebalance_delay_ms: groups.initial_rebalance_delay_ms,
        max_streams_members: config
            .streams_groups
            .max_size
            .unwrap_or(defaults.max_streams_members),
        keeps_topology_descriptions: config.streams_groups.keeps_descriptions,
        max_members: if groups.max_size == unlimited {
            GroupConfig::MAX_MEMBERS
        } else {
            groups.max_size
        },
        // A group is one record, which takes a little more than what its members say.
        max_group_bytes: defaults.max_group_bytes.min(segment_bytes - segment_bytes / 8),
        max_offset_metadata_units: groups.offset_metadata_max_bytes,
        offsets_retention_ms: groups.offsets_retention_ms,
        offsets_retention_check_interval_ms: groups.offsets_retention_check_interval_ms,
        commit_timeout_ms: groups.offsets_commit_timeout_ms,
        max_consumer_members: consumers.max_size.unwrap_or(defaults.max_consumer_members),
        max_share_members: config.share_groups.max_size,
        assignors: consumers.assignors.clone(),
        migration: consumers.migration,
        catalog,
        ..defaults
    }
}

/// The error code of a refusal.
pub fn group_error_code(error: GroupError) -> ErrorCode {
    match error {
        GroupError::InvalidGroupId => ErrorCode::InvalidGroupId,
        GroupError::InvalidSessionTimeout => ErrorCode::InvalidSessionTimeout,
        GroupError::InconsistentProtocol => ErrorCode::InconsistentGroupProtocol,
        GroupError::UnknownMember => ErrorCode::UnknownMemberId,
        GroupError::MemberIdRequired => ErrorCode::MemberIdRequired,
        GroupError::NameTooLong => ErrorCode::InvalidRequest,
        GroupError::GroupFull => ErrorCode::GroupMaxSizeReached,
        GroupError::OffsetsFull => ErrorCode::InvalidCommitOffsetSize,
        GroupError::FencedInstance => ErrorCode::FencedInstanceId,
        GroupError::IllegalGeneration => ErrorCode::IllegalGeneration,
        GroupError::RebalanceInProgress => ErrorCode::RebalanceInProgress,
        GroupError::NonEmptyGroup => ErrorCode::NonEmptyGroup,
        GroupError::GroupNotFound
        | GroupError::NoConsumerGroup
        | GroupError::NoShareGroup
        | GroupError::NoUpgrade(_) => ErrorCode::GroupIdNotFound,
        GroupError::FencedMemberEpoch | GroupError::EpochAhead(..) => ErrorCode::FencedMemberEpoch,
        GroupError::StaleMemberEpoch => ErrorCode::StaleMemberEpoch,
        GroupError::UnreleasedInstance => ErrorCode::UnreleasedInstanceId,
        GroupError::CommitTooOld => ErrorCode::UnsupportedVersion,
        GroupError::Busy => ErrorCode::CoordinatorLoadInProgress,
        GroupError::NoStreamsGroup => ErrorCode::GroupIdNotFound,
        GroupError::OtherTopology | GroupError::OtherTopologyEpoch(..) | GroupError::UnknownTask => {
            ErrorCode::InvalidRequest
        }
        GroupError::NotCoordinator => ErrorCode::NotCoordinator,
        GroupError::Write(error) => error.code(),
    }
}
