//! A setting that is changed through a node of either kind takes effect on both: a record is refused for its size, or taken.

use anyhow::{Context as _, Result, ensure};
use harness::layout;
use harness::raw::{Answer, Frame};
use harness::time::now_ms;

use super::cluster::{Cluster, Kind, at_length};

/// It has a partition for each node to lead, and no load.
pub(super) const TOPIC: &str = "limits";
/// The value of a record, in bytes: above the limit that is set, which is above all that the load and coordinators write.
const LARGE: usize = 70_000;
const LIMIT: &str = "65000";
const MESSAGE_TOO_LARGE: i16 = 10;
const TOPIC_RESOURCE: i8 = 2;
const BROKER_RESOURCE: i8 = 4;

/// Sets the limit of the topic, of all brokers and of one broker through each kind, and takes it back through the other.
pub(super) fn check(cluster: &mut Cluster) -> Result<()> {
    for kind in [Kind::Theirs, Kind::Ours] {
        let (door, other, all) = (kind.ids()[0], kind.other().ids()[0], cluster.nodes.ids());
        let own = door.to_string();
        // Apache Kafka would ignore it, so no controller takes it.
        let answer = layout::alter_config(
            &cluster.nodes.address(door),
            (TOPIC_RESOURCE, TOPIC),
            "durability",
            Some("fsync"),
        );
        ensure!(
            answer.is_err(),
            "a setting that only we know is taken through node {door}"
        );
        for (resource, key, limited, back) in [
            ((TOPIC_RESOURCE, TOPIC), "max.message.bytes", &all[..], other),
            ((BROKER_RESOURCE, ""), "message.max.bytes", &all[..], other),
            (
                (BROKER_RESOURCE, own.as_str()),
                "message.max.bytes",
                &[door][..],
                door,
            ),
        ] {
            for (door, value, limited) in [(door, Some(LIMIT), limited), (back, None, &[][..])] {
                at_length(|| layout::alter_config(&cluster.nodes.address(door), resource, key, value))
                    .and_then(|()| at_length(|| only_these_refuse(cluster, limited)))
                    .with_context(|| format!("{key}={value:?} for {resource:?} through node {door}"))?;
            }
        }
    }
    Ok(())
}

fn only_these_refuse(cluster: &mut Cluster, limited: &[i32]) -> Result<()> {
    for partition in cluster.elect_preferred()?.iter().filter(|it| it.topic == TOPIC) {
        let code = produce(&cluster.nodes.address(partition.leader), partition.index)?;
        let wanted = if limited.contains(&partition.leader) {
            MESSAGE_TOO_LARGE
        } else {
            0
        };
        ensure!(
            code == wanted,
            "node {} answers {code} to a large record, not {wanted}",
            partition.leader
        );
    }
    Ok(())
}

/// One large record by Produce 9; the error code.
fn produce(address: &str, index: i32) -> Result<i16> {
    let mut request = Frame::new(0, 9);
    request.null();
    request.i16(-1);
    request.i32(30_000);
    request.array(1);
    request.bytes(TOPIC.as_bytes());
    request.array(1);
    request.i32(index);
    request.bytes(&batch()?);
    (0..3).for_each(|_| request.end());
    let bytes = layout::call(address, request)?;
    let mut answer = Answer::new(&bytes);
    let _topic_and_index = (answer.length()?, answer.bytes()?, answer.length()?, answer.i32()?);
    answer.i16()
}

fn batch() -> Result<Vec<u8>> {
    // Attributes, two deltas and no key; lengths are zigzag.
    let mut record = Frame(vec![0, 0, 0, 1]);
    record.varint(2 * LARGE);
    record.0.resize(record.0.len() + LARGE + 1, 0);
    // Attributes and the last offset's delta; then two timestamps and no producer.
    let mut checked = Frame(vec![0; 6]);
    checked.0.extend([now_ms().to_be_bytes(); 2].concat());
    checked.0.extend([0xff; 14]);
    checked.i32(1);
    checked.varint(2 * record.0.len());
    checked.0.extend(record.0);
    let mut batch = Frame(vec![0; 8]);
    batch.i32(i32::try_from(checked.0.len() + 9)?);
    batch.i32(-1);
    batch.i8(2);
    batch.0.extend(crc32c::crc32c(&checked.0).to_be_bytes());
    batch.0.extend(checked.0);
    Ok(batch.0)
}
