//! What the services over HTTP share: listening, TLS, bounds, signing in, and the guard against other sites.
//!
//! The services are clients of the cluster, each request in the name of who sent it (`docs/design/services.md`).
//! Nothing here decides what somebody may do: the cluster does.

mod address;
mod aside;
mod body;
mod certificate;
mod cluster;
mod guard;
mod guesses;
pub mod json;
mod login;
mod permit;
mod proxies;
mod refusal;
mod seats;
mod server;
mod session;
mod stall;
pub mod testing;
mod unread;
mod user;

pub use address::{Address, Listener};
pub use aside::{THREAD_PREFIX, aside};
pub use body::BODY_MAX;
pub use certificate::certificate_in;
pub use cluster::{Cluster, Credentials, Mechanism, SignIn};
pub use guard::has_tls;
pub use permit::{Costly, Permit};
pub use proxies::TrustedProxy;
pub use refusal::Refusal;
pub use server::{Certificate, Server, Service, Settings, Site, StartError};
pub use session::session_router;
pub use user::User;
