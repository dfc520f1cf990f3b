//! Writes `_schemas`. The leader is who holds one transactional id, and whoever wants to write takes it
//! (`docs/design/services.md`).

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use client::{BrokerError, ClientError, ErrorCode, Producer, ProducerConfig, ProducerRecord, Uuid};
use serde_json::Value;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep, timeout_at};

use crate::decide::{Command, Decision, decide};
use crate::fault::Fault;
use crate::state::State;
use crate::topic::{TOPIC, Topic};

const TRANSACTIONAL_ID: &str = "gracchus-schema-registry";
/// How long a write is tried.
const PATIENCE: Duration = Duration::from_secs(50);
/// How long one step of it may take, and how long a node that dies in a transaction hides later records.
const STEP: Duration = Duration::from_secs(15);
/// How many writes may wait at a node.
const WAITING_MAX: usize = 256;

pub(crate) struct Leader {
    topic: Arc<Topic>,
    /// Locked for a write. The producer may have been fenced, which only its next transaction tells.
    lead: Mutex<Option<(Producer, Option<Uuid>)>>,
    waiting: Arc<Semaphore>,
    has_led: AtomicBool,
}

/// A write under way.
struct Write {
    command: Arc<Command>,
    /// The last decision, and the topic and the offset up to which it knew.
    decision: Decision,
    basis: (Option<Uuid>, i64),
}

pub(crate) struct Done {
    pub(crate) reply: Value,
    pub(crate) has_written: bool,
}

/// Why an attempt failed.
enum Failure {
    Passing(Fault),
    Final(Fault),
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        match error.code() {
            Some(ErrorCode::MessageTooLarge) => Failure::Final(Fault::too_large()),
            Some(code) if BrokerError::from(code).is_denial() => Failure::Final(error.into()),
            _ => Failure::Passing(error.into()),
        }
    }
}

impl Leader {
    pub(crate) fn new(topic: Arc<Topic>) -> Leader {
        Leader {
            topic,
            lead: Mutex::default(),
            has_led: AtomicBool::new(false),
            waiting: Arc::new(Semaphore::new(WAITING_MAX)),
        }
    }

    /// Carries out a command; `state` must be current. Once it is about to write, it goes on without its caller.
    pub(crate) async fn run(self: &Arc<Self>, state: Arc<State>, command: Command) -> Result<Done, Fault> {
        // A refusal, and what changes nothing, need no leader: they are right by a current state, as any read is.
        let mut write = Write::decide(state, Arc::new(command)).await?;
        if write.decision.records.is_empty() {
            return Ok(write.done());
        }
        let place = self.waiting.clone().try_acquire_owned();
        let place = place.map_err(|_| Fault::new(503, "too many pending writes; retry later"))?;
        let leader = self.clone();
        let written = tokio::spawn(async move {
            let _place = place;
            leader.write(&mut write).await.map(|()| write.done())
        });
        written.await.map_err(Fault::store)?
    }

    async fn write(&self, write: &mut Write) -> Result<(), Fault> {
        let deadline = Instant::now() + PATIENCE;
        let mut lead = timeout_at(deadline, self.lead.lock())
            .await
            .map_err(|_| Fault::timeout())?;
        self.topic.watch(None);
        let (mut pause, mut last) = (Duration::from_millis(40), Fault::timeout());
        while let Ok(attempt) = timeout_at(deadline, self.attempt(&mut lead, write)).await {
            match attempt {
                Ok(()) => return Ok(()),
                Err(Failure::Final(fault)) => return Err(fault),
                Err(Failure::Passing(fault)) => last = fault,
            }
            tracing::debug!(why = last.message, "retrying a write to `{TOPIC}`");
            // Two nodes that fence each other must fall out of step.
            sleep(pause * (1 + RandomState::new().hash_one(0) as u8 as u32) / 256).await;
            pause = (pause * 2).min(Duration::from_secs(2));
        }
        Err(last)
    }

    /// The producer goes back into `lead` only while it is in no transaction.
    async fn attempt(
        &self,
        lead: &mut Option<(Producer, Option<Uuid>)>,
        write: &mut Write,
    ) -> Result<(), Failure> {
        let mut state = self.topic.current().await.map_err(Failure::Passing)?;
        let producer = match lead.take() {
            Some((producer, topic)) if topic == state.topic => producer,
            _ => {
                if state.topic.is_none() {
                    self.topic.create().await.map_err(Failure::Final)?;
                }
                self.topic.check_compacted().await.map_err(Failure::Final)?;
                if !self.has_led.load(Ordering::Relaxed) {
                    self.topic.check_transactions().await.map_err(Failure::Final)?;
                }
                let producer = self.take_over().await?;
                self.has_led.store(true, Ordering::Relaxed);
                state = self.topic.settled().await.map_err(Failure::Passing)?;
                producer
            }
        };
        let topic = Some(
            state
                .topic
                .ok_or_else(|| Failure::Passing(Fault::store("does not exist")))?,
        );
        // The commit of an earlier attempt may have counted although it failed.
        let records = match self.topic.has_read_watched() {
            true => Ok(Vec::new()),
            false => write.records(state).await,
        };
        let records = match records {
            Ok(records) if !records.is_empty() => records,
            nothing => {
                *lead = Some((producer, topic));
                return nothing.map(drop).map_err(Failure::Final);
            }
        };
        self.commit(&producer, records).await?;
        *lead = Some((producer, topic));
        // Readers go by the last stable offset, which passes the transaction only with its marker.
        self.topic.settled().await.map_err(Failure::Passing)?;
        match self.topic.has_read_watched() {
            true => Ok(()),
            false => Err(Failure::Passing(Fault::store(
                "the written records could not be read back",
            ))),
        }
    }

    async fn take_over(&self) -> Result<Producer, ClientError> {
        let config = ProducerConfig::default()
            .transactional_id(TRANSACTIONAL_ID)
            .transaction_timeout(STEP)
            .delivery_timeout(STEP)
            .max_block(STEP)
            .max_request_size(8 << 20)
            .linger(Duration::ZERO);
        let producer = Producer::new(self.topic.client(), config);
        producer.init_transactions().await?;
        Ok(producer)
    }

    async fn commit(&self, producer: &Producer, records: Vec<ProducerRecord>) -> Result<(), ClientError> {
        producer.begin_transaction()?;
        let written = async {
            let mut last = None;
            for record in records {
                last = Some(producer.send(record).await?);
            }
            if let Some(sent) = last {
                self.topic.watch(sent.await?.offset);
            }
            producer.commit_transaction().await
        };
        let outcome = written.await;
        if outcome.as_ref().is_err_and(|error| !error.is_fatal()) {
            // If this fails too, the next leader aborts it.
            producer.abort_transaction().await.ok();
        }
        outcome
    }
}

impl Write {
    fn done(self) -> Done {
        Done {
            has_written: !self.decision.records.is_empty(),
            reply: self.decision.reply,
        }
    }

    /// What is to be written as things stand.
    async fn records(&mut self, state: Arc<State>) -> Result<Vec<ProducerRecord>, Fault> {
        if self.basis != (state.topic, state.next_offset) {
            *self = Write::decide(state.clone(), self.command.clone()).await?;
        }
        let keyed = self
            .decision
            .records
            .iter()
            .flat_map(|it| state.keys_of(it).into_iter().map(move |key| (key, it)));
        let records = keyed.map(|(key, record)| ProducerRecord {
            topic: TOPIC.to_owned(),
            partition: Some(0),
            key: Some(key.into()),
            value: record.value().map(Into::into),
            ..ProducerRecord::default()
        });
        Ok(records.collect())
    }

    async fn decide(state: Arc<State>, command: Arc<Command>) -> Result<Write, Fault> {
        let decided = web::aside(move || {
            let decision = decide(&state, &command)?;
            Ok(Write {
                command,
                decision,
                basis: (state.topic, state.next_offset),
            })
        });
        decided.await?
    }
}
