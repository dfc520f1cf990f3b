//! The processor of windowed aggregations: which windows a record goes into, and which it makes.

use std::marker::PhantomData;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::NULL_KEY;
use super::kinds::Kind;
use super::results::{Children, Results};
use crate::dsl::Change;
use crate::error::Result;
use crate::processor::Processor;
use crate::record::{Data, Record, Stamped, Storable};
use crate::state::{Order, SessionWindow, Slot, Window, Windowed};

const CLOSED: &str = "window closed";

/// Makes a window's next aggregate of a value and its last.
pub(super) type Fold<K, V, A> = Arc<dyn Fn(&K, V, Option<A>) -> A + Send + Sync>;
/// Adds a session's aggregate to that of the earlier ones with which it is merged.
pub(super) type Merge<K, A> = Arc<dyn Fn(&K, Option<A>, A) -> A + Send + Sync>;

pub(super) struct Aggregating<K, V, A, W> {
    pub(super) results: Results<K, A>,
    pub(super) fold: Fold<K, V, A>,
    pub(super) merge: Merge<K, A>,
    /// Room for the windows around a record.
    pub(super) found: Vec<(Slot, Stamped<A>)>,
    pub(super) window: PhantomData<W>,
}

impl<K: Storable, V: Data, A: Storable, W: Window> Processor<K, V> for Aggregating<K, V, A, W> {
    type Key = Windowed<K, W>;
    type Value = Change<A>;

    fn process(&mut self, record: Record<K, V>, context: &mut Children<'_, K, W, A>) -> Result {
        let (value, record) = record.take_value();
        if !self.results.timed.select(&record.key)? {
            context.drop_record(NULL_KEY);
            return Ok(());
        }
        self.results.advance(&record, context)?;
        match self.results.windowing.kind {
            Kind::Hopping { advance } => self.hop(&record, value, advance, context),
            Kind::Sliding => self.slide(&record, &value, context),
            Kind::Session => self.merge_sessions(&record, value, context),
        }
    }

    fn flush(&mut self, context: &mut Children<'_, K, W, A>) -> Result {
        self.results.flush(context)
    }
}

impl<K: Storable, V: Data, A: Storable, W: Window> Aggregating<K, V, A, W> {
    fn hop(
        &mut self,
        record: &Record<K, ()>,
        value: V,
        advance: i64,
        context: &mut Children<'_, K, W, A>,
    ) -> Result {
        let behind_the_last = (record.timestamp.saturating_sub(self.results.windowing.size) + advance).max(0);
        let (first, last) = (behind_the_last / advance, record.timestamp.div_euclid(advance));
        let count = usize::try_from(last - first + 1).unwrap_or(0);
        for (value, place) in std::iter::repeat_n(value, count).zip(first..=last) {
            let slot = Slot::at(place * advance);
            let before = match slot.time >= self.results.open_from {
                true => self.results.timed.get(slot)?,
                false => None,
            };
            self.add(record, value, slot, before, context)?;
        }
        Ok(())
    }

    /// Adds a value to a window; as in Java, a record is counted as left out once for each that is closed.
    #[inline]
    fn add(
        &mut self,
        record: &Record<K, ()>,
        value: V,
        slot: Slot,
        before: Option<Stamped<A>>,
        context: &mut Children<'_, K, W, A>,
    ) -> Result {
        if slot.time < self.results.open_from {
            context.drop_record(CLOSED);
            return Ok(());
        }
        let newest = before.as_ref().map_or(-1, |before| before.timestamp);
        let make = |before| Some((self.fold)(&record.key, value, before));
        let before = before.map(|before| before.value);
        self.results.update(
            record,
            (slot, newest.max(record.timestamp)),
            before,
            make,
            context,
        )
    }

    /// A new window has the records of one that there is, and perhaps this one. So no record is kept.
    fn slide(&mut self, record: &Record<K, ()>, value: &V, context: &mut Children<'_, K, W, A>) -> Result {
        let (time, size) = (record.timestamp, self.results.windowing.size);
        if time < self.results.open_from.max(0) {
            context.drop_record(CLOSED);
            return Ok(());
        }
        // The starts of the window that ends at the record, which is none before 1970, and of the one behind it.
        let (ending, behind) = ((time - size).max(0), time.saturating_add(1));
        let mut found = std::mem::take(&mut self.found);
        let starts = (ending - size..=behind, Order::Descending);
        self.results
            .timed
            .collect(starts, &mut found, |slot| match slot.time <= ending {
                true => ControlFlow::Break(true),
                false => ControlFlow::Continue(true),
            })?;
        let has = |start: i64| found.iter().any(|(slot, _)| slot.time == start);
        // The newest record before this one, where it may lack the window behind it.
        let earliest = found.last().filter(|(slot, _)| slot.time <= ending);
        let previous = earliest
            .map(|(_, it)| it.timestamp)
            .filter(|previous| *previous < time);
        let behind_previous = previous
            .map(|it| it + 1)
            .filter(|start| *start >= ending && !has(*start));
        // The last window that has this record's time has just the later records that the one behind it is to have.
        let latest = found
            .iter()
            .find(|(slot, _)| (ending..=time).contains(&slot.time));
        let later = latest
            .filter(|(_, it)| it.timestamp > time && !has(behind))
            .map(|(_, it)| it.clone());
        let lacks_ending = !has(ending) && behind_previous != Some(ending);
        let mut earlier = None;
        for (slot, window) in found.drain(..) {
            if slot.time < ending {
                earlier = (window.timestamp >= ending).then_some(window.value);
            } else if slot.time <= time {
                self.add(record, value.clone(), slot, Some(window), context)?;
            }
        }
        self.found = found;
        if let Some(start) = behind_previous {
            self.add(record, value.clone(), Slot::at(start), None, context)?;
        }
        if lacks_ending && ending < self.results.open_from {
            context.drop_record(CLOSED);
        } else if lacks_ending {
            let make = |_| Some((self.fold)(&record.key, value.clone(), earlier));
            self.results
                .update(record, (Slot::at(ending), time), None, make, context)?;
        }
        later.map_or(Ok(()), |Stamped { value, timestamp }| {
            self.results.update(
                record,
                (Slot::at(behind), timestamp),
                None,
                |_| Some(value),
                context,
            )
        })
    }

    fn merge_sessions(
        &mut self,
        record: &Record<K, ()>,
        value: V,
        context: &mut Children<'_, K, W, A>,
    ) -> Result {
        let Aggregating { results, found, .. } = self;
        let (time, gap) = (record.timestamp, results.windowing.size);
        // A key's sessions do not overlap: behind one that starts too late, all do.
        let ends = (time.saturating_sub(gap)..=i64::MAX, Order::Ascending);
        results
            .timed
            .collect(ends, found, |slot| match slot.tail <= time.saturating_add(gap) {
                true => ControlFlow::Continue(true),
                false => ControlFlow::Break(false),
            })?;
        let merged = SessionWindow {
            start: found.iter().fold(time, |start, (slot, _)| start.min(slot.tail)),
            end: found.iter().fold(time, |end, (slot, _)| end.max(slot.time)),
        };
        if merged.end < results.open_from.max(0) {
            context.drop_record(CLOSED);
            return Ok(());
        }
        let (mut so_far, mut before) = (None, None);
        for (slot, session) in found.drain(..) {
            so_far = Some((self.merge)(&record.key, so_far, session.value.clone()));
            // As in Java, a session gets a tombstone though its ends stay, unless it is a single millisecond.
            match merged.start == merged.end {
                true => before = Some(session.value),
                false => results.update(record, (slot, slot.time), Some(session.value), |_| None, context)?,
            }
        }
        let make = |_| Some((self.fold)(&record.key, value, so_far));
        results.update(record, (merged.into(), merged.end), before, make, context)
    }
}
