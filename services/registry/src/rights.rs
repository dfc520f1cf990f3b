//! What a user may do with a subject: what the cluster lets that user do with its topic, or with `_schemas`.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use client::{CreateMode, ErrorCode, NewTopic};
use model::acl::Operation;
use parking_lot::Mutex;
use tokio::time::Instant;
use web::{Refusal, User};

use crate::fault::Fault;
use crate::state::{Entry, State};
use crate::subject;
use crate::topic::{TOPIC, Topic};

/// How long the cluster's word is kept.
const LASTS: Duration = Duration::from_secs(3);
const KEPT_MAX: usize = 200_000;
const TOPICS_AT_ONCE: usize = 2000;

/// What the cluster has said of a topic.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Word {
    Operations(i32),
    /// It does not exist, and the user may know that.
    Missing,
}

impl Word {
    fn allows(self, operation: Operation) -> bool {
        matches!(self, Word::Operations(bits) if bits & operation.bit() != 0)
    }
}

/// What is known of the rights of those who asked lately.
#[derive(Default)]
pub(crate) struct Rights {
    /// By the address of the user's client, since a name need not be the cluster's principal.
    users: Mutex<HashMap<usize, Kept>>,
}

struct Kept {
    /// Keeps that address from being anybody else's.
    _user: User,
    since: Instant,
    words: HashMap<String, Word>,
}

fn address(user: &User) -> usize {
    std::ptr::from_ref(user.client()).addr()
}

impl Rights {
    async fn words(&self, user: &User, topics: BTreeSet<&str>) -> Result<HashMap<String, Word>, Fault> {
        let (mut words, mut unknown) = (HashMap::new(), Vec::new());
        {
            let users = self.users.lock();
            let kept = users.get(&address(user)).filter(|it| it.since.elapsed() < LASTS);
            for topic in topics {
                match kept.and_then(|it| it.words.get(topic)) {
                    Some(word) => drop(words.insert(topic.to_owned(), *word)),
                    None => unknown.push(topic.to_owned()),
                }
            }
        }
        for topics in unknown.chunks(TOPICS_AT_ONCE) {
            let since = Instant::now();
            let told = user
                .client()
                .topic_operations(topics)
                .await
                .map_err(Refusal::from)?;
            let mut users = self.users.lock();
            users.retain(|_, it| it.since.elapsed() < LASTS);
            let room = KEPT_MAX.saturating_sub(users.values().map(|it| it.words.len()).sum());
            let fresh = || Kept {
                _user: user.clone(),
                since,
                words: HashMap::new(),
            };
            let kept = users.entry(address(user)).or_insert_with(fresh);
            for (count, (topic, outcome)) in told.into_iter().enumerate() {
                let word = match outcome {
                    Ok(operations) => Word::Operations(operations.iter().fold(0, |bits, it| bits | it.bit())),
                    Err(error) if error.code == ErrorCode::UnknownTopicOrPartition => Word::Missing,
                    Err(_) => Word::Operations(0),
                };
                if count < room {
                    kept.words.insert(topic.clone(), word);
                }
                words.insert(topic, word);
            }
        }
        Ok(words)
    }

    /// That a topic is missing is asked anew: one is often made just before its subject.
    async fn word(&self, user: &User, topic: &str) -> Result<Word, Fault> {
        if let Some(kept) = self.users.lock().get_mut(&address(user))
            && kept.words.get(topic) == Some(&Word::Missing)
        {
            kept.words.remove(topic);
        }
        let words = self.words(user, BTreeSet::from([topic])).await?;
        Ok(words.get(topic).copied().unwrap_or(Word::Operations(0)))
    }
}

/// A user before a state.
pub(crate) struct Asker<'a> {
    pub(crate) user: &'a User,
    pub(crate) state: Arc<State>,
    pub(crate) rights: &'a Rights,
    pub(crate) topic: &'a Topic,
}

impl Asker<'_> {
    pub(crate) async fn sees_all(&self) -> Result<bool, Fault> {
        let word = self.rights.word(self.user, TOPIC).await?;
        Ok(word.allows(Operation::Read) || (word == Word::Missing && self.state.topic.is_none()))
    }

    /// Those of these subjects that are seen.
    pub(crate) async fn seen<'s>(&self, mut subjects: BTreeSet<&'s str>) -> Result<BTreeSet<&'s str>, Fault> {
        if !subjects.is_empty() && !self.sees_all().await? {
            let topics = subjects.iter().filter_map(|it| subject::topic(it)).collect();
            let words = self.rights.words(self.user, topics).await?;
            let word = |subject: &str| words.get(subject::topic(subject)?).copied();
            subjects.retain(|it| {
                word(it).is_some_and(|it| it == Word::Missing || it.allows(Operation::Describe))
            });
        }
        Ok(subjects)
    }

    pub(crate) async fn sees(&self, subject: &str) -> Result<bool, Fault> {
        Ok(!self.seen(BTreeSet::from([subject])).await?.is_empty())
    }

    /// Those of these versions whose subjects are seen.
    pub(crate) async fn listed<'s>(
        &self,
        mut entries: Vec<&'s Arc<Entry>>,
    ) -> Result<Vec<&'s Arc<Entry>>, Fault> {
        let subjects = entries.iter().map(|it| &*it.subject).collect();
        let seen = self.seen(subjects).await?;
        entries.retain(|it| seen.contains(&*it.subject));
        Ok(entries)
    }

    /// Those too that a version of a seen subject needs: nobody could read that one without them.
    pub(crate) async fn reached<'s>(
        &self,
        entries: Vec<&'s Arc<Entry>>,
    ) -> Result<Vec<&'s Arc<Entry>>, Fault> {
        let subjects = entries.iter().map(|it| &*it.subject).collect();
        let seen = self.seen(subjects).await?;
        let mut reached = Vec::new();
        for entry in entries {
            tokio::task::coop::consume_budget().await;
            if seen.contains(&*entry.subject) || !self.seen(self.state.dependents(entry)).await?.is_empty() {
                reached.push(entry);
            }
        }
        Ok(reached)
    }

    /// Refuses without the right, whether the subject exists or not. A context has no topic but `_schemas`.
    pub(crate) async fn require(&self, operation: Operation, subject: &str) -> Result<(), Fault> {
        let mut word = self.rights.word(self.user, TOPIC).await?;
        if word == Word::Missing {
            // Rights are told of a topic that exists.
            self.topic.create().await?;
            for _ in 0..50 {
                word = self.rights.word(self.user, TOPIC).await?;
                if word != Word::Missing {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
        let is_allowed = match subject::topic(subject) {
            _ if word.allows(operation) => true,
            Some(topic) => match self.rights.word(self.user, topic).await? {
                Word::Missing => self.may_create(topic).await?,
                word => word.allows(operation),
            },
            None => false,
        };
        match is_allowed {
            true => Ok(()),
            false => Err(denied(operation, subject)),
        }
    }

    /// The client tells no rights on a topic that does not exist. Its subjects are left to who may make it.
    async fn may_create(&self, topic: &str) -> Result<bool, Fault> {
        let topic = [NewTopic {
            name: topic.to_owned(),
            partitions: Some(1),
            replication_factor: Some(1),
            ..NewTopic::default()
        }];
        let told = self
            .user
            .client()
            .create_topics(&topic, CreateMode::ValidateOnly)
            .await;
        Ok(match told.map_err(Refusal::from)?.pop() {
            Some((_, Ok(_))) => true,
            // A policy is asked only about who has the right.
            Some((_, Err(error))) => error.code == ErrorCode::PolicyViolation,
            None => false,
        })
    }
}

pub(crate) fn denied(operation: Operation, subject: &str) -> Fault {
    let own = subject::topic(subject).map(|it| format!("`{it}` (Create, if it does not exist yet) or on "));
    let own = own.unwrap_or_default();
    Fault::new(
        40301,
        format!("not authorized: needs {operation:?} on topic {own}`{TOPIC}`"),
    )
}
