//! Each check fires on its own fault, and on no other.

use views::{Broker, LogDir, NodeReport, Producer, Quorum, QuorumReplica, Throttle};

use super::*;
use crate::facts::Partition;

fn healthy() -> Facts {
    let mut facts = Facts {
        quorum: Some(Quorum::default()),
        ..Facts::default()
    };
    for id in 1..=4 {
        let rack = Some((id / 4).to_string());
        facts.overview.cluster.brokers.push(Broker {
            id,
            address: "localhost:1".to_owned(),
            rack,
            leads: 20,
            ..Broker::default()
        });
        facts.broker_configs.insert(id, Default::default());
        facts.nodes.push(NodeReport {
            node: id,
            open_files: Some(100),
            open_files_max: Some(100_000),
            ..NodeReport::default()
        });
        facts.log_dirs.push(LogDir {
            total_bytes: Some(100),
            usable_bytes: Some(16),
            ..LogDir::default()
        });
        facts.quorum.as_mut().unwrap().replicas.push(QuorumReplica {
            role: "voter".to_owned(),
            ..QuorumReplica::default()
        });
    }
    let partition = Partition {
        replicas: vec![1, 2, 4],
        start: Some(0),
        end: Some(5000),
        ..Partition::default()
    };
    facts.topics.insert(
        "orders".to_owned(),
        Topic {
            config: None,
            partitions: vec![partition; 3],
        },
    );
    set(&mut facts, "min.insync.replicas", "2");
    facts.groups.push(Group {
        positions: vec![Position {
            end: 9,
            ..Position::default()
        }],
        ..Group::default()
    });
    facts
}

fn set(facts: &mut Facts, key: &str, value: &str) {
    facts.topics.get_mut("orders").unwrap().config = Some([(key.to_owned(), value.to_owned())].into());
}

fn partition(facts: &mut Facts) -> &mut Partition {
    &mut facts.topics.get_mut("orders").unwrap().partitions[0]
}

/// In the order of the checks.
const FAULTS: [fn(&mut Facts); CHECKS.len()] = [
    |it| it.unreachable = [(1, String::new())].into(),
    |it| it.log_dirs[0].usable_bytes = Some(0),
    |it| it.log_dirs[0].usable_bytes = Some(10),
    |it| it.nodes[0].open_files = Some(90_000),
    |it| it.groups[0].positions[0].stalled_member = Some(String::new()),
    |it| it.groups[0].keeps_rebalancing = true,
    |it| it.groups[0].positions[0].start = 1,
    |it| (it.groups[0].row.state, it.groups[0].row.lag) = ("Empty".to_owned(), Some(9)),
    |it| it.hanging_transactions.push(Producer::default()),
    |it| partition(it).end = Some(100_000),
    |it| partition(it).end = Some(15_000),
    |it| it.broker_configs = [(1, [(INTERNAL_TOPICS[1].1.to_owned(), "5".to_owned())].into())].into(),
    |it| it.overview.cluster.brokers[0].leads = 40,
    |it| partition(it).replicas = vec![1],
    |it| set(it, "min.insync.replicas", "3"),
    |it| set(it, "min.insync.replicas", "1"),
    |it| set(it, "unclean.leader.election.enable", "true"),
    |it| partition(it).replicas = vec![1, 2, 3],
    |it| it.quorum.as_mut().unwrap().replicas.truncate(2),
    |it| {
        it.throttles.push(Throttle {
            name: "leader.replication.throttled.rate".to_owned(),
            ..Throttle::default()
        })
    },
    |it| it.nodes[0].now_ms = 60_000,
    |it| it.nodes[0].version = "2".to_owned(),
    |it| it.overview.cluster.brokers[0].address = "kafka:9092".to_owned(),
];

#[test]
fn each_fault_has_exactly_its_own_finding() {
    assert!(all(&healthy()).is_empty() && all(&Facts::default()).is_empty());
    for (check, fault) in CHECKS.iter().zip(FAULTS) {
        let mut facts = healthy();
        fault(&mut facts);
        assert_eq!(
            Vec::from_iter(all(&facts).iter().map(|it| it.check)),
            [check.name]
        );
    }
}
