//! The windows that a stream can be aggregated in, and the arithmetic of when they close.

use std::time::Duration;

use crate::state::{SessionWindow, Slot, TimeWindow, Window, millis};
use crate::topology::Closing;

/// A window specification: [`TimeWindows`], [`SlidingWindows`] or [`SessionWindows`]. All use whole
/// milliseconds.
pub trait Windows {
    /// The window type in result keys.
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
                Some("the window advance must be between 1 ms and the window size")
            }
            _ => None,
        }
    }
}

/// Fixed-size windows, aligned to multiples of their advance since the Unix epoch. The start is inclusive and
/// the end exclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct TimeWindows(Windowing);

impl TimeWindows {
    /// Creates tumbling windows, which do not overlap, with no grace period.
    pub fn tumbling(size: Duration) -> TimeWindows {
        TimeWindows::hopping(size, size)
    }

    /// Creates hopping windows that start every `advance`, which must not exceed `size`, with no grace
    /// period. A record's cost is proportional to the number of windows that contain it.
    pub fn hopping(size: Duration, advance: Duration) -> TimeWindows {
        let advance = millis(advance);
        TimeWindows(Windowing::new(Kind::Hopping { advance }, size))
    }

    /// Sets the grace period: a window accepts records until stream time reaches its end plus `grace`.
    pub fn with_grace(self, grace: Duration) -> TimeWindows {
        TimeWindows(self.0.with_grace(grace))
    }
}

/// Sliding windows (KIP-450): one window per distinct set of a key's records within a time difference. A
/// window ends at each record, and another starts just after it unless it would be empty. Both bounds are
/// inclusive. A record's cost is proportional to the number of windows that contain it: about twice its key's
/// records within the time difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct SlidingWindows(Windowing);

impl SlidingWindows {
    /// Creates sliding windows with this maximum time difference between two records, and no grace period.
    pub fn of(difference: Duration) -> SlidingWindows {
        SlidingWindows(Windowing::new(Kind::Sliding, difference))
    }

    /// Sets the grace period: a window accepts records until stream time passes its end plus `grace`.
    pub fn with_grace(self, grace: Duration) -> SlidingWindows {
        SlidingWindows(self.0.with_grace(grace))
    }
}

/// Session windows: a key's records, separated by at most an inactivity gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct SessionWindows(Windowing);

impl SessionWindows {
    /// Creates session windows with this inactivity gap and no grace period.
    pub fn with_gap(gap: Duration) -> SessionWindows {
        SessionWindows(Windowing::new(Kind::Session, gap))
    }

    /// Sets the grace period: a session accepts records until stream time passes its end plus the gap plus
    /// `grace`.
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
