//! The records of streams groups, and their encoding in Kafka's format.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use wire::internal::streams_groups::{
    self as kafka, StreamsGroupCurrentMemberAssignmentKey as HoldingKey,
    StreamsGroupCurrentMemberAssignmentValue as WorkloadValue,
    StreamsGroupCurrentMemberAssignmentValueTaskIds as HeldIds, StreamsGroupMemberMetadataKey as MemberKey,
    StreamsGroupMemberMetadataValue as MemberValue, StreamsGroupMetadataKey as EpochKey,
    StreamsGroupMetadataValue as EpochValue, StreamsGroupTargetAssignmentMemberKey as TargetKey,
    StreamsGroupTargetAssignmentMemberValue as TargetValue,
    StreamsGroupTargetAssignmentMemberValueTaskIds as TargetIds,
    StreamsGroupTargetAssignmentMetadataKey as TargetEpochKey,
    StreamsGroupTargetAssignmentMetadataValue as TargetEpochValue, StreamsGroupTopologyKey as TopologyKey,
    StreamsGroupTopologyValue as TopologyValue,
};
use wire::{EncodeError, Keyed, Str};

use super::codec::{Decoded, group_codec};
use super::consumer::{read, write};
use super::fact::{Fact, Holding, MemberState, TargetEpoch};
use super::{DecodeRecordError, Record, RecordBytes, shared, text};
use crate::config::ENTRY_BYTES;
use crate::topology::{Copartitioned, InternalTopic, Pairs, Subtopology, Topology, pairs_bytes};

/// A subtopology id and a partition of its input.
pub type TaskId = (Arc<str>, i32);

/// A member's tasks, each with its role.
pub type Tasks = BTreeMap<TaskId, Role>;

/// Tasks with their role and assignment epoch, which is 0 unless the task is active.
pub type HeldTasks = BTreeMap<TaskId, (Role, i32)>;

/// The estimated memory of a task in a map.
pub(crate) const TASK_BYTES: usize = 2 * ENTRY_BYTES;

/// What a member does with a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// It processes records.
    Active,
    /// It keeps a copy of the state for failover.
    Standby,
    /// It restores the state, and takes over once it has caught up.
    Warmup,
}

/// Groups the partitions of the sorted tasks that have `role` by subtopology.
pub fn by_subtopology<'a>(
    tasks: impl IntoIterator<Item = (&'a TaskId, &'a Role)>,
    role: Role,
) -> Vec<(&'a Arc<str>, Vec<i32>)> {
    let mut all: Vec<(&Arc<str>, Vec<i32>)> = Vec::new();
    for ((id, partition), _) in tasks.into_iter().filter(|(_, it)| **it == role) {
        match all.last_mut() {
            Some((last, partitions)) if *last == id => partitions.push(*partition),
            _ => all.push((id, vec![*partition])),
        }
    }
    all
}

/// Where a process answers interactive queries.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// Its host.
    pub host: Arc<str>,
    /// Its port.
    pub port: u16,
}

/// A member's metadata. A member is one thread of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Worker {
    /// Its `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// Its `client.rack`.
    pub rack: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address.
    pub client_host: Arc<str>,
    /// How long it may take to revoke tasks.
    pub rebalance_timeout_ms: i32,
    /// The epoch of the topology that it runs.
    pub topology_epoch: i32,
    /// Members of one process share their state on disk.
    pub process: Arc<str>,
    /// Its `application.server`.
    pub endpoint: Option<Endpoint>,
    /// Its `client.tag.*`.
    pub tags: Pairs,
}

impl Worker {
    /// The estimated memory in bytes.
    pub fn bytes(&self) -> usize {
        let texts = [&self.client_id, &self.process]
            .into_iter()
            .chain(&self.instance)
            .chain(&self.rack)
            .chain(self.endpoint.as_ref().map(|it| &it.host));
        texts.map(|text| text.len()).sum::<usize>() + pairs_bytes(&self.tags)
    }
}

/// A member's current assignment.
pub type Workload = Holding<HeldTasks>;

impl Workload {
    /// The assigned tasks.
    pub fn tasks(&self) -> impl Iterator<Item = (&TaskId, &Role)> {
        roles(&self.assigned)
    }

    /// The estimated memory in bytes, including the group's index.
    pub(crate) fn bytes(&self) -> usize {
        (self.assigned.len() + self.revoking.len()) * 3 * TASK_BYTES
    }

    /// Whether the task is assigned or pending revocation.
    pub(crate) fn has(&self, task: &TaskId) -> bool {
        self.assigned.contains_key(task) || self.revoking.contains_key(task)
    }

    /// The assignment epoch of an active task, even if it is pending revocation.
    pub(crate) fn active_since(&self, task: &TaskId) -> Option<i32> {
        let mut held = self.assigned.get(task).into_iter().chain(self.revoking.get(task));
        held.find(|(role, _)| *role == Role::Active)
            .map(|(_, since)| *since)
    }
}

/// The group epoch, and the inputs that it covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsEpoch {
    /// Bumped whenever a new assignment is needed.
    pub epoch: i32,
    /// The hash of the topics' ids and partition counts.
    pub topics_hash: i64,
    /// The topology epoch if all its topics are valid; otherwise -1.
    pub ready_topology: i32,
    /// The assignment configuration.
    pub settings: Pairs,
    /// The topology epochs whose descriptions a Kafka plugin stored and failed to store. Only preserved for Kafka.
    pub described: (i32, i32),
}

/// Group epochs start at 1, because joining members send 0.
impl Default for StreamsEpoch {
    fn default() -> StreamsEpoch {
        StreamsEpoch {
            epoch: 1,
            topics_hash: 0,
            ready_topology: -1,
            settings: Pairs::new(),
            described: (-1, -1),
        }
    }
}

/// One record of a streams group. The type-specific record is the topology.
pub type StreamsFact = Fact<Arc<StreamsEpoch>, Worker, Tasks, HeldTasks, Option<Arc<Topology>>>;

pub(crate) fn roles(held: &HeldTasks) -> impl Iterator<Item = (&TaskId, &Role)> {
    held.iter().map(|(task, (role, _))| (task, role))
}

group_codec!(StreamsFact, Streams);

fn encode_own(group_id: Str, it: &Option<Arc<Topology>>) -> Result<RecordBytes, EncodeError> {
    write(&TopologyKey { group_id }, it.as_deref().map(topology_value))
}

fn decode_own(kind: i16, key: &Bytes, value: Option<&Bytes>) -> Decoded<StreamsFact> {
    let read = (kind == TopologyKey::KEY).then(|| read(key, value)).transpose()?;
    Ok(read.map(|(TopologyKey { group_id }, it)| (group_id, Fact::Own(it.map(topology)))))
}

fn entries(pairs: &Pairs) -> Vec<kafka::KeyValue> {
    let entries = pairs.iter().map(|(key, value)| kafka::KeyValue {
        key: text(key),
        value: text(value),
    });
    entries.collect()
}

fn pairs(entries: &[kafka::KeyValue]) -> Pairs {
    entries
        .iter()
        .map(|it| (shared(&it.key), shared(&it.value)))
        .collect()
}

fn epoch_value(it: &StreamsEpoch) -> EpochValue {
    EpochValue {
        epoch: it.epoch,
        metadata_hash: it.topics_hash,
        validated_topology_epoch: it.ready_topology,
        last_assignment_configs: Some(entries(&it.settings)),
        stored_description_topology_epoch: it.described.0,
        failed_description_topology_epoch: it.described.1,
    }
}

fn epoch(value: EpochValue) -> Arc<StreamsEpoch> {
    Arc::new(StreamsEpoch {
        epoch: value.epoch,
        topics_hash: value.metadata_hash,
        ready_topology: value.validated_topology_epoch,
        settings: pairs(value.last_assignment_configs.as_deref().unwrap_or_default()),
        described: (
            value.stored_description_topology_epoch,
            value.failed_description_topology_epoch,
        ),
    })
}

fn topology_value(topology: &Topology) -> TopologyValue {
    let topic = |it: &InternalTopic| kafka::TopicInfo {
        name: text(&it.name),
        partitions: it.partitions,
        replication_factor: it.replication_factor,
        topic_configs: entries(&it.configs),
    };
    let joined = |it: &Copartitioned| kafka::CopartitionGroup {
        source_topics: it.sources.clone(),
        source_topic_regex: Vec::new(),
        repartition_source_topics: it.repartition_sources.clone(),
    };
    let part = |(id, it): (&Arc<str>, &Subtopology)| kafka::Subtopology {
        subtopology_id: text(id),
        source_topics: it.sources.iter().map(text).collect(),
        source_topic_regex: Vec::new(),
        state_changelog_topics: it.changelogs.iter().map(topic).collect(),
        repartition_sink_topics: it.repartition_sinks.iter().map(text).collect(),
        repartition_source_topics: it.repartition_sources.iter().map(topic).collect(),
        copartition_groups: it.copartitioned.iter().map(joined).collect(),
    };
    TopologyValue {
        epoch: topology.epoch,
        subtopologies: topology.subtopologies.iter().map(part).collect(),
    }
}

fn topology(value: TopologyValue) -> Arc<Topology> {
    Arc::new(read_topology(value.epoch, &value.subtopologies))
}

/// Copies a topology out of a request or a record, without validating it.
pub fn read_topology(epoch: i32, subtopologies: &[kafka::Subtopology]) -> Topology {
    let topic = |it: &kafka::TopicInfo| InternalTopic {
        name: shared(&it.name),
        partitions: it.partitions,
        replication_factor: it.replication_factor,
        configs: pairs(&it.topic_configs),
    };
    let joined = |it: &kafka::CopartitionGroup| Copartitioned {
        sources: it.source_topics.clone(),
        repartition_sources: it.repartition_source_topics.clone(),
    };
    let part = |it: &kafka::Subtopology| {
        let part = Subtopology {
            sources: it.source_topics.iter().map(shared).collect(),
            repartition_sources: it.repartition_source_topics.iter().map(topic).collect(),
            repartition_sinks: it.repartition_sink_topics.iter().map(shared).collect(),
            changelogs: it.state_changelog_topics.iter().map(topic).collect(),
            copartitioned: it.copartition_groups.iter().map(joined).collect(),
        };
        (shared(&it.subtopology_id), part)
    };
    Topology {
        epoch,
        subtopologies: subtopologies.iter().map(part).collect(),
    }
}

fn member_value(member: &Worker) -> MemberValue {
    MemberValue {
        instance_id: member.instance.as_ref().map(text),
        rack_id: member.rack.as_ref().map(text),
        client_id: text(&member.client_id),
        client_host: text(&member.client_host),
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        topology_epoch: member.topology_epoch,
        process_id: text(&member.process),
        user_endpoint: member.endpoint.as_ref().map(|it| kafka::Endpoint {
            host: text(&it.host),
            port: it.port,
        }),
        client_tags: entries(&member.tags),
    }
}

fn member(value: MemberValue) -> Arc<Worker> {
    Arc::new(Worker {
        instance: value.instance_id.as_ref().map(shared),
        rack: value.rack_id.as_ref().map(shared),
        client_id: shared(&value.client_id),
        client_host: shared(&value.client_host),
        rebalance_timeout_ms: value.rebalance_timeout_ms,
        topology_epoch: value.topology_epoch,
        process: shared(&value.process_id),
        endpoint: value.user_endpoint.map(|it| Endpoint {
            host: shared(&it.host),
            port: it.port,
        }),
        tags: pairs(&value.client_tags),
    })
}

fn target_value(target: &Tasks) -> TargetValue {
    let ids = |role| {
        let parts = by_subtopology(target, role).into_iter();
        let ids = parts.map(|(id, partitions)| TargetIds {
            subtopology_id: text(id),
            partitions,
        });
        ids.collect()
    };
    TargetValue {
        active_tasks: ids(Role::Active),
        standby_tasks: ids(Role::Standby),
        warmup_tasks: ids(Role::Warmup),
    }
}

fn target(value: TargetValue) -> Arc<Tasks> {
    let mut tasks = Tasks::new();
    for (role, all) in [
        (Role::Warmup, value.warmup_tasks),
        (Role::Standby, value.standby_tasks),
        (Role::Active, value.active_tasks),
    ] {
        for ids in all {
            let id = shared(&ids.subtopology_id);
            tasks.extend(ids.partitions.iter().map(|it| ((id.clone(), *it), role)));
        }
    }
    Arc::new(tasks)
}

fn holding_value(workload: &Workload) -> WorkloadValue {
    let ids = |held: &HeldTasks, role| {
        let active = held
            .values()
            .filter(|(it, _)| *it == role && role == Role::Active);
        let mut epochs = active.map(|(_, since)| *since);
        let parts = by_subtopology(roles(held), role).into_iter();
        let ids = parts.map(|(id, partitions)| HeldIds {
            subtopology_id: text(id),
            assignment_epochs: Some(epochs.by_ref().take(partitions.len()).collect()),
            partitions,
        });
        ids.collect()
    };
    WorkloadValue {
        member_epoch: workload.epoch,
        previous_member_epoch: workload.previous_epoch,
        // Unlike in consumer groups, states start at 1.
        state: workload.state as i8 + 1,
        active_tasks: ids(&workload.assigned, Role::Active),
        standby_tasks: ids(&workload.assigned, Role::Standby),
        warmup_tasks: ids(&workload.assigned, Role::Warmup),
        active_tasks_pending_revocation: ids(&workload.revoking, Role::Active),
        standby_tasks_pending_revocation: ids(&workload.revoking, Role::Standby),
        warmup_tasks_pending_revocation: ids(&workload.revoking, Role::Warmup),
    }
}

fn holding(value: WorkloadValue) -> Arc<Workload> {
    let held = |lists: [&[HeldIds]; 3]| {
        let mut held = HeldTasks::new();
        for (role, all) in [Role::Warmup, Role::Standby, Role::Active].into_iter().zip(lists) {
            // Older brokers stored no assignment epochs.
            let unknown = if role == Role::Active {
                value.member_epoch.max(0)
            } else {
                0
            };
            for ids in all {
                let id = shared(&ids.subtopology_id);
                let kept = ids.assignment_epochs.iter().flatten().copied();
                let epochs = kept.chain(std::iter::repeat(unknown));
                let tasks = ids.partitions.iter().map(|it| (id.clone(), *it));
                held.extend(tasks.zip(epochs.map(|since| (role, since))));
            }
        }
        held
    };
    Arc::new(Workload {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        state: match value.state {
            1 => MemberState::Stable,
            3 => MemberState::UnreleasedPartitions,
            // An unknown state from a newer Kafka maps to the safest one.
            _ => MemberState::UnrevokedPartitions,
        },
        assigned: held([&value.warmup_tasks, &value.standby_tasks, &value.active_tasks]),
        revoking: held([
            &value.warmup_tasks_pending_revocation,
            &value.standby_tasks_pending_revocation,
            &value.active_tasks_pending_revocation,
        ]),
    })
}
