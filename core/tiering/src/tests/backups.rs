//! Two brokers write one part of the backup.

use super::*;
use crate::backup::{Part, TierBackup, TierBackupOffset, Writer};

const PART: Part = Part::Offsets(0);
const INTERVAL_MS: i64 = 1_000;

fn write(writer: &mut Writer, bucket: &Flaky, offset: i64) -> Result<(), TierError> {
    write_as(writer, bucket, offset, true)
}

fn write_as(writer: &mut Writer, bucket: &Flaky, offset: i64, is_owner: bool) -> Result<(), TierError> {
    let content = TierBackup {
        offsets: vec![TierBackupOffset {
            group: "g".into(),
            topic: "orders".into(),
            partition: 0,
            offset,
        }],
        ..TierBackup::default()
    };
    ready(writer.write(bucket, "c", (PART, &content), || is_owner))
}

fn stored(bucket: &Flaky) -> i64 {
    ready(PART.read(&bucket.objects, "c")).unwrap().unwrap().offsets[0].offset
}

#[test]
fn the_owner_replaces_a_deposed_brokers_delayed_write_in_the_next_interval() {
    let (bucket, mut owner, mut deposed) = (Flaky::default(), Writer::default(), Writer::default());
    owner.expire(0, INTERVAL_MS);
    write(&mut owner, &bucket, 9).unwrap();
    write_as(&mut deposed, &bucket, 5, false).unwrap();
    assert_eq!(stored(&bucket), 5);

    owner.expire(INTERVAL_MS, INTERVAL_MS);
    write(&mut owner, &bucket, 9).unwrap();
    deposed.expire(INTERVAL_MS, INTERVAL_MS);
    write_as(&mut deposed, &bucket, 5, false).unwrap();
    assert_eq!(stored(&bucket), 9);
}

#[test]
fn an_unchanged_part_costs_one_get_in_each_interval() {
    let (bucket, mut owner) = (Flaky::default(), Writer::default());
    for now_ms in (0..3 * INTERVAL_MS).step_by(100) {
        owner.expire(now_ms, INTERVAL_MS);
        write(&mut owner, &bucket, 9).unwrap();
    }
    assert_eq!((bucket.count("GET"), bucket.count("PUT")), (2, 1));
}

#[test]
fn a_corrupt_part_is_replaced() {
    let (bucket, mut owner) = (Flaky::default(), Writer::default());
    write(&mut owner, &bucket, 9).unwrap();
    bucket.edit(&PART.key("c"), |bytes| bytes.truncate(10));
    owner.expire(0, INTERVAL_MS);
    write(&mut owner, &bucket, 9).unwrap();
    assert_eq!(stored(&bucket), 9);
}

#[test]
fn a_write_whose_response_was_lost_is_replaced_when_the_content_changes_back() {
    let (bucket, mut owner) = (Flaky::default(), Writer::default());
    write(&mut owner, &bucket, 5).unwrap();
    bucket.set(Some(("PUT", Fault::LosesResponse)));
    write(&mut owner, &bucket, 9).unwrap_err();
    bucket.set(None);
    write(&mut owner, &bucket, 5).unwrap();
    assert_eq!(stored(&bucket), 5);
}
