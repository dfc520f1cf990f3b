//! What changes at the source while a promotion watches it.

use std::pin::pin;

use tokio::sync::Notify;

use super::*;

/// Promotes, and runs `change` once the mirror has first caught up. The promotion is not polled meanwhile.
async fn promote_with(sides: &Sides, change: impl Future<Output = ()>) -> Progress {
    let (mirror, caught_up) = (sides.mirror(), Notify::new());
    let mut promotion = pin!(mirror.promote(|progress| {
        if progress.records > 0 {
            caught_up.notify_one();
        }
    }));
    tokio::select! {
        biased;
        () = caught_up.notified() => change.await,
        outcome = &mut promotion => unreachable!("the source was not watched: {outcome:?}"),
    }
    timeout(PATIENCE, promotion).await.unwrap().unwrap()
}

#[tokio::test]
async fn an_offset_committed_during_the_watch_is_copied() {
    let sides = Sides::start();
    create(&sides.source, "t", (1, 1), &[]).await;
    write(&producer(&sides.source), "t", 0, 0..10).await;
    let at = |offset| {
        let committed = CommittedOffset {
            offset,
            leader_epoch: -1,
            metadata: String::new(),
        };
        BTreeMap::from([(TopicPartition::new("t", 0), committed)])
    };
    sides.source.alter_offsets("g", &at(4)).await.unwrap();
    promote_with(&sides, async {
        sides.source.alter_offsets("g", &at(10)).await.unwrap();
    })
    .await;
    assert_eq!(sides.target.committed_offsets("g").await.unwrap(), at(10));
}

#[tokio::test]
async fn partitions_and_topics_created_during_the_watch_are_copied() {
    let sides = Sides::start();
    create(&sides.source, "t", (1, 1), &[]).await;
    write(&producer(&sides.source), "t", 0, 0..10).await;
    let progress = promote_with(&sides, async {
        sides.source.create_partitions("t", 2, &[]).await.unwrap();
        create(&sides.source, "new", (1, 1), &[]).await;
        let producer = producer(&Client::of(&sides.clusters[0].bootstrap_servers()).unwrap());
        write(&producer, "t", 1, 0..2).await;
        write(&producer, "new", 0, 0..1).await;
    })
    .await;
    assert_eq!((progress.partitions.len(), progress.records), (3, 13));
    assert_eq!(sides.same("t", 1).await, [0, 1]);
    assert_eq!(sides.same("new", 0).await, [0]);
    assert_eq!(setting(&sides.target, "new", "mirror.source").await, "");
}

#[tokio::test]
async fn nothing_is_promoted_while_groups_of_the_source_have_no_coordinator() {
    let mut sides = Sides::with(2, &[("offsets.topic.replication.factor", "1")], &[]);
    // Creates the offsets topic, with partitions on both brokers.
    sides.source.committed_offsets("g").await.unwrap();
    sides.clusters[0].stop_broker(2).unwrap();
    until(async || {
        let metadata = sides.source.refresh_all().await.unwrap();
        let offsets = metadata.topic("__consumer_offsets").unwrap();
        offsets.partitions.iter().any(|it| it.leader.is_none())
    })
    .await;
    let refused = sides.mirror().promote(|_| {}).await.unwrap_err().to_string();
    assert!(refused.contains("has no leader on the source"), "{refused}");
}
