//! The typed configuration of a node.

pub use replication::Durability;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use model::BrokerId;
use model::config::{ConfigError, NOT_ENFORCED, Value};

use super::access::{AuditConfig, AuthorizerConfig};
use super::cleaner::CleanerConfig;
use super::cluster::{Address, LeadersConfig, QuorumConfig, ReplicationConfig, Roles, SessionsConfig};
use super::collector::CollectorConfig;
use super::consumer_groups::{ConsumerGroupsConfig, consumer_groups};
use super::disks::DisksConfig;
use super::given::Properties;
use super::listeners::{Endpoint, Listener, Listeners, Texts, host_and_port, invalid};
use super::log_dir_moves::LogDirMovesConfig;
use super::of_listener::ListenerConfig;
use super::reader::{ConfigErrors, Mistakes, Reader};
use super::references::{References, in_dynamic_secrets};
use super::remote::RemoteConfig;
use super::sasl::SaslConfig;
use super::scrubber::ScrubberConfig;
use super::secured::SecuredConfig;
use super::security_keys::{is_shadowed, refuse_unread, remove_replaced};
use super::share_groups::ShareGroupsConfig;
use super::share_partitions::SharePartitionsConfig;
use super::streams_groups::StreamsGroupsConfig;
use super::tokens::TokensConfig;
use super::transactions::TransactionsConfig;
use super::web::WebConfig;
use super::zookeeper;
use crate::config::Versions;

/// Everything a node is told at its start.
#[derive(Clone)]
pub struct NodeConfig {
    /// The node's number.
    pub node_id: BrokerId,
    /// What it does.
    pub roles: Roles,
    /// Where it stands.
    pub rack: Option<String>,
    /// What it binds.
    pub listeners: Vec<Listener>,
    /// What it tells clients, for each listener that is theirs; empty for one that is a controller only.
    pub advertised: Vec<Endpoint>,
    /// What it tells other nodes of its controller's listeners; empty for one that is a broker only.
    pub advertised_controllers: Vec<Endpoint>,
    /// The name of the listener by which brokers reach each other, in capitals; of no use to a controller only.
    pub inter_broker_listener: String,
    /// `controller.listener.names`, in capitals; by the first of them a broker speaks to controllers.
    pub controller_listeners: Vec<String>,
    /// The quorum of controllers.
    pub quorum: QuorumConfig,
    /// How it keeps in touch with the controller.
    pub sessions: SessionsConfig,
    /// How followers fetch.
    pub replication: ReplicationConfig,
    /// Who leads.
    pub leaders: LeadersConfig,
    /// The data directories, at least one.
    pub log_dirs: Vec<PathBuf>,
    /// Those of the data directories that take no new partitions.
    pub cordoned_log_dirs: Vec<PathBuf>,
    /// What is done about one that fails.
    pub disks: DisksConfig,
    /// The directory of the metadata log.
    pub metadata_log_dir: PathBuf,
    /// Connections, requests and threads.
    pub network: NetworkConfig,
    /// Logins.
    pub sasl: SaslConfig,
    /// TLS, and how other nodes are reached.
    pub secured: SecuredConfig,
    /// Answers to fetches.
    pub fetch: FetchConfig,
    /// How topics come and go.
    pub topics: TopicsConfig,
    /// Upkeep of logs.
    pub logs: LogsConfig,
    /// Compaction.
    pub cleaner: CleanerConfig,
    /// Tiered storage.
    pub remote: RemoteConfig,
    /// Scrubbing.
    pub scrubber: ScrubberConfig,
    /// Balancing and draining.
    pub balancer: balancer::Settings,
    /// Moves between log directories.
    pub log_dir_moves: LogDirMovesConfig,
    /// Idempotent producers.
    pub producers: ProducersConfig,
    /// Groups and their offsets.
    pub groups: GroupsConfig,
    /// Groups of the consumer protocol.
    pub consumer_groups: ConsumerGroupsConfig,
    /// Share groups.
    pub share_groups: ShareGroupsConfig,
    /// Transactions.
    pub transactions: TransactionsConfig,
    /// Delegation tokens.
    pub tokens: TokensConfig,
    /// Share groups, at the leaders of partitions.
    pub share_partitions: SharePartitionsConfig,
    /// Streams groups.
    pub streams_groups: StreamsGroupsConfig,
    /// How quotas are reckoned.
    pub quotas: QuotasConfig,
    /// How ACLs are enforced, if they are.
    pub authorizer: Option<AuthorizerConfig>,
    /// The audit log, if there is one.
    pub audit: Option<AuditConfig>,
    /// Where metrics are pushed to, if anywhere.
    pub collector: Option<CollectorConfig>,
    /// The console, the schema registry and the REST proxy.
    pub web: WebConfig,
    /// The most bytes of metrics that a client pushes at a time.
    pub telemetry_max_bytes: usize,
    /// The metadata log.
    pub metadata_log: MetadataLogConfig,
    /// What was given, for the defaults of topics; references to `config.providers` are resolved.
    pub properties: Properties,
    /// The same as DescribeConfigs shows it.
    pub(crate) described: Properties,
}

/// Without what was given: that has the secrets.
impl std::fmt::Debug for NodeConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeConfig")
            .field("node_id", &self.node_id)
            .field("roles", &self.roles)
            .field("log_dirs", &self.log_dirs)
            .finish_non_exhaustive()
    }
}

/// Connections, requests and threads.
#[derive(Clone, Debug)]
pub struct NetworkConfig {
    /// Threads that own connections.
    pub network_threads: usize,
    /// Threads for requests that may wait for a disk.
    pub io_threads: usize,
    /// Requests that may wait for an I/O thread.
    pub queued_max_requests: usize,
    /// Bytes of requests in the broker; `None` for a quarter of the memory.
    pub queued_max_request_bytes: Option<usize>,
    /// Which versions of the APIs are served.
    pub versions: Versions,
    /// Where probes are answered.
    pub http_listener: Option<Address>,
    /// SO_SNDBUF; `None` for the system's choice.
    pub socket_send_buffer_bytes: Option<usize>,
    /// SO_RCVBUF; `None` for the system's choice.
    pub socket_receive_buffer_bytes: Option<usize>,
    /// The largest request.
    pub socket_request_max_bytes: usize,
    /// Connections that may wait to be accepted.
    pub socket_listen_backlog_size: i32,
    /// TCP_CONGESTION; `None` for the system's choice.
    pub congestion_control: Option<String>,
    /// Connections at one time.
    pub max_connections: usize,
    /// Connections of one address.
    pub max_connections_per_ip: usize,
    /// Addresses with another limit.
    pub max_connections_per_ip_overrides: Vec<(String, usize)>,
    /// Connections taken a second, over all listeners.
    pub max_connection_creation_rate: u32,
    /// What listeners have for themselves, by their names in capitals.
    pub(crate) of_listeners: BTreeMap<String, ListenerConfig>,
    /// A silent connection is closed after this.
    pub connections_max_idle_ms: i64,
    /// A new connection without a complete request is closed after this; 0 for never.
    pub first_request_timeout_ms: i64,
    /// A client that does not read is disconnected after this; 0 for never.
    pub write_timeout_ms: i64,
    /// A connection that produces without idempotence is not read while its oldest request is this old.
    pub pipelining_window_ms: u64,
    /// A write on a network thread that takes longer moves writes to the request handlers for a while. It has no key: only a
    /// profiler, under which every write is slow, has a reason to change it.
    pub slow_write_ms: u64,
}

/// Answers to fetches.
#[derive(Clone, Debug)]
pub struct FetchConfig {
    /// The most bytes of one answer.
    pub max_bytes: i32,
    /// Incremental sessions kept.
    pub session_cache_slots: usize,
    /// The most partitions one answer of DescribeTopicPartitions lists.
    pub max_request_partition_size_limit: usize,
}

/// How topics come and go.
#[derive(Clone, Debug)]
pub struct TopicsConfig {
    /// Partitions of a topic made without a number.
    pub num_partitions: i32,
    /// Replicas of a topic made without a number.
    pub default_replication_factor: i16,
    /// Whether asking for a topic makes it.
    pub auto_create: bool,
    /// Whether topics can be deleted.
    pub delete_enable: bool,
    /// The most partitions of all topics together.
    pub max_partitions: usize,
}

/// Upkeep of logs.
#[derive(Clone, Debug)]
pub struct LogsConfig {
    /// What an acknowledgement means, where the topic does not say.
    pub durability: Durability,
    /// How often old segments are looked for.
    pub retention_check_interval_ms: i64,
    /// When the first look comes.
    pub initial_task_delay_ms: i64,
    /// How often recovery points are written down.
    pub flush_offset_checkpoint_interval_ms: i64,
    /// How often log start offsets are written down.
    pub flush_start_offset_checkpoint_interval_ms: i64,
    /// How often high watermarks are written down.
    pub high_watermark_checkpoint_interval_ms: i64,
    /// Threads per directory that open and close logs.
    pub recovery_threads_per_data_dir: usize,
}

/// Idempotent producers.
#[derive(Clone, Debug)]
pub struct ProducersConfig {
    /// How often forgotten producers are looked for.
    pub id_expiration_check_interval_ms: i64,
}

/// Over which time quotas are averaged.
#[derive(Clone, Copy, Debug)]
pub struct QuotasConfig {
    /// Of bytes, time and connections.
    pub window_ms: i64,
    /// Of changes to the cluster.
    pub controller_window_ms: i64,
}

/// Groups and their offsets.
#[derive(Clone, Debug)]
pub struct GroupsConfig {
    /// The shortest session timeout.
    pub min_session_timeout_ms: i32,
    /// The longest session timeout.
    pub max_session_timeout_ms: i32,
    /// How long a new group waits for more members.
    pub initial_rebalance_delay_ms: i32,
    /// The most members.
    pub max_size: usize,
    /// The longest metadata of an offset.
    pub offset_metadata_max_bytes: usize,
    /// Partitions of `__consumer_offsets`.
    pub offsets_topic_num_partitions: i32,
    /// Replicas of `__consumer_offsets`.
    pub offsets_topic_replication_factor: i16,
    /// Segments of `__consumer_offsets`.
    pub offsets_topic_segment_bytes: i32,
    /// Offsets of a group without members are kept this long.
    pub offsets_retention_ms: i64,
    /// How often old offsets are looked for.
    pub offsets_retention_check_interval_ms: i64,
    /// How long a commit may take.
    pub offsets_commit_timeout_ms: i32,
}

/// The metadata log.
#[derive(Clone, Debug)]
pub struct MetadataLogConfig {
    /// A snapshot after this many bytes.
    pub max_record_bytes_between_snapshots: u64,
    /// A snapshot after this time; 0 for never.
    pub max_snapshot_interval_ms: i64,
    /// Segments.
    pub segment_bytes: i32,
    /// Segments, by age.
    pub segment_ms: i64,
    /// What is kept beyond the newest snapshot; negative for everything.
    pub retention_bytes: i64,
    /// How long it is kept; negative for ever.
    pub retention_ms: i64,
}

impl NodeConfig {
    /// The typed configuration of what was given; what was not given has its default.
    ///
    /// # Errors
    /// Every value that is wrong by itself or does not fit the others.
    pub fn from_properties(properties: Properties) -> Result<NodeConfig, ConfigErrors> {
        let (config, mistakes) = NodeConfig::with_mistakes(properties);
        mistakes.or(config)
    }

    /// The same, with defaults in the place of what is wrong.
    pub(super) fn with_mistakes(mut properties: Properties) -> (NodeConfig, Mistakes) {
        let (references, unresolved) = References::resolve(&mut properties);
        let mistakes = Mistakes::default();
        let node_id = {
            let reader = Reader {
                properties: &properties,
                mistakes: &mistakes,
            };
            reader.check_every_value();
            refuse_what_is_not_enforced(&reader);
            node_id(&reader)
        };
        for name in ["node.id", "broker.id"] {
            properties.insert(name.to_owned(), node_id.0.to_string());
        }
        let reader = Reader {
            properties: &properties,
            mistakes: &mistakes,
        };
        let mut config = read(&reader, node_id);
        config
            .secured
            .check(&reader, &config.listeners, &config.inter_broker_listener);
        config.check_web(&reader);
        refuse_unread(&reader, &config);
        if let Err(mistake) =
            check_per_ip_limits(PER_IP_LIMITS.map(|key| properties.get(key).map(String::as_str)))
        {
            mistakes.add(mistake);
        }
        let mistakes = mistakes.filter_map(|mistake| {
            let follows = unresolved.iter().any(|it| it.key() == mistake.key());
            (!follows).then(|| references.redact(mistake))
        });
        unresolved.into_iter().for_each(|mistake| mistakes.add(mistake));
        config.described = references.described(&properties);
        config.secured.references = references;
        config.properties = properties;
        (config, mistakes)
    }

    /// The same node with settings that it got while it runs. What only a restart changes is as it was, and so is what the
    /// node was told at its start.
    ///
    /// # Errors
    /// Every value that is wrong by itself or does not fit the others.
    pub fn with_running(&self, settings: &Properties) -> Result<NodeConfig, ConfigErrors> {
        let mistakes = Mistakes::default();
        let mut properties = self.properties.clone();
        for (name, text) in settings {
            remove_replaced(&mut properties, name, text);
        }
        let effective = settings.iter().filter(|(name, _)| !is_shadowed(settings, name));
        properties.extend(effective.map(|(name, text)| (name.clone(), text.clone())));
        let reader = Reader {
            properties: &properties,
            mistakes: &mistakes,
        };
        reader.check_every_value();
        let listeners = running_listeners(&reader, self);
        for mistake in in_dynamic_secrets(&self.properties, settings) {
            mistakes.add(mistake);
        }
        let mut now = NodeConfig {
            sasl: self.sasl.read_again(&reader, &listeners),
            listeners,
            cleaner: CleanerConfig::read(&reader),
            remote: RemoteConfig::read(&reader),
            transactions: TransactionsConfig::read(&reader),
            network: network(&reader),
            replication: ReplicationConfig::read(&reader),
            logs: logs(&reader),
            secured: SecuredConfig::read(&reader, self.secured.controller_protocol),
            consumer_groups: consumer_groups(&reader),
            share_groups: ShareGroupsConfig::read(&reader),
            scrubber: ScrubberConfig::read(&reader),
            balancer: balancer::Settings::read(|name| reader.value(name)),
            log_dir_moves: LogDirMovesConfig::read(&reader),
            share_partitions: SharePartitionsConfig::read(&reader),
            streams_groups: StreamsGroupsConfig::read(&reader),
            cordoned_log_dirs: cordoned_log_dirs(&reader, &self.log_dirs),
            disks: DisksConfig::read(&reader),
            ..self.clone()
        };
        now.secured.references = self.secured.references.without(settings);
        mistakes
            .filter_map(|it| Some(now.secured.references.redact(it)))
            .or(now)
    }
}

fn read(reader: &Reader<'_>, node_id: BrokerId) -> NodeConfig {
    let roles = Roles::read(reader);
    let controller_listeners = controller_listeners(reader);
    let texts = listener_texts(reader, roles, &controller_listeners);
    let listeners = Listeners::read(&texts, reader.mistakes, local_host_name);
    let inter_broker_listener = inter_broker_listener(reader, &listeners);
    zookeeper::check_listener(reader, &listeners, &inter_broker_listener);
    let log_dirs = log_dirs(reader);
    let first_dir = || log_dirs.first().cloned().unwrap_or_default();
    NodeConfig {
        node_id,
        roles,
        sasl: SaslConfig::read(reader, &listeners.bound),
        rack: reader.text("broker.rack"),
        inter_broker_listener,
        listeners: listeners.bound,
        advertised: listeners.advertised,
        advertised_controllers: listeners.controllers,
        controller_listeners,
        quorum: QuorumConfig::read(reader, node_id, roles),
        secured: SecuredConfig::read(reader, listeners.controller_protocol),
        sessions: SessionsConfig::read(reader),
        replication: ReplicationConfig::read(reader),
        leaders: LeadersConfig::read(reader),
        metadata_log_dir: reader
            .text("metadata.log.dir")
            .map_or_else(first_dir, PathBuf::from),
        cordoned_log_dirs: cordoned_log_dirs(reader, &log_dirs),
        disks: DisksConfig::read(reader),
        log_dirs,
        network: network(reader),
        fetch: FetchConfig {
            max_bytes: reader.number("fetch.max.bytes"),
            session_cache_slots: reader.number("max.incremental.fetch.session.cache.slots"),
            max_request_partition_size_limit: reader.number("max.request.partition.size.limit"),
        },
        topics: TopicsConfig {
            num_partitions: reader.number("num.partitions"),
            default_replication_factor: reader.number("default.replication.factor"),
            auto_create: reader.flag("auto.create.topics.enable"),
            delete_enable: reader.flag("delete.topic.enable"),
            max_partitions: reader.number("max.partitions"),
        },
        logs: logs(reader),
        cleaner: CleanerConfig::read(reader),
        remote: RemoteConfig::read(reader),
        scrubber: ScrubberConfig::read(reader),
        balancer: balancer::Settings::read(|name| reader.value(name)),
        log_dir_moves: LogDirMovesConfig::read(reader),
        producers: ProducersConfig {
            id_expiration_check_interval_ms: reader.number("producer.id.expiration.check.interval.ms"),
        },
        groups: groups(reader),
        consumer_groups: consumer_groups(reader),
        share_groups: ShareGroupsConfig::read(reader),
        transactions: TransactionsConfig::read(reader),
        tokens: TokensConfig::read(reader),
        streams_groups: StreamsGroupsConfig::read(reader),
        quotas: quotas(reader),
        share_partitions: SharePartitionsConfig::read(reader),
        authorizer: AuthorizerConfig::read(reader),
        audit: AuditConfig::read(reader),
        collector: CollectorConfig::read(reader),
        web: WebConfig::read(reader),
        telemetry_max_bytes: reader.number("telemetry.max.bytes"),
        metadata_log: metadata_log(reader),
        properties: Properties::default(),
        described: Properties::default(),
    }
}

fn refuse_what_is_not_enforced(reader: &Reader<'_>) {
    for name in NOT_ENFORCED {
        let text = reader.properties.get(name);
        if let Some(text) = text.filter(|text| !text.trim().is_empty()) {
            let what =
                "it must not be set: this plugin is not supported, so its checks would not be enforced";
            reader.wrong(name, text, what);
        }
    }
}

fn node_id(reader: &Reader<'_>) -> BrokerId {
    let by_old_name = reader.integer("broker.id").filter(|id| *id >= 0);
    let id = match (reader.integer("node.id"), by_old_name) {
        (Some(id), Some(old)) if id != old => {
            reader.wrong(
                "broker.id",
                &old.to_string(),
                format!("it must equal node.id={id}"),
            );
            id
        }
        (Some(id), _) | (None, Some(id)) => id,
        (None, None) => {
            reader.missing(
                "node.id",
                "it must be an integer that is unique in the cluster, such as 1",
            );
            0
        }
    };
    // The table keeps it within 32 bits.
    BrokerId(i32::try_from(id).unwrap_or_default())
}

fn controller_listeners(reader: &Reader<'_>) -> Vec<String> {
    let names = reader.list("controller.listener.names").unwrap_or_default();
    if names.is_empty() && zookeeper::coordinates(reader.properties) {
        return vec![zookeeper::CONTROLLER.to_owned()];
    }
    if names.is_empty() {
        let expected = "it must be the name of the controller listener, such as CONTROLLER; a controller \
             also needs CONTROLLER://:9093 in `listeners`";
        reader.missing("controller.listener.names", expected);
    }
    names.iter().map(|name| name.to_uppercase()).collect()
}

fn listener_texts(reader: &Reader<'_>, roles: Roles, controller_names: &[String]) -> Texts {
    let mut texts = Texts {
        roles,
        listeners: reader.list("listeners").unwrap_or_default(),
        advertised: reader.list("advertised.listeners"),
        protocol_map: reader.text("listener.security.protocol.map").unwrap_or_default(),
        controller_names: controller_names.to_vec(),
    };
    zookeeper::add_listener(reader, &mut texts);
    texts
}

/// The listeners of a running node: those that others have been told of are as at its start.
fn running_listeners(reader: &Reader<'_>, at_start: &NodeConfig) -> Vec<Listener> {
    let texts = listener_texts(reader, at_start.roles, &at_start.controller_listeners);
    // Nothing is advertised anew, so no name has to be looked up.
    let wanted = Listeners::read(&texts, reader.mistakes, String::new).bound;
    let mut told = at_start.listeners.iter().filter(|it| at_start.has_told_of(it));
    if let Some(lacking) = told.find(|it| !wanted.contains(it)) {
        let expected = format!(
            "{} is advertised and cannot be changed dynamically; change it in the configuration file and \
             restart the node",
            lacking.endpoint
        );
        reader.wrong("listeners", &texts.listeners.join(","), expected);
    }
    wanted
}

/// The name clients are told when a listener has no host: this machine's, if it resolves here.
fn local_host_name() -> String {
    let uname = rustix::system::uname();
    let name = uname.nodename().to_string_lossy();
    match std::net::ToSocketAddrs::to_socket_addrs(&(name.as_ref(), 0)) {
        Ok(_) => name.into_owned(),
        Err(_) => "localhost".to_owned(),
    }
}

/// The name of the listener by which brokers reach each other.
fn inter_broker_listener(reader: &Reader<'_>, listeners: &Listeners) -> String {
    let by_name = reader.text("inter.broker.listener.name");
    // With one listener for clients there is nothing to choose. What is wrong already would only be told once more.
    if let (None, [only]) = (&by_name, listeners.advertised.as_slice()) {
        return only.name.clone();
    }
    let (key, name) = match by_name {
        Some(name) => ("inter.broker.listener.name", name.to_uppercase()),
        None => (
            "security.inter.broker.protocol",
            reader.text("security.inter.broker.protocol").unwrap_or_default(),
        ),
    };
    let advertised = &listeners.advertised;
    if !advertised.is_empty() && !advertised.iter().any(|endpoint| endpoint.name == name) {
        let expected = "it must name an advertised listener; set inter.broker.listener.name";
        reader.wrong(key, &name, expected);
    }
    name
}

fn log_dirs(reader: &Reader<'_>) -> Vec<PathBuf> {
    let (key, given) = match reader.value("log.dirs") {
        Some(Value::List(dirs)) => ("log.dirs", dirs),
        _ => ("log.dir", reader.list("log.dir").unwrap_or_default()),
    };
    if given.is_empty() {
        reader.wrong(key, "", "it must name at least one directory");
    }
    let mut dirs: Vec<PathBuf> = Vec::new();
    for dir in given {
        if dir.is_empty() || dir_called(&dirs, Path::new(&dir)).is_some() {
            reader.wrong(key, &dir, "entries must be non-empty and unique");
        }
        dirs.push(PathBuf::from(dir));
    }
    dirs
}

/// A directory as clients are told of it: from the root, and without spare slashes. Tools compare these as texts.
pub fn whole_path(dir: &Path) -> PathBuf {
    let whole = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    whole.components().collect()
}

/// The one of some directories that a name means, whether that is as it was configured or as clients are told.
pub fn dir_called<'a>(dirs: &'a [PathBuf], name: &Path) -> Option<&'a PathBuf> {
    let name = whole_path(name);
    dirs.iter().find(|dir| whole_path(dir) == name)
}

/// `*` means all of them.
fn cordoned_log_dirs(reader: &Reader<'_>, log_dirs: &[PathBuf]) -> Vec<PathBuf> {
    const KEY: &str = "cordoned.log.dirs";
    let given = reader.list(KEY).unwrap_or_default();
    if given == ["*"] {
        return log_dirs.to_vec();
    }
    let mut cordoned = Vec::new();
    for name in given {
        if let Some(dir) = dir_called(log_dirs, Path::new(&name)) {
            cordoned.push(dir.clone());
        } else {
            reader.wrong(KEY, &name, "each entry must be one of log.dirs, or * for all");
        }
    }
    cordoned
}

fn network(reader: &Reader<'_>) -> NetworkConfig {
    NetworkConfig {
        network_threads: reader.threads("num.network.threads"),
        io_threads: reader.threads("num.io.threads"),
        queued_max_requests: reader.number("queued.max.requests"),
        queued_max_request_bytes: reader.size("queued.max.request.bytes").filter(|bytes| *bytes > 0),
        socket_send_buffer_bytes: reader.size_if_given("socket.send.buffer.bytes"),
        socket_receive_buffer_bytes: reader.size_if_given("socket.receive.buffer.bytes"),
        socket_request_max_bytes: reader.number("socket.request.max.bytes"),
        socket_listen_backlog_size: reader.number("socket.listen.backlog.size"),
        congestion_control: reader.text("socket.congestion.control"),
        max_connections: reader.number("max.connections"),
        max_connections_per_ip: reader.number("max.connections.per.ip"),
        max_connections_per_ip_overrides: per_ip_overrides(reader),
        max_connection_creation_rate: reader.number("max.connection.creation.rate"),
        connections_max_idle_ms: reader.number("connections.max.idle.ms"),
        first_request_timeout_ms: reader.number("connections.first.request.timeout.ms"),
        write_timeout_ms: reader.number("connections.write.timeout.ms"),
        pipelining_window_ms: reader.number("produce.pipelining.window.ms"),
        // A write to the page cache alone never takes this long.
        slow_write_ms: 50,
        of_listeners: ListenerConfig::read_all(reader),
        http_listener: http_listener(reader),
        versions: match reader.flag("unstable.api.versions.enable") {
            true => Versions::Unstable,
            false => Versions::Stable,
        },
    }
}

fn http_listener(reader: &Reader<'_>) -> Option<Address> {
    const KEY: &str = "http.listener";
    let text = reader.text(KEY)?;
    let address = host_and_port(&text).map(|(host, port)| Address { host, port });
    if address.is_none() {
        reader.wrong(KEY, &text, "it must be host:port");
    }
    address
}

/// The limit of connections for each address, and its exceptions.
pub const PER_IP_LIMITS: [&str; 2] = ["max.connections.per.ip", "max.connections.per.ip.overrides"];

/// Checks the values of [`PER_IP_LIMITS`] together.
pub fn check_per_ip_limits([limit, overrides]: [Option<&str>; 2]) -> Result<(), ConfigError> {
    if limit.is_some_and(|it| it.trim().parse() == Ok(0)) && overrides.is_none_or(|it| !it.contains(':')) {
        let expected = "no client could connect; 0 requires max.connections.per.ip.overrides";
        return Err(invalid(PER_IP_LIMITS[0], "0", expected));
    }
    Ok(())
}

fn per_ip_overrides(reader: &Reader<'_>) -> Vec<(String, usize)> {
    const KEY: &str = "max.connections.per.ip.overrides";
    let limit_of = |item: &str| {
        let (address, limit) = item.rsplit_once(':')?;
        Some((address.to_owned(), limit.parse().ok()?))
    };
    let mut overrides = Vec::new();
    for item in reader.text(KEY).unwrap_or_default().split(',').map(str::trim) {
        match limit_of(item) {
            Some(limit) => overrides.push(limit),
            None if item.is_empty() => {}
            None => reader.wrong(KEY, item, "each entry must be address:count"),
        }
    }
    overrides
}

fn logs(reader: &Reader<'_>) -> LogsConfig {
    LogsConfig {
        durability: match reader.text("log.durability").as_deref() {
            Some("pagecache") => Durability::PageCache,
            _ => Durability::Fsync,
        },
        retention_check_interval_ms: reader.number("log.retention.check.interval.ms"),
        initial_task_delay_ms: reader.number("log.initial.task.delay.ms"),
        flush_offset_checkpoint_interval_ms: reader.number("log.flush.offset.checkpoint.interval.ms"),
        flush_start_offset_checkpoint_interval_ms: reader
            .number("log.flush.start.offset.checkpoint.interval.ms"),
        high_watermark_checkpoint_interval_ms: reader.number("replica.high.watermark.checkpoint.interval.ms"),
        recovery_threads_per_data_dir: reader.threads("num.recovery.threads.per.data.dir"),
    }
}

fn quotas(reader: &Reader<'_>) -> QuotasConfig {
    // Of the samples the newest is not full yet.
    let window_ms = |samples: &'static str, seconds: &'static str| {
        let full = (reader.number::<i64>(samples) - 1).max(1);
        full.saturating_mul(reader.number::<i64>(seconds))
            .saturating_mul(1_000)
    };
    QuotasConfig {
        window_ms: window_ms("quota.window.num", "quota.window.size.seconds"),
        controller_window_ms: window_ms(
            "controller.quota.window.num",
            "controller.quota.window.size.seconds",
        ),
    }
}

fn groups(reader: &Reader<'_>) -> GroupsConfig {
    let groups = GroupsConfig {
        min_session_timeout_ms: reader.number("group.min.session.timeout.ms"),
        max_session_timeout_ms: reader.number("group.max.session.timeout.ms"),
        initial_rebalance_delay_ms: reader.number("group.initial.rebalance.delay.ms"),
        max_size: reader.number("group.max.size"),
        offset_metadata_max_bytes: reader.number("offset.metadata.max.bytes"),
        offsets_topic_num_partitions: reader.number("offsets.topic.num.partitions"),
        offsets_topic_replication_factor: reader.number("offsets.topic.replication.factor"),
        offsets_topic_segment_bytes: reader.number("offsets.topic.segment.bytes"),
        offsets_retention_ms: reader
            .number::<i64>("offsets.retention.minutes")
            .saturating_mul(60_000),
        offsets_retention_check_interval_ms: reader.number("offsets.retention.check.interval.ms"),
        offsets_commit_timeout_ms: reader.number("offsets.commit.timeout.ms"),
    };
    if groups.min_session_timeout_ms > groups.max_session_timeout_ms {
        let most = groups.max_session_timeout_ms;
        reader.wrong(
            "group.min.session.timeout.ms",
            &groups.min_session_timeout_ms.to_string(),
            format!("it must not exceed group.max.session.timeout.ms={most}"),
        );
    }
    groups
}

fn metadata_log(reader: &Reader<'_>) -> MetadataLogConfig {
    MetadataLogConfig {
        max_record_bytes_between_snapshots: reader.number("metadata.log.max.record.bytes.between.snapshots"),
        max_snapshot_interval_ms: reader.number("metadata.log.max.snapshot.interval.ms"),
        segment_bytes: reader.number("metadata.log.segment.bytes"),
        segment_ms: reader.number("metadata.log.segment.ms"),
        retention_bytes: reader.number("metadata.max.retention.bytes"),
        retention_ms: reader.number("metadata.max.retention.ms"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use testkit::settings;

    fn error(more: &[(&str, &str)]) -> String {
        NodeConfig::from_properties(settings(more))
            .unwrap_err()
            .to_string()
    }

    #[test]
    fn a_node_needs_four_keys_and_has_defaults_for_the_rest() {
        let config = NodeConfig::from_properties(settings(&[])).unwrap();
        assert_eq!(config.node_id, BrokerId(1));
        assert_eq!(config.log_dirs, [PathBuf::from("/tmp/kafka-logs")]);
        assert_eq!(config.metadata_log_dir, PathBuf::from("/tmp/kafka-logs"));
        assert_eq!(config.logs.durability, Durability::Fsync);
        assert_eq!(config.network.queued_max_request_bytes, None);
        assert_eq!(config.network.socket_receive_buffer_bytes, None);
        assert_eq!(config.groups.offsets_retention_ms, 7 * 24 * 3600 * 1000);
        for key in ["process.roles", "node.id", "controller.listener.names"] {
            let mut less = settings(&[]);
            less.remove(key);
            let error = NodeConfig::from_properties(less).unwrap_err().to_string();
            assert!(
                error.starts_with(&format!("{key} is not set: it must be")),
                "{error}"
            );
        }
    }

    #[test]
    fn a_wrong_value_names_key_value_and_what_is_allowed() {
        assert_eq!(
            error(&[("num.io.threads", "many")]),
            "num.io.threads=\"many\" is not allowed: it must be an integer from 1 to 2147483647"
        );
        assert!(error(&[("ssl.client.auth", "perhaps")]).contains("required, requested, none"));
        assert!(error(&[("process.roles", "leader")]).contains("broker, controller"));
        assert!(error(&[("controller.quorum.voters", "9@a:1")]).contains("must be listed, as 1@host:port"));
        assert!(error(&[("controller.quorum.voters", "1")]).contains("id@host:port"));
        assert!(error(&[("broker.id", "2")]).contains("must equal node.id=1"));
        assert!(error(&[("log.dirs", "/a,/a")]).contains("non-empty and unique"));
        assert!(error(&[("log.dirs", "")]).contains("at least one directory"));
        assert!(error(&[("inter.broker.listener.name", "NONE")]).contains("advertised"));
        assert!(error(&[("max.connections.per.ip.overrides", "localhost")]).contains("address:count"));
        assert!(error(&[("group.min.session.timeout.ms", "9000000")]).contains("must not exceed"));
        assert!(error(&[("connections.max.idle.ms", "x")]).contains("an integer"));
    }

    // KAFKA-20901.
    #[test]
    fn a_directory_is_the_same_by_each_of_its_names() {
        let whole = std::env::current_dir().unwrap().join("near");
        let cordons = format!("{},/b", whole.display());
        let given = settings(&[("log.dirs", "./near,/b/,/c"), ("cordoned.log.dirs", &cordons)]);
        let config = NodeConfig::from_properties(given).unwrap();
        assert_eq!(config.cordoned_log_dirs, config.log_dirs[..2]);
        assert_eq!(whole_path(&config.log_dirs[0]).as_os_str(), whole.as_os_str());
        assert_eq!(whole_path(Path::new("/a//b/")).to_str(), Some("/a/b"));
        assert!(error(&[("log.dirs", "/a,/a/")]).contains("non-empty and unique"));
    }

    #[test]
    fn all_mistakes_are_told_at_one_time() {
        let wrong = settings(&[
            ("num.io.threads", "many"),
            ("num.partitions", "0"),
            ("controller.quorum.voters", "2@a:1,3@b:1"),
            ("listeners", "PLAINTEXT:9092,CONTROLLER://:9093"),
            ("listener.security.protocol.map", "PLAINTEXT"),
            ("log.dirs", "/a,/a"),
            ("max.connections.per.ip.overrides", "here,there"),
            ("group.min.session.timeout.ms", "9000000"),
            ("authorizer.class.name", "org.example.Strict"),
        ]);
        let keys_of = |properties: Properties| -> Vec<String> {
            let errors = NodeConfig::from_properties(properties).unwrap_err();
            let keys = errors.iter().filter_map(|mistake| mistake.key());
            let mut keys: Vec<_> = keys.map(str::to_owned).collect();
            keys.sort_unstable();
            keys
        };
        assert_eq!(
            keys_of(wrong),
            [
                "authorizer.class.name",
                "controller.quorum.voters",
                "group.min.session.timeout.ms",
                "listener.security.protocol.map",
                "listeners",
                "log.dirs",
                "max.connections.per.ip.overrides",
                "max.connections.per.ip.overrides",
                "num.io.threads",
                "num.partitions",
            ]
        );
        // What is wrong is not told as missing too.
        let nothing = ["controller.listener.names", "node.id", "process.roles"];
        assert_eq!(keys_of(Properties::default()), nothing);
        let bad = nothing.map(|key| (key.to_owned(), "-7".to_owned()));
        assert_eq!(keys_of(bad.into()), ["listeners", "node.id", "process.roles"]);
    }

    #[test]
    fn a_check_that_nothing_carries_out_is_refused() {
        for key in [
            "create.topic.policy.class.name",
            "alter.config.policy.class.name",
            "client.quota.callback.class",
        ] {
            let refused = error(&[(key, "org.example.Strict")]);
            let expected = format!("{key}=\"org.example.Strict\" is not allowed: it must not be set");
            assert!(refused.starts_with(&expected), "{refused}");
        }
        assert!(NodeConfig::from_properties(settings(&[("authorizer.class.name", " ")])).is_ok());
    }

    #[test]
    fn a_node_has_no_more_threads_than_a_machine_can_run() {
        for key in [
            "num.network.threads",
            "num.io.threads",
            "num.recovery.threads.per.data.dir",
        ] {
            assert!(error(&[(key, "1025")]).contains("at most 1024"), "{key}");
            assert!(NodeConfig::from_properties(settings(&[(key, "1024")])).is_ok());
        }
    }

    #[test]
    fn a_negative_size_means_none() {
        let config = NodeConfig::from_properties(settings(&[
            ("socket.send.buffer.bytes", "-1"),
            ("socket.receive.buffer.bytes", "4096"),
            ("queued.max.request.bytes", "1000"),
            ("max.connections.per.ip.overrides", "127.0.0.1:5, ::1:6"),
        ]))
        .unwrap();
        assert_eq!(config.network.socket_send_buffer_bytes, None);
        assert_eq!(config.network.socket_receive_buffer_bytes, Some(4096));
        assert_eq!(config.network.queued_max_request_bytes, Some(1000));
        assert_eq!(
            config.network.max_connections_per_ip_overrides,
            [("127.0.0.1".to_owned(), 5), ("::1".to_owned(), 6)]
        );
    }
}
