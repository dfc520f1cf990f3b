//! Controllers come and go while their cluster runs (KIP-853).

use std::net::{SocketAddr, TcpListener};

use broker::format::InitialControllers;
use model::{CLUSTER_METADATA, ErrorCode, Uuid};
use testkit::wait_until;
use wire::messages::add_raft_voter::{AddRaftVoterRequest, Listener};
use wire::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumRequestPartitionData, DescribeQuorumRequestTopicData,
    DescribeQuorumResponsePartitionData, ReplicaState,
};
use wire::messages::remove_raft_voter::RemoveRaftVoterRequest;
use wire::messages::unregister_controller::UnregisterControllerRequest;
use wire::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use wire::messages::update_raft_voter::{KRaftVersionFeature, UpdateRaftVoterRequest};

use crate::support::{Client, Node, free_address, try_call};

/// The quorum, once it is as it should be.
fn quorum_when(
    node: &Node,
    holds: impl Fn(&DescribeQuorumResponsePartitionData) -> bool,
) -> DescribeQuorumResponsePartitionData {
    let request = DescribeQuorumRequest {
        topics: vec![DescribeQuorumRequestTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![DescribeQuorumRequestPartitionData { partition_index: 0 }],
        }],
        ..DescribeQuorumRequest::default()
    };
    let mut found = None;
    wait_until(|| {
        let answer = try_call(node.connect(), 2, &request);
        let quorum = answer.and_then(|mut answer| answer.topics.pop()?.partitions.pop());
        found = quorum.filter(|quorum| quorum.error_code == 0 && holds(quorum));
        found.is_some()
    });
    found.unwrap()
}

fn ids(replicas: &[ReplicaState]) -> Vec<i32> {
    replicas.iter().map(|replica| replica.replica_id).collect()
}

fn directory(replicas: &[ReplicaState], id: i32) -> Option<Uuid> {
    let replica = replicas.iter().find(|replica| replica.replica_id == id);
    replica.map(|replica| replica.replica_directory_id)
}

/// The first answer that asking again would not change.
fn settled(mut ask: impl FnMut() -> Option<i16>) -> ErrorCode {
    let mut found = None;
    wait_until(|| {
        found = ask().and_then(ErrorCode::from_code);
        found.is_some_and(|code| !code.is_retriable())
    });
    found.unwrap()
}

fn set_kraft_version(node: &Node, level: i16, upgrade_type: i8) -> ErrorCode {
    let request = UpdateFeaturesRequest {
        feature_updates: vec![FeatureUpdateKey {
            feature: "kraft.version".into(),
            max_version_level: level,
            allow_downgrade: false,
            upgrade_type,
        }],
        ..UpdateFeaturesRequest::default()
    };
    settled(|| Some(try_call(node.connect(), 2, &request)?.error_code))
}

/// A node that is broker and controller, at an address that stays.
fn start(id: &str, initial: InitialControllers, more: impl Fn(&str) -> Vec<(&'static str, String)>) -> Node {
    let address = free_address().to_string();
    let listeners = format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://{address}");
    let more = more(&address);
    let mut settings = vec![("node.id", id), ("listeners", listeners.as_str())];
    settings.extend(more.iter().map(|(key, value)| (*key, value.as_str())));
    Node::formatted(&settings, initial)
}

/// One voter of the configuration, a controller that joins by itself, and one that waits to be added.
fn three() -> [Node; 3] {
    let first = start("1", InitialControllers::Configured, |address| {
        vec![("controller.quorum.voters", format!("1@{address}"))]
    });
    let known = first.address_of("CONTROLLER").to_string();
    let joining = |id: &str, by_itself: &str| {
        start(id, InitialControllers::None, |_| {
            vec![
                ("controller.quorum.bootstrap.servers", known.clone()),
                ("controller.quorum.auto.join.enable", by_itself.to_owned()),
            ]
        })
    };
    [first, joining("2", "true"), joining("3", "false")]
}

#[test]
fn one_node_grows_to_three_of_which_one_loses_its_disk_and_the_first_leaves() {
    let mut nodes = three();
    let quorum = quorum_when(&nodes[0], |quorum| ids(&quorum.observers) == [2, 3]);
    let address = nodes[2].address_of("CONTROLLER");
    let add = AddRaftVoterRequest {
        cluster_id: None,
        timeout_ms: 10_000,
        voter_id: 3,
        voter_directory_id: directory(&quorum.observers, 3).unwrap(),
        listeners: vec![Listener {
            name: "CONTROLLER".into(),
            host: address.ip().to_string().into(),
            port: address.port(),
        }],
        ack_when_committed: true,
    };
    let added = |node: &Node| settled(|| Some(try_call(node.connect(), 1, &add)?.error_code));
    assert_eq!(added(&nodes[2]), ErrorCode::UnsupportedVersion);
    assert_eq!(set_kraft_version(&nodes[1], 1, 1), ErrorCode::None);
    assert_eq!(
        set_kraft_version(&nodes[1], 0, 3),
        ErrorCode::InvalidUpdateVersion
    );
    quorum_when(&nodes[0], |quorum| ids(&quorum.current_voters) == [1, 2]);
    // An attempt whose answer was lost may have done it.
    assert!(matches!(
        added(&nodes[2]),
        ErrorCode::None | ErrorCode::DuplicateVoter
    ));
    assert_eq!(added(&nodes[2]), ErrorCode::DuplicateVoter);
    let before = quorum_when(&nodes[0], |quorum| ids(&quorum.current_voters) == [1, 2, 3]);
    // An unregistered voter would not hold back a feature level that it lacks (KAFKA-20865).
    for controller_id in 1..=3 {
        let request = UnregisterControllerRequest { controller_id };
        let code = settled(|| Some(try_call(nodes[0].connect(), 0, &request)?.error_code));
        assert_eq!(code, ErrorCode::InvalidRequest, "voter {controller_id}");
    }

    nodes[1].replace_disk();
    quorum_when(&nodes[0], |quorum| {
        let voters = &quorum.current_voters;
        ids(voters) == [1, 2, 3] && directory(voters, 2) != directory(&before.current_voters, 2)
    });

    let remove = RemoveRaftVoterRequest {
        cluster_id: None,
        voter_id: 1,
        voter_directory_id: directory(&before.current_voters, 1).unwrap(),
    };
    let removed = settled(|| Some(try_call(nodes[0].connect(), 0, &remove)?.error_code));
    assert!(matches!(removed, ErrorCode::None | ErrorCode::VoterNotFound));
    quorum_when(&nodes[2], |quorum| {
        quorum.leader_id != 1 && ids(&quorum.current_voters) == [2, 3]
    });
    nodes[0].stop();
    // It serves again, though the only controller that its configuration names is gone.
    nodes[2].restart();
    let request = UnregisterControllerRequest { controller_id: 1 };
    let unregister = || settled(|| Some(try_call(nodes[2].connect(), 0, &request)?.error_code));
    assert!(matches!(
        unregister(),
        ErrorCode::None | ErrorCode::ControllerIdNotRegistered
    ));
    assert_eq!(unregister(), ErrorCode::ControllerIdNotRegistered);
    // The last one finds no controller to take leave of: they wait for one together.
    std::thread::scope(|scope| {
        for node in &mut nodes {
            scope.spawn(|| node.stop());
        }
    });
}

/// KAFKA-20661.
#[test]
fn a_voter_cannot_change_to_an_address_that_the_leader_does_not_reach() {
    let node = start("1", InitialControllers::Standalone, |_| Vec::new());
    let quorum = quorum_when(&node, |quorum| quorum.leader_id == 1);
    let own = node.address_of("CONTROLLER");
    let update = |address: SocketAddr| {
        let request = UpdateRaftVoterRequest {
            cluster_id: None,
            current_leader_epoch: quorum.leader_epoch,
            voter_id: 1,
            voter_directory_id: directory(&quorum.current_voters, 1).unwrap(),
            listeners: vec![Listener {
                name: "CONTROLLER".into(),
                host: address.ip().to_string().into(),
                port: address.port(),
            }],
            kraft_version_feature: KRaftVersionFeature {
                min_supported_version: 0,
                max_supported_version: 1,
            },
        };
        Client::connect(own).call(0, &request).error_code
    };
    assert_eq!(settled(|| Some(update(own))), ErrorCode::None);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    assert_eq!(
        ErrorCode::from_code(update(silent.local_addr().unwrap())),
        Some(ErrorCode::RequestTimedOut)
    );
}

#[test]
fn a_voter_that_has_never_registered_holds_back_a_feature_level() {
    let addresses = [(); 3].map(|()| free_address());
    let voters = format!("1@{},2@{},3@{}", addresses[0], addresses[1], addresses[2]);
    let start = |place: usize| {
        let listeners = format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://{}", addresses[place]);
        let settings = [
            ("node.id", &*(place + 1).to_string()),
            ("listeners", &listeners),
            ("controller.quorum.voters", &voters),
        ];
        Node::formatted(&settings, InitialControllers::Configured)
    };
    let [first, _second] = std::thread::scope(|scope| {
        [0, 1]
            .map(|place| scope.spawn(move || start(place)))
            .map(|it| it.join().unwrap())
    });
    let request = UpdateFeaturesRequest {
        feature_updates: vec![FeatureUpdateKey {
            feature: "transaction.version".into(),
            max_version_level: 2,
            ..FeatureUpdateKey::default()
        }],
        ..UpdateFeaturesRequest::default()
    };
    let update = || settled(|| Some(try_call(first.connect(), 2, &request)?.error_code));
    assert_eq!(update(), ErrorCode::InvalidUpdateVersion);
    let message = first.connect().call(2, &request).error_message.unwrap();
    assert!(message.contains("Controller 3 has not registered"), "{message}");
    let _third = start(2);
    assert_eq!(update(), ErrorCode::None);
}
