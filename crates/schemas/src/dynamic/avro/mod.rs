//! Avro's types as a table, in which a name is a place: no schema can unfold. Whether a schema is fit to be registered is
//! not judged here.

mod logical;
pub(super) mod numbers;
mod read;
mod write;

use std::collections::HashMap;

use serde_json::Value;

use super::row::{Cells, Column};
use super::{Budget, MEMBER_BYTES, NAME_BYTES_MAX, Resolved, json};
use logical::Logical;
pub(super) use read::decode;
pub(super) use write::encode;

pub(super) struct Types {
    all: Vec<Type>,
    root: usize,
    /// Of its types and their names.
    pub(super) weight: usize,
}

struct Type {
    /// What a union calls it.
    name: String,
    shape: Shape,
    logical: Option<Logical>,
}

enum Shape {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    Enum(Vec<String>),
    Array(usize),
    Map(usize),
    Union(Vec<usize>),
    Record(Vec<Field>),
}

struct Field {
    name: String,
    of: usize,
    default: Option<Value>,
}

struct Parser {
    all: Vec<Type>,
    places: HashMap<String, usize>,
    /// Names that were used, and not yet defined: imports may come in any order.
    lacking: HashMap<usize, String>,
    budget: Budget,
}

impl Types {
    pub(super) fn is_union(&self) -> bool {
        matches!(self.all[self.root].shape, Shape::Union(_))
    }

    /// How a column fills the field of its name.
    pub(super) fn column(&self, name: &str) -> Option<Column> {
        let Shape::Record(fields) = &self.all[self.root].shape else {
            return None;
        };
        let place = &fields.iter().find(|field| field.name == name)?.of;
        let branches = match &self.all[*place].shape {
            Shape::Union(branches) => branches,
            _ => std::slice::from_ref(place),
        };
        let types = || branches.iter().map(|place| &self.all[*place]);
        let cells = types().filter_map(|it| match (&it.shape, it.logical) {
            (Shape::Null, _) => None,
            (Shape::String, _) | (Shape::Bytes, None) => Some(Cells::Text),
            (Shape::Bytes | Shape::Fixed(_) | Shape::Enum(_), _) => Some(Cells::Token),
            (Shape::Int | Shape::Long, Some(_)) => Some(Cells::Time),
            _ => Some(Cells::Json),
        });
        Some(Column {
            cells: cells.min().unwrap_or(Cells::Json),
            is_nullable: types().any(|it| matches!(it.shape, Shape::Null)),
        })
    }

    pub(super) fn new(resolved: &Resolved) -> Result<Types, String> {
        let mut parser = Parser {
            all: Vec::new(),
            places: HashMap::new(),
            lacking: HashMap::new(),
            budget: Budget(Budget::MOST / 2),
        };
        let mut root = 0;
        for text in resolved.texts() {
            root = parser.parse(&json::decode(text.as_bytes())?, "")?;
        }
        match parser.lacking.values().min() {
            Some(name) => Err(format!(
                "type `{name}` is not defined in the schema or its references"
            )),
            None => Ok(Types {
                all: parser.all,
                root,
                weight: Budget::MOST / 2 - parser.budget.0,
            }),
        }
    }
}

fn primitive(name: &str) -> Option<Shape> {
    Some(match name {
        "null" => Shape::Null,
        "boolean" => Shape::Boolean,
        "int" => Shape::Int,
        "long" => Shape::Long,
        "float" => Shape::Float,
        "double" => Shape::Double,
        "bytes" => Shape::Bytes,
        "string" => Shape::String,
        _ => return None,
    })
}

fn full_name(name: &str, namespace: &str) -> Result<String, String> {
    if name.len() + namespace.len() > NAME_BYTES_MAX {
        return Err(format!("a name is longer than {NAME_BYTES_MAX} bytes"));
    }
    Ok(if name.contains('.') || namespace.is_empty() {
        name.trim_start_matches('.').to_owned()
    } else {
        format!("{namespace}.{name}")
    })
}

fn text<'a>(schema: &'a Value, key: &str) -> Result<&'a str, String> {
    schema[key]
        .as_str()
        .ok_or_else(|| format!("a type or field is missing `{key}`"))
}

fn list<'a>(schema: &'a Value, key: &str) -> Result<&'a Vec<Value>, String> {
    schema[key]
        .as_array()
        .ok_or_else(|| format!("a type is missing `{key}`"))
}

impl Parser {
    fn add(&mut self, name: &str, shape: Shape, schema: &Value) -> Result<usize, String> {
        self.budget.spend(MEMBER_BYTES + 3 * name.len())?;
        let (name, logical) = (name.to_owned(), Logical::of(schema, &shape));
        self.all.push(Type { name, shape, logical });
        Ok(self.all.len() - 1)
    }

    fn place(&mut self, name: String) -> Result<usize, String> {
        if let Some(place) = self.places.get(&name) {
            return Ok(*place);
        }
        let place = self.add(&name, Shape::Null, &Value::Null)?;
        self.lacking.insert(place, name.clone());
        self.places.insert(name, place);
        Ok(place)
    }

    /// Recurses no deeper than the JSON that was parsed.
    fn parse(&mut self, schema: &Value, namespace: &str) -> Result<usize, String> {
        let kind = match schema {
            Value::String(kind) => kind,
            Value::Array(branches) => {
                let branches = branches.iter().map(|branch| self.parse(branch, namespace));
                let shape = Shape::Union(branches.collect::<Result<_, _>>()?);
                return self.add("union", shape, schema);
            }
            Value::Object(_) => match &schema["type"] {
                Value::String(kind) => kind,
                inner => return self.parse(inner, namespace),
            },
            _ => return Err("a type must be a name, an array, or an object with a `type`".to_owned()),
        };
        let shape = match (primitive(kind), kind.as_str(), schema.is_object()) {
            (Some(shape), ..) => shape,
            (_, "array", true) => Shape::Array(self.parse(&schema["items"], namespace)?),
            (_, "map", true) => Shape::Map(self.parse(&schema["values"], namespace)?),
            (_, "record" | "error" | "enum" | "fixed", true) => return self.define(kind, schema, namespace),
            _ => {
                let name = full_name(kind, namespace)?;
                // As Java does, a type without a namespace is found from within one.
                let known = self.places.get(&name).or(self.places.get(kind)).copied();
                return known.map_or_else(|| self.place(name), Ok);
            }
        };
        self.add(kind, shape, schema)
    }

    fn define(&mut self, kind: &str, schema: &Value, namespace: &str) -> Result<usize, String> {
        let name = full_name(
            text(schema, "name")?,
            schema["namespace"].as_str().unwrap_or(namespace),
        )?;
        let place = self.place(name.clone())?;
        self.lacking.remove(&place);
        let shape = match kind {
            "fixed" => {
                let size = schema["size"]
                    .as_u64()
                    .and_then(|size| usize::try_from(size).ok());
                Shape::Fixed(size.ok_or("a fixed type is missing `size`")?)
            }
            "enum" => {
                let symbols = list(schema, "symbols")?
                    .iter()
                    .map(|symbol| symbol.as_str().map(str::to_owned));
                Shape::Enum(symbols.collect::<Option<_>>().ok_or("a symbol is not a string")?)
            }
            _ => {
                let namespace = name.rsplit_once('.').map_or("", |(namespace, _)| namespace);
                let mut fields = Vec::new();
                for field in list(schema, "fields")? {
                    fields.push(Field {
                        name: text(field, "name")?.to_owned(),
                        of: self.parse(&field["type"], namespace)?,
                        default: field.get("default").cloned(),
                    });
                }
                Shape::Record(fields)
            }
        };
        let logical = Logical::of(schema, &shape);
        self.all[place] = Type { name, shape, logical };
        Ok(place)
    }
}

/// The shortest digits that give the same float, and not those of the double that it equals.
fn widen(float: f32) -> f64 {
    format!("{float:e}")
        .parse()
        .ok()
        .filter(|short| *short as f32 == float)
        .unwrap_or(float.into())
}
