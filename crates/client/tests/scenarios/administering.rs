//! What is administered is told back. Any broker may answer, so a change is waited for.

use std::slice::from_ref;

use gracchus_client::*;

use crate::stage::*;

/// librdkafka's 0081-admin: CreateTopics, CreatePartitions, DescribeTopics and DeleteTopics; 0063-clusterid.
#[tokio::test]
async fn a_topic_is_made_grown_described_and_deleted() {
    let (admin, mut log) = (admin(), Log::new(2).await);
    assert!(!admin.describe_cluster().await.unwrap().id.is_empty());
    let names = log.names();
    let replicas = async || {
        let described = admin.describe_topics(&names, 2).await.unwrap().remove(0).1;
        let counts = described.map(|topic| topic.partitions.iter().map(|it| it.replicas.len()).collect());
        counts.map_err(|error| error.code)
    };
    eventually(Ok(vec![3; 2]), &replicas).await;
    log.grow(5).await;
    eventually(Ok(vec![3; 5]), &replicas).await;
    let refusals = [
        (log.name.clone(), 3, ErrorCode::TopicAlreadyExists),
        (unique("topic"), 9, ErrorCode::InvalidReplicationFactor),
        ("no spaces!".to_owned(), 3, ErrorCode::InvalidTopicException),
    ];
    for (name, factor, code) in refusals {
        let topic = NewTopic {
            name,
            replication_factor: Some(factor),
            ..NewTopic::default()
        };
        let mut outcomes = admin.create_topics(&[topic], CreateMode::Create).await.unwrap();
        assert_eq!(outcomes.remove(0).1.unwrap_err().code, code);
    }
    done(
        admin.delete_topics(&names).await.unwrap(),
        ErrorCode::UnknownTopicOrPartition,
    );
    eventually(Err(ErrorCode::UnknownTopicOrPartition), &replicas).await;
    eventually(false, async || {
        admin.list_topics().await.unwrap().contains(&log.name)
    })
    .await;
}

/// librdkafka's 0081-admin: IncrementalAlterConfigs and DescribeConfigs.
#[tokio::test]
async fn a_setting_is_changed_and_put_back() {
    let (admin, topic) = (admin(), ConfigResource::Topic(Log::new(1).await.name));
    let policy = async || {
        let mut described = admin
            .describe_configs(from_ref(&topic), ConfigDetail::Values)
            .await
            .unwrap();
        let mut entries = described.remove(0).1.ok()?.into_iter();
        entries.find(|it| it.name == "cleanup.policy")?.value
    };
    eventually(Some("delete".to_owned()), &policy).await;
    let changes = [
        (ConfigChange::Set("compact".into()), "compact"),
        (ConfigChange::Append("delete".into()), "compact,delete"),
        (ConfigChange::Delete, "delete"),
    ];
    for (change, value) in changes {
        let changes = [("cleanup.policy".to_owned(), change)];
        admin
            .alter_configs(&topic, &changes, CreateMode::Create)
            .await
            .unwrap();
        eventually(Some(value.to_owned()), &policy).await;
    }
}

/// librdkafka's 0019-list_groups, and of 0081-admin the calls for groups and their offsets.
#[tokio::test]
async fn a_group_is_described_moved_and_deleted() {
    let (admin, log) = (admin(), Log::new(2).await);
    log.fill(0..20).await;
    for protocol in ["classic", "consumer"] {
        let group = unique("group");
        let mut member = consumer(&[
            ("group.id", &group),
            ("group.protocol", protocol),
            ("client.id", "ada"),
        ]);
        member.subscribe(&log.names()).unwrap();
        let offsets = behind(&read(&mut member, 20).await);
        let described = admin.describe_group(&group).await.unwrap();
        let members = described
            .members
            .iter()
            .map(|it| (&*it.client_id, &it.assignment.partitions));
        assert!(
            members.into_iter().any(|it| it == ("ada", &log.partitions)),
            "{described:?}"
        );
        let is_listed = async || {
            admin
                .list_groups(&[], &[])
                .await
                .unwrap()
                .iter()
                .any(|it| it.id == group)
        };
        eventually(true, &is_listed).await;
        assert_eq!(
            admin.delete_group(&group).await.unwrap_err().code(),
            Some(ErrorCode::NonEmptyGroup)
        );
        member.close().await.unwrap();
        eventually(0, async || {
            admin.describe_group(&group).await.unwrap().members.len()
        })
        .await;
        assert!(
            admin
                .alter_offsets(&group, &offsets)
                .await
                .unwrap()
                .values()
                .all(Result::is_ok)
        );
        assert_eq!(admin.committed_offsets(&group).await.unwrap(), offsets);
        assert!(
            admin
                .delete_offsets(&group, &log.partitions[..1])
                .await
                .unwrap()
                .values()
                .all(Result::is_ok)
        );
        assert!(
            admin
                .committed_offsets(&group)
                .await
                .unwrap()
                .keys()
                .eq(&log.partitions[1..])
        );
        if let Err(error) = admin.delete_group(&group).await {
            assert_eq!(error.code(), Some(ErrorCode::GroupIdNotFound), "{error}");
        }
        eventually(false, &is_listed).await;
    }
}
