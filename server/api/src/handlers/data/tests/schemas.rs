//! Produce to topics that take only records which name a schema.

use parking_lot::Mutex;
use wire::records::{Codec, Compression};

use super::*;
use crate::dispatch::Keeps;

const CHECKED: (&str, &str) = ("confluent.value.schema.validation", "true");

/// A registry in which `orders-value` has the ids below 100, and that cannot say of 500; what it was asked.
fn registry(fixture: &Fixture) -> Arc<Mutex<Vec<i32>>> {
    let asked = Arc::<Mutex<Vec<i32>>>::default();
    let noted = asked.clone();
    fixture
        .replicas()
        .schema_ids
        .ask_of(Box::new(move |subject, id, tell| {
            noted.lock().push(id);
            if id != 500 {
                tell.send(subject == "orders-value" && id < 100).unwrap();
            }
        }));
    asked
}

fn of_ids(mut builder: BatchBuilder, ids: &[i32], size: usize) -> Bytes {
    for id in ids {
        let value = [&[0], &id.to_be_bytes()[..], &vec![0; size]].concat();
        builder
            .append(now_ms(), Some(b"plain"), Some(&value), &[])
            .unwrap();
    }
    builder.append(now_ms(), None, None, &[]).unwrap();
    builder.build().unwrap()
}

fn plain(ids: &[i32]) -> Bytes {
    of_ids(BatchBuilder::new(), ids, 1)
}

/// Questions have a deadline, and so need a clock.
fn with_clock(test: impl FnOnce()) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap();
    let _inside = runtime.enter();
    test();
}

/// The answers come at once, so one look at each step is enough.
fn settled(mut reply: Reply<ProduceResponse>) -> ProduceResponse {
    loop {
        reply = match reply {
            Reply::Later {
                keeps: Keeps::Turn, ..
            } => ask_again(reply),
            Reply::Blocking(work) => work(),
            _ => return answer(reply),
        };
    }
}

fn sent(fixture: &Fixture, records: Bytes) -> (ErrorCode, Vec<i32>) {
    let response = only(settled(produce(
        fixture.replicas(),
        9,
        request("orders", 0, Some(records), 1),
    )));
    (
        code(&response),
        response.record_errors.iter().map(|it| it.batch_index).collect(),
    )
}

#[test]
fn records_without_a_schema_of_their_subject_are_named_and_a_yes_is_remembered() {
    with_clock(|| {
        let fixture = orders(&[CHECKED]);
        assert_eq!(
            sent(&fixture, plain(&[1])).0,
            ErrorCode::NotEnoughReplicas,
            "nobody to ask yet"
        );
        let asked = registry(&fixture);
        assert_eq!(sent(&fixture, batch(2)), (ErrorCode::InvalidRecord, vec![0, 1]));
        assert_eq!(
            sent(&fixture, plain(&[1, 100, 1, 100])),
            (ErrorCode::InvalidRecord, vec![1, 3])
        );
        assert_eq!(sent(&fixture, plain(&[100, 101])).0, ErrorCode::InvalidRecord);
        assert_eq!(sent(&fixture, plain(&[500])).0, ErrorCode::NotEnoughReplicas);
        assert_eq!(end_of(&fixture), 0);
        assert_eq!(sent(&fixture, plain(&[1, 2, 1])).0, ErrorCode::None);
        assert_eq!(*asked.lock(), [1, 100, 100, 500, 2]);
        assert_eq!(sent(&fixture, plain(&Vec::from_iter(0..100))).0, ErrorCode::None);
        let packed = || BatchBuilder::new().with_compression(Compression::of(Codec::Lz4));
        for size in [1, 3 << 20] {
            assert_eq!(sent(&fixture, of_ids(packed(), &[1, 2], size)).0, ErrorCode::None);
            assert_eq!(
                sent(&fixture, of_ids(packed(), &[1, 200], size)),
                (ErrorCode::InvalidRecord, vec![1])
            );
        }
    });
}

#[test]
fn keys_have_a_subject_of_their_own() {
    with_clock(|| {
        let fixture = orders(&[("confluent.key.schema.validation", "true")]);
        let asked = registry(&fixture);
        let mut builder = BatchBuilder::new();
        builder.append(now_ms(), None, Some(b"free"), &[]).unwrap();
        builder
            .append(now_ms(), Some(&[0, 0, 0, 0, 1]), Some(b"free"), &[])
            .unwrap();
        assert_eq!(
            sent(&fixture, builder.build().unwrap()),
            (ErrorCode::InvalidRecord, vec![1])
        );
        assert_eq!(*asked.lock(), [1]);
    });
}

#[test]
fn nothing_overtakes_a_batch_that_waits_for_the_registry() {
    with_clock(|| {
        let fixture = orders(&[CHECKED]);
        registry(&fixture);
        assert_eq!(sent(&fixture, plain(&[1])).0, ErrorCode::None);
        let mut all = request("orders", 0, None, 1);
        let data = [1, 2, 1, 100, 3].map(|id| PartitionProduceData {
            index: 0,
            records: Some(plain(&[id]).into()),
            ..Default::default()
        });
        all.topic_data[0].partition_data = data.into();
        let reply = produce(fixture.replicas(), 9, all);
        assert!(matches!(
            reply,
            Reply::Later {
                keeps: Keeps::Turn,
                ..
            }
        ));
        assert_eq!(end_of(&fixture), 4);
        let response = settled(reply);
        let offsets = response.responses[0]
            .partition_responses
            .iter()
            .map(|it| it.base_offset);
        assert_eq!(Vec::from_iter(offsets), [2, 4, 6, -1, 8]);
    });
}
