//! `gracchus cluster restore`: fills a new cluster from the bucket of a lost one.
//!
//! It replaces nothing that the new cluster has, so it can be run again after an interruption. Quotas and ACLs come last, because
//! they could slow it down or lock it out.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use bytes::Bytes;
use clap::Args;
use client::{
    Client, ClientError, CommittedOffset, ConfigChange, ConfigDetail, ConfigResource, ConfigSource,
    CreateMode, IsolationLevel, NewTopic, OffsetSpec, Producer, ProducerConfig, ProducerRecord, QuotaMatch,
};
use gracchus_terminal::exit::LEFT_TO_SEE_TO;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use metadata::Image;
use metadata::image::{ConfigKind, Topic};
use model::config::TierSource;
use model::{TopicPartition, counted, is_internal};
use security::credential::{Credential, ScramMechanism};
use serde_json::{Value, json};
use tiering::backup::{self, Part, SCHEMAS_TOPIC, TierBackupOffset, TierBackupRecord};
use tiering::{Bucket, catalog};
use wire::records::{DecompressionLimit, entries};

use super::create;
use super::remote_topic::{RemoteTopic, check_same_bucket, portable_configs};
use super::{BucketArgs, PlanArgs, progress};
use crate::connect::ClusterArgs;

#[derive(Debug, Args)]
pub struct RestoreClusterArgs {
    /// Id of the lost cluster, if the bucket has backups of several
    #[arg(long, value_name = "CLUSTER_ID", allow_hyphen_values = true)]
    from: Option<String>,
    #[command(flatten)]
    plan: PlanArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(flatten)]
    bucket: BucketArgs,
}

/// What the bucket has of the lost cluster.
struct Backup {
    cluster_id: String,
    written_ms: i64,
    image: Image,
    schemas: Vec<TierBackupRecord>,
    groups: BTreeMap<String, Vec<TierBackupOffset>>,
    topics: Vec<PlannedTopic>,
}

struct PlannedTopic {
    request: NewTopic,
    /// `None` for a topic that starts empty.
    remote: Option<(RemoteTopic, TierSource)>,
    exists: bool,
    /// Why it is not restored.
    problem: Option<String>,
}

pub(super) async fn active_brokers(client: &Client) -> Result<usize, ClientError> {
    Ok(client
        .describe_cluster()
        .await?
        .nodes
        .iter()
        .filter(|it| !it.is_fenced)
        .count())
}

async fn choose(bucket: &dyn Bucket, from: Option<&String>, own: &str) -> anyhow::Result<String> {
    anyhow::ensure!(
        from.is_none_or(|from| from != own),
        "cluster {own} cannot be restored into itself; format the new one with another id"
    );
    let mut all = catalog::clusters(bucket).await?;
    all.retain(|id| id != own && from.is_none_or(|from| from == id));
    anyhow::ensure!(
        all.len() < 2,
        "the bucket has backups of several clusters; choose one with --from: {}; `gracchus bucket list` shows their topics",
        all.join(", ")
    );
    all.pop()
        .context("the bucket has no backup of that cluster, or of any other than the one that is connected")
}

/// The request for a topic without its records.
fn empty_topic(image: &Image, topic: &Topic, plan: &PlanArgs, brokers: usize) -> NewTopic {
    let before = topic.partition(0).map_or(1, |it| it.replication_factor());
    let mut configs = portable_configs(
        image
            .configs
            .topic(&topic.name)
            .iter()
            .map(|(name, value)| (&**name, &**value)),
    );
    configs.retain(|(name, _)| name != "remote.storage.enable");
    NewTopic {
        name: topic.name.to_string(),
        partitions: i32::try_from(topic.partitions.len()).ok(),
        replication_factor: Some(plan.replication_factor(i16::try_from(before).unwrap_or(1), brokers)),
        assignments: BTreeMap::new(),
        configs,
    }
}

impl Backup {
    async fn read(bucket: &dyn Bucket, cluster_id: String) -> anyhow::Result<Backup> {
        let metadata = Part::Metadata.read(bucket, &cluster_id).await?;
        let metadata =
            metadata.with_context(|| format!("object {} does not exist", Part::Metadata.key(&cluster_id)))?;
        let mut groups: BTreeMap<String, Vec<TierBackupOffset>> = BTreeMap::new();
        for part in backup::offset_parts(bucket, &cluster_id).await? {
            for offset in part.read(bucket, &cluster_id).await?.unwrap_or_default().offsets {
                groups.entry(offset.group.to_string()).or_default().push(offset);
            }
        }
        Ok(Backup {
            written_ms: metadata.written_ms,
            image: backup::decode_metadata(&cluster_id, &metadata)?,
            schemas: Part::Schemas
                .read(bucket, &cluster_id)
                .await?
                .unwrap_or_default()
                .records,
            groups,
            topics: Vec::new(),
            cluster_id,
        })
    }

    /// The topics of the metadata, and those that were tiered after it was written. `own` is the id of the new cluster.
    async fn plan_topics(
        &mut self,
        bucket: &dyn Bucket,
        client: &Client,
        (plan, own): (&PlanArgs, &str),
    ) -> anyhow::Result<()> {
        let (brokers, image, metadata) = (
            active_brokers(client).await?,
            &self.image,
            client.refresh_all().await?,
        );
        let existing: BTreeSet<&str> = metadata.topics().map(|it| &*it.name).collect();
        let mut planned = BTreeMap::new();
        for topic in image.topics.iter().filter(|it| !is_internal(&it.name)) {
            let request = empty_topic(image, topic, plan, brokers);
            let tier = image.tier(&topic.name).filter(|_| &*topic.name != SCHEMAS_TOPIC);
            let problem = tier.map(|it| {
                format!(
                    "its data at {} is deleted, or its descriptor is missing or corrupt",
                    it.location
                )
            });
            planned.insert(
                request.name.clone(),
                PlannedTopic {
                    exists: existing.contains(&*request.name),
                    request,
                    remote: None,
                    problem,
                },
            );
        }
        for (name, mut remote, is_read_replica) in self.remote_topics(bucket).await? {
            let (loaded, exists) = (remote.load(bucket).await, existing.contains(&*name));
            let source = match is_read_replica {
                true => TierSource::ReadReplica {
                    location: remote.location.clone(),
                },
                false => remote.taken_over(),
            };
            let replicas = plan.replication_factor(remote.descriptor.replication_factor, brokers);
            let request = remote.new_topic(&name, replicas, &source, &plan.config);
            let owner = &*remote.descriptor.cluster_id;
            let is_taken = ![&*self.cluster_id, own].contains(&owner)
                && image
                    .tier(&name)
                    .is_some_and(|it| it.term < remote.descriptor.term);
            let problem = match loaded {
                Err(error) => Some(error.root_cause().to_string()),
                Ok(()) if exists => None,
                Ok(()) if is_taken && !is_read_replica => Some(format!(
                    "cluster {owner} has restored it; `gracchus topic restore` takes it over"
                )),
                Ok(()) => remote
                    .check_retention(&request, &source)
                    .err()
                    .map(|it| it.to_string()),
            };
            planned.insert(
                name,
                PlannedTopic {
                    request,
                    remote: Some((remote, source)),
                    exists,
                    problem,
                },
            );
        }
        self.topics = planned.into_values().collect();
        Ok(())
    }

    /// The name and the data of each tiered topic, and whether it is a read replica. Of two with one name the later one counts.
    async fn remote_topics(&self, bucket: &dyn Bucket) -> anyhow::Result<Vec<(String, RemoteTopic, bool)>> {
        let (mut remotes, mut all) = (RemoteTopic::all(bucket).await?, Vec::new());
        remotes.retain(|remote| self.image.purges().all(|it| *it.location != *remote.location));
        // A restore that was interrupted has claimed its location with offset -1.
        remotes.sort_by_key(|it| it.descriptor.metadata_offset.cast_unsigned());
        for remote in remotes {
            let named = self
                .image
                .tiers()
                .filter(|(_, tier)| *tier.location == *remote.location);
            let mut uses: Vec<(String, bool)> = named
                .map(|(name, tier)| (name.to_string(), tier.is_read_replica))
                .collect();
            if *remote.descriptor.cluster_id == *self.cluster_id
                && uses.iter().all(|(_, is_read_replica)| *is_read_replica)
            {
                uses.push((remote.name().to_owned(), false));
            }
            // The schemas come from their own backup, which is newer than their last closed segment.
            uses.retain(|(name, _)| name != SCHEMAS_TOPIC);
            all.extend(
                uses.into_iter()
                    .map(|(name, is_read_replica)| (name, remote.clone(), is_read_replica)),
            );
        }
        Ok(all)
    }

    fn plan(&self) -> (String, Value) {
        let row = |topic: &PlannedTopic| {
            let mut row = topic
                .remote
                .as_ref()
                .map_or_else(|| json!({}), |(remote, _)| remote.row());
            (row["topic"], row["partitions"]) = (json!(topic.request.name), json!(topic.request.partitions));
            row["replication_factor"] = json!(topic.request.replication_factor);
            row["problem"] = json!(topic.problem);
            row["action"] = json!(match &topic.remote {
                _ if topic.problem.is_some() => "cannot restore",
                _ if topic.exists => "exists: keep",
                Some((_, TierSource::Restore { .. })) => "restore",
                Some((_, TierSource::ReadReplica { .. })) => "read replica",
                None if topic.request.name == SCHEMAS_TOPIC => "restore schemas",
                None => "no remote data: create empty",
            });
            row
        };
        let (rows, image): (Vec<Value>, _) = (self.topics.iter().map(row).collect(), &self.image);
        let counts = [
            ("group", self.groups.len()),
            ("schema record", self.schemas.len()),
            ("SCRAM credential", image.scram.iter().count()),
            ("quota", image.quotas.iter().count()),
            ("ACL", image.acls.count()),
            ("other configuration", self.configs().count()),
        ];
        let time = jiff::Timestamp::from_second(self.written_ms / 1_000).unwrap_or_default();
        let columns = [
            "topic",
            "action",
            "partitions",
            "replication_factor as REPLICAS",
            "offsets",
            "bytes",
            "uploaded_until as UPLOADED UNTIL",
        ];
        let page = format!(
            "plan: restore cluster {id}, whose metadata last changed by {time}\n{}and {}\nEach partition ends with its last \
             uploaded segment. If cluster {id} still runs, its uploads stop.\n",
            output::table_of(&columns, &rows),
            output::joined(counts.map(|(what, count)| counted(count, what)), ", "),
            id = self.cluster_id,
        );
        let mut plan = json!({ "from": self.cluster_id, "metadata_time": time.to_string(), "topics": rows });
        for (what, count) in counts {
            plan[format!("{}s", what.to_lowercase().replace(' ', "_"))] = json!(count);
        }
        (page, plan)
    }

    /// The dynamic configurations of all brokers, of groups and of client metrics.
    fn configs(&self) -> impl Iterator<Item = (ConfigResource, &metadata::image::Settings)> {
        let of = |kind, resource: fn(String) -> ConfigResource| {
            self.image
                .configs
                .resources(kind)
                .map(move |(name, settings)| (resource(name.to_string()), settings))
        };
        let brokers = of(ConfigKind::BROKER, |_| ConfigResource::AllBrokers);
        brokers
            .chain(of(ConfigKind::GROUP, ConfigResource::Group))
            .chain(of(ConfigKind::CLIENT_METRICS, ConfigResource::ClientMetrics))
    }
}

/// A restore in progress.
struct Restore<'a> {
    backup: &'a Backup,
    client: &'a Client,
    /// What the cluster refused or already had otherwise. The rest goes on.
    problems: Vec<String>,
}

impl Restore<'_> {
    fn note(&mut self, what: &str, result: anyhow::Result<()>) {
        if let Err(error) = result {
            progress(&format!("not restored: {what}: {error:#}"));
            self.problems.push(format!("{what}: {error:#}"));
        }
    }

    async fn configs(&mut self) -> anyhow::Result<()> {
        for (resource, settings) in self.backup.configs() {
            let described = self
                .client
                .describe_configs(std::slice::from_ref(&resource), ConfigDetail::Values)
                .await?;
            let present: Vec<_> = described
                .into_iter()
                .flat_map(|(_, it)| it.unwrap_or_default())
                .collect();
            for (name, value) in settings {
                // A new cluster has this one from its first start.
                if **name == *"min.insync.replicas"
                    || !present.iter().any(|it| {
                        it.name == **name && !matches!(it.source, ConfigSource::Default | ConfigSource::File)
                    })
                {
                    let change = [(name.to_string(), ConfigChange::Set(value.to_string()))];
                    let result = self
                        .client
                        .alter_configs(&resource, &change, CreateMode::Create)
                        .await;
                    self.note(&format!("configuration {name}"), result.map_err(Into::into));
                }
            }
        }
        Ok(())
    }

    /// Returns where the restored records of each partition end.
    async fn topics(&mut self, bucket: &dyn Bucket) -> BTreeMap<TopicPartition, i64> {
        let (all, mut created, mut ends) = (&self.backup.topics, Vec::new(), BTreeMap::new());
        for (topic, number) in all.iter().zip(1..) {
            let result = match &topic.remote {
                _ if let Some(problem) = &topic.problem => Err(anyhow::anyhow!("{problem}")),
                _ if topic.exists => Ok(()),
                Some((remote, source)) => {
                    match create(self.client, &topic.request, CreateMode::ValidateOnly).await {
                        Ok(()) => remote.restore(bucket, self.client, &topic.request, source).await,
                        refused => refused,
                    }
                }
                None => create(self.client, &topic.request, CreateMode::Create).await,
            };
            if result.is_ok() {
                progress(&format!("[{number}/{}] topic {}", all.len(), topic.request.name));
                created.push(topic);
            }
            self.note(&format!("topic {}", topic.request.name), result);
        }
        for PlannedTopic {
            request,
            remote,
            exists,
            ..
        } in created
        {
            let served = match remote {
                Some((remote, _)) if *exists && !self.has_data_of(remote, &request.name).await => {
                    Err(anyhow::anyhow!(
                        "the cluster has another topic of this name; use `gracchus topic restore --as`"
                    ))
                }
                Some((remote, _)) => remote.wait_until_served(self.client, &request.name).await,
                None => Ok(()),
            };
            let restored: Vec<i64> = match remote {
                _ if served.is_err() => Vec::new(),
                Some((remote, TierSource::Restore { .. })) if *exists => remote.inherited_ends().collect(),
                Some((remote, _)) => remote.restored_ends().collect(),
                None => (0..request.partitions.unwrap_or(0)).map(|_| 0).collect(),
            };
            ends.extend(
                (0..)
                    .map(|it| TopicPartition::new(request.name.as_str(), it))
                    .zip(restored),
            );
            self.note(&format!("topic {}", request.name), served);
        }
        ends
    }

    /// Whether an earlier run has restored a topic: a client may instead have created it by asking for it.
    async fn has_data_of(&self, remote: &RemoteTopic, name: &str) -> bool {
        let described = self
            .client
            .describe_configs(&[ConfigResource::Topic(name.to_owned())], ConfigDetail::Values)
            .await;
        let mut entries = described
            .into_iter()
            .flatten()
            .flat_map(|(_, it)| it.unwrap_or_default());
        let is_tiered =
            entries.any(|it| it.name == "remote.storage.enable" && it.value.as_deref() == Some("true"));
        is_tiered
            && (remote.descriptor.term > 0
                || self.backup.image.tier(name).is_some_and(|it| it.is_read_replica))
    }

    /// Writes the records that the topic lacks: all of them, or after an interruption the rest.
    async fn schemas(&self) -> anyhow::Result<()> {
        let (records, partition) = (&self.backup.schemas, TopicPartition::new(SCHEMAS_TOPIC, 0));
        if records.is_empty() {
            return Ok(());
        }
        let wanted = BTreeMap::from([(partition.clone(), OffsetSpec::Latest)]);
        let found = self
            .client
            .list_offsets(&wanted, IsolationLevel::ReadUncommitted)
            .await?
            .remove(&partition);
        let end = found
            .and_then(|it| it.ok()?.offset)
            .context("cannot read the end offset")?;
        let written = usize::try_from(end).unwrap_or(0).min(records.len());
        if let Some(last) = written.checked_sub(1) {
            anyhow::ensure!(
                self.key_at(&partition, last).await? == records.get(last).map(|it| it.key.clone()),
                "the new cluster already has other schemas, whose ids would collide"
            );
        }
        let (producer, mut sent) = (
            Producer::new(self.client.clone(), ProducerConfig::default()),
            Vec::new(),
        );
        for TierBackupRecord { key, value } in records.iter().skip(written) {
            let record = ProducerRecord {
                topic: SCHEMAS_TOPIC.to_owned(),
                partition: Some(0),
                timestamp: None,
                key: Some(key.clone()),
                value: value.clone(),
                headers: Vec::new(),
            };
            sent.push(producer.send(record).await?);
        }
        producer.flush().await;
        for delivery in sent {
            delivery.await?;
        }
        Ok(())
    }

    async fn key_at(&self, partition: &TopicPartition, offset: usize) -> anyhow::Result<Option<Bytes>> {
        let (offset, metadata) = (i64::try_from(offset)?, self.client.refresh_all().await?);
        let topic = metadata.topics().find(|it| *it.name == *partition.topic);
        let leader = topic
            .and_then(|it| it.partitions.first()?.leader)
            .context("the topic has no leader")?;
        let mut fetched = self
            .client
            .fetch_from_replica(leader, &BTreeMap::from([(partition.clone(), offset)]), 1)
            .await?;
        let batches = fetched
            .remove(partition)
            .context("the broker returned no records")??
            .batches;
        let first = entries(&batches).next().transpose()?;
        let records = first
            .map(|it| it.records(DecompressionLimit::default()))
            .transpose()?;
        Ok(records
            .into_iter()
            .flatten()
            .flatten()
            .find(|it| it.offset.0 == offset)
            .and_then(|it| it.key))
    }

    /// An offset beyond the restored end would skip the next records that are produced.
    async fn group(
        &self,
        group: &str,
        offsets: &[TierBackupOffset],
        ends: &BTreeMap<TopicPartition, i64>,
    ) -> anyhow::Result<()> {
        let present = self.client.committed_offsets(group).await?;
        let wanted = offsets.iter().filter_map(|it| {
            let partition = TopicPartition::new(&*it.topic, it.partition);
            let offset = CommittedOffset {
                offset: it.offset.min(*ends.get(&partition)?),
                leader_epoch: -1,
                metadata: String::new(),
            };
            (!present.contains_key(&partition)).then_some((partition, offset))
        });
        let wanted: BTreeMap<_, _> = wanted.collect();
        if !wanted.is_empty() {
            for (partition, outcome) in self.client.alter_offsets(group, &wanted).await? {
                outcome.with_context(|| partition.to_string())?;
            }
        }
        Ok(())
    }

    async fn users(&mut self) -> anyhow::Result<()> {
        for (mechanism, user, stored) in self.backup.image.scram.iter() {
            let Some(mechanism) = ScramMechanism::from_code(mechanism) else {
                continue;
            };
            let present = self.client.describe_credentials(&[user.to_string()]).await?;
            if present
                .into_iter()
                .flat_map(|(_, it)| it.unwrap_or_default())
                .any(|it| it.mechanism == mechanism)
            {
                continue;
            }
            let credential = Credential {
                salt: stored.salt.to_vec(),
                stored_key: stored.stored_key.to_vec(),
                server_key: stored.server_key.to_vec(),
                iterations: stored.iterations.unsigned_abs(),
            };
            let result = self.client.import_credential(user, mechanism, &credential).await;
            self.note(&format!("user {user}"), result.map_err(Into::into));
        }
        Ok(())
    }

    async fn quotas(&self) -> anyhow::Result<()> {
        for (entity, values) in self.backup.image.quotas.iter() {
            let entity: client::QuotaEntity = entity
                .iter()
                .map(|(kind, name)| (kind.to_string(), name.as_deref().map(str::to_owned)))
                .collect();
            let exactly = |(kind, name): (&String, &Option<String>)| {
                (
                    kind.clone(),
                    name.clone().map_or(QuotaMatch::Default, QuotaMatch::Named),
                )
            };
            let present: BTreeMap<_, _> = self
                .client
                .describe_client_quotas(&entity.iter().map(exactly).collect::<Vec<_>>())
                .await?
                .into_iter()
                .collect();
            if !present.contains_key(&entity) {
                let changes: Vec<_> = values
                    .iter()
                    .map(|(name, value)| (name.to_string(), Some(*value)))
                    .collect();
                self.client.alter_client_quotas(&entity, &changes).await?;
            }
        }
        Ok(())
    }

    async fn acls(&self) -> anyhow::Result<()> {
        let rules: Vec<_> = self
            .backup
            .image
            .acls
            .iter()
            .filter_map(|(_, acl)| acl.rule())
            .collect();
        for some in rules.chunks(5_000) {
            self.client.create_acls(some).await?;
        }
        Ok(())
    }
}

pub(crate) async fn run(args: RestoreClusterArgs) -> anyhow::Result<()> {
    let (bucket, url) = args.bucket.open()?;
    let client = &args.cluster.connect.client().await?;
    let own = client.refresh_all().await?.cluster_id.clone().unwrap_or_default();
    check_same_bucket(client, &url).await?;
    let from = choose(&*bucket, args.from.as_ref(), &own)
        .await
        .context(url.to_string())?;
    let mut backup = Backup::read(&*bucket, from).await.context(url.to_string())?;
    backup.plan_topics(&*bucket, client, (&args.plan, &own)).await?;
    let (page, mut plan) = backup.plan();
    plan["dry_run"] = json!(args.plan.dry_run);
    if !args.plan.confirm(args.cluster.output, &page, &plan)? {
        return Ok(());
    }
    let mut restore = Restore {
        backup: &backup,
        client,
        problems: Vec::new(),
    };
    restore.configs().await?;
    let ends = restore.topics(&*bucket).await;
    restore.note("schemas", restore.schemas().await);
    for ((group, offsets), number) in backup.groups.iter().zip(1..) {
        progress(&format!("[{number}/{}] group {group}", backup.groups.len()));
        restore.note(
            &format!("group {group}"),
            restore.group(group, offsets, &ends).await,
        );
    }
    let users = restore.users().await;
    restore.note("users", users);
    restore.note("quotas", restore.quotas().await);
    restore.note("ACLs", restore.acls().await);
    let sentence = match restore.problems.len() {
        0 => format!("restored cluster {}", backup.cluster_id),
        count => format!(
            "restored cluster {} except for {}; run the command again to retry",
            backup.cluster_id,
            counted(count, "item")
        ),
    };
    plan["problems"] = json!(restore.problems);
    output::done(args.cluster.output, &sentence, &plan)?;
    match restore.problems.is_empty() {
        true => Ok(()),
        false => Err(Exit(LEFT_TO_SEE_TO).into()),
    }
}
