//! Where the partitions of a cluster lie and who leads them, asked of one broker by raw requests.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::raw::{Answer, Frame, receive};
use crate::requests;

const ANSWER_MAX: Duration = Duration::from_secs(120);

/// A partition, as a broker tells of it.
#[derive(Clone, Debug)]
pub struct Partition {
    pub topic: String,
    pub index: i32,
    /// -1 for none.
    pub leader: i32,
    pub leader_epoch: i32,
    /// During a move, both those that come and those that go.
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
}

impl Partition {
    /// That of its folder.
    pub fn name(&self) -> String {
        format!("{}-{}", self.topic, self.index)
    }

    /// Whether it is led, and all its replicas are in sync.
    pub fn is_whole(&self) -> bool {
        self.leader >= 0 && self.in_sync.len() == self.replicas.len()
    }
}

/// A cluster, as a broker tells of it.
#[derive(Default)]
pub struct Metadata {
    pub cluster_id: String,
    /// The addresses of the brokers, by their ids.
    pub brokers: BTreeMap<i32, String>,
    /// The ids of the topics, by their names.
    pub topics: BTreeMap<String, [u8; 16]>,
    pub partitions: Vec<Partition>,
}

/// One request on a connection of its own.
pub fn call(address: &str, request: Frame) -> Result<Vec<u8>> {
    let mut connection =
        TcpStream::connect(address).with_context(|| format!("nobody listens at {address}"))?;
    connection.set_read_timeout(Some(ANSWER_MAX))?;
    connection.write_all(&request.finish())?;
    receive(&mut connection)
}

/// The partitions of one topic, or of all, by Metadata 12.
pub fn partitions(address: &str, topic: Option<&str>) -> Result<Vec<Partition>> {
    Ok(metadata(address, topic)?.partitions)
}

/// The same with all else that the answer has.
pub fn metadata(address: &str, topic: Option<&str>) -> Result<Metadata> {
    let bytes = call(address, requests::metadata(topic))?;
    let (mut answer, mut all) = (Answer::new(&bytes), Metadata::default());
    let _throttle = answer.i32()?;
    for _ in 0..count(&mut answer)? {
        let (id, host, port, _rack) = (answer.i32()?, answer.string()?, answer.i32()?, answer.bytes()?);
        all.brokers.insert(id, format!("{host}:{port}"));
        skip_tags(&mut answer)?;
    }
    all.cluster_id = answer.string()?;
    let _controller = answer.i32()?;
    for _ in 0..count(&mut answer)? {
        let (code, topic) = (answer.i16()?, answer.string()?);
        ensure!(code == 0, "{address} answers error {code} for {topic}");
        all.topics.insert(topic.clone(), answer.number()?);
        let _is_internal = answer.number::<1>()?;
        for _ in 0..count(&mut answer)? {
            let (_code, index, leader, leader_epoch) =
                (answer.i16()?, answer.i32()?, answer.i32()?, answer.i32()?);
            let (replicas, in_sync, _offline) = (ids(&mut answer)?, ids(&mut answer)?, ids(&mut answer)?);
            skip_tags(&mut answer)?;
            all.partitions.push(Partition {
                topic: topic.clone(),
                index,
                leader,
                leader_epoch,
                replicas,
                in_sync,
            });
        }
        let _operations = answer.i32()?;
        skip_tags(&mut answer)?;
    }
    Ok(all)
}

/// Where partitions of a topic end, by ListOffsets 6; fails unless this broker leads and serves them all.
pub fn ends(address: &str, topic: &str, indexes: &[i32]) -> Result<Vec<i64>> {
    list_offsets(address, topic, indexes, -1)
}

/// A partition's log start offset. `address` must be its leader's.
pub fn log_start(address: &str, partition: &Partition) -> Result<i64> {
    Ok(list_offsets(address, &partition.topic, &[partition.index], -2)?[0])
}

fn list_offsets(address: &str, topic: &str, indexes: &[i32], timestamp: i64) -> Result<Vec<i64>> {
    let mut request = Frame::new(2, 6);
    request.i32(-1);
    request.i8(0);
    request.array(1);
    request.bytes(topic.as_bytes());
    request.array(indexes.len());
    for index in indexes {
        request.i32(*index);
        request.i32(-1);
        request.i64(timestamp);
        request.end();
    }
    request.end();
    request.end();
    let bytes = call(address, request)?;
    let mut answer = Answer::new(&bytes);
    let _throttle_and_topic = (answer.i32()?, answer.length()?, answer.bytes()?);
    let mut offsets = Vec::new();
    for _ in 0..count(&mut answer)? {
        let (index, code, _timestamp) = (answer.i32()?, answer.i16()?, answer.number::<8>()?);
        ensure!(code == 0, "{address} answers error {code} for {topic}-{index}");
        offsets.push(i64::from_be_bytes(answer.number()?));
        let _epoch = answer.i32()?;
        skip_tags(&mut answer)?;
    }
    ensure!(
        offsets.len() == indexes.len(),
        "{address} leaves partitions of {topic} out"
    );
    Ok(offsets)
}

/// The length of an array.
pub fn count(answer: &mut Answer<'_>) -> Result<usize> {
    Ok(answer.length()?.unwrap_or(0))
}

fn ids(answer: &mut Answer<'_>) -> Result<Vec<i32>> {
    (0..count(answer)?).map(|_| answer.i32()).collect()
}

/// Passes over tagged fields.
pub fn skip_tags(answer: &mut Answer<'_>) -> Result<()> {
    let varint = |answer: &mut Answer<'_>| answer.length().map(|less| less.map_or(0, |less| less + 1));
    for _ in 0..varint(answer)? {
        let (_tag, size) = (varint(answer)?, varint(answer)?);
        for _ in 0..size {
            answer.number::<1>()?;
        }
    }
    Ok(())
}

/// Sets a config, or deletes it, with IncrementalAlterConfigs 1 on this broker. A client would choose the broker itself.
pub fn alter_config(address: &str, (kind, name): (i8, &str), key: &str, value: Option<&str>) -> Result<()> {
    let mut request = Frame::new(44, 1);
    request.array(1);
    request.i8(kind);
    request.bytes(name.as_bytes());
    request.array(1);
    request.bytes(key.as_bytes());
    request.i8(i8::from(value.is_none()));
    match value {
        Some(value) => request.bytes(value.as_bytes()),
        None => request.null(),
    }
    request.end();
    request.end();
    request.i8(0);
    request.end();
    let bytes = call(address, request)?;
    let mut answer = Answer::new(&bytes);
    let (_throttle, _count, code) = (answer.i32()?, answer.length()?, answer.i16()?);
    ensure!(code == 0, "error {code}: {}", answer.string()?);
    Ok(())
}
