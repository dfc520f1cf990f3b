//! Holds what the clients of [`super::load`] were told against what the cluster has.
//!
//! Unlike that of `chaos`, this judge knows transactions, and that a plain producer may write a record twice.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use anyhow::{Context as _, Result, bail};

use super::load::LIBRARIES;

/// Those of each library.
pub(super) const READERS: [&str; 4] = ["assigned", "classic", "consumer", "share"];

/// What kind of promise was broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// An acknowledged record is not at its offset.
    Lost,
    /// A value of an idempotent producer stands twice, or behind a later one.
    Duplicate,
    /// A record of a transaction that was not committed can be read.
    Aborted,
    /// A reader was shown what is not there.
    Phantom,
    /// A reader was shown what its group had committed, or twice what it had accepted; without a group, what it had read.
    ReadAgain,
    /// An application was told of something that went wrong.
    Error,
}

/// A topic and one of its partitions.
type Place = (String, i32);

/// The value at each offset that can be read.
#[derive(Default)]
pub(crate) struct Held(BTreeMap<Place, BTreeMap<i64, u64>>);

/// What one reader was told of one partition.
#[derive(Default)]
struct Reading {
    shown: HashSet<(i64, u64)>,
    /// Nothing below it may be shown again.
    settled: i64,
    /// The offsets whose acknowledgement the broker confirmed to a share consumer.
    accepted: HashSet<i64>,
    /// Those of them that arrived once more, as they may in a deposed leader's delayed response. The consumer releases such a
    /// record, so it arrives yet again if the current leader lacks the acknowledgement.
    late: HashSet<i64>,
}

/// What the clients were told up to now.
#[derive(Default)]
pub(crate) struct Told {
    /// Offsets and values. librdkafka has no offset for a record that the broker knew already.
    acked: BTreeMap<Place, Vec<(Option<i64>, u64)>>,
    readings: BTreeMap<(Place, String), Reading>,
    done: BTreeSet<String>,
    /// How many records were in transactions that were aborted.
    pub(crate) aborted: usize,
    /// How many acknowledgements of a share consumer were confirmed.
    pub(crate) accepted: usize,
    /// How often librdkafka's copier needed a new producer.
    pub(crate) hung: usize,
    /// Who has been heard of since this was emptied, as `READER of TOPIC` or `producer of TOPIC`.
    pub(super) active: HashSet<String>,
    /// The broken promises that need no look at the cluster.
    pub(super) faults: Vec<(Fault, String)>,
}

fn place(topic: &str, partition: &str) -> Result<Place> {
    Ok((topic.to_owned(), partition.parse()?))
}

impl Held {
    /// Reads lines of topic, partition, offset and value.
    pub(super) fn parse(text: &str) -> Result<Held> {
        let mut held = Held::default();
        for line in text.lines() {
            let [topic, partition, offset, value] = line.split('\t').collect::<Vec<_>>()[..] else {
                bail!("no record: {line:?}");
            };
            held.0
                .entry(place(topic, partition)?)
                .or_default()
                .insert(offset.parse()?, value.parse()?);
        }
        Ok(held)
    }

    fn at(&self, place: &Place, offset: i64) -> Option<u64> {
        self.0.get(place)?.get(&offset).copied()
    }

    fn has(&self, place: &Place, value: u64) -> bool {
        self.0
            .get(place)
            .is_some_and(|log| log.values().any(|it| *it == value))
    }
}

impl Told {
    /// Takes one line of the notes.
    pub(super) fn hear(&mut self, line: &str) -> Result<()> {
        self.hear_fields(&line.split('\t').collect::<Vec<_>>())
            .with_context(|| format!("a client notes {line:?}"))
    }

    fn hear_fields(&mut self, fields: &[&str]) -> Result<()> {
        match *fields {
            ["acked", topic, partition, offset, value] => {
                let offset = offset.parse().ok().filter(|offset| *offset >= 0);
                self.acked
                    .entry(place(topic, partition)?)
                    .or_default()
                    .push((offset, value.parse()?));
                self.active.insert(format!("producer of {topic}"));
            }
            ["aborted", _, _, _, _] => self.aborted += 1,
            ["read", reader, topic, partition, offset, value] => {
                let (reading, offset) = (self.reading(reader, topic, partition)?, offset.parse()?);
                reading.shown.insert((offset, value.parse()?));
                let settled = reading.settled;
                if reader == "assigned" {
                    reading.settled = offset + 1;
                }
                if reading.accepted.contains(&offset) && !reading.late.insert(offset) {
                    let what =
                        format!("{reader} received {topic}-{partition}:{offset} twice after accepting it");
                    self.faults.push((Fault::ReadAgain, what));
                }
                if offset < settled {
                    let what =
                        format!("{reader} was shown {topic}-{partition}:{offset}, and was at {settled}");
                    self.faults.push((Fault::ReadAgain, what));
                }
                self.active.insert(format!("{reader} of {topic}"));
            }
            ["committed", reader, topic, partition, offset] => {
                self.reading(reader, topic, partition)?.settled = offset.parse()?;
            }
            ["accepted", topic, partition, offset] => {
                self.reading("share", topic, partition)?
                    .accepted
                    .insert(offset.parse()?);
                self.accepted += 1;
            }
            ["hung"] => self.hung += 1,
            ["error", what] => self.faults.push((Fault::Error, what.to_owned())),
            ["done", topic] => drop(self.done.insert(topic.to_owned())),
            _ => bail!("unknown"),
        }
        Ok(())
    }

    fn reading(&mut self, reader: &str, topic: &str, partition: &str) -> Result<&mut Reading> {
        Ok(self
            .readings
            .entry((place(topic, partition)?, reader.to_owned()))
            .or_default())
    }

    /// How many records were acknowledged.
    pub(crate) fn acknowledged(&self) -> usize {
        self.acked.values().map(Vec::len).sum()
    }

    /// How many accepted records arrived once more.
    pub(crate) fn late(&self) -> usize {
        self.readings.values().map(|reading| reading.late.len()).sum()
    }

    fn values(&self, topic: &str) -> BTreeSet<u64> {
        let acked = self.acked.iter().filter(|(place, _)| place.0 == topic);
        acked
            .flat_map(|(_, records)| records.iter().map(|it| it.1))
            .collect()
    }

    /// What producers and copiers have still to do.
    pub(super) fn unfinished(&self) -> Option<String> {
        if self.done.len() < 3 * LIBRARIES.len() {
            return Some(format!("only the producers of {:?} have ended", self.done));
        }
        LIBRARIES.iter().find_map(|library| {
            let [from, to] = ["idempotent", "copied"].map(|it| self.values(&format!("{library}-{it}")));
            let odd = from.symmetric_difference(&to).next()?;
            Some(format!(
                "{odd} is in only one of {library}-idempotent and {library}-copied"
            ))
        })
    }

    /// A record that a reader has not been shown.
    pub(super) fn unread(&self, held: &Held) -> Option<String> {
        let mut all = held.0.iter().flat_map(|it| READERS.map(|reader| (it, reader)));
        all.find_map(|((place, log), reader)| {
            let reading = self.readings.get(&(place.clone(), reader.to_owned()));
            let is_shown = |record| reading.is_some_and(|it| it.shown.contains(&record));
            let (offset, _) = log
                .iter()
                .find(|(offset, value)| !is_shown((**offset, **value)))?;
            Some(format!("{reader} was never shown {place:?}:{offset}"))
        })
    }

    /// Every broken promise, once the producers have ended.
    pub(super) fn judge(&self, held: &Held) -> Vec<(Fault, String)> {
        let mut faults = self.faults.clone();
        for (place, acked) in &self.acked {
            for (offset, value) in acked {
                if !offset.map_or_else(
                    || held.has(place, *value),
                    |it| held.at(place, it) == Some(*value),
                ) {
                    faults.push((
                        Fault::Lost,
                        format!("{value} was acknowledged at {place:?}:{offset:?}"),
                    ));
                }
            }
        }
        for (place, log) in held.0.iter().filter(|(place, _)| !place.0.ends_with("-plain")) {
            let acked = self.acked.get(place).into_iter().flatten();
            let committed: HashMap<u64, Option<i64>> =
                acked.map(|(offset, value)| (*value, *offset)).collect();
            let mut before = None;
            for (offset, value) in log {
                let what = || format!("{value} stands at {place:?}:{offset}");
                if before.replace(value).is_some_and(|before| before >= value) {
                    faults.push((Fault::Duplicate, what()));
                }
                let is_committed = committed
                    .get(value)
                    .is_some_and(|at| at.is_none_or(|at| at == *offset));
                if !is_committed && !place.0.ends_with("-idempotent") {
                    faults.push((Fault::Aborted, what()));
                }
            }
        }
        for ((place, reader), reading) in &self.readings {
            for (offset, value) in reading
                .shown
                .iter()
                .filter(|it| held.at(place, it.0) != Some(it.1))
            {
                faults.push((
                    Fault::Phantom,
                    format!("{reader} was shown {value} at {place:?}:{offset}"),
                ));
            }
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str) -> String {
        text.replace(", ", "\n").replace(' ', "\t")
    }

    fn told(notes: &str) -> Told {
        let mut told = Told::default();
        lines(notes).lines().for_each(|line| told.hear(line).unwrap());
        told
    }

    fn judged(notes: &str, held: &str) -> Vec<Fault> {
        let faults = told(notes).judge(&Held::parse(&lines(held)).unwrap());
        faults.into_iter().map(|it| it.0).collect()
    }

    #[test]
    fn what_is_acknowledged_stands_at_its_offset_and_only_a_plain_producer_repeats_itself() {
        assert_eq!(judged("acked a-plain 0 1 7", "a-plain 0 0 7, a-plain 0 1 7"), []);
        assert_eq!(judged("acked a-plain 0 1 7", "a-plain 0 0 7"), [Fault::Lost]);
        assert_eq!(judged("acked a-plain 0 None 7", "a-plain 0 0 7"), []);
        assert_eq!(judged("acked a-plain 0 None 7", "a-plain 0 0 8"), [Fault::Lost]);
        assert_eq!(
            judged("", "a-idempotent 0 0 7, a-idempotent 0 1 7"),
            [Fault::Duplicate]
        );
    }

    #[test]
    fn of_transactions_only_the_committed_are_there_and_shown() {
        let notes = "aborted a-copied 0 0 7, acked a-copied 0 2 7";
        assert_eq!(judged(notes, "a-copied 0 2 7"), []);
        assert_eq!(
            judged(notes, "a-copied 0 0 7, a-copied 0 2 7"),
            [Fault::Aborted, Fault::Duplicate]
        );
        assert_eq!(
            judged(&format!("{notes}, read share a-copied 0 0 7"), "a-copied 0 2 7"),
            [Fault::Phantom]
        );
    }

    #[test]
    fn a_reader_is_shown_everything_and_nothing_that_it_is_done_with() {
        let (held, read) = ("a-plain 0 0 7", |reader| format!("read {reader} a-plain 0 0 7"));
        assert_eq!(judged(&["classic", "classic"].map(read).join(", "), held), []);
        assert_eq!(
            judged(&["assigned", "assigned"].map(read).join(", "), held),
            [Fault::ReadAgain]
        );
        let notes = format!("committed classic a-plain 0 1, {}", read("classic"));
        assert_eq!(judged(&notes, held), [Fault::ReadAgain]);
        let held = Held::parse(&lines(held)).unwrap();
        assert!(told(&notes).unread(&held).is_some());
        assert!(told(&READERS.map(read).join(", ")).unread(&held).is_none());
    }

    #[test]
    fn an_accepted_record_may_arrive_late_but_is_not_redelivered_after_its_release() {
        let (held, read) = ("a-plain 0 0 7", "read share a-plain 0 0 7");
        let late = format!("{read}, accepted a-plain 0 0, {read}");
        assert_eq!(judged(&late, held), []);
        assert_eq!(judged(&format!("{late}, {read}"), held), [Fault::ReadAgain]);
    }
}
