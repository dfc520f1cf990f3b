//! The windows that a stream can be aggregated in, and the arithmetic of when they close.

use std::time::Duration;

use super::{SessionWindow, TimeWindow, Window, millis};
use crate::state::Slot;

/// [`TimeWindows`], [`SlidingWindows`] or [`SessionWindows`]. All count in whole milliseconds.
pub trait Windows {
    /// What the keys of results have.
    type Window: Window;

    #[doc(hidden)]
    fn windowing(&self) -> Windowing;
}

/// Any of the kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Windowing {
    pub(super) kind: Kind,
    /// Of sessions, the gap.
    pub(super) size: i64,
    grace: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Hopping { advance: i64 },
    Sliding,
    Session,
}

/// What the children of a windowed aggregation have to know of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Closing {
    /// How long after its end a window cannot change any more.
    pub(super) delay: i64,
    pub(super) size: i64,
}

impl Windowing {
    fn new(kind: Kind, size: Duration) -> Windowing {
        let size = millis(size);
        Windowing { kind, size, grace: 0 }
    }

    fn with_grace(self, grace: Duration) -> Windowing {
        let grace = millis(grace);
        Windowing { grace, ..self }
    }

    /// The least time of a slot that is open at a stream time.
    #[inline]
    pub(super) fn open_from(&self, time: i64) -> i64 {
        let last = match self.kind {
            Kind::Hopping { .. } => self.size - 1,
            Kind::Sliding | Kind::Session => self.size,
        };
        time.saturating_sub(last).saturating_sub(self.grace)
    }

    pub(super) fn closing(&self) -> Closing {
        let beyond_the_end = match self.kind {
            Kind::Hopping { .. } => 0,
            Kind::Sliding => 1,
            Kind::Session => self.size.saturating_add(1),
        };
        Closing {
            delay: self.grace.saturating_add(beyond_the_end),
            size: self.size,
        }
    }

    /// What the aggregation itself needs.
    pub(super) fn least_retention(&self) -> i64 {
        let sizes = if self.kind == Kind::Sliding { 2 } else { 1 };
        self.size.saturating_mul(sizes).saturating_add(self.grace)
    }

    pub(super) fn window_of<W: Window>(&self, slot: Slot) -> W {
        match self.kind {
            Kind::Session => W::between(slot.tail, slot.time),
            _ => W::between(slot.time, slot.time.saturating_add(self.size)),
        }
    }

    pub(super) fn slot_of(&self, window: impl Window) -> Slot {
        match self.kind {
            Kind::Session => SessionWindow::between(window.start(), window.end()).into(),
            _ => Slot::at(window.start()),
        }
    }

    /// What is wrong with it, if anything.
    pub(super) fn mistake(&self) -> Option<&'static str> {
        match self.kind {
            Kind::Hopping { advance } if !(1..=self.size).contains(&advance) => {
                Some("time windows have to advance by at least a millisecond and at most their size")
            }
            _ => None,
        }
    }
}

/// Windows of one size that start at multiples of their advance since 1970, and end before start plus size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct TimeWindows(Windowing);

impl TimeWindows {
    /// Each starts where the last ends, so a record is in one. No grace.
    pub fn tumbling(size: Duration) -> TimeWindows {
        TimeWindows::hopping(size, size)
    }

    /// One starts in every `advance`, which is at most the size. A record costs as much as the windows that it is in.
    /// No grace.
    pub fn hopping(size: Duration, advance: Duration) -> TimeWindows {
        let advance = millis(advance);
        TimeWindows(Windowing::new(Kind::Hopping { advance }, size))
    }

    /// Has a window take records until stream time has reached its end plus this.
    pub fn with_grace(self, grace: Duration) -> TimeWindows {
        TimeWindows(self.0.with_grace(grace))
    }
}

/// One window for each set of a key's records that lie within a time of each other (KIP-450): a window ends at each record,
/// and one starts just behind each if a record is in it. Both ends count. A record costs as much as the windows that it is
/// in, which are about twice the records of its key within that time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct SlidingWindows(Windowing);

impl SlidingWindows {
    /// The greatest difference of two timestamps in one window. No grace.
    pub fn of(difference: Duration) -> SlidingWindows {
        SlidingWindows(Windowing::new(Kind::Sliding, difference))
    }

    /// Has a window take records until stream time has passed its end plus this.
    pub fn with_grace(self, grace: Duration) -> SlidingWindows {
        SlidingWindows(self.0.with_grace(grace))
    }
}

/// A key's records with no more than a gap between one and the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct SessionWindows(Windowing);

impl SessionWindows {
    /// The greatest gap within a session. No grace.
    pub fn with_gap(gap: Duration) -> SessionWindows {
        SessionWindows(Windowing::new(Kind::Session, gap))
    }

    /// Has a session take records until stream time has passed its end plus the gap plus this.
    pub fn with_grace(self, grace: Duration) -> SessionWindows {
        SessionWindows(self.0.with_grace(grace))
    }
}

impl Windows for TimeWindows {
    type Window = TimeWindow;

    fn windowing(&self) -> Windowing {
        self.0
    }
}

impl Windows for SlidingWindows {
    type Window = TimeWindow;

    fn windowing(&self) -> Windowing {
        self.0
    }
}

impl Windows for SessionWindows {
    type Window = SessionWindow;

    fn windowing(&self) -> Windowing {
        self.0
    }
}
