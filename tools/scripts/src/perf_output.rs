//! What the scripts that measure have in common: the list of metrics, and times by a pattern of Java.

use std::fmt::Write as _;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::options::Misuse;

/// A metric of a group by its name.
pub(super) type Metric = (&'static str, f64);

/// The list that `--print-metrics` ends with: names in order, values with three decimals.
pub(super) fn metrics(groups: &[(&str, &str, &[Metric])]) -> String {
    let mut rows: Vec<(String, f64)> = Vec::new();
    for (group, tags, metrics) in groups {
        let name = |name: &str| format!("{group}:{name}:{{{tags}}}");
        rows.extend(metrics.iter().map(|(metric, value)| (name(metric), *value)));
    }
    rows.sort_by(|a, b| a.0.cmp(&b.0));
    let width = rows.iter().map(|(name, _)| name.len()).max().unwrap_or_default();
    let mut text = format!("\n{:width$}   Value\n", "Metric Name");
    for (name, value) in rows {
        let _ = writeln!(text, "{name:width$} : {value:.3}");
    }
    text
}

/// An average; NaN of nothing, as Java has it.
pub(super) fn average(total: f64, count: u64) -> f64 {
    total / count as f64
}

/// A pattern of `java.text.SimpleDateFormat`, of which the letters of numbers are known. Times are UTC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DatePattern(Vec<Piece>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Piece {
    Text(String),
    /// A letter, and how often it stands there.
    Field(char, usize),
}

impl DatePattern {
    pub(super) fn parse(pattern: &str) -> Result<DatePattern, Misuse> {
        let mut pieces = Vec::new();
        let mut letters = pattern.chars().peekable();
        while let Some(letter) = letters.next() {
            match letter {
                '\'' => {
                    let quoted: String = letters.by_ref().take_while(|letter| *letter != '\'').collect();
                    pieces.push(Piece::Text(if quoted.is_empty() {
                        "'".to_owned()
                    } else {
                        quoted
                    }));
                }
                'y' | 'M' | 'd' | 'H' | 'm' | 's' | 'S' => {
                    let mut count = 1;
                    while letters.next_if_eq(&letter).is_some() {
                        count += 1;
                    }
                    pieces.push(Piece::Field(letter, count));
                }
                letter if letter.is_ascii_alphabetic() => {
                    return Err(Misuse::plain(format!(
                        "Illegal pattern character '{letter}': only y, M, d, H, m, s and S are supported"
                    )));
                }
                letter => pieces.push(Piece::Text(letter.to_string())),
            }
        }
        Ok(DatePattern(pieces))
    }

    pub(super) fn format(&self, time: SystemTime) -> String {
        let since = time.duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
        let timestamp =
            Timestamp::from_millisecond(since.as_millis() as i64).unwrap_or(Timestamp::UNIX_EPOCH);
        let time = timestamp.to_zoned_datetime(TimeZone::UTC);
        let mut text = String::new();
        for piece in &self.0 {
            let (value, width) = match piece {
                Piece::Text(literal) => {
                    text.push_str(literal);
                    continue;
                }
                Piece::Field('y', 2) => (time.year() % 100, 2),
                Piece::Field('y', width) => (time.year(), *width),
                Piece::Field('M', width) => (i16::from(time.month()), *width),
                Piece::Field('d', width) => (i16::from(time.day()), *width),
                Piece::Field('H', width) => (i16::from(time.hour()), *width),
                Piece::Field('m', width) => (i16::from(time.minute()), *width),
                Piece::Field('s', width) => (i16::from(time.second()), *width),
                Piece::Field(_, width) => (time.millisecond(), *width),
            };
            let _ = write!(text, "{value:0width$}");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_written_as_javas_pattern_says() {
        let time = |milliseconds| UNIX_EPOCH + Duration::from_millis(milliseconds);
        let format = |pattern: &str, at| DatePattern::parse(pattern).unwrap().format(time(at));
        assert_eq!(
            format("yyyy-MM-dd HH:mm:ss:SSS", 1_796_008_014_494),
            "2026-11-30 03:06:54:494"
        );
        assert_eq!(
            format("d.M.yy 'o''clock'", 951_782_400_000),
            "29.2.00 o'clock".replace('\'', "")
        );
        assert_eq!(format("yyyy", 0), "1970");
        assert!(DatePattern::parse("yyyy Q").is_err());
    }

    #[test]
    fn metrics_stand_in_order_under_each_other() {
        let text = metrics(&[
            ("b", "client-id=c", &[("x", 1.0), ("long-one", f64::NAN)]),
            ("a", "t", &[("y", 2.5)]),
        ]);
        let expected = "
Metric Name                Value
a:y:{t}                  : 2.500
b:long-one:{client-id=c} : NaN
b:x:{client-id=c}        : 1.000
";
        assert_eq!(text, expected);
    }
}
