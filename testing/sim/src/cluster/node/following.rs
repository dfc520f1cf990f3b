//! What is followed here: for each leader one round of fetches after the other, and beside them the word that more is
//! durable; what `server/replicas/src/followers` does.

use std::collections::BTreeSet;

use model::{BrokerId, ErrorCode, TopicPartition, Uuid};
use replication::{
    Fetch, Fetcher, FollowRefused, FollowerFetch, FollowerPosition, Isolation, Source, ToldEnd,
};
use storage::{FirstBatch, JournalKey};

use super::super::messages::{FetchedPartition, Refused};
use super::{Alarm, Answer, Flight, Make, Moment, Node, Order, Question};
use crate::halt::{Halt, halt};
use crate::logs::{Cut, Logs};
use crate::plant::Plant;

/// `replica.fetch.wait.max.ms`.
const FETCH_WAIT_MS: i64 = 500;
/// `replica.fetch.backoff.ms`.
const BACKOFF_MS: i64 = 300;

/// What is followed of one leader.
#[derive(Default)]
pub(super) struct Followed {
    fetcher: Fetcher<JournalKey>,
    keys: BTreeSet<JournalKey>,
    /// A round is under way.
    is_asking: bool,
    /// An alarm will go on.
    pub(super) is_waiting: bool,
    /// A word about what is durable is under way.
    is_reporting: bool,
    /// More is durable of these, and the leader has not heard.
    durable: BTreeSet<JournalKey>,
    failures: u32,
}

/// What is to be done about a partition after its part of an answer.
enum Next {
    /// Its log is another one.
    Changed,
    Same,
    PutOff,
}

impl Node {
    /// Has a partition fetched from its leader, and from nobody else.
    pub(super) fn assign(&mut self, key: JournalKey, leader: Option<BrokerId>) {
        for (id, followed) in &mut self.followed {
            if Some(*id) != leader && followed.keys.remove(&key) {
                followed.fetcher.remove(&key);
            }
        }
        if let Some(leader) = leader {
            let followed = self.followed.entry(leader).or_default();
            followed.fetcher.add(key.clone());
            followed.keys.insert(key);
        }
    }

    pub(super) fn follow_no_more(&mut self, topic: Uuid) {
        for followed in self.followed.values_mut() {
            for key in followed.keys.extract_if(.., |key| key.topic_id == topic) {
                followed.fetcher.remove(&key);
            }
        }
    }

    /// Begins the rounds that can begin.
    pub(super) fn fetch_on(&mut self, now_ms: i64) -> Result<(), Halt> {
        let is_free = |it: &Followed| !(it.is_asking || it.is_waiting || it.keys.is_empty());
        let has_news = |it: &Followed| !(it.is_reporting || it.durable.is_empty());
        let due = self.followed.iter().filter(|(_, it)| is_free(it) || has_news(it));
        for leader in due.map(|(leader, _)| *leader).collect::<Vec<_>>() {
            self.report(leader);
            let Some(followed) = self.followed.get_mut(&leader) else {
                continue;
            };
            if followed.is_asking || followed.is_waiting {
                continue;
            }
            if !followed.fetcher.has_work(now_ms) {
                if let Some(due_ms) = followed.fetcher.next_due_ms() {
                    followed.is_waiting = true;
                    self.wake_after(Alarm::Fetch(leader), due_ms.saturating_sub(now_ms).max(1));
                }
                continue;
            }
            followed.is_asking = true;
            self.begin_round(leader)?;
        }
        Ok(())
    }

    /// Whether a leader knows how much of a log is durable when it is told. Apache Kafka's takes the offset asked from for what
    /// is kept here.
    fn knows_durable_end(&self, leader: BrokerId) -> bool {
        let registered = self.image.cluster.broker(leader);
        registered.is_some_and(|leader| leader.tells_durable_end()) && self.make == Make::Own
    }

    fn begin_round(&mut self, leader: BrokerId) -> Result<(), Halt> {
        let knows_durable_end = self.knows_durable_end(leader);
        let Some(followed) = self.followed.get_mut(&leader) else {
            return Ok(());
        };
        let logs = &mut self.logs;
        if !knows_durable_end && !logs.counts_cache && self.config.planted != Some(Plant::AskFromLogEnd) {
            let keys = followed.keys.iter().map(|key| key.topic_partition.clone());
            logs.sync_now(&keys.collect::<Vec<_>>())?;
        }
        let round = followed.fetcher.begin_round(|key| {
            let hosted = logs.partitions.get(&key.topic_partition)?;
            hosted.replica.follower_position()
        });
        let partitions = round.named.into_iter().map(|(key, position)| {
            let counted = Some(position.counted_end).filter(|_| knows_durable_end);
            let asked = self.fetch_of(&position, ToldEnd::Log(counted));
            (key, asked)
        });
        let question = Question::Fetch {
            partitions: partitions.collect(),
            max_wait_ms: FETCH_WAIT_MS,
        };
        self.orders
            .push(Order::Ask(leader, Flight::Fetch(leader), question));
        Ok(())
    }

    fn fetch_of(&self, position: &FollowerPosition, end: ToldEnd) -> FollowerFetch {
        let (offset, last_fetched_epoch, max_bytes) = match end {
            ToldEnd::Log(_) => (
                position.log_end_offset,
                position.last_epoch,
                self.config.fetch_bytes,
            ),
            ToldEnd::Durable => (position.counted_end, position.last_counted_epoch, 0),
        };
        FollowerFetch {
            follower: self.id,
            broker_epoch: self.epoch,
            end,
            log_start_offset: position.log_start_offset,
            fetch: Fetch {
                offset,
                max_bytes,
                first_batch: match end {
                    ToldEnd::Log(_) => FirstBatch::Whole,
                    ToldEnd::Durable => FirstBatch::Limited,
                },
                isolation: Isolation::LogEnd,
                source: Source::Leader,
                current_leader_epoch: Some(position.following.leader_epoch),
                last_fetched_epoch,
            },
        }
    }

    /// More of some partitions is durable: their leaders wait for that.
    pub(super) fn became_durable(&mut self, partitions: &[TopicPartition]) {
        for followed in self.followed.values_mut() {
            let keys = followed.keys.iter();
            let durable = keys
                .filter(|key| partitions.contains(&key.topic_partition))
                .cloned();
            followed.durable.extend(durable);
        }
    }

    /// Tells a leader of finished syncs, one request at a time.
    fn report(&mut self, leader: BrokerId) {
        if !self.knows_durable_end(leader) {
            return;
        }
        let Some(followed) = self.followed.get_mut(&leader).filter(|it| !it.is_reporting) else {
            return;
        };
        let durable = std::mem::take(&mut followed.durable);
        let logs = &self.logs;
        let news = durable.into_iter().filter_map(|key| {
            let position = logs
                .partitions
                .get(&key.topic_partition)?
                .replica
                .follower_position()?;
            let said = followed
                .fetcher
                .said(&key)
                .filter(|said| said.following == position.following)?;
            (position.counted_end > said.counted_end).then_some((key, position))
        });
        let news: Vec<_> = news.collect();
        if news.is_empty() {
            return;
        }
        followed.is_reporting = true;
        let partitions = news.iter().map(|(key, position)| {
            let asked = self.fetch_of(position, ToldEnd::Durable);
            (key.clone(), asked)
        });
        let question = Question::Fetch {
            partitions: partitions.collect(),
            max_wait_ms: 0,
        };
        self.orders
            .push(Order::Ask(leader, Flight::Report(leader, news), question));
    }

    pub(super) fn reported(
        &mut self,
        leader: BrokerId,
        told: &[(JournalKey, FollowerPosition)],
        answer: Option<Answer>,
    ) {
        let found = match answer {
            Some(Answer::Fetched(found)) => found,
            _ => Vec::new(),
        };
        let is_counted = |found: &FetchedPartition| found.diverging.is_none();
        let counted: BTreeSet<JournalKey> = found
            .into_iter()
            .filter(|(_, found)| found.as_ref().is_ok_and(is_counted))
            .map(|(key, _)| key)
            .collect();
        let Some(followed) = self.followed.get_mut(&leader) else {
            return;
        };
        followed.is_reporting = false;
        for (key, position) in told {
            match counted.contains(key) {
                true => followed.fetcher.said_durable(key, position),
                // The next fetch says it.
                false => followed.fetcher.changed(key),
            }
        }
    }

    pub(super) fn take_fetched(
        &mut self,
        leader: BrokerId,
        answer: Option<Answer>,
        now_ms: i64,
    ) -> Result<(), Halt> {
        let Some(followed) = self.followed.get_mut(&leader) else {
            return Ok(());
        };
        followed.is_asking = false;
        let Some(Answer::Fetched(found)) = answer else {
            followed.fetcher.lost_session();
            followed.is_waiting = true;
            let wait_ms = 20i64
                .saturating_mul(1 << followed.failures.min(10))
                .min(BACKOFF_MS);
            followed.failures += 1;
            self.wake_after(Alarm::Fetch(leader), wait_ms);
            return Ok(());
        };
        followed.failures = 0;
        followed.fetcher.answered(0);
        for (key, found) in found {
            let said = self
                .followed
                .get(&leader)
                .and_then(|it| it.fetcher.said(&key))
                .copied();
            // It may be fetched no longer, or have been put off meanwhile.
            let Some(said) = said else { continue };
            let next = self.judge(&key.topic_partition, &said, found, now_ms)?;
            let Some(followed) = self.followed.get_mut(&leader) else {
                continue;
            };
            match next {
                Next::Changed => {
                    followed.fetcher.succeeded(&key);
                    followed.fetcher.changed(&key);
                }
                Next::Same => followed.fetcher.succeeded(&key),
                Next::PutOff => followed.fetcher.put_off(&key, now_ms, BACKOFF_MS),
            }
        }
        Ok(())
    }

    /// Brings one part of an answer to its log. `said` is what was asked.
    fn judge(
        &mut self,
        tp: &TopicPartition,
        said: &FollowerPosition,
        found: Result<FetchedPartition, Refused>,
        now_ms: i64,
    ) -> Result<Next, Halt> {
        let Logs {
            partitions, woken, ..
        } = &mut self.logs;
        let Some(hosted) = partitions.get_mut(tp) else {
            return Ok(Next::Same);
        };
        let replica = &mut hosted.replica;
        match found {
            Ok(found) => {
                if let Some(leaders) = found.diverging {
                    let cut = match self.config.planted {
                        Some(Plant::CompareOnce) => leaders.end_offset.min(replica.log().log_end_offset()),
                        _ => replica.diverges_at(leaders),
                    };
                    let cut = Cut::At(cut);
                    return self.cut(tp, cut, now_ms);
                }
                let asked = (said.following, said.log_end_offset);
                let appended = replica.append_fetched(asked, &found.records, found.marks, now_ms, woken);
                match appended {
                    Err(FollowRefused::InsideOfBatch(base)) if base != said.log_end_offset => {
                        self.cut(tp, Cut::RestartAt(base), now_ms)?;
                        let from_there = FollowerPosition {
                            log_end_offset: base,
                            ..*said
                        };
                        self.judge(tp, &from_there, Ok(found), now_ms)
                    }
                    Ok(_) if found.records.is_empty() => Ok(Next::Same),
                    Ok(_) | Err(FollowRefused::Overtaken) => Ok(Next::Changed),
                    Err(FollowRefused::EmptyEpoch { .. }) => {
                        self.cut(tp, Cut::At(said.log_end_offset), now_ms)
                    }
                    Err(FollowRefused::Uncompared(start) | FollowRefused::CompactedPast(start)) => {
                        self.cut(tp, Cut::RestartAt(start), now_ms)
                    }
                    Err(refused) => Err(halt(refused)),
                }
            }
            // Rule 70: the log ends behind the leader's, or before its start.
            Err(Refused {
                code: ErrorCode::OffsetOutOfRange,
                start,
                end,
            }) => match replica.log().log_end_offset() {
                own if end < own => self.cut(tp, Cut::At(end), now_ms),
                own if start > own => self.cut(tp, Cut::RestartAt(start), now_ms),
                _ => Ok(Next::PutOff),
            },
            Err(_) => Ok(Next::PutOff),
        }
    }

    fn cut(&mut self, tp: &TopicPartition, cut: Cut, now_ms: i64) -> Result<Next, Halt> {
        let is_led = |node: &Node| {
            node.logs
                .partitions
                .get(tp)
                .is_some_and(|it| it.replica.is_leader())
        };
        if is_led(self) {
            return Ok(Next::PutOff);
        }
        let cuts = self.logs.cuts;
        let lost = self.logs.cut(tp, cut, now_ms)?;
        if self.logs.cuts > cuts {
            self.orders.push(Order::Happened(Moment::Cut));
        }
        match lost.filter(|_| !self.logs.may_lose) {
            Some(loss) => Err(Halt(format!(
                "{tp}: committed up to {}, and cut at {}",
                loss.committed, loss.end
            ))),
            None => Ok(Next::Changed),
        }
    }
}
