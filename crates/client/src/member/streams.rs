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
use crate::consumer::GroupMetadata;
use crate::error::ClientError;

/// One partition of a subtopology.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Task {
    /// The id of the subtopology.
    pub subtopology: String,
    /// The partition.
    pub partition: i32,
}

/// Some tasks.
pub type Tasks = BTreeSet<Task>;

/// Where an instance answers queries: its `application.server`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint {
    /// The host.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// The partitions that the tasks behind an endpoint read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EndpointPartitions {
    /// Those of active tasks.
    pub active: BTreeSet<TopicPartition>,
    /// Those of standby tasks.
    pub standby: BTreeSet<TopicPartition>,
}

/// Who a [`StreamsMember`] is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsMemberConfig {
    /// The group: the `application.id`.
    pub group_id: String,
    /// The same for all members that share their state on disk: no task is given to two of them.
    pub process_id: String,
    /// Where its process answers queries.
    pub endpoint: Option<Endpoint>,
    /// The name of a static member. Not every broker that has streams groups takes one.
    pub group_instance_id: Option<String>,
    /// Its rack.
    pub rack: Option<String>,
    /// Its `client.tag.*`, by which standby tasks are spread.
    pub client_tags: BTreeMap<String, String>,
    /// How long it may take to give tasks up, and how long its owner may not poll: `max.poll.interval.ms`.
    pub rebalance_timeout: Duration,
    /// What the application reads and writes.
    pub topology: Topology,
}

impl StreamsMemberConfig {
    /// With five minutes to give tasks up, and nothing that is optional.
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

/// What keeps a streams group or its member from working as it should.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StatusCode {
    /// The group has a later topology.
    StaleTopology,
    /// Topics of the application are not there. Java gives up when that lasts.
    MissingSourceTopics,
    /// Topics have not the numbers of partitions that they must have. Java gives up.
    IncorrectlyPartitionedTopics,
    /// The broker is still making topics, or may not.
    MissingInternalTopics,
    /// A member has asked all to end.
    ShutdownApplication,
    /// The broker waits before it assigns.
    AssignmentDelayed,
    /// Another one, by its number.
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

/// What a [`StreamsMember`] tells its owner.
#[derive(Clone, Debug)]
pub enum StreamsEvent {
    /// All that it is to run from now on: after each join, and when tasks or endpoints change. Commit and close the other
    /// tasks, then say [`StreamsMember::owns`].
    Assigned {
        /// Who the member was at that moment. The epoch also rises without an event: [`StreamsMember::group_metadata`].
        group: GroupMetadata,
        /// The tasks to process.
        active: Tasks,
        /// The tasks to keep a copy of.
        standby: Tasks,
        /// The tasks to catch up on, which it is to get.
        warmup: Tasks,
        /// Who has what in the whole group.
        partitions_by_endpoint: BTreeMap<Endpoint, EndpointPartitions>,
    },
    /// Something is amiss, in the broker's words. Told once, and again when the words change.
    Status(StatusCode, String),
    /// That is over.
    StatusEnded(StatusCode),
    /// The group went on without this member: close all tasks without a commit. It joins again by itself, owning nothing.
    Lost,
    /// It cannot be a member. This is the last event.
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

/// A member of a streams group: Apache Kafka has those from 4.2 on. It costs a task.
#[derive(Debug)]
pub struct StreamsMember {
    link: Link<Report, (Option<u64>, StreamsEvent)>,
}

impl StreamsMember {
    /// Begins to join; must be called inside a tokio runtime. A broker without such groups is [`StreamsEvent::Failed`].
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

    /// The next event, if there is one. Counts as a poll.
    pub fn try_next(&mut self) -> Option<StreamsEvent> {
        let told = self.link.try_next()?;
        Some(self.take(told))
    }

    /// Waits for the next event, which counts as polling. Dropping this loses nothing.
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

    /// Says what it runs, at once: what is neither among these nor in the last assignment may go to another member.
    /// Who has begun with a task says so before it takes the next event.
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

    /// Says how far the state of tasks is, and how far it could be: each the sum over a task's changelogs. The broker
    /// gives tasks to who has their state. Sent as often as it asks, and with each heartbeat while a task warms up.
    pub fn task_offsets(&self, offsets: BTreeMap<Task, i64>, end_offsets: BTreeMap<Task, i64>) {
        self.link
            .wish_quietly(|report| report.offsets = (offsets, end_offsets));
    }

    /// Asks all members to end: they get [`StatusCode::ShutdownApplication`].
    pub fn shut_down_application(&self) {
        self.link.wish(|report| report.shuts_down = true);
    }

    /// The owner is alive. Without a poll for `rebalance_timeout` the member leaves, and is [`StreamsEvent::Lost`].
    pub fn note_poll(&self) {
        self.link.note_poll();
    }

    /// Who it is, with the newest epoch. A commit that is refused with `STALE_MEMBER_EPOCH` (in a transaction:
    /// `ILLEGAL_GENERATION`) has crossed a heartbeat.
    pub fn group_metadata(&self) -> GroupMetadata {
        self.link.group_metadata()
    }

    /// Leaves the group, waiting at most five seconds for the coordinator; a static member keeps its tasks for its
    /// return. Dropping the member does the same without waiting.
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
    const REMEDY: &'static str = "set group.protocol=classic, or turn on the feature streams.version";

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
