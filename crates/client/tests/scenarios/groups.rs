//! Members of groups, by the classic protocol and by that of KIP-848.

use std::collections::BTreeSet;

use gracchus_client::*;

use crate::stage::*;

const PROTOCOLS: [&str; 2] = ["classic", "consumer"];

/// A consumer, and what its events have told.
struct Watched {
    consumer: Consumer,
    held: BTreeSet<TopicPartition>,
    revoked: Vec<TopicPartition>,
    lost: Vec<TopicPartition>,
    records: Vec<ConsumerRecord>,
}

impl Watched {
    fn new(group: &str, protocol: &str, settings: Settings) -> Watched {
        let usual = [
            ("group.id", group),
            ("group.protocol", protocol),
            ("metadata.max.age.ms", "500"),
        ];
        Watched {
            consumer: consumer(&[&usual, settings].concat()),
            held: BTreeSet::new(),
            revoked: Vec::new(),
            lost: Vec::new(),
            records: Vec::new(),
        }
    }

    fn of(mut self, log: &Log) -> Watched {
        self.consumer.subscribe(&log.names()).unwrap();
        self
    }

    async fn step(&mut self) {
        match self.consumer.next_event(TICK).await.unwrap() {
            ConsumerEvent::Records(records) => {
                assert!(records.iter().all(|it| self.held.contains(&it.partition)));
                self.records.extend(records);
            }
            ConsumerEvent::Assigned(come) => assert!(come.into_iter().all(|it| self.held.insert(it))),
            ConsumerEvent::Revoking(going) => {
                self.consumer.commit().await.unwrap();
                assert!(going.iter().all(|it| self.held.remove(it)));
                self.revoked.extend(going);
            }
            ConsumerEvent::Lost(gone) => {
                assert!(gone.iter().all(|it| self.held.remove(it)));
                self.lost.extend(gone);
            }
        }
    }

    /// Until it has so many partitions, and has read so many records in all.
    async fn reach(&mut self, partitions: usize, records: usize) {
        let bound = Bound::new();
        while self.held.len() != partitions || self.records.len() < records {
            bound.check((&self.held, partitions, self.records.len(), records));
            self.step().await;
        }
        checked(self.records.len());
    }
}

/// Polls all until each has so many partitions. At no time have two the same.
async fn settle(members: &mut [&mut Watched], each: usize) {
    let bound = Bound::new();
    while members.iter().any(|it| it.held.len() != each) {
        bound.check(members.iter().map(|it| &it.held).collect::<Vec<_>>());
        for turn in 0..members.len() {
            members[turn].step().await;
            let mut all = BTreeSet::new();
            assert!(members.iter().flat_map(|it| &it.held).all(|it| all.insert(it)));
        }
    }
}

/// librdkafka's 0030-offset_commit and 0099-commit_metadata, franz-go's TestGroupSimple.
#[tokio::test]
async fn what_is_committed_is_told_back_and_the_next_member_begins_there() {
    let log = Log::new(1).await;
    log.fill(0..100).await;
    for protocol in PROTOCOLS {
        let group = unique("group");
        let mut first = Watched::new(&group, protocol, &[]).of(&log);
        first.reach(1, 100).await;
        assert_eq!(
            first.consumer.committed(&log.partitions).await.unwrap(),
            Offsets::new()
        );
        first.consumer.commit_in_background().unwrap();
        assert_eq!(
            first.consumer.committed(&log.partitions).await.unwrap(),
            behind(&first.records)
        );
        let mut earlier = behind(&first.records[..40]);
        earlier
            .values_mut()
            .for_each(|it| it.metadata = "größe 40".to_owned());
        first.consumer.commit_offsets(&earlier).await.unwrap();
        first.consumer.close().await.unwrap();
        assert_eq!(admin().committed_offsets(&group).await.unwrap(), earlier);
        let mut second = Watched::new(&group, protocol, &[]).of(&log);
        second.reach(1, 60).await;
        assert_once_in_order(&second.records, 40..100);
    }
}

/// librdkafka's 0033-regex_subscribe, franz-go's TestConsumeRegex and Test848RegexBrokerResolves.
#[tokio::test]
async fn a_pattern_finds_its_topics_and_no_others() {
    let prefix = unique("pattern");
    let mut members = ["classic", "consumer", "consumer"].map(|it| Watched::new(&unique("group"), it, &[]));
    let pattern = format!("{prefix}-[ab]");
    members[0].consumer.subscribe_pattern(&pattern).unwrap();
    members[1].consumer.subscribe_pattern(&pattern).unwrap();
    members[2].consumer.subscribe_regex(&pattern).unwrap();
    Log::named(format!("{prefix}-ax"), 1, &[])
        .await
        .fill(100..110)
        .await;
    Log::named(format!("{prefix}-a"), 2, &[]).await.fill(0..10).await;
    for member in &mut members {
        member.reach(2, 10).await;
    }
    Log::named(format!("{prefix}-b"), 1, &[]).await.fill(10..20).await;
    // A broker looks for new topics only every ten seconds.
    for member in &mut members[..if scaled(1) > 1 { 3 } else { 2 }] {
        member.reach(3, 20).await;
        assert_once_in_order(&member.records, 0..20);
    }
}

/// librdkafka's 0045-subscribe_update, 0050-subscribe_adds and 0069-consumer_add_parts, franz-go's TestIssue325.
#[tokio::test]
async fn a_member_follows_its_subscription_and_the_growth_of_a_topic() {
    for protocol in PROTOCOLS {
        let (old, mut new) = (Log::new(2).await, Log::new(1).await);
        old.fill(0..10).await;
        new.fill(10..20).await;
        let mut member = Watched::new(&unique("group"), protocol, &[]).of(&old);
        member.reach(2, 10).await;
        member
            .consumer
            .subscribe(&[old.name.clone(), new.name.clone()])
            .unwrap();
        member.reach(3, 20).await;
        member.consumer.subscribe(&new.names()).unwrap();
        member.reach(1, 20).await;
        old.fill(100..110).await;
        new.grow(4).await;
        new.fill(20..40).await;
        member.reach(4, 40).await;
        assert_once_in_order(&member.records, 0..40);
    }
}

/// librdkafka's 0113-cooperative_rebalance.
#[tokio::test]
async fn a_cooperative_member_gives_up_only_what_moves() {
    let log = Log::new(6).await;
    for protocol in PROTOCOLS {
        let group = unique("group");
        let settings = [("partition.assignment.strategy", "cooperative-sticky")];
        let [mut a, mut b, mut c] = [(); 3].map(|()| Watched::new(&group, protocol, &settings).of(&log));
        settle(&mut [&mut a], 6).await;
        settle(&mut [&mut a, &mut b], 3).await;
        settle(&mut [&mut a, &mut b, &mut c], 2).await;
        a.consumer.close().await.unwrap();
        settle(&mut [&mut b, &mut c], 3).await;
        assert_eq!(
            [a.revoked.len(), b.revoked.len(), c.revoked.len()],
            [4, 1, 0],
            "{protocol}"
        );
        assert_eq!([a.lost, b.lost, c.lost].concat(), []);
    }
}

/// librdkafka's 0102-static_group_rebalance.
#[tokio::test]
async fn a_static_member_comes_back_to_its_partitions_and_nobody_notices() {
    let log = Log::new(4).await;
    for protocol in PROTOCOLS {
        let group = unique("group");
        let start = |name| Watched::new(&group, protocol, &[("group.instance.id", name)]).of(&log);
        let (mut stays, mut goes) = (start("stays"), start("goes"));
        settle(&mut [&mut stays], 4).await;
        settle(&mut [&mut stays, &mut goes], 2).await;
        stays.revoked.clear();
        goes.consumer.close().await.unwrap();
        let mut back = start("goes");
        settle(&mut [&mut stays, &mut back], 2).await;
        assert_eq!(back.held, goes.held, "{protocol}");
        assert_eq!([stays.revoked, stays.lost].concat(), [], "{protocol}");
    }
}

/// librdkafka's 0089-max_poll_interval and 0091-max_poll_interval_timeout.
#[tokio::test]
async fn who_does_not_poll_loses_its_partitions_and_joins_again_when_it_does() {
    let log = Log::new(2).await;
    let play = async |protocol| {
        let group = unique("group");
        let mut slow = Watched::new(&group, protocol, &[("max.poll.interval.ms", "3000")]).of(&log);
        slow.reach(2, 0).await;
        let mut other = Watched::new(&group, protocol, &[]).of(&log);
        other.reach(2, 0).await;
        slow.lost.clear();
        slow.reach(0, 0).await;
        assert_eq!(slow.lost, log.partitions, "{protocol}");
        settle(&mut [&mut slow, &mut other], 1).await;
    };
    tokio::join!(play("classic"), play("consumer"));
}

/// librdkafka's 0018-cgrp_term and 0116-kafkaconsumer_close: with fetches under way, and in the middle of joining.
#[tokio::test]
async fn closing_while_busy_commits_what_was_given_out_and_no_more() {
    let log = Log::new(3).await;
    log.fill(0..1000).await;
    for protocol in PROTOCOLS {
        let (group, mut records) = (unique("group"), Vec::new());
        let settings = [("enable.auto.commit", "true"), ("max.poll.records", "50")];
        while records.len() < 1000 {
            let mut brief = Watched::new(&group, protocol, &settings).of(&log).consumer;
            records.extend(brief.poll(TICK / 50 * random(10) as u32).await.unwrap());
            brief.close().await.unwrap();
            let mut busy = Watched::new(&group, protocol, &settings).of(&log).consumer;
            records.extend(read(&mut busy, 300.min(1000 - records.len())).await);
            busy.close().await.unwrap();
        }
        assert_once_in_order(&records, 0..1000);
    }
}
