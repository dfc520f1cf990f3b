//! Keys, values and headers as columns: their shape is told from a sample, and JSON becomes Arrow's arrays.

use std::sync::Arc;

use datafusion::arrow::array::{
    ArrayRef, BooleanArray, Float64Array, Int64Array, ListArray, StringArray, StructArray,
};
use datafusion::arrow::buffer::{NullBuffer, OffsetBuffer};
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, Fields};
use datafusion::error::Result;
use serde_json::Value;

/// An object with more names than this is a map by some id, and is taken as text.
const FIELDS: usize = 500;

/// What all values of a sample have in common.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Shape {
    /// Nothing but nulls so far.
    #[default]
    Unknown,
    Boolean,
    Integer,
    Float,
    /// Also of values that have nothing in common: those are JSON text.
    Text,
    /// Objects with too many names: text, whatever comes after them.
    Wide,
    List(Box<Shape>),
    Object(Vec<(String, Shape)>),
}

impl Shape {
    pub(crate) fn of<'a>(sample: impl Iterator<Item = &'a Value>) -> Shape {
        let mut shape = Shape::Unknown;
        sample.for_each(|value| shape.widen(value));
        shape
    }

    fn widen(&mut self, value: &Value) {
        match (&mut *self, value) {
            (_, Value::Null) | (Shape::Wide, _) | (Shape::Float, Value::Number(_)) => {}
            (Shape::Unknown | Shape::Boolean, Value::Bool(_)) => *self = Shape::Boolean,
            (Shape::Unknown | Shape::Integer, Value::Number(number)) => {
                *self = if number.is_i64() {
                    Shape::Integer
                } else {
                    Shape::Float
                };
            }
            (Shape::Unknown, Value::Array(items)) => *self = Shape::List(Box::new(Shape::of(items.iter()))),
            (Shape::List(item), Value::Array(items)) => items.iter().for_each(|it| item.widen(it)),
            (Shape::Object(fields), Value::Object(members)) if members.len() <= FIELDS => {
                for (name, member) in members {
                    match fields.iter_mut().find(|(known, _)| known == name) {
                        Some((_, shape)) => shape.widen(member),
                        None => fields.push((name.clone(), Shape::of([member].into_iter()))),
                    }
                }
                if fields.len() > FIELDS {
                    *self = Shape::Wide;
                }
            }
            // One odd record must not take the fields from all others.
            (Shape::Object(_), odd) if !odd.is_object() => {}
            (_, Value::Object(members)) if members.len() <= FIELDS => {
                *self = Shape::Object(Vec::new());
                self.widen(value);
            }
            (_, Value::Object(_)) => *self = Shape::Wide,
            _ => *self = Shape::Text,
        }
    }

    pub(crate) fn data_type(&self) -> DataType {
        match self {
            Shape::Boolean => DataType::Boolean,
            Shape::Integer => DataType::Int64,
            Shape::Float => DataType::Float64,
            Shape::List(item) => DataType::List(item.field("item")),
            Shape::Object(fields) if !fields.is_empty() => {
                DataType::Struct(fields.iter().map(|(name, shape)| shape.field(name)).collect())
            }
            Shape::Unknown | Shape::Text | Shape::Wide | Shape::Object(_) => DataType::Utf8,
        }
    }

    pub(crate) fn field(&self, name: &str) -> FieldRef {
        Arc::new(Field::new(name, self.data_type(), true))
    }
}

/// Values as an array of a type that [`Shape`] has chosen. What does not fit is null, and counted in `misfits`.
pub(crate) fn array(data_type: &DataType, values: &[&Value], misfits: &mut usize) -> Result<ArrayRef> {
    let each = values.iter().copied();
    let array: ArrayRef = match data_type {
        DataType::Boolean => Arc::new(each.map(Value::as_bool).collect::<BooleanArray>()),
        DataType::Int64 => Arc::new(each.map(Value::as_i64).collect::<Int64Array>()),
        DataType::Float64 => Arc::new(each.map(Value::as_f64).collect::<Float64Array>()),
        DataType::List(item) => Arc::new(lists(item, values, misfits)?),
        DataType::Struct(fields) => Arc::new(objects(fields, values, misfits)?),
        _ => Arc::new(each.map(text).collect::<StringArray>()),
    };
    *misfits += array.null_count() - values.iter().filter(|value| value.is_null()).count();
    Ok(array)
}

/// A text as it is, anything else as JSON.
pub(crate) fn text(value: &Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}

fn lists(item: &FieldRef, values: &[&Value], misfits: &mut usize) -> Result<ListArray> {
    let lists = || values.iter().map(|value| value.as_array());
    let items: Vec<_> = lists().flatten().flatten().collect();
    Ok(ListArray::try_new(
        Arc::clone(item),
        OffsetBuffer::from_lengths(lists().map(|list| list.map_or(0, Vec::len))),
        array(item.data_type(), &items, misfits)?,
        Some(lists().map(|list| list.is_some()).collect::<NullBuffer>()),
    )?)
}

fn objects(fields: &Fields, values: &[&Value], misfits: &mut usize) -> Result<StructArray> {
    let members = fields.iter().map(|field| {
        let members: Vec<_> = values.iter().map(|value| &value[field.name()]).collect();
        array(field.data_type(), &members, misfits)
    });
    let members = members.collect::<Result<_>>()?;
    let present = values.iter().map(|value| value.is_object()).collect();
    Ok(StructArray::try_new(fields.clone(), members, Some(present))?)
}
