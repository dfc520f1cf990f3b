//! The schema registry, in the protocol of Confluent's clients and on its topic.
//!
//! `record`, `state`, `compare` and `decide` are pure; `topic` reads `_schemas`, `leader` writes it, `rights` asks the
//! cluster about a user, and `api` is the protocol. Nothing runs between requests.

mod api;
mod compare;
mod decide;
mod fault;
pub mod formats;
mod guid;
mod leader;
mod metadata;
mod record;
mod rights;
mod shown;
mod state;
mod subject;
mod topic;

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use client::Uuid;
use parking_lot::Mutex;
use schemas::dynamic::Codec;
use serde_json::{Value, json};
use web::{Cluster, Refusal, User};

pub use api::router;
use fault::Fault;
use leader::Leader;
use rights::{Asker, Rights};
use state::{Entry, State};
use topic::Topic;

/// For so long a schema that was found by its id is believed to be there still.
const RECENT: Duration = Duration::from_secs(10);
/// How long that is looked into; a topic that is slower has its schemas served from memory.
const GLANCE: Duration = Duration::from_secs(2);
/// What the schemas that are kept parsed may weigh.
const CODEC_BYTES_MAX: usize = 128 << 20;

/// The schemas of a cluster. Cheap to clone; reads nothing before it is asked.
#[derive(Clone)]
pub struct Registry {
    topic: Arc<Topic>,
    leader: Arc<Leader>,
    rights: Arc<Rights>,
    codecs: Arc<Mutex<Codecs>>,
}

#[derive(Default)]
struct Codecs {
    /// By the topic and the offset of the schema's record; what cannot be parsed too.
    parsed: HashMap<(Option<Uuid>, i64), Result<Arc<Codec>, Fault>>,
    bytes: usize,
}

impl Registry {
    /// The registry of a cluster.
    pub fn new(cluster: Cluster) -> Registry {
        let topic = Arc::new(Topic::new(cluster));
        Registry {
            leader: Arc::new(Leader::new(topic.clone())),
            topic,
            rights: Arc::default(),
            codecs: Arc::default(),
        }
    }

    /// What reads and writes records of the schema with this id in the default context; 404 if the user sees none.
    pub async fn codec(&self, user: &User, id: i32) -> Result<Arc<Codec>, Refusal> {
        Ok(Box::pin(self.find_codec(user, id)).await?)
    }

    async fn find_codec(&self, user: &User, id: i32) -> Result<Arc<Codec>, Fault> {
        let asker = self.asker(user, self.recent().await);
        if let Ok(entry) = asker.by_id(id, "").await {
            return self.codec_of(&asker.state, entry).await;
        }
        let asker = self.asker(user, self.topic.current().await?);
        let entry = asker.by_id(id, "").await?;
        self.codec_of(&asker.state, entry).await
    }

    async fn codec_of(&self, state: &Arc<State>, entry: &Arc<Entry>) -> Result<Arc<Codec>, Fault> {
        let key = (state.topic, entry.offset);
        if let Some(known) = self.codecs.lock().parsed.get(&key) {
            return known.clone();
        }
        let (codecs, state, entry) = (self.codecs.clone(), state.clone(), entry.clone());
        // Who waits for a thread holds no text, and may find the work done.
        let parse = move || {
            if let Some(known) = codecs.lock().parsed.get(&key) {
                return known.clone();
            }
            let resolved = state.resolve(entry.context(), &entry.content)?;
            let codec = Codec::new(&resolved).map(Arc::new).map_err(Fault::invalid_schema);
            let bytes = (16 << 10) + codec.as_ref().map_or(0, |it| it.weight());
            let mut codecs = codecs.lock();
            if codecs.bytes + bytes > CODEC_BYTES_MAX {
                *codecs = Codecs::default();
            }
            codecs.bytes += bytes;
            codecs.parsed.insert(key, codec.clone());
            codec
        };
        web::aside(parse).await?
    }

    /// The HTTP API without HTTP, as clients of version 8 get it: with `guid`, `ts` and `deleted`, and a `schemaType` for
    /// Avro too. `method` is a `Method` or its name; the bare text of a schema comes as a string.
    pub async fn ask(
        &self,
        user: &User,
        method: impl AsRef<str>,
        path_and_query: &str,
        body: Option<Value>,
    ) -> (StatusCode, Value) {
        outcome(
            match api::Request::new(method.as_ref(), path_and_query, body.unwrap_or_default()) {
                Ok(request) => Box::pin(api::answer(self, user, &request)).await,
                Err(fault) => Err(fault),
            },
        )
    }

    /// Whether a version of the subject has this id, be it soft deleted. Asked in the service's own name.
    pub async fn subject_has(&self, subject: &str, id: i32) -> Result<bool, Refusal> {
        let subject = subject::normal(subject);
        let has = |state: Arc<State>| state.with_id(id).any(|it| it.subject == subject);
        Ok(has(self.recent().await) || has(self.topic.current().await?))
    }

    /// A state that is good for finding a schema by its id, and for nothing that it lacks.
    async fn recent(&self) -> Arc<State> {
        let (state, age) = self.topic.remembered();
        if state.topic.is_none() || age < RECENT {
            return state;
        }
        drop(state);
        // What comes of it is remembered.
        tokio::time::timeout(GLANCE, self.topic.current()).await.ok();
        self.topic.remembered().0
    }

    fn asker<'a>(&'a self, user: &'a User, state: Arc<State>) -> Asker<'a> {
        Asker {
            user,
            state,
            rights: &self.rights,
            topic: &self.topic,
        }
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry").finish_non_exhaustive()
    }
}

fn outcome(answer: Result<Value, Fault>) -> (StatusCode, Value) {
    match answer {
        Ok(shown) => (StatusCode::OK, shown),
        Err(fault) => (
            fault.status(),
            json!({"error_code": fault.code, "message": fault.message}),
        ),
    }
}
