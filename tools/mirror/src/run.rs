//! A run: one loop that owns the copies of all partitions, gathers what they ask by broker, and hands out the answers.
//!
//! Nothing in the loop waits for a cluster: all that does is one of many futures, so a dead broker holds up only what it leads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::{ClientError, ConfigChange, ConfigResource, CreateMode, Metadata};
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use model::acl::Rule;
use model::{TopicPartition, Uuid};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use crate::chores::{Chores, Done};
use crate::partition::{Leader, PAUSE, PartitionCopy};
use crate::progress::{Notice, NoticeKind, Progress};
use crate::requests::{Answers, Asked, Job, REQUEST_BYTES, ask};
use crate::settings::MESSAGE_BYTES;
use crate::topics::{Purpose, Survey};
use crate::{Mirror, MirrorError, Until};

/// Nothing is fetched while so much waits for the target.
const WAITING_MAX: usize = 64 << 20;
/// How long a run that has an end goes on without getting any further.
const PATIENCE: Duration = Duration::from_secs(300);
const TELL_EVERY: Duration = Duration::from_secs(1);

enum Event {
    Answered(Request, Result<Answers, ClientError>),
    Surveyed(Result<Survey, MirrorError>),
    /// With whether all partitions had reached their goals before the chores began.
    ChoresDone(Done, bool),
    LeadersKnown(usize),
    Raised(Arc<str>, usize, Result<(), ClientError>),
}

/// A partition that has something to ask: its last turn, and the offset to read from.
type Ready = (u64, TopicPartition, i64);

struct Request {
    job: Job,
    broker: i32,
    number: u64,
    asked: Vec<Asked>,
}

pub(crate) struct Run<'a> {
    mirror: &'a Mirror,
    until: Until,
    purpose: Purpose,
    copies: BTreeMap<TopicPartition, PartitionCopy>,
    under_way: FuturesUnordered<BoxFuture<'a, Event>>,
    busy: BTreeSet<(Job, i32)>,
    requests: u64,
    /// The topics whose leaders are in doubt, and whether some are being asked for: of the source, and of the target.
    doubted: [(BTreeSet<Arc<str>>, bool); 2],
    survey: Survey,
    /// The topics that were copied at any time of this run.
    known: BTreeSet<Arc<str>>,
    /// When these are due; `None` while they are under way.
    next_survey: Option<Instant>,
    next_chores: Option<Instant>,
    chores: Done,
    /// The rules that the source had at the last look.
    rules: Vec<Rule>,
    /// Why the last survey failed.
    trouble: Option<MirrorError>,
    raising: BTreeSet<Arc<str>>,
    raised: BTreeMap<Arc<str>, String>,
    /// The records and bytes of partitions that are copied no more.
    earlier: (u64, u64),
    was_caught_up: bool,
    is_over: bool,
}

impl<'a> Run<'a> {
    pub(crate) fn new(mirror: &'a Mirror, until: Until, purpose: Purpose) -> Run<'a> {
        Run {
            mirror,
            until,
            purpose,
            copies: BTreeMap::new(),
            under_way: FuturesUnordered::new(),
            busy: BTreeSet::new(),
            requests: 0,
            doubted: Default::default(),
            survey: Survey::default(),
            known: BTreeSet::new(),
            next_survey: Some(Instant::now()),
            next_chores: Some(Instant::now()),
            chores: Done::default(),
            rules: Vec::new(),
            trouble: None,
            raising: BTreeSet::new(),
            raised: BTreeMap::new(),
            earlier: (0, 0),
            was_caught_up: false,
            is_over: false,
        }
    }

    pub(crate) async fn finish(
        mut self,
        on_progress: &mut (dyn FnMut(&Progress) + Send),
    ) -> Result<Progress, MirrorError> {
        let mut ticks = interval(PAUSE);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut told, mut moved, mut reached) = (Instant::now(), Instant::now(), (0, 0));
        while !self.is_over {
            self.start_what_is_due(Instant::now());
            let event = tokio::select! {
                Some(event) = self.under_way.next() => Some(event),
                _ = ticks.tick() => None,
            };
            if let Some(event) = event {
                self.take(event, Instant::now())?;
            }
            if told.elapsed() < TELL_EVERY {
                continue;
            }
            told = Instant::now();
            let progress = self.progress();
            on_progress(&progress);
            // Only the partitions that are behind count: others may go on for ever.
            let behind = self.copies.values().filter(|copy| !copy.is_done());
            let now_reached = behind.fold((0, 0i64), |(count, sum), copy| {
                (count + 1, sum.wrapping_add(copy.ends.target.unwrap_or(0)))
            });
            if std::mem::replace(&mut reached, now_reached) != now_reached {
                moved = told;
            } else if self.until == Until::CaughtUp && moved.elapsed() > PATIENCE {
                return Err(self.given_up());
            }
        }
        let progress = self.progress();
        on_progress(&progress);
        Ok(progress)
    }

    fn given_up(&self) -> MirrorError {
        let behind = self.copies.iter().find(|(_, copy)| !copy.is_done());
        let of_partition = behind.map(|(partition, copy)| {
            let last = copy.notices(Instant::now()).pop();
            format!(
                "{partition}: {}",
                last.map_or("still lagging".to_owned(), |it| it.1)
            )
        });
        let of_others = || {
            let last = self.survey.waits_for.as_ref().or(self.chores.waits_for.as_ref());
            last.cloned()
                .unwrap_or_else(|| "a cluster is not responding".to_owned())
        };
        let why = self.trouble.as_ref().map(ToString::to_string).or(of_partition);
        MirrorError::Refused(format!(
            "no progress for {} minutes: {}; fix the cause and run the command again",
            PATIENCE.as_secs() / 60,
            why.unwrap_or_else(of_others)
        ))
    }

    fn progress(&self) -> Progress {
        let mut progress = Progress {
            topics: self.survey.pairs.len(),
            records: self.earlier.0,
            bytes: self.earlier.1,
            groups: self.chores.groups,
            acls: self.chores.acls,
            notices: [&self.survey.notices[..], &self.chores.notices].concat(),
            ..Progress::default()
        };
        let now = Instant::now();
        for (partition, copy) in &self.copies {
            progress.partitions.insert(partition.clone(), copy.ends);
            progress.records += copy.copied_records;
            progress.bytes += copy.copied_bytes;
            let notices = copy.notices(now).into_iter();
            progress
                .notices
                .extend(notices.map(|(kind, text)| Notice::new(kind, partition, text)));
        }
        let remark = |about: &str, text: String| Notice::new(NoticeKind::Remark, about, text);
        let raised = self
            .raised
            .iter()
            .map(|(topic, text)| remark(topic, text.clone()));
        let trouble = self
            .trouble
            .iter()
            .map(|error| remark("topics", error.to_string()));
        progress.notices.extend(raised.chain(trouble));
        progress
    }

    fn start_what_is_due(&mut self, now: Instant) {
        let mirror = self.mirror;
        if self.next_survey.take_if(|due| *due <= now).is_some() {
            let (purpose, known) = (self.purpose, self.known.clone());
            let survey = async move { Event::Surveyed(mirror.survey(purpose, &known).await) };
            self.under_way.push(Box::pin(survey));
        }
        let is_caught_up = self.until == Until::CaughtUp
            && self.survey.is_complete()
            && self.copies.values().all(PartitionCopy::is_done);
        let is_last = is_caught_up && !self.was_caught_up;
        if self.survey.is_made && self.next_chores.take_if(|due| *due <= now || is_last).is_some() {
            self.was_caught_up = is_caught_up;
            let chores = Chores::of(&self.copies, self.rules.clone());
            let done = async move { Event::ChoresDone(mirror.do_chores(chores).await, is_caught_up) };
            self.under_way.push(Box::pin(done));
        }
        for ((job, broker), partitions) in self.ready(now) {
            self.start_request(job, broker, partitions);
        }
        for (side, client) in [&mirror.source, &mirror.target].into_iter().enumerate() {
            let (topics, is_asking) = &mut self.doubted[side];
            if !topics.is_empty() && !std::mem::replace(is_asking, true) {
                let topics: Vec<_> = std::mem::take(topics).into_iter().collect();
                self.under_way.push(Box::pin(async move {
                    // Where it fails, the partitions fail again, and say why.
                    let _ = client.refresh_leaders(&topics).await;
                    sleep(PAUSE / 2).await;
                    Event::LeadersKnown(side)
                }));
            }
        }
    }

    /// The partitions that have something to ask of a broker that is free for it.
    fn ready(&mut self, now: Instant) -> BTreeMap<(Job, i32), Vec<Ready>> {
        let has_room = self
            .copies
            .values()
            .map(PartitionCopy::waiting_bytes)
            .sum::<usize>()
            < WAITING_MAX;
        let mut ready: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (partition, copy) in self.copies.iter_mut().filter(|(_, copy)| copy.not_before <= now) {
            let read = copy
                .next_read()
                .filter(|(job, _)| has_room || *job < Job::CatchUp);
            for (job, offset) in read
                .into_iter()
                .chain(copy.has_to_write().then_some((Job::Append, 0)))
            {
                let leader = if job.is_at_target() {
                    copy.target_leader
                } else {
                    copy.source_leader
                };
                let Some((broker, _)) = leader else {
                    copy.failed(job, "the partition has no leader", now);
                    self.doubted[usize::from(job.is_at_target())]
                        .0
                        .insert(partition.topic.clone());
                    break;
                };
                if !self.busy.contains(&(job, broker)) {
                    let turn = if job == Job::Append {
                        copy.write_turn
                    } else {
                        copy.read_turn
                    };
                    ready
                        .entry((job, broker))
                        .or_default()
                        .push((turn, partition.clone(), offset));
                }
            }
        }
        ready
    }

    fn start_request(&mut self, job: Job, broker: i32, mut partitions: Vec<Ready>) {
        if job != Job::Bounds {
            partitions.sort_by_key(|(turn, ..)| *turn);
        }
        self.requests += 1;
        let (number, mut asked, mut size) = (self.requests, Vec::new(), 0);
        for (_, partition, offset) in partitions {
            let Some(copy) = self.copies.get_mut(&partition).filter(|_| size < REQUEST_BYTES) else {
                break;
            };
            let (offset, records) = if job == Job::Append {
                (copy.writing, copy.write_turn) = (Some(number), number);
                copy.next_write()
            } else if copy.next_read() == Some((job, offset)) {
                copy.reading = Some(number);
                (offset, Bytes::new())
            } else {
                continue;
            };
            size += records.len();
            let (topic_id, leader) = match job.is_at_target() {
                true => (copy.pair.target_id, copy.target_leader),
                false => (copy.pair.source_id, copy.source_leader),
            };
            asked.push(Asked {
                partition,
                topic_id,
                leader_epoch: leader.map_or(-1, |(_, epoch)| epoch),
                offset,
                records,
            });
        }
        if job == Job::Append {
            // Each topic once.
            asked.sort_by(|a, b| a.partition.cmp(&b.partition));
        }
        self.busy.insert((job, broker));
        let client = if job.is_at_target() {
            &self.mirror.target
        } else {
            &self.mirror.source
        };
        self.under_way.push(Box::pin(async move {
            let answers = ask(client, broker, job, &asked).await;
            Event::Answered(
                Request {
                    job,
                    broker,
                    number,
                    asked,
                },
                answers,
            )
        }));
    }

    fn take(&mut self, event: Event, now: Instant) -> Result<(), MirrorError> {
        let every = self.mirror.selection.interval;
        match event {
            Event::Answered(request, answers) => self.hand_out(&request, answers, now),
            Event::Surveyed(Ok(survey)) => {
                let pause = if survey.is_complete() {
                    every
                } else {
                    every.min(2 * PAUSE)
                };
                (self.next_survey, self.trouble) = (Some(now + pause), None);
                self.adopt(survey, now);
            }
            Event::Surveyed(Err(error)) => {
                let may_pass = match &error {
                    MirrorError::Source(cause) | MirrorError::Target(cause) => {
                        cause.is_retriable() || self.survey.is_made
                    }
                    MirrorError::Refused(_) => false,
                };
                if !may_pass {
                    return Err(error);
                }
                (self.next_survey, self.trouble) = (Some(now + 10 * PAUSE), Some(error));
            }
            Event::ChoresDone(mut done, was_caught_up) => {
                for (partition, start) in std::mem::take(&mut done.starts) {
                    self.copies
                        .entry(partition)
                        .and_modify(|copy| copy.target_start = start);
                }
                if let Some(rules) = done.rules.take() {
                    self.rules = rules;
                }
                self.is_over = was_caught_up && done.waits_for.is_none();
                self.next_chores = Some(
                    now + if was_caught_up {
                        every.min(5 * PAUSE)
                    } else {
                        every
                    },
                );
                if self.purpose == Purpose::Promote {
                    // What is not copied now never will be.
                    let missed = done.notices.iter_mut().filter(|it| it.kind == NoticeKind::Missed);
                    missed.for_each(|it| it.kind = NoticeKind::Stopped);
                }
                self.chores = done;
            }
            Event::LeadersKnown(side) => {
                self.doubted[side].1 = false;
                self.follow_leaders();
            }
            Event::Raised(topic, size, outcome) => {
                self.raising.remove(&topic);
                let text = match outcome {
                    Ok(()) => format!("raised {MESSAGE_BYTES} to {size} to fit a batch from the source"),
                    Err(error) => format!("cannot raise {MESSAGE_BYTES} to {size} on the target: {error}"),
                };
                self.raised.insert(topic, text);
            }
        }
        Ok(())
    }

    fn hand_out(&mut self, request: &Request, mut answers: Result<Answers, ClientError>, now: Instant) {
        let (job, mut has_moved, mut unmoved) = (request.job, false, Vec::new());
        self.busy.remove(&(job, request.broker));
        for Asked {
            partition, offset, ..
        } in &request.asked
        {
            let Some(copy) = self.copies.get_mut(partition) else {
                continue;
            };
            let awaited = if job == Job::Append {
                &mut copy.writing
            } else {
                &mut copy.reading
            };
            if awaited.take_if(|number| *number == request.number).is_none() {
                continue;
            }
            match answers.as_mut().map(|answers| answers.remove(partition)) {
                Ok(Some(Ok(answer))) => {
                    if !copy.answered(job, *offset, answer, now) {
                        unmoved.push(partition);
                    } else if job != Job::Append {
                        (copy.read_turn, has_moved) = (request.number, true);
                    }
                    continue;
                }
                Ok(None) if job != Job::Append => {
                    copy.not_before = now + PAUSE;
                    continue;
                }
                Ok(None) => copy.failed(job, "the response omits the partition", now),
                Ok(Some(Err(error))) => copy.refused(job, *offset, &error, now),
                Err(error) => copy.failed(job, &error.to_string(), now),
            }
            self.doubted[usize::from(job.is_at_target())]
                .0
                .insert(partition.topic.clone());
            if let Some(size) = copy.too_large.take() {
                self.raise(partition.topic.clone(), size);
            }
        }
        // A request that does not wait at the broker would be repeated at once.
        if !has_moved && job != Job::Follow {
            for partition in unmoved {
                self.copies
                    .entry(partition.clone())
                    .and_modify(|copy| copy.not_before = now + PAUSE);
            }
        }
    }

    /// Has the target take batches of a size: the source took them, under whatever limit it had then.
    fn raise(&mut self, topic: Arc<str>, size: usize) {
        let target = &self.mirror.target;
        if self.raising.insert(topic.clone()) {
            self.under_way.push(Box::pin(async move {
                let resource = ConfigResource::Topic(topic.to_string());
                let change = [(MESSAGE_BYTES.to_owned(), ConfigChange::Set(size.to_string()))];
                let outcome = target.alter_configs(&resource, &change, CreateMode::Create).await;
                Event::Raised(topic, size, outcome)
            }));
        }
    }

    /// Copies what a survey has found, and nothing else.
    fn adopt(&mut self, mut survey: Survey, now: Instant) {
        for name in &survey.undecided {
            if let Some(pair) = self.survey.pairs.get(name) {
                survey.pairs.entry(name.clone()).or_insert_with(|| pair.clone());
            }
        }
        let mut before = std::mem::take(&mut self.copies);
        for (name, pair) in &survey.pairs {
            self.known.insert(name.clone());
            for index in 0..pair.partitions {
                let partition = TopicPartition::new(name.clone(), index);
                let is_same = before
                    .get(&partition)
                    .is_some_and(|it| it.pair.target_id == pair.target_id);
                let kept = if is_same { before.remove(&partition) } else { None };
                let mut copy = kept.unwrap_or_else(|| PartitionCopy::new(pair.clone(), now));
                copy.pair = pair.clone();
                if self.until == Until::Stopped {
                    copy.try_again();
                }
                self.copies.insert(partition, copy);
            }
        }
        for copy in before.into_values() {
            self.earlier.0 += copy.copied_records;
            self.earlier.1 += copy.copied_bytes;
        }
        self.survey = survey;
        self.follow_leaders();
    }

    fn follow_leaders(&mut self) {
        let (source, target) = (self.mirror.source.metadata(), self.mirror.target.metadata());
        for (partition, copy) in &mut self.copies {
            copy.follow(
                leader_of(&source, partition, copy.pair.source_id),
                leader_of(&target, partition, copy.pair.target_id),
            );
        }
    }
}

/// Who leads a partition of the topic that has this id.
pub(crate) fn leader_of(metadata: &Metadata, partition: &TopicPartition, id: Uuid) -> Leader {
    let topic = metadata.topic(&partition.topic).filter(|topic| topic.id == id)?;
    let found = topic.partition(partition.partition)?;
    Some((found.leader?, found.leader_epoch))
}
