//! The books of a producer: how much it holds, and the reports that wait for a thread of Python.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use client::{Delivery, Sent};
use parking_lot::{Condvar, Mutex};
use pyo3::exceptions::PyBufferError;
use pyo3::prelude::*;

use crate::failure::{Failure, MESSAGE_TIMED_OUT, TIMED_OUT};
use crate::message::{CREATE_TIME, LOG_APPEND_TIME, Message};

/// Who wants to hear of a record, and what to tell.
pub(crate) struct Listener {
    pub(crate) callback: Py<PyAny>,
    pub(crate) topic: String,
    pub(crate) partition: Option<i32>,
    pub(crate) timestamp: i64,
    pub(crate) key: Option<Py<PyAny>>,
    pub(crate) value: Option<Py<PyAny>>,
    pub(crate) since: Instant,
}

/// A record's place in the books, held until its callback has returned.
pub(crate) struct Ticket {
    pub(crate) bytes: usize,
    pub(crate) listener: Option<Listener>,
}

struct Report {
    bytes: usize,
    listener: Listener,
    outcome: Result<Delivery, Failure>,
}

#[derive(Default)]
struct Held {
    records: usize,
    bytes: usize,
    reports: VecDeque<Report>,
}

pub(crate) struct Deliveries {
    records_max: usize,
    bytes_max: usize,
    /// Never held while Python runs.
    held: Mutex<Held>,
    /// There is a report, or nothing is held any more.
    news: Condvar,
}

impl Deliveries {
    pub(crate) fn new(records_max: usize, bytes_max: usize) -> Deliveries {
        Deliveries {
            records_max,
            bytes_max,
            held: Mutex::default(),
            news: Condvar::new(),
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.held.lock().records
    }

    pub(crate) fn admit(&self, bytes: usize) -> PyResult<()> {
        let mut held = self.held.lock();
        if held.records >= self.records_max || (held.records > 0 && held.bytes + bytes > self.bytes_max) {
            return Err(PyBufferError::new_err(
                "the queue is full; call poll() and try again",
            ));
        }
        held.records += 1;
        held.bytes += bytes;
        Ok(())
    }

    pub(crate) fn release(&self, bytes: usize) {
        let mut held = self.held.lock();
        held.records -= 1;
        held.bytes -= bytes;
        if held.records == 0 {
            self.news.notify_all();
        }
    }

    pub(crate) fn follow(self: &Arc<Self>, sent: Sent, ticket: Ticket) {
        let deliveries = self.clone();
        sent.on_delivery(move |outcome| deliveries.end(ticket, outcome.map_err(Failure::from)));
    }

    pub(crate) fn end(&self, ticket: Ticket, outcome: Result<Delivery, Failure>) {
        let Ticket { bytes, listener } = ticket;
        let Some(listener) = listener else {
            return self.release(bytes);
        };
        let report = Report {
            bytes,
            listener,
            outcome,
        };
        self.held.lock().reports.push_back(report);
        self.news.notify_all();
    }

    /// Waits without the GIL, unless there is a report, or `is_enough` says so of the number of records held.
    pub(crate) fn wait(&self, py: Python<'_>, until: Instant, is_enough: fn(usize) -> bool) {
        py.detach(|| {
            let mut held = self.held.lock();
            if held.reports.is_empty() && !is_enough(held.records) {
                self.news.wait_until(&mut held, until);
            }
        });
    }

    /// Calls back for the reports that are there, and counts them. After an exception the others stay.
    pub(crate) fn serve(&self, py: Python<'_>) -> PyResult<usize> {
        let waiting = self.held.lock().reports.len();
        for served in 0..waiting {
            let Some(report) = self.held.lock().reports.pop_front() else {
                return Ok(served);
            };
            let told = tell(py, report.listener, report.outcome);
            self.release(report.bytes);
            told?;
        }
        Ok(waiting)
    }
}

fn tell(py: Python<'_>, listener: Listener, outcome: Result<Delivery, Failure>) -> PyResult<()> {
    let mut message = Message {
        key: listener.key,
        value: listener.value,
        timestamp: Some((CREATE_TIME, listener.timestamp)),
        ..Message::default()
    };
    match outcome {
        Ok(delivery) => {
            message.topic = Some(delivery.partition.topic);
            message.partition = Some(delivery.partition.partition);
            message.offset = delivery.offset;
            message.latency = Some(delivery.acknowledged.duration_since(listener.since).as_secs_f64());
            if delivery.timestamp != listener.timestamp {
                message.timestamp = Some((LOG_APPEND_TIME, delivery.timestamp));
            }
        }
        Err(mut failure) => {
            if failure.code == TIMED_OUT {
                failure.code = MESSAGE_TIMED_OUT;
            }
            message.topic = Some(listener.topic.into());
            message.partition = listener.partition;
            message.error = Some(failure.to_python(py)?);
        }
    }
    let error = message.error.as_ref().map(|error| error.clone_ref(py));
    listener.callback.call1(py, (error, message)).map(drop)
}
