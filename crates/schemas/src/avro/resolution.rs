//! Avro's schema resolution, from bytes in one schema to bytes in another, and the check that bytes are sound.
//!
//! `apache_avro` resolves values after the writer's schema is forgotten: it knows no aliases and guesses the branches of
//! unions. It also allocates what a length says. So it is given only bytes that were walked here.

use std::mem::discriminant;

use apache_avro::Schema;
use apache_avro::schema::{
    Aliases, EnumSchema, FixedSchema, InnerDecimalSchema, Name, RecordField, RecordSchema, UuidSchema,
};
use client::SerdeError;
use serde_json::Value;

use super::Whole;
use crate::formats::{read_long, write_long};

const DEPTH_MAX: usize = 128;

type Outcome<T = ()> = Result<T, SerdeError>;

/// A schema as it lies in bytes: without names in place of types, and without logical types.
#[derive(Clone, Copy)]
enum Shape<'a> {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(&'a FixedSchema),
    Enum(&'a EnumSchema),
    Array(&'a Schema),
    Map(&'a Schema),
    Union(&'a [Schema]),
    Record(&'a RecordSchema),
}

fn shape<'a>(whole: &'a Whole, schema: &'a Schema) -> Outcome<Shape<'a>> {
    Ok(match schema {
        Schema::Null => Shape::Null,
        Schema::Boolean => Shape::Boolean,
        Schema::Int | Schema::Date | Schema::TimeMillis => Shape::Int,
        Schema::Long
        | Schema::TimeMicros
        | Schema::TimestampMillis
        | Schema::TimestampMicros
        | Schema::TimestampNanos
        | Schema::LocalTimestampMillis
        | Schema::LocalTimestampMicros
        | Schema::LocalTimestampNanos => Shape::Long,
        Schema::Float => Shape::Float,
        Schema::Double => Shape::Double,
        Schema::Bytes | Schema::BigDecimal | Schema::Uuid(UuidSchema::Bytes) => Shape::Bytes,
        Schema::String | Schema::Uuid(UuidSchema::String) => Shape::String,
        Schema::Fixed(fixed) | Schema::Duration(fixed) | Schema::Uuid(UuidSchema::Fixed(fixed)) => {
            Shape::Fixed(fixed)
        }
        Schema::Decimal(decimal) => match &decimal.inner {
            InnerDecimalSchema::Bytes => Shape::Bytes,
            InnerDecimalSchema::Fixed(fixed) => Shape::Fixed(fixed),
        },
        Schema::Enum(symbols) => Shape::Enum(symbols),
        Schema::Array(array) => Shape::Array(&array.items),
        Schema::Map(map) => Shape::Map(&map.types),
        Schema::Union(union) => Shape::Union(union.variants()),
        Schema::Record(record) => Shape::Record(record),
        Schema::Ref { name } => {
            let unknown = || SerdeError::Invalid(format!("the schema does not define `{name}`"));
            return shape(whole, whole.names.get(name).ok_or_else(unknown)?);
        }
    })
}

fn take<'a>(input: &mut &'a [u8], length: usize) -> Outcome<&'a [u8]> {
    input
        .split_off(..length)
        .ok_or_else(|| SerdeError::invalid("unexpected end of data"))
}

fn take_sized<'a>(input: &mut &'a [u8]) -> Outcome<&'a [u8]> {
    let length = usize::try_from(read_long(input)?).unwrap_or(usize::MAX);
    take(input, length)
}

fn write_sized(bytes: &[u8], out: &mut Vec<u8>) {
    write_long(bytes.len() as i64, out);
    out.extend_from_slice(bytes);
}

/// The branch of a union, or the symbol of an enum.
fn choose<'a, T>(input: &mut &[u8], among: &'a [T]) -> Outcome<&'a T> {
    let index = read_long(input)?;
    let chosen = usize::try_from(index).ok().and_then(|index| among.get(index));
    chosen.ok_or_else(|| {
        SerdeError::Invalid(format!(
            "union or enum index {index} is out of range for {} entries",
            among.len()
        ))
    })
}

/// The number of items in the next block of an array or a map; none at the end.
fn block(input: &mut &[u8]) -> Outcome<i64> {
    let count = read_long(input)?;
    if count < 0 {
        read_long(input)?;
    }
    Ok(count.saturating_abs())
}

/// Fails unless the bytes begin with a whole value of the schema.
pub(super) fn check(whole: &Whole, mut input: &[u8]) -> Outcome {
    // Nulls and empty records take no bytes, so that a few could claim any number of them.
    let mut steps = input.len().saturating_mul(16).saturating_add(1 << 16);
    skip(whole, &whole.root, &mut input, &mut steps, 0)
}

fn skip(whole: &Whole, schema: &Schema, input: &mut &[u8], steps: &mut usize, depth: usize) -> Outcome {
    if *steps == 0 || depth > DEPTH_MAX {
        return Err(SerdeError::invalid(
            "the data is nested too deeply, or has too many values for its size",
        ));
    }
    *steps -= 1;
    match shape(whole, schema)? {
        Shape::Null => Ok(()),
        Shape::Boolean => take(input, 1).map(drop),
        Shape::Int | Shape::Long | Shape::Enum(_) => read_long(input).map(drop),
        Shape::Float => take(input, 4).map(drop),
        Shape::Double => take(input, 8).map(drop),
        Shape::Bytes | Shape::String => take_sized(input).map(drop),
        Shape::Fixed(fixed) => take(input, fixed.size).map(drop),
        Shape::Union(branches) => skip(whole, choose(input, branches)?, input, steps, depth + 1),
        Shape::Record(record) => {
            let mut fields = record.fields.iter();
            fields.try_for_each(|field| skip(whole, &field.schema, input, steps, depth + 1))
        }
        many @ (Shape::Array(item) | Shape::Map(item)) => {
            while let count @ 1.. = block(input)? {
                for _ in 0..count {
                    if matches!(many, Shape::Map(_)) {
                        take_sized(input)?;
                    }
                    skip(whole, item, input, steps, depth + 1)?;
                }
            }
            Ok(())
        }
    }
}

/// Appends in the reader's schema what `input` is in the writer's. The input was checked, or written here.
pub(super) fn resolve(writer: &Whole, reader: &Whole, mut input: &[u8], out: &mut Vec<u8>) -> Outcome {
    Resolution { writer, reader, out }.value(&writer.root, &reader.root, &mut input)
}

/// How well what was written fits what is wanted; the best first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Same,
    Renamed,
    Promoted,
}

fn fit_of_names(written: &Name, wanted: &Name, aliases: &Aliases) -> Option<Fit> {
    if written == wanted {
        return Some(Fit::Same);
    }
    let is_alias = aliases
        .iter()
        .flatten()
        .any(|alias| alias.name() == written.name());
    (is_alias || written.name() == wanted.name()).then_some(Fit::Renamed)
}

fn fit(written: Shape<'_>, wanted: Shape<'_>) -> Option<Fit> {
    match (written, wanted) {
        (Shape::Record(from), Shape::Record(to)) => fit_of_names(&from.name, &to.name, &to.aliases),
        (Shape::Enum(from), Shape::Enum(to)) => fit_of_names(&from.name, &to.name, &to.aliases),
        (Shape::Fixed(from), Shape::Fixed(to)) => {
            fit_of_names(&from.name, &to.name, &to.aliases).filter(|_| from.size == to.size)
        }
        (Shape::Int, Shape::Long)
        | (Shape::Int | Shape::Long, Shape::Float)
        | (Shape::Int | Shape::Long | Shape::Float, Shape::Double)
        | (Shape::String, Shape::Bytes)
        | (Shape::Bytes, Shape::String) => Some(Fit::Promoted),
        _ => (discriminant(&written) == discriminant(&wanted)).then_some(Fit::Same),
    }
}

/// Whether the same number would mean something else: another scale, another unit of time.
fn changes_meaning(written: &Schema, wanted: &Schema) -> bool {
    let unit = |schema: &Schema| match schema {
        Schema::Decimal(decimal) => Some(("decimal", decimal.scale)),
        Schema::Date => Some(("days", 0)),
        Schema::TimeMillis | Schema::TimestampMillis | Schema::LocalTimestampMillis => Some(("seconds", 3)),
        Schema::TimeMicros | Schema::TimestampMicros | Schema::LocalTimestampMicros => Some(("seconds", 6)),
        Schema::TimestampNanos | Schema::LocalTimestampNanos => Some(("seconds", 9)),
        _ => None,
    };
    unit(written)
        .zip(unit(wanted))
        .is_some_and(|(from, to)| from != to)
}

fn mismatch(written: &Schema, wanted: &Schema) -> SerdeError {
    let called = |schema: &Schema| {
        schema
            .name()
            .map_or_else(|| schema.to_string(), |name| name.fullname(None))
    };
    SerdeError::Invalid(format!(
        "`{}` cannot be read as `{}`",
        called(written),
        called(wanted)
    ))
}

struct Resolution<'a> {
    writer: &'a Whole,
    reader: &'a Whole,
    out: &'a mut Vec<u8>,
}

impl Resolution<'_> {
    fn value(&mut self, written: &Schema, wanted: &Schema, input: &mut &[u8]) -> Outcome {
        let (from, to) = (shape(self.writer, written)?, shape(self.reader, wanted)?);
        match (from, to) {
            (Shape::Union(branches), _) => return self.value(choose(input, branches)?, wanted, input),
            (_, Shape::Union(branches)) => {
                let fit_of = |branch| fit(from, shape(self.reader, branch).ok()?);
                let fitting = branches
                    .iter()
                    .enumerate()
                    .filter_map(|(index, it)| Some((fit_of(it)?, index)));
                let (_, index) = fitting.min().ok_or_else(|| mismatch(written, wanted))?;
                write_long(index as i64, self.out);
                return self.value(written, &branches[index], input);
            }
            _ if fit(from, to).is_none() || changes_meaning(written, wanted) => {
                return Err(mismatch(written, wanted));
            }
            (Shape::Record(from), Shape::Record(to)) => self.record(from, to, input)?,
            (Shape::Enum(from), Shape::Enum(to)) => {
                let symbol = choose(input, &from.symbols)?;
                let place = |symbol: &String| to.symbols.iter().position(|known| known == symbol);
                let unknown = || {
                    SerdeError::Invalid(format!(
                        "enum `{}` has no symbol `{symbol}` and no default",
                        to.name
                    ))
                };
                let index = place(symbol)
                    .or_else(|| place(to.default.as_ref()?))
                    .ok_or_else(unknown)?;
                write_long(index as i64, self.out);
            }
            (Shape::Array(item), Shape::Array(wanted)) | (Shape::Map(item), Shape::Map(wanted)) => loop {
                let count = block(input)?;
                write_long(count, self.out);
                if count == 0 {
                    break;
                }
                for _ in 0..count {
                    if matches!(from, Shape::Map(_)) {
                        write_sized(take_sized(input)?, self.out);
                    }
                    self.value(item, wanted, input)?;
                }
            },
            (Shape::Int | Shape::Long, Shape::Float) => {
                self.out.extend((read_long(input)? as f32).to_le_bytes())
            }
            (Shape::Int | Shape::Long, Shape::Double) => {
                self.out.extend((read_long(input)? as f64).to_le_bytes())
            }
            (Shape::Float, Shape::Double) => {
                let bytes = take(input, 4)?.try_into().map_err(SerdeError::invalid)?;
                self.out
                    .extend(f64::from(f32::from_le_bytes(bytes)).to_le_bytes());
            }
            _ => {
                let bytes = self.pass(written, input)?;
                self.out.extend_from_slice(bytes);
            }
        }
        Ok(())
    }

    /// Goes past a value, and gives its bytes.
    fn pass<'a>(&self, written: &Schema, input: &mut &'a [u8]) -> Outcome<&'a [u8]> {
        let (before, mut steps) = (*input, usize::MAX);
        skip(self.writer, written, input, &mut steps, 0)?;
        Ok(&before[..before.len() - input.len()])
    }

    fn record(&mut self, from: &RecordSchema, to: &RecordSchema, input: &mut &[u8]) -> Outcome {
        // `input` is at the writer's field `next`. Fields mostly keep their order; for one that does not, it goes back.
        let (start, mut next) = (*input, 0);
        for field in &to.fields {
            let named = |name: &String| {
                let mut indexes = (next..from.fields.len()).chain(0..next);
                indexes.find(|index| from.fields[*index].name == *name)
            };
            let Some(index) = named(&field.name).or_else(|| field.aliases.iter().find_map(named)) else {
                self.default_of(field, 0)?;
                continue;
            };
            if index < next {
                (*input, next) = (start, 0);
            }
            for passed in &from.fields[next..index] {
                self.pass(&passed.schema, input)?;
            }
            let resolved = self.value(&from.fields[index].schema, &field.schema, input);
            resolved.map_err(|error| SerdeError::Invalid(format!("in `{}`: {error}", field.name)))?;
            next = index + 1;
        }
        from.fields[next..]
            .iter()
            .try_for_each(|passed| self.pass(&passed.schema, input).map(drop))
    }

    fn default_of(&mut self, field: &RecordField, depth: usize) -> Outcome {
        let written = field
            .default
            .as_ref()
            .and_then(|json| self.json(&field.schema, json, depth));
        written.ok_or_else(|| {
            SerdeError::Invalid(format!("missing field `{}` has no valid default", field.name))
        })
    }

    /// Appends a value as a schema gives it for a default, if it fits.
    fn json(&mut self, schema: &Schema, json: &Value, depth: usize) -> Option<()> {
        let bytes = || {
            json.as_str()?
                .chars()
                .map(|it| u8::try_from(it).ok())
                .collect::<Option<Vec<u8>>>()
        };
        let real = || json.as_f64().or_else(|| json.as_str()?.parse().ok());
        let depth = (depth < DEPTH_MAX).then_some(depth + 1)?;
        match shape(self.reader, schema).ok()? {
            Shape::Null => json.as_null()?,
            Shape::Boolean => self.out.push(json.as_bool()?.into()),
            Shape::Int | Shape::Long => write_long(json.as_i64()?, self.out),
            Shape::Float => self.out.extend((real()? as f32).to_le_bytes()),
            Shape::Double => self.out.extend(real()?.to_le_bytes()),
            Shape::String => write_sized(json.as_str()?.as_bytes(), self.out),
            Shape::Bytes => write_sized(&bytes()?, self.out),
            Shape::Fixed(fixed) => self
                .out
                .extend(bytes().filter(|bytes| bytes.len() == fixed.size)?),
            Shape::Enum(of) => write_long(
                of.symbols.iter().position(|symbol| json == symbol)? as i64,
                self.out,
            ),
            Shape::Array(item) => {
                for value in json.as_array()? {
                    write_long(1, self.out);
                    self.json(item, value, depth)?;
                }
                self.out.push(0);
            }
            Shape::Map(item) => {
                for (key, value) in json.as_object()? {
                    write_long(1, self.out);
                    write_sized(key.as_bytes(), self.out);
                    self.json(item, value, depth)?;
                }
                self.out.push(0);
            }
            Shape::Union(branches) => {
                let start = self.out.len();
                branches.iter().zip(0..).find_map(|(branch, index)| {
                    self.out.truncate(start);
                    write_long(index, self.out);
                    self.json(branch, json, depth)
                })?;
            }
            Shape::Record(record) => {
                for field in &record.fields {
                    match json.as_object()?.get(&field.name) {
                        Some(value) => self.json(&field.schema, value, depth)?,
                        None => self.default_of(field, depth).ok()?,
                    }
                }
            }
        }
        Some(())
    }
}
