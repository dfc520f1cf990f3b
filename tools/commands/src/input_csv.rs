//! `gracchus produce -i csv`: a JSON object for each row. Types are never guessed: `007` and `1,5` stay strings.

use std::io::Read;

use anyhow::{Context as _, bail, ensure};
use serde::Serializer as _;
use text::csv::Rows;

use super::moves::plan::repeated;
use crate::input_source::{NumberedLines, Source, explained, line_bytes_max};

/// Reads the value of `--csv-separator`.
pub(super) fn separator(text: &str) -> Result<u8, &'static str> {
    match text.as_bytes() {
        b"\\t" => Ok(b'\t'),
        [byte] if !b"\"\r\n".contains(byte) => Ok(*byte),
        _ => Err("expected one ASCII character other than a quote, or \\t"),
    }
}

/// The objects, each with the number of the line on which its row starts.
pub(super) fn objects<'a>(
    input: impl Read + 'a,
    source: &Source,
    warn: fn(&str),
) -> anyhow::Result<NumberedLines<'a>> {
    let (source, size) = (source.clone(), source.max_request_size);
    let mut rows = Rows::new(input, line_bytes_max(size));
    if let Some(separator) = source.csv_separator {
        rows = rows.with_separator(separator);
    }
    let mut rows = rows.map(move |row| row.map_err(|error| explained(error, size)));
    let Some(header) = rows.next().transpose()? else {
        return Ok(Box::new(std::iter::empty()));
    };
    let names: Vec<String> = header.fields.iter().map(|name| name.trim().to_owned()).collect();
    if let Some(name) = repeated(&names).iter().find(|name| !name.is_empty()) {
        bail!(
            "line {}: duplicate column {name:?} in the header row",
            header.line
        );
    }
    if let Some(name) = names.iter().find(|name| name.parse::<f64>().is_ok()) {
        warn(&format!(
            "line {} is read as the header row, although {name:?} looks like data",
            header.line
        ));
    }
    // In `id, name` the blank belongs to the separator.
    let is_spaced = header
        .fields
        .iter()
        .skip(1)
        .all(|name| name.is_empty() || name.starts_with(' '));
    Ok(Box::new(rows.map(move |row| {
        let mut row = row?;
        if row.fields == header.fields {
            warn(&format!(
                "line {} repeats the header row, and is written as a record",
                row.line
            ));
        }
        for field in row.fields.iter_mut().skip(1) {
            if is_spaced && field.starts_with(' ') {
                field.remove(0);
                ensure!(
                    !field.starts_with('"'),
                    "line {}: remove the space before the opening quote",
                    row.line
                );
            }
        }
        let object = object(&names, &row.fields, &source).with_context(|| {
            format!(
                "line {} does not match the header row on line {}",
                row.line, header.line
            )
        })?;
        Ok((row.line as u64, object))
    })))
}

fn object(names: &[String], fields: &[String], source: &Source) -> anyhow::Result<Vec<u8>> {
    for (at, field) in fields.iter().enumerate() {
        let has_name = names.get(at).is_some_and(|name| !name.is_empty());
        ensure!(
            has_name || field.trim().is_empty(),
            "column {} has a value but no name (the header must be the first row)",
            at + 1
        );
    }
    if let Some(name) = names.iter().skip(fields.len()).find(|name| !name.is_empty()) {
        bail!("column {name:?} is missing");
    }
    // A title above the header hides the separator.
    if let ([_], [field], None) = (names, fields, source.csv_separator) {
        ensure!(
            !field.contains([';', '\t', '|']),
            "the row seems to have several columns; remove any title above the header, or set \
             --csv-separator"
        );
    }
    let columns = names.iter().zip(fields).filter(|(name, _)| !name.is_empty());
    let members = columns.map(|(name, field)| (name, (source.null.as_ref() != Some(field)).then_some(field)));
    let mut json = Vec::new();
    serde_json::Serializer::new(&mut json).collect_map(members)?;
    Ok(json)
}
