//! A node of the quorum: the state machine, and the files it speaks of.
//!
//! What [`Raft`] wants of the disk is done here, in its order; what it wants of others is given to the host, which has a
//! network, a clock and threads. The broker and the simulator are such hosts.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use metadata::batch::{BatchWriter, Contents, ControlRecord, read_batch};
use metadata::snapshot::SnapshotId;
use metadata::{Image, LogPosition, MetadataRecord, RecordVersions, Replay};
use model::{BrokerId, LeaderEpoch, Offset};
use planted::Plant;
use storage::{Random, Shortage};
use wire::internal::metadata_log::BeginTransactionRecord;
use wire::internal::raft::{Endpoint, LeaderChangeMessage, LeaderChangeMessageVoter};
use wire::records::batches;

use crate::changes::{Applicant, Change, Deciding, Unchanged};
use crate::error::{LogError, OpenError, log_disk};
use crate::format::{Bootstrap, read_bootstrap};
use crate::raft::{
    Body, Flight, History, Input, LogPoint, LogView as _, Node, Output, Raft, Refusal, Remembered,
    ReplicaKey, Request, Response, Standing, Ticket, VoterSet,
};
use crate::snapshots::{SnapshotJob, write_part};
use crate::store::Store;
use crate::voters::{Known, Voter};
use crate::{quorum_state, reserve, synced};

/// So much of the log, or of a snapshot, goes into one answer, about. The host trims it to the request's limit.
const ANSWER_BYTES: usize = 8 << 20;

/// So many controllers are asked for the leader where there are no voters.
const ASKED_MAX: usize = 5;

/// So often at most it is noted how far the log is committed.
const VOUCH_EVERY_MS: u64 = 1_000;

/// What a host has to do, in the order it comes in.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Ask another node.
    Send(Flight, Node, Request),
    /// Answer one.
    Reply(Ticket, Response),
    /// Everything before this offset is committed: see [`Member::committed`].
    Committed(Offset),
    /// A snapshot took the place of everything before: its image.
    Restored(Box<Image>),
    /// This node leads and may decide, once it has taken what is committed.
    Leads(LeaderEpoch),
    /// It leads no more: what was proposed and is not committed is void.
    Lost,
    /// Room or descriptors are lacking: nothing is lost, and it is tried again. For people to read.
    Lacking(String),
}

/// See the module.
#[derive(Debug)]
pub struct Member {
    store: Store,
    raft: Raft,
    random: Random,
    voter: Voter,
    known: History<Known>,
    /// What the voters of the configuration have said of themselves while this node led.
    told: BTreeMap<BrokerId, Applicant>,
    unfinished: Unfinished,
    vouched_ms: i64,
}

/// What is left of a step that lacked room or a descriptor. Nobody hears of a vote before it is on disk, so that nothing behind
/// it is done either.
#[derive(Debug, Default)]
struct Unfinished {
    chores: VecDeque<Chore>,
    /// What came of chores: the machine hears it before anything new.
    inputs: VecDeque<Input>,
    /// What the host has brought since.
    arrived: VecDeque<Input>,
    effects: Vec<Effect>,
}

/// A piece of work that can be done again after it lacked something.
#[derive(Clone, Debug)]
enum Chore {
    Output(Output),
    /// What was appended becomes durable.
    Sync,
    /// A snapshot that is whole takes the place of the log.
    Restore(SnapshotId),
}

impl Member {
    pub(crate) fn new(
        store: Store,
        raft: Raft,
        random: Random,
        voter: Voter,
        known: History<Known>,
    ) -> Member {
        Member {
            store,
            raft,
            random,
            voter,
            known,
            told: BTreeMap::new(),
            unfinished: Unfinished::default(),
            vouched_ms: i64::MIN,
        }
    }

    /// See [`Raft::be_wary`].
    pub fn be_wary(&mut self) {
        self.raft.be_wary();
    }

    /// See [`Raft::ask_among`]: some of the controllers that have registered, those first that are not known to be gone.
    pub fn note_controllers(&mut self, image: &Image) {
        if !self.raft.is_of_ensemble() {
            return;
        }
        let mut all: Vec<_> = image
            .cluster
            .controllers()
            .filter(|it| it.id != self.voter.id)
            .collect();
        all.sort_by_key(|it| {
            image
                .cluster
                .broker(BrokerId(it.id))
                .is_some_and(|broker| broker.fenced)
        });
        let endpoint = |it: &metadata::image::Endpoint| Endpoint {
            name: (&*it.name).into(),
            host: (&*it.host).into(),
            port: it.port,
        };
        let nodes = all.iter().take(ASKED_MAX).map(|it| Node {
            id: BrokerId(it.id),
            endpoints: it.endpoints.iter().map(endpoint).collect(),
        });
        self.raft.ask_among(nodes.collect());
    }

    /// Lets something happen, and says what is left to be done. After an error but for want of room or descriptors this
    /// node must not go on; after one of those the next step begins with what is left of this one.
    pub fn step(&mut self, now_ms: i64, input: Input) -> Result<Vec<Effect>, LogError> {
        self.unfinished.arrived.push_back(input);
        self.work(now_ms)?;
        Ok(std::mem::take(&mut self.unfinished.effects))
    }

    /// Does what is unfinished, up to the first error; the chore that met it stays the next.
    fn work(&mut self, now_ms: i64) -> Result<(), LogError> {
        loop {
            while let Some(chore) = self.unfinished.chores.pop_front() {
                if let Err(error) = self.do_chore(now_ms, chore.clone()) {
                    self.unfinished.chores.push_front(chore);
                    return Err(error);
                }
            }
            let work = &mut self.unfinished;
            let Some(input) = work.inputs.pop_front().or_else(|| work.arrived.pop_front()) else {
                return Ok(());
            };
            let outputs = self.raft.step(now_ms, &mut self.random, &self.store, input);
            work.chores.extend(outputs.into_iter().map(Chore::Output));
        }
    }

    /// Whether a step stands still in the middle: the files are not what the machine believes.
    pub fn is_held_up(&self) -> bool {
        !self.unfinished.chores.is_empty()
    }

    /// When [`Input::Tick`] has to come at the latest.
    pub fn next_deadline(&self) -> i64 {
        self.raft.next_deadline()
    }

    /// The state machine, to look at.
    pub fn raft(&self) -> &Raft {
        &self.raft
    }

    /// The offset that the next record gets.
    pub fn next_offset(&self) -> Offset {
        self.store.next_offset()
    }

    /// Where the newest snapshot ends.
    pub fn latest_snapshot(&self) -> Option<LogPoint> {
        self.store.latest_snapshot()
    }

    /// The folder of the log.
    pub fn dir(&self) -> &Path {
        &self.store.dir
    }

    /// The level of `kraft.version`: 1 where the quorum keeps its voters itself (KIP-853).
    pub fn kraft_version(&self) -> i16 {
        self.known.latest().kraft_version()
    }

    /// Appends the records of one decision, all of which will count or none: one batch where one holds them; else a
    /// transaction of the log holds the batches together (KIP-868). For who leads; the position is that of the last one.
    pub fn propose(
        &mut self,
        records: &[MetadataRecord],
        versions: RecordVersions,
        now_ms: i64,
    ) -> Result<LogPosition, LogError> {
        if !self.raft.is_leader() {
            // Under the epoch of its successor no comparison of logs would find these records.
            let why = "a controller that is not the quorum leader tried to append records; this is a bug, please \
                 report it";
            return Err(LogError::Quorum(why.to_owned()));
        }
        self.store.clear_left_over()?;
        let (start, epoch) = (self.next_offset(), self.raft.epoch());
        let bytes_max = versions.batch_bytes_max();
        let mut batches = BatchWriter::new(start, epoch, now_ms).records(records, versions, bytes_max)?;
        if batches.len() > 1 {
            let name = Some("Decision".into());
            let mut all = vec![MetadataRecord::BeginTransaction(BeginTransactionRecord { name })];
            all.extend_from_slice(records);
            all.push(Replay::end());
            batches = BatchWriter::new(start, epoch, now_ms).records(&all, versions, bytes_max)?;
        }
        for batch in &batches {
            if let Err(error) = self.store.append(batch, epoch, now_ms) {
                self.store.take_back(start, now_ms)?;
                return Err(error);
            }
        }
        Ok(self.last_position(now_ms))
    }

    /// This node, as a voter or as one that could be.
    pub fn voter(&self) -> &Voter {
        &self.voter
    }

    /// Whether the log says of this voter what it would say itself.
    pub(crate) fn is_described(&self) -> bool {
        self.known.latest().describes(&self.voter)
    }

    /// What [`Member::change_voters`] would say, without doing it.
    pub fn check_change(&self, change: &Change, now_ms: i64) -> Result<(), Unchanged> {
        self.decide(change, now_ms).map(drop)
    }

    /// Appends a change of the voters, which counts from now on; [`Member::sync`] is to follow. It is there to stay once
    /// everything before the offset that is returned is committed.
    pub fn change_voters(
        &mut self,
        change: &Change,
        now_ms: i64,
    ) -> Result<Result<Offset, Unchanged>, LogError> {
        let control = match self.decide(change, now_ms) {
            Ok(control) => control,
            Err(unchanged) => return Ok(Err(unchanged)),
        };
        if !control.is_empty() {
            self.store.clear_left_over()?;
            self.append_control(&control, self.raft.epoch(), now_ms)?;
        } else if let Change::Update(applicant) = change {
            self.told.insert(BrokerId(applicant.voter.id), applicant.clone());
        }
        Ok(Ok(self.next_offset()))
    }

    fn decide(&self, change: &Change, now_ms: i64) -> Result<Vec<ControlRecord>, Unchanged> {
        // The log may not be what the machine believes.
        if self.is_held_up() {
            return Err(Unchanged::NotLeader);
        }
        let deciding = Deciding {
            raft: &self.raft,
            known: self.known.latest(),
            me: &self.voter,
            told: &self.told,
            is_free: self.raft.may_change_voters() || Plant::TwoChangesAtOnce.is_planted(),
            now_ms,
        };
        deciding.decide(change)
    }

    /// Makes durable what was proposed, and tells the others of it. Without a descriptor nothing was done, and it may be
    /// tried again.
    pub fn sync(&mut self, now_ms: i64) -> Result<Vec<Effect>, LogError> {
        self.work(now_ms)?;
        self.unfinished.chores.push_back(Chore::Sync);
        self.work(now_ms)?;
        Ok(std::mem::take(&mut self.unfinished.effects))
    }

    /// Whether [`Member::sync`] has something to do: what was written is not durable yet, or a step is held up.
    pub fn owes_sync(&self) -> bool {
        self.is_held_up() || self.store.log.synced_offset() < self.next_offset()
    }

    /// Gives up the room that was kept for a start on a full disk; whether there was some.
    pub fn make_room(&self) -> bool {
        reserve::give_up(&*self.store.disk, &self.store.dir)
    }

    /// Committed records from an offset on, batch by batch, some at a time; none at the end.
    pub fn committed(&self, from: Offset) -> Result<Vec<(LogPosition, Contents)>, LogError> {
        let bytes = self.store.read(from, 1 << 20, self.raft.high_watermark())?;
        let read = |batch| read_batch(&batch).map_err(LogError::Read);
        batches(&bytes).map_while(Result::ok).map(read).collect()
    }

    /// Upkeep, called now and then: removes what newer snapshots made superfluous, and asks for a snapshot of the committed
    /// image when it is time for one.
    pub fn maintain(&mut self, committed: &Image, now_ms: i64) -> Result<Option<SnapshotJob>, LogError> {
        if self.is_held_up() {
            return Ok(None);
        }
        if now_ms.abs_diff(self.vouched_ms) >= VOUCH_EVERY_MS {
            self.vouch(now_ms);
        }
        let known = &self.known;
        self.store
            .maintain(committed, |end| known.before(end).records(), now_ms)
    }

    /// Notes how far the log is committed. Where the disk does not take that, the last note holds and it is tried again.
    fn vouch(&mut self, now_ms: i64) {
        let Some(committed) = self.raft.unvouched() else {
            return;
        };
        self.vouched_ms = now_ms;
        if synced::write_committed(&*self.store.disk, &self.store.dir, committed).is_ok() {
            self.raft.vouch_for(committed);
        }
    }

    /// A clean end.
    pub fn close(mut self, now_ms: i64) -> Result<(), LogError> {
        self.vouch(now_ms);
        self.store.close(now_ms)
    }

    /// What a format left, for a log that is empty.
    pub fn bootstrap(&self) -> Result<Bootstrap, OpenError> {
        let log_dir = self.store.dir.parent().unwrap_or(&self.store.dir);
        read_bootstrap(&*self.store.disk, log_dir)
    }

    /// Notes how far the log is durable, and keeps room for the next start: now, for tests that do not wait until
    /// [`Member::maintain`] does.
    pub fn note_synced(&mut self, now_ms: i64) -> Result<(), LogError> {
        self.store.note_synced(now_ms)?;
        let kept = reserve::keep(&*self.store.disk, &self.store.dir);
        kept.map_err(log_disk(&self.store.dir))
    }

    /// The place of the last record, for who leads and has just appended it.
    pub fn last_position(&self, now_ms: i64) -> LogPosition {
        LogPosition {
            offset: Offset(self.next_offset().0.saturating_sub(1)),
            epoch: self.raft.epoch(),
            timestamp_ms: now_ms,
        }
    }

    fn do_chore(&mut self, now_ms: i64, chore: Chore) -> Result<(), LogError> {
        match chore {
            Chore::Output(output) => self.carry_out(now_ms, output)?,
            Chore::Sync => {
                self.store.sync()?;
                self.hear(Input::Appended);
                self.hear(Input::Synced(self.next_offset()));
            }
            Chore::Restore(id) => {
                let (image, voters) = self.restore(id, now_ms)?;
                self.tell(Effect::Restored(Box::new(image)));
                self.hear(Input::Restored(voters));
            }
        }
        Ok(())
    }

    fn hear(&mut self, input: Input) {
        self.unfinished.inputs.push_back(input);
    }

    fn tell(&mut self, effect: Effect) {
        self.unfinished.effects.push(effect);
    }

    fn carry_out(&mut self, now_ms: i64, output: Output) -> Result<(), LogError> {
        match output {
            Output::Persist(remembered) => self.with_reserve(|member| member.persist(remembered))?,
            Output::BeginEpoch { epoch, granting } => {
                let begun = self.with_reserve(|member| member.begin_epoch(epoch, &granting, now_ms));
                self.hear(Input::Appended);
                if let Some(lacking) = lacking(begun)? {
                    // Somebody else may have room.
                    self.hear(Input::Resign);
                    self.tell(lacking);
                }
            }
            Output::Append(records) => match lacking(self.store.append_fetched(&records, now_ms))? {
                None => {
                    self.note_fetched(&records)?;
                    self.unfinished.chores.push_front(Chore::Sync);
                }
                Some(lacking) => {
                    self.hear(Input::Lacking);
                    self.tell(lacking);
                }
            },
            Output::Truncate(end) => {
                self.store.truncate(end, now_ms)?;
                self.known.cut(end);
                self.unfinished.chores.push_front(Chore::Sync);
            }
            Output::WriteSnapshot {
                id,
                position,
                bytes,
                is_last,
            } => {
                let id = snapshot_id(id);
                write_part(&*self.store.disk, &self.store.dir, id, (position, &bytes))?;
                if is_last {
                    self.unfinished.chores.push_front(Chore::Restore(id));
                }
            }
            Output::Send(flight, node, request) => self.tell(Effect::Send(flight, node, request)),
            Output::Reply(ticket, response) => self.tell(Effect::Reply(ticket, response)),
            Output::ReplyRecords {
                to,
                from,
                mut response,
            } => {
                if let Body::Records { records, .. } = &mut response.body {
                    *records = self.store.read(from, ANSWER_BYTES, self.next_offset())?;
                }
                self.tell(Effect::Reply(to, response));
            }
            Output::ReplySnapshot {
                to,
                id,
                position,
                standing,
            } => self.tell(Effect::Reply(to, self.snapshot_part(id, position, standing))),
            Output::Committed(end) => {
                self.store.log.high_watermark_moved(end);
                self.tell(Effect::Committed(end));
            }
            Output::Leads(epoch) => self.tell(Effect::Leads(epoch)),
            Output::Lost => self.tell(Effect::Lost),
            Output::Halt(why) => {
                self.vouch(now_ms);
                return Err(LogError::Quorum(why));
            }
        }
        Ok(())
    }

    fn persist(&mut self, remembered: Remembered) -> Result<(), LogError> {
        let (form, voters) = (self.known.latest().form(), self.raft.voters().latest());
        quorum_state::write(&*self.store.disk, &self.store.dir, form, voters, remembered)
    }

    /// Does what a node cannot do without, with the room that was kept for it where there is no other.
    fn with_reserve(
        &mut self,
        mut act: impl FnMut(&mut Member) -> Result<(), LogError>,
    ) -> Result<(), LogError> {
        match act(self) {
            Err(error) if error.shortage() == Some(Shortage::Space) && self.make_room() => act(self),
            done => done,
        }
    }

    /// Goes on from a snapshot that was fetched. Yields what it says, and who votes by it.
    fn restore(&mut self, id: SnapshotId, now_ms: i64) -> Result<(Image, VoterSet), LogError> {
        let (image, frame) = self.store.restore(id, now_ms)?;
        // What the log said is gone with it: where the snapshot names no voters, the configuration does.
        let mut known = Known::default();
        known.note(&frame.quorum, true);
        let voters = known.voters();
        self.known = History::new(known);
        let configured = || self.raft.voters().before(Offset::ZERO).clone();
        Ok((image, voters.unwrap_or_else(configured)))
    }

    fn snapshot_part(&self, id: LogPoint, position: u64, standing: Standing) -> Response {
        match self.store.read_snapshot(snapshot_id(id), position, ANSWER_BYTES) {
            Some((size, bytes)) => Response {
                standing,
                body: Body::SnapshotPart {
                    size,
                    position,
                    bytes,
                },
            },
            None => Response {
                standing: Standing {
                    refusal: Some(Refusal::NoSnapshot),
                    ..standing
                },
                body: Body::Nothing,
            },
        }
    }

    /// The records that a leader begins its epoch with: who leads, and who votes where that is news.
    fn begin_epoch(
        &mut self,
        epoch: LeaderEpoch,
        granting: &[ReplicaKey],
        now_ms: i64,
    ) -> Result<(), LogError> {
        let voter = |key: &ReplicaKey| LeaderChangeMessageVoter {
            voter_id: key.id.0,
            voter_directory_id: key.directory_id,
        };
        let voters = self.raft.voters().latest();
        let change = LeaderChangeMessage {
            version: 0,
            leader_id: self.voter.id,
            voters: voters.0.iter().map(|one| voter(&one.key)).collect(),
            granting_voters: granting.iter().map(voter).collect(),
        };
        let mut control = vec![ControlRecord::LeaderChange(change)];
        control.extend(self.known.latest().to_tell(&self.voter));
        self.append_control(&control, epoch, now_ms)
    }

    fn append_control(
        &mut self,
        control: &[ControlRecord],
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), LogError> {
        let offset = self.next_offset();
        let batch = BatchWriter::new(offset, epoch, now_ms).control(control)?;
        self.store.append(&batch, epoch, now_ms)?;
        self.note(offset, control);
        Ok(())
    }

    /// Voters count from the record on that names them.
    fn note(&mut self, offset: Offset, control: &[ControlRecord]) {
        if self.known.note(offset, control)
            && let Some(voters) = self.known.latest().voters()
        {
            self.raft.voters_changed(offset, voters);
        }
    }

    fn note_fetched(&mut self, records: &Bytes) -> Result<(), LogError> {
        for batch in batches(records).map_while(Result::ok) {
            if batch.header().attributes.is_control()
                && let (_, Contents::Control(control)) = read_batch(&batch).map_err(LogError::Read)?
            {
                self.note(batch.header().base_offset, &control);
            }
        }
        Ok(())
    }
}

/// What is only put off for want of room or descriptors is no error, but to be told.
fn lacking(done: Result<(), LogError>) -> Result<Option<Effect>, LogError> {
    match done {
        Ok(()) => Ok(None),
        Err(error) if error.shortage().is_some() => Ok(Some(Effect::Lacking(error.to_string()))),
        Err(error) => Err(error),
    }
}

fn snapshot_id(end: LogPoint) -> SnapshotId {
    SnapshotId {
        end_offset: end.offset,
        epoch: end.epoch,
    }
}

impl From<&Voter> for Node {
    fn from(voter: &Voter) -> Node {
        Node {
            id: BrokerId(voter.id),
            endpoints: Arc::from(voter.endpoints.as_slice()),
        }
    }
}
