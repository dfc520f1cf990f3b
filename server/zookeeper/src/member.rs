//! A node's life with its ensemble: session after session, it registers, and follows the controller or becomes it.

use std::time::{Duration, Instant};

use model::LeaderEpoch;
use quorum::raft::{Input, Node};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use zookeeper_client::{CreateMode, Error, OneshotWatcher};

use crate::session::{Fence, Session, Write};
use crate::term::Fitness;
use crate::znodes::{self, BROKERS, CONTROLLER, CONTROLLER_EPOCH};
use crate::{EnsembleError, Host, Identity, Question, Settings, term};

/// The pause after something that failed.
pub(crate) const PAUSE: Duration = Duration::from_millis(200);
/// For how long a node that was the controller leaves the election to others: they may have what it lacked.
const PRECEDENCE: Duration = Duration::from_millis(500);
/// The same, in each election, for a node that is the last resort.
const HANDICAP: Duration = Duration::from_secs(2);
/// How often the same trouble is told of.
const TELL_EVERY: Duration = Duration::from_secs(10);

/// See the module.
pub(crate) struct Member {
    settings: Settings,
    me: Identity,
    host: Box<dyn Host>,
    questions: mpsc::Receiver<Question>,
    session: Option<Session>,
    /// Whether this process has ever been part of the cluster.
    has_joined: bool,
    /// Since when another process has had this node's id.
    taken_since: Option<Instant>,
    stands_from: Instant,
    fitness: Fitness,
    told: Option<(String, Instant)>,
}

impl Member {
    pub(crate) fn new(
        settings: Settings,
        me: Identity,
        host: Box<dyn Host>,
        questions: mpsc::Receiver<Question>,
    ) -> Member {
        Member {
            settings,
            me,
            host,
            questions,
            session: None,
            has_joined: false,
            taken_since: None,
            stands_from: Instant::now(),
            fitness: Fitness::Fit,
            told: None,
        }
    }

    pub(crate) fn halt(&self, why: &str) {
        self.host.halt(why.to_owned());
    }

    /// Until the sender of `stopped` goes, or it is plain that this node has no place in the cluster.
    pub(crate) async fn run(&mut self, stopped: oneshot::Receiver<()>) {
        tokio::select! {
            _ = stopped => {}
            error = self.take_part() => self.host.halt(error.to_string()),
        }
        if let Some(session) = self.session.take() {
            session.close().await;
        }
    }

    async fn take_part(&mut self) -> EnsembleError {
        loop {
            let Err(error) = self.round().await else {
                continue;
            };
            // A node that serves goes on with what it knows, while somebody mends the ensemble.
            if !self.has_joined && self.is_final(&error) {
                return error;
            }
            let what = error.to_string();
            let is_told = |(told, at): &(String, Instant)| *told == what && at.elapsed() < TELL_EVERY;
            if !self.told.as_ref().is_some_and(is_told) {
                tracing::warn!("{what}; retrying");
                self.told = Some((what, Instant::now()));
            }
            sleep(PAUSE).await;
        }
    }

    /// The id may be held by the session of a process that has died with its disk: that runs out.
    fn is_final(&mut self, error: &EnsembleError) -> bool {
        let granted = self.session.as_ref().map(|it| it.client.session_timeout());
        match error {
            EnsembleError::Taken(_) => {
                self.taken_since.get_or_insert_with(Instant::now).elapsed() > 2 * granted.unwrap_or_default()
            }
            error => error.is_lasting(),
        }
    }

    /// Looks at the ensemble, and acts on it until the controller or this node's registration changes.
    async fn round(&mut self) -> Result<(), EnsembleError> {
        let session = self.session().await?;
        let fence = self.check(&session).await?;
        session.guard_path().await?;
        let registration = self.register(&session).await?;
        self.has_joined = true;
        let unregistered = async {
            match registration {
                Some(watcher) => drop(watcher.changed().await),
                None => std::future::pending().await,
            }
        };
        let (_, changed) = session.client.check_and_watch_stat(CONTROLLER).await?;
        match session.read(CONTROLLER).await? {
            // Its term is over: it ended with a session, a process, or a write whose fate is not known.
            Some((data, _)) if znodes::is_of(&data, &self.me) => {
                return fence.write(vec![Write::Delete(CONTROLLER.to_owned())]).await;
            }
            Some((data, _)) => {
                // A node remembers the epoch for ever, so it has to be that of an election.
                let last = session.fence().await?.epoch;
                let read = znodes::read_controller(&data).filter(|(epoch, _)| *epoch <= last);
                let (epoch, node) = read.ok_or(EnsembleError::Damaged(CONTROLLER.to_owned()))?;
                // One with this id and other directories is not this node.
                self.appointed(epoch, Some(node).filter(|node| node.id != self.me.id));
            }
            None => {
                self.appointed(fence.epoch, None);
                if let Some(me) = self.me.controller.clone() {
                    let mut unregistered = std::pin::pin!(unregistered);
                    return tokio::select! {
                        () = self.until_ready() => self.stand(fence, me, unregistered).await,
                        _ = changed.changed() => Ok(()),
                        () = &mut unregistered => Ok(()),
                    };
                }
            }
        }
        tokio::select! {
            _ = changed.changed() => {}
            () = unregistered => {}
        }
        Ok(())
    }

    async fn session(&mut self) -> Result<Session, EnsembleError> {
        if self.session.take_if(|session| session.is_over()).is_some() {
            tracing::warn!("ZooKeeper session ended; establishing a new one");
        }
        if let Some(session) = &self.session {
            return Ok(session.clone());
        }
        let session = Session::open(&self.settings).await?;
        let (id, timeout) = (session.client.session_id(), session.client.session_timeout());
        tracing::info!("established ZooKeeper session {id}, session timeout {timeout:?}");
        Ok(self.session.insert(session).clone())
    }

    /// Makes sure that the ensemble holds this node's cluster, and has forgotten no controller.
    async fn check(&self, session: &Session) -> Result<Fence, EnsembleError> {
        let lost = |there| EnsembleError::Lost {
            there,
            here: self.me.epoch,
        };
        let there = match self.me.epoch {
            LeaderEpoch(..=0) => session.found(&self.me.cluster_id).await?,
            _ => session.cluster_id().await?.ok_or(lost(LeaderEpoch(0)))?,
        };
        if there != *self.me.cluster_id {
            let here = self.me.cluster_id.to_string();
            return Err(EnsembleError::OtherCluster { there, here });
        }
        match session.fence().await? {
            fence if fence.epoch < self.me.epoch => Err(lost(fence.epoch)),
            fence => Ok(fence),
        }
    }

    /// Has a broker stand under `/brokers/ids` for as long as this session lasts; yields what tells when it does not.
    async fn register(&self, session: &Session) -> Result<Option<OneshotWatcher>, EnsembleError> {
        if self.me.listeners.is_empty() {
            return Ok(None);
        }
        let (client, path) = (&session.client, format!("{BROKERS}/{}", self.me.id));
        loop {
            let mut writer = client.new_multi_writer();
            match client.get_and_watch_data(&path).await {
                Ok((_, stat, watcher)) if stat.ephemeral_owner == client.session_id().0 => {
                    return Ok(Some(watcher));
                }
                // In one step: the controller never sees it missing.
                Ok((data, ..)) if znodes::is_of(&data, &self.me) => writer.add_delete(&path, None)?,
                Ok(_) => return Err(EnsembleError::Taken(self.me.id)),
                Err(Error::NoNode) => {}
                Err(error) => return Err(error.into()),
            }
            let options = session.options(CreateMode::Ephemeral, &path);
            writer.add_create(&path, &znodes::broker(&self.me), &options)?;
            writer.commit().await?;
        }
    }

    fn appointed(&mut self, epoch: LeaderEpoch, controller: Option<Node>) {
        self.me.epoch = self.me.epoch.max(epoch);
        self.host.tell(Input::Appointed(epoch, controller));
    }

    /// Waits until it is this node's turn to stand, and its part in the quorum answers: a full disk holds that up.
    async fn until_ready(&self) {
        let pause = match self.fitness {
            Fitness::Fit => self.stands_from.saturating_duration_since(Instant::now()),
            Fitness::LastResort => HANDICAP,
        };
        sleep(pause).await;
        if self.host.is_followed().await.is_err() {
            // The node stops.
            std::future::pending::<()>().await;
        }
    }

    /// Tries to become the controller after the one of `last`, and is it for as long as it can.
    async fn stand(
        &mut self,
        last: Fence,
        me: Node,
        unregistered: impl Future<Output = ()>,
    ) -> Result<(), EnsembleError> {
        let epoch = last.epoch.0.checked_add(1).map(LeaderEpoch);
        let epoch = epoch.ok_or(EnsembleError::Damaged(CONTROLLER_EPOCH.to_owned()))?;
        let (session, version) = (last.session, last.version);
        let mut election = session.client.new_multi_writer();
        let options = session.options(CreateMode::Ephemeral, CONTROLLER);
        election.add_create(CONTROLLER, &znodes::controller(&self.me, &me, epoch), &options)?;
        election.add_set_data(CONTROLLER_EPOCH, epoch.to_string().as_bytes(), Some(version))?;
        match election.commit().await.map_err(Error::from) {
            Ok(_) => {}
            Err(Error::NodeExists | Error::BadVersion) => return Ok(()),
            Err(error) => return Err(error.into()),
        }
        let fence = Fence {
            session,
            epoch,
            version: version.wrapping_add(1),
        };
        self.appointed(epoch, Some(me));
        let ended = tokio::select! {
            ended = term::serve(&fence, &*self.host, &mut self.questions, &mut self.fitness) => ended,
            () = unregistered => Ok(()),
        };
        self.host.tell(Input::Resign);
        self.stands_from = Instant::now() + PRECEDENCE;
        if ended.as_ref().is_err_and(EnsembleError::is_lasting) {
            self.fitness = Fitness::LastResort;
        }
        ended
    }
}
