//! Controllers whose messages arrive at once.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use controller::{
    BrokerHeartbeat, BrokerRegistration, BrokerWish, CreateTopic, KeptLogs, Mode, create_topics,
    default_levels, format_records, heartbeat, register_broker,
};
use metadata::image::supported_features;
use model::Uuid;
use quorum::raft::{Candidacy, LogPoint, RaftConfig, ReplicaKey, VoterNode, VoterSet};
use quorum::{FirstVoters, OpenMember, QuorumConfig, Voter, write_first_snapshot};
use storage::{Disk, Random, SimDisk, SimFaults};

use super::*;

/// One of so many controllers.
fn controller(disk: &SimDisk, id: i32, voters: i32) -> QuorumController {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    let dir = Path::new("/data");
    disk.create_dir_all(dir).unwrap();
    let records = format_records(&default_levels(None, &Default::default()).unwrap());
    write_first_snapshot(&*disk, dir, FirstVoters::Configured, &records, 0).unwrap();
    let directory_id = Uuid([1; 16]);
    let voter = |id| VoterNode {
        key: ReplicaKey { id, directory_id },
        node: Node {
            id,
            endpoints: Arc::new([]),
        },
    };
    let opened = OpenMember {
        disk,
        log_dir: PathBuf::from(dir),
        voter: Voter {
            id,
            directory_id,
            endpoints: Vec::new(),
        },
        configured: VoterSet((1..=voters).map(BrokerId).map(voter).collect()),
        bootstrap: Vec::new(),
        times: RaftConfig::default(),
        config: QuorumConfig::default(),
        random: Random::new(id.unsigned_abs().into()),
    };
    let settings = Settings {
        unclean_leader_election: true,
        ..Settings::default()
    };
    let upkeep = Upkeep {
        session_timeout_ms: 9_000,
        balance_every_ms: None,
        unclean_every_ms: 5_000,
        tokens_every_ms: 3_600_000,
    };
    QuorumController::new(opened.open(0).unwrap(), settings, upkeep)
}

/// A controller that leads a quorum of its own.
fn alone(disk: &SimDisk) -> QuorumController {
    let mut alone = controller(disk, 1, 1);
    alone.step(0, Input::Tick).unwrap();
    assert!(alone.is_active());
    alone
}

fn wish(alone: &mut QuorumController, id: i32, wish: BrokerWish) {
    let told = alone.decide(0, |turn| {
        let beat = BrokerHeartbeat {
            id: BrokerId(id),
            epoch: turn.context.image.cluster.broker(BrokerId(id)).unwrap().epoch,
            applied: Offset(i64::MAX),
            wish,
            offline_log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        heartbeat(&turn.context, turn.sessions, 0, &beat)
    });
    told.unwrap().reply.unwrap();
}

/// Registers a broker and unfences it.
fn serve(alone: &mut QuorumController, id: i32) {
    let broker = BrokerRegistration {
        id: BrokerId(id),
        incarnation_id: Uuid([7; 16]),
        endpoints: Vec::new(),
        features: supported_features(),
        rack: None,
        log_dirs: vec![Uuid([8 + id as u8; 16])],
        kept: KeptLogs::default(),
        amends: None,
    };
    let joined = alone.decide(0, |turn| {
        register_broker(&turn.context, turn.sessions, 0, &broker)
    });
    joined.unwrap().reply.unwrap();
    wish(alone, id, BrokerWish::Serve);
}

/// A controller with two brokers, and a partition that both have.
fn with_a_partition() -> QuorumController {
    let mut alone = alone(&SimDisk::new(1));
    for id in 1..=2 {
        serve(&mut alone, id);
    }
    create_topic(&mut alone, 2);
    alone
}

fn create_topic(alone: &mut QuorumController, replication_factor: i16) {
    let topic = CreateTopic {
        name: "t".into(),
        num_partitions: 1,
        replication_factor,
        ..CreateTopic::default()
    };
    let mut number = 0;
    let mut entropy = || {
        number += 1;
        number
    };
    let made = alone.decide(0, |turn| {
        create_topics(&turn.context, &[topic], Mode::Commit, &mut entropy)
    });
    made.unwrap().reply[0].1.as_ref().unwrap();
}

#[test]
fn the_active_controller_keeps_no_history_of_its_decisions() {
    let mut active = with_a_partition().active.unwrap();
    assert_eq!(active.decided.take_delta(), Delta::default());
}

fn is_told(happenings: Vec<Happening>) -> bool {
    happenings.contains(&Happening::Unclean(1))
}

#[test]
fn what_the_file_allows_by_now_is_elected_though_leaderships_are_not_balanced() {
    let mut alone = with_a_partition();
    alone.settings.unclean_leader_election = false;
    wish(&mut alone, 2, BrokerWish::Fence);
    wish(&mut alone, 1, BrokerWish::Fence);
    wish(&mut alone, 2, BrokerWish::Serve);
    assert!(!is_told(alone.step(5_000, Input::Tick).unwrap()));
    alone.settings.unclean_leader_election = true;
    assert!(!is_told(alone.step(9_999, Input::Tick).unwrap()));
    assert!(is_told(alone.step(10_000, Input::Tick).unwrap()));
}

#[test]
fn a_leader_that_may_lack_records_is_told_of_whoever_elected_it() {
    let mut alone = with_a_partition();
    wish(&mut alone, 2, BrokerWish::Fence);
    wish(&mut alone, 1, BrokerWish::Fence);
    assert!(!is_told(alone.flush(0).unwrap()));
    wish(&mut alone, 2, BrokerWish::Serve);
    assert!(is_told(alone.flush(0).unwrap()));
    assert!(!is_told(alone.flush(0).unwrap()), "it is told once");
}

#[test]
fn a_broker_that_is_not_admitted_stays_fenced_however_often_it_is_heard() {
    let mut alone = with_a_partition();
    for (present, is_fenced) in [(&[2][..], true), (&[1, 2], false)] {
        let told = alone.decide(0, |turn| {
            turn.sessions
                .admit_only(present.iter().copied().map(BrokerId).collect());
            fence_expired_brokers(&turn.context, turn.sessions, 0)
        });
        told.unwrap();
        wish(&mut alone, 1, BrokerWish::Serve);
        alone.flush(0).unwrap();
        assert_eq!(
            alone.image().cluster.broker(BrokerId(1)).unwrap().fenced,
            is_fenced
        );
    }
}

/// Lets time pass for controllers whose messages arrive at once; yields the place of the one that decides then.
fn run(nodes: &mut [QuorumController], times_ms: std::ops::Range<i64>) -> usize {
    run_without(nodes, None, times_ms)
}

/// The same while the node at one place refuses connections.
fn run_without(nodes: &mut [QuorumController], dead: Option<usize>, times_ms: std::ops::Range<i64>) -> usize {
    let alive: Vec<usize> = (0..nodes.len()).filter(|place| Some(*place) != dead).collect();
    for now_ms in times_ms.step_by(50) {
        let mut inputs: VecDeque<_> = alive.iter().map(|place| (*place, Input::Tick)).collect();
        while let Some((place, input)) = inputs.pop_front() {
            let happenings = match nodes[place].step(now_ms, input) {
                // It waits for room, as in a broker.
                Err(broken) if broken.shortage().is_some() => continue,
                stepped => stepped.unwrap(),
            };
            for happening in happenings {
                inputs.push_back(match happening {
                    Happening::Send(flight, to, _) if Some(to.id.0 as usize - 1) == dead => {
                        (place, Input::ConnectionRefused(flight))
                    }
                    Happening::Send(Flight(flight), to, request) => {
                        let ticket = Ticket(flight * 10 + place as u64);
                        (to.id.0 as usize - 1, Input::Request(ticket, request))
                    }
                    Happening::Reply(Ticket(ticket), response) => (
                        ticket as usize % 10,
                        Input::Response(Flight(ticket / 10), response),
                    ),
                    _ => continue,
                });
            }
        }
    }
    alive.into_iter().find(|place| nodes[*place].is_active()).unwrap()
}

#[test]
fn a_controller_without_room_leaves_the_lead_to_others_if_they_are_a_majority() {
    for (voters, is_replaced) in [(1, false), (2, false), (3, true)] {
        let disks: Vec<_> = (0..voters).map(|_| SimDisk::new(1)).collect();
        let nodes = disks
            .iter()
            .zip(1..)
            .map(|(disk, id)| controller(disk, id, voters));
        let mut nodes: Vec<_> = nodes.collect();
        let first = run(&mut nodes, 0..8_000);
        disks[first].set_faults(SimFaults {
            capacity: disks[first].used(),
            ..SimFaults::default()
        });
        // More than the last page of the log has left.
        let levels = format_records(&default_levels(None, &Default::default()).unwrap());
        let decision = Decision {
            records: vec![levels; 100].concat(),
            reply: (),
        };
        let refused = nodes[first].decide(8_000, |_| decision).unwrap_err();
        assert!(matches!(refused.why, Undecided::Lacking(_)));
        assert_eq!(run(&mut nodes, 8_000..9_000) != first, is_replaced);
    }
}

#[test]
fn a_controller_that_is_deposed_while_descriptors_lack_decides_nothing_more() {
    let disk = SimDisk::new(1);
    let mut alone = alone(&disk);
    disk.set_faults(SimFaults {
        open_errors: 1_000_000,
        ..SimFaults::default()
    });
    let key = |id| ReplicaKey {
        id: BrokerId(id),
        directory_id: Uuid::ZERO,
    };
    let vote = Request::Vote(Candidacy {
        epoch: LeaderEpoch(5),
        candidate: key(2),
        voter: key(1),
        end: LogPoint::default(),
        is_pre_vote: true,
    });
    let lacking = alone.step(0, Input::Request(Ticket(1), vote)).unwrap_err();
    assert!(lacking.shortage().is_some());
    assert!(alone.decide(0, |_| Decision::without_records(())).is_err());
    assert!(alone.flush(0).is_err());
    disk.set_faults(SimFaults::default());
    assert!(alone.flush(0).unwrap().contains(&Happening::Resigned));
}

fn is_fenced(node: &QuorumController, id: i32) -> bool {
    node.image().cluster.broker(BrokerId(id)).unwrap().fenced
}

#[test]
fn a_dead_broker_is_fenced_at_once_unless_it_has_registered_again() {
    let mut alone = with_a_partition();
    alone.flush(0).unwrap();
    let (id, epoch) = (
        BrokerId(1),
        alone.image().cluster.broker(BrokerId(1)).unwrap().epoch,
    );
    alone.broker_died(0, id, BrokerEpoch(epoch.0 - 1)).unwrap();
    assert!(!is_fenced(&alone, 1));
    assert!(
        alone
            .broker_died(0, id, epoch)
            .unwrap()
            .contains(&Happening::Died(id))
    );
    let (.., partition) = alone.image().topics.partitions().next().unwrap();
    assert!(is_fenced(&alone, 1) && partition.leader == Some(BrokerId(2)));
    assert_eq!(alone.broker_died(0, id, epoch).unwrap(), []);
    wish(&mut alone, 1, BrokerWish::Serve);
    alone.flush(0).unwrap();
    assert!(!is_fenced(&alone, 1), "a heartbeat corrects a false report");
}

#[test]
fn a_new_controller_fences_the_broker_of_its_dead_predecessor_and_no_other() {
    let mut nodes: Vec<_> = (1..=3).map(|id| controller(&SimDisk::new(1), id, 3)).collect();
    let first = run(&mut nodes, 0..4_000);
    (1..=3).for_each(|id| serve(&mut nodes[first], id));
    create_topic(&mut nodes[first], 3);
    run(&mut nodes, 4_000..4_200);
    // The leader responds to the waiting fetches, and dies before the next ones arrive.
    for happening in nodes[first].step(4_800, Input::Tick).unwrap() {
        if let Happening::Reply(Ticket(ticket), response) = happening {
            let follower = &mut nodes[ticket as usize % 10];
            for sent in follower
                .step(4_800, Input::Response(Flight(ticket / 10), response))
                .unwrap()
            {
                if let Happening::Send(flight, ..) = sent {
                    follower.step(4_800, Input::Failed(flight)).unwrap();
                }
            }
        }
    }
    let second = run_without(&mut nodes, Some(first), 4_850..5_200);
    assert!(
        !is_fenced(&nodes[second], i32::try_from(first).unwrap() + 1),
        "the others may have died too"
    );
    wish(
        &mut nodes[second],
        i32::try_from(second).unwrap() + 1,
        BrokerWish::Serve,
    );
    run_without(&mut nodes, Some(first), 5_200..5_300);
    let fenced = [1, 2, 3].map(|id| is_fenced(&nodes[second], id));
    assert_eq!(fenced, [0, 1, 2].map(|place| place == first));
}
