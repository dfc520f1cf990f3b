//! Printing: tables for people, JSON for programs.

use clap::ValueEnum;
use std::io::{self, Write};

use comfy_table::{ContentArrangement, Table, presets};
use serde_json::Value;

/// Prints text as it is.
pub fn text(text: &str) -> anyhow::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes())?;
    out.flush()?;
    Ok(())
}

/// Prints a line.
pub fn line(line: &str) -> anyhow::Result<()> {
    text(&format!("{line}\n"))
}

/// Prints what a command found: a table of `rows` under `columns`, or `json`.
pub fn found(format: Format, columns: &[&str], rows: Vec<Vec<String>>, json: &Value) -> anyhow::Result<()> {
    match format {
        Format::Json => line(&json.to_string()),
        Format::Table => text(&table(columns, rows)),
    }
}

/// Prints objects: all of each as JSON, or some of their members as [`table_of`] does.
pub fn listed(format: Format, columns: &[&str], objects: Vec<Value>) -> anyhow::Result<()> {
    match format {
        Format::Json => line(&Value::Array(objects).to_string()),
        Format::Table => text(&table_of(columns, &objects)),
    }
}

/// Views as objects.
pub fn values(views: &[impl serde::Serialize]) -> Vec<Value> {
    views.iter().map(|view| serde_json::json!(view)).collect()
}

/// Prints a page for people, or `json`.
pub fn either(format: Format, page: &str, json: &Value) -> anyhow::Result<()> {
    match format {
        Format::Json => line(&json.to_string()),
        Format::Table => text(page),
    }
}

/// A table of members of objects. A column is headed by its member's name in capitals, unless it says `member as HEADING`.
pub fn table_of(columns: &[&str], objects: &[Value]) -> String {
    let columns = columns
        .iter()
        .map(|it| it.split_once(" as ").unwrap_or((*it, *it)));
    let (members, headings): (Vec<&str>, Vec<&str>) = columns.unzip();
    let headings: Vec<String> = headings.into_iter().map(str::to_uppercase).collect();
    let headings: Vec<&str> = headings.iter().map(String::as_str).collect();
    let row = |object: &Value| members.iter().map(|member| cell(&object[*member])).collect();
    table(&headings, objects.iter().map(row).collect())
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(items) => or_dash(joined(items.iter().map(cell), ",")),
        other => other.to_string(),
    }
}

/// Prints what a command did: a sentence, or `json`.
pub fn done(format: Format, sentence: &str, json: &Value) -> anyhow::Result<()> {
    match format {
        Format::Json => line(&json.to_string()),
        Format::Table => line(sentence),
    }
}

/// A table without lines: columns in capitals, cells side by side, nothing at the ends of lines.
pub fn table(columns: &[&str], rows: Vec<Vec<String>>) -> String {
    let mut table = Table::new();
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Disabled)
        .set_header(columns)
        .add_rows(rows.iter().map(|row| row.iter().map(|cell| harmless(cell))));
    for column in table.column_iter_mut() {
        column.set_padding((0, 3));
    }
    let lines = table.lines().map(|line| line.trim_end().to_owned() + "\n");
    lines.collect()
}

/// A value, or a dash.
pub fn dash(value: Option<impl ToString>) -> String {
    value.map_or("-".to_owned(), |value| value.to_string())
}

/// A text, or a dash where it is empty.
pub fn or_dash(text: String) -> String {
    if text.is_empty() { "-".to_owned() } else { text }
}

/// The first `most` names of so many, and how many more there are.
pub fn some_of(names: &[String], count: usize, most: usize) -> String {
    let first = &names[..names.len().min(most)];
    match count.saturating_sub(first.len()) {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// Things in one text, with something between them.
pub fn joined(items: impl IntoIterator<Item: ToString>, between: &str) -> String {
    let texts: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    texts.join(between)
}

/// Any client may choose the name of a group or a member: it must not steer the terminal of whoever looks.
pub fn harmless(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

/// How results are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable tables and text
    #[default]
    Table,
    /// JSON: one value, or one value per line for streaming output
    Json,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_shows_members_of_objects() {
        let object = serde_json::json!({ "id": "a", "isr": [1, 2], "adding": [], "lag": null, "other": 7 });
        let expected = "ID   IN SYNC   ADDING   LAG\na    1,2       -        -\n";
        assert_eq!(
            table_of(&["id", "isr as IN SYNC", "adding", "lag"], &[object]),
            expected
        );
    }

    #[test]
    fn a_table_is_columns_and_rows_and_nothing_else() {
        let rows = vec![
            vec!["orders".to_owned(), "3".to_owned()],
            vec!["a-topic-with-a-long-name".to_owned(), "12".to_owned()],
        ];
        let expected = "\
TOPIC                      PARTITIONS
orders                     3
a-topic-with-a-long-name   12
";
        assert_eq!(table(&["TOPIC", "PARTITIONS"], rows), expected);
        assert_eq!(
            table(&["A"], vec![vec!["\x1b[0\nb".into()]]),
            "A\n\u{fffd}[0\u{fffd}b\n"
        );
    }
}
