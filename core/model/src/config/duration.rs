//! Durations as ISO 8601 writes them, as far as Java reads them: `P1DT2H3M4.5S`.

/// The milliseconds of a duration; `None` for what is none, or is negative.
pub fn iso_duration_ms(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase();
    let all = text
        .strip_prefix('P')
        .filter(|all| !all.is_empty() && !all.ends_with('T'))?;
    let (date, time) = all.split_once('T').unwrap_or((all, ""));
    let time = sum(time, &[('H', 3_600_000), ('M', 60_000), ('S', 1_000)])?;
    sum(date, &[('D', 86_400_000)])?.checked_add(time)
}

/// Numbers with these units, each at most once and in this order. Only seconds have fractions.
fn sum(mut text: &str, units: &[(char, i64)]) -> Option<i64> {
    let mut total: i64 = 0;
    for &(unit, ms) in units {
        let Some((number, rest)) = text.split_once(unit) else {
            continue;
        };
        let parts = number.split_once(['.', ',']).filter(|_| unit == 'S');
        let (whole, fraction) = parts.unwrap_or((number, ""));
        if !whole
            .bytes()
            .chain(fraction.bytes())
            .all(|byte| byte.is_ascii_digit())
        {
            return None;
        }
        let thousandths: i64 = format!("{fraction:0<3.3}").parse().ok()?;
        let part = whole.parse::<i64>().ok()?.checked_mul(ms)?;
        total = total.checked_add(part)?.checked_add(thousandths)?;
        text = rest;
    }
    text.is_empty().then_some(total)
}

#[cfg(test)]
mod tests {
    use super::iso_duration_ms;

    #[test]
    fn days_hours_minutes_and_seconds_are_read_and_nothing_else() {
        for (text, ms) in [
            ("PT1H", 3_600_000),
            ("p2d", 172_800_000),
            ("P1DT2M3.4567S", 86_523_456),
        ] {
            assert_eq!(iso_duration_ms(text), Some(ms), "{text}");
        }
        for text in [
            "",
            "P",
            "PT",
            "P1M",
            "PT-1H",
            "PT1.5H",
            "PT1M1H",
            "PTS",
            "1H",
            "P999999999999999D",
        ] {
            assert_eq!(iso_duration_ms(text), None, "{text}");
        }
    }
}
