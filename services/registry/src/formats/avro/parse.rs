//! From JSON to Avro's types, with the checks of Java's parser.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{Field, Name, Naming, PRIMITIVES, Properties, Schema, Shape, Type};
use crate::formats::Scrutiny;
use crate::formats::document::{Json, Order, double, shortened};

const OF_A_TYPE: [&str; 10] = [
    "type",
    "name",
    "namespace",
    "doc",
    "aliases",
    "fields",
    "symbols",
    "size",
    "items",
    "values",
];
const OF_A_FIELD: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

/// A namespace is written once and is then part of many names, so their sum needs a bound.
const MAX_BYTES_OF_NAMES: usize = 16 << 20;
const MAX_NAME: usize = 1024;
/// The defaults of a record's fields are part of a default of that record, which may never end.
const MAX_STEPS_OF_DEFAULTS: usize = 2_000_000;
const MAX_DEPTH_OF_A_DEFAULT: usize = 512;

pub(super) fn schema(imports: &[Json], own: &Json, scrutiny: Scrutiny) -> Result<Schema, String> {
    let schema = Schema {
        types: Vec::new(),
        names: HashMap::new(),
        imported: 0,
        root: 0,
        has_forward_names: false,
    };
    let mut parser = Parser {
        schema,
        sources: HashMap::new(),
        undefined: BTreeMap::new(),
        scrutiny,
        bytes_of_names: 0,
    };
    for import in imports {
        parser
            .document(import)
            .map_err(|why| format!("in a reference: {why}"))?;
        parser.schema.imported = parser.schema.types.len();
    }
    parser.schema.root = parser.document(own)?;
    if scrutiny == Scrutiny::New {
        check_defaults(&parser.schema)?;
    }
    Ok(parser.schema)
}

struct Parser<'a> {
    schema: Schema,
    /// The definition of each named type.
    sources: HashMap<usize, &'a Json>,
    /// The places reserved for names that were used before their definition.
    undefined: BTreeMap<String, usize>,
    scrutiny: Scrutiny,
    bytes_of_names: usize,
}

impl<'a> Parser<'a> {
    fn add(&mut self, shape: Shape, properties: Properties) -> usize {
        self.schema.types.push(Type {
            shape,
            naming: None,
            properties,
        });
        self.schema.types.len() - 1
    }

    fn document(&mut self, json: &'a Json) -> Result<usize, String> {
        let root = self.any(json, "")?;
        match self.undefined.keys().next() {
            Some(name) => Err(format!(
                "the type {name} is not defined: define it, or add a reference"
            )),
            None => Ok(root),
        }
    }

    /// The place of a named type whose definition has not been read yet.
    fn reserve(&mut self, name: Name) -> usize {
        if let Some(place) = self.undefined.get(&name.0) {
            return *place;
        }
        let place = self.add(Shape::Fixed(0), Vec::new());
        self.undefined.insert(name.0.clone(), place);
        self.schema.types[place].naming = Some(Box::new(Naming {
            name,
            doc: None,
            aliases: Vec::new(),
        }));
        place
    }

    fn any(&mut self, json: &'a Json, space: &str) -> Result<usize, String> {
        let word = match json {
            Json::List(branches) => return self.union(branches, space),
            Json::Text(word) => word,
            Json::Object(_) => text(json, "type")?,
            _ => {
                return Err(format!(
                    "a type must be a name, an object or an array, not {}",
                    json.glimpse()
                ));
            }
        };
        let is_object = matches!(json, Json::Object(_));
        let shape = match word {
            "record" | "error" | "enum" | "fixed" if is_object => return self.named(json, word, space),
            "array" if is_object => Shape::Array(self.any(member(json, "items")?, space)?),
            "map" if is_object => Shape::Map(self.any(member(json, "values")?, space)?),
            _ => match PRIMITIVES.iter().find(|primitive| **primitive == word) {
                Some(primitive) => Shape::Primitive(primitive),
                None => return self.defined(word, space),
            },
        };
        Ok(self.add(shape, properties(json, &OF_A_TYPE)))
    }

    fn name(&mut self, name: &str, space: &str) -> Result<Name, String> {
        let name = Name::new(name, space);
        self.bytes_of_names += name.0.len();
        if name.0.len() > MAX_NAME || self.bytes_of_names > MAX_BYTES_OF_NAMES {
            return Err(format!(
                "names exceed the limit of {MAX_NAME} bytes per full name or {MAX_BYTES_OF_NAMES} bytes in \
                 total"
            ));
        }
        Ok(name)
    }

    fn defined(&mut self, word: &str, space: &str) -> Result<usize, String> {
        let Name(name) = self.name(word, space)?;
        let found = self
            .schema
            .names
            .get(&name)
            .or_else(|| self.schema.names.get(word));
        self.schema.has_forward_names |= found.is_none();
        Ok(found.copied().unwrap_or_else(|| self.reserve(Name(name))))
    }

    fn check_name(&self, name: &str) -> Result<(), String> {
        let is_valid = name.starts_with(|first: char| !first.is_ascii_digit())
            && name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if name.len() <= MAX_NAME && (is_valid || self.scrutiny == Scrutiny::Stored) {
            return Ok(());
        }
        let name = shortened(name);
        Err(format!(
            "invalid name {name:?}: use letters, digits and `_`, and do not start with a digit"
        ))
    }

    fn union(&mut self, list: &'a [Json], space: &str) -> Result<usize, String> {
        let (mut branches, mut seen) = (Vec::new(), HashSet::new());
        for json in list {
            if json.list().is_some() {
                return Err(format!(
                    "a union cannot contain the nested union {}",
                    json.glimpse()
                ));
            }
            let branch = self.any(json, space)?;
            let Type { shape, naming, .. } = &self.schema.types[branch];
            let name = naming.as_ref().map_or(shape.word(), |naming| &naming.name.0);
            if !seen.insert(name.to_owned()) {
                return Err(format!("a union contains {name} twice"));
            }
            branches.push(branch);
        }
        Ok(self.add(Shape::Union(branches), Vec::new()))
    }

    fn named(&mut self, json: &'a Json, word: &str, space: &str) -> Result<usize, String> {
        let space = json.get("namespace").and_then(Json::text).unwrap_or(space);
        let name = self.name(text(json, "name")?, space)?;
        name.0.split('.').try_for_each(|part| self.check_name(part))?;
        if PRIMITIVES.contains(&name.0.as_str()) {
            return Err(format!(
                "{} is the name of a primitive type: choose another",
                name.0
            ));
        }
        if let Some(&known) = self.schema.names.get(&name.0) {
            // Two references may well bring the same type along.
            let may_repeat = known < self.schema.imported || matches!(word, "enum" | "fixed");
            if may_repeat && self.sources.get(&known) == Some(&json) {
                return Ok(known);
            }
            return Err(format!(
                "the type {} is defined twice: use its name the second time",
                name.0
            ));
        }
        let aliases = aliases(json)?
            .into_iter()
            .map(|alias| self.name(alias, name.space()));
        let aliases = aliases.collect::<Result<_, _>>()?;
        let mut properties = properties(json, &OF_A_TYPE);
        properties.retain(|(key, _)| word != "enum" || key != "default");
        // It has its place before it has its shape, for its fields may refer to it.
        let place = self.reserve(name.clone());
        self.undefined.remove(&name.0);
        self.schema.types[place].properties = properties;
        self.schema.types[place].naming = Some(Box::new(Naming {
            name: name.clone(),
            doc: doc(json),
            aliases,
        }));
        self.schema.names.insert(name.0.clone(), place);
        self.sources.insert(place, json);
        self.schema.types[place].shape = match word {
            "enum" => self.symbols(json, &name)?,
            "fixed" => {
                let size = json
                    .get("size")
                    .and_then(Json::digits)
                    .and_then(|digits| digits.parse().ok());
                let size = size.filter(|size| *size >= 0);
                Shape::Fixed(size.ok_or_else(|| format!("{} needs a \"size\" of 0 or more bytes", name.0))?)
            }
            _ => Shape::Record {
                fields: self.fields(json, &name)?,
                is_error: word == "error",
            },
        };
        Ok(place)
    }

    fn symbols(&self, json: &Json, Name(name): &Name) -> Result<Shape, String> {
        let symbols = json.get("symbols").and_then(Json::texts);
        let symbols =
            symbols.ok_or_else(|| format!("the enum {name} needs \"symbols\", a list of strings"))?;
        let mut seen = HashSet::new();
        for symbol in &symbols {
            self.check_name(symbol)?;
            if !seen.insert(*symbol) {
                return Err(format!("the enum {name} has the symbol {symbol} twice"));
            }
        }
        let default = json.get("default").and_then(Json::text);
        if self.scrutiny == Scrutiny::New && default.is_some_and(|default| !seen.contains(default)) {
            return Err(format!(
                "the default of the enum {name} is not one of its symbols"
            ));
        }
        let symbols = symbols.into_iter().map(str::to_owned).collect();
        Ok(Shape::Enum {
            symbols,
            default: default.map(str::to_owned),
        })
    }

    fn fields(&mut self, json: &'a Json, record: &Name) -> Result<Vec<Field>, String> {
        let list = json.get("fields").and_then(Json::list);
        let list = list.ok_or_else(|| format!("the record {} needs \"fields\", a list", record.0))?;
        let (mut fields, mut seen) = (Vec::new(), HashSet::new());
        for json in list {
            let name = text(json, "name")?;
            self.check_name(name)?;
            if !seen.insert(name) {
                return Err(format!("the record {} has the field {name} twice", record.0));
            }
            let of = self.any(member(json, "type")?, record.space())?;
            let mut default = json.get("default").cloned();
            // This is how a default can be "NaN".
            if let Shape::Primitive("float" | "double") = self.schema.types[of].shape
                && let Some(Ok(value)) = default.as_ref().and_then(Json::text).map(str::parse)
            {
                default = Some(double(value));
            }
            let order = json
                .get("order")
                .map(|order| order.text().unwrap_or_default().to_lowercase());
            if !matches!(
                order.as_deref(),
                None | Some("ascending" | "descending" | "ignore")
            ) {
                return Err(format!(
                    "the order of the field {name} must be ascending, descending or ignore"
                ));
            }
            fields.push(Field {
                name: name.to_owned(),
                of,
                doc: doc(json),
                default,
                order: order.filter(|order| order != "ascending"),
                aliases: aliases(json)?.into_iter().map(str::to_owned).collect(),
                properties: properties(json, &OF_A_FIELD),
            });
        }
        Ok(fields)
    }
}

fn member<'a>(json: &'a Json, key: &str) -> Result<&'a Json, String> {
    json.get(key)
        .ok_or_else(|| format!("{key:?} is missing in {}", json.glimpse()))
}

fn text<'a>(json: &'a Json, key: &str) -> Result<&'a str, String> {
    member(json, key)?
        .text()
        .ok_or_else(|| format!("{key:?} must be a string in {}", json.glimpse()))
}

fn doc(json: &Json) -> Option<String> {
    json.get("doc").and_then(Json::text).map(str::to_owned)
}

fn aliases(json: &Json) -> Result<Vec<&str>, String> {
    let aliases = json.get("aliases").map_or(Some(Vec::new()), Json::texts);
    let mut aliases =
        aliases.ok_or_else(|| format!("\"aliases\" must list strings in {}", json.glimpse()))?;
    let mut seen = HashSet::new();
    aliases.retain(|alias| seen.insert(*alias));
    Ok(aliases)
}

fn properties(json: &Json, reserved: &[&str]) -> Properties {
    let members = json
        .members(Order::Written)
        .into_iter()
        .filter(|(key, _)| !reserved.contains(key));
    members
        .map(|(key, value)| (key.to_owned(), value.clone()))
        .collect()
}

/// Those of references were judged when they were registered.
fn check_defaults(schema: &Schema) -> Result<(), String> {
    let mut defaults = Defaults {
        types: &schema.types,
        steps: 0,
    };
    for record in &schema.types[schema.imported..] {
        let Shape::Record { fields, .. } = &record.shape else {
            continue;
        };
        for Field {
            name, of, default, ..
        } in fields
        {
            let Some(default) = default.as_ref().filter(|default| !defaults.fits(default, *of, 0)) else {
                continue;
            };
            if defaults.steps > MAX_STEPS_OF_DEFAULTS {
                return Err(format!(
                    "the default of the field {name} is recursive or too large"
                ));
            }
            let word = schema.types[*of].shape.word();
            return Err(format!(
                "invalid default for the field {name}: {} does not match its type {word}",
                default.glimpse()
            ));
        }
    }
    Ok(())
}

struct Defaults<'a> {
    types: &'a [Type],
    steps: usize,
}

impl Defaults<'_> {
    fn fits(&mut self, value: &Json, of: usize, depth: usize) -> bool {
        self.steps += if depth < MAX_DEPTH_OF_A_DEFAULT {
            1
        } else {
            MAX_STEPS_OF_DEFAULTS
        };
        if self.steps > MAX_STEPS_OF_DEFAULTS {
            return false;
        }
        let (types, depth) = (self.types, depth + 1);
        match (&types[of].shape, value) {
            (Shape::Primitive("null"), Json::Null)
            | (Shape::Primitive("boolean"), Json::Bool(_))
            | (Shape::Primitive("float" | "double"), Json::Number(_))
            | (Shape::Primitive("string" | "bytes") | Shape::Fixed(_) | Shape::Enum { .. }, Json::Text(_)) => {
                true
            }
            (Shape::Primitive("float" | "double"), Json::Text(text)) => {
                matches!(text.as_str(), "NaN" | "Infinity" | "-Infinity")
            }
            (Shape::Primitive("int"), Json::Number(digits)) => digits.parse::<i32>().is_ok(),
            (Shape::Primitive("long"), Json::Number(digits)) => digits.parse::<i64>().is_ok(),
            (Shape::Array(of), Json::List(list)) => list.iter().all(|item| self.fits(item, *of, depth)),
            (Shape::Map(of), Json::Object(_)) => {
                let members = value.members(Order::Sorted);
                self.steps += members.len();
                members.into_iter().all(|(_, item)| self.fits(item, *of, depth))
            }
            (Shape::Union(branches), _) => branches.iter().any(|branch| self.fits(value, *branch, depth)),
            (Shape::Record { fields, .. }, Json::Object(_)) => fields.iter().all(|field| {
                let part = value.get(&field.name).or(field.default.as_ref());
                part.is_some_and(|part| self.fits(part, field.of, depth))
            }),
            _ => false,
        }
    }
}
