//! A broker that does not reach its controller may lead no more, and not know.

use model::{ErrorCode, ProducerEpoch, ProducerId};
use testkit::wait_until;
use wire::messages::unregister_broker::UnregisterBrokerRequest;
use wire::records::{BatchBuilder, Producer};

use super::compaction::try_produce;
use super::scrubbing::fill;
use super::support::Node;

#[test]
fn a_gap_in_sequences_is_fatal_only_while_the_session_of_the_leader_lasts() {
    let mut controller = Node::start(&[("broker.session.timeout.ms", "600000")]);
    let short = [
        ("broker.session.timeout.ms", "2000"),
        ("broker.heartbeat.interval.ms", "200"),
    ];
    let leader = controller.another_broker("2", &short);
    fill(&leader, &[2]);
    let mut client = leader.connect();
    let mut send = |base_sequence| {
        let producer = Producer {
            id: ProducerId(7),
            epoch: ProducerEpoch(0),
            base_sequence,
        };
        let mut batch = BatchBuilder::new().with_producer(producer);
        batch
            .append(broker::dispatch::now_ms(), None, Some(b"v"), &[])
            .unwrap();
        try_produce(&mut client, batch.build().unwrap())
    };
    assert_eq!(send(0), 0);
    wait_until(|| send(9) == ErrorCode::OutOfOrderSequenceNumber.code());
    controller.stop();
    wait_until(|| send(9) == ErrorCode::NotLeaderOrFollower.code());
    assert_eq!(send(1), 0);
}

#[test]
fn a_broker_that_is_unregistered_while_it_runs_acknowledges_nothing_more() {
    let controller = Node::start(&[]);
    let leader = controller.another_broker("2", &[]);
    fill(&leader, &[2]);
    let request = UnregisterBrokerRequest { broker_id: 2 };
    assert_eq!(controller.connect().call(0, &request).error_code, 0);
    let mut client = leader.connect();
    wait_until(|| {
        let mut batch = BatchBuilder::new();
        batch
            .append(broker::dispatch::now_ms(), None, Some(b"v"), &[])
            .unwrap();
        try_produce(&mut client, batch.build().unwrap()) == ErrorCode::NotLeaderOrFollower.code()
    });
}
