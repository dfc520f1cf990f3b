//! The copy of one partition: what to ask next, and what follows from each answer. It sends nothing itself.
//!
//! The target's log is the only state that counts. Whatever goes wrong there, the copy begins anew from where that ends.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::BrokerError;
use model::ErrorCode;
use tokio::time::Instant;
use wire::messages::fetch::PartitionData;
use wire::records::{Batch, BatchError, BatchHeader, Entry};

use crate::batches::{Seam, bytes_of, filler, records_in, stable_end, take};
use crate::progress::{Ends, NoticeKind};
use crate::requests::{Answer, Job};
use crate::topics::Pair;

/// A partition is not fetched while so much of it waits for the target.
const WAITING_MAX: usize = 4 << 20;
/// The pause after a failure.
pub(crate) const PAUSE: Duration = Duration::from_millis(100);
/// A refusal is believed after so long: a leader may not know of a new setting or rule yet.
const REFUSED_MAX: Duration = Duration::from_secs(10);
/// A failure is told after so long.
const TOLD_AFTER: Duration = Duration::from_secs(10);
/// So many fetches have to bring nothing before offsets count as removed by compaction.
const EMPTY_FETCHES: u8 = 30;
/// The offsets of one append lie no further apart: a segment has to hold them.
const SPAN_MAX: i64 = i32::MAX as i64;

const REPLACED: &str = "the source was truncated or its topic was recreated; promote the mirror topic as it is \
     (--source-lost), or delete it to mirror from the start";

#[derive(Clone, Debug, PartialEq, Eq)]
enum Stage {
    /// Where the target's log ends is not known; perhaps here.
    Probe(i64),
    /// Its last batch is not known.
    Seam,
    /// Where the source's log begins is not known; with the offset that it has refused to serve.
    Bounds(Option<i64>),
    Copy,
    /// The logs have parted.
    Stopped(String),
    /// By something that somebody may mend: a right, a damaged replica.
    Barred(String),
}

/// Whether the source is known to go on from the last batch that was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Joint {
    Holds,
    /// The next fetch begins one offset early.
    Doubted,
    /// The source has not committed as much as was read: it has a new leader, or has lost records. A fetch at the
    /// position tells which.
    Short,
}

/// A leader, and its epoch.
pub(crate) type Leader = Option<(i32, i32)>;

/// The copy of one partition.
#[derive(Debug)]
pub(crate) struct PartitionCopy {
    pub(crate) pair: Arc<Pair>,
    pub(crate) source_leader: Leader,
    pub(crate) target_leader: Leader,
    /// The numbers of the requests under way; answers to others are out of date.
    pub(crate) reading: Option<u64>,
    pub(crate) writing: Option<u64>,
    /// The last requests that served it: those that have waited longest come first.
    pub(crate) read_turn: u64,
    pub(crate) write_turn: u64,
    pub(crate) not_before: Instant,
    pub(crate) ends: Ends,
    pub(crate) source_start: i64,
    /// Up to where the target's records were deleted.
    pub(crate) target_start: i64,
    pub(crate) copied_records: u64,
    pub(crate) copied_bytes: u64,
    /// The size of a batch that the target has refused for it.
    pub(crate) too_large: Option<usize>,
    stage: Stage,
    /// Where the next fetch begins; the last batch that waits ends there.
    position: i64,
    seam: Option<Seam>,
    joint: Joint,
    waiting: VecDeque<Batch>,
    waiting_bytes: usize,
    /// How many of those are in the request under way.
    sent: usize,
    /// Where the source ended when it was first asked.
    goal: Option<i64>,
    /// How often a fetch has brought nothing, and where the source ended at the first.
    empty: Option<(u8, i64)>,
    /// The last offsets that were passed over so.
    passed_over: Option<(i64, i64)>,
    /// Offsets below this were gone before the first was copied, or are counted as missed.
    accounted: i64,
    /// The first offset that was missed, and how many were.
    missed: Option<(i64, i64)>,
    /// What fails, and since when: at the source, and at the target.
    troubles: [Option<(String, Instant)>; 2],
    /// What is refused, and since when.
    refusal: Option<(Option<Job>, Instant)>,
}

impl Job {
    pub(crate) fn is_at_target(self) -> bool {
        matches!(self, Job::Append | Job::Seam)
    }

    pub(crate) fn side(self) -> &'static str {
        if self.is_at_target() { "target" } else { "source" }
    }
}

impl PartitionCopy {
    pub(crate) fn new(pair: Arc<Pair>, now: Instant) -> PartitionCopy {
        PartitionCopy {
            pair,
            source_leader: None,
            target_leader: None,
            reading: None,
            writing: None,
            read_turn: 0,
            write_turn: 0,
            not_before: now,
            ends: Ends::default(),
            source_start: 0,
            target_start: 0,
            copied_records: 0,
            copied_bytes: 0,
            too_large: None,
            stage: Stage::Probe(0),
            position: 0,
            seam: None,
            joint: Joint::Holds,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            sent: 0,
            goal: None,
            empty: None,
            passed_over: None,
            accounted: 0,
            missed: None,
            troubles: [None, None],
            refusal: None,
        }
    }

    pub(crate) fn waiting_bytes(&self) -> usize {
        self.waiting_bytes
    }

    pub(crate) fn is_stopped(&self) -> bool {
        matches!(self.stage, Stage::Stopped(_) | Stage::Barred(_))
    }

    /// Looks whether what has barred it is still there.
    pub(crate) fn try_again(&mut self) {
        if let Stage::Barred(_) = self.stage {
            self.stage = Stage::Probe(self.ends.target.unwrap_or(0));
        }
    }

    /// Whether it has what the source had at the start, or will never have.
    pub(crate) fn is_done(&self) -> bool {
        let has_all = self.goal.is_some() && self.ends.target >= self.goal;
        self.is_stopped() || (self.stage == Stage::Copy && self.joint == Joint::Holds && has_all)
    }

    /// Where the copy ends, once it is known to be one of the source's log.
    pub(crate) fn copied_end(&self) -> Option<i64> {
        let is_sound = self.stage == Stage::Copy && self.joint == Joint::Holds;
        self.ends.target.filter(|_| is_sound)
    }

    pub(crate) fn follow(&mut self, source: Leader, target: Leader) {
        if source != self.source_leader {
            self.reading = None;
            self.doubt();
        }
        // Batches go only to a leader that has answered a probe: one of Apache Kafka would give them other offsets.
        if target != self.target_leader {
            self.begin_anew(None);
        }
        (self.source_leader, self.target_leader) = (source, target);
    }

    /// What is to be read next, and from where.
    pub(crate) fn next_read(&self) -> Option<(Job, i64)> {
        match self.stage {
            _ if self.reading.is_some() => None,
            Stage::Seam => Some((Job::Seam, self.position - 1)),
            Stage::Bounds(_) => Some((Job::Bounds, 0)),
            Stage::Copy if self.waiting_bytes < WAITING_MAX => {
                let is_behind = self.ends.source > Some(self.position);
                let job = if is_behind { Job::CatchUp } else { Job::Follow };
                Some((job, self.position - i64::from(self.joint == Joint::Doubted)))
            }
            _ => None,
        }
    }

    pub(crate) fn has_to_write(&self) -> bool {
        self.writing.is_none() && (matches!(self.stage, Stage::Probe(_)) || !self.waiting.is_empty())
    }

    /// Where the target's log has to end, and what is appended there.
    pub(crate) fn next_write(&mut self) -> (i64, Bytes) {
        let (room, mut size) = (self.pair.segment_bytes.min(WAITING_MAX), 0);
        let first = self
            .waiting
            .front()
            .map_or(0, |batch| batch.header().base_offset.0);
        let fitting = self.waiting.iter().take_while(|batch| {
            let is_first = size == 0;
            size += batch.bytes().len();
            is_first || (size <= room && batch.header().last_offset().0 - first < SPAN_MAX)
        });
        let batches: Vec<&[u8]> = fitting.map(|batch| &batch.bytes()[..]).collect();
        self.sent = batches.len();
        match self.stage {
            Stage::Probe(guess) => (guess, Bytes::new()),
            _ => (self.ends.target.unwrap_or(0), batches.concat().into()),
        }
    }

    /// Takes the answer to what was asked at an offset; whether it has brought the copy any further.
    pub(crate) fn answered(&mut self, job: Job, offset: i64, answer: Answer, now: Instant) -> bool {
        let before = (self.stage.clone(), self.position, self.joint, self.ends.target);
        self.troubles[usize::from(job.is_at_target())] = None;
        // The probes between two tries of a batch succeed: they end only the refusal of a probe.
        let asked = self.question(job);
        self.refusal.take_if(|(refused, _)| *refused == asked);
        match answer {
            Answer::Appended => self.appended(offset),
            Answer::EndsAt(end) => {
                // Another mirror is at work: it is left to it.
                if self.stage != Stage::Probe(0) {
                    self.not_before = now + PAUSE;
                }
                self.refusal = None;
                self.begin_anew(Some(end));
            }
            Answer::Fetched { data, had_room } if job == Job::Seam => {
                let header = BatchHeader::parse(&bytes_of(&data)).ok();
                if header.is_some() || had_room {
                    let last = header.filter(|header| header.last_offset().0 == offset);
                    self.go_on_from(last.as_ref().and_then(Seam::of));
                }
            }
            Answer::Fetched { data, had_room } => {
                self.ends.source = Some(stable_end(&data));
                self.source_start = self.source_start.max(data.log_start_offset);
                if !bytes_of(&data).is_empty() {
                    self.empty = None;
                } else if had_room && self.pair.is_compacted && offset < stable_end(&data) {
                    self.found_nothing(stable_end(&data));
                }
                self.fetched(&data);
            }
            Answer::Bounds { start, stable_end } => self.bounded(start, stable_end),
        }
        before != (self.stage.clone(), self.position, self.joint, self.ends.target)
    }

    /// Takes a leader's refusal of what was asked at an offset.
    pub(crate) fn refused(&mut self, job: Job, offset: i64, error: &BrokerError, now: Instant) {
        match (job, error.code) {
            (Job::Seam, ErrorCode::OffsetOutOfRange) => return self.go_on_from(None),
            (Job::CatchUp | Job::Follow, ErrorCode::OffsetOutOfRange) => {
                self.stage = Stage::Bounds(Some(offset));
                self.not_before = now + PAUSE;
                return self.doubt();
            }
            (Job::Append, ErrorCode::MessageTooLarge) => {
                self.too_large = self.waiting.iter().map(|batch| batch.bytes().len()).max();
            }
            _ => {}
        }
        let asked = self.question(job);
        self.failed(job, &error.to_string(), now);
        let may_pass = error.code.is_retriable() || error.code == ErrorCode::UnknownServerError;
        if !may_pass || error.code == ErrorCode::CorruptMessage {
            let since = self.refusal.get_or_insert((asked, now)).1;
            self.refusal = Some((asked, since));
            if now - since >= REFUSED_MAX {
                self.bar(format!("the {} rejected offset {offset}: {error}", job.side()));
            }
        }
    }

    /// Takes a failure that may pass.
    pub(crate) fn failed(&mut self, job: Job, why: &str, now: Instant) {
        let trouble = &mut self.troubles[usize::from(job.is_at_target())];
        let since = trouble.take().map_or(now, |(_, since)| since);
        *trouble = Some((format!("waiting for the {}: {why}", job.side()), since));
        self.not_before = now + ((now - since) / 4).clamp(PAUSE, 10 * PAUSE);
        match job.is_at_target() {
            // What waits is let go: else a dead broker would take the room of all others.
            true => self.begin_anew(None),
            false => self.doubt(),
        }
    }

    pub(crate) fn notices(&self, now: Instant) -> Vec<(NoticeKind, String)> {
        let mut notices = Vec::new();
        if let Some((first, count)) = self.missed {
            let last = self.accounted - 1;
            let text = format!(
                "the source deleted {count} offsets between {first} and {last} before they were mirrored; \
                 increase its retention"
            );
            notices.push((NoticeKind::Missed, text));
        }
        if let Some((first, last)) = self.passed_over {
            let text = format!(
                "the source returned no records for offsets {first} to {last}, possibly due to \
                     compaction"
            );
            notices.push((NoticeKind::Missed, text));
        }
        if let Stage::Stopped(why) | Stage::Barred(why) = &self.stage {
            notices.push((NoticeKind::Stopped, why.clone()));
            return notices;
        }
        let lasting = self
            .troubles
            .iter()
            .flatten()
            .filter(|(_, since)| now - *since >= TOLD_AFTER);
        notices.extend(lasting.map(|(text, _)| (NoticeKind::Remark, text.clone())));
        notices
    }

    /// What a job asks, as far as refusals go: all fetches are alike, and a probe is `None`.
    fn question(&self, job: Job) -> Option<Job> {
        match (job, &self.stage) {
            (Job::Append, Stage::Probe(_)) => None,
            (Job::Follow, _) => Some(Job::CatchUp),
            _ => Some(job),
        }
    }

    fn appended(&mut self, after: i64) {
        if let Stage::Probe(_) = self.stage {
            (self.ends.target, self.position) = (Some(after), after);
            match after {
                0 => self.go_on_from(None),
                _ => self.stage = Stage::Seam,
            }
            return;
        }
        for batch in self.waiting.drain(..self.sent.min(self.waiting.len())) {
            self.waiting_bytes -= batch.bytes().len();
            self.ends.target = Some(batch.header().next_offset().0);
            self.copied_records += records_in(batch.header());
            self.copied_bytes += batch.bytes().len() as u64;
        }
    }

    fn go_on_from(&mut self, seam: Option<Seam>) {
        (self.seam, self.stage) = (seam, Stage::Bounds(None));
        self.joint = if seam.is_some() {
            Joint::Doubted
        } else {
            Joint::Holds
        };
    }

    fn bounded(&mut self, start: i64, stable_end: i64) {
        let was_beyond = matches!(self.stage, Stage::Bounds(Some(refused)) if refused >= start);
        if was_beyond && stable_end < self.position {
            let position = self.position;
            return self.stop(format!(
                "the target is ahead of the source (offset {position} > {stable_end}): {REPLACED}"
            ));
        }
        if self.goal.is_none() && self.position == 0 {
            self.accounted = start;
        }
        self.goal.get_or_insert(stable_end);
        (self.ends.source, self.source_start, self.stage) = (Some(stable_end), start, Stage::Copy);
        let first_missed = self.position.max(self.accounted);
        if start > first_missed {
            self.missed.get_or_insert((first_missed, 0)).1 += start - first_missed;
            self.accounted = start;
        }
        if start >= self.position {
            self.pass_over(start);
        } else if stable_end < self.position && self.joint == Joint::Holds {
            self.joint = Joint::Short;
        }
    }

    fn fetched(&mut self, data: &PartitionData) {
        let is_short = data.high_watermark < self.position;
        match (self.joint, self.seam) {
            (Joint::Holds, _) => {}
            _ if is_short => return self.joint = Joint::Short,
            (_, None) => self.joint = Joint::Holds,
            (Joint::Short, _) => return self.joint = Joint::Doubted,
            (Joint::Doubted, Some(seam)) => match Entry::parse(&bytes_of(data)) {
                Ok(Entry::Batch(batch))
                    if seam.is_contradicted_by(batch.header(), self.source_start, &self.pair) =>
                {
                    let last = self.position - 1;
                    return self.stop(format!(
                        "source and target have different records at offset {last}: {REPLACED}"
                    ));
                }
                Err(BatchError::Truncated { .. }) => return,
                _ => self.joint = Joint::Holds,
            },
        }
        match take(data, self.position) {
            Ok(taken) if taken.next > self.position => {
                taken.batches.into_iter().for_each(|batch| self.push(batch));
                if taken.next > self.position {
                    self.push(filler(
                        taken.next,
                        taken.seam.map_or(-1, |seam| seam.max_timestamp),
                    ));
                }
                self.seam = taken.seam;
            }
            Ok(_) => {}
            Err(why) => self.bar(format!("source cluster: {why}; elect another replica as leader")),
        }
    }

    /// Old cleaners can remove all that a log has behind an offset. Nothing says so but fetches that stay empty.
    fn found_nothing(&mut self, stable_end: i64) {
        let (count, end) = self.empty.get_or_insert((0, stable_end));
        *count += 1;
        if *count >= EMPTY_FETCHES {
            let end = *end;
            if end > self.position {
                self.passed_over = Some((self.position, end - 1));
            }
            self.pass_over(end);
        }
    }

    /// Goes on at an offset before which the source has nothing to copy, or to compare.
    fn pass_over(&mut self, offset: i64) {
        (self.seam, self.joint, self.empty) = (None, Joint::Holds, None);
        if offset > self.position {
            self.push(filler(offset, -1));
        }
    }

    fn push(&mut self, batch: Batch) {
        self.position = batch.header().next_offset().0;
        self.waiting_bytes += batch.bytes().len();
        self.waiting.push_back(batch);
    }

    fn doubt(&mut self) {
        self.empty = None;
        if self.seam.is_some() && self.joint == Joint::Holds {
            self.joint = Joint::Doubted;
        }
    }

    fn begin_anew(&mut self, guess: Option<i64>) {
        if !self.is_stopped() {
            self.stage = Stage::Probe(guess.or(self.ends.target).unwrap_or(0));
        }
        (self.waiting, self.waiting_bytes) = (VecDeque::new(), 0);
        (self.reading, self.writing, self.empty) = (None, None, None);
    }

    fn bar(&mut self, why: String) {
        self.stage = Stage::Barred(why);
        self.begin_anew(None);
    }

    fn stop(&mut self, why: String) {
        self.stage = Stage::Stopped(why);
        self.begin_anew(None);
    }
}

#[cfg(test)]
mod tests;
