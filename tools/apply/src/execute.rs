//! Sends the steps of a plan: first for the cluster to validate, then for real. Kafka has no transaction across them.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, anyhow, ensure};
use client::{BrokerError, Client, CreateMode};
use futures_util::future::join_all;
use gracchus_commands::schema::source::subject_of;
use gracchus_terminal::bar::{Bar, Unit};
use gracchus_terminal::output::{self, Format, harmless};
use model::acl::{Filter, Operation};
use schemas::{Deletion, Registry};

use crate::step::{Action, Step};

/// The steps of one batch, and their metadata records. A controller accepts 10,000 records in an operation.
const STEPS_MAX: usize = 250;
const RECORDS_MAX: usize = 5000;

pub(crate) struct Executor<'a> {
    pub(crate) client: &'a Client,
    pub(crate) registry: Option<&'a Registry>,
}

/// The registry's numbers of new versions, by subject and the number in the files.
type Numbers = BTreeMap<(String, i32), i32>;

/// How many steps from the start are sent together.
fn batch_length(steps: &[Step]) -> usize {
    let mut records = 0;
    let batch = steps.iter().take(STEPS_MAX).take_while(|step| {
        records += match &step.action {
            Action::CreateTopic(topic) => {
                1 + topic.configs.len() + topic.partitions.unwrap_or(50).unsigned_abs() as usize
            }
            Action::AddPartitions(topic) => topic.count.unsigned_abs() as usize,
            // A later version depends on the earlier ones.
            Action::Register { .. } | Action::SetCompatibility(..) => RECORDS_MAX,
            _ => 1,
        };
        records <= RECORDS_MAX && step.action.rank() == steps[0].action.rank()
    });
    batch.count().max(1)
}

impl Executor<'_> {
    /// The errors that applying would meet, as far as the cluster can tell without a change.
    pub(crate) async fn validate(&self, mut steps: &[Step]) -> Result<Vec<String>> {
        let (allowed, mut errors) = (self.client.cluster_operations().await?, Vec::new());
        let needs = |operation: Operation| {
            (!allowed.contains(&operation))
                .then(|| anyhow!("not authorized: needs {operation:?} on the cluster"))
        };
        while let Some(batch) = steps.split_off(..batch_length(steps)) {
            let outcomes = match batch[0].action {
                Action::CreateTopic(_) | Action::AddPartitions(_) | Action::AlterConfig(..) => {
                    self.send(batch, CreateMode::ValidateOnly, &mut Numbers::new())
                        .await?
                }
                // An administrator may have Delete on the cluster, which brokers do not report.
                Action::DeleteTopic(_) if !allowed.contains(&Operation::Alter) => {
                    let operations = self
                        .client
                        .topic_operations(&Vec::from_iter(batch.iter().map(|it| it.name.clone())))
                        .await?;
                    let check = |it: Vec<Operation>| {
                        it.contains(&Operation::Delete)
                            .then_some(())
                            .context("not authorized: needs Delete on the topic")
                    };
                    by_name(batch, operations).map(|it| it.and_then(check)).collect()
                }
                Action::AlterUser { .. } | Action::CreateAcl(_) | Action::DeleteAcl(_) => {
                    Vec::from_iter(needs(Operation::Alter).map(Err))
                }
                // Without Describe the cluster reports no operations at all.
                Action::AlterQuota(..) if !allowed.is_empty() => {
                    Vec::from_iter(needs(Operation::AlterConfigs).map(Err))
                }
                _ => Vec::new(),
            };
            errors.extend(
                batch
                    .iter()
                    .zip(outcomes)
                    .filter_map(|(step, it)| Some(step.explain(it.err()?))),
            );
        }
        Ok(errors)
    }

    /// Stops after the first batch with an error, and returns its errors.
    pub(crate) async fn apply(&self, mut steps: &mut [Step], format: Format) -> Result<Vec<String>> {
        let (mut bar, total, mut numbers) = (
            Bar::new(format, "applying", Unit::Count("changes")),
            steps.len(),
            Numbers::new(),
        );
        loop {
            let length = batch_length(steps);
            let Some(batch) = steps.split_off_mut(..length) else {
                return Ok(Vec::new());
            };
            let (outcomes, mut errors) = (
                self.send(batch, CreateMode::Create, &mut numbers).await?,
                Vec::new(),
            );
            for (step, outcome) in batch.iter_mut().zip(outcomes) {
                step.is_applied = outcome.map_err(|error| errors.push(step.explain(error))).is_ok();
                if let (Some(password), Format::Table) = (step.generated_password(), format) {
                    bar.clear();
                    output::line(&format!(
                        "password of user {} (not shown again): {password}",
                        harmless(&step.name)
                    ))?;
                }
            }
            if !errors.is_empty() {
                return Ok(errors);
            }
            bar.set((total - steps.len()) as u64, total as u64);
        }
    }

    /// The outcome of each step of a batch.
    async fn send(&self, batch: &[Step], mode: CreateMode, numbers: &mut Numbers) -> Result<Vec<Result<()>>> {
        let client = self.client;
        macro_rules! all {
            ($variant:path) => {
                Vec::from_iter(batch.iter().filter_map(|step| match &step.action {
                    $variant(it) => Some(it.clone()),
                    _ => None,
                }))
            };
        }
        let succeeded = || batch.iter().map(|_| Ok(())).collect();
        Ok(match &batch[0].action {
            Action::CreateTopic(_) => by_name(
                batch,
                client.create_topics(&all!(Action::CreateTopic), mode).await?,
            )
            .map(|it| it.map(drop))
            .collect(),
            Action::AddPartitions(_) => by_name(
                batch,
                client
                    .create_partitions_of(&all!(Action::AddPartitions), mode)
                    .await?,
            )
            .collect(),
            Action::DeleteTopic(_) => {
                let ids = all!(Action::DeleteTopic);
                let mut outcomes = client.delete_topics_by_id(&ids).await?;
                ids.iter()
                    .map(|id| Ok(outcomes.remove(id).context("missing from the response")??))
                    .collect()
            }
            Action::CreateAcl(_) => client
                .create_acls(&all!(Action::CreateAcl))
                .await
                .map(|()| succeeded())?,
            Action::DeleteAcl(_) => client
                .delete_acls(&Vec::from_iter(all!(Action::DeleteAcl).iter().map(Filter::from)))
                .await
                .map(|_| succeeded())?,
            Action::SetCompatibility(..) | Action::Register { .. } => {
                vec![self.change_subject(&batch[0], numbers).await]
            }
            Action::DeleteSubject => self.delete_subjects(batch).await?,
            Action::AlterConfig(..) | Action::AlterQuota(..) | Action::AlterUser { .. } => {
                join_all(batch.iter().map(|step| self.alter(step, mode))).await
            }
        })
    }

    async fn alter(&self, step: &Step, mode: CreateMode) -> Result<()> {
        match &step.action {
            Action::AlterConfig(resource, changes) => {
                self.client.alter_configs(resource, changes, mode).await?
            }
            Action::AlterQuota(entity, changes) => self.client.alter_client_quotas(entity, changes).await?,
            // A request may name a user only once.
            Action::AlterUser { changes, .. } => {
                for change in changes.chunks(1) {
                    self.client.alter_credentials(&step.name, change).await?;
                }
            }
            _ => unreachable!("a batch has steps of one kind"),
        }
        Ok(())
    }

    fn registry(&self) -> Result<&Registry> {
        self.registry.context("no schema registry")
    }

    async fn change_subject(&self, step: &Step, numbers: &mut Numbers) -> Result<()> {
        let (registry, subject) = (self.registry()?, &step.name);
        match &step.action {
            Action::SetCompatibility(owner, Some(level)) => {
                registry.set_compatibility(owner.as_deref(), *level).await?
            }
            Action::SetCompatibility(_, None) => registry.reset_compatibility(subject).await?,
            _ => {}
        }
        if let Action::Register {
            schema,
            number,
            renumbered,
        } = &step.action
        {
            let mut schema = schema.clone();
            for (reference, known) in schema.references.iter_mut().zip(renumbered) {
                reference.version = known
                    .or(numbers
                        .get(&(subject_of(subject, reference), reference.version))
                        .copied())
                    .context("a reference is not registered")?;
            }
            registry.register(subject, &schema).await?;
            let found = registry.lookup(subject, &schema).await?;
            ensure!(
                found.is_some(),
                "the registry does not find the version that it has just registered"
            );
            numbers.extend(found.map(|it| ((subject.clone(), *number), it.version)));
        }
        Ok(())
    }

    /// A subject can go only after those that reference it, so the rest is tried again while that makes progress.
    async fn delete_subjects(&self, batch: &[Step]) -> Result<Vec<Result<()>>> {
        let (mut outcomes, mut has_progress) = (
            Vec::from_iter(batch.iter().map(|_| Err(anyhow!("not attempted")))),
            true,
        );
        while std::mem::take(&mut has_progress) {
            for (step, outcome) in batch.iter().zip(&mut outcomes).filter(|(_, it)| it.is_err()) {
                *outcome = self
                    .registry()?
                    .delete_subject(&step.name, Deletion::Soft)
                    .await
                    .map(drop)
                    .map_err(Into::into);
                has_progress |= outcome.is_ok();
            }
        }
        Ok(outcomes)
    }
}

/// Outcomes in the order of their steps.
fn by_name<T>(
    batch: &[Step],
    outcomes: Vec<(String, Result<T, BrokerError>)>,
) -> impl Iterator<Item = Result<T>> {
    let mut outcomes = BTreeMap::from_iter(outcomes);
    batch.iter().map(move |step| {
        Ok(outcomes
            .remove(&step.name)
            .context("missing from the response")??)
    })
}
