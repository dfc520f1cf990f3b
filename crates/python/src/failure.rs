//! The client's errors under librdkafka's numbers.

use client::{BrokerError, ClientError, ErrorCode};
use pyo3::prelude::*;

// Numbers below -100 are a client's own; `_errors.py` has their names.
const BAD_MESSAGE: i16 = -199;
const TRANSPORT: i16 = -195;
pub(crate) const MESSAGE_TIMED_OUT: i16 = -192;
pub(crate) const INVALID_ARGUMENT: i16 = -186;
pub(crate) const TIMED_OUT: i16 = -185;
const STATE: i16 = -172;
const AUTHENTICATION: i16 = -169;
const UNSUPPORTED_FEATURE: i16 = -165;
pub(crate) const PURGED: i16 = -152;
const FENCED: i16 = -144;
const LOG_TRUNCATION: i16 = -139;

/// What becomes a `KafkaError`, or a `KafkaException` with one.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) code: i16,
    pub(crate) text: String,
    pub(crate) is_fatal: bool,
    pub(crate) is_retriable: bool,
    pub(crate) requires_abort: bool,
}

impl Failure {
    pub(crate) fn new(code: i16, text: impl Into<String>) -> Failure {
        Failure {
            code,
            text: text.into(),
            is_fatal: false,
            is_retriable: code == TIMED_OUT,
            requires_abort: false,
        }
    }

    pub(crate) fn invalid(text: impl Into<String>) -> Failure {
        Failure::new(INVALID_ARGUMENT, text)
    }

    /// The `KafkaError`.
    pub(crate) fn to_python(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        let class = py.import("gracchus._errors")?.getattr("KafkaError")?;
        let (code, text) = (self.code, self.text.as_str());
        let error = class.call1((code, text, self.is_fatal, self.is_retriable, self.requires_abort))?;
        Ok(error.unbind())
    }
}

fn code_of(error: &ClientError) -> i16 {
    match error {
        ClientError::Fatal(_) if error.is_fenced() => FENCED,
        ClientError::Fatal(cause) | ClientError::MustAbort(cause) => code_of(cause),
        ClientError::Broker { error, .. } => error.code.code(),
        ClientError::Unreachable(_) | ClientError::Disconnected { .. } => TRANSPORT,
        ClientError::Authentication { .. } => AUTHENTICATION,
        ClientError::TimedOut { .. } => TIMED_OUT,
        ClientError::UnsupportedApi { .. } => UNSUPPORTED_FEATURE,
        ClientError::Malformed { .. } => BAD_MESSAGE,
        ClientError::RecordTooLarge { .. } => ErrorCode::MessageTooLarge.code(),
        ClientError::LogTruncated { .. } => LOG_TRUNCATION,
        ClientError::Setting(_) | ClientError::Unencodable { .. } => INVALID_ARGUMENT,
        _ => STATE,
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        Failure {
            code: code_of(&error),
            text: error.to_string(),
            is_fatal: error.is_fatal(),
            is_retriable: error.is_retriable(),
            requires_abort: error.requires_abort(),
        }
    }
}

impl From<BrokerError> for Failure {
    fn from(error: BrokerError) -> Failure {
        Failure::new(error.code.code(), error.to_string())
    }
}

impl From<Failure> for PyErr {
    /// Only for Python's own threads.
    fn from(failure: Failure) -> PyErr {
        Python::attach(|py| {
            let class = py.import("gracchus._errors")?.getattr("KafkaException")?;
            Ok(PyErr::from_value(class.call1((failure.to_python(py)?,))?))
        })
        .unwrap_or_else(|error: PyErr| error)
    }
}

/// The `KafkaException` of an error.
pub(crate) fn raised(error: ClientError) -> PyErr {
    Failure::from(error).into()
}
