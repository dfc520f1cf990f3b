//! Which ids the schema registry has for which subjects, for the topics that take no other records.
//!
//! A broker does not read the registry: the binary gives it somebody to ask. A yes is remembered for a minute. A no never
//! is, since a producer registers its schema and uses it at once.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::oneshot;

const REMEMBERED: Duration = Duration::from_secs(60);
const REMEMBERED_MAX: usize = 16_384;

/// Asks whether a subject has the schema of an id. It must not block; where it cannot say, it drops the sender.
pub type AskRegistry = Box<dyn Fn(String, i32, oneshot::Sender<bool>) + Send + Sync>;

/// An id as a record of a topic names it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SchemaId {
    pub topic: Arc<str>,
    /// `key` or `value`.
    pub part: &'static str,
    pub id: i32,
}

/// See the module.
#[derive(Default)]
pub struct SchemaIds {
    ask: OnceLock<AskRegistry>,
    known: Mutex<HashMap<SchemaId, Instant>>,
}

impl SchemaIds {
    pub fn ask_of(&self, ask: AskRegistry) {
        // The first stays.
        let _ = self.ask.set(ask);
    }

    pub fn is_known(&self, id: &SchemaId) -> bool {
        self.known
            .lock()
            .get(id)
            .is_some_and(|at| at.elapsed() < REMEMBERED)
    }

    /// `None` where the registry cannot say.
    pub async fn ask(&self, id: &SchemaId) -> Option<bool> {
        let (tell, told) = oneshot::channel();
        self.ask.get()?(format!("{}-{}", id.topic, id.part), id.id, tell);
        let has = told.await.ok()?;
        let mut known = self.known.lock();
        if known.len() >= REMEMBERED_MAX {
            known.clear();
        }
        if has {
            known.insert(id.clone(), Instant::now());
        }
        Some(has)
    }
}
