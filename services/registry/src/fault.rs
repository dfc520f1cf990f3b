//! Why a request fails, by the codes and in the words that Confluent's clients know.

use std::fmt::Display;

use axum::http::StatusCode;
use client::ClientError;
use web::Refusal;

/// The longest message: it may quote a request.
const MESSAGE_MAX: usize = 16 << 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    /// An HTTP status, or one with two more digits.
    pub(crate) code: u32,
    pub(crate) message: String,
}

impl Fault {
    pub(crate) fn new(code: u32, message: impl Into<String>) -> Fault {
        let mut message = message.into();
        if let Some((end, _)) = message.char_indices().nth(MESSAGE_MAX) {
            message.truncate(end);
        }
        Fault { code, message }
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

    pub(crate) fn no_path() -> Fault {
        Fault::new(404, "HTTP 404 Not Found")
    }

    pub(crate) fn no_subject(subject: &str) -> Fault {
        Fault::new(40401, format!("Subject '{subject}' not found."))
    }

    pub(crate) fn no_version(version: i32) -> Fault {
        Fault::new(40402, format!("Version {version} not found."))
    }

    pub(crate) fn no_schema() -> Fault {
        Fault::new(40403, "Schema not found")
    }

    pub(crate) fn no_id(id: impl Display) -> Fault {
        Fault::new(40403, format!("Schema {id} not found"))
    }

    pub(crate) fn invalid_schema(why: impl Display) -> Fault {
        Fault::new(42201, format!("Invalid schema: {why}"))
    }

    pub(crate) fn no_reference(subject: &str, version: i32) -> Fault {
        Fault::invalid_schema(format!(
            "No schema reference found for subject \"{subject}\" and version {version}"
        ))
    }

    pub(crate) fn not_permitted(why: impl Into<String>) -> Fault {
        Fault::new(42205, why)
    }

    pub(crate) fn invalid_subject(subject: &str) -> Fault {
        Fault::new(42208, format!("The specified subject '{subject}' is not valid."))
    }

    pub(crate) fn too_large() -> Fault {
        Fault::new(
            42209,
            "the schema is too large for a record; split it, and use references",
        )
    }

    /// The topic cannot be read or written.
    pub(crate) fn store(why: impl Display) -> Fault {
        Fault::new(50001, format!("topic `_schemas`: {why}"))
    }

    pub(crate) fn timeout() -> Fault {
        Fault::new(50002, "timed out waiting for topic `_schemas`; retry")
    }
}

impl From<ClientError> for Fault {
    fn from(error: ClientError) -> Fault {
        Fault::store(error)
    }
}

impl From<Refusal> for Fault {
    fn from(refusal: Refusal) -> Fault {
        Fault::new(refusal.status.as_u16().into(), refusal.message)
    }
}

impl From<Fault> for Refusal {
    fn from(fault: Fault) -> Refusal {
        Refusal::new(fault.status(), fault.message)
    }
}
