//! JSON as Avro's bytes. A bare value goes to the first branch of a union that would show it just so, or else to the first
//! that takes it; `{"long": 1}` names a branch in either style.

use std::collections::HashSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};

use super::logical::Logical;
use super::{Field, Shape, Type, Types, numbers, widen};
use crate::dynamic::{Budget, DEPTH_MAX, MEMBER_BYTES, Style, too_deep};
use crate::formats::{read_long, write_long};

/// How a value is written in JSON.
#[derive(Clone, Copy, PartialEq)]
enum Form {
    /// As `Style::Plain` shows it, and in no other way.
    Exact,
    /// That, or as people may write it: with fields left out, numbers in quotes, a time as its number.
    Lenient,
    Wrapped,
    /// As a default in a schema: unions bare, all else as in Avro's own encoding.
    Default,
}

struct Misfit {
    /// From the inside out.
    path: Vec<String>,
    why: String,
}

impl From<String> for Misfit {
    fn from(why: String) -> Misfit {
        Misfit {
            path: Vec::new(),
            why,
        }
    }
}

impl Misfit {
    fn within(mut self, name: &str) -> Misfit {
        self.path.push(name.chars().take(100).collect());
        self
    }
}

struct Writer<'a> {
    types: &'a Types,
    out: &'a mut Vec<u8>,
    /// Also pays for the branches that were tried in vain.
    budget: Budget,
    depth: usize,
}

pub(in crate::dynamic) fn encode(
    types: &Types,
    value: &Value,
    style: Style,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let form = if style != Style::AvroJson {
        Form::Lenient
    } else {
        Form::Wrapped
    };
    let (start, budget) = (out.len(), Budget(Budget::MOST));
    let written = Writer {
        types,
        out,
        budget,
        depth: 0,
    }
    .value(types.root, value, form);
    written.map_err(|Misfit { path, why }| {
        let path: String = path.iter().rev().flat_map(|name| ["/", name]).collect();
        format!("schema violation at `{path}`: {why}")
    })?;
    if matches!(types.all[types.root].shape, Shape::Bytes) {
        let mut rest = &out[start..];
        read_long(&mut rest).map_err(|error| error.to_string())?;
        let end = out.len() - rest.len();
        out.drain(start..end);
    }
    Ok(())
}

fn integer(of: &Type, value: &Value, form: Form) -> Option<i64> {
    let logical = of.logical.filter(|_| matches!(form, Form::Exact | Form::Lenient));
    let number = match value.as_str() {
        Some(text) => logical
            .and_then(|logical| logical.parse_number(text))
            .or_else(|| text.parse().ok())?,
        // Avro's JSON decoder takes `1.0` and `1e17`, which encoders without integers write.
        None if form == Form::Wrapped && value.is_f64() => value
            .as_f64()
            .filter(|it| it.fract() == 0.0 && it.abs() < i64::MAX as f64)?
            as i64,
        None => value.as_i64()?,
    };
    let is_right = match form {
        Form::Exact => {
            logical
                .and_then(|logical| logical.show_number(number))
                .unwrap_or(number.into())
                == *value
        }
        Form::Lenient => true,
        Form::Wrapped | Form::Default => value.is_number(),
    };
    (is_right && (matches!(of.shape, Shape::Long) || i32::try_from(number).is_ok())).then_some(number)
}

fn real(value: &Value, form: Form) -> Option<f64> {
    match value.as_str() {
        Some("NaN") => Some(f64::NAN),
        Some("Infinity") => Some(f64::INFINITY),
        Some("-Infinity") => Some(f64::NEG_INFINITY),
        _ => value.as_f64().filter(|_| form != Form::Exact || value.is_f64()),
    }
}

fn binary(of: &Type, value: &Value, form: Form, size: Option<usize>) -> Option<Vec<u8>> {
    let bytes = match (form, of.logical) {
        (Form::Wrapped | Form::Default, _) => value
            .as_str()?
            .chars()
            .map(|letter| u8::try_from(letter).ok())
            .collect::<Option<_>>()?,
        (_, Some(logical)) => {
            let bytes = logical.parse_bytes(value, size)?;
            (form == Form::Lenient || logical.show_bytes(&bytes)? == *value).then_some(bytes)?
        }
        (_, None) => STANDARD.decode(value.as_str()?).ok()?,
    };
    size.is_none_or(|size| size == bytes.len()).then_some(bytes)
}

fn expected(of: &Type, form: Form) -> Misfit {
    let is_plain = matches!(form, Form::Exact | Form::Lenient);
    let what = match (&of.shape, of.logical) {
        (_, Some(logical)) if is_plain => logical.form(),
        (Shape::Bytes, _) if is_plain => "base64".to_owned(),
        (Shape::Fixed(size), _) if is_plain => format!("base64 of {size} bytes"),
        (Shape::Enum(symbols), _) => {
            let some = Vec::from_iter(symbols.iter().take(10).map(|it| format!("{it:.40}")));
            format!("a symbol of `{}`, such as {}", of.name, some.join(", "))
        }
        _ => format!("of type `{}`", of.name),
    };
    format!("must be {what}").into()
}

impl Writer<'_> {
    fn sized(&mut self, bytes: &[u8]) {
        write_long(bytes.len() as i64, self.out);
        self.out.extend_from_slice(bytes);
    }

    fn value(&mut self, place: usize, value: &Value, form: Form) -> Result<(), Misfit> {
        if self.depth > DEPTH_MAX {
            return Err(too_deep().into());
        }
        self.budget.spend(16 + value.as_str().map_or(0, str::len))?;
        let of = &self.types.all[place];
        self.depth += 1;
        let outcome = match (&of.shape, value) {
            (Shape::Union(branches), _) => self.union(branches, value, form),
            _ if numbers::digits(value).is_some() => self
                .long_number(of, value, form)
                .ok_or_else(|| expected(of, form)),
            (Shape::Record(fields), Value::Object(members)) => self.record(fields, members, form),
            (Shape::Array(of), Value::Array(items)) => {
                self.block(*of, items.len(), items.iter().map(|item| (None, item)), form)
            }
            (Shape::Map(of), Value::Object(members)) => self.block(
                *of,
                members.len(),
                members.iter().map(|(key, member)| (Some(key), member)),
                form,
            ),
            _ => self.scalar(of, value, form).ok_or_else(|| expected(of, form)),
        };
        self.depth -= 1;
        if outcome.is_err() {
            self.budget.spend(MEMBER_BYTES)?;
        }
        outcome
    }

    fn long_number(&mut self, of: &Type, wrapped: &Value, form: Form) -> Option<()> {
        let digits = numbers::digits(wrapped)?;
        match of.logical {
            Some(Logical::Decimal { .. }) => self.scalar(of, &digits.into(), form),
            _ => self.scalar(of, &Value::Number(digits.parse().ok()?), form),
        }
    }

    fn scalar(&mut self, of: &Type, value: &Value, form: Form) -> Option<()> {
        match &of.shape {
            Shape::Null => value.as_null()?,
            Shape::Boolean => self.out.push(value.as_bool()?.into()),
            Shape::Int | Shape::Long => write_long(integer(of, value, form)?, self.out),
            Shape::Float => {
                let number = real(value, form)?;
                let is_kept = match form {
                    Form::Exact => widen(number as f32) == number,
                    _ => (number as f32).is_finite(),
                };
                self.out.extend(
                    (is_kept || !number.is_finite())
                        .then_some(number as f32)?
                        .to_le_bytes(),
                );
            }
            Shape::Double => self.out.extend(real(value, form)?.to_le_bytes()),
            Shape::String => self.sized(value.as_str()?.as_bytes()),
            Shape::Bytes => self.sized(&binary(of, value, form, None)?),
            Shape::Fixed(size) => self.out.extend(binary(of, value, form, Some(*size))?),
            Shape::Enum(symbols) => {
                let index = symbols.iter().position(|symbol| value == symbol);
                self.budget.spend(index.unwrap_or(symbols.len()) / 4).ok()?;
                write_long(index? as i64, self.out);
            }
            _ => return None,
        }
        Some(())
    }

    fn block<'v>(
        &mut self,
        of: usize,
        count: usize,
        entries: impl Iterator<Item = (Option<&'v String>, &'v Value)>,
        form: Form,
    ) -> Result<(), Misfit> {
        if count > 0 {
            write_long(count as i64, self.out);
        }
        for (index, (key, value)) in entries.enumerate() {
            if let Some(key) = key {
                self.budget.spend(key.len())?;
                self.sized(key.as_bytes());
            }
            let within = |misfit: Misfit| misfit.within(key.unwrap_or(&index.to_string()));
            self.value(of, value, form).map_err(within)?;
        }
        self.out.push(0);
        Ok(())
    }

    fn record(&mut self, fields: &[Field], members: &Map<String, Value>, form: Form) -> Result<(), Misfit> {
        let mut used = 0;
        for field in fields {
            self.budget.spend(field.name.len() / 4)?;
            let outcome = match (members.get(&field.name), &field.default) {
                (Some(member), _) => {
                    used += 1;
                    self.value(field.of, member, form)
                }
                (None, Some(default)) if form != Form::Exact => self.value(field.of, default, Form::Default),
                (None, _) => Err("missing field with no default".to_owned().into()),
            };
            outcome.map_err(|misfit| misfit.within(&field.name))?;
        }
        // Avro's JSON decoder skips extra fields of a complete record. In an incomplete one they may be misspellings.
        let skips_extra = form == Form::Default || (form == Form::Wrapped && used == fields.len());
        if used < members.len() && !skips_extra {
            let known: HashSet<&String> = fields.iter().map(|field| &field.name).collect();
            if let Some(other) = members.keys().find(|name| !known.contains(name)) {
                return Err(Misfit::from("unknown field".to_owned()).within(other));
            }
        }
        Ok(())
    }

    fn branch(&mut self, index: usize, place: usize, value: &Value, form: Form) -> Result<(), Misfit> {
        let start = self.out.len();
        write_long(index as i64, self.out);
        self.value(place, value, form)
            .inspect_err(|_| self.out.truncate(start))
    }

    fn union(&mut self, branches: &[usize], value: &Value, form: Form) -> Result<(), Misfit> {
        self.budget.spend(branches.len())?;
        let all = &self.types.all;
        let is_candidate =
            |(_, place): &(usize, &usize)| matches!(all[**place].shape, Shape::Null) == value.is_null();
        let candidates = || branches.iter().enumerate().filter(is_candidate);
        let is_only = candidates().count() == 1;
        let forms: &[Form] = match form {
            Form::Wrapped if !value.is_null() => &[],
            Form::Lenient if !is_only => &[Form::Exact, Form::Lenient],
            _ => &[form],
        };
        // Of the branches that failed, the one that came furthest is most likely the one that was meant.
        let mut furthest: Option<Misfit> = None;
        for form in forms {
            for (index, place) in candidates() {
                let Err(misfit) = self.branch(index, *place, value, *form) else {
                    return Ok(());
                };
                self.budget.spend(0)?;
                if is_only || misfit.path.len() >= furthest.as_ref().map_or(1, |known| known.path.len()) {
                    furthest = Some(misfit);
                }
            }
        }
        let wrapped = value
            .as_object()
            .filter(|members| members.len() == 1 && matches!(form, Form::Lenient | Form::Wrapped));
        if let Some((name, inner)) = wrapped.and_then(|members| members.iter().next()) {
            let named =
                |own: fn(&str) -> &str| branches.iter().position(|place| own(&all[*place].name) == name);
            if let Some(index) =
                named(|full| full).or_else(|| named(|full| full.rsplit('.').next().unwrap_or(full)))
            {
                return self.branch(index, branches[index], inner, form);
            }
        }
        Err(furthest.unwrap_or_else(|| {
            let names: Vec<&str> = branches
                .iter()
                .take(10)
                .map(|place| all[*place].name.as_str())
                .collect();
            let how = if form == Form::Wrapped {
                "null or an object that names"
            } else {
                "of"
            };
            format!("must be {how} one of the types {}", names.join(", ")).into()
        }))
    }
}
