//! Deltas around transactions of the metadata log.

use metadata::image::LogPosition;
use metadata::{MetadataRecord, Replay};
use model::{LeaderEpoch, Offset, Uuid};
use wire::internal::metadata_log::TopicRecord;

fn topic(name: &'static str, id: u8) -> MetadataRecord {
    let (name, topic_id) = (name.into(), Uuid([id; 16]));
    TopicRecord { name, topic_id }.into()
}

/// Applies a batch that ends at `offset`, and returns the topics of the delta.
fn changed_by(replay: &mut Replay, offset: i64, records: &[MetadataRecord]) -> Vec<String> {
    let position = LogPosition {
        offset: Offset(offset),
        epoch: LeaderEpoch(1),
        timestamp_ms: 0,
    };
    replay.apply_batch(records, position).unwrap();
    let delta = replay.take_delta();
    delta.topics.values().map(|it| it.name.to_string()).collect()
}

// A snapshot may replace the log at any time, and is then compared with the image.
#[test]
fn the_delta_has_all_that_the_image_shows_while_a_transaction_is_open() {
    let mut replay = Replay::default();
    let begin = MetadataRecord::BeginTransaction(Default::default());
    let opening = [topic("before", 1), begin, topic("inside", 2)];
    assert_eq!(changed_by(&mut replay, 2, &opening), ["before"]);
    assert_eq!(replay.image().topics.len(), 1);
    assert!(replay.image().position.offset < Offset(1));
    assert_eq!(changed_by(&mut replay, 3, &[Replay::end()]), ["inside"]);
    assert_eq!(replay.image().position.offset, Offset(3));
}
