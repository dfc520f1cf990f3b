//! The requests that make a node grow, and those that are timed. Each fails with the node's words where it is refused.

use std::ops::Range;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Result, ensure};
use harness::raw::{Answer, Frame, Line};
use harness::requests;

use crate::counts::messages::{self, Fetch};

/// The topic and the group of the probes.
pub(super) const PROBED: &str = "probed";
/// The topic that gets ever more partitions.
pub(super) const WIDE: &str = "wide";
const MEMBER: &str = "member";
const TIMEOUT_MS: i32 = 600_000;

/// Is given a number that it has not had before.
type Probe = fn(&mut Line, usize) -> Result<()>;

/// In this order: the topics that one makes, the next deletes.
pub(super) const PROBES: [(&str, Probe); 6] = [
    ("produce", |line, _| produce(line)),
    ("fetch", |line, _| fetch(line)),
    ("meta", |line, _| {
        line.call(requests::metadata(Some(PROBED))).map(drop)
    }),
    ("create", |line, number| create(line, &[format!("p{number}")])),
    ("delete", |line, number| delete(line, &format!("p{number}"))),
    ("commit", |line, _| commit(line, PROBED, "", -1)),
];

/// Waits until records and offsets are taken.
pub(super) fn await_service(line: &mut Line) -> Result<()> {
    loop {
        line.call(requests::find_coordinator(PROBED))?;
        let served = produce(line).and_then(|()| commit(line, PROBED, "", -1));
        if served.is_ok() || Instant::now() + Duration::from_secs(1) > line.1 {
            return served;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Reads a code and a message.
fn granted(answer: &mut Answer<'_>) -> Result<()> {
    let (code, words) = (answer.i16()?, answer.string()?);
    ensure!(code == 0, "error {code}: {words}");
    Ok(())
}

/// Sends a request about one topic, whose answer has a name, a code and a message.
fn change_topic(line: &mut Line, request: Frame) -> Result<()> {
    let answer = line.call(request)?;
    let mut answer = Answer::new(&answer);
    let _until_code = (answer.i32()?, answer.length()?, answer.bytes()?);
    granted(&mut answer)
}

/// Sends a request about one partition, whose answer has so many bytes before its topics.
fn use_partition<const BEFORE: usize>(line: &mut Line, request: Frame) -> Result<()> {
    let answer = line.call(request)?;
    let mut answer = Answer::new(&answer);
    let _topic = (answer.number::<BEFORE>()?, answer.length()?, answer.bytes()?);
    let _partition = (answer.length()?, answer.i32()?);
    answer.no_error()
}

pub(super) fn create(line: &mut Line, names: &[String]) -> Result<()> {
    let answer = line.call(requests::create_topics(names))?;
    let mut answer = Answer::new(&answer);
    let _throttle = answer.i32()?;
    for _ in 0..answer.length()?.unwrap_or(0) {
        let _name = answer.bytes()?;
        granted(&mut answer)?;
        let _partitions_and_replicas: [u8; 6] = answer.number()?;
        for _ in 0..answer.length()?.unwrap_or(0) {
            let _setting = (answer.bytes()?, answer.bytes()?, answer.number::<4>()?);
        }
        let _no_tags: [u8; 1] = answer.number()?;
    }
    Ok(())
}

/// CreatePartitions 2: [`WIDE`] is to have so many.
pub(super) fn widen(line: &mut Line, partitions: usize) -> Result<()> {
    let mut frame = Frame::new(37, 2);
    frame.array(1);
    frame.bytes(WIDE.as_bytes());
    frame.i32(i32::try_from(partitions)?);
    frame.null();
    frame.end();
    frame.i32(TIMEOUT_MS);
    frame.i8(0);
    frame.end();
    change_topic(line, frame)
}

/// CreateAcls 2: each number's user may read that number's topic.
pub(super) fn create_acls(line: &mut Line, numbers: Range<usize>) -> Result<()> {
    let (topic, literal, prefixed, read, allow) = (2, 3, 4, 3, 3);
    let mut frame = Frame::new(30, 2);
    frame.array(numbers.len());
    for number in numbers.clone() {
        frame.i8(topic);
        frame.bytes(format!("pro-{number}").as_bytes());
        frame.i8(if number % 2 == 0 { literal } else { prefixed });
        frame.bytes(format!("User:u{number}").as_bytes());
        frame.bytes(b"*");
        frame.i8(read);
        frame.i8(allow);
        frame.end();
    }
    frame.end();
    let answer = line.call(frame)?;
    let mut answer = Answer::new(&answer);
    let _until_results = (answer.i32()?, answer.length()?);
    for _ in numbers {
        granted(&mut answer)?;
        let _no_tags: [u8; 1] = answer.number()?;
    }
    Ok(())
}

/// DeleteTopics 5.
fn delete(line: &mut Line, name: &str) -> Result<()> {
    let mut frame = Frame::new(20, 5);
    frame.array(1);
    frame.bytes(name.as_bytes());
    frame.i32(TIMEOUT_MS);
    frame.end();
    change_topic(line, frame)
}

fn produce(line: &mut Line) -> Result<()> {
    let now_ms = i64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())?;
    let request = messages::produce(PROBED, -1, 1, &messages::batch(0, now_ms));
    use_partition::<0>(line, Frame(request))
}

fn fetch(line: &mut Line) -> Result<()> {
    let request = messages::fetch(Fetch {
        topic: PROBED,
        partitions: 1,
        offset: 0,
        max_bytes: 1024,
        max_wait_ms: 0,
        session: (0, -1),
    });
    use_partition::<10>(line, Frame(request))
}

/// OffsetCommit 9.
fn commit(line: &mut Line, group: &str, member: &str, epoch: i32) -> Result<()> {
    let mut frame = Frame::new(8, 9);
    frame.bytes(group.as_bytes());
    frame.i32(epoch);
    frame.bytes(member.as_bytes());
    frame.null();
    frame.array(1);
    frame.bytes(PROBED.as_bytes());
    frame.array(1);
    frame.i32(0);
    frame.i64(1);
    frame.i32(-1);
    frame.bytes(b"");
    (0..3).for_each(|_| frame.end());
    use_partition::<4>(line, frame)
}

/// The first member joins, by ConsumerGroupHeartbeat 1, and commits an offset.
pub(super) fn found_group(line: &mut Line, group: &str) -> Result<()> {
    let mut frame = Frame::new(68, 1);
    frame.bytes(group.as_bytes());
    frame.bytes(MEMBER.as_bytes());
    frame.i32(0);
    (0..2).for_each(|_| frame.null());
    frame.i32(TIMEOUT_MS);
    frame.array(1);
    frame.bytes(PROBED.as_bytes());
    (0..2).for_each(|_| frame.null());
    frame.array(0);
    frame.end();
    let answer = line.call(frame)?;
    let mut answer = Answer::new(&answer);
    let _throttle = answer.i32()?;
    granted(&mut answer)?;
    let (_id, epoch) = (answer.bytes()?, answer.i32()?);
    commit(line, group, MEMBER, epoch)
}
