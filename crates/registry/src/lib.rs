//! The schema registry, in the protocol of Confluent's clients and on its topic.

pub mod formats;

use std::sync::Arc;

use axum::Router;
use axum::http::StatusCode;
use schemas::dynamic::Codec;
use serde_json::{Value, json};
use web::{Cluster, Refusal, User};

/// The schemas of a cluster. Cheap to clone; reads nothing before it is asked.
#[derive(Clone)]
pub struct Registry {
    _cluster: Cluster,
}

impl Registry {
    /// The registry of a cluster.
    pub fn new(cluster: Cluster) -> Registry {
        Registry { _cluster: cluster }
    }

    /// What reads and writes records of the schema with this id; 404 if the user sees none.
    pub async fn codec(&self, _user: &User, id: i32) -> Result<Arc<Codec>, Refusal> {
        Err(Refusal::not_found(format!("Schema {id} not found")))
    }

    /// The HTTP API without HTTP. `method` is a `Method` or its name; what is no JSON comes as a string.
    pub async fn ask(
        &self,
        _user: &User,
        method: impl AsRef<str>,
        _path_and_query: &str,
        _body: Option<Value>,
    ) -> (StatusCode, Value) {
        let status = match method.as_ref() == "GET" {
            true => StatusCode::NOT_FOUND,
            false => StatusCode::METHOD_NOT_ALLOWED,
        };
        (
            status,
            json!({"error_code": status.as_u16(), "message": status.to_string()}),
        )
    }

    /// Whether a version of the subject has this id. Asked in the service's own name.
    pub async fn subject_has(&self, _subject: &str, _id: i32) -> Result<bool, Refusal> {
        Ok(false)
    }
}

/// The HTTP API, but for `/`.
pub fn router(_registry: Registry) -> Router {
    Router::new()
}
