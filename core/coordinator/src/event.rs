//! The events of groups: work for the host, and the lines from which an operator reconstructs a rebalance.

use std::fmt;
use std::sync::Arc;

use model::counted;

use crate::config::GroupConfig;
use crate::error::GroupError;

/// Something that happened to a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupEvent {
    /// The group.
    pub group: Arc<str>,
    /// Its current generation.
    pub generation: i32,
    /// What happened.
    pub what: Happening,
    /// Why a rebalance started, a member expired or the group became empty.
    pub cause: Option<Cause>,
}

impl GroupEvent {
    pub(crate) fn new(group: Arc<str>, generation: i32, what: Happening) -> GroupEvent {
        GroupEvent {
            group,
            generation,
            what,
            cause: None,
        }
    }
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Happening {
    /// Members must join again.
    Rebalances,
    /// A generation started with this many members.
    Gathered(usize),
    /// This many members have new target assignments.
    Assigned(usize),
    /// The target assignment was not updated, because of the memory limit.
    NotAssigned,
    /// The host must run [`GroupShard::planning`](crate::GroupShard::planning), or its equivalent for a streams group.
    PlanningDue,
    /// The host must fetch [`GroupShard::share_errand`](crate::GroupShard::share_errand).
    ErrandDue,
    /// Every member has an assignment.
    Stable,
    /// The last member is gone.
    Empty,
    /// A member timed out.
    Expired(Arc<str>),
    /// An offset commit exceeded the memory limit. Reported at most once between expiration sweeps.
    OffsetsFull,
    /// A request was rejected while the node's groups were at or near their memory limit.
    NodeFull,
}

impl Happening {
    /// The event for a rejected request, if any, given the memory that the node's groups have left.
    pub(crate) fn of_refusal(
        error: GroupError,
        free_bytes: usize,
        config: &GroupConfig,
    ) -> Option<Happening> {
        let is_short = free_bytes <= config.max_node_bytes / 64;
        (error == GroupError::GroupFull && is_short).then_some(Happening::NodeFull)
    }
}

/// The reason for a rebalance, or for the removal of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A new member.
    Joined {
        /// Its member id.
        member: Arc<str>,
        /// Its `client.id`.
        client_id: Arc<str>,
        /// Its address.
        client_host: Arc<str>,
    },
    /// A member of a classic group sent JoinGroup again.
    Rejoined(Arc<str>),
    /// A member changed its subscription or its other metadata.
    Updated(Arc<str>),
    /// A static member came back under a new member id.
    Restarted(Arc<str>),
    /// A member left, or an administrator removed it. The first, if there were several.
    Left(Arc<str>),
    /// A member expired. The first, if there were several.
    Expired(Arc<str>),
    /// The member sent no heartbeat in time.
    SessionTimeout,
    /// The member did not join, sync or revoke in time.
    RebalanceTimeout,
    /// Subscribed topics, their partitions or the group's configuration changed.
    MetadataChanged,
    /// The assignment could not be written to the log.
    WriteFailed,
    /// The loaded group has more members than `group.max.size`.
    TooLarge,
    /// A consumer group became a classic group during a rebalance.
    Downgraded,
}

/// The start of a client's text, for a log line. Ids and reasons can be 32 KiB long.
pub fn abridged(text: &str) -> &str {
    const BYTES_MAX: usize = 300;
    text.get(..text.floor_char_boundary(BYTES_MAX))
        .unwrap_or_default()
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Joined {
                member,
                client_id,
                client_host,
            } => write!(
                f,
                "member {:?} joined (client.id {:?}, host {client_host})",
                abridged(member),
                abridged(client_id)
            ),
            Cause::Rejoined(member) => write!(f, "member {:?} rejoined", abridged(member)),
            Cause::Updated(member) => write!(f, "member {:?} changed its subscription", abridged(member)),
            Cause::Restarted(member) => write!(f, "static member {:?} restarted", abridged(member)),
            Cause::Left(member) => write!(f, "member {:?} left", abridged(member)),
            Cause::Expired(member) => write!(f, "member {:?} expired", abridged(member)),
            Cause::SessionTimeout => f.write_str("no heartbeat within the session timeout"),
            Cause::RebalanceTimeout => {
                f.write_str("it did not complete the rebalance within max.poll.interval.ms")
            }
            Cause::MetadataChanged => f.write_str("subscribed topics or the group configuration changed"),
            Cause::WriteFailed => f.write_str("the assignment could not be written"),
            Cause::TooLarge => f.write_str("the group exceeds group.max.size"),
            Cause::Downgraded => f.write_str("downgrade to the classic protocol"),
        }
    }
}

impl fmt::Display for GroupEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "group {:?}, generation {}: ",
            abridged(&self.group),
            self.generation
        )?;
        match &self.what {
            Happening::Rebalances => f.write_str("rebalance started"),
            Happening::Gathered(members) => write!(f, "{} joined", counted(members, "member")),
            Happening::Assigned(members) => {
                write!(f, "computed the assignment for {}", counted(members, "member"))
            }
            Happening::NotAssigned => f.write_str(
                "cannot compute an assignment within the memory limit of the group or the coordinator; \
                 subscribe to fewer topics, or add brokers",
            ),
            Happening::PlanningDue => f.write_str("assignment pending"),
            Happening::ErrandDue => f.write_str("share partition state must be initialized or deleted"),
            Happening::OffsetsFull => GroupError::OffsetsFull.fmt(f),
            Happening::NodeFull => f.write_str(
                "rejected a member because the group coordinator reached its memory limit; delete unused \
                 groups, including empty ones, or add brokers",
            ),
            Happening::Stable => f.write_str("state is Stable"),
            Happening::Empty => f.write_str("state is Empty"),
            Happening::Expired(member) => write!(f, "member {:?} expired", abridged(member)),
        }?;
        self.cause.iter().try_for_each(|cause| write!(f, ": {cause}"))
    }
}
