//! A schema's text, to the byte as Java's `Schema.toString` has it.

use super::{Field, Name, Naming, PRIMITIVES, Properties, Schema, Shape, Type, defaults};
use crate::formats::document::{Json, Order, key, quote, separate};

const MAX_DEPTH: usize = 512;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Written,
    /// Properties, aliases and the members of objects are sorted: equal schemas have equal texts.
    Sorted,
    /// Sorted, without empty docs, and with the numbers in defaults in their types.
    Normal,
    /// The normal form of version 0.1, which converted only the defaults of plain `float` and `double` fields.
    FormerNormal,
    /// Confluent's normal form where it changes the schema, so it is searched for but never stored. It drops an empty
    /// namespace, and a default that does not fit the first branch of its union.
    Lossy,
}

/// The text in which the first `known` types are only named; nothing if it would be too deep.
pub(super) fn text(schema: &Schema, known: usize, form: Form) -> Option<String> {
    let is_known = (0..schema.types.len()).map(|place| place < known).collect();
    let mut printer = Printer {
        schema,
        is_known,
        form,
        order: if form == Form::Written {
            Order::Written
        } else {
            Order::Sorted
        },
        out: String::new(),
    };
    printer.any(schema.root, "", 0)?;
    Some(printer.out)
}

struct Printer<'a> {
    schema: &'a Schema,
    is_known: Vec<bool>,
    form: Form,
    order: Order,
    out: String,
}

impl Printer<'_> {
    fn any(&mut self, place: usize, space: &str, depth: usize) -> Option<()> {
        if depth > MAX_DEPTH {
            return None;
        }
        let schema = self.schema;
        let of = &schema.types[place];
        match (&of.shape, &of.naming) {
            (_, Some(naming)) if self.is_known[place] => {
                let is_hidden = schema.names.contains_key(&Name::new(&naming.name.0, space).0);
                quote(&within(&naming.name, space, is_hidden), &mut self.out);
            }
            (Shape::Primitive(word), _) if of.properties.is_empty() => quote(word, &mut self.out),
            (Shape::Union(branches), _) => {
                self.out.push('[');
                for branch in branches {
                    separate(&mut self.out);
                    self.any(*branch, space, depth + 1)?;
                }
                self.out.push(']');
            }
            _ => {
                self.is_known[place] = true;
                // References are stored as they were registered, whatever happens to this schema.
                let form = if place < schema.imported {
                    Form::Written
                } else {
                    self.form
                };
                self.object(of, form, space, depth + 1)?;
            }
        }
        Some(())
    }

    fn object(&mut self, of: &Type, form: Form, space: &str, depth: usize) -> Option<()> {
        self.out.push('{');
        let is_error = matches!(of.shape, Shape::Record { is_error: true, .. }) && form != Form::Lossy;
        self.member("type", Some(if is_error { "error" } else { of.shape.word() }));
        let inner = of.naming.as_ref().map(|naming| naming.name.space());
        let inner = inner
            .filter(|it| form != Form::Lossy || !it.is_empty())
            .unwrap_or(space);
        if let Some(Naming { name, doc, .. }) = of.naming.as_deref() {
            self.member("name", Some(name.simple()));
            self.member("namespace", (inner != space).then_some(inner));
            self.member(
                "doc",
                doc.as_deref()
                    .filter(|doc| matches!(form, Form::Written | Form::Sorted) || !doc.is_empty()),
            );
        }
        match &of.shape {
            Shape::Array(part) | Shape::Map(part) => {
                key(
                    if of.shape.word() == "map" {
                        "values"
                    } else {
                        "items"
                    },
                    &mut self.out,
                );
                self.any(*part, space, depth)?;
            }
            Shape::Fixed(size) => self.out.push_str(&format!(",\"size\":{size}")),
            Shape::Enum { symbols, default } => {
                self.list("symbols", symbols);
                self.member("default", default.as_deref());
            }
            Shape::Record { fields, .. } => {
                self.out.push_str(",\"fields\":[");
                for field in fields {
                    self.field(field, form, inner, depth)?;
                }
                self.out.push(']');
            }
            Shape::Primitive(_) | Shape::Union(_) => {}
        }
        self.properties(&of.properties, logical_keys(of));
        if let Some(naming) = &of.naming {
            let aliases = self.arranged(&naming.aliases, |alias| &alias.0);
            self.aliases(
                &aliases
                    .into_iter()
                    .map(|alias| within(alias, inner, true))
                    .collect::<Vec<_>>(),
            );
        }
        self.out.push('}');
        Some(())
    }

    fn field(&mut self, field: &Field, form: Form, space: &str, depth: usize) -> Option<()> {
        separate(&mut self.out);
        self.out.push('{');
        self.member("name", Some(&field.name));
        key("type", &mut self.out);
        self.any(field.of, space, depth)?;
        self.member("doc", field.doc.as_deref());
        if let Some(default) = &field.default
            && let Some(default) = defaults::in_form(default, &self.schema.types, field.of, form)
        {
            key("default", &mut self.out);
            default.write(self.order, &mut self.out);
        }
        self.member("order", field.order.as_deref());
        let aliases: Vec<_> = self
            .arranged(&field.aliases, |alias| alias)
            .into_iter()
            .cloned()
            .collect();
        self.aliases(&aliases);
        self.properties(&field.properties, &[]);
        self.out.push('}');
        Some(())
    }

    fn arranged<'b, T>(&self, list: &'b [T], name: fn(&T) -> &String) -> Vec<&'b T> {
        let mut list: Vec<_> = list.iter().collect();
        if self.order == Order::Sorted {
            list.sort_unstable_by(|a, b| name(a).cmp(name(b)));
        }
        list
    }

    fn member(&mut self, name: &str, text: Option<&str>) {
        if let Some(text) = text {
            key(name, &mut self.out);
            quote(text, &mut self.out);
        }
    }

    fn aliases(&mut self, aliases: &[String]) {
        if !aliases.is_empty() {
            self.list("aliases", aliases);
        }
    }

    fn list(&mut self, name: &str, texts: &[String]) {
        key(name, &mut self.out);
        Json::List(texts.iter().cloned().map(Json::Text).collect()).write(self.order, &mut self.out);
    }

    /// When they are sorted, those that `first` names come before the others.
    fn properties(&mut self, properties: &Properties, first: &[&str]) {
        let is_first = |name: &str, value: &Json| {
            self.order == Order::Sorted && first.contains(&name) && value.digits() != Some("0")
        };
        let arranged = self.arranged(properties, |(name, _)| name).into_iter();
        let (early, late): (Vec<_>, Vec<_>) = arranged.partition(|(name, value)| is_first(name, value));
        for (name, value) in early.into_iter().chain(late) {
            key(name, &mut self.out);
            value.write(self.order, &mut self.out);
        }
    }
}

/// How `name` is written within `space`. One without a namespace gets a dot before it if it
/// `is_hidden`: it would be taken for one of `space`.
fn within(name: &Name, space: &str, is_hidden: bool) -> String {
    let simple = name.simple();
    let is_keyword = PRIMITIVES.contains(&simple)
        || ["record", "enum", "array", "map", "union", "fixed"].contains(&simple);
    if name.space() == space && !is_keyword {
        simple.to_owned()
    } else if name.space().is_empty() && !space.is_empty() && is_hidden {
        format!(".{simple}")
    } else {
        name.0.clone()
    }
}

/// The properties that make up a logical type which Java knows.
fn logical_keys(of: &Type) -> &'static [&'static str] {
    let logical = of.properties.iter().find(|(name, _)| name == "logicalType");
    let logical = logical.and_then(|(_, value)| value.text()).unwrap_or_default();
    let is_timestamp = matches!(
        logical.trim_start_matches("local-"),
        "timestamp-millis" | "timestamp-micros" | "timestamp-nanos"
    );
    match (logical, of.shape.word()) {
        ("decimal", "bytes" | "fixed") => &["logicalType", "precision", "scale"],
        ("big-decimal", "bytes")
        | ("uuid", "string" | "fixed")
        | ("duration", "fixed")
        | ("date" | "time-millis", "int")
        | ("time-micros", "long") => &["logicalType"],
        (_, "long") if is_timestamp => &["logicalType"],
        _ => &[],
    }
}
