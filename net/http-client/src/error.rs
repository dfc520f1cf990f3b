//! Why a request has no response.

use std::io::ErrorKind;

/// Why a request has no response. A status such as 404 or 503 is a response.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A proxy or TLS setting is invalid. A retry cannot succeed.
    #[error("{0}")]
    Config(String),
    /// The server redirects in a way that is not allowed. A retry cannot succeed.
    #[error("refusing to follow a redirect (status {status}): {reason}")]
    Redirect { status: u16, reason: String },
    /// The connection failed or timed out, or the response is malformed or too large.
    #[error("{0}")]
    Transfer(String),
}

pub(crate) fn describe(error: ureq::Error) -> String {
    match error {
        ureq::Error::Timeout(_) => "timed out".to_owned(),
        ureq::Error::Io(error) if error.kind() == ErrorKind::UnexpectedEof => error.kind().to_string(),
        ureq::Error::Io(error) => error.to_string(),
        ureq::Error::Protocol(_) => {
            "the response is not valid HTTP; check the scheme and the port".to_owned()
        }
        other => other.to_string(),
    }
}
