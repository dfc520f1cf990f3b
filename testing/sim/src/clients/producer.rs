//! An idempotent producer with up to five batches under way, all to one partition. After a lost connection it sends
//! again, in order, what was not acknowledged.

use std::collections::VecDeque;

use bytes::Bytes;
use model::{Offset, ProducerId, TopicPartition};
use replication::ProduceOutcome;
use storage::Random;

use super::records::Numbered;
use crate::halt::Halt;
use crate::history::{History, RecordNumber, Violation, must};
use crate::node::{Node, Produced};

/// `max.in.flight.requests.per.connection` of an idempotent producer.
const IN_FLIGHT: usize = 5;

/// A batch that is not acknowledged yet.
struct Sent {
    token: u64,
    bytes: Bytes,
    numbers: Vec<RecordNumber>,
    /// Where this connection was told it would be; `None` when it has to be sent again.
    first: Option<Offset>,
}

/// See the module.
pub(crate) struct Producer {
    records: Numbered,
    tp: TopicPartition,
    id: Option<ProducerId>,
    next_token: u64,
    in_flight: VecDeque<Sent>,
}

impl Producer {
    pub(crate) fn new(number: u64, topic: &str, partition: i32) -> Producer {
        Producer {
            records: Numbered::new(number),
            tp: TopicPartition::new(topic, partition),
            id: None,
            next_token: number << 32,
            in_flight: VecDeque::new(),
        }
    }

    /// Where it writes.
    pub(crate) fn topic_partition(&self) -> &TopicPartition {
        &self.tp
    }

    /// The number of its next record.
    pub(crate) fn next(&self) -> RecordNumber {
        self.records.next()
    }

    /// Its topic is deleted: what is under way does not matter any more.
    pub(crate) fn forget(&mut self) {
        self.in_flight.clear();
    }

    /// Whether everything it sent is acknowledged.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// The connection is gone: nothing that was under way will be answered.
    pub(crate) fn disconnect(&mut self) {
        self.in_flight.iter_mut().for_each(|sent| sent.first = None);
    }

    /// Sends what has to be sent again, else something new.
    pub(crate) fn act(
        &mut self,
        node: &mut Node,
        history: &mut History,
        random: &mut Random,
        now_ms: i64,
    ) -> Result<(), Fault> {
        let id = match self.id {
            Some(id) => id,
            None => {
                let id = node.new_producer_id(now_ms)?;
                history.producer_id_given(id.0)?;
                *self.id.insert(id)
            }
        };
        if node.topic_id(&self.tp.topic).is_none() {
            return Ok(());
        }
        if self.resend(node, history, now_ms)? || self.in_flight.len() >= IN_FLIGHT {
            return Ok(());
        }
        let sent = self.new_batch(id, random, now_ms);
        self.in_flight.push_back(sent);
        let last = self.in_flight.len() - 1;
        self.send(last, node, history, now_ms)
    }

    /// Sends again, all in order; whether there was anything.
    pub(crate) fn resend(
        &mut self,
        node: &mut Node,
        history: &mut History,
        now_ms: i64,
    ) -> Result<bool, Fault> {
        let mut any = false;
        if node.topic_id(&self.tp.topic).is_none() {
            // The deletion was not answered, but it happened.
            self.forget();
            return Ok(any);
        }
        while let Some(at) = self.in_flight.iter().position(|sent| sent.first.is_none()) {
            any = true;
            self.send(at, node, history, now_ms)?;
        }
        Ok(any)
    }

    fn new_batch(&mut self, id: ProducerId, random: &mut Random, now_ms: i64) -> Sent {
        let (bytes, numbers) = self.records.next_batch(id, random, now_ms);
        let token = self.next_token;
        self.next_token += 1;
        Sent {
            token,
            bytes,
            numbers,
            first: None,
        }
    }

    fn send(&mut self, at: usize, node: &mut Node, history: &mut History, now_ms: i64) -> Result<(), Fault> {
        let Some(sent) = self.in_flight.get_mut(at) else {
            return Ok(());
        };
        match node.produce(&self.tp, &sent.bytes, sent.token, now_ms)? {
            Produced::Waits(first) => sent.first = Some(first),
            Produced::Done(first) => {
                sent.first = Some(first);
                history.acknowledge(&self.tp, first, &sent.numbers)?;
                let token = sent.token;
                self.in_flight.retain(|sent| sent.token != token);
            }
            Produced::Refused(refused) => {
                return Err(Violation(format!("{} refused {:?}: {refused}", self.tp, sent.numbers)).into());
            }
        }
        Ok(())
    }

    /// A produce that waited has ended.
    pub(crate) fn hear(
        &mut self,
        token: u64,
        outcome: ProduceOutcome,
        history: &mut History,
    ) -> Result<(), Violation> {
        let Some(at) = self.in_flight.iter().position(|sent| sent.token == token) else {
            return Ok(());
        };
        let Some(sent) = self.in_flight.remove(at) else {
            return Ok(());
        };
        must!(
            outcome == ProduceOutcome::Replicated,
            "{} ended a produce as {outcome:?}",
            self.tp
        );
        let Some(first) = sent.first else { return Ok(()) };
        history.acknowledge(&self.tp, first, &sent.numbers)
    }
}

/// What ends an action: the node stopped, or something is wrong.
#[derive(Debug)]
pub(crate) enum Fault {
    Halt(Halt),
    Violation(Violation),
}

impl From<Halt> for Fault {
    fn from(halt: Halt) -> Fault {
        Fault::Halt(halt)
    }
}

impl From<Violation> for Fault {
    fn from(violation: Violation) -> Fault {
        Fault::Violation(violation)
    }
}
