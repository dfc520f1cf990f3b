//! Why a request is not served, as a status and words.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use client::{ClientError, ErrorCode};

/// An answer that says no: `{"error_code": 404, "message": ".."}`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    /// The status of the answer.
    pub status: StatusCode,
    /// What was wrong, and what to do next.
    pub message: String,
}

impl Refusal {
    /// One of any status.
    pub fn new(status: StatusCode, message: impl Into<String>) -> Refusal {
        let message = message.into();
        Refusal { status, message }
    }

    /// 400: the request is wrong.
    pub fn bad_request(message: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::BAD_REQUEST, message)
    }

    /// 401: nobody knows who asks.
    pub fn unauthorized(message: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::UNAUTHORIZED, message)
    }

    /// 403: not for who asks.
    pub fn forbidden(message: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::FORBIDDEN, message)
    }

    /// 404: there is no such thing.
    pub fn not_found(message: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::NOT_FOUND, message)
    }

    /// 500: a fault of ours.
    pub fn internal(message: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, message)
    }

    /// 503: it may succeed later.
    pub fn unavailable(message: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let body = serde_json::json!({"error_code": self.status.as_u16(), "message": self.message});
        (self.status, Json(body)).into_response()
    }
}

impl From<ClientError> for Refusal {
    fn from(error: ClientError) -> Refusal {
        Refusal::new(status_of(&error), error.to_string())
    }
}

fn status_of(error: &ClientError) -> StatusCode {
    match error {
        ClientError::MustAbort(cause) | ClientError::Fatal(cause) => status_of(cause),
        ClientError::Authentication { .. } => StatusCode::UNAUTHORIZED,
        ClientError::Unreachable(_) | ClientError::Disconnected { .. } | ClientError::Closed => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        ClientError::TimedOut { .. } => StatusCode::GATEWAY_TIMEOUT,
        ClientError::UnsupportedApi { .. } => StatusCode::NOT_IMPLEMENTED,
        ClientError::Malformed { .. } => StatusCode::BAD_GATEWAY,
        ClientError::RecordTooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
        ClientError::Broker { error, .. } if error.is_denial() => StatusCode::FORBIDDEN,
        ClientError::Broker { error: told, .. } => match told.code {
            ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::GroupIdNotFound
            | ErrorCode::TransactionalIdNotFound
            | ErrorCode::ResourceNotFound => StatusCode::NOT_FOUND,
            ErrorCode::TopicAlreadyExists
            | ErrorCode::NonEmptyGroup
            | ErrorCode::GroupSubscribedToTopic
            | ErrorCode::ReassignmentInProgress => StatusCode::CONFLICT,
            ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            ErrorCode::ThrottlingQuotaExceeded => StatusCode::TOO_MANY_REQUESTS,
            ErrorCode::UnknownServerError => StatusCode::BAD_GATEWAY,
            _ if error.is_retriable() => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_REQUEST,
        },
        _ => StatusCode::BAD_REQUEST,
    }
}
