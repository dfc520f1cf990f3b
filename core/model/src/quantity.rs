//! Sizes and durations with units, such as `1MB` and `7d`. The tools convert them; brokers receive plain numbers, as in Kafka.

/// The unit in which a flag or a configuration key counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Bytes,
    Mebibytes,
    Milliseconds,
    Seconds,
    Minutes,
    Hours,
}

const TIMES: [(&[&str], u128); 6] = [
    (&["ms"], 1),
    (&["s", "sec", "second", "seconds"], 1000),
    (&["m", "min", "minute", "minutes"], 60_000),
    (&["h", "hour", "hours"], 3_600_000),
    (&["d", "day", "days"], 86_400_000),
    (&["w", "week", "weeks"], 604_800_000),
];

/// Endings of keys that count bytes without saying so.
const SIZE_ENDINGS: [&str; 7] = [
    "_byte_rate",
    ".throttled.rate",
    ".buffer.size",
    "buffer.memory",
    "batch.size",
    ".request.size",
    ".receive.size",
];

impl Unit {
    /// The unit of a configuration key or a quota, by its name.
    pub fn of_key(key: &str) -> Option<Unit> {
        match key.rsplit('.').next()? {
            "ms" | "millis" => Some(Unit::Milliseconds),
            "seconds" | "secs" | "sec" => Some(Unit::Seconds),
            "minutes" => Some(Unit::Minutes),
            "hours" => Some(Unit::Hours),
            _ => {
                let is_size = key.split('.').any(|word| word == "bytes")
                    || SIZE_ENDINGS.iter().any(|it| key.ends_with(it));
                is_size.then_some(Unit::Bytes)
            }
        }
    }

    /// Its name, and its size in bytes or milliseconds.
    fn definition(self) -> (&'static str, u128) {
        match self {
            Unit::Bytes => ("bytes", 1),
            Unit::Mebibytes => ("MiB", 1 << 20),
            Unit::Milliseconds => ("milliseconds", 1),
            Unit::Seconds => ("seconds", 1000),
            Unit::Minutes => ("minutes", 60_000),
            Unit::Hours => ("hours", 3_600_000),
        }
    }

    fn is_size(self) -> bool {
        matches!(self, Unit::Bytes | Unit::Mebibytes)
    }

    /// Converts `7d`, `1h30m` or `1.5GiB` to this unit. A bare integer is already in it. A size is rounded down; a duration must be exact.
    pub fn parse(self, text: &str) -> Result<u64, String> {
        if let Ok(number) = text.trim().parse() {
            return Ok(number);
        }
        let (name, size) = self.definition();
        let (total, examples) = match self.is_size() {
            true => (bytes(text.trim()), "500KB, 1MB or 2GiB"),
            false => (milliseconds(text.trim()), "30s, 1h30m or 7d"),
        };
        let total = total.ok_or_else(|| {
            format!("expected a number of {name}, or a value with a unit, such as {examples}")
        })?;
        if !self.is_size() && !total.is_multiple_of(size) {
            return Err(format!("expected a whole number of {name}"));
        }
        i64::try_from(total / size)
            .map(i64::unsigned_abs)
            .map_err(|_| "the value is too large".to_owned())
    }

    /// Writes a number with the largest unit that keeps it exact, so that [`Unit::parse`] returns it.
    pub fn format(self, number: u64) -> String {
        let units: &[(&str, u128)] = match self.is_size() {
            true => &[
                ("TiB", 1 << 40),
                ("GiB", 1 << 30),
                ("GB", 1_000_000_000),
                ("MiB", 1 << 20),
                ("MB", 1_000_000),
                ("KiB", 1 << 10),
            ],
            false => &[("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000)],
        };
        let total = u128::from(number) * self.definition().1;
        let exact = units
            .iter()
            .find(|(_, size)| total > 0 && total.is_multiple_of(*size));
        exact.map_or_else(
            || number.to_string(),
            |(name, size)| format!("{}{name}", total / size),
        )
    }
}

/// The value of a configuration key without its unit. Values that have none are left for the broker to validate.
pub fn config_value(key: &str, value: &str) -> Result<String, String> {
    let trimmed = value.trim();
    let has_unit =
        trimmed.starts_with(|it: char| it.is_ascii_digit()) && trimmed.ends_with(char::is_alphabetic);
    match Unit::of_key(key).filter(|_| has_unit) {
        Some(unit) => unit.parse(trimmed).map(|it| it.to_string()),
        None => Ok(value.to_owned()),
    }
}

/// A decimal number, as a fraction, with its suffix.
struct Term<'a> {
    numerator: u128,
    denominator: u128,
    suffix: &'a str,
}

fn take_term<'a>(text: &mut &'a str) -> Option<Term<'a>> {
    let (number, rest) = text.split_at(text.find(|it: char| !it.is_ascii_digit() && it != '.')?);
    let (suffix, rest) = rest.split_at(rest.find(|it: char| it.is_ascii_digit()).unwrap_or(rest.len()));
    *text = rest;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    Some(Term {
        numerator: format!("{whole}{fraction}").parse::<u64>().ok()?.into(),
        denominator: 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?,
        suffix: suffix.trim(),
    })
}

fn bytes(mut text: &str) -> Option<u128> {
    let term = take_term(&mut text).filter(|_| text.is_empty())?;
    let suffix = term.suffix.to_ascii_lowercase();
    let (prefix, rest) = suffix.trim_end_matches("/s").split_at_checked(1)?;
    let base: u128 = match rest {
        "b" => 1000,
        // `1M` is binary in the JVM's flags and in `ls`.
        "" | "i" | "ib" => 1024,
        _ => return None,
    };
    let power = u32::try_from("bkmgt".find(prefix)?)
        .ok()
        .filter(|power| *power > 0 || rest.is_empty())?;
    Some(term.numerator * base.pow(power) / term.denominator)
}

fn milliseconds(mut text: &str) -> Option<u128> {
    let mut total = 0;
    loop {
        // `1M` may mean a month: as a minute of retention it would delete a topic's records.
        let term = take_term(&mut text).filter(|it| it.suffix != "M")?;
        let suffix = term.suffix.to_ascii_lowercase();
        let scaled = term.numerator
            * TIMES
                .iter()
                .find(|(names, _)| names.contains(&suffix.as_str()))?
                .1;
        total += scaled
            .is_multiple_of(term.denominator)
            .then(|| scaled / term.denominator)?;
        if text.is_empty() {
            return Some(total);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_converted_to_the_unit_of_its_key() {
        for (key, value, expected) in [
            ("retention.ms", "7d", "604800000"),
            ("retention.ms", "1h 30m", "5400000"),
            ("retention.ms", "1.5 hours", "5400000"),
            ("retention.ms", "-1", "-1"),
            ("log.retention.hours", "1w", "168"),
            ("producer_byte_rate", "1MB", "1000000"),
            ("leader.replication.throttled.rate", "2MiB/s", "2097152"),
            ("log.cleaner.io.max.bytes.per.second", "1.7E308", "1.7E308"),
            ("segment.bytes", "1.5g", "1610612736"),
            ("sasl.password", "7d", "7d"),
        ] {
            assert_eq!(config_value(key, value).as_deref(), Ok(expected), "{key}={value}");
        }
    }

    #[test]
    fn an_ambiguous_or_inexact_value_is_rejected() {
        for (key, value) in [
            ("retention.ms", "1M"),
            ("retention.ms", "1MB"),
            ("retention.ms", "1,5h"),
            ("retention.ms", "1.2.3h"),
            ("retention.ms", "99999999999999w"),
            ("retention.bytes", "7d"),
            ("retention.bytes", "1é"),
            ("log.retention.hours", "90m"),
        ] {
            assert!(config_value(key, value).is_err(), "{key}={value}");
        }
    }

    #[test]
    fn a_formatted_number_parses_back() {
        assert_eq!(Unit::Milliseconds.format(604_800_000), "7d");
        for unit in [Unit::Bytes, Unit::Milliseconds, Unit::Hours] {
            for number in [
                0,
                1,
                48,
                1024,
                60_000,
                3_000_000,
                1 << 31,
                i64::MAX.unsigned_abs(),
            ] {
                assert_eq!(unit.parse(&unit.format(number)), Ok(number));
            }
        }
    }
}
