//! A point in time in a request: RFC 3339, or seconds since 1970, with or without quotes and a fraction.

use serde::de::{Error as _, Unexpected};
use serde::{Deserialize, Deserializer};

/// Milliseconds since 1970.
pub(crate) struct Timestamp(pub(crate) i64);

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Timestamp, D::Error> {
        let text = String::deserialize(from)?;
        let time = match text.parse::<f64>() {
            // Rounded first, because the nearest double may lie just below the millisecond.
            Ok(seconds) if seconds.is_finite() => {
                jiff::Timestamp::from_millisecond((seconds * 1e6).round() as i64 / 1000)
            }
            _ => text.parse(),
        };
        match time.map(jiff::Timestamp::as_millisecond) {
            Ok(ms @ 0..) => Ok(Timestamp(ms)),
            _ => Err(D::Error::invalid_value(
                Unexpected::Str(&text),
                &"a time such as 2026-01-31T12:00:00Z, or seconds (not milliseconds) since 1970",
            )),
        }
    }
}
