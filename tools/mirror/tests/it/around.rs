//! What is copied beside records: topics, settings, group offsets and rules.

use mirror::Names;
use model::acl::{Filter, Operation, PatternType, Permission, ResourceType, Rule};

use super::*;

#[tokio::test]
async fn new_topics_partitions_and_settings_are_found_while_it_runs() {
    let sides = Sides::with(1, &[("log.retention.ms", "-1")], &[]);
    create(&sides.source, "first", (1, 1), &[("segment.ms", "777777")]).await;
    create(&sides.source, "left-out", (1, 1), &[]).await;
    let topics = Names::all().excluding("left-.*").unwrap();
    let mirror = sides.mirror_of(Selection {
        topics,
        ..Selection::default()
    });
    tokio::spawn(async move { mirror.run(Until::Stopped, |_| {}).await });
    until(async || setting(&sides.target, "first", "retention.ms").await == "-1").await;
    assert_eq!(setting(&sides.target, "first", "segment.ms").await, "777777");
    let id = sides.source.topic("first", WhenMissing::Fail).await.unwrap().id;
    assert_eq!(
        setting(&sides.target, "first", "mirror.source").await,
        format!("test-cluster/{id}")
    );

    sides.source.create_partitions("first", 2, &[]).await.unwrap();
    create(&sides.source, "second", (100, 1), &[]).await;
    set(&sides.source, "first", "segment.ms", "888888").await;
    let producer = producer(&Client::of(&sides.clusters[0].bootstrap_servers()).unwrap());
    for (topic, index) in [("first", 1), ("second", 99)] {
        write(&producer, topic, index, 0..3).await;
        assert_eq!(sides.same(topic, index).await, [0, 1, 2]);
    }
    until(async || setting(&sides.target, "first", "segment.ms").await == "888888").await;
    assert_eq!(sides.target.list_topics().await.unwrap(), ["first", "second"]);
}

#[tokio::test]
async fn group_offsets_go_forward_up_to_what_is_copied_and_not_into_an_active_group() {
    let sides = Sides::start();
    create(&sides.source, "t", (1, 1), &[]).await;
    write(&producer(&sides.source), "t", 0, 0..10).await;
    sides.catch_up().await;
    let partition = TopicPartition::new("t", 0);
    let at = |offset, leader_epoch| CommittedOffset {
        offset,
        leader_epoch,
        metadata: "note".to_owned(),
    };
    for (group, offset) in [("plain", 4), ("beyond", 99), ("ahead", 2), ("active", 5)] {
        let offsets = BTreeMap::from([(partition.clone(), at(offset, 7))]);
        sides.source.alter_offsets(group, &offsets).await.unwrap();
    }
    let starts = BTreeMap::from([(partition.clone(), 6)]);
    sides.source.alter_share_offsets("queue", &starts).await.unwrap();
    let ahead = BTreeMap::from([(partition.clone(), at(8, -1))]);
    sides.target.alter_offsets("ahead", &ahead).await.unwrap();
    let config = ConsumerConfig::default()
        .group_id("active")
        .enable_auto_commit(false);
    let mut member = Consumer::new(
        sides.target.clone(),
        config.auto_offset_reset(OffsetReset::Earliest),
    )
    .unwrap();
    member.subscribe(&["t".into()]).unwrap();
    member.recv().await.unwrap();

    let progress = sides.catch_up().await;
    let told = ["Missed group active: cannot mirror offsets: the group has active members on the target"];
    assert_eq!(grave(&progress.notices), told);
    assert_eq!(progress.groups, 4);
    assert!(progress.notices.iter().any(|it| it.about == "group ahead"));
    let refusal = sides.mirror().promote(|_| {}).await.unwrap_err().to_string();
    assert!(
        refusal.starts_with("nothing was promoted: group active"),
        "{refusal}"
    );
    for (group, offset) in [
        ("plain", Some(4)),
        ("beyond", Some(10)),
        ("ahead", Some(8)),
        ("active", None),
    ] {
        let found = sides
            .target
            .committed_offsets(group)
            .await
            .unwrap()
            .remove(&partition);
        assert_eq!(found, offset.map(|offset| at(offset, -1)), "{group}");
    }
    assert_eq!(
        sides.target.share_offsets("queue").await.unwrap()[&partition].start_offset,
        Some(6)
    );
}

#[tokio::test]
async fn the_rules_of_what_is_copied_come_and_go_and_the_targets_own_stay() {
    let sides = Sides::with(1, &SECURED, &SECURED);
    create(&sides.source, "orders", (1, 1), &[]).await;
    let rule = |resource_type, name: &str, pattern_type| Rule {
        resource_type,
        resource_name: name.into(),
        pattern_type,
        principal: "User:ada".into(),
        host: "*".into(),
        operation: Operation::Describe,
        permission: Permission::Allow,
    };
    let rules = [
        rule(ResourceType::Topic, "ord", PatternType::Prefixed),
        rule(ResourceType::Topic, "orders", PatternType::Literal),
        Rule {
            permission: Permission::Deny,
            ..rule(ResourceType::Topic, "ordinary", PatternType::Literal)
        },
        rule(ResourceType::Group, "g", PatternType::Literal),
        rule(ResourceType::Topic, "other", PatternType::Prefixed),
        rule(ResourceType::TransactionalId, "x", PatternType::Literal),
    ];
    let own = rule(ResourceType::Topic, "*", PatternType::Literal);
    sides.source.create_acls(&rules).await.unwrap();
    sides
        .target
        .create_acls(std::slice::from_ref(&own))
        .await
        .unwrap();
    let topics = Names::none().including("orders").unwrap();
    let mirror = sides.mirror_of(Selection {
        topics,
        ..Selection::default()
    });
    tokio::spawn(async move { mirror.run(Until::Stopped, |_| {}).await });
    let has = async |copied: &[Rule]| {
        let expected = [std::slice::from_ref(&own), copied].concat();
        until(async || sides.target.describe_acls(&Filter::default()).await.unwrap() == expected).await;
    };
    has(&rules[..4]).await;
    let first = Filter {
        resource_name: Some("ord".into()),
        ..Filter::default()
    };
    sides.source.delete_acls(&[first]).await.unwrap();
    has(&rules[1..4]).await;
}

#[tokio::test]
async fn who_may_only_write_appends_no_copies() {
    let open = [SECURED[0], ("allow.everyone.if.no.acl.found", "true")];
    let sides = Sides::with(1, &[], &open);
    create(&sides.source, "t", (1, 1), &[]).await;
    sides.catch_up().await;
    let rules = [Operation::Read, Operation::Write, Operation::DescribeConfigs].map(|operation| Rule {
        resource_type: ResourceType::Topic,
        resource_name: "t".into(),
        pattern_type: PatternType::Literal,
        principal: "User:ANONYMOUS".into(),
        host: "*".into(),
        operation,
        permission: Permission::Allow,
    });
    sides.target.create_acls(&rules).await.unwrap();
    write(&producer(&sides.source), "t", 0, 0..1).await;
    let progress = sides.catch_up().await;
    assert!(grave(&progress.notices)[0].starts_with("Stopped t-0: the target rejected"));
    assert_eq!(progress.records, 0);
}
