//! `gracchus cluster health`: what is missing in a cluster, and whether records can still be written and read.

use std::time::Duration;

use clap::Args;
use client::ClientError;
use gracchus_terminal::exit::{FAILED, LEFT_TO_SEE_TO};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use gracchus_terminal::signals::StopSignals;
use model::counted;
use serde_json::json;
use views::Health;

use crate::connect::ClusterArgs;

/// The pause between two looks.
pub(super) const PAUSE: Duration = Duration::from_secs(1);

/// Partitions that are named in one line for people; JSON has them all.
const NAMED: usize = 10;

#[derive(Debug, Args)]
pub struct HealthArgs {
    /// Keep running and report every change, until Ctrl-C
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
            Ok(now) => output::either(args.cluster.output, &report(now), &json!(now))?,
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

fn partition_lists(health: &Health) -> [(&'static str, &[String]); 4] {
    [
        (
            "offline (no leader), unavailable for reads and writes",
            &health.without_leader,
        ),
        (
            "under min.insync.replicas, acks=all is rejected",
            &health.under_min_isr,
        ),
        ("under-replicated", &health.under_replicated),
        ("with offline replicas", &health.offline_replicas),
    ]
}

fn storage_lines(health: &Health) -> String {
    let mut report = String::new();
    for dir in &health.offline_log_dirs {
        report += &format!(
            "  log directory {} of broker {} is offline: {}\n",
            dir.path, dir.broker, dir.trouble
        );
    }
    for error in &health.remote_storage_errors {
        report += &format!("  tiered storage is failing on {error}\n");
    }
    for error in &health.local_storage_errors {
        report += &format!("  {error}\n");
    }
    report
}

fn report(health: &Health) -> String {
    let verdict = if health.is_well() { "healthy: " } else { "" };
    let mut report = format!(
        "{verdict}{}, {}\n",
        counted(health.brokers, "broker"),
        counted(health.partitions, "partition")
    );
    if health.without_controller {
        report +=
            "  no active controller: metadata cannot be changed, and offline brokers may not be reported\n";
        report += "  start the offline controllers; if a majority is permanently lost, see `gracchus quorum \
             recover --help`\n";
    }
    for (ids, state) in [
        (&health.fenced_brokers, "offline"),
        (&health.silent_brokers, "not responding, not yet fenced"),
    ] {
        if !ids.is_empty() {
            let (all, label) = (
                counted(health.brokers, "broker"),
                if ids.len() == 1 { "id" } else { "ids" },
            );
            report += &format!(
                "  {} of {all} {state} ({label} {})\n",
                ids.len(),
                output::joined(ids, ", ")
            );
        }
    }
    report += &storage_lines(health);
    for (what, names) in partition_lists(health) {
        let mut names = names.to_vec();
        names.sort_by_key(|it| {
            it.rsplit_once('-')
                .is_some_and(|(topic, _)| views::topics::is_system(topic))
        });
        if !names.is_empty() {
            report += &format!(
                "  {} {what}: {}\n",
                counted(names.len(), "partition"),
                some_of(&names)
            );
        }
    }
    if health.moving > 0 {
        report += &format!(
            "  reassigning {}; see `gracchus partition moves` for progress\n",
            counted(health.moving, "partition")
        );
    }
    if !health.single_copy_topics.is_empty() {
        report += &format!(
            "  warning: topics with replication factor 1: {}\n  add replicas with `gracchus partition move \
             --all --min-replication-factor {}`\n",
            some_of(&health.single_copy_topics),
            health.brokers.min(3)
        );
    }
    report
}

/// The first of some names, and how many more there are.
fn some_of(names: &[String]) -> String {
    output::some_of(names, names.len(), NAMED)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use client::{
        Broker, ClusterDescription, ClusterNode, PartitionDescription, Reassignment, TopicDescription,
    };
    use model::{TopicPartition, Uuid};
    use views::OfflineDir;
    use views::moves::Reassignments;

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
        assert_eq!(health.fenced_brokers, [3]);
        assert_eq!(health.under_replicated, ["t-1", "t-2", "t-3"]);
        assert_eq!(health.under_min_isr, ["t-2", "t-3"]);
        assert_eq!(health.without_leader, ["t-3"]);
        assert!(!health.is_well());
        let report = report(&health);
        assert!(report.contains("1 of 3 brokers offline (id 3)\n"), "{report}");
        assert!(
            report.contains("2 partitions under min.insync.replicas, acks=all is rejected: t-2, t-3\n"),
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
        let report = report(&Health::judged(
            &cluster(&[]),
            &[grown],
            &BTreeMap::new(),
            &moving,
        ));
        for words in [
            "healthy: ",
            "reassigning 1 partition;",
            "replication factor 1: t\n",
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
            offline_log_dirs: vec![dir],
            ..judged(&[], &[&[1, 2, 3]], 1)
        };
        let line = "log directory /b of broker 2 is offline: it is tried again\n";
        assert!(!health.is_well() && report(&health).contains(line));
        assert_eq!(json!(health)["offline_log_dirs"][0]["broker"], 2);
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
        assert!(
            !health.is_well()
                && report(&health).contains("2 of 3 brokers not responding, not yet fenced (ids 2, 3)\n")
        );
        assert_eq!(json!(health)["silent_brokers"], json!([2, 3]));
    }

    #[test]
    fn without_a_controller_nothing_is_well() {
        let health = Health {
            without_controller: true,
            ..judged(&[], &[&[1, 2, 3]], 1)
        };
        assert!(!health.is_well() && report(&health).contains("no active controller"));
    }

    #[test]
    fn a_cluster_with_all_its_copies_is_well_whatever_minimum_it_asks_for() {
        let health = judged(&[], &[&[1, 2, 3]], 5);
        assert!(health.is_well());
        assert_eq!(report(&health), "healthy: 3 brokers, 1 partition\n");
        assert!(!judged(&[2], &[&[1, 2, 3]], 1).is_well());
    }

    #[test]
    fn people_are_named_ten_partitions_and_programs_all() {
        let lacking: Vec<&[i32]> = vec![&[1, 2]; 12];
        let health = judged(&[], &lacking, 1);
        assert!(report(&health).contains("t-9 and 2 more\n"));
        assert_eq!(
            json!(health)["under_replicated"].as_array().map(Vec::len),
            Some(12)
        );
    }
}
