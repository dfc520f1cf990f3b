//! Avro decimals between their text and their bytes.

use gracchus_schemas::dynamic::{Codec, Resolved, Style};
use serde_json::json;

#[test]
fn a_decimal_is_written_exactly_or_refused() {
    let schema = json!({"type": "fixed", "name": "D", "size": 2, "logicalType": "decimal", "precision": 9, "scale": 8});
    let codec = Codec::new(&Resolved {
        text: schema.to_string(),
        ..Resolved::default()
    })
    .unwrap();
    let encode = |text: &str| codec.encode(1, &json!(text), Style::Plain, None);
    for (text, unscaled, shown) in [
        ("1e-8", 1, "0.00000001"),
        ("-0", 0, "0.00000000"),
        ("-.0000000100", -1, "-0.00000001"),
        ("-3.2768E-4", i16::MIN, "-0.00032768"),
    ] {
        assert_eq!(encode(text).unwrap()[5..], unscaled.to_be_bytes());
        assert_eq!(
            codec.decode(&unscaled.to_be_bytes(), Style::Plain).unwrap(),
            shown
        );
    }
    for text in [
        "3.2768e-4",
        "1e-9",
        "1e999999999999",
        "1e-999999999999",
        "1_0e-8",
        ".-0001",
        "0,0001",
        ".",
        "",
    ] {
        assert!(encode(text).is_err(), "{text}");
    }
}
