//! What a broker does with the bucket beside its partitions' segments: it verifies the bucket and starts tiered storage, writes
//! the backup, and as the broker with the lowest id describes topics and purges deleted ones.
//!
//! The thread exists only if a bucket is configured, and sends no request until a topic is tiered. Every task is idempotent, so
//! two brokers that both take themselves for the chosen one do no harm.

mod backup;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use broker_api::dispatch::Node;
use broker_config::Layers;
use broker_runtime::clock::steady_ms;
use metadata::Image;
use metadata::image::{BUCKET_INITIALIZED, ConfigKind, Purge};
use model::ErrorCode;
use model::config::topic_key;
use tiering::catalog::{self, TierTopic};
use tiering::check::Check;
use tiering::{Bucket, TierError};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

use crate::balancing::is_chosen;
use crate::lifecycle::QUESTION;
use crate::start_error::StartError;
use backup::Backups;

/// The longest and the shortest time between two rounds.
const TICK: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(50);
/// More conflicts in a row are no race between two brokers.
const RACES_MAX: u32 = 3;
/// A purge is repeated after this time, for the uploads that were in flight: twice the default timeout of a request.
const SECOND_PURGE_MS: i64 = 60_000;

/// The thread.
pub(crate) struct BucketUpkeep {
    stop: oneshot::Sender<()>,
    thread: JoinHandle<()>,
}

/// Opens the configured bucket. Without one, a broker of a cluster with tiered topics does not start: it would take its local
/// records for all that there are.
pub(crate) fn open(node: &Node, image: &Image) -> Result<Option<[Arc<dyn Bucket>; 2]>, StartError> {
    let Some(config) = &node.config.remote.bucket else {
        return match image.tiers().next() {
            Some((topic, _)) => Err(StartError::Bucket(format!(
                "topic {topic} uses tiered storage; set remote.log.storage.system.enable=true and remote.log.storage.url as \
                 on the other brokers"
            ))),
            None => Ok(None),
        };
    };
    // Connections belong to the runtime that opened them, so the replicas get a client of their own.
    let open = || {
        config
            .open()
            .map_err(|error| StartError::Bucket(error.to_string()))
    };
    Ok(Some([open()?, open()?]))
}

impl BucketUpkeep {
    pub(crate) fn start(
        node: &Arc<Node>,
        [bucket, for_replicas]: [Arc<dyn Bucket>; 2],
    ) -> std::io::Result<BucketUpkeep> {
        let (stop, stopped) = oneshot::channel::<()>();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let (guard, node) = (node.halt.on_panic("bucket"), node.clone());
        let thread = std::thread::Builder::new()
            .name("bucket".to_owned())
            .spawn(move || {
                let _guard = guard;
                let mut rounds = Rounds {
                    backups: Backups::default(),
                    described: BTreeMap::new(),
                    purged_ms: BTreeMap::new(),
                    verified_ms: None,
                    error: None,
                    failures: 0,
                    node,
                    bucket,
                    for_replicas,
                };
                runtime.block_on(async {
                    tokio::select! {
                        _ = stopped => {}
                        () = rounds.run() => {}
                    }
                });
                runtime.shutdown_background();
            })?;
        Ok(BucketUpkeep { stop, thread })
    }

    pub(crate) fn stop(self) {
        drop(self.stop);
        // A panic has halted the node.
        let _ = self.thread.join();
    }
}

struct Rounds {
    node: Arc<Node>,
    bucket: Arc<dyn Bucket>,
    for_replicas: Arc<dyn Bucket>,
    backups: Backups,
    /// The descriptors that were written, by location.
    described: BTreeMap<Arc<str>, TierTopic>,
    /// When the first purge of each location ended.
    purged_ms: BTreeMap<Arc<str>, i64>,
    /// When the marker was last seen.
    verified_ms: Option<i64>,
    error: Option<String>,
    /// The number of rounds in a row that have failed.
    failures: u32,
}

impl Rounds {
    async fn run(&mut self) {
        let metadata = self.node.metadata.clone();
        loop {
            let image = metadata
                .wait_for(|it| it.uses_bucket() || it.is_bucket_initialized())
                .await;
            let result = self.round(&image).await;
            self.report(result.err());
            let configs = image.configs.clone();
            drop(image);
            let _ = timeout(
                TICK,
                metadata.wait_for(|now| !Arc::ptr_eq(&now.configs, &configs)),
            )
            .await;
            sleep(PAUSE).await;
        }
    }

    fn report(&mut self, error: Option<TierError>) {
        let bucket = self
            .node
            .config
            .remote
            .bucket
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default();
        self.failures = error.as_ref().map_or(0, |_| self.failures.saturating_add(1));
        let error = error
            .filter(|it| !it.is_race() || self.failures > RACES_MAX)
            .map(|error| format!("{bucket}: {error}"));
        match (&error, &self.error) {
            (Some(error), None) => tracing::warn!(
                event = "bucket_failed",
                "tiered storage failed: {error}; retrying"
            ),
            (None, Some(_)) => tracing::info!("{bucket} works again"),
            _ => {}
        }
        self.node.replicas().set_bucket_error(error.clone());
        self.error = error;
    }

    async fn round(&mut self, image: &Image) -> Result<(), TierError> {
        let is_chosen = is_chosen(&self.node, image);
        if !image.uses_bucket() || !image.is_bucket_initialized() {
            // Without remote data the cluster may move to another bucket.
            (self.verified_ms, self.backups) = (None, Backups::default());
            return match is_chosen {
                true => self.set_initialized(image.uses_bucket()).await,
                false => Ok(()),
            };
        }
        self.verify().await?;
        if !is_chosen {
            self.described.clear();
            self.purged_ms.clear();
            return self.backups.write_due(&self.node, &*self.bucket, None).await;
        }
        let described = self.describe(image).await;
        let saved = self
            .backups
            .write_due(&self.node, &*self.bucket, Some(image))
            .await;
        described.and(saved).and(self.purge(image).await)
    }

    async fn set_initialized(&self, is_used: bool) -> Result<(), TierError> {
        if is_used {
            for check in Check::ALL {
                check
                    .run(&*self.bucket, getrandom::u64().unwrap_or_default())
                    .await?;
            }
            catalog::write_marker(&*self.bucket, &self.node.cluster_id).await?;
        }
        self.tell_controller(
            ConfigKind::TIER,
            "",
            &[(BUCKET_INITIALIZED, is_used.then_some("true"))],
        )
        .await
    }

    /// Also probes the bucket, so that an outage shows while no partition needs it.
    async fn verify(&mut self) -> Result<(), TierError> {
        let config = self.node.running.config();
        if self
            .verified_ms
            .is_some_and(|at_ms| steady_ms() - at_ms < config.remote.task_interval_ms)
        {
            return Ok(());
        }
        catalog::find_marker(&*self.bucket, &self.node.cluster_id).await?;
        let started = self.node.replicas().start_tiering(
            (self.for_replicas.clone(), &self.node.cluster_id),
            &config,
            &self.node.halt,
        );
        started.map_err(|error| TierError::Unfit(format!("cannot start a thread: {error}")))?;
        self.verified_ms = Some(steady_ms());
        Ok(())
    }

    /// One topic's failure holds up no other.
    async fn describe(&mut self, image: &Image) -> Result<(), TierError> {
        let (mut before, mut result) = (std::mem::take(&mut self.described), Ok(()));
        for (name, tier) in image.tiers() {
            let layers = Layers::of_topic(image, &self.node.config, image.configs.topic(name));
            let effective = |name: &str| layers.effective(topic_key(name)?).value;
            let Some(topic) = catalog::descriptor(image, &self.node.cluster_id, (name, &tier), effective)
            else {
                continue;
            };
            if before.remove(&tier.location).as_ref() != Some(&topic) {
                let stored = TierTopic {
                    metadata_offset: image.position.offset.0,
                    ..topic.clone()
                };
                match catalog::write_topic(&*self.bucket, &tier.location, &stored).await {
                    Ok(()) => self.backups.metadata_changed(),
                    Err(error) if error.is_transient() => {
                        self.described.append(&mut before);
                        return Err(error);
                    }
                    Err(error) => {
                        result = Err(error);
                        continue;
                    }
                }
            }
            self.described.insert(tier.location, topic);
        }
        if !before.is_empty() {
            self.backups.metadata_changed();
        }
        result
    }

    async fn purge(&mut self, image: &Image) -> Result<(), TierError> {
        self.purged_ms
            .retain(|location, _| !image.configs.of(ConfigKind::PURGE, location).is_empty());
        let mut result = Ok(());
        for purge in image.purges() {
            let first_ms = self.purged_ms.get(&purge.location).copied();
            if first_ms.is_some_and(|at_ms| steady_ms() - at_ms < SECOND_PURGE_MS) {
                continue;
            }
            match catalog::purge(&*self.bucket, &purge).await {
                Ok(Some(count)) if first_ms.is_none() => {
                    tracing::info!(
                        "deleted {count} object(s) of {} from remote storage",
                        purge.location
                    );
                    self.purged_ms.insert(purge.location, steady_ms());
                }
                Ok(_) => {
                    result = result.and(
                        self.tell_controller(
                            ConfigKind::PURGE,
                            &purge.location,
                            &Purge::SETTINGS.map(|it| (it, None)),
                        )
                        .await,
                    )
                }
                Err(error) if error.is_transient() => return Err(error),
                Err(error) => result = Err(error),
            }
        }
        result
    }

    /// Sets or deletes settings of a private resource. If that fails, the metadata still calls for it in the next round.
    async fn tell_controller(
        &self,
        kind: ConfigKind,
        resource: &str,
        settings: &[(&str, Option<&str>)],
    ) -> Result<(), TierError> {
        let config = |(name, value): &(&str, Option<&str>)| AlterableConfig {
            name: (*name).into(),
            config_operation: i8::from(value.is_none()),
            value: value.map(Into::into),
        };
        let request = IncrementalAlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type: kind.0,
                resource_name: resource.into(),
                configs: settings.iter().map(config).collect(),
            }],
            validate_only: false,
        };
        let response = self.node.cluster.ask_controller(QUESTION, |_| request).await;
        let response = response.inspect_err(|error| {
            tracing::debug!("cannot send a tiered storage update to the controller: {error}")
        });
        let codes = response
            .into_iter()
            .flat_map(|it| it.responses)
            .map(|it| it.error_code);
        match codes
            .into_iter()
            .find(|code| *code != 0 && *code != ErrorCode::NotController.code())
        {
            Some(code) => Err(TierError::Unfit(format!(
                "the controller refused a tiered storage update with error code {code}"
            ))),
            None => Ok(()),
        }
    }
}
