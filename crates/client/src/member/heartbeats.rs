//! What the groups in which the broker assigns have in common (consumer, share and streams groups): one request by which
//! a member joins, stays and leaves; epochs; being fenced, and joining again. A [`Protocol`] has the rest.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use model::acl::{Operation, Resource};
use model::{ErrorCode, Uuid};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use wire::{Request, Str};

use super::LEAVE_TIMEOUT;
use super::link::{Closed, Link, Post, Wish};
use crate::backoff::Backoff;
use crate::client::Client;
use crate::error::{BrokerError, ClientError};
use crate::group_offsets::GroupMetadata;
use crate::patience::Patience;

/// The epochs of a member that joins, of one that leaves, and of a static one that will be back.
pub(crate) const JOINS: i32 = 0;
const LEAVES: i32 = -1;
const PAUSES: i32 = -2;
/// A new member's share is ready a moment after its first heartbeat: so often it asks again after [`EAGER_PAUSE`], and
/// not after the whole interval.
const EAGER_BEATS: u32 = 20;
const EAGER_PAUSE: Duration = Duration::from_millis(200);
/// The least pause between heartbeats, whatever a broker says.
const LEAST_PAUSE: Duration = Duration::from_millis(5);
/// How long a look for topics may keep a heartbeat waiting.
const LOOK_TIMEOUT: Duration = Duration::from_secs(5);

/// An id that no other member has.
pub(crate) fn new_member_id() -> String {
    let half = |which: u8| u128::from(RandomState::new().hash_one(which));
    Uuid((half(0) << 64 | half(1)).to_be_bytes()).to_string()
}

/// What every answer has.
pub(crate) struct Head<'a> {
    pub(crate) code: i16,
    pub(crate) message: Option<&'a Str>,
    pub(crate) epoch: i32,
    pub(crate) interval_ms: i32,
}

pub(crate) type Answer<P> = <<P as Protocol>::Request as Request>::Response;
pub(crate) type PostOf<P> = Post<<P as Protocol>::Wish, <P as Protocol>::Event>;

/// One kind of group.
pub(crate) trait Protocol: Sized + Send + Sync + 'static {
    type Request: Request + Send + Sync;
    type Wish: Wish;
    type Event: Send + 'static;
    /// The word before "group".
    const KIND: &'static str;
    /// What to do about a broker without it.
    const REMEDY: &'static str;

    /// The next heartbeat; `who` has its epoch. Unless [`Protocol::take`] follows, the one after it has to say all again.
    fn request(&mut self, who: &GroupMetadata, wish: &Self::Wish) -> Self::Request;

    /// Leaves out what this version does not take, or says why the request cannot do without it.
    fn fit(_request: &mut Self::Request, _version: i16) -> Result<(), ClientError> {
        Ok(())
    }

    fn head(answer: &Answer<Self>) -> Head<'_>;

    /// Takes an answer without an error.
    fn take(&mut self, answer: Answer<Self>, who: &GroupMetadata, post: &PostOf<Self>);

    /// What it does between heartbeats; false where that is to be tried again soon. May be dropped.
    fn look_up(&mut self, _wish: &Self::Wish, _post: &PostOf<Self>) -> impl Future<Output = bool> + Send {
        std::future::ready(true)
    }

    /// Whether the coordinator is to hear of this wish at once.
    fn is_news(&mut self, wish: &Self::Wish) -> bool;

    /// Whether the group has given it nothing.
    fn has_nothing(&self) -> bool;

    /// It is no member any more.
    fn forget(&mut self);
}

/// The assignments that an owner may be acting on: the one it took last, and those on their way to it. The coordinator is
/// told that the member has all of them, or it would give away what the owner is just about to begin with.
#[derive(Debug, Default)]
pub(crate) struct Handed<T> {
    assignments: VecDeque<(u64, T)>,
    last: u64,
}

impl<T> Handed<T> {
    /// Yields its serial number.
    pub(crate) fn push(&mut self, assignment: T) -> u64 {
        self.last += 1;
        self.assignments.push_back((self.last, assignment));
        self.last
    }

    pub(crate) fn since(&mut self, taken: u64) -> impl Iterator<Item = &T> {
        self.assignments.retain(|(serial, _)| *serial >= taken);
        self.assignments.iter().map(|(_, assignment)| assignment)
    }

    pub(crate) fn newest(&self) -> Option<&T> {
        self.assignments.back().map(|(_, assignment)| assignment)
    }

    pub(crate) fn clear(&mut self) {
        self.assignments.clear();
    }
}

/// Joins as `who`, in a task. The member leaves while its owner does not poll for `poll_limit`.
pub(crate) fn start<P: Protocol>(
    client: Client,
    mut who: GroupMetadata,
    poll_limit: Duration,
    protocol: P,
    wish: P::Wish,
) -> Link<P::Wish, P::Event> {
    who.generation = JOINS;
    let outsider = GroupMetadata::outsider(&who.group_id, who.group_instance_id.clone());
    Link::start(outsider, wish, |post, closed| {
        Task {
            client,
            who,
            poll_limit,
            protocol,
            post,
            is_known: false,
        }
        .run(closed)
    })
}

struct Task<P: Protocol> {
    client: Client,
    who: GroupMetadata,
    poll_limit: Duration,
    protocol: P,
    post: PostOf<P>,
    /// Whether the coordinator may have it as a member.
    is_known: bool,
}

impl<P: Protocol> Task<P> {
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
        let (mut tries, mut eager_beats) = (None, 0);
        loop {
            let wish = self.post.wish().await;
            if self.post.is_abandoned(self.poll_limit) {
                self.leave().await;
                self.lose();
                continue;
            }
            let joins = self.who.generation == JOINS;
            let (backoff, patience) = tries.get_or_insert_with(|| {
                let what = format!("heartbeat to {}", self.name());
                (Backoff::new(self.client.config()), Patience::new(what))
            });
            match patience.watch(self.beat(&wish)).await {
                Ok(mut pause) => {
                    patience.succeeded();
                    tries = None;
                    eager_beats = if joins {
                        EAGER_BEATS
                    } else {
                        eager_beats.saturating_sub(1)
                    };
                    if eager_beats > 0 && self.protocol.has_nothing() {
                        pause = pause.min(EAGER_PAUSE);
                    }
                    if self.rest(Instant::now() + pause).await {
                        eager_beats = EAGER_BEATS;
                    }
                }
                Err(error) => {
                    let is_fenced = matches!(
                        error.code(),
                        Some(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch)
                    );
                    // To one that joins this says that the group is of another kind.
                    let is_gone = error.code() == Some(ErrorCode::GroupIdNotFound);
                    if !joins && (is_fenced || is_gone) {
                        self.lose();
                    } else if !is_fenced && !error.is_retriable() {
                        return self.explained(error);
                    }
                    patience.failed(&error);
                    sleep(backoff.pause()).await;
                }
            }
        }
    }

    /// Yields the pause before the next one.
    async fn beat(&mut self, wish: &P::Wish) -> Result<Duration, ClientError> {
        let mut request = self.protocol.request(&self.who, wish);
        let connection = self.client.to_coordinator(&self.who.group_id).await?;
        P::fit(&mut request, connection.version::<P::Request>()?)?;
        self.is_known = true;
        let answer = self.call(&request).await?;
        let Head {
            epoch, interval_ms, ..
        } = P::head(&answer);
        self.who.generation = epoch;
        self.post.stand_as(&self.who);
        self.protocol.take(answer, &self.who, &self.post);
        Ok(Duration::from_millis(interval_ms.unsigned_abs().into()).max(LEAST_PAUSE))
    }

    async fn call(&self, request: &P::Request) -> Result<Answer<P>, ClientError> {
        let group = &self.who.group_id;
        let check = |answer: &Answer<P>| {
            let head = P::head(answer);
            BrokerError::check(head.code, head.message.map(|text| &**text)).map_err(|error| {
                ClientError::broker(
                    self.name(),
                    error.needing(Operation::Read, Resource::group(group)),
                )
            })
        };
        self.client.call_coordinator(group, request, check).await
    }

    /// Until the next heartbeat is due; true where that is because there is news.
    async fn rest(&mut self, until: Instant) -> bool {
        let mut backoff = Backoff::new(self.client.config());
        loop {
            let wish = self.post.wish().await;
            let looked = timeout(LOOK_TIMEOUT, self.protocol.look_up(&wish, &self.post)).await;
            if self.protocol.is_news(&wish) {
                return true;
            }
            tokio::select! {
                biased;
                () = sleep_until(until) => return false,
                () = self.post.changed() => {}
                () = sleep(backoff.pause()), if looked != Ok(true) => {}
            }
        }
    }

    fn lose(&mut self) {
        self.who.generation = JOINS;
        self.protocol.forget();
        self.post.lose();
    }

    /// Follows a coordinator that has moved, but not for long: the group finds out by itself, when the session is over.
    async fn leave(&mut self) {
        if !std::mem::take(&mut self.is_known) {
            return;
        }
        self.who.generation = if self.who.group_instance_id.is_some() {
            PAUSES
        } else {
            LEAVES
        };
        let request = self.protocol.request(&self.who, &self.post.last_wish());
        let leaving = self.client.retry("leaving the group", || async {
            self.call(&request).await.map(drop)
        });
        if !matches!(timeout(LEAVE_TIMEOUT, leaving).await, Ok(Ok(_))) {
            tracing::debug!(
                group = self.who.group_id,
                "the coordinator did not acknowledge leaving the group"
            );
        }
    }

    fn explained(&self, error: ClientError) -> ClientError {
        let lacks_api = matches!(error, ClientError::UnsupportedApi { .. });
        if lacks_api || error.code() == Some(ErrorCode::UnsupportedVersion) {
            let (kind, remedy) = (P::KIND, P::REMEDY);
            return ClientError::refused(format!(
                "this cluster does not support the {kind} group protocol ({error}); {remedy}"
            ));
        }
        error
    }

    fn name(&self) -> String {
        format!("{} group `{}`", P::KIND, self.who.group_id)
    }
}
