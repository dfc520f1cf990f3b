//! Topics as the engine gets them: samples, and readings of the parts that a query needs. It sees masked records alone.

use std::ops::RangeInclusive;

use client::IsolationLevel;
use schemas::dynamic::Style;
use serde_json::{Map, Value, json};
use web::{Refusal, User};

use super::pipe::Needed;
use crate::messages::{Bound, Format, Part, Reader, Reading, Record, Source, Span, check_topic, hex};

/// What is taken from each end of a topic: so many records, of so many partitions, while there is room.
const SAMPLE_RECORDS: usize = 200;
const SAMPLE_PARTITIONS: usize = 16;
const SAMPLE_BYTES: usize = 2 << 20;
/// Fields that nest deeper go as the text of their JSON: the engine recurses, and its parser stops at 128 levels.
const DEPTH: usize = 32;

/// A record as it goes through the pipe.
pub(super) struct Line {
    pub(super) json: String,
    /// Why its key or value is not what it seems to be.
    pub(super) problem: Option<String>,
}

impl From<Record> for Line {
    fn from(record: Record) -> Line {
        let problem = [&record.value, &record.key]
            .into_iter()
            .find_map(|part| part.as_ref()?.problem.clone());
        let headers = record.headers.into_iter();
        let headers: Map<_, _> = headers.map(|it| (it.name, value(it.value))).collect();
        let fields = [
            record.partition.into(),
            record.offset.into(),
            record.timestamp.into(),
            value(record.key),
            value(record.value),
            headers.into(),
        ];
        Line {
            json: Value::from(fields).to_string(),
            problem,
        }
    }
}

fn value(part: Option<Part>) -> Value {
    let Some(part) = part else { return Value::Null };
    match (part.fields, part.bytes) {
        // A guess would give some bytes of a topic fields, and others none.
        (_, Some(bytes)) if part.format == Format::RawProtobuf => hex(&bytes).into(),
        (Some(fields), _) if is_within(&fields, DEPTH) => fields,
        _ => part.text.into(),
    }
}

fn is_within(value: &Value, depth: usize) -> bool {
    match value {
        Value::Array(items) => depth > 0 && items.iter().all(|it| is_within(it, depth - 1)),
        Value::Object(fields) => depth > 0 && fields.values().all(|it| is_within(it, depth - 1)),
        _ => true,
    }
}

/// A reader of what is committed now, from a bound on.
async fn reader(source: &Source, user: &User, topic: &str, from: Bound) -> Result<Reader, Refusal> {
    check_topic(topic)?;
    let reading = Reading {
        isolation: IsolationLevel::ReadCommitted,
        ..Reading::default()
    };
    let reader = source
        .read(user, topic, &[], (from, Bound::Open), reading)
        .await?;
    Ok(reader.in_style(Style::Numbers))
}

/// Some of the oldest records and some of the newest.
pub(super) async fn sample(source: &Source, user: &User, topic: &str) -> Result<Vec<Line>, Refusal> {
    let mut reader = reader(source, user, topic, Bound::Open).await?;
    let all = reader.rest();
    let step = all.len().div_ceil(SAMPLE_PARTITIONS).max(1);
    let spans: Vec<Span> = all.into_iter().step_by(step).collect();
    let each = (SAMPLE_RECORDS / spans.len().max(1)) as i64;
    let oldest = |span: Span, width: i64| Span {
        to: span.to.min(span.from.saturating_add(width)),
        ..span
    };
    let newest = |span: Span, width: i64| Span {
        from: span.from.max(span.to.saturating_sub(width)),
        ..span
    };
    let mut lines = end(&mut reader, &spans, each, oldest).await?;
    let behind = spans.iter().map(|it| Span {
        from: oldest(*it, each).to,
        ..*it
    });
    lines.extend(end(&mut reader, &behind.collect::<Vec<_>>(), each, newest).await?);
    Ok(lines)
}

/// The records of so many offsets at one end. It looks further where compaction or transactions have left none there.
async fn end(
    reader: &mut Reader,
    spans: &[Span],
    mut width: i64,
    cut: fn(Span, i64) -> Span,
) -> Result<Vec<Line>, Refusal> {
    loop {
        reader.follow(spans.iter().map(|it| cut(*it, width)).collect())?;
        let (mut lines, mut bytes) = (Vec::new(), 0);
        while lines.len() < SAMPLE_RECORDS
            && bytes < SAMPLE_BYTES
            && reader.fetch(&(i64::MIN..=i64::MAX)).await?
        {
            let more: Vec<Line> = reader.decoded().await?;
            bytes += more.iter().map(|it| it.json.len()).sum::<usize>();
            lines.extend(more);
        }
        if !lines.is_empty() || spans.iter().all(|it| it.size() <= width) {
            lines.truncate(SAMPLE_RECORDS);
            return Ok(lines);
        }
        width = width.saturating_mul(16);
    }
}

/// One reading of a topic, up to where its partitions ended when it began.
pub(super) struct Scan {
    reader: Reader,
    times: RangeInclusive<i64>,
}

impl Scan {
    pub(super) async fn open(
        source: &Source,
        user: &User,
        topic: &str,
        part: &Needed,
    ) -> Result<Scan, Refusal> {
        // Timestamps need not rise, so no offset is known to be behind the last record of a time.
        let from = part
            .times
            .from
            .filter(|it| *it > 0)
            .map_or(Bound::Open, Bound::Time);
        let mut reader = reader(source, user, topic, from).await?;
        let mut spans = reader.rest();
        if let Some(partitions) = &part.partitions {
            spans.retain(|it| partitions.contains(&it.partition.into()));
        }
        for span in &mut spans {
            span.from = span.from.max(part.offsets.from.unwrap_or(0));
            span.to = span.to.min(part.offsets.to.unwrap_or(i64::MAX).saturating_add(1));
        }
        reader.follow(spans)?;
        Ok(Scan {
            reader,
            times: part.times.from.unwrap_or(i64::MIN)..=part.times.to.unwrap_or(i64::MAX),
        })
    }

    /// How many records it has looked at.
    pub(super) fn read(&self) -> i64 {
        self.reader.scanned()
    }

    /// How many offsets it has yet to.
    pub(super) fn left(&self) -> i64 {
        let rest = self.reader.rest();
        rest.iter().fold(0, |sum, it| sum.saturating_add(it.size()))
    }

    /// Some more records, about a megabyte at most, and maybe none; `None` at the end.
    pub(super) async fn records(&mut self) -> Result<Option<Vec<Line>>, Refusal> {
        if !self.reader.fetch(&self.times).await? {
            return Ok(None);
        }
        self.reader.decoded().await.map(Some)
    }

    /// The same without keys, values and headers.
    pub(super) async fn places(&mut self) -> Result<Option<Vec<Line>>, Refusal> {
        if !self.reader.fetch(&self.times).await? {
            return Ok(None);
        }
        let line = |(partition, offset, timestamp)| Line {
            json: json!([partition, offset, timestamp, null, null, null]).to_string(),
            problem: None,
        };
        Ok(Some(self.reader.undecoded().into_iter().map(line).collect()))
    }
}
