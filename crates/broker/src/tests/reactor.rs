//! The reactor with handlers that do what the test asks: order of starts and replies, threads, panics, the stop.

use std::net::Shutdown;
use std::sync::Arc;
use std::time::Duration;

use broker_api::dispatch::{
    Access, Api, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, api, now_ms,
};
use broker_config::NodeConfig;
use broker_config::format::{FormatOptions, format};
use parking_lot::Mutex;
use storage::{Disk, RealDisk};
use tempfile::TempDir;
use testkit::{Client, PATIENCE};
use tokio::sync::oneshot;
use wire::api::ApiKey;
use wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use wire::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use wire::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use wire::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse};
use wire::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData, TopicProduceResponse,
};

use crate::Broker;

static APIS: &[Api] = &[api::<Append>(), api::<Beat>(), api::<Leave>(), api::<Join>()];

/// What a request wants to happen, by the name it carries.
static STARTED: Mutex<Vec<String>> = Mutex::new(Vec::new());
/// Who holds it keeps a network thread busy.
static GATE: Mutex<()> = Mutex::new(());
/// Who holds it keeps a request handler busy.
static HANDLER_GATE: Mutex<()> = Mutex::new(());
static PARKED: Mutex<Vec<(String, oneshot::Sender<ProduceResponse>)>> = Mutex::new(Vec::new());

fn starts_of(test: &str) -> Vec<String> {
    let started = STARTED.lock();
    started
        .iter()
        .filter(|name| name.starts_with(test))
        .cloned()
        .collect()
}

/// Pipelined: answered when the test says so.
struct Append;

impl Handler for Append {
    type Request = ProduceRequest;
    const SPEC: ApiSpec = ApiSpec::of::<ProduceRequest>(Place::InlineWhileFast).pipelined();
    const ACCESS: Access = Access::Open;

    fn handle(_: &Arc<Node>, _: &RequestContext, request: ProduceRequest) -> Reply<ProduceResponse> {
        let name = request.transactional_id.unwrap_or_default().to_string();
        STARTED.lock().push(name.clone());
        match request.acks {
            0 => Reply::None,
            2 => Reply::Close("acks of 2"),
            3 => panic!("planned panic"),
            1 => Reply::Now(answer(&name)),
            7 => Reply::Now(ProduceResponse {
                responses: vec![
                    TopicProduceResponse {
                        name: "n".repeat(30_000).into(),
                        ..TopicProduceResponse::default()
                    };
                    100
                ],
                ..ProduceResponse::default()
            }),
            6 => {
                drop(GATE.lock());
                Reply::Now(answer(&name))
            }
            5 => {
                std::thread::sleep(Duration::from_millis(100));
                let thread = std::thread::current();
                STARTED
                    .lock()
                    .push(format!("{name} on {}", thread.name().unwrap()));
                Reply::Now(answer(&name))
            }
            9 => {
                let (done, response) = oneshot::channel();
                let steps = async move {
                    PARKED.lock().push((name.clone(), done));
                    STARTED.lock().push(format!("{name} waits"));
                    let response = response.await.unwrap();
                    // As a write does that is held while others take over.
                    tokio::time::sleep(Duration::from_millis(1)).await;
                    std::thread::sleep(Duration::from_millis(100));
                    let thread = std::thread::current();
                    STARTED
                        .lock()
                        .push(format!("{name} on {}", thread.name().unwrap()));
                    Reply::Now(response)
                };
                Reply::of_future(steps, Keeps::Turn)
            }
            8 => Reply::blocking(move || {
                STARTED.lock().push(format!("{name} taken"));
                drop(HANDLER_GATE.lock());
                answer(&name)
            }),
            4 => Reply::blocking(move || {
                drop(HANDLER_GATE.lock());
                STARTED.lock().push(format!("{name} done"));
                answer(&name)
            }),
            _ => {
                let (done, response) = oneshot::channel();
                PARKED.lock().push((name, done));
                Reply::after(response, Keeps::Bytes(0), |response| match response {
                    ProduceResponse {
                        throttle_time_ms: 0, ..
                    } => panic!("planned panic"),
                    response => Reply::Now(response),
                })
            }
        }
    }
}

fn answer(name: &str) -> ProduceResponse {
    ProduceResponse {
        throttle_time_ms: name.bytes().last().map_or(0, i32::from),
        ..ProduceResponse::default()
    }
}

/// Takes where the answer to a request goes. One that has started may not be parked yet.
fn unpark(name: &str) -> oneshot::Sender<ProduceResponse> {
    let deadline = std::time::Instant::now() + PATIENCE;
    loop {
        let mut parked = PARKED.lock();
        if let Some(index) = parked.iter().position(|(parked, _)| parked == name) {
            return parked.remove(index).1;
        }
        drop(parked);
        assert!(std::time::Instant::now() < deadline, "{name} is not parked");
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn complete(name: &str) {
    unpark(name).send(answer(name)).unwrap();
}

/// Alone and inline.
struct Beat;

impl Handler for Beat {
    type Request = HeartbeatRequest;
    const SPEC: ApiSpec = ApiSpec::of::<HeartbeatRequest>(Place::Inline);
    const ACCESS: Access = Access::Open;

    fn handle(_: &Arc<Node>, _: &RequestContext, request: HeartbeatRequest) -> Reply<HeartbeatResponse> {
        STARTED.lock().push(request.group_id.to_string());
        Reply::Now(HeartbeatResponse::default())
    }
}

/// On the request handler threads.
struct Leave;

impl Handler for Leave {
    type Request = LeaveGroupRequest;
    const SPEC: ApiSpec = ApiSpec::of::<LeaveGroupRequest>(Place::RequestHandler);
    const ACCESS: Access = Access::Open;

    fn handle(_: &Arc<Node>, _: &RequestContext, request: LeaveGroupRequest) -> Reply<LeaveGroupResponse> {
        STARTED.lock().push(request.group_id.to_string());
        assert!(!request.group_id.ends_with("panic"), "planned panic");
        let thread = std::thread::current();
        assert!(thread.name().unwrap().starts_with("request-handler"));
        Reply::blocking(|| {
            std::thread::sleep(Duration::from_millis(20));
            LeaveGroupResponse::default()
        })
    }
}

/// Alone, and parked for ever once a request handler has taken its step.
struct Join;

impl Handler for Join {
    type Request = JoinGroupRequest;
    const SPEC: ApiSpec = ApiSpec::of::<JoinGroupRequest>(Place::RequestHandler).parking();
    const ACCESS: Access = Access::Open;

    fn handle(_: &Arc<Node>, _: &RequestContext, request: JoinGroupRequest) -> Reply<JoinGroupResponse> {
        STARTED.lock().push(request.group_id.to_string());
        Reply::of_future(std::future::pending(), Keeps::Request)
    }
}

struct Fixture {
    broker: Broker,
    _dir: TempDir,
}

impl Fixture {
    fn start(more: &[(&str, &str)]) -> Fixture {
        Fixture::serving(APIS, more)
    }

    fn serving(apis: &'static [Api], more: &[(&str, &str)]) -> Fixture {
        let dir = tempfile::tempdir().unwrap();
        let settings = testkit::settings_in(&dir.path().join("data"), more);
        let config = NodeConfig::from_properties(settings).unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        format(&disk, &config, &FormatOptions::standalone("test"), now_ms()).unwrap();
        Fixture {
            broker: Broker::start_serving(Arc::new(storage::RealDisk), config, apis).unwrap(),
            _dir: dir,
        }
    }

    fn connect(&self) -> Client {
        Client::connect(self.broker.listeners()[0].address)
    }
}

/// What the fixture's handlers take, by name.
trait Named {
    fn append(&mut self, name: &str, acks: i16) -> i32;
    fn beat(&mut self, name: &str) -> i32;
    fn leave(&mut self, name: &str) -> i32;
}

impl Named for Client {
    fn append(&mut self, name: &str, acks: i16) -> i32 {
        let request = ProduceRequest {
            transactional_id: Some(name.into()),
            acks,
            ..ProduceRequest::default()
        };
        self.send(9, &request)
    }

    fn beat(&mut self, name: &str) -> i32 {
        let request = HeartbeatRequest {
            group_id: name.into(),
            ..HeartbeatRequest::default()
        };
        self.send(4, &request)
    }

    fn leave(&mut self, name: &str) -> i32 {
        let request = LeaveGroupRequest {
            group_id: name.into(),
            ..LeaveGroupRequest::default()
        };
        self.send(5, &request)
    }
}

fn wait_for_starts(test: &str, count: usize) {
    let deadline = std::time::Instant::now() + PATIENCE;
    while starts_of(test).len() < count {
        assert!(
            std::time::Instant::now() < deadline,
            "only {:?} started",
            starts_of(test)
        );
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn pipelined_requests_start_at_once_and_are_answered_in_order() {
    let fixture = Fixture::start(&[]);
    let mut client = fixture.connect();
    let ids: Vec<i32> = ["order1", "order2", "order3"]
        .map(|name| client.append(name, -1))
        .into();
    wait_for_starts("order", 3);
    assert_eq!(starts_of("order"), ["order1", "order2", "order3"]);
    complete("order3");
    complete("order2");
    client.assert_silent();
    complete("order1");
    assert_eq!(
        [
            client.next_answered(),
            client.next_answered(),
            client.next_answered()
        ],
        [ids[0], ids[1], ids[2]].map(Some)
    );
}

#[test]
fn an_alone_request_waits_for_those_before_it_and_holds_up_those_behind() {
    let fixture = Fixture::start(&[]);
    let mut client = fixture.connect();
    client.append("alone1", -1);
    client.beat("alone2");
    client.leave("alone3");
    client.append("alone4", 1);
    wait_for_starts("alone", 1);
    client.assert_silent();
    assert_eq!(starts_of("alone"), ["alone1"]);
    complete("alone1");
    assert_eq!(
        [1, 2, 3, 4].map(|_| client.next_answered()),
        [1, 2, 3, 4].map(Some)
    );
    assert_eq!(starts_of("alone"), ["alone1", "alone2", "alone3", "alone4"]);
}

#[test]
fn nothing_starts_behind_work_that_a_request_handler_has_not_done_yet() {
    let fixture = Fixture::start(&[]);
    let mut client = fixture.connect();
    let gate = HANDLER_GATE.lock();
    client.append("handed1", -1);
    client.append("handed2", 4);
    client.append("handed3", 1);
    wait_for_starts("handed", 2);
    client.assert_silent();
    drop(gate);
    wait_for_starts("handed", 4);
    let order = ["handed1", "handed2", "handed2 done", "handed3"];
    assert_eq!(starts_of("handed"), order);
    complete("handed1");
    assert_eq!([1, 2, 3].map(|_| client.next_answered()), [1, 2, 3].map(Some));
}

#[test]
fn a_connection_that_wakes_while_a_request_handler_works_starts_nothing() {
    let fixture = Fixture::start(&[]);
    let mut client = fixture.connect();
    let gate = HANDLER_GATE.lock();
    client.append("woken1", -1);
    client.append("woken2", 8);
    client.append("woken3", 1);
    wait_for_starts("woken", 3);
    complete("woken1");
    assert_eq!(client.next_answered(), Some(1));
    client.assert_silent();
    assert_eq!(starts_of("woken"), ["woken1", "woken2", "woken2 taken"]);
    drop(gate);
    assert_eq!([2, 3].map(|_| client.next_answered()), [2, 3].map(Some));
}

#[test]
fn writes_that_take_long_move_to_the_request_handlers() {
    let fixture = Fixture::start(&[("num.network.threads", "1"), ("num.io.threads", "1")]);
    let mut client = fixture.connect();
    for name in ["slow1", "slow2"] {
        client.append(name, 5);
        client.next_answered();
    }
    let order = [
        "slow1",
        "slow1 on network-0",
        "slow2",
        "slow2 on request-handler-0",
    ];
    assert_eq!(starts_of("slow"), order);
}

#[test]
fn later_steps_that_take_long_move_to_the_request_handlers_too() {
    let fixture = Fixture::start(&[("num.network.threads", "1"), ("num.io.threads", "1")]);
    let mut client = fixture.connect();
    for (name, count) in [("step1", 2), ("step2", 5)] {
        client.append(name, 9);
        wait_for_starts("step", count);
        complete(name);
        client.next_answered();
    }
    let starts = starts_of("step");
    assert_eq!(
        [&starts[2], &starts[5]],
        ["step1 on network-0", "step2 on request-handler-0"]
    );
}

#[test]
fn a_request_that_keeps_its_turn_acts_while_those_before_it_wait() {
    let fixture = Fixture::start(&[]);
    let mut client = fixture.connect();
    client.append("keeps1", -1);
    client.append("keeps2", 9);
    client.append("keeps3", 1);
    wait_for_starts("keeps", 3);
    client.assert_silent();
    assert_eq!(starts_of("keeps"), ["keeps1", "keeps2", "keeps2 waits"]);
    complete("keeps2");
    wait_for_starts("keeps", 5);
    complete("keeps1");
    assert_eq!([1, 2, 3].map(|_| client.next_answered()), [1, 2, 3].map(Some));
}

#[test]
fn no_answer_is_sent_to_a_request_that_wants_none() {
    let fixture = Fixture::start(&[]);
    let mut client = fixture.connect();
    client.append("none1", -1);
    client.append("none2", 0);
    client.append("none3", 1);
    wait_for_starts("none", 3);
    client.assert_silent();
    complete("none1");
    assert_eq!(
        [client.next_answered(), client.next_answered()],
        [Some(1), Some(3)]
    );
}

#[test]
fn a_connection_is_closed_only_after_the_answers_before_have_left() {
    let fixture = Fixture::start(&[]);
    let mut client = fixture.connect();
    client.append("close1", -1);
    client.append("close2", 2);
    client.append("close3", 1);
    wait_for_starts("close", 2);
    complete("close1");
    assert_eq!([client.next_answered(), client.next_answered()], [Some(1), None]);
    assert_eq!(starts_of("close"), ["close1", "close2"]);
}

#[test]
fn a_panic_ends_its_connection_only() {
    let fixture = Fixture::start(&[("num.network.threads", "1"), ("num.io.threads", "1")]);
    let mut other = fixture.connect();
    other.append("panic0", -1);
    wait_for_starts("panic", 1);
    let mut inline = fixture.connect();
    inline.append("panic1", 3);
    assert_eq!(inline.next_answered(), None);
    let mut on_handler = fixture.connect();
    on_handler.leave("panic2panic");
    assert_eq!(on_handler.next_answered(), None);
    complete("panic0");
    assert_eq!(other.next_answered(), Some(1));
    other.leave("panic3");
    assert_eq!(other.next_answered(), Some(2));
}

#[test]
fn a_panic_while_a_late_answer_is_made_ends_its_connection_and_not_who_brought_what_was_missing() {
    let fixture = Fixture::start(&[("num.network.threads", "1")]);
    let mut other = fixture.connect();
    other.append("late0", -1);
    let mut client = fixture.connect();
    client.append("late1", -1);
    wait_for_starts("late", 2);
    let done = unpark("late1");
    // This thread is the syncer, so to speak.
    done.send(ProduceResponse::default()).unwrap();
    assert_eq!(client.next_answered(), None);
    complete("late0");
    assert_eq!(other.next_answered(), Some(1));
}

#[test]
fn who_waits_for_replicas_keeps_nobodys_request_out() {
    let fixture = Fixture::start(&[("queued.max.request.bytes", "1000000")]);
    let mut producer = fixture.connect();
    let request = ProduceRequest {
        transactional_id: Some("budget1".into()),
        acks: -1,
        topic_data: vec![TopicProduceData {
            partition_data: vec![PartitionProduceData {
                index: 0,
                records: Some(wire::Records::from(bytes::Bytes::from(vec![0u8; 1_200_000]))),
                ..Default::default()
            }],
            ..TopicProduceData::default()
        }],
        ..ProduceRequest::default()
    };
    producer.send(9, &request);
    wait_for_starts("budget", 1);
    // In a cluster the answer waits for the next request of a follower, which is this one.
    let mut follower = fixture.connect();
    follower.beat("budget2");
    assert_eq!(follower.next_answered(), Some(1));
    complete("budget1");
    assert_eq!(producer.next_answered(), Some(1));
}

#[test]
fn an_abandoned_answer_closes_the_connection() {
    let fixture = Fixture::start(&[]);
    let mut client = fixture.connect();
    client.append("abandoned1", -1);
    wait_for_starts("abandoned", 1);
    drop(unpark("abandoned1"));
    assert_eq!(client.next_answered(), None);
}

/// A fetch of all those partitions that waits for a minute.
fn patient_fetch(partitions: i32) -> FetchRequest {
    let partition = |partition| FetchPartition {
        partition,
        partition_max_bytes: 1 << 20,
        ..FetchPartition::default()
    };
    FetchRequest {
        max_wait_ms: 60_000,
        min_bytes: 1,
        topics: vec![FetchTopic {
            topic: "orders".into(),
            partitions: (0..partitions).map(partition).collect(),
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    }
}

#[test]
fn what_a_connection_waits_for_is_let_go_of_when_it_ends() {
    const PARTITIONS: i32 = 20;
    let fixture = Fixture::serving(broker_api::handlers::APIS, &[]);
    let topic = CreatableTopic {
        name: "orders".into(),
        num_partitions: PARTITIONS,
        replication_factor: 1,
        ..CreatableTopic::default()
    };
    let create = CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    let mut other = fixture.connect();
    other.send(7, &create);
    assert_eq!(other.next_answered(), Some(1));
    let replicas = fixture.broker.node().replicas();
    let watches = || -> usize {
        let partitions = (0..PARTITIONS).map(|index| replicas.partition("orders", index).unwrap());
        partitions.map(|partition| partition.watches()).sum()
    };
    let wait_for_watches = |count| {
        // Much less than the fetches wait.
        let deadline = std::time::Instant::now() + PATIENCE;
        while watches() != count {
            assert!(std::time::Instant::now() < deadline, "{} are left", watches());
            std::thread::sleep(Duration::from_millis(5));
        }
    };
    other.send(12, &patient_fetch(1));
    let mut clients: Vec<Client> = (0..3).map(|_| fixture.connect()).collect();
    for client in &mut clients {
        // The second waits behind the first.
        client.send(12, &patient_fetch(PARTITIONS));
        client.send(12, &patient_fetch(PARTITIONS));
    }
    wait_for_watches(121);
    drop(clients);
    wait_for_watches(1);
    other.assert_silent();
}

#[test]
fn a_client_that_leaves_while_its_answer_is_parked_keeps_no_socket() {
    let fixture = Fixture::start(&[]);
    let mut client = fixture.connect();
    let join = JoinGroupRequest {
        group_id: "gone2".into(),
        ..JoinGroupRequest::default()
    };
    client.leave("gone1");
    client.send(5, &join);
    client.socket.shutdown(Shutdown::Write).unwrap();
    assert_eq!([client.next_answered(), client.next_answered()], [Some(1), None]);
    assert_eq!(starts_of("gone"), ["gone1", "gone2"]);
}

#[test]
fn connections_wait_for_room_in_the_request_queue() {
    let fixture = Fixture::start(&[("queued.max.requests", "1"), ("num.io.threads", "1")]);
    let mut clients: Vec<Client> = (0..10).map(|_| fixture.connect()).collect();
    for (number, client) in clients.iter_mut().enumerate() {
        client.leave(&format!("queue{number}"));
        client.leave(&format!("queue{number}again"));
    }
    for client in &mut clients {
        assert_eq!(
            [client.next_answered(), client.next_answered()],
            [Some(1), Some(2)]
        );
    }
}

#[test]
fn a_stop_answers_what_was_started_and_starts_nothing() {
    let fixture = Fixture::start(&[("num.network.threads", "1")]);
    let mut idle = fixture.connect();
    let mut client = fixture.connect();
    client.append("stop1", -1);
    client.append("stop2", -1);
    client.beat("stop3");
    wait_for_starts("stop", 2);
    let completing = std::thread::spawn(move || {
        // By then the thread that both share knows of the stop.
        idle.assert_closed();
        complete("stop1");
        complete("stop2");
    });
    fixture.broker.stop();
    completing.join().unwrap();
    assert_eq!(
        [
            client.next_answered(),
            client.next_answered(),
            client.next_answered()
        ],
        [Some(1), Some(2), None]
    );
    assert_eq!(starts_of("stop"), ["stop1", "stop2"]);
}

#[test]
fn a_connection_with_many_requests_takes_turns_with_the_others_of_its_thread() {
    let fixture = Fixture::start(&[("num.network.threads", "1")]);
    let [mut busy, mut first, mut second] = [(); 3].map(|()| fixture.connect());
    // A connection that is accepted late would leave the other one alone meanwhile.
    for client in [&mut first, &mut second] {
        client.beat("accepted");
        assert_eq!(client.next_answered(), Some(1));
    }
    // Both have all their requests with the broker before it begins.
    let gate = GATE.lock();
    busy.append("gate1", 6);
    wait_for_starts("gate1", 1);
    for (client, name) in [(&mut first, "turns1"), (&mut second, "turns2")] {
        let request = HeartbeatRequest {
            group_id: name.into(),
            ..HeartbeatRequest::default()
        };
        // One write: the congestion window could hold back the last of 500 small ones.
        client.send_bytes(&testkit::frame(ApiKey::Heartbeat, 4, 2, &request).repeat(500));
    }
    drop(gate);
    wait_for_starts("turns", 1000);
    let started = starts_of("turns");
    let runs = started.chunk_by(|one, next| one == next).map(<[String]>::len);
    let longest = runs.max().unwrap();
    assert!(longest <= 128, "{longest} in a row");
}

#[test]
fn answers_that_are_not_read_count_as_memory() {
    let fixture = Fixture::start(&[("queued.max.request.bytes", "1000000")]);
    let mut lazy = fixture.connect();
    // More than the system keeps for the two ends of a connection.
    let asked: Vec<i32> = (0..10).map(|_| lazy.append("unread1", 7)).collect();
    wait_for_starts("unread1", 1);
    let mut started = 0;
    while started < starts_of("unread1").len() {
        started = starts_of("unread1").len();
        std::thread::sleep(Duration::from_secs(1));
    }
    let mut other = fixture.connect();
    other.beat("unread2");
    other.assert_silent();
    for correlation_id in asked {
        assert_eq!(lazy.next_answered(), Some(correlation_id));
    }
    assert_eq!(other.next_answered(), Some(1), "there is memory again");
}
