//! `Message`: a record that was read, the report of one that was sent, or an error among them.

use std::sync::Arc;

use client::{ConsumerRecord, TimestampType, Uuid};
use pyo3::exceptions::PyTypeError;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyList};

pub(crate) const CREATE_TIME: u8 = 1;
pub(crate) const LOG_APPEND_TIME: u8 = 2;

/// A record or an error. Check `error()` first.
#[derive(Default)]
#[pyclass(module = "gracchus")]
pub(crate) struct Message {
    pub(crate) topic: Option<Arc<str>>,
    /// The topic that a consumer read it from; zero when unknown.
    pub(crate) topic_id: Uuid,
    pub(crate) partition: Option<i32>,
    pub(crate) offset: Option<i64>,
    pub(crate) leader_epoch: Option<i32>,
    pub(crate) timestamp: Option<(u8, i64)>,
    pub(crate) latency: Option<f64>,
    pub(crate) key: Option<Py<PyAny>>,
    pub(crate) value: Option<Py<PyAny>>,
    pub(crate) headers: Option<Py<PyAny>>,
    pub(crate) error: Option<Py<PyAny>>,
}

impl Message {
    /// Copies, so that a message which is kept does not keep a broker's whole answer.
    pub(crate) fn read(py: Python<'_>, record: ConsumerRecord, topic_id: Uuid) -> PyResult<Message> {
        let copy = |bytes: Option<&[u8]>| bytes.map(|bytes| PyBytes::new(py, bytes).into_any().unbind());
        let mut headers = None;
        if !record.headers.is_empty() {
            let list = PyList::empty(py);
            for header in record.headers.borrowed() {
                list.append((String::from_utf8_lossy(header.key), copy(header.value)))?;
            }
            headers = Some(list.into_any().unbind());
        }
        Ok(Message {
            topic: Some(record.partition.topic),
            topic_id,
            partition: Some(record.partition.partition),
            offset: Some(record.offset),
            leader_epoch: Some(record.leader_epoch).filter(|epoch| *epoch >= 0),
            timestamp: record.timestamp_type.map(|kind| match kind {
                TimestampType::LogAppendTime => (LOG_APPEND_TIME, record.timestamp),
                TimestampType::CreateTime => (CREATE_TIME, record.timestamp),
            }),
            key: copy(record.key.as_deref()),
            value: copy(record.value.as_deref()),
            headers,
            ..Message::default()
        })
    }
}

#[pymethods]
impl Message {
    #[new]
    #[pyo3(signature = (**fields))]
    fn new(fields: Option<&Bound<'_, PyDict>>) -> PyResult<Message> {
        let mut message = Message::default();
        for (name, field) in fields.into_iter().flatten().filter(|(_, field)| !field.is_none()) {
            match name.extract::<String>()?.as_str() {
                "topic" => message.topic = Some(field.extract::<String>()?.into()),
                "partition" => message.partition = Some(field.extract()?),
                "offset" => message.offset = Some(field.extract()?),
                "leader_epoch" => message.leader_epoch = Some(field.extract()?),
                "timestamp" => message.timestamp = Some(field.extract()?),
                "latency" => message.latency = Some(field.extract()?),
                "key" => message.key = Some(field.unbind()),
                "value" => message.value = Some(field.unbind()),
                "headers" => message.headers = Some(field.unbind()),
                "error" => message.error = Some(field.unbind()),
                other => return Err(PyTypeError::new_err(format!("a message has no field `{other}`"))),
            }
        }
        Ok(message)
    }

    fn topic(&self) -> Option<&str> {
        self.topic.as_deref()
    }

    fn partition(&self) -> Option<i32> {
        self.partition
    }

    fn offset(&self) -> Option<i64> {
        self.offset
    }

    fn leader_epoch(&self) -> Option<i32> {
        self.leader_epoch
    }

    fn timestamp(&self) -> (u8, i64) {
        self.timestamp.unwrap_or((0, -1))
    }

    fn latency(&self) -> Option<f64> {
        self.latency
    }

    fn key(&self) -> Option<&Py<PyAny>> {
        self.key.as_ref()
    }

    fn value(&self) -> Option<&Py<PyAny>> {
        self.value.as_ref()
    }

    fn headers(&self) -> Option<&Py<PyAny>> {
        self.headers.as_ref()
    }

    fn error(&self) -> Option<&Py<PyAny>> {
        self.error.as_ref()
    }

    fn set_key(&mut self, key: Option<Py<PyAny>>) {
        self.key = key;
    }

    fn set_value(&mut self, value: Option<Py<PyAny>>) {
        self.value = value;
    }

    fn set_headers(&mut self, headers: Option<Py<PyAny>>) {
        self.headers = headers;
    }

    fn __len__(&self, py: Python<'_>) -> PyResult<usize> {
        self.value.as_ref().map_or(Ok(0), |value| value.bind(py).len())
    }
}
