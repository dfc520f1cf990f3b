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

/// A client for any schema registry with Confluent's REST API. Cheap to clone; clones share their caches and
/// background thread, which stops when the last clone is dropped.
///
/// Its futures need no async runtime. A dropped future's request may still reach the registry. These methods
/// always send a request; only the serializers and deserializers use the caches.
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
    /// Creates a client with the default configuration; see
    /// [`RegistryConfig::url`](RegistryConfig#structfield.url).
    pub fn of(url: &str) -> Result<Registry, RegistryError> {
        Registry::new(RegistryConfig::default().url(url))
    }

    /// Creates a client. Certificates are loaded immediately; it connects on first use.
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
        started.map_err(|error| RegistryError::Unavailable(format!("cannot start a thread: {error}")))?;
        Ok(Registry::on(backend, config, Some(jobs)))
    }

    /// Creates an empty, private in-memory registry for tests. Like `mock://NAME`, it responds immediately,
    /// accepts every schema, compares schemas by their text, and does not check compatibility.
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

    /// Returns resources that contain this registry, for [`client::Client::with_resources`] and for streams
    /// applications.
    pub fn resources(&self) -> Resources {
        Resources::default().with(self.clone())
    }

    /// Returns the client's configuration.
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
            let broken = |_| Err(RegistryError::Schema("the schema parser panicked".to_owned()));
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

    /// Returns the id of the Kafka cluster that stores the schemas.
    pub async fn cluster_id(&self) -> Result<String, RegistryError> {
        let response: Value = self.ask("GET", "/v1/metadata/id".to_owned(), None).await?;
        Call::field(&response["scope"]["clusters"], "kafka-cluster")
    }

    /// Returns the compatibility level that is set for this subject itself, if any.
    pub async fn compatibility_override(
        &self,
        subject: &str,
    ) -> Result<Option<Compatibility>, RegistryError> {
        match self.ask("GET", config_path(Some(subject)), None).await {
            Err(error) if error.is_not_found() => Ok(None),
            response => Ok(Call::field(&response?, "compatibilityLevel").ok()),
        }
    }

    /// Lists what is configured for a subject besides its compatibility level, such as `normalize`.
    pub async fn other_config_keys(&self, subject: &str) -> Result<Vec<String>, RegistryError> {
        let config: serde_json::Map<String, Value> =
            match self.ask("GET", config_path(Some(subject)), None).await {
                Err(error) if error.is_not_found() => return Ok(Vec::new()),
                response => response?,
            };
        Ok(config
            .into_iter()
            .map(|(key, _)| key)
            .filter(|key| key != "compatibilityLevel")
            .collect())
    }

    /// Returns whether the latest version of a subject has metadata or rules, which [`Schema`] omits.
    pub async fn has_data_contract(&self, subject: &str) -> Result<bool, RegistryError> {
        let latest: Value = self
            .ask("GET", format!("{}/versions/latest", subject_path(subject)), None)
            .await?;
        Ok(latest["metadata"].is_object() || latest["ruleSet"].is_object())
    }

    /// Lists all subjects.
    pub async fn subjects(&self) -> Result<Vec<String>, RegistryError> {
        self.ask("GET", "/subjects".to_owned(), None).await
    }

    /// Lists the version numbers of a subject.
    pub async fn versions(&self, subject: &str) -> Result<Vec<i32>, RegistryError> {
        self.ask("GET", format!("{}/versions", subject_path(subject)), None)
            .await
    }

    /// Returns one version of a subject.
    pub async fn version(&self, subject: &str, version: Version) -> Result<Registered, RegistryError> {
        self.ask(
            "GET",
            format!("{}/versions/{version}", subject_path(subject)),
            None,
        )
        .await
    }

    /// Returns the schema with this id.
    pub async fn schema(&self, id: i32) -> Result<Schema, RegistryError> {
        self.ask("GET", format!("/schemas/ids/{id}"), None).await
    }

    /// Registers a schema under a subject, unless it is already registered there, and returns its id. An
    /// incompatible schema is rejected with status 409.
    pub async fn register(&self, subject: &str, schema: &Schema) -> Result<i32, RegistryError> {
        let (subject, schema) = (subject.to_owned(), schema.clone());
        self.call(move |call| call.register(&subject, &schema)).await
    }

    /// Returns the version under which a schema is registered in a subject, if any.
    pub async fn lookup(&self, subject: &str, schema: &Schema) -> Result<Option<Registered>, RegistryError> {
        let (subject, schema) = (subject.to_owned(), schema.clone());
        match self.call(move |call| call.lookup(&subject, &schema)).await {
            Err(error) if error.is_not_found() => Ok(None),
            found => found.map(Some),
        }
    }

    /// Checks a schema for compatibility with one version of a subject or, with `None`, with all versions
    /// that registration would check.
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

    /// Returns the effective compatibility level of a subject or, with `None`, the global level.
    pub async fn compatibility(&self, subject: Option<&str>) -> Result<Compatibility, RegistryError> {
        let path = format!("{}?defaultToGlobal=true", config_path(subject));
        Call::field(&self.ask("GET", path, None).await?, "compatibilityLevel")
    }

    /// Sets the compatibility level of a subject or, with `None`, the global level.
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

    /// Deletes a subject's compatibility override, so that the global level applies.
    pub async fn reset_compatibility(&self, subject: &str) -> Result<(), RegistryError> {
        self.ask::<Value>("DELETE", config_path(Some(subject)), None)
            .await
            .map(drop)
    }

    /// Deletes all versions of a subject and returns their numbers. Serializers and deserializers keep using
    /// cached ids.
    pub async fn delete_subject(&self, subject: &str, how: Deletion) -> Result<Vec<i32>, RegistryError> {
        let path = format!(
            "{}?permanent={}",
            subject_path(subject),
            how == Deletion::Permanent
        );
        self.ask("DELETE", path, None).await
    }

    /// Deletes one version and returns its number.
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
    RegistryError::Unavailable(format!("{QUEUE} requests are already queued; retry later"))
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
