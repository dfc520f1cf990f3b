//! The tasks of one thread, from their assignment to their end.
//!
//! A task is claimed from the instance, then the cluster is asked where it stands, then its stores are restored, and then
//! it runs; a standby stays at the third step. None of this holds up the tasks that run.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

use client::{Client, Consumer, ConsumerRecord, ErrorCode, OffsetReset, Offsets, TopicPartition};
use tokio::task::{JoinError, JoinSet};

use super::group::Holdings;
use super::local::{Role, Stores};
use super::marks::time_of_metadata;
use super::restorer::{Changelog, Restorer};
use super::running::Running;
use super::{Shared, topics, worker};
use crate::assignment::{Share, partitions};
use crate::error::{Result, StreamsError};
use crate::processor::{Output, Reaction, TaskId, TaskSettings};
use crate::task::Task;

/// A task that does not run.
struct Waiting {
    /// `None` until no other thread has them.
    stores: Option<Stores>,
    step: Step,
}

enum Step {
    New,
    /// The number of the question: the answer to an earlier one may be out of date.
    Asked(u64),
    Following(Arc<Answer>),
}

/// Where some tasks stand in the cluster.
pub(super) struct Answer {
    question: u64,
    found: topics::Found,
    committed: Offsets,
    changelogs: BTreeMap<TopicPartition, Range<i64>>,
    delete_retentions: BTreeMap<String, i64>,
    /// The wall clock before the question was asked.
    asked_at: i64,
}

pub(super) struct Tasks {
    shared: Arc<Shared>,
    client: Client,
    pub(super) share: Share,
    waiting: BTreeMap<TaskId, Waiting>,
    pub(super) running: BTreeMap<TaskId, Running>,
    /// The task and the input of each partition that is read.
    readers: HashMap<TopicPartition, (TaskId, usize)>,
    pub(super) consumer: Consumer,
    pub(super) restorer: Restorer<TaskId>,
    pub(super) answers: JoinSet<Result<Answer>>,
    questions: u64,
    /// The topics of what the producer had not taken at a rollback: the next question is also whether they exist.
    unwritten: BTreeSet<Arc<str>>,
}

impl Tasks {
    pub(super) fn new(shared: &Arc<Shared>, client: &Client) -> Result<Tasks> {
        Ok(Tasks {
            shared: shared.clone(),
            client: client.clone(),
            share: Share::default(),
            waiting: BTreeMap::new(),
            running: BTreeMap::new(),
            readers: HashMap::new(),
            consumer: Consumer::new(client.clone(), shared.config.reading())?,
            restorer: Restorer::new(client.clone(), &shared.config)?,
            answers: JoinSet::new(),
            questions: 0,
            unwritten: BTreeSet::new(),
        })
    }

    /// Takes an assignment. What tasks that stop have not committed is lost.
    pub(super) fn assign(&mut self, share: Share) -> Result<Share> {
        let before = std::mem::replace(&mut self.share, share);
        let held: Vec<TaskId> = self.waiting.keys().chain(self.running.keys()).copied().collect();
        for id in held {
            let is_active = self.share.active.contains(&id);
            if !is_active && !self.share.follows(&id) {
                self.begin_again(id)?;
                if self.waiting.remove(&id).is_some_and(|it| it.stores.is_some()) {
                    self.shared.local()?.set_role(id, None);
                }
            } else if is_active != before.active.contains(&id) {
                self.begin_again(id)?;
            }
        }
        let Share {
            active,
            standby,
            warmup,
        } = &self.share;
        for id in active
            .iter()
            .chain(standby)
            .chain(warmup)
            .filter(|id| !self.running.contains_key(id))
        {
            self.waiting.entry(*id).or_insert(Waiting {
                stores: None,
                step: Step::New,
            });
        }
        Ok(before)
    }

    /// Forgets all that is not committed; the tasks are made anew from what the cluster has.
    pub(super) fn roll_back(&mut self) -> Result {
        let outputs = self.running.values().map(|it| &it.task.environment.output);
        self.unwritten.extend(outputs.flat_map(Output::topics).cloned());
        self.share
            .active
            .clone()
            .into_iter()
            .try_for_each(|id| self.begin_again(id))
    }

    /// Takes a task back to its first step. It keeps its stores, as they were committed.
    pub(super) fn begin_again(&mut self, id: TaskId) -> Result {
        let stores = match self.running.remove(&id) {
            Some(running) => {
                self.readers.retain(|_, (reader, _)| *reader != id);
                self.consumer
                    .assign(&Vec::from_iter(self.readers.keys().cloned()));
                Some(
                    running
                        .task
                        .stores()
                        .map(|(id, store)| (id, store.clone()))
                        .collect(),
                )
            }
            None => self.waiting.remove(&id).and_then(|it| it.stores),
        };
        self.restorer.forget(id);
        if let Some(stores) = &stores {
            stores.values().for_each(|store| store.write().abort());
            self.shared.local()?.set_role(id, Some(role(&self.share, id)));
        }
        self.waiting.insert(
            id,
            Waiting {
                stores,
                step: Step::New,
            },
        );
        Ok(())
    }

    /// Takes each task that does not run as far as it can go without waiting.
    pub(super) fn advance(&mut self, wall_clock: i64) -> Result {
        while let Some(answer) = self.answers.try_join_next() {
            self.take_answer(answer)?;
        }
        let (mut new, mut restored) = (Vec::new(), Vec::new());
        for (&id, waiting) in &mut self.waiting {
            let role = role(&self.share, id);
            if waiting.stores.is_none() {
                waiting.stores = self.shared.local()?.claim(id, role)?;
            }
            match &waiting.step {
                Step::New if waiting.stores.is_some() => {
                    waiting.step = Step::Asked(self.questions);
                    new.push((id, role));
                }
                Step::Following(answer) if role == Role::Restoring && self.restorer.has_restored(id) => {
                    restored.push((id, answer.clone()));
                }
                _ => {}
            }
        }
        if !new.is_empty() {
            let (shared, client, question) = (self.shared.clone(), self.client.clone(), self.questions);
            self.questions += 1;
            let written = self.written_by(&new);
            self.answers.spawn(async move {
                topics::patiently(&client, || ask(&shared, &client, question, &new, &written)).await
            });
        }
        restored
            .into_iter()
            .try_for_each(|(id, answer)| self.start(id, &answer, wall_clock))
    }

    /// The topics that tasks are going to write to, and that others make.
    fn written_by(&mut self, tasks: &[(TaskId, Role)]) -> Vec<Arc<str>> {
        let Shared { plan, config, .. } = &*self.shared;
        let mut names = std::mem::take(&mut self.unwritten);
        for (id, _) in tasks.iter().filter(|(_, role)| *role == Role::Restoring) {
            names.extend(plan.subtopologies[id.subtopology].sinks.iter().cloned());
        }
        for reaction in [&config.on_undecodable, &config.on_failure] {
            if let Reaction::DeadLetter(topic) = reaction {
                names.insert(topic.as_str().into());
            }
        }
        let internal = topics::internal(plan, config);
        names
            .into_iter()
            .filter(|name| !internal.contains_key(name))
            .collect()
    }

    pub(super) fn take_answer(&mut self, answer: Result<Result<Answer>, JoinError>) -> Result {
        let answer = Arc::new(answer.map_err(|error| StreamsError::Thread(error.to_string()))??);
        self.shared.counts.lock().extend(answer.found.counts.clone());
        for (&id, waiting) in &mut self.waiting {
            if let Waiting {
                stores: Some(stores),
                step: Step::Asked(question),
            } = waiting
                && *question == answer.question
            {
                for store in partitions::logged(&self.shared.plan, id.subtopology).map(|it| &stores[&it]) {
                    let partition = TopicPartition::new(store.topic().clone(), id.partition);
                    let extent = answer.changelogs[&partition].clone();
                    let changelog = Changelog {
                        id: answer.found.ids[store.topic()],
                        extents: vec![(partition, extent)],
                        seen_at: answer.asked_at,
                        delete_retention_ms: answer.delete_retentions.get(&**store.topic()).copied(),
                    };
                    self.restorer.follow(id, store, &changelog)?;
                }
                waiting.step = Step::Following(answer.clone());
            }
        }
        Ok(())
    }

    fn start(&mut self, id: TaskId, answer: &Answer, wall_clock: i64) -> Result {
        let Shared { plan, config, .. } = &*self.shared;
        self.restorer.forget(id);
        let mut stores = self
            .waiting
            .remove(&id)
            .and_then(|it| it.stores)
            .unwrap_or_default();
        stores.extend(self.shared.local()?.globals.clone());
        let settings = TaskSettings {
            resources: config.resources.clone(),
            is_caching: config.cache_max_bytes > 0,
            on_undecodable: config.on_undecodable.clone(),
            on_failure: config.on_failure.clone(),
            partitions: answer.found.counts.clone(),
        };
        let mut task = Task::new(plan, id, stores, Arc::new(settings), wall_clock)?;
        let read: Vec<TopicPartition> = task.inputs.iter().map(|input| input.partition.clone()).collect();
        self.readers.extend(
            read.iter()
                .enumerate()
                .map(|(place, it)| (it.clone(), (id, place))),
        );
        self.consumer
            .assign(&Vec::from_iter(self.readers.keys().cloned()));
        for (place, partition) in read.iter().enumerate() {
            if let Some(committed) = answer.committed.get(partition) {
                self.consumer
                    .seek_with_epoch(partition, committed.offset, committed.leader_epoch)?;
                task.resume_at(place, time_of_metadata(&committed.metadata).unwrap_or(-1));
            } else if plan.repartition_topics.contains_key(&partition.topic) {
                self.consumer.seek_to(partition, OffsetReset::Earliest)?;
            }
        }
        // Offsets that somebody has set have no time, and may lie before what the stores know.
        let is_ours = |it| {
            answer
                .committed
                .get(it)
                .and_then(|it| time_of_metadata(&it.metadata))
                .is_some()
        };
        if config.is_exactly_once() && read.iter().all(is_ours) {
            task.environment.resumed_at = i64::MAX;
        }
        let mut running = Running::new(task, &answer.committed);
        let with_id = |it: &TopicPartition| Some((it.clone(), *answer.found.ids.get(&it.topic)?));
        running.topic_ids = read.iter().filter_map(with_id).collect();
        self.running.insert(id, running);
        self.shared.local()?.set_role(id, Some(Role::Active));
        tracing::info!(task = %id, "task is running");
        Ok(())
    }

    /// Puts records into their queues, a run of one partition at a time.
    pub(super) fn enqueue(&mut self, records: Vec<ConsumerRecord>) {
        let mut records = records.into_iter();
        while let Some(first) = records.as_slice().first() {
            let length = records
                .as_slice()
                .iter()
                .take_while(|it| it.partition == first.partition)
                .count();
            let reader = self.readers.get(&first.partition);
            let room = Running::room_for(&records.as_slice()[..length]);
            let run = records.by_ref().take(length);
            match reader.and_then(|(id, place)| Some((self.running.get_mut(id)?, *place))) {
                Some((running, place)) => running.enqueue(place, run, room),
                None => run.for_each(drop),
            }
        }
    }

    pub(super) fn all_run(&self) -> bool {
        self.running.len() == self.share.active.len() && self.running.values().all(Running::is_placed)
    }

    pub(super) fn holdings(&self) -> Holdings {
        let followed = self
            .waiting
            .iter()
            .filter(|(_, it)| matches!(it.step, Step::Following(_)));
        let lags = followed.map(|(id, _)| (*id, self.restorer.lag(*id)));
        Holdings {
            share: self.share.clone(),
            lags: lags.chain(self.running.keys().map(|id| (*id, 0))).collect(),
        }
    }
}

/// That of a task that does not run.
fn role(share: &Share, id: TaskId) -> Role {
    if share.active.contains(&id) {
        Role::Restoring
    } else {
        Role::Standby
    }
}

async fn ask(
    shared: &Shared,
    client: &Client,
    question: u64,
    tasks: &[(TaskId, Role)],
    written: &[Arc<str>],
) -> Result<Answer> {
    let (plan, asked_at) = (&shared.plan, worker::wall_clock());
    topics::require_written(client, &shared.config, written).await?;
    let found = topics::look_up(client, &topics::names(plan)).await?;
    let (mut inputs, mut changelogs) = (Vec::new(), Vec::new());
    for (id, role) in tasks {
        let part = &plan.subtopologies[id.subtopology];
        let logged = partitions::logged(plan, id.subtopology).map(|store| plan.topic_of(store));
        let logged: Vec<TopicPartition> = logged.map(|it| TopicPartition::new(it, id.partition)).collect();
        let has = |topic: &Arc<str>| found.counts.get(topic).is_some_and(|count| id.partition < *count);
        // The broker that was asked may be behind the one that has assigned.
        let written = part.sinks.iter().filter(|_| *role == Role::Restoring);
        if !part
            .sources
            .keys()
            .chain(written)
            .all(|topic| found.counts.contains_key(topic))
            || !part.sources.keys().any(has)
            || !logged.iter().all(|it| has(&it.topic))
        {
            let what = format!("describing the topics of task {id}");
            return Err(topics::refusal(what, ErrorCode::UnknownTopicOrPartition.into()));
        }
        if *role == Role::Restoring {
            let read = part.sources.keys().filter(|topic| has(topic));
            inputs.extend(read.map(|topic| TopicPartition::new(topic.clone(), id.partition)));
        }
        changelogs.extend(logged);
    }
    let logged: BTreeSet<Arc<str>> = changelogs.iter().map(|it| it.topic.clone()).collect();
    let delete_retentions = topics::delete_retentions(client, &Vec::from_iter(logged)).await?;
    // In this order: when the offsets are stable, what their transaction has written lies below the high watermarks.
    let committed = client
        .stable_offsets(&shared.config.application_id, &inputs)
        .await?;
    Ok(Answer {
        question,
        found,
        committed,
        changelogs: topics::extents(client, &changelogs).await?,
        delete_retentions,
        asked_at,
    })
}
