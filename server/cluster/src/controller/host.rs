//! The thread of this node's part in the quorum: it follows the metadata log, and decides while it leads it.
//!
//! Commands wait in a queue; those that gathered are decided in turn and made durable together, with one sync of the log.
//! Answers leave once what they tell of is committed and, for clients, once this node has acted on it. What is committed
//! goes to the loader: partitions are opened on its thread, never on this one, which hears heartbeats and votes.

mod measured;
mod voters;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::time::Duration;

use controller::{BrokerSessions, Context, Decision, Entropy};
use model::{BrokerEpoch, BrokerId, Offset};
use quorum::raft::{Flight, Input, Request, Response, Ticket, VoterSet};
use quorum::{Change, LogError, Petition, Seat, SnapshotJob};
use quorum_controller::{Broken, Committed, Happening, QuorumController, Turn, Undecided};
use storage::{LogDir, Shortage};
use tokio::sync::{oneshot, watch};

use crate::metadata::{Answer, ControllerError};

pub use self::voters::Ack;
use broker_network::peers::Caller;
use broker_runtime::clock::steady_ms;
use broker_runtime::halt::Halt;
use broker_runtime::log_limit::LogLimit;
use broker_runtime::metrics::Metrics;

use self::voters::Changed;
use super::clock::quorum_ms;
use super::outside::Outside;
use super::standing::Standing;
use crate::metadata::Loader;

/// How many commands may wait.
const QUEUE: usize = 1024;
/// How many decisions are committed together, at most.
const GROUP: usize = 256;
/// How often the log is looked after when nothing happens.
const UPKEEP_MS: i64 = 1_000;
/// How long to wait for a descriptor before asking again.
const SHORTAGE: Duration = Duration::from_millis(100);

/// What a command comes to.
pub(crate) type Reply<R> = Result<R, ControllerError>;

/// Decides, or answers at once when the outcome is known already.
type Command = Box<dyn FnOnce(Reply<(Turn<'_>, Entropy<'_>)>) -> Option<Decision<Answer>> + Send>;

pub(super) fn command<R: Send + 'static>(
    decide: impl FnOnce(Turn<'_>, Entropy<'_>) -> Decision<R> + Send + 'static,
    done: impl FnOnce(Reply<R>) + Send + 'static,
) -> Command {
    let asker = Caller::new(done, || Err(ControllerError::Stopped));
    Box::new(move |turn| match turn {
        Ok((turn, entropy)) => {
            let Decision { records, reply } = decide(turn, entropy);
            Some(Decision {
                records,
                reply: Box::new(move |outcome| asker.tell(outcome.map(|()| reply))),
            })
        }
        Err(error) => {
            asker.tell(Err(error));
            None
        }
    })
}

/// When an answer may leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Until {
    /// When what it tells of is committed: for nodes, which must hear in time.
    Committed,
    /// When this node has acted on it, too: for clients, who go on with what they asked for.
    ActedOn,
}

enum Task {
    Decide {
        deadline_ms: Option<i64>,
        until: Until,
        command: Command,
    },
    /// Another node asks.
    Asked(Request, oneshot::Sender<Response>),
    /// Another node has answered; `None` if it has not.
    Answered(Flight, Option<Response>),
    /// An input from the ensemble, or a refused connection.
    Told(Input),
    /// The process of a broker is dead.
    Died(BrokerId, BrokerEpoch),
    /// The voters are to change.
    Change(Change, Ack, oneshot::Sender<Changed>),
    /// The leader has answered what this node asked for itself.
    Petitioned(Petition, Result<(), String>),
    /// Somebody wants to look.
    Look(Box<dyn FnOnce(&QuorumController) + Send>),
    Stop,
}

/// This node's part in the quorum, as the rest of the node sees it.
#[derive(Clone)]
pub struct Controller {
    tasks: Sender<Task>,
    waiting: Arc<AtomicUsize>,
    standing: watch::Receiver<Standing>,
}

impl Controller {
    /// Where this node stands in the quorum.
    pub fn standing(&self) -> &watch::Receiver<Standing> {
        &self.standing
    }

    /// Whether this node decides.
    pub fn is_active(&self) -> bool {
        self.standing.borrow().is_active
    }

    /// The quorum's epoch, if this node decides in it.
    pub fn active_epoch(&self) -> Option<model::LeaderEpoch> {
        let standing = self.standing.borrow();
        standing.is_active.then_some(standing.epoch)
    }

    /// The level of `kraft.version`, which the image does not hold: it is the quorum's own.
    pub fn kraft_version(&self) -> i16 {
        self.standing.borrow().kraft_version
    }

    /// The ids of the voters.
    pub fn voters(&self) -> Vec<model::BrokerId> {
        self.standing.borrow().voters.clone()
    }

    /// Has a decision taken and carried out, if this node decides. `done` runs on the loader's thread once everybody here
    /// has acted on the new image, or with why not; it must not wait. A command whose deadline passed is not carried out.
    pub fn submit<R: Send + 'static>(
        &self,
        deadline_ms: Option<i64>,
        decide: impl FnOnce(&Context<'_>, Entropy<'_>) -> Decision<R> + Send + 'static,
        done: impl FnOnce(Reply<R>) + Send + 'static,
    ) {
        let command = command(move |turn, entropy| decide(&turn.context, entropy), done);
        self.decide(deadline_ms, Until::ActedOn, command);
    }

    /// The same for who can wait for the answer, asynchronously or on a thread that may block.
    #[cfg(any(test, feature = "testing"))]
    pub fn ask<R: Send + 'static>(
        &self,
        decide: impl FnOnce(&Context<'_>, Entropy<'_>) -> Decision<R> + Send + 'static,
    ) -> oneshot::Receiver<Reply<R>> {
        let (sender, receiver) = oneshot::channel();
        // Who asked may have stopped waiting.
        self.submit(None, decide, move |reply| drop(sender.send(reply)));
        receiver
    }

    /// For what nodes ask: the decision sees who was heard when, and the answer leaves as soon as it is committed.
    pub fn ask_for_node<R: Send + 'static>(
        &self,
        decide: impl FnOnce(&Context<'_>, &mut BrokerSessions, i64) -> Decision<R> + Send + 'static,
    ) -> oneshot::Receiver<Reply<R>> {
        self.ask_until(Until::Committed, decide)
    }

    /// The same for what a client asks: the answer leaves once this node has acted on it.
    pub fn ask_for_client<R: Send + 'static>(
        &self,
        decide: impl FnOnce(&Context<'_>, &mut BrokerSessions, i64) -> Decision<R> + Send + 'static,
    ) -> oneshot::Receiver<Reply<R>> {
        self.ask_until(Until::ActedOn, decide)
    }

    fn ask_until<R: Send + 'static>(
        &self,
        until: Until,
        decide: impl FnOnce(&Context<'_>, &mut BrokerSessions, i64) -> Decision<R> + Send + 'static,
    ) -> oneshot::Receiver<Reply<R>> {
        let (sender, receiver) = oneshot::channel();
        let command = command(
            move |turn, _| decide(&turn.context, turn.sessions, turn.now_ms),
            move |reply| drop(sender.send(reply)),
        );
        self.decide(None, until, command);
        receiver
    }

    fn decide(&self, deadline_ms: Option<i64>, until: Until, command: Command) {
        if self.waiting.fetch_add(1, Ordering::AcqRel) >= QUEUE {
            self.waiting.fetch_sub(1, Ordering::AcqRel);
            command(Err(ControllerError::TimedOut));
            return;
        }
        // Dropped with the queue of a thread that ended, a command is refused.
        let _ = self.tasks.send(Task::Decide {
            deadline_ms,
            until,
            command,
        });
    }

    /// Another node of the quorum asks. The sender of the answer is dropped when this node stops.
    pub fn asked(&self, request: Request) -> oneshot::Receiver<Response> {
        let (sender, receiver) = oneshot::channel();
        let _ = self.tasks.send(Task::Asked(request, sender));
        receiver
    }

    /// What another node answered to a request of this one.
    pub(super) fn answered(&self, flight: Flight, response: Option<Response>) {
        let _ = self.tasks.send(Task::Answered(flight, response));
    }

    /// Has a broker fenced whose process is dead.
    pub(super) fn broker_died(&self, id: BrokerId, epoch: BrokerEpoch) {
        let _ = self.tasks.send(Task::Died(id, epoch));
    }

    /// Passes an input to the quorum.
    pub(super) fn tell(&self, input: Input) {
        let _ = self.tasks.send(Task::Told(input));
    }

    /// Looks at this node's part in the quorum.
    pub fn look<R: Send + 'static>(
        &self,
        look: impl FnOnce(&QuorumController) -> R + Send + 'static,
    ) -> oneshot::Receiver<R> {
        let (sender, receiver) = oneshot::channel();
        let look = Box::new(move |node: &QuorumController| drop(sender.send(look(node))));
        let _ = self.tasks.send(Task::Look(look));
        receiver
    }

    /// Asks the thread to end: it gives up the lead if it has it, and closes the log.
    pub(super) fn stop(&self) {
        let _ = self.tasks.send(Task::Stop);
    }
}

/// An answer that waits for its offset to be committed.
struct Held {
    at: Offset,
    until: Until,
    answer: Answer,
}

/// The thread at work.
pub(super) struct Running {
    pub(super) node: QuorumController,
    pub(super) outside: Outside,
    pub(super) loader: Loader,
    pub(super) halt: Arc<Halt>,
    metrics: Arc<Metrics>,
    /// Held as long as the log is open: it may be none of the directories that the replicas hold.
    pub(super) dir: Arc<LogDir>,
    tasks: Receiver<Task>,
    waiting: Arc<AtomicUsize>,
    standing: watch::Sender<Standing>,
    held: VecDeque<Held>,
    asked: BTreeMap<Ticket, oneshot::Sender<Response>>,
    last_ticket: u64,
    fallback: storage::Random,
    refusals: LogLimit,
    seat: Seat,
    /// Who votes, as people were told last.
    voters: VoterSet,
}

/// What the thread is made from.
pub(super) struct Parts {
    pub(super) node: QuorumController,
    pub(super) seat: Seat,
    pub(super) loader: Loader,
    pub(super) halt: Arc<Halt>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) dir: Arc<LogDir>,
}

impl Running {
    /// The thread's state, and the handle to it. `outside` gets the handle: others answer through it.
    pub(super) fn new(parts: Parts, outside: impl FnOnce(Controller) -> Outside) -> (Running, Controller) {
        let (sender, tasks) = std::sync::mpsc::channel();
        let waiting = Arc::<AtomicUsize>::default();
        let (standing, receiver) = watch::channel(Standing::of(&parts.node));
        let controller = Controller {
            tasks: sender,
            waiting: waiting.clone(),
            standing: receiver,
        };
        let running = Running {
            outside: outside(controller.clone()),
            voters: parts.node.raft().voters().latest().clone(),
            seat: parts.seat,
            node: parts.node,
            loader: parts.loader,
            halt: parts.halt,
            metrics: parts.metrics,
            dir: parts.dir,
            tasks,
            waiting,
            standing,
            held: VecDeque::new(),
            asked: BTreeMap::new(),
            last_ticket: 0,
            fallback: storage::Random::new(quorum_ms().unsigned_abs()),
            refusals: LogLimit::new(),
        };
        (running, controller)
    }

    pub(super) fn run(mut self) {
        let mut snapshot = SnapshotThread::default();
        let mut goes_on = self.step(Input::Tick).map(|()| true);
        while let Ok(true) = goes_on {
            goes_on = self.turn(&mut snapshot);
        }
        if let Err(broken) = goes_on {
            self.refuse_held(ControllerError::Stopped);
            return self.halt.call(broken.to_string());
        }
        snapshot.join();
        self.end();
    }

    /// Takes what waits, or what is due. `false` when it is time to stop.
    fn turn(&mut self, snapshot: &mut SnapshotThread) -> Result<bool, Broken> {
        let now_ms = quorum_ms();
        let due_ms = self.node.next_deadline().min(now_ms.saturating_add(UPKEEP_MS));
        let wait = u64::try_from(due_ms.saturating_sub(now_ms)).unwrap_or(0);
        let mut next = match self.tasks.recv_timeout(Duration::from_millis(wait)) {
            Ok(task) => Some(task),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return Ok(false),
        };
        let mut taken = 0;
        while let Some(task) = next {
            if !self.take(task)? {
                return Ok(false);
            }
            taken += 1;
            next = if taken < GROUP {
                self.tasks.try_recv().ok()
            } else {
                None
            };
        }
        self.flush()?;
        if self.node.next_deadline() <= quorum_ms() {
            self.step(Input::Tick)?;
        }
        self.maintain(snapshot)?;
        self.look_after_seat();
        self.tell_standing();
        Ok(true)
    }

    fn take(&mut self, task: Task) -> Result<bool, Broken> {
        match task {
            Task::Decide {
                deadline_ms,
                until,
                command,
            } => {
                self.waiting.fetch_sub(1, Ordering::AcqRel);
                if deadline_ms.is_some_and(|deadline_ms| deadline_ms <= steady_ms()) {
                    command(Err(ControllerError::TimedOut));
                } else {
                    self.decide(until, command)?;
                }
            }
            Task::Asked(request, answer) => {
                self.last_ticket += 1;
                let ticket = Ticket(self.last_ticket);
                self.asked.insert(ticket, answer);
                self.step(Input::Request(ticket, request))?;
            }
            Task::Answered(flight, Some(mut response)) => {
                self.outside.complete(&mut response, self.node.raft());
                self.step(Input::Response(flight, response))?;
            }
            Task::Answered(flight, None) => self.step(Input::Failed(flight))?,
            Task::Told(input) => self.step(input)?,
            Task::Died(id, epoch) => {
                let fenced = measured::call(&mut self.node, &self.metrics, |node| {
                    node.broker_died(quorum_ms(), id, epoch)
                });
                self.carry_out(fenced)?;
            }
            Task::Change(change, ack, asker) => self.change_voters(&change, ack, asker)?,
            Task::Petitioned(petition, outcome) => self.petitioned(&petition, outcome),
            Task::Look(look) => look(&self.node),
            Task::Stop => return Ok(false),
        }
        Ok(true)
    }

    fn decide(&mut self, until: Until, command: Command) -> Result<(), Broken> {
        if !self.node.is_active() {
            command(Err(ControllerError::NotController));
            return Ok(());
        }
        let fallback = &mut self.fallback;
        // The system's numbers end only where there are none: an id of a topic is not worth a halt then.
        let mut entropy = || getrandom::u64().unwrap_or_else(|_| fallback.bits());
        let decided = measured::call(&mut self.node, &self.metrics, |node| {
            node.decide(quorum_ms(), |turn| {
                let nobody = || Decision::without_records(Box::new(|_| ()) as Answer);
                command(Ok((turn, &mut entropy))).unwrap_or_else(nobody)
            })
        });
        match decided {
            Ok(decided) => {
                self.held.push_back(Held {
                    at: decided.at,
                    until,
                    answer: decided.reply,
                });
                Ok(())
            }
            Err(refused) => self.refused(refused.why, refused.reply),
        }
    }

    fn refused(&mut self, why: Undecided, answer: Option<Answer>) -> Result<(), Broken> {
        let (error, result) = match why {
            Undecided::NotActive => (ControllerError::NotController, Ok(())),
            Undecided::Lacking(lacking) => {
                // A node that starts has to register: room was kept for that.
                let has_room = lacking.shortage() == Some(Shortage::Space)
                    && !self.loader.is_installed()
                    && self.node.make_room();
                if let Some(left_out) = self.refusals.permit().filter(|_| !has_room) {
                    tracing::warn!(left_out, "{lacking}; rejecting the request");
                }
                (ControllerError::Full, Ok(()))
            }
            Undecided::Wrong(broken) => {
                tracing::error!("{}", Undecided::Wrong(broken));
                (ControllerError::Broken, Ok(()))
            }
            Undecided::Broken(broken) => {
                self.refuse_held(ControllerError::Stopped);
                (ControllerError::Stopped, Err(broken))
            }
        };
        if let Some(answer) = answer {
            answer(Err(error));
        }
        result
    }

    fn step(&mut self, input: Input) -> Result<(), Broken> {
        let stepped = measured::step(&mut self.node, &self.metrics, input);
        self.carry_out(stepped)
    }

    /// Makes durable what was decided. Waits where there is no room on the disk, or no descriptor for the folder: no file has
    /// failed then, and others of the quorum decide meanwhile (rules 110 and 111).
    fn flush(&mut self) -> Result<(), Broken> {
        let flushed = measured::call(&mut self.node, &self.metrics, |node| node.flush(quorum_ms()));
        self.carry_out(flushed)
    }

    fn carry_out(&mut self, mut happened: Result<Vec<Happening>, Broken>) -> Result<(), Broken> {
        while let Err(broken) = &happened {
            let remedy = match broken.shortage() {
                Some(Shortage::Descriptors) => "raise the open file limit (ulimit -n)",
                Some(Shortage::Space | Shortage::Memory | Shortage::Threads) => {
                    "the controller is blocked until disk space or memory is freed"
                }
                None => break,
            };
            if let Some(left_out) = self.refusals.permit() {
                tracing::error!(left_out, "{broken}; {remedy}");
            }
            std::thread::sleep(SHORTAGE);
            happened = self.node.flush(quorum_ms());
        }
        for happening in happened? {
            self.happened(happening);
        }
        self.release(None);
        Ok(())
    }

    fn happened(&mut self, happening: Happening) {
        match happening {
            Happening::Send(flight, to, request) => self.outside.send(flight, &to, request),
            Happening::Reply(ticket, response) => {
                if let Some(waiting) = self.asked.remove(&ticket) {
                    let _ = waiting.send(response);
                }
            }
            Happening::Committed(committed) => self.release(Some(committed)),
            Happening::Begun(epoch) => {
                tracing::info!(
                    event = "controller_activated",
                    epoch = epoch.0,
                    "this node is the active controller (epoch {epoch})"
                );
                self.tell_standing();
            }
            Happening::Resigned => {
                tracing::info!(
                    event = "controller_resigned",
                    "this node is no longer the active controller"
                );
                self.refuse_held(ControllerError::NotController);
                self.tell_standing();
            }
            Happening::Unclean(partitions) => {
                Metrics::add(&self.metrics.unclean_elections, partitions as u64);
                tracing::warn!(
                    event = "unclean_elections",
                    partitions,
                    "unclean leader election for {}; acknowledged records may be lost",
                    model::counted(partitions, "partition")
                );
            }
            Happening::Expired(brokers) => self.log_expired(&brokers),
            Happening::Died(BrokerId(broker)) => tracing::warn!(
                event = "broker_died",
                broker,
                "fencing broker {broker}: it closed its connections and refuses new ones (fast.failover.enable)"
            ),
            Happening::LeaderDied(BrokerId(old_leader)) => tracing::info!(
                event = "controller_died",
                old_leader,
                "electing a new controller: node {old_leader} refuses connections (fast.failover.enable)"
            ),
            Happening::Warning(what) => {
                if let Some(left_out) = self.refusals.permit() {
                    tracing::warn!(left_out, "{what}");
                }
            }
        }
    }

    fn log_expired(&self, brokers: &[BrokerId]) {
        let timeout_ms = self.node.session_timeout_ms();
        for BrokerId(broker) in brokers {
            tracing::warn!(
                event = "broker_session_expired",
                broker,
                timeout_ms,
                "fencing broker {broker}: no heartbeat for {timeout_ms} ms (broker.session.timeout.ms)"
            );
        }
    }

    /// Answers what is committed: nodes at once, clients once this node has acted on it.
    fn release(&mut self, committed: Option<Box<Committed>>) {
        let mut clients = Vec::new();
        let end = self.node.committed_end();
        while let Some(held) = self.held.pop_front_if(|held| held.at <= end) {
            match held.until {
                Until::Committed => (held.answer)(Ok(())),
                Until::ActedOn => clients.push(held.answer),
            }
        }
        if committed.is_some() || !clients.is_empty() {
            self.loader.load(committed, clients);
        }
    }

    /// Ends this node's time as the active controller.
    fn refuse_held(&mut self, error: ControllerError) {
        // First, so that the rejected requests are forwarded.
        self.standing
            .send_if_modified(|it| std::mem::take(&mut it.is_active));
        for held in self.held.drain(..) {
            (held.answer)(Err(error));
        }
    }

    fn maintain(&mut self, snapshot: &mut SnapshotThread) -> Result<(), Broken> {
        match self.node.maintain(quorum_ms()) {
            Ok(Some(job)) => snapshot.start(job),
            Ok(None) => {}
            Err(error) if LogError::shortage(&error).is_some() => {
                if let Some(left_out) = self.refusals.permit() {
                    tracing::warn!(left_out, "{error}; will retry");
                }
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    fn tell_standing(&self) {
        let now = Standing::of(&self.node);
        self.standing.send_if_modified(|told| {
            let has_changed = *told != now;
            now.log_election(told);
            *told = now;
            has_changed
        });
    }

    /// The end: somebody else should lead, and the log is closed.
    fn end(mut self) {
        let resigned = self.step(Input::Resign);
        self.outside.flush();
        self.refuse_held(ControllerError::Stopped);
        let closed = self.node.close(quorum_ms()).map_err(Broken::from);
        match resigned.and(closed) {
            Err(broken) if broken.shortage().is_none() => self.halt.call(broken.to_string()),
            Err(broken) => tracing::warn!("{broken}; the metadata log will be recovered at the next start"),
            Ok(()) => {}
        }
        drop(self.dir);
    }
}

/// Writes snapshots, one at a time, while decisions go on.
#[derive(Default)]
struct SnapshotThread(Option<std::thread::JoinHandle<()>>);

impl SnapshotThread {
    fn start(&mut self, job: SnapshotJob) {
        self.join();
        let spared = job.clone();
        let thread = std::thread::Builder::new()
            .name("metadata-snapshot".to_owned())
            .spawn(move || job.run());
        match thread {
            Ok(thread) => self.0 = Some(thread),
            Err(error) => spared.put_off(error),
        }
    }

    fn join(&mut self) {
        if let Some(thread) = self.0.take() {
            let _ = thread.join();
        }
    }
}
