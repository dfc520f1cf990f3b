//! The client of a registry: a thread that does the asking, and the calls that applications make themselves.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::{Duration, Instant};

use client::Resources;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::oneshot;

use crate::config::RegistryConfig;
use crate::error::RegistryError;
use crate::http::{Http, escape};
use crate::memory::Memory;
use crate::protocol::{
    Backend, Call, Compatibility, Deletion, Registered, Schema, Verdict, Version, subject_path,
};

/// How many calls may wait for the thread.
const QUEUE: usize = 256;
/// Parsers of schemas recurse.
const STACK: usize = 16 << 20;

type Job = Box<dyn FnOnce() + Send>;

/// A client of a schema registry that speaks Confluent's protocol. Cheap to clone; clones share their caches and their
/// thread, which ends with the last of them.
///
/// Its futures need no runtime. One that is dropped may have reached the registry. The methods here ask every time; only
/// the formats keep answers.
#[derive(Clone)]
pub struct Registry {
    shared: Arc<(Backend, RegistryConfig)>,
    /// A registry in memory needs no thread.
    jobs: Option<SyncSender<Job>>,
    #[cfg(any(feature = "avro", feature = "json-schema", feature = "protobuf"))]
    pub(crate) caches: Arc<crate::formats::Caches>,
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry").finish_non_exhaustive()
    }
}

impl Registry {
    /// A client with the default settings; see [`RegistryConfig::url`](RegistryConfig#structfield.url).
    pub fn of(url: &str) -> Result<Registry, RegistryError> {
        Registry::new(RegistryConfig::default().url(url))
    }

    /// A client; reads its certificates now, and connects when it is first used.
    pub fn new(config: RegistryConfig) -> Result<Registry, RegistryError> {
        if let Some(name) = config.url.strip_prefix("mock://") {
            return Ok(Registry::on(Backend::Memory(Memory::named(name)), config, None));
        }
        let backend = Backend::Http(Http::new(&config)?);
        let (jobs, waiting) = sync_channel::<Job>(QUEUE);
        let thread = std::thread::Builder::new()
            .name("schema-registry".to_owned())
            .stack_size(STACK);
        let started = thread.spawn(move || waiting.into_iter().for_each(|job| job()));
        started.map_err(|error| RegistryError::Unavailable(format!("no thread to ask it: {error}")))?;
        Ok(Registry::on(backend, config, Some(jobs)))
    }

    /// An empty registry in memory that nobody else has, for tests. Like `mock://NAME`, it answers at once, takes every
    /// schema, tells them apart by their text, and does not judge compatibility.
    pub fn in_memory() -> Registry {
        Registry::on(
            Backend::Memory(Memory::default()),
            RegistryConfig::default(),
            None,
        )
    }

    fn on(backend: Backend, config: RegistryConfig, jobs: Option<SyncSender<Job>>) -> Registry {
        Registry {
            shared: Arc::new((backend, config)),
            jobs,
            #[cfg(any(feature = "avro", feature = "json-schema", feature = "protobuf"))]
            caches: Arc::default(),
        }
    }

    /// Resources with this registry, for [`client::Client::with_resources`] and for streams.
    pub fn resources(&self) -> Resources {
        Resources::default().with(self.clone())
    }

    /// The settings it was made with.
    pub fn config(&self) -> &RegistryConfig {
        &self.shared.1
    }

    #[cfg(any(feature = "avro", feature = "json-schema", feature = "protobuf"))]
    pub(crate) fn is_in_memory(&self) -> bool {
        self.jobs.is_none()
    }

    /// Has the thread do some work, and gives `done` what came of it, exactly once. The time runs from now: whatever is
    /// ahead in the queue ends earlier, so that waiting there is bounded too.
    pub(crate) fn submit<T: 'static>(
        &self,
        work: impl FnOnce(&Call<'_>) -> Result<T, RegistryError> + Send + 'static,
        done: impl FnOnce(Result<T, RegistryError>) + Send + 'static,
    ) {
        const DAY: Duration = Duration::from_secs(86_400);
        let (shared, config) = (self.shared.clone(), self.config());
        let deadline = Instant::now() + config.connect_timeout.min(DAY) + config.read_timeout.min(DAY);
        let done = Outcome(Some(Box::new(done)));
        let job = move || {
            let call = Call {
                backend: &shared.0,
                config: &shared.1,
                deadline,
            };
            let broken = |_| {
                Err(RegistryError::Schema(
                    "a parser broke down on the schema".to_owned(),
                ))
            };
            done.tell(catch_unwind(AssertUnwindSafe(|| work(&call))).unwrap_or_else(broken));
        };
        match &self.jobs {
            Some(jobs) => drop(jobs.try_send(Box::new(job))),
            None => job(),
        }
    }

    async fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Call<'_>) -> Result<T, RegistryError> + Send + 'static,
    ) -> Result<T, RegistryError> {
        let (tell, told) = oneshot::channel();
        self.submit(work, move |outcome| drop(tell.send(outcome)));
        told.await.unwrap_or_else(|_| Err(overloaded()))
    }

    async fn ask<T>(
        &self,
        method: &'static str,
        path: String,
        body: Option<Value>,
    ) -> Result<T, RegistryError>
    where
        T: DeserializeOwned + Send + 'static,
    {
        self.call(move |call| call.ask(method, &path, body)).await
    }

    /// The names of all subjects.
    pub async fn subjects(&self) -> Result<Vec<String>, RegistryError> {
        self.ask("GET", "/subjects".to_owned(), None).await
    }

    /// The numbers of a subject's versions.
    pub async fn versions(&self, subject: &str) -> Result<Vec<i32>, RegistryError> {
        self.ask("GET", format!("{}/versions", subject_path(subject)), None)
            .await
    }

    /// One version of a subject.
    pub async fn version(&self, subject: &str, version: Version) -> Result<Registered, RegistryError> {
        self.ask(
            "GET",
            format!("{}/versions/{version}", subject_path(subject)),
            None,
        )
        .await
    }

    /// The schema of an id.
    pub async fn schema(&self, id: i32) -> Result<Schema, RegistryError> {
        self.ask("GET", format!("/schemas/ids/{id}"), None).await
    }

    /// Makes a schema the next version of a subject, unless it is one already, and gives its id. One that is not
    /// compatible is refused with status 409.
    pub async fn register(&self, subject: &str, schema: &Schema) -> Result<i32, RegistryError> {
        let (subject, schema) = (subject.to_owned(), schema.clone());
        self.call(move |call| call.register(&subject, &schema)).await
    }

    /// The version that a schema is of a subject, if it is one.
    pub async fn lookup(&self, subject: &str, schema: &Schema) -> Result<Option<Registered>, RegistryError> {
        let (subject, schema) = (subject.to_owned(), schema.clone());
        match self.call(move |call| call.lookup(&subject, &schema)).await {
            Err(error) if error.is_not_found() => Ok(None),
            found => found.map(Some),
        }
    }

    /// Whether a schema is compatible with a version of a subject; with `None`, with all that registering would look at.
    pub async fn check_compatibility(
        &self,
        subject: &str,
        version: Option<Version>,
        schema: &Schema,
    ) -> Result<Verdict, RegistryError> {
        let version = version.map(|version| format!("/{version}")).unwrap_or_default();
        let path = format!(
            "/compatibility{}/versions{version}?verbose=true",
            subject_path(subject)
        );
        self.ask("POST", path, Some(json!(schema))).await
    }

    /// What holds for a subject, be it its own setting or the registry's; with `None`, the registry's.
    pub async fn compatibility(&self, subject: Option<&str>) -> Result<Compatibility, RegistryError> {
        let path = format!("{}?defaultToGlobal=true", config_path(subject));
        Call::field(&self.ask("GET", path, None).await?, "compatibilityLevel")
    }

    /// Sets what is demanded of a subject's new versions; with `None`, of all that have no setting of their own.
    pub async fn set_compatibility(
        &self,
        subject: Option<&str>,
        level: Compatibility,
    ) -> Result<(), RegistryError> {
        let body = json!({ "compatibility": level });
        self.ask::<Value>("PUT", config_path(subject), Some(body))
            .await
            .map(drop)
    }

    /// Takes a subject's own setting away.
    pub async fn reset_compatibility(&self, subject: &str) -> Result<(), RegistryError> {
        self.ask::<Value>("DELETE", config_path(Some(subject)), None)
            .await
            .map(drop)
    }

    /// Deletes all versions of a subject, and gives their numbers. Formats go on with the ids that they know.
    pub async fn delete_subject(&self, subject: &str, how: Deletion) -> Result<Vec<i32>, RegistryError> {
        let path = format!(
            "{}?permanent={}",
            subject_path(subject),
            how == Deletion::Permanent
        );
        self.ask("DELETE", path, None).await
    }

    /// Deletes one version, and gives its number.
    pub async fn delete_version(
        &self,
        subject: &str,
        version: Version,
        how: Deletion,
    ) -> Result<i32, RegistryError> {
        let is_permanent = how == Deletion::Permanent;
        let path = format!(
            "{}/versions/{version}?permanent={is_permanent}",
            subject_path(subject)
        );
        self.ask("DELETE", path, None).await
    }
}

fn config_path(subject: Option<&str>) -> String {
    subject.map_or("/config".to_owned(), |subject| {
        format!("/config/{}", escape(subject))
    })
}

pub(crate) fn overloaded() -> RegistryError {
    RegistryError::Unavailable(format!("{QUEUE} calls wait for it already; try again later"))
}

type Done<T> = Box<dyn FnOnce(Result<T, RegistryError>) + Send>;

/// Who waits for a job: told also when the queue has no room for it.
struct Outcome<T>(Option<Done<T>>);

impl<T> Outcome<T> {
    fn tell(mut self, outcome: Result<T, RegistryError>) {
        if let Some(done) = self.0.take() {
            done(outcome);
        }
    }
}

impl<T> Drop for Outcome<T> {
    fn drop(&mut self) {
        if let Some(done) = self.0.take() {
            done(Err(overloaded()));
        }
    }
}
