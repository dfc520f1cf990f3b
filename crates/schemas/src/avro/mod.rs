//! Avro: a type of serde's with its schema, or any value with the schema that it was written in.

mod resolution;
mod weight;

use std::borrow::Cow;
use std::cell::Cell;
use std::sync::Arc;

use apache_avro::Schema;
use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{Names, ResolvedSchema};
use apache_avro::types::Value;
use apache_avro::writer::datum::GenericDatumWriter;
use client::{Decode, Encode, Encoded, SerdeContext, SerdeError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::formats::{
    Definition, Parsed, PerType, fingerprint, read_header, read_long, write_header, write_long,
};
use crate::protocol::SchemaType;

/// A type with an Avro schema. A struct's Serde name must match its record name, without the namespace.
pub trait AvroType {
    /// Returns the schema. Called once; it must always return the same schema.
    fn schema() -> Definition;
}

impl<T: AvroType + ?Sized> AvroType for &T {
    fn schema() -> Definition {
        T::schema()
    }
}

macro_rules! primitives {
    ($($type:ty: $name:literal),*) => {
        $(impl AvroType for $type {
            fn schema() -> Definition {
                Definition::new(concat!('"', $name, '"'))
            }
        })*
    };
}

primitives!(bool: "boolean", i32: "int", i64: "long", f32: "float", f64: "double", str: "string", String: "string");

/// An Avro key or value, prefixed with its schema id.
///
/// Data with a different writer schema is read with Avro schema resolution (defaults, aliases, promotions,
/// unions), which costs an extra pass. With `use.latest.version`, written data is converted to the latest
/// schema by the same rules. `apache_avro::util::max_decode_recursion_depth` limits nesting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Avro<T>(pub T);

/// A parsed Avro schema. Cheap to clone.
#[derive(Clone, Debug)]
pub struct AvroSchema(Arc<Whole>);

#[derive(Debug)]
struct Whole {
    definition: Definition,
    root: Schema,
    imported: Vec<Schema>,
    names: Names,
    full_name: Option<String>,
    /// The same for texts that differ in white space and the order of keys: a registry rewrites them.
    form: u128,
}

impl Parsed for Whole {
    const TYPE: SchemaType = SchemaType::Avro;

    fn parse(definition: Definition) -> Result<Whole, String> {
        weight::check(&definition)?;
        let texts = definition
            .needs()
            .into_iter()
            .map(|import| import.definition.text());
        let (root, imported) =
            Schema::parse_str_with_list(definition.text(), texts).map_err(|error| error.to_string())?;
        let all: Vec<&Schema> = imported.iter().chain([&root]).collect();
        let form = fingerprint(serde_json::to_string(&all).map_err(|error| error.to_string())?);
        let resolved = ResolvedSchema::new_with_schemata(all).map_err(|error| error.to_string())?;
        let names = resolved.get_names().iter();
        let names = names
            .map(|(name, schema)| (name.clone(), (*schema).clone()))
            .collect();
        let full_name = root.name().map(|name| name.fullname(None));
        Ok(Whole {
            definition,
            root,
            imported,
            names,
            full_name,
            form,
        })
    }
}

impl Whole {
    fn resolved(&self) -> apache_avro::AvroResult<ResolvedSchema<'_>> {
        ResolvedSchema::new_with_schemata(self.imported.iter().chain([&self.root]).collect())
    }

    fn reader(&self) -> apache_avro::AvroResult<GenericDatumReader<'_>> {
        GenericDatumReader::builder(&self.root)
            .resolved_writer_schemata(self.resolved()?)
            .build()
    }

    fn writer(&self) -> apache_avro::AvroResult<GenericDatumWriter<'_>> {
        GenericDatumWriter::builder(&self.root)
            .resolved_schemata(self.resolved()?)
            .build()
    }

    /// Appends the header, and what `write` gives in this schema.
    fn write(
        &self,
        context: &SerdeContext<'_>,
        out: &mut Vec<u8>,
        write: impl FnOnce(&mut Vec<u8>) -> apache_avro::AvroResult<usize>,
    ) -> Result<Encoded, SerdeError> {
        let latest = write_header::<Whole>(context, &self.definition, self.full_name.as_deref(), out)?;
        let (target, start) = (latest.as_deref().unwrap_or(self), out.len());
        if target.form == self.form {
            write(out).map_err(SerdeError::invalid)?;
        } else {
            with_scratch(|own| {
                write(own).map_err(SerdeError::invalid)?;
                resolution::resolve(self, target, own, out)
            })?;
        }
        if matches!(target.root, Schema::Bytes) {
            let mut rest = &out[start..];
            read_long(&mut rest)?;
            let end = out.len() - rest.len();
            out.drain(start..end);
        }
        Ok(Encoded::Present)
    }

    /// A payload as Avro has it, and sound. Confluent's serializers leave the length out where the schema is just `bytes`.
    fn datum<'a>(&self, payload: &'a [u8]) -> Result<Cow<'a, [u8]>, SerdeError> {
        if !matches!(self.root, Schema::Bytes) {
            return resolution::check(self, payload).map(|()| payload.into());
        }
        let mut datum = Vec::new();
        write_long(payload.len() as i64, &mut datum);
        datum.extend_from_slice(payload);
        Ok(datum.into())
    }
}

fn with_scratch<T>(run: impl FnOnce(&mut Vec<u8>) -> T) -> T {
    thread_local! {
        static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
    }
    let mut scratch = SCRATCH.try_with(Cell::take).unwrap_or_default();
    scratch.clear();
    let outcome = run(&mut scratch);
    if scratch.capacity() <= 1 << 20 {
        let _ = SCRATCH.try_with(|kept| kept.set(scratch));
    }
    outcome
}

/// The schema of a type, ready to be used.
struct Own {
    whole: &'static Whole,
    reader: GenericDatumReader<'static>,
    writer: GenericDatumWriter<'static>,
}

fn own<T: AvroType>() -> Result<&'static Own, SerdeError> {
    static ALL: PerType<Own> = PerType::new();
    ALL.get(T::schema, |definition| {
        let whole: &Whole = Box::leak(Box::new(Whole::parse(definition)?));
        Ok(Own {
            whole,
            reader: whole.reader().map_err(|error| error.to_string())?,
            writer: whole.writer().map_err(|error| error.to_string())?,
        })
    })
}

impl<T: AvroType + Serialize> Encode for Avro<T> {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        let own = own::<T>()?;
        own.whole
            .write(context, out, |out| own.writer.write_ser(out, &self.0))
    }
}

impl<T: AvroType + DeserializeOwned> Decode for Avro<T> {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Avro<T>, SerdeError> {
        let (written, payload) = read_header::<Whole>(context, bytes)?;
        let (own, datum) = (own::<T>()?, written.datum(payload)?);
        let read = |mut datum: &[u8]| {
            own.reader
                .read_deser(&mut datum)
                .map(Avro)
                .map_err(SerdeError::invalid)
        };
        if written.form == own.whole.form {
            return read(&datum);
        }
        with_scratch(|resolved| {
            resolution::resolve(&written, own.whole, &datum, resolved)?;
            read(resolved)
        })
    }
}

impl AvroSchema {
    /// Parses a schema. Fails if it is invalid.
    pub fn parse(definition: Definition) -> Result<AvroSchema, SerdeError> {
        Whole::parse(definition)
            .map(|whole| AvroSchema(Arc::new(whole)))
            .map_err(SerdeError::Invalid)
    }

    /// Returns the schema text and its references.
    pub fn definition(&self) -> &Definition {
        &self.0.definition
    }

    /// Returns the root schema, in which referenced types appear by name.
    pub fn root(&self) -> &Schema {
        &self.0.root
    }
}

impl PartialEq for AvroSchema {
    fn eq(&self, other: &AvroSchema) -> bool {
        self.0.form == other.0.form
    }
}

/// A generic Avro key or value, for schemas known only at run time. It is read with its writer schema. Slower
/// than [`Avro`]: every field is allocated, and the schema is traversed for each record.
#[derive(Clone, Debug, PartialEq)]
pub struct AvroValue {
    /// The value's schema.
    pub schema: AvroSchema,
    /// The value, which is validated on serialization.
    pub value: Value,
}

impl Encode for AvroValue {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        let whole = &self.schema.0;
        whole.write(context, out, |out| {
            whole.writer()?.write_value_ref(out, &self.value)
        })
    }
}

impl Decode for AvroValue {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<AvroValue, SerdeError> {
        let (written, payload) = read_header::<Whole>(context, bytes)?;
        let datum = written.datum(payload)?;
        let value = written
            .reader()
            .and_then(|reader| reader.read_value(&mut &datum[..]));
        Ok(AvroValue {
            value: value.map_err(SerdeError::invalid)?,
            schema: AvroSchema(written),
        })
    }
}
