//! What a share partition does, one rule at a time.

use std::ops::Range;

use super::RULES;
use crate::AcquireMode::{BatchOptimized, RecordLimit};
use crate::Verdict::{Accept, Gap, Reject, Release, Renew};
use crate::*;

/// Offsets from and below, and deliveries.
type Got = Vec<(i64, i64, i16)>;

struct Stage {
    partition: SharePartition,
    log: Vec<Outline>,
    rules: Rules,
    now_ms: i64,
}

impl Stage {
    /// A log of so many batches of ten records.
    fn new(batches: i64) -> Stage {
        let outline = |batch| Outline {
            offsets: batch * 10..batch * 10 + 10,
            content: Content::Records,
        };
        Stage {
            partition: SharePartition::load(0, &[], &RULES),
            log: (0..batches).map(outline).collect(),
            rules: RULES,
            now_ms: 0,
        }
    }

    fn fetch(&mut self, member: &str, max_records: i64, mode: AcquireMode) -> Got {
        let Some(wanted) = self.partition.wanted(max_records, &self.rules) else {
            return Vec::new();
        };
        let ask = Ask {
            member: member.into(),
            max_records,
            mode,
            batch_size: max_records,
        };
        let seen = (wanted.start, self.log.as_slice());
        let acquired = self.partition.acquire(self.now_ms, &ask, seen, &self.rules);
        let plain = |range: Acquired| (range.offsets.start, range.offsets.end, range.deliveries);
        acquired.into_iter().map(plain).collect()
    }

    fn say(
        &mut self,
        member: &str,
        said: &[(Range<i64>, Verdict)],
    ) -> Result<Option<WriteId>, AcknowledgeError> {
        let said = said.iter().cloned();
        let said: Vec<_> = said
            .map(|(offsets, verdict)| Acknowledgement { offsets, verdict })
            .collect();
        self.partition
            .acknowledge(self.now_ms, member, &said, &self.rules)
    }

    fn write(&mut self) -> Write {
        self.partition.catch_up(self.now_ms, &self.rules);
        let (_, write) = self.partition.begin_write().unwrap();
        self.partition.written();
        write
    }

    fn start(&self) -> i64 {
        self.partition.figures().start_offset
    }
}

fn batch(offsets: Range<i64>, state: StoredState, deliveries: i16) -> StateBatch {
    StateBatch {
        offsets,
        state,
        deliveries,
    }
}

#[test]
fn a_member_gets_whole_batches_or_exactly_as_many_records_as_it_asks_for() {
    let mut stage = Stage::new(5);
    assert_eq!(stage.fetch("a", 15, BatchOptimized), [(0, 20, 1)]);
    assert_eq!(stage.fetch("b", 15, RecordLimit), [(20, 35, 1)]);
    assert_eq!(stage.fetch("c", 1, BatchOptimized), [(35, 40, 1)]);
}

#[test]
fn nothing_new_is_delivered_beyond_the_limit_of_locks_until_the_start_moves() {
    let mut stage = Stage::new(30);
    stage.rules.max_locks = 95;
    assert_eq!(stage.fetch("a", 500, BatchOptimized), [(0, 100, 1)]);
    stage.say("a", &[(1..99, Accept), (99..100, Release)]).unwrap();
    stage.write();
    assert_eq!(stage.fetch("b", 500, BatchOptimized), [(99, 100, 2)]);
    assert_eq!(stage.fetch("b", 500, BatchOptimized), []);
    stage.say("a", &[(0..1, Accept)]).unwrap();
    stage.write();
    assert_eq!(stage.fetch("b", 500, RecordLimit), [(100, 194, 1)]);
}

#[test]
fn acknowledgements_count_once_they_are_durable_and_not_at_all_when_the_write_fails() {
    let mut stage = Stage::new(1);
    stage.fetch("a", 10, BatchOptimized);
    let said = [(0..4, Accept), (4..5, Gap), (5..6, Reject), (6..10, Release)];
    let awaited = stage.say("a", &said).unwrap();
    assert_eq!(stage.partition.begin_write().map(|(id, _)| id), awaited);
    assert_eq!((stage.start(), stage.fetch("b", 10, RecordLimit)), (0, vec![]));
    stage.partition.write_failed();
    assert_eq!(stage.partition.figures().acquired, 10);
    stage.say("a", &said).unwrap();
    let expected = Write {
        start_offset: 0,
        delivery_complete_count: 6,
        batches: vec![
            batch(0..4, StoredState::Acknowledged, 1),
            batch(4..6, StoredState::Archived, 1),
            batch(6..10, StoredState::Available, 1),
        ],
    };
    assert_eq!(stage.write(), expected);
    assert_eq!(
        (stage.start(), stage.fetch("b", 10, RecordLimit)),
        (6, vec![(6, 10, 2)])
    );
}

#[test]
fn one_wrong_acknowledgement_undoes_those_beside_it() {
    let mut stage = Stage::new(2);
    stage.fetch("a", 10, RecordLimit);
    stage.fetch("b", 10, RecordLimit);
    for (second, error) in [
        (5..12, AcknowledgeError::NotHeld(10)),
        (20..21, AcknowledgeError::NeverDelivered(20)),
        (4..6, AcknowledgeError::Disorder),
    ] {
        assert_eq!(stage.say("a", &[(0..5, Accept), (second, Accept)]), Err(error));
    }
    assert!(!stage.partition.has_unwritten());
}

#[test]
fn a_lock_runs_out_unless_it_is_renewed() {
    let mut stage = Stage::new(1);
    stage.fetch("a", 10, BatchOptimized);
    stage.now_ms = 900;
    assert_eq!(stage.say("a", &[(0..3, Renew)]), Ok(None));
    stage.now_ms = 1_000;
    stage.write();
    assert_eq!(stage.partition.next_expiry_ms(), Some(1_900));
    assert_eq!(
        stage.say("a", &[(3..4, Accept)]),
        Err(AcknowledgeError::NotHeld(3))
    );
    assert_eq!(stage.fetch("b", 10, BatchOptimized), [(3, 10, 2)]);
    stage.rules.renews = false;
    assert_eq!(
        stage.say("a", &[(0..3, Renew)]),
        Err(AcknowledgeError::NoRenewals)
    );
}

#[test]
fn what_a_member_that_is_gone_has_held_is_free_though_its_last_write_fails() {
    let mut stage = Stage::new(1);
    stage.fetch("a", 10, BatchOptimized);
    stage.say("a", &[(0..5, Accept)]).unwrap();
    stage.partition.begin_write().unwrap();
    assert!(stage.partition.release_all("a", &RULES).is_some());
    stage.partition.write_failed();
    stage.write();
    assert_eq!(stage.fetch("b", 10, BatchOptimized), [(0, 10, 2)]);
}

#[test]
fn records_that_keep_failing_come_in_ever_smaller_numbers_and_are_given_up_one_by_one() {
    let mut stage = Stage::new(1);
    let mut counts = Vec::new();
    while stage.start() == 0 {
        let (first, end, _) = stage.fetch("a", 10, BatchOptimized)[0];
        counts.push(end - first);
        stage.say("a", &[(first..end, Release)]).unwrap();
        stage.write();
    }
    assert_eq!((counts, stage.start()), (vec![10, 10, 10, 5, 1], 1));
}

/// Delivers two of three batches, then releases `failing` three times and accepts the other records.
fn after_three_failures(failing: fn(i64) -> bool) -> Stage {
    let mut stage = Stage::new(3);
    let undelivered = stage.log.pop();
    for _ in 0..3 {
        for (first, end, _) in stage.fetch("a", 100, RecordLimit) {
            for offset in first..end {
                let verdict = if failing(offset) { Release } else { Accept };
                stage.say("a", &[(offset..offset + 1, verdict)]).unwrap();
            }
        }
        stage.write();
    }
    stage.log.extend(undelivered);
    stage
}

#[test]
fn scattered_failing_records_are_redelivered_together_and_without_new_records() {
    for mode in [BatchOptimized, RecordLimit] {
        let mut stage = after_three_failures(|offset| offset % 7 == 0);
        assert_eq!(stage.fetch("a", 100, mode), [(0, 1, 4), (7, 8, 4), (14, 15, 4)]);
        stage.say("a", &[(0..1, Release), (7..8, Release)]).unwrap();
        stage.write();
        assert_eq!(stage.fetch("a", 100, mode), [(0, 1, 5)]);
    }
}

#[test]
fn a_throttled_redelivery_spans_batches_up_to_its_limit() {
    let mut stage = after_three_failures(|offset| offset >= 5);
    assert_eq!(stage.fetch("a", 2, RecordLimit), [(5, 7, 4)]);
    assert_eq!(stage.fetch("a", 100, RecordLimit), [(7, 17, 4)]);
}

#[test]
fn a_throttled_redelivery_takes_the_lowest_limit_of_its_records() {
    let mut stage = Stage::new(3);
    assert_eq!(stage.fetch("a", 24, RecordLimit), [(0, 24, 1)]);
    stage.say("a", &[(0..20, Accept)]).unwrap();
    for _ in 0..3 {
        stage.fetch("a", 100, RecordLimit);
        stage.say("a", &[(20..30, Release)]).unwrap();
        stage.write();
    }
    assert_eq!(stage.fetch("a", 100, RecordLimit), [(20, 24, 4)]);
    assert_eq!(stage.fetch("a", 100, RecordLimit), [(24, 27, 4)]);
}

#[test]
fn scattered_failing_records_are_redelivered_by_halves_after_a_reload() {
    let mut stage = Stage::new(1);
    let states = [StoredState::Available, StoredState::Acknowledged].repeat(4);
    let stored = Vec::from_iter((0..).zip(states).map(|(at, state)| batch(at..at + 1, state, 3)));
    stage.partition = SharePartition::load(0, &stored, &RULES);
    assert_eq!(stage.fetch("a", 100, BatchOptimized), [(0, 1, 4), (2, 3, 4)]);
}

#[test]
fn a_last_delivery_does_not_join_a_throttled_redelivery() {
    let mut stage = Stage::new(1);
    let stored = [
        batch(0..6, StoredState::Available, 3),
        batch(6..10, StoredState::Available, 4),
    ];
    stage.partition = SharePartition::load(0, &stored, &RULES);
    let fetched = [2, 100, 100, 100].map(|max| stage.fetch("a", max, RecordLimit));
    assert_eq!(fetched, [[(0, 2, 4)], [(2, 5, 4)], [(5, 6, 4)], [(6, 7, 5)]]);
}

#[test]
fn markers_aborted_records_and_what_the_log_has_lost_are_archived_without_a_delivery() {
    let mut stage = Stage::new(6);
    stage.log[3].content = Content::Nothing;
    stage.log.drain(..2);
    stage.log.remove(2);
    assert_eq!(stage.fetch("a", 100, BatchOptimized), [(20, 30, 1), (50, 60, 1)]);
    assert_eq!(stage.write().delivery_complete_count, 40);
    assert_eq!(stage.start(), 20);
}

#[test]
fn a_new_leader_delivers_what_the_coordinator_says_nothing_of_and_counts_on() {
    let mut stage = Stage::new(3);
    let kept = [
        batch(0..7, StoredState::Acknowledged, 1),
        batch(10..12, StoredState::Available, 2),
        batch(12..25, StoredState::Archived, 1),
    ];
    stage.partition = SharePartition::load(5, &kept, &RULES);
    let got = stage.fetch("a", 100, BatchOptimized);
    assert_eq!(got, [(7, 10, 1), (10, 12, 3), (25, 30, 1)]);
}

#[test]
fn nothing_is_delivered_before_the_coordinator_knows_where_the_group_begins() {
    let mut stage = Stage::new(2);
    stage.partition = SharePartition::beginning_at(10);
    assert_eq!(stage.fetch("a", 100, BatchOptimized), []);
    assert_eq!(stage.write().start_offset, 10);
    assert_eq!(stage.fetch("a", 100, BatchOptimized), [(10, 20, 1)]);
}

#[test]
fn a_rejected_record_is_kept_until_the_dead_letter_topic_has_it_or_the_group_names_none() {
    let mut stage = Stage::new(1);
    stage.rules.has_dead_letters = true;
    stage.fetch("a", 10, BatchOptimized);
    stage.say("a", &[(0..3, Reject), (3..10, Accept)]).unwrap();
    assert_eq!(stage.partition.dead_letters(10), []);
    assert_eq!(stage.write().batches[0], batch(0..3, StoredState::Archiving, 1));
    let letter = DeadLetter {
        offsets: 0..2,
        deliveries: 1,
        cause: Cause::Rejected,
    };
    assert_eq!(
        (stage.partition.dead_letters(2), stage.start()),
        (vec![letter], 0)
    );
    stage.partition.lettered(0..2);
    stage.write();
    assert_eq!((stage.start(), stage.partition.figures().dead_letters), (2, 1));
    stage.rules.has_dead_letters = false;
    stage.write();
    assert_eq!(stage.start(), 10);
}

#[test]
fn the_state_of_a_later_group_that_begins_at_the_same_offset_is_not_taken_for_ones_own() {
    let accepted = [StateBatch {
        offsets: 1..151,
        state: StoredState::Acknowledged,
        deliveries: 1,
    }];
    let own = SharePartition::load(0, &accepted, &RULES);
    assert!(own.agrees_with(Some(&SharePartition::load(0, &accepted, &RULES))));
    assert!(!own.agrees_with(Some(&SharePartition::load(0, &[], &RULES))));
    assert!(!own.agrees_with(None));
}
