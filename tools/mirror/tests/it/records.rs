//! Records arrive at their offsets, whatever their logs are like and whatever happens meanwhile.

use super::*;

#[tokio::test]
async fn every_codec_and_what_transactions_committed_is_copied_and_the_logs_end_alike() {
    let sides = Sides::with(1, &[], &SECURED);
    create(
        &sides.source,
        "t",
        (2, 1),
        &[("message.timestamp.type", "LogAppendTime")],
    )
    .await;
    for codec in Codec::ALL {
        let producer = Producer::new(sides.source.clone(), ProducerConfig::default().compression(codec));
        write(&producer, "t", 0, 0..100).await;
    }
    let of = |id| {
        Producer::new(
            sides.source.clone(),
            ProducerConfig::default().transactional_id(id),
        )
    };
    let (good, bad) = (of("good"), of("bad"));
    for producer in [&good, &bad] {
        producer.init_transactions().await.unwrap();
        producer.begin_transaction().unwrap();
    }
    for producer in [&bad, &good, &bad, &good] {
        write(producer, "t", 1, 0..2).await;
    }
    bad.abort_transaction().await.unwrap();
    // The copy stops inside the aborted transaction, before the open one.
    let partition = TopicPartition::new("t", 1);
    until(async || offset(&sides.source, &partition, OffsetSpec::Latest).await == Some(2)).await;
    let first = sides.catch_up().await;
    assert_eq!(
        (first.records, first.lag(), first.partitions[&partition].target),
        (500, 0, Some(2))
    );
    let refused = sides.mirror().promote(|_| {}).await.unwrap_err().to_string();
    assert!(
        refused.contains("t-1") && refused.contains("open transaction"),
        "{refused}"
    );

    good.commit_transaction().await.unwrap();
    bad.begin_transaction().unwrap();
    write(&bad, "t", 1, 0..3).await;
    bad.abort_transaction().await.unwrap();
    until(async || offset(&sides.source, &partition, OffsetSpec::Latest).await == Some(14)).await;
    assert_eq!(sides.catch_up().await.records, 4);
    assert_eq!(sides.same("t", 0).await.len(), 500);
    assert_eq!(sides.same("t", 1).await, [2, 3, 6, 7]);
    let verified = sides.mirror().verify().await.unwrap();
    assert_eq!(
        (verified.records, verified.behind, verified.differences),
        (504, 0, vec![])
    );

    let target = producer(&sides.target);
    let record = || ProducerRecord {
        partition: Some(1),
        ..ProducerRecord::new("t", "own")
    };
    assert!(target.send(record()).await.unwrap().await.is_err());
    let promoted = sides.mirror().promote(|_| {}).await.unwrap();
    assert_eq!((promoted.topics, grave(&promoted.notices)), (1, vec![]));
    let target = producer(&sides.target);
    until(async || target.send(record()).await.unwrap().await.is_ok()).await;
    assert_eq!(
        offset(&sides.target, &partition, OffsetSpec::Latest).await,
        Some(15)
    );
}

#[tokio::test]
async fn gaps_of_compaction_stay_and_a_source_that_compacts_later_is_the_same() {
    let eager = [
        ("log.cleaner.backoff.ms", "20"),
        ("log.cleaner.min.cleanable.ratio", "0.01"),
    ];
    let sides = Sides::with(1, &eager, &[("log.cleaner.backoff.ms", "3600000")]);
    create(
        &sides.source,
        "t",
        (1, 1),
        &[("cleanup.policy", "compact"), ("segment.ms", "1")],
    )
    .await;
    let (producer, partition) = (producer(&sides.source), TopicPartition::new("t", 0));
    let mut end = 0;
    for _ in 0..2 {
        write(&producer, "t", 0, 0..200).await;
        end += 200;
        sides.catch_up().await;
        until(async || {
            write(&producer, "t", 0, 0..1).await;
            end += 1;
            read(&sides.source, &partition, IsolationLevel::ReadCommitted)
                .await
                .len()
                < 100
        })
        .await;
        assert_eq!(grave(&sides.catch_up().await.notices), [""; 0]);
        let verified = sides.mirror().verify().await.unwrap();
        assert_eq!((verified.behind, verified.differences), (0, vec![]));
        assert!(verified.records >= 10);
        // The second round copies what is compacted already.
        sides.target.delete_topics(&["t".to_owned()]).await.unwrap();
        until(async || sides.target.list_topics().await.unwrap().is_empty()).await;
    }
    assert!(sides.catch_up().await.records < 100);
    let original = read(&sides.source, &partition, IsolationLevel::ReadCommitted).await;
    sides.target.refresh_all().await.unwrap();
    let copy = read(&sides.target, &partition, IsolationLevel::ReadCommitted).await;
    assert!(original.iter().all(|record| copy.contains(record)));
    assert_eq!(copy.last().unwrap().0, end - 1);
}

#[tokio::test]
async fn the_start_of_a_log_follows_and_what_retention_took_first_is_told() {
    let sides = Sides::start();
    create(&sides.source, "t", (1, 1), &[]).await;
    let config = ProducerConfig::default().with("linger.ms", "10000").unwrap();
    let (producer, partition) = (
        Producer::new(sides.source.clone(), config),
        TopicPartition::new("t", 0),
    );
    let mut told = Vec::new();
    // Into a batch, beyond the copy, within the copy, and everything.
    for (round, start) in [(1, 5), (2, 25), (3, 30), (4, 80)] {
        write(&producer, "t", 0, 0..20).await;
        let deletion = BTreeMap::from([(partition.clone(), RecordsToDelete::Before(start))]);
        sides.source.delete_records(&deletion).await.unwrap();
        told.extend(grave(&sides.catch_up().await.notices));
        assert_eq!(sides.same("t", 0).await, (start..round * 20).collect::<Vec<_>>());
        assert_eq!(
            offset(&sides.target, &partition, OffsetSpec::Earliest).await,
            Some(start)
        );
    }
    assert_eq!(told.len(), 2, "{told:?}");
    assert!(
        told[0].starts_with("Missed t-0: the source deleted 5 offsets between 20 and 24"),
        "{told:?}"
    );
    assert!(told[1].contains("20 offsets between 60 and 79"), "{told:?}");
}

#[tokio::test]
async fn batches_of_an_earlier_limit_and_more_than_a_segment_or_a_fetch_holds_get_through() {
    let sides = Sides::start();
    let configs = [("max.message.bytes", "1000000"), ("segment.bytes", "1048576")];
    create(&sides.source, "t", (3, 1), &configs).await;
    let producer = producer(&sides.source);
    for number in 0..24 {
        let record = ProducerRecord::new("t", vec![number as u8; 700_000]);
        producer
            .send(ProducerRecord {
                partition: Some(number % 3),
                ..record
            })
            .await
            .map(drop)
            .unwrap();
    }
    producer.try_flush().await.unwrap();
    set(&sides.source, "t", "max.message.bytes", "1000").await;
    create(&sides.target, "t", (1, 1), &[("max.message.bytes", "1000")]).await;
    let progress = sides.catch_up().await;
    assert!(
        progress
            .notices
            .iter()
            .any(|it| it.text.contains("raised max.message.bytes to 700")),
        "{progress:?}"
    );
    for index in 0..3 {
        assert_eq!(sides.same("t", index).await.len(), 8);
    }
}

#[tokio::test]
async fn two_mirrors_that_are_killed_while_brokers_stop_neither_double_nor_skip() {
    let mut sides = Sides::with(3, &[], &[]);
    create(&sides.source, "t", (6, 3), &[("min.insync.replicas", "2")]).await;
    let producer = producer(&sides.source);
    let mut mirrors = [sides.keep_mirroring(), sides.keep_mirroring()];
    let last = TopicPartition::new("t", 5);
    for round in 0..6 {
        for index in 0..6 {
            write(&producer, "t", index, 0..50).await;
        }
        if round % 2 == 0 {
            let end = Some(50 * (round as i64 + 1));
            until(async || offset(&sides.target, &last, OffsetSpec::Latest).await == end).await;
        }
        match round {
            1 => sides.clusters[0].stop_broker(1).unwrap(),
            2 => sides.clusters[1].stop_broker(2).unwrap(),
            _ => std::mem::replace(&mut mirrors[round % 2], sides.keep_mirroring()).abort(),
        }
    }
    for index in 0..6 {
        assert_eq!(sides.same("t", index).await, (0..300).collect::<Vec<_>>());
    }
    assert!(mirrors.iter().all(|mirror| !mirror.is_finished()));
}
