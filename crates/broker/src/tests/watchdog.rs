//! Broker 2 leads a partition that broker 1, the controller, follows. Then a disk of broker 2 hangs.
//!
//! On a loaded machine the short timeout may also expire before that, so the tests wait for outcomes and assert no more.

use broker_replicas::fixture::batch;
use model::BrokerId;
use testkit::wait_until;
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};

use crate::tests::hanging_disk::{HangingBroker, produce_request};

const TIMEOUT: (&str, &str) = ("log.dir.hang.timeout.ms", "1000");
/// For tests that need broker 2 to lead until its disk hangs.
const ONE_THREAD: [(&str, &str); 2] = [("num.network.threads", "1"), ("log.dir.hang.timeout.ms", "3000")];

fn cluster(log_dirs: &[&str]) -> (HangingBroker, HangingBroker) {
    cluster_with(log_dirs, &[TIMEOUT])
}

fn cluster_with(log_dirs: &[&str], more: &[(&str, &str)]) -> (HangingBroker, HangingBroker) {
    let controller = HangingBroker::start(&["a"], &[("balancer.enable", "false")]);
    let address = controller.address_of("CONTROLLER").to_string();
    let settings = [
        ("process.roles", "broker"),
        ("node.id", "2"),
        ("listeners", "PLAINTEXT://127.0.0.1:0"),
        ("controller.quorum.bootstrap.servers", &address),
        ("log.dir.retry.backoff.ms", "20"),
        ("log.dir.failure.timeout.ms", "600000"),
    ];
    let broker = HangingBroker::start(log_dirs, &[&settings, more].concat());
    (controller, broker)
}

/// The leader and the size of the ISR.
fn leadership(controller: &HangingBroker) -> Option<(BrokerId, usize)> {
    let image = controller.node().metadata.image();
    let partition = image.topics.by_name("t")?.partition(0)?;
    Some((partition.leader?, partition.isr.len()))
}

fn is_fenced(controller: &HangingBroker) -> bool {
    let image = controller.node().metadata.image();
    image.cluster.broker(BrokerId(2)).is_some_and(|it| it.fenced)
}

fn expect_failover(controller: &HangingBroker) {
    wait_until(|| leadership(controller) == Some((BrokerId(1), 1)));
    let response = controller.connect().call(9, &produce_request(batch(b"goes on")));
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

#[test]
fn a_broker_whose_only_disk_hangs_withdraws_until_it_responds() {
    let (controller, broker) = cluster(&["a"]);
    broker.create_topic(&[2, 1]);
    let mut client = broker.connect();
    broker.hang("a");
    expect_failover(&controller);
    client.assert_closed();
    broker.connect().assert_closed();

    broker.release();
    wait_until(|| leadership(&controller).is_some_and(|(_, isr)| isr == 2));
}

#[test]
fn clients_are_disconnected_while_their_network_thread_is_blocked_on_the_disk() {
    let (controller, broker) = cluster_with(&["a"], &ONE_THREAD);
    broker.create_topic(&[2, 1]);
    let (idle, mut producer) = (broker.connect(), broker.connect());
    broker.block_network_thread(&mut producer);
    // More than the thread's queue of new connections holds.
    let mut clients: Vec<_> = (0..20).map(|_| broker.connect()).collect();
    clients.extend([idle, producer]);
    broker.hang("a");
    expect_failover(&controller);
    clients.iter_mut().for_each(testkit::Client::assert_closed);

    broker.release();
    wait_until(|| leadership(&controller).is_some_and(|(_, isr)| isr == 2));
    broker.create_named("served-again", &[2]);
}

#[test]
fn new_clients_are_rejected_while_a_blocked_thread_has_all_permitted_connections() {
    let limit = [("listener.name.plaintext.max.connections", "8")];
    let (_controller, broker) = cluster_with(&["a"], &[&ONE_THREAD[..], &limit].concat());
    broker.create_topic(&[2, 1]);
    broker.block_network_thread(&mut broker.connect());
    let mut clients: Vec<_> = (0..10).map(|_| broker.connect()).collect();
    broker.hang("a");
    clients.iter_mut().for_each(testkit::Client::assert_closed);
}

#[test]
fn clients_of_a_blocked_network_thread_are_disconnected_if_the_disk_hangs_during_shutdown() {
    let (_controller, mut broker) = cluster_with(&["a"], &ONE_THREAD);
    broker.create_topic(&[2, 1]);
    let (address, mut idle) = (broker.address_of("PLAINTEXT"), broker.connect());
    broker.block_network_thread_in_fetch(&mut broker.connect());
    broker.begin_stop();
    wait_until(|| std::net::TcpStream::connect(address).is_err());
    broker.hang("a");
    idle.assert_closed();
}

/// Returns the controller, and a broker that has `t` in its directory `b`.
fn cluster_with_second_directory(more: &[(&str, &str)]) -> (HangingBroker, HangingBroker) {
    let (controller, broker) = cluster_with(&["a", "b"], &[&ONE_THREAD, more].concat());
    for (topic, dir) in [("u", "a"), ("t", "b")] {
        broker.create_named(topic, &[2, 1]);
        wait_until(|| broker.dir.path().join(format!("{dir}/{topic}-0")).exists());
    }
    (controller, broker)
}

#[test]
fn a_broker_withdraws_if_a_fetch_stays_blocked_in_a_failed_directory() {
    let (controller, broker) = cluster_with_second_directory(&[]);
    let mut idle = broker.connect();
    broker.block_network_thread_in_fetch(&mut broker.connect());
    broker.hang("b");
    expect_failover(&controller);
    idle.assert_closed();

    broker.release();
    wait_until(|| leadership(&controller).is_some_and(|(_, isr)| isr == 2));
}

#[test]
fn a_broker_withdraws_if_a_fetch_stays_blocked_after_an_io_error() {
    let (controller, broker) = cluster_with_second_directory(&[("log.dir.retry.backoff.ms", "600000")]);
    let mut idle = broker.connect();
    broker.block_network_thread_in_fetch(&mut broker.connect());
    broker.node().replicas().fail_dir(&broker.dir.path().join("b"));
    idle.assert_closed();
    wait_until(|| is_fenced(&controller));

    broker.release();
    wait_until(|| !is_fenced(&controller));
}

#[test]
fn a_broker_stays_withdrawn_while_a_fetch_is_blocked_on_a_disk_that_syncs_again() {
    let (controller, broker) = cluster_with(&["a"], &ONE_THREAD);
    broker.create_topic(&[2, 1]);
    broker.block_network_thread_in_fetch(&mut broker.connect());
    broker.hang("a");
    expect_failover(&controller);
    let mut withdrawn = broker.node().withdrawn.subscribe();

    broker.release_syncs();
    // A probe that began after the release has returned.
    let probes = broker.probes();
    wait_until(|| broker.probes() > probes + 2);
    assert!(!withdrawn.has_changed().unwrap() && *withdrawn.borrow_and_update());

    broker.release();
    wait_until(|| leadership(&controller).is_some_and(|(_, isr)| isr == 2));
}

/// Returns the controller, the broker, and a producer whose append to the broker's directory `b` is blocked.
fn block_append_in_second_directory() -> (HangingBroker, HangingBroker, testkit::Client) {
    let (controller, broker) = cluster_with_second_directory(&[]);
    let mut producer = broker.connect();
    broker.block_network_thread(&mut producer);
    (controller, broker, producer)
}

#[test]
fn a_broker_withdraws_if_an_append_stays_blocked_in_a_failed_directory() {
    let (controller, broker, mut producer) = block_append_in_second_directory();
    broker.hang("b");
    expect_failover(&controller);
    producer.assert_closed();
}

#[test]
fn a_broker_withdraws_if_an_append_stays_blocked_after_an_io_error() {
    let (controller, broker, mut producer) = block_append_in_second_directory();
    let (replicas, path) = (broker.node().replicas().clone(), broker.dir.path().join("b"));
    let failing = std::thread::spawn(move || replicas.fail_dir(&path));
    wait_until(|| is_fenced(&controller));
    producer.assert_closed();

    broker.release();
    failing.join().unwrap();
    wait_until(|| leadership(&controller).is_some_and(|(_, isr)| isr == 2));
}

#[test]
fn a_sync_of_one_partition_that_hangs_is_noticed_though_the_probe_passes() {
    let (controller, broker) = cluster(&["a"]);
    broker.create_topic(&[2, 1]);
    let partition = broker.node().replicas().partition("t", 0).unwrap();
    broker.hang("a/t-0");
    wait_until(|| {
        broker_replicas::fixture::append(&partition, replication::Acks::Leader).is_ok()
            || leadership(&controller).is_some_and(|(leader, _)| leader == BrokerId(1))
    });
    // Where broker 1 leads already, this is what broker 2 has to sync.
    controller.connect().send(9, &produce_request(batch(b"follows")));
    expect_failover(&controller);
}

#[test]
fn a_second_directory_that_hangs_is_failed_and_comes_back() {
    let (controller, broker) = cluster(&["a", "b"]);
    broker.create_topic(&[2, 1]);
    let replicas = broker.node().replicas();
    broker.hang("b");
    wait_until(|| replicas.failed_dirs().len() == 1);
    wait_until(|| {
        let image = controller.node().metadata.image();
        let registered = image.cluster.broker(BrokerId(2));
        registered.is_some_and(|it| it.log_dirs.len() == 1 && !it.fenced)
    });
    broker.release();
    wait_until(|| replicas.working_dirs().len() == 2);
}

// Its metadata is frozen, so it would never learn of the leaderships that it is given.
#[test]
fn a_broker_without_partitions_withdraws_when_its_disk_hangs() {
    let (controller, broker) = cluster(&["a"]);
    broker.hang("a");
    controller.create_topic(&[2, 1]);
    expect_failover(&controller);
}

#[test]
fn a_fetcher_that_hangs_on_a_failed_directory_is_replaced() {
    let (controller, broker) = cluster(&["a", "b"]);
    for (topic, dir) in [("t", "a"), ("u", "b")] {
        controller.create_named(topic, &[1, 2]);
        wait_until(|| broker.dir.path().join(format!("{dir}/{topic}-0")).exists());
    }
    let mut request = produce_request(batch(b"deleted"));
    request.topic_data[0].name = "u".into();
    controller.connect().call(9, &request);
    broker.hang("b");
    // The fetcher writes the new log start offset to the checkpoint.
    let partitions = vec![DeleteRecordsPartition {
        partition_index: 0,
        offset: 1,
    }];
    let topics = vec![DeleteRecordsTopic {
        name: "u".into(),
        partitions,
    }];
    controller.connect().call(
        2,
        &DeleteRecordsRequest {
            topics,
            timeout_ms: 1,
        },
    );
    let replicas = broker.node().replicas();
    wait_until(|| replicas.failed_dirs().len() == 1);
    let mut client = controller.connect();
    client.send(9, &produce_request(batch(b"replicated")));
    wait_until(|| {
        replicas
            .partition("t", 0)
            .unwrap()
            .bounds()
            .is_some_and(|(_, end)| end.0 == 1)
    });
}

#[test]
fn a_single_node_waits_for_its_disk() {
    let broker = HangingBroker::start(&["a"], &[("log.dir.hang.timeout.ms", "1")]);
    broker.create_topic(&[1]);
    let mut client = broker.connect();
    broker.hang("a");
    let id = client.send(9, &produce_request(batch(b"waits")));
    client.assert_silent();
    broker.release();
    assert_eq!(client.next_answered(), Some(id));
}
