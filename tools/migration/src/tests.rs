//! The planning of a move, on clusters that are written down.

use std::collections::{BTreeMap, BTreeSet};

use client::{Broker, QuorumDescription, QuorumReplica, Reassignment};
use model::{TopicPartition, Uuid};

use super::placing::{self, Goal};
use super::seats::{self, Change};
use super::state::{Kind, Node, Placed, Settings, State, Step, Way};
use super::{checks, files, marks, report};

fn way(to: Kind) -> Way {
    Way {
        to,
        id_offset: 1000,
        port_offset: 1000,
        hosts: BTreeMap::new(),
        lost: Vec::new(),
    }
}

fn settings(lines: &str) -> Settings {
    let pairs = lines.split_whitespace().filter_map(|line| line.split_once('='));
    pairs
        .map(|(key, it)| (key.to_owned(), (it != "?").then(|| it.to_owned())))
        .collect()
}

/// Apache Kafka's below 1000; racks go by the last digit.
fn node(id: i32) -> Node {
    let (host, port) = (format!("h{}", id % 10), if id < 1000 { 9092 } else { 10092 });
    let file = settings(&format!(
        "process.roles=broker,controller node.id={id} broker.id={id} controller.listener.names=C log.dirs=/data \
         listeners=PLAINTEXT://:{port},C://:{} advertised.listeners=PLAINTEXT://{host}:{port} \
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT controller.quorum.voters=1@h1:9093",
        port + 1
    ));
    let rack = Some(format!("r{}", id % 10 % 3));
    let mut node = Node {
        id,
        kind: Some(if id < 1000 { Kind::Kafka } else { Kind::Gracchus }),
        is_running: true,
        is_serving: true,
        broker: Some(Broker { id, host, port, rack }),
        newest_level: Some(33),
        file,
        ..Node::default()
    };
    node.controller = files::own_controller(&node);
    node
}

fn heard(id: i32) -> QuorumReplica {
    QuorumReplica {
        id,
        directory_id: Uuid::ZERO,
        log_end_offset: 9,
        last_fetch_ms: Some(100_000),
        last_caught_up_ms: None,
        endpoints: Vec::new(),
    }
}

/// Nodes 1 to 3 vote, and 1 leads.
fn cluster(ids: &[i32], partitions: &[&[i32]]) -> State {
    let (voters, observers) = ids.iter().map(|id| heard(*id)).partition(|it| it.id <= 3);
    let placed = |(index, replicas): (i32, &&[i32])| {
        let placed = Placed {
            leader: Some(replicas[0]),
            replicas: replicas.to_vec(),
            isr: replicas.to_vec(),
            moving: None,
        };
        (TopicPartition::new("t", index), placed)
    };
    State {
        cluster_id: "c".to_owned(),
        nodes: ids.iter().map(|id| (*id, node(*id))).collect(),
        partitions: (0..).zip(partitions).map(placed).collect(),
        topics: BTreeMap::new(),
        shared: Settings::new(),
        levels: BTreeMap::from([
            ("metadata.version".to_owned(), 33),
            ("kraft.version".to_owned(), 1),
        ]),
        quorum: QuorumDescription {
            leader: 1,
            leader_epoch: 1,
            high_watermark: 9,
            voters,
            observers,
        },
    }
}

const SIX: [i32; 6] = [1, 2, 3, 1001, 1002, 1003];

fn of(state: &mut State, id: i32) -> &mut Node {
    state.nodes.get_mut(&id).unwrap()
}

fn stop(state: &mut State, id: i32, way: &Way) {
    let node = of(state, id);
    (node.is_running, node.is_serving, node.file) = (false, false, Settings::new());
    for it in state.quorum.voters.iter_mut().chain(&mut state.quorum.observers) {
        it.last_fetch_ms = it.last_fetch_ms.filter(|_| it.id != id);
    }
    for placed in state.partitions.values_mut() {
        placed.isr.retain(|it| *it != id);
    }
    state.complete(way);
}

/// Carries out moves until none is left; each list of replicas that was asked for.
fn move_all(state: &mut State, to: Kind, goal: Goal) -> Vec<Vec<i32>> {
    let mut all = Vec::new();
    while let Some((partition, replicas)) =
        placing::next(state, &way(to), goal, &BTreeSet::new(), 1).pop_first()
    {
        let placed = state.partitions.get_mut(&partition).unwrap();
        placed.leader = placed
            .leader
            .filter(|it| replicas.contains(it))
            .or(Some(replicas[0]));
        (placed.replicas, placed.isr) = (replicas.clone(), replicas.clone());
        all.push(replicas);
    }
    all
}

/// Changes voters until none is left to change; `winners` win the elections.
fn change_all(state: &mut State, to: Kind, winners: &[i32]) -> String {
    let (mut all, mut winners) = (Vec::new(), winners.iter());
    while let Some(change) = seats::next(state, &way(to)) {
        let quorum = &mut state.quorum;
        let (id, sign, from, to) = match change {
            Change::Add(id) => (id, '+', &mut quorum.observers, &mut quorum.voters),
            Change::Remove(id) => (id, '-', &mut quorum.voters, &mut quorum.observers),
        };
        to.push(from.remove(from.iter().position(|it| it.id == id).unwrap()));
        if id == quorum.leader {
            quorum.leader = *winners.next().unwrap();
        }
        all.push(format!("{sign}{id}"));
    }
    all.join(" ")
}

fn stopping(state: &State, way: &Way, step: Step) -> String {
    let findings = checks::findings(state, way).into_iter();
    let texts = findings.filter(|it| it.stops.contains(&step)).map(|it| it.text);
    gracchus_terminal::output::joined(texts.chain(checks::earlier(step, state, way)), "\n")
}

#[test]
fn replicas_go_one_at_a_time_the_leader_last_and_come_back_to_where_they_were() {
    let mut state = cluster(&SIX, &[&[2, 3, 1], &[3]]);
    assert_eq!(move_all(&mut state, Kind::Gracchus, Goal::One), [[2, 3, 1001]]);
    let rest = [vec![2, 1003, 1001], vec![1002, 1003, 1001], vec![1003]];
    assert_eq!(move_all(&mut state, Kind::Gracchus, Goal::All), rest);
    assert_eq!(
        move_all(&mut state, Kind::Kafka, Goal::All)[2..],
        [vec![2, 3, 1], vec![3]]
    );
}

#[test]
fn a_partition_keeps_its_racks_or_does_not_move() {
    let mut state = cluster(&[1, 2, 3, 1001, 1004, 1007], &[&[1, 2, 3]]);
    let way = way(Kind::Gracchus);
    assert!(stopping(&state, &way, Step::Replicas).contains("racks online for partitions t-0"));
    assert_eq!(stopping(&state, &way, Step::Trial), "");
    assert_eq!(move_all(&mut state, Kind::Gracchus, Goal::All), [[1001, 2, 3]]);
}

#[test]
fn brokers_that_are_nobodys_twins_are_filled_evenly_and_a_twin_is_not_named_twice() {
    let mut state = cluster(&[1, 2004, 2007], &[&[1], &[1], &[1], &[1]]);
    move_all(&mut state, Kind::Gracchus, Goal::All);
    assert_eq!((state.replicas_on(2004), state.replicas_on(2007)), (2, 2));
    let mut state = cluster(&SIX, &[&[1, 1001, 2]]);
    let last = move_all(&mut state, Kind::Gracchus, Goal::All).pop();
    assert_eq!(last, Some(vec![1003, 1001, 1002]));
}

#[test]
fn what_moves_or_is_weak_is_left_alone_and_what_is_behind_goes_first() {
    let mut state = cluster(&SIX, &[&[1, 2, 3], &[1, 2, 1003], &[1, 2, 3], &[1, 2, 3]]);
    let mut all = state.partitions.values_mut();
    all.next().unwrap().moving = Some(Reassignment::default());
    all.next().unwrap().isr = vec![1, 2];
    all.next().unwrap().isr = vec![1, 3];
    let busy = BTreeSet::from([TopicPartition::new("t", 3)]);
    let next = placing::next(&state, &way(Kind::Gracchus), Goal::All, &busy, 9);
    assert_eq!(
        next,
        BTreeMap::from([(TopicPartition::new("t", 2), vec![1, 1002, 3])])
    );
}

#[test]
fn no_list_names_a_cordoned_broker() {
    let mut state = cluster(&SIX, &[&[1, 2, 3]]);
    of(&mut state, 1).disks.is_cordoned = true;
    assert_eq!(
        move_all(&mut state, Kind::Gracchus, Goal::All),
        [[1001, 1002, 1003]]
    );
    assert!(stopping(&state, &way(Kind::Kafka), Step::Replicas).contains("not enough"));
    of(&mut state, 1).set = settings("gracchus.move.cordon=? cordoned.log.dirs=*");
    assert_eq!(stopping(&state, &way(Kind::Kafka), Step::Replicas), "");
}

#[test]
fn a_voter_comes_before_one_goes_and_the_leader_goes_last() {
    let mut state = cluster(&SIX, &[]);
    for id in 1..=3 {
        of(&mut state, id)
            .file
            .extend(settings("controller.quorum.bootstrap.servers=h1:9093,h2:10093"));
    }
    assert_eq!(
        change_all(&mut state, Kind::Gracchus, &[1001]),
        "+1001 -2 +1002 -3 +1003 -1"
    );
    assert_eq!(
        change_all(&mut state, Kind::Kafka, &[1]),
        "+1 -1002 +2 -1003 +3 -1001"
    );
}

#[test]
fn an_old_voter_stays_until_a_new_one_leads_where_the_old_nodes_know_no_other() {
    let changes = change_all(&mut cluster(&SIX, &[]), Kind::Gracchus, &[1002]);
    assert_eq!(changes, "+1001 -2 +1002 +1003 -1 -3");
    let changes = change_all(&mut cluster(&SIX, &[]), Kind::Gracchus, &[3, 1002]);
    assert_eq!(changes, "+1001 -2 +1002 +1003 -1 +1 -3 -1");
    assert_eq!(
        change_all(&mut cluster(&[1, 1001], &[]), Kind::Gracchus, &[1001]),
        "+1001 -1"
    );
}

#[test]
fn a_node_that_is_down_stops_the_way_there_and_not_the_way_back() {
    let (there, back) = (way(Kind::Gracchus), way(Kind::Kafka));
    let mut state = cluster(&SIX, &[&[1, 2, 1003]]);
    stop(&mut state, 1003, &there);
    let said = stopping(&state, &there, Step::Replicas);
    assert!(
        said.contains("node 1003 is offline") && said.contains("under-replicated partitions t-0"),
        "{said}"
    );
    assert_eq!(stopping(&state, &back, Step::Replicas), "");
    assert_eq!(move_all(&mut state, Kind::Kafka, Goal::All), [[1, 2, 3]]);

    let mut state = cluster(&SIX, &[]);
    stop(&mut state, 3, &there);
    assert!(stopping(&state, &there, Step::Voters).contains("--lost 3"));
    assert!(change_all(&mut state, Kind::Gracchus, &[1001]).starts_with("+1001 -3"));
}

#[test]
fn what_gracchus_lacks_stops_every_step() {
    let there = way(Kind::Gracchus);
    let said = |change: &dyn Fn(&mut State)| {
        let mut state = cluster(&[1, 2, 3], &[&[1, 2, 3]]);
        change(&mut state);
        stopping(&state, &there, Step::Check)
    };
    assert_eq!(said(&|_| ()), "");
    for (line, word) in [
        (
            "authorizer.class.name=com.example.Own",
            "node 2: authorizer.class.name",
        ),
        (
            "create.topic.policy.class.name=com.example.Own",
            "node 2: create.topic.policy",
        ),
        (
            "principal.builder.class=com.example.Own ssl.key.password=?",
            "principal.builder.class",
        ),
        (
            "controller.quorum.auto.join.enable=true",
            "would rejoin the quorum",
        ),
    ] {
        let said = said(&|state| of(state, 2).file.extend(settings(line)));
        assert!(said.contains(word), "{line}: {said}");
    }
    let tiered = |state: &mut State| {
        drop(
            state
                .topics
                .insert("t".into(), settings("remote.storage.enable=true")),
        )
    };
    assert!(said(&tiered).contains("cannot read each other's remote data"));
    for (feature, level, word) in [
        ("kraft.version", 0, "--dynamic-quorum"),
        ("metadata.version", 20, "3.8-IV0"),
        ("metadata.version", 99, "supports up to"),
        ("future.version", 1, "supports up to 0"),
    ] {
        let said = said(&|state| state.levels.extend([(feature.to_owned(), level)]));
        assert!(said.contains(word), "{feature}: {said}");
    }
    assert!(said(&|state| of(state, 1).newest_level = Some(29)).contains("older than 4.3"));
}

#[test]
fn a_secured_node_passes_without_its_secrets_and_a_new_one_has_to_be_as_secure() {
    let (mut state, there) = (cluster(&[1, 1001], &[]), way(Kind::Gracchus));
    of(&mut state, 1).file.extend(settings(
        "listener.security.protocol.map=PLAINTEXT:SASL_SSL,C:SSL inter.broker.listener.name=PLAINTEXT \
         sasl.enabled.mechanisms=PLAIN sasl.mechanism.inter.broker.protocol=PLAIN ssl.keystore.location=/k.p12 \
         ssl.keystore.password=? listener.name.plaintext.plain.sasl.jaas.config=?",
    ));
    assert_eq!(stopping(&state, &there, Step::Nodes), "");
    assert!(stopping(&state, &there, Step::Trial).contains("listener PLAINTEXT with SASL_SSL"));
    let text = files::text(1, &files::derived(&state.nodes[&1], &state, &there));
    assert!(
        text.ends_with("jaas.config=\n#ssl.keystore.password=\n"),
        "{text}"
    );
}

#[test]
fn a_finalised_format_closes_the_way_back() {
    let mut state = cluster(&SIX, &[]);
    state.levels.insert("gracchus.format".to_owned(), 1);
    assert!(stopping(&state, &way(Kind::Kafka), Step::Nodes).contains("finalized"));
}

#[test]
fn a_new_node_is_its_twin_on_another_machine_or_on_other_ports() {
    let (mut state, mut way) = (cluster(&[1, 2], &[]), way(Kind::Gracchus));
    way.hosts.insert(2, "new".to_owned());
    of(&mut state, 1).set = settings("log.retention.ms=5 cordoned.log.dirs=* own.plug.in=?");
    let beside = settings(
        "process.roles=broker,controller node.id=1001 controller.listener.names=C log.dirs=/data-1001 \
         listeners=PLAINTEXT://:10092,C://:10093 advertised.listeners=PLAINTEXT://h1:10092 log.retention.ms=5 \
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT \
         controller.quorum.bootstrap.servers=h1:10093,h1:9093,h2:9093,new:9093",
    );
    assert_eq!(files::derived(&state.nodes[&1], &state, &way), beside);
    let apart = files::derived(&state.nodes[&2], &state, &way);
    let wanted = settings(
        "log.dirs=/data listeners=PLAINTEXT://:9092,C://:9093 advertised.listeners=PLAINTEXT://new:9092",
    );
    assert!(
        wanted.iter().all(|(key, value)| apart[key] == *value),
        "{apart:?}"
    );
    for id in [0, 1, 999, 1000, 1001, 2001] {
        assert_eq!(way.twin(way.twin(id)), id);
    }
}

#[test]
fn a_node_that_joined_by_itself_stands_in_for_one_of_its_rack() {
    let state = cluster(&[1, 2, 3, 1001, 1005, 1007], &[]);
    let lacking = files::unreplaced(&state, &way(Kind::Gracchus));
    assert_eq!(lacking.iter().map(|it| it.id).collect::<Vec<_>>(), [3]);
}

#[test]
fn an_operators_throttles_outlast_those_of_a_move() {
    let copies = BTreeSet::from([(0, 1), (2, 1001)]);
    for (list, during) in [
        ("", "2147483647:0,0:1,2:1001"),
        ("0:1", "0:1,2147483647:0,2:1001"),
        ("*", "*"),
    ] {
        assert_eq!(marks::list_with(list, &copies), during);
        assert_eq!(marks::list_with(during, &BTreeSet::new()), list);
    }
    let mut node = node(1);
    assert!(marks::RATE.is_wanted(&node, "9"));
    node.set = settings("follower.replication.throttled.rate=5");
    assert!(!marks::RATE.is_wanted(&node, "9"));
}

#[test]
fn the_plan_names_the_next_step_and_no_step_is_skipped() {
    let (mut state, way) = (cluster(&SIX, &[&[1, 2, 3]]), way(Kind::Gracchus));
    let next = |state: &State| report::report(state, &way, &checks::findings(state, &way)).1["next"].clone();
    assert_eq!(next(&cluster(&[1, 2, 3], &[&[1, 2, 3]])), "nodes");
    assert_eq!(next(&state), "trial");
    move_all(&mut state, Kind::Gracchus, Goal::One);
    assert_eq!(next(&state), "replicas");
    assert_eq!(stopping(&state, &way, Step::Voters), "run --step replicas first");
    move_all(&mut state, Kind::Gracchus, Goal::All);
    assert_eq!(next(&state), "voters");
    assert_eq!(stopping(&state, &way, Step::Retire), "run --step voters first");
    change_all(&mut state, Kind::Gracchus, &[1001]);
    assert_eq!(next(&state), "retire");
    state.nodes.retain(|id, _| *id > 1000);
    assert!(next(&state).is_null());
}

#[test]
fn what_would_go_wrong_half_way_stops_a_step_before_it_begins() {
    let (there, back) = (way(Kind::Gracchus), way(Kind::Kafka));
    assert!(stopping(&cluster(&[1, 1001], &[]), &there, Step::Voters).contains("the only old voter"));
    let mut state = cluster(&SIX, &[]);
    assert_eq!(stopping(&state, &there, Step::Voters), "");
    of(&mut state, 1).disks.bytes = 10;
    for (id, free) in [(1001, 9), (1002, 99), (1003, 99)] {
        of(&mut state, id).disks.free = Some(free);
    }
    assert!(stopping(&state, &there, Step::Trial).starts_with("node 1001 needs"));
    state
        .topics
        .insert("t".into(), settings("durability=fsync mirror.source="));
    let said = stopping(&state, &back, Step::Nodes);
    assert!(
        said.contains("t sets durability") && !said.contains("mirror"),
        "{said}"
    );
    of(&mut state, 1001).file = settings("zookeeper.connect=z");
    assert!(stopping(&state, &back, Step::Check).contains("Leaving ZooKeeper"));
}

#[test]
fn another_machine_opens_no_loopback_and_has_its_other_names_looked_at() {
    let (mut state, mut way) = (cluster(&[1], &[]), way(Kind::Gracchus));
    way.hosts.insert(1, "new".to_owned());
    let listeners = "listeners=IN://h1:1,ADMIN://127.0.0.1:2 advertised.listeners=IN://h1:1,OUT://public:443";
    of(&mut state, 1).file.extend(settings(listeners));
    let derived = files::derived(&state.nodes[&1], &state, &way);
    assert_eq!(
        derived["listeners"].as_deref(),
        Some("IN://new:1,ADMIN://127.0.0.1:2")
    );
    let told = files::to_look_at(&state.nodes[&1], &derived, &way).unwrap();
    assert!(told.contains("h1 and public"), "{told}");
}
