//! What every mechanism of SASL is, on either side: bytes in, bytes out, and at the end who it was.

/// Who a client has proved to be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authenticated {
    /// The name of the principal, without `User:`.
    pub name: String,
    /// Whether the proof was a delegation token.
    pub by_token: bool,
    /// When the proof ends, in milliseconds since 1970, if it does.
    pub expires_ms: Option<i64>,
}

/// Why an exchange failed. Neither text holds a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct Refusal {
    /// What the other side may be told: the same for a user that does not exist and for a wrong password.
    pub told: String,
    /// What this side's log may say.
    pub reason: String,
    /// The user who tried to authenticate, if that user exists: an unknown name may be a misplaced password.
    pub user: Option<String>,
}

impl Refusal {
    /// One whose reason the other side may know.
    pub fn openly(reason: impl Into<String>) -> Refusal {
        let reason = reason.into();
        Refusal {
            told: reason.clone(),
            reason,
            user: None,
        }
    }

    /// Names the existing user who tried to authenticate.
    pub(crate) fn with_user(mut self, user: &str) -> Refusal {
        self.user = Some(user.to_owned());
        self
    }

    /// A client wants to act as somebody else than it proves to be (CVE-2017-12610).
    pub(crate) fn of_impersonation() -> Refusal {
        Refusal::openly(
            "Authentication failed: Client requested an authorization id that is different from username",
        )
    }
}

/// What a server does with a client's message.
#[derive(Debug, PartialEq, Eq)]
pub enum ServerStep {
    /// Sends this and waits for more.
    Challenge(Vec<u8>),
    /// Sends this, which may be empty, and knows who it is.
    Done(Vec<u8>, Authenticated),
}

/// The server's side of one authentication.
pub trait ServerExchange: Send {
    /// Takes the client's next message; `now_ms` counts from 1970.
    fn step(&mut self, message: &[u8], now_ms: i64) -> Result<ServerStep, Refusal>;

    /// Whether the next step may take more than microseconds, though its message is short.
    fn is_costly(&self) -> bool {
        true
    }
}

/// The client's side of one authentication.
pub trait ClientExchange: Send {
    /// The first message.
    fn begin(&mut self) -> Vec<u8>;

    /// Takes the server's answer: what to send next, or `None` when the server has proved all that it has to.
    fn step(&mut self, answer: &[u8]) -> Result<Option<Vec<u8>>, Refusal>;
}
