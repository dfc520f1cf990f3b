//! Moments, as people write and read them. Brokers know them as milliseconds since 1970.

use std::fmt;

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ZonedDateTime};
use model::counted;
use regex::{Captures, Regex};

/// What `parse` takes, for messages.
pub const EXPECTED: &str = "-15m, 14:30, 2026-12-17T14:30, with or without a zone such as Z or +01:00, or @SECONDS or @MILLISECONDS since 1970";

/// Below this a number counts seconds, from it on milliseconds: 1973 as the one, 5138 as the other.
const MILLISECONDS_FROM: i64 = 100_000_000_000;

/// What to add where an offset is too high, if it is high enough for a time since 2001 that lacks its `@`.
pub fn hint_for_offset(offset: i64) -> Option<String> {
    (offset >= 1_000_000_000).then(|| format!("for a timestamp, write @{offset}"))
}

/// Reads a period, `30m`, `1h30m` or `7d`, as milliseconds. A day has 24 hours.
pub fn period_ms(text: &str) -> Result<i64, String> {
    let now = Timestamp::now().to_zoned_datetime(TimeZone::UTC);
    let period = before(text, &now).map(|then| Moment::of(now.timestamp()).0 - then.0);
    period
        .filter(|period| *period > 0)
        .ok_or_else(|| "expected a period, such as 30m, 12h or 7d".to_owned())
}

/// A moment in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment(pub i64);

impl Moment {
    /// Reads a moment that is told by the clock and the zone of this machine.
    pub fn parse(text: &str) -> Option<Moment> {
        parse(text, &ZonedDateTime::now())
    }

    /// As it was understood: `2026-12-17 14:30:00 +00:00, 15 minutes ago`.
    pub fn shown(self) -> String {
        shown(self, &ZonedDateTime::now())
    }

    /// By this machine's clock, to the millisecond: `2026-12-17 14:30:00.000`.
    pub fn clock(self) -> String {
        match Timestamp::from_millisecond(self.0) {
            Ok(timestamp) => {
                let then = timestamp.to_zoned_datetime(ZonedDateTime::now().time_zone().clone());
                then.strftime("%Y-%m-%d %H:%M:%S%.3f").to_string()
            }
            Err(_) => self.0.to_string(),
        }
    }

    fn of(timestamp: Timestamp) -> Moment {
        Moment(timestamp.as_millisecond())
    }
}

fn parse(text: &str, now: &ZonedDateTime) -> Option<Moment> {
    let text = text.trim();
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        let number: i64 = text.parse().ok()?;
        let is_seconds = number < MILLISECONDS_FROM;
        let milliseconds = if is_seconds { number * 1000 } else { number };
        return Timestamp::from_millisecond(milliseconds).ok().map(Moment::of);
    }
    if text == "now" {
        return Some(Moment::of(now.timestamp()));
    }
    if let Some(ago) = text.strip_prefix('-').or_else(|| text.strip_suffix(" ago")) {
        return before(ago, now);
    }
    let begins_with_hours = text.find(':').is_some_and(|at| at <= 2);
    if begins_with_hours && let Ok(time) = text.parse::<Time>() {
        // The last time it was that late.
        let today = now
            .date()
            .to_datetime(time)
            .to_zoned_datetime(now.time_zone().clone())
            .ok()?;
        let is_to_come = today > *now;
        let last = if is_to_come {
            today.yesterday().ok()?.date().to_datetime(time)
        } else {
            today.datetime()
        };
        return local(last, now);
    }
    parse_date(text)?.map_or_else(|civil| local(civil, now), Some)
}

/// A date, with a time or without: a moment where it names its zone.
fn parse_date(text: &str) -> Option<Result<Moment, DateTime>> {
    // As it is shown, with a space before the zone.
    let text = text.replace(" +", "+").replace(" -", "-").replace(" Z", "Z");
    if let Ok(timestamp) = text.parse::<Timestamp>() {
        return Some(Ok(Moment::of(timestamp)));
    }
    let has_zone = text
        .get(10..)
        .is_some_and(|time| time.contains(['+', '-', 'Z', '[']));
    if has_zone {
        return None;
    }
    let date = text.parse::<Date>().ok().filter(|_| text.len() == 10);
    date.map(|date| date.to_datetime(Time::midnight()))
        .or_else(|| text.parse().ok())
        .map(Err)
}

fn local(time: DateTime, now: &ZonedDateTime) -> Option<Moment> {
    let zoned = time.to_zoned_datetime(now.time_zone().clone()).ok()?;
    Some(Moment::of(zoned.timestamp()))
}

/// So long ago: `15m`, `1h30m`, `2 days`, or as ISO 8601 has it, `P1DT2H`.
fn before(duration: &str, now: &ZonedDateTime) -> Option<Moment> {
    let span: jiff::Span = duration.parse().ok()?;
    if span.is_negative() {
        return None;
    }
    now.checked_sub(span)
        .ok()
        .map(|then| Moment::of(then.timestamp()))
}

fn shown(moment: Moment, now: &ZonedDateTime) -> String {
    let Ok(timestamp) = Timestamp::from_millisecond(moment.0) else {
        return format!("{} ms after 1970", moment.0);
    };
    let then = timestamp.to_zoned_datetime(now.time_zone().clone());
    let distance = Distance(then.timestamp().duration_since(now.timestamp()));
    format!("{}, {distance}", then.strftime("%Y-%m-%d %H:%M:%S %:z"))
}

/// How far a moment is away, in the largest unit that says it.
struct Distance(SignedDuration);

impl fmt::Display for Distance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const UNITS: [(u64, &str); 4] = [(86_400, "day"), (3600, "hour"), (60, "minute"), (1, "second")];
        let seconds = self.0.unsigned_abs().as_secs_f64().round() as u64;
        let Some((size, unit)) = UNITS
            .into_iter()
            .find(|(size, _)| seconds >= 2 * size || seconds == *size)
        else {
            return f.write_str("now");
        };
        let count = counted((seconds + size / 2) / size, unit);
        if self.0.is_negative() {
            write!(f, "{count} ago")
        } else {
            write!(f, "in {count}")
        }
    }
}

/// A moment as Kafka's scripts take it: `YYYY-MM-DDThh:mm:ss.sss`, in UTC where it names no zone.
pub fn parse_kafka_datetime(text: &str) -> Option<Moment> {
    text.contains('T').then_some(())?;
    // Java reads each field as a number of any width, the milliseconds too: `.5` is 5 ms.
    let fields = Regex::new(r"^(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)(?:\.(\d+))?").ok()?;
    let padded = fields.replace(text.trim(), |found: &Captures<'_>| {
        let [year, month, day, hour, minute, second, milli] =
            std::array::from_fn(|at| found.get(at + 1).map_or("", |it| it.as_str()));
        format!("{year}-{month:0>2}-{day:0>2}T{hour:0>2}:{minute:0>2}:{second:0>2}.{milli:0>3}")
    });
    parse_date(&padded)?
        .or_else(|civil| {
            let utc = civil.to_zoned_datetime(TimeZone::UTC).map_err(|_| ())?;
            Ok::<_, ()>(Moment::of(utc.timestamp()))
        })
        .ok()
}

/// So long ago, as Kafka's scripts take it: `PnDTnHnMnS`, where a day has 24 hours.
pub fn parse_kafka_duration(text: &str) -> Option<Moment> {
    let then = Timestamp::now()
        .as_millisecond()
        .checked_sub(java_duration_ms(text)?)?;
    // To a broker a negative time means the earliest or the latest offset.
    Some(Moment(then.max(0)))
}

/// `java.time.Duration`: in either case, and with a sign before the whole or any part.
fn java_duration_ms(text: &str) -> Option<i64> {
    let [days, hours, minutes, seconds] =
        ['D', 'H', 'M', 'S'].map(|unit| format!(r"(?:([-+]?\d+\.?\d*){unit})?"));
    let syntax = Regex::new(&format!("^[-+]?P{days}(?:T{hours}{minutes}{seconds})?$")).ok()?;
    let text = text.to_ascii_uppercase().replace(',', ".");
    let parts = syntax.captures(&text).filter(|_| !text.ends_with(['P', 'T']))?;
    let mut total = 0.0;
    for (part, unit_ms) in parts
        .iter()
        .skip(1)
        .zip([86_400_000.0, 3_600_000.0, 60_000.0, 1000.0])
    {
        total += part.map_or("0", |it| it.as_str()).parse::<f64>().ok()? * unit_ms;
    }
    let signed = if text.starts_with('-') { -total } else { total };
    Some(signed.round() as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Half past two in the afternoon, an hour east of Greenwich.
    fn now() -> ZonedDateTime {
        let zone = TimeZone::fixed(jiff::tz::offset(1));
        let timestamp: Timestamp = "2026-12-17T13:30:00Z".parse().unwrap();
        timestamp.to_zoned_datetime(zone)
    }

    fn utc(text: &str) -> Option<Moment> {
        Some(Moment::of(text.parse().unwrap()))
    }

    #[test]
    fn moments_are_read_as_people_write_them() {
        for (text, expected) in [
            ("-15m", "2026-12-17T13:15:00Z"),
            ("-1h30m", "2026-12-17T12:00:00Z"),
            ("15 minutes ago", "2026-12-17T13:15:00Z"),
            ("-P1DT2H", "2026-12-16T11:30:00Z"),
            ("-2d", "2026-12-15T13:30:00Z"),
            ("now", "2026-12-17T13:30:00Z"),
            ("14:30", "2026-12-17T13:30:00Z"),
            ("14:00:05", "2026-12-17T13:00:05Z"),
            ("14:31", "2026-12-16T13:31:00Z"),
            ("2026-12-17", "2026-12-16T23:00:00Z"),
            ("2026-12-17T14:00", "2026-12-17T13:00:00Z"),
            ("2026-12-17 14:00:01.5", "2026-12-17T13:00:01.5Z"),
            ("2026-12-17T14:00Z", "2026-12-17T14:00:00Z"),
            ("2026-12-17T14:00:00+0130", "2026-12-17T12:30:00Z"),
            ("2026-12-17 14:00:00 -05:00", "2026-12-17T19:00:00Z"),
            ("1781788200", "2026-06-18T13:10:00Z"),
            ("1781788200123", "2026-06-18T13:10:00.123Z"),
        ] {
            assert_eq!(parse(text, &now()), utc(expected), "{text}");
        }
    }

    #[test]
    fn what_is_no_moment_is_refused() {
        for bad in [
            "",
            "-",
            "soon",
            "-15",
            "--15m",
            "25:00",
            "2026-13-01",
            "2026-12-17T",
            "2026-12-17T14:00+x",
            "99999999999999999999",
            "9999999999999999",
            "-999999999999d",
            "1.5",
        ] {
            assert_eq!(parse(bad, &now()), None, "{bad}");
        }
    }

    #[test]
    fn a_moment_is_shown_with_its_zone_and_its_distance_and_can_be_read_again() {
        let shown = |text: &str| shown(parse(text, &now()).unwrap(), &now());
        assert_eq!(shown("-15m"), "2026-12-17 14:15:00 +01:00, 15 minutes ago");
        assert_eq!(shown("-1d"), "2026-12-16 14:30:00 +01:00, 1 day ago");
        assert_eq!(shown("now"), "2026-12-17 14:30:00 +01:00, now");
        assert_eq!(
            shown("2026-12-17T17:30"),
            "2026-12-17 17:30:00 +01:00, in 3 hours"
        );
        assert_eq!(shown("1781788"), "1970-01-21 15:56:28 +01:00, 20784 days ago");
        assert_eq!(parse("2026-12-17 14:15:00 +01:00", &now()), parse("-15m", &now()));
    }

    #[test]
    fn kafkas_scripts_take_kafkas_forms() {
        assert_eq!(parse_kafka_datetime("1970-01-01T00:00:00.000"), Some(Moment(0)));
        assert_eq!(
            parse_kafka_datetime("2024-02-29T12:30:15.5Z"),
            Some(Moment(1_709_209_815_005))
        );
        assert_eq!(
            parse_kafka_datetime("2024-02-29T12:30+01:00"),
            Some(Moment(1_709_206_200_000))
        );
        assert_eq!(
            parse_kafka_datetime("2024-02-29T12:30-0130"),
            Some(Moment(1_709_215_200_000))
        );
        for bad in [
            "2024-02-29",
            "2024-13-01T00:00",
            "2024-01-01Tnoon",
            "",
            "T",
            "2024-01-01T00:00+x",
        ] {
            assert_eq!(parse_kafka_datetime(bad), None, "{bad}");
        }
        assert_eq!(
            parse_kafka_datetime("2024-1-1T2:00:00.0"),
            utc("2024-01-01T02:00:00Z")
        );
        assert_eq!(
            parse_kafka_datetime("2024-1-1T2:3:4.500+01"),
            utc("2024-01-01T01:03:04.5Z")
        );
        for (text, ms) in [
            ("P1DT2H", 93_600_000),
            ("pt0.5s", 500),
            ("+PT1M-0,5S", 59_500),
            ("-PT1S", -1000),
        ] {
            assert_eq!(java_duration_ms(text), Some(ms), "{text}");
        }
        assert_eq!(parse_kafka_duration("P99999D"), Some(Moment(0)));
        for bad in ["", "P", "1D", "PT", "P1H", "PT1X", "P1M", "15m"] {
            assert_eq!(parse_kafka_duration(bad), None, "{bad}");
        }
    }
}
