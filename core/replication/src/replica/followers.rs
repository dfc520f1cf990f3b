//! Fetches of followers, as the leader sees them: first compare, then count, then read.
//!
//! What a follower has counts towards the watermark and lets it into the in-sync set. So its epochs have to be those of this
//! leader, its process the newest that was heard, and its log the same as this one up to where it claims to be (rules 61 to
//! 65). Who has strayed is told where, and nothing of it is counted.

use model::{BrokerEpoch, BrokerId, Offset};
use storage::EpochEnd;

use super::super::error::{FetchRefused, LeaderRefusal};
use super::super::waits::Woken;
use super::fetch::{Fetch, FetchPlan};
use super::leading::{Follower, Told};
use super::{Bootstrap, Replica, Role};

/// What a follower says of its log beside the offset it asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ToldEnd {
    /// It asks from the end of its log on, of which so much is durable; `None` from one that does not tell the two apart.
    Log(Option<Offset>),
    /// It asks for nothing: its log is durable up to the offset.
    Durable,
}

/// A fetch of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerFetch {
    /// Who asks.
    pub follower: BrokerId,
    /// Which process of it; `None` from one that does not say.
    pub broker_epoch: Option<BrokerEpoch>,
    /// The end of its log.
    pub end: ToldEnd,
    /// The start of its log.
    pub log_start_offset: Offset,
    /// Where it starts if it is empty.
    pub bootstrap: Bootstrap,
    /// What it asks for.
    pub fetch: Fetch,
}

/// A follower that consumers can read from instead of the leader (KIP-392).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadReplica {
    /// Its broker.
    pub id: BrokerId,
    /// How far it counts.
    pub end: Offset,
}

impl<P, F: Clone> Replica<P, F> {
    /// Judges the fetch of a follower and takes note of what it says of itself; the records are to be read from what this
    /// yields. The watermark may move.
    pub fn plan_follower_fetch(
        &mut self,
        asked: &FollowerFetch,
        woken: &mut Vec<Woken<P, F>>,
    ) -> Result<FetchPlan, FetchRefused> {
        self.check_follower(asked)?;
        self.log.note_fetch();
        let fetch = &asked.fetch;
        let (start, end) = (self.log.log_start_offset(), self.log.log_end_offset());
        if let Some(offset) = self.resume_offset(asked) {
            let mut plan = self.plan(fetch, end, None)?;
            plan.resume = Some(Box::new((self.log.to_tier(), offset)));
            return Ok(plan);
        }
        let diverging = self.follower_diverges(asked)?;
        if diverging.is_none() {
            if fetch.offset < start || fetch.offset > end {
                return Err(FetchRefused::OutOfRange(fetch.offset));
            }
            let is_compared = !self.ends_in_deleted_epoch(asked);
            if let Role::Leader(leading) = &mut self.role
                && let Some(follower) = leading
                    .followers
                    .iter_mut()
                    .find(|it| it.member.id == asked.follower)
                && (is_compared || follower.is_needed())
            {
                follower.hear(asked, end);
            }
            self.advance(woken);
            self.release_deletions(woken);
        }
        self.plan(fetch, end, diverging)
    }

    /// Rules 61 and 64, and KIP-903: who asks, in which epoch, as which process.
    fn check_follower(&self, asked: &FollowerFetch) -> Result<(), FetchRefused> {
        let leading = self.leading(asked.fetch.current_leader_epoch)?;
        if asked.fetch.current_leader_epoch.is_none() {
            // Without it the follower may mean the leader before or the one after (M19 in the model of replication).
            return Err(LeaderRefusal::NotLeader.into());
        }
        let mut followers = leading.followers.iter();
        let Some(follower) = followers.find(|follower| follower.member.id == asked.follower) else {
            return Err(FetchRefused::NotAReplica(asked.follower));
        };
        let heard = follower.told.and_then(|told| told.broker_epoch);
        // What an invented one says must neither count nor keep the real one out. Every broker of today says who it is.
        let registered = follower.member.broker_epoch;
        let epoch = asked.broker_epoch.unwrap_or(BrokerEpoch(-1));
        if epoch.0 < 0 || registered.is_none_or(|known| epoch > known) {
            return Err(FetchRefused::UnknownProcess(epoch));
        }
        match (asked.broker_epoch, heard) {
            (Some(asked), Some(newest)) if asked < newest => Err(FetchRefused::OldProcess { asked, newest }),
            _ => Ok(()),
        }
    }

    /// Rule 63, and what it leaves open: a follower that cannot say what its last record is can only be believed where it
    /// has none. Where its log begins there is nothing to compare: what was before is committed, and was deleted.
    fn follower_diverges(&self, asked: &FollowerFetch) -> Result<Option<EpochEnd>, FetchRefused> {
        let fetch = &asked.fetch;
        if fetch.last_fetched_epoch.is_some() {
            return self.diverging(fetch);
        }
        if fetch.offset == asked.log_start_offset {
            return Ok(None);
        }
        let start = self.log.earliest_offset();
        let before = Offset(fetch.offset.0.saturating_sub(1));
        let known = self.log.epoch_of(before).filter(|_| fetch.offset > start);
        Ok(known.map(|leader_epoch| EpochEnd {
            leader_epoch: self.log.epoch_of(start).unwrap_or(leader_epoch),
            end_offset: start,
        }))
    }

    /// Whether a follower has records that end at this log's start, in an epoch that is no longer known here. They may have
    /// diverged, and it would serve them if it were elected. The response makes it drop them, so its next fetch counts.
    fn ends_in_deleted_epoch(&self, asked: &FollowerFetch) -> bool {
        let fetch = &asked.fetch;
        fetch.offset == self.log.earliest_offset()
            && fetch.offset > asked.log_start_offset.max(Offset::ZERO)
            && fetch.last_fetched_epoch < self.log.epoch_of(fetch.offset)
    }

    /// Whether a follower that asks from an offset may be throttled: the watermark does not wait for it, and will not
    /// because of this fetch.
    pub fn may_hold_back(&self, follower: BrokerId, offset: Offset) -> bool {
        let is_behind = |it: &Follower| {
            let has_caught_up = it.told.is_some_and(|told| offset >= told.leaders_end);
            !(it.is_needed() || it.is_joining || has_caught_up)
        };
        let mut followers = self.followers();
        offset < self.high_watermark && followers.any(|it| it.member.id == follower && is_behind(it))
    }

    /// None for who does not lead.
    fn followers(&self) -> std::slice::Iter<'_, Follower> {
        self.as_leader().map(|it| it.followers.iter()).unwrap_or_default()
    }

    /// The followers in sync that have an offset in their logs (rule 67).
    pub fn read_replicas(&self, offset: Offset) -> impl Iterator<Item = ReadReplica> {
        self.followers().filter_map(move |follower| {
            let told = follower
                .told
                .filter(|_| follower.member.in_sync && follower.member.is_active)?;
            let has_it = told.log_start_offset <= offset && offset <= told.end;
            has_it.then_some(ReadReplica {
                id: follower.member.id,
                end: told.end,
            })
        })
    }
}

impl Follower {
    /// Counts what was compared. Two connections tell it, and may overtake each other: the durable end of one process rises,
    /// but for what a fetch for data says to be gone.
    fn hear(&mut self, asked: &FollowerFetch, leaders_end: Offset) {
        let before = self.told.filter(|told| told.broker_epoch == asked.broker_epoch);
        let known = before.map_or(Offset::NONE, |told| told.end);
        let offset = asked.fetch.offset;
        self.is_in_full_sync |=
            offset == asked.log_start_offset && offset < leaders_end && !self.member.in_sync;
        let (end, leaders_end) = match asked.end {
            ToldEnd::Log(durable) => {
                let durable = durable.unwrap_or(offset).min(offset);
                let was_caught_up = before.is_some_and(|told| offset >= told.leaders_end);
                self.is_joining |= was_caught_up && !self.is_needed();
                self.caught_up_fetches = match was_caught_up {
                    true => self.caught_up_fetches.saturating_add(1),
                    false => 0,
                };
                (known.max(durable).min(offset), leaders_end)
            }
            // How far it has read is not known from this.
            ToldEnd::Durable => (
                known.max(offset),
                before.map_or(Offset(i64::MAX), |told| told.leaders_end),
            ),
        };
        self.told = Some(Told {
            broker_epoch: asked.broker_epoch,
            end,
            log_start_offset: asked.log_start_offset,
            leaders_end,
        });
        self.late_below = self.late_below.filter(|below| end < *below);
        self.is_joining &= self.is_eligible();
    }
}
