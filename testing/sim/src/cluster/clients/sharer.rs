//! What a member of a share group does between its heartbeats: it takes records, and accepts, rejects or releases them, or
//! forgets that it has them.

use std::sync::Arc;

use model::Offset;
use share::{Acknowledgement, Verdict};
use storage::JournalKey;

use super::{Move, Scene};
use crate::cluster::messages::{Answer, Question};
use crate::violation::Violation;

/// See the module.
#[derive(Default)]
pub(super) struct Sharer {
    /// The partition that it has turned to, and when it asked there.
    asked: Option<(JournalKey, i64)>,
    /// What it has to say of the records that it holds.
    verdicts: Vec<Acknowledgement>,
}

impl Sharer {
    /// Whether it holds records.
    pub(super) fn is_busy(&self) -> bool {
        !self.verdicts.is_empty()
    }

    /// Says what it has to, or else asks for records of a partition.
    pub(super) fn act(&mut self, member: Arc<str>, partition: i32, scene: &mut Scene<'_>) -> Option<Move> {
        if let Some((key, _)) = self.asked.clone().filter(|_| self.is_busy()) {
            let tp = key.topic_partition.clone();
            for said in self.verdicts.iter().filter(|it| it.verdict != Verdict::Release) {
                scene.ledger.give_up(tp.partition, said.offsets.clone());
            }
            return Some(Move::Ask(
                tp,
                Question::Acknowledge(key, member, self.verdicts.clone()),
            ));
        }
        let key = scene.partitions.get(usize::try_from(partition).ok()?)?;
        self.asked = Some((key.clone(), scene.now_ms));
        Some(Move::Ask(
            key.topic_partition.clone(),
            Question::Acquire(key.clone(), member),
        ))
    }

    pub(super) fn hear(&mut self, answer: Option<Answer>, scene: &mut Scene<'_>) -> Result<(), Violation> {
        let verdicts = std::mem::take(&mut self.verdicts);
        let Some((key, asked_ms)) = &self.asked else {
            return Ok(());
        };
        let partition = key.topic_partition.partition;
        match answer {
            Some(Answer::Acknowledged(led_in)) => {
                for said in verdicts.into_iter().filter(|it| it.verdict != Verdict::Release) {
                    scene
                        .ledger
                        .acknowledged(partition, said.offsets, led_in, scene.now_ms);
                }
            }
            Some(Answer::Acquired(led_in, acquired)) => {
                for offsets in acquired.into_iter().map(|it| it.offsets) {
                    for offset in offsets.clone() {
                        let record = scene.witness.fate(key, Offset(offset));
                        let Some((number, Some(true) | None)) = record else {
                            let tp = &key.topic_partition;
                            return Err(Violation(format!(
                                "a share group is given {record:?}, at offset {offset} of {tp}"
                            )));
                        };
                        scene.ledger.read(number)?;
                        scene.ledger.delivered((partition, offset), led_in, *asked_ms)?;
                    }
                    let verdict = match scene.random.below(10) {
                        _ if scene.rests => Verdict::Accept,
                        0 => continue,
                        1 => Verdict::Reject,
                        2 | 3 => Verdict::Release,
                        _ => Verdict::Accept,
                    };
                    self.verdicts.push(Acknowledgement { offsets, verdict });
                }
            }
            _ => {}
        }
        Ok(())
    }
}
