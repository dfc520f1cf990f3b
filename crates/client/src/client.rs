//! What producer, consumer and admin share: connections by address, metadata, coordinators, and trying again.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use model::ErrorCode;
use model::acl::{Operation, Resource};
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use transport::OpenOptions;
use wire::Request;
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use crate::backoff::Backoff;
use crate::config::ClientConfig;
use crate::connection::{Boxed, Connection};
use crate::error::{BrokerError, ClientError};
use crate::metadata::{Broker, Metadata, Topic};
use crate::patience::{Patience, SILENCE};
use crate::serdes::Resources;

/// What to do about a topic that does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WhenMissing {
    /// Create the topic if the broker allows automatic creation, and wait until it exists.
    Create,
    /// Return an error.
    Fail,
}

/// A client for one cluster. Cheap to clone; all clones share connections and metadata.
#[derive(Clone, Debug)]
pub struct Client {
    inner: Arc<Inner>,
    resources: Arc<Resources>,
}

/// What a connection is for. Answers come in the order of requests: one that waits at the broker, for records or for the
/// members of a group, must not hold up others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Use {
    /// What is answered at once, and produce requests.
    Calls,
    /// Fetch requests.
    Fetches,
    /// The fetch requests of one consumer, by its number.
    FetchesOf(u64),
    /// The coordinators of groups.
    Groups,
    /// What a transaction asks of coordinators.
    Transactions,
    /// Queries that a broker forwards to the active controller. They wait while there is none.
    Forwarded,
    /// Requests that the caller has made, by the line it names.
    Line(u8),
}

/// What has a coordinator, by its number on the wire.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Coordinated {
    Group = 0,
    Transaction = 1,
}

/// The place of the connection to one address for one use: locked while it is being opened.
type Slot = Arc<tokio::sync::Mutex<Place>>;

/// The pause before it is told again that an address cannot be reached.
const REMINDER: Duration = Duration::from_secs(300);
/// How long the first connection may take before the next bootstrap server is tried too.
const NEXT_ATTEMPT: Duration = Duration::from_millis(700);

#[derive(Debug, Default)]
struct Place {
    connection: Option<Connection>,
    /// When the next failure to connect is to be told; `None` when the last attempt went well.
    tell_at: Option<Instant>,
    /// Whether one was told.
    is_told: bool,
    /// When the last attempt began, unless it went well.
    tried: Option<Instant>,
}

impl Place {
    /// The connection, where it can be used; one that cannot is closed.
    fn open(&mut self, max_idle: Option<Duration>) -> Option<&Connection> {
        self.connection
            .take_if(|it| !it.is_open() || max_idle.is_some_and(|limit| it.is_idle_for(limit)));
        self.connection.as_ref()
    }

    /// Whether the failure of an attempt is to be told: one that lasts, once in a while.
    fn failed(&mut self, began: Instant, now: Instant) -> bool {
        let is_due = now >= *self.tell_at.get_or_insert(began + SILENCE);
        if is_due {
            self.tell_at = Some(now + REMINDER);
            self.is_told = true;
        }
        is_due
    }
}

#[derive(Debug)]
struct Inner {
    config: ClientConfig,
    /// How each of its connections is opened.
    options: Arc<OpenOptions>,
    metadata: ArcSwap<Metadata>,
    slots: Mutex<BTreeMap<(Use, String), Slot>>,
    coordinators: Mutex<HashMap<String, Broker>>,
    /// How many second opinions were asked for; locked during one, and for a pause after it.
    second_opinions: Arc<tokio::sync::Mutex<usize>>,
}

impl Client {
    /// Creates a client with the default configuration. `bootstrap_servers` is a comma-separated list of
    /// `host:port`.
    pub fn of(bootstrap_servers: &str) -> Result<Client, ClientError> {
        Client::new(ClientConfig::default().bootstrap_servers(bootstrap_servers))
    }

    /// Creates a client. Loads certificates and keys immediately, and connects on first use.
    pub fn new(mut config: ClientConfig) -> Result<Client, ClientError> {
        if config.bootstrap_servers.is_empty() && config.bootstrap_controllers.is_empty() {
            return Err(ClientError::refused(
                "bootstrap.servers is empty; set at least one broker as host:port",
            ));
        }
        for address in config
            .bootstrap_servers
            .iter_mut()
            .chain(&mut config.bootstrap_controllers)
        {
            *address = crate::bootstrap::host_and_port(address, config.security_protocol)?;
        }
        let options = OpenOptions {
            client_id: config.client_id.clone(),
            connection_setup_timeout: config.connection_setup_timeout,
            request_timeout: config.request_timeout,
            security: config.security.read(config.security_protocol)?,
            ..OpenOptions::default()
        };
        Ok(Client {
            inner: Arc::new(Inner {
                config,
                options: Arc::new(options),
                metadata: ArcSwap::default(),
                slots: Mutex::default(),
                coordinators: Mutex::default(),
                second_opinions: Arc::default(),
            }),
            resources: Arc::default(),
        })
    }

    /// Replaces the resources that serializers and deserializers use, such as a schema registry client.
    /// Producers and consumers created from the returned client use them; earlier clones do not.
    #[must_use]
    pub fn with_resources(mut self, resources: Resources) -> Client {
        self.resources = Arc::new(resources);
        self
    }

    /// Returns the resources that serializers and deserializers use.
    pub fn resources(&self) -> &Resources {
        &self.resources
    }

    /// Connects to any broker, or fails after `timeout`. Use it in tools that should fail fast
    /// when the cluster is unreachable.
    pub async fn connect(&self, timeout: Duration) -> Result<(), ClientError> {
        let deadline = Instant::now() + timeout;
        let mut backoff = Backoff::new(self.config());
        loop {
            let error = match timeout_at(deadline, self.to_first_responding()).await {
                Ok(Ok(_)) => return Ok(()),
                Ok(Err(error)) => error,
                Err(_) => ClientError::Unreachable(self.config().bootstrap_servers.join(", ").into()),
            };
            if !error.is_retriable() || !backoff.wait(deadline).await {
                return Err(error);
            }
        }
    }

    /// A paused broker accepts a connection and never responds, so a slow attempt is joined by one to the next address.
    async fn to_first_responding(&self) -> Result<Connection, ClientError> {
        let addresses = self.config().bootstrap_servers.len() + self.config().bootstrap_controllers.len();
        let mut attempts = JoinSet::new();
        loop {
            if attempts.len() < addresses {
                let client = self.clone();
                attempts.spawn(async move { client.to_any().await });
            }
            if let Ok(Some(ended)) = tokio::time::timeout(NEXT_ATTEMPT, attempts.join_next()).await {
                return ended.unwrap_or(Err(ClientError::Closed));
            }
        }
    }

    /// Returns the client's configuration.
    pub fn config(&self) -> &ClientConfig {
        &self.inner.config
    }

    /// How its connections are opened, for who needs one of its own.
    pub(crate) fn open_options(&self) -> &Arc<OpenOptions> {
        &self.inner.options
    }

    /// Returns the cached cluster metadata, which is empty until a call first needs it.
    pub fn metadata(&self) -> Arc<Metadata> {
        self.inner.metadata.load_full()
    }

    /// The same without taking a share of it, for a moment.
    pub(crate) fn current_metadata(&self) -> arc_swap::Guard<Arc<Metadata>> {
        self.inner.metadata.load()
    }

    /// Returns a topic's metadata, from the cache if that is fresh. With [`WhenMissing::Fail`], fails
    /// immediately with `UNKNOWN_TOPIC_OR_PARTITION` if the topic does not exist.
    pub async fn topic(&self, name: &str, missing: WhenMissing) -> Result<Arc<Topic>, ClientError> {
        let what = format!("topic `{name}`");
        let found = self
            .retry(&what, || self.look_up_topic(name, missing, &what))
            .await?;
        found.map_err(|error| ClientError::broker(&what, error))
    }

    /// One look for a topic. The inner error is for good, the outer one may pass.
    async fn look_up_topic(
        &self,
        name: &str,
        missing: WhenMissing,
        what: &str,
    ) -> Result<Result<Arc<Topic>, BrokerError>, ClientError> {
        if let Some(entry) = self.metadata().topics.get(name)
            && entry.learned.elapsed() < self.config().metadata_max_age
            && let Ok(topic) = &entry.topic
        {
            return Ok(Ok(topic.clone()));
        }
        self.refresh_topics(&[name], missing).await?;
        let metadata = self.metadata();
        let error = match metadata.topics.get(name).map(|entry| &entry.topic) {
            Some(Ok(topic)) => return Ok(Ok(topic.clone())),
            Some(Err(error)) => error.clone(),
            None => ErrorCode::UnknownTopicOrPartition.into(),
        };
        if missing == WhenMissing::Fail && is_missing(&error) {
            return Ok(Err(error));
        }
        Err(ClientError::broker(what, error))
    }

    /// Fails where the cluster has kept one of these topics from this client. That is told once, so that the topic is
    /// asked for anew: the right may have been given since.
    pub(crate) fn check_denials<'a>(
        &self,
        topics: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), ClientError> {
        let metadata = self.current_metadata();
        let denied = topics.into_iter().find_map(|name| {
            let error = metadata.topics.get(name)?.topic.as_ref().err()?;
            error.is_denial().then_some((name, error))
        });
        let Some((name, error)) = denied else {
            return Ok(());
        };
        self.inner.metadata.rcu(|metadata| {
            let mut metadata = Metadata::clone(metadata);
            metadata.topics.remove(name);
            metadata
        });
        Err(ClientError::broker(format!("topic `{name}`"), error.clone()))
    }

    /// Asks for the topics of these names anew. Topics that do not exist become errors in the cache.
    pub(crate) async fn refresh_topics(
        &self,
        names: &[impl AsRef<str>],
        missing: WhenMissing,
    ) -> Result<(), ClientError> {
        self.refresh(&metadata_request(names, missing)).await
    }

    /// The same for topics whose leaders fail. A broker that is cut off from its controller names the old ones for ever:
    /// where it has no news, the others are asked in turn, and nobody waits for that.
    pub(crate) async fn look_for_leaders(
        &self,
        names: &[Arc<str>],
        missing: WhenMissing,
    ) -> Result<(), ClientError> {
        let before = self.metadata();
        self.refresh_topics(names, missing).await?;
        let after = self.metadata();
        if after.brokers.len() > 1
            && names.iter().all(|name| before.topic(name) == after.topic(name))
            && let Ok(mut turn) = self.inner.second_opinions.clone().try_lock_owned()
            && let Some(&broker) = after.brokers.keys().nth(*turn % after.brokers.len())
        {
            *turn = turn.wrapping_add(1);
            let (client, request) = (self.clone(), metadata_request(names, WhenMissing::Fail));
            tokio::spawn(async move {
                if let Err(error) = client.ask_second_opinion(broker, &request).await {
                    tracing::debug!(broker, %error, "metadata request to another broker failed");
                }
                let pause = client.config().retry_backoff_max;
                drop(client);
                tokio::time::sleep(pause).await;
                drop(turn);
            });
        }
        Ok(())
    }

    async fn ask_second_opinion(&self, broker: i32, request: &MetadataRequest) -> Result<(), ClientError> {
        let connection = self.to_broker(broker, Use::Calls).await?;
        let response = connection.call(request, self.config().request_timeout).await?;
        if response.error_code == 0 && self.metadata().is_behind(&response) {
            let now = Instant::now();
            self.inner
                .metadata
                .rcu(|metadata| metadata.updated(&response, now));
        }
        Ok(())
    }

    /// Refreshes the metadata of all topics, and evicts deleted topics from the cache.
    pub async fn refresh_all(&self) -> Result<Arc<Metadata>, ClientError> {
        let request = MetadataRequest {
            topics: None,
            allow_auto_topic_creation: false,
            ..MetadataRequest::default()
        };
        let began = Instant::now();
        self.retry("fetching metadata", async || self.refresh(&request).await)
            .await?;
        self.inner.metadata.rcu(|metadata| {
            let mut metadata = Metadata::clone(metadata);
            metadata.topics.retain(|_, entry| entry.learned >= began);
            metadata
        });
        Ok(self.metadata())
    }

    fn refresh<'a>(&'a self, request: &'a MetadataRequest) -> Boxed<'a, ()> {
        Box::pin(async move {
            let connection = self.to_any().await?;
            let response = connection.call(request, self.config().request_timeout).await?;
            if response.error_code == ErrorCode::RebootstrapRequired.code() {
                self.forget_brokers();
                let reason = "the broker returned REBOOTSTRAP_REQUIRED";
                return Err(ClientError::Unreachable(reason.into()));
            }
            if let Some(error) = BrokerError::from_code(response.error_code, None) {
                return Err(ClientError::broker("fetching metadata", error));
            }
            let now = Instant::now();
            self.inner
                .metadata
                .rcu(|metadata| metadata.updated(&response, now));
            Ok(())
        })
    }

    /// Has the next call begin at the bootstrap servers (KIP-1102). Calls under way keep their connections.
    fn forget_brokers(&self) {
        self.inner.metadata.rcu(|metadata| Metadata {
            brokers: BTreeMap::new(),
            controller: None,
            ..Metadata::clone(metadata)
        });
        self.inner.coordinators.lock().clear();
        self.inner.slots.lock().clear();
    }

    /// The brokers of the cluster, asked for when none is known.
    pub(crate) async fn brokers(&self) -> Result<BTreeMap<i32, Broker>, ClientError> {
        if self.metadata().brokers.is_empty() {
            self.refresh_topics(&[""; 0], WhenMissing::Fail).await?;
        }
        Ok(self.metadata().brokers.clone())
    }

    /// The brokers of the cluster, asked for anew when one is missing among those that are known.
    pub(crate) async fn brokers_with(&self, id: i32) -> Result<BTreeMap<i32, Broker>, ClientError> {
        if !self.metadata().brokers.contains_key(&id) {
            self.refresh_topics(&[""; 0], WhenMissing::Fail).await?;
        }
        Ok(self.metadata().brokers.clone())
    }

    /// Asks every broker, and yields the answers by id. Each try begins anew, with the brokers that the cluster lists
    /// then: one that has died is waited for only until it is fenced, and what it kept is with others by that time.
    pub(crate) async fn ask_every_broker<T, F>(
        &self,
        what: &str,
        ask: impl Fn(i32, Connection) -> F,
    ) -> Result<BTreeMap<i32, T>, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        self.retry(what, || async {
            self.refresh_topics(&[""; 0], WhenMissing::Fail).await?;
            // Nobody is put to work while one cannot be reached.
            let mut connections = Vec::new();
            for (id, broker) in self.metadata().brokers.clone() {
                connections.push((id, self.to_address(&broker.address(), Use::Calls).await?));
            }
            let mut answers = BTreeMap::new();
            for (id, connection) in connections {
                answers.insert(id, ask(id, connection).await?);
            }
            Ok(answers)
        })
        .await
    }

    /// A connection to an address, opened where there is none.
    pub(crate) async fn to_address(&self, address: &str, usage: Use) -> Result<Connection, ClientError> {
        let slot = self
            .inner
            .slots
            .lock()
            .entry((usage, address.to_owned()))
            .or_default()
            .clone();
        let mut place = slot.lock().await;
        if let Some(open) = place.open(self.config().connections_max_idle) {
            return Ok(open.clone());
        }
        let began = Instant::now();
        place.tried = Some(began);
        let opened = Connection::open(address, &self.inner.options).await;
        match &opened {
            Ok(connection) => {
                if place.is_told {
                    tracing::warn!("reconnected to {address}");
                }
                *place = Place {
                    connection: Some(connection.clone()),
                    ..Place::default()
                }
            }
            Err(ClientError::Authentication { .. }) => {}
            Err(error) if place.failed(began, Instant::now()) => {
                tracing::warn!("{error}; retrying");
            }
            Err(_) => {}
        }
        opened
    }

    /// Lets go of the connections of a use that has ended.
    pub(crate) fn forget_connections(&self, ended: Use) {
        self.inner.slots.lock().retain(|(usage, _), _| *usage != ended);
    }

    /// Whether it was given controllers and no brokers.
    pub(crate) fn asks_controllers(&self) -> bool {
        self.config().bootstrap_servers.is_empty()
    }

    /// A connection to the broker of an id.
    pub(crate) async fn to_broker(&self, id: i32, usage: Use) -> Result<Connection, ClientError> {
        let known = self.metadata().brokers.get(&id).map(Broker::address);
        match known {
            Some(address) => self.to_address(&address, usage).await,
            None => {
                self.refresh_topics(&[""; 0], WhenMissing::Fail).await?;
                let Some(address) = self.metadata().brokers.get(&id).map(Broker::address) else {
                    let reason = format!("broker {id} is not in the cluster metadata");
                    return Err(ClientError::Unreachable(reason.into()));
                };
                self.to_address(&address, usage).await
            }
        }
    }

    /// A connection to any broker: an open one, else one of the cluster, else one of the bootstrap servers. Addresses
    /// that have failed come last, so that those which never answer do not use up the time of every call.
    pub(crate) async fn to_any(&self) -> Result<Connection, ClientError> {
        let config = self.config();
        let slots: BTreeMap<String, Slot> = {
            let slots = self.inner.slots.lock();
            let calls = slots.iter().filter(|((usage, _), _)| *usage == Use::Calls);
            calls
                .map(|((_, address), slot)| (address.clone(), slot.clone()))
                .collect()
        };
        let open = slots.iter().filter_map(|(address, slot)| {
            let mut place = slot.try_lock().ok()?;
            Some((address, place.open(config.connections_max_idle)?.clone()))
        });
        // A service in a node names only that node, which cannot fail without the service.
        let rank = |(address, it): &(&String, Connection)| {
            (it.is_throttled(), !config.bootstrap_servers.contains(address))
        };
        if let Some((_, connection)) = open.min_by_key(rank) {
            return Ok(connection);
        }
        let metadata = self.metadata();
        let known = metadata.brokers.values().map(Broker::address);
        let mut failures: Vec<String> = Vec::new();
        let given = config
            .bootstrap_servers
            .iter()
            .chain(&config.bootstrap_controllers);
        let mut addresses: Vec<String> = known.chain(given.cloned()).collect();
        addresses.sort_by_cached_key(|address| {
            let place = slots.get(address)?.try_lock();
            place.map_or(Some(Instant::now()), |place| place.tried)
        });
        for address in addresses {
            match self.to_address(&address, Use::Calls).await {
                Ok(connection) => return Ok(connection),
                Err(error @ ClientError::Authentication { .. }) => return Err(error),
                Err(error) => failures.push(error.to_string()),
            }
        }
        failures.dedup();
        Err(ClientError::Unreachable(failures.join("; ").into()))
    }

    /// A connection for administrative requests: to a broker that passes them on, or to the active controller where
    /// controllers were given.
    pub(crate) async fn to_controller(&self) -> Result<Connection, ClientError> {
        if self.asks_controllers() {
            let address = self.active_controller().await?;
            return self.to_address(&address, Use::Calls).await;
        }
        self.brokers().await?;
        if let Some(id) = self.metadata().controller {
            match self.to_broker(id, Use::Calls).await {
                Ok(connection) => return Ok(connection),
                // It may have died, and any other passes requests on as well.
                Err(_) => self.refresh_topics(&[""; 0], WhenMissing::Fail).await?,
            }
        }
        self.to_any().await
    }

    /// Sends an administrative request until it is answered for good; `read` makes the outcome of an answer.
    pub(crate) async fn administer<R: Request, T>(
        &self,
        what: &str,
        request: &R,
        read: impl Fn(R::Response) -> Result<T, BrokerError>,
    ) -> Result<T, ClientError> {
        self.call_with_retries(what, || self.to_controller(), request, read)
            .await
    }

    /// The same for a query, on a connection of its own: while there is no controller it must not hold up other calls.
    pub(crate) async fn query_controller<R: Request, T>(
        &self,
        what: &str,
        request: &R,
        read: impl Fn(R::Response) -> Result<T, BrokerError>,
    ) -> Result<T, ClientError> {
        let connect = || async {
            // Every broker of a cluster with a quorum forwards, and the one that is named as controller may be paused.
            let via = match R::API_KEY == wire::ApiKey::DescribeQuorum && !self.asks_controllers() {
                true => self.to_any().await?,
                false => self.to_controller().await?,
            };
            self.to_address(via.address(), Use::Forwarded).await
        };
        self.call_with_retries(what, connect, request, read).await
    }

    async fn call_with_retries<R: Request, T, C: Future<Output = Result<Connection, ClientError>>>(
        &self,
        what: &str,
        connect: impl Fn() -> C,
        request: &R,
        read: impl Fn(R::Response) -> Result<T, BrokerError>,
    ) -> Result<T, ClientError> {
        self.retry(what, || async {
            let connection = connect().await?;
            let response = connection.call(request, self.config().request_timeout).await?;
            read(response).map_err(|error| ClientError::broker(what, error))
        })
        .await
    }

    /// The coordinator of a group, from the cache where it is known.
    pub(crate) async fn coordinator(&self, group: &str) -> Result<Broker, ClientError> {
        if let Some(known) = self.inner.coordinators.lock().get(group) {
            return Ok(known.clone());
        }
        let broker = self.find_coordinator(Coordinated::Group, group).await?;
        self.inner
            .coordinators
            .lock()
            .insert(group.to_owned(), broker.clone());
        Ok(broker)
    }

    /// Asks who coordinates a group or a transactional id at present.
    pub(crate) async fn find_coordinator(&self, kind: Coordinated, key: &str) -> Result<Broker, ClientError> {
        let request = FindCoordinatorRequest {
            key: key.into(),
            key_type: kind as i8,
            coordinator_keys: vec![key.into()],
        };
        let response = self
            .to_any()
            .await?
            .call(&request, self.config().request_timeout)
            .await?;
        // From version 4 on the answer is a list (KIP-699).
        let (id, host, port, code, message) = match response.coordinators.into_iter().next() {
            Some(found) => (
                found.node_id,
                found.host,
                found.port,
                found.error_code,
                found.error_message,
            ),
            None => (
                response.node_id,
                response.host,
                response.port,
                response.error_code,
                response.error_message,
            ),
        };
        if let Some(error) = BrokerError::from_code(code, message.as_deref()) {
            let (words, resource) = match kind {
                Coordinated::Group => ("group", Resource::group(key)),
                Coordinated::Transaction => ("transactional id", Resource::transactional_id(key)),
            };
            let what = format!("finding the coordinator of {words} `{key}`");
            return Err(ClientError::broker(
                what,
                error.needing(Operation::Describe, resource),
            ));
        }
        Ok(Broker {
            id,
            host: host.to_string(),
            port,
            rack: None,
        })
    }

    /// A connection to the coordinator of a group.
    pub(crate) async fn to_coordinator(&self, group: &str) -> Result<Connection, ClientError> {
        let broker = self.coordinator(group).await?;
        let connected = self.to_address(&broker.address(), Use::Groups).await;
        if connected.is_err() {
            self.forget_coordinator(group);
        }
        connected
    }

    /// Asks the coordinator of a group; `check` finds the error in the answer. When the coordinator has moved or is gone,
    /// the next try looks for it.
    pub(crate) async fn call_coordinator<R: Request>(
        &self,
        group: &str,
        request: &R,
        check: impl FnOnce(&R::Response) -> Result<(), ClientError>,
    ) -> Result<R::Response, ClientError> {
        let connection = self.to_coordinator(group).await?;
        let answered = connection.call(request, self.config().request_timeout).await;
        let checked = answered.and_then(|response| check(&response).map(|()| response));
        if let Err(error) = &checked {
            self.note_coordinator_error(group, error);
        }
        checked
    }

    /// Forgets a coordinator that an error shows to be none any more.
    pub(crate) fn note_coordinator_error(&self, group: &str, error: &ClientError) {
        let moved = matches!(
            error.code(),
            Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable)
        );
        if moved
            || matches!(
                error,
                ClientError::Disconnected { .. } | ClientError::TimedOut { .. } | ClientError::Unreachable(_)
            )
        {
            self.forget_coordinator(group);
        }
    }

    fn forget_coordinator(&self, group: &str) {
        self.inner.coordinators.lock().remove(group);
    }

    /// Tries until it succeeds, fails for good, or `default.api.timeout.ms` is over.
    pub(crate) async fn retry<T, F>(
        &self,
        what: &str,
        mut attempt: impl FnMut() -> F,
    ) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let timeout = self.config().default_api_timeout;
        let deadline = Instant::now() + timeout;
        let mut backoff = Backoff::new(self.config());
        let mut last = None;
        let mut patience = Patience::new(what.to_owned());
        loop {
            match patience.watch(timeout_at(deadline, Box::pin(attempt()))).await {
                Ok(Ok(done)) => {
                    patience.succeeded();
                    return Ok(done);
                }
                Ok(Err(error)) if !error.is_retriable() => return Err(error),
                Ok(Err(error)) => {
                    tracing::debug!(what, %error, "retrying");
                    patience.failed(&error);
                    last = Some(error);
                    if backoff.wait(deadline).await {
                        continue;
                    }
                }
                Err(_) => {}
            }
            return Err(last.unwrap_or_else(|| ClientError::TimedOut {
                what: what.into(),
                after: timeout,
            }));
        }
    }
}

fn metadata_request(names: &[impl AsRef<str>], missing: WhenMissing) -> MetadataRequest {
    let topics = names.iter().map(|name| MetadataRequestTopic {
        name: Some(name.as_ref().into()),
        ..MetadataRequestTopic::default()
    });
    MetadataRequest {
        topics: Some(topics.collect()),
        allow_auto_topic_creation: missing == WhenMissing::Create,
        ..MetadataRequest::default()
    }
}

/// Whether an error says that a topic is not there.
fn is_missing(error: &BrokerError) -> bool {
    matches!(
        error.code,
        ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(servers: &[&str]) -> Result<Client, ClientError> {
        Client::new(ClientConfig {
            bootstrap_servers: servers.iter().map(|server| (*server).to_owned()).collect(),
            ..ClientConfig::default()
        })
    }

    #[test]
    fn an_address_without_a_port_is_refused_with_an_example() {
        for bad in [&[][..], &["localhost"], &["localhost:"], &["a:1", "b:99999"]] {
            assert!(matches!(client(bad), Err(ClientError::Refused(_))), "{bad:?}");
        }
        assert!(client(&["[::1]:9092", "localhost:1"]).is_ok());
    }

    #[test]
    fn an_address_that_fails_for_long_is_told_once_in_a_while() {
        let (mut place, start) = (Place::default(), Instant::now());
        let at = |second| start + Duration::from_secs(second);
        let told = [1, 2, 3, 4, 302, 303].map(|second| place.failed(at(second - 1), at(second)));
        assert_eq!(told, [false, false, true, false, false, true]);
        assert!(
            Place::default().failed(at(0), at(10)),
            "an attempt that took long"
        );
    }

    #[tokio::test]
    async fn a_port_where_nobody_listens_is_named() {
        let free = "127.0.0.1:1";
        let error = client(&[free]).unwrap().to_any().await.unwrap_err();
        let text = error.to_string();
        assert!(
            text.contains(free) && text.contains("check the address and that the broker is running"),
            "{text}"
        );
    }
}
