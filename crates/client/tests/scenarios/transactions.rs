//! Transactions that are committed, aborted, left open, fenced and timed out.

use crate::stage::*;

/// librdkafka's 0103-transactions and 0129-fetch_aborted_msgs: some aborts wait for their records, some do not.
#[tokio::test]
async fn of_many_transactions_the_committed_ones_are_read() {
    let (log, producer, mut kept) = (Log::new(3).await, transactional(&unique("id")).await, Vec::new());
    for round in 0..scaled(15) {
        let numbers = round * 100..round * 100 + random(100);
        producer.begin_transaction().unwrap();
        for number in numbers.clone() {
            producer.send(log.record(number)).await.unwrap();
        }
        match random(4) {
            0 => {}
            1 => producer.flush().await,
            _ => match producer.commit_transaction().await {
                Ok(()) => kept.extend(numbers),
                Err(error) => assert!(error.requires_abort(), "{error}"),
            },
        }
        producer.abort_transaction().await.unwrap();
    }
    assert_once_in_order(&log.all(COMMITTED).await, kept);
}

/// librdkafka's 0098-consumer-txn.
#[tokio::test]
async fn an_open_transaction_holds_back_what_comes_after_it() {
    let log = Log::new(1).await;
    let (open, aborted) = (
        transactional(&unique("id")).await,
        transactional(&unique("id")).await,
    );
    log.fill(0..10).await;
    open.begin_transaction().unwrap();
    aborted.begin_transaction().unwrap();
    log.write(&open, 10..20).await;
    log.write(&aborted, 20..30).await;
    log.fill(30..40).await;
    aborted.abort_transaction().await.unwrap();
    assert_once_in_order(&log.all(&[]).await, 0..40);
    let mut reader = reader(&log.partitions, COMMITTED);
    assert_once_in_order(&read(&mut reader, 10).await, 0..10);
    assert_eq!(
        reader.end_offsets(&log.partitions).await.unwrap()[&log.partitions[0]],
        10
    );
    assert_eq!(reader.poll(TICK).await.unwrap(), []);
    open.commit_transaction().await.unwrap();
    assert_once_in_order(&read(&mut reader, 20).await, (10..20).chain(30..40));
}

/// librdkafka's 0103-transactions, the fenced producer: with records after the fence, and without.
#[tokio::test]
async fn a_second_producer_fences_the_first() {
    for late in [0, 5] {
        let (log, id) = (Log::new(2).await, unique("id"));
        let first = transactional(&id).await;
        first.begin_transaction().unwrap();
        log.write(&first, 100..110).await;
        let second = transactional(&id).await;
        for number in 0..late {
            if let Ok(sent) = first.send(log.record(200 + number)).await {
                sent.await.unwrap_err();
            }
        }
        let mut error = first.commit_transaction().await.unwrap_err();
        if error.requires_abort() {
            error = first.abort_transaction().await.unwrap_err();
        }
        assert!(error.is_fatal() && error.is_fenced(), "{error}");
        second.begin_transaction().unwrap();
        log.write(&second, 0..10).await;
        second.commit_transaction().await.unwrap();
        assert_once_in_order(&log.all(COMMITTED).await, 0..10);
    }
}

/// librdkafka's 0105-transactions_mock, the transaction that times out, with a real coordinator.
#[tokio::test]
async fn a_transaction_that_times_out_is_not_committed() {
    let (log, id) = (Log::new(1).await, unique("id"));
    let slow = producer(&[("transactional.id", &id), ("transaction.timeout.ms", "1000")]);
    slow.init_transactions().await.unwrap();
    slow.begin_transaction().unwrap();
    // Its time may be over before this has arrived.
    let _ = slow.send(log.record(100)).await.unwrap().await;
    log.fill(0..10).await;
    assert_once_in_order(&read(&mut reader(&log.partitions, COMMITTED), 10).await, 0..10);
    let error = slow.commit_transaction().await.unwrap_err();
    assert!(error.is_fatal() || error.requires_abort(), "{error}");
    let next = transactional(&id).await;
    next.begin_transaction().unwrap();
    log.write(&next, 10..20).await;
    next.commit_transaction().await.unwrap();
    assert_once_in_order(&log.all(COMMITTED).await, 0..20);
}

/// librdkafka's 0103-transactions, offsets in a transaction.
#[tokio::test]
async fn offsets_count_only_with_their_transaction() {
    let (log, producer) = (Log::new(1).await, transactional(&unique("id")).await);
    log.fill(0..30).await;
    let mut consumer = consumer(&[("group.id", &unique("group"))]);
    consumer.subscribe(&log.names()).unwrap();
    let records = read(&mut consumer, 30).await;
    for (sent, committed) in [(10, 10), (20, 10), (30, 30)] {
        producer.begin_transaction().unwrap();
        let (offsets, group) = (behind(&records[..sent]), consumer.group_metadata().unwrap());
        producer
            .send_offsets_to_transaction(&offsets, &group)
            .await
            .unwrap();
        match sent == committed {
            true => producer.commit_transaction().await.unwrap(),
            false => producer.abort_transaction().await.unwrap(),
        }
        assert_eq!(
            consumer.committed(&log.partitions).await.unwrap(),
            behind(&records[..committed])
        );
    }
}
