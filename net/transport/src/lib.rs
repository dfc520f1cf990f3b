//! Framed connections over TCP, for both sides of them: the broker's reactor and whoever asks a broker.
//!
//! Below [`RequestConnection`] it knows frames and sockets, nothing of what a frame says. No runtime is started here.

mod connection;
mod frame;
pub mod jvm;
pub mod keys;
pub mod listen_url;
mod options;
mod request;
mod reset;
mod sasl;
mod security;
mod send;
pub mod tls;

pub use self::security::{Security, SettingError, Settings};
pub use connection::{ConnectionError, FramedConnection};
pub use frame::{ForeignProtocol, FrameBuffer, FrameError};
pub use options::TcpOptions;
pub use request::{ExpectedNode, Lookup, OpenOptions, RequestConnection, RequestError, Versions};
pub use reset::ResetHandle;
pub use sasl::{Login, jaas_file, jaas_path, provider_tls};
pub use send::{SendQueue, Sent};
