//! Topics that are copies of others, with gaps in their offsets, on two brokers.

use model::{ErrorCode, Offset};
use testkit::wait_until;
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use wire::records::BatchBuilder;

use super::compaction::{fetch, produce_request};
use super::configs::{TOPIC, alter};
use super::scrubbing::fill;
use super::support::Node;

/// Makes a copy of the topic `t`, which ends at `end`.
pub(crate) fn make_copy(node: &Node, end: i64) {
    alter(
        &mut node.connect(),
        TOPIC,
        "t",
        &[("mirror.source", Some("elsewhere/t"))],
    );
    wait_until(|| copy(node, end, &[]) == 0);
}

/// Sends `t` a batch of one record for each offset.
pub(crate) fn copy(node: &Node, after: i64, offsets: &[i64]) -> i16 {
    let batch = |offset: &i64| {
        let mut builder = BatchBuilder::new().with_base_offset(Offset(*offset));
        builder
            .append(broker::dispatch::now_ms(), None, Some(b"copy"), &[])
            .unwrap();
        builder.build().unwrap()
    };
    let mut request = produce_request(offsets.iter().map(batch).collect::<Vec<_>>().concat().into());
    request.topic_data[0].partition_data[0].mirrored_after = after;
    node.connect().call(9, &request).responses[0].partition_responses[0].error_code
}

/// The names and bytes of the segments of `t` that hold something from an offset on.
fn segments(node: &Node, from: i64) -> Vec<(i64, Vec<u8>)> {
    let files = std::fs::read_dir(node.dir().join("data/t-0")).unwrap();
    let segments = files.filter_map(|file| {
        let path = file.unwrap().path();
        let base = path.file_name()?.to_str()?.strip_suffix(".log")?.parse().ok()?;
        (base >= from).then_some((base, std::fs::read(path).ok()?))
    });
    let mut segments: Vec<_> = segments.collect();
    segments.sort();
    segments
}

#[test]
fn a_follower_has_the_copies_behind_gaps_of_any_width_and_begins_anew_inside_of_one() {
    let settings = [("broker.session.timeout.ms", "600000")];
    let leader = Node::start(&settings);
    let mut follower = leader.another_broker("2", &settings);
    fill(&leader, &[1, 2]);
    make_copy(&leader, 12);
    let (span, far) = (i64::from(i32::MAX), 1 << 40);
    assert_eq!(copy(&leader, 12, &[20, 30]), 0);
    assert_eq!(copy(&leader, 31, &[span + 29, span + 35]), 0);
    assert_eq!(copy(&leader, span + 36, &[far]), 0);
    assert_eq!(
        copy(&leader, span + 36, &[far]),
        ErrorCode::OutOfOrderSequenceNumber.code()
    );
    wait_until(|| segments(&follower, 0) == segments(&leader, 0));

    follower.stop();
    assert_eq!(copy(&leader, far + 1, &[3 * far]), 0);
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: "t".into(),
            partitions: vec![DeleteRecordsPartition {
                partition_index: 0,
                offset: 2 * far,
            }],
        }],
        timeout_ms: 20_000,
    };
    assert_eq!(
        leader.connect().call(2, &request).topics[0].partitions[0].low_watermark,
        2 * far
    );
    follower.restart();
    wait_until(|| segments(&follower, 3 * far) == segments(&leader, 3 * far));
    let read = fetch(&mut leader.connect(), "t", 2 * far);
    assert_eq!(
        (read.log_start_offset, read.high_watermark),
        (2 * far, 3 * far + 1)
    );
    assert_eq!(
        read.records.unwrap().to_bytes().unwrap(),
        segments(&leader, 3 * far)[0].1
    );
    follower.stop();
}
