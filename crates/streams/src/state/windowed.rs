//! Windows and windowed keys, serialized as by Java's `WindowedSerdes`.

use std::fmt;
use std::time::Duration;

use client::{Decode, Encode, Encoded, SerdeContext, SerdeError};

use super::number;

/// A time interval, in milliseconds since the Unix epoch.
pub trait Window: Copy + 'static {
    /// Returns the start time, inclusive.
    fn start(&self) -> i64;
    /// Returns the end time. Whether it is inclusive depends on the window type.
    fn end(&self) -> i64;

    /// Its serialized size after the key.
    #[doc(hidden)]
    const BYTES: usize;

    #[doc(hidden)]
    fn between(start: i64, end: i64) -> Self;
}

/// A fixed-size window. `end` is exclusive for [`TimeWindows`](crate::TimeWindows) and inclusive for
/// [`SlidingWindows`](crate::SlidingWindows).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimeWindow {
    /// The start time, in milliseconds since the Unix epoch.
    pub start: i64,
    /// The end time, in milliseconds since the Unix epoch.
    pub end: i64,
}

impl TimeWindow {
    pub(crate) fn of(start: i64, size: i64) -> TimeWindow {
        let end = start.saturating_add(size);
        TimeWindow { start, end }
    }
}

/// A session window, from the timestamp of its first record to that of its last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionWindow {
    /// The start time, in milliseconds since the Unix epoch.
    pub start: i64,
    /// The end time, in milliseconds since the Unix epoch.
    pub end: i64,
}

impl Window for TimeWindow {
    const BYTES: usize = 8;

    fn between(start: i64, end: i64) -> TimeWindow {
        TimeWindow { start, end }
    }

    fn start(&self) -> i64 {
        self.start
    }

    fn end(&self) -> i64 {
        self.end
    }
}

impl Window for SessionWindow {
    const BYTES: usize = 16;

    fn between(start: i64, end: i64) -> SessionWindow {
        SessionWindow { start, end }
    }

    fn start(&self) -> i64 {
        self.start
    }

    fn end(&self) -> i64 {
        self.end
    }
}

/// A windowed key, displayed as `[KEY@START/END]` as in Java.
///
/// It is serialized as the key, followed by the start of a [`TimeWindow`], or the end and start of a
/// [`SessionWindow`], in 8 bytes each. The end of a time window is not serialized: it is read as `i64::MAX`
/// unless the resources include a [`WindowSize`]. Aggregation results and [`Sink::windowed`](crate::Sink::windowed) partition by the
/// inner key, so all windows of a key share a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Windowed<K, W = TimeWindow> {
    /// The key.
    pub key: K,
    /// The window.
    pub window: W,
}

impl<K, W> Windowed<K, W> {
    /// Creates a windowed key.
    pub fn new(key: K, window: W) -> Windowed<K, W> {
        Windowed { key, window }
    }
}

impl<K: fmt::Display, W: Window> fmt::Display for Windowed<K, W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}@{}/{}]", self.key, self.window.start(), self.window.end())
    }
}

/// The window size for deserializing time-windowed keys: Java's `window.size.ms`. Add it to the
/// [`Resources`](crate::Resources).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WindowSize(pub Duration);

impl<K: Encode, W: Window> Encode for Windowed<K, W> {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        let encoded = self.key.encode(context, out)?;
        if W::BYTES == SessionWindow::BYTES {
            out.extend_from_slice(&self.window.end().to_be_bytes());
        }
        out.extend_from_slice(&self.window.start().to_be_bytes());
        Ok(encoded)
    }
}

impl<K: Decode, W: Window> Decode for Windowed<K, W> {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Self, SerdeError> {
        let bytes = bytes.ok_or(SerdeError::Null)?;
        let Some(key_bytes) = bytes.len().checked_sub(W::BYTES) else {
            let words = format!(
                "windowed key of {} bytes is shorter than its {}-byte window suffix",
                bytes.len(),
                W::BYTES
            );
            return Err(SerdeError::Invalid(words));
        };
        let (key, times) = bytes.split_at(key_bytes);
        let window = if W::BYTES == SessionWindow::BYTES {
            W::between(number(times, 1), number(times, 0))
        } else {
            let (start, size) = (number(times, 0), context.resources.get::<WindowSize>());
            W::between(
                start,
                size.map_or(i64::MAX, |size| start.saturating_add(millis(size.0))),
            )
        };
        Ok(Windowed::new(K::decode(context, Some(key))?, window))
    }
}

/// Converts to milliseconds, saturating.
pub(crate) fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
