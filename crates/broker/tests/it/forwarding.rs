//! Admin requests that are in flight while the active controller resigns.

use testkit::{Client, wait_until};
use wire::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumRequestPartitionData, DescribeQuorumRequestTopicData,
};

use super::configs::{alter, create};
use super::rights::try_create;
use super::support::Node;

const TOPIC_RESOURCE: i8 = 2;

fn leads_quorum(node: &Node) -> bool {
    let request = DescribeQuorumRequest {
        topics: vec![DescribeQuorumRequestTopicData {
            topic_name: "__cluster_metadata".into(),
            partitions: vec![DescribeQuorumRequestPartitionData::default()],
        }],
        ..DescribeQuorumRequest::default()
    };
    let response = Client::connect(node.address_of("CONTROLLER")).call(1, &request);
    response.topics[0].partitions[0].error_code == 0
}

fn create_at_least_once(client: &mut Client, name: &str) {
    // The next controller may commit the first attempt.
    let code = try_create(client, name).error_code;
    let expected = [0, model::ErrorCode::TopicAlreadyExists.code()];
    assert!(expected.contains(&code), "{name}: error {code}");
}

#[test]
fn a_request_is_sent_to_the_next_controller_when_its_controller_resigns() {
    // Only a quorum's leader resigns without its followers. A controlled shutdown would wait for a majority.
    let settings = [("zookeeper.connect", ""), ("controlled.shutdown.enable", "false")];
    let mut voters: [Node; 3] = Node::quorum_with("PLAINTEXT://127.0.0.1:0", &settings);
    create(&mut voters[0].connect(), "t", &[]);
    let broker = voters[0].another_broker("4", &settings);
    wait_until(|| {
        voters.sort_by_cached_key(leads_quorum);
        leads_quorum(&voters[2])
    });
    let [first, second, leader] = &mut voters;
    first.stop();
    second.stop();
    std::thread::scope(|scope| {
        for (node, name) in [(&*leader, "local"), (&broker, "forwarded")] {
            let (mut topics, mut configs) = (node.connect(), node.connect());
            scope.spawn(move || create_at_least_once(&mut topics, name));
            scope.spawn(move || alter(&mut configs, TOPIC_RESOURCE, "t", &[("retention.ms", Some("1"))]));
        }
        wait_until(|| !leads_quorum(leader));
        first.restart_loading();
    });
}
