//! Membership in a streams group (KIP-1071): the broker makes the internal topics and assigns tasks; the member says
//! which it runs, and so acknowledges that it has given up the others.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::TopicPartition;
use tokio::time::Instant;
use wire::Str;
use wire::messages::streams_group_heartbeat::{
    self as said, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};

use super::heartbeats::{self, Handed, Head, JOINS, PostOf, Protocol};
use super::link::{Link, Told, Wish};
use super::milliseconds;
use super::topology::{Topology, pairs};
use crate::client::Client;
use crate::error::ClientError;
use crate::group_offsets::GroupMetadata;

/// A task: one partition of a subtopology.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Task {
    /// The id of the subtopology.
    pub subtopology: String,
    /// The partition.
    pub partition: i32,
}

/// A set of tasks.
pub type Tasks = BTreeSet<Task>;

/// An instance's endpoint for interactive queries: its `application.server`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint {
    /// The host.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// The input partitions of the tasks at an endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EndpointPartitions {
    /// The partitions of active tasks.
    pub active: BTreeSet<TopicPartition>,
    /// The partitions of standby tasks.
    pub standby: BTreeSet<TopicPartition>,
}

/// The configuration of a [`StreamsMember`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsMemberConfig {
    /// The group id, which is the `application.id`.
    pub group_id: String,
    /// The process id, common to all members that share a state directory. A task is never assigned to two
    /// members of one process.
    pub process_id: String,
    /// The process's endpoint for interactive queries.
    pub endpoint: Option<Endpoint>,
    /// The id of a static member. Not every broker with streams groups supports static membership.
    pub group_instance_id: Option<String>,
    /// The member's rack.
    pub rack: Option<String>,
    /// The `client.tag.*` values, used to distribute standby tasks.
    pub client_tags: BTreeMap<String, String>,
    /// The maximum time to revoke tasks, and the maximum time between polls: `max.poll.interval.ms`.
    pub rebalance_timeout: Duration,
    /// The application's topology.
    pub topology: Topology,
}

impl StreamsMemberConfig {
    /// Creates a configuration with a rebalance timeout of five minutes and no optional values.
    pub fn new(group_id: impl Into<String>, process_id: impl Into<String>, topology: Topology) -> Self {
        StreamsMemberConfig {
            group_id: group_id.into(),
            process_id: process_id.into(),
            endpoint: None,
            group_instance_id: None,
            rack: None,
            client_tags: BTreeMap::new(),
            rebalance_timeout: Duration::from_secs(300),
            topology,
        }
    }
}

/// A condition that prevents a streams group or member from running normally.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StatusCode {
    /// The group has a newer topology epoch.
    StaleTopology,
    /// Source topics do not exist. The Java client fails if this persists.
    MissingSourceTopics,
    /// Topics do not have the required partition counts. The Java client fails on this.
    IncorrectlyPartitionedTopics,
    /// The broker is still creating internal topics, or is not authorized to create them.
    MissingInternalTopics,
    /// A member requested that the application shut down.
    ShutdownApplication,
    /// The broker is delaying the assignment.
    AssignmentDelayed,
    /// Any other status, by its code.
    Other(i8),
}

impl StatusCode {
    fn of(code: i8) -> StatusCode {
        match code {
            0 => StatusCode::StaleTopology,
            1 => StatusCode::MissingSourceTopics,
            2 => StatusCode::IncorrectlyPartitionedTopics,
            3 => StatusCode::MissingInternalTopics,
            4 => StatusCode::ShutdownApplication,
            5 => StatusCode::AssignmentDelayed,
            other => StatusCode::Other(other),
        }
    }
}

/// An event from a [`StreamsMember`].
#[derive(Clone, Debug)]
pub enum StreamsEvent {
    /// The member's complete new assignment, sent after each join and whenever tasks or endpoints change.
    /// Commit and close all other tasks, then call [`StreamsMember::owns`].
    Assigned {
        /// The group metadata at the time of the event. The epoch can also increase without an event; see
        /// [`StreamsMember::group_metadata`].
        group: GroupMetadata,
        /// The active tasks, which process records.
        active: Tasks,
        /// The standby tasks, which maintain a replica of the state.
        standby: Tasks,
        /// The warm-up tasks, which restore state before they become active.
        warmup: Tasks,
        /// The partitions at each endpoint in the group.
        partitions_by_endpoint: BTreeMap<Endpoint, EndpointPartitions>,
    },
    /// The broker reported a status, with its detail message. Sent once, and again if the message changes.
    Status(StatusCode, String),
    /// The status no longer applies.
    StatusEnded(StatusCode),
    /// The member was removed from the group. Close all tasks without committing. The member rejoins
    /// automatically, with no tasks.
    Lost,
    /// Membership failed permanently. This is the last event.
    Failed(ClientError),
}

/// In the order in which one counts before another, where a task is said to have two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    Active,
    Standby,
    Warmup,
}

type Roles = BTreeMap<Task, Role>;
type TaskOffsets = BTreeMap<Task, i64>;

#[derive(Clone, Debug, Default)]
struct Report {
    owned: Roles,
    /// The serial number of the last assignment that the owner took.
    taken: u64,
    offsets: (TaskOffsets, TaskOffsets),
    shuts_down: bool,
}

impl Wish for Report {
    fn forget(&mut self) {
        self.owned.clear();
    }
}

/// A member of a streams group, which requires Apache Kafka 4.2 or later. Each member runs one tokio task.
#[derive(Debug)]
pub struct StreamsMember {
    link: Link<Report, (Option<u64>, StreamsEvent)>,
}

impl StreamsMember {
    /// Starts joining the group. Must be called inside a tokio runtime. Reports [`StreamsEvent::Failed`] if
    /// the broker does not support streams groups.
    pub fn start(client: Client, config: StreamsMemberConfig) -> StreamsMember {
        let who = GroupMetadata {
            member_id: heartbeats::new_member_id(),
            ..GroupMetadata::outsider(&config.group_id, config.group_instance_id.clone())
        };
        let limit = config.rebalance_timeout;
        let protocol = Streams {
            config,
            known: Known::default(),
            handed: Handed::default(),
        };
        StreamsMember {
            link: heartbeats::start(client, who, limit, protocol, Report::default()),
        }
    }

    /// Returns the next event, if one is ready. Counts as a poll.
    pub fn try_next(&mut self) -> Option<StreamsEvent> {
        let told = self.link.try_next()?;
        Some(self.take(told))
    }

    /// Waits for the next event. Counts as polling while it waits. Cancel safe.
    pub async fn next(&mut self) -> StreamsEvent {
        let told = self.link.next().await;
        self.take(told)
    }

    fn take(&self, told: Told<(Option<u64>, StreamsEvent)>) -> StreamsEvent {
        match told {
            Told::Event((serial, event)) => {
                if let Some(serial) = serial {
                    self.link.wish(|report| report.taken = serial);
                }
                event
            }
            Told::Lost => StreamsEvent::Lost,
            Told::Failed(error) => StreamsEvent::Failed(error),
        }
    }

    /// Immediately reports the tasks that this member runs. A task that is neither among them nor in the last
    /// assignment can be assigned to another member. After starting a task, call this before reading the next
    /// event.
    pub fn owns(&self, active: Tasks, standby: Tasks, warmup: Tasks) {
        let all = [
            (warmup, Role::Warmup),
            (standby, Role::Standby),
            (active, Role::Active),
        ];
        let owned = all
            .into_iter()
            .flat_map(|(tasks, role)| tasks.into_iter().map(move |task| (task, role)));
        self.link.wish(|report| report.owned = owned.collect());
    }

    /// Reports the current and end offsets of each task's state, each summed over the task's changelogs. The
    /// broker prefers to assign a task to a member that has its state. The offsets are sent at the interval
    /// that the broker requests, and with every heartbeat while a task is warming up.
    pub fn task_offsets(&self, offsets: BTreeMap<Task, i64>, end_offsets: BTreeMap<Task, i64>) {
        self.link
            .wish_quietly(|report| report.offsets = (offsets, end_offsets));
    }

    /// Requests that all members shut down. They receive [`StatusCode::ShutdownApplication`].
    pub fn shut_down_application(&self) {
        self.link.wish(|report| report.shuts_down = true);
    }

    /// Records a poll. Without one for `rebalance_timeout`, the member leaves and reports
    /// [`StreamsEvent::Lost`].
    pub fn note_poll(&self) {
        self.link.note_poll();
    }

    /// Returns the group metadata with the latest epoch. A commit that fails with `STALE_MEMBER_EPOCH`
    /// (`ILLEGAL_GENERATION` in a transaction) raced with a heartbeat.
    pub fn group_metadata(&self) -> GroupMetadata {
        self.link.group_metadata()
    }

    /// Leaves the group, waiting up to five seconds for the coordinator. A static member keeps its tasks
    /// until it returns. Dropping the member does the same without waiting.
    pub async fn leave(self) {
        self.link.leave().await;
    }
}

struct Streams {
    config: StreamsMemberConfig,
    known: Known,
    handed: Handed<Roles>,
}

/// What member and coordinator know of each other in one life.
#[derive(Default)]
struct Known {
    /// The tasks and the wish to shut down of the last heartbeat: before its answer, and after.
    sent: Option<(Roles, bool)>,
    told: Option<(Roles, bool)>,
    offsets: (TaskOffsets, TaskOffsets),
    offsets_sent: Option<Instant>,
    offset_interval: Duration,
    endpoints_epoch: i32,
    endpoints: BTreeMap<Endpoint, EndpointPartitions>,
    statuses: BTreeMap<StatusCode, String>,
}

impl Streams {
    fn roles(&mut self, report: &Report) -> Roles {
        let mut roles = report.owned.clone();
        for (task, role) in self.handed.since(report.taken).flatten() {
            let had = roles.entry(task.clone()).or_insert(*role);
            *had = (*had).min(*role);
        }
        roles
    }

    fn introduce(&self, request: &mut StreamsGroupHeartbeatRequest) {
        let config = &self.config;
        request.rack_id = config.rack.as_deref().map(Str::from);
        request.rebalance_timeout_ms = milliseconds(config.rebalance_timeout);
        request.topology = Some(config.topology.on_wire());
        request.process_id = Some(config.process_id.as_str().into());
        request.client_tags = Some(pairs(&config.client_tags));
        request.user_endpoint = config.endpoint.as_ref().map(|endpoint| said::Endpoint {
            host: endpoint.host.as_str().into(),
            port: endpoint.port,
        });
    }

    fn take_statuses(&mut self, statuses: &[said::Status], post: &PostOf<Self>) {
        let status = |it: &said::Status| (StatusCode::of(it.status_code), it.status_detail.to_string());
        let before = std::mem::replace(&mut self.known.statuses, statuses.iter().map(status).collect());
        for code in before
            .keys()
            .filter(|code| !self.known.statuses.contains_key(code))
        {
            post.tell((None, StreamsEvent::StatusEnded(*code)));
        }
        for (code, text) in &self.known.statuses {
            if before.get(code) != Some(text) {
                post.tell((None, StreamsEvent::Status(*code, text.clone())));
            }
        }
    }
}

impl Protocol for Streams {
    type Request = StreamsGroupHeartbeatRequest;
    type Wish = Report;
    type Event = (Option<u64>, StreamsEvent);
    const KIND: &'static str = "streams";
    const REMEDY: &'static str = "set group.protocol=classic, or enable the feature streams.version";

    fn request(&mut self, who: &GroupMetadata, report: &Report) -> StreamsGroupHeartbeatRequest {
        let mut request = StreamsGroupHeartbeatRequest {
            group_id: who.group_id.as_str().into(),
            member_id: who.member_id.as_str().into(),
            member_epoch: who.generation,
            endpoint_information_epoch: self.known.endpoints_epoch,
            instance_id: who.group_instance_id.as_deref().map(Str::from),
            shutdown_application: report.shuts_down,
            ..StreamsGroupHeartbeatRequest::default()
        };
        let roles = match who.generation {
            ..JOINS => return request,
            JOINS => {
                self.introduce(&mut request);
                Roles::new()
            }
            _ => self.roles(report),
        };
        let known = &mut self.known;
        let told = known.told.take();
        if told.as_ref().is_none_or(|(told, _)| *told != roles) {
            request.active_tasks = Some(task_ids(&roles, Role::Active));
            request.standby_tasks = Some(task_ids(&roles, Role::Standby));
            request.warmup_tasks = Some(task_ids(&roles, Role::Warmup));
        }
        let is_due = known
            .offsets_sent
            .is_none_or(|at| at.elapsed() >= known.offset_interval)
            || roles.values().any(|role| *role == Role::Warmup);
        if told.is_none() || is_due && known.offsets != report.offsets {
            request.task_offsets = Some(task_offsets(&report.offsets.0));
            request.task_end_offsets = Some(task_offsets(&report.offsets.1));
            (known.offsets, known.offsets_sent) = (report.offsets.clone(), Some(Instant::now()));
        }
        known.sent = Some((roles, report.shuts_down));
        request
    }

    fn fit(request: &mut StreamsGroupHeartbeatRequest, version: i16) -> Result<(), ClientError> {
        // Version 0 has the fields, but brokers that know no later one refuse them.
        if version == 0 {
            (request.task_offsets, request.task_end_offsets) = (None, None);
        }
        Ok(())
    }

    fn head(answer: &StreamsGroupHeartbeatResponse) -> Head<'_> {
        Head {
            code: answer.error_code,
            message: answer.error_message.as_ref(),
            epoch: answer.member_epoch,
            interval_ms: answer.heartbeat_interval_ms,
        }
    }

    fn take(&mut self, answer: StreamsGroupHeartbeatResponse, who: &GroupMetadata, post: &PostOf<Self>) {
        if let Some(statuses) = &answer.status {
            self.take_statuses(statuses, post);
        }
        let known = &mut self.known;
        known.told = known.sent.take();
        known.offset_interval = Duration::from_millis(answer.task_offset_interval_ms.try_into().unwrap_or(0));
        known.endpoints_epoch = answer.endpoint_information_epoch;
        let endpoints = answer.partitions_by_user_endpoint.as_deref().map(by_endpoint);
        let endpoints = endpoints.filter(|endpoints| *endpoints != known.endpoints);
        let roles = assigned(&answer)
            .or_else(|| self.handed.newest().cloned())
            .unwrap_or_default();
        match endpoints {
            Some(endpoints) => known.endpoints = endpoints,
            None if self.handed.newest() == Some(&roles) => return,
            None => {}
        }
        let event = StreamsEvent::Assigned {
            group: who.clone(),
            active: in_role(&roles, Role::Active).cloned().collect(),
            standby: in_role(&roles, Role::Standby).cloned().collect(),
            warmup: in_role(&roles, Role::Warmup).cloned().collect(),
            partitions_by_endpoint: known.endpoints.clone(),
        };
        post.tell((Some(self.handed.push(roles)), event));
    }

    fn is_news(&mut self, report: &Report) -> bool {
        let now = (self.roles(report), report.shuts_down);
        self.known.told.as_ref() != Some(&now)
    }

    fn has_nothing(&self) -> bool {
        self.handed.newest().is_none_or(Roles::is_empty)
    }

    fn forget(&mut self) {
        let statuses = std::mem::take(&mut self.known.statuses);
        self.known = Known {
            statuses,
            ..Known::default()
        };
        self.handed.clear();
    }
}

fn in_role(roles: &Roles, role: Role) -> impl Iterator<Item = &Task> {
    roles
        .iter()
        .filter(move |(_, it)| **it == role)
        .map(|(task, _)| task)
}

fn task_ids(roles: &Roles, role: Role) -> Vec<said::TaskIds> {
    let mut parts: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for task in in_role(roles, role) {
        parts.entry(&task.subtopology).or_default().push(task.partition);
    }
    let ids = |(id, partitions): (&str, _)| said::TaskIds {
        subtopology_id: id.into(),
        partitions,
    };
    parts.into_iter().map(ids).collect()
}

fn task_offsets(offsets: &TaskOffsets) -> Vec<said::TaskOffset> {
    let one = |(task, offset): (&Task, &i64)| said::TaskOffset {
        subtopology_id: task.subtopology.as_str().into(),
        partition: task.partition,
        offset: *offset,
    };
    offsets.iter().map(one).collect()
}

/// `None` where the answer has no news of tasks.
fn assigned(answer: &StreamsGroupHeartbeatResponse) -> Option<Roles> {
    answer.active_tasks.as_ref()?;
    let lists = [
        (&answer.warmup_tasks, Role::Warmup),
        (&answer.standby_tasks, Role::Standby),
        (&answer.active_tasks, Role::Active),
    ];
    let mut roles = Roles::new();
    for (list, role) in lists {
        for ids in list.iter().flatten() {
            let task = |&partition| Task {
                subtopology: ids.subtopology_id.to_string(),
                partition,
            };
            roles.extend(ids.partitions.iter().map(task).map(|task| (task, role)));
        }
    }
    Some(roles)
}

/// The members of one process have one endpoint, which Apache Kafka names once for each.
fn by_endpoint(all: &[said::EndpointToPartitions]) -> BTreeMap<Endpoint, EndpointPartitions> {
    let add = |to: &mut BTreeSet<TopicPartition>, topics: &[said::TopicPartition]| {
        for it in topics {
            to.extend(
                it.partitions
                    .iter()
                    .map(|index| TopicPartition::new(&*it.topic, *index)),
            );
        }
    };
    let mut endpoints = BTreeMap::<Endpoint, EndpointPartitions>::new();
    for it in all {
        let (host, port) = (it.user_endpoint.host.to_string(), it.user_endpoint.port);
        let partitions = endpoints.entry(Endpoint { host, port }).or_default();
        add(&mut partitions.active, &it.active_partitions);
        add(&mut partitions.standby, &it.standby_partitions);
    }
    endpoints
}
