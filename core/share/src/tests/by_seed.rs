//! Members that fetch, acknowledge, dawdle and vanish; writes that fail, with or without having arrived; leaders that
//! change; a log that grows, is compacted and loses its beginning. What members are told is held against what they were
//! told before: the checks never look into the partition. `GROUP_SEEDS=100000` runs more than the gate does.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use storage::Random;

use super::RULES;
use crate::*;

const MEMBERS: [&str; 3] = ["a", "b", "c"];
const STEPS: usize = 400;

type Verdicts = Vec<(i64, Verdict)>;

/// The share coordinator: of two words on an offset the one with more deliveries holds, then the later state.
#[derive(Default)]
struct Coordinator {
    start_offset: Option<i64>,
    offsets: BTreeMap<i64, (i16, StoredState)>,
}

impl Coordinator {
    fn take(&mut self, write: &Write) {
        self.start_offset = Some(write.start_offset);
        for batch in &write.batches {
            for offset in batch.offsets.clone() {
                let said = (batch.deliveries, batch.state);
                let kept = self.offsets.entry(offset).or_insert(said);
                *kept = said.max(*kept);
            }
        }
        self.offsets.retain(|offset, _| *offset >= write.start_offset);
    }

    fn batches(&self) -> Vec<StateBatch> {
        let batch = |(&offset, &(deliveries, state)): (&i64, &(i16, StoredState))| StateBatch {
            offsets: offset..offset + 1,
            state,
            deliveries,
        };
        self.offsets.iter().map(batch).collect()
    }
}

struct World {
    random: Random,
    rules: Rules,
    now_ms: i64,
    log: Vec<Outline>,
    log_end: i64,
    coordinator: Coordinator,
    leader: SharePartition,
    under_way: Option<(WriteId, Write)>,
    unanswered: Vec<(WriteId, Verdicts)>,
    /// Who was given a record by this leader and has not let go of it, and until when.
    held: BTreeMap<i64, (&'static str, i64)>,
    /// What a member has accepted or rejected, whatever the answer.
    judged: BTreeSet<i64>,
    /// The same where the answer was yes.
    confirmed: BTreeMap<i64, Verdict>,
    /// The most deliveries that a record came with.
    deliveries: BTreeMap<i64, i16>,
    letters: BTreeSet<i64>,
    is_planted: bool,
}

impl World {
    fn new(seed: u64, is_planted: bool) -> World {
        let mut random = Random::new(seed);
        let rules = Rules {
            delivery_limit: random.between(2, 6) as i16,
            max_locks: random.between(5, 60) as i64,
            has_dead_letters: random.one_in(2),
            ..RULES
        };
        let mut leader = SharePartition::beginning_at(0);
        leader.answers_before_durable = is_planted;
        World {
            random,
            rules,
            now_ms: 0,
            log: Vec::new(),
            log_end: 0,
            coordinator: Coordinator::default(),
            leader,
            under_way: None,
            unanswered: Vec::new(),
            held: BTreeMap::new(),
            judged: BTreeSet::new(),
            confirmed: BTreeMap::new(),
            deliveries: BTreeMap::new(),
            letters: BTreeSet::new(),
            is_planted,
        }
    }

    fn step(&mut self) -> Result<(), String> {
        let member = MEMBERS[self.random.below(3) as usize];
        match self.random.below(100) {
            0..12 => self.append(),
            12..35 => self.fetch(member)?,
            35..57 => {
                let verdicts = self.verdicts(member);
                self.acknowledge(member, verdicts)?;
            }
            57..80 => self.write(),
            80..85 => self.fail_write(),
            85..91 => self.now_ms += self.random.below(700) as i64,
            91..94 => self.write_letters(),
            94..96 => {
                self.leader.release_all(member, &self.rules);
                self.held.retain(|_, (holder, _)| *holder != member);
            }
            96..98 => self.thin_log(),
            _ => self.change_leader(),
        }
        Ok(())
    }

    fn append(&mut self) {
        let offsets = self.log_end..self.log_end + self.random.between(1, 8) as i64;
        self.log_end = offsets.end;
        let content = match self.random.one_in(6) {
            true => Content::Nothing,
            false => Content::Records,
        };
        self.log.push(Outline { offsets, content });
    }

    /// Compaction, or retention. Both leave the last batch.
    fn thin_log(&mut self) {
        if self.log.len() > 1 {
            let place = self.random.below(self.log.len() as u64 - 1) as usize;
            let first = if self.random.one_in(4) { 0 } else { place };
            self.log.drain(first..=place);
        }
    }

    fn records(&self) -> impl Iterator<Item = i64> {
        let batches = self.log.iter().filter(|batch| batch.content == Content::Records);
        batches.flat_map(|batch| batch.offsets.clone())
    }

    fn fetch(&mut self, member: &'static str) -> Result<(), String> {
        let ask = Ask {
            member: member.into(),
            max_records: self.random.between(1, 20) as i64,
            mode: [AcquireMode::BatchOptimized, AcquireMode::RecordLimit][self.random.below(2) as usize],
            batch_size: 5,
        };
        let Some(wanted) = self.leader.wanted(ask.max_records, &self.rules) else {
            return Ok(());
        };
        let first = self
            .log
            .partition_point(|batch| batch.offsets.end <= wanted.start);
        let end = self.log.partition_point(|batch| batch.offsets.start < wanted.end);
        let seen = &self.log[first..end.max(first + 1).min(self.log.len())];
        let acquired = self
            .leader
            .acquire(self.now_ms, &ask, (wanted.start, seen), &self.rules);
        let count: usize = acquired.iter().map(|range| range.offsets.clone().count()).sum();
        if ask.mode == AcquireMode::RecordLimit && count as i64 > ask.max_records {
            return Err(format!("{count} records came for {ask:?}"));
        }
        for range in acquired {
            for offset in range.offsets {
                self.delivered(member, offset, range.deliveries)?;
            }
        }
        Ok(())
    }

    fn delivered(&mut self, member: &'static str, offset: i64, deliveries: i16) -> Result<(), String> {
        if self.confirmed.contains_key(&offset) {
            return Err(format!("{offset} was acknowledged and delivered again"));
        }
        let before = self
            .held
            .insert(offset, (member, self.now_ms + self.rules.lock_ms));
        if let Some((other, _)) = before.filter(|(_, until_ms)| *until_ms > self.now_ms) {
            return Err(format!("{offset} is held by {other} and by {member}"));
        }
        let has_it = |batch: &Outline| batch.content == Content::Records && batch.offsets.contains(&offset);
        if deliveries > self.rules.delivery_limit || !self.log.iter().any(has_it) {
            return Err(format!("{offset} was not to be delivered, time {deliveries}"));
        }
        let most = self.deliveries.entry(offset).or_default();
        *most = deliveries.max(*most);
        Ok(())
    }

    fn held_by(&self, member: &str) -> Vec<i64> {
        let own = self.held.iter().filter(|(_, (holder, _))| *holder == member);
        own.map(|(offset, _)| *offset).collect()
    }

    fn verdicts(&mut self, member: &str) -> Verdicts {
        use Verdict::{Accept, Reject, Release, Renew};
        let mut verdicts = Vec::new();
        for offset in self.held_by(member) {
            let all = [Accept, Accept, Accept, Release, Release, Reject, Renew];
            verdicts.extend(
                all.get(self.random.below(8) as usize)
                    .map(|verdict| (offset, *verdict)),
            );
        }
        verdicts
    }

    fn acknowledge(&mut self, member: &'static str, verdicts: Verdicts) -> Result<(), String> {
        let one = |&(offset, verdict): &(i64, Verdict)| Acknowledgement {
            offsets: offset..offset + 1,
            verdict,
        };
        let said: Vec<_> = verdicts.iter().map(one).collect();
        let is_in_time = verdicts
            .iter()
            .all(|(offset, _)| self.held[offset].1 > self.now_ms);
        let noted = self.leader.acknowledge(self.now_ms, member, &said, &self.rules);
        let start_offset = self.leader.figures().start_offset;
        // Of what is done with, a member is told yes whatever it says.
        let verdicts: Verdicts = verdicts
            .into_iter()
            .filter(|(offset, _)| *offset >= start_offset)
            .collect();
        self.held.retain(|offset, _| *offset >= start_offset);
        let write = match noted {
            Ok(write) => write,
            Err(error) if is_in_time => return Err(format!("{member} was refused what it holds: {error}")),
            Err(_) => {
                let now_ms = self.now_ms;
                self.held
                    .retain(|_, (holder, until_ms)| *holder != member || *until_ms > now_ms);
                return Ok(());
            }
        };
        for (offset, verdict) in &verdicts {
            match verdict {
                Verdict::Renew => self
                    .held
                    .insert(*offset, (member, self.now_ms + self.rules.lock_ms)),
                _ => self.held.remove(offset),
            };
        }
        let is_final = |(_, verdict): &(i64, Verdict)| matches!(verdict, Verdict::Accept | Verdict::Reject);
        let finals: Verdicts = verdicts.into_iter().filter(is_final).collect();
        self.judged.extend(finals.iter().map(|(offset, _)| *offset));
        match write {
            Some(write) => self.unanswered.push((write, finals)),
            None => self.confirmed.extend(finals),
        }
        Ok(())
    }

    /// The write under way arrives and is answered; or the next one leaves.
    fn write(&mut self) {
        let Some((id, write)) = self.under_way.take() else {
            self.leader.catch_up(self.now_ms, &self.rules);
            self.under_way = self.leader.begin_write();
            return;
        };
        self.coordinator.take(&write);
        self.leader.written();
        for (_, verdicts) in self.unanswered.extract_if(.., |(awaited, _)| *awaited == id) {
            self.confirmed.extend(verdicts);
        }
    }

    fn fail_write(&mut self) {
        if let Some((id, write)) = self.under_way.take() {
            if self.random.one_in(2) {
                self.coordinator.take(&write);
            }
            self.leader.write_failed();
            self.unanswered.retain(|(awaited, _)| *awaited != id);
        }
    }

    fn write_letters(&mut self) {
        for letter in self.leader.dead_letters(7) {
            self.letters.extend::<Range<i64>>(letter.offsets.clone());
            self.leader.lettered(letter.offsets);
        }
    }

    /// What the old leader has sent arrives before the new one reads, or is fenced.
    fn change_leader(&mut self) {
        self.fail_write();
        self.unanswered.clear();
        self.held.clear();
        self.leader = match self.coordinator.start_offset {
            Some(start) => SharePartition::load(start, &self.coordinator.batches(), &self.rules),
            None => SharePartition::beginning_at(0),
        };
        self.leader.answers_before_durable = self.is_planted;
    }

    /// Nothing fails any more, and one member accepts all that is left.
    fn settle(&mut self) -> Result<(), String> {
        self.now_ms += self.rules.lock_ms;
        self.held.clear();
        for _ in 0..10 * STEPS {
            if self.leader.figures().start_offset == self.log_end {
                return self.check_end();
            }
            self.fetch("a")?;
            let all = self
                .held_by("a")
                .into_iter()
                .map(|offset| (offset, Verdict::Accept));
            self.acknowledge("a", all.collect())?;
            self.write_letters();
            self.write();
        }
        Err(format!("the group is stuck: {:?}", self.leader))
    }

    fn check_end(&self) -> Result<(), String> {
        let is_used_up = |offset: &i64| self.deliveries.get(offset) == Some(&self.rules.delivery_limit);
        let lacks_letter = |offset: &i64| self.rules.has_dead_letters && !self.letters.contains(offset);
        for offset in self.records().filter(|offset| !self.judged.contains(offset)) {
            if !is_used_up(&offset) || lacks_letter(&offset) {
                return Err(format!("{offset} is lost"));
            }
        }
        let mut rejected = self
            .confirmed
            .iter()
            .filter(|(_, verdict)| **verdict == Verdict::Reject);
        match rejected.find(|(offset, _)| lacks_letter(offset)) {
            Some((offset, _)) => Err(format!("{offset} was rejected and has no letter")),
            None => Ok(()),
        }
    }
}

fn run(seed: u64, is_planted: bool) -> Result<(), String> {
    let mut world = World::new(seed, is_planted);
    (0..STEPS).try_for_each(|_| world.step())?;
    world.settle()
}

#[test]
fn no_record_is_held_by_two_or_delivered_after_its_acknowledgement_or_lost() {
    let seeds = std::env::var_os("GROUP_SEEDS").map_or(500, |it| it.to_string_lossy().parse().unwrap());
    for seed in 0..seeds {
        assert_eq!(run(seed, false), Ok(()), "seed {seed}");
    }
}

#[test]
fn a_leader_that_answers_before_its_write_is_durable_is_found_out() {
    let is_found = |seed: &u64| run(*seed, true).is_err_and(|fault| fault.contains("delivered again"));
    let found = (0..50).filter(is_found).count();
    assert!(found >= 25, "found by {found} seeds of 50");
}
