//! `auto.offset.reset`, the one choice that may carry a value: a duration as ISO 8601 writes it (KIP-1106).

use std::time::Duration;

use crate::setting::FromText;

/// Where to start consuming when there is no valid offset: `auto.offset.reset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    /// Start at the earliest offset.
    Earliest,
    /// Start at the latest offset.
    Latest,
    /// Start at the first record that is no older than this duration, or at the latest offset if there is
    /// none. Written as `by_duration:P1DT12H`.
    ByDuration(Duration),
    /// Do not reset: `poll` returns an error.
    None,
}

impl FromText for OffsetReset {
    const EXPECTED: &'static str =
        "`earliest`, `latest`, `none`, or a duration such as `by_duration:P1DT2H30M`";

    fn from_text(text: &str) -> Option<Self> {
        match text.to_ascii_lowercase().as_str() {
            "earliest" => Some(OffsetReset::Earliest),
            "latest" => Some(OffsetReset::Latest),
            "none" => Some(OffsetReset::None),
            other => duration(other.strip_prefix("by_duration:p")?).map(OffsetReset::ByDuration),
        }
    }
}

/// `1dt2h3m4.5s`, of which any part may be missing but not all. Months and years have no fixed length.
fn duration(text: &str) -> Option<Duration> {
    if text.is_empty() || text.ends_with('t') {
        return None;
    }
    let (date, time) = text.split_once('t').unwrap_or((text, ""));
    sum(date, &[('d', 86_400.0)])?.checked_add(sum(time, &[('h', 3600.0), ('m', 60.0), ('s', 1.0)])?)
}

fn sum(mut text: &str, units: &[(char, f64)]) -> Option<Duration> {
    let mut seconds = 0.0;
    for (unit, length) in units {
        if let Some((number, rest)) = text.split_once(*unit) {
            if !number.chars().all(|it| it.is_ascii_digit() || it == '.') {
                return None;
            }
            seconds += number.parse::<f64>().ok()? * length;
            text = rest;
        }
    }
    Duration::try_from_secs_f64(seconds)
        .ok()
        .filter(|_| text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_iso_8601_writes_them() {
        let read = |text: &str| OffsetReset::from_text(&format!("by_duration:{text}"));
        for (text, ms) in [("P2D", 172_800_000), ("PT0.5S", 500), ("P1DT2H3M4S", 93_784_000)] {
            assert_eq!(
                read(text),
                Some(OffsetReset::ByDuration(Duration::from_millis(ms)))
            );
        }
        for text in [
            "",
            "P",
            "PT",
            "P1M",
            "PT-1H",
            "PT1S1H",
            "PT1",
            "1H",
            "P99999999999999999999D",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
