//! A controller's term: it takes over the log from ZooKeeper, and from then on ZooKeeper gets what it decides.
//!
//! Whatever fails ends the term. The next one has another epoch, which fences every write of this one that is still on its
//! way, and begins by looking at what is there: so no write is ever tried twice.

use std::time::{Duration, Instant};

use model::{BrokerId, Offset};
use quorum::raft::{Body, ENSEMBLE, Fetch, LogPoint, Refusal, Request, Response, Standing};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use zookeeper_client::SessionState;

use crate::kept::Kept;
use crate::session::Fence;
use crate::znodes::{self, BROKERS, CONTROLLER};
use crate::{EnsembleError, Host, Question, shown};

/// How long the node may hold back a fetch that finds nothing new.
const FETCH_WAIT_MS: i64 = 500;
/// How often a node that has no more questions is asked whether it leads.
const ASK_EVERY: Duration = Duration::from_millis(5);
/// How often a newer snapshot is looked for, and the node is told who has a session.
const AGAIN_EVERY: Duration = Duration::from_secs(1);
/// So often, half of that apart, a controller finds that nobody follows it before it yields: sooner than it would fence
/// them. Looks are counted and not time, for the process itself may have stood still.
const LOOKS_ALONE: u32 = 5;

/// What the last term of a node has shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fitness {
    Fit,
    /// It could not do the work. It stands only where nobody else does, and then stays though nobody follows it: two
    /// nodes that do not reach each other would yield to each other for ever.
    LastResort,
}

/// Returns when the term is over.
pub(crate) async fn serve(
    fence: &Fence,
    host: &dyn Host,
    questions: &mut mpsc::Receiver<Question>,
    fitness: &mut Fitness,
) -> Result<(), EnsembleError> {
    let (data, _, deposed) = fence.session.client.get_and_watch_data(CONTROLLER).await?;
    let elected = znodes::read_controller(&data).filter(|(epoch, _)| *epoch == fence.epoch);
    let (_, me) = elected.ok_or(EnsembleError::Deposed)?;
    let work = async {
        let kept = Kept::open(fence).await?;
        let term = Term { fence, host, kept };
        term.hand_over(questions).await?;
        tokio::select! {
            ended = term.keep_log() => ended,
            ended = term.keep_snapshots() => ended,
            ended = term.watch_brokers() => ended,
            ended = term.watch_followers(me.id, fitness) => ended,
            ended = shown::show(fence, host) => ended,
        }
    };
    tokio::select! {
        ended = work => ended,
        _ = deposed.changed() => Ok(()),
    }
}

struct Term<'a> {
    fence: &'a Fence,
    host: &'a dyn Host,
    kept: Kept<'a>,
}

impl Term<'_> {
    /// Answers the node until it has the log that ZooKeeper has, or has given up.
    async fn hand_over(&self, questions: &mut mpsc::Receiver<Question>) -> Result<(), EnsembleError> {
        let (mut last, mut since) = (None, Instant::now());
        loop {
            while let Ok(Some(Question { request, answer })) = timeout(ASK_EVERY, questions.recv()).await {
                // A node without room for the answer asks the same again and again.
                if last.as_ref() != Some(&request) {
                    (last, since) = (Some(request.clone()), Instant::now());
                } else if since.elapsed() > self.patience() {
                    return Err(EnsembleError::Stalled);
                }
                let body = match request {
                    Request::Fetch(fetch) if fetch.epoch == self.fence.epoch => {
                        self.kept.read(fetch.end).await?
                    }
                    Request::FetchSnapshot {
                        epoch,
                        snapshot,
                        position,
                        ..
                    } if epoch == self.fence.epoch => self.kept.read_snapshot(snapshot, position).await?,
                    // Of an earlier term.
                    _ => continue,
                };
                let standing = Standing {
                    refusal: None,
                    epoch: self.fence.epoch,
                    leader: None,
                };
                answer(Response { standing, body });
            }
            let refusal = self.fetch().await?.and_then(|it| it.standing.refusal);
            if refusal != Some(Refusal::UnknownEpoch) {
                return Ok(());
            }
        }
    }

    /// A node that stands still keeps its place for as long as one that has died.
    fn patience(&self) -> Duration {
        self.fence.session.client.session_timeout() + Duration::from_millis(FETCH_WAIT_MS.unsigned_abs())
    }

    /// Tells the node how much ZooKeeper has, which commits it, and asks for more. `None` when the node stops.
    async fn fetch(&self) -> Result<Option<Response>, EnsembleError> {
        let fetch = Fetch {
            epoch: self.fence.epoch,
            replica: ENSEMBLE,
            end: self.kept.end(),
            // No news to who commits.
            high_watermark: Offset(i64::MAX),
            max_wait_ms: FETCH_WAIT_MS,
        };
        let answer = timeout(self.patience(), self.host.ask(Request::Fetch(fetch))).await;
        answer.map(Result::ok).map_err(|_| EnsembleError::Stalled)
    }

    /// Writes what the node decides, all that has gathered at a time, until it leads no more.
    async fn keep_log(&self) -> Result<(), EnsembleError> {
        while let Some(Body::Records { records, .. }) = self.fetch().await?.map(|it| it.body) {
            if !records.is_empty() {
                self.kept.append(&records).await?;
            } else if self.fence.session.client.state() != SessionState::SyncConnected {
                // The session may run out before this node hears of it.
                break;
            }
        }
        Ok(())
    }

    /// Puts each snapshot of the node in the place of the log before it.
    async fn keep_snapshots(&self) -> Result<(), EnsembleError> {
        loop {
            let latest = self.host.latest_snapshot().await.ok().flatten();
            if let Some(id) = latest.filter(|id| id.offset > self.kept.start().offset)
                && let Some(snapshot) = self.snapshot(id).await
            {
                self.kept.begin_with(id, &snapshot).await?;
            }
            sleep(AGAIN_EVERY).await;
        }
    }

    /// The bytes of one of the node's snapshots, unless it has gone meanwhile.
    async fn snapshot(&self, id: LogPoint) -> Option<Vec<u8>> {
        let mut whole = Vec::new();
        loop {
            let request = Request::FetchSnapshot {
                epoch: self.fence.epoch,
                replica: ENSEMBLE,
                snapshot: id,
                position: whole.len() as u64,
            };
            let Body::SnapshotPart { size, bytes, .. } = self.host.ask(request).await.ok()?.body else {
                return None;
            };
            whole.extend_from_slice(&bytes);
            if whole.len() as u64 >= size {
                return Some(whole);
            }
        }
    }

    /// A controller that only ZooKeeper reaches would fence all other brokers, and they would never hear of it.
    async fn watch_followers(&self, me: BrokerId, fitness: &mut Fitness) -> Result<(), EnsembleError> {
        let mut alone = 0;
        while alone < LOOKS_ALONE {
            sleep(AGAIN_EVERY / 2).await;
            if self.host.is_followed().await == Ok(true) {
                (alone, *fitness) = (0, Fitness::Fit);
                continue;
            }
            let image = self.host.image();
            let is_missed = image.cluster.brokers().any(|it| it.id != me && !it.fenced);
            let has_rival = image.cluster.controllers().any(|it| it.id != me.0);
            let may_yield = is_missed && has_rival && *fitness == Fitness::Fit;
            alone = if may_yield && self.has_company(me).await? {
                alone + 1
            } else {
                0
            };
        }
        Err(EnsembleError::Unreached)
    }

    /// Whether another broker has a session.
    async fn has_company(&self, me: BrokerId) -> Result<bool, EnsembleError> {
        let names = self.fence.session.client.list_children(BROKERS).await?;
        Ok(names.iter().any(|name| name.parse() != Ok(me.0)))
    }

    /// A broker whose session has ended is fenced at once, whatever is left of the one it has with the controller.
    async fn watch_brokers(&self) -> Result<(), EnsembleError> {
        self.kept.grown().await;
        // What has ended this node's last session may have ended all, and the others are about to begin theirs.
        let session = &self.fence.session;
        sleep((session.client.session_timeout() / 3).saturating_sub(session.began.elapsed())).await;
        loop {
            let (names, changed) = self.fence.session.client.list_and_watch_children(BROKERS).await?;
            let ids = || names.iter().filter_map(|name| name.parse().ok()).map(BrokerId);
            let mut changed = std::pin::pin!(changed.changed());
            self.host.present(ids().collect());
            while timeout(AGAIN_EVERY, &mut changed).await.is_err() {
                self.host.present(ids().collect());
            }
        }
    }
}
