//! A transaction that is open and one that hangs, as `gracchus txn` and `kafka-transactions` see and end them.

use model::{ProducerEpoch, ProducerId};
use testkit::Client;
use wire::Records;
use wire::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::records::{BatchBuilder, Producer};

use crate::gracchus::Dev;
use crate::share_groups::{rows, words};

/// Has `orders` write to three partitions of `t`, of which its coordinator hears of the first alone.
fn begin_transaction(dev: &Dev) {
    let mut client = Client::connect(dev.server.parse().unwrap());
    let find = FindCoordinatorRequest {
        key: "orders".into(),
        key_type: 1,
        ..FindCoordinatorRequest::default()
    };
    let init = InitProducerIdRequest {
        transactional_id: Some("orders".into()),
        transaction_timeout_ms: 600_000,
        ..InitProducerIdRequest::default()
    };
    let mut tries = (0..400).map(|_| {
        std::thread::sleep(std::time::Duration::from_millis(50));
        client.call(3, &find);
        client.call(4, &init)
    });
    let given = tries.find(|given| given.error_code == 0).unwrap();
    let add = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: "orders".into(),
        v3_and_below_producer_id: given.producer_id,
        v3_and_below_producer_epoch: given.producer_epoch,
        v3_and_below_topics: vec![AddPartitionsToTxnTopic {
            name: "t".into(),
            partitions: vec![0],
        }],
        ..AddPartitionsToTxnRequest::default()
    };
    client.call(3, &add);
    for index in 0..3 {
        let producer = Producer {
            id: ProducerId(given.producer_id),
            epoch: ProducerEpoch(given.producer_epoch),
            base_sequence: 0,
        };
        let mut batch = BatchBuilder::new().with_producer(producer).transactional();
        batch.append(1_000, None, Some(b"a"), &[]).unwrap();
        let records = Some(Records::from(batch.build().unwrap()));
        let request = ProduceRequest {
            transactional_id: Some("orders".into()),
            acks: -1,
            timeout_ms: 10_000,
            topic_data: vec![TopicProduceData {
                name: "t".into(),
                partition_data: vec![PartitionProduceData {
                    index,
                    records,
                    ..Default::default()
                }],
                ..TopicProduceData::default()
            }],
        };
        assert_eq!(
            client.call(9, &request).responses[0].partition_responses[0].error_code,
            0
        );
    }
}

#[test]
fn a_transaction_that_hangs_is_told_from_an_open_one_and_aborted() {
    let dev = Dev::start_with_variable("KAFKA_TRANSACTION_PARTITION_VERIFICATION_ENABLE", "false", &[]);
    let run = |line: &str| dev.script(&line.split(' ').collect::<Vec<_>>(), "");
    let script = |line: &str| run(&format!("kafka-transactions {line}"));
    let column = |line: &str, at: usize| -> Vec<String> {
        let cell = |row: &str| row.split('\t').nth(at).unwrap().trim().to_owned();
        script(line).ok().lines().map(cell).collect()
    };
    run("topic create t -p 3 -c retention.ms=-1").ok();
    begin_transaction(&dev);
    assert!(
        script("list")
            .ok()
            .starts_with("TransactionalId\tCoordinator\tProducerId\tTransactionState\t\norders         \t1 ")
    );
    assert_eq!(
        column("list --transactional-id-pattern x.*", 0),
        ["TransactionalId"]
    );
    assert_eq!(
        column("describe --transactional-id orders", 8),
        ["TopicPartitions", "t-0"]
    );
    assert_eq!(script("describe --transactional-id nobody").code, 1);
    assert_eq!(
        column("describe-producers --topic t --partition 1", 5),
        ["CurrentTransactionStartOffset", "0"]
    );
    assert_eq!(script("describe-producers --topic t --partition 9").code, 1);
    assert_eq!(column("find-hanging --broker-id 1", 1), ["Partition", "1", "2"]);
    assert_eq!(run("txn list --hanging -o json").ok().lines().count(), 2);
    let table = run("txn list --hanging").ok().to_owned();
    let cells: Vec<&str> = table.lines().nth(1).unwrap().split_whitespace().collect();
    assert_eq!(cells[5], "127.0.0.1", "{table}");
    assert!(
        cells[6].parse::<u32>().unwrap() < 3_600,
        "its records are of 1970: {table}"
    );

    let torn = run("txn abort -t t -p 0 --start-offset 0");
    assert!(
        torn.code == 1 && torn.err.contains("txn abort orders"),
        "{torn:?}"
    );
    let abort =
        serde_json::json!({ "kind": "abort_hanging", "topic": "t", "partition": 1, "start_offset": 0 });
    crate::plans::Desk::at(&dev.server).paste(abort);
    assert_eq!(column("find-hanging --topic t", 1), ["Partition", "2"]);
    assert_eq!(script("abort --topic t --partition 2 --start-offset 5").code, 1);
    script("abort --topic t --partition 2 --start-offset 0").ok();
    assert!(
        run("txn find-hanging")
            .ok()
            .starts_with("no hanging transactions")
    );
    script("forceTerminateTransaction --transactionalId orders").ok();
    assert_eq!(column("describe-producers --topic t --partition 0", 5)[1], "None");
}

#[test]
fn an_open_transaction_is_described_and_ends_the_reading_of_what_is_committed() {
    let dev = Dev::start_with(&[
        "--override",
        "transaction.partition.verification.enable=false",
        "--override",
        "transaction.max.timeout.ms=700000",
    ]);
    let run = |line: &str| dev.run(&words(line));
    run("topic create t -p 3 -c retention.ms=-1").ok();
    assert!(run("txn find-hanging").ok().ends_with("more than 700 s\n"));
    assert!(
        run("txn find-hanging --idle 2")
            .ok()
            .ends_with("more than 120 s\n")
    );
    dev.run_with(&words("produce t --partition 0"), "before\n").ok();
    begin_transaction(&dev);
    dev.run_with(&words("produce t --partition 0"), "behind\n").ok();

    let described = rows(&run("txn describe orders").ok()).remove(1);
    assert!(
        described.starts_with("orders Ongoing ") && described.ends_with(" t-0"),
        "{described}"
    );
    assert!(
        run("txn describe orders -o json")
            .ok()
            .contains(r#""timeout_ms":600000"#)
    );
    assert_eq!(run("txn describe nobody").code, 1);
    assert!(rows(&run("txn list --hanging").ok())[1].ends_with(" orders"));
    assert!(run("txn find-hanging -o json").ok().contains(r#""id":"orders""#));

    for end in ["-e", "--until 2100-01-01", "-e --offset -1"] {
        let began = run(&format!("consume t -p 0 --committed -t 20 {end}"));
        assert!(
            began.err.contains("reading t-0 only up to offset 1"),
            "{end}: {began:?}"
        );
        assert_eq!(began.ok(), "before\n", "{end}");
    }
    run("txn abort orders").ok();
    let all = run("consume t -p 0 --committed -e");
    assert_eq!((&*all.out, &*all.err), ("before\nbehind\n", ""));
}
