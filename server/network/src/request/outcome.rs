//! What becomes of a request, for its connection to act on.

use std::fmt;
use std::task::{Context, Poll};

use wire::{DecodeError, EncodeError, Segment};

/// What became of a request, for its connection to act on.
pub enum Outcome {
    /// The frame of the answer.
    Answer(Vec<Segment>),
    /// The answer will come.
    Pending(Box<dyn Pending>),
    /// A request handler thread has to go on.
    Blocking(Box<dyn FnOnce() -> Outcome + Send>),
    /// There is no answer to this request.
    Nothing,
    /// The connection is to be closed.
    Close(CloseReason),
}

impl Outcome {
    /// The bytes of memory that it holds, when its request had so many.
    pub(crate) fn holds(&self, request_bytes: usize) -> usize {
        match self {
            Outcome::Answer(frame) => frame.iter().map(in_memory).sum(),
            Outcome::Pending(pending) => match pending.keeps() {
                Keeps::Request | Keeps::Turn => request_bytes,
                Keeps::Bytes(bytes) => bytes,
            },
            Outcome::Blocking(_) => request_bytes,
            Outcome::Nothing | Outcome::Close(_) => 0,
        }
    }
}

/// The bytes of a segment that are not in a file.
pub fn in_memory(segment: &Segment) -> usize {
    match segment {
        Segment::Bytes(bytes) => bytes.len(),
        Segment::File(_) => 0,
    }
}

impl fmt::Debug for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Answer(_) => f.write_str("Answer"),
            Outcome::Pending(_) => f.write_str("Pending"),
            Outcome::Blocking(_) => f.write_str("Blocking"),
            Outcome::Nothing => f.write_str("Nothing"),
            Outcome::Close(reason) => write!(f, "Close({reason})"),
        }
    }
}

/// An answer that will come.
pub trait Pending: Send {
    /// Ready with what became of it, which may be one more step.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Outcome>;

    /// What it holds of its request.
    fn keeps(&self) -> Keeps {
        Keeps::Request
    }

    /// Whether polling runs more of the handler, instead of only building the response.
    fn takes_steps(&self) -> bool {
        false
    }
}

/// What an answer that is not there yet still holds of its request, for the budget of requests' bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeps {
    /// Slices of it, and with them the whole.
    Request,
    /// All of it, and its turn: no request of its connection starts before there is one more step.
    Turn,
    /// Nothing; what it has instead takes so many bytes.
    Bytes(usize),
}

/// Why the broker closes a connection because of a request.
#[derive(Debug, thiserror::Error)]
pub enum CloseReason {
    #[error("malformed request: {0}")]
    Malformed(DecodeError),
    #[error("malformed {api} request (version {version}): {error}")]
    MalformedBody {
        api: &'static str,
        version: i16,
        error: DecodeError,
    },
    #[error("{0} requests are not supported on this listener")]
    UnservedApi(&'static str),
    #[error("unsupported version {version} of the {api} request")]
    UnsupportedVersion { api: &'static str, version: i16 },
    #[error("unexpected {0} request before SASL authentication; this listener requires SASL")]
    NoLogin(&'static str),
    #[error("SASL authentication failed")]
    RefusedLogin,
    #[error("{0}")]
    Handler(&'static str),
    #[error("cannot encode the response: {0}")]
    Encode(EncodeError),
    #[error("the {api} response of {bytes} bytes exceeds the size limit; request fewer items at a time")]
    LargeAnswer { api: &'static str, bytes: usize },
    #[error("the request was dropped without a response")]
    Abandoned,
}
