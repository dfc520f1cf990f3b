//! What the flags of `partition move` ask for, as a plan. Whatever is refused is refused before anything moves.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::Context as _;
use clap::{ArgGroup, Args};
use client::Client;
use gracchus_terminal::failure::Usage;
use model::config::BROKER_DRAIN;
use views::ids;
use views::moves::Disks;
use views::partitions::{Described, described, topics_of};

use super::places::disks_of;
use super::placing::{Placing, Racks};
use super::plan::{Assignment, Plan, repeated};
use crate::files::{Shape, plan_bytes_max};
use crate::selection::{Selected, selected};

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("which").required(true).args(["partitions", "all", "plan"]))]
pub(super) struct Wish {
    /// Topics, or partitions as TOPIC:0,1
    partitions: Vec<Selected>,
    /// All topics, including internal ones
    #[arg(long)]
    all: bool,
    /// Reassignment file, in the JSON format of kafka-reassign-partitions
    #[arg(long, value_name = "FILE", conflicts_with = "where")]
    plan: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[group(id = "where")]
struct Target {
    /// Brokers to spread the replicas over, such as 2,3,4. For a single partition with that many replicas,
    /// this is the exact replica list, preferred leader first
    #[arg(long, value_name = "BROKERS", value_delimiter = ',')]
    to: Vec<i32>,
    /// New replication factor [default: unchanged]
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    replication_factor: Option<u16>,
    /// Raise the replication factor to N where it is lower; other partitions keep theirs
    #[arg(long, value_name = "N", conflicts_with = "replication_factor")]
    min_replication_factor: Option<u16>,
    /// Log directory for the replicas on a broker, such as 2:/disk2/data; repeatable
    #[arg(long, value_name = "BROKER:PATH", value_parser = broker_and_path)]
    log_dir: Vec<(i32, String)>,
}

fn broker_and_path(text: &str) -> Result<(i32, String), String> {
    let read = text.split_once(':').and_then(|(broker, path)| {
        let path = path.trim_end_matches('/');
        (!path.is_empty()).then_some((broker.parse().ok()?, path.to_owned()))
    });
    read.ok_or_else(|| "expected a broker id and one of its log.dirs, such as 2:/disk2/data".to_owned())
}

impl Wish {
    /// Whether it says where anything is to go.
    pub(super) fn has_target(&self) -> bool {
        self.plan.is_some() || self.target.places() || !self.target.log_dir.is_empty()
    }

    fn in_file(&self) -> anyhow::Result<Option<Plan>> {
        let Some(file) = &self.plan else { return Ok(None) };
        let json = text::read(file, plan_bytes_max(file))?;
        if let Some(unknown) = Shape::REASSIGNMENT.unknown_field(&json) {
            return Err(Usage(format!("{}: {unknown}", file.display())).into());
        }
        let plan = Plan::parse(json.as_bytes()).and_then(|plan| plan.check().map(|()| plan));
        Ok(Some(plan.with_context(|| file.display().to_string())?))
    }

    /// The partitions that are meant, and the plan of the file if there is one.
    pub(super) async fn partitions(&self, client: &Client) -> anyhow::Result<(Described, Option<Plan>)> {
        let Some(plan) = self.in_file()? else {
            let named: &[Selected] = if self.all { &[] } else { &self.partitions };
            return Ok((selected(client, named).await?, None));
        };
        let named = plan.partitions();
        let mut found = described(client, topics_of(&named)).await?;
        found.retain(|partition, _| plan.replicas.contains_key(partition));
        if let Some(missing) = named.iter().find(|it| !found.contains_key(*it)) {
            anyhow::bail!("partition {missing} does not exist");
        }
        Ok((found, Some(plan)))
    }

    /// Where the partitions are, or will be by the moves that run; and where they are to be.
    pub(super) async fn plan(&self, client: &Client) -> anyhow::Result<(Assignment, Plan)> {
        // A move may end while its partition is described: old and new copies together must not pass for its own.
        let before = client.list_partition_reassignments(None).await?;
        let (found, in_file) = self.partitions(client).await?;
        let after = client.list_partition_reassignments(None).await?;
        let mut current = Assignment::new();
        for (partition, state) in &found {
            let ended = before.get(partition).filter(|it| it.replicas == state.replicas);
            let target = after.get(partition).or(ended).map(client::Reassignment::target);
            current.insert(
                partition.clone(),
                target.unwrap_or_else(|| state.replicas.clone()),
            );
        }
        let nodes = client.describe_cluster().await?.nodes;
        let racks: Racks = nodes
            .iter()
            .map(|it| (it.broker.id, it.broker.rack.clone()))
            .collect();
        let named = match &in_file {
            Some(plan) => plan.brokers(),
            None => self.target.to.iter().copied().collect(),
        };
        if let Some(unknown) = named.iter().find(|id| !racks.contains_key(*id)) {
            let known: Vec<i32> = racks.keys().copied().collect();
            anyhow::bail!(
                "broker {unknown} does not exist; known broker ids: {}",
                ids(&known)
            );
        }
        let plan = match in_file {
            Some(plan) => plan,
            None => {
                let serving = nodes.iter().filter(|it| !it.is_fenced).map(|it| it.broker.id);
                let takers = match self.target.to.is_empty() && self.target.places() {
                    true => takers(client, serving.collect()).await?,
                    false => self.target.to.clone(),
                };
                self.target.plan(&found, &current, &racks, &takers)?
            }
        };
        check_dirs(client, &plan).await?;
        Ok((current, plan))
    }
}

impl Target {
    /// Whether brokers have to be chosen.
    fn places(&self) -> bool {
        !self.to.is_empty() || self.replication_factor.or(self.min_replication_factor).is_some()
    }

    fn copies(&self, had: usize) -> usize {
        let least = usize::from(self.min_replication_factor.unwrap_or(0));
        self.replication_factor.map_or(had.max(least), usize::from)
    }

    fn plan(
        &self,
        found: &Described,
        current: &Assignment,
        racks: &Racks,
        takers: &[i32],
    ) -> anyhow::Result<Plan> {
        if let Some(twice) = repeated(&self.to).first() {
            return Err(Usage(format!("--to lists broker {twice} more than once")).into());
        }
        let mut ranked = current.clone();
        for (replicas, state) in ranked.values_mut().zip(found.values()) {
            // Where copies have to go, those go that are not in sync, then those of a broker that is drained.
            if self.copies(replicas.len()) < replicas.len() {
                replicas.sort_by_key(|id| (!state.isr.contains(id), !takers.contains(id)));
            }
        }
        let placing = Placing::new(racks, takers);
        let mut replicas = match self.to.is_empty() {
            true => placing.resize(&ranked, |had| self.copies(had)),
            false => placing.spread(&ranked, |had| self.copies(had)),
        };
        for ((partition, new), old) in replicas.iter_mut().zip(current.values()) {
            let wanted = self.copies(old.len());
            anyhow::ensure!(
                new.len() == wanted,
                "{partition} needs {wanted} replicas, but too few brokers are available (ids {}); add \
                 brokers or lower --replication-factor",
                ids(new)
            );
            if current.len() == 1 && self.to.len() == wanted {
                new.clone_from(&self.to);
            }
        }
        let mut plan = Plan {
            replicas,
            ..Plan::default()
        };
        for (broker, path) in &self.log_dir {
            anyhow::ensure!(
                plan.brokers().contains(broker),
                "--log-dir {broker}:{path}: none of these partitions has a replica on broker {broker}; \
                 assign one with --to"
            );
            for (partition, _) in plan.replicas.iter().filter(|(_, it)| it.contains(broker)) {
                plan.dirs.insert((*broker, partition.clone()), path.clone());
            }
        }
        Ok(plan)
    }
}

/// Those of some brokers that take new copies: not being drained, and with a directory for them.
async fn takers(client: &Client, serving: BTreeSet<i32>) -> anyhow::Result<Vec<i32>> {
    let disks = Disks::of(client, &serving, Some(&[])).await?;
    let mut takers = Vec::new();
    for (broker, dirs) in disks.0 {
        let resource = [client::ConfigResource::Broker(broker)];
        let settings = client
            .describe_configs(&resource, client::ConfigDetail::Values)
            .await?;
        let mut entries = settings.into_iter().flat_map(|(_, it)| it.unwrap_or_default());
        let is_drained = entries.any(|it| it.name == BROKER_DRAIN && it.value.as_deref() == Some("true"));
        if !is_drained && dirs.iter().any(|dir| dir.error.is_none() && !dir.is_cordoned) {
            takers.push(broker);
        }
    }
    Ok(takers)
}

/// Whether the brokers have the directories that a plan names, and take replicas there.
async fn check_dirs(client: &Client, plan: &Plan) -> anyhow::Result<()> {
    let disks = disks_of(client, plan).await?;
    for ((broker, partition), path) in &plan.dirs {
        let dirs = disks.0.get(broker);
        let dirs =
            dirs.with_context(|| format!("cannot move a replica to {path}: broker {broker} is unreachable"))?;
        let paths: Vec<&str> = dirs.iter().map(|dir| dir.path.as_str()).collect();
        let Some(dir) = dirs.iter().find(|dir| dir.path == *path) else {
            anyhow::bail!(
                "broker {broker} has no log directory {path}; its log directories are {}",
                paths.join(", ")
            );
        };
        anyhow::ensure!(
            dir.error.is_none(),
            "log directory {path} on broker {broker} is offline"
        );
        let lying = disks.current(*broker, partition);
        anyhow::ensure!(
            !dir.is_cordoned || lying.is_some_and(|(it, _)| it.path == *path),
            "log directory {path} on broker {broker} is cordoned; choose another, or change the broker's \
             cordoned.log.dirs"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use client::PartitionDescription;
    use model::TopicPartition;

    use super::*;

    #[test]
    fn of_too_many_copies_one_goes_that_is_behind_or_else_the_one_of_a_drained_broker() {
        let partition = TopicPartition::new("t", 0);
        let current = Assignment::from([(partition.clone(), vec![1, 2, 3])]);
        let target = Target {
            to: Vec::new(),
            replication_factor: Some(2),
            min_replication_factor: None,
            log_dir: Vec::new(),
        };
        for (isr, kept) in [(vec![1, 2, 3], [2, 3]), (vec![1, 3], [3, 1])] {
            let state = PartitionDescription {
                index: 0,
                leader: Some(1),
                replicas: vec![1, 2, 3],
                isr,
                eligible_leaders: None,
                last_known_eligible_leaders: None,
                offline_replicas: None,
            };
            let found = Described::from([(partition.clone(), state)]);
            let plan = target.plan(&found, &current, &Racks::new(), &[2, 3]).unwrap();
            assert_eq!(plan.replicas[&partition], kept);
        }
    }
}
