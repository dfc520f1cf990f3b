//! What is answered when a request cannot be done, with the numbers that clients of the REST proxy know.

use std::fmt::Display;

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use client::{BrokerError, ClientError, ErrorCode};
use serde_json::{Value, json};
use web::Refusal;

pub(crate) const BAD_REQUEST: u32 = 400;
pub(crate) const NOT_FOUND: u32 = 404;
pub(crate) const TOO_LARGE: u32 = 413;
pub(crate) const WRONG_MEDIA_TYPE: u32 = 415;
pub(crate) const UNPROCESSABLE: u32 = 422;
pub(crate) const TOO_MANY: u32 = 429;
pub(crate) const REFUSED_BY_BROKER: u32 = 40002;
pub(crate) const NOT_AUTHENTICATED: u32 = 40101;
pub(crate) const NOT_AUTHORIZED: u32 = 40301;
pub(crate) const NO_TOPIC: u32 = 40401;
pub(crate) const NO_PARTITION: u32 = 40402;
pub(crate) const NO_INSTANCE: u32 = 40403;
/// What v3 has for a topic or a partition that is missing.
pub(crate) const NOT_HOSTED: u32 = 40403;
pub(crate) const WRONG_FORMAT: u32 = 40601;
pub(crate) const INSTANCE_EXISTS: u32 = 40902;
pub(crate) const ILLEGAL_STATE: u32 = 40903;
pub(crate) const NO_KEY_SCHEMA: u32 = 42201;
pub(crate) const NO_VALUE_SCHEMA: u32 = 42202;
pub(crate) const UNFIT_FOR_SCHEMA: u32 = 42203;
pub(crate) const BAD_SETTING: u32 = 42204;
pub(crate) const BAD_SCHEMA: u32 = 42205;
pub(crate) const BAD_BATCH: u32 = 42208;
pub(crate) const KAFKA_ERROR: u32 = 50002;
pub(crate) const RETRIABLE: u32 = 50003;

/// A status, or a status and two more digits; and why.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) code: u32,
    pub(crate) message: String,
}

impl Failure {
    pub(crate) fn new(code: u32, message: impl Display) -> Failure {
        let message = message.to_string();
        Failure { code, message }
    }

    pub(crate) fn status(&self) -> StatusCode {
        let status = if self.code > 999 {
            self.code / 100
        } else {
            self.code
        };
        let status = u16::try_from(status)
            .ok()
            .and_then(|it| StatusCode::from_u16(it).ok());
        status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    /// The same by the numbers of v3.
    pub(crate) fn in_v3(mut self) -> Failure {
        if matches!(self.code, NO_TOPIC | NO_PARTITION) {
            self.code = NOT_HOSTED;
        }
        self
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({"error_code": self.code, "message": self.message})
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        (self.status(), Json(self.to_json())).into_response()
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Failure {
        let code = match refusal.status.as_u16() {
            401 => NOT_AUTHENTICATED,
            403 => NOT_AUTHORIZED,
            status => status.into(),
        };
        Failure::new(code, refusal.message)
    }
}

impl From<BrokerError> for Failure {
    fn from(error: BrokerError) -> Failure {
        use ErrorCode as E;
        let code = match error.code {
            _ if error.is_denial() => NOT_AUTHORIZED,
            E::UnknownTopicOrPartition | E::UnknownTopicId => NO_TOPIC,
            E::GroupIdNotFound => NOT_FOUND,
            E::MessageTooLarge | E::RecordListTooLarge => TOO_LARGE,
            E::ThrottlingQuotaExceeded => TOO_MANY,
            E::UnknownServerError => KAFKA_ERROR,
            code if code.is_retriable() => RETRIABLE,
            _ => REFUSED_BY_BROKER,
        };
        Failure::new(code, error)
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        let code = match &error {
            ClientError::Broker { error, .. } => Failure::from(error.clone()).code,
            ClientError::Authentication { .. } => NOT_AUTHENTICATED,
            ClientError::RecordTooLarge { .. } => TOO_LARGE,
            ClientError::Refused(_) | ClientError::Unencodable { .. } => BAD_REQUEST,
            ClientError::TimedOut { .. } => RETRIABLE,
            error if error.is_retriable() => RETRIABLE,
            _ => KAFKA_ERROR,
        };
        Failure::new(code, error)
    }
}

/// The outcome of a call about one thing.
pub(crate) fn only<T>(outcomes: client::Outcomes<T>) -> Result<T, Failure> {
    match outcomes.into_iter().next() {
        Some((_, outcome)) => Ok(outcome?),
        None => Err(Failure::new(KAFKA_ERROR, "empty response from the broker")),
    }
}
