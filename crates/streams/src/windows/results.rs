//! A task's part of a windowed table, and when its children hear of it: at once, at the next commit, or when a window closes.

use std::collections::HashMap;

use client::RecordHeaders;

use super::kinds::{Kind, Windowing};
use crate::dsl::Change;
use crate::error::Result;
use crate::processor::Context;
use crate::record::{Record, Stamped, Storable};
use crate::state::{Slot, Timed, Window, Windowed};

/// The context of a windowed aggregation.
pub(super) type Children<'a, K, W, A> = Context<'a, Windowed<K, W>, Change<A>>;

/// When results are forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Forward {
    Immediately,
    AtCommit,
    AtClose,
}

/// A window that changed since the last flush.
struct Held<K, A> {
    /// Counts the updates of all windows.
    turn: u64,
    key: K,
    slot: Slot,
    /// What the children know.
    old: Option<A>,
    timestamp: i64,
    headers: RecordHeaders,
}

pub(super) struct Results<K, A> {
    pub(super) timed: Timed,
    pub(super) windowing: Windowing,
    forward: Forward,
    /// The newest timestamp that has come here; `None` before the first record since the start.
    time: Option<i64>,
    /// The least time of a slot that is open.
    pub(super) open_from: i64,
    /// No slot before this waits to be forwarded when it closes.
    due: i64,
    /// By stored key.
    held: HashMap<Box<[u8]>, Held<K, A>>,
    turn: u64,
}

impl<K: Storable, A: Storable> Results<K, A> {
    pub(super) fn new(timed: Timed, windowing: Windowing, forward: Forward) -> Results<K, A> {
        Results {
            timed,
            windowing,
            forward,
            time: None,
            open_from: 0,
            due: 0,
            held: HashMap::new(),
            turn: 0,
        }
    }

    /// Moves the time on to a record's, and forwards what closes by that: before the record can make it expire.
    #[inline]
    pub(super) fn advance<W: Window>(
        &mut self,
        record: &Record<K, ()>,
        context: &mut Children<'_, K, W, A>,
    ) -> Result {
        let before = self.time.unwrap_or_else(|| {
            let resumed_at = context.environment.resumed_at;
            let time = self.timed.resume(resumed_at).newest.min(resumed_at);
            self.due = self.windowing.open_from(time);
            time
        });
        self.open_from = self
            .windowing
            .open_from(*self.time.insert(before.max(record.timestamp)));
        if self.forward == Forward::AtClose && self.due < self.open_from {
            self.forward_closed(&record.headers, context)?;
        }
        Ok(())
    }

    fn forward_closed<W: Window>(
        &mut self,
        headers: &RecordHeaders,
        context: &mut Children<'_, K, W, A>,
    ) -> Result {
        let mut closed = self.timed.walk_by_time(self.due..=self.open_from - 1);
        self.due = self.timed.first_time(self.open_from)?.unwrap_or(i64::MAX);
        while let Some((slot, found)) = closed.step()? {
            let outcome = closed
                .decoded(&found)
                .and_then(|(key, Stamped { value, timestamp })| {
                    let is_session = self.windowing.kind == Kind::Session;
                    context.forward(Record {
                        key: Windowed::new(key, self.windowing.window_of(slot)),
                        value: Change {
                            new: Some(value),
                            old: None,
                        },
                        timestamp: if is_session { slot.time } else { timestamp },
                        headers: headers.clone(),
                    })
                });
            context
                .environment
                .excuse(outcome, || closed.unsent(&found.value))?;
        }
        Ok(())
    }

    /// Gives the record's key, which is selected, what `make` makes of the value that a slot has; `None` deletes.
    #[inline]
    pub(super) fn update<W: Window>(
        &mut self,
        record: &Record<K, ()>,
        (slot, timestamp): (Slot, i64),
        before: Option<A>,
        make: impl FnOnce(Option<A>) -> Option<A>,
        context: &mut Children<'_, K, W, A>,
    ) -> Result {
        let mut old = None;
        match self.forward {
            Forward::Immediately => old.clone_from(&before),
            Forward::AtCommit => self.hold(record, slot, timestamp, &before),
            Forward::AtClose => self.due = self.due.min(slot.time),
        }
        let new = match make(before) {
            Some(new) if self.timed.select_value(&new)? => Some(new),
            _ => None,
        };
        match new {
            Some(_) => self.timed.put_selected(slot, timestamp)?,
            None => self.timed.put::<A>(slot, None, timestamp)?,
        };
        // A closed session that is still kept, and now merged, must not bring back those that closed after it.
        self.due = self.due.max(self.open_from);
        if self.forward != Forward::Immediately {
            return Ok(());
        }
        context.forward(Record {
            key: Windowed::new(record.key.clone(), self.windowing.window_of(slot)),
            value: Change { new, old },
            timestamp,
            headers: record.headers.clone(),
        })
    }

    fn hold(&mut self, record: &Record<K, ()>, slot: Slot, timestamp: i64, old: &Option<A>) {
        self.turn += 1;
        let (turn, headers, stored) = (self.turn, record.headers.clone(), self.timed.stored_key(slot));
        if let Some(held) = self.held.get_mut(stored) {
            (held.turn, held.timestamp, held.headers) = (turn, timestamp, headers);
            return;
        }
        let held = Held {
            turn,
            key: record.key.clone(),
            slot,
            old: old.clone(),
            timestamp,
            headers,
        };
        self.held.insert(stored.into(), held);
    }

    /// Forwards what is held, in the order of the last updates: a child that waits for windows to close must have a
    /// window's last value before a timestamp that closes it.
    pub(super) fn flush<W: Window>(&mut self, context: &mut Children<'_, K, W, A>) -> Result {
        let mut all: Vec<_> = std::mem::take(&mut self.held).into_iter().collect();
        all.sort_unstable_by_key(|(_, held)| held.turn);
        for (stored, held) in all {
            let outcome = self.timed.get_stored(&stored).and_then(|found| {
                let new = found.map(|stamped| stamped.value);
                // Nearly every record ends a session that the children have never heard of.
                if new.is_none() && held.old.is_none() {
                    return Ok(());
                }
                context.forward(Record {
                    key: Windowed::new(held.key, self.windowing.window_of(held.slot)),
                    value: Change { new, old: held.old },
                    timestamp: held.timestamp,
                    headers: held.headers,
                })
            });
            context
                .environment
                .excuse(outcome, || self.timed.unsent(&stored))?;
        }
        Ok(())
    }
}
