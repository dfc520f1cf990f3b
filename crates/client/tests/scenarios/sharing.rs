//! Share groups.

use std::collections::{BTreeMap, BTreeSet};

use gracchus_client::*;

use crate::stage::*;

/// A share group that begins at the first record.
async fn from_the_beginning() -> String {
    let group = unique("share");
    let changes = [(
        "share.auto.offset.reset".to_owned(),
        ConfigChange::Set("earliest".to_owned()),
    )];
    let resource = ConfigResource::Group(group.clone());
    admin()
        .alter_configs(&resource, &changes, CreateMode::Create)
        .await
        .unwrap();
    group
}

/// franz-go's TestShareGroupETL, librdkafka's 0171-share_consumer_consume and 0172-share_consumer_acknowledge: a record
/// comes until it is accepted or rejected, and never after a broker has confirmed that.
#[tokio::test]
async fn every_record_is_shared_out_until_it_is_settled() {
    let (group, count) = (from_the_beginning().await, scaled(300));
    // Made after the setting, so that a broker that knows the topic knows the setting.
    let log = Log::new(3).await;
    log.fill(0..count).await;
    let settings = [
        ("group.id", &*group),
        ("share.acknowledgement.mode", "explicit"),
        ("max.poll.records", "50"),
        ("fetch.max.wait.ms", "50"),
    ];
    let mut members = [(); 2].map(|()| {
        let (client, config) = configured(&[], &settings);
        let mut member = ShareConsumer::new(client, config).unwrap();
        member.subscribe(&log.names());
        member
    });
    let (mut judged, mut settled, mut released) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let mut bound = Bound::new();
    while judged.len() < count as usize {
        bound.check((judged.len(), "of", count, &group));
        for member in &mut members {
            let mut last: BTreeMap<TopicPartition, Vec<u64>> = BTreeMap::new();
            for shared in member.poll(TICK).await.unwrap() {
                let number = number(&shared.record);
                assert!(!settled.contains(&number), "{number} comes after it was settled");
                let verdict = match number % 10 {
                    0 if released.insert(number) => Acknowledge::Release,
                    1 => Acknowledge::Reject,
                    _ => Acknowledge::Accept,
                };
                member.acknowledge(&shared, verdict).unwrap();
                if verdict != Acknowledge::Release {
                    judged.insert(number);
                    last.entry(shared.record.partition).or_default().push(number);
                }
                bound = Bound::new();
            }
            // A leader that has died confirms nothing, and its successor may give the records out again.
            for (partition, outcome) in member.commit_by_partition().await.unwrap() {
                settled.extend(
                    last.remove(&partition)
                        .filter(|_| outcome.is_ok())
                        .unwrap_or_default(),
                );
            }
        }
    }
    assert!(judged.into_iter().eq(0..count) && !settled.is_empty());
    checked(count as usize);
}
