//! KRaft as a state machine: who leads the quorum, and what is committed. No disk, no clock, no network, no thread.
//!
//! [`Raft::step`] takes one [`Input`] and returns what is to be done, **in order**: what stands behind a
//! [`Output::Persist`], [`Output::Append`] or [`Output::Truncate`] may leave only once that is on stable storage (rule
//! 89). Followers pull: a Fetch says how much of the log its sender has durably, and is the acknowledgement of it.
//!
//! The way of a step: `handle` lets the input change the state; then `drive` looks at the state alone and does
//! what is due, so that a lost message or a missed wake-up delays something and never stops it.

mod election;
mod ensemble;
mod follower;
mod leader;
mod messages;
#[cfg(test)]
mod tests;
mod voters;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use model::{BrokerId, LeaderEpoch, Offset};
use storage::Random;

pub use ensemble::ENSEMBLE;
pub use leader::{ReplicaProgress, parts_from};
pub use messages::{
    Body, Candidacy, Fetch, LogPoint, Node, Refusal, ReplicaKey, Request, Response, Standing,
};
pub use voters::{History, VoterHistory, VoterNode, VoterSet};

use election::Election;
use follower::Following;
use leader::Leading;

/// A request is believed to be so many epochs ahead, at most: epochs never go back, and one wrong request could use up all there
/// are. A node that has really missed more hears of it in the answers to its own questions.
const EPOCHS_AHEAD_MAX: i32 = 1_000;

/// The times of a quorum, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftConfig {
    /// `controller.quorum.election.timeout.ms`: how long an election may take; up to twice that, by chance.
    pub election_timeout_ms: i64,
    /// `controller.quorum.fetch.timeout.ms`: a follower that hears no leader for so long looks for another.
    pub fetch_timeout_ms: i64,
    /// `controller.quorum.request.timeout.ms`.
    pub request_timeout_ms: i64,
    /// `controller.quorum.retry.backoff.ms`.
    pub retry_backoff_ms: i64,
    /// How long a leader may keep a fetch that finds nothing new.
    pub fetch_max_wait_ms: i64,
}

impl Default for RaftConfig {
    /// Kafka's defaults.
    fn default() -> RaftConfig {
        RaftConfig {
            election_timeout_ms: 1_000,
            fetch_timeout_ms: 2_000,
            request_timeout_ms: 2_000,
            retry_backoff_ms: 20,
            fetch_max_wait_ms: 500,
        }
    }
}

/// What `quorum-state` keeps: a voter that forgot it could vote twice in one epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remembered {
    /// The newest epoch heard of.
    pub epoch: LeaderEpoch,
    /// Who leads in it, if that is known.
    pub leader: Option<BrokerId>,
    /// Who has this node's vote in it.
    pub voted: Option<ReplicaKey>,
}

impl Remembered {
    /// An epoch of which nothing else is known.
    pub(crate) fn of(epoch: LeaderEpoch) -> Remembered {
        let (leader, voted) = (None, None);
        Remembered { epoch, leader, voted }
    }
}

/// What the machine has to know of the log. The host keeps it, and nobody else changes it.
pub trait LogView {
    /// Where the log begins: zero, or the end of the oldest snapshot that it can be continued from.
    fn start(&self) -> LogPoint;
    /// Where it ends.
    fn end(&self) -> LogPoint;
    /// The largest epoch of the log up to this one, and where it ends; the start where there is none.
    fn end_of_epoch(&self, epoch: LeaderEpoch) -> LogPoint;
    /// The newest snapshot.
    fn latest_snapshot(&self) -> Option<LogPoint>;
}

/// A request that waits for its answer, by the host's own number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(pub u64);

/// A request of this node that is under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Flight(pub u64);

/// What happens to a node.
#[derive(Clone, Debug)]
pub enum Input {
    /// Time passes.
    Tick,
    /// Another node asks.
    Request(Ticket, Request),
    /// Another node answers.
    Response(Flight, Response),
    /// A request was not delivered, or its answer cannot be understood.
    Failed(Flight),
    /// The log has changed: by what the controller proposed, or as an [`Output`] asked for.
    Appended,
    /// Everything before this offset is on stable storage here. Never told of a log that was cut since.
    Synced(Offset),
    /// A snapshot was fetched to its end, and the log begins behind it.
    Restored(VoterSet),
    /// What was fetched could not be written for want of room: the log is as it was, and it is fetched again a little
    /// later.
    Lacking,
    /// This node is about to stop, or cannot lead: somebody else should.
    Resign,
    /// An ensemble says who leads in an epoch, or that nobody does any more: see [`ENSEMBLE`].
    Appointed(LeaderEpoch, Option<Node>),
    /// A request has failed because nothing listens at its address.
    ConnectionRefused(Flight),
}

/// What is to be done, in the order of the list.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Write `quorum-state`, durably.
    Persist(Remembered),
    /// Append the record that begins an epoch (LeaderChange), then what the quorum keeps of itself.
    BeginEpoch {
        /// The epoch.
        epoch: LeaderEpoch,
        /// Who voted for this node.
        granting: Vec<ReplicaKey>,
    },
    /// Append fetched batches, and sync them.
    Append(Bytes),
    /// Cut the log there, durably.
    Truncate(Offset),
    /// Write a part of a snapshot that is fetched; the last one makes it count.
    WriteSnapshot {
        /// Which.
        id: LogPoint,
        /// From which byte on.
        position: u64,
        /// The bytes.
        bytes: Bytes,
        /// Whether they are the last.
        is_last: bool,
    },
    /// Ask another node.
    Send(Flight, Node, Request),
    /// Answer.
    Reply(Ticket, Response),
    /// Answer with batches from an offset on.
    ReplyRecords {
        /// To whom.
        to: Ticket,
        /// Where they begin.
        from: Offset,
        /// What the answer says besides; its records are empty.
        response: Response,
    },
    /// Answer with a part of a snapshot.
    ReplySnapshot {
        /// To whom.
        to: Ticket,
        /// Which snapshot.
        id: LogPoint,
        /// From which byte on.
        position: u64,
        /// The standing to begin with.
        standing: Standing,
    },
    /// Everything before this offset is committed.
    Committed(Offset),
    /// This node leads, and everything from before its epoch is committed: it may decide.
    Leads(LeaderEpoch),
    /// It leads no more: what was proposed and not committed is void.
    Lost,
    /// What cannot be happened: going on could lose committed records.
    Halt(String),
}

/// What this node is to the quorum. Whether it votes is the voter set's to say.
#[derive(Clone, Debug)]
enum Role {
    /// It knows of no leader.
    Unattached {
        /// A voter stands for election then.
        until: i64,
    },
    /// It asks whether it would be elected.
    Prospective(Election),
    /// It wants to be elected.
    Candidate(Election),
    /// It leads.
    Leader(Leading),
    /// It follows.
    Follower(Following),
    /// An ensemble has named it, and it fetches from there what it lacks.
    Appointed(Following),
}

/// A request that was sent.
#[derive(Clone, Debug)]
struct Sent {
    to: BrokerId,
    epoch: LeaderEpoch,
    deadline: i64,
}

/// One node of the quorum.
#[derive(Clone, Debug)]
pub struct Raft {
    me: Node,
    key: ReplicaKey,
    config: RaftConfig,
    remembered: Remembered,
    /// After `quorum-state` was lost: the voters that have not told their epoch since. Any of them may have had this node's
    /// vote, so it neither votes nor stands until all have, or it follows a leader.
    unheard: BTreeSet<BrokerId>,
    /// See [`Raft::be_wary`].
    is_wary: bool,
    leader: Option<Node>,
    role: Role,
    voters: VoterHistory,
    /// Who can be asked for the leader, beside the voters.
    bootstrap: Vec<Node>,
    /// Who leads by the word of others. It is asked too: a log that is behind may not know it as a voter.
    rumoured: Option<Node>,
    /// The last epoch whose leader refused a connection. Other nodes may not have noticed yet, so their word does not count.
    refused_in: Option<LeaderEpoch>,
    /// Whom an ensemble has named last. It is asked again when it falls silent.
    appointee: Option<Node>,
    /// See [`Raft::vouch_for`].
    vouched: Offset,
    asked_last: usize,
    high_watermark: Offset,
    durable_end: Offset,
    /// The log is about to change: its end says nothing until [`Input::Appended`] or [`Input::Restored`].
    is_writing: bool,
    sent: BTreeMap<Flight, Sent>,
    last_flight: u64,
    /// When a node that did not answer is asked again.
    retry: BTreeMap<BrokerId, i64>,
    /// When the last step was.
    now_ms: i64,
}

/// What a step may look at, and what comes out of it.
struct Scene<'a> {
    now_ms: i64,
    random: &'a mut Random,
    log: &'a dyn LogView,
    out: Vec<Output>,
}

/// What a node brings along when it starts.
#[derive(Clone, Debug)]
pub struct Start {
    /// This node.
    pub me: Node,
    /// Its replica.
    pub key: ReplicaKey,
    /// The times.
    pub config: RaftConfig,
    /// The content of `quorum-state`.
    pub remembered: Remembered,
    /// The voters of configuration, snapshot and log.
    pub voters: VoterHistory,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap: Vec<Node>,
    /// The end of the log, which was synced since the start.
    pub durable_end: Offset,
    /// What is known to be committed: the end of the newest snapshot.
    pub high_watermark: Offset,
}

impl Raft {
    /// A node after its start. Whoever led then leads no more. An [`Input::Tick`] sets it going.
    pub fn new(start: Start, now_ms: i64, random: &mut Random) -> Raft {
        let mut raft = Raft {
            me: start.me,
            key: start.key,
            config: start.config,
            remembered: start.remembered,
            unheard: BTreeSet::new(),
            is_wary: false,
            leader: None,
            role: Role::Unattached { until: now_ms },
            voters: start.voters,
            bootstrap: start.bootstrap,
            rumoured: None,
            refused_in: None,
            appointee: None,
            vouched: Offset::ZERO,
            asked_last: 0,
            high_watermark: start.high_watermark,
            durable_end: start.durable_end,
            is_writing: false,
            sent: BTreeMap::new(),
            last_flight: 0,
            retry: BTreeMap::new(),
            now_ms,
        };
        // Who votes alone has nobody to wait for.
        if raft.voters.latest().0.len() != 1 {
            raft.role = Role::Unattached {
                until: now_ms + raft.election_timeout(random),
            };
        }
        raft
    }

    /// This node has been in the quorum, and does not know any more whom it has voted for. Before the first step.
    pub fn has_forgotten(&mut self) {
        let voters = self.voters.latest().0.iter().map(|voter| voter.key.id);
        self.unheard = voters.filter(|id| *id != self.key.id).collect();
    }

    /// This node has acted on a log that it has lost, and with it on epochs that a deposed leader has not heard of. It is not
    /// caught up by the word of a leader before that has led on for longer than it would without a majority.
    pub fn be_wary(&mut self) {
        self.is_wary = true;
    }

    /// Lets something happen, and says what is to be done about it.
    pub fn step(&mut self, now_ms: i64, random: &mut Random, log: &dyn LogView, input: Input) -> Vec<Output> {
        let mut scene = Scene {
            now_ms,
            random,
            log,
            out: Vec::new(),
        };
        self.now_ms = now_ms;
        self.handle(&mut scene, input);
        self.drive(&mut scene);
        scene.out
    }

    /// When [`Input::Tick`] has to come at the latest.
    pub fn next_deadline(&self) -> i64 {
        let sent = self.sent.values().map(|sent| sent.deadline);
        let of_role = match &self.role {
            Role::Unattached { until } if self.may_stand() => *until,
            Role::Unattached { .. } | Role::Appointed(_) => i64::MAX,
            Role::Prospective(election) | Role::Candidate(election) => election.until,
            Role::Leader(leading) => leading.next_deadline(self),
            Role::Follower(following) => following.silent_since + self.config.fetch_timeout_ms,
        };
        let retries = self.retry.values().copied();
        // What was due at the last step was done then, or waits for something else.
        let all = sent.chain(retries).chain([of_role]);
        all.filter(|at| *at > self.now_ms).min().unwrap_or(i64::MAX)
    }

    /// The newest epoch.
    pub fn epoch(&self) -> LeaderEpoch {
        self.remembered.epoch
    }

    /// The candidate that this node voted for in the newest epoch. A leader voted for itself.
    pub fn voted_for(&self) -> Option<ReplicaKey> {
        self.is_leader().then_some(self.key).or(self.remembered.voted)
    }

    /// Who leads, as far as this node knows.
    pub fn leader(&self) -> Option<&Node> {
        self.leader.as_ref()
    }

    /// The leader that this node follows, if it has responded to a fetch.
    pub fn responsive_leader(&self) -> Option<BrokerId> {
        match &self.role {
            Role::Follower(following) => following.heard_since.and(self.leader.as_ref()).map(|it| it.id),
            _ => None,
        }
    }

    /// Whether this node leads, even if it may not decide yet.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Everything before it is committed.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Whether this node knows everything that was committed when it last heard of it.
    pub fn is_caught_up(&self) -> bool {
        match &self.role {
            Role::Leader(leading) => leading.has_told(),
            Role::Follower(following) => following.told.is_some_and(|told| self.high_watermark >= told),
            Role::Unattached { .. } | Role::Prospective(_) | Role::Candidate(_) | Role::Appointed(_) => false,
        }
    }

    /// The voters, and since when.
    pub fn voters(&self) -> &VoterHistory {
        &self.voters
    }

    /// Takes note of voters in a record that was appended: before [`Input::Appended`].
    pub fn voters_changed(&mut self, offset: Offset, voters: VoterSet) {
        self.voters.changed(offset, voters);
    }

    /// Whether this node votes, by the newest voters that it knows.
    pub fn is_voter(&self) -> bool {
        self.voters.latest().has(self.key)
    }

    /// Voters stand for election, and so does one whose removal may not be committed: it may be the only one that has
    /// that record, and then nobody else gets its vote.
    fn may_stand(&self) -> bool {
        let mut open = self.voters.since(self.high_watermark);
        self.voters.before(self.high_watermark).has(self.key) || open.any(|voters| voters.has(self.key))
    }

    fn handle(&mut self, scene: &mut Scene<'_>, input: Input) {
        match input {
            Input::Tick => {}
            Input::Request(ticket, request) => self.asked(scene, ticket, request),
            Input::Response(flight, response) => self.answered(scene, flight, response),
            Input::Failed(flight) => self.failed(scene, flight),
            Input::ConnectionRefused(flight) => self.connection_refused(scene, flight),
            Input::Appended => self.is_writing = false,
            Input::Synced(end) => self.durable_end = self.durable_end.max(end),
            Input::Restored(voters) => {
                let start = scene.log.start();
                self.voters = VoterHistory::new(voters);
                self.durable_end = start.offset;
                self.committed(scene, start.offset);
                self.is_writing = false;
            }
            Input::Lacking => {
                self.is_writing = false;
                let source = match self.role {
                    Role::Appointed(_) => Some(ENSEMBLE.id),
                    _ => self.leader.as_ref().map(|leader| leader.id),
                };
                if let Some(source) = source {
                    self.later(scene, source);
                }
            }
            Input::Resign => self.resign(scene),
            Input::Appointed(epoch, leader) => self.appointed(scene, epoch, leader),
        }
    }

    /// Does what is due by the state and the clock alone.
    fn drive(&mut self, scene: &mut Scene<'_>) {
        let late: Vec<Flight> = self
            .sent
            .iter()
            .filter(|(_, sent)| sent.deadline <= scene.now_ms)
            .map(|(flight, _)| *flight)
            .collect();
        for flight in late {
            self.failed(scene, flight);
        }
        self.retry.retain(|_, at| *at > scene.now_ms);
        // Each turn goes one role further at most: from nobody to the leader of a quorum of one in three.
        for _ in 0..4 {
            let changed = match &self.role {
                Role::Unattached { .. } => self.drive_unattached(scene),
                Role::Prospective(_) | Role::Candidate(_) => self.drive_election(scene),
                Role::Leader(_) => self.drive_leader(scene),
                Role::Follower(_) => self.drive_follower(scene),
                Role::Appointed(_) => self.drive_appointed(scene),
            };
            if !changed {
                return;
            }
        }
    }

    fn asked(&mut self, scene: &mut Scene<'_>, ticket: Ticket, request: Request) {
        match request {
            // Epochs come from the ensemble alone.
            Request::Vote(_) | Request::Begin { .. } | Request::End { .. } if self.is_of_ensemble() => {
                self.reply_nothing(scene, ticket, Some(Refusal::Invalid));
            }
            // Unanswered: this node's epoch could draw the others to it.
            Request::Begin { leader, .. } if self.is_second_quorum(scene, leader.id) => {
                scene.out.push(Output::Halt(format!(
                    "node {} is the quorum leader of this cluster, but this node bootstrapped a second \
                     quorum on an empty disk; empty this node's directories, replace \
                     controller.quorum.voters with controller.quorum.bootstrap.servers, and format it with \
                     --no-initial-controllers (docs/operations/quorum.md)",
                    leader.id
                )));
            }
            Request::Vote(Candidacy { epoch, .. })
            | Request::Begin { epoch, .. }
            | Request::End { epoch, .. }
                if epoch.0.saturating_sub(self.remembered.epoch.0) > EPOCHS_AHEAD_MAX =>
            {
                self.reply_nothing(scene, ticket, Some(Refusal::UnknownEpoch));
            }
            Request::Vote(candidacy) => {
                let response = self.vote(scene, &candidacy);
                scene.out.push(Output::Reply(ticket, response));
            }
            Request::Begin { epoch, leader } => {
                let refusal = self.begun(scene, epoch, leader);
                self.reply_nothing(scene, ticket, refusal);
            }
            Request::End {
                epoch,
                leader_id,
                successors,
            } => {
                let refusal = self.ended(scene, epoch, leader_id, &successors);
                self.reply_nothing(scene, ticket, refusal);
            }
            Request::Fetch(fetch) => self.fetched_from(scene, ticket, fetch),
            Request::FetchSnapshot {
                epoch,
                replica,
                snapshot,
                position,
            } => {
                let refusal = self.refusal_of_read(epoch);
                if refusal.is_some() {
                    return self.reply_nothing(scene, ticket, refusal);
                }
                // It may be the majority, for longer than a leader goes on without one.
                self.heard(scene, replica, Offset::ZERO);
                scene.out.push(Output::ReplySnapshot {
                    to: ticket,
                    id: snapshot,
                    position,
                    standing: self.standing(None),
                });
            }
        }
    }

    fn reply_nothing(&self, scene: &mut Scene<'_>, ticket: Ticket, refusal: Option<Refusal>) {
        let response = Response {
            standing: self.standing(refusal),
            body: Body::Nothing,
        };
        scene.out.push(Output::Reply(ticket, response));
    }

    /// Where this node stands, to begin an answer with.
    fn standing(&self, refusal: Option<Refusal>) -> Standing {
        Standing {
            refusal,
            epoch: self.remembered.epoch,
            leader: self.leader.clone(),
        }
    }

    /// An answer arrived: whoever gave it may be ahead.
    fn answered(&mut self, scene: &mut Scene<'_>, flight: Flight, response: Response) {
        let Some(sent) = self.sent.remove(&flight) else {
            return;
        };
        let asked_in = sent.epoch;
        let standing = &response.standing;
        if standing.refusal.is_some() {
            self.later(scene, sent.to);
        }
        self.catch_up(scene, sent.to, standing);
        if self.unheard.remove(&sent.to) && self.unheard.is_empty() {
            // No vote that is forgotten can be of a later epoch than this one, in which nobody gets another.
            self.give_vote(scene, self.key);
        }
        // What was asked in another epoch is answered to somebody this node no longer is.
        if asked_in != self.remembered.epoch || response.standing.epoch != self.remembered.epoch {
            return;
        }
        match &self.role {
            Role::Prospective(_) | Role::Candidate(_) => self.voted(sent.to, &response),
            // It knows who leads now. Should it not fetch all the same, it is told again as after any silence.
            Role::Leader(_) => drop(self.retry.insert(sent.to, scene.now_ms + self.silence_ms())),
            Role::Unattached { .. } => {}
            Role::Follower(_) => self.fetched(scene, sent.to, response),
            Role::Appointed(_) => self.inherited(scene, response),
        }
    }

    /// Takes over an epoch, or the name of its leader, from another node.
    fn catch_up(&mut self, scene: &mut Scene<'_>, from: BrokerId, standing: &Standing) {
        let leader = standing.leader.clone().filter(|leader| leader.id != self.key.id);
        if standing.epoch > self.remembered.epoch {
            return match leader {
                Some(leader) => self.follow(scene, standing.epoch, leader),
                None => self.detach(scene, standing.epoch),
            };
        }
        let Some(leader) =
            leader.filter(|_| standing.epoch == self.remembered.epoch && self.leader.is_none())
        else {
            return;
        };
        if self.is_elected_twice(scene, standing.epoch, leader.id) {
            return;
        }
        // A leader that has fallen silent is followed again when it speaks itself. Others may not have noticed yet, and
        // voters that believe one another would never elect anybody.
        let asks_voters =
            !self.may_stand() && !self.is_of_ensemble() && self.refused_in != Some(standing.epoch);
        let is_news = self.remembered.leader.is_none() || leader.id == from || asks_voters;
        if is_news {
            self.follow(scene, standing.epoch, leader);
        } else if self.voters.latest().get(leader.id).is_none() {
            self.rumoured = Some(leader);
        }
    }

    fn failed(&mut self, scene: &mut Scene<'_>, flight: Flight) {
        if let Some(sent) = self.sent.remove(&flight) {
            self.later(scene, sent.to);
        }
    }

    /// A node that did not do what it was asked is asked again a little later.
    fn later(&mut self, scene: &Scene<'_>, node: BrokerId) {
        self.retry
            .insert(node, scene.now_ms + self.config.retry_backoff_ms);
    }

    /// Whether a node may be asked now: one request at a time, and not at once after a failure.
    fn may_ask(&self, node: BrokerId) -> bool {
        !self.retry.contains_key(&node) && !self.sent.values().any(|sent| sent.to == node)
    }

    fn send(&mut self, scene: &mut Scene<'_>, to: Node, request: Request) {
        self.last_flight += 1;
        let flight = Flight(self.last_flight);
        let waits_ms = match &request {
            Request::Fetch(fetch) => fetch.max_wait_ms,
            _ => 0,
        };
        self.sent.insert(
            flight,
            Sent {
                to: to.id,
                epoch: self.remembered.epoch,
                deadline: scene.now_ms + self.config.request_timeout_ms + waits_ms,
            },
        );
        scene.out.push(Output::Send(flight, to, request));
    }

    /// The watermark rises, and never falls.
    fn committed(&mut self, scene: &mut Scene<'_>, offset: Offset) {
        if offset > self.high_watermark {
            self.high_watermark = offset;
            scene.out.push(Output::Committed(offset));
        }
    }

    fn remember(&mut self, scene: &mut Scene<'_>, remembered: Remembered) {
        if remembered != self.remembered {
            self.remembered = remembered;
            // A file would have the next start believe that nothing is forgotten.
            if self.unheard.is_empty() {
                scene.out.push(Output::Persist(remembered));
            }
        }
    }

    fn give_vote(&mut self, scene: &mut Scene<'_>, to: ReplicaKey) {
        let mut remembered = self.remembered;
        remembered.voted = Some(to);
        self.remember(scene, remembered);
    }

    /// The nodes that vote, but this one.
    fn other_voters(&self) -> impl Iterator<Item = &VoterNode> {
        let voters = self.voters.latest().0.iter();
        voters.filter(|voter| !voter.key.is_same(self.key) && voter.key != ENSEMBLE)
    }

    fn election_timeout(&self, random: &mut Random) -> i64 {
        let most = u64::try_from(self.config.election_timeout_ms).unwrap_or(0);
        self.config.election_timeout_ms + i64::try_from(random.below(most)).unwrap_or(0)
    }
}
