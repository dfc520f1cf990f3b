//! A producer that never makes its caller wait.
//!
//! A record that the client cannot take at once, for want of metadata or memory, waits in the backlog of its topic, and so
//! do all that follow it there: order is kept, and one topic that is missing holds up no other.

use std::collections::{HashMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use client::{
    Bytes, Client, ClientError, ErrorCode, GroupMetadata, HeaderRef, ProducerRecord, RecordHeader,
    RecordView, Sent, WhenMissing,
};
use parking_lot::Mutex;
use pyo3::exceptions::PyTypeError;
use pyo3::prelude::*;
use pyo3::types::{PyByteArray, PyBytes, PyMemoryView, PyString};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout_at};

use crate::cluster::{Cluster, SLICE, patience};
use crate::consumer::{Member, Offset, offsets_of};
use crate::deliveries::{Deliveries, Listener, Ticket};
use crate::failure::{Failure, MESSAGE_TIMED_OUT, PURGED, raised};

type Object<'py> = Option<Bound<'py, PyAny>>;
type Headers<'py> = Option<Vec<(String, Object<'py>)>>;
/// Topic, value, key, partition, callback, timestamp, headers.
type Produced<'py> = (
    String,
    Object<'py>,
    Object<'py>,
    i32,
    Object<'py>,
    i64,
    Headers<'py>,
);

struct Waiting {
    record: ProducerRecord,
    since: Instant,
    ticket: Ticket,
}

struct Backlog {
    waiting: VecDeque<Waiting>,
    task: AbortHandle,
}

struct Shared {
    client: Client,
    producer: client::Producer,
    deliveries: Arc<Deliveries>,
    backlogs: Mutex<HashMap<String, Backlog>>,
    /// Why a record of a backlog failed. The client never had it, and would commit a transaction without it.
    lost: Mutex<Option<Failure>>,
    delivery_timeout: Duration,
    /// How long a topic may be unknown before its records fail.
    propagation: Duration,
}

impl Shared {
    async fn work_off(self: Arc<Self>, topic: String) {
        while let Some((record, since)) = self.first_of(&topic) {
            let placed = self.place(record, since).await;
            let mut backlogs = self.backlogs.lock();
            let Some(Backlog { waiting, .. }) = backlogs.get_mut(&topic) else {
                return;
            };
            let is_of_topic = placed.as_ref().is_err_and(|failure| {
                use ErrorCode::{InvalidTopicException, TopicAuthorizationFailed, UnknownTopicOrPartition};
                let code = ErrorCode::from_code(failure.code);
                matches!(
                    code,
                    Some(InvalidTopicException | TopicAuthorizationFailed | UnknownTopicOrPartition)
                ) && self.client.metadata().topic(&topic).is_none()
            });
            match placed {
                Ok(sent) => {
                    if let Some(first) = waiting.pop_front() {
                        self.deliveries.follow(sent, first.ticket);
                    }
                }
                Err(failure) => {
                    let count = if is_of_topic { waiting.len() } else { 1 };
                    self.fail(waiting.drain(..count.min(waiting.len())), &failure);
                }
            }
        }
    }

    /// Ends the backlog when it is empty.
    fn first_of(&self, topic: &str) -> Option<(ProducerRecord, Instant)> {
        let mut backlogs = self.backlogs.lock();
        let first = backlogs.get(topic)?.waiting.front();
        let first = first.map(|first| (first.record.clone(), first.since));
        if first.is_none() {
            backlogs.remove(topic);
        }
        first
    }

    fn fail(&self, records: impl IntoIterator<Item = Waiting>, failure: &Failure) {
        for record in records {
            self.lost.lock().get_or_insert_with(|| failure.clone());
            self.deliveries.end(record.ticket, Err(failure.clone()));
        }
    }

    async fn place(&self, record: ProducerRecord, since: Instant) -> Result<Sent, Failure> {
        let deadline = since + self.delivery_timeout;
        let mut why = format!(
            "topic `{}` is not in the metadata, or no broker is reachable",
            record.topic
        );
        while Instant::now() < deadline {
            let until = deadline.min(Instant::now() + self.propagation);
            match timeout_at(until.into(), self.producer.send(record.clone())).await {
                Ok(Err(error)) if error.is_retriable() && !self.lacks_partition(&record) => {
                    why = error.to_string();
                    sleep(SLICE).await;
                }
                Ok(placed) => return Ok(placed?),
                Err(_) => {}
            }
            if since.elapsed() >= self.propagation {
                let found = self.client.topic(&record.topic, WhenMissing::Fail);
                if let Ok(Err(error)) = timeout_at(deadline.into(), found).await
                    && error.code() == Some(ErrorCode::UnknownTopicOrPartition)
                {
                    return Err(error.into());
                }
            }
        }
        Err(Failure::new(
            MESSAGE_TIMED_OUT,
            format!("not sent within message.timeout.ms: {why}"),
        ))
    }

    fn lacks_partition(&self, record: &ProducerRecord) -> bool {
        let metadata = self.client.metadata();
        let known = metadata.topic(&record.topic).zip(record.partition);
        known.is_some_and(|(topic, index)| topic.partition(index).is_none())
    }

    /// Lets nothing linger until all that is there now has ended.
    async fn flush(self: Arc<Self>) {
        while !self.backlogs.lock().is_empty() {
            tokio::join!(self.producer.flush(), sleep(Duration::from_millis(2)));
        }
        self.producer.flush().await;
    }

    /// Must run on the client's thread, where no backlog is worked off meanwhile.
    async fn purge(self: Arc<Self>) {
        let failure = Failure::new(PURGED, "the transaction was aborted before the record was sent");
        for (_, backlog) in self.backlogs.lock().drain() {
            backlog.task.abort();
            self.fail(backlog.waiting, &failure);
        }
        *self.lost.lock() = None;
    }
}

#[pyclass(frozen, module = "gracchus._native")]
pub(crate) struct Producer {
    shared: Arc<Shared>,
    cluster: Py<Cluster>,
}

impl Producer {
    fn take(&self, view: &RecordView<'_>, ticket: Ticket) -> Result<(), ClientError> {
        let (shared, runtime) = (&self.shared, &self.cluster.get().runtime);
        let _context = runtime.enter();
        let mut backlogs = shared.backlogs.lock();
        if !backlogs.contains_key(view.topic) {
            let at_once = pin!(shared.producer.send_view(view)).poll(&mut Context::from_waker(Waker::noop()));
            if let Poll::Ready(sent) = at_once {
                drop(backlogs);
                shared.deliveries.follow(sent?, ticket);
                return Ok(());
            }
        }
        let header = |header: &HeaderRef<'_>| RecordHeader {
            key: Bytes::copy_from_slice(header.key),
            value: header.value.map(Bytes::copy_from_slice),
        };
        let record = ProducerRecord {
            topic: view.topic.to_owned(),
            partition: view.partition,
            timestamp: view.timestamp,
            key: view.key.map(Bytes::copy_from_slice),
            value: view.value.map(Bytes::copy_from_slice),
            headers: view.headers.iter().map(header).collect(),
        };
        let backlog = backlogs
            .entry(record.topic.clone())
            .or_insert_with_key(|topic| Backlog {
                waiting: VecDeque::new(),
                task: runtime
                    .spawn(shared.clone().work_off(topic.clone()))
                    .abort_handle(),
            });
        let since = Instant::now();
        backlog.waiting.push_back(Waiting {
            record,
            since,
            ticket,
        });
        Ok(())
    }
}

#[pymethods]
impl Producer {
    #[new]
    fn new(cluster: Py<Cluster>, records_max: usize, propagation: f64) -> Producer {
        let Cluster {
            client,
            producer: config,
            runtime,
            ..
        } = cluster.get();
        let context = runtime.enter();
        let shared = Arc::new(Shared {
            client: client.clone(),
            producer: client::Producer::new(client.clone(), config.clone()),
            deliveries: Arc::new(Deliveries::new(records_max, config.buffer_memory)),
            backlogs: Mutex::default(),
            lost: Mutex::default(),
            delivery_timeout: config.delivery_timeout.min(patience(None)),
            propagation: patience(Some(propagation)).max(SLICE),
        });
        drop(context);
        Producer { shared, cluster }
    }

    fn produce(&self, record: Produced<'_>) -> PyResult<()> {
        let (topic, value, key, partition, callback, timestamp, headers) = record;
        let (key, value) = (bytes_of(key)?, bytes_of(value)?);
        let headers = headers
            .into_iter()
            .flatten()
            .map(|(name, value)| Ok((name, bytes_of(value)?)));
        let headers = headers.collect::<PyResult<Vec<_>>>()?;
        let headers: Vec<HeaderRef<'_>> = headers
            .iter()
            .map(|(name, value)| HeaderRef {
                key: name.as_bytes(),
                value: value.as_ref().map(|value| value.as_bytes()),
            })
            .collect();
        let timestamp = if timestamp > 0 { timestamp } else { now_ms() };
        let view = RecordView {
            topic: &topic,
            partition: (partition >= 0).then_some(partition),
            timestamp: Some(timestamp),
            key: key.as_ref().map(|key| key.as_bytes()),
            value: value.as_ref().map(|value| value.as_bytes()),
            headers: &headers,
        };
        let parts = headers.iter().flat_map(|header| [Some(header.key), header.value]);
        let bytes: usize = parts
            .chain([view.key, view.value])
            .flatten()
            .map(<[u8]>::len)
            .sum();
        let limit = self.cluster.get().producer.max_request_size;
        if bytes > limit {
            return Err(raised(ClientError::RecordTooLarge { bytes, limit }));
        }
        self.shared.deliveries.admit(bytes)?;
        let listener = callback.map(|callback| Listener {
            callback: callback.unbind(),
            topic: topic.clone(),
            partition: view.partition,
            timestamp,
            key: key.clone().map(|key| key.into_any().unbind()),
            value: value.clone().map(|value| value.into_any().unbind()),
            since: Instant::now(),
        });
        self.take(&view, Ticket { bytes, listener }).map_err(|error| {
            self.shared.deliveries.release(bytes);
            raised(error)
        })
    }

    /// Serves callbacks, and waits for the first. Also returns when records without one have made room.
    fn poll(&self, py: Python<'_>, seconds: Option<f64>) -> PyResult<usize> {
        let deliveries = &self.shared.deliveries;
        let served = deliveries.serve(py)?;
        if served > 0 || seconds == Some(0.0) {
            return Ok(served);
        }
        let (deadline, held) = (Instant::now() + patience(seconds), deliveries.count());
        loop {
            let is_enough: fn(usize) -> bool = if held > 0 { |held| held == 0 } else { |_| false };
            deliveries.wait(py, deadline.min(Instant::now() + SLICE), is_enough);
            py.check_signals()?;
            let served = deliveries.serve(py)?;
            if served > 0 || deliveries.count() < held || Instant::now() >= deadline {
                return Ok(served);
            }
        }
    }

    fn flush(&self, py: Python<'_>, seconds: Option<f64>) -> PyResult<usize> {
        let (deliveries, deadline) = (&self.shared.deliveries, Instant::now() + patience(seconds));
        // Dropping it ends the hurry.
        let mut hurry = JoinSet::new();
        loop {
            deliveries.serve(py)?;
            let left = deliveries.count();
            if left == 0 || Instant::now() >= deadline {
                return Ok(left);
            }
            // Callbacks and other threads may have added records.
            if hurry.is_empty() || hurry.try_join_next().is_some() {
                hurry.spawn_on(self.shared.clone().flush(), &self.cluster.get().runtime);
            }
            deliveries.wait(py, deadline.min(Instant::now() + SLICE), |held| held == 0);
            py.check_signals()?;
        }
    }

    fn __len__(&self) -> usize {
        self.shared.deliveries.count()
    }

    fn init_transactions(&self, py: Python<'_>, seconds: Option<f64>) -> PyResult<()> {
        let call = self.shared.producer.init_transactions();
        self.cluster.get().wait(py, seconds, call)?.map_err(raised)
    }

    fn begin_transaction(&self) -> PyResult<()> {
        self.shared.producer.begin_transaction().map_err(raised)
    }

    fn send_offsets(
        &self,
        py: Python<'_>,
        offsets: Vec<Offset>,
        member: Member,
        seconds: Option<f64>,
    ) -> PyResult<()> {
        let (group_id, generation, member_id, group_instance_id) = member;
        let group = GroupMetadata {
            group_id,
            generation,
            member_id,
            group_instance_id,
        };
        let offsets = offsets_of(offsets);
        let call = self.shared.producer.send_offsets_to_transaction(&offsets, &group);
        self.cluster.get().wait(py, seconds, call)?.map_err(raised)
    }

    /// For after a flush.
    fn commit_transaction(&self, py: Python<'_>, seconds: Option<f64>) -> PyResult<()> {
        let lost = self.shared.lost.lock().clone();
        if let Some(mut failure) = lost.filter(|_| self.cluster.get().producer.transactional_id.is_some()) {
            (failure.requires_abort, failure.is_retriable) = (!failure.is_fatal, false);
            return Err(failure.into());
        }
        let call = self.shared.producer.commit_transaction();
        self.cluster.get().wait(py, seconds, call)?.map_err(raised)
    }

    fn abort_transaction(&self, py: Python<'_>, seconds: Option<f64>) -> PyResult<()> {
        let call = async {
            if self.cluster.get().producer.transactional_id.is_some() {
                // It fails only with the runtime.
                let _ = tokio::spawn(self.shared.clone().purge()).await;
            }
            self.shared.producer.abort_transaction().await
        };
        self.cluster.get().wait(py, seconds, call)?.map_err(raised)
    }
}

fn bytes_of(object: Object<'_>) -> PyResult<Option<Bound<'_, PyBytes>>> {
    let Some(object) = object else {
        return Ok(None);
    };
    if let Ok(bytes) = object.cast::<PyBytes>() {
        return Ok(Some(bytes.clone()));
    }
    if let Ok(text) = object.cast::<PyString>() {
        return text.encode_utf8().map(Some);
    }
    if object.is_instance_of::<PyByteArray>() || object.is_instance_of::<PyMemoryView>() {
        let copy = object.py().get_type::<PyBytes>().call1((object,))?;
        return Ok(Some(copy.cast_into()?));
    }
    let kind = object.get_type().name()?;
    Err(PyTypeError::new_err(format!(
        "a bytes-like object or a str is required, not '{kind}'"
    )))
}

fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    since.as_millis() as i64
}
