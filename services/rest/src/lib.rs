//! Producing, consuming and administering over HTTP, in the shape of the REST proxy v2 and v3; and a topic as
//! server-sent events. All is done by Kafka clients in the name of who asks: nothing here decides about rights.

mod call;
mod canonical;
mod events;
mod failure;
mod format;
mod instances;
mod lookup;
mod producers;
mod showing;
mod timestamp;
mod v2;
mod v3;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use registry::Registry;
use web::Cluster;

/// A batch that decompresses to more is not read.
const BATCH_BYTES_MAX: usize = 32 << 20;

/// After so long on a thread that all share, a request takes up no further record before the others have had their turn.
const TURN: Duration = Duration::from_millis(50);

/// The bounds of what lives between requests. Consumer instances and streams are counted by [`web::Permit`].
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// A consumer instance or a producer that was not used for so long is dropped.
    pub idle: Duration,
    /// Producers that are kept; each serves one user.
    pub producers: usize,
    /// How often a stream shows that it lives, and looks whether its user is still valid.
    pub keep_alive: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            idle: Duration::from_secs(300),
            producers: 64,
            keep_alive: Duration::from_secs(10),
        }
    }
}

/// What requests share.
struct Service {
    registry: Registry,
    limits: Limits,
    cluster_id: OnceLock<String>,
    producers: producers::Producers,
    instances: instances::Instances,
}

/// The routes under `/topics`, `/brokers`, `/consumers` and `/v3`. Nothing runs before their first request.
/// They never use the cluster's own identity: each request brings its user.
pub fn router(_: Cluster, registry: Registry) -> Router {
    router_within(registry, Limits::default())
}

/// The same within other limits.
pub fn router_within(registry: Registry, limits: Limits) -> Router {
    let service = Arc::new(Service {
        registry,
        limits,
        cluster_id: OnceLock::new(),
        producers: producers::Producers::default(),
        instances: instances::Instances::default(),
    });
    let tables = [
        ("", v2::ROUTES),
        ("/consumers/{group}/instances/{instance}", v2::INSTANCE_ROUTES),
        ("/v3/clusters", v3::ROOT),
        ("/v3/clusters/{cluster}", v3::ROUTES),
    ];
    let mount = |router, (prefix, routes)| call::mount(router, &service, prefix, routes);
    tables.into_iter().fold(Router::new(), mount)
}
