//! The server behind a small router, with real brokers where somebody signs in.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod bounds;
mod guards;
mod signing_in;

use axum::Router;
use axum::routing::{get, post};
use bytes::Bytes;
use web::testing::Served;
use web::{Cluster, Refusal, Service, Settings, User};

fn router() -> Router {
    let who = get(async |user: User| {
        user.client().describe_cluster().await?;
        Ok::<_, Refusal>(format!("{} by {}", user.name(), user.client().config().client_id))
    });
    Router::new()
        .route("/who", who.clone())
        .route("/api/who", who)
        .route("/ui/", get(async || "page"))
        .route("/size", post(async |body: Bytes| body.len().to_string()))
}

/// A cluster that is never asked.
fn nowhere() -> Cluster {
    Cluster::open("127.0.0.1:1")
}

fn served(settings: Settings, router: Router) -> Served {
    Served::start_with(settings, nowhere(), vec![(Service::Console, router)])
}
