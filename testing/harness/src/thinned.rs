//! Two topics that the broker thins out under load, one by compaction and one by retention, and what has to stay of them.
//!
//! The load, `peers/crash/thinned.py`, holds still while they are read, with all its records acknowledged: so it is known
//! exactly what the newest value of each key is.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use crate::load::Notes;
use crate::program::Printed as _;
use crate::script::Script;

const COMPACTED: &str = "thinned-compacted";
const RETAINED: &str = "thinned-retained";
const RETENTION_BYTES: usize = 220_000;
/// So many records are certainly within that.
const RETAINED_MIN: usize = RETENTION_BYTES / 1100;
/// In place of the number of a tombstone.
const TOMBSTONE: &str = "NULL";
/// A cleaner that lacked something rests for a minute.
const THINNING_MAX: Duration = Duration::from_secs(150);
/// What a reader may see of a sound log when the broker overtakes it: a value whose tombstone expires before the reader
/// is there, and a jump to a new start. These count when they are seen in so many readings in a row.
const OVERTAKEN: [&str; 2] = ["deleted key", "gap"];
const READINGS: usize = 3;

/// Lines of server.properties under which both happen all the time. A slow cleaner is mostly at work, and costs little.
pub const SETTINGS: &str = "log.cleaner.backoff.ms=50\nlog.cleaner.io.max.bytes.per.second=16000000\n\
    log.retention.check.interval.ms=500\nlog.initial.task.delay.ms=0\nlog.segment.delete.delay.ms=200\n\
    log.flush.offset.checkpoint.interval.ms=700";

/// Key and number of the record at each partition and offset.
type Records = BTreeMap<(u32, u64), (String, String)>;

/// How many acknowledged records are gone.
#[derive(Clone, Copy, Debug, Default)]
pub struct Gone {
    values: usize,
    /// Only those that were the last word on their key.
    tombstones: usize,
    by_retention: usize,
}

impl fmt::Display for Gone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Gone {
            values,
            tombstones,
            by_retention,
        } = self;
        write!(
            f,
            "{values} records compacted away, {tombstones} tombstones expired, {by_retention} records past retention"
        )
    }
}

/// The running load, and what it was told.
pub struct Thinned {
    script: Script,
    bootstrap: String,
    notes: Notes,
    compacted: Records,
    retained: Records,
    /// What the last reading showed of each.
    seen: [Records; 2],
}

impl Thinned {
    /// Makes the topics and starts the load, whose notes land in `dir`.
    pub fn start(bootstrap: &str, dir: &Path) -> Result<Thinned> {
        let notes = dir.join("thinned.txt");
        let mut command = Script::command("crash/thinned.py");
        command.arg(bootstrap).arg(&notes);
        command.args([COMPACTED, RETAINED, &RETENTION_BYTES.to_string()]);
        Ok(Thinned {
            script: Script::start(&mut command, dir.join("thinned.log"))?,
            bootstrap: bootstrap.to_owned(),
            notes: Notes::new(notes),
            compacted: Records::new(),
            retained: Records::new(),
            seen: Default::default(),
        })
    }

    /// Has the load send nothing new; [`Thinned::check`] has to follow.
    pub fn hold(&mut self) -> Result<()> {
        self.script.say("hold")
    }

    /// Ends the hold.
    pub fn release(&mut self) -> Result<()> {
        self.script.say("go on")
    }

    /// Waits until the load holds still, reads both topics, and lists every broken promise.
    pub fn check(&mut self) -> Result<Vec<String>> {
        self.script.hears("held")?;
        let (told, mut anomalies) = (self.notes.lines()?, Vec::new());
        take(&told, COMPACTED, &mut self.compacted, &mut anomalies)?;
        take(&told, RETAINED, &mut self.retained, &mut anomalies)?;
        for reading in 1..=READINGS {
            let compacted = read(&self.bootstrap, COMPACTED, &mut anomalies)?;
            let retained = read(&self.bootstrap, RETAINED, &mut anomalies)?;
            anomalies.extend(judge_compacted(&self.compacted, &compacted));
            anomalies.extend(judge_retained(&self.retained, &retained, RETAINED_MIN));
            self.seen = [compacted, retained];
            let is_certain = |anomaly: &String| !OVERTAKEN.iter().any(|kind| anomaly.starts_with(kind));
            if anomalies.is_empty() || anomalies.iter().any(is_certain) || reading == READINGS {
                break;
            }
            anomalies.clear();
        }
        Ok(anomalies)
    }

    /// Lets a load that holds still go on until, of what it writes from now on, values were compacted away, tombstones have
    /// expired and retention has deleted; then it holds still again. That this does not happen is a broken promise too.
    pub fn see_thinning(&mut self) -> Result<(Gone, Vec<String>)> {
        let before = [self.compacted.clone(), self.retained.clone()];
        let deadline = Instant::now() + THINNING_MAX;
        loop {
            self.release()?;
            std::thread::sleep(Duration::from_secs(4));
            self.hold()?;
            let mut anomalies = self.check()?;
            let is_gone = |topic: usize, place| {
                !before[topic].contains_key(place) && !self.seen[topic].contains_key(place)
            };
            let gone = Gone {
                values: self.compacted.keys().filter(|place| is_gone(0, place)).count(),
                tombstones: newest(&self.compacted)
                    .into_values()
                    .filter(|(place, _)| is_gone(0, place))
                    .count(),
                by_retention: self.retained.keys().filter(|place| is_gone(1, place)).count(),
            };
            let is_thinned = gone.values > 0 && gone.tombstones > 0 && gone.by_retention > 0;
            if !is_thinned && Instant::now() > deadline {
                anomalies.push(format!("not thinned out: {gone} in {THINNING_MAX:?}"));
            }
            if is_thinned || !anomalies.is_empty() {
                return Ok((gone, anomalies));
            }
        }
    }
}

/// Whether the compacted topic has a file with that extension in a data directory.
pub fn has_file(data: &Path, extension: &str) -> bool {
    let folders: [PathBuf; 2] = [0, 1].map(|partition| data.join(format!("{COMPACTED}-{partition}")));
    let mut entries = folders.iter().flat_map(std::fs::read_dir).flatten().flatten();
    entries.any(|entry| entry.path().extension().is_some_and(|its| its == extension))
}

fn read(bootstrap: &str, topic: &str, anomalies: &mut Vec<String>) -> Result<Records> {
    let words = format!(
        "120 kcat -b {bootstrap} -m 60 -t {topic} -CeqZ -o beginning -X auto.offset.reset=earliest -X check.crcs=true \
         -X fetch.wait.max.ms=20"
    );
    let mut kcat = Command::new("timeout");
    kcat.args(words.split(' ')).args(["-f", "%t %p %o %k %s\n"]);
    let mut records = Records::new();
    take(&kcat.printed()?, topic, &mut records, anomalies)?;
    Ok(records)
}

/// Adds the lines of one topic, whose offsets have to rise.
fn take(lines: &str, topic: &str, records: &mut Records, anomalies: &mut Vec<String>) -> Result<()> {
    for line in lines.lines().filter(|line| line.starts_with(topic)) {
        let [_, partition, offset, key, number] = line.split(' ').take(5).collect::<Vec<_>>()[..] else {
            bail!("no record: {line:?}");
        };
        let place = (partition.parse()?, offset.parse()?);
        if let Some((later, _)) = records.range(place..=(place.0, u64::MAX)).next() {
            anomalies.push(format!("order: {place:?} of {topic} comes after {later:?}"));
        }
        records.insert(place, (key.to_owned(), number.to_owned()));
    }
    Ok(())
}

/// Place and number of the last record of each key.
fn newest(records: &Records) -> HashMap<&str, (&(u32, u64), &str)> {
    let by_key = records
        .iter()
        .map(|(place, (key, number))| (&**key, (place, &**number)));
    by_key.collect()
}

/// What is there and was not acknowledged at that place.
fn strangers(told: &Records, seen: &Records) -> Vec<String> {
    seen.iter()
        .filter(|(place, record)| told.get(place) != Some(record))
        .map(|(place, record)| {
            format!(
                "foreign record: {record:?} at {place:?} instead of {:?}",
                told.get(place)
            )
        })
        .collect()
}

fn judge_compacted(told: &Records, seen: &Records) -> Vec<String> {
    let mut anomalies = strangers(told, seen);
    let shown = newest(seen);
    for (key, (place, number)) in newest(told) {
        let found = shown.get(key).map_or(TOMBSTONE, |(_, number)| number);
        if found != number {
            let kind = if number == TOMBSTONE {
                "deleted key"
            } else {
                "lost write"
            };
            anomalies.push(format!(
                "{kind}: {key} is {found}, and became {number} at {place:?}"
            ));
        }
    }
    anomalies
}

fn judge_retained(told: &Records, seen: &Records, at_least: usize) -> Vec<String> {
    let mut anomalies = strangers(told, seen);
    let due = told.keys().rev().take(at_least.max(seen.len()));
    for (age, place) in due.enumerate().filter(|(_, place)| !seen.contains_key(place)) {
        let kind = if age < at_least { "lost write" } else { "gap" };
        anomalies.push(format!("{kind}: {RETAINED} lacks {place:?}"));
    }
    anomalies
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOLD: [&str; 5] = [
        "t 0 0 a 0",
        "t 0 1 b 1",
        "t 0 2 a 2 xx",
        "t 0 3 b NULL",
        "t 0 4 c 4",
    ];

    /// The kinds of anomalies where these records of `TOLD`, and `more`, are read.
    fn kinds(judge: fn(&Records, &Records) -> Vec<String>, offsets: &[usize], more: &str) -> Vec<String> {
        let (mut told, mut seen, mut anomalies) = (Records::new(), Records::new(), Vec::new());
        take(&TOLD.join("\n"), "t", &mut told, &mut anomalies).unwrap();
        for line in offsets.iter().map(|offset| TOLD[*offset]).chain([more]) {
            take(line, "t", &mut seen, &mut anomalies).unwrap();
        }
        anomalies.extend(judge(&told, &seen));
        let kind = |anomaly: &String| anomaly.split(':').next().unwrap().to_owned();
        anomalies.iter().map(kind).collect()
    }

    #[test]
    fn compaction_keeps_the_last_word_on_each_key() {
        for sound in [&[0, 1, 2, 3, 4][..], &[2, 3, 4], &[2, 4]] {
            assert_eq!(kinds(judge_compacted, sound, ""), [""; 0]);
        }
        assert_eq!(kinds(judge_compacted, &[0, 4], ""), ["lost write"]);
        assert_eq!(kinds(judge_compacted, &[2], ""), ["lost write"]);
        assert_eq!(kinds(judge_compacted, &[1, 2, 4], ""), ["deleted key"]);
        assert_eq!(kinds(judge_compacted, &[4, 2], ""), ["order"]);
        assert_eq!(kinds(judge_compacted, &[2, 4], "t 0 5 c 4"), ["foreign record"]);
    }

    #[test]
    fn retention_keeps_an_end_of_the_log_that_is_long_enough() {
        let judge = |told: &Records, seen: &Records| judge_retained(told, seen, 2);
        assert_eq!(kinds(judge, &[3, 4], ""), [""; 0]);
        assert_eq!(kinds(judge, &[4], ""), ["lost write"]);
        assert_eq!(kinds(judge, &[2, 3], ""), ["lost write"]);
        assert_eq!(kinds(judge, &[1, 3, 4], ""), ["gap"]);
    }
}
