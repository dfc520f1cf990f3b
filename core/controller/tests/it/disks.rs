//! Log directories that fail and come back while their broker runs.

use controller::{BrokerError, BrokerRegistration, CreateTopic, KeptLogs, Mode, create_topics};
use model::BrokerId;

use super::stage::check;
use super::{Cluster, directory, registration};

/// Broker 1 has `t` and `u` in directory 1, which has failed, and `v` in directory 71; nobody is left to lead `t`.
const FAILED: &str = "\
topic t 1,2 min.insync.replicas=2
    t: 1 leads, in sync 1 2
topic u 1
    u: 1 leads, in sync 1
register 1 all in 1,71 again
    registered
    broker 1 serves
topic v 1
    v: 1 leads, in sync 1
heartbeat 1 serve offline=1
    serves
    broker 1 serves
    t: 2 leads, in sync 2, eligible 1
    u: nobody leads, eligible 1, led last 1
heartbeat 2 fence
    fenced
    broker 2 is fenced
    t: nobody leads, eligible 1 2, led last 2
";

#[test]
fn a_directory_that_is_back_leads_what_nobody_does_and_the_others_notice_nothing() {
    let back = "\
register 1 all in 1,71 again
    registered
    broker 1 serves
    t: 1 leads, in sync 1, eligible 2
    u: 1 leads, in sync 1
register 1 all in 1 again
    registered
    broker 1 serves
    v: nobody leads, eligible 1, led last 1
";
    check(2, &[FAILED, back].concat());
}

// M15: what comes back with less than it had is not eligible for what it had.
#[test]
fn without_the_doubt_a_replica_that_lost_records_with_its_directory_would_lead() {
    let back = "\
register 1 all but v in 71 again
    registered
register 1 all but t in 71 again
    registered
    t: nobody leads, eligible 2, led last 2
register 1 all in 1,71 again
    registered
    broker 1 serves
    u: 1 leads, in sync 1
";
    check(2, &[FAILED, back].concat());
}

// M5: the broker keeps its epoch, so what the replica has told before must not count in the leader's.
#[test]
fn without_a_new_leader_epoch_a_doubtful_replica_would_be_proposed_by_the_end_it_told_before() {
    let mut cluster = Cluster::of(1);
    let both = BrokerRegistration {
        log_dirs: vec![directory(2), directory(72)],
        ..registration(2)
    };
    let epoch = cluster.join(&both).unwrap();
    cluster.start(2, epoch);
    let topic = CreateTopic {
        name: "t".into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![(0, vec![BrokerId(1), BrokerId(2)])],
        configs: Vec::new(),
    };
    cluster.decide(|context, _| create_topics(context, &[topic], Mode::Commit, &mut || 7));
    cluster.fail_dirs(2, epoch, &[directory(2)]);
    let before = cluster.image().topics.by_name("t").unwrap().clone();
    let doubting = BrokerRegistration {
        log_dirs: vec![directory(72)],
        kept: KeptLogs {
            doubtful: [(before.id, [0].into())].into(),
            ..KeptLogs::default()
        },
        ..both
    };
    assert_eq!(cluster.join(&doubting), Ok(epoch));
    let before = before.partition(0).unwrap();
    let after = cluster.image().topics.by_name("t").unwrap().partition(0).unwrap();
    assert_eq!((after.leader, &after.isr), (before.leader, &before.isr));
    assert!(after.leader_epoch > before.leader_epoch);
}

#[test]
fn a_late_amendment_of_a_process_that_has_ended_does_not_put_its_successor_out() {
    let mut cluster = Cluster::empty();
    let first = registration(1);
    let epoch = cluster.join(&first).unwrap();
    let amendment = BrokerRegistration {
        amends: Some(epoch),
        ..first
    };
    assert_eq!(cluster.join(&amendment), Ok(epoch));
    let successor = cluster.join(&registration(1)).unwrap();
    let id = BrokerId(1);
    assert_eq!(
        cluster.join(&amendment),
        Err(BrokerError::StaleEpoch { id, epoch })
    );
    assert_eq!(cluster.image().cluster.broker(id).unwrap().epoch, successor);
}
