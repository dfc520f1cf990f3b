//! What a follower makes of single responses. Tests with a real leader are beside the Fetch handler.

use model::Offset;
use node::follower::Applied;
use wire::messages::fetch::PartitionData;

use crate::replicas::fixture::{Fixture, run_out_of_room};

#[test]
fn rule_110_a_follower_leaves_what_a_full_directory_has_left_to_coordinators() {
    // Nobody finds room on this disk by looking.
    let mut fixture = Fixture::on(std::sync::Arc::new(storage::SimDisk::new(1)), &[]);
    for (topic, next, end) in [
        ("orders", Applied::Delayed, 0),
        ("__consumer_offsets", Applied::Changed, 1),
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
            super::testing::apply_response(&follower, &said, sent.clone())
        };
        // The first answer that is taken only cuts the epoch in which it led.
        assert_eq!([take(), take()], [next; 2]);
        assert_eq!(follower.follower_position().unwrap().log_end_offset, Offset(end));
    }
}
