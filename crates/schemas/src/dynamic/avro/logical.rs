//! Avro's logical types as people write them, and back. What has no such form is left as its underlying type.

use std::fmt::Write;

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::{BigInt, Sign};
use prost_reflect::prost_types::Timestamp;
use serde_json::{Value, json};

use super::Shape;

/// Turning bytes into digits takes the square of their number.
const DECIMAL_BYTES_MAX: usize = 128;
const DIGITS_MAX: usize = 300;
const DAY: i64 = 86_400;
const NANOS: i64 = 1_000_000_000;
/// The seconds of the years 1 to 9999.
const CALENDAR: std::ops::Range<i64> = -62_135_596_800..253_402_300_800;
const DURATION: [&str; 3] = ["months", "days", "milliseconds"];

/// Times have the number of their units in a second.
#[derive(Clone, Copy)]
pub(super) enum Logical {
    Decimal { precision: usize, scale: usize },
    Uuid,
    Duration,
    Date,
    Time(i64),
    Timestamp(i64),
    LocalTimestamp(i64),
}

impl Logical {
    pub(super) fn of(schema: &Value, shape: &Shape) -> Option<Logical> {
        Some(match (schema["logicalType"].as_str()?, shape) {
            ("decimal", Shape::Bytes | Shape::Fixed(1..=DECIMAL_BYTES_MAX)) => {
                let precision = usize::try_from(schema["precision"].as_u64()?).ok()?;
                let scale = usize::try_from(schema["scale"].as_u64().unwrap_or(0)).ok()?;
                (scale <= precision.min(DIGITS_MAX)).then_some(Logical::Decimal { precision, scale })?
            }
            ("uuid", Shape::Fixed(16)) => Logical::Uuid,
            ("duration", Shape::Fixed(12)) => Logical::Duration,
            ("date", Shape::Int) => Logical::Date,
            ("time-millis", Shape::Int) => Logical::Time(1000),
            ("time-micros", Shape::Long) => Logical::Time(1_000_000),
            (name, Shape::Long) => {
                let (kind, unit) = name.rsplit_once('-')?;
                let units = [("millis", 1000), ("micros", 1_000_000), ("nanos", NANOS)];
                let (_, units) = units.into_iter().find(|(name, _)| *name == unit)?;
                match kind {
                    "timestamp" => Logical::Timestamp(units),
                    "local-timestamp" => Logical::LocalTimestamp(units),
                    _ => return None,
                }
            }
            _ => return None,
        })
    }

    fn units(self) -> Option<i64> {
        match self {
            Logical::Time(units) | Logical::Timestamp(units) | Logical::LocalTimestamp(units) => Some(units),
            _ => None,
        }
    }

    pub(super) fn show_number(self, number: i64) -> Option<Value> {
        let (seconds, nanos) = match self.units() {
            Some(units) => (
                number.div_euclid(units),
                (number.rem_euclid(units) * (NANOS / units)) as i32,
            ),
            None => (number.checked_mul(DAY)?, 0),
        };
        let text = CALENDAR
            .contains(&seconds)
            .then(|| Timestamp { seconds, nanos }.to_string())?;
        let local = text.trim_end_matches('Z');
        Some(Value::from(match self {
            Logical::Date => local.split_once('T')?.0,
            Logical::Time(_) => local.strip_prefix("1970-01-01T")?,
            Logical::LocalTimestamp(_) => local,
            _ => &text,
        }))
    }

    pub(super) fn parse_number(self, text: &str) -> Option<i64> {
        // Nothing but a year of four digits reaches the parser.
        let text = match self {
            Logical::Time(_) => format!("1970-01-01T{text}Z"),
            _ => text.to_owned(),
        };
        let is_plain =
            text.is_ascii() && text.len() < 40 && text.find('-') == Some(4) && !text.starts_with('+');
        let time: Timestamp = is_plain.then(|| text.parse().ok())??;
        let Some(units) = self.units() else {
            return (time.seconds % DAY == 0 && time.nanos == 0).then_some(time.seconds / DAY);
        };
        let nanos = i128::from(time.seconds) * i128::from(NANOS) + i128::from(time.nanos);
        let unit = i128::from(NANOS / units);
        (nanos % unit == 0).then(|| i64::try_from(nanos / unit).ok())?
    }

    pub(super) fn show_bytes(self, bytes: &[u8]) -> Option<Value> {
        match self {
            Logical::Decimal { scale, .. } if bytes.len() <= DECIMAL_BYTES_MAX => {
                Some(show_decimal(bytes, scale).into())
            }
            Logical::Uuid => {
                let mut text = String::new();
                for (index, byte) in bytes.iter().enumerate() {
                    let dash = if matches!(index, 4 | 6 | 8 | 10) { "-" } else { "" };
                    write!(text, "{dash}{byte:02x}").ok()?;
                }
                Some(text.into())
            }
            Logical::Duration => {
                let numbers = bytes
                    .as_chunks()
                    .0
                    .iter()
                    .map(|part| json!(u32::from_le_bytes(*part)));
                Some(DURATION.into_iter().zip(numbers).collect())
            }
            _ => None,
        }
    }

    /// `size` is that of a fixed type.
    pub(super) fn parse_bytes(self, value: &Value, size: Option<usize>) -> Option<Vec<u8>> {
        match (self, value) {
            (Logical::Decimal { precision, scale }, Value::String(text)) => {
                parse_decimal(text, precision, scale, size)
            }
            (Logical::Decimal { precision, scale }, Value::Number(number)) => {
                parse_decimal(&number.to_string(), precision, scale, size)
            }
            (Logical::Uuid, Value::String(text)) if text.len() == 36 => {
                let digits = text.replace('-', "");
                let number = u128::from_str_radix(&digits, 16)
                    .ok()
                    .filter(|_| digits.len() == 32)?;
                Some(number.to_be_bytes().to_vec())
            }
            (Logical::Duration, Value::Object(parts)) if parts.len() == 3 => {
                let part = |name| Some(u32::try_from(value.get(name)?.as_u64()?).ok()?.to_le_bytes());
                Some(
                    DURATION
                        .into_iter()
                        .map(part)
                        .collect::<Option<Vec<_>>>()?
                        .concat(),
                )
            }
            _ => None,
        }
    }

    /// How it is written, for an error.
    pub(super) fn form(self) -> String {
        match self {
            Logical::Decimal { precision, scale } => {
                return format!("a decimal of at most {precision} digits, {scale} of them after the point");
            }
            Logical::Uuid => "a UUID",
            Logical::Duration => "an object of `months`, `days` and `milliseconds`",
            Logical::Date => "a date such as \"2024-12-31\"",
            Logical::Time(_) => "a time such as \"23:59:59.999\"",
            Logical::Timestamp(_) => "a timestamp such as \"2024-12-31T23:59:59.999Z\"",
            Logical::LocalTimestamp(_) => "a timestamp such as \"2024-12-31T23:59:59.999\"",
        }
        .to_owned()
    }
}

fn show_decimal(bytes: &[u8], scale: usize) -> String {
    BigDecimal::new(BigInt::from_signed_bytes_be(bytes), scale as i64).to_plain_string()
}

/// `None` where a digit would be lost.
fn parse_decimal(text: &str, precision: usize, scale: usize, size: Option<usize>) -> Option<Vec<u8>> {
    // The library also takes `1_0` and `.-1`.
    if text.len() > 2 * DIGITS_MAX || ["_", ".-", ".+"].iter().any(|it| text.contains(it)) {
        return None;
    }
    let number: BigDecimal = text.parse().ok()?;
    // Rescaling computes a power of ten as large as the exponent.
    if number.fractional_digit_count().unsigned_abs() > 3 * DIGITS_MAX as u64 {
        return None;
    }
    let scaled = number.with_scale(scale as i64);
    if scaled != number || scaled.digits() > precision.min(DIGITS_MAX) as u64 {
        return None;
    }
    let sign_byte = if scaled.sign() == Sign::Minus { 0xff } else { 0 };
    let bytes = scaled.into_bigint_and_exponent().0.to_signed_bytes_be();
    let padding = size.unwrap_or(bytes.len()).checked_sub(bytes.len())?;
    Some([vec![sign_byte; padding], bytes].concat())
}
