//! Administration against a real broker: topics by id, members, and calls for many names.

use std::time::Duration;

use gracchus_client::{Consumer, CreateMode, ErrorCode, MembersToRemove, NewPartitions, Uuid};

use crate::fetching::{client, config, create, one_broker, t, until};

#[tokio::test]
async fn topics_are_found_grown_and_deleted_by_id() {
    let cluster = one_broker();
    let client = client(&cluster.bootstrap_servers());
    create(&client, &[&[1], &[1], &[1]]).await;
    let (id, stranger) = (client.metadata().topic("t").unwrap().id, Uuid([7; 16]));
    let more = |count| NewPartitions {
        topic: "t".to_owned(),
        count,
        ..NewPartitions::default()
    };
    for (count, is_valid) in [(2, false), (9, true)] {
        let outcomes = client
            .create_partitions_of(&[more(count)], CreateMode::ValidateOnly)
            .await;
        assert_eq!(outcomes.unwrap()[0].1.is_ok(), is_valid);
    }
    let described = client.describe_topics_by_id(&[id, stranger], 2).await.unwrap();
    assert_eq!(described[&id].as_ref().unwrap().partitions.len(), 3);
    assert_eq!(described[&stranger], Err(ErrorCode::UnknownTopicId.into()));
    until(async || {
        let dirs = client.describe_replica_log_dirs(1, &[t(0), t(5)]).await.unwrap();
        dirs[&t(0)]
            .current
            .as_ref()
            .is_some_and(|(dir, lag)| *lag == 0 && std::env::temp_dir() == std::path::Path::new(dir))
            && dirs[&t(5)].current.is_none()
    })
    .await;
    let deleted = client.delete_topics_by_id(&[id, stranger]).await.unwrap();
    assert!(deleted[&id].is_ok() && deleted[&stranger].is_err());
    until(async || client.list_topics().await.unwrap().is_empty()).await;
}

#[tokio::test]
async fn a_static_member_that_is_gone_is_removed_and_its_group_deleted() {
    let cluster = one_broker();
    let client = client(&cluster.bootstrap_servers());
    create(&client, &[&[1]]).await;
    let mut consumer = Consumer::new(client.clone(), config().group_id("g").group_instance_id("a")).unwrap();
    consumer.subscribe(&["t".to_owned()]).unwrap();
    until(async || {
        consumer.poll(Duration::from_millis(5)).await.is_ok() && consumer.position(&t(0)).is_some()
    })
    .await;
    consumer.close().await.unwrap();
    let groups = ["g".to_owned(), "none".to_owned()];
    let described = client.describe_groups(&groups).await.unwrap();
    assert_eq!(described[0].1.as_ref().unwrap().members.len(), 1);
    let stranger = MembersToRemove::Instances(vec!["b".to_owned()]);
    let removed = client.remove_members("g", &stranger, "gone").await.unwrap();
    assert_eq!(
        removed,
        [("b".to_owned(), Err(ErrorCode::UnknownMemberId.into()))]
    );
    let removed = client
        .remove_members("g", &MembersToRemove::All, "gone")
        .await
        .unwrap();
    assert_eq!(removed, [("a".to_owned(), Ok(()))]);
    let deleted = client.delete_groups(&groups).await.unwrap();
    assert_eq!(
        (&deleted[0].1, &deleted[1].1),
        (&Ok(()), &Err(ErrorCode::GroupIdNotFound.into()))
    );
}

#[tokio::test]
async fn fencing_raises_the_epoch_of_each_id() {
    let cluster = one_broker();
    let client = client(&cluster.bootstrap_servers());
    let ids = ["y".to_owned(), "x".to_owned()];
    client.fence_producers(&ids[..1]).await.unwrap();
    let fenced = client.fence_producers(&ids).await.unwrap();
    let described = client.describe_transactions(&ids).await.unwrap();
    for (place, epoch) in [(0, 1), (1, 0)] {
        assert_eq!(fenced[place].1.as_ref().unwrap().epoch, epoch);
        assert_eq!(described[place].1.as_ref().unwrap().producer_epoch, epoch);
    }
}
