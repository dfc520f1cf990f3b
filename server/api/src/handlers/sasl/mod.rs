//! The requests of a login, where none is due: on a listener without SASL, and after a login. One that is due never gets to
//! a handler: the gate of its connection takes it, `dispatch/gate.rs`.

pub mod sasl_authenticate;
pub mod sasl_handshake;
