//! Who somebody is: the mechanisms of SASL as bytes in and bytes out, credentials, and the rules that make principals.
//!
//! Time and entropy are arguments. No secret is shown by `Debug`, or stands in an error.

pub mod classes;
pub mod counted;
pub mod credential;
pub mod der;
mod exchange;
pub mod jaas;
pub mod jvm;
pub mod mapping;
pub mod plain;
mod protocol;
pub mod scram;
mod secret;
pub mod settings;

pub use exchange::{Authenticated, ClientExchange, Refusal, ServerExchange, ServerStep};
pub use protocol::SecurityProtocol;
pub use secret::Secret;
