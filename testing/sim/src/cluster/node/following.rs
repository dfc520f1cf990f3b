//! Drives [`node::follower`], with one fetcher for each leader.

use std::collections::BTreeSet;

use bytes::Bytes;
use model::{BrokerId, Offset};
use node::PartitionKey;
use node::follower::{
    Applied, Counts, FetchRounds, FetchSettings, FollowedLogs, Follower, FollowerLog, OUTDATED_GRACE_MS,
    Problem, Report,
};
use node::truncation::Truncation;
use replication::{CutRefused, FollowRefused, FollowerPosition, Following, LeadersMarks};
use storage::EpochEnd;

use super::logs::Logs;
use super::{Alarm, Answer, Flight, Make, Moment, Node, Order, Question};
use crate::records::log_time;
use crate::violation::halt;

/// The fetcher for one leader.
#[derive(Default)]
pub(super) struct Fetcher {
    rounds: FetchRounds,
    keys: BTreeSet<PartitionKey>,
    /// Partitions that were added or removed since the last round began.
    changed: BTreeSet<PartitionKey>,
    /// Partitions that were synced since the last report began.
    synced: BTreeSet<PartitionKey>,
    state: State,
    is_reporting: bool,
}

#[derive(Default)]
enum State {
    #[default]
    Ready,
    /// Until this time or a change.
    Sleeping(i64),
    Fetching {
        may_wait: bool,
    },
    /// The fetch is abandoned at this time.
    Outdated(i64),
    /// It asks for the leader's offsets of the last of these partitions.
    OutOfRange(Vec<PartitionKey>),
}

/// The logs of a node, and the one to which a response is being applied.
struct Followed<'a> {
    logs: &'a mut Logs,
    key: PartitionKey,
    now_ms: i64,
}

impl Followed<'_> {
    fn new(logs: &mut Logs, now_ms: i64) -> Followed<'_> {
        Followed {
            logs,
            key: PartitionKey::default(),
            now_ms,
        }
    }
}

impl FollowedLogs for Followed<'_> {
    fn position(&self, key: PartitionKey) -> Option<FollowerPosition> {
        self.logs.get(key)?.replica.follower_position()
    }

    fn with_log(
        &mut self,
        key: PartitionKey,
        act: impl FnOnce(&mut dyn FollowerLog) -> Applied,
    ) -> Option<Applied> {
        self.key = key;
        self.logs.failure.is_none().then(|| act(self))
    }

    fn sync_all(&mut self) {
        self.logs.failure = self
            .logs
            .failure
            .take()
            .or_else(|| self.logs.sync_now(self.now_ms).err());
    }

    fn checkpoint_log_starts(&mut self) {
        self.logs.failure = self
            .logs
            .failure
            .take()
            .or_else(|| self.logs.checkpoint_all().err());
    }
}

impl FollowerLog for Followed<'_> {
    fn append(
        &mut self,
        asked: (Following, Offset),
        records: &Bytes,
        mut marks: LeadersMarks,
    ) -> Result<(), FollowRefused> {
        let wall_ms = log_time(self.now_ms);
        marks.age_ms = wall_ms - log_time(self.now_ms - marks.age_ms);
        let appended = self.logs.with(self.key, |it, woken| {
            it.replica.append_fetched(asked, records, marks, wall_ms, woken)
        });
        appended.ok_or(FollowRefused::Overtaken)?.map(drop)
    }

    fn diverges_at(&self, leaders: EpochEnd) -> Option<Offset> {
        Some(self.logs.get(self.key)?.replica.diverges_at(leaders))
    }

    fn truncate(&mut self, asked: (Following, Offset), truncation: Truncation) -> Result<(), CutRefused> {
        let truncated = self.logs.truncate(self.key, asked, truncation, self.now_ms);
        if let Err(CutRefused::Log(error)) = &truncated {
            self.logs.failure = Some(halt(error));
        }
        truncated
    }

    fn lacks_room(&self) -> bool {
        false
    }

    fn report(&mut self, _: Following, problem: Problem) {
        match problem {
            Problem::Error(_) | Problem::NotAppended(FollowRefused::LaterEpoch { .. }) => {}
            Problem::Restarts(_) => self.logs.happened.push(Moment::CompactedPast),
            Problem::NotAppended(refused) => drop(self.logs.failure.get_or_insert(halt(refused))),
        }
    }
}

impl Node {
    fn fetch_settings(&self) -> FetchSettings {
        FetchSettings {
            max_wait_ms: 500,
            min_bytes: 1,
            partition_max_bytes: self.config.fetch_bytes,
            response_max_bytes: i32::MAX,
            backoff_ms: 300,
        }
    }

    /// Has a partition fetched from this leader and no other.
    pub(super) fn follow(&mut self, key: PartitionKey, leader: Option<BrokerId>, now_ms: i64) {
        if let Some(leader) = leader {
            self.fetchers.entry(leader).or_default().keys.insert(key);
        }
        let position = self.logs.get(key).and_then(|it| it.replica.follower_position());
        for (id, fetcher) in self.fetchers.iter_mut().filter(|(_, it)| it.keys.contains(&key)) {
            fetcher.changed.insert(key);
            if Some(*id) != leader {
                fetcher.keys.remove(&key);
            }
            match fetcher.state {
                State::Sleeping(_) => fetcher.state = State::Ready,
                State::Fetching { may_wait: true }
                    if Some(*id) == leader && fetcher.rounds.is_outdated_by(key, position) =>
                {
                    fetcher.state = State::Outdated(now_ms + OUTDATED_GRACE_MS);
                    self.orders
                        .push(Order::wake_after(Alarm::Fetch(*id), OUTDATED_GRACE_MS));
                }
                _ => {}
            }
        }
    }

    pub(super) fn fetch_alarm(&mut self, leader: BrokerId, now_ms: i64) {
        let Some(fetcher) = self.fetchers.get_mut(&leader) else {
            return;
        };
        match fetcher.state {
            State::Sleeping(until_ms) if until_ms <= now_ms => fetcher.state = State::Ready,
            State::Outdated(at_ms) if at_ms <= now_ms => {
                fetcher.rounds.abandoned();
                fetcher.state = State::Ready;
                self.orders.extend([
                    Order::Abandon(Flight::Fetch(leader)),
                    Order::Happened(Moment::FetchAbandoned),
                ]);
            }
            _ => {}
        }
    }

    /// Sends the reports and fetches that are due.
    pub(super) fn fetch(&mut self, now_ms: i64) {
        let (settings, follower) = (
            self.fetch_settings(),
            Follower {
                id: self.id,
                epoch: self.epoch,
            },
        );
        let synced = std::mem::take(&mut self.logs.synced);
        let mut logs = Followed::new(&mut self.logs, now_ms);
        for (&leader, fetcher) in &mut self.fetchers {
            fetcher
                .synced
                .extend(synced.iter().filter(|key| fetcher.keys.contains(key)));
            let counts = || {
                let registered = self
                    .image
                    .cluster
                    .broker(leader)
                    .filter(|_| self.make == Make::Own);
                registered.map_or(Counts::FetchOffset, Counts::of)
            };
            if !fetcher.is_reporting && !fetcher.synced.is_empty() {
                let synced = std::mem::take(&mut fetcher.synced);
                if let Some((report, request)) =
                    fetcher.rounds.begin_report(follower, counts(), synced, &logs)
                {
                    fetcher.is_reporting = true;
                    self.orders.push(Order::Ask(
                        leader,
                        Flight::Report(leader, report),
                        Question::Fetch(request),
                    ));
                }
            }
            let State::Ready = fetcher.state else { continue };
            for key in std::mem::take(&mut fetcher.changed) {
                match fetcher.keys.contains(&key) {
                    true => fetcher.rounds.session.add(key),
                    false => fetcher.rounds.session.remove(&key),
                }
            }
            if fetcher.rounds.session.has_work(now_ms) {
                let mut request = fetcher
                    .rounds
                    .begin(follower, counts(), &settings, &mut logs, now_ms);
                request.max_wait_ms = request.max_wait_ms.min(fetcher.rounds.max_wait_ms(now_ms));
                fetcher.state = State::Fetching {
                    may_wait: request.max_wait_ms > 0,
                };
                self.orders.push(Order::Ask(
                    leader,
                    Flight::Fetch(leader),
                    Question::Fetch(request),
                ));
            } else {
                let due_ms = fetcher.rounds.session.next_due_ms();
                fetcher.state = State::Sleeping(due_ms.unwrap_or(i64::MAX));
                self.orders
                    .extend(due_ms.map(|due_ms| Order::wake_after(Alarm::Fetch(leader), due_ms - now_ms)));
            }
        }
    }

    pub(super) fn reported(&mut self, leader: BrokerId, report: &Report, answer: Option<Answer>) {
        let Some(fetcher) = self.fetchers.get_mut(&leader) else {
            return;
        };
        fetcher.is_reporting = false;
        match &answer {
            Some(Answer::Fetched(response)) => fetcher.rounds.end_report(report, Some(response)),
            _ => fetcher.rounds.end_report(report, None),
        }
    }

    /// The response to a fetch, or to the request for a leader's offsets.
    pub(super) fn fetched(&mut self, leader: BrokerId, answer: Option<Answer>, now_ms: i64) {
        let settings = self.fetch_settings();
        let Some(fetcher) = self.fetchers.get_mut(&leader) else {
            return;
        };
        let (rounds, mut logs) = (&mut fetcher.rounds, Followed::new(&mut self.logs, now_ms));
        let out_of_range = match (std::mem::take(&mut fetcher.state), answer) {
            (State::OutOfRange(mut keys), answer) => {
                let bounds = match answer {
                    Some(Answer::Bounds(start, end)) => Some((start, end)),
                    _ => None,
                };
                keys.pop()
                    .inspect(|key| rounds.resolve_out_of_range(*key, bounds, &settings, &mut logs, now_ms));
                keys
            }
            (_, Some(Answer::Fetched(response))) => rounds
                .apply_response(response, &settings, &mut logs, now_ms)
                .unwrap_or_default(),
            _ => {
                let (_, backoff_ms) = rounds.failed(&settings);
                fetcher.state = State::Sleeping(now_ms + backoff_ms);
                return self.wake_after(Alarm::Fetch(leader), backoff_ms);
            }
        };
        if let Some((key, sent)) = out_of_range
            .last()
            .and_then(|key| Some((*key, rounds.session.said(key)?)))
        {
            let question = Question::Bounds(key, sent.following.leader_epoch);
            self.orders
                .push(Order::Ask(leader, Flight::Fetch(leader), question));
            fetcher.state = State::OutOfRange(out_of_range);
        }
    }
}
