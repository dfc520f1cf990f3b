//! Changes of metadata by raw requests, each sent once to one node: what is acknowledged is known exactly.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::layout::{self, call, count, skip_tags};
use harness::raw::{Answer, Frame, Line};
use harness::time::retry;

use super::cluster::{POLL_INTERVAL, TIMEOUT};

/// A setting that takes a long value, and does nothing without a rate.
const ROOMY: &str = "follower.replication.throttled.replicas";
/// What Kafka's protocol calls a topic among resources.
const TOPIC: i8 = 2;

/// The ids of topics, by their names.
pub(super) type Ids = BTreeMap<String, [u8; 16]>;

/// A value for that setting of about so many bytes, another for each number.
pub(super) fn ballast(number: usize, bytes: usize) -> String {
    let entry = |place| format!("{}:{}", 100_000 + place, 1_000_000 + number);
    (0..bytes / 15).map(entry).collect::<Vec<_>>().join(",")
}

/// CreateTopics 7 of topics with two copies, each with its ballast unless that is empty.
pub(super) fn creation(topics: &[(String, String)], partitions: i32, timeout: Duration) -> Frame {
    let mut frame = Frame::new(19, 7);
    frame.array(topics.len());
    for (name, ballast) in topics {
        frame.bytes(name.as_bytes());
        frame.i32(partitions);
        frame.i16(2);
        frame.array(0);
        frame.array(usize::from(!ballast.is_empty()));
        if !ballast.is_empty() {
            frame.bytes(ROOMY.as_bytes());
            frame.bytes(ballast.as_bytes());
            frame.end();
        }
        frame.end();
    }
    frame.i32(i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX));
    frame.i8(0);
    frame.end();
    frame
}

/// The topics of its answer; fails unless all were made.
pub(super) fn created(bytes: &[u8]) -> Result<Ids> {
    let (mut answer, mut ids) = (Answer::new(bytes), Ids::new());
    let _throttle = answer.i32()?;
    for _ in 0..count(&mut answer)? {
        let (name, id, code, why) = (
            answer.string()?,
            answer.number()?,
            answer.i16()?,
            answer.string()?,
        );
        ensure!(code == 0, "{name} is refused with error {code}: {why}");
        let _partitions_and_copies = answer.number::<6>()?;
        for _ in 0..count(&mut answer)? {
            let _setting = (answer.bytes()?, answer.bytes()?, answer.number::<3>()?);
            skip_tags(&mut answer)?;
        }
        skip_tags(&mut answer)?;
        ids.insert(name, id);
    }
    ensure!(!ids.is_empty(), "an answer without topics");
    Ok(ids)
}

/// Asks for one topic, on a line that stays open a little longer than the node may take.
pub(super) fn ask_for(address: &str, name: &str, partitions: i32, timeout: Duration) -> Result<Line> {
    let mut line = Line::to(address, Instant::now() + timeout + Duration::from_secs(1))?;
    line.send(creation(&[(name.to_owned(), String::new())], partitions, timeout))?;
    Ok(line)
}

/// The same, and hears the answer.
pub(super) fn create(address: &str, name: &str, partitions: i32, timeout: Duration) -> Result<Ids> {
    created(&ask_for(address, name, partitions, timeout)?.receive()?)
}

/// Gives a topic another ballast, by IncrementalAlterConfigs 1.
pub(super) fn set_ballast(address: &str, topic: &str, ballast: &str) -> Result<()> {
    layout::alter_config(address, (TOPIC, topic), ROOMY, Some(ballast))
}

/// Fails unless a topic has this ballast, by DescribeConfigs 4.
pub(super) fn has_ballast(address: &str, topic: &str, ballast: &str) -> Result<()> {
    let mut frame = Frame::new(32, 4);
    frame.array(1);
    frame.i8(TOPIC);
    frame.bytes(topic.as_bytes());
    frame.array(1);
    frame.bytes(ROOMY.as_bytes());
    frame.end();
    frame.i16(0);
    frame.end();
    let has = String::from_utf8_lossy(&call(address, frame)?).contains(ballast);
    ensure!(has, "{address} lacks a setting of {topic} that was acknowledged");
    Ok(())
}

/// Makes one topic after the other, at one node after the other, until it is dropped.
pub(super) struct Maker(Arc<Mutex<Made>>);

#[derive(Default)]
struct Made {
    ids: Ids,
    is_paused: bool,
    /// Why the last one was not made.
    refusal: String,
}

fn lock(made: &Mutex<Made>) -> MutexGuard<'_, Made> {
    made.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Maker {
    pub(super) fn start(addresses: Vec<String>) -> Maker {
        let maker = Maker(Arc::default());
        let shared = Arc::downgrade(&maker.0);
        thread::spawn(move || {
            for (number, address) in addresses.iter().cycle().enumerate() {
                thread::sleep(Duration::from_millis(400));
                let Some(made) = shared.upgrade() else { return };
                if lock(&made).is_paused {
                    continue;
                }
                match create(address, &format!("made-{number}"), 1, Duration::from_secs(2)) {
                    Ok(ids) => lock(&made).ids.extend(ids),
                    Err(why) => lock(&made).refusal = format!("{address}: {why:#}"),
                }
            }
        });
        maker
    }

    pub(super) fn pause(&self) {
        lock(&self.0).is_paused = true;
    }

    pub(super) fn go_on(&self) {
        lock(&self.0).is_paused = false;
    }

    /// All that were acknowledged.
    pub(super) fn made(&self) -> Ids {
        lock(&self.0).ids.clone()
    }

    /// These too have to stay.
    pub(super) fn remember(&self, ids: Ids) {
        lock(&self.0).ids.extend(ids);
    }

    pub(super) fn wait_for_one_more(&self) -> Result<()> {
        let before = lock(&self.0).ids.len();
        retry(TIMEOUT, POLL_INTERVAL, || {
            let made = lock(&self.0);
            ensure!(made.ids.len() > before, "no topic is made: {}", made.refusal);
            Ok(())
        })
    }

    /// Fails unless a node has each of them, with the id that it was given.
    pub(super) fn are_all_at(&self, address: &str) -> Result<()> {
        let made = self.made();
        retry(TIMEOUT, POLL_INTERVAL, || {
            let there = layout::metadata(address, None)?.topics;
            let lost = made.iter().filter(|(name, id)| there.get(*name) != Some(id));
            let lost: Vec<_> = lost.map(|(name, _)| name).collect();
            ensure!(
                lost.is_empty(),
                "{address} lacks topics that were acknowledged: {lost:?}"
            );
            Ok(())
        })
    }
}

impl Drop for Maker {
    fn drop(&mut self) {
        // The next cluster may get the same ports.
        self.pause();
    }
}
