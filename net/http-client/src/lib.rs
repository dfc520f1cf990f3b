//! The blocking HTTP client for OAuth providers, schema registries and OTLP collectors.
//!
//! `ureq` speaks the protocol. This crate sets the policy for proxies, redirects, credentials and limits. Requests are
//! rare, so no connection is kept. No error contains a path, a query, a header value or a password.

mod client;
mod error;
mod proxy;
mod tls;
mod url;

pub use client::{Client, Headers, Options, Request, Response};
pub use error::Error;
pub use proxy::Proxies;
pub use url::Url;
