//! The answers to the records of a batch: one for all, from which each record's own is made for whoever asks.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use model::TopicPartition;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::record::Delivery;
use crate::error::ClientError;

/// Where a batch, or a part of one, went.
#[derive(Clone, Debug)]
pub(super) struct Stored {
    pub(super) base_offset: Option<i64>,
    pub(super) append_time: Option<i64>,
    pub(super) at: Instant,
}

/// Who is to be called with the answer to a record.
struct Callback {
    index: usize,
    timestamp: i64,
    call: Box<dyn FnOnce(Result<Delivery, ClientError>) + Send>,
}

impl fmt::Debug for Callback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Callback({})", self.index)
    }
}

/// The answers for the records of one batch, shared by those who wait for them.
#[derive(Debug)]
struct Answers {
    partition: TopicPartition,
    state: Mutex<AnswerState>,
}

#[derive(Debug, Default)]
struct AnswerState {
    /// Answers for the records from the first number up to the second. More than one only when the batch was split.
    parts: Vec<(usize, usize, Result<Stored, ClientError>)>,
    /// Who waits. The places stay, so that who asks again finds its own.
    wakers: Vec<Option<Waker>>,
    callbacks: Vec<Callback>,
    /// Whether callbacks are running: one that comes now must not overtake them.
    is_calling: bool,
}

/// The side of a batch that answers: once, at the latest when it is dropped.
pub(super) struct Answering {
    answers: Arc<Answers>,
    pub(super) first: usize,
    pub(super) count: usize,
    is_answered: bool,
}

impl Answering {
    pub(super) fn to(partition: &TopicPartition) -> Answering {
        Answering {
            answers: Arc::new(Answers {
                partition: partition.clone(),
                state: Mutex::default(),
            }),
            first: 0,
            count: 0,
            is_answered: false,
        }
    }

    #[inline]
    pub(super) fn next(&mut self, timestamp: i64) -> Sent {
        self.count += 1;
        Sent {
            answers: self.answers.clone(),
            index: self.first + self.count - 1,
            timestamp,
            place: None,
        }
    }

    pub(super) fn split_off(&mut self, middle: usize) -> Answering {
        let rest = Answering {
            answers: self.answers.clone(),
            first: self.first + middle,
            count: self.count - middle,
            is_answered: false,
        };
        self.count = middle;
        rest
    }

    /// Wakes who waits and runs the callbacks: not for who holds a lock.
    pub(super) fn answer(&mut self, answer: Result<Stored, ClientError>) {
        if std::mem::replace(&mut self.is_answered, true) || self.count == 0 {
            return;
        }
        let records = self.first..self.first + self.count;
        let mut state = self.answers.state.lock();
        state.parts.push((records.start, records.end, answer.clone()));
        state.is_calling = true;
        let wakers: Vec<Waker> = state.wakers.iter_mut().filter_map(Option::take).collect();
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
        loop {
            let mut state = self.answers.state.lock();
            let due = state.callbacks.extract_if(.., |it| records.contains(&it.index));
            let mut due: Vec<Callback> = due.collect();
            if due.is_empty() {
                state.is_calling = false;
                return;
            }
            drop(state);
            due.sort_unstable_by_key(|it| it.index);
            for it in due {
                let own = self.answers.own(&answer, it.index - self.first, it.timestamp);
                call(it.call, own);
            }
        }
    }
}

fn call(callback: impl FnOnce(Result<Delivery, ClientError>), answer: Result<Delivery, ClientError>) {
    if catch_unwind(AssertUnwindSafe(|| callback(answer))).is_err() {
        tracing::error!("a delivery callback panicked; the producer continues");
    }
}

impl Drop for Answering {
    fn drop(&mut self) {
        self.answer(Err(ClientError::Closed));
    }
}

/// A future of a record's [`Delivery`]. Dropping it does not cancel delivery.
#[derive(Debug)]
pub struct Sent {
    answers: Arc<Answers>,
    index: usize,
    timestamp: i64,
    /// The place among those who wait, once it has one.
    place: Option<usize>,
}

impl Sent {
    /// Returns the result, if it is already available.
    pub fn answer(&self) -> Option<Result<Delivery, ClientError>> {
        self.answers
            .find(&self.answers.state.lock(), self.index, self.timestamp)
    }

    /// Registers `callback` to be called once with the result, as an alternative to awaiting it. Costs one
    /// allocation.
    ///
    /// A partition's callbacks run in record order, on the producer's task, and before
    /// [`flush`](crate::Producer::flush) returns. If the result is already available, the callback runs
    /// immediately in this call. No lock is held, and a panic is logged without stopping the producer. The
    /// producer sends nothing while a callback runs, so it must not block.
    pub fn on_delivery(self, callback: impl FnOnce(Result<Delivery, ClientError>) + Send + 'static) {
        let mut state = self.answers.state.lock();
        let mut parts = state.parts.iter().rev().skip(usize::from(state.is_calling));
        let is_past = parts.any(|(first, end, _)| (*first..*end).contains(&self.index));
        if is_past && let Some(answer) = self.answers.find(&state, self.index, self.timestamp) {
            drop(state);
            return call(callback, answer);
        }
        state.callbacks.push(Callback {
            index: self.index,
            timestamp: self.timestamp,
            call: Box::new(callback),
        });
    }
}

impl Answers {
    fn find(
        &self,
        state: &AnswerState,
        index: usize,
        timestamp: i64,
    ) -> Option<Result<Delivery, ClientError>> {
        let mut parts = state.parts.iter();
        let (first, _, answer) = parts.find(|(first, end, _)| (*first..*end).contains(&index))?;
        Some(self.own(answer, index - first, timestamp))
    }

    /// The answer to the record at `place` in the part that got `answer`.
    fn own(
        &self,
        answer: &Result<Stored, ClientError>,
        place: usize,
        timestamp: i64,
    ) -> Result<Delivery, ClientError> {
        let stored = answer.as_ref().map_err(Clone::clone)?;
        Ok(Delivery {
            partition: self.partition.clone(),
            offset: stored.base_offset.map(|base| base.saturating_add(place as i64)),
            timestamp: stored.append_time.unwrap_or(timestamp),
            acknowledged: stored.at.into_std(),
        })
    }
}

impl Future for Sent {
    type Output = Result<Delivery, ClientError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let sent = &mut *self;
        let mut state = sent.answers.state.lock();
        if let Some(answer) = sent.answers.find(&state, sent.index, sent.timestamp) {
            return Poll::Ready(answer);
        }
        let waker = Some(context.waker().clone());
        match sent.place.and_then(|place| state.wakers.get_mut(place)) {
            Some(known) => *known = waker,
            None => {
                sent.place = Some(state.wakers.len());
                state.wakers.push(waker);
            }
        }
        Poll::Pending
    }
}
