//! The producers: one for each who is signed in and produces, so that the records of many requests share batches.

use std::collections::HashSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use client::{
    Acks, Client, Delivery, ErrorCode, Producer, ProducerConfig, ProducerRecord, Sent, WhenMissing,
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until, timeout};
use web::User;

use crate::failure::{Failure, NO_TOPIC};
use crate::{Limits, lookup};

/// A producer never forgets a topic, nor its client a name: after so many, both are replaced.
const TOPICS_MAX: usize = 256;
/// How long a broker is given to make a topic on its first record.
const CREATION_WAIT: Duration = Duration::from_secs(5);

struct Entry {
    /// The client of the user's requests. It stands for the credentials: the same name may come with others.
    signed_in: Client,
    client: Client,
    producer: Arc<Producer>,
    topics: HashSet<String>,
    used: Instant,
}

/// The least recently used first.
#[derive(Default)]
pub(crate) struct Producers(Arc<Mutex<Vec<Entry>>>);

impl Producers {
    /// The way to a topic, which is made if the brokers make topics on demand.
    pub(crate) async fn outlet(&self, user: &User, topic: &str, limits: Limits) -> Result<Outlet, Failure> {
        let outlet = self.share(user, topic, limits);
        let look = |missing| outlet.client.topic(topic, missing);
        let mut found = look(WhenMissing::Fail).await;
        if found
            .as_ref()
            .is_err_and(|it| it.code() == Some(ErrorCode::UnknownTopicOrPartition))
        {
            found = match timeout(CREATION_WAIT, look(WhenMissing::Create)).await {
                Ok(found) => found,
                Err(_) => look(WhenMissing::Fail).await,
            };
        }
        match found.map_err(Failure::from) {
            Ok(_) => Ok(outlet),
            Err(failure) if failure.code != NO_TOPIC => Err(failure),
            Err(_) => Err(Failure::new(
                NO_TOPIC,
                format!("topic `{topic}` does not exist; create it first"),
            )),
        }
    }

    fn share(&self, user: &User, topic: &str, limits: Limits) -> Outlet {
        let mut entries = self.0.lock();
        let is_own = |it: &Entry| std::ptr::eq(it.signed_in.config(), user.client().config());
        let known = entries.iter().position(is_own).map(|at| entries.remove(at));
        let known = known.filter(|it| it.topics.len() < TOPICS_MAX || it.topics.contains(topic));
        let mut entry = known.unwrap_or_else(|| self.entry(user, limits.idle));
        entry.topics.insert(topic.to_owned());
        entry.used = Instant::now();
        let outlet = Outlet {
            client: entry.client.clone(),
            producer: entry.producer.clone(),
            topic: topic.to_owned(),
        };
        entries.push(entry);
        if entries.len() > limits.producers {
            // Requests that still use it keep it until they end.
            entries.remove(0);
        }
        outlet
    }

    fn entry(&self, user: &User, idle: Duration) -> Entry {
        let config = ProducerConfig {
            acks: Acks::All,
            linger: Duration::from_millis(1),
            buffer_memory: 16 << 20,
            max_request_size: 8 << 20,
            max_block: Duration::from_secs(15),
            delivery_timeout: Duration::from_secs(60),
            ..ProducerConfig::default()
        };
        let client = user.new_client();
        let producer = Arc::new(Producer::new(client.clone(), config));
        tokio::spawn(expire(Arc::downgrade(&self.0), Arc::downgrade(&producer), idle));
        Entry {
            signed_in: user.client().clone(),
            client,
            producer,
            topics: HashSet::new(),
            used: Instant::now(),
        }
    }
}

async fn expire(entries: Weak<Mutex<Vec<Entry>>>, producer: Weak<Producer>, idle: Duration) {
    let next_look = || {
        let entries = entries.upgrade()?;
        let mut entries = entries.lock();
        entries.retain(|it| it.used.elapsed() < idle);
        let own = entries
            .iter()
            .find(|it| Arc::as_ptr(&it.producer) == producer.as_ptr())?;
        Some(own.used + idle)
    };
    let mut next = Some(Instant::now() + idle);
    while let Some(at) = next {
        sleep_until(at).await;
        next = next_look();
    }
}

/// A producer, for one topic that exists.
pub(crate) struct Outlet {
    client: Client,
    producer: Arc<Producer>,
    topic: String,
}

impl Outlet {
    /// The producer itself would look for a missing partition for seconds, record after record.
    pub(crate) async fn check(&self, partition: Option<i32>) -> Result<(), Failure> {
        let known = self.client.metadata().topic(&self.topic).cloned();
        if partition.is_some_and(|index| known.is_none_or(|it| it.partition(index).is_none())) {
            lookup::partitions(&self.client, &self.topic, partition).await?;
        }
        Ok(())
    }

    /// Ready when the record has its place in the order of its partition.
    pub(crate) async fn send(&self, mut record: ProducerRecord) -> Result<Receipt, Failure> {
        record.topic.clone_from(&self.topic);
        Ok(Receipt {
            sent: self.producer.send(record).await?,
            producer: self.producer.clone(),
        })
    }
}

/// A record on its way.
pub(crate) struct Receipt {
    sent: Sent,
    /// What a dropped producer has not sent fails.
    producer: Arc<Producer>,
}

impl Receipt {
    /// Ready when all replicas in sync have the record.
    pub(crate) async fn delivered(self) -> Result<Delivery, Failure> {
        let delivery = self.sent.await;
        drop(self.producer);
        Ok(delivery?)
    }
}
