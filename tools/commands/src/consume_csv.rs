//! `gracchus consume -o csv`: a row for each record. No cell is a formula to a spreadsheet.

use std::borrow::Cow;

use gracchus_terminal::output::harmless;
use text::csv::{COLUMNS_MAX, without_formulas};

use crate::json_path::{self, Members};
use crate::record_format::{self, as_base64};
use crate::schema::decoding::{Decoded, Message};

/// Those of the console's export.
pub(crate) const DEFAULT_COLUMNS: &str = "partition,offset,timestamp,key,value,headers";

#[derive(Debug, PartialEq, Eq)]
enum Content {
    Topic,
    Partition,
    Offset,
    Timestamp,
    Key,
    Value,
    Headers,
    Header(String),
    KeyField(String),
    ValueField(String),
    /// Becomes a column for each field of the first value.
    AllFields,
}

#[derive(Debug)]
struct Column {
    title: String,
    content: Content,
    was_found: bool,
}

#[derive(Debug)]
pub(crate) struct Csv {
    columns: Vec<Column>,
    has_header: bool,
    /// With `value.*`, the fields that have a column, sorted.
    fields: Option<Vec<String>>,
    /// Records whose value is not whole in those columns, and what the first lacks.
    incomplete: (u64, String),
}

impl Csv {
    pub(crate) fn new(columns: &str) -> Result<Csv, String> {
        let column = |title: &str| {
            let content = match title.split_once('.').unwrap_or((title, "")) {
                ("topic", "") => Content::Topic,
                ("partition", "") => Content::Partition,
                ("offset", "") => Content::Offset,
                ("timestamp", "") => Content::Timestamp,
                ("key", "") => Content::Key,
                ("value", "") => Content::Value,
                ("headers", "") => Content::Headers,
                ("value", "*") => Content::AllFields,
                ("headers", name) => Content::Header(name.to_owned()),
                ("key", path) => Content::KeyField(path.to_owned()),
                ("value", path) => Content::ValueField(path.to_owned()),
                _ => {
                    return Err(format!(
                        "unknown column `{title}`; expected topic,{DEFAULT_COLUMNS}, or a field such as value.{title}"
                    ));
                }
            };
            Ok(Column {
                title: title.to_owned(),
                content,
                was_found: !title.contains('.'),
            })
        };
        let columns = columns
            .split(',')
            .map(str::trim)
            .map(column)
            .collect::<Result<_, _>>()?;
        Ok(Csv {
            columns,
            has_header: false,
            fields: None,
            incomplete: Default::default(),
        })
    }

    pub(crate) fn write(&mut self, message: &Message<'_>, out: &mut Vec<u8>) {
        let needs_fields = self
            .columns
            .iter()
            .any(|it| matches!(it.content, Content::ValueField(_) | Content::AllFields));
        let fields = message
            .value()
            .filter(|_| needs_fields)
            .and_then(|json| json_path::members(json).ok());
        if !self.has_header {
            self.expand(fields.as_ref());
            self.header(out);
        }
        if let (Some(known), Some(_)) = (&self.fields, message.value()) {
            let lacking = match &fields {
                Some(fields) => fields
                    .iter()
                    .find(|it| known.binary_search(&it.0).is_err())
                    .map(|it| format!("field `{:.60}`", it.0)),
                None => Some("a value that is not a JSON object".to_owned()),
            };
            self.incomplete = lacking
                .map(|it| (self.incomplete.0 + 1, it))
                .unwrap_or_else(|| std::mem::take(&mut self.incomplete));
        }
        let cells = self.columns.iter_mut().map(|column| {
            let cell = cell(&column.content, message, fields.as_ref());
            column.was_found |= cell.is_some();
            cell.unwrap_or_default()
        });
        row(cells, out);
    }

    fn expand(&mut self, first: Option<&Members<'_>>) {
        let Some(at) = self
            .columns
            .iter()
            .position(|it| it.content == Content::AllFields)
        else {
            return;
        };
        let Some(first) = first.filter(|it| (1..=COLUMNS_MAX).contains(&it.len())) else {
            eprintln!(
                "warning: the first value has no fields, so value.* is one column; name the fields in --columns"
            );
            self.columns[at] = Column {
                title: "value".to_owned(),
                content: Content::Value,
                was_found: true,
            };
            return;
        };
        let taken = Vec::from_iter(self.columns.iter().map(|it| it.title.clone()));
        let columns = first.iter().map(|(name, _)| Column {
            title: if taken.contains(name) {
                format!("value.{name}")
            } else {
                name.clone()
            },
            content: Content::ValueField(name.clone()),
            was_found: true,
        });
        self.columns.splice(at..=at, columns);
        self.fields
            .insert(first.iter().map(|it| it.0.clone()).collect())
            .sort();
    }

    fn header(&mut self, out: &mut Vec<u8>) {
        self.has_header = true;
        row(self.columns.iter().map(|it| Cow::from(&it.title)), out);
    }

    /// Warns of what the file lacks. An empty result still gets its header row.
    pub(crate) fn finish(&mut self, out: &mut Vec<u8>) {
        if !self.has_header {
            return self.header(out);
        }
        for column in self.columns.iter().filter(|it| !it.was_found) {
            eprintln!("warning: no record has {}", column.title);
        }
        if let (count @ 1.., example) = &self.incomplete {
            let (records, example) = (model::counted(*count, "record"), harmless(example));
            eprintln!(
                "warning: value.* omits data of {records}, such as {example}; name the fields in --columns, or add `value`"
            );
        }
    }
}

fn cell<'a>(
    content: &Content,
    message: &'a Message<'_>,
    fields: Option<&Members<'a>>,
) -> Option<Cow<'a, str>> {
    let record = message.record;
    let field = |object: &Members<'a>, path| {
        Some(json_path::text(json_path::field(object, path)?.get()).unwrap_or_default())
    };
    let part = |decoded: &'a Option<Decoded>, bytes: Option<&'a [u8]>| match decoded {
        Some(decoded) => json_path::text(&decoded.json),
        None => bytes.map(text),
    };
    Some(match content {
        Content::Topic => (&*record.partition.topic).into(),
        Content::Partition => record.partition.partition.to_string().into(),
        Content::Offset => record.offset.to_string().into(),
        Content::Timestamp => jiff::Timestamp::from_millisecond(record.timestamp)
            .map_or_else(|_| record.timestamp.to_string(), |it| format!("{it:.3}"))
            .into(),
        Content::Key => part(&message.key, message.key())?,
        Content::Value | Content::AllFields => part(&message.value, message.value())?,
        Content::Headers => {
            let mut json = Vec::new();
            record_format::headers(record, &mut json).ok()?;
            String::from_utf8(json).ok()?.into()
        }
        Content::Header(name) => text(&record.headers.iter().filter(|it| it.key == *name).last()?.value?)
            .into_owned()
            .into(),
        Content::KeyField(path) => field(&json_path::members(message.key()?).ok()?, path)?,
        Content::ValueField(path) => field(fields?, path)?,
    })
}

fn text(bytes: &[u8]) -> Cow<'_, str> {
    str::from_utf8(bytes)
        .ok()
        .filter(|it| !it.contains('\0'))
        .map_or_else(|| as_base64(bytes).into(), Cow::from)
}

fn row<'a>(cells: impl Iterator<Item = Cow<'a, str>>, out: &mut Vec<u8>) {
    let line = text::csv::line(cells.map(|cell| without_formulas(&cell)));
    // Readers skip an empty line.
    out.extend_from_slice(if line.is_empty() { b"\"\"" } else { line.as_bytes() });
    out.push(b'\n');
}
