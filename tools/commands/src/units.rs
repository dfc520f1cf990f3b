//! Parsers for flags that take a size or a duration. A bare number keeps the unit that the flag's help names.

pub use model::quantity::Unit;
use model::quantity::config_value;

/// An amount of `unit` that is at least `min`.
pub fn amount<T: TryFrom<u64>>(unit: Unit, min: u64) -> impl Fn(&str) -> Result<T, String> + Clone {
    move |text| match unit.parse(text)? {
        number if number < min => Err(format!("expected at least {min}")),
        number => T::try_from(number).map_err(|_| "the value is too large".to_owned()),
    }
}

/// Seconds, which may have a fraction.
pub(crate) fn seconds(text: &str) -> Result<f64, String> {
    let with_unit = |_| Unit::Milliseconds.parse(text).map(|ms| ms as f64 / 1000.0);
    text.parse()
        .or_else(with_unit)
        .map_err(|_| "expected a number of seconds, or a value with a unit, such as 500ms or 2m".to_owned())
}

/// `KEY=VALUE` of a configuration key.
pub(crate) fn config(text: &str) -> Result<(String, String), String> {
    let (key, value) = key_value(text)?;
    let value = config_value(&key, &value)?;
    Ok((key, value))
}

/// Splits `key=value`.
pub fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE".to_owned()),
    }
}
