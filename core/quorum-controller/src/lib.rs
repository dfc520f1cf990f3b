//! A node's part in the metadata of its cluster: it follows the quorum's log, and decides while it leads it.
//!
//! [`QuorumController`] puts a member of the quorum, the image of what is committed and, on the node that leads, the active
//! controller together. No thread, no clock, no network: the broker and the simulator drive it, and carry out what it
//! says has to happen. Decisions see everything decided before them; nobody else sees it before it is committed.

mod active;
mod error;

use std::collections::VecDeque;

use controller::{
    BrokerSessions, Context, Decision, Settings, balance_leaders, elect_unclean_leaders,
    fence_expired_brokers, remove_expired_tokens, unclean_elections,
};
use metadata::{Delta, Image, Replay};
use model::{BrokerId, LeaderEpoch, Offset};
use quorum::raft::{Flight, Input, Node, Raft, Request, Response, Ticket};
use quorum::{Change, Effect, LogError, Member, OpenedMember, SnapshotJob, Unchanged};

use active::Active;
pub use error::{Broken, Refused, Undecided};

/// What has to happen, in the order it comes in.
#[derive(Clone, Debug, PartialEq)]
pub enum Happening {
    /// Ask another node of the quorum.
    Send(Flight, Node, Request),
    /// Answer one.
    Reply(Ticket, Response),
    /// Everything up to the image's position is committed, and may be acted on.
    Committed(Box<Committed>),
    /// This node decides from now on.
    Begun(LeaderEpoch),
    /// It decides no more: what was decided and is not committed may or may not come to count.
    Resigned,
    /// So many partitions got leaders that may lack records that were acknowledged.
    Unclean(usize),
    /// These brokers are being fenced because their sessions have expired.
    Expired(Vec<BrokerId>),
    /// Something that people should know; the node goes on.
    Warning(String),
}

/// A stretch of the log that is committed.
#[derive(Clone, Debug, PartialEq)]
pub struct Committed {
    /// What the log says at its end.
    pub image: Image,
    /// What it changed.
    pub delta: Delta,
}

/// A decision that was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decided<R> {
    /// What to answer once it counts.
    pub reply: R,
    /// It counts once everything before this offset is committed: it and all that it was based on.
    pub at: Offset,
}

/// What a decision may look at, and the memory of the node that decides.
#[derive(Debug)]
pub struct Turn<'a> {
    /// Everything decided so far.
    pub context: Context<'a>,
    /// Who was heard when. Not replicated: another controller begins anew.
    pub sessions: &'a mut BrokerSessions,
    /// The time, as given to [`QuorumController::decide`].
    pub now_ms: i64,
}

/// What the active controller does by itself, and when; in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Upkeep {
    /// `broker.session.timeout.ms`: how long a broker may be silent.
    pub session_timeout_ms: i64,
    /// `leader.imbalance.check.interval.seconds`: how often leaderships go back to where they belong; `None` where they stay.
    pub balance_every_ms: Option<i64>,
    /// `unclean.leader.election.interval.ms`: how often what nobody leads is led uncleanly, where that is allowed.
    pub unclean_every_ms: i64,
    /// `delegation.token.expiry.check.interval.ms`: how often tokens that have expired are removed.
    pub tokens_every_ms: i64,
}

/// How often silent brokers are looked for.
const LOOK_EVERY_MS: i64 = 500;
/// So many partitions get another leader at a time, at most: clients are not all sent elsewhere at once.
const BALANCED_MAX: usize = 1_000;

/// See the module.
#[derive(Debug)]
pub struct QuorumController {
    member: Member,
    committed: Replay,
    /// Everything before it is in `committed`.
    next: Offset,
    active: Option<Active>,
    /// What the quorum has told and was not taken yet, and what came of the rest: a shortage in between loses neither.
    effects: VecDeque<Effect>,
    happenings: Vec<Happening>,
    /// When another controller gave a sign of life last.
    led_ms: Option<i64>,
    /// Leaders that were elected since the last flush and may lack records.
    unclean: usize,
    /// A decision since the last flush found no room, or no descriptor.
    has_lacked: bool,
    settings: Settings,
    upkeep: Upkeep,
}

impl QuorumController {
    /// A node after its start. An [`Input::Tick`] sets it going.
    pub fn new(opened: OpenedMember, settings: Settings, upkeep: Upkeep) -> QuorumController {
        QuorumController {
            next: opened.member.raft().high_watermark(),
            member: opened.member,
            committed: Replay::from_image(opened.image),
            active: None,
            effects: VecDeque::new(),
            happenings: Vec::new(),
            led_ms: None,
            unclean: 0,
            has_lacked: false,
            settings,
            upkeep,
        }
    }

    /// Lets something happen to this node's part in the quorum. An error is the end of this node, unless something was
    /// lacking that may be there later ([`Broken::shortage`]): then [`QuorumController::flush`] goes on where this stopped.
    pub fn step(&mut self, now_ms: i64, input: Input) -> Result<Vec<Happening>, Broken> {
        let is_tick = matches!(input, Input::Tick);
        let is_answer = matches!(input, Input::Response(..));
        self.effects.extend(self.member.step(now_ms, input)?);
        self.take_effects(now_ms)?;
        if is_answer && self.active.is_none() && self.raft().leader().is_some() && !self.raft().is_leader() {
            self.led_ms = Some(now_ms);
        }
        if is_tick {
            self.look_after_brokers(now_ms)?;
            self.look_after_leaderless(now_ms)?;
            self.look_after_tokens(now_ms)?;
        }
        self.flush(now_ms)
    }

    /// `broker.session.timeout.ms`, as this controller applies it.
    pub fn session_timeout_ms(&self) -> i64 {
        self.upkeep.session_timeout_ms
    }

    /// Makes durable what was decided since the last call, and tells the others of it: one sync for many decisions. Where
    /// one could not be written, others take over if they can: they may have room.
    pub fn flush(&mut self, now_ms: i64) -> Result<Vec<Happening>, Broken> {
        self.take_effects(now_ms)?;
        while self.member.owes_sync() {
            self.effects.extend(self.member.sync(now_ms)?);
            self.take_effects(now_ms)?;
        }
        if std::mem::take(&mut self.has_lacked) && self.raft().can_be_replaced() {
            let what = "cannot write the metadata log (no disk space or file descriptors); resigning as the \
                        active controller";
            self.happenings.push(Happening::Warning(what.to_owned()));
            self.effects.extend(self.member.step(now_ms, Input::Resign)?);
            self.take_effects(now_ms)?;
        }
        let mut happenings = std::mem::take(&mut self.happenings);
        let unclean = std::mem::take(&mut self.unclean);
        if unclean > 0 {
            happenings.push(Happening::Unclean(unclean));
        }
        Ok(happenings)
    }

    /// Has a decision taken, if this node decides. Its records are written, and durable with the next
    /// [`QuorumController::flush`]; the reply may leave once [`Decided::at`] is committed.
    pub fn decide<R>(
        &mut self,
        now_ms: i64,
        decide: impl FnOnce(Turn<'_>) -> Decision<R>,
    ) -> Result<Decided<R>, Refused<R>> {
        let is_active = self.is_active();
        let Some(active) = self.active.as_mut().filter(|_| is_active) else {
            return Err(Refused {
                why: Undecided::NotActive,
                reply: None,
            });
        };
        let context = Context {
            image: active.decided.image(),
            settings: &self.settings,
            next_offset: self.member.next_offset(),
        };
        let Decision { records, reply } = decide(Turn {
            context,
            sessions: &mut active.sessions,
            now_ms,
        });
        if let Err(broken) = context.check_records(&records) {
            return Err(Refused {
                why: Undecided::Wrong(broken),
                reply: Some(reply),
            });
        }
        match active.write(&mut self.member, &records, now_ms) {
            Ok(()) => {
                self.unclean += unclean_elections(&records);
                Ok(Decided {
                    reply,
                    at: self.member.next_offset(),
                })
            }
            Err(broken) => {
                self.has_lacked |= broken.shortage().is_some();
                Err(Refused {
                    why: broken.into(),
                    reply: Some(reply),
                })
            }
        }
    }

    /// Changes who votes, if this node decides. The record is durable with the next [`QuorumController::flush`], and there
    /// to stay once the offset that is returned is committed.
    pub fn change_voters(
        &mut self,
        now_ms: i64,
        change: &Change,
    ) -> Result<Result<Offset, Unchanged>, Undecided> {
        let is_active = self.is_active();
        let Some(active) = self.active.as_mut().filter(|_| is_active) else {
            return Ok(Err(Unchanged::NotLeader));
        };
        let before = self.member.next_offset();
        let changed = self.member.change_voters(change, now_ms).map_err(Broken::from)?;
        if self.member.next_offset() > before {
            active.decided.advance(self.member.last_position(now_ms));
        }
        Ok(changed)
    }

    /// This node as a member of the quorum, to look at.
    pub fn member(&self) -> &Member {
        &self.member
    }

    /// When a tick has to come at the latest.
    pub fn next_deadline(&self) -> i64 {
        let looks = self
            .active
            .as_ref()
            .map(|active| active.looked_ms.saturating_add(LOOK_EVERY_MS));
        self.member.next_deadline().min(looks.unwrap_or(i64::MAX))
    }

    /// Upkeep, called now and then: see [`Member::maintain`].
    pub fn maintain(&mut self, now_ms: i64) -> Result<Option<SnapshotJob>, LogError> {
        self.member.maintain(self.committed.image(), now_ms)
    }

    /// Whether this node decides. Not in the middle of a step: the end of its lead may be among what is left.
    pub fn is_active(&self) -> bool {
        self.active.is_some() && self.effects.is_empty() && !self.member.is_held_up()
    }

    /// What is committed, open transactions of the log left out.
    pub fn image(&self) -> &Image {
        self.committed.image()
    }

    /// Everything before it is committed and in the image.
    pub fn committed_end(&self) -> Offset {
        self.next
    }

    /// This node's place in the quorum.
    pub fn raft(&self) -> &Raft {
        self.member.raft()
    }

    /// The level of `kraft.version`, which the image does not hold.
    pub fn kraft_version(&self) -> i16 {
        self.member.kraft_version()
    }

    /// The end of this node's log, committed or not.
    pub fn log_end(&self) -> Offset {
        self.member.next_offset()
    }

    /// Gives up the room that was kept for a start on a full disk; whether there was some.
    pub fn make_room(&self) -> bool {
        self.member.make_room()
    }

    /// A clean end: the next start has nothing to cut off.
    pub fn close(self, now_ms: i64) -> Result<(), LogError> {
        self.member.close(now_ms)
    }

    fn take_effects(&mut self, now_ms: i64) -> Result<(), Broken> {
        while let Some(effect) = self.effects.pop_front() {
            match self.take(effect.clone(), now_ms) {
                Ok(happening) => self.happenings.extend(happening),
                Err(broken) => {
                    self.effects.push_front(effect);
                    return Err(broken);
                }
            }
        }
        Ok(())
    }

    /// May be called again after a shortage.
    fn take(&mut self, effect: Effect, now_ms: i64) -> Result<Option<Happening>, Broken> {
        Ok(match effect {
            Effect::Send(flight, to, request) => Some(Happening::Send(flight, to, request)),
            Effect::Reply(ticket, response) => Some(Happening::Reply(ticket, response)),
            Effect::Committed(end) => self.follow(end)?,
            Effect::Restored(image) => Some(self.restored(*image)),
            Effect::Leads(epoch) if self.raft().is_leader() && self.raft().epoch() == epoch => {
                let warning = self.begin(now_ms)?;
                self.happenings.extend(warning.map(Happening::Warning));
                Some(Happening::Begun(epoch))
            }
            // It is over already.
            Effect::Leads(_) => None,
            Effect::Lacking(what) => Some(Happening::Warning(format!("{what}; retrying"))),
            Effect::Lost => self.active.take().map(|_| Happening::Resigned),
        })
    }

    /// Takes what is committed by now.
    fn follow(&mut self, end: Offset) -> Result<Option<Happening>, Broken> {
        while self.next < end {
            let batches = self.member.committed(self.next)?;
            if batches.is_empty() {
                return Err(Broken::Gap { from: self.next, end });
            }
            for (position, contents) in batches {
                let applied = self.committed.follow(&contents, position);
                applied.map_err(|error| Broken::Apply(position.offset, error))?;
                self.next = Offset(position.offset.0.saturating_add(1));
            }
        }
        Ok(Some(self.publication()))
    }

    fn publication(&mut self) -> Happening {
        self.member.note_controllers(self.committed.image());
        Happening::Committed(Box::new(Committed {
            delta: self.committed.take_delta(),
            image: self.committed.image().clone(),
        }))
    }

    /// A snapshot came instead of the log: what changed is what differs.
    fn restored(&mut self, image: Image) -> Happening {
        let delta = Delta::between(self.committed.image(), &image);
        self.next = Offset(image.position.offset.0.saturating_add(1));
        self.committed = Replay::from_image(image.clone());
        self.member.note_controllers(&image);
        Happening::Committed(Box::new(Committed { image, delta }))
    }

    /// Decides from now on, beginning with what is committed: that is everything in the log but the record of the own
    /// epoch. What an earlier leader left half done is ended, and a new cluster begun.
    fn begin(&mut self, now_ms: i64) -> Result<Option<String>, Broken> {
        let active = self.active.get_or_insert_with(|| Active {
            decided: self.committed.clone(),
            sessions: match self.led_ms {
                Some(led_ms) => BrokerSessions::after_another(self.upkeep.session_timeout_ms, led_ms, now_ms),
                None => BrokerSessions::new(self.upkeep.session_timeout_ms),
            },
            looked_ms: now_ms,
            balanced_ms: now_ms,
            unclean_due_ms: now_ms.saturating_add(self.upkeep.unclean_every_ms),
            tokens_due_ms: now_ms,
        });
        active.begin(&mut self.member, self.settings.min_insync_replicas, now_ms)
    }

    /// Brokers that were silent for too long lead nothing any more; and leaderships go back to where they belong.
    fn look_after_brokers(&mut self, now_ms: i64) -> Result<(), Broken> {
        let Some(active) = &mut self.active else {
            return Ok(());
        };
        let passed_ms = now_ms.saturating_sub(active.looked_ms);
        if passed_ms < LOOK_EVERY_MS {
            return Ok(());
        }
        active.looked_ms = now_ms;
        // It was this process that stood still: nobody is late because of that.
        if passed_ms > 4 * LOOK_EVERY_MS {
            active.sessions.extend(passed_ms - LOOK_EVERY_MS);
        }
        let balance_every_ms = self.upkeep.balance_every_ms.unwrap_or(i64::MAX);
        let is_balance_due = now_ms.saturating_sub(active.balanced_ms) >= balance_every_ms;
        let expired = self.decide_alone(now_ms, |turn| {
            fence_expired_brokers(&turn.context, turn.sessions, turn.now_ms)
        })?;
        let expired = expired.filter(|brokers| !brokers.is_empty());
        self.happenings.extend(expired.map(Happening::Expired));
        if !is_balance_due {
            return Ok(());
        }
        let moved = self.decide_alone(now_ms, |turn| balance_leaders(&turn.context, BALANCED_MAX))?;
        if let Some(active) = &mut self.active
            && moved.is_none_or(|moved| moved < BALANCED_MAX)
        {
            active.balanced_ms = now_ms;
        }
        Ok(())
    }

    /// What nobody leads is led uncleanly, where that is allowed. A new controller does not look at once: brokers that serve
    /// by the image may have ended, and those with all records may be about to return.
    fn look_after_leaderless(&mut self, now_ms: i64) -> Result<(), Broken> {
        if self
            .active
            .as_ref()
            .is_none_or(|active| now_ms < active.unclean_due_ms)
        {
            return Ok(());
        }
        let led = self.decide_alone(now_ms, |turn| elect_unclean_leaders(&turn.context, BALANCED_MAX))?;
        let pause_ms = match led {
            Some(led) if led < BALANCED_MAX => self.upkeep.unclean_every_ms,
            _ => LOOK_EVERY_MS,
        };
        if let Some(active) = &mut self.active {
            active.unclean_due_ms = now_ms.saturating_add(pause_ms);
        }
        Ok(())
    }

    /// Delegation tokens that have expired go. A new controller looks at once: it may not lead for a whole interval.
    fn look_after_tokens(&mut self, now_ms: i64) -> Result<(), Broken> {
        if self
            .active
            .as_ref()
            .is_none_or(|active| now_ms < active.tokens_due_ms)
        {
            return Ok(());
        }
        let has_more = self.decide_alone(now_ms, |turn| remove_expired_tokens(&turn.context, turn.now_ms))?;
        let pause_ms = match has_more {
            Some(false) => self.upkeep.tokens_every_ms,
            Some(true) | None => LOOK_EVERY_MS,
        };
        if let Some(active) = &mut self.active {
            active.tokens_due_ms = now_ms.saturating_add(pause_ms);
        }
        Ok(())
    }

    /// Takes a decision that nobody asked for. What cannot be written now is due again later.
    fn decide_alone<R>(
        &mut self,
        now_ms: i64,
        decide: impl FnOnce(Turn<'_>) -> Decision<R>,
    ) -> Result<Option<R>, Broken> {
        match self.decide(now_ms, decide) {
            Ok(decided) => Ok(Some(decided.reply)),
            Err(Refused {
                why: Undecided::Broken(broken),
                ..
            }) => Err(broken),
            Err(_) => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};
    use std::sync::Arc;

    use controller::{
        BrokerHeartbeat, BrokerRegistration, BrokerWish, CreateTopic, KeptLogs, Mode, create_topics,
        default_levels, format_records, heartbeat, register_broker,
    };
    use metadata::image::supported_features;
    use model::Uuid;
    use quorum::raft::{Candidacy, LogPoint, RaftConfig, ReplicaKey, VoterNode, VoterSet};
    use quorum::{FirstVoters, OpenMember, QuorumConfig, Voter, write_first_snapshot};
    use storage::{Disk, Random, SimDisk, SimFaults};

    use super::*;

    /// One of so many controllers.
    fn controller(disk: &SimDisk, id: i32, voters: i32) -> QuorumController {
        let disk: Arc<dyn Disk> = Arc::new(disk.clone());
        let dir = Path::new("/data");
        disk.create_dir_all(dir).unwrap();
        let records = format_records(&default_levels(None, &Default::default()).unwrap());
        write_first_snapshot(&*disk, dir, FirstVoters::Configured, &records, 0).unwrap();
        let directory_id = Uuid([1; 16]);
        let voter = |id| VoterNode {
            key: ReplicaKey { id, directory_id },
            node: Node {
                id,
                endpoints: Arc::new([]),
            },
        };
        let opened = OpenMember {
            disk,
            log_dir: PathBuf::from(dir),
            voter: Voter {
                id,
                directory_id,
                endpoints: Vec::new(),
            },
            configured: VoterSet((1..=voters).map(BrokerId).map(voter).collect()),
            bootstrap: Vec::new(),
            times: RaftConfig::default(),
            config: QuorumConfig::default(),
            random: Random::new(id.unsigned_abs().into()),
        };
        let settings = Settings {
            unclean_leader_election: true,
            ..Settings::default()
        };
        let upkeep = Upkeep {
            session_timeout_ms: 9_000,
            balance_every_ms: None,
            unclean_every_ms: 5_000,
            tokens_every_ms: 3_600_000,
        };
        QuorumController::new(opened.open(0).unwrap(), settings, upkeep)
    }

    /// A controller that leads a quorum of its own.
    fn alone(disk: &SimDisk) -> QuorumController {
        let mut alone = controller(disk, 1, 1);
        alone.step(0, Input::Tick).unwrap();
        assert!(alone.is_active());
        alone
    }

    fn wish(alone: &mut QuorumController, id: i32, wish: BrokerWish) {
        let told = alone.decide(0, |turn| {
            let beat = BrokerHeartbeat {
                id: BrokerId(id),
                epoch: turn.context.image.cluster.broker(BrokerId(id)).unwrap().epoch,
                applied: Offset(i64::MAX),
                wish,
                offline_log_dirs: Vec::new(),
                cordoned_log_dirs: None,
            };
            heartbeat(&turn.context, turn.sessions, 0, &beat)
        });
        told.unwrap().reply.unwrap();
    }

    /// The same with two brokers, and a partition that both have.
    fn with_a_partition() -> QuorumController {
        let mut alone = alone(&SimDisk::new(1));
        for id in 1..=2 {
            let broker = BrokerRegistration {
                id: BrokerId(id),
                incarnation_id: Uuid([7; 16]),
                endpoints: Vec::new(),
                features: supported_features(),
                rack: None,
                log_dirs: vec![Uuid([8 + id as u8; 16])],
                kept: KeptLogs::default(),
                amends: None,
            };
            let joined = alone.decide(0, |turn| {
                register_broker(&turn.context, turn.sessions, 0, &broker)
            });
            joined.unwrap().reply.unwrap();
            wish(&mut alone, id, BrokerWish::Serve);
        }
        let topic = CreateTopic {
            name: "t".into(),
            num_partitions: 1,
            replication_factor: 2,
            ..CreateTopic::default()
        };
        let mut number = 0;
        let mut entropy = || {
            number += 1;
            number
        };
        let made = alone.decide(0, |turn| {
            create_topics(&turn.context, &[topic], Mode::Commit, &mut entropy)
        });
        made.unwrap().reply[0].1.as_ref().unwrap();
        alone
    }

    fn is_told(happenings: Vec<Happening>) -> bool {
        happenings.contains(&Happening::Unclean(1))
    }

    #[test]
    fn what_the_file_allows_by_now_is_elected_though_leaderships_are_not_balanced() {
        let mut alone = with_a_partition();
        alone.settings.unclean_leader_election = false;
        wish(&mut alone, 2, BrokerWish::Fence);
        wish(&mut alone, 1, BrokerWish::Fence);
        wish(&mut alone, 2, BrokerWish::Serve);
        assert!(!is_told(alone.step(5_000, Input::Tick).unwrap()));
        alone.settings.unclean_leader_election = true;
        assert!(!is_told(alone.step(9_999, Input::Tick).unwrap()));
        assert!(is_told(alone.step(10_000, Input::Tick).unwrap()));
    }

    #[test]
    fn a_leader_that_may_lack_records_is_told_of_whoever_elected_it() {
        let mut alone = with_a_partition();
        wish(&mut alone, 2, BrokerWish::Fence);
        wish(&mut alone, 1, BrokerWish::Fence);
        assert!(!is_told(alone.flush(0).unwrap()));
        wish(&mut alone, 2, BrokerWish::Serve);
        assert!(is_told(alone.flush(0).unwrap()));
        assert!(!is_told(alone.flush(0).unwrap()), "it is told once");
    }

    #[test]
    fn a_broker_that_is_not_admitted_stays_fenced_however_often_it_is_heard() {
        let mut alone = with_a_partition();
        for (present, is_fenced) in [(&[2][..], true), (&[1, 2], false)] {
            let told = alone.decide(0, |turn| {
                turn.sessions
                    .admit_only(present.iter().copied().map(BrokerId).collect());
                fence_expired_brokers(&turn.context, turn.sessions, 0)
            });
            told.unwrap();
            wish(&mut alone, 1, BrokerWish::Serve);
            alone.flush(0).unwrap();
            assert_eq!(
                alone.image().cluster.broker(BrokerId(1)).unwrap().fenced,
                is_fenced
            );
        }
    }

    /// Lets time pass for controllers whose messages arrive at once; yields the place of the one that decides then.
    fn run(nodes: &mut [QuorumController], times_ms: std::ops::Range<i64>) -> usize {
        for now_ms in times_ms.step_by(50) {
            let mut inputs: VecDeque<_> = (0..nodes.len()).map(|place| (place, Input::Tick)).collect();
            while let Some((place, input)) = inputs.pop_front() {
                let happenings = match nodes[place].step(now_ms, input) {
                    // It waits for room, as in a broker.
                    Err(broken) if broken.shortage().is_some() => continue,
                    stepped => stepped.unwrap(),
                };
                for happening in happenings {
                    inputs.push_back(match happening {
                        Happening::Send(Flight(flight), to, request) => {
                            let ticket = Ticket(flight * 10 + place as u64);
                            (to.id.0 as usize - 1, Input::Request(ticket, request))
                        }
                        Happening::Reply(Ticket(ticket), response) => (
                            ticket as usize % 10,
                            Input::Response(Flight(ticket / 10), response),
                        ),
                        _ => continue,
                    });
                }
            }
        }
        nodes.iter().position(QuorumController::is_active).unwrap()
    }

    #[test]
    fn a_controller_without_room_leaves_the_lead_to_others_if_they_are_a_majority() {
        for (voters, is_replaced) in [(1, false), (2, false), (3, true)] {
            let disks: Vec<_> = (0..voters).map(|_| SimDisk::new(1)).collect();
            let nodes = disks
                .iter()
                .zip(1..)
                .map(|(disk, id)| controller(disk, id, voters));
            let mut nodes: Vec<_> = nodes.collect();
            let first = run(&mut nodes, 0..8_000);
            disks[first].set_faults(SimFaults {
                capacity: disks[first].used(),
                ..SimFaults::default()
            });
            // More than the last page of the log has left.
            let levels = format_records(&default_levels(None, &Default::default()).unwrap());
            let decision = Decision {
                records: vec![levels; 100].concat(),
                reply: (),
            };
            let refused = nodes[first].decide(8_000, |_| decision).unwrap_err();
            assert!(matches!(refused.why, Undecided::Lacking(_)));
            assert_eq!(run(&mut nodes, 8_000..9_000) != first, is_replaced);
        }
    }

    #[test]
    fn a_controller_that_is_deposed_while_descriptors_lack_decides_nothing_more() {
        let disk = SimDisk::new(1);
        let mut alone = alone(&disk);
        disk.set_faults(SimFaults {
            open_errors: 1_000_000,
            ..SimFaults::default()
        });
        let key = |id| ReplicaKey {
            id: BrokerId(id),
            directory_id: Uuid::ZERO,
        };
        let vote = Request::Vote(Candidacy {
            epoch: LeaderEpoch(5),
            candidate: key(2),
            voter: key(1),
            end: LogPoint::default(),
            is_pre_vote: true,
        });
        let lacking = alone.step(0, Input::Request(Ticket(1), vote)).unwrap_err();
        assert!(lacking.shortage().is_some());
        assert!(alone.decide(0, |_| Decision::without_records(())).is_err());
        assert!(alone.flush(0).is_err());
        disk.set_faults(SimFaults::default());
        assert!(alone.flush(0).unwrap().contains(&Happening::Resigned));
    }
}
