//! The mechanisms of SASL in which a third party vouches for a client: OAUTHBEARER and GSSAPI, both sides.
//!
//! A server's exchange never waits: threads of their own keep its keys fresh, and end with the server. A client's
//! exchange is made by a call that may wait for the third party, so it belongs on a thread that may block.

mod fresh;
pub mod gssapi;
mod held;
pub mod oauthbearer;
mod settings;
mod system;

pub use security::settings::{SettingError, Settings};

/// Why a client has nothing to show to a server. It holds no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    /// The third party did not answer, or was in trouble: another try may succeed.
    #[error("{0}")]
    Unreachable(String),
    /// It said no, or what this side holds is of no use: another try would end the same way.
    #[error("{0}")]
    Refused(String),
}
