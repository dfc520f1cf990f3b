//! Holds what the clients of a cluster were told against what the cluster has.
//!
//! A value is `PRODUCER.NUMBER`, and no producer writes one twice. What has no answer may be there or not. A partition is
//! known by its key, its place among all. Names of anomalies follow Jepsen's Kafka workload where it has one.

use std::collections::HashMap;
use std::fmt;

use anyhow::{Context as _, Result, bail};

/// What kind of promise was broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Anomaly {
    /// An acknowledged record is not at its offset.
    LostWrite,
    /// One value stands at two offsets.
    Duplicate,
    /// The numbers of a producer go back within a partition.
    Order,
    /// Offsets are missing in the middle.
    Gap,
    /// A consumer was shown what is not there.
    PhantomRead,
    /// Within an assignment a consumer was shown offsets that do not follow each other.
    PollOrder,
    /// A member began behind what its group had read: nobody will see what is between.
    PollSkip,
    /// A committed offset went back.
    CommitBack,
    /// The group came to rest before the end.
    Unseen,
    /// A producer that tries for ever was refused.
    Refused,
    /// A client told its application of something else that went wrong.
    Error,
    /// No record was acknowledged long after all was mended.
    Stuck,
    /// A copy did not come into sync.
    NotInSync,
    /// The bucket lacks a topic, or keeps objects that no manifest names.
    Bucket,
    /// A node ended by itself.
    Ended,
    /// A running broker was fenced as dead.
    FalseDeath,
    /// A node does not serve after all was mended.
    NotServing,
    /// Not everything can be read after all was mended.
    Unreadable,
    /// Brokers hold different bytes of one partition.
    Replicas,
}

/// A broken promise.
#[derive(Clone, Debug)]
pub struct Broken {
    pub anomaly: Anomaly,
    pub what: String,
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.anomaly, self.what)
    }
}

/// A value at an offset of a key.
#[derive(Clone, Debug)]
struct Record {
    key: usize,
    offset: usize,
    value: String,
}

/// What the clients were told up to now.
pub struct Told {
    keys: Vec<KeyTold>,
    acked: Vec<Record>,
    /// Key and value of what is acknowledged without a word of its offset.
    acked_somewhere: Vec<(usize, String)>,
    /// When records were acknowledged and after how many microseconds, where their producer says that.
    took_us: Vec<(u64, u64)>,
    polled: Vec<Record>,
    broken: Vec<Broken>,
}

/// What was told of one partition.
#[derive(Clone, Debug, Default)]
struct KeyTold {
    /// When records were acknowledged, in milliseconds, without those that were at the same time as another.
    acked_ms: Vec<u64>,
    /// The same for records that were read.
    polled_ms: Vec<u64>,
    /// The next offset of each member; none right after its assignment.
    positions: HashMap<String, Option<usize>>,
    /// One past the last record that any member was shown.
    read_to: usize,
    committed: usize,
}

/// What the cluster has.
#[derive(Debug, Default)]
pub struct Held {
    records: Vec<Record>,
    /// The committed offset of each key; -1 for none.
    committed: HashMap<usize, i64>,
    /// Partitions that have copies which are not in sync.
    not_in_sync: Vec<String>,
}

impl Told {
    pub fn new(keys: usize) -> Told {
        Told {
            keys: vec![KeyTold::default(); keys],
            acked: Vec::new(),
            acked_somewhere: Vec::new(),
            took_us: Vec::new(),
            polled: Vec::new(),
            broken: Vec::new(),
        }
    }

    /// Takes one line of what `peers/chaos/load.py` notes.
    pub fn hear(&mut self, line: &str) -> Result<()> {
        self.hear_fields(&line.split('\t').collect::<Vec<_>>())
            .with_context(|| format!("events.tsv: {line:?}"))
    }

    fn hear_fields(&mut self, fields: &[&str]) -> Result<()> {
        match *fields {
            ["acked", ms, key, offset, value] => {
                let (ms, key) = (ms.parse()?, key.parse()?);
                note_time(&mut self.key(key)?.acked_ms, ms);
                let value = value.to_owned();
                match offset {
                    "None" => self.acked_somewhere.push((key, value)),
                    offset => self.acked.push(Record {
                        key,
                        offset: offset.parse()?,
                        value,
                    }),
                }
            }
            ["acked", ms, key, offset, value, took_us] => {
                self.took_us.push((ms.parse()?, took_us.parse()?));
                self.hear_fields(&["acked", ms, key, offset, value])?;
            }
            ["failed", _, key, value, error] => self.broken.push(Broken {
                anomaly: Anomaly::Refused,
                what: format!("{value} for key {key}: {error}"),
            }),
            ["error", _, ref what @ ..] => self.broken.push(Broken {
                anomaly: Anomaly::Error,
                what: what.join(" "),
            }),
            ["assigned", _, member, key] => {
                let key = self.key(key.parse()?)?;
                key.positions.insert(member.to_owned(), None);
            }
            ["polled", ms, member, key, offset, value] => {
                let record = record(key, offset, value)?;
                note_time(&mut self.key(record.key)?.polled_ms, ms.parse()?);
                self.polled(member, &record)?;
                self.polled.push(record);
            }
            ["committed", _, key, offset] => {
                let (key, offset) = (self.key(key.parse()?)?, offset.parse()?);
                key.committed = key.committed.max(offset);
            }
            _ => bail!("unknown"),
        }
        Ok(())
    }

    fn key(&mut self, key: usize) -> Result<&mut KeyTold> {
        self.keys.get_mut(key).with_context(|| format!("no key {key}"))
    }

    /// Judges where a member reads on.
    fn polled(&mut self, member: &str, record: &Record) -> Result<()> {
        let key = self.key(record.key)?;
        let place = format!("member {member} was shown {}:{}", record.key, record.offset);
        let position = key.positions.insert(member.to_owned(), Some(record.offset + 1));
        let found = match position.flatten() {
            Some(next) if next != record.offset => {
                Some((Anomaly::PollOrder, format!("{place} instead of offset {next}")))
            }
            Some(_) => None,
            None if record.offset < key.committed => Some((
                Anomaly::CommitBack,
                format!("{place} first, and {} was committed", key.committed),
            )),
            None if record.offset > key.read_to => Some((
                Anomaly::PollSkip,
                format!("{place} first, and its group had read to {}", key.read_to),
            )),
            None => None,
        };
        key.read_to = key.read_to.max(record.offset + 1);
        self.broken
            .extend(found.map(|(anomaly, what)| Broken { anomaly, what }));
        Ok(())
    }

    /// How many records were acknowledged.
    pub fn acknowledged(&self) -> usize {
        self.acked.len() + self.acked_somewhere.len()
    }

    /// How many microseconds the records took that were acknowledged from that time on.
    pub fn took_us_since(&self, ms: u64) -> Vec<u64> {
        let since = self.took_us.iter().filter(|(at, _)| *at >= ms);
        since.map(|(_, us)| *us).collect()
    }

    /// The broken promises that the clients have seen themselves; [`Told::judge`] begins with these.
    pub fn broken(&self) -> &[Broken] {
        &self.broken
    }

    /// The keys of which no record was acknowledged from that time on.
    pub fn silent_since(&self, ms: u64) -> Vec<usize> {
        let is_silent = |key: &KeyTold| key.acked_ms.last().is_none_or(|last| *last < ms);
        (0..self.keys.len())
            .filter(|key| self.keys.get(*key).is_some_and(is_silent))
            .collect()
    }

    /// The keys of which no record was read from that time on.
    pub fn unread_since(&self, ms: u64) -> Vec<usize> {
        let keys = self.keys.iter().enumerate();
        keys.filter(|(_, key)| key.polled_ms.last() < Some(&ms))
            .map(|(key, _)| key)
            .collect()
    }

    /// For each key its longest time without an acknowledgement that ended after `ms`: from when to when.
    pub fn pauses_since(&self, ms: u64) -> Vec<(u64, u64)> {
        let pauses = self.keys.iter().map(|key| longest_pause(&key.acked_ms, ms));
        pauses.flatten().collect()
    }

    /// The same among the pauses that began before `until_ms`.
    pub fn pauses_between(&self, ms: u64, until_ms: u64) -> Vec<(u64, u64)> {
        let pauses = self.keys.iter().map(|key| {
            let last = key.acked_ms.partition_point(|at| *at < until_ms);
            longest_pause(key.acked_ms.get(..=last).unwrap_or(&key.acked_ms), ms)
        });
        pauses.flatten().collect()
    }

    /// Like [`Told::pauses_since`], for the time without a record that was read.
    pub fn read_pauses_since(&self, ms: u64) -> Vec<(u64, u64)> {
        let pauses = self.keys.iter().map(|key| longest_pause(&key.polled_ms, ms));
        pauses.flatten().collect()
    }

    /// Every broken promise. What is held must have been read after what was told.
    pub fn judge(&self, held: &Held) -> Vec<Broken> {
        let mut broken = self.broken.clone();
        broken.extend(held.not_in_sync.iter().map(|partition| Broken {
            anomaly: Anomaly::NotInSync,
            what: partition.clone(),
        }));
        let mut say = |anomaly, what| broken.push(Broken { anomaly, what });
        let logs = Logs::new(&held.records, self.keys.len(), &mut say);
        for acked in &self.acked {
            if let Some(instead) = logs.instead_of(acked) {
                let what = format!("{} was acknowledged at {instead}", acked.value);
                say(Anomaly::LostWrite, what);
            }
        }
        for (key, value) in &self.acked_somewhere {
            if !logs.has(*key, value) {
                let what = format!("{value} was acknowledged and is nowhere in key {key}");
                say(Anomaly::LostWrite, what);
            }
        }
        for polled in &self.polled {
            if let Some(instead) = logs.instead_of(polled) {
                let what = format!("{} was shown at {instead}", polled.value);
                say(Anomaly::PhantomRead, what);
            }
        }
        for (number, key) in self.keys.iter().enumerate() {
            let found = held.committed.get(&number).copied().unwrap_or(-1);
            if key.committed > 0 && found < i64::try_from(key.committed).unwrap_or(i64::MAX) {
                let what = format!(
                    "{} was committed of key {number}, there is {found}",
                    key.committed
                );
                say(Anomaly::CommitBack, what);
            }
        }
        broken
    }

    /// What the group was not shown when all has come to rest.
    pub fn judge_rest(&self, held: &Held) -> Vec<Broken> {
        let mut ends = vec![0; self.keys.len()];
        for record in &held.records {
            if let Some(end) = ends.get_mut(record.key) {
                *end = record.offset + 1;
            }
        }
        let keys = self.keys.iter().zip(ends).enumerate();
        keys.filter(|(_, (key, end))| key.read_to < *end)
            .map(|(number, (key, end))| Broken {
                anomaly: Anomaly::Unseen,
                what: format!(
                    "the group read key {number} to {}, and it ends at {end}",
                    key.read_to
                ),
            })
            .collect()
    }
}

fn note_time(times: &mut Vec<u64>, ms: u64) {
    if times.last() != Some(&ms) {
        times.push(ms);
    }
}

/// The longest time between two of these that ended after `ms`.
fn longest_pause(times: &[u64], ms: u64) -> Option<(u64, u64)> {
    let ends = times.windows(2).rev();
    let pauses = ends.filter_map(|pair| Some((*pair.first()?, *pair.last()?)));
    pauses
        .take_while(|(_, to)| *to >= ms)
        .max_by_key(|(from, to)| to.saturating_sub(*from))
}

/// The value at each offset of each key, from 0.
struct Logs<'h>(Vec<Vec<&'h str>>);

impl<'h> Logs<'h> {
    /// Lays the records out, which come in the order of their offsets, and says what is wrong with them alone.
    fn new(records: &'h [Record], keys: usize, say: &mut impl FnMut(Anomaly, String)) -> Logs<'h> {
        let mut logs = vec![Vec::new(); keys];
        let mut places = HashMap::new();
        let mut newest = HashMap::new();
        for Record { key, offset, value } in records {
            let Some(log) = logs.get_mut(*key) else { continue };
            if *offset != log.len() {
                say(Anomaly::Gap, format!("{key}:{offset} comes after {}", log.len()));
                log.resize(*offset, "");
            }
            log.push(value.as_str());
            if let Some(first) = places.insert((key, value), offset) {
                let what = format!("{value} stands at {key}:{first} and {key}:{offset}");
                say(Anomaly::Duplicate, what);
            }
            let (producer, number) = value.rsplit_once('.').unwrap_or((value, ""));
            let number: u64 = number.parse().unwrap_or(0);
            if let Some(before) = newest.insert((key, producer), number)
                && before > number
            {
                let what = format!("{value} at {key}:{offset} comes after {producer}.{before}");
                say(Anomaly::Order, what);
            }
        }
        Logs(logs)
    }

    fn has(&self, key: usize, value: &str) -> bool {
        self.0.get(key).is_some_and(|log| log.contains(&value))
    }

    /// What stands where a record should: nothing to be told of where it does.
    fn instead_of(&self, record: &Record) -> Option<String> {
        let Record { key, offset, value } = record;
        let found = self.0.get(*key).and_then(|log| log.get(*offset));
        (found != Some(&value.as_str())).then(|| {
            format!(
                "{key}:{offset}, there is {}",
                found.map_or("nothing", |found| found)
            )
        })
    }
}

impl Held {
    /// Reads what `peers/chaos/read.py` prints.
    pub fn parse(text: &str) -> Result<Held> {
        let mut held = Held::default();
        for line in text.lines().filter(|line| !line.is_empty()) {
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["record", key, offset, value] => held.records.push(record(key, offset, value)?),
                ["committed", key, offset] => {
                    held.committed.insert(key.parse()?, offset.parse()?);
                }
                ["behind", partition] => held.not_in_sync.push(partition.to_owned()),
                ["end", ..] => {}
                _ => bail!("read.py says {line:?}"),
            }
        }
        Ok(held)
    }
}

fn record(key: &str, offset: &str, value: &str) -> Result<Record> {
    Ok(Record {
        key: key.parse()?,
        offset: offset.parse()?,
        value: value.to_owned(),
    })
}

/// Fails with the first of these, if there is one.
pub fn none_of(broken: &[Broken]) -> Result<()> {
    match broken.first() {
        Some(first) => bail!("{} broken promises, the first: {first}", broken.len()),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    fn told(lines: &str) -> Told {
        let mut told = Told::new(1);
        for line in lines.lines() {
            told.hear(&line.trim().replace(' ', "\t")).unwrap();
        }
        told
    }

    fn kinds(broken: &[Broken]) -> Vec<Anomaly> {
        broken.iter().map(|broken| broken.anomaly).collect()
    }

    fn judged(lines: &str, held: &str) -> Vec<Anomaly> {
        kinds(&told(lines).judge(&Held::parse(&held.replace(", ", "\n")).unwrap()))
    }

    const LOG: &str = "record 0 0 a.0, record 0 1 b.0, record 0 2 a.6, committed 0 2";

    #[test]
    fn what_is_kept_is_no_anomaly_nor_is_what_has_no_answer() {
        let lines = "acked 5 0 0 a.0
            acked 6 0 1 b.0
            assigned 6 m 0
            polled 7 m 0 0 a.0
            polled 7 m 0 1 b.0
            committed 8 0 2";
        assert_eq!(judged(lines, LOG), []);
    }

    #[test]
    fn an_acknowledged_record_has_to_stand_at_its_offset() {
        assert_eq!(judged("acked 5 0 2 a.6", LOG), []);
        assert_eq!(judged("acked 5 0 3 a.9", LOG), [Anomaly::LostWrite]);
        assert_eq!(judged("acked 5 0 1 a.6", LOG), [Anomaly::LostWrite]);
        assert_eq!(judged("acked 5 0 None a.6", LOG), []);
        assert_eq!(judged("acked 5 0 None a.9", LOG), [Anomaly::LostWrite]);
    }

    #[test]
    fn a_value_stands_once_and_each_producer_counts_up() {
        assert_eq!(judged("", "record 0 0 a.0, record 0 1 a.0"), [Anomaly::Duplicate]);
        assert_eq!(judged("", "record 0 0 a.6, record 0 1 a.0"), [Anomaly::Order]);
        assert_eq!(judged("", "record 0 0 a.6, record 0 1 b.0"), []);
        assert_eq!(judged("", "record 0 0 a.0, record 0 2 a.6"), [Anomaly::Gap]);
    }

    #[test]
    fn what_a_consumer_was_shown_stays() {
        let shown = "assigned 1 m 0\n polled 2 m 0 0";
        assert_eq!(judged(&format!("{shown} a.0"), LOG), []);
        assert_eq!(judged(&format!("{shown} b.0"), LOG), [Anomaly::PhantomRead]);
    }

    #[test]
    fn a_consumer_is_shown_one_offset_after_the_other() {
        let first = "assigned 1 m 0\n polled 2 m 0 0 a.0\n";
        assert_eq!(judged(&format!("{first} polled 3 m 0 1 b.0"), LOG), []);
        assert_eq!(
            judged(&format!("{first} polled 3 m 0 2 a.6"), LOG),
            [Anomaly::PollOrder]
        );
        assert_eq!(
            judged(&format!("{first} polled 3 m 0 0 a.0"), LOG),
            [Anomaly::PollOrder]
        );
        // Another assignment goes on where the group had committed, which is at most where it had read to.
        let anew = format!("{first} assigned 3 n 0\n polled 4 n 0");
        assert_eq!(judged(&format!("{anew} 0 a.0"), LOG), []);
        assert_eq!(judged(&format!("{anew} 1 b.0"), LOG), []);
        assert_eq!(judged(&format!("{anew} 2 a.6"), LOG), [Anomaly::PollSkip]);
    }

    #[test]
    fn a_committed_offset_never_goes_back() {
        assert_eq!(judged("committed 1 0 2", LOG), []);
        assert_eq!(judged("committed 1 0 3", LOG), [Anomaly::CommitBack]);
        assert_eq!(
            judged("committed 1 0 1", "record 0 0 a.0, committed 0 -1"),
            [Anomaly::CommitBack]
        );
        let began = "committed 1 0 1\n assigned 2 m 0\n polled 3 m 0";
        assert_eq!(judged(&format!("{began} 0 a.0"), LOG), [Anomaly::CommitBack]);
    }

    #[test]
    fn a_group_at_rest_has_seen_all() {
        let held = Held::parse("record 0 0 a.0").unwrap();
        assert_eq!(kinds(&told("").judge_rest(&held)), [Anomaly::Unseen]);
        let seen = told("assigned 1 m 0\n polled 2 m 0 0 a.0");
        assert_eq!(kinds(&seen.judge_rest(&held)), []);
    }

    #[test]
    fn a_copy_that_stays_behind_is_told_of() {
        assert_eq!(judged("", "behind t-0:1,2"), [Anomaly::NotInSync]);
    }

    #[test]
    fn a_producer_that_gives_up_is_told_of() {
        assert_eq!(
            judged("failed 1 0 a.0 OUT_OF_ORDER_SEQUENCE_NUMBER", LOG),
            [Anomaly::Refused]
        );
        assert_eq!(judged("error 1 FENCED_INSTANCE_ID", LOG), [Anomaly::Error]);
    }

    /// What was told and what is held: two producers write, a group reads and commits, and its members take turns.
    fn clean_history(random: &mut Random) -> (Vec<String>, Vec<String>) {
        let (mut lines, mut held) = (vec!["assigned 0 m0 0".to_owned()], Vec::new());
        let (mut member, records) = (0, 10 + random.below(30));
        for offset in 0..records {
            let value = format!("{}.{offset}", random.of(&["a", "b"]));
            held.push(format!("record 0 {offset} {value}"));
            lines.push(format!("acked 1 0 {offset} {value}"));
            lines.push(format!("polled 1 m{member} 0 {offset} {value}"));
            if random.below(4) == 0 {
                member += 1;
                lines.push(format!("committed 1 0 {}", offset + 1));
                lines.push(format!("assigned 1 m{member} 0"));
            }
        }
        lines.push(format!("committed 1 0 {records}"));
        held.push(format!("committed 0 {records}"));
        (lines, held)
    }

    /// Puts an anomaly into a clean history, at a record that is neither the first nor the last where it needs one.
    fn plant(anomaly: Anomaly, lines: &mut Vec<String>, held: &mut Vec<String>, random: &mut Random) {
        let end = held.len() - 1;
        let at = 1 + random.below(end - 2);
        let value = held[at].rsplit(' ').next().unwrap().to_owned();
        let polled = |line: &String| line.starts_with("polled") && line.ends_with(&format!(" {value}"));
        let poll = lines.iter().position(polled).unwrap();
        match anomaly {
            Anomaly::LostWrite => held[at] = format!("record 0 {at} c.0"),
            Anomaly::Duplicate => held.push(format!("record 0 {end} {value}")),
            Anomaly::Order => held.push(format!("record 0 {end} {}.0", &value[..1])),
            Anomaly::Gap => drop(held.remove(at)),
            Anomaly::PhantomRead => lines[poll] = lines[poll].replace(&value, "c.0"),
            Anomaly::PollOrder => lines.insert(poll, lines[poll].clone()),
            Anomaly::PollSkip => lines.insert(poll, format!("polled 1 late 0 {} c.0", at + 1)),
            Anomaly::CommitBack if at.is_multiple_of(2) => held[end] = format!("committed 0 {at}"),
            Anomaly::CommitBack => lines.push(format!("polled 1 late 0 {at} {value}")),
            Anomaly::Unseen => held.push(format!("record 0 {end} c.0")),
            Anomaly::Refused => lines.insert(poll, "failed 1 0 c.0 INVALID_RECORD".to_owned()),
            Anomaly::Error => lines.insert(poll, "error 1 FENCED_INSTANCE_ID".to_owned()),
            Anomaly::NotInSync => held.push("behind t-0:1,2".to_owned()),
            other => panic!("{other:?} is found by the campaign, not in a history"),
        }
    }

    #[test]
    fn each_anomaly_that_is_put_into_a_clean_history_is_reported() {
        use Anomaly::*;
        let all = |lines: &[String], held: &[String]| {
            let (told, held) = (told(&lines.join("\n")), Held::parse(&held.join("\n")).unwrap());
            kinds(&[told.judge(&held), told.judge_rest(&held)].concat())
        };
        for seed in 0..200 {
            let mut random = Random(seed);
            let (lines, held) = clean_history(&mut random);
            assert_eq!(all(&lines, &held), [], "seed {seed}");
            for anomaly in [
                LostWrite,
                Duplicate,
                Order,
                Gap,
                PhantomRead,
                PollOrder,
                PollSkip,
                CommitBack,
                Unseen,
                Refused,
                Error,
                NotInSync,
            ] {
                let (mut lines, mut held) = (lines.clone(), held.clone());
                plant(anomaly, &mut lines, &mut held, &mut random);
                assert!(all(&lines, &held).contains(&anomaly), "seed {seed}: {anomaly:?}");
            }
        }
    }

    #[test]
    fn an_acknowledgement_may_say_how_long_it_took() {
        let told = told("acked 10 0 0 a.0 700\n acked 20 0 1 b.0 900\n acked 30 0 2 a.6");
        assert_eq!(told.acknowledged(), 3);
        assert_eq!(told.took_us_since(20), [900]);
    }

    #[test]
    fn times_without_a_write_are_those_that_ended_since() {
        let told = told("acked 10 0 0 a.0\n acked 500 0 1 b.0\n acked 520 0 2 a.6");
        assert_eq!(told.pauses_since(0), [(10, 500)]);
        assert_eq!(told.pauses_since(501), [(500, 520)]);
        assert_eq!(told.pauses_between(0, 11), [(10, 500)]);
        assert_eq!(told.pauses_between(501, 500), []);
        assert_eq!(told.read_pauses_since(0), []);
        assert_eq!(told.silent_since(520), [0; 0]);
        assert_eq!(told.silent_since(521), [0]);
    }
}
