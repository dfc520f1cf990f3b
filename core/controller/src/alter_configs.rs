//! AlterConfigs and IncrementalAlterConfigs: the settings of topics, brokers, groups and subscriptions to client metrics
//! (KIP-226, KIP-339).
//!
//! Each resource succeeds or fails by itself; what succeeds is written together. What a setting takes along is decided
//! with it, so that it holds at once: who may still lead under another `min.insync.replicas`, and leaders for partitions
//! that may have unclean ones from now on.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::image::{ConfigKind, Settings as Configs};
use metadata::{ApplyError, Delta, MetadataRecord};
use model::config::{
    ClientMetricsError, ConfigError, ConfigKey, Kind, Reach, RunningError, Synonyms, capped_group_config,
    check_running_broker, check_together, client_metrics_key, group_key, named_broker_key, topic_key,
    validate_client_metrics, validate_group_configs, validate_topic_configs,
};
use model::{BrokerId, ErrorCode, TopicNameError, validate_topic_name};
use wire::internal::metadata_log::ConfigRecord;

use crate::min_insync_replicas::MinInsyncError;
use crate::tiers::{ENABLE, is_report_of_broker};
use crate::{Context, Decision, Mode};

/// So many settings one request may make, as in Apache Kafka.
pub(crate) const RECORDS_MAX: usize = 10_000;
/// The bytes of their names and values together: every node keeps them in memory.
pub(crate) const BYTES_MAX: usize = 4 << 20;
/// The name of a group, a subscription, or whoever has a quota. Nothing else bounds them: they need not exist.
pub(crate) const NAME_BYTES_MAX: usize = 1024;
/// What all quotas may take, and all settings of groups, of subscriptions and of brokers: each of the four by itself.
pub(crate) const HELD_BYTES_MAX: usize = 64 << 20;
/// What one setting or one entity with quotas takes in memory beside its texts, about.
pub(crate) const ENTRY_BYTES: usize = 512;
/// The setting by which partitions may be led by replicas that lack records.
const UNCLEAN: &str = "unclean.leader.election.enable";

/// What somebody wants to be otherwise with the settings of one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterConfigs {
    /// The resource's kind.
    pub kind: ConfigKind,
    /// Its name; empty for all brokers.
    pub name: Arc<str>,
    /// What becomes of its settings.
    pub change: ConfigChange,
}

/// What becomes of settings. A null value is refused, but where it is not looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// These are all there are from now on.
    Replace(Vec<(Arc<str>, Option<Arc<str>>)>),
    /// Some change, the others stay.
    Amend(Vec<Amendment>),
}

/// What becomes of one setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Amendment {
    /// The setting.
    pub name: Arc<str>,
    /// How it changes.
    pub operation: ConfigOperation,
    /// By what.
    pub value: Option<Arc<str>>,
}

/// How a setting changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigOperation {
    /// It has the value.
    Set,
    /// It is not set any more.
    Delete,
    /// A list gets the items that it lacks.
    Append,
    /// A list loses the items.
    Subtract,
    /// Nobody knows.
    Unknown(i8),
}

impl ConfigOperation {
    /// The operation of a number in requests.
    pub fn from_code(code: i8) -> ConfigOperation {
        match code {
            0 => ConfigOperation::Set,
            1 => ConfigOperation::Delete,
            2 => ConfigOperation::Append,
            3 => ConfigOperation::Subtract,
            other => ConfigOperation::Unknown(other),
        }
    }
}

/// Why the settings of a resource do not change.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AlterConfigsError {
    /// The request names the resource more than once.
    #[error("Each resource must appear at most once.")]
    Twice,
    /// The request makes no sense.
    #[error("{0}")]
    Request(String),
    /// A setting that the resource cannot have.
    #[error("{0}")]
    Config(String),
    /// No topic can have the name.
    #[error("Topic name is invalid: {0}")]
    TopicName(#[from] TopicNameError),
    /// There is no such topic.
    #[error("The topic '{0}' does not exist.")]
    UnknownTopic(Arc<str>),
    /// No node of that id is registered.
    #[error("No node with id {0} found.")]
    UnknownNode(BrokerId),
    /// Too much at one time.
    #[error(
        "Unable to perform excessively large batch operation: at most {most} configs and {bytes} bytes per request.",
        most = RECORDS_MAX,
        bytes = BYTES_MAX
    )]
    Limit,
    /// Too much in all.
    #[error("The configs of this resource type reached their limit of {HELD_BYTES_MAX} bytes; delete some.")]
    Full,
    /// A value would not fit into an answer.
    #[error("The value of {0} would be longer than 32767 bytes.")]
    TooLong(Arc<str>),
}

impl AlterConfigsError {
    /// The code in a response.
    pub fn code(&self) -> ErrorCode {
        match self {
            AlterConfigsError::Twice | AlterConfigsError::Request(_) => ErrorCode::InvalidRequest,
            AlterConfigsError::Config(_) => ErrorCode::InvalidConfig,
            AlterConfigsError::TopicName(_) => ErrorCode::InvalidTopicException,
            AlterConfigsError::UnknownTopic(_) => ErrorCode::UnknownTopicOrPartition,
            AlterConfigsError::UnknownNode(_) => ErrorCode::BrokerIdNotRegistered,
            AlterConfigsError::TooLong(_) => ErrorCode::InvalidConfig,
            AlterConfigsError::Limit | AlterConfigsError::Full => ErrorCode::PolicyViolation,
        }
    }
}

impl From<ConfigError> for AlterConfigsError {
    fn from(error: ConfigError) -> AlterConfigsError {
        AlterConfigsError::Config(error.told())
    }
}

/// Apache Kafka calls a wrong value of a broker a wrong request.
impl From<RunningError> for AlterConfigsError {
    fn from(error: RunningError) -> AlterConfigsError {
        AlterConfigsError::Request(error.to_string())
    }
}

impl From<ClientMetricsError> for AlterConfigsError {
    fn from(error: ClientMetricsError) -> AlterConfigsError {
        match error {
            ClientMetricsError::Request(text) => AlterConfigsError::Request(text),
            ClientMetricsError::Value(error) => error.into(),
        }
    }
}

impl From<MinInsyncError> for AlterConfigsError {
    fn from(error: MinInsyncError) -> AlterConfigsError {
        AlterConfigsError::Config(error.to_string())
    }
}

/// The answers, one for each resource, in the order of the request.
pub type AlterConfigsReply = Vec<Result<(), AlterConfigsError>>;

/// Decides on settings.
pub fn alter_configs(
    context: &Context<'_>,
    changes: &[AlterConfigs],
    mode: Mode,
) -> Decision<AlterConfigsReply> {
    let mut named = BTreeMap::<(ConfigKind, &str), usize>::new();
    for change in changes {
        *named.entry((change.kind, &change.name)).or_default() += 1;
    }
    let mut settings = Vec::new();
    let (mut held, mut tiers) = (BTreeMap::new(), Vec::new());
    let mut alter = |change: &AlterConfigs| {
        if named.get(&(change.kind, &*change.name)) != Some(&1) {
            return Err(AlterConfigsError::Twice);
        }
        let records = context.altered(change)?;
        let tier = context.altered_tier(change, &records)?;
        context.take_room(change, &records, &mut held)?;
        tiers.extend(tier);
        settings.extend(records);
        Ok(())
    };
    let reply: AlterConfigsReply = changes.iter().map(&mut alter).collect();
    let bytes = |setting: &ConfigRecord| {
        let value = setting.value.as_ref().map_or(0, |value| value.len());
        setting.resource_name.len() + setting.name.len() + value
    };
    let bytes = settings.iter().map(bytes).fold(0, usize::saturating_add);
    let records = match mode {
        _ if settings.len() > RECORDS_MAX || bytes > BYTES_MAX => Err(AlterConfigsError::Limit),
        Mode::ValidateOnly => Ok(Vec::new()),
        Mode::Commit => context
            .with_what_follows(settings)
            .map(|records| [tiers, records].concat())
            .map_err(AlterConfigsError::from),
    };
    match records {
        Ok(records) => Decision { records, reply },
        Err(refused) => {
            let refuse = |result: Result<(), _>| result.and_then(|()| Err(refused.clone()));
            Decision::without_records(reply.into_iter().map(refuse).collect())
        }
    }
}

/// Settings that change, each with its new value; `None` for one that goes.
type Changed<'a> = Vec<(&'a str, Option<String>)>;

impl Context<'_> {
    /// The records for one resource.
    fn altered(&self, change: &AlterConfigs) -> Result<Vec<ConfigRecord>, AlterConfigsError> {
        change.check_request()?;
        let now = self.image.configs.of(change.kind, &change.name);
        let changed = match &change.change {
            ConfigChange::Replace(all) => replaced(now, all),
            ConfigChange::Amend(amendments) => self.amended(change, now, amendments)?,
        };
        change.check_name()?;
        // What is there under such a name can still be deleted.
        if changed.iter().any(|(_, value)| value.is_some()) {
            change.check_name_to_keep()?;
        }
        self.check_values(change, now, &changed)?;
        self.check_existence(change)?;
        let mut records = Vec::new();
        for (name, value) in changed {
            let key = change.key(name);
            let value = value.map(|text| match key {
                Some(key) => key.canonical(&text),
                None => Ok(text),
            });
            let value = value.transpose()?;
            // Brokers read files again that a setting names, though its value is the same.
            let is_news = now.get(name).map(|text| &**text) != value.as_deref();
            if !is_news && (change.kind != ConfigKind::BROKER || value.is_none()) {
                continue;
            }
            let record = change.kind.record(&change.name, name, value.as_deref());
            self.check_min_insync_replicas(&record)?;
            records.push(record);
        }
        Ok(records)
    }

    /// What new settings of a topic do to its remote data.
    fn altered_tier(
        &self,
        change: &AlterConfigs,
        records: &[ConfigRecord],
    ) -> Result<Vec<MetadataRecord>, AlterConfigsError> {
        if change.kind != ConfigKind::TOPIC || records.is_empty() {
            return Ok(Vec::new());
        }
        let changed = |name: &str| records.iter().find(|it| *it.name == *name);
        let setting = |name: &str| match changed(name) {
            Some(record) => record.value.as_deref().map(str::to_owned),
            None => self
                .image
                .configs
                .topic(&change.name)
                .get(name)
                .map(|it| it.to_string()),
        };
        self.tier_of_altered_topic(&change.name, &setting, changed(ENABLE).is_some())
            .map_err(AlterConfigsError::Config)
    }

    /// Counts what records add to `held`, the bytes of each kind of resource. What adds nothing always has room.
    fn take_room(
        &self,
        change: &AlterConfigs,
        records: &[ConfigRecord],
        held: &mut BTreeMap<ConfigKind, usize>,
    ) -> Result<(), AlterConfigsError> {
        let weight =
            |resource: &str, name: &str, value: &str| ENTRY_BYTES + resource.len() + name.len() + value.len();
        let (configs, resource) = (&self.image.configs, &*change.name);
        let now = configs.of(change.kind, resource);
        let (mut before, mut after) = (0, 0);
        for record in records {
            before += now
                .get(&*record.name)
                .map_or(0, |value| weight(resource, &record.name, value));
            after += record
                .value
                .as_ref()
                .map_or(0, |value| weight(resource, &record.name, value));
        }
        // Topics are counted when they are made, and have no settings but the known ones.
        if after <= before || change.kind == ConfigKind::TOPIC {
            return Ok(());
        }
        let held = held.entry(change.kind).or_insert_with(|| {
            let each = configs.resources(change.kind).flat_map(|(resource, settings)| {
                settings
                    .iter()
                    .map(move |(name, value)| weight(resource, name, value))
            });
            each.sum()
        });
        if *held + (after - before) > HELD_BYTES_MAX {
            return Err(AlterConfigsError::Full);
        }
        *held += after - before;
        Ok(())
    }

    fn amended<'a>(
        &self,
        change: &AlterConfigs,
        now: &Configs,
        amendments: &'a [Amendment],
    ) -> Result<Changed<'a>, AlterConfigsError> {
        // Apache Kafka's controller knows no lists of others.
        let has_lists = matches!(change.kind, ConfigKind::TOPIC | ConfigKind::BROKER);
        let amend = |amendment: &'a Amendment| {
            let name = &*amendment.name;
            let given = || amendment.value.as_deref().unwrap_or_default();
            let value = match amendment.operation {
                ConfigOperation::Set => Some(given().to_owned()),
                ConfigOperation::Delete => None,
                operation @ (ConfigOperation::Append | ConfigOperation::Subtract) => {
                    let key = change.key(name).filter(|key| has_lists && key.kind == Kind::List);
                    let key = key.ok_or_else(|| {
                        let operation = format!("{operation:?}").to_uppercase();
                        AlterConfigsError::Config(format!(
                            "Can't {operation} to key {name} because its type is not LIST."
                        ))
                    })?;
                    let own = now.get(name).map(|text| text.to_string());
                    let old = own.or_else(|| self.inherited(key)).unwrap_or_default();
                    Some(amended_list(&old, given(), operation))
                }
                ConfigOperation::Unknown(code) => {
                    let text = format!("Unknown operations type {code}");
                    return Err(AlterConfigsError::Request(text));
                }
            };
            Ok((name, value))
        };
        amendments.iter().map(amend).collect()
    }

    /// What holds for a list that its resource does not set.
    fn inherited(&self, key: &ConfigKey) -> Option<String> {
        match key.synonyms {
            Synonyms::Same(name) => self.of_all_brokers(name),
            _ => self
                .of_all_brokers(key.name)
                .or_else(|| key.default.map(str::to_owned)),
        }
    }

    fn check_values(
        &self,
        change: &AlterConfigs,
        now: &Configs,
        changed: &Changed<'_>,
    ) -> Result<(), AlterConfigsError> {
        let set = || {
            changed
                .iter()
                .filter_map(|(name, value)| Some((*name, value.as_deref()?)))
        };
        // A list may grow beyond what a request can bring, and an answer can hold.
        if let Some((name, _)) = set().find(|(_, value)| i16::try_from(value.len()).is_err()) {
            return Err(AlterConfigsError::TooLong(name.into()));
        }
        let names: BTreeSet<&str> = changed.iter().map(|(name, _)| *name).collect();
        let kept = now.iter().map(|(name, value)| (&**name, &**value));
        let all = || {
            kept.clone()
                .filter(|(name, _)| !names.contains(name))
                .chain(set())
        };
        match change.kind {
            ConfigKind::TOPIC => {
                validate_topic_configs(set().map(|(name, value)| (name, Some(value))))?;
                check_together(all())?;
                // Who replaces all settings names those that stay, too.
                let news = set().filter(|(name, value)| now.get(*name).map(|it| &**it) != Some(value));
                self.check_all_brokers_know(news.map(|(name, _)| name))
                    .map_err(AlterConfigsError::Config)?;
            }
            ConfigKind::BROKER => {
                let reach = if change.name.is_empty() {
                    Reach::All
                } else {
                    Reach::One
                };
                if set().any(|(name, _)| name == "cordoned.log.dirs") && !self.image.features.has_cordons() {
                    let why = "cordoned.log.dirs requires metadata.version 4.3-IV0 or higher.";
                    return Err(AlterConfigsError::Config(why.to_owned()));
                }
                check_running_broker(&set().collect::<Vec<_>>(), reach)?;
            }
            ConfigKind::GROUP => {
                // A cluster that came from a later version may have settings that are not known here.
                let known = all().filter(|(name, _)| names.contains(name) || group_key(name).is_some());
                let limit = |key: &str| self.of_all_brokers(key);
                // A stored value that the bounds have left behind blocks no other change.
                let applied = |(name, text)| {
                    let capped = capped_group_config(name, text, &limit).filter(|_| !names.contains(name));
                    (name, capped.map_or_else(|| text.to_owned(), |it| it.to_string()))
                };
                let applied: Vec<(&str, String)> = known.map(applied).collect();
                validate_group_configs(applied.iter().map(|(name, text)| (*name, &**text)), &limit)?;
            }
            ConfigKind::TIER | ConfigKind::PURGE => {
                let is_report = |(name, value): &(&str, Option<String>)| {
                    is_report_of_broker(change.kind, &change.name, name, value.as_deref())
                };
                if !changed.iter().all(is_report) {
                    return Err(AlterConfigsError::Request(
                        "Only the controller sets this resource.".to_owned(),
                    ));
                }
            }
            _ => validate_client_metrics(set())?,
        }
        Ok(())
    }

    fn check_existence(&self, change: &AlterConfigs) -> Result<(), AlterConfigsError> {
        match change.kind {
            ConfigKind::TOPIC if self.image.topics.by_name(&change.name).is_none() => {
                Err(AlterConfigsError::UnknownTopic(change.name.clone()))
            }
            ConfigKind::BROKER => {
                let cluster = &self.image.cluster;
                let is_there = |id| {
                    cluster.broker(id).is_some()
                        || cluster
                            .controllers()
                            .any(|controller| BrokerId(controller.id) == id)
                };
                let id = change.name.parse().map(BrokerId).ok();
                match id.filter(|id| !is_there(*id)) {
                    Some(id) => Err(AlterConfigsError::UnknownNode(id)),
                    None => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }

    /// The settings, and behind them what they take along.
    fn with_what_follows(&self, settings: Vec<ConfigRecord>) -> Result<Vec<MetadataRecord>, MinInsyncError> {
        let mut follows = self.follow_min_insync_replicas(&settings)?;
        let may_lead = settings.iter().any(|setting| &*setting.name == UNCLEAN);
        let mut records: Vec<MetadataRecord> = settings.into_iter().map(MetadataRecord::from).collect();
        records.append(&mut follows);
        if may_lead {
            let leaders = self.leaders_after(&records)?;
            records.extend(leaders);
        }
        Ok(records)
    }

    fn leaders_after(&self, records: &[MetadataRecord]) -> Result<Vec<MetadataRecord>, ApplyError> {
        let mut image = self.image.clone();
        for record in records {
            image.apply(record, &mut Delta::default())?;
        }
        let after = Context {
            image: &image,
            ..*self
        };
        Ok(after.lead_uncleanly())
    }
}

/// What changes when a resource has these settings and no others.
fn replaced<'a>(now: &'a Configs, all: &'a [(Arc<str>, Option<Arc<str>>)]) -> Changed<'a> {
    let given = all
        .iter()
        .map(|(name, value)| (&**name, value.as_deref().map(str::to_owned)));
    let named: BTreeSet<&str> = all.iter().map(|(name, _)| &**name).collect();
    let gone = now.keys().filter(|name| !named.contains(&***name));
    given.chain(gone.map(|name| (&**name, None))).collect()
}

fn amended_list(old: &str, given: &str, operation: ConfigOperation) -> String {
    let items = |text: &'_ str| -> Vec<String> {
        let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
        items.map(str::to_owned).collect()
    };
    let (mut list, given) = (items(old), items(given));
    if operation == ConfigOperation::Subtract {
        let gone: BTreeSet<String> = given.into_iter().collect();
        list.retain(|item| !gone.contains(item));
        return list.join(",");
    }
    let mut known: BTreeSet<String> = list.iter().cloned().collect();
    list.extend(given.into_iter().filter(|item| known.insert(item.clone())));
    list.join(",")
}

impl AlterConfigs {
    /// The key behind a name, by the kind of resource.
    fn key(&self, name: &str) -> Option<&'static ConfigKey> {
        match self.kind {
            ConfigKind::TOPIC => topic_key(name),
            ConfigKind::BROKER => named_broker_key(name),
            ConfigKind::GROUP => group_key(name),
            _ => client_metrics_key(name),
        }
    }

    /// Whether each setting is named once, and has a value where one is needed.
    ///
    /// # Errors
    /// When not.
    pub fn check_request(&self) -> Result<(), AlterConfigsError> {
        let named: Vec<(&str, bool)> = match &self.change {
            ConfigChange::Replace(all) => all
                .iter()
                .map(|(name, value)| (&**name, value.is_none()))
                .collect(),
            ConfigChange::Amend(amendments) => {
                let is_null = |it: &Amendment| it.value.is_none() && it.operation != ConfigOperation::Delete;
                amendments.iter().map(|it| (&*it.name, is_null(it))).collect()
            }
        };
        let names: BTreeSet<&str> = named.iter().map(|(name, _)| *name).collect();
        if names.len() < named.len() {
            return Err(AlterConfigsError::Request(
                "Error due to duplicate config keys".to_owned(),
            ));
        }
        let nulls = named
            .iter()
            .filter(|(_, is_null)| *is_null)
            .map(|(name, _)| *name);
        let nulls: Vec<&str> = nulls.collect();
        if !nulls.is_empty() {
            let text = format!("Null value not supported for : {}", nulls.join(", "));
            return Err(AlterConfigsError::Request(text));
        }
        Ok(())
    }

    /// Settings are looked up by the name as a node spells it: those of broker `01` would be nobody's.
    fn check_name_to_keep(&self) -> Result<(), AlterConfigsError> {
        let name = &*self.name;
        let wrong = match name.parse::<i32>() {
            _ if name.len() > NAME_BYTES_MAX => {
                format!("A resource name must not exceed {NAME_BYTES_MAX} bytes.")
            }
            Ok(id) if self.kind == ConfigKind::BROKER && id.to_string() != name => {
                format!("Invalid broker resource name {name}: expected {id}.")
            }
            _ => return Ok(()),
        };
        Err(AlterConfigsError::Request(wrong))
    }

    fn check_name(&self) -> Result<(), AlterConfigsError> {
        let name = &*self.name;
        let wrong = match self.kind {
            ConfigKind::TOPIC if name.is_empty() => "Default topic resources are not allowed.",
            ConfigKind::TOPIC => return Ok(validate_topic_name(name)?),
            ConfigKind::BROKER if !name.is_empty() && !name.parse().is_ok_and(|id: i32| id >= 0) => {
                "Unable to parse broker name as a base 10 number."
            }
            ConfigKind::GROUP if name.is_empty() => "Default group resources are not allowed.",
            ConfigKind::CLIENT_METRICS if name.is_empty() => "Subscription name can't be empty",
            ConfigKind::BROKER | ConfigKind::GROUP | ConfigKind::CLIENT_METRICS => return Ok(()),
            ConfigKind::TIER | ConfigKind::PURGE => return Ok(()),
            ConfigKind(kind) => {
                let text = format!("Unknown resource type {kind}");
                return Err(AlterConfigsError::Request(text));
            }
        };
        Err(AlterConfigsError::Request(wrong.to_owned()))
    }
}
