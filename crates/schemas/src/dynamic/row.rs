//! The cells of a table's row as a record. Only the schema decides what is a number: `007` stays text in a string field.

use serde_json::Value;

/// What the field of a column accepts.
pub(super) struct Column {
    pub(super) cells: Cells,
    pub(super) is_nullable: bool,
}

/// Of the branches of a union, the first of these decides.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cells {
    Text,
    /// Text that is never empty: an enum's symbol, a decimal, a UUID.
    Token,
    Json,
    Time,
}

impl Column {
    /// The cell as JSON. `None` omits the field, so that its default applies. A cell that does not fit stays text, for the encoder to report.
    pub(super) fn json(&self, cell: &str) -> Result<Option<String>, &'static str> {
        let bare = if self.cells == Cells::Text {
            cell
        } else {
            cell.trim()
        };
        let quoted = |text: &str| Value::from(text).to_string();
        Ok(Some(match (self.cells, bare) {
            (_, "") if self.is_nullable => "null".to_owned(),
            (Cells::Token | Cells::Json | Cells::Time, "") => return Ok(None),
            // It may be 20241231, a spreadsheet's day number, or a count of seconds.
            (Cells::Time, _) if bare.parse::<f64>().is_ok() => {
                return Err(
                    "a number is ambiguous as a date or time; use ISO 8601, such as 2024-12-31T23:59:59Z",
                );
            }
            (Cells::Time, _)
                if bare
                    .split_once(':')
                    .is_some_and(|(_, minutes)| minutes.len() == 2) =>
            {
                quoted(&format!("{bare}:00"))
            }
            // As spreadsheets and Python write them.
            (Cells::Json, "TRUE" | "True" | "FALSE" | "False") => bare.to_lowercase(),
            (Cells::Json, _) if super::json::decode(bare.as_bytes()).is_ok() => bare.to_owned(),
            _ => quoted(bare),
        }))
    }
}
