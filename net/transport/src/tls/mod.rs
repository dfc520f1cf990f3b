//! TLS for both sides: stores of keys and certificates, who is trusted, the handshake, and the records after it
//! (`docs/design/security.md`).
//!
//! Nothing below TLS 1.2 and no suite without authenticated encryption and forward secrecy can be had, whatever is set.

mod acceptor;
mod certificate;
mod connector;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod handshake;
mod incoming;
mod outgoing;
mod records;
mod revocation;
mod roots;
mod self_made;
mod settings;
pub mod stores;
mod suites;
#[cfg(test)]
mod tests;
mod trust;

pub use rustls;

pub use self::acceptor::Acceptor;
pub use self::certificate::{Certificate, OtherName};
pub use self::connector::Connector;
pub(crate) use self::handshake::Verdict;
pub use self::handshake::{HandshakeError, Session};
pub(crate) use self::incoming::Incoming;
pub(crate) use self::outgoing::Outgoing;
pub(crate) use self::records::RECORD_MAX;
pub use self::self_made::{SelfMade, SelfMadeError, self_made};
pub use self::settings::provider;
pub use self::trust::Trusted;
