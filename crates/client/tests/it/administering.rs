//! Administration while a broker has died that the cluster still lists.

use model::{ErrorCode, Uuid};
use wire::ApiKey;

use crate::fake_broker::{FakeBroker, Fault};

#[tokio::test]
async fn calls_to_all_brokers_wait_for_a_dead_one_only_while_it_is_listed() {
    let broker = FakeBroker::start(1).await;
    let client = || {
        broker.state().answers_with_a_dead_broker = 3;
        broker.client()
    };
    client().transactions().await.unwrap();
    assert_eq!(broker.state().seen[&ApiKey::Metadata], 4);
    assert_eq!(broker.state().seen[&ApiKey::ListTransactions], 1);
    client().list_groups(&[], &[]).await.unwrap();
    let offsets = client().committed_offsets_of(&["g".to_owned()]).await.unwrap();
    assert!(offsets.contains_key("g"));
    assert_eq!(client().describe_all_log_dirs().await.unwrap().len(), 1);
}

#[tokio::test]
async fn another_broker_passes_on_what_a_dead_one_was_named_for() {
    let broker = FakeBroker::start(1).await;
    broker.state().answers_with_a_dead_broker = usize::MAX;
    broker.client().unregister_broker(9).await.unwrap();
}

#[tokio::test]
async fn voters_are_changed_through_a_broker_that_forwards_to_a_former_quorum_leader() {
    let broker = FakeBroker::start(1).await;
    let client = broker.client();
    broker.state().forwarding_error = ErrorCode::NotLeaderOrFollower.code();
    client.remove_raft_voter(3, Uuid([3; 16])).await.unwrap();
    broker.state().forwarding_error = ErrorCode::NotLeaderOrFollower.code();
    client.add_raft_voter(3, Uuid([3; 16]), &[]).await.unwrap();
    assert_eq!(broker.state().seen[&ApiKey::DescribeQuorum], 2);
}

#[tokio::test]
async fn one_transactional_id_takes_its_coordinator_alone_wherever_that_moves() {
    let broker = FakeBroker::start(1).await;
    broker.state().answers_with_a_dead_broker = usize::MAX;
    let moved = [Some(Fault::Error(ErrorCode::NotCoordinator))];
    broker.fail(ApiKey::DescribeTransactions, moved);
    broker.fail(ApiKey::InitProducerId, moved);
    broker.client().abort_transaction("orders").await.unwrap();
    assert_eq!(broker.state().seen[&ApiKey::FindCoordinator], 4);
    assert!(!broker.state().seen.contains_key(&ApiKey::ListTransactions));

    let unknown = Fault::Error(ErrorCode::TransactionalIdNotFound);
    broker.fail(ApiKey::DescribeTransactions, [Some(unknown)]);
    let error = broker.client().abort_transaction("nobody").await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::TransactionalIdNotFound));
    assert_eq!(broker.state().seen[&ApiKey::InitProducerId], 2);
}
