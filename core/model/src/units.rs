//! Amounts in words.

/// Bytes as people say them.
pub fn in_units(bytes: u64) -> String {
    let units = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)];
    match units.iter().find(|(_, shift)| bytes >> shift > 0) {
        // A tenth is enough to see whether it gets less.
        Some((unit, shift)) => {
            let tenths = (u128::from(bytes) * 10) >> shift;
            format!("{}.{} {unit}", tenths / 10, tenths % 10)
        }
        None => format!("{bytes} bytes"),
    }
}

/// As Java prints a double: always with a fraction, with an exponent from ten million on and below a thousandth.
pub fn java_double(number: f64) -> String {
    if number != 0.0 && !(1e-3..1e7).contains(&number.abs()) {
        let text = format!("{number:E}");
        match text.split_once('E') {
            Some((digits, exponent)) if !digits.contains('.') => format!("{digits}.0E{exponent}"),
            _ => text,
        }
    } else {
        format!("{number:?}")
    }
}

/// Formats a size for tables and progress bars: `1.50 GiB`, `12 B`.
pub fn byte_size(bytes: u64) -> String {
    let power = bytes.checked_ilog(1024).unwrap_or(0);
    match ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"].get((power as usize).wrapping_sub(1)) {
        Some(unit) => format!("{:.2} {unit}", bytes as f64 / 1024_u64.pow(power) as f64),
        None => format!("{bytes} B"),
    }
}
