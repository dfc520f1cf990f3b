//! `gracchus cluster health`: what is missing in a cluster, and whether records can still be written and read.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use client::{Client, ClientError, ClusterDescription, PartitionDescription, TopicDescription};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::args::Format;
use crate::commands::topic::{ClusterArgs, PAGE, configs_of};
use crate::exit::LEFT_TO_SEE_TO;
use crate::failure::Exit;
use crate::output;
use crate::signals::StopSignals;

/// The pause between two looks.
pub(super) const PAUSE: Duration = Duration::from_secs(1);

/// For how long the controllers are waited for.
const CONTROLLERS: Duration = Duration::from_secs(4);

/// Partitions that are named in one line for people; JSON has them all.
const NAMED: usize = 10;

#[derive(Debug, Args)]
pub(crate) struct HealthArgs {
    /// Go on, and say it whenever something changes, until Ctrl-C
    #[arg(short, long)]
    watch: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(args: HealthArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let mut signals = StopSignals::listen()?;
    let mut last = None;
    loop {
        let health = tokio::select! {
            _ = signals.stopped() => break,
            health = Health::of(&client) => health,
        };
        match health {
            Ok(health) if last.as_ref() == Some(&health) => {}
            Ok(health) => {
                match args.cluster.output {
                    Format::Json => output::line(&health.json().to_string())?,
                    Format::Table => output::text(&health.report())?,
                }
                last = Some(health);
            }
            // A watch outlives a cluster that is gone for a while.
            Err(error) if args.watch => eprintln!("{error}"),
            Err(error) => return Err(error.into()),
        }
        if !args.watch {
            break;
        }
        tokio::select! {
            _ = signals.stopped() => break,
            () = tokio::time::sleep(PAUSE) => {}
        }
    }
    match last.is_none_or(|health| health.is_well()) {
        true => Ok(()),
        false => Err(Exit(LEFT_TO_SEE_TO).into()),
    }
}

/// What is amiss; lists that are empty are what one wants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Health {
    brokers: usize,
    partitions: usize,
    /// No controller leads: what is known of brokers is of before.
    is_without_controller: bool,
    /// Brokers that are registered, and not there.
    fenced: Vec<i32>,
    /// Nobody leads them: they can be neither written nor read.
    without_leader: Vec<String>,
    /// Fewer copies are in sync than `min.insync.replicas`: acks=all is refused.
    under_minimum: Vec<String>,
    /// Not all copies are in sync.
    under_replicated: Vec<String>,
    /// A broker or directory with a copy is not there.
    offline_copies: Vec<String>,
    /// Log directories that are out of use.
    offline_dirs: Vec<OfflineDir>,
}

/// A log directory that is out of use.
#[derive(Clone, Debug, PartialEq, Eq)]
struct OfflineDir {
    broker: i32,
    path: String,
    /// Why, and what its broker does about it.
    trouble: String,
}

impl Health {
    async fn of(client: &Client) -> Result<Health, ClientError> {
        let cluster = client.describe_cluster().await?;
        let names = client.list_topics().await?;
        let described = match names.is_empty() {
            true => Vec::new(),
            false => client.describe_topics(&names, PAGE).await?,
        };
        // One that was deleted meanwhile is not missing.
        let topics: Vec<_> = described
            .into_iter()
            .filter_map(|(_, topic)| topic.ok())
            .collect();
        let configs = configs_of(client, &topics).await?;
        let minimum = |entries: &Vec<client::ConfigEntry>| {
            let entry = entries.iter().find(|entry| entry.name == "min.insync.replicas")?;
            entry.value.as_ref()?.parse().ok()
        };
        let minima = configs
            .iter()
            .filter_map(|(topic, entries)| Some((topic.clone(), minimum(entries)?)));
        let mut health = Health::judged(&cluster, &topics, &minima.collect());
        let (is_led, offline_dirs) = tokio::join!(has_controller(client), offline_dirs(client));
        health.is_without_controller = !is_led;
        health.offline_dirs = offline_dirs;
        Ok(health)
    }

    /// Judges by the minimum of in-sync copies of each topic.
    fn judged(
        cluster: &ClusterDescription,
        topics: &[TopicDescription],
        minima: &BTreeMap<String, usize>,
    ) -> Health {
        let fenced = cluster.nodes.iter().filter(|node| node.is_fenced);
        let mut health = Health {
            brokers: cluster.nodes.len(),
            fenced: fenced.map(|node| node.broker.id).collect(),
            ..Health::default()
        };
        for topic in topics {
            let minimum = minima.get(&topic.name).copied().unwrap_or(1);
            for partition in &topic.partitions {
                health.note(format!("{}-{}", topic.name, partition.index), partition, minimum);
            }
        }
        health
    }

    fn note(&mut self, name: String, partition: &PartitionDescription, minimum: usize) {
        let (in_sync, copies) = (partition.isr.len(), partition.replicas.len());
        self.partitions += 1;
        for (is_so, names) in [
            (partition.leader.is_none(), &mut self.without_leader),
            // No topic can have more in sync than it has copies.
            (in_sync < minimum.min(copies), &mut self.under_minimum),
            (in_sync < copies, &mut self.under_replicated),
            (
                partition
                    .offline_replicas
                    .as_ref()
                    .is_some_and(|offline| !offline.is_empty()),
                &mut self.offline_copies,
            ),
        ] {
            if is_so {
                names.push(name.clone());
            }
        }
    }

    fn is_well(&self) -> bool {
        !self.is_without_controller
            && self.fenced.is_empty()
            && self.offline_dirs.is_empty()
            && self.partition_lists().iter().all(|(_, names)| names.is_empty())
    }

    fn partition_lists(&self) -> [(&'static str, &[String]); 4] {
        [
            ("without a leader, neither written nor read", &self.without_leader),
            (
                "under min.insync.replicas, acks=all is refused",
                &self.under_minimum,
            ),
            ("with copies that are not in sync", &self.under_replicated),
            (
                "with copies on brokers or disks that are not there",
                &self.offline_copies,
            ),
        ]
    }

    fn report(&self) -> String {
        if self.is_well() {
            return format!("well: {} brokers, {} partitions\n", self.brokers, self.partitions);
        }
        let mut report = format!("{} brokers, {} partitions\n", self.brokers, self.partitions);
        if self.is_without_controller {
            report += "  no controller answers: nothing can be changed, and brokers that are not there may not be named\n";
        }
        if !self.fenced.is_empty() {
            let ids: Vec<_> = self.fenced.iter().map(i32::to_string).collect();
            report += &format!("  brokers that are not there: {}\n", ids.join(", "));
        }
        for dir in &self.offline_dirs {
            report += &format!(
                "  log directory {} of broker {} is offline: {}\n",
                dir.path, dir.broker, dir.trouble
            );
        }
        for (what, names) in self.partition_lists() {
            if names.is_empty() {
                continue;
            }
            let more = match names.len().saturating_sub(NAMED) {
                0 => String::new(),
                more => format!(" and {more} more"),
            };
            let named: Vec<&str> = names.iter().take(NAMED).map(String::as_str).collect();
            report += &format!("  {} {what}: {}{more}\n", names.len(), named.join(", "));
        }
        report
    }

    fn json(&self) -> Value {
        let dir = |it: &OfflineDir| json!({ "broker": it.broker, "path": it.path, "trouble": it.trouble });
        let offline_dirs: Vec<Value> = self.offline_dirs.iter().map(dir).collect();
        json!({
            "well": self.is_well(),
            "brokers": self.brokers,
            "partitions": self.partitions,
            "without_controller": self.is_without_controller,
            "fenced_brokers": self.fenced,
            "without_leader": self.without_leader,
            "under_min_isr": self.under_minimum,
            "under_replicated": self.under_replicated,
            "offline_replicas": self.offline_copies,
            "offline_log_dirs": offline_dirs,
        })
    }
}

/// None while a broker does not answer: its partitions tell of that.
async fn offline_dirs(client: &Client) -> Vec<OfflineDir> {
    let Ok(Ok(brokers)) = timeout(CONTROLLERS, client.describe_all_log_dirs()).await else {
        return Vec::new();
    };
    let mut offline = Vec::new();
    for (broker, dirs) in brokers {
        for dir in dirs {
            let Some(error) = dir.error else { continue };
            offline.push(OfflineDir {
                broker,
                path: dir.path,
                trouble: error.message.unwrap_or_else(|| error.code.name().to_owned()),
            });
        }
    }
    offline
}

/// Whether the controllers have a leader, as far as a cluster of this kind tells.
async fn has_controller(client: &Client) -> bool {
    match timeout(CONTROLLERS, client.describe_quorum()).await {
        Ok(Ok(quorum)) => quorum.leader >= 0,
        // One that does not know the question has other ways.
        Ok(Err(ClientError::UnsupportedApi { .. })) => true,
        Ok(Err(_)) | Err(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use client::{Broker, ClusterNode};
    use model::Uuid;

    use super::*;

    fn cluster(fenced: &[i32]) -> ClusterDescription {
        let node = |id| ClusterNode {
            broker: Broker {
                id,
                host: "h".to_owned(),
                port: 1,
                rack: None,
            },
            is_fenced: fenced.contains(&id),
        };
        ClusterDescription {
            id: "c".to_owned(),
            controller: None,
            nodes: vec![node(1), node(2), node(3)],
        }
    }

    fn topic(in_sync: &[&[i32]]) -> TopicDescription {
        let partition = |(index, isr): (i32, &&[i32])| PartitionDescription {
            index,
            leader: isr.first().copied(),
            replicas: vec![1, 2, 3],
            isr: isr.to_vec(),
            eligible_leaders: None,
            last_known_eligible_leaders: None,
            offline_replicas: Some(Vec::new()),
        };
        TopicDescription {
            name: "t".to_owned(),
            id: Uuid::default(),
            is_internal: false,
            partitions: (0..).zip(in_sync).map(partition).collect(),
        }
    }

    fn judged(fenced: &[i32], in_sync: &[&[i32]], minimum: usize) -> Health {
        let minima = BTreeMap::from([("t".to_owned(), minimum)]);
        Health::judged(&cluster(fenced), &[topic(in_sync)], &minima)
    }

    #[test]
    fn each_partition_is_named_under_all_that_it_lacks() {
        let health = judged(&[3], &[&[1, 2, 3], &[1, 2], &[1], &[]], 2);
        assert_eq!(health.fenced, [3]);
        assert_eq!(health.under_replicated, ["t-1", "t-2", "t-3"]);
        assert_eq!(health.under_minimum, ["t-2", "t-3"]);
        assert_eq!(health.without_leader, ["t-3"]);
        assert!(!health.is_well());
        let report = health.report();
        assert!(report.contains("brokers that are not there: 3\n"), "{report}");
        assert!(
            report.contains("2 under min.insync.replicas, acks=all is refused: t-2, t-3\n"),
            "{report}"
        );
    }

    #[test]
    fn a_log_directory_that_is_offline_is_named_with_what_is_being_done() {
        let dir = OfflineDir {
            broker: 2,
            path: "/b".to_owned(),
            trouble: "it is tried again".to_owned(),
        };
        let health = Health {
            offline_dirs: vec![dir],
            ..judged(&[], &[&[1, 2, 3]], 1)
        };
        let line = "log directory /b of broker 2 is offline: it is tried again\n";
        assert!(!health.is_well() && health.report().contains(line));
        assert_eq!(health.json()["offline_log_dirs"][0]["broker"], 2);
    }

    #[test]
    fn without_a_controller_nothing_is_well() {
        let health = Health {
            is_without_controller: true,
            ..judged(&[], &[&[1, 2, 3]], 1)
        };
        assert!(!health.is_well() && health.report().contains("no controller answers"));
    }

    #[test]
    fn a_cluster_with_all_its_copies_is_well_whatever_minimum_it_asks_for() {
        let health = judged(&[], &[&[1, 2, 3]], 5);
        assert!(health.is_well());
        assert_eq!(health.report(), "well: 3 brokers, 1 partitions\n");
        assert!(!judged(&[2], &[&[1, 2, 3]], 1).is_well());
    }

    #[test]
    fn people_are_named_ten_partitions_and_programs_all() {
        let lacking: Vec<&[i32]> = vec![&[1, 2]; 12];
        let health = judged(&[], &lacking, 1);
        assert!(health.report().contains("t-9 and 2 more\n"));
        assert_eq!(
            health.json()["under_replicated"].as_array().map(Vec::len),
            Some(12)
        );
    }
}
