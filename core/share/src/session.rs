//! Share sessions: which partitions a member reads at this broker, and which of its requests comes next. A session
//! belongs to the connection that opened it, and ends with it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{ErrorCode, Uuid};

/// The most partitions of one session: each of its requests goes through all of them, however small it is.
pub const PARTITIONS_OF_ONE_MAX: usize = 100_000;

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    /// The group.
    pub group: Arc<str>,
    /// The id that it has chosen.
    pub id: Arc<str>,
}

/// A partition, by the id of its topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionId {
    /// The topic.
    pub topic_id: Uuid,
    /// Its index there.
    pub index: i32,
}

/// What a request does with its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// It opens one, in place of any that its member has.
    Open,
    /// It goes on, in this epoch.
    Resume(i32),
    /// It is the last.
    Close,
}

impl Step {
    /// Of the epoch in a request.
    pub fn from_epoch(epoch: i32) -> Step {
        match epoch {
            0 => Step::Open,
            -1 => Step::Close,
            epoch => Step::Resume(epoch),
        }
    }
}

/// How much there may be.
#[derive(Clone, Copy, Debug)]
pub struct SessionLimits {
    /// `group.share.max.share.sessions`.
    pub sessions: usize,
    /// The partitions of all sessions, made-up ones included.
    pub partitions: usize,
}

/// Why a request has no session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    /// It has ended, or never began.
    #[error("the member has no share session on this broker")]
    NotFound,
    /// A request was lost, or repeated.
    #[error("invalid share session epoch {0}")]
    Epoch(i32),
    /// There is no room.
    #[error(
        "this broker has reached its limit of share sessions (group.share.max.share.sessions) or of \
         partitions in them"
    )]
    Full,
}

impl SessionError {
    /// What the client is told.
    pub fn code(self) -> ErrorCode {
        match self {
            SessionError::NotFound => ErrorCode::ShareSessionNotFound,
            SessionError::Epoch(_) => ErrorCode::InvalidShareSessionEpoch,
            SessionError::Full => ErrorCode::ShareSessionLimitReached,
        }
    }
}

#[derive(Debug)]
struct Session<T> {
    /// That of the next request.
    epoch: i32,
    connection: u64,
    partitions: BTreeSet<PartitionId>,
    attached: T,
}

/// The sessions of a broker, each with something of its host's.
#[derive(Debug)]
pub struct Sessions<T> {
    limits: SessionLimits,
    by_member: BTreeMap<Member, Session<T>>,
    by_connection: BTreeMap<u64, BTreeSet<Member>>,
    partitions: usize,
}

impl<T> Sessions<T> {
    /// None yet.
    pub fn new(limits: SessionLimits) -> Sessions<T> {
        Sessions {
            limits,
            by_member: BTreeMap::new(),
            by_connection: BTreeMap::new(),
            partitions: 0,
        }
    }

    /// How many sessions there are, and how many partitions they have.
    pub fn size(&self) -> (usize, usize) {
        (self.by_member.len(), self.partitions)
    }

    /// Whether a member has one.
    pub fn has(&self, member: &Member) -> bool {
        self.by_member.contains_key(member)
    }

    /// The partitions in a member's.
    pub fn partitions(&self, member: &Member) -> Result<&BTreeSet<PartitionId>, SessionError> {
        let session = self.by_member.get(member).ok_or(SessionError::NotFound)?;
        Ok(&session.partitions)
    }

    /// What its host has attached to a member's.
    pub fn attached(&self, member: &Member) -> Result<&T, SessionError> {
        let session = self.by_member.get(member).ok_or(SessionError::NotFound)?;
        Ok(&session.attached)
    }

    /// Whether any member of a group has one.
    pub fn has_group(&self, group: &Arc<str>) -> bool {
        let first = Member {
            group: group.clone(),
            id: Arc::default(),
        };
        let next = self.by_member.range(first..).next();
        next.is_some_and(|(member, _)| member.group == *group)
    }

    /// Opens a session without partitions. Yields what was attached to the one that it replaces.
    pub fn open(&mut self, member: &Member, connection: u64, attached: T) -> Result<Option<T>, SessionError> {
        let replaced = self.close(member).ok();
        if self.by_member.len() >= self.limits.sessions {
            return Err(SessionError::Full);
        }
        let session = Session {
            epoch: 1,
            connection,
            partitions: BTreeSet::new(),
            attached,
        };
        self.by_member.insert(member.clone(), session);
        let of_connection = self.by_connection.entry(connection).or_default();
        of_connection.insert(member.clone());
        Ok(replaced)
    }

    /// Takes the next request of a session.
    pub fn resume(&mut self, member: &Member, epoch: i32) -> Result<&T, SessionError> {
        let session = self.by_member.get_mut(member).ok_or(SessionError::NotFound)?;
        if session.epoch != epoch {
            return Err(SessionError::Epoch(epoch));
        }
        session.epoch = epoch.checked_add(1).unwrap_or(1);
        Ok(&session.attached)
    }

    /// Adds and removes partitions. Yields all of them, each request with another one first, so that none is starved by
    /// those before it.
    pub fn change(
        &mut self,
        member: &Member,
        added: &BTreeSet<PartitionId>,
        forgotten: &[PartitionId],
    ) -> Result<Vec<PartitionId>, SessionError> {
        let session = self.by_member.get_mut(member).ok_or(SessionError::NotFound)?;
        let others = self.partitions - session.partitions.len();
        let new = added.difference(&session.partitions).count();
        if self.partitions + new > self.limits.partitions
            || session.partitions.len() + new > PARTITIONS_OF_ONE_MAX
        {
            return Err(SessionError::Full);
        }
        session.partitions.extend(added);
        for partition in forgotten {
            session.partitions.remove(partition);
        }
        self.partitions = others + session.partitions.len();
        let mut all: Vec<PartitionId> = session.partitions.iter().copied().collect();
        let turn = usize::try_from(session.epoch - 1).unwrap_or(0);
        let first = turn.checked_rem(all.len()).unwrap_or(0);
        all.rotate_left(first);
        Ok(all)
    }

    /// Ends a session.
    pub fn close(&mut self, member: &Member) -> Result<T, SessionError> {
        let session = self.by_member.remove(member).ok_or(SessionError::NotFound)?;
        self.partitions -= session.partitions.len();
        if let Some(members) = self.by_connection.get_mut(&session.connection) {
            members.remove(member);
            if members.is_empty() {
                self.by_connection.remove(&session.connection);
            }
        }
        Ok(session.attached)
    }

    /// Ends the sessions of a connection.
    pub fn disconnect(&mut self, connection: u64) -> Vec<(Member, T)> {
        let members = self.by_connection.remove(&connection).unwrap_or_default();
        let closed = members.into_iter().filter_map(|member| {
            let attached = self.close(&member).ok()?;
            Some((member, attached))
        });
        closed.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(group: &str, id: &str) -> Member {
        Member {
            group: group.into(),
            id: id.into(),
        }
    }

    fn partitions<C: FromIterator<PartitionId>>(indexes: &[i32]) -> C {
        let topic_id = Uuid([7; 16]);
        let all = indexes.iter();
        all.map(|&index| PartitionId { topic_id, index }).collect()
    }

    fn sessions() -> Sessions<u8> {
        Sessions::new(SessionLimits {
            sessions: 2,
            partitions: 4,
        })
    }

    #[test]
    fn each_epoch_is_taken_once_and_partitions_take_turns_to_be_first() {
        let (mut sessions, a) = (sessions(), member("g", "a"));
        assert_eq!(sessions.resume(&a, 1), Err(SessionError::NotFound));
        sessions.open(&a, 1, 0).unwrap();
        let first = sessions.change(&a, &partitions(&[0, 1, 2]), &[]);
        assert_eq!(first, Ok(partitions(&[0, 1, 2])));
        assert_eq!(sessions.resume(&a, 1), Ok(&0));
        assert_eq!(sessions.resume(&a, 1), Err(SessionError::Epoch(1)));
        let second = sessions.change(&a, &partitions(&[3]), &partitions::<Vec<_>>(&[2]));
        assert_eq!(second, Ok(partitions(&[1, 3, 0])));
        let too_many = sessions.change(&a, &partitions(&[4, 5]), &[]);
        assert_eq!((too_many, sessions.size()), (Err(SessionError::Full), (1, 3)));
    }

    #[test]
    fn a_session_ends_with_the_connection_that_opened_it_last() {
        let (mut sessions, a, b) = (sessions(), member("g", "a"), member("h", "b"));
        sessions.open(&a, 1, 10).unwrap();
        sessions.open(&b, 1, 11).unwrap();
        assert_eq!(sessions.open(&member("g", "c"), 3, 0), Err(SessionError::Full));
        assert_eq!(sessions.open(&a, 2, 12), Ok(Some(10)));
        assert_eq!(sessions.disconnect(1), [(b.clone(), 11)]);
        assert!(sessions.has_group(&a.group) && !sessions.has_group(&b.group));
        assert_eq!(sessions.disconnect(2), [(a, 12)]);
        assert_eq!(sessions.size(), (0, 0));
    }
}
