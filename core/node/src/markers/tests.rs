//! Routing, retries and the order of endings.

use coordinator::{ProducerIdentity, TransactionVersion};
use metadata::Delta;
use model::{ProducerEpoch, ProducerId, Uuid};
use wire::internal::metadata_log::{PartitionRecord, TopicRecord};

use super::*;

/// The topic `t`, whose partitions have these leaders.
fn image(leaders: &[i32]) -> Image {
    let (mut image, topic_id) = (Image::default(), Uuid([1; 16]));
    let topic = TopicRecord {
        name: "t".into(),
        topic_id,
    };
    image.apply(&topic.into(), &mut Delta::default()).unwrap();
    for (partition_id, leader) in (0..).zip(leaders.iter().copied()) {
        let (replicas, isr) = (vec![leader], vec![leader]);
        let partition = PartitionRecord {
            partition_id,
            topic_id,
            replicas,
            isr,
            leader,
            ..PartitionRecord::default()
        };
        image.apply(&partition.into(), &mut Delta::default()).unwrap();
    }
    image.position.offset = Offset(leaders.iter().sum::<i32>().into());
    image
}

fn ending(id: &str, decided_ms: i64, partitions: i32) -> Ending {
    Ending {
        id: id.into(),
        producer: ProducerIdentity {
            id: ProducerId(1),
            epoch: ProducerEpoch(0),
        },
        commit: true,
        coordinator_epoch: 0,
        decided_ms,
        partitions: (0..partitions).map(|index| ("t".into(), index)).collect(),
        version: TransactionVersion::V0,
    }
}

/// The ids of the commands that are due, and what they say.
fn poll(writer: &mut MarkerWriter<()>, now_ms: i64, image: &Image) -> (Vec<AttemptId>, Vec<String>) {
    let commands = writer.poll(now_ms, image, |_| true).into_iter();
    let described = commands.map(|command| match command {
        Command::Write(id, (leader, ()), _, partitions) => {
            let indexes: Vec<i32> = partitions.iter().map(|(_, index)| *index).collect();
            (id, format!("write {indexes:?} to {leader}"))
        }
        Command::Cancel(id) => (id, "cancel".to_owned()),
        Command::Complete(id, ending) => (id, format!("complete {}", ending.decided_ms)),
    });
    described.unzip()
}

fn results(codes: &[(i32, ErrorCode)]) -> Vec<(TransactionPartition, ErrorCode)> {
    codes
        .iter()
        .map(|(index, code)| (("t".into(), *index), *code))
        .collect()
}

#[test]
fn a_frozen_leader_delays_only_its_own_partitions_and_only_while_it_leads() {
    let (mut writer, before, after) = (MarkerWriter::new(|_, _| ()), image(&[1, 2]), image(&[2, 2]));
    // The third partition was deleted.
    writer.add(ending("a", 7, 3));
    let (ids, sent) = poll(&mut writer, 0, &before);
    assert_eq!(sent, ["write [0] to 1", "write [1] to 2"]);
    writer.written(&ids[1], &[], 0);
    assert_eq!(poll(&mut writer, FIRST_PAUSE_MS - 1, &before).1, [""; 0]);
    let (ids, sent) = poll(&mut writer, FIRST_PAUSE_MS, &before);
    assert_eq!(sent, ["write [1] to 2"]);
    writer.written(&ids[0], &results(&[(1, ErrorCode::None)]), 30);
    let (ids, sent) = poll(&mut writer, 30, &after);
    assert_eq!(sent, ["cancel", "write [0] to 2"]);
    writer.written(&ids[1], &results(&[(0, ErrorCode::None)]), 30);
    assert_eq!(poll(&mut writer, 30, &after).1, ["complete 7"]);
}

#[test]
fn a_marker_that_timed_out_or_is_of_a_fenced_coordinator_is_sent_again() {
    let (mut writer, image) = (MarkerWriter::new(|_, _| ()), image(&[1; 4]));
    writer.add(ending("a", 0, 4));
    let codes = [
        (0, ErrorCode::None),
        (1, ErrorCode::InvalidProducerEpoch),
        (2, ErrorCode::TransactionCoordinatorFenced),
        (3, ErrorCode::RequestTimedOut),
    ];
    let (ids, _) = poll(&mut writer, 0, &image);
    writer.written(&ids[0], &results(&codes), 0);
    assert_eq!(poll(&mut writer, FIRST_PAUSE_MS, &image).1, ["write [2, 3] to 1"]);
}

#[test]
fn an_ending_waits_for_the_previous_one_of_its_id_and_for_no_other() {
    let (mut writer, image) = (MarkerWriter::new(|_, _| ()), image(&[]));
    for (id, decided_ms) in [("a", 1), ("a", 2), ("a", 3), ("b", 4)] {
        writer.add(ending(id, decided_ms, 0));
    }
    let (ids, sent) = poll(&mut writer, 0, &image);
    assert_eq!(sent, ["complete 1", "complete 4"]);
    writer.completed(&ids[0], Some(&Err(TransactionError::Concurrent)), 0);
    let (ids, sent) = poll(&mut writer, FIRST_PAUSE_MS, &image);
    assert_eq!(sent, ["complete 1"]);
    writer.completed(&ids[0], None, FIRST_PAUSE_MS);
    assert_eq!(poll(&mut writer, FIRST_PAUSE_MS, &image).1, ["complete 3"]);
}

#[test]
fn an_ending_that_was_not_awaited_is_not_completed_with_markers_missing() {
    let (mut writer, image) = (MarkerWriter::new(|_, _| ()), image(&[1, 2]));
    writer.add(ending("a", 0, 2));
    let (ids, _) = poll(&mut writer, 0, &image);
    writer.written(&ids[0], &[], 0);
    assert!(writer.poll(FIRST_PAUSE_MS, &image, |_| false).is_empty());
    writer.written(&ids[1], &results(&[(1, ErrorCode::None)]), 30);
    assert_eq!(poll(&mut writer, 30, &image).1, [""; 0]);
    assert!(writer.is_idle());
}
