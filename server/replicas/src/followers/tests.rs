//! What a follower makes of single responses. Tests with a real leader are beside the Fetch handler.

use std::collections::BTreeSet;

use model::{ErrorCode, Offset, Uuid};
use wire::messages::fetch::{FetchResponse, FetchableTopicResponse, PartitionData};

use super::answer::Next;
use crate::replicas::Truncations;
use crate::replicas::fixture::{Fixture, run_out_of_room};

const TOPIC: Uuid = Uuid([9; 16]);

#[test]
fn a_leader_that_refuses_has_counted_nothing() {
    let partition = |partition_index, error: ErrorCode| PartitionData {
        partition_index,
        error_code: error.code(),
        ..PartitionData::default()
    };
    let mut strayed = partition(2, ErrorCode::None);
    strayed.diverging_epoch.epoch = 3;
    let topic = FetchableTopicResponse {
        topic_id: TOPIC,
        partitions: vec![
            partition(0, ErrorCode::None),
            partition(1, ErrorCode::UnknownLeaderEpoch),
            strayed,
        ],
        ..FetchableTopicResponse::default()
    };
    let answer = FetchResponse {
        responses: vec![topic],
        ..FetchResponse::default()
    };
    assert_eq!(super::answer::counted(&answer), BTreeSet::from([(TOPIC, 0)]));
}

#[test]
fn rule_110_a_follower_leaves_what_a_full_directory_has_left_to_coordinators() {
    // Nobody finds room on this disk by looking.
    let mut fixture = Fixture::on(std::sync::Arc::new(storage::SimDisk::new(1)), &[]);
    for (topic, next, end) in [
        ("orders", Next::PutOff, 0),
        ("__consumer_offsets", Next::Changed, 1),
    ] {
        let id = fixture.topic(topic, 1, &[]);
        fixture.lead(id, 0, 2);
        let follower = fixture.replicas().partition(topic, 0).unwrap();
        run_out_of_room(&follower);
        let sent = PartitionData {
            records: Some(crate::replicas::fixture::batch(b"y").into()),
            ..PartitionData::default()
        };
        let take = || {
            let said = follower.follower_position().unwrap();
            super::answer::judge(&follower, &said, sent.clone(), &mut Truncations::default())
        };
        // The first answer that is taken only cuts the epoch in which it led.
        assert_eq!([take(), take()], [next; 2]);
        assert_eq!(follower.follower_position().unwrap().log_end_offset, Offset(end));
    }
}
