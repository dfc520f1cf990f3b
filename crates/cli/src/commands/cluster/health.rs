//! `gracchus cluster health`: what is missing in a cluster, and whether records can still be written and read.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use client::{
    Client, ClientError, ClusterDescription, LogDirDescription, PartitionDescription, Reassignment,
    TopicDescription,
};
use model::{TopicPartition, counted};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::commands::moves::places::{Reassignments, copies, reassignments_if_told};
use crate::commands::topic::{ClusterArgs, configs_of, still_there};
use crate::exit::{FAILED, LEFT_TO_SEE_TO};
use crate::failure::Exit;
use crate::output;
use crate::signals::StopSignals;

/// The pause between two looks.
pub(super) const PAUSE: Duration = Duration::from_secs(1);

/// For how long a broker, or the controllers, are waited for.
const PATIENCE: Duration = Duration::from_secs(4);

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
    let mut last: Option<Result<Health, ClientError>> = None;
    let signal = loop {
        let health = tokio::select! {
            code = signals.stopped() => break Some(code),
            health = Health::of(&client) => health,
        };
        match &health {
            Ok(now) if matches!(&last, Some(Ok(before)) if before == now) => {}
            Ok(now) => output::either(args.cluster.output, &now.report(), &now.json())?,
            // A watch outlives a cluster that is gone for a while.
            Err(error) if args.watch => eprintln!("{error}"),
            Err(error) => return Err(error.clone().into()),
        }
        last = Some(health);
        if !args.watch {
            break None;
        }
        tokio::select! {
            code = signals.stopped() => break Some(code),
            () = tokio::time::sleep(PAUSE) => {}
        }
    };
    exit_code(last.as_ref(), signal).map_or(Ok(()), |code| Err(Exit(code).into()))
}

/// `None` where all is well. The last look decides; a cluster that was never seen is not well.
fn exit_code(last: Option<&Result<Health, ClientError>>, signal: Option<u8>) -> Option<u8> {
    match last {
        Some(Ok(health)) => (!health.is_well()).then_some(LEFT_TO_SEE_TO),
        Some(Err(_)) => Some(FAILED),
        None => signal,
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
    /// Brokers that do not answer, and that the controller has not fenced so far.
    silent: Vec<i32>,
    /// Nobody leads them: they can be neither written nor read.
    without_leader: Vec<String>,
    /// Fewer copies are in sync than `min.insync.replicas`: acks=all is refused.
    under_minimum: Vec<String>,
    /// Not all copies are in sync.
    under_replicated: Vec<String>,
    /// A broker or directory with a copy is not there.
    offline_copies: Vec<String>,
    /// Nothing is amiss with these: copies that are being made are not missing.
    moving: usize,
    /// Topics with one copy in a cluster that could hold more, as one that has grown has them. It may be meant so.
    single_copy: Vec<String>,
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
        let topics = still_there(client, &names).await?;
        let configs = configs_of(client, &topics).await?;
        let minimum = |entries: &Vec<client::ConfigEntry>| {
            let entry = entries.iter().find(|entry| entry.name == "min.insync.replicas")?;
            entry.value.as_ref()?.parse().ok()
        };
        let minima = configs
            .iter()
            .filter_map(|(topic, entries)| Some((topic.clone(), minimum(entries)?)));
        let moving = reassignments_if_told(client).await;
        let mut health = Health::judged(&cluster, &topics, &minima.collect(), &moving);
        let (is_led, ()) = tokio::join!(has_controller(client), health.ask_brokers(client, &cluster));
        health.is_without_controller = !is_led;
        Ok(health)
    }

    /// Asks each broker that counts as serving for its log directories, once.
    async fn ask_brokers(&mut self, client: &Client, cluster: &ClusterDescription) {
        for node in cluster.nodes.iter().filter(|node| !node.is_fenced) {
            let broker = node.broker.id;
            let answer = timeout(PATIENCE, client.describe_log_dirs_of(broker, &[])).await;
            self.note_answer(broker, answer.ok());
        }
    }

    /// `None` where the time ran out.
    fn note_answer(&mut self, broker: i32, answer: Option<Result<Vec<LogDirDescription>, ClientError>>) {
        let dirs = match answer {
            Some(Ok(dirs)) => dirs,
            // A refusal is an answer.
            Some(Err(error)) if !error.is_retriable() => return,
            Some(Err(_)) | None => return self.silent.push(broker),
        };
        for dir in dirs {
            let Some(error) = dir.error else { continue };
            self.offline_dirs.push(OfflineDir {
                broker,
                path: dir.path,
                trouble: error.message.unwrap_or_else(|| error.code.name().to_owned()),
            });
        }
    }

    /// Judges by the minimum of in-sync copies of each topic.
    fn judged(
        cluster: &ClusterDescription,
        topics: &[TopicDescription],
        minima: &BTreeMap<String, usize>,
        moving: &Reassignments,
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
                let name = TopicPartition::new(topic.name.as_str(), partition.index);
                health.note(name.to_string(), partition, moving.get(&name), minimum);
            }
            if health.brokers > 1 && topic.partitions.iter().any(|it| it.replicas.len() == 1) {
                health.single_copy.push(topic.name.clone());
            }
        }
        health
    }

    fn note(
        &mut self,
        name: String,
        partition: &PartitionDescription,
        moving: Option<&Reassignment>,
        minimum: usize,
    ) {
        let (in_sync, copies) = (partition.isr.len(), copies(partition, moving));
        self.moving += usize::from(moving.is_some());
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
            && self.silent.is_empty()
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
        let verdict = if self.is_well() { "well: " } else { "" };
        let mut report = format!(
            "{verdict}{}, {}\n",
            counted(self.brokers, "broker"),
            counted(self.partitions, "partition")
        );
        if self.is_without_controller {
            report += "  no controller answers: nothing can be changed, and brokers that are not there may not be named\n";
            report += "  start the controllers that are down; if most are gone for good, see `gracchus quorum recover --help`\n";
        }
        if !self.fenced.is_empty() {
            let ids = output::joined(&self.fenced, ", ");
            report += &format!("  brokers that are not there: {ids}\n");
        }
        if !self.silent.is_empty() {
            let ids = output::joined(&self.silent, ", ");
            report += &format!("  brokers that do not answer, and are not fenced so far: {ids}\n");
        }
        for dir in &self.offline_dirs {
            report += &format!(
                "  log directory {} of broker {} is offline: {}\n",
                dir.path, dir.broker, dir.trouble
            );
        }
        for (what, names) in self.partition_lists() {
            if !names.is_empty() {
                report += &format!("  {} {what}: {}\n", names.len(), some_of(names));
            }
        }
        if self.moving > 0 {
            report += &format!(
                "  moving: {}; `gracchus partition moves` shows how far\n",
                counted(self.moving, "partition")
            );
        }
        if !self.single_copy.is_empty() {
            report += &format!(
                "  topics with one copy, gone with its broker: {}\n  `gracchus partition move --all \
                 --min-replication-factor {}` gives them more\n",
                some_of(&self.single_copy),
                self.brokers.min(3)
            );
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
            "silent_brokers": self.silent,
            "without_leader": self.without_leader,
            "under_min_isr": self.under_minimum,
            "under_replicated": self.under_replicated,
            "offline_replicas": self.offline_copies,
            "moving": self.moving,
            "single_copy_topics": self.single_copy,
            "offline_log_dirs": offline_dirs,
        })
    }
}

/// The first of some names, and how many more there are.
fn some_of(names: &[String]) -> String {
    output::some_of(names, names.len(), NAMED)
}

/// Whether the controllers have a leader, as far as a cluster of this kind tells.
async fn has_controller(client: &Client) -> bool {
    match timeout(PATIENCE, client.describe_quorum()).await {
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
        Health::judged(
            &cluster(fenced),
            &[topic(in_sync)],
            &minima,
            &Reassignments::new(),
        )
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
    fn a_copy_that_is_being_made_is_not_missing_and_a_single_one_is_named() {
        let mut grown = topic(&[&[1], &[1]]);
        grown.partitions[1].replicas = vec![1];
        let adding = Reassignment {
            replicas: vec![1, 2, 3],
            adding: vec![2, 3],
            removing: Vec::new(),
        };
        let moving = Reassignments::from([(TopicPartition::new("t", 0), adding)]);
        let report = Health::judged(&cluster(&[]), &[grown], &BTreeMap::new(), &moving).report();
        for words in [
            "well: ",
            "moving: 1 partition;",
            "its broker: t\n",
            "--all --min-replication-factor 3",
        ] {
            assert!(report.contains(words), "{report}");
        }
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
    fn a_signal_before_the_first_look_is_no_success() {
        let (well, ill) = (judged(&[], &[&[1, 2, 3]], 1), judged(&[2], &[&[1, 2, 3]], 1));
        assert_eq!(exit_code(None, Some(130)), Some(130));
        assert_eq!(exit_code(Some(&Ok(well)), Some(130)), None);
        assert_eq!(exit_code(Some(&Ok(ill)), None), Some(LEFT_TO_SEE_TO));
    }

    #[test]
    fn a_watch_whose_last_look_has_failed_is_no_success() {
        let gone = Err(ClientError::Unreachable("refused".into()));
        assert_eq!(exit_code(Some(&gone), Some(130)), Some(FAILED));
    }

    #[test]
    fn a_broker_that_does_not_answer_is_not_well_and_one_that_refuses_is() {
        let mut health = judged(&[], &[&[1, 2, 3]], 1);
        let denied = ClientError::Broker {
            what: "asking".into(),
            error: model::ErrorCode::ClusterAuthorizationFailed.into(),
        };
        health.note_answer(1, Some(Err(denied)));
        assert!(health.is_well());
        health.note_answer(2, Some(Err(ClientError::Unreachable("refused".into()))));
        health.note_answer(3, None);
        assert!(!health.is_well() && health.report().contains("not fenced so far: 2, 3\n"));
        assert_eq!(health.json()["silent_brokers"], json!([2, 3]));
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
        assert_eq!(health.report(), "well: 3 brokers, 1 partition\n");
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
