//! Membership in a classic group: a task that joins, heartbeats and leaves. It never looks into what members tell each
//! other, and never joins unasked: its owner has to get ready first.

use std::time::Duration;

use bytes::Bytes;
use model::ErrorCode;
use model::acl::{Operation, Resource};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use wire::Str;
use wire::messages::heartbeat::HeartbeatRequest;
use wire::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse};
use wire::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use wire::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};

use super::link::{Closed, Link, Post, Standing, Told, Wish};
use super::{LEAVE_TIMEOUT, milliseconds};
use crate::backoff::Backoff;
use crate::client::Client;
use crate::connection::{Boxed, Connection};
use crate::error::{BrokerError, ClientError};
use crate::group_offsets::GroupMetadata;
use crate::patience::Patience;

/// How much longer than the rebalance itself the answer to a JoinGroup may take.
const JOIN_GRACE: Duration = Duration::from_secs(5);
/// How long a group that has just begun gathers members (`group.initial.rebalance.delay.ms`): nobody need hear of that.
const GATHERING: Duration = Duration::from_secs(3);

/// The configuration of a [`ClassicMember`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberConfig {
    /// The group id.
    pub group_id: String,
    /// The id of a static member, which keeps its membership across a restart.
    pub group_instance_id: Option<String>,
    /// The group's protocol type, such as `consumer` or `connect`.
    pub protocol_type: String,
    /// The coordinator removes a member that sends no heartbeat for this long.
    pub session_timeout: Duration,
    /// The interval between heartbeats.
    pub heartbeat_interval: Duration,
    /// How long the group waits for this member to rejoin, and the maximum time between polls:
    /// `max.poll.interval.ms`.
    pub rebalance_timeout: Duration,
}

/// An event from a [`ClassicMember`].
#[derive(Clone, Debug)]
pub enum ClassicEvent {
    /// The group is rebalancing. Prepare, then call [`ClassicMember::join`]. Commits are accepted until then.
    RebalanceNeeded,
    /// The latest join completed.
    Assigned {
        /// The member's new group metadata.
        group: GroupMetadata,
        /// The assignment from the group leader; empty if it assigned nothing.
        assignment: Bytes,
    },
    /// The member was removed from the group and has lost its assignment. Join again; earlier joins are void.
    Lost,
    /// Membership failed permanently. This is the last event.
    Failed(ClientError),
}

/// Bytes by the name of a protocol, or by the id of a member.
type Named = Vec<(String, Bytes)>;

/// What the leader makes of the answer to its join.
type Lead = Box<dyn FnMut(JoinGroupResponse) -> Boxed<'static, Named> + Send>;

/// The last join that was asked for.
#[derive(Clone, Debug, Default)]
struct Join {
    serial: u64,
    protocols: Option<Named>,
}

impl Wish for Join {
    fn forget(&mut self) {
        self.protocols = None;
    }
}

/// A member of a classic group. Each member runs one task and joins over a dedicated connection, so members
/// can share a [`Client`].
#[derive(Debug)]
pub struct ClassicMember {
    /// Events have the serial number of the join that they follow.
    link: Link<Join, (u64, ClassicEvent)>,
    serial: u64,
}

impl ClassicMember {
    /// Starts the member's task, which is idle until [`ClassicMember::join`]. Must be called inside a tokio
    /// runtime.
    ///
    /// When this member is the group leader, `assign` receives the selected protocol name and each member's
    /// id and metadata, and returns the assignment for each id. After a
    /// [retriable](ClientError::is_retriable) error the member rejoins; any other error is fatal.
    pub fn start<A, F>(client: Client, config: MemberConfig, mut assign: A) -> ClassicMember
    where
        A: FnMut(String, Vec<(String, Bytes)>) -> F + Send + 'static,
        F: Future<Output = Result<Vec<(String, Bytes)>, ClientError>> + Send + 'static,
    {
        let lead: Lead = Box::new(move |joined| {
            if joined.skip_assignment {
                return Box::pin(std::future::ready(Ok(Vec::new())));
            }
            let protocol = joined.protocol_name.as_deref().unwrap_or_default().to_owned();
            let members = joined.members.into_iter();
            let members = members.map(|member| (member.member_id.to_string(), member.metadata));
            Box::pin(assign(protocol, members.collect()))
        });
        ClassicMember::start_leading(client, config, lead)
    }

    /// The same for who needs all that a leader is told.
    pub(crate) fn start_leading(client: Client, config: MemberConfig, lead: Lead) -> ClassicMember {
        let who = GroupMetadata::outsider(&config.group_id, config.group_instance_id.clone());
        let link = Link::start(who.clone(), Join::default(), |post, closed| {
            Task {
                client,
                config,
                lead,
                who,
                post,
                joining: None,
            }
            .run(closed)
        });
        ClassicMember { link, serial: 0 }
    }

    /// Starts joining or rejoining with these protocols and their metadata, in order of preference. Discards
    /// any unread result of an earlier join.
    pub fn join(&mut self, protocols: Vec<(String, Bytes)>) {
        self.serial += 1;
        let (serial, protocols) = (self.serial, Some(protocols));
        self.link.wish(|join| *join = Join { serial, protocols });
    }

    /// Returns the next event, if one is ready. Counts as a poll.
    pub fn try_next(&mut self) -> Option<ClassicEvent> {
        loop {
            let told = self.link.try_next()?;
            if let Some(event) = self.if_current(told) {
                return Some(event);
            }
        }
    }

    /// Waits for the next event. Counts as polling while it waits. Cancel safe.
    pub async fn next(&mut self) -> ClassicEvent {
        loop {
            let told = self.link.next().await;
            if let Some(event) = self.if_current(told) {
                return event;
            }
        }
    }

    fn if_current(&self, told: Told<(u64, ClassicEvent)>) -> Option<ClassicEvent> {
        match told {
            Told::Event((serial, event)) => (serial == self.serial).then_some(event),
            Told::Lost => Some(ClassicEvent::Lost),
            Told::Failed(error) => Some(ClassicEvent::Failed(error)),
        }
    }

    /// Records a poll. Without one for `rebalance_timeout`, the member leaves and reports
    /// [`ClassicEvent::Lost`].
    pub fn note_poll(&self) {
        self.link.note_poll();
    }

    /// Returns the group metadata from the last join.
    pub fn group_metadata(&self) -> GroupMetadata {
        self.link.group_metadata()
    }

    pub(crate) fn standing(&self) -> (u64, tokio::sync::watch::Receiver<Standing>) {
        self.link.standing()
    }

    /// Leaves the group, waiting up to five seconds for the coordinator. A static member only stops sending
    /// heartbeats, and remains a member for `session_timeout`. Dropping the member does the same without
    /// waiting.
    pub async fn leave(self) {
        self.link.leave().await;
    }
}

struct Task {
    client: Client,
    config: MemberConfig,
    lead: Lead,
    who: GroupMetadata,
    post: Post<Join, (u64, ClassicEvent)>,
    /// Answers come in order: on a shared connection a join would hold up those of the members it waits for.
    joining: Option<(String, Connection)>,
}

impl Task {
    async fn run(mut self, closed: Closed) {
        tokio::select! {
            biased;
            _ = closed => {}
            error = self.stay() => self.post.fail(error),
        }
        self.leave().await;
    }

    /// Ends only with what keeps it from being a member.
    async fn stay(&mut self) -> ClientError {
        let mut tries = None;
        loop {
            let Join { serial, protocols } = self.post.wish().await;
            let Some(protocols) = protocols else {
                self.post.changed().await;
                continue;
            };
            let stayed = match self.join(&protocols, &mut tries).await {
                Ok(assignment) => {
                    self.post.stand_as(&self.who);
                    let group = self.who.clone();
                    self.post
                        .tell((serial, ClassicEvent::Assigned { group, assignment }));
                    self.heartbeat_until_told(serial).await
                }
                Err(error) => Err(error),
            };
            match stayed {
                Ok(()) => {}
                Err(error) if is_loss(&error) => {
                    // The group may still have it, and would wait for an id that was dropped until its session ends.
                    if error.code() != Some(ErrorCode::IllegalGeneration) {
                        self.forget_member();
                    }
                    self.post.lose();
                }
                Err(error) => return error,
            }
        }
    }

    /// Joins and syncs until there is an assignment. `tries` outlast a loss: the next join is one more of them.
    async fn join(
        &mut self,
        protocols: &Named,
        tries: &mut Option<(Backoff, Patience)>,
    ) -> Result<Bytes, ClientError> {
        if let Some((backoff, _)) = tries {
            sleep(backoff.pause()).await;
        }
        let (backoff, patience) = tries.get_or_insert_with(|| {
            let what = format!("joining group `{}`", self.who.group_id);
            (
                Backoff::new(self.client.config()),
                Patience::new(what).and(GATHERING),
            )
        });
        loop {
            let had_id = !self.who.member_id.is_empty();
            let error = match patience.watch(self.join_once(protocols)).await {
                Ok(assignment) => {
                    patience.succeeded();
                    *tries = None;
                    return Ok(assignment);
                }
                Err(error) => error,
            };
            // The id to join with came along with the refusal (KIP-394).
            if error.code() == Some(ErrorCode::MemberIdRequired) && !had_id && !self.who.member_id.is_empty()
            {
                continue;
            }
            self.client.note_coordinator_error(&self.who.group_id, &error);
            let rebalances = error.code() == Some(ErrorCode::RebalanceInProgress);
            if is_loss(&error) {
                patience.failed(&error);
            }
            if !rebalances && !error.is_retriable() {
                return Err(error);
            }
            tracing::debug!(group = self.who.group_id, %error, "rejoining the group");
            patience.failed(&error);
            sleep(backoff.pause()).await;
        }
    }

    async fn join_once(&mut self, protocols: &Named) -> Result<Bytes, ClientError> {
        let offered = protocols.iter().map(|(name, metadata)| JoinGroupRequestProtocol {
            name: name.as_str().into(),
            metadata: metadata.clone(),
        });
        let request = JoinGroupRequest {
            group_id: self.who.group_id.as_str().into(),
            session_timeout_ms: milliseconds(self.config.session_timeout),
            rebalance_timeout_ms: milliseconds(self.config.rebalance_timeout),
            member_id: self.who.member_id.as_str().into(),
            group_instance_id: self.instance_id(),
            protocol_type: self.config.protocol_type.as_str().into(),
            protocols: offered.collect(),
            reason: None,
        };
        let joined = self.call_slowly(&request).await?;
        if !joined.member_id.is_empty() {
            self.who.member_id = joined.member_id.to_string();
        }
        self.check("joining", joined.error_code)?;
        self.who.generation = joined.generation_id;
        let mut request = SyncGroupRequest {
            group_id: request.group_id,
            generation_id: joined.generation_id,
            member_id: joined.member_id.clone(),
            group_instance_id: request.group_instance_id,
            protocol_type: Some(request.protocol_type),
            protocol_name: joined.protocol_name.clone(),
            assignments: Vec::new(),
        };
        if joined.leader == joined.member_id {
            let assignments = (self.lead)(joined).await?.into_iter();
            let given = assignments.map(|(member, assignment)| SyncGroupRequestAssignment {
                member_id: member.as_str().into(),
                assignment,
            });
            request.assignments = given.collect();
        }
        let synced = self.call_slowly(&request).await?;
        self.check("syncing with", synced.error_code)?;
        Ok(synced.assignment)
    }

    /// Asks the coordinator something it answers when all members have come.
    async fn call_slowly<R: wire::Request>(&mut self, request: &R) -> Result<R::Response, ClientError> {
        let usual = self.client.config().request_timeout;
        let limit = usual.max(self.config.rebalance_timeout.saturating_add(JOIN_GRACE));
        let address = self.client.coordinator(&self.who.group_id).await?.address();
        let connection = match self.joining.take() {
            Some((to, connection)) if to == address && connection.is_open() => connection,
            _ => {
                // The shared one first: it tells of a coordinator that cannot be reached, and forgets it.
                self.client.to_coordinator(&self.who.group_id).await?;
                Connection::open(&address, self.client.open_options()).await?
            }
        };
        let response = connection.call(request, limit).await?;
        self.joining = Some((address, connection));
        Ok(response)
    }

    /// Keeps the member alive until its owner joins again, or has to; tells it once when the group rebalances.
    async fn heartbeat_until_told(&mut self, serial: u64) -> Result<(), ClientError> {
        let (mut is_told, mut pause) = (false, self.config.heartbeat_interval);
        loop {
            tokio::select! {
                biased;
                () = self.post.changed() => return Ok(()),
                () = sleep_until(Instant::now() + pause) => pause = self.config.heartbeat_interval,
            }
            if self.post.is_abandoned(self.config.rebalance_timeout) {
                self.leave().await;
                self.post.lose();
                return Ok(());
            }
            match self.heartbeat().await {
                Ok(()) => {}
                Err(error) if error.code() == Some(ErrorCode::RebalanceInProgress) => {
                    if !std::mem::replace(&mut is_told, true) {
                        self.post.tell((serial, ClassicEvent::RebalanceNeeded));
                    }
                }
                Err(error) if error.is_retriable() => {
                    tracing::debug!(group = self.who.group_id, %error, "heartbeat");
                    pause = pause.min(self.client.config().retry_backoff_max);
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn heartbeat(&mut self) -> Result<(), ClientError> {
        let request = HeartbeatRequest {
            group_id: self.who.group_id.as_str().into(),
            generation_id: self.who.generation,
            member_id: self.who.member_id.as_str().into(),
            group_instance_id: self.instance_id(),
        };
        let group = &self.who.group_id;
        let answered = self.client.call_coordinator(group, &request, |response| {
            let checked = BrokerError::check(response.error_code, None);
            checked.map_err(|error| ClientError::broker("heartbeat", error))
        });
        answered.await.map(drop)
    }

    async fn leave(&mut self) {
        // A static member that leaves keeps its partitions for its return.
        if self.who.member_id.is_empty() || self.who.group_instance_id.is_some() {
            return;
        }
        let member_id = Str::from(self.who.member_id.as_str());
        let request = LeaveGroupRequest {
            group_id: self.who.group_id.as_str().into(),
            members: vec![MemberIdentity {
                member_id: member_id.clone(),
                ..MemberIdentity::default()
            }],
            member_id,
        };
        // A leave that does not arrive holds up the whole group until the session is over.
        let (client, group) = (&self.client, &self.who.group_id);
        let leaving = client.retry("leaving the group", || {
            client.call_coordinator(group, &request, |left| {
                BrokerError::check(left.error_code, None).map_err(|error| ClientError::broker(group, error))
            })
        });
        if !matches!(timeout(LEAVE_TIMEOUT, leaving).await, Ok(Ok(_))) {
            tracing::debug!(
                group = self.who.group_id,
                "the coordinator did not acknowledge leaving the group"
            );
        }
        self.forget_member();
    }

    fn forget_member(&mut self) {
        (self.who.member_id, self.who.generation) = (String::new(), -1);
    }

    fn check(&self, what: &str, code: i16) -> Result<(), ClientError> {
        let group = &self.who.group_id;
        BrokerError::check(code, None).map_err(|error| {
            let error = error.needing(Operation::Read, Resource::group(group));
            ClientError::broker(format!("{what} group `{group}`"), error)
        })
    }

    fn instance_id(&self) -> Option<Str> {
        self.who.group_instance_id.as_deref().map(Str::from)
    }
}

fn is_loss(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration)
    )
}
