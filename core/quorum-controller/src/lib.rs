//! A node's part in the metadata of its cluster: it follows the quorum's log, and decides while it leads it.
//!
//! [`QuorumController`] puts a member of the quorum, the image of what is committed and, on the node that leads, the active
//! controller together. No thread, no clock, no network: the broker and the simulator drive it, and carry out what it
//! says has to happen. Decisions see everything decided before them; nobody else sees it before it is committed.

mod active;
mod error;

use std::collections::VecDeque;

use controller::{
    BrokerSessions, Context, Decision, Settings, balance_leaders, elect_unclean_leaders, fence_dead_broker,
    fence_expired_brokers, remove_expired_tokens, unclean_elections,
};
use metadata::{Delta, Image, Replay};
use model::{BrokerEpoch, BrokerId, LeaderEpoch, Offset};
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
    /// This broker is being fenced because its process is dead.
    Died(BrokerId),
    /// An election begins early, because the process of this leader is dead.
    LeaderDied(BrokerId),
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
/// A controller that takes over so soon after its predecessor died fences that node's broker. After a longer outage other
/// brokers may have died too, and those that expire together all stay eligible.
const DEATH_COUNTS_MS: i64 = 2_000;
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
    /// The broker in the process of the previous controller, and when that process began to refuse connections.
    dead_leader: Option<(BrokerId, BrokerEpoch, i64)>,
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
            dead_leader: None,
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
        let is_refusal = matches!(input, Input::ConnectionRefused(_));
        let followed = self.raft().responsive_leader();
        self.effects.extend(self.member.step(now_ms, input)?);
        self.take_effects(now_ms)?;
        if is_answer && self.active.is_none() && self.raft().leader().is_some() && !self.raft().is_leader() {
            (self.led_ms, self.dead_leader) = (Some(now_ms), None);
        }
        if let Some(id) = followed.filter(|_| is_refusal && self.raft().leader().is_none()) {
            self.happenings.push(Happening::LeaderDied(id));
            // A separate broker may have the id of a dedicated controller.
            let cluster = &self.image().cluster;
            let process = cluster.controller(id.0).map(|it| it.incarnation_id);
            let broker = cluster
                .broker(id)
                .filter(|it| process.is_none_or(|process| process == it.incarnation_id));
            self.dead_leader = broker.map(|it| (id, it.epoch, now_ms));
        }
        if is_tick {
            self.look_after_brokers(now_ms)?;
            self.look_after_leaderless(now_ms)?;
            self.look_after_tokens(now_ms)?;
        }
        self.flush(now_ms)
    }

    /// The process that registered a broker with this epoch is dead. The active controller fences it; others ignore this.
    pub fn broker_died(
        &mut self,
        now_ms: i64,
        id: BrokerId,
        epoch: BrokerEpoch,
    ) -> Result<Vec<Happening>, Broken> {
        self.fence_dead(now_ms, id, epoch)?;
        self.flush(now_ms)
    }

    /// Other brokers may have died with the previous controller. While it would leave a partition to those alone, it waits for
    /// their heartbeats, or for all their sessions to expire together.
    fn fence_dead_leader(&mut self, now_ms: i64) -> Result<(), Broken> {
        self.dead_leader
            .take_if(|(.., since_ms)| now_ms - *since_ms > DEATH_COUNTS_MS);
        let Some((id, epoch, _)) = self.dead_leader.filter(|_| self.is_active()) else {
            return Ok(());
        };
        let must_wait =
            |turn: Turn<'_>| Decision::without_records(turn.context.leaves_to_unheard(turn.sessions, &[id]));
        if self.decide_alone(now_ms, must_wait)? == Some(false) {
            self.dead_leader = None;
            self.fence_dead(now_ms, id, epoch)?;
        }
        Ok(())
    }

    fn fence_dead(&mut self, now_ms: i64, id: BrokerId, epoch: BrokerEpoch) -> Result<(), Broken> {
        let fenced = self.decide_alone(now_ms, |turn| {
            fence_dead_broker(&turn.context, turn.sessions, id, epoch)
        })?;
        self.happenings
            .extend((fenced == Some(true)).then_some(Happening::Died(id)));
        Ok(())
    }

    /// `broker.session.timeout.ms`, as this controller applies it.
    pub fn session_timeout_ms(&self) -> i64 {
        self.upkeep.session_timeout_ms
    }

    /// Makes durable what was decided since the last call, and tells the others of it: one sync for many decisions. Where
    /// one could not be written, others take over if they can: they may have room.
    pub fn flush(&mut self, now_ms: i64) -> Result<Vec<Happening>, Broken> {
        self.take_effects(now_ms)?;
        self.fence_dead_leader(now_ms)?;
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
mod tests;
