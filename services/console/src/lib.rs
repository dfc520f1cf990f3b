//! The web console: its pages, and the API behind them.

mod api;
mod bounds;
pub mod messages;
pub mod pages;
pub mod sql;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use registry::Registry;
use web::Cluster;

/// How long a query in SQL may take.
const QUERY_TIME: Duration = Duration::from_secs(120);

/// How a console is set up.
#[derive(Clone, Default)]
pub struct Settings {
    /// What of messages is not shown.
    pub masks: Vec<String>,
    /// What the node that serves knows of itself; `None` outside a node.
    pub node: Option<Arc<dyn Fn() -> views::NodeReport + Send + Sync>>,
    /// Where the schema registry is served, for the command lines of plans.
    pub registry_url: Option<String>,
}

/// The pages and their API. It asks the cluster through its users alone, whom the server signs in.
pub fn router(settings: Settings, _cluster: Cluster, registry: Registry) -> Router {
    let messages = messages::router(registry.clone(), &settings.masks);
    let source = messages::Source::new(registry.clone(), &settings.masks);
    pages::router()
        .merge(messages)
        .merge(sql::router(sql::Engine::default(), source, QUERY_TIME))
        .merge(api::router(settings, registry))
}
