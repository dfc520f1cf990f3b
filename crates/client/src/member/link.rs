//! Between the owner of a membership and the task that keeps it, whatever the protocol. Neither waits for the other.
//!
//! A member that was dropped by its group begins a new life only when its owner has heard of that: nothing that the owner
//! believes of the old one is then said, or committed, under the new one.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::error::ClientError;
use crate::group_offsets::GroupMetadata;

/// What an owner wants and has.
pub(crate) trait Wish: Clone + Send + Sync + 'static {
    /// Takes back what has ended with the membership.
    fn forget(&mut self);
}

/// What a task tells its owner.
#[derive(Debug)]
pub(crate) enum Told<E> {
    Event(E),
    Lost,
    Failed(ClientError),
}

/// Who the member is, or was last: one that is lost keeps its name, under which the group refuses its commits.
#[derive(Clone, Debug)]
pub(crate) struct Standing {
    pub(crate) group: GroupMetadata,
    /// How often it was lost.
    pub(crate) life: u64,
}

#[derive(Debug)]
struct Asked<W> {
    wish: W,
    /// Of how many losses the owner has heard.
    life: u64,
}

/// When the owner was last seen, in milliseconds since the start; never in the past while it waits for an event.
#[derive(Debug)]
struct Seen {
    start: Instant,
    at: AtomicU64,
}

impl Seen {
    fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn note(&self) {
        self.at.store(self.now(), Ordering::Relaxed);
    }
}

struct Waiting<'a>(&'a Seen);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.note();
    }
}

/// The owner's side.
#[derive(Debug)]
pub(crate) struct Link<W, E> {
    asked: watch::Sender<Asked<W>>,
    /// Bounded by time: a task whose owner does not look leaves the group, and is silent from then on.
    told: mpsc::UnboundedReceiver<Told<E>>,
    standing: watch::Receiver<Standing>,
    seen: Arc<Seen>,
    open: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

/// Ready when the owner has left, or is gone.
pub(super) type Closed = oneshot::Receiver<()>;

impl<W: Wish, E> Link<W, E> {
    /// Starts the task, for `group` that is no member yet.
    pub(super) fn start<F>(group: GroupMetadata, wish: W, task: impl FnOnce(Post<W, E>, Closed) -> F) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (asked, wishes) = watch::channel(Asked { wish, life: 0 });
        let (tell, told) = mpsc::unbounded_channel();
        let (stand, standing) = watch::channel(Standing { group, life: 0 });
        let (open, closed) = oneshot::channel();
        let seen = Arc::new(Seen {
            start: Instant::now(),
            at: AtomicU64::new(0),
        });
        let post = Post {
            asked: wishes,
            told: tell,
            standing: stand,
            seen: seen.clone(),
        };
        let task = tokio::spawn(task(post, closed));
        Link {
            asked,
            told,
            standing,
            seen,
            open,
            task,
        }
    }

    /// Changes the wish, and wakes the task.
    pub(crate) fn wish(&self, change: impl FnOnce(&mut W)) {
        self.asked.send_modify(|asked| change(&mut asked.wish));
    }

    /// Changes the wish for when the task looks next.
    pub(super) fn wish_quietly(&self, change: impl FnOnce(&mut W)) {
        self.asked.send_if_modified(|asked| {
            change(&mut asked.wish);
            false
        });
    }

    pub(crate) fn note_poll(&self) {
        self.seen.note();
    }

    pub(crate) fn try_next(&mut self) -> Option<Told<E>> {
        self.seen.note();
        let told = self.told.try_recv().ok()?;
        Some(self.heard(told))
    }

    /// Waits without end after a failure.
    pub(crate) async fn next(&mut self) -> Told<E> {
        self.seen.at.store(u64::MAX, Ordering::Relaxed);
        let _waiting = Waiting(&self.seen);
        match self.told.recv().await {
            Some(told) => self.heard(told),
            None => std::future::pending().await,
        }
    }

    fn heard(&self, told: Told<E>) -> Told<E> {
        if matches!(told, Told::Lost) {
            self.asked.send_modify(|asked| {
                asked.life += 1;
                asked.wish.forget();
            });
        }
        told
    }

    pub(crate) fn group_metadata(&self) -> GroupMetadata {
        self.standing.borrow().group.clone()
    }

    /// The life that the owner believes in, and who the member is from now on.
    pub(crate) fn standing(&self) -> (u64, watch::Receiver<Standing>) {
        (self.asked.borrow().life, self.standing.clone())
    }

    pub(crate) async fn leave(self) {
        drop(self.open);
        // A task that did not come to its end went down with its runtime.
        let _ = self.task.await;
    }
}

/// The task's side.
pub(crate) struct Post<W, E> {
    asked: watch::Receiver<Asked<W>>,
    told: mpsc::UnboundedSender<Told<E>>,
    standing: watch::Sender<Standing>,
    seen: Arc<Seen>,
}

impl<W: Wish, E> Post<W, E> {
    /// The present wish, once the owner has heard of every loss.
    pub(super) async fn wish(&mut self) -> W {
        let life = self.standing.borrow().life;
        while self.asked.borrow().life != life {
            self.changed().await;
        }
        self.asked.borrow_and_update().wish.clone()
    }

    /// The present wish, whatever the owner has heard.
    pub(super) fn last_wish(&self) -> W {
        self.asked.borrow().wish.clone()
    }

    /// Ready when the wish is another than [`Post::wish`] gave last.
    pub(super) async fn changed(&mut self) {
        if self.asked.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    pub(crate) fn tell(&self, event: E) {
        self.send(Told::Event(event));
    }

    pub(super) fn group_metadata(&self) -> GroupMetadata {
        self.standing.borrow().group.clone()
    }

    pub(super) fn stand_as(&self, group: &GroupMetadata) {
        self.standing.send_if_modified(|standing| {
            let differs = standing.group != *group;
            standing.group.clone_from(group);
            differs
        });
    }

    pub(super) fn lose(&self) {
        self.standing.send_modify(|standing| standing.life += 1);
        self.send(Told::Lost);
    }

    pub(super) fn fail(&self, error: ClientError) {
        self.send(Told::Failed(error));
    }

    /// Whether the owner was not seen for so long, which is then logged.
    pub(super) fn is_abandoned(&self, limit: Duration) -> bool {
        let unseen = self
            .seen
            .now()
            .saturating_sub(self.seen.at.load(Ordering::Relaxed));
        let is_abandoned = Duration::from_millis(unseen) > limit;
        if is_abandoned {
            let group = self.group_metadata().group_id;
            tracing::warn!(
                group,
                "consumer poll timeout expired (max.poll.interval.ms); leaving the group"
            );
        }
        is_abandoned
    }

    fn send(&self, told: Told<E>) {
        // An owner that is gone has closed the link, which ends the task.
        let _ = self.told.send(told);
    }
}
